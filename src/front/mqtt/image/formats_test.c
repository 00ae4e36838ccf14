/* The four formats of a session: each decoder returns the encoded image, and accepts any bytes. */
#include "base/mem.h"
#include "base/prng.h"
#include "core/types/vector.h"
#include "front/mqtt/image/image.h"
#include "front/mqtt/remote/value.h"
#include "tests/unit.h"

enum { ROUNDS = 500, ITEMS_MAX = 6 };
enum format { ROW, HANDOVER, RECORD, VALUE, FORMAT_COUNT };

#define RECORD_KEY "mqtt/00000000000000aa/00000000000000bb"

/* The bytes of a session, and the members that a handover has beside its body. */
struct encoded {
    struct buf      bytes;
    struct handover handover;
    struct located  sent[FLIGHTS_MAX];
};

static struct encoded     first, second;
static struct mqtt_claims claims;

/* Returns a number of any size below 2^52, but not 0. */
static uint64_t
draw(struct prng *r)
{
    return 1 + (prng_next(r) >> (12 + prng_below(r, 52)));
}

/* Makes a session whose members all formats keep unchanged, if they keep them at all. */
static struct session_image
draw_image(struct prng *r)
{
    struct session_image image = {.client   = STR("lamp \"7\""),
                                  .owner    = mqtt_owner_of(STR("plant")),
                                  .id       = 0xbb,
                                  .expiry_s = (uint32_t)draw(r),
                                  .flags    = SESSION_MOVED | SESSION_DEDUP_INHERITED,
                                  .cursor   = STR("AQID")};
    image.flags |= (uint32_t)prng_below(r, 512);
    image.stamp           = draw(r);
    image.dedup_stamp     = draw(r);
    image.left_at.ms      = 1 + (int64_t)prng_below(r, UINT64_C(1) << 41);
    image.lsn             = draw(r);
    image.seen_stamp      = draw(r);
    image.pubrel_scan_lsn = draw(r);
    image.id_last         = (uint16_t)draw(r);
    for (uint32_t i = 0; i < LINEAGE_STAMPS; i++)
        image.lineage.stamp[i] = prng_below(r, 2) ? draw(r) : 0;
    for (uint16_t i = 1, count = (uint16_t)prng_below(r, ITEMS_MAX); i <= count; i++) {
        const struct flight f = {
            .id = i, .lsn = draw(r), .mark = {i, draw(r)}, .wants_pubrec = prng_below(r, 2)};
        const struct image_receipt      receipt = {.id = (uint16_t)(i * 1000), .digest = draw(r)};
        const struct image_receipt      fetched = {.id = i, .digest = draw(r), .lamport = draw(r)};
        const struct str                filter  = STR("plant/+/set");
        const struct image_subscription w       = {.filter = filter, .flags = i % 3, .id = i};
        IMAGE_ADD(image.flights, f);
        IMAGE_ADD(image.receipts, receipt);
        IMAGE_ADD(image.fetched, fetched);
        IMAGE_ADD(image.resend_filters, filter);
        IMAGE_ADD(image.retained_filters, filter);
        IMAGE_ADD(image.subscriptions, w);
        assert_int_equal(vector_raise(&image.seen, f.mark), ERR_OK);
    }
    return image;
}

static void
encode(enum format format, const struct session_image *image, struct encoded *e)
{
    const struct stored_value value = {.image = *image, .will = {.topic = STR("state")}};
    buf_reset(&e->bytes);
    e->handover = (struct handover){.stamp      = image->stamp,
                                    .seen       = image->seen.at,
                                    .seen_count = image->seen.count,
                                    .seen_stamp = image->seen_stamp};
    if (format == ROW)
        image_put_row(&e->bytes, image, true);
    if (format == HANDOVER)
        image_put_handover(&e->bytes, image, e->sent, &e->handover);
    if (format == RECORD)
        image_put_record(&e->bytes, image);
    if (format == VALUE) {
        mqtt_value_put_claim(&e->bytes, &(struct claim_name){.holder = 1, .id = 2});
        mqtt_value_put_session(&e->bytes, &value);
    }
}

/* Decodes `bytes` in place of those of `e`. */
static bool
decode(enum format format, const struct encoded *e, struct str bytes, struct session_image *image)
{
    struct handover     h = e->handover;
    struct value_head   head;
    struct stored_value value = {0};
    h.body                    = bytes;
    if (format == ROW)
        return image_get_row(bytes, image);
    if (format == HANDOVER)
        return image_get_handover(&h, image);
    if (format == RECORD)
        return image_get_record(&(struct record){.key = STR(RECORD_KEY), .body = bytes}, image);
    bool is_known = mqtt_value_get_head(bytes, &head);
    if (is_known)
        mqtt_value_get_session(&claims, (struct wall){1}, &head, &value);
    *image = value.image;
    return is_known;
}

static void
assert_same_handshakes(const struct session_image *a, const struct session_image *b)
{
    const struct flight *f = (const void *)b->flights.p;
    assert_int_equal(a->id_last, b->id_last);
    assert_int_equal(a->flights.n, b->flights.n);
    IMAGE_EACH (struct flight, own, a->flights) {
        assert_true(own->id == f->id && own->wants_pubrec == f->wants_pubrec);
        assert_true(own->mark.stream == f->mark.stream && own->mark.seq == f->mark.seq);
        f++;
    }
    assert_int_equal(a->receipts.n, b->receipts.n);
    IMAGE_EACH (struct image_receipt, receipt, a->receipts)
        assert_non_null(image_find_receipt(b, receipt->id));
}

