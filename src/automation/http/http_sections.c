/* http_sections.c - the requests behind `hearsay section` (docs/reference/SECTIONS.md). */
#include "automation/http/routes.h"

#include "front/access.h"
#include "front/render.h"
#include "automation/sharing/sharing.h"

#include <stdio.h>

enum { TAG_BYTES = 19 };

static struct str
write_tag(uint64_t version, char tag[TAG_BYTES])
{
    snprintf(tag, TAG_BYTES, "\"%016llx\"", (unsigned long long)version);
    return str_of(tag);
}

/* Answers with h->text.  The version 0 gives no ETag. */
static enum err
reply_json(struct conn *c, struct http_conn *h, uint64_t version)
{
    char                     tag[TAG_BYTES];
    const struct http_header etag = {STR("ETag"), write_tag(version, tag)};
    render(&h->text, STR("\n"));
    http_reply(c, h,
               &(struct http_said){.status      = 200,
                                   .type        = HTTP_JSON,
                                   .body        = buf_str(&h->text),
                                   .extra       = &etag,
                                   .extra_count = version != 0});
    return ERR_OK;
}

static void
reply_changed(struct conn *c, struct http_conn *h, bool is_removal, bool is_changed,
              uint64_t version)
{
    buf_reset(&h->text);
    buf_sayf(&h->text, "{\"%s\":%s}", is_removal ? "removed" : "changed",
             is_changed ? "true" : "false");
    reply_json(c, h, is_removal ? 0 : version);
}

/* A valid kind or name has no character that needs percent-encoding. */
static struct section_change
read_path(const struct http_ask *ask)
{
    size_t slash = str_index(ask->param, '/');
    return (struct section_change){.kind = str_cut(ask->param, 0, slash),
                                   .name = str_cut(ask->param, slash + 1, ask->param.n)};
}

enum err
http_section_kinds(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    buf_reset(&h->text);
    server_list_section_kinds(&h->text);
    return reply_json(c, h, 0);
}

enum err
http_sections(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    buf_reset(&h->text);
    server_list_sections(conn_server(c), &h->text);
    return reply_json(c, h, 0);
}

enum err
http_section(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct section_change path = read_path(ask);
    buf_reset(&h->text);
    if (server_show_section(conn_server(c), path.kind, path.name, &h->text))
        return reply_json(c, h, server_section_version(conn_server(c), path.kind, path.name));
    http_reply_problem(c, h, 404, "not_found", SECTION_MISSING_TEXT);
    return ERR_OK;
}

/* A proxy that compresses answers makes their tags weak, so the form of a tag is ignored. */
static bool
names_version(struct str tags, uint64_t version)
{
    char tag[TAG_BYTES];
    return version != 0 && (str_eq(tags, STR("*")) ||
                            str_holds(tags, str_cut(write_tag(version, tag), 1, TAG_BYTES - 2)));
}

static bool
meets_conditions(const struct http_headers *headers, uint64_t version)
{
    struct str tags;
    if (http_header_find(headers, STR("If-Match"), &tags) && !names_version(tags, version))
        return false;
    return !http_header_find(headers, STR("If-None-Match"), &tags) || !names_version(tags, version);
}

