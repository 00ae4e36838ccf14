/* The state machine of a session, and the order of its copies, without a broker around them. */
#include "front/mqtt/image/ownership.h"

#include "base/prng.h"
#include "core/types/session_copy.h"
#include "tests/unit.h"

enum { ROUNDS = 20000, COPIES_MAX = 6, OWN_STAMP = 3, STAMPS = 6 };

#define STEP(o, ...) ownership_step(o, &(struct ownership_fact){__VA_ARGS__})

static struct ownership
connected_fixture(bool in_partition)
{
    struct ownership o = {0};
    STEP(&o, .kind = ON_ARRIVAL, .stamp = 1);
    STEP(&o, .kind = ON_CONNECT, .stamp = OWN_STAMP, .user = STR("u"),
         .in_partition = in_partition);
    return o;
}

static enum ownership_decision
report_record(struct ownership *o, uint64_t stamp)
{
    return STEP(o, .kind = ON_RECORD, .image = &(struct session_image){.stamp = stamp});
}

/* Fills `order` with the numbers below `count` in a random order. */
static void
shuffle(struct prng *r, uint32_t order[COPIES_MAX], uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t other = (uint32_t)prng_below(r, i + 1);
        order[i]       = i;
        order[i]       = order[other];
        order[other]   = i;
    }
}

/* ---- the order of arrival ---- */

static struct session_copy
draw_copy(struct prng *r)
{
    struct session_copy copy = {.kind = (enum handover_kind)prng_below(r, HANDOVER_KIND_COUNT)};
    copy.stamp               = prng_below(r, 3) * (UINT64_MAX / 2);
    copy.progress            = prng_below(r, 3) * (UINT64_MAX / 2);
    return copy;
}

static bool
is_same_copy(struct session_copy a, struct session_copy b)
{
    return a.kind == b.kind && a.stamp == b.stamp && a.progress == b.progress;
}

/* Broken if two brokers that meet the same copies of a session could keep different ones. */
static void
the_best_copy_does_not_depend_on_the_order_of_arrival(void **state)
{
    (void)state;
    struct prng random = {1};
    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint32_t            count = 2 + round % (COPIES_MAX - 1), order[COPIES_MAX];
        struct session_copy copy[COPIES_MAX], best[2];
        for (uint32_t i = 0; i < count; i++)
            copy[i] = draw_copy(&random);
        for (int broker = 0; broker < 2; broker++) {
            shuffle(&random, order, count);
            best[broker] = copy[order[0]];
            for (uint32_t i = 1; i < count; i++)
                if (session_copy_compare(copy[order[i]], best[broker]) > 0)
                    best[broker] = copy[order[i]];
        }
        assert_true(is_same_copy(best[0], best[1]));
        assert_int_equal(session_copy_compare(copy[0], copy[1]),
                         -session_copy_compare(copy[1], copy[0]));
    }
}

/* Broken if a replica could outrank a live session, or an earlier connection a later one. */
static void
the_kind_counts_first_then_the_stamp_then_the_progress(void **state)
{
    (void)state;
    const struct session_copy rising[] = {{HANDOVER_NOTHING, 9, 9}, {HANDOVER_LENT, 1, 9},
                                          {HANDOVER_LENT, 9, 9},    {HANDOVER_DENIED, 0, 0},
                                          {HANDOVER_SESSION, 1, 1}, {HANDOVER_SESSION, 1, 2},
                                          {HANDOVER_SESSION, 2, 0}, {HANDOVER_NEWER, 0, 0}};
    for (size_t i = 1; i < sizeof rising / sizeof *rising; i++)
        assert_true(session_copy_compare(rising[i], rising[i - 1]) > 0);
}

