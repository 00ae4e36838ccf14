/* layers.c - replaces src/cli/layers.c in the program of `make bare`. */
#include "cli/layers.h"

static const struct layer *const         layers[] = {NULL};
static const struct layer_command *const tables[] = {NULL};

const struct broker_parts  program_parts    = {.layers = layers};
const struct command_parts program_commands = {.tables = tables};
