/* eraser.c - divides rounds and the pass for deletions into steps.
 *
 *     a round    LOG -> COPIES -> SHRINK -> OVER
 *     a pass     LOG -> COPIES -> WAL -> FREE_PAGES -> GONE
 *
 * The pass empties the WAL and SQLite's cache before it turns to the free pages.  From then on, no
 * page in use has bytes of a deleted message, so pages that become free later do not matter. */
#include "store/erase/eraser.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "store/wal/store_room.h"

enum {
    BUDGET_BUSY      = 512,
    BUDGET_IDLE      = 16384,
    BUDGET_MAX       = 65536,
    IDLE_STEPS       = 64, /* without a commit; fewer may fit between two publishes */
    KEEP_COST_MAX    = 2048 * COST_ERASE, /* then a round begins before its time */
    SHRINK_PAGES_MIN = 64,                /* the file shrinks if it gains so much, */
    SHRINK_PARTS     = 16,                /* and this part of its size */
};

struct eraser *
eraser_new(void)
{
    struct eraser *x = mem_new(sizeof *x);
    buf_init(&x->spared_rules, 0);
    return x;
}

void
eraser_free(struct eraser *x)
{
    blob_drop((void *)(uintptr_t)x->rules.ctx);
    blob_drop((void *)(uintptr_t)x->deletions.ctx);
    agenda_reset(&x->log, 0);
    agenda_reset(&x->copies, 0);
    buf_fini(&x->spared_rules);
    vector_fini(&x->settled);
    mem_free(x);
}

/* Runs `work` in a transaction.  A failure does not change whether commits are refused, since no
 * commit builds on a step. */
static enum err
run_transaction(struct store *s, enum err (*work)(struct store *s))
{
    bool was_refusing = s->is_refusing;
    room_for_step(s);
    enum err e = commit_begin(s);
    e          = commit_end(s, e == ERR_OK ? work(s) : e);
    if (e == ERR_OK)
        s->wal_is_untended |= s->wal_pages > s->wal_copied;
    else if (load_state(s) == ERR_OK)
        s->is_refusing = was_refusing;
    else
        load_forget(s);
    return e;
}

static enum err
release_pages(struct store *s)
{
    return erase_release_pages(s, s->eraser->budget / COST_PAGE);
}

/* ---- the pass for deletions ---- */

void
store_set_deletions(struct store *s, const struct store_deletions *deletions)
{
    struct eraser *x = s->eraser;
    if (deletions->ctx)
        blob_keep((void *)(uintptr_t)deletions->ctx);
    blob_drop((void *)(uintptr_t)x->deletions.ctx);
    x->deletions = *deletions;
    if (deletions->version == x->pass.progress.version)
        return;
    bool is_done = deletions->version == 0 || deletions->version == x->deleted_version;

    x->pass                = (struct deletion_pass){.progress.version = deletions->version};
    x->pass.progress.phase = is_done ? DELETION_GONE : DELETION_LOG;
    erase_adopt_rules(s);
}

struct deletion_progress
store_deletion_progress(const struct store *s)
{
    struct deletion_progress progress = s->eraser->pass.progress;
    if (progress.phase != DELETION_GONE && s->disk.is_corrupt)
        progress.phase = DELETION_DAMAGED;
    return progress;
}

static enum err
delete_from_log(struct store *s)
{
    struct eraser        *x    = s->eraser;
    struct deletion_pass *pass = &x->pass;
    enum err              e    = ERR_OK;
    if (pass->lsn_last == 0) {
        pass->lsn_last       = s->lsn;
        pass->progress.total = s->lsn + 1 - s->lsn_first;
    }
    if (pass->next < s->lsn_first / RANGE_LSNS)
        pass->next = s->lsn_first / RANGE_LSNS;
    while (e == ERR_OK && x->cost < x->budget && pass->next * RANGE_LSNS <= pass->lsn_last) {
        bool is_done;
        e = erase_visit_log(s, pass->next, VISIT_DELETION, &is_done);
        pass->next += is_done;
    }
    uint64_t lsn        = pass->next * RANGE_LSNS,
             left       = lsn > pass->lsn_last ? 0 : pass->lsn_last + 1 - lsn;
    pass->progress.done = left < pass->progress.total ? pass->progress.total - left : 0;
    if (left == 0) {
        pass->progress.phase = DELETION_COPIES;
        pass->next           = 0;
    }
    return e;
}

