/* image.h - an MQTT session as a plain value: all of it that outlasts a connection.
 *
 * A session is kept in four formats.  Each has one encoder and one decoder, which convert between
 * its bytes and a struct session_image, and know nothing of the server:
 *
 *     format      kept in                     answers                       file
 *     row         this broker's disk          a restart                     row.c
 *     handover    a frame, a peer's memory    a move, or a QoS 2 failover   handover.c
 *     record      every broker's disk         the death of the broker       record.c
 *     value       the NATS servers            all these, with `jetstream`   remote/value.c
 *
 * No format has all members, and a decoder leaves the others zero.  cluster/snapshot.h makes the
 * image of a session in memory, and control/install.h makes a session from an image.
 *
 * A zeroed image is empty.  An image owns its lists and its vector, which image_fini() frees.  It
 * borrows its texts, from the encoded bytes or from the session.  Decoders accept any bytes, and
 * overwrite *image, which needs image_fini() whatever they return.  Encoders append to `out`, a
 * buffer without a limit.  Older releases ignore the fields that were appended since. */
#ifndef FRONT_MQTT_IMAGE_IMAGE_H
#define FRONT_MQTT_IMAGE_IMAGE_H

#include "base/buf.h"
#include "core/types/types_record.h"
#include "core/types/types_take.h"
#include "front/mqtt/flight.h"
#include "front/own_publish.h"

/* The Session Expiry Interval of a session that never expires. */
#define MQTT_NEVER_ENDS UINT32_MAX

/* The longest name of a user. */
enum { OWNER_BYTES_MAX = 64 };

/* The user to whom a session belongs (front/mqtt/owner.h). */
struct mqtt_owner {
    uint8_t bytes; /* length of the name; 0 if the owner is unknown */
    uint8_t name[OWNER_BYTES_MAX];
};

/* The flags of a session.  Each format stores some of them, with these values. */
enum {
    SESSION_NO_LOCAL         = 1,
    SESSION_RESENDS_RETAINED = 2,
    SESSION_LENT             = 4,
    SESSION_HAS_RECORD       = 8,
    SESSION_FORKED           = 16,
    SESSION_MOVED            = 32,
    SESSION_DEDUP_INHERITED  = 64,
    /* Before an earlier crash, the client may have got QoS 0 messages that the broker has not
     * fetched back yet, or that lie beyond the session's position. */
    SESSION_SKIPS_REPEATS = 128,
    SESSION_SKIPS_QOS0    = 256,
    SESSION_OWES_WINNERS  = 512,  /* see front/mqtt/owed.h */
    SESSION_OWES_RETAINED = 1024, /* see mqtt_session.owes_retained */
};

/* The flags of a subscription.  The lowest two bits are its QoS. */
enum {
    FILTER_QOS                 = 3,
    FILTER_NO_LOCAL            = 4,
    FILTER_RETAIN_AS_PUBLISHED = 8,
    FILTER_WANTS_RETAINED      = 16,
    FILTER_REFUSES_RETAINED    = 32,
};

/* A QoS 2 publish of the client whose packet id waits for PUBREL (cluster/qos2_dedup.h). */
struct image_receipt {
    uint64_t digest;  /* of the topic and the payload; 0 if unknown */
    uint64_t lamport; /* of the message; only a fetched publish has it */
    uint16_t id;
    bool     is_unstored; /* the message is still on its way to the disk */
};

enum { LINEAGE_STAMPS = 4 };

/* The stamps of the last connections that have left unfinished QoS 2 publishes in a fork from which
 * the session descends (cluster/qos2_dedup.h).  The first entry is reserved for the client's latest
 * connection, and the others follow from new to old.  An unused entry is 0. */
struct session_lineage {
    uint64_t stamp[LINEAGE_STAMPS];
};

/* The members have the meanings of those in struct subscription (front/mqtt/subscriptions.h). */
struct image_subscription {
    struct str filter, history;
    uint64_t   lsn;
    uint32_t   flags, id, history_last;
};

/* A will message, ready to be published, or another message on the will's topic. */
struct stored_will {
    /* `user` is the user in whose name the broker publishes the message. */
    struct str topic, headers, body, user;
    uint32_t   delay_s; /* Will Delay Interval */

    /* The other members serve the modules in front/mqtt/wills. */
    bool is_backdated; /* see mqtt_will_backdate() */
    bool is_restored;  /* the will was read from the disk at startup */
    /* Not 0 while the session is outranked: the client has yet to speak so many times after
     * outranked_at. */
    uint8_t     owed_packets;
    bool        needs_repair;     /* the birth and the will's record are to be published again */
    bool        was_sent_falsely; /* ... because another broker has published this will */
    bool        has_published;    /* the client has published on this connection, to any topic */
    bool        seems_dead;       /* since then, another broker's will of the client has arrived */
    struct mono outranked_at;
    uint64_t    rank;     /* the rank of the connection's births; 0 if an older release saved it */
    uint64_t birth_stamp; /* a lower bound of the last birth's Lamport time; 0 before the first */
    struct own_receipt record_receipt;
};

/* Where a subscription continues with its retained messages.  Without a filter, each pending
 * subscription begins with its first topic. */
struct retained_position {
    struct str filter, topic;
};

