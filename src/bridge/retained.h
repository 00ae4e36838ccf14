/* retained.h - makes the retained messages of both sides of a bridge agree.
 *
 * A door opens while the link is down, and the far side queues no QoS 0.  Or the far side returns
 * with an empty disk.  Passing on new messages repairs neither, so each connection begins with
 * these phases:
 *
 *     LOADING    The bridge reads this broker's retained messages into its table (crossings.h).
 *     DRAINING   The far side sends the messages that it has queued in the session.
 *     OFFERING   The bridge has subscribed again, so the far side *offers* its retained messages.
 *     SETTLED    If a resend is due, the bridge sends *copies* of this broker's retained messages.
 *
 * In.  An offer is stored only if its body differs from the one that has crossed last.  MQTT does
 * not mark offers, and a sensor may well repeat its value.  So only a topic's first retained
 * message during OFFERING counts as one, or one for each of its filters.  That phase waits until
 * the queue has drained.
 *
 * Out.  A resend is due if the far side has no session, if another broker may have run the bridge
 * at the same time, or if the reader of the log has missed a retained message.  A message that has
 * lost against one that crossed earlier goes without its flag.  Its topic is then *owed*: a copy of
 * the winner follows.  So is the topic of a message from before the connection, if the far side may
 * drop that message as a repeat.
 *
 * Both ways.  A change in the backlog wins, so an incoming message of its topic is stored without
 * the flag.  Otherwise the far side wins, and gets a copy only if it has offered nothing.  If two
 * changes pass each other on the link, the topic is *contested*, and a new round of offers shows
 * which change the far side has kept.
 *
 * retained.c has the phases and reads this broker's messages.  retained_rules.c judges single
 * messages. */
#ifndef SERVER_BRIDGE_RETAINED_H
#define SERVER_BRIDGE_RETAINED_H

#include "bridge/crossings.h"
#include "bridge/inherited.h"

struct bridge;
struct item;
struct page;

enum retained_phase { RETAINED_LOADING, RETAINED_DRAINING, RETAINED_OFFERING, RETAINED_SETTLED };

/* A walk through this broker's retained messages, rule by rule. */
struct retained_scan {
    uint32_t   rule; /* counts the `out` rules, and then the `in` rules */
    struct buf from;
};

enum retained_request { REQUEST_NONE, REQUEST_LOAD, REQUEST_COPIES, REQUEST_OWED };

struct retained_sync {
    struct crossings    table;
    enum retained_phase phase;
    struct mono         entered_at;
    struct mono         active_at; /* of the last sign that the phase is not over */
    uint64_t            last_ping; /* the PINGREQ whose answer ends OFFERING, or 0 */
    /* A round begins with each connection, and with each request for offers. */
    uint32_t    round, first_round;
    bool        is_loaded, has_contest;
    bool        has_rival;   /* until the table is loaded again */
    bool        awaits_peer; /* the resend for a rival waits until the broker has caught up */
    struct mono contest_at;  /* the earliest time for the round that settles a contest */
    /* A rival's records may arrive before its messages.  These are the heads that were announced
     * then, until this broker has them. */
    struct vector announced;
    /* A message up to this Lamport time may be a repeat, or have lost against one without a row. */
    uint64_t doubtful_stamp;
    size_t   rows_max; /* beyond this, the table is pruned and loaded again */

    struct retained_scan  load, copies;
    struct buf            owed;      /* topics of this broker, each on a line */
    struct buf            contested; /* likewise, for those that the far side may have cleared */
    enum retained_request request;   /* the page that is being read */
    uint64_t              request_number;

    struct inherited_offers inherited;

    bool        is_unsaved;
    struct mono save_at;
};

/* ---- retained.c ---- */

void retained_open(struct bridge *b);
void retained_close(struct bridge *b);
void retained_on_connected(struct bridge *b, bool has_session);
/* Call this when another broker may have run the bridge, too. */
void retained_on_rival(struct bridge *b);
/* Begins the phases again, with a new scan. */
void retained_reload(struct bridge *b);
/* Makes a resend due, unless the options or the far side rule it out. */
void retained_request_resend(struct bridge *b);
/* Moves on to the next phase or page. */
void retained_work(struct bridge *b);
void retained_tick(struct bridge *b);
void retained_save_table(struct bridge *b);
/* Takes the answer to a request, or NULL if that has failed. */
void retained_on_page(struct bridge *b, uint64_t ref, const struct page *page, struct str next);
/* Returns false while incoming retained messages have to wait for the table. */
bool retained_takes_incoming(struct bridge *b);
/* Returns true until all copies are in the backlog.  The reader of the log waits for that. */
bool retained_has_copies_left(const struct bridge *b);

/* ---- retained_rules.c ---- */

enum retained_verdict {
    RETAINED_STORE,
    RETAINED_STORE_AGAIN, /* with the flag, even if this broker has had the message */
    RETAINED_STORE_PLAIN, /* without the flag */
    RETAINED_DROP,
};

/* Would an incoming retained message count as an offer now?  `row` may be NULL. */
bool retained_is_offer(const struct bridge *b, const struct crossing *row);
/* These two take an incoming message with the retain flag and its topic at the far side.  The
 * first changes nothing.  Call the second when the verdict has been carried out.  `has_returned`
 * says that the message has been in this cluster before, and `is_repeat` that the log has refused
 * it for its key. */
enum retained_verdict retained_judge_incoming(const struct bridge *b, struct str topic,
                                              struct str body, bool has_returned);
void retained_on_incoming(struct bridge *b, struct str topic, struct str local_topic,
                          struct str body, bool has_returned, enum retained_verdict verdict,
                          bool is_repeat);
/* Clears the contested topics for which the far side has offered nothing. */
void retained_on_offers_ended(struct bridge *b);
/* Forgets the incoming bodies, one of which could not be stored. */
void retained_on_store_failed(struct bridge *b);

/* The reader of the log has met a retained message that the bridge had brought in. */
void retained_on_brought(struct bridge *b, const struct entry *e);
/* The following take an item with the retain flag. */
void retained_on_read(struct bridge *b, struct item *item);
/* Sets item->fate before the first attempt.  The table must be loaded. */
void retained_judge_outgoing(struct bridge *b, struct item *item);
/* The item is done or dead. */
void retained_on_finished(struct bridge *b, const struct item *item, bool is_accepted);
/* Has a copy of the topic's retained message sent, whatever the far side is believed to have. */
void retained_owe(struct bridge *b, struct str local_topic);

/* For retained.c: these take this broker's retained messages. */
void retained_load_outgoing(struct bridge *b, const struct entry *e);
void retained_load_incoming(struct bridge *b, const struct entry *e, uint32_t rule);
void retained_copy(struct bridge *b, const struct entry *e);
/* `e` is NULL if the topic has no retained message. */
void retained_pay(struct bridge *b, struct str local_topic, const struct entry *e);
/* Returns true if the row has to stay when the table is pruned.  `ctx` is the bridge. */
bool retained_needs_row(const struct crossing *row, const void *ctx);

#endif
