/* position.h - what a bridge remembers across restarts, reloads and a change of broker.
 *
 * It is one record for each name of a bridge, and stays when the section is removed:
 *
 *     client hearsay-cloud-5f0c6a1b2d3e    the client id, unless the section has one
 *     cursor AXYZ...                       the far side has acknowledged everything up to here
 *     out sensors/# -> site7/#             the retained messages of this rule have been sent
 *     in site7/commands/#                  the session at the far side has this subscription
 *     qos2 yes                             that session may hold packet ids (packet_ids.h)
 *     resend                               all retained messages have to be sent again
 *     inherited site7/commands/#           release 0.2.0 has used this filter (inherited.h)
 *     sessionless                          that release has connected last, without a session
 *     provisional                          a broker that was behind has made up the client id
 *
 * A record that lags only causes repeats, so most writes wait for the next commit.  It is written
 * every few seconds, so the lines for rules beyond the first 64 are a second record.
 *
 * Several brokers may write the record, on both sides of a cut or after the loss of a disk.  No
 * cursor covers a message that the far side still needs (server/sections/start.h), so two cursors
 * are merged by their maximum.  If that raises the later write, two brokers have sent messages in
 * an unknown order, and a resend is due.  The other lines are those of the later write, but a
 * provisional record loses against one that is not.
 *
 * An alarm or a republish section has the same record, and uses only its lines `cursor` and `out`.
 */
#ifndef SERVER_BRIDGE_POSITION_H
#define SERVER_BRIDGE_POSITION_H

#include "core/types/types.h"
#include "server/config/config_sections.h"

struct server;

struct position {
    uint64_t      id; /* of the record */
    char          client[SECTION_NAME_BYTES_MAX + sizeof "hearsay--123456789abc"];
    bool          has_cursor, is_provisional, has_used_qos2, is_resend_due, is_sessionless;
    struct vector cursor;
    uint64_t      stamp;
    struct buf    out, in, inherited; /* names of rules, each on a line */

    uint64_t      unsaved_count; /* messages that were finished since the last write */
    struct vector saved;         /* the cursor of that write */
    uint64_t      saved_hash;    /* ... and the hash of its record */
    struct mono   save_at;
    uint64_t      changes; /* sections.position_changes when the record was last read */
};

/* The section to which a position belongs. */
struct position_owner {
    const struct config_section *section;
    bool                         reads_log, starts_at_latest, needs_client_id;
};

/* Returns the id of a section's record. */
uint64_t position_id(const char *kind, struct str name);
/* Call this when the broker gets the section, before it accepts another message. */
void position_note_start(struct server *s, struct position_owner owner);
/* Reads the record, writes one for a new bridge, and settles the start if that is due.  A bridge
 * whose cursor is damaged begins at the start of the log.  The broker must have caught up. */
void position_load(struct position *p, struct server *s, struct position_owner owner);
void position_fini(struct position *p);
void position_save(struct position *p, struct server *s, bool is_urgent);
/* Returns true if position_save_if_due() would write the record now. */
bool position_is_due(const struct position *p, const struct server *s);
/* Writes the record if that is due.  Call it often. */
void position_save_if_due(struct position *p, struct server *s);

/* Writes the merge of two records to `merged`, and returns true, unless it equals `winner`. */
bool position_merge_records(const struct server *s, struct str winner, struct str loser,
                            struct buf *merged);
/* Merges the record into *p if another writer may have changed it.  Returns true if *p has changed.
 * The client id is replaced only if it was provisional. */
bool position_merge(struct position *p, const struct server *s);

/* These two work on `out` and `in`.  The second takes `names` over, and returns true if the list
 * has changed. */
bool position_has_name(const struct buf *list, struct str name);
bool position_replace_names(struct buf *list, struct buf *names);

#endif
