/* store_tend.c - decides when the store makes checkpoints and does its housekeeping.
 *
 * Each transaction costs a sync, and each checkpoint writes the same few busy pages again.  So
 * housekeeping joins a commit if one comes within the sync interval, and checkpoints follow the
 * size of the WAL.  At a low rate, the WAL stays a little above 4 MiB and is overwritten in place.
 *
 * A "tend" is one call of store_tend(), and so about a second. */
#include "store/wal/store_room.h"
#include "store/records/store_record_table.h"
#include "store/topics/store_retained.h"

#include "base/trace.h"
#include "io/portable.h"
#include "store/store_turns.h"

#include <stdio.h>
#include <sys/stat.h>

enum {
    PAGES_QUIET       = 1024, /* 4 MiB of WAL: copied by store_tend() */
    PAGES_LONG        = 1536, /* 6 MiB: truncated when the store is idle */
    PAGES_BESIDE      = 4096, /* 16 MiB: copied beside commits, without waiting for that */
    PAGES_BUSY        = 8192, /* 32 MiB: copied between two commits, whatever waits */
    SLOW_SYNC_MS      = 1000,
    TENDS_TO_SNAPSHOT = 5,
    TOPICS_PER_TEND   = 10000, /* under heavy load, this many topics add one tend */
    TENDS_MORE_MAX    = 25,
    TRIM_SLOTS_MIN    = 32768, /* a smaller table of topics stands for too little memory */
    LSNS_TO_SNAPSHOT  = 100000,
    LSNS_TO_COUNT     = 300000, /* by then, commits write the topics' rows unasked */
    TENDS_LATE        = 2,      /* the commit of an interval may come so much later */
    FRAME_BYTES       = STORE_PAGE_BYTES + 24, /* in the WAL: a page and its header */
    LOCK_WAIT_MS      = 10000,     /* another program writes: rare, and better than failing */
    READER_WAIT_MS    = 25,        /* of another program */
    GROW_FROM         = 256 << 10, /* bytes of WAL in use: below, it grows by itself */
    GROW_MAX          = 256 << 10, /* bytes of zeros at once */
    GROW_STEP         = 64 << 10,
    GROW_COMMITS      = 4,                                 /* of the last one's size, at once */
    GROW_ROOM         = 4 << 20,                           /* of the disk; with less, no zeros */
    PINNED_WARN       = 2 * PAGES_BUSY * STORE_PAGE_BYTES, /* bytes of WAL that a reader holds */
};

void
store_set_sync_interval(struct store *s, uint64_t ms)
{
    s->join_tends = ms > 0 ? (uint32_t)(ms / 1000) + TENDS_LATE : 0;
}

/* On a nearly full disk, space matters more than wear. */
static bool
is_saving_writes(const struct store *s)
{
    return s->join_tends > 0 && s->disk.has_room && !s->disk.is_scarce;
}

static int
on_commit(void *ctx, sqlite3 *db, const char *name, int pages)
{
    struct store *s = ctx;
    (void)db;
    (void)name;
    if ((uint32_t)pages < s->wal_pages) { /* it began anew */
        s->wal_copied = s->wal_pages = 0;
        s->wal_next                  = PAGES_BUSY;
    }
    s->wal_last  = (uint32_t)pages - s->wal_pages;
    s->wal_pages = (uint32_t)pages;
    if (s->wal_pages > s->wal_peak)
        s->wal_peak = s->wal_pages;
    return SQLITE_OK;
}

void
tend_watch_wal(struct store *s)
{
    sqlite3_busy_timeout(s->db, LOCK_WAIT_MS);
    sqlite3_wal_hook(s->db, on_commit, s);
    /* A crash left frames behind: the hook speaks of them only at the next commit. */
    struct stat st;
    char        wal[4096];
    int         n = snprintf(wal, sizeof wal, "%s-wal", s->path);
    s->wal_pages = s->wal_copied = 0;
    s->wal_next                  = PAGES_BUSY;
    s->wal_warned                = 0;
    if (n > 0 && (size_t)n < sizeof wal && stat(wal, &st) == 0)
        s->wal_pages = (uint32_t)(st.st_size / FRAME_BYTES);
    s->wal_peak = s->wal_pages;
}

/* Pages behind the oldest reader's place cannot be copied, and so the WAL grows for as long
 * as it reads.  Our own reader is done within milliseconds. */
