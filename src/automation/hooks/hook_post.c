#include "automation/hooks/hook_post.h"

#include "base/hash.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "codec/http_url.h"
#include "core/types/types_text.h"
#include "front/context.h"
#include "front/render.h"
#include "front/sender.h"
#include "io/clock.h"
#include "automation/hooks/hook_summary.h"
#include "history/decode/body_fields.h"
#include "history/decode/line_protocol.h"

#include <ctype.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <stdio.h>

enum { ID_BYTES = MARK_TEXT_BYTES + 40, TYPE_BYTES_MAX = 255, ANSWER_BYTES_MAX = 256 << 10 };

static void
add_signature(struct buf *out, const struct hook_key *key, struct str prefix, struct str body)
{
    char         name[]   = "SHA256";
    OSSL_PARAM   params[] = {OSSL_PARAM_utf8_string(OSSL_MAC_PARAM_DIGEST, name, sizeof name - 1),
                             OSSL_PARAM_END};
    EVP_MAC     *hmac     = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *state    = hmac ? EVP_MAC_CTX_new(hmac) : NULL;
    uint8_t      digest[32];
    size_t       bytes;
    CHECK(state && EVP_MAC_init(state, key->bytes, key->length, params) &&
          EVP_MAC_update(state, prefix.p, prefix.n) && EVP_MAC_update(state, body.p, body.n) &&
          EVP_MAC_final(state, digest, &bytes, sizeof digest));
    EVP_MAC_CTX_free(state);
    EVP_MAC_free(hmac);
    render(out, STR(" v1,"));
    CHECK(base64_encode(out, (struct str){digest, sizeof digest}) == ERR_OK);
}

void
hook_post_sign(struct hook_post *post, const struct hook_options *o, const char *id,
               struct wall now)
{
    char      prefix[ID_BYTES + 24];
    long long seconds = now.ms / 1000;
    buf_sayf(&post->headers, "webhook-id: %s\nwebhook-timestamp: %lld\n", id, seconds);
    if (o->key_count == 0)
        return;
    snprintf(prefix, sizeof prefix, "%s.%lld.", id, seconds);
    render(&post->headers, STR("webhook-signature:"));
    for (uint32_t i = 0; i < o->key_count; i++)
        add_signature(&post->headers, &o->key[i], str_of(prefix), buf_str(&post->body));
    render(&post->headers, STR("\n"));
}

/* Returns the value of a stored header, or an empty text unless it is short and printable ASCII. */
static struct str
find_safe_header(struct str headers, struct str wanted)
{
    for (struct str name, value; render_next_header(&headers, &name, &value);) {
        if (!str_eq(name, wanted) || value.n > TYPE_BYTES_MAX)
            continue;
        size_t safe = 0;
        while (safe < value.n && value.p[safe] >= ' ' && value.p[safe] <= '~')
            safe++;
        if (safe == value.n)
            return str_trim(value);
    }
    return STR("");
}

/* A number or a word is JSON, too, but is more likely meant as text. */
static bool
is_json(struct str body)
{
    while (body.n > 0 && isspace(body.p[0]))
        body = str_cut(body, 1, body.n);
    return (str_starts(body, STR("{")) || str_starts(body, STR("["))) && utf8_is_valid(body) &&
           body_fields_visit(body, NULL, NULL);
}

static bool
has_header(struct str headers, struct str wanted)
{
    for (struct str name, value; render_next_header(&headers, &name, &value);)
        if (str_eq_nocase(name, wanted))
            return true;
    return false;
}

/* The hook's own headers win.  The attributes of an event describe only the message's own body. */
static void
add_context(struct buf *out, struct str headers, bool has_own_body)
{
    const struct str prefix = STR("meta-");
    for (struct str name, value; render_next_header(&headers, &name, &value);) {
        if (!str_starts(name, prefix))
            continue;
        name                   = str_cut(name, prefix.n, name.n);
        enum context_kind kind = context_kind_of(name, value);
        if ((kind == CONTEXT_TRACE || (kind == CONTEXT_EVENT && has_own_body)) &&
            out->n + name.n + value.n <= CONTEXT_HEADERS_BYTES_MAX &&
            !has_header(buf_str(out), name))
            buf_sayf(out, "%.*s: %.*s\n", STR_ARG(name), STR_ARG(value));
    }
}

