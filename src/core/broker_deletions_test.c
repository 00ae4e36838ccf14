#include "core/broker_deletions.h"

#include "core/broker_part.h"
#include "core/types/types_expiry.h"
#include "core/types/types_replaced.h"
#include "tests/broker_kit.h"

enum { STREAM = 7 };

/* Adds a deletion, made at the time 100, with the mark STREAM-2. */
static void
add_deletion(struct desk *d, uint64_t id, const char *filter, struct wall before)
{
    const struct deletion one = {
        id, {100}, before, str_of(filter), &(struct mark){STREAM, 2}, .mark_count = 1};
    char       key[DELETION_KEY_BYTES];
    struct buf body, replaced;
    buf_init(&body, 0);
    buf_init(&replaced, 0);
    const struct record r   = deletion_record(&one, key, &body);
    struct deletions   *set = deletions_add(broker_deletions(d->b), &r, 1, &replaced);
    broker_set_deletions(d->b, set);
    blob_drop(set);
    buf_fini(&body);
    buf_fini(&replaced);
}

/* Broken if a subscriber gets a covered message that arrives late, is told of a gap for it, or
 * misses a message that is not covered. */
static void
covered_messages_become_silent_gaps(void **state)
{
    const struct str   filter = STR("t");
    const struct msg   m[]    = {{.topic = filter, .body = STR("secret")},
                                 {.flags = MSG_DIGEST_ONLY | MSG_REPLACED},
                                 {.topic = filter, .body = STR("new")}};
    const struct frame hello  = hello_of(3000, 7);
    struct batch_parts parts  = {.stream        = STREAM,
                                 .first         = 1,
                                 .lamport_first = 1,
                                 .origin        = STR("a:1"),
                                 .msg           = m,
                                 .count         = 3};
    struct desk        d;
    struct entry       e;
    (void)state;
    open_desk(&d);
    open_link(&d, 0, 0);
    get(&d, 0, &hello);
    assert_false(broker_knows_deletions(d.b, d.b->link[0].member));
    step(&d, &(struct fact){.kind      = FACT_SUBSCRIBE,
                            .subscribe = {.filter = &filter, .filter_count = 1}});
    uint64_t session = d.last.session;
    add_deletion(&d, 1, "t", DELETION_ANY_TIME);
    get(&d, 0, &(struct frame){.kind = FRAME_PUSH, .push = {0, batch_make(&parts)}});
    store_answers_all(&d, ERR_OK);
    assert_int_equal(broker_pull(d.b, session, &e), ERR_OK);
    assert_true(e.gap_to == 1 && e.body.n == 0 && !entry_trim_gap(&e));
    assert_true(broker_pull(d.b, session, &e) == ERR_OK && e.gap_to == 2);
    assert_true(broker_pull(d.b, session, &e) == ERR_OK && str_eq(e.body, STR("new")));
    assert_int_equal(broker_pull(d.b, session, &e), ERR_MORE);
    parts =
        (struct batch_parts){.lamport_first = 4, .origin = STR("a:1"), .msg = m + 2, .count = 1};
    get(&d, 0, &(struct frame){.kind = FRAME_LIVE, .live = {.batch = batch_make_live(&parts)}});
    assert_true(broker_pull(d.b, session, &e) == ERR_OK && e.live != 0);
    add_deletion(&d, 2, "u", DELETION_ANY_TIME);
    assert_int_equal(d.b->journal.tail.count, 0);
    close_desk(&d);
}

/* Broken if a deleted retained message is stored once the disk has room, or a newer one is lost. */
static void
retained_messages_that_wait_for_room_are_dropped(void **state)
{
    const struct entry waiting[] = {
        {.topic = STR("t/early"), .wall = {10}, .body = STR("x")},
        {.topic = STR("t/late"), .wall = {60}, .body = STR("x")},
        {.topic = STR("t/newer"), .wall = {200}, .body = STR("x")},
        {.topic = STR("t/cleared"), .wall = {10}},
        {.topic = STR("u"), .wall = {10}, .body = STR("x")},
    };
    struct desk d;
    (void)state;
    open_desk(&d);
    struct retained_table *t = &d.b->unstored.retained;
    for (size_t i = 0; i < 5; i++)
        retained_table_put(t, &waiting[i]);
    add_deletion(&d, 1, "t/#", (struct wall){50});
    add_deletion(&d, 2, "", DELETION_ANY_TIME);
    assert_true(t->count == 4 && !retained_table_find(t, STR("t/early")));
    add_deletion(&d, 3, "t/#", DELETION_ANY_TIME);
    assert_true(t->count == 3 && !retained_table_find(t, STR("t/late")));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(covered_messages_become_silent_gaps),
        cmocka_unit_test(retained_messages_that_wait_for_room_are_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
