/* The store finds its digest-only messages, and does so cheaply. */
#include "core/types/types_replaced.h"
#include "core/types/types_retained.h"
#include "store/read/store_reader.h"
#include "tests/store_kit.h"

enum { BATCH = 512, BATCHES = 40, ROWS = BATCH * BATCHES, PAGE = 3 };

/* At these seqs, which are their lsns too; one was replaced, and two lie side by side. */
static const uint64_t bare[] = {1, 5000, 5001, 9000, 16000, ROWS};
enum { BARES = sizeof bare / sizeof *bare, REPLACED = 12000 };

static bool
is_bare(uint64_t seq)
{
    for (uint32_t i = 0; i < BARES; i++)
        if (bare[i] == seq)
            return true;
    return false;
}

static void
fill(struct disk *d, bool has_bare)
{
    static struct msg msg[BATCH];
    struct writer     w = kit_writer(7);
    while (w.next <= ROWS) {
        for (uint32_t i = 0; i < BATCH; i++) {
            uint64_t seq = w.next + i;
            msg[i]       = (struct msg){.topic = STR("t"), .body = STR("body")};
            if (seq == REPLACED)
                msg[i] = (struct msg){.flags = MSG_DIGEST_ONLY | MSG_REPLACED, .digest = {{1}}};
            if (has_bare && is_bare(seq))
                msg[i] = (struct msg){.flags = MSG_DIGEST_ONLY, .digest = {{2}}};
        }
        disk_put(d, kit_seal(&w, msg, BATCH, NULL, 0), 1);
    }
}

/* Page by page; how many pages that took. */
static uint32_t
find_all(struct disk *d)
{
    struct read read = {
        .start = READ_BARE, .lsn = 1, .lsn_last = ROWS, .bytes_max = 1, .count_max = PAGE};
    uint32_t found = 0, pages = 0;
    for (; read.lsn <= ROWS; pages++) {
        struct page *p = disk_read(d, &read);
        assert_true(p->lsn_next > read.lsn && p->count <= PAGE);
        for (uint32_t i = 0; i < p->count; i++, found++) {
            assert_int_equal(p->entry[i].mark.stream, 7);
            assert_int_equal(p->entry[i].mark.seq, bare[found]);
            assert_int_equal(p->entry[i].lsn, bare[found]);
        }
        read.lsn = p->lsn_next;
        page_drop(p);
    }
    assert_int_equal(found, BARES);
    return pages;
}

/* Broken when an upgraded broker overlooks a message that it lacks, takes a replaced one for it, or
 * finds one for ever. */
static void
each_is_found_once(void **state)
{
    (void)state;
    for (int in_memory = 0; in_memory < 2; in_memory++) {
        struct disk d;
        disk_open(&d, in_memory);
        assert_int_equal(d.found->bare_from, 0);
        fill(&d, true);
        disk_restart(&d);
        assert_int_equal(d.found->bare_from, 1);
        assert_in_range(find_all(&d), 2, 3);
        if (!in_memory) { /* as a file of an older schema is */
            disk_execute(&d, "UPDATE segments SET hash = NULL, marks = NULL, buckets = 0");
            disk_restart(&d);
            assert_int_equal(d.found->bare_from, 1);
            assert_in_range(find_all(&d), 2, 3);
        }
        disk_close(&d);
    }
}

/* Broken when each start looks through all of a log that lacks nothing. */
static void
a_whole_log_is_not_looked_through(void **state)
{
    struct disk d;
    struct read read = {
        .start = READ_BARE, .lsn = 1, .lsn_last = ROWS, .bytes_max = 1, .count_max = PAGE};
    (void)state;
    disk_open(&d, false);
    fill(&d, false);
    struct page *p = disk_read(&d, &read);
    assert_true(p->count == 0 && p->lsn_next == ROWS + 1);
    assert_in_range(d.r->work, 1, 2 * ROWS / 4); /* the segment of the replaced one, and the end */
    page_drop(p);
    disk_close(&d);
}

static void
commit_one(struct disk *d, struct commit c)
{
    struct commit_result r;
    disk_commit(d, &c, 1, 2, &r);
    assert_int_equal(r.err, ERR_OK);
}

/* Broken when each start looks for digests in a log of which core has said that it lacks nothing;
 * or none looks for what came since, or for what a repair left so. */
