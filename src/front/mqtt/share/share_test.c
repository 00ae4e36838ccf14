/* Tests the limit on the number of shares, which no scenario can afford to reach. */
#include "front/mqtt/share/share_private.h"
#include "tests/unit.h"

#include "base/hash.h"
#include "front/mqtt/mqtt.h"

/* Broken if shares that outlive their members could fill the broker's memory, or if the limit kept
 * a client from a share that exists. */
static void
a_share_beyond_the_limit_is_refused(void **state)
{
    (void)state;
    static struct mqtt_server mqtt;
    struct mqtt_share         existing = {.name = STR("$share/a/t")};
    map_init(&mqtt.shares);
    map_add(&mqtt.shares, hash64(existing.name), &existing);
    mqtt.shares.count = SUBSCRIBED_FILTERS_MAX; /* so many real shares would need too much memory */
    assert_null(share_find_or_make(&mqtt, STR("$share/b/t")));
    assert_ptr_equal(share_find_or_make(&mqtt, existing.name), &existing);
    map_fini(&mqtt.shares);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_share_beyond_the_limit_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
