# whole.mk - the simulator of whole brokers, and the tests that run in it.  os/os.h explains how the
# product's calls to the operating system are replaced.
NM      ?= nm
OBJCOPY ?= objcopy
WHOLE    = $(BUILD)/sim/whole

WHOLE_SOURCES := $(filter-out %_test.c sim/whole/main.c,$(call files_in,sim/whole,*.c))
WHOLE_CALLS    = $(patsubst %.c,$(BUILD)/%.o,$(filter sim/whole/os/calls/%,$(WHOLE_SOURCES)))
WHOLE_OBJECTS  = $(filter-out $(WHOLE_CALLS),$(WHOLE_SOURCES:%.c=$(BUILD)/%.o))
WHOLE_TESTS    = $(call programs_in,sim/whole)
WHOLE_RENAMED  = $(patsubst %,$(WHOLE)/renamed/lib%.a,server store io calls)
WHOLE_LINK     = $(BUILD)/libwhole.a $(WHOLE_RENAMED) $(call lib_of,codec llhttp core base)
# The simulator starts the product, which calls the simulator.  libuv is left out on purpose.
WHOLE_LIBS     = -Wl,--start-group $(WHOLE_LINK) -Wl,--end-group $(filter-out -luv,$(LIBS)) -ljansson

$(BUILD)/libwhole.a: $(WHOLE_OBJECTS)
	rm -f $@ && $(AR) rcs $@ $^
$(BUILD)/libcalls.a: $(WHOLE_CALLS)
	rm -f $@ && $(AR) rcs $@ $^

$(WHOLE)/renamed/symbols: $(BUILD)/libcalls.a
	@mkdir -p $(@D)
	$(NM) -g --defined-only $< | awk '$$2 == "T" { print $$3, "simulated_" $$3 }' > $@
# os/calls/http_client.c replaces a whole file of the product.
$(WHOLE_RENAMED): $(WHOLE)/renamed/%: $(BUILD)/% $(WHOLE)/renamed/symbols
	$(OBJCOPY) --redefine-syms=$(WHOLE)/renamed/symbols $< $@
	$(if $(filter libio.a,$*),$(AR) ds $@ http_client.o)

$(BUILD)/whole-simulator: $(WHOLE)/main.o $(WHOLE_LINK)
	$(CC) $(LDFLAGS) -o $@.new $< $(WHOLE_LIBS) && mv -f $@.new $@
$(WHOLE_TESTS): $(WHOLE_LINK)
$(WHOLE_TESTS): TEST_LINK = $(WHOLE_LIBS)
# levelling_test.c counts the memory of the brokers.
$(WHOLE)/scenarios/tests: TEST_WRAP = malloc calloc realloc free

WHOLE_SEEDS = $(if $(filter command environment,$(firstword $(origin SEEDS))),$(SEEDS),100)
sim-whole: $(BUILD)/whole-simulator
	$< $(if $(SEED),--seed $(SEED),--seeds $(WHOLE_SEEDS) --jobs $(JOBS) $(if $(FIRST),--first $(FIRST))) \
	    $(if $(WITH),--with $(WITH)) $(if $(WITHOUT),--without $(WITHOUT)) $(if $(ONLY),--only $(ONLY)) \
	    $(if $(CLIENTS),--clients $(CLIENTS))

# These are the two halves of `make test`.
units: $(filter-out $(WHOLE_TESTS),$(TESTS))
scenarios: $(WHOLE_TESTS)
units scenarios:
	tools/run-tests $(LENGTH:%=--%) $^

mutants: mutants-whole
mutants-whole:
	sim/whole/mutants/run

# tools/tidy checks that no real call is left in these archives.
tidy: $(WHOLE_RENAMED)

.PHONY: sim-whole units scenarios mutants-whole
#: make sim-whole SEEDS=100 whole brokers and their clients under random faults; SEED=, WITHOUT= and ONLY= as for sim; WITH= adds faults
#: make scenarios           the scripted scenarios with whole brokers (make test has them too)
#: make units               make test without these scenarios
#: make mutants-whole       undoes one fix at a time; a scenario or a seed has to notice (part of make mutants)
