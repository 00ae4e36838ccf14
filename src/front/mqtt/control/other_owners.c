#include "front/mqtt/control/other_owners.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/adopt.h"

/* The combined verdicts on all sessions and wills of one client id. */
struct findings {
    const struct server *server;
    struct client_user   caller;
    bool                 has_own;         /* one belongs to the caller */
    bool                 has_replaceable; /* one of another user may be replaced */
    struct mqtt_owner    denied_by;       /* empty unless an owner denies the caller */
};

/* Adds the verdict on one owner to the findings, and returns true if the owner is another user.
 * `is_binding` is false for an expired record, and for a leftover copy of a session that moved to
 * another broker and may have ended there.  Those do not affect the findings. */
static bool
weigh_owner(struct findings *f, const struct mqtt_owner *owner, bool is_binding)
{
    enum owner_verdict verdict = mqtt_owner_judge(f->server, owner, false, f->caller);
    f->has_own |= verdict == OWNER_RESUME && owner->bytes > 0 && is_binding;
    f->has_replaceable |= verdict == OWNER_REPLACE && is_binding;
    if (verdict == OWNER_DENY && is_binding)
        f->denied_by = *owner;
    return verdict != OWNER_RESUME;
}

/* Adds a handed-over session to the findings, and returns true if the caller may not resume it. */
static bool
weigh_handover(struct findings *f, const struct handover *h)
{
    if (h->kind == HANDOVER_DENIED) {
        f->denied_by = mqtt_owner_of(h->body.n > 0 ? h->body : STR("?"));
        return true;
    }
    struct session_image image;
    (void)!image_get_handover(h, &image); /* the owner of an unknown format is unknown */
    bool is_foreign = weigh_owner(f, &image.owner, h->kind == HANDOVER_SESSION);
    image_fini(&image);
    return is_foreign;
}

/* Adds the records to the findings.  Returns a new set without the records of other users, and
 * without those that have ended or are being deleted.  The records of a session's subscriptions
 * follow the session's record, and their keys begin with its key. */
static struct record_set *
weigh_records(struct findings *f, const struct record_set *all)
{
    struct record    *row     = mem_new((all->rows + 1) * sizeof *row);
    struct record_set kept    = {.row = row};
    struct str        foreign = {0};
    for (uint32_t i = 0; i < all->rows; i++) {
        const struct record *r = &all->row[i];
        if (r->ended)
            mqtt_records_remember_end(server_mqtt(f->server), mqtt_key_id(r->key));
        if ((foreign.n > 0 && str_starts(r->key, foreign)) ||
            mqtt_records_has_ended(server_mqtt(f->server), mqtt_key_id(r->key)))
            continue;
        struct session_image image;
        image_get_record(r, &image);
        if (weigh_owner(f, &image.owner, !mqtt_record_has_expired(f->server, &image)))
            foreign = r->key;
        else
            row[kept.rows++] = *r;
    }
    struct record_set *copy = record_set_copy(&kept);
    mem_free(row);
    return copy;
}

enum owner_verdict
mqtt_owner_judge_takeover(const struct conn *c, const struct mqtt_session *own, struct taken *taken,
                          struct mqtt_owner *owner)
{
    struct findings f = {.server = conn_server(c), .caller = mqtt_caller_of(c)};
    if (own)
        weigh_owner(&f, &own->ownership.owner, !mqtt_is_lent(own));
    if (taken->session && weigh_handover(&f, taken->session)) {
        blob_drop((void *)(uintptr_t)taken->session);
        taken->session = NULL;
    }
    struct record_set *kept    = taken->records ? weigh_records(&f, taken->records) : NULL;
    enum owner_verdict verdict = f.has_own               ? OWNER_RESUME
                                 : f.denied_by.bytes > 0 ? OWNER_DENY
                                 : f.has_replaceable     ? OWNER_REPLACE
                                                         : OWNER_RESUME;
    *owner                     = f.denied_by;
    if (verdict != OWNER_RESUME) {
        blob_drop(kept);
        return verdict;
    }
    blob_drop((void *)(uintptr_t)taken->records);
    taken->records = kept;
    return verdict;
}
