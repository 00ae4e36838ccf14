#include "core/log/queue.h"

#include "base/blob.h"
#include "core/log/batch.h"
#include "core/types/types_large.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const uint8_t space[BODY_BYTES_MAX];

static uint64_t
add(struct queue *q, size_t headers, size_t body)
{
    const struct msg m = {.topic = STR("t"), .headers = {space, headers}, .body = {space, body}};
    uint64_t         serial = 0;
    assert_int_equal(queue_add(q, &m, &serial), ERR_OK);
    return serial;
}

static bool
is_full(struct queue *q)
{
    const struct msg m      = {.topic = STR("t"), .body = STR("b")};
    uint64_t         serial = 99;
    enum err         e      = queue_add(q, &m, &serial);
    if (e == ERR_OK)
        return false;
    assert_int_equal(e, ERR_BUSY);
    assert_int_equal(serial, 99);
    return true;
}

static struct batch *
seal(struct queue *q, size_t rest)
{
    struct batch_parts parts = {.origin         = STR("o"),
                                .uncopied       = queue_uncopied(q),
                                .uncopied_count = queue_uncopied_count(q)};
    parts.msg                = queue_front(q, rest, &parts.count);
    struct batch *b          = batch_make_live(&parts);
    queue_take(q, parts.count);
    return b;
}

static uint32_t
cut(struct queue *q, size_t rest)
{
    struct batch *b     = seal(q, rest);
    uint32_t      count = b->count;
    blob_drop(b);
    return count;
}

/* Broken when a message comes out with another's text, or is answered as another. */
static void
what_goes_in_comes_out_in_order(void **state)
{
    (void)state;
    struct queue q;
    uint64_t     in = 0, out = 0, serial;
    char         topic[32], body[32];
    queue_init(&q);
    for (int round = 0; round < 40; round++) { /* several times around the ring */
        for (int i = 0; i < 700; i++) {
            in++;
            snprintf(topic, sizeof topic, "t/%llu", (unsigned long long)in);
            snprintf(body, sizeof body, "%llu", (unsigned long long)(in * in));
            const struct msg m = {.topic   = str_of(topic),
                                  .headers = in % 3 ? (struct str){0} : STR("meta-a: b\n"),
                                  .body    = in % 7 ? str_of(body) : (struct str){0}};
            assert_int_equal(queue_add(&q, &m, &serial), ERR_OK);
            assert_int_equal(serial, in);
        }
        while (q.count >= (round < 39 ? 100u : 1u)) {
            uint32_t          count;
            const struct msg *m = queue_front(&q, 0, &count);
            for (uint32_t i = 0; i < count; i++) {
                uint64_t n = out + 1 + i;
                snprintf(topic, sizeof topic, "t/%llu", (unsigned long long)n);
                snprintf(body, sizeof body, "%llu", (unsigned long long)(n * n));
                assert_true(str_eq(m[i].topic, str_of(topic)));
                assert_true(str_eq(m[i].headers, n % 3 ? (struct str){0} : STR("meta-a: b\n")));
                assert_true(str_eq(m[i].body, n % 7 ? str_of(body) : (struct str){0}));
            }
            if (count > 83)
                count = 83; /* who takes less finds the others again */
            assert_int_equal(queue_take(&q, count), out + 1);
            out += count;
        }
    }
    assert_int_equal(in, out);
    queue_trim(&q);
    assert_int_equal(q.body_bytes, 0);
    queue_fini(&q);
}

/* Broken when a batch is larger than the protocol allows, or one that fits alone fits none. */
static void
a_batch_ends_at_each_limit(void **state)
{
    (void)state;
    struct queue q;
    queue_init(&q);
    for (int i = 0; i < BATCH_MESSAGES_MAX; i++) {
        assert_false(queue_has_full_batch(&q));
        add(&q, 0, 1);
    }
    assert_true(queue_has_full_batch(&q));
    add(&q, 0, 1);
    assert_int_equal(cut(&q, 0), BATCH_MESSAGES_MAX);
    assert_false(queue_has_full_batch(&q));
    assert_int_equal(cut(&q, 0), 1);

    add(&q, 0, BATCH_BODY_BYTES_MAX - 1); /* bodies: two fit to the byte */
    assert_false(queue_has_full_batch(&q));
    add(&q, 0, 1);
    assert_true(queue_has_full_batch(&q));
    add(&q, 0, 1);
    assert_int_equal(cut(&q, 0), 2);
    assert_int_equal(cut(&q, 0), 1);

    for (int i = 0; i < 17; i++) /* the rest: 8 x 16384 would fit, but for the topics */
        add(&q, HEADERS_BYTES_MAX, 1);
    assert_int_equal(cut(&q, 0), 7);
    assert_int_equal(cut(&q, HEADERS_BYTES_MAX), 6);
    assert_int_equal(cut(&q, BATCH_REST_BYTES_MAX), 1);
    assert_int_equal(cut(&q, 0), 3);
    queue_fini(&q);
}

