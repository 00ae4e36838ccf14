/* inquiry.h - asks all brokers about their clients, or about what a deletion would remove.
 *
 * Sessions and refusals are known only to the broker that has them, but an operator should not have
 * to know which one that is.  So the broker that gets the HTTP request sends the same inquiry to
 * every member, itself included, and joins the answers.  It waits at most INQUIRY_MS, and names the
 * members that have not answered.  Nothing is stored or retried.  docs/internals/PEER.md has the
 * bytes. */
#ifndef FRONT_INQUIRY_H
#define FRONT_INQUIRY_H

#include "base/buf.h"
#include "base/limits.h"

struct conn;
struct server;
struct store_reply;

enum {
    INQUIRY_MS          = 3000,
    INQUIRY_DELETION_MS = 15000, /* instead, since 100,000 series may have to be read */
    INQUIRY_ROWS_MAX    = 1000,
    INQUIRY_BYTES_MAX   = 500 << 10, /* the rows of one answer, so that it fits into a frame */
};

/* These numbers are part of the peer protocol. */
enum inquiry_kind {
    INQUIRY_SESSIONS = 1,
    INQUIRY_REFUSALS,
    INQUIRY_KICK,
    INQUIRY_END,
    INQUIRY_DELETION, /* `text` is a record's body, and the only row is a layer's preview */
    INQUIRY_UNDO,     /* likewise, for an undo */
    INQUIRY_PROGRAMS, /* `from` is an enum program_order */
};
enum program_order { PROGRAMS_BY_MESSAGES, PROGRAMS_BY_BYTES, PROGRAMS_BY_READS, PROGRAMS_BY_LAG };
enum inquiry_flag {
    INQUIRY_ALL   = 1, /* ask all members, and not only this broker */
    INQUIRY_EXACT = 2, /* `text` is a whole client id, and not something to search for */
    INQUIRY_ENDED = 4, /* also list clients whose sessions have ended */
};
enum kick_result { KICK_NO_SESSION, KICK_WAS_AWAY, KICK_WAS_CONNECTED, KICK_NOT_READY };

struct inquiry {
    uint64_t kind, flags, limit;
    /* Where a list of sessions continues.  The upper 32 bits are the rank of a member in the order
     * of addresses, and the lower ones are a position at that member. */
    uint64_t   from;
    struct str text;
    struct str admin; /* the administrator who kicks the client, for the log */
};

struct inquiry_row {
    uint64_t   order;   /* a session's next position, a refusal's time, or a program's figure */
    struct str object;  /* a JSON object with at least one member */
    struct str filters; /* each ends with a newline; the asking broker applies its user's rights */
};

struct inquiry_answer {
    uint64_t   result; /* the number of sessions or programs, or an enum kick_result */
    uint64_t   next;   /* the position at which the list continues; 0 at its end */
    struct buf rows;
};

/* ---- asking ---- */

struct inquired_broker {
    char name[HOST_BYTES_MAX + sizeof "[]:65535"];
    bool is_self;
    bool is_store; /* the session store, which comes last, and whose positions may exceed 32 bits */
    const char           *problem; /* why there is no answer; NULL if there is one */
    struct inquiry_answer answer;  /* zero and without rows if there is none */
};

/* Gets the members in the order of their ranks.  All arguments are borrowed for the call. */
typedef void inquiry_done(struct conn *c, const struct inquiry *q,
                          const struct inquired_broker *broker, uint32_t count);

/* Calls `done` once, perhaps before it returns, unless `c` closes first.  Returns LIMIT, and does
 * nothing, if too many inquiries wait for other brokers. */
MUST_USE enum err server_inquire(struct conn *c, const struct inquiry *q, inquiry_done *done);

/* ---- answering ----
 *
 * These fill an empty answer.  `reader` is the conn that asks, or NULL if another broker does. */

void mqtt_answer_sessions(struct server *server, const struct conn *reader, const struct inquiry *q,
                          uint64_t own_rank, struct inquiry_answer *a);
void mqtt_answer_kick(struct server *server, const struct inquiry *q, struct inquiry_answer *a);
/* Applies the inquiry to a value of the session store (session_store.h): adds its row to the
 * answer, or begins to end its session.  Returns OK; NOTFOUND if the value does not match; BUSY if
 * a broker holds the client; or LIMIT if the answer is full. */
enum err mqtt_answer_stored(struct server *server, const struct inquiry *q,
                            const struct store_reply *stored, struct inquiry_answer *a);
void     refusals_answer(const struct server *s, const struct conn *reader, const struct inquiry *q,
                         struct inquiry_answer *a);
/* Lists the clients of HTTP and of JSON sockets, the highest figure first. */
void programs_answer(struct server *s, const struct inquiry *q, struct inquiry_answer *a);

/* Returns true if `text` contains q->text, whatever the case of its ASCII letters.  Only the first
 * 256 bytes of `text` are searched. */
bool inquiry_matches(const struct inquiry *q, struct str text);
/* Sets *topic to that of the message at `lsn`, which is empty for a gap or an erased message.
 * Returns false if that part of the log is not in memory. */
bool server_topic_at(const struct server *s, uint64_t lsn, struct str *topic);

/* ---- bytes ----
 *
 * The functions that read take their value off the front of *from, and return false if it is
 * malformed.  Their results point into the input. */

void          inquiry_put(struct buf *out, const struct inquiry *q);
MUST_USE bool inquiry_get(struct str *from, struct inquiry *q);
/* Returns false, and appends nothing, if `rows` would become longer than `bytes_max`. */
MUST_USE bool inquiry_put_row(struct buf *rows, const struct inquiry_row *row, size_t bytes_max);
MUST_USE bool inquiry_get_row(struct str *from, struct inquiry_row *row);
/* Returns true if `rows` consists of whole rows whose objects and filters are valid. */
bool inquiry_rows_are_valid(struct str rows);

#endif
