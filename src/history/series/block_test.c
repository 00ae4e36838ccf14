/* If these fail, blocks change readings, waste space, accept damage, or have a new format. */
#include "history/series/block.h"

#include "base/prng.h"
#include "history/series/column.h"
#include "tests/block_kit.h"
#include "tests/unit.h"

#include <stdio.h>

#define START_MS INT64_C(1767225600000)
#define PICK(r, choices) ((choices)[prng_below(r, sizeof(choices) / sizeof *(choices))])

/* Blocks on users' disks look like this, so these bytes must never change. */
#define GOLDEN                                                                                     \
    STR("\x01\x50\x02\x02\x0e\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00\x03\xd0\xaf\xd5"         \
        "\xed\xee\x66\xd0\x0f\x00\x02\xfe\x88\x7a\x00\x00\x02\x00\x00\x01\x49\x06\x63\x62"         \
        "\xa0\x2a\x00\x00\x03\x02\x00\x01\x47\x08\x63\x80\x03\x46\x06\x2a\x00\x00\x02\x00"         \
        "\x00\x01\x47\x08\x63\x20\x0e\x30\x31\x10\x07\x00\x02\x02\x02\x01\x44\x0b\x63\x64"         \
        "\x62\x20\x06\xb0\x30\x31\x10\x05\x00\x02\xc8\x01\x00\x01\x44\x0c\x63\x62\x64\x20"         \
        "\x06\x4c\x61\x62\x20\x0e\x00\x00\x00\x02\xe2\xc0\xe5\xa4\x01\x00\x00\x02\x0a\x00"         \
        "\x00\x02\x0c\x00\x00\x02\x00\x0c\x05\x6d\x69\x78\x65\x64\x05\x74\x6f\x74\x61\x6c"         \
        "\x4a\x08\x03\x00\x12\x00\x03\x02\x00\x01\x00\x07\x02\x02\x00\x02\x02\x00\x09\x01"         \
        "\x01\xad\x03\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x01\x02\x02\x00\x02\x00"         \
        "\x00\x02\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\xfa\x8d\xa6\xd9\xa4\xeb\xa4\xb2"         \
        "\xa9\x01\x00\x02\x00\x09\x04\x68\x65\x61\x74\x03\xc2\xb0\x43\x10\x50\x00\x00\x02"         \
        "\x04\x00\x04\x01\x49\x06\x63\x64\xa0\x2a\x00\x00\x84\x88\xb8\x0c")

static struct block_coder *coder;
static struct samples      list;

/* Appends the next message of a sensor that publishes once a second. */
static struct sample *
add_sample(uint32_t readings)
{
    struct sample *s = samples_extend(&list, 1);
    s->ms = s->message_ms = START_MS + 1000 * (int64_t)list.count;
    s->id                 = (struct mark){7, list.count};
    s->lamport            = list.count + 100;
    s->count              = readings;
    s->reading            = arena_take(&list.arena, readings * sizeof *s->reading);
    return s;
}

static struct str
make_word(size_t number, int digits)
{
    size_t bytes = (size_t)digits + 24;
    char  *room  = arena_take(&list.arena, bytes);
    assert_true(snprintf(room, bytes, "%0*zu", digits, number) > 0);
    return str_of(room);
}

/* Returns the bytes of the list's blocks, and empties the list. */
static size_t
round_trip_list(void)
{
    size_t bytes = kit_round_trip(coder, list.at, list.count);
    samples_reset(&list);
    return bytes;
}

