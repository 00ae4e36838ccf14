#include "front/mqtt/control/batch.h"

#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/snapshot.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/states.h"

enum {
    /* Most sessions in a batch, because all clients' publishes wait for its commit. */
    NOW_MAX   = 512,
    LATER_MAX = 128, /* most sessions from the list `later` in a batch */
};

/* ---- the main row of a session ---- */

/* For a session that resumes by its vector, the lsn is only an upper bound. */
static uint64_t
resume_lsn(const struct mqtt_session *s)
{
    return s->resumes_by_vector ? server_lsn(s->server) : mqtt_session_unsent_lsn(s);
}

static uint32_t
find_crash_flags(const struct mqtt_session *s)
{
    bool skips_repeats = s->crash_repeats != REPEATS_SENT && server_awaits_repeats(s->server);
    /* The next process cannot tell which of the messages in its log this one has fetched back. */
    bool skips_qos0 =
        s->qos0_from_lsn > 0 && (mqtt_is_restored(s) || resume_lsn(s) < s->qos0_from_lsn ||
                                 skips_repeats || resume_lsn(s) <= server_last_repeat(s->server));
    return (skips_repeats ? SESSION_SKIPS_REPEATS : 0u) | (skips_qos0 ? SESSION_SKIPS_QOS0 : 0u);
}

/* Saves the vector of a session that resumes by its vector, and deletes that row once the lsn in
 * the main row is enough. */
static void
save_seen(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    struct buf *b = &mqtt->saver->body;
    mqtt_session_update_seen(s);
    if (!s->resumes_by_vector && !s->has_saved_seen)
        return;
    buf_reset(b);
    s->has_saved_seen = s->resumes_by_vector;
    if (s->has_saved_seen)
        image_put_seen_row(b, &s->seen, s->seen_stamp);
    mqtt_save_add_to_batch(mqtt, SAVED_SEEN, s->client, buf_str(b));
}

static void
save_session(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    struct buf *b = &mqtt->saver->body;
    if (s->expiry_s == 0)
        return;
    save_seen(mqtt, s);
    mqtt_save_add_retained_flags(s);
    struct session_image image = mqtt_snapshot(s);
    image.lsn                  = resume_lsn(s);
    image.pubrel_scan_lsn      = server_lsn(mqtt->server);
    image.flags |= find_crash_flags(s);
    IMAGE_EACH (struct flight, f, image.flights)
        f->share = mqtt_share_index(s, f->share);
    buf_reset(b);
    image_put_row(b, &image, server_has_others(mqtt->server));
    image_fini(&image);
    mqtt_save_add_to_batch(mqtt, SAVED_SESSION, s->client, buf_str(b));
    s->is_saved = true;
}

/* ---- the batch ---- */

static void
save_shares(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->saver->shares)
    {
        struct mqtt_share *share = LIST_OF(at, struct mqtt_share, save_link);
        list_remove(at);
        buf_reset(&mqtt->saver->body);
        mqtt_share_encode(share, &mqtt->saver->body);
        share->is_saved = true;
        mqtt_save_add_to_batch(mqtt, SAVED_SHARE, share->name, buf_str(&mqtt->saver->body));
    }
}

/* Adds the rows of all urgent sessions to the batch.  The other changed sessions follow when their
 * delay is over. */
static void
gather_batch(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n = mqtt->saver;
    if (n->is_stopping || mono_reached(server_now(mqtt->server), n->lazy_at))
        mqtt_save_make_lazy_due(mqtt);
    bool     is_later = n->is_stopping || mono_reached(server_now(mqtt->server), n->later_at);
    uint32_t left     = n->is_stopping ? UINT32_MAX : NOW_MAX;
    save_shares(mqtt); /* a share's row may never be older than the rows of its members */
    LIST_EACH(at, &n->now)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, save_link);
        /* Its last row is on disk, but its replica is not acknowledged. */
        if (!list_is_empty(&s->commit_link))
            continue;
        if (left-- == 0)
            return;
        mqtt_save_begin_write(s, &n->writing);
        save_session(mqtt, s);
        list_remove(at);
        s->is_saving = true;
        mqtt_replica_send(s);
    }
    if (!is_later)
        return;
    if (left > LATER_MAX && !n->is_stopping)
        left = LATER_MAX;
    LIST_EACH(at, &n->later)
    {
        if (left-- == 0)
            return; /* the rest stays due, and goes into the next batch */
        list_remove(at);
        save_session(mqtt, LIST_OF(at, struct mqtt_session, save_link));
    }
    mqtt_save_advance_search_lsn(mqtt);
    n->later_at = MONO_NEVER;
}

void
mqtt_batch_write(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    if (!mqtt->saver->sent)
        gather_batch(mqtt);
    mqtt_save_write_batch(mqtt);
}

void
mqtt_server_join_commit(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n = mqtt->saver;
    if (n->sent || n->is_stopping || n->lazy_at.ms == MONO_NEVER.ms)
        return;
    server_timer(mqtt->server, &n->timer, MONO_NEVER);
    mqtt_save_make_lazy_due(mqtt);
    mqtt_batch_write(mqtt);
}

void
mqtt_server_save_all(struct mqtt_server *mqtt)
{
    mqtt->saver->is_stopping = true;
    if (mqtt->saver->has_failed) /* the timer that would repeat this batch no longer runs */
        mqtt_save_write_batch(mqtt);
    own_watches_settle(mqtt->server);
    gather_batch(mqtt);
    mqtt_save_write_last_batch(mqtt);
}