/* Broken when a fast client takes all memory, loses a publish it was told OK for, or meets a
 * queue that stays shut. */
static void
a_full_queue_is_busy_until_it_is_cut(void **state)
{
    (void)state;
    struct queue q;
    uint64_t     serial;
    queue_init(&q);
    for (int i = 0; i < QUEUE_MESSAGES_MAX; i++) {
        assert_true(queue_takes(&q));
        add(&q, 0, 1);
    }
    assert_true(is_full(&q) && !queue_takes(&q));
    assert_int_equal(cut(&q, 0), BATCH_MESSAGES_MAX);
    assert_int_equal(add(&q, 0, 1), QUEUE_MESSAGES_MAX + 1);
    assert_int_equal(queue_drop(&q, &serial), QUEUE_MESSAGES_MAX - BATCH_MESSAGES_MAX + 1);
    assert_int_equal(serial, BATCH_MESSAGES_MAX + 1);
    assert_int_equal(queue_drop(&q, &serial), 0);

    for (int i = 0; i < 7; i++) { /* 8 MiB of bytes are less than 8 such messages */
        assert_true(queue_takes(&q));
        add(&q, 0, BATCH_BODY_BYTES_MAX);
    }
    assert_false(queue_takes(&q)); /* a small one still fits */
    add(&q, 0, BATCH_BODY_BYTES_MAX - 8);
    assert_true(is_full(&q));
    assert_int_equal(cut(&q, 0), 1);
    assert_false(is_full(&q));
    assert_int_equal(q.count, 8);
    queue_fini(&q);
}

/* Broken when a long message is copied, held twice, or sealed with others, which peers refuse. */
static void
a_long_message_has_its_own_batch(void **state)
{
    (void)state;
    struct queue q;
    struct buf   body;
    uint64_t     serial;
    uint32_t     count;
    queue_init(&q);
    buf_init(&body, 0);
    assert_int_equal(buf_add(&body, (struct str){space, 3 * BATCH_BODY_BYTES_MAX}), ERR_OK);
    struct msg     m  = {.topic = STR("cam"), .body = str_cut(buf_str(&body), 1, body.n)};
    const uint8_t *at = m.body.p;
    add(&q, 0, 1);
    assert_int_equal(queue_add_from(&q, &m, &body, &serial), ERR_OK);
    assert_int_equal(body.cap, 0);
    add(&q, 0, 1);
    assert_true(queue_has_full_batch(&q));
    assert_int_equal(cut(&q, 0), 1);

    const struct msg *front = queue_front(&q, 0, &count);
    assert_int_equal(count, 1);
    assert_true(front->body.p == at && str_eq(front->topic, m.topic));
    void *memory = queue_uncopied(&q)->memory;
    assert_int_equal(queue_take(&q, 1), serial);
    assert_memory_equal(at, space, 10);
    free(memory);
    assert_int_equal(cut(&q, 0), 1);

    for (int i = 0; i < QUEUE_LONG_BYTES / BODY_BYTES_MAX; i++) {
        assert_true(queue_takes(&q));
        add(&q, 0, BODY_BYTES_MAX);
    }
    assert_true(is_full(&q) && !queue_takes(&q));
    m.body = (struct str){space, BODY_BYTES_MAX};
    assert_int_equal(queue_add(&q, &m, &serial), ERR_BUSY);
    assert_int_equal(cut(&q, 0), 1);
    assert_true(queue_takes(&q));
    queue_fini(&q); /* with a long one in it */
}

static enum err
add_from(struct queue *q, const char *text, struct buf *memory, uint64_t *serial)
{
    buf_init(memory, 0);
    assert_int_equal(buf_add(memory, str_of(text)), ERR_OK);
    const struct msg m = {.topic = STR("t"), .body = buf_str(memory)};
    return queue_add_from(q, &m, memory, serial);
}

/* Broken when many long messages take more than their ring, or when who is refused loses the body
 * that it has to offer again. */
