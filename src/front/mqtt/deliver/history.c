/* history.c - reads history for the subscriptions of a session; see history.h.
 *
 * subscription.history holds the start as text: "earliest", a cursor, or "@" and milliseconds since
 * 1970.  A subscription goes through these states:
 *
 *     pending    `history` is set
 *     reading    is_reading_history: the subscription is part of the current pass over the log
 *     sent       is_history_sent: the pass has ended, but messages of history are still in flight
 *     finished   `history` is NULL */
#include "front/mqtt/deliver/history.h"

#include "base/mem.h"
#include "base/text.h"
#include "base/when.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/deliver/last.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/persist/save.h"
#include "front/range.h"
#include "front/render.h"

enum {
    /* The most filters in one pass.  More would make other clients wait. */
    FILTERS_PER_READ = 1000,
    /* The most filters in a pass whose progress is saved, since each needs its record rewritten. */
    PROGRESS_FILTERS_MAX = 16,
    /* Start times are rounded to this step, so that the filters of one packet get the same
     * start. */
    SINCE_STEP_MS = 100,
};
#define SINCE_MS_MAX (UINT64_C(100000) * 86400000) /* 100000 days, as over HTTP */

/* ---- parsing the request ---- */

bool
mqtt_history_split_filter(struct str *filter, struct str *from)
{
    bool             is_last = str_starts(*filter, STR(MQTT_LAST_PREFIX));
    const struct str prefix  = is_last ? STR(MQTT_LAST_PREFIX) : STR("$from/");
    if (!str_starts(*filter, prefix))
        return false;
    struct str rest  = str_cut(*filter, prefix.n, filter->n);
    size_t     slash = str_index(rest, '/');
    *from            = str_cut(*filter, is_last ? 0 : prefix.n, prefix.n + slash);
    *filter          = str_cut(rest, slash + 1, rest.n);
    return true;
}

static bool
is_cursor(const struct server *s, struct str text)
{
    struct vector v = {0};
    uint64_t      stamp;
    bool          is_fine = mqtt_read_cursor(s, text, &v, &stamp);
    vector_fini(&v);
    return is_fine;
}

bool
mqtt_history_parse_from(const struct server *s, struct str from, struct buf *history)
{
    uint64_t    ms;
    struct wall time;
    buf_reset(history);
    if (str_eq(from, STR("latest")) || when_is_now(from))
        return true;
    if (mqtt_last_parse(from) > 0)
        return cursor_encode(history, mqtt_cluster_tag(s), server_visible_stamp(s),
                             server_visible_vector(s)) == ERR_OK;
    if (!str_holds(from, STR(" ")) && text_to_ms(from, &ms)) {
        if (ms > SINCE_MS_MAX)
            return false;
        int64_t since = server_wall(s).ms - (int64_t)ms;
        render(history, STR("@"));
        render_u64(history, since > 0 ? ((uint64_t)since / SINCE_STEP_MS + 1) * SINCE_STEP_MS : 0);
        return true;
    }
    if (when_has_zone(from) && when_parse(from, server_wall(s), &time)) {
        render(history, STR("@"));
        render_u64(history, time.ms > 0 ? (uint64_t)time.ms : 0);
        return true;
    }
    if (!str_eq(from, STR("earliest")) && !is_cursor(s, from))
        return false;
    render(history, from);
    return true;
}

static bool
parse_since(struct str history, struct wall *since)
{
    uint64_t ms = 0;
    bool     is = str_starts(history, STR("@")) && str_to_u64(str_cut(history, 1, history.n), &ms);
    since->ms   = (int64_t)ms;
    return is;
}

static bool
lies_after(const struct server *s, struct str cursor, struct mark m)
{
    struct vector v = {0};
    uint64_t      stamp;
    bool          is_after = mqtt_read_cursor(s, cursor, &v, &stamp) && !vector_has(&v, m);
    vector_fini(&v);
    return is_after;
}

bool
mqtt_history_covers(const struct server *s, const struct subscription *subscription,
                    const struct entry *e)
{
    struct wall since;
    if (!subscription->history || subscription->is_reading_history ||
        subscription->is_history_sent || str_eq(str_of(subscription->history), STR("earliest")))
        return false; /* a retained message may be older than the log */
    if (subscription->history_lsn == RANGE_NO_LSN)
        return lies_after(s, str_of(subscription->history), e->mark);
    if (subscription->history_lsn > 0)
        return e->lsn >= subscription->history_lsn;
    return !parse_since(str_of(subscription->history), &since) || e->wall.ms >= since.ms;
}

/* ---- reading ---- */

static struct mqtt_history *
edit_history(struct mqtt_session *s)
{
    return LAZY_EDIT(s->history);
}

/* Chooses the subscriptions for a pass: those of the interrupted pass, or else the first pending
 * subscription and all others with the same start.  Stores their filters in `filter`, and returns
 * their number. */
