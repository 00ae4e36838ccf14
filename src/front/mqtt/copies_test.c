/* Tests the end of a wait for copies (copies.h). */
#include "front/mqtt/mqtt.h"
#include "tests/front_lab.h"

/* Broken if the broker crashed, or acknowledged a message, when a wait ends after its connection
 * has failed and has freed its queue of acknowledgements. */
static void
a_wait_may_outlive_the_queue_of_a_failed_connection(void **state)
{
    (void)state;
    enum { PUBLISHES = 600 }; /* a queue of this size is freed when it is empty */
    const struct outcome stored = {.mark = {9, 3}};
    uint8_t              first;
    lab_open(2);
    struct conn      *c = lab_dial(lab.broker[0]);
    struct mqtt_conn *m = conn_state(c);
    lab_send(c, STR("\x10\x0e\0\4MQTT\4\2\0\0\0\2me"));
    lab_next(c, &first);
    assert_int_equal(first, 0x20);
    for (int id = 1; id <= PUBLISHES; id++)
        mqtt_queue_ack(m, (struct queued_ack){.type = MQTT_PUBACK,
                                              .id   = (uint16_t)id,
                                              .wait = ACK_WAITS_FOR_COPIES});
    mqtt_on_publish_outcome(c, m->ack_first, &stored);

    m->fail_reason = MQTT_UNSPECIFIED; /* as after a failed read of retained messages */
    for (uint64_t ref = m->ack_first + 1; ref < m->ack_next; ref++)
        mqtt_on_publish_outcome(c, ref, &stored);
    assert_null(m->acks);
    assert_non_null(m->copies_wait);

    lab_turn(lab.broker[0]);
    assert_null(m->copies_wait);
    lab_next(c, &first);
    assert_int_equal(first, 0);
    lab_shut();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wait_may_outlive_the_queue_of_a_failed_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
