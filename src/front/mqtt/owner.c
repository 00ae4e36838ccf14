#include "front/mqtt/owner.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/json.h"
#include "core/types/types_record.h"
#include "front/mqtt/mqtt.h"

#include <string.h>

/* ---- the rule ---- */

struct mqtt_owner
mqtt_owner_of(struct str name)
{
    struct mqtt_owner owner = {0};
    uint8_t          *to    = owner.name;
    owner.bytes = (uint8_t)str_copy(&to, str_cut(sender_name(name), 0, OWNER_BYTES_MAX)).n;
    return owner;
}

static uint64_t
key_of_name(struct str name)
{
    return hash64(name) | 1;
}

struct client_user
mqtt_caller_of(const struct conn *c)
{
    return (struct client_user){key_of_name(conn_caller_name(c)), conn_has_right(c, RIGHT_ADMIN)};
}

enum owner_verdict
mqtt_owner_judge(const struct server *server, const struct mqtt_owner *owner, bool is_connected,
                 struct client_user caller)
{
    struct str name = mqtt_owner_name(owner);
    if (name.n == 0 || caller.key == 0 || caller.key == key_of_name(name))
        return OWNER_RESUME;
    if (caller.is_admin || str_eq(name, STR(CALLER_ANONYMOUS)))
        return OWNER_REPLACE;
    enum user_status status = server_user_status(server, name);
    return status == USER_STATUS_REMOVED || (status == USER_STATUS_ADMIN && !is_connected)
               ? OWNER_REPLACE
               : OWNER_DENY;
}

enum owner_verdict
mqtt_owner_verdict(const struct mqtt_session *s, struct client_user caller)
{
    return mqtt_owner_judge(s->server, &s->owner, s->conn != NULL, caller);
}

void
mqtt_owner_claim(struct mqtt_session *s, const struct conn *c)
{
    bool is_adopted = s->owner.bytes == 0 && s->is_saved;
    s->owner        = mqtt_owner_of(conn_caller_name(c));
    if (!is_adopted)
        return;
    mqtt_position_rewrite(s);
    mqtt_save_now(s);
}

/* ---- sessions and records from other brokers ---- */

/* Returns the "user" in the record of a session or a will.  For any other record, the owner is
 * unknown. */
static struct mqtt_owner
owner_of_record(const struct record *r)
{
    struct json_members      m;
    const char              *why;
    uint8_t                  room[6 * SENDER_BYTES_MAX]; /* each byte may be written as an escape */
    struct str               name = {0};
    const struct json_value *user =
        json_parse(r->body, &m, &why) == ERR_OK ? json_member(&m, STR("user")) : NULL;
    if (!user || user->raw.n > sizeof room || !json_text(user, room, &name))
        return (struct mqtt_owner){0};
    return mqtt_owner_of(name.n > 0 ? name : STR(CALLER_ANONYMOUS));
}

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
    const struct mqtt_owner owner = mqtt_owner_of(mqtt_handover_owner(h));
    return weigh_owner(f, &owner, h->kind == HANDOVER_SESSION);
}

/* Adds the records to the findings.  Returns a new set without the records of other users, and
 * without records that are being deleted.  The records of a session's subscriptions follow the
 * session's record, and their keys begin with its key. */
static struct record_set *
weigh_records(struct findings *f, const struct record_set *all)
{
    struct record    *row     = mem_new((all->rows + 1) * sizeof *row);
    struct record_set kept    = {.row = row};
    struct str        foreign = {0};
    for (uint32_t i = 0; i < all->rows; i++) {
        const struct record *r = &all->row[i];
        if ((foreign.n > 0 && str_starts(r->key, foreign)) ||
            mqtt_records_is_being_deleted(server_mqtt(f->server), r->key))
            continue;
        const struct mqtt_owner owner = owner_of_record(r);
        if (weigh_owner(f, &owner, !mqtt_record_has_expired(f->server, r)))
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
        weigh_owner(&f, &own->owner, !own->is_lent);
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

/* ---- the log ---- */

void
mqtt_owner_log_denial(struct conn *c, struct str client, const struct mqtt_owner *owner)
{
    const struct refusal r = {.kind       = REFUSAL_CONNECTION,
                              .code       = "client_id_of_other_user",
                              .client     = client,
                              .user       = conn_caller_name(c),
                              .is_warning = true};
    conn_report_refusal(c, &r,
                        "that client id belongs to a session of user '%.*s'. Give the client "
                        "another id, or end the session with 'hearsay clients end ID'",
                        STR_ARG(mqtt_owner_name(owner)));
}
