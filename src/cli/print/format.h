/* format.h - what is printed of a message: the letters of mosquitto_sub's -F.
 *
 *   %t topic    %p body    %x %X body in hex    %l its length    %m id    %C Content-Type
 *   %r 1: a retained message from before, 0: a new one    %q QoS: 0, as without -q
 *   %I time (RFC 3339, UTC)    %U time in seconds since 1970    %j the whole message as JSON    %%
 *   \n \t \r \0 \e \a \v \\ */
#ifndef CLI_PRINT_FORMAT_H
#define CLI_PRINT_FORMAT_H

#include "base/buf.h"
#include "hearsay.h"

#define FORMAT_LETTERS                                                                             \
    "%t topic, %p body, %x body in hex, %l its length, %m id, %C type, %I and %U time, "           \
    "%r 1 if it was retained, %q QoS (0), %j JSON, %%, \\n, \\t, \\0 and \\\\"

/* Where a message goes, and where it is from. */
struct format_context {
    bool plain;    /* what strangers wrote goes to a terminal */
    bool retained; /* it was published before the subscription */
};

/* NULL, or what in it stands for nothing: "%y", "\q", "%". */
const char *format_find_invalid(const char *format);
void        format_add(struct buf *out, const char *format, const struct hearsay_message *m,
                       struct format_context context);
/* Does it say itself how a message ends, with \n, \0 or another one? */
bool format_has_terminator(const char *format);

#endif
