#include "automation/hooks/hook_options.h"

#include "base/mem.h"
#include "base/text.h"
#include "base/when.h"
#include "codec/base64.h"
#include "codec/http_url.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "io/file.h"
#include "io/tls_authorities.h"
#include "automation/hooks/hook_lines.h"

#include <ctype.h>

enum { KEY_BYTES_MIN = 16, FILE_BYTES_MAX = 16 << 10, BATCH_FOR_WAIT = 500 };

#define KEY_PREFIX "whsec_"
#define KEY_REMEDY "make one with: echo whsec_$(head -c 32 /dev/urandom | base64)"

/* ---- single values ---- */

static bool
parse_start_time(struct str text, struct wall now, struct wall *since)
{
    uint64_t ago_ms;
    return (text_to_ms(text, &ago_ms) || when_has_zone(text)) && when_parse_past(text, now, since);
}

static const char *
check_start(struct str text)
{
    struct wall since = {0};
    if (str_eq(text, STR("latest")) || str_eq(text, STR("earliest")) ||
        parse_start_time(text, since, &since))
        return NULL;
    return "it must be latest, earliest, or a time such as 10m or 2026-01-02T15:04:05Z";
}

bool
hook_options_starts_at_latest(const struct hook_options *o, struct wall now, struct wall *since)
{
    bool is_time   = parse_start_time(str_of(o->start), now, since);
    bool is_latest = is_time ? since->ms > now.ms : strcmp(o->start, "latest") == 0;
    if (!is_time || is_latest || since->ms < 0)
        since->ms = 0;
    return is_latest;
}

static const char *
check_statuses(struct str list)
{
    uint64_t status;
    for (struct str item; str_next_item(&list, &item);)
        if (!str_to_u64(item, &status) || status < 300 || status > 599)
            return "it must list HTTP statuses from 300 to 599, such as 400, 422";
    return NULL;
}

bool
hook_options_is_rejection(const struct hook_options *o, int status)
{
    uint64_t listed;
    for (struct str list = str_of(o->reject_status), item; str_next_item(&list, &item);)
        if (str_to_u64(item, &listed) && listed == (uint64_t)status)
            return true;
    return false;
}

static const char *
check_method(struct str method)
{
    if (str_lists(STR("POST, PUT, PATCH, GET, DELETE"), method))
        return NULL;
    return "it must be POST, PUT, PATCH, GET or DELETE, in capitals";
}

static const char *
check_format(struct str format)
{
    return str_eq(format, STR("message")) || str_eq(format, STR("line-protocol"))
               ? NULL
               : "it must be message or line-protocol";
}

static const char *
check_content_type(struct str type)
{
    return str_eq(type, STR("auto")) || str_holds(type, STR("/"))
               ? NULL
               : "it must be auto, or a type such as application/json";
}

bool
hook_options_shape(const struct hook_options *o, struct entry *e, struct failure_tally *failures)
{
    return expression_allows(o->when, e, failures) && hook_options_shape_body(o, e, failures);
}

/* A message whose `query` fails is posted without parameters. */
static void
write_parameters(const struct hook_options *o, const struct entry *e,
                 struct failure_tally *failures)
{
    const struct expression_result object = expression_run(o->query, e, failures);
    struct json_members            members;
    const char                    *why;
    buf_reset(o->parameters);
    if (object.is_null)
        return;
    if (json_parse(object.text, &members, &why) != ERR_OK) {
        failure_tally_add(failures,
                          "the result of `query` is not a JSON object: use json_object()");
        return;
    }
    uint8_t *room = mem_new(object.text.n);
    for (const struct json_member *m = members.at; m < members.at + members.count; m++) {
        struct str text;
        if (m->value.kind == JSON_KIND_NULL)
            continue;
        buf_sayf(o->parameters, "%s", o->parameters->n > 0 || strchr(o->url, '?') ? "&" : "?");
        CHECK(http_query_encode(o->parameters, json_key_text(m, room)) == ERR_OK);
        buf_sayf(o->parameters, "=");
        if (!json_text(&m->value, room, &text))
            text = m->value.raw;
        CHECK(http_query_encode(o->parameters, text) == ERR_OK);
    }
    mem_free(room);
}

