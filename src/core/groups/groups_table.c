/* groups_table.c - which messages of a group are done, and the records that say so.
 *
 * A message is done if its item says so.  A message without an item is done if the group's vector
 * `seen` covers it.  Only records make a message done, including on the broker that wrote them, so
 * all brokers reach the same state from the same records in any order.  Records also come again:
 * after each comparison with a peer, a broker may get all of them, in the order of their keys.
 *
 * The body of every record begins with the group's generation, which rises when the group is
 * deleted.  Records of an earlier generation are ignored.  groups.h describes the three kinds of
 * record: definition, snapshot and delta.
 *
 * Of two definitions, the one with the higher *rank* counts, and of equal ranks the newer one.  The
 * rank rises when the group is deleted, and again when it is created anew, so neither is undone by
 * a broker that still acts on the old group.  The store knows no ranks, and keeps the newer record.
 * If that is the wrong one, brokers restate the definition: see groups_restate.h.
 *
 * A writer reuses the keys of its deltas, so that the number of its records stays bounded.  It has
 * two regions of keys, and switches to the other region with each snapshot. */
#include "base/hash.h"
#include "core/groups/groups_handover.h"
#include "core/groups/groups_part.h"
#include "core/groups/groups_pause.h"

enum { OPEN = 0, DONE = 1, HANDED_OVER = 3, REPORTED_FAILURE = 5 };

/* ---- text ---- */

/* Parses eight decimal digits at once.  Returns false if one of the bytes is not a digit. */
static bool
parse_eight_digits(const uint8_t *p, uint64_t *n)
{
    const uint64_t ones = 0x0101010101010101;
    uint64_t       x    = (uint64_t)p[0] | (uint64_t)p[1] << 8 | (uint64_t)p[2] << 16 |
                 (uint64_t)p[3] << 24 | (uint64_t)p[4] << 32 | (uint64_t)p[5] << 40 |
                 (uint64_t)p[6] << 48 | (uint64_t)p[7] << 56;
    x ^= '0' * ones;
    if ((x | (x + 6 * ones)) & 0xf0 * ones)
        return false;
    x  = (x * 10 + (x >> 8)) & 0x00ff00ff00ff00ff;
    x  = (x * 100 + (x >> 16)) & 0x0000ffff0000ffff;
    *n = (x * 10000 + (x >> 32)) & 0xffffffff;
    return true;
}

/* The slow path of group_parse_number().  It accepts any text, including words that are not numbers
 * or are too large. */
static bool
parse_word(struct str *s, uint64_t *n)
{
    bool is = str_to_u64(str_take_until(s, ' '), n);
    if (!is)
        *n = 0;
    return is;
}

/* Each message is named in a grant, a report and a record.  With parse_word() alone, a fifth of the
 * instructions of a busy group went into reading those numbers. */
bool
group_parse_number(struct str *s, uint64_t *n)
{
    size_t   at = 0, most = s->n < DIGITS_U64_MAX ? s->n : DIGITS_U64_MAX; /* incl.  blank */
    uint64_t value = 0, eight;
    for (; at + 8 < most && parse_eight_digits(s->p + at, &eight); at += 8)
        value = value * 100000000 + eight;
    for (; at < most && (uint8_t)(s->p[at] - '0') <= 9; at++)
        value = value * 10 + (uint8_t)(s->p[at] - '0');
    if (at == 0 || at == most || s->p[at] != ' ')
        return parse_word(s, n);
    *s = (struct str){s->p + at + 1, s->n - at - 1};
    *n = value;
    return true;
}

bool
group_parse_key(struct str key, const char *suffix, uint64_t *id)
{
    struct str rest = str_cut(key, sizeof GROUP_RECORDS - 1, key.n);
    return str_eq(str_cut(rest, DIGITS_HEX64, rest.n), str_of(suffix)) &&
           digits_read_hex64(rest.p, id);
}

void
group_put_mark(struct buf *b, struct group_stream_cache *cache, struct mark m)
{
    uint8_t *to;
    if (cache->bytes == 0 || cache->stream != m.stream) {
        cache->stream               = m.stream;
        cache->bytes                = digits_u64(cache->text, m.stream);
        cache->text[cache->bytes++] = ' ';
    }
    CHECK(buf_room(b, sizeof cache->text, &to) == ERR_OK);
    memcpy(to, cache->text, sizeof cache->text);
    buf_grew(b, cache->bytes);
    group_put_number(b, m.seq);
}

