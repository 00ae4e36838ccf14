/* http_client.c - replaces io/http_client.c, and takes its answers from sim/whole/web.h. */
#include "sim/whole/os/calls/calls.h"

#include "io/http_client.h"
#include "sim/whole/web.h"

struct http_client {
    struct loop *loop;
    struct list  transfers;
};

struct transfer {
    struct list               link;
    struct loop_timer         timer;
    struct http_client_answer answer;
    void (*on_answer)(void *ctx, const struct http_client_answer *answer);
    void *ctx;
};

const char *
http_client_load(void)
{
    return NULL;
}

struct http_client *
http_client_new(struct loop *loop)
{
    struct http_client *client = mem_new(sizeof *client);
    client->loop               = loop;
    list_init(&client->transfers);
    return client;
}

void
http_client_free(struct http_client *client)
{
    if (!client)
        return;
    LIST_EACH(node, &client->transfers)
    {
        struct transfer *t = LIST_OF(node, struct transfer, link);
        loop_timer_stop(client->loop, &t->timer);
        mem_free(t);
    }
    mem_free(client);
}

static void
on_timer(void *ctx)
{
    struct transfer *t = ctx;
    list_remove(&t->link);
    t->on_answer(t->ctx, &t->answer);
    mem_free(t);
}

void
http_client_send(struct http_client *client, const struct http_client_request *request)
{
    struct web_request asked = {process_running()->machine->number, request->url, request->body};
    struct web_answer  said  = web_serve(&asked);
    struct transfer   *t     = mem_new(sizeof *t);
    t->timer                 = (struct loop_timer){.fire = on_timer, .ctx = t};
    t->on_answer             = request->on_answer;
    t->ctx                   = request->ctx;
    t->answer.was_sent       = said.status != WEB_REFUSED;
    if (said.status == WEB_REFUSED) {
        t->answer.error = "could not connect";
    } else if (said.status == WEB_SILENT || said.delay_ms >= request->timeout_ms) {
        t->answer.error = "no answer came";
        said.delay_ms   = request->timeout_ms;
    } else {
        t->answer.status         = said.status;
        t->answer.retry_after_ms = said.retry_after_ms;
    }
    list_push_back(&client->transfers, &t->link);
    loop_timer_set(client->loop, &t->timer, mono_after(loop_now(client->loop), said.delay_ms));
}
