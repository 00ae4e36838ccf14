/* alarm.c - the automaton of an [alarm] section.
 *
 * For each topic, the alarm compares two things, and publishes a state when they differ:
 *
 *     the *wish*    what the newest reading with news asks for
 *     the *state*   the retained message at $alarms/NAME/TOPIC, which any broker may have written
 *
 * Both follow the ranks of messages, so the order of arrival does not matter.  A state names its
 * cause, and so also counts as a reading.  For example, after a network cut:
 *
 *     reading 20 degrees, rank 9                  wish OFF
 *     reading 35 degrees, rank 7, from a peer     ignored, since it is older
 *     state "on", caused by rank 7, from a peer   the alarm publishes "off", caused by rank 9 */
#include "server/automation/automaton.h"

#include "base/mem.h"
#include "base/utf8.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_text.h"
#include "front/alarm_state.h"
#include "front/render.h"

#include <stdio.h>

enum { SENTENCE_BYTES_MAX = 1024 };

enum wish {
    WISH_NONE,
    WISH_OFF,
    WISH_WAIT,    /* off for now, and on when the timer is due */
    WISH_UNTIMED, /* the same for a silence that began before the start; begin() sets the timer */
    WISH_ON,
};

struct alarm_row {
    struct row row;
    /* The reading behind the wish.  A live one has no seq. */
    struct rank cause;
    uint64_t    cause_seq;
    struct wall cause_time;
    char       *sentence; /* the result of `message` for that reading, or NULL */
    struct rank state;
    /* The states that this broker has published and not yet read back.  They decide meanwhile. */
    uint32_t unread_count;
    bool     is_on, is_unread_on;
    uint8_t  wish, hops;
};

struct alarm {
    struct automaton   base;
    struct expression *when, *until, *message;
    const char        *fixed_message, *condition; /* texts of the section */
    uint64_t           for_ms;
};

struct alarm_options {
    struct section_values topic;
    const char           *when, *until, *message;
    uint64_t              for_ms, silent_ms;
};

/* ---- publishing ---- */

static bool
counts_as_on(const struct alarm_row *r)
{
    return r->unread_count > 0 ? r->is_unread_on : r->is_on;
}

/* Returns the result of `message`, which the caller frees, or NULL. */
static char *
make_sentence(struct alarm *alarm, const struct entry *e)
{
    struct str text = alarm->message ? expression_run(alarm->message, e, &alarm->base.failures).text
                                     : str_of(alarm->fixed_message);
    if (!utf8_is_valid(text))
        return NULL;
    text = str_cut(text, 0, SENTENCE_BYTES_MAX);
    while (!utf8_is_valid(text))
        text.n--;
    return text.n > 0 ? memcpy(mem_new(text.n + 1), text.p, text.n) : NULL;
}

static void
write_sentence(struct alarm *alarm, const struct alarm_row *r, bool is_on, struct buf *out)
{
    const struct automaton *a     = &alarm->base;
    struct str              topic = rows_topic(&a->rows, &r->row);
    const struct entry      last  = {.topic = topic, .wall = r->cause_time};
    char                   *own   = is_on && a->silent_ms > 0 ? make_sentence(alarm, &last) : NULL;
    if (is_on && (own || r->sentence))
        buf_sayf(out, "%s", own ? own : r->sentence);
    else if (!bridge_rules_match(&a->rules, topic))
        buf_sayf(out, "The alarm %s no longer watches %.*s.", a->name, STR_ARG(topic));
    else if (!is_on)
        buf_sayf(out, "The alarm %s has ended for %.*s.", a->name, STR_ARG(topic));
    else if (a->silent_ms > 0)
        buf_sayf(out, "%.*s has been silent for %s.", STR_ARG(topic), alarm->condition);
    else
        buf_sayf(out, "The alarm %s is on for %.*s: %s.", a->name, STR_ARG(topic),
                 alarm->condition);
    mem_free(own);
}