static uint32_t
choose_filters(struct mqtt_session *s, struct str *filter)
{
    const struct subscriptions *table = &s->subscriptions;
    const struct subscription  *first = NULL;
    uint32_t                    count = 0;
    for (uint32_t i = 0; i < table->count && count < FILTERS_PER_READ; i++) {
        struct subscription *subscription = table->at[i];
        if (!subscription->history || subscription->is_history_sent ||
            (s->history->lsn > 0 && !subscription->is_reading_history) ||
            (first && !str_eq(str_of(first->history), str_of(subscription->history))))
            continue;
        first                            = first ? first : subscription;
        subscription->is_reading_history = true;
        if (subscription->lsn > s->history->until)
            edit_history(s)->until = subscription->lsn;
        filter[count++] = subscription->filter;
    }
    return count;
}

/* Opens the reader at the interrupted position, or else at the start in `history`.  Returns
 * NOTFOUND if that start is invalid, which is possible if it came from another broker. */
static enum err
open_reader(struct conn *c, struct mqtt_history *p, struct str history, struct subscribe_args *args)
{
    enum err e = ERR_OK;
    vector_init(&args->cursor);
    args->is_early = true;
    args->lsn      = p->lsn;
    args->from     = p->lsn > 0 ? FROM_LSN : FROM_EARLIEST;
    if (p->lsn == 0 && parse_since(history, &args->since)) {
        args->from = FROM_SINCE;
    } else if (p->lsn == 0 && !str_eq(history, STR("earliest"))) {
        args->from = FROM_CURSOR;
        e          = mqtt_read_cursor(conn_server(c), history, &args->cursor, &args->cursor_stamp)
                         ? ERR_OK
                         : ERR_NOTFOUND;
    }
    if (e == ERR_OK)
        e = server_subscribe(c, args, 0, &p->sub);
    vector_fini(&args->cursor);
    return e;
}

void
mqtt_history_set_start(struct mqtt_session *s, struct subscription *subscription,
                       struct str history)
{
    subscriptions_set_history(&s->subscriptions, subscription, history);
    subscriptions_mark_stale(&s->subscriptions, subscription);
    mqtt_save_subscription(s, subscription);
    mqtt_records_update(s);
}

/* Makes `seen` the start of the subscriptions in the current pass, so that another broker, or this
 * one after a restart, continues there.  The cursor is moved back before any unacknowledged
 * message. */
static void
save_cursor(struct mqtt_session *s, struct vector *seen, uint64_t stamp)
{
    struct subscriptions *table = &s->subscriptions;
    struct buf           *text  = &server_mqtt(s->server)->text;
    uint32_t              count = 0;
    for (uint32_t i = 0; i < table->count; i++)
        count += table->at[i]->is_reading_history;
    if (count == 0 || count > PROGRESS_FILTERS_MAX)
        return;
    mqtt_position_history_cursor(s, seen, stamp, text);
    for (uint32_t i = 0; text->n > 0 && i < table->count; i++) {
        if (!table->at[i]->is_reading_history)
            continue;
        mqtt_history_set_start(s, table->at[i], buf_str(text));
        table->at[i]->is_reading_history = true;
    }
}

void
mqtt_history_save_progress(struct mqtt_session *s)
{
    struct vector seen = {0};
    uint64_t      stamp;
    if (s->history->sub && server_cursor(s->conn, s->history->sub, &seen, &stamp))
        save_cursor(s, &seen, stamp);
    vector_fini(&seen);
}

void
mqtt_history_finish_if_acked(struct mqtt_session *s)
{
    struct subscriptions *table = &s->subscriptions;
    for (uint32_t i = 0;
         table->history_sent_count > 0 && s->flights.history_count == 0 && i < table->count; i++)
        if (table->at[i]->is_history_sent)
            mqtt_history_set_start(s, table->at[i], STR(""));
}

/* Moves the subscriptions of a complete pass to the state "sent".  Normal delivery covers the
 * messages from `until` on. */
static void
await_acknowledgements(struct mqtt_session *s)
{
    struct subscriptions *table = &s->subscriptions;
    struct vector         seen  = {0};
    uint64_t              stamp;
    if (server_vector_at(s->server, s->history->until, &seen, &stamp))
        save_cursor(s, &seen, stamp);
    vector_fini(&seen);
    for (uint32_t i = 0; i < table->count; i++)
        if (table->at[i]->is_reading_history)
            subscriptions_mark_history_sent(table, table->at[i]);
}

static void
forget_flights(struct mqtt_history *p)
{
    mem_free(p->flight);
    p->flight = NULL;
    p->count = p->next = 0;
}

/* Ends the current pass.  Its subscriptions become "sent" if history is still in flight, and
 * otherwise "finished". */
