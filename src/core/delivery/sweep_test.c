/* Tests of the sweep: its result is compared with the messages that each session must get. */
#include "core/delivery/sweep.h"

#include "base/prng.h"
#include "core/topics/filter.h"
#include "tests/long_test.h"
#include "tests/session_kit.h"

enum { SESSIONS = 12, MESSAGES_MAX = 4096, DENSE = SESSIONS - 1 };

struct crowd {
    struct desk     d;
    struct prng     prng;
    const char     *topic[MESSAGES_MAX]; /* by lsn; NULL: a gap */
    char            filter[SESSIONS][8];
    struct session *s[SESSIONS];
    uint64_t        next[SESSIONS]; /* it has all that it wants below */
    uint32_t        sweeps, reads, got;
    struct mono     now;
};

static uint32_t
any(struct crowd *c, uint32_t below)
{
    return (uint32_t)prng_below(&c->prng, below);
}

/* Mostly what nobody wants. */
static void
write_log(struct crowd *c, uint32_t batches, bool has_gaps)
{
    static const char *const wanted[] = {"t/0", "t/1", "t/2", "t/3", "t/4", "t/5"};
    struct writer            w[2]     = {writer_of(7), writer_of(9)};
    for (uint32_t i = 0; i < batches; i++) {
        struct writer *by    = &w[any(c, 2)];
        const char    *topic = any(c, 8) == 0 ? wanted[any(c, 6)] : "noise/x";
        uint64_t       lsn   = c->d.j.lsn + 1;
        if (has_gaps && by->next > 1 && any(c, 40) == 0) {
            store_gap(&c->d, by, by->next + 2);
        } else {
            uint32_t count = topic[0] == 't' ? 1 + any(c, 2) : 16;
            store(&c->d, write_batch(by, (struct writing){.topic = topic, .count = count}));
            for (uint32_t k = 0; k < count; k++)
                c->topic[lsn + k] = topic;
        }
        assert_true(c->d.j.lsn < MESSAGES_MAX);
    }
}

static void
open_crowd(struct crowd *c, uint64_t seed, size_t tail_bytes)
{
    memset(c, 0, sizeof *c);
    c->prng = (struct prng){seed};
    open_desk(&c->d, tail_bytes);
    c->d.page_max = 300;
}

static void
subscribe_all(struct crowd *c)
{
    for (uint32_t i = 0; i < SESSIONS; i++) {
        snprintf(c->filter[i], sizeof *c->filter,
                 i == DENSE ? "#"
                 : i % 2    ? "t/%u/#"
                            : "+/%u",
                 i / 2);
        c->s[i]    = subscribe(&c->d, c->filter[i], i + 1);
        c->next[i] = 1 + any(c, 200);
        session_start_lsn(&c->d.all, c->s[i], &c->d.j, c->next[i]);
    }
}

static void
assert_wanted(struct crowd *c, uint32_t i, const struct entry *e)
{
    uint64_t lsn = c->next[i];
    while (c->topic[lsn] && !filter_match(str_of(c->filter[i]), str_of(c->topic[lsn])))
        lsn++;
    assert_int_equal(e->lsn, lsn);
    assert_int_equal(e->gap_to == 0, c->topic[lsn] != NULL);
    if (e->gap_to == 0) {
        assert_true(str_eq(e->topic, str_of(c->topic[lsn])));
        assert_true(e->origin.n == 0 || e->origin.n == 9); /* host:3000 or gone:3000 */
        assert_true(e->body.n > 0 && e->lamport > 0);
    }
    c->next[i] = lsn + 1;
    c->got++;
}

/* What a turn of the broker does. */
static void
take_turn(struct crowd *c)
{
    struct read     r;
    struct session *s;
    sweep_gather_readers(&c->d.all);
    while ((s = sessions_next_read(&c->d.all, &c->d.j, &r))) {
        sessions_page(&c->d.all, pool_handle(s), page_of(&c->d, &r));
        c->reads++;
    }
    if (sweep_turn(&c->d.all, &c->d.j, c->now, &r)) {
        sweep_on_page(&c->d.all, any(c, 50) == 0 ? NULL : page_of(&c->d, &r));
        c->sweeps++;
    }
}

