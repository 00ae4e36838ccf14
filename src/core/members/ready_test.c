#include "core/members/ready.h"

#include "tests/core_kit.h"

/* Members in slots 1 and 2; what they announce is of streams 7 and 8. */
enum { ONE = 1u << 1, TWO = 1u << 2 };

struct desk {
    struct ready      r;
    struct journal    j;
    struct ready_view view;
    struct mono       now;
    struct writer     seven;
};

static void
open_desk(struct desk *d, struct ready_config config)
{
    *d = (struct desk){.now = {5000}, .seven = writer_of(7)};
    journal_init(&d->j, NULL, 1 << 20);
    d->view = (struct ready_view){.journal = &d->j, .all_tried = true, .all_announced = true};
    ready_init(&d->r, &config, d->now);
}

static void
close_desk(struct desk *d)
{
    ready_fini(&d->r);
    journal_fini(&d->j);
    assert_int_equal(blob_bytes_used(), 0);
}

/* Until the next turn that it asks for, or for so long. */
static bool
is_ready_in(struct desk *d, uint64_t ms)
{
    struct mono end = mono_after(d->now, ms);
    ready_turn(&d->r, &d->view, d->now);
    while (!d->r.is_ready && !mono_reached(d->now, end)) {
        struct mono next = ready_deadline(&d->r);
        assert_true(next.ms > d->now.ms); /* else it would turn without end */
        d->now = mono_min(next, end);
        ready_turn(&d->r, &d->view, d->now);
    }
    return d->r.is_ready;
}

static void
announce(struct desk *d, uint64_t stream, uint64_t seq)
{
    const struct head h = {.stream = stream, .head = seq};
    journal_stream(&d->j, stream);
    ready_on_heads(&d->r, &d->j, &(struct frame_heads){.head = &h, .count = 1}, d->now);
}

static void
come(struct desk *d, uint32_t count)
{
    journal_put(&d->j, write_batch(&d->seven, (struct writing){.count = count}));
}

/* Broken when a broker that has nobody to wait for makes its clients wait. */
static void
who_knows_nobody_is_ready_at_once(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){0});
    assert_true(ready_turn(&d.r, &d.view, d.now));
    assert_false(ready_turn(&d.r, &d.view, d.now)); /* nothing changed */
    assert_int_equal(ready_deadline(&d.r).ms, MONO_NEVER.ms);
    close_desk(&d);
}

/* Broken when it is ready before the names of its peers are resolved, or when a name without an
 * address is taken for nobody. */
static void
places_are_looked_up_first(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){.seeds = 2});
    assert_false(is_ready_in(&d, 2000));
    ready_on_seed(&d.r, true); /* ourselves, say */
    assert_false(is_ready_in(&d, 2000));
    ready_on_seed(&d.r, true);
    ready_on_seed(&d.r, true); /* asked for once more */
    assert_true(is_ready_in(&d, 0));
    close_desk(&d);

    open_desk(&d, (struct ready_config){.seeds = 1});
    ready_on_seed(&d.r, false);
    assert_false(is_ready_in(&d, READY_ALONE_MS - 1));
    assert_true(is_ready_in(&d, 1));
    close_desk(&d);
}

/* Broken when a broker behind a cut concludes at once that it is alone, or one whose peers are all
 * down waits as long as for a cut. */
static void
alone_after_a_while(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){0});
    d.view.members = ONE | TWO;
    ready_on_dial_failed(&d.r, 1, 1);
    assert_false(is_ready_in(&d, READY_REFUSED_MS)); /* the other one may be there */
    ready_on_dial_failed(&d.r, 2, READY_QUICK_MS);
    assert_false(is_ready_in(&d, READY_ALONE_MS - READY_REFUSED_MS - 1));
    assert_true(is_ready_in(&d, 1));
    close_desk(&d);

    open_desk(&d, (struct ready_config){0});
    d.view.members = ONE | TWO;
    ready_on_dial_failed(&d.r, 1, 1);
    ready_on_dial_failed(&d.r, 2, 1);
    assert_false(is_ready_in(&d, READY_REFUSED_MS - 1));
    assert_true(is_ready_in(&d, 1));
    close_desk(&d);
}

