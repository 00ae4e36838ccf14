/* last_state.c - ranks state messages, and publishes the true one again.  See last_state.h.
 *
 * A rank has two parts.  The bits above RANK_LOW_BITS identify the connection.  The low bits count
 * within it: 0 for the births, 1 for the will, 2 for the births after a false will, and so on.
 *
 * A repair waits for REPAIR_MS.  A broker that catches up after a partition stores many state
 * messages of a client in a row, and a later one often shows that no repair is needed. */
#include "front/mqtt/wills/last_state.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/varint.h"
#include "core/types/types_retained.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/wills/will.h"
#include "front/mqtt/wills/wills.h"
#include "front/render.h"

enum {
    RANK_LOW_BITS   = 12,
    RANK_MS_BITS    = 20, /* a rank is the wall clock in milliseconds, shifted by this many bits */
    RANK_LINE_BYTES = sizeof MQTT_STATE_LINE + 2 * DIGITS_HEX64 + 1,
    BIRTH_BYTES_MAX = 4096,
    RANK_AHEAD_MS   = 100, /* clocks that are synchronised differ by less */
    REPAIR_MS       = 500,
    REPAIRS_AT_ONCE = 2000,
    /* The time that another broker gets to show that it has the client's latest connection. */
    HOLD_MS        = 5000,
    KEPT_BYTES_MAX = 32 << 20,
    /* Limits the scans at the start. */
    SCAN_MESSAGES_MAX = 100000,
};

/* Higher ranks come from absurd clocks.  They are ignored, so that no rank overflows. */
#define RANK_MAX (UINT64_C(1) << 62)

/* Rows on disk hold these values. */
enum repair {
    REPAIR_NONE = 0,
    /* The will is due at `due_at`, unless the client's own broker publishes a state first. */
    REPAIR_HELD = 1,
    REPAIR_DUE  = 2,
};

/* The last state message of a connection that has ended. */
struct last_state {
    uint64_t            hash;      /* of the client id */
    struct str          client;    /* in the same allocation */
    struct stored_will *message;   /* a will or a birth; its `rank` is that of the message itself */
    uint64_t            will_id;   /* of a will that is held; otherwise 0 */
    uint64_t            record_id; /* see mqtt_last_state_adopt_will_record(); otherwise 0 */
    /* The previous process compared the state with all messages before this lsn; 0 if unknown. */
    uint64_t compared_lsn;
    /* The message's number in struct own_publishes while the state is in the list `storing`. */
    uint64_t    publish_count;
    enum repair repair;
    bool        is_saved;
    bool        owns_will_row; /* see mqtt_last_state_adopt_will_row() */
    /* The message came back from a peer after a restore.  Its connection may not have ended, so the
     * state resolves no will, and is not saved. */
    bool is_recovered;
    /* The old will is not known to be in the log, so only a birth is repeated, and no alarm. */
    bool        repeats_no_will;
    struct mono due_at, kept_since;
    struct list in_all, in_active, in_storing;
};

static void
schedule_repairs(struct mqtt_server *mqtt)
{
    struct loop_timer *timer = &mqtt->last_states->timer;
    if (timer->slot == 0)
        server_timer(mqtt->server, timer, mono_after(server_now(mqtt->server), REPAIR_MS));
}

/* ---- ranks ---- */

/* After a restart, the wall clock alone would give ranks below one that is ahead of it.  So such a
 * rank is saved, in a row without a client id. */
void
mqtt_rank_observe(struct mqtt_server *mqtt, uint64_t rank)
{
    uint8_t row[VARINT_BYTES_MAX];
    if (rank <= mqtt->last_states->clock || rank >= RANK_MAX)
        return;
    mqtt->last_states->clock = rank;
    if ((int64_t)(rank >> RANK_MS_BITS) > server_wall(mqtt->server).ms + RANK_AHEAD_MS)
        mqtt_save_last_state(mqtt, STR(""), (struct str){row, varint_put(row, rank)});
}

static uint64_t
connection_of(uint64_t rank)
{
    return rank >> RANK_LOW_BITS;
}

bool
mqtt_ranks_are_of_one_connection(uint64_t a, uint64_t b)
{
    return a != 0 && connection_of(a) == connection_of(b);
}

bool
mqtt_rank_is_will(uint64_t rank)
{
    return rank & 1;
}

uint64_t
mqtt_rank_next(struct mqtt_server *mqtt)
{
    uint64_t wall_ms = (uint64_t)server_wall(mqtt->server).ms;
    uint64_t rank    = (connection_of(mqtt->last_states->clock) + 1) << RANK_LOW_BITS;
    if (wall_ms < RANK_MAX >> RANK_MS_BITS && wall_ms << RANK_MS_BITS > rank)
        rank = wall_ms << RANK_MS_BITS;
    mqtt->last_states->clock = rank;
    return rank;
}

