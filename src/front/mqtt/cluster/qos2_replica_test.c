/* QoS 2 at a broker with peers: which packets wait for a replica, for how long, and which publishes
 * count as duplicates. */
#include "front/mqtt/mqtt.h"
#include "tests/front_lab.h"

#define CONNECT_ME STR("\x10\x0e\0\4MQTT\4\0\0\0\0\2me")
#define SUBSCRIBE_T STR("\x82\6\0\1\0\1t\2")
#define PUBLISH_7 STR("\x34\6\0\1t\0\7a")
#define PUBLISH_7_AGAIN STR("\x3c\6\0\1t\0\7a")
#define PUBLISH_7_OTHER STR("\x3c\6\0\1t\0\7b")
#define PUBREL_7 STR("\x62\2\0\7")

static uint8_t
first_of_next(struct conn *c)
{
    uint8_t first;
    lab_turn(c->server);
    lab_next(c, &first);
    return first;
}

static void
peer_answers(struct server *s)
{
    mqtt_server_on_replicated(s->mqtt, lab.spare.key, lab.spare.serial);
    lab_turn(s);
}

static struct conn *
dial(struct server *s)
{
    struct conn *c = lab_dial(s);
    lab_send(c, CONNECT_ME);
    assert_int_equal(first_of_next(c), 0x20);
    return c;
}

/* Broken if a client was told that a message is settled while only one disk has it, or if a lost
 * peer kept the client waiting. */
static void
a_client_waits_for_a_second_broker(void **state)
{
    (void)state;
    lab_open(2);
    struct server *s = lab.broker[0];
    struct conn   *c = dial(s);
    lab_send(c, PUBLISH_7); /* the first one also waits for the disk */
    assert_int_equal(first_of_next(c), 0x50);
    lab_send(c, PUBREL_7);
    assert_int_equal(first_of_next(c), 0x70);
    lab_send(c, SUBSCRIBE_T);
    assert_int_equal(first_of_next(c), 0x90);
    lab.spares = true;
    lab_send(c, PUBLISH_7);
    assert_int_equal(first_of_next(c), 0);
    peer_answers(s);
    assert_int_equal(first_of_next(c), 0x50); /* PUBREC */
    peer_answers(s);
    assert_int_equal(first_of_next(c), 0x34);
    lab_send(c, STR("\x50\2\0\1"));
    assert_int_equal(first_of_next(c), 0);
    peer_answers(s);
    assert_int_equal(first_of_next(c), 0x62); /* PUBREL */
    lab_send(c, PUBREL_7);
    assert_int_equal(first_of_next(c), 0);
    mqtt_server_on_replicated(s->mqtt, 0, 0); /* no peer is left */
    assert_int_equal(first_of_next(c), 0x70);
    lab_shut();
}

/* Broken if a client was told that a message is settled while only one disk has it, because the
 * client had published to a live topic since. */
static void
a_live_message_does_not_hide_a_stored_one(void **state)
{
    (void)state;
    lab_open(2);
    struct server       *s      = lab.broker[0];
    struct conn         *c      = dial(s);
    struct mqtt_conn    *m      = conn_state(c);
    const struct outcome stored = {.mark = {9, 3}}, live = {.live = true};
    for (int i = 0; i < 2; i++) {
        mqtt_queue_ack(m, (struct queued_ack){.type = MQTT_PUBREC, .id = 7});
        mqtt_on_publish_outcome(c, m->ack_next - 1, i == 0 ? &stored : &live);
    }
    assert_int_equal(m->session->replica.after.seq, 3);
    lab_shut();
}

/* Broken if a peer that hangs delayed each message by a second, or if clients did not wait for
 * replicas again once the peer is back. */
static void
a_peer_that_hangs_delays_once(void **state)
{
    (void)state;
    lab_open(2);
    struct server *s = lab.broker[0];
    struct conn   *c = dial(s);
    lab.spares       = true;
    lab_send(c, PUBLISH_7);
    lab.now.ms += REPLICA_WAIT_MS - 1;
    assert_int_equal(first_of_next(c), 0);
    lab.now.ms++;
    assert_int_equal(first_of_next(c), 0x50);
    lab_send(c, PUBREL_7);
    assert_int_equal(first_of_next(c), 0x70);
    uint32_t sent = lab.spares_sent;
    lab_send(c, PUBLISH_7);
    assert_int_equal(first_of_next(c), 0x50);
    assert_int_equal(lab.spares_sent, sent); /* one in a second will do */
    lab.now.ms += REPLICA_WAIT_MS;
    lab_send(c, PUBREL_7);
    assert_int_equal(first_of_next(c), 0x70);
    assert_int_equal(lab.spares_sent, sent + 1);
    peer_answers(s);
    lab_send(c, PUBLISH_7);
    assert_int_equal(first_of_next(c), 0);
    lab_shut();
}

