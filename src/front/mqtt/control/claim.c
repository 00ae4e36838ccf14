/* claim.c - takes, writes and releases the values of clients.
 *
 *     READING -> FOUND -> TAKING -> HELD -> RELEASING
 *        ^        | ^
 *        |        v |
 *        `----- ASKING
 *
 * A key without a value goes from READING to HELD, and its first write decides who has it.
 *
 * A claim has at most one read or write in flight.  After a write that did not succeed, the broker
 * reads the value: if that still names this claim, the broker writes again, and otherwise it has
 * lost the client.  Other modules only set flags; all steps run in a timer or a reply.
 *
 * A broker publishes a will only after a write that began after the disconnect.  Otherwise a broker
 * that was frozen would publish the wills of clients that have long been connected elsewhere. */
#include "front/mqtt/control/claim.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "front/drain.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/snapshot.h"
#include "front/mqtt/control/install.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/value.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/will.h"
#include "front/render.h"

enum {
    CLAIMS_MAX = 1 << 24, /* the limits of sessions and connections are reached first */
    BUSY_MAX   = 256,
    /* After an outage, all claims are checked at this pace, so that clients are not held up. */
    CHECKS_PER_MS = 5,
};

#define TO(state) (1u << CLAIM_##state)
static const uint8_t allowed[] = {
    [CLAIM_READING]   = TO(FOUND) | TO(HELD),
    [CLAIM_FOUND]     = TO(ASKING) | TO(TAKING),
    [CLAIM_ASKING]    = TO(READING) | TO(FOUND),
    [CLAIM_TAKING]    = TO(READING) | TO(HELD),
    [CLAIM_HELD]      = TO(RELEASING),
    [CLAIM_RELEASING] = 0,
};

#define WAITER_OF(node) LIST_OF(node, struct claim_waiter, link)

static void step(void *ctx);

/* ---- the table of claims ---- */

static struct client_claim *
find_claim(const struct mqtt_server *mqtt, uint64_t key)
{
    return map_get(&mqtt->claims->by_key, key);
}

static struct mqtt_session *
session_of(const struct client_claim *claim)
{
    struct mqtt_session *s = mqtt_session_find_by_hash(claim->mqtt, claim->key);
    return s && s->claim ? s : NULL;
}

static struct client_claim *
add_claim(struct mqtt_server *mqtt, uint64_t key)
{
    struct client_claim *claim = pool_take(&mqtt->claims->pool);
    CHECK(claim);
    claim->mqtt     = mqtt;
    claim->key      = key;
    claim->id       = mqtt_random(mqtt);
    claim->timer    = (struct loop_timer){.fire = step, .ctx = claim};
    claim->write_at = MONO_NEVER;
    list_init(&claim->waiters);
    list_init(&claim->saving);
    list_init(&claim->link);
    map_add(&mqtt->claims->by_key, key, claim);
    mqtt_claim_schedule(claim, 0);
    return claim;
}

static void
wake_waiters(struct client_claim *claim)
{
    LIST_EACH(at, &claim->waiters)
    {
        if (conn_is_closing(WAITER_OF(at)->conn))
            list_remove(at);
        else
            conn_again(WAITER_OF(at)->conn);
    }
}

static void
end_adoption(struct client_claim *claim)
{
    claim->mqtt->claims->adoption_count -= claim->is_adoption;
    claim->is_adoption = false;
}

/* Its waiters start over with a new claim. */
static void
free_claim(struct client_claim *claim)
{
    struct server      *server = claim->mqtt->server;
    struct mqtt_claims *all    = claim->mqtt->claims;
    wake_waiters(claim);
    while (!list_is_empty(&claim->waiters))
        list_remove(claim->waiters.next);
    for (uint32_t i = 0; i < claim->asker_count; i++)
        all->store->confirm_release(server, claim->asker[i], claim->key);
    if (claim->slot != 0)
        all->store->unlist(server, claim->slot);
    end_adoption(claim);
    list_remove(&claim->link);
    server_timer(server, &claim->timer, MONO_NEVER);
    buf_fini(&claim->value);
    blob_drop(claim->fetched.blob);
    mem_free(claim->will.message);
    map_remove(&all->by_key, claim->key, claim);
    pool_give(&all->pool, claim);
}