static enum err
delete_copies(struct store *s)
{
    struct eraser *x = s->eraser;
    enum err       e = ERR_OK;
    while (e == ERR_OK && x->pass.next * RANGE_TOPICS <= s->topics.count) {
        bool is_done;
        if (x->cost >= x->budget)
            return ERR_OK;
        e = erase_visit_copies(s, x->pass.next, VISIT_DELETION, &is_done);
        x->pass.next += is_done;
    }
    for (uint32_t i = 0; i < s->topics.count; i++) /* an interrupted pass may have emptied some */
        if (s->topics.at[i] && s->topics.at[i]->may_be_deleted)
            topics_review(s, s->topics.at[i]);
    x->pass.progress.phase = DELETION_WAL;
    return e == ERR_OK ? topics_write(s) : e; /* frees the names of the empty topics */
}

/* SQLite may reuse a freed page for the end of a long row without clearing the rest of the page.
 * So it is told to zero the pages that it frees, if the disk has room for those zeros. */
static enum err
delete_rows(struct store *s)
{
    enum err e =
        room_takes(s, BODY_BYTES_MAX) ? sql_exec(s->db, "PRAGMA secure_delete = ON") : ERR_OK;
    if (e == ERR_OK)
        e = s->eraser->pass.progress.phase == DELETION_LOG ? delete_from_log(s) : delete_copies(s);
    enum err restored = sql_exec(s->db, "PRAGMA secure_delete = FAST");
    return e == ERR_OK ? restored : e;
}

static enum err
empty_wal(struct store *s)
{
    bool is_empty = tend_cut_wal(s);
    sqlite3_db_release_memory(s->db);
    return is_empty ? ERR_OK : ERR_BUSY;
}

static enum err
complete_pass(struct store *s)
{
    s->eraser->pass.progress.phase = DELETION_GONE;
    s->eraser->deleted_version     = s->eraser->deletions.version;
    return sql_meta_put(s, "deleted", s->eraser->deleted_version);
}

static enum err
clear_free_pages(struct store *s)
{
    struct page_counts pages;
    enum err           e = erase_count_pages(s, &pages);
    if (e == ERR_OK && pages.can_shrink && pages.free > 0) {
        e = run_transaction(s, release_pages);
        if (e == ERR_OK)
            e = erase_count_pages(s, &pages);
        if (pages.free > 0)
            return e;
    }
    if (e == ERR_OK)
        e = empty_wal(s);
    if (e != ERR_OK)
        return e;
    if (!pages.can_shrink && s->eraser->pass.next <= pages.all) {
        e = erase_wipe_pages(s, &s->eraser->pass.next);
        s->disk.is_corrupt |= e == ERR_CORRUPT;
        if (e != ERR_OK || s->eraser->pass.next <= pages.all)
            return e;
    }
    return run_transaction(s, complete_pass);
}

/* Returns true if the pass has made progress. */
static bool
step_pass(struct store *s)
{
    struct deletion_pass *pass = &s->eraser->pass, before = *pass;
    enum err              e = ERR_OK;
    switch (pass->progress.phase) {
    case DELETION_LOG:
    case DELETION_COPIES:
        e = run_transaction(s, delete_rows);
        break;
    case DELETION_WAL:
        e                    = empty_wal(s);
        pass->progress.phase = DELETION_FREE_PAGES;
        pass->next           = 1;
        break;
    case DELETION_FREE_PAGES:
        e = clear_free_pages(s);
        break;
    case DELETION_GONE:
    case DELETION_DAMAGED:
        return false;
    }
    if (e != ERR_OK)
        *pass = before;
    return e == ERR_OK;
}

/* ---- rounds ---- */

static void
enter(struct eraser *x, enum round_phase phase)
{
    x->phase = phase;
    x->next  = 0;
    if (phase != ROUND_LOG)
        return;
    x->keep_cost  = 0;
    x->must_recur = false;
}

void
store_begin_erasing(struct store *s)
{
    s->eraser->may_shrink = true;
    if (s->eraser->phase == ROUND_OVER)
        enter(s->eraser, ROUND_LOG);
}

bool
store_wants_erasing(const struct store *s)
{
    return s->eraser->keep_cost >= KEEP_COST_MAX;
}

static struct agenda *
current_agenda(struct eraser *x)
{
    return x->phase == ROUND_LOG ? &x->log : &x->copies;
}

/* Moves the round to the next range that is due, or to ROUND_SHRINK.  Returns false in that case.
 * The round does not follow the growing log, or it might never get to the copies. */
