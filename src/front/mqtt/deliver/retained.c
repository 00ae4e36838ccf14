#include "front/mqtt/deliver/retained.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/deletions.h"
#include "front/mqtt/deliver/deliver.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/past.h"
#include "front/mqtt/deliver/subscribe.h"
#include "front/mqtt/deliver/winners.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/retained_sender.h"
#include "front/past.h"
#include "front/read_ahead.h"
#include "front/value_reads.h"

#include <stdlib.h>

enum {
    PAGE_BYTES = 64 << 10,
    /* So often a sender reads a page again while the broker repairs a damaged message in it. */
    REPAIR_TRIES_MAX = 50,
    /* The `upto` of a pass for the skipped messages (past.h).  Below this lsn lie only the messages
     * that came without the log. */
    UPTO_ONLY_PAST = 1,
    /* These limits keep the turn short that starts to read ahead. */
    AHEAD_FILTERS_MAX    = 16384,
    AHEAD_TEXT_BYTES_MAX = 1 << 20,
    AHEAD_SHAPES_MAX     = 16,
    PAGES_PER_TURN       = 250,
    /* The window for retained messages while the flights of all clients take much memory. */
    SHORT_WINDOW = 32,
};

static void
set_text(struct buf *b, struct str text)
{
    buf_reset(b);
    CHECK(buf_add(b, text) == ERR_OK); /* without a limit */
}

/* The next read names about twice as many filters as were useful in this one.  So the work stays
 * linear even if each filter fills a page. */
static void
drop_ahead(struct retained_sender *r)
{
    if (!r->ahead.read)
        return;
    read_ahead_drop(r->ahead.read);
    r->ahead.read = NULL;
    r->ahead.filters_max =
        r->ahead.next < AHEAD_FILTERS_MAX / 2 ? 2 * r->ahead.next + 1 : AHEAD_FILTERS_MAX;
    r->ahead.next = 0;
}

static void
drop_page(struct retained_sender *r)
{
    if (r->is_requested)
        drop_ahead(r); /* the reader's thread may still be filling it */
    if (r->page)
        blob_drop(r->page);
    r->page         = NULL;
    r->next         = 0;
    r->is_requested = false;
    r->serial       = 0;
}

/* The next read begins with the first message that has not been sent. */
static void
release_pages(struct retained_sender *r)
{
    if (r->page && r->next < r->page->count)
        set_text(&r->from, r->page->entry[r->next].topic);
    drop_page(r);
    drop_ahead(r);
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
    server_timer(s, &r->timer, mono_after(server_now(s), MQTT_RETRY_MS));
}

static struct retained_sender *
new_sender(struct mqtt_session *s)
{
    struct retained_sender *r = mem_new(sizeof *r);
    r->session                = s;
    r->timer                  = (struct loop_timer){.fire = on_retry, .ctx = r};
    r->ahead.filters_max      = AHEAD_FILTERS_MAX;
    vector_init(&r->settled);
    return r;
}

static void
schedule_subscription(struct mqtt_session *s, struct subscription *subscription, uint64_t upto)
{
    if (str_eq(buf_str(&s->retained->filter), subscription->filter)) { /* start again */
        drop_page(s->retained);
        buf_reset(&s->retained->filter);
    }
    drop_ahead(s->retained); /* those pages may lack messages below the new `upto` */
    subscription->past_sent_lsn = subscription->supplied_sent = 0;
    subscriptions_set_retained(&s->subscriptions, subscription, upto);
}

void
mqtt_retained_request(struct mqtt_session *s, struct subscription *subscription, uint64_t upto)
{
    if (!s->retained)
        s->retained = new_sender(s);
    vector_reset(&s->retained->settled);
    if (subscription->retained_request_count == 0) {
        schedule_subscription(s, subscription, upto);
    } else {                        /* finish_subscription() begins a further pass */
        release_pages(s->retained); /* they may lack messages below the new `upto` */
        subscriptions_set_retained(&s->subscriptions, subscription, upto);
    }
    subscription->retained_request_count += subscription->retained_request_count < UINT32_MAX;
}

