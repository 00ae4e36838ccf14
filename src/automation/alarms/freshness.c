#include "automation/alarms/freshness.h"

#include "core/topics/filter.h"

enum { TOPICS_COUNTED_PER_MS = 10 };

static uint64_t
note_key(struct str topic)
{
    return ~hash64(topic);
}

static bool
has_failed(const struct freshness *f)
{
    return f->last.failed_lamport > f->last.value_lamport;
}

static void
restart_timer(struct automaton *a, struct freshness *f)
{
    bool is_timed = a->no_data_ms > 0 && (!a->is_starting || a->has_begun);
    f->phase      = is_timed ? FRESHNESS_TIMED : FRESHNESS_UNTIMED;
    list_remove(&f->row.timer);
    if (is_timed)
        rows_set_timer(&a->freshness, &f->row, TIMER_MAIN, a->now_ms + a->no_data_ms);
}

/* A new row continues the topic's note.  Without a note, it is added only if `is_wanted`, and its
 * watch begins at `time`. */
static struct freshness *
obtain_row(struct automaton *a, struct str topic, bool is_wanted, struct wall time)
{
    struct freshness *f = rows_find(&a->freshness, topic);
    if (f)
        return f;
    const struct note *note = notes_find(&a->notes, note_key(topic));
    if ((!note && !is_wanted) || !(f = automaton_row_in(a, &a->freshness, topic)))
        return NULL;
    f->last = note ? *note : (struct note){.key = note_key(topic), .ms = time.ms};
    if (f->last.value_lamport != 0 && f->last.ms > a->last_value_time.ms)
        a->last_value_time.ms = f->last.ms;
    restart_timer(a, f);
    return f;
}

static void
refresh_row(struct automaton *a, struct freshness *f, uint64_t lamport, struct wall time)
{
    if (lamport < f->last.fresh_lamport)
        return;
    if (lamport > f->last.fresh_lamport)
        restart_timer(a, f);
    f->last.fresh_lamport = lamport;
    f->last.ms            = time.ms;
}

static void
save_note(struct automaton *a, struct str topic, struct note last)
{
    automaton_note(a, last.key, last.ms, topic);
    struct note *note = notes_find(&a->notes, last.key);
    last.fields_hash  = a->fields_hash;
    if (note)
        *note = last;
}

void
freshness_note_topic(struct automaton *a, struct str topic, struct wall time)
{
    save_note(a, topic, (struct note){.key = note_key(topic), .ms = time.ms});
}

/* ---- messages ---- */

/* An own time that stands still is never fresh, however wrong it is.  But a clock that has jumped
 * far must not make the later readings look old. */
static void
take_value(struct automaton *a, struct freshness *f, const struct entry *e)
{
    int64_t own_ms = automaton_own_time_ms(a, e), last_ms = (int64_t)f->last.own_ms;
    bool    is_older =
        own_ms < last_ms && automaton_believes(e, own_ms) && automaton_believes(e, last_ms);
    if (e->lamport > f->last.value_lamport) {
        if (own_ms != 0 && (own_ms == last_ms || is_older))
            return;
        f->last.value_lamport = e->lamport;
        f->last.own_ms        = (uint64_t)own_ms;
    }
    refresh_row(a, f, e->lamport, e->wall);
}

/* A will or a gateway reports a device's death on the device's own topics. */
static bool
is_sign_of_life(const struct automaton *a, const struct entry *e)
{
    struct field_text state = {e->body, false};
    if (!a->devices || e->body.n == 0 || !filters_match(a->devices, e->topic))
        return false;
    if (!fields_find(a->fields, e->body, STR("state"), &state))
        fields_find(a->fields, e->body, STR(""), &state);
    return !fields_is_placeholder(state.text) && !str_eq_nocase(state.text, STR("offline"));
}

bool
freshness_shows_field(const struct expression_result *verdict)
{
    return expression_has_value(verdict) || verdict->has_field || verdict->has_placeholder;
}