/* These use each member, kind of reading and form of a column. */
static void
add_golden_samples(void)
{
    const struct reading mixed[] = {
        {.kind = READING_INTEGER, .integer = INT64_MIN},
        {.kind = READING_BOOLEAN, .integer = 1},
        {.kind = READING_TEXT, .text = STR("heat")},
        {.kind = READING_TEXT, .text = STR("°C")},
        {.kind = READING_END},
        {.number = -0.0},
        {.number = 1e100},
        {.number = -21.5},
    };
    for (uint32_t i = 0; i < 80; i++) {
        struct sample *s = add_sample(i % 10 == 0 ? 2 : 1);
        s->reading[0]    = (struct reading){.field = STR("total"), .number = i * i / 100.0};
        s->is_point      = i <= 10;
        if (s->count == 2) {
            s->reading[1]       = mixed[i / 10];
            s->reading[1].field = STR("mixed");
        }
    }
    list.at[1].id         = list.at[0].id;
    list.at[1].message_ms = list.at[0].message_ms;
    list.at[1].position   = 1;
    list.at[0].ns         = 999999;
    list.at[0].expires_ms = START_MS + DAY_MS;
    list.at[0].delayed_id = (struct mark){5, 6};
    list.at[40].id        = (struct mark){INT64_MAX, 3};
}

/* Versions of zlib may deflate differently, so only the decoder is held to these bytes. */
static void
the_golden_block_keeps_its_meaning(void **state)
{
    (void)state;
    struct samples decoded = {0};
    add_golden_samples();
    assert_int_equal(block_decode(coder, GOLDEN, (struct field_choice){0}, &decoded), ERR_OK);
    assert_int_equal(decoded.count, list.count);
    for (size_t i = 0; i < list.count; i++)
        kit_check_decoded(&list.at[i], &decoded.at[i], (struct field_choice){0});
    assert_ptr_equal(decoded.at[1].reading->field.p, decoded.at[79].reading->field.p);
    round_trip_list();
    samples_fini(&decoded);
}

/* Broken if skipping some samples shifted the ids, the kinds or the values of the others. */
static void
each_part_of_a_block_equals_its_samples(void **state)
{
    (void)state;
    const struct field_choice all  = {0};
    struct samples            part = {0};
    add_golden_samples();
    for (size_t first = 0; first < list.count; first++)
        for (size_t count = 0; first + count <= list.count; count++, samples_reset(&part)) {
            struct span times = {list.at[first].ms, list.at[first].ms + 1000 * (int64_t)count};
            assert_int_equal(block_decode_part(coder, GOLDEN, all, &times, &part), ERR_OK);
            assert_true(times.from == list.at->ms && times.until == list.at[list.count - 1].ms + 1);
            assert_int_equal(part.count, count);
            for (size_t i = 0; i < count; i++)
                kit_check_decoded(&list.at[first + i], &part.at[i], all);
        }
    samples_reset(&list);
    samples_fini(&part);
}

static void
the_example_of_the_manual_is_encoded_as_shown(void **state)
{
    (void)state;
    const struct str expected =
        STR("\x01\x04\x01\x01\x0e\x03\xd0\xaf\xd5\xed\xee\x66\xd0\x0f\x00\x00\x00\x00\x00\x01"
            "\x02\x02\xc8\x01\x00\x00\x00\x00\x00\x00\x01\x00\x02\x01\x74\x0e\x04\x00\x00\x01"
            "\x03\xae\x03\x02\x01\x00\x03\x00\x02\x00\x7a\x85\x60\x85");
    const double numbers[] = {21.5, 21.6, 21.8, 21.9};
    struct buf   block     = {0};
    for (size_t i = 0; i < 4; i++)
        *add_sample(1)->reading = (struct reading){.field = STR("t"), .number = numbers[i]};
    assert_int_equal(block_encode(coder, list.at, list.count, &block), 4);
    assert_true(str_eq(buf_str(&block), expected));
    round_trip_list();
    buf_fini(&block);
}