void
mqtt_retained_resume(struct mqtt_session *s, struct subscription *subscription, uint64_t upto)
{
    bool was_repeat = s->is_forked && s->owed && s->owed->scope == OWED_ALL;
    /* A debt waits while the client is ahead, which a new subscription must not do. */
    if (was_repeat && !mqtt_owed_is_client_ahead(s))
        return;
    if (!s->retained)
        s->retained = new_sender(s);
    subscription->past_sent_lsn = subscription->supplied_sent = 0;
    subscriptions_set_retained(&s->subscriptions, subscription, upto);
}

void
mqtt_retained_continue_at(struct mqtt_session *s, struct retained_position position)
{
    if (position.filter.n == 0)
        return;
    s->retained = new_sender(s);
    set_text(&s->retained->filter, position.filter);
    set_text(&s->retained->from, position.topic);
    s->retained->last_supplied = server_past(s->server).last_supplied;
}

void
mqtt_retained_repeat(struct mqtt_session *s, const struct vector *settled)
{
    const struct mqtt_conn *m        = mqtt_conn_of(s);
    uint64_t                position = !m ? s->lsn : m->sub ? sub_lsn(m->sub) : 0;
    if (s->retained) {
        vector_lower(&s->retained->settled, settled);
    } else {
        s->retained = new_sender(s);
        if (vector_copy(&s->retained->settled, settled) != ERR_OK)
            vector_reset(&s->retained->settled);
    }
    s->retained->is_repeat = true;
    mqtt_owed_on_repeat(s);
    if (position == 0 || s->resumes_by_vector)
        position = server_lsn(s->server);
    for (uint32_t i = 0; i < s->subscriptions.count; i++) {
        struct subscription *subscription = s->subscriptions.at[i];
        uint64_t             upto = subscription->lsn > position ? subscription->lsn : position;
        if (subscription->refuses_retained)
            continue;
        schedule_subscription(s, subscription,
                              subscription->retained_upto > upto ? subscription->retained_upto
                                                                 : upto);
        mqtt_save_subscription(s, subscription);
    }
    mqtt_save_later(s);
    if (s->conn)
        conn_again(s->conn);
}

/* Returns true if there may be skipped or supplied messages that no pass has covered. */
static bool
needs_pass_for_past(const struct mqtt_session *s, const struct subscription *subscription)
{
    struct past_view past        = server_past(s->server);
    bool             has_skipped = subscription->skips_past && subscription->lsn <= past.last_lsn &&
                       subscription->past_sent_lsn < past.last_lsn;
    bool lacks_supplied =
        subscription->supplied_sent > 0 && subscription->supplied_sent < past.last_supplied;
    return !subscription->refuses_retained && (has_skipped || lacks_supplied);
}

void
mqtt_retained_request_skipped(struct mqtt_session *s)
{
    if (server_past(s->server).phase == PAST_NONE)
        mqtt_retained_on_departure(s);
}

void
mqtt_retained_on_departure(struct mqtt_session *s)
{
    for (uint32_t i = 0; i < s->subscriptions.count; i++) {
        struct subscription *subscription = s->subscriptions.at[i];
        if (subscription->retained_upto > 0 || !needs_pass_for_past(s, subscription))
            continue;
        if (!s->retained)
            s->retained = new_sender(s);
        subscriptions_set_retained(&s->subscriptions, subscription, UPTO_ONLY_PAST);
    }
}

void
mqtt_retained_request_removed(struct mqtt_session *s)
{
    s->retained = new_sender(s);
    for (uint32_t i = 0; i < s->subscriptions.count; i++)
        if (!s->subscriptions.at[i]->refuses_retained)
            subscriptions_set_retained(&s->subscriptions, s->subscriptions.at[i], UPTO_ONLY_PAST);
}

