# make            build/hearsay and the archives
# make help       all that can be made, a line each
#
# SAN=1    under AddressSanitizer and UBSan, in build/asan      TSAN=1  ThreadSanitizer, in build/tsan
# WERROR=1 warnings are errors, as in the project's own CI
# NATS=0   without the engine jetstream, which is built where libnats-dev is installed
# LIBCURL=0 without outgoing HTTP (hooks, key sets), which is built where libcurl 7.87 or later is
# TARGET=amd64, arm64, armhf or musl   for that system, in build/TARGET (docs/operation/INSTALL.md)
# CC, AR, PKG_CONFIG, CPPFLAGS, CFLAGS and LDFLAGS are honoured.

# With its built-in rules, make would spend three seconds on finding out that nothing has changed.
MAKEFLAGS += --no-builtin-rules
ifeq ($(origin CC),default)
CC      := $(or $(shell tools/compiler),cc)
endif
SAN     ?=
TSAN    ?=
COVER   ?=
TARGET   =
BUILD   ?= build$(if $(TARGET),/$(TARGET))$(if $(SAN),/asan)$(if $(TSAN),/tsan)$(if $(COVER),/cover)
include $(if $(TARGET),tools/target.mk) tools/libraries.mk
WARN     = -Wall -Wextra -Wshadow -Wconversion -Wswitch-enum -Wmissing-prototypes -Wcast-qual \
           -Wvla $(if $(WERROR),-Werror)
# clang objects to idioms of this tree: CHECK(!"why this cannot happen"), a constant of an enum in a sum
# of doubles, members that are left zero, and a long text in a table.
CLANG_WARN = -Wno-string-conversion -Wno-enum-float-conversion -Wno-missing-field-initializers -Wno-string-concatenation
IS_CLANG := $(findstring clang,$(shell $(CC) --version 2>/dev/null))
ifneq ($(IS_CLANG),)
WARN    += $(CLANG_WARN)
else
# The code relies on an initializer to clear a whole union, as clang does, and not only the member that it names.
CLEARING = -fzero-init-padding-bits=unions
endif
CFLAGS  ?= -O2 -g
# Sizes of files and times have 64 bits on 32-bit machines, too.  Their libraries may still have a
# 32-bit time_t, so none may be passed to a library; make check-32 verifies that.
# Brokers on different processors compute the same sums, so no compiler may fuse a product with an addition.
LANGUAGE = -std=c23 -ffp-contract=off -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -D_TIME_BITS=64
INCLUDES = -Isrc -I. -Iinclude -I$(BUILD)/gen $(LIBS_CFLAGS)
# Objects do not name the checkout, so that ccache can share them between clones.
ALLFLAGS = $(LANGUAGE) $(CLEARING) $(INCLUDES) $(WARN) -fdebug-prefix-map="$$PWD"=. $(CPPFLAGS) $(CFLAGS) \
           -MMD -MP -fstack-protector-strong $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-D_FORTIFY_SOURCE=2)
ifneq ($(SAN),)
ALLFLAGS := $(filter-out -D_FORTIFY_SOURCE=2,$(ALLFLAGS)) -fsanitize=address,undefined \
            -fno-sanitize-recover=all -fno-omit-frame-pointer
LDFLAGS  += -fsanitize=address,undefined
# Sanitizers make tests several times slower, so tools/run-tests waits longer for each program.
export TEST_SECONDS ?= 900
endif
ifneq ($(TSAN),)
ALLFLAGS := $(filter-out -D_FORTIFY_SOURCE=2,$(ALLFLAGS)) -fsanitize=thread \
            -fno-omit-frame-pointer
LDFLAGS  += -fsanitize=thread
endif
ifneq ($(COVER),)
ALLFLAGS := $(filter-out -O2 -D_FORTIFY_SOURCE=2,$(ALLFLAGS)) -O0 --coverage
# sim/whole/verdict.c calls this function, if the program has it.
LDFLAGS  += --coverage -Wl,--undefined=__gcov_dump
endif

# The loader would relocate 15 MB of the sanitizers' tables at each start of a program.
PROGRAM_LDFLAGS = $(LDFLAGS) $(if $(SAN),-no-pie)
# gold links the many test programs in half the time, but has 150 warnings for each link with clang's AddressSanitizer.
TEST_LDFLAGS    = $(PROGRAM_LDFLAGS) $(if $(TARGET)$(and $(SAN),$(IS_CLANG)),,$(if $(shell command -v ld.gold),-fuse-ld=gold))

