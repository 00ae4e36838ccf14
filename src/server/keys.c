/* keys.c - the table of idempotency keys (keys.h).
 *
 * The remembered keys are rows in a ring, oldest first, and a map finds a row by the key's name. On
 * disk, each batch with keys has one entry of local state. Its numbers are big-endian and take 8
 * bytes each, unless a size is given:
 *
 *     key     'k' ENTRY_NUMBER
 *     body    PUBLISHED_MS STREAM+2^63 FIRST_SEQ FIRST_LAMPORT,
 *             then for each key: NAME (its first 12 bytes) CONTENT (4) INDEX_IN_THE_BATCH (2)
 *
 * Up to schema 5, the body was PUBLISHED_MS STREAM, then for each key: NAME (16) CONTENT SEQ
 * LAMPORT.
 */
#include "server/keys.h"

#include "base/big_endian.h"
#include "base/blob.h"
#include "base/check.h"
#include "base/digits.h"
#include "base/mem.h"

#include <string.h>

enum {
    NUMBER_BYTES   = 8,
    NAME_BYTES     = 12, /* of a name tell keys apart */
    CONTENT_BYTES  = 4,
    INDEX_BYTES    = 2,
    HEAD_BYTES     = 4 * NUMBER_BYTES,
    ROW_BYTES      = NAME_BYTES + CONTENT_BYTES + INDEX_BYTES,
    OLD_HEAD_BYTES = 2 * NUMBER_BYTES,
    OLD_ROW_BYTES  = sizeof(struct hash128) + 3 * NUMBER_BYTES,
    RING_FIRST     = 64,
    PREFETCH_ROWS  = 8,  /* the map of known keys is far larger than the processor's cache */
    DROPS_MAX      = 64, /* old entries that are deleted along with each new one */
};

#define NEW_FORM (UINT64_C(1) << 63)
static_assert(BATCH_MESSAGES_MAX <= UINT16_MAX, "an index fits");

struct key_in_flight {
    struct key key;
    uint64_t   serial; /* 0: the message is not from a client of this broker */
};

/* The argument of matches_known(). */
struct key_search {
    const struct keys *in;
    const struct key  *key;
};

static uint64_t
hash_of(const struct key *key)
{
    return be_get(key->name.b, NUMBER_BYTES);
}

static bool
have_same_name(const struct key *a, const struct key *b)
{
    return memcmp(a->name.b, b->name.b, NAME_BYTES) == 0;
}

static struct key_row *
row_at(const struct keys *k, uint64_t number)
{
    return &k->row[number & (k->cap - 1)];
}

/* The low bits of a row's number are enough to find the row.  With all bits, the value of every
 * 2^32nd row would be NULL on a 32-bit machine. */
static void *
map_value_of(uint64_t number)
{
    return (void *)(uintptr_t)((number & INT32_MAX) + 1);
}

static bool
matches_known(const void *value, const void *wanted)
{
    const struct key_search *w = wanted;
    return have_same_name(&row_at(w->in, (uint64_t)(uintptr_t)value - 1)->key, w->key);
}

static bool
matches_in_flight(const void *value, const void *key)
{
    const struct key_in_flight *u = value;
    return have_same_name(&u->key, key);
}

static struct key_in_flight *
find_in_flight(const struct keys *k, const struct key *key)
{
    return map_find(&k->in_flight, hash_of(key), matches_in_flight, key);
}

struct keys *
keys_new(void)
{
    struct keys *k = mem_new(sizeof *k);
    *k             = (struct keys){.entry_first = 1, .entry_next = 1};
    map_init(&k->known);
    map_init(&k->in_flight);
    buf_init(&k->headers, 0);
    return k;
}

static void
end_in_flight(struct keys *k, struct key_in_flight *u)
{
    map_remove(&k->in_flight, hash_of(&u->key), u);
    mem_free(u);
}

void
keys_free(struct keys *k)
{
    size_t at = 0;
    for (struct key_in_flight *u; (u = map_next(&k->in_flight, &at));)
        mem_free(u);
    map_fini(&k->in_flight);
    map_fini(&k->known);
    buf_fini(&k->headers);
    mem_free(k->row);
    mem_free(k);
}

static uint32_t
hash_content(struct str topic, struct str body)
{
    return (uint32_t)(hash64(topic) * 31 + hash64(body));
}

