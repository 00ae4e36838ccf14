/* api.h - the tables from which the broker generates its OpenAPI 3.1 description.
 *
 * routes.def gives each route's method, path, summary and required right.  operations.c adds its
 * parameters and answers, schemas.c has the JSON objects, and document.c joins the three.  A layer
 * has its own routes.def, and the rest in its routes.c.  The end-to-end tests check their answers
 * against the result, so a status or a member that is missing here fails them.
 *
 * Types are written much as in TypeScript:
 *
 *     string, integer, null, ...                 the types of JSON Schema
 *     time, bytes, pairs                         RFC 3339; a raw body; an object of strings
 *     1..60                                      an integer in this range
 *     'ok'|'full'                                one of these strings
 *     Message, Message[], Identity|null          an object of schemas.c, an array, alternatives
 *
 * Every list ends with an entry that is all zero. */
#ifndef FRONT_HTTP_OPENAPI_API_H
#define FRONT_HTTP_OPENAPI_API_H

#include <stddef.h>

/* A member of an object, a parameter or a header.  It is optional if its name ends with '?'. */
struct api_field {
    const char *name, *type, *help;
};
#define API_FIELDS(...) ((const struct api_field[]){__VA_ARGS__, {0}})

struct api_schema {
    const char             *name;
    const struct api_field *members;
};

/* One form of a body.  For NDJSON, `type` is that of each line. */
struct api_content {
    const char *media_type, *type;
};
#define API_CONTENT(...) ((const struct api_content[]){__VA_ARGS__, {0}})

struct api_answer {
    const char               *status, *help;
    const struct api_content *content; /* NULL if the answer has no body */
    const struct api_field   *headers; /* may be NULL */
};
#define API_ANSWERS(...) ((const struct api_answer[]){__VA_ARGS__, {0}})

/* A route has one operation, or several if its handler tells paths apart.  Only `route`, `id` and
 * `answers` are required. */
struct api_operation {
    const char *route; /* the method and path in routes.def */
    const char *id;    /* the name of the call in generated clients */
    /* These replace the route's path and help.  OpenAPI forbids two paths that differ only in the
     * name between the braces. */
    const char *path, *summary;
    const char *note; /* sentences that follow the route's right, such as further rights */
    const char *path_help, *second_help; /* describe the first and second parameter of the path */
    const struct http_params *query, *more_query; /* the tables that the handler reads */
    const char *only; /* the names that this operation uses, with commas; NULL means all */
    const struct api_field   *headers;
    const struct api_content *body;
    const struct api_answer  *answers; /* besides the errors that every operation may return */
};

#define JSON "application/json"
#define NDJSON "application/x-ndjson"
#define ANSWER(status, help, ...)                                                                  \
    {                                                                                              \
        status, help, API_CONTENT(__VA_ARGS__), NULL                                               \
    }
#define JSON_ANSWER(help, type) API_ANSWERS(ANSWER("200", help, {JSON, type}))
#define TEXT_ANSWER(help) API_ANSWERS(ANSWER("200", help, {"text/plain", "string"}))

#define FILTER "a topic filter: + matches one level, and a final # all remaining ones"

/* These describe the routes of the broker itself.  A layer may refer to their schemas. */
extern const struct api_schema    api_schemas[];
extern const struct api_operation api_operations[];

#endif
