/* document.c - GET /openapi.json: writes routes.def and the tables of api.h as OpenAPI 3.1. */
#include "front/http/openapi/api.h"

#include "codec/json_write.h"
#include "front/http/http.h"

#include <stdio.h>

#define ABOUT                                                                                      \
    "The HTTP interface of a Hearsay broker. Ignore members of answers that you do not know. "     \
    "A topic in a path may contain slashes, which may be percent-encoded. Durations are written "  \
    "as 500ms, 90s, 10m, 2h or 7d. The schema of an NDJSON body describes each of its lines. "     \
    "HEAD works wherever GET does, and OPTIONS on every path."

static const struct api_answer problem = {
    "default", "an error; after 503 and 507, try again later or at another broker",
    .content = API_CONTENT({"application/problem+json", "Problem"})};

/* ---- JSON ---- */

static void
open_member(struct json_writer *w, const char *key, char bracket)
{
    json_write_key(w, str_of(key));
    json_write_open(w, bracket);
}

static void
write_text(struct json_writer *w, const char *key, const char *text)
{
    json_write_key(w, str_of(key));
    json_write_text(w, str_of(text));
}

/* Writes a member whose value is JSON already. */
static void
write_json(struct json_writer *w, const char *key, struct str json)
{
    json_write_key(w, str_of(key));
    CHECK(buf_add(w->out, json) == ERR_OK);
    w->comma = true;
}

/* ---- schemas ---- */

/* Writes the keywords of a type without alternatives into the open object. */
static void
write_single_type(struct json_writer *w, struct str type)
{
    char   name[64], reference[96];
    size_t bracket = str_index(type, '['), dots = str_index(type, '.');
    snprintf(name, sizeof name, "%.*s", STR_ARG(str_cut(type, 0, bracket)));
    if (bracket < type.n) {
        write_text(w, "type", "array");
        open_member(w, "items", '{');
    }
    if (dots < type.n) {
        write_text(w, "type", "integer");
        write_json(w, "minimum", str_cut(type, 0, dots));
        write_json(w, "maximum", str_cut(type, dots + 2, bracket));
    } else if (name[0] >= 'A' && name[0] <= 'Z') {
        snprintf(reference, sizeof reference, "#/components/schemas/%s", name);
        write_text(w, "$ref", reference);
    } else if (strcmp(name, "time") == 0) {
        write_text(w, "type", "string");
        write_text(w, "format", "date-time");
    } else if (strcmp(name, "bytes") == 0) {
        write_text(w, "type", "string");
        write_text(w, "format", "binary");
    } else if (strcmp(name, "pairs") == 0) {
        write_text(w, "type", "object");
        write_json(w, "additionalProperties", STR("{\"type\":\"string\"}"));
    } else {
        write_text(w, "type", name);
    }
    if (bracket < type.n)
        json_write_close(w, '}');
}

static void
write_type(struct json_writer *w, struct str type)
{
    bool is_enum = str_starts(type, STR("'"));
    if (!is_enum && str_index(type, '|') == type.n) {
        write_single_type(w, type);
        return;
    }
    if (is_enum)
        write_text(w, "type", "string");
    open_member(w, is_enum ? "enum" : "anyOf", '[');
    for (size_t end; type.n > 0; type = str_cut(type, end + 1, type.n)) {
        end = str_index(type, '|');
        if (is_enum) {
            json_write_text(w, str_cut(type, 1, end - 1));
        } else {
            json_write_open(w, '{');
            write_single_type(w, str_cut(type, 0, end));
            json_write_close(w, '}');
        }
    }
    json_write_close(w, ']');
}

static void
write_schema(struct json_writer *w, const char *type)
{
    open_member(w, "schema", '{');
    write_type(w, str_of(type));
    json_write_close(w, '}');
}

static struct str
name_of(const struct api_field *f)
{
    return str_cut(str_of(f->name), 0, strcspn(f->name, "?"));
}

static bool
is_required(const struct api_field *f)
{
    return !strchr(f->name, '?');
}

static void
write_object(struct json_writer *w, const struct api_schema *s)
{
    open_member(w, s->name, '{');
    write_text(w, "type", "object");
    open_member(w, "required", '[');
    for (const struct api_field *f = s->members; f->name; f++)
        if (is_required(f))
            json_write_text(w, name_of(f));
    json_write_close(w, ']');
    open_member(w, "properties", '{');
    for (const struct api_field *f = s->members; f->name; f++) {
        json_write_key(w, name_of(f));
        json_write_open(w, '{');
        write_type(w, str_of(f->type));
        if (f->help[0] != '\0')
            write_text(w, "description", f->help);
        json_write_close(w, '}');
    }
    json_write_close(w, '}');
    json_write_close(w, '}');
}