static void
write_single(struct hook_post *post, const struct hook_options *o, const struct entry *e,
             char id[ID_BYTES])
{
    char       time[WALL_TEXT_BYTES];
    struct str described =
        o->body ? STR("") : e->headers; /* they describe the message's own body */
    struct str type     = find_safe_header(described, STR("content-type"));
    struct str encoding = find_safe_header(described, STR("content-encoding"));
    bool       has_body = !o->method || strcmp(o->method, "GET") != 0;
    if ((o->body || (o->content_type && strcmp(o->content_type, "auto") == 0)) && is_json(e->body))
        type = STR("application/json");
    if (type.n == 0)
        type = utf8_is_valid(e->body) ? STR("text/plain; charset=utf-8")
                                      : STR("application/octet-stream");
    if (has_body && !o->has_content_type)
        buf_sayf(&post->headers, "Content-Type: %.*s\n", STR_ARG(type));
    if (has_body && encoding.n > 0)
        buf_sayf(&post->headers, "Content-Encoding: %.*s\n", STR_ARG(encoding));
    mark_text(e->mark, id);
    wall_text(e->wall, time);
    buf_sayf(&post->headers, "Hearsay-Id: %s\nHearsay-Time: %s\nHearsay-Topic: ", id, time);
    CHECK(http_path_encode(&post->headers, e->topic) == ERR_OK);
    render(&post->headers, STR("\n"));
    if (sender_find(e->headers).n > 0) {
        render(&post->headers, STR("Hearsay-Sender: "));
        CHECK(http_path_encode(&post->headers, sender_find(e->headers)) == ERR_OK);
        render(&post->headers, STR("\n"));
    }
    add_context(&post->headers, e->headers, has_body && !o->body && !o->lines);
    render(&post->body, has_body ? e->body : STR(""));
}

/* A line break in a message must not begin a line of the batch. */
static void
add_line(struct buf *out, struct str text)
{
    render(out, text);
    for (uint8_t *at = out->p + out->start + out->n - text.n; text.n-- > 0; at++)
        *at = *at == '\n' || *at == '\r' ? ' ' : *at;
}

/* A receiver drops a request whose id it has seen.  So a batch has the id of an earlier one only if
 * it has exactly the same messages. */
static void
write_batch(struct hook_post *post, const struct hook_options *o,
            const struct entry *const *messages, uint32_t count, char id[ID_BYTES])
{
    struct buf ids;
    buf_init(&ids, 0);
    bool is_ndjson = !o->lines;
    for (uint32_t i = 0; i < count; i++) {
        render_mark(&ids, messages[i]->mark);
        if (o->lines)
            render(&post->body, messages[i]->body);
        else if (o->body)
            add_line(&post->body, messages[i]->body);
        else
            render_message(&post->body, messages[i], STR(""));
        render(&post->body, STR("\n"));
        is_ndjson &= !o->body || is_json(messages[i]->body);
    }
    if (!o->has_content_type)
        buf_sayf(&post->headers, "Content-Type: %s\n",
                 is_ndjson ? "application/x-ndjson" : "text/plain; charset=utf-8");
    size_t length = mark_text(messages[0]->mark, id);
    snprintf(id + length, ID_BYTES - length, "_%016llx", (unsigned long long)hash64(buf_str(&ids)));
    buf_fini(&ids);
}

static bool
make_unsigned(struct hook_post *post, const struct hook_options *o,
              const struct entry *const *messages, uint32_t count, char id[ID_BYTES])
{
    CHECK(count > 0 && count <= hook_options_batch_size(o));
    buf_init(&post->url, 0);
    buf_init(&post->headers, 0);
    buf_init(&post->body, 0);
    post->is_outdated = NULL;
    if (!hook_url_expand(str_of(o->url), messages[0]->topic, &post->url))
        return false;
    if (o->query && o->parameters->n > 0) {
        post->url.n--; /* the terminating zero */
        render(&post->url, buf_str(o->parameters));
        render(&post->url, STR("\0"));
    }
    render(&post->headers, buf_str(&o->headers));
    if (o->batch > 0)
        write_batch(post, o, messages, count, id);
    else
        write_single(post, o, messages[0], id);
    return true;
}

bool
hook_post_make(struct hook_post *post, const struct hook_options *o,
               const struct entry *const *messages, uint32_t count, struct wall now)
{
    char id[ID_BYTES];
    if (!make_unsigned(post, o, messages, count, id))
        return false;
    hook_post_sign(post, o, id, now);
    return true;
}

bool
hook_post_make_extra(struct hook_post *post, const struct hook_options *o,
                     const struct entry *message, uint64_t tag)
{
    char id[ID_BYTES];
    if (!make_unsigned(post, o, &message, 1, id))
        return false;
    if (tag != 0)
        snprintf(id + strlen(id), sizeof id - strlen(id), "_%016llx", (unsigned long long)tag);
    hook_post_sign(post, o, id, wall_now());
    return true;
}