struct key
key_of(struct str user, struct str text, struct str topic, struct str body)
{
    const struct str name[] = {user, STR("\0"), text}; /* no user name contains a NUL */
    return (struct key){hash128(name, 3), hash_content(topic, body)};
}

void
key_write(struct buf *headers, const struct key *key)
{
    char text[2 * DIGITS_HEX64 + 1];
    digits_hex64(text, be_get(key->name.b, NUMBER_BYTES));
    digits_hex64(text + DIGITS_HEX64, be_get(key->name.b + NUMBER_BYTES, NUMBER_BYTES));
    text[2 * DIGITS_HEX64] = '\n';
    CHECK(buf_add(headers, STR(KEY_HEADER)) == ERR_OK);
    CHECK(buf_add(headers, (struct str){(const uint8_t *)text, sizeof text}) == ERR_OK);
}

struct str
keys_prepend(struct keys *k, const struct key *key, struct str headers)
{
    buf_reset(&k->headers);
    key_write(&k->headers, key);
    CHECK(buf_add(&k->headers, headers) == ERR_OK);
    return buf_str(&k->headers);
}

/* Reads the key from the message's first header. Returns false if the message has no key. */
static bool
read_key(const struct msg *m, struct key *key)
{
    const struct str name = STR(KEY_HEADER);
    if (m->headers.n < name.n + 2 * DIGITS_HEX64 || !str_starts(m->headers, name))
        return false;
    for (size_t i = 0; i < sizeof key->name.b; i += NUMBER_BYTES) {
        uint64_t half;
        if (!digits_read_hex64(m->headers.p + name.n + 2 * i, &half))
            return false;
        be_put(key->name.b + i, half, NUMBER_BYTES);
    }
    key->content = hash_content(m->topic, m->body);
    return true;
}

/* ---- remembered keys ---- */

static void
forget_first(struct keys *k)
{
    uint64_t             number = k->first++;
    const struct key_row old    = *row_at(k, number);
    map_remove(&k->known, hash_of(&old.key), map_value_of(number));
    map_prefetch_slot(&k->known, hash_of(&row_at(k, number + PREFETCH_ROWS)->key));
}

static void
forget_old(struct keys *k, struct wall now)
{
    while (k->first < k->next && now.ms - row_at(k, k->first)->published.ms >= KEY_MS)
        forget_first(k);
}

static bool
is_old(struct wall published, struct wall now)
{
    return now.ms - published.ms >= KEY_MS;
}

static struct key_row *
find_known(const struct keys *k, const struct key *key)
{
    struct key_search w     = {k, key};
    void             *value = map_find(&k->known, hash_of(key), matches_known, &w);
    return value ? row_at(k, (uint64_t)(uintptr_t)value - 1) : NULL;
}

static void
resize_ring(struct keys *k, size_t cap)
{
    struct keys old = *k;
    k->cap          = cap;
    k->row          = mem_new(k->cap * sizeof *k->row);
    for (uint64_t i = k->first; i < k->next; i++)
        *row_at(k, i) = *row_at(&old, i);
    mem_free(old.row);
}

/* The first message with a key counts. A row that arrived late from another broker can expire
 * before it reaches the front of the ring. A new message with the same key then reuses that row,
 * which keeps its entry number, so that entries are still deleted in order. */
static void
remember_key(struct keys *k, const struct key_row *row, struct wall now)
{
    struct key_row *known = find_known(k, &row->key);
    if (known && is_old(known->published, now)) {
        uint64_t entry = known->entry;
        *known         = *row;
        known->entry   = entry;
    }
    if (known || is_old(row->published, now))
        return;
    if (k->next - k->first == KEYS_MAX)
        forget_first(k);
    if (k->next - k->first == k->cap)
        resize_ring(k, k->cap > 0 ? 2 * k->cap : RING_FIRST);
    *row_at(k, k->next) = *row;
    map_add(&k->known, hash_of(&row->key), map_value_of(k->next++));
}

void
keys_tick(struct keys *k, struct wall now)
{
    forget_old(k, now);
    size_t cap = k->cap;
    while (cap > RING_FIRST && k->next - k->first < cap / 4)
        cap /= 2;
    if (cap < k->cap)
        resize_ring(k, cap);
    map_shrink(&k->known);
}