static void
write_state(struct alarm *alarm, const struct alarm_row *r, bool is_on, struct wall since)
{
    struct automaton *a     = &alarm->base;
    struct str        topic = rows_topic(&a->rows, &r->row);
    char              time[WALL_TEXT_BYTES], cause[MARK_TEXT_BYTES];
    wall_text(since, time);
    buf_reset(&a->topic);
    buf_reset(&a->headers);
    buf_reset(&a->body);
    write_sentence(alarm, r, is_on, &a->topic);
    buf_sayf(&a->body, "%s,\"since\":\"%s\",\"alarm\":\"%s\",\"topic\":",
             is_on ? ALARM_STATE_ON : ALARM_STATE_OFF, time, a->name);
    render_text(&a->body, topic);
    render(&a->body, STR(",\"message\":"));
    render_text(&a->body, buf_str(&a->topic));
    render(&a->body, STR("}"));
    buf_reset(&a->topic);
    buf_sayf(&a->topic, ALARM_TOPICS "%s/%.*s", a->name, STR_ARG(topic));
    buf_sayf(&a->headers,
             "content-type: application/json\n" RETAIN_HEADER ALARM_STAMP_HEADER "%llu\n",
             (unsigned long long)r->cause.lamport);
    mark_text((struct mark){r->cause.stream, r->cause_seq}, cause);
    if (r->cause_seq != 0)
        buf_sayf(&a->headers, ALARM_CAUSE_HEADER "%s\n", cause);
    automaton_write_hops(a, r->hops + 1u);
}

/* Two brokers that correct the same state for the same reason use the same key.  If that key
 * exists, the other broker's message has yet to be read, and is then compared like any other. */
static void
publish_if_wrong(struct alarm *alarm, struct alarm_row *r, struct wall since)
{
    struct automaton *a        = &alarm->base;
    bool              wants_on = r->wish == WISH_ON;
    char              key[AUTOMATON_KEY_BYTES];
    if (r->wish == WISH_NONE || wants_on == counts_as_on(r))
        return;
    write_state(alarm, r, wants_on, since);
    if (topic_problem(buf_str(&a->topic))) {
        automaton_complain(a, "a topic is too long or too deep to follow $alarms/NAME/: shorten it",
                           rows_topic(&a->rows, &r->row));
        return;
    }
    snprintf(key, sizeof key, "alarm %016llx %d %llx-%llx %llx-%llx %llx",
             (unsigned long long)hash64(buf_str(&a->topic)), wants_on,
             (unsigned long long)r->cause.lamport, (unsigned long long)r->cause.stream,
             (unsigned long long)r->state.lamport, (unsigned long long)r->state.stream,
             (unsigned long long)a->deletions_version);
    const struct publish_args args = {.topic   = buf_str(&a->topic),
                                      .headers = buf_str(&a->headers),
                                      .body    = buf_str(&a->body),
                                      .key     = str_of(key)};
    if (a->publish(a->ctx, &args) != ERR_OK)
        return;
    r->unread_count++;
    r->is_unread_on = wants_on;
}

/* ---- readings ---- */

static void
set_wish(struct alarm_row *r, enum wish wish, const struct entry *cause)
{
    if (wish != WISH_WAIT)
        list_remove(&r->row.timer);
    r->wish       = (uint8_t)wish;
    r->cause      = rank_of(cause);
    r->cause_seq  = cause->mark.seq;
    r->cause_time = cause->wall;
    r->hops       = automaton_hops(cause);
    mem_free(r->sentence);
    r->sentence = NULL;
}

/* Returns WISH_NONE if the reading has no news. */
static enum wish
judge_reading(struct alarm *alarm, const struct alarm_row *r, const struct entry *e)
{
    struct expression_result when = expression_run(alarm->when, e, &alarm->base.failures);
    if (when.number != 0)
        return alarm->for_ms == 0 || r->wish == WISH_ON || counts_as_on(r) ? WISH_ON : WISH_WAIT;
    if (!when.is_null && (!alarm->until || r->wish == WISH_WAIT))
        return WISH_OFF;
    return alarm->until && expression_allows(alarm->until, e, &alarm->base.failures) ? WISH_OFF
                                                                                     : WISH_NONE;
}

/* A reading that has bypassed a full disk and its copy differ in their streams (core/unstored.h).
 */
static int
compare_with_cause(const struct alarm_row *r, const struct entry *e)
{
    if (e->lamport == r->cause.lamport && headers_have_line(e->headers, STR(BYPASS_HEADER)))
        return 0;
    return rank_compare(rank_of(e), r->cause);
}