/* Returns a copy of the headers, preceded by the line with the rank.  The line is left out if the
 * rank is 0, or if the headers have no room for it. */
static struct str
add_rank(struct mqtt_server *mqtt, struct str headers, uint64_t client, uint64_t rank)
{
    struct buf *out = &mqtt->last_states->headers;
    buf_reset(out);
    if (rank != 0 && headers.n + RANK_LINE_BYTES <= HEADERS_BYTES_MAX) {
        render(out, STR(MQTT_STATE_LINE));
        mqtt_render_id(out, client);
        render(out, STR(" "));
        mqtt_render_id(out, rank);
        render(out, STR("\n"));
    }
    render(out, headers);
    return buf_str(out);
}

/* Returns the arguments for publishing `message` with its own rank. */
static struct publish_args
args_of(struct mqtt_server *mqtt, uint64_t client, const struct stored_will *message)
{
    return (struct publish_args){.topic   = message->topic,
                                 .headers = add_rank(mqtt, message->headers, client, message->rank),
                                 .body    = message->body,
                                 .keep    = true};
}

/* Returns the will as a message.  The `rank` of a session's will is that of its births. */
static struct stored_will
will_message(const struct stored_will *will)
{
    struct stored_will message = *will;
    message.rank += message.rank != 0;
    return message;
}

static struct stored_will
birth_message(const struct mqtt_session *s)
{
    struct stored_will message = *s->will;
    message.headers            = s->birth->headers;
    message.body               = s->birth->body;
    return message;
}

/* Returns true if a false will is the retained message, and the birth would not replace it. */
static bool
needs_removal(const struct mqtt_session *s)
{
    return s->will->was_sent_falsely && headers_have_retain(s->will->headers) &&
           !(s->birth && headers_have_retain(s->birth->headers));
}

/* Returns the message that removes the retained message of the will's topic. */
static struct stored_will
removal_message(const struct stored_will *will)
{
    struct stored_will message = *will;
    message.headers            = STR(RETAIN_HEADER);
    message.body               = STR("");
    return message;
}

/* ---- the table of last states ---- */

static bool
has_hash(const void *state, const void *hash)
{
    return ((const struct last_state *)state)->hash == *(const uint64_t *)hash;
}

static struct last_state *
find_state(const struct mqtt_server *mqtt, uint64_t client)
{
    return map_find(&mqtt->last_states->by_client, client, has_hash, &client);
}

/* Such a state comes from mqtt_last_state_doubt_will().  It only waits for a later birth, and is
 * never published itself. */
static bool
is_placeholder(const struct last_state *state)
{
    return state->repeats_no_will && mqtt_rank_is_will(state->message->rank);
}

static size_t
bytes_of(const struct last_state *state)
{
    const struct stored_will *m = state->message;
    return sizeof *state + sizeof *m + state->client.n + m->topic.n + m->headers.n + m->body.n +
           m->user.n;
}

static void
release_will_row(struct mqtt_server *mqtt, struct last_state *state)
{
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, state->hash);
    /* The will of a later connection may have replaced the row. */
    if (state->owns_will_row && !(s && s->has_saved_will))
        mqtt_save_drop_will_of(mqtt, state->client);
    state->owns_will_row = false;
}

static void
release_will_record(struct mqtt_server *mqtt, struct last_state *state, bool is_sent)
{
    if (state->record_id != 0)
        mqtt_wills_delete_record(mqtt, state->hash, state->record_id, is_sent);
    state->record_id = 0;
}

static void
forget_state(struct mqtt_server *mqtt, struct last_state *state)
{
    release_will_record(mqtt, state, false);
    release_will_row(mqtt, state);
    if (state->is_saved)
        mqtt_save_last_state(mqtt, state->client, STR(""));
    mqtt->last_states->bytes -= bytes_of(state);
    map_remove(&mqtt->last_states->by_client, state->hash, state);
    list_remove(&state->in_all);
    list_remove(&state->in_active);
    list_remove(&state->in_storing);
    mem_free(state->message);
    mem_free(state);
}

