/* backups.c - the part that the statistics take in backup, restore, verify and compact. */
#include "cli/data/data_file.h"
#include "history/store/bundle.h"
#include "history/store/outline.h"

#include <stdio.h>

static enum err
check_statistics(struct data_file *d, const char *path, bool is_backup,
                 void (*fault)(void *d, const char *line), struct buf *problem)
{
    return bundle_check(path, is_backup ? BUNDLE_BLOCKS : BUNDLE_PAGES, fault, d, &d->statistics,
                        problem);
}

static void
ignore_fault(void *ctx, const char *line)
{
    (void)ctx, (void)line;
}

/* Damaged statistics are left out, because the log is most in need of a copy on a failing disk. */
static enum err
add_statistics(struct data_file *from, const char *statistics, const struct new_file *to,
               bool accept_damage, struct buf *problem)
{
    struct bundle_report found = {0};
    enum err e = from->omits_readings ? ERR_OK : bundle_pack(statistics, to->temp, problem);
    bool     has_lost_blocks = e == ERR_CORRUPT;
    if (from->omits_readings || has_lost_blocks) {
        buf_reset(problem);
        e = bundle_pack_rows(statistics, to->temp, problem);
    }
    if (e == ERR_OK)
        e = bundle_check(to->temp, BUNDLE_ROWS, ignore_fault, NULL, &found, problem);
    bool is_left_out = e == ERR_CORRUPT || (found.faults > 0 && !accept_damage);
    if (is_left_out)
        e = bundle_unpack(to->temp, statistics, false, problem);
    from->has_lost_rows =
        is_left_out || has_lost_blocks || found.faults > 0 || bundle_may_lack_rows(statistics);
    progress_clear(&from->progress);
    if (from->omits_readings && outline_has_packed_writes(to->temp))
        fprintf(stderr,
                "hearsay %s: warning: with --no-readings, the copy lacks the points of databases "
                "with messages = no, and has only their sums\n",
                to->command);
    if (from->has_lost_rows)
        fprintf(stderr,
                "hearsay %s: warning: '%s' %s. Keep your earlier backups, and check the disk\n",
                to->command, statistics,
                is_left_out       ? "is damaged, so the copy has the log, but no statistics"
                : has_lost_blocks ? "is damaged, so the copy has its sums, but no single readings"
                                  : "was damaged, so the statistics in the copy may lack rows");
    return e;
}

/* Says which history the statistics of the backup replace, or would replace with --force. */
static void
announce_replacement(const struct options *o, const char *log, const char *backup)
{
    char path[PATH_MAX], present[OUTLINE_BYTES], restored[OUTLINE_BYTES];
    if (options_flag(o, "quiet") || !data_file_find_statistics(log, path) ||
        !outline_describe(backup, restored))
        return;
    (void)outline_describe(path, present);
    fprintf(
        stderr,
        "hearsay restore: --force %s the broker's statistics (%s) with those of the backup (%s)\n",
        options_flag(o, "force") ? "replaces" : "would replace", present, restored);
}

/* Statistics that have outlived their log are newer than the backup's, so only --force replaces
 * them.  They also stay if the backup has none. */
static bool
unpack_statistics(const struct options *o, const struct new_file *to)
{
    char       path[PATH_MAX];
    struct buf problem = {0};
    bool       stays   = data_file_find_statistics(to->path, path) && !options_flag(o, "force");
    announce_replacement(o, to->path, to->temp);
    enum err e = bundle_unpack(to->temp, path, !stays, &problem);
    if (e != ERR_OK)
        fprintf(stderr, "hearsay restore: %.*s\n", STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
    return e == ERR_OK;
}

const struct layer_backups history_backups = {
    .check                = check_statistics,
    .reading_bytes        = bundle_block_bytes,
    .pack                 = add_statistics,
    .needs_mending        = bundle_needs_mending,
    .mend                 = bundle_mend,
    .announce_replacement = announce_replacement,
    .unpack               = unpack_statistics,
};