/* The cause of the state is judged again, because the section may have changed since. */
static void
take_reading(struct alarm *alarm, const struct entry *e)
{
    struct automaton *a     = &alarm->base;
    struct alarm_row *r     = automaton_row(a, e->topic);
    int               order = r ? compare_with_cause(r, e) : -1;
    if (order < 0 || (order == 0 && a->silent_ms > 0 && r->wish != WISH_OFF))
        return;
    bool      is_cleared = e->body.n == 0 && headers_have_retain(e->headers);
    enum wish wish       = is_cleared          ? WISH_OFF
                           : a->silent_ms == 0 ? judge_reading(alarm, r, e)
                           : a->is_starting    ? WISH_UNTIMED
                                               : WISH_WAIT;
    if (wish == WISH_NONE ||
        (wish == WISH_OFF && headers_have_line(e->headers, STR(OUTDATED_HEADER))))
        return;
    if (wish == WISH_WAIT && (a->silent_ms > 0 || r->wish != WISH_WAIT))
        rows_set_timer(&a->rows, &r->row, a->now_ms + a->silent_ms + alarm->for_ms);
    set_wish(r, wish, e);
    if (a->silent_ms == 0 && wish != WISH_OFF)
        r->sentence = make_sentence(alarm, e);
    publish_if_wrong(alarm, r, e->wall);
}

/* ---- states ---- */

static void
set_state(struct automaton *a, struct alarm_row *r, bool is_on, struct rank rank)
{
    a->on_count = a->on_count - r->is_on + is_on;
    r->is_on    = is_on;
    r->state    = rank;
}

static void
take_state(struct alarm *alarm, const struct entry *e, bool is_read_back)
{
    struct automaton *a     = &alarm->base;
    struct str        topic = alarm_topic_strip(e->topic);
    struct alarm_row *r =
        topic.n > 0 && headers_have_retain(e->headers) ? automaton_row(a, topic) : NULL;
    struct entry cause = {.wall = e->wall, .headers = e->headers};
    if (!r)
        return;
    r->unread_count -= is_read_back && r->unread_count > 0;
    if (rank_compare(rank_of(e), r->state) > 0)
        set_state(a, r, alarm_state_is_on(e->body), rank_of(e));
    if (!str_to_u64(automaton_header(e, ALARM_STAMP_HEADER), &cause.lamport))
        cause.lamport = 0;
    if (!mark_parse(automaton_header(e, ALARM_CAUSE_HEADER), &cause.mark))
        cause.mark = (struct mark){cause.lamport == r->cause.lamport ? r->cause.stream : 0, 0};
    int  order      = rank_compare(rank_of(&cause), r->cause);
    bool is_waiting = r->wish == WISH_WAIT || r->wish == WISH_UNTIMED;
    if (!bridge_rules_match(&a->rules, topic)) {
        set_wish(r, WISH_OFF, &cause);
    } else if (order > 0) {
        set_wish(r, alarm_state_is_on(e->body) ? WISH_ON : WISH_OFF, &cause);
    } else if (is_waiting && counts_as_on(r) && (a->silent_ms == 0 || order == 0)) {
        r->wish = WISH_ON; /* another broker has waited long enough */
        list_remove(&r->row.timer);
    }
    publish_if_wrong(alarm, r, a->wall);
}

/* ---- the kind ---- */

static void
recall_state(struct automaton *a, const struct entry *e)
{
    take_state((struct alarm *)a, e, false);
}

static void
take_message(struct automaton *a, const struct entry *e)
{
    if (str_starts(e->topic, STR(ALARM_TOPICS)))
        take_state((struct alarm *)a, e, str_eq(e->origin, a->origin));
    else
        take_reading((struct alarm *)a, e);
}

static void
begin_timers(struct automaton *a, const struct uptime *uptime)
{
    size_t at = 0;
    for (struct alarm_row *r; (r = map_next(&a->rows.by_topic, &at));) {
        if (r->wish == WISH_ON && !counts_as_on(r)) /* its state has been deleted */
            rows_set_timer(&a->rows, &r->row, a->now_ms);
        if (r->wish != WISH_UNTIMED)
            continue;
        uint64_t past_ms = uptime_since(uptime, r->cause_time.ms);
        r->wish          = WISH_WAIT;
        rows_set_timer(&a->rows, &r->row,
                       a->now_ms + (past_ms < a->silent_ms ? a->silent_ms - past_ms : 0));
    }
    rows_sort(&a->rows);
}

static void
fire_timer(struct automaton *a, struct row *row)
{
    struct alarm_row *r = (struct alarm_row *)row;
    list_remove(&row->timer);
    r->wish = WISH_ON;
    publish_if_wrong((struct alarm *)a, r, a->wall);
}

/* A deletion may cover the state and spare the newest reading, so the state is recalled anew. */
static bool
forget_row(struct automaton *a, struct row *row, const struct deletions *deletions)
{
    struct alarm_row  *r       = (struct alarm_row *)row;
    const struct entry reading = {.mark  = {r->cause.stream, r->cause_seq},
                                  .wall  = r->cause_time,
                                  .topic = rows_topic(&a->rows, row)};
    bool               is_gone =
        !deletions || (r->cause_seq != 0 ? deletions_cover(deletions, &reading)
                                         : r->is_on && deletions_concern(deletions, reading.topic));
    set_state(a, r, false, (struct rank){0});
    if (is_gone)
        mem_free(r->sentence);
    return is_gone;
}