/* Makes a copy of `message` the client's last state, in place of any other. */
static struct last_state *
add_state(struct mqtt_server *mqtt, struct str client, const struct stored_will *message)
{
    struct mqtt_last_states *table = mqtt->last_states;
    struct last_state       *old   = find_state(mqtt, hash64(client));
    if (old)
        forget_state(mqtt, old);
    while (!list_is_empty(&table->all) &&
           (table->bytes > KEPT_BYTES_MAX ||
            table->by_client.count >= server_facts(mqtt->server)->mqtt.clients))
        forget_state(mqtt, LIST_OF(table->all.next, struct last_state, in_all));
    struct last_state *state = mem_new(sizeof *state + client.n);
    uint8_t           *text  = (uint8_t *)(state + 1);
    state->hash              = hash64(client);
    state->client            = str_copy(&text, client);
    state->message           = mqtt_will_new(message);
    state->kept_since        = server_now(mqtt->server);
    list_init(&state->in_active);
    list_init(&state->in_storing);
    list_push_back(&table->all, &state->in_all);
    map_add(&table->by_client, state->hash, state);
    table->bytes += bytes_of(state);
    return state;
}

static void
save_state(struct mqtt_server *mqtt, struct last_state *state)
{
    const struct stored_will *m = state->message;
    struct buf                row;
    buf_init(&row, 0);
    mqtt_field_put(&row, m->rank);
    mqtt_field_put(&row, state->repair);
    mqtt_field_put(&row, state->will_id);
    mqtt_field_put_text(&row, m->topic);
    mqtt_field_put_text(&row, m->headers);
    mqtt_field_put_text(&row, m->body);
    mqtt_field_put_text(&row, m->user);
    mqtt_field_put(&row, server_lsn(mqtt->server));
    mqtt_save_last_state(mqtt, state->client, buf_str(&row));
    buf_fini(&row);
    state->is_saved = true;
}

static void
activate_state(struct mqtt_server *mqtt, struct last_state *state)
{
    if (list_is_empty(&state->in_active))
        list_push_back(&mqtt->last_states->active, &state->in_active);
    schedule_repairs(mqtt);
}

static void
set_repair(struct mqtt_server *mqtt, struct last_state *state, enum repair repair)
{
    state->repair = repair;
    state->due_at = mono_after(server_now(mqtt->server), repair == REPAIR_HELD ? HOLD_MS : 0);
    if (repair != REPAIR_NONE)
        activate_state(mqtt, state);
    if (state->is_recovered)
        return;
    /* A broker without peers spares its disk, and saves only a message that it still owes. */
    if (server_may_have_peers(mqtt->server) || repair != REPAIR_NONE || state->is_saved)
        save_state(mqtt, state);
}

void
mqtt_last_state_restore(struct mqtt_server *mqtt, struct str client, struct str row)
{
    struct stored_will m       = {.rank = mqtt_field_get(&row)};
    uint64_t           repair  = mqtt_field_get(&row);
    uint64_t           will_id = mqtt_field_get(&row);
    m.topic                    = mqtt_field_get_text(&row);
    m.headers                  = mqtt_field_get_text(&row);
    m.body                     = mqtt_field_get_text(&row);
    m.user                     = mqtt_field_get_text(&row);
    if (client.n == 0) {
        mqtt_rank_observe(mqtt, m.rank);
        return;
    }
    if (mqtt_topic_refusal(m.topic) != 0 || m.headers.n > HEADERS_BYTES_MAX) {
        mqtt_save_last_state(mqtt, client, STR("")); /* the row is damaged */
        return;
    }
    struct last_state *state = add_state(mqtt, client, &m);
    state->is_saved          = true;
    state->will_id           = will_id;
    state->compared_lsn      = mqtt_field_get(&row); /* missing in rows of older releases */
    mqtt_rank_observe(mqtt, m.rank);
    if (repair != REPAIR_NONE)
        set_repair(mqtt, state, repair == REPAIR_HELD ? REPAIR_HELD : REPAIR_DUE);
}

bool
mqtt_states_are_settled(const struct mqtt_server *mqtt)
{
    return mono_since(server_now(mqtt->server), mqtt->last_states->incomplete_at) >=
           MQTT_STATE_KEEP_MS;
}

void
mqtt_last_states_tick(struct mqtt_server *mqtt)
{
    struct mqtt_last_states *table = mqtt->last_states;
    struct mono              now   = server_now(mqtt->server);
    if (server_is_lost(mqtt->server, STR(""), 0) || !server_readiness(mqtt->server).has_caught_up ||
        !mono_reached(now, mqtt->wills->not_before))
        table->incomplete_at = now;
    if (!mqtt_states_are_settled(mqtt))
        return;
    LIST_EACH(at, &table->all)
    {
        struct last_state *state = LIST_OF(at, struct last_state, in_all);
        if (mono_since(now, state->kept_since) < MQTT_STATE_KEEP_MS)
            return;
        if (list_is_empty(&state->in_active))
            forget_state(mqtt, state);
    }
}