/* Broken when the time for which a process was suspended counts as time without a link. */
static void
sleep_does_not_count(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){0});
    d.view.members = ONE;
    d.now.ms += 2 * READY_ALONE_MS;
    ready_stalled(&d.r, d.now);
    assert_false(is_ready_in(&d, READY_ALONE_MS - 1));
    assert_true(is_ready_in(&d, 1));
    close_desk(&d);
}

/* Broken when a broker says that it is ready while it lacks messages that its peers have: an
 * operator who relies on that to replace one disk after another loses those messages. */
static void
all_that_was_announced_comes_first(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){0});
    d.view.members       = ONE | TWO;
    d.view.linked        = ONE;
    d.view.lacks         = true;
    d.view.all_announced = false;
    assert_false(is_ready_in(&d, READY_STUCK_MS)); /* who is linked has not told yet */
    d.view.all_announced = true;
    announce(&d, 7, 300);
    assert_int_equal(ready_missing(&d.r, &d.j), 300);
    come(&d, 100);
    assert_false(is_ready_in(&d, 2 * READY_STUCK_MS));
    assert_int_equal(ready_missing(&d.r, &d.j), 200);
    d.view.linked = 0; /* nor when the link is gone: somebody has it */
    assert_false(is_ready_in(&d, 2 * READY_ALONE_MS));
    d.view.linked    = ONE;
    d.view.all_tried = false;
    come(&d, 200);
    assert_int_equal(ready_missing(&d.r, &d.j), 0);
    assert_false(is_ready_in(&d, 1000)); /* the other one may have more */
    d.view.all_tried = true;
    announce(&d, 7, 290);
    assert_true(is_ready_in(&d, 0));
    announce(&d, 7, 500); /* what comes later is everyday life */
    assert_true(d.r.is_ready);
    close_desk(&d);
}

/* Broken when a broker waits for ever for messages that can never be stored here. */
static void
what_cannot_come_does_not_count(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){0});
    d.view.members = d.view.linked = ONE;
    d.view.lacks                   = true;
    announce(&d, 7, 3);
    announce(&d, 8, 3);
    journal_freeze(&d.j, journal_find(&d.j, 8));
    assert_false(is_ready_in(&d, 1000));
    come(&d, 3);
    assert_true(is_ready_in(&d, 0));
    close_desk(&d);

    open_desk(&d, (struct ready_config){0});
    d.view.members = ONE | TWO;
    d.view.linked  = ONE;
    announce(&d, 7, 3); /* and who had it lost its disk */
    assert_false(is_ready_in(&d, 2 * READY_STUCK_MS));
    d.view.linked = ONE | TWO;
    assert_false(is_ready_in(&d, 0)); /* another may be taking it to its disk */
    d.view.lacks = true;
    assert_false(is_ready_in(&d, READY_GONE_MS));
    d.view.lacks = false;
    assert_false(is_ready_in(&d, 0));
    assert_false(is_ready_in(&d, READY_GONE_MS - 1));
    d.view.stores = true; /* it may be just that; but other repairs are no reason to wait anew */
    assert_false(is_ready_in(&d, 1));
    d.view.stores = false;
    assert_true(is_ready_in(&d, 0));
    close_desk(&d);
}

/* Broken when a restart waits for ever for a message of a broker that is gone, or gives up while
 * what is missing still comes. */
static void
a_log_makes_ready_when_nothing_comes(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){.has_log = true});
    d.view.members = ONE | TWO;
    d.view.linked  = ONE;
    announce(&d, 7, 300);
    for (int i = 0; i < 3; i++) {
        assert_false(is_ready_in(&d, READY_STUCK_MS - 2000));
        come(&d, 10);
    }
    assert_false(is_ready_in(&d, READY_STUCK_MS - 1));
    assert_true(is_ready_in(&d, 2000));
    close_desk(&d);
}

/* Broken if the only healthy broker leaves jobs and alarms undone for a minute after its restart,
 * or if it stops waiting although a healthy peer does that work, or its link is merely renewed. */
