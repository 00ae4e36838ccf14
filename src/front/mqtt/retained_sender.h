/* retained_sender.h - the state of deliver/retained.c, which the image of a session needs too. */
#ifndef FRONT_MQTT_RETAINED_SENDER_H
#define FRONT_MQTT_RETAINED_SENDER_H

#include "front/mqtt/mqtt.h"

/* Progress in sending retained messages.  A session has one only while some are pending. */
struct retained_sender {
    struct mqtt_session *session;
    struct buf           filter; /* the filter being read, or empty */
    struct buf           from;   /* topic at which the next page begins */
    struct page         *page;   /* one reference; NULL until the page arrives */
    uint32_t             next;   /* index of the page's next entry */
    bool                 is_last, is_requested;
    uint8_t              repair_tries;
    uint64_t             serial; /* the request whose answer is awaited, or 0 */
    struct loop_timer    timer;
    struct vector        settled; /* these messages are skipped; see mqtt_retained_repeat() */
    /* The current pass over `filter` sends the skipped messages (past.h) up to this lsn, and the
     * supplied ones (core/supplied.h) up to this position. */
    uint64_t past_lsn, last_supplied;
    bool     is_repeat;     /* the client has values already */
    bool     sends_cleared; /* the client may hold values that have been cleared since */

    /* The pages of the subscriptions that follow `filter`.  Any further read replaces them, so that
     * the client never gets an older value after a newer one. */
    struct {
        struct read_ahead *read;        /* one reference, or NULL */
        uint32_t           next;        /* index of the first filter that is not used yet */
        uint32_t           filters_max; /* for the next read */
        uint64_t           past_lsn, last_supplied; /* of the pass that has started the read */
    } ahead;

    /* Only the sender of a resend uses these. */
    struct flight *sought; /* copies of the flights that are not found yet, sorted by mark */
    uint32_t       sought_count;
    struct buf     filters; /* those that have not been read, each with a terminating zero */
};

/* Returns the topic of the first message that the current pass has not sent. */
static inline struct str
retained_unsent_topic(const struct retained_sender *r)
{
    return r->page && r->next < r->page->count ? r->page->entry[r->next].topic : buf_str(&r->from);
}

#endif
