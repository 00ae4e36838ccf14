/* How a broker answers the TAKE of another broker: see "gives" in takeover.h. */
#include "tests/takeover_kit.h"
#include "core/types/types_record.h"

static const struct handover session = {.kind = HANDOVER_SESSION, .stamp = 3};

/* Ends the turn, which must ask the front exactly once. */
static struct client_asked
expect_asked(struct desk *d)
{
    turn(d);
    assert_non_null(last_effect(d, EFFECT_ASKED, 0));
    assert_null(last_effect(d, EFFECT_ASKED, 1));
    return last_effect(d, EFFECT_ASKED, 0)->asked;
}

/* A TAKE arrives, the front answers it, and the turn ends. */
static void
hand_over(struct desk *d, struct frame_take take, struct client_given answer)
{
    get_take(d, take);
    answer.give = expect_asked(d).give;
    assert_int_equal(step(d, &(struct fact){.kind = FACT_GIVE, .give = answer}), ERR_OK);
    turn(d);
}

/* Returns the handover that the last step must have sent to LOWER. */
static const struct handover *
expect_given(const struct desk *d)
{
    assert_non_null(last_frame(d, 0, FRAME_GIVE));
    return &last_frame(d, 0, FRAME_GIVE)->give.what;
}

static void
get_replica(struct desk *d)
{
    const struct handover replica = {.kind = HANDOVER_LENT, .stamp = 3, .body = STR("replica")};
    get(d, 1, &(struct frame){.kind = FRAME_SPARE, .spare = {0, CLIENT_KEY, 1, 10, replica}});
}

/* Broken when a client that moves misses a message or gets one again, or when it waits for a read
 * although its position is in memory. */
static void
a_recent_position_is_translated_without_a_read(void **state)
{
    (void)state;
    static const struct {
        uint64_t lsn, seq;
    } cases[] = {{2, 1}, {4, 3}, {99, 3}};
    struct desk d;
    open_with_peers(&d);
    store_messages(&d, 3);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        hand_over(&d, take_from(LOWER, 9),
                  (struct client_given){.lsn = cases[i].lsn, .what = &session});
        const struct handover *given = expect_given(&d);
        assert_null(last_effect(&d, EFFECT_READ, 0));
        assert_int_equal(given->kind, HANDOVER_SESSION);
        assert_int_equal(given->seen_count, 1);
        assert_int_equal(given->seen[0].stream, STREAM);
        assert_int_equal(given->seen[0].seq, cases[i].seq);
        assert_int_equal(given->seen_stamp, 3);
    }
    close_desk(&d);
}

/* Broken when a position that has left the memory crashes the broker, or is not handed over. */
static void
an_old_position_is_read_from_the_store(void **state)
{
    (void)state;
    static const struct mark before = {STREAM, 2};
    struct desk              d;
    open_with_peers(&d);
    store_messages(&d, 3);
    remove_messages(&d, 2);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_PLACE, .place = 1}), ERR_NOTFOUND);

    hand_over(&d, take_from(LOWER, 9), (struct client_given){.lsn = 1, .what = &session});
    assert_null(last_frame(&d, 0, FRAME_GIVE));
    struct page *page  = page_without_messages(0);
    page->before       = &before;
    page->before_count = 1;
    answer_read(&d, page);
    assert_int_equal(expect_given(&d)->seen_count, 1);
    assert_int_equal(expect_given(&d)->seen[0].seq, 2);
    close_desk(&d);
}

/* Broken when many clients that leave at once start more reads than the limit allows, or when a
 * give that had to wait is forgotten. */
static void
gives_wait_for_a_free_read(void **state)
{
    (void)state;
    const struct located  unacknowledged = {.lsn = 1};
    const struct handover busy           = {
                  .kind = HANDOVER_SESSION, .sent = &unacknowledged, .sent_count = 1};
    struct desk d;
    open_with_peers(&d);
    for (uint64_t i = 0; i <= TAKE_READS_MAX; i++) {
        struct frame_take take = take_from(LOWER, 9);
        take.id = take.key = i + 1;
        hand_over(&d, take, (struct client_given){.what = &busy});
    }
    assert_int_equal(count_seen(&d, EFFECT_READ), TAKE_READS_MAX);
    uint64_t reader = seen_nth(&d, EFFECT_READ, 0)->a;
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {reader, page_without_messages(1)}});
    turn(&d);
    answer_read(&d, page_without_messages(1));
    assert_int_equal(last_frame(&d, 0, FRAME_GIVE)->give.id, TAKE_READS_MAX + 1);
    close_desk(&d);
}

