/* qos2_dedup.h - recognises a QoS 2 publish that a client repeats after it has lost its connection.
 *
 * A client that gets no PUBREC sends its PUBLISH again on its next connection, and the message must
 * not be delivered twice (MQTT-4.3.3-10).  Normally the session's set of identifiers that wait for
 * PUBREL detects the repeat.  This module covers three cases in which that set is not enough.
 *
 * The client reconnects to the same broker while the first publish is still "pending", that is, on
 * its way to the disk.  The repeat gets its PUBREC only when the first publish is stored.  If
 * storing fails, the identifier is freed, and the message counts as new when the client sends it
 * again.
 *
 * The client reconnects to another broker, because its broker has died.  The new broker may have
 * received the message by replication, without the session's identifiers.  So each broker of a
 * cluster remembers the client, identifier and digest of up to DEDUP_PUBLISHES_MAX of the newest
 * QoS 2 publishes that any broker has stored.  It remembers only those whose session outlives its
 * connection, because no others can be repeated.  A publish is a duplicate if it has the DUP flag,
 * its client, identifier, topic and payload match, and the broker knows of no PUBREL for the first
 * one.  Before it decides against that, the broker fetches the messages that peers have announced
 * (publish_args.may_be_repeat).  In doubt the message is stored: a duplicate is better than a loss.
 *
 * A session that came from a copy or from records may lack identifiers until its client has
 * repeated its publishes, and the client may leave before that.  So until the client's first new
 * QoS 2 PUBLISH or its first PUBREL, the session's dedup_stamp is "inherited": a handover passes it
 * on unchanged.  A session that was restored from disk is handed over with the stamp of that disk.
 *
 * The client returns to a broker whose copy of the session is stale.  An identifier that waits for
 * PUBREL there may have been released at another broker, and may now belong to a new message.  So
 * in a cluster, an identifier from an earlier connection marks only a message with the same digest
 * as a duplicate.  The digests travel with the session, and are saved with it.  The row of a
 * broker without peers can be stale too, if a client gave up waiting for PUBCOMP at a full disk.
 *
 * A crash may leave a publish only with the peers, and the next process fetches it back.  Until its
 * client returns, the session's row has the digest of such a "fetched" publish, so that a further
 * restart does not forget it.  Its identifier does not wait for PUBREL, because the client may have
 * released it at another broker: the rule for a message that came by replication applies.  A
 * handover carries these digests too, because the next broker may have restarted and lost its own.
 *
 * A dedup_stamp says nothing about the publishes in another fork of the session, and stamps cannot
 * tell a fork from a continuation.  So a broker that gives up a fork with unfinished publishes adds
 * that connection to the session's "lineage", which travels in rows and handovers.  If the session
 * comes back without the entry, the broker lowers its dedup_stamp to that of the local copy.  So
 * does a broker whose own session lacks the entry, and wins against the handover of that fork.
 *
 * A parameter named `id` is an MQTT packet identifier. */
#ifndef FRONT_MQTT_CLUSTER_QOS2_DEDUP_H
#define FRONT_MQTT_CLUSTER_QOS2_DEDUP_H

#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/str.h"

struct conn;
struct mqtt_conn;
struct mqtt_packet;
struct mqtt_server;
struct mqtt_session;
struct session_image;
struct session_lineage;

enum { DEDUP_PUBLISHES_MAX = 65536 };

struct mqtt_dedup {
    /* Memory for the remembered stored publishes. */
    struct pool pool;
    struct map  by_id;   /* the stored publishes, by client and packet identifier */
    struct list oldest;  /* the same publishes, the oldest first, except for those in `fetched` */
    struct list fetched; /* the newest fetched publishes, the oldest first */
    struct map  pending; /* the pending publishes of ended connections, by their refs */
    /* Number of calls of mqtt_dedup_first_ref() so far. */
    uint64_t refs;
    uint32_t fetched_count;
};

/* Initialises mqtt->dedup, which must be zeroed.  It allocates nothing yet, and uses no other field
 * of `mqtt`. */
void mqtt_dedup_init(struct mqtt_server *mqtt);
/* Frees the memory that mqtt->dedup owns, if any; the struct may also be merely zeroed.  Call
 * mqtt_dedup_forget_pending() for every session first.  Zero the struct before initialising it
 * again. */
void mqtt_dedup_fini(struct mqtt_server *mqtt);
/* Returns the ref for the first publish of a new connection.  The connection numbers its later
 * publishes upwards from that ref.  The server passes a publish's ref back with its answer.  Each
 * call returns a new range of 2^40 refs, so that an answer can be matched after its connection has
 * ended.  The ranges repeat after 2^22 calls. */
uint64_t mqtt_dedup_first_ref(struct mqtt_server *mqtt);
/* Call this once when the connection `m` leaves the session `s`, while its queue of unsent
 * acknowledgements, m->acks, is still intact.  Each QoS 2 publish of the connection that the disk
 * has not answered yet becomes a pending publish of the session, until mqtt_server_on_late_answer()
 * (front/mqtt_server.h) gets its answer.  If a publish has failed already, its identifier stops
 * waiting for PUBREL. */
void mqtt_dedup_keep_pending(struct mqtt_session *s, const struct mqtt_conn *m);
/* Call this as soon as the disk has answered a QoS 2 publish, even if its PUBREC has to wait.  It
 * frees the identifier of a publish that has failed.  It also schedules the session's row, which
 * must have the identifier before the scan of the next start may skip the message. */
