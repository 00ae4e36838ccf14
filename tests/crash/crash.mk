# Power that fails, disks and memory that do: see crash_test.c and failing_test.c.
CRASH_TESTS = $(BUILD)/tests/crash/tests
CRASH_PARTS = $(patsubst %.c,$(BUILD)/%.o,tests/store_kit.c $(filter-out %_test.c,$(wildcard tests/crash/*.c)))

$(CRASH_TESTS): $(CRASH_PARTS) $(call lib_of,store core base)
# What the store does beside SQLite is led through vfs_log.c.
$(CRASH_TESTS): TEST_WRAP = open64 write fsync rename unlink calloc realloc

# All cuts, all calls: minutes.
.PHONY: crash crash-memory crash-mutants
crash: $(CRASH_TESTS)
	CRASH_ALL=1 $<

# Memory refused to each of SQLite's forty thousand calls for it: a quarter of an hour.
crash-memory: $(CRASH_TESTS)
	seq $(JOBS) | xargs -P $(JOBS) -I{} env CRASH_ALL=2 CRASH_PART={}/$(JOBS) $< failing_test

# Breaks the store in a dozen places, and asks these tests to notice.
crash-mutants:
	tests/crash/mutants/run
#: make crash               power fails at each moment, and each call fails once (make test has a part of it)
#: make crash-memory        each allocation of SQLite fails once
#: make crash-mutants       breaks the store; the crash tests have to notice
