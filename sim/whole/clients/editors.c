/* Administrators who write and remove shared sections, at any broker and during all faults.
 *
 * Each version of a section puts the number of its write into its output.  After the faults, one
 * more message shows which versions really run.  A run has these clients only with
 * `--clients editors`.  Their rules are checked here:
 *
 *     sections_agree        in the end, all brokers have the same shared sections, and none is
 * broken section_is_kept       no version counts that an acknowledged write has replaced, unless a
 * disk has lost data section_takes_effect  the last message gets the output of the last version
 * only, and none from a removed section */
#include "sim/whole/clients/cast.h"

#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/judge.h"
#include "sim/whole/web.h"

#include <stdio.h>
#include <stdlib.h>

enum { ANSWER_MS = 6000, EFFECT_MS = 10000, EDITORS = 3, WRITES_MAX = 4096, TEXT_BYTES = 240 };
enum { ALARM, REPUBLISH, HOOK, KINDS };

/* A write is known by its index.  The number 0 stands for "no section". */
struct write {
    uint32_t kind;
    bool     is_removal, is_refused, is_acknowledged, is_replaced;
};

/* An editor reads a section, and then replaces it at the same broker. */
struct editor {
    struct caller caller;
    uint32_t      kind, seen, written;
};

static struct {
    struct editor editor[EDITORS];
    struct write  write[WRITES_MAX];
    uint32_t      write_count;
    struct caller sensor;
    struct buf    posted; /* the versions of the hook that have posted the last message */
} edits;

static const char *const kind_name[KINDS] = {"alarm", "republish", "hook"};

static void
request_section(struct caller *c, uint32_t broker, const char *method, uint32_t kind,
                const char *body)
{
    char request[TEXT_BYTES];
    snprintf(request, sizeof request, "%s /sections/%s/edited", method, kind_name[kind]);
    caller_request(c, broker, request, str_of(body), ANSWER_MS);
}

static uint32_t
read_number(const char *text)
{
    const char *mark = strstr(text, "write-");
    return mark ? (uint32_t)strtoul(mark + strlen("write-"), NULL, 10) : 0;
}

static void
send_write(struct editor *e)
{
    static const char *const start[KINDS] = {
        "{\"topic\":\"edit/+\",\"when\":\"value() > 30\",\"message\":\"",
        "{\"topic\":\"edit/+ -> edit/copy/+\",\"body\":\"'",
        "{\"topic\":\"edit/+\",\"url\":\"http://"};
    char body[TEXT_BYTES]   = "";
    bool is_removal         = e->seen != 0 && world_chance(25);
    e->written              = edits.write_count++;
    edits.write[e->written] = (struct write){e->kind, .is_removal = is_removal};
    if (!is_removal)
        snprintf(body, sizeof body, "%swrite-%u%s\"}", start[e->kind], e->written,
                 e->kind == REPUBLISH ? "'" : "");
    world_trace("write %u %s %s %u", e->written, is_removal ? "removes" : "replaces",
                kind_name[e->kind], e->seen);
    request_section(&e->caller, e->caller.broker, is_removal ? "DELETE" : "PUT", e->kind, body);
}

static void
on_answer(void *ctx)
{
    struct editor *e      = ctx;
    int            status = e->caller.status;
    if (e->written != 0) {
        edits.write[e->written].is_refused      = status == STATUS_NOT_SENT || status / 100 == 4;
        edits.write[e->written].is_acknowledged = status == 200;
        edits.write[e->seen].is_replaced |= status == 200;
        world_count("sections: acknowledged writes", status == 200);
        world_count("sections: writes during a cut",
                    status == 200 && incident_find(1u << INCIDENT_CUT, ANY_BROKER, world_now_ms(),
                                                   world_now_ms()));
    } else if ((status == 200 || status == 404) && edits.write_count < WRITES_MAX) {
        e->seen = read_number(e->caller.body);
        send_write(e);
    }
}

static void
begin_edit(void *ctx)
{
    struct editor *e = ctx;
    if (e->caller.is_waiting || cast.phase != PHASE_BUSY)
        return;
    e->kind    = cast_between(0, KINDS - 1);
    e->written = 0;
    request_section(&e->caller, cast_any_broker(), "GET", e->kind, "");
}

static void
send_reading(void *unused)
{
    (void)unused;
    if (!edits.sensor.is_waiting)
        caller_request(&edits.sensor, cast_any_broker(), "POST /topics/edit/busy",
                       world_chance(50) ? STR("20") : STR("35"), ANSWER_MS);
}

static struct web_answer
serve_hook(const struct web_request *r)
{
    if (str_eq(r->body, STR("99")))
        buf_sayf(&edits.posted, "write-%u ", read_number(r->url));
    return (struct web_answer){.status = 200, .delay_ms = 5};
}

