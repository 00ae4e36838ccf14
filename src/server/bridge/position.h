/* position.h - what a bridge remembers across restarts, reloads and a change of broker.
 *
 * It is one record for each name of a bridge, and stays when the section is removed:
 *
 *     client hearsay-cloud-5f0c6a1b2d3e    the client id, unless the section has one
 *     cursor AXYZ...                       the far side has acknowledged everything up to here
 *     out sensors/# -> site7/#             the retained messages of this rule have been sent
 *     in site7/commands/#                  the session at the far side has this subscription
 *
 * A record that lags only causes repeats, so most writes wait for the next commit. */
#ifndef SERVER_BRIDGE_POSITION_H
#define SERVER_BRIDGE_POSITION_H

#include "core/types/types.h"
#include "server/bridge/settings.h"

struct server;

struct position {
    uint64_t      id; /* of the record */
    char          client[SECTION_NAME_BYTES_MAX + sizeof "hearsay--123456789abc"];
    bool          has_cursor;
    struct vector cursor;
    uint64_t      stamp;
    struct buf    out, in; /* names of rules, each on a line */

    uint64_t      unsaved_count; /* messages that were finished since the last write */
    struct vector saved;         /* the cursor of that write */
    uint64_t      saved_hash;    /* ... and the hash of its record */
    struct mono   save_at;
};

/* Reads the record, and writes one for a new bridge.  With `start = latest`, that fixes the
 * bridge's beginning at the present end of the log.  A bridge whose cursor is damaged begins at
 * the start of the log instead.  The broker must have caught up. */
void position_load(struct position *p, struct server *s, const struct bridge_settings *settings);
void position_fini(struct position *p);
void position_save(struct position *p, struct server *s, bool is_urgent);
/* Writes the record if that is due.  Call it often. */
void position_save_if_due(struct position *p, struct server *s);

/* These two work on `out` and `in`.  The second returns true if the list has changed. */
bool position_has_rule(const struct buf *list, struct str name);
bool position_set_rules(struct buf *list, const struct bridge_rules *rules, uint64_t except_bits);

#endif