static void
long_messages_are_counted_too(void **state)
{
    (void)state;
    struct queue q;
    struct buf   body;
    uint64_t     serial;
    queue_init(&q);
    large_above_bytes = 3; /* else their bytes fill it first */
    assert_int_equal(add_from(&q, "ab", &body, &serial), ERR_OK);
    assert_true(body.cap > 0); /* copied, since it is short */
    buf_fini(&body);
    assert_int_equal(queue_uncopied_count(&q), 0);
    assert_int_equal(add(&q, 0, 1), 2);
    for (uint64_t i = 0; i < QUEUE_LONGS_MAX; i++) {
        assert_int_equal(add_from(&q, "abcd", &body, &serial), ERR_OK);
        assert_int_equal(serial, 3 + i);
        assert_int_equal(body.cap, 0);
    }
    assert_int_equal(add_from(&q, "abcd", &body, &serial), ERR_BUSY);
    assert_true(str_eq(buf_str(&body), STR("abcd")));
    buf_fini(&body);
    assert_int_equal(cut(&q, 0), 2);
    assert_int_equal(cut(&q, 0), 1);
    assert_int_equal(add_from(&q, "abcd", &body, &serial), ERR_OK);
    queue_fini(&q);
    large_above_bytes = BATCH_BODY_BYTES_MAX;
}

/* Returns where the body was before the queue got it, or NULL if the queue is full. */
static const uint8_t *
add_from_buffer(struct queue *q, size_t body_bytes, size_t buffer_bytes)
{
    struct buf memory;
    uint64_t   serial;
    buf_init(&memory, 0);
    buf_reserve(&memory, buffer_bytes);
    assert_int_equal(buf_add(&memory, (struct str){space, body_bytes}), ERR_OK);
    const struct msg m = {.topic = STR("t"), .body = buf_str(&memory)};
    enum err         e = queue_add_from(q, &m, &memory, &serial);
    assert_true(e == ERR_OK || memory.n == body_bytes);
    buf_fini(&memory);
    return e == ERR_OK ? m.body.p : NULL;
}

/* Broken if a body that fills its buffer is copied, gets a batch of its own, or escapes the limit
 * of the queue, or if a half-empty buffer stays in memory. */
static void
a_batch_takes_over_full_buffers(void **state)
{
    (void)state;
    enum { BYTES = BATCH_BODY_BYTES_MAX / 4 };
    struct queue q;
    queue_init(&q);
    add(&q, 0, 1);
    const uint8_t *first = add_from_buffer(&q, BYTES, BYTES + 20);
    add_from_buffer(&q, BYTES, 2 * (size_t)BYTES);
    const uint8_t *second = add_from_buffer(&q, BYTES, BYTES);
    const uint8_t *third  = add_from_buffer(&q, BYTES, BYTES);
    assert_int_equal(queue_uncopied_count(&q), 3);

    struct batch *b = seal(&q, 0);
    assert_int_equal(b->count, 4);
    assert_true(b->msg[1].body.p == first && b->msg[3].body.p == second);
    assert_memory_equal(b->msg[2].body.p, space, BYTES);
    assert_in_range(blob_bytes(b), 3 * BYTES, 3 * BYTES + 1024);
    blob_drop(b);
    b = seal(&q, 0);
    assert_true(b->count == 1 && b->msg->body.p == third);
    blob_drop(b);

    for (int i = 1; i < QUEUE_BYTES_MAX / BYTES; i++)
        assert_non_null(add_from_buffer(&q, BYTES, BYTES));
    assert_null(add_from_buffer(&q, BYTES, BYTES));
    assert_false(queue_takes(&q));
    queue_fini(&q);
}

/* Broken if a batch could end between a will and the deletion of its record. */
static void
joined_messages_share_a_batch(void **state)
{
    (void)state;
    struct queue q;
    uint32_t     count = 0;
    queue_init(&q);
    for (; !queue_has_full_batch(&q); count++)
        add(&q, 0, 1);
    queue_join_next(&q);
    add(&q, 0, 1);
    assert_int_equal(cut(&q, 0), count - 1);
    assert_int_equal(cut(&q, 0), 2);

    while (queue_takes_two(&q))
        add(&q, 0, 1);
    assert_false(is_full(&q));
    assert_true(is_full(&q));
    queue_fini(&q);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_goes_in_comes_out_in_order),
        cmocka_unit_test(a_batch_ends_at_each_limit),
        cmocka_unit_test(a_full_queue_is_busy_until_it_is_cut),
        cmocka_unit_test(a_long_message_has_its_own_batch),
        cmocka_unit_test(a_batch_takes_over_full_buffers),
        cmocka_unit_test(long_messages_are_counted_too),
        cmocka_unit_test(joined_messages_share_a_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
