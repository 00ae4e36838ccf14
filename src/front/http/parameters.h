/* parameters.h - the parameters of a route: one table for the reader and for OpenAPI.
 *
 *     enum { LIMIT };
 *     static const struct http_param rows[] = {
 *         [LIMIT] = HTTP_PARAM("limit", NUMBER, "the most rows", .min = 1, .max = 50, .preset = 9),
 *     };
 *     const struct http_params http_NAME_params = {HTTP_ROWS(rows)};
 *
 * The handler http_NAME() calls http_params_read(), and uses a.value[LIMIT].number.  Its operation
 * (openapi/api.h) has `.query = &http_NAME_params`.
 *
 * A request may carry parameters for a proxy or a cache, so unknown names are ignored.  But a
 * client that writes `ack=2` for `acks=2` would never notice that it gets only one copy.  A name
 * that resembles a parameter is called a near miss.  It is refused if its value is valid and would
 * change the result, which is true of neither `ack=1` nor `act=open`. */
#ifndef FRONT_HTTP_PARAMETERS_H
#define FRONT_HTTP_PARAMETERS_H

#include "base/arena.h"
#include "codec/http.h"

struct conn;
struct http_ask;
struct http_arguments;

enum param_type {
    PARAM_TEXT,     /* '+' is itself, as in a time; the handler refuses a malformed text */
    PARAM_SPACED,   /* '+' is a space, as in the start of a topic, which cannot contain '+' */
    PARAM_FILTER,   /* a topic or filter: '+' is a space unless it is a whole level */
    PARAM_NAME,     /* '+' may be either, so the handler looks for both spellings */
    PARAM_RAW,      /* it is neither decoded nor refused */
    PARAM_NUMBER,   /* this type and the following ones yield a number */
    PARAM_DURATION, /* milliseconds */
    PARAM_FLAG,     /* 0 or 1 */
    PARAM_SWITCH,   /* a flag that may also be a word such as "true" */
    PARAM_CHOICE,   /* the index of one of the words in `schema` */
};

struct http_param {
    const char     *name, *misspelt, *repeated; /* HTTP_PARAM() writes the two error messages */
    enum param_type type;
    const char     *help;   /* NULL leaves it out of the description */
    const char     *schema; /* its type in the notation of openapi/api.h, if `type` does not tell */
    uint64_t        min, max; /* of the number, or of the text's bytes; a max of 0 means no limit */
    uint64_t        preset;   /* the number of a missing parameter */
    const char     *wrong;    /* the error message for an invalid value, instead of the usual one */
    bool            is_required; /* for the description; the handler says what is missing */
    bool            is_list;     /* all its values count; otherwise, only the first does */
    bool is_single; /* dropping a second value would lose something, so that is refused */
    bool has_near_misses;
    /* Judges a near miss or a second value.  If it is NULL, every valid value changes the result,
     * except for the preset and the empty text. */
    bool (*changes_result)(struct str value, const struct http_arguments *a);
};
/* The third argument is the help, and designated members may follow. */
#define HTTP_PARAM(name, type, ...)                                                                \
    {                                                                                              \
        name, "no parameter has this name: did you mean " name "?",                                \
            name " has two different values, and one would be lost: give only one", PARAM_##type,  \
            .help = __VA_ARGS__                                                                    \
    }
#define HTTP_PARAM_EARLY                                                                           \
    HTTP_PARAM("early", FLAG, "include messages with QoS 0 or acks=0 that are not on disk yet")
#define HTTP_FROM_HELP "the value of `next` in the previous answer"
#define HTTP_BAD_ESCAPE "a % in a parameter must be followed by two hex digits"

/* Says which body has parameters (http_form.h).  Those of the URL come first. */
enum param_form {
    FORM_NONE,
    FORM_ANNOUNCED, /* one with the Content-Type of a form */
    FORM_FIRST,     /* the same, but it comes before the URL, as in InfluxDB */
    FORM_GUESSED,   /* one that does not look like another format */
    FORM_ALWAYS,
};

struct http_params {
    const struct http_param *rows;
    unsigned                 count;
    enum param_form          form;
    /* A route that removes data must ignore nothing.  With these error messages, it refuses an
     * unknown name, two different values, and an empty value. */
    const char         *unknown, *repeated, *empty;
    struct http_problem bad_escape; /* instead of the usual problem */
};
#define HTTP_ROWS(array) .rows = (array), .count = sizeof(array) / sizeof *(array)

struct http_value {
    struct str         text;   /* decoded; p is NULL if the parameter is missing */
    struct str         spaced; /* PARAM_NAME: the other spelling; p is NULL if there is none */
    uint64_t           number;
    struct http_value *next;     /* in a list */
    bool               is_in[2]; /* the first and the second of URL and form */
};

enum { HTTP_PARAMS_MAX = 24 };

/* The texts, and that of the problem, lie in the request or in ask->arena. */
struct http_arguments {
    struct conn           *conn;
    const struct http_ask *ask;
    struct str             form;
    struct http_problem    problem;                /* the first mistake; status 0: none */
    struct http_value      value[HTTP_PARAMS_MAX]; /* one for each row */
};

/* Fills *a, and returns false if it has a problem.  Only changes_result() uses `c`. */
bool http_params_parse(struct conn *c, const struct http_ask *ask, const struct http_params *params,
                       struct http_arguments *a);
/* Does the same, and answers the request if it returns false. */
MUST_USE bool http_params_read(struct conn *c, const struct http_ask *ask,
                               const struct http_params *params, struct http_arguments *a);

static inline struct str
http_value_or(const struct http_value *v, const char *preset)
{
    return v->text.p ? v->text : str_of(preset);
}

#define HTTP_VALUES_EACH(v, first)                                                                 \
    for (const struct http_value *v = (first); (v) && (v)->text.p; (v) = (v)->next)

#endif