/* Broken if a decoder loses or misreads a member that its encoder has written. */
static void
each_format_returns_its_image(void **state)
{
    (void)state;
    struct prng random = {1};
    for (uint32_t round = 0; round < ROUNDS * FORMAT_COUNT; round++) {
        enum format          format = (enum format)(round % FORMAT_COUNT);
        struct session_image image  = draw_image(&random), read;
        encode(format, &image, &first);
        assert_true(decode(format, &first, buf_str(&first.bytes), &read));
        assert_true(read.id == image.id && read.expiry_s == image.expiry_s);
        assert_true(str_eq(mqtt_owner_name(&read.owner), STR("plant")));
        assert_true(format == VALUE || read.stamp == image.stamp);
        if (format != RECORD)
            assert_same_handshakes(&image, &read);
        if (format == ROW || format == HANDOVER)
            assert_memory_equal(&read.lineage, &image.lineage, sizeof image.lineage);
        if (format == HANDOVER || format == VALUE)
            assert_true(vector_covers(&read.seen, &image.seen));
        read.client = image.client; /* a row and a record are found by the client id */
        encode(format, &read, &second);
        assert_true(str_eq(buf_str(&first.bytes), buf_str(&second.bytes)));
        image_fini(&image);
        image_fini(&read);
    }
}

/* Decodes a copy of exactly this size, so that a sanitizer sees any read beyond its end. */
static void
decode_damaged(enum format format, size_t bytes, size_t changed_at, uint8_t byte)
{
    struct session_image read;
    uint8_t             *copy = mem_new(bytes + (bytes == 0));
    memcpy(copy, first.bytes.p, bytes);
    if (changed_at < bytes)
        copy[changed_at] = byte;
    decode(format, &first, (struct str){copy, bytes}, &read);
    size_t item_count = IMAGE_COUNT(struct flight, read.flights) +
                        IMAGE_COUNT(struct image_receipt, read.receipts) +
                        IMAGE_COUNT(struct image_receipt, read.fetched) +
                        IMAGE_COUNT(struct str, read.resend_filters) +
                        IMAGE_COUNT(struct str, read.retained_filters) +
                        IMAGE_COUNT(struct image_subscription, read.subscriptions);
    assert_true(item_count <= bytes);
    image_fini(&read);
    mem_free(copy);
}

/* Broken if damaged bytes crash a decoder, or make it allocate more items than there are bytes. */
static void
any_bytes_can_be_decoded(void **state)
{
    (void)state;
    struct prng random = {2};
    for (uint32_t round = 0; round < ROUNDS / 10 * FORMAT_COUNT; round++) {
        enum format          format = (enum format)(round % FORMAT_COUNT);
        struct session_image image  = draw_image(&random);
        encode(format, &image, &first);
        for (size_t at = 0; at < first.bytes.n; at++) {
            decode_damaged(format, at, at, 0);
            decode_damaged(format, first.bytes.n, at, 0xff);
            decode_damaged(format, first.bytes.n, at, (uint8_t)prng_next(&random));
        }
        image_fini(&image);
    }
}

/* Broken if the fields change their order or their encoding, which older releases rely on. */
static void
the_bytes_stay_as_they_are(void **state)
{
    (void)state;
    const struct str expected[] = {
        [ROW]      = STR("\1\13\74\0\5\6\7\40"
                              "\1\11"
                              "\1\3\4\0"
                              "\0"
                              "\14"
                              "\1u"
                              "\11\12\0"
                              "\3\1\2\0"
                              "\0"),
        [HANDOVER] = STR("\1\1c\13\74\7\0"
                         "\1\11"
                         "\1\3\0"
                         "\0\0\0"
                         "\1u"
                         "\11\12\0"
                         "\0"),
        [RECORD]   = STR(
              "{\"client\":\"c\",\"expiry\":60,\"user\":\"u\",\"stamp\":12,\"cursor\":\"AQID\"}")};
    struct session_image       image   = {.client          = STR("c"),
                                          .owner           = mqtt_owner_of(STR("u")),
                                          .id              = 11,
                                          .stamp           = 12,
                                          .expiry_s        = 60,
                                          .flags           = SESSION_MOVED,
                                          .lsn             = 5,
                                          .cursor          = STR("AQID"),
                                          .pubrel_scan_lsn = 6,
                                          .id_last         = 7};
    const struct flight        f       = {.id = 3, .lsn = 4, .mark = {1, 2}};
    const struct image_receipt receipt = {.id = 9, .digest = 10};
    IMAGE_ADD(image.flights, f);
    IMAGE_ADD(image.receipts, receipt);
    for (enum format format = ROW; format <= RECORD; format++) {
        encode(format, &image, &first);
        assert_int_equal(first.bytes.n, expected[format].n);
        assert_memory_equal(first.bytes.p, expected[format].p, first.bytes.n);
    }
    image_fini(&image);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_format_returns_its_image),
        cmocka_unit_test(any_bytes_can_be_decoded),
        cmocka_unit_test(the_bytes_stay_as_they_are),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
