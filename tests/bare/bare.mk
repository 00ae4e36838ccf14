# bare.mk - links the program without its layers, which shows that nothing below them needs one.
# The objects are named one by one, since the linker would skip an unused member of an archive.
#: make bare                build/hearsay-bare, which has no layers; it only checks their boundary
BARE_OMITS = $(foreach l,$(LAYERS),$(BUILD)/src/$(l)/% $(BUILD)/src/cli/$(l)/%) $(BUILD)/src/cli/layers.o
$(BUILD)/hearsay-bare: $(filter-out $(BARE_OMITS),$(foreach f,$(FOLDERS),$(call obj_of,$(f)))) \
                       $(BUILD)/tests/bare/layers.o $(BUILD)/libllhttp.a
	$(CC) $(LDFLAGS) -o $@.new $^ $(LIBS) && mv -f $@.new $@
bare: $(BUILD)/hearsay-bare
.PHONY: bare
