/* Tests of ordered work groups.  One broker is the dispatcher and has the workers; its successor
 * knows only the records. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

#include <stdio.h>

enum { RECORDS = 20, WORKER = 11 };

static const struct addr         near[] = {{.family = 4, .port = 1}, {.family = 4, .port = 2}};
static const struct group_ending done   = {GROUP_DONE, 0, NULL};
static const struct group_ending failed = {GROUP_FAILED, 100, "chance"};

struct paper {
    struct buf    headers, body;
    struct record record;
};
struct office {
    struct groups *groups;
    struct mono    now;
    struct vector  seen;    /* so far it has read */
    uint32_t       members; /* the second one has no process here */
    uint64_t       epoch, given;
    struct paper   paper[RECORDS];
    uint32_t       count;
};

static struct office *o;

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static struct group *
group(void)
{
    return groups_find(o->groups, STR("g"));
}

static struct paper *
begin_paper(void)
{
    struct paper *p = &o->paper[o->count++];
    assert_true(o->count <= RECORDS);
    buf_init(&p->headers, 0);
    buf_init(&p->body, 0);
    return p;
}

static void
finish_paper(struct paper *p)
{
    p->record = (struct record){.body = buf_str(&p->body), .lamport = o->count};
    assert_int_equal(record_of(buf_str(&p->headers), &p->record.key), RECORD_PUT);
    p->record.mark = (struct mark){7, o->count};
    groups_on_record(o->groups, &p->record, o->now);
}

static void
define(uint64_t ordered_by)
{
    const struct group_definition made = {
        .name = STR("g"), .filter = STR("#"), .options = {1000, 100, 3, 10, ordered_by}};
    struct paper *p = begin_paper();
    groups_define(o->groups, &made, &p->headers, &p->body);
    finish_paper(p);
}

static int
begin(void **state)
{
    (void)state;
    o          = mem_new(sizeof *o);
    o->now     = (struct mono){1000};
    o->epoch   = 1;
    o->members = 1;
    o->groups  = groups_new(&near[0], 100, 1, has, NULL);
    vector_init(&o->seen);
    return 0;
}

static int
end(void **state)
{
    (void)state;
    groups_free(o->groups);
    for (uint32_t i = 0; i < o->count; i++) {
        buf_fini(&o->paper[i].headers);
        buf_fini(&o->paper[i].body);
    }
    vector_fini(&o->seen);
    mem_free(o);
    return 0;
}

static void
write_all(void)
{
    while (group_is_write_due(group(), o->now)) {
        struct paper *p = begin_paper();
        group_write(group(), &o->seen, o->now, &p->headers, &p->body);
        group_on_written(group(), o->now);
        finish_paper(p);
    }
}

/* Until nothing is left to do.  The last message that was given is in `given`; 0: none was. */
static void
run(uint64_t ms)
{
    const struct groups_view view = {
        .now = {o->now.ms += ms}, .token = {o->epoch, near[0], 5}, .count = o->members, .at = near};
    o->given = 0;
    for (bool any = true; any;) {
        struct group_action a;
        any = false;
        groups_turn(o->groups, &view);
        for (; groups_next_action(o->groups, &a); any = true) {
            if (a.kind == GROUP_SEND && a.to.port == 1)
                groups_on_frame(o->groups, near, buf_str(&a.text), o->now);
            if (a.kind == GROUP_GIVE)
                o->given = a.mark.seq;
            buf_fini(&a.text);
        }
    }
}

static void
read_message(uint64_t seq, const char *topic)
{
    group_on_message(group(), (struct mark){8, seq}, (struct wall){1}, str_of(topic), 0);
    assert_int_equal(vector_raise(&o->seen, (struct mark){8, seq}), ERR_OK);
}

/* What a worker gets that asks now; 0: nothing. */
static uint64_t
next(void)
{
    if (!group_is_waiting(group(), WORKER))
        group_wait(group(), WORKER, 1);
    run(0);
    return o->given;
}

static void
settle(uint64_t seq, const struct group_ending *how)
{
    assert_int_equal(group_settle(group(), (struct mark){8, seq}, how, o->now), ERR_OK);
    write_all();
}

/* The process ends, and another one reads its records. */
static void
succeed(void)
{
    groups_free(o->groups);
    o->groups = groups_new(&near[0], 200, 1, has, NULL);
    o->epoch++;
    for (uint32_t i = 0; i < o->count; i++)
        groups_on_record(o->groups, &o->paper[i].record, o->now);
}

