#include "front/mqtt/retained.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "front/mqtt/mqtt.h"

enum {
    PAGE_BYTES = 64 << 10,
    RETRY_MS   = 20, /* when the client does not read, or others come first */
};

/* Of a session that wants some. */
struct retained_sender {
    struct mqtt_session *session;
    struct buf           filter; /* that is read now; empty: none is */
    struct buf           from;   /* where its next page begins */
    struct page         *page;   /* one reference; NULL: it is asked for, or will be */
    uint32_t             next;   /* of its entries */
    bool                 is_last, is_requested;
    uint64_t             serial; /* of the question whose answer counts; 0: none does */
    struct loop_timer    timer;
};

static void
set_text(struct buf *b, struct str text)
{
    buf_reset(b);
    CHECK(buf_add(b, text) == ERR_OK); /* without a limit */
}

static void
drop_page(struct retained_sender *r)
{
    if (r->page)
        blob_drop(r->page);
    r->page         = NULL;
    r->next         = 0;
    r->is_requested = false;
    r->serial       = 0;
}

static void
on_retry(void *ctx)
{
    struct retained_sender *r = ctx;
    struct conn            *c = r->session->conn;
    if (c)
        mqtt_deliver(c, conn_state(c));
}

static void
schedule_retry(struct retained_sender *r)
{
    struct server *s = r->session->server;
    server_timer(s, &r->timer, mono_after(server_now(s), RETRY_MS));
}

void
mqtt_retained_request(struct mqtt_session *s, struct subscription *subscription, uint64_t upto)
{
    if (!s->retained) {
        struct retained_sender *r = mem_new(sizeof *r);
        r->session                = s;
        r->timer                  = (struct loop_timer){.fire = on_retry, .ctx = r};
        buf_init(&r->filter, 0);
        buf_init(&r->from, 0);
        s->retained = r;
    }
    if (str_eq(buf_str(&s->retained->filter),
               subscription->filter)) { /* from the beginning again */
        drop_page(s->retained);
        buf_reset(&s->retained->filter);
    }
    subscriptions_set_retained(&s->subscriptions, subscription, upto);
}

void
mqtt_retained_on_disconnect(struct retained_sender *r)
{
    if (!r)
        return;
    if (r->page && r->next < r->page->count)
        set_text(&r->from, r->page->entry[r->next].topic);
    drop_page(r);
    server_timer(r->session->server, &r->timer, MONO_NEVER);
}

void
mqtt_retained_free(struct retained_sender *r)
{
    if (!r)
        return;
    mqtt_retained_on_disconnect(r);
    buf_fini(&r->filter);
    buf_fini(&r->from);
    mem_free(r);
}

/* ---- sending ---- */

/* The wish that is read now, or the next one; NULL: none is left. */
static struct subscription *
next_subscription(struct retained_sender *r)
{
    struct subscriptions *table = &r->session->subscriptions;
    struct subscription  *subscription =
        r->filter.n > 0 ? subscriptions_find(table, buf_str(&r->filter)) : NULL;
    if (subscription && subscription->retained_upto > 0)
        return subscription;
    if (r->filter.n > 0)
        drop_page(r); /* it is not wanted any more */
    subscription = subscriptions_next_retained(table);
    set_text(&r->filter, subscription ? subscription->filter : STR(""));
    buf_reset(&r->from);
    return subscription;
}

static void
finish_subscription(struct retained_sender *r, struct subscription *subscription)
{
    subscriptions_set_retained(&r->session->subscriptions, subscription, 0);
    drop_page(r);
    buf_reset(&r->filter);
}

static bool
send_page(struct conn *c, struct mqtt_conn *m, struct retained_sender *r,
          const struct subscription *subscription)
{
    for (; r->next < r->page->count; r->next++) {
        const struct entry *e = &r->page->entry[r->next];
        if (!mqtt_may_send(c, m))
            return false; /* until the client acknowledges some */
        if (e->lsn < subscription->retained_upto && !mqtt_history_covers(subscription, e))
            mqtt_send_retained(c, m, e, subscription);
    }
    return true;
}

static void
request_page(struct conn *c, struct retained_sender *r)
{
    r->serial =
        ++mqtt_server_of(c)->retained_read_count; /* an answer to an earlier run is none to this */
    enum err e = server_standing(c, buf_str(&r->filter), buf_str(&r->from), PAGE_BYTES, r->serial);
    r->is_requested = e == ERR_OK;
    if (e != ERR_OK)
        schedule_retry(r);
}

bool
mqtt_retained_send(struct conn *c, struct mqtt_conn *m)
{
    struct retained_sender *r = m->session->retained;
    struct subscription    *subscription;
    if (!r)
        return true;
    while ((subscription = next_subscription(r))) {
        if (r->is_requested)
            return false;
        if (!conn_has_room(c)) {
            schedule_retry(r);
            return false;
        }
        if (!r->page) {
            request_page(c, r);
            return false;
        }
        if (!send_page(c, m, r, subscription))
            return false;
        bool is_last = r->is_last;
        drop_page(r);
        if (is_last)
            finish_subscription(r, subscription);
    }
    mqtt_retained_free(r);
    m->session->retained = NULL;
    mqtt_save_later(m->session);
    return true;
}

void
mqtt_retained_on_page(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                      struct str next)
{
    struct mqtt_conn       *m = conn_state(c);
    struct retained_sender *r = m->session ? m->session->retained : NULL;
    if (!r || ref != r->serial)
        return;
    r->is_requested = false;
    if (err != ERR_OK) {
        m->fail_reason = MQTT_UNSPECIFIED; /* it may come back, or try another broker */
        conn_again(c);
        return;
    }
    r->page = (struct page *)(uintptr_t)page;
    blob_keep(r->page);
    r->is_last = next.n == 0;
    set_text(&r->from, next);
    conn_again(c);
}
