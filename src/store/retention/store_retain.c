/* store_retain.c - what goes off the front of the log.
 *
 * A step takes whole batches while they are too old or the file is too large, in one
 * transaction, and memory follows only once that is on disk: when it fails nothing happened.
 * Mostly that is the transaction of a group of commits, whose sync is the step's too.
 * What was taken is below topics.lsn, so that a start counts no message that is gone. */
#include "store/retention/store_front.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "store/retention/store_crowding.h"
#include "store/retention/store_expired.h"
#include "store/topics/store_latest.h"
#include "store/store_marks.h"
#include "store/records/store_record_table.h"
#include "store/wal/store_room.h"
#include "store/retention/store_step.h"
#include "store/store_pack.h"
#include "store/store_erase_hooks.h"

#include <stdlib.h>
#include <string.h>

enum {
    STEP_WORK     = 2048, /* in a step, unless one batch costs more: 2 ms, as measured */
    STEP_WORK_UP  = 4096, /* the same while more than that comes between two steps */
    STEP_TEXT     = 512,  /* bytes of texts that cost as much as a message does */
    STEP_BATCH    = 6,
    STEP_PAGE     = 4, /* of a body that fills pages of its own */
    STEP_KEPT     = 4,
    STEP_STREAMS  = 256, /* that go in a step, and for want of room: */
    STEP_FORGETS  = 64,
    ROW_BYTES     = 60, /* of a message beside its texts */
    ROW_BYTES_MIN = 30,
    BATCH_BYTES   = 120,
    REMOVALS_MAX  = 64, /* rows of removals: then they become one */
};

struct floor_change {
    struct stream      *of;
    struct stream_floor to; /* its marks are ours until they are given to `retained` */
};

struct step {
    struct store           *s;
    const struct retention *policy;
    struct wall             now;
    int64_t                 too_old;     /* what counts from before that goes */
    uint64_t                over, freed; /* bytes to go, and those that went: roughly */
    uint64_t                next;        /* all below is taken */
    struct front            behind;      /* the next messages, where gaps lie before them */
    uint32_t                work, work_max;
    bool                    more, has_begun;
    bool                    is_held;    /* it has stopped at store_hold() */
    bool                    is_carried; /* in the transaction of a group of commits, */
    bool                    is_lost;    /* ... which has to fail with the step */
    enum err                err;        /* of a carried one */
    bool                    is_careful; /* nothing is believed that rows do not agree on */

    struct floor_change *floor;
    uint32_t             floors, floors_cap;
    struct topic       **topic; /* that lost messages */
    uint32_t             topics, topics_cap;
    uint32_t             removals; /* rows, with that of this step */
    uint64_t             retired[STEP_STREAMS], forgotten[STEP_STREAMS];
    uint32_t             retired_count, forgotten_count;
    uint64_t             stamp;      /* highest of a stream that is forgotten */
    bool                 has_looked; /* at all streams; the next has to go then: */
    int64_t              due;

    struct silent_step silent;
    bool               has_chores; /* a pass or a sweep wants the next step at once */
    bool awaits_survey;            /* so does the survey, since the size of the log depends on it */
};

/* ---- what is due ---- */

static int64_t
before(struct wall now, uint64_t ms)
{
    return now.ms > INT64_MIN / 2 && ms < INT64_MAX / 2 ? now.ms - (int64_t)ms : INT64_MIN;
}

static int64_t
after(struct wall at, uint64_t ms)
{
    return at.ms < INT64_MAX / 2 && ms < INT64_MAX / 2 ? at.ms + (int64_t)ms : INT64_MAX;
}

/* Sets *over to the bytes by which the log exceeds its limit.  Without a limit, the survey only
 * serves a warning, and is in no hurry. */
