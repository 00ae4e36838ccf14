/* Turns samples into columns (column.h), and back.
 *
 * The *head* of a sample is everything but its readings.  Each member of the heads is a column, in
 * a form that is usually constant.  Each field has a *section*, which a reader can skip.  A section
 * says which samples have the field and the kind of each reading, and then has one column of values
 * for each kind.  So an odd value does not disturb the differences between its neighbours, and a
 * field costs nothing in the samples that lack it. */
#include "history/series/block.h"

#include "base/big_endian.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/varint.h"
#include "history/decode/body_fields.h"
#include "history/series/column.h"

#include <math.h>
#include <stdlib.h>

enum {
    VERSION        = 1,
    CHECKSUM_BYTES = 4,
    NS_PER_MS      = 1000000,
    SCALE_MAX      = 12,
    DOUBLE_DIGITS  = 18, /* a double that is stored as its bits costs about this many digits */
    /* In a block, READING_NUMBER is a scaled integer, and this kind is any other number. */
    KIND_DOUBLE = READING_END + 1,
    KIND_COUNT,
};

enum head {
    HEAD_MS,
    HEAD_NS,
    HEAD_POSITION,
    HEAD_IS_POINT,
    HEAD_STREAM,
    HEAD_SEQ,
    HEAD_LAMPORT,
    HEAD_MESSAGE_MS,
    HEAD_EXPIRY,
    HEAD_DELAYED_STREAM,
    HEAD_DELAYED_SEQ,
    HEAD_COUNT,
};

static const double powers_of_ten[SCALE_MAX + 1] = {1,   1e1, 1e2, 1e3,  1e4,  1e5, 1e6,
                                                    1e7, 1e8, 1e9, 1e10, 1e11, 1e12};

struct block_coder {
    struct column_coder columns;
    struct buf          block, section;
    /* The columns of the heads or of one section, one after the other.  A small block touches only
     * the start. */
    uint64_t table[HEAD_COUNT * BLOCK_SAMPLES_MAX];
};

/* The previous sample of a stream, which predicts its next one. */
struct previous {
    uint64_t seq, lamport, message_ms;
};

struct block_coder *
block_coder_new(void)
{
    struct block_coder *c = mem_resize(NULL, sizeof *c);
    return memset(c, 0, offsetof(struct block_coder, table));
}

void
block_coder_free(struct block_coder *c)
{
    if (!c)
        return;
    column_coder_fini(&c->columns);
    buf_fini(&c->block);
    buf_fini(&c->section);
    mem_free(c);
}

static void *
take_scratch(struct block_coder *c, size_t count, size_t bytes_each)
{
    return arena_take(&c->columns.scratch, count * bytes_each);
}

/* ---- encoding ---- */

/* Numbers distinct strings in the order in which they first appear. */
struct dictionary {
    struct str *words;
    uint16_t   *slots; /* a hash table of indexes plus 1 */
    size_t      count, mask;
    uint32_t    latest; /* the index that was returned last; most words repeat their predecessor */
};
static_assert(BLOCK_READINGS_MAX < UINT16_MAX, "a slot holds the index of any field");

/* One reading in the list of its field. */
struct cell {
    const struct reading *reading;
    const struct cell    *next;
    uint32_t              sample_index, field_index;
};

struct field {
    struct str         name;
    const struct cell *first;
    size_t             count;
};

static struct dictionary
make_dictionary(struct block_coder *c, size_t words_max)
{
    size_t slots = 2;
    while (slots < 2 * words_max)
        slots *= 2;
    return (struct dictionary){.words = take_scratch(c, words_max, sizeof(struct str)),
                               .slots = take_scratch(c, slots, sizeof(uint16_t)),
                               .mask  = slots - 1};
}