/* ---- a client of this broker ---- */

/* A later connection may never publish a state, so the last one stays true until it does.  But a
 * will that is held has waited for exactly this news. */
static bool
outlives_connect(const struct last_state *state)
{
    return state->message->rank != 0 && state->will_id == 0;
}

void
mqtt_last_state_on_connect(struct mqtt_session *s)
{
    struct mqtt_server *mqtt  = server_mqtt(s->server);
    struct last_state  *state = find_state(mqtt, s->hash);
    if (state &&
        !(s->will && str_eq(s->will->topic, state->message->topic) && outlives_connect(state)))
        forget_state(mqtt, state);
}

/* The packet id is left out of the copy, because the client may have reused it by the time the
 * broker publishes the birth again. */
static void
keep_birth(struct mqtt_server *mqtt, struct mqtt_session *s, struct mqtt_meta meta, struct str body)
{
    struct last_state *earlier = s->will->birth_stamp == 0 ? find_state(mqtt, s->hash) : NULL;
    if (earlier)
        forget_state(mqtt, earlier);
    s->will->birth_stamp = server_stamp(s->server) + 1;
    /* Only a retained message can take the place of a false will that is retained. */
    if (!meta.retain && s->birth && headers_have_retain(s->birth->headers) &&
        headers_have_retain(s->will->headers))
        return;
    mem_free(s->birth);
    s->birth = NULL;
    meta.id  = 0;
    buf_reset(&mqtt->text);
    if (headers_write(&mqtt->text, &meta) != ERR_OK || mqtt->text.n + body.n > BIRTH_BYTES_MAX)
        return;
    s->birth          = mem_new(sizeof *s->birth + mqtt->text.n + body.n);
    uint8_t *text     = (uint8_t *)(s->birth + 1);
    s->birth->headers = str_copy(&text, buf_str(&mqtt->text));
    s->birth->body    = str_copy(&text, body);
}

enum err
mqtt_birth_publish(struct conn *c, const struct publish_args *args, const struct mqtt_meta *meta,
                   uint64_t ref)
{
    struct mqtt_server  *mqtt   = mqtt_server_of(c);
    struct mqtt_session *s      = ((struct mqtt_conn *)conn_state(c))->session;
    struct publish_args  ranked = *args;
    uint64_t             rank   = server_may_have_peers(s->server) ? s->will->rank : 0;
    ranked.headers              = add_rank(mqtt, args->headers, s->hash, rank);
    /* A crash between the first birth and the will's record or row would leave "online" for ever.
     */
    if (s->will->birth_stamp == 0 && !mqtt_will_flush_record(s) && !mqtt->claims)
        mqtt_save_await_commit(s);
    enum err e = server_publish(c, &ranked, ref);
    if (e == ERR_OK)
        keep_birth(mqtt, s, *meta, args->body);
    return e;
}

static void
activate_sessions(struct mqtt_server *mqtt)
{
    mqtt->last_states->has_active_sessions = true;
    schedule_repairs(mqtt);
}

void
mqtt_birth_repair(struct mqtt_session *s, bool was_will_sent)
{
    s->will->needs_repair = true;
    s->will->was_sent_falsely |= was_will_sent;
    activate_sessions(server_mqtt(s->server));
}

void
mqtt_last_state_keep_birth(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (!s->will || s->will->rank == 0 || s->will->is_outranked)
        return;
    bool is_removal           = needs_removal(s);
    s->will->was_sent_falsely = false;
    if (!s->birth && !is_removal)
        return;
    const struct stored_will state = is_removal ? removal_message(s->will) : birth_message(s);
    set_repair(mqtt, add_state(mqtt, s->client, &state),
               s->will->needs_repair ? REPAIR_DUE : REPAIR_NONE);
}

void
mqtt_last_state_hold_will(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->will->rank == 0 || s->will->is_outranked || !s->has_will_record)
        return;
    /* No state is at stake, and the client is back in time.  But if it came here during a
     * partition, its other connection may be the earlier one. */
    if (s->will->delay_s > 0 && !s->birth && !s->ownership.in_partition)
        return;
    const struct stored_will will  = will_message(s->will);
    struct last_state       *state = add_state(mqtt, s->client, &will);
    state->will_id                 = s->will_id;
    set_repair(mqtt, state, REPAIR_HELD);
}

void
mqtt_last_state_doubt_will(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (!s->will->is_restored || s->will->rank == 0 || find_state(mqtt, s->hash))
        return;
    const struct stored_will will  = will_message(s->will);
    struct last_state       *state = add_state(mqtt, s->client, &will);
    state->is_recovered = state->repeats_no_will = true;
}

