/* A *chunk* is a run of bytes that is deflated if that makes it shorter.  Each column is a chunk,
 * so each gets a Huffman code that fits its values, and a reader can skip the other columns.
 *
 * The times 5000, 6000, 7000, 9000, 10000 have the differences 1000, 1000, 2000, 1000.  They are
 * stored as the first value 5000, the *centre* 1000, the *unit* 1000 and the *residuals* 0, 0, 1,
 * 0. */
#include "history/series/column.h"

#include "base/mem.h"
#include "base/utf8.h"
#include "base/varint.h"

#define ZLIB_CONST
#include <zlib.h>

enum {
    /* A call of zlib takes longer than all the rest of a small block. */
    INTEGERS_DEFLATED_BYTES_MIN = 48,
    STRINGS_DEFLATED_BYTES_MIN  = 256,
    NOISE_BYTES_MAX             = 640,
    NOISE_SYMBOLS_MIN           = 128,
    PATTERN_BYTES_MIN           = 4096,
    ZLIB_MEMORY_LEVEL           = 8,
    MEDIAN_PICKS_MAX            = 31,
};

/* These numbers are part of the format. */
enum form { FORM_ZEROS, FORM_CONSTANT, FORM_VALUES, FORM_DIFFERENCES, FORM_SECOND_DIFFERENCES };

void
column_coder_reset(struct column_coder *c, size_t plain_bytes_max)
{
    arena_reset(&c->scratch);
    c->plain_bytes     = 0;
    c->plain_bytes_max = plain_bytes_max;
    c->is_corrupt      = false;
}

void
column_coder_fini(struct column_coder *c)
{
    deflateEnd(c->integer_deflater);
    deflateEnd(c->string_deflater);
    inflateEnd(c->inflater);
    mem_free(c->integer_deflater);
    mem_free(c->string_deflater);
    mem_free(c->inflater);
    buf_fini(&c->plain);
    buf_fini(&c->deflated);
    buf_fini(&c->differences);
    arena_fini(&c->scratch);
}

static void *
make_room(struct buf *b, size_t bytes)
{
    uint8_t *room = NULL;
    CHECK(buf_room(b, bytes + 1, &room) == ERR_OK);
    return room;
}

/* ---- writing ---- */

void
column_put_varint(struct buf *out, uint64_t value)
{
    buf_grew(out, varint_put(make_room(out, VARINT_BYTES_MAX), value));
}

void
column_put_bytes(struct buf *out, struct str bytes)
{
    column_put_varint(out, bytes.n);
    CHECK(buf_add(out, bytes) == ERR_OK);
}

/* Returns the deflated bytes, or `plain` if deflating saves nothing. */
static struct str
deflate_chunk(struct column_coder *c, z_stream **deflater, int strategy, struct str plain)
{
    if (!*deflater) {
        *deflater = mem_new(sizeof **deflater);
        CHECK(deflateInit2(*deflater, Z_DEFAULT_COMPRESSION, Z_DEFLATED, -MAX_WBITS,
                           ZLIB_MEMORY_LEVEL, strategy) == Z_OK);
    }
    z_stream *z    = *deflater;
    uint8_t  *room = make_room(&c->deflated, plain.n);
    CHECK(deflateReset(z) == Z_OK);
    z->next_in   = plain.p;
    z->avail_in  = (uInt)plain.n;
    z->next_out  = room;
    z->avail_out = (uInt)plain.n - 1;
    return deflate(z, Z_FINISH) == Z_STREAM_END ? (struct str){room, z->total_out} : plain;
}

static void
put_chunk(struct column_coder *c, struct buf *out, size_t plain_bytes, struct str stored)
{
    c->plain_bytes += plain_bytes;
    column_put_varint(out, plain_bytes - stored.n);
    column_put_bytes(out, stored);
}

static uint64_t
estimate_median(const uint64_t *values, size_t count)
{
    int64_t sorted[MEDIAN_PICKS_MAX] = {0};
    size_t  picks                    = count < MEDIAN_PICKS_MAX ? 3 : MEDIAN_PICKS_MAX;
    for (size_t i = 0, stride = count / picks; i < picks; i++) {
        int64_t value = (int64_t)values[count - 1 - i * stride];
        size_t  k     = i;
        for (; k > 0 && sorted[k - 1] > value; k--)
            sorted[k] = sorted[k - 1];
        sorted[k] = value;
    }
    return (uint64_t)sorted[picks / 2];
}

static uint64_t
distance_between(uint64_t a, uint64_t b)
{
    return (int64_t)(a - b) < 0 ? b - a : a - b;
}

