/* topic_sizes.h - finds out which topics fill the disk.
 *
 * The store keeps no sums of bytes, since those would cost every commit.  The server therefore
 * reads all rows, in pieces on the reader's thread, and sums them by the first levels of their
 * topics.  An estimate reads only a sample (store/store_estimate.h). */
#ifndef FRONT_TOPIC_SIZES_H
#define FRONT_TOPIC_SIZES_H

#include "base/err.h"
#include "base/str.h"

struct conn;

struct topic_size {
    struct str name; /* a topic, or the first levels of longer ones followed by "/#" */
    uint64_t   messages, bytes;
};

struct topic_sizes {
    struct topic_size *const *row; /* the largest first */
    uint32_t                  count;
    uint64_t                  messages, bytes; /* of all topics with the prefix */
    bool                      is_complete;     /* false: there were too many names to compare all */
    bool                      is_estimate;
};

struct sizes_ask {
    struct str prefix;        /* of the topics that count; at most TOPIC_BYTES_MAX bytes */
    uint32_t   levels, limit; /* behind the prefix, at least 1; of rows */
    bool       may_estimate;  /* a short log is summed exactly in any case */
    /* Gets the borrowed result, or NULL if the file cannot be read.  It is not called if the
     * connection closes first. */
    void (*answer)(struct conn *c, const struct topic_sizes *sizes);
};

/* Begins to sum, without checking rights.  Returns OK, BUSY while another request is being summed,
 * or NOTFOUND if the engine has no store. */
MUST_USE enum err server_topic_sizes(struct conn *c, const struct sizes_ask *ask);

#endif
