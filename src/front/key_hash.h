/* key_hash.h - lets a reader recognise the two copies of a publish that a partition may leave.
 *
 * Both copies have the same stored key (server/keys.h), which is a plain hash of the login and the
 * client's key.  A reader who can guess that key could try out logins.  So readers get a hash of
 * the stored key and the topic, which is keyed with a secret if the cluster has a key
 * (server/key_secret.h).  The hash is made for each delivery, so it also exists for messages that
 * an older release has accepted.
 *
 * `hearsay copy` knows only the hash of the original.  So in place of a stored key, a copy has
 * KEY_HASH_COPIED and that hash, which readers get as it is. */
#ifndef FRONT_KEY_HASH_H
#define FRONT_KEY_HASH_H

#include "base/err.h"
#include "base/hash.h"

#define KEY_HASH_COPIED "="

/* Parses 32 hex digits. */
MUST_USE bool key_hash_parse(struct str text, struct hash128 *hash);
/* Sets the secret for the whole process, because connection threads render messages without a
 * server.  All zeros mean that there is no secret. */
void key_hash_set_secret(struct hash128 secret);
/* Any thread may call this function. */
struct hash128 key_hash_of(struct str stored_key, struct str topic);

#endif
