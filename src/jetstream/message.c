/* message.c - the decoders of message.h.  All their input is untrusted. */
#include "jetstream/message.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "core/types/types_record.h"
#include "core/types/types_retained.h"
#include "jetstream/subject.h"

#include <time.h>

#define TIME_US_MAX UINT64_C(253402300799000000) /* the end of the year 9999 */

/* Returns 0 unless the text is a decimal number up to STAMP_MAX. */
static uint64_t
parse_number(struct str text)
{
    uint64_t n;
    return str_to_u64(text, &n) && n <= STAMP_MAX ? n : 0;
}

/* Converts a time such as "2026-01-02T03:04:05.678901234Z" to microseconds since 1970.  Returns 0
 * if the text is too short or the time is out of range. */
static uint64_t
read_time_us(struct str text)
{
    enum { DOT = sizeof "2026-01-02T03:04:05" - 1, DIGITS = 6 };
    if (text.n <= DOT)
        return 0;
    struct tm t         = {.tm_year = (int)parse_number(str_cut(text, 0, 4)) - 1900,
                           .tm_mon  = (int)parse_number(str_cut(text, 5, 7)) - 1,
                           .tm_mday = (int)parse_number(str_cut(text, 8, 10)),
                           .tm_hour = (int)parse_number(str_cut(text, 11, 13)),
                           .tm_min  = (int)parse_number(str_cut(text, 14, 16)),
                           .tm_sec  = (int)parse_number(str_cut(text, 17, DOT))};
    time_t    s         = timegm(&t);
    uint64_t  us        = 0;
    bool      has_digit = text.p[DOT] == '.';
    for (size_t i = DOT + 1; i <= DOT + DIGITS; i++) {
        has_digit = has_digit && i < text.n && text.p[i] >= '0' && text.p[i] <= '9';
        us        = us * 10 + (has_digit ? (unsigned)(text.p[i] - '0') : 0);
    }
    return s > 0 && (uint64_t)s < TIME_US_MAX / 1000000 ? (uint64_t)s * 1000000 + us : 0;
}

static bool
decode_key(struct str tokens, uint8_t room[TOPIC_BYTES_MAX], struct str *key)
{
    if (tokens.n > RECORD_KEY_BYTES_MAX || str_index(tokens, '/') < tokens.n)
        return false;
    for (size_t i = 0; i < tokens.n; i++)
        room[i] = tokens.p[i] == '.' ? '/' : tokens.p[i];
    *key = (struct str){room, tokens.n};
    return record_key_is_valid(*key);
}

bool
message_topic(const struct stream_partition *partition, struct str subject,
              uint8_t room[TOPIC_BYTES_MAX], struct str *topic)
{
    struct str rest = str_cut(subject, partition->prefix.n, subject.n);
    if (partition->is_bucket)
        return str_starts(subject, partition->prefix) && decode_key(rest, room, topic);
    return str_starts(subject, partition->prefix) &&
           (str_starts(rest, STR(KIND_PLAIN)) || str_starts(rest, STR(KIND_RETAINED))) &&
           subject_get(str_cut(rest, sizeof KIND_PLAIN - 1, rest.n), room, topic) &&
           subject_stream(*topic, partition->streams) == partition->index;
}

static bool
are_valid_headers(struct str text)
{
    return text.n <= HEADERS_BYTES_MAX && utf8_is_valid(text) &&
           (text.n == 0 || text.p[text.n - 1] == '\n');
}

/* Decodes the value of Hearsay-Headers to *at, advances *at, and returns the result.  Malformed
 * headers are dropped.  Only the subject decides whether a message is retained, even if another
 * program published it.  So the header that marks a retained message is added where it is missing,
 * and headers that claim it falsely are dropped. */
static struct str
decode_headers(uint8_t **at, struct str value, bool is_retained)
{
    struct str text;
    uint8_t   *begin = *at;
    if (header_get_value(value, begin, &text) && are_valid_headers(text) &&
        (is_retained || !headers_have_retain(text)))
        *at += text.n;
    if (is_retained && !headers_have_retain((struct str){begin, (size_t)(*at - begin)}))
        str_copy(at, STR(RETAIN_HEADER));
    return (struct str){begin, (size_t)(*at - begin)};
}

struct message *
message_from_nats(const struct stream_partition *partition, const struct nats_message *in,
                  uint64_t now_us)
{
    struct str source = in->header[NATS_HEADER_SOURCE], own = in->header[NATS_HEADER_ORIGIN];
    struct str subject = in->header[NATS_HEADER_SUBJECT], topic;
    uint8_t    room[TOPIC_BYTES_MAX];
    uint64_t   seq = parse_number(in->header[NATS_HEADER_SEQUENCE]);
    /* The source header is "STREAM SEQ ...", where SEQ is the message's number in the log. */
    if (partition->is_kept_stream) {
        str_take_until(&source, ' ');
        seq = parse_number(str_take_until(&source, ' '));
    }
    if (seq == 0)
        return NULL;
    if (!message_topic(partition, subject, room, &topic) || in->data.n > BODY_BYTES_MAX)
        topic = STR("");
    struct str stored = topic.n > 0 ? in->header[NATS_HEADER_STORED] : STR("");
    struct str body   = topic.n > 0 ? in->data : STR("");

    struct message *m =
        blob_new(sizeof *m + topic.n + own.n + stored.n + sizeof RETAIN_HEADER + body.n);
    uint8_t *at  = (uint8_t *)(m + 1);
    m->seq       = seq;
    m->id_hash   = hash64(in->header[NATS_HEADER_ID]);
    m->stored_us = read_time_us(in->header[NATS_HEADER_TIME]);
    m->lamport   = parse_number(str_take_until(&own, ' '));
    m->time_us   = parse_number(str_take_until(&own, ' '));
    if (m->time_us == 0)
        m->time_us = m->stored_us > 0 ? m->stored_us : now_us;
    if (header_get_value(own, at, &m->origin) && m->origin.n > 0 &&
        m->origin.n <= HOST_BYTES_MAX + sizeof ":65535" && utf8_is_valid(m->origin))
        at += m->origin.n;
    else
        m->origin = ORIGIN_UNKNOWN;
    m->topic   = str_copy(&at, topic);
    m->body    = str_copy(&at, body);
    m->headers = decode_headers(
        &at, stored,
        str_starts(str_cut(subject, partition->prefix.n, subject.n), STR(KIND_RETAINED)));
    return m;
}

