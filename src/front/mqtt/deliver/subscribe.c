/* subscribe.c - handles SUBSCRIBE and UNSUBSCRIBE; see subscribe.h.
 *
 * All filters of a client, except for shared ones, form one subscription at the server.  So the
 * client receives a message once, however many of its filters match. */
#include "front/mqtt/deliver/subscribe.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/groups.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/deliver/deliver.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/last.h"
#include "front/mqtt/deliver/past.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/share/share.h"

enum {
    FILTERS_PER_TURN     = 250,  /* filters of one packet; then other conns get a turn */
    RESUBSCRIBE_PER_TURN = 1000, /* filters of a resumed session */
};

/* Progress in handling one SUBSCRIBE or UNSUBSCRIBE packet. */
struct filter_request {
    struct mqtt_packet packet;  /* as first parsed; the input may have moved since */
    size_t             taken;   /* bytes of packet.filters that are handled */
    struct str        *text;    /* the `count` filters added or removed in this turn */
    uint32_t          *code_at; /* for each added filter, its index in `code` */
    uint8_t           *code;
    uint32_t           count, code_count;
    bool               is_waiting; /* the next filter waits until the server resumes the conn */
};

/* Returns the conn's filter request, and creates it in the packet's first turn.  It lasts until
 * mqtt_filter_request_free(). */
static struct filter_request *
begin_filter_request(struct mqtt_conn *m, const struct mqtt_packet *p)
{
    if (m->filter_request)
        return m->filter_request;
    m->filter_request          = mem_new(sizeof *m->filter_request);
    m->filter_request->packet  = *p;
    m->filter_request->text    = mem_new(FILTERS_PER_TURN * sizeof(struct str));
    m->filter_request->code_at = mem_new(FILTERS_PER_TURN * sizeof(uint32_t));
    m->filter_request->code    = mem_new(p->filter_count);
    return m->filter_request;
}

/* The input may have moved, so the slices are computed anew: the filters are the end of the packet,
 * and the properties come directly before them. */
bool
mqtt_filter_request_get(const struct mqtt_conn *m, struct str in, struct mqtt_packet *p,
                        size_t *used)
{
    if (!m->filter_request)
        return false;
    *used           = m->filter_request_bytes;
    *p              = m->filter_request->packet;
    p->filters.p    = in.p + *used - p->filters.n;
    p->properties.p = p->filters.p - p->properties.n;
    return true;
}

bool
mqtt_filter_request_is_running(const struct mqtt_conn *m)
{
    return m->filter_request && !m->filter_request->is_waiting;
}

void
mqtt_filter_request_free(struct mqtt_conn *m)
{
    struct filter_request *a = m->filter_request;
    if (!a)
        return;
    mem_free(a->text);
    mem_free(a->code_at);
    mem_free(a->code);
    mem_free(a);
    m->filter_request = NULL;
}

/* Reads the packet's next filter into *f.  Returns false at the end of the packet, or when *count
 * has reached the limit for this turn.  Sets *from only if the filter has a prefix for history. */
static bool
next_filter(const struct mqtt_packet *p, struct filter_request *a, uint32_t *count,
            struct mqtt_filter *f, struct str *from)
{
    struct str rest = str_cut(p->filters, a->taken, p->filters.n);
    if (*count == FILTERS_PER_TURN || !mqtt_filter_next(p, &rest, f))
        return false;
    mqtt_history_split_filter(&f->text, from);
    a->taken = p->filters.n - rest.n;
    ++*count;
    return true;
}

/* Returns true, and schedules resume(), if the packet has filters left. */
static bool
is_unfinished(struct conn *c, const struct mqtt_packet *p, const struct filter_request *a)
{
    if (a->taken == p->filters.n)
        return false;
    if (!a->is_waiting)
        conn_again(c);
    return true;
}

static void
send_reason_codes(struct conn *c, const struct mqtt_conn *m, enum mqtt_type type, uint16_t id,
                  const struct filter_request *a)
{
    struct mqtt_writer writer;
    mqtt_begin(&writer, conn_out(c), m->version, type, 0);
    mqtt_put_u16(&writer, id);
    mqtt_properties_begin(&writer);
    mqtt_properties_end(&writer);
    if (type == MQTT_SUBACK || m->version == MQTT_5)
        mqtt_put_bytes(&writer, (struct str){a->code, a->code_count});
    mqtt_end(&writer);
}

