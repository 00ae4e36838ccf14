# make            build/hearsay and the archives
# make help       all that can be made, a line each
#
# SAN=1    under AddressSanitizer and UBSan, in build/asan      TSAN=1  ThreadSanitizer, in build/tsan
# WERROR=1 warnings are errors, as in the project's own CI
# NATS=0   without the engine jetstream, which is built where libnats-dev is installed
# LIBCURL=0 without outgoing HTTP (hooks, key sets), which is built where libcurl 7.87 or later is
# TARGET=amd64, arm64, armhf or musl   for that system, in build/TARGET (docs/operation/INSTALL.md)
# CC, AR, PKG_CONFIG, CPPFLAGS, CFLAGS and LDFLAGS are honoured.
CC      ?= gcc
SAN     ?=
TSAN    ?=
COVER   ?=
TARGET   =
BUILD   ?= build$(if $(TARGET),/$(TARGET))$(if $(SAN),/asan)$(if $(TSAN),/tsan)$(if $(COVER),/cover)
include $(if $(TARGET),tools/target.mk) tools/libraries.mk
WARN     = -Wall -Wextra -Wshadow -Wconversion -Wswitch-enum -Wmissing-prototypes -Wcast-qual \
           -Wvla $(if $(WERROR),-Werror)
# clang's -Wconversion objects to the idiom CHECK(!"why this cannot happen").
ifneq ($(findstring clang,$(shell $(CC) --version 2>/dev/null)),)
WARN    += -Wno-string-conversion
endif
CFLAGS  ?= -O2 -g
# Sizes of files and times have 64 bits on 32-bit machines, too.  Their libraries may still have a
# 32-bit time_t, so none may be passed to a library; make check-32 verifies that.
LANGUAGE = -std=c11 -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -D_TIME_BITS=64
INCLUDES = -Isrc -I. -Iinclude -I$(BUILD)/gen $(LIBS_CFLAGS)
ALLFLAGS = $(LANGUAGE) $(INCLUDES) $(WARN) $(CPPFLAGS) $(CFLAGS) \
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
LDFLAGS  += --coverage
endif

# Not optimized, tests are compiled in a fifth of the time.
$(BUILD)/%_test.o: ALLFLAGS := $(filter-out -O2 -D_FORTIFY_SOURCE=2,$(ALLFLAGS))

# At -Og, gcc cannot inline the functions that xxhash.h marks always_inline.
ifneq ($(filter -Og,$(CFLAGS)),)
%/src/base/hash.o: ALLFLAGS += -DXXH_NO_INLINE_HINTS
endif

