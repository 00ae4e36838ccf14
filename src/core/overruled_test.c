/* Tests of a broker that is behind, and whose retained message loses against an older one. */
#include "core/overruled.h"

#include "core/broker_deletions.h"
#include "core/broker_part.h"
#include "core/types/types_retained.h"
#include "tests/broker_kit.h"

enum { PEER_PORT = 3000, PEER_NONCE = 7, PEER_STREAM = 9, HIGH_STAMP = 1000, WEEK_MS = 604800000 };

#define NOW_MS INT64_C(1700000000000) /* the wall clock of the desk */

struct overruled_fixture {
    struct desk        d;
    struct batch_parts next; /* of the peer's stream */
    struct buf         headers;
    char               text[256];
};

static int
open_fixture(void **state)
{
    struct overruled_fixture *f = *state = mem_new(sizeof *f);
    open_desk(&f->d);
    settle(&f->d);
    f->next = (struct batch_parts){.stream        = PEER_STREAM,
                                   .first         = 1,
                                   .lamport_first = HIGH_STAMP,
                                   .wall          = {NOW_MS - WEEK_MS},
                                   .origin        = STR("a:1"),
                                   .count         = 1};
    return 0;
}

static int
close_fixture(void **state)
{
    struct overruled_fixture *f = *state;
    close_desk(&f->d);
    buf_fini(&f->headers);
    mem_free(f);
    return 0;
}

/* Publishes a retained message, and leaves its commit at the store. */
static void
publish_state(struct overruled_fixture *f, const char *topic, const char *body)
{
    const struct fact fact = {
        .kind    = FACT_PUBLISH,
        .publish = {.topic = str_of(topic), .headers = STR(RETAIN_HEADER), .body = str_of(body)}};
    assert_int_equal(step(&f->d, &fact), ERR_OK);
    turn(&f->d);
}

static void
store_state(struct overruled_fixture *f, const char *topic, const char *body)
{
    publish_state(f, topic, body);
    settle(&f->d);
}

/* The peer dials, and announces that it has this many messages. */
static void
meet_peer(struct overruled_fixture *f, uint64_t count)
{
    const struct head head = {.stream = PEER_STREAM, .head = count};
    link_up(&f->d, 0, PEER_PORT, PEER_NONCE);
    get(&f->d, 0,
        &(struct frame){.kind  = FRAME_HEADS,
                        .heads = {.flags = HEADS_FULL, .head = &head, .count = 1}});
    settle(&f->d);
}

/* The peer's next message arrives, and is stored. */
static void
fetch_message(struct overruled_fixture *f, const char *topic, const char *headers)
{
    const struct msg m = {.topic = str_of(topic), .headers = str_of(headers), .body = STR("open")};
    struct batch_parts parts = f->next;
    parts.msg                = &m;
    struct batch *batch      = batch_make(&parts);
    f->next.first++;
    f->next.lamport_first++;
    f->next.prev   = batch->chain;
    f->next.origin = STR("");
    get_push(&f->d, 0, batch);
    store_answers_all(&f->d, ERR_OK);
    settle(&f->d);
}

/* Returns "TOPIC=BODY " for each message that is to be published again. */
static const char *
list_due(struct overruled_fixture *f)
{
    char      *end = f->text;
    struct msg m;
    *end = 0;
    for (uint32_t index = 0; overruled_next_due(f->d.b, &index, &f->headers, &m);) {
        assert_true(headers_have_retain(m.headers));
        end += sprintf(end, "%.*s=%.*s ", STR_ARG(m.topic), STR_ARG(m.body));
    }
    return f->text;
}

static void
assert_caught_up(struct overruled_fixture *f)
{
    assert_string_equal(list_due(f), "");
    assert_int_equal(broker_past(f->d.b).phase, PAST_NONE);
    assert_false(broker_past(f->d.b).is_behind);
    assert_int_equal(f->d.b->own_retained.count, 0);
}

/* Broken if last week's "open" stays the retained message, or if the broker publishes its own too
 * early, twice, or for a topic in which it has not lost. */
static void
an_overruled_message_is_published_again_once(void **state)
{
    struct overruled_fixture *f = *state;
    store_state(f, "gate", "closing");
    store_state(f, "gate", "closed");
    store_state(f, "lamp", "on");
    meet_peer(f, 3);
    fetch_message(f, "gate", RETAIN_HEADER);
    fetch_message(f, "lamp", "");
    assert_string_equal(list_due(f), "");
    fetch_message(f, "door", RETAIN_HEADER);
    assert_string_equal(list_due(f), "gate=closed ");
    assert_true(broker_past(f->d.b).is_behind);

    publish_state(f, "gate", "closed");
    overruled_on_queued(f->d.b, STR("gate"));
    turn(&f->d);
    assert_string_equal(list_due(f), "");
    assert_int_equal(broker_past(f->d.b).phase, PAST_FETCHING);
    store_answers_all(&f->d, ERR_OK);
    turn(&f->d);
    assert_caught_up(f);
}