struct prediction {
    enum form       form;
    const uint64_t *terms; /* for each value after the first: that value, or its difference */
    uint64_t        centre;
    size_t          bits; /* of all distances between a term and the centre */
};

/* Noise around a level is cheapest as values, a drift as differences, and a meter's total as
 * differences of differences. */
static struct prediction
choose_prediction(struct column_coder *c, const uint64_t *values, size_t term_count)
{
    uint64_t *once  = make_room(&c->differences, 2 * term_count * sizeof *once);
    uint64_t *twice = once + term_count;
    for (size_t i = 0; i < term_count; i++) {
        once[i]  = values[i + 1] - values[i];
        twice[i] = once[i] - (i > 0 ? once[i - 1] : 0);
    }
    const uint64_t   *terms[] = {values + 1, once, twice};
    struct prediction best    = {.terms = once, .bits = SIZE_MAX};
    for (enum form form = FORM_VALUES; form <= FORM_SECOND_DIFFERENCES && best.bits > 0; form++) {
        struct prediction p = {.form = form, .terms = terms[form - FORM_VALUES]};
        p.centre            = estimate_median(p.terms, term_count);
        for (size_t i = 0; i < term_count; i++)
            p.bits +=
                (size_t)(63 - __builtin_clzll(2 * distance_between(p.terms[i], p.centre) + 1));
        if (p.bits < best.bits)
            best = p;
    }
    return best;
}

/* Returns the greatest common divisor of the distances from the centre, or 0 if all are 0. */
static uint64_t
find_unit(const struct prediction *p, size_t term_count)
{
    uint64_t unit = 0;
    for (size_t i = 0; i < term_count && unit != 1; i++)
        for (uint64_t other = distance_between(p->terms[i], p->centre); other != 0;) {
            uint64_t rest = unit % other;
            unit          = other;
            other         = rest;
        }
    return unit;
}

/* Returns true if two of the bytes are equal as seldom as two random numbers of 7 bits.  A Huffman
 * code then saves less than a bit for each, which in a short chunk hardly pays for its table. */
static bool
is_short_noise(struct str plain)
{
    uint16_t seen[UINT8_MAX + 1] = {0};
    size_t   equal_pairs         = 0;
    if (plain.n > NOISE_BYTES_MAX)
        return false;
    for (size_t i = 0; i < plain.n; i++)
        equal_pairs += seen[plain.p[i]]++;
    return equal_pairs * NOISE_SYMBOLS_MIN <= plain.n * (plain.n - 1) / 2;
}

void
column_put_integers(struct column_coder *c, struct buf *out, const uint64_t *values, size_t count)
{
    if (count == 0)
        return;
    size_t term_count = count - 1;
    if (memcmp(values, values + 1, term_count * sizeof *values) == 0) {
        column_put_varint(out, values[0] == 0 ? FORM_ZEROS : FORM_CONSTANT);
        if (values[0] != 0)
            column_put_varint(out, zigzag_encode((int64_t)values[0]));
        return;
    }
    struct prediction p    = choose_prediction(c, values, term_count);
    uint64_t          unit = find_unit(&p, term_count);
    column_put_varint(out, p.form);
    column_put_varint(out, zigzag_encode((int64_t)values[0]));
    column_put_varint(out, zigzag_encode((int64_t)p.centre));
    column_put_varint(out, unit);
    if (unit == 0)
        return;

    uint8_t *room  = make_room(&c->plain, term_count * VARINT_BYTES_MAX);
    size_t   bytes = 0;
    for (size_t i = 0; i < term_count; i++) {
        int64_t offset = (int64_t)(p.terms[i] - p.centre);
        bytes +=
            varint_put(room + bytes, zigzag_encode(unit > 1 ? offset / (int64_t)unit : offset));
    }
    struct str stored = {room, bytes};
    if (bytes >= INTEGERS_DEFLATED_BYTES_MIN && !is_short_noise(stored))
        stored = deflate_chunk(c, &c->integer_deflater, Z_RLE, stored);
    /* Real devices repeat patterns, such as their rhythm of sending.  The slower search for them
     * pays only in a long column with little noise. */
    if (bytes >= PATTERN_BYTES_MIN && stored.n < bytes / 3 && stored.n > bytes / 64) {
        const struct str plain      = {room, bytes};
        size_t           runs_bytes = stored.n;
        stored = deflate_chunk(c, &c->string_deflater, Z_DEFAULT_STRATEGY, plain);
        if (stored.n > runs_bytes)
            stored = deflate_chunk(c, &c->integer_deflater, Z_RLE, plain);
    }
    put_chunk(c, out, bytes, stored);
}

