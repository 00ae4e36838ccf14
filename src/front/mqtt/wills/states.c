/* states.c - the table of best states and last words, and the repairs.  See states.h.
 *
 * The table changes when a batch is handed to the disk, because its rows go into the same commit.
 * If the commit fails, the table is ahead of the log until the messages arrive again, and a repair
 * waits for them.
 *
 * A timer looks at the list `due` every REPAIR_MS.  A broker that catches up after a partition
 * stores many state messages of a client in a row, and a later one often shows that no repair is
 * needed. */
#include "front/mqtt/wills/states.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_local_state.h"
#include "core/types/types_retained.h"
#include "front/calm.h"
#include "front/mqtt/image/parts.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/wills/births.h"
#include "front/mqtt/wills/proxy.h"
#include "front/mqtt/wills/rank.h"
#include "front/mqtt/wills/wills.h"

enum {
    REPAIR_MS = 500,
    /* The time that another broker gets to show that it has the client's latest connection. */
    HOLD_MS = 5000,
    /* The wait of the other brokers.  The device's own one needs at most HOLD_MS + REPAIR_MS. */
    DOUBT_MS        = 7000,
    KEEP_MS         = 60000,
    REPAIRS_AT_ONCE = 2000,
    READS_AT_ONCE   = 2,
    BYTES_MAX       = 32 << 20,
};

struct device_state {
    uint64_t   key, client, topic_key; /* see key_of() */
    struct buf topic;                  /* empty after a start, until it is needed */
    /* The best message: of those with the highest rank, the one that a repair repeats.  It lies at
     * or after `lsn`.  The rank is 0 if the log has none. */
    uint64_t    rank, lsn;
    struct mark mark;
    bool        is_retained;
    uint64_t    lamport;          /* the highest Lamport time among the messages with that rank */
    uint64_t    outdated_lamport; /* the highest one among those with a lower rank */
    bool        is_contradicted;
    bool        is_reading; /* a read is running, and no message has come since it began */

    struct last_word *word;       /* or NULL */
    struct own_watch  storing;    /* runs while its repair or will is not on disk yet */
    struct mono       changed_at; /* the last stored message, or the last attempt at a repair */
    struct mono       touched_at;
    struct list       in_all, in_due;
};

/* ---- the table ---- */

static uint64_t
key_of(uint64_t client, struct str topic)
{
    return client ^ hash64(topic) * 3;
}

/* Returns the device that has the latest retained state on the topic of `d`, or NULL. */
static struct device_state *
find_holder(const struct mqtt_server *mqtt, const struct device_state *d)
{
    return map_get(&mqtt->states->by_topic, d->topic_key);
}

static struct device_state *
find_device(const struct mqtt_server *mqtt, uint64_t key)
{
    return map_get(&mqtt->states->by_key, key);
}

struct last_word *
mqtt_state_find_word(const struct mqtt_server *mqtt, uint64_t client)
{
    return map_get(&mqtt->states->words, client);
}

uint64_t
mqtt_state_best_rank(const struct mqtt_server *mqtt, uint64_t client, struct str topic)
{
    const struct device_state *d = find_device(mqtt, key_of(client, topic));
    return d ? d->rank : 0;
}

/* Writes or deletes the device's row with the next batch of messages.  A batch of the saver could
 * overtake that one, or be overtaken. */
static void
save_best(struct mqtt_server *mqtt, const struct device_state *d, enum local_state_kind kind)
{
    struct buf *key = &mqtt->saver->key, *row = &mqtt->saver->body;
    buf_reset(key);
    buf_reset(row);
    buf_sayf(key, "%c%016llx", SAVED_BEST_STATE, (unsigned long long)d->key);
    const uint64_t numbers[] = {d->client,   d->rank,        d->lsn,     d->mark.stream,
                                d->mark.seq, d->is_retained, d->lamport, d->outdated_lamport};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        mqtt_field_put(row, numbers[i]);
    mqtt_field_put_text(row, d->is_contradicted ? buf_str(&d->topic) : STR(""));
    local_state_add(&mqtt->states->rows, &(struct local_state){kind, buf_str(key), buf_str(row)});
}

static void
end_contradiction(struct mqtt_server *mqtt, struct device_state *d)
{
    d->is_contradicted = false;
    save_best(mqtt, d, LOCAL_STATE_PUT);
}