void
mqtt_retained_on_arrival(struct mqtt_session *s)
{
    const struct vector *heads   = server_visible_vector(s->server);
    bool                 has_gap = false;
    for (uint32_t i = 0; i < heads->count && !has_gap; i++) {
        const uint64_t    stream = heads->at[i].stream;
        const struct mark next   = {stream, vector_seq(&s->seen, stream) + 1};
        has_gap = server_has_removed(s->server, next) || server_has_supplied_from(s->server, next);
    }
    if (has_gap && s->retained) /* the current pass may have left some of them behind */
        s->retained->last_supplied = SUPPLIED_BEFORE;
    for (uint32_t i = 0; has_gap && i < s->subscriptions.count; i++)
        if (s->subscriptions.at[i]->supplied_sent > 0)
            s->subscriptions.at[i]->supplied_sent = SUPPLIED_BEFORE;
    mqtt_retained_request_skipped(s);
}

static void
stop_reading(struct retained_sender *r)
{
    release_pages(r);
    server_timer(r->session->server, &r->timer, MONO_NEVER);
}

/* Most clients subscribe again when they return, and need the messages only once. */
void
mqtt_retained_on_disconnect(struct retained_sender *r)
{
    if (!r)
        return;
    stop_reading(r);
    for (uint32_t i = 0; i < r->session->subscriptions.count; i++)
        r->session->subscriptions.at[i]->retained_request_count = 0;
}

void
mqtt_retained_free(struct retained_sender *r)
{
    if (!r)
        return;
    stop_reading(r);
    buf_fini(&r->filter);
    buf_fini(&r->from);
    buf_fini(&r->filters);
    vector_fini(&r->settled);
    mem_free(r->sought);
    mem_free(r);
}

/* ---- sending ---- */

/* The skipped messages wait for this, because the log has older ones that are not skipped. */
static bool
has_read_past(const struct mqtt_session *s)
{
    uint64_t last_lsn = server_past(s->server).last_lsn;
    return last_lsn == 0 || sub_lsn(mqtt_conn_of(s)->sub) > last_lsn;
}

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
    struct past_view past = server_past(r->session->server);
    r->past_lsn      = past.phase == PAST_NONE && has_read_past(r->session) ? past.last_lsn : 0;
    r->last_supplied = past.last_supplied;
    r->sends_cleared = r->is_repeat || (subscription && subscription->supplied_sent > 0);
    return subscription;
}

static void
finish_subscription(struct retained_sender *r, struct subscription *subscription)
{
    subscription->retained_request_count -= subscription->retained_request_count > 0;
    if (subscription->retained_request_count > 0) {
        schedule_subscription(r->session, subscription, subscription->retained_upto);
        return;
    }
    if (subscription->past_sent_lsn < r->past_lsn)
        subscription->past_sent_lsn = r->past_lsn;
    subscription->supplied_sent = r->last_supplied;
    subscriptions_set_retained(&r->session->subscriptions, subscription,
                               needs_pass_for_past(r->session, subscription) ? UPTO_ONLY_PAST : 0);
    drop_page(r);
    buf_reset(&r->filter);
}

/* Returns true if the connection would have skipped the message in the log (absence.h). */
static bool
is_missed_qos0(const struct mqtt_conn *m, const struct subscription *subscription,
               const struct entry *e, struct buf *text)
{
    struct mqtt_meta meta;
    headers_read(e->headers, text, &meta);
    return mqtt_lower_qos(&meta, subscription->qos) == 0 && mqtt_absence_skips(m->absence, e, true);
}

/* Returns false if history, normal delivery or another pass sends the message.  `position` is its
 * position among the supplied ones, which counts even if the log has brought it since. */
static bool
is_due_in_pass(const struct retained_sender *r, const struct subscription *subscription,
               const struct entry *e, uint64_t position)
{
    const struct server *server = r->session->server;
    bool is_in_pass = position > subscription->supplied_sent && position <= r->last_supplied;
    if (e->lsn < subscription->retained_upto)
        return is_in_pass && !(e->live == 0 && mqtt_history_covers(server, subscription, e));
    if (is_in_pass && server_was_relayed(server, e))
        return true;
    if (position == SUPPLIED_BEFORE)
        is_in_pass = e->lsn > subscription->past_sent_lsn && e->lsn <= r->past_lsn;
    return is_in_pass && e->body.n > 0 && mqtt_past_is_skipped(server, subscription, e);
}

