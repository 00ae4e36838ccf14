/* contact.h - tells whether this broker can have missed something that another one has done. */
#ifndef FRONT_MQTT_CLUSTER_CONTACT_H
#define FRONT_MQTT_CLUSTER_CONTACT_H

#include "front/mqtt/mqtt.h"

enum cluster_contact mqtt_cluster_contact(struct server *server);

#endif