bool
group_parse_mark(struct str *s, struct mark *m)
{
    return group_parse_number(s, &m->stream) && group_parse_number(s, &m->seq) && m->stream != 0 &&
           m->stream <= INT64_MAX && m->seq != 0;
}

void
group_put_vector(struct buf *b, const struct vector *v)
{
    struct group_stream_cache cache = {0};
    group_put_number(b, v->count);
    for (uint32_t i = 0; i < v->count; i++)
        group_put_mark(b, &cache, v->at[i]);
}

bool
group_parse_vector(struct str *s, struct vector *v)
{
    uint64_t    count;
    struct mark m;
    if (!group_parse_number(s, &count))
        return false;
    for (; count > 0; count--)
        if (!group_parse_mark(s, &m) || vector_raise(v, m) != ERR_OK)
            return false;
    return true;
}

/* ---- items ---- */

/* Stream ids are random numbers, and the factor spreads the messages of one stream over the
 * table. */
static uint64_t
hash_of(struct mark m)
{
    uint64_t h = (m.stream + m.seq) * UINT64_C(0x9e3779b97f4a7c15);
    return h ^ h >> 32;
}

static bool
has_mark(const void *item, const void *mark)
{
    const struct group_item *it = item;
    const struct mark       *m  = mark;
    return it->mark.stream == m->stream && it->mark.seq == m->seq;
}

/* Reports and records list messages in the order in which they were read, so the wanted item
 * usually follows the one that was found last. */
struct group_item *
group_item(const struct group *g, struct mark m)
{
    struct group_item *it = g->all->found_in == g ? g->all->found : NULL;
    if (it && !has_mark(it, &m))
        it = it->all.next != &g->item ? LIST_OF(it->all.next, struct group_item, all) : NULL;
    if (!it || !has_mark(it, &m))
        it = map_find(&g->items, hash_of(m), has_mark, &m);
    g->all->found    = it;
    g->all->found_in = g;
    return it;
}

struct group_item *
group_item_add(struct group *g, struct mark m)
{
    struct group_item *it = group_item(g, m);
    if (it)
        return it;
    it = pool_take(&g->all->items);
    CHECK(it); /* memory runs out before the pool does */
    it->mark = m;
    list_init(&it->in);
    list_init(&it->lease);
    list_init(&it->end);
    list_init(&it->all);
    list_init(&it->in_order_key);
    it->order_key = &g->unknown_key;
    list_push_back(&g->item, &it->all);
    map_add(&g->items, hash_of(m), it);
    g->open++;
    g->state[ITEM_NONE].count++;
    return it;
}

static void
drop_item(struct group *g, struct group_item *it)
{
    g->open -= !it->done;
    dispatcher_set_state(g, it, ITEM_NONE);
    ordering_remove(g, it);
    g->state[ITEM_NONE].count--;
    list_remove(&it->in);
    list_remove(&it->end);
    list_remove(&it->all);
    map_remove(&g->items, hash_of(it->mark), it);
    if (it->failure)
        jobs_forget_failure(g->all, it);
    g->all->found = NULL;
    pool_give(&g->all->items, it);
}

void
group_item_drop_if_done(struct group *g, struct group_item *it)
{
    if (it->done && it->holders == 0 && !it->by && it->end.next == &it->end &&
        vector_has(&g->seen, it->mark))
        drop_item(g, it);
}

static void
unblock_order_key(struct group *g, struct group_item *it)
{
    if (it->holders != 0)
        return;
    dispatcher_set_state(g, it, ITEM_NONE);
    ordering_remove(g, it);
}

void
group_item_retire(struct group *g, struct group_item *it)
{
    unblock_order_key(g, it);
    group_item_drop_if_done(g, it);
}

bool
group_is_done(const struct group *g, struct mark m)
{
    const struct group_item *it = group_item(g, m);
    return it ? it->done : vector_has(&g->seen, m);
}

void
group_finished_front(const struct group *g, struct vector *front)
{
    CHECK(vector_copy(front, &g->seen) == ERR_OK);
    LIST_EACH(at, &g->item)
    {
        const struct group_item *it = LIST_OF(at, struct group_item, all);
        if (!it->done && vector_has(front, it->mark))
            CHECK(vector_set(front, (struct mark){it->mark.stream, it->mark.seq - 1}) == ERR_OK);
    }
}

