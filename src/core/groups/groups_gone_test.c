/* Messages of a work group that expire, die, or are removed by retention, and their figures. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

#include <stdio.h>

static struct groups                *gs;
static struct addr                   self = {.family = 4, .port = 1};
static struct mono                   now  = {5000};
static uint64_t                      lamport;
static const struct group_definition plain = {.name    = {(const uint8_t *)"g", 1},
                                              .filter  = {(const uint8_t *)"t", 1},
                                              .options = {60000, 100, 2, 10}};
static uint32_t                      gives, burials;

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static bool
is_never_gone(const void *ctx, struct mark m)
{
    return !has(ctx, m);
}

static struct group *
group(void)
{
    return groups_find(gs, STR("g"));
}

static void
tell(struct buf *headers, struct buf *body)
{
    lamport++;
    struct record r = {.body = buf_str(body), .lamport = lamport, .mark = {7, lamport}};
    assert_int_equal(record_of(buf_str(headers), &r.key), RECORD_PUT);
    groups_on_record(gs, &r, now);
    buf_fini(headers);
    buf_fini(body);
}

/* Until nothing is left to do, `ms` later. */
static void
run(uint64_t ms)
{
    const struct groups_view view = {.token = {1, self, 6}, .count = 1, .at = &self};
    struct group_action      act;
    now = mono_after(now, ms);
    for (bool any = true; any;) {
        struct groups_view then = view;
        then.now                = now;
        groups_turn(gs, &then);
        for (any = false; groups_next_action(gs, &act); any = true) {
            gives += act.kind == GROUP_GIVE;
            assert_true(act.kind != GROUP_GIVE || act.lsn == act.mark.seq);
            burials += act.kind == GROUP_DEAD_LETTER;
            if (act.kind == GROUP_SEND)
                groups_on_frame(gs, &self, buf_str(&act.text), now);
            buf_fini(&act.text);
        }
        for (; group_is_write_due(group(), now); any = true) {
            struct buf headers, body;
            buf_init(&headers, 0);
            buf_init(&body, 0);
            group_write(group(), NULL, now, &headers, &body);
            group_on_written(group(), now);
            tell(&headers, &body);
        }
    }
}

static void
settle(struct mark m, enum group_end end)
{
    const struct group_ending how = {end, UINT64_MAX, "chance"};
    assert_int_equal(group_settle(group(), m, &how, now), ERR_OK);
}

/* Broken if a message that was gone when its last attempt failed counted as a dead letter, which
 * nobody finds. */
static void
what_is_gone_is_not_dead(void **state)
{
    const struct group_definition made = {
        .name = STR("g"), .filter = STR("t/#"), .options = {60000, 100, 2, 10}};
    const struct mark first = {8, 1}, second = {8, 2};
    struct buf        headers, body;
    (void)state;
    gs = groups_new(&self, 100, 1, has, NULL);
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(gs, &made, &headers, &body);
    tell(&headers, &body);
    group_wait(group(), 11, 2);
    run(0);
    group_on_message(group(), first, (struct wall){1}, STR("t/a"), 1);
    group_on_message(group(), second, (struct wall){1}, STR("t/a"), 2);
    run(0);
    assert_int_equal(gives, 2);
    settle(first, GROUP_FAILED); /* the first attempt */
    settle(first, GROUP_GONE);
    settle(second, GROUP_FAILED);
    run(0);
    group_wait(group(), 11, 1);
    run(1000);
    assert_int_equal(gives, 3);
    settle(second, GROUP_FAILED); /* the last one */
    run(0);
    assert_int_equal(burials, 1);
    settle(second, GROUP_GONE);
    run(0);
    run(1000);
    run(1000);
    assert_int_equal(group()->dead, 0);
    assert_int_equal(group_status(group())->removed, 2);
    assert_int_equal(group_status(group())->backlog, 0);
    groups_free(gs);
}

static void
define(const struct group_definition *made)
{
    for (enum group_alarm i = 0; i <= GROUP_ALARMS; i++) {
        struct buf headers = {0}, body = {0};
        if (i == GROUP_ALARMS)
            groups_define(gs, made, &headers, &body);
        if (i == GROUP_ALARMS || groups_write_alarm(gs, made, i, &headers, &body))
            tell(&headers, &body);
    }
}

/* Acts as new readers that find so many jobs, and read the first. */
static void
count_jobs(uint64_t first, uint64_t count)
{
    dispatcher_restart_reading(group());
    group_add_backlog(group(), count);
    group_on_counted(group());
    group_on_message(group(), (struct mark){8, first}, (struct wall){1}, STR("t"), first);
}

static void
start_with_jobs(const struct group_definition *made, uint64_t count)
{
    gs = groups_new(&self, 100, 1, has, NULL);
    define(made);
    run(0);
    count_jobs(1, count);
}

/* Reviews the group for five seconds, and returns the number of records of figures. */
static uint32_t
review(void)
{
    uint32_t records = 0;
    for (int i = 0; i < 5; i++) {
        struct buf                headers = {0}, body = {0};
        const struct group_review r = {.summary = group_summarize(group()),
                                       .now     = {(int64_t)now.ms}};
        if (group_review(group(), &r, &headers, &body)) {
            tell(&headers, &body);
            records++;
        }
        run(1000);
    }
    return records;
}

