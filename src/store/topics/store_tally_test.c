/* Rows of many topics are written with the commits, and a start finds the right counts at every
 * moment.  load_state() is what a start after kill -9 does. */
#include "store/store_private.h"

#include "tests/long_test.h"
#include "tests/store_kit.h"

enum { TOPICS = 1000, BATCH = 100, NAME_BYTES = 24 };

static const char ranges[] = "SELECT count(*) FROM meta WHERE name GLOB 'topics_range/*'";

struct lab {
    struct disk   d;
    struct writer w;
    int64_t       now;
    uint64_t      random, replies;
    uint32_t      topics;
};

static void
lab_fixture(struct lab *l, uint64_t seed)
{
    *l = (struct lab){.w = kit_writer(5), .now = 1000, .random = seed, .topics = TOPICS};
    disk_open(&l->d, false);
}

static uint32_t
draw_below(struct lab *l, uint32_t n)
{
    l->random = l->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(l->random >> 33) % n;
}

/* To so many topics in a row; every `reply_every`th message has a new topic, and expires. */
static struct batch *
make_batch(struct lab *l, uint32_t first, uint32_t count, uint32_t reply_every)
{
    struct msg m[BATCH];
    char       name[BATCH][NAME_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        bool is_reply = reply_every > 0 && i % reply_every == 0;
        if (is_reply)
            snprintf(name[i], NAME_BYTES, "reply/%u", (unsigned)l->replies++);
        else
            snprintf(name[i], NAME_BYTES, "t/%u", (first + i) % l->topics);
        m[i] = (struct msg){.topic   = str_of(name[i]),
                            .headers = str_of(is_reply ? "meta-message-expiry: 1\n" : ""),
                            .body    = STR("x")};
    }
    return kit_seal(&l->w, m, count, NULL, 0);
}

/* The broker is tended, and is never quiet. */
static void
tend_busily(struct lab *l, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        l->d.s->lsn_tended = 0;
        store_tend(l->d.s, false);
    }
}

/* Each topic gets one message, and a tally writes its first range. */
static void
begin_tally(struct lab *l)
{
    for (uint32_t first = 0; first < TOPICS; first += BATCH)
        disk_put(&l->d, make_batch(l, first, BATCH, 0), l->now);
    tend_busily(l, 5);
    assert_int_equal(disk_number(&l->d, "SELECT sum(count) FROM topics"), 0);
    disk_put(&l->d, make_batch(l, 0, 1, 0), l->now);
    assert_int_equal(disk_number(&l->d, ranges), 1);
}

static void
assert_counts(struct lab *l)
{
    const struct topics *t = &l->d.s->topics;
    sqlite3_stmt        *q = NULL;
    enum err             e =
        sql_prepare(l->d.s->db, "SELECT topic, count(*), max(lsn) FROM messages GROUP BY 1", &q);
    uint64_t left = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        assert_true(!t->at[i] || t->at[i]->count >= t->at[i]->removed);
        left += t->at[i] ? t->at[i]->count - t->at[i]->removed : 0;
    }
    while (sql_next(l->d.s->db, q, &e)) {
        const struct topic *topic = t->at[sql_u64(q, 0) - 1];
        CHECK(topic);
        assert_int_equal(topic->count - topic->removed, sql_u64(q, 1));
        assert_int_equal(topic->lsn, sql_u64(q, 2));
        left -= sql_u64(q, 1);
    }
    sqlite3_finalize(q);
    assert_int_equal(e, ERR_OK);
    assert_int_equal(left, 0);
}

static void
no_commit_writes_all_rows(void **state)
{
    /* Broken if publishes wait every few seconds until the rows of all topics are written. */
    (void)state;
    struct lab l;
    lab_fixture(&l, 1);
    begin_tally(&l);
    for (int64_t range = 1; range * RANGE_TOPICS < TOPICS; range++) {
        assert_int_equal(disk_number(&l.d, "SELECT count(*) FROM topics WHERE count > 0"),
                         range * RANGE_TOPICS);
        assert_int_equal(l.d.s->topics.lsn, 0);
        disk_put(&l.d, make_batch(&l, 0, 1, 0), l.now);
    }
    assert_int_equal(disk_number(&l.d, "SELECT count(*) FROM topics WHERE count > 0"), TOPICS);
    assert_int_equal(disk_number(&l.d, "SELECT value FROM meta WHERE name = 'topics_lsn'"), TOPICS);
    disk_close(&l.d);
}