/* A client that acknowledges nothing would keep 224 KiB of flights. */
static bool
exceeds_short_window(struct conn *c, const struct mqtt_conn *m,
                     const struct subscription *subscription)
{
    const struct flights *f = &m->session->flights;
    return subscription->qos > 0 && f->count >= SHORT_WINDOW + f->awaited_count &&
           *f->total_bytes > server_watch_memory(conn_server(c))->bytes_max;
}

/* Sends the rest of the current page.  Returns false if it has to wait, as for the client's window.
 */
static bool
send_page(struct conn *c, struct mqtt_conn *m, struct retained_sender *r,
          struct subscription *subscription)
{
    for (; r->next < r->page->count; r->next++) {
        const struct entry *e = &r->page->entry[r->next];
        if (!mqtt_may_send(c, m) || exceeds_short_window(c, m, subscription))
            return false; /* until the client acknowledges a message */
        if (!conn_may_read(c, e->topic))
            continue;
        uint64_t position = server_supplied_position(conn_server(c), e);
        if (position == SUPPLIED_PENDING) {
            schedule_retry(r);
            return false;
        }
        bool is_settled = r->settled.count > 0 && e->live == 0 && position == SUPPLIED_BEFORE &&
                          vector_has(&r->settled, e->mark);
        bool is_owed = position == SUPPLIED_BEFORE && mqtt_owed_is_removed(r->session, e) &&
                       !is_missed_qos0(m, subscription, e, &mqtt_server_of(c)->text);
        if (!(is_owed || is_due_in_pass(r, subscription, e, position)) || is_settled ||
            server_is_deleted(conn_server(c), e))
            continue;
        const struct entry clearing = {.topic = e->topic, .headers = STR(RETAIN_HEADER)};
        if (r->sends_cleared && entry_is_expired(e, server_wall(conn_server(c))))
            e = &clearing;
        if (e->body.n == 0 && !r->sends_cleared) {
            /* To a new subscriber, silence says the same as the clearing. */
            if (!m->has_trails && (e->live != 0 || server_was_relayed(conn_server(c), e)))
                mqtt_owed_on_sent(m->session, e, SENT_FROM_STORE);
            continue;
        }
        subscription->has_got_retained = true;
        mqtt_send_retained(c, m, e, subscription);
    }
    return true;
}

static enum standing_scope
choose_scope(struct conn *c, const struct retained_sender *r)
{
    if (r->sends_cleared)
        return STANDING_ERASED;
    return server_has_unstored(conn_server(c), STR("")) ? STANDING_CLEARED : STANDING_EARLY;
}

static bool
is_subscribed_topic(const void *table, struct str topic)
{
    struct mqtt_match match = {0};
    subscriptions_match(table, topic, 0, false, &match);
    mem_free(match.id);
    return match.is_matched;
}

/* Collects the pending filters that directly follow the current one. */
static void
prepare_ahead(struct retained_sender *r)
{
    const struct subscriptions *table = &r->session->subscriptions;
    if (table->retained_count < 2 ||
        (table->index && table->index->shapes.count > AHEAD_SHAPES_MAX))
        return;
    uint32_t current = subscriptions_find(table, buf_str(&r->filter))->index;
    uint32_t count   = table->retained_count - 1;
    if (count > r->ahead.filters_max)
        count = r->ahead.filters_max;
    struct read_ahead *read = read_ahead_new(count);
    read->may_match         = is_subscribed_topic;
    read->ctx               = table;
    for (uint32_t i = 1; i <= count && read->filters.n < AHEAD_TEXT_BYTES_MAX; i++) {
        const struct subscription *next = table->at[(current + i) % table->count];
        if (next->retained_upto == 0)
            break;
        buf_append(&read->filters, next->filter);
        buf_append(&read->filters, STR("\0"));
    }
    r->ahead.read          = read;
    r->ahead.past_lsn      = r->past_lsn;
    r->ahead.last_supplied = r->last_supplied;
}

/* Returns true if the current filter has been read ahead, and that read covers the current pass.
 * r->page then has all its messages, or is NULL if there are none. */