/* ---- wills ---- */

struct publish_args
mqtt_last_state_will_args(struct mqtt_server *mqtt, uint64_t client, const struct stored_will *will)
{
    struct stored_will  message = will_message(will);
    struct publish_args args    = args_of(mqtt, client, &message);
    args.will_of                = client;
    return args;
}

static void
on_published(struct mqtt_server *mqtt, struct last_state *state)
{
    release_will_record(mqtt, state, true);
    state->will_id       = 0;
    state->publish_count = server_own_publishes(mqtt->server).taken;
    state->repair        = REPAIR_NONE;
    list_push_back(&mqtt->last_states->storing, &state->in_storing);
    activate_state(mqtt, state);
}

void
mqtt_last_states_save_stored(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->last_states->storing)
    {
        const struct own_publishes own   = server_own_publishes(mqtt->server);
        struct last_state         *state = LIST_OF(at, struct last_state, in_storing);
        if (state->publish_count > own.answered)
            return;
        bool is_lost = own.lost != 0 && own.lost >= state->publish_count;
        list_remove(at);
        set_repair(mqtt, state, is_lost ? REPAIR_DUE : state->repair);
        release_will_row(mqtt, state);
    }
}

void
mqtt_last_state_adopt_will_record(struct mqtt_session *s)
{
    struct last_state *state = find_state(server_mqtt(s->server), s->hash);
    if (!state || !s->has_will_record || state->repair != REPAIR_DUE ||
        !mqtt_ranks_are_of_one_connection(state->message->rank, s->will->rank))
        return;
    state->record_id   = s->will_id;
    s->has_will_record = false;
}

bool
mqtt_last_state_has_will_record(const struct mqtt_server *mqtt, uint64_t client, uint64_t will_id)
{
    const struct last_state *state = find_state(mqtt, client);
    return state && will_id != 0 && state->record_id == will_id;
}

void
mqtt_last_state_adopt_will_row(struct mqtt_session *s)
{
    struct last_state *state = find_state(server_mqtt(s->server), s->hash);
    if (!state || list_is_empty(&state->in_storing))
        return;
    state->owns_will_row |= s->has_saved_will;
    s->has_saved_will = false;
}

void
mqtt_last_state_on_will(struct mqtt_server *mqtt, struct str client, const struct stored_will *will,
                        enum err err)
{
    if (err != ERR_OK && err != ERR_FULL && err != ERR_REFUSED) {
        tracef(TRACE_WARN, "the will of MQTT client '%.*s' is lost: %s", STR_ARG(client),
               err_text(err));
        return;
    }
    const struct stored_will message = will_message(will);
    struct last_state       *state   = find_state(mqtt, hash64(client));
    mqtt_rank_observe(mqtt, message.rank);
    if (state && !is_placeholder(state) && message.rank != 0 &&
        state->message->rank > message.rank && str_eq(state->message->topic, message.topic)) {
        set_repair(mqtt, state, REPAIR_DUE);
        return;
    }
    state = add_state(mqtt, client, &message);
    if (err == ERR_OK)
        on_published(mqtt, state);
    else
        set_repair(mqtt, state, REPAIR_DUE);
}

bool
mqtt_last_state_is_published(const struct mqtt_server *mqtt, uint64_t client, uint64_t rank)
{
    const struct last_state *state = find_state(mqtt, client);
    return state && !state->is_recovered && state->repair == REPAIR_NONE &&
           mqtt_ranks_are_of_one_connection(rank, state->message->rank);
}

bool
mqtt_last_state_is_over(const struct mqtt_server *mqtt, uint64_t client, uint64_t rank)
{
    const struct last_state   *state = find_state(mqtt, client);
    const struct mqtt_session *s     = mqtt_session_find_by_hash(mqtt, client);
    if (state && state->is_recovered)
        state = NULL;
    return rank != 0 && ((state && connection_of(state->message->rank) >= connection_of(rank)) ||
                         (s && s->will && s->will->rank > rank));
}

/* ---- news from other brokers ---- */

static void
compare_with_session(struct mqtt_session *s, uint64_t rank)
{
    struct stored_will *will = s->will;
    if (connection_of(rank) <= connection_of(will->rank)) {
        bool is_own_will =
            connection_of(rank) == connection_of(will->rank) && mqtt_rank_is_will(rank);
        if (is_own_will && rank > will->rank)
            will->rank = rank + 1;
        if (s->conn) /* otherwise the will follows soon, or the client returns */
            mqtt_birth_repair(s, is_own_will);
        else if (is_own_will && will->is_restored) /* a clone of this disk deletes no record */
            mqtt_session_drop_will(s);
    } else if (!s->conn) {
        /* A will without an id dates from a time without peers, when births had no rank.  Only the
         * will can make the other broker publish the true state after such a birth. */
        if (s->will_id != 0)
            mqtt_session_drop_will(s);
    } else {
        will->is_outranked = true;
        will->outranked_at = server_now(s->server);
        activate_sessions(server_mqtt(s->server));
    }
}

