/* layer_deletions.h - how a layer that derives data from messages takes part in deletions.
 *
 * At most one layer has this table, and it sets every member.  Without it, the broker behaves like
 * one that has never had statistics.  It still stores and passes on deletions of all kinds. */
#ifndef FRONT_LAYER_DELETIONS_H
#define FRONT_LAYER_DELETIONS_H

#include "front/layer.h"

struct delete_job;
struct deletion;
struct inquiry;
struct vector;

/* Gets a borrowed JSON object, or an empty text if the deletion does not concern the layer. */
typedef void preview_done(struct server *s, void *ctx, struct str object);

struct layer_deletions {
    /* ---- a request (server/embedded/delete_request.h) ---- */

    /* Adds the heads that only the layer knows, after the broker has added its own. */
    void (*add_heads)(struct delete_job *j);
    /* Takes over a request of the kind DELETE_READINGS.  `d` has its heads. */
    void (*remove_readings)(struct delete_job *j, struct deletion d);
    /* Takes over a request for DELETE_EVERYTHING by id, until it continues or finishes the job. */
    void (*check_ids)(struct delete_job *j);
    /* These two are called only for a job that has a `check`.  While the check asks other brokers,
     * the job is freed if its client goes away. */
    bool (*is_asking)(const struct delete_job *j);
    void (*free_check)(struct delete_job *j);

    /* Answers an INQUIRY_DELETION or INQUIRY_UNDO.  `done` is called once, perhaps at once. */
    void (*preview)(struct server *s, const struct inquiry *q, preview_done *done, void *ctx);

    /* ---- erasing (server/embedded/deleting.h) ---- */

    /* Returns the messages that the layer no longer needs from the log, borrowed for the turn. */
    const struct vector *(*finished)(const struct server *s);
    void (*finish_soon)(struct server *s); /* an erasure waits for further messages */
    /* These tell whether the layer has located the ids of this version of the deletions in the log,
     * and whether it has erased its own data. */
    bool (*has_noted)(const struct server *s, uint64_t version);
    bool (*has_erased)(const struct server *s, uint64_t version);
};

/* Returns NULL if no layer takes part in deletions. */
static inline const struct layer_deletions *
layers_deletions(const struct server *s)
{
    LAYERS_EACH (l, s, deletions)
        return l->deletions;
    return NULL;
}

#endif
