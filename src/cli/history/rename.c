/* `hearsay rename`: lets a topic or a field begin with the past of another one. */
#include "base/check.h"
#include "cli/correction.h"
#include "cli/history/advances.h"
#include "cli/history/factor_fields.h"
#include "cli/history/uses.h"
#include "cli/print/view.h"
#include "cli/older_broker.h"
#include "codec/http_url.h"
#include "history/series/renames.h"

#include <stdio.h>

#define NAME "rename"

enum { CONNECT_MS = 3000, ANSWER_MS = 600000 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"at", OPTION_PATH, NULL, "TIME",
     "use the readings of OLD up to this time [the first reading of NEW, or now]"},
    {"factor", OPTION_PATH, NULL, "NUMBER",
     "multiply the readings of OLD, as by 1000 from kWh to Wh; of a topic, all fields"},
    {"same-meter", OPTION_FLAG, NULL, "",
     "count a meter's advance from OLD to NEW, also for an existing rename; =no withdraws that"},
    {"move", OPTION_FLAG, NULL, "", "also move shared alarms, other sections, boards and names"},
    {"list", OPTION_FLAG, NULL, "", "list the renames"},
    {"undo", OPTION_FLAG, NULL, "", "undo the rename of OLD"},
    {"json", OPTION_FLAG, NULL, "", "print the broker's JSON answer unchanged"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[OLD [NEW]]",
    .about        = "Shows the history of OLD as the earlier history of NEW, in charts, 'hearsay\n"
                    "history' and InfluxQL, on all brokers. Both names are topics, or both are\n"
                    "TOPIC#FIELD. No data is moved, and messages keep their topics. Lists the\n"
                    "alarms, other sections and boards that still use OLD. "
                    "Requires the admin role.",
    .operands_max = 2,
    .examples     = "  hearsay rename zigbee/hall zigbee/hall-2 --move\n"
                    "  hearsay rename 'tele/plug/SENSOR#ENERGY.Power' 'shelly/plug#apower'\n"
                    "  hearsay rename cellar/meter gas --same-meter\n"
                    "  hearsay rename --list\n"
                    "  hearsay rename --undo zigbee/hall\n",
    CLI_ROWS(rows),
};

static void
describe_list(const struct view *answer, struct buf *out)
{
    struct json_value item;
    struct view       one;
    for (struct str rest = view_items(view_get(answer, "renames"));
         view_next(&rest, &item) && view_open(&one, item.raw);) {
        view_show_member(out, "", &one, "from");
        view_show_member(out, " -> ", &one, "to");
        view_show_member(out, "  before ", &one, "at");
        if (view_get(&one, "factor"))
            view_show_member(out, ", multiplied by ", &one, "factor");
        if (view_get(&one, "same_meter"))
            buf_sayf(out, ", the same meter");
        if (view_get(&one, "problem"))
            view_show_member(out, ": ", &one, "problem");
        buf_sayf(out, "\n");
    }
    if (out->n == 0)
        fprintf(stderr, "there are no renames\n");
}

/* Returns "1" or "0", or NULL if the command line does not say whether it is the same meter. */
static const char *
find_declaration(const struct options *o)
{
    if (!options_is_typed(o, "same-meter") || options_text(o, "same-meter")[0] == '\0')
        return NULL;
    return options_flag(o, "same-meter") ? "1" : "0";
}

static void
describe_declaration(const struct view *answer, struct buf *out)
{
    view_show_member(out, "", answer, "from");
    view_show_member(out, " and ", answer, "to");
    buf_sayf(out, " now count as %s",
             view_get(answer, "same_meter") ? "the same meter" : "two meters");
    view_show_member(out, "; the boundary stays at ", answer, "at");
    buf_sayf(out, "\n");
}

static void
describe_change(const struct view *answer, struct buf *out)
{
    view_show_member(out, "", answer, "to");
    if (!view_get(answer, "readings")) {
        view_show_member(out, " no longer begins with the past of ", answer, "from");
        buf_sayf(out, "\n");
        return;
    }
    view_show_member(out, " now begins with the past of ", answer, "from");
    view_show_member(out, " before ", answer, "at");
    if (view_get(answer, "factor"))
        view_show_member(out, ", multiplied by ", answer, "factor");
    if (view_get(answer, "same_meter"))
        buf_sayf(out, ", as the same meter");
    view_show_member(out, " (readings: ", answer, "readings");
    buf_sayf(out, ")\n");
    const struct json_value *from = view_get(answer, "from"), *to = view_get(answer, "to");
    if (view_count(answer, "later") > 0 && from && to && !str_eq(from->raw, to->raw)) {
        view_show_member(out, "Later readings stay with the old name (", answer, "later");
        buf_sayf(out, "). To include them, undo this, and repeat it with --at now.\n");
    } else if (view_count(answer, "readings") == 0) {
        fprintf(
            stderr,
            "hearsay " NAME
            ": this broker has no numbers under the old name. If that is misspelt, use --undo\n");
    }
}

