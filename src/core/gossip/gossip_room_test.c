/* Tests of large messages for which the disk has no room: their digests are stored, and their
 * content later. */
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_large.h"
#include "core/types/types_replaced.h"
#include "core/types/vector.h"
#include "tests/gossip_kit.h"

enum { STREAM = 7, LARGE = 1, SMALL, MESSAGES = SMALL };
enum { LARGE_BYTES = 2000, TOO_LARGE = 1000, SMALL_BYTES = 100, HOUR_MS = 3600000 };

struct lab {
    struct desk   d;
    struct batch *b[MESSAGES + 1];
};

static void
lab_open(struct lab *l)
{
    struct writer w   = writer_of(STREAM);
    large_above_bytes = SMALL_BYTES;
    open_desk(&l->d);
    l->b[LARGE] = write_batch(&w, (struct writing){.body_n = LARGE_BYTES});
    l->b[SMALL] = write_batch(&w, (struct writing){.body_n = SMALL_BYTES});
    for (uint32_t i = 0; i < 2; i++) {
        link_up(&l->d, i);
        gossip_link_peer(&l->d.g, i,
                         (struct gossip_peer){STR("peer"), (uint16_t)(3000 + i), CAPABILITIES});
    }
    get_heads(&l->d, 0, HEADS_FULL, STREAM, MESSAGES);
    get_heads(&l->d, 1, HEADS_FULL, STREAM, 0);
}

static void
lab_close(struct lab *l)
{
    for (int i = 1; i <= MESSAGES; i++)
        blob_drop(l->b[i]);
    close_desk(&l->d);
    large_above_bytes = BATCH_BODY_BYTES_MAX;
}

/* It comes from the first peer.  How many of its texts go to the store; -1: it does not. */
static int
texts_stored(struct lab *l, struct batch *b)
{
    clear(&l->d);
    assert_int_equal(get(&l->d, 0, b, PUSH_PULLED), ERR_OK);
    for (uint32_t i = 0; i < l->d.out.count; i++)
        if (l->d.out.at[i].kind == EFFECT_PERSIST)
            return (int)(b->count - batch_unreplaced_digest_count(l->d.out.at[i].persist.batch));
    return -1;
}

/* Is the large message asked for within so much time? */
static bool
asks_within(struct lab *l, uint64_t ms)
{
    for (uint64_t gone = 0; gone <= ms; gone += ms / 100) {
        turn(&l->d);
        const struct frame *f = sent(&l->d, 0, FRAME_PULL, 0);
        if (f) {
            assert_int_equal(vector_seq(&f->pull.have, STREAM), LARGE - 1);
            return true;
        }
        wait_ms(&l->d, ms / 100);
    }
    return false;
}

static void
comes_at_last(struct lab *l)
{
    gossip_room(&l->d.g, TOO_LARGE + 1, l->d.now); /* not enough */
    assert_false(asks_within(l, HOUR_MS));
    gossip_room(&l->d.g, SIZE_MAX, l->d.now);
    assert_true(asks_within(l, REPAIR_WAIT_MS));
    assert_int_equal(texts_stored(l, again(l->b[LARGE])), 1);
    commit_all(&l->d);
    turn(&l->d);
    assert_int_equal(journal_find(&l->d.j, STREAM)->bare, 0);
    gossip_room(&l->d.g, TOO_LARGE, l->d.now);
    gossip_room(&l->d.g, SIZE_MAX, l->d.now);
    assert_false(asks_within(l, HOUR_MS)); /* it is here */
}

/* Broken when a message that does not fit keeps out those that do, is fetched again and again,
 * takes credit along, or does not come when there is room. */
static void
small_ones_pass_a_large_one(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    gossip_room(&l.d.g, TOO_LARGE, l.d.now);
    assert_int_equal(texts_stored(&l, again(l.b[LARGE])), 0);
    assert_int_equal(texts_stored(&l, again(l.b[SMALL])), 1);
    commit_all(&l.d);
    assert_int_equal(l.d.g.link[0].credit_due, batch_cost(l.b[LARGE]) + batch_cost(l.b[SMALL]));
    assert_int_equal(journal_find(&l.d.j, STREAM)->visible, SMALL);
    assert_false(asks_within(&l, HOUR_MS));
    assert_int_equal(repair_deadline(&l.d.g).ms, MONO_NEVER.ms);
    comes_at_last(&l);
    lab_close(&l);
}

