#include "client/request.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/publish_member.h"
#include "base/text.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "codec/http_url.h"
#include "codec/http_write.h"
#include "codec/json_write.h"

#include <stdio.h>
#include <string.h>

/* More meta than this is refused by the broker in any case: its heads are bounded. */
enum {
    META_MAX        = 48,
    HEADER_MAX      = META_MAX + PUBLISH_MEMBER_COUNT + 1,
    META_NAME_BYTES = 128,
    NUMBER_BYTES    = 24,
    KEY_BYTES_MAX   = 255,
    IN_HEAD_MAX     = 4 << 10, /* a longer cursor or query stands in a body */
    FIRST_HEAD_MAX  = 8 << 10, /* that a broker may take from who has not logged in yet */
};
#define LINES_TYPE "application/x-ndjson"

struct headers {
    struct http_header at[HEADER_MAX];
    size_t             count;
    char               name[META_MAX][META_NAME_BYTES];
};

/* The members of a publish (base/publish.def), as find_value() gives them. */
struct values {
    const char *of[PUBLISH_MEMBER_COUNT];
    char        number[PUBLISH_MEMBER_COUNT][NUMBER_BYTES];
};

static void
add_header(struct headers *h, const char *name, const char *value)
{
    h->at[h->count++] = (struct http_header){.name = str_of(name), .value = str_of(value)};
}

static void
add_login(struct headers *h, struct request_to to)
{
    if (to.login[0] != '\0')
        add_header(h, "Authorization", to.login);
}

/* ---- publish ---- */

static const char *
wrong_meta(const struct hearsay_publish *p)
{
    if (p->meta_count > META_MAX)
        return "too many meta pairs: at most 48 are allowed";
    for (size_t i = 0; i < p->meta_count; i++) {
        const struct hearsay_pair *m = &p->meta[i];
        size_t                     n = m->name ? strlen(m->name) : 0;
        if (n == 0 ||
            n + 1 + publish_member_name(PUBLISH_META, PUBLISH_BY_HTTP).n >= META_NAME_BYTES ||
            !m->value)
            return "meta: each pair needs a name of 1 to 113 characters and a value";
        if (!utf8_is_valid(str_of(m->value)))
            return "meta is not UTF-8";
    }
    return NULL;
}

static const char *
wrong_publish(const struct hearsay_publish *p)
{
    if (!p->topic || p->topic[0] == '\0')
        return "the topic is empty; name one, such as stocks or news/rome";
    if (!utf8_is_valid(str_of(p->topic)) || (p->type && !utf8_is_valid(str_of(p->type))))
        return "topic or type is not UTF-8";
    if (p->body_bytes > BODY_BYTES_MAX)
        return "the message is longer than 16 MiB; publish it in parts";
    if (p->body_bytes > 0 && !p->body)
        return "the message has no body";
    if (p->lamport > STAMP_MAX)
        return "a Lamport time must be below 2^53";
    if (p->after && p->after[0] && !request_is_cursor(p->after))
        return "`after` is not a cursor";
    return wrong_meta(p);
}

static bool
is_later(struct request_more more)
{
    return more.later && more.later[0] != '\0';
}

static const char *
unless_empty(const char *text)
{
    return text && text[0] != '\0' ? text : NULL;
}