static void
the_only_healthy_broker_waits_less(void **state)
{
    (void)state;
    const struct {
        uint32_t linked, ill; /* from 15 s after the announcement */
        uint64_t wait_ms;
    } cases[] = {
        {ONE, ONE, READY_LOOK_MS},
        {ONE | TWO, ONE | TWO, READY_LOOK_MS},
        {0, 0, READY_ALONE_MS},
        {ONE | TWO, ONE, READY_STUCK_MS - 15000},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct desk d;
        open_desk(&d, (struct ready_config){.has_log = true});
        d.view.members = d.view.linked = ONE | TWO;
        d.view.lacks                   = true;
        announce(&d, 7, 300);
        assert_false(is_ready_in(&d, 15000));
        d.view.linked = cases[i].linked;
        d.view.ill    = cases[i].ill;
        assert_false(is_ready_in(&d, cases[i].wait_ms - 1));
        assert_true(is_ready_in(&d, 1));
        close_desk(&d);
    }
}

/* Broken when an empty broker that was alone stays ready though a peer shows all the history; or
 * when it changes its mind more than once. */
static void
an_empty_one_falls_back_once(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){0});
    assert_true(is_ready_in(&d, 0));
    d.view.members = d.view.linked = ONE;
    ready_on_heads(&d.r, &d.j, &(struct frame_heads){0}, d.now); /* as empty as we are */
    assert_true(d.r.is_ready);
    d.view.lacks = true;
    announce(&d, 7, 5);
    assert_false(d.r.is_ready);
    assert_false(is_ready_in(&d, 1000));
    come(&d, 5);
    assert_true(is_ready_in(&d, 0));
    announce(&d, 8, 5);
    assert_true(d.r.is_ready);
    close_desk(&d);

    open_desk(&d, (struct ready_config){0});
    assert_true(is_ready_in(&d, 0));
    come(&d, 5); /* it has met others: what the next one shows is on its way */
    announce(&d, 7, 6);
    assert_true(d.r.is_ready);
    close_desk(&d);

    open_desk(&d, (struct ready_config){.has_log = true});
    assert_true(is_ready_in(&d, 0));
    announce(&d, 7, 5);
    assert_true(d.r.is_ready);
    close_desk(&d);
}

/* Broken when a broker that lost its file serves without what was in it; or when the operator
 * cannot say that nobody has it. */
static void
a_refill_is_never_ready_alone(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d, (struct ready_config){.has_log = true, .is_refill = true});
    assert_false(is_ready_in(&d, 2 * READY_STUCK_MS));
    ready_accept_empty(&d.r, true);
    assert_true(is_ready_in(&d, 0));
    close_desk(&d);

    open_desk(&d, (struct ready_config){.accept_empty = true});
    d.view.members = d.view.linked = ONE;
    assert_true(is_ready_in(&d, 0));
    announce(&d, 7, 5);
    assert_true(d.r.is_ready);
    close_desk(&d);

    open_desk(&d, (struct ready_config){.has_log = true, .accept_empty = true});
    d.view.members = d.view.linked = ONE;
    d.view.lacks                   = true;
    announce(&d, 7, 5); /* it was said of an empty one alone */
    assert_false(is_ready_in(&d, 1000));
    close_desk(&d);
}

/* ---- records ---- */

/* Returns the time after which the broker has its records, if `view` does not change. */
static uint64_t
ms_until_records(struct desk *d, const struct records_view *view)
{
    struct mono from = d->now;
    for (ready_check_records(&d->r, view, d->now); !d->r.has_records;
         ready_check_records(&d->r, view, d->now)) {
        d->now = mono_min(d->r.records_due, mono_after(d->now, 500));
        assert_true(ready_deadline(&d->r).ms <= d->r.records_due.ms);
    }
    assert_int_equal(d->r.records_due.ms, MONO_NEVER.ms);
    return mono_since(d->now, from);
}

/* Broken if a broker believes a peer that is as stale as itself while a third one may know better,
 * or if it waits for a third one although a ready peer has answered. */
