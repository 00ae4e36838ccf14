#include "client/handle.h"

#include "base/check.h"
#include "base/mem.h"
#include "client/request.h"
#include "io/clock.h"

#include <stdio.h>
#include <string.h>

const char *
hearsay_version(void)
{
    return HEARSAY_VERSION;
}

const char *
hearsay_status_text(enum hearsay_status status)
{
    switch (status) {
    case HEARSAY_OK:
        return "ok";
    case HEARSAY_INVALID:
        return "invalid argument";
    case HEARSAY_UNREACHABLE:
        return "no broker can be reached";
    case HEARSAY_REFUSED:
        return "refused by the broker";
    case HEARSAY_UNCERTAIN:
        return "outcome unknown";
    case HEARSAY_FEWER:
        return "fewer copies than requested";
    case HEARSAY_GAP:
        return "messages were removed by retention or lost";
    case HEARSAY_TIMEOUT:
        return "no answer in time";
    case HEARSAY_BROKEN:
        return "the answer is not from a Hearsay broker";
    case HEARSAY_END:
        return "the range has no more messages";
    }
    return "unknown status";
}

struct hearsay *
hearsay_open(const char *brokers)
{
    struct brokers list;
    if (!brokers || brokers_parse(&list, str_of(brokers)) != ERR_OK)
        return NULL;
    struct hearsay *h = mem_new(sizeof *h);
    line_init(&h->pub, &h->trust);
    line_init(&h->sub, &h->trust);
    buf_init(&h->trust.authority, 0);
    buf_init(&h->login, 0);
    buf_init(&h->key, 0);
    buf_init(&h->expire, 0);
    buf_init(&h->encoding, 0);
    watch_init(&h->watch);
    h->pub.brokers = h->sub.brokers = list;
    h->page_limit                   = PAGE_MESSAGES;
    page_init(&h->page);
    page_init(&h->given);
    range_init(&h->range);
    buf_init(&h->given_body, LINE_BODY_BYTES_MAX + 1); /* as a line's */
    buf_init(&h->room, 0);
    buf_init(&h->context, 0);
    buf_init(&h->filters, 0);
    buf_init(&h->from, 0);
    buf_init(&h->cursor, 0);
    for (unsigned i = 0; i < HEARSAY_OUTSTANDING_MAX; i++) {
        kept_init(&h->pending[i].kept);
        buf_init(&h->pending[i].key, 0);
        buf_init(&h->pending[i].expire, 0);
        buf_init(&h->pending[i].encoding, 0);
        buf_init(&h->pending[i].answer, LINE_BODY_BYTES_MAX + 1); /* as a line's */
    }
    return h;
}

void
hearsay_close(struct hearsay *h)
{
    if (!h)
        return;
    line_fini(&h->pub);
    line_fini(&h->sub);
    tls_trust_free(h->trust.loaded);
    buf_fini(&h->trust.authority);
    buf_fini(&h->login);
    buf_fini(&h->key);
    buf_fini(&h->expire);
    buf_fini(&h->encoding);
    watch_close(&h->watch); /* behind the sockets, which leave it */
    page_fini(&h->page);
    page_fini(&h->given);
    range_fini(&h->range);
    buf_fini(&h->given_body);
    buf_fini(&h->room);
    buf_fini(&h->context);
    buf_fini(&h->filters);
    buf_fini(&h->from);
    buf_fini(&h->cursor);
    for (unsigned i = 0; i < HEARSAY_OUTSTANDING_MAX; i++) {
        kept_fini(&h->pending[i].kept);
        buf_fini(&h->pending[i].key);
        buf_fini(&h->pending[i].expire);
        buf_fini(&h->pending[i].encoding);
        buf_fini(&h->pending[i].answer);
    }
    mem_free(h);
}

void
hearsay_set_timeouts(struct hearsay *h, int connect_ms, int answer_ms)
{
    h->pub.connect_ms = h->sub.connect_ms = connect_ms > 0 ? connect_ms : LINE_CONNECT_MS;
    h->pub.answer_ms = h->sub.answer_ms = answer_ms > 0 ? answer_ms : LINE_ANSWER_MS;
}

void
hearsay_set_patience(struct hearsay *h, int ms)
{
    h->patience_ms = ms > 0 ? (uint64_t)ms : 0;
}

void
hearsay_set_tls(struct hearsay *h, const char *authority)
{
    for (unsigned i = 0; i < h->pub.brokers.count; i++)
        h->pub.brokers.at[i].tls = h->sub.brokers.at[i].tls = true;
    buf_reset(&h->trust.authority);
    if (authority)
        handle_set(&h->trust.authority, authority);
}

