/* past.h - what the fronts and the server's modules may ask about the messages that this broker
 * missed before its start.  core/past.h has the terms and the rule.  With the engine `jetstream`,
 * no broker is behind, and there is no past. */
#ifndef FRONT_PAST_H
#define FRONT_PAST_H

#include "core/types/types_request.h"

struct server;

/* A phase lasts here until on_past_arrived() (lifecycle.h) is called for its end. */
struct past_view server_past(const struct server *s);
/* See broker_published_by(). */
int64_t server_published_by(const struct server *s, const struct entry *e);
/* See broker_supplied_position(). */
uint64_t server_supplied_position(const struct server *s, const struct entry *e);
/* See broker_has_supplied_from(). */
bool server_has_supplied_from(const struct server *s, struct mark m);
/* Has the log closed the message's stream without it?  A peer may still supply the message, but
 * readers get no gap for it before the stream retires here. */
bool server_has_closed_before(const struct server *s, struct mark m);
/* Returns the vector that `latest` stands for: the further of the visible heads and those that
 * linked peers have announced.  It is valid until the next call of the server. */
const struct vector *server_latest_vector(const struct server *s);
/* Has this message returned after a crash, behind a newer one of its topic?  See
 * core/log/overtaken.h. */
bool server_is_superseded(const struct server *s, const struct entry *e);
/* Returns the lowest lsn that retention has left in the log, or 0 with another engine. */
uint64_t server_first_lsn(const struct server *s);

#endif
