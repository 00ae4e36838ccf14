#include "history/store/export.h"

#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "history/decode/influx_topic.h"
#include "history/decode/line_writer.h"
#include "history/store/outdated.h"

enum { PAGE_BYTES = 256 << 10, PAGE_WORK = 50000, STATEMENT_WORK = 30 }; /* a reading is 1 */

struct exporter {
    struct statistics  *st;
    struct export_page *page;
    size_t              work;
    struct sample       next;         /* in the current topic; only its order counts */
    uint64_t            number_count; /* in the hour of `next`, and before it */
    struct kept_topic  *twin;         /* of the current topic (source.h), if it is exported too */
};

/* A bookmark has these numbers, and then the topic. */
#define BOOKMARK_NUMBERS(X)                                                                        \
    X(int64_t, page->times.from)                                                                   \
    X(int64_t, page->times.until)                                                                  \
    X(int64_t, next.ms)                                                                            \
    X(uint32_t, next.ns)                                                                           \
    X(uint64_t, next.lamport)                                                                      \
    X(uint64_t, next.id.stream)                                                                    \
    X(uint64_t, next.id.seq) X(uint32_t, next.position) X(uint64_t, number_count)

static void
write_bookmark(const struct exporter *x, struct str topic, struct buf *out)
{
#define X(type, name) varint_append(out, (uint64_t)x->name);
    BOOKMARK_NUMBERS(X)
#undef X
    varint_append_text(out, topic);
}

static bool
read_bookmark(struct exporter *x, struct str bytes, struct str *topic)
{
    uint64_t number;
#define X(type, name) x->name = varint_take(&bytes, &number) ? (type)number : 0;
    BOOKMARK_NUMBERS(X)
#undef X
    return varint_take_text(&bytes, topic) && bytes.n == 0;
}

/* `found` has the numbers in the blocks, for each hour of the day in which `hours` lie. */
static void
note_bare_hours(struct exporter *x, const struct kept_topic *t, struct span hours,
                const uint64_t *found)
{
    struct statistics *st  = x->st;
    int64_t            day = time_index(hours.from, DAY_MS), first = day * HOURS_A_DAY;
    uint64_t           counted[HOURS_A_DAY] = {0};
    struct summary     steps[STEPS_AN_HOUR];
    const struct span  open =
        span_common(hours, (struct span){st->state.closed_until_ms, keeper_now_ms(st) + 1});
    for (const struct kept_series *s = t->messages.next; s && !span_is_empty(hours); s = s->next) {
        for (sqlite3_stmt *q = BIND(st, HOURS_GET, day, s->id); keeper_next(st, q);) {
            int64_t hour = (int64_t)((uint64_t)sqlite3_column_int64(q, 0) % HOURS_A_DAY);
            if (!span_meets(open, row_span(HOURS, first + hour)))
                counted[hour] += (uint64_t)sqlite3_column_int64(q, 1);
        }
        for (int64_t ms = open.from; ms < open.until; ms += HOUR_MS, x->work += STATEMENT_WORK)
            counted[time_index(ms, HOUR_MS) - first] +=
                rows_get_steps(st, s, time_index(ms, HOUR_MS), steps).count;
        x->work += STATEMENT_WORK;
        /* An outdated hour lacks readings even if it has no row that counts them. */
        x->page->bare = span_hull(x->page->bare, span_common(outdated_find(st, s, hours), hours));
    }
    for (int i = 0; i < HOURS_A_DAY; i++)
        if (counted[i] > found[i] && span_meets(hours, row_span(HOURS, first + i)))
            x->page->bare = span_hull(x->page->bare, row_span(HOURS, first + i));
}

static bool
is_chosen(const struct topic_choice *topics, const struct kept_topic *t)
{
    return t && t->rule.is_counted && filter_match(topics->filter, t->name) &&
           topics->allows(topics->ctx, t->name);
}

static struct kept_topic *
find_twin(const struct exporter *x, const struct topic_choice *topics, struct str topic)
{
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    struct str        rest = buf_str(&x->page->databases);
    if (!influx_topic_parse(topic, room, &key))
        return NULL;
    while (rest.n > 0 && !str_eq(str_take_until(&rest, '\0'), key.database))
        str_take_until(&rest, '\0');
    const struct str alias = str_take_until(&rest, '\0'), autogen = STR(INFLUX_DEFAULT_POLICY);
    if (alias.n == 0 || str_eq(key.policy, alias) == str_eq(key.policy, autogen))
        return NULL;
    struct buf name = {0};
    key.policy      = str_eq(key.policy, alias) ? autogen : alias;
    (void)influx_topic_build(&name, &key);
    struct kept_topic *twin = catalog_topic(x->st, buf_str(&name));
    buf_fini(&name);
    return is_chosen(topics, twin) ? twin : NULL;
}

/* Returns true if a later point of the twin has replaced the reading.  `at` is the place in the
 * window of the twin's scan, so the samples must come in their order. */
static bool
is_replaced(struct exporter *x, struct scan *scan, size_t *at, const struct sample *s,
            struct str field)
{
    const struct samples *list = &scan->samples;
    while (*at < list->count && sample_compare(&list->at[*at], s) < 0)
        ++*at;
    if (*at == list->count && !span_is_empty(scan->times)) {
        *at        = 0;
        scan->next = *s;
        if (!scan_next(x->st, x->twin, scan))
            scan->times = SPAN_NONE;
        x->work += list->count;
    }
    for (size_t i = *at; i < list->count && list->at[i].ms == s->ms && list->at[i].ns == s->ns; i++)
        for (uint32_t k = 0; k < list->at[i].count; k++)
            if (str_eq(list->at[i].reading[k].field, field))
                return sample_compare(&list->at[i], s) > 0;
    return false;
}

