/* broker_address.h - a broker as people type it: localhost:3001, [::1], https://broker.example,
 * mqtt://broker.example. */
#ifndef CLI_ARGS_BROKER_ADDRESS_H
#define CLI_ARGS_BROKER_ADDRESS_H

#include "base/str.h"

struct broker_address {
    bool     tls; /* https://... */
    char     host[256];
    uint16_t port;        /* 0: it names none */
    uint16_t scheme_port; /* then: that of the URL's scheme; 0: the one of --port */
};

/* NULL, or what is wrong with it. */
const char *broker_address_parse(struct str s, struct broker_address *address);

enum { BROKER_ADDRESS_TEXT_BYTES = 300 };
/* As libhearsay takes it, for which no port is 3000.  Returns `text`. */
const char *broker_address_text(const struct broker_address *address,
                                char                         text[BROKER_ADDRESS_TEXT_BYTES]);

#endif
