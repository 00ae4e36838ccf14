/* block_kit.h - checks of samples and blocks that the unit tests and the fuzzers share. */
#ifndef TESTS_BLOCK_KIT_H
#define TESTS_BLOCK_KIT_H

#include "base/big_endian.h"
#include "base/hash.h"
#include "base/utf8.h"
#include "history/series/block.h"
#include "history/decode/body_fields.h"

#include <math.h>
#include <stdlib.h>

static inline void
kit_check_sample(const struct sample *s)
{
    CHECK(llabs(s->ms) < FAR_MS - DAY_MS && s->ns < 1000000);
    CHECK(llabs(s->message_ms) <= FAR_MS && llabs(s->expires_ms) <= FAR_MS);
    CHECK(sample_weight(s) <= SAMPLE_READINGS_MAX);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading *r = &s->reading[i];
        CHECK(r->kind <= READING_END && !r->is_hidden);
        CHECK(r->field.n <= FIELD_PATH_BYTES_MAX && utf8_is_valid(r->field));
        if (r->kind == READING_NUMBER)
            CHECK(fabs(r->number) <= 1e100);
        else if (r->kind == READING_TEXT)
            CHECK((s->is_point || reading_weight(r) == 1) && utf8_is_valid(r->text));
        else if (r->kind != READING_END)
            CHECK(s->is_point && (r->kind == READING_INTEGER || (uint64_t)r->integer <= 1));
    }
}

static inline int
kit_compare_readings(const void *a, const void *b)
{
    return str_compare(((const struct reading *)a)->field, ((const struct reading *)b)->field);
}

/* Compares numbers by their bits. */
static inline void
kit_check_decoded(const struct sample *s, const struct sample *decoded, struct field_choice choice)
{
    CHECK(sample_compare(s, decoded) == 0 && s->is_point == decoded->is_point);
    CHECK(s->message_ms == decoded->message_ms && s->expires_ms == decoded->expires_ms);
    CHECK(memcmp(&s->delayed_id, &decoded->delayed_id, sizeof s->delayed_id) == 0);
    uint32_t chosen = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading *r = &s->reading[i];
        if (choice.wants && !choice.wants(choice.ctx, r->field))
            continue;
        const struct reading *copy =
            bsearch(r, decoded->reading, decoded->count, sizeof *r, kit_compare_readings);
        CHECK(copy && copy->kind == r->kind);
        CHECK(r->kind != READING_TEXT || str_eq(copy->text, r->text));
        CHECK(!reading_is_number(r) || copy->integer == r->integer);
        chosen++;
    }
    CHECK(decoded->count == chosen);
}

static inline bool
kit_wants_odd_field(const void *ctx, struct str field)
{
    (void)ctx;
    return field.n > 0 && field.p[field.n - 1] % 2 == 1;
}

/* Checks that the samples come back from their blocks, with all fields and with some.  Returns the
 * bytes of these blocks. */
static inline size_t
kit_round_trip(struct block_coder *c, const struct sample *samples, size_t count)
{
    const struct field_choice some = {.wants = kit_wants_odd_field}, all = {0};
    struct samples            whole = {0}, part = {0};
    size_t                    bytes = 0;
    for (size_t done = 0; done < count;) {
        struct buf block = {0};
        done += block_encode(c, samples + done, count - done, &block);
        CHECK(block_decode(c, buf_str(&block), all, &whole) == ERR_OK && whole.count == done);
        CHECK(block_decode(c, buf_str(&block), some, &part) == ERR_OK && part.count == done);
        bytes += block.n;
        buf_fini(&block);
    }
    for (size_t i = 0; i < count; i++) {
        kit_check_decoded(&samples[i], &whole.at[i], all);
        kit_check_decoded(&samples[i], &part.at[i], some);
    }
    samples_fini(&whole);
    samples_fini(&part);
    return bytes;
}

/* Gives any bytes a correct checksum, and returns whether the decoder accepts them.  If it does,
 * the samples have to be valid. */
static inline bool
kit_is_block_accepted(struct block_coder *c, struct str unsealed)
{
    struct samples list  = {0};
    struct buf     block = {0};
    uint8_t        checksum[4];
    be_put(checksum, hash_crc32(0, unsealed), sizeof checksum);
    buf_reserve(&block, unsealed.n + sizeof checksum);
    CHECK(buf_add(&block, unsealed) == ERR_OK);
    CHECK(buf_add(&block, (struct str){checksum, sizeof checksum}) == ERR_OK);
    enum err e = block_decode(c, buf_str(&block), (struct field_choice){0}, &list);
    buf_fini(&block);
    CHECK(e == (list.count > 0 ? ERR_OK : ERR_CORRUPT));
    for (size_t i = 0; i < list.count; i++) {
        kit_check_sample(&list.at[i]);
        CHECK(i == 0 || list.at[i - 1].ms <= list.at[i].ms);
    }
    kit_round_trip(c, list.at, list.count);
    samples_fini(&list);
    return e == ERR_OK;
}

#endif
