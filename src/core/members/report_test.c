#include "core/members/report.h"

#include "base/trace.h"
#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

/* We are 10.0.0.1:3000; the others are b:3001 and c:3002, and hear each other. */
enum { B = 1, C = 2, BOTH = 3 };

struct desk {
    struct roster      r;
    struct report      report;
    struct report_view view;
    struct mono        now;
    uint64_t           rows;
    char               said[4096]; /* lines, each with a blank line break behind it */
};

static void
collect(void *ctx, enum trace_level level, const char *line)
{
    struct desk *d = ctx;
    size_t       n = strlen(d->said);
    assert_int_equal(level, TRACE_INFO);
    snprintf(d->said + n, sizeof d->said - n, "%s\n", line);
}

static struct addr
addr_of(uint32_t i)
{
    return (struct addr){.family = 4, .ip = {10, 0, 0, 1}, .port = (uint16_t)(3000 + i)};
}

static void
open_desk(struct desk *d)
{
    memset(d, 0, sizeof *d);
    d->now = (struct mono){50000};
    roster_init(&d->r, &(struct roster_config){.self = addr_of(0), .host = STR("a"), .nonce = 100},
                d->now);
    report_init(&d->report, d->now);
    d->view.roster = &d->r;
    for (uint32_t i = B; i <= C; i++) {
        struct addr a = addr_of(i);
        assert_int_equal(roster_seed(&d->r, d->now, &a, i == B ? STR("b") : STR("c")), ERR_OK);
    }
    trace_set_sink(collect, d);
}

static void
link_up(struct desk *d, uint32_t i)
{
    struct roster_instance who  = {addr_of(i), i == B ? STR("b") : STR("c"), 100 + i};
    uint8_t                slot = 0;
    assert_int_equal(roster_hello(&d->r, d->now, &who, &slot), ERR_OK);
    assert_int_equal(slot, i);
    roster_link_up(&d->r, d->now, slot);
}

/* A second, in which these are heard, and say whom they hear: us, if we are heard, and each other.
 */
static void
second(struct desk *d, uint32_t direct, uint32_t living)
{
    struct member_info info[3];
    struct member_row  row[2];
    uint32_t           n = 0;
    d->now.ms += 1000;
    roster_stalled(&d->r, d->now);
    for (uint32_t i = 0; i < 3; i++)
        info[i] = (struct member_info){.addr = addr_of(i)};
    d->rows++;
    for (uint32_t i = B; i <= C; i++) {
        if (direct >> (i - 1) & 1)
            roster_heard(&d->r, d->now, (uint8_t)i);
        if (living >> (i - 1) & 1)
            row[n++] = (struct member_row){.member = (uint8_t)i,
                                           .able   = true,
                                           .nonce  = 100 + i,
                                           .count  = d->rows,
                                           .heard  = (direct >> (i - 1) & 1) | living << 1};
    }
    roster_merge_frame(&d->r, d->now, &(struct frame_members){info, row, 3, n});
    roster_tick(&d->r, d->now);
    if (report_is_due(&d->report, d->now))
        report_turn(&d->report, &d->view, d->now);
}

static void
seconds(struct desk *d, uint32_t count, uint32_t direct, uint32_t living)
{
    while (count-- > 0)
        second(d, direct, living);
}

static void
assert_said(struct desk *d, const char *lines)
{
    assert_string_equal(d->said, lines);
    d->said[0] = '\0';
}

/* Broken when the log does not say which members are linked and which never appeared, or says it
 * twice. */
static void
who_is_there_is_told_once(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    seconds(&d, 60, 1, 1);
    assert_said(&d, "member b:3001 is linked\n"
                    "member c:3002 is unreachable since this broker started\n");
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    assert_said(&d, "member c:3002 is linked\n");
    trace_set_sink(NULL, NULL);
}

/* Broken when a cut leaves no line, more than one for each member, or another length than its
 * own. */
static void
a_cut_is_told_with_its_length(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    d.said[0] = '\0';
    seconds(&d, 13, 0, 0);
    assert_said(&d, "member b:3001 is unreachable: nothing was heard of it for 5 s\n"
                    "member c:3002 is unreachable: nothing was heard of it for 5 s\n");
    seconds(&d, 60, BOTH, BOTH);
    assert_said(&d, "member b:3001 is reachable again after 14 s\n"
                    "member c:3002 is reachable again after 14 s\n");
    trace_set_sink(NULL, NULL);
}

/* Broken when nobody is told that a link is gone, since the member is reached all the same; or
 * why it went. */
