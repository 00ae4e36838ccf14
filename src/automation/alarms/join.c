#include "automation/alarms/join.h"

#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "automation/expressions/fields.h"

enum { KEPT_BYTES_MAX = 64 << 20 };

/* The message that gave an other field its value. */
struct source {
    struct age  age;
    struct mark mark;
    struct wall wall, expires;
};

/* The row's timer runs while its message is stale. */
struct kept_row {
    struct row    row;
    struct age    age;
    uint64_t      lamport;     /* the highest of the messages that the row has had */
    struct entry *message;     /* NULL if there was no room */
    bool          lacks_field; /* `message` lacks a field of the alarm's condition */
    struct entry *complete;    /* in that case, the last message that had all fields, or NULL */
};

struct join {
    struct source source[OTHER_FIELDS_MAX];
    uint64_t      lamport; /* the highest of all sources so far */
    uint8_t       hops;    /* of the message that has last changed a value */
    struct rows   kept;
    size_t        kept_bytes;
};

struct join *
join_new(void)
{
    struct join *j = mem_new(sizeof *j);
    rows_init(&j->kept, sizeof(struct kept_row));
    return j;
}

/* Like automaton_compare(), except that old_points.h has already placed a written point. */
static int
compare_message(struct automaton *a, const struct entry *e, struct age age, struct age newest)
{
    if (a->point.rank.lamport != 0)
        return a->standing == STANDING_NEWEST ? 1 : -1;
    return automaton_compare(a, e->topic, age, newest);
}

/* Behind a network cut, another broker may have taken an old point for the newest one, and have
 * published a state.  The present result has seen more, so it has to outrank that state. */
static bool
outrank_old_point(const struct automaton *a, const struct entry *e, uint64_t *lamport)
{
    if (a->standing != STANDING_OLD || e->lamport < *lamport || e->origin.n == 0 ||
        str_eq(e->origin, a->origin))
        return false;
    *lamport = e->lamport + 1;
    return true;
}

/* A message without the field is no news, unless it clears its topic. */
void
join_take_other(struct automaton *a, const struct entry *e)
{
    struct join *j           = a->join;
    bool         has_changed = false;
    for (uint32_t i = 0; i < a->others.count; i++) {
        struct other_field *field = &a->others.at[i];
        struct field_text   found = {STR(""), false};
        if (!str_eq(buf_str(&field->topic), e->topic))
            continue;
        struct age age       = automaton_age(a, e);
        bool       has_value = fields_find(a->fields, e->body, buf_str(&field->path), &found);
        has_changed |= has_value && field->has_value && outrank_old_point(a, e, &j->lamport);
        if ((!has_value && !automaton_is_clearing(e)) ||
            compare_message(a, e, age, j->source[i].age) <= 0)
            continue;
        has_changed |= has_value != field->has_value ||
                       !str_eq(found.text, buf_str(&field->text)) ||
                       j->source[i].expires.ms <= a->wall.ms;
        j->source[i]     = (struct source){age, e->mark, e->wall, entry_expires(e)};
        j->lamport       = e->lamport > j->lamport ? e->lamport : j->lamport;
        field->has_value = has_value;
        field->is_string = found.is_string;
        buf_reset(&field->text);
        CHECK(buf_add(&field->text, found.text) == ERR_OK);
    }
    if (!has_changed)
        return;
    size_t at = 0;
    j->hops   = automaton_hops(e);
    for (struct row *row; (row = map_next(&j->kept.by_topic, &at));)
        rows_set_timer(&j->kept, row, TIMER_MAIN, 0);
}

static void
pass_on(struct automaton *a, struct kept_row *row, struct entry e, enum occasion occasion)
{
    const struct join *j = a->join;
    for (uint32_t i = 0; i < a->others.count; i++)
        a->others.at[i].has_value &= j->source[i].expires.ms > a->wall.ms;
    e.lamport = row->lamport > j->lamport ? row->lamport : j->lamport;
    a->kind->take(a, &e, occasion);
}

static void
drop_message(struct join *j, struct entry **message)
{
    j->kept_bytes -= *message ? automaton_copy_bytes(*message) : 0;
    mem_free(*message);
    *message = NULL;
}

struct expression_result
join_try_condition(struct automaton *a, const struct entry *e)
{
    return expression_run(a->condition, e, &(struct failure_tally){0});
}

