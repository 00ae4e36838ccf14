/* The table that holds the retained message of each topic. */
#include "core/topics/filter.h"
#include "core/types/types_retained.h"
#include "tests/store_kit.h"

enum { TAIL = 1000000 };

/* One message; an empty body: none stands from now on. */
static struct batch *
standing(struct writer *w, const char *topic, const char *body)
{
    struct msg m = {.topic   = str_of(topic),
                    .headers = STR("content-type: text/plain\n" RETAIN_HEADER),
                    .body    = str_of(body)};
    return kit_seal(w, &m, 1, NULL, 0);
}

static void
commit_latest(struct disk *d, struct batch *b)
{
    struct commit        c = {.kind = COMMIT_LATEST, .batch = b};
    struct commit_result r;
    disk_commit(d, &c, 1, 1, &r);
    assert_int_equal(r.err, ERR_OK);
    blob_drop(b);
}

/* What stands for the topics of the filter, as "topic=body ", in pages of `bytes`. */
static void
assert_stands(struct disk *d, const char *filter, size_t bytes, const char *want)
{
    struct str           f    = str_of(filter);
    struct standing_read read = {.want = filter_next, .ctx = &f, .bytes_max = bytes};
    struct buf           next, got, from;
    buf_init(&next, 0);
    buf_init(&got, 0);
    buf_init(&from, 0);
    do {
        struct page *p = NULL;
        assert_int_equal(store_standing(d->r, &read, &p, &next), ERR_OK);
        for (uint32_t i = 0; i < p->count; i++) {
            const struct entry *e = &p->entry[i];
            assert_int_equal(buf_addf(&got, "%.*s=%.*s ", STR_ARG(e->topic), STR_ARG(e->body)),
                             ERR_OK);
            assert_true(str_eq(e->origin, STR("host:3000")));
            assert_true(headers_have_retain(e->headers));
        }
        page_drop(p);
        buf_reset(&from);
        assert_int_equal(buf_add(&from, buf_str(&next)), ERR_OK);
        read.from = buf_str(&from);
    } while (next.n > 0);
    if (!str_eq(buf_str(&got), str_of(want)))
        fail_msg("%s: \"%.*s\", not \"%s\"", filter, STR_ARG(buf_str(&got)), want);
    buf_fini(&next);
    buf_fini(&got);
    buf_fini(&from);
}

/* Without it a new subscriber is told what a device said before, or what was taken back; or that
 * depends on the order in which messages came here. */
static void
the_newest_stands(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5), b = kit_writer(9);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, standing(&a, "a/1", "old"), 1);
    disk_put(&d, standing(&a, "a/1", "new"), 1);
    disk_put(&d, kit_batch(&a, 3, "a/1"), 1); /* plain ones take no place */
    disk_put(&d, standing(&a, "a/2", "gone"), 1);
    disk_put(&d, standing(&a, "a/2", ""), 1);
    disk_put(&d, standing(&b, "a/2", "late"), 1); /* older than what took it back */
    disk_put(&d, standing(&b, "b", "there"), 1);
    for (int round = 0; round < 2; round++) {
        assert_stands(&d, "#", TAIL, "a/1=new b=there ");
        assert_stands(&d, "#", 1, "a/1=new b=there ");
        assert_stands(&d, "a/+", TAIL, "a/1=new ");
        assert_stands(&d, "c", TAIL, "");
        store_look(d.s);
        assert_int_equal(store_disk(d.s)->standing, 2);
        disk_restart(&d);
    }
    disk_close(&d);
}

/* Without it retention takes what stands, or a joining broker does not get it from those that have
 * nothing else of that time. */
static void
what_stands_outlives_the_log(void **state)
{
    struct disk            d, other;
    struct writer          a   = kit_writer(5);
    const struct retention all = {.age_ms = 1};
    disk_open(&d, *state != NULL);
    disk_open(&other, false);
    disk_put(&d, standing(&a, "both", "first"), 1);
    disk_put(&d, standing(&a, "gone", "x"), 1);
    disk_put(&d, standing(&a, "gone", ""), 1);
    disk_put(&d, standing(&a, "newest", "second"), 1);
    disk_put(&d, kit_batch(&a, 2, "both"), 1);
    disk_put(&d, kit_batch(&a, 1, "gone"), 1);
    retained_drop(disk_retain(&d, &all, 100));
    commit_latest(&other, standing(&(struct writer){.stream = 3, .next = 1, .lamport = 1}, "gone",
                                   "what the others took back"));
    struct read read = {.start = READ_KEPT, .bytes_max = 1, .lsn_last = 9};
    uint32_t    n    = 0;
    do { /* one a page */
        struct page *p = disk_read(&d, &read);
        for (uint32_t i = 0; i < p->count; i++, n++) {
            const struct entry *e     = &p->entry[i];
            struct msg          m     = {.topic = e->topic, .headers = e->headers, .body = e->body};
            struct batch_parts  parts = {.stream        = e->mark.stream,
                                         .first         = e->mark.seq,
                                         .lamport_first = e->lamport,
                                         .wall          = e->wall,
                                         .origin        = e->origin,
                                         .msg           = &m,
                                         .count         = 1};
            commit_latest(&other, batch_make(&parts));
        }
        read.lsn = p->lsn_next;
        page_drop(p);
    } while (read.lsn > 0);
    assert_int_equal(n, 5); /* three newest ones; "newest" stands itself */
    if (!d.in_memory)
        assert_stands(&d, "#", TAIL, "both=first newest=second ");
    assert_stands(&other, "#", TAIL, "both=first newest=second ");
    disk_close(&d);
    disk_close(&other);
}