static enum err
bytes_over(struct step *t, uint64_t *over)
{
    static const enum statement pragma[] = {SQL_PAGES, SQL_PAGES_FREE};
    struct store               *s        = t->s;
    uint64_t                    pages[2] = {0}, limit = t->policy->bytes;
    enum err                    e = ERR_OK;
    *over                         = 0;
    for (int i = 0; i < 2 && e == ERR_OK; i++)
        while (sql_next(s->db, s->sql[pragma[i]], &e))
            pages[i] = sql_u64(s->sql[pragma[i]], 0);
    uint64_t used = (pages[0] - pages[1]) * STORE_PAGE_BYTES;
    if (e == ERR_OK && (!t->has_begun || !s->survey.is_running))
        e = survey_step(s, limit, used, t->now);
    uint64_t log_bytes = survey_log_bytes(&s->survey, used), rows = s->lsn + 1 - t->next;
    if (log_bytes < rows * ROW_BYTES_MIN) /* so much is certain without a survey */
        log_bytes = rows * ROW_BYTES_MIN;
    if (limit > 0 && e == ERR_OK && log_bytes > limit)
        *over = log_bytes - limit;
    t->awaits_survey = limit > 0 && rows > 0 && s->survey.is_running;
    return e;
}

/* Nothing is lost with a gap, and nobody knows how old what is damaged is: both go right before
 * the messages that follow, which came later. */
static bool
is_too_old(struct step *t, const struct front *f)
{
    if (!f->is_ageless || t->too_old == INT64_MIN)
        return f->since < t->too_old;
    if (t->behind.lsn <= f->lsn && front_behind(t->s, f->lsn + f->lsns, &t->behind) != ERR_OK)
        t->behind = (struct front){.lsn = f->lsn, .since = streams_moved(t->s)};
    return t->behind.since - 1 < t->too_old;
}

static bool
is_due(struct step *t, const struct front *f)
{
    return t->freed < t->over || is_too_old(t, f);
}

/* ---- taking ---- */

static struct stream_floor *
floor_of(struct step *t, struct stream *st)
{
    if (st->change > 0)
        return &t->floor[st->change - 1].to;
    if (t->floors == t->floors_cap) {
        t->floors_cap = t->floors_cap > 0 ? t->floors_cap * 2 : 16;
        t->floor      = mem_resize(t->floor, t->floors_cap * sizeof *t->floor);
    }
    t->floor[t->floors] = (struct floor_change){.of = st, .to = {.stream = st->stream}};
    st->change          = ++t->floors;
    return &t->floor[t->floors - 1].to;
}

/* What a gap owes is owed from now on by the floor. */
static enum err
owed_of(struct store *s, const struct front *f, struct mark_list **owed)
{
    sqlite3_stmt *q = s->sql[SQL_FRONT_DEPS];
    enum err      e = ERR_OK, took = ERR_OK;
    blob_drop(*owed);
    *owed = NULL;
    if (!f->is_gap)
        return ERR_OK;
    sql_bind_u64(q, 1, f->stream);
    sql_bind_u64(q, 2, f->first);
    while (sql_next(s->db, q, &e))
        took = marks_read(sql_bytes(q, 0), owed);
    return e == ERR_OK ? took : e;
}

static enum err
raise_floor(struct step *t, const struct front *f)
{
    struct stream *st = streams_find(&t->s->streams, f->stream);
    if (f->stream == 0)
        return ERR_OK;
    if (!st || f->last > st->head)
        return t->is_careful ? ERR_OK : ERR_CORRUPT;
    if (f->last <= st->floor) /* a gap whose floor has jumped */
        return ERR_OK;
    struct stream_floor *to = floor_of(t, st);
    to->floor               = f->last;
    to->chain               = f->chain;
    to->stamp               = f->stamp;
    return owed_of(t->s, f, &to->owed);
}

static void
lose(struct step *t, struct topic *topic)
{
    if (topic->lost++ > 0)
        return;
    if (t->topics == t->topics_cap) {
        t->topics_cap = t->topics_cap > 0 ? t->topics_cap * 2 : 64;
        t->topic      = mem_resize(t->topic, t->topics_cap * sizeof(struct topic *));
    }
    t->topic[t->topics++] = topic;
}

