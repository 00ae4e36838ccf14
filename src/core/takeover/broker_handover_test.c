/* Tests how a take handles the answers of other brokers, and rival TAKEs (takeover.h). */
#include "tests/takeover_kit.h"

/* Broken when the order of the answers decides which session a client gets. */
static void
the_best_handover_wins_in_either_order(void **state)
{
    (void)state;
    static const struct handover worse_and_better[][2] = {
        {{.kind = HANDOVER_LENT, .stamp = 9}, {.kind = HANDOVER_SESSION, .stamp = 3}},
        {{.kind = HANDOVER_LENT, .stamp = 9}, {.kind = HANDOVER_DENIED}},
        {{.kind = HANDOVER_DENIED}, {.kind = HANDOVER_SESSION, .stamp = 3}},
        {{.kind = HANDOVER_SESSION, .stamp = 3}, {.kind = HANDOVER_SESSION, .stamp = 4}},
    };
    struct desk d;
    open_with_peers(&d);
    for (size_t i = 0; i < sizeof worse_and_better / sizeof *worse_and_better; i++)
        for (int first = 0; first < 2; first++) {
            const struct handover *pair = worse_and_better[i];
            uint64_t               id   = start_take(&d).id;
            get_give(&d, LOWER, id, &pair[first]);
            get_give(&d, HIGHER, id, &pair[!first]);
            const struct client_taken *taken = expect_taken(&d);
            assert_int_equal(taken->what->kind, pair[1].kind);
            assert_int_equal(taken->what->stamp, pair[1].stamp);
        }
    close_desk(&d);
}

/* Broken when an earlier connection at a broker with a higher address displaces a later one here,
 * or when both brokers keep their connections after a tie. */
static void
the_stamp_decides_between_rivals_before_the_address(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    store_messages(&d, 3); /* advances the clock, so that a lower stamp is not 0 */
    uint64_t stamp = start_take(&d).stamp;
    get_take(&d, take_from(HIGHER, stamp - 1));
    assert_non_null(last_frame(&d, 1, FRAME_GIVE));
    assert_int_equal(last_frame(&d, 1, FRAME_GIVE)->give.what.kind, HANDOVER_NEWER);
    assert_null(last_effect(&d, EFFECT_TAKEN, 0));

    get_take(&d, take_from(HIGHER, stamp));
    assert_null(last_frame(&d, 1, FRAME_GIVE));
    assert_non_null(last_effect(&d, EFFECT_TAKEN, 0));
    assert_int_equal(last_effect(&d, EFFECT_TAKEN, 0)->taken.err, ERR_STALE);
    close_desk(&d);
}

/* Broken when an idle broker sleeps past the end of the time that its peers have to answer. */
static void
the_oldest_take_sets_the_deadline(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    struct mono until = mono_after(d.now, TAKE_MS);
    start_take(&d);
    pass(&d, 100);
    step(&d, &(struct fact){.kind = FACT_TAKE, .take = {.key = CLIENT_KEY + 1}});
    assert_int_equal(takeover_deadline(d.b).ms, until.ms);
    close_desk(&d);
}

/* Broken when the last broker of a cluster does not find the sessions of the former members. */
static void
a_single_broker_reads_the_records_of_foreign_sessions(void **state)
{
    (void)state;
    struct desk d;
    struct fact take = {.kind = FACT_TAKE, .take = {.key = CLIENT_KEY, .records = STR("k/\n")}};
    open_desk(&d);
    settle(&d);
    assert_int_equal(step(&d, &take), ERR_NOTFOUND);
    take.take.has_foreign_sessions = true;
    assert_int_equal(step(&d, &take), ERR_OK);
    turn(&d);
    answer_read(&d, page_without_messages(0));
    assert_non_null(last_effect(&d, EFFECT_TAKEN, 0));
    assert_int_equal(last_effect(&d, EFFECT_TAKEN, 0)->taken.err, ERR_OK);
    assert_false(last_effect(&d, EFFECT_TAKEN, 0)->taken.is_alone);
    close_desk(&d);
}

/* Runs a take that reads records, and that gets a session at the third message of STREAM.  The
 * store does not find `in_flight`, which may be NULL.  Returns the seq at which the client
 * resumes. */
static uint64_t
resume_without(struct desk *d, const struct located *in_flight)
{
    const struct mark     seen    = {STREAM, 3};
    const struct handover session = {.kind       = HANDOVER_SESSION,
                                     .seen       = &seen,
                                     .seen_count = 1,
                                     .sent       = in_flight,
                                     .sent_count = in_flight != NULL};
    step(d, &(struct fact){.kind = FACT_TAKE, .take = {.key = CLIENT_KEY, .records = STR("k/\n")}});
    uint64_t id = d->last.take;
    get_give(d, LOWER, id, &session);
    get_give(d, HIGHER, id, &no_session);
    turn(d);
    answer_read(d, page_without_messages(session.sent_count));
    const struct effect *e = last_effect(d, EFFECT_TAKEN, 0);
    assert_non_null(e);
    assert_int_equal(e->taken.what->seen_count, 1);
    return e->taken.what->seen[0].seq;
}