static size_t
word_bytes(const struct last_word *w)
{
    const struct stored_will *m = w->message;
    return sizeof *w + sizeof *m + w->client_id.n + m->topic.n + m->headers.n + m->body.n +
           m->user.n;
}

/* Deletes the row of the will, unless the will of a later connection has replaced it. */
static void
release_will_row(struct mqtt_server *mqtt, struct last_word *w)
{
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, w->client);
    if (w->has_will_row && !(s && s->has_saved_will))
        mqtt_save_row(mqtt, SAVED_WILL, w->client_id, STR(""));
    w->has_will_row = false;
}

static void
wake_device(struct mqtt_server *mqtt, struct device_state *d)
{
    if (list_is_empty(&d->in_due))
        list_push_back(&mqtt->states->due, &d->in_due);
    mqtt_timer_within(mqtt->server, &mqtt->states->timer, REPAIR_MS);
}

/* The timer frees a device that has nothing left. */
static void
forget_word(struct mqtt_server *mqtt, struct last_word *w)
{
    if (!w)
        return;
    if (w->record_id != 0 && w->state != WORD_SAID)
        mqtt_wills_delete_record(mqtt, w->client, w->record_id, false);
    release_will_row(mqtt, w);
    if (w->is_saved)
        mqtt_save_row(mqtt, SAVED_LAST_WORD, w->client_id, STR(""));
    wake_device(mqtt, w->device);
    mqtt->states->bytes -= word_bytes(w);
    map_remove(&mqtt->states->words, w->client, w);
    w->device->word = NULL;
    mem_free(w->message);
    mem_free(w);
}

void
mqtt_state_forget_word(struct mqtt_server *mqtt, uint64_t client)
{
    forget_word(mqtt, mqtt_state_find_word(mqtt, client));
}

static void
forget_device(struct mqtt_server *mqtt, struct device_state *d)
{
    forget_word(mqtt, d->word);
    if (d->rank != 0)
        save_best(mqtt, d, LOCAL_STATE_DROP);
    mqtt->states->bytes -= sizeof *d + d->topic.cap;
    map_remove(&mqtt->states->by_key, d->key, d);
    if (find_holder(mqtt, d) == d)
        map_remove(&mqtt->states->by_topic, d->topic_key, d);
    list_remove(&d->in_all);
    list_remove(&d->in_due);
    own_watch_cancel(&d->storing);
    buf_fini(&d->topic);
    mem_free(d);
}

/* Finds or creates a device, and makes it the last one to be forgotten.  `topic` may be empty. */
static struct device_state *
touch_device(struct mqtt_server *mqtt, uint64_t key, uint64_t client, struct str topic)
{
    struct mqtt_states  *all = mqtt->states;
    struct device_state *d   = find_device(mqtt, key);
    if (!d) {
        d  = mem_new(sizeof *d);
        *d = (struct device_state){.key = key, .client = client, .topic_key = key ^ client};
        list_init(&d->in_all);
        list_init(&d->in_due);
        map_add(&all->by_key, key, d);
        all->bytes += sizeof *d;
    }
    if (d->topic.n == 0 && topic.n > 0 && buf_add(&d->topic, topic) == ERR_OK)
        all->bytes += d->topic.cap;
    list_move_back(&all->recent, &d->in_all);
    d->touched_at = server_now(mqtt->server);
    return d;
}

/* Makes `d` the holder of its topic if it has the latest retained state.  An earlier holder is then
 * forgotten like any other device, so clients with random ids leave nothing behind. */
static void
update_holder(struct mqtt_server *mqtt, struct device_state *d)
{
    struct device_state *old = find_holder(mqtt, d);
    if (!d->is_retained || (old && old->lamport >= d->lamport))
        return;
    if (old) {
        map_remove(&mqtt->states->by_topic, d->topic_key, old);
        list_move_back(&mqtt->states->recent, &old->in_all);
    }
    map_add(&mqtt->states->by_topic, d->topic_key, d);
}

void
mqtt_state_wake(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    wake_device(mqtt, touch_device(mqtt, key_of(s->hash, s->will->topic), s->hash, s->will->topic));
}

