/* agenda.h - remembers, for each of a run of numbered ranges of rows, when it next has work.
 *
 * An agenda is only a hint.  A visit judges each row anew, so a time that is too early costs a
 * read, and a time that is too late delays the erasing. */
#ifndef STORE_ERASE_AGENDA_H
#define STORE_ERASE_AGENDA_H

#include <stdint.h>

/* Values in place of a time in milliseconds. */
#define AGENDA_UNSEEN INT64_MIN /* due, and its rows have not been read since they were loaded */
#define AGENDA_NOW (INT64_MIN + 1)
#define AGENDA_WAITING (INT64_MAX - 1) /* has rows that a newer message will make due */
#define AGENDA_NEVER INT64_MAX

enum { AGENDA_RANGES_MAX = 1 << 22 }; /* further ranges are not noted */

/* A zeroed struct is an empty agenda. */
struct agenda {
    uint64_t first; /* the range of due[0] */
    uint32_t count, cap;
    int64_t *due;
};

/* Frees the memory, and leaves an empty agenda that begins at the range `first`. */
void agenda_reset(struct agenda *a, uint64_t first);
/* Forgets the ranges below `first`. */
void agenda_trim(struct agenda *a, uint64_t first);
/* Makes the range due at `due_ms`, unless it is due earlier or forgotten. */
void agenda_note(struct agenda *a, uint64_t range, int64_t due_ms);
/* Does the same for the ranges from `first` up to and including `last`. */
void agenda_note_all(struct agenda *a, uint64_t first, uint64_t last, int64_t due_ms);
/* Makes every range that has any work due at once. */
void agenda_advance(struct agenda *a);
/* Moves *range up to the next range that is due at `now_ms`.  Returns false if there is none. */
bool agenda_find(const struct agenda *a, int64_t now_ms, uint64_t *range);
/* Sets a range that agenda_find() has found to AGENDA_NEVER, and returns its former value. */
int64_t agenda_take(struct agenda *a, uint64_t range);

#endif