/* Broken if the broker repeats a retained message that is the topic's value anyway. */
static void
a_message_that_has_won_is_not_repeated(void **state)
{
    struct overruled_fixture *f = *state;
    broker_set_stamp_floor(f->d.b, 2 * HIGH_STAMP);
    store_state(f, "gate", "closed");
    meet_peer(f, 1);
    fetch_message(f, "gate", RETAIN_HEADER);
    assert_caught_up(f);
}

/* Broken if the broker overrides a value that was set at a peer after this process had started. */
static void
a_younger_message_of_a_peer_ends_the_matter(void **state)
{
    struct overruled_fixture *f = *state;
    store_state(f, "gate", "closed");
    pass(&f->d, 5000);
    meet_peer(f, 2);
    fetch_message(f, "gate", RETAIN_HEADER);
    f->next.wall.ms = NOW_MS - 1000;
    fetch_message(f, "gate", RETAIN_HEADER);
    assert_caught_up(f);
}

/* Broken if the broker stays behind for ever because the server cannot publish a message. */
static void
a_message_that_is_never_published_is_given_up(void **state)
{
    struct overruled_fixture *f = *state;
    store_state(f, "gate", "closed");
    meet_peer(f, 1);
    fetch_message(f, "gate", RETAIN_HEADER);
    overruled_on_queued(f->d.b, STR("lamp"));
    turn(&f->d);
    assert_string_equal(list_due(f), "gate=closed ");
    overruled_on_queued(f->d.b, STR("gate"));
    turn(&f->d);
    assert_caught_up(f);
}

/* Broken if a message that an administrator has deleted returns with a new id. */
static void
a_deleted_message_is_not_published_again(void **state)
{
    struct overruled_fixture *f = *state;
    char                      body[64];
    store_state(f, "gate", "closed");
    store_state(f, "lamp", "on");
    snprintf(body, sizeof body, "gate\n\n%016llx-2", (unsigned long long)f->d.b->own.stream);
    struct deletions *set = deletions_parse(str_of(body));
    broker_set_deletions(f->d.b, set);
    blob_drop(set);
    meet_peer(f, 2);
    fetch_message(f, "gate", RETAIN_HEADER);
    fetch_message(f, "lamp", RETAIN_HEADER);
    assert_string_equal(list_due(f), "lamp=on ");
}

/* Broken if a broker without peers holds all of its retained messages in memory for ever. */
static void
a_broker_that_is_alone_keeps_copies_only_at_first(void **state)
{
    struct overruled_fixture *f = *state;
    store_state(f, "gate", "closed");
    pass(&f->d, OVERRULED_ALONE_MS - 1);
    assert_int_equal(f->d.b->own_retained.count, 1);
    pass(&f->d, 1);
    assert_int_equal(f->d.b->own_retained.count, 0);
    store_state(f, "lamp", "on");
    assert_int_equal(f->d.b->own_retained.count, 0);
}

/* Broken if the copies of a broker that is behind can take all of its memory. */
static void
the_copies_are_limited(void **state)
{
    enum { BODY_BYTES = 200000 };
    struct overruled_fixture *f    = *state;
    char                     *body = memset(mem_new(BODY_BYTES + 1), 'x', BODY_BYTES);
    for (int i = 0; i < UNSTORED_RETAINED_BYTES_MAX / BODY_BYTES + 2; i++) {
        snprintf(f->text, sizeof f->text, "camera/%d", i);
        store_state(f, f->text, body);
    }
    assert_in_range(f->d.b->own_retained.bytes, UNSTORED_RETAINED_BYTES_MAX - 2 * BODY_BYTES,
                    UNSTORED_RETAINED_BYTES_MAX);
    mem_free(body);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_overruled_message_is_published_again_once, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_message_that_has_won_is_not_repeated, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_younger_message_of_a_peer_ends_the_matter, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_message_that_is_never_published_is_given_up, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_deleted_message_is_not_published_again, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_broker_that_is_alone_keeps_copies_only_at_first,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(the_copies_are_limited, open_fixture, close_fixture),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
