/* start.h - where a bridge, a hook or a work group begins at a broker that is behind.
 *
 * `start = latest` means the end of the log.  A broker that is behind (core/past.h) knows neither
 * that end, nor whether the cluster has a position already.  If it began at the end of its own log
 * some seconds after its start, it would skip the messages that it has accepted meanwhile.  And
 * once it met a peer, it would send 30 days of old messages.
 *
 * So a broker that gets such a section writes a *start record* before it accepts a message.  The
 * record has the end of the log at that moment, and a new position begins there.  That end covers
 * no message that another position still owes, so positions can always be merged by their maximum.
 *
 * The broker *settles* the start when it has caught up with a peer, and deletes the record:
 *
 * - If no other position has turned up, the section is new.  The position then moves past the
 *   past, except in the streams of the other brokers that have a start record for the section.
 * - Otherwise the start has a *rival*, whose progress says which part of the past is finished.
 *
 * While the past arrives, nobody can tell which of the two holds, so the section waits.
 *
 * A `subject` names the section or group: it is the id of a group, or start_subject_of_bridge().
 * The record's body is "SUBJECT STREAM RIVAL ORIGIN CURSOR". */
#ifndef SERVER_SECTIONS_START_H
#define SERVER_SECTIONS_START_H

#include "core/types/types_record.h"

struct list;
struct server;

struct start {
    struct vector cursor; /* the merge of all brokers' records */
    uint64_t      stamp;
    bool          has_rival;
    /* A client's group cannot begin before its request.  This is the stream whose accepted messages
     * it has skipped for that reason, or 0. */
    uint64_t skipped_stream;
};

static inline uint64_t
start_subject_of_bridge(uint64_t position_id)
{
    return ~position_id;
}

/* Call this when the broker gets a section that starts at `latest`.  It writes a start record if
 * the section needs one.  With a position it needs none: the broker may only have restarted, and
 * the end of its log may cover messages that the position still owes. */
void start_note_section(struct server *s, uint64_t subject, bool has_position);
/* Does the same for a group that a client creates, and returns the vector at which it begins.  The
 * vector is valid until the next call of the server. */
const struct vector *start_note_group(struct server *s, uint64_t subject);
/* Returns true if the cluster may have a group already that a client creates here now. */
bool start_is_provisional(const struct server *s);

/* Returns true if this broker has a start record for the subject. */
bool start_is_open(const struct server *s, uint64_t subject);
/* Sets *subject to the next one with such a record, or returns false.  Begin with *node at NULL.
 * The caller may close the records on the way. */
bool start_next_open(const struct server *s, struct list **node, uint64_t *subject);
/* Returns true if start records can be settled now. */
bool start_may_settle(const struct server *s);
/* Returns true while the section or group must not send messages of the log. */
bool start_must_wait(const struct server *s, uint64_t subject);

/* Fills *start with the point that the subject's position has to cover now; the caller frees its
 * cursor.  Without a record, that is `latest`.  With `is_new`, the broker knows no position, so a
 * rival is one that has been deleted, and does not count. */
void start_read(const struct server *s, uint64_t subject, bool is_new, struct start *start);
/* Deletes this broker's start record for the subject, if it has one. */
void start_close(struct server *s, uint64_t subject);

/* Merges two positions: raises *cursor to `other` in the streams that still grow here.  Returns
 * true if the cursor has risen. */
bool start_raise_cursor(const struct server *s, struct vector *cursor, const struct vector *other);

/* Returns true if a peer had the record before it met this process. */
bool start_is_from_past(const struct server *s, const struct record *r);
/* Reports a stored record of the subject's position.  `can_begin` says that a broker writes such a
 * record to begin a position, unlike the progress of a group. */
void start_on_position(struct server *s, uint64_t subject, const struct record *r, bool can_begin);
/* Reports a start record that replaces the body `before`. */
void start_on_record(struct server *s, const struct record *r, struct str before);

#endif
