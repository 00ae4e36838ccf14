/* If this failed, the checker would overlook a broken promise, or excuse one without a cause.
 *
 * Each case builds a small history of two brokers with one anomaly near the time T.  The checker
 * has to name its rule and no other.  If the case has a fault, that fault has to excuse the
 * anomaly, unless it concerns another message, another broker or another time. */
#include "sim/whole/rules/judge.h"
#include "tests/long_test.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { A, B, C, T = 50000, END = 200000, DAY_MS = 86400000 };

static struct history *h;

/* ---- building histories ---- */

static struct client *
add_client(enum role role)
{
    struct client *c = history_add_client(h, "client", role);
    c->stays = c->is_served = true;
    return c;
}

static struct connection *
connect_at(struct client *client, uint32_t broker, int64_t at)
{
    struct connection *last = client->last, *c = history_add_connection(h, client, broker, at);
    c->keeps_session = true;
    c->keep_alive_ms = 4000;
    history_accept(c, last != NULL, at + 1);
    return c;
}

static struct connection *
end_at(struct connection *c, enum ending ending, int64_t at)
{
    c->ending   = ending;
    c->heard_at = c->ended_at = at;
    return c;
}

/* The client drops its connection, and continues its session at the other broker. */
static struct connection *
move_at(struct connection *c, int64_t at)
{
    return connect_at(end_at(c, ENDING_DROPPED, at)->client, !c->broker, at + 10);
}

static struct connection *
subscribe_as(enum role role, uint32_t broker)
{
    struct connection *c = connect_at(add_client(role), broker, 1000);
    history_add_interest(h, c, role == ROLE_WATCHER ? LANE_OF_STATES : 0, 2, 1100);
    return c;
}

static struct copy *
store(struct message *m, uint32_t origin, int64_t at)
{
    struct copy *c =
        history_add_copy(h, m, false, (struct message_id){origin + 1, (uint64_t)at}, origin, at);
    c->holders = 1 << A | 1 << B;
    return c;
}

static struct attempt *
send_to(struct message *m, uint32_t broker, int64_t at)
{
    struct attempt *a = history_add_attempt(h, m, broker, at);
    a->connection     = m->publisher->last;
    a->answer         = ANSWER_STORED;
    a->answered_at    = at + 2;
    return a;
}

static struct message *
publish_by(struct client *publisher, enum message_kind kind, uint8_t qos, int64_t at)
{
    struct message *m      = history_add_message(h, kind, publisher, 0, qos);
    uint32_t        broker = publisher->last ? publisher->last->broker : A;
    send_to(m, broker, at);
    if (kind != MESSAGE_DELAYED)
        store(m, broker, at + 1);
    return m;
}

static struct message *
publish(enum message_kind kind, uint8_t qos, int64_t at)
{
    return publish_by(add_client(ROLE_POSTER), kind, qos, at);
}

static struct delivery *
deliver(struct message *m, struct connection *c, int64_t at)
{
    struct delivery *d = history_add_delivery(h, m, c, m->qos, at);
    d->finished_at     = at + 2;
    d->finished_on     = c;
    return d;
}

/* A device that is online at A from 1 s on. */
static struct connection *
add_device(void)
{
    struct client     *device = add_client(ROLE_DEVICE);
    struct connection *c      = connect_at(device, A, 1000);
    c->will                   = history_add_message(h, MESSAGE_WILL, device, LANE_OF_STATES, 1);
    c->birth                  = publish_by(device, MESSAGE_BIRTH, 1, 1100);
    c->heard_at               = END;
    device->state_at[A] = device->state_at[B] = c->birth;
    return c;
}

static void
send_will(struct connection *c, uint32_t origin, int64_t at)
{
    store(c->will, origin, at);
    if (c->ending != ENDING_NONE)
        c->client->state_at[A] = c->client->state_at[B] = c->will;
}

static struct lease *
lease(struct message *m, uint32_t broker, int64_t from, int64_t to, enum job_result result)
{
    uint32_t attempt = 1;
    EACH_LINKED(lease, earlier, m->leases)
        attempt++;
    struct lease *l = history_add_lease(h, m, add_client(ROLE_WORKER), broker, attempt, from);
    l->result       = result;
    l->released_at  = to;
    l->confirmed_at = result == JOB_DONE ? to + 2 : NEVER;
    return l;
}

static struct account *
add_account(int64_t removed_at)
{
    struct account *a  = history_add_account(h, "user");
    a->added_at        = removed_at == NEVER ? T : 1000;
    a->removal_sent_at = a->removed_at = removed_at;
    a->holders                         = removed_at == NEVER ? 1 << A | 1 << B : 0;
    return a;
}

static void
add_fault(enum incident_kind kind, uint32_t broker, int64_t from, int64_t to)
{
    history_add_incident(h, &(struct incident){.kind     = kind,
                                               .broker   = broker,
                                               .other    = !broker,
                                               .began_ms = (uint64_t)from,
                                               .ended_ms = (uint64_t)to,
                                               .down_ms  = (uint64_t)from});
}

/* ---- faults ---- */

static void
cut(void)
{
    add_fault(INCIDENT_CUT, A, T - 100, T + 20000);
}

static void
crash(void)
{
    add_fault(INCIDENT_KILL, A, T + 500, T + 20000);
}

static void
stop(void)
{
    add_fault(INCIDENT_STOP, A, T, T + 20000);
}

/* A stop that takes a second. */
static void
add_slow_stop(uint32_t broker, int64_t from, int64_t to)
{
    history_add_incident(h, &(struct incident){.kind     = INCIDENT_STOP,
                                               .broker   = broker,
                                               .began_ms = (uint64_t)from,
                                               .down_ms  = (uint64_t)from + 1000,
                                               .ended_ms = (uint64_t)to});
}

static void
stop_both(void)
{
    add_slow_stop(B, T - 500, T + 600);
    stop();
}

static void
restart_during_stop(void)
{
    add_slow_stop(A, T - 500, T + 20000);
    add_fault(INCIDENT_STOP, B, T - 340, T - 290);
}

/* The broker is back before its last packet has reached the client, at T + 500. */
static void
crash_within_latency(void)
{
    add_fault(INCIDENT_KILL, A, T + 480, T + 495);
}

static void
stop_peer_for_long(void)
{
    add_fault(INCIDENT_STOP, B, T - 1000, T + 19500);
}

static void
restart_earlier(void)
{
    add_fault(INCIDENT_KILL, A, T - 3000, T - 2000);
}

static void
restart_both_earlier(void)
{
    restart_earlier();
    add_fault(INCIDENT_KILL, B, T - 3000, T - 2000);
}

/* The backup is from the beginning of the run. */
static void
restore_peer(void)
{
    add_fault(INCIDENT_STOP, B, T - 5000, T - 4000);
    add_fault(INCIDENT_OLD_DISK, B, T - 4500, T - 4500);
}

static void
restore_peer_to_full_disk(void)
{
    restore_peer();
    add_fault(INCIDENT_FULL_DISK, B, T - 4500, T + 5000);
}

static void
restore_peer_before_full_disk(void)
{
    restore_peer();
    add_fault(INCIDENT_FULL_DISK, B, T - 2000, T + 5000);
}

static void
lose_disk(void)
{
    crash();
    add_fault(INCIDENT_EMPTY_DISK, A, T + 600, T + 600);
}

static void
lose_disk_before_peer_stops(void)
{
    lose_disk();
    add_slow_stop(B, T + 5500, T + 8000);
}

static void
lose_disk_earlier(void)
{
    restart_earlier();
    add_fault(INCIDENT_EMPTY_DISK, A, T - 2500, T - 2500);
}

static void
lose_disk_without_peer(void)
{
    lose_disk_earlier();
    add_fault(INCIDENT_STOP, B, T - 4000, T + 5000);
}

static void
lose_disk_later(void)
{
    add_fault(INCIDENT_STOP, A, T + 8000, T + 9000);
    add_fault(INCIDENT_EMPTY_DISK, A, T + 8500, T + 8500);
}

static void
restore_backup(int64_t made_at)
{
    add_fault(INCIDENT_STOP, A, T + 8000, T + 9000);
    history_add_incident(h, &(struct incident){.kind     = INCIDENT_OLD_DISK,
                                               .broker   = A,
                                               .other    = A,
                                               .amount   = made_at,
                                               .began_ms = T + 8500,
                                               .ended_ms = T + 8500,
                                               .down_ms  = T + 8500});
}

static void
restore_backup_of_that_moment(void)
{
    restore_backup(T + 20);
}

static void
restore_later_backup(void)
{
    restore_backup(T + 3000);
}

static void
lose_disk_later_without_peer(void)
{
    lose_disk_later();
    add_fault(INCIDENT_STOP, B, T - 6000, T + 10000);
}

static void
fill_disk(void)
{
    add_fault(INCIDENT_FULL_DISK, A, T - 100, T + 400);
}

static void
stop_with_full_disk(void)
{
    fill_disk();
    stop();
}

static void
crash_with_failing_disk(void)
{
    add_fault(INCIDENT_FAILING_DISK, A, T - 100, T + 400);
    crash();
}

static void
fail_disk_during_stop(void)
{
    add_fault(INCIDENT_STOP, A, T - 1500, T + 1000);
    add_fault(INCIDENT_FAILING_DISK, A, T - 100, T + 400);
}

