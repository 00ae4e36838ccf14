/* records.h - the records (core/types/types_record.h) of the JetStream engine.
 *
 * Users, work groups, delayed messages and bridges keep their state in records, and expect every
 * broker to know all of them.  Here the records are the values of one bucket (bucket.h), and every
 * broker has a copy of that bucket in memory.  A module writes a record as with the embedded
 * engine, by publishing to RECORD_TOPIC.  The publish is answered when the copy has the record.
 *
 * All brokers apply the records in the order of their revisions.  A broker that has to catch up
 * skips the values that have been replaced meanwhile. */
#ifndef SERVER_JETSTREAM_RECORDS_H
#define SERVER_JETSTREAM_RECORDS_H

#include "core/types/types_record.h"
#include "jetstream/jetstream_private.h"

void js_records_init(struct jetstream *js);
void js_records_fini(struct jetstream *js);
/* Subscribes to the changes of the bucket.  Call it after each new connection. */
void js_records_listen(struct jetstream *js);
/* Handles a change that the bucket has republished. */
void js_records_on_message(struct jetstream *js, const struct nats_message *m);
/* Compares the copy with the result of a poll. */
void js_records_on_poll(struct jetstream *js);
/* Reads all records again, because the bucket is a new one or has lost values.  The records that it
 * no longer has are then reported as deleted. */
void js_records_reload(struct jetstream *js);
/* Fetches changes that have not arrived, and removes old tombstones. */
void js_records_tick(struct jetstream *js);

/* Returns the revision up to which the copy has all changes. */
uint64_t js_records_applied(const struct jetstream *js);
/* Returns whether the copy has been complete at any time. */
bool js_records_are_loaded(const struct jetstream *js);
/* Returns for how long no poll has confirmed the copy. */
uint64_t js_records_age_ms(const struct jetstream *js);
/* Returns whether a poll has confirmed the copy in the last 3 s. */
bool js_records_are_current(const struct jetstream *js);
/* Returns for how long the key is certain not to have changed.  Only the time counts during which
 * the copy has been current without a break, so the result is 0 while it is not. */
uint64_t js_record_unchanged_ms(const struct jetstream *js, struct str key);

/* Returns the record with this key, or NULL if the key is deleted.  The record is valid until the
 * caller returns to the loop. */
const struct record *js_record(const struct jetstream *js, struct str key);
/* Visits the records whose keys begin with `prefix`, in the order of their keys.  That includes
 * keys that have ended, but neither the keys below them nor deleted ones. */
void js_records_each(const struct jetstream *js, struct str                  prefix,
                     void (*visit)(void *ctx, const struct record *r), void *ctx);
/* Implements server_read_records(). */
void js_read_records(struct server *s, struct str prefixes, records_found *found, void *ctx);

#endif
