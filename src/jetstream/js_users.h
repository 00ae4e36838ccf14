/* js_users.h - the users of a broker with the JetStream engine.
 *
 * Users come from two sources: the [user] sections of the configuration file, and the records that
 * `hearsay user` writes.  If both have the same name, the file counts.
 *
 * A broker without the user "anonymous" is open, so it must never mistake lost records for a
 * cluster without users.  The first broker that sees the record of a user therefore creates the
 * marker, an empty stream "hearsay-CLUSTER-has-users".  Even a removed user leaves a record.  So if
 * the marker exists and no such record does, the records are lost, and brokers serve nobody. */
#ifndef SERVER_JETSTREAM_JS_USERS_H
#define SERVER_JETSTREAM_JS_USERS_H

#include "jetstream/records.h"

void js_users_init(struct jetstream *js);
void js_users_fini(struct jetstream *js);
/* Applies the users of the configuration file, at the start and after SIGHUP. */
void js_load_users(struct server *s);
/* Updates the user to whom the record belongs. */
void js_users_on_record(struct jetstream *js, const struct record *r);
/* Decides whether the broker can rely on its users, and looks after the marker.  Call it in each
 * tick. */
void js_users_review(struct jetstream *js);
/* Returns why the broker serves nobody, or NULL if it knows its users. */
const char *js_users_problem(const struct jetstream *js);

#endif
