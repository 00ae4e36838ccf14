/* routes.c - describes the routes of this layer, in the notation of front/http/openapi/api.h. */
#include "history/http/routes.h"

#include "front/http/openapi/api.h"

/* ---- operations ---- */

static const struct api_field series_headers[] = {
    {"Hearsay-Skipped?", "integer", "with CSV: how many messages have no value"},
    {"Hearsay-Approximate?", "string", "true if the figures of some series are approximate"},
    {"Hearsay-Doubtful?", "string", "the remedies for doubtful figures, such as counter=net"},
    {"Hearsay-Left-Out?", "string",
     "lists leaps, ignored_readings, cut_rows and unreadable, if any"},
    {"Hearsay-Omitted?", "integer",
     "how many series without readings were left out because of the limit of topics"},
    {"Hearsay-Warning?", "string", "why readings may be missing"},
    {"Hearsay-Cursor?", "string", "with CSV: read messages from this cursor to continue the chart"},
    {0},
};

static const struct api_answer series_answers[] = {
    {"200", "the series", API_CONTENT({JSON, "SeriesList"}, {"text/csv", "string"}),
     series_headers},
    {0},
};

static const struct api_answer write_answers[] = {
    {"204", "all points are on disk", NULL, NULL},
    ANSWER("4XX", "the request or some of its lines are refused", {JSON, "Problem"}),
    ANSWER("5XX", "send the points again later", {JSON, "Problem"}),
    {0},
};

static const struct api_answer influx_answers[] = {
    ANSWER("200",
           "a result or an error for each statement; a deletion without a time gets an error if "
           "another series has inherited its points by a rename",
           {JSON, "InfluxResults"}),
    ANSWER("4XX", "the request is refused, or its query cannot be parsed", {JSON, "Problem"}),
    ANSWER("5XX", "the broker cannot answer now", {JSON, "Problem"}),
    {0},
};

static const struct api_operation operations[] = {
    {
        .route     = "GET /series/{filter}",
        .id        = "readSeries",
        .path_help = FILTER,
        .query     = &http_series_params,
        .answers   = series_answers,
    },
    {
        .route     = "DELETE /series/{filter}",
        .id        = "removeReadings",
        .path_help = "one topic, without wildcards",
        .query     = &http_remove_readings_params,
        .answers = JSON_ANSWER("the readings, and the progress at each broker", "RemovedReadings"),
    },
    {
        .route   = "GET /renames",
        .id      = "listRenames",
        .answers = JSON_ANSWER("the renames", "RenameList"),
    },
    {
        .route = "POST /renames",
        .id    = "renameSeries",
        .summary =
            "rename a topic or field, so that the new name continues the history of the old one",
        .query   = &http_rename_params,
        .answers = JSON_ANSWER("the rename", "Rename"),
    },
    {
        .route   = "DELETE /renames",
        .id      = "undoRename",
        .query   = &http_rename_undo_params,
        .answers = JSON_ANSWER("the rename that is undone", "Rename"),
    },
    {
        .route   = "GET /series",
        .id      = "listSeries",
        .query   = &http_series_list_params,
        .answers = JSON_ANSWER("a page of the series", "SeriesNames"),
    },
    {
        .route   = "POST /series",
        .id      = "importSeries",
        .body    = API_CONTENT({"application/octet-stream", "bytes"}),
        .answers = JSON_ANSWER("the numbers of rows", "Imported"),
    },
    {
        .route   = "GET /readings",
        .id      = "exportReadings",
        .query   = &http_readings_export_params,
        .answers = JSON_ANSWER("a page of the readings, by topic and time", "Readings"),
    },
    {
        .route   = "POST /readings",
        .id      = "importReadings",
        .query   = &http_readings_import_params,
        .body    = API_CONTENT({"application/octet-stream", "bytes"}),
        .answers = JSON_ANSWER("the readings are stored and counted", "ImportedReadings"),
    },
    {
        .route   = "POST /write",
        .id      = "writeInflux",
        .query   = &http_points_params,
        .body    = API_CONTENT({"text/plain", "bytes"}),
        .answers = write_answers,
    },
    {
        .route   = "POST /api/v2/write",
        .id      = "writeInfluxBucket",
        .summary = "store points in line protocol, for clients of InfluxDB 2",
        .query   = &http_bucket_params,
        .body    = API_CONTENT({"text/plain", "bytes"}),
        .answers = write_answers,
    },
    {
        .route   = "GET /query",
        .id      = "queryInflux",
        .note    = "The parameter `q` is required.",
        .query   = &http_query_params,
        .answers = influx_answers,
    },
    {
        .route   = "POST /query",
        .id      = "postInfluxQuery",
        .note    = "The parameter `q` is required.",
        .summary = "answer InfluxQL as GET /query does, with the parameters in a form",
        .query   = &http_query_params,
        .answers = influx_answers,
    },
    {
        .route   = "GET /ping",
        .id      = "pingInflux",
        .query   = &http_ping_params,
        .answers = API_ANSWERS({"204", "the process runs", NULL, NULL},
                               ANSWER("200", "the same, with verbose", {JSON, "pairs"})),
    },
    {
        .route   = "GET /health",
        .id      = "checkInfluxHealth",
        .summary = "200 while the process runs, for clients of InfluxDB 2",
        .answers = API_ANSWERS(ANSWER("200", "the process runs", {JSON, "pairs"})),
    },
    {0},
};