enum err
keys_find(struct keys *k, const struct key *key, struct wall now, struct key_row *row)
{
    map_prefetch_slot(&k->known, hash_of(key));
    const struct key_in_flight *u = find_in_flight(k, key);
    *row                          = (struct key_row){0};
    forget_old(k, now);
    if (u)
        return u->key.content == key->content ? ERR_BUSY : ERR_INVALID;
    const struct key_row *known = find_known(k, key);
    if (!known || is_old(known->published, now))
        return ERR_NOTFOUND;
    *row = *known;
    return known->key.content == key->content ? ERR_OK : ERR_INVALID;
}

void
keys_begin(struct keys *k, const struct key *key, uint64_t serial)
{
    struct key_in_flight *u = mem_new(sizeof *u);
    *u                      = (struct key_in_flight){*key, serial};
    map_add(&k->in_flight, hash_of(key), u);
}

void
keys_fail(struct keys *k, uint64_t serial, uint64_t count)
{
    struct key_in_flight **failed =
        mem_new((k->in_flight.count + 1) * sizeof(struct key_in_flight *));
    size_t at = 0, n = 0;
    for (struct key_in_flight *u; (u = map_next(&k->in_flight, &at));)
        if (u->serial - serial < count)
            failed[n++] = u;
    while (n > 0)
        end_in_flight(k, failed[--n]);
    mem_free(failed);
}

/* ---- entries on disk ---- */

static void
format_entry_key(uint8_t to[1 + NUMBER_BYTES], uint64_t number)
{
    to[0] = KEY_STATE_PREFIX;
    be_put(to + 1, number, NUMBER_BYTES);
}

static void
add_row(struct buf *body, const struct key *key, uint32_t index)
{
    uint8_t row[ROW_BYTES], *at = row + NAME_BYTES;
    memcpy(row, key->name.b, NAME_BYTES);
    be_put(be_put(at, key->content, CONTENT_BYTES), index, INDEX_BYTES);
    CHECK(buf_add(body, (struct str){row, sizeof row}) == ERR_OK);
}

/* Appends deletions for up to DROPS_MAX entries whose keys are all forgotten. If no key is
 * remembered, nothing is deleted, because entries may still be on their way to the disk. */
static void
drop_old_entries(struct keys *k, struct buf *list)
{
    uint64_t oldest = k->first < k->next ? row_at(k, k->first)->entry : 0;
    for (int i = 0; i < DROPS_MAX && k->entry_first < oldest; i++) {
        uint8_t key[1 + NUMBER_BYTES];
        format_entry_key(key, k->entry_first++);
        local_state_add(list,
                        &(struct local_state){LOCAL_STATE_DROP, {key, sizeof key}, {NULL, 0}});
    }
}

struct local_state_list *
keys_encode_batch(struct keys *k, const struct batch *b, struct wall now)
{
    uint8_t    key[1 + NUMBER_BYTES], head[HEAD_BYTES];
    struct buf list, body;
    struct key one;
    /* The batch's own time counts, since the batch may have arrived late. It is capped at `now`,
     * since the clock of its broker may be ahead. */
    const struct wall published = b->wall.ms < now.ms ? b->wall : now;
    buf_init(&body, 0);
    for (uint32_t i = 0; i < b->count; i++) {
        if (b->msg[i].headers.n == 0 || b->msg[i].flags & MSG_DIGEST_ONLY ||
            !read_key(&b->msg[i], &one))
            continue;
        if (body.n == 0) {
            const uint64_t number[] = {(uint64_t)published.ms, b->stream | NEW_FORM, b->first,
                                       b->lamport_first};
            for (size_t n = 0; n < sizeof number / sizeof *number; n++)
                be_put(head + n * NUMBER_BYTES, number[n], NUMBER_BYTES);
            CHECK(buf_add(&body, (struct str){head, sizeof head}) == ERR_OK);
        }
        add_row(&body, &one, i);
    }
    if (body.n == 0)
        return NULL;
    forget_old(k, now);
    buf_init(&list, 0);
    format_entry_key(key, k->entry_next++);
    local_state_add(&list,
                    &(struct local_state){LOCAL_STATE_PUT, {key, sizeof key}, buf_str(&body)});
    drop_old_entries(k, &list);
    struct local_state_list *notes = blob_new(sizeof *notes + list.n);
    notes->bytes                   = list.n;
    memcpy(notes->at, buf_str(&list).p, list.n);
    buf_fini(&list);
    buf_fini(&body);
    return notes;
}

static struct key
key_of_row(const uint8_t *row)
{
    struct key key = {.content = (uint32_t)be_get(row + NAME_BYTES, CONTENT_BYTES)};
    memcpy(key.name.b, row, NAME_BYTES);
    return key;
}