static inline uint32_t
intern_word(struct dictionary *d, struct str word)
{
    if (d->count > 0 && str_eq(d->words[d->latest], word))
        return d->latest;
    size_t at = (size_t)hash64(word) & d->mask;
    while (d->slots[at] != 0 && !str_eq(d->words[d->slots[at] - 1], word))
        at = (at + 1) & d->mask;
    if (d->slots[at] == 0) {
        d->words[d->count++] = word;
        d->slots[at]         = (uint16_t)d->count;
    }
    return d->latest = d->slots[at] - 1U;
}

static void
put_heads(struct block_coder *c, const struct sample *samples, size_t count)
{
    struct dictionary streams  = make_dictionary(c, count);
    uint64_t         *ids      = take_scratch(c, count, sizeof *ids);
    struct previous  *previous = take_scratch(c, count, sizeof *previous);
    for (size_t i = 0; i < count; i++) {
        const struct sample *s      = &samples[i];
        struct str           id     = {(const uint8_t *)&s->id.stream, sizeof s->id.stream};
        uint32_t             stream = intern_word(&streams, id);
        struct previous     *p      = &previous[stream];
        uint64_t             step = s->id.seq - p->seq, ms = (uint64_t)s->ms;

        const uint64_t head[HEAD_COUNT] = {
            [HEAD_MS]         = ms,
            [HEAD_NS]         = s->ns,
            [HEAD_POSITION]   = s->position,
            [HEAD_IS_POINT]   = s->is_point,
            [HEAD_STREAM]     = stream,
            [HEAD_SEQ]        = step,
            [HEAD_LAMPORT]    = s->lamport - p->lamport - step,
            [HEAD_MESSAGE_MS] = (uint64_t)s->message_ms - (step == 0 ? p->message_ms : ms),
            [HEAD_EXPIRY] = s->expires_ms ? zigzag_encode(s->expires_ms - s->message_ms) + 1 : 0,
            [HEAD_DELAYED_STREAM] = s->delayed_id.stream,
            [HEAD_DELAYED_SEQ]    = s->delayed_id.seq,
        };
        for (size_t k = 0; k < HEAD_COUNT; k++)
            c->table[k * count + i] = head[k];
        ids[stream] = s->id.stream;
        *p          = (struct previous){s->id.seq, s->lamport, (uint64_t)s->message_ms};
    }
    column_put_varint(&c->block, streams.count);
    column_put_integers(&c->columns, &c->block, ids, streams.count);
    for (size_t k = 0; k < HEAD_COUNT; k++)
        column_put_integers(&c->columns, &c->block, c->table + k * count, count);
}

static uint64_t
bits_of(double number)
{
    uint64_t bits;
    memcpy(&bits, &number, sizeof bits);
    return bits;
}

static double
unscale_number(uint64_t scaled, size_t scale)
{
    return (double)(int64_t)scaled / powers_of_ten[scale];
}

/* Returns false unless the decoder would get the very same bits back. */
static bool
scale_number(double number, size_t scale, uint64_t *scaled)
{
    double product = number * powers_of_ten[scale];
    if (!(fabs(product) < 0x1p53))
        return false;
    *scaled = (uint64_t)(int64_t)(product + copysign(0.5, product));
    return bits_of(unscale_number(*scaled, scale)) == bits_of(number);
}

/* Returns the number of decimal places that saves the most.  A further place lets more numbers be
 * scaled, but adds a digit to each.  Repeated numbers are cheap either way, and do not count. */
static size_t
choose_scale(const struct field *field)
{
    size_t   needing[SCALE_MAX + 2] = {0};
    uint64_t last                   = 0, scaled;
    for (const struct cell *cell = field->first; cell; cell = cell->next) {
        const struct reading *r = cell->reading;
        if (r->kind != READING_NUMBER || bits_of(r->number) == last)
            continue;
        size_t scale = 0;
        while (scale <= SCALE_MAX && !scale_number(r->number, scale, &scaled))
            scale++;
        needing[scale]++;
        last = bits_of(r->number);
    }
    size_t best = 0, best_saving = 0, fitting = 0;
    for (size_t scale = 0; scale <= SCALE_MAX; scale++) {
        fitting += needing[scale];
        if (fitting * (DOUBLE_DIGITS - scale) > best_saving) {
            best        = scale;
            best_saving = fitting * (DOUBLE_DIGITS - scale);
        }
    }
    return best;
}

