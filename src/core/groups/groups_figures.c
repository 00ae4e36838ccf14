#include "core/groups/groups_figures.h"

#include "core/groups/groups_part.h"

#define SUFFIX "/figures"

enum {
    STILL_S    = 2, /* without progress or leases for this long, a group stands still */
    AT_LIMIT_S = 4, /* a busy group may touch its limit for a moment */
    STORE_S    = 5, /* a backlog that grows is stored again at this interval */
};

static uint64_t
larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---- counting ---- */

void
group_add_backlog(struct group *g, uint64_t messages)
{
    g->unread_backlog += (int64_t)messages;
    g->figures.tally.counted += (int64_t)messages;
    g->is_counted = true;
}

void
group_on_counted(struct group *g)
{
    g->figures.tally.is_at_end = true;
}

void
group_on_read_to_end(struct group *g)
{
    struct group_tally *t = &g->figures.tally;
    if (g->unread_backlog > 0) {
        t->removed += (uint64_t)g->unread_backlog;
        /* Without a snapshot, the next dispatcher would count the expired jobs again. */
        g->changes += !group_is_of_hook(g);
        g->has_losses = true;
    }
    t->missing        = 0;
    t->passed         = -1;
    t->oldest         = (struct group_job){0};
    g->unread_backlog = 0;
    g->is_counted     = true;
    /* If all open messages are blocked, retention has removed them before their keys were known.  A
     * snapshot gives them keys: see ordering_assign_missing(). */
    if (g->open == g->state[ITEM_BLOCKED].count)
        g->changes += g->open;
}

static bool
is_unfinished(const struct group *g, struct group_job job)
{
    return job.mark.stream != 0 && !group_is_done(g, job.mark);
}

/* A new dispatcher knows some messages, from records and reports, before it reads them.  Those are
 * either open or done, and must not count as unread as well. */
static bool
is_ahead_of_reader(const struct group *g, const struct group_item *it)
{
    return !it->is_read && !vector_has(&g->seen, it->mark);
}

bool
group_has_settled_ahead(const struct group *g)
{
    LIST_EACH(in, &g->item)
    {
        const struct group_item *it = LIST_OF(in, struct group_item, all);
        if (is_ahead_of_reader(g, it) && group_is_done_or_held(g, it->mark))
            return true;
    }
    return false;
}

void
group_pass_settled(struct group *g, const struct vector *counted, const struct vector *left)
{
    struct group_tally *t = &g->figures.tally;
    if (g->unread_backlog <= 0)
        return;
    LIST_EACH(in, &g->item)
    {
        struct group_item *it    = LIST_OF(in, struct group_item, all);
        uint64_t           first = vector_seq(counted, it->mark.stream);
        uint64_t           kept  = vector_seq(left, it->mark.stream);
        if (!is_ahead_of_reader(g, it) || !group_is_done_or_held(g, it->mark) || first == 0 ||
            it->mark.seq < first || (kept != 0 && it->mark.seq >= kept) || g->unread_backlog == 0)
            continue;
        it->is_read = true;
        g->unread_backlog--;
        t->passed += t->passed >= 0;
    }
}

/* A missing job that is held counts as open, because its holder reports the loss. */
struct group_summary
group_summarize(const struct group *g)
{
    const struct group_tally *t        = &g->figures.tally;
    struct group_summary      sum      = {.removed = t->removed + t->missing};
    int64_t                   unread   = g->unread_backlog - (int64_t)t->missing;
    int64_t                   first    = INT64_MAX; /* the time of the oldest job */
    bool                      is_first = true;
    if (is_unfinished(g, t->oldest)) {
        sum.oldest = t->oldest;
        first      = t->oldest.published.ms;
        is_first   = false;
    }
    LIST_EACH(in, &g->item)
    {
        const struct group_item *it = LIST_OF(in, struct group_item, all);
        unread -= is_ahead_of_reader(g, it);
        if (it->done)
            continue;
        if (it->is_missing && it->state != ITEM_HELD) {
            sum.removed++;
            sum.removed_open++;
            continue;
        }
        sum.backlog++;
        sum.retrying += it->state == ITEM_DELAYED || (it->state != ITEM_HELD && it->attempts > 0);
        if (it->is_missing)
            continue;
        sum.has_undated |= is_first && it->published.ms == 0;
        is_first = false;
        if (it->published.ms != 0 && it->published.ms < first) {
            first      = it->published.ms;
            sum.oldest = (struct group_job){it->mark, it->lsn, it->published};
        }
    }
    sum.backlog += (uint64_t)(unread > 0 ? unread : 0);
    return sum;
}