/* Frees the place of the row's message for the newer message `e`. */
static void
retire_message(struct automaton *a, struct kept_row *row, const struct entry *e)
{
    bool lacks_field = a->condition && !automaton_is_clearing(e) && a->verdict.lacks_field;
    if (!lacks_field) {
        drop_message(a->join, &row->complete);
    } else if (!row->lacks_field) {
        row->complete = row->message;
        row->message  = NULL;
    }
    drop_message(a->join, &row->message);
    row->lacks_field = lacks_field;
}

void
join_take_own(struct automaton *a, const struct entry *e, enum occasion occasion)
{
    struct join     *j        = a->join;
    struct kept_row *row      = automaton_row_in(a, &j->kept, e->topic);
    bool             is_alarm = a->kind == &alarm_kind;
    struct age       age      = is_alarm ? automaton_age(a, e) : (struct age){rank_of(e), 0};
    if (row && row->message && outrank_old_point(a, e, &row->lamport))
        rows_set_timer(&j->kept, &row->row, TIMER_MAIN, 0);
    if (!row || compare_message(a, e, age, row->age) < 0) {
        if (!is_alarm) /* a late message gets its copy, too */
            a->kind->take(a, e, occasion);
        return;
    }
    retire_message(a, row, e);
    row->age     = age;
    row->lamport = e->lamport > row->lamport ? e->lamport : row->lamport;
    if (j->kept_bytes + automaton_copy_bytes(e) <= KEPT_BYTES_MAX) {
        row->message = automaton_copy(e);
        j->kept_bytes += automaton_copy_bytes(e);
    } else {
        automaton_complain(a,
                           "it keeps 64 MiB of messages, and cannot judge further ones again when "
                           "another topic changes: narrow its filter",
                           e->topic);
    }
    /* A start reads the newest other values first.  An older reading may have been replaced before
     * these values came, so only the topic's last reading is judged, when the start is over. */
    if (is_alarm && a->is_starting && e->lamport < j->lamport) {
        rows_set_timer(&j->kept, &row->row, TIMER_MAIN, 0);
        return;
    }
    if (occasion == OCCASION_ARRIVAL)
        list_remove(&row->row.timer);
    pass_on(a, row, *e, occasion);
}

bool
join_take_stale(struct automaton *a)
{
    struct kept_row *row = a->join && !a->is_starting ? (void *)rows_first(&a->join->kept) : NULL;
    if (!row)
        return false;
    list_remove(&row->row.timer);
    const struct entry *e = row->message;
    if (row->complete && (!e || join_try_condition(a, e).is_null))
        e = row->complete;
    if (e && (a->kind == &alarm_kind || !automaton_is_clearing(e))) {
        uint8_t hops = automaton_hops(e);
        a->hops      = hops > a->join->hops ? hops : a->join->hops;
        pass_on(a, row, *e, OCCASION_OTHER_TOPIC);
    }
    return true;
}

void
join_note_own_times(struct automaton *a)
{
    struct join *j  = a->join;
    size_t       at = 0;
    for (uint32_t i = 0; i < a->others.count; i++)
        automaton_note_in_advance(a, hash64(buf_str(&a->others.at[i].topic)),
                                  j->source[i].age.measured_ms);
    for (struct kept_row *row; (row = map_next(&j->kept.by_topic, &at));)
        automaton_note_in_advance(a, hash64(rows_topic(&j->kept, &row->row)), row->age.measured_ms);
}

static bool
forget_row(void *ctx, struct row *any)
{
    const struct forgetting *f   = ctx;
    struct kept_row         *row = (struct kept_row *)any;
    if (!f->deletions || (row->message && deletions_cover(f->deletions, row->message)))
        drop_message(f->automaton->join, &row->message);
    if (!row->message || (row->complete && deletions_cover(f->deletions, row->complete)))
        drop_message(f->automaton->join, &row->complete);
    return !row->message;
}

void
join_forget(struct automaton *a, const struct deletions *deletions)
{
    struct join *j = a->join;
    rows_remove_if(&j->kept, forget_row, &(struct forgetting){a, deletions});
    for (uint32_t i = 0; i < a->others.count; i++) {
        const struct entry e = {.mark  = j->source[i].mark,
                                .wall  = j->source[i].wall,
                                .topic = buf_str(&a->others.at[i].topic)};
        if (deletions && (e.mark.seq == 0 || !deletions_cover(deletions, &e)))
            continue;
        j->source[i]              = (struct source){0};
        a->others.at[i].has_value = false;
    }
}
