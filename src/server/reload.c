#include "server/reload.h"

#include "front/reload.h"
#include "front/render.h"
#include "io/clock.h"
#include "io/notify.h"
#include "io/tls_authorities.h"
#include "server/config/config_advice.h"
#include "server/config/config_guard.h"
#include "server/config/config_list.h"
#include "server/config/config_marker.h"
#include "server/config/config_parts.h"
#include "server/config/config_reload.h"
#include "server/peers/cut_off.h"
#include "server/sections/announcements.h"
#include "server/sections/runner.h"
#include "server/server_private.h"

#include <stdio.h>
#include <string.h>

enum { LOG_BYTES_MAX = 256 << 10 }; /* further lines are only in the broker's log */
enum { RELINK_POLL_MS = 20 };

struct waiter {
    uint64_t       conn; /* handle */
    reload_answer *answer;
};

/* ---- the options ---- */

/* After OK, only server_apply_options() is left to do. */
static enum err
prepare_options(struct server *s, struct buf *problem)
{
    enum err e = server_check_options(s, problem);
    return e == ERR_OK ? server_load_tls(s, problem) : e;
}

static void
log_warnings(struct str lines)
{
    while (lines.n > 0) {
        struct str line = str_take_until(&lines, '\n');
        tracef(TRACE_WARN, "%.*s", STR_ARG(line));
    }
}

static void
adopt_options(struct server *s, struct config_list *before, const struct config *other,
              struct str warnings)
{
    struct config_list after;
    struct buf         pending;
    server_apply_options(s);
    config_list_init(&after, s->config);
    config_list_log_changes(before, &after);
    s->reloads.kept_count = 0;
    for (uint32_t i = 0; i < after.count; i++)
        s->reloads.kept_count += after.at[i].given.source == CONFIG_BY_GUARD;
    config_list_fini(&after);
    log_warnings(warnings);
    config_advise(s->config);
    if (s->data_dir[0] != '\0')
        config_marker_save(s->config, s->data_dir, false);
    buf_init(&pending, 0);
    config_name_pending(s->config, other, &pending);
    if (pending.n > 0)
        tracef(TRACE_WARN, "restart the broker to change %.*s", STR_ARG(buf_str(&pending)));
    buf_fini(&pending);
    LAYERS_EACH (l, s, on_reloaded)
        l->on_reloaded(s);
    announcements_log_differences(s);
    runners_log_lone_section(s);
    tracef(TRACE_INFO, "the options were reloaded");
}

/* Reads the files that the old options name, unless these files are the problem. */
static void
refuse_options(struct server *s, struct str problem)
{
    struct buf again;
    buf_init(&again, 0);
    if (prepare_options(s, &again) == ERR_OK)
        server_apply_options(s);
    tracef(TRACE_ERROR, "%.*s; the options stay as they are", STR_ARG(problem));
    if (again.n > 0 && !str_eq(buf_str(&again), problem))
        tracef(TRACE_ERROR, "%.*s; the options stay as they are", STR_ARG(buf_str(&again)));
    buf_fini(&again);
}

static void
reload_options(struct server *s)
{
    struct config      other;
    struct config_list before;
    struct buf         problem, warnings;
    bool               is_guarded = false;
    buf_init(&problem, 0);
    buf_init(&warnings, 0);
    config_list_init(&before, s->config);
    enum err e = config_read_again(s->config, &other, &problem);
    if (e == ERR_OK)
        e = config_check_parts(&other, s->config->parts, &problem);
    if (e == ERR_OK) {
        is_guarded = config_guard(s->config, &other, &warnings);
        config_swap(s->config, &other);
        e = prepare_options(s, &problem);
        if (e != ERR_OK)
            config_swap(s->config, &other);
    }
    server_reopen_log_file(s); /* a mistake in the options must not stop the log's rotation */
    if (e == ERR_OK) {
        adopt_options(s, &before, &other, buf_str(&warnings));
    } else {
        if (is_guarded) /* the problem may lie in a value that the guard has kept */
            log_warnings(buf_str(&warnings));
        refuse_options(s, buf_str(&problem));
    }
    config_free(&other);
    config_list_fini(&before);
    buf_fini(&problem);
    buf_fini(&warnings);
}

/* ---- a reload and its result ---- */

static void
note_line(void *ctx, enum trace_level level, const char *line)
{
    struct reloads *r = ctx;
    if (level == TRACE_ERROR && r->problem[0] == '\0')
        snprintf(r->problem, sizeof r->problem, "%s", line);
    if (r->log.n > LOG_BYTES_MAX)
        return;
    buf_sayf(&r->log, "%s{\"level\":\"%s\",\"text\":", r->log.n > 1 ? "," : "",
             trace_level_name(level));
    render_text(&r->log, str_of(line));
    render(&r->log, STR("}"));
}

/* The key file is read even if the options are refused, and a refusal shows only its problem. */
static void
note_key_line(void *ctx, enum trace_level level, const char *line)
{
    struct reloads *r     = ctx;
    size_t          bytes = strlen(r->problem);
    if (bytes > 0)
        snprintf(r->problem + bytes, sizeof r->problem - bytes, "; but %s", line);
    note_line(r, level, line);
}

