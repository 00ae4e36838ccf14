/* front_lab.h - what happens at the brokers of front_kit.h: turns, restarts, and clients that send
 * and read packets.  lab_spread() gives all brokers what the others have. */
#ifndef TESTS_FRONT_LAB_H
#define TESTS_FRONT_LAB_H

#include "tests/front_kit.h"

/* ---- turns ---- */

static void
lab_close(struct conn *c)
{
    struct server *s = c->server;
    front_mqtt.gone(c);
    for (struct sub *u = s->sub; u < s->sub + LAB_SUBS; u++)
        if (u->conn == c)
            server_unsubscribe(c, u);
    for (uint32_t i = 0; i < s->answers; i++)
        if (s->answer[i].conn == c)
            s->answer[i].conn = NULL;
    front_mqtt.close(c);
    buf_fini(&c->out);
    buf_fini(&c->left);
    c->server = NULL;
}

/* As server_dispatch_records(). */
static void
lab_tell_records(struct server *s)
{
    while (s->told < s->count) {
        const struct entry *e = &s->log[s->told++]->entry;
        struct record       r = {
                  .mark = e->mark, .lamport = e->lamport, .origin = e->origin, .body = e->body};
        if (memmem(e->headers.p, e->headers.n, MQTT_QOS2_MARKER, strlen(MQTT_QOS2_MARKER)))
            mqtt_server_on_qos2_stored(
                s->mqtt, &(struct msg){.topic = e->topic, .headers = e->headers, .body = e->body},
                e->lamport);
        if (str_starts(e->headers, STR(MQTT_STATE_LINE)) && e->mark.stream != s->stream)
            mqtt_server_on_state_message(
                s->mqtt, &(struct msg){.topic = e->topic, .headers = e->headers, .body = e->body},
                false);
        if (!topic_is_internal(e->topic) || record_of(e->headers, &r.key) != RECORD_PUT)
            continue;
        if (str_starts(r.key, STR(MQTT_SHARES)))
            mqtt_server_on_share_record(s->mqtt, &r);
        else if (str_starts(r.key, STR(MQTT_WILLS)))
            mqtt_server_on_will_record(s->mqtt, &r, e->headers);
    }
}

static void
lab_turn_conn(struct conn *c)
{
    lab_answer_standing(c);
    if (c->is_resending && !c->is_over) {
        c->is_resending = false;
        if (front_mqtt.resume(c) != ERR_OK)
            c->is_over = true;
    }
    for (struct sub *u = c->server->sub; u < c->server->sub + LAB_SUBS; u++)
        if (u->conn == c && !c->is_over && u->lsn <= c->server->count)
            front_mqtt.ready(c, u);
    front_mqtt.leaving(c, &c->out);
    assert_int_equal(buf_add(&c->left, buf_str(&c->out)), ERR_OK);
    buf_reset(&c->out);
}

#define LAB_HOOK(node) LIST_OF(node, struct lifecycle_hook, link)

static void
lab_catch_up(struct server *s)
{
    if (s->has_caught_up || s->is_dead || lab.is_stale)
        return;
    s->has_caught_up = true;
    LIST_EACH(node, &s->hooks)
    {
        if (LAB_HOOK(node)->on_caught_up)
            LAB_HOOK(node)->on_caught_up(LAB_HOOK(node)->ctx);
    }
}

static void
lab_turn(struct server *s)
{
    lab_catch_up(s);
    for (int round = 0; round < 20 && !s->is_dead; round++) {
        for (uint32_t i = 0; i < s->answers; i++)
            if (s->answer[i].conn)
                front_mqtt.answer(s->answer[i].conn, s->answer[i].ref, &(struct outcome){0});
            else
                mqtt_server_on_late_answer(s->mqtt, s->answer[i].ref, ERR_OK);
        s->answers = 0;
        lab_write_notes(s);
        for (uint32_t notes = s->notes; notes > 0; notes--) {
            s->notes = 0;
            mqtt_server_on_saved(s->mqtt, ERR_OK);
        }
        lab_tell_records(s);
        mqtt_server_turn(s->mqtt);
        for (uint32_t i = 0; i < LAB_TIMERS; i++) {
            struct loop_timer *t = s->timer[i];
            if (!t || !mono_reached(lab.now, t->at))
                continue;
            s->timer[i] = NULL;
            t->slot     = 0;
            t->fire(t->ctx);
        }
        for (struct conn *c = s->conn; c < s->conn + LAB_CONNS; c++)
            if (c->server)
                lab_turn_conn(c);
    }
}