static void
enter(struct client_claim *claim, enum claim_state next)
{
    CHECK(allowed[claim->state] & 1u << next);
    claim->state = next;
    if (next == CLAIM_HELD) {
        buf_clear_free(&claim->value);
        end_adoption(claim);
    }
    mqtt_claim_schedule(claim, 0);
}

/* ---- losing a client ---- */

static void
yield_connection(struct mqtt_session *s, bool keeps_will)
{
    mqtt_visit_report_takeover(s, NULL);
    mqtt_session_close(s, MQTT_SESSION_TAKEN_OVER, keeps_will);
}

/* Removes the client's session from the memory, without ending it or publishing its will. */
static void
unload_session(struct client_claim *claim)
{
    struct mqtt_session *s = mqtt_session_find_by_hash(claim->mqtt, claim->key);
    if (s && s->conn)
        yield_connection(s, false);
    if (!(s = mqtt_session_find_by_hash(claim->mqtt, claim->key)))
        return;
    s->visit.version = 0; /* operators must not see the session as ended */
    mqtt_session_forget(s);
}

/* ---- requests ---- */

static void
begin_request(struct client_claim *claim)
{
    claim->is_busy = true;
    claim->mqtt->claims->busy_count++;
}

/* Returns the claim whose read or write has been answered, or NULL if it is gone. */
static struct client_claim *
end_request(struct server *server, uint64_t handle)
{
    struct mqtt_claims *all = server_mqtt(server)->claims;
    all->busy_count--;
    while (all->busy_count < BUSY_MAX && !list_is_empty(&all->queue))
        step(LIST_OF(all->queue.next, struct client_claim, link));
    struct client_claim *claim = pool_find(&all->pool, handle);
    if (claim)
        claim->is_busy = false;
    return claim;
}

static void
list_claim(struct client_claim *claim)
{
    if (claim->slot == 0)
        claim->slot = claim->mqtt->claims->store->list(claim->mqtt->server, claim->key);
}

static void
on_checked(struct client_claim *claim, const struct store_reply *reply,
           const struct value_head *head)
{
    bool is_own = head->claim.holder != 0 && head->claim.id == claim->id;
    /* The first write has not arrived, or the empty value that it expected has been removed. */
    bool is_unwritten = head->client.n == 0 && !claim->is_wanted;
    if (is_own || (is_unwritten && claim->state == CLAIM_HELD)) {
        claim->revision = reply->revision;
        mqtt_claim_schedule(claim, 0);
        return;
    }
    if (claim->state == CLAIM_HELD)
        unload_session(claim);
    free_claim(claim);
}

static void
on_read(struct server *server, uint64_t handle, const struct store_reply *reply)
{
    struct client_claim *claim = end_request(server, handle);
    struct value_head    head;
    if (!claim)
        return;
    bool has_session = mqtt_value_get_head(reply->value, &head) && head.claim.key == claim->key;
    if (reply->err != ERR_OK && reply->err != ERR_NOTFOUND) {
        claim->is_doubted = true;
        mqtt_claim_schedule(claim, CLAIM_RETRY_MS);
    } else if (claim->state != CLAIM_READING) {
        on_checked(claim, reply, &head);
    } else {
        claim->revision = reply->revision;
        claim->is_wanted &= has_session;
        buf_reset(&claim->value);
        render(&claim->value, reply->value);
        enter(claim, has_session ? CLAIM_FOUND : CLAIM_HELD);
    }
}

static void
read_value(struct client_claim *claim)
{
    claim->is_doubted = false;
    begin_request(claim);
    claim->mqtt->claims->store->get(claim->mqtt->server, claim->key, on_read, pool_handle(claim));
}