/* ---- last words ---- */

static struct last_word *
add_word(struct mqtt_server *mqtt, struct str client_id, const struct stored_will *message)
{
    uint64_t client = hash64(client_id);
    mqtt_state_forget_word(mqtt, client);
    struct last_word *w    = mem_new(sizeof *w + client_id.n);
    uint8_t          *text = (uint8_t *)(w + 1);
    w->device       = touch_device(mqtt, key_of(client, message->topic), client, message->topic);
    w->device->word = w;
    w->client       = client;
    w->client_id    = str_copy(&text, client_id);
    w->message      = mqtt_will_new(message);
    w->changed_at   = server_now(mqtt->server);
    map_add(&mqtt->states->words, client, w);
    mqtt->states->bytes += word_bytes(w);
    return w;
}

/* Sets the state of the word, and saves it.  A broker without peers spares its disk, and saves only
 * a message that it still owes. */
static void
set_word_state(struct mqtt_server *mqtt, struct last_word *w, enum word_state state)
{
    const struct stored_will *m   = w->message;
    struct buf               *row = &mqtt->saver->body;
    w->state                      = state;
    w->changed_at                 = server_now(mqtt->server);
    wake_device(mqtt, w->device);
    w->is_saved |= server_may_have_peers(mqtt->server) || state != WORD_SAID;
    if (!w->is_saved)
        return;
    buf_reset(row);
    mqtt_field_put(row, m->rank);
    mqtt_field_put(row, state);
    mqtt_field_put(row, w->held_id);
    image_put_message(row, m);
    mqtt_field_put(row, server_lsn(mqtt->server)); /* older releases search the log from here */
    mqtt_save_row(mqtt, SAVED_LAST_WORD, w->client_id, buf_str(row));
}

void
mqtt_state_restore_word(struct mqtt_server *mqtt, struct str client, struct str row)
{
    uint64_t           rank = mqtt_field_get(&row), state = mqtt_field_get(&row);
    uint64_t           held_id = mqtt_field_get(&row);
    struct stored_will m       = image_get_message(&row);
    m.rank                     = rank;
    mqtt_rank_observe(mqtt, rank);
    if (client.n == 0) /* the row of mqtt_rank_observe() */
        return;
    if (mqtt_topic_refusal(m.topic) != 0 || m.headers.n > HEADERS_BYTES_MAX) {
        mqtt_save_row(mqtt, SAVED_LAST_WORD, client, STR("")); /* the row is damaged */
        return;
    }
    struct last_word *w = add_word(mqtt, client, &m);
    w->is_saved         = true;
    w->held_id          = held_id;
    if (state != WORD_SAID)
        set_word_state(mqtt, w, state == WORD_HELD ? WORD_HELD : WORD_DUE);
}

void
mqtt_state_keep_word(struct mqtt_session *s, const struct stored_will *message,
                     enum word_state state)
{
    struct last_word *w = add_word(server_mqtt(s->server), s->client, message);
    w->held_id          = state == WORD_HELD ? s->will_id : 0;
    set_word_state(server_mqtt(s->server), w, state);
}

static void
on_outcome(struct server *server, struct own_watch *watch, bool is_stored)
{
    struct mqtt_server  *mqtt = server_mqtt(server);
    struct device_state *d    = LIST_OF(watch, struct device_state, storing);
    struct last_word    *w    = d->word;
    d->is_contradicted |= !is_stored && !w && d->rank != 0;
    wake_device(mqtt, d);
    struct mqtt_session *s = mqtt_birth_find_session(mqtt, d->client, buf_str(&d->topic));
    if (!is_stored && !w && s && s->conn)
        mqtt_birth_repair(s, false);
    if (!w)
        return;
    if (is_stored && w->state == WORD_SAID)
        w->record_id = 0;
    set_word_state(mqtt, w, is_stored ? w->state : WORD_DUE);
    release_will_row(mqtt, w);
}

static void
await_commit(struct mqtt_server *mqtt, struct device_state *d)
{
    own_watch_begin(mqtt->server, &d->storing, own_receipt_of_last(mqtt->server), on_outcome);
    wake_device(mqtt, d); /* the commit may hang */
}