static void
crash_after_failing_disk(void)
{
    add_fault(INCIDENT_FAILING_DISK, A, T - 100, T + 400);
    add_fault(INCIDENT_KILL, A, T + 10000, T + 20000);
}

static void
crash_while_peer_is_down(void)
{
    add_fault(INCIDENT_KILL, B, T - 30000, T + 505);
    crash();
}

static void
crash_both(void)
{
    add_fault(INCIDENT_KILL, B, T, T + 505);
    crash();
}

static void
start_empty_alone(void)
{
    add_fault(INCIDENT_KILL, B, 20000, T);
    add_fault(INCIDENT_KILL, A, 21000, 22000);
    add_fault(INCIDENT_EMPTY_DISK, A, 21500, 21500);
}

static void
join_while_peer_is_down(void)
{
    h->started_at[B] = T - 2000;
    add_fault(INCIDENT_KILL, A, T - 4000, T + 5000);
}

static void
join_during_restart(void)
{
    h->started_at[B] = T - 2500;
    restart_earlier();
}

static void
crash_during_short_cut(void)
{
    add_fault(INCIDENT_CUT, A, T - 100, T + 600);
    crash();
}

static void
set_clock(void)
{
    add_fault(INCIDENT_CLOCK_STEP, B, T + 10, T + 10);
    h->incidents->amount = 30 * 3600 * 1000;
}

static void
step_clock(uint32_t broker, int64_t at, int64_t by_ms)
{
    add_fault(INCIDENT_CLOCK_STEP, broker, at, at);
    h->incidents[h->incidents_count - 1].amount = by_ms;
}

static void
set_clock_a_little(void)
{
    step_clock(A, 600, 3000);
}

static void
set_third_clock(void)
{
    step_clock(B + 1, T + 10, 2 * DAY_MS);
}

static void
set_clocks_later(void)
{
    step_clock(A, T + 30000, DAY_MS);
    step_clock(B, T + 30000, -DAY_MS);
}

static void
set_clock_back(void)
{
    step_clock(A, T - 1000, -DAY_MS);
}

static void
set_clock_back_for_a_while(void)
{
    set_clock_back();
    step_clock(A, T + 30000, DAY_MS);
}

static void
set_clock_back_a_little(void)
{
    step_clock(A, T - 1000, -20000);
}

static void
set_clocks_alike(void)
{
    step_clock(A, 600, -20000);
    step_clock(B, 600, -20000);
}

static void
cut_with_wrong_clock(void)
{
    add_fault(INCIDENT_CUT, A, 500, T + 20000);
    add_fault(INCIDENT_CLOCK_STEP, A, 600, 600);
}

static void
lose_disk_after_cut_with_wrong_clock(void)
{
    cut_with_wrong_clock();
    add_fault(INCIDENT_STOP, A, T + 20200, T + 21000);
    add_fault(INCIDENT_EMPTY_DISK, A, T + 20500, T + 20500);
}

static struct message *
last_message(void)
{
    return &h->messages[h->messages_count - 1];
}

static void
set_retention(void)
{
    h->retention_ms[A] = h->retention_ms[B] = 15000;
}

/* The broker had the message, which A stored at T, until the given time. */
static void
keep_until(struct message *m, uint32_t broker, int64_t gone_at)
{
    set_retention();
    history_add_stay(h, &(struct stay){.message   = m,
                                       .id        = {A + 1, T + 1},
                                       .broker    = broker,
                                       .stored_at = T,
                                       .seen_at   = earlier_of(gone_at - LOOK_MS, END),
                                       .gone_at   = gone_at});
}

static void
leap_later(void)
{
    add_fault(INCIDENT_LEAP, A, T + 30000, T + 30000);
    h->incidents[h->incidents_count - 1].amount = 3 * DAY_MS;
}

static void
leap_by_a_week(void)
{
    add_fault(INCIDENT_LEAP, A, T + 2, T + 2);
    h->incidents[h->incidents_count - 1].amount = 7 * DAY_MS;
}

static void
remove_after_leap(void)
{
    leap_later();
    keep_until(h->messages, A, T + 31000);
    keep_until(h->messages, B, T + 31000);
    h->retention_ms[A] = h->retention_ms[B] = 2 * DAY_MS;
}

static void
remove_after_too_short_leap(void)
{
    remove_after_leap();
    h->retention_ms[A] = h->retention_ms[B] = 4 * DAY_MS;
}

static void
remove_when_old(void)
{
    keep_until(h->messages, A, T + 16000);
    keep_until(h->messages, B, T + 16000);
}

static void
remove_too_early_at_peer(void)
{
    keep_until(h->messages, A, T + 16000);
    keep_until(h->messages, B, T + 5000);
}

static void
remove_only_at_peer(void)
{
    keep_until(h->messages, A, NEVER);
    keep_until(h->messages, B, T + 16000);
}

static void
remove_at_peer_with_our_backup(void)
{
    remove_only_at_peer();
    add_fault(INCIDENT_STOP, B, T + 8000, T + 9000);
    history_add_incident(h, &(struct incident){.kind     = INCIDENT_OLD_DISK,
                                               .broker   = B,
                                               .other    = A,
                                               .amount   = T + 3000,
                                               .began_ms = T + 8500,
                                               .ended_ms = T + 8500,
                                               .down_ms  = T + 8500});
}

static void
remove_without_replica(void)
{
    keep_until(h->messages, A, T + 16000);
}

static void
remove_in_cut(void)
{
    cut();
    remove_without_replica();
}

static void
flip_in(uint32_t broker, const char *topic, const char *body)
{
    add_fault(INCIDENT_FLIPPED_BIT, broker, T + 1, T + 1);
    struct incident *i = &h->incidents[h->incidents_count - 1];
    snprintf(i->topic, sizeof i->topic, "%s", topic);
    snprintf(i->body, sizeof i->body, "%s", body);
}

static void
flip_bit(void)
{
    flip_in(B, last_message()->topic, last_message()->text);
}

static void
flip_bit_at_origin(void)
{
    flip_in(A, last_message()->topic, last_message()->text);
}

static void
flip_other_message(void)
{
    flip_in(A, "data/0/client", "other");
}

static void
flip_other_messages_everywhere(void)
{
    flip_other_message();
    flip_in(B, "data/0/client", "other");
}

static void
flip_bit_while_peer_restarts(void)
{
    flip_bit_at_origin();
    add_fault(INCIDENT_STOP, B, T - 1000, T + 3000);
}

static void
flip_bit_while_peer_is_down(void)
{
    flip_bit_at_origin();
    stop_peer_for_long();
}

static void
flip_other_message_while_peer_is_down(void)
{
    flip_other_message();
    stop_peer_for_long();
}

static void
flip_bridged_state(void)
{
    flip_in(A, "bridged/o1", "closed");
}

static void
flip_bridged_state_while_peer_is_down(void)
{
    flip_bridged_state();
    stop_peer_for_long();
}

static void
restore_later_backup_without_peer(void)
{
    stop_peer_for_long();
    restore_later_backup();
}

static void
lose_all_disks_earlier(void)
{
    restart_both_earlier();
    add_fault(INCIDENT_EMPTY_DISK, A, T - 2500, T - 2500);
    add_fault(INCIDENT_EMPTY_DISK, B, T - 2500, T - 2500);
}

static void
fill_disk_later(void)
{
    add_fault(INCIDENT_FULL_DISK, A, T + 30000, T + 31000);
}

/* C has all messages, and no client. */
static void
disturb_third_broker(enum incident_kind kind)
{
    h->started_at[C] = 0;
    for (struct copy *c = h->copies; c < h->copies + h->copies_count; c++)
        c->holders |= 1 << C;
    add_fault(kind, C, T + 500, T + 20000);
}

static void
crash_bystander(void)
{
    disturb_third_broker(INCIDENT_KILL);
}

static void
stop_bystander(void)
{
    disturb_third_broker(INCIDENT_STOP);
}

static void
pause_bystander(void)
{
    disturb_third_broker(INCIDENT_PAUSE);
}

static void
stop_coordinator(void)
{
    stop_bystander();
    h->terms->broker = C;
}

static void
pause_coordinator(int64_t from, int64_t to)
{
    history_add_term(h, (struct term){A, 0, END});
    add_fault(INCIDENT_PAUSE, A, from, to);
}

static void
stall_coordinator(void)
{
    pause_coordinator(T - 2000, T - 500);
}

static void
stall_coordinator_earlier(void)
{
    pause_coordinator(T - 5000, T - 3500);
}

static void
cut_with_retention(void)
{
    cut();
    set_retention();
}

static void
remove_birth_in_cut(void)
{
    cut();
    keep_until(h->connections->birth, A, T + 16000);
}

static void
flip_bit_with_retention(void)
{
    flip_bit();
    set_retention();
}

static void
crash_peer_with_acks(void)
{
    add_fault(INCIDENT_KILL, B, T - 5000, T + 20000);
    h->has_mqtt_acks = true;
}

static void
lose_member(void)
{
    struct connection *c = move_at(subscribe_as(ROLE_MEMBER, B), T + 100);
    c->is_clean          = true;
    history_accept(c, false, T + 111);
}

/* ---- anomalies ---- */

static void
cluster_stays_apart(void)
{
    h->has_recovered = false;
}

static void
broker_stays_deaf(void)
{
    h->unheard[B] = 1 << A;
}

