/* mqtt_fuzz.c - any bytes as packets of an MQTT client: nothing is read behind their end, a part of
 * a packet is never taken for one, and what is accepted can be gone through.
 *
 * The first byte says which version the client speaks; 0: its CONNECT is still to come.  The
 * same bytes are also read as packets that a broker sends to a bridge. */
#include "base/check.h"
#include "base/utf8.h"
#include "codec/mqtt.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

enum { PACKET_MAX = 1 << 16 };

static void
check_properties(struct str all)
{
    struct mqtt_property p;
    while (all.n > 0) {
        CHECK(mqtt_property_next(&all, &p));
        CHECK(utf8_is_valid(p.name));
    }
}

static void
check_packet(const struct mqtt_packet *p, uint8_t version)
{
    check_properties(p->properties);
    if (p->type == MQTT_CONNECT) {
        check_properties(p->connect.will.properties);
        CHECK(utf8_is_valid(p->connect.client) && utf8_is_valid(p->connect.will.topic));
    } else if (p->type == MQTT_SUBSCRIBE || p->type == MQTT_UNSUBSCRIBE) {
        struct str         rest = p->filters;
        struct mqtt_filter f;
        CHECK(rest.n > 0 || version == MQTT_3_1); /* only 3.1 allows an empty list */
        while (rest.n > 0)
            CHECK(mqtt_filter_next(p, &rest, &f) && f.text.n > 0 && f.qos <= 2);
    } else if (p->type == MQTT_PUBLISH) {
        CHECK(utf8_is_valid(p->publish.topic));
        CHECK((p->publish.qos > 0) == (p->id > 0));
    }
}

/* In memory that ends where it ends. */
static enum err
get_part(struct str in, uint8_t version)
{
    uint8_t           *part = malloc(in.n + 1);
    struct mqtt_packet p;
    size_t             used;
    memcpy(part, in.p, in.n);
    enum err e = mqtt_get((struct str){part, in.n}, version, PACKET_MAX, &p, &used);
    free(part);
    return e;
}

static void
read_as_bridge(struct str in, uint8_t version)
{
    struct mqtt_packet p;
    size_t             used, ignored;
    for (; mqtt_get_from_broker(in, version, PACKET_MAX, &p, &used) == ERR_OK;
         in = str_cut(in, used, in.n)) {
        CHECK(used >= 2 && used <= in.n);
        check_packet(&p, version);
        CHECK(mqtt_get_from_broker(str_cut(in, 0, used - 1), version, PACKET_MAX, &p, &ignored) ==
              ERR_MORE);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    if (n < 2)
        return 0;
    const uint8_t version[] = {0, MQTT_3_1_1, MQTT_5, MQTT_3_1};
    uint8_t       is        = version[data[0] & 3];
    struct str    in        = {data + 1, n - 1};
    read_as_bridge(in, is == MQTT_5 ? MQTT_5 : MQTT_3_1_1);
    for (;;) {
        struct mqtt_packet p;
        size_t             used;
        if (mqtt_get(in, is, PACKET_MAX, &p, &used) != ERR_OK)
            return 0;
        CHECK(used > 0 && used <= in.n);
        check_packet(&p, is);
        CHECK(get_part(str_cut(in, 0, used - 1), is) == ERR_MORE);
        CHECK(get_part(str_cut(in, 0, used), is) == ERR_OK);
        if (p.type == MQTT_CONNECT)
            is = p.connect.version;
        in = str_cut(in, used, in.n);
    }
}
