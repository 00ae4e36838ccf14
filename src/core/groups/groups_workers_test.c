#include "core/log/batch.h"
#include "core/groups/groups_part.h"

#include "tests/unit.h"

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    (void)m;
    return true;
}

/* As if it were on disk at once. */
static void
record(struct groups *gs, struct buf *headers, struct buf *body)
{
    static uint64_t lamport;
    lamport++;
    struct record r = {.mark = {7, lamport}, .lamport = lamport, .body = buf_str(body)};
    assert_int_equal(record_of(buf_str(headers), &r.key), RECORD_PUT);
    groups_on_record(gs, &r, gs->now);
    buf_fini(headers);
    buf_fini(body);
}

static struct groups *
make_groups(void)
{
    const struct addr self = {.family = 4, .port = 3000};
    struct groups    *gs   = groups_new(&self, 1, 1, has, NULL);
    gs->now                = (struct mono){1000};
    return gs;
}

static void
define(struct groups *gs, struct str name, bool ends)
{
    const struct group_definition made = {
        .name = name, .filter = STR("t/#"), .options = {1000, 0, 3, 10}, .ends = ends};
    struct buf headers, body;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(gs, &made, &headers, &body);
    record(gs, &headers, &body);
}

static struct group *
make_group(struct groups *gs)
{
    define(gs, STR("g"), false);
    return groups_find(gs, STR("g"));
}

static void
grant(struct group *g, uint64_t from, uint64_t count)
{
    struct buf text;
    buf_init(&text, 0);
    group_put_number(&text, g->id);
    group_put_number(&text, count);
    for (; count > 0; count--) {
        group_put_mark(&text, &(struct group_stream_cache){0}, (struct mark){8, from++});
        group_put_number(&text, 0);
    }
    leases_on_grant(g->all, buf_str(&text));
    buf_fini(&text);
}

/* Broken if a worker was named twice or not at all, or if another one was blamed for what it has.
 */
static void
who_has_what_is_listed(void **state)
{
    const struct group_ending done = {GROUP_BACK, 0, NULL};
    struct groups            *gs   = make_groups();
    struct group             *g    = make_group(gs);
    struct group_worker_load  hand[3];
    (void)state;
    assert_int_equal(group_list_workers(g, hand, 3), 0);
    assert_false(group_lease_holder(g, (struct mark){8, 1}, hand));
    group_wait(g, 11, 2);
    groups_name_worker(gs, 11, STR("first"));
    grant(g, 1, 2);
    gs->now.ms += 500;
    group_wait(g, 12, 1);
    groups_name_worker(gs, 12, STR("second"));
    grant(g, 3, 1);
    group_wait(g, 11, 1);
    group_wait(g, 13, 1);
    assert_int_equal(group_list_workers(g, hand, 1), 3); /* there is room for one */
    assert_int_equal(group_list_workers(g, hand, 3), 3);
    assert_true(str_eq(hand[0].name, STR("first")) && str_eq(hand[1].name, STR("second")));
    assert_true(hand[0].messages == 2 && hand[1].messages == 1 && hand[2].messages == 0);
    assert_true(hand[0].since.ms == 1000 && hand[1].since.ms == 1500 && hand[2].name.n == 0);
    assert_true(group_lease_holder(g, (struct mark){8, 3}, hand) &&
                str_eq(hand[0].name, STR("second")));
    for (uint64_t i = 1; i <= 2; i++)
        assert_int_equal(group_settle(g, (struct mark){8, i}, &done, gs->now), ERR_OK);
    assert_false(group_lease_holder(g, (struct mark){8, 1}, hand));
    group_cancel_wait(g, 11);
    assert_int_equal(group_list_workers(g, hand, 3), 2);

    /* A long one ends with a whole letter: else it could not be shown. */
    struct buf long_name;
    buf_init(&long_name, 0);
    for (int i = 0; i < GROUP_WORKER_BYTES; i++)
        buf_sayf(&long_name, "\xc3\xa4");
    groups_name_worker(gs, 13, buf_str(&long_name));
    assert_int_equal(group_list_workers(g, hand, 3), 2);
    assert_int_equal(hand[1].name.n, GROUP_WORKER_BYTES - 2);
    buf_reset(&long_name);
    for (int i = 0; i < GROUP_WORKER_BYTES; i++)
        buf_sayf(&long_name, "\xa4"); /* no letter at all */
    groups_name_worker(gs, 13, buf_str(&long_name));
    assert_int_equal(group_list_workers(g, hand, 3), 2);
    assert_int_equal(hand[1].name.n, 0);
    buf_fini(&long_name);
    groups_free(gs);
}