static void
copy_is_missing(void)
{
    publish(MESSAGE_DATA, 1, T)->copies->holders = 1 << A;
}

static void
phantom_is_stored(void)
{
    store(NULL, A, T);
}

static void
answer_is_late(void)
{
    publish(MESSAGE_DATA, 1, T)->attempts->answered_at = T + 3000;
}

static void
message_is_lost(void)
{
    send_to(history_add_message(h, MESSAGE_DATA, add_client(ROLE_POSTER), 0, 1), A, T);
}

static void
qos2_is_stored_twice(void)
{
    struct connection *c = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000);
    struct message    *m = publish_by(c->client, MESSAGE_DATA, 2, T);
    m->attempts->answer  = ANSWER_NONE;
    move_at(c, T + 1);
    send_to(m, B, T + 100);
    store(m, B, T + 101);
}

static void
qos2_is_stored_twice_by_one(void)
{
    struct connection *c = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000);
    struct message    *m = publish_by(c->client, MESSAGE_DATA, 2, T);
    m->attempts->answer  = ANSWER_NONE;
    connect_at(end_at(c, ENDING_DROPPED, T + 1)->client, A, T + 10000);
    send_to(m, A, T + 10100);
    store(m, A, T + 10101);
}

static void
qos2_is_stored_twice_after_a_visit(void)
{
    struct connection *c = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000);
    struct message    *m = publish_by(c->client, MESSAGE_DATA, 2, T);
    m->attempts->answer  = ANSWER_NONE;
    move_at(move_at(c, T + 1500), T + 10000);
    send_to(m, A, T + 10100);
    store(m, A, T + 10101);
}

static void
fail_commit(void)
{
    add_fault(INCIDENT_FAILING_DISK, A, T - 100, T + 50);
}

static void
crash_in_commit(void)
{
    add_fault(INCIDENT_KILL, A, T + 1, T + 1000);
}

static void
crash_in_commit_and_lose_peer(void)
{
    crash_in_commit();
    add_fault(INCIDENT_KILL, B, T + 500, T + 20000);
}

static void
log_is_reordered(void)
{
    struct client *client = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000)->client;
    publish_by(client, MESSAGE_DATA, 1, T);
    publish_by(client, MESSAGE_DATA, 1, T + 5)->copies->id.seq = 1;
}

static void
connect_is_refused(void)
{
    end_at(history_add_connection(h, add_client(ROLE_SUBSCRIBER), A, T), ENDING_BY_BROKER, T + 1)
        ->reason = 0x88;
}

static void
client_is_stuck(void)
{
    add_client(ROLE_SUBSCRIBER)->is_served = false;
}

static void
old_connection_stays(void)
{
    struct connection *c = subscribe_as(ROLE_SUBSCRIBER, A);
    move_at(c, T);
    c->ending    = ENDING_LEFT_OPEN;
    c->closed_at = T + 25000;
}

static void
new_connection_is_closed(void)
{
    struct connection *c                                       = subscribe_as(ROLE_SUBSCRIBER, A);
    end_at(move_at(c, T), ENDING_BY_BROKER, T + 21000)->reason = 0x8E;
    c->ending                                                  = ENDING_VANISHED;
}

/* The client leaves B in good order and connects to A, which later closes the new connection. */
static void
closed_connection_wins(void)
{
    struct connection *c = connect_at(add_client(ROLE_SUBSCRIBER), B, T - 1900);
    end_at(move_at(c, T - 1800), ENDING_BY_BROKER, T + 21000)->reason = 0x8E;
}

static void
session_is_lost(void)
{
    struct connection *c = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000);
    history_add_interest(h, c, 0, 1, T);
    history_accept(move_at(c, T + 2000), false, T + 2011);
}

static void
session_comes_back(void)
{
    struct connection *c = move_at(subscribe_as(ROLE_SUBSCRIBER, A), T);
    c->is_clean          = true;
    c->keeps_session     = false;
    connect_at(end_at(c, ENDING_DISCONNECT, T + 100)->client, A, T + 3000);
}

/* The client is on the side of B, and leaves A at T. */
static void
session_is_taken_back(void)
{
    struct connection *old = end_at(subscribe_as(ROLE_SUBSCRIBER, A), ENDING_DISCONNECT, T);
    struct connection *c   = connect_at(old->client, B, T + 10);
    c->client->site        = B;
    c->is_clean            = true;
    c->keeps_session       = false;
    connect_at(end_at(c, ENDING_DISCONNECT, T + 100)->client, A, T + 40000);
}

static void
session_misses_message(void)
{
    subscribe_as(ROLE_SUBSCRIBER, A);
    publish(MESSAGE_DATA, 1, T);
}

static void
session_skips_message(void)
{
    struct connection *reader = subscribe_as(ROLE_SUBSCRIBER, A);
    struct client     *writer = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000)->client;
    publish_by(writer, MESSAGE_DATA, 1, T);
    deliver(publish_by(writer, MESSAGE_DATA, 1, T + 100), reader, T + 110);
}

static void
share_skips_message(void)
{
    struct connection *member = subscribe_as(ROLE_MEMBER, A);
    publish(MESSAGE_DATA, 1, T);
    deliver(publish(MESSAGE_DATA, 1, T + 3000), member, T + 3010);
}

static void
packet_id_is_reused(void)
{
    struct connection *c                                         = subscribe_as(ROLE_SUBSCRIBER, A);
    deliver(publish(MESSAGE_DATA, 2, T), c, T + 2)->is_swallowed = true;
}

static void
repeat_to(enum role role, uint8_t qos, int64_t first_at)
{
    struct connection *c = subscribe_as(role, A);
    struct message    *m = publish(MESSAGE_DATA, qos, first_at - 2);
    deliver(m, c, first_at);
    deliver(m, move_at(c, T + 500), T + 6000);
}

static void
qos1_comes_again(void)
{
    repeat_to(ROLE_SUBSCRIBER, 1, T - 5000);
}

static void
qos2_comes_again(void)
{
    repeat_to(ROLE_SUBSCRIBER, 2, T);
}

static void
old_qos2_comes_again(void)
{
    repeat_to(ROLE_SUBSCRIBER, 2, T - 20000);
}

static void
qos2_comes_again_here(void)
{
    struct connection *c = subscribe_as(ROLE_SUBSCRIBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T - 2);
    deliver(m, c, T);
    deliver(m, connect_at(end_at(c, ENDING_DROPPED, T + 500)->client, A, T + 21000), T + 21010);
}

/* A slow client reads the message only long after its broker has crashed. */
static void
unread_qos2_comes_again_here(void)
{
    struct connection *c = subscribe_as(ROLE_SUBSCRIBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T - 2);
    struct delivery   *d = deliver(m, c, T + 5000);
    d->unread_ms         = 5000;
    d->finished_at       = NEVER;
    deliver(m, connect_at(end_at(c, ENDING_DROPPED, T + 5000)->client, A, T + 21000), T + 21010);
}

/* The client moves from B to A, and stays there. */
static void
qos2_comes_again_after_move(void)
{
    struct connection *c = move_at(subscribe_as(ROLE_SUBSCRIBER, B), T);
    struct message    *m = publish(MESSAGE_DATA, 2, T + 100);
    deliver(m, c, T + 102);
    deliver(m, connect_at(end_at(c, ENDING_DROPPED, T + 21000)->client, A, T + 21010), T + 21020);
}

/* The client reads its message only after A has crashed, and gets it again at B. */
static void
qos2_comes_again_after_late_read(void)
{
    struct connection *c = subscribe_as(ROLE_SUBSCRIBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T);
    deliver(m, c, T + 15000);
    deliver(m, move_at(c, T + 15010), T + 15030);
}

/* The client finishes its message only on a later connection, at T. */
static void
late_finished_qos2_comes_again(void)
{
    struct connection *c = subscribe_as(ROLE_SUBSCRIBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T - 20000);
    struct delivery   *d = deliver(m, c, T - 19998);
    d->finished_on       = connect_at(end_at(c, ENDING_DROPPED, T - 19000)->client, A, T - 10);
    d->finished_at       = T + 2;
    deliver(m, connect_at(end_at(d->finished_on, ENDING_DROPPED, T + 500)->client, A, T + 21000),
            T + 21010);
}

/* A member gets a message from A without finishing it.  B later sends that message to another
 * member. */
static void
share_repeats_unfinished_message(void)
{
    struct connection *c = subscribe_as(ROLE_MEMBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T);
    struct delivery   *d = deliver(m, c, T + 2);
    d->finished_on       = move_at(c, T + 12000);
    d->finished_at       = T + 12100;
    deliver(m, subscribe_as(ROLE_MEMBER, B), T + 10000);
}

/* The member finishes its message at B, and A resends it after the member's return. */
static void
share_resends_after_return(void)
{
    struct connection *c = subscribe_as(ROLE_MEMBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T - 5000);
    struct delivery   *d = deliver(m, c, T - 4998);
    d->finished_on       = move_at(c, T - 4900);
    d->finished_at       = T - 4800;
    deliver(m, move_at(d->finished_on, T + 21000), T + 21020)->has_dup_flag = true;
}

