/* Work groups at three brokers whose frames arrive at once, and whose records are everywhere as
 * soon as they are written.  The simulator in sim/whole adds delays, failures and chance. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

#include <stdio.h>

enum { BROKERS = 3, RECORDS = 4000, GIVEN = 64 };

struct told {
    char          key[GROUP_KEY_BYTES];
    struct buf    body;
    struct record record;
};
struct desk {
    struct mono         now;
    struct groups      *at[BROKERS];
    struct addr         addr[BROKERS];
    bool                is_away[BROKERS], loses_grants;
    uint32_t            leader;
    uint64_t            epoch;
    struct told         told[RECORDS];
    uint32_t            count, known; /* the latter on disk: groups_has */
    struct group_action given[GIVEN];
    uint32_t            gives, burials;
    uint64_t            highest_asked; /* the highest stream that groups_has was asked for */
};

static struct desk *d;

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    d->highest_asked = m.stream > d->highest_asked ? m.stream : d->highest_asked;
    return m.stream != 99 || m.seq <= d->known;
}

static void
join(uint32_t i)
{
    d->addr[i] = (struct addr){.family = 4, .ip = {127, 0, 0, 1}, .port = (uint16_t)(3000 + i)};
    d->at[i]   = groups_new(&d->addr[i], 100 + d->count + i, i + 1, has, NULL);
    d->at[i]->few_leases = i == 1 ? 0 : GROUP_FEW_LEASES;
}

static void
tell(struct groups *gs, const struct told *t)
{
    groups_on_record(gs, &t->record, d->now);
}

static void
record(struct buf *headers, struct buf *body)
{
    struct told *t = &d->told[d->count++];
    struct str   key;
    assert_int_equal(record_of(buf_str(headers), &key), RECORD_PUT);
    assert_true(key.n < sizeof t->key && d->count < RECORDS);
    memcpy(t->key, key.p, key.n);
    t->body           = *body;
    t->record         = (struct record){.key = str_of(t->key), .body = buf_str(&t->body)};
    t->record.mark    = (struct mark){7, d->count};
    t->record.lamport = d->count;
    buf_fini(headers);
    for (uint32_t i = 0; i < BROKERS; i++)
        if (d->at[i])
            tell(d->at[i], t);
}

static void
define(const struct group_definition *made)
{
    struct buf headers, body;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(d->at[0], made, &headers, &body);
    record(&headers, &body);
}

static const struct group_definition plain = {
    .name    = {(const uint8_t *)"g", 1},
    .filter  = {(const uint8_t *)"t/#", 3},
    .options = {.lease_ms = 1000, .retry_ms = 100, .attempts = 3, .in_flight = 10}};

static int
begin(void **state)
{
    (void)state;
    d      = mem_new(sizeof *d);
    d->now = (struct mono){1000};
    for (uint32_t i = 0; i < BROKERS; i++)
        join(i);
    d->epoch = 1;
    define(&plain);
    return 0;
}

static int
end(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < BROKERS; i++)
        groups_free(d->at[i]);
    for (uint32_t i = 0; i < d->count; i++)
        buf_fini(&d->told[i].body);
    mem_free(d);
    return 0;
}

static struct group *
group(uint32_t i)
{
    return groups_find(d->at[i], STR("g"));
}

static bool
write_all(uint32_t i, const struct vector *seen)
{
    struct group *g      = group(i);
    uint32_t      before = d->count;
    while (g && group_is_write_due(g, d->now)) {
        struct buf headers, body;
        buf_init(&headers, 0);
        buf_init(&body, 0);
        group_write(g, seen, d->now, &headers, &body);
        group_on_written(g, d->now);
        record(&headers, &body);
    }
    return d->count > before;
}

static bool
carry_out(uint32_t i)
{
    struct group_action a;
    bool                any = false;
    for (; groups_next_action(d->at[i], &a); any = true) {
        uint32_t to = a.to.port - 3000u;
        if (a.kind == GROUP_SEND && to < BROKERS && !d->is_away[to] && !d->is_away[i] &&
            !(d->loses_grants && str_starts(buf_str(&a.text), STR("g "))))
            groups_on_frame(d->at[to], &d->addr[i], buf_str(&a.text), d->now);
        if (a.kind == GROUP_GIVE)
            d->given[d->gives++ % GIVEN] = a;
        d->burials += a.kind == GROUP_DEAD_LETTER;
        buf_fini(&a.text);
    }
    return any;
}

