/* Tests of which peer may be the carrier over a narrow uplink, and which peers wait for it. */
#include "core/gossip/gossip_part.h"

#include "core/log/batch.h"
#include "tests/gossip_kit.h"

enum { OWN = 7, OTHER = 9, LINKS = 3 };

static void
open_narrow(struct desk *d)
{
    open_with(d, LINKS);
    for (uint32_t i = 0; i < LINKS; i++)
        gossip_link_peer(&d->g, i, (struct gossip_peer){STR("host"), 3000, CAPABILITIES});
}

static void
publish(struct desk *d, struct writer *w)
{
    struct batch *b = write_one(w);
    clear(d);
    blob_keep(b);
    journal_put(&d->j, b);
    gossip_push(&d->g, &d->out, b, false);
    gossip_changed(&d->g, d->now);
    out_drop(&d->out, b);
}

static void
turn_in(struct desk *d, uint64_t ms)
{
    wait_ms(d, ms);
    turn(d);
}

static void
open_with_carrier(struct desk *d)
{
    struct writer w = writer_of(OWN);
    open_narrow(d);
    publish(d, &w);
    turn_in(d, 0);
    turn_in(d, NARROW_MS);
}

/* Broken when messages go to a peer that can store none, or lacks so much that it passes on none,
 * while all the others wait for it. */
static void
who_takes_nothing_does_not_carry(void **state)
{
    (void)state;
    struct desk d;
    open_with_carrier(&d);
    uint32_t first = d.g.carrier, second = (first + 1) % LINKS, third = (first + 2) % LINKS;
    assert_in_range(first, 0, LINKS - 1);
    get_heads(&d, second, HEADS_CATCHING_UP, 0, 0);
    get_heads(&d, first, HEADS_NO_STORE, 0, 0);
    turn_in(&d, 0);
    assert_int_equal(d.g.carrier, third);
    get_heads(&d, third, HEADS_NO_STORE, 0, 0);
    turn_in(&d, 0);
    assert_int_equal(d.g.carrier, LINKS_MAX); /* nobody can */
    close_desk(&d);
}

/* Broken when a slow carrier is given up though no other peer can take its place: then each gets a
 * copy over the uplink that is too narrow for two. */
static void
a_slow_carrier_stays_when_there_is_no_other(void **state)
{
    (void)state;
    struct desk d;
    open_with_carrier(&d);
    uint32_t first = d.g.carrier;
    assert_in_range(first, 0, LINKS - 1);
    for (uint32_t i = 1; i < LINKS; i++)
        get_heads(&d, (first + i) % LINKS, HEADS_CATCHING_UP, 0, 0);
    turn_in(&d, CARRIER_MS);
    assert_int_equal(d.g.carrier, first);
    close_desk(&d);
}

/* A carrier that is cut off would keep this broker's messages from all other peers for 10 s. */
static void
a_silent_carrier_is_replaced_soon(void **state)
{
    (void)state;
    struct desk d;
    open_with_carrier(&d);
    uint32_t first = d.g.carrier, heard = (first + 2) % LINKS;
    d.g.silent_members = ~(1u << d.g.link[heard].member);
    turn_in(&d, SILENT_CARRIER_MS - 1);
    assert_int_equal(d.g.carrier, first);
    turn_in(&d, 1);
    assert_int_equal(d.g.carrier, heard);
    close_desk(&d);
}

/* The kernel takes bytes during a cut, too.  The carrier would stay for as long as they fit. */
static void
bytes_in_the_kernel_are_no_progress_of_a_carrier(void **state)
{
    (void)state;
    struct desk d;
    open_with_carrier(&d);
    uint32_t first = d.g.carrier, heard = (first + 2) % LINKS;
    d.g.silent_members = ~(1u << d.g.link[heard].member);
    turn_in(&d, SILENT_CARRIER_MS - 1);
    gossip_on_sent(&d.g, first, 0);
    turn_in(&d, 1);
    assert_int_equal(d.g.carrier, heard);
    close_desk(&d);
}