/* Broken if a peer that has restarted got no replicas, because its former link did not answer. */
static void
a_new_link_ends_the_silence(void **state)
{
    (void)state;
    lab_open(2);
    struct conn *c = dial(lab.broker[0]);
    lab.spares     = true;
    lab_send(c, PUBLISH_7);
    lab.new_links++;
    lab.now.ms += REPLICA_WAIT_MS;
    assert_int_equal(first_of_next(c), 0x50);
    uint32_t sent = lab.spares_sent;
    lab_send(c, PUBREL_7);
    assert_int_equal(first_of_next(c), 0);
    assert_true(lab.spares_sent > sent);
    lab_shut();
}

/* Broken if a client got a message twice because it had reconnected to its broker before that
 * broker died: a peer that is asked for a client drops its replica. */
static void
who_connects_again_is_told_of_again(void **state)
{
    (void)state;
    lab_open(2);
    struct server *s = lab.broker[0];
    struct conn   *c = dial(s);
    lab_send(c, SUBSCRIBE_T);
    assert_int_equal(first_of_next(c), 0x90);
    lab.spares = true;
    lab_publish(s, STR("t"), STR("mqtt: 2\n"), STR("x"));
    lab_turn(s);
    peer_answers(s);
    assert_int_equal(first_of_next(c), 0x34);
    mqtt_server_tick(s->mqtt);
    uint32_t sent = lab.spares_sent;
    mqtt_server_tick(s->mqtt);
    assert_int_equal(lab.spares_sent, sent);
    lab_close(c);
    c = dial(s);
    assert_int_equal(first_of_next(c), 0x3c);
    mqtt_server_tick(s->mqtt);
    assert_int_equal(lab.spares_sent, sent + 1);
    mqtt_server_tick(s->mqtt);
    assert_int_equal(lab.spares_sent, sent + 1);
    lab_shut();
}

/* Broken if a publish that the client repeats for lack of a PUBREC was stored twice, or if a
 * different publish that resembles it was not stored. */
static void
a_publish_comes_once_more_elsewhere(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0], *b = lab.broker[1];
    lab_send(dial(a), PUBLISH_7);
    lab_spread();
    struct conn *c     = dial(b);
    uint32_t     count = b->count;
    lab_send(c, PUBLISH_7_OTHER);
    assert_int_equal(first_of_next(c), 0x50);
    assert_int_equal(b->count, ++count);
    lab_send(c, PUBREL_7);
    assert_int_equal(first_of_next(c), 0x70);
    lab_send(c, PUBLISH_7_AGAIN); /* the identifier was used since */
    assert_int_equal(first_of_next(c), 0x50);
    assert_int_equal(b->count, ++count);
    lab_shut();

    for (int is_dead = 0; is_dead < 2; is_dead++) {
        lab_open(2);
        a = lab.broker[0], b = lab.broker[1];
        lab_send(dial(a), PUBLISH_7);
        lab_spread();
        a->is_dead = is_dead; /* else it would have said that the message is not over */
        c          = dial(b);
        count      = b->count;
        lab_send(c, PUBLISH_7_AGAIN);
        assert_int_equal(first_of_next(c), 0x50);
        lab_send(c, PUBREL_7);
        assert_int_equal(first_of_next(c), 0x70);
        assert_int_equal(b->count, count + !is_dead);
        lab_shut();
    }
}

/* Broken if the memory for de-duplication grew without limit. */
static void
old_publishes_are_forgotten(void **state)
{
    (void)state;
    lab_open(2);
    struct mqtt_server *h = lab.broker[0]->mqtt;
    struct buf          headers;
    buf_init(&headers, 0);
    for (uint32_t i = 0; i < DEDUP_PUBLISHES_MAX + 10; i++) {
        const struct mqtt_meta meta = {.qos = 2, .id = 7, .publisher = 1 + i};
        buf_reset(&headers);
        assert_int_equal(headers_write(&headers, &meta), ERR_OK);
        mqtt_server_on_qos2_stored(h, &(struct msg){.headers = buf_str(&headers)}, 1 + i);
    }
    assert_int_equal(h->dedup.by_id.count, DEDUP_PUBLISHES_MAX);
    buf_fini(&headers);
    lab_shut();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_waits_for_a_second_broker),
        cmocka_unit_test(a_live_message_does_not_hide_a_stored_one),
        cmocka_unit_test(a_peer_that_hangs_delays_once),
        cmocka_unit_test(a_new_link_ends_the_silence),
        cmocka_unit_test(who_connects_again_is_told_of_again),
        cmocka_unit_test(a_publish_comes_once_more_elsewhere),
        cmocka_unit_test(old_publishes_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
