/* retained_table.h - retained messages in memory: one for each topic, sorted by topic.
 *
 * The table holds copies, so it keeps no batch alive and can be handed to another thread.  A
 * message with an empty body is kept like any other, because it hides an older one on disk.  The
 * table's owner limits `count` and `bytes`. */
#ifndef CORE_LOG_RETAINED_TABLE_H
#define CORE_LOG_RETAINED_TABLE_H

#include "base/buf.h"
#include "core/types/types.h"

/* The members after `entry` belong to the table's owner, and are zero in a new item. */
struct retained_item {
    struct entry entry;
    bool         is_overtaken; /* an older message of the topic has followed this one */

    /* For core/overruled.h. */
    bool is_due;    /* this broker has to publish the message */
    bool is_queued; /* the message, or a newer one, is on its way to the disk */

    /* For core/unstored.h. */
    bool is_outdated; /* the copy gets OUTDATED_HEADER */
    struct {
        uint8_t  member; /* its slot in the roster */
        uint64_t nonce;  /* of its process */
    } sender;
    struct mono turn_at; /* when this broker stores a copy; MONO_NEVER: not decided yet */

    uint8_t text[];
};

/* A zeroed struct is empty. */
struct retained_table {
    struct retained_item **at;
    uint32_t               count, cap;
    size_t                 bytes;
};

void retained_table_fini(struct retained_table *t);
/* Returns the topic's item, or NULL. */
struct retained_item *retained_table_find(const struct retained_table *t, struct str topic);
/* Copies the message into the table, where it replaces any other of its topic. */
struct retained_item *retained_table_put(struct retained_table *t, const struct entry *e);
/* Frees an item of the table. */
void retained_table_remove(struct retained_table *t, struct retained_item *item);

/* Returns what the message adds to a table's `bytes`. */
size_t retained_bytes(const struct entry *e);
/* Returns the message for another publish.  That publish gets a new time, so the expiry is
 * shortened by the message's age.  The headers lie in `headers`, a buffer without a limit. */
struct msg retained_make_copy(const struct entry *e, struct wall now, struct buf *headers);
/* Returns true if `a` loses against `b` in the order of core/types/types_retained.h. */
bool retained_is_older(const struct entry *a, const struct entry *b);

#endif
