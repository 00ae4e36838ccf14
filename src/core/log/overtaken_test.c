/* Tests of messages that return after a crash, behind newer ones of the same broker. */
#include "core/log/overtaken.h"

#include "tests/core_kit.h"

#define QOS_0 "mqtt: 0\n"
#define ORIGIN "host:3000" /* as write_batch() has it */

enum { CRASHED = 7, PRESENT = 8, STAMP = 10 };

/* The log begins with the message of the crashed process that has reached its own disk. */
struct overtaken_fixture {
    struct journal   j;
    struct overtaken o;
    struct writer    crashed, present;
};

static int
open_fixture(void **state)
{
    struct overtaken_fixture *f = *state = mem_new(sizeof *f);
    f->crashed                           = writer_of(CRASHED);
    f->present                           = writer_of(PRESENT);
    journal_init(&f->j, NULL, 1 << 20);
    journal_put(&f->j, write_batch(&f->crashed, (struct writing){.lamport = STAMP}));
    overtaken_init(&f->o, &f->j, STR(ORIGIN), true);
    return 0;
}

static int
close_fixture(void **state)
{
    struct overtaken_fixture *f = *state;
    journal_fini(&f->j);
    mem_free(f);
    return 0;
}

static void
seal_message(struct overtaken_fixture *f, const char *topic)
{
    struct batch *b = write_batch(&f->present, (struct writing){.topic = topic, .lamport = 50});
    overtaken_on_sealed(&f->o, &f->j, b);
    journal_put(&f->j, b);
}

static struct entry
make_late_message(void)
{
    return (struct entry){.lsn     = 3,
                          .mark    = {CRASHED, 2},
                          .lamport = STAMP + 1,
                          .topic   = STR("pump"),
                          .headers = STR(QOS_0),
                          .late    = true};
}

/* Broken if an old ON switches the pump after the newer OFF, or if a subscriber misses a message
 * that is acknowledged, in order, or the newest of its topic. */
static void
a_late_message_is_superseded_by_a_publish_to_its_topic(void **state)
{
    struct overtaken_fixture *f = *state;
    struct entry              e = make_late_message();
    seal_message(f, "lamp");
    assert_false(overtaken_is_superseded(&f->o, &f->j, &e));
    seal_message(f, "pump");
    assert_true(overtaken_is_superseded(&f->o, &f->j, &e));

    e.headers = STR("mqtt: 1\n");
    assert_false(overtaken_is_superseded(&f->o, &f->j, &e));
    e      = make_late_message();
    e.late = false;
    assert_false(overtaken_is_superseded(&f->o, &f->j, &e));
    e             = make_late_message();
    e.mark.stream = 99;
    assert_false(overtaken_is_superseded(&f->o, &f->j, &e));
}

/* Broken if a second restart, which forgets the topics, lets an old command through. */
static void
all_late_messages_are_superseded_after_another_restart(void **state)
{
    struct overtaken_fixture *f = *state;
    struct entry              e = make_late_message();
    seal_message(f, "lamp");
    f->o = (struct overtaken){0};
    overtaken_init(&f->o, &f->j, STR(ORIGIN), false);
    assert_true(overtaken_is_superseded(&f->o, &f->j, &e));
    e.lsn = 2;
    assert_true(overtaken_is_superseded(&f->o, &f->j, &e));
}

/* Broken if a broker that has not crashed hides the late messages of another one. */
static void
only_the_broker_that_crashed_skips_messages(void **state)
{
    struct overtaken_fixture *f = *state;
    const struct entry        e = make_late_message();
    f->o                        = (struct overtaken){0};
    overtaken_init(&f->o, &f->j, STR("other:3000"), true);
    seal_message(f, "pump");
    assert_false(overtaken_is_superseded(&f->o, &f->j, &e));
}

/* Broken if a message of a stream that was retired meanwhile passes for newer than its broker's
 * later messages, or if it is marked although there are none. */
static void
the_stamps_decide_after_a_revival(void **state)
{
    struct overtaken_fixture *f    = *state;
    struct batch             *late = write_one(&f->crashed);
    assert_false(journal_told_retired(&f->j, &(struct retired){CRASHED, 1, .stamp = STAMP}, 2));
    assert_false(overtaken_on_arrival(&f->j, late, 2));
    journal_put(&f->j, write_batch(&f->present, (struct writing){.lamport = 50}));
    assert_true(overtaken_on_arrival(&f->j, late, 2));
    assert_false(overtaken_on_arrival(&f->j, late, 2 + OVERTAKEN_MESSAGES_MAX));
    blob_drop(late);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_late_message_is_superseded_by_a_publish_to_its_topic,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(all_late_messages_are_superseded_after_another_restart,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(only_the_broker_that_crashed_skips_messages, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(the_stamps_decide_after_a_revival, open_fixture,
                                        close_fixture),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