static bool
pull_all(struct crowd *c)
{
    bool is_done = true;
    for (uint32_t i = 0; i < SESSIONS; i++) {
        struct entry e;
        enum err     err = ERR_MORE;
        while (c->s[i] && (err = session_pull(&c->d.all, c->s[i], &c->d.j, &e)) == ERR_OK)
            assert_wanted(c, i, &e);
        is_done = is_done && err == ERR_MORE;
    }
    return is_done;
}

static void
end_crowd(struct crowd *c)
{
    for (uint32_t i = 0; i < SESSIONS; i++) {
        for (uint64_t lsn = c->next[i]; c->s[i] && lsn <= c->d.j.lsn; lsn++)
            assert_false(!c->topic[lsn] ||
                         filter_match(str_of(c->filter[i]), str_of(c->topic[lsn])));
        if (c->s[i])
            assert_cursor(&c->d, c->s[i], &c->d.j.visible);
    }
    assert_true(sweep_deadline(&c->d.all).ms == MONO_NEVER.ms);
    close_desk(&c->d);
}

/* Broken when a client that returns with many others misses a message or a gap, or gets one twice
 * or out of order. */
LONG_TEST(each_gets_what_it_wants);
static void
each_gets_what_it_wants(void **state)
{
    (void)state;
    uint32_t sweeps = 0;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct crowd *c = mem_new(sizeof *c);
        open_crowd(c, seed, seed % 2 ? 1 << 20 : 2048);
        write_log(c, 200, seed % 4 > 1);
        subscribe_all(c);
        for (uint32_t turns = 0; !pull_all(c); turns++) {
            assert_true(turns < 200);
            take_turn(c);
            uint32_t i = any(c, 20 * SESSIONS);
            if (i < SESSIONS && c->s[i]) { /* it leaves */
                session_close(&c->d.all, c->s[i]);
                c->s[i] = NULL;
            }
        }
        sweeps += c->sweeps;
        end_crowd(c);
        mem_free(c);
    }
    assert_true(sweeps > 200);
}

/* Broken when thousands of returning clients each cause a disk read of their own. */
static void
one_read_does_for_all(void **state)
{
    (void)state;
    struct crowd *c = mem_new(sizeof *c);
    open_crowd(c, 1, 64);
    write_log(c, 200, false);
    subscribe_all(c);
    while (!pull_all(c))
        take_turn(c);
    assert_true(c->sweeps > 0 && c->reads < 2 * SESSIONS);
    end_crowd(c);
    mem_free(c);
}

static struct session *
begin_lagging(struct crowd *c, const char *filter, uint64_t lsn)
{
    struct session *s = subscribe(&c->d, filter, 1);
    struct entry    e;
    session_start_lsn(&c->d.all, s, &c->d.j, lsn);
    assert_int_equal(session_pull(&c->d.all, s, &c->d.j, &e), ERR_BUSY);
    return s;
}

/* Broken if a client that reads one topic, or lags only a little, waits for a returning fleet. */
static void
others_do_not_wait_for_the_disk_sweep(void **state)
{
    (void)state;
    struct crowd *c = mem_new(sizeof *c);
    struct writer w = writer_of(7);
    struct read   r;
    open_crowd(c, 1, 100000);
    while (tail_at(&c->d.j.tail, 1) || c->d.j.lsn < 3000)
        store(&c->d, write_batch(&w, (struct writing){.topic = "noise/x", .count = 16}));
    for (uint32_t i = 0; i < SWEEP_READERS; i++)
        begin_lagging(c, "none/#", 1);
    struct session *exact = begin_lagging(c, "none", 1);
    sweep_gather_readers(&c->d.all);
    assert_ptr_equal(sessions_next_read(&c->d.all, &c->d.j, &r), exact);
    assert_true(sweep_turn(&c->d.all, &c->d.j, c->now, &r));

    struct session *recent =
        begin_lagging(c, "none/#", c->d.j.lsn - SWEEP_MISSED - SWEEP_LEFT - 64);
    for (int turns = 0; turns < 3; turns++)
        assert_false(sweep_turn(&c->d.all, &c->d.j, c->now, &r));
    assert_int_equal(session_pull(&c->d.all, recent, &c->d.j, &(struct entry){0}), ERR_MORE);
    close_desk(&c->d);
    mem_free(c);
}

