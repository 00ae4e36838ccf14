/* Topics that disappear because their last message has expired, such as those of replies. */
#include "store/store.h"

#include "tests/store_kit.h"

static const struct retention second = {.age_ms = 1000};

static void
put(struct disk *d, struct writer *w, const char *topic, const char *headers, int64_t received)
{
    const struct msg m = {.topic = str_of(topic), .headers = str_of(headers), .body = STR("x")};
    disk_put(d, kit_seal(w, &m, 1, NULL, 0), received);
}

/* What is too old goes, and rows of topics are written. */
static void
expire(struct disk *d, int64_t now)
{
    for (bool more = true; more;) {
        struct retained *r = disk_retain(d, &second, now);
        more               = r && r->more;
        retained_drop(r);
    }
    for (int i = 0; i < 6; i++)
        store_tend(d->s, true);
}

static void
show_topic(void *ctx, struct str name, uint64_t count, uint64_t newest)
{
    char  *text = ctx;
    size_t n    = strlen(text);
    (void)newest;
    snprintf(text + n, 256 - n, "%.*s %d,", STR_ARG(name), (int)count);
}

static void
topics_are(struct disk *d, const char *wanted)
{
    char text[256] = "";
    store_topics(d->s, show_topic, text);
    assert_string_equal(text, wanted);
}

static enum err
latest(struct disk *d, const char *topic)
{
    struct page *p = NULL;
    enum err     e = store_latest(d->s, str_of(topic), &p);
    page_drop(p);
    return e;
}

/* Broken if a broker keeps every reply topic for ever, or if retention drops a newest message that
 * has not expired. */
static void
a_topic_ends_with_an_expired_message(void **state)
{
    struct disk   d;
    struct writer w = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    put(&d, &w, "reply/1", "meta-message-expiry: 1\n", 1000);
    put(&d, &w, "state", "", 1000);
    put(&d, &w, "reply/2", "content-type: a/b\nmeta-message-expiry: 2\n", 1000);
    put(&d, &w, "slow", "meta-message-expiry: 3600\n", 1000);
    put(&d, &w, "lamp", "meta-message-expiry: 1\nretain: 1\n", 1000);
    expire(&d, 5000);
    for (int round = 0; round < 2; round++) {
        topics_are(&d, "state 0,slow 0,lamp 0,");
        assert_int_equal(latest(&d, "reply/1"), ERR_NOTFOUND);
        assert_int_equal(latest(&d, "state"), ERR_OK);
        assert_int_equal(latest(&d, "slow"), ERR_OK);
        assert_int_equal(disk_number(&d, "SELECT count(*) FROM topics"), 5);
        disk_restart(&d);
    }
    for (int i = 0; i < 3; i++) /* two get the places that are free */
        put(&d, &w, i == 0 ? "reply/3" : i == 1 ? "reply/1" : "reply/5", "", 6000);
    for (int round = 0; round < 2; round++) {
        topics_are(&d, "reply/1 1,state 0,reply/3 1,slow 0,lamp 0,reply/5 1,");
        assert_int_equal(latest(&d, "reply/1"), ERR_OK);
        assert_int_equal(disk_number(&d, "SELECT count(*) FROM topics"), 6);
        disk_restart(&d);
    }
    disk_close(&d);
}

/* Broken if the expiry of an old message ends a topic that has newer ones. */
static void
a_topic_with_messages_stays(void **state)
{
    struct disk   d;
    struct writer w = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    put(&d, &w, "t", "", 1000);
    put(&d, &w, "t", "meta-message-expiry: 1\n", 1000);
    put(&d, &w, "t", "meta-message-expiry: 1\n", 4500);
    expire(&d, 5000);
    topics_are(&d, "t 1,");
    assert_int_equal(latest(&d, "t"), ERR_OK);
    expire(&d, 5600); /* it came 1.1 s ago */
    topics_are(&d, "");
    put(&d, &w, "t", "", 6000);
    topics_are(&d, "t 1,");
    assert_int_equal(latest(&d, "t"), ERR_OK);
    disk_close(&d);
}