/* Broken if the fate of a session depended on the order in which its rivals' records arrive. */
static void
the_fate_of_a_session_does_not_depend_on_the_order_of_records(void **state)
{
    (void)state;
    struct prng random = {2};
    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint32_t                count = 1 + round % COPIES_MAX, order[COPIES_MAX];
        struct session_image    image[COPIES_MAX];
        struct ownership_fact   fact[COPIES_MAX];
        struct ownership        start      = connected_fixture(prng_below(&random, 2)), end[2];
        bool                    has_spoken = prng_below(&random, 2);
        enum ownership_decision decision[2];
        start.has_moved = prng_below(&random, 2);
        if (prng_below(&random, 2))
            STEP(&start, .kind = ON_DISCONNECT);
        for (uint32_t i = 0; i < count; i++) {
            image[i]               = (struct session_image){.stamp = prng_below(&random, STAMPS)};
            fact[i]                = (struct ownership_fact){.kind = ON_RECORD, .image = &image[i]};
            fact[i].record.lamport = prng_below(&random, STAMPS);
            fact[i].record.has_ended = prng_below(&random, 10) == 0;
        }
        for (int broker = 0; broker < 2; broker++) {
            end[broker] = start;
            shuffle(&random, order, count);
            for (uint32_t i = 0; i < count; i++)
                ownership_step(&end[broker], &fact[order[i]]);
            decision[broker] = STEP(&end[broker], .kind = ON_REVIEW, .has_spoken = has_spoken);
        }
        assert_int_equal(decision[0], decision[1]);
        assert_true(end[0].state == end[1].state && end[0].rival == end[1].rival);
        assert_true(end[0].has_moved == end[1].has_moved && end[0].stamp == OWN_STAMP);
    }
}

/* ---- transitions ---- */

/* Broken if a delayed TAKE could close a later connection, or a current one were refused. */
static void
a_take_gets_the_session_only_if_it_is_later(void **state)
{
    (void)state;
    struct ownership o = connected_fixture(false);
    assert_int_equal(STEP(&o, .kind = ON_TAKE, .stamp = OWN_STAMP), DO_REFUSE);
    assert_int_equal(STEP(&o, .kind = ON_TAKE, .stamp = 9, .take.is_in_doubt = true), DO_ASK_BACK);
    assert_int_equal(STEP(&o, .kind = ON_TAKE, .stamp = 9, .take = {OWN_STAMP, true}),
                     DO_HAND_OVER);
    assert_int_equal(STEP(&o, .kind = ON_DISCONNECT), DO_NOTHING);
    assert_int_equal(STEP(&o, .kind = ON_GIVEN), DO_LEND);
    assert_int_equal(o.state, OWNED_LENT);
    assert_int_equal(STEP(&o, .kind = ON_TAKE, .stamp = 1), DO_HAND_OVER);
    assert_int_equal(STEP(&o, .kind = ON_GIVEN), DO_NOTHING);
}

/* Broken if a client that still speaks lost its session, or a silent one kept it. */
static void
only_a_client_that_speaks_reclaims_its_session(void **state)
{
    (void)state;
    struct ownership speaks = connected_fixture(false), silent;
    assert_int_equal(report_record(&speaks, 9), DO_LISTEN);
    assert_int_equal(STEP(&speaks, .kind = ON_REVIEW), DO_NOTHING);
    silent = speaks;
    assert_int_equal(STEP(&speaks, .kind = ON_REVIEW, .has_spoken = true), DO_RECLAIM);
    assert_int_equal(STEP(&speaks, .kind = ON_RECLAIMED, .stamp = 10), DO_REWRITE);
    assert_true(speaks.stamp == 10 && speaks.rival == RIVAL_NONE);
    STEP(&silent, .kind = ON_DISCONNECT);
    assert_int_equal(STEP(&silent, .kind = ON_REVIEW), DO_YIELD);
    assert_int_equal(silent.state, OWNED_LENT);
}