/* Until nobody has anything to say. */
static void
run(uint64_t ms)
{
    d->now.ms += ms;
    for (bool any = true; any;) {
        any = false;
        for (uint32_t i = 0; i < BROKERS; i++) {
            struct addr        near[BROKERS];
            struct groups_view view = {.now = d->now, .at = near};
            view.token              = (struct token){d->epoch, d->addr[d->leader], d->epoch + 5};
            for (uint32_t j = 0; j < BROKERS; j++)
                if (!d->is_away[j] || j == i)
                    near[view.count++] = d->addr[j];
            if (!d->at[i] || d->is_away[i])
                continue;
            groups_turn(d->at[i], &view);
            any = carry_out(i) || any;
            any = write_all(i, NULL) || any;
        }
    }
}

static void
read_messages(uint64_t from, uint64_t to)
{
    for (; from <= to; from++)
        group_on_message(group(d->leader), (struct mark){8, from},
                         (struct wall){1000 + (int64_t)from}, STR("t/a"), 100 + from);
}

static const struct group_ending is_done    = {GROUP_DONE, 0, NULL};
static const struct group_ending is_back    = {GROUP_BACK, 0, NULL};
static const struct group_ending is_gone    = {GROUP_GONE, 0, NULL};
static const struct group_ending has_failed = {GROUP_FAILED, UINT64_MAX, "chance"};

/* ---- */

/* Broken if two workers got the same message, a worker got more than it wants, or a broker did not
 * learn of the others' progress. */
static void
each_worker_gets_what_it_wants(void **state)
{
    (void)state;
    run(0);
    assert_int_equal(group_wanted_count(group(0)), 1); /* so that the oldest is known */
    assert_int_equal(group_wanted_count(group(1)), 0);
    group_wait(group(1), 11, 2);
    group_wait(group(2), 21, 2);
    group_wait(group(2), 22, 1);
    run(0);
    assert_int_equal(group_wanted_count(group(0)), 6);
    read_messages(1, 6);
    run(0);
    assert_int_equal(d->gives, 5);
    assert_false(group_is_waiting(group(1), 11) || group_is_waiting(group(2), 22));
    for (uint32_t i = 0; i < 5; i++)
        for (uint32_t j = 0; j < i; j++)
            assert_int_not_equal(d->given[i].mark.seq, d->given[j].mark.seq);
    group_add_backlog(group(0), 1);
    run(1000 - 1);
    run(1);
    const struct group_status *s = group_status(group(2));
    assert_true(s->known && s->leased == 5 && s->oldest_ms == 1001);
    assert_int_equal(group_ref(group(0))[0], 0);
}

/* Broken if a hook showed a backlog of 0 after a start, or under a new coordinator. */
static void
a_hook_has_no_status_until_it_is_counted(void **state)
{
    (void)state;
    struct group_definition hook = plain;
    hook.options.lease_ms        = UINT32_MAX;
    define(&hook);
    run(1000);
    assert_false(group_status(group(2))->known);
    group_add_backlog(group(0), 7);
    run(1000);
    assert_int_equal(group_status(group(2))->backlog, 7);
    d->epoch++;
    run(1000);
    run(1000);
    assert_int_equal(group_status(group(2))->backlog, 7);
    group_on_read_to_end(group(0));
    run(1000);
    assert_int_equal(group_status(group(2))->backlog, 0);
}

/* Broken if the backlog counted a message twice: as one that is open, and as one that the readers
 * of a new coordinator have yet to pass. */
static void
a_returning_coordinator_counts_each_message_once(void **state)
{
    (void)state;
    run(0);
    read_messages(1, 3);
    *group_ref(group(0)) = 1;
    for (uint32_t i = 0; i < 2; i++) {
        d->leader = 1 - i;
        d->epoch++;
        run(0);
    }
    group_add_backlog(group(0), 5);
    for (uint64_t seq = 1; seq <= 5; seq++) {
        run(1000);
        assert_int_equal(group_status(group(2))->backlog, 5);
        read_messages(seq, seq);
    }
    assert_int_equal(*group_ref(group(0)), 0); /* the readers of the earlier term are stale */
}

static uint64_t
next_for(uint32_t broker, uint64_t worker)
{
    uint32_t before = d->gives;
    if (!group_is_waiting(group(broker), worker))
        group_wait(group(broker), worker, 1);
    run(0);
    return d->gives > before ? d->given[(d->gives - 1) % GIVEN].mark.seq : 0;
}