/* Broken when the front does not learn how far the client has come, because a message in flight is
 * missing.  Only the front knows which messages it has to deliver again. */
static void
a_missing_message_does_not_change_the_position(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    store_messages(&d, 3);
    remove_messages(&d, 2);
    assert_int_equal(resume_without(&d, NULL), 3);
    assert_int_equal(resume_without(&d, &(struct located){.mark = {STREAM, 2}}), 3);
    assert_int_equal(resume_without(&d, &(struct located){.mark = {STREAM, 3}}), 3);
    close_desk(&d);
}

/* Broken when a client that returns after weeks waits for a stream that no broker has any more. */
static void
a_take_does_not_wait_for_a_retired_stream(void **state)
{
    (void)state;
    const uint64_t        stream  = STREAM;
    const struct retained retired = {.lsn_first = 2, .retired = &stream, .retired_count = 1};
    struct desk           d;
    open_with_peers(&d);
    store_messages(&d, 1);
    remove_messages(&d, 1);
    step(&d, &(struct fact){.kind = FACT_RETAINED, .retained = &retired});
    uint64_t id = start_take(&d).id;
    get_give(&d, LOWER, id, &(struct handover){.kind = HANDOVER_SESSION, .after = {STREAM, 1}});
    get_give(&d, HIGHER, id, &no_session);
    assert_false(expect_taken(&d)->is_alone);
    close_desk(&d);
}

/* Broken when a client cannot connect because the table of connected clients is full. */
static void
a_client_beyond_the_limit_of_registrations_connects(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    d.b->takeover.owned.limit = 0;
    uint64_t id               = start_take(&d).id;
    get_give(&d, LOWER, id, &no_session);
    get_give(&d, HIGHER, id, &no_session);
    const struct client_taken *taken = expect_taken(&d);
    assert_int_equal(taken->err, ERR_OK);
    assert_int_equal(taken->take, 0);
    close_desk(&d);
}

/* Broken when a peer that repeats its GIVE overflows the take's list of messages to wait for. */
static void
repeated_answers_do_not_overflow_a_take(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    store_messages(&d, 1);
    uint64_t id = start_take(&d).id;
    for (int i = 0; i < 2 * MEMBERS_MAX; i++)
        get_give(&d, LOWER, id, &(struct handover){.kind = HANDOVER_SESSION, .after = {STREAM, 1}});
    const struct take *take = pool_find(&d.b->takeover.takes, id);
    assert_true(take && take->after_count == MEMBERS_MAX);
    get_give(&d, HIGHER, id, &no_session);
    assert_false(expect_taken(&d)->is_alone);
    close_desk(&d);
}

/* Broken when the first of two new links uses up a turn's announcements, and the second gets none.
 */
static void
all_clients_are_announced_on_each_new_link(void **state)
{
    (void)state;
    enum { CLIENTS = 150 }; /* more than one turn announces */
    struct desk d;
    open_with_peers(&d);
    for (uint64_t key = 1; key <= CLIENTS; key++)
        step(&d, &(struct fact){.kind = FACT_TAKE, .take = {.key = key, .is_here = true}});
    forget_seen(&d);
    get(&d, 0, &(struct frame){.kind = FRAME_MEMBERS});
    get(&d, 1, &(struct frame){.kind = FRAME_MEMBERS});
    pass(&d, 400);
    assert_int_equal(count_sent(&d, 0, FRAME_TAKE), CLIENTS);
    assert_int_equal(count_sent(&d, 1, FRAME_TAKE), CLIENTS);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_best_handover_wins_in_either_order),
        cmocka_unit_test(the_stamp_decides_between_rivals_before_the_address),
        cmocka_unit_test(the_oldest_take_sets_the_deadline),
        cmocka_unit_test(a_single_broker_reads_the_records_of_foreign_sessions),
        cmocka_unit_test(a_missing_message_does_not_change_the_position),
        cmocka_unit_test(a_take_does_not_wait_for_a_retired_stream),
        cmocka_unit_test(a_client_beyond_the_limit_of_registrations_connects),
        cmocka_unit_test(repeated_answers_do_not_overflow_a_take),
        cmocka_unit_test(all_clients_are_announced_on_each_new_link),
    };
    return cmocka_run_group_tests_name("broker_handover", tests, NULL, NULL);
}
