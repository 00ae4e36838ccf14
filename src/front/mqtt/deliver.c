/* Messages to clients, and what clients answer.
 *
 * A client that comes back may have messages that it did not acknowledge.  They are read from the
 * log again, and `again` says which they are, in the order in which they were sent: those that the
 * client acknowledged since are passed over, and a PUBREL that is owed leaves in its turn. */
#include "front/mqtt/deliver.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/mem.h"
#include "front/mqtt/draft.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/workers.h"

#include <string.h>

enum { MS_PER_S = 1000 };

/* ---- one message ---- */

/* How a message is to leave. */
struct sending {
    const struct entry  *entry;
    const struct said   *said;
    const struct wanted *wanted;
    uint32_t             expiry_s, share, attempt;
    uint64_t             group;
    uint16_t             id;
    uint8_t              qos;
    bool                 is_again, is_retained, is_past;
};

/* The alias of a topic; 0: it gets none.  *is_new: the client has yet to be told. */
static uint16_t
find_alias(struct mqtt_conn *m, struct str topic, bool *is_new)
{
    *is_new = false;
    for (uint16_t i = 0; i < m->alias_out_count; i++)
        if (str_eq(m->alias_out[i], topic))
            return (uint16_t)(i + 1);
    if (m->alias_out_count == m->alias_out_max)
        return 0;
    if (!m->alias_out)
        m->alias_out = mem_new(m->alias_out_max * sizeof *m->alias_out);
    uint8_t *copy = mem_new(topic.n);
    memcpy(copy, topic.p, topic.n);
    m->alias_out[m->alias_out_count++] = (struct str){copy, topic.n};
    *is_new                            = true;
    return m->alias_out_count;
}

static void
forget_last_alias(struct mqtt_conn *m)
{
    mem_free((void *)(uintptr_t)m->alias_out[--m->alias_out_count].p);
}

/* Properties of this client's copy alone. */
static struct str
write_own_properties(struct buf *to, const struct sending *s, uint16_t alias)
{
    struct mqtt_writer w = {.out = to, .version = MQTT_5};
    buf_reset(to);
    if (s->said->expires)
        mqtt_put_number(&w, MQTT_MESSAGE_EXPIRY, s->expiry_s);
    if (alias != 0)
        mqtt_put_number(&w, MQTT_TOPIC_ALIAS, alias);
    for (uint32_t i = 0; i < s->wanted->id_count; i++)
        mqtt_put_number(&w, MQTT_SUBSCRIPTION_ID, s->wanted->id[i]);
    if (s->attempt > 0) {
        uint8_t digits[DIGITS_U64_MAX];
        mqtt_put_user(&w, STR("attempt"),
                      (struct str){digits, digits_u64((char *)digits, s->attempt)});
    }
    return buf_str(to);
}

/* False: it is longer than the client takes, and nothing was written. */
static bool
write_publish(struct conn *c, struct mqtt_conn *m, const struct sending *s)
{
    struct mqtt_home *h      = mqtt_home_of(c);
    bool              is_new = false;
    uint16_t          alias  = s->is_again ? 0 : find_alias(m, s->entry->topic, &is_new);
    struct mqtt_sent  sent   = {
           .qos     = s->qos,
           .dup     = s->is_again,
           .retain  = s->is_retained || (s->said->retain && s->wanted->retain_as_published),
           .id      = s->id,
           .topic   = alias != 0 && !is_new ? STR("") : s->entry->topic,
           .payload = s->entry->body,
           .is_long = entry_is_long(s->entry),
    };
    if (m->version == MQTT_5) {
        sent.properties = s->said->properties;
        sent.more       = write_own_properties(&h->own_properties, s, alias);
    }
    /* With QoS 2, the packet is held back until its identifier is on disk. */
    bool is_shared = !sent.is_long && sent.payload.n >= SHARED_BODY_BYTES && s->qos < 2 &&
                     mqtt_may_share(m) && conn_may_write_slice(c, sent.payload, s->entry->blob);
    if (mqtt_publish_bytes(m->version, &sent) <= m->bytes_max) {
        sent.is_long |= is_shared; /* its payload is written by itself */
        if (sent.is_long || s->qos == 2 || !mqtt_draft_publish(c, &sent, s->entry->blob))
            mqtt_put_publish(conn_out(c), m->version, &sent);
        if (sent.is_long && s->qos == 2 && !s->is_again)
            mqtt_note_now(m->session); /* it waits for that, as a short one does */
        if (is_shared)
            conn_write_slice(c, sent.payload, s->entry->blob);
        else if (sent.is_long)
            mqtt_write_long(
                c, m, &(struct long_body){sent.payload, s->entry->blob, .mark = s->entry->mark});
        h->sys.traffic.bytes_sent += sent.is_long ? sent.payload.n : 0;
        h->sys.traffic.publish_bytes_sent += sent.is_long ? sent.payload.n : 0;
        return true;
    }
    h->counts.too_long++;
    if (is_new)
        forget_last_alias(m);
    return false;
}

