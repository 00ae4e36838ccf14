/* http_groups.c - the handlers of /groups.
 *
 * front/group_request.h validates and applies the requests; this file reads them from the query or
 * a form, and writes the answers.  A result is answered once it is on disk, and a change to a group
 * once the other brokers know it, too.
 *
 * Only a definition may also be a JSON object.  The other calls ignore such a body: a worker that
 * sends {"limit":10} has always got one message, and may not look for more. */
#include "front/http/http.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/http_url.h"
#include "codec/json.h"
#include "core/groups/groups_jobs.h"
#include "front/access.h"
#include "front/group_report.h"
#include "front/group_request.h"
#include "front/http/http_form.h"
#include "front/http/http_retry.h"
#include "front/http/jobs/jobs.h"
#include "front/render.h"

enum {
    TAKE_BYTES = PAGE_BYTES_MAX - (3 << 19), /* an answer of this size is full */
    READ_MS    = 200,
};

/* The state of a request that is not answered yet. */
struct http_group {
    struct buf               body; /* the body of the answer */
    uint32_t                 count;
    struct large_body_insert large;
    bool                     is_take;
    uint64_t                 changed; /* the id of the group that the request changes, or 0 */
    struct group_settlement  settlement;
};

enum err
http_refuse_group_call(struct conn *c, struct http_conn *h, const struct group_refusal *w)
{
    if (w->status == 403 && (!(conn_is_viewer(c) || w->is_specific) || conn_is_anonymous(c))) {
        struct http_problem denied = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
        http_reply_problem_with(c, h, &denied, NULL);
        return ERR_OK;
    }
    buf_reset(&h->text);
    http_problem_text(c, &h->as, &h->text, &(struct http_problem){w->status, w->code, w->why},
                      (struct mark){0});
    if (w->is_removed) {
        h->text.n -= strlen("}\n");
        render(&h->text, STR(",\"removed\":true}\n"));
    }
    http_reply(
        c, h,
        &(struct http_said){.status = w->status, .type = HTTP_PROBLEM, .body = buf_str(&h->text)});
    return ERR_OK;
}

/* ---- parameters ---- */