static void
put_section(struct block_coder *c, const struct field *field)
{
    size_t    count = field->count, scale = choose_scale(field), of_kind[KIND_COUNT] = {0}, i = 0;
    uint64_t *absences = c->table, *kinds = absences + count, *values = kinds + count;
    struct dictionary texts = {0};
    for (const struct cell *cell = field->first; cell; cell = cell->next, i++) {
        const struct reading *r     = cell->reading;
        size_t                kind  = r->kind;
        uint64_t              value = 0;
        if (kind == READING_NUMBER && !scale_number(r->number, scale, &value)) {
            kind  = KIND_DOUBLE;
            value = bits_of(r->number);
        } else if (kind == READING_INTEGER || kind == READING_BOOLEAN) {
            value = (uint64_t)r->integer;
        } else if (kind == READING_TEXT) {
            if (!texts.words)
                texts = make_dictionary(c, count);
            value = intern_word(&texts, r->text);
        }
        absences[i]                            = cell->sample_index - i;
        kinds[i]                               = kind;
        values[kind * count + of_kind[kind]++] = value;
    }

    struct buf *out = &c->section;
    buf_reset(out);
    column_put_varint(out, count);
    column_put_integers(&c->columns, out, absences, count);
    column_put_integers(&c->columns, out, kinds, count);
    column_put_varint(out, scale);
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        column_put_integers(&c->columns, out, values + kind * count, of_kind[kind]);
    if (texts.count > 0) {
        column_put_varint(out, texts.count);
        column_put_strings(&c->columns, out, texts.words, texts.count);
    }
    column_put_bytes(&c->block, buf_str(out));
}

static int
compare_fields(const void *a, const void *b)
{
    return str_compare(((const struct field *)a)->name, ((const struct field *)b)->name);
}

static void
put_fields(struct block_coder *c, const struct sample *samples, size_t count, size_t readings)
{
    struct dictionary names = make_dictionary(c, readings);
    struct cell      *cells = take_scratch(c, readings, sizeof *cells), *end = cells;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; k < samples[i].count; k++) {
            const struct reading *r = &samples[i].reading[k];
            /* Most samples have the fields of their predecessor. */
            const struct cell *above =
                i > 0 && k < samples[i - 1].count ? end - samples[i - 1].count : NULL;
            bool is_same = above && block_shares_field(r, above->reading);
            *end++       = (struct cell){r, NULL, i,
                                   is_same ? above->field_index : intern_word(&names, r->field)};
        }
    struct field *fields = take_scratch(c, names.count, sizeof *fields);
    for (size_t i = readings; i-- > 0;) {
        struct field *f = &fields[cells[i].field_index];
        if (f->first && f->first->sample_index == cells[i].sample_index)
            *f = (struct field){.first = f->first->next, .count = f->count - 1};
        cells[i].next = f->first;
        *f            = (struct field){cells[i].reading->field, &cells[i], f->count + 1};
    }
    qsort(fields, names.count, sizeof *fields, compare_fields);
    for (size_t i = 0; i < names.count; i++)
        names.words[i] = fields[i].name;

    column_put_varint(&c->block, names.count);
    column_put_strings(&c->columns, &c->block, names.words, names.count);
    for (size_t i = 0; i < names.count; i++)
        put_section(c, &fields[i]);
}