/* The value of a member as text, perhaps in `number`.  NULL: the publish does not have it. */
static const char *
find_value(enum publish_member member, const struct hearsay_publish *p,
           const struct request_more *more, char number[NUMBER_BYTES])
{
    switch (member) {
    case PUBLISH_TYPE:
        return p->type;
    case PUBLISH_ENCODING:
        return unless_empty(more->encoding);
    case PUBLISH_RETAIN:
        return more->retain ? "1" : NULL;
    case PUBLISH_EXPIRE:
        return unless_empty(more->expire);
    case PUBLISH_DELAY:
        return is_later(*more) && !strchr(more->later, ':') ? more->later : NULL;
    case PUBLISH_AT:
        return is_later(*more) && strchr(more->later, ':') ? more->later : NULL;
    case PUBLISH_KEY:
        return unless_empty(more->key);
    case PUBLISH_LAMPORT:
        if (p->lamport > 0)
            snprintf(number, NUMBER_BYTES, "%llu", (unsigned long long)p->lamport);
        return p->lamport > 0 ? number : NULL;
    case PUBLISH_AFTER:
        return unless_empty(p->after);
    case PUBLISH_ACKS:
        return p->acks;
    case PUBLISH_TIMEOUT:
        if (p->acks)
            snprintf(number, NUMBER_BYTES, "%dms",
                     p->acks_timeout_ms > 0 ? p->acks_timeout_ms : ACKS_TIMEOUT_MS);
        return p->acks ? number : NULL;
    case PUBLISH_META: /* it has many values */
    case PUBLISH_MEMBER_COUNT:
        break;
    }
    return NULL;
}

static void
find_values(struct values *v, const struct hearsay_publish *p, const struct request_more *more)
{
    for (enum publish_member member = 0; member < PUBLISH_MEMBER_COUNT; member++)
        v->of[member] = find_value(member, p, more, v->number[member]);
}

/* Which members stand in the line of a publish that is sent as one.  The others are in the head of
 * its request, where brokers of earlier releases look for them, too. */
static bool
is_in_line(enum publish_member member)
{
    return publish_member_row(member)->is_kept || member == PUBLISH_AFTER || member == PUBLISH_KEY;
}

/* Adds the members to the headers, or to the query if they have no header. */
static enum err
add_members(struct headers *h, struct buf *target, const struct values *v, bool has_line)
{
    enum err e         = ERR_OK;
    char     separator = '?';
    for (enum publish_member member = 0; e == ERR_OK && member < PUBLISH_MEMBER_COUNT; member++) {
        const struct str *name = publish_member_row(member)->name;
        if (!v->of[member] || (has_line && is_in_line(member)))
            continue;
        if (name[PUBLISH_BY_HTTP].n > 0) {
            h->at[h->count++] = (struct http_header){name[PUBLISH_BY_HTTP], str_of(v->of[member])};
            continue;
        }
        e = buf_addf(target, "%c%.*s=", separator, STR_ARG(name[PUBLISH_BY_LINE]));
        if (e == ERR_OK)
            e = http_query_encode(target, str_of(v->of[member]));
        separator = '&';
    }
    return e;
}

static enum err
add_call(struct buf *out, struct http_call *call, const struct headers *h, const struct buf *target)
{
    call->method       = STR("POST");
    call->framing      = FRAMING_LENGTH;
    call->header       = h->at;
    call->header_count = h->count;
    call->target       = buf_str(target);
    return http_call_write(out, call);
}

/* The head of a publish whose body is the message. */
static enum err
add_head(struct buf *out, struct request_to to, const struct hearsay_publish *p,
         struct request_more more)
{
    struct headers   h = {0};
    struct values    v;
    struct buf       target;
    struct http_call call = {.host = str_of(to.host), .content_length = p->body_bytes};

    find_values(&v, p, &more);
    add_login(&h, to);
    buf_init(&target, 0);
    enum err e = buf_add(&target, STR("/topics/"));
    if (e == ERR_OK)
        e = http_path_encode(&target, str_of(p->topic));
    if (e == ERR_OK)
        e = add_members(&h, &target, &v, false);
    for (size_t i = 0; i < p->meta_count; i++) {
        snprintf(h.name[i], META_NAME_BYTES, "%.*s%s",
                 STR_ARG(publish_member_name(PUBLISH_META, PUBLISH_BY_HTTP)), p->meta[i].name);
        add_header(&h, h.name[i], p->meta[i].value);
    }
    if (e == ERR_OK)
        e = add_call(out, &call, &h, &target);
    buf_fini(&target);
    return e;
}