/* Seconds that are left to it; false: its time is over. */
static bool
is_in_time(const struct server *s, const struct entry *e, const struct said *said, uint32_t *left_s)
{
    if (!said->expires)
        return true;
    int64_t age_ms = server_wall(s).ms - e->wall.ms;
    int64_t age_s  = age_ms > 0 ? age_ms / MS_PER_S : 0;
    *left_s        = age_s < said->expiry_s ? (uint32_t)(said->expiry_s - age_s) : 0;
    return *left_s > 0;
}

/* A message has that at which it was published, unless the client wants less. */
static uint8_t
lower_qos(const struct said *said, uint8_t wanted)
{
    return said->qos < wanted ? said->qos : wanted;
}

/* ---- again ---- */

/* Where a client goes on that came from another broker only its cursor tells: until 0. */
uint64_t
mqtt_begin_again(struct mqtt_conn *m)
{
    struct mqtt_session *s        = m->session;
    bool                 is_moved = s->is_moved;
    uint64_t             place    = s->lsn > 0 ? s->lsn : server_lsn(s->server);
    uint64_t             first    = UINT64_MAX;
    m->again.at                   = flights_in_order(&s->flights);
    m->again.next                 = 0;
    m->again.count                = s->flights.count;
    m->again.until                = is_moved ? 0 : place;
    m->again.last                 = 0;
    m->is_again                   = true;
    for (uint32_t i = 0; i < m->again.count; i++) {
        const struct flight *f = &m->again.at[i];
        if (f->is_received)
            continue;
        first         = f->lsn < first ? f->lsn : first;
        m->again.last = f->lsn;
    }
    /* History lies far back: what comes behind it has to be read for the client only once. */
    m->again.goes_back =
        m->again.last > 0 && (m->again.last >= m->again.until || s->wishes.past_count > 0);
    bool is_behind = m->again.last > 0 && (is_moved || first < place);
    return is_behind ? first : m->again.until;
}

/* Pass over what stands before this lsn: a PUBREL leaves, and what is gone from the log is over. */
static void
go_on_again(struct conn *c, struct mqtt_conn *m, uint64_t lsn)
{
    struct again *a = &m->again;
    for (; a->at && a->next < a->count; a->next++) {
        const struct flight *next   = &a->at[a->next];
        struct flight       *flight = flight_find(&m->session->flights, next->id);
        if (!flight)
            continue;
        if (!next->is_received && next->lsn >= lsn)
            return;
        if (next->is_received)
            mqtt_put_ack(conn_out(c), m->version, MQTT_PUBREL, next->id, MQTT_SUCCESS);
        else
            flight_end(&m->session->flights, flight);
    }
    bool goes_back = a->goes_back && m->sub;
    mem_free(a->at);
    *a = (struct again){.until = a->until};
    if (goes_back)
        mqtt_subscribe_back(c, m, a->until);
}

