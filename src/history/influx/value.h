/* value.h - the typed values of InfluxQL, and their arithmetic. */
#ifndef FRONT_INFLUX_VALUE_H
#define FRONT_INFLUX_VALUE_H

#include "history/influx/syntax.h"

/* An answer shows the first three as null.  fill() replaces the first, and may replace the second.
 */
enum influx_type {
    TYPE_NONE,
    TYPE_UNKNOWN, /* the interval lies inside a bare row */
    TYPE_ENDED,   /* a word that is not shown has ended the number */
    TYPE_TEXT,
    TYPE_BOOLEAN, /* this and the next two count as numbers */
    TYPE_INTEGER,
    TYPE_FLOAT,
};

struct influx_value {
    enum influx_type type;
    union {
        uint32_t text_bytes;
        uint32_t is_among_words; /* a float that a subquery has taken from a field of words */
    };
    union {
        double         number;
        int64_t        integer; /* 0 or 1 for a boolean */
        const uint8_t *text;    /* borrowed */
    };
};

#define VALUE_NONE ((struct influx_value){.type = TYPE_NONE})
#define VALUE_FLOAT(x) ((struct influx_value){TYPE_FLOAT, .number = (x)})
#define VALUE_INTEGER(x) ((struct influx_value){TYPE_INTEGER, .integer = (x)})

static inline bool
value_is_null(struct influx_value v)
{
    return v.type < TYPE_TEXT;
}

static inline bool
value_is_number(struct influx_value v)
{
    return v.type > TYPE_TEXT;
}

static inline double
value_number(struct influx_value v)
{
    return v.type == TYPE_FLOAT ? v.number : (double)v.integer;
}

static inline struct str
value_text(struct influx_value v)
{
    return (struct str){v.text, v.text_bytes};
}

static inline struct influx_value
value_of_text(struct str text)
{
    return (struct influx_value){TYPE_TEXT, .text_bytes = (uint32_t)text.n, .text = text.p};
}

/* Converts a number to the type.  It stays a float if it is too large for an integer. */
struct influx_value value_cast(double number, enum influx_type type);
/* Orders null before texts, and texts before numbers. */
int value_compare(struct influx_value a, struct influx_value b);
/* Applies one of + - * / % & | ^.  The result is null unless both values are numbers, which have to
 * be whole for the last three. */
struct influx_value value_combine(enum influx_operator op, struct influx_value a,
                                  struct influx_value b);

#endif
