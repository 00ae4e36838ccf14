/* http_delayed.c - GET /delayed/{filter} lists the delayed messages that wait, and DELETE
 * /delayed/{id} cancels one.  GET /move/delayed lists all of them with their bodies.
 *
 * The list is sorted by due time and id.  A page that is not the last has "next", the due time and
 * id of the following message, which the client passes as ?from=. */
#include "front/http/http_removal.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/types_text.h"
#include "front/access.h"
#include "front/move.h"
#include "front/render.h"

#include <stdlib.h>

enum { PAGE_MESSAGES = 1000, SELECTED_MAX = 2 * PAGE_MESSAGES };

static bool
is_before(const struct delayed_message *a, const struct delayed_message *b)
{
    if (a->due.ms != b->due.ms)
        return a->due.ms < b->due.ms;
    return a->id.stream != b->id.stream ? a->id.stream < b->id.stream : a->id.seq < b->id.seq;
}

static int
compare_messages(const void *a, const void *b)
{
    const struct delayed_message *const *x = a, *const *y = b;
    return is_before(*y, *x) - is_before(*x, *y);
}

/* Selects the messages of the page and at least one more, if there is one, in their order.  Sorting
 * all 100,000 messages would hold up the loop, so the later half of a full array is dropped.  An
 * empty filter selects all topics. */
static size_t
select_page(const struct conn *c, struct str filter, const struct delayed_message *from,
            const struct delayed_message *selected[SELECTED_MAX])
{
    const struct delayed_message *m, *last = NULL;
    size_t                        count = 0;
    for (size_t at = 0; (m = server_next_delayed(conn_server(c), &at));) {
        if (is_before(m, from) || (last && is_before(last, m)) ||
            (filter.n > 0 && !filter_match(filter, m->topic)) ||
            !(conn_may_read(c, m->topic) || conn_owns_delayed(c, m)))
            continue;
        selected[count++] = m;
        if (count < SELECTED_MAX)
            continue;
        qsort(selected, count, sizeof(void *), compare_messages);
        count = PAGE_MESSAGES + 1;
        last  = selected[PAGE_MESSAGES];
    }
    qsort(selected, count, sizeof(void *), compare_messages);
    return count;
}

enum { FROM };
static const struct http_param rows[] = {
    [FROM] = HTTP_PARAM("from", TEXT, HTTP_FROM_HELP),
};
const struct http_params http_delayed_params = {HTTP_ROWS(rows)};

static bool
read_from(struct str value, struct delayed_message *from)
{
    uint64_t due_ms;
    *from = (struct delayed_message){.due = {INT64_MIN}};
    if (!value.p)
        return true;
    size_t dot = str_index(value, '.');
    if (!str_to_u64(str_cut(value, 0, dot), &due_ms))
        return false;
    from->due.ms = (int64_t)due_ms;
    return mark_parse(str_cut(value, dot + 1, value.n), &from->id);
}

static void
render_delayed(struct buf *out, const struct delayed_message *m)
{
    char id[MARK_TEXT_BYTES], due[WALL_TEXT_BYTES], accepted[WALL_TEXT_BYTES];
    mark_text(m->id, id);
    wall_text(m->due, due);
    wall_text(m->accepted, accepted);
    buf_sayf(out, "{\"id\":\"%s\",\"topic\":", id);
    render_text(out, m->topic);
    buf_sayf(out, ",\"time\":\"%s\",\"due\":\"%s\",\"bytes\":%zu}", accepted, due, m->body_bytes);
}

static void
render_next(struct buf *out, const struct delayed_message *m)
{
    char id[MARK_TEXT_BYTES];
    mark_text(m->id, id);
    buf_sayf(out, ",\"next\":\"%llu.%s\"", (unsigned long long)m->due.ms, id);
}

enum err
http_delayed(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_delayed_params, &a))
        return ERR_OK;
    const struct delayed_message *selected[SELECTED_MAX];
    struct delayed_message        from;
    uint8_t                       room[HTTP_HEAD_BYTES_MAX];
    struct str                    filter;
    struct buf                   *out = &h->text;
    struct http_problem           p   = http_read_filter(ask->param, room, &filter);
    if (p.status == 0 && !conn_may_subscribe(c, filter) && !conn_may_publish_some(c, filter))
        p = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
    if (p.status == 0 && !read_from(a.value[FROM].text, &from))
        p = (struct http_problem){400, "bad_parameter",
                                  "from must be the `next` of the page before"};
    if (p.status != 0) {
        http_reply_problem_with(c, h, &p, NULL);
        return ERR_OK;
    }
    size_t count = select_page(c, filter, &from, selected);
    buf_reset(out);
    render(out, STR("{\"delayed\":["));
    for (size_t i = 0; i < count && i < PAGE_MESSAGES; i++) {
        render(out, i > 0 ? STR(",") : STR(""));
        render_delayed(out, selected[i]);
    }
    render(out, STR("]"));
    if (count > PAGE_MESSAGES)
        render_next(out, selected[PAGE_MESSAGES]);
    render(out, STR("}\n"));
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

