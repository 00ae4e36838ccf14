#include "server/keys.h"

#include "base/big_endian.h"
#include "base/blob.h"
#include "tests/unit.h"

#include <stdio.h>

static const struct wall now = {1000000};

static struct key
key(const char *text, const char *body)
{
    return key_of(STR("u"), str_of(text), STR("t"), str_of(body));
}

/* Returns the local state for a batch of one message with this key and publish time. */
static struct local_state_list *
seal_late(struct keys *k, const struct key *of, const char *body, uint64_t seq, struct wall wall,
          struct wall at)
{
    struct buf headers;
    buf_init(&headers, 0);
    key_write(&headers, of);
    assert_int_equal(headers.n, KEY_LINE_BYTES);
    CHECK(buf_add(&headers, STR("meta-a: b\n")) == ERR_OK);
    const struct msg msg[] = {
        {.topic = STR("x")},
        {.topic = STR("t"), .headers = buf_str(&headers), .body = str_of(body)}};
    const struct batch       b     = {.stream        = 7,
                                      .first         = seq - 1,
                                      .count         = 2,
                                      .lamport_first = 100 + seq,
                                      .msg           = msg,
                                      .wall          = wall};
    struct local_state_list *notes = keys_encode_batch(k, &b, at);
    buf_fini(&headers);
    return notes;
}

static struct local_state_list *
seal(struct keys *k, const struct key *of, const char *body, uint64_t seq, struct wall at)
{
    return seal_late(k, of, body, seq, at, at);
}

static void
store(struct keys *k, const char *text, uint64_t seq, struct wall at)
{
    const struct key         one   = key(text, "body");
    struct local_state_list *notes = seal(k, &one, "body", seq, at);
    keys_on_stored(k, notes, at);
    blob_drop(notes);
}

/* Broken if a repeated message is stored twice, or a different message is mistaken for a
 * repetition. */
static void
the_first_of_a_key_counts(void **state)
{
    struct keys     *k   = keys_new();
    const struct key one = key("a", "body"), other = key("a", "another");
    struct key_row   row;
    (void)state;
    assert_int_equal(keys_find(k, &one, now, &row), ERR_NOTFOUND);
    keys_begin(k, &one, 5);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_BUSY);
    assert_int_equal(keys_find(k, &other, now, &row), ERR_INVALID);
    struct local_state_list *notes = seal(k, &one, "body", 9, now);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_BUSY);
    keys_on_stored(k, notes, now);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_OK);
    assert_true(row.mark.stream == 7 && row.mark.seq == 9 && row.lamport == 110);
    assert_int_equal(keys_find(k, &other, now, &row), ERR_INVALID);
    store(k, "a", 12, now); /* from another broker, which did not know the key */
    assert_int_equal(keys_find(k, &one, now, &row), ERR_OK);
    assert_int_equal(row.mark.seq, 9);
    assert_int_equal(keys_find(k, &one, (struct wall){now.ms + KEY_MS - 1}, &row), ERR_OK);
    assert_int_equal(keys_find(k, &one, (struct wall){now.ms + KEY_MS}, &row), ERR_NOTFOUND);
    blob_drop(notes);
    keys_free(k);
}

/* Broken if a broker that receives old messages mistakes new ones with the same keys for
 * repetitions, and does not store them. */
static void
what_comes_late_is_known_no_longer(void **state)
{
    struct keys      *k    = keys_new();
    const struct key  one  = key("a", "body");
    const struct wall late = {now.ms - KEY_MS + 10}, next = {now.ms + 10};
    struct key_row    row;
    (void)state;
    store(k, "b", 2, now);
    for (int64_t ms = 0; ms <= 10; ms += 10) {
        struct local_state_list *notes =
            seal_late(k, &one, "body", 4, (struct wall){late.ms - 10 + ms}, now);
        keys_begin(k, &one, 1);
        keys_on_stored(k, notes, now);
        assert_int_equal(keys_find(k, &one, now, &row), ms == 0 ? ERR_NOTFOUND : ERR_OK);
        blob_drop(notes);
    }
    assert_int_equal(keys_find(k, &one, next, &row), ERR_NOTFOUND);
    store(k, "a", 8, next);
    assert_int_equal(keys_find(k, &one, next, &row), ERR_OK);
    assert_int_equal(row.mark.seq, 8);
    keys_free(k);
}

