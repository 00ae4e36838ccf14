#include "front/http/parameters.h"

#include "base/nearest.h"
#include "base/text.h"
#include "codec/http_url.h"
#include "front/http/http_form.h"

#include <stdio.h>

enum { MESSAGE_BYTES = 160 };

static void
note_mistake(struct http_arguments *a, const char *detail)
{
    if (a->problem.status == 0)
        a->problem = (struct http_problem){400, "bad_parameter", detail};
}

/* ---- one value ---- */

/* After a broken escape, the text is `raw`. */
static bool
decode_value(enum param_type type, struct str raw, struct arena *arena, struct http_value *v)
{
    bool has_plus = str_index(raw, '+') < raw.n;
    v->text       = raw;
    if (type == PARAM_RAW || (!has_plus && str_index(raw, '%') == raw.n))
        return true;
    if (type == PARAM_NAME && has_plus &&
        http_form_decode(raw, arena_take(arena, raw.n), &v->spaced) != ERR_OK)
        return false;
    return (type == PARAM_SPACED ? http_form_decode
            : type == PARAM_FILTER
                ? http_filter_decode
                : http_url_decode)(raw, arena_take(arena, raw.n), &v->text) == ERR_OK;
}

static bool
find_choice(struct str words, struct str text, uint64_t *index)
{
    for (*index = 0; words.n > 0; ++*index) {
        size_t end = str_index(words, '|');
        if (str_eq(str_cut(words, 1, end - 1), text))
            return true;
        words = str_cut(words, end + 1, words.n);
    }
    return false;
}

static bool
parse_value(const struct http_param *row, struct http_value *v)
{
    bool is_valid = true, is_on;
    if (row->type == PARAM_NUMBER || row->type == PARAM_DURATION) {
        is_valid = (row->type == PARAM_NUMBER ? str_to_u64 : text_to_ms)(v->text, &v->number);
    } else if (row->type == PARAM_FLAG || row->type == PARAM_CHOICE) {
        is_valid = find_choice(row->type == PARAM_FLAG ? STR("'0'|'1'") : str_of(row->schema),
                               v->text, &v->number);
    } else if (row->type == PARAM_SWITCH) {
        is_valid  = text_to_flag(v->text, &is_on);
        v->number = is_on;
    }
    uint64_t size = row->type >= PARAM_NUMBER ? v->number : v->text.n;
    return is_valid && size >= row->min && (row->max == 0 || size <= row->max);
}

static const char *
explain_rule(const struct http_param *row, struct arena *arena)
{
    char              *text = arena_take(arena, MESSAGE_BYTES);
    const char        *kind = row->type == PARAM_NUMBER     ? "a number"
                              : row->type == PARAM_DURATION ? "a duration"
                                                            : "a text";
    const char        *unit = row->type == PARAM_NUMBER     ? ""
                              : row->type == PARAM_DURATION ? " ms"
                                                            : " bytes";
    unsigned long long min = row->min, max = row->max;
    if (row->type >= PARAM_FLAG)
        snprintf(text, MESSAGE_BYTES, "%s must be %s", row->name,
                 row->schema ? row->schema : "0 or 1");
    else if (max > 0)
        snprintf(text, MESSAGE_BYTES, "%s must be %s from %llu to %llu%s", row->name, kind, min,
                 max, unit);
    else
        snprintf(text, MESSAGE_BYTES, "%s must be %s, %llu%s or more", row->name, kind, min, unit);
    return text;
}

static void
read_value(const struct http_params *params, const struct http_param *row, struct str raw,
           struct http_value *v, struct http_arguments *a)
{
    bool is_decoded = decode_value(row->type, raw, a->ask->arena, v);
    if (a->problem.status != 0)
        return;
    if (raw.n == 0 && params->empty)
        note_mistake(a, params->empty);
    else if (!is_decoded && params->bad_escape.status != 0 &&
             (params->unknown || (row->type != PARAM_NUMBER && row->type != PARAM_FLAG)))
        a->problem = params->bad_escape;
    else if (!parse_value(row, v) || (!is_decoded && row->wrong))
        note_mistake(a, row->wrong ? row->wrong : explain_rule(row, a->ask->arena));
    else if (!is_decoded && row->type != PARAM_TEXT)
        a->problem = (struct http_problem){400, "bad_request", HTTP_BAD_ESCAPE};
}

/* ---- values that would be ignored ---- */

static bool
would_change_result(const struct http_param *row, struct str raw, const struct http_arguments *a)
{
    struct http_value v = {0};
    if (!decode_value(row->type, raw, a->ask->arena, &v))
        return false;
    if (row->changes_result)
        return row->changes_result(v.text, a);
    return row->type >= PARAM_NUMBER ? parse_value(row, &v) && v.number != row->preset : raw.n > 0;
}

