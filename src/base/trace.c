#include "base/trace.h"

#include "base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { LINE_BYTES = 1024, ABOUT_BYTES = 80 };

const char *const trace_module_name[TRACE_MODULES] = {
    [TRACE_OF_CORE] = "core", [TRACE_OF_STORE] = "store",   [TRACE_OF_IO] = "io",
    [TRACE_OF_HTTP] = "http", [TRACE_OF_SERVER] = "server", [TRACE_OF_JSON] = "json",
    [TRACE_OF_PEER] = "peer", [TRACE_OF_OTHERS] = "others",
};
static const char *const level_name[] = {"error", "warning", "info", "debug"};

/* Any thread traces; these may change meanwhile. */
static atomic_int highest[TRACE_MODULES] = {TRACE_INFO, TRACE_INFO, TRACE_INFO, TRACE_INFO,
                                            TRACE_INFO, TRACE_INFO, TRACE_INFO, TRACE_INFO};
static atomic_int format_is              = TRACE_TEXT;
static struct wall (*wall_clock)(void);
static atomic_bool shows_time, has_file;
/* A reopened log file keeps this descriptor, because another thread may be about to use it. */
static int file_fd = -1;

static thread_local struct trace_about about;

struct trace_about
trace_about(struct trace_about now)
{
    struct trace_about before = about;
    about                     = now;
    return before;
}

/* Whom it is about, with these words before the numbers; empty: nobody. */
static const char *
about_text(const char *conn, const char *request, const char *end, char to[ABOUT_BYTES])
{
    int n = 0;
    to[0] = '\0';
    if (about.conn > 0)
        n = snprintf(to, ABOUT_BYTES, "%s%llu", conn, (unsigned long long)about.conn);
    if (about.conn > 0 && about.request > 0)
        n += snprintf(to + n, ABOUT_BYTES - (size_t)n, "%s%llu", request,
                      (unsigned long long)about.request);
    if (n > 0)
        snprintf(to + n, ABOUT_BYTES - (size_t)n, "%s", end);
    return to;
}

/* A line is written in one call, so that the lines of two threads do not mix.  Standard error gets
 * it without its first `skipped_bytes`. */
static void
write_whole(const char *whole, size_t bytes, size_t skipped_bytes)
{
    if (has_file)
        (void)!write(file_fd, whole, bytes); /* if the disk is full, standard error still has it */
    fwrite(whole + skipped_bytes, 1, bytes - skipped_bytes, stderr);
}

static void
to_stderr_text(enum trace_level level, const char *line)
{
    char whole[LINE_BYTES + ABOUT_BYTES + 64], of[ABOUT_BYTES], time[WALL_TEXT_BYTES] = "";
    if (wall_clock)
        wall_text(wall_clock(), time);
    int n = snprintf(whole, sizeof whole, "%s hearsay: %s: %s%s\n", time, level_name[level], line,
                     about_text(" (conn ", ", request ", ")", of));
    write_whole(whole, (size_t)n, shows_time ? 0 : strlen(time) + 1);
}

static void
to_stderr_json(enum trace_level level, enum trace_module module, const char *line)
{
    char whole[2 * LINE_BYTES + ABOUT_BYTES + 128], time[WALL_TEXT_BYTES], of[ABOUT_BYTES];
    wall_text(wall_clock(), time);
    int n = snprintf(whole, sizeof whole,
                     "{\"time\":\"%s\",\"level\":\"%s\",\"module\":\"%s\"%s,\"text\":\"", time,
                     level_name[level], trace_module_name[module],
                     about_text(",\"conn\":", ",\"request\":", "", of));
    for (; *line; line++) { /* all that JSON escapes besides is gone from it */
        if (*line == '"' || *line == '\\')
            whole[n++] = '\\';
        whole[n++] = *line;
    }
    memcpy(whole + n, "\"}\n", 3);
    write_whole(whole, (size_t)n + 3, 0);
}

