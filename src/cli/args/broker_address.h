/* broker_address.h - parses the address of a broker in the forms that people type.
 *
 * Examples are localhost:3001, [::1], https://broker.example and mqtt://broker.example.  A URL's
 * scheme decides only whether to use TLS and which port is the default.  It does not select the
 * protocol, because a Hearsay broker speaks all protocols on each port. */
#ifndef CLI_ARGS_BROKER_ADDRESS_H
#define CLI_ARGS_BROKER_ADDRESS_H

#include "base/str.h"

struct broker_address {
    bool tls; /* the scheme was https, mqtts or wss */
    /* A name or an IP address, without brackets. */
    char     host[256];
    uint16_t port;        /* 0 if the text has no port */
    uint16_t scheme_port; /* default port: 1883 for mqtt://, 8883 for mqtts://, otherwise 0 */
};

/* Parses `s` into *address.  Returns NULL on success, or else a static text that tells the user
 * what is wrong; *address must not be used then.
 *
 * The host is required, and the scheme and port are optional.  The schemes are http, https, mqtt,
 * mqtts, ws and wss.  A URL may end with "/" or "/#...", but must have no other path and no
 * login. */
const char *broker_address_parse(struct str s, struct broker_address *address);

enum { BROKER_ADDRESS_TEXT_BYTES = 300 };
/* Writes the address into `text` in the form that hearsay_open() accepts, and returns `text`.  The
 * form is host:port, preceded by https:// for TLS.  The port is `port`, or `scheme_port` if `port`
 * is 0.  If both are 0, the text has no port, and libhearsay uses 3000. */
const char *broker_address_text(const struct broker_address *address,
                                char                         text[BROKER_ADDRESS_TEXT_BYTES]);

#endif
