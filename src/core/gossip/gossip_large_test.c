/* Tests of large messages on links that break before the message has arrived. */
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_erased.h"
#include "core/types/types_large.h"
#include "core/types/types_points.h"
#include "core/types/types_replaced.h"
#include "core/types/vector.h"
#include "tests/gossip_kit.h"

/* Three messages: two large ones, and a smaller one that is large as well. */
enum { STREAM = 7, LARGE_1 = 1, LARGE_2, SMALLER, MESSAGES = SMALLER };

struct lab {
    struct desk   d;
    struct batch *b[MESSAGES];
};

static void
lab_open(struct lab *l)
{
    struct writer w   = writer_of(STREAM);
    large_above_bytes = 0;
    open_desk(&l->d);
    for (int i = 0; i < MESSAGES; i++) {
        l->b[i] = write_batch(&w, (struct writing){.body_n = i + 1 < SMALLER ? 2000 : 1000});
        journal_put(&l->d.j, again(l->b[i]));
    }
    assert_true(batch_is_long(l->b[0]));
}

static void
lab_close(struct lab *l)
{
    for (int i = 0; i < MESSAGES; i++)
        blob_drop(l->b[i]);
    close_desk(&l->d);
    large_above_bytes = BATCH_BODY_BYTES_MAX;
}

static void
connect(struct lab *l)
{
    link_up(&l->d, 0);
    gossip_link_peer(&l->d.g, 0, (struct gossip_peer){STR("peer"), 3000, CAPABILITIES});
}

/* The message `first` of what the peer gets when it asks for all: is it whole? */
static bool
comes_whole(struct lab *l, uint64_t first)
{
    const struct mark   mark = {STREAM, first - 1};
    const struct vector have = {
        .at = (struct mark *)(uintptr_t)&mark, .count = first > 1, .cap = 1};
    gossip_on_pull(&l->d.g, 0, &(struct frame_pull){.have = have, .credit = CREDIT_BYTES});
    turn(&l->d);
    const struct frame *f = sent(&l->d, 0, FRAME_PUSH, 0);
    assert_non_null(f);
    assert_int_equal(f->push.batch->first, first);
    return batch_unreplaced_digest_count(f->push.batch) == 0;
}

static void
disconnect(struct lab *l)
{
    gossip_link_down(&l->d.g, &l->d.j, 0, l->d.now);
}

/* The peer has all up to there; of the message `bare` and those before the digest alone. */
static void
get_through(struct lab *l, uint64_t upto, uint64_t bare)
{
    const struct head h = {.stream = STREAM, .head = upto, .gap = bare};
    gossip_on_heads(&l->d.g, &l->d.j, 0,
                    &(struct frame_heads){.flags = HEADS_FULL, .head = &h, .count = 1}, l->d.now);
    turn(&l->d);
}

/* A link that breaks before this one is through; it was sent whole. */
static void
break_under(struct lab *l, uint64_t first)
{
    connect(l);
    assert_true(comes_whole(l, first));
    disconnect(l);
}

/* Broken when a message that never gets through is sent for ever, and holds up what follows. */
static void
what_does_not_get_through_goes_later(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    for (int i = 0; i < CUTS_MAX; i++)
        break_under(&l, LARGE_1);
    connect(&l);
    assert_true(long_comes_later(&l.d.g, &l.d.g.link[0]));
    l.d.g.link[0].peer.capabilities &= ~(uint32_t)CAN_LATER; /* it would refuse that flag */
    assert_false(long_comes_later(&l.d.g, &l.d.g.link[0]));
    assert_false(comes_whole(&l, LARGE_1));
    assert_true(comes_whole(&l, SMALLER));
    get_through(&l, SMALLER, LARGE_2);
    wait_ms(&l.d, CUT_WAIT_MS - 1);
    assert_false(comes_whole(&l, LARGE_1));
    wait_ms(&l.d, 1);
    turn(&l.d);
    assert_true(comes_whole(&l, LARGE_1));
    lab_close(&l);
}

/* Broken when several large messages take turns at breaking a link, and never wait longer. */
static void
each_wait_is_longer_whichever_message_it_was(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    for (int i = 0; i < CUTS_MAX; i++)
        break_under(&l, i % 2 ? LARGE_2 : LARGE_1);
    for (uint64_t wait = CUT_WAIT_MS; wait < CUT_WAIT_MAX_MS; wait *= 2) {
        connect(&l);
        turn(&l.d);
        assert_false(comes_whole(&l, LARGE_1) || comes_whole(&l, LARGE_2));
        wait_ms(&l.d, wait - 1);
        turn(&l.d);
        assert_false(comes_whole(&l, LARGE_1) || comes_whole(&l, LARGE_2));
        wait_ms(&l.d, 1);
        turn(&l.d);
        assert_true(comes_whole(&l, LARGE_2));
        get_through(&l, LARGE_2, LARGE_2); /* the digests that came before */
        disconnect(&l);
    }
    lab_close(&l);
}