static bool
take_page_ahead(struct conn *c, struct retained_sender *r)
{
    struct read_ahead *read = r->ahead.read;
    if (!read || r->ahead.next == read->read_count ||
        !str_eq(str_of((const char *)buf_str(&read->filters).p), buf_str(&r->filter)) ||
        r->ahead.past_lsn != r->past_lsn || r->ahead.last_supplied != r->last_supplied ||
        choose_scope(c, r) != STANDING_EARLY)
        return false;
    buf_consume(&read->filters, r->filter.n + 1);
    r->page                     = read->page[r->ahead.next];
    read->page[r->ahead.next++] = NULL;
    r->is_last                  = true;
    return true;
}

static void
request_page(struct conn *c, struct retained_sender *r)
{
    enum standing_scope scope  = choose_scope(c, r);
    struct str          filter = buf_str(&r->filter), from = buf_str(&r->from);
    size_t bytes = server_lacks_page_memory(conn_server(c)) ? SHORT_PAGE_BYTES : PAGE_BYTES;
    drop_ahead(r);
    if (scope == STANDING_EARLY && from.n == 0)
        prepare_ahead(r);
    /* The serial is unique in the process, so a late answer to an earlier sender is ignored. */
    r->serial  = ++mqtt_server_of(c)->retained_read_count;
    enum err e = r->ahead.read ? server_standing_ahead(c, filter, bytes, r->ahead.read, r->serial)
                               : server_standing(c, filter, from, bytes, scope, r->serial);
    r->is_requested = e == ERR_OK;
    if (e != ERR_OK)
        schedule_retry(r);
}

/* Returns true if a page is ready to be sent.  Otherwise mqtt_deliver() will run again. */
static bool
await_page(struct conn *c, struct retained_sender *r)
{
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
    return true;
}

/* Returns true if another broker has sent the client messages that this log still lacks.  If this
 * broker repeated its retained messages now, the client would end up with older states, because
 * normal delivery skips the newer messages when they arrive. */
static bool
is_repeat_premature(const struct mqtt_session *s)
{
    return s->retained->settled.count > 0 && s->resumes_by_vector &&
           !vector_covers(server_visible_vector(s->server), &s->seen) &&
           vector_covers(server_latest_vector(s->server), &s->seen);
}

