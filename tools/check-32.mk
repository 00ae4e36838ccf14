# check-32.mk - compiles every C file for 32-bit ARM, where long, size_t and pointers have 32 bits
# and char has no sign.  -Wconversion is an error here, so a 64-bit size that is cut down to 32 bits
# fails.  No code is made, so the headers of this machine's libraries are enough.
#
# Debian has no GCC 16 for ARM, so the compiler is clang.
# Without the compiler the check is skipped, unless MUST=1 is set.
ARM_CC      ?= clang-22 --target=arm-linux-gnueabihf
ARM          = $(BUILD)/arm32
# OpenSSL keeps two of its headers in the folder of this machine's architecture.
HOST_ARCH   := $(shell gcc -print-multiarch 2>/dev/null)
ARM_FLAGS    = $(LANGUAGE) $(INCLUDES) $(WARN) $(CLANG_WARN) -Werror -fsyntax-only -DHAS_LIBNATS=$(NATS) \
               $(LLHTTP_CFLAGS) -idirafter /usr/include -idirafter /usr/include/$(HOST_ARCH)
ARM_SOURCES  = $(call files_in,src,*.c) $(call files_in,sim,*.c) \
               $(wildcard bench/*/*.c examples/*.c tests/*.c tests/scenario/*.c tests/crash/*.c tests/fuzz/*.c)
ARM_STAMPS   = $(ARM_SOURCES:%.c=$(ARM)/%.ok)

$(ARM)/src/store/store_schema.ok $(addprefix $(ARM)/src/history/store/,file.ok bundle.ok): $(SCHEMA)
$(ARM)/src/front/http/http_page.ok: $(BUILD)/gen/page.inc
$(ARM)/src/jetstream/nats_link.ok: $(BUILD)/gen/nats-$(NATS).stamp
$(ARM)/%.ok: %.c Makefile tools/check-32.mk
	@mkdir -p $(@D)
	$(ARM_CC) $(ARM_FLAGS) -MMD -MP -MT $@ -MF $(@:.ok=.d) $< && touch $@

ifneq ($(shell command -v $(firstword $(ARM_CC))),)
check-32: $(ARM_STAMPS)
	@tools/check-time-abi $(ARM_CC) $(ARM_FLAGS)
	@echo "check-32: $(words $^) files compile for 32-bit ARM without a warning"
	@echo "1 passed, 0 failed"
else
check-32:
	@echo "check-32: $(ARM_CC) is not installed; run tools/setup --ci, or set ARM_CC"
	@echo "0 passed, $(if $(filter 1,$(MUST)),1,0) failed, $(if $(filter 1,$(MUST)),0,1) skipped"
	@[ "$(MUST)" != 1 ]
endif
.PHONY: check-32
#: make check-32            compiles every C file for 32-bit ARM; a warning is an error