void
troupe_editors(void)
{
    edits.write_count = 1;
    machine_set_option(ALL_BROKERS, "shared-sections", "yes");
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++)
        machine_reload(broker);
    web_set_handler(serve_hook);
    for (struct editor *e = edits.editor; e < edits.editor + EDITORS; e++) {
        caller_init(&e->caller, "editor", SITE_OUTSIDE, on_answer, e);
        e->caller.secret = cast.secret;
        cast_repeat(200, CAST_ONE_OF(3000, 20000), begin_edit, e);
    }
    cast_on_stir(begin_edit, edits.editor);
    caller_init(&edits.sensor, "sensor", SITE_OUTSIDE, NULL, NULL);
    edits.sensor.secret = cast.secret;
    cast_repeat(200, 3000, send_reading, NULL);
}

/* ---- the rules ---- */

/* The operator's login may have been lost if each broker has lost its log. */
static bool
is_login_lost(struct caller *c)
{
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++)
        if (!incident_find(1u << INCIDENT_EMPTY_DISK | 1u << INCIDENT_OLD_DISK, 1u << broker, 0,
                           WORLD_NEVER))
            return false;
    caller_request(c, 0, "GET /sections", STR(""), ANSWER_MS);
    return caller_await(c) == 401;
}

static void
judge_agreement(struct caller *c)
{
    char *first = NULL;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        caller_request(c, broker, "GET /sections", STR(""), ANSWER_MS);
        if (caller_await(c) != 200 || strstr(c->body, "\"error\"") ||
            (first && strcmp(first, c->body) != 0))
            world_violation("sections_agree", "%c answers %d %s", LETTER(broker), c->status,
                            c->body);
        first = first ? first : strdup(c->body);
    }
    free(first);
}

static bool
may_be_last(uint32_t kind, uint32_t number)
{
    bool was_written = false, may_be_removed = false;
    if (number != 0 && (edits.write[number].is_refused || edits.write[number].kind != kind))
        return false;
    if (incident_find(1u << INCIDENT_EMPTY_DISK | 1u << INCIDENT_OLD_DISK |
                          1u << INCIDENT_FLIPPED_BIT,
                      ANY_BROKER, 0, WORLD_NEVER))
        return true;
    for (const struct write *w = edits.write + 1; w < edits.write + edits.write_count; w++) {
        was_written |= w->kind == kind && w->is_acknowledged;
        may_be_removed |= w->kind == kind && w->is_removal && !w->is_refused;
    }
    return number != 0 ? !edits.write[number].is_replaced : may_be_removed || !was_written;
}

static void
append_row(void *out, const struct str *columns)
{
    buf_sayf(out, "%.*s ", STR_ARG(columns[0]));
}

static void
judge_section(struct caller *c, uint32_t kind)
{
    static const char *const sql[] = {
        [ALARM]     = "SELECT CAST(body AS TEXT) ->> 'message' FROM retained WHERE topic = "
                      "'$alarms/edited/edit/last'",
        [REPUBLISH] = "SELECT CAST(body AS TEXT) FROM retained WHERE topic = 'edit/copy/last'"};
    struct buf stored = {0}, *output = kind == HOOK ? &edits.posted : &stored;
    char       expected[TEXT_BYTES] = "";
    request_section(c, 0, "GET", kind, "");
    uint32_t number = caller_await(c) == 200 ? read_number(c->body) : 0;
    if (!may_be_last(kind, number))
        world_violation("section_is_kept", "the %s has the version %u", kind_name[kind], number);
    if (number != 0)
        snprintf(expected, sizeof expected, "write-%u ", number);
    if (kind != HOOK)
        inspect_file(0, sql[kind], append_row, output);
    if (kind == ALARM && number == 0)
        inspect_file(0,
                     "SELECT topic FROM retained WHERE topic = '$alarms/edited/edit/busy' AND "
                     "CAST(body AS TEXT) ->> 'state' = 'on'",
                     append_row, output);
    if (!str_eq(buf_str(output), str_of(expected)))
        world_violation("section_takes_effect", "the %s gave \"%.*s\" instead of \"%s\"",
                        kind_name[kind], STR_ARG(buf_str(output)), expected);
    buf_fini(&stored);
}

void
editors_judge(struct caller *c)
{
    if (edits.write_count == 0 || is_login_lost(c))
        return;
    judge_agreement(c);
    caller_request(c, cast_any_broker(), "POST /topics/edit/last\nHearsay-Retain: 1", STR("99"),
                   ANSWER_MS);
    caller_await(c);
    world_run_for(EFFECT_MS);
    for (uint32_t kind = 0; kind < KINDS; kind++)
        judge_section(c, kind);
}