/* A healed cut would leave all peers dependent on a carrier, although the uplink is wide. */
static void
queues_for_silent_peers_show_no_narrow_uplink(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OWN);
    open_narrow(&d);
    d.g.silent_members = UINT32_MAX;
    publish(&d, &w);
    turn_in(&d, 0);
    turn_in(&d, NARROW_MS);
    d.g.silent_members = 0;
    turn_in(&d, 0);
    assert_false(gossip_is_narrow(&d.g));
    turn_in(&d, NARROW_MS);
    assert_true(gossip_is_narrow(&d.g));
    close_desk(&d);
}

/* Broken when a peer of an older version, which cannot be told to wait, gets nothing. */
static void
who_does_not_know_parts_is_pushed_to(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OWN);
    open_narrow(&d);
    gossip_link_peer(&d.g, 0, (struct gossip_peer){STR("host"), 3000, 0});
    publish(&d, &w);
    turn_in(&d, 0);
    turn_in(&d, NARROW_MS);
    assert_in_range(d.g.carrier, 1, 2);
    publish(&d, &w);
    for (uint32_t i = 0; i < LINKS; i++)
        assert_int_equal(count_sent(&d, i, FRAME_PUSH), i == 0 || i == d.g.carrier);
    close_desk(&d);
}

/* Broken when a pull that makes progress is given up, whatever kind of frame arrives. */
static void
all_data_of_a_pull_is_progress(void **state)
{
    (void)state;
    const enum frame_kind kind[] = {FRAME_PUSH, FRAME_GAP, FRAME_LATEST, FRAME_PING};
    struct desk           d;
    open_narrow(&d);
    get_heads(&d, 1, HEADS_FULL, OTHER, 2);
    turn_in(&d, HEADS_IDLE_MS);
    assert_true(d.g.pulling);
    uint32_t from = d.g.pull_link;
    for (size_t i = 0; i < sizeof kind / sizeof *kind; i++) {
        struct mono before = d.g.pull_progress;
        wait_ms(&d, 100);
        gossip_on_bytes(&d.g, &d.j, (from + 1) % LINKS, kind[i], (struct mark){0}, d.now);
        assert_int_equal(d.g.pull_progress.ms, before.ms);
        gossip_on_bytes(&d.g, &d.j, from, kind[i], (struct mark){0}, d.now);
        assert_int_equal(d.g.pull_progress.ms, kind[i] == FRAME_PING ? before.ms : d.now.ms);
    }
    close_desk(&d);
}

/* Broken when an origin that no broker writes is taken for some peer's. */
static void
strange_origins_are_nobodys(void **state)
{
    (void)state;
    const struct gossip_link l = {.peer = {STR("h"), 3000, CAN_PART}};
    assert_true(narrow_is_origin(&l, STR("h:3000")));
    assert_false(narrow_is_origin(&l, STR("h:100003000")));
    assert_false(narrow_is_origin(&l, STR("3000")));
    assert_false(narrow_is_origin(&l, STR("host:3000")));
    assert_false(narrow_is_origin(&l, ORIGIN_UNKNOWN));
    assert_int_equal(origin_shown(ORIGIN_UNKNOWN).n, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_takes_nothing_does_not_carry),
        cmocka_unit_test(a_slow_carrier_stays_when_there_is_no_other),
        cmocka_unit_test(a_silent_carrier_is_replaced_soon),
        cmocka_unit_test(bytes_in_the_kernel_are_no_progress_of_a_carrier),
        cmocka_unit_test(queues_for_silent_peers_show_no_narrow_uplink),
        cmocka_unit_test(who_does_not_know_parts_is_pushed_to),
        cmocka_unit_test(all_data_of_a_pull_is_progress),
        cmocka_unit_test(strange_origins_are_nobodys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
