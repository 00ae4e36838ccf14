/* line_kit.h - the property that the tests and the fuzzer of line protocol share. */
#ifndef TESTS_LINE_KIT_H
#define TESTS_LINE_KIT_H

#include "core/topics/filter.h"
#include "history/decode/decode.h"
#include "history/decode/line_protocol.h"

/* Checks that the message of a parsed line has exactly its names, types and values. */
static inline void
kit_check_message(const struct line_parser *p, struct str topic, struct str body)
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
    const struct sample s = decode_message(&decoder, &e, &(struct reading_rule){0});
    CHECK(s.is_point && s.ms == -1 && s.ns == MS_NS - 1 && s.count == p->field_count);
    for (uint32_t i = 0; i < s.count; i++) {
        const struct reading *sent = &p->field[i].reading, *got = &s.reading[i];
        CHECK(str_eq(got->field, sent->field) && got->kind == sent->kind);
        CHECK(got->kind == READING_TEXT ? str_eq(got->text, sent->text)
                                        : got->integer == sent->integer);
    }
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
