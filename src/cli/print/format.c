#include "cli/print/format.h"

#include "base/check.h"
#include "base/str.h"
#include "cli/print/plain.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

static const char letters[] = "tpxXlmCIUrqj%";
/* Each pair is the character after a backslash, and the byte that it stands for. */
static const char escapes[][2] = {{'n', '\n'}, {'t', '\t'},   {'r', '\r'}, {'0', '\0'},
                                  {'a', '\a'}, {'e', '\033'}, {'v', '\v'}, {'\\', '\\'}};

static const char *
find_escape(char c)
{
    for (size_t i = 0; i < sizeof escapes / sizeof *escapes; i++)
        if (c == escapes[i][0])
            return &escapes[i][1];
    return NULL;
}

const char *
format_find_invalid(const char *format)
{
    for (const char *at = format; *at; at++) {
        if (*at != '%' && *at != '\\')
            continue;
        if (at[1] == '\0' || !(*at == '%' ? strchr(letters, at[1]) : find_escape(at[1])))
            return at;
        at++;
    }
    return NULL;
}

static void
add_body(struct buf *out, const struct hearsay_message *m, bool plain)
{
    struct str body = {m->body, m->body_bytes};
    if (plain)
        plain_add(out, body, PLAIN_TEXT);
    else
        CHECK(buf_add(out, body) == ERR_OK);
}

static void
add_text(struct buf *out, struct str text, bool plain)
{
    if (plain)
        plain_add(out, text, PLAIN_LINE);
    else
        CHECK(buf_add(out, text) == ERR_OK);
}

/* Converts the broker's time, such as "2026-01-02T03:04:05.678Z", to seconds since 1970, such as
 * "1767323045.678", and appends them. */
static void
add_seconds(struct buf *out, const char *time)
{
    struct tm   day  = {0};
    const char *rest = strptime(time, "%Y-%m-%dT%H:%M:%S", &day);
    if (rest)
        CHECK(buf_addf(out, "%lld%.*s", (long long)timegm(&day), (int)strcspn(rest, "Z"), rest) ==
              ERR_OK);
}

static void
add_letter(struct buf *out, char letter, const struct hearsay_message *m,
           struct format_context context)
{
    const uint8_t *body = m->body;
    switch (letter) {
    case 't':
        add_text(out, str_of(m->topic), context.plain);
        break;
    case 'p':
        add_body(out, m, context.plain);
        break;
    case 'x':
    case 'X':
        for (size_t i = 0; i < m->body_bytes; i++)
            CHECK(buf_addf(out, letter == 'x' ? "%02x" : "%02X", body[i]) == ERR_OK);
        break;
    case 'l':
        CHECK(buf_addf(out, "%zu", m->body_bytes) == ERR_OK);
        break;
    case 'm':
        add_text(out, str_of(m->id), context.plain);
        break;
    case 'C':
        add_text(out, str_of(m->type ? m->type : ""), context.plain);
        break;
    case 'I':
        add_text(out, str_of(m->time), context.plain);
        break;
    case 'U':
        add_seconds(out, m->time);
        break;
    case 'r':
        CHECK(buf_add(out, context.retained ? STR("1") : STR("0")) == ERR_OK);
        break;
    case 'q':
        CHECK(buf_add(out, STR("0")) == ERR_OK);
        break;
    case 'j':
        add_text(out, (struct str){(const uint8_t *)m->json, m->json_bytes}, context.plain);
        break;
    default:
        CHECK(buf_add(out, STR("%")) == ERR_OK);
    }
}

void
format_add(struct buf *out, const char *format, const struct hearsay_message *m,
           struct format_context context)
{
    for (const char *at = format; *at; at++) {
        size_t n = strcspn(at, "%\\");
        CHECK(buf_add(out, (struct str){(const uint8_t *)at, n}) == ERR_OK);
        at += n;
        if (*at == '\0')
            return;
        if (*at++ == '%')
            add_letter(out, *at, m, context);
        else
            CHECK(buf_add(out, (struct str){(const uint8_t *)find_escape(*at), 1}) == ERR_OK);
    }
}

bool
format_has_terminator(const char *format)
{
    bool ends = false;
    for (const char *at = format; *at; at++) {
        ends = *at == '\\' || *at == '\n';
        at += *at == '%' || *at == '\\';
    }
    return ends;
}