void
mqtt_state_on_will(struct mqtt_server *mqtt, struct str client, const struct stored_will *message,
                   enum err err, uint64_t record_id, bool has_row)
{
    struct last_word *w       = mqtt_state_find_word(mqtt, hash64(client));
    bool              is_lost = err != ERR_OK && err != ERR_FULL && err != ERR_REFUSED;
    mqtt_rank_observe(mqtt, message->rank);
    if (is_lost) {
        tracef(TRACE_WARN, "the will of MQTT client '%.*s' is lost: %s", STR_ARG(client),
               err_text(err));
    } else if (w && message->rank != 0 && w->message->rank > message->rank &&
               str_eq(w->message->topic, message->topic)) {
        set_word_state(mqtt, w, WORD_DUE);
    } else {
        w               = add_word(mqtt, client, message);
        w->record_id    = record_id;
        w->has_will_row = has_row && err == ERR_OK; /* or else the row of the word replaces it */
        if (err == ERR_OK)
            await_commit(mqtt, w->device);
        else
            set_word_state(mqtt, w, WORD_DUE);
        has_row &= !w->has_will_row;
        record_id = 0;
    }
    if (record_id != 0 && err != ERR_OK)
        mqtt_wills_delete_record(mqtt, hash64(client), record_id, false);
    if (has_row)
        mqtt_save_row(mqtt, SAVED_WILL, client, STR(""));
}

static bool
is_word_owed(const struct last_word *w)
{
    return w->state == WORD_DUE || own_watch_is_running(&w->device->storing);
}

bool
mqtt_state_adopt_will(struct mqtt_server *mqtt, struct str client,
                      const struct stored_will *message, uint64_t record_id)
{
    const struct device_state *d = find_device(mqtt, key_of(hash64(client), message->topic));
    const struct last_word    *w = mqtt_state_find_word(mqtt, hash64(client));
    const struct mqtt_session *s = mqtt_birth_find_session(mqtt, hash64(client), message->topic);
    /* The other broker has taken this one for dead. */
    if (s && s->conn && mqtt_ranks_are_of_one_connection(message->rank, s->will->rank))
        return true;
    if (d && d->rank >= message->rank)
        return server_has(mqtt->server, d->mark);
    if (w && (w->state == WORD_HELD || is_word_owed(w))) /* a client has only one last word */
        return false;
    if (w && w->message->rank == message->rank)
        return true;
    mqtt_state_on_will(mqtt, client, message, ERR_FULL, record_id, false);
    mqtt_timer_within(mqtt->server, &mqtt->states->timer, 0);
    return false;
}

void
mqtt_state_on_will_adopted(struct mqtt_server *mqtt, uint64_t client, uint64_t rank)
{
    struct last_word *w = mqtt_state_find_word(mqtt, client);
    if (!w || w->message->rank != rank)
        return;
    own_watch_cancel(&w->device->storing);
    forget_word(mqtt, w);
}

/* A later connection may never publish a state, so the last word stays true until it does.  But a
 * will that is held has waited for exactly this news. */
void
mqtt_state_on_connection(struct mqtt_server *mqtt, uint64_t client, struct str topic, uint64_t rank)
{
    struct last_word *w = mqtt_state_find_word(mqtt, client);
    if (w && str_eq(w->message->topic, topic) &&
        (rank == 0 || (rank > w->message->rank && (w->message->rank == 0 || w->held_id != 0))))
        forget_word(mqtt, w);
}

void
mqtt_state_on_will_resolved(struct mqtt_server *mqtt, uint64_t client, uint64_t will_id)
{
    struct last_word *w = mqtt_state_find_word(mqtt, client);
    if (w && (w->held_id == will_id || w->record_id == will_id))
        forget_word(mqtt, w);
}

