/* layer.c - the commands that the layer automation adds to the program. */
#include "cli/layers.h"

const struct layer_command automation_commands[] = {
    {"alarms", cli_alarms}, {"section", cli_section}, {"try", cli_try}, {"hook", cli_hook}, {0}};
