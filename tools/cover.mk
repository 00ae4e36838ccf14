# make cover: how much of each folder the tests run, beside the floors of tests/coverage.txt.
#
# Core and codec have to reach theirs with their own unit tests and the golden stories.  For the
# other folders, the scenarios count, too.  Random seeds never count, because no test asks for what
# they happen to run.
COVER_PURE  = src/core src/codec
COVER_FIRST = $(foreach f,$(COVER_PURE) tests/scenario,$(call programs_in,$(f)))

.PHONY: cover covered
cover:
	$(MAKE) COVER=1 CFLAGS= covered

# gcov would add the counts to those of an earlier run.
covered: $(BUILD)/hearsay $(TESTS)
	find $(BUILD) -name '*.gcda' -delete
	tools/run-tests $(COVER_FIRST)
	tools/cover $(BUILD) $(COVER_PURE)
	TEST_SECONDS=1200 tools/run-tests $(filter-out $(COVER_FIRST),$(TESTS))
	tools/cover $(BUILD) $(filter-out $(COVER_PURE),$(addprefix src/,$(FOLDERS) front $(LAYERS)))
#: make cover               how much of each folder the tests run; a folder below its floor fails