static void
share_forgets_resend(void)
{
    struct connection *c = subscribe_as(ROLE_MEMBER, A);
    struct message    *m = publish(MESSAGE_DATA, 2, T - 5000);
    struct delivery   *d = deliver(m, c, T - 4998);
    d->finished_on       = connect_at(end_at(c, ENDING_DROPPED, T - 4900)->client, A, T - 60);
    d->finished_at       = T - 50;
    c = connect_at(end_at(d->finished_on, ENDING_DROPPED, T)->client, A, T + 21000);
    deliver(m, c, T + 21020)->has_dup_flag = true;
}

static void
share_repeats(void)
{
    repeat_to(ROLE_MEMBER, 2, T);
}

static void
share_repeats_old_message(void)
{
    repeat_to(ROLE_MEMBER, 1, T - 2000);
}

/* A has a QoS 2 message in flight, which its member first sees at B. */
static void
share_repeats_resent_message(void)
{
    struct connection *c = move_at(subscribe_as(ROLE_MEMBER, A), T + 500);
    struct message    *m = publish(MESSAGE_DATA, 2, T);
    deliver(m, subscribe_as(ROLE_MEMBER, B), T + 6000);
    deliver(m, c, T + 9000)->has_dup_flag = true;
}

/* The member finishes its message only at B, long after it was published.  No log has it then. */
static void
share_repeats_removed_message(void)
{
    struct connection *c     = subscribe_as(ROLE_MEMBER, A);
    struct message    *m     = history_add_message(h, MESSAGE_DATA, add_client(ROLE_POSTER), 0, 2);
    send_to(m, A, T)->answer = ANSWER_NONE;
    add_fault(INCIDENT_STOP, B, T - 10, T + 100);
    struct delivery *d = deliver(m, c, T + 2);
    d->finished_on     = move_at(c, T + 12000);
    d->finished_at     = T + 12100;
    deliver(m, subscribe_as(ROLE_MEMBER, A), T + 14000);
}

/* A slow member reads its message only after the repeat has reached another member. */
static void
share_repeat_overtakes(void)
{
    struct message *m = publish(MESSAGE_DATA, 2, T - 500);
    deliver(m, subscribe_as(ROLE_MEMBER, B), T + 1000);
    deliver(m, subscribe_as(ROLE_MEMBER, A), T + 3000)->unread_ms = 4000;
}

static void
later_message_overtakes(void)
{
    struct connection *reader = subscribe_as(ROLE_SUBSCRIBER, B);
    struct connection *writer = connect_at(add_client(ROLE_SUBSCRIBER), A, 1000);
    struct message    *first  = publish_by(writer->client, MESSAGE_DATA, 1, T);
    deliver(publish_by(move_at(writer, T + 10)->client, MESSAGE_DATA, 1, T + 100), reader, T + 110);
    deliver(first, reader, T + 21000);
}

static void
share_misses_message(void)
{
    subscribe_as(ROLE_MEMBER, A);
    publish(MESSAGE_DATA, 2, T);
}

static void
will_is_lost(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T + 500);
    c->accepted_at       = T;
    c->opened_at         = T - 1;
}

static void
will_is_skipped(void)
{
    struct connection *c = move_at(add_device(), T + 500);
    c->birth             = publish_by(c->client, MESSAGE_BIRTH, 1, T + 600);
}

/* The device returns to A twice, just before and long after T + 500, and its will is never sent. */
static void
will_is_skipped_at_two_returns(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T + 100);
    c                    = end_at(connect_at(c->client, A, T + 110), ENDING_DISCONNECT, T + 120);
    connect_at(c->client, A, T + 21000)->birth = publish_by(c->client, MESSAGE_BIRTH, 1, T + 21100);
}

static void
will_is_missing_after_return(void)
{
    struct connection *c                       = end_at(add_device(), ENDING_DROPPED, T);
    connect_at(c->client, B, T + 15000)->birth = publish_by(c->client, MESSAGE_BIRTH, 1, T + 15100);
}

static void
will_is_late(void)
{
    send_will(end_at(add_device(), ENDING_DROPPED, T + 500), B, T + 11000);
}

static void
will_is_false(void)
{
    send_will(add_device(), B, T + 10000);
}

static void
will_ignores_delay(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T);
    c->will_delay_ms     = 3000;
    send_will(c, A, T + 1);
}

static void
stop_with_full_disk_within_delay(void)
{
    add_fault(INCIDENT_FULL_DISK, A, T + 1000, T + 20000);
    add_fault(INCIDENT_STOP, A, T + 5000, T + 20000);
}

static void
will_ignores_delay_after_start(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T);
    c->will_delay_ms     = 30000;
    send_will(c, A, T + 21000);
}

static void
will_comes_twice(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T);
    send_will(c, A, T + 1);
    send_will(c, B, T + 11000);
}

static void
will_is_repeated_by_its_broker(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T);
    send_will(c, A, T + 1);
    send_will(c, A, T + 11000);
}

static void
will_follows_disconnect(void)
{
    struct connection *c = end_at(add_device(), ENDING_DISCONNECT, T + 21000);
    c->heard_at          = T;
    send_will(c, A, T + 30000);
}

/* The client sends DISCONNECT while its last publish has no answer. */
static void
send_will_after_crossing(int64_t at)
{
    struct connection *c = add_device();
    send_to(history_add_message(h, MESSAGE_DATA, c->client, 0, 1), A, T - 20)->answer = ANSWER_NONE;
    send_will(end_at(c, ENDING_DISCONNECT, T), A, at);
}

static void
will_crosses_disconnect(void)
{
    send_will_after_crossing(T - 1);
}

/* A broker that has just started holds the will back until it has looked for its peers. */
static void
held_will_crosses_disconnect(void)
{
    send_will_after_crossing(T + 900);
}

static void
will_follows_old_birth(void)
{
    struct connection *c = move_at(add_device(), T + 100);
    c->will              = history_add_message(h, MESSAGE_WILL, c->client, LANE_OF_STATES, 1);
    send_will(c->previous, A, T + 101);
    send_will(end_at(c, ENDING_DROPPED, T + 5000), B, T + 5001);
    send_will(c, B, T + 21000);
}

/* B sends the will just after its start, and again when it has fetched an older will from A. */
static void
will_follows_fetched_state(void)
{
    struct connection *old = end_at(add_device(), ENDING_DROPPED, T);
    struct connection *c   = connect_at(old->client, B, T + 19600);
    c->will                = history_add_message(h, MESSAGE_WILL, c->client, LANE_OF_STATES, 1);
    send_will(old, A, T + 1);
    send_will(end_at(c, ENDING_DROPPED, T + 20300), B, T + 20301);
    send_will(c, B, T + 20800);
}

static void
states_differ(void)
{
    add_device()->client->state_at[B] = NULL;
}

/* No log has the birth any more. */
static void
old_state_is_missing(void)
{
    struct client *device = add_client(ROLE_DEVICE);
    device->state_at[A]   = history_add_message(h, MESSAGE_BIRTH, device, LANE_OF_STATES, 1);
}

static void
dead_device_is_online(void)
{
    store(end_at(add_device(), ENDING_DROPPED, T)->will, A, T + 1);
}

static void
old_will_replaces_birth(void)
{
    struct connection *c = move_at(add_device(), T + 100);
    c->birth             = publish_by(c->client, MESSAGE_BIRTH, 1, T + 200);
    send_will(c->previous, A, T + 101);
}

static void
state_is_hidden(void)
{
    add_device();
    connect_at(add_client(ROLE_NEWCOMER), B, END - 1000);
}

static void
watcher_misses_will(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T);
    deliver(c->birth, subscribe_as(ROLE_WATCHER, B), 1200);
    send_will(c, A, T + 1);
}

static void
watcher_gets_old_state(void)
{
    struct connection *c       = end_at(add_device(), ENDING_DROPPED, T),
                      *watcher = subscribe_as(ROLE_WATCHER, A);
    send_will(c, A, T + 1);
    deliver(c->will, watcher, T + 2);
    deliver(c->birth, move_at(watcher, T + 500), T + 3000);
}

static void
watcher_gets_state_of_earlier_connection(void)
{
    struct connection *old = add_device(), *c = move_at(old, T + 100);
    send_will(old, A, T + 101);
    c->birth               = publish_by(c->client, MESSAGE_BIRTH, 1, T + 200);
    c->client->state_at[A] = c->client->state_at[B] = c->birth;
    deliver(old->will, subscribe_as(ROLE_WATCHER, B), T + 20100);
}

static void
job_is_forgotten(void)
{
    lease(publish(MESSAGE_JOB, 1, T), A, T + 5, T + 10, JOB_FAILED);
}

static void
done_job_comes_again(void)
{
    struct message *m = publish(MESSAGE_JOB, 1, T);
    lease(m, A, T + 5, T + 10, JOB_DONE);
    lease(m, B, T + 8000, T + 8010, JOB_DONE);
}

static void
job_has_two_workers(void)
{
    struct message *m = publish(MESSAGE_JOB, 1, T);
    lease(m, A, T + 5, T + 2000, JOB_FAILED);
    lease(m, B, T + 1000, T + 1010, JOB_DONE);
}

static void
job_overtakes(void)
{
    lease(publish(MESSAGE_ORDERED_JOB, 1, T), A, T + 500, T + 510, JOB_DONE);
    lease(publish(MESSAGE_ORDERED_JOB, 1, T + 10), A, T + 20, T + 30, JOB_DONE);
}