static void
watch_pinned(struct store *s, int pages, int copied)
{
    uint64_t pinned = pages > copied ? (uint64_t)(pages - copied) * FRAME_BYTES : 0;
    if (pinned < PINNED_WARN) {
        s->wal_warned = 0;
        return;
    }
    if (pinned < 2 * s->wal_warned)
        return;
    s->wal_warned = pinned;
    tracef(TRACE_WARN,
           "store: %s-wal holds %llu MiB and keeps growing while another program has a read "
           "transaction open: end it (a sqlite3 shell, a long SELECT?)",
           s->path, (unsigned long long)(pinned >> 20));
}

/* A reader in the way is not waited for, unless the WAL has grown long: it begins anew only
 * when all of it was copied and nobody reads it, and beside readers that take turns that
 * moment may never come by itself. */
static int
mode_of(const struct store *s)
{
    return s->wal_pages >= s->wal_next ? SQLITE_CHECKPOINT_RESTART : SQLITE_CHECKPOINT_PASSIVE;
}

/* A reader was in the way of a new beginning: mostly it is gone soon.  But each attempt waits
 * for it, and one that stays must not cost that again and again. */
static void
wait_less(struct store *s, bool was_busy)
{
    uint32_t pages = s->wal_patience > 0 ? 2 * s->wal_patience : PAGES_QUIET;
    if (pages > PAGES_BUSY || !was_busy)
        pages = PAGES_BUSY;
    s->wal_patience = was_busy ? pages : 0;
    s->wal_next     = s->wal_pages + pages;
}

static int
copy_wal(struct store *s, int mode, int *pages, int *copied)
{
    sqlite3_busy_timeout(s->db, mode == SQLITE_CHECKPOINT_PASSIVE ? 0 : READER_WAIT_MS);
    int rc = sqlite3_wal_checkpoint_v2(s->db, NULL, mode, pages, copied);
    sqlite3_busy_timeout(s->db, LOCK_WAIT_MS);
    return rc;
}

/* Our own readers let us in between two pages.  They go on while most of it is copied. */
static int
begin_anew(struct store *s, int mode, int *pages, int *copied)
{
    int rc = copy_wal(s, SQLITE_CHECKPOINT_PASSIVE, pages, copied);
    if (rc != SQLITE_OK && rc != SQLITE_BUSY)
        return rc;
    store_turns_begin_write(s->turns);
    rc = copy_wal(s, mode, pages, copied);
    store_turns_end(s->turns);
    return rc;
}

/* A failure costs nothing but room: all of it is in the WAL, and is tried again.  Returns
 * false if it failed, or if a reader was in the way. */
static bool
checkpoint(struct store *s, int mode)
{
    int pages = 0, copied = 0;
    copier_settle(s);
    int rc        = mode == SQLITE_CHECKPOINT_PASSIVE ? copy_wal(s, mode, &pages, &copied)
                                                      : begin_anew(s, mode, &pages, &copied);
    s->wal_copied = s->wal_pages; /* if it failed, the next attempt comes after as much again */
    s->wal_next   = s->wal_next > s->wal_pages ? s->wal_next : s->wal_pages + PAGES_BUSY;
    if (rc != SQLITE_OK && rc != SQLITE_BUSY) {
        enum err e = sql_failed(s->db, rc, "checkpoint");
        (void)e;
        return false;
    }
    if (mode == SQLITE_CHECKPOINT_RESTART)
        wait_less(s, rc == SQLITE_BUSY);
    watch_pinned(s, pages, copied);
    if (rc == SQLITE_OK && mode == SQLITE_CHECKPOINT_TRUNCATE)
        s->wal_pages = s->wal_copied = s->wal_peak = 0, s->wal_bytes = 0, s->wal_next = PAGES_BUSY;
    return rc == SQLITE_OK;
}

/* How much ahead of use.  The next commit's sync waits for these zeros too: as much as a few
 * commits need is not felt among them, all at once would be. */
static sqlite3_int64
ahead(const struct store *s)
{
    sqlite3_int64 bytes = (sqlite3_int64)s->wal_last * FRAME_BYTES * GROW_COMMITS;
    if (bytes < GROW_STEP)
        return GROW_STEP;
    return bytes < GROW_MAX ? bytes : GROW_MAX;
}

