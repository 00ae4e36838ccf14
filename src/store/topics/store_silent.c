#include "store/topics/store_silent.h"

#include "base/big_endian.h"
#include "base/hash.h"
#include "store/store_private.h"

#include <string.h>

enum {
    PERIOD_PARTS    = 16,
    PASS_EVERY_MS   = 3600000, /* at least, if topics may end */
    STEP_WORK       = 16384,   /* in topics that are looked at in memory */
    QUERY_WORK      = 32,
    WORD_BYTES      = 8,
    MILESTONE_BYTES = 2 * WORD_BYTES,
};

/* ---- milestones ---- */

/* The row holds a hash, and the lsn and the time of each milestone.  A damaged row counts as empty,
 * so that the period begins again. */
static enum err
load_milestones(struct store *s, struct milestones *all)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, "SELECT value FROM meta WHERE name = 'milestones'", &q);
    while (q && sql_next(s->db, q, &e)) {
        struct str row = sql_bytes(q, 0), rest = str_cut(row, WORD_BYTES, row.n);
        if (row.n <= WORD_BYTES || be_get(row.p, WORD_BYTES) != hash64(rest))
            continue;
        for (; rest.n >= MILESTONE_BYTES && all->count < MILESTONES_MAX;
             rest = str_cut(rest, MILESTONE_BYTES, rest.n))
            all->at[all->count++] = (struct milestone){
                be_get(rest.p, WORD_BYTES), {(int64_t)be_get(rest.p + WORD_BYTES, WORD_BYTES)}};
    }
    sqlite3_finalize(q);
    return e;
}

static enum err
write_milestones(struct store *s, const struct milestones *all)
{
    uint8_t row[WORD_BYTES + MILESTONES_MAX * MILESTONE_BYTES] = {0};
    size_t  n                                                  = WORD_BYTES;
    for (uint32_t i = 0; i < all->count; i++, n += MILESTONE_BYTES) {
        be_put(row + n, all->at[i].lsn, WORD_BYTES);
        be_put(row + n + WORD_BYTES, (uint64_t)all->at[i].time.ms, WORD_BYTES);
    }
    be_put(row, hash64((struct str){row + WORD_BYTES, n - WORD_BYTES}), WORD_BYTES);
    sql_bind_text(s->sql[SQL_META], 1, STR("milestones"));
    sql_bind_blob(s->sql[SQL_META], 2, row, n);
    return sql_run(s->db, s->sql[SQL_META]);
}

static uint64_t
age_between(struct wall then, struct wall now)
{
    return now.ms > then.ms ? (uint64_t)now.ms - (uint64_t)then.ms : 0;
}

static uint64_t
age_of(const struct store *s, const struct milestone *m, struct wall now)
{
    return age_between(ages_adjusted(&s->ages, m->lsn, m->time), now);
}

/* Returns an lsn below which all messages arrived at least `ms` ago, or 0. */
static uint64_t
find_horizon(const struct store *s, const struct milestones *all, uint64_t ms, struct wall now)
{
    for (uint32_t i = all->count; i-- > 0;)
        if (age_of(s, &all->at[i], now) >= ms)
            return all->at[i].lsn + 1;
    return 0;
}

static uint64_t
tombstone_ms(const struct retention *policy)
{
    return policy->topic_ms > policy->retire_ms ? policy->topic_ms : policy->retire_ms;
}

/* Makes room for a milestone.  The newer half serves topics, and the older half tombstones, for
 * which it is thinned out where it is densest.  Dropping any milestone only delays ends. */
static void
drop_milestone(const struct store *s, struct milestones *all, const struct retention *policy,
               struct wall now)
{
    uint32_t drop    = 0;
    uint64_t hole_ms = age_of(s, &all->at[1], now) >= tombstone_ms(policy) ? 0 : UINT64_MAX;
    for (uint32_t i = 1; i < MILESTONES_MAX / 2; i++) {
        uint64_t ms = age_of(s, &all->at[i - 1], now) - age_of(s, &all->at[i + 1], now);
        if (ms < hole_ms) {
            hole_ms = ms;
            drop    = i;
        }
    }
    all->count--;
    memmove(&all->at[drop], &all->at[drop + 1], (all->count - drop) * sizeof all->at[0]);
}

/* Returns true if a milestone was due. */
static bool
add_milestone(const struct store *s, struct milestones *all, const struct retention *policy,
              struct wall now)
{
    const struct milestone *last = all->count > 0 ? &all->at[all->count - 1] : NULL;
    if (policy->topic_ms == 0 || s->lsn <= (last ? last->lsn : 0) ||
        (last && age_of(s, last, now) < policy->topic_ms / PERIOD_PARTS))
        return false;
    if (all->count == MILESTONES_MAX)
        drop_milestone(s, all, policy, now);
    /* The corrections that the lsn has got so far do not apply to the present time. */
    int64_t corrected_ms  = ages_adjusted(&s->ages, s->lsn, now).ms - now.ms;
    all->at[all->count++] = (struct milestone){s->lsn, {now.ms - corrected_ms}};
    return true;
}

/* ---- topics ---- */

enum retained_state { RETAINED_NONE, RETAINED_SET, RETAINED_CLEARED };