/* Or passed over, if the client does not have it. */
static bool
is_sent_again(const struct mqtt_conn *m, const struct entry *e)
{
    return e->live == 0 && (e->lsn < m->again.until || m->again.goes_back);
}

/* ---- the next message ---- */

/* It may be in flight twice: by a filter of the client, and by one that it shares. */
static void
send_again(struct conn *c, struct mqtt_conn *m, struct sending *s, struct wanted *wanted)
{
    s->is_again = true;
    for (;;) {
        go_on_again(c, m, s->entry->lsn);
        if (!m->again.at || m->again.at[m->again.next].lsn != s->entry->lsn)
            return;
        if (m->quota == 0) { /* the second of them waits */
            mqtt_subscribe_back(c, m, s->entry->lsn);
            return;
        }
        struct flight *flight = flight_find(&m->session->flights, m->again.at[m->again.next++].id);
        s->id                 = flight->id;
        s->qos                = flight->wants_pubrec ? 2 : 1;
        s->is_retained        = flight->is_retained;
        flight->mark          = s->entry->mark;
        if (flight->share != 0)
            wish_want(mqtt_share_wish(m->session, flight->share), wanted);
        if (write_publish(c, m, s))
            m->quota--;
        else
            flight_end(&m->session->flights, flight);
    }
}

/* False: it is longer than the client takes. */
static bool
send_new(struct conn *c, struct mqtt_conn *m, struct sending *s)
{
    struct flights *f      = &m->session->flights;
    struct flight  *flight = NULL;
    if (s->qos > 0) {
        flight              = flight_add(f, s->entry->lsn, s->qos == 2);
        flight->mark        = s->entry->mark;
        flight->share       = s->share;
        flight->group       = s->group;
        flight->attempt     = s->attempt;
        flight->is_retained = s->is_retained;
        flight->is_past     = s->is_past;
        f->past_count += s->is_past;
        s->id = flight->id;
    }
    bool is_sent = write_publish(c, m, s);
    if (s->qos == 2) {
        mqtt_note_now(m->session); /* the client tells its messages by their identifiers */
        mqtt_spare_owe(m->session);
    } else {
        mqtt_note_later(m->session);
    }
    if (flight && is_sent)
        m->quota--;
    else if (flight)
        flight_end(f, flight);
    return is_sent;
}

/* False: others must not get the same bytes. */
static bool
send_entry(struct conn *c, struct mqtt_conn *m, const struct entry *e)
{
    struct mqtt_home *h = mqtt_home_of(c);
    struct said       said;
    struct sending    s        = {.entry = e, .said = &said, .wanted = &h->wanted};
    bool              is_again = is_sent_again(m, e);
    if (e->gap_to != 0)
        return true; /* MQTT has no word for what is gone */
    headers_read(e->headers, &h->text, &said);
    wishes_match(&m->session->wishes, e->topic, e->live == 0 ? e->lsn : 0,
                 said.publisher == m->session->hash, &h->wanted);
    bool is_in = is_in_time(h->server, e, &said, &s.expiry_s);
    if (is_again) {
        send_again(c, m, &s, &h->wanted);
        return false;
    }
    if (m->again.at && !m->again.goes_back)
        go_on_again(c, m, m->again.until);
    s.qos = lower_qos(&said, h->wanted.qos);
    if ((s.qos == 0 && e->live == 0 && e->lsn < m->session->sure_lsn) ||
        mqtt_will_is_wrong(h, &said))
        return false;
    if (h->wanted.is_wanted && is_in)
        send_new(c, m, &s);
    h->counts.expired += h->wanted.is_wanted && !is_in;
    return !said.expires;
}