/* ---- */

/* Broken if a message was given to a worker before an earlier one with the same key was finished,
 * or if it held up messages with other keys. */
static void
one_of_each_kind_goes_at_a_time(void **state)
{
    (void)state;
    define(2);
    run(0);
    read_message(1, "door/1/open");
    read_message(2, "door/1/close");
    read_message(3, "door/2/open");
    read_message(4, "door/1");
    assert_int_equal(next(), 1);
    assert_int_equal(next(), 3);
    assert_int_equal(next(), 0);
    settle(1, &failed);
    run(99); /* it comes again first */
    assert_int_equal(o->given, 0);
    run(1);
    assert_int_equal(o->given, 1);
    assert_int_equal(next(), 0);
    settle(1, &done);
    assert_int_equal(next(), 2);
    settle(2, &done);
    assert_int_equal(next(), 4);
    settle(3, &done);
    settle(4, &done);
    run(0);
    assert_int_equal(group()->order_keys.count, 0);
}

/* Broken if one message that is stuck made the coordinator keep all that wait for it. */
static void
so_far_it_looks_ahead(void **state)
{
    uint64_t seq = 0;
    (void)state;
    define(1);
    run(0);
    read_message(++seq, "a");
    assert_int_equal(next(), 1);
    group_wait(group(), WORKER, 1);
    run(0);
    while (group_wanted_count(group()) > 0)
        read_message(++seq, "a");
    assert_int_equal(seq, GROUP_OPEN_MAX);
    settle(1, &done);
    run(0);
    assert_int_equal(o->given, 2);
    assert_int_equal(group_wanted_count(group()), 1);
}

/* Broken if a new coordinator knew no order, or gave out a message while a worker has another one
 * that may come before it. */
static void
a_successor_keeps_the_order(void **state)
{
    struct buf text;
    (void)state;
    define(1);
    run(0);
    for (uint64_t seq = 1; seq <= 3; seq++)
        read_message(seq, "a");
    read_message(4, "b");
    o->now.ms += GROUP_SNAPSHOT_MS;
    write_all();
    succeed();
    run(0);
    assert_int_equal(next(), 1);
    assert_int_equal(next(), 4);
    assert_int_equal(next(), 0);
    settle(1, &done);
    assert_int_equal(next(), 2);

    /* A worker of another broker has a message that was not read here yet. */
    o->epoch++;
    o->members = 2;
    run(0);
    buf_init(&text, 0);
    buf_sayf(&text, "r %llu 5 300 0 0 %llu 1 0 0 1 8 9 ", (unsigned long long)o->epoch,
             (unsigned long long)group_id(group()));
    groups_on_frame(o->groups, &near[1], buf_str(&text), o->now);
    buf_fini(&text);
    assert_int_equal(group()->unknown_key.held, 1);
    assert_int_equal(group_wanted_count(group()), 1);
    read_message(8, "c");
    assert_int_equal(next(), 0);
    read_message(9, "c");
    assert_int_equal(next(), 0);
    assert_int_equal(group()->unknown_key.held, 0);
    assert_int_equal(group_item(group(), (struct mark){8, 8})->state, ITEM_BLOCKED);
}

/* Broken if a job stayed blocked for ever, because only a record of its failure is left. */
static void
a_removed_job_gets_a_key_at_the_end_of_the_log(void **state)
{
    (void)state;
    define(1);
    run(0);
    struct paper *p = begin_paper();
    buf_sayf(&p->headers, RECORD_LINE GROUP_RECORDS "%016llx/5/1\n",
             (unsigned long long)group_id(group()));
    buf_sayf(&p->body, "0 8 1 0 1 0 ");
    finish_paper(p);
    run(GROUP_SNAPSHOT_MS);
    write_all();
    assert_int_equal(next(), 0);

    assert_int_equal(vector_raise(&o->seen, (struct mark){8, 1}), ERR_OK);
    group_on_read_to_end(group());
    run(GROUP_SNAPSHOT_MS);
    write_all();
    assert_int_equal(next(), 1);
}