/* Broken if each device of a broker that has stopped costs a read of the disk. */
static void
devices_with_one_position_need_no_reads_of_their_own(void **state)
{
    (void)state;
    struct crowd *c    = mem_new(sizeof *c);
    struct writer w    = writer_of(7);
    struct vector seen = {0};
    open_crowd(c, 1, 0);
    c->d.page_max = 0;
    for (uint32_t i = 0; i < 40; i++)
        store(&c->d, write_batch(&w, (struct writing){.topic = "noise/x", .count = 16}));
    store(&c->d, write_batch(&w, (struct writing){.topic = "t/0", .count = 1}));
    store(&c->d, write_batch(&w, (struct writing){.topic = "t/1", .count = 1}));
    for (uint64_t lsn = 1; lsn <= c->d.j.lsn; lsn++)
        c->topic[lsn] = lsn <= 640 ? "noise/x" : lsn == 641 ? "t/0" : "t/1";
    assert_int_equal(vector_raise(&seen, (struct mark){7, 20}), ERR_OK);
    for (uint32_t i = 0; i < SESSIONS; i++) {
        snprintf(c->filter[i], sizeof *c->filter, "t/%u/#", i % 2);
        c->s[i]    = subscribe(&c->d, c->filter[i], i + 1);
        c->next[i] = 21;
        assert_int_equal(session_start_at(&c->d.all, c->s[i], &c->d.j, &seen, 20), ERR_OK);
        for (; i + 1 >= SWEEP_READERS && !pull_all(c); c->now.ms++)
            take_turn(c);
    }
    assert_int_equal(c->got, SESSIONS);
    assert_int_equal(c->reads, SWEEP_READERS);
    vector_fini(&seen);
    end_crowd(c);
    mem_free(c);
}

/* Broken if a reader learns of other gaps in a crowd than it does alone. */
static void
erased_neighbours_are_one_gap(void **state)
{
    (void)state;
    struct crowd   *c = mem_new(sizeof *c);
    struct writer   w = writer_of(7);
    struct session *s[SWEEP_READERS];
    struct read     r;
    struct entry    e;
    open_crowd(c, 1, 0);
    store(&c->d, write_batch(&w, (struct writing){.topic = "t/0", .count = 4}));
    store(&c->d, write_batch(&w, (struct writing){.topic = "noise/x", .count = 1}));
    for (uint32_t i = 0; i < SWEEP_READERS; i++)
        s[i] = begin_lagging(c, "t/#", 1);
    sweep_gather_readers(&c->d.all);
    assert_true(sweep_turn(&c->d.all, &c->d.j, c->now, &r));
    struct page  *page   = page_of(&c->d, &r);
    struct entry *erased = (struct entry *)(void *)(page + 1);
    for (uint32_t i = 0; i < 3; i++)
        erased[i].gap_to = erased[i].mark.seq;
    sweep_on_page(&c->d.all, page);
    while (c->d.all.sweep.state != SWEEP_IDLE)
        assert_false(sweep_turn(&c->d.all, &c->d.j, c->now, &r));

    assert_int_equal(session_pull(&c->d.all, s[0], &c->d.j, &e), ERR_OK);
    assert_true(e.mark.seq == 1 && e.gap_to == 3);
    assert_int_equal(session_pull(&c->d.all, s[0], &c->d.j, &e), ERR_OK);
    assert_true(e.mark.seq == 4 && e.gap_to == 0);
    close_desk(&c->d);
    mem_free(c);
}

/* Broken when a message of megabytes is copied for thousands of clients. */
static void
long_messages_are_not_copied(void **state)
{
    enum { BYTES = 20000 };
    (void)state;
    struct crowd *c = mem_new(sizeof *c);
    struct writer w = writer_of(7);
    open_crowd(c, 1, 1 << 20);
    for (uint32_t i = 0; i < 80; i++)
        store(&c->d, write_batch(&w, (struct writing){.topic = "noise/x", .count = 16}));
    store(&c->d, write_batch(&w, (struct writing){.topic = "t/0", .body_n = BYTES}));
    for (uint64_t lsn = 1; lsn <= c->d.j.lsn; lsn++)
        c->topic[lsn] = lsn < c->d.j.lsn ? "noise/x" : "t/0";
    subscribe_all(c);
    while (!pull_all(c)) {
        take_turn(c);
        assert_true(c->d.all.sweep.bytes < BYTES);
    }
    end_crowd(c);
    mem_free(c);
}

/* Broken when hundreds of clients that want each message have a page of the log copied for each, or
 * a batch that is in memory. */