/* The next of what the other one has, and no more; false: there is nothing. */
static UNUSED bool
lab_pass(const struct server *from, struct server *to)
{
    for (uint32_t m = 0; m < from->count && !from->is_dead && !to->is_dead; m++)
        if (!vector_has(&to->has, from->log[m]->entry.mark)) {
            lab_store(to, from->log[m]->entry);
            lab_turn(to);
            return true;
        }
    return false;
}

/* All that live get what the others have. */
static void
lab_spread(void)
{
    for (int round = 0; round < 6; round++)
        for (uint32_t i = 0; i < lab.brokers; i++) {
            struct server *s = lab.broker[i];
            for (uint32_t k = 0; k < lab.brokers && !s->is_dead; k++)
                for (uint32_t m = 0; m < lab.broker[k]->count && !lab.broker[k]->is_dead; m++)
                    if (!vector_has(&s->has, lab.broker[k]->log[m]->entry.mark))
                        lab_store(s, lab.broker[k]->log[m]->entry);
            lab_turn(s);
        }
}

static UNUSED void
lab_wait(uint32_t seconds)
{
    for (; seconds > 0; seconds--) {
        lab.now.ms += 1000;
        for (uint32_t i = 0; i < lab.brokers; i++)
            if (!lab.broker[i]->is_dead) {
                mqtt_server_tick(lab.broker[i]->mqtt);
                lab_turn(lab.broker[i]);
            }
        lab_spread();
    }
}

static void
lab_open(uint32_t brokers)
{
    trace_set_sink(trace_drop, NULL);
    lab.now       = (struct mono){60000};
    lab.asks      = false;
    lab.spares    = false;
    lab.brokers   = brokers;
    lab.has_older = false;
    lab.is_behind = false;
    lab.is_stale  = false;
    lab.is_alone  = false;
    for (uint32_t i = 0; i < brokers; i++) {
        struct server *s = lab.broker[i] = mem_new(sizeof *s);
        snprintf(s->origin, sizeof s->origin, "lab:%u", 3000 + i);
        s->stream = i + 1;
        s->facts  = (struct server_facts){
             .cluster       = STR("lab"),
             .host          = STR("lab"),
             .self          = {4, {127, 0, 0, 1}, (uint16_t)(3000 + i)},
             .message_bytes = 1 << 20,
             .mqtt          = {1 << 20, 1 << 18, 1000, 1000, 100, 5000, 3600, 0},
        };
        list_init(&s->hooks);
        s->mqtt = mqtt_server_new(s);
        mqtt_server_finish_restore(s->mqtt);
        lab_catch_up(s);
    }
}

/* What server_read_records() finds, for recall. */
static void
lab_recall_records(void *ctx, const struct record_set *set)
{
    struct server *s = ctx;
    for (uint32_t i = 0; i < set->rows; i++) {
        const struct record *r      = &set->row[i];
        bool                 is_own = str_eq(r->origin, str_of(s->origin));
        if (str_starts(r->key, STR(MQTT_SHARES)))
            mqtt_server_on_share_record(s->mqtt, r);
        else if (!str_starts(r->key, STR(MQTT_WILLS)))
            mqtt_server_restore_record(s->mqtt, r, is_own);
        else if (is_own)
            mqtt_server_restore_will_record(s->mqtt, r);
        else
            mqtt_server_on_will_record(s->mqtt, r, STR(""));
    }
}

