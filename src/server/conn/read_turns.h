/* read_turns.h - lets the reads of retained messages take turns, for both engines.
 *
 * A page takes memory from the start of its read until a front has it, and only then counts as a
 * client's output.  So few reads may run at a time, and the others wait in the order of their
 * arrival.  The size of a page is unknown before the read, because one value may exceed any limit.
 * A burst therefore begins with two reads, and gains one with each page, up to READS_MAX or as many
 * of that page as fit into 8 MiB. */
#ifndef SERVER_CONN_READ_TURNS_H
#define SERVER_CONN_READ_TURNS_H

#include "base/list.h"
#include "front/value_reads.h"
#include "io/loop.h"

struct read_lane {
    struct list waiting;
    uint32_t    running, running_max;
};

struct read_turns {
    /* Reads with STANDING_ON_DISK may wait for a slow commit, and must not hold up the others. */
    struct read_lane  on_disk, early;
    uint32_t          waiting_count;
    struct loop_timer timer;
};

void read_turns_init(struct server *s);
void read_turns_fini(struct read_turns *turns);

/* Returns true if a read may start without waiting. */
bool read_turns_are_free(struct server *s, enum standing_scope scope);
/* Returns how many of the wanted bytes a page may have that is read now. */
size_t read_turns_page_bytes(const struct conn *c, size_t bytes);
/* An engine calls these two for each read.  `page_bytes` is 0 if the read has found nothing. */
void read_turns_on_start(struct server *s, enum standing_scope scope);
void read_turns_on_end(struct server *s, enum standing_scope scope, size_t page_bytes);

/* The engine's part of server_standing(), which starts the read at once. */
MUST_USE enum err server_start_standing(struct conn *c, struct str filter, struct str from,
                                        size_t bytes, enum standing_scope scope, uint64_t ref);

#endif