/* JSON sockets have the same parameters, so group_request.h checks the values. */
enum { ID = GROUP_PARAMETERS, LEASES, HOLD };
static const struct http_param rows[] = {
    [GROUP_TOPIC] = HTTP_PARAM("topic", FILTER,
                               "up to 15 filters; a new group needs one, and they cannot change",
                               .is_list = true, .schema = "string|string[]"),
    [GROUP_START] = HTTP_PARAM(
        "start", TEXT, "where the group begins: latest, earliest, a duration ago, or a time"),
    [GROUP_LEASE] = HTTP_PARAM(
        "lease", TEXT, "how long a worker has to finish a message; a group's default is 30s"),
    [GROUP_RETRY] = HTTP_PARAM("retry", TEXT, "the delay before the second attempt; 1s by default"),
    [GROUP_ATTEMPTS] = HTTP_PARAM("attempts", TEXT,
                                  "attempts before a message becomes a dead letter; 10 by default",
                                  .schema = "integer"),
    [GROUP_MAX_DELIVER] =
        HTTP_PARAM("max-deliver", TEXT, "another name for attempts", .schema = "integer"),
    [GROUP_IN_FLIGHT] = HTTP_PARAM(
        "in_flight", TEXT, "the most messages that may be leased at once", .schema = "integer"),
    [GROUP_PER_WORKER] =
        HTTP_PARAM("per_worker", TEXT,
                   "the most messages that may be leased to one connection; 0 means no limit",
                   .schema = "integer"),
    [GROUP_ALARM_DEAD] =
        HTTP_PARAM("alarm_dead", TEXT, "with 1, dead letters raise an alarm", .schema = "0..1"),
    [GROUP_ALARM_AFTER] =
        HTTP_PARAM("alarm_after", TEXT, "raise an alarm when a message has waited this long"),
    [GROUP_ORDERED_BY] = HTTP_PARAM("ordered_by", TEXT,
                                    "keep messages in order if their topics are equal in this many "
                                    "leading levels; it cannot change",
                                    .schema = "integer"),
    [GROUP_LIMIT] =
        HTTP_PARAM("limit", TEXT, "the most messages; 1 by default", .schema = "integer"),
    [GROUP_WAIT] =
        HTTP_PARAM("wait", TEXT, "seconds to wait for a message; 30 by default", .schema = "0..60"),
    [GROUP_DELAY] =
        HTTP_PARAM("delay", TEXT, "the duration before the messages are handed out again"),
    [GROUP_ATTEMPT] = HTTP_PARAM("attempt", TEXT,
                                 "the attempt that take returned; a weaker check than lease_token",
                                 .schema = "integer"),
    [GROUP_LEASE_TOKEN] =
        HTTP_PARAM("lease_token", TEXT,
                   "the token that take returned; it keeps a late call from ending a later lease"),
    [GROUP_REASON] = HTTP_PARAM("reason", RAW, "why it failed; a dead letter keeps 500 bytes"),
    [GROUP_FINAL] =
        HTTP_PARAM("final", TEXT, "1 makes the messages dead letters at once", .schema = "0..1"),
    [GROUP_GRACE] = HTTP_PARAM(
        "grace", TEXT, "with `hold`, how long the leases last after the connection has closed"),
    [GROUP_OWN_ADDRESS] = HTTP_PARAM("own_address", TEXT,
                                     "the worker's IP:PORT; if the connection comes from there, no "
                                     "proxy is in between, and `grace` is ignored"),
    [GROUP_WORKER] = HTTP_PARAM("worker", RAW, "the name under which operators see this worker"),
    [ID] = HTTP_PARAM("id", TEXT, "the ids of the messages, separated by commas", .is_list = true),
    [LEASES] =
        HTTP_PARAM("leases", TEXT, "up to 1000 messages as ID:TOKEN, each with a result of its own",
                   .is_list = true),
    [HOLD] = HTTP_PARAM("hold", RAW, "give the messages to others when this connection ends",
                        .schema = "0..1"),
};
const struct http_params http_group_call_params = {
    HTTP_ROWS(rows), .form = FORM_GUESSED, .bad_escape = {400, "bad_parameter", HTTP_BAD_ESCAPE}};

/* Returns the value that the request has for a setting so far, under any of its names. */
static struct str
find_setting(const struct group_request *a, enum group_parameter p)
{
    if (p != GROUP_ATTEMPTS && p != GROUP_MAX_DELIVER)
        return a->given[p];
    return a->given[a->given[GROUP_ATTEMPTS].p ? GROUP_ATTEMPTS : GROUP_MAX_DELIVER];
}

/* Adds the filters of the member "topics", unless the request has a topic.  Returns true if the
 * member is a list of strings and counts. */
static bool
read_json_filters(const struct json_members *members, uint8_t *room, struct group_request *a)
{
    const struct json_value *list = json_given(members, STR("topics"));
    struct json_value        one;
    if (!list || list->kind != JSON_KIND_ARRAY || a->given[GROUP_TOPIC].p)
        return false;
    for (struct str rest = json_items(list), text; json_items_next(&rest, &one);
         room += one.raw.n) {
        if (!json_text(&one, room, &text)) {
            a->filter_count = 0;
            return false;
        }
        group_request_add_filter(a, text);
    }
    return true;
}

/* Adds the settings in a body that is a JSON object, unless the query has them, too.  It skips a
 * value that would be refused, because programs for 0.3.0 send such values and expect success.
 * `room` has body.n bytes.  Returns true if the body has settings, and all of it counts. */
static bool
read_json_settings(const struct server *s, struct str body, uint8_t *room, struct group_request *a)
{
    struct json_members members;
    const char         *why;
    uint32_t            used = 0, nulls = 0;
    if (json_parse(body, &members, &why) != ERR_OK)
        return false;
    for (enum group_parameter p = GROUP_TOPIC; p <= GROUP_ORDERED_BY; p++) {
        const struct json_value *value = json_given(&members, str_of(group_parameter_name[p]));
        if (!value)
            continue;
        struct str text = value->raw, earlier = find_setting(a, p);
        bool       flag;
        if (value->kind != JSON_KIND_NUMBER &&
            !(p == GROUP_ALARM_DEAD && json_bool(value, &flag)) && !json_text(value, room, &text))
            continue;
        room += value->raw.n;
        if (earlier.p) {
            used += str_eq(earlier, text);
        } else if (group_request_accepts(s, a->name, p, text)) {
            a->given[p] = text;
            used++;
        }
    }
    used += read_json_filters(&members, room, a);
    for (uint32_t i = 0; i < members.count; i++)
        nulls += members.at[i].value.kind == JSON_KIND_NULL;
    return used > 0 && used + nulls == members.count;
}