/* Creates the session from its value.  Returns false if the broker has too many sessions. */
static bool
load_session(struct client_claim *claim, const struct value_head *head)
{
    struct mqtt_session *s = mqtt_session_new(claim->mqtt, head->client);
    struct stored_value  value;
    if (!s)
        return false;
    mqtt_value_get_session(claim->mqtt->claims, server_wall(s->server), head, &value);
    mqtt_install_image(s, &value.image);
    mqtt_retained_continue_at(s, value.image.retained_position);
    mqtt_session_report(s, (struct ownership_fact){.kind  = ON_LOAD,
                                                   .image = &value.image,
                                                   .stamp = server_stamp(s->server)});
    CHECK(vector_copy(&s->seen, &value.image.seen) == ERR_OK);
    claim->extras        = value.extras;
    s->claim             = claim;
    s->visit             = value.visit;
    s->left_at           = value.image.left_at;
    s->seen_stamp        = value.image.seen_stamp;
    s->resumes_by_vector = true;
    s->will              = value.will.topic.n > 0 ? mqtt_will_new(&value.will) : NULL;
    s->has_saved_will    = s->will != NULL;
    s->will_at = s->will ? mqtt_session_after_disconnect(s, s->will->delay_s) : MONO_NEVER;
    s->ends_at = mqtt_session_after_disconnect(s, claim->ends_session ? 0 : s->expiry_s);
    IMAGE_EACH (struct image_subscription, from, value.image.subscriptions) {
        struct subscriptions *all = mqtt_install_table(s, from->filter);
        if (all->count == CLIENT_FILTERS_MAX || subscriptions_find(all, from->filter))
            continue;
        struct subscription *w = mqtt_install_subscription(s, from);
        if (all == s->shared)
            mqtt_share_rejoin(s, w->filter);
        else if (from->flags & FILTER_WANTS_RETAINED)
            mqtt_retained_resume(s, w, server_lsn(s->server));
    }
    image_fini(&value.image);
    /* Unless the client connects now, the value has to say since when it is away. */
    if (head->left_at.ms == 0 || claim->resumed_expiry_s != 0)
        mqtt_claim_save(claim, CLAIM_SOON_MS);
    return true;
}

/* For a connected session, call mqtt_session_update_seen() first. */
static void
put_session(struct buf *out, const struct mqtt_session *s)
{
    struct stored_value value = {
        .image = mqtt_snapshot(s), .extras = s->claim->extras, .visit = s->visit};
    value.extras.skips_qos0 |= s->conn != NULL;
    value.image.seen_stamp = s->seen_stamp;
    if (s->will)
        value.will = *s->will;
    if (s->expiry_s > 0)
        CHECK(vector_copy(&value.image.seen, &s->seen) == ERR_OK);
    for (uint32_t i = 0; s->expiry_s > 0 && i < mqtt_filter_count(s); i++) {
        const struct image_subscription w = subscription_image(mqtt_filter_at(s, i));
        IMAGE_ADD(value.image.subscriptions, w);
    }
    mqtt_value_put_session(out, &value);
    image_fini(&value.image);
}

static void
on_taken(struct client_claim *claim)
{
    struct value_head head;
    mqtt_value_get_head(buf_str(&claim->value), &head);
    unload_session(claim); /* a connection without a value may have been left open */
    if (!load_session(claim, &head)) {
        free_claim(claim);
        return;
    }
    claim->value_bytes  = claim->value.n;
    claim->is_confirmed = true;
    enter(claim, CLAIM_HELD);
    wake_waiters(claim); /* the next step may have to wait in the queue */
}

static void
on_saved(struct client_claim *claim)
{
    struct mqtt_session *s = session_of(claim);
    claim->is_wanted       = true;
    claim->is_confirmed    = claim->is_confirming && claim->asker_count == 0;
    mqtt_claim_schedule(claim, 0);
    if (claim->round_state == ROUND_WRITING)
        claim->round_state = ROUND_SAVED;
    if (s && !list_is_empty(&s->commit_link))
        mqtt_save_end_write(s);
    if (s && !s->conn)
        mqtt_session_run_timers(s);
}

static void
on_written(struct server *server, uint64_t handle, const struct store_reply *reply)
{
    struct client_claim *claim = end_request(server, handle);
    if (!claim)
        return;
    if (reply->err != ERR_OK) {
        if (claim->state == CLAIM_TAKING)
            enter(claim, CLAIM_READING);
        claim->is_doubted = true;
        claim->write_at   = server_now(server);
        server_timer(server, &claim->timer,
                     mono_after(server_now(server), reply->err == ERR_STALE ? 1 : CLAIM_RETRY_MS));
        return;
    }
    claim->revision = reply->revision;
    if (claim->state == CLAIM_TAKING)
        on_taken(claim);
    else if (claim->state == CLAIM_HELD)
        on_saved(claim);
    else
        free_claim(claim);
}

