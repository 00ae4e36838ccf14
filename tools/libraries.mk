# libraries.mk - finds the libraries with pkg-config.  A library that pkg-config does not know, such
# as Debian's wslay, has to be where the compiler looks by itself, or where CPPFLAGS and LDFLAGS say.
PKG_CONFIG ?= pkg-config
# Warnings in the headers of a library are not ours, hence -isystem.
cflags_of = $(patsubst -I%,-isystem %,$(foreach p,$(1),$(shell $(PKG_CONFIG) --cflags $(p) 2>/dev/null)))
libs_of   = $(strip $(shell $(PKG_CONFIG) --libs $(1) 2>/dev/null || echo $(2)))

LIBS_CFLAGS := $(call cflags_of,libuv sqlite3 zlib libwslay libpcre2-8 openssl libxxhash cmocka jansson)
LIBS        := $(call libs_of,libuv,-luv) $(call libs_of,sqlite3,-lsqlite3) $(call libs_of,zlib,-lz) \
               $(call libs_of,libwslay,-lwslay) \
               $(call libs_of,libpcre2-8,-lpcre2-8) $(call libs_of,openssl,-lssl -lcrypto) -lm -lpthread -ldl
TEST_LIBS   := $(call libs_of,cmocka,-lcmocka) $(call libs_of,jansson,-ljansson)

# Where llhttp is no library, as in Debian 12, the build compiles its sources from the folder LLHTTP.
LLHTTP         ?= $(if $(call libs_of,libllhttp),,/usr/share/llhttp)
LLHTTP_INCLUDE ?= $(firstword $(wildcard $(LLHTTP)/../include/llhttp $(LLHTTP)/../include))
ifneq ($(wildcard $(LLHTTP)/llhttp.c),)
LLHTTP_PARTS   = api http llhttp
LLHTTP_CFLAGS := -I$(abspath $(LLHTTP_INCLUDE))
else
LLHTTP_CFLAGS := $(call cflags_of,libllhttp)
LLHTTP_LIBS   := $(call libs_of,libllhttp,-lllhttp)
LIBS          += $(LLHTTP_LIBS)
endif

# The program loads these two when it first needs them, so the build needs only their headers.
NATS_CFLAGS    := $(call cflags_of,libnats)
LIBCURL_CFLAGS := $(call cflags_of,libcurl)
header_has = $(shell $(CC) $(CPPFLAGS) $(3) -E -include $(1) -x c /dev/null 2>/dev/null | grep -q $(2) && echo 1 || echo 0)
ifndef NATS
NATS    := $(call header_has,nats/nats.h,natsConnection,$(NATS_CFLAGS))
endif
ifndef LIBCURL
LIBCURL := $(call header_has,curl/curl.h,CURLOPT_QUICK_EXIT,$(LIBCURL_CFLAGS))
endif