void
group_clear(struct group *g)
{
    LIST_EACH(at, &g->item)
    {
        struct group_item *it = LIST_OF(at, struct group_item, all);
        lease_end(g, it);
        drop_item(g, it);
    }
    vector_reset(&g->seen);
    buf_clear_free(&g->orders);
    dispatcher_restart_reading(g);
}

static void
finish_item(struct group *g, struct group_item *it)
{
    if (it->done)
        return;
    it->done = true;
    g->open--;
    g->changes++;
    if (g->options.ordered_by == 0) /* only the order depends on who still holds the message */
        it->holders = 0;
    unblock_order_key(g, it);
}

/* ---- applying snapshots and deltas ---- */

/* One message in a record: "STREAM SEQ STATE ATTEMPTS ".  STATE is DONE or OPEN.  In a snapshot, it
 * may also be the ordering key of an open message.  In a delta, it may also be HANDED_OVER or
 * REPORTED_FAILURE, which older releases take for OPEN. */
struct item_entry {
    struct mark mark;
    uint64_t    state, attempts;
};

static bool
parse_entry(struct str *body, struct item_entry *s)
{
    return group_parse_mark(body, &s->mark) && group_parse_number(body, &s->state) &&
           group_parse_number(body, &s->attempts);
}

static void
put_entry(struct buf *b, struct group_stream_cache *cache, const struct group_item *it,
          uint64_t state, uint64_t attempts)
{
    group_put_mark(b, cache, it->mark);
    group_put_number(b, state);
    group_put_number(b, attempts);
}

void
group_put_done_entry(struct buf *b, struct mark m)
{
    put_entry(b, &(struct group_stream_cache){0}, &(struct group_item){.mark = m}, DONE, 0);
}

void
group_put_open_entry(struct buf *b, const struct group_item *it)
{
    put_entry(b, &(struct group_stream_cache){0}, it, OPEN, it->attempts);
}

/* Returns the entry's item, creating it if necessary, with the higher of the two attempt counts.
 * Returns NULL if the message has no item because it is already known to be done. */
static struct group_item *
merge_entry(struct group *g, const struct item_entry *s)
{
    struct group_item *it = group_item(g, s->mark);
    if (!it && vector_has(&g->seen, s->mark))
        return NULL;
    bool is_new = !it;
    it          = it ? it : group_item_add(g, s->mark);
    if (s->attempts > it->attempts) {
        it->attempts          = s->attempts;
        it->handed_over_until = (struct mono){0}; /* that lease belonged to an earlier attempt */
    }
    if (is_new)
        dispatcher_update_state(g, it);
    return it;
}

/* A snapshot is a vector followed by entries.  Every message that the vector covers and that has no
 * entry is done. */
static void
apply_snapshot(struct group *g, struct str body, bool is_own)
{
    struct vector     seen;
    struct item_entry s;
    vector_init(&seen);
    g->round++;
    if (group_parse_vector(&body, &seen)) {
        while (parse_entry(&body, &s)) {
            struct group_item *it = merge_entry(g, &s);
            if (!it)
                continue;
            it->round = g->round;
            if (s.state == DONE)
                finish_item(g, it);
            else if (s.state != OPEN && !it->done && it->order_key == &g->unknown_key)
                ordering_add(g, it, s.state);
        }
        LIST_EACH(at, &g->item)
        {
            struct group_item *it = LIST_OF(at, struct group_item, all);
            if (it->round != g->round && vector_has(&seen, it->mark))
                finish_item(g, it);
        }
        if (!is_own && !vector_covers(&g->seen, &seen))
            figures_count_anew(g);
        (void)!vector_merge(&g->seen, &seen); /* a stream that does not fit merely stays open */
        if (g->options.ordered_by > 0)
            ordering_assign_missing(g);
        LIST_EACH(at, &g->item)
        {
            group_item_drop_if_done(g, LIST_OF(at, struct group_item, all));
        }
    }
    vector_fini(&seen);
}

static bool
ends_done(const struct group_item *it)
{
    return it->how.end == GROUP_DONE || it->how.end == GROUP_DEAD || it->how.end == GROUP_GONE;
}