static void
what_is_found_has_a_limit(void **state)
{
    enum { CLIENTS = 900, COUNT = 192, BODY = 1000, LIMIT = 9 << 20 };
    (void)state;
    for (uint32_t in_memory = 0; in_memory < 2; in_memory++) {
        struct crowd   *c = mem_new(sizeof *c);
        struct session *s[CLIENTS];
        struct writer   w = writer_of(7);
        struct read     r;
        open_crowd(c, 1, 64);
        c->d.page_max = in_memory;
        store(&c->d, write_batch(&w, (struct writing){.topic = "t", .count = 1}));
        store(&c->d,
              write_batch(&w, (struct writing){.topic = "t", .count = COUNT, .body_n = BODY}));
        if (!in_memory)
            store(&c->d, write_batch(&w, (struct writing){.topic = "t", .count = 1}));
        for (uint32_t i = 0; i < CLIENTS; i++) {
            s[i] = subscribe(&c->d, "t", i + 1);
            session_start_lsn(&c->d.all, s[i], &c->d.j, 1);
            struct entry e;
            assert_int_not_equal(session_pull(&c->d.all, s[i], &c->d.j, &e), ERR_OK);
        }
        sweep_gather_readers(&c->d.all);
        assert_true(sweep_turn(&c->d.all, &c->d.j, c->now, &r));
        sweep_on_page(&c->d.all, page_of(&c->d, &r));
        if (in_memory)
            assert_false(sweep_turn(&c->d.all, &c->d.j, c->now, &r));
        size_t found = c->d.all.sweep.bytes;
        for (uint32_t i = 0; i < CLIENTS; i++)
            found += s[i]->page ? (size_t)s[i]->page->count * BODY : 0;
        assert_true(found > BODY * CLIENTS && found < LIMIT);
        while (mono_reached(c->now, sweep_deadline(&c->d.all)))
            assert_false(sweep_turn(&c->d.all, &c->d.j, c->now, &r));
        close_desk(&c->d);
        mem_free(c);
    }
}

/* Broken if sweeps take all of the processor while clients keep arriving, or one never begins. */
static void
a_sweep_is_followed_by_a_rest(void **state)
{
    (void)state;
    struct crowd       *c = mem_new(sizeof *c);
    const struct sweep *w = &c->d.all.sweep;
    struct entry        e;
    struct read         r;
    open_crowd(c, 1, 0);
    write_log(c, 40, false);
    for (uint32_t round = 0; round < 2; round++) {
        const struct mono ended = c->now;
        for (uint32_t i = 0; i < SWEEP_READERS; i++) {
            struct session *s = subscribe(&c->d, "none/#", 1);
            session_start_lsn(&c->d.all, s, &c->d.j, 1);
            assert_int_equal(session_pull(&c->d.all, s, &c->d.j, &e), ERR_BUSY);
        }
        sweep_gather_readers(&c->d.all);
        for (; !sweep_turn(&c->d.all, &c->d.j, c->now, &r); c->now.ms++)
            assert_int_equal(sweep_deadline(&c->d.all).ms, ended.ms + 80);
        assert_int_equal(c->now.ms, ended.ms + 80 * round);
        assert_true(sweep_deadline(&c->d.all).ms == MONO_NEVER.ms);
        c->now.ms += 10;
        while (w->state != SWEEP_IDLE) {
            if (w->state == SWEEP_READING)
                sweep_on_page(&c->d.all, page_of(&c->d, &r));
            sweep_turn(&c->d.all, &c->d.j, c->now, &r);
        }
    }
    close_desk(&c->d);
    mem_free(c);
}

static void
store_topic(struct crowd *c, struct writer *w, const char *topic, uint32_t count)
{
    store(&c->d, write_batch(w, (struct writing){.topic = topic, .count = count}));
}

/* Runs turns until the session has something other than BUSY. */
static enum err
pull_in_turns(struct crowd *c, struct session *s, struct entry *e)
{
    enum err err;
    for (int turns = 0; (err = session_pull(&c->d.all, s, &c->d.j, e)) == ERR_BUSY; turns++) {
        assert_true(turns < 100);
        c->now.ms += SWEEP_REST_MS_MAX;
        take_turn(c);
    }
    return err;
}

/* Broken if a member is not told of the messages that retention removes under the sweep, or if a
 * member that is further on is told of a gap or misses a message. */
