#include "cli/history/delete_heirs.h"

#include "base/arena.h"
#include "base/hash.h"
#include "base/map.h"
#include "cli/history/aliases.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"
#include "core/topics/filter.h"
#include "history/decode/reading.h"
#include "history/series/heirs.h"

struct search {
    const struct layer_deletion *deletion;
    struct aliases               aliases;
    struct arena                 arena;
    struct buf                  *out;

    /* The losses that the dry run has shown. */
    struct buf parts; /* of struct series_part */
    bool       has_messages;
    bool       is_partial; /* further series may lose readings */

    struct map named;     /* the hashes of the heirs that have a line */
    struct str old_topic; /* whose heirs are being visited */
    bool       is_certain;
};

static bool
may_be_deleted(const struct rename *r, const char *filter)
{
    return r->state == RENAME_WORKS && (!filter || filter_match(str_of(filter), r->from.topic));
}

static bool
has_old_name(const struct renames *all, const char *filter)
{
    for (uint32_t i = 0; all && i < all->count; i++)
        if (may_be_deleted(&all->at[i], filter))
            return true;
    return false;
}

bool
delete_heirs_are_possible(struct hearsay *h, const char *filter)
{
    struct aliases aliases = {0};
    (void)aliases_fetch(&aliases, h);
    const bool is_possible = has_old_name(aliases.renames, filter);
    aliases_fini(&aliases);
    return is_possible;
}

/* ---- the dry run ---- */

static struct str
keep_text(struct search *s, const struct view *v, const char *key)
{
    struct buf       room = {0};
    const struct str text = view_text(v, key, &room);
    const struct str kept = text.n > 0 ? arena_copy(&s->arena, text) : STR("");
    buf_fini(&room);
    return kept;
}

static void
read_loss(struct search *s, const struct view *loss)
{
    struct json_value item;
    struct view       series;
    uint64_t          shown = 0;
    for (struct str rest = view_items(view_get(loss, "series"));
         view_next(&rest, &item) && view_open(&series, item.raw); shown++) {
        struct series_part part = {{keep_text(s, &series, "topic"), keep_text(s, &series, "field")},
                                   SPAN_ALL};
        if (!reading_parse_time(view_raw(&series, "since"), &part.times.from) ||
            !reading_parse_time(view_raw(&series, "until"), &part.times.until))
            part.times = SPAN_ALL;
        buf_append(&s->parts, (struct str){(const uint8_t *)&part, sizeof part});
    }
    s->is_partial |= shown < view_count(loss, "count") || view_get(loss, "problem");
}

static void
read_preview(struct search *s, const struct view *preview)
{
    struct json_value item;
    struct view       loss;
    s->has_messages = view_count(preview, "messages") + view_count(preview, "readings") > 0;
    for (struct str rest = view_items(view_get(preview, "statistics"));
         view_next(&rest, &item) && view_open(&loss, item.raw);)
        read_loss(s, &loss);
}

/* ---- the heirs ---- */

/* A removal of readings also covers the earlier names of its series, and says so. */
static bool
is_deleted_too(const struct search *s, struct series_name heir)
{
    const struct layer_deletion *d = s->deletion;
    return d->filter && filter_match(str_of(d->filter), heir.topic) &&
           (!d->field || str_eq(heir.field, str_of(d->field)));
}

/* Returns false if only a rename of a field leads to this name. */
static bool
is_heir_of_whole_topic(const struct renames *all, struct series_name heir)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].state == RENAME_WORKS && series_names_are_equal(all->at[i].to, heir))
            return false;
    for (uint32_t i = 0; i < all->count; i++)
        if (!all->at[i].to.field.p && str_eq(all->at[i].to.topic, heir.topic))
            return true;
    return false;
}

static void
describe_heir(void *ctx, struct series_name heir)
{
    struct search *s    = ctx;
    struct buf     name = {0};
    if (is_deleted_too(s, heir))
        return;
    if (is_heir_of_whole_topic(s->aliases.renames, heir))
        heir.field = (struct str){0};
    series_name_write(heir, &name);
    if (!map_get(&s->named, hash64(buf_str(&name)))) {
        map_add(&s->named, hash64(buf_str(&name)), s);
        buf_sayf(s->out, "hearsay delete: ");
        plain_add(s->out, buf_str(&name), PLAIN_LINE);
        buf_sayf(s->out, " has inherited the past of ");
        plain_add(s->out, s->old_topic, PLAIN_LINE);
        buf_sayf(s->out, " by a rename, and %s these readings, too\n",
                 !s->is_certain            ? "may lose"
                 : s->deletion->is_dry_run ? "would lose"
                                           : "loses");
    }
    buf_fini(&name);
}

static void
describe_part(struct search *s, struct series_part part)
{
    s->old_topic = part.name.topic;
    heirs_visit(s->aliases.renames, part, describe_heir, s);
}

/* The charts of a topic without statistics come from its messages. */
static bool
has_statistics(struct hearsay *h, struct search *s, struct str topic)
{
    char *filter = arena_take(&s->arena, topic.n + 1);
    snprintf(filter, topic.n + 1, "%.*s", STR_ARG(topic));
    const char       *body;
    size_t            bytes;
    struct view       list;
    struct json_value item;
    if (hearsay_get(h, "/series", &(struct hearsay_pair){"filter", filter}, 1, &body, &bytes) !=
            HEARSAY_OK ||
        !view_open(&list, str_of(body)))
        return false;
    struct str rest = view_items(view_get(&list, "series"));
    return view_next(&rest, &item);
}

/* The dry run names only some series, and none of those that have only messages. */
static void
describe_unnamed_parts(struct hearsay *h, struct search *s)
{
    const struct layer_deletion *d   = s->deletion;
    const struct renames        *all = s->aliases.renames;
    if (!d->filter) {
        if (s->is_partial)
            buf_sayf(s->out, "hearsay delete: further series may have inherited these readings; "
                             "'hearsay rename --list' shows the renames\n");
        return;
    }
    for (const struct rename *r = all->at; r < all->at + all->count; r++) {
        struct series_name name = r->from;
        if (!may_be_deleted(r, d->filter))
            continue;
        if (d->field)
            name.field = str_of(d->field);
        if (s->is_partial || (s->has_messages && !has_statistics(h, s, name.topic)))
            describe_part(s, (struct series_part){name, SPAN_ALL});
    }
}

void
delete_heirs_describe(struct hearsay *h, const struct layer_deletion *d, struct buf *out)
{
    struct search s = {d, .out = out, .is_certain = true};
    read_preview(&s, d->preview);
    (void)aliases_fetch(&s.aliases, h);
    if (has_old_name(s.aliases.renames, d->filter)) {
        const struct series_part *part = (const void *)s.parts.p;
        for (size_t i = 0; i < s.parts.n / sizeof *part; i++)
            describe_part(&s, d->field ? (struct series_part){{str_of(d->filter), str_of(d->field)},
                                                              part[i].times}
                                       : part[i]);
        s.is_certain = false;
        describe_unnamed_parts(h, &s);
    }
    aliases_fini(&s.aliases);
    arena_fini(&s.arena);
    buf_fini(&s.parts);
    map_fini(&s.named);
}
