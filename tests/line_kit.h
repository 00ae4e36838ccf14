/* line_kit.h - the property that the tests and the fuzzer of line protocol share. */
#ifndef TESTS_LINE_KIT_H
#define TESTS_LINE_KIT_H

#include "base/mem.h"
#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "history/decode/decode.h"
#include "history/decode/packed_write.h"

#include <zlib.h>

static inline void
kit_check_sample(void *parser, struct str topic, struct sample *s)
{
    const struct line_parser *p = parser;
    (void)topic;
    CHECK(s->is_point && s->ms == -1 && s->ns == MS_NS - 1 && s->count == p->field_count);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading *sent = &p->field[i].reading, *got = &s->reading[i];
        CHECK(str_eq(got->field, sent->field) && got->kind == sent->kind);
        CHECK(got->kind == READING_TEXT ? str_eq(got->text, sent->text)
                                        : got->integer == sent->integer);
    }
}

static inline void
kit_count_point(void *count, struct str topic, struct sample *s)
{
    CHECK(!client_topic_problem(topic) && s->count > 0);
    ++*(int *)count;
}

static inline bool
kit_visit_packed(struct str body, packed_visitor *visit, void *ctx)
{
    const struct entry e = {.topic   = STR(POINTS_TOPIC),
                            .headers = STR(POINTS_FILTER_HEADER "$influx/d/#\n"),
                            .body    = body};
    return packed_write_visit(&e, visit, ctx);
}

/* Returns the number of points in the packed write that inflates to these bytes, or -1. */
static inline int
kit_count_packed(struct str plain)
{
    uLongf   bytes = compressBound(plain.n);
    uint8_t *body  = mem_new(bytes);
    int      count = 0;
    CHECK(compress2(body, &bytes, plain.p, plain.n, Z_BEST_SPEED) == Z_OK);
    bool is_valid = kit_visit_packed((struct str){body, bytes}, kit_count_point, &count);
    mem_free(body);
    return is_valid ? count : -1;
}

/* Checks that a packed write gives the parsed line back, also where it shares the names. */
static inline void
kit_check_packed(struct line_parser *p, struct str topic)
{
    struct offered_field field[LINE_FIELDS_MAX];
    struct write_packer  packer = {0};
    struct buf           values = {0}, body = {0};
    for (uint32_t i = 0; i < p->field_count; i++)
        field[i] = (struct offered_field){p->field[i].reading.field, p->field[i].reading.kind};
    packed_write_make_values(p, &values);
    for (int i = 0; i < 2; i++)
        packed_write_add(&packer, &(struct offered_point){topic, buf_str(&values), -1, field,
                                                          .field_count = p->field_count});
    packed_write_seal(&packer, &body);
    CHECK(kit_visit_packed(buf_str(&body), kit_check_sample, p));
    buf_fini(&values);
    buf_fini(&body);
}

/* Checks that the message of a parsed line has exactly its names, types and values. */
static inline void
kit_check_message(struct line_parser *p, struct str topic, struct str body)
{
    struct decoder    decoder = {0};
    struct influx_key key;
    uint8_t           room[TOPIC_BYTES_MAX];
    CHECK(!client_topic_problem(topic) && influx_topic_parse(topic, room, &key));
    CHECK(str_eq(key.measurement, p->key.measurement) && key.tag_count == p->key.tag_count);
    for (uint32_t i = 0; i < key.tag_count; i++)
        CHECK(str_eq(influx_key_find_tag(&key, p->key.tag[i].key), p->key.tag[i].value));
    const struct entry e = {
        .topic = topic, .headers = STR(INFLUX_TIME_HEADER "-1\n"), .body = body};
    struct sample s = decode_message(&decoder, &e, &(struct reading_rule){0});
    kit_check_sample(p, topic, &s);
    kit_check_packed(p, topic);
    decoder_fini(&decoder);
}

/* Checks each line, and appends its topic, body and time, or its problem. */
static inline void
kit_describe_lines(struct str text, struct buf *out)
{
    struct line_parser p = {
        .unit_ns = 1, .dropped_tags = STR("id"), .key = {STR("d"), .policy = STR("p")}};
    for (bool is_in_string; text.n > 0;) {
        const struct str line  = str_cut(text, 0, line_find_end(text, &is_in_string));
        struct buf       topic = {0}, body = {0};
        text = str_cut(text, line.n + 1, text.n);
        if (line_is_comment(line))
            continue;
        const char *why = line_parse(&p, line);
        why             = why ? why : line_make_topic(&p, &topic);
        if (why) {
            buf_sayf(out, "%s;", why);
        } else {
            line_make_body(&p, &body);
            kit_check_message(&p, buf_str(&topic), buf_str(&body));
            buf_consume(&topic, strlen("$influx/d/p/"));
            buf_sayf(out, "%.*s %.*s %lld;", STR_ARG(buf_str(&topic)), STR_ARG(buf_str(&body)),
                     p.has_time ? (long long)p.time_ns : 0);
        }
        buf_fini(&topic);
        buf_fini(&body);
    }
    line_parser_fini(&p);
}

#endif