static void
drop_acts(struct groups *gs)
{
    struct group_action act;
    while (groups_next_action(gs, &act))
        buf_fini(&act.text);
}

/* Broken if a worker waited for messages of a group that was removed. */
static void
who_waits_is_told_of_the_end(void **state)
{
    struct groups      *gs = make_groups();
    struct group_action act;
    (void)state;
    struct group *g = make_group(gs);
    group_wait(g, 11, 1);
    define(gs, STR("g"), true);
    assert_true(groups_next_action(gs, &act) && act.kind == GROUP_ENDED && act.worker == 11);
    buf_fini(&act.text);
    assert_false(groups_next_action(gs, &act));
    group_wait(g, 12, 1); /* what it was given has expired meanwhile */
    assert_true(groups_next_action(gs, &act) && act.kind == GROUP_ENDED && act.worker == 12);
    buf_fini(&act.text);
    groups_free(gs);
}

/* Broken if a message counted as failed since a worker left that never saw it. */
static void
what_was_never_seen_goes_back(void **state)
{
    struct groups           *gs = make_groups();
    struct group            *g  = make_group(gs);
    struct group_worker_load hand;
    (void)state;
    group_wait(g, 11, 1);
    grant(g, 1, 1);
    group_wait(g, 12, 1);
    gs->now.ms += 5;
    group_wait(g, 11, 1);
    grant(g, 2, 2);
    group_take_back(g, 11, gs->now);
    assert_true(group_lease_holder(g, (struct mark){8, 1}, &hand));
    assert_true(group_lease_holder(g, (struct mark){8, 2}, &hand));
    assert_false(group_lease_holder(g, (struct mark){8, 3}, &hand));
    assert_true(list_is_empty(&g->ends));
    drop_acts(gs);
    groups_free(gs);
}

/* Broken if a worker that leaves took along another worker's message, or stayed in some group. */
static void
a_worker_leaves_all_its_groups(void **state)
{
    struct groups           *gs = make_groups();
    struct group            *g  = make_group(gs);
    struct group_worker_load hand;
    (void)state;
    define(gs, STR("other"), false);
    struct group *other   = groups_find(gs, STR("other"));
    g->options.per_worker = 2;
    group_wait(g, 12, 2);
    grant(g, 1, 2);
    group_wait(g, 12, 1); /* it is at its limit */
    group_wait(g, 11, 1);
    grant(g, 3, 1);
    group_wait(other, 11, 1);
    assert_true(group_is_waiting(other, 11) && !group_is_waiting(g, 11));
    group_wait(g, 11, 1);
    group_take_back(g, 13, gs->now); /* it has nothing */
    group_take_back(g, 11, gs->now);
    assert_int_equal(g->free, 1);
    groups_worker_left(gs, 11, gs->now);
    assert_false(group_is_waiting(other, 11) || group_is_waiting(g, 11));
    assert_true(group_lease_holder(g, (struct mark){8, 1}, &hand) && list_is_empty(&g->ends));
    group_wait(g, 11, 1);
    grant(g, 3, 1);
    groups_worker_left(gs, 12, gs->now);
    assert_false(group_item(g, (struct mark){8, 3})->is_ending);
    drop_acts(gs);
    groups_free(gs);
}

static const struct group_ending done = {GROUP_DONE, 0, NULL};