static void
only_a_ready_peer_is_enough_by_itself(void **state)
{
    (void)state;
    for (uint32_t able = 0; able <= ONE; able += ONE) {
        struct desk         d;
        struct records_view view = {
            .members = ONE | TWO, .linked = ONE, .able = able, .disk_works = true};
        open_desk(&d, (struct ready_config){.has_log = true});
        ready_check_records(&d.r, &view, d.now);
        view.able      = ONE; /* it is too late to become ready once the comparison has begun */
        view.comparing = ONE;
        ready_check_records(&d.r, &view, d.now);
        assert_false(d.r.has_records);
        view.comparing = 0;
        view.compared  = ONE;
        ready_check_records(&d.r, &view, d.now);
        assert_int_equal(d.r.has_records, able != 0);
        view.all_tried = true;
        assert_int_equal(ms_until_records(&d, &view), 0);
        close_desk(&d);
    }
}

/* Broken if logins wait for longer than ACCESS.md says, or if the broker gives up earlier. */
static void
the_wait_for_records_is_bounded(void **state)
{
    static const struct {
        struct records_view view;
        bool                is_refused;
        uint64_t            ms;
    } cases[] = {
        {{.disk_works = true}, false, 0},
        {{.members = ONE}, false, 0},
        {{.members = ONE, .disk_works = true}, true, READY_REFUSED_MS},
        {{.members = ONE, .disk_works = true}, false, READY_ALONE_MS},
        {{.members = ONE, .linked = ONE, .disk_works = true}, true, READY_ALONE_MS},
        {{.members = ONE, .linked = ONE, .stores = true, .disk_works = true},
         false,
         READY_STUCK_MS},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct desk d;
        open_desk(&d, (struct ready_config){.has_log = true});
        if (cases[i].is_refused)
            ready_on_dial_failed(&d.r, 1, 0);
        assert_int_equal(ms_until_records(&d, &cases[i].view), cases[i].ms);
        close_desk(&d);
    }
}

/* Broken if a broker believes its stale peers while a seed that may know better is unresolved. */
static void
records_wait_for_an_unresolved_seed(void **state)
{
    (void)state;
    struct desk               d;
    const struct records_view view = {
        .members = ONE, .linked = ONE, .compared = ONE, .all_tried = true, .disk_works = true};
    open_desk(&d, (struct ready_config){.has_log = true, .seeds = 1});
    ready_check_records(&d.r, &view, d.now);
    assert_false(d.r.has_records);
    ready_on_seed(&d.r, true);
    assert_int_equal(ms_until_records(&d, &view), 0);
    close_desk(&d);
}

/* Broken if logins wait on an empty broker that the operator has accepted, or if that option makes
 * a broker with a log trust its old records. */
static void
an_accepted_empty_broker_waits_for_no_records(void **state)
{
    (void)state;
    const struct records_view view = {.members = ONE, .disk_works = true};
    for (int has_log = 0; has_log < 2; has_log++) {
        struct desk d;
        open_desk(&d, (struct ready_config){.has_log = has_log, .accept_empty = true});
        assert_int_equal(ms_until_records(&d, &view), has_log ? READY_ALONE_MS : 0);
        close_desk(&d);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_knows_nobody_is_ready_at_once),
        cmocka_unit_test(places_are_looked_up_first),
        cmocka_unit_test(alone_after_a_while),
        cmocka_unit_test(sleep_does_not_count),
        cmocka_unit_test(all_that_was_announced_comes_first),
        cmocka_unit_test(what_cannot_come_does_not_count),
        cmocka_unit_test(a_log_makes_ready_when_nothing_comes),
        cmocka_unit_test(the_only_healthy_broker_waits_less),
        cmocka_unit_test(an_empty_one_falls_back_once),
        cmocka_unit_test(a_refill_is_never_ready_alone),
        cmocka_unit_test(only_a_ready_peer_is_enough_by_itself),
        cmocka_unit_test(the_wait_for_records_is_bounded),
        cmocka_unit_test(records_wait_for_an_unresolved_seed),
        cmocka_unit_test(an_accepted_empty_broker_waits_for_no_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