/* Broken if a publish that failed could not be repeated. */
static void
what_failed_may_be_published_again(void **state)
{
    struct keys   *k = keys_new();
    struct key_row row;
    (void)state;
    for (uint64_t i = 0; i < 3; i++) {
        char text[] = {(char)('a' + i), '\0'};
        keys_begin(k, &(struct key){key(text, "").name, 0}, 10 + i);
    }
    keys_fail(k, 10, 2);
    const struct key a = {key("a", "").name, 0}, c = {key("c", "").name, 0};
    assert_int_equal(keys_find(k, &a, now, &row), ERR_NOTFOUND);
    assert_int_equal(keys_find(k, &c, now, &row), ERR_BUSY);
    keys_free(k);
}

/* Broken if batches without keys cost a write, or a damaged header or entry crashes the broker. */
static void
what_is_no_key_is_left_alone(void **state)
{
    struct keys     *k     = keys_new();
    const struct msg msg[] = {
        {.topic = STR("t"), .headers = STR("once: 12\n")},
        {.topic = STR("t"), .headers = STR("once: 0123456789abcdef0123456789abcdeg\n")},
        {.topic = STR("t"), .headers = STR("meta-a: 0123456789abcdef0123456789abcdef\n")}};
    (void)state;
    assert_null(keys_encode_batch(
        k, &(struct batch){.stream = 7, .first = 1, .count = 3, .msg = msg}, now));
    keys_restore(k, STR("k1"), STR("x"), now);
    keys_restore(k, STR("k12345678"), STR("x"), now);
    keys_free(k);
}

struct disk {
    struct local_state at[400];
    uint32_t           count;
};

static void
carry_out(struct disk *d, const struct local_state_list *list)
{
    struct str         rest = {list->at, list->bytes};
    struct local_state n;
    while (local_state_next(&rest, &n)) {
        uint32_t i = 0;
        while (i < d->count && !str_eq(d->at[i].key, n.key))
            i++;
        assert_true((n.kind == LOCAL_STATE_DROP) == (i < d->count));
        if (n.kind == LOCAL_STATE_DROP)
            memmove(&d->at[i], &d->at[i + 1], (--d->count - i) * sizeof n);
        else
            d->at[d->count++] = n;
    }
}

/* Broken if a restart forgets keys, or old ones stay on disk for ever. */
static void
notes_bring_them_back(void **state)
{
    enum { COUNT = 200 };
    static struct disk       d;
    struct local_state_list *list[COUNT + 3];
    struct keys             *k    = keys_new();
    uint32_t                 next = 0;
    char                     text[16];
    struct key_row           row;
    (void)state;
    for (; next < COUNT; next++) {
        snprintf(text, sizeof text, "%u", next);
        const struct key one = key(text, "body");
        list[next]           = seal(k, &one, "body", 2 + next, (struct wall){now.ms + next});
        carry_out(&d, list[next]);
        keys_on_stored(k, list[next], (struct wall){now.ms + next});
    }
    assert_int_equal(d.count, COUNT);
    keys_free(k);

    k                       = keys_new();
    const struct wall later = {now.ms + KEY_MS + 150}; /* 0 to 150 are too old */
    for (uint32_t i = 0; i < d.count; i++)
        keys_restore(k, d.at[i].key, d.at[i].body, later);
    const struct key old = key("150", "body"), young = key("151", "body");
    assert_int_equal(keys_find(k, &old, later, &row), ERR_NOTFOUND);
    assert_int_equal(keys_find(k, &young, later, &row), ERR_OK);
    assert_int_equal(row.mark.seq, 153);
    for (; next < COUNT + 3; next++) {
        snprintf(text, sizeof text, "%u", next);
        const struct key one = key(text, "body");
        list[next]           = seal(k, &one, "body", 2 + next, later);
        carry_out(&d, list[next]);
        keys_on_stored(k, list[next], later);
    }
    assert_int_equal(d.count, COUNT + 3 - 151);
    keys_free(k);
    while (next > 0)
        blob_drop(list[--next]);
}

/* Broken if an endless series of keys takes unbounded memory. */
static void
the_oldest_make_room(void **state)
{
    struct keys   *k = keys_new();
    struct key_row row;
    char           text[16];
    (void)state;
    for (uint32_t i = 0; i <= KEYS_MAX; i++) {
        snprintf(text, sizeof text, "%u", i);
        store(k, text, 2 + i, now);
    }
    const struct key first = key("0", "body"), second = key("1", "body");
    assert_int_equal(keys_find(k, &first, now, &row), ERR_NOTFOUND);
    assert_int_equal(keys_find(k, &second, now, &row), ERR_OK);
    keys_free(k);
}

