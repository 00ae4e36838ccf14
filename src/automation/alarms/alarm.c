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
 *     state "on", caused by rank 7, from a peer   the alarm publishes "off", caused by rank 9
 *
 * Two readings that both bring their own time are compared by that time instead (rows.h).  So are
 * two written points (series.h).
 *
 * While a topic is missing (freshness.h), its state is "on" with the reason "no-data", whatever the
 * wish is.  A sensor whose clock is stuck can still change the wish, so that state also tells it.
 *
 * A mute holds back the state "on".  A full disk holds back the state "off": "on" bypasses the disk
 * and waits in memory (core/unstored.h), where "off" would replace it before a hook has seen it. */
#include "automation/alarms/automaton.h"

#include "base/mem.h"
#include "base/utf8.h"
#include "base/when.h"
#include "codec/json.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_text.h"
#include "automation/alarms/alarm_fields.h"
#include "automation/alarms/alarm_state.h"
#include "front/render.h"
#include "automation/alarms/freshness.h"
#include "automation/alarms/join.h"
#include "automation/alarms/old_points.h"
#include "automation/expressions/expression_form.h"
#include "automation/expressions/fields.h"
#include "automation/health/all_clear.h"

#include <stdio.h>

/* The own time of the reading that has caused a state. */
#define MEASURED_HEADER "alarm-measured: "
/* The time and the era of the written point that has caused a state, as unsigned numbers. */
#define POINT_HEADER "alarm-point: "
/* The wish beneath a state with the reason "no-data" is ON. */
#define HOLDS_HEADER "alarm-holds: 1\n"
#define NO_DATA_REASON ",\"reason\":\"no-data\""
#define OWN_SUBJECT "$SYS/sections/alarm/"
#define TOO_LONG "a topic is too long or too deep to follow $alarms/NAME/: shorten it"

enum { SENTENCE_BYTES_MAX = 1024, TITLE_BYTES_MAX = 200, LINK_BYTES_MAX = 1000, DEVICES_MAX = 8 };

/* A state is "on" if it has any of these bits. */
enum reason { REASON_CONDITION = 1, REASON_NO_DATA = 2 };

enum wish {
    WISH_NONE,
    WISH_OFF,
    WISH_WAIT,    /* off for now, and on when the timer is due */
    WISH_UNTIMED, /* the same for a silence that began before the start; begin() sets the timer */
    WISH_ON,
};

/* Most of 100,000 devices never need these, so a row allocates them at the first change. */
struct details {
    char       *sentence;    /* the result of `message` for the cause, or NULL */
    int64_t     measured_ms; /* of the cause */
    struct wall on_since, state_time;

    struct point_age point; /* of the cause */
};

struct alarm_row {
    struct row row;
    /* The reading behind the wish.  A live one has no seq. */
    struct rank     cause;
    uint64_t        cause_seq;
    struct wall     cause_time;
    struct details *details;
    struct rank     state;
    /* The states that this broker has published and not yet read back.  They decide meanwhile. */
    uint32_t unread_count;
    unsigned reasons : 2, unread_reasons : 2;
    bool     is_watched : 1;
    uint8_t  wish, hops;
};

struct alarm {
    struct automaton   base;
    struct expression *when, *until, *message;
    const char        *fixed_message, *condition; /* texts of the section */
    struct str         field;                     /* that `silent` watches; may be empty */
    struct str         title, link;               /* may be empty */
    uint64_t           for_ms, repeat_ms;
    uint32_t           quoted_count; /* the first of `base.others`, which `message` reads */
};

struct alarm_options {
    struct section_values topic, device;
    const char           *when, *until, *message, *field, *title, *link;
    uint64_t              for_ms, silent_ms, no_data_ms, repeat_ms;
};

static struct details
details_of(const struct alarm_row *r)
{
    return r->details ? *r->details : (struct details){0};
}

static struct details *
change_details(struct alarm_row *r)
{
    if (!r->details)
        r->details = mem_new(sizeof *r->details);
    return r->details;
}

static struct age
age_of_cause(const struct alarm_row *r)
{
    return (struct age){r->cause, details_of(r).measured_ms};
}

static bool
are_both_points(const struct alarm_row *r, struct point_age point)
{
    return point.rank.lamport != 0 && details_of(r).point.rank.lamport != 0;
}

/* Returns true for the subject with which the alarm reports its own blindness. */
static bool
is_own_subject(const struct automaton *a, struct str topic)
{
    return str_starts(topic, STR(OWN_SUBJECT)) &&
           str_eq(str_cut(topic, strlen(OWN_SUBJECT), topic.n), str_of(a->name));
}

/* ---- publishing ---- */

static unsigned
published_reasons(const struct alarm_row *r)
{
    return r->unread_count > 0 ? r->unread_reasons : r->reasons;
}

static bool
counts_as_on(const struct alarm_row *r)
{
    return published_reasons(r) & REASON_CONDITION;
}

/* Returns NULL unless the row's topic is missing. */
static struct freshness *
find_missing(const struct automaton *a, const struct alarm_row *r)
{
    struct freshness *f = freshness_find(a, rows_topic(&a->rows, &r->row));
    return f && f->phase == FRESHNESS_MISSING ? f : NULL;
}

