/* What stays when retention has removed a message: newest messages, cleared topics and the ends of
 * sessions. */
#include "store/store.h"

#include "store/topics/store_list.h"
#include "tests/long_test.h"
#include "tests/store_kit.h"

#define HOUR_MS INT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)
#define START_MS INT64_C(1700000000000) /* the time in the kit's batches */

static struct disk   d;
static struct writer w;
static struct clocks clocks;
static int           warnings;

static int
open_store(void **state)
{
    (void)state;
    disk_open(&d, false);
    w      = kit_writer(5);
    clocks = (struct clocks){.wall = {START_MS}, .boot_ms = 1};
    return 0;
}

static int
close_store(void **state)
{
    (void)state;
    disk_close(&d);
    return 0;
}

static int64_t
now_ms(void)
{
    return store_time(d.s, &clocks).ms;
}

static struct batch *
seal_one(struct writer *by, const char *topic, const char *headers, const char *body)
{
    const struct msg m = {.topic = str_of(topic), .headers = str_of(headers), .body = str_of(body)};
    return kit_seal(by, &m, 1, NULL, 0);
}

static void
publish(const char *topic, const char *headers, const char *body)
{
    disk_put(&d, seal_one(&w, topic, headers, body), now_ms());
}

static void
commit_one(const struct commit *c)
{
    struct commit_result r;
    disk_commit(&d, c, 1, now_ms(), &r);
    assert_int_equal(r.err, ERR_OK);
}

/* Lets `ms` pass, and then runs retention and the housekeeping until they are done. */
static void
retain_after(int64_t ms, const struct retention *policy)
{
    clocks.wall.ms += ms;
    clocks.boot_ms += (uint64_t)ms;
    for (bool more = true; more;) {
        struct retained *r = disk_retain(&d, policy, now_ms());
        more               = r && r->more;
        retained_drop(r);
    }
    for (int i = 0; i < 6; i++)
        store_tend(d.s, false);
}

static void
add_name(void *ctx, struct str name, uint64_t count, uint64_t newest)
{
    (void)count;
    (void)newest;
    snprintf(strchr(ctx, '\0'), 32, "%.*s,", STR_ARG(name));
}

static void
expect_topics(const char *wanted)
{
    char     whole[256] = "", part[256] = "";
    uint32_t count = 0;
    store_topics(d.s, add_name, whole);
    assert_string_equal(whole, wanted);
    uint64_t number = store_queue_part(d.s, &(struct topics_part){.limit = 7});
    store_topics(d.s, add_name, part);
    assert_string_equal(part, wanted);
    for (const char *c = wanted; *c; c++)
        count += *c == ',';
    assert_int_equal(store_part(d.s, number)->total, count);
}

static void
count_warning(void *ctx, enum trace_level level, const char *line)
{
    (void)ctx;
    warnings += level == TRACE_WARN && strstr(line, "have outgrown the log");
}

/* Broken if abandoned topics take room from the log, or let it grow far beyond its limit, whether
 * their rows are tiny, waste half of each page, or have pages of their own. */
LONG_TEST(newest_messages_come_on_top_of_the_limit);
static void
newest_messages_come_on_top_of_the_limit(void **state)
{
    static const size_t    body_bytes[] = {10, 2100, 9000};
    const struct retention policy       = {.bytes = 512 << 10};
    trace_set_sink(count_warning, NULL);
    for (int i = 0; i < 3; i++) {
        warnings = 0;
        for (int round = 0; round < 20; round++) {
            uint32_t count = (uint32_t)(120000 / (body_bytes[i] + 120));
            disk_put(&d, kit_batch_with(&w, count, "reply/", body_bytes[i], NULL, 0), now_ms());
            retain_after(1000, &policy);
            assert_true(disk_number(&d, "SELECT count(*) FROM messages") >= count);
        }
        assert_in_range(warnings, 1, 4);
        for (int round = 0; round < 30; round++) {
            disk_put(&d, kit_batch_with(&w, 32, "orders", 900, NULL, 0), now_ms());
            retain_after(1000, &policy);
        }
        assert_in_range(disk_number(&d, "SELECT count(*) FROM messages"), 320, 768);
        disk_restart(&d); /* the estimates are gone; four orders fill a page */
        retain_after(1000, &policy);
        assert_in_range(disk_number(&d, "SELECT count(*) FROM messages"), 320, 512);
        close_store(state);
        open_store(state);
    }
}

