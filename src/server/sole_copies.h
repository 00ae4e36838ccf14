/* sole_copies.h - tells the operator at a stop how many messages no other member has.
 *
 * A broker that was cut off has acknowledged messages that exist only on its disk.  An operator who
 * replaces that disk after the stop loses them. */
#ifndef SERVER_SOLE_COPIES_H
#define SERVER_SOLE_COPIES_H

struct server;

/* Writes the line to the log, if there are such messages.  The store's thread must have ended. */
void sole_copies_log(const struct server *s);

#endif