static void
job_overtakes_at_peer(void)
{
    lease(publish(MESSAGE_ORDERED_JOB, 1, T - 6000), B, T + 500, T + 510, JOB_DONE);
    lease(publish(MESSAGE_ORDERED_JOB, 1, T - 5990), B, T + 20, T + 30, JOB_DONE);
}

static void
key_has_two_workers(void)
{
    struct message *m = publish(MESSAGE_ORDERED_JOB, 1, T - 5000);
    lease(m, A, T - 4000, T + 10, JOB_DONE);
    lease(m, B, T, T + 1000, JOB_DONE);
    lease(publish(MESSAGE_ORDERED_JOB, 1, T - 4000), A, T + 20, T + 30, JOB_DONE);
}

static void
late_result_ends_next_lease(void)
{
    struct message *m = publish(MESSAGE_ORDERED_JOB, 1, T - 5000);
    lease(m, A, T - 100, T + 4000, JOB_DONE)->confirmed_by = B;
    lease(m, B, T + 3500, T + 5000, JOB_DONE)->attempt     = 1;
    lease(publish(MESSAGE_ORDERED_JOB, 1, T - 4000), B, T + 4010, T + 4020, JOB_DONE);
}

static void
job_has_many_attempts(void)
{
    struct message *m = publish(MESSAGE_JOB, 1, T);
    for (int64_t i = 0; i < 3; i++)
        lease(m, B, T + i * 1000, T + i * 1000 + 10, i < 2 ? JOB_FAILED : JOB_DONE);
}

static void
worker_waits(void)
{
    struct lease *l = lease(publish(MESSAGE_JOB, 1, T - 2000), B, T + 5000, T + 5010, JOB_DONE);
    history_add_idle_wait(h, (struct idle_wait){l->worker, B, T + 1000, T + 3000});
}

static void
worker_waits_at_coordinator(void)
{
    struct lease *l = lease(publish(MESSAGE_JOB, 1, T), A, T + 5000, T + 5010, JOB_DONE);
    history_add_idle_wait(h, (struct idle_wait){l->worker, A, T, T + 2000});
}

static void
key_is_stored_twice(void)
{
    struct message *m = publish(MESSAGE_KEYED, 1, T);
    send_to(m, B, T + 1000);
    store(m, B, T + 1001);
}

static struct message *
publish_delayed(uint32_t origin, int64_t at)
{
    struct message *m = publish(MESSAGE_DELAYED, 1, T - 5000);
    m->delay_ms       = 5000;
    store(m, origin, at);
    return m;
}

static void
delayed_is_missing(void)
{
    publish(MESSAGE_DELAYED, 1, T - 5000)->delay_ms = 5000;
}

static void
delayed_is_early(void)
{
    publish_delayed(A, T - 100);
}

static void
delayed_is_late(void)
{
    publish_delayed(B, T + 8000);
}

static void
delayed_comes_twice(void)
{
    store(publish_delayed(A, T), B, T + 8000);
}

static void
reader_skips(void)
{
    add_client(ROLE_READER);
    publish(MESSAGE_DATA, 1, T);
}

static void
read_message_is_missing(void)
{
    struct message *m = history_add_message(h, MESSAGE_DATA, add_client(ROLE_POSTER), 0, 0);
    history_add_attempt(h, m, A, T);
    history_add_reading(h, (struct reading){add_client(ROLE_READER), {1, 1}, 0, T + 5, A, m});
}

static void
delivered_message_is_missing(void)
{
    struct message *m = history_add_message(h, MESSAGE_DATA, add_client(ROLE_POSTER), 0, 0);
    history_add_attempt(h, m, A, T);
    deliver(m, subscribe_as(ROLE_SUBSCRIBER, A), T + 5);
}

static void
qos0_comes_again_after_a_short_connection(void)
{
    struct connection *c              = connect_at(add_client(ROLE_SUBSCRIBER), A, T - 100);
    struct message    *m              = publish(MESSAGE_DATA, 0, T);
    deliver(m, c, T + 5)->finished_at = NEVER;
    end_at(c, ENDING_DROPPED, T + 10);
    deliver(m, connect_at(c->client, A, T + 30000), T + 30005);
}

static void
reader_gets_gap(void)
{
    struct message_id id = publish(MESSAGE_DATA, 1, T)->copies->id;
    history_add_reading(h,
                        (struct reading){add_client(ROLE_READER), id, id.seq, T + 2000, A, NULL});
}

static void
reader_gets_twice(void)
{
    struct message *m = publish(MESSAGE_DATA, 1, T);
    struct reading  r = {add_client(ROLE_READER), m->copies->id, 0, T + 5, A, m};
    history_add_reading(h, r);
    history_add_reading(h, r);
}

static void
user_is_refused(void)
{
    history_add_login(h, (struct login){add_account(NEVER), B, T + 2000, T + 2001, false});
}

static void
removed_user_logs_in(void)
{
    history_add_login(h, (struct login){add_account(T), B, T + 2000, T + 2001, true});
}

static void
removed_user_logs_in_at_start(void)
{
    add_fault(INCIDENT_STOP, B, T - 1000, T + 2000);
    removed_user_logs_in();
}

static void
removed_user_stays_connected(void)
{
    struct connection *c = connect_at(add_client(ROLE_USER), B, 2000);
    c->client->account   = add_account(T);
    c->heard_at          = T + 5000;
}

static void
removed_user_is_back(void)
{
    add_account(T)->holders = 1 << A | 1 << B;
}

/* ---- a broker that is behind ---- */

static void
gate_gets_old_command(void)
{
    struct message *m = publish(MESSAGE_DATA, 1, T);
    deliver(m, connect_at(add_client(ROLE_GATE), B, T + 15000), T + 21000);
}

static void
start_origin_last(void)
{
    add_fault(INCIDENT_STOP, B, T - 5000, T + 10000);
    add_fault(INCIDENT_STOP, A, T + 5000, T + 20000);
    step_clock(A, T + 6000, -5000); /* the command still seems older than the subscription */
}

static void
start_origin_last_with_old_clock(void)
{
    start_origin_last();
    step_clock(A, T + 7000, -60000);
}

static void
old_state_wins(void)
{
    struct message *open   = publish(MESSAGE_DOOR, 1, T);
    struct message *closed = history_add_message(h, MESSAGE_DOOR, open->publisher, 0, 1);
    send_to(closed, B, T + 15000);
    closed->predecessor = open;
    open->retained_by   = 1 << A | 1 << B;
}

static void
start_peer_in_cut(void)
{
    cut();
    add_fault(INCIDENT_STOP, B, T + 5000, T + 6000);
}

static void
start_peer_with_wrong_clock(void)
{
    set_clock();
    start_peer_in_cut();
}

static void
hook_skips(void)
{
    h->has_hook = true;
    publish(MESSAGE_DATA, 1, T);
}

static void
older_message_follows_newer(void)
{
    publish(MESSAGE_DATA, 1, T)->copies->is_misplaced = true;
}

static struct message *
delete_at_a(void)
{
    struct message *m = history_add_message(h, MESSAGE_SECRET, add_client(ROLE_POSTER), 0, 1);
    send_to(m, A, T - 10000);
    history_add_removal(h, (struct removal){m, A, T, T + 5});
    return m;
}

static void
deleted_message_is_shown(void)
{
    history_add_sighting(h, (struct sighting){delete_at_a(), B, T + 10000});
}

static void
deleted_message_is_in_file(void)
{
    store(delete_at_a(), A, T - 10000);
}

/* ---- the cases ---- */

static void
far_side_keeps_old_state(void)
{
    *history_find_mirror(h, STR("bridged/o1")) =
        (struct mirror){"bridged/o1", "open", "closed", NEVER};
}

static void
far_side_keeps_lost_state(void)
{
    *history_find_mirror(h, STR("bridged/o1")) = (struct mirror){"bridged/o1", "", "closed", NEVER};
    history_add_switching(h, (struct switching){h->mirrors, "closed", A, .sent_at = T});
}

static void
far_side_keeps_deferred_state(void)
{
    far_side_keeps_lost_state();
    h->switchings->is_deferred = true;
}

static void
far_side_keeps_older_deferred_state(void)
{
    far_side_keeps_deferred_state();
    h->switchings->sent_at = T - 15000;
    history_add_switching(h, (struct switching){h->mirrors, "open", A, T, .is_deferred = true});
}

static void
far_side_keeps_deferred_state_of_peer(void)
{
    far_side_keeps_deferred_state();
    h->switchings->broker = B;
}

static void
far_side_keeps_later_state(void)
{
    far_side_keeps_lost_state();
    h->switchings->sent_at = T + 30000;
}

struct damage {
    const char *name;
    void (*anomaly)(void);
    void (*fault)(void);
    enum rule      rule;
    enum exception exception; /* EXCEPTION_END: the fault excuses nothing */
};

#define FORBIDDEN(anomaly, rule)                                                                   \
    {                                                                                              \
#anomaly, anomaly, NULL, RULE_##rule, EXCEPTION_END                                        \
    }
#define EXCUSED(anomaly, rule, fault, exception)                                                   \
    {                                                                                              \
#anomaly " with " #fault, anomaly, fault, RULE_##rule, EXCEPTION_##exception               \
    }
#define NOT_EXCUSED(anomaly, rule, fault) EXCUSED(anomaly, rule, fault, END)

