/* The forms of erased messages, and the names of tombstones. */
#include "core/types/types_erased.h"

#include "base/blob.h"
#include "core/log/batch.h"
#include "tests/unit.h"

/* Broken if two brokers name a tombstone differently, or take another topic for one. */
static void
names_of_tombstones(void **state)
{
    uint8_t        text[TOMBSTONE_NAME_BYTES];
    struct hash128 key;
    struct str     name = tombstone_name(tombstone_key(STR("abc")), text);
    (void)state;
    assert_true(str_eq(name, STR("$hearsay/erased/78af5f94892f3950a9993e364706816a")));
    assert_true(tombstone_parse(name, &key) && hash128_eq(key, tombstone_key(STR("abc"))));
    assert_false(tombstone_parse(str_cut(name, 0, name.n - 1), &key));
    text[name.n - 1] = 'g';
    assert_false(tombstone_parse(name, &key));
    text[0] = 'x';
    assert_false(tombstone_parse(name, &key));
}

static bool
is_accepted(struct msg m)
{
    struct batch *b = batch_make(
        &(struct batch_parts){.stream = 7, .first = 2, .lamport_first = 1, .msg = &m, .count = 1});
    bool is = msg_flags_are_valid(m.flags) && batch_is_valid(b);
    blob_drop(b);
    return is;
}

/* Broken if a deleted message keeps its topic or loses its tombstone, or if a peer can name a topic
 * that no client could use. */
static void
deleted_forms(void **state)
{
    uint8_t          name[TOMBSTONE_NAME_BYTES], other[TOMBSTONE_NAME_BYTES];
    const struct msg plain    = {.topic = STR("t"), .body = STR("b"), .digest = {{7}}};
    const struct msg retained = {.topic = STR("t"), .headers = STR("retain: 1\n")};
    struct msg       expired  = {.topic = STR("t"),
                                 .flags = MSG_ERASED | MSG_EXPIRED | MSG_NAMED | MSG_WAS_RETAINED};
    struct msg       m        = msg_deleted(&plain, name);
    (void)state;
    assert_true(is_accepted(m) && m.topic.n + m.body.n == 0 && hash128_eq(m.digest, plain.digest));
    m = msg_deleted(&retained, name);
    assert_true(is_accepted(m) && m.topic.n == TOMBSTONE_NAME_BYTES && m.headers.n == 0);
    assert_true(str_eq(m.topic, msg_deleted(&expired, other).topic));
    assert_true(str_eq(m.topic, msg_deleted(&m, other).topic));
    assert_true(msg_has_topic(&plain) && msg_has_topic(&expired) && !msg_has_topic(&m));
    assert_true(is_accepted(expired));
    m.topic = expired.topic = STR(RECORD_TOPIC);
    assert_false(is_accepted(m) || is_accepted(expired));
    assert_false(msg_flags_are_valid(MSG_DELETED));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_of_tombstones),
        cmocka_unit_test(deleted_forms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