/* The facts about a delta that are not in its body. */
struct delta_source {
    uint64_t lamport, age_ms;
    bool     is_own; /* this broker wrote it, and sees it for the first time */
};

static void
apply_delta_entry(struct group *g, const struct item_entry *s, uint64_t delay,
                  const struct delta_source *from)
{
    struct group_item *it       = merge_entry(g, s);
    uint64_t           passed   = delay < from->age_ms ? delay : from->age_ms;
    struct mono        earliest = mono_after(g->all->now, delay - passed);
    if (!it)
        return;
    if (s->state == REPORTED_FAILURE && s->attempts == (uint64_t)it->reported_attempts + 1)
        it->reported_attempts++;
    if (s->state == DONE) {
        finish_item(g, it);
    } else if (it->attempts == s->attempts && from->lamport > it->lamport) {
        it->lamport           = from->lamport;
        it->handed_over_until = s->state == HANDED_OVER ? earliest : (struct mono){0};
        it->downtime_ms       = passed;
        if (s->state != HANDED_OVER) { /* an operator's order may shorten the delay */
            it->not_before = earliest;
            g->changes++;
        }
        dispatcher_update_state(g, it);
    }
    /* A late "done" may have followed this entry, and be on its way to the disk. */
    if (from->is_own && (s->state == DONE || (s->state != HANDED_OVER && !ends_done(it))))
        lease_on_recorded(g, it);
    group_item_drop_if_done(g, it);
}

/* A delta has the form "(STREAM SEQ STATE ATTEMPTS NUMBER)... ".  For an open message, NUMBER is
 * the delay before its next attempt, or the rest of a lease that is handed over, in ms.  For a
 * message that is done, NUMBER says how many of the following messages of its stream are done as
 * well; together they are a run. */
static void
apply_delta(struct group *g, struct str body, const struct delta_source *from)
{
    struct item_entry s;
    uint64_t          number, room = 2 * (uint64_t)GROUP_LEASES_MAX; /* more than any broker has */
    while (parse_entry(&body, &s) && group_parse_number(&body, &number)) {
        apply_delta_entry(g, &s, number, from);
        if (s.state != DONE || number == 0 || number > room)
            continue;
        g->has_runs = true;
        for (room -= number; number > 0; number--) {
            s.mark.seq++;
            apply_delta_entry(g, &s, 0, from);
        }
    }
}

/* ---- the definition ---- */

/* Two brokers may each define the group before they hear of each other.  Only one definition stays
 * in the records, so a snapshot has to keep the other's start.  groups_creations.h finds the jobs
 * that this skips. */
static void
apply_start(struct group *g)
{
    if (!vector_covers(&g->seen, &g->start))
        dispatcher_restart_reading(g);
    (void)!vector_merge(&g->seen, &g->start);
    LIST_EACH(at, &g->item)
    {
        struct group_item *it = LIST_OF(at, struct group_item, all);
        if (!vector_has(&g->start, it->mark))
            continue;
        finish_item(g, it);
        group_item_drop_if_done(g, it);
    }
}

/* A definition has the form
 *   "GENERATION EXISTS LEASE RETRY ATTEMPTS IN_FLIGHT SINCE START NAME FILTER".
 * EXISTS is 0 for a deleted group, and otherwise `ordered_by` + 1.  IN_FLIGHT has `per_worker` in
 * its upper 32 bits. */
struct parsed_definition {
    uint64_t             generation, exists, since;
    struct group_options options;
    struct str           start; /* begins with START */
    struct str           name, filter;
};

static bool
parse_definition(struct str body, struct parsed_definition *d)
{
    struct group_options *o     = &d->options;
    struct vector         start = {0};
    if (!group_parse_number(&body, &d->generation) || !group_parse_number(&body, &d->exists) ||
        !group_parse_number(&body, &o->lease_ms) || !group_parse_number(&body, &o->retry_ms) ||
        !group_parse_number(&body, &o->attempts) || !group_parse_number(&body, &o->in_flight) ||
        !group_parse_number(&body, &d->since))
        return false;
    d->start       = body;
    bool has_start = group_parse_vector(&body, &start);
    vector_fini(&start);
    size_t end    = str_index(body, ' ');
    d->name       = str_cut(body, 0, end);
    d->filter     = str_cut(body, end + 1, body.n);
    o->per_worker = o->in_flight >> 32;
    o->in_flight &= UINT32_MAX;
    o->ordered_by = d->exists > 0 ? d->exists - 1 : 0;
    return has_start && group_name_is_valid(d->name) && d->filter.n > 0;
}