static void
cut_and_changed_blocks_are_refused(void **state)
{
    (void)state;
    const struct field_choice all        = {0};
    uint8_t                   bytes[512] = {0};
    struct str                block = {bytes, GOLDEN.n}, unsealed = {bytes, block.n - 4};
    memcpy(bytes, GOLDEN.p, block.n);
    for (size_t at = 0; at < block.n; at++) {
        assert_int_equal(block_decode(coder, str_cut(block, 0, at), all, &list), ERR_CORRUPT);
        assert_int_equal(kit_is_block_accepted(coder, str_cut(block, 0, at)), at == unsealed.n);
        for (unsigned bit = 1; bit < 256; bit *= 2) {
            bytes[at] ^= (uint8_t)bit;
            assert_int_equal(block_decode(coder, block, all, &list), ERR_CORRUPT);
            /* With a new checksum, the changed bytes may be valid, unless the version changed. */
            assert_true(!kit_is_block_accepted(coder, unsealed) || at > 0);
            bytes[at] ^= (uint8_t)bit;
        }
    }
    assert_int_equal(list.count, 0);
}

/* Forges a block of zeros, in which each field is in `readings` samples. */
static bool
is_shape_accepted(size_t samples, size_t fields, size_t readings, int name_bytes)
{
    struct column_coder columns = {0};
    struct buf          block = {0}, section = {0};
    struct str         *names = arena_take(&list.arena, fields * sizeof *names);
    for (size_t i = 0; i < fields; i++)
        names[i] = make_word(i, name_bytes);
    column_put_varint(&block, 1);
    column_put_varint(&block, samples);
    assert_int_equal(buf_add(&block, STR("\1\0\0\0\0\0\0\0\0\0\0\0\0")), ERR_OK);
    column_put_varint(&block, fields);
    column_put_strings(&columns, &block, names, fields);
    for (size_t i = 0; i < fields; i++) {
        uint64_t absences = i % (samples - readings + 1);
        buf_reset(&section);
        column_put_varint(&section, readings);
        column_put_integers(&columns, &section, &absences, 1);
        assert_int_equal(buf_add(&section, STR("\0\0\0")), ERR_OK);
        column_put_bytes(&block, buf_str(&section));
    }
    bool is_accepted = kit_is_block_accepted(coder, buf_str(&block));
    buf_fini(&block);
    buf_fini(&section);
    column_coder_fini(&columns);
    return is_accepted;
}

static void
few_bytes_cannot_claim_much_memory(void **state)
{
    (void)state;
    assert_true(is_shape_accepted(BLOCK_SAMPLES_MAX, 4, BLOCK_SAMPLES_MAX, 1));
    assert_false(is_shape_accepted(BLOCK_SAMPLES_MAX, 5, BLOCK_SAMPLES_MAX, 1));
    assert_false(is_shape_accepted(BLOCK_SAMPLES_MAX + 1, 1, 1, 1));
    assert_true(is_shape_accepted(1, SAMPLE_READINGS_MAX, 1, 4));
    assert_false(is_shape_accepted(1, SAMPLE_READINGS_MAX + 1, 1, 4));
    assert_false(is_shape_accepted(1, 1, 1, FIELD_PATH_BYTES_MAX + 1));
    assert_true(is_shape_accepted(2, BLOCK_BYTES_MAX / 256, 1, 254));
    assert_false(is_shape_accepted(2, BLOCK_BYTES_MAX / 256 + 1, 1, 254));
}

static uint64_t
draw_integer(struct prng *r)
{
    const uint64_t edges[] = {0, 1, INT64_MAX, (uint64_t)INT64_MIN, UINT64_MAX, prng_next(r)};
    return PICK(r, edges);
}

static struct reading
draw_reading(struct prng *r, struct str field, bool is_point)
{
    double         digits    = (double)prng_below(r, 2000) - 1000;
    const double   numbers[] = {digits, digits / 100, digits / 1e12, digits / 3, digits * 1e13,
                                -0.0,   5e-324,       -1e100,        0x1p53,     0x1p63};
    struct reading reading   = {.field = field,
                                .kind  = (enum reading_kind)prng_below(r, READING_END + 1)};
    if (reading.kind == READING_TEXT)
        reading.text =
            digits < 0 ? STR("") : make_word((size_t)digits % 50, READING_TEXT_BYTES_MAX);
    else if (reading.kind == READING_INTEGER && is_point)
        reading.integer = (int64_t)draw_integer(r);
    else if (reading.kind == READING_BOOLEAN && is_point)
        reading.integer = digits < 0;
    else if (reading.kind != READING_END)
        reading = (struct reading){.field = field, .number = PICK(r, numbers)};
    return reading;
}