static trace_sink *sink     = NULL; /* standard error */
static void       *sink_ctx = NULL;

void
trace_set_sink(trace_sink *s, void *ctx)
{
    sink     = s;
    sink_ctx = ctx;
}

static thread_local trace_sink *thread_listener;
static thread_local void       *thread_listener_ctx;

void
trace_listen(trace_sink *listener, void *ctx)
{
    thread_listener     = listener;
    thread_listener_ctx = ctx;
}

const char *
trace_level_name(enum trace_level level)
{
    return level_name[level];
}

void
trace_drop(void *ctx, enum trace_level level, const char *line)
{
    (void)ctx, (void)level, (void)line;
}

void
trace_set_levels(const struct trace_levels *levels)
{
    for (unsigned i = 0; i < TRACE_MODULES; i++)
        atomic_store_explicit(&highest[i], levels->of[i], memory_order_relaxed);
}

void
trace_set_format(enum trace_format format, struct wall (*now)(void))
{
    if (!wall_clock) /* once, before other threads run */
        wall_clock = now;
    atomic_store_explicit(&format_is, (int)format, memory_order_relaxed);
}

void
trace_show_time(bool is_shown)
{
    shows_time = is_shown;
}

int
trace_open_file(const char *path)
{
    bool is_wanted = path[0] != '\0';
    if (!is_wanted && !has_file)
        return 0;
    /* O_NONBLOCK keeps a named pipe without a reader from stopping the broker. */
    const int flags = O_WRONLY | O_APPEND | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    int       fd    = is_wanted ? open(path, flags | O_CREAT, 0640) : open("/dev/null", flags);
    int       error = fd < 0 || (file_fd >= 0 && dup3(fd, file_fd, O_CLOEXEC) < 0) ? errno : 0;
    if (file_fd < 0)
        file_fd = fd;
    else if (fd >= 0)
        close(fd);
    if (error == 0)
        has_file = is_wanted;
    return error;
}

/* Of two bytes "\xc2\x80" to "\xc2\x9f" a terminal may make control characters too. */
static bool
is_shown(uint32_t code_point)
{
    return code_point >= 0x20 && (code_point < 0x7f || code_point > 0x9f);
}

static void
make_harmless(const char *from, char to[LINE_BYTES])
{
    static const char digit[] = "0123456789abcdef";
    struct str        rest    = str_of(from);
    size_t            n       = 0;
    while (rest.n > 0) {
        uint32_t code_point;
        size_t   bytes = utf8_decode(rest, &code_point);
        bool     shown = bytes > 0 && is_shown(code_point);
        size_t   takes = shown ? bytes : 4;
        if (n + takes >= LINE_BYTES)
            break;
        if (shown)
            memcpy(to + n, rest.p, bytes);
        else
            memcpy(to + n, (const char[]){'\\', 'x', digit[*rest.p >> 4], digit[*rest.p & 15]}, 4);
        n += takes;
        rest = str_cut(rest, shown ? bytes : 1, rest.n);
    }
    to[n] = '\0';
}

bool
trace_shows(enum trace_level level, enum trace_module module)
{
    return (int)level <= atomic_load_explicit(&highest[module], memory_order_relaxed);
}

void
trace_line(enum trace_level level, enum trace_module module, const char *format, ...)
{
    char    said[LINE_BYTES], line[LINE_BYTES];
    va_list ap;
    bool    is_heard = level != TRACE_DEBUG && thread_listener;
    if (!is_heard && !trace_shows(level, module))
        return;
    va_start(ap, format);
    vsnprintf(said, sizeof said, format, ap);
    va_end(ap);
    make_harmless(said, line);
    if (is_heard)
        thread_listener(thread_listener_ctx, level, line);
    if (!trace_shows(level, module))
        return;
    if (sink)
        sink(sink_ctx, level, line);
    else if (atomic_load_explicit(&format_is, memory_order_relaxed) == TRACE_JSON)
        to_stderr_json(level, module, line);
    else
        to_stderr_text(level, line);
}
