/* Tests the queue of frames for a peer: sent whole, sent in slices, and withdrawn. */
#include "server/peers/peer_queue.h"

#include "codec/parts.h"
#include "tests/wire_kit.h"

static struct wire_scratch scratch;

/* Makes a LATEST frame whose body identifies it. */
static void *
frame_of(uint64_t number, size_t body_bytes)
{
    static uint8_t body[1 << 20];
    struct frame   f = {.kind = FRAME_LATEST};
    struct buf     out;
    f.latest = (struct frame_latest){
        .mark = {7, number}, .lamport = 1, .msg = {.topic = STR("t"), .body = {body, body_bytes}}};
    buf_init(&out, 0);
    assert_int_equal(wire_encode(&out, &f), ERR_OK);
    void *blob = blob_new(out.n);
    memcpy(blob, out.p, out.n);
    buf_fini(&out);
    return blob;
}

static void
add(struct peer_queue *q, uint64_t number, size_t body_bytes, enum send_reason why)
{
    void *frame = frame_of(number, body_bytes);
    peer_queue_add(q, frame, why);
    blob_drop(frame);
}

/* Takes frames or slices from the queue and decodes them as a peer does. The result has one digit
 * for each frame that arrived completely. */
static uint64_t
carry(struct peer_queue *q, struct parts *p, struct buf *out, uint32_t count)
{
    uint64_t got = 0;
    for (; count > 0 && peer_queue_take(q, SLICE_BYTES_MAX, out); count--)
        continue;
    while (out->n > 0) {
        struct frame f;
        size_t       used;
        assert_int_equal(wire_decode(buf_str(out), &scratch, &f, &used), ERR_OK);
        const struct frame_part part = f.part;
        enum err e = f.kind == FRAME_PART ? parts_add(p, &part, &scratch, &f) : ERR_OK;
        assert_true(e == ERR_OK || e == ERR_MORE);
        got = e == ERR_OK ? got * 10 + f.latest.mark.seq : got;
        buf_consume(out, used);
    }
    return got;
}

/* Broken if a queued frame is lost, sent twice or out of order, or counted wrongly. */
static void
all_leaves_in_its_order(void **state)
{
    (void)state;
    size_t before = blob_bytes_used();
    for (int slices = 0; slices < 2; slices++) {
        struct peer_queue q;
        struct parts      p;
        struct buf        out;
        peer_queue_init(&q);
        parts_init(&p);
        buf_init(&out, 0);
        q.slices = slices;
        add(&q, 1, 10, SEND_PUSH);
        add(&q, 2, 100000, SEND_PULLED);
        add(&q, 3, SLICE_BYTES_MAX, SEND_PUSH);
        add(&q, 4, 0, SEND_LIVE);
        assert_int_equal(carry(&q, &p, &out, 1), 1);
        assert_int_equal(carry(&q, &p, &out, 1), slices ? 0 : 2);
        assert_int_equal(carry(&q, &p, &out, 100), slices ? 234 : 34);
        assert_int_equal(q.bytes, 0);
        assert_false(peer_queue_take(&q, SLICE_BYTES_MAX, &out));
        peer_queue_fini(&q);
        parts_fini(&p);
        buf_fini(&out);
    }
    assert_int_equal(blob_bytes_used(), before);
}

/* Broken if withdrawn pushes still reach a peer that now pulls from another broker, or if
 * withdrawing a partly sent frame corrupts the frames after it. */
static void
what_waits_can_be_withdrawn(void **state)
{
    (void)state;
    size_t before = blob_bytes_used();
    for (uint32_t begun = 0; begun < 9; begun++) {
        struct peer_queue q;
        struct parts      p;
        struct buf        out;
        peer_queue_init(&q);
        parts_init(&p);
        buf_init(&out, 0);
        q.slices = true;
        add(&q, 1, 100000, SEND_PUSH);
        add(&q, 2, 100000, SEND_PULLED);
        add(&q, 3, 100, SEND_PUSH);
        add(&q, 4, 100000, SEND_LIVE);
        uint64_t got = carry(&q, &p, &out, begun);
        peer_queue_withdraw(&q, SEND_PUSH, &out);
        got = got * 100 + carry(&q, &p, &out, 100);
        assert_int_equal(got, begun >= 7 ? 124 : 24);
        assert_int_equal(q.bytes, 0);
        peer_queue_fini(&q);
        parts_fini(&p);
        buf_fini(&out);
    }
    struct peer_queue q;
    peer_queue_init(&q);
    add(&q, 1, 5, SEND_PUSH);
    peer_queue_fini(&q); /* its link is gone */
    assert_int_equal(blob_bytes_used(), before);
}

/* Broken if GROUP frames wait behind a backlog, change their order, or interrupt another frame. */
static void
group_frames_overtake_only_when_preferred(void **state)
{
    struct peer_queue q;
    struct parts      p   = {0};
    struct buf        out = {0};
    (void)state;
    peer_queue_init(&q);
    q.slices = true;
    add(&q, 1, 3 * SLICE_BYTES_MAX, SEND_PUSH);
    for (uint64_t number = 2; number <= 5; number++)
        add(&q, number, 10, number % 2 == 1 ? SEND_GROUP : SEND_PUSH);
    assert_int_equal(carry(&q, &p, &out, 1), 0);
    q.prefers_groups = true;
    assert_int_equal(carry(&q, &p, &out, UINT32_MAX), 13524);
    assert_int_equal(q.bytes, 0);
    parts_fini(&p);
    buf_fini(&out);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(all_leaves_in_its_order),
        cmocka_unit_test(what_waits_can_be_withdrawn),
        cmocka_unit_test(group_frames_overtake_only_when_preferred),
    };
    wire_scratch_init(&scratch);
    int failed = cmocka_run_group_tests_name("peer_queue", test, NULL, NULL);
    wire_scratch_fini(&scratch);
    return failed;
}