void
mqtt_send_shared(struct conn *c, const struct entry *e, const struct wish *w, uint32_t share)
{
    struct mqtt_home *h = mqtt_home_of(c);
    struct said       said;
    struct sending    s = {.entry = e, .said = &said, .wanted = &h->wanted, .share = share};
    headers_read(e->headers, &h->text, &said);
    wish_want(w, &h->wanted);
    s.qos = lower_qos(&said, w->qos);
    if (mqtt_will_is_wrong(h, &said))
        return;
    if (is_in_time(h->server, e, &said, &s.expiry_s))
        send_new(c, conn_state(c), &s);
    else
        h->counts.expired++;
}

enum err
mqtt_send_work(struct conn *c, const struct entry *e, const struct wish *w, uint64_t group,
               uint32_t attempt)
{
    struct mqtt_home *h = mqtt_home_of(c);
    struct said       said;
    struct entry      once = *e;
    struct sending    s    = {.entry   = &once,
                              .said    = &said,
                              .wanted  = &h->wanted,
                              .qos     = w->qos > 0,
                              .group   = group,
                              .attempt = attempt};
    once.lsn               = 0; /* as what is live, it is never sent to this client again */
    headers_read(e->headers, &h->text, &said);
    wish_want(w, &h->wanted);
    if (mqtt_will_is_wrong(h, &said) || !is_in_time(h->server, e, &said, &s.expiry_s))
        return ERR_STALE;
    return send_new(c, conn_state(c), &s) ? ERR_OK : ERR_LIMIT;
}

void
mqtt_send_fact(struct conn *c, struct str topic, struct str value, bool is_retained)
{
    struct mqtt_home  *h     = mqtt_home_of(c);
    struct mqtt_conn  *m     = conn_state(c);
    const struct entry entry = {.topic = topic, .body = value, .live = 1};
    const struct said  said  = {0};
    struct sending     s     = {
                .entry = &entry, .said = &said, .wanted = &h->wanted, .is_retained = is_retained};
    wishes_match(&m->session->wishes, topic, 0, false, &h->wanted);
    if (h->wanted.is_wanted && conn_may_read(c, topic))
        write_publish(c, m, &s);
}

void
mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e, const struct wish *w)
{
    struct mqtt_home *h  = mqtt_home_of(c);
    uint32_t          id = w->id;
    struct said       said;
    struct wanted     wanted = {.id = &id, .id_count = id > 0};
    struct sending    s      = {.entry = e, .said = &said, .wanted = &wanted, .is_retained = true};
    headers_read(e->headers, &h->text, &said);
    s.qos = lower_qos(&said, w->qos);
    if (is_in_time(h->server, e, &said, &s.expiry_s) && !mqtt_will_is_wrong(h, &said))
        send_new(c, m, &s);
}

void
mqtt_send_past(struct conn *c, struct mqtt_conn *m, const struct entry *e)
{
    struct mqtt_home *h = mqtt_home_of(c);
    struct said       said;
    struct sending    s = {.entry = e, .said = &said, .wanted = &h->wanted, .is_past = true};
    headers_read(e->headers, &h->text, &said);
    wishes_match_past(&m->session->wishes, e->topic, e->lsn, said.publisher == m->session->hash,
                      &h->wanted);
    s.qos = lower_qos(&said, h->wanted.qos);
    if (h->wanted.is_wanted && is_in_time(h->server, e, &said, &s.expiry_s) &&
        !mqtt_will_is_wrong(h, &said))
        send_new(c, m, &s);
}

bool
mqtt_may_send(const struct conn *c, const struct mqtt_conn *m)
{
    return m->quota > 0 && m->held.n < MQTT_HELD_BYTES && !m->held_long.blob &&
           m->session->flights.count < mqtt_flights_max(c);
}

bool
mqtt_is_free(const struct conn *c)
{
    const struct mqtt_conn *m = conn_state(c);
    return !conn_is_closing(c) && m->session && !m->again.at && mqtt_may_send(c, m);
}

/* ---- the same bytes for many ---- */