# Not optimized, tests are compiled in a fifth of the time.
$(BUILD)/%_test.o: ALLFLAGS := $(filter-out -O% -D_FORTIFY_SOURCE=2,$(ALLFLAGS))
$(BUILD)/%_test.o: UNIT_FLAGS = -include tests/unit_file.h -DUNIT_FILE='"$<"'

# At -Og, gcc cannot inline the functions that xxhash.h marks always_inline.
ifneq ($(filter -Og,$(CFLAGS)),)
%/src/base/hash.o: ALLFLAGS += -DXXH_NO_INLINE_HINTS
endif

# The files that match the pattern $(2) in the folder $(1), at any depth.
files_in  = $(wildcard $(1)/$(2)) $(foreach d,$(wildcard $(1)/*/.),$(call files_in,$(d:/.=),$(2)))
# The server and its fronts call each other: they are one archive, which also has the layers.
LAYERS    = history automation bridge jetstream
parts_of  = $(1) $(if $(filter server,$(1)),front $(LAYERS))
src_of    = $(filter-out %_test.c,$(foreach f,$(call parts_of,$(1)),$(call files_in,src/$(f),*.c)))
obj_of    = $(patsubst %.c,$(BUILD)/%.o,$(call src_of,$(1)))
FOLDERS   = base core codec store io server client load cli
ARCHIVES  = $(patsubst %,$(BUILD)/lib%.a,base core codec store io server client load llhttp)
# Each folder that has _test.c files gets one test program, such as build/src/core/log/tests.  The
# folders of the scenarios share one.
TEST_SOURCES := $(foreach d,src sim tests/scenario tests/crash bench,$(call files_in,$(d),*_test.c))
programs_of   = $(patsubst %,$(BUILD)/%tests,$(sort $(patsubst sim/whole/scenarios/%,sim/whole/scenarios/,$(dir $(1)))))
programs_in   = $(call programs_of,$(filter $(1)/%,$(TEST_SOURCES)))
TESTS        := $(foreach d,sim tests src bench,$(call programs_in,$(d)))

.DELETE_ON_ERROR:
.PHONY: all help check golden test sim mutants tidy format bench fuzz clean

all: $(BUILD)/hearsay $(BUILD)/libbase.a $(BUILD)/libcore.a $(BUILD)/libcodec.a

help:
	@sed -n 's/^#: //p' $(MAKEFILE_LIST)

#: make                     build/hearsay and the archives
#: make check               unit tests and the rules of the source tree
#: make test                unit tests and scenarios; ONLY='core/log|wills' selects them by a pattern
#: make test TEST_FILES=... builds and runs only the tests of these _test.c files
#: make SAN=1 test-parsers  the unit tests of all parsers, under AddressSanitizer and UBSan
#: make tidy                the rules of the source tree, and linters for new files (tools/setup --tests --ci)
#: make format              lays out C, and new Python, JavaScript, CSS and shell files, in place
#: make golden              rewrites the golden scenarios: read the difference before you commit it
#: make sim SEEDS=1000      random faults in virtual time; SEED=7 replays one, WITHOUT=crash,cut leaves some out
#: make mutants             breaks the product in one place at a time; the simulator has to notice
#: make mqtt-mutants        breaks statements of MQTT 5.0, one at a time; their tests have to notice
#: make page-load T=300     what the page for browsers costs while 10,000 messages a second are published
#: make fresh               ./run and ./test in a new Debian (root)
#: make clean               removes build/
check: test tidy

# The order is the house: each archive may need those behind it, never those before.
LINK = $(BUILD)/libserver.a $(BUILD)/libclient.a $(BUILD)/libload.a $(BUILD)/libstore.a $(BUILD)/libio.a \
       $(BUILD)/libcodec.a $(BUILD)/libllhttp.a $(BUILD)/libcore.a $(BUILD)/libbase.a

# Under another name, since somebody may start it meanwhile.
$(BUILD)/hearsay: $(call obj_of,cli) $(LINK)
	$(CC) $(PROGRAM_LDFLAGS) -o $@.new $^ $(LIBS) && mv -f $@.new $@

define archive
$(BUILD)/lib$(1).a: $(call obj_of,$(1))
	rm -f $$@ && $(AR) rcs $$@ $$^
endef
$(foreach f,base core codec store io server client load,$(eval $(call archive,$(f))))

# This archive is empty where llhttp is a library of the system.
LLHTTP_OBJ = $(LLHTTP_PARTS:%=$(BUILD)/llhttp/%.o)
$(call obj_of,codec): ALLFLAGS += $(LLHTTP_CFLAGS)
$(BUILD)/llhttp/%.o: $(LLHTTP)/%.c
	@mkdir -p $(@D)
	$(CC) $(CFLAGS) -O2 -std=gnu11 $(LLHTTP_CFLAGS) -c -o $@ $<
$(BUILD)/libllhttp.a: $(LLHTTP_OBJ)
	@mkdir -p $(@D)
	rm -f $@ && $(AR) rcs $@ $^

# Users choose log levels by the broker's modules, so the layers log under those names (base/trace.h).
$(foreach f,history/server automation bridge jetstream,$(call obj_of,$(f))): ALLFLAGS += -DTRACE_AS=TRACE_OF_SERVER
$(call obj_of,history/store): ALLFLAGS += -DTRACE_AS=TRACE_OF_STORE

# The schema is kept as SQL and embedded as strings.
vpath %.sql src/store src/history/store
$(BUILD)/gen/%.inc: %.sql
	@mkdir -p $(@D)
	sed 's/\\/\\\\/g; s/"/\\"/g; s/^/"/; s/$$/\\n"/' $< > $@
SCHEMA := $(patsubst %.sql,$(BUILD)/gen/%.inc,$(notdir $(wildcard src/store/*.sql src/history/store/*.sql)))
$(BUILD)/src/store/store_schema.o $(addprefix $(BUILD)/src/history/store/,file.o bundle.o): $(SCHEMA)

# So is the page for browsers.
$(BUILD)/gen/page.inc: tools/embed $(wildcard src/page/*)
	@mkdir -p $(@D)
	tools/embed src/page > $@
$(BUILD)/src/front/http/http_page.o: $(BUILD)/gen/page.inc

# The program is not linked while a route, packet or request type has no test of its access rights.
$(BUILD)/hearsay: | $(BUILD)/gen/rights.stamp
$(BUILD)/gen/rights.stamp: tools/check-rights tests/e2e/security/test_rights.py $(wildcard src/*/http/routes.def) \
                           src/codec/mqtt_packet.def src/front/json/request_types.def
	@mkdir -p $(@D)
	tools/check-rights && touch $@

# libnats is optional, and loaded at run time.  The stamp has the link compiled again when it comes.
$(BUILD)/src/jetstream/nats_link.o: ALLFLAGS += -DHAS_LIBNATS=$(NATS) $(NATS_CFLAGS)
$(BUILD)/src/jetstream/nats_link.o: $(BUILD)/gen/nats-$(NATS).stamp
$(BUILD)/gen/nats-%.stamp:
	@mkdir -p $(@D)
	rm -f $(@D)/nats-*.stamp && touch $@

# The same goes for libcurl.
$(BUILD)/src/io/http_client.o: ALLFLAGS += -DHAS_LIBCURL=$(LIBCURL) $(LIBCURL_CFLAGS)
$(BUILD)/src/io/http_client.o: $(BUILD)/gen/curl-$(LIBCURL).stamp
$(BUILD)/gen/curl-%.stamp:
	@mkdir -p $(@D)
	rm -f $(@D)/curl-*.stamp && touch $@

# An older compiler would fail with a message that does not say what to do.
$(BUILD)/gen/compiler.stamp: tools/compiler
	@tools/compiler '$(CC)' >/dev/null || \
	    { echo 'Hearsay needs GCC 16 or clang 22, and "$(CC)" is neither: run tools/setup, or set CC' >&2; exit 1; }
	@mkdir -p $(@D) && touch $@

# Objects from an earlier Makefile may have had other flags, and so another off_t or time_t.
$(BUILD)/%.o: %.c Makefile $(if $(TARGET),$(SYSROOT)/changed) | $(BUILD)/gen/compiler.stamp
	@mkdir -p $(@D)
	$(CC) $(ALLFLAGS) $(UNIT_FLAGS) -c -o $@ $<

$(BUILD)/libsim.a: $(patsubst %.c,$(BUILD)/%.o,$(filter-out %_test.c sim/main.c,$(wildcard sim/*.c)) \
                     tests/scenario/story.c)
	rm -f $@ && $(AR) rcs $@ $^

$(foreach s,$(TEST_SOURCES),$(eval $(call programs_of,$(s)): $(BUILD)/$(s:.c=.o)))
$(TESTS): $(BUILD)/tests/unit_main.o
	$(CC) $(TEST_LDFLAGS) -o $@.new $(filter %.o,$^) $(TEST_LINK) $(TEST_WRAP:%=-Wl,--wrap=%) $(TEST_LIBS) && mv -f $@.new $@
TEST_LINK = $(filter %.a,$^) $(LIBS)

# A test links what its folder may know, and nothing else.
lib_of = $(patsubst %,$(BUILD)/lib%.a,$(1))
$(call programs_in,src/base): $(call lib_of,base)
$(call programs_in,src/core): $(call lib_of,core base)
$(call programs_in,src/codec): $(call lib_of,codec llhttp core base)
$(call programs_in,src/store): $(BUILD)/tests/store_kit.o $(call lib_of,store io codec core base)
$(call programs_in,src/history/store): $(BUILD)/tests/store_kit.o
$(call programs_in,src/io): $(call lib_of,io base)
$(call programs_in,src/io): TEST_WRAP = budget_is_spent
$(foreach f,server front $(LAYERS),$(call programs_in,src/$(f))): $(call lib_of,server store io codec llhttp core base)
$(call programs_in,src/client): $(call lib_of,client io codec llhttp base)
$(call programs_in,src/cli): $(call lib_of,cli server client load store io codec llhttp core base)
$(BUILD)/sim/tests $(BUILD)/tests/scenario/tests: $(call lib_of,sim store codec llhttp core base)
# The commands without main(), for their tests; the broker's needs the whole house.
$(BUILD)/libcli.a: $(filter-out %/main.o %/broker.o,$(call obj_of,cli))
	rm -f $@ && $(AR) rcs $@ $^

# LENGTH=short leaves out the tests that are marked with LONG_TEST, and LENGTH=long runs only those.
test: $(if $(TEST_FILES),$(call programs_of,$(TEST_FILES)),$(TESTS))
	tools/run-tests $(LENGTH:%=--%) $(TEST_FILES:%=--file %) $(if $(ONLY),--only '$(ONLY)') $^
test-programs: $(TESTS)
.PHONY: test-programs

# ./run and ./test in a new Debian of its own.
fresh:
	tests/fresh/run
.PHONY: fresh

# The T of make fuzz has a default of its own.
page-load: $(BUILD)/hearsay
	PAGE_SECONDS=$(if $(filter command environment,$(firstword $(origin T))),$(T),300) \
	    /usr/bin/python3 -m pytest -q -s -p no:cacheprovider tests/e2e/page/test_page_load.py
.PHONY: page-load

# With TSAN=1: those of the folders that have threads.
threads: $(foreach f,io server front client $(filter-out history,$(LAYERS)),$(call programs_in,src/$(f)))
	tools/run-tests $^
.PHONY: threads

# With SAN=1: the short tests of the folders that parse bytes from outside.  Whole folders are named, so
# that the test of a new parser is included.
PARSER_FOLDERS = base codec core/types core/topics io front server client cli \
                 $(filter-out history,$(LAYERS)) $(addprefix history/,decode series influx http server)
test-parsers: $(foreach f,$(PARSER_FOLDERS),$(call programs_in,src/$(f)))
	tools/run-tests --short $^
.PHONY: test-parsers

# Random faults in virtual time.
SEEDS ?= 300
JOBS  ?= 2
$(BUILD)/simulator: $(BUILD)/sim/main.o $(call lib_of,sim store codec llhttp core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
sim: $(BUILD)/simulator
	$< $(if $(SEED),--seed $(SEED),--seeds $(SEEDS) --jobs $(JOBS) $(if $(FIRST),--first $(FIRST))) \
	    $(if $(WITHOUT),--without $(WITHOUT))

# Broken in one place after the other: the simulator must name what is violated.
mutants:
	sim/mutants/run

mqtt-mutants:
	tests/mutants/run mqtt
.PHONY: mqtt-mutants

# Rewrites the golden stories; read the difference before you commit it.
golden: $(BUILD)/tests/scenario/tests
	GOLDEN=1 tools/run-tests $<

# A missing linter is reported before minutes of compiling.
tidy-needs:
	@BUILD=$(BUILD) tools/lint --needs
.PHONY: tidy-needs
tidy: tidy-needs $(BUILD)/libbase.a $(BUILD)/libcore.a $(BUILD)/libcodec.a
	tools/tidy $(BUILD)

format:
	tools/format

-include $(wildcard tools/cover.mk tools/install.mk packaging/packaging.mk bench/bench.mk tests/fuzz/fuzz.mk tests/crash/crash.mk \
                    tests/bare/bare.mk tests/chaos/chaos.mk tools/check-32.mk tests/platforms/platforms.mk sim/whole/whole.mk)

clean:
	rm -rf build

# Reading these files takes seconds in a tree with many builds, and `make dist` compiles nothing.
ifneq ($(MAKECMDGOALS),dist)
-include $(shell find $(addprefix $(BUILD)/,src sim tests bench pic) $(ARM) $(FUZZ) -type f -name '*.d' 2>/dev/null)
endif