static bool
is_other_value(const struct http_param *row, struct str raw, const struct http_value *first,
               struct arena *arena)
{
    struct http_value v = {0};
    return row->type != PARAM_RAW &&
           (!decode_value(row->type, raw, arena, &v) || !str_eq(v.text, first->text) ||
            !str_eq(v.spaced, first->spaced));
}

/* Returns the index of the row with this name, or params->count. */
static unsigned
find_row(const struct http_params *params, struct str key)
{
    for (unsigned i = 0; i < params->count && key.n > 0; i++) {
        const char *name = params->rows[i].name;
        if ((key.p[0] == (uint8_t)name[0] || key.p[0] == '%') &&
            http_query_key_is(key, str_of(name)))
            return i;
    }
    return params->count;
}

/* Few people mistype the first letter, so that has to be right. */
static void
check_near_misses(const struct http_params *params, struct str rest, struct http_arguments *a)
{
    const char *names[HTTP_PARAMS_MAX];
    unsigned    count = 0;
    for (unsigned i = 0; i < params->count; i++)
        if (params->rows[i].has_near_misses)
            names[count++] = params->rows[i].name;
    for (struct str key, raw; count > 0 && http_query_next(&rest, &key, &raw);) {
        char word[NEAREST_WORD_MAX + 1] = {0};
        if (key.n > NEAREST_WORD_MAX || find_row(params, key) < params->count)
            continue;
        for (size_t i = 0; i < key.n; i++)
            word[i] = (char)(key.p[i] >= 'A' && key.p[i] <= 'Z' ? key.p[i] | 0x20 : key.p[i]);
        const char *near = nearest_name(word, names, count);
        unsigned    i = near && near[0] == word[0] ? find_row(params, str_of(near)) : params->count;
        if (i < params->count && !a->value[i].text.p &&
            would_change_result(&params->rows[i], raw, a))
            note_mistake(a, params->rows[i].misspelt);
    }
}

/* ---- a request ---- */

static struct str
find_form(const struct http_ask *ask, enum param_form form)
{
    if (form == FORM_ALWAYS || ask->body.n == 0)
        return ask->body;
    return form == FORM_GUESSED || (form != FORM_NONE && http_form_is_announced(ask))
               ? http_form_of(ask)
               : STR("");
}

bool
http_params_parse(struct conn *c, const struct http_ask *ask, const struct http_params *params,
                  struct http_arguments *a)
{
    struct http_value *last[HTTP_PARAMS_MAX] = {0};
    bool               has_unknown = false, is_form_first = params->form == FORM_FIRST;
    CHECK(params->count <= HTTP_PARAMS_MAX);
    a->conn    = c;
    a->ask     = ask;
    a->form    = find_form(ask, params->form);
    a->problem = (struct http_problem){0};
    for (unsigned i = 0; i < params->count; i++)
        a->value[i] = (struct http_value){.number = params->rows[i].preset};

    for (int source = 0; source < 2; source++) {
        struct str rest = (source == 0) == is_form_first ? a->form : ask->request->query;
        for (struct str key, raw; http_query_next(&rest, &key, &raw);) {
            unsigned i = find_row(params, key);
            if (i == params->count && params->unknown) {
                note_mistake(a, params->unknown);
                return false;
            }
            has_unknown |= i == params->count;
            if (i == params->count)
                continue;
            const struct http_param *row   = &params->rows[i];
            struct http_value       *first = &a->value[i];
            if (!last[i] || row->is_list) {
                struct http_value *v = last[i] ? arena_take(ask->arena, sizeof *v) : first;
                if (last[i])
                    last[i]->next = v;
                last[i] = v;
                read_value(params, row, raw, v, a);
            } else if ((params->repeated || (row->is_single && first->is_in[source] &&
                                             would_change_result(row, raw, a))) &&
                       is_other_value(row, raw, first, ask->arena)) {
                note_mistake(a, params->repeated ? params->repeated : row->repeated);
            }
            first->is_in[source] = true;
        }
    }
    if (has_unknown) {
        check_near_misses(params, ask->request->query, a);
        check_near_misses(params, a->form, a);
    }
    return a->problem.status == 0;
}

bool
http_params_read(struct conn *c, const struct http_ask *ask, const struct http_params *params,
                 struct http_arguments *a)
{
    if (http_params_parse(c, ask, params, a))
        return true;
    http_reply_problem_with(c, conn_state(c), &a->problem, NULL);
    return false;
}