/* The caller has seen that `body` has a value for each message.  If it has none for their summary,
 * the endpoint gets the summary as it is. */
bool
hook_post_shape_and_make(struct hook_post *post, const struct hook_options *o,
                         const struct entry *const *messages, uint32_t count, uint64_t tag)
{
    struct buf   body = {0};
    struct entry plain =
        count > 1 ? hook_summary_make(messages, count, !o->body, &body) : **messages;
    struct entry shaped = plain;
    for (uint32_t i = 0; count > 1 && i < count; i++)
        tag = 31 * tag + hash64(messages[i]->topic) + messages[i]->lamport;
    bool has_value = hook_options_shape_body(o, &shaped, &(struct failure_tally){0});
    bool fits      = hook_post_make_extra(post, o, has_value ? &shaped : &plain, tag);
    buf_fini(&body);
    return fits;
}

void
hook_post_send(const struct hook_post *post, const struct hook_options *o,
               struct http_client *client,
               void (*on_answer)(void *ctx, const struct http_client_answer *answer), void *ctx)
{
    const struct http_client_request request = {
        .url              = (const char *)buf_str(&post->url).p,
        .method           = o->method,
        .headers          = buf_str(&post->headers),
        .body             = buf_str(&post->body),
        .ca_file          = o->ca_file,
        .authorities      = o->authorities,
        .timeout_ms       = (uint32_t)o->timeout_ms,
        .answer_bytes_max = ANSWER_BYTES_MAX,
        .on_answer        = on_answer,
        .is_outdated      = post->is_outdated,
        .ctx              = ctx,
    };
    http_client_send(client, &request);
}

static const char *
advise_on_status(int status)
{
    if (status < 400)
        return "; a hook follows no redirect, so set url to the final address";
    if (status == 401 || status == 403)
        return "; check the hook's secret and headers";
    if (status == 404 || status == 405)
        return "; check the path of the hook's url";
    return "";
}

/* Returns the body from the words "partial write" on, or an empty text.  InfluxDB 2 answers 422.
 * With any other status, such as 403 or 500, a later attempt may store more. */
static struct str
find_partial_write(const struct http_client_answer *answer)
{
    struct str rest = answer->status == 400 || answer->status == 422 ? answer->body : STR("");
    while (rest.n > 0 && !str_starts(rest, STR("partial write")))
        rest = str_cut(rest, 1, rest.n);
    return rest;
}

bool
hook_post_is_partial_write(const struct hook_options *o, const struct http_client_answer *answer)
{
    return o->lines && find_partial_write(answer).n > 0;
}

/* InfluxDB ends its reason with the number.  It leaves out the lines that it could not parse, and
 * may count only one shard. */
uint64_t
hook_post_count_dropped(const struct http_client_answer *answer)
{
    uint64_t count = 0, number;
    for (struct str rest = find_partial_write(answer); rest.n > 0;) {
        struct str word = str_take_until(&rest, ' ');
        if (str_eq(str_take_until(&word, '='), STR("dropped")) &&
            str_to_u64(str_take_until(&word, '"'), &number))
            count = number;
    }
    return count > 0 ? count : 1;
}

/* The reason ends with its JSON string.  InfluxDB puts whole lines in single quotes, and a monitor
 * need not have the right to read those. */
static void
note_partial_write(struct failure_tally *failures, struct str text)
{
    struct buf reason, shown = {0};
    buf_init(&reason, 0);
    for (size_t i = 0; i < text.n && text.p[i] != '"' && text.p[i] >= ' '; i++) {
        i += str_starts(str_cut(text, i, text.n), STR("\\\""));
        if (text.p[i] == '\'')
            reason.n = str_index(buf_str(&reason), '\'');
        render(&reason, text.p[i] == '\'' ? STR("'...'") : str_cut(text, i, i + 1));
    }
    line_append_printable(&shown, buf_str(&reason));
    failure_tally_add(failures, "%.*s", STR_ARG(buf_str(&shown)));
    buf_fini(&reason);
    buf_fini(&shown);
}

void
hook_post_note_failure(struct failure_tally *failures, const struct http_client_answer *answer)
{
    if (find_partial_write(answer).n > 0)
        note_partial_write(failures, find_partial_write(answer));
    else if (answer->status != 0)
        failure_tally_add(failures, "the endpoint answered %d%s", answer->status,
                          advise_on_status(answer->status));
    else
        failure_tally_add(failures, "%s", answer->error);
}

void
hook_post_fini(struct hook_post *post)
{
    buf_fini(&post->url);
    buf_fini(&post->headers);
    buf_fini(&post->body);
}