/* Libraries encode a list either as "id=A%2CB" or as "id=A&id=B". */
static struct str
join_values(const struct http_value *first, struct arena *arena)
{
    size_t bytes = 0;
    if (!first->next)
        return first->text;
    HTTP_VALUES_EACH (v, first)
        bytes += v->text.n + 1;
    uint8_t *joined = arena_take(arena, bytes), *end = joined;
    HTTP_VALUES_EACH (v, first) {
        str_copy(&end, v->text);
        *end++ = ',';
    }
    return (struct str){joined, bytes};
}

/* A failure has to count even if its reason is "100% full", without an escape. */
static void
decode_if_valid(struct str *text, struct arena *arena)
{
    struct str decoded;
    if (text->n > 0 && http_form_decode(*text, arena_take(arena, text->n), &decoded) == ERR_OK)
        *text = decoded;
}

static void
fill_group_request(struct http_conn *h, const struct http_arguments *given, bool is_definition,
                   struct group_request *a)
{
    const struct str body = given->ask->body;
    for (int i = 0; i < GROUP_PARAMETERS; i++)
        a->given[i] = given->value[i].text;
    decode_if_valid(&a->given[GROUP_REASON], given->ask->arena);
    decode_if_valid(&a->given[GROUP_WORKER], given->ask->arena);
    /* As with the other parameters, a topic in the URL overrules one in the form. */
    const struct http_value *topic = &given->value[GROUP_TOPIC];
    bool is_overruled              = topic->is_in[0] && topic->is_in[1] && !topic->next->next;
    HTTP_VALUES_EACH (more, is_overruled ? NULL : topic->next)
        group_request_add_filter(a, more->text);
    a->ids    = join_values(&given->value[ID], given->ask->arena);
    a->leases = join_values(&given->value[LEASES], given->ask->arena);
    if (is_definition && h->as.unread)
        h->as.unread = !read_json_settings(conn_server(given->conn), body,
                                           arena_take(given->ask->arena, body.n), a);
}

/* Release 0.4.0 read only the first topic of a definition, so its workers may name further ones
 * that their group has never had.  Nothing tells such a group from a newer one with one filter. */
static void
ignore_further_topics(const struct conn *c, struct http_conn *h, struct group_request *a)
{
    const struct group *g     = groups_find(server_groups(conn_server(c)), a->name);
    const struct str    first = a->given[GROUP_TOPIC];
    if (!g || !first.p || !str_eq(first, group_filter(g)))
        return;
    for (uint32_t i = 0; i < a->filter_count; i++)
        h->as.ignores_topics |= !str_eq(a->filters[i], first);
    a->filter_count = 0;
}

/* ---- answers ---- */

static const struct solo_call group_call;

static struct http_group *
begin_group_call(struct http_conn *h)
{
    struct http_group *call = mem_new(sizeof *call);
    buf_init(&call->body, 0);
    h->call         = &group_call;
    return h->group = call;
}

static void
free_call(struct http_conn *h)
{
    if (!h->group)
        return;
    blob_drop(h->group->large.body.blob);
    buf_fini(&h->group->body);
    group_settlement_fini(&h->group->settlement);
    mem_free(h->group);
    h->group = NULL;
}

static void
reply_group_call(struct conn *c, struct http_conn *h)
{
    struct http_group *call = h->group;
    struct buf         body = call->body;
    struct http_said   said = {.status = 200, .type = HTTP_JSON, .longer = call->large};
    said.body               = buf_str(&body);
    h->group                = NULL;
    http_reply(c, h, &said);
    group_settlement_fini(&call->settlement);
    mem_free(call);
    blob_drop(said.longer.body.blob);
    buf_fini(&body);
}

