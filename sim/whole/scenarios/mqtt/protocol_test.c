/* The packets of one connection take effect in their order, and wrong ones end the connection. */
#include "sim/whole/scenarios/kit.h"

/* While the disk is slow, a client would get the retained message that it has just removed. */
SCENARIO(subscribe_waits_for_an_earlier_publish)
{
    start_cluster(1);
    struct actor *door = connects(A, "client=door");
    publishes(door, "topic=door/set payload=open qos=1 retain");
    disk_set_slow(A, 300, 0);
    sends(door, "PUBLISH topic=door/set retain");
    sends(door, "SUBSCRIBE filter=door/set");
    receives(door, "SUBACK");
    receives_nothing(door, 2000);
}

/* A client would miss its own message because it unsubscribed afterwards. */
SCENARIO(unsubscribe_waits_for_an_earlier_publish)
{
    start_cluster(1);
    struct actor *c = connects(A, "client=c");
    subscribes(c, "filter=t");
    sends(c, "PUBLISH topic=t payload=last");
    sends(c, "UNSUBSCRIBE filter=t");
    receives(c, "PUBLISH payload=last");
    receives(c, "UNSUBACK");
}

/* PUBCOMP would confirm a message that is not stored yet. */
SCENARIO(pubrel_waits_for_its_publish)
{
    start_cluster(1);
    struct actor *c = connects(A, "client=c");
    sends(c, "PUBLISH topic=t payload=x qos=2 id=1");
    sends(c, "PUBREL id=1");
    receives(c, "PUBREC id=1");
    receives(c, "PUBCOMP id=1");
}

/* A client would take a broker with a slow disk for dead. */
SCENARIO(pingreq_does_not_wait_for_the_disk)
{
    start_cluster(1);
    struct actor *c = connects(A, "client=c");
    disk_set_slow(A, 3000, 0);
    sends(c, "PUBLISH topic=t payload=x qos=1");
    sends(c, "PINGREQ");
    receives(c, "PINGRESP");
    receives(c, "PUBACK");
}

/* An acknowledgement of the wrong kind would finish a message that the client has not taken. */
SCENARIO(a_wrong_acknowledgement_ends_the_connection)
{
    static const struct {
        int         qos;
        const char *answer;
    } wrong[] = {{1, "PUBREC"}, {1, "PUBCOMP"}, {2, "PUBACK"}, {2, "PUBCOMP"}};
    start_cluster(1);
    struct actor *writer = connects(A, "client=writer");
    for (int i = 0; i < 4; i++) {
        struct actor *reader = connects(A, "client=reader%d expiry=60", i);
        subscribes(reader, "filter=t%d qos=2", i);
        publishes(writer, "topic=t%d payload=x qos=%d", i, wrong[i].qos);
        uint16_t id = receives(reader, "PUBLISH qos=%d", wrong[i].qos);
        sends(reader, "%s", wrong[i].answer);
        receives(reader, "DISCONNECT reason=0x82");
        reconnects(reader, A, "present=1");
        receives(reader, "PUBLISH payload=x dup=1 id=%u", id);
    }
}

/* Old devices that work with Mosquitto would be cut off. */
SCENARIO(mqtt_3_1_is_as_lax_as_at_mosquitto)
{
    start_cluster(1);
    struct actor *old = connects(A, "client=old version=3 clean flags=%d", 0xE8);
    sends(old, "SUBSCRIBE filter=t dup");
    receives(old, "SUBACK");
    sends(old, "UNSUBSCRIBE filter=t dup");
    receives(old, "UNSUBACK");
    sends(old, "PUBLISH topic=t payload=x qos=2");
    receives(old, "PUBREC");
    sends(old, "PUBREL dup");
    receives(old, "PUBCOMP");

    struct actor *strict = connects(A, "client=strict version=4 clean");
    sends(strict, "SUBSCRIBE filter=t dup");
    is_disconnected(strict);
}

/* SUBACK and UNSUBACK grow with the number of filters, and would exceed the client's buffer. */
SCENARIO(no_answer_exceeds_the_maximum_packet_size)
{
    const char *filters = "filter=t";
    start_cluster(1);
    for (int i = 1; i < 11; i++)
        filters = text_of("%s filter=t%d", filters, i);
    struct actor *tiny = connects(A, "client=tiny expiry=60 maximum_packet_size=16");
    sends(tiny, "SUBSCRIBE %s", filters);
    receives(tiny, "SUBACK");
    sends(tiny, "SUBSCRIBE %s filter=u", filters);
    receives(tiny, "DISCONNECT reason=0x95");
    reconnects(tiny, A, "present=1");
    sends(tiny, "UNSUBSCRIBE %s filter=u", filters);
    receives(tiny, "DISCONNECT reason=0x95");
    is_disconnected(dials(A, "client=tinier maximum_packet_size=4 will_topic=$hearsay/x"));
}

SCENARIOS_MAIN
