#include "cli/mosquitto/findings.h"

#include "cli/print/plain.h"

#include <stdio.h>

enum { ERRORS_SHOWN_MAX = 20, GAPS_SHOWN_MAX = 200, MESSAGE_BYTES = 1500 };

void
findings_init(struct findings *f)
{
    *f = (struct findings){0};
    arena_init(&f->arena);
    buf_init(&f->gaps, 0);
}

void
findings_fini(struct findings *f)
{
    buf_fini(&f->gaps);
    arena_fini(&f->arena);
}

static void
write_located(struct buf *out, struct file_line at, const char *text)
{
    plain_add(out, str_of(at.file), PLAIN_LINE);
    buf_sayf(out, at.number > 0 ? ":%u: " : ": ", at.number);
    plain_add(out, str_of(text), PLAIN_LINE);
    buf_sayf(out, "\n");
}

void
findings_write_line(struct buf *out, const char *verdict, struct file_line at, const char *text)
{
    const char *slash = strrchr(at.file, '/');
    at.file           = slash ? slash + 1 : at.file;
    buf_sayf(out, "%-10s  ", verdict);
    write_located(out, at, text);
}

void
findings_add_error(struct findings *f, struct file_line at, const char *format, ...)
{
    char       text[MESSAGE_BYTES];
    struct buf line;
    va_list    ap;
    if (f->error_count++ >= ERRORS_SHOWN_MAX)
        return;
    va_start(ap, format);
    vsnprintf(text, sizeof text, format, ap);
    va_end(ap);
    buf_init(&line, 0);
    write_located(&line, at, text);
    fprintf(stderr, "%.*s", STR_ARG(buf_str(&line)));
    buf_fini(&line);
}

void
findings_add_gap(struct findings *f, struct file_line at, const char *format, ...)
{
    char    text[MESSAGE_BYTES];
    va_list ap;
    va_start(ap, format);
    vsnprintf(text, sizeof text, format, ap);
    va_end(ap);
    if (f->gap_count < GAPS_SHOWN_MAX)
        findings_write_line(&f->gaps, "lacking", at, text);
    if (f->gap_count++ == GAPS_SHOWN_MAX)
        buf_sayf(&f->gaps, "(further lines of this kind are not shown)\n");
}

const char *
findings_copy(struct findings *f, struct str text)
{
    return (const char *)arena_copy(&f->arena, text).p;
}

const char *
findings_format(struct findings *f, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    int length = vsnprintf(NULL, 0, format, ap);
    va_end(ap);
    CHECK(length >= 0);
    char *text = arena_take(&f->arena, (size_t)length + 1);
    va_start(ap, format);
    vsnprintf(text, (size_t)length + 1, format, ap);
    va_end(ap);
    return text;
}
