/* statistics_status.h - what a broker's statistics say about themselves. */
#ifndef SERIES_STATISTICS_STATUS_H
#define SERIES_STATISTICS_STATUS_H

#include "base/err.h"
#include "base/limits.h"
#include "history/series/summary.h"

/* Those of struct statistics_settings. */
struct statistics_limits {
    int64_t keep_ms, bytes_max, readings_ms;
    int64_t durations; /* of struct reading_rules */
};

static inline bool
statistics_limits_are_equal(struct statistics_limits a, struct statistics_limits b)
{
    return a.keep_ms == b.keep_ms && a.bytes_max == b.bytes_max && a.readings_ms == b.readings_ms &&
           a.durations == b.durations;
}

enum { OWNER_TEXT_BYTES = 128 };

enum readings_room {
    ROOM_ENOUGH,
    ROOM_SHORT,   /* the file can grow for less than a day, so old readings go before their time */
    ROOM_NONE,    /* rows fill the share of some owner, so even its new readings go */
    ROOM_CROWDED, /* the disk is nearly full, so a database's packed points are refused */
};

struct statistics_status {
    enum readings_room room;
    /* The filter of the owner that `room` and `readings_days` describe; empty if they hold for all.
     */
    char readings_topics[OWNER_TEXT_BYTES];

    char wide_topic[TOPIC_BYTES_MAX + 1]; /* of the last body with too many fields, or empty */

    enum err    failure;      /* OK, or why the statistics pause */
    bool        is_repairing; /* they apply a deletion, or copy the rows of a damaged file */
    uint64_t    series_count, file_bytes, block_bytes, damaged_blocks;
    uint64_t    disk_bytes;      /* the file with its free pages, and its WAL */
    uint64_t    readings_days;   /* for how long the limits will keep single readings */
    bool        is_rereading;    /* they build blocks from the log */
    bool        is_refilling;    /* as the settings last said, also before a restart */
    uint64_t    hole_messages;   /* ids for which a member is still to be asked */
    bool        lacks_messages;  /* neither the log nor a member has supplied some readings */
    uint64_t    skipped;         /* the part of the hole that `missed` gets if no member has it */
    uint64_t    missed;          /* messages that were gone before they were counted */
    uint64_t    refused;         /* readings that a limit has kept out since the start */
    uint64_t    too_wide;        /* the part of `refused` whose own body had too many fields */
    int64_t     counted_ms;      /* the time of the message that was counted last */
    struct span hole;            /* the times of the bare rows that peers may have; may be empty */
    uint64_t    hole_serial;     /* rises when the hole grows, and when changes are undone */
    struct span unsure;          /* the part of the hole in which it has missed messages */
    struct span outdated;        /* the times of the marks of history/store/outdated.h */
    uint64_t    outdated_hours;  /* their number; each series counts by itself */
    struct span unsent;          /* the times of imported rows that no peer has fetched yet */
    struct span damaged;         /* the times of damaged blocks whose readings are not back */
    uint32_t    kept_file_count; /* damaged files that could not be read completely */
    /* The limits in force, and those that replace them after `wait_ms` of running time. */
    struct statistics_limits limits, wanted;
    int64_t                  wait_ms;
    /* The version of the deletions that no crash can make the statistics forget, and that of the
     * deletions whose bytes have left the file. */
    uint64_t noted_deletions, erased_deletions;
    uint64_t stamp;        /* no reading has a higher Lamport time */
    uint64_t finished_lsn; /* they will not need the log up to here again, whatever crashes */
    uint64_t written_bytes, read_pages; /* since the start */
};

#endif
