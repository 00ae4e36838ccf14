/* disk.c - the faults of disks, and the checker's look at a database. */
#include "sim/whole/world_private.h"

#include "base/hash.h"
#include "core/types/types_record.h"
#include "sim/whole/os/fs.h"
#include "sim/whole/os/os.h"

#include <sqlite3.h>
#include <stdio.h>

enum { NEARLY_FULL_BYTES = 20 << 20 }; /* less than the default of disk-reserve */

#define DATABASE "/data/broker.db"
#define STATISTICS "/data/statistics.db"

static struct {
    struct fs *fs;
    uint64_t   made_ms;
} backups[WORLD_BROKERS_MAX];

/* The new disk has the files of `contents`, and the troubles of the old one. */
static void
replace_files(uint32_t broker, const struct fs *contents)
{
    struct machine *m = os_machine(broker);
    CHECK(!m->process);
    m->fs->names = m->fs->synced_names = contents->names;
}

void
disk_erase(uint32_t broker)
{
    replace_files(broker, fs_new());
    incident_begin(INCIDENT_EMPTY_DISK, broker, broker, 0);
    incident_begin(INCIDENT_LOST_STATISTICS, broker, broker, 0);
}

void
disk_back_up(uint32_t broker)
{
    backups[broker].fs      = fs_copy(os_machine(broker)->fs);
    backups[broker].made_ms = world_now_ms();
    world_trace("== backup of %c", world_letter(broker));
}

void
disk_restore(uint32_t broker, uint32_t from_backup_of)
{
    const struct fs *backup = backups[from_backup_of].fs;
    replace_files(broker, backup ? fs_copy(backup) : fs_new());
    incident_begin(INCIDENT_OLD_DISK, broker, from_backup_of,
                   (int64_t)backups[from_backup_of].made_ms);
    incident_begin(INCIDENT_LOST_STATISTICS, broker, broker, 0);
}

/* Without a backup, the database is only removed. */
static void
replace_database(uint32_t broker, enum disk_file file, const struct fs *backup)
{
    static const char *const paths[][2] = {[DISK_LOG]        = {DATABASE, DATABASE "-wal"},
                                           [DISK_STATISTICS] = {STATISTICS, STATISTICS "-wal"}};
    struct fs               *fs         = os_machine(broker)->fs;
    for (size_t i = 0; i < 2; i++) {
        const struct fs_file *old = backup ? fs_find(backup, paths[file][i]) : NULL;
        fs_remove(fs, paths[file][i]);
        if (old)
            fs_put(fs, paths[file][i], buf_str(&old->bytes));
    }
    replace_files(broker, fs);
    if (file == DISK_STATISTICS)
        incident_begin(INCIDENT_LOST_STATISTICS, broker, broker, 0);
    else if (backup)
        incident_begin(INCIDENT_OLD_DISK, broker, broker, (int64_t)backups[broker].made_ms);
    else
        incident_begin(INCIDENT_EMPTY_DISK, broker, broker, 0);
}

void
disk_erase_file(uint32_t broker, enum disk_file file)
{
    replace_database(broker, file, NULL);
}

void
disk_restore_file(uint32_t broker, enum disk_file file)
{
    replace_database(broker, file, backups[broker].fs);
}

void
disk_set_full(uint32_t broker, bool is_full)
{
    struct fs *fs = os_machine(broker)->fs;
    incident_end(INCIDENT_FULL_DISK, broker, broker);
    fs->free_bytes =
        is_full ? world_vary(STREAM_DISKS, 0, 0, 1) * NEARLY_FULL_BYTES : FS_ROOMY_BYTES;
    if (is_full)
        incident_begin(INCIDENT_FULL_DISK, broker, broker, 0);
}

void
disk_set_failing(uint32_t broker, uint32_t percent)
{
    incident_end(INCIDENT_FAILING_DISK, broker, broker);
    os_machine(broker)->fs->failing_percent = percent;
    if (percent > 0)
        incident_begin(INCIDENT_FAILING_DISK, broker, broker, percent);
}

