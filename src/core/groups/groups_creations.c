/* groups_creations.c - see groups_creations.h.  The body of a record is
 *
 *   "GENERATION LAST_GENERATION IS_BEHIND TIME ID SINCE NOT_BEFORE ORDERED_BY MERGED WARNINGS
 *    START PROGRESS_BYTES PROGRESS FILTER"
 *
 * PROGRESS is empty except in a view, where it is a vector followed by the marks about which that
 * vector is wrong. */
#include "core/groups/groups_creations.h"

#include "base/hash.h"
#include "core/groups/groups_part.h"
#include "core/topics/deletions.h"
#include "core/topics/filter.h"

#include <stdlib.h>

#define PREFIX GROUP_RECORDS "-made-"

enum {
    RECORDS_MAX = 2 * GROUP_MEMBERS_MAX, /* of one group */
    QUIET_MS    = 1000,                  /* further views get this long to arrive */
    /* A broker of an older release writes no view, and merges nothing as the coordinator. */
    OLDER_MS = 5000,
    RETRY_MS = 3000, /* until a record that has not come back is published again */
    /* Without a view of the first creation, the skipped jobs may be finished. */
    DOUBTFUL_MAX = 100,
};

struct creation_facts {
    uint64_t generation, last_generation; /* a merge may add a generation */
    uint64_t is_behind, time_ms, id;      /* the creations are ordered by these */
    /* A broker that is behind does not know the end of the log, so its "latest" is a time. */
    uint64_t since_ms, not_before_ms;
    uint64_t ordered_by;
    uint64_t merged_ms, warnings; /* of an outcome */
};
enum { FACT_COUNT = sizeof(struct creation_facts) / sizeof(uint64_t) };

struct creation {
    struct list           in;
    uint64_t              author, lamport; /* lamport 0: this broker has yet to store it */
    struct mono           publish_at;      /* when to publish it, or again, while lamport is 0 */
    struct mark           mark;
    struct creation_facts facts;
    struct vector         start, seen;
    struct buf            body;
    struct str            filter; /* borrowed from `body` */
    bool                  is_view;
    bool                  is_mixed; /* a view that the current merge ignores: see may_be_mixed() */
    struct mark          *exceptions; /* sorted */
    uint32_t              exception_count;
};

struct merge {
    bool          is_current;
    struct vector front;   /* covers only finished jobs */
    struct vector stopped; /* has the streams in which an unfinished job has stopped `front` */
    struct buf    entries; /* the finished jobs beyond `front`, as entries of a snapshot */
    uint64_t      finished, skipped;
    bool          has_old; /* a job from before the first start is still open */
};