static void
random_samples_come_back_exactly(void **state)
{
    (void)state;
    const int64_t times[] = {0, 1, START_MS, -FAR_MS, FAR_MS}, steps[] = {0, 1, 1000, DAY_MS};
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct prng r     = {seed};
        size_t      count = seed < 2 ? 20000 : 1 + (size_t)prng_below(&r, seed % 2 ? 4 : 200);
        int64_t     ms    = seed % 3 ? START_MS : 1 + DAY_MS - FAR_MS;
        for (; list.count < count; ms += PICK(&r, steps)) {
            struct sample *s     = add_sample((uint32_t)prng_below(&r, seed % 2 ? 12 : 3));
            s->ms                = ms;
            s->ns                = (uint32_t)(draw_integer(&r) % 1000000);
            s->position          = (uint32_t)draw_integer(&r);
            s->id.stream         = draw_integer(&r);
            s->id.seq            = draw_integer(&r);
            s->lamport           = draw_integer(&r);
            s->message_ms        = PICK(&r, times);
            s->expires_ms        = PICK(&r, times);
            s->delayed_id.stream = draw_integer(&r);
            s->delayed_id.seq    = draw_integer(&r);
            s->is_point          = prng_below(&r, 2) == 0;
            for (size_t i = 0, name = (size_t)prng_below(&r, 13); i < s->count;
                 i++, name          = (name + 5) % 13)
                s->reading[i] = draw_reading(&r, name ? make_word(name, 1) : STR(""), s->is_point);
        }
        round_trip_list();
    }
}

static void
the_largest_samples_are_split_into_blocks(void **state)
{
    (void)state;
    for (size_t word = 0; list.count < 4;) {
        struct sample *s = add_sample(SAMPLE_READINGS_MAX);
        for (size_t i = 0; i < s->count; i++, word++)
            s->reading[i] = (struct reading){.field = make_word(word, FIELD_PATH_BYTES_MAX),
                                             .kind  = READING_TEXT,
                                             .text  = make_word(word, READING_TEXT_BYTES_MAX)};
    }
    assert_in_range(round_trip_list(), 1, 4 * BLOCK_BYTES_MAX);
}

static void
long_texts_count_by_their_weight(void **state)
{
    (void)state;
    const struct str text  = make_word(1, POINT_TEXT_BYTES_MAX);
    struct buf       block = {0};
    while (list.count < 100) {
        struct sample *s = add_sample(1);
        s->is_point      = true;
        *s->reading      = (struct reading){STR("s"), .text = text, .kind = READING_TEXT};
    }
    assert_int_equal(block_encode(coder, list.at, list.count, &block),
                     BLOCK_READINGS_MAX / SAMPLE_READINGS_MAX);
    round_trip_list();

    /* The encoder takes a sample that is no point for light, and so forges a block. */
    struct sample *s = add_sample(1);
    *s->reading      = (struct reading){STR("s"), .text = text, .kind = READING_TEXT};
    buf_reset(&block);
    block_encode(coder, s, 1, &block);
    assert_int_equal(block_decode(coder, buf_str(&block), (struct field_choice){0}, &list),
                     ERR_CORRUPT);
    samples_reset(&list);
    buf_fini(&block);
}

static void
a_new_field_in_each_sample_has_a_fixed_cost(void **state)
{
    (void)state;
    for (size_t i = 0; i < BLOCK_SAMPLES_MAX; i++)
        add_sample(1)->reading->field = make_word(i, 8);
    assert_in_range(round_trip_list(), 1, 12 * BLOCK_SAMPLES_MAX);
}

