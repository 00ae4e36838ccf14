/* deletion_request.h - the steps of server_start_deletion() that all engines share. */
#ifndef SERVER_DELETION_REQUEST_H
#define SERVER_DELETION_REQUEST_H

#include "base/arena.h"
#include "front/deletions.h"

enum {
    DELETE_JOBS_MAX = 8, /* requests under way; a further one gets BUSY */
    MERGED_IDS_MAX  = 1024,
};

/* Deletions are limited in number, so a new deletion by id absorbs the earlier ones of its kind
 * that fit into MERGED_IDS_MAX.  Writes the combined ids to `ids`, and returns their count. */
uint32_t deletion_merge_ids(const struct delete_request *r, const struct deletions *set,
                            struct mark ids[MERGED_IDS_MAX]);

/* The records of one request.  A zeroed struct has none. */
struct deletion_rows {
    struct record *at;
    uint32_t       count;
    size_t         bytes;
    struct arena   texts;
};

/* Gives `d` the filter, field and times of a target.  Returns false after the last one. */
bool deletion_take_target(struct deletion *d, const struct delete_request *r, uint32_t index);
/* Only the first row has the id of `d`.  Returns false if the rows have become too large. */
bool deletion_rows_add(struct deletion_rows *rows, const struct server *s, struct deletion d);
void deletion_rows_fini(struct deletion_rows *rows);
/* Returns false if the deletions in the rows would make the set grow beyond its limits. */
bool deletion_fits(const struct deletions *set, const struct record *rows, uint32_t count);
/* Returns false unless the broker has more than `kept` deletions, or DELETIONS_KEPT_BYTES.
 * Otherwise it sets *out to the record of a retirement, as deletion_record() does.  Call it only
 * when all members have erased the messages of all deletions. */
bool deletion_make_retirement(const struct server *s, uint32_t kept, char key[DELETION_KEY_BYTES],
                              struct buf *body, struct record *out);
/* Logs who has asked for the deletion. */
void deletion_log(const struct conn *c, const struct record *r);

#endif