void
disk_set_hanging(uint32_t broker, bool is_hanging)
{
    struct machine *m = os_machine(broker);
    incident_end(INCIDENT_HUNG_DISK, broker, broker);
    m->fs->is_hanging = is_hanging;
    if (is_hanging)
        incident_begin(INCIDENT_HUNG_DISK, broker, broker, 0);
    else if (m->process)
        threads_wake(m->process, m->fs);
}

void
disk_set_slow(uint32_t broker, uint32_t before_ms, uint32_t after_ms)
{
    struct fs *fs = os_machine(broker)->fs;
    incident_end(INCIDENT_SLOW_DISK, broker, broker);
    fs->slow_before_ms = before_ms;
    fs->slow_after_ms  = after_ms;
    if (before_ms + after_ms > 0)
        incident_begin(INCIDENT_SLOW_DISK, broker, broker, before_ms + after_ms);
}

static struct str
get_contents(const struct fs_file *f)
{
    return f ? buf_str(&f->bytes) : STR("");
}

/* Frees the contents of the previous copy, since a run may make hundreds. */
static void
replace_copy(struct fs_file **copy, const char *path, const struct fs_file *original)
{
    if (*copy) {
        CHECK((*copy)->sharing.reader_count == 0);
        buf_fini(&(*copy)->bytes);
        buf_fini(&(*copy)->undo);
    }
    fs_put(fs_current(), path, get_contents(original));
    *copy = fs_find(fs_current(), path);
}