/* ---- operations ---- */

/* Writes the members that a parameter and a header of an answer have in common. */
static void
write_field(struct json_writer *w, const struct api_field *f)
{
    write_text(w, "description", f->help);
    if (is_required(f))
        write_json(w, "required", STR("true"));
    write_schema(w, f->type);
}

static void
write_parameters(struct json_writer *w, const char *location, const struct api_field *f)
{
    for (; f && f->name; f++) {
        json_write_open(w, '{');
        json_write_key(w, STR("name"));
        json_write_text(w, name_of(f));
        write_text(w, "in", location);
        write_field(w, f);
        json_write_close(w, '}');
    }
}

static void
write_query_parameter(struct json_writer *w, const struct http_param *row)
{
    char        name[64], range[48];
    const char *type = row->is_list ? "string[]" : "string";
    snprintf(name, sizeof name, "%s%s", row->name, row->is_required ? "" : "?");
    snprintf(range, sizeof range, "%llu..%llu", (unsigned long long)row->min,
             (unsigned long long)row->max);
    if (row->type == PARAM_NUMBER)
        type = row->max > 0 ? range : "integer";
    else if (row->type == PARAM_FLAG || row->type == PARAM_SWITCH)
        type = "0..1";
    write_parameters(w, "query", API_FIELDS({name, row->schema ? row->schema : type, row->help}));
}

/* A name that both tables of the operation have is written only for the first. */
static void
write_query(struct json_writer *w, const struct api_operation *o, const struct http_params *params)
{
    for (unsigned i = 0; params && i < params->count; i++) {
        const struct http_param *row      = &params->rows[i];
        bool                     is_shown = !o->only;
        for (struct str rest = str_of(o->only ? o->only : ""), name; str_next_item(&rest, &name);)
            is_shown |= str_eq(name, str_of(row->name));
        for (unsigned k = 0; o->query && params != o->query && k < o->query->count; k++)
            is_shown &= strcmp(o->query->rows[k].name, row->name) != 0;
        if (is_shown && row->help)
            write_query_parameter(w, row);
    }
}

static void
write_content(struct json_writer *w, const struct api_content *c)
{
    open_member(w, "content", '{');
    for (; c->media_type; c++) {
        open_member(w, c->media_type, '{');
        write_schema(w, c->type);
        json_write_close(w, '}');
    }
    json_write_close(w, '}');
}

static void
write_answer(struct json_writer *w, const struct api_answer *a)
{
    open_member(w, a->status, '{');
    write_text(w, "description", a->help);
    if (a->content)
        write_content(w, a->content);
    if (a->headers) {
        open_member(w, "headers", '{');
        for (const struct api_field *f = a->headers; f->name; f++) {
            json_write_key(w, name_of(f));
            json_write_open(w, '{');
            write_field(w, f);
            json_write_close(w, '}');
        }
        json_write_close(w, '}');
    }
    json_write_close(w, '}');
}

/* An operation, joined with its route. */
struct call {
    const struct http_route    *route;
    const struct api_operation *operation;
    const char                 *path;
};

static void
write_call(struct json_writer *w, const struct call *call)
{
    static const char *const method[] = {[METHOD_GET]    = "get",
                                         [METHOD_POST]   = "post",
                                         [METHOD_PUT]    = "put",
                                         [METHOD_DELETE] = "delete"};
    static const char *const right[]  = {
         [HTTP_NEEDS_NOTHING]   = "Needs no login.",
         [HTTP_NEEDS_PUBLISH]   = "Needs the right to publish to the topics.",
         [HTTP_NEEDS_ANY_LOGIN] = "Needs no right; a wrong login is refused.",
         [HTTP_NEEDS_SUBSCRIBE] = "Needs the right to subscribe to the topics.",
         [HTTP_NEEDS_MONITOR]   = "Needs the role monitor, viewer or admin.",
         [HTTP_NEEDS_ADMIN]     = "Needs the role admin.",
    };
    const struct api_operation *o     = call->operation;
    const char                 *brace = strchr(call->path, '{');
    char                        description[512];
    snprintf(description, sizeof description, "%s%s%s", right[call->route->needs],
             o->note ? " " : "", o->note ? o->note : "");
    open_member(w, method[call->route->method], '{');
    write_text(w, "operationId", o->id);
    write_text(w, "summary", o->summary ? o->summary : call->route->help);
    write_text(w, "description", description);
    if (call->route->needs == HTTP_NEEDS_NOTHING)
        write_json(w, "security", STR("[]"));

    open_member(w, "parameters", '[');
    for (; brace; brace = strchr(brace + 1, '{')) {
        char name[32];
        snprintf(name, sizeof name, "%.*s", (int)strcspn(brace + 1, "}"), brace + 1);
        const char *help = brace == strchr(call->path, '{') ? o->path_help : o->second_help;
        write_parameters(w, "path", API_FIELDS({name, "string", help ? help : name}));
    }
    write_query(w, o, o->query);
    write_query(w, o, o->more_query);
    write_parameters(w, "header", o->headers);
    json_write_close(w, ']');
    if (o->body) {
        open_member(w, "requestBody", '{');
        write_json(w, "required", STR("true"));
        write_content(w, o->body);
        json_write_close(w, '}');
    }
    open_member(w, "responses", '{');
    for (const struct api_answer *a = o->answers; a->status; a++)
        write_answer(w, a);
    write_answer(w, &problem);
    json_write_close(w, '}');
    json_write_close(w, '}');
}