enum hearsay_status
hearsay_set_login(struct hearsay *h, const char *user, const char *password)
{
    const char *why;
    buf_reset(&h->login);
    if (password && request_login(&h->login, user, password, &why) != ERR_OK)
        return handle_say(h, HEARSAY_INVALID, "%s", why);
    return HEARSAY_OK;
}

void
hearsay_set_retain(struct hearsay *h, int retain)
{
    h->retain = retain != 0;
}

void
hearsay_set_later(struct hearsay *h, const char *when)
{
    snprintf(h->later, sizeof h->later, "%s", when ? when : "");
}

void
hearsay_set_expire(struct hearsay *h, const char *duration)
{
    buf_reset(&h->expire);
    if (duration)
        handle_set(&h->expire, duration);
}

void
hearsay_set_encoding(struct hearsay *h, const char *encoding)
{
    buf_reset(&h->encoding);
    if (encoding)
        handle_set(&h->encoding, encoding);
}

void
hearsay_set_key(struct hearsay *h, const char *key)
{
    buf_reset(&h->key);
    if (key)
        handle_set(&h->key, key);
}

const char *
hearsay_text(const struct hearsay *h)
{
    return h->text;
}

const char *
hearsay_code(const struct hearsay *h)
{
    return h->code;
}

int
hearsay_http_status(const struct hearsay *h)
{
    return h->http_status;
}

const char *
hearsay_broker(const struct hearsay *h)
{
    return brokers_now(h->filters.n > 0 ? &h->sub.brokers : &h->pub.brokers)->text;
}

const char *
hearsay_cursor(const struct hearsay *h)
{
    return handle_get(&h->cursor);
}

/* ---- shared by publish and subscribe ---- */

void
handle_set(struct buf *b, const char *text)
{
    buf_reset(b);
    CHECK(buf_add(b, (struct str){(const uint8_t *)text, strlen(text) + 1}) == ERR_OK);
}

const char *
handle_get(const struct buf *b)
{
    return b->n > 0 ? (const char *)buf_str(b).p : "";
}

struct request_to
handle_to(struct hearsay *h, const struct line *l)
{
    uint64_t connections = (uint64_t)h->pub.opened + h->sub.opened;
    if (h->renew_login && h->renewed_at != connections)
        h->renew_login(h, handle_get(&l->socket_path));
    h->renewed_at = connections;
    return (struct request_to){brokers_now(&l->brokers)->text, handle_get(&h->login)};
}

/* What a broker says goes to terminals and logs: no byte of it moves a cursor or begins a line. */
static void
make_harmless(char *text)
{
    for (unsigned char *at = (unsigned char *)text; *at; at++) {
        bool is_c1 = at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0; /* U+0080 to U+009F */
        if (is_c1)
            *at++ = '?';
        if (is_c1 || *at < ' ' || *at == 0x7f)
            *at = '?';
    }
}

enum hearsay_status
handle_say(struct hearsay *h, enum hearsay_status status, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    vsnprintf(h->text, sizeof h->text, format, ap);
    va_end(ap);
    make_harmless(h->text);
    h->code[0] = '\0';
    return status;
}

enum hearsay_status
handle_line_failed(struct hearsay *h, const struct line *l, const char *broker, enum err e)
{
    h->http_status = 0;
    if (e == ERR_PROTO)
        return handle_say(h, HEARSAY_BROKEN, "%s does not answer like a Hearsay broker: %s", broker,
                          line_problem(l));
    if (e == ERR_TIMEOUT && line_is_open(l))
        return handle_say(h, HEARSAY_TIMEOUT, "%s accepted the request but did not answer in time",
                          broker);
    return handle_say(h, HEARSAY_UNREACHABLE, "cannot reach a broker at %s: %s", broker,
                      line_problem(l));
}

enum hearsay_status
handle_refused(struct hearsay *h, const char *broker, int http_status, struct str body)
{
    struct page_problem p;
    h->http_status = http_status;
    page_problem(body, &h->room, &p);
    if (p.code[0] == '\0')
        return handle_say(h, HEARSAY_REFUSED, "%s refused with status %d", broker, http_status);
    handle_say(h, HEARSAY_REFUSED, "%s (%s)", p.detail, p.code);
    snprintf(h->code, sizeof h->code, "%s", p.code);
    make_harmless(h->code);
    return strcmp(p.code, "outcome_unknown") == 0 ? HEARSAY_UNCERTAIN : HEARSAY_REFUSED;
}

void
handle_keep_said(const struct hearsay *h, struct said *to)
{
    memcpy(to->text, h->text, sizeof to->text);
    memcpy(to->code, h->code, sizeof to->code);
    to->http_status = h->http_status;
}