/* Keeps the request, which is handled again when the server resumes the connection. */
static enum err
retry_later(struct http_conn *h)
{
    h->busy = false;
    return ERR_BUSY;
}

/* ---- showing groups ---- */

static void
on_workers_found(struct conn *c, const struct group_answers *answers)
{
    struct http_conn *h = conn_state(c);
    group_request_render_workers(answers->workers, &h->group->body);
    render(&h->group->body, STR("}\n"));
    reply_group_call(c, h);
}

enum err
http_groups(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    size_t      at  = 0;
    bool        any = false;
    struct buf *out = &h->text;
    (void)ask;
    if (!server_group_is_known(c, STR("")))
        return retry_later(h);
    buf_reset(out);
    render(out, STR("{\"groups\":["));
    for (const struct group *g; (g = groups_next(server_groups(conn_server(c)), &at));) {
        if (!group_request_may_read(c, g))
            continue;
        render(out, any ? STR(",{") : STR("{"));
        group_request_render_group(c, g, out);
        render(out, STR("}"));
        any = true;
    }
    render(out, STR("]}\n"));
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

static void
on_rates_told(struct conn *c, const struct group_answers *answers)
{
    struct http_conn *h = conn_state(c);
    group_report_rates(answers->text, server_wall(conn_server(c)), &h->group->body);
    if (answers->is_partial)
        render(&h->group->body, STR(",\"partial\":true"));
    render(&h->group->body, STR("}\n"));
    reply_group_call(c, h);
}

/* Handles GET /groups/NAME, and the paths /jobs, /jobs/ID and /rates below it. */
enum err
http_group(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (!server_group_is_known(c, STR("")))
        return retry_later(h);
    struct group_refusal refusal;
    struct str           part = ask->param, name = str_take_until(&part, '/');
    bool is_list = str_eq(part, STR("jobs")), is_job = str_starts(part, STR("jobs/"));
    bool is_rates         = str_eq(part, STR("rates"));
    const struct group *g = group_request_find(c, is_list || is_job || is_rates ? name : ask->param,
                                               GROUP_TO_SHOW, &refusal);
    if (!g)
        return http_refuse_group_call(c, h, &refusal);
    if (is_list)
        return http_list_jobs(c, h, ask, g);
    if (is_job)
        return http_show_job(c, h, str_cut(part, strlen("jobs/"), part.n), g);
    struct buf *out = &begin_group_call(h)->body;
    render(out, STR("{"));
    if (is_rates) {
        server_ask_about_jobs(c, g, STR(GROUP_ASK_RATES), on_rates_told);
        return ERR_OK;
    }
    group_request_render_group(c, g, out);
    server_find_workers(c, g, on_workers_found);
    return ERR_OK;
}

/* ---- answers that wait for the disk ---- */

static void
reply_failure(struct conn *c, struct http_conn *h, enum err e)
{
    struct http_problem p = http_publish_problem(c, e);
    http_reply_problem(c, h, p.status, p.code, p.detail);
}

static void
on_change_spread(struct conn *c, const struct group_answers *answers)
{
    (void)answers;
    reply_group_call(c, conn_state(c));
}

/* `record` is NULL if there was nothing to write. */
static void
confirm_write(struct conn *c, struct http_conn *h, const struct mark *record)
{
    if (h->group->changed != 0)
        server_spread_change(c, h->group->changed, record, on_change_spread);
    else
        reply_group_call(c, h);
}

/* Continues a request whose write returned `e`.  After OK, on_stored() sends the prepared
 * answer later.  After NOTFOUND there was nothing to write.  Returns
 * BUSY if the request has to be handled again, and otherwise OK. */
static enum err
wait_for_disk(struct conn *c, struct http_conn *h, enum err e)
{
    if (e == ERR_BUSY)
        return retry_later(h);
    if (e == ERR_NOTFOUND)
        confirm_write(c, h, NULL);
    else if (e != ERR_OK)
        reply_failure(c, h, e);
    return ERR_OK;
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    if (o->err == ERR_OK)
        confirm_write(c, h, &o->mark);
    else
        reply_failure(c, h, o->err);
}

/* ---- creating, changing and removing a group ---- */

static enum err
change_group(struct conn *c, struct http_conn *h, struct str verb, const struct group_request *ask)
{
    struct group_refusal refusal;
    struct http_group   *call = begin_group_call(h);
    call->changed             = hash64(ask->name);
    render(&call->body, STR("{"));
    enum err e = group_request_change(c, verb, ask, &call->body, &refusal, HTTP_REF_CALL);
    if (h->as.ignores_topics)
        render_string(&call->body, "only_topic", ask->given[GROUP_TOPIC]);
    render(&call->body, STR("}\n"));
    return e == ERR_INVALID ? http_refuse_group_call(c, h, &refusal) : wait_for_disk(c, h, e);
}

enum err
http_group_remove(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (!server_group_is_known(c, STR("")))
        return retry_later(h);
    struct group_refusal refusal;
    const struct group  *g = group_request_find(c, ask->param, GROUP_TO_REMOVE, &refusal);
    if (!g)
        return http_refuse_group_call(c, h, &refusal);
    if (!server_may_group(conn_server(c))) {
        http_reply_problem(c, h, 409, "older_broker", GROUP_OLDER_BROKER);
        return ERR_OK;
    }
    const struct group_definition made = {.name    = group_name(g),
                                          .filter  = group_filter(g),
                                          .options = *group_options_of(g),
                                          .ends    = true};
    render(&begin_group_call(h)->body, STR("{\"removed\":true}\n"));
    h->group->changed = group_id(g);
    return wait_for_disk(c, h, server_define_group(c, &made, HTTP_REF_CALL));
}

/* ---- taking messages ---- */

static void
end_take(struct conn *c, struct http_conn *h)
{
    struct http_group *call = h->group;
    http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
    conn_hold(c, 0);
    if (call->count > 0) {
        render(&call->body, STR("]}\n"));
        reply_group_call(c, h);
        return;
    }
    http_reply(c, h, &(struct http_said){.status = 204});
}

static bool
on_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt)
{
    struct http_conn  *h    = conn_state(c);
    struct http_group *call = h->group;
    (void)group;
    if (!e) {
        end_take(c, h);
        return false;
    }
    render(&call->body, call->count++ > 0 ? STR(",") : STR("{\"messages\":["));
    if (entry_is_large(e)) {
        render_message_around(&call->body, e, STR(""), &call->large.at);
        call->large.body = (struct large_body){e->body, e->blob, "body", .mark = e->mark};
        blob_keep(e->blob);
    } else {
        render_message(&call->body, e, STR(""));
    }
    call->body.n--; /* reopen the object to add a member */
    group_request_render_lease(c, group, e->mark, attempt, &call->body);
    render(&call->body, STR("}"));
    conn_hold(c, call->body.n);
    return !call->large.body.blob && call->body.n < TAKE_BYTES &&
           call->body.n < conn_answer_room(c);
}

