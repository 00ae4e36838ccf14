/* words.c - finds the fields whose 0 and 1 stand for "off" and "on".
 *
 * The words "off" and "on" are stored as numbers.  They become words again in a *field of words*,
 * which has had a word such as "heat", and has no other number than 0 and 1.  A power meter that
 * has once said "Err" keeps its numbers, even in a night in which it only says 0.
 *
 * The ordinary reads report the fields with words.  Most statements meet none, or no 0 and 1.
 * Otherwise a further read looks for other numbers in these fields, at any time, before a row is
 * written.  If it finds one after a pattern has seen "off" or "on", the portion is read again. */
#include "history/influx/run.h"

/* The `kinds` of a name in r->word_fields. */
enum { FIELD_UNCHECKED, FIELD_OF_WORDS, FIELD_OF_NUMBERS };

void
words_note(void *run, struct str topic, uint32_t field)
{
    struct influx_run *r = run;
    if ((r->call_count == 0 || condition_has_fields(r)) && r->input == INPUT_MQTT &&
        r->query->request.keeps_texts)
        names_add(r, &r->word_fields, topic, r->field[field]);
}

bool
words_surround(const struct influx_run *r, const struct influx_node *n,
               const struct influx_scope *scope)
{
    if (n->kind != NODE_NAME || (r->word_fields.count == 0 && r->child_count == 0))
        return false;
    const struct influx_value value = condition_compute(n, scope);
    if (value.type != TYPE_FLOAT || number_is_other(value.number))
        return false;
    if (scope->series->input == INPUT_SUBQUERY)
        return value.is_among_words;
    const struct influx_name *name = names_find(&r->word_fields, scope->series->name, n->text);
    return name && name->kinds != FIELD_OF_NUMBERS;
}

struct influx_value
words_compute(const struct influx_run *r, const struct influx_node *n,
              const struct influx_scope *scope)
{
    const struct influx_value value = condition_compute(n, scope);
    if (!words_surround(r, n, scope))
        return value;
    return value_of_text(value.number == 1 ? STR("on") : STR("off"));
}

/* ---- the search for other numbers ---- */

bool
words_need_check(const struct influx_run *r)
{
    return r->checked_count < r->word_fields.count &&
           (r->has_matched_a_word || (r->call_count == 0 && r->has_met_0_or_1));
}

static bool
seeks_other_number(void *run, struct str topic, uint32_t field)
{
    const struct influx_run  *r    = run;
    const struct influx_name *name = names_find(&r->word_fields, topic, r->field[field]);
    return name && name->kinds == FIELD_UNCHECKED;
}

static void
on_other_number(void *run, struct str topic, uint32_t field)
{
    struct influx_run *r = run;
    if (!seeks_other_number(r, topic, field))
        return;
    names_find(&r->word_fields, topic, r->field[field])->kinds = FIELD_OF_NUMBERS;
    r->has_found_numbers                                       = true;
    r->fold.is_stopped |= --r->sought_count == 0;
}

static void
on_sample(void *run, const struct feed *feed, const struct sample *sample,
          const struct reading *const *readings)
{
    (void)sample;
    for (uint32_t i = 0; i < feed->query->field_count; i++)
        if (readings[i] && reading_is_number(readings[i]) &&
            number_is_other(reading_number(readings[i])))
            on_other_number(run, feed->leg.to, i);
}

void
words_ask_for_numbers(struct influx_run *r, struct series_query *q)
{
    names_clear(r, &r->sought_topics);
    for (uint32_t i = 0; i < r->word_fields.count; i++) {
        struct influx_name *name = r->word_fields.at[i];
        if (i >= r->checked_count)
            names_add(r, &r->sought_topics, name->owner, STR(""));
        else if (name->kinds == FIELD_UNCHECKED) /* an earlier read has found nothing */
            name->kinds = FIELD_OF_WORDS;
    }
    r->sought_count      = r->word_fields.count - r->checked_count;
    r->checked_count     = r->word_fields.count;
    r->has_found_numbers = false;

    q->filter      = r->sought_topics.count == 1 ? r->sought_topics.at[0]->owner : q->filter;
    q->field       = r->field;
    q->field_count = r->field_count;
    q->match       = MATCH_FLAT_NAME;
    q->need        = NEEDS_NUMBERS;
    r->fold        = (struct series_fold){r,
                                          on_sample,
                                          .seeks_other_number = seeks_other_number,
                                          .on_other_number    = on_other_number,
                                          .room               = r->fold.room,
                                          .bytes              = r->fold.bytes};
}