static bool
is_counting(const struct group *g, const struct group_summary *sum)
{
    const struct group_tally *t = &g->figures.tally;
    return !t->has_begun || !t->is_at_end ||
           (sum->has_undated && !t->has_oldest && !group_is_of_hook(g));
}

/* ---- audits ---- */

void
group_lower_to_open(const struct group *g, struct vector *from)
{
    LIST_EACH(in, &g->item)
    {
        const struct group_item *it = LIST_OF(in, struct group_item, all);
        if (!it->done && !it->is_missing && vector_has(from, it->mark))
            CHECK(vector_set(from, (struct mark){it->mark.stream, it->mark.seq - 1}) == ERR_OK);
    }
}

bool
group_on_oldest(struct group *g, struct group_job oldest, groups_has *is_gone, const void *ctx)
{
    struct group_tally *t     = &g->figures.tally;
    struct group_item  *found = group_item(g, oldest.mark);
    bool has_lost = is_unfinished(g, t->oldest) && (t->oldest.mark.stream != oldest.mark.stream ||
                                                    t->oldest.mark.seq != oldest.mark.seq);
    LIST_EACH(in, &g->item)
    {
        struct group_item *it = LIST_OF(in, struct group_item, all);
        if (it == found || it->done || it->is_missing || !is_gone(ctx, it->mark))
            continue;
        it->is_missing = has_lost = true;
        g->changes++;
    }
    if (found)
        found->published = oldest.published;
    t->oldest     = oldest;
    t->has_oldest = true;
    return has_lost || oldest.mark.stream == 0;
}

void
group_begin_recount(struct group *g)
{
    g->figures.tally.passed = g->figures.tally.counted - g->unread_backlog;
}

bool
group_end_recount(struct group *g, uint64_t found)
{
    struct group_tally *t       = &g->figures.tally;
    int64_t             missing = t->counted - t->passed - (int64_t)found;
    if (t->passed < 0 || missing <= (int64_t)t->missing)
        return false;
    t->missing = (uint64_t)missing;
    g->changes++;
    return true;
}

/* ---- the record ---- */

static struct group_stored_figures
find_stored(const struct group *g)
{
    return g->figures.stored.generation == g->generation ? g->figures.stored
                                                         : (struct group_stored_figures){0};
}

/* Both sides of a cut lose the same jobs, so their counts are not added. */
static void
merge_stored(struct group *g)
{
    const struct group_stored_figures stored = find_stored(g);
    struct group_tally               *t      = &g->figures.tally;
    t->removed  = larger(t->removed + t->missing, stored.removed) - t->missing;
    t->reported = larger(t->reported, stored.reported);
    t->lost_ms  = larger(t->lost_ms, stored.lost_ms);
}

/* Continues from the record.  The dispatcher must be informed, so that it knows of all progress. */
static void
begin_tally(struct group *g)
{
    const struct group_stored_figures stored = find_stored(g);
    struct group_tally               *t      = &g->figures.tally;
    int64_t                           known  = (int64_t)(g->open + t->removed) + g->unread_backlog;
    LIST_EACH(in, &g->item)
    {
        known -= is_ahead_of_reader(g, LIST_OF(in, struct group_item, all));
    }
    if (stored.backlog > 0 && stored.progress >= g->figures.progress)
        t->expected = t->counted + (int64_t)stored.backlog - known;
    t->removed += stored.removed;
    t->has_begun = true;
    merge_stored(g);
}