static void
compare_with_state(struct mqtt_server *mqtt, struct last_state *state, uint64_t rank)
{
    uint64_t own                = state->message->rank;
    bool     is_same_connection = connection_of(rank) == connection_of(own);
    if (is_same_connection && !mqtt_rank_is_will(own)) { /* the client has sent DISCONNECT here */
        state->message->rank = rank > own ? (rank | 1) + 1 : own;
        set_repair(mqtt, state, REPAIR_DUE);
    } else if (rank > own) {
        forget_state(mqtt, state);
    } else if (!is_same_connection) {
        if (state->will_id == 0) /* a will that is held has its time already */
            set_repair(mqtt, state, REPAIR_DUE);
    } else if (state->repair != REPAIR_DUE) {
        /* This broker has published the will for the client's broker, which now sends a birth or
         * the will too.  After a birth, the client may turn out to be still connected there. */
        set_repair(mqtt, state, rank == own ? REPAIR_NONE : REPAIR_HELD);
    }
}

/* Returns the client's session if it has a ranked will on this topic, and otherwise NULL. */
static struct mqtt_session *
find_session_on_topic(const struct mqtt_server *mqtt, uint64_t client, struct str topic)
{
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return s && s->will && s->will->rank != 0 && str_eq(s->will->topic, topic) ? s : NULL;
}

static struct last_state *
find_state_on_topic(const struct mqtt_server *mqtt, uint64_t client, struct str topic)
{
    struct last_state *state = find_state(mqtt, client);
    return state && str_eq(state->message->topic, topic) ? state : NULL;
}

uint64_t
mqtt_state_rank(struct str headers, uint64_t *client)
{
    struct str line = str_cut(headers, STR(MQTT_STATE_LINE).n, headers.n);
    uint64_t   rank = mqtt_read_id(str_cut(line, DIGITS_HEX64 + 1, line.n));
    *client         = mqtt_read_id(line);
    return str_starts(headers, STR(MQTT_STATE_LINE)) && rank < RANK_MAX ? rank : 0;
}

bool
mqtt_state_is_later(struct str headers, uint64_t client, uint64_t rank)
{
    uint64_t its_client, its_rank = mqtt_state_rank(headers, &its_client);
    bool     is_its_will = its_rank == rank + 1;
    return rank != 0 && its_client == client &&
           (is_its_will || connection_of(its_rank) > connection_of(rank));
}

/* Returns a copy of a state message from the log, to be published in the name of `user`, or NULL if
 * it is too large.  The copy has no packet id, as in keep_birth().  The caller frees it. */
static struct stored_will *
copy_from_log(const struct msg *m, struct str user)
{
    uint64_t           client;
    struct mqtt_meta   meta;
    struct buf         room, rewritten;
    struct stored_will message = {
        .topic   = m->topic,
        .headers = str_cut(m->headers, str_index(m->headers, '\n') + 1, m->headers.n),
        .body    = m->body,
        .user    = user,
        .rank    = mqtt_state_rank(m->headers, &client)};
    bool fits = message.headers.n + message.body.n <= BIRTH_BYTES_MAX;
    buf_init(&room, 0);
    buf_init(&rewritten, 0);
    headers_read(message.headers, &room, &meta);
    if (meta.id != 0) {
        meta.id = 0;
        fits &= headers_write(&rewritten, &meta) == ERR_OK;
        message.headers = buf_str(&rewritten);
    }
    struct stored_will *copy = fits ? mqtt_will_new(&message) : NULL;
    buf_fini(&room);
    buf_fini(&rewritten);
    return copy;
}

/* Replaces `state` with the later state `m`, which this broker had lost with its disk. */
static void
recover_state(struct mqtt_server *mqtt, struct last_state *state, const struct msg *m)
{
    bool                repeats_no_will = state->repeats_no_will;
    struct stored_will *message         = copy_from_log(m, state->message->user);
    uint8_t            *room = mem_new(state->client.n + 1), *at = room;
    const struct str    client = str_copy(&at, state->client);
    forget_state(mqtt, state);
    if (message && !(repeats_no_will && mqtt_rank_is_will(message->rank))) {
        state                  = add_state(mqtt, client, message);
        state->repeats_no_will = repeats_no_will;
        state->is_recovered    = true;
        set_repair(mqtt, state, REPAIR_DUE);
    }
    mem_free(message);
    mem_free(room);
}

