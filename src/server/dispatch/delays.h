/* delays.h - messages that are published later: the server's side of front/delays.h. */
#ifndef SERVER_DISPATCH_DELAYS_H
#define SERVER_DISPATCH_DELAYS_H

#include "core/types/types_record.h"
#include "front/delays.h"

#define DELAY_RECORDS "delay/"

/* Reads which messages wait. */
void delays_open(struct server *s);
void delays_close(struct server *s);
/* A record whose key begins with DELAY_RECORDS is on disk. */
void delays_on_record(struct server *s, const struct record *r);
bool delays_are_pending(const struct server *s);
/* Are messages on their way to the disk that this broker has published since they were due? */
bool delays_are_publishing(const struct server *s);
/* `may_publish`: this broker is the coordinator, and knows what others have published. */
void delays_turn(struct server *s, bool may_publish);

#endif