/* The tally goes on, because the stored backlog lacks the other dispatcher's progress. */
void
figures_count_anew(struct group *g)
{
    const struct group_tally before = g->figures.tally;
    if (!g->all->leads || group_is_of_hook(g))
        return;
    dispatcher_restart_reading(g);
    g->figures.tally = (struct group_tally){.has_begun = before.has_begun,
                                            .removed   = before.removed + before.missing,
                                            .reported  = before.reported,
                                            .lost_ms   = before.lost_ms,
                                            .warnings  = before.warnings};
}

void
figures_on_record(struct groups *gs, const struct record *r)
{
    struct group_stored_figures s;
    struct str                  body = r->body;
    uint64_t                    id;
    if (!group_parse_key(r->key, SUFFIX, &id) || !group_parse_number(&body, &s.generation) ||
        !group_parse_number(&body, &s.writer) || !group_parse_number(&body, &s.removed) ||
        !group_parse_number(&body, &s.reported) || !group_parse_number(&body, &s.lost_ms) ||
        !group_parse_number(&body, &s.backlog) || !group_parse_number(&body, &s.progress))
        return;
    group_parse_number(&body, &s.letters);
    group_parse_number(&body, &s.newest_letter_ms);
    group_parse_number(&body, &s.removed_letters);
    struct group *g = groups_by_id(gs, id);
    if (r->lamport <= g->figures.stored_lamport)
        return;
    g->figures.stored         = s;
    g->figures.stored_lamport = r->lamport;
    if (g->figures.tally.has_begun && s.writer != gs->nonce)
        merge_stored(g);
}

static void
put_key(const struct group *g, struct buf *headers)
{
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx" SUFFIX "\n", (unsigned long long)g->id);
}

bool
group_erase_figures(const struct group *g, struct buf *headers)
{
    if (g->figures.stored_lamport != 0)
        put_key(g, headers);
    return g->figures.stored_lamport != 0;
}

static void
put_figures(const struct group *g, const struct group_stored_figures *s, struct buf *headers,
            struct buf *body)
{
    const uint64_t numbers[] = {s->generation,       s->writer,         s->removed,  s->reported,
                                s->lost_ms,          s->backlog,        s->progress, s->letters,
                                s->newest_letter_ms, s->removed_letters};
    put_key(g, headers);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        group_put_number(body, numbers[i]);
}

void
figures_write_losses(const struct group *g, uint64_t generation, uint64_t more, struct buf *headers,
                     struct buf *body)
{
    struct group_stored_figures s = find_stored(g);
    s.generation                  = generation;
    s.writer = s.backlog = 0;
    s.removed            = larger(s.removed, g->status.removed) + more;
    put_figures(g, &s, headers, body);
}

/* A count that keeps rising is stored only when a loss or a stop is near. */
static bool
are_letters_due(const struct group *g, const struct group_review *review)
{
    const struct group_stored_figures stored  = letters_find_stored(g);
    const struct group_letters       *letters = &g->letters;
    bool is_calm = review->now.ms - letters->newest.ms > STORE_S * 1000;
    if (g->all->is_in_letter_pass || group_needs_letter_pass(g) || group_ledger(g))
        return false;
    return letters->removed > stored.removed_letters ||
           (letters->count != stored.letters &&
            (is_calm || review->is_last || review->is_letter_near_retention));
}

static bool
write_if_due(const struct group *g, const struct group_review *review, struct buf *headers,
             struct buf *body)
{
    const struct group_stored_figures stored = find_stored(g);
    const struct group_tally         *t      = &g->figures.tally;
    uint64_t before  = stored.progress >= g->figures.progress ? stored.backlog : 0;
    uint64_t removed = t->removed + t->missing;
    /* The result of a held job may be on its way with an older stamp than `progress`. */
    bool is_still = t->still_s >= STILL_S || (review->is_last && g->state[ITEM_HELD].count == 0);
    /* The next dispatcher knows the retrying jobs from the records of progress.  It compares the
     * backlog with all open jobs, since those records do not say which are missing. */
    const struct group_summary *sum = &review->summary;
    uint64_t                    backlog =
        is_still && sum->backlog > sum->retrying ? sum->backlog + sum->removed_open : 0;
    bool is_backlog_due =
        backlog > before && (before == 0 || review->is_last || t->still_s % STORE_S == 0);
    bool has_new_letters = are_letters_due(g, review);
    if (removed == stored.removed && t->reported == stored.reported && !is_backlog_due &&
        !has_new_letters)
        return false;
    struct group_stored_figures s = letters_find_stored(g);
    if (has_new_letters) {
        s.letters          = g->letters.count;
        s.newest_letter_ms = (uint64_t)g->letters.newest.ms;
        s.removed_letters  = g->letters.removed;
    }
    s.generation = g->generation;
    s.writer     = g->all->nonce;
    s.removed    = removed;
    s.reported   = t->reported;
    s.lost_ms    = t->lost_ms;
    s.backlog    = backlog;
    s.progress   = g->figures.progress;
    put_figures(g, &s, headers, body);
    return true;
}

