#include "cli/history/delete_preview.h"

#define WARNING "hearsay delete: "

static void
add_brokers(struct buf *out, const char *before, const struct view *loss)
{
    struct json_value name;
    for (struct str rest = view_items(view_get(loss, "brokers")); view_next(&rest, &name);) {
        buf_sayf(out, "%s", before);
        view_show(&name, out);
        before = ", ";
    }
}

static void
add_series(struct buf *out, const struct view *loss, bool is_undo)
{
    struct json_value item;
    struct view       series;
    uint64_t          count = view_count(loss, "count"), shown = 0;
    if (count == 0)
        return;
    view_show_member(out, is_undo ? "The imported readings of up to " : "The statistics of ", loss,
                     "count");
    view_show_member(out, " series would be deleted from ", loss, "since");
    view_show_member(out, " to ", loss, "until");
    add_brokers(out, ", at ", loss);
    buf_sayf(out, ":\n");
    for (struct str rest = view_items(view_get(loss, "series"));
         view_next(&rest, &item) && view_open(&series, item.raw); shown++) {
        view_show_member(out, "  ", &series, "since");
        view_show_member(out, " to ", &series, "until");
        view_show_member(out, "  ", &series, "topic");
        if (view_get(&series, "field") && !json_text_is(view_get(&series, "field"), STR("")))
            view_show_member(out, "#", &series, "field");
        buf_sayf(out, "%s\n",
                 view_get(&series, "hidden") ? " (hidden by its [topic] section)" : "");
    }
    if (shown < count)
        buf_sayf(out, "  and %llu more series\n", (unsigned long long)(count - shown));
}

static void
add_warnings(struct buf *out, const struct view *loss)
{
    if (view_get(loss, "problem")) {
        add_brokers(out, WARNING "cannot tell which statistics would be deleted at ", loss);
        view_show_member(out, ": ", loss, "problem");
        buf_sayf(out, "\n");
    }
    if (view_get(loss, "unlocated")) {
        add_brokers(out, WARNING "the log at ", loss);
        view_show_member(out, " no longer has ", loss, "unlocated");
        buf_sayf(out, " of these messages, so their readings cannot be removed from the statistics "
                      "by id; use --topic for that\n");
    }
}

bool
delete_preview_print(FILE *to, const struct view *answer)
{
    struct buf        lines = {0}, warnings = {0};
    struct json_value item;
    struct view       loss;
    if (!view_get(answer, "statistics"))
        buf_sayf(&warnings, WARNING "this broker runs an older release, which would also delete "
                                    "the statistics of these topics, but cannot name them\n");
    for (struct str rest = view_items(view_get(answer, "statistics"));
         view_next(&rest, &item) && view_open(&loss, item.raw);) {
        add_series(&lines, &loss, view_get(answer, "undo") != NULL);
        add_warnings(&warnings, &loss);
    }
    bool has_loss = lines.n > 0;
    if (has_loss && view_get(answer, "undo"))
        fprintf(to,
                "%.*sOther readings stay, and replaced ones return unless the broker had only "
                "their sums.\n",
                STR_ARG(buf_str(&lines)));
    else if (has_loss)
        fprintf(to,
                "%.*sWhole rows of 5 minutes or an hour are removed where the broker has only "
                "their sums; other readings in these times stay.\n"
                "To keep the statistics, add --messages-only.\n",
                STR_ARG(buf_str(&lines)));
    fflush(to);
    if (warnings.n > 0)
        fprintf(stderr, "%.*s", STR_ARG(buf_str(&warnings)));
    buf_fini(&lines);
    buf_fini(&warnings);
    return has_loss;
}

static void
add_removed_series(struct buf *out, const struct view *loss)
{
    struct json_value item;
    struct view       series;
    for (struct str rest = view_items(view_get(loss, "series"));
         view_next(&rest, &item) && view_open(&series, item.raw);) {
        view_show_member(out, "  ", &series, "topic");
        view_show_member(out, "#", &series, "field");
        add_brokers(out, " at ", loss);
        if (view_get(&series, "widened")) {
            view_show_member(out, ": only sums are left there, so whole rows go, from ", &series,
                             "since");
            view_show_member(out, " to ", &series, "until");
        }
        buf_sayf(out, "\n");
    }
}

/* The key is a plural, which also serves as the noun. */
static void
add_count(struct buf *out, const char *before, const struct view *v, const char *key)
{
    view_show_member(out, before, v, key);
    buf_sayf(out, " %.*s", (int)strlen(key) - (view_count(v, key) == 1), key);
}

void
delete_preview_print_readings(FILE *to, FILE *details, const struct view *answer, const char *verb)
{
    struct buf        lines = {0}, warnings = {0};
    struct json_value item;
    struct view       loss;
    add_count(&lines, view_get(answer, "approximate") ? "up to " : "", answer, "readings");
    view_show_member(&lines, " from ", answer, "since");
    view_show_member(&lines, " to ", answer, "until");
    buf_sayf(&lines, " %s be removed", verb);
    if (view_get(answer, "min")) {
        view_show_member(&lines, ": min ", answer, "min");
        view_show_member(&lines, ", max ", answer, "max");
    }
    if (view_get(answer, "texts"))
        add_count(&lines, view_get(answer, "min") ? ", " : ": ", answer, "texts");
    buf_sayf(&lines, "\n");
    fprintf(to, "%.*s", STR_ARG(buf_str(&lines)));
    fflush(to);
    buf_reset(&lines);
    for (struct str rest = view_items(view_get(answer, "statistics"));
         view_next(&rest, &item) && view_open(&loss, item.raw);) {
        add_removed_series(&lines, &loss);
        add_warnings(&warnings, &loss);
    }
    if (view_get(answer, "fields") && lines.n == 0) {
        view_show_member(&warnings,
                         WARNING
                         "no reading matches; check the topic, the span and --field. The fields in "
                         "these times are ",
                         answer, "fields");
        buf_sayf(&warnings, "\n");
    }
    fprintf(details, "%.*s", STR_ARG(buf_str(&lines)));
    fflush(details);
    if (warnings.n > 0)
        fprintf(stderr, "%.*s", STR_ARG(buf_str(&warnings)));
    buf_fini(&lines);
    buf_fini(&warnings);
}