/* Broken if a repetition is stored while the first message, from another broker, is being written,
 * or if the failure of that write blocks the key or frees one of this broker's clients. */
static void
a_message_from_a_peer_counts_while_it_is_written(void **state)
{
    struct keys             *k     = keys_new();
    const struct key         one   = key("a", "body");
    struct local_state_list *notes = seal(k, &one, "body", 9, now);
    struct key_row           row;
    (void)state;
    keys_on_storing(k, notes);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_BUSY);
    keys_on_not_stored(k, notes);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_NOTFOUND);
    keys_begin(k, &one, 5);
    keys_on_storing(k, notes);
    keys_on_not_stored(k, notes);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_BUSY);
    keys_on_stored(k, notes, now);
    keys_on_storing(k, notes);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_OK);
    blob_drop(notes);
    keys_free(k);
}

/* Broken if a 32-bit broker fails at its 2^32nd key. */
static void
row_numbers_may_exceed_32_bits(void **state)
{
    static const char *const names[] = {"a", "b", "c"};
    struct keys             *k       = keys_new();
    struct key_row           row;
    (void)state;
    k->first = k->next = UINT32_MAX - 1;
    for (uint32_t i = 0; i < 3; i++)
        store(k, names[i], 10 + i, now);
    for (uint32_t i = 0; i < 3; i++) {
        const struct key one = key(names[i], "body");
        assert_int_equal(keys_find(k, &one, now, &row), ERR_OK);
        assert_int_equal(row.mark.seq, 10 + i);
    }
    keys_free(k);
}

/* Broken if expired keys keep their memory, or if a younger key is lost when it is freed. */
static void
expired_keys_free_their_memory(void **state)
{
    const struct wall later = {now.ms + 1}, next_day = {now.ms + KEY_MS};
    const struct key  young = key("young", "body");
    struct keys      *k     = keys_new();
    struct key_row    row;
    char              text[16];
    (void)state;
    for (unsigned i = 0; i < 5000; i++) {
        snprintf(text, sizeof text, "%u", i);
        store(k, text, 10 + i, now);
    }
    store(k, "young", 9000, later);
    keys_tick(k, next_day);
    assert_true(k->cap <= 64 && k->known.table.cap <= 64);
    assert_int_equal(keys_find(k, &young, next_day, &row), ERR_OK);
    assert_int_equal(row.mark.seq, 9000);
    keys_free(k);
}

/* Broken if an upgrade forgets the keys that schema 5 has saved. */
static void
an_entry_of_schema_5_is_restored(void **state)
{
    struct keys     *k   = keys_new();
    const struct key one = key("a", "body"), other = key("a", "another");
    struct key_row   row;
    uint8_t          entry[56], *at = be_put(be_put(entry, (uint64_t)now.ms, 8), 7, 8);
    (void)state;
    memcpy(at, one.name.b, sizeof one.name.b);
    at = be_put(at + sizeof one.name.b, hash64(STR("t")) * 31 + hash64(STR("body")), 8);
    be_put(be_put(at, 9, 8), 110, 8);
    keys_restore(k, STR("k\0\0\0\0\0\0\0\1"), (struct str){entry, sizeof entry}, now);
    assert_int_equal(keys_find(k, &one, now, &row), ERR_OK);
    assert_true(row.mark.stream == 7 && row.mark.seq == 9 && row.lamport == 110);
    assert_int_equal(keys_find(k, &other, now, &row), ERR_INVALID);
    keys_free(k);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_of_a_key_counts),
        cmocka_unit_test(an_entry_of_schema_5_is_restored),
        cmocka_unit_test(what_comes_late_is_known_no_longer),
        cmocka_unit_test(what_failed_may_be_published_again),
        cmocka_unit_test(what_is_no_key_is_left_alone),
        cmocka_unit_test(notes_bring_them_back),
        cmocka_unit_test(the_oldest_make_room),
        cmocka_unit_test(expired_keys_free_their_memory),
        cmocka_unit_test(row_numbers_may_exceed_32_bits),
        cmocka_unit_test(a_message_from_a_peer_counts_while_it_is_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
