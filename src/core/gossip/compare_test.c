/* Tests of the comparison of records: which peer is asked, when, and what happens to the answer. */
#include "core/broker.h"
#include "core/broker_deletions.h"
#include "core/gossip/compare.h"
#include "core/types/types_record.h"
#include "tests/broker_kit.h"

enum { PEER = 3000, NONCE = 7 };

static void
link_of(struct desk *d, uint32_t link, uint16_t port, uint32_t capabilities)
{
    struct frame hello       = hello_of(port, NONCE + port);
    hello.hello.capabilities = capabilities;
    open_link(d, link, 0);
    get(d, link, &hello);
    get(d, link, &(struct frame){.kind = FRAME_MEMBERS});
    assert_refused(d, link, 0);
    forget_seen(d);
}

/* A settled broker, and a peer at link 0 that can compare records. */
static void
open_with_peer(struct desk *d)
{
    open_desk(d);
    settle(d);
    link_of(d, 0, PEER, CAN_RECORDS);
}

/* The reader's answer to the n-th question since forget_seen(); NULL: it failed. */
static void
read_answers(struct desk *d, uint32_t n, const struct record_set *set)
{
    struct page *p = set ? blob_new(sizeof *p) : NULL;
    assert_non_null(seen_nth(d, EFFECT_READ, n));
    uint64_t reader = seen_nth(d, EFFECT_READ, n)->a;
    assert_true((reader & COMPARE_READER) == COMPARE_READER);
    if (p)
        p->records = record_set_copy(set);
    step(d, &(struct fact){.kind = FACT_PAGE, .page = {reader, p}});
}

static const struct record_sum sums[] = {{{0}, 5}};

/* Our sums are read, and the peer is asked. */
static void
ask(struct desk *d, uint32_t link)
{
    forget_seen(d);
    turn(d);
    read_answers(d, 0, &(struct record_set){.sum = sums, .sums = 1});
    assert_non_null(sent(d, link, FRAME_SUMS));
}

/* Commits that answers set in motion; how many are of records. */
static uint32_t
store_all(struct desk *d)
{
    uint32_t n = 0;
    while (d->commit_count > 0)
        n += store_answers(d, ERR_OK) == COMMIT_RECORDS;
    return n;
}

static void
answer(struct desk *d, uint32_t link, const char *after, const char *upto, bool differs)
{
    const struct record_span span = {str_of(after), str_of(upto)};
    const struct record_set  set  = {
          .after = span.after, .upto = span.upto, .span = &span, .spans = differs};
    const struct frame frame = {.kind = FRAME_RECORDS, .records = set};
    get(d, link, &frame);
}

/* Broken when a broker that was told of a gap never learns which records lay in it. */
static void
it_asks_until_there_is_no_difference(void **state)
{
    (void)state;
    struct desk d;
    open_with_peer(&d);
    ask(&d, 0);
    answer(&d, 0, "z", "", true); /* to another question */
    assert_int_equal(store_all(&d), 0);
    forget_seen(&d);
    answer(&d, 0, "", "k", true); /* as far as one frame goes */
    assert_int_equal(store_all(&d), 1);
    read_answers(&d, 0, &(struct record_set){.after = STR("k"), .sum = sums, .sums = 1});
    answer(&d, 0, "k", "", false);
    assert_int_equal(store_all(&d), 2); /* and that our rows represent what the peer's do */
    forget_seen(&d);
    pass(&d, COMPARE_AGAIN_MS - 100);
    assert_null(seen_nth(&d, EFFECT_READ, 0));
    pass(&d, 100);
    read_answers(&d, 0, &(struct record_set){.sum = sums, .sums = 1});
    answer(&d, 0, "", "", false);
    assert_int_equal(store_all(&d), 2);
    forget_seen(&d);
    pass(&d, 2 * COMPARE_AGAIN_MS);
    assert_null(seen_nth(&d, EFFECT_READ, 0));
    close_desk(&d);
}

