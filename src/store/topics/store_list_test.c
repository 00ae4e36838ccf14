/* Listing the topics in parts. */
#include "store/topics/store_list.h"

#include "tests/store_kit.h"

static void
see(void *ctx, struct str name, uint64_t count, uint64_t newest_lsn)
{
    assert_int_equal(count, 1);
    assert_int_not_equal(newest_lsn, 0);
    buf_sayf(ctx, "%.*s ", STR_ARG(name));
}

/* The names of one part; *part is then where the next one begins. */
static void
part_is(struct disk *d, struct topics_part *part, const char *prefix, const char *after,
        const char *names)
{
    struct buf seen, text;
    buf_init(&seen, 0);
    buf_init(&text, 0);
    buf_sayf(&text, "%s%s", prefix, after);
    for (size_t i = 0; i < text.n; i++)
        part->text[i] = (char)buf_str(&text).p[i];
    part->prefix_bytes = (uint32_t)str_of(prefix).n;
    part->after_bytes  = (uint32_t)str_of(after).n;
    uint64_t number    = store_queue_part(d->s, part);
    store_topics(d->s, see, &seen);
    *part = *store_part(d->s, number);
    assert_true(str_eq(buf_str(&seen), str_of(names)));
    buf_fini(&seen);
    buf_fini(&text);
}

static void
parts_make_the_whole(void **state)
{
    /* Without it a topic is missing from a list, or twice in it: where a part ends, and where
     * others come meanwhile. */
    struct disk   d;
    struct writer a = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, kit_batch(&a, 5, "a/"), 1000);
    struct topics_part part = {.limit = 2};
    part_is(&d, &part, "", "", "a/1 a/2 ");
    assert_int_equal(part.total, 5);
    disk_put(&d, kit_batch(&a, 1, "a/"), 1000);
    part.limit = 9;
    part_is(&d, &part, "", "", "a/3 a/4 a/5 a/6 ");
    assert_int_equal(part.at, part.total);
    part_is(&d, &part, "", "", "");
    store_queue_part(d.s, &part);
    store_cancel_part(d.s);
    struct buf all;
    buf_init(&all, 0);
    store_topics(d.s, see, &all); /* spoken for by nobody */
    assert_true(str_eq(buf_str(&all), STR("a/1 a/2 a/3 a/4 a/5 a/6 ")));
    buf_fini(&all);
    disk_close(&d);
}

static void
parts_are_what_was_asked_for(void **state)
{
    /* Without it a prefix or a place in the list is taken for another one, or a part is as long as
     * the list. */
    struct disk   d;
    struct writer a = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    for (int i = 0; i < 5; i++)
        disk_put(&d, kit_batch(&a, 1000, "a/"), 1000);
    disk_put(&d, kit_batch(&a, 1, "b/"), 1000);
    struct topics_part part = {.limit = 3};
    part_is(&d, &part, "a/499", "a/4980", "a/4990 a/4991 a/4992 ");
    part = (struct topics_part){.limit = 9};
    part_is(&d, &part, "b", "", ""); /* looked at, and none among them */
    assert_int_equal(part.at, TOPICS_PART_LOOK);
    part_is(&d, &part, "b", "", "b/5001 ");
    part = (struct topics_part){.limit = 9};
    part_is(&d, &part, "", "b/5001", "");
    part_is(&d, &part, "", "b/1", "");
    assert_int_equal(part.err, ERR_NOTFOUND);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parts_make_the_whole),
        cmocka_unit_test(parts_are_what_was_asked_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