/* ---- GET /move/delayed ---- */

struct export_call {
    struct buf messages, next; /* parts of the answer */
};

static void
free_export(struct http_conn *h)
{
    struct export_call *call = h->call_state;
    buf_fini(&call->messages);
    buf_fini(&call->next);
    mem_free(call);
}

static void
reply_not_exported(struct conn *c)
{
    http_reply_problem(
        c, conn_state(c), 503, "not_ready",
        "the delayed messages cannot be read now, perhaps because another copy reads "
        "them: try again");
}

static void
on_exported(struct conn *c, const struct entry *e, struct wall due, struct str sender)
{
    struct http_conn   *h    = conn_state(c);
    struct export_call *call = h->call_state;
    if (e) {
        render(&call->messages, call->messages.n > 0 ? STR(",") : STR(""));
        render_message_without_stamp(&call->messages, e);
        call->messages.n--; /* reopen the object to add a member */
        render_time(&call->messages, "due", due);
        if (sender.n > 0)
            render_string(&call->messages, "delayed_by", sender);
        render(&call->messages, STR("}"));
    } else if (due.ms == 0) {
        reply_not_exported(c);
    } else {
        buf_reset(&h->text);
        buf_sayf(&h->text, "{\"delayed\":[%.*s]%.*s}\n", STR_ARG(buf_str(&call->messages)),
                 STR_ARG(buf_str(&call->next)));
        http_reply_json(c, h, buf_str(&h->text));
    }
}

enum err
http_move_delayed(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    enum { EXPORTED_BYTES = 1 << 20 };
    static const struct solo_call solo = {.ousted = http_call_abort, .close = free_export};
    const struct delayed_message *selected[SELECTED_MAX];
    struct delayed_message        from;
    struct http_arguments         a;
    if (!http_params_read(c, ask, &http_delayed_params, &a))
        return ERR_OK;
    if (!read_from(a.value[FROM].text, &from)) {
        http_refuse_parameter(c, "from must be the `next` of the page before");
        return ERR_OK;
    }
    const size_t found = select_page(c, STR(""), &from, selected);
    size_t       count = 0;
    for (size_t bytes = 0; count < found && count < PAGE_MESSAGES && bytes < EXPORTED_BYTES;
         count++)
        bytes += selected[count]->body_bytes;
    struct export_call *call = mem_new(sizeof *call);
    h->call                  = &solo;
    h->call_state            = call;
    if (count < found)
        render_next(&call->next, selected[count]);
    if (count == 0)
        on_exported(c, NULL, server_wall(conn_server(c)), STR(""));
    else if (!server_export_delayed(c, selected, count, on_exported))
        reply_not_exported(c);
    return ERR_OK;
}

/* ---- DELETE /delayed/{id} ---- */

static void
reply_to_cancel(struct conn *c, struct http_conn *h, enum err err)
{
    if (err == ERR_OK) {
        http_reply_json(c, h, STR("{\"cancelled\":true}\n"));
    } else if (err == ERR_NOTFOUND) {
        http_reply_problem(c, h, 404, "not_found",
                           "no delayed message with this id waits: 'hearsay delayed' lists them");
    } else if (err == ERR_DENIED) {
        http_reply_problem(c, h, 403, "forbidden",
                           "only its sender or an administrator may cancel a delayed message: log "
                           "in as one of them");
    } else if (err == ERR_STALE) {
        http_reply_problem(
            c, h, 409, "too_late",
            "this message is being published: cancel a message at least a second before it is due");
    } else {
        const struct http_problem p = http_publish_problem(c, err);
        http_reply_problem_with(c, h, &p, NULL);
    }
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    reply_to_cancel(c, h, o->err);
}

static const struct solo_call cancel_call = {.answer = on_stored};

enum err
http_cancel(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct mark id;
    if (!mark_parse(ask->param, &id) || ask->request->query.n > 0) {
        http_reply_problem(c, h, 400, "bad_request",
                           "give the id from the message's receipt and no parameters, as in "
                           "/delayed/00c0ffee00c0ffee-42");
        return ERR_OK;
    }
    if (!server_may_promise(conn_server(c))) {
        http_reply_problem(c, h, 409, "older_broker",
                           "a broker of an older release is reachable: 'hearsay status' names it; "
                           "upgrade it first");
        return ERR_OK;
    }
    h->call      = &cancel_call;
    enum err err = server_cancel_delayed(c, id, HTTP_REF_CALL);
    if (err == ERR_BUSY) {
        h->busy = false; /* the same request is handled again */
        return err;
    }
    if (err != ERR_OK)
        reply_to_cancel(c, h, err);
    return ERR_OK;
}
