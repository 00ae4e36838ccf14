/* timing.h - the times that several modules of the MQTT server have in common.  A time that only
 * one module uses is in that module. */
#ifndef FRONT_MQTT_TIMING_H
#define FRONT_MQTT_TIMING_H

enum {
    /* The next try after the log was busy, or a socket had no room. */
    MQTT_RETRY_MS = 20,
    /* The next try after the disk has refused a write. */
    MQTT_DISK_RETRY_MS = 1000,
    /* Work in the background runs in slices that are this far apart, so that clients get turns. */
    MQTT_PACE_MS = 10,
    /* The longest time for which a client waits for a peer that seems to be there. */
    MQTT_PEER_WAIT_MS = 1000,
    /* After its broker has vanished or restarted, a client has this long to connect again before
     * its will is due. */
    MQTT_RETURN_MS = 10000,
    /* The least time between two warnings about the same trouble. */
    MQTT_WARN_EVERY_MS = 60000,
};

#endif