/* A filter may match topics that never have the field, and these are not watched. */
struct freshness *
freshness_take(struct automaton *a, const struct entry *e, bool is_watched)
{
    const struct expression_result *v = &a->verdict;
    bool is_alive = is_sign_of_life(a, e), is_clearing = is_watched && automaton_is_clearing(e);
    bool has_value = is_watched && expression_has_value(v);
    bool has_field = is_watched && freshness_shows_field(v);
    if ((!is_watched && !is_alive) || str_starts(e->topic, STR("$SYS/")))
        return NULL;
    struct freshness *f = obtain_row(a, is_watched ? e->topic : a->rule[0].from,
                                     has_field || is_alive || is_clearing, e->wall);
    if (!f)
        return NULL;
    bool was_missing = f->phase == FRESHNESS_MISSING;
    if (is_watched && e->lamport >= f->newest_lamport) {
        f->newest_lamport = e->lamport;
        f->newest_mark    = e->mark;
        f->newest_time    = e->wall;
        f->lacks_other    = v->is_null && !v->lacks_field && !v->has_placeholder;
    }
    if (is_clearing && e->lamport >= f->last.fresh_lamport) {
        f->phase = FRESHNESS_UNWATCHED;
        f->last  = (struct note){.key = f->last.key, .fresh_lamport = e->lamport};
        list_remove(&f->row.timer);
        notes_set(&a->notes, f->last.key, 0);
    } else if (a->standing == STANDING_OLD || (a->standing == STANDING_IN_DOUBT && was_missing)) {
        /* An old point says nothing about the sensor's present state. */
    } else if (has_value) {
        take_value(a, f, e);
    } else if (is_watched && v->has_placeholder) {
        if (f->phase == FRESHNESS_UNWATCHED)
            refresh_row(a, f, e->lamport, e->wall);
        if (e->lamport > f->last.failed_lamport)
            f->last.failed_lamport = e->lamport;
    } else if (is_alive && e->lamport > f->alive_lamport) {
        f->alive_lamport = e->lamport;
        f->alive_time    = e->wall;
    }
    /* A topic that is named in full needs a first value.  A wildcard may match other devices. */
    if (f->alive_lamport != 0 && !has_failed(f) &&
        (f->last.fresh_lamport != 0 ||
         (is_watched && !filter_is_literal(bridge_rules_match(&a->rules, e->topic)->from))))
        refresh_row(a, f, f->alive_lamport, f->alive_time);
    /* A start sees only the newest message, which may now hide the last fresh value. */
    if (a->no_data_ms > 0 && e->lamport > f->last.fresh_lamport &&
        !notes_find(&a->notes, f->last.key))
        save_note(a, rows_topic(&a->freshness, &f->row), f->last);
    return was_missing && f->phase != FRESHNESS_MISSING ? f : NULL;
}

void
freshness_recall(struct automaton *a, struct str topic, const struct entry *state,
                 struct wall missing_since)
{
    const struct bridge_rule *rule = bridge_rules_match(&a->rules, topic);
    uint64_t                  lamport, fields_hash;
    if (a->no_data_ms == 0 || !rule || !str_to_u64(automaton_header(state, FRESH_HEADER), &lamport))
        return;
    /* A topic that is named in full stays missing until the new field has a value. */
    if (str_to_u64(automaton_header(state, FIELDS_HEADER), &fields_hash) &&
        fields_hash != a->fields_hash && (missing_since.ms == 0 || !filter_is_literal(rule->from)))
        return;
    struct freshness *f = obtain_row(a, topic, true, state->wall);
    if (f && lamport > f->last.fresh_lamport)
        refresh_row(a, f, lamport, state->wall);
    if (!f || missing_since.ms == 0 || lamport < f->last.fresh_lamport)
        return;
    f->phase         = FRESHNESS_MISSING;
    f->missing_since = missing_since;
    list_remove(&f->row.timer);
}

/* ---- all rows ---- */

