/* Tests an order of events within one turn that no scenario can produce. */
#include "front/mqtt/entry/copies.h"
#include "front/mqtt/mqtt.h"
#include "tests/unit.h"

#include "server/conn/conn.h"

/* Broken if the broker crashed when a wait for copies ends after its connection has failed and has
 * freed its queue of acknowledgements. */
static void
a_wait_may_outlive_the_queue_of_a_failed_connection(void **state)
{
    (void)state;
    static struct conn      c;
    static struct mqtt_conn m = {.fail_reason = MQTT_UNSPECIFIED,
                                 .held        = LAZY_ZEROS,
                                 .resend      = LAZY_ZEROS,
                                 .absence     = LAZY_ZEROS};
    conn_set_state(&c, &m);
    m.ack_first = m.ack_next = 600;
    mqtt_on_wait_over(&c, 1, true);
    assert_null(m.acks);
    assert_int_equal(m.fail_reason, MQTT_UNSPECIFIED);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wait_may_outlive_the_queue_of_a_failed_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