void
mqtt_server_on_state_message(struct mqtt_server *mqtt, const struct msg *m, bool is_own)
{
    uint64_t client, rank = mqtt_state_rank(m->headers, &client);
    if (rank == 0)
        return;
    mqtt_rank_observe(mqtt, rank);
    struct mqtt_session *s = find_session_on_topic(mqtt, client, m->topic);
    if (s && rank > s->will->rank)
        mqtt_last_state_doubt_will(s);
    struct last_state *state = find_state_on_topic(mqtt, client, m->topic);
    if (s)
        compare_with_session(s, rank);
    if (!state)
        return;
    uint64_t own      = state->message->rank;
    bool     is_later = state->is_recovered && !is_placeholder(state)
                            ? rank >= own
                            : connection_of(rank) > connection_of(own);
    if (is_own && is_later && (state->is_recovered || state->repair == REPAIR_NONE))
        recover_state(mqtt, state, m);
    else if (!state->is_recovered)
        compare_with_state(mqtt, state, rank);
    else if (is_later)
        forget_state(mqtt, state);
    else if (connection_of(rank) < connection_of(own) && !is_placeholder(state))
        set_repair(mqtt, state, REPAIR_DUE);
}

uint64_t
mqtt_state_scan_start(const struct mqtt_server *mqtt, uint64_t lsn)
{
    uint64_t head = server_lsn(mqtt->server);
    return lsn > 0 && lsn + SCAN_MESSAGES_MAX < head ? head - SCAN_MESSAGES_MAX : lsn;
}

uint64_t
mqtt_server_scan_states_from(const struct mqtt_server *mqtt)
{
    const struct list *all  = &mqtt->last_states->all;
    uint64_t           from = UINT64_MAX;
    for (struct list *at = all->next; at != all; at = at->next) {
        uint64_t lsn = LIST_OF(at, struct last_state, in_all)->compared_lsn;
        from         = lsn > 0 && lsn < from ? lsn : from;
    }
    return from == UINT64_MAX ? 0 : mqtt_state_scan_start(mqtt, from);
}

void
mqtt_server_recall_state(void *mqtt, uint64_t lsn, const struct msg *m, uint64_t lamport)
{
    uint64_t           client, rank = mqtt_state_rank(m->headers, &client);
    struct last_state *state = rank != 0 ? find_state_on_topic(mqtt, client, m->topic) : NULL;
    (void)lamport;
    if (!state || state->compared_lsn == 0 || lsn < state->compared_lsn)
        return;
    mqtt_rank_observe(mqtt, rank);
    compare_with_state(mqtt, state, rank);
}

bool
mqtt_last_state_is_known(const struct mqtt_server *mqtt, uint64_t client)
{
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return (s && s->will) || find_state(mqtt, client);
}

void
mqtt_last_state_on_connection(struct mqtt_server *mqtt, uint64_t client, struct str topic,
                              uint64_t rank)
{
    struct mqtt_session *s     = find_session_on_topic(mqtt, client, topic);
    struct last_state   *state = find_state_on_topic(mqtt, client, topic);
    if (s && connection_of(rank) > connection_of(s->will->rank)) {
        mqtt_last_state_doubt_will(s);
        compare_with_session(s, rank);
    }
    if (state && (rank == 0 || (rank > state->message->rank && !outlives_connect(state))))
        forget_state(mqtt, state);
}

void
mqtt_last_state_on_will_resolved(struct mqtt_server *mqtt, uint64_t client, uint64_t will_id)
{
    struct last_state *state = find_state(mqtt, client);
    if (state && (state->will_id == will_id || state->record_id == will_id))
        forget_state(mqtt, state);
}

/* ---- repairs ---- */

/* Returns false if the message has to be published later.  A message that its user may no longer
 * publish counts as done. */
static bool
publish_again(struct mqtt_server *mqtt, struct str client, const struct stored_will *message)
{
    const struct login        who  = {.user = message->user, .client = client};
    const struct publish_args args = args_of(mqtt, hash64(client), message);
    if (!server_may_publish_as(mqtt->server, &who, message->topic))
        return true;
    enum err e = server_publish_own(mqtt->server, &args);
    return e == ERR_OK || e == ERR_LIMIT;
}