static bool
is_reply(const void *ctx, struct str topic)
{
    (void)ctx;
    return str_starts(topic, STR("reply/"));
}

/* How many messages a subscription finds, by a pattern or by a name. */
static int
found(struct disk *d, const void *filters, const char *name, uint64_t from, uint64_t last)
{
    struct str   literal = str_of(name ? name : "");
    struct read  read    = {.lsn           = from,
                            .lsn_last      = last,
                            .want          = is_reply,
                            .want_ctx      = filters,
                            .literal       = name ? &literal : NULL,
                            .literal_count = name ? 1 : 0,
                            .bytes_max     = 1 << 20};
    struct page *p       = disk_read(d, &read);
    int          n       = (int)p->count;
    page_drop(p);
    return n;
}

/* Broken if a subscriber misses a topic's messages because its filter did not match the previous
 * topic with that id, or if the index leads it to the previous topic's messages. */
static void
readers_tell_topics_from_those_before(void **state)
{
    struct disk   d;
    struct writer w       = kit_writer(5);
    void         *filters = blob_new(8);
    (void)state;
    disk_open(&d, false);
    put(&d, &w, "other", "meta-message-expiry: 1\n", 1000);
    uint64_t last = 1;
    for (int i = 0; i < 5; i++) { /* a part of the log has its index */
        disk_put(&d, kit_batch(&w, BATCH_MESSAGES_MAX, "t"), 100000);
        last += BATCH_MESSAGES_MAX;
    }
    assert_int_equal(found(&d, filters, NULL, 1, last), 0);
    expire(&d, 50000);
    topics_are(&d, "t 5120,");
    put(&d, &w, "reply/1", "", 100000);
    last++;
    assert_int_equal(disk_number(&d, "SELECT id FROM topics WHERE name = 'reply/1'"), 1);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(found(&d, filters, NULL, last, last), 1);
        assert_int_equal(found(&d, filters, "reply/1", 2, last), 1);
        assert_int_equal(found(&d, filters, "other", 2, last), 0);
        disk_restart(&d);
    }
    disk_close(&d);
    blob_drop(filters);
}

/* Broken if a full disk loses a free id, or gives one id to two topics. */
static void
a_place_survives_a_full_disk(void **state)
{
    struct disk   d;
    struct writer w = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    put(&d, &w, "reply/1", "meta-message-expiry: 1\n", 1000);
    put(&d, &w, "t", "", 1000);
    expire(&d, 5000);
    struct writer        before = w;
    const struct msg     m      = {.topic = STR("reply/2"), .body = STR("x")};
    struct commit        c[]    = {{.kind = COMMIT_BATCH, .batch = kit_seal(&w, &m, 1, NULL, 0)},
                                   {.kind = COMMIT_PROBE}};
    struct commit_result r;
    kit_quiet();
    kit_writes_left = 0;
    disk_commit(&d, &c[0], 1, 6000, &r);
    assert_int_not_equal(r.err, ERR_OK);
    kit_writes_left = -1;
    disk_commit(&d, &c[1], 1, 6000, &r);
    assert_int_equal(r.err, ERR_OK);
    blob_drop(c[0].batch);
    topics_are(&d, "t 0,");
    w = before;
    put(&d, &w, "reply/3", "", 6000);
    put(&d, &w, "reply/4", "", 6000);
    for (int round = 0; round < 2; round++) {
        topics_are(&d, "reply/3 1,t 0,reply/4 1,");
        disk_restart(&d);
    }
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_topic_ends_with_an_expired_message),
        cmocka_unit_test(a_topic_with_messages_stays),
        cmocka_unit_test(readers_tell_topics_from_those_before),
        cmocka_unit_test(a_place_survives_a_full_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