static const struct damage damages[] = {
    FORBIDDEN(cluster_stays_apart, cluster_recovers),
    NOT_EXCUSED(broker_stays_deaf, brokers_hear_each_other, cut),
    NOT_EXCUSED(copy_is_missing, logs_are_equal, cut),
    FORBIDDEN(phantom_is_stored, stored_was_published),
    FORBIDDEN(answer_is_late, publish_is_answered),
    EXCUSED(message_is_lost, acknowledged_is_stored, lose_disk, lost_with_disk),
    EXCUSED(message_is_lost, acknowledged_is_stored, remove_when_old, removed_by_retention),
    EXCUSED(message_is_lost, acknowledged_is_stored, remove_after_leap, removed_by_retention),
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, remove_after_too_short_leap),
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, crash),
    EXCUSED(qos2_is_stored_twice, stored_once, cut, unacknowledged_stored_again),
    NOT_EXCUSED(qos2_is_stored_twice, stored_once, stop),
    EXCUSED(qos2_is_stored_twice_by_one, stored_once, fail_commit, stored_after_broken_commit),
    EXCUSED(qos2_is_stored_twice_by_one, stored_once, crash_in_commit_and_lose_peer,
            stored_after_broken_commit),
    NOT_EXCUSED(qos2_is_stored_twice_by_one, stored_once, crash_in_commit),
    NOT_EXCUSED(qos2_is_stored_twice_by_one, stored_once, cut),
    EXCUSED(qos2_is_stored_twice_after_a_visit, stored_once, cut, unacknowledged_stored_again),
    FORBIDDEN(log_is_reordered, stored_in_order),
    FORBIDDEN(connect_is_refused, connect_is_accepted),
    FORBIDDEN(client_is_stuck, client_is_served),
    EXCUSED(old_connection_stays, one_connection, cut, two_connections_while_apart),
    EXCUSED(new_connection_is_closed, connection_stays, cut, older_connection_wins),
    EXCUSED(closed_connection_wins, connection_stays, join_during_restart, older_connection_wins),
    NOT_EXCUSED(closed_connection_wins, connection_stays, restart_earlier),
    EXCUSED(session_is_lost, session_is_kept, crash, session_change_not_replicated),
    NOT_EXCUSED(session_is_lost, session_is_kept, stop),
    EXCUSED(session_comes_back, ended_session_is_gone, cut, session_change_not_replicated),
    NOT_EXCUSED(session_is_taken_back, ended_session_is_gone, cut),
    NOT_EXCUSED(session_is_taken_back, ended_session_is_gone, crash),
    NOT_EXCUSED(session_misses_message, session_misses_nothing, cut),
    NOT_EXCUSED(session_misses_message, session_misses_nothing, flip_bit_while_peer_restarts),
    EXCUSED(session_misses_message, session_misses_nothing, flip_bit_while_peer_is_down,
            damaged_without_peer),
    NOT_EXCUSED(packet_id_is_reused, packet_id_is_free, cut),
    EXCUSED(qos1_comes_again, delivered_once, crash, qos1_repeated_after_fault),
    NOT_EXCUSED(qos1_comes_again, delivered_once, stop),
    EXCUSED(qos2_comes_again, delivered_once, cut, qos2_repeated_without_replica),
    NOT_EXCUSED(qos2_comes_again, delivered_once, crash),
    NOT_EXCUSED(qos2_comes_again, delivered_once, lose_disk),
    EXCUSED(qos2_comes_again, delivered_once, lose_disk_before_peer_stops,
            qos2_repeated_without_replica),
    EXCUSED(old_qos2_comes_again, delivered_once, crash_while_peer_is_down,
            qos2_repeated_without_replica),
    NOT_EXCUSED(old_qos2_comes_again, delivered_once, crash_both),
    EXCUSED(old_qos2_comes_again, delivered_once, restore_peer_to_full_disk,
            qos2_repeated_without_replica),
    NOT_EXCUSED(old_qos2_comes_again, delivered_once, restore_peer),
    NOT_EXCUSED(old_qos2_comes_again, delivered_once, restore_peer_before_full_disk),
    EXCUSED(qos2_comes_again_here, delivered_once, crash_with_failing_disk, session_not_saved),
    EXCUSED(unread_qos2_comes_again_here, delivered_once, crash_with_failing_disk,
            session_not_saved),
    EXCUSED(late_finished_qos2_comes_again, delivered_once, crash_with_failing_disk,
            session_not_saved),
    NOT_EXCUSED(late_finished_qos2_comes_again, delivered_once, crash),
    EXCUSED(qos2_comes_again_here, delivered_once, fail_disk_during_stop, session_not_saved),
    NOT_EXCUSED(qos2_comes_again_here, delivered_once, crash_after_failing_disk),
    NOT_EXCUSED(qos2_comes_again_here, delivered_once, cut),
    EXCUSED(qos2_comes_again_after_move, delivered_once, cut, qos2_repeated_without_replica),
    EXCUSED(qos2_comes_again_after_late_read, delivered_once, crash_during_short_cut,
            qos2_repeated_without_replica),
    NOT_EXCUSED(qos2_comes_again_after_late_read, delivered_once, crash),
    EXCUSED(later_message_overtakes, delivered_in_order, cut, publisher_moved_in_fault),
    EXCUSED(share_misses_message, share_misses_nothing, lose_member, lost_with_member_session),
    NOT_EXCUSED(share_misses_message, share_misses_nothing, stop),
    EXCUSED(share_repeats, share_delivers_once, crash, share_repeats_after_crash),
    EXCUSED(share_repeats, share_delivers_once, cut, share_repeats_while_apart),
    EXCUSED(share_repeats_resent_message, share_delivers_once, crash, share_repeats_after_crash),
    NOT_EXCUSED(share_repeats_resent_message, share_delivers_once, stop),
    EXCUSED(share_resends_after_return, share_delivers_once, stop_both,
            qos2_repeated_without_replica),
    NOT_EXCUSED(share_resends_after_return, share_delivers_once, stop),
    EXCUSED(share_forgets_resend, share_delivers_once, stop_with_full_disk, session_not_saved),
    NOT_EXCUSED(share_forgets_resend, share_delivers_once, stop),
    EXCUSED(share_repeats_unfinished_message, share_delivers_once, lose_disk_later,
            share_repeats_after_crash),
    NOT_EXCUSED(share_repeats_removed_message, share_delivers_once, set_retention),
    NOT_EXCUSED(share_repeats, share_delivers_once, set_retention),
    EXCUSED(share_repeat_overtakes, share_delivers_once, crash, share_repeats_after_crash),
    EXCUSED(share_repeats_old_message, share_delivers_once, start_empty_alone,
            share_repeats_while_apart),
    NOT_EXCUSED(share_repeats_old_message, share_delivers_once, lose_disk),
    NOT_EXCUSED(share_repeats_old_message, share_delivers_once, crash),
    NOT_EXCUSED(share_repeats_old_message, share_delivers_once, stop),
    EXCUSED(will_is_lost, will_is_sent, crash, will_not_saved),
    EXCUSED(will_is_skipped, will_is_sent, crash, will_dropped_on_return),
    EXCUSED(will_is_skipped, will_is_sent, crash_within_latency, will_dropped_on_return),
    EXCUSED(will_is_skipped_at_two_returns, will_is_sent, crash, will_dropped_on_return),
    NOT_EXCUSED(will_is_skipped_at_two_returns, will_is_sent, restart_earlier),
    EXCUSED(will_is_missing_after_return, will_is_sent, lose_disk_later_without_peer,
            will_not_saved),
    NOT_EXCUSED(will_is_missing_after_return, will_is_sent, lose_disk_later),
    NOT_EXCUSED(will_is_skipped, will_is_sent, restart_both_earlier),
    NOT_EXCUSED(will_is_skipped, will_is_sent, restart_earlier),
    EXCUSED(will_is_late, will_is_prompt, crash, will_waits_for_cluster),
    EXCUSED(will_is_false, will_is_not_early, cut, false_will),
    EXCUSED(will_follows_disconnect, will_is_not_early, crash, false_will),
    EXCUSED(will_crosses_disconnect, will_is_not_early, crash_peer_with_acks, false_will),
    EXCUSED(held_will_crosses_disconnect, will_is_not_early, crash_peer_with_acks, false_will),
    EXCUSED(will_ignores_delay, will_is_not_early, stop, will_at_stop),
    EXCUSED(will_ignores_delay_after_start, will_is_not_early, stop_with_full_disk, will_at_stop),
    EXCUSED(will_ignores_delay_after_start, will_is_not_early, stop_with_full_disk_within_delay,
            will_at_stop),
    NOT_EXCUSED(will_ignores_delay, will_is_not_early, stop_with_full_disk_within_delay),
    NOT_EXCUSED(will_ignores_delay_after_start, will_is_not_early, stop),
    EXCUSED(will_comes_twice, will_is_sent_once, crash, will_sent_by_two),
    NOT_EXCUSED(will_comes_twice, will_is_sent_once, stop),
    EXCUSED(will_comes_twice, will_is_sent_once, stop_both, will_sent_by_two),
    EXCUSED(will_comes_twice, will_is_sent_once, restart_during_stop, will_sent_by_two),
    EXCUSED(will_follows_old_birth, will_is_sent_once, cut, will_repairs_state),
    EXCUSED(will_is_repeated_by_its_broker, will_is_sent_once, remove_birth_in_cut,
            will_repairs_state),
    NOT_EXCUSED(will_is_repeated_by_its_broker, will_is_sent_once, set_retention),
    EXCUSED(will_is_repeated_by_its_broker, will_is_sent_once, restore_backup_of_that_moment,
            will_sent_by_two),
    NOT_EXCUSED(will_is_repeated_by_its_broker, will_is_sent_once, restore_later_backup),
    EXCUSED(will_follows_fetched_state, will_is_sent_once, stop_peer_for_long, will_repairs_state),
    NOT_EXCUSED(states_differ, states_are_equal, flip_bit_with_retention),
    NOT_EXCUSED(old_state_is_missing, states_are_equal, flip_bit),
    NOT_EXCUSED(old_state_is_missing, states_are_equal, flip_bit_with_retention),
    NOT_EXCUSED(dead_device_is_online, state_is_true, cut),
    EXCUSED(old_will_replaces_birth, state_is_true, cut_with_wrong_clock, clocks_order_connections),
    NOT_EXCUSED(old_will_replaces_birth, state_is_true, set_clock),
    NOT_EXCUSED(state_is_hidden, newcomer_sees_state, crash),
    NOT_EXCUSED(watcher_misses_will, watcher_sees_state, cut),
    NOT_EXCUSED(watcher_gets_old_state, watcher_sees_state, crash),
    EXCUSED(watcher_gets_state_of_earlier_connection, watcher_sees_state,
            lose_disk_after_cut_with_wrong_clock, lost_with_disk),
    NOT_EXCUSED(watcher_gets_state_of_earlier_connection, watcher_sees_state, cut_with_wrong_clock),
    FORBIDDEN(job_is_forgotten, job_is_finished),
    EXCUSED(done_job_comes_again, done_job_stays_done, crash, done_not_replicated),
    NOT_EXCUSED(done_job_comes_again, done_job_stays_done, stop),
    EXCUSED(job_has_two_workers, job_has_one_worker, cut, two_workers_while_apart),
    FORBIDDEN(job_overtakes, jobs_keep_order),
    EXCUSED(job_overtakes, jobs_keep_order, lose_disk_without_peer, lost_with_disk),
    NOT_EXCUSED(job_overtakes, jobs_keep_order, lose_disk_earlier),
    EXCUSED(job_overtakes_at_peer, jobs_keep_order, join_while_peer_is_down, lost_with_disk),
    NOT_EXCUSED(job_overtakes_at_peer, jobs_keep_order, stop),
    EXCUSED(key_has_two_workers, jobs_keep_order, cut, two_workers_while_apart),
    EXCUSED(late_result_ends_next_lease, jobs_keep_order, crash, late_call_after_crash),
    NOT_EXCUSED(late_result_ends_next_lease, jobs_keep_order, stop),
    EXCUSED(job_has_many_attempts, job_has_limited_attempts, crash, attempts_counted_again),
    EXCUSED(worker_waits, group_keeps_working, crash, group_pauses),
    EXCUSED(key_is_stored_twice, key_is_stored_once, cut, key_not_announced),
    NOT_EXCUSED(key_is_stored_twice, key_is_stored_once, leap_later),
    NOT_EXCUSED(key_is_stored_twice, key_is_stored_once, set_third_clock),
    EXCUSED(key_is_stored_twice, key_is_stored_once, set_clock, key_expired_by_clock),
    EXCUSED(delayed_is_missing, acknowledged_is_stored, set_clock_back, not_due_by_clock),
    FORBIDDEN(delayed_is_early, delay_is_kept),
    EXCUSED(delayed_is_late, delay_is_kept, crash, delay_waits_for_cluster),
    EXCUSED(delayed_comes_twice, delayed_is_published_once, cut, delayed_published_by_two),
    FORBIDDEN(reader_skips, reader_gets_each_once),
    NOT_EXCUSED(reader_gets_gap, gap_is_true, cut),
    EXCUSED(reader_gets_gap, gap_is_true, fill_disk, gap_after_disk_fault),
    EXCUSED(read_message_is_missing, read_is_stored, lose_disk, lost_with_disk),
    EXCUSED(delivered_message_is_missing, delivered_is_stored, crash, deferred_lost_in_crash),
    EXCUSED(delivered_message_is_missing, delivered_is_stored, fill_disk, delivered_without_disk),
    EXCUSED(qos0_comes_again_after_a_short_connection, crash_repeats_no_qos0, crash,
            connection_not_saved),
    EXCUSED(reader_gets_twice, reader_gets_each_once, leap_by_a_week, retirement_not_told),
    NOT_EXCUSED(reader_gets_twice, reader_gets_each_once, cut),
    EXCUSED(gate_gets_old_command, subscription_gets_nothing_older, cut, unknown_across_cut),
    NOT_EXCUSED(gate_gets_old_command, subscription_gets_nothing_older, start_peer_in_cut),
    NOT_EXCUSED(gate_gets_old_command, subscription_gets_nothing_older, start_origin_last),
    EXCUSED(gate_gets_old_command, subscription_gets_nothing_older,
            start_origin_last_with_old_clock, unknown_across_cut),
    EXCUSED(old_state_wins, newer_state_stays, cut, unknown_across_cut),
    NOT_EXCUSED(old_state_wins, newer_state_stays, start_peer_in_cut),
    NOT_EXCUSED(old_state_wins, newer_state_stays, start_peer_with_wrong_clock),
    NOT_EXCUSED(hook_skips, hook_gets_each, start_peer_in_cut),
    NOT_EXCUSED(older_message_follows_newer, broker_keeps_its_order, crash),
    EXCUSED(older_message_follows_newer, broker_keeps_its_order, lose_disk,
            returned_after_disk_fault),
    EXCUSED(deleted_message_is_shown, deleted_stays_deleted, cut, deletion_not_replicated),
    NOT_EXCUSED(deleted_message_is_in_file, deleted_stays_deleted, cut),
    NOT_EXCUSED(far_side_keeps_old_state, far_side_has_our_state, crash),
    EXCUSED(far_side_keeps_lost_state, far_side_has_our_state, lose_disk, absence_is_unseen),
    EXCUSED(far_side_keeps_deferred_state, far_side_has_our_state, crash, absence_is_unseen),
    NOT_EXCUSED(far_side_keeps_lost_state, far_side_has_our_state, crash),
    NOT_EXCUSED(far_side_keeps_older_deferred_state, far_side_has_our_state, crash),
    NOT_EXCUSED(far_side_keeps_deferred_state_of_peer, far_side_has_our_state, crash),
    NOT_EXCUSED(far_side_keeps_later_state, far_side_has_our_state, lose_disk),
    EXCUSED(user_is_refused, user_is_accepted, cut, user_change_not_replicated),
    EXCUSED(removed_user_logs_in, removed_user_is_refused, cut, user_change_not_replicated),
    FORBIDDEN(removed_user_logs_in_at_start, removed_user_is_refused),
    FORBIDDEN(removed_user_stays_connected, removed_user_is_refused),
    EXCUSED(removed_user_is_back, users_are_kept, lose_disk, lost_with_disk),

    /* Retention excuses only the message that it has taken, there and then. */
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, set_retention),
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, remove_too_early_at_peer),
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, remove_without_replica),
    EXCUSED(message_is_lost, acknowledged_is_stored, remove_in_cut, removed_by_retention),
    NOT_EXCUSED(copy_is_missing, logs_are_equal, remove_too_early_at_peer),
    EXCUSED(copy_is_missing, logs_are_equal, remove_only_at_peer, removed_by_retention),
    NOT_EXCUSED(read_message_is_missing, read_is_stored, set_retention),
    EXCUSED(read_message_is_missing, read_is_stored, remove_when_old, removed_by_retention),
    NOT_EXCUSED(delivered_message_is_missing, delivered_is_stored, set_retention),
    NOT_EXCUSED(session_misses_message, session_misses_nothing, remove_only_at_peer),
    EXCUSED(session_misses_message, session_misses_nothing, remove_when_old, removed_by_retention),
    EXCUSED(session_misses_message, session_misses_nothing, remove_at_peer_with_our_backup,
            removed_by_retention),
    NOT_EXCUSED(session_skips_message, session_misses_nothing, remove_in_cut),
    NOT_EXCUSED(share_misses_message, share_misses_nothing, remove_only_at_peer),
    EXCUSED(share_misses_message, share_misses_nothing, remove_when_old, removed_by_retention),
    NOT_EXCUSED(share_skips_message, share_misses_nothing, remove_when_old),
    NOT_EXCUSED(will_is_lost, will_is_sent, set_retention),
    EXCUSED(will_is_lost, will_is_sent, remove_when_old, removed_by_retention),
    NOT_EXCUSED(will_is_repeated_by_its_broker, will_is_sent_once, cut_with_retention),
    NOT_EXCUSED(watcher_misses_will, watcher_sees_state, set_retention),
    EXCUSED(watcher_misses_will, watcher_sees_state, remove_when_old, removed_by_retention),
    NOT_EXCUSED(job_is_forgotten, job_is_finished, set_retention),
    EXCUSED(job_is_forgotten, job_is_finished, remove_only_at_peer, removed_by_retention),
    NOT_EXCUSED(job_overtakes, jobs_keep_order, remove_when_old),
    NOT_EXCUSED(delayed_is_late, delay_is_kept, set_retention),
    NOT_EXCUSED(delayed_is_late, delay_is_kept, set_clock_a_little),
    NOT_EXCUSED(delayed_is_late, delay_is_kept, set_clocks_later),
    NOT_EXCUSED(delayed_is_late, delay_is_kept, set_clocks_alike),
    NOT_EXCUSED(delayed_is_missing, acknowledged_is_stored, set_clock_back_for_a_while),
    NOT_EXCUSED(delayed_is_missing, acknowledged_is_stored, set_clock_back_a_little),
    NOT_EXCUSED(delayed_is_missing, acknowledged_is_stored, set_clocks_later),
    NOT_EXCUSED(delayed_is_missing, acknowledged_is_stored, set_clocks_alike),
    NOT_EXCUSED(delayed_is_early, delay_is_kept, set_clock),
    NOT_EXCUSED(hook_skips, hook_gets_each, remove_when_old),
    EXCUSED(hook_skips, hook_gets_each, remove_in_cut, removed_by_retention),
    NOT_EXCUSED(far_side_keeps_lost_state, far_side_has_our_state, set_retention),

    /* A flipped bit excuses only the message that it has taken, there and then. */
    NOT_EXCUSED(session_misses_message, session_misses_nothing,
                flip_other_message_while_peer_is_down),
    NOT_EXCUSED(hook_skips, hook_gets_each, flip_other_message_while_peer_is_down),
    NOT_EXCUSED(hook_skips, hook_gets_each, flip_bit_while_peer_restarts),
    EXCUSED(hook_skips, hook_gets_each, flip_bit_while_peer_is_down, damaged_without_peer),
    NOT_EXCUSED(far_side_keeps_old_state, far_side_has_our_state,
                flip_other_message_while_peer_is_down),
    NOT_EXCUSED(far_side_keeps_old_state, far_side_has_our_state, flip_bridged_state),
    EXCUSED(far_side_keeps_old_state, far_side_has_our_state, flip_bridged_state_while_peer_is_down,
            damaged_without_peer),

    /* A lost disk excuses only the message that it has taken, there and then. */
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, flip_other_message_while_peer_is_down),
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, restore_later_backup_without_peer),
    NOT_EXCUSED(message_is_lost, acknowledged_is_stored, lose_all_disks_earlier),
    EXCUSED(message_is_lost, acknowledged_is_stored, flip_bit_while_peer_is_down, lost_with_disk),
    NOT_EXCUSED(read_message_is_missing, read_is_stored, lose_disk_earlier),
    NOT_EXCUSED(read_message_is_missing, read_is_stored, lose_disk_later),
    NOT_EXCUSED(delivered_message_is_missing, delivered_is_stored, restore_peer),
    NOT_EXCUSED(removed_user_is_back, users_are_kept, flip_other_message),
    NOT_EXCUSED(job_is_forgotten, job_is_finished, flip_other_messages_everywhere),
    NOT_EXCUSED(older_message_follows_newer, broker_keeps_its_order, lose_disk_earlier),
    NOT_EXCUSED(older_message_follows_newer, broker_keeps_its_order, fill_disk_later),

    /* A broker that has no part in the session or the job excuses nothing. */
    NOT_EXCUSED(qos1_comes_again, delivered_once, crash_bystander),
    NOT_EXCUSED(qos2_comes_again, delivered_once, pause_bystander),
    NOT_EXCUSED(job_has_many_attempts, job_has_limited_attempts, crash_bystander),
    NOT_EXCUSED(worker_waits, group_keeps_working, stop_bystander),
    NOT_EXCUSED(worker_waits_at_coordinator, group_keeps_working, stall_coordinator_earlier),
    EXCUSED(worker_waits_at_coordinator, group_keeps_working, stall_coordinator, group_pauses),
    EXCUSED(worker_waits, group_keeps_working, stop_coordinator, group_pauses),
};
#define EACH_DAMAGE(d)                                                                             \
    for (const struct damage *(d) = damages; (d) < damages + sizeof damages / sizeof *damages;     \
         (d)++)

