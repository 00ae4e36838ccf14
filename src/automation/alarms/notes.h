/* notes.h - the facts about a topic that an alarm cannot recover from the topic's newest message.
 *
 * The newest message may be a reading that came late, or may lack the field that `silent` watches.
 * So the alarm notes the time of the reading that counts.  The notes are lines "note KEY TIME" in
 * its record, which is saved before each position (task.h).  A key is a hash, so a deleted topic
 * leaves no name behind.
 *
 * Lines "series KEY ..." describe the newest written points (old_points.h).  A release that does
 * not know these lines drops them when it saves the record, and the alarm then searches the log. */
#ifndef SERVER_AUTOMATION_NOTES_H
#define SERVER_AUTOMATION_NOTES_H

#include "automation/alarms/series.h"
#include "base/buf.h"
#include "base/map.h"

enum { NOTES_MAX = 1000, SERIES_NOTES_MAX = 500 };

struct note {
    uint64_t key;
    int64_t  ms;
    /* Only the notes of freshness.h have these numbers, which then follow TIME in the line. */
    uint64_t fresh_lamport;         /* of the last fresh value, or of a later sign of life */
    uint64_t value_lamport, own_ms; /* of the last fresh value */
    uint64_t failed_lamport;        /* of the last placeholder, such as "nan" */
    uint64_t fields_hash;           /* of the condition that has had these values */
};

/* A zeroed struct has none. */
struct notes {
    struct map by_key, series;
    bool       has_changed; /* since notes_write() */
    uint64_t   searched;    /* the line "searched HASH" names the last complete search (search.h) */
};

/* These return NULL and 0 if there is no such note. */
struct note *notes_find(const struct notes *all, uint64_t key);
int64_t      notes_get(const struct notes *all, uint64_t key);
/* A time of 0 removes the note.  Returns false if there are NOTES_MAX others. */
bool notes_set(struct notes *all, uint64_t key, int64_t ms);
/* Removes a note that may stay in the record until that is written for another reason. */
void notes_drop(struct notes *all, uint64_t key);
/* Returns NULL if there is no such note. */
const struct series *notes_find_series(const struct notes *all, uint64_t key);
/* NULL removes the note.  Does nothing if there are SERIES_NOTES_MAX others. */
void notes_set_series(struct notes *all, uint64_t key, const struct series *series,
                      uint32_t fields_hash);
/* Replaces all notes by those among the lines, except for those about other fields.  Without lines,
 * it frees all memory. */
void notes_read(struct notes *all, struct str lines, uint32_t fields_hash);
void notes_write(struct notes *all, struct buf *lines);

#endif