/* Broken when a new link carries a useless answer for each client that was announced on it. */
static void
an_announcement_gets_no_answer(void **state)
{
    (void)state;
    struct desk       d;
    struct frame_take announcement = take_from(LOWER, 9);
    announcement.id                = 0;
    announcement.flags             = TAKE_LATE;
    open_with_peers(&d);
    hand_over(&d, announcement, (struct client_given){.what = &session});
    assert_null(sent(&d, 0, FRAME_GIVE));
    assert_int_equal(d.b->takeover.gives.used, 0);
    close_desk(&d);
}

/* Broken when a second answer of the front replaces the first, or is sent as well. */
static void
the_front_answers_only_once(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_take(&d, take_from(LOWER, 9));
    struct fact answer = {.kind = FACT_GIVE,
                          .give = {.give = expect_asked(&d).give, .what = &no_session}};
    assert_int_equal(step(&d, &answer), ERR_OK);
    answer.give.what = &session;
    assert_int_equal(step(&d, &answer), ERR_NOTFOUND);
    turn(&d);
    assert_int_equal(expect_given(&d)->kind, HANDOVER_NOTHING);
    assert_int_equal(count_sent(&d, 0, FRAME_GIVE), 1);
    close_desk(&d);
}

/* Broken when a TAKE beyond the limit of gives crashes the broker, or leaks the client's replica.
 */
static void
a_take_beyond_the_limit_of_gives_is_ignored(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_replica(&d);
    d.b->takeover.gives.limit = 0;
    get_take(&d, take_from(LOWER, 9));
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_ASKED), 0);
    assert_null(sent(&d, 0, FRAME_GIVE));
    close_desk(&d);
}

/* Broken when two connections with equal stamps both stay, or when a question (stamp 0) turns into
 * a TAKE that could close a connection. */
static void
the_higher_address_wins_a_tie(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_take(&d, take_from(LOWER, 9));
    assert_int_equal(expect_asked(&d).stamp, 9);
    get_take(&d, take_from(HIGHER, 9));
    assert_int_equal(expect_asked(&d).stamp, 10);
    get_take(&d, take_from(HIGHER, 0));
    assert_int_equal(expect_asked(&d).stamp, 0);
    close_desk(&d);
}

/* Broken when core answers the question whether a client is still here, although the client may
 * have left while its take was running. */
static void
a_question_goes_to_the_front_even_during_a_take(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    start_take(&d);
    get_take(&d, take_from(LOWER, 0));
    assert_int_equal(expect_asked(&d).stamp, 0);
    assert_null(sent(&d, 0, FRAME_GIVE));
    assert_int_equal(count_seen(&d, EFFECT_TAKEN), 0);
    close_desk(&d);
}

/* Broken when a late TAKE suppresses the will of another client, of another user or of a later
 * connection, or when it is mistaken for another broker's TAKE with the same id. */
static void
a_late_take_concerns_only_earlier_connections_of_its_client(void **state)
{
    (void)state;
    static const struct {
        uint64_t key, user, stamp;
        bool     is_first_late;
    } cases[] = {{CLIENT_KEY + 1, 0, 10, false},
                 {CLIENT_KEY, 5, 10, false},
                 {CLIENT_KEY, 0, 8, false},
                 {CLIENT_KEY, 0, 10, true}};
    struct desk d;
    open_with_peers(&d);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct frame_take late = take_from(HIGHER, cases[i].stamp);
        late.key               = cases[i].key;
        late.user.key          = cases[i].user;
        late.flags             = TAKE_LATE;
        get_take(&d, take_from(LOWER, 9));
        get_take(&d, late);
        turn(&d);
        assert_non_null(last_effect(&d, EFFECT_ASKED, 1));
        assert_int_equal(last_effect(&d, EFFECT_ASKED, 0)->asked.is_late, cases[i].is_first_late);
        assert_true(last_effect(&d, EFFECT_ASKED, 1)->asked.is_late);
    }
    close_desk(&d);
}

/* Broken when a broker that has stalled sleeps past the time at which it may ask its front. */
static void
a_stalled_broker_wakes_up_to_ask_the_front(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    d.now.ms += TAKE_MS + 100;
    get_take(&d, take_from(LOWER, 9));
    turn(&d);
    assert_int_equal(takeover_deadline(d.b).ms, d.now.ms + TAKE_STALL_MS);
    d.now.ms += TAKE_STALL_MS;
    expect_asked(&d);
    assert_int_equal(takeover_deadline(d.b).ms, MONO_NEVER.ms);
    close_desk(&d);
}