/* Broken when one peer that does not answer keeps a broker from asking the others. */
static void
who_does_not_answer_holds_up_nobody(void **state)
{
    (void)state;
    struct desk d;
    open_with_peer(&d);
    link_of(&d, 1, PEER + 2, CAN_RECORDS);
    link_of(&d, 2, PEER + 4, 0); /* an older release is not asked */
    ask(&d, 0);
    forget_seen(&d);
    close_link(&d, 0);
    ask(&d, 1);
    forget_seen(&d);
    for (uint64_t ms = 0; ms < COMPARE_ANSWER_MS + 2 * COMPARE_AGAIN_MS; ms += 1000) {
        get_ping(&d, 1, ms, false);
        pass(&d, 1000);
    }
    read_answers(&d, 0, NULL); /* it is asked again; and our own disk cannot be read */
    assert_null(sent(&d, 1, FRAME_SUMS));
    close_desk(&d);
}

/* Broken if a broker with a damaged row never answered, so that a peer that starts waits in vain.
 */
static void
a_failed_answer_is_read_again_after_the_repair(void **state)
{
    (void)state;
    struct desk d;
    open_with_peer(&d);
    ask(&d, 0);
    forget_seen(&d);
    get(&d, 0, &(struct frame){.kind = FRAME_SUMS, .records = {.sum = sums, .sums = 1}});
    read_answers(&d, 0, NULL);
    assert_null(sent(&d, 0, FRAME_RECORDS));
    forget_seen(&d);
    answer(&d, 0, "", "", true);
    assert_int_equal(store_all(&d), 2);
    read_answers(&d, 0, &(struct record_set){0});
    assert_non_null(sent(&d, 0, FRAME_RECORDS));
    close_desk(&d);
}

/* Broken when a broker answers with rows that it does not have, or starts a read for every question
 * without limit. */
static void
a_question_is_answered_once(void **state)
{
    (void)state;
    struct desk        d;
    const struct frame question = {.kind = FRAME_SUMS, .records = {.sum = sums, .sums = 1}};
    open_desk(&d);
    settle(&d);
    link_of(&d, 0, PEER, 0);
    get(&d, 0, &question);
    assert_null(seen_nth(&d, EFFECT_READ, 0)); /* it has not said that it knows them */
    link_of(&d, 1, PEER + 2, CAN_RECORDS);
    get(&d, 1, &question);
    get(&d, 1, &question);
    assert_int_equal(count_seen(&d, EFFECT_READ), 1);
    read_answers(&d, 0, &(struct record_set){0});
    assert_int_equal(count_sent(&d, 1, FRAME_RECORDS), 1);
    get(&d, 1, &question);
    read_answers(&d, 1, NULL); /* damaged: no answer is better than a wrong one */
    assert_int_equal(count_sent(&d, 1, FRAME_RECORDS), 1);
    close_desk(&d);
}

/* Broken when a record that was deleted elsewhere stays here, because only the asking broker drops
 * rows. */
static void
who_answers_with_a_difference_asks_in_turn(void **state)
{
    const struct record_span span = {{0}, {0}};
    (void)state;
    for (uint32_t differs = 0; differs < 2; differs++) {
        struct desk d;
        open_with_peer(&d);
        ask(&d, 0);
        answer(&d, 0, "", "", false);
        assert_int_equal(store_all(&d), 2);
        forget_seen(&d);
        get(&d, 0, &(struct frame){.kind = FRAME_SUMS, .records = {.sum = sums, .sums = 1}});
        read_answers(&d, 0, &(struct record_set){.span = &span, .spans = differs});
        assert_int_equal(count_sent(&d, 0, FRAME_RECORDS), 1);
        forget_seen(&d);
        pass(&d, COMPARE_AGAIN_MS);
        assert_int_equal(count_seen(&d, EFFECT_READ), differs);
        close_desk(&d);
    }
}

/* Broken when a returning broker asks a peer that has not yet chosen between its two links and so
 * drops the question: the broker would then ask no peer for a minute. */
static void
it_asks_after_the_introduction(void **state)
{
    struct frame hello       = hello_of(PEER, NONCE);
    hello.hello.capabilities = CAN_RECORDS;
    (void)state;
    struct desk d;
    open_desk(&d);
    settle(&d);
    open_link(&d, 0, 0);
    get(&d, 0, &hello);
    pass(&d, COMPARE_SOON_MS);
    assert_int_equal(count_seen(&d, EFFECT_READ), 0);
    get(&d, 0, &(struct frame){.kind = FRAME_MEMBERS});
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_READ), 1);
    close_desk(&d);
}

