/* store_latest.h - the newest message of each topic, as commits and retention change it. */
#ifndef STORE_TOPICS_STORE_LATEST_H
#define STORE_TOPICS_STORE_LATEST_H

#include "store/store_private.h"

/* The message at `lsn` goes, and is the newest of its topic. */
enum err latest_keep(struct store *s, uint64_t lsn);
/* A message of the topic came to `lsn`; the newest was at `newest_before` (0: elsewhere). */
enum err replace_older(struct store *s, const struct topic *topic, uint64_t newest_before,
                       uint64_t lsn);
/* A batch of one message, from a peer: kept when it is the newest. */
enum err latest_take(struct store *s, const struct batch *b);

/* meta.left_out, as COMMIT_LEFT_OUT says: a hash and marks; no row while nothing is. */
enum err latest_write_left_out(struct store *s, const struct mark_list *list);
/* One reference, or NULL. */
struct mark_list *latest_read_left_out(struct str row);

#endif