size_t
block_encode(struct block_coder *c, const struct sample *samples, size_t count, struct buf *out)
{
    CHECK(count > 0 && sample_weight(samples) <= SAMPLE_READINGS_MAX);
    for (;;) {
        size_t taken = 0, readings = 0, weight = 0;
        while (taken < count && taken < BLOCK_SAMPLES_MAX &&
               (weight += sample_weight(&samples[taken])) <= BLOCK_READINGS_MAX)
            readings += samples[taken++].count;

        column_coder_reset(&c->columns, BLOCK_BYTES_MAX);
        buf_reset(&c->block);
        column_put_varint(&c->block, VERSION);
        column_put_varint(&c->block, taken);
        put_heads(c, samples, taken);
        put_fields(c, samples, taken, readings);
        uint8_t checksum[CHECKSUM_BYTES];
        be_put(checksum, hash_crc32(0, buf_str(&c->block)), sizeof checksum);
        CHECK(buf_add(&c->block, (struct str){checksum, sizeof checksum}) == ERR_OK);

        size_t bytes = c->block.n > c->columns.plain_bytes ? c->block.n : c->columns.plain_bytes;
        if (bytes <= BLOCK_BYTES_MAX) {
            CHECK(buf_add(out, buf_str(&c->block)) == ERR_OK);
            return taken;
        }
        /* Aiming an eighth lower keeps the attempts few, even if the samples differ in size. */
        CHECK(taken > 1);
        count = 1 + (taken - 1) * (BLOCK_BYTES_MAX - BLOCK_BYTES_MAX / 8) / bytes;
    }
}

/* ---- decoding ---- */

/* The samples that the caller wants: `count` of the block's `total`, from the index `first` on. */
struct part {
    struct sample *at;
    size_t         first, count, total;
};

/* The section of a chosen field. */
struct section {
    struct str name, unread;
    uint16_t  *sample_index;      /* within the part, for each of its readings */
    size_t     count, first, end; /* the readings from `first` up to `end` belong to the part */
};

static bool
is_within(int64_t ms, int64_t limit_ms)
{
    return ms >= -limit_ms && ms <= limit_ms;
}

/* Checks the times of all samples, and replaces *times with their span. */
static struct part
choose_part(struct column_coder *columns, const int64_t *ms, size_t count, struct span *times)
{
    size_t first = 0, end = 0;
    bool   is_valid = count > 0 && is_within(ms[0], FAR_MS - DAY_MS - 1) &&
                    is_within(ms[count - 1], FAR_MS - DAY_MS - 1);
    for (size_t i = 1; i < count; i++)
        is_valid &= ms[i - 1] <= ms[i];
    if (!column_require(columns, is_valid))
        return (struct part){.total = count};
    for (; end < count && ms[end] < times->until; end++)
        first += ms[end] < times->from;
    *times = (struct span){ms[0], ms[count - 1] + 1};
    return (struct part){NULL, first, end - first, count};
}

static struct part
get_heads(struct block_coder *c, struct str *in, size_t count, struct span *times,
          struct samples *out)
{
    struct column_coder *columns  = &c->columns;
    size_t               streams  = (size_t)column_get_varint(columns, in, count);
    uint64_t            *ids      = take_scratch(c, streams, sizeof *ids);
    struct previous     *previous = take_scratch(c, streams, sizeof *previous);
    uint64_t            *head[HEAD_COUNT];
    column_get_integers(columns, in, ids, streams);
    for (size_t k = 0; k < HEAD_COUNT; k++) {
        head[k] = c->table + k * count;
        column_get_integers(columns, in, head[k], count);
    }
    struct part part = choose_part(columns, (const int64_t *)head[HEAD_MS], count, times);
    part.at          = samples_extend(out, part.count);
    for (size_t i = 0;
         i < part.first + part.count && column_require(columns, head[HEAD_STREAM][i] < streams);
         i++) {
        uint64_t ms = head[HEAD_MS][i], step = head[HEAD_SEQ][i], expiry = head[HEAD_EXPIRY][i];
        struct previous *p = &previous[head[HEAD_STREAM][i]];
        p->seq += step;
        p->lamport += step + head[HEAD_LAMPORT][i];
        p->message_ms = head[HEAD_MESSAGE_MS][i] + (step == 0 ? p->message_ms : ms);
        if (i < part.first)
            continue;

        struct sample *s = &part.at[i - part.first];
        s->ms            = (int64_t)ms;
        s->ns            = (uint32_t)head[HEAD_NS][i];
        s->position      = (uint32_t)head[HEAD_POSITION][i];
        s->is_point      = head[HEAD_IS_POINT][i] != 0;
        s->id            = (struct mark){ids[head[HEAD_STREAM][i]], p->seq};
        s->lamport       = p->lamport;
        s->message_ms    = (int64_t)p->message_ms;
        s->expires_ms = expiry ? (int64_t)(p->message_ms + (uint64_t)zigzag_decode(expiry - 1)) : 0;
        s->delayed_id = (struct mark){head[HEAD_DELAYED_STREAM][i], head[HEAD_DELAYED_SEQ][i]};
        column_require(columns,
                       is_within(s->message_ms, FAR_MS) && is_within(s->expires_ms, FAR_MS));
        column_require(columns, head[HEAD_NS][i] < NS_PER_MS && head[HEAD_IS_POINT][i] <= 1 &&
                                    head[HEAD_POSITION][i] <= UINT32_MAX);
    }
    return part;
}

