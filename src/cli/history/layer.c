/* layer.c - the commands that the layer history adds to the program, and its parts of others. */
#include "cli/history/delete_heirs.h"
#include "cli/history/delete_preview.h"
#include "cli/history/export_history.h"
#include "cli/history/import_history.h"
#include "cli/layers.h"

const struct layer_command history_commands[] = {
    {"history", cli_history}, {"rename", cli_rename}, {0}};

const struct layer_readings history_readings = {
    .import_file       = import_history,
    .find_table_option = import_history_table_option,
    .export_range      = export_history,
    .preview_series    = delete_preview_print,
    .preview_readings  = delete_preview_print_readings,
    .may_have_heirs    = delete_heirs_are_possible,
    .describe_heirs    = delete_heirs_describe,
};