bool
hook_options_shape_body(const struct hook_options *o, struct entry *e,
                        struct failure_tally *failures)
{
    if (o->query)
        write_parameters(o, e, failures);
    struct expression_result body = o->body ? expression_run(o->body, e, failures)
                                            : (struct expression_result){.text = e->body};
    e->body                       = body.text;
    return !body.is_null && (!o->lines || hook_lines_shape(o->lines, e));
}

static bool
starts_nocase(struct str text, const char *prefix)
{
    return str_eq_nocase(str_cut(text, 0, strlen(prefix)), str_of(prefix));
}

static const char *
check_header(struct str line)
{
    static const char *const reserved[] = {
        "content-length:", "content-encoding:", "transfer-encoding:", "expect:",
        "upgrade:",        "webhook-id:",       "webhook-timestamp:", "webhook-signature:",
        "hearsay-id:",     "hearsay-topic:",    "hearsay-time:"};
    size_t colon    = str_index(line, ':');
    bool   is_valid = colon > 0 && str_trim(str_cut(line, colon + 1, line.n)).n > 0;
    for (size_t i = 0; i < line.n; i++) {
        uint8_t c = line.p[i];
        is_valid &=
            i < colon ? isalnum(c) || c == '-' || c == '_' || c == '.' : !iscntrl(c) || c == '\t';
    }
    if (!is_valid)
        return "write a header as Name: value";
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
        if (starts_nocase(line, reserved[i]))
            return "the broker controls this header itself: remove the line";
    return NULL;
}

static const char *
add_header(struct hook_options *o, struct str line)
{
    o->has_content_type |= starts_nocase(line, "content-type:");
    buf_sayf(&o->headers, "%.*s\n", STR_ARG(line));
    return check_header(line);
}

static const char *
add_key(struct hook_options *o, struct str line)
{
    struct str decoded;
    if (o->key_count == HOOK_KEYS_MAX)
        return "the file may have up to 4 secrets: remove the oldest";
    if (str_starts(line, STR(KEY_PREFIX)))
        line = str_cut(line, sizeof KEY_PREFIX - 1, line.n);
    struct hook_key *key = &o->key[o->key_count++];
    if (line.n / 4 * 3 > sizeof key->bytes || base64_decode(line, key->bytes, &decoded) != ERR_OK ||
        decoded.n < KEY_BYTES_MIN)
        return "a secret is whsec_ and 16 to 192 bytes in base64; " KEY_REMEDY;
    key->length = decoded.n;
    return NULL;
}

/* ---- files ---- */

/* The messages leave out the path, since people also write the secret itself in its place. */
static enum err
read_file(const struct hook_options *o, const char *option, const char *path, struct buf *text,
          struct buf *problem)
{
    const char *why = "it is too large";
    if (file_read(path, text, &why) == ERR_OK)
        return ERR_OK;
    return config_section_refuse(o->section, option, problem,
                                 "the file cannot be read (%s); a relative path starts at the "
                                 "folder of the config file",
                                 why);
}

/* Calls add() for each line that is neither empty nor a comment. */
static enum err
read_lines(struct hook_options *o, const char *option, const char *path,
           const char *(*add)(struct hook_options *, struct str), struct buf *problem)
{
    struct buf text;
    unsigned   number = 0, added = 0;
    if (*path == '\0')
        return ERR_OK;
    buf_init(&text, FILE_BYTES_MAX);
    enum err    e     = read_file(o, option, path, &text, problem);
    struct str  rest  = e == ERR_OK ? buf_str(&text) : STR(""), line;
    const char *wrong = text_skip_bom(&rest);
    while (!wrong && text_next_line(&rest, &line)) {
        number++;
        line = text_clean_value(line);
        if (line.n > 0 && line.p[0] != '#') {
            wrong = add(o, line);
            added++;
        }
    }
    if (wrong)
        e = config_section_refuse(o->section, option, problem, "line %u of '%s': %s",
                                  number > 0 ? number : 1, path, wrong);
    else if (e == ERR_OK && added == 0)
        e = config_section_refuse(o->section, option, problem,
                                  "'%s' is empty: fill it, or remove this option", path);
    buf_fini(&text);
    return e;
}

