/* inherited.h - completes the table of a bridge that release 0.2.0 has run.
 *
 * That release kept no table of crossings (crossings.h).  An offer without a row may then be a
 * command that came in long ago, and was cleared or deleted here.  Storing it would carry it out
 * again.  So the position lists the filters of that release as *inherited*, until one round of
 * offers has completed the table.  In that round, such an offer waits while the bridge searches the
 * topic's history for the message that it has brought in last:
 *
 *     the search finds                               the offer is
 *     a message with the same body                   old: it only gets its row
 *     a retained message with another body           new
 *     no sign that the topic has ever been here      new
 *     nothing, because messages have been removed    old if the far side has kept the session
 *
 * In the last case, a new message would have come from the session's queue, unless it had QoS 0. */
#ifndef SERVER_BRIDGE_INHERITED_H
#define SERVER_BRIDGE_INHERITED_H

#include "base/err.h"
#include "core/types/types.h"

struct bridge;

/* The search reads the topic's newest message, which outlasts the log, and then the log. */
enum search_state {
    SEARCH_NONE,
    SEARCH_WAITING, /* for one of these reads */
    SEARCH_NEEDS_LOG,
    SEARCH_FOUND_SAME,
    SEARCH_FOUND_OTHER,
    SEARCH_FOUND_NO_TOPIC,
    SEARCH_FOUND_NOTHING,
};

/* Each connection begins with a new struct.  Input waits during a search, so there is only one. */
struct inherited_offers {
    bool              has_session;
    enum search_state state;
    uint64_t          topic, body;    /* the hashes of the offer */
    uint32_t          doubtful_count; /* offers that count as old without proof */
};

/* Call this before retained_judge_incoming().  It gives an old offer its row.  If it returns false,
 * call it with the same message when the server resumes the connection. */
bool inherited_prepare_row(struct bridge *b, struct str topic, struct str local_topic,
                           struct str body);
/* Takes the answer of server_latest(). */
void inherited_on_latest(struct bridge *b, enum err err, const struct entry *newest);
void inherited_on_offers_ended(struct bridge *b);

#endif