/* The seconds until rows are written, after so many messages to 20,000 topics. */
static int
count_seconds_to_write(uint32_t messages, bool stays_busy)
{
    struct lab l;
    int        seconds = 0;
    lab_fixture(&l, 1);
    l.topics = 20000;
    for (uint32_t first = 0; first < messages; first += BATCH)
        disk_put(&l.d, make_batch(&l, first, BATCH, 0), l.now);
    for (; seconds < 60 && !l.d.s->topics.tally.is_running && l.d.s->topics.lsn == 0; seconds++)
        if (stays_busy)
            tend_busily(&l, 1);
        else
            store_tend(l.d.s, false);
    disk_close(&l.d);
    return seconds;
}

static void
heavy_load_puts_the_rows_of_many_topics_off(void **state)
{
    /* Broken if a busy broker rewrites all rows every 5 s, or if a calmer one waits longer. */
    (void)state;
    assert_int_equal(count_seconds_to_write(30000, true), 7);
    assert_int_equal(count_seconds_to_write(20000, true), 5);
    assert_int_equal(count_seconds_to_write(30000, false), 5);
}

static void
a_stop_or_a_quiet_second_leaves_no_ranges(void **state)
{
    /* Broken if a tally waits for ever for the next message, or if an older release finds wrong
     * counts. */
    (void)state;
    for (int stops = 0; stops < 2; stops++) {
        struct lab l;
        lab_fixture(&l, 1);
        begin_tally(&l);
        if (stops)
            disk_restart(&l.d);
        else
            assert_true(!store_tend(l.d.s, true) && store_tend(l.d.s, true));
        assert_int_equal(disk_number(&l.d, ranges), 0);
        assert_int_equal(disk_number(&l.d, "SELECT sum(count) FROM topics"), TOPICS + 1);
        disk_close(&l.d);
    }
}

static void
damaged_ranges_are_left_out(void **state)
{
    /* Broken if a bad row of meta keeps the broker from starting, or hides messages from a count.
     */
    (void)state;
    struct lab l;
    lab_fixture(&l, 1);
    begin_tally(&l);
    disk_execute(
        &l.d, "INSERT INTO meta VALUES ('topics_range/1', x'ffff7f01'), ('topics_range/2', x'80'),"
              " ('topics_range/3', NULL), ('topics_range/-1', x'0101'), "
              "('topics_range/99999999999', x'0101')");
    assert_int_equal(load_state(l.d.s), ERR_OK);
    assert_counts(&l);
    disk_restart(&l.d);
    assert_int_equal(disk_number(&l.d, ranges), 0);
    disk_close(&l.d);
}

/* Only the digest of a message has come, and then a tally has begun.  Returns the whole message. */
static struct batch *
bare_fixture(struct lab *l, struct str topic)
{
    const struct msg m = {.topic = topic, .body = STR("x")};
    struct writer    w = kit_writer(7), again = w;
    struct batch    *whole = kit_seal(&again, &m, 1, NULL, 0);
    const struct msg bare  = {.flags = MSG_DIGEST_ONLY, .digest = whole->msg->digest};
    lab_fixture(l, 1);
    disk_put(&l->d, kit_seal(&w, &bare, 1, NULL, 0), l->now);
    begin_tally(l);
    return whole;
}

static void
commit_repair(struct lab *l, struct batch *whole)
{
    struct commit_result result;
    disk_commit(&l->d, &(struct commit){.kind = COMMIT_REPAIR, .batch = whole}, 1, l->now, &result);
    blob_drop(whole);
}