/* ---- SUBSCRIBE ---- */

/* Returns the reason code if the client may not subscribe to `text`, and otherwise 0.  The name of
 * a share must not contain wildcards (MQTT-4.8.2-2). */
static uint8_t
filter_refusal(const struct conn *c, struct str text, bool *is_shared)
{
    struct str name = {0}, filter = text;
    *is_shared = mqtt_share_split(text, &name, &filter);
    if (filter_problem(filter) || (*is_shared && topic_problem(name)))
        return MQTT_FILTER_INVALID;
    if (*is_shared && server_facts(conn_server(c))->engine.lacks[FEATURE_SHARES])
        return MQTT_SHARED_NOT_SUPPORTED;
    /* A member of a share must be allowed to read everything that matches, because a message that
     * it may not read would be lost to all members. */
    bool may = *is_shared ? conn_may_join_share(c, filter) : conn_may_subscribe(c, filter);
    if (may && *is_shared && server_has_group(conn_server(c), name, filter))
        may = server_may_work_for_group(c, groups_find(server_groups(conn_server(c)), name));
    return may && !str_starts(filter, STR("$hearsay/")) ? 0 : MQTT_NOT_AUTHORIZED;
}

static void
apply_options(struct mqtt_conn *m, struct subscription *subscription, const struct mqtt_filter *f,
              uint32_t id)
{
    subscription->id                  = id;
    subscription->qos                 = f->qos;
    subscription->no_local            = f->no_local || m->is_bridge;
    subscription->retain_as_published = f->retain_as_published || m->is_bridge;
    subscription->refuses_retained    = f->retain_handling == 2;
    m->session->has_no_local |= subscription->no_local;
}

static bool
has_room_for_filter(const struct conn *c, const struct mqtt_session *s)
{
    return mqtt_filter_count(s) < mqtt_limits_of(c)->filters &&
           (s->expiry_s == 0 || !mqtt_save_is_full(mqtt_server_of(c)));
}

/* Adds a new subscription to the session.  Returns 0, or the reason code for refusing it. */
static uint8_t
add_filter(struct conn *c, struct mqtt_conn *m, struct filter_request *a, struct str text,
           bool is_shared)
{
    struct mqtt_session *s = m->session;
    if (!has_room_for_filter(c, s) ||
        (s->expiry_s > 0 && s->claim &&
         !mqtt_held_reserve(s, text.n + mqtt_server_of(c)->text.n)) ||
        (is_shared && mqtt_share_join(c, s, text) != ERR_OK))
        return MQTT_QUOTA_EXCEEDED;
    mqtt_server_of(c)->counts.filters++;
    struct subscription *subscription =
        subscriptions_add(mqtt_edit_subscriptions(s, is_shared), text);
    subscription->lsn = server_lsn(conn_server(c));
    if (is_shared)
        return 0;
    a->code_at[a->count] = a->code_count;
    a->text[a->count++]  = text;
    return 0;
}

/* Returns the value of the user property "from", or an empty string. */
static struct str
find_from(struct str properties)
{
    struct mqtt_property p;
    while (mqtt_property_next(&properties, &p))
        if (p.id == MQTT_USER_PROPERTY && str_eq(p.name, STR("from")))
            return p.text;
    return STR("");
}

/* Parses the start of a filter's history into mqtt_server.text.  Returns 0, or the reason code for
 * refusing the filter.  A shared subscription cannot have history, because its members have one
 * position in common. */
static uint8_t
parse_history(const struct mqtt_session *s, struct str filter, struct str from, bool is_shared)
{
    struct buf *history = &server_mqtt(s->server)->text;
    buf_reset(history);
    if (from.n == 0)
        return 0;
    bool        is_last = str_starts(from, STR(MQTT_LAST_PREFIX));
    const char *why     = is_shared ? "shared subscriptions have none" : NULL;
    if (!why && !mqtt_history_parse_from(s->server, from, history))
        why = is_last ? "the number must be from 1 to 1000000"
                      : "it must be 'earliest', a time such as 10m, or a cursor";
    if (!why)
        return 0;
    conn_report_refusal(
        s->conn,
        &(struct refusal){.kind = REFUSAL_SUBSCRIPTION, .code = "bad_history", .topic = filter},
        "it cannot get history from '%.*s': %s", STR_ARG(str_cut(from, 0, 40)), why);
    return MQTT_NOT_ACCEPTED;
}

