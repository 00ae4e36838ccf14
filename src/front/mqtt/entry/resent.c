#include "front/mqtt/entry/resent.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/trail.h"

/* No serial of deliver/retained.c gets so high. */
#define CHECK_REF UINT64_MAX

enum check_state { CHECK_DUE, CHECK_REQUESTED, CHECK_ANSWERED };

struct resent_check {
    enum check_state  state;
    struct page      *page; /* one reference; NULL after a failed read */
    struct loop_timer retry;
    struct server    *server;
};

static void
on_retry(void *ctx)
{
    conn_again(ctx);
}

/* The page is not shown to the client, so the bridge needs no right to read the topic. */
static void
request_page(struct conn *c, struct resent_check *check, struct str topic)
{
    conn_set_clearing(c, true);
    enum err e = server_standing(c, topic, STR(""), 1, STANDING_EARLY, CHECK_REF);
    conn_set_clearing(c, false);
    if (e == ERR_OK)
        check->state = CHECK_REQUESTED;
    else
        server_timer(check->server, &check->retry,
                     mono_after(server_now(check->server), MQTT_RETRY_MS));
}

static bool
brings_news(struct conn *c, const struct page *page, struct str properties, struct str body)
{
    struct mqtt_meta meta;
    if (!page || page->count == 0)
        return !page || body.n > 0;
    headers_read(page->entry->headers, &mqtt_server_of(c)->text, &meta);
    return !str_eq(page->entry->body, body) &&
           !trail_is_later_elsewhere(meta.properties, properties);
}

enum err
mqtt_resent_check(struct conn *c, struct str topic, struct str properties, struct str body)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->resent) {
        m->resent         = mem_new(sizeof *m->resent);
        m->resent->retry  = (struct loop_timer){.fire = on_retry, .ctx = c};
        m->resent->server = conn_server(c);
    }
    if (m->resent->state == CHECK_DUE)
        request_page(c, m->resent, topic);
    if (m->resent->state != CHECK_ANSWERED)
        return ERR_BUSY;
    bool is_news = brings_news(c, m->resent->page, properties, body);
    mqtt_resent_free(m);
    return is_news ? ERR_OK : ERR_STALE;
}

void
mqtt_resent_on_page(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                    struct str next)
{
    struct resent_check *check = ((struct mqtt_conn *)conn_state(c))->resent;
    if (ref != CHECK_REF) {
        mqtt_retained_on_page(c, ref, err, page, next);
        return;
    }
    check->state = CHECK_ANSWERED;
    if (err == ERR_OK) {
        check->page = (struct page *)(uintptr_t)page;
        blob_keep(check->page);
    }
    conn_again(c);
}

void
mqtt_resent_free(struct mqtt_conn *m)
{
    if (!m->resent)
        return;
    if (m->resent->page)
        blob_drop(m->resent->page);
    server_timer(m->resent->server, &m->resent->retry, MONO_NEVER);
    mem_free(m->resent);
    m->resent = NULL;
}