/* Broken if a cleared topic stays in the lists, or if its tombstone goes with it. */
static void
a_cleared_topic_leaves_the_lists(void **state)
{
    const struct retention policy = {.age_ms = HOUR_MS};
    struct writer          away   = kit_writer(4);
    (void)state;
    publish("lamp", "retain: 1\n", "on");
    publish("lamp", "retain: 1\n", "");
    publish("door", "retain: 1\n", "");
    publish("door", "", "knock");
    retain_after(0, &policy);
    expect_topics("lamp,door,");
    retain_after(DAY_MS, &policy);
    expect_topics("door,");
    disk_restart(&d);
    retain_after(0, &policy);
    expect_topics("door,");
    disk_put(&d, seal_one(&away, "lamp", "retain: 1\n", "older"), now_ms());
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM retained"), 0);
    expect_topics("lamp,door,");
    retain_after(DAY_MS, &policy);
    expect_topics("door,");
}

static const struct retention two_days = {
    .age_ms = HOUR_MS, .topic_ms = 2 * DAY_MS, .retire_ms = 14 * DAY_MS};

static void
pass_busy_hours(int hours)
{
    for (int i = 0; i < hours; i += 3) {
        publish("busy", "", "x");
        retain_after(3 * HOUR_MS, &two_days);
    }
}

/* Broken if topic-retention ends a topic early or never, or takes a retained message. */
static void
silent_topics_end(void **state)
{
    struct writer peer = kit_writer(4);
    struct commit told = {.kind = COMMIT_LATEST, .batch = seal_one(&peer, "told", "", "x")};
    (void)state;
    publish("busy", "", "x");
    publish("reply", "", "x");
    publish("lamp", "retain: 1\n", "on");
    publish("cleared", "retain: 1\n", "");
    commit_one(&told);
    blob_drop(told.batch);
    pass_busy_hours(45);
    expect_topics("busy,reply,lamp,told,");
    disk_restart(&d);
    pass_busy_hours(9);
    expect_topics("busy,lamp,");
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM kept"), 3);
    pass_busy_hours(11 * 24);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM standing"), 2);
    pass_busy_hours(2 * 24);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM standing"), 1);
    disk_restart(&d);
    publish("reply", "", "x");
    expect_topics("busy,lamp,reply,");
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM topics"), 5);
}

/* Broken if setting the clock, in either direction, or a failed write ends a topic. */
static void
only_real_time_ends_a_topic(void **state)
{
    struct retained *r;
    (void)state;
    kit_quiet();
    publish("reply", "", "x");
    clocks.wall.ms -= 100 * DAY_MS;
    retain_after(2 * HOUR_MS, &two_days);
    retain_after(4 * HOUR_MS, &two_days);
    clocks.wall.ms += 1000 * DAY_MS;
    retain_after(DAY_MS, &two_days);
    expect_topics("reply,");
    disk_fails(&d, true);
    assert_int_not_equal(store_retain(d.s, &two_days, (struct wall){now_ms() + DAY_MS}, &r),
                         ERR_OK);
    disk_fails(&d, false);
    retain_after(0, &two_days);
    expect_topics("reply,");
    retain_after(DAY_MS, &two_days);
    expect_topics("");
}

/* Broken if the ends of sessions pile up, go early or come back from a peer, or if a current
 * session or the end of a user goes with them. */
static void
ends_of_sessions_are_forgotten(void **state)
{
    enum { ENDS = 800 };
    static char            line[ENDS][40];
    static struct msg      m[ENDS];
    const struct retention policy = {.age_ms = HOUR_MS, .session_end_ms = 7 * DAY_MS};
    (void)state;
    for (int client = 0; client < 3; client++) {
        for (int i = 0; i < ENDS; i++) {
            snprintf(line[i], sizeof line[i], RECORD_ENDS_LINE "mqtt/%d/%d\n", client, i);
            m[i] = (struct msg){.topic = STR(RECORD_TOPIC), .headers = str_of(line[i])};
        }
        disk_put(&d, kit_seal(&w, m, ENDS, NULL, 0), now_ms());
    }
    publish(RECORD_TOPIC, RECORD_LINE "mqtt/1/a\n", "{}");
    publish(RECORD_TOPIC, RECORD_ENDS_LINE "user/1\n", "");
    retain_after(DAY_MS, &policy);
    retain_after(5 * DAY_MS, &policy);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM promises"), 3 * ENDS + 2);
    retain_after(2 * DAY_MS, &policy);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM promises"), 2);

    const struct record      row[] = {{.key = STR("mqtt/0/0"), .ended = true, .mark = {5, 1}},
                                      {.key = STR("mqtt/9/9"), .ended = true, .mark = {6, 1}}};
    const struct record_span all   = {0};
    const struct record_set  set   = {.span = &all, .spans = 1, .row = row, .rows = 2};
    struct commit            c     = {.kind = COMMIT_RECORDS, .records = record_set_copy(&set)};
    commit_one(&c);
    blob_drop(c.records);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM promises"), 3);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM promises WHERE key = 'mqtt/9/9'"), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_store, close_store)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(newest_messages_come_on_top_of_the_limit),
        TEST(a_cleared_topic_leaves_the_lists),
        TEST(silent_topics_end),
        TEST(only_real_time_ends_a_topic),
        TEST(ends_of_sessions_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