/* Broken when an answer that the disk refused counts as stored. */
static void
a_full_disk_ends_it(void **state)
{
    (void)state;
    struct desk d;
    open_with_peer(&d);
    ask(&d, 0);
    answer(&d, 0, "", "", true);
    forget_seen(&d);
    store_answers_all(&d, ERR_FULL);
    assert_int_equal(d.commit_count, 0);
    assert_null(seen_nth(&d, EFFECT_READ, 0));
    close_desk(&d);
}

/* Broken when two brokers that cannot agree compare all of their records every few seconds. */
static void
it_asks_ever_more_seldom(void **state)
{
    enum { STEP_MS = 1000 };
    (void)state;
    struct desk d;
    uint64_t    wait_ms = 0;
    open_with_peer(&d);
    turn(&d);
    for (int round = 0; round < 10; round++) {
        uint64_t before_ms = wait_ms;
        for (wait_ms = 0; !seen_nth(&d, EFFECT_READ, 0); wait_ms += STEP_MS) {
            get_ping(&d, 0, wait_ms, false);
            forget_seen(&d);
            pass(&d, STEP_MS);
        }
        assert_in_range(wait_ms, before_ms, COMPARE_MAX_MS);
        read_answers(&d, 0, &(struct record_set){.sum = sums, .sums = 1});
        answer(&d, 0, "", "", true);
        assert_int_equal(store_all(&d), 2);
        forget_seen(&d);
    }
    assert_int_equal(wait_ms, COMPARE_MAX_MS);
    close_desk(&d);
}

/* Broken if a deletion waits for a peer's full disk, or if that disk has to take other records. */
static void
deletions_are_fetched_by_a_short_comparison(void **state)
{
    const struct record_span span   = {STR("delete/1"), STR("")};
    const struct record      rows[] = {{.key = STR("delete/2"), .body = STR("x")},
                                       {.key = STR("mqtt/1"), .body = STR("x")}};
    struct desk              d;
    (void)state;
    open_with_peer(&d);
    step(&d, &(struct fact){.kind = FACT_ROOM, .room = {false}});
    ask(&d, 0);
    answer(&d, 0, "delete", "", true);
    assert_int_equal(store_all(&d), 0);
    broker_fetch_deletions(d.b, &(struct addr){0});
    assert_true(mono_reached(d.now, broker_deadline(d.b)));
    ask(&d, 0);
    forget_seen(&d);
    answer(&d, 0, "delete", "delete/1", false);
    assert_int_equal(store_all(&d), 1);
    read_answers(&d, 0, &(struct record_set){.after = span.after, .sum = sums, .sums = 1});
    get(&d, 0,
        &(struct frame){
            .kind    = FRAME_RECORDS,
            .records = {.after = span.after, .span = &span, .spans = 1, .row = rows, .rows = 2}});
    assert_int_equal(store_all(&d), 1);
    step(&d, &(struct fact){.kind = FACT_ROOM, .room = {true}});
    forget_seen(&d);
    pass(&d, COMPARE_AGAIN_MS);
    read_answers(&d, 0, &(struct record_set){.sum = sums, .sums = 1});
    answer(&d, 0, "", "", false);
    assert_int_equal(store_all(&d), 2);
    close_desk(&d);
}

/* Broken if ordinary records are stored after the disk has filled up during their comparison. */
static void
a_disk_that_fills_up_ends_the_comparison(void **state)
{
    struct desk d;
    (void)state;
    open_with_peer(&d);
    ask(&d, 0);
    step(&d, &(struct fact){.kind = FACT_ROOM, .room = {false}});
    answer(&d, 0, "", "", true);
    assert_int_equal(store_all(&d), 0);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(deletions_are_fetched_by_a_short_comparison),
        cmocka_unit_test(a_disk_that_fills_up_ends_the_comparison),
        cmocka_unit_test(it_asks_until_there_is_no_difference),
        cmocka_unit_test(who_does_not_answer_holds_up_nobody),
        cmocka_unit_test(a_failed_answer_is_read_again_after_the_repair),
        cmocka_unit_test(a_question_is_answered_once),
        cmocka_unit_test(who_answers_with_a_difference_asks_in_turn),
        cmocka_unit_test(it_asks_after_the_introduction),
        cmocka_unit_test(a_full_disk_ends_it),
        cmocka_unit_test(it_asks_ever_more_seldom),
    };
    return cmocka_run_group_tests_name("compare", test, NULL, NULL);
}
