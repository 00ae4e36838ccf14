# make install    the command, its manual and completion, libhearsay (static and shared), its header
#                 and hearsay.pc, below $(DESTDIR)$(prefix); make uninstall takes away the same files
# What libhearsay shows to others is the list include/hearsay.symbols and nothing else.
prefix       ?= /usr/local
exec_prefix  ?= $(prefix)
bindir       ?= $(exec_prefix)/bin
libdir       ?= $(exec_prefix)/lib
includedir   ?= $(prefix)/include
pkgconfigdir ?= $(libdir)/pkgconfig
datadir      ?= $(prefix)/share
mandir       ?= $(datadir)/man
bashdir      ?= $(datadir)/bash-completion/completions
zshdir       ?= $(datadir)/zsh/site-functions
fishdir      ?= $(datadir)/fish/vendor_completions.d
INSTALL      ?= install
OBJCOPY      ?= objcopy
# The Debian package installs the program of `make tuned` instead.
INSTALLED     = $(BUILD)/hearsay

VERSION := $(shell sed -n 's/^\#define HEARSAY_VERSION "\(.*\)"/\1/p' include/hearsay.h)
# The soname changes only when a program that was linked earlier would break, not with each version.
ABI      = 0.1
SONAME   = libhearsay.so.$(ABI)
SO       = $(BUILD)/lib/libhearsay.so.$(VERSION)
SYMBOLS  = include/hearsay.symbols

# Code for a shared library goes into a folder of its own: the broker is faster without.
PIC_OBJ = $(patsubst %.c,$(BUILD)/pic/%.o,$(foreach f,client io codec base,$(call src_of,$(f))))
PIC_LLHTTP = $(LLHTTP_PARTS:%=$(BUILD)/pic/llhttp/%.o)
$(filter $(BUILD)/pic/src/codec/%,$(PIC_OBJ)): ALLFLAGS += $(LLHTTP_CFLAGS)
$(BUILD)/pic/%.o: %.c Makefile
	@mkdir -p $(@D)
	$(CC) $(ALLFLAGS) -fPIC -c -o $@ $<
$(BUILD)/pic/llhttp/%.o: $(LLHTTP)/%.c
	@mkdir -p $(@D)
	$(CC) $(CFLAGS) -O2 -std=gnu11 -fPIC $(LLHTTP_CFLAGS) -c -o $@ $<

# One object of what the calls need and no more, in which nothing else has a name for others.
$(BUILD)/lib/hearsay.o: $(PIC_OBJ) $(PIC_LLHTTP) $(SYMBOLS)
	@mkdir -p $(@D)
	rm -f $(BUILD)/lib/all.a && $(AR) rcs $(BUILD)/lib/all.a $(filter %.o,$^)
	$(LD) -r -o $@ $(addprefix -u ,$(shell cat $(SYMBOLS))) $(BUILD)/lib/all.a
	$(OBJCOPY) --keep-global-symbols=$(SYMBOLS) $@
$(BUILD)/lib/libhearsay.a: $(BUILD)/lib/hearsay.o
	rm -f $@ && $(AR) rcs $@ $^
$(SO): $(BUILD)/lib/hearsay.o
	$(CC) -shared $(LDFLAGS) -Wl,-soname,$(SONAME) -Wl,-z,defs -Wl,-z,relro -o $@ $^ $(LLHTTP_LIBS)
$(BUILD)/lib/hearsay.pc: # each time: `prefix` may be another one now
	@mkdir -p $(@D)
	printf '%s\n' 'prefix=$(prefix)' 'exec_prefix=$(exec_prefix)' 'libdir=$(libdir)' \
	    'includedir=$(includedir)' '' 'Name: hearsay' \
	    'Description: publish to and subscribe at Hearsay brokers' 'Version: $(VERSION)' \
	    'Cflags: -I$${includedir}' 'Libs: -L$${libdir} -lhearsay' \
	    'Libs.private: $(LLHTTP_LIBS)' >$@

