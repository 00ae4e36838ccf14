/* Tests the ownership of sessions (owner.h) in situations that are hard to produce with real
 * brokers. */
#include "front/mqtt/mqtt.h"
#include "tests/front_lab.h"

#include "base/hash.h"

/* A CONNECT of MQTT 3.1.1 for a persistent session. */
#define CONNECT_ME STR("\x10\x0e\0\4MQTT\4\0\0\0\0\2me")
#define RESUMED STR("\1\0")
#define NEW STR("\0\0")
#define REFUSED STR("\0\5")

static struct conn *
connect_as(struct server *s, const char *user)
{
    struct conn *c = lab_dial(s);
    c->user        = user;
    lab_send(c, CONNECT_ME);
    return c;
}

static void
assert_connack(struct conn *c, struct str expected)
{
    uint8_t first;
    lab_turn(c->server);
    assert_true(str_eq(lab_next(c, &first), expected));
    assert_int_equal(first, 0x20);
}

/* Broken if a broker that cannot look up a user gives that user's sessions to anybody. */
static void
an_unreadable_owner_is_not_a_removed_one(void **state)
{
    (void)state;
    lab_open(1);
    lab_close(connect_as(lab.broker[0], "lamp"));
    lab.user_status = USER_STATUS_UNKNOWN;
    assert_connack(connect_as(lab.broker[0], "other"), REFUSED);
    lab.user_status = USER_STATUS_REMOVED;
    assert_connack(connect_as(lab.broker[0], "other"), NEW);
    lab_shut();
}

/* Makes the other brokers answer the takeover with this handover. */
static void
answer_take(struct conn *c, const struct handover *what)
{
    struct handover *copy = handover_copy(what);
    mqtt_taken(c, ERR_OK, &(struct taken){.stamp = 9, .session = copy});
    blob_drop(copy);
}

/* Broken if the copy that a third broker keeps of a session went to another user. */
static void
a_copy_of_a_session_is_for_its_owner_alone(void **state)
{
    struct handover_reply left = {0};
    (void)state;
    lab_open(3);
    lab.user_status = USER_STATUS_ORDINARY;
    connect_as(lab.broker[0], "lamp");
    struct mqtt_session *s = mqtt_session_find(lab.broker[0]->mqtt, STR("me"));
    mqtt_set_awaiting_pubrel(s, 300, true);
    flight_add(&s->flights, 1, true);
    subscriptions_add(&s->resend_filters, STR("t"));
    s->has_record = false; /* so the copy alone names the owner */
    mqtt_session_pack(lab.broker[0]->mqtt, s, &left);
    left.what.kind = HANDOVER_LENT;
    assert_true(str_eq(mqtt_handover_owner(&left.what), STR("lamp")));
    lab.asks           = true;
    struct conn *other = connect_as(lab.broker[1], "other");
    struct conn *lamp  = connect_as(lab.broker[2], "lamp");
    answer_take(other, &left.what);
    answer_take(lamp, &left.what);
    assert_connack(other, NEW);
    assert_connack(lamp, RESUMED);
    lab_shut();
}

/* Broken if a user who took the client id on the other side of a network cut could disconnect the
 * owner when the cut heals, or keep it from its session afterwards. */
static void
a_cut_costs_the_owner_nothing(void **state)
{
    struct handover_reply left;
    (void)state;
    lab_open(2);
    lab.user_status                     = USER_STATUS_ORDINARY;
    struct conn                  *lamp  = connect_as(lab.broker[0], "lamp");
    struct conn                  *other = connect_as(lab.broker[1], "other");
    const struct handover_request late  = {.key     = hash64(STR("me")),
                                           .stamp   = UINT64_MAX,
                                           .is_late = true,
                                           .user    = mqtt_caller_of(other)};
    assert_int_equal(mqtt_server_hand_over(lab.broker[0]->mqtt, &late, &left), ERR_OK);
    assert_int_equal(left.what.kind, HANDOVER_DENIED);
    assert_false(lamp->is_over);
    lab_close(lamp);
    lab.asks = true;
    lamp     = connect_as(lab.broker[0], "lamp");
    answer_take(lamp, &(struct handover){.kind = HANDOVER_DENIED, .body = STR("other")});
    assert_connack(lamp, RESUMED);
    lab_shut();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unreadable_owner_is_not_a_removed_one),
        cmocka_unit_test(a_copy_of_a_session_is_for_its_owner_alone),
        cmocka_unit_test(a_cut_costs_the_owner_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