/* Broken if a message that a worker did not finish was lost, or came again without a delay. */
static void
what_is_not_finished_comes_again(void **state)
{
    const struct mark first = {8, 1};
    (void)state;
    run(0);
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
    assert_int_equal(group_settle(group(2), first, &is_done, d->now), ERR_NOTFOUND);
    assert_int_equal(group_settle(group(1), first, &is_back, d->now), ERR_OK);
    assert_int_equal(next_for(2, 21), 1);
    assert_int_equal(d->given[d->gives - 1].attempt, 1);
    assert_int_equal(group_settle(group(2), first, &has_failed, d->now), ERR_OK);
    assert_int_equal(group_settle(group(2), first, &has_failed, d->now), ERR_OK); /* said twice */
    assert_int_equal(next_for(1, 11), 0);
    run(99);
    assert_int_equal(next_for(1, 11), 0);
    run(1);
    assert_int_equal(d->given[d->gives - 1].attempt, 2);
    assert_int_equal(group_extend(group(1), first, 5000, d->now), ERR_OK);
    run(4999);
    assert_int_equal(group_extend(group(1), first, 0, d->now), ERR_OK);
    groups_worker_left(d->at[1], 12, d->now); /* another */
    groups_worker_left(d->at[1], 11, d->now);
    assert_int_equal(group_extend(group(1), first, 0, d->now), ERR_NOTFOUND);
    run(0);
    assert_int_equal(next_for(2, 21), 0);
    run(200); /* twice as long */
    assert_int_equal(d->given[d->gives - 1].attempt, 3);
    run(1000); /* the lease ends, and with it the last attempt */
    assert_int_equal(d->burials, 1);
    assert_int_equal(group_settle(group(2), first, &is_done, d->now), ERR_OK);
    run(0);
    assert_int_equal(group_settle(group(2), first, &is_done, d->now), ERR_STALE);
    assert_int_equal(group_extend(group(2), first, 0, d->now), ERR_STALE);
    run(1000);
    assert_int_equal(group(0)->dead + group(1)->dead + group(2)->dead, 1);
}

/* Broken if a message that a worker had finished came again, or was counted as dead twice, since
 * the disk failed for a while. */
static void
what_the_disk_lost_is_written_again(void **state)
{
    struct group_definition made = plain;
    (void)state;
    made.options.attempts = 1;
    define(&made);
    run(0);
    read_messages(1, 2);
    assert_int_equal(next_for(1, 11), 1);
    assert_int_equal(group_settle(group(1), (struct mark){8, 1}, &is_done, d->now), ERR_OK);
    while (group_is_write_due(group(1), d->now)) {
        struct buf headers, body;
        buf_init(&headers, 0);
        buf_init(&body, 0);
        group_write(group(1), NULL, d->now, &headers, &body);
        group_on_written(group(1), d->now);
        buf_fini(&headers);
        buf_fini(&body);
    }
    assert_int_equal(next_for(1, 11), 2);
    assert_int_equal(group_settle(group(1), (struct mark){8, 2}, &has_failed, d->now), ERR_OK);
    run(0);
    assert_int_equal(d->burials, 1);
    run(GROUP_STORE_TIMEOUT_MS);
    assert_int_equal(d->burials, 2);
    assert_int_equal(group_settle(group(1), (struct mark){8, 1}, &is_done, d->now), ERR_STALE);
    assert_int_equal(group_settle(group(1), (struct mark){8, 2}, &is_done, d->now), ERR_OK);
    run(1000);
    run(1000);
    assert_int_equal(group(0)->dead + group(1)->dead + group(2)->dead, 1);
}

/* Broken if a message that fails again and again waited for longer than an hour. */
static void
no_wait_is_longer_than_the_longest(void **state)
{
    struct group_definition made = plain;
    (void)state;
    made.options.retry_ms = GROUP_RETRY_MS_MAX / 2;
    made.options.attempts = 9;
    define(&made);
    run(0);
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
    for (uint32_t i = 1; i <= 3; i++) {
        assert_int_equal(group_settle(group(1), (struct mark){8, 1}, &has_failed, d->now), ERR_OK);
        group_wait(group(1), 11, 1);
        run(0);
        run((i == 1 ? GROUP_RETRY_MS_MAX / 2 : GROUP_RETRY_MS_MAX) - 1);
        assert_int_equal(d->gives, i);
        run(1);
        assert_int_equal(d->gives, i + 1);
    }
}

