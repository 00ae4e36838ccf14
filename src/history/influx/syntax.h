/* syntax.h - parses the statements of InfluxQL that Hearsay answers (docs/reference/INFLUXQL.md).
 *
 * The parser only checks the form.  It keeps a valid statement that Hearsay does not answer, such
 * as GRANT, as a refusal, and ignores the text after it. */
#ifndef FRONT_INFLUX_SYNTAX_H
#define FRONT_INFLUX_SYNTAX_H

#include "base/buf.h"

enum {
    INFLUX_QUERY_BYTES_MAX = 64 << 10,
    INFLUX_STATEMENTS_MAX  = 100,
    INFLUX_NODES_MAX       = 10000, /* of all statements */
    INFLUX_NESTING_MAX     = 32,    /* of parentheses and calls */
    INFLUX_HEIGHT_MAX      = 1000,  /* of an expression, and so the length of a chain of ORs */
    INFLUX_SUBQUERIES_MAX  = 32,    /* of one statement, at all depths */
    INFLUX_PROBLEM_BYTES   = 500,
};

#define INFLUX_NO_FLUX "Flux is not supported by Hearsay: use InfluxQL"

enum influx_node_kind {
    NODE_NUMBER,
    NODE_DURATION,
    NODE_STRING,
    NODE_PATTERN, /* a regular expression */
    NODE_NAME,
    NODE_STAR,
    NODE_CALL,
    NODE_OPERATION,
    NODE_SUBQUERY,
};

/* Logic comes first, then comparisons, and then arithmetic. */
enum influx_operator {
    OP_OR,
    OP_AND,
    OP_EQUAL,
    OP_UNEQUAL,
    OP_MATCHES,
    OP_MATCHES_NOT,
    OP_LESS,
    OP_AT_MOST,
    OP_GREATER,
    OP_AT_LEAST,
    OP_ADD,
    OP_SUBTRACT,
    OP_MULTIPLY,
    OP_DIVIDE,
    OP_REMAINDER,
    OP_BIT_AND,
    OP_BIT_OR,
    OP_BIT_XOR,
};

enum influx_name_type { NAME_ANY, NAME_TAG, NAME_FIELD };

struct influx_node {
    enum influx_node_kind kind;
    enum influx_operator  op;
    enum influx_name_type type; /* of a name or a star */
    struct str            text; /* of a string, a pattern or a name; of a call, in lower case */
    struct str            alias;
    double                number;
    int64_t               integer; /* the whole part of a number; the nanoseconds of a duration */
    bool                  is_integer;       /* a number without a point, or a name with ::integer */
    struct str            database, policy; /* of a source; may be empty */
    struct influx_statement *subquery;
    uint32_t                 height;
    struct influx_node      *left, *right; /* of a call, `left` is the list of its arguments */
    struct influx_node      *next;         /* in a list */

    /* These are set when the statement runs. */
    uint32_t                      index; /* among the fields, the calls or the patterns */
    const struct influx_function *function;
    struct influx_pattern        *pattern;
    struct str                    literal;      /* the only measurement of a source, or p is NULL */
    struct str                    named_policy; /* of a source; its `policy` may become autogen */
    bool                          has_fields;   /* a condition that tags alone do not decide */
    bool                          is_word;      /* a string such as 'ON', which has a `number` */
};

enum influx_statement_kind {
    STATEMENT_SELECT,
    STATEMENT_DATABASES,
    STATEMENT_POLICIES,
    STATEMENT_MEASUREMENTS,
    STATEMENT_FIELD_KEYS,
    STATEMENT_TAG_KEYS,
    STATEMENT_TAG_VALUES,
    STATEMENT_SERIES,
    STATEMENT_CREATE, /* also ALTER */
    STATEMENT_DELETE,
    STATEMENT_DROP,    /* of series or of a measurement */
    STATEMENT_REFUSED, /* the script's `problem` says why */
};

/* CARDINALITY makes SHOW count its items, for each measurement or for the whole database. */
enum influx_listing { LISTING_ITEMS, LISTING_COUNTS, LISTING_TOTAL };

enum influx_fill { FILL_NULL, FILL_NONE, FILL_PREVIOUS, FILL_LINEAR, FILL_NUMBER };

struct influx_statement {
    enum influx_statement_kind kind;
    /* Lists.  Keys are names or patterns, and sources also subqueries, or a star without FROM. */
    struct influx_node *columns, *sources, *dimensions, *keys;
    struct influx_node *condition;
    bool                has_other_keys; /* WITH KEY != or !~ */
    struct str          database;       /* after ON */
    enum influx_listing listing;
    bool                has_duration;   /* a policy would remove old points */
    struct str          default_policy; /* empty if the statement sets none */
    bool                is_descending;
    enum influx_fill    fill;
    double              fill_value;
    uint32_t            limit, offset, series_limit, series_offset; /* a limit of 0 is none */
    struct str          zone;                                       /* p is NULL without tz() */
};

static inline bool
influx_is_deletion(const struct influx_statement *s)
{
    return s->kind == STATEMENT_DELETE || s->kind == STATEMENT_DROP;
}

/* A client may send these statements with only the right to write. */
static inline bool
influx_lists_databases(const struct influx_statement *s)
{
    return s->kind == STATEMENT_DATABASES || s->kind == STATEMENT_POLICIES;
}

struct influx_script {
    struct influx_statement statement[INFLUX_STATEMENTS_MAX];
    uint32_t                count;
    char                    problem[INFLUX_PROBLEM_BYTES];
    struct buf              owned; /* pointers to the memory of the nodes and their texts */
};

/* Fills a zeroed script, which borrows both texts.  `parameters` is empty, or a JSON object with
 * the values of $NAME.  Returns false if `problem` has the error.  Call influx_script_fini() in
 * any case. */
bool influx_parse(struct influx_script *script, struct str text, struct str parameters);
/* Returns the beginning of a text, for a message. */
struct str influx_shorten(struct str text);
/* Returns zeroed memory that the script owns. */
void *influx_script_new(struct influx_script *script, size_t bytes);
void  influx_script_fini(struct influx_script *script);

#endif
