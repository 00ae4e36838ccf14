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

#include "server/embedded/delete_request.h"

/* Continues or finishes the job later, unless its connection closes first.  The job gets further
 * records of the kind DELETE_UNDO if one of its ids belongs to an import. */
void undo_begin(struct delete_job *j);
/* Returns true while the undo waits for other brokers, and may be freed. */
bool undo_is_asking(const struct delete_job *j);
void undo_free(struct delete_job *j);

#endif
