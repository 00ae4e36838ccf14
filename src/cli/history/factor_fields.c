#include "cli/history/factor_fields.h"

#include "cli/history/aliases.h"
#include "cli/print/plain.h"
#include "cli/print/shell.h"
#include "history/decode/reading.h"
#include "history/series/chart.h"

/* A field with a rename of its own leaves the topic before the topic's rename applies. */
static bool
is_multiplied(const struct renames *all, const struct rename *r, struct str field)
{
    const struct rename *own = renames_find(all, (struct series_name){r->from.topic, field});
    return rename_is_in_place(r) || !own || own->state != RENAME_WORKS ||
           own->until_ms < r->until_ms;
}

/* Appends the names, and returns their number, or 0 if the broker does not tell them.  It names the
 * fields of a topic if it finds no value, as for a newline as the path. */
static unsigned
list_fields(struct hearsay *h, const struct renames *all, const struct rename *r, struct buf *out)
{
    char path[sizeof "/series/" + TOPIC_BYTES_MAX], until[WALL_TEXT_BYTES];
    snprintf(path, sizeof path, "/series/%.*s", STR_ARG(r->from.topic));
    wall_text((struct wall){r->until_ms}, until);
    const struct hearsay_pair param[] = {
        {"field", "\n"}, {"step", "36500d"}, {"since", "0"}, {"until", until}};
    const char       *body;
    size_t            bytes;
    struct view       answer;
    struct json_value item;
    struct buf        room  = {0};
    unsigned          count = 0, named_count = 0;
    if (hearsay_get(h, path, param, 4, &body, &bytes) != HEARSAY_OK ||
        !view_open(&answer, str_of(body)))
        return 0;
    for (struct str rest = view_items(view_get(&answer, "fields")); view_next(&rest, &item);) {
        struct str field;
        named_count++;
        buf_reserve(&room, item.raw.n + 1);
        if (!json_text(&item, room.p, &field))
            continue;
        field = field.n > 0 ? field : STR("");
        if (!is_multiplied(all, r, field))
            continue;
        buf_sayf(out, "%s", count++ > 0 ? ", " : "");
        plain_add(out, field.n > 0 ? field : STR("the plain body"), PLAIN_LINE);
    }
    if (named_count >= SERIES_NAMED_FIELDS_MAX)
        buf_sayf(out, ", and any further ones");
    buf_fini(&room);
    return count;
}

static void
print_field_name(const char *topic)
{
    struct buf name = {0};
    buf_sayf(&name, "%s#FIELD%c", topic, '\0');
    fputc(' ', stderr);
    shell_print_word(stderr, (const char *)name.p);
    buf_fini(&name);
}

static void
advise_single_field(const struct options *o, const struct view *rename, bool is_in_place)
{
    cli_sayf(o, "if only one field has changed its unit, undo this%s, and run: hearsay rename",
             is_in_place ? "" : ", repeat it without --factor");
    print_field_name(o->operand[0]);
    print_field_name(o->operand[1]);
    fprintf(stderr, " --factor %.*s --at %.*s\n", STR_ARG(view_raw(rename, "factor")),
            STR_ARG(view_raw(rename, "at")));
}

void
factor_fields_report(struct hearsay *h, const struct options *o, const struct view *rename)
{
    struct rename  r       = {0};
    struct aliases aliases = {0};
    struct buf     names   = {0};
    if (!rename_parse_factor(view_raw(rename, "factor"), &r.factor) || r.factor == 1 ||
        !reading_parse_time(view_raw(rename, "at"), &r.until_ms) ||
        series_name_parse(str_of(o->operand[0]), &r.from) ||
        series_name_parse(str_of(o->operand[1]), &r.to) || r.from.field.p)
        return;
    (void)aliases_fetch(&aliases, h);
    const unsigned count = list_fields(h, aliases.renames, &r, &names);
    if (count == 0)
        cli_sayf(o, "the factor multiplies every field of the topic\n");
    else
        cli_sayf(o, "the factor multiplies %s: %.*s.\n", count == 1 ? "one field" : "these fields",
                 STR_ARG(buf_str(&names)));
    if (count > 1)
        advise_single_field(o, rename, rename_is_in_place(&r));
    aliases_fini(&aliases);
    buf_fini(&names);
}