/* Exports one window of a scan.  `hours` begin with that of x->next, and lie within a day. */
static void
export_window(struct exporter *x, const struct kept_topic *t, struct span hours)
{
    struct statistics *st     = x->st;
    struct scan        scan   = {.times = hours, .next = x->next, .has_begun = true};
    struct scan        twin   = {.times = x->twin ? hours : SPAN_NONE, .has_begun = true};
    struct samples    *list   = &scan.samples;
    int64_t            day_ms = time_floor(hours.from, DAY_MS);
    uint64_t           found[HOURS_A_DAY + 1] = {0};
    size_t             kept = 0, twin_at = 0;
    found[(hours.from - day_ms) / HOUR_MS] = x->number_count;
    scan.applies_points = twin.applies_points = true;
    x->next = scan_next(st, t, &scan) ? scan.next : (struct sample){.ms = hours.until};
    x->work += STATEMENT_WORK;
    for (size_t i = 0; i < list->count; i++) {
        const struct sample s     = list->at[i];
        struct sample       point = {s.ms, s.ns, .lamport = line_burst_ns(&s), .is_point = true,
                                     .reading = s.reading};
        for (uint32_t k = 0; k < s.count && !sample_is_expired(&s, st->now.wall); k++) {
            if (s.reading[k].is_hidden)
                continue;
            found[(s.ms - day_ms) / HOUR_MS] += reading_is_number(&s.reading[k]);
            if (!is_replaced(x, &twin, &twin_at, &s, s.reading[k].field))
                point.reading[point.count++] = s.reading[k];
        }
        if (point.count > 0 && span_has(x->page->times, s.ms))
            list->at[kept++] = point;
        x->work += 1 + s.count;
    }
    for (size_t done = 0; done < kept;) {
        buf_reset(&st->block);
        done += block_encode(st->coder, list->at + done, kept - done, &st->block);
        varint_append_text(&x->page->blocks, t->name);
        varint_append_text(&x->page->blocks, buf_str(&st->block));
    }
    scan_fini(&scan);
    scan_fini(&twin);
    note_bare_hours(x, t, (struct span){hours.from, time_floor(x->next.ms, HOUR_MS)}, found);
    x->number_count = found[(x->next.ms - day_ms) / HOUR_MS];
}

/* Returns MORE if the page is full.  It reads whole hours, to compare them with their rows. */
static enum err
export_topic(struct exporter *x, struct kept_topic *t)
{
    struct span times = SPAN_NONE;
    if (repair_is_due(t, SPAN_ALL) || (x->twin && repair_is_due(x->twin, SPAN_ALL)))
        return ERR_BUSY;
    SERIES_EACH (s, t)
        times = span_hull(times, series_days(s));
    times = span_common(span_common(times, x->page->times),
                        (struct span){x->st->state.kept_from_ms, FAR_MS});
    if (span_is_empty(times))
        return ERR_OK;
    int64_t until_ms = span_around(times.until - 1, HOUR_MS).until;
    if (x->next.ms < time_floor(times.from, HOUR_MS)) {
        x->next         = (struct sample){.ms = time_floor(times.from, HOUR_MS)};
        x->number_count = 0;
    }
    while (x->next.ms < until_ms && x->work < PAGE_WORK && x->page->blocks.n < PAGE_BYTES)
        export_window(x, t,
                      (struct span){time_floor(x->next.ms, HOUR_MS),
                                    time_min(span_around(x->next.ms, DAY_MS).until, until_ms)});
    return x->next.ms < until_ms ? ERR_MORE : ERR_OK;
}

enum err
statistics_export(struct statistics *st, const struct topic_choice *topics,
                  struct export_page *page)
{
    struct exporter x        = {.st = st, .page = page};
    struct str      from     = STR("");
    struct buf      bookmark = {0};
    enum err        e        = ERR_OK;
    if (!st->db)
        return st->failure;
    if (page->bookmark.n > 0 && !read_bookmark(&x, buf_str(&page->bookmark), &from))
        return ERR_INVALID;
    page->bare = SPAN_NONE;
    rows_flush(st);
    sqlite3_stmt *q = st->sql[TOPICS_FROM];
    /* An import asks for each of its topics, so a single topic must not cost a walk through all. */
    const bool is_single = filter_is_literal(topics->filter);
    keeper_bind_text(q, 1, is_single ? topics->filter : from);
    for (bool has_more = true; has_more && e == ERR_OK && keeper_next(st, q);
         has_more      = !is_single) {
        struct kept_topic *t = catalog_topic_by_id(st, sqlite3_column_int64(q, 0));
        if (!is_chosen(topics, t))
            continue;
        x.twin = find_twin(&x, topics, t->name);
        if (!str_eq(t->name, from))
            x.next.ms = INT64_MIN;
        if ((e = export_topic(&x, t)) == ERR_MORE)
            write_bookmark(&x, t->name, &bookmark);
    }
    sqlite3_reset(q);
    buf_fini(&page->bookmark);
    page->bookmark   = bookmark;
    enum err failure = keeper_settle(st);
    return e == ERR_BUSY ? e : failure;
}
