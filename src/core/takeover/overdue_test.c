/* Broken when every CONNECT of a client waits anew for a message that was lost with a disk, or when
 * a take does not wait for a message that is on its way. */
#include "core/broker_part.h"
#include "tests/broker_kit.h"

enum { KEY = 77, OTHER = 3000, STREAM = 900 };

/* Runs a take whose answer names a message that this disk lacks.  Returns the result, if the take
 * ends at once, and otherwise NULL. */
static const struct client_taken *
take_session(struct desk *d)
{
    struct frame give = {.kind = FRAME_GIVE,
                         .give = {.route = {at_port(SELF_PORT), at_port(OTHER), 0},
                                  .what  = {.kind = HANDOVER_SESSION, .after = {STREAM, 1}}}};
    step(d, &(struct fact){.kind = FACT_TAKE, .take = {.key = KEY, .ref = 5}});
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == EFFECT_SEND && d->last.at[i].send.frame.kind == FRAME_TAKE)
            give.give.id = d->last.at[i].send.frame.take.id;
    get(d, 0, &give);
    turn(d);
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == EFFECT_TAKEN)
            return &d->last.at[i].taken;
    return NULL;
}

static void
only_the_first_takes_wait_for_a_lost_message(void **state)
{
    (void)state;
    struct desk  d;
    struct frame hello       = hello_of(OTHER, 7);
    hello.hello.capabilities = CAN_RECORDS | CAN_TAKE;
    open_desk(&d);
    settle(&d);
    open_link(&d, 0, 0);
    get(&d, 0, &hello);
    settle(&d);

    assert_null(take_session(&d));
    pass(&d, TAKE_STORE_MS - 1);
    assert_null(take_session(&d));
    pass(&d, 1);
    const struct client_taken *taken = take_session(&d);
    assert_non_null(taken);
    assert_true(taken->is_alone);

    get_heads(&d, 0, STREAM, 1);
    assert_null(take_session(&d));
    close_desk(&d);
}

/* Broken when a take gives up on a stream whose messages are being stored, or have just been. */
static void
a_stream_that_advances_is_waited_for_again(void **state)
{
    (void)state;
    enum { WAIT_MS = 100 };
    struct desk    d;
    struct overdue o = {0};
    struct writer  w = writer_of(STREAM);
    open_desk(&d);
    link_up(&d, 0, OTHER, 7);
    const struct journal *j = &d.b->journal;
    assert_false(overdue_note(&o, j, STREAM, (struct mono){1000}, WAIT_MS));
    assert_true(overdue_note(&o, j, STREAM, (struct mono){1100}, WAIT_MS));

    get_push(&d, 0, write_one(&w));
    assert_false(overdue_note(&o, j, STREAM, (struct mono){1100}, WAIT_MS));
    store_answers_all(&d, ERR_OK);
    assert_false(overdue_note(&o, j, STREAM, (struct mono){1100}, WAIT_MS));
    assert_false(overdue_note(&o, j, STREAM, (struct mono){1199}, WAIT_MS));
    assert_true(overdue_note(&o, j, STREAM, (struct mono){1200}, WAIT_MS));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_first_takes_wait_for_a_lost_message),
        cmocka_unit_test(a_stream_that_advances_is_waited_for_again),
    };
    return cmocka_run_group_tests_name("overdue", tests, NULL, NULL);
}