static bool
find_due_range(struct store *s)
{
    struct eraser *x = s->eraser;
    while (x->phase == ROUND_LOG || x->phase == ROUND_COPIES) {
        if (x->next == 0)
            x->last = x->phase == ROUND_LOG ? s->lsn / RANGE_LSNS : UINT64_MAX;
        if (agenda_find(current_agenda(x), x->now.ms, &x->next) && x->next <= x->last)
            return true;
        enter(x, x->must_recur ? ROUND_LOG : x->phase == ROUND_LOG ? ROUND_COPIES : ROUND_SHRINK);
    }
    return false;
}

static enum err
visit_due_ranges(struct store *s)
{
    struct eraser *x = s->eraser;
    enum err       e = ERR_OK;
    while (e == ERR_OK && x->cost < x->budget && find_due_range(s)) {
        bool is_unseen = agenda_take(current_agenda(x), x->next) == AGENDA_UNSEEN, is_done;
        x->must_recur |= is_unseen;
        if (x->phase == ROUND_LOG)
            e = erase_visit_log(s, x->next, is_unseen ? VISIT_UNSEEN : VISIT_DUE, &is_done);
        else
            e = erase_visit_copies(s, x->next, VISIT_DUE, &is_done);
        if (is_done)
            x->next++;
        else
            agenda_note(current_agenda(x), x->next, AGENDA_NOW);
    }
    return e;
}

/* The file keeps as many free pages as the messages since the last round have taken, since moving
 * pages only to grow again would wear the disk.  x->next counts the steps. */
static bool
shrink_file(struct store *s)
{
    struct eraser     *x = s->eraser;
    struct page_counts pages;
    uint64_t           gain_min = 1;
    if (!x->may_shrink || erase_count_pages(s, &pages) != ERR_OK || !pages.can_shrink)
        return false;
    if (x->next == 0) {
        x->spare_pages    = x->appended_bytes / STORE_PAGE_BYTES;
        x->appended_bytes = 0;
        gain_min          = SHRINK_PAGES_MIN + pages.all / SHRINK_PARTS;
    }
    if (pages.free >= x->spare_pages + gain_min) {
        x->next++;
        return run_transaction(s, release_pages) == ERR_OK;
    }
    if (x->next > 0) /* SQLite cuts the file at a complete checkpoint */
        tend_cut_wal(s);
    return false;
}

static bool
step_round(struct store *s)
{
    struct eraser *x = s->eraser;
    if (x->phase == ROUND_OVER && store_wants_erasing(s))
        enter(x, ROUND_LOG);
    /* Until the table of retained messages is complete, it cannot protect them. */
    if (s->standing_upto == s->standing_from && find_due_range(s))
        return run_transaction(s, visit_due_ranges) == ERR_OK;
    if (x->phase == ROUND_SHRINK && shrink_file(s))
        return true;
    x->may_shrink = false;
    enter(x, ROUND_OVER);
    return false;
}

/* A step does twice the work that has arrived since the last one, so that erasing keeps pace. */
static void
begin_step(struct store *s, struct wall now)
{
    struct eraser *x = s->eraser;
    if (s->lsn != x->step_lsn && x->step_lsn > 0)
        x->busy_steps = IDLE_STEPS;
    else if (x->busy_steps > 0)
        x->busy_steps--;
    uint64_t budget = (x->busy_steps == 0 ? BUDGET_IDLE : BUDGET_BUSY) + 2 * x->arrived_cost;
    x->budget       = budget < BUDGET_MAX ? budget : BUDGET_MAX;
    x->cost = x->arrived_cost = 0;
    x->step_lsn               = s->lsn;
    x->now                    = now;
    if (x->loaded_ms == INT64_MAX)
        x->loaded_ms = now.ms - s->ages.ahead_ms;
    agenda_trim(&x->log, s->lsn_first / RANGE_LSNS);
    if (x->ahead_ms == s->ages.ahead_ms && x->downtime_ms == s->ages.downtime.add_ms)
        return;
    x->ahead_ms    = s->ages.ahead_ms;
    x->downtime_ms = s->ages.downtime.add_ms;
    agenda_advance(&x->log);
    agenda_advance(&x->copies);
}

bool
store_erase(struct store *s, struct wall now)
{
    struct eraser *x = s->eraser;
    if (s->disk.is_corrupt || s->disk.is_read_only || (!s->is_loaded && load_state(s) != ERR_OK)) {
        x->keep_cost = 0;
        return false;
    }
    store_after_commit(s);
    begin_step(s, now);
    if (!x->is_pass_stalled && step_pass(s))
        return true;
    /* Each attempt to empty the WAL waits for the other program, so the next follows the round. */
    bool more          = s->is_loaded && step_round(s);
    x->is_pass_stalled = more && x->pass.progress.phase != DELETION_GONE;
    return more;
}