/* An ill broker still has messages to store, so an outdated state may yet reach its log. */
void
mqtt_states_tick(struct mqtt_server *mqtt)
{
    struct mqtt_states *all = mqtt->states;
    struct mono         now = server_now(mqtt->server);
    const uint64_t      calm_ms =
        server_calm_ms(mqtt->server, CALM_UNREACHABLE | CALM_CATCHING_UP | CALM_STALLED | CALM_ILL);
    while (all->bytes > BYTES_MAX)
        forget_device(mqtt, LIST_OF((list_is_empty(&all->kept) ? &all->recent : &all->kept)->next,
                                    struct device_state, in_all));
    LIST_EACH(at, &all->recent)
    {
        struct device_state *d = LIST_OF(at, struct device_state, in_all);
        if (calm_ms < KEEP_MS || mono_since(now, d->touched_at) < KEEP_MS)
            return;
        if (d->is_contradicted)
            end_contradiction(mqtt, d);
        if (!list_is_empty(&d->in_due) || own_watch_is_running(&d->storing))
            continue;
        forget_word(mqtt, d->word);
        list_move_back(&all->kept, at);
        if (find_holder(mqtt, d) != d)
            forget_device(mqtt, d);
    }
}

/* ---- messages in the log ---- */

static void
note_message(struct device_state *d, const struct entry *e, uint64_t rank)
{
    bool is_retained = headers_have_retain(e->headers);
    d->is_reading    = false;
    if (rank < d->rank) {
        d->outdated_lamport = e->lamport > d->outdated_lamport ? e->lamport : d->outdated_lamport;
        d->is_contradicted  = true;
    } else if (rank > d->rank || e->lamport > d->lamport) {
        if (rank > d->rank && d->lamport > d->outdated_lamport)
            d->outdated_lamport = d->lamport;
        /* Only a retained message can take the place of an outdated one that is retained. */
        if (rank > d->rank || is_retained || !d->is_retained) {
            d->lsn         = e->lsn;
            d->mark        = e->mark;
            d->is_retained = is_retained;
        }
        d->rank            = rank;
        d->lamport         = e->lamport;
        d->is_contradicted = d->outdated_lamport >= e->lamport;
    }
}

void
mqtt_server_on_state_storing(struct mqtt_server *mqtt, const struct entry *e)
{
    uint64_t client, rank = mqtt_state_rank(e->headers, &client);
    if (rank == 0)
        return;
    struct device_state *d = touch_device(mqtt, key_of(client, e->topic), client, e->topic);
    note_message(d, e, rank);
    update_holder(mqtt, d);
    save_best(mqtt, d, LOCAL_STATE_PUT);
    d->changed_at = server_now(mqtt->server);
}

struct buf *
mqtt_server_state_rows(struct mqtt_server *mqtt)
{
    return &mqtt->states->rows;
}

/* Lets the last word answer a message that this process has not published. */
static void
compare_with_word(struct mqtt_server *mqtt, struct last_word *w, uint64_t rank)
{
    uint64_t own                = w->message->rank;
    bool     is_same_connection = mqtt_ranks_are_of_one_connection(rank, own);
    if (is_same_connection && !mqtt_rank_is_will(own)) { /* the client has sent DISCONNECT here */
        w->message->rank = rank > own ? (rank | 1) + 1 : own;
        set_word_state(mqtt, w, WORD_DUE);
    } else if (rank > own) {
        forget_word(mqtt, w);
    } else if (!is_same_connection) {
        if (w->held_id == 0) /* a will that is held has its time already */
            set_word_state(mqtt, w, WORD_DUE);
    } else if (w->state != WORD_DUE) {
        /* This broker has published the will for the client's broker, which now sends a birth or
         * the will too.  After a birth, the client may turn out to be still connected there. */
        set_word_state(mqtt, w, rank == own ? WORD_SAID : WORD_HELD);
    }
}

void
mqtt_server_on_state_stored(struct mqtt_server *mqtt, const struct msg *m,
                            bool is_from_this_process)
{
    uint64_t client, rank = mqtt_state_rank(m->headers, &client);
    if (rank == 0)
        return;
    mqtt_rank_observe(mqtt, rank);
    struct mqtt_session *s = mqtt_birth_find_session(mqtt, client, m->topic);
    if (s && !is_from_this_process)
        mqtt_birth_compare(s, rank);
    struct device_state *d = touch_device(mqtt, key_of(client, m->topic), client, m->topic);
    d->changed_at          = server_now(mqtt->server);
    if (d->word && !is_from_this_process)
        compare_with_word(mqtt, d->word, rank);
    if (d->is_contradicted)
        wake_device(mqtt, d);
}