static void
retention_during_a_sweep_becomes_a_gap(void **state)
{
    (void)state;
    struct crowd   *c = mem_new(sizeof *c);
    struct writer   w = writer_of(7);
    struct session *s[SWEEP_READERS];
    struct read     r;
    struct entry    e;
    open_crowd(c, 1, 0);
    store_topic(c, &w, "t/0", 4);
    store_topic(c, &w, "t/0", 1);
    store_topic(c, &w, "noise/x", 1);
    for (uint32_t i = 0; i < SWEEP_READERS; i++)
        s[i] = begin_lagging(c, "t/#", i == 0 ? 1 : 5);
    sweep_gather_readers(&c->d.all);
    assert_true(sweep_turn(&c->d.all, &c->d.j, c->now, &r));
    retain(&c->d, 4);
    r.lsn  = 5; /* the store begins at its oldest message, and names no gaps for a sweep */
    r.have = c->d.floors;
    sweep_on_page(&c->d.all, page_of(&c->d, &r));

    assert_int_equal(pull_in_turns(c, s[0], &e), ERR_OK);
    assert_true(e.mark.seq == 1 && e.gap_to == 4);
    for (uint32_t i = 0; i < SWEEP_READERS; i++) {
        assert_int_equal(pull_in_turns(c, s[i], &e), ERR_OK);
        assert_true(e.mark.seq == 5 && e.gap_to == 0);
        assert_int_equal(pull_in_turns(c, s[i], &e), ERR_MORE);
    }
    close_desk(&c->d);
    mem_free(c);
}

/* Broken if a session waits for ever because its position leaves the memory while it is queued for
 * the tail sweep. */
static void
a_member_that_falls_out_of_the_tail_reads_the_disk(void **state)
{
    (void)state;
    struct crowd *c = mem_new(sizeof *c);
    struct writer w = writer_of(7);
    struct entry  e;
    open_crowd(c, 1, 1 << 20);
    while (c->d.j.lsn < 2 * (SWEEP_MISSED + SWEEP_LEFT))
        store_topic(c, &w, "noise/x", 16);
    store_topic(c, &w, "t/0", 1);
    struct session *s = begin_lagging(c, "t/#", 1);
    tail_trim(&c->d.j.tail, 0);
    assert_int_equal(pull_in_turns(c, s, &e), ERR_OK);
    assert_int_equal(e.lsn, c->d.j.lsn);
    assert_true(c->reads > 0);
    close_desk(&c->d);
    mem_free(c);
}

/* Broken if a member gets a message once for each of its filters that match. */
static void
overlapping_filters_get_a_message_once(void **state)
{
    (void)state;
    const struct str filters[] = {STR("t/#"), STR("+/0")};
    struct crowd    *c         = mem_new(sizeof *c);
    struct writer    w         = writer_of(7);
    struct session  *s;
    struct entry     e;
    open_crowd(c, 1, 1 << 20);
    while (c->d.j.lsn < 2 * (SWEEP_MISSED + SWEEP_LEFT))
        store_topic(c, &w, "noise/x", 16);
    store_topic(c, &w, "t/0", 1);
    assert_int_equal(session_open(&c->d.all, filters, 2, 1, &s), ERR_OK);
    session_start_lsn(&c->d.all, s, &c->d.j, 1);
    assert_int_equal(session_pull(&c->d.all, s, &c->d.j, &e), ERR_BUSY);
    assert_int_equal(pull_in_turns(c, s, &e), ERR_OK);
    assert_int_equal(e.lsn, c->d.j.lsn);
    assert_int_equal(pull_in_turns(c, s, &e), ERR_MORE);
    close_desk(&c->d);
    mem_free(c);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_gets_what_it_wants),
        cmocka_unit_test(one_read_does_for_all),
        cmocka_unit_test(others_do_not_wait_for_the_disk_sweep),
        cmocka_unit_test(devices_with_one_position_need_no_reads_of_their_own),
        cmocka_unit_test(erased_neighbours_are_one_gap),
        cmocka_unit_test(long_messages_are_not_copied),
        cmocka_unit_test(what_is_found_has_a_limit),
        cmocka_unit_test(a_sweep_is_followed_by_a_rest),
        cmocka_unit_test(retention_during_a_sweep_becomes_a_gap),
        cmocka_unit_test(a_member_that_falls_out_of_the_tail_reads_the_disk),
        cmocka_unit_test(overlapping_filters_get_a_message_once),
    };
    return cmocka_run_group_tests_name("sweep", tests, NULL, NULL);
}