static void
a_lost_link_is_told_with_its_reason(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    d.said[0]     = '\0';
    d.view.silent = 1u << C;
    roster_link_down(&d.r, d.now, C);
    seconds(&d, 20, 1, BOTH);
    assert_said(&d, "link with c:3002 lost: no data arrived for 10 s; other members still "
                    "reach it\n");
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    assert_said(&d, "member c:3002 is linked again after 20 s\n");
    d.view.silent = 0;
    roster_link_down(&d.r, d.now, C);
    seconds(&d, 20, 1, BOTH);
    assert_said(&d, "link with c:3002 lost: the connection ended; other members still reach it\n");
    trace_set_sink(NULL, NULL);
}

/* Broken when a member that died is said to be reached by others: their rows name it for some
 * seconds more. */
static void
a_dead_member_is_reached_by_nobody(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    d.said[0] = '\0';
    roster_link_down(&d.r, d.now, C);
    seconds(&d, 3, 1, BOTH);
    seconds(&d, 60, 1, 1);
    assert_said(&d, "member c:3002 is unreachable: nothing was heard of it for 6 s\n");
    trace_set_sink(NULL, NULL);
}

/* Broken when a broker that is stopped on purpose is logged as lost. */
static void
a_goodbye_is_no_loss(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    d.said[0] = '\0';
    roster_away(&d.r, C);
    roster_link_down(&d.r, d.now, C);
    seconds(&d, 60, 1, 1);
    assert_said(&d, "member c:3002 has stopped\n");
    struct addr c = addr_of(C);
    assert_int_equal(roster_forget(&d.r, &c), ERR_OK);
    seconds(&d, 60, 1, 1);
    assert_said(&d, "");
    trace_set_sink(NULL, NULL);
}

/* Broken when a member that comes and goes fills the log. */
static void
who_comes_and_goes_is_told_ever_less(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    d.said[0] = '\0';
    for (int i = 0; i < 60; i++) {
        seconds(&d, 10, 1, 1);
        seconds(&d, 10, BOTH, BOTH);
    }
    uint32_t lines = 0;
    for (const char *p = d.said; (p = strchr(p, '\n')); p++)
        lines++;
    assert_in_range(lines, 2, 6);
    d.said[0] = '\0';
    seconds(&d, 2 * REPORT_STEADY_MS / 1000, BOTH, BOTH);
    d.said[0] = '\0';
    seconds(&d, 10, 1, 1); /* it was steady: told at once */
    assert_said(&d, "member c:3002 is unreachable: nothing was heard of it for 4 s\n");
    trace_set_sink(NULL, NULL);
}

/* Broken when a new coordinator is never logged, or is logged with each of its claims; or when an
 * election is logged. */
static void
a_new_coordinator_is_told(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    link_up(&d, C);
    seconds(&d, 60, BOTH, BOTH);
    d.said[0]       = '\0';
    d.view.is_led   = true;
    d.view.accepted = (struct token){3, addr_of(C), 102};
    seconds(&d, 5, BOTH, BOTH);
    assert_said(&d, "coordinator is now c:3002 (epoch 3)\n");
    d.view.accepted.epoch = 4;
    seconds(&d, 5, BOTH, BOTH);
    d.view.is_led = false;
    seconds(&d, 10, BOTH, BOTH);
    assert_said(&d, "");
    seconds(&d, 10, BOTH, BOTH);
    assert_said(
        &d, "there is no coordinator: no reachable member is able to lead, see 'hearsay status'\n");
    d.view.is_led = true;
    seconds(&d, 5, BOTH, BOTH);
    assert_said(&d, "coordinator is now c:3002 (epoch 4)\n");
    trace_set_sink(NULL, NULL);
}

/* Broken when the log hides a member's illness or recovery, or a nearly full disk floods it. */
static void
an_illness_is_told_once_a_minute(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, B);
    seconds(&d, 60, 1, 1);
    d.said[0] = '\0';
    for (int i = 0; i < 20; i++) {
        d.view.illness[B] = i % 2 == 0 ? ILLNESS_NO_STORE : ILLNESS_NONE;
        seconds(&d, 2, 1, 1);
    }
    d.view.illness[B] = ILLNESS_BEHIND;
    seconds(&d, 200, 1, 1);
    assert_said(&d, "member b:3001 cannot store: its disk is full, fails or hangs\n"
                    "member b:3001 is healthy again\n"
                    "member b:3001 is behind: check its network and its disk\n");
    trace_set_sink(NULL, NULL);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_is_there_is_told_once),
        cmocka_unit_test(a_cut_is_told_with_its_length),
        cmocka_unit_test(a_lost_link_is_told_with_its_reason),
        cmocka_unit_test(a_dead_member_is_reached_by_nobody),
        cmocka_unit_test(a_goodbye_is_no_loss),
        cmocka_unit_test(who_comes_and_goes_is_told_ever_less),
        cmocka_unit_test(an_illness_is_told_once_a_minute),
        cmocka_unit_test(a_new_coordinator_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
