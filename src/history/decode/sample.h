/* sample.h - the readings of one message, as a plain value.
 *
 * A *reading* is one number or text of one field.  All readings of a message share their topic,
 * their time and their id, so they travel together as a *sample*.
 *
 * A *point* is a sample that comes from an import or from /write.  A point has typed values and a
 * time in nanoseconds, and hides the earlier readings of the same field and time.
 *
 * The *weight* of a reading is 1, or the length of its text in units of 64 bytes, rounded up.  Only
 * the texts of points below $influx can weigh more than 1.  The limits of samples, blocks and
 * buffers count weights, so long texts need no more memory than many short ones. */
#ifndef SERIES_SAMPLE_H
#define SERIES_SAMPLE_H

#include "base/arena.h"
#include "core/types/types.h"
#include "history/series/summary.h"

#define MS_NS INT64_C(1000000)

enum {
    READING_TEXT_BYTES_MAX = 64,
    SAMPLE_READINGS_MAX    = 1100, /* by weight; the statistics leave further ones out */
    POINT_TEXT_BYTES_MAX   = SAMPLE_READINGS_MAX * READING_TEXT_BYTES_MAX,
};

/* These numbers are part of the format of a block. */
enum reading_kind {
    READING_NUMBER,
    READING_INTEGER, /* only in a point, like the next */
    READING_BOOLEAN,
    READING_TEXT, /* empty if it stands for a word that is not kept */
    READING_END,  /* null, a date or a long text, which still ends the number before it */
};

struct reading {
    struct str field; /* valid UTF-8, of at most FIELD_PATH_BYTES_MAX */
    union {
        double     number;  /* from -1e100 to 1e100 */
        int64_t    integer; /* 0 or 1 for a boolean */
        struct str text;    /* valid UTF-8 */
    };
    enum reading_kind kind;
    bool              is_hidden; /* set by samples_hide(), and not stored */
    bool is_long; /* an end that stands for a long word; it is stored as an empty text */
};

struct sample {
    int64_t     ms;       /* the time of the readings; less than FAR_MS - DAY_MS from 1970 */
    uint32_t    ns;       /* within that millisecond */
    uint32_t    position; /* among the points of its message */
    struct mark id;
    uint64_t    lamport;
    int64_t     message_ms; /* the time of the message; within FAR_MS, like the next */
    int64_t     expires_ms; /* 0: never */
    struct mark delayed_id; /* the id that the publisher of a delayed message was told, or zeros */
    bool        is_point;
    uint32_t    count;       /* may be 0 */
    struct reading *reading; /* each of another field, in no particular order */
};

/* Some samples of one topic.  A zeroed struct is an empty list. */
struct samples {
    struct sample *at;
    size_t         count, cap;
    struct arena   arena; /* for readings and texts */
};

static inline bool
reading_is_number(const struct reading *r)
{
    return r->kind <= READING_BOOLEAN;
}

static inline double
reading_number(const struct reading *r)
{
    return r->kind == READING_NUMBER ? r->number : (double)r->integer;
}

static inline size_t
reading_weight(const struct reading *r)
{
    return r->kind == READING_TEXT && r->text.n > 0 ? 1 + (r->text.n - 1) / READING_TEXT_BYTES_MAX
                                                    : 1;
}

static inline size_t
sample_weight(const struct sample *s)
{
    size_t weight = s->count;
    for (uint32_t i = 0; s->is_point && i < s->count; i++)
        weight += reading_weight(&s->reading[i]) - 1;
    return weight;
}

static inline bool
sample_is_expired(const struct sample *s, struct wall now)
{
    return s->expires_ms != 0 && s->expires_ms <= now.ms;
}

static inline bool
sample_shares_time(const struct sample *a, const struct sample *b)
{
    return a->ms == b->ms && a->ns == b->ns;
}

/* Returns true if the sample has a reading that is not hidden. */
bool sample_is_visible(const struct sample *s);

/* Orders by time, Lamport time, id and position.  Returns 0 for two copies of one sample. */
int sample_compare(const struct sample *a, const struct sample *b);

struct deletions;
/* Takes out the readings that an administrator has removed.  `set` may be NULL. */
void sample_drop_removed(struct sample *s, struct str topic, const struct deletions *set);

/* Appends so many zeroed samples, and returns the first.  Earlier pointers become invalid. */
struct sample *samples_extend(struct samples *list, size_t count);
/* Appends a copy, with its readings and texts. */
void samples_add(struct samples *list, const struct sample *s);
/* Makes the list a sorted set.  Of two copies of a sample, the one with more readings stays. */
void samples_sort(struct samples *list);
/* Marks the readings of a sorted list that a later point hides. */
void samples_hide(struct samples *list);
/* Does the same, and takes out the points' hidden readings, except for each field's first number of
 * a time.  A point that has no readings left goes, too, unless it is the last sample of its time.
 */
void samples_drop_hidden(struct samples *list);
void samples_reset(struct samples *list);
void samples_fini(struct samples *list);

#endif
