/* uptime.h - the recent times in which a broker of the cluster has run.
 *
 * After a power cut of three hours, every device has been silent for three hours, and none is to
 * blame.  But if silence counted anew at each start, a broker that restarts every night would never
 * notice two silent days.  So an alarm's record lists the times in which its brokers ran with their
 * hearing whole (hearing.h), and only the silence within them counts.  A time that is missing from
 * the list merely delays an alarm. */
#ifndef SERVER_AUTOMATION_UPTIME_H
#define SERVER_AUTOMATION_UPTIME_H

#include "base/buf.h"
#include "base/span.h"

enum { UPTIME_SPANS_MAX = 32 };

/* The spans are in the order of time, and do not overlap.  A zeroed struct has none. */
struct uptime {
    uint32_t    count;
    struct span span[UPTIME_SPANS_MAX];
};

/* Adds a span that ends now.  If the list is full, its shortest span is dropped. */
void uptime_add(struct uptime *u, struct span latest);
/* Returns how much is left, at a start, of a silence that began at `from_ms` and may last for
 * `length_ms`. */
uint64_t uptime_left_ms(const struct uptime *u, int64_t from_ms, uint64_t length_ms);

/* These use lines "up FROM UNTIL".  The first ignores all other lines. */
void uptime_read(struct uptime *u, struct str lines);
void uptime_write(const struct uptime *u, struct buf *lines);

#endif