/* Broken when a peer is granted credit for what it was not asked for. */
static void
what_is_pushed_takes_no_credit(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    gossip_room(&l.d.g, TOO_LARGE, l.d.now);
    assert_int_equal(get(&l.d, 0, again(l.b[LARGE]), 0), ERR_OK);
    commit_all(&l.d);
    assert_int_equal(journal_find(&l.d.j, STREAM)->visible, LARGE);
    assert_int_equal(l.d.g.link[0].credit_due, 0);
    lab_close(&l);
}

/* The digest came from a peer that has no more; the text is asked for. */
static void
begin_with_digest(struct lab *l)
{
    assert_int_equal(get(&l->d, 1, batch_without_long(l->b[LARGE]), 0), ERR_OK);
    assert_int_equal(get(&l->d, 1, again(l->b[SMALL]), 0), ERR_OK);
    commit_all(&l->d);
    assert_true(asks_within(l, REPAIR_WAIT_MS));
}

/* Broken when the text of a digest is fetched again and again for a disk that has no room. */
static void
a_text_that_comes_too_early_comes_again(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    begin_with_digest(&l);
    gossip_room(&l.d.g, TOO_LARGE, l.d.now);
    assert_int_equal(texts_stored(&l, again(l.b[LARGE])), -1);
    comes_at_last(&l);
    lab_close(&l);
}

/* Broken when a disk that refused a text is tried again before it has room. */
static void
a_text_that_was_refused_comes_again(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    begin_with_digest(&l);
    commit_all(&l.d);
    assert_int_equal(texts_stored(&l, again(l.b[LARGE])), 1);
    struct pending p = commits_take(&l.d.c, l.d.commit_next++);
    gossip_persisted(&l.d.g, &p, true, l.d.now);
    blob_drop(p.batch);
    gossip_room(&l.d.g, TOO_LARGE, l.d.now);
    comes_at_last(&l);
    lab_close(&l);
}

/* ---- subscribers that reach the digest ---- */

/* Stores the digest of the large message, because the disk has no room for its text. */
static void
store_digest_for_lack_of_room(struct lab *l)
{
    gossip_room(&l->d.g, TOO_LARGE, l->d.now);
    assert_int_equal(texts_stored(l, again(l->b[LARGE])), 0);
    assert_int_equal(texts_stored(l, again(l->b[SMALL])), 1);
    commit_all(&l->d);
}

/* A subscriber reaches the digest at `lsn`.  Returns how long it waits for the text. */
static uint64_t
subscriber_wait_ms(struct lab *l, uint64_t lsn)
{
    const struct damage d = {
        .stream = STREAM, .first = LARGE, .last = LARGE, .lsn = lsn, .is_bare = true};
    struct mono end = repair_hope(IN(&l->d), &d);
    return mono_reached(l->d.now, end) ? 0 : mono_since(end, l->d.now);
}

/* Broken when a subscriber misses a message for which the disk has no room, or when the broker
 * keeps a text in memory without knowing its position in the log. */
static void
a_text_without_room_is_borrowed_for_a_subscriber(void **state)
{
    (void)state;
    for (uint64_t lsn = 0; lsn <= LARGE; lsn++) {
        struct lab l;
        lab_open(&l);
        store_digest_for_lack_of_room(&l);
        assert_int_equal(subscriber_wait_ms(&l, lsn), CAUSAL_WAIT_MS);
        assert_true(asks_within(&l, REPAIR_WAIT_MS));
        assert_int_equal(texts_stored(&l, again(l.b[LARGE])), -1);
        assert_ptr_equal(l.d.g.repairs.borrowed.batch, lsn > 0 ? l.b[LARGE] : NULL);
        assert_int_equal(l.d.g.repairs.borrowed.lsn, lsn);
        lab_close(&l);
    }
}

