#include "cli/data/mqtt_link.h"

#include "base/check.h"
#include "base/varint.h"
#include "io/clock.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    IN_BYTES_MAX = MQTT_PACKET_BYTES_MAX + (1 << 16),
    QUIET_MS     = 1000, /* wait for more retained messages after the PINGRESP */
    GOODBYE_MS   = 1000,
    LENGTH_BYTES = 4,
    FIRST_ID     = 1,
};

/* ---- packets ---- */

/* Finds the first packet in `in`.  Returns false if the packet is incomplete, or if its length is
 * malformed, which also sets *wrong. */
static bool
split_packet(struct str in, struct mqtt_link_packet *a, bool *wrong)
{
    uint64_t n     = 0;
    size_t   bytes = varint_get(str_cut(in, 1, 1 + LENGTH_BYTES), &n), at = 1 + bytes;
    *wrong = in.n > LENGTH_BYTES && bytes == 0;
    if (bytes == 0 || in.n - at < n)
        return false;
    size_t end = at + (size_t)n;
    *a         = (struct mqtt_link_packet){in.p[0], str_cut(in, at, end), str_cut(in, 0, end)};
    return true;
}

enum err
mqtt_link_next(struct mqtt_link *l, uint64_t ms, struct mqtt_link_packet *a)
{
    struct mono deadline = mono_after(mono_now(), ms);
    bool        wrong    = false;
    buf_consume(&l->in, l->taken);
    l->taken = 0;
    while (!split_packet(buf_str(&l->in), a, &wrong)) {
        enum err e = wrong ? ERR_PROTO : dial_move(&l->dial, &l->out, &l->in, false, deadline);
        if (e == ERR_OK)
            continue;
        if (e == ERR_STALE)
            snprintf(l->text, sizeof l->text, "the broker closed the connection");
        else
            snprintf(l->text, sizeof l->text, "%s",
                     wrong ? "that is no MQTT broker" : l->dial.text);
        return e;
    }
    l->taken = a->whole.n;
    return ERR_OK;
}

/* ---- a connection ---- */

static void
put_connect(struct mqtt_link *l, const struct credentials *login)
{
    enum { CLEAN = 0x02, PASSWORD = 0x40, USER = 0x80, KEEP_ALIVE_S = 0 };
    struct mqtt_writer w;
    char               id[32];
    const char        *user = login->user ? login->user : "";
    snprintf(id, sizeof id, "hearsay-import-%d", (int)getpid());
    mqtt_begin(&w, &l->out, l->version, MQTT_CONNECT, 0);
    mqtt_put_text(&w, STR("MQTT"));
    mqtt_put_u8(&w, l->version);
    mqtt_put_u8(&w, CLEAN | (login->password ? PASSWORD | USER : 0));
    mqtt_put_u16(&w, KEEP_ALIVE_S);
    mqtt_properties_begin(&w);
    mqtt_properties_end(&w);
    mqtt_put_text(&w, str_of(id));
    if (login->password) {
        mqtt_put_text(&w, str_of(user));
        mqtt_put_text(&w, str_of(login->password));
    }
    mqtt_end(&w);
}

/* Sends CONNECT and reads the CONNACK.  ERR_STALE means that the caller should try again with MQTT
 * 3.1.1. */
static enum err
shake_hands(struct mqtt_link *l, const struct credentials *login, uint64_t ms)
{
    struct mqtt_link_packet a;
    put_connect(l, login);
    enum err e = mqtt_link_next(l, ms, &a);
    if (e != ERR_OK)
        return e == ERR_STALE && l->version == MQTT_5 ? ERR_STALE : ERR_IO;
    if (a.first >> 4 != MQTT_CONNACK || a.body.n < 2) {
        snprintf(l->text, sizeof l->text, "that is no MQTT broker");
        return ERR_PROTO;
    }
    uint8_t reason = a.body.p[1];
    l->is_reached  = true;
    if (reason == 0)
        return ERR_OK;
    if (l->version == MQTT_5 && (reason == 1 || reason == MQTT_UNSUPPORTED_VERSION))
        return ERR_STALE;
    l->wants_login = reason == 4 || reason == 5 || reason == MQTT_BAD_LOGIN ||
                     reason == MQTT_NOT_AUTHORIZED; /* 4 and 5 are the codes of 3.1.1 */
    if (l->wants_login)
        snprintf(l->text, sizeof l->text, "%s",
                 login->password ? "wrong user name or password" : "a login is needed");
    else
        snprintf(l->text, sizeof l->text, "the broker refuses clients (%u%s%s)", reason,
                 reason < 0x80 ? "" : ": ", reason < 0x80 ? "" : mqtt_reason_text(reason));
    return ERR_IO;
}

static enum err
open_socket(struct mqtt_link *l, const struct broker_address *address, uint64_t ms)
{
    enum { MQTT_PORT = 1883 };
    uint16_t port = address->port > 0 ? address->port : address->scheme_port;
    enum err e    = dial_start(&l->dial, address->host, port > 0 ? port : MQTT_PORT, l->trust, ms);
    while (e == ERR_OK && !dial_is_open(&l->dial)) {
        e = dial_open(&l->dial, mono_after(mono_now(), ms));
        e = e == ERR_MORE ? ERR_OK : e;
    }
    if (e != ERR_OK)
        snprintf(l->text, sizeof l->text, "%s", l->dial.text);
    return e;
}