void mqtt_dedup_on_outcome(struct mqtt_session *s, uint16_t id, enum err err);
/* Forgets the pending publish with this ref, whose answer has arrived.  Returns its session and
 * sets *id, or returns NULL if there is no such publish. */
struct mqtt_session *mqtt_dedup_end_pending(struct mqtt_server *mqtt, uint64_t ref, uint16_t *id);

/* Is a publish with this identifier, from an earlier connection, still on its way to the disk? */
bool mqtt_dedup_is_pending(const struct mqtt_session *s, uint16_t id);
/* Could the disk still refuse a pending publish?  A handover has to wait for that outcome, because
 * the next broker drops the repeat of every publish whose identifier it is given. */
bool mqtt_dedup_awaits_disk(const struct mqtt_session *s);
/* Frees the session's pending publishes; call it before the session is freed.  The messages
 * themselves are still stored, but their answers are ignored. */
void mqtt_dedup_forget_pending(struct mqtt_session *s);

/* Returns true if the QoS 2 publish `p`, whose topic is `topic`, repeats one that this broker or
 * another has accepted.  Its identifier then waits for PUBREL here.  Returns false for a new
 * message, and forgets any earlier publish with its identifier.  Of a payload, only the length and
 * a hash of the first 64 KiB are compared.
 *
 * If the identifier does not wait for PUBREL, an equal stored message is not enough, because after
 * PUBREL the client may send an equal message with the same identifier.  The session's own set of
 * identifiers already accounts for the client's publishes up to the Lamport time s->dedup_stamp.
 * So the stored message counts only if its stamp is above that time. */
bool mqtt_dedup_is_repeat(struct mqtt_conn *m, const struct mqtt_packet *p, struct str topic);
/* Call this before a new QoS 2 publish is passed to the server.  The digest tells a repeat from
 * a new message on a later connection, even before the commit has ended.  A broker without peers
 * needs it only for the session's row. */
void mqtt_dedup_keep_digest(struct mqtt_session *s, uint16_t id, struct str topic,
                            struct str payload);
/* Handles PUBREL: forgets the client's pending and stored publishes with this identifier, which the
 * client may now reuse (MQTT-4.3.3-12).  Returns true if a stored publish was waiting for this
 * PUBREL, by the rule of mqtt_dedup_is_repeat().  The caller itself removes `id` from the
 * session's identifiers that wait for PUBREL. */
bool mqtt_dedup_release(struct mqtt_session *s, uint16_t id);

/* Fills the lists `receipts` and `fetched` of the session's image (image/image.h). */
void mqtt_dedup_list(const struct mqtt_session *s, struct session_image *image);

/* Remembers the digests of the image's receipts, whose messages must be on this broker's disk.  The
 * receipts have no Lamport times, so they all count as published at `lamport`. */
void mqtt_dedup_load_digests(struct mqtt_session *s, const struct session_image *image,
                             uint64_t lamport);

/* The same for a handover whose messages have not all arrived.  Until such a "missing" message
 * arrives, its repeat is stored as a new message. */
void mqtt_dedup_load_missing(struct mqtt_session *s, const struct session_image *image);

/* Remembers the image's fetched publishes.  `is_own` says that it is this broker's row. */
void mqtt_dedup_load_fetched(struct mqtt_session *s, const struct session_image *image,
                             bool is_own);

/* Call this before another copy of the session replaces `s`.  That copy may not know of the
 * publishes that wait for PUBREL here, so they count as fetched, and a restart keeps them. */
void mqtt_dedup_on_replaced(const struct mqtt_session *s);
/* Returns the dedup_stamp that another broker may assume if it continues the session. */
uint64_t mqtt_dedup_known_stamp(const struct mqtt_session *s);
/* Gives the session this lineage.  An empty one needs no memory. */
void mqtt_dedup_set_lineage(struct mqtt_session *s, struct session_lineage lineage);
/* Call this before a fork is handed over.  Adds the client's latest connection to the lineage if a
 * publish waits for PUBREL, unless the session is lent already. */
void mqtt_dedup_extend_lineage(struct mqtt_session *s);
/* Makes room in the lineage for a connection that has just been accepted. */
void mqtt_dedup_on_connect(struct mqtt_session *s);
/* Call this when a late TAKE or record wins against the session.  The winning connection may be an
 * earlier one, and its session then knows nothing of the publishes at this broker. */
void mqtt_dedup_on_late_takeover(struct mqtt_session *s);
/* Returns the highest dedup_stamp that `image` may have if it replaces `s`, which may be NULL. */
uint64_t mqtt_dedup_stamp_limit(const struct mqtt_session *s, const struct session_image *image);
/* Applies that limit to the new session, which may be NULL too. */
void mqtt_dedup_limit_stamp(struct mqtt_session *s, uint64_t limit);
/* Applies the same rule if the local session `s`, which may be NULL, wins against `image`. */
void mqtt_dedup_on_losing_image(struct mqtt_session *s, const struct session_image *image);
/* For a session that came from a copy: frees each identifier whose message this broker does not
 * know, so that the message is stored if the client sends it again. */
void mqtt_dedup_free_unknown_ids(struct mqtt_session *s);

#endif
