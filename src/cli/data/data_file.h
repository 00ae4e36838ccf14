/* data_file.h - opens, checks and copies a broker.db for `hearsay backup`, `restore` and `verify`.
 *
 * The store does the actual work (store/whole/whole.h).  This module adds what the three commands
 * have in common: it finds the file, shows progress on the terminal, and prints errors.  A function
 * that returns false has already printed the reason to standard error. */
#ifndef CLI_DATA_DATA_FILE_H
#define CLI_DATA_DATA_FILE_H

#include "cli/args/options.h"
#include "cli/data/new_file.h"
#include "cli/print/progress.h"
#include "store/whole/whole.h"

#include <limits.h>

#define DATA_FOLDER "hearsay-data/localhost-3000" /* the data folder with default options */

struct data_file {
    /* The name of the command, for error messages. */
    const char   *command;
    char          path[PATH_MAX]; /* the name that errors show */
    struct whole *whole;          /* the open database, or NULL */
    /* The result of the last check: counts of messages, topics and faults. */
    struct whole_report  found;
    struct bundle_report statistics; /* its faults are not in `found` */
    const char          *activity;   /* label of the progress line, such as "checking" */
    struct progress      progress;
    bool                 is_quiet;       /* suppresses the progress line */
    bool                 has_lost_rows;  /* damage may have kept statistics out of its last copy */
    bool                 omits_readings; /* set by the caller: its copies get only the rows */
};

/* How a layer takes part in backups.  A program without this table (cli/layers.h) refuses to open a
 * log that comes with statistics.  All texts are paths. */
struct layer_backups {
    /* Does the work of data_file_check_statistics(). */
    enum err (*check)(struct data_file *d, const char *path, bool is_backup,
                      void (*fault)(void *d, const char *line), struct buf *problem);
    /* Returns the size of the readings, which a backup with `omits_readings` leaves out. */
    uint64_t (*reading_bytes)(const char *statistics);
    /* Adds the statistics to a copy of the log, and sets from->has_lost_rows. */
    enum err (*pack)(struct data_file *from, const char *statistics, const struct new_file *to,
                     bool accept_damage, struct buf *problem);
    /* A backup with damage in the pages of its statistics is mended before SQLite opens it. */
    bool (*needs_mending)(const char *backup);
    enum err (*mend)(const char *backup, bool may_omit, struct buf *problem);
    /* These get the options of `hearsay restore`.  unpack() moves the statistics out of the copy,
     * into their own file. */
    void (*announce_replacement)(const struct options *o, const char *log, const char *backup);
    bool (*unpack)(const struct options *o, const struct new_file *to);
};

/* Initialises `d`, and opens a database for reading.  The database's broker may be running: each
 * check and each copy then reads a consistent snapshot of its own.  `given` is the path of the
 * file, or of a folder that contains a broker.db.  `command` is borrowed for as long as `d` is
 * used.  `is_quiet` suppresses the progress line, but not errors.  After success, call
 * data_file_close(); after a failure, there is nothing to close. */
bool data_file_open(struct data_file *d, const char *command, const char *given, bool is_quiet);
/* Writes the path of the statistics.db beside a broker.db, and returns true if that file exists. */
bool data_file_find_statistics(const char *log, char path[PATH_MAX]);
/* Closes the database, if it is open. d->found stays valid. */
void data_file_close(struct data_file *d);
/* Checks the whole database, which must be open, prints the first 100 faults to standard error, and
 * fills d->found.  It returns true even if there are faults, so look at d->found.faults, which
 * counts all of them.  False means that the file could not be read. */
bool data_file_check(struct data_file *d);
/* Checks the statistics in a statistics.db, or with `is_backup` those in a backup, whose pages are
 * checked already.  It fills d->statistics, and is otherwise like data_file_check(). */
bool data_file_check_statistics(struct data_file *d, const char *path, bool is_backup);
/* Estimates the size of a copy of the open database, with its statistics. */
uint64_t data_file_copy_bytes(const struct data_file *from);
/* Copies the open database `from` with its statistics, or standard input if `from` is NULL, into
 * the temporary file of `to`, and checks the copy.  `to` comes from new_file_open(), and must still
 * be empty.  Damage to the statistics.db beside `from` gives a warning, and does not stop the copy.
 *
 * The function uses `d` to open, check and close the copy, so the caller neither initialises nor
 * closes `d`, and must not pass the same struct as `from`.  After success, d->found holds the
 * result of the check.
 *
 * Returns false if the disk has too little free space, if copying fails, if the copy cannot be
 * opened or read, or if it has faults and `accept_damage` is false.  After success, the caller
 * gives the copy its final name with new_file_finish().  In either case, the caller still has to
 * close `from` and `to`. */
bool data_file_copy(struct data_file *d, struct data_file *from, struct new_file *to,
                    bool accept_damage);
/* Writes a summary of d->found into `text`, and returns `text`.  For example: "1234 messages in
 * 5 topics, from 2026-01-02 03:04:05 to 2026-01-03 04:05:06 UTC".  The times are left out if
 * there are no messages.  Call it after a successful data_file_check() or data_file_copy(). */
const char *data_file_describe(const struct data_file *d, char text[200]);

#endif
