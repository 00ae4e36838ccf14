/* sweep.h - one scan of the log for many sessions that lag.
 *
 * When a network fault ends, thousands of clients return at once.  Each has a few messages in a
 * long log, and would scan all of it.  A sweep scans the log once, finds in the trie of filters who
 * wants each message, and gives each session a page, as if the disk had been read for it alone.
 *
 *   IDLE    nobody lags, or everybody is served alone
 *   SCANS   some thousand messages a turn, from memory
 *   READS   a page of the log is on its way from the disk
 *   ENDS    each session gets what was found for it; some hundred a turn
 *
 * A session joins when it has scanned SWEEP_MISSED messages in vain and has many more ahead, or
 * when SWEEP_READERS want to read from disk.  One whose page is full leaves early.  Sessions that
 * want more than one in SWEEP_SPARSE messages read alone.
 *
 * While clients keep arriving, one sweep would follow another and take all of the processor.  So
 * after one that reached the end of the log, the next waits for twice as long as that one took.
 *
 * A sweep ends at whatever is no message, such as a gap: there, each session goes on alone. */
#ifndef CORE_DELIVERY_SWEEP_H
#define CORE_DELIVERY_SWEEP_H

#include "base/list.h"
#include "core/log/journal.h"
#include "core/types/types.h"
#include "core/types/types_store.h"

struct session;
struct sessions;

enum {
    SWEEP_MISSED      = 128,
    SWEEP_LEFT        = 512,    /* fewer are scanned alone */
    SWEEP_NEAR        = 100000, /* sessions further apart do not wait for each other */
    SWEEP_READERS     = 8,
    SWEEP_SPARSE      = 16,
    SWEEP_REST_MS_MAX = 300,
};

/* Of its page. */
#define SWEEP_READER (UINT64_C(1) << 62)

enum sweep_state { SWEEP_IDLE, SWEEP_SCANNING, SWEEP_READING, SWEEP_ENDING };

struct sweep {
    enum sweep_state state;
    struct list      waiting; /* session.wants_disk: they join the next sweep */
    struct list      members; /* catches */
    uint64_t         lsn;     /* next to scan */
    struct vector    scanned;
    uint64_t         stamp; /* highest lamport scanned */
    size_t           bytes; /* of all that was found */
    struct mono      began, rest_ends;
};

/* What was found for a session. */
struct sweep_member;

void sweep_init(struct sweep *w);
void sweep_fini(struct sweep *w);
/* Has the session scanned much in vain, with much ahead?  Then it joins, and waits. */
bool sweep_join(struct sessions *all, struct session *s, const struct journal *j);
/* The session is closed. */
void sweep_leave(struct sessions *all, struct session *s);
/* Each turn, before sessions read alone. */
void sweep_gather_readers(struct sessions *all);
/* After this page, does its session rather read alone? */
bool sweep_is_page_dense(const struct page *p);
/* Each turn.  True: *read is to be carried out for SWEEP_READER. */
bool sweep_turn(struct sessions *all, const struct journal *j, struct mono now, struct read *read);
/* Its page came, which is taken over.  NULL: it cannot be used. */
void sweep_on_page(struct sessions *all, struct page *page);
/* When there is work for a turn. */
struct mono sweep_deadline(const struct sweep *w);

#endif