static void
write_value(struct client_claim *claim, const struct buf *value)
{
    struct server              *server = claim->mqtt->server;
    const struct session_store *store  = claim->mqtt->claims->store;
    if (value->n > store->value_bytes_max(server)) {
        tracef(TRACE_WARN,
               "an MQTT session of %zu bytes is too large for the NATS servers, so its client is "
               "disconnected, and resumes from an earlier state: raise their max_payload",
               value->n);
        while (!list_is_empty(&claim->waiters)) {
            struct conn *waiter = WAITER_OF(claim->waiters.next)->conn;
            list_remove(claim->waiters.next);
            conn_finish(waiter);
        }
        unload_session(claim);
        free_claim(claim);
        return;
    }
    list_claim(claim);
    begin_request(claim);
    claim->write_at = MONO_NEVER;
    store->set(server, claim->key, value->n > 0 ? buf_str(value) : STR(""), claim->revision,
               on_written, pool_handle(claim));
}

static struct buf *
begin_own_value(const struct client_claim *claim)
{
    const struct claim_name name = {claim->key, server_nonce(claim->mqtt->server), claim->id};
    mqtt_value_put_claim(&claim->mqtt->claims->value, &name);
    return &claim->mqtt->claims->value;
}

/* ---- taking a value ---- */

static bool
needs_adoption(const struct mqtt_server *mqtt, const struct value_head *head)
{
    uint64_t holder = head->claim.holder;
    if (holder == 0)
        return head->has_will || mqtt_value_has_expired(mqtt->server, head);
    return holder == server_nonce(mqtt->server) ||
           mqtt->claims->store->is_dead(mqtt->server, holder);
}

static bool
has_room_for_session(const struct mqtt_server *mqtt)
{
    return mqtt->sessions.count < server_facts(mqtt->server)->mqtt.clients;
}

static void
on_holder_silent(struct server *server, uint64_t handle, const struct store_reply *reply)
{
    struct client_claim *claim = pool_find(&server_mqtt(server)->claims->pool, handle);
    (void)reply;
    if (claim && claim->state == CLAIM_ASKING)
        enter(claim, CLAIM_FOUND); /* if the value has changed meanwhile, the write fails */
}

/* For a client that waits, the same write marks the session as connected, which saves another. */
static void
take_value(struct client_claim *claim, const struct value_head *head)
{
    struct buf *value   = begin_own_value(claim);
    bool        resumes = !list_is_empty(&claim->waiters) && !head->has_will &&
                   !mqtt_value_has_expired(claim->mqtt->server, head);
    if (resumes)
        mqtt_value_put_resumed(value, head);
    else
        render(value, head->body);
    claim->resumed_expiry_s = resumes ? head->expiry_s : 0;
    enter(claim, CLAIM_TAKING);
    write_value(claim, value);
}

static void
step_found(struct client_claim *claim)
{
    struct mqtt_server *mqtt = claim->mqtt;
    struct value_head   head;
    mqtt_value_get_head(buf_str(&claim->value), &head);
    /* Without a client, the broker takes only a session that nobody looks after. */
    if (list_is_empty(&claim->waiters))
        claim->is_wanted = has_room_for_session(mqtt) &&
                           (claim->ends_session || ((claim->is_adoption || claim->is_wanted) &&
                                                    needs_adoption(mqtt, &head)));
    if (!claim->is_wanted) {
        if (list_is_empty(&claim->waiters))
            free_claim(claim);
        else
            mqtt_claim_schedule(claim, MQTT_PACE_MS);
    } else if (head.claim.holder != 0 && head.claim.holder != server_nonce(mqtt->server) &&
               head.claim.id != claim->asked_id) {
        claim->asked_id = head.claim.id;
        list_claim(claim);
        enter(claim, CLAIM_ASKING);
        mqtt->claims->store->ask_release(mqtt->server, &head.claim, on_holder_silent,
                                         pool_handle(claim));
    } else {
        take_value(claim, &head);
    }
}

/* ---- holding and releasing it ---- */

static bool
needs_value(const struct mqtt_session *s)
{
    return s && (s->expiry_s > 0 || s->will);
}

/* A share gives a QoS 2 message to another member unless the session that has it is at a broker. */
static bool
has_bound_message(const struct mqtt_session *s)
{
    FLIGHTS_EACH (f, &s->flights)
        if (f->share != 0 && f->wants_pubrec && !f->has_pubrec)
            return true;
    return false;
}

