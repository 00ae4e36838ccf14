#include "history/decode/packed_write.h"

#include "base/big_endian.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "core/types/types_points.h"
#include "history/decode/reading.h"

#include <math.h>
#include <zlib.h>

enum {
    POINT_BYTES_MAX = LINE_FIELDS_MAX * (FIELD_PATH_BYTES_MAX + 16) + POINT_TEXT_BYTES_MAX + 1024,
    DOUBLE_FOLLOWS  = 7,
    NUMBER_FORMS    = 8,
    POSITION_SLOTS  = 4096,
};

static const double scales[DOUBLE_FOLLOWS] = {1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6};

/* ---- packing ---- */

static void
append_number(struct buf *out, const struct reading *r)
{
    for (uint64_t places = 0; places < DOUBLE_FOLLOWS && fabs(r->number) < 1e11; places++) {
        int64_t digits = (int64_t)(r->number * scales[places] + (r->number < 0 ? -0.5 : 0.5));
        const struct reading back = {.number = (double)digits / scales[places]};
        if (back.integer == r->integer) {
            varint_append(out, zigzag_encode(digits) * NUMBER_FORMS + places);
            return;
        }
    }
    uint8_t bytes[1 + sizeof(double)] = {DOUBLE_FOLLOWS};
    be_put(bytes + 1, (uint64_t)r->integer, sizeof(double));
    buf_append(out, (struct str){bytes, sizeof bytes});
}

void
packed_write_make_values(const struct line_parser *p, struct buf *out)
{
    for (const struct line_field *f = p->field; f < p->field + p->field_count; f++)
        if (f->reading.kind == READING_NUMBER)
            append_number(out, &f->reading);
        else if (f->reading.kind == READING_TEXT)
            varint_append_text(out, f->reading.text);
        else
            varint_append(out, zigzag_encode(f->reading.integer));
}

bool
packed_write_add(struct write_packer *w, const struct offered_point *p)
{
    size_t shared = 0;
    while (shared < w->topic.n && shared < p->topic.n && w->topic.p[shared] == p->topic.p[shared])
        shared++;
    struct buf fields = w->scratch;
    buf_reset(&fields);
    for (uint32_t i = 0; i < p->field_count; i++) {
        varint_append(&fields, p->field[i].kind);
        varint_append_text(&fields, p->field[i].path);
    }
    bool is_same = str_eq(buf_str(&fields), buf_str(&w->fields));
    varint_append(&w->names, shared);
    varint_append_text(&w->names, str_cut(p->topic, shared, p->topic.n));
    varint_append(&w->names, zigzag_encode((int64_t)((uint64_t)p->time_ns - (uint64_t)w->time_ns)));
    varint_append_text(&w->names, is_same ? STR("") : buf_str(&fields));
    buf_append(&w->values, p->body);
    buf_reset(&w->topic);
    buf_append(&w->topic, p->topic);
    w->scratch = w->fields;
    w->fields  = fields;
    w->time_ns = p->time_ns;
    return w->names.n + w->values.n > PACKED_WRITE_BYTES_MAX - POINT_BYTES_MAX;
}

void
packed_write_seal(struct write_packer *w, struct buf *body)
{
    if (w->names.n == 0)
        return;
    buf_reset(&w->scratch);
    varint_append_text(&w->scratch, buf_str(&w->names));
    z_stream z = {.next_in   = w->scratch.p,
                  .avail_in  = (uInt)w->scratch.n,
                  .avail_out = (uInt)(compressBound(w->scratch.n) + compressBound(w->values.n))};
    CHECK(buf_room(body, z.avail_out, &z.next_out) == ERR_OK);
    CHECK(deflateInit(&z, Z_BEST_SPEED) == Z_OK && deflate(&z, Z_BLOCK) == Z_OK);
    /* Values seldom repeat, so the search for repetitions would only take time. */
    CHECK(deflateParams(&z, Z_BEST_SPEED, Z_HUFFMAN_ONLY) == Z_OK);
    z.next_in  = w->values.p;
    z.avail_in = (uInt)w->values.n;
    CHECK(deflate(&z, Z_FINISH) == Z_STREAM_END);
    buf_grew(body, z.total_out);
    deflateEnd(&z);
    packed_write_discard(w);
}

void
packed_write_discard(struct write_packer *w)
{
    buf_fini(&w->names);
    buf_fini(&w->values);
    buf_fini(&w->topic);
    buf_fini(&w->fields);
    buf_fini(&w->scratch);
    *w = (struct write_packer){0};
}

/* ---- unpacking ---- */

