#include "history/store/kinds.h"

#include "base/mem.h"
#include "base/trace.h"
#include "history/decode/influx_topic.h"
#include "history/store/field_types.h"
#include "history/store/other_numbers.h"

static uint64_t
hash_note(const struct kept_topic *t, struct str field)
{
    return hash64(field) + (uint64_t)t->messages.id * UINT64_C(0x9e3779b97f4a7c15);
}

static bool
has_field(const void *note, const void *field)
{
    return str_eq(((const struct field_kinds *)note)->field, *(const struct str *)field);
}

struct field_kinds *
kinds_find(const struct statistics *st, const struct kept_topic *t, struct str field)
{
    return t->kinds ? map_find(&st->kinds, hash_note(t, field), has_field, &field) : NULL;
}

static bool
is_field_of_note(const void *note, struct str field)
{
    return has_field(note, &field);
}

struct scan
kinds_begin_scan(const struct field_kinds *k, struct span times)
{
    return (struct scan){.times = times, .fields = {is_field_of_note, k}};
}

static struct field_kinds *
add_note(struct statistics *st, struct kept_topic *t, struct str field)
{
    struct field_kinds *k    = mem_new(sizeof *k + field.n);
    uint8_t            *text = (uint8_t *)(k + 1);
    k->field                 = field.n > 0 ? str_copy(&text, field) : STR("");
    k->next                  = t->kinds;
    t->kinds                 = k;
    t->kinds_count++;
    t->owner->count[OWNED_NOTES]++;
    map_add(&st->kinds, hash_note(t, field), k);
    return k;
}

void
kinds_load(struct statistics *st)
{
    for (sqlite3_stmt *q = st->sql[KINDS_ALL]; keeper_next(st, q);) {
        struct kept_topic *t     = catalog_topic_by_id(st, sqlite3_column_int64(q, 0));
        const struct str   field = keeper_text(q, 1);
        if (!t || field.n > FIELD_PATH_BYTES_MAX || kinds_find(st, t, field))
            continue;
        struct field_kinds *k = add_note(st, t, field);
        k->kinds              = (unsigned)sqlite3_column_int64(q, 2);

        k->days = span_common(
            SPAN_ALL, (struct span){sqlite3_column_int64(q, 3), sqlite3_column_int64(q, 4)});
    }
}

static bool
has_room(struct statistics *st, const struct kept_topic *t)
{
    return owners_have_room(st, t->name, OWNED_NOTES, 1) && t->kinds_count < TOPIC_NOTES_MAX;
}

struct field_kinds *
kinds_admit(struct statistics *st, struct kept_topic *t, struct str field)
{
    struct field_kinds *k        = kinds_find(st, t, field);
    bool                had_room = has_room(st, t);
    if (k || (!had_room && !catalog_series(st, t, field)))
        return k;
    k = add_note(st, t, field);
    if (had_room && !has_room(st, t))
        tracef(TRACE_WARN,
               "statistics: the topic '%.*s' has reached the limit of fields with texts, so "
               "InfluxQL will not find further ones. Use the same keys in each body",
               STR_ARG(t->name));
    return k;
}

static void
save_note(struct statistics *st, const struct kept_topic *t, const struct field_kinds *k)
{
    sqlite3_stmt *q = BIND(st, KINDS_PUT, t->messages.id, k->kinds, k->days.from, k->days.until);
    keeper_bind_text(q, 5, k->field);
    keeper_change(st, q);
}

void
kinds_note(struct statistics *st, struct kept_topic *t, const struct sample *s,
           struct kept_series *const *series)
{
    bool has_types = influx_topic_has_prefix(t->name);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading *r = &s->reading[i];
        if (series[i] && other_numbers_are_awaited(series[i]) && reading_is_number(r)) {
            const struct summary one = summary_of(reading_number(r), s->ms);
            other_numbers_note(series[i], &one);
        }
        if (!has_types && reading_is_number(r))
            continue;
        struct field_kinds *k = series[i] ? series[i]->kinds : NULL;
        k                     = k ? k : kinds_admit(st, t, r->field);
        if (series[i])
            series[i]->kinds = k;
        if (r->kind == READING_TEXT && (!k || forecast_has_no_room(st, t)))
            st->refused++;
        unsigned kinds = reading_kind_bit(r) | (!has_types && reading_is_word(r) ? KIND_WORD : 0);
        if (!k || ((k->kinds & kinds) == kinds && span_has(k->days, s->ms)))
            continue;
        k->kinds |= kinds;
        k->days = span_hull(k->days, span_around(s->ms, DAY_MS));
        field_types_note(st, t, r, s->ms);
        save_note(st, t, k);
    }
}

/* Searches the first day of `days` that has samples, and removes the searched days from `days`. */
static bool
search_day_for_word(struct statistics *st, const struct kept_topic *t, const struct field_kinds *k,
                    struct span *days)
{
    struct scan scan     = kinds_begin_scan(k, *days);
    bool        has_word = false;
    while (!has_word && scan_next(st, t, &scan)) {
        const struct sample *first = scan.samples.at;
        scan.times.until           = span_around(first->ms, DAY_MS).until;
        for (const struct sample *s = first; s < first + scan.samples.count; s++)
            has_word |= s->count > 0 && reading_is_word(s->reading);
    }
    days->from = scan.times.until;
    scan_fini(&scan);
    return has_word;
}

bool
kinds_check_words(struct statistics *st, const struct kept_topic *t, struct word_check *check)
{
    uint32_t index = 0;
    KINDS_EACH (k, t) {
        if (!(k->kinds & KIND_WORD) || index++ < check->confirmed_count)
            continue;
        struct span rest   = {k->days.from + check->searched_ms, k->days.until};
        check->searched_ms = 0;
        if (search_day_for_word(st, t, k, &rest)) {
            check->confirmed_count++;
        } else if (span_is_empty(rest)) {
            k->kinds &= ~(unsigned)KIND_WORD;
            save_note(st, t, k);
        } else {
            check->searched_ms = rest.from - k->days.from;
        }
        return true;
    }
    return false;
}

static void
free_note(struct statistics *st, struct kept_topic *t, struct field_kinds **link)
{
    struct field_kinds *k = *link;
    *link                 = k->next;
    t->kinds_count--;
    t->owner->count[OWNED_NOTES]--;
    map_remove(&st->kinds, hash_note(t, k->field), k);
    mem_free(k);
    field_types_forget(st);
}

void
kinds_prune(struct statistics *st, struct kept_topic *t)
{
    for (struct field_kinds **link = &t->kinds, *k; (k = *link);) {
        if (catalog_series(st, t, k->field) ||
            (t->waiting && span_meets(t->waiting->times, k->days)) ||
            blocks_next_day(st, t, k->days) != NO_KEY) {
            link = &k->next;
            continue;
        }
        sqlite3_stmt *q = BIND(st, KINDS_DROP, t->messages.id);
        keeper_bind_text(q, 2, k->field);
        keeper_change(st, q);
        free_note(st, t, link);
    }
}

void
kinds_free(struct statistics *st, struct kept_topic *t)
{
    while (t->kinds)
        free_note(st, t, &t->kinds);
}