/* An answer may start the connection's next request, which then waits for another reload. */
static void
answer_askers(struct server *s)
{
    const struct reload_result result = server_last_reload(s);
    struct buf                *askers = &s->reloads.askers;
    for (size_t at = 0; s->life != LIFE_CLOSED && at < askers->n; at += sizeof(struct waiter)) {
        struct waiter waiter;
        memcpy(&waiter, buf_str(askers).p + at, sizeof waiter);
        struct conn *c = pool_find(&s->conns.pool, waiter.conn);
        if (c && !conn_is_closing(c)) {
            waiter.answer(c, &result);
            conn_count_unsent(c);
        }
    }
    buf_reset(askers);
}

/* Completes the result of the last reload.  The call does nothing if that has been done. */
static void
conclude_reload(struct server *s)
{
    struct reloads *r = &s->reloads;
    if (r->log.n == 0 || s->life == LIFE_CLOSED)
        return;
    r->log.n--; /* the closing bracket */
    trace_listen(note_key_line, r);
    cut_off_report(s);
    trace_listen(NULL, NULL);
    render(&r->log, STR("]"));
    answer_askers(s);
}

static void
conclude_if_decided(void *ctx)
{
    struct server *s = ctx;
    if (s->life != LIFE_CLOSED && cut_off_is_undecided(s))
        loop_timer_set(s->loop, &s->reloads.conclusion, mono_after(server_now(s), RELINK_POLL_MS));
    else
        conclude_reload(s);
}

static void
run_reload(struct server *s)
{
    struct reloads *r = &s->reloads;
    r->time           = wall_now();
    r->problem[0]     = '\0';
    buf_reset(&r->log);
    render(&r->log, STR("["));
    notify_supervisor(NOTICE_RELOADING);
    trace_listen(note_line, r);
    tls_authorities_forget_system();
    reload_options(s);
    s->engine->discover(s, true);
    trace_listen(note_key_line, r);
    key_secret_on_reload(s);
    trace_listen(NULL, NULL);
    render(&r->log, STR("]"));
    cut_off_begin(s); /* the result leaves out the members that link again */
    notify_supervisor(NOTICE_READY);
}

void
server_reload(struct server *s)
{
    conclude_reload(s);
    run_reload(s);
    conclude_if_decided(s);
}

struct reload_result
server_last_reload(const struct server *s)
{
    return (struct reload_result){s->reloads.time, s->reloads.problem, buf_str(&s->reloads.log)};
}

uint32_t
server_count_kept_settings(const struct server *s)
{
    return s->reloads.kept_count;
}

/* ---- clients that ask for a reload ---- */

static void
on_reload_due(void *ctx)
{
    struct server  *s = ctx;
    struct reloads *r = &s->reloads;
    conclude_reload(s);
    if (s->life == LIFE_CLOSED || r->waiters.n == 0)
        return;
    render(&r->askers, buf_str(&r->waiters));
    buf_reset(&r->waiters);
    run_reload(s);
    r->shrinks_statistics = false;
    conclude_if_decided(s);
}

/* A reload changes the policies and the options of connections, so it cannot run inside one. */
void
server_ask_for_reload(struct conn *c, bool shrinks_statistics, reload_answer *answer)
{
    struct server      *s      = c->server;
    const struct waiter waiter = {pool_handle(c), answer};
    s->reloads.shrinks_statistics |= shrinks_statistics;
    render(&s->reloads.waiters, (struct str){(const uint8_t *)&waiter, sizeof waiter});
    loop_timer_set(s->loop, &s->reloads.timer, server_now(s));
}

void
reloads_init(struct server *s)
{
    s->reloads.timer      = (struct loop_timer){.fire = on_reload_due, .ctx = s};
    s->reloads.conclusion = (struct loop_timer){.fire = conclude_if_decided, .ctx = s};
    buf_init(&s->reloads.waiters, 0);
    buf_init(&s->reloads.askers, 0);
    buf_init(&s->reloads.log, 0);
}

void
reloads_fini(struct reloads *r)
{
    buf_fini(&r->waiters);
    buf_fini(&r->askers);
    buf_fini(&r->log);
}

/* ---- the options in force ---- */

void
server_render_config(const struct server *s, struct buf *out)
{
    static const char *const source_name[] = {
        [CONFIG_BY_DEFAULT] = "default",         [CONFIG_BY_FILE] = "file",
        [CONFIG_BY_ENVIRONMENT] = "environment", [CONFIG_BY_FLAG] = "flag",
        [CONFIG_BY_GUARD] = "reload-guard",
    };
    struct config_list list;
    config_list_init(&list, s->config);
    render(out, STR("{\"options\":["));
    for (const struct config_entry *e = list.at; e < list.at + list.count; e++) {
        render(out, e > list.at ? STR(",{") : STR("{"));
        if (e->section.n > 0) {
            render(out, STR("\"section\":"));
            render_text(out, e->section);
            render(out, STR(","));
        }
        render(out, STR("\"name\":"));
        render_text(out, e->name);
        render_string(out, "value", e->shown);
        buf_sayf(out, ",\"source\":\"%s\"", source_name[e->given.source]);
        if (e->given.line > 0)
            buf_sayf(out, ",\"line\":%d", e->given.line);
        render(out, STR("}"));
    }
    render(out, STR("]}\n"));
    config_list_fini(&list);
}