/* Returns the lsn that the conn reads next.  If that is not known yet, this returns the end of the
 * log, and the client may receive a retained message twice. */
static uint64_t
read_position(const struct mqtt_conn *m)
{
    uint64_t lsn = m->sub ? sub_lsn(m->sub) : 0;
    return lsn > 0 ? lsn : server_lsn(m->session->server);
}

static void
request_retained(struct mqtt_conn *m, struct subscription *subscription, bool is_new)
{
    struct mqtt_session *s    = m->session;
    uint64_t             upto = 0;
    if (!is_new)
        upto = mqtt_absence_on_subscribe(&m->absence, read_position(m), s->qos0_from_lsn);
    if (upto < subscription->lsn) /* even if the conn lags, the log brings it nothing older */
        upto = subscription->lsn;
    if (s->crash_repeats == REPEATS_SKIPPED)
        s->crash_repeats = REPEATS_ONLY_RETAINED;
    mqtt_retained_request(s, subscription, upto);
}

/* Applies this turn's filters to the session, and records their reason codes.  Collects the new
 * filters in a->text for add_to_server(). */
static void
apply_filters(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p,
              struct filter_request *a)
{
    struct mqtt_property id       = {0};
    uint32_t             count    = 0;
    struct str           all_from = find_from(p->properties), from = all_from;
    size_t               applied = a->taken;
    struct mqtt_filter   f;
    mqtt_property_find(p->properties, MQTT_SUBSCRIPTION_ID, &id);
    mqtt_read_wanted_properties(m, p->properties);
    for (a->count = 0; next_filter(p, a, &count, &f, &from); from = all_from) {
        bool                  is_shared;
        uint8_t               refusal = filter_refusal(c, f.text, &is_shared);
        struct subscriptions *all     = mqtt_edit_subscriptions(m->session, is_shared);
        bool                  is_new  = !subscriptions_find(all, f.text);
        if (refusal == 0)
            refusal = parse_history(m->session, f.text, from, is_shared);
        a->is_waiting = refusal == 0 && is_new && is_shared && has_room_for_filter(c, m->session) &&
                        !mqtt_share_prepare(m->session, f.text);
        if (a->is_waiting) {
            a->taken = applied;
            return;
        }
        const struct str whole = str_cut(p->filters, applied + 2, a->taken - 1); /* with a prefix */
        applied                = a->taken;
        if (refusal == 0 && is_new)
            refusal = add_filter(c, m, a, f.text, is_shared);
        if (f.text.n == 0) /* the decoder refuses an empty filter, so it had a prefix */
            mqtt_explain_filter(c, whole, refusal, "a filter must follow, as in $from/10m/home/#");
        else if (refusal != 0 && refusal != MQTT_NOT_ACCEPTED) /* parse_history() reports its own */
            mqtt_explain_filter(c, f.text, refusal, NULL);
        struct subscription *subscription = refusal == 0 ? subscriptions_find(all, f.text) : NULL;
        if (subscription)
            apply_options(m, subscription, &f, id.number);
        if (subscription && is_shared && subscription->qos == 2 &&
            mqtt_share_is_work(m->session, f.text))
            subscription->qos = 1; /* a work group finishes a message on PUBACK */
        if (subscription && is_new && !is_shared) {
            subscriptions_set_history(&m->session->subscriptions, subscription,
                                      buf_str(&mqtt_server_of(c)->text));
            subscriptions_set_last(all, subscription, mqtt_last_parse(from));
            mqtt_past_begin(conn_server(c), subscription);
        }
        if (subscription && !is_shared &&
            (f.retain_handling == 0 || (f.retain_handling == 1 && is_new)))
            request_retained(m, subscription, is_new);
        if (subscription) {
            subscriptions_mark_stale(all, subscription);
            mqtt_save_subscription(m->session, subscription);
            mqtt_records_update(m->session);
            if (subscription->qos == 2)
                mqtt_packet_ids_on_qos2(m->session);
        }
        a->code[a->code_count++] = subscription ? subscription->qos : refusal;
    }
}

