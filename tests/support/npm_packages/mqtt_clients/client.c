/* Paho for C as a command: test_mqtt_clients.py says what it is asked to do.
 * This is its older interface, whose programs connect again themselves: in Debian 12 the newer one
 * sends garbage after it lost a connection (paho.mqtt.c#1592). */
#include <MQTTClient.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static MQTTClient client;

/* Connects and, if there is a filter, subscribes, as often as it takes. */
static void
connect_again(const char *id, const char *filter)
{
    MQTTClient_connectOptions with = MQTTClient_connectOptions_initializer;
    MQTTClient_willOptions    will = MQTTClient_willOptions_initializer;

    will.topicName           = id;
    will.message             = "gone";
    will.qos                 = 1;
    with.will                = &will;
    with.cleansession        = 0;
    with.maxInflightMessages = 200;
    while (MQTTClient_connect(client, &with) != MQTTCLIENT_SUCCESS ||
           (filter && MQTTClient_subscribe(client, filter, 2) != MQTTCLIENT_SUCCESS))
        usleep(100000);
}

static int
print(void *context, char *topic, int topic_bytes, MQTTClient_message *m)
{
    (void)context;
    (void)topic_bytes;
    printf("%s %.*s %d %d\n", topic, m->payloadlen, (char *)m->payload, m->qos, m->retained);
    fflush(stdout);
    MQTTClient_freeMessage(&m);
    MQTTClient_free(topic);
    return 1;
}

static int
has_unacknowledged(void)
{
    MQTTClient_deliveryToken *left = NULL;
    if (MQTTClient_getPendingDeliveryTokens(client, &left) != MQTTCLIENT_SUCCESS || !left)
        return 0;
    MQTTClient_free(left);
    return 1;
}

int
main(int argc, char **argv)
{
    if (argc != 5 && argc != 8)
        return 2;
    const char *id = argv[3], *topic = argv[4],
               *filter = strcmp(argv[1], "sub") == 0 ? topic : NULL;
    MQTTClient_create(&client, argv[2], id, MQTTCLIENT_PERSISTENCE_NONE, NULL);
    MQTTClient_setCallbacks(client, NULL, NULL, print, NULL);
    connect_again(id, filter);
    for (int i = 0; !filter && i < (int)strtol(argv[7], NULL, 10); i++) {
        char body[16];
        int  bytes = snprintf(body, sizeof body, "%d", i), code;
        while (
            (code = MQTTClient_publish(client, topic, bytes, body, (int)strtol(argv[5], NULL, 10),
                                       (int)strtol(argv[6], NULL, 10), NULL)) != MQTTCLIENT_SUCCESS)
            if (code == MQTTCLIENT_MAX_MESSAGES_INFLIGHT)
                usleep(1000);
            else
                connect_again(id, NULL);
    }
    while (filter || has_unacknowledged()) {
        if (!MQTTClient_isConnected(client))
            connect_again(id, filter);
        usleep(10000);
    }
    return MQTTClient_disconnect(client, 1000) != MQTTCLIENT_SUCCESS;
}