static void
a_repeated_field_does_not_spoil_the_block(void **state)
{
    (void)state;
    struct buf block               = {0};
    add_sample(3)->reading->number = 5;
    assert_int_equal(block_encode(coder, list.at, 1, &block), 1);
    assert_int_equal(block_decode(coder, buf_str(&block), (struct field_choice){0}, &list), ERR_OK);
    list.at[0].count = 1;
    kit_check_decoded(&list.at[0], &list.at[1], (struct field_choice){0});
    samples_reset(&list);
    buf_fini(&block);
}

/* Each step is one of eight, so the readings hold 1500 bytes of information. */
static void
add_drifting_samples(void)
{
    struct prng r = {1};
    for (int64_t hundredths = 2100; list.count < 4000; hundredths += (int64_t)prng_below(&r, 8) - 4)
        add_sample(1)->reading->number = (double)hundredths / 100;
}

static void
odd_values_and_regular_members_cost_little(void **state)
{
    (void)state;
    add_drifting_samples();
    size_t plain = round_trip_list();
    assert_in_range(plain, 1500, 1750);

    add_drifting_samples();
    list.at[0].reading->number    = 1.0 / 3;
    list.at[2000].reading->number = 21.123456789;
    assert_in_range(round_trip_list(), 1500, plain + 80);

    add_drifting_samples();
    for (struct sample *s = list.at; s < list.at + list.count; s++) {
        s->message_ms += 250;
        s->expires_ms = s->message_ms + DAY_MS;
        s->delayed_id = (struct mark){9, s->id.seq};
    }
    assert_in_range(round_trip_list(), 1500, plain + 20);

    add_drifting_samples();
    for (uint32_t i = 0; i < list.count; i++) {
        struct sample *s = &list.at[i];
        *s               = (struct sample){.ms       = s->ms + i * i % 7,
                                           .position = i,
                                           .is_point = true,
                                           .count    = 1,
                                           .reading  = s->reading};
    }
    size_t without_ids = kit_round_trip(coder, list.at, list.count);
    for (struct sample *s = list.at; s < list.at + list.count; s++) {
        s->id         = (struct mark){7, 1};
        s->message_ms = START_MS;
    }
    assert_in_range(round_trip_list(), 1500, without_ids + 20);
}

static void
interleaved_streams_and_repeated_texts_cost_two_bits_each(void **state)
{
    (void)state;
    const struct str texts[] = {STR("heat"), STR("cool"), STR("off")};
    struct mark      ids[]   = {{INT64_MAX, 5}, {123456789012345, 5000000}, {3, 70000}};
    struct prng      r       = {1};
    while (list.count < 4000) {
        struct sample *s  = add_sample(1);
        struct mark   *id = &PICK(&r, ids);
        s->lamport        = ++id->seq;
        s->id             = *id;
        *s->reading       = (struct reading){.kind = READING_TEXT, .text = PICK(&r, texts)};
    }
    assert_in_range(round_trip_list(), 1, 2200);
}

static int
set_up(void **state)
{
    (void)state;
    coder = block_coder_new();
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    block_coder_free(coder);
    samples_fini(&list);
    return 0;
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_golden_block_keeps_its_meaning),
        cmocka_unit_test(each_part_of_a_block_equals_its_samples),
        cmocka_unit_test(the_example_of_the_manual_is_encoded_as_shown),
        cmocka_unit_test(cut_and_changed_blocks_are_refused),
        cmocka_unit_test(few_bytes_cannot_claim_much_memory),
        cmocka_unit_test(random_samples_come_back_exactly),
        cmocka_unit_test(the_largest_samples_are_split_into_blocks),
        cmocka_unit_test(long_texts_count_by_their_weight),
        cmocka_unit_test(a_new_field_in_each_sample_has_a_fixed_cost),
        cmocka_unit_test(a_repeated_field_does_not_spoil_the_block),
        cmocka_unit_test(odd_values_and_regular_members_cost_little),
        cmocka_unit_test(interleaved_streams_and_repeated_texts_cost_two_bits_each),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