static void
set_name_and_filter(struct group *g, const struct parsed_definition *d)
{
    memset(g->name, 0, sizeof g->name);
    memcpy(g->name, d->name.p, d->name.n);
    buf_reset(&g->filter);
    CHECK(buf_add(&g->filter, d->filter) == ERR_OK);
}

static void
note_outranked(struct group *g, uint64_t lamport, uint64_t generation)
{
    if (lamport <= g->outranked_lamport)
        return;
    g->outranked_lamport    = lamport;
    g->outranked_generation = generation;
}

static void
look_for_rival(struct group *g, const struct record *r, const struct parsed_definition *d)
{
    struct vector start = {0};
    struct str    text  = d->start;
    if (group_parse_vector(&text, &start))
        creations_on_definition(g, r,
                                &(struct group_definition){.filter  = d->filter,
                                                           .options = d->options,
                                                           .start   = &start,
                                                           .since   = {(int64_t)d->since}});
    vector_fini(&start);
}

static void
apply_definition(struct group *g, const struct record *r, bool is_live)
{
    struct parsed_definition d = {0};
    if (!parse_definition(r->body, &d))
        return;
    uint64_t rank = 2 * d.generation + (d.exists != 0);
    if (rank < g->rank) {
        note_outranked(g, r->lamport, d.generation);
        if (g->filter.n == 0) /* a tombstone has neither, and restating needs both */
            set_name_and_filter(g, &d);
        return;
    }
    bool is_older =
        r->lamport < g->lamport || (r->lamport == g->lamport && r->mark.stream < g->mark.stream);
    bool loses = rank == g->rank && is_older;
    if (rank > g->rank)
        g->creator = hash64(r->origin);
    else if (is_live && d.generation % GROUP_SERIES_LENGTH == 0) /* it has not been rewound */
        look_for_rival(g, r, &d);
    if (d.generation < g->generation || (loses && !g->exists) ||
        !group_parse_vector(&d.start, &g->start))
        return;
    g->changes += g->exists && r->mark.stream != g->mark.stream;
    if (loses) {
        apply_start(g);
        return;
    }
    if (is_older)
        note_outranked(g, g->lamport, g->rank / 2);
    if (d.options.ordered_by != g->options.ordered_by || !str_eq(buf_str(&g->filter), d.filter))
        dispatcher_restart_reading(g);
    g->rank             = rank;
    g->lamport          = r->lamport;
    g->mark             = r->mark;
    g->defined_at       = r->wall;
    g->settings.defined = d.options;
    settings_apply(g);
    g->since = (struct wall){(int64_t)d.since};
    set_name_and_filter(g, &d);
    group_set_exists(g, d.exists != 0);
    g->all->has_news = true;
    if (g->exists) {
        list_remove(&g->gone);
        apply_start(g);
        ordering_assign_missing(g);
        leases_requeue_at_limit(g);
    } else { /* a new group of this name may have an earlier start */
        vector_reset(&g->start);
        group_mark_gone(g);
        leases_on_group_ended(g);
    }
}

/* A deletion begins a new series, and so outranks any rewinds on the other side of a cut.  Releases
 * up to 0.4.0 add 1 instead.  While such a broker is a member, rewinds are refused, and a deletion
 * also adds 1, so that it does not outrank a group which that broker creates anew. */
static uint64_t
next_generation(const struct group *g, const struct group_definition *definition)
{
    if (!g->exists)
        return g->generation;
    if (definition->ends && !definition->has_older_member)
        return (group_series_of(g->generation) + 1) * GROUP_SERIES_LENGTH;
    return g->generation + (definition->ends || definition->begins_anew);
}