/* Broken if packets that a cut has delayed revived a session that ended after they were sent. */
static void
no_packet_undoes_a_later_end(void **state)
{
    (void)state;
    struct ownership o = connected_fixture(false);
    STEP(&o, .kind = ON_RECORD, .record.has_ended = true);
    assert_int_equal(STEP(&o, .kind = ON_REVIEW, .has_spoken = true), DO_CLOSE);
    assert_int_equal(STEP(&o, .kind = ON_DISCONNECT, .has_spoken = true), DO_NOTHING);
    assert_int_equal(STEP(&o, .kind = ON_REVIEW), DO_DROP);
}

/* Broken if an end from behind a cut destroyed a session that its client has resumed here, or if
 * that protection lasted for ever. */
static void
an_end_from_behind_a_cut_counts_once_the_cut_has_healed(void **state)
{
    (void)state;
    struct ownership early = connected_fixture(true), late;
    STEP(&early, .kind = ON_DISCONNECT);
    late = early;
    STEP(&early, .kind = ON_RECORD, .record.has_ended = true);
    assert_int_equal(STEP(&early, .kind = ON_REVIEW), DO_RECLAIM);
    assert_int_equal(STEP(&early, .kind = ON_RECLAIMED, .stamp = 10), DO_RENEW_ID);
    for (int tick = 0; tick <= 10; tick++)
        STEP(&late, .kind = ON_TICK, .contact = CONTACT_CURRENT);
    STEP(&late, .kind = ON_RECORD, .record.has_ended = true);
    assert_int_equal(STEP(&late, .kind = ON_REVIEW), DO_DROP);
}

/* Broken if a session from a backup were resumed although the peers know a later state. */
static void
a_row_from_a_backup_yields_to_later_news(void **state)
{
    (void)state;
    struct ownership o = {0};
    STEP(&o, .kind = ON_RESTORE, .image = &(struct session_image){.stamp = OWN_STAMP});
    STEP(&o, .kind = ON_OLD_DISK, .record = {.lamport = 7, .disk_stamp = 7});
    assert_int_equal(STEP(&o, .kind = ON_REVIEW), DO_NOTHING);
    STEP(&o, .kind = ON_OLD_DISK, .record = {.lamport = 8, .disk_stamp = 7});
    assert_int_equal(STEP(&o, .kind = ON_REVIEW), DO_YIELD);
    assert_int_equal(o.stamp, 0);
}

/* Broken if the session in a copy of another broker's disk could outrank its original after that
 * broker's crash, only because the copy's log has grown since. */
static void
a_cloned_row_ranks_below_its_original(void **state)
{
    (void)state;
    struct ownership o = {0};
    STEP(&o, .kind = ON_RESTORE, .image = &(struct session_image){.stamp = OWN_STAMP});
    STEP(&o, .kind = ON_RECORD, .image = &(struct session_image){.stamp = 0},
         .record.lamport = OWN_STAMP + 1);
    assert_int_equal(STEP(&o, .kind = ON_REVIEW), DO_YIELD);
    const struct session_copy clone = {HANDOVER_LENT, o.stamp, UINT64_MAX};
    assert_true(session_copy_compare(clone, (struct session_copy){HANDOVER_LENT, OWN_STAMP, 1}) <
                0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_best_copy_does_not_depend_on_the_order_of_arrival),
        cmocka_unit_test(the_kind_counts_first_then_the_stamp_then_the_progress),
        cmocka_unit_test(the_fate_of_a_session_does_not_depend_on_the_order_of_records),
        cmocka_unit_test(a_take_gets_the_session_only_if_it_is_later),
        cmocka_unit_test(only_a_client_that_speaks_reclaims_its_session),
        cmocka_unit_test(no_packet_undoes_a_later_end),
        cmocka_unit_test(an_end_from_behind_a_cut_counts_once_the_cut_has_healed),
        cmocka_unit_test(a_row_from_a_backup_yields_to_later_news),
        cmocka_unit_test(a_cloned_row_ranks_below_its_original),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
