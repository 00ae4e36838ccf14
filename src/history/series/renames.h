/* renames.h - lets a series begin with the past of another one.
 *
 * A *rename* says that the readings of one name before some time count for another name.  It is
 * applied when reading, and no data move.  Renames form chains.  If both a field and its whole
 * topic are renamed, the field's rename wins.
 *
 * A reading appears once in an answer: under the last name of its chain that the request asks for.
 * After a rename of home/old to home/new, a sum over home/# counts nothing twice, and a request for
 * home/old alone gets what it always got.
 *
 * A rename may multiply the old readings by a *factor*, for a change of unit.  It is also a
 * boundary between two *devices*, across which no meter counts, unless it declares that both names
 * are the *same meter*.  A rename *in place* keeps the name, and has only these two effects. */
#ifndef SERIES_RENAMES_H
#define SERIES_RENAMES_H

#include "base/buf.h"
#include "base/instant.h"
#include "history/series/summary.h"

enum { RENAMES_MAX = 1024, RENAME_CHAIN_MAX = 16 };

/* As a text, it is TOPIC or TOPIC#FIELD.  "TOPIC#" means a body that is a plain value. */
struct series_name {
    struct str topic, field; /* `field.p` is NULL for all fields */
};

struct rename {
    struct series_name from, to; /* both have a field, or neither has */
    int64_t            until_ms;
    struct wall        made;
    /* Separated brokers may accept a circle, or too many renames.  Such renames do nothing. */
    enum rename_state {
        RENAME_WORKS,
        RENAME_IN_PLACE,
        RENAME_IN_CIRCLE,
        RENAME_BEYOND_LIMIT
    } state;
    double factor; /* 0: none was given.  A rename in place needs one. */
    bool   is_same_meter;
};

/* An immutable blob.  In all functions below, NULL stands for no renames. */
struct renames {
    uint32_t      count;
    struct rename at[]; /* sorted by `from` */
};

/* Returns NULL, or what is wrong with the text.  The name points into it. */
const char *series_name_parse(struct str text, struct series_name *name);
void        series_name_write(struct series_name name, struct buf *out);
bool        series_names_are_equal(struct series_name a, struct series_name b);

#define RENAME_FACTORS "a number from 1e-9 to 1e9, such as 1000 from kWh to Wh"
bool rename_parse_factor(struct str text, double *factor);
bool rename_is_in_place(const struct rename *r);

/* Copies renames that differ in `from`, and sets their states.  The list gets sorted. */
struct renames      *renames_new(struct rename *list, uint32_t count);
const struct rename *renames_find(const struct renames *all, struct series_name from);
/* Returns true if the topic or one of its fields is the old name of a rename. */
bool renames_concern(const struct renames *all, struct str topic);
/* Returns NULL, or why the rename cannot join the others. */
const char *renames_check(const struct renames *all, const struct rename *r);

struct series_part {
    struct series_name name;
    struct span        times;
};
/* Takes a series with a field in part[0], and appends the parts that it has from earlier names.
 * Returns the number of all parts, or 0 if they exceed `count_max`. */
uint32_t renames_find_parts(const struct renames *all, struct series_part *part,
                            uint32_t count_max);

/* ---- reading ---- */

/* The renames as one request sees them. */
struct rename_view {
    const struct renames *all;
    bool (*wants_topic)(const void *ctx, struct str topic);
    const void *ctx;
    bool        is_hidden[RENAMES_MAX]; /* the client may not read both topics */
};

/* A *leg* is a span of time in which the same renames apply to the stored topic `from`, together
 * with one topic `to` under which its readings may appear.  If old was renamed to new at noon, old
 * has a leg to new until noon, and legs to itself before and after noon. */
struct leg {
    struct str  from, to;
    struct span times;
};

/* Moves to the next leg that the request wants, or returns false.  To begin, set only leg->from and
 * leg->times.from.  Legs come in the order of time, and begin before `until_ms`. */
bool renames_next_leg(const struct rename_view *view, struct leg *leg, int64_t until_ms);
/* Replaces *field with the name under which it appears.  Returns false if it does not appear in
 * this leg.  Without `wants_field`, the request wants all fields. */
bool renames_follow(const struct rename_view *view, const struct leg *leg, struct str *field,
                    bool (*wants_field)(const void *ctx, struct str field), const void *ctx);

struct rename_effect {
    double   factor;
    uint16_t device; /* a hash of the renames between devices; 0 for a name's own readings */
};
/* Returns what the renames do to a stored field that appears in this leg as `shown`. */
struct rename_effect renames_find_effect(const struct rename_view *view, const struct leg *leg,
                                         struct str stored, struct str shown);

#endif