void
groups_define(struct groups *gs, const struct group_definition *definition, struct buf *headers,
              struct buf *body)
{
    uint64_t            id   = hash64(definition->name);
    const struct group *g    = groups_by_id(gs, id);
    struct vector       none = {0};
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx\n", (unsigned long long)id);
    group_put_number(body, next_generation(g, definition));
    group_put_number(body, definition->ends ? 0 : 1 + definition->options.ordered_by);
    group_put_number(body, definition->options.lease_ms);
    group_put_number(body, definition->options.retry_ms);
    group_put_number(body, definition->options.attempts);
    group_put_number(body, definition->options.in_flight | definition->options.per_worker << 32);
    group_put_number(
        body, (uint64_t)(definition->start || !g->exists ? definition->since.ms : g->since.ms));
    group_put_vector(body, definition->start  ? definition->start
                           : definition->ends ? &none
                                              : &g->start);
    buf_sayf(body, "%.*s %.*s", STR_ARG(definition->name), STR_ARG(definition->filter));
}

/* ---- records ---- */

/* Parses the hex numbers of "group/ID[/WRITER[/N]]" into `part`, and sets *parts to their count.
 * Returns false if the key has another form. */
static bool
read_key(struct str key, uint64_t part[3], int *parts)
{
    key    = str_cut(key, sizeof GROUP_RECORDS - 1, key.n);
    *parts = 0;
    while (key.n > 0 && *parts < 3) {
        size_t end   = str_index(key, '/');
        part[*parts] = 0;
        for (size_t i = 0; i < end; i++) {
            uint8_t c = key.p[i];
            if (i == 16 || !((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f')))
                return false;
            part[*parts] = part[*parts] << 4 | (uint64_t)(c <= '9' ? c - '0' : c - 'a' + 10);
        }
        ++*parts;
        key = str_cut(key, end + 1, key.n);
    }
    return *parts > 0 && key.n == 0;
}

uint64_t
groups_writer_of_key(struct str key)
{
    uint64_t part[3];
    int      parts;
    return read_key(key, part, &parts) && parts > 1 ? part[1] : 0;
}

uint64_t
groups_longest_delay_ms(const struct record *r)
{
    struct item_entry s;
    struct str        body = r->body;
    uint64_t          part[3], number, longest = 0;
    int               parts;
    if (!read_key(r->key, part, &parts) || parts != 3)
        return 0;
    group_parse_number(&body, &number); /* the generation */
    while (parse_entry(&body, &s) && group_parse_number(&body, &number))
        if (s.state != DONE && number > longest)
            longest = number;
    return longest;
}

uint64_t
groups_ended_id(struct groups *gs, const struct record *r)
{
    uint64_t   part[3], generation;
    int        parts;
    struct str body = r->body;
    if (!read_key(r->key, part, &parts) || !group_parse_number(&body, &generation))
        return 0;
    const struct group_tombstone *ended = groups_tombstone(gs, part[0]);
    if (ended)
        return parts == 1 || generation < ended->generation ? ended->id : 0;
    const struct group *g = groups_by_id(gs, part[0]);
    return !g->exists && (parts == 1 || generation < g->generation) ? g->id : 0;
}

static void
apply_record(struct groups *gs, const struct record *r, uint64_t age_ms, bool is_live,
             struct mono now)
{
    uint64_t   part[3], generation;
    int        parts;
    struct str body = r->body;
    gs->now         = now; /* also for an owner record, whose group must not seem long gone */
    if (!read_key(r->key, part, &parts) || !group_parse_number(&body, &generation)) {
        settings_on_record(gs, r);
        pause_on_record(gs, r);
        group_alarms_on_record(gs, r);
        figures_on_record(gs, r);
        creations_on_record(gs, r, is_live);
        return;
    }
    bool          was_known = groups_peek(gs, part[0]);
    struct group *g         = groups_by_id(gs, part[0]);
    bool          is_own    = parts > 1 && part[1] == gs->writer;
    bool          is_new    = !vector_has(&gs->heads, r->mark);
    (void)!vector_raise(&gs->heads, r->mark);
    g->stored += is_own;
    if (r->lamport > g->figures.progress)
        g->figures.progress = r->lamport;
    group_wake(g);
    if (generation > g->generation) {
        if (!group_is_of_hook(g)) /* a hook keeps its progress */
            g->status = (struct group_status){.known = g->status.known, .is_counting = true};
        group_clear(g);
        vector_reset(&g->start);
        g->generation = generation;
    }
    if (parts == 1)
        apply_definition(g, r, is_live);
    else if (generation < g->generation)
        return;
    else if (parts == 2)
        apply_snapshot(g, body, is_own);
    else
        apply_delta(g, body, &(struct delta_source){r->lamport, age_ms, is_own && is_new});
    /* A start or a comparison brings the ends of all groups that ever existed. */
    if (parts == 1 && !g->exists && !was_known && !group_needs_restating(g))
        group_bury(g);
}

void
groups_on_record(struct groups *gs, const struct record *r, struct mono now)
{
    apply_record(gs, r, 0, true, now);
}

void
groups_restore_record(struct groups *gs, const struct record *r, uint64_t age_ms, struct mono now)
{
    apply_record(gs, r, age_ms, false, now);
}

/* ---- writing snapshots and deltas ---- */

/* The deltas after a snapshot overwrite those from before the previous snapshot.  That is safe only
 * if the new snapshot includes what those said, so it has to wait until all records up to the
 * previous snapshot are stored and applied, or will never be. */
static bool
may_write_snapshot(const struct group *g, struct mono now)
{
    return g->stored >= g->barrier || mono_since(now, g->written_at) > GROUP_STORE_TIMEOUT_MS;
}

static bool
has_results(const struct group *g)
{
    return !list_is_empty(&g->ends) || g->orders.n > 0;
}

static bool
wants_snapshot(const struct group *g, struct mono now)
{
    /* The count of losses is stored within a second, and the snapshot has to keep up with it. */
    uint64_t pause_ms         = g->has_losses ? GROUP_REPORT_MS : GROUP_SNAPSHOT_MS;
    bool     has_many_changes = group_is_dispatched_here(g) && g->changes > 0 &&
                            (g->changes >= GROUP_SNAPSHOT_ITEMS + g->open ||
                             mono_since(now, g->changed_at) >= pause_ms);
    /* The dispatcher also replaces runs with a snapshot soon after a busy time, because the broker
     * may next be started with an older release, which cannot read runs. */
    bool is_calm = group_is_dispatched_here(g) && mono_since(now, g->written_at) >= GROUP_REPORT_MS;
    if (g->has_runs && (g->all->has_older || is_calm))
        return may_write_snapshot(g, now);
    if (g->is_doubted && mono_since(now, g->written_at) >= GROUP_REPORT_MS)
        return may_write_snapshot(g, now);
    bool is_large = g->bytes > GROUP_SNAPSHOT_BYTES + 2 * g->snapshot_bytes;
    return (has_many_changes || is_large || g->slot >= GROUP_DELTAS_MAX ||
            (g->is_new && has_results(g))) &&
           may_write_snapshot(g, now);
}

bool
group_has_unsnapshotted_runs(const struct group *g)
{
    return g->has_runs || (g->snapshot_has_runs && !may_write_snapshot(g, g->all->now));
}

bool
group_is_write_due(const struct group *g, struct mono now)
{
    return g->exists && (has_results(g) || wants_snapshot(g, now));
}

static uint64_t
retry_delay_ms(const struct group *g, const struct group_item *it)
{
    uint64_t ms = g->options.retry_ms;
    if (it->how.delay_ms != UINT64_MAX)
        return it->how.delay_ms;
    for (uint64_t n = 1;
         group_end_is_failure(it->how.end) && n < it->attempt && ms < GROUP_RETRY_MS_MAX; n++)
        ms *= 2;
    return ms < GROUP_RETRY_MS_MAX ? ms : GROUP_RETRY_MS_MAX;
}

/* Returns true if the next item in group.ends continues a run: it is done, and is the next message
 * of the same stream. */
static bool
run_continues(const struct group *g, struct list *at)
{
    const struct group_item *it = LIST_OF(at, struct group_item, end);
    if (at->next == &g->ends)
        return false;
    const struct group_item *next = LIST_OF(at->next, struct group_item, end);
    return !g->all->has_older && ends_done(next) && next->mark.stream == it->mark.stream &&
           next->mark.seq == it->mark.seq + 1;
}

static void
write_delta(const struct group *g, struct buf *body)
{
    struct group_stream_cache cache = {0};
    if (g->orders.n > 0)
        buf_append(body, buf_str(&g->orders));
    for (struct list *at = g->ends.next; at != &g->ends; at = at->next) {
        const struct group_item *it    = LIST_OF(at, struct group_item, end);
        uint64_t                 more  = 0;
        uint64_t                 state = ends_done(it)                 ? DONE
                                         : !it->is_ending              ? HANDED_OVER
                                         : it->how.end == GROUP_FAILED ? REPORTED_FAILURE
                                                                       : OPEN;
        put_entry(body, &cache, it, state,
                  group_end_is_failure(it->how.end) ? it->attempt : it->attempts);
        for (; ends_done(it) && run_continues(g, at); more++)
            at = at->next;
        group_put_number(body, ends_done(it) ? more : retry_delay_ms(g, it));
    }
}

/* A snapshot need not list such an item, unless the snapshot's vector covers it. */
static bool
is_untouched(const struct group_item *it)
{
    return !it->done && it->attempts == 0 && !it->is_missing;
}

/* Lowers the snapshot's vector so that it ends before the untouched messages at the end of the
 * list.  Under load, hundreds of messages have been read after the last one that was settled.  This
 * way the snapshot need not list them; the next dispatcher reads them again. */
static void
end_before_untouched(const struct group *g, struct vector *all)
{
    for (struct list *at = g->item.prev; at != &g->item; at = at->prev) {
        const struct group_item *it = LIST_OF(at, struct group_item, all);
        if (!is_untouched(it) || vector_has(&g->seen, it->mark))
            return;
        if (vector_has(all, it->mark))
            CHECK(vector_set(all, (struct mark){it->mark.stream, it->mark.seq - 1}) == ERR_OK);
    }
}

static void
write_snapshot(const struct group *g, const struct vector *seen, struct buf *body)
{
    struct group_stream_cache cache = {0};
    struct vector             all;
    bool is_ordered = g->options.ordered_by > 0; /* the list tells the next dispatcher the order */
    vector_init(&all);
    CHECK(vector_copy(&all, &g->seen) == ERR_OK);
    if (seen)
        (void)!vector_merge(&all, seen);
    if (!is_ordered)
        end_before_untouched(g, &all);
    group_put_vector(body, &all);
    LIST_EACH(at, &g->item)
    {
        const struct group_item *it = LIST_OF(at, struct group_item, all);
        if (vector_has(&all, it->mark) ? !it->done : is_ordered || !is_untouched(it))
            put_entry(body, &cache, it, it->done ? DONE : it->order_key->id, it->attempts);
    }
    vector_fini(&all);
}

bool
group_write(struct group *g, const struct vector *seen, struct mono now, struct buf *headers,
            struct buf *body)
{
    g->is_snapshot = wants_snapshot(g, now);
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx/%016llx", (unsigned long long)g->id,
             (unsigned long long)g->all->writer);
    if (!g->is_snapshot)
        buf_sayf(headers, "/%x", g->region * (1u << 16) + g->slot);
    buf_sayf(headers, "\n");
    group_put_number(body, g->generation);
    if (g->is_snapshot)
        write_snapshot(g, seen, body);
    else
        write_delta(g, body);
    g->writing_bytes = body->n;
    return !g->is_snapshot;
}

void
group_note_losses(struct group *g, uint64_t lost)
{
    if (g->lost == lost)
        return;
    g->lost    = lost;
    g->is_new  = true;
    g->written = g->barrier = g->stored; /* all records that were under way have failed too */
    LIST_EACH(in, &g->leases)
    {
        struct group_item *it = LIST_OF(in, struct group_item, lease);
        if (it->is_ending && it->how.end == GROUP_DEAD) { /* leases_tick() asks for a new letter */
            it->how.end = GROUP_REJECTED;
            list_remove(&it->end);
        }
    }
}

void
group_on_written(struct group *g, struct mono now)
{
    g->written++;
    g->written_at = now;
    g->is_new     = false;
    if (g->is_snapshot) {
        g->barrier           = g->written;
        g->region            = !g->region;
        g->slot              = 0;
        g->changes           = 0;
        g->bytes             = 0;
        g->snapshot_bytes    = g->writing_bytes;
        g->changed_at        = now;
        g->is_doubted        = false;
        g->has_losses        = false;
        g->snapshot_has_runs = g->has_runs;
        g->has_runs          = false;
        return;
    }
    g->slot++;
    g->bytes += g->writing_bytes;
    if (g->orders.n > 0)
        buf_clear_free(&g->orders);
    LIST_EACH(at, &g->ends)
    {
        list_remove(at);
    }
}