static struct alike
look_alike(const struct mqtt_conn *m)
{
    const struct wishes *w            = &m->session->wishes;
    struct alike         a            = {.lsn = m->session->sure_lsn, .is_known = true};
    bool                 as_published = w->count > 0 && w->at[0]->retain_as_published;
    a.face = m->version == MQTT_5 ? FACE_MQTT_5 + as_published : FACE_MQTT_3 + as_published;
    for (uint32_t i = 0; i < w->count; i++) {
        const struct wish *wish = w->at[i];
        if (wish->qos > 0 || wish->id != 0 || wish->no_local ||
            wish->retain_as_published != as_published)
            return a;
        a.lsn = wish->lsn > a.lsn ? wish->lsn : a.lsn;
    }
    a.is_so = m->alias_out_max == 0 && m->bytes_max >= MQTT_PACKET_BYTES_MAX;
    return a;
}

static uint64_t
write_alike(struct conn *c, const struct entry *e)
{
    return send_entry(c, conn_state(c), e) ? 1 : ENCODED_OUTPUT_PRIVATE;
}

/* All that there is; false: this client needs bytes of its own. */
static bool
deliver_alike(struct conn *c, struct mqtt_conn *m)
{
    if (!m->alike.is_known)
        m->alike = look_alike(m);
    if (!m->alike.is_so || m->is_again || sub_lsn(m->sub) < m->alike.lsn)
        return false;
    if (server_deliver(c, m->sub, m->alike.face, write_alike) != 0)
        mqtt_note_later(m->session);
    return true;
}

/* ---- all that there is ---- */

void
mqtt_deliver(struct conn *c, struct mqtt_conn *m)
{
    struct entry e;
    if (!m->session)
        return;
    while (m->sub && !m->joining && ((m->again.at && m->quota > 0) || mqtt_may_send(c, m))) {
        if (m->again.at && (m->again.last == 0 || sub_lsn(m->sub) > m->again.last))
            go_on_again(c, m, UINT64_MAX);
        else if ((!m->again.at &&
                  (!mqtt_retained_send(c, m) || !mqtt_past_send(c, m) || deliver_alike(c, m))) ||
                 !server_pull(c, m->sub, &e))
            break;
        else if (mqtt_may_send(c, m) || is_sent_again(m, &e))
            send_entry(c, m, &e);
        else if (e.live == 0) /* a message that the client may have is gone from the log */
            mqtt_subscribe_back(c, m, e.lsn);
    }
    if (m->joining)
        return;
    if (m->again.at && !m->sub)
        go_on_again(c, m, UINT64_MAX);
    if (m->again.at || !m->is_again)
        return;
    m->is_again = false;
    mqtt_subscribe_no_more(c, m);
    mqtt_shares_deliver(m->session);
}

/* ---- acknowledgements of the client ---- */

void
mqtt_acknowledged(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct flights *f        = &m->session->flights;
    struct flight  *flight   = flight_find(f, p->id);
    bool            was_full = !mqtt_may_send(c, m);
    if (p->type == MQTT_PUBREC && p->reason < MQTT_UNSPECIFIED) {
        if (flight && !flight->is_received) {
            flight->is_received = true;
            mqtt_note_now(m->session); /* after PUBREL, the client would take it for a new one */
            mqtt_spare_owe(m->session);
        }
        mqtt_put_ack(conn_out(c), m->version, MQTT_PUBREL, p->id, MQTT_SUCCESS);
        return;
    }
    if (!flight)
        return;
    mqtt_note_later(m->session);
    mqtt_share_acknowledged(m->session, flight->share);
    bool is_work = flight->group != 0;
    if (is_work)
        mqtt_work_acknowledged(c, flight, p->reason);
    flight_end(f, flight);
    mqtt_past_settle(m->session);
    m->quota += m->quota < m->quota_max;
    if (!was_full && !is_work)
        return;
    mqtt_deliver(c, m);
    mqtt_shares_deliver(m->session);
}