/* Broken if what a worker finished elsewhere meanwhile was done twice. */
static void
who_comes_late_is_told_so(void **state)
{
    const struct mark first = {8, 1};
    (void)state;
    run(0);
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
    /* The broker cannot be reached: another worker gets it, and finishes it. */
    d->is_away[1] = true;
    run(1);
    run(GROUP_LOST_MS - 2);
    assert_int_equal(next_for(2, 21), 0);
    run(1);
    run(1);
    assert_int_equal(d->given[d->gives - 1].worker, 21);
    assert_int_equal(group_settle(group(2), first, &is_done, d->now), ERR_OK);
    run(0);
    d->is_away[1] = false;
    assert_int_equal(group_settle(group(1), first, &is_done, d->now), ERR_STALE);
    run(1000);
    assert_int_equal(group_status(group(1))->backlog, 0);
}

/* Broken if a new coordinator handed out messages that workers hold, or waited for an unreachable
 * broker. */
static void
a_new_coordinator_asks_first(void **state)
{
    (void)state;
    run(0);
    read_messages(1, 3);
    assert_int_equal(next_for(1, 11), 1);
    assert_int_equal(next_for(2, 21), 2);
    d->leader     = 2;
    d->is_away[0] = true;
    d->epoch++;
    run(0);
    assert_true(group_is_dispatched_here(group(2)));
    read_messages(1, 3);
    assert_int_equal(next_for(2, 22), 3);
    assert_int_equal(next_for(2, 23), 0);
    /* One that was away has a message as well: both may finish it. */
    d->is_away[0] = false;
    run(10);
    assert_int_equal(group(2)->state[ITEM_HELD].count, 3);
}

/* Broken if a grant that was lost kept its messages for ever. */
static void
a_lost_grant_is_taken_back(void **state)
{
    (void)state;
    run(0);
    group_wait(group(1), 11, 1);
    run(0);
    d->loses_grants = true;
    read_messages(1, 1);
    run(0);
    assert_int_equal(d->gives, 0);
    d->loses_grants = false;
    for (int i = 0; i < 4; i++)
        run(1000);
    assert_int_equal(d->gives, 1);
    /* A process that begins anew has nothing. */
    groups_free(d->at[1]);
    join(1);
    for (uint32_t i = 0; i < d->count; i++)
        tell(d->at[1], &d->told[i]);
    groups_resume_writer(d->at[1], 2);
    groups_resume_writer(d->at[1], 0);
    run(1000);
    assert_int_equal(next_for(2, 21), 1);
}

/* Broken if new messages postponed the repair of a lost grant: the member refuses all grants that
 * follow the lost one. */
static void
a_lost_grant_is_taken_back_while_messages_arrive(void **state)
{
    (void)state;
    run(0);
    group_wait(group(1), 11, 10);
    run(0);
    for (uint64_t seq = 1; seq <= 8 && d->gives == 0; seq++) {
        d->loses_grants = seq == 1;
        read_messages(seq, seq);
        run(GROUP_REPORT_MS / 2);
    }
    assert_int_not_equal(d->gives, 0);
    group_wait(group(1), 12, 10);
    run(0);
    assert_int_not_equal(group_lease_token(group(1), (struct mark){8, 1}), 0);
}

/* Broken if the coordinator trusted a report whose records it does not have yet, if that report
 * held up the other brokers, or if a newer one made the wait start again. */
static void
a_report_waits_for_its_records(void **state)
{
    struct buf text;
    (void)state;
    run(0);
    buf_init(&text, 0);
    buf_sayf(&text, "r 1 6 102 0 1 99 5 %llu 1 0 0 0 ", (unsigned long long)group_id(group(0)));
    groups_on_frame(d->at[0], &d->addr[2], buf_str(&text), d->now);
    read_messages(1, 1);
    group_wait(group(1), 11, 1);
    run(0);
    assert_int_equal(d->gives, 1);

    buf_reset(&text);
    buf_sayf(&text, "r 1 6 102 0 1 99 6 %llu 4 0 0 0 ", (unsigned long long)group_id(group(0)));
    groups_on_frame(d->at[0], &d->addr[2], buf_str(&text), d->now);
    uint32_t wanted = group_wanted_count(group(0));
    d->known        = 5;
    run(0);
    assert_int_equal(group_wanted_count(group(0)), wanted + 1);
    d->known = 6;
    run(0);
    assert_int_equal(group_wanted_count(group(0)), wanted + 4);
    buf_fini(&text);
}

