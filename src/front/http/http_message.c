#include "front/http/http_message.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_record.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/http/http_range.h"
#include "front/partners.h"
#include "front/render.h"
#include "front/take.h"

struct message_read {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    http_message_found  *found;
    size_t               body_bytes;
    struct buf           copies; /* an array of struct entry */
};

static bool
copy_message(struct range_visitor *v, const struct entry *e)
{
    struct message_read *read = (struct message_read *)v;
    if (topic_is_internal(e->topic))
        return true;
    const struct entry copy =
        http_message_copy(e, e->body.n < read->body_bytes ? e->body.n : read->body_bytes);
    buf_append(&read->copies, (struct str){(const uint8_t *)&copy, sizeof copy});
    return true;
}

struct entry
http_message_copy(const struct entry *e, size_t body_bytes)
{
    struct entry copy = *e;
    struct str   body = str_cut(e->body, 0, body_bytes);
    uint8_t     *at   = blob_new(e->origin.n + e->topic.n + e->headers.n + body.n);
    copy.blob         = at;
    copy.origin       = str_copy(&at, e->origin);
    copy.topic        = str_copy(&at, e->topic);
    copy.headers      = str_copy(&at, e->headers);
    copy.body         = str_copy(&at, body);
    return copy;
}

static void
on_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct message_read *read  = (struct message_read *)v;
    const struct entry  *copy  = (const void *)read->copies.p;
    size_t               count = read->copies.n / sizeof *copy;
    if (http_range_end(c, result))
        read->found(c, count > 0 ? copy : NULL, count);
    for (size_t i = 0; i < count; i++)
        blob_drop(copy[i].blob);
    buf_fini(&read->copies);
    mem_free(read);
}

/* The read begins at the oldest message that `after` does not cover, so that covers all others. */
void
http_message_read_run(struct conn *c, struct mark first, uint64_t last_seq, size_t body_bytes,
                      http_message_found *found)
{
    struct message_read *read  = mem_new(sizeof *read);
    struct vector        after = {0}, upto = {0};
    const struct range   range = {.filter          = &STR("#"),
                                  .filter_count    = 1,
                                  .since           = RANGE_NO_SINCE,
                                  .until           = RANGE_NO_UNTIL,
                                  .after           = &after,
                                  .upto            = &upto,
                                  .ignores_rights  = true,
                                  .has_every_topic = true};
    read->visitor              = (struct range_visitor){.visit = copy_message, .done = on_read};
    read->found                = found;
    read->body_bytes           = body_bytes;
    CHECK(vector_copy(&after, server_visible_vector(conn_server(c))) == ERR_OK);
    if (vector_set(&after, (struct mark){first.stream, first.seq - 1}) == ERR_OK)
        CHECK(vector_set(&upto, (struct mark){first.stream, last_seq}) == ERR_OK);
    if (!http_range_continue(c, &range, &read->visitor))
        mem_free(read);
    vector_fini(&after);
    vector_fini(&upto);
}

void
http_message_read(struct conn *c, struct mark id, http_message_found *found)
{
    http_message_read_run(c, id, id.seq, SIZE_MAX, found);
}

/* A client can be faster than the announcement of its message, so in a cluster, any id may still
 * come.  With the engine `jetstream`, each read asks the servers for the end of the log. */
bool
http_message_is_awaited(struct conn *c, struct http_conn *h, const struct mark *id, uint32_t count)
{
    const struct server *s      = conn_server(c);
    struct vector        coming = {0};
    const char          *why;
    uint64_t             stamp;
    for (uint32_t i = 0; i < count && !server_partners(s); i++)
        if (server_has_others(s) || server_can_get(s, id[i]))
            CHECK(vector_raise(&coming, id[i]) == ERR_OK);
    enum err e = http_after_settle(c, h, http_cursor_text(h, &coming, 0), &why);
    vector_fini(&coming);
    if (e == ERR_BUSY) {
        h->busy = false;
        return true;
    }
    http_after_take(h, &coming, &stamp);
    vector_fini(&coming);
    return false;
}

bool
http_message_may_be_stale(const struct server *s)
{
    return server_readiness(s).kind != READINESS_READY && server_has_others(s);
}

void
http_message_reply_unknown(struct conn *c, const char *code, const char *detail)
{
    if (http_message_may_be_stale(conn_server(c)))
        http_reply_problem(c, conn_state(c), 503, "not_ready",
                           "this broker has not found the id, but is not ready, and may lack "
                           "recent messages: ask another broker, or try again later");
    else
        http_reply_problem(c, conn_state(c), 404, code, detail);
}

/* ---- GET /messages/{id} ---- */

/* A forbidden message gets the same answer as an unknown one. */
static void
reply_with_message(struct conn *c, const struct entry *e, size_t count)
{
    struct http_conn *h    = conn_state(c);
    struct http_said  said = {.status = 200, .type = HTTP_JSON};
    if (count == 0 || !conn_may_read(c, e->topic)) {
        http_message_reply_unknown(
            c, "no_message",
            "this broker has no message with this id that you may read: it may "
            "have expired or been deleted, or still be delayed");
        return;
    }
    buf_reset(&h->text);
    if (entry_is_large(e)) {
        render_message_around(&h->text, e, STR(""), &said.longer.at);
        said.longer.body = (struct large_body){e->body, e->blob, "body", .mark = e->mark};
    } else {
        render_message(&h->text, e, STR(""));
    }
    render(&h->text, STR("\n"));
    said.body = buf_str(&h->text);
    http_reply(c, h, &said);
}

enum err
http_message(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct mark id;
    if (!mark_parse(ask->param, &id))
        http_refuse_parameter(c, "the path must end with " HTTP_ID_FORM);
    else if (http_message_is_awaited(c, h, &id, 1))
        return ERR_BUSY;
    else
        http_message_read(c, id, reply_with_message);
    return ERR_OK;
}