void
mqtt_server_on_state_supplied(struct mqtt_server *mqtt, const struct msg *m)
{
    uint64_t client;
    if (mqtt_rank_is_will(mqtt_state_rank(m->headers, &client)))
        mqtt_server_on_state_stored(mqtt, m, false);
}

/* The previous process may have stored a message, and ended before its last word had answered. */
void
mqtt_state_restore_best(struct mqtt_server *mqtt, struct str name, struct str row)
{
    struct device_state *d = touch_device(mqtt, mqtt_read_id(name), mqtt_field_get(&row), STR(""));
    d->rank                = mqtt_field_get(&row);
    d->lsn                 = mqtt_field_get(&row);
    d->mark                = mqtt_field_get_mark(&row);
    d->is_retained         = mqtt_field_get(&row) != 0;
    d->lamport             = mqtt_field_get(&row);
    d->outdated_lamport    = mqtt_field_get(&row);
    struct str topic       = mqtt_field_get_text(&row);
    d->is_contradicted     = topic.n > 0;
    touch_device(mqtt, d->key, d->client, topic);
    d->changed_at = server_now(mqtt->server);
    mqtt_rank_observe(mqtt, d->rank);
    update_holder(mqtt, d);
    if (d->word && d->rank > d->word->message->rank)
        compare_with_word(mqtt, d->word, d->rank);
    if (d->is_contradicted)
        wake_device(mqtt, d);
}

void
mqtt_state_on_will_dropped(struct mqtt_session *s)
{
    struct mqtt_server  *mqtt = server_mqtt(s->server);
    struct device_state *d    = s->will && s->will->was_sent_falsely
                                    ? find_device(mqtt, key_of(s->hash, s->will->topic))
                                    : NULL;
    if (!d || !mqtt_rank_is_will(d->rank) ||
        !mqtt_ranks_are_of_one_connection(d->rank, s->will->rank))
        return;
    d->is_contradicted = true;
    d->changed_at      = server_now(mqtt->server);
    mqtt_state_wake(s);
}

/* ---- repairs ---- */

bool
mqtt_state_repeat(struct mqtt_server *mqtt, uint64_t client, struct str client_id,
                  const struct stored_will *message, uint64_t record_id)
{
    const struct login who = {.user = message->user, .client = client_id};
    if (client_id.n > 0 && !server_may_publish_as(mqtt->server, &who, message->topic))
        return true;
    enum err e = mqtt_wills_publish(mqtt, NULL, client, message, record_id);
    return e == ERR_OK || e == ERR_LIMIT;
}

/* Repeats a state message from the log, but without its packet id, as in births.c.  Returns false
 * if the message is too large for that. */
static bool
repeat_entry(struct mqtt_server *mqtt, struct device_state *d, const struct entry *e, uint64_t rank)
{
    struct stored_will message = {
        .topic   = e->topic,
        .headers = str_cut(e->headers, str_index(e->headers, '\n') + 1, e->headers.n),
        .body    = e->body,
        .rank    = rank};
    struct mqtt_meta meta;
    bool             fits = message.headers.n + message.body.n <= BIRTH_BYTES_MAX;
    headers_read(message.headers, &mqtt->text, &meta);
    if (meta.id != 0) {
        meta.id = 0;
        buf_reset(&mqtt->payload);
        fits &= headers_write(&mqtt->payload, &meta) == ERR_OK;
        message.headers = buf_str(&mqtt->payload);
    }
    if (fits && mqtt_state_repeat(mqtt, d->client, STR(""), &message, 0))
        await_commit(mqtt, d);
    return fits;
}

/* `blob` holds the key of the device.  If the best message has left the log, `found` may be the
 * retained message instead. */
static void
on_read(struct server *server, const void *blob, const struct entry *found)
{
    struct mqtt_server  *mqtt   = server_mqtt(server);
    struct device_state *d      = find_device(mqtt, *(const uint64_t *)blob);
    uint64_t             client = 0, rank = found ? mqtt_state_rank(found->headers, &client) : 0;
    mqtt->states->reads--;
    if (d && d->is_reading) {
        const struct mqtt_session *s = mqtt_birth_find_session(mqtt, d->client, buf_str(&d->topic));
        d->is_reading                = false;
        d->changed_at                = server_now(server);
        if (!found || client != d->client || rank != d->rank || (s && s->will->birth_stamp != 0) ||
            !repeat_entry(mqtt, d, found, rank))
            end_contradiction(mqtt, d);
    }
    mqtt_timer_within(server, &mqtt->states->timer, 0);
}

