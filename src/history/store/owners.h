/* owners.h - says whose room a topic takes.
 *
 * The metrics of twenty servers fill the file in days, with thousands of topics that are each
 * smaller than a meter's.  So room has *owners*: each database below $influx/ is one, and all other
 * topics together are the *house*.  The house may rely on one half of each limit, the databases
 * share the other half, and either side may borrow what the other leaves unused.
 *
 * Borrowed bytes are taken back (room.c).  Borrowed series cannot be, so the last tenth of those is
 * reserved for the small owners.  The house has a further tenth that nobody can borrow, so a house
 * alone still gets the whole limit. */
#ifndef HISTORY_STORE_OWNERS_H
#define HISTORY_STORE_OWNERS_H

#include "base/buf.h"
#include "base/map.h"

struct kept_topic;
struct statistics;

enum row_table { STEPS, HOURS, ROW_TABLES };
enum owned { OWNED_SERIES, OWNED_TOPICS, OWNED_NOTES, OWNED_KINDS };

/* The sums over an owner's topics, as of the last room_sum_usage(). */
struct usage {
    struct kept_topic *largest; /* by the size of its blocks; NULL if the owner has no topic */
    int64_t            block_bytes, first_day, readings_ms; /* the last is the longest duration */
    double             bytes, allowed_bytes; /* of the file, with the unused parts of pages */
    double             day_hour_bytes, day_block_bytes; /* the latter is the fastest topic's */
};

struct owner {
    struct owner *next;
    uint64_t      hash; /* of its prefix; the name must leave the file with the last topic */
    uint32_t      count[OWNED_KINDS];
    int64_t       row_bytes[ROW_TABLES]; /* without the unused parts of their pages */
    int64_t       from_ms[ROW_TABLES];   /* earlier rows have gone for lack of room */
    struct usage  usage;
    bool          has_no_room;      /* for single readings */
    bool          fills_disk;       /* its rows do, so /write refuses its points */
    bool          fills_free_space; /* so /write refuses its packed points */
};

struct owners {
    struct owner house; /* the first of the list */
    struct map   databases;
    /* The rows from this step or day on are still missing from `row_bytes`.  NO_KEY: none are. */
    int64_t uncounted_key[ROW_TABLES];
};

#define OWNERS_EACH(o, st) for (struct owner *o = &(st)->owners.house; o; o = o->next)

/* Returns "$influx/DATABASE/", or an empty text for a topic of the house. */
struct str owners_prefix(struct str topic);
/* The first returns NULL for a new database, which the second adds. */
struct owner *owners_find(struct statistics *st, struct str topic);
struct owner *owners_admit(struct statistics *st, struct str topic);
/* Returns true if the topic's owner may have `count` more, which may be negative. */
bool owners_have_room(struct statistics *st, struct str topic, enum owned kind, int64_t count);
void owners_clear(struct statistics *st);
/* These two keep the owners in statistics_state.  The second also frees the empty ones. */
void owners_load(struct statistics *st, struct str saved);
void owners_save(struct statistics *st, struct buf *out);

#endif
