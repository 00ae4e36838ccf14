/* js_deleting.c - hides deleted messages, and has them erased one deletion at a time (removal.h).
 */
#include "jetstream/removal.h"

#include "base/blob.h"
#include "base/digits.h"
#include "core/types/types_delayed.h"
#include "front/cluster.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"

#include <stdio.h>

#define DONE_RECORDS "deleted/done/"
enum { KEY_BYTES = 64, REWRITE_MS = 500 };
/* Fewer than with the embedded engine, because no broker has messages of its own to bring back. */
enum { KEPT = 2048 };

const struct deletions *
js_deletions(const struct server *s)
{
    return s->jetstream->deletions;
}

enum err
js_deleting_write(struct jetstream *js, struct str key, struct str body)
{
    char headers[sizeof RECORD_LINE + RECORD_KEY_BYTES_MAX + 1];
    snprintf(headers, sizeof headers, RECORD_LINE "%.*s\n", STR_ARG(key));
    js->may_use_reserve = true;
    enum err e = server_publish_own(js->server, &(struct publish_args){.topic   = STR(RECORD_TOPIC),
                                                                       .headers = str_of(headers),
                                                                       .body    = body,
                                                                       .keep    = true});
    js->may_use_reserve = false;
    return e;
}

/* ---- tombstones ---- */

static struct str
tombstone_key(const struct log *l, struct str topic, bool is_retained, char room[KEY_BYTES])
{
    snprintf(room, KEY_BYTES, "deleted/newest/%016llx-%016llx-%c", (unsigned long long)l->id,
             (unsigned long long)hash64(topic), is_retained ? 'r' : 'm');
    return str_of(room);
}

static bool
has_tombstone(const struct log *l, const struct message *m, bool is_retained)
{
    char                 key[KEY_BYTES];
    uint64_t             seq;
    const struct record *r = js_record(l->js, tombstone_key(l, m->topic, is_retained, key));
    return r && str_to_u64(r->body, &seq) && seq >= m->seq;
}

bool
js_ensure_tombstone(struct log *l, const struct message *m)
{
    char key[KEY_BYTES], seq[DIGITS_U64_MAX];
    bool is_retained = headers_have_retain(m->headers);
    if (has_tombstone(l, m, is_retained))
        return true;
    js_deleting_write(l->js, tombstone_key(l, m->topic, is_retained, key),
                      (struct str){(const uint8_t *)seq, digits_u64(seq, m->seq)});
    return false;
}

bool
js_is_current(const struct log *l, struct message *m, bool as_retained)
{
    const struct entry e = message_entry(m, l->id);
    return !l->js->deletions ||
           !(deletions_cover(l->js->deletions, &e) || has_tombstone(l, m, true) ||
             (!as_retained && has_tombstone(l, m, false)));
}

/* ---- the records of deletions ---- */

bool
js_deleting_on_record(struct jetstream *js, const struct record *r)
{
    bool is_deleted = deletions_cover_record(js->deletions, r);
    js->erasing.has_work |= is_deleted;
    if (!str_starts(r->key, STR(DELETION_RECORDS)) || r->body.n == 0)
        return is_deleted;
    struct deletions *old = js->deletions;
    struct record     row = *r;
    struct buf        obsolete; /* the coordinator finds these records by itself */
    buf_init(&obsolete, 0);
    row.mark             = (struct mark){digits_read_own_hex(r->key), 1};
    js->deletions        = deletions_add(old, &row, 1, &obsolete);
    js->erasing.has_work = true;
    blob_drop(old);
    delays_drop_deleted(js->server, js->deletions, &obsolete);
    dispatch_clear_caches(js->server);
    delivery_clear(&js->server->conns.out);
    buf_fini(&obsolete);
    js_delete_on_stored(js, row.mark.stream);
    return false;
}

/* ---- erasing ---- */

static struct str
done_key(uint64_t id, char room[KEY_BYTES])
{
    snprintf(room, KEY_BYTES, DONE_RECORDS "%016llx", (unsigned long long)id);
    return str_of(room);
}

static const struct deletion *
find_unerased(const struct jetstream *js)
{
    char key[KEY_BYTES];
    for (uint32_t i = 0; js->deletions && i < js->deletions->count; i++)
        if (!deletion_is_retirement(&js->deletions->at[i]) &&
            !js_record(js, done_key(js->deletions->at[i].id, key)))
            return &js->deletions->at[i];
    return NULL;
}

/* Pauses the erasing, so that the record can come back before anything is written again. */
static void
write_and_pause(struct jetstream *js, struct str key, struct str body)
{
    js_deleting_write(js, key, body);
    js->erasing.paused_until = mono_after(js_now(js), REWRITE_MS);
}

static void
remove_if_replaced(void *ctx, const struct record *r)
{
    if (!deletions_have(((struct jetstream *)ctx)->deletions, digits_read_own_hex(r->key)))
        write_and_pause(ctx, r->key, STR(""));
}

static void
remove_if_covered(void *ctx, const struct record *r)
{
    if (deletions_cover_record(((struct jetstream *)ctx)->deletions, r))
        write_and_pause(ctx, r->key, STR(""));
}

static void
on_erased(void *ctx)
{
    struct jetstream *js = ctx;
    char              key[KEY_BYTES];
    write_and_pause(js, done_key(js->erasing.walk->set->at->id, key), STR("1"));
    if (js->erasing.walk->set->id_count > 0)
        trimming_reset(js); /* `keep` must not count the erased messages */
    js_deleting_reset(js);
}

static void
retire_old_deletions(struct jetstream *js)
{
    char          key[DELETION_KEY_BYTES];
    struct buf    body;
    struct record record;
    buf_init(&body, 0);
    if (deletion_make_retirement(js->server, KEPT, key, &body, &record))
        write_and_pause(js, record.key, record.body);
    buf_fini(&body);
}

void
js_deleting_reset(struct jetstream *js)
{
    deletion_walk_free(js->erasing.walk);
    js->erasing.walk = NULL;
}

void
js_deleting_tick(struct jetstream *js)
{
    if (!server_leads(js->server) || !js->was_ready) {
        js_deleting_reset(js);
        return;
    }
    if (!js->erasing.has_work || js->erasing.walk ||
        !mono_reached(js_now(js), js->erasing.paused_until))
        return;
    js_records_each(js, STR(DELETION_RECORDS), remove_if_replaced, js);
    js_records_each(js, STR(DONE_RECORDS), remove_if_replaced, js);
    js_records_each(js, STR(DELAY_RECORDS), remove_if_covered, js);
    if (!mono_reached(js_now(js), js->erasing.paused_until))
        return;
    const struct deletion *d = find_unerased(js);
    js->erasing.has_work     = d;
    if (d)
        js->erasing.walk = deletion_walk_new(js, d, true, on_erased, js);
    else
        retire_old_deletions(js);
}

/* The brokers share one copy of the messages, so all have the same state. */
uint32_t
js_erasures(const struct server *s, struct erasure at[MEMBERS_MAX])
{
    struct cluster_view view;
    uint32_t            count   = 1;
    bool                is_done = !find_unerased(s->jetstream);
    at[0] = (struct erasure){s->facts.self, is_done ? ERASURE_REMOVED : ERASURE_RUNNING,
                             is_done ? 100 : 0};
    js_cluster(s, &view);
    for (uint32_t i = 0; i < view.member_count; i++)
        if (&view.member[i] != view.self && view.member[i].reachable)
            at[count++] = (struct erasure){view.member[i].addr, at[0].state, at[0].percent};
    return count;
}
