# tuned.mk - `make tuned` builds a program that gcc optimizes with a profile and with link-time
# optimization (LTO).  `make deb` packages it.  It needs `tools/setup --packages` or `--tests`.
#
# The build has two stages in one folder, because gcc looks for each object's profile beside it:
#
#     STAGE=train   compiles the product with counters, and runs it in the simulator of whole brokers
#     STAGE=use     compiles the product again with these counts
#
# The simulator repeats a seed exactly, and knows nothing of the benchmarks' loads.  Code that it does
# not run, such as the commands, is optimized as usual.
TUNED = $(BUILD)/tuned
STAGE =

tuned:
	rm -rf $(TUNED)
	$(MAKE) BUILD=$(TUNED) STAGE=train train
	find $(TUNED) -name '*.[oa]' -delete
	$(MAKE) BUILD=$(TUNED) STAGE=use $(TUNED)/hearsay

ifeq ($(STAGE),train)
$(BUILD)/src/%.o: ALLFLAGS += -fprofile-generate
$(BUILD)/sim/%.o: ALLFLAGS := $(filter-out -O% -g -D_FORTIFY_SOURCE=2,$(ALLFLAGS))
# sim/whole/verdict.c calls this function at the end of each seed.
override LDFLAGS += -fprofile-generate -Wl,--undefined=__gcov_dump
# The seeds run one after another, since the order of merging their counts affects the profile.
train: $(BUILD)/whole-simulator
	$< --only none --seeds 12 >$(BUILD)/training.log
	$< --only none --seeds 4 --clients meters >>$(BUILD)/training.log
	$< --only none --seeds 4 --clients rooms >>$(BUILD)/training.log
endif

ifeq ($(STAGE),use)
ALLFLAGS += -flto -frandom-seed=$< -fprofile-use -fprofile-partial-training -fprofile-correction \
            -Wno-missing-profile
override LDFLAGS += $(CFLAGS) -flto=auto
AR = gcc-ar
endif

.PHONY: tuned train
#: make tuned               build/tuned/hearsay, optimized with a profile and LTO