static enum err
add_to_server(struct conn *c, struct mqtt_conn *m, const struct filter_request *a)
{
    const struct filter_change  change = {.add = a->text, .add_count = a->count};
    const struct subscribe_args args   = {
          .filter        = a->text,
          .filter_count  = a->count,
          .takes_relayed = true,
          .is_early      = true,
          .from          = FROM_LSN,
          /* Start at the end of the local log, not after the messages that peers have announced,
           * because the retained messages also come from the local store. */
          .lsn = server_lsn(conn_server(c))};
    if (a->count == 0)
        return ERR_OK;
    if (!m->sub) { /* without filters so far, the client cannot have missed anything */
        vector_fini(&m->session->seen);
        m->session->resumes_by_vector = false;
    }
    return m->sub ? server_change_filters(c, m->sub, &change)
                  : server_subscribe(c, &args, 0, &m->sub);
}

static void
subscribe_sys(const struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct str         rest = p->filters, from;
    struct mqtt_filter f;
    while (mqtt_filter_next(p, &rest, &f)) {
        mqtt_history_split_filter(&f.text, &from);
        if (!str_starts(f.text, STR("$SYS")))
            continue; /* thousands of lookups would make this turn long */
        const struct subscription *subscription =
            subscriptions_find(&m->session->subscriptions, f.text);
        if (subscription)
            mqtt_sys_subscribe(m->session, f.text, subscription->retained_upto > 0);
    }
}

enum err
mqtt_subscribe(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct filter_request *a = begin_filter_request(m, p);
    m->cache.is_known        = false;
    apply_filters(c, m, p, a);
    if (add_to_server(c, m, a) != ERR_OK) {
        for (uint32_t i = 0; i < a->count; i++) {
            mqtt_explain_filter(c, a->text[i], MQTT_QUOTA_EXCEEDED,
                                server_limit_text(c, LIMIT_SUBSCRIPTIONS));
            mqtt_server_of(c)->counts.filters--;
            subscriptions_remove(&m->session->subscriptions, a->text[i]);
            mqtt_save_drop_subscription(m->session, a->text[i]);
            a->code[a->code_at[i]] = MQTT_QUOTA_EXCEEDED;
        }
    }
    if (is_unfinished(c, p, a))
        return ERR_BUSY;
    for (uint32_t i = 0; i < a->code_count && m->version < MQTT_5; i++)
        if (a->code[i] >= MQTT_UNSPECIFIED)
            a->code[i] = MQTT_UNSPECIFIED;
    if (a->count > 0 || m->session->shared->count > 0)
        mqtt_records_expedite(m->session);
    send_reason_codes(c, m, MQTT_SUBACK, p->id, a);
    mqtt_filter_request_free(m);
    subscribe_sys(m, p);
    if (m->session->retained || m->session->subscriptions.history_count > 0)
        mqtt_deliver(c, m);
    mqtt_shares_deliver(m->session);
    return ERR_OK;
}

/* ---- UNSUBSCRIBE ---- */

/* Removes a subscription from the session, and returns false if there is none.  While messages are
 * in flight, the filter is kept in resend_filters, because their delivery must be completed
 * (MQTT-3.10.4-3). */
static bool
drop_filter(struct mqtt_conn *m, struct str text)
{
    struct mqtt_session *s = m->session;
    struct str           name, filter = text;
    bool                 is_shared = mqtt_share_split(text, &name, &filter);
    mqtt_records_drop_subscription(s, text);
    if (!subscriptions_remove(mqtt_edit_subscriptions(s, is_shared), text))
        return false;
    server_mqtt(s->server)->counts.filters--;
    mqtt_save_drop_subscription(s, text);
    if (is_shared)
        mqtt_share_quit(s, text);
    if (s->flights.count > 0 || m->is_resending)
        mqtt_keep_resend_filter(s, filter);
    return true;
}

static void
drop_from_server(struct conn *c, struct mqtt_conn *m, const struct str *text, uint32_t count)
{
    if (!m->sub || count == 0)
        return;
    if (m->session->subscriptions.count == 0) {
        server_unsubscribe(c, m->sub);
        m->sub = NULL;
        return;
    }
    const struct filter_change change = {.drop = text, .drop_count = count};
    enum err                   e      = server_change_filters(c, m->sub, &change);
    CHECK(e == ERR_OK); /* removing filters cannot exceed a limit */
}

