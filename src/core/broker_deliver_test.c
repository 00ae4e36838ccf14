#include "core/broker.h"

#include "base/trace.h"
#include "core/broker_part.h"
#include "tests/broker_kit.h"

static uint64_t
subscribe_from(struct desk *d, struct str filter, uint64_t lsn)
{
    const struct fact f = {
        .kind      = FACT_SUBSCRIBE,
        .subscribe = {.filter = &filter, .filter_count = 1, .from = FROM_LSN, .lsn = lsn}};
    assert_int_equal(step(d, &f), ERR_OK);
    return d->last.session;
}

static uint64_t
pull(struct desk *d, uint64_t session)
{
    struct entry e;
    return broker_pull(d->b, session, &e) == ERR_OK ? e.lsn : 0;
}

/* Broken if a client that resumes at its position, and then changes its filters there, misses a
 * message or gets one twice. */
static void
a_place_and_its_filters(void **state)
{
    (void)state;
    struct desk      d;
    const struct str add = STR("other"), drop = STR("t");
    open_desk(&d);
    for (int i = 0; i < 3; i++) {
        publish(&d, "x");
        settle(&d);
    }
    uint64_t session = subscribe_from(&d, STR("t"), 2);
    assert_int_equal(broker_lsn(d.b, session), 2);
    assert_int_equal(pull(&d, session), 2);
    assert_int_equal(broker_lsn(d.b, session), 3);
    const struct filter_change change = {&add, &drop, 1, 1};
    assert_int_equal(broker_change_filters(d.b, session, &change), ERR_OK);
    assert_int_equal(pull(&d, session), 0);
    assert_int_equal(broker_lsn(d.b, session), 4);
    close_desk(&d);
}

/* Broken if a sudden change of the wall clock goes unnoticed, so that messages get the wrong
 * time. */
static void
a_clock_that_is_set_counts_at_once(void **state)
{
    (void)state;
    struct desk       d;
    const struct wall later = {1700000005000};
    open_desk(&d);
    broker_step(d.b, d.now, (struct wall){0}, &(struct fact){.kind = FACT_TURN}); /* of 1970 */
    settle(&d);
    publish(&d, "x");
    const struct effects e = broker_step(d.b, d.now, later, &(struct fact){.kind = FACT_TURN});
    assert_int_equal(e.count, 1);
    assert_int_equal(e.at[0].kind, EFFECT_PERSIST);
    assert_int_equal(e.at[0].persist.batch->wall.ms, later.ms);
    commit_drop(&(struct commit){.kind = COMMIT_BATCH, .batch = e.at[0].persist.batch});
    close_desk(&d);
}

/* ---- pages that report damage ---- */

/* Starts a broker whose disk has two messages of stream 7 and two of stream 8, and a subscriber
 * that begins to read them.  Returns the subscriber's session. */
static uint64_t
begin_reading_from_disk(struct desk *d)
{
    const struct stream_state stream[] = {
        {.stream = 7, .head = 2, .stamp = 4, .origin = STR("a:1")},
        {.stream = 8, .head = 2, .stamp = 3, .origin = STR("b:1")}};
    const struct recovered was = {
        .stream = stream, .stream_count = 2, .lsn = 4, .lsn_first = 1, .stamp = 4};
    struct broker_config config = usual_config();
    struct entry         e;
    config.recovered = &was;
    open_desk_with(d, &config);
    d->lsn = was.lsn;
    settle(d);
    uint64_t session = subscribe_from(d, STR("t"), 1);
    assert_int_equal(broker_pull(d->b, session, &e), ERR_BUSY);
    turn(d);
    assert_int_equal(seen_nth(d, EFFECT_READ, 0)->a, session);
    return session;
}

/* The store answers the session's read.  The arrays of `content` must outlive the session. */
static void
get_page(struct desk *d, uint64_t session, struct page content)
{
    struct page *page = blob_new(sizeof *page);
    *page             = content;
    step(d, &(struct fact){.kind = FACT_PAGE, .page = {session, page}});
}

