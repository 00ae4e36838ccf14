#include "sim/whole/clients/fields.h"

#include "base/check.h"

#include <stdio.h>
#include <stdlib.h>

/* Removes the bytes before the first `end` or `other_end` from *text, and returns them. */
static struct str
take_until(struct str *text, uint8_t end, uint8_t other_end)
{
    size_t n = 0;
    while (n < text->n && text->p[n] != end && text->p[n] != other_end)
        n++;
    struct str word = str_cut(*text, 0, n);
    *text           = str_cut(*text, n, text->n);
    return word;
}

static bool
skip_byte(struct str *text, uint8_t byte)
{
    if (text->n == 0 || text->p[0] != byte)
        return false;
    *text = str_cut(*text, 1, text->n);
    return true;
}

void
fields_parse(struct fields *f, struct str text)
{
    f->count = 0;
    f->type  = take_until(&text, ' ', ' ');
    while (text.n > 0) {
        if (skip_byte(&text, ' '))
            continue;
        CHECK(f->count < FIELDS_MAX);
        struct field *field = &f->at[f->count++];
        *field              = (struct field){take_until(&text, '=', ' '), STR("1"), false};
        if (!skip_byte(&text, '='))
            continue;
        uint8_t end  = skip_byte(&text, '\'') ? '\'' : ' ';
        field->value = take_until(&text, end, end);
        skip_byte(&text, end);
    }
}

static struct field *
use_field(struct fields *f, const char *name)
{
    for (uint32_t i = 0; i < f->count; i++)
        if (str_eq(f->at[i].name, str_of(name))) {
            f->at[i].is_used = true;
            return &f->at[i];
        }
    return NULL;
}

bool
fields_has(struct fields *f, const char *name)
{
    return use_field(f, name) != NULL;
}

struct str
fields_text(struct fields *f, const char *name)
{
    const struct field *field = use_field(f, name);
    return field ? field->value : STR("");
}

uint32_t
fields_number(struct fields *f, const char *name, uint32_t otherwise)
{
    const struct field *field = use_field(f, name);
    char                digits[24];
    if (!field)
        return otherwise;
    snprintf(digits, sizeof digits, "%.*s", STR_ARG(field->value));
    return (uint32_t)strtoul(digits, NULL, 0);
}

const struct field *
fields_unused(const struct fields *f)
{
    for (uint32_t i = 0; i < f->count; i++)
        if (!f->at[i].is_used)
            return &f->at[i];
    return NULL;
}

static bool
has_field(const struct fields *f, const struct field *wanted)
{
    struct str value     = wanted->value;
    bool       is_prefix = value.n > 0 && value.p[value.n - 1] == '*';
    value.n -= is_prefix;
    for (uint32_t i = 0; i < f->count; i++)
        if (str_eq(f->at[i].name, wanted->name) &&
            (is_prefix ? str_starts(f->at[i].value, value) : str_eq(f->at[i].value, value)))
            return true;
    return false;
}

bool
fields_match(struct str text, struct str pattern)
{
    struct fields have, wanted;
    fields_parse(&have, text);
    fields_parse(&wanted, pattern);
    for (uint32_t i = 0; i < wanted.count; i++)
        if (!has_field(&have, &wanted.at[i]))
            return false;
    return str_eq(have.type, wanted.type);
}
