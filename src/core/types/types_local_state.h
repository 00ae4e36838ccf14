/* types_local_state.h - what one broker remembers for itself across restarts, such as the place of
 * an MQTT session in its log.
 *
 * A note is a key and a body that only its writer understands.  Notes are local: no other broker
 * gets them.  A list is written in one transaction, in its order. */
#ifndef CORE_TYPES_TYPES_LOCAL_STATE_H
#define CORE_TYPES_TYPES_LOCAL_STATE_H

#include "base/buf.h"
#include "base/varint.h"

enum local_state_kind {
    LOCAL_STATE_PUT,      /* the body takes the place of an earlier one */
    LOCAL_STATE_DROP,     /* the note with this key goes */
    LOCAL_STATE_DROP_ALL, /* all notes whose keys begin like this go; the key ends with a zero byte
                           */
    LOCAL_STATE_KIND_COUNT
};

struct local_state {
    enum local_state_kind kind;
    struct str            key, body;
};

/* A blob. */
struct local_state_list {
    size_t  bytes;
    uint8_t at[]; /* for each note: kind, bytes of key and body as varints, key, body */
};

static inline void
local_state_add(struct buf *list, const struct local_state *n)
{
    uint8_t head[1 + 2 * VARINT_BYTES_MAX];
    head[0]      = (uint8_t)n->kind;
    size_t bytes = 1 + varint_put(head + 1, n->key.n);
    bytes += varint_put(head + bytes, n->body.n);
    CHECK(buf_add(list, (struct str){head, bytes}) == ERR_OK);
    CHECK(buf_add(list, n->key) == ERR_OK);
    CHECK(buf_add(list, n->body) == ERR_OK);
}

/* Take the first note off a list that local_state_add() made; false: none is left. */
static inline bool
local_state_next(struct str *list, struct local_state *n)
{
    uint64_t key = 0, body = 0;
    if (list->n == 0)
        return false;
    n->kind  = (enum local_state_kind)list->p[0];
    size_t a = 1 + varint_get(str_cut(*list, 1, list->n), &key);
    a += varint_get(str_cut(*list, a, list->n), &body);
    size_t key_end = a + (size_t)key, body_end = key_end + (size_t)body;
    n->key  = str_cut(*list, a, key_end);
    n->body = str_cut(*list, key_end, body_end);
    *list   = str_cut(*list, body_end, list->n);
    return true;
}

#endif