static bool
may_release(const struct client_claim *claim, const struct mqtt_session *s)
{
    if (!list_is_empty(&claim->waiters))
        return false;
    if (!s)
        return true;
    const struct mqtt_conn *m = mqtt_conn_of(s);
    if (m)
        return !needs_value(s) && !mqtt_is_holding(m) && !m->resend->at;
    bool is_stopping = server_stop_phase(s->server) != STOP_NONE;
    return list_is_empty(&s->unanswered) &&
           (claim->asker_count > 0 || (!s->will && (is_stopping || !has_bound_message(s))));
}

static void
begin_release(struct client_claim *claim, struct mqtt_session *s)
{
    if (s && s->conn) {
        s->claim = NULL;
    } else if (s) {
        mqtt_value_put_claim(&claim->value, &(struct claim_name){0});
        put_session(&claim->value, s);
        unload_session(claim);
    }
    if (claim->value.n == 0 && claim->slot == 0)
        free_claim(claim);
    else
        enter(claim, CLAIM_RELEASING);
}

static void
step_held(struct client_claim *claim)
{
    struct server       *server = claim->mqtt->server;
    struct mqtt_session *s      = session_of(claim);
    if (s && s->conn && claim->asker_count > 0 && !conn_drain(s->conn, DRAIN_FOR_MOVE)) {
        mqtt_claim_schedule(claim, MQTT_RETRY_MS);
        return;
    }
    /* The will travels in the value, and the next broker publishes it if it is due. */
    if (s && s->conn && claim->asker_count > 0)
        yield_connection(s, true);
    else if (s && !s->conn)
        mqtt_session_run_timers(s);
    s = session_of(claim);
    if (s && s->conn && claim->fetch != FETCH_RUNNING && mqtt_conn_of(s)->resend->at)
        conn_again(s->conn);

    if (!mqtt_held_settle_will(claim))
        return;
    if (may_release(claim, s)) {
        begin_release(claim, s);
    } else if (s && mono_reached(server_now(server), claim->write_at)) {
        struct buf *value = begin_own_value(claim);
        mqtt_session_update_seen(s);
        mqtt_history_save_progress(s);
        mqtt_save_begin_write(s, &claim->saving);
        put_session(value, s);
        claim->value_bytes      = value->n;
        claim->is_confirming    = !s->conn;
        claim->resumed_expiry_s = 0;
        if (claim->round_state == ROUND_CHANGED)
            claim->round_state = ROUND_WRITING;
        write_value(claim, value);
    } else if (!list_is_empty(&claim->waiters) || (s && !list_is_empty(&s->unanswered))) {
        mqtt_claim_schedule(claim, MQTT_PACE_MS);
    } else {
        server_timer(server, &claim->timer, claim->write_at);
    }
}

/* A claim goes to the front if the value that it has read would go stale, or if another broker
 * would lose patience and take the client by force. */
static void
queue_claim(struct client_claim *claim)
{
    struct list *queue = &claim->mqtt->claims->queue;
    if (claim->state == CLAIM_FOUND || claim->asker_count > 0) {
        list_move_front(queue, &claim->link);
    } else if (list_is_empty(&claim->link)) {
        list_push_back(queue, &claim->link);
    }
}

static void
step(void *ctx)
{
    struct client_claim *claim = ctx;
    struct mqtt_claims  *all   = claim->mqtt->claims;
    if (all->busy_count >= BUSY_MAX) {
        queue_claim(claim);
        return;
    }
    list_remove(&claim->link);
    if (claim->is_busy)
        return;
    wake_waiters(claim);
    switch (claim->state) {
    case CLAIM_READING:
        if (list_is_empty(&claim->waiters) && !claim->is_wanted && !claim->is_adoption)
            free_claim(claim);
        else
            read_value(claim);
        break;
    case CLAIM_FOUND:
        step_found(claim);
        break;
    case CLAIM_ASKING:
    case CLAIM_TAKING:
        break;
    case CLAIM_HELD:
    case CLAIM_RELEASING:
        if (claim->is_doubted)
            read_value(claim);
        else if (claim->state == CLAIM_HELD)
            step_held(claim);
        else
            write_value(claim, &claim->value);
        break;
    }
}

/* ---- CONNECT ---- */

