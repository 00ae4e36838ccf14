/* Tests the limit on the number of shares. */
#include "front/mqtt/mqtt.h"
#include "tests/front_lab.h"

/* Subscribes to "$share/GROUP/t" with MQTT 5, and returns the reason code. */
static uint8_t
subscribe_to_group(struct conn *c, char group)
{
    uint8_t packet[] = "\x82\x10\0\1\0\0\x0a$share/?/t\1", first;
    packet[14]       = (uint8_t)group;
    lab_send(c, (struct str){packet, sizeof packet - 1});
    struct str suback = lab_next(c, &first);
    assert_int_equal(first, 0x90);
    return suback.p[suback.n - 1];
}

/* Broken if shares that outlive their members could fill the broker's memory, or if the limit kept
 * a client from a share that exists. */
static void
a_share_beyond_the_limit_is_refused(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(2);
    struct map  *shares = &lab.broker[0]->mqtt->shares;
    struct conn *c      = lab_dial(lab.broker[0]);
    lab_send(c, STR("\x10\x0f\0\4MQTT\5\2\0\0\0\0\2me"));
    lab_next(c, &first);
    assert_int_equal(subscribe_to_group(c, 'a'), 1);
    lab_send(c, STR("\xa2\x0f\0\2\0\0\x0a$share/a/t"));
    lab_next(c, &first);
    assert_int_equal(first, 0xb0);
    assert_int_equal(shares->count, 1);

    shares->count = SUBSCRIBED_FILTERS_MAX; /* so many real shares would need too much memory */
    assert_int_equal(subscribe_to_group(c, 'b'), MQTT_QUOTA_EXCEEDED);
    assert_int_equal(subscribe_to_group(c, 'a'), 1);
    shares->count = 1;
    assert_int_equal(subscribe_to_group(c, 'b'), 1);
    lab_shut();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_share_beyond_the_limit_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
