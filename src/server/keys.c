/* keys.c - the table of idempotency keys (keys.h).
 *
 * The remembered keys are rows in a ring, oldest first, and a map finds a row by the key's name. On
 * disk, each batch with keys has one entry of local state. Its numbers are big-endian and take 8
 * bytes each:
 *
 *     key     'k' ENTRY_NUMBER
 *     body    PUBLISHED_MS STREAM, then for each key: NAME (16 bytes) CONTENT SEQ LAMPORT
 */
#include "server/keys.h"

#include "base/big_endian.h"
#include "base/blob.h"
#include "base/check.h"
#include "base/digits.h"
#include "base/mem.h"

#include <string.h>

enum {
    NUMBER_BYTES  = 8,
    HEAD_BYTES    = 2 * NUMBER_BYTES,                          /* head of an entry: time, stream */
    ROW_BYTES     = sizeof(struct hash128) + 3 * NUMBER_BYTES, /* name, content, seq, lamport */
    RING_FIRST    = 64,
    PREFETCH_ROWS = 8,  /* the map of known keys is far larger than the processor's cache */
    DROPS_MAX     = 64, /* old entries that are deleted along with each new one */
};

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
    return hash128_eq(row_at(w->in, (uint64_t)(uintptr_t)value - 1)->key.name, w->key->name);
}

static bool
matches_in_flight(const void *value, const void *key)
{
    const struct key_in_flight *u = value;
    return hash128_eq(u->key.name, ((const struct key *)key)->name);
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

struct key
key_of(struct str user, struct str text, struct str topic, struct str body)
{
    const struct str name[] = {user, STR("\0"), text}; /* no user name contains a NUL */
    return (struct key){hash128(name, 3), hash64(topic) * 31 + hash64(body)};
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
    key->content = hash64(m->topic) * 31 + hash64(m->body);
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
    if (k->next - k->first == k->cap) {
        struct keys old = *k;
        k->cap          = k->cap > 0 ? 2 * k->cap : RING_FIRST;
        k->row          = mem_new(k->cap * sizeof *k->row);
        for (uint64_t i = k->first; i < k->next; i++)
            *row_at(k, i) = *row_at(&old, i);
        mem_free(old.row);
    }
    *row_at(k, k->next) = *row;
    map_add(&k->known, hash_of(&row->key), map_value_of(k->next++));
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
add_row(struct buf *body, const struct key *key, uint64_t seq, uint64_t lamport)
{
    uint8_t row[ROW_BYTES], *at = row + sizeof key->name.b;
    memcpy(row, key->name.b, sizeof key->name.b);
    at = be_put(at, key->content, NUMBER_BYTES);
    at = be_put(at, seq, NUMBER_BYTES);
    be_put(at, lamport, NUMBER_BYTES);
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
        be_put(be_put(head, (uint64_t)published.ms, NUMBER_BYTES), b->stream, NUMBER_BYTES);
        if (body.n == 0)
            CHECK(buf_add(&body, (struct str){head, sizeof head}) == ERR_OK);
        add_row(&body, &one, b->first + i, b->lamport_first + i);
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
    struct key key;
    memcpy(key.name.b, row, sizeof key.name.b);
    key.content = be_get(row + sizeof key.name.b, NUMBER_BYTES);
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

static void
load_rows(struct keys *k, uint64_t entry, struct str body, struct wall now)
{
    if (body.n < HEAD_BYTES)
        return;
    struct key_row row = {.published.ms = (int64_t)be_get(body.p, NUMBER_BYTES), .entry = entry};
    row.mark.stream    = be_get(body.p + NUMBER_BYTES, NUMBER_BYTES);
    for (body = str_cut(body, HEAD_BYTES, body.n); body.n >= ROW_BYTES;
         body = str_cut(body, ROW_BYTES, body.n)) {
        if (body.n / ROW_BYTES > PREFETCH_ROWS) {
            const struct key later = key_of_row(body.p + (size_t)PREFETCH_ROWS * ROW_BYTES);
            map_prefetch_slot(&k->known, hash_of(&later));
        }
        const uint8_t *at       = body.p + sizeof row.key.name.b;
        row.key                 = key_of_row(body.p);
        row.mark.seq            = be_get(at + NUMBER_BYTES, NUMBER_BYTES);
        row.lamport             = be_get(at + 2 * NUMBER_BYTES, NUMBER_BYTES);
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
