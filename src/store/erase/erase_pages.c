/* erase_pages.c - gets rid of the file's free pages, or of their content.
 *
 * A new file has auto_vacuum = INCREMENTAL, so SQLite can move its last pages into the free ones
 * and cut it.  A file of an older release cannot do that until `hearsay compact` has converted it,
 * and that release left old rows in the unused parts of its pages.  After a deletion, the store
 * overwrites both with zeros, past SQLite.  This needs no journal and no disk space: while the WAL
 * is empty, every reader sees the file as it is, and only bytes that mean nothing are changed.
 * sqlite.org/fileformat.html, section 1.5, describes the list of free pages. */
#include "store/erase/eraser.h"

#include "base/big_endian.h"
#include "store/wal/store_wipe.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum {
    AUTO_VACUUM_INCREMENTAL = 2,
    WINDOW_PAGES            = 512, /* wiped in one step */
    FIRST_TRUNK_AT          = 32,  /* in the file's header */
    TRUNK_HEADER_BYTES      = 8,
    IN_USE                  = -1,
};

enum err
erase_count_pages(struct store *s, struct page_counts *pages)
{
    static const enum statement pragma[] = {SQL_PAGES, SQL_PAGES_FREE, SQL_AUTO_VACUUM};
    uint64_t                    value[3] = {0};
    enum err                    e        = ERR_OK;
    for (int i = 0; i < 3 && e == ERR_OK; i++)
        while (sql_next(s->db, s->sql[pragma[i]], &e))
            value[i] = sql_u64(s->sql[pragma[i]], 0);
    *pages = (struct page_counts){value[0], value[1], value[2] == AUTO_VACUUM_INCREMENTAL};
    return e;
}

enum err
erase_release_pages(struct store *s, uint64_t count)
{
    char text[sizeof "PRAGMA incremental_vacuum(18446744073709551615)"];
    snprintf(text, sizeof text, "PRAGMA incremental_vacuum(%llu)", (unsigned long long)count);
    return sql_exec(s->db, text);
}

struct window {
    sqlite3_file *file;
    uint64_t      first;
    int           used_bytes[WINDOW_PAGES]; /* at the front of a free page; or IN_USE */
    bool          is_changed;
};

static sqlite3_int64
offset_of(uint64_t number)
{
    return (sqlite3_int64)(number - 1) * STORE_PAGE_BYTES;
}

static int
read_page(const struct window *w, uint64_t number, uint8_t *page)
{
    return w->file->pMethods->xRead(w->file, page, STORE_PAGE_BYTES, offset_of(number));
}

/* Returns false if no free page can have this number. */
static bool
note_free(struct window *w, const struct page_counts *pages, uint64_t number, uint64_t used_bytes)
{
    if (number - w->first < WINDOW_PAGES)
        w->used_bytes[number - w->first] = (int)used_bytes;
    return number > 1 && number <= pages->all;
}

static int
find_free_pages(struct window *w, const struct page_counts *pages)
{
    uint8_t  page[STORE_PAGE_BYTES];
    uint64_t found = 0;
    int      rc    = read_page(w, 1, page);
    if (rc != SQLITE_OK)
        return rc;
    for (uint64_t trunk = be_get(page + FIRST_TRUNK_AT, 4); trunk != 0; trunk = be_get(page, 4)) {
        rc = read_page(w, trunk, page);
        if (rc != SQLITE_OK)
            return rc;
        uint64_t leaves = be_get(page + 4, 4), end = TRUNK_HEADER_BYTES + 4 * leaves;
        found += 1 + leaves;
        if (found > pages->free || end > STORE_PAGE_BYTES || !note_free(w, pages, trunk, end))
            return SQLITE_CORRUPT;
        for (size_t at = TRUNK_HEADER_BYTES; at < end; at += 4)
            if (!note_free(w, pages, be_get(page + at, 4), 0))
                return SQLITE_CORRUPT;
    }
    return found == pages->free ? SQLITE_OK : SQLITE_CORRUPT;
}

/* Writes no byte that is in use, since a power cut may garble the bytes that are being written.  So
 * unchanged bytes join a write only in a free page. */
static int
wipe_in_place(struct window *w, uint64_t number, uint64_t pages_max)
{
    uint8_t was[STORE_PAGE_BYTES], page[STORE_PAGE_BYTES];
    int     used = w->used_bytes[number - w->first];
    int     rc   = read_page(w, number, was);
    if (rc != SQLITE_OK)
        return rc;
    memcpy(page, was, sizeof page);
    if (used == IN_USE)
        wipe_page(page, number, pages_max);
    else
        memset(page + used, 0, sizeof page - (size_t)used);
    if (memcmp(page, was, sizeof page) == 0)
        return SQLITE_OK;
    w->is_changed = true;
    for (int from = 0; from < STORE_PAGE_BYTES && rc == SQLITE_OK; from++) {
        int end = from;
        while (end < STORE_PAGE_BYTES && (page[end] != was[end] || (used != IN_USE && end > from)))
            end++;
        if (end > from)
            rc = w->file->pMethods->xWrite(w->file, page + from, end - from,
                                           offset_of(number) + from);
        from = end;
    }
    return rc;
}

/* Returns BUSY if another program has written to the WAL since it was emptied. */
static enum err
wipe_window(struct store *s, uint64_t *next)
{
    struct window      w   = {.first = *next};
    sqlite3_file      *wal = NULL;
    sqlite3_int64      wal_bytes;
    struct page_counts pages;
    enum err           e = erase_count_pages(s, &pages);
    if (e != ERR_OK)
        return e;
    for (int i = 0; i < WINDOW_PAGES; i++)
        w.used_bytes[i] = IN_USE;
    CHECK(sqlite3_file_control(s->db, "main", SQLITE_FCNTL_FILE_POINTER, &w.file) == SQLITE_OK &&
          sqlite3_file_control(s->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) == SQLITE_OK);
    errno  = 0;
    int rc = wal->pMethods->xFileSize(wal, &wal_bytes);
    if (rc == SQLITE_OK && wal_bytes > 0)
        return ERR_BUSY;
    if (rc == SQLITE_OK)
        rc = find_free_pages(&w, &pages);
    for (; rc == SQLITE_OK && *next <= pages.all && *next < w.first + WINDOW_PAGES; ++*next)
        rc = wipe_in_place(&w, *next, pages.all + 1);
    if (rc == SQLITE_OK && w.is_changed)
        rc = w.file->pMethods->xSync(w.file, SQLITE_SYNC_NORMAL);
    return sql_failed(s->db, rc, "overwrite free pages");
}

/* The transaction writes nothing.  Its lock keeps other programs from using a free page. */
enum err
erase_wipe_pages(struct store *s, uint64_t *next)
{
    enum err e = sql_run(s->db, s->sql[SQL_BEGIN]);
    if (e != ERR_OK)
        return e;
    e = wipe_window(s, next);
    if (!sqlite3_get_autocommit(s->db))
        CHECK(sql_run(s->db, s->sql[SQL_ROLLBACK]) == ERR_OK || sqlite3_get_autocommit(s->db));
    return e;
}
