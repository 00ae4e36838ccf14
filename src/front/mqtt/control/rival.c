#include "front/mqtt/control/rival.h"

#include "core/types/types_frame.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/owed.h"

/* ---- other brokers ---- */

/* `theirs` is the image of the record, or NULL if it has ended. */
static void
report_record(struct mqtt_session *s, const struct record *r, const struct session_image *theirs)
{
    const struct ownership_fact fact = {.kind   = ON_RECORD,
                                        .image  = theirs,
                                        .record = {.lamport    = r->origin.n > 0 ? r->lamport : 0,
                                                   .has_ended  = r->ended,
                                                   .was_forked = s->is_forked}};
    if (theirs && theirs->flags & SESSION_FORKED && !mqtt_is_lent(s)) {
        s->is_first_fork = false;
        s->is_forked     = true;
    }
    mqtt_session_report(s, fact);
}

/* The other broker has served the client of a forked session too.  It may have repeated old states
 * without having the newer ones, so the client gets those again.  The debts of that copy pass to
 * this one, since they may concern messages before its position. */
static void
repeat_retained(struct mqtt_session *s, const struct record *r, const struct session_image *theirs)
{
    struct vector settled = {0};
    uint64_t      stamp;
    /* A restored session that has lost is about to become a lent copy, which adopt.c completes. */
    bool is_doubted =
        mqtt_is_restored(s) ? s->ownership.rival != RIVAL_NEWER : s->ownership.in_partition;
    if (!s->is_forked || mqtt_is_lent(s) || !is_doubted)
        return;
    mqtt_owed_on_image(s, theirs->flags);
    (void)!mqtt_record_position(s->server, r, theirs, &settled, &stamp);
    mqtt_retained_repeat(s, &settled);
    vector_fini(&settled);
}

/* A foreign record without a stamp says nothing, because this broker may have written it under an
 * earlier address. */
void
mqtt_server_restore_record(struct mqtt_server *mqtt, const struct record *r, bool is_own)
{
    struct mqtt_session *s     = mqtt_records_find_session(mqtt, r->key);
    struct session_image image = {0};
    bool is_sound = r->key.n == MQTT_SESSION_KEY_BYTES && !r->ended && image_get_record(r, &image);
    if (s &&
        (r->ended || (!is_own && is_sound && ownership_is_ordered_by_stamp(&s->ownership, &image))))
        report_record(s, r, r->ended ? NULL : &image);
    mqtt_records_restore(mqtt, r, image.cursor.p ? image.cursor : STR(""), is_own);
}

static void
report_old_disk(struct mqtt_session *s, uint64_t lamport, bool has_ended)
{
    const struct ownership_fact fact = {
        .kind   = ON_OLD_DISK,
        .record = {.lamport    = lamport,
                   .disk_stamp = server_mqtt(s->server)->start_stamp,
                   .has_ended  = has_ended}};
    if (s->expiry_s > 0)
        mqtt_session_report(s, fact);
}

void
mqtt_server_on_session_record(struct mqtt_server *mqtt, const struct record *r, bool is_repeat)
{
    struct mqtt_session *s      = mqtt_records_find_session(mqtt, r->key);
    bool                 is_own = str_eq(r->origin, server_origin(mqtt->server));
    struct session_image theirs;
    mqtt->records->has_foreign_sessions |= !is_own;
    if (r->ended) {
        mqtt_records_remember_end(mqtt, mqtt_key_id(r->key));
        mqtt_records_note_stored_end(mqtt, r->mark);
    }
    if (!s)
        return;
    if (is_own) {
        if (!server_has_caught_up(mqtt->server)) /* until then, this process writes no record */
            report_old_disk(s, r->lamport, r->ended);
    } else if (r->ended) {
        report_record(s, r, NULL);
    } else if (image_get_record(r, &theirs)) {
        report_record(s, r, &theirs);
        if (!is_repeat)
            repeat_retained(s, r, &theirs);
    }
}

void
mqtt_rival_on_named_ends(struct mqtt_server *mqtt, struct str lines)
{
    while (lines.n > 0) {
        struct str            line = str_take_until(&lines, '\n');
        struct str            key  = str_take_until(&line, ' ');
        struct ownership_fact fact = {.kind = ON_RECORD, .record.has_ended = true};
        if (key.n != MQTT_SESSION_KEY_BYTES || !str_to_u64(line, &fact.record.lamport))
            continue;
        struct mqtt_session *s = mqtt_records_find_session(mqtt, key);
        mqtt_records_remember_end(mqtt, mqtt_key_id(key));
        if (!s)
            continue;
        fact.record.was_forked = s->is_forked;
        mqtt_session_report(s, fact);
    }
}

/* ---- the checkpoints of this broker's earlier processes ---- */

struct search {
    const struct server *server;
    uint64_t             stamp; /* the highest one so far */
};

static void
note_checkpoint(void *ctx, const struct frame_place *p)
{
    struct search *search = ctx;
    if (str_eq(p->origin, server_origin(search->server)) &&
        p->nonce != server_nonce(search->server) && p->stamp > search->stamp)
        search->stamp = p->stamp;
}

void
mqtt_rival_on_caught_up(struct mqtt_server *mqtt)
{
    struct search search = {.server = mqtt->server};
    size_t        at     = 0;
    if (server_has_others(mqtt->server))
        server_visit_checkpoints(mqtt->server, note_checkpoint, &search);
    /* A session is PINNED here if its client had left, and its return would have made a record. */
    for (struct mqtt_session *s; search.stamp > 0 && (s = map_next(&mqtt->sessions, &at));)
        if (s->position.state != POSITION_PINNED)
            report_old_disk(s, search.stamp, false);
}