/* Reads which samples have the field, and counts the reading in each of them. */
static void
get_absences(struct block_coder *c, struct section *section, struct part part)
{
    uint64_t *absences    = c->table;
    section->sample_index = take_scratch(c, section->count, sizeof *section->sample_index);
    column_get_integers(&c->columns, &section->unread, absences, section->count);
    for (size_t i = 0; i < section->count; i++) {
        if (!column_require(&c->columns, absences[i] <= part.total - section->count &&
                                             (i == 0 || absences[i - 1] <= absences[i])))
            return;
        size_t index = i + (size_t)absences[i];
        if (index >= part.first + part.count)
            return;
        section->end++;
        if (index < part.first) {
            section->first++;
            continue;
        }
        section->sample_index[i] = (uint16_t)(index - part.first);
        part.at[index - part.first].count++;
    }
}

/* Reads the rest of the section, and appends each reading to its sample.  Returns true if one of
 * them weighs more than 1. */
static bool
get_readings(struct block_coder *c, struct section *section, struct sample *samples,
             struct arena *home)
{
    struct column_coder *columns = &c->columns;
    struct str          *in = &section->unread, *texts = NULL;
    size_t               count = section->count, of_kind[KIND_COUNT] = {0}, text_count = 0;
    uint64_t            *kinds = c->table, *next[KIND_COUNT];
    column_get_integers(columns, in, kinds, count);
    for (size_t i = 0; i < count && column_require(columns, kinds[i] < KIND_COUNT); i++)
        of_kind[kinds[i]]++;
    size_t scale = (size_t)column_get_varint(columns, in, SCALE_MAX);
    for (size_t kind = 0; kind < KIND_COUNT; kind++) {
        next[kind] = kinds + (1 + kind) * count;
        column_get_integers(columns, in, next[kind], of_kind[kind]);
    }
    if (of_kind[READING_TEXT] > 0) {
        text_count = (size_t)column_get_varint(columns, in, of_kind[READING_TEXT]);
        texts      = column_get_strings(columns, in, text_count, POINT_TEXT_BYTES_MAX, home);
    }
    column_require(columns, in->n == 0);

    bool has_long_text = false;
    for (size_t i = 0; i < section->first && !columns->is_corrupt; i++)
        next[kinds[i]]++;
    for (size_t i = section->first; i < section->end && !columns->is_corrupt; i++) {
        struct sample  *s    = &samples[section->sample_index[i]];
        struct reading *r    = &s->reading[s->count++];
        uint64_t        kind = kinds[i], value = *next[kind]++;
        r->field = section->name;
        r->kind  = kind == KIND_DOUBLE ? READING_NUMBER : (enum reading_kind)kind;
        if (kind == READING_NUMBER) {
            r->number = unscale_number(value, scale);
        } else if (kind == KIND_DOUBLE) {
            memcpy(&r->number, &value, sizeof value);
            column_require(columns, fabs(r->number) <= 1e100);
        } else if (kind == READING_TEXT) {
            r->text = column_require(columns, value < text_count) ? texts[value] : STR("");
            has_long_text |= reading_weight(r) > 1;
            column_require(columns, s->is_point || reading_weight(r) == 1);
        } else if (kind == READING_END) {
            column_require(columns, value == 0);
        } else {
            r->integer = (int64_t)value;
            column_require(columns, s->is_point && (kind == READING_INTEGER || value <= 1));
        }
    }
    return has_long_text;
}