/* ---- JSON objects ---- */

static const struct api_field point[] = {
    {"time", "time", "the start of the step"},
    {"min", "number|null",
     "the lowest value, or null in a step without a reading; only a request that has `with` lists "
     "such steps"},
    {"mean", "number|null", ""},
    {"max", "number|null", ""},
    {"last", "number|null", "the value with the latest time"},
    {"count", "integer", "the number of readings in the step"},
    {"average?", "number|null",
     "the time-weighted mean: each value counts for as long as it has held"},
    {"increase?", "number|null", "how much a counter, such as a meter, has advanced"},
    {"integral?", "number|null", "the sum of each value times the hours for which it has held"},
    {0},
};

static const struct api_field series[] = {
    {"topic", "string", ""},
    {"field?", "string", "present if the request has several fields"},
    {"average?", "number|null", "the time-weighted mean of the whole range"},
    {"increase?", "number|null", "how much a counter has advanced in the whole range"},
    {"integral?", "number|null",
     "the sum of each value times the hours for which it has held, in the whole range"},
    {"covered_ms?", "integer", "for how much of the range a value has held"},
    {"leaps?", "integer", "the changes of a meter that were too large to count"},
    {"ignored_readings?", "boolean", "true if the increase leaves out readings that may be real"},
    {"approximate?", "boolean", "true if single readings were needed, but are gone"},
    {"counter?", "string", "the declared kind of counter, by which the increase was computed"},
    {"doubtful?", "boolean", "true if a figure rests on a guess; the following keys say why"},
    {"likely_counter?", "string", "the kind of counter that the readings look like"},
    {"likely_increase?", "number", "the increase for that kind"},
    {"held_ms?", "integer", "the longest time for which a value was held unusually long"},
    {"left_out_increase?", "number", "the counter's advance across the boundaries of renames"},
    {"left_out_time?", "time", "the time of the reading that shows the last such advance"},
    {"unlike_counter?", "boolean", "the readings with that advance look like a gauge or a clock"},
    {"remedy?", "string", "what to do to settle the doubt"},
    {"points", "Point[]", "one for each step that has a value, the oldest first"},
    {0},
};

static const struct api_field series_list[] = {
    {"since", "time", ""},
    {"until", "time", ""},
    {"step_ms", "integer", ""},
    {"series", "Series[]", "one for each topic that has a value"},
    {"skipped", "integer", "how many messages have no value"},
    {"omitted?", "integer",
     "how many series without readings were left out because of the limit of topics"},
    {"warning?", "string", "why readings may be missing"},
    {"fields?", "string[]", "if there is no series: paths that have values"},
    {"cursor", "string", "read messages from this cursor to continue the chart"},
    {"cut_rows?", "boolean", "true if since or a rename divides a row that is therefore left out"},
    {"unreadable?", "integer", "messages that this broker cannot read"},
    {0},
};

static const struct api_field series_name[] = {
    {"topic", "string", ""},
    {"field", "string", "empty for the whole body"},
    {"since", "time", "the start of the first day in UTC that may have readings"},
    {"until", "time", "the end of the last such day"},
    {0},
};

static const struct api_field series_names[] = {
    {"series", "SeriesName[]", "sorted by topic and field"},
    {"next?", "string", "if there are more series: pass it as from"},
    {"warning?", "string", "why series may be missing"},
    {0},
};

static const struct api_field block[] = {
    {"topic", "string", ""},
    {"data", "string", "in base64; docs/internals/BLOCKS.md has the format"},
    {0},
};