/* Decides whether the CONNECT may have the value that was found.  Returns BUSY if so. */
static enum err
judge_connect(struct conn *c, const struct mqtt_connect *k, struct client_claim *claim)
{
    const struct mqtt_conn *m = conn_state(c);
    struct value_head       head;
    mqtt_value_get_head(buf_str(&claim->value), &head);
    const struct mqtt_owner owner = mqtt_owner_of(head.owner);
    if (!mqtt_value_has_expired(conn_server(c), &head) &&
        (!str_eq(head.client, k->client) ||
         mqtt_owner_judge(conn_server(c), &owner, head.left_at.ms == 0, mqtt_caller_of(c)) ==
             OWNER_DENY)) {
        mqtt_owner_log_denial(c, k->client, &owner);
        return ERR_DENIED;
    }
    if (head.claim.holder != 0 && m->is_connect_last && conn_is_hung_up(c))
        return ERR_STALE;
    if (!has_room_for_session(claim->mqtt))
        return ERR_LIMIT;
    claim->is_wanted = true;
    mqtt_claim_schedule(claim, 0);
    return ERR_BUSY;
}

void
mqtt_claim_end_wait(struct mqtt_conn *m)
{
    if (m->claim_waiter)
        list_remove(&m->claim_waiter->link);
    mem_free(m->claim_waiter);
    m->claim_waiter = NULL;
}

enum err
mqtt_claim_acquire(struct conn *c, const struct mqtt_connect *k, uint32_t expiry_s)
{
    struct mqtt_server        *mqtt  = mqtt_server_of(c);
    struct mqtt_conn          *m     = conn_state(c);
    uint64_t                   key   = hash64(k->client);
    struct client_claim       *claim = find_claim(mqtt, key);
    const struct mqtt_session *s     = mqtt_session_find_by_hash(mqtt, key);
    mqtt_claim_end_wait(m);
    if (s && !str_eq(s->client, k->client)) /* two client ids have the same hash */
        return ERR_DENIED;
    /* Clients that need no stored session are served as long as the logs work. */
    if (mqtt->claims->store->problem(mqtt->server))
        return expiry_s == 0 && k->clean && (!claim || claim->slot == 0) ? ERR_OK : ERR_UNAVAILABLE;
    bool is_new = k->client.n == 0 || (claim && claim->state == CLAIM_HELD && claim->slot == 0);
    if (is_new && expiry_s > 0 && mqtt->claims->store->is_full(mqtt->server))
        return ERR_FULL;
    if (claim && claim->will.lacks_room && s && s->will) /* the new value would replace the will */
        return ERR_FULL;
    if (k->client.n == 0)
        return ERR_OK;
    claim         = claim ? claim : add_claim(mqtt, key);
    enum err e    = claim->state == CLAIM_FOUND                        ? judge_connect(c, k, claim)
                    : claim->state == CLAIM_HELD && !claim->is_doubted ? ERR_OK
                                                                       : ERR_BUSY;
    m->is_claimed = expiry_s > 0 || k->has_will || claim->slot != 0;
    if (e == ERR_OK || e == ERR_BUSY) {
        m->claim_waiter       = mem_new(sizeof *m->claim_waiter);
        m->claim_waiter->conn = c;
        list_push_back(&claim->waiters, &m->claim_waiter->link);
    }
    return e;
}

void
mqtt_claim_on_connect(struct mqtt_session *s, bool is_present)
{
    struct mqtt_server  *mqtt      = server_mqtt(s->server);
    struct client_claim *claim     = find_claim(mqtt, s->hash);
    bool                 is_broken = mqtt->claims->store->problem(s->server);
    mqtt_claim_end_wait(mqtt_conn_of(s));
    if (claim)
        mqtt_claim_schedule(claim, 0);
    if (!s->claim && (is_broken || (!needs_value(s) && (!claim || claim->slot == 0))))
        return;
    if (!claim) { /* the broker has made up the client id */
        claim = add_claim(mqtt, s->hash);
        enter(claim, CLAIM_HELD);
    }
    s->claim = claim;
    mqtt_held_on_connect(s, is_present);
    if (is_present && !s->will && s->expiry_s > 0 && s->expiry_s == claim->resumed_expiry_s &&
        !s->is_save_urgent)
        claim->write_at = mono_after(server_now(s->server), CLAIM_LAZY_MS); /* for its address */
    else
        mqtt_save_await_commit(s);
    claim->resumed_expiry_s = 0;
}

