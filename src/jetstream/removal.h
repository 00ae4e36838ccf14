/* removal.h - removes single messages from the logs: deletions, and the rules of topics.
 *
 * A deletion (core/topics/deletions.h) is a record, so all brokers hide its messages at once.  The
 * coordinator then has the servers erase them, and writes a record when it has finished.  A new
 * coordinator begins again with every deletion that lacks such a record.
 *
 *     delete/ID                  the deletion
 *     deleted/done/ID            its messages are erased
 *     deleted/newest/LOG-HASH-K  a tombstone: the number of a topic's newest message of one kind
 *                                that was deleted by its id, so that no older one takes its place
 *
 * The broker removes each message with a request of its own, and never purges a subject: when
 * nats-server 2.9.10 replays such a purge after a restart, it empties the whole stream.
 *
 *     js_delete_request.c   turns an administrator's request into a deletion, or counts for it
 *     js_deleting.c         hides deleted messages, and decides what to erase next
 *     deletion_walk.c       finds the messages of one deletion, and counts or erases them
 *     trimming.c            applies `keep` and a topic's `retention`
 *     silent_topics.c       applies `topic-retention` */
#ifndef SERVER_JETSTREAM_REMOVAL_H
#define SERVER_JETSTREAM_REMOVAL_H

#include "front/deletions.h"
#include "jetstream/records.h"

/* ---- js_delete_request.c ---- */

/* Implements server_start_deletion(). */
enum err js_delete(struct conn *c, const struct delete_request *request, delete_done *done);
/* Answers the request that has made the deletion `id`, if there is one. */
void js_delete_on_stored(struct jetstream *js, uint64_t id);
/* Ends the requests whose client has left, or that make no progress. */
void js_delete_tick(struct jetstream *js);

/* ---- js_deleting.c ---- */

/* Takes every record.  Returns true for a delayed message that is deleted, and must be ignored. */
bool js_deleting_on_record(struct jetstream *js, const struct record *r);
void js_deleting_tick(struct jetstream *js);
/* Abandons the erasing; the next tick begins it again. */
void js_deleting_reset(struct jetstream *js);
/* Implement server_deletions() and server_erasures(). */
const struct deletions *js_deletions(const struct server *s);
uint32_t                js_erasures(const struct server *s, struct erasure at[MEMBERS_MAX]);
/* Publishes a record, without a report of the outcome.  Errors are those of server_publish(). */
enum err js_deleting_write(struct jetstream *js, struct str key, struct str body);
/* Returns true if a tombstone covers the message.  Otherwise publishes one, and returns false. */
bool js_ensure_tombstone(struct log *l, const struct message *m);
/* Returns whether the last message of a subject still counts as its topic's retained message or,
 * without `as_retained`, as its newest one. */
bool js_is_current(const struct log *l, struct message *m, bool as_retained);

/* ---- deletion_walk.c ---- */

struct deletion_walk {
    struct jetstream *js;
    struct deletions *set; /* has only the deletion of this walk */
    bool              erases;
    uint64_t          messages, bytes; /* the totals of a walk that only counts */
    struct mono       progress_at;
    void (*done)(void *ctx);
    void            *ctx;
    struct list      requests;
    uint32_t         logs_left; /* 0 when the walk is complete */
    struct log_walk *log;
};
/* Starts to count or erase the messages that `d` covers, in the logs and their kept streams.  The
 * walk retries until it is complete, and then calls done(), which may free it. */
struct deletion_walk *deletion_walk_new(struct jetstream *js, const struct deletion *d, bool erases,
                                        void (*done)(void *ctx), void *ctx);
/* Cancels and frees the walk, which may be NULL. */
void deletion_walk_free(struct deletion_walk *w);

/* ---- trimming.c ---- */

static inline bool
rule_removes(const struct topic_rule *rule)
{
    return rule->keep > 0 || rule->retention_ms > 0;
}
void trimming_tick(struct jetstream *js);
/* Forgets all progress and frees all memory.  Call it when the rules change, or when the numbers of
 * a log get another meaning. */
void trimming_reset(struct jetstream *js);

/* ---- silent_topics.c ---- */

void silent_topics_tick(struct jetstream *js);
/* Like trimming_reset(). */
void silent_topics_reset(struct jetstream *js);

#endif
