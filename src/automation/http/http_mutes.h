/* http_mutes.h - the mutes of alarms in HTTP's answers. */
#ifndef FRONT_HTTP_HTTP_MUTES_H
#define FRONT_HTTP_HTTP_MUTES_H

#include "base/buf.h"

struct conn;

/* Appends the key "muted" with the mutes that the client may see, and returns their number. */
uint32_t http_mutes_render(struct conn *c, struct buf *out);

#endif