/* Without it a broker that has but a gap for a retained message does not pass it on. */
static void
what_a_peer_told_is_told_on(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5), told;
    disk_open(&d, *state != NULL);
    disk_put(&d, kit_batch(&a, 1, "before"), 1);
    told = a;
    commit_latest(&d, standing(&told, "t", "stands"));
    commit_latest(&d, kit_batch(&told, 1, "t"));
    disk_put(&d, kit_gap(&a, 3, NULL, 0), 1);
    struct read  read = {.start = READ_KEPT, .bytes_max = TAIL, .lsn_last = 9};
    struct page *p    = disk_read(&d, &read);
    assert_int_equal(p->count, 2);
    assert_int_equal(p->entry[0].mark.seq + p->entry[1].mark.seq, 2 + 3);
    page_drop(p);
    disk_close(&d);
}

/* Without it the way back to an older release, or one that is upgraded last, costs what was
 * retained meanwhile. */
static void
what_an_older_release_stored_stands(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, standing(&a, "a", "1"), 1);
    disk_put(&d, standing(&a, "b", "1"), 1);
    disk_stop(&d);
    disk_start(&d);
    disk_put(&d, standing(&a, "b", "2"), 1);
    disk_put(&d, standing(&a, "c", "2"), 1);
    disk_put(&d, standing(&a, "a", ""), 1);
    disk_stop(&d);
    /* As if the last three had come while the older one ran. */
    disk_execute(&d, "UPDATE meta SET value = 2 WHERE name = 'standing_lsn'");
    disk_execute(&d, "DELETE FROM standing WHERE lsn > 2");
    disk_start(&d);
    assert_stands(&d, "#", TAIL, "b=2 c=2 ");
    store_look(d.s);
    assert_int_equal(store_disk(d.s)->standing, 2);
    disk_stop(&d);
    disk_execute(&d, "DROP VIEW retained; DROP TABLE standing;"
                     "DELETE FROM meta WHERE name = 'standing_lsn'");
    disk_start(&d);
    assert_stands(&d, "#", TAIL, "b=2 c=2 ");
    disk_close(&d);
}

/* Without it a flipped bit reaches clients, or hides what can still be read. */
static void
a_damaged_one_is_left_out(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, standing(&a, "a", "1"), 1);
    disk_put(&d, standing(&a, "b", "2"), 1);
    assert_int_equal(disk_execute(&d, "UPDATE standing SET body = '3' WHERE name = 'a'"), 1);
    assert_stands(&d, "#", TAIL, "a=1 b=2 "); /* from the log */
    assert_int_equal(disk_execute(&d, "UPDATE messages SET body = '3' WHERE seq = 1"), 1);
    assert_stands(&d, "#", TAIL, "b=2 ");
    disk_put(&d, standing(&a, "a", "4"), 1);
    assert_stands(&d, "#", TAIL, "a=4 b=2 ");
    disk_close(&d);
}

static void
only_the_whole_line_counts(void **state)
{
    (void)state;
    assert_true(headers_have_retain(STR("retain: 1\n")));
    assert_true(headers_have_retain(STR("a: b\nretain: 1\nc: d\n")));
    assert_false(headers_have_retain(STR("")));
    assert_false(headers_have_retain(STR("retain: 1")));
    assert_false(headers_have_retain(STR("meta-retain: 1\n")));
    assert_false(headers_have_retain(STR("retain: 10\n")));
}

int
main(void)
{
    static int              memory;
    const struct CMUnitTest test[] = {
        cmocka_unit_test(the_newest_stands),
        cmocka_unit_test(what_stands_outlives_the_log),
        {"what_stands_outlives_the_log (memory)", what_stands_outlives_the_log, NULL, NULL,
         &memory},
        cmocka_unit_test(what_a_peer_told_is_told_on),
        {"what_a_peer_told_is_told_on (memory)", what_a_peer_told_is_told_on, NULL, NULL, &memory},
        cmocka_unit_test(what_an_older_release_stored_stands),
        cmocka_unit_test(a_damaged_one_is_left_out),
        cmocka_unit_test(only_the_whole_line_counts),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("standing", test, NULL, NULL);
}
