/* Tests the limit on the stored QoS 2 publishes that a broker remembers. */
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/mqtt.h"
#include "tests/unit.h"

/* Broken if the memory for de-duplication grew without limit. */
static void
old_publishes_are_forgotten(void **state)
{
    (void)state;
    static struct mqtt_dedup  dedup;
    static struct mqtt_server mqtt = {.dedup = &dedup};
    struct buf                headers;
    buf_init(&headers, 0);
    buf_init(&mqtt.text, 0);
    map_init(&mqtt.sessions);
    mqtt_dedup_init(&mqtt);
    for (uint32_t i = 0; i < DEDUP_PUBLISHES_MAX + 10; i++) {
        const struct mqtt_meta meta = {.qos = 2, .id = 7, .publisher = 1 + i};
        buf_reset(&headers);
        assert_int_equal(headers_write(&headers, &meta), ERR_OK);
        mqtt_server_on_qos2_stored(&mqtt, &(struct msg){.headers = buf_str(&headers)}, 1 + i);
    }
    assert_int_equal(dedup.by_id.count, DEDUP_PUBLISHES_MAX);
    mqtt_dedup_fini(&mqtt);
    map_fini(&mqtt.sessions);
    buf_fini(&mqtt.text);
    buf_fini(&headers);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_publishes_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
