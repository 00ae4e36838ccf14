/* value_reads.h - keeps the readers of retained and newest values within the broker's memory.
 *
 * After a network fault, thousands of clients ask for the same values at once, and some of them
 * never read the answer.  They share the memory that readers of the log share:
 *
 * - Calls of server_standing() take turns (server/conn/read_turns.h).
 * - When its turn comes, a page gets at most conn_answer_room(), and at least SHORT_PAGE_BYTES.  So
 *   a client that reads goes on with short pages beside thousands that do not.
 * - A body that does not fit into that room is not copied, but sent as a large one (large_body.h).
 */
#ifndef FRONT_VALUE_READS_H
#define FRONT_VALUE_READS_H

#include "front/front.h"

enum { SHORT_PAGE_BYTES = 4 << 10 };

/* Returns true if the entry's body has to be sent with conn_write_large(). */
bool conn_must_share_body(const struct conn *c, const struct entry *e);
/* Returns true while pages and messages take so much memory that a front must not keep a page for a
 * client that cannot take it now. */
bool server_lacks_page_memory(const struct server *s);
/* Returns true while ERR_BUSY means that clients leave too much unread, which may last. */
bool server_refuses_reads(const struct server *s);
/* Calls the front's ready() for `sub` once conn_has_room() is true. */
void server_await_room(struct conn *c, struct sub *sub);

/* The memory in which watches note what their clients have.  MQTT's flights have a like budget. */
struct watch_memory {
    size_t   bytes_max;   /* for each of the two kinds of notes */
    size_t   ahead_bytes; /* values that are ahead of a watch's subscription */
    size_t   bytes;       /* values that will expire */
    uint32_t user_count;  /* watches that have a part of `bytes` */
};
struct watch_memory *server_watch_memory(struct server *s);

#endif