/* In a file, where what does not fit into a page has pages of its own. */
static uint64_t
bytes_of(struct step *t, uint64_t texts)
{
    if (texts < STORE_PAGE_BYTES) {
        t->work += (uint32_t)(texts / STEP_TEXT);
        return ROW_BYTES + texts;
    }
    t->work += (uint32_t)(texts / STORE_PAGE_BYTES) * STEP_PAGE;
    return (texts / STORE_PAGE_BYTES + 1) * STORE_PAGE_BYTES;
}

static enum err
take_message(struct step *t, uint64_t lsn, uint64_t id, uint64_t seq, uint64_t texts,
             int64_t age_ms)
{
    t->freed += bytes_of(t, texts);
    if (id == 0 || (t->is_careful && id > t->s->topics.count))
        return ERR_OK;
    struct topic *topic = id <= t->s->topics.count ? t->s->topics.at[id - 1] : NULL;
    if (!topic)
        return t->is_careful ? ERR_OK : ERR_CORRUPT;
    lose(t, topic);
    bool     is_last = topic->count == topic->removed + topic->lost;
    enum err e       = is_last ? silent_unlist_if_cleared(t->s, topic) : ERR_OK;
    if (e != ERR_OK || topic->lsn != lsn || topic->mark.seq != seq)
        return e;
    if (is_last) {
        e = topics_end_if_expired(t->s, topic, lsn, age_ms, &topic->is_ending);
        if (e != ERR_OK || topic->is_ending)
            return e;
    }
    t->work += STEP_KEPT + 2 * STEP_PAGE * (uint32_t)(texts / STORE_PAGE_BYTES); /* it is copied */
    survey_add_row(&t->s->survey, texts);
    eraser_review_copies(t->s, topic);
    return latest_keep(t->s, lsn);
}

static enum err
take_messages(struct step *t, const struct front *f)
{
    sqlite3_stmt *q = t->s->sql[SQL_FRONT_ROWS];
    enum err      e = ERR_OK, took = ERR_OK;
    uint64_t      n      = 0;
    int64_t       age_ms = f->is_ageless || t->now.ms < f->since ? 0 : t->now.ms - f->since;
    sql_bind_u64(q, 1, f->lsn);
    sql_bind_u64(q, 2, f->lsn + f->lsns - 1);
    for (; took == ERR_OK && sql_next(t->s->db, q, &e); n++) {
        struct mark mark = {sql_u64(q, 1), sql_u64(q, 2)};
        if (!t->is_careful && (mark.stream != f->stream || mark.seq != front_seq(f, n)))
            took = ERR_CORRUPT;
        if (took == ERR_OK)
            took = take_message(t, sql_u64(q, 0), sql_u64(q, 3), mark.seq,
                                sql_u64(q, 4) + sql_u64(q, 5), age_ms);
    }
    sqlite3_reset(q);
    if (e == ERR_OK)
        e = took;
    return e == ERR_OK && !t->is_careful && n != f->lsns ? ERR_CORRUPT : e;
}

static enum err
take_batch(struct step *t, const struct front *f)
{
    sqlite3_stmt *q = t->s->sql[SQL_FRONT_DROP];
    enum err      e = take_messages(t, f);
    if (e == ERR_OK) /* the rest of a pack cannot be proved without these messages */
        e = unpack_split(t->s, (struct mark){f->stream, f->last});
    if (e == ERR_OK)
        e = raise_floor(t, f);
    if (e == ERR_OK) {
        sql_bind_u64(q, 1, f->stream);
        sql_bind_u64(q, 2, f->last);
        e = sql_run(t->s->db, q);
    }
    t->work += (uint32_t)f->lsns + STEP_BATCH;
    t->freed += BATCH_BYTES;
    t->next = f->lsn + f->lsns;
    return e;
}

/* So that a start need not count what is taken.  Commits that were refused stay refused, and
 * others do not begin to be. */