/* Broken when links that break for other reasons keep large messages from a peer. */
static void
who_gets_one_is_sent_the_next_whole(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    for (int i = 0; i < 2 * CUTS_MAX; i++) {
        connect(&l);
        assert_true(comes_whole(&l, LARGE_2));
        get_heads(&l.d, 0, HEADS_FULL, STREAM, LARGE_2);
        disconnect(&l);
    }
    for (int i = 0; i < 2 * CUTS_MAX; i++) {
        break_under(&l, LARGE_2);
        connect(&l);
        assert_true(comes_whole(&l, LARGE_1));
        get_through(&l, LARGE_1, 0);
        disconnect(&l);
    }
    lab_close(&l);
}

/* Broken when a link breaks, and what was on its way is of a stream that has ended here. */
static void
what_retention_took_is_on_its_way_no_more(void **state)
{
    const uint64_t ended = STREAM;
    struct lab     l;
    (void)state;
    lab_open(&l);
    connect(&l);
    assert_true(comes_whole(&l, LARGE_1));
    journal_retain(&l.d.j, &(struct retained){
                               .lsn_first = MESSAGES + 1,
                               .count     = 1,
                               .floor = &(struct stream_floor){.stream = STREAM, .floor = MESSAGES},
                               .retired_count = 1,
                               .retired       = &ended});
    assert_null(journal_find(&l.d.j, STREAM));
    disconnect(&l);
    assert_int_equal(l.d.g.cuts[1].times, 0);
    lab_close(&l);
}

/* Broken when a smaller message that breaks a link by chance has to wait for the larger ones. */
static void
a_smaller_one_that_is_through_waits_no_more(void **state)
{
    struct lab l;
    (void)state;
    lab_open(&l);
    for (int i = 0; i < CUTS_MAX; i++)
        break_under(&l, i == 0 ? SMALLER : LARGE_1);
    connect(&l);
    assert_false(comes_whole(&l, SMALLER));
    wait_ms(&l.d, CUT_WAIT_MS);
    turn(&l.d);
    assert_true(comes_whole(&l, SMALLER));
    get_through(&l, SMALLER, LARGE_2);
    disconnect(&l);
    break_under(&l, LARGE_1);
    connect(&l);
    assert_false(comes_whole(&l, LARGE_1));
    assert_true(comes_whole(&l, SMALLER));
    lab_close(&l);
}

/* Broken if a broker of an older release takes a packed write for an empty one, if it refuses the
 * batch for its chain, or if a broker that knows packed writes does not get them. */
static void
an_older_peer_gets_packed_writes_as_erased(void **state)
{
    (void)state;
    const struct msg packed = {.topic   = STR(POINTS_TOPIC),
                               .headers = STR(POINTS_FILTER_HEADER "$influx/#\n"),
                               .body    = STR("lines")};
    const struct msg msg[]  = {packed, {.topic = STR("t"), .body = STR("plain")}, packed};
    struct desk      d;
    open_desk(&d);
    struct batch *b = batch_make(&(struct batch_parts){.stream        = STREAM,
                                                       .first         = 1,
                                                       .lamport_first = 1,
                                                       .origin        = STR("a:1"),
                                                       .msg           = msg,
                                                       .count         = 3});
    link_up(&d, 0);
    struct gossip_link *link = &d.g.link[0];
    link->peer.capabilities  = CAPABILITIES;
    assert_ptr_equal(link_fit(&d.g, link, &d.out, b), b);

    link->peer.capabilities   = CAPABILITIES & ~(uint32_t)CAN_0_5_0;
    const struct batch *given = link_fit(&d.g, link, &d.out, b);
    assert_memory_equal(&given->chain, &b->chain, sizeof b->chain);
    assert_true(str_eq(given->msg[1].body, STR("plain")));
    for (uint32_t i = 0; i < 3; i += 2) {
        assert_int_equal(given->msg[i].flags & MSG_ERASED, MSG_ERASED);
        assert_int_equal(given->msg[i].body.n, 0);
        assert_memory_equal(&given->msg[i].digest, &b->msg[i].digest, sizeof b->msg[i].digest);
    }
    blob_drop(b);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_does_not_get_through_goes_later),
        cmocka_unit_test(each_wait_is_longer_whichever_message_it_was),
        cmocka_unit_test(who_gets_one_is_sent_the_next_whole),
        cmocka_unit_test(what_retention_took_is_on_its_way_no_more),
        cmocka_unit_test(a_smaller_one_that_is_through_waits_no_more),
        cmocka_unit_test(an_older_peer_gets_packed_writes_as_erased),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
