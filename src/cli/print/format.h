/* format.h - prints a message according to --format, which uses the letters of mosquitto_sub -F.
 *
 * A format is literal text with the sequences below.  For example, "%t %p\n" prints the topic, a
 * space, the body and a newline.
 *
 *   %t      topic
 *   %p      body
 *   %x %X   body in hex, in lower or upper case
 *   %l      length of the body in bytes
 *   %m      message id
 *   %C      Content-Type, or nothing if there is none
 *   %r      1 for a retained message from before the subscription, otherwise 0
 *   %q      QoS, which is always 0, as in mosquitto_sub without -q
 *   %I      time of the message (RFC 3339, UTC)
 *   %U      the same time in seconds since 1970
 *   %j      the whole message as JSON
 *   %%      a percent sign
 *   \n \t \r \0 \e \a \v \\   as in C; \e is the escape character
 *
 * test_manual.py reads this table, and checks that the manual names each letter. */
#ifndef CLI_PRINT_FORMAT_H
#define CLI_PRINT_FORMAT_H

#include "base/buf.h"
#include "hearsay.h"

/* A summary of the sequences, for error messages. */
#define FORMAT_LETTERS                                                                             \
    "%t topic, %p body, %x body in hex, %l its length, %m id, %C type, %I and %U time, "           \
    "%r 1 if it was retained, %q QoS (0), %j JSON, %%, \\n, \\t, \\0 and \\\\"

/* Facts that affect the output but are not part of the message. */
struct format_context {
    /* The output is a terminal, so control characters in the message are replaced (plain.h).  Those
     * that the format itself asks for, such as \e, are kept. */
    bool plain;
    bool retained; /* the message is a retained one from before the subscription */
};

/* Returns a pointer to the first invalid sequence in `format`, such as "%y", "\q" or a final "%".
 * Returns NULL if the format is valid. */
const char *format_find_invalid(const char *format);
/* Appends the message `m` to `out` according to `format`, which must have passed
 * format_find_invalid().  It adds no newline of its own.  `out` should have no limit, because the
 * program aborts if the text does not fit. */
void format_add(struct buf *out, const char *format, const struct hearsay_message *m,
                struct format_context context);
/* Returns true if the valid format ends with a newline or any backslash sequence, such as \n or \0.
 * Such a format separates the messages itself, so the caller should add no newline. */
bool format_has_terminator(const char *format);

#endif