static void
free_options(struct automaton *a)
{
    struct alarm *alarm = (struct alarm *)a;
    expression_free(alarm->when);
    expression_free(alarm->until);
    expression_free(alarm->message);
}

static const char *
check_topic(struct str filter)
{
    if (str_starts(filter, STR(ALARM_TOPICS)) || str_eq(filter, STR("$alarms")))
        return "an alarm cannot watch other alarms: name the topics of the readings";
    return client_filter_problem(filter);
}

#define AT(field) .offset = offsetof(struct alarm_options, field)
const struct section_option alarm_option_table[] = {
    {"topic", SECTION_REPEATED, AT(topic), .is_required = true, .check = check_topic,
     .refuses_list = true},
    {"when", SECTION_TEXT, AT(when)},
    {"until", SECTION_TEXT, AT(until)},
    {"for", SECTION_TIME, AT(for_ms), .least = "0", .most = "365d"},
    {"silent", SECTION_TIME, AT(silent_ms), .least = "100ms", .most = "365d"},
    {"message", SECTION_TEXT, AT(message)},
    {0},
};

/* Words without quotes, brackets and operators cannot be meant as an expression. */
static bool
is_plain_sentence(const char *text)
{
    return !strpbrk(text, "'\"(|") && strcmp(text, "topic") != 0 && strcmp(text, "body") != 0;
}

static enum err
read_options(struct alarm *alarm, struct config_section *section, struct buf *problem)
{
    struct automaton    *a = &alarm->base;
    struct alarm_options o;
    if (config_section_read(section, alarm_option_table, &o, problem) != ERR_OK ||
        automaton_hold_section(a, section, &o.topic, problem) != ERR_OK ||
        expression_read(section, "when", &alarm->when, problem) != ERR_OK ||
        expression_read(section, "until", &alarm->until, problem) != ERR_OK ||
        (!is_plain_sentence(o.message) &&
         expression_read(section, "message", &alarm->message, problem) != ERR_OK))
        return ERR_INVALID;
    if (!alarm->when == (o.silent_ms == 0))
        return config_section_refuse(section, alarm->when ? "silent" : NULL, problem,
                                     "an alarm needs either `when` or `silent`, and not both");
    if (o.silent_ms > 0 && (alarm->until || o.for_ms > 0))
        return config_section_refuse(section, alarm->until ? "until" : "for", problem,
                                     "it belongs to `when`, and not to `silent`: remove it");
    for (; a->rules.count < o.topic.count; a->rules.count++)
        a->rule[a->rules.count].from = str_of(o.topic.at[a->rules.count]);
    a->silent_ms         = o.silent_ms;
    alarm->for_ms        = o.for_ms;
    alarm->fixed_message = o.message;
    alarm->condition     = alarm->when ? o.when : config_section_setting(section, "silent")->value;
    return ERR_OK;
}

static void
choose_filters(struct automaton *a)
{
    buf_sayf(&a->topic, ALARM_TOPICS "%s/+/#", a->name);
    const struct str states = buf_str(&a->topic);
    a->outputs              = filters_new(&states, 1);
    a->surveyed             = automaton_filters(a, false, STR(""));
    a->inputs               = automaton_filters(a, false, states);
}

static struct automaton *
read_alarm(struct config_section *section, struct buf *problem)
{
    struct alarm *alarm =
        automaton_new(&alarm_kind, str_of(section->name), sizeof *alarm, sizeof(struct alarm_row));
    if (read_options(alarm, section, problem) != ERR_OK) {
        automaton_free(&alarm->base);
        return NULL;
    }
    choose_filters(&alarm->base);
    return &alarm->base;
}

struct automaton *
alarm_new_removed(struct str name)
{
    struct alarm *alarm = automaton_new(&alarm_kind, name, sizeof *alarm, sizeof(struct alarm_row));
    choose_filters(&alarm->base);
    return &alarm->base;
}

const struct automaton_kind alarm_kind = {
    .name         = "alarm",
    .read         = read_alarm,
    .free_options = free_options,
    .recall       = recall_state,
    .take         = take_message,
    .begin        = begin_timers,
    .fire         = fire_timer,
    .forget       = forget_row,
};