/* As names of headers, which have no case. */
static void
write_meta(struct json_writer *w, const struct hearsay_publish *p)
{
    char name[META_NAME_BYTES];
    json_write_key(w, publish_member_name(PUBLISH_META, PUBLISH_BY_LINE));
    json_write_open(w, '{');
    for (size_t i = 0; i < p->meta_count; i++) {
        snprintf(name, sizeof name, "%s", p->meta[i].name);
        for (char *c = name; *c; c++)
            *c = *c >= 'A' && *c <= 'Z' ? (char)(*c | 0x20) : *c;
        json_write_key(w, str_of(name));
        json_write_text(w, str_of(p->meta[i].value));
    }
    json_write_close(w, '}');
}

static void
write_line(struct buf *line, const struct hearsay_publish *p, const struct values *v)
{
    struct str         body = {p->body, p->body_bytes};
    struct json_writer w;
    json_write_begin(&w, line);
    json_write_open(&w, '{');
    json_write_key(&w, STR("topic"));
    json_write_text(&w, str_of(p->topic));
    for (enum publish_member member = 0; member < PUBLISH_MEMBER_COUNT; member++) {
        if (!v->of[member] || !is_in_line(member))
            continue;
        json_write_key(&w, publish_member_name(member, PUBLISH_BY_LINE));
        if (publish_member_row(member)->kind == PUBLISH_KIND_FLAG)
            json_write_true(&w);
        else
            json_write_text(&w, str_of(v->of[member]));
    }
    if (p->meta_count > 0)
        write_meta(&w, p);
    json_write_key(&w, utf8_is_valid(body) ? STR("body") : STR("body_base64"));
    if (utf8_is_valid(body))
        json_write_text(&w, body);
    else
        json_write_base64(&w, body);
    json_write_close(&w, '}');
    CHECK(json_write_end(&w) == ERR_OK);
}

/* POST /topics, of one line. */
static void
add_as_line(struct buf *out, struct request_to to, const struct hearsay_publish *p,
            struct request_more more)
{
    struct headers   h    = {0};
    struct http_call call = {.host = str_of(to.host)};
    struct buf       target, line;
    struct values    v;

    find_values(&v, p, &more);
    buf_init(&target, 0);
    buf_init(&line, 0);
    write_line(&line, p, &v);
    call.content_length = line.n;
    add_login(&h, to);
    add_header(&h, "Content-Type", LINES_TYPE);
    CHECK(buf_add(&target, STR("/topics")) == ERR_OK &&
          add_members(&h, &target, &v, true) == ERR_OK);
    CHECK(add_call(out, &call, &h, &target) == ERR_OK);
    CHECK(buf_add(out, buf_str(&line)) == ERR_OK);
    buf_fini(&target);
    buf_fini(&line);
}

enum err
request_check(struct buf *scratch, const struct hearsay_publish *p, struct request_more more,
              const char **why)
{
    *why = wrong_publish(p);
    if (!*why && more.key &&
        (more.key[0] == '\0' || strlen(more.key) > KEY_BYTES_MAX ||
         !utf8_is_valid(str_of(more.key))))
        *why = "a key has 1 to 255 bytes of UTF-8";
    if (!*why && more.encoding && !utf8_is_valid(str_of(more.encoding)))
        *why = "the encoding is not UTF-8";
    if (!*why && is_later(more) && p->after && strlen(p->after) > IN_HEAD_MAX)
        *why = "`after` is longer than 4 KiB, which a message that comes later cannot have; leave "
               "it out";
    buf_reset(scratch);
    if (!*why && add_head(scratch, (struct request_to){"h", ""}, p, more) != ERR_OK)
        *why = "type, encoding, meta, key, acks or time contains a control character or cannot be "
               "a header";
    return *why ? ERR_INVALID : ERR_OK;
}