bool
mqtt_link_open(struct mqtt_link *l, const struct broker_address *address, const char *authority,
               const struct credentials *login, uint64_t ms)
{
    enum err e = ERR_OK;
    *l         = (struct mqtt_link){.version = MQTT_5};
    dial_init(&l->dial);
    buf_init(&l->in, IN_BYTES_MAX);
    buf_init(&l->out, 0);
    if (address->tls || authority) {
        struct buf problem;
        buf_init(&problem, sizeof l->text - 1);
        e = tls_trust_load(&l->trust, authority, &problem);
        snprintf(l->text, sizeof l->text, "%.*s", STR_ARG(buf_str(&problem)));
        buf_fini(&problem);
    }
    if (e == ERR_OK)
        e = open_socket(l, address, ms);
    if (e == ERR_OK)
        e = shake_hands(l, login, ms);
    if (e != ERR_STALE)
        return e == ERR_OK;
    dial_close(&l->dial);
    dial_init(&l->dial);
    buf_reset(&l->in);
    buf_reset(&l->out);
    l->taken   = 0;
    l->version = MQTT_3_1_1;
    return open_socket(l, address, ms) == ERR_OK && shake_hands(l, login, ms) == ERR_OK;
}

void
mqtt_link_close(struct mqtt_link *l)
{
    if (l->is_reached && l->out.n == 0) {
        struct mqtt_writer w;
        mqtt_begin(&w, &l->out, l->version, MQTT_DISCONNECT, 0);
        mqtt_end(&w);
        /* Closing a socket with unread input resets the connection, and the broker may then miss
         * the DISCONNECT.  So read on until the broker closes. */
        struct mono deadline = mono_after(mono_now(), GOODBYE_MS);
        do
            buf_reset(&l->in);
        while (dial_move(&l->dial, &l->out, &l->in, false, deadline) == ERR_OK &&
               !mono_reached(mono_now(), deadline));
    }
    dial_close(&l->dial);
    tls_trust_free(l->trust);
    buf_fini(&l->in);
    buf_fini(&l->out);
}

/* ---- retained messages ---- */

static void
put_subscribe(struct mqtt_link *l, const char *const *filter, unsigned count)
{
    struct mqtt_writer w;
    mqtt_begin(&w, &l->out, l->version, MQTT_SUBSCRIBE, 2);
    mqtt_put_u16(&w, FIRST_ID);
    mqtt_properties_begin(&w);
    mqtt_properties_end(&w);
    for (unsigned i = 0; i < count; i++) {
        mqtt_put_text(&w, str_of(filter[i]));
        mqtt_put_u8(&w, 0);
    }
    mqtt_end(&w);
    mqtt_begin(&w, &l->out, l->version, MQTT_PINGREQ, 0);
    mqtt_end(&w);
}

/* Checks that the broker accepted every filter.  A SUBACK ends with one reason code for each
 * filter, in the order of the SUBSCRIBE (MQTT-3.9.3-1). */
static bool
check_suback(struct mqtt_link *l, struct str suback, const char *const *filter, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        if (suback.n < 2 + count || suback.p[suback.n - count + i] >= 0x80) {
            snprintf(l->text, sizeof l->text, "the broker refuses to show '%s'", filter[i]);
            return false;
        }
    return true;
}

bool
mqtt_link_read_retained(struct mqtt_link *l, const char *const *filter, unsigned count, uint64_t ms,
                        struct buf *packets)
{
    enum { RETAIN = 1 };
    struct mqtt_link_packet a;
    struct mono             quiet        = mono_after(mono_now(), ms);
    bool                    has_pingresp = false;
    put_subscribe(l, filter, count);
    /* New messages may keep the connection busy, so only retained messages and the PINGRESP extend
     * the deadline. */
    for (struct mono now = mono_now(); !mono_reached(now, quiet); now = mono_now()) {
        enum err e = mqtt_link_next(l, quiet.ms - now.ms, &a);
        if (e == ERR_TIMEOUT)
            break;
        if (e != ERR_OK)
            return false;
        uint8_t type = a.first >> 4;
        if (type == MQTT_SUBACK && !check_suback(l, a.body, filter, count))
            return false;
        if (type == MQTT_PUBLISH && (a.first & RETAIN) && buf_add(packets, a.whole) != ERR_OK) {
            snprintf(l->text, sizeof l->text, "its retained messages take more than %zu MiB",
                     packets->limit >> 20);
            return false;
        }
        has_pingresp |= type == MQTT_PINGRESP;
        if (type == MQTT_PINGRESP || (type == MQTT_PUBLISH && (a.first & RETAIN)))
            quiet = mono_after(mono_now(), has_pingresp ? QUIET_MS : ms);
    }
    if (!has_pingresp)
        snprintf(l->text, sizeof l->text, "the broker does not answer");
    return has_pingresp;
}
