/* status.c - says at the far side whether the bridge is connected, as Mosquitto's bridge does.
 *
 * The retained message of the option status-topic is "1" after CONNACK.  The will sets it to "0",
 * and so does an orderly end.  Messages wait for the acknowledgement of "1", so that a far side
 * that hangs up on the status does not seem to refuse them. */
#include "bridge/bridge.h"

/* After so many hang-ups, the status is tried without the retain flag. */
enum { HANG_UPS_WITH_FLAG = 2 };

bool
status_is_retained(const struct bridge *b)
{
    return limits_allow_retain(b) &&
           (b->limits.retain == SUPPORT_PROVEN || b->status.hang_up_count < HANG_UPS_WITH_FLAG);
}

void
status_publish(struct bridge *b, bool is_up)
{
    if (*b->settings->status_topic == '\0' || (!is_up && b->status.is_awaited))
        return;
    const struct mqtt_outgoing packet = {.qos     = b->dialer.far.qos > 0,
                                         .retain  = status_is_retained(b),
                                         .id      = ID_STATUS,
                                         .topic   = str_of(b->settings->status_topic),
                                         .payload = is_up ? STR("1") : STR("0")};
    mqtt_put_publish(bridge_out(b), b->dialer.version, &packet);
    b->status.is_awaited  = is_up && packet.qos > 0;
    b->sender.progress_at = server_now(b->server);
}

void
status_on_puback(struct bridge *b, uint8_t reason)
{
    if (!b->status.is_awaited)
        return;
    b->status.is_awaited = false;
    if (reason >= MQTT_UNSPECIFIED)
        bridge_complain(b, "%s refuses the status: %s (0x%02x); change the option status-topic",
                        bridge_far_name(b), mqtt_reason_text(reason), reason);
    else if (b->status.hang_up_count >= HANG_UPS_WITH_FLAG && !status_is_retained(b))
        bridge_complain(b, "%s took the status only without the retain flag; write retain = no",
                        bridge_far_name(b));
    else
        b->status.hang_up_count = 0;
}