/* Returns false if the log cannot take the messages now. */
static bool
repair_session(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    struct stored_will *will = s->will;
    /* The broker that has deleted a record does not act on that id again. */
    if (!s->has_will_record && list_is_empty(&s->will_link))
        s->will_id = 0;
    mqtt_will_replicate(s); /* the record may be gone, or have an earlier rank */
    mqtt_will_flush_record(s);
    if (needs_removal(s)) {
        const struct stored_will removal = removal_message(will);
        if (!publish_again(mqtt, s->client, &removal))
            return false;
    }
    will->was_sent_falsely = false;
    if (s->birth) {
        const struct stored_will birth = birth_message(s);
        if (!publish_again(mqtt, s->client, &birth))
            return false;
        will->birth_stamp = server_stamp(mqtt->server) + 1;
    }
    will->needs_repair = false;
    mqtt_save_will(s);
    return true;
}

bool
mqtt_state_try_repeat(struct mqtt_server *mqtt, const struct entry *e)
{
    uint64_t                   client, rank = mqtt_state_rank(e->headers, &client);
    const struct mqtt_session *s     = find_session_on_topic(mqtt, client, e->topic);
    const struct last_state   *state = find_state_on_topic(mqtt, client, e->topic);
    if ((s && s->will->birth_stamp != 0) ||
        (state && !state->is_recovered && state->message->rank >= rank))
        return false;
    struct stored_will *message = copy_from_log(
        &(struct msg){.topic = e->topic, .headers = e->headers, .body = e->body}, STR(""));
    if (!message)
        return false;
    const struct publish_args args = args_of(mqtt, client, message);
    enum err                  err  = server_publish_own(mqtt->server, &args);
    mem_free(message);
    return err != ERR_LIMIT;
}

/* Returns true if some connected client still needs attention afterwards. */
static bool
repair_sessions(struct mqtt_server *mqtt, uint32_t *budget)
{
    size_t at       = 0;
    bool   has_more = false;
    for (struct mqtt_session *s; (s = map_next(&mqtt->sessions, &at));) {
        struct stored_will *will = s->will;
        if (!s->conn || !will)
            continue;
        const struct mqtt_conn *m = conn_state(s->conn);
        if (will->is_outranked && m->last_input_at.ms > will->outranked_at.ms) {
            will->is_outranked = false;
            will->needs_repair = true;
            will->rank         = mqtt_rank_next(mqtt);
        }
        if (will->needs_repair && !will->is_outranked && *budget > 0)
            *budget = repair_session(mqtt, s) ? *budget - 1 : 0;
        has_more |= will->needs_repair || will->is_outranked;
    }
    return has_more;
}

static void
repair_states(struct mqtt_server *mqtt, uint32_t *budget)
{
    LIST_EACH(at, &mqtt->last_states->active)
    {
        struct last_state *state = LIST_OF(at, struct last_state, in_active);
        if (!list_is_empty(&state->in_storing))
            continue;
        if (state->repair == REPAIR_NONE && state->message->rank == 0) {
            forget_state(mqtt, state);
        } else if (state->repair == REPAIR_NONE) {
            list_remove(at);
        } else if (*budget > 0 && mono_reached(server_now(mqtt->server), state->due_at)) {
            bool is_done = publish_again(mqtt, state->client, state->message);
            *budget      = is_done ? *budget - 1 : 0;
            if (is_done)
                on_published(mqtt, state);
        }
    }
}

static void
on_due(void *ctx)
{
    struct mqtt_server      *mqtt   = ctx;
    struct mqtt_last_states *table  = mqtt->last_states;
    uint32_t                 budget = REPAIRS_AT_ONCE;
    if (mqtt_wills_are_current(mqtt) &&
        mono_reached(server_now(mqtt->server), mqtt_wills_earliest_send(mqtt))) {
        repair_states(mqtt, &budget);
        if (table->has_active_sessions)
            table->has_active_sessions = repair_sessions(mqtt, &budget);
    }
    if (table->has_active_sessions || !list_is_empty(&table->active))
        schedule_repairs(mqtt);
}

/* ---- setup ---- */

void
mqtt_last_states_init(struct mqtt_server *mqtt)
{
    struct mqtt_last_states *table = mqtt->last_states;
    map_init(&table->by_client);
    list_init(&table->all);
    list_init(&table->active);
    list_init(&table->storing);
    buf_init(&table->headers, 0);
    table->timer = (struct loop_timer){.fire = on_due, .ctx = mqtt};
}

void
mqtt_last_states_fini(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->last_states->all)
    {
        struct last_state *state = LIST_OF(at, struct last_state, in_all);
        mem_free(state->message);
        mem_free(state);
    }
    map_fini(&mqtt->last_states->by_client);
    buf_fini(&mqtt->last_states->headers);
}