void
request_publish(struct buf *out, struct request_to to, const struct hearsay_publish *p,
                struct request_more more, bool *as_line)
{
    size_t                 begin = out->n, after = p->after ? strlen(p->after) : 0;
    struct hearsay_publish short_one = *p;
    if (is_later(more) &&
        after > IN_HEAD_MAX) { /* the handle's own: older brokers cannot delay a line */
        short_one.after = "";
        after           = 0;
        p               = &short_one;
    }
    /* A body of this type would be split into many messages. */
    *as_line = after > IN_HEAD_MAX || (p->type && http_type_is(str_of(p->type), STR(LINES_TYPE)));
    if (!*as_line) {
        CHECK(add_head(out, to, p, more) == ERR_OK);
        size_t head = out->n - begin;
        *as_line    = !is_later(more) && ((after > 0 && head > HTTP_HEAD_BYTES_MAX) ||
                                       (to.login[0] != '\0' && head > FIRST_HEAD_MAX));
        out->n      = *as_line ? begin : out->n;
    }
    if (*as_line)
        add_as_line(out, to, p, more);
    else
        CHECK(buf_add(out, (struct str){p->body, p->body_bytes}) == ERR_OK);
}

/* ---- all else ---- */

static enum err
add_filters(struct buf *target, struct str filters)
{
    enum err e = ERR_OK;
    while (e == ERR_OK && filters.n > 0) {
        size_t end = str_index(filters, 0);
        e          = buf_add(target, STR("filter="));
        if (e == ERR_OK)
            e = http_query_encode(target, str_cut(filters, 0, end));
        if (e == ERR_OK)
            e = buf_add(target, STR("&"));
        filters = str_cut(filters, end + 1, filters.n);
    }
    return e;
}

static enum err
add_query(struct buf *query, const struct request_poll *p)
{
    enum err e = add_filters(query, buf_str(p->filters));
    if (e == ERR_OK)
        e = buf_add(query, p->range);
    if (e == ERR_OK)
        e = buf_addf(query, "%swait=%d&limit=%d", p->is_early ? "early=1&" : "", p->wait_s,
                     p->limit);
    if (p->range.n > 0 && strcmp(p->from, "earliest") == 0)
        return e; /* that is a range's default, and brokers refuse a cursor beside `since` */
    if (e == ERR_OK)
        e = buf_addf(query, "&%s=", request_is_time(p->from) ? "since" : "cursor");
    return e == ERR_OK ? http_query_encode(query, str_of(p->from)) : e;
}

/* What is too long for a head stands in a body, as that of a form. */
enum err
request_poll(struct buf *out, struct request_to to, const struct request_poll *p)
{
    struct headers   h     = {0};
    struct http_call call  = {.method = STR("GET"), .host = str_of(to.host), .header = h.at};
    size_t           begin = out->n;
    struct buf       query, target;

    buf_init(&query, 0);
    buf_init(&target, 0);
    add_login(&h, to);
    enum err e = add_query(&query, p);
    if (e == ERR_OK && query.n > IN_HEAD_MAX) {
        call.target         = STR("/topics");
        call.framing        = FRAMING_LENGTH;
        call.content_length = query.n;
        add_header(&h, "Content-Type", "application/x-www-form-urlencoded");
    } else if (e == ERR_OK) {
        e           = buf_add(&target, STR("/topics?"));
        e           = e == ERR_OK ? buf_add(&target, buf_str(&query)) : e;
        call.target = buf_str(&target);
    }
    call.header_count = h.count;
    if (e == ERR_OK)
        e = http_call_write(out, &call);
    if (e == ERR_OK && call.framing == FRAMING_LENGTH)
        e = buf_add(out, buf_str(&query));
    if (e != ERR_OK)
        out->n = begin;
    buf_fini(&query);
    buf_fini(&target);
    return e;
}