static bool
is_state_wrong(const struct automaton *a, const struct alarm_row *r)
{
    bool is_missing = find_missing(a, r), says_missing = published_reasons(r) & REASON_NO_DATA;
    return is_missing != says_missing ||
           (r->wish != WISH_NONE && (r->wish == WISH_ON) != counts_as_on(r));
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

/* Returns whether the title can stand for the topic, because the alarm watches no other. */
static bool
is_named(const struct alarm *alarm, struct str topic)
{
    return alarm->title.n > 0 && alarm->base.rules.count == 1 &&
           str_eq(alarm->base.rule[0].from, topic);
}

static void
write_lack(const struct automaton *a, const struct freshness *f, struct str name, struct buf *out)
{
    struct str other = freshness_dead_other(a, f);
    if (other.n > 0)
        buf_sayf(out, "%.*s cannot be checked, because %.*s has no value.", STR_ARG(name),
                 STR_ARG(other));
    else
        buf_sayf(out, "%.*s has had no fresh value for %s.", STR_ARG(name),
                 config_section_setting(a->section, "no-data")->value);
    if (other.n == 0 && a->devices && f->last.fresh_lamport == 0 && f->last.failed_lamport == 0)
        buf_sayf(out, " Check the topic and the field, or make the sensor report once.");
}

static void
write_sentence(struct alarm *alarm, const struct alarm_row *r, bool is_on, struct buf *out)
{
    const struct automaton *a     = &alarm->base;
    struct str              topic = rows_topic(&a->rows, &r->row);
    const struct entry      last  = {.topic = topic, .wall = r->cause_time};
    char                   *own =
        is_on && a->silent_ms > 0 && !is_own_subject(a, topic) ? make_sentence(alarm, &last) : NULL;
    struct str              name    = is_named(alarm, topic) ? alarm->title : topic;
    const struct freshness *missing = find_missing(a, r);
    if (missing && r->wish != WISH_ON)
        write_lack(a, missing, name, out);
    else if (!is_on && published_reasons(r) & REASON_NO_DATA && !freshness_find(a, topic))
        buf_sayf(out, "The alarm %s no longer waits for values from %.*s.", a->name, STR_ARG(name));
    else if (!is_on && published_reasons(r) == REASON_NO_DATA)
        buf_sayf(out, "%.*s is reporting again%s.", STR_ARG(name),
                 r->wish == WISH_WAIT ? ", but the alarm will fire if this value lasts" : "");
    else if (is_on && (own || details_of(r).sentence))
        buf_sayf(out, "%s", own ? own : details_of(r).sentence);
    else if (!bridge_rules_match(&a->rules, topic) && !is_own_subject(a, topic))
        buf_sayf(out, "The alarm %s no longer watches %.*s.", a->name, STR_ARG(topic));
    else if (!is_on && str_starts(topic, STR("$SYS/")))
        all_clear_write(topic, out);
    else if (is_named(alarm, topic) && !is_on)
        buf_sayf(out, "%.*s %s.", STR_ARG(alarm->title),
                 a->silent_ms > 0 ? "is reporting again" : "is back to normal");
    else if (!is_on)
        buf_sayf(out, "The alarm %s has ended for %.*s.", a->name, STR_ARG(topic));
    else if (alarm->field.n > 0)
        buf_sayf(out, "%.*s has not reported %.*s for %s.", STR_ARG(name), STR_ARG(alarm->field),
                 alarm->condition);
    else if (a->silent_ms > 0)
        buf_sayf(out, "%.*s has been silent for %s.", STR_ARG(name), alarm->condition);
    else
        buf_sayf(out, "The alarm %s is on for %.*s: %s.", a->name, STR_ARG(name), alarm->condition);
    if (missing && r->wish == WISH_ON) {
        render(out, STR(" "));
        write_lack(a, missing, name, out);
    }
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
    render_string(&a->body, "message", buf_str(&a->topic));
    if (alarm->title.n > 0)
        render_string(&a->body, "title", alarm->title);
    if (alarm->link.n > 0)
        render_string(&a->body, "link", alarm->link);
    render(&a->body, find_missing(a, r) ? STR(NO_DATA_REASON) : STR(""));
    render(&a->body, is_on && !is_state_wrong(a, r) ? STR(",\"reminder\":true}") : STR("}"));
    buf_reset(&a->topic);
    buf_sayf(&a->topic, ALARM_TOPICS "%s/%.*s", a->name, STR_ARG(topic));
    buf_sayf(&a->headers,
             "content-type: application/json\n" RETAIN_HEADER ALARM_STAMP_HEADER "%llu\n",
             (unsigned long long)r->cause.lamport);
    const struct freshness *fresh = freshness_find(a, topic);
    if (fresh)
        buf_sayf(&a->headers, FRESH_HEADER "%llu\n" FIELDS_HEADER "%u\n%s",
                 (unsigned long long)fresh->last.fresh_lamport, a->fields_hash,
                 fresh->phase == FRESHNESS_MISSING && r->wish == WISH_ON ? HOLDS_HEADER : "");
    /* A deletion finds a state by its cause, which a sensor that has only failed would lack. */
    struct mark mark = fresh && r->cause.lamport == 0
                           ? fresh->newest_mark
                           : (struct mark){r->cause.stream, r->cause_seq};
    mark_text(mark, cause);
    if (mark.seq != 0)
        buf_sayf(&a->headers, ALARM_CAUSE_HEADER "%s\n", cause);
    if (details_of(r).measured_ms != 0)
        buf_sayf(&a->headers, MEASURED_HEADER "%lld\n", (long long)details_of(r).measured_ms);
    const struct point_age point = details_of(r).point;
    if (point.rank.lamport != 0)
        buf_sayf(&a->headers, POINT_HEADER "%llu %llu\n", (unsigned long long)point.time_ns,
                 (unsigned long long)point.era);
    for (uint32_t i = 0; is_on && details_of(r).sentence && i < alarm->quoted_count; i++)
        buf_sayf(&a->headers, ALARM_QUOTES_HEADER "%.*s\n",
                 STR_ARG(buf_str(&a->others.at[i].topic)));
    bool is_about_outage = a->silent_ms > 0 || (find_missing(a, r) && r->wish != WISH_ON) ||
                           (!is_on && published_reasons(r) & REASON_NO_DATA);
    if (is_named(alarm, topic) && is_about_outage)
        render(&a->headers, STR(ALARM_OUTAGE_HEADER));
    if (a->is_disk_full)
        render(&a->headers, STR(QOS_0_HEADER));
    automaton_write_hops(a, r->hops + 1u);
}

static int64_t
find_mute_end_ms(const struct automaton *a, const struct alarm_row *r)
{
    return a->mute_end ? a->mute_end(a->ctx, rows_topic(&a->rows, &r->row)).ms : 0;
}

/* While the wish is ON, the row's timer is that of the next reminder.  A missing topic uses the
 * timer of its freshness instead, since the row's may be counting `for`. */
static void
set_state_timer(struct automaton *a, struct alarm_row *r, enum timer_kind kind, uint64_t wait_ms)
{
    struct freshness *f = find_missing(a, r);
    rows_set_timer(f ? &a->freshness : &a->rows, f ? &f->row : &r->row, kind, a->now_ms + wait_ms);
}

static void
restart_reminder(struct alarm *alarm, struct alarm_row *r)
{
    struct freshness *missing = find_missing(&alarm->base, r);
    if (!missing && r->wish != WISH_ON)
        return;
    list_remove(missing ? &missing->row.timer : &r->row.timer);
    if (alarm->repeat_ms > 0)
        set_state_timer(&alarm->base, r, TIMER_REPEAT, alarm->repeat_ms);
}

/* Two brokers that correct the same state for the same reason use the same key.  If that key
 * exists, the other broker's message has yet to be read, and is then compared like any other. */
static void
publish_wish(struct alarm *alarm, struct alarm_row *r, struct wall since)
{
    struct automaton       *a       = &alarm->base;
    const struct freshness *fresh   = freshness_find(a, rows_topic(&a->rows, &r->row));
    const struct freshness *missing = find_missing(a, r);
    unsigned                reasons =
        (r->wish == WISH_ON ? REASON_CONDITION : 0u) | (missing ? REASON_NO_DATA : 0u);
    bool wants_on = reasons != 0;
    char key[AUTOMATON_KEY_BYTES];
    /* An "off" that was held back has used up the row's timer. */
    if (r->wish == WISH_WAIT && r->row.due_ms <= a->now_ms)
        rows_set_timer(&a->rows, &r->row, TIMER_MAIN, a->now_ms + a->silent_ms + alarm->for_ms);
    if (wants_on ? find_mute_end_ms(a, r) > a->wall.ms : a->is_disk_full)
        return;
    restart_reminder(alarm, r);
    write_state(alarm, r, wants_on,
                missing    ? missing->missing_since
                : wants_on ? details_of(r).on_since
                           : since);
    if (topic_problem(buf_str(&a->topic))) {
        automaton_complain(a, TOO_LONG, rows_topic(&a->rows, &r->row));
        return;
    }
    snprintf(key, sizeof key, "alarm %016llx %u %llx-%llx %llx-%llx %llx",
             (unsigned long long)hash64(buf_str(&a->topic)) +
                 (fresh ? fresh->last.fresh_lamport : 0),
             reasons, (unsigned long long)r->cause.lamport, (unsigned long long)r->cause.stream,
             (unsigned long long)r->state.lamport, (unsigned long long)r->state.stream,
             (unsigned long long)a->deletions_version);
    const struct publish_args args = {.topic         = buf_str(&a->topic),
                                      .headers       = buf_str(&a->headers),
                                      .body          = buf_str(&a->body),
                                      .key           = a->is_disk_full ? STR("") : str_of(key),
                                      .is_deferred   = a->is_disk_full,
                                      .bypasses_hang = a->is_disk_full};
    if (a->publish(a->ctx, &args) != ERR_OK)
        return;
    r->unread_count++;
    r->unread_reasons             = reasons & 3;
    change_details(r)->state_time = a->wall;
}

/* ---- readings ---- */

static void
set_wish(struct alarm_row *r, enum wish wish, const struct entry *cause, struct age age)
{
    if (wish != WISH_WAIT && wish != r->wish)
        list_remove(&r->row.timer);
    r->wish       = (uint8_t)wish;
    r->cause      = age.rank;
    r->cause_seq  = cause->mark.seq;
    r->cause_time = cause->wall;
    r->hops       = automaton_hops(cause);
    if (!r->details && age.measured_ms == 0)
        return;
    change_details(r)->measured_ms = age.measured_ms;
    r->details->point              = (struct point_age){0};
    mem_free(r->details->sentence);
    r->details->sentence = NULL;
}

static void
note_value(struct automaton *a, const struct entry *e)
{
    if (!a->is_starting || e->wall.ms > a->last_value_time.ms)
        a->last_value_time = e->wall;
}

/* Returns WISH_NONE if the reading leaves the wish as it is. */
static enum wish
judge_reading(struct alarm *alarm, const struct alarm_row *r, const struct entry *e)
{
    struct expression_result when = alarm->base.join
                                        ? expression_run(alarm->when, e, &alarm->base.failures)
                                        : alarm->base.verdict;
    if (expression_has_value(&when))
        note_value(&alarm->base, e);
    if (when.number != 0)
        return alarm->for_ms == 0 || r->wish == WISH_ON || counts_as_on(r) ? WISH_ON : WISH_WAIT;
    if (alarm->base.no_data_ms > 0 && when.has_placeholder && !when.has_field)
        return WISH_NONE;
    if (!when.is_null && (!alarm->until || r->wish == WISH_WAIT))
        return WISH_OFF;
    return alarm->until && expression_allows(alarm->until, e, &alarm->base.failures) ? WISH_OFF
                                                                                     : WISH_NONE;
}

static uint64_t
note_key(const struct alarm *alarm, struct str topic)
{
    return hash64(topic) + (alarm->field.n > 0 ? hash64(alarm->field) : 0);
}

/* "unknown" is an ordinary report, as of a tracker that is outside all zones. */
static bool
is_sign_of_life(const struct alarm *alarm, const struct entry *e)
{
    struct field_text field;
    return alarm->field.n == 0 ||
           (fields_find(alarm->base.fields, e->body, alarm->field, &field) &&
            (!fields_is_placeholder(field.text) || str_eq_nocase(field.text, STR("unknown"))));
}

/* A message without the field does not end a silence.  But after a start, the newest message may
 * lack the field.  The silence then counts from the time in the topic's note. */
static enum wish
judge_sign_of_life(struct alarm *alarm, const struct alarm_row *r, const struct entry *e)
{
    struct automaton *a = &alarm->base;
    if (!is_sign_of_life(alarm, e)) {
        uint64_t key      = note_key(alarm, e->topic);
        bool     is_noted = notes_get(&a->notes, key) != 0, is_timed = r->wish > WISH_OFF;
        if (is_timed && !is_noted)
            automaton_note(a, key, r->cause_time.ms, e->topic);
        if (is_timed || !is_noted)
            return WISH_NONE;
    }
    return a->is_starting && !a->has_begun ? WISH_UNTIMED : WISH_WAIT;
}

/* A reading that has bypassed a full disk and its copy differ in their streams (core/unstored.h).
 * With a join, the stream says nothing either. */
static bool
is_cause(const struct automaton *a, const struct alarm_row *r, const struct entry *e)
{
    return e->lamport == r->cause.lamport && (a->join || e->mark.stream == r->cause.stream ||
                                              headers_have_line(e->headers, STR(BYPASS_HEADER)));
}

static int
compare_with_cause(struct automaton *a, const struct alarm_row *r, const struct entry *e,
                   struct age age)
{
    if (!a->join && a->standing != STANDING_NEWEST)
        return -1;
    if (is_cause(a, r, e))
        return 0;
    if (a->join || a->silent_ms > 0)
        return age_compare(age, age_of_cause(r));
    if (are_both_points(r, a->point))
        return point_age_compare(a->point, r->details->point);
    return automaton_compare(a, e->topic, age, age_of_cause(r));
}

/* The cause of the state is judged again, because the section may have changed since.  For
 * `silent`, a late reading is a sign of life like any other.  A join compares own times itself. */
static void
take_reading(struct automaton *a, const struct entry *e, enum occasion occasion)
{
    struct alarm     *alarm = (struct alarm *)a;
    struct alarm_row *r     = automaton_row(a, e->topic);
    if (!r)
        return;
    a->watched_count += !r->is_watched;
    r->is_watched         = true;
    bool        has_times = a->silent_ms == 0 && !a->join;
    struct age  age       = has_times ? automaton_age(a, e) : (struct age){rank_of(e), 0};
    struct wall since     = occasion == OCCASION_OTHER_TOPIC ? a->wall : e->wall;
    int         order     = compare_with_cause(a, r, e, age);
    if (a->silent_ms > 0 && is_sign_of_life(alarm, e))
        note_value(a, e);
    if (order < 0 || (order == 0 && a->silent_ms > 0 && r->wish != WISH_OFF))
        return;
    enum wish wish = automaton_is_clearing(e) ? WISH_OFF
                     : a->silent_ms == 0      ? judge_reading(alarm, r, e)
                                              : judge_sign_of_life(alarm, r, e);
    if (wish == WISH_NONE ||
        (wish == WISH_OFF && headers_have_line(e->headers, STR(OUTDATED_HEADER))))
        return;
    if (automaton_is_clearing(e))
        notes_set(&a->notes, note_key(alarm, e->topic), 0);
    if (wish == WISH_WAIT && (a->silent_ms > 0 || r->wish != WISH_WAIT))
        rows_set_timer(&a->rows, &r->row, TIMER_MAIN, a->now_ms + a->silent_ms + alarm->for_ms);
    if (wish == WISH_ON && r->wish != WISH_ON && !counts_as_on(r))
        change_details(r)->on_since = since;
    set_wish(r, wish, e, age);
    r->hops = a->hops;
    if (has_times && a->point.rank.lamport != 0)
        change_details(r)->point = a->point;
    if (wish == WISH_UNTIMED && !is_sign_of_life(alarm, e))
        r->cause_time.ms = notes_get(&a->notes, note_key(alarm, e->topic));
    if (a->silent_ms == 0 && wish != WISH_OFF)
        change_details(r)->sentence = make_sentence(alarm, e);
    if (is_state_wrong(a, r))
        publish_wish(alarm, r, since);
}

/* ---- states ---- */

static void
set_state(struct automaton *a, struct alarm_row *r, unsigned reasons, struct rank rank)
{
    a->on_count = a->on_count - (r->reasons != 0) + (reasons != 0);
    r->reasons  = reasons & 3;
    r->state    = rank;
}

/* Returns the sentence of a state, which the caller frees, or NULL. */
static char *
read_sentence(struct str body)
{
    struct field_text field;
    struct str        text;
    if (!fields_find(NULL, body, STR("message"), &field) || !field.is_string)
        return NULL;
    uint8_t *room = mem_new(field.text.n + 1);
    if (json_text(&(struct json_value){JSON_KIND_STRING, true, field.text}, room, &text) &&
        utf8_is_valid(text))
        return (char *)room;
    mem_free(room);
    return NULL;
}

/* Fills in *cause from the headers of the state `e`, and returns the age of the cause. */
static struct age
read_cause(const struct alarm_row *r, const struct entry *e, struct entry *cause)
{
    uint64_t measured_ms;
    *cause = (struct entry){.wall = e->wall, .headers = e->headers};
    if (!str_to_u64(automaton_header(e, ALARM_STAMP_HEADER), &cause->lamport))
        cause->lamport = 0;
    if (!mark_parse(automaton_header(e, ALARM_CAUSE_HEADER), &cause->mark))
        cause->mark = (struct mark){cause->lamport == r->cause.lamport ? r->cause.stream : 0, 0};
    if (!str_to_u64(automaton_header(e, MEASURED_HEADER), &measured_ms))
        measured_ms = 0;
    return (struct age){rank_of(cause), (int64_t)measured_ms};
}

/* Returns a zeroed age unless a written point has caused the state. */
static struct point_age
read_point(const struct entry *e, struct rank cause)
{
    struct str words = automaton_header(e, POINT_HEADER);
    uint64_t   time_ns, era;
    if (!str_to_u64(str_take_until(&words, ' '), &time_ns) || !str_to_u64(words, &era))
        return (struct point_age){0};
    return (struct point_age){cause, (int64_t)time_ns, era};
}

/* The texts of a state have their quotes escaped, so they cannot pose as its reason. */
static unsigned
read_reasons(const struct entry *e)
{
    if (!alarm_state_is_on(e->body))
        return 0;
    if (!str_holds(e->body, STR(NO_DATA_REASON)))
        return REASON_CONDITION;
    return REASON_NO_DATA |
           (headers_have_line(e->headers, STR(HOLDS_HEADER)) ? REASON_CONDITION : 0u);
}

static struct wall
read_since(const struct automaton *a, const struct entry *e)
{
    struct field_text field;
    struct wall       since;
    bool              has_since = fields_find(a->fields, e->body, STR("since"), &field) &&
                     when_parse(field.text, a->wall, &since);
    return has_since ? since : e->wall;
}

/* A state that is read back has no news.  Its cause might even seem newer than the wish, because
 * readings with and without their own times have no common order. */
static void
take_state(struct automaton *a, const struct entry *e, bool is_from_log)
{
    struct alarm     *alarm = (struct alarm *)a;
    struct str        topic = alarm_topic_strip(e->topic);
    struct alarm_row *r =
        topic.n > 0 && headers_have_retain(e->headers) ? automaton_row(a, topic) : NULL;
    struct entry cause;
    if (!r)
        return;
    bool     is_read_back = is_from_log && str_eq(e->origin, a->origin) && r->unread_count > 0;
    unsigned reasons      = read_reasons(e);
    bool     is_on = reasons & REASON_CONDITION, is_newest = rank_compare(rank_of(e), r->state) > 0;
    r->unread_count -= is_read_back;
    if (is_newest)
        set_state(a, r, reasons, rank_of(e));
    if (is_newest && !is_read_back)
        freshness_recall(a, topic, e,
                         reasons & REASON_NO_DATA ? read_since(a, e) : (struct wall){0});
    if (is_newest && r->unread_count == 0)
        change_details(r)->state_time = e->wall;
    struct age       age   = read_cause(r, e, &cause);
    struct point_age point = read_point(e, age.rank);
    if (point.rank.lamport != 0 && a->condition && !is_read_back)
        old_points_recall(a, topic, point, e->wall);
    int  order      = is_read_back                ? -1
                      : are_both_points(r, point) ? point_age_compare(point, r->details->point)
                                                  : age_compare(age, age_of_cause(r));
    bool is_waiting = r->wish == WISH_WAIT || r->wish == WISH_UNTIMED;
    if (is_on && !is_read_back && (is_newest || order > 0))
        change_details(r)->on_since = read_since(a, e);
    bool is_own = a->section && is_own_subject(a, topic);
    if (!is_own && !bridge_rules_match(&a->rules, topic)) {
        set_wish(r, WISH_OFF, &cause, age);
    } else if (order > 0) {
        set_wish(r, is_on ? WISH_ON : WISH_OFF, &cause, age);
        change_details(r)->point    = point;
        change_details(r)->sentence = reasons == REASON_CONDITION && (is_own || a->silent_ms == 0)
                                          ? read_sentence(e->body)
                                          : NULL;
    } else if (is_waiting && counts_as_on(r) && (a->silent_ms == 0 || order == 0)) {
        r->wish = WISH_ON; /* another broker has waited long enough */
        list_remove(&r->row.timer);
    }
    if (is_state_wrong(a, r))
        publish_wish(alarm, r, a->wall);
    else if (!is_read_back && !a->is_starting)
        restart_reminder(alarm, r);
}

/* ---- timers ---- */

static uint64_t
time_left_ms(uint64_t length_ms, int64_t past_ms)
{
    return past_ms <= 0                    ? length_ms
           : (uint64_t)past_ms < length_ms ? length_ms - (uint64_t)past_ms
                                           : 0;
}

/* A state is wrong here if it was deleted, or held back by a mute or a full disk. */
static void
begin_timers(struct automaton *a, const struct uptime *uptime)
{
    const struct alarm *alarm = (const struct alarm *)a;
    size_t              at    = 0;
    freshness_begin(a, uptime);
    for (struct alarm_row *r; (r = map_next(&a->rows.by_topic, &at));) {
        const struct freshness *missing  = find_missing(a, r);
        bool                    wants_on = missing || r->wish == WISH_ON;
        int64_t                 state_ms = details_of(r).state_time.ms;
        if (r->wish == WISH_UNTIMED) {
            r->wish = WISH_WAIT;
            rows_set_timer(&a->rows, &r->row, TIMER_MAIN,
                           a->now_ms + uptime_left_ms(uptime, r->cause_time.ms, a->silent_ms));
        } else if (is_state_wrong(a, r) || (wants_on && state_ms < find_mute_end_ms(a, r))) {
            set_state_timer(a, r, TIMER_SOON, 0);
        } else if (wants_on && alarm->repeat_ms > 0 &&
                   list_is_empty(missing ? &missing->row.timer : &r->row.timer)) {
            set_state_timer(a, r, TIMER_REPEAT,
                            time_left_ms(alarm->repeat_ms, a->wall.ms - state_ms));
        }
    }
    rows_sort(&a->rows);
    rows_sort(&a->freshness);
}

static void
fire_timer(struct automaton *a, struct row *row)
{
    struct alarm     *alarm = (struct alarm *)a;
    struct alarm_row *r     = (struct alarm_row *)row;
    list_remove(&row->timer);
    if (r->wish == WISH_WAIT && !is_state_wrong(a, r)) {
        r->wish                     = WISH_ON;
        change_details(r)->on_since = a->wall;
    }
    if ((r->wish == WISH_ON && !find_missing(a, r)) || is_state_wrong(a, r))
        publish_wish(alarm, r, a->wall);
}

void
alarm_follow_freshness(struct automaton *a, struct row *row, bool is_due)
{
    struct freshness *f = (struct freshness *)row;
    struct alarm_row *r = automaton_row(a, rows_topic(&a->freshness, row));
    if (is_due) {
        list_remove(&row->timer);
        f->missing_since = f->phase == FRESHNESS_MISSING ? f->missing_since : a->wall;
        f->phase         = FRESHNESS_MISSING;
    }
    if (r && (is_due || is_state_wrong(a, r)))
        publish_wish((struct alarm *)a, r, a->wall);
}

/* ---- blindness ---- */

/* The wall clock counts, too, because the timers of a broker that restarts each night would never
 * be overdue. */
uint64_t
alarm_count_overdue(const struct automaton *a, struct str *topic)
{
    const struct rows *rows  = a->no_data_ms > 0 ? &a->freshness : &a->rows;
    uint64_t           count = 0;
    LIST_EACH(node, &rows->suspended)
    {
        const struct row *row = LIST_OF(node, struct row, timer);

        int64_t heard_ms = a->no_data_ms > 0 ? ((const struct freshness *)row)->last.ms
                                             : ((const struct alarm_row *)row)->cause_time.ms;
        bool    is_overdue =
            row->due_ms <= a->now_ms || heard_ms <= a->wall.ms - (int64_t)automaton_silence_ms(a);
        if (is_overdue && count++ == 0)
            *topic = rows_topic(rows, row);
    }
    return count;
}

/* The built-in alarm watches this subject anyway, and reports a full disk in its own way. */
void
alarm_report_itself(struct automaton *a, struct str sentence, uint64_t lamport)
{
    char subject[sizeof OWN_SUBJECT + SECTION_NAME_BYTES_MAX];
    snprintf(subject, sizeof subject, OWN_SUBJECT "%s", a->name);
    if (bridge_rules_match(&a->rules, str_of(subject)))
        return;
    const struct entry cause = {.lamport = lamport, .wall = a->wall, .headers = STR("")};
    enum wish          wish  = sentence.n > 0 ? WISH_ON : WISH_OFF;
    struct alarm_row  *r =
        wish == WISH_ON ? automaton_row(a, str_of(subject)) : rows_find(&a->rows, str_of(subject));
    if (!r || (wish == WISH_OFF && r->wish == WISH_OFF))
        return;
    if (wish == WISH_ON && r->wish != WISH_ON && !counts_as_on(r))
        change_details(r)->on_since = a->wall;
    set_wish(r, wish, &cause, (struct age){rank_of(&cause), 0});
    if (wish == WISH_ON)
        change_details(r)->sentence = memcpy(mem_new(sentence.n + 1), sentence.p, sentence.n);
    if (is_state_wrong(a, r))
        publish_wish((struct alarm *)a, r, a->wall);
}

/* ---- the kind ---- */

/* A deletion may cover the state and spare the newest reading, so the state is recalled anew. */
static bool
forget_row(struct automaton *a, struct row *row, const struct deletions *deletions)
{
    struct alarm_row  *r       = (struct alarm_row *)row;
    const struct entry reading = {.mark  = {r->cause.stream, r->cause_seq},
                                  .wall  = r->cause_time,
                                  .topic = rows_topic(&a->rows, row)};
    bool               is_gone =
        !deletions ||
        (r->cause_seq != 0 ? deletions_cover(deletions, &reading)
                           : r->reasons != 0 && deletions_concern(deletions, reading.topic));
    set_state(a, r, 0, (struct rank){0});
    for (uint32_t i = 0; r->details && i < ((struct alarm *)a)->quoted_count; i++) {
        if (!deletions_concern(deletions, buf_str(&a->others.at[i].topic)))
            continue;
        mem_free(r->details->sentence);
        r->details->sentence = NULL;
    }
    if (!is_gone)
        return false;
    if (deletions)
        notes_set(&a->notes, note_key((struct alarm *)a, reading.topic), 0);
    a->watched_count -= r->is_watched;
    mem_free(details_of(r).sentence);
    mem_free(r->details);
    return true;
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

static const char *
check_title(struct str title)
{
    return title.n <= TITLE_BYTES_MAX && utf8_is_valid(title)
               ? NULL
               : "it must be at most 200 bytes of UTF-8";
}

static const char *
check_link(struct str link)
{
    bool is_url = str_starts(link, STR("https://")) || str_starts(link, STR("http://"));
    return is_url && link.n <= LINK_BYTES_MAX && utf8_is_valid(link) && !str_holds(link, STR(" "))
               ? NULL
               : "it must be an https:// or http:// address of at most 1000 bytes, without spaces";
}

#define AT(field) .offset = offsetof(struct alarm_options, field)
const struct section_option alarm_option_table[] = {
    {"topic", SECTION_REPEATED, AT(topic), .since = RELEASE_0_4_0, .is_required = true,
     .check = check_topic, .refuses_list = true,
     .help = "The topics to watch, as a filter such as home/+."},
    {"when", SECTION_TEXT, AT(when), .since = RELEASE_0_4_0,
     .help = "The alarm fires when this is true, such as value() > 30."},
    {"until", SECTION_TEXT, AT(until), .since = RELEASE_0_4_0,
     .help = "The alarm clears when this is true; by default, when its condition is false."},
    {"for", SECTION_TIME, AT(for_ms), .since = RELEASE_0_4_0, .least = "0", .most = "365d",
     .help = "The condition has to hold for this long, such as 5m."},
    {"no-data", SECTION_TIME, AT(no_data_ms), .since = RELEASE_0_5_0, .least = "100ms",
     .most = "365d", .help = "The alarm also fires when it has had no fresh value for this long."},
    {"device", SECTION_REPEATED, AT(device), .since = RELEASE_0_5_0, .check = check_topic,
     .refuses_list = true,
     .help = "For a sensor that reports only changes: topics whose messages keep its value fresh."},
    {"silent", SECTION_TIME, AT(silent_ms), .since = RELEASE_0_4_0, .least = "100ms",
     .most = "365d", .help = "The alarm fires when a topic has had no message for this long."},
    {"field", SECTION_TEXT, AT(field), .since = RELEASE_0_4_0,
     .help = "For silence, only messages with this field count."},
    {"repeat", SECTION_TIME, AT(repeat_ms), .since = RELEASE_0_4_0, .least = "1s", .most = "365d",
     .help = "The time between reminders while the alarm is on."},
    {"message", SECTION_TEXT, AT(message), .since = RELEASE_0_4_0,
     .help = "The text of the alarm, as plain words or an expression."},
    {"title", SECTION_TEXT, AT(title), .since = RELEASE_0_5_0, .check = check_title,
     .help = "The name of the watched value in notifications, such as Freezer."},
    {"link", SECTION_TEXT, AT(link), .since = RELEASE_0_5_0, .check = check_link,
     .help = "The address that a notification opens, such as that of a chart."},
    {0},
};

/* Words without quotes, brackets and operators cannot be meant as an expression.  Other prose is a
 * sentence unless it compiles. */
static enum err
read_message(struct alarm *alarm, const char *text, struct buf *problem)
{
    size_t problem_bytes = problem->n;
    if ((!strpbrk(text, "'\"(|") && strcmp(text, "topic") != 0 && strcmp(text, "body") != 0) ||
        automaton_read_expression(&alarm->base, "message", &alarm->message, problem) == ERR_OK)
        return ERR_OK;
    if (!expression_form_is_prose(str_of(text)))
        return ERR_INVALID;
    problem->n = problem_bytes;
    return ERR_OK;
}

/* A message of another topic has to belong to exactly one of the watched topics. */
static enum err
read_no_data(struct automaton *a, const struct alarm_options *o, struct buf *problem)
{
    if (o->no_data_ms > 0 && o->silent_ms > 0)
        return config_section_refuse(a->section, "no-data", problem,
                                     "it belongs to `when`, and not to `silent`: remove it");
    if (o->device.count > 0 && o->no_data_ms == 0)
        return config_section_refuse(a->section, "device", problem,
                                     "it belongs to `no-data`: add a line such as no-data = 1d");
    if (o->device.count > DEVICES_MAX)
        return config_section_refuse(a->section, "device", problem,
                                     "it may be given at most %d times: use wildcards",
                                     DEVICES_MAX);
    for (uint32_t i = 0; i < o->device.count; i++) {
        bool has_subject = o->topic.count == 1 && filter_is_literal(str_of(o->topic.at[0]));
        for (uint32_t k = 0; k < o->topic.count; k++)
            has_subject |= strcmp(o->topic.at[k], o->device.at[i]) == 0;
        if (!has_subject)
            return config_section_refuse(a->section, "device", problem,
                                         "the alarm watches several topics, so it must equal a "
                                         "line `topic`: give each device an alarm of its own");
        automaton_add_filter(&a->devices, str_of(o->device.at[i]));
    }
    a->no_data_ms = o->no_data_ms;
    return ERR_OK;
}

static enum err
read_options(struct alarm *alarm, struct config_section *section, struct buf *problem)
{
    struct automaton    *a = &alarm->base;
    struct alarm_options o;
    if (config_section_read(section, alarm_option_table, &o, problem) != ERR_OK ||
        automaton_hold_section(a, section, &o.topic, problem) != ERR_OK ||
        read_message(alarm, o.message, problem) != ERR_OK)
        return ERR_INVALID;
    alarm->quoted_count = a->others.count;
    if (automaton_read_expression(a, "when", &alarm->when, problem) != ERR_OK ||
        automaton_read_expression(a, "until", &alarm->until, problem) != ERR_OK)
        return ERR_INVALID;
    if (!alarm->when == (o.silent_ms == 0))
        return config_section_refuse(section, alarm->when ? "silent" : NULL, problem,
                                     "an alarm needs either `when` or `silent`, and not both");
    if (o.silent_ms > 0 && (alarm->until || o.for_ms > 0))
        return config_section_refuse(section, alarm->until ? "until" : "for", problem,
                                     "it belongs to `when`, and not to `silent`: remove it");
    if (o.silent_ms == 0 && *o.field != '\0')
        return config_section_refuse(section, "field", problem,
                                     "it belongs to `silent`; in `when`, write value('NAME')");
    if (o.silent_ms > 0 && a->others.count > 0)
        return config_section_refuse(
            section, "message", problem,
            "with `silent`, it cannot read another topic: remove that part");
    for (uint32_t i = 0; i < a->others.count; i++) {
        buf_reset(&a->topic);
        buf_sayf(&a->topic, ALARM_TOPICS "%s/%.*s", a->name,
                 STR_ARG(buf_str(&a->others.at[i].topic)));
        if (topic_problem(buf_str(&a->topic)))
            return config_section_refuse(section, NULL, problem, TOO_LONG);
    }
    for (; a->rules.count < o.topic.count; a->rules.count++)
        a->rule[a->rules.count].from = str_of(o.topic.at[a->rules.count]);
    a->condition         = alarm->when;
    a->ending            = alarm->until;
    a->fields_hash       = alarm->when ? alarm_fields_hash(str_of(o.when)) : 0;
    a->silent_ms         = o.silent_ms;
    alarm->for_ms        = o.for_ms;
    alarm->repeat_ms     = o.repeat_ms;
    alarm->field         = str_of(o.field);
    alarm->title         = str_of(o.title);
    alarm->link          = str_of(o.link);
    alarm->fixed_message = o.message;
    alarm->condition     = alarm->when ? o.when : config_section_setting(section, "silent")->value;
    return read_no_data(a, &o, problem);
}

static void
choose_filters(struct automaton *a)
{
    buf_reset(&a->topic);
    buf_sayf(&a->topic, ALARM_TOPICS "%s/+/#", a->name);
    automaton_add_filter(&a->outputs, buf_str(&a->topic));
    automaton_choose_inputs(a);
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

void
alarm_update_notes(struct automaton *a)
{
    const struct alarm *alarm = (const struct alarm *)a;
    size_t              at    = 0;
    if (a->join)
        join_note_own_times(a);
    for (struct alarm_row *r; (r = map_next(&a->rows.by_topic, &at));) {
        int64_t ms = alarm->field.n > 0 && r->wish > WISH_OFF && r->is_watched
                         ? r->cause_time.ms
                         : details_of(r).measured_ms;
        if (ms != 0)
            automaton_note_in_advance(a, note_key(alarm, rows_topic(&a->rows, &r->row)), ms);
    }
    freshness_update_notes(a);
    old_points_update_notes(a);
}

const struct automaton_kind alarm_kind = {
    .name         = "alarm",
    .read         = read_alarm,
    .free_options = free_options,
    .recall       = take_state,
    .take         = take_reading,
    .begin        = begin_timers,
    .fire         = fire_timer,
    .forget       = forget_row,
};