/* Broken if the timeouts for lost records ran one after another. */
static void
a_report_asks_for_all_its_records_at_once(void **state)
{
    (void)state;
    run(0);
    groups_on_frame(d->at[0], &d->addr[2], STR("r 1 6 102 0 2 99 5 9999 1 "), d->now);
    assert_int_equal(d->highest_asked, 9999);
}

/* Broken if a worker that wants many waited until there are so many, or if one group could have
 * more at a time than it may. */
static void
a_worker_gets_what_there_is(void **state)
{
    const struct group_ending soon  = {GROUP_FAILED, 50, "chance"};
    const struct group_ending later = {GROUP_LATER, UINT64_MAX, NULL};
    struct buf                text;
    (void)state;
    run(0);
    read_messages(1, 3);
    group_wait(group(1), 11, 5);
    run(0);
    assert_int_equal(d->gives, 3);
    assert_false(group_is_waiting(group(1), 11));
    group_wait(group(1), 11, 50);
    run(0);
    assert_int_equal(group_wanted_count(group(0)), 10 + 3); /* and as many as workers have */
    read_messages(4, 23);
    assert_int_equal(group_wanted_count(group(0)), 0);
    run(0);
    assert_int_equal(d->gives, 10);
    assert_int_equal(group_settle(group(1), (struct mark){8, 3}, &soon, d->now), ERR_OK);
    run(0);
    assert_int_equal(group(0)->state[ITEM_DELAYED].count, 1);
    run(50);
    assert_int_equal(group(0)->state[ITEM_DELAYED].count, 0);
    assert_int_equal(group_settle(group(1), (struct mark){8, 2}, &later, d->now), ERR_OK);
    run(99);
    assert_int_equal(group(0)->state[ITEM_DELAYED].count, 1);
    run(1);
    assert_int_equal(group_item(group(0), (struct mark){8, 2})->attempts, 0);
    /* A report of what is done since, and a grant of what is leased. */
    assert_int_equal(group_settle(group(1), (struct mark){8, 1}, &is_done, d->now), ERR_OK);
    run(0);
    buf_init(&text, 0);
    buf_sayf(&text, "r 1 6 102 0 0 %llu 0 0 0 1 8 1 ", (unsigned long long)group_id(group(0)));
    groups_on_frame(d->at[0], &d->addr[2], buf_str(&text), d->now);
    buf_reset(&text);
    group_wait(group(1), 12, 3);
    buf_sayf(&text, "g 1 6 %llu 0 %llu 3 8 1 0 8 4 0 8 99 2 ",
             (unsigned long long)d->at[1]->received + 1, (unsigned long long)group_id(group(0)));
    groups_on_frame(d->at[1], &d->addr[0], buf_str(&text), d->now);
    carry_out(1);
    assert_int_equal(d->gives, 11);
    assert_int_equal(d->given[(d->gives - 1) % GIVEN].attempt, 3);
    buf_fini(&text);
}

/* Broken if a restart gave workers again what is done, or if one message that is never finished
 * made a group keep all that are. */
static void
what_is_done_is_summed_up(void **state)
{
    struct vector seen;
    (void)state;
    vector_init(&seen);
    run(0);
    for (uint64_t i = 1; i <= 1600; i++) {
        read_messages(i, i);
        assert_int_equal(next_for(1, 11), i);
        if (i == 1) /* its worker takes its time */
            assert_int_equal(group_extend(group(1), (struct mark){8, 1}, 1 << 30, d->now), ERR_OK);
        else
            assert_int_equal(group_settle(group(1), (struct mark){8, i}, &is_done, d->now), ERR_OK);
        run(0);
        assert_int_equal(vector_raise(&seen, (struct mark){8, i}), ERR_OK);
        if (i % 100 == 0)
            write_all(0, &seen);
    }
    d->now.ms += GROUP_SNAPSHOT_MS;
    write_all(0, &seen);
    assert_true(group(0)->items.count < 3 && group(2)->items.count < 3);
    assert_false(group_is_done(group(2), (struct mark){8, 1}));
    assert_true(group_is_done(group(2), (struct mark){8, 2}));
    for (uint32_t i = 0; i < d->count; i += 7) /* what is heard twice changes nothing */
        tell(d->at[2], &d->told[i]);
    assert_true(group(2)->items.count < 3);
    /* Another that begins now reads the newest record of each key. */
    groups_free(d->at[2]);
    join(2);
    for (uint32_t i = 0; i < d->count; i++) {
        uint32_t later = i + 1;
        while (later < d->count && strcmp(d->told[i].key, d->told[later].key) != 0)
            later++;
        if (later == d->count)
            tell(d->at[2], &d->told[i]);
    }
    for (uint64_t i = 1; i <= 1600; i++)
        assert_true(group_is_done(group(2), (struct mark){8, i}) == (i > 1));
    vector_fini(&seen);
}