/* Broken if a job that an audit has missed counted again when a worker came, or if the warning
 * never ended. */
static void
a_missing_job_counts_once(void **state)
{
    const struct group_job survivor = {{8, 8}, 8, {2}};
    struct vector          from     = {0};
    (void)state;
    start_with_jobs(&plain, 10);
    assert_int_equal(vector_raise(&from, (struct mark){8, 1}), ERR_OK);
    group_lower_to_open(group(), &from);
    assert_int_equal(from.count, 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(group_on_oldest(group(), survivor, has, NULL), i == 0);
        group_begin_recount(group());
        assert_int_equal(group_end_recount(group(), 3), i == 0);
    }
    review();
    const struct group_status *s = group_status(group());
    assert_true(s->backlog == 3 && s->removed == 7 && s->oldest_ms == 2);
    assert_int_equal(s->warnings, 1 << GROUP_WARNING_LOST);
    group_wait(group(), 11, 1);
    run(1000);
    run(1000);
    settle((struct mark){8, 1}, GROUP_GONE);
    for (uint64_t seq = 8; seq <= 10; seq++)
        group_on_message(group(), (struct mark){8, seq}, (struct wall){2}, STR("t"), seq);
    group_begin_recount(group());
    group_on_read_to_end(group());
    assert_false(group_end_recount(group(), 0));
    assert_false(group_on_oldest(group(), survivor, is_never_gone, NULL));
    run(GROUP_NEWS_MS);
    review();
    assert_true(s->backlog == 3 && s->removed == 7 && s->warnings == 0);
    vector_fini(&from);
    groups_free(gs);
}

/* Broken if a group that stands still kept writing, if jobs could vanish between two dispatchers,
 * or if finished jobs counted as lost. */
static void
a_new_dispatcher_expects_the_stored_backlog(void **state)
{
    struct buf headers = {0};
    (void)state;
    start_with_jobs(&plain, 100);
    assert_false(group_erase_figures(group(), &headers));
    assert_int_equal(review(), 1);
    group_add_backlog(group(), 1);
    assert_int_equal(review(), 1);
    assert_int_equal(review(), 0);
    count_jobs(1, 60);
    review();
    assert_int_equal(group_status(group())->removed, 41);
    group_wait(group(), 11, 1);
    run(0);
    settle((struct mark){8, 1}, GROUP_DONE);
    run(0);
    count_jobs(1, 60);
    review();
    assert_true(group_status(group())->backlog == 59 && group_status(group())->removed == 41);
    assert_true(group_erase_figures(group(), &headers));
    buf_fini(&headers);
    groups_free(gs);
}

/* Broken if letters of other groups or retried ones counted, or a warning outlasted its option. */
static void
dead_letters_count_until_they_are_retried(void **state)
{
    struct group_definition made = plain, ledger = plain;
    const struct entry      letter = {.topic = STR("$dead/g/t"), .wall = {(int64_t)now.ms}};
    (void)state;
    made.options.alarm_dead = made.options.alarm_after_ms = 1;
    start_with_jobs(&made, 1);
    assert_true(group_needs_letter_pass(group()));
    groups_begin_letters(gs);
    groups_on_letter(gs, &letter, 0);
    groups_on_letter(gs, &(struct entry){.topic = STR("$dead/gg/t")}, 0);
    groups_end_letters(gs);
    groups_on_letter(gs, &letter, 0);
    review();
    const struct group_status *s = group_status(group());
    assert_true(s->dead == 2 && !s->is_counting && !group_needs_letter_pass(group()));
    assert_int_equal(s->warnings, 1 << GROUP_WARNING_DEAD | 1 << GROUP_WARNING_LATE);
    ledger.name   = STR("g.dead");
    ledger.filter = STR("$dead/g/#");
    define(&ledger);
    assert_ptr_equal(group_of_ledger(group_ledger(group())), group());
    group_add_backlog(group_ledger(group()), 1);
    group_on_counted(group_ledger(group()));
    define(&plain);
    review();
    assert_true(s->dead == 1 && s->warnings == 0);
    groups_free(gs);
}

/* Broken if a retry used another ledger than the commands of earlier releases. */
static void
a_long_name_has_a_shortened_ledger(void **state)
{
    char                    name[61] = {0}, wanted[80];
    struct group_definition made     = plain;
    (void)state;
    made.name = str_of(memset(name, 'n', sizeof name - 1));
    gs        = groups_new(&self, 100, 1, has, NULL);
    define(&made);
    const struct group             *g     = groups_find(gs, made.name);
    const struct group_ledger_names names = group_name_ledger(g);
    snprintf(wanted, sizeof wanted, "%.42s.%016llx.dead", name, (unsigned long long)group_id(g));
    assert_string_equal(names.name, wanted);
    groups_free(gs);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_gone_is_not_dead),
        cmocka_unit_test(a_missing_job_counts_once),
        cmocka_unit_test(a_new_dispatcher_expects_the_stored_backlog),
        cmocka_unit_test(dead_letters_count_until_they_are_retried),
        cmocka_unit_test(a_long_name_has_a_shortened_ledger),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