static void
finish(struct group *g, uint64_t from, uint64_t count)
{
    group_wait(g, 11, (uint32_t)count);
    grant(g, from, count);
    for (; count > 0; count--)
        assert_int_equal(group_settle(g, (struct mark){8, from++}, &done, g->all->now), ERR_OK);
}

/* How many messages more this broker wants for its workers, as it reports. */
static uint64_t
wanted_by(struct groups *gs, bool is_full)
{
    const struct groups_view view = {
        .now = gs->now, .token = {1, {.family = 4, .port = 3001}, 5}, .is_full = is_full};
    struct group_action act;
    uint64_t            n = 0;
    struct vector       heads;
    vector_init(&heads);
    drop_acts(gs);
    gs->has_news = true;
    groups_turn(gs, &view);
    assert_true(groups_next_action(gs, &act) && act.kind == GROUP_SEND);
    struct str text = str_cut(buf_str(&act.text), 2, act.text.n);
    for (int i = 0; i < 4; i++)
        group_parse_number(&text, &n);
    assert_true(group_parse_vector(&text, &heads) && group_parse_number(&text, &n) &&
                group_parse_number(&text, &n));
    vector_fini(&heads);
    buf_fini(&act.text);
    return n;
}

/* Broken if a broker with a full disk kept messages that others could finish, or took more. */
static void
a_full_disk_keeps_no_messages(void **state)
{
    struct groups           *gs = make_groups();
    struct group            *g  = make_group(gs);
    struct group_worker_load hand;
    (void)state;
    finish(g, 1, 2);
    assert_int_equal(group_list_workers(g, &hand, 1), 1);
    group_on_disk_full(g);
    assert_int_equal(group_list_workers(g, &hand, 1), 0);
    assert_int_equal(group_settle(g, (struct mark){8, 1}, &done, gs->now), ERR_NOTFOUND);
    group_wait(g, 11, 3);
    assert_int_equal(wanted_by(gs, false), 3);
    assert_int_equal(wanted_by(gs, true), 0);
    drop_acts(gs);
    groups_free(gs);
}

/* Broken if the records of a busy group grew to many times what it has open. */
static void
large_records_are_summed_up(void **state)
{
    struct groups *gs    = make_groups();
    struct group  *g     = make_group(gs);
    size_t         bytes = 0;
    uint32_t       sums  = 0;
    (void)state;
    gs->has_older = true; /* records name each message */
    for (uint64_t i = 0; i < 100; i++) {
        finish(g, 1 + 1000 * i, 1000);
        while (group_is_write_due(g, gs->now)) {
            struct buf headers, body;
            buf_init(&headers, 0);
            buf_init(&body, 0);
            bool is_news = group_write(g, NULL, gs->now, &headers, &body);
            bytes        = is_news ? bytes + body.n : 0;
            sums += !is_news;
            assert_true(bytes < (1 << 20) + 4 * g->snapshot_bytes);
            group_on_written(g, gs->now);
            record(gs, &headers, &body);
        }
    }
    assert_in_range(sums, 3, 30);
    drop_acts(gs);
    groups_free(gs);
}

/* What is sent to others is dropped, but for the last grant. */
static struct str
run(struct groups *gs, const struct groups_view *view, struct buf *granted)
{
    struct group_action act;
    buf_reset(granted);
    groups_turn(gs, view);
    for (; groups_next_action(gs, &act); buf_fini(&act.text)) {
        if (act.kind == GROUP_SEND && addr_cmp(&act.to, &gs->self) == 0)
            groups_on_frame(gs, &gs->self, buf_str(&act.text), gs->now);
        else if (act.kind == GROUP_SEND && str_starts(buf_str(&act.text), STR("g ")))
            assert_int_equal(buf_add(granted, buf_str(&act.text)), ERR_OK);
    }
    return buf_str(granted);
}