static enum err
count_topics(struct step *t)
{
    struct store *s            = t->s;
    bool          was_refusing = s->is_refusing;
    enum err      e            = t->is_carried ? topics_write(s) : topics_snapshot(s);
    t->is_lost                 = t->is_carried && e != ERR_OK;
    if (s->is_loaded)
        s->is_refusing = was_refusing;
    return e;
}

static enum err
begin(struct step *t)
{
    if (t->has_begun)
        return ERR_OK;
    enum err e   = sql_run(t->s->db, t->s->sql[t->is_carried ? SQL_SAVE : SQL_BEGIN]);
    t->has_begun = e == ERR_OK;
    return e == ERR_OK ? streams_write_rows(t->s) : e; /* heads are derived from batches that go */
}

/* After some errors SQLite has rolled all back by itself. */
static void
undo(struct step *t)
{
    struct store *s = t->s;
    if (!t->has_begun || sqlite3_get_autocommit(s->db)) {
        t->is_lost |= t->is_carried && sqlite3_get_autocommit(s->db);
        return;
    }
    enum err undone = sql_run(s->db, s->sql[t->is_carried ? SQL_SAVE_UNDO : SQL_ROLLBACK]);
    if (undone == ERR_OK && t->is_carried)
        undone = sql_run(s->db, s->sql[SQL_SAVE_END]);
    CHECK(undone == ERR_OK || t->is_carried || sqlite3_get_autocommit(s->db));
    t->is_lost |= undone != ERR_OK;
}

