#include "front/http/http_options.h"

#include "base/utf8.h"
#include "front/context.h"
#include "front/http/http.h"
#include "front/render.h"

#define FINE ((struct http_problem){0})

static struct str
header_of(enum publish_member member)
{
    return publish_member_name(member, PUBLISH_BY_HTTP);
}

static bool
is_header(struct str name, struct str wanted)
{
    return name.n == wanted.n && str_eq_nocase(name, wanted);
}

/* ---- options ---- */

/* Returns the member that this header sets, or PUBLISH_MEMBER_COUNT if there is none. */
static enum publish_member
find_member(struct str name)
{
#define PUBLISH_MEMBER(id, kind, kept, header, ...)                                                \
    if (is_header(name, STR(header)))                                                              \
        return PUBLISH_##id;
#include "base/publish.def"
#undef PUBLISH_MEMBER
    return PUBLISH_MEMBER_COUNT;
}

static struct http_problem
refuse_value(enum publish_member member)
{
    if (member == PUBLISH_RETAIN)
        return (struct http_problem){400, "bad_header",
                                     "Hearsay-Retain must be 0 or 1, and be there at most once"};
    return (struct http_problem){400, "bad_parameter",
                                 publish_options_rule(member, PUBLISH_BY_HTTP)};
}

static bool
is_more_copies(struct str value, const struct http_arguments *a)
{
    struct publish_options o = PUBLISH_OPTIONS_DEFAULT;
    (void)a;
    return publish_options_read(&o, PUBLISH_ACKS, value) && o.copies != 1;
}

static bool
is_other_timeout(struct str value, const struct http_arguments *a)
{
    struct publish_options o = PUBLISH_OPTIONS_DEFAULT;
    (void)a;
    return publish_options_read(&o, PUBLISH_TIMEOUT, value) && o.timeout_ms != PUBLISH_TIMEOUT_MS;
}

enum { ACKS, TIMEOUT };
static const struct http_param rows[] = {
    [ACKS] =
        HTTP_PARAM("acks", TEXT, "the copies to wait for: 0 to 16, majority or all; 1 by default",
                   .is_single = true, .has_near_misses = true, .changes_result = is_more_copies),
    [TIMEOUT] = HTTP_PARAM("timeout", TEXT, "how long to wait for the copies; 5s by default",
                           .has_near_misses = true, .changes_result = is_other_timeout),
};
const struct http_params http_publish_params = {HTTP_ROWS(rows)};

/* Neither these options nor their error messages point into the arena. */
static struct http_problem
read_query(const struct http_request *r, struct publish_options *o)
{
    static const enum publish_member member[] = {
        [ACKS] = PUBLISH_ACKS, [TIMEOUT] = PUBLISH_TIMEOUT};
    struct arena          arena = {0};
    const struct http_ask ask   = {.request = r, .arena = &arena};
    struct http_arguments a;
    http_params_parse(NULL, &ask, &http_publish_params, &a);
    for (size_t i = 0; a.problem.status == 0 && i < sizeof rows / sizeof *rows; i++)
        if (a.value[i].text.p && !publish_options_read(o, member[i], a.value[i].text))
            a.problem = refuse_value(member[i]);
    arena_fini(&arena);
    return a.problem;
}

struct http_problem
http_options_read(const struct http_request *r, struct publish_options *o)
{
    const struct str *first[PUBLISH_MEMBER_COUNT] = {0};
    *o                                            = PUBLISH_OPTIONS_DEFAULT;
    struct http_problem p                         = r->query.n > 0 ? read_query(r, o) : FINE;
    for (uint32_t i = 0; !p.status && i < r->headers.count; i++) {
        const struct str   *value  = &r->headers.at[i].value;
        enum publish_member member = find_member(r->headers.at[i].name);
        if (member == PUBLISH_MEMBER_COUNT || member == PUBLISH_TYPE ||
            member == PUBLISH_ENCODING || member == PUBLISH_META)
            continue;
        /* Two different values are a mistake of the client or a proxy; do not guess which
         * counts. */
        bool differs = first[member] && !str_eq(*first[member], *value);
        if (differs && member != PUBLISH_RETAIN)
            p = (struct http_problem){
                400, "bad_parameter",
                "send Idempotency-Key and each Hearsay-* header at most once"};
        else if (differs || !publish_options_read(o, member, *value))
            p = refuse_value(member);
        first[member] = value;
    }
    return p;
}

void
http_options_list_headers(struct buf *out)
{
    for (enum publish_member member = 0; member < PUBLISH_MEMBER_COUNT; member++) {
        if (header_of(member).n == 0 || publish_member_row(member)->kind == PUBLISH_KIND_PAIRS)
            continue;
        render(out, header_of(member));
        render(out, STR(", "));
    }
}

/* ---- headers that are stored with the message ---- */

static struct str
add_lower_case(struct buf *out, struct str s)
{
    uint8_t *room;
    CHECK(buf_room(out, s.n, &room) == ERR_OK);
    for (size_t i = 0; i < s.n; i++)
        room[i] = s.p[i] >= 'A' && s.p[i] <= 'Z' ? (uint8_t)(s.p[i] | 0x20) : s.p[i];
    buf_grew(out, s.n);
    return (struct str){room, s.n};
}

