#include "store/wal/store_meter.h"

#include <stddef.h>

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
on_sync(sqlite3_file *file, int flags)
{
    const struct metered_methods *m  = methods_of(file);
    int                           rc = m->uncounted->xSync(file, flags);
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
    *m             = (struct metered_methods){*file->pMethods, file->pMethods, meter};
    m->io.xWrite   = on_write;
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