static enum err
load_authorities(struct hook_options *o, struct buf *problem)
{
    struct buf why;
    if (*o->ca_file == '\0' && !starts_nocase(str_of(o->url), "https:"))
        return ERR_OK;
    buf_init(&why, 0);
    o->authorities = tls_authorities_load(o->ca_file, &why);
    if (!o->authorities)
        config_section_refuse(o->section, "ca-file", problem, "%.*s", STR_ARG(buf_str(&why)));
    buf_fini(&why);
    return o->authorities ? ERR_OK : ERR_INVALID;
}

/* ---- the section ---- */

#define AT(field) .offset = offsetof(struct hook_options, field)
const struct section_option hook_option_table[] = {
    {"topic", SECTION_REPEATED, AT(topic), .since = RELEASE_0_4_0, .is_required = true,
     .check = client_filter_problem, .refuses_list = true,
     .help = "The topics to post, as a filter such as $alarms/#."},
    {"url", SECTION_TEXT, AT(url), .since = RELEASE_0_4_0, .is_required = true,
     .check = hook_url_problem, .help = "The https:// or http:// address that gets the messages."},
    {"method", SECTION_TEXT, AT(method), .since = RELEASE_0_4_0, .fallback = "POST",
     .check = check_method, .help = "POST, PUT, PATCH, DELETE or GET."},
    {"when", SECTION_TEXT, AT(when_text), .since = RELEASE_0_4_0,
     .help = "Only messages for which this is true are posted."},
    {"body", SECTION_TEXT, AT(body_text), .since = RELEASE_0_4_0,
     .help = "The body of the request; by default, that of the message."},
    {"query", SECTION_TEXT, AT(query_text), .since = RELEASE_0_5_0,
     .help = "Further parameters of the URL, such as json_object('title', text('alarm'))."},
    {"merge", SECTION_FLAG, AT(merges), .since = RELEASE_0_5_0,
     .help = "With yes, the further states of an alarm are posted together, once a minute."},
    {"format", SECTION_TEXT, AT(format), .since = RELEASE_0_4_0, .fallback = "message",
     .check = check_format,
     .help  = "message, or line-protocol to post the readings of the messages."},
    {"content-type", SECTION_TEXT, AT(content_type), .since = RELEASE_0_4_0,
     .check = check_content_type, .help = "The type of the body, or auto to recognise JSON."},
    {"secret-file", SECTION_FILE, AT(secret_file), .since = RELEASE_0_4_0},
    {"header", SECTION_REPEATED, AT(header), .since = RELEASE_0_4_0, .check = check_header,
     .help = "A further header, as Name: value."},
    {"header-file", SECTION_FILE, AT(header_file), .since = RELEASE_0_4_0},
    {"ca-file", SECTION_FILE, AT(ca_file), .since = RELEASE_0_4_0},
    {"start", SECTION_TEXT, AT(start), .since = RELEASE_0_4_0, .fallback = "latest",
     .check = check_start,
     .help  = "Where a new hook begins: latest, earliest, or a time ago such as 10m."},
    {"parallel", SECTION_COUNT, AT(parallel), .since = RELEASE_0_4_0, .fallback = "1", .least = "1",
     .most = "256", .help = "The number of requests at the same time."},
    {"ordered-by", SECTION_COUNT, AT(ordered_by), .since = RELEASE_0_4_0, .least = "0",
     .most = "32", .help = "Messages whose topics share this many levels arrive in order."},
    {"batch", SECTION_COUNT, AT(batch), .since = RELEASE_0_4_0, .least = "0", .most = "1000",
     .help = "One request has up to this many messages."},
    {"wait", SECTION_TIME, AT(wait_ms), .since = RELEASE_0_4_0, .least = "0", .most = "1h",
     .help = "The hook collects a batch for this long."},
    {"timeout", SECTION_TIME, AT(timeout_ms), .since = RELEASE_0_4_0, .fallback = "15s",
     .least = "100ms", .most = "10m", .help = "The time limit for one request."},
    {"attempts", SECTION_COUNT, AT(attempts), .since = RELEASE_0_4_0, .fallback = "10",
     .least = "1", .most = "100",
     .help = "A message becomes a dead letter after this many failed attempts."},
    {"retry", SECTION_TIME, AT(retry_ms), .since = RELEASE_0_4_0, .fallback = "1s", .least = "10ms",
     .most = "1h", .help = "The delay before the second attempt; it doubles for each further one."},
    {"reject-status", SECTION_TEXT, AT(reject_status), .since = RELEASE_0_4_0,
     .fallback = "400, 413, 415, 422", .check = check_statuses,
     .help = "The statuses with which the receiver rejects a message for good."},
    {0},
};