/* Finds the known headers in a raw header block: "NATS/1.0\r\nName: value\r\n...". */
static void
read_header_lines(struct str text, struct nats_message *m)
{
    while (text.n > 0) {
        struct str line = str_take_until(&text, '\n');
        struct str name = str_take_until(&line, ':');
        for (int i = 0; i < NATS_HEADER_COUNT; i++)
            if (str_eq(name, str_of(nats_header_name[i])))
                m->header[i] = str_trim(str_cut(line, 0, str_index(line, '\r')));
    }
}

struct message *
message_from_json(const struct stream_partition *partition, const struct json_value *object)
{
    struct json_members all;
    struct nats_message in = {0};
    struct message     *m  = NULL;
    if (!api_parse_object(object, &all))
        return NULL;
    const struct json_value *seq  = json_member(&all, STR("seq"));
    struct str               head = api_text(&all, "hdrs"), data = api_text(&all, "data"), lines;
    uint8_t                 *room = mem_new(head.n + data.n + 1);
    if (seq && base64_decode(head, room, &lines) == ERR_OK &&
        base64_decode(data, room + head.n, &in.data) == ERR_OK) {
        read_header_lines(lines, &in);
        in.header[NATS_HEADER_SUBJECT]  = api_text(&all, "subject");
        in.header[NATS_HEADER_SEQUENCE] = seq->raw;
        in.header[NATS_HEADER_TIME]     = api_text(&all, "time");
        m                               = message_from_nats(partition, &in, 0);
    }
    mem_free(room);
    return m;
}

struct message *
message_new_gap(uint64_t from, uint64_t to)
{
    struct message *m = blob_new(sizeof *m);
    m->seq            = from;
    m->gap_to         = to;
    m->origin         = ORIGIN_UNKNOWN;
    return m;
}

struct message *
message_new_stub(uint64_t seq, struct str topic)
{
    struct message *m  = blob_new(sizeof *m + topic.n);
    uint8_t        *at = (uint8_t *)(m + 1);
    m->seq             = seq;
    m->topic           = str_copy(&at, topic);
    m->is_stub         = true;
    return m;
}

struct entry
message_entry(struct message *m, uint64_t stream)
{
    return (struct entry){.mark    = {stream, m->seq},
                          .lamport = m->lamport,
                          .wall    = {(int64_t)(m->time_us / 1000)},
                          .origin  = m->origin,
                          .topic   = m->topic,
                          .headers = m->headers,
                          .body    = m->body,
                          .blob    = m,
                          .gap_to  = m->gap_to};
}

/* ---- JSON ---- */

bool
api_parse_object(const struct json_value *value, struct json_members *m)
{
    const char *why;
    m->count = 0;
    return value && value->kind == JSON_KIND_OBJECT && json_parse(value->raw, m, &why) == ERR_OK;
}

uint64_t
api_number(const struct json_members *m, const char *name)
{
    const struct json_value *v = json_member(m, str_of(name));
    uint64_t                 n;
    return v && v->kind == JSON_KIND_NUMBER && str_to_u64(v->raw, &n) ? n : 0;
}

struct str
api_text(const struct json_members *m, const char *name)
{
    const struct json_value *v = json_member(m, str_of(name));
    return v && v->kind == JSON_KIND_STRING ? v->raw : STR("");
}

bool
api_flag(const struct json_members *m, const char *name)
{
    const struct json_value *v = json_member(m, str_of(name));
    return v && v->kind == JSON_KIND_TRUE;
}

void
api_parse_reply(const struct nats_message *reply, struct api_answer *a)
{
    struct json_members error;
    const char         *why;
    a->code = API_NO_ANSWER;
    a->why  = STR("no answer in time");
    if (!reply)
        return;
    if (str_eq(reply->header[NATS_HEADER_STATUS], STR("503"))) {
        a->code = API_NO_RESPONDERS;
        a->why  = STR("no server answers for it");
    } else if (json_parse(reply->data, &a->all, &why) != ERR_OK) {
        a->why = STR("the answer is not JSON");
    } else if (api_parse_object(json_member(&a->all, STR("error")), &error)) {
        a->code = api_number(&error, "err_code");
        a->code = a->code > API_NO_RESPONDERS ? a->code : API_NO_ANSWER;
        a->why  = api_text(&error, "description");
    } else {
        a->code = API_OK;
    }
}

bool
api_lacks_room(const struct api_answer *a)
{
    return a->code == API_SERVER_FULL || a->code == API_ACCOUNT_FULL ||
           a->code == API_STORAGE_FULL ||
           (a->code == API_STORE_FAILED && str_holds(a->why, STR("no space")));
}
