#include "automation/hooks/hook_tester.h"

#include "core/topics/alarm_topic.h"
#include "core/types/types_text.h"
#include "automation/alarms/alarm_state.h"
#include "front/render.h"
#include "front/take.h"
#include "io/entropy.h"
#include "automation/hooks/hook_post.h"
#include "server/server_private.h"

/* A sample must not pass for the state of a real alarm, whichever alarms the hook posts. */
static void
write_topic(const char *filter, struct buf *out)
{
    if (str_starts(str_of(filter), STR(ALARM_TOPICS)))
        filter = ALARM_TOPICS "+/+";
    for (; *filter != '\0'; filter++)
        render(out, strchr("+#", *filter) ? STR("test") : (struct str){(const uint8_t *)filter, 1});
}

static void
write_body(const struct entry *e, struct buf *out)
{
    char time[WALL_TEXT_BYTES];
    wall_text(e->wall, time);
    if (str_starts(e->topic, STR(ALARM_TOPICS)))
        buf_sayf(out, ALARM_STATE_ON ",\"since\":\"%s\",\"alarm\":\"test\",\"topic\":\"test\",",
                 time);
    else
        render(out, STR("{"));
    render(out, STR("\"message\":\"This is a test from Hearsay.\",\"test\":true}"));
}

static void
on_answer(void *ctx, const struct http_client_answer *answer)
{
    struct hook_tester  *t       = ctx;
    struct conn         *c       = pool_find(&t->server->conns.pool, t->conn);
    hook_sample_done    *done    = t->done;
    struct failure_tally failure = {0};
    t->done                      = NULL;
    if (!c || conn_is_closing(c) || t->server->life == LIFE_CLOSED)
        return;
    if (answer->status / 100 != 2)
        hook_post_note_failure(&failure, answer);
    done(c, answer->status, failure.count > 0 ? failure.last : NULL);
    conn_count_unsent(c);
}

/* Returns NULL, or why there is no request. */
static const char *
send_sample(struct hook_tester *t, const struct hook_options *o, struct entry *e)
{
    struct hook_post     post;
    struct failure_tally failures = {0};
    if (!hook_options_shape_body(o, e, &failures))
        return "the hook's `body` has no value for the test message: give the test a body like "
               "those of real messages";
    if (o->query && failures.count > 0)
        return "the hook's `query` gives no JSON object for the test message: use json_object(), "
               "or give the test a body like those of real messages";
    bool fits = hook_post_make_extra(&post, o, e, 0);
    render(&post.headers, STR("Hearsay-Test: 1\n"));
    if (fits)
        hook_post_send(&post, o, t->client, on_answer, t);
    hook_post_fini(&post);
    return fits ? NULL
                : "the topic of the test message does not fit into the hook's URL: give the test a "
                  "topic like those of real messages";
}

enum err
hook_tester_post(struct hook_tester *t, const struct hook_options *o, struct conn *c,
                 const struct hook_sample *sample, hook_sample_done *done, const char **why)
{
    struct server *s     = c->server;
    struct buf     topic = {0}, body = {0};
    struct entry   e = {
          .mark = {entropy_u64() | 1, 1}, .wall = server_wall(s), .origin = server_origin(s)};
    *why = "an earlier test still waits for its endpoint: try again later";
    if (t->done)
        return ERR_BUSY;
    write_topic(o->topic.at[0], &topic);
    e.topic = sample->topic.n > 0 ? sample->topic : buf_str(&topic);
    write_body(&e, &body);
    e.body    = sample->body.n > 0 ? sample->body : buf_str(&body);
    e.headers = sample->body.n > 0 ? STR("") : STR("content-type: application/json\n");
    t->server = s;
    t->client = t->client ? t->client : http_client_new(s->loop);
    t->conn   = pool_handle(c);
    *why      = send_sample(t, o, &e);
    t->done   = *why ? NULL : done;
    buf_fini(&topic);
    buf_fini(&body);
    return *why ? ERR_INVALID : ERR_OK;
}

void
hook_tester_fini(struct hook_tester *t)
{
    http_client_free(t->client);
}