static enum err
take_messages(struct conn *c, struct http_conn *h, bool is_bound, const struct group_request *a,
              struct group *g)
{
    struct group_refusal refusal;
    struct group_take    wanted;
    if (!group_request_read_take(a, &wanted, &refusal))
        return http_refuse_group_call(c, h, &refusal);
    begin_group_call(h)->is_take = true;
    http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), wanted.wait_ms));
    server_group_wait(c, g, wanted.limit, is_bound, on_given);
    server_group_set_grace(c, wanted.grace_ms, a->given[GROUP_OWN_ADDRESS]);
    server_group_name_worker(c, a->given[GROUP_WORKER]);
    return ERR_OK;
}

static void
on_deadline(struct conn *c, struct http_conn *h)
{
    if (!h->group->is_take)
        return;
    if (server_group_leave(c, 0))
        end_take(c, h);
    else /* its messages are still being read, and may turn out to be removed */
        http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), READ_MS));
}

static void
on_ousted(struct conn *c, struct http_conn *h)
{
    (conn_has_ended(c) ? http_call_abort : on_deadline)(c, h);
}

static const struct solo_call group_call = {
    .answer = on_stored, .deadline = on_deadline, .ousted = on_ousted, .close = free_call};

/* ---- settling messages ---- */

static void
render_settlement(struct http_group *call)
{
    render(&call->body, STR("{"));
    group_settlement_render(&call->settlement, &call->body);
    render(&call->body, STR("}\n"));
}

