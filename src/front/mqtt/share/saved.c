/* saved.c - keeps shared subscriptions across a restart, as rows of local state (persist/save.h).
 *
 * The row of a share consists of varints.  It begins as in older releases: an lsn up to which the
 * share has been read, the number of earlier messages to be sent again, and their lsns.  Those
 * releases ignore the rest, which is the life (life.h) and the progress (progress.h).  This release
 * uses the beginning only if there is no rest. */
#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/custody.h"
#include "front/mqtt/share/share_private.h"

/* ---- flights in the rows of sessions ---- */

uint32_t
mqtt_share_index(const struct mqtt_session *member, uint32_t number)
{
    const struct subscriptions *w = member->shared;
    uint32_t                    i = 0;
    if (number == 0)
        return 0;
    while (i < w->count &&
           share_find(server_mqtt(member->server), w->at[i]->filter)->number != number)
        i++;
    return i + 1;
}

uint32_t
mqtt_share_at_index(const struct mqtt_session *member, uint32_t index, struct str *filter)
{
    const struct subscriptions *w = member->shared;
    if (index == 0 || index > w->count)
        return index == 0 ? 0 : UINT32_MAX; /* a number that no share has */
    const struct mqtt_share *s = share_find(server_mqtt(member->server), w->at[index - 1]->filter);
    *filter                    = s->filter;
    return s->number;
}

/* ---- the row of a share ---- */

/* Advances s->saved_lsn to the first unfinished message, if its lsn is known.  An older release
 * then loses no message when an operator goes back to it. */
static void
advance_saved_lsn(struct mqtt_share *s)
{
    const struct share_reader   *r = &s->reader;
    const struct share_progress *p = &s->progress;
    if (!r->sub || r->slots != PROGRESS_ALL_SLOTS || r->must_rewind ||
        p->by_mark.count > p->held_count + p->done_count)
        return;
    s->saved_lsn = sub_lsn(r->sub);
    for (uint32_t i = 0; i < s->count && p->held_count > 0; i++) {
        const struct flights *all = &s->member[i]->flights;
        for (const struct flight *f = all->at; all->count > 0 && f < all->at + all->cap; f++)
            if (f->id != 0 && f->share == s->number && !f->wants_pubrec && f->lsn != 0 &&
                f->lsn < s->saved_lsn)
                s->saved_lsn = f->lsn;
    }
}

void
mqtt_share_encode(struct mqtt_share *s, struct buf *b)
{
    share_update_progress(s);
    advance_saved_lsn(s);
    mqtt_field_put(b, s->saved_lsn);
    mqtt_field_put(b, 0);
    share_life_encode(&s->life, b);
    share_progress_encode(&s->progress, PROGRESS_ALL_SLOTS, b);
}

/* Overwrites `v` with the vector of the messages before `lsn`.  If the log cannot be read there,
 * the vector is empty, and the share delivers all messages that are left. */
static void
read_vector(struct server *s, uint64_t lsn, struct vector *v)
{
    uint64_t stamp;
    vector_reset(v);
    if (!server_vector_at(s, lsn < server_lsn(s) ? lsn : server_lsn(s), v, &stamp))
        vector_reset(v);
}

/* Converts the rest of an older release's row.  The mark of the message at an lsn is the difference
 * between the vectors before and after it. */
static void
restore_older_row(struct mqtt_share *s, uint64_t until, uint64_t returned_count, struct str row)
{
    struct vector before, after;
    vector_init(&before);
    vector_init(&after);
    read_vector(s->server, until > 0 ? until : UINT64_MAX, &before);
    share_propose(s, &before);
    for (; returned_count > 0 && row.n > 0; returned_count--) {
        uint64_t lsn = mqtt_field_get(&row);
        s->saved_lsn = lsn < s->saved_lsn ? lsn : s->saved_lsn;
        read_vector(s->server, lsn, &before);
        read_vector(s->server, lsn + 1, &after);
        for (uint32_t i = 0; i < after.count; i++) {
            const struct share_message m = {.mark = after.at[i], .state = PROGRESS_RETURNED};
            if (vector_seq(&before, m.mark.stream) + 1 == m.mark.seq)
                share_progress_change(&s->progress, &m);
        }
    }
    vector_fini(&before);
    vector_fini(&after);
}

void
mqtt_share_restore(struct mqtt_server *mqtt, struct str name, struct str row)
{
    struct mqtt_share *s = share_find_or_make(mqtt, name);
    if (!s || s->is_saved)
        return;
    s->is_saved             = true;
    s->records.knows_local  = true;
    uint64_t until          = mqtt_field_get(&row);
    uint64_t returned_count = mqtt_field_get(&row);
    s->saved_lsn            = until;
    if (returned_count > 0 || row.n == 0) {
        restore_older_row(s, until, returned_count, row);
    } else if (!share_life_decode(&s->life, &row) || !share_progress_decode(&s->progress, row)) {
        tracef(TRACE_WARN,
               "mqtt: the saved position of %.*s is damaged. Unless another broker knows the "
               "position, the shared subscription continues with new messages",
               STR_ARG(name));
        share_replace_life(s, &(struct share_life){.state = SHARE_UNKNOWN});
    }
}

void
mqtt_shares_finish_restore(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));) {
        if (s->count == 0 && !server_has_others(mqtt->server)) {
            share_end(s);
            at--; /* the removal may have moved another share into this slot */
            continue;
        }
        custody_restore(s);
        if (s->life.state != SHARE_UNKNOWN)
            s->claims.claim_serial = claims_ask(s);
    }
}