/* Broken when a subscriber makes the broker repeat a request that is under way. */
static void
a_subscriber_joins_the_request_under_way(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    begin_with_digest(&l);
    assert_int_equal(subscriber_wait_ms(&l, LARGE), CAUSAL_WAIT_MS);
    assert_false(asks_within(&l, REPAIR_WAIT_MS / 2));
    assert_int_equal(texts_stored(&l, again(l.b[LARGE])), 1);
    commit_all(&l.d);
    lab_close(&l);
}

/* Broken when subscribers wait for each of many texts that no peer supplies, or when they stop
 * waiting although no subscriber has waited until the timeout. */
static void
only_a_fresh_timeout_makes_subscribers_give_up(void **state)
{
    (void)state;
    for (uint64_t late_ms = 0; late_ms <= REPAIR_WAIT_MS; late_ms += REPAIR_WAIT_MS) {
        struct lab l;
        lab_open(&l);
        store_digest_for_lack_of_room(&l);
        gossip_link_down(&l.d.g, &l.d.j, 0, l.d.now);
        assert_int_equal(subscriber_wait_ms(&l, LARGE), CAUSAL_WAIT_MS);
        wait_ms(&l.d, CAUSAL_WAIT_MS + late_ms);
        assert_int_equal(subscriber_wait_ms(&l, LARGE), 0);
        assert_int_equal(l.d.g.repairs.gave_up, late_ms == 0);
        lab_close(&l);
    }
}

/* Broken when a subscriber gets a gap for a fetched text that the disk has damaged since, although
 * a peer still has the message. */
static void
a_fetched_text_that_is_damaged_later_is_waited_for(void **state)
{
    const struct damage d = {.stream = STREAM, .first = LARGE, .last = LARGE};
    struct lab          l;
    (void)state;
    lab_open(&l);
    begin_with_digest(&l);
    assert_int_equal(texts_stored(&l, again(l.b[LARGE])), 1);
    commit_all(&l.d);
    wait_ms(&l.d, HOUR_MS);
    gossip_damaged(IN(&l.d), &(struct page){.damage = &d, .damage_count = 1});
    assert_int_equal(repair_hope(IN(&l.d), &d).ms, mono_after(l.d.now, CAUSAL_WAIT_MS).ms);
    assert_true(asks_within(&l, REPAIR_WAIT_MS));
    lab_close(&l);
}

/* Broken when a subscriber is told that a message is gone, although the member that has its text
 * announces it a moment later; or when the subscriber waits long for a member that does not. */
static void
a_digest_waits_for_the_heads_of_other_members(void **state)
{
    (void)state;
    for (int announces = 0; announces < 2; announces++) {
        struct lab l;
        lab_open(&l);
        assert_int_equal(get(&l.d, 0, batch_without_long(l.b[LARGE]), 0), ERR_OK);
        assert_int_equal(get(&l.d, 0, again(l.b[SMALL]), 0), ERR_OK);
        commit_all(&l.d);
        turn(&l.d);
        assert_int_equal(subscriber_wait_ms(&l, LARGE), CAUSAL_WAIT_MS);
        if (announces)
            get_heads(&l.d, 1, HEADS_FULL, STREAM, MESSAGES);
        l.d.now = mono_after(l.d.now, announces ? HEADS_SOON_MS : REPAIR_WAIT_MS);
        turn(&l.d);
        assert_int_equal(sent(&l.d, 1, FRAME_PULL, 0) != NULL, announces);
        assert_int_equal(subscriber_wait_ms(&l, LARGE) > 0, announces);
        lab_close(&l);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_ones_pass_a_large_one),
        cmocka_unit_test(what_is_pushed_takes_no_credit),
        cmocka_unit_test(a_text_that_comes_too_early_comes_again),
        cmocka_unit_test(a_text_that_was_refused_comes_again),
        cmocka_unit_test(a_text_without_room_is_borrowed_for_a_subscriber),
        cmocka_unit_test(a_subscriber_joins_the_request_under_way),
        cmocka_unit_test(only_a_fresh_timeout_makes_subscribers_give_up),
        cmocka_unit_test(a_fetched_text_that_is_damaged_later_is_waited_for),
        cmocka_unit_test(a_digest_waits_for_the_heads_of_other_members),
    };
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
