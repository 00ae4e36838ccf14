/* Tests of two brokers that create, change or serve the same work group at once. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

enum { X, Y, BROKERS, ROUNDS_MAX = 50 }; /* Y is the coordinator */

static const struct mark first = {8, 1};
static struct groups    *at[BROKERS];
static struct addr       addr[BROKERS];
static struct mono       now;
static uint64_t          lamport;
static bool              is_ill[BROKERS];

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static struct group *
group(int i)
{
    return groups_find(at[i], STR("g"));
}

struct paper {
    struct buf    headers, body;
    struct record record;
};

static struct paper
begin_paper(void)
{
    struct paper p = {0};
    buf_init(&p.headers, 0);
    buf_init(&p.body, 0);
    return p;
}

static void
finish_paper(struct paper *p)
{
    p->record = (struct record){.body = buf_str(&p->body), .lamport = ++lamport};
    assert_int_equal(record_of(buf_str(&p->headers), &p->record.key), RECORD_PUT);
    p->record.mark = (struct mark){7, lamport};
}

static void
tear(struct paper *p)
{
    buf_fini(&p->headers);
    buf_fini(&p->body);
}

static struct paper
define(int i, const struct vector *start)
{
    const struct group_definition made = {
        .name = STR("g"), .filter = STR("t/#"), .options = {1000, 100, 3, 10}, .start = start};
    struct paper p = begin_paper();
    groups_define(at[i], &made, &p.headers, &p.body);
    finish_paper(&p);
    return p;
}

static bool
write_all(int i)
{
    bool any = false;
    for (; group_is_write_due(group(i), now); any = true) {
        struct paper p = begin_paper();
        group_write(group(i), NULL, now, &p.headers, &p.body);
        group_on_written(group(i), now);
        finish_paper(&p);
        for (int j = 0; j < BROKERS; j++)
            groups_on_record(at[j], &p.record, now);
        tear(&p);
    }
    return any;
}

static bool
turn(int i)
{
    const struct groups_view view = {.now             = now,
                                     .token           = {1, addr[Y], 6},
                                     .count           = BROKERS,
                                     .at              = addr,
                                     .gives_up_leases = is_ill[i]};
    struct group_action      a;
    bool                     any = false;
    groups_turn(at[i], &view);
    for (; groups_next_action(at[i], &a); any = true) {
        if (a.kind == GROUP_SEND)
            groups_on_frame(at[a.to.port], &addr[i], buf_str(&a.text), now);
        buf_fini(&a.text);
    }
    return write_all(i) || any;
}

/* Broken if a broker was granted a message that it knows to be done again and again, as fast as it
 * refuses, or if it wrote a snapshot each time. */
static void
what_only_one_knows_to_be_done_is_told(void **state)
{
    struct vector early = {0}, late = {0};
    struct buf    text;
    int           rounds = 0;
    (void)state;
    now = (struct mono){5000};
    for (int i = 0; i < BROKERS; i++) {
        addr[i] = (struct addr){.family = 4, .port = (uint16_t)i};
        at[i]   = groups_new(&addr[i], 100 + (uint64_t)i, 1 + (uint64_t)i, has, NULL);
    }
    assert_int_equal(vector_raise(&late, first), ERR_OK);
    struct paper p = define(X, &late), q = define(Y, &early);
    groups_on_record(at[X], &p.record, now);
    groups_on_record(at[X], &q.record, now);
    groups_on_record(at[Y], &q.record, now);
    assert_true(group_is_done(group(X), first) && !group_is_done(group(Y), first));

    group_wait(group(X), 11, 1);
    turn(Y);
    group_on_message(group(Y), first, (struct wall){1}, STR("t/a"), 0);
    for (bool any = true; any && rounds < ROUNDS_MAX; rounds++) {
        any = turn(X);
        any = turn(Y) || any;
    }
    assert_true(rounds < ROUNDS_MAX);
    assert_true(group_is_done(group(Y), first));

    buf_init(&text, 0);
    buf_sayf(&text, "g 1 6 %llu 0 %llu 1 8 1 0 ", (unsigned long long)at[X]->received + 1,
             (unsigned long long)group_id(group(X)));
    groups_on_frame(at[X], &addr[Y], buf_str(&text), now);
    assert_false(group_is_write_due(group(X), now));
    assert_true(group_is_write_due(group(X), mono_after(now, GROUP_REPORT_MS)));
    buf_fini(&text);
    tear(&p);
    tear(&q);
    vector_fini(&late);
    for (int i = 0; i < BROKERS; i++)
        groups_free(at[i]);
}