struct unpacker {
    struct str names, values, topic;
    int64_t    time_ns;
    uint32_t   field_count;
    /* Positions have to differ only within a topic, and small ones take less room in a block. */
    uint32_t       position[POSITION_SLOTS];
    struct reading field[LINE_FIELDS_MAX], reading[LINE_FIELDS_MAX];
    uint8_t        topic_room[TOPIC_BYTES_MAX], plain[PACKED_WRITE_BYTES_MAX];
};

static bool
read_fields(struct unpacker *u, struct str fields)
{
    for (u->field_count = 0; fields.n > 0; u->field_count++) {
        struct str path;
        uint64_t   kind;
        if (u->field_count == LINE_FIELDS_MAX || !varint_take(&fields, &kind) ||
            kind > READING_TEXT || !varint_take_text(&fields, &path) || path.n == 0 ||
            path.n > FIELD_PATH_BYTES_MAX || !utf8_is_valid(path))
            return false;
        for (uint32_t i = 0; i < u->field_count; i++)
            if (str_eq(u->field[i].field, path))
                return false;
        u->field[u->field_count] = (struct reading){.field = path, .kind = (enum reading_kind)kind};
    }
    return true;
}

static bool
take_value(struct str *values, struct reading *r)
{
    uint64_t number;
    if (r->kind == READING_TEXT)
        return varint_take_text(values, &r->text) && utf8_is_valid(r->text);
    if (!varint_take(values, &number))
        return false;
    if (r->kind != READING_NUMBER) {
        r->integer = zigzag_decode(number);
        return r->kind == READING_INTEGER || r->integer == 0 || r->integer == 1;
    }
    if (number % NUMBER_FORMS != DOUBLE_FOLLOWS) {
        r->number = (double)zigzag_decode(number / NUMBER_FORMS) / scales[number % NUMBER_FORMS];
        return true;
    }
    if (values->n < sizeof(double))
        return false;
    r->integer = (int64_t)be_get(values->p, sizeof(double));
    *values    = str_cut(*values, sizeof(double), values->n);
    return fabs(r->number) <= 1e100;
}

static bool
take_point(struct unpacker *u, struct sample *s)
{
    uint64_t   shared, step_ns;
    struct str rest, fields;
    if (!varint_take(&u->names, &shared) || shared > u->topic.n ||
        !varint_take_text(&u->names, &rest) || shared + rest.n > TOPIC_BYTES_MAX ||
        !varint_take(&u->names, &step_ns) || !varint_take_text(&u->names, &fields) ||
        (fields.n > 0 && !read_fields(u, fields)))
        return false;
    memcpy(u->topic_room + shared, rest.p, rest.n);
    u->topic      = (struct str){u->topic_room, (size_t)shared + rest.n};
    u->time_ns    = (int64_t)((uint64_t)u->time_ns + (uint64_t)zigzag_decode(step_ns));
    s->ms         = time_index(u->time_ns, MS_NS);
    s->ns         = (uint32_t)((u->time_ns % MS_NS + MS_NS) % MS_NS);
    s->message_ms = time_max(s->message_ms, s->ms - READING_AHEAD_MS); /* as for a message */
    s->position   = u->position[hash64(u->topic) % POSITION_SLOTS]++;
    s->reading    = memcpy(u->reading, u->field, u->field_count * sizeof *u->field);
    for (; s->count < u->field_count; s->count++)
        if (!take_value(&u->values, &s->reading[s->count]))
            return false;
    return s->count > 0 && sample_weight(s) <= SAMPLE_READINGS_MAX && !topic_problem(u->topic);
}

/* A deletion finds the write by its filter, so no point may lie outside that. */
bool
packed_write_visit(const struct entry *e, packed_visitor *visit, void *ctx)
{
    const struct str filter = points_write_filter(e->topic, e->headers);
    struct unpacker *u      = mem_resize(NULL, sizeof *u);
    uLongf           bytes  = sizeof u->plain;
    memset(u, 0, offsetof(struct unpacker, field));
    bool is_valid = influx_topic_has_prefix(filter) && !filter_problem(filter) &&
                    uncompress(u->plain, &bytes, e->body.p, e->body.n) == Z_OK;
    u->values = (struct str){u->plain, bytes};
    is_valid  = is_valid && varint_take_text(&u->values, &u->names);
    while (is_valid && u->names.n + u->values.n > 0) {
        struct sample s = {
            .id = e->mark, .lamport = e->lamport, .message_ms = e->wall.ms, .is_point = true};
        is_valid = take_point(u, &s) && filter_match(filter, u->topic);
        if (is_valid)
            visit(ctx, u->topic, &s);
    }
    mem_free(u);
    return is_valid;
}
