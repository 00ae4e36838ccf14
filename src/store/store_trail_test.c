/* Packed trails: their format, and each way out of the table `messages`. */
#include "store/store_trail.h"

#include "base/prng.h"
#include "tests/store_kit.h"

#define KEY "once: 5224896f13225adfb061859cf12387e5\n"
#define TRAIL                                                                                      \
    "meta-bridge-id: 0a0bf1fb17d3db00-1002\nmeta-bridge-time: 2026-12-31T02:11:14.281Z\n"          \
    "meta-bridge-via: c3a0918b,f03600ee78e9000a"

static struct msg
make_message(struct str headers)
{
    return (struct msg){.topic = STR("site/t"), .headers = headers, .body = STR("21.5")};
}

/* Broken if the format changes, so that files with packed trails would seem damaged. */
static void
the_format_is_fixed(void **state)
{
    const struct msg  m = make_message(STR(KEY TRAIL ",0123456789abcdef\nretain: 1\n"));
    struct trail_room packed, unpacked;
    (void)state;
    const struct str column = store_trail_pack(m.headers, &packed);
    assert_true(
        str_eq(column, STR("\1\x52\x24\x89\x6f\x13\x22\x5a\xdf\xb0\x61\x85\x9c\xf1\x23\x87\xe5"
                           "\x0a\x0b\xf1\xfb\x17\xd3\xdb\x00\x00\x00\x01\x00\x22\x61\x23"
                           "\x10\x21\x11\x42\x81\xc3\xa0\x91\x8b\xf0\x36\x00\xee\x78\xe9"
                           "\x00\x0a,0123456789abcdef\nretain: 1\n")));
    assert_true(str_eq(store_trail_unpack(column, &unpacked), m.headers));
    assert_true(str_eq(store_trail_skip(column), STR(",0123456789abcdef\nretain: 1\n")));
}

/* Broken if headers that are almost a trail come back changed, or are read beyond their end. */
static void
any_headers_come_back_unchanged(void **state)
{
    const struct str text         = STR(KEY TRAIL "\nmqtt: 0\n");
    struct prng      prng         = {1};
    int              packed_count = 0;
    (void)state;
    for (int i = 0; i < 100000; i++) {
        size_t   bytes                 = i % 2 ? text.n : 1 + (size_t)(prng_next(&prng) % text.n);
        uint8_t *copy                  = memcpy(mem_new(bytes), text.p, bytes);
        copy[prng_next(&prng) % bytes] = (uint8_t)(2 + prng_next(&prng) % 254);
        const struct msg  m            = make_message((struct str){copy, bytes});
        struct trail_room packed, unpacked;
        const struct str  column = store_trail_pack(m.headers, &packed);
        assert_true(str_eq(store_trail_unpack(column, &unpacked), m.headers));
        packed_count += column.p != copy;
        mem_free(copy);
    }
    assert_in_range(packed_count, 1000, 20000);
}

static void
expect_in_page(struct disk *d, const struct read *read, const struct msg *m)
{
    struct page *page = disk_read(d, read);
    assert_int_equal(page->damage_count, 0);
    assert_int_equal(page->count, 1);
    assert_true(str_eq(read->batches ? page->batch[0]->msg[0].headers : page->entry[0].headers,
                       m->headers));
    page_drop(page);
}

/* Broken if a subscriber or a peer gets the packed form, also after retention has moved the row. */
static void
readers_get_the_text(void **state)
{
    const struct msg m    = make_message(STR(KEY TRAIL "\n"));
    struct writer    w    = kit_writer(5);
    struct read      read = {.lsn = 1, .lsn_last = 1, .bytes_max = 1000, .count_max = 10};
    struct disk      d;
    (void)state;
    disk_open(&d, false);
    disk_put(&d, kit_seal(&w, &m, 1, NULL, 0), 1);
    assert_int_equal(disk_number(&d, "SELECT length(headers) FROM messages"), 50);
    assert_int_equal(disk_number(&d, "SELECT headers = '" KEY TRAIL "' FROM log"), 1);
    read.start = READ_AT_LSN;
    expect_in_page(&d, &read, &m);
    read.batches = true;
    expect_in_page(&d, &read, &m);
    for (struct retained *r; (r = disk_retain(&d, &(struct retention){.bytes = 1}, 2));)
        retained_drop(r);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM messages"), 0);
    assert_int_equal(disk_number(&d, "SELECT headers = '" KEY TRAIL "\n' FROM kept"), 1);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_format_is_fixed),
        cmocka_unit_test(any_headers_come_back_unchanged),
        cmocka_unit_test(readers_get_the_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
