/* import_records.h - remembers the pages of each import, so that an undo finds them all.
 *
 * A client cannot collect the ids of its pages, because an answer may be lost.  So it names its
 * import with an id of the form "IDENTITY-1", which no message has, and the broker writes records:
 *
 *     import/IDENTITY        "running", or "finished"
 *     import/IDENTITY/KEY    the footprint (history/store/footprint.h) of one page
 *
 * The second record directly follows that message in its stream, and usually in its batch.  So the
 * message's id is one below the record's, and a crash leaves both or neither.
 *
 * The upper half of an identity is a hash of the file, and the lower half is random.  A repeat of
 * an import that has neither finished nor been undone goes on under the earlier identity.
 *
 * Beyond IMPORT_RECORDS_BYTES_MAX, a new import makes the brokers forget the oldest ones. */
#ifndef SERVER_STATISTICS_IMPORT_RECORDS_H
#define SERVER_STATISTICS_IMPORT_RECORDS_H

#include "base/buf.h"
#include "core/topics/deletions.h"
#include "core/types/types_compare.h"

struct server;

#define IMPORT_RECORDS "import/"

enum { IMPORT_RECORDS_BYTES_MAX = 16 << 20 };

/* ---- reading: `all` has the records below IMPORT_RECORDS, sorted by key ---- */

/* Returns false if the record is not that of a page.  Otherwise sets the ids of the import and of
 * the page's message. */
bool import_records_read_page(const struct record *r, struct mark *import, struct mark *id);
/* Returns true if the record is the first one of an import, and then sets its id. */
bool import_records_read_head(const struct record *r, struct mark *import);
/* Returns the id of an unfinished import of the same file, or else `proposed`. */
struct mark import_records_choose_id(const struct record_set *all, const struct deletions *set,
                                     struct mark proposed);
/* Appends the keys of the oldest imports that exceed `bytes_max`, each with a newline.  The first
 * key of an import comes first, so an import that is partly forgotten cannot be undone. */
void import_records_choose_forgotten(const struct record_set *all, size_t bytes_max,
                                     struct buf *keys);

/* ---- writing: these return the result of server_publish_own() ---- */

MUST_USE enum err import_records_put_head(struct server *s, struct mark import, bool is_finished);
/* Call it right after publishing the message with `has_sequel`. */
MUST_USE enum err import_records_put_page(struct server *s, struct mark import,
                                          struct str footprint);
MUST_USE enum err import_records_remove(struct server *s, struct str key);

#endif