/* Judges a history, and returns the only rule that it violates, or RULE_END. */
static enum rule
judge(void (*anomaly)(void), void (*fault)(void), struct verdict *verdict)
{
    h                = history_new();
    h->started_at[A] = h->started_at[B] = 0;
    h->prepared_at                      = 5000;
    h->ended_at                         = END;
    h->has_recovered                    = true;
    h->lease_ms                         = 3000;
    h->retry_ms                         = 200;
    h->attempts_max                     = 2;
    history_add_term(h, (struct term){A, 0, END});
    anomaly();
    if (fault)
        fault();
    judge_history(h, verdict);
    history_free(h);
    enum rule violated = RULE_END;
    for (enum rule rule = 0; rule < RULE_END; rule++) {
        if (verdict->violations[rule] > 0 && violated != RULE_END)
            fail_msg("besides %s: %s", judge_rule_name(violated), verdict->first_violation[rule]);
        if (verdict->violations[rule] > 0)
            violated = rule;
    }
    return violated;
}

enum { SITE_WITHOUT_BROKER = 2 };

static void
answer_to_early_take_comes_after_done(void)
{
    struct message *m = publish(MESSAGE_JOB, 1, T);
    lease(m, A, T + 3500, T + 3510, JOB_DONE);
    struct lease *late = lease(m, A, T + 8000, T + 8010, JOB_DONE);
    late->asked_at     = T;
    late->worker->site = SITE_WITHOUT_BROKER;
}

