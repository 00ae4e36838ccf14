# make static [TARGET=amd64|arm64|armhf]   build/TARGET/hearsay-static, which needs nothing but a kernel
# It has the same objects as build/TARGET/hearsay, and runtime.c.
STATIC_TARGETS = amd64 arm64 armhf
STATIC_WRAPPED = dlopen dlsym dlclose getaddrinfo X509_get_default_cert_file X509_get_default_cert_dir
STATIC_LIBS    = -lcurl -lnats_static -lprotobuf-c -lsodium $(LIBS) -lz -lzstd -latomic
# Debian cannot make a static program for armhf that loads at a random address.
STATIC_FLAGS   = $(if $(filter armhf,$(TARGET)),-static,-static-pie) -s -Wl,--gc-sections,-z,relro,-z,now \
                 $(STATIC_WRAPPED:%=-Wl,--wrap=%)

ifeq ($(TARGET),)
static:
	$(MAKE) TARGET=$$(dpkg --print-architecture) static
else ifeq ($(filter $(TARGET),$(STATIC_TARGETS)),)
static:
	$(error there is no static file for TARGET=$(TARGET); choose one of $(STATIC_TARGETS), which run on Alpine too)
else
static: $(BUILD)/hearsay-static
	@wc -c $<
endif

# The linker warns that lookups of names need glibc's shared libraries, which runtime.c prevents.
$(BUILD)/hearsay-static: $(BUILD)/packaging/static/runtime.o $(call obj_of,cli) $(LINK) | $(BUILD)/gen/rights.stamp
	$(CC) $(LDFLAGS) $(STATIC_FLAGS) -o $@.new $^ $(STATIC_LIBS) 2>$@.log || { cat $@.log >&2; exit 1; }
	@sed '/: in function /d; /in statically linked applications/d' $@.log >&2
	mv -f $@.new $@

.PHONY: static
#: make static TARGET=arm64 one file that needs no libraries, for amd64, arm64 or armhf (tools/setup --cross)
