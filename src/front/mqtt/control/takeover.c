/* takeover.c - makes a CONNECT wait for the other brokers.  See takeover.h; adopt.c turns their
 * answers into a local session. */
#include "front/mqtt/control/takeover.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "front/cluster.h"
#include "front/drain.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/adopt.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/control/other_owners.h"
#include "front/mqtt/control/restart.h"
#include "front/mqtt/control/rival.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/wills.h"

#include <inttypes.h>

enum { LONG_LOGIN_MS = 100 }; /* no client gives up on a login sooner */

struct mqtt_takeover {
    struct conn *conn;
    struct list  in;            /* link in mqtt_restart.waiting */
    struct list  run_link;      /* link in mqtt_restart.asking or .answered */
    uint64_t     key;           /* hash of the client id */
    struct mono  read_at;       /* of the CONNECT */
    struct mono  login_wait_at; /* when the login began to wait; 0 if it has not */
    bool         is_asked, is_answered, is_stale, is_owner_checked, is_unpacked;
    bool         is_here;  /* the client had another connection here, so no broker was asked */
    bool         forks;    /* the session that is resumed may not have its latest state */
    bool         replaces; /* another broker had a session of another user, which ends */
    struct taken taken;    /* holds a reference to its session and to its records */
};

/* ---- asking the other brokers ---- */

static void
ask_other_brokers(struct conn *c, struct mqtt_conn *m, struct str client, bool is_clean)
{
    struct mqtt_server        *mqtt = mqtt_server_of(c);
    const struct mqtt_session *own  = mqtt_session_find(mqtt, client);
    struct take_args           args = {.key                  = hash64(client),
                                       .is_clean             = is_clean,
                                       .is_here              = own && own->conn,
                                       .user                 = mqtt_caller_of(c),
                                       .has_foreign_sessions = mqtt->records->has_foreign_sessions};
    buf_reset(&mqtt->text);
    buf_sayf(&mqtt->text, MQTT_RECORDS "%016" PRIx64 "/\n" MQTT_WILLS "%016" PRIx64 "/\n", args.key,
             args.key);
    args.is_claimed          = m->is_claimed;
    args.records             = buf_str(&mqtt->text);
    m->takeover->key         = args.key;
    m->takeover->is_asked    = true;
    m->takeover->is_here     = args.is_here;
    m->takeover->is_answered = server_take(c, &args, &m->takeover->taken.stamp) != ERR_OK;
    if (!m->takeover->is_answered)
        list_push_back(&mqtt->restart->asking, &m->takeover->run_link);
}

void
mqtt_taken(struct conn *c, enum err err, const struct taken *taken)
{
    struct mqtt_conn     *m = conn_state(c);
    struct mqtt_takeover *a = m->takeover;
    a->is_answered          = true;
    a->is_stale |= err != ERR_OK;
    a->taken      = *taken;
    a->taken.ends = STR("");
    mqtt_rival_on_named_ends(mqtt_server_of(c), taken->ends);
    if (taken->session)
        blob_keep((void *)(uintptr_t)taken->session);
    if (taken->records)
        blob_keep((void *)(uintptr_t)taken->records);
    list_remove(&a->run_link);
    if (err == ERR_OK)
        list_push_back(&mqtt_server_of(c)->restart->answered, &a->run_link);
    conn_again(c);
}

/* Has every other broker said what it has of the client? */
static bool
have_all_answered(const struct server *s, const struct mqtt_takeover *a)
{
    return !a->taken.is_alone && !server_is_lost(s, STR(""), 0);
}

static void
report_connection(struct mqtt_session *s, uint64_t stamp, bool in_partition)
{
    mqtt_session_report(s, (struct ownership_fact){.kind         = ON_CONNECT,
                                                   .stamp        = stamp,
                                                   .user         = conn_caller_name(s->conn),
                                                   .in_partition = in_partition});
}

static void
finish_accepted(struct mqtt_conn *m, struct mqtt_session *s, const struct mqtt_takeover *a)
{
    bool has_others  = server_has_others(s->server);
    bool is_complete = have_all_answered(s->server, a);
    bool was_forked  = s->is_forked;
    /* A new session is a fork as well, if an unreachable broker may have an older one. */
    bool is_new = s->ownership.stamp == 0;
    /* If no broker was asked, a cut may have begun unnoticed. */
    report_connection(s, a->taken.stamp, !is_complete || (has_others && a->is_here && !is_new));
    m->rival_at               = server_now(s->server);
    s->position.has_old_stamp = s->ownership.has_moved;
    mqtt_dedup_on_connect(s);
    mqtt_replica_send_again(s); /* the replicas at the peers have the old stamp */
    if (!has_others)
        return;
    mqtt_packet_ids_on_connect(s, a->forks || (is_new && !is_complete), is_complete);
    m->is_in_doubt = s->is_forked || a->is_here || !is_complete;
    if (s->is_forked != was_forked)
        mqtt_records_mark_outdated(s);
    else if (!s->has_record)
        mqtt_records_update(s);
}