static enum err
check_combination(const struct hook_options *o, struct buf *problem)
{
    const char *batch_option = config_section_setting(o->section, "batch") ? "batch"
                               : o->lines                                  ? "format"
                                                                           : "wait";
    if (o->topic.count > FILTERS_MAX)
        return config_section_refuse(
            o->section, "topic", problem,
            "it may be given at most %d times: use wildcards, or another hook", FILTERS_MAX);
    if ((o->wait_ms > 0 || o->lines) && o->batch == 0)
        return config_section_refuse(o->section, o->lines ? "format" : "wait", problem,
                                     "it collects a batch, so remove `batch = 0`");
    if (o->batch > 0 && strchr(o->url, '{'))
        return config_section_refuse(o->section, batch_option, problem,
                                     "a batch mixes topics, so its url cannot have placeholders: "
                                     "remove them, or remove this line");
    if (o->batch > 0 && *o->query_text != '\0')
        return config_section_refuse(
            o->section, batch_option, problem,
            "a batch mixes messages, so it cannot have a `query`: remove one of the two");
    if (o->merges && (o->batch > 0 || o->parallel > 1 || o->ordered_by > 0))
        return config_section_refuse(
            o->section,
            o->batch > 0      ? batch_option
            : o->parallel > 1 ? "parallel"
                              : "ordered-by",
            problem, "`merge` collects and orders the states itself: remove one of the two");
    if (strcmp(o->method, "GET") == 0 && (o->batch > 0 || *o->body_text != '\0'))
        return config_section_refuse(
            o->section, o->batch > 0 ? batch_option : "body", problem,
            "a GET has no body: remove this line, or choose another method");
    return ERR_OK;
}

struct hook_options *
hook_options_read(struct config_section *section, struct buf *problem)
{
    struct hook_options *o = mem_new(sizeof *o);
    o->section             = config_section_hold(section);
    o->parameters          = mem_new(sizeof *o->parameters);
    buf_init(&o->headers, 0);
    enum err e = config_section_read(section, hook_option_table, o, problem);
    if (e == ERR_OK && strcmp(o->format, "line-protocol") == 0)
        o->lines = mem_new(sizeof *o->lines);
    if ((o->wait_ms > 0 || o->lines) && !config_section_setting(section, "batch"))
        o->batch = BATCH_FOR_WAIT;
    if (e == ERR_OK)
        e = check_combination(o, problem);
    if (e == ERR_OK)
        e = expression_read(section, "when", &o->when, problem);
    if (e == ERR_OK)
        e = expression_read(section, "body", &o->body, problem);
    if (e == ERR_OK)
        e = expression_read(section, "query", &o->query, problem);
    if (e == ERR_OK)
        e = read_lines(o, "secret-file", o->secret_file, add_key, problem);
    if (e == ERR_OK)
        e = read_lines(o, "header-file", o->header_file, add_header, problem);
    if (e == ERR_OK)
        e = load_authorities(o, problem);
    if (e != ERR_OK) {
        hook_options_free(o);
        return NULL;
    }
    for (uint32_t i = 0; i < o->header.count; i++)
        add_header(o, str_of(o->header.at[i]));
    if (!o->has_content_type && strchr(o->content_type, '/'))
        buf_sayf(&o->headers, "Content-Type: %s\n", o->content_type);
    o->has_content_type |= strchr(o->content_type, '/') != NULL;
    for (uint32_t i = 0; i < o->topic.count; i++)
        buf_sayf(&o->filters, "%s%s", i > 0 ? "\n" : "", o->topic.at[i]);
    hook_url_target(str_of(o->url), o->target);
    return o;
}

void
hook_options_free(struct hook_options *o)
{
    if (!o)
        return;
    config_section_drop(o->section);
    buf_fini(&o->headers);
    buf_fini(&o->filters);
    hook_lines_free(o->lines);
    expression_free(o->when);
    expression_free(o->body);
    expression_free(o->query);
    buf_fini(o->parameters);
    mem_free(o->parameters);
    tls_authorities_drop(o->authorities);
    explicit_bzero(o->key, sizeof o->key);
    mem_free(o);
}