# The manual: each page is what the program says of its own tables.
COMMANDS = $(shell sed -n 's/^[A-Z_]*COMMAND.\([a-z]*\),.*/\1/p' src/cli/commands.def)
PAGES    = $(addprefix $(BUILD)/man/,hearsay.1 $(COMMANDS:%=hearsay-%.1) hearsay.conf.5 libhearsay.3)
$(BUILD)/man/hearsay.1: $(INSTALLED)
	@mkdir -p $(@D)
	$(EMULATOR) $< --help=man >$@
$(BUILD)/man/hearsay-%.1: $(INSTALLED)
	@mkdir -p $(@D)
	$(EMULATOR) $< $* --help=man >$@
$(BUILD)/man/hearsay.conf.5: $(INSTALLED)
	@mkdir -p $(@D)
	$(EMULATOR) $< broker --help=conf >$@
$(BUILD)/man/libhearsay.3: tools/libhearsay.awk include/hearsay.h
	@mkdir -p $(@D)
	awk -f $^ >$@
manual: $(PAGES)

library: $(SO) $(BUILD)/lib/libhearsay.a $(BUILD)/lib/hearsay.pc
install: $(INSTALLED) library manual
	$(INSTALL) -d $(addprefix $(DESTDIR),$(bindir) $(libdir) $(includedir) $(pkgconfigdir))
	$(INSTALL) -m 755 $(INSTALLED) $(DESTDIR)$(bindir)/hearsay
	$(INSTALL) -m 644 include/hearsay.h $(DESTDIR)$(includedir)/hearsay.h
	$(INSTALL) -m 644 $(BUILD)/lib/libhearsay.a $(DESTDIR)$(libdir)/libhearsay.a
	$(INSTALL) -m 644 $(SO) $(DESTDIR)$(libdir)/libhearsay.so.$(VERSION)
	ln -sf libhearsay.so.$(VERSION) $(DESTDIR)$(libdir)/$(SONAME)
	ln -sf $(SONAME) $(DESTDIR)$(libdir)/libhearsay.so
	$(INSTALL) -m 644 $(BUILD)/lib/hearsay.pc $(DESTDIR)$(pkgconfigdir)/hearsay.pc
	$(INSTALL) -d $(addprefix $(DESTDIR),$(mandir)/man1 $(mandir)/man3 $(mandir)/man5 $(bashdir) $(zshdir) $(fishdir))
	$(INSTALL) -m 644 $(filter %.1,$(PAGES)) $(DESTDIR)$(mandir)/man1
	$(INSTALL) -m 644 $(filter %.3,$(PAGES)) $(DESTDIR)$(mandir)/man3
	$(INSTALL) -m 644 $(filter %.5,$(PAGES)) $(DESTDIR)$(mandir)/man5
	$(INSTALL) -m 644 src/cli/completion/hearsay.bash $(DESTDIR)$(bashdir)/hearsay
	$(INSTALL) -m 644 src/cli/completion/_hearsay $(DESTDIR)$(zshdir)/_hearsay
	$(INSTALL) -m 644 src/cli/completion/hearsay.fish $(DESTDIR)$(fishdir)/hearsay.fish
uninstall:
	rm -f $(DESTDIR)$(bindir)/hearsay $(DESTDIR)$(includedir)/hearsay.h \
	    $(addprefix $(DESTDIR)$(libdir)/,libhearsay.a libhearsay.so $(SONAME) libhearsay.so.$(VERSION)) \
	    $(DESTDIR)$(pkgconfigdir)/hearsay.pc $(DESTDIR)$(bashdir)/hearsay $(DESTDIR)$(zshdir)/_hearsay \
	    $(DESTDIR)$(fishdir)/hearsay.fish \
	    $(foreach p,$(notdir $(PAGES)),$(DESTDIR)$(mandir)/man$(patsubst .%,%,$(suffix $(p)))/$(p))
.PHONY: manual library install uninstall $(BUILD)/lib/hearsay.pc
#: make install prefix=/usr the command and libhearsay; DESTDIR is honoured; make uninstall