/* Broken if messages that retention took were waited for, or not counted. */
static void
what_is_gone_is_counted(void **state)
{
    (void)state;
    run(0);
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
    assert_int_equal(group_settle(group(1), (struct mark){8, 1}, &is_gone, d->now), ERR_OK);
    run(0);
    run(1000);
    assert_int_equal(group_status(group(2))->removed, 1);
    assert_int_equal(group_status(group(2))->backlog, 0);
    group_on_read_to_end(group(0));
    group_add_backlog(group(0), 1);
    group_on_read_to_end(group(0)); /* it was gone before it was read */
    run(1000);
    run(1000);
    assert_int_equal(group_status(group(2))->removed, 2);
    assert_int_equal(group_status(group(2))->backlog, 0);
    read_messages(1, 1); /* it is known to be done */
    assert_int_equal(next_for(1, 11), 0);
    group_cancel_wait(group(1), 11);
    group_cancel_wait(group(1), 11);
}

/* Broken if a group came back with what its namesake had done, or could not be changed. */
static void
a_group_ends_and_begins_anew(void **state)
{
    struct group_definition made  = plain;
    struct vector           start = {0};
    struct wall             since;
    (void)state;
    assert_int_equal(groups_count(d->at[1]), 1);
    assert_ptr_equal(groups_find_similar(d->at[1], STR("unlike")), NULL);
    made.options.in_flight = 1;
    define(&made);
    run(0);
    read_messages(1, 2);
    assert_int_equal(next_for(1, 11), 1);
    assert_int_equal(next_for(1, 12), 0); /* one at a time */
    assert_int_equal(group_options_of(group(2))->in_flight, 1);
    made.ends = true;
    define(&made);
    assert_ptr_equal(group(1), NULL);
    assert_int_equal(groups_count(d->at[1]), 0);
    run(0);
    made.ends = false;
    assert_int_equal(vector_raise(&start, (struct mark){8, 1}), ERR_OK);
    made.start = &start;
    made.since = (struct wall){5};
    define(&made);
    assert_true(group_is_done(group(2), (struct mark){8, 1}));
    assert_false(group_is_done(group(2), (struct mark){8, 2}));
    made.start = NULL;
    made.since = (struct wall){0};
    define(&made);
    assert_true(vector_has(group_start(group(0), &since), (struct mark){8, 1}));
    assert_int_equal(since.ms, 5);
    assert_true(str_eq(group_filter(group(0)), STR("t/#")));
    assert_true(str_eq(group_name(group(0)), STR("g")));
    /* Of an older namesake. */
    for (uint32_t i = 0; i < d->count; i++)
        tell(d->at[1], &d->told[i]);
    assert_int_equal(groups_count(d->at[1]), 1);
    vector_fini(&start);
}

/* Broken if each group that has ended cost memory for good, or came back from the past, or kept the
 * messages before its start from its namesake. */
static void
a_group_that_ended_is_forgotten(void **state)
{
    const struct mark       first = {8, 1};
    struct group_definition made = plain, other = plain;
    struct vector           start = {0}, none = {0};
    struct record           early[] = {
                  {.key = STR("group/7/1"), .body = STR("0 1 8 1 "), .mark = {7, 900}},
                  {.key = STR("group/8/1/0"), .body = STR("0 8 1 0 0 0 "), .mark = {7, 901}},
    };
    (void)state;
    for (int i = 0; i < 2; i++)
        groups_on_record(d->at[1], &early[i], d->now);
    assert_int_equal(vector_raise(&start, first), ERR_OK);
    made.ends = true;
    define(&made);
    made.ends  = false;
    made.start = &start;
    define(&made);
    assert_true(group_is_done(group(1), first));
    made.start = NULL;
    made.ends  = true;
    define(&made);
    define(&made);
    made.ends  = false;
    made.start = &none;
    define(&made);
    assert_false(group_is_done(group(1), first));
    made.ends = true;
    define(&made);
    other.name = STR("other");
    other.ends = true;
    define(&other);
    other.ends = false;
    d->now.ms += GROUP_KEPT_MS;
    for (size_t i = 0; i < 4; i++) { /* the first tells the time */
        other.name = str_cut(STR("abcd"), i, i + 1);
        define(&other);
    }
    assert_int_equal(d->at[1]->by_id.count, 4 + 2); /* what came too early is kept */
    for (uint32_t i = 0; i < d->count; i++)
        tell(d->at[1], &d->told[i]);
    assert_ptr_equal(group(1), NULL);
    made.ends = false;
    define(&made);
    assert_int_equal(groups_count(d->at[1]), 5);
    assert_false(group_is_done(group(1), first));
    vector_fini(&start);
}

