#include "cli/layers.h"

extern const struct layer  history_layer, automation_layer, bridge_layer;
extern const struct engine engine_jetstream;

static const struct layer *const layers[] = {&history_layer, &bridge_layer, &automation_layer,
                                             NULL};

const struct broker_parts program_parts = {layers, &engine_jetstream};