/* A block stores a repeated text once, but a reader may make a copy for each reading. */
static void
check_weights(struct column_coder *columns, const struct sample *samples, size_t count)
{
    size_t total = 0;
    for (size_t i = 0; i < count; i++) {
        size_t weight = sample_weight(&samples[i]);
        total += weight;
        column_require(columns, weight <= SAMPLE_READINGS_MAX && total <= BLOCK_READINGS_MAX);
    }
}

/* The readings of a sample lie side by side, so a first pass over the sections counts them. */
static void
get_fields(struct block_coder *c, struct str *in, struct field_choice choice, struct part part,
           struct arena *home)
{
    struct column_coder *columns = &c->columns;
    size_t               fields  = (size_t)column_get_varint(columns, in, BLOCK_READINGS_MAX);
    struct str     *names  = column_get_strings(columns, in, fields, FIELD_PATH_BYTES_MAX, home);
    struct section *chosen = take_scratch(c, fields, sizeof *chosen);
    size_t          chosen_count = 0, chosen_readings = 0, readings = 0;
    for (size_t i = 0; i < fields; i++) {
        struct section section = {.name = names[i], .unread = column_get_bytes(columns, in)};
        section.count          = (size_t)column_get_varint(columns, &section.unread, part.total);
        readings += section.count;
        if (!column_require(columns, section.count > 0 && readings <= BLOCK_READINGS_MAX &&
                                         (i == 0 || str_compare(names[i - 1], names[i]) < 0)))
            return;
        if (choice.wants && !choice.wants(choice.ctx, section.name))
            continue;
        get_absences(c, &section, part);
        chosen[chosen_count++] = section;
        chosen_readings += section.end - section.first;
    }
    struct reading *room = arena_take(home, chosen_readings * sizeof *room);
    for (struct sample *s = part.at; s < part.at + part.count; s++) {
        column_require(columns, s->count <= SAMPLE_READINGS_MAX);
        s->reading = room;
        room += s->count;
        s->count = 0;
    }
    bool has_long_text = false;
    for (size_t i = 0; i < chosen_count; i++)
        has_long_text |= get_readings(c, &chosen[i], part.at, home);
    if (has_long_text)
        check_weights(columns, part.at, part.count);
}

enum err
block_decode(struct block_coder *c, struct str block, struct field_choice fields,
             struct samples *out)
{
    return block_decode_part(c, block, fields, &SPAN_ALL, out);
}

enum err
block_decode_part(struct block_coder *c, struct str block, struct field_choice fields,
                  struct span *times, struct samples *out)
{
    if (block.n <= CHECKSUM_BYTES || block.n > BLOCK_BYTES_MAX || block.p[0] != VERSION)
        return ERR_CORRUPT;
    size_t end = block.n - CHECKSUM_BYTES;
    if (hash_crc32(0, str_cut(block, 0, end)) != be_get(block.p + end, CHECKSUM_BYTES))
        return ERR_CORRUPT;

    column_coder_reset(&c->columns, BLOCK_BYTES_MAX);
    struct str        in    = str_cut(block, 1, end);
    size_t            count = (size_t)column_get_varint(&c->columns, &in, BLOCK_SAMPLES_MAX);
    const struct part part  = get_heads(c, &in, count, times, out);
    get_fields(c, &in, fields, part, &out->arena);
    if (column_require(&c->columns, in.n == 0))
        return ERR_OK;
    out->count -= part.count;
    return ERR_CORRUPT;
}