struct group_creations {
    struct list  all;
    uint32_t     count;
    struct mono  changed_at, retry_at;
    uint64_t     warnings;
    struct merge merge;
    /* A peer that has missed the deletions sends the old records again, which must not cause a
     * second merge.  This is a ring of the last deletions. */
    struct tombstone {
        uint64_t author, lamport;
    } deleted[RECORDS_MAX];
    uint32_t deleted_count;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `c` is declared */
#define CREATIONS_EACH(c, g)                                                                       \
    for (struct creation *c = next_creation(g, NULL); c; c = next_creation(g, c))
/* NOLINTEND(bugprone-macro-parentheses) */

static struct creation *
next_creation(const struct group *g, const struct creation *c)
{
    struct list *at = c ? c->in.next : g->creations ? g->creations->all.next : NULL;
    return at && at != &g->creations->all ? LIST_OF(at, struct creation, in) : NULL;
}

static int
compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int
compare_marks(const void *a, const void *b)
{
    const struct mark *x = a, *y = b;
    return x->stream != y->stream ? compare_numbers(x->stream, y->stream)
                                  : compare_numbers(x->seq, y->seq);
}

static int
compare_creations(const struct creation_facts *a, const struct creation_facts *b)
{
    if (a->is_behind != b->is_behind)
        return compare_numbers(a->is_behind, b->is_behind);
    return a->time_ms != b->time_ms ? compare_numbers(a->time_ms, b->time_ms)
                                    : compare_numbers(a->id, b->id);
}

/* A summary of all creation records of one group. */
struct survey {
    const struct creation *first; /* NULL: there is no record */
    uint64_t               last_generation;
    bool                   has_rival, has_first_view, has_outcome;
};

static struct survey
survey_creations(const struct group *g)
{
    struct survey s = {0};
    CREATIONS_EACH(c, g)
    {
        if (!s.first || compare_creations(&c->facts, &s.first->facts) < 0)
            s.first = c;
        if (c->facts.last_generation > s.last_generation)
            s.last_generation = c->facts.last_generation;
        s.has_outcome |= c->facts.merged_ms != 0;
    }
    if (!s.first)
        return s;
    CREATIONS_EACH(c, g)
    {
        bool is_first = compare_creations(&c->facts, &s.first->facts) == 0;
        s.has_rival |= !is_first || (c->is_view && c->facts.is_behind && !s.has_outcome);
        s.has_first_view |= is_first && c->is_view;
    }
    return s;
}

uint64_t
group_rewound_generation(const struct group *g)
{
    const struct survey s = survey_creations(g);
    return s.first && g->generation == s.last_generation ? s.first->facts.generation
                                                         : g->generation;
}

enum group_origin
group_origin(const struct group *g)
{
    const struct survey s = survey_creations(g);
    if (g->generation > s.last_generation)
        return GROUP_CREATED_ONCE;
    return s.has_outcome ? GROUP_MERGED : s.has_rival ? GROUP_CREATED_TWICE : GROUP_CREATED_ONCE;
}

/* ---- the table of records ---- */

static void
free_creation(struct creation *c)
{
    vector_fini(&c->start);
    vector_fini(&c->seen);
    buf_fini(&c->body);
    mem_free(c->exceptions);
    mem_free(c);
}

static void
note_change(struct group *g)
{
    g->creations->changed_at       = g->all->now;
    g->creations->merge.is_current = false;
}

static void
remove_creation(struct group *g, struct creation *c)
{
    list_remove(&c->in);
    free_creation(c);
    g->creations->count--;
    note_change(g);
}

static struct creation *
find_creation(const struct group *g, uint64_t author)
{
    CREATIONS_EACH(c, g)
    if (c->author == author)
        return c;
    return NULL;
}

static bool
is_deleted(const struct group *g, uint64_t author, uint64_t lamport)
{
    for (uint32_t i = 0; g->creations && i < RECORDS_MAX; i++)
        if (g->creations->deleted[i].author == author &&
            g->creations->deleted[i].lamport >= lamport)
            return true;
    return false;
}

/* Takes `c` over. */
static void
add_creation(struct group *g, struct creation *c)
{
    if (!g->creations) {
        g->creations = mem_new(sizeof *g->creations);
        list_init(&g->creations->all);
    }
    if (find_creation(g, c->author))
        remove_creation(g, find_creation(g, c->author));
    if (g->creations->count == RECORDS_MAX) {
        free_creation(c);
        return;
    }
    list_push_back(&g->creations->all, &c->in);
    g->creations->count++;
    note_change(g);
}

static void
clear_merge(struct merge *m)
{
    vector_fini(&m->front);
    vector_fini(&m->stopped);
    buf_fini(&m->entries);
    *m = (struct merge){0};
}

void
creations_free(struct group *g)
{
    while (next_creation(g, NULL))
        remove_creation(g, next_creation(g, NULL));
    if (g->creations)
        clear_merge(&g->creations->merge);
    mem_free(g->creations);
    g->creations = NULL;
}

/* ---- text ---- */

/* `viewed` is the group whose progress the record gets, or NULL. */
static void
put_creation(struct buf *body, const struct creation_facts *facts, const struct vector *start,
             struct str filter, const struct group *viewed)
{
    struct buf                progress = {0};
    struct group_stream_cache cache    = {0};
    uint64_t                  numbers[FACT_COUNT];
    memcpy(numbers, facts, sizeof numbers);
    for (size_t i = 0; i < FACT_COUNT; i++)
        group_put_number(body, numbers[i]);
    group_put_vector(body, start);
    if (viewed) {
        group_put_vector(&progress, &viewed->seen);
        LIST_EACH(at, &viewed->item)
        {
            const struct group_item *it = LIST_OF(at, struct group_item, all);
            if (it->done != vector_has(&viewed->seen, it->mark))
                group_put_mark(&progress, &cache, it->mark);
        }
    }
    group_put_number(body, progress.n);
    buf_append(body, buf_str(&progress));
    buf_append(body, filter);
    buf_fini(&progress);
}

static bool
parse_progress(struct creation *c, struct str text)
{
    c->is_view = true;
    if (!group_parse_vector(&text, &c->seen))
        return false;
    c->exceptions = mem_new((text.n / 4 + 1) * sizeof *c->exceptions); /* "1 1 " is the shortest */
    for (struct mark m; group_parse_mark(&text, &m);)
        c->exceptions[c->exception_count++] = m;
    c->exception_count = deletion_sort_marks(c->exceptions, c->exception_count, false);
    c->exceptions = mem_resize(c->exceptions, (c->exception_count + 1) * sizeof *c->exceptions);
    return true;
}

/* Returns NULL if the body is malformed. */
static struct creation *
parse_creation(uint64_t author, struct str body)
{
    struct creation *c = mem_new(sizeof *c);
    uint64_t         numbers[FACT_COUNT], bytes = 0;
    bool             is_valid = true;
    c->author                 = author;
    buf_append(&c->body, body);
    body = buf_str(&c->body);
    for (size_t i = 0; i < FACT_COUNT; i++)
        is_valid &= group_parse_number(&body, &numbers[i]);
    memcpy(&c->facts, numbers, sizeof numbers);
    if (is_valid && c->facts.ordered_by <= TOPIC_LEVELS_MAX &&
        group_parse_vector(&body, &c->start) && group_parse_number(&body, &bytes) &&
        bytes < body.n && (bytes == 0 || parse_progress(c, str_cut(body, 0, (size_t)bytes)))) {
        c->filter = str_cut(body, (size_t)bytes, body.n);
        return c;
    }
    free_creation(c);
    return NULL;
}

/* An empty body deletes the record. */
static bool
publish_creation(const struct group *g, uint64_t author, struct str body,
                 const struct group_publisher *to)
{
    struct buf headers = {0};
    buf_sayf(&headers, RECORD_LINE PREFIX "%016llx-%016llx\n", (unsigned long long)g->id,
             (unsigned long long)author);
    bool is_published = to->publish(to->ctx, buf_str(&headers), body);
    buf_fini(&headers);
    return is_published;
}

bool
groups_publish_creation(struct groups *gs, const struct group_definition *made, bool is_behind,
                        const struct group_publisher *to)
{
    const struct group *g     = groups_by_id(gs, hash64(made->name));
    struct buf          body  = {0};
    bool                is_ok = true;
    CREATIONS_EACH(c, g)
    if (made->ends || c->facts.generation < g->generation)
        is_ok = is_ok && publish_creation(g, c->author, STR(""), to);
    if (made->ends || !is_ok)
        return is_ok;
    const struct creation_facts facts = {
        .generation      = g->generation,
        .last_generation = g->generation,
        .is_behind       = is_behind,
        .time_ms         = (uint64_t)to->now.ms,
        .id              = gs->writer,
        .since_ms        = (uint64_t)made->since.ms,
        .not_before_ms = (uint64_t)(is_behind && made->starts_at_latest ? to->now : made->since).ms,
        .ordered_by    = made->options.ordered_by};
    put_creation(&body, &facts, made->start, made->filter, NULL);
    is_ok = publish_creation(g, facts.id, buf_str(&body), to);
    buf_fini(&body);
    return is_ok;
}

/* ---- meeting another creation ---- */

/* Adds a record that group_publish_views() then publishes. */
static void
add_own_record(struct group *g, uint64_t author, const struct creation_facts *facts,
               const struct vector *start, struct str filter, const struct group *viewed)
{
    struct buf body = {0};
    put_creation(&body, facts, start, filter, viewed);
    struct creation *c = parse_creation(author, buf_str(&body));
    if (c)
        add_creation(g, c);
    buf_fini(&body);
}

/* A group without a creation record is at least as old as its definition. */
static struct creation_facts
guess_facts(const struct group *g, struct mark m, struct wall time, struct wall since,
            uint64_t ordered_by)
{
    return (struct creation_facts){.generation      = g->generation,
                                   .last_generation = g->generation,
                                   .time_ms         = (uint64_t)time.ms,
                                   .id              = m.stream + m.seq,
                                   .since_ms        = (uint64_t)since.ms,
                                   .not_before_ms   = (uint64_t)since.ms,
                                   .ordered_by      = ordered_by};
}

static struct creation_facts
find_own_facts(const struct group *g, const struct survey *s)
{
    return s->first ? s->first->facts
                    : guess_facts(g, g->mark, g->defined_at, g->since, g->options.ordered_by);
}

/* A creator that was behind may have raised the start since it wrote its record. */
static void
take_view(struct group *g, const struct survey *s)
{
    const struct creation_facts own = find_own_facts(g, s);
    add_own_record(g, ~g->all->writer, &own,
                   s->first && !own.is_behind ? &s->first->start : &g->start,
                   s->first ? s->first->filter : group_filter(g), g);
}

/* Returns true while the group's progress stems from one creation, and no rewind has followed. */
static bool
is_unmerged(const struct group *g, const struct survey *s)
{
    return g->exists && !group_is_of_hook(g) && !s->has_rival &&
           (!s->first || s->last_generation == g->generation);
}

void
group_note_moved_start(struct group *g, uint64_t clock_lag_ms)
{
    const struct survey s = survey_creations(g);
    if (!is_unmerged(g, &s) || !s.first || !s.first->facts.is_behind)
        return;
    struct creation_facts facts = s.first->facts;
    if (facts.since_ms == 0 && facts.not_before_ms > clock_lag_ms)
        facts.not_before_ms -= clock_lag_ms;
    add_own_record(g, ~g->all->writer, &facts, &g->start, s.first->filter, g);
}

void
creations_on_record(struct groups *gs, const struct record *r, bool is_live)
{
    const struct str path = str_cut(r->key, sizeof PREFIX - 1, r->key.n);
    uint64_t         id, author;
    if (!str_starts(r->key, STR(PREFIX)) || path.n != 2 * DIGITS_HEX64 + 1 ||
        !digits_read_hex64(path.p, &id) || !digits_read_hex64(path.p + DIGITS_HEX64 + 1, &author))
        return;
    struct group    *g     = r->body.n > 0 ? groups_by_id(gs, id) : groups_peek(gs, id);
    struct creation *known = g ? find_creation(g, author) : NULL;
    if (!g || (known && known->lamport >= r->lamport) || is_deleted(g, author, r->lamport))
        return;
    struct creation *c = parse_creation(author, r->body);
    if (!c) {
        if (known)
            remove_creation(g, known);
        if (g->creations)
            g->creations->deleted[g->creations->deleted_count++ % RECORDS_MAX] =
                (struct tombstone){author, r->lamport};
        return;
    }
    const struct creation *any = next_creation(g, NULL);
    if (any && c->facts.generation < any->facts.generation) {
        free_creation(c);
        return;
    }
    if (any && c->facts.generation > any->facts.generation)
        creations_free(g);
    const struct survey         s   = survey_creations(g);
    const struct creation_facts own = find_own_facts(g, &s);
    if (is_live && is_unmerged(g, &s) && own.generation == c->facts.generation &&
        compare_creations(&own, &c->facts) != 0)
        take_view(g, &s);
    else if (c->facts.merged_ms != 0 && !c->is_view && find_creation(g, ~gs->writer))
        remove_creation(g, find_creation(g, ~gs->writer)); /* it may have come too late */
    c->lamport = r->lamport;
    c->mark    = r->mark;
    add_creation(g, c);
}

/* The later definitions of one creation have its filters, and at least its start.  Only a creator
 * that was behind raises that start (server/sections/start.h). */
void
creations_on_definition(struct group *g, const struct record *r,
                        const struct group_definition *incoming)
{
    const struct survey s = survey_creations(g);
    if (!is_unmerged(g, &s) || s.has_outcome || hash64(r->origin) == g->creator ||
        incoming->options.lease_ms > CLIENT_LEASE_MS_MAX)
        return;
    bool is_lower = s.first && !vector_covers(incoming->start, &s.first->start);
    bool is_higher =
        !(s.first && s.first->facts.is_behind) && !vector_covers(&g->start, incoming->start);
    if (!is_lower && !is_higher && incoming->since.ms == g->since.ms &&
        str_eq(incoming->filter, group_filter(g)))
        return;
    const struct creation_facts rival =
        guess_facts(g, r->mark, r->wall, incoming->since, incoming->options.ordered_by);
    take_view(g, &s);
    add_own_record(g, rival.id, &rival, incoming->start, incoming->filter, NULL);
}

/* ---- merging ---- */

static bool
publish_buffers(const struct group_publisher *to, struct buf *headers, struct buf *body)
{
    bool is_published = to->publish(to->ctx, buf_str(headers), buf_str(body));
    buf_fini(headers);
    buf_fini(body);
    return is_published;
}

static bool
publish_definition(struct group *g, const struct creation *first, const struct vector *start,
                   bool begins_anew, const struct group_publisher *to)
{
    struct buf              headers = {0}, body = {0};
    struct group_definition made = {.name        = group_name(g),
                                    .filter      = first->filter,
                                    .options     = g->options,
                                    .start       = start,
                                    .since       = {(int64_t)first->facts.since_ms},
                                    .begins_anew = begins_anew};
    made.options.ordered_by      = first->facts.ordered_by;
    groups_define(g->all, &made, &headers, &body);
    return publish_buffers(to, &headers, &body);
}

/* Returns true if the records concern the group's present generation, and a merge is or was due. */
static bool
is_contested(const struct group *g, const struct survey *s)
{
    return g->generation == s->last_generation && !group_is_of_hook(g) &&
           (s->has_rival || s->has_outcome);
}

bool
group_publish_views(struct group *g, struct mono now, const struct group_publisher *to)
{
    CREATIONS_EACH(c, g)
    {
        if (c->lamport != 0 || !mono_reached(now, c->publish_at))
            continue;
        const struct survey s = survey_creations(g);
        if (is_contested(g, &s) && !publish_creation(g, c->author, buf_str(&c->body), to))
            return false;
        c->publish_at = mono_after(now, QUIET_MS);
    }
    return true;
}

bool
group_review_creations(struct group *g, struct mono now, const struct group_publisher *to,
                       groups_has *is_at_peers)
{
    const struct survey     s   = survey_creations(g);
    struct group_creations *all = g->creations;
    if (!s.first)
        return false;
    all->warnings = 0;
    if (g->generation != s.last_generation || group_is_of_hook(g))
        return false;
    CREATIONS_EACH(c, g)
    if (c->facts.merged_ms + GROUP_NEWS_MS > (uint64_t)to->now.ms)
        all->warnings |= c->facts.warnings;
    if (!mono_reached(now, all->retry_at) || !is_contested(g, &s))
        return false;
    CREATIONS_EACH(c, g)
    {
        if (c->lamport == 0)
            return false;
        /* A peer takes its view only when it has stored the rival's record. */
        if (!s.has_first_view && !is_at_peers(to->ctx, c->mark))
            all->changed_at = now;
    }
    uint64_t wait_ms = QUIET_MS;
    if (!s.has_first_view)
        wait_ms += OLDER_MS;
    if (!groups_is_informed_leader(g->all))
        wait_ms += OLDER_MS;
    if (mono_since(now, all->changed_at) < wait_ms)
        return false;
    if (str_eq(group_filter(g), s.first->filter) &&
        (uint64_t)g->since.ms == s.first->facts.since_ms &&
        g->options.ordered_by == s.first->facts.ordered_by)
        return s.has_rival;
    if (publish_definition(g, s.first, &g->start, false, to))
        all->retry_at = mono_after(now, QUIET_MS);
    return false;
}

uint64_t
group_creation_warnings(const struct group *g)
{
    return g->creations ? g->creations->warnings : 0;
}

/* A broker may get the rival's progress before the rival's record, through a third broker with
 * which it is comparing its records.  Its view then calls all jobs before the rival's start
 * finished.  That shows if the view reaches past the rival's record in the log, or if another view
 * of the same creation ends before the rival's start. */
static bool
may_be_mixed(const struct group *g, const struct creation *view)
{
    CREATIONS_EACH(rival, g)
    {
        if (compare_creations(&rival->facts, &view->facts) == 0 ||
            !vector_covers(&view->seen, &rival->start))
            continue;
        if (rival->lamport != 0 && vector_has(&view->seen, rival->mark))
            return true;
        CREATIONS_EACH(other, g)
        if (other->is_view && compare_creations(&other->facts, &view->facts) == 0 &&
            !vector_covers(&other->seen, &rival->start))
            return true;
    }
    return false;
}

/* A view may have corrected the time of its creation; see group_note_moved_start(). */
static void
share_earliest_times(struct group *g)
{
    CREATIONS_EACH(c, g)
    {
        CREATIONS_EACH(other, g)
        if (compare_creations(&other->facts, &c->facts) == 0 &&
            other->facts.not_before_ms < c->facts.not_before_ms)
            c->facts.not_before_ms = other->facts.not_before_ms;
    }
}

const struct vector *
group_begin_merge(struct group *g)
{
    const struct creation *first = survey_creations(g).first;
    struct merge          *m     = &g->creations->merge;
    CHECK(first);
    clear_merge(m);
    m->is_current = true;
    share_earliest_times(g);
    CREATIONS_EACH(c, g)
    {
        struct vector front = {0};
        c->is_mixed         = c->is_view && may_be_mixed(g, c);
        if (c->is_mixed || compare_creations(&c->facts, &first->facts) != 0)
            continue;
        (void)!vector_copy(&front, &c->seen);
        for (const struct mark *e = c->exceptions; e != c->exceptions + c->exception_count; e++)
            if (vector_has(&front, *e))
                CHECK(vector_set(&front, (struct mark){e->stream, e->seq - 1}) == ERR_OK);
        (void)!vector_merge(&m->front, &front);
        (void)!vector_merge(&m->front, &c->start);
        vector_fini(&front);
    }
    return &m->front;
}

static bool
is_in_scope(const struct creation *c, const struct entry *job)
{
    if (vector_has(&c->start, job->mark) || job->wall.ms < (int64_t)c->facts.not_before_ms)
        return false;
    for (struct str rest = c->filter; rest.n > 0;)
        if (filter_match(str_take_until(&rest, '\n'), job->topic))
            return true;
    return false;
}

/* Such a job is younger than the group, whatever its broker's clock has said. */
static bool
follows_creation(const struct group *g, struct mark m)
{
    CREATIONS_EACH(c, g)
    if (c->mark.stream == m.stream && c->mark.seq < m.seq)
        return true;
    return false;
}

static bool
is_finished_in_view(const struct creation *c, struct mark m)
{
    return c->is_view && vector_has(&c->seen, m) != (bsearch(&m, c->exceptions, c->exception_count,
                                                             sizeof m, compare_marks) != NULL);
}

void
group_merge_job(struct group *g, const struct entry *job)
{
    const struct creation *first = survey_creations(g).first;
    if (!first || !g->creations->merge.is_current)
        return;
    struct merge *m          = &g->creations->merge;
    bool          looks_done = group_is_done(g, job->mark);
    bool          is_old     = !is_in_scope(first, job) && !follows_creation(g, job->mark);
    bool          is_viewed = false, is_in_all_scopes = !vector_has(&g->start, job->mark);
    CREATIONS_EACH(c, g)
    {
        bool is_in = is_in_scope(c, job);
        is_viewed |= is_in && !c->is_mixed && is_finished_in_view(c, job->mark);
        is_in_all_scopes &= is_in;
    }
    m->has_old |= is_old && !looks_done;
    if (!is_old && !is_viewed && !(looks_done && is_in_all_scopes)) {
        m->skipped += looks_done;
        (void)!vector_raise(&m->stopped, job->mark);
    } else if (vector_seq(&m->stopped, job->mark.stream) == 0) {
        (void)!vector_raise(&m->front, job->mark);
    } else if (m->finished++ < GROUP_OPEN_MAX) {
        group_put_done_entry(&m->entries, job->mark);
    }
}

/* The snapshot has an author of its own, so that none of the old generation overwrites it. */
static bool
publish_reopening(struct group *g, const struct creation *first, const struct group_publisher *to)
{
    const struct merge *m       = &g->creations->merge;
    struct buf          headers = {0}, body = {0};
    uint64_t            owner  = groups_owner(g->all, group_name(g));
    uint64_t            author = ~g->all->writer;
    if (owner != 0) {
        groups_write_owner(g->all, group_name(g), owner, &headers, &body);
        if (!publish_buffers(to, &headers, &body))
            return false;
    }
    if (!publish_definition(g, first, &m->front, true, to))
        return false;
    buf_sayf(&headers, RECORD_LINE GROUP_RECORDS "%016llx/%016llx\n", (unsigned long long)g->id,
             (unsigned long long)author);
    group_put_number(&body, g->generation + 1);
    group_put_vector(&body, &m->front);
    buf_append(&body, buf_str(&m->entries));
    return publish_buffers(to, &headers, &body);
}

/* The outcome comes before the deletions, so that no broker takes it for a further creation. */
static bool
publish_outcome(struct group *g, const struct creation *first, bool reopens, uint64_t warnings,
                const struct group_publisher *to)
{
    struct creation_facts facts = first->facts;
    struct buf            body  = {0};
    facts.last_generation       = g->generation + reopens;
    facts.merged_ms             = (uint64_t)to->now.ms;
    facts.warnings              = warnings;
    put_creation(&body, &facts, &first->start, first->filter, NULL);
    bool is_ok = publish_creation(g, facts.id, buf_str(&body), to);
    buf_fini(&body);
    CREATIONS_EACH(c, g)
    if (c->author != facts.id)
        is_ok = is_ok && publish_creation(g, c->author, STR(""), to);
    return is_ok;
}

uint64_t
group_end_merge(struct group *g, const struct group_publisher *to)
{
    const struct survey s = survey_creations(g);
    if (!s.has_rival || !g->creations->merge.is_current || g->generation != s.last_generation ||
        !str_eq(group_filter(g), s.first->filter))
        return 0;
    struct merge *m       = &g->creations->merge;
    uint64_t      skipped = m->skipped, warnings = group_creation_warnings(g);
    bool          reopens = skipped > 0 && m->finished <= GROUP_OPEN_MAX &&
                   (s.has_first_view || skipped <= DOUBTFUL_MAX);
    uint64_t removed = !reopens && s.has_first_view ? skipped : 0;
    CREATIONS_EACH(c, g)
    if (!str_eq(c->filter, s.first->filter) || c->facts.ordered_by != s.first->facts.ordered_by)
        warnings |= UINT64_C(1) << GROUP_WARNING_TOPICS;
    warnings |= (uint64_t)(skipped > 0 && !reopens) << GROUP_WARNING_SKIPPED;

    bool is_ok = reopens ? publish_reopening(g, s.first, to)
                         : !m->has_old || publish_definition(g, s.first, &m->front, false, to);
    if (is_ok && (removed > 0 || (reopens && g->status.removed > 0))) {
        struct buf headers = {0}, body = {0};
        figures_write_losses(g, g->generation + reopens, removed, &headers, &body);
        is_ok = publish_buffers(to, &headers, &body);
    }
    is_ok                  = is_ok && publish_outcome(g, s.first, reopens, warnings, to);
    g->creations->retry_at = mono_after(g->all->now, RETRY_MS);
    clear_merge(m);
    return is_ok && reopens ? skipped : 0;
}