/* Broken when the asking broker is led to believe that a client's lost QoS 2 publish is stored, or
 * does not wait for the will of a client whose last publish is stored. */
static void
a_will_does_not_hide_a_missing_publish(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    store_messages(&d, 1);
    publish(&d, "will");
    settle(&d);
    for (uint64_t seq = 1; seq <= 2; seq++) { /* only the first message is on this disk */
        const struct handover copy = {.kind = HANDOVER_LENT, .after = {STREAM, seq}};
        hand_over(&d, take_from(LOWER, 9),
                  (struct client_given){.has_published = true, .what = &copy});
        assert_int_equal(expect_given(&d)->after.stream, seq == 1 ? d.b->own.stream : STREAM);
        assert_int_equal(expect_given(&d)->after.seq, seq);
    }
    close_desk(&d);
}

/* ---- doubted TAKEs (broker_confirm.c) ---- */

static const struct handover still_connected = {.kind = HANDOVER_NEWER};

/* The front doubts a TAKE of LOWER.  Returns the id of the question that is sent to LOWER. */
static uint64_t
doubt_take(struct desk *d)
{
    get_take(d, take_from(LOWER, 9));
    const struct client_given doubt = {
        .give = expect_asked(d).give, .what = &no_session, .doubted_stamp = 70};
    step(d, &(struct fact){.kind = FACT_GIVE, .give = doubt});
    assert_non_null(last_frame(d, 0, FRAME_TAKE));
    return last_frame(d, 0, FRAME_TAKE)->take.id;
}

/* Broken when a connection is closed on the word of a broker that did not send the TAKE, or when a
 * repeated confirmation asks the front again. */
static void
only_the_sender_confirms_a_take_and_only_once(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    uint64_t question = doubt_take(&d);
    get_give(&d, HIGHER, question, &still_connected);
    turn(&d);
    assert_null(last_effect(&d, EFFECT_ASKED, 0));

    get_give(&d, LOWER, question, &still_connected);
    assert_int_equal(expect_asked(&d).confirmed_against, 70);
    get_give(&d, LOWER, question, &still_connected);
    turn(&d);
    assert_null(last_effect(&d, EFFECT_ASKED, 0));
    close_desk(&d);
}

/* Broken when the late repetition of a doubted TAKE is handled as a new TAKE, or when the will is
 * sent although the client is connected again. */
static void
a_doubted_take_can_become_late(void **state)
{
    (void)state;
    struct desk       d;
    struct frame_take late = take_from(LOWER, 9);
    late.flags             = TAKE_LATE;
    open_with_peers(&d);
    uint64_t question = doubt_take(&d);
    get_take(&d, late);
    turn(&d);
    assert_null(last_effect(&d, EFFECT_ASKED, 0));
    get_give(&d, LOWER, question, &still_connected);
    assert_true(expect_asked(&d).is_late);
    close_desk(&d);
}

/* Broken when a TAKE that is not confirmed leaks the replica that core had prepared for it. */
static void
a_dismissed_take_is_answered_with_the_replica(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_replica(&d);
    get_give(&d, LOWER, doubt_take(&d), &no_session);
    turn(&d);
    assert_int_equal(expect_given(&d)->kind, HANDOVER_LENT);
    assert_true(str_eq(expect_given(&d)->body, STR("replica")));
    close_desk(&d);
}

/* The front has no session, and the ends of all sessions lie within the first `seq` messages. */
static void
give_nothing(struct desk *d, uint64_t seq, bool has_published)
{
    hand_over(d, take_from(LOWER, 9),
              (struct client_given){.what          = &no_session,
                                    .has_published = has_published,
                                    .records       = STR("mqtt/c"),
                                    .ends          = &VECTOR({STREAM, seq})});
}

/* Broken if a broker that lags resumes its copy of a session that has ended, or if it is told of
 * records that have not ended, or of ends that it has. */