/* ---- warnings ---- */

struct group_logged *
group_logged(struct group *g)
{
    return g->figures.logged;
}

static uint64_t
count_dead(const struct group *g)
{
    const struct group *ledger = group_ledger(g);
    return ledger ? group_summarize(ledger).backlog : g->letters.count;
}

static uint64_t
count_removed_letters(const struct group *g)
{
    const struct group *ledger = group_ledger(g);
    uint64_t            before = larger(group_needs_letter_pass(g) ? 0 : g->letters.removed,
                             letters_find_stored(g).removed_letters);
    return before +
           (ledger ? larger(group_summarize(ledger).removed, ledger->figures.tally.reported) : 0);
}

static uint64_t
find_warnings(const struct group *g, const struct group_review *review)
{
    const struct group_tally *t         = &g->figures.tally;
    const int64_t             news_ms   = review->now.ms - GROUP_NEWS_MS;
    const int64_t             oldest_ms = review->summary.oldest.published.ms;
    const int64_t             after_ms  = (int64_t)g->options.alarm_after_ms;
    const struct group       *ledger    = group_ledger(g);

    const bool is_on[GROUP_WARNINGS] = {
        [GROUP_WARNING_LOST]      = t->lost_ms != 0 && (int64_t)t->lost_ms > news_ms,
        [GROUP_WARNING_RETENTION] = review->is_near_retention,
        [GROUP_WARNING_LIMIT]     = t->at_limit_s >= AT_LIMIT_S,
        [GROUP_WARNING_DEAD] =
            g->options.alarm_dead && g->letters.newest.ms > news_ms && count_dead(g) > 0,
        [GROUP_WARNING_LATE] =
            after_ms > 0 && oldest_ms != 0 && oldest_ms < review->now.ms - after_ms,
        [GROUP_WARNING_DEAD_RETENTION] =
            ledger ? ledger->figures.tally.is_near_retention : review->is_letter_near_retention,
    };
    uint64_t warnings = 0;
    for (int w = 0; w < GROUP_WARNINGS; w++)
        warnings |= (uint64_t)is_on[w] << w;
    return warnings;
}

bool
group_review(struct group *g, const struct group_review *review, struct buf *headers,
             struct buf *body)
{
    struct group_tally *t       = &g->figures.tally;
    uint64_t            removed = review->summary.removed;
    bool is_still = t->reviewed_progress == g->figures.progress && g->state[ITEM_HELD].count == 0;
    t->still_s    = is_still ? t->still_s + 1 : 0;
    t->at_limit_s = g->open >= GROUP_OPEN_MAX ? t->at_limit_s + 1 : 0;
    t->reviewed_progress = g->figures.progress;
    if (is_counting(g, &review->summary) || group_is_of_hook(g))
        return false;
    if (t->expected > t->counted) {
        t->removed += (uint64_t)(t->expected - t->counted);
        removed += (uint64_t)(t->expected - t->counted);
    }
    t->expected = 0;
    if (removed > t->reported)
        t->lost_ms = (uint64_t)review->now.ms;
    if (removed > t->reported || t->still_s >= STILL_S)
        t->reported = removed;
    t->is_near_retention = review->is_near_retention;
    t->warnings          = group_of_ledger(g) ? 0 : find_warnings(g, review);
    return write_if_due(g, review, headers, body);
}