static void
reply_refusal(struct conn *c, struct http_conn *h, enum section_answer answer,
              const struct section_change *change)
{
    static const struct http_problem refusals[] = {
        [SECTION_UNSUPPORTED]  = {501, .code = "unsupported"},
        [SECTION_NOT_SHARING]  = {403, .code = "not_sharing"},
        [SECTION_NOT_READY]    = {503, .code = "not_ready"},
        [SECTION_OLDER_BROKER] = {409, .code = "older_broker"},
        [SECTION_MISSING]      = {404, .code = "not_found"},
        [SECTION_WRONG]        = {400, .code = "bad_section"},
        [SECTION_TOO_MANY]     = {507, .code = "too_many"},
    };
    struct http_problem p      = refusals[answer];
    struct buf          detail = {0}, object = {0};
    render(&detail, buf_str(&change->problem));
    render(&detail, STR("\0"));
    p.detail = (const char *)buf_str(&detail).p;
    http_problem_text(c, &h->as, &object, &p, (struct mark){0});
    buf_reset(&h->text);
    if (change->option.n > 0) {
        buf_sayf(&h->text, "{\"option\":\"%.*s\",", STR_ARG(change->option));
        buf_consume(&object, 1);
    }
    render(&h->text, buf_str(&object));
    buf_fini(&detail);
    buf_fini(&object);
    http_reply(
        c, h,
        &(struct http_said){.status = p.status, .type = HTTP_PROBLEM, .body = buf_str(&h->text)});
}

static enum err
carry_out(struct conn *c, struct http_conn *h, const struct http_ask *ask, bool is_dry,
          struct section_change *change)
{
    uint64_t version           = server_section_version(conn_server(c), change->kind, change->name);
    enum section_answer answer = server_admit_section_change(c, &change->problem);
    if (answer == SECTION_WAITS)
        return ERR_BUSY;
    if (answer == SECTION_ACCEPTED && !meets_conditions(&ask->request->headers, version)) {
        http_reply_problem(
            c, h, 412, "other_version",
            "somebody else has added, changed or removed the section: read it again");
        return ERR_OK;
    }
    if (answer == SECTION_ACCEPTED)
        answer = server_check_section_change(conn_server(c), change);
    if (answer == SECTION_ACCEPTED && !is_dry)
        return server_change_section(c, change, HTTP_REF_CALL);
    if (answer == SECTION_ACCEPTED || answer == SECTION_UNCHANGED)
        reply_changed(c, h, change->is_removal, answer == SECTION_ACCEPTED, version);
    else
        reply_refusal(c, h, answer, change);
    return ERR_OK;
}

static void
reply_failure(struct conn *c, struct http_conn *h, enum err e)
{
    const struct http_problem p = http_publish_problem(c, e);
    http_reply_problem_with(c, h, &p, NULL);
}

static const struct solo_call change_call, removal_call;

#define USAGE "the only parameter is dry-run=1; options belong into the body"

enum { DRY_RUN };
static const struct http_param rows[] = {
    [DRY_RUN] = HTTP_PARAM("dry-run", SWITCH, "only check the change", .wrong = USAGE),
    HTTP_PARAM("access_token", RAW, NULL),
};
const struct http_params http_section_change_params = {HTTP_ROWS(rows), .unknown = USAGE,
                                                       .repeated = USAGE};

enum err
http_section_change(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct section_change change = read_path(ask);
    change.body                  = ask->body;
    change.is_removal            = ask->request->method == METHOD_DELETE;
    h->as.unread &= change.is_removal;
    if (conn_is_anonymous(c)) { /* even at an open broker, since a hook sends requests */
        http_reply_problem(c, h, 401, "login_required",
                           "log in as an administrator to change a section, or use 'hearsay "
                           "section --data DIR' on the broker's machine");
        return ERR_OK;
    }
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_section_change_params, &a))
        return ERR_OK;
    h->call    = change.is_removal ? &removal_call : &change_call;
    enum err e = carry_out(c, h, ask, a.value[DRY_RUN].number, &change);
    buf_fini(&change.record);
    buf_fini(&change.problem);
    if (e == ERR_BUSY)
        h->busy = false; /* the same request is handled again */
    else if (e != ERR_OK)
        reply_failure(c, h, e);
    return e == ERR_BUSY ? e : ERR_OK;
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    uint64_t version = server_end_section_change(c, o);
    if (o->err == ERR_OK)
        reply_changed(c, h, h->call == &removal_call, true, version);
    else
        reply_failure(c, h, o->err);
}

static const struct solo_call change_call  = {.answer = on_stored};
static const struct solo_call removal_call = {.answer = on_stored};
