#include "cli/history/history_list.h"

#include "cli/print/table.h"

#include <stdio.h>

/* Replaces `from` with the zero-terminated token of the next page, or empties it. */
static void
read_next(const struct view *page, struct buf *from)
{
    const struct json_value *next = view_get(page, "next");
    struct buf               room = {0};
    struct str               text;
    buf_reset(from);
    buf_reserve(&room, next ? next->raw.n + 1 : 1);
    if (next && json_text(next, room.p, &text))
        buf_sayf(from, "%.*s%c", STR_ARG(text), '\0');
    buf_fini(&room);
}

void
history_show_warning(const struct options *o, const struct view *answer)
{
    struct buf warning = {0};
    if (!view_get(answer, "warning"))
        return;
    view_show(view_get(answer, "warning"), &warning);
    cli_sayf(o, "warning: %.*s\n", STR_ARG(buf_str(&warning)));
    buf_fini(&warning);
}

int
history_visit_series(struct hearsay *h, const struct options *o, const char *filter,
                     void (*visit)(void *ctx, struct str object), void *ctx)
{
    struct buf          from = {0};
    enum hearsay_status status;
    bool                is_page;
    do {
        const struct hearsay_pair param[] = {{"filter", filter},
                                             {"from", from.n > 0 ? (const char *)from.p : ""}};
        struct view               page;
        struct json_value         item;
        const char               *body;
        size_t                    bytes;
        status = hearsay_get(h, "/series", param, 2, &body, &bytes);
        is_page =
            status == HEARSAY_OK && view_open(&page, (struct str){(const uint8_t *)body, bytes});
        if (!is_page)
            break;
        for (struct str rest = view_items(view_get(&page, "series")); view_next(&rest, &item);)
            visit(ctx, item.raw);
        read_next(&page, &from);
        if (from.n == 0)
            history_show_warning(o, &page);
    } while (from.n > 0);
    buf_fini(&from);
    if (is_page)
        return EXIT_OK;
    if (status != HEARSAY_OK && hearsay_http_status(h) != 404)
        return cli_fail(o->command, h, status);
    cli_sayf(o, "%s runs an older release that has no statistics: upgrade it\n", hearsay_broker(h));
    return EXIT_REFUSED;
}

static void
append_object(void *ctx, struct str object)
{
    struct buf *all = ctx;
    buf_sayf(all, "%s%.*s", all->n > 0 ? "," : "", STR_ARG(object));
}

static bool
get_object(struct hearsay *h, const char *path, const struct hearsay_pair *param, struct view *out)
{
    const char *body;
    size_t      bytes;
    return hearsay_get(h, path, param, param ? 1 : 0, &body, &bytes) == HEARSAY_OK &&
           view_open(out, (struct str){(const uint8_t *)body, bytes});
}

/* Asks for the rights first, because the broker would report a forbidden request as a refusal. */
static bool
has_written_series(struct hearsay *h)
{
    struct view       answer;
    struct json_value item;
    if (!get_object(h, "/rights", NULL, &answer) || !view_get(&answer, "points") ||
        !get_object(h, "/series", &(struct hearsay_pair){"filter", "$influx/#"}, &answer))
        return false;
    struct str series = view_items(view_get(&answer, "series"));
    return view_next(&series, &item);
}

int
history_list(struct hearsay *h, const struct options *o)
{
    static const struct table_column column[] = {
        {.key = "since", .title = "SINCE"},
        {.key = "until", .title = "UNTIL"},
        {.key = "topic", .title = "TOPIC"},
        {.key = "field", .title = "FIELD"},
    };
    const struct option_value *topics = options_value(o, "topic");
    struct buf                 all    = {0};
    int code = topics->count > 0 ? EXIT_OK : history_visit_series(h, o, "#", append_object, &all);
    for (size_t i = 0; i < topics->count && code == EXIT_OK; i++)
        code = history_visit_series(h, o, topics->text[i], append_object, &all);
    if (code == EXIT_OK && options_flag(o, "json"))
        printf("{\"series\":[%.*s]}\n", STR_ARG(all.n > 0 ? buf_str(&all) : STR("")));
    else if (code == EXIT_OK && all.n > 0)
        table_print(buf_str(&all), column, sizeof column / sizeof *column);
    else if (code == EXIT_OK)
        cli_sayf(o, "no matching topic has statistics yet\n");
    buf_fini(&all);

    const bool is_for_all = topics->count == 0 || (topics->count == 1 && topics->text[0][0] == '#');
    fflush(stdout);
    if ((code == EXIT_OK || hearsay_http_status(h) == 403) && is_for_all && has_written_series(h))
        cli_sayf(o, "# does not match the series that were written with InfluxDB's API: list them "
                    "with --list --topic '$influx/#'\n");
    return code == EXIT_OK ? cli_finish("history") : code;
}