static void
an_empty_answer_names_the_ends_that_the_asker_lacks(void **state)
{
    (void)state;
    const struct record rows[] = {
        {STR("mqtt/c/1"), true, {STREAM, 1}, 11, .origin = STR("o:1")},
        {STR("mqtt/c/2"), true, {STREAM, 2}, 12, .origin = STR("o:1")},
        {STR("mqtt/c/3"), true, {STREAM, 3}, 13, .origin = STR("")},
        {STR("mqtt/c/4"), false, {STREAM, 4}, 14, .origin = STR("o:1"), .body = STR("x")},
        {STR("mqtt/c/5"), true, {STREAM + 1, 1}, 15, .origin = STR("retired:1")},
    };
    struct desk d;
    open_with_peers(&d);
    struct writer w = writer_of(STREAM);
    get_push(&d, 1, write_batch(&w, (struct writing){.count = 4}));
    store_answers_all(&d, ERR_OK);
    get_heads(&d, 0, STREAM, 1);
    give_nothing(&d, 3, false);
    assert_null(last_frame(&d, 0, FRAME_GIVE));
    const struct located_list *wanted = last_effect(&d, EFFECT_READ, 0)->read.read.want_ctx;
    assert_true(str_eq(wanted->below, STR("mqtt/c")) && wanted->wants_ends);

    struct page *page = page_without_messages(0);
    page->records     = record_set_copy(&(struct record_set){.row = rows, .rows = 5});
    answer_read(&d, page);
    assert_int_equal(expect_given(&d)->kind, HANDOVER_NOTHING);
    assert_true(str_eq(expect_given(&d)->body, STR("mqtt/c/2 12\nmqtt/c/3 0\n")));
    close_desk(&d);
}

/* Broken if each new client of a cluster costs a read at every broker, or if the asker is not told
 * of an end that has only just been published. */
static void
ends_are_read_only_if_the_asker_may_lack_one(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    store_messages(&d, 3);
    get_heads(&d, 0, STREAM, 3);
    give_nothing(&d, 3, false);
    assert_null(last_effect(&d, EFFECT_READ, 0));
    assert_int_equal(expect_given(&d)->body.n, 0);

    hand_over(&d, take_from(LOWER, 9),
              (struct client_given){
                  .what = &session, .records = STR("mqtt/c"), .ends = &VECTOR({STREAM, 4})});
    assert_null(last_effect(&d, EFFECT_READ, 0));
    assert_int_equal(expect_given(&d)->kind, HANDOVER_SESSION);

    give_nothing(&d, 3, true);
    answer_read(&d, page_without_messages(0));
    assert_int_equal(expect_given(&d)->kind, HANDOVER_NOTHING);
    close_desk(&d);
}

/* Broken if the ends that peers have named do not reach the front of the asking broker. */
static void
the_ends_of_all_empty_answers_are_passed_on(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    const uint64_t id = start_take(&d).id;
    get_give(&d, LOWER, id, &(struct handover){.body = STR("mqtt/c/1 11\n")});
    get_give(&d, LOWER, id, &(struct handover){.body = STR("mqtt/c/1 11\n")});
    get_give(&d, HIGHER, id, &(struct handover){.body = STR("mqtt/c/2 12\n")});
    const struct client_taken *taken = expect_taken(&d);
    assert_null(taken->what);
    assert_true(str_eq(taken->ends, STR("mqtt/c/1 11\nmqtt/c/2 12\n")));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_recent_position_is_translated_without_a_read),
        cmocka_unit_test(an_old_position_is_read_from_the_store),
        cmocka_unit_test(gives_wait_for_a_free_read),
        cmocka_unit_test(an_announcement_gets_no_answer),
        cmocka_unit_test(the_front_answers_only_once),
        cmocka_unit_test(a_take_beyond_the_limit_of_gives_is_ignored),
        cmocka_unit_test(the_higher_address_wins_a_tie),
        cmocka_unit_test(a_question_goes_to_the_front_even_during_a_take),
        cmocka_unit_test(a_late_take_concerns_only_earlier_connections_of_its_client),
        cmocka_unit_test(a_stalled_broker_wakes_up_to_ask_the_front),
        cmocka_unit_test(a_will_does_not_hide_a_missing_publish),
        cmocka_unit_test(only_the_sender_confirms_a_take_and_only_once),
        cmocka_unit_test(a_doubted_take_can_become_late),
        cmocka_unit_test(a_dismissed_take_is_answered_with_the_replica),
        cmocka_unit_test(an_empty_answer_names_the_ends_that_the_asker_lacks),
        cmocka_unit_test(ends_are_read_only_if_the_asker_may_lack_one),
        cmocka_unit_test(the_ends_of_all_empty_answers_are_passed_on),
    };
    return cmocka_run_group_tests_name("broker_give", tests, NULL, NULL);
}
