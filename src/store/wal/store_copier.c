/* store_copier.c - a thread that copies the WAL into broker.db while commits go on.
 *
 * A checkpoint of a few MiB takes tens of milliseconds, mostly for the sync, and no publish should
 * wait for that.  But SQLite restarts the WAL only when all of it has been copied, and commits keep
 * adding to it.  So the copier works in rounds, each shorter than the one before, and the store's
 * thread copies the small rest between two commits: see tend_under_load().
 *
 *     IDLE -> COPYING     the store's thread asks for a round
 *     COPYING -> COPIED   all earlier commits are in the file, or a reader was in the way
 *     COPIED -> COPYING   much was committed during the round, so another one follows
 *     COPIED -> IDLE      the store's thread is about to copy the rest
 *
 * The copier writes in pieces, with pauses (store_pace.h).  The more the WAL has grown since the
 * first round began, the larger the pieces are, because under a heavy load the copier has to finish
 * before the WAL is full.  It makes no pauses while the store's thread waits for it.
 *
 * After a start, the store's thread makes the first checkpoint. */
#include "store/wal/store_room.h"

#include "base/check.h"
#include "base/mem.h"

#include <fcntl.h>
#include <signal.h>

enum {
    ROUNDS_MAX      = 4,
    PAGES_FEW       = 64, /* the store's thread copies this many, plus one commit, in no time */
    PIECE_BYTES_MIN = 64 << 10,
    PIECE_PARTS     = 8, /* a piece grows by an eighth of the WAL's growth */
};

enum copier_state { COPIER_IDLE, COPIER_COPYING, COPIER_COPIED, COPIER_STOPPING };

struct copier {
    pthread_t       thread;
    pthread_mutex_t lock;
    pthread_cond_t  changed;
    _Atomic int     state; /* enum copier_state; changed under the lock */
    sqlite3        *db;
    struct pace     pace;
    uint32_t        rounds; /* since the copier was last idle */
    uint32_t        began;  /* frames in the WAL when the first round began */
    uint32_t        seen;   /* COPIED: frames in the WAL during the last round */
};

static void
enter(struct copier *c, enum copier_state next)
{
    pthread_mutex_lock(&c->lock);
    c->state = next;
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->lock);
}

static void
wait_while(struct copier *c, enum copier_state state)
{
    pthread_mutex_lock(&c->lock);
    while (c->state == (int)state)
        pthread_cond_wait(&c->changed, &c->lock);
    pthread_mutex_unlock(&c->lock);
}

static void
wait_for_copy(struct copier *c)
{
    c->pace.piece_bytes = PACE_NO_PAUSE;
    wait_while(c, COPIER_COPYING);
}

/* Returns COPIER_COPYING or COPIER_STOPPING. */
static enum copier_state
wait_for_request(struct copier *c)
{
    pthread_mutex_lock(&c->lock);
    while (c->state == COPIER_IDLE || c->state == COPIER_COPIED)
        pthread_cond_wait(&c->changed, &c->lock);
    enum copier_state asked = (enum copier_state)c->state;
    pthread_mutex_unlock(&c->lock);
    return asked;
}

/* SQLite syncs the file only if nothing was committed during the checkpoint.  Without this sync,
 * the store's thread would later wait for the disk to write everything that the copier has
 * copied. */
static int
sync_file(sqlite3 *db)
{
    sqlite3_file *file = NULL;
    int           rc   = sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    return rc == SQLITE_OK ? file->pMethods->xSync(file, SQLITE_SYNC_NORMAL) : rc;
}

/* A failed round does no harm: the store's thread copies more.  A failed sync ends the process. */
static void *
run_copier(void *arg)
{
    struct copier *c = arg;
    while (wait_for_request(c) == COPIER_COPYING) {
        int seen = -1;
        int rc   = sqlite3_wal_checkpoint_v2(c->db, NULL, SQLITE_CHECKPOINT_PASSIVE, &seen, NULL);
        if (rc == SQLITE_OK)
            rc = sync_file(c->db);
        c->seen = rc == SQLITE_OK && seen >= 0 ? (uint32_t)seen : UINT32_MAX;
        if (rc != SQLITE_OK && rc != SQLITE_BUSY) {
            enum err e = sql_failed(c->db, rc, "checkpoint");
            (void)e;
        }
        enter(c, COPIER_COPIED);
    }
    return NULL;
}

