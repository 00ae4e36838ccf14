/* server_delays.h - messages that are published later: the server's side of front/delays.h. */
#ifndef SERVER_DISPATCH_SERVER_DELAYS_H
#define SERVER_DISPATCH_SERVER_DELAYS_H

#include "core/types/types_record.h"
#include "front/delays.h"

#define DELAY_RECORDS "delay/"

/* Reads which messages wait. */
void server_delays_open(struct server *s);
void server_delays_close(struct server *s);
/* A record whose key begins with DELAY_RECORDS is on disk. */
void server_delay_told(struct server *s, const struct record *r);
bool server_has_delays(const struct server *s);
/* Are messages on their way to the disk that this broker has published since they were due? */
bool server_publishes_delayed(const struct server *s);
/* `may_publish`: this broker is the coordinator, and knows what others have published. */
void server_delays_turn(struct server *s, bool may_publish);

#endif