void
mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s)
{
    struct mqtt_takeover *a = m->takeover;
    if (s && !a) { /* the broker has just made up the client id */
        report_connection(s, 0, false);
        mqtt_packet_ids_on_connect(s, false, true);
    }
    if (!a)
        return;
    if (s)
        finish_accepted(m, s, a);
    list_remove(&a->in);
    list_remove(&a->run_link);
    blob_drop((void *)(uintptr_t)a->taken.session);
    blob_drop((void *)(uintptr_t)a->taken.records);
    mem_free(a);
    m->takeover = NULL;
}

/* Checks, once, whether this user may have the sessions that other brokers have, or had when they
 * went down.  Returns DENIED if not. */
static enum err
check_owner_elsewhere(struct conn *c, struct mqtt_takeover *a, struct str client)
{
    struct mqtt_owner owner;
    if (a->is_owner_checked)
        return ERR_OK;
    enum owner_verdict verdict = mqtt_owner_judge_takeover(
        c, mqtt_session_find(mqtt_server_of(c), client), &a->taken, &owner);
    a->is_owner_checked = true;
    a->replaces |= verdict == OWNER_REPLACE;
    if (verdict != OWNER_DENY)
        return ERR_OK;
    mqtt_owner_log_denial(c, client, &owner);
    return ERR_DENIED;
}

/* ---- CONNECT ---- */

/* Has the client hung up without waiting for CONNACK?  It may have given up on this broker long
 * ago, and be connected to another one.  A client that has sent further packets is served, because
 * it may merely not care about the answers. */
static bool
is_abandoned(const struct conn *c, const struct mqtt_conn *m)
{
    return m->is_connect_last && conn_is_hung_up(c) && server_has_others(conn_server(c));
}

bool
mqtt_takeover_is_abandoned(const struct conn *c, const struct mqtt_conn *m)
{
    return m->takeover && is_abandoned(c, m);
}

uint64_t
mqtt_takeover_doubtful_ms(const struct conn *c, const struct mqtt_conn *m)
{
    return m->takeover && m->is_connect_last
               ? server_input_age_ms(conn_server(c), m->takeover->read_at)
               : 0;
}

/* Would this CONNECT leave no trace?  A health check sends such a packet, and may close its half of
 * the connection before it reads CONNACK. */
static bool
is_traceless(const struct mqtt_server *mqtt, const struct mqtt_connect *k)
{
    struct mqtt_property expiry;
    return k->clean && !k->has_will && !mqtt_session_find(mqtt, k->client) &&
           !mqtt_property_find(k->properties, MQTT_SESSION_EXPIRY, &expiry);
}

/* Resumes the connection after MQTT_RETRY_MS. */
static void
retry_soon(struct mqtt_server *mqtt, struct mqtt_takeover *a)
{
    list_move_back(&mqtt->restart->waiting, &a->in);
    mqtt_timer_within(mqtt->server, &mqtt->restart->retry, MQTT_RETRY_MS);
}

/* A broker has the records as soon as it has met one peer.  The client's session and will may be at
 * another peer, whose link is about to open. */
static bool
is_meeting_peers(const struct server *s)
{
    return mono_since(server_now(s), server_facts(s)->started) < MQTT_PEER_WAIT_MS &&
           server_has_others(s) && server_has_caught_up(s) && !server_readiness(s).has_caught_up;
}

/* Asks the other brokers if that is possible and necessary.  Returns OK, BUSY or STALE. */
static enum err
begin_takeover(struct conn *c, struct mqtt_conn *m, const struct mqtt_connect *k)
{
    struct mqtt_server   *mqtt = mqtt_server_of(c);
    struct mqtt_takeover *a    = m->takeover;
    list_remove(&a->in);
    /* The socket is not read while the login waits, so the end of the connection is still unseen.
     */
    if (a->login_wait_at.ms != 0 && server_has_others(mqtt->server) &&
        mono_since(server_now(mqtt->server), a->login_wait_at) >= LONG_LOGIN_MS) {
        a->login_wait_at = (struct mono){0};
        retry_soon(mqtt, a);
        return ERR_BUSY;
    }
    if (is_abandoned(c, m)) {
        a->is_asked = a->is_answered = true;
        return is_traceless(mqtt, k) ? ERR_OK : ERR_STALE;
    }
    if (!k->clean && !server_has_caught_up(mqtt->server)) {
        list_push_back(&mqtt->restart->waiting, &a->in);
        return ERR_BUSY;
    }
    if (is_meeting_peers(mqtt->server)) {
        retry_soon(mqtt, a);
        return ERR_BUSY;
    }
    /* The disk has one row for a client's will, which this connection would replace or delete.  The
     * previous will needs that row until the log takes its message. */
    if (server_readiness(mqtt->server).holds_publishes &&
        mqtt_will_is_known(mqtt, hash64(k->client))) {
        retry_soon(mqtt, a);
        return ERR_BUSY;
    }
    struct mqtt_session *own = mqtt_session_find(mqtt, k->client);
    if (own && !k->clean && mqtt_shares_await_progress(own)) {
        retry_soon(mqtt, a);
        return ERR_BUSY;
    }
    if (own)
        mqtt_session_review(own);
    /* The client has left its old connection here, and has ended the session elsewhere. */
    a->replaces = own && own->conn && own->ownership.rival == RIVAL_ENDED &&
                  !ownership_ended_unawares(&own->ownership);
    ask_other_brokers(c, m, k->client, k->clean);
    return ERR_OK;
}