enum err
mqtt_unsubscribe(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct filter_request *a     = begin_filter_request(m, p);
    uint32_t               count = 0;
    struct str             from;
    struct mqtt_filter     f;
    m->cache.is_known = false;
    for (a->count = 0; next_filter(p, a, &count, &f, &from);) {
        uint32_t before          = m->session->subscriptions.count;
        bool     was_there       = drop_filter(m, f.text);
        a->code[a->code_count++] = was_there ? MQTT_SUCCESS : MQTT_NO_SUBSCRIPTION;
        if (before > m->session->subscriptions.count)
            a->text[a->count++] = f.text;
    }
    mqtt_history_on_unsubscribe(c, m->session);
    if (!m->is_resending)
        drop_from_server(c, m, a->text, a->count);
    if (is_unfinished(c, p, a))
        return ERR_BUSY;
    send_reason_codes(c, m, MQTT_UNSUBACK, p->id, a);
    mqtt_filter_request_free(m);
    return ERR_OK;
}

/* ---- resuming a session ---- */

/* Appends the table's filters to the `count` filters in `text`, leaving out those in `except`,
 * which may be NULL.  Returns the new count. */
static uint32_t
list_filters(const struct subscriptions *table, const struct subscriptions *except,
             struct str *text, uint32_t count)
{
    for (uint32_t i = 0; i < table->count; i++)
        if (!except || !subscriptions_find(except, table->at[i]->filter))
            text[count++] = table->at[i]->filter;
    return count;
}

void
mqtt_drop_resend_filters(struct conn *c, struct mqtt_conn *m)
{
    const struct mqtt_session *s    = m->session;
    struct str                *text = mem_new(s->resend_filters->count * sizeof *text);
    drop_from_server(c, m, text, list_filters(s->resend_filters, &s->subscriptions, text, 0));
    mem_free(text);
}

void
mqtt_resubscribe_step(struct conn *c, struct mqtt_conn *m)
{
    struct resubscribe *j    = m->resubscribe;
    const uint32_t      left = j->count - j->next;
    /* In a session store's engine, a filter that is added later starts at the end of its log. */
    const uint32_t n =
        left < RESUBSCRIBE_PER_TURN || m->session->claim ? left : RESUBSCRIBE_PER_TURN;
    const struct str           *add       = j->text + j->next;
    enum err                    e         = ERR_OK;
    const struct mqtt_session  *s         = m->session;
    bool                        by_vector = s->resumes_by_vector && j->lsn == m->resend_until;
    const struct subscribe_args first     = {.filter        = add,
                                             .filter_count  = n,
                                             .from          = by_vector ? FROM_CURSOR : FROM_LSN,
                                             .cursor        = s->seen,
                                             .cursor_stamp  = s->seen_stamp,
                                             .ignores_gaps  = true,
                                             .lsn           = j->lsn,
                                             .takes_relayed = true,
                                             .is_early      = true};
    if (m->sub)
        e = server_change_filters(c, m->sub, &(struct filter_change){.add = add, .add_count = n});
    else if (n > 0)
        e = server_subscribe(c, &first, 0, &m->sub);
    j->next += n;
    if (e != ERR_OK) { /* the session keeps its position */
        mqtt_explain_closing(c, MQTT_QUOTA_EXCEEDED, server_limit_text(c, LIMIT_SUBSCRIPTIONS));
        m->fail_reason = MQTT_QUOTA_EXCEEDED;
    }
    if (e != ERR_OK || j->next < j->count) {
        conn_again(c);
        return;
    }
    mem_free(j);
    m->resubscribe = NULL;
}

static void
subscribe_from(struct conn *c, struct mqtt_conn *m, uint64_t lsn)
{
    const struct mqtt_session *s = m->session;
    size_t bytes = (s->subscriptions.count + s->resend_filters->count) * sizeof(struct str);
    struct resubscribe *j = mem_new(sizeof *j + bytes);
    j->lsn                = lsn;
    j->count              = list_filters(&s->subscriptions, NULL, j->text, 0);
    j->count              = list_filters(s->resend_filters, &s->subscriptions, j->text, j->count);
    if (j->count > CLIENT_FILTERS_MAX)
        j->count = CLIENT_FILTERS_MAX;
    m->resubscribe = j;
    mqtt_resubscribe_step(c, m);
}

void
mqtt_resume_subscriptions(struct conn *c, struct mqtt_conn *m)
{
    subscribe_from(c, m, mqtt_begin_resend(m));
    mqtt_deliver(c, m);
}

void
mqtt_rewind(struct conn *c, struct mqtt_conn *m, uint64_t lsn)
{
    server_unsubscribe(c, m->sub);
    m->sub = NULL;
    subscribe_from(c, m, lsn);
}
