# target.mk - `make TARGET=amd64|arm64|armhf|musl` builds in build/TARGET, with the compiler and the
# libraries of a sysroot in place of this machine's.  $(EMULATOR) runs the programs.
SYSROOT := $(shell tools/sysroot $(TARGET))
ifeq ($(SYSROOT),)
$(error there is no sysroot for TARGET=$(TARGET); the reason is above)
endif
CC         = $(SYSROOT)/tools/cc
PKG_CONFIG = $(SYSROOT)/tools/pkg-config
EMULATOR   = $(SYSROOT)/tools/run
AR         = $(SYSROOT)/tools/ar
LD         = $(SYSROOT)/tools/ld
NM         = $(SYSROOT)/tools/nm
OBJCOPY    = $(SYSROOT)/tools/objcopy
CFLAGS    ?= -O2
# Every sysroot has llhttp as a library.
LLHTTP     =
