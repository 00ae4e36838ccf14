/* programs.h - counts what the clients of HTTP and of JSON sockets publish and read.
 *
 * Such a client has no id, and may open a connection for each request.  So a "program" is a user at
 * an IP address.  Its row begins with its first publish, subscription or take; other requests, such
 * as health checks, make none.  A row expires after five minutes without any of these.
 *
 * The table has a fixed size.  A program's hash selects a set of 16 rows, and a newcomer replaces
 * the row of that set with the fewest recent messages.  So 100,000 addresses that publish once
 * replace each other, and not the program that floods.
 *
 * Lag is a time, because neither engine can count a reader's backlog without reading it: the age of
 * the last message that the program was sent, or 0 if no further message was waiting. */
#ifndef SERVER_CONN_PROGRAMS_H
#define SERVER_CONN_PROGRAMS_H

#include "base/instant.h"

#include <stddef.h>

struct conn;
struct program;

/* The part of a connection that belongs to this module. */
struct program_link {
    /* Set it to NULL when the user or the address changes.  The row may have gone to another
     * program meanwhile, which `key` reveals. */
    struct program *row;
    uint64_t        key;
    struct wall     position;   /* the time of the last message sent; 0: the reader has caught up */
    bool            is_counted; /* the connection speaks HTTP or JSON */
};

/* Call these only for a connection with `is_counted`. */

void programs_count_publish(struct conn *c, size_t bytes);
/* `published` is the time of the messages. */
void programs_count_read(struct conn *c, uint32_t messages, struct wall published);
/* The same for one message of the work group with this id. */
void programs_count_job(struct conn *c, uint64_t group, struct wall published);
/* Notes that the connection waits for messages, and so does not lag. */
void programs_note_waiting(struct conn *c);

#endif
