/* lost_records.h - finds out which records of work groups will never arrive in the log.
 *
 * The coordinator hands out no job until its log has every record that the other brokers have
 * applied (core/groups/groups.h).  But a broker can get a record from a comparison, ahead of its
 * log.  If the only log with that record is then lost or switched off, all groups would wait for
 * ever.  So a record counts as lost when it has been missing for LOST_RECORD_MS, and no linked
 * broker with a working disk has announced more of its stream than this broker has, or can still
 * accept. */
#ifndef SERVER_EMBEDDED_LOST_RECORDS_H
#define SERVER_EMBEDDED_LOST_RECORDS_H

#include "core/types/types.h"

struct broker;

/* This is longer than the interval at which brokers announce all their heads. */
enum { LOST_RECORD_MS = 6000 };

struct lost_records {
    struct vector missing;        /* the records that were asked for since `period_start` */
    struct vector missing_before; /* the same for the previous period */
    struct vector lost;
    struct mono   period_start;
};

void lost_records_init(struct lost_records *records);
void lost_records_fini(struct lost_records *records);
/* Notes that the caller waits for the record `m`, which is not in the log.  Returns true if the
 * record is lost.  A caller that keeps asking learns that after one or two LOST_RECORD_MS. */
bool lost_records_ask(struct lost_records *records, const struct broker *b, struct mark m,
                      struct mono now);

#endif