static enum err
take_front(struct step *t)
{
    struct front f;
    enum err     e;
    while ((e = front_look(t->s, t->next, t->is_careful, &f)) == ERR_OK && is_due(t, &f)) {
        t->is_held = eraser_blocks_retention(t->s, f.lsn + f.lsns - 1);
        if (t->is_held)
            return ERR_OK;
        bool is_counted = f.lsn + f.lsns - 1 <= t->s->topics.lsn;
        if (t->has_begun && (t->work + f.lsns > t->work_max || !is_counted)) {
            t->more = true;
            return ERR_OK;
        }
        if (!is_counted)
            e = count_topics(t);
        if (e == ERR_OK)
            e = begin(t);
        if (e == ERR_OK)
            e = take_batch(t, &f);
        if (e != ERR_OK)
            return e;
    }
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

/* ---- what goes with it ---- */

static enum err
drop_messages(struct step *t)
{
    sqlite3_stmt *q = t->s->sql[SQL_MESSAGES_DROP];
    enum err      e = ERR_OK;
    for (uint32_t i = 0; i < t->floors && e == ERR_OK && !t->is_careful; i++)
        e = expired_count(t->s, t->floor[i].of, t->next, t->now, &t->floor[i].to);
    sql_bind_u64(q, 1, t->next);
    return e == ERR_OK ? sql_run(t->s->db, q) : e;
}

static uint64_t
floor_now(const struct step *t, uint64_t stream)
{
    const struct stream *st = streams_find(&t->s->streams, stream);
    if (!st)
        return 0;
    return st->change > 0 ? t->floor[st->change - 1].to.floor : st->floor;
}

/* What is owed above a floor and lies below another one is gone for everybody. */
static void
settle(const struct step *t, struct stream_floor *f)
{
    uint32_t n = 0;
    for (uint32_t i = 0; f->owed && i < f->owed->count; i++)
        if (floor_now(t, f->owed->at[i].stream) < f->owed->at[i].seq)
            f->owed->at[n++] = f->owed->at[i];
    if (f->owed)
        f->owed->count = n;
    if (f->owed && n == 0) {
        blob_drop(f->owed);
        f->owed = NULL;
    }
}

static enum err
write_floors(struct step *t)
{
    enum err e = ERR_OK;
    for (uint32_t i = 0; i < t->floors && e == ERR_OK; i++) {
        settle(t, &t->floor[i].to);
        e = streams_write_floor(t->s, &t->floor[i].to);
    }
    return e;
}

static int
by_id(const void *a, const void *b)
{
    const struct topic *x = *(struct topic *const *)a, *y = *(struct topic *const *)b;
    return x->id < y->id ? -1 : x->id > y->id;
}

static void
put_removal(struct buf *out, uint64_t step, uint64_t lost)
{
    uint8_t *room;
    enum err e = buf_room(out, 2 * (size_t)VARINT_BYTES_MAX, &room);
    CHECK(e == ERR_OK);
    size_t n = varint_put(room, step);
    buf_grew(out, n + varint_put(room + n, lost));
}

/* What this step took. */
static void
put_removals(struct step *t, struct buf *out)
{
    uint32_t above = 0;
    qsort(t->topic, t->topics, sizeof(struct topic *), by_id);
    for (uint32_t i = 0; i < t->topics; above = t->topic[i++]->id)
        put_removal(out, t->topic[i]->id - above, t->topic[i]->lost);
}

/* And what all those before it did that rows of topics do not say. */
static void
put_all_removals(const struct topics *topics, struct buf *out)
{
    uint32_t above = 0;
    for (uint32_t i = 0; i < topics->count; i++) {
        const struct topic *topic = topics->at[i];
        uint64_t            lost  = topic ? topic->removed - topic->removed_row + topic->lost : 0;
        if (lost == 0)
            continue;
        put_removal(out, topic->id - above, lost);
        above = topic->id;
    }
}

/* The rows of topics that lost something are far apart: to write them here would cost a page
 * each.  So what a step took is a row of its own, and now and then these become one. */
static enum err
write_removals(struct step *t)
{
    struct store *s      = t->s;
    bool          merges = s->topics.removals >= REMOVALS_MAX;
    sqlite3_stmt *q      = s->sql[SQL_REMOVAL];
    if (t->topics == 0)
        return ERR_OK;
    buf_reset(&s->scratch);
    if (merges)
        put_all_removals(&s->topics, &s->scratch);
    else
        put_removals(t, &s->scratch);
    sql_bind_u64(s->sql[SQL_REMOVALS_DROP], 1, INT64_MAX);
    enum err e = merges ? sql_run(s->db, s->sql[SQL_REMOVALS_DROP]) : ERR_OK;
    if (e != ERR_OK)
        return e;
    t->removals = merges ? 1 : s->topics.removals + 1;
    sql_bind_u64(q, 1, s->lsn_first);
    sql_bind_blob(q, 2, buf_str(&s->scratch).p, buf_str(&s->scratch).n);
    return sql_run(s->db, q);
}

/* ---- streams that go ---- */

static bool
is_expired(const struct step *t, const struct stream *st)
{
    uint64_t floor = st->change > 0 ? t->floor[st->change - 1].to.floor : st->floor;
    return st->head > 0 && floor == st->head;
}

/* Nothing of it ever came: all that is known is that it was waived.  It is not refused when it
 * comes after all, so it is forgotten without being retired before. */
static bool
is_unseen(const struct stream *st)
{
    return st->head == 0 && !st->is_frozen;
}

static enum err
forget(struct step *t, const struct stream *st)
{
    t->forgotten[t->forgotten_count++] = st->stream;
    t->stamp                           = st->stamp > t->stamp ? st->stamp : t->stamp;
    sql_bind_u64(t->s->sql[SQL_STREAM_DROP], 1, st->stream);
    enum err e = sql_run(t->s->db, t->s->sql[SQL_STREAM_DROP]);
    return e == ERR_OK ? expired_forget(t->s, st->stream) : e;
}

static enum err
retire(struct step *t, struct stream *st)
{
    t->retired[t->retired_count++] = st->stream;
    return streams_write_flags(t->s, st->stream, STREAM_RETIRED, 0);
}

static int
by_lsn(const void *a, const void *b)
{
    const struct stream *x = *(struct stream *const *)a, *y = *(struct stream *const *)b;
    return x->lsn < y->lsn ? -1 : x->lsn > y->lsn;
}

/* There is no room for another that retires: those go whose newest came first. */
static enum err
forget_oldest(struct step *t)
{
    struct stream *oldest[STEP_FORGETS + 1], *st;
    size_t         at = 0;
    uint32_t       n  = 0;
    while ((st = map_next(&t->s->streams.by_id, &at))) {
        if (!st->is_retired || (n == STEP_FORGETS && st->lsn >= oldest[n - 1]->lsn))
            continue;
        oldest[n++] = st;
        qsort(oldest, n, sizeof *oldest, by_lsn);
        n -= n > STEP_FORGETS;
    }
    enum err e = ERR_OK;
    for (uint32_t i = 0; i < n && e == ERR_OK; i++)
        e = forget(t, oldest[i]);
    return e;
}

/* At its hour it retires; one that never came is forgotten. */
static enum err
end_stream(struct step *t, struct stream *st)
{
    bool is_full = t->s->streams.retired + t->retired_count >= RETIRED_MAX;
    if (t->retired_count == STEP_STREAMS || t->forgotten_count + STEP_FORGETS > STEP_STREAMS ||
        (is_full && t->forgotten_count > 0)) {
        t->more = true;
        return ERR_OK;
    }
    enum err e = begin(t);
    if (e != ERR_OK)
        return e;
    if (is_unseen(st))
        return forget(t, st);
    t->more |= is_full; /* it retires once those are gone */
    return is_full ? forget_oldest(t) : retire(t, st);
}

static enum err
judge_stream(struct step *t, struct stream *st)
{
    if (st->is_retired || (!is_unseen(st) && !is_expired(t, st)))
        return ERR_OK;
    int64_t due = after(ages_adjusted(&t->s->ages, st->lsn, st->received), t->policy->retire_ms);
    if (t->now.ms > due)
        return end_stream(t, st);
    t->due = due < t->due ? due : t->due;
    return ERR_OK;
}

/* All streams are looked at when the first of them may have something to do. */
static enum err
take_streams(struct step *t)
{
    struct streams *all    = &t->s->streams;
    uint64_t        ms     = t->policy->retire_ms;
    bool            is_due = all->due_ms != ms || t->now.ms > all->due;
    enum err        e      = ERR_OK;
    size_t          at     = 0;
    for (uint32_t i = 0; i < t->floors && !is_due; i++)
        is_due = is_expired(t, t->floor[i].of);
    if (ms == 0 || !is_due)
        return ERR_OK;
    t->due        = INT64_MAX;
    t->has_looked = true;
    for (struct stream *st; e == ERR_OK && (st = map_next(&all->by_id, &at));)
        e = judge_stream(t, st);
    return e;
}

/* ---- silent topics, and the ends of sessions ---- */

static enum err
take_leftovers(struct step *t)
{
    bool     has_ends = false;
    enum err e        = silent_plan(t->s, t->policy, t->now, &t->silent);
    if (e == ERR_OK)
        e = session_ends_find(t->s, t->policy, t->now, &has_ends);
    if (e == ERR_OK && (has_ends || t->silent.has_new_milestone || t->silent.end_count > 0))
        e = begin(t);
    if (e == ERR_OK)
        e = silent_write(t->s, &t->silent);
    if (e == ERR_OK && has_ends)
        e = session_ends_drop(t->s, t->policy);
    t->has_chores = t->silent.after.next_id > 0 || t->s->promises->sweep.is_running;
    return e;
}

/* ---- the step ---- */

/* Neither the last lsn nor the highest stamp falls when the stream goes that had them. */
static enum err
write_marks(struct step *t)
{
    enum err e = sql_meta_put(t->s, "lsn", t->s->lsn);
    if (e == ERR_OK && t->stamp > t->s->stamp)
        e = sql_meta_put(t->s, "stamp", t->stamp);
    return e;
}

static enum err
write_step(struct step *t)
{
    enum err e = ERR_OK;
    if (t->next > t->s->lsn_first) {
        e = drop_messages(t);
        if (e == ERR_OK)
            e = record_table_drop_tombstones(t->s, t->next);
        if (e == ERR_OK)
            e = segments_retain(t->s, t->next);
        if (e == ERR_OK)
            e = write_floors(t);
        if (e == ERR_OK)
            e = write_removals(t);
    }
    if (e == ERR_OK && t->forgotten_count > 0)
        e = write_marks(t);
    uint64_t over = 0;
    if (e == ERR_OK)
        e = bytes_over(t, &over); /* `freed` was a guess */
    /* A small rest is no backlog, and can wait for the next commit. */
    bool may_wait =
        t->is_carried && t->s->join_tends > 0 && over <= t->policy->bytes / STORE_EXCESS_PARTS;
    t->more |= over > 0 && !may_wait && !t->is_held && t->next <= t->s->lsn;
    if (e == ERR_OK && !t->is_carried)
        e = room_hold(t->s);
    return e == ERR_OK ? sql_run(t->s->db, t->s->sql[t->is_carried ? SQL_SAVE_END : SQL_COMMIT])
                       : e;
}

/* It is on disk: memory follows. */
static void
follow(struct step *t)
{
    struct store *s = t->s;
    if (t->has_begun)
        streams_mark_written(&s->streams);
    for (uint32_t i = 0; i < t->floors; i++) {
        struct stream       *st = t->floor[i].of;
        struct stream_floor *to = &t->floor[i].to;
        blob_drop(st->floor_owed);
        st->floor         = to->floor;
        st->floor_chain   = to->chain;
        st->floor_stamp   = to->stamp;
        st->floor_owed    = to->owed;
        st->floor_expired = to->expired;
        if (to->owed)
            blob_keep(to->owed);
    }
    for (uint32_t i = 0; i < t->topics; i++) {
        t->topic[i]->removed += t->topic[i]->lost;
        t->topic[i]->is_dirty = true;
        if (!t->topic[i]->is_ending)
            continue;
        topics_newest(t->topic[i], &(struct entry){0});
        s->topics.has_ended = true;
    }
    silent_follow(s, &t->silent);
    s->survey.removed_bytes += t->freed;
    if (t->topics > 0)
        s->topics.removals = t->removals;
    for (uint32_t i = 0; i < t->retired_count; i++)
        streams_find(&s->streams, t->retired[i])->is_retired = true;
    s->streams.retired += t->retired_count;
    for (uint32_t i = 0; i < t->forgotten_count; i++)
        streams_forget(&s->streams, t->forgotten[i]);
    if (t->stamp > s->stamp)
        s->stamp = t->stamp;
    if (t->next > s->lsn_first)
        s->lsn_first = t->next;
    if (t->has_looked) {
        s->streams.due_ms = t->policy->retire_ms;
        s->streams.due    = t->more ? INT64_MIN : t->due;
    }
}

static bool
wants_next_step(const struct step *t)
{
    return t->more || t->has_chores || t->awaits_survey;
}

static struct retained *
tell(struct step *t)
{
    size_t               floors = t->floors * sizeof(struct stream_floor);
    size_t               ids    = t->retired_count + t->forgotten_count;
    struct retained     *r      = blob_new(sizeof *r + floors + ids * sizeof(uint64_t));
    struct stream_floor *floor  = (struct stream_floor *)(void *)(r + 1);
    uint64_t            *id     = (uint64_t *)(void *)(floor + t->floors);
    *r                          = (struct retained){.lsn_first       = t->s->lsn_first,
                                                    .more            = wants_next_step(t),
                                                    .count           = t->floors,
                                                    .retired_count   = t->retired_count,
                                                    .forgotten_count = t->forgotten_count,
                                                    .floor           = floor,
                                                    .retired         = id,
                                                    .forgotten       = id + t->retired_count};
    for (uint32_t i = 0; i < t->floors; i++) {
        floor[i]            = t->floor[i].to;
        t->floor[i].to.owed = NULL;
    }
    memcpy(id, t->retired, t->retired_count * sizeof *id);
    memcpy(id + t->retired_count, t->forgotten, t->forgotten_count * sizeof *id);
    return r;
}

static void
step_fini(struct step *t)
{
    for (uint32_t i = 0; i < t->floors; i++) {
        t->floor[i].of->change = 0;
        blob_drop(t->floor[i].to.owed);
    }
    for (uint32_t i = 0; i < t->topics; i++)
        t->topic[i]->lost = t->topic[i]->is_ending = 0;
    mem_free(t->floor);
    mem_free(t->topic);
}

/* The front of the log, then the streams of which nothing is left. */
static enum err
take(struct step *t)
{
    enum err e = bytes_over(t, &t->over);
    if (e == ERR_OK)
        e = take_front(t);
    if (e == ERR_OK && !t->more)
        e = take_streams(t);
    if (e == ERR_OK && !t->is_careful) /* damage among them must not stop the log's retention */
        e = take_leftovers(t);
    if (e == ERR_OK && t->has_begun)
        e = write_step(t);
    if (e != ERR_OK)
        undo(t);
    return e;
}

/* While retention is behind, a step takes up to twice what came since the last one: else the
 * log would grow for as long as much is published.  Groups are small meanwhile, see
 * store_commit_retain(). */
static uint32_t
work_max(const struct store *s)
{
    uint64_t came = s->retain_lsn > 0 ? s->lsn - s->retain_lsn : 0;
    uint64_t work = came < STEP_WORK_UP ? 2 * came : STEP_WORK_UP;
    if (work > STEP_WORK_UP)
        work = STEP_WORK_UP;
    return work > STEP_WORK ? (uint32_t)work : STEP_WORK;
}

static enum err
run(struct step *t, const struct retention *policy, struct wall now)
{
    struct store *s = t->s;
    t->policy       = policy;
    t->now          = now;
    t->too_old      = policy->age_ms > 0 ? before(now, policy->age_ms) : INT64_MIN;
    t->next         = s->lsn_first;
    t->work_max     = work_max(s);
    enum err e      = take(t);
    if (e != ERR_CORRUPT || t->is_careful || t->is_lost)
        return e;
    struct step closely = {.s = s, .is_careful = true, .is_carried = t->is_carried};
    step_fini(t);
    *t = closely; /* what is damaged does not stay for ever */
    return run(t, policy, now);
}

/* The outcome, once it is on disk or undone. */
static struct retained *
finish(struct step *t, enum err e)
{
    struct retained *r = NULL;
    if (e == ERR_OK)
        follow(t);
    if (e == ERR_OK && t->over > 0 && t->freed > 0)
        crowding_check(t->s, t->now);
    if (e == ERR_OK && (t->has_begun || wants_next_step(t)))
        r = tell(t);
    t->s->retain_lsn = r && t->more ? t->s->lsn : 0;
    step_fini(t);
    return r;
}

static void
tell_failure(enum err e)
{
    if (e != ERR_OK)
        tracef(TRACE_WARN, "retention: nothing could be removed now: %s; the broker tries again",
               err_text(e));
}

enum err
store_retain(struct store *s, const struct retention *policy, struct wall now,
             struct retained **out)
{
    enum err    e = s->is_loaded ? ERR_OK : load_state(s);
    struct step t = {.s = s};
    *out          = NULL;
    if (e != ERR_OK)
        return e;
    room_for_step(s);
    e = run(&t, policy, now);
    tell_failure(e);
    *out = finish(&t, e);
    if (*out)
        tend_after_step(s);
    return e;
}

/* ---- in the transaction of a group ---- */

enum err
retain_within(struct store *s, const struct retention *policy, struct wall now, struct step **out)
{
    struct step *t = mem_new(sizeof *t);
    *t             = (struct step){.s = s, .is_carried = true};
    enum err e     = run(t, policy, now);
    *out           = t;
    t->err         = e;
    return t->is_lost ? e : ERR_OK;
}

struct retained *
retain_told(struct step *t, enum err committed)
{
    enum err e = committed == ERR_OK ? t->err : committed;
    if (committed == ERR_OK)
        tell_failure(e);
    struct retained *r = finish(t, e);
    mem_free(t);
    return r;
}