static void
end_read(struct conn *c, struct mqtt_session *s)
{
    struct subscriptions *table = &s->subscriptions;
    if (s->history->sub && s->flights.history_count > 0 && !s->claim)
        await_acknowledgements(s);
    if (s->history->sub)
        server_unsubscribe(c, s->history->sub);
    struct mqtt_history *p = edit_history(s);
    *p                     = (struct mqtt_history){.flight = p->flight, .count = p->count};
    for (uint32_t i = 0; table->history_count > 0 && i < table->count; i++)
        if (table->at[i]->is_reading_history)
            mqtt_history_set_start(s, table->at[i], STR(""));
    if (table->history_count == 0)
        forget_flights(p);
}

/* Begins or continues a pass.  The chosen subscriptions get no history if the conn has reached its
 * limit of subscriptions at the server, or if their start is invalid. */
static void
begin_read(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_session  *s      = m->session;
    struct str           *filter = mem_new(FILTERS_PER_READ * sizeof *filter);
    struct subscribe_args args   = {.filter = filter, .filter_count = choose_filters(s, filter)};
    /* The default applies if the client has unsubscribed from all filters of the interrupted
     * pass. */
    enum err e = ERR_NOTFOUND;
    if (args.filter_count > 0)
        e = open_reader(c, edit_history(s),
                        str_of(subscriptions_find(&s->subscriptions, filter[0])->history), &args);
    mem_free(filter);
    if (e == ERR_LIMIT)
        conn_report_refusal(
            c, &(struct refusal){.kind = REFUSAL_SUBSCRIPTION, .code = "quota_exceeded"},
            "it gets no history: %s", server_limit_text(c, LIMIT_SUBSCRIPTIONS));
    if (e != ERR_OK)
        end_read(c, s);
}

/* Returns true if the message was already in flight when the client connected, perhaps from another
 * broker.  The resend covers such a message. */
static bool
was_in_flight(struct mqtt_session *s, const struct entry *e)
{
    struct mqtt_history *p = edit_history(s);
    for (; p->next < p->count && p->flight[p->next].lsn <= e->lsn; p->next++) {
        const struct flight *had = &p->flight[p->next];
        struct flight       *f   = flight_find(&s->flights, had->id);
        if (had->lsn != e->lsn || had->share != 0 || had->is_retained)
            continue;
        /* Count the open flight as history, so that the history is not finished before its
         * acknowledgement. */
        if (f && f->lsn == e->lsn && !f->is_history) {
            f->is_history = true;
            s->flights.history_count++;
        }
        return true;
    }
    return false;
}

/* Sends the messages of the current pass.  Returns true if the pass has reached its end. */
static bool
send_until_end(struct conn *c, struct mqtt_conn *m, const struct mqtt_history *p)
{
    struct entry e;
    while (sub_lsn(p->sub) < p->until) {
        if (!mqtt_may_send(c, m))
            return false; /* until the client acknowledges a message */
        if (!server_pull(c, p->sub, &e))
            return sub_lsn(p->sub) >= p->until;
        if (e.gap_to == 0 && e.live == 0 && !was_in_flight(m->session, &e))
            mqtt_send_history(c, m, &e);
    }
    return true;
}

bool
mqtt_history_send(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_session *s = m->session;
    /* The resend may have ended flights whose messages are gone from the log. */
    mqtt_history_finish_if_acked(s);
    while (s->subscriptions.history_count > 0) {
        if (!s->history->sub)
            begin_read(c, m);
        if (s->history->sub && !send_until_end(c, m, s->history))
            return false;
        if (s->history->sub)
            end_read(c, s);
    }
    return true;
}

void
mqtt_history_on_unsubscribe(struct conn *c, struct mqtt_session *s)
{
    if (s->subscriptions.history_count == 0 && lazy_is_allocated(s->history))
        end_read(c, s);
}

void
mqtt_history_on_connect(struct mqtt_session *s)
{
    /* A stored session continues at its cursor, which lies after the messages in flight. */
    if (s->claim && lazy_is_allocated(s->history))
        edit_history(s)->lsn = edit_history(s)->until = 0;
    if (s->subscriptions.history_count == 0 || s->claim)
        return;
    edit_history(s)->flight = flights_sorted(&s->flights);
    edit_history(s)->count  = s->flights.count;
}

void
mqtt_history_on_disconnect(struct conn *c, struct mqtt_session *s)
{
    if (!lazy_is_allocated(s->history))
        return;
    struct mqtt_history *p = edit_history(s);
    forget_flights(p);
    if (!p->sub)
        return;
    mqtt_history_save_progress(s);
    p->lsn = sub_lsn(p->sub);
    server_unsubscribe(c, p->sub);
    p->sub = NULL;
    /* If the pass has no position yet, the next one may choose other subscriptions. */
    for (uint32_t i = 0; p->lsn == 0 && i < s->subscriptions.count; i++)
        s->subscriptions.at[i]->is_reading_history = false;
}