/* After `kill -9`: it has its log, and the notes that were written. */
static UNUSED void
lab_restart(struct server *s)
{
    for (struct conn *c = s->conn; c < s->conn + LAB_CONNS; c++) {
        if (!c->server)
            continue;
        front_mqtt.close(c);
        buf_fini(&c->out);
        buf_fini(&c->left);
        c->server = NULL;
    }
    for (struct sub *u = s->sub; u < s->sub + LAB_SUBS; u++)
        if (u->conn)
            server_unsubscribe(u->conn, u);
    for (; s->notes > 0; s->notes--)
        blob_drop(s->note[s->notes - 1]);
    mqtt_server_free(s->mqtt);
    memset(s->timer, 0, sizeof s->timer);
    s->answers = 0;
    s->told    = s->count;
    s->stream += 100;
    s->own           = (struct own_publishes){0};
    s->seq           = 0;
    s->facts.started = lab.now;
    s->has_caught_up = false;
    s->stop_phase    = STOP_NONE;
    list_init(&s->hooks);
    s->mqtt = mqtt_server_new(s);
    qsort(s->kept, s->kept_count, sizeof *s->kept, lab_by_key);
    for (uint32_t i = 0; i < s->kept_count; i++)
        mqtt_server_restore_state(s->mqtt, s->kept[i].key, s->kept[i].body);
    struct str text;
    uint64_t   from = mqtt_server_scan_from(s->mqtt, &text);
    for (uint64_t i = from; from > 0 && i <= s->count; i++) {
        const struct entry *e = &s->log[i - 1]->entry;
        const struct msg    m = {.topic = e->topic, .headers = e->headers, .body = e->body};
        if (memmem(e->headers.p, e->headers.n, text.p, text.n))
            mqtt_server_restore_publish(s->mqtt, i, &m, e->lamport);
    }
    server_read_records(s, STR(MQTT_RECORDS), lab_recall_records, s);
    server_read_records(s, STR(MQTT_WILLS), lab_recall_records, s);
    server_read_records(s, STR(MQTT_SHARES), lab_recall_records, s);
    mqtt_server_finish_restore(s->mqtt);
    lab_catch_up(s);
}

/* Runs an orderly stop, up to the moment at which the broker would close its connections. */
static UNUSED void
lab_hand_over(struct server *s)
{
    s->stop_phase = STOP_FINISH;
    lab_turn(s);
    s->stop_phase = STOP_HAND_OVER;
    bool is_done  = false;
    for (int round = 0; round < 100 && !is_done; round++) {
        is_done = true;
        LIST_EACH(node, &s->hooks)
        {
            if (LAB_HOOK(node)->hand_over && !LAB_HOOK(node)->hand_over(LAB_HOOK(node)->ctx))
                is_done = false;
        }
        lab_turn(s);
    }
    s->stop_phase = STOP_REPLICATE;
    lab_spread();
    s->stop_phase = STOP_GOODBYE;
}

static void
lab_shut(void)
{
    for (uint32_t i = 0; i < lab.brokers; i++) {
        struct server *s = lab.broker[i];
        for (struct conn *c = s->conn; c < s->conn + LAB_CONNS; c++)
            if (c->server)
                lab_close(c);
        mqtt_server_free(s->mqtt);
        for (uint32_t k = 0; k < s->notes; k++)
            blob_drop(s->note[k]);
        for (uint32_t k = 0; k < s->kept_count; k++)
            mem_free((void *)(uintptr_t)s->kept[k].key.p);
        for (uint32_t k = 0; k < s->count; k++) {
            mem_free(s->log[k]->text);
            mem_free(s->log[k]);
        }
        vector_fini(&s->has);
        mem_free(s);
    }
}

/* ---- clients ---- */

static struct conn *
lab_dial(struct server *s)
{
    struct conn *c = s->conn;
    while (c->server)
        c++;
    *c = (struct conn){.server = s};
    buf_init(&c->out, 0);
    buf_init(&c->left, 0);
    front_mqtt.open(c);
    return c;
}

static void
lab_send(struct conn *c, struct str packets)
{
    if (front_mqtt.bytes(c, packets) != ERR_OK)
        c->is_over = true;
    lab_turn(c->server);
}

/* The next packet that the client got, behind its length; empty: none. */
static UNUSED struct str
lab_next(struct conn *c, uint8_t *first)
{
    struct str s      = buf_str(&c->left);
    size_t     length = 0, at = 1;
    *first = 0;
    if (s.n < 2)
        return STR("");
    for (int shift = 0;; shift += 7) {
        length |= (size_t)(s.p[at] & 127) << shift;
        if (s.p[at++] < 128)
            break;
    }
    *first = s.p[0];
    assert_true(at + length <= s.n);
    buf_consume(&c->left, at + length);
    return (struct str){s.p + at, length};
}

#endif