static void
on_result_forwarded(struct conn *c, const struct group_answers *answers)
{
    struct http_conn    *h = conn_state(c);
    struct group_refusal refusal;
    enum err             e = group_settlement_merge(&h->group->settlement, answers, &refusal);
    if (e == ERR_REFUSED) {
        http_refuse_group_call(c, h, &refusal);
    } else if (e == ERR_OK) {
        render_settlement(h->group);
        reply_group_call(c, h);
    }
}

static enum err
settle_messages(struct conn *c, struct http_conn *h, const struct group_request *a, struct group *g,
                struct str verb)
{
    struct group_refusal refusal;
    if (!server_group_has_room(c))
        return retry_later(h);
    struct http_group *call = begin_group_call(h);
    if (!group_request_read_settlement(c, g, verb, a, &call->settlement, &refusal))
        return http_refuse_group_call(c, h, &refusal);
    if (!group_settlement_apply(c, g, &call->settlement)) {
        group_settlement_forward(c, g, &call->settlement, on_result_forwarded);
        return ERR_OK;
    }
    render_settlement(call);
    return wait_for_disk(c, h, server_group_write(c, g, HTTP_REF_CALL));
}

/* Handles POST /groups/NAME, which defines a group, and POST /groups/NAME/VERB. */
enum err
http_group_call(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct group_request a = {0};
    struct group_refusal refusal;
    size_t               end = str_index(ask->param, '/');
    a.name                   = str_cut(ask->param, 0, end);
    struct str verb          = str_cut(ask->param, end + 1, ask->param.n);
    if (ask->body.n > HTTP_FORM_BYTES_MAX) { /* a million ids would block the loop */
        http_reply_problem(c, h, 413, "body_too_large",
                           "the body is longer than 272 KiB: name fewer messages at a time");
        return ERR_OK;
    }
    struct http_arguments given;
    h->as.unread = http_form_of(ask).n < ask->body.n;
    if (!http_params_read(c, ask, &http_group_call_params, &given))
        return ERR_OK;
    fill_group_request(h, &given, end == ask->param.n, &a);
    if (h->as.unread && !a.ids.p && !a.leases.p &&
        (group_request_is_settle_verb(verb) || http_is_job_verb(verb))) {
        http_reply_problem(
            c, h, 400, "bad_parameter",
            "id is missing, and a body that is not a form is ignored: put id into the URL");
        return ERR_OK;
    }
    if (!server_group_is_known(c, str_eq(verb, STR("take")) ? a.name : STR("")))
        return retry_later(h);
    if (end == ask->param.n)
        ignore_further_topics(c, h, &a);
    if (end == ask->param.n || group_request_is_change_verb(verb))
        return change_group(c, h, verb, &a);
    if (http_is_job_verb(verb))
        return http_change_jobs(c, h, verb, &a);
    bool discards = str_eq(verb, STR("discard-dead"));
    if (discards && (a.ids.p || h->as.unread)) {
        http_refuse_parameter(
            c, "discard-dead discards all dead letters, and takes no id or body: for "
               "chosen ones, use the call discard");
        return ERR_OK;
    }
    if (discards || str_eq(verb, STR("retry-dead"))) {
        enum err e = http_retry_begin(c, h, a.name, discards, &refusal);
        return e == ERR_BUSY ? retry_later(h)
               : e == ERR_OK ? e
                             : http_refuse_group_call(c, h, &refusal);
    }
    struct group *g = group_request_find(c, a.name, GROUP_TO_WORK, &refusal);
    if (!g)
        return http_refuse_group_call(c, h, &refusal);
    if (str_eq(verb, STR("take")))
        return take_messages(c, h, str_eq(given.value[HOLD].text, STR("1")), &a, g);
    if (group_request_is_settle_verb(verb))
        return settle_messages(c, h, &a, g, verb);
    http_reply_problem(
        c, h, 404, "not_found",
        "a group knows the calls take, done, fail, later, extend, pause, resume, rewind, "
        "preview-rewind, cancel, retry, discard, retry-dead and discard-dead");
    return ERR_OK;
}