/* Broken if a subscriber is told that a damaged message is gone although a peer has it, or if it
 * stops at an earlier gap that no repair can fill. */
static void
a_page_is_cut_at_the_first_message_that_a_peer_has(void **state)
{
    (void)state;
    const struct entry entry[] = {
        {.mark = {6, 1}, .gap_to = 5},           /* removed by retention */
        {.lsn = 1, .mark = {7, 1}, .gap_to = 1}, /* damaged, and the peer has removed it */
        {.lsn = 2, .mark = {8, 1}, .gap_to = 1}, /* replaced by a newer message */
        {.lsn = 3, .mark = {8, 2}, .topic = STR("t")},
        {.lsn = 4, .mark = {7, 2}, .gap_to = 2}, /* damaged, and the peer has it */
    };
    const struct damage damage[] = {{.stream = 7, .first = 1, .last = 1},
                                    {.stream = 7, .first = 2, .last = 2}};
    const struct head   head     = {.stream = 7, .head = 2, .floor = 1};
    struct desk         d;
    struct entry        e;
    uint64_t            session = begin_reading_from_disk(&d);
    link_up(&d, 0, 3000, 7);
    get(&d, 0, &(struct frame){.kind = FRAME_HEADS, .heads = {.head = &head, .count = 1}});
    /* An earlier read has found the damage, and the broker has looked for peers that have it. */
    get_page(&d, 0, (struct page){.damage = damage, .damage_count = 2});
    pass(&d, 200);
    get_page(&d, session,
             (struct page){.lsn_first    = 1,
                           .lsn_next     = 5,
                           .entry        = entry,
                           .count        = 5,
                           .damage       = damage,
                           .damage_count = 2});
    assert_int_equal(broker_pull(d.b, session, &e), ERR_BUSY);
    turn(&d);
    uint64_t lsn_last = 0;
    for (uint32_t i = 0; i < d.last.count; i++)
        if (d.last.at[i].kind == EFFECT_READ && d.last.at[i].read.reader == session)
            lsn_last = d.last.at[i].read.read.lsn_last;
    assert_int_equal(lsn_last, 3);
    close_desk(&d);
}

/* Broken if a subscriber gets a gap for a message whose text arrived in memory while the store was
 * reading its digest. */
static void
a_borrowed_text_wins_over_the_gap_in_a_page(void **state)
{
    (void)state;
    const struct entry  gap    = {.lsn = 1, .mark = {7, 1}, .gap_to = 1};
    const struct damage digest = {.stream = 7, .first = 1, .last = 1, .lsn = 1, .is_bare = true};
    for (int is_borrowed = 0; is_borrowed < 2; is_borrowed++) {
        struct desk   d;
        struct entry  e;
        struct writer w       = writer_of(7);
        uint64_t      session = begin_reading_from_disk(&d);
        if (is_borrowed)
            sessions_lend(&d.b->sessions, &(struct tail_item){.lsn = 1, .batch = write_one(&w)});
        get_page(&d, session,
                 (struct page){.lsn_first    = 1,
                               .lsn_next     = 2,
                               .entry        = &gap,
                               .count        = 1,
                               .damage       = &digest,
                               .damage_count = 1});
        assert_int_equal(broker_pull(d.b, session, &e), ERR_OK);
        assert_int_equal(e.lsn, 1);
        assert_int_equal(e.gap_to, is_borrowed ? 0 : 1);
        assert_true(!is_borrowed || str_eq(e.body, STR("1")));
        close_desk(&d);
    }
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_place_and_its_filters),
        cmocka_unit_test(a_clock_that_is_set_counts_at_once),
        cmocka_unit_test(a_page_is_cut_at_the_first_message_that_a_peer_has),
        cmocka_unit_test(a_borrowed_text_wins_over_the_gap_in_a_page),
    };
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests_name("broker_deliver", test, NULL, NULL);
}
