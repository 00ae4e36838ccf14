/* render.h - what clients get to read: messages, receipts, answers as JSON text.
 *
 * Hand-written digits and no format strings, since an answer leaves for every
 * message.  Output goes to buffers without a limit of their own (what goes into one
 * is bounded before), so appending cannot fail.
 *
 * Texts of messages are shown as they are when they are UTF-8; a body that is not
 * goes as base64, and a type or meta value that is not as "\ufffd". */
#ifndef FRONT_RENDER_H
#define FRONT_RENDER_H

#include "base/buf.h"
#include "core/types/types.h"

/* Append to a buffer that has no limit. */
static inline void
render(struct buf *out, struct str s)
{
    CHECK(buf_add(out, s) == ERR_OK);
}
void render_u64(struct buf *out, uint64_t value);
/* A string with its quotes; what is not UTF-8 becomes "\ufffd". */
void render_text(struct buf *out, struct str s);
/* 16 hex digits with quotes: random 64-bit numbers. */
void render_hex(struct buf *out, uint64_t value);
void render_mark(struct buf *out, struct mark m);
/* Appends `,"key":`, for a key that needs no escapes. */
void render_key(struct buf *out, const char *key);
/* These four append `,"key":value` to an object that has begun. */
void render_count(struct buf *out, const char *key, uint64_t value);
void render_time(struct buf *out, const char *key, struct wall time);
void render_string(struct buf *out, const char *key, struct str text);
void render_string_or_null(struct buf *out, const char *key, struct str text); /* null if empty */
/* Ends an answer on a JSON socket, with the key "ref" unless `ref` is empty. */
void render_end(struct buf *out, struct str ref);

/* The same as the next one but for the body, which belongs at *at. */
void render_message_around(struct buf *out, const struct entry *e, struct str cursor, size_t *at);
/* {"id":...,"topic":...,"lamport":...,"origin":...,"time":...,"type":...,"meta":{...},
 * "retain":true,"body":...,"cursor":...}; `cursor` may be empty.  Of one that is live there is no
 * id, but "stored":false and, where some before it are lost, "lost":N. */
void render_message(struct buf *out, const struct entry *e, struct str cursor);
/* The same without "lamport", "origin" and "cursor". */
void render_message_without_stamp(struct buf *out, const struct entry *e);

/* {"stream":...,"origin":...,"from":...,"to":...}: messages that are gone. */
void render_gap(struct buf *out, const struct entry *gap);
/* The same with "at": so many messages of the page come before it. */
void render_page_gap(struct buf *out, const struct entry *gap, uint32_t at);

/* The next "name: value\n" of stored headers; false: none left. */
bool render_next_header(struct str *rest, struct str *name, struct str *value);

/* {"type":"publish","topic":...,"message":...,"lamport_timestamp":...,"id":...,"cursor":...}\n
 * `cursor` may be empty.  Of one that is live neither id nor cursor, but the same as above. */
void render_delivery(struct buf *out, const struct entry *e, struct str cursor);

/* The same but for the message, which belongs at *at. */
void render_delivery_around(struct buf *out, const struct entry *e, struct str cursor, size_t *at);

/* {"type":"gap","stream":...,"origin":...,"from":...,"to":...,"cursor":...}\n */
void render_gap_delivery(struct buf *out, const struct entry *gap, struct str cursor);

enum causal { CAUSAL_UNASKED, CAUSAL_YES, CAUSAL_NO };

/* {"type":"ack","id":...,"lamport_timestamp":...,"causal":...,"ref":...}\n  `ref` is JSON or empty.
 * mark.stream 0: live, with "stored":false in place of the id. */
void render_ack(struct buf *out, struct mark m, uint64_t lamport, enum causal causal,
                struct str ref);
/* {"type":"subscribed","cursor":...,"ref":...}\n */
void render_subscribed(struct buf *out, struct str cursor, struct str ref);
/* {"type":"error","error":...,"id":...,"ref":...}\n  mark.stream 0: no id. */
void render_ok(struct buf *out, struct str ref);
void render_error(struct buf *out, struct str error, struct mark m, struct str ref);

struct receipt {
    struct mark mark; /* stream 0: live, with "stored":false in place of the id */
    uint64_t    lamport;
    struct str  origin, cursor;
    uint32_t    copies;
    bool        causal;
    bool        is_deferred; /* not on disk yet, so an answer on a JSON socket says "copies":0 */
    bool        is_repeated; /* "duplicate":true: it was published before, with the same key */
    struct wall due;         /* when it is published; 0: it was */
    bool        fewer; /* copies than were asked for; for answers without a status of their own */
};
/* {"id":...,"lamport":...,"origin":...,"copies":...,"cursor":...,"causal":...,"due":...,
 * "status":202}\n  The status only when there are fewer. */
void render_receipt(struct buf *out, const struct receipt *r);
/* As render_ack(), with "copies" unless they are 0, and "duplicate", "due" and "status" as above.
 */
void render_full_ack(struct buf *out, const struct receipt *r, enum causal causal, struct str ref);

#endif
