/* copies.c - holds acknowledgements back until other brokers have the messages: see copies.h. */
#include "front/mqtt/entry/copies.h"

#include "base/mem.h"
#include "front/mqtt/mqtt.h"

struct copies_wait {
    struct list    link; /* in one of the lists of struct mqtt_copies */
    struct conn   *conn;
    uint64_t       ack_end; /* the wait is for the acknowledgements with lower numbers */
    struct outcome message; /* the message whose copies count */
    int            wanted;
    struct mono    deadline;
};

#define FIRST_WAIT(head) LIST_OF((head)->next, struct copies_wait, link)

bool
mqtt_copies_are_wanted(const struct conn *c, struct str topic, bool is_retained)
{
    return mqtt_limits_of(c)->copies != 0 && (is_retained || server_stores(conn_server(c), topic));
}

bool
mqtt_copies_are_possible(const struct conn *c)
{
    struct broker_counts brokers = server_broker_counts(conn_server(c));
    int                  option  = mqtt_limits_of(c)->copies;
    uint32_t             wanted  = option == COPIES_MAJORITY ? brokers.members / 2 + 1
                                   : option == COPIES_ALL    ? brokers.members
                                                             : (uint32_t)option;
    if (brokers.linked < wanted &&
        mqtt_may_warn(mqtt_server_of(c), &mqtt_server_of(c)->copies->warn_at))
        tracef(TRACE_WARN,
               "MQTT publishes with QoS 1 and 2 are refused: mqtt-acks needs %u brokers, and this "
               "one reaches %u, itself included. Start or reconnect the others, or lower mqtt-acks",
               wanted, brokers.linked);
    return brokers.linked >= wanted;
}

void
mqtt_copies_wait(struct conn *c, struct mqtt_conn *m)
{
    if (m->copies_wait)
        return;
    m->copies_wait       = mem_new(sizeof *m->copies_wait);
    m->copies_wait->conn = c;
    list_push_back(&mqtt_server_of(c)->copies->requested, &m->copies_wait->link);
    server_timer(conn_server(c), &mqtt_server_of(c)->copies->timeout, server_now(conn_server(c)));
}

void
mqtt_copies_cancel(struct mqtt_conn *m)
{
    if (m->copies_wait)
        list_remove(&m->copies_wait->link);
    mem_free(m->copies_wait);
    m->copies_wait = NULL;
}

/* The wait begins only at the end of the turn, so that it covers all messages of the commit. */
static void
begin_wait(struct mqtt_server *mqtt, struct copies_wait *w)
{
    const struct mqtt_conn *m      = conn_state(w->conn);
    struct mono             now    = server_now(mqtt->server);
    int                     option = mqtt_limits_of(w->conn)->copies;
    list_remove(&w->link);
    w->message          = mqtt->copies->newest;
    w->message.is_large = false;
    w->ack_end          = m->ack_first;
    for (; w->ack_end < m->ack_next; w->ack_end++) {
        const struct queued_ack *a = &m->acks[w->ack_end % m->ack_cap];
        if (!a->is_known || a->wait == ACK_WAITS_TO_CLOSE)
            break;
        w->message.is_large |= a->is_large;
    }
    if (w->ack_end == m->ack_first) {
        w->ack_end++;
        w->wanted   = (int)server_broker_counts(mqtt->server).linked;
        w->deadline = mono_after(now, MQTT_PEER_WAIT_MS);
        list_push_back(&mqtt->copies->to_close, &w->link);
    } else {
        w->wanted   = option != 0 ? option : 1; /* a reload may have changed the option */
        w->deadline = mono_after(now, COPIES_WAIT_MS);
        list_push_back(&mqtt->copies->for_copies, &w->link);
    }
}

/* Ends the waits at the head of the queue that are over.  Returns the deadline of the next one. */
static struct mono
end_waits(struct mqtt_server *mqtt, struct list *queue)
{
    while (!list_is_empty(queue)) {
        struct copies_wait w          = *FIRST_WAIT(queue);
        uint32_t           copies     = 0;
        bool               has_copies = w.wanted == 1 || w.message.mark.stream == 0 ||
                          server_has_copies(mqtt->server, &w.message, w.wanted, &copies);
        if (!has_copies && !mono_reached(server_now(mqtt->server), w.deadline))
            return w.deadline;
        if (!has_copies && queue == &mqtt->copies->for_copies &&
            mqtt_may_warn(mqtt, &mqtt->copies->warn_at))
            tracef(TRACE_WARN,
                   "MQTT clients are disconnected: after %d s, their messages have only %u of the "
                   "copies that mqtt-acks needs. Check the other brokers and their disks",
                   COPIES_WAIT_MS / 1000, copies);
        mqtt_copies_cancel(conn_state(w.conn));
        if (!conn_is_closing(w.conn))
            mqtt_on_wait_over(w.conn, w.ack_end, has_copies);
    }
    return MONO_NEVER;
}

static bool
is_idle(void *ctx)
{
    const struct mqtt_copies *all = ((struct mqtt_server *)ctx)->copies;
    return list_is_empty(&all->requested) && list_is_empty(&all->for_copies) &&
           list_is_empty(&all->to_close);
}

void
mqtt_copies_turn(struct mqtt_server *mqtt)
{
    struct mqtt_copies *all = mqtt->copies;
    struct mono         next;
    if (is_idle(mqtt))
        return;
    do { /* the end of a wait may request the conn's next one */
        while (!list_is_empty(&all->requested))
            begin_wait(mqtt, FIRST_WAIT(&all->requested));
        next = end_waits(mqtt, &all->for_copies);
        next = mono_min(next, end_waits(mqtt, &all->to_close));
    } while (!list_is_empty(&all->requested));
    server_timer(mqtt->server, &all->timeout, next);
}

static void
on_timeout(void *ctx)
{
    mqtt_copies_turn(ctx);
}

void
mqtt_copies_init(struct mqtt_server *mqtt)
{
    struct mqtt_copies *all = mqtt->copies;
    list_init(&all->requested);
    list_init(&all->for_copies);
    list_init(&all->to_close);
    all->timeout = (struct loop_timer){.fire = on_timeout, .ctx = mqtt};
    all->hook    = (struct lifecycle_hook){.is_idle = is_idle, .ctx = mqtt};
    server_add_hook(mqtt->server, &all->hook);
}