static enum hearsay_status
send_rename(struct hearsay *h, const struct options *o, const char *at, const char **body,
            size_t *bytes)
{
    const char *const param[][2] = {{"from", o->operand[0]},
                                    {"to", o->operand[1]},
                                    {"at", at},
                                    {"factor", options_text(o, "factor")},
                                    {"same-meter", find_declaration(o)}};
    struct buf        form       = {0};
    for (size_t i = 0; i < sizeof param / sizeof *param; i++) {
        if (!param[i][1])
            continue;
        buf_sayf(&form, "%s%s=", i > 0 ? "&" : "", param[i][0]);
        CHECK(http_query_encode(&form, str_of(param[i][1])) == ERR_OK);
    }
    const struct hearsay_request request = {"POST", "/renames", "application/x-www-form-urlencoded",
                                            form.p, form.n};
    enum hearsay_status          status  = hearsay_send(h, &request, body, bytes);
    buf_fini(&form);
    return status;
}

/* Returns the JSON of the rename if it exists, as when a user repeats the command with --move. */
static struct str
find_rename(struct hearsay *h, const struct options *o)
{
    struct view       v;
    struct json_value item;
    const char       *body;
    size_t            bytes;
    if (hearsay_call(h, "GET", "/renames", &body, &bytes) != HEARSAY_OK ||
        !view_open(&v, str_of(body)))
        return STR("");
    for (struct str rest = view_items(view_get(&v, "renames")); view_next(&rest, &item);)
        if (view_open(&v, item.raw) && view_has_text(&v, "from", str_of(o->operand[0])))
            return view_has_text(&v, "to", str_of(o->operand[1])) ? item.raw : STR("");
    return STR("");
}

static int
explain_failure(struct hearsay *h, const struct options *o, enum hearsay_status status)
{
    const char *option = find_declaration(o)         ? "same-meter"
                         : options_text(o, "factor") ? "factor"
                                                     : NULL;
    if (status != HEARSAY_REFUSED || !option || !older_broker_lacks_parameter(h, option))
        return correction_fail(NAME, h, status);
    cli_sayf(o,
             "this broker is too old for --%s, so nothing was changed: upgrade all brokers to %s "
             "or later\n",
             option, find_declaration(o) ? "0.6.0" : "0.5.0");
    return EXIT_REFUSED;
}

static int
run_request(struct hearsay *h, const struct options *o, const char *at)
{
    struct view answer;
    struct buf  out = {0};
    const char *body;
    size_t      bytes;
    /* Without statistics, the broker reads its whole log. */
    hearsay_set_timeouts(h, CONNECT_MS, ANSWER_MS);
    const struct str made =
        options_flag(o, "move") && !find_declaration(o) ? find_rename(h, o) : STR("");
    if (view_open(&answer, made)) {
        if (options_flag(o, "json"))
            printf("%.*s\n", STR_ARG(made));
        else
            printf("The rename exists already, and stays as it is.\n");
        return uses_report(h, o, &answer);
    }
    enum hearsay_status status =
        o->operand_count == 0 ? hearsay_call(h, "GET", "/renames", &body, &bytes)
        : o->operand_count == 1
            ? hearsay_delete(h, "/renames", &(struct hearsay_pair){"from", o->operand[0]}, 1, &body,
                             &bytes)
            : send_rename(h, o, at, &body, &bytes);
    if (status != HEARSAY_OK)
        return explain_failure(h, o, status);
    if (!view_open(&answer, str_of(body))) {
        cli_sayf(o, "%s does not answer like a Hearsay broker\n", hearsay_broker(h));
        return EXIT_ERROR;
    }
    if (options_flag(o, "json"))
        buf_sayf(&out, "%s", body);
    else if (o->operand_count == 2 && !view_get(&answer, "readings"))
        describe_declaration(&answer, &out);
    else
        (o->operand_count == 0 ? describe_list : describe_change)(&answer, &out);
    bool is_written = cli_write(NAME, buf_str(&out));
    buf_fini(&out);
    if (!is_written)
        return EXIT_ERROR;
    if (o->operand_count < 2)
        return EXIT_OK;
    struct buf rename = {0}; /* the next request overwrites the answer */
    buf_sayf(&rename, "%s", body);
    CHECK(view_open(&answer, buf_str(&rename)));
    factor_fields_report(h, o, &answer);
    if (!find_declaration(o))
        advances_report(h, o, &answer);
    int code = uses_report(h, o, &answer);
    buf_fini(&rename);
    return code;
}

int
cli_rename(int argc, char **argv)
{
    struct options o;
    char           at[WALL_TEXT_BYTES];
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    const char *given = options_text(&o, "at"), *factor = options_text(&o, "factor");
    if (options_flag(&o, "list") != (o.operand_count == 0) ||
        options_flag(&o, "undo") != (o.operand_count == 1)) {
        cli_sayf(&o, "give OLD NEW, or --undo OLD, or --list\n");
        return EXIT_USAGE;
    }
    if ((given || factor || find_declaration(&o) || options_flag(&o, "move")) &&
        o.operand_count < 2) {
        cli_sayf(&o, "--%s works only with OLD NEW: leave it out\n",
                 given                  ? "at"
                 : factor               ? "factor"
                 : find_declaration(&o) ? "same-meter"
                                        : "move");
        return EXIT_USAGE;
    }
    if (given && !correction_read_time(given, at)) {
        cli_sayf(&o, "--at takes " CORRECTION_TIMES "\n");
        return EXIT_USAGE;
    }
    if (factor && !rename_parse_factor(str_of(factor), &(double){0})) {
        cli_sayf(&o, "--factor takes " RENAME_FACTORS "\n");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(&o, NAME);
    code              = h ? run_request(h, &o, given ? at : NULL) : EXIT_USAGE;
    hearsay_close(h);
    return code;
}