static void
cut_worker_off(void)
{
    history_add_incident(h, &(struct incident){.kind     = INCIDENT_CUT,
                                               .broker   = A,
                                               .other    = SITE_WITHOUT_BROKER,
                                               .began_ms = T,
                                               .ended_ms = T + 6000});
}

/* Broken if the checker blames a broker for an answer that the network has held back. */
static void
a_lease_may_be_older_than_its_answer(void **state)
{
    static struct verdict verdict;
    (void)state;
    assert_int_equal(judge(answer_to_early_take_comes_after_done, NULL, &verdict),
                     RULE_done_job_stays_done);
    assert_int_equal(judge(answer_to_early_take_comes_after_done, cut_worker_off, &verdict),
                     RULE_END);
}

LONG_TEST(each_anomaly_violates_its_rule_unless_its_fault_excuses_it);
static void
each_anomaly_violates_its_rule_unless_its_fault_excuses_it(void **state)
{
    static struct verdict verdict;
    (void)state;
    EACH_DAMAGE(d) {
        if (judge(d->anomaly, NULL, &verdict) != d->rule)
            fail_msg("the anomaly of %s does not violate %s", d->name, judge_rule_name(d->rule));
        enum rule violated = judge(d->anomaly, d->fault, &verdict);
        if (d->exception == EXCEPTION_END
                ? violated != d->rule
                : violated != RULE_END || verdict.exceptions[d->exception] == 0)
            fail_msg("%s is judged wrongly: %s", d->name,
                     violated == RULE_END ? "no violation" : verdict.first_violation[violated]);
    }
}

static void
user_is_added_just_after_a_start(void)
{
    add_fault(INCIDENT_STOP, B, T - 3000, T);
    struct account *a = add_account(NEVER);
    a->added_at       = T + 5;
    history_add_login(h, (struct login){a, B, T + 60, T + 61, false});
}

static void
a_start_does_not_fetch_a_later_change(void **state)
{
    static struct verdict verdict;
    (void)state;
    assert_int_equal(judge(user_is_added_just_after_a_start, NULL, &verdict), RULE_END);
}

static void
will_follows_a_leap(void)
{
    struct connection *c = end_at(add_device(), ENDING_DROPPED, T);
    c->will_delay_ms     = 3000;
    send_will(c, A, T + 3);
}

static void
a_leap_ends_the_delay_of_a_will(void **state)
{
    static struct verdict verdict;
    (void)state;
    assert_int_equal(judge(will_follows_a_leap, NULL, &verdict), RULE_will_is_not_early);
    assert_int_equal(judge(will_follows_a_leap, leap_by_a_week, &verdict), RULE_END);
}

static enum rule probed_rule;

static void
probe_fails(void)
{
    history_add_probe(h, &(struct probe){probed_rule, A, T, T + 1, false, "the broker was wrong"});
}

/* The rules of the protocol come last, and are all judged by their probes. */
static void
each_rule_and_exception_has_a_case(void **state)
{
    static struct verdict verdict;
    bool                  has_rule[RULE_END] = {0}, has_exception[EXCEPTION_END + 1] = {0};
    (void)state;
    EACH_DAMAGE(d)
        has_rule[d->rule] = has_exception[d->exception] = true;
    for (enum rule rule = 0; rule < RULE_packets_are_valid; rule++)
        if (!has_rule[rule])
            fail_msg("no case violates %s", judge_rule_name(rule));
    for (probed_rule = RULE_packets_are_valid; probed_rule < RULE_END; probed_rule++)
        assert_int_equal(judge(probe_fails, cut, &verdict), probed_rule);
    for (enum exception exception = 0; exception < EXCEPTION_END; exception++)
        if (!has_exception[exception])
            fail_msg("no case needs exception number %d", exception);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lease_may_be_older_than_its_answer),
        cmocka_unit_test(each_anomaly_violates_its_rule_unless_its_fault_excuses_it),
        cmocka_unit_test(a_start_does_not_fetch_a_later_change),
        cmocka_unit_test(a_leap_ends_the_delay_of_a_will),
        cmocka_unit_test(each_rule_and_exception_has_a_case),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