void
freshness_begin(struct automaton *a, const struct uptime *uptime)
{
    size_t at = 0;
    if (a->no_data_ms == 0)
        return;
    for (uint32_t i = 0; i < a->rules.count; i++) {
        struct str        topic  = a->rule[i].from;
        bool              is_new = filter_is_literal(topic) && !rows_find(&a->freshness, topic);
        struct freshness *f      = is_new ? obtain_row(a, topic, true, a->wall) : NULL;
        if (f)
            f->phase = FRESHNESS_UNTIMED;
    }
    for (struct freshness *f; (f = map_next(&a->freshness.by_topic, &at));) {
        if (f->phase != FRESHNESS_UNTIMED)
            continue;
        f->phase = FRESHNESS_TIMED;
        rows_set_timer(&a->freshness, &f->row, TIMER_MAIN,
                       a->now_ms + uptime_left_ms(uptime, f->last.ms, a->no_data_ms));
    }
}

struct freshness *
freshness_find(const struct automaton *a, struct str topic)
{
    struct freshness *f = a->no_data_ms > 0 ? rows_find(&a->freshness, topic) : NULL;
    return f && f->phase != FRESHNESS_UNWATCHED ? f : NULL;
}

struct str
freshness_dead_other(const struct automaton *a, const struct freshness *f)
{
    /* The fields of `message` come first, and do not matter to the condition. */
    for (uint32_t i = a->others.count; f->lacks_other && i-- > 0;)
        if (!a->others.at[i].has_value || fields_is_placeholder(buf_str(&a->others.at[i].text)))
            return buf_str(&a->others.at[i].topic);
    return STR("");
}

/* Without `no-data`, a topic needs a note only while its newest message has no fresh value.  The
 * status uses the note, and so does the option if it is added later. */
void
freshness_update_notes(struct automaton *a)
{
    size_t at = 0;
    for (const struct freshness *f; (f = map_next(&a->freshness.by_topic, &at));)
        if (a->no_data_ms == 0 && f->newest_lamport <= f->last.fresh_lamport && !has_failed(f))
            notes_drop(&a->notes, f->last.key);
        else if (a->notes.by_key.count < NOTES_MAX / 2 || notes_find(&a->notes, f->last.key))
            save_note(a, rows_topic(&a->freshness, &f->row), f->last);
}

static bool
forget_row(void *ctx, struct row *row)
{
    const struct forgetting *job = ctx;
    const struct freshness  *f   = (const struct freshness *)row;
    const struct entry       e   = {.mark  = f->newest_mark,
                                    .wall  = f->newest_time,
                                    .topic = rows_topic(&job->automaton->freshness, row)};

    bool is_deleted = e.mark.seq != 0 ? deletions_cover(job->deletions, &e)
                                      : deletions_concern(job->deletions, e.topic);
    if (is_deleted)
        notes_set(&job->automaton->notes, f->last.key, 0);
    return is_deleted || !job->deletions;
}

void
freshness_forget(struct automaton *a, const struct deletions *deletions)
{
    rows_remove_if(&a->freshness, forget_row, &(struct forgetting){a, deletions});
    a->census = (struct value_census){0};
}

void
freshness_count(struct automaton *a)
{
    struct value_census *c  = &a->census;
    size_t               at = 0;
    if (a->now_ms < c->due_ms)
        return;
    *c        = (struct value_census){0};
    c->due_ms = a->now_ms + a->freshness.by_topic.count / TOPICS_COUNTED_PER_MS;
    for (const struct freshness *f; (f = map_next(&a->freshness.by_topic, &at));) {
        if (f->phase == FRESHNESS_UNWATCHED)
            continue;
        bool is_lacking = f->phase == FRESHNESS_MISSING || has_failed(f) ||
                          (a->devices && f->last.value_lamport == 0);
        if (is_lacking && c->lacking_count++ == 0)
            c->oldest.ms = 0;
        if ((is_lacking || c->lacking_count == 0) &&
            (c->oldest.ms == 0 || f->last.ms < c->oldest.ms))
            c->oldest.ms = f->last.ms;
    }
}