# The files that match the pattern $(2) in the folder $(1), at any depth.
files_in  = $(wildcard $(1)/$(2)) $(foreach d,$(wildcard $(1)/*/.),$(call files_in,$(d:/.=),$(2)))
# The server and its fronts call each other: they are one archive.
parts_of  = $(if $(filter server,$(1)),server front,$(1))
src_of    = $(filter-out %_test.c,$(foreach f,$(call parts_of,$(1)),$(call files_in,src/$(f),*.c)))
obj_of    = $(patsubst %.c,$(BUILD)/%.o,$(call src_of,$(1)))
FOLDERS   = base core codec store io server client load cli
ARCHIVES  = $(patsubst %,$(BUILD)/lib%.a,base core codec store io server client load llhttp)
TESTS     = $(patsubst %.c,$(BUILD)/%,$(foreach d,src sim tests/scenario tests/crash,$(call files_in,$(d),*_test.c)))

.DELETE_ON_ERROR:
.PHONY: all help check golden test sim mutants tidy format bench fuzz clean

all: $(BUILD)/hearsay $(BUILD)/libbase.a $(BUILD)/libcore.a $(BUILD)/libcodec.a

help:
	@sed -n 's/^#: //p' $(MAKEFILE_LIST)

#: make                     build/hearsay and the archives
#: make check               unit tests and the rules of the source tree
#: make test                unit tests and golden scenarios
#: make test-short          those that tests/long-units.txt does not name
#: make test-scenarios      of the others, the simulated scenarios and the crash test
#: make test-third THIRD=2  the short ones, and the first, second or last third of the others
#: make tidy                the rules of the source tree, and linters for new files
#: make format              clang-format, in place
#: make golden              rewrites the golden scenarios: read the difference before you commit it
#: make sim SEEDS=1000      random faults in virtual time; SEED=7 replays one, WITHOUT=crash,cut leaves some out
#: make mutants             breaks the product in one place at a time; the simulator has to notice
#: make mqtt-mutants        breaks statements of MQTT 5.0, one at a time; their tests have to notice
#: make page-load T=300     what the page for browsers costs while 10,000 messages a second are published
#: make fresh               ./run and ./test quick in a new Debian (root)
#: make clean               removes build/
check: test tidy

# The order is the house: each archive may need those behind it, never those before.
LINK = $(BUILD)/libserver.a $(BUILD)/libclient.a $(BUILD)/libload.a $(BUILD)/libstore.a $(BUILD)/libio.a \
       $(BUILD)/libcodec.a $(BUILD)/libllhttp.a $(BUILD)/libcore.a $(BUILD)/libbase.a

# Under another name, since somebody may start it meanwhile.
$(BUILD)/hearsay: $(call obj_of,cli) $(LINK)
	$(CC) $(LDFLAGS) -o $@.new $^ $(LIBS) && mv -f $@.new $@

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

# The schema is kept as SQL and embedded as strings.
$(BUILD)/gen/%.inc: src/store/%.sql
	@mkdir -p $(@D)
	sed 's/\\/\\\\/g; s/"/\\"/g; s/^/"/; s/$$/\\n"/' $< > $@
SCHEMA := $(patsubst src/store/%.sql,$(BUILD)/gen/%.inc,$(wildcard src/store/*.sql))
$(BUILD)/src/store/store_schema.o: $(SCHEMA)

# So is the page for browsers.
$(BUILD)/gen/page.inc: tools/embed $(wildcard src/page/*)
	@mkdir -p $(@D)
	tools/embed src/page > $@
$(BUILD)/src/front/http/http_page.o: $(BUILD)/gen/page.inc

# The program is not linked while a route, packet or request type has no test of its access rights.
$(BUILD)/hearsay: | $(BUILD)/gen/rights.stamp
$(BUILD)/gen/rights.stamp: tools/check-rights tests/e2e/test_rights.py src/front/http/routes.def \
                           src/codec/mqtt_packet.def src/front/json/request_types.def
	@mkdir -p $(@D)
	tools/check-rights && touch $@

# libnats is optional, and loaded at run time.  The stamp has the link compiled again when it comes.
$(BUILD)/src/server/jetstream/nats_link.o: ALLFLAGS += -DHAS_LIBNATS=$(NATS) $(NATS_CFLAGS)
$(BUILD)/src/server/jetstream/nats_link.o: $(BUILD)/gen/nats-$(NATS).stamp
$(BUILD)/gen/nats-%.stamp:
	@mkdir -p $(@D)
	rm -f $(@D)/nats-*.stamp && touch $@

# The same goes for libcurl.
$(BUILD)/src/io/http_client.o: ALLFLAGS += -DHAS_LIBCURL=$(LIBCURL) $(LIBCURL_CFLAGS)
$(BUILD)/src/io/http_client.o: $(BUILD)/gen/curl-$(LIBCURL).stamp
$(BUILD)/gen/curl-%.stamp:
	@mkdir -p $(@D)
	rm -f $(@D)/curl-*.stamp && touch $@

# Objects from an earlier Makefile may have had other flags, and so another off_t or time_t.
$(BUILD)/%.o: %.c Makefile $(if $(TARGET),$(SYSROOT)/changed)
	@mkdir -p $(@D)
	$(CC) $(ALLFLAGS) -c -o $@ $<

$(BUILD)/libsim.a: $(patsubst %.c,$(BUILD)/%.o,$(filter-out %_test.c sim/main.c,$(wildcard sim/*.c)) \
                     tests/scenario/story.c)
	rm -f $@ && $(AR) rcs $@ $^

# A test links what its folder may know, and nothing else.
lib_of = $(patsubst %,$(BUILD)/lib%.a,$(1))
define tests_of
$(patsubst %.c,$(BUILD)/%,$(filter-out sim/whole/%,$(call files_in,$(1),*_test.c))): %: %.o $(call lib_of,$(2))
	$$(CC) $$(LDFLAGS) -o $$@ $$^ $$(LIBS) $$(TEST_LIBS)
endef
$(eval $(call tests_of,src/base,base))
$(eval $(call tests_of,src/core,core base))
$(eval $(call tests_of,src/codec,codec llhttp core base))
$(eval $(call tests_of,src/store,store core base))
$(eval $(call tests_of,src/io,io base))
$(BUILD)/src/io/sock_test: TEST_LIBS += -Wl,--wrap=budget_is_spent
$(eval $(call tests_of,src/server,server store io codec llhttp core base))
$(eval $(call tests_of,src/front,server store io codec llhttp core base))
$(eval $(call tests_of,src/client,client io codec llhttp base))
# The commands without main(), for their tests; the broker's needs the whole house.
$(BUILD)/libcli.a: $(filter-out %/main.o %/broker.o,$(call obj_of,cli))
	rm -f $@ && $(AR) rcs $@ $^
$(eval $(call tests_of,src/cli,cli client load io codec llhttp core base))
$(eval $(call tests_of,sim,sim store codec llhttp core base))
$(eval $(call tests_of,tests/scenario,sim store codec llhttp core base))

# The long ones begin first, so that no core is idle while the last of them runs.
LONG_NAMES := $(shell grep -v '^\#' tests/long-units.txt)
LONG_TESTS  = $(foreach name,$(LONG_NAMES),$(filter $(BUILD)/$(name),$(TESTS)))
SHORT_TESTS = $(filter-out $(LONG_TESTS),$(TESTS))
test: $(TESTS)
	tools/run-tests $(LONG_TESTS) $(SHORT_TESTS)

test-short: $(SHORT_TESTS)
	tools/run-tests $^
# These are the long tests without those that sweep the store with faults or fill large files.
test-scenarios: $(filter-out $(BUILD)/src/store/% %/failing_test,$(LONG_TESTS))
	tools/run-tests $^
test-third: $(TESTS)
	tools/run-tests $$(printf '%s\n' $(LONG_TESTS) | sed -n '$(or $(THIRD),1)~3p') $(SHORT_TESTS)
test-programs: $(TESTS)
.PHONY: test-short test-scenarios test-third test-programs

# ./run and ./test quick in a new Debian of its own, as root and as a user.
fresh:
	tests/fresh/run
.PHONY: fresh

# The T of make fuzz has a default of its own.
page-load: $(BUILD)/hearsay
	PAGE_SECONDS=$(if $(filter command environment,$(firstword $(origin T))),$(T),300) \
	    /usr/bin/python3 -m pytest -q -s -p no:cacheprovider tests/e2e/test_page_load.py
.PHONY: page-load

# With TSAN=1: those of the folders that have threads.
THREADED = $(filter $(BUILD)/src/io/% $(BUILD)/src/server/% $(BUILD)/src/front/% $(BUILD)/src/client/%,$(TESTS))
threads: $(THREADED)
	tools/run-tests $^
.PHONY: threads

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
	tests/mqtt/mutants
.PHONY: mqtt-mutants

# Rewrites the golden stories; read the difference before you commit it.
GOLDEN_TESTS = $(patsubst %.c,$(BUILD)/%,$(shell grep -l story_ends tests/scenario/*_test.c))
golden: $(GOLDEN_TESTS)
	set -e; for t in $^; do GOLDEN=1 $$t; done

tidy: $(BUILD)/libbase.a $(BUILD)/libcore.a $(BUILD)/libcodec.a
	tools/tidy $(BUILD)

format:
	clang-format -i $$(git ls-files '*.c' '*.h')

-include $(wildcard tools/cover.mk tools/install.mk packaging/packaging.mk bench/bench.mk tests/fuzz/fuzz.mk tests/crash/crash.mk \
                    tests/chaos/chaos.mk tools/check-32.mk tools/arm.mk tests/platforms/platforms.mk sim/whole/whole.mk)

clean:
	rm -rf build

-include $(shell find $(BUILD) -type f -name '*.d' 2>/dev/null)
