/* Messages of a work group that expire, or that retention removes, while a worker has them. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

static struct groups *gs;
static struct addr    self = {.family = 4, .port = 1};
static struct mono    now  = {5000};
static uint64_t       lamport;
static uint32_t       gives, burials;

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static struct group *
group(void)
{
    return groups_find(gs, STR("g"));
}

static void
tell(struct buf *headers, struct buf *body)
{
    struct record r = {.body = buf_str(body), .lamport = ++lamport, .mark = {7, lamport}};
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

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_gone_is_not_dead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