/* ---- the status ----
 *
 *   "s (ID BACKLOG LEASED WANTED DEAD REMOVED OLDEST)... + (ID RETRYING WARNINGS COUNTING)...
 *    + (ID DEAD_REMOVED NEWEST_DEAD)... "
 *
 * Releases up to 0.4.0 stop reading at the first plus, and 0.5.0 at the second.  The status leaves
 * out a hook whose backlog is not counted yet, because 0 would say that all is delivered.  The
 * groups of clients are always listed, because clients expect the figures at once. */

static void
render_group(struct group *g, struct buf *text, struct buf *more, struct buf *letters)
{
    const struct group_tally *t      = &g->figures.tally;
    const struct group       *ledger = group_ledger(g);
    int64_t                   wanted = 0;
    if (!t->has_begun)
        begin_tally(g);
    const struct group_summary sum        = group_summarize(g);
    bool                       is_partial = is_counting(g, &sum) || !g->all->are_letters_counted ||
                      (ledger && !ledger->figures.tally.is_at_end);
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        wanted += g->counts[i].capacity;
    group_put_number(text, g->id);
    group_put_number(text, sum.backlog);
    group_put_number(text, g->state[ITEM_HELD].count);
    group_put_number(text, (uint64_t)(wanted > 0 ? wanted : 0));
    group_put_number(text, count_dead(g));
    group_put_number(text, larger(sum.removed, t->reported));
    group_put_number(text, sum.backlog > 0 ? (uint64_t)sum.oldest.published.ms : 0);
    uint64_t removed_letters = count_removed_letters(g);
    if (removed_letters > 0 || g->letters.newest.ms > 0) {
        group_put_number(letters, g->id);
        group_put_number(letters, removed_letters);
        group_put_number(letters, (uint64_t)g->letters.newest.ms);
    }
    if (sum.retrying == 0 && t->warnings == 0 && !is_partial)
        return;
    group_put_number(more, g->id);
    group_put_number(more, sum.retrying);
    group_put_number(more, t->warnings);
    group_put_number(more, is_partial);
}

void
figures_render_status(struct groups *gs, struct buf *text)
{
    struct buf more = {0}, letters = {0};
    size_t     at = 0;
    buf_sayf(text, "s ");
    for (struct group *g; (g = groups_next(gs, &at));)
        if (!group_is_of_hook(g) || g->is_counted)
            render_group(g, text, &more, &letters);
    if (letters.n > 0)
        buf_sayf(&more, "+ %.*s", STR_ARG(buf_str(&letters)));
    buf_fini(&letters);
    if (more.n > 0) {
        buf_sayf(text, "+ ");
        CHECK(buf_add(text, buf_str(&more)) == ERR_OK);
    }
    buf_fini(&more);
}

void
figures_on_status(struct groups *gs, struct str text)
{
    uint64_t            id, oldest, is_partial;
    struct group_status s = {.known = 1, .arrived_at = gs->now};
    while (group_parse_number(&text, &id) && group_parse_number(&text, &s.backlog) &&
           group_parse_number(&text, &s.leased) && group_parse_number(&text, &s.waiting) &&
           group_parse_number(&text, &s.dead) && group_parse_number(&text, &s.removed) &&
           group_parse_number(&text, &oldest)) {
        struct group *g = groups_peek(gs, id);
        s.oldest_ms     = (int64_t)oldest;
        if (g)
            g->status = s;
    }
    while (group_parse_number(&text, &id) && group_parse_number(&text, &s.retrying) &&
           group_parse_number(&text, &s.warnings) && group_parse_number(&text, &is_partial)) {
        struct group *g = groups_peek(gs, id);
        if (!g)
            continue;
        g->status.retrying    = s.retrying;
        g->status.warnings    = s.warnings;
        g->status.is_counting = is_partial != 0;
    }
    while (group_parse_number(&text, &id) && group_parse_number(&text, &s.dead_removed) &&
           group_parse_number(&text, &s.newest_dead_ms)) {
        struct group *g = groups_peek(gs, id);
        if (!g)
            continue;
        g->status.dead_removed   = s.dead_removed;
        g->status.newest_dead_ms = s.newest_dead_ms;
    }
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));)
        rates_sample(g);
}