/* Applies a record in which another broker has finished a message. */
static void
finish_elsewhere(uint64_t seq)
{
    struct paper *p = begin_paper();
    buf_sayf(&p->headers, RECORD_LINE GROUP_RECORDS "%016llx/5/%llx\n",
             (unsigned long long)group_id(group()), (unsigned long long)seq);
    buf_sayf(&p->body, "0 8 %llu 1 0 0 ", (unsigned long long)seq);
    finish_paper(p);
}

/* Broken if a broker that returned with the result of a message let the next one with that key go
 * to a second worker, while the first worker was still busy with a repeat of the finished one. */
static void
a_repeat_holds_up_its_key(void **state)
{
    (void)state;
    define(1);
    run(0);
    read_message(1, "a");
    read_message(2, "a");
    read_message(3, "b");
    assert_int_equal(next(), 1);
    finish_elsewhere(1);
    assert_int_equal(next(), 3);
    assert_int_equal(next(), 0);
    assert_int_equal(group_settle(group(), (struct mark){8, 1}, &done, o->now), ERR_STALE);
    assert_int_equal(next(), 2);
}

/* Broken if a new coordinator ignored a worker that holds a finished message, whose key it cannot
 * know any more, or if it kept that message for ever. */
static void
a_successor_waits_for_a_repeat(void **state)
{
    const struct mark first = {8, 1};
    struct buf        text;
    (void)state;
    define(1);
    run(0);
    read_message(1, "a");
    read_message(2, "a");
    finish_elsewhere(1);
    o->now.ms += GROUP_SNAPSHOT_MS;
    write_all();
    succeed();
    assert_null(group_item(group(), first));
    o->members = 2;
    run(0);
    buf_init(&text, 0);
    for (int holds = 1; holds >= 0; holds--) {
        buf_reset(&text);
        buf_sayf(&text, "r %llu 5 300 0 0 %llu 0 0 0 %s", (unsigned long long)o->epoch,
                 (unsigned long long)group_id(group()), holds ? "1 8 1 " : "0 ");
        groups_on_frame(o->groups, &near[1], buf_str(&text), o->now);
        assert_int_equal(next(), holds ? 0 : 2);
        assert_true(group_is_done(group(), first));
        assert_int_equal(group()->open, 1);
    }
    assert_null(group_item(group(), first));
    buf_fini(&text);
}

/* Broken if messages whose order was not written down were never given to anybody. */
static void
what_has_no_order_goes_alone(void **state)
{
    const struct record sum = {.key     = STR("group/0000000000000001/5"),
                               .body    = STR("0 1 8 3 8 1 0 0 8 2 0 0 "),
                               .mark    = {7, 900},
                               .lamport = 900};
    (void)state;
    define(0);
    run(0);
    struct record r = sum;
    char          key[GROUP_KEY_BYTES];
    snprintf(key, sizeof key, GROUP_RECORDS "%016llx/5", (unsigned long long)group_id(group()));
    r.key = str_of(key);
    groups_on_record(o->groups, &r, o->now);
    read_message(4, "a");
    *group_ref(group()) = 9;
    define(1); /* made at two brokers at once */
    assert_int_equal(*group_ref(group()), 0);
    read_message(4, "a");
    read_message(5, "a");
    assert_int_equal(next(), 1);
    assert_int_equal(next(), 2);
    assert_int_equal(next(), 4);
    assert_int_equal(next(), 0);
    define(0);
    assert_int_equal(next(), 5);
}

/* Broken if the dispatcher corrupted its lists, or leaked memory, over messages that wait for their
 * next attempt in a group that is no longer ordered. */
static void
without_order_all_come_again(void **state)
{
    (void)state;
    define(1);
    run(0);
    read_message(1, "a");
    read_message(2, "a");
    define(0); /* made at two brokers at once */
    assert_int_equal(next(), 1);
    assert_int_equal(next(), 2);
    settle(2, &failed);
    run(0);
    settle(1, &failed);
    run(0);
    run(100);
    assert_int_equal(next(), 2);
    assert_int_equal(next(), 1);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(one_of_each_kind_goes_at_a_time), TEST(so_far_it_looks_ahead),
        TEST(a_successor_keeps_the_order),     TEST(what_has_no_order_goes_alone),
        TEST(without_order_all_come_again),    TEST(a_repeat_holds_up_its_key),
        TEST(a_successor_waits_for_a_repeat),  TEST(a_removed_job_gets_a_key_at_the_end_of_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