/* Broken if records of a deleted group counted for a new group of the same name: brokers then
 * passed its messages around without end, and the dispatcher kept reading the old topics from the
 * old position. */
static void
a_namesake_begins_with_nothing(void **state)
{
    const struct mark       first = {8, 1};
    struct group_definition made  = plain;
    struct vector           start = {0};
    struct buf              text;
    (void)state;
    run(0);
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
    group_wait(group(1), 12, 1);
    group_add_backlog(group(0), 1);
    *group_ref(group(0)) = 5;
    made.ends            = true;
    define(&made);
    buf_init(&text, 0); /* on their way meanwhile: a report and a grant */
    buf_sayf(&text, "r 1 6 %llu 1 0 %llu 1 0 0 1 8 1 5 0 0 0 1 8 9 ",
             (unsigned long long)d->at[1]->nonce, (unsigned long long)hash64(made.name));
    groups_on_frame(d->at[0], &d->addr[1], buf_str(&text), d->now);
    assert_non_null(group_item(groups_by_id(d->at[0], 5), (struct mark){8, 9})); /* yet unknown */
    buf_reset(&text);
    buf_sayf(&text, "g 1 6 2 0 %llu 1 8 2 0 ", (unsigned long long)hash64(made.name));
    groups_on_frame(d->at[1], &d->addr[0], buf_str(&text), d->now);
    buf_fini(&text);
    made.ends  = false;
    made.start = &start;
    assert_int_equal(vector_raise(&start, (struct mark){8, 2}), ERR_OK);
    define(&made);
    assert_true(group_is_done(group(0), first) && group_is_done(group(1), (struct mark){8, 2}));
    assert_true(*group_ref(group(0)) == 0 && group(0)->unread_backlog == 0);
    *group_ref(group(0)) = 5;
    made.filter          = STR("other");
    define(&made);
    assert_int_equal(*group_ref(group(0)), 0);
    vector_fini(&start);
}

/* Broken if a name that cannot stand in a path or a record was taken. */
static void
names(void **state)
{
    char long_name[GROUP_NAME_BYTES_MAX + 2];
    (void)state;
    memset(long_name, 'a', sizeof long_name);
    assert_true(group_name_is_valid(STR("aZ0-_.")));
    assert_false(group_name_is_valid(STR("")) || group_name_is_valid(STR("a b")) ||
                 group_name_is_valid(STR("a/b")) || group_name_is_valid(STR("\x7f")));
    assert_true(group_name_is_valid((struct str){(uint8_t *)long_name, GROUP_NAME_BYTES_MAX}));
    assert_false(group_name_is_valid((struct str){(uint8_t *)long_name, sizeof long_name - 1}));
    struct group_definition other = plain;
    other.name                    = STR("resize");
    define(&other);
    assert_true(str_eq(group_name(groups_find_similar(d->at[0], STR("resice"))), STR("resize")));
    assert_int_equal(groups_writer_of_key(STR("group/0000000000000001/000000000000000a/ff")), 10);
    assert_int_equal(groups_writer_of_key(STR("group/0000000000000001")), 0);
    assert_int_equal(groups_writer_of_key(STR("group/x")), 0);
    groups_worker_left(d->at[0], 1, d->now);
    groups_turn(d->at[0], &(struct groups_view){.token = {1, d->addr[0], 6}}); /* not carried out */
}