void
mqtt_claim_on_departure(struct mqtt_session *s)
{
    s->claim->is_confirming = s->claim->is_confirmed = false;
    mqtt_held_end_search(s->claim);
    mqtt_claim_save(s->claim, 0);
}

/* ---- other brokers ---- */

void
mqtt_claims_on_request(struct mqtt_server *mqtt, const struct claim_name *name, uint64_t asker)
{
    struct client_claim *claim = find_claim(mqtt, name->key);
    if (!claim || claim->id != name->id) {
        mqtt->claims->store->confirm_release(mqtt->server, asker, name->key);
        return;
    }
    if (claim->asker_count < CLAIM_ASKERS_MAX)
        claim->asker[claim->asker_count++] = asker;
    mqtt_claim_schedule(claim, 0);
}

void
mqtt_claims_on_released(struct mqtt_server *mqtt, uint64_t key)
{
    struct client_claim *claim = find_claim(mqtt, key);
    if (claim && claim->state == CLAIM_ASKING)
        enter(claim, CLAIM_READING);
}

bool
mqtt_claims_doubt(struct mqtt_server *mqtt, uint64_t key)
{
    struct client_claim *claim = find_claim(mqtt, key);
    if (!claim || !session_of(claim))
        return false;
    claim->is_doubted = true;
    mqtt_claim_schedule(claim, 0);
    return true;
}

void
mqtt_claims_doubt_all(struct mqtt_server *mqtt)
{
    uint32_t at = 0;
    for (struct client_claim *claim; (claim = pool_next(&mqtt->claims->pool, &at));) {
        claim->is_doubted = true;
        mqtt_claim_schedule(claim, at / CHECKS_PER_MS);
    }
}

static void
begin_adoption(struct mqtt_server *mqtt, uint64_t key, bool ends_session)
{
    if (find_claim(mqtt, key) || server_stop_phase(mqtt->server) != STOP_NONE)
        return;
    struct client_claim *claim = add_claim(mqtt, key);
    claim->is_adoption         = true;
    claim->ends_session        = ends_session;
    mqtt->claims->adoption_count++;
}

void
mqtt_claims_examine(struct mqtt_server *mqtt, struct str value)
{
    struct value_head head;
    if (mqtt_value_get_head(value, &head) && needs_adoption(mqtt, &head))
        begin_adoption(mqtt, head.claim.key, false);
}

void
mqtt_claim_end_absent(struct mqtt_server *mqtt, uint64_t key)
{
    begin_adoption(mqtt, key, true);
}

uint32_t
mqtt_claims_adoption_count(const struct mqtt_server *mqtt)
{
    return mqtt->claims->adoption_count;
}

/* ---- the start and the stop ---- */

/* The wills have been published by an earlier hook. */
static bool
release_all(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    uint32_t            at   = 0;
    for (struct client_claim *claim; (claim = pool_next(&mqtt->claims->pool, &at));) {
        struct mqtt_session *s = session_of(claim);
        if (s && s->conn && s->expiry_s > 0)
            mqtt_session_close(s, MQTT_SERVER_SHUTTING_DOWN, true);
        mqtt_claim_schedule(claim, MQTT_PACE_MS);
    }
    return mqtt->claims->pool.used == 0 || mqtt->claims->store->problem(mqtt->server);
}

void
mqtt_claims_init(struct mqtt_server *mqtt)
{
    const struct session_store *store = server_facts(mqtt->server)->engine.sessions;
    if (!store)
        return;
    struct mqtt_claims *all = mqtt->claims = mem_new(sizeof *all);
    all->store                             = store;
    all->hook = (struct lifecycle_hook){.ctx = mqtt, .hand_over = release_all};
    pool_init(&all->pool, sizeof(struct client_claim), CLAIMS_MAX);
    list_init(&all->queue);
    server_add_hook(mqtt->server, &all->hook);
}

void
mqtt_claims_fini(struct mqtt_server *mqtt)
{
    struct mqtt_claims *all = mqtt->claims;
    uint32_t            at  = 0;
    if (!all)
        return;
    for (struct client_claim *claim; (claim = pool_next(&all->pool, &at));) {
        buf_fini(&claim->value);
        blob_drop(claim->fetched.blob);
        mem_free(claim->will.message);
    }
    pool_fini(&all->pool);
    map_fini(&all->by_key);
    buf_fini(&all->value);
    mem_free(all);
}