static enum err
add_param(struct buf *query, const struct hearsay_pair *param)
{
    enum err e = query->n > 0 ? buf_add(query, STR("&")) : ERR_OK;
    if (e == ERR_OK)
        e = http_query_encode(query, str_of(param->name));
    if (e == ERR_OK)
        e = buf_add(query, STR("="));
    return e == ERR_OK ? http_query_encode(query, str_of(param->value)) : e;
}

enum err
request_call(struct buf *out, struct request_to to, const struct request_call *c)
{
    struct headers   h    = {0};
    struct str       body = c->body;
    struct buf       target, query;
    struct http_call call = {.method = str_of(c->method), .host = str_of(to.host), .header = h.at};

    add_login(&h, to);
    if (c->condition.name)
        add_header(&h, c->condition.name, c->condition.value);
    if (c->type)
        add_header(&h, "Content-Type", c->type);
    if (c->type || str_eq(call.method, STR("POST"))) { /* which has a body, if an empty one */
        call.framing        = FRAMING_LENGTH;
        call.content_length = c->body.n;
    }
    buf_init(&target, 0);
    buf_init(&query, 0);
    enum err e = http_path_encode(&target, str_of(c->path));
    for (size_t i = 0; e == ERR_OK && i < c->param_count; i++)
        e = add_param(&query, &c->param[i]);
    /* A long cursor goes into the body.  Brokers refuse a DELETE that has one. */
    if (query.n > IN_HEAD_MAX && !c->type && !str_eq(call.method, STR("DELETE"))) {
        add_header(&h, "Content-Type", "application/x-www-form-urlencoded");
        call.framing        = FRAMING_LENGTH;
        call.content_length = query.n;
        body                = buf_str(&query);
    } else if (e == ERR_OK && query.n > 0) {
        e = buf_add(&target, STR("?"));
        e = e == ERR_OK ? buf_add(&target, buf_str(&query)) : e;
    }
    call.header_count = h.count;
    call.target       = buf_str(&target);
    if (e == ERR_OK)
        e = http_call_write(out, &call);
    if (e == ERR_OK)
        CHECK(buf_add(out, body) == ERR_OK);
    buf_fini(&target);
    buf_fini(&query);
    return e;
}

/* ---- logins ---- */

/* RFC 7617, section 2, and RFC 6750, section 2.1. */
static const char *
wrong_login(const char *user, const char *password)
{
    static const char token[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                "-._~+/=";
    if ((user ? strlen(user) : 0) + strlen(password) > LOGIN_BYTES_MAX)
        return "user name and password are too long";
    if (!user)
        return password[0] != '\0' && password[strspn(password, token)] == '\0'
                   ? NULL
                   : "that is no token; a password needs the name of its user";
    if (user[0] == '\0' || strchr(user, ':'))
        return "a user name is not empty and has no ':'";
    for (const char *c = user; *c; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            return "a user name has no control characters";
    return NULL;
}

enum err
request_login(struct buf *out, const char *user, const char *password, const char **why)
{
    struct buf pair;
    *why = wrong_login(user, password);
    if (*why)
        return ERR_INVALID;
    buf_reset(out);
    buf_init(&pair, 0);
    if (user) {
        CHECK(buf_addf(&pair, "%s:%s", user, password) == ERR_OK);
        CHECK(buf_add(out, STR("Basic ")) == ERR_OK);
        CHECK(base64_encode(out, buf_str(&pair)) == ERR_OK);
    } else
        CHECK(buf_addf(out, "Bearer %s", password) == ERR_OK);
    CHECK(buf_add(out, STR("\0")) == ERR_OK);
    buf_fini(&pair);
    return ERR_OK;
}

bool
request_is_time(const char *from)
{
    uint64_t ms;
    return text_to_ms(str_of(from), &ms);
}

bool
request_is_cursor(const char *text)
{
    size_t n = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_");
    return n > 0 && n <= CURSOR_BYTES_MAX && text[n] == '\0';
}
