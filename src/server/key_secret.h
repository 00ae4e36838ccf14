/* key_secret.h - keeps the secret of `key_hash` (front/key_hash.h) when the cluster key changes.
 *
 * Readers store a `key_hash` with their results, so its secret has to outlive the key from which it
 * was derived.  When a key first leads the file `cluster-key`, the broker stores a record that says
 * which secret goes with that key:
 *
 *     section/key-hash/ID    GENERATION TIME KEY SECRET, in hex
 *
 * KEY is a hash of the key's own derived secret, so no part of a record reveals a cluster key.  The
 * cluster's first key gets its derived secret, and generation 0.  A later key inherits the secret
 * of the best record, with the next generation.
 *
 * The best record has the highest generation, then the earliest time, then the lowest id.  Ids are
 * random and records never change, so both sides of a partition end with the same records.  If a
 * broker starts with an empty disk and the new key while it is cut off, it writes generation 0. The
 * others' record has a higher generation, and so wins when they meet, whatever the clocks say.
 *
 * `hearsay copy --move` stores the secret of another cluster, likewise with the next generation.
 *
 * Releases before 0.6.0 always use the derived secret of their first key.  The two copies of a
 * publish must have the same hash at all brokers, so beside such a member a new key inherits
 * nothing. */
#ifndef SERVER_KEY_SECRET_H
#define SERVER_KEY_SECRET_H

#include "base/hash.h"

struct server;

/* All zeros mean that there is none. */
struct key_secret {
    struct hash128 derived; /* from the first cluster key */
    struct hash128 in_force;
    bool           is_unstored; /* the first cluster key still needs its record */
};

/* Chooses the secret, and stores the record of a new key if that is possible yet.  Call it when the
 * broker has opened, when such a record arrives, and each second. */
void key_secret_review(struct server *s);
/* Stores the record as soon as that has become possible.  Call it in each turn. */
void key_secret_turn(struct server *s);
/* Reviews the secret after a reload, and logs a warning if the values of `key_hash` change. */
void key_secret_on_reload(struct server *s);

#endif