static void
a_start_looks_for_what_came_since(void **state)
{
    (void)state;
    for (int in_memory = 0; in_memory < 2; in_memory++) {
        struct disk      d;
        struct writer    w = kit_writer(8), again = w;
        const struct msg digest = {.flags = MSG_DIGEST_ONLY, .digest = {{2}}};
        disk_open(&d, in_memory);
        disk_put(&d, kit_seal(&w, &digest, 1, NULL, 0), 1);
        fill(&d, true);
        disk_restart(&d);
        assert_int_equal(d.found->bare_from, 1);
        commit_one(&d, (struct commit){.kind = COMMIT_WHOLE, .lsn = ROWS + 1});
        disk_restart(&d);
        assert_int_equal(d.found->bare_from, 0);
        disk_put(&d, kit_seal(&w, &digest, 1, NULL, 0), 1);
        disk_restart(&d);
        assert_int_equal(d.found->bare_from, ROWS + 2);
        if (!in_memory) {
            struct batch *b = kit_seal(&again, &digest, 1, NULL, 0);
            disk_execute(&d, "UPDATE messages SET digest = zeroblob(16) WHERE lsn = 1");
            commit_one(&d, (struct commit){.kind = COMMIT_REPAIR, .batch = b});
            blob_drop(b);
            disk_restart(&d);
            assert_int_equal(d.found->bare_from, 1);
            disk_execute(&d, "UPDATE meta SET value = 1 << 40 WHERE name = 'whole'");
            disk_restart(&d);
            assert_int_equal(d.found->bare_from, 1); /* that cannot be */
        }
        disk_close(&d);
    }
}

/* Broken when a broker that learns that a message was replaced forgets it: each page would name
 * that message as damaged, until the whole file is taken for broken. */
static void
what_a_peer_says_is_replaced_is_looked_for_no_more(void **state)
{
    (void)state;
    for (int in_memory = 0; in_memory < 2; in_memory++) {
        struct disk          d;
        struct writer        w = kit_writer(7), again = w;
        struct msg           msg[] = {{.topic = STR("t"), .body = STR("body")},
                                      {.flags = MSG_DIGEST_ONLY, .digest = {{2}}}};
        struct read          read  = {.lsn = 1, .lsn_last = 2, .bytes_max = 1000, .count_max = 9};
        struct commit_result r;
        disk_open(&d, in_memory);
        disk_put(&d, kit_seal(&w, msg, 2, NULL, 0), 1);
        msg[1].flags |= MSG_REPLACED;
        struct commit c = {.kind = COMMIT_REPAIR, .batch = kit_seal(&again, msg, 2, NULL, 0)};
        disk_commit(&d, &c, 1, 2, &r);
        assert_int_equal(r.err, ERR_OK);
        blob_drop(c.batch);
        for (int batches = 0; batches < 2; batches++) {
            read.batches   = batches;
            struct page *p = disk_read(&d, &read);
            assert_int_equal(p->damage_count, 0);
            assert_int_equal(p->count, batches ? 1 : 2); /* the second: a gap */
            assert_true(batches ? p->batch[0]->msg[1].flags == (MSG_DIGEST_ONLY | MSG_REPLACED)
                                : p->entry[1].gap_to == 2);
            page_drop(p);
        }
        read           = (struct read){.start = READ_BARE, .lsn = 1, .lsn_last = 2, .count_max = 9};
        struct page *p = disk_read(&d, &read);
        assert_int_equal(p->count, 0);
        page_drop(p);
        disk_close(&d);
    }
}

