#include "store/wal/store_meter.h"

#include "store/wal/store_wipe.h"

#include <stddef.h>
#include <string.h>

enum { GROWTH_PAGES_MAX = 1 << 22 }; /* far more than one commit adds */

static const struct metered_methods *
methods_of(const sqlite3_file *file)
{
    return (const struct metered_methods *)file->pMethods;
}

static int
on_write(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset)
{
    const struct metered_methods *m  = methods_of(file);
    int                           rc = m->uncounted->xWrite(file, bytes, count, offset);
    if (rc == SQLITE_OK)
        m->meter->bytes += (uint64_t)count;
    return rc;
}

static int
on_write_page(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset)
{
    uint8_t page[WIPE_PAGE_BYTES];
    if (count != WIPE_PAGE_BYTES || offset % WIPE_PAGE_BYTES != 0)
        return on_write(file, bytes, count, offset);
    memcpy(page, bytes, sizeof page);
    wipe_page(page, (uint64_t)offset / WIPE_PAGE_BYTES + 1,
              methods_of(file)->meter->pages + GROWTH_PAGES_MAX);
    return on_write(file, page, count, offset);
}

void
meter_note_size(struct meter *meter, uint64_t bytes)
{
    if (bytes / WIPE_PAGE_BYTES > meter->pages)
        meter->pages = bytes / WIPE_PAGE_BYTES;
}

static int
on_sync(sqlite3_file *file, int flags)
{
    const struct metered_methods *m = methods_of(file);
    if (m->sync) {
        wal_sync_now(m->sync);
        return SQLITE_OK;
    }
    int rc = m->uncounted->xSync(file, flags);
    if (rc == SQLITE_OK)
        m->meter->syncs++;
    return rc;
}

/* `control` is the file control that returns the file. */
static void
attach_file(struct meter *meter, sqlite3 *db, int control, struct metered_methods *m)
{
    sqlite3_file *file = NULL;
    if (sqlite3_file_control(db, "main", control, &file) != SQLITE_OK || !file || !file->pMethods)
        return;
    *m             = (struct metered_methods){*file->pMethods, file->pMethods, meter, NULL};
    m->io.xWrite   = control == SQLITE_FCNTL_FILE_POINTER ? on_write_page : on_write;
    m->io.xSync    = on_sync;
    file->pMethods = &m->io;
}

void
meter_attach(struct meter *meter, sqlite3 *db, struct metered_files *files)
{
    attach_file(meter, db, SQLITE_FCNTL_FILE_POINTER, &files->main);
    attach_file(meter, db, SQLITE_FCNTL_JOURNAL_POINTER, &files->wal);
}

struct metered_methods
meter_copy_methods(const sqlite3_file *file)
{
    if (file->pMethods->xSync == on_sync)
        return *methods_of(file);
    return (struct metered_methods){.io = *file->pMethods};
}