/* Broken if a record or a frame that makes no sense did harm. */
static void
nonsense_is_ignored(void **state)
{
    static const char *const record[] = {
        "",
        "x ",
        "0 ",
        "0 1 ",
        "0 1 2 3 4 5 6 1 7 ",
        "0 1 2 3 4 5 6 0 a*b x",
        "0 1 2 3 4 5 6 0 name ",
        "0 1 2 3 4 5 6 1 0 7 name x",
        "0 1 2 3 4 5 6 ",
    };
    static const char *const rows[]  = {"0 1 ", "0 1 5 ", "0 0 8 ", "0 0 8 1 1 ", "0 8 1 1 0 "};
    static const char *const frame[] = {"",
                                        "x 1 ",
                                        "g 1 6 ",
                                        "g 1 6 9 0 ",
                                        "g 1 7 1 0 ",
                                        "r 1 ",
                                        "r 1 7 ",
                                        "r 1 6 ",
                                        "r 1 6 5 0 1 8 ",
                                        "s 1 2 ",
                                        "s 5 1 1 1 1 1 1 ",
                                        "g 1 6 1 0 5 1 ",
                                        "g 1 6 2 0 5 1 8 1 "};
    (void)state;
    run(0);
    for (size_t i = 0; i < sizeof record / sizeof *record; i++) {
        const struct record r = {.key     = STR("group/0000000000000005"),
                                 .body    = str_of(record[i]),
                                 .mark    = {7, 1},
                                 .lamport = 1};
        groups_on_record(d->at[0], &r, d->now);
    }
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct record r = {
            .key = STR("group/0000000000000005/1"), .body = str_of(rows[i]), .mark = {7, 1}};
        groups_on_record(d->at[0], &r, d->now);
        r.key = STR("group/0000000000000005/1/1");
        groups_on_record(d->at[0], &r, d->now);
        r.key = STR("group/0000000000000005/1/1/1");
        groups_on_record(d->at[0], &r, d->now);
        r.key = STR("group/00000000000000055");
        groups_on_record(d->at[0], &r, d->now);
    }
    for (size_t i = 0; i < sizeof frame / sizeof *frame; i++) {
        const struct addr stranger = {.family = 4, .port = 1};
        groups_on_frame(d->at[0], &d->addr[1], str_of(frame[i]), d->now);
        groups_on_frame(d->at[0], &stranger, str_of(frame[i]), d->now);
    }
    assert_int_equal(groups_count(d->at[0]), 1);
    read_messages(1, 1);
    run(1000);
    assert_int_equal(next_for(2, 21), 1);
    groups_free(NULL);
}

/* Broken if members that come and go used up the slots of those that are present. */
static void
many_members_come_and_go(void **state)
{
    (void)state;
    for (uint16_t port = 1; port < 200; port++) {
        const struct addr        near[] = {d->addr[0], {.family = 4, .port = port}};
        const struct groups_view view   = {
              .now = {d->now.ms += 10}, .token = {1, d->addr[0], 6}, .count = 2, .at = near};
        groups_turn(d->at[0], &view);
        carry_out(0);
    }
    run(0);
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
}

/* Broken if a new member found no slot in the very turn in which another one of 32 is lost. */
static void
a_member_of_a_full_cluster_is_replaced(void **state)
{
    struct addr              near[32] = {d->addr[0]};
    const struct groups_view view     = {
            .now = d->now, .token = {1, d->addr[0], 6}, .count = 32, .at = near};
    struct group_action a;
    bool                is_asked = false;
    (void)state;
    for (uint16_t i = 1; i < 32; i++)
        near[i] = (struct addr){.family = 4, .port = i};
    groups_turn(d->at[0], &view);
    near[1].port = 100;
    groups_turn(d->at[0], &view);
    while (groups_next_action(d->at[0], &a)) {
        is_asked |= a.kind == GROUP_SEND && a.to.port == 100;
        buf_fini(&a.text);
    }
    assert_true(is_asked);
    run(2 * (uint64_t)GROUP_REPORT_MS); /* the loop has also dropped a report */
    read_messages(1, 1);
    assert_int_equal(next_for(1, 11), 1);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(each_worker_gets_what_it_wants),
        TEST(a_hook_has_no_status_until_it_is_counted),
        TEST(a_returning_coordinator_counts_each_message_once),
        TEST(what_is_not_finished_comes_again),
        TEST(what_the_disk_lost_is_written_again),
        TEST(no_wait_is_longer_than_the_longest),
        TEST(who_comes_late_is_told_so),
        TEST(a_new_coordinator_asks_first),
        TEST(a_lost_grant_is_taken_back),
        TEST(a_lost_grant_is_taken_back_while_messages_arrive),
        TEST(a_report_waits_for_its_records),
        TEST(a_report_asks_for_all_its_records_at_once),
        TEST(what_is_done_is_summed_up),
        TEST(a_worker_gets_what_there_is),
        TEST(what_is_gone_is_counted),
        TEST(a_group_ends_and_begins_anew),
        TEST(a_group_that_ended_is_forgotten),
        TEST(a_namesake_begins_with_nothing),
        TEST(names),
        TEST(nonsense_is_ignored),
        TEST(many_members_come_and_go),
        TEST(a_member_of_a_full_cluster_is_replaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