void
column_put_strings(struct column_coder *c, struct buf *out, const struct str *strings, size_t count)
{
    for (size_t i = 0; i < count; i++)
        column_put_bytes(&c->plain, strings[i]);
    struct str stored = count > 0 ? buf_str(&c->plain) : STR("");
    if (stored.n >= STRINGS_DEFLATED_BYTES_MIN)
        stored = deflate_chunk(c, &c->string_deflater, Z_DEFAULT_STRATEGY, stored);
    put_chunk(c, out, c->plain.n, stored);
    buf_reset(&c->plain);
}

/* ---- reading ---- */

uint64_t
column_get_varint(struct column_coder *c, struct str *in, uint64_t max)
{
    uint64_t value = 0;
    size_t   used  = varint_get(*in, &value);
    *in            = str_cut(*in, used, in->n);
    return column_require(c, used > 0 && value <= max) ? value : 0;
}

static uint64_t
get_signed(struct column_coder *c, struct str *in)
{
    return (uint64_t)zigzag_decode(column_get_varint(c, in, UINT64_MAX));
}

struct str
column_get_bytes(struct column_coder *c, struct str *in)
{
    size_t     length = (size_t)column_get_varint(c, in, in->n);
    struct str bytes  = str_cut(*in, 0, length);
    *in               = str_cut(*in, length, in->n);
    column_require(c, bytes.n == length);
    return bytes;
}

/* The result is valid until the next chunk is read. */
static struct str
get_chunk(struct column_coder *c, struct str *in)
{
    size_t     saved  = (size_t)column_get_varint(c, in, c->plain_bytes_max);
    struct str stored = column_get_bytes(c, in);
    size_t     bytes  = stored.n + saved;
    c->plain_bytes += bytes;
    if (!column_require(c, c->plain_bytes <= c->plain_bytes_max) || saved == 0)
        return stored;
    if (!c->inflater) {
        c->inflater = mem_new(sizeof *c->inflater);
        CHECK(inflateInit2(c->inflater, -MAX_WBITS) == Z_OK);
    }
    z_stream *z    = c->inflater;
    uint8_t  *room = make_room(&c->plain, bytes);
    CHECK(inflateReset(z) == Z_OK);
    z->next_in   = stored.p;
    z->avail_in  = (uInt)stored.n;
    z->next_out  = room;
    z->avail_out = (uInt)bytes;
    column_require(c,
                   inflate(z, Z_FINISH) == Z_STREAM_END && z->avail_in == 0 && z->avail_out == 0);
    return (struct str){room, z->total_out};
}

void
column_get_integers(struct column_coder *c, struct str *in, uint64_t *values, size_t count)
{
    if (count == 0)
        return;
    uint64_t form   = column_get_varint(c, in, FORM_SECOND_DIFFERENCES);
    uint64_t value  = form >= FORM_CONSTANT ? get_signed(c, in) : 0;
    uint64_t centre = form >= FORM_VALUES ? get_signed(c, in) : value;
    uint64_t unit   = form >= FORM_VALUES ? column_get_varint(c, in, UINT64_MAX) : 0;
    values[0]       = value;
    if (unit == 0 && centre == 0) {
        memset(values + 1, 0, (count - 1) * sizeof *values);
    } else if (unit == 0) {
        for (size_t i = 1; i < count; i++)
            values[i] = centre;
    } else {
        struct str residuals = get_chunk(c, in);
        size_t     used      = 1;
        for (size_t i = 1; i < count; i++) {
            uint64_t residual = 0;
            used              = varint_get(residuals, &residual);
            residuals         = (struct str){residuals.p + used, residuals.n - used};
            values[i]         = centre + unit * (uint64_t)zigzag_decode(residual);
        }
        column_require(c, used > 0 && residuals.n == 0);
    }
    uint64_t difference = 0;
    for (size_t i = 1; form >= FORM_DIFFERENCES && i < count; i++) {
        difference = values[i] + (form == FORM_SECOND_DIFFERENCES ? difference : 0);
        value += difference;
        values[i] = value;
    }
}

struct str *
column_get_strings(struct column_coder *c, struct str *in, size_t count, size_t bytes_max,
                   struct arena *home)
{
    struct str *strings = arena_take(&c->scratch, count * sizeof *strings);
    struct str  chunk   = get_chunk(c, in);
    chunk.p             = memcpy(arena_take(home, chunk.n), chunk.p, chunk.n);
    for (size_t i = 0; i < count; i++) {
        struct str s = column_get_bytes(c, &chunk);
        strings[i]   = column_require(c, s.n <= bytes_max && utf8_is_valid(s)) ? s : STR("");
    }
    column_require(c, chunk.n == 0);
    return strings;
}