bool
mqtt_retained_send(struct conn *c, struct mqtt_conn *m)
{
    struct retained_sender *r = m->session->retained;
    struct subscription    *subscription;
    if (!r)
        return true;
    if (mqtt_absence_delays_retained(m->absence, m->sub) || is_repeat_premature(m->session)) {
        drop_ahead(r); /* newer messages may overtake these pages */
        schedule_retry(r);
        return true;
    }
    if (mqtt_filter_request_is_running(m))
        return false; /* one read will serve all filters of the packet */
    for (uint32_t page_count = 0; (subscription = next_subscription(r)); page_count++) {
        bool has_begun = r->page || r->is_requested || r->from.n > 0;
        if (subscription->retained_upto == UPTO_ONLY_PAST && !has_begun &&
            !has_read_past(m->session)) {
            buf_reset(&r->filter);
            drop_ahead(r);
            schedule_retry(r);
            return true;
        }
        if (page_count == PAGES_PER_TURN) {
            conn_again(c);
            return false;
        }
        if (!has_begun && take_page_ahead(c, r) && !r->page) {
            finish_subscription(r, subscription);
            continue;
        }
        if (!await_page(c, r) || !send_page(c, m, r, subscription)) {
            if (r->page && r->next < r->page->count && server_lacks_page_memory(conn_server(c)))
                release_pages(r);
            return false;
        }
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
    struct mqtt_conn       *m    = conn_state(c);
    struct retained_sender *r    = m->resend->retained;
    const struct mqtt_owed *owed = m->session ? m->session->owed : NULL;
    if (owed && owed->sought && ref == owed->serial) {
        mqtt_winners_on_page(m, err, page);
        conn_again(c);
        return;
    }
    if (!r && m->session)
        r = m->session->retained;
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
    if (!r->is_last)
        set_text(&r->from, next);
    conn_again(c);
}

/* ---- the resend ---- */

uint32_t
mqtt_retained_mark_sought(struct mqtt_session *s)
{
    uint32_t count = 0;
    FLIGHTS_EACH (f, &s->flights) {
        f->is_sought = f->is_retained && !f->has_pubrec && f->mark.seq != 0 &&
                       server_has_removed(s->server, f->mark);
        count += f->is_sought;
    }
    return count;
}

static int
compare_by_mark(const void *left, const void *right)
{
    const struct mark a = ((const struct flight *)left)->mark;
    const struct mark b = ((const struct flight *)right)->mark;
    if (a.stream != b.stream)
        return a.stream < b.stream ? -1 : 1;
    return (a.seq > b.seq) - (a.seq < b.seq);
}

void
mqtt_retained_begin_resend(struct mqtt_conn *m)
{
    struct mqtt_session *s     = m->session;
    uint32_t             count = mqtt_retained_mark_sought(s);
    if (count == 0)
        return;
    struct resend          *resend = LAZY_EDIT(m->resend);
    struct retained_sender *r = resend->retained = new_sender(s);
    r->sends_cleared                             = true;
    for (uint32_t i = 0; i < s->subscriptions.count; i++) {
        CHECK(buf_add(&r->filters, s->subscriptions.at[i]->filter) == ERR_OK);
        CHECK(buf_add(&r->filters, STR("\0")) == ERR_OK);
    }
    r->sought = mem_new(count * sizeof *r->sought);
    FLIGHTS_EACH (f, &s->flights)
        if (f->is_sought)
            r->sought[r->sought_count++] = *f;
    qsort(r->sought, count, sizeof *r->sought, compare_by_mark);
}

/* Resends `e`, which may be NULL, unless the client has acknowledged it during the search. */
static void
finish_sought(struct conn *c, struct mqtt_conn *m, struct flight *copy, const struct entry *e)
{
    struct retained_sender *r      = m->resend->retained;
    struct flight          *flight = flight_find(&m->session->flights, copy->id);
    if (flight && !flight->has_pubrec)
        mqtt_resend(c, m, flight, e);
    r->sought_count--;
    memmove(copy, copy + 1, (size_t)(r->sought + r->sought_count - copy) * sizeof *copy);
}

/* Resends the sought messages of the current page.  Returns false if the window closes first. */
static bool
resend_page(struct conn *c, struct mqtt_conn *m, struct retained_sender *r)
{
    while (r->next < r->page->count) {
        const struct entry *e = &r->page->entry[r->next];
        struct flight *copy = bsearch(&(struct flight){.mark = e->mark}, r->sought, r->sought_count,
                                      sizeof *copy, compare_by_mark);
        if (!copy || str_eq(e->headers, STR(ERASED_RETAINED_HEADERS)))
            r->next++; /* a message may have several flights, so a match does not advance */
        else if (!mqtt_has_quota(m))
            return false;
        else
            finish_sought(c, m, copy, server_is_deleted(conn_server(c), e) ? NULL : e);
    }
    return true;
}

bool
mqtt_retained_resend(struct conn *c, struct mqtt_conn *m)
{
    struct retained_sender *r = m->resend->retained;
    while (r->sought_count > 0 && r->filters.n > 0) {
        set_text(&r->filter, str_of((const char *)buf_str(&r->filters).p));
        if (!await_page(c, r) || !resend_page(c, m, r))
            return false;
        if (r->is_last) {
            buf_consume(&r->filters, r->filter.n + 1);
            buf_reset(&r->from);
        }
        drop_page(r);
    }
    while (r->sought_count > 0)
        finish_sought(c, m, &r->sought[r->sought_count - 1], NULL);
    mqtt_retained_end_resend(m);
    return true;
}

void
mqtt_retained_end_resend(struct mqtt_conn *m)
{
    if (!m->resend->retained)
        return;
    struct resend *resend = LAZY_EDIT(m->resend);
    mqtt_retained_free(resend->retained);
    resend->retained = NULL;
}