/* A topic in which the client may hold an outranked retained message (front/mqtt/owed.h). */
struct image_owed {
    struct str  name;
    struct mark sent;
    uint64_t    body_hash, device;
    bool        is_outranked;
};

/* The members have the meanings of those in struct mqtt_session (front/mqtt/mqtt.h). */
struct session_image {
    struct str        client;
    struct mqtt_owner owner;
    uint64_t          id, stamp, dedup_stamp;
    uint32_t          expiry_s, flags;
    struct wall       left_at; /* 0 while the client is connected */

    /* The client's position in the log.  A row has an lsn, and a handover or a value has a vector.
     * A record has `cursor`, or else `since` and the nonce of a process (cluster/checkpoint.h).
     * Those two texts have a NULL pointer if they are missing. */
    uint64_t      lsn, seen_stamp, process;
    struct vector seen;
    struct str    cursor, since;

    uint64_t pubrel_scan_lsn;
    uint16_t id_last; /* the packet id that the broker chose last */

    struct session_lineage   lineage;
    struct retained_position retained_position;

    struct buf flights;          /* struct flight, sorted by lsn and then by the order of sending */
    struct buf receipts;         /* struct image_receipt, sorted by id */
    struct buf fetched;          /* struct image_receipt */
    struct buf resend_filters;   /* struct str */
    struct buf retained_filters; /* struct str; an empty filter stands for all subscriptions */
    struct buf subscriptions;    /* struct image_subscription; only a value has them inside */
    /* struct image_owed.  If this list is not empty, SESSION_OWES_WINNERS means only these topics.
     */
    struct buf owed;
};

/* These three work on the lists of an image.  IMAGE_EACH declares `item` as a pointer. */
#define IMAGE_COUNT(type, list) ((list).n / sizeof(type))
#define IMAGE_EACH(type, item, list)                                                               \
    for (typeof(type) *item = (void *)(list).p; item && (uint8_t *)item < (list).p + (list).n;     \
         item++)
#define IMAGE_ADD(list, item) image_add(&(list), &(item), sizeof(item))
void image_add(struct buf *list, const void *item, size_t bytes);

void image_fini(struct session_image *image);

static inline struct str
mqtt_owner_name(const struct mqtt_owner *owner)
{
    return (struct str){owner->name, owner->bytes};
}

/* Returns the owner with this name or sender (front/users.h), truncated to OWNER_BYTES_MAX. */
struct mqtt_owner mqtt_owner_of(struct str name);

/* Returns the receipt with this packet id, or NULL. */
struct image_receipt *image_find_receipt(const struct session_image *image, uint16_t id);

/* Returns true if `text` is "$share/NAME/FILTER", and then sets *name and *filter to slices of it.
 * They are not validated, and may be empty.  For example, "$share/x" has an empty FILTER. */
bool mqtt_share_split(struct str text, struct str *name, struct str *filter);

/* Would SUBSCRIBE accept this filter with these options? */
bool image_subscription_is_valid(const struct image_subscription *w);

/* ---- row.c: a main row, and a row for each subscription, the will, and the vector ---- */

/* The `share` of each flight is an index (mqtt_share_index()).  Without `has_peers`, the row leaves
 * out the marks that only other brokers need. */
void image_put_row(struct buf *out, const struct session_image *image, bool has_peers);
/* Returns false if the row has an unknown format. */
MUST_USE bool image_get_row(struct str row, struct session_image *image);

/* The filter is in the key of the row, so these two leave it alone. */
void image_put_subscription_row(struct buf *out, const struct image_subscription *w);
void image_get_subscription_row(struct str row, struct image_subscription *w);

void image_put_seen_row(struct buf *out, const struct vector *seen, uint64_t stamp);
/* Raises `seen`, which must be initialised, and returns the stamp. */
uint64_t image_get_seen_row(struct str row, struct vector *seen);

/* `record_id` is the ID in the key of the will's record, or 0. */
void image_put_will_row(struct buf *out, const struct stored_will *will, uint64_t record_id);
/* Returns false for the row of an older release, which stays behind when its will is sent. */
bool image_get_will_row(struct str row, struct stored_will *will, uint64_t *record_id);

/* ---- handover.c ---- */

/* Writes the body to `out`, which must be empty, and the places of the flights to `sent`, which has
 * room for FLIGHTS_MAX.  Sets h->body, h->sent and h->sent_count to them. */
void image_put_handover(struct buf *out, const struct session_image *image, struct located *sent,
                        struct handover *h);
/* Returns false if the body has an unknown format. */
MUST_USE bool image_get_handover(const struct handover *h, struct session_image *image);

/* ---- record.c: a record for the session, and one for each subscription (cluster/records.h) ----
 */

void image_put_record(struct buf *out, const struct session_image *image);
/* Returns false if the record is malformed or deleted.  The image then has only the id and, if that
 * is readable, the owner.  The record of a will names its user in the same way. */
bool image_get_record(const struct record *r, struct session_image *image);

void image_put_subscription_record(struct buf *out, const struct image_subscription *w);
/* `room` takes the filter, and is as long as the body.  Returns false if the record is invalid. */
MUST_USE bool image_get_subscription_record(struct str body, uint8_t *room,
                                            struct image_subscription *w);

#endif
