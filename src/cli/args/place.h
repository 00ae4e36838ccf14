/* place.h - a broker as people type it: localhost:3001, [::1], https://broker.example,
 * mqtt://broker.example. */
#ifndef CLI_ARGS_PLACE_H
#define CLI_ARGS_PLACE_H

#include "base/str.h"

struct cli_place {
    bool     tls; /* https://... */
    char     host[256];
    uint16_t port;       /* 0: it names none */
    uint16_t usual_port; /* then: that of the URL's scheme; 0: the one of --port */
};

/* NULL, or what is wrong with it. */
const char *place_read(struct str s, struct cli_place *place);

enum { PLACE_TEXT_BYTES = 300 };
/* As libhearsay takes it, for which no port is 3000.  Returns `text`. */
const char *place_text(const struct cli_place *place, char text[PLACE_TEXT_BYTES]);

#endif