/* Writes the operations of all routes, grouped by path. */
static void
write_paths(const struct conn *c, struct json_writer *w)
{
    enum { CALLS_MAX = 128 };
    struct call               calls[CALLS_MAX];
    bool                      is_written[CALLS_MAX] = {0};
    size_t                    count                 = 0;
    const struct route_table *t;
    for (size_t i = 0; (t = http_route_table(c, i)); i++)
        for (const struct http_route *r = t->routes; r->path; r++) {
            for (const struct api_operation *o = t->operations; o->route; o++) {
                if (strcmp(o->route, r->name) != 0)
                    continue;
                CHECK(count < CALLS_MAX);
                calls[count++] = (struct call){r, o, o->path ? o->path : r->path};
            }
        }
    open_member(w, "paths", '{');
    for (size_t first = 0; first < count; first++) {
        if (is_written[first])
            continue;
        open_member(w, calls[first].path, '{');
        for (size_t i = first; i < count; i++) {
            if (strcmp(calls[i].path, calls[first].path) != 0)
                continue;
            write_call(w, &calls[i]);
            is_written[i] = true;
        }
        json_write_close(w, '}');
    }
    json_write_close(w, '}');
}

/* ---- the document ---- */

/* The version is that of the interface.  Clients without a login do not learn the program's. */
static void
write_document(const struct conn *c, struct buf *out)
{
    struct json_writer w;
    json_write_begin(&w, out);
    json_write_open(&w, '{');
    write_text(&w, "openapi", "3.1.0");
    open_member(&w, "info", '{');
    write_text(&w, "title", "Hearsay");
    write_text(&w, "version", "1");
    write_text(&w, "description", ABOUT);
    json_write_close(&w, '}');
    /* A relative URL stays right behind a proxy, even below a path, and repeats no client's Host.
     */
    write_json(&w, "servers",
               STR("[{\"url\":\".\",\"description\":\"the broker that serves this description\"},"
                   "{\"url\":\"{scheme}://{host}:{port}\",\"description\":\"any broker, for a "
                   "saved copy\","
                   "\"variables\":{\"scheme\":{\"default\":\"http\",\"enum\":[\"http\",\"https\"]},"
                   "\"host\":{\"default\":\"localhost\"},\"port\":{\"default\":\"3000\"}}}]"));
    write_json(&w, "security", STR("[{},{\"basic\":[]},{\"bearer\":[]}]"));
    write_paths(c, &w);
    open_member(&w, "components", '{');
    write_json(&w, "securitySchemes",
               STR("{\"basic\":{\"type\":\"http\",\"scheme\":\"basic\"},"
                   "\"bearer\":{\"type\":\"http\",\"scheme\":\"bearer\"}}"));
    open_member(&w, "schemas", '{');
    for (size_t i = 0; http_route_table(c, i); i++)
        for (const struct api_schema *s = http_route_table(c, i)->schemas; s->name; s++)
            write_object(&w, s);
    json_write_close(&w, '}');
    json_write_close(&w, '}');
    json_write_close(&w, '}');
    CHECK(json_write_end(&w) == ERR_OK && buf_add(out, STR("\n")) == ERR_OK);
}

enum err
http_openapi(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct buf document;
    (void)ask;
    buf_init(&document, 0);
    write_document(c, &document);
    http_reply_json(c, h, buf_str(&document));
    buf_fini(&document);
    return ERR_OK;
}
