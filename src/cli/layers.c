#include "cli/layers.h"

extern const struct layer  history_layer, automation_layer, bridge_layer;
extern const struct engine engine_jetstream;

static const struct layer *const layers[] = {&history_layer, &bridge_layer, &automation_layer,
                                             NULL};

const struct broker_parts program_parts = {layers, &engine_jetstream};

extern const struct layer_command  history_commands[], automation_commands[];
extern const struct layer_readings history_readings;
extern const struct layer_backups  history_backups;

static const struct layer_command *const tables[] = {history_commands, automation_commands, NULL};

const struct command_parts program_commands = {tables, &history_readings, &history_backups};
