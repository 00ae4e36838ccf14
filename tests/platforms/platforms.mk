# platforms.mk - checks of other C libraries, compilers and finished programs.
PLATFORM_PYTEST = /usr/bin/python3 -m pytest -q -rsfE -p no:cacheprovider
# Without optimisation, a build takes a third of the time.
QUICK_CFLAGS    = -O0
CONDA          ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/hearsay

check-static: static
	BROKER_BIN=$(if $(TARGET),$(BUILD),build/$$(dpkg --print-architecture))/hearsay-static \
	    $(PLATFORM_PYTEST) tests/platforms

# The sysroot for musl has no libnats.
check-musl:
	$(MAKE) TARGET=musl BUILD=build/musl-quick CFLAGS=$(QUICK_CFLAGS) build/musl-quick/hearsay
	BROKER_BIN=build/musl-quick/hearsay LOADS="$$(tools/sysroot --path musl)/usr/lib/*/libcurl.so.4" \
	    $(PLATFORM_PYTEST) tests/platforms -k 'not jetstream'

check-deb: deb
	dpkg-deb -f $(DEB)/hearsay_*.deb Recommends | grep -qw '$(LIBNATS)'
	dpkg-deb -x $(DEB)/hearsay_*.deb $(DEB)/unpacked
	BROKER_BIN=$(DEB)/unpacked/usr/bin/hearsay LOADS='/usr/lib/*/libcurl.so.4 /usr/lib/*/libnats.so.*' \
	    $(PLATFORM_PYTEST) tests/platforms

check-compilers:
	+tests/platforms/compilers $(CONDA)

check-release: release
	+umask 077 && TZ=Asia/Tokyo packaging/release $(BUILD)/release-again
	diff $(BUILD)/release/SHA256SUMS $(BUILD)/release-again/SHA256SUMS

# For tests/platforms/compilers: shows the warnings of $(CC) without making any code.
check-syntax: $(SCHEMA) $(BUILD)/gen/page.inc
	$(CC) $(filter-out -MMD -MP,$(ALLFLAGS)) $(LLHTTP_CFLAGS) -fsyntax-only $(foreach f,$(FOLDERS),$(call src_of,$(f)))

.PHONY: check-static check-musl check-deb check-compilers check-release check-syntax
#: make check-static        the README, names, TLS, a bridge and a hook from a static file in an empty root folder; takes TARGET=
#: make check-musl          the same from a build with musl
#: make check-deb           the same from the program of the Debian package
#: make check-compilers     no warnings from Debian's clang, or from conda-forge's newest gcc and clang; its newest OpenSSL works
#: make check-release       makes the release twice, and compares the bytes