enum hearsay_status
handle_say_again(struct hearsay *h, enum hearsay_status status, const struct said *said)
{
    memcpy(h->text, said->text, sizeof h->text);
    memcpy(h->code, said->code, sizeof h->code);
    h->http_status = said->http_status;
    return status;
}

bool
handle_refusal_is_local(const struct hearsay *h, enum hearsay_status status)
{
    return status == HEARSAY_REFUSED && (h->http_status == 503 || h->http_status == 507);
}

/* ---- everything else ---- */

/* The connection failed: may a broker have carried out what is to be done once? */
static bool
may_be_done(const struct line *l, const struct request_call *what, bool asked)
{
    return asked && (what->type || what->is_once) && l->unsent == 0;
}

/* What may be asked twice without harm is asked elsewhere after any failure. */
enum hearsay_status
handle_call(struct hearsay *h, const struct request_call *what, const char **body,
            size_t *body_bytes)
{
    struct line        *l = &h->pub;
    enum hearsay_status status;

    h->http_status = 0;
    if (h->outstanding > 0)
        return handle_say(
            h, HEARSAY_INVALID,
            "publishes are still unanswered: call hearsay_publish_end for each of them first");
    if (!what->method || !what->path || what->path[0] != '/')
        return handle_say(h, HEARSAY_INVALID,
                          "expected a method and a path, such as GET and /cluster");
    line_check(l);
    for (;;) {
        const char *broker = brokers_now(&l->brokers)->text;
        bool        reused = line_is_open(l) && l->answered;
        enum err    e      = line_is_open(l) ? ERR_OK : line_open(l, MONO_NEVER);
        if (e == ERR_OK && request_call(&l->out, handle_to(h, l), what) != ERR_OK)
            return handle_say(h, HEARSAY_INVALID,
                              "expected a method and a path, such as GET and /cluster");
        bool asked = e == ERR_OK;
        if (asked) {
            line_expect(l, line_put(l), l->answer_ms + what->wait_ms);
            e = line_answer(l, METHOD_GET, MONO_NEVER);
        }
        if (e == ERR_OK)
            break;
        status = handle_line_failed(h, l, broker, e);
        line_close(l);
        if (may_be_done(l, what, asked))
            return handle_say(h, HEARSAY_UNCERTAIN,
                              "%s took the request, and the connection failed before the answer",
                              broker);
        if (!reused && brokers_failed(&l->brokers, mono_now()))
            return status;
    }
    brokers_worked(&l->brokers);
    h->http_status = l->status;
    CHECK(buf_add(&l->body, STR("\0")) == ERR_OK);
    *body       = (const char *)buf_str(&l->body).p;
    *body_bytes = l->body.n - 1;
    l->body.n--; /* the zero is behind the end */
    if (l->status >= 300)
        return handle_refused(h, brokers_now(&l->brokers)->text, l->status, buf_str(&l->body));
    return HEARSAY_OK;
}

enum hearsay_status
hearsay_call(struct hearsay *h, const char *method, const char *path, const char **body,
             size_t *body_bytes)
{
    struct request_call what   = {.method = method, .path = path};
    enum hearsay_status status = handle_call(h, &what, body, body_bytes);
    handle_arm(h);
    return status;
}

enum hearsay_status
hearsay_get(struct hearsay *h, const char *path, const struct hearsay_pair *param,
            size_t param_count, const char **body, size_t *body_bytes)
{
    struct request_call what = {
        .method = "GET", .path = path, .param = param, .param_count = param_count};
    enum hearsay_status status = handle_call(h, &what, body, body_bytes);
    handle_arm(h);
    return status;
}

enum hearsay_status
hearsay_delete(struct hearsay *h, const char *path, const struct hearsay_pair *param,
               size_t param_count, const char **body, size_t *body_bytes)
{
    struct request_call what   = {.method      = "DELETE",
                                  .path        = path,
                                  .param       = param,
                                  .param_count = param_count,
                                  .is_once     = true};
    enum hearsay_status status = handle_call(h, &what, body, body_bytes);
    handle_arm(h);
    return status;
}

enum hearsay_status
hearsay_send(struct hearsay *h, const struct hearsay_request *r, const char **body,
             size_t *body_bytes)
{
    struct request_call what   = {.method = r->method,
                                  .path   = r->path,
                                  .type   = r->type ? r->type : "application/json",
                                  .body   = {r->body, r->body_bytes}};
    enum hearsay_status status = handle_call(h, &what, body, body_bytes);
    handle_arm(h);
    return status;
}
