/* delete_request.h - a request for a deletion that is under way, as a layer gets it
 * (front/layer_deletions.h). */
#ifndef SERVER_EMBEDDED_DELETE_REQUEST_H
#define SERVER_EMBEDDED_DELETE_REQUEST_H

#include "front/deletions.h"
#include "server/embedded/store_jobs.h"

enum { FURTHER_RECORDS_MAX = 64 }; /* of about 512 KiB each */

struct delete_job {
    struct background_work work;
    struct server         *server;
    struct delete_job    **slot;
    uint64_t               conn, id;
    delete_done           *done;
    struct delete_request  request;
    struct delete_result   result;
    struct wall            made;
    struct vector          visible;   /* with the heads that peers have announced */
    struct buf             heads;     /* an array of struct mark, which run_search() sorts */
    uint64_t               next_page; /* of the messages outside the log; 0 after the last */
    struct deletions      *counted, *earlier; /* the request's own deletion, and the broker's */
    struct buf             body;              /* of `record` */
    struct record          record;
    char                   key[DELETION_KEY_BYTES];
    struct census_cursor   census;

    const struct layer_deletions *layer; /* or NULL */
    /* The layer's check of the ids sets these.  The bodies belong to the check, and become further
     * records in the commit of the deletion. */
    void             *check;
    const struct buf *further_body;
    uint32_t          further_count;

    uint8_t texts[]; /* of `request` */
};

/* Returns NULL if nobody waits for the result any more. */
struct conn *delete_job_conn(const struct delete_job *j);
void         delete_job_add_head(struct delete_job *j, struct mark m);
/* Goes on after a layer has checked the ids.  The job must still have its connection. */
void delete_job_continue(struct delete_job *j);
/* Answers the client with an error of struct delete_result, and frees the job. */
void delete_job_finish(struct delete_job *j, enum err err);

#endif