/* Opening costs more than most queries, so the last copy stays open while it is up to date. */
static sqlite3 *
open_copy(uint32_t broker, const char *name, const char *wal_name)
{
    static struct fs_file *copy, *wal_copy;
    static sqlite3        *db;
    const struct fs_file  *file = fs_find(os_machine(broker)->fs, name);
    const struct fs_file  *wal  = fs_find(os_machine(broker)->fs, wal_name);
    if (!file)
        return NULL;
    if (db && str_eq(get_contents(wal), get_contents(wal_copy)) &&
        str_eq(get_contents(file), get_contents(copy)))
        return db;
    CHECK(sqlite3_close(db) == SQLITE_OK);
    replace_copy(&copy, "/copy", file);
    replace_copy(&wal_copy, "/copy-wal", wal);
    CHECK(sqlite3_open_v2("/copy", &db, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK);
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    sqlite3_exec(db, "PRAGMA temp_store = MEMORY", NULL, NULL, NULL);
    return db;
}

struct sqlite3 *
disk_open_database(uint32_t broker)
{
    return open_copy(broker, DATABASE, DATABASE "-wal");
}

struct sqlite3 *
disk_open_statistics(uint32_t broker)
{
    return open_copy(broker, STATISTICS, STATISTICS "-wal");
}

uint64_t
disk_checksum(uint32_t broker)
{
    const struct fs_file *file = fs_find(os_machine(broker)->fs, DATABASE);
    const struct fs_file *wal  = fs_find(os_machine(broker)->fs, DATABASE "-wal");
    return (file ? hash64(buf_str(&file->bytes)) : 0) ^ (wal ? hash64(buf_str(&wal->bytes)) : 0);
}

static bool
has_text(uint32_t broker, const char *name, const char *text)
{
    const struct fs_file *file = fs_find(os_machine(broker)->fs, name);
    return file && file->bytes.n > 0 && memmem(file->bytes.p, file->bytes.n, text, strlen(text));
}

bool
disk_has_text(uint32_t broker, const char *text)
{
    return has_text(broker, DATABASE, text) || has_text(broker, DATABASE "-wal", text);
}

bool
disk_statistics_have_text(uint32_t broker, const char *text)
{
    return has_text(broker, STATISTICS, text) || has_text(broker, STATISTICS "-wal", text);
}

/* Flips the last bit of each occurrence of `row`.  Returns whether there was one. */
static bool
flip_in_file(struct fs_file *f, struct str row)
{
    bool has_flipped = false;
    for (uint8_t *at; f && f->bytes.n > 0 && (at = memmem(f->bytes.p, f->bytes.n, row.p, row.n));) {
        at[row.n - 1] ^= 1;
        has_flipped = true;
    }
    return has_flipped;
}

/* The bit flips in broker.db itself.  A flip in the WAL would break its checksums, and so cut off
 * all later commits, which is the fault of an old disk. */
void
disk_flip_bit_in(uint32_t broker, const char *topics)
{
    static const char query[] =
        "SELECT CAST(digest || ifnull(headers, '') || body AS BLOB),"
        " ifnull((SELECT name FROM topics WHERE id = messages.topic), '') AS name, body"
        " FROM messages WHERE length(body) BETWEEN 1 AND 1000 AND name GLOB ?2"
        " ORDER BY (lsn * ?1) % 1009 LIMIT 20";
    struct machine *m    = os_machine(broker);
    sqlite3        *db   = disk_open_database(broker);
    sqlite3_stmt   *rows = NULL;
    CHECK(!m->process);
    if (db && sqlite3_prepare_v2(db, query, -1, &rows, NULL) == SQLITE_OK) {
        sqlite3_bind_int(rows, 1, (int)world_draw(STREAM_DISKS, 1, 1008));
        sqlite3_bind_text(rows, 2, topics, -1, SQLITE_STATIC);
    }
    while (rows && sqlite3_step(rows) == SQLITE_ROW) {
        struct str row = {.p = sqlite3_column_blob(rows, 0)};
        row.n          = (size_t)sqlite3_column_bytes(rows, 0);
        if (row.n > 0 && flip_in_file(fs_find(m->fs, DATABASE), row)) {
            incident_note_flip(broker, (const char *)sqlite3_column_text(rows, 1),
                               (const char *)sqlite3_column_text(rows, 2));
            break;
        }
    }
    sqlite3_finalize(rows);
}

void
disk_flip_bit(uint32_t broker)
{
    disk_flip_bit_in(broker, "*");
}

static void
rewrite_record(uint32_t broker, const char *text, const char *body, bool has_valid_hash)
{
    static const char find[] = "SELECT key, stream, seq, lamport, wall_ms FROM promises"
                               " WHERE instr(CAST(body AS TEXT), ?1)";
    static const char put[]  = "UPDATE promises SET body = ?2, hash = ?3"
                               " WHERE instr(CAST(body AS TEXT), ?1)";
    struct machine   *m      = os_machine(broker);
    sqlite3          *db     = disk_open_database(broker);
    sqlite3_stmt     *q;
    CHECK(!m->process && db && sqlite3_prepare_v2(db, find, -1, &q, NULL) == SQLITE_OK);
    sqlite3_bind_text(q, 1, text, -1, SQLITE_STATIC);
    CHECK(sqlite3_step(q) == SQLITE_ROW);
    const struct record r = {
        .key     = str_of((const char *)sqlite3_column_text(q, 0)),
        .mark    = {(uint64_t)sqlite3_column_int64(q, 1), (uint64_t)sqlite3_column_int64(q, 2)},
        .lamport = (uint64_t)sqlite3_column_int64(q, 3),
        .wall    = {sqlite3_column_int64(q, 4)},
        .body    = str_of(body)};
    uint64_t hash = has_valid_hash ? record_hash(&r) : 0;
    sqlite3_finalize(q);

    CHECK(sqlite3_prepare_v2(db, put, -1, &q, NULL) == SQLITE_OK);
    sqlite3_bind_text(q, 1, text, -1, SQLITE_STATIC);
    sqlite3_bind_blob(q, 2, body, (int)r.body.n, SQLITE_STATIC);
    sqlite3_bind_int64(q, 3, (int64_t)hash);
    CHECK(sqlite3_step(q) == SQLITE_DONE && sqlite3_changes(db) == 1);
    sqlite3_finalize(q);
    CHECK(sqlite3_exec(db, "PRAGMA wal_checkpoint(TRUNCATE)", NULL, NULL, NULL) == SQLITE_OK);
    const struct fs_file *copy = fs_find(fs_current(), sqlite3_db_filename(db, "main"));
    fs_put(m->fs, DATABASE, buf_str(&copy->bytes));
    fs_put(m->fs, DATABASE "-wal", STR(""));
}

void
disk_forge_record(uint32_t broker, const char *text, const char *body)
{
    rewrite_record(broker, text, body, true);
}

void
disk_damage_record(uint32_t broker, const char *text)
{
    rewrite_record(broker, text, "damaged", false);
}