/* Finds out whether a silent topic has a retained message, and unlists the topic if it is due. */
static enum err
review_topic(struct store *s, struct topic *topic, enum retained_state *state)
{
    sqlite3_stmt *q = s->sql[SQL_STANDS];
    enum err      e = ERR_OK;
    *state          = RETAINED_NONE;
    sql_bind_u64(q, 1, topic->id);
    while (sql_next(s->db, q, &e)) {
        *state         = sql_u64(q, 0) > 0 ? RETAINED_SET : RETAINED_CLEARED;
        bool is_newest = topic->mark.stream == sql_u64(q, 1) && topic->mark.seq == sql_u64(q, 2);
        if (*state == RETAINED_CLEARED && (is_newest || topic->mark.seq == 0))
            topics_set_listed(&s->topics, topic, false);
    }
    if (e != ERR_CORRUPT)
        return e;
    *state = RETAINED_SET; /* the topic stays, and retention goes on */
    return ERR_OK;
}

enum err
silent_unlist_if_cleared(struct store *s, struct topic *topic)
{
    enum retained_state state;
    return review_topic(s, topic, &state);
}

/* A newest message that a peer has sent by itself has no lsn, so it lies before every milestone.
 * Its origin's clock has to confirm its age. */
static enum err
confirm_age(struct store *s, const struct topic *topic, uint64_t ms, struct wall now, bool *is_old)
{
    sqlite3_stmt *q = s->sql[SQL_LATEST_KEPT];
    enum err      e = ERR_OK;
    sql_bind_u64(q, 1, topic->id);
    while (sql_next(s->db, q, &e))
        *is_old = age_between((struct wall){sqlite3_column_int64(q, 4)}, now) >= ms;
    return e;
}

static enum err
continue_pass(struct store *s, const struct retention *policy, struct wall now,
              struct silent_step *step)
{
    struct silence *after = &step->after;
    /* Both are indexed by whether the topic has a tombstone. */
    const uint64_t period_ms[] = {policy->topic_ms, tombstone_ms(policy)};
    uint64_t       horizon[2]  = {0};
    enum err       e           = ERR_OK;
    for (int i = 0; i < 2 && policy->topic_ms > 0; i++)
        horizon[i] = find_horizon(s, &after->milestones, period_ms[i], now);
    for (uint32_t work = 0; e == ERR_OK && after->next_id <= s->topics.count; work++) {
        if (work >= STEP_WORK || step->end_count == SILENT_ENDS_MAX)
            return ERR_OK;
        struct topic       *topic = s->topics.at[after->next_id++ - 1];
        enum retained_state state;
        if (!topic || topic->is_internal || topic->count != topic->removed)
            continue;
        work += QUERY_WORK;
        e                  = review_topic(s, topic, &state);
        bool has_tombstone = state == RETAINED_CLEARED;
        bool ends =
            state != RETAINED_SET && topic->mark.seq > 0 && topic->lsn < horizon[has_tombstone];
        if (e == ERR_OK && ends && topic->lsn == 0)
            e = confirm_age(s, topic, period_ms[has_tombstone], now, &ends);
        if (ends)
            step->end_id[step->end_count++] = topic->id;
    }
    after->next_id = 0;
    return e;
}

enum err
silent_plan(struct store *s, const struct retention *policy, struct wall now,
            struct silent_step *step)
{
    struct silence *after = &step->after;
    *after                = s->topics.silence;
    step->is_planned      = true;
    enum err e            = after->has_begun ? ERR_OK : load_milestones(s, &after->milestones);
    if (e != ERR_OK)
        return e;
    step->has_new_milestone = add_milestone(s, &after->milestones, policy, now);
    uint64_t since_ms       = (uint64_t)now.ms - (uint64_t)after->pass_began.ms;
    bool     is_due         = policy->topic_ms > 0 && after->next_id == 0 &&
                  (since_ms >= PASS_EVERY_MS || since_ms >= policy->topic_ms / PERIOD_PARTS);
    if (is_due || !after->has_begun) {
        after->has_begun  = true;
        after->next_id    = 1;
        after->pass_began = now;
    }
    return after->next_id > 0 ? continue_pass(s, policy, now, step) : ERR_OK;
}

/* A topic counts as empty only if it has had a message, so one that was never in the log gets the
 * counts of one removed message. */
enum err
silent_write(struct store *s, const struct silent_step *step)
{
    static const enum statement drops[] = {SQL_KEPT_DROP, SQL_CLEARED_DROP};
    enum err e = step->has_new_milestone ? write_milestones(s, &step->after.milestones) : ERR_OK;
    for (uint32_t i = 0; i < step->end_count && e == ERR_OK; i++) {
        struct topic ended      = {.id = step->end_id[i], .count = 1, .removed = 1};
        bool         was_in_log = s->topics.at[ended.id - 1]->count > 0;
        e = !was_in_log ? topics_write_row(s, &ended) : topics_write_newest(s, &ended);
        for (int k = 0; k < 2 && e == ERR_OK; k++) {
            sql_bind_u64(s->sql[drops[k]], 1, ended.id);
            e = sql_run(s->db, s->sql[drops[k]]);
        }
    }
    return e;
}

void
silent_follow(struct store *s, const struct silent_step *step)
{
    if (step->is_planned)
        s->topics.silence = step->after;
    for (uint32_t i = 0; i < step->end_count; i++) {
        struct topic *topic = s->topics.at[step->end_id[i] - 1];
        if (topic->count == 0)
            topic->count = topic->removed = topic->removed_row = 1;
        topics_newest(topic, &(struct entry){0});
        topic->is_dirty     = true;
        s->topics.has_ended = true;
    }
}
