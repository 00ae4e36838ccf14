#include "front/mqtt/retained.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "front/deletions.h"
#include "front/mqtt/mqtt.h"

enum {
    PAGE_BYTES = 64 << 10,
    /* The wait before a retry, when the socket is full or the server has too many reads pending. */
    RETRY_MS = 20,
    /* So often a sender reads a page again while the broker repairs a damaged message in it. */
    REPAIR_TRIES_MAX = 50,
};

/* Progress in sending retained messages.  A session has one only while some are pending. */
struct retained_sender {
    struct mqtt_session *session;
    struct buf           filter; /* the filter being read, or empty */
    struct buf           from;   /* topic at which the next page begins */
    struct page         *page;   /* one reference; NULL until the page arrives */
    uint32_t             next;   /* index of the page's next entry */
    bool                 is_last, is_requested;
    uint8_t              repair_tries;
    uint64_t             serial; /* the request whose answer is awaited, or 0 */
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
    if (str_eq(buf_str(&s->retained->filter), subscription->filter)) { /* start again */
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

/* Returns the subscription that is being read, or starts on the next one.  Returns NULL if none is
 * left. */
static struct subscription *
next_subscription(struct retained_sender *r)
{
    struct subscriptions *table = &r->session->subscriptions;
    struct subscription  *subscription =
        r->filter.n > 0 ? subscriptions_find(table, buf_str(&r->filter)) : NULL;
    if (subscription && subscription->retained_upto > 0)
        return subscription;
    if (r->filter.n > 0)
        drop_page(r); /* the client has unsubscribed */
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

/* Sends the rest of the current page.  Returns false if the client's window closes first. */
static bool
send_page(struct conn *c, struct mqtt_conn *m, struct retained_sender *r,
          const struct subscription *subscription)
{
    for (; r->next < r->page->count; r->next++) {
        const struct entry *e = &r->page->entry[r->next];
        if (!mqtt_may_send(c, m))
            return false; /* until the client acknowledges a message */
        bool comes_from_log =
            e->lsn < subscription->retained_upto
                ? e->live == 0 && mqtt_history_covers(conn_server(c), subscription, e)
                : !server_was_relayed(conn_server(c), e);
        if (!comes_from_log && !server_is_deleted(conn_server(c), e))
            mqtt_send_retained(c, m, e, subscription);
    }
    return true;
}

static void
request_page(struct conn *c, struct retained_sender *r)
{
    /* The serial is unique in the process, so a late answer to an earlier sender is ignored. */
    r->serial = ++mqtt_server_of(c)->retained_read_count;
    enum err e =
        server_standing(c, buf_str(&r->filter), buf_str(&r->from), PAGE_BYTES, true, r->serial);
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
    if (mqtt_absence_delays_retained(&m->absence, m->sub)) {
        schedule_retry(r);
        return true;
    }
    while ((subscription = next_subscription(r))) {
        if (r->is_requested || (r->repair_tries > 0 && r->timer.slot != 0))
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
        m->fail_reason = MQTT_UNSPECIFIED; /* the client may reconnect, here or elsewhere */
        conn_again(c);
        return;
    }
    if (page->damage_count > 0 && r->repair_tries < REPAIR_TRIES_MAX) {
        r->repair_tries++;
        schedule_retry(r);
        return;
    }
    r->page = (struct page *)(uintptr_t)page;
    blob_keep(r->page);
    r->is_last = next.n == 0;
    set_text(&r->from, next);
    conn_again(c);
}