static void
read_best(struct mqtt_server *mqtt, struct device_state *d)
{
    uint64_t *key = blob_new(sizeof *key);
    *key          = d->key;
    d->is_reading = true;
    mqtt->states->reads++;
    server_read_message(mqtt->server, buf_str(&d->topic), (struct located){d->lsn, d->mark},
                        on_read, key);
    blob_drop(key);
}

/* Makes the device's due repair.  Returns false if the device has to stay in the list `due`. */
static bool
repair_device(struct mqtt_server *mqtt, struct device_state *d)
{
    struct mqtt_session *s          = mqtt_birth_find_session(mqtt, d->client, buf_str(&d->topic));
    struct mono          now        = server_now(mqtt->server);
    struct own_receipt   birth      = own_receipt_open(mqtt->server);
    bool                 is_settled = !s || !s->conn || mqtt_birth_settle(s);
    struct last_word    *w          = d->word;
    own_receipt_extend(mqtt->server, &birth);
    if (!w && own_receipt_count(birth) > 0) /* the birth is being repeated */
        await_commit(mqtt, d);
    if (own_watch_is_running(&d->storing) || d->is_reading ||
        (w && w->state == WORD_HELD && mono_since(now, w->changed_at) < HOLD_MS))
        return false;
    bool is_doubted = d->is_contradicted && mono_since(now, d->changed_at) >= DOUBT_MS;
    if (w && (w->state != WORD_SAID || (is_doubted && w->message->rank >= d->rank))) {
        if (mqtt_state_repeat(mqtt, d->client, w->client_id, w->message, w->record_id)) {
            w->state           = WORD_SAID;
            w->held_id         = 0;
            d->is_contradicted = false;
            await_commit(mqtt, d);
        }
        return false;
    }
    if (is_doubted && server_has(mqtt->server, d->mark) && mqtt->states->reads < READS_AT_ONCE)
        read_best(mqtt, d);
    if (w && w->message->rank == 0) /* no message can be compared with it */
        forget_word(mqtt, w);
    return is_settled && !d->is_contradicted;
}

static void
repair_due(void *ctx)
{
    struct mqtt_server *mqtt    = ctx;
    struct own_receipt  repairs = own_receipt_open(mqtt->server);
    struct will_proxy   proxy   = will_proxy_begin(mqtt);
    LIST_EACH(at, &mqtt->states->due)
    {
        struct device_state *d = LIST_OF(at, struct device_state, in_due);
        own_receipt_extend(mqtt->server, &repairs);
        if (!mqtt_wills_are_current(mqtt) || mqtt_wills_wait_after_stall(mqtt) ||
            own_receipt_count(repairs) >= REPAIRS_AT_ONCE)
            break;
        if (d->word && is_word_owed(d->word))
            will_proxy_request(mqtt, &proxy, d->word);
        if (!repair_device(mqtt, d))
            continue;
        list_remove(at);
        if (d->rank == 0 && !d->word)
            forget_device(mqtt, d);
    }
    if (!list_is_empty(&mqtt->states->due))
        mqtt_timer_within(mqtt->server, &mqtt->states->timer, REPAIR_MS);
}

/* ---- setup ---- */

void
mqtt_states_init(struct mqtt_server *mqtt)
{
    struct mqtt_states *all = mqtt->states;
    list_init(&all->recent);
    list_init(&all->due);
    list_init(&all->kept);
    all->proxy = will_proxy_new();
    all->timer = (struct loop_timer){.fire = repair_due, .ctx = mqtt};
}

void
mqtt_states_fini(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct device_state *d; (d = map_next(&mqtt->states->by_key, &at));) {
        mem_free(d->word ? d->word->message : NULL);
        mem_free(d->word);
        own_watch_cancel(&d->storing);
        buf_fini(&d->topic);
        mem_free(d);
    }
    map_fini(&mqtt->states->by_key);
    map_fini(&mqtt->states->words);
    map_fini(&mqtt->states->by_topic);
    buf_fini(&mqtt->states->rows);
    will_proxy_free(mqtt->states->proxy);
}