/* Returns the conn's takeover, and creates it if there is none yet. */
static struct mqtt_takeover *
takeover_of(struct conn *c, struct mqtt_conn *m)
{
    if (!m->takeover) {
        m->takeover          = mem_new(sizeof *m->takeover);
        m->takeover->conn    = c;
        m->takeover->read_at = server_now(conn_server(c));
        list_init(&m->takeover->in);
        list_init(&m->takeover->run_link);
    }
    return m->takeover;
}

void
mqtt_takeover_on_login_wait(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_takeover *a = takeover_of(c, m);
    if (a->login_wait_at.ms == 0)
        a->login_wait_at = server_now(conn_server(c));
}

enum err
mqtt_takeover_await_drain(struct conn *c, struct mqtt_conn *m, struct str client)
{
    const struct mqtt_session *s = mqtt_session_find(mqtt_server_of(c), client);
    if (!s || !s->conn || conn_drain(s->conn, DRAIN_FOR_RECONNECT))
        return ERR_OK;
    if (m->takeover && m->is_connect_last && conn_is_hung_up(c))
        return ERR_STALE;
    retry_soon(mqtt_server_of(c), takeover_of(c, m));
    return ERR_BUSY;
}

bool
mqtt_takeover_has_client(struct mqtt_server *mqtt, uint64_t key)
{
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, key);
    if (s && s->conn && !conn_is_hung_up(s->conn))
        return true;
    LIST_EACH(at, &mqtt->restart->asking)
    {
        struct mqtt_takeover *a = LIST_OF(at, struct mqtt_takeover, run_link);
        if (a->key != key || conn_is_closing(a->conn))
            continue;
        a->is_stale = is_abandoned(a->conn, conn_state(a->conn));
        if (!a->is_stale)
            return true;
    }
    return false;
}

bool
mqtt_takeover_delays_handover(struct mqtt_server *mqtt, uint64_t key)
{
    LIST_EACH(at, &mqtt->restart->answered)
    {
        const struct mqtt_takeover *a = LIST_OF(at, struct mqtt_takeover, run_link);
        if (a->key != key || conn_is_closing(a->conn))
            continue;
        mqtt_timer_within(
            mqtt->server, &mqtt->restart->retry,
            MQTT_RETRY_MS); /* the server repeats the request in each turn of the loop */
        return true;
    }
    return false;
}

void
mqtt_takeover_resume_waiting(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->restart->waiting)
    {
        list_remove(at);
        conn_again(LIST_OF(at, struct mqtt_takeover, in)->conn);
    }
}

enum err
mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, const struct mqtt_connect *k, bool *is_clean)
{
    struct mqtt_server   *mqtt   = mqtt_server_of(c);
    struct str            client = k->client;
    struct mqtt_takeover *a      = takeover_of(c, m);
    enum err              e      = a->is_asked ? ERR_OK : begin_takeover(c, m, k);
    if (e != ERR_OK)
        return e;
    if (!a->is_answered)
        return ERR_BUSY;
    if (a->is_stale)
        return ERR_STALE;
    struct mqtt_session *own = mqtt_session_find(mqtt, client);
    if (own && !a->is_unpacked) /* records may have arrived during the wait */
        mqtt_session_review(own);
    if (check_owner_elsewhere(c, a, client) != ERR_OK)
        return ERR_DENIED;
    *is_clean |= a->replaces;
    if (a->is_unpacked) /* a rival may have won while the CONNECT waited for the log */
        return own && mqtt_is_lent(own) && !*is_clean ? ERR_STALE : ERR_OK;
    if (own && mqtt_is_lent(own) && mqtt_owner_verdict(own, mqtt_caller_of(c)) != OWNER_RESUME)
        mqtt_session_forget(own);
    if (mqtt_wills_resolve_old(mqtt, &a->taken, *is_clean) == ERR_BUSY) {
        retry_soon(mqtt, a);
        return ERR_BUSY;
    }
    if (*is_clean)
        mqtt_end_other_sessions(mqtt, mqtt_session_find(mqtt, client), a->taken.records);
    else
        a->forks = mqtt_adopt_session(c, client, &a->taken, have_all_answered(mqtt->server, a));
    a->is_unpacked = true;
    return ERR_OK;
}