/* A sync after writing beyond a file's end also has to write the file's new length; that
 * takes twice as long as writing within it.  So under load the WAL is given zeros
 * ahead of use; to SQLite they are what is left of an older WAL.  For large commits, the zeros
 * would take longer than they save. */
static void
grow_wal(struct store *s)
{
    static const uint8_t zero[GROW_STEP];
    sqlite3_file        *wal = NULL;
    sqlite3_int64        end = 0, used = (sqlite3_int64)s->wal_pages * FRAME_BYTES;
    sqlite3_int64        next = (sqlite3_int64)s->wal_last * FRAME_BYTES;
    if (used < GROW_FROM || next > GROW_MAX / 2 || used + next <= s->wal_bytes ||
        !room_takes(s, GROW_ROOM))
        return;
    /* Without the lock, the zeros could replace frames that another program has just appended. */
    if (sqlite3_file_control(s->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK ||
        !wal || !wal->pMethods || !vfs_try_lock(s->db, VFS_WRITER_LOCK))
        return;
    int rc = wal->pMethods->xFileSize(wal, &end);
    if (end < used)
        end = used;
    s->wal_bytes = end > used + ahead(s) ? end : used + ahead(s);
    for (; rc == SQLITE_OK && end < s->wal_bytes; end += GROW_STEP)
        rc = wal->pMethods->xWrite(wal, zero, GROW_STEP, end); /* a commit will report a failure */
    vfs_unlock(s->db, VFS_WRITER_LOCK);
}

/* Where room is scarce the WAL does not stay as long as it once was. */
static void
shorten_wal(struct store *s, bool is_scarce)
{
    enum err e      = sql_exec(s->db, is_scarce ? "PRAGMA journal_size_limit = 4194304"
                                                : "PRAGMA journal_size_limit = -1");
    s->wal_is_short = is_scarce;
    s->wal_bytes    = 0;
    (void)e; /* then it stays long until nothing is published */
}

bool
tend_cut_wal(struct store *s)
{
    return checkpoint(s, SQLITE_CHECKPOINT_TRUNCATE);
}

static void
tend_under_load(struct store *s)
{
    bool is_scarce = s->disk.is_scarce;
    if (is_scarce != s->wal_is_short)
        shorten_wal(s, is_scarce);
    copier_keep_up(s);
    uint32_t uncopied = s->wal_pages - s->wal_copied;
    if (s->wal_pages >= s->wal_next || (is_scarce && uncopied >= PAGES_QUIET) ||
        (copier_has_copied(s) && (is_scarce || !copier_go_on(s))))
        checkpoint(s, mode_of(s));
    else if (uncopied >= PAGES_BESIDE)
        copier_begin(s);
    if (!is_scarce && (s->commits > 1 || !is_saving_writes(s))) /* one commit is no load */
        grow_wal(s);
}

void
store_after_commit(struct store *s)
{
    if (s->wal_is_untended)
        tend_under_load(s);
    s->wal_is_untended = false;
}

void
tend_after_step(struct store *s)
{
    if (s->disk.is_scarce || s->wal_pages >= 2 * PAGES_BUSY)
        tend_under_load(s);
}

/* Once there were more messages than topics, new messages mostly change rows that are dirty anyway.
 * So a busy broker with many topics writes its rows less often, unless it has ids to free. */
static uint32_t
tends_to_snapshot(const struct store *s, bool has_grown)
{
    uint32_t topics = s->topics.count - s->topics.free_count;
    uint32_t more   = topics / TOPICS_PER_TEND;
    if (!has_grown || s->topics.has_ended || s->lsn - s->topics.lsn <= topics)
        return TENDS_TO_SNAPSHOT;
    return TENDS_TO_SNAPSHOT + (more < TENDS_MORE_MAX ? more : TENDS_MORE_MAX);
}

static bool
has_unsaved_counts(const struct store *s)
{
    return s->is_loaded && !s->is_refusing &&
           (s->topics.lsn < s->lsn || s->topics.has_ended || s->topics.tally.is_running);
}

static bool
wants_snapshot(const struct store *s, bool has_grown)
{
    return has_unsaved_counts(s) &&
           (s->topics.tally.is_running || s->tends_waited >= tends_to_snapshot(s, has_grown) ||
            topics_are_due(s, LSNS_TO_SNAPSHOT));
}

enum err
tend_within_commit(struct store *s, uint64_t messages)
{
    bool joins = s->counts_are_due && messages > 0 && is_saving_writes(s) && !s->wants_reload;
    if (joins)
        s->counts_are_due = false;
    if ((joins || topics_are_due(s, LSNS_TO_COUNT)) && !tally_begin(s))
        return topics_write(s);
    return tally_step(s, messages);
}

static void
write_counts(struct store *s)
{
    enum err e      = topics_snapshot(s);
    s->tends_waited = 0;
    if (e != ERR_OK)
        tracef(TRACE_WARN, "store: topic counts were not written: %s", err_text(e));
}

/* A commit after a pause takes the counts along at once, since no other commit may follow it. */
static void
tend_counts(struct store *s, bool has_grown)
{
    s->tends_waited   = has_unsaved_counts(s) ? s->tends_waited + 1 : 0;
    s->counts_are_due = !has_grown;
    if (!wants_snapshot(s, has_grown) || (has_grown && tally_begin(s)))
        return;
    s->counts_are_due = true;
    if (is_saving_writes(s) && (has_grown || s->tends_waited < s->join_tends))
        return;
    write_counts(s);
}

static void
tend_time(struct store *s)
{
    s->time_waited = time_is_unsaved(s) ? s->time_waited + 1 : 0;
    if (!is_saving_writes(s) || s->time_waited >= s->join_tends)
        time_tend(s, false);
}

/* The server trims the heap only in a second without commits, which a busy broker may never have.
 */
static void
release_ended_topics(struct store *s)
{
    size_t slots = s->topics.by_name.table.cap;
    map_shrink(&s->topics.by_name);
    if (slots >= TRIM_SLOTS_MIN && s->topics.by_name.table.cap < slots)
        portable_trim_heap();
}

static bool
wants_truncation(const struct store *s)
{
    return is_saving_writes(s) ? s->wal_peak >= PAGES_LONG : s->wal_pages > 0;
}

/* A checkpoint makes the next commit wait for three to five further syncs.  So a slow disk gets one
 * only when commits have paused, or when the WAL is much longer: see tend_under_load(). */
static bool
wants_quiet_checkpoint(const struct store *s, bool is_idle)
{
    return s->wal_pages - s->wal_copied >= PAGES_QUIET &&
           (is_idle || s->sync.last_ms < SLOW_SYNC_MS);
}

bool
store_tend(struct store *s, bool idle)
{
    bool is_idle = idle && s->commits == 0, has_grown = s->lsn != s->lsn_tended;
    s->lsn_tended = s->lsn;
    s->commits    = 0;
    tend_counts(s, has_grown);
    release_ended_topics(s);
    tend_time(s);
    retained_msgs_tick(s);
    record_table_tick(s);
    if (is_idle && wants_truncation(s)) {
        /* Outside the WAL, no checksum protects a lagging head (store_lagging_heads.h). */
        if (s->streams.dirty_count > 0 && has_unsaved_counts(s))
            write_counts(s);
        checkpoint(s, SQLITE_CHECKPOINT_TRUNCATE);
    } else if (copier_has_copied(s)) {
        checkpoint(s, mode_of(s));
    } else if (wants_quiet_checkpoint(s, is_idle)) {
        if (s->disk.is_scarce || s->wal_pages >= s->wal_next || !copier_begin(s))
            checkpoint(s, mode_of(s));
    }
    if (is_idle) {
        sqlite3_db_release_memory(s->db);
        buf_clear_free(&s->scratch);
        gather_trim(&s->gather);
    }
    return store_is_tidy(s);
}

bool
store_is_tidy(const struct store *s)
{
    if (wants_truncation(s) || s->topics.has_ended || s->topics.tally.is_running)
        return false;
    return !is_saving_writes(s) || (s->wal_pages - s->wal_copied < PAGES_QUIET &&
                                    !has_unsaved_counts(s) && !time_is_unsaved(s));
}

void
tend_close(struct store *s)
{
    time_tend(s, true);
    if (!s->is_loaded || s->is_refusing || (s->topics.lsn >= s->lsn && !s->topics.tally.has_rows))
        return;
    enum err e = topics_snapshot(s);
    (void)e; /* the next start counts from the last one */
}