static void
say(struct groups *gs, const struct addr *from, const char *kind, const char *rest)
{
    struct buf text;
    buf_init(&text, 0);
    buf_sayf(&text, "%s 1 5 77 %.4s%llu %s", kind, rest, (unsigned long long)hash64(STR("g")),
             rest + 4);
    groups_on_frame(gs, from, buf_str(&text), gs->now);
    buf_fini(&text);
}

/* Broken if the coordinator gave a broker more than its workers want, or kept what they gave back,
 * since it is told only what has changed. */
static void
what_has_changed_is_enough(void **state)
{
    struct groups           *gs      = make_groups();
    struct group            *g       = make_group(gs);
    const struct addr        other   = {.family = 4, .port = 3001};
    const struct addr        near[2] = {gs->self, other};
    const struct groups_view view    = {
           .now = gs->now, .token = {1, gs->self, 5}, .count = 2, .at = near};
    struct buf granted;
    (void)state;
    buf_init(&granted, 0);
    run(gs, &view, &granted);
    say(gs, &other, "n", "0 0 3 0 0 0 "); /* nothing is known yet that could change */
    for (uint64_t seq = 1; seq <= 4; seq++)
        group_on_message(g, (struct mark){8, seq}, (struct wall){1}, STR("t/a"), 0);
    assert_int_equal(run(gs, &view, &granted).n, 0);
    say(gs, &other, "r", "0 0 3 0 0 0 ");
    assert_true(str_starts(run(gs, &view, &granted), STR("g 1 5 1 0 ")));
    say(gs, &other, "n", "0 0 3 0 0 1 8 1 "); /* the grant is on its way */
    assert_int_equal(run(gs, &view, &granted).n, 0);
    say(gs, &other, "n", "1 0 0 0 0 2 8 1 9 9 ");
    assert_int_equal(g->state[ITEM_HELD].count, 2);
    say(gs, &other, "n", "1 0 2 0 0 0 ");
    assert_true(str_starts(run(gs, &view, &granted), STR("g 1 5 2 0 ")));
    assert_int_equal(g->state[ITEM_HELD].count, 4);
    buf_fini(&granted);
    groups_free(gs);
}

static const struct group_ending back = {GROUP_BACK, 0, NULL};

/* Broken if a message went to a second worker since the first one had given it back before. */
static void
what_is_leased_again_has_not_ended(void **state)
{
    struct groups           *gs   = make_groups();
    struct group            *g    = make_group(gs);
    const struct groups_view view = {.now = gs->now, .token = {1, {.family = 4, .port = 3001}, 5}};
    struct group_action      act;
    (void)state;
    gs->few_leases = 0;
    group_wait(g, 11, 2);
    grant(g, 1, 2);
    groups_turn(gs, &view); /* all, to a new coordinator */
    drop_acts(gs);
    for (uint64_t seq = 1; seq <= 2; seq++)
        assert_int_equal(group_settle(g, (struct mark){8, seq}, &back, gs->now), ERR_OK);
    group_wait(g, 11, 1);
    grant(g, 1, 1);
    for (int i = 0; i < 2; i++) {
        gs->has_news = true;
        drop_acts(gs);
        groups_turn(gs, &view);
        assert_true(groups_next_action(gs, &act) && str_starts(buf_str(&act.text), STR("n ")));
        struct str text = buf_str(&act.text), ended = STR(" 0 0 0 1 8 2 ");
        assert_int_equal(str_eq(str_cut(text, text.n - ended.n, text.n), ended), i == 0);
        buf_fini(&act.text);
    }
    drop_acts(gs);
    groups_free(gs);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_has_what_is_listed),
        cmocka_unit_test(who_waits_is_told_of_the_end),
        cmocka_unit_test(what_was_never_seen_goes_back),
        cmocka_unit_test(a_worker_leaves_all_its_groups),
        cmocka_unit_test(a_full_disk_keeps_no_messages),
        cmocka_unit_test(large_records_are_summed_up),
        cmocka_unit_test(what_has_changed_is_enough),
        cmocka_unit_test(what_is_leased_again_has_not_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