/* The new thread blocks all signals, which only the loop's thread handles. */
static void
start_thread(struct copier *c)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    CHECK(pthread_create(&c->thread, NULL, run_copier, c) == 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_setname_np(c->thread, "copier");
}

void
store_copy_beside(struct store *s, store_sleep *sleep_us)
{
    struct copier *c  = mem_new(sizeof *c);
    int            rc = vfs_open(s->path, &c->db);
    enum err       e  = rc == SQLITE_OK ? ERR_OK : sql_failed(c->db, rc, "open for copying");
    if (e == ERR_OK) {
        sqlite3_extended_result_codes(c->db, 1);
        /* The last PRAGMA reads the file; until then, the connection does not know of the WAL. */
        e = sql_exec(c->db, "PRAGMA synchronous = FULL; PRAGMA wal_autocheckpoint = 0;"
                            "PRAGMA mmap_size = 0; PRAGMA cache_size = 0;"
                            "PRAGMA schema_version");
    }
    if (e != ERR_OK) { /* without a copier, the store's thread makes all checkpoints */
        sqlite3_close(c->db);
        mem_free(c);
        return;
    }
    /* Closing any descriptor of the file drops SQLite's locks, so close_db() closes it last. */
    s->file_fd = open(s->path, O_RDONLY | O_CLOEXEC);
    c->pace = (struct pace){.fd = s->file_fd, .sleep_us = sleep_us, .piece_bytes = PACE_NO_PAUSE};
    vfs_attach(c->db,
               &(struct vfs_helpers){.meter = &s->meter, .pace = s->file_fd > 0 ? &c->pace : NULL});
    pthread_mutex_init(&c->lock, NULL);
    pthread_cond_init(&c->changed, NULL);
    c->state = COPIER_COPIED;
    c->seen  = UINT32_MAX;
    start_thread(c);
    s->copier = c;
}

void
copier_end(struct store *s)
{
    struct copier *c = s->copier;
    if (!c)
        return;
    wait_for_copy(c);
    enter(c, COPIER_STOPPING);
    pthread_join(c->thread, NULL);
    sqlite3_close(c->db);
    pthread_mutex_destroy(&c->lock);
    pthread_cond_destroy(&c->changed);
    mem_free(c);
    s->copier = NULL;
}

void
copier_keep_up(struct store *s)
{
    struct copier *c = s->copier;
    if (!c)
        return;
    uint64_t ahead      = s->wal_pages > c->began ? s->wal_pages - c->began : 0;
    c->pace.piece_bytes = PIECE_BYTES_MIN + ahead * STORE_PAGE_BYTES / PIECE_PARTS;
}

bool
copier_begin(struct store *s)
{
    if (!s->copier)
        return false;
    if (s->copier->state != COPIER_IDLE)
        return true;
    s->copier->rounds = 1;
    s->copier->began  = s->wal_pages;
    copier_keep_up(s);
    enter(s->copier, COPIER_COPYING);
    return true;
}

bool
copier_go_on(struct store *s)
{
    struct copier *c = s->copier;
    CHECK(copier_has_copied(s));
    if (c->rounds >= ROUNDS_MAX || s->wal_pages < c->seen ||
        s->wal_pages - c->seen <= PAGES_FEW + s->wal_last)
        return false;
    c->rounds++;
    enter(c, COPIER_COPYING);
    return true;
}

bool
copier_has_copied(const struct store *s)
{
    return s->copier && s->copier->state == COPIER_COPIED;
}

void
copier_wait(const struct store *s)
{
    if (s->copier)
        wait_for_copy(s->copier);
}

void
copier_settle(struct store *s)
{
    if (!s->copier || s->copier->state == COPIER_IDLE)
        return;
    wait_for_copy(s->copier);
    enter(s->copier, COPIER_IDLE);
}
