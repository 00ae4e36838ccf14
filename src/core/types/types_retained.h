/* types_retained.h - retained messages in the sense of MQTT.  They are unrelated to `struct
 * retained`, which describes a step of retention.
 *
 * A new subscriber may ask for the retained message of each topic that it subscribes to.  That is
 * the newest message of the topic with the header line RETAIN_HEADER (MQTT-3.3.1-5).  The embedded
 * engine compares messages by Lamport time, then by stream and seq; the engine `jetstream` takes
 * the one that NATS stored last.  If that message has an empty body, the topic has no retained
 * message (MQTT-3.3.1-6).  No client can write the header line itself, and releases that do not
 * know the line pass it on unchanged.
 *
 * A log has its messages in the order of their arrival, so after a partition the last one need not
 * say what the topic's value is.  The store compares each retained message with the value that it
 * meets, and records a *ruling*, which never changes:
 *
 *     OUTRANKED   it loses against a message that this broker has got earlier
 *     CLEARS      it wins, but has expired on its way here, and so removes a value
 *     REPEATS     it is a second copy of the value (core/unstored_copies.h)
 *
 * A reader that ignores outranked messages, and gets a clearing for the second kind, ends with the
 * broker's value.  A reader may also have got the winner at another broker, and skip it here.  For
 * that reader alone, a message is outranked as well if its cursor covers the topic's winner. */
#ifndef CORE_TYPES_TYPES_RETAINED_H
#define CORE_TYPES_TYPES_RETAINED_H

#include "base/buf.h"
#include "base/str.h"

#define RETAIN_HEADER "retain: 1\n"
/* Stands for the headers of a retained message that has been erased. */
#define ERASED_RETAINED_HEADERS RETAIN_HEADER "meta-message-expiry: 0\n"
/* Marks a message that has bypassed a full disk, and its later copy if it is retained; see
 * core/unstored.h. */
#define BYPASS_HEADER "bypass: 1\n"
/* Marks such a copy if a newer message of its topic has bypassed the disk, too, and was not
 * retained.  The copy is then not the newest reading, although the log may have no newer one. */
#define OUTDATED_HEADER "outdated: 1\n"

/* Returns true if one of the lines in `headers` begins with `line`.  `headers` are the stored lines
 * of a message, each of which ends with a newline, and may be empty. */
static inline bool
headers_have_line(struct str headers, struct str line)
{
    while (headers.n >= line.n) {
        if (str_starts(headers, line))
            return true;
        headers = str_cut(headers, str_index(headers, '\n') + 1, headers.n);
    }
    return false;
}

static inline bool
headers_have_retain(struct str headers)
{
    return headers_have_line(headers, STR(RETAIN_HEADER));
}

static inline bool
headers_have_qos_0(struct str headers)
{
    return headers_have_line(headers, STR("mqtt: 0")); /* see front/mqtt/headers.h */
}

/* To find retained messages, the store walks through their topic names in sorted order.  A callback
 * answers for each name with one of these values, which lets the store skip names that cannot
 * match. */
enum names_next {
    NAMES_WANTED, /* this name's message is wanted; continue with the next name */
    NAMES_FROM,   /* skip this name, and continue at the first name at or after *from */
    NAMES_END,    /* neither this name nor any later one is wanted */
};
/* The callback.  `ctx` is the pointer that was passed with it, and `name` is a topic, borrowed for
 * the call.  Names are sorted by their bytes.  `from` is an empty buffer without a limit.  To
 * return NAMES_FROM, the callback appends a text that sorts after `name`; otherwise it leaves the
 * buffer empty.  The store skips a wanted message that is damaged, and if the page is full, asks
 * about the name again for the next page.  The callback runs on the reader's thread, so it must not
 * use data that the event loop changes. */
typedef enum names_next names_want(const void *ctx, struct str name, struct buf *from);

#endif