static const struct api_field readings[] = {
    {"blocks", "Block[]", "may be empty, also before the last page"},
    {"state", "string", "the state of the statistics; unless it is ok, readings may be missing"},
    {"bare_since?", "time",
     "the start of the page's first hour that is outdated, or has only sums"},
    {"bare_until?", "time", "the end of the last such hour"},
    {"next?", "string", "if there are more readings: pass it as from"},
    {0},
};

static const struct api_field imported[] = {
    {"rows", "integer", "the rows of the page that this broker has a use for"},
    {"changed", "integer", "the rows that were new, or had more readings than the stored ones"},
    {"refused", "integer", "the rows that were kept out by their age, a rule or a limit"},
    {0},
};

static const struct api_field imported_readings[] = {
    {"rows", "integer", "the rows of statistics for the hours that have received readings"},
    {"changed", "integer", "the rows that are new, or have other figures now"},
    {"bare", "integer",
     "the rows that stay unchanged, because some of their individual readings are gone"},
    {"refused", "integer", "the points that their time, a rule or a limit has kept out"},
    {"excluded?", "integer", "the refused points that have lost a value to a rule or a limit"},
    {"kept_since_ms?", "integer", "earlier points are too old; present if some were refused"},
    {"keeps_texts", "boolean", "false unless the broker's option `readings` is set"},
    {"ids", "string[]", "deleting these messages undoes the request"},
    {"import?", "string", "the id for the further pages; deleting it undoes all of them"},
    {"undoable?", "boolean", "false if the page has replaced rows that had no readings left"},
    {0},
};

static const struct api_field influx_series[] = {
    {"name?", "string", "the measurement"},
    {"tags?", "pairs", "the tags that GROUP BY names, with their values"},
    {"columns", "string[]", ""},
    {"values", "array[]", "a list of values for each row"},
    {0},
};

static const struct api_field influx_result[] = {
    {"statement_id", "integer", "counted from 0"},
    {"series?", "InfluxSeries[]", "missing if there are no rows"},
    {"error?", "string", ""},
    {"messages?", "pairs[]", "warnings, each with a level and a text"},
    {"partial?", "boolean", "a list has more than 200,000 names, and lacks the others"},
    {0},
};

static const struct api_field influx_results[] = {
    {"results", "InfluxResult[]", "one for each statement"},
    {0},
};

static const struct api_field removed_readings[] = {
    {"deleted?", "boolean", "absent in a dry run"},
    {"since", "time", ""},
    {"until", "time", ""},
    {"readings", "integer", "the numbers and texts that this broker has found in the span"},
    {"texts?", "integer", "how many of the readings are not numbers"},
    {"approximate?", "boolean", "the count includes whole rows that reach beyond the span"},
    {"min?", "number", "the lowest of the numbers"},
    {"max?", "number", "the highest of the numbers"},
    {"fields?", "string[]", "without readings: the fields that the topic has"},
    {"behind?", "boolean", "other brokers may have readings that this one has not heard of"},
    {"statistics?", "DeletedStatistics[]", "in a dry run: what each broker would lose"},
    {"brokers", "Erasure[]", "the progress at each broker"},
    {0},
};

static const struct api_field rename_object[] = {
    {"from", "string", "the old name, as TOPIC or TOPIC#FIELD"},
    {"to", "string", "the new name"},
    {"at", "time", "the old name's readings before this time count for the new name"},
    {"time", "time", "when the rename was made"},
    {"factor?", "number", "multiplies the old name's readings"},
    {"same_meter?", "boolean", "true if a counter's advance across the boundary counts"},
    {"problem?", "string", "why the rename has no effect"},
    {"readings?", "integer", "for a new rename: the numbers that the new name has gained"},
    {"later?", "integer", "for a new rename: the later readings, which stay with the old name"},
    {0},
};

static const struct api_field rename_list[] = {
    {"renames", "Rename[]", ""},
    {0},
};

static const struct api_schema schemas[] = {
    {"Point", point},
    {"Series", series},
    {"SeriesList", series_list},
    {"SeriesName", series_name},
    {"SeriesNames", series_names},
    {"Block", block},
    {"Readings", readings},
    {"Imported", imported},
    {"ImportedReadings", imported_readings},
    {"InfluxSeries", influx_series},
    {"InfluxResult", influx_result},
    {"InfluxResults", influx_results},
    {"RemovedReadings", removed_readings},
    {"Rename", rename_object},
    {"RenameList", rename_list},
    {0},
};

static const struct http_route routes[] = {
#define ROUTE ROUTE_ROW
#include "history/http/routes.def"
#undef ROUTE
    {0},
};

const struct route_table history_routes = {routes, operations, schemas};
