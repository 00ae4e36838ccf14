# make deb     packages for this Debian in build/deb: the broker, libhearsay and its -dev
# make docs    the manual as a site in build/docs, which the package also has
# make dist    the committed source as hearsay-VERSION.tar.gz in DIST (build); the same commit, the same bytes
DEB      = $(abspath $(BUILD))/deb
LIBRARY  = libhearsay$(ABI)
DEB_DATE = $(shell git log -1 --format=%cD 2>/dev/null || date -R -r CHANGELOG.md)
# The package with the library that the engine jetstream loads, such as libnats3.4.
LIBNATS  = libnats$(basename $(shell $(PKG_CONFIG) --modversion libnats))

# The package has the program of `make tuned`.  That build needs gcc, and runs what it has compiled.
TUNE    ?= $(if $(TARGET)$(findstring clang,$(shell $(CC) --version 2>/dev/null)),0,1)
PACKAGED = $(if $(filter 0,$(TUNE)),$(BUILD),$(TUNED))/hearsay

# The PATH may have another MkDocs, which lacks Debian's modules.
MKDOCS ?= /usr/bin/python3 -B -m mkdocs
SITE    = $(abspath $(BUILD))/docs
docs:
	@$(MKDOCS) --version >/dev/null || { echo 'make docs needs MkDocs: run tools/setup --docs' >&2; exit 1; }
	VERSION=$(VERSION) $(MKDOCS) build --config-file tools/docs/mkdocs.yml --site-dir "$(SITE)"

deb: library docs
	@[ $(NATS) = 1 ] || { echo 'the package has both engines, and so needs libnats-dev: run tools/setup --packages' >&2; exit 1; }
	$(MAKE) $(if $(filter 0,$(TUNE)),$(PACKAGED),tuned)
	rm -rf $(DEB) && mkdir -p $(DEB)/hearsay
	cp -r packaging/debian $(DEB)/hearsay/
	cp packaging/hearsay.service $(DEB)/hearsay/debian/
	cp LICENSE $(DEB)/hearsay/debian/copyright
	sed -i 's/@ABI@/$(ABI)/; s/@LIBNATS@/$(LIBNATS)/' $(DEB)/hearsay/debian/control
	printf 'hearsay (%s) unstable; urgency=medium\n\n  * See changelog.gz.\n\n -- %s  %s\n' '$(VERSION)' \
	    "$$(sed -n 's/^Maintainer: //p' packaging/debian/control)" '$(DEB_DATE)' >$(DEB)/hearsay/debian/changelog
	cd $(DEB)/hearsay && SOURCE=$(CURDIR) LIBRARY=$(LIBRARY) PACKAGED=$(PACKAGED) SITE=$(SITE) DEB_BUILD_OPTIONS=noautodbgsym \
	    dpkg-buildpackage --build=binary --unsigned-changes >$(DEB)/log 2>&1 || { tail -n 30 $(DEB)/log; exit 1; }
	rm -r $(DEB)/hearsay
	lintian --fail-on error $(DEB)/*.changes
	@ls $(DEB)/*.deb

DIST ?= $(BUILD)
dist:
	@mkdir -p $(DIST)
	git archive --format=tar --prefix=hearsay-$(VERSION)/ HEAD | gzip -n >$(DIST)/hearsay-$(VERSION).tar.gz

include packaging/static/static.mk

release:
	+packaging/release $(BUILD)/release

.PHONY: docs deb dist release
#: make docs                the manual as a site with a search, in build/docs (tools/setup --docs)
#: make release             static files, Debian packages, clients, source and checksums of this commit, in build/release
#: make deb                 packages for Debian, in build/deb; TUNE=0 packages the plain build, which is ready sooner
#: make dist                the committed source, in build/hearsay-VERSION.tar.gz