/* Returns true if the stored headers have a line with this name. */
static bool
has_line(struct str stored, struct str name)
{
    while (stored.n > 0) {
        if (str_starts(stored, name) && name.n < stored.n && stored.p[name.n] == ':')
            return true;
        stored = str_cut(stored, str_index(stored, '\n') + 1, stored.n);
    }
    return false;
}

/* Appends a header's value in UTF-8, as it is stored.  Node, Python and browsers send ISO-8859-1
 * where the text fits into it.  Such text with letters beyond ASCII is hardly ever valid UTF-8, so
 * a value that is not valid UTF-8 is converted from ISO-8859-1. */
static void
add_value(struct buf *out, struct str value)
{
    if (utf8_is_valid(value)) {
        render(out, value);
        return;
    }
    for (size_t i = 0; i < value.n; i++) {
        uint8_t byte[4];
        render(out, (struct str){byte, utf8_encode(value.p[i], byte)});
    }
}

/* Returns true for Content-Type, and for a Content-Encoding that names a real encoding. */
static bool
describes_body(struct str name, struct str value)
{
    return is_header(name, header_of(PUBLISH_TYPE)) ||
           (is_header(name, header_of(PUBLISH_ENCODING)) && value.n > 0 &&
            !str_eq_nocase(value, STR("identity")));
}

/* A quick test for "ce-" and "trace", which spares most publishes the call of add_context(). */
static bool
may_be_context(struct str name)
{
    return name.n > 3 && (name.p[2] == '-' || (name.p[0] | 0x20) == 't');
}

/* A trace's state may be split over several headers (W3C Trace Context, "tracestate Header"). */
static void
add_later_states(const struct http_headers *headers, uint32_t first, struct buf *out)
{
    for (uint32_t i = first + 1; i < headers->count; i++) {
        if (!str_eq_nocase(headers->at[i].name, STR("tracestate")) ||
            context_kind_of(headers->at[i].name, headers->at[i].value) == CONTEXT_NONE)
            continue;
        render(out, STR(","));
        add_value(out, headers->at[i].value);
    }
}

/* Appends the headers of context.h as meta, except those whose names are taken. */
static void
add_context(const struct http_headers *headers, struct buf *out)
{
    for (uint32_t i = 0; i < headers->count; i++) {
        size_t before = out->n;
        if (context_kind_of(headers->at[i].name, headers->at[i].value) == CONTEXT_NONE)
            continue;
        render(out, STR("meta-"));
        add_lower_case(out, headers->at[i].name);
        bool is_taken =
            has_line(str_cut(buf_str(out), 0, before), str_cut(buf_str(out), before, out->n));
        render(out, STR(": "));
        add_value(out, headers->at[i].value);
        if (!is_taken && str_eq_nocase(headers->at[i].name, STR("tracestate")))
            add_later_states(headers, i, out);
        render(out, STR("\n"));
        if (is_taken || out->n > CONTEXT_HEADERS_BYTES_MAX)
            out->n = before;
    }
}

static struct http_problem
refuse_headers(const char *why)
{
    return (struct http_problem){400, "bad_header", why};
}

struct http_problem
http_options_add_headers(const struct http_headers *headers, bool is_message,
                         const struct publish_options *o, struct buf *out)
{
    const struct str meta = header_of(PUBLISH_META), dropped = STR("Hearsay-");
    bool             may_have_context = false;
    for (uint32_t i = 0; i < headers->count; i++) {
        struct str name = headers->at[i].name, value = headers->at[i].value;
        bool       is_type = is_message && describes_body(name, value);
        bool       is_meta = name.n > meta.n && str_eq_nocase(str_cut(name, 0, meta.n), meta);
        may_have_context |= may_be_context(name);
        if (!is_type && !is_meta)
            continue;
        size_t     before = out->n;
        struct str stored = add_lower_case(out, is_type ? name : str_cut(name, dropped.n, name.n));
        if (has_line(str_cut(buf_str(out), 0, before), stored))
            return refuse_headers(
                "send Content-Type, Content-Encoding and each Hearsay-Meta-* at most once");
        render(out, STR(": "));
        add_value(out, value);
        render(out, STR("\n"));
    }
    if (may_have_context && is_message)
        add_context(headers, out);
    if (o->expire_s > 0 && has_line(buf_str(out), STR("meta-message-expiry")))
        return refuse_headers("send Hearsay-Expire or Hearsay-Meta-Message-Expiry, not both");
    size_t before = out->n; /* the options count for the limit, but the caller appends them */
    publish_options_write(o, out);
    bool fits = out->n <= HEADERS_BYTES_MAX;
    out->n    = before;
    return fits ? FINE
                : refuse_headers("Content-Type and Hearsay-Meta-* are longer than 16 KiB together");
}

struct http_problem
http_options_check_event(const struct http_headers *headers, struct str lines)
{
    struct buf name     = {0};
    bool       is_whole = true;
    for (uint32_t i = 0; is_whole && i < headers->count; i++) {
        if (context_kind_of(headers->at[i].name, headers->at[i].value) != CONTEXT_EVENT)
            continue;
        buf_reset(&name);
        render(&name, STR("meta-"));
        add_lower_case(&name, headers->at[i].name);
        is_whole = has_line(lines, buf_str(&name));
    }
    buf_fini(&name);
    return is_whole ? FINE
                    : (struct http_problem){431, "head_too_large",
                                            "the event's attributes do not fit: keep them within "
                                            "4 KiB, or use structured mode"};
}