static void
a_message_that_is_fetched_counts_once(void **state)
{
    /* Broken if a crash loses the count of a message whose digest arrived before its range was
     * written, and whose text arrived afterwards. */
    (void)state;
    struct lab    l;
    struct batch *whole = bare_fixture(&l, STR("t/0"));
    commit_repair(&l, whole);
    assert_int_equal(load_state(l.d.s), ERR_OK);
    assert_int_equal(l.d.s->topics.at[0]->count, 3);
    disk_close(&l.d);
}

static void
a_message_that_is_fetched_behind_a_tally_counts(void **state)
{
    /* Broken if topics_lsn passes a message whose topic the tally has not written. */
    (void)state;
    struct lab    l;
    struct batch *whole = bare_fixture(&l, STR("new"));
    disk_put(&l.d, make_batch(&l, 0, BATCH, 1), l.now); /* the next id is beyond the tally */
    commit_repair(&l, whole);
    while (l.d.s->topics.tally.is_running)
        disk_put(&l.d, make_batch(&l, 0, 1, 0), l.now);
    assert_int_equal(load_state(l.d.s), ERR_OK);
    assert_counts(&l);
    disk_close(&l.d);
}

/* A commit, with a step of retention before it, within it, or none. */
static void
publish_at_random(struct lab *l, const struct retention *policy)
{
    uint32_t             first = draw_below(l, TOPICS), count = 1 + draw_below(l, BATCH);
    struct commit        c = {.kind = COMMIT_BATCH, .batch = make_batch(l, first, count, 20)};
    struct commit_result result;
    struct retained     *r    = NULL;
    uint32_t             kind = draw_below(l, 4);
    if (kind == 0)
        r = disk_retain(&l->d, policy, l->now);
    if (kind == 1)
        store_commit_retain(l->d.s, &c, 1, (struct wall){l->now}, &result, policy, &r);
    else
        disk_commit(&l->d, &c, 1, l->now, &result);
    assert_int_equal(result.err, ERR_OK);
    retained_drop(r);
    blob_drop(c.batch);
}

LONG_TEST(a_start_finds_the_counts_at_any_moment);
static void
a_start_finds_the_counts_at_any_moment(void **state)
{
    /* Broken if a crash makes a message or a removal count twice or not at all, or if a broker that
     * is never quiet keeps the ids of topics that are gone. */
    (void)state;
    static const uint64_t ages_ms[] = {25000, 6000, 6000, 1500}; /* the last overtakes tallies */
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct retention policy = {.age_ms = ages_ms[seed - 1]};
        struct lab       l;
        uint32_t         crashes_in_tallies = 0;
        lab_fixture(&l, seed);
        for (int i = 0; i < 1500; i++) {
            l.now += 100;
            publish_at_random(&l, &policy);
            tend_busily(&l, draw_below(&l, seed == 1 ? 20 : 2) == 0);
            if (draw_below(&l, l.d.s->topics.tally.is_running ? 12 : 40) > 0)
                continue;
            crashes_in_tallies += l.d.s->topics.tally.is_running;
            assert_counts(&l);
            assert_int_equal(load_state(l.d.s), ERR_OK);
            assert_counts(&l);
        }
        assert_true(crashes_in_tallies > 0);
        for (int i = 0; i < 200; i++) {
            l.now += 200;
            disk_put(&l.d, make_batch(&l, (uint32_t)i * BATCH, BATCH, 0), l.now);
            retained_drop(disk_retain(&l.d, &policy, l.now));
            tend_busily(&l, 1);
        }
        assert_int_equal(l.d.s->topics.count - l.d.s->topics.free_count, TOPICS);
        disk_close(&l.d);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_commit_writes_all_rows),
        cmocka_unit_test(heavy_load_puts_the_rows_of_many_topics_off),
        cmocka_unit_test(a_stop_or_a_quiet_second_leaves_no_ranges),
        cmocka_unit_test(damaged_ranges_are_left_out),
        cmocka_unit_test(a_message_that_is_fetched_counts_once),
        cmocka_unit_test(a_message_that_is_fetched_behind_a_tally_counts),
        cmocka_unit_test(a_start_finds_the_counts_at_any_moment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
