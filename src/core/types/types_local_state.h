/* types_local_state.h - key-value state that one broker keeps for itself across restarts.
 *
 * An example is the position of an MQTT session in this broker's log, which would mean nothing to
 * another broker.  Unlike records (types_record.h), local state is not replicated.  Each entry has
 * a key and a body, and only the module that wrote the body understands it.
 *
 * A writer collects its changes in a list, and the store applies the list in order, in one
 * transaction.  The engine `jetstream` has no store, and discards the list.  This header defines
 * the encoding of that list in memory. */
#ifndef CORE_TYPES_TYPES_LOCAL_STATE_H
#define CORE_TYPES_TYPES_LOCAL_STATE_H

#include "base/buf.h"
#include "base/varint.h"

enum local_state_kind {
    LOCAL_STATE_PUT,  /* store the body under the key, replacing an earlier one */
    LOCAL_STATE_DROP, /* delete the entry with this key */
    /* Delete all entries whose keys begin with this key.  The key must end with a zero byte.  The
     * store does not check that, and deletes the wrong entries if the last byte is not zero. */
    LOCAL_STATE_DROP_ALL,
    LOCAL_STATE_KIND_COUNT
};

/* One change.  The strings are borrowed, and may contain any bytes.  Only LOCAL_STATE_PUT uses
 * `body`. */
struct local_state {
    enum local_state_kind kind;
    struct str            key, body;
};

/* An encoded list of changes, as a reference-counted blob (base/blob.h). */
struct local_state_list {
    size_t bytes; /* length of `at` */
    /* If this is not 0, the changes replace the contents of the fallback file, which the store
     * writes even while it refuses commits, and in which it sets room for so many entries aside.
     * Each change has to be a LOCAL_STATE_PUT with an empty body, and a key of at most 55 bytes. */
    size_t fallback_room;
    /* For each change: a byte for the kind, the lengths of key and body as varints, the key, the
     * body. */
    uint8_t at[];
};

/* Appends the encoding of the change *n, with copies of its key and body, to `list`.  The buffer
 * must be initialised and have no limit.  The encoding sets no limit on the size of key or body.
 * Nothing is stored until the caller copies the buffer into a struct local_state_list and commits
 * that, for example with server_save_state() (front/mqtt_server.h). */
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

/* Decodes the first change of *list into *n, advances *list past it, and returns true.  The strings
 * in *n point into the bytes of the list.  Returns false, and leaves *n unchanged, if the list is
 * empty.  The list must come from local_state_add(), because its encoding is not checked. */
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
