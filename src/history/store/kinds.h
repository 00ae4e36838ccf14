/* kinds.h - notes which kinds of readings the blocks have for a field, and on which days.
 *
 * Rows have only doubles, and a field with only texts has no series.  Without these notes, a query
 * for the last text of a field would have to decode all blocks of all topics.  Topics below
 * $influx have a note for each field, since InfluxQL shows their types.  Others have notes only for
 * their texts.  A note may name kinds and days whose readings have since been deleted.
 * Only KIND_WORD is checked after a deletion, because it changes how InfluxQL shows 0 and 1. */
#ifndef STORE_STATISTICS_KINDS_H
#define STORE_STATISTICS_KINDS_H

#include "history/series/series_query.h"
#include "history/store/keeper.h"

/* A field that has a series gets its note even beyond these limits. */
enum { NOTES_MAX = 2 * STATISTICS_SERIES_MAX, TOPIC_NOTES_MAX = SAMPLE_READINGS_MAX };

struct field_kinds {
    struct field_kinds *next; /* of the same topic */
    struct str          field;
    unsigned            kinds; /* bits of enum kind_bit */
    struct span         days;
};

#define KINDS_EACH(k, t) for (struct field_kinds * (k) = (t)->kinds; (k); (k) = (k)->next)

/* The catalog must be loaded. */
void kinds_load(struct statistics *st);
/* Finds or adds a note.  Returns NULL if a limit keeps the field out. */
struct field_kinds *kinds_admit(struct statistics *st, struct kept_topic *t, struct str field);
/* Counts the texts that no query will find as refused. */
void kinds_note(struct statistics *st, struct kept_topic *t, const struct sample *s,
                struct kept_series *const *series);
/* Returns NULL if the field has no note. */
struct field_kinds *kinds_find(const struct statistics *st, const struct kept_topic *t,
                               struct str field);
/* Returns a scan that reads only the note's field.  The note has to outlive it. */
struct scan kinds_begin_scan(const struct field_kinds *k, struct span times);
/* Takes KIND_WORD from the notes whose fields have no word left.  Each call searches one day.  Zero
 * `check`, and repeat the call until it returns false; no reading may be added meanwhile. */
bool kinds_check_words(struct statistics *st, const struct kept_topic *t, struct word_check *check);
/* Removes the notes of the fields that have neither a series nor blocks. */
void kinds_prune(struct statistics *st, struct kept_topic *t);
/* Frees the topic's notes, and leaves the file alone. */
void kinds_free(struct statistics *st, struct kept_topic *t);

#endif
