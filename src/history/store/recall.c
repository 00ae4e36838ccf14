/* recall.c - finds the time at which the rows have counted a message before.
 *
 * Rereading gives bare rows their readings.  If `time-field` or `time-zone` has changed since the
 * rows were made, today's rule puts a reading into another row, and the old one goes on counting
 * it.  No file knows the earlier rules, but they leave only a few *guesses*: the time is that of
 * the message, or of a field of its body, with today's zone or without it.
 *
 * A guess *fits* if the rows at its time can contain the message: its numbers lie between their
 * minimum and maximum, and they have a reading at that time or later.  A topic keeps its guess
 * while that fits, and today's rule comes first, so unchanged rules give unchanged times.  Another
 * guess also has to *lead* to a row that lacks readings, or to a block that has the message.
 *
 * A steady stream may fit although it is shifted.  So a row whose last reading has exactly the
 * message's own time, or that of today's rule, *proves* that guess.
 *
 * Until the first such proof, a few readings of a steady stream may still count twice. */
#include "history/store/keeper.h"

enum { TIME_FIELDS_MAX = 8, COMPARED_MAX = 3, SECOND_MS = 1000 };
/* A guess is one of these, plus 1 for the less likely zone.  Each further field adds ZONES. */
enum { ZONES = 2, BY_RULE = 0, BY_MESSAGE = ZONES, BY_FIELD = 2 * ZONES };

#define EPOCH_SECONDS_MIN 1e8 /* a smaller number is not a time */

struct search {
    struct statistics  *file;
    const struct entry *message;
    struct reading_rule rule;

    struct str field[TIME_FIELDS_MAX]; /* those of the body that may be times */
    uint32_t   field_count;

    struct kept_series *series[COMPARED_MAX]; /* of the first numbers */
    double              number[COMPARED_MAX];
    uint32_t            number_count;
};

enum evidence { CONTRADICTS, FITS, PROVES };

static int64_t
guess_time(const struct search *x, uint32_t guess)
{
    struct reading_rule rule = x->rule;
    if (guess >= BY_MESSAGE) {
        bool has_field  = guess >= BY_FIELD && (guess - BY_FIELD) / ZONES < x->field_count;
        rule.time_field = has_field ? x->field[(guess - BY_FIELD) / ZONES] : STR("");
    }
    if (guess % ZONES != (x->file->state.predates_zones != 0))
        rule.zone = NULL;
    return reading_time(x->message, &rule);
}

/* Only a damaged file has a `last_state`. */
static enum row_table
choose_table(const struct statistics *file, const struct kept_series *s, int64_t ms)
{
    return ms < time_max(topic_steps_from(file, s->topic), file->last_state.steps_from_ms) ? HOURS
                                                                                           : STEPS;
}

static struct summary
read_row(struct statistics *file, struct kept_series *s, int64_t ms)
{
    enum row_table table = choose_table(file, s, ms);
    if (file->is_damaged)
        file->error = ERR_OK;
    rows_flush_series(file, s);
    return rows_get(file, table, s, time_index(ms, row_ms(table)));
}

/* A field without a row says nothing, since a limit or a removal may have kept it out. */
static enum evidence
weigh_time(const struct search *x, int64_t ms)
{
    enum evidence found = CONTRADICTS;
    for (uint32_t i = 0; i < x->number_count; i++) {
        const struct summary row = read_row(x->file, x->series[i], ms);
        if (row.count == 0)
            continue;
        if (ms > row.last_ms || x->number[i] < row.min || x->number[i] > row.max)
            return CONTRADICTS;
        found = found != FITS && ms == row.last_ms && x->number[i] == row.last ? PROVES : FITS;
    }
    return found;
}

static bool
is_field_of(const void *series, struct str field)
{
    return str_eq(((const struct kept_series *)series)->field, field);
}

static bool
leads_to_message(const struct search *x, int64_t ms)
{
    struct kept_series *s       = x->series[0];
    int64_t             lacking = (int64_t)read_row(x->file, s, ms).count;
    bool                has_it  = false;
    struct scan         scan    = {.times  = span_around(ms, row_ms(choose_table(x->file, s, ms))),
                                   .fields = {is_field_of, s}};
    while (!has_it && scan_next(x->file, s->topic, &scan))
        for (const struct sample *at = scan.samples.at; at < scan.samples.at + scan.samples.count;
             at++) {
            lacking -= at->count > 0 && reading_is_number(at->reading);
            has_it |= at->ms == ms && at->id.stream == x->message->mark.stream &&
                      at->id.seq == x->message->mark.seq;
        }
    scan_fini(&scan);
    return has_it || lacking > 0;
}

/* Changes the topic's guess if the rows prove another one, and returns the time.  The times of two
 * zones are too alike to prove anything. */
static int64_t
prefer_proven_guess(const struct search *x, struct kept_topic *t, int64_t ms)
{
    int64_t own_ms  = guess_time(x, BY_MESSAGE);
    int64_t rule_ms = t->guess >= BY_MESSAGE ? guess_time(x, BY_RULE) : ms;
    if (own_ms != ms && own_ms % SECOND_MS != 0 && weigh_time(x, own_ms) == PROVES) {
        t->guess = BY_MESSAGE;
        return own_ms;
    }
    if (rule_ms != ms && weigh_time(x, rule_ms) == PROVES) {
        t->guess = BY_RULE;
        return rule_ms;
    }
    return ms;
}

int64_t
recall_time(struct statistics *file, const struct entry *e, const struct reading_rule *rule,
            const struct sample *s)
{
    struct kept_topic *t = catalog_topic(file, e->topic);
    struct search      x = {file, e, *rule, .field_count = 0};
    if (!t || s->is_point)
        return s->ms;
    for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
        bool is_number = reading_is_number(r);
        if (x.field_count < TIME_FIELDS_MAX && r->field.n > 0 &&
            (is_number ? r->number >= EPOCH_SECONDS_MIN : r->kind == READING_END))
            x.field[x.field_count++] = r->field;
        if (is_number && x.number_count < COMPARED_MAX &&
            (x.series[x.number_count] = catalog_series(file, t, r->field)))
            x.number[x.number_count++] = r->number;
    }
    if (x.field_count == 0 && rule->time_field.n == 0 && !rule->zone)
        return s->ms;

    int64_t kept_ms = t->has_guess ? guess_time(&x, t->guess) : s->ms;
    if (x.number_count == 0) /* no row can tell */
        return kept_ms;
    if (t->has_guess && weigh_time(&x, kept_ms) != CONTRADICTS)
        return prefer_proven_guess(&x, t, kept_ms);
    for (uint32_t guess = 0; guess < BY_FIELD + ZONES * x.field_count;
         guess += rule->zone ? 1 : ZONES) {
        int64_t ms = guess_time(&x, guess);
        if (weigh_time(&x, ms) == CONTRADICTS || (ms != s->ms && !leads_to_message(&x, ms)))
            continue;
        t->has_guess = true;
        t->guess     = guess;
        return prefer_proven_guess(&x, t, ms);
    }
    return kept_ms;
}