static void
apply_everywhere(struct paper *papers, int count)
{
    for (struct paper *p = papers; p < papers + count; p++) {
        for (int i = 0; i < BROKERS; i++)
            groups_on_record(at[i], &p->record, now);
        tear(p);
    }
}

/* Returns the number of records, of which the last is the definition. */
static int
write_change(int i, struct group_options options, struct paper *papers)
{
    const struct group_definition d = {.name = STR("g"), .filter = STR("t/#"), .options = options};
    struct paper                 *p = papers;
    for (uint32_t index = 0; group(i) && index < GROUP_SETTINGS; index++)
        if (groups_write_setting(group(i)->all, &d, index, &p->headers, &p->body))
            finish_paper(p++);
    groups_define(at[i], &d, &p->headers, &p->body);
    finish_paper(p);
    return (int)(p - papers) + 1;
}

static void
open_pair(uint64_t lease_ms)
{
    struct paper definition = {0};
    now                     = (struct mono){5000};
    for (int i = 0; i < BROKERS; i++) {
        addr[i]   = (struct addr){.family = 4, .port = (uint16_t)i};
        at[i]     = groups_new(&addr[i], 100 + (uint64_t)i, 1 + (uint64_t)i, has, NULL);
        is_ill[i] = false;
    }
    apply_everywhere(
        &definition,
        write_change(X, (struct group_options){lease_ms, 100, 3, .in_flight = 10}, &definition));
}

static int
close_pair(void **state)
{
    (void)state;
    for (int i = 0; i < BROKERS; i++)
        groups_free(at[i]);
    return 0;
}

/* Broken if a partition loses one side's option, or leaves it out of the stored definition. */
static void
changes_to_different_options_are_merged(void **state)
{
    struct paper            papers[2 * GROUP_SETTINGS + 2] = {0};
    struct group_definition merged;
    size_t                  index = 0;
    (void)state;
    open_pair(1000);
    int count = write_change(X, (struct group_options){2000, 100, 3, .in_flight = 10}, papers);
    count += write_change(Y, (struct group_options){1000, 100, 9, .in_flight = 10}, papers + count);
    assert_int_equal(count, 4);
    apply_everywhere(papers, count);
    assert_ptr_equal(groups_next_to_restate(at[Y], &index, &merged), group(Y));
    assert_int_equal(merged.options.lease_ms, 2000);
    assert_int_equal(merged.options.attempts, 9);
    assert_memory_equal(group_options_of(group(X)), &merged.options, sizeof merged.options);
}

static void
run_turns(void)
{
    for (int i = 0; i < ROUNDS_MAX; i++)
        turn(i % BROKERS);
}

/* Worker 11 holds the first message at X, and worker 12 waits at Y, when X falls ill. */
static void
fall_ill_with_a_lease(uint64_t lease_ms)
{
    open_pair(lease_ms);
    group_wait(group(X), 11, 1);
    run_turns();
    group_on_message(group(Y), first, (struct wall){1}, STR("t/a"), 0);
    run_turns();
    assert_true(group_is_leased_to(group(X), first, 11, 1));
    group_wait(group(Y), 12, 1);
    is_ill[X] = true;
}

/* Broken if a job waits out its lease at a broker that cannot store, or loses an attempt there. */
static void
an_ill_broker_gives_up_its_leases_without_a_record(void **state)
{
    (void)state;
    fall_ill_with_a_lease(3600000);
    uint64_t records = lamport;
    run_turns();
    assert_true(group_is_leased_to(group(Y), first, 12, 1));
    assert_int_equal(lamport, records);
    assert_false(group_is_leased_to(group(X), first, 11, 1));
    assert_int_not_equal(group_lease_token(group(Y), first), 0);
}

/* Broken if the next broker can post a later message while the ill one's request is still open. */
static void
a_hook_moves_only_when_its_request_has_ended(void **state)
{
    (void)state;
    fall_ill_with_a_lease(UINT64_C(2) * CLIENT_LEASE_MS_MAX);
    group_on_message(group(Y), (struct mark){8, 2}, (struct wall){2}, STR("t/a"), 0);
    run_turns();
    assert_true(group_is_waiting(group(Y), 12));
    group_take_back(group(X), 11, (struct mono){0});
    run_turns();
    assert_true(group_is_leased_to(group(Y), first, 12, 1));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_only_one_knows_to_be_done_is_told),
        cmocka_unit_test_teardown(changes_to_different_options_are_merged, close_pair),
        cmocka_unit_test_teardown(an_ill_broker_gives_up_its_leases_without_a_record, close_pair),
        cmocka_unit_test_teardown(a_hook_moves_only_when_its_request_has_ended, close_pair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