/* Returns the rows in a result of keys_encode_batch(), whose first change is the new entry. */
static struct str
rows_of(const struct local_state_list *list)
{
    struct str         rest = {list->at, list->bytes};
    struct local_state entry;
    CHECK(local_state_next(&rest, &entry));
    return entry.key.p[0] == KEY_STATE_PREFIX ? str_cut(entry.body, HEAD_BYTES, entry.body.n)
                                              : STR("");
}

void
keys_on_storing(struct keys *k, const struct local_state_list *list)
{
    struct str rows = rows_of(list);
    for (size_t at = 0; at < rows.n; at += ROW_BYTES) {
        struct key key = key_of_row(rows.p + at);
        if (!find_in_flight(k, &key) && !find_known(k, &key))
            keys_begin(k, &key, 0);
    }
}

void
keys_on_not_stored(struct keys *k, const struct local_state_list *list)
{
    struct str rows = rows_of(list);
    for (size_t at = 0; at < rows.n; at += ROW_BYTES) {
        struct key            key = key_of_row(rows.p + at);
        struct key_in_flight *u   = find_in_flight(k, &key);
        if (u && u->serial == 0)
            end_in_flight(k, u);
    }
}

/* Sets the key, the seq and the Lamport time of *row.  `entry` is the body that has the bytes. */
static void
decode_row(struct str entry, const uint8_t *bytes, struct key_row *row)
{
    row->key = key_of_row(bytes);
    if (be_get(entry.p + NUMBER_BYTES, NUMBER_BYTES) & NEW_FORM) {
        uint64_t index = be_get(bytes + NAME_BYTES + CONTENT_BYTES, INDEX_BYTES);
        row->mark.seq  = be_get(entry.p + 2 * NUMBER_BYTES, NUMBER_BYTES) + index;
        row->lamport   = be_get(entry.p + 3 * NUMBER_BYTES, NUMBER_BYTES) + index;
    } else {
        const uint8_t *at = bytes + sizeof row->key.name.b;
        row->key.content  = (uint32_t)be_get(at, NUMBER_BYTES);
        row->mark.seq     = be_get(at + NUMBER_BYTES, NUMBER_BYTES);
        row->lamport      = be_get(at + 2 * NUMBER_BYTES, NUMBER_BYTES);
    }
}

static void
load_rows(struct keys *k, uint64_t entry, struct str body, struct wall now)
{
    if (body.n < OLD_HEAD_BYTES)
        return;
    struct key_row row    = {.published.ms = (int64_t)be_get(body.p, NUMBER_BYTES), .entry = entry};
    uint64_t       stream = be_get(body.p + NUMBER_BYTES, NUMBER_BYTES);
    size_t         row_bytes = stream & NEW_FORM ? ROW_BYTES : OLD_ROW_BYTES;
    row.mark.stream          = stream & ~NEW_FORM;
    for (size_t at = stream & NEW_FORM ? HEAD_BYTES : OLD_HEAD_BYTES; at + row_bytes <= body.n;
         at += row_bytes) {
        if (at + (PREFETCH_ROWS + 1) * row_bytes <= body.n) {
            const struct key later = key_of_row(body.p + at + PREFETCH_ROWS * row_bytes);
            map_prefetch_slot(&k->known, hash_of(&later));
        }
        decode_row(body, body.p + at, &row);
        struct key_in_flight *u = find_in_flight(k, &row.key);
        if (u)
            end_in_flight(k, u);
        remember_key(k, &row, now);
    }
}

void
keys_on_stored(struct keys *k, const struct local_state_list *list, struct wall now)
{
    struct str         rest = {list->at, list->bytes};
    struct local_state n;
    forget_old(k, now);
    while (local_state_next(&rest, &n))
        if (n.kind == LOCAL_STATE_PUT && n.key.p[0] == KEY_STATE_PREFIX)
            load_rows(k, be_get(n.key.p + 1, NUMBER_BYTES), n.body, now);
}

void
keys_restore(struct keys *k, struct str key, struct str body, struct wall now)
{
    if (key.n != 1 + NUMBER_BYTES)
        return;
    uint64_t number = be_get(key.p + 1, NUMBER_BYTES);
    if (k->entry_next == 1)
        k->entry_first = number;
    k->entry_next = number + 1;
    load_rows(k, number, body, now);
    forget_old(k, now);
}
