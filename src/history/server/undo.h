/* undo.h - finds the imports among the ids of a deletion, and checks that they can be undone.
 *
 * An id may name a whole import, or one of its messages with points.  Their records say which rows
 * they have changed (statistics/import_records.h).  For an import without records, the brokers
 * look for those rows in their logs and blocks.
 *
 * An undo drops the changed rows, and only a broker that has all their other readings can derive
 * them again.  So the reachable brokers are asked, for some messages at a time, how many readings
 * these rows have, and how many of them lie in bare rows.  The undo is safe if a broker without
 * bare rows has as many readings as any other would drop. */
#ifndef SERVER_EMBEDDED_UNDO_H
#define SERVER_EMBEDDED_UNDO_H

#include "front/deletions.h"

enum { UNDO_RECORDS_MAX = 64 }; /* of about 512 KiB each */

struct undo {
    struct server               *server;
    uint64_t                     conn; /* a handle of the pool */
    const struct delete_request *request;
    /* Is called once, unless the connection closes first, with one of the errors of struct
     * delete_result.  After OK, the members below are set. */
    void (*done)(struct undo *u, enum err err);

    /* The bodies of the records of the kind DELETE_UNDO; none if no id belongs to an import. */
    struct buf body[UNDO_RECORDS_MAX];
    uint32_t   body_count;
    struct buf known_ids; /* a struct mark for each of the request's ids that a record has */

    struct undo_steps *steps; /* private */
};

/* Zero the struct, and set its first four members. */
void undo_begin(struct undo *u);
/* Returns true while the undo waits for other brokers, and may be freed. */
bool undo_is_asking(const struct undo *u);
/* Accepts a zeroed struct. */
void undo_fini(struct undo *u);

/* ---- delete_request.c ---- */

/* Returns the undo of the connection's request. */
struct undo *delete_request_find_undo(struct conn *c);

#endif