/* Broken when an upgrade looks like a failing disk, or a failing disk like an upgrade. */
static void
what_came_bare_is_told_from_damage(void **state)
{
    static const struct {
        const char *wound;
        bool        is_bare;
    } row[] = {
        {"UPDATE messages SET flags = 0 WHERE 0", true},
        {"UPDATE messages SET flags = 1 WHERE lsn = 1", false},
        {"UPDATE messages SET body = 'x' WHERE lsn = 1", false},
        {"UPDATE messages SET topic = NULL WHERE lsn = 1", false},
        {"UPDATE messages SET seq = 9 WHERE lsn = 2", false},
    };
    (void)state;
    for (uint32_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct disk   d;
        struct writer w     = kit_writer(7);
        struct msg    msg[] = {{.topic = STR("t"), .body = STR("body")},
                               {.flags = MSG_DIGEST_ONLY, .digest = {{2}}}};
        struct read   read  = {.lsn = 1, .lsn_last = 2, .bytes_max = 1000, .count_max = 9};
        disk_open(&d, false);
        disk_put(&d, kit_seal(&w, msg, 2, NULL, 0), 1);
        disk_execute(&d, row[i].wound);
        for (int batches = 0; batches < 2; batches++) {
            read.batches   = batches;
            struct page *p = disk_read(&d, &read);
            assert_int_equal(p->damage_count, 1);
            assert_int_equal(p->damage->is_bare, row[i].is_bare);
            page_drop(p);
        }
        disk_close(&d);
    }
}

static void
count_pictures(void *ctx, struct str name, uint64_t count, uint64_t lsn)
{
    if (str_eq(name, STR("picture")) && count == 1 && lsn == 1)
        ++*(uint32_t *)ctx;
}

static bool
is_picture(const void *ctx, struct str topic)
{
    (void)ctx;
    return str_eq(topic, STR("picture"));
}

/* Broken when each message that is fetched takes the index of its segment away, or makes publishes
 * wait until all topics are read anew; or when it is not found, or counted only until a restart. */
static void
what_is_fetched_costs_no_more_than_itself(void **state)
{
    enum { MARKED = 1000000 };
    const struct msg picture = {
        .topic = STR("picture"), .headers = STR(RETAIN_HEADER), .body = STR("...")};
    struct str    name = picture.topic;
    struct disk   d;
    struct writer w = kit_writer(7), again = w;
    (void)state;
    for (int with_counts = 0; with_counts < 2; with_counts++) {
        disk_open(&d, false);
        w = again                 = kit_writer(7);
        struct batch    *whole    = kit_seal(&again, &picture, 1, NULL, 0);
        const struct msg digest   = {.flags = MSG_DIGEST_ONLY, .digest = whole->msg->digest};
        int64_t          segments = 0;
        disk_put(&d, kit_seal(&w, &digest, 1, NULL, 0), 1);
        while (w.next <= (with_counts ? ROWS : BATCH))
            disk_put(&d, kit_batch(&w, BATCH, "t"), 1);
        segments = disk_number(&d, "SELECT count(*) FROM segments WHERE hash NOTNULL");
        assert_int_equal(segments > 0, with_counts);
        if (with_counts)
            assert_int_equal(topics_snapshot(d.s), ERR_OK);
        d.s->topics.at[0]->removed += MARKED; /* who reads topics anew does not see this */
        commit_one(&d, (struct commit){.kind = COMMIT_REPAIR, .batch = whole});
        blob_drop(whole);
        assert_true(d.s->topics.at[0]->removed >= MARKED);
        assert_int_equal(disk_number(&d, "SELECT count(*) FROM segments WHERE hash NOTNULL"),
                         segments);
        for (int restarted = 0; restarted < 2; restarted++) {
            uint32_t found = 0;
            store_topics(d.s, count_pictures, &found);
            assert_int_equal(found, 1);
            assert_int_equal(disk_number(&d, "SELECT count(*) FROM standing"), 1);
            struct read  read = {.lsn           = 1,
                                 .lsn_last      = w.next - 1,
                                 .want          = is_picture,
                                 .literal       = &name,
                                 .literal_count = 1,
                                 .bytes_max     = 1000,
                                 .count_max     = 9};
            struct page *p    = disk_read(&d, &read);
            assert_true(p->count == 1 && str_eq(p->entry->topic, name) && p->damage_count == 0);
            page_drop(p);
            disk_restart(&d);
        }
        disk_close(&d);
    }
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(each_is_found_once),
        cmocka_unit_test(a_whole_log_is_not_looked_through),
        cmocka_unit_test(a_start_looks_for_what_came_since),
        cmocka_unit_test(what_a_peer_says_is_replaced_is_looked_for_no_more),
        cmocka_unit_test(what_came_bare_is_told_from_damage),
        cmocka_unit_test(what_is_fetched_costs_no_more_than_itself),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("bare", test, NULL, NULL);
}
