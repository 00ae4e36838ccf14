/* user_load.c - keeps the users in memory equal to their records in the store.
 *
 * All users are read at the start.  Later, the store's thread reads a user again after each commit
 * that has one of its records, since only the store knows which record of a key is the newest.  The
 * result travels to the loop with the commit.
 *
 * A user that cannot be read completely has no rights: the record that is missing may be the one
 * that took a right away.  A peer repairs a damaged record when the two compare their records. */
#include "server/access/access.h"

#include "base/mem.h"
#include "base/trace.h"
#include "server/access/access_private.h"
#include "server/core_access.h"
#include "server/peers/peers.h"

struct user_update {
    uint64_t            id;
    struct user        *user;     /* NULL: the user no longer exists */
    bool                is_ended; /* the store has the record that removed it */
    struct user_update *next;
};

static void
read_record(struct user_reader *reader, const struct record *r, bool is_damaged)
{
    if (!is_damaged)
        user_reader_add(reader, r);
    else if (user_reader_add_damaged(reader, r->key))
        tracef(TRACE_ERROR,
               "the record %.*s of a user is damaged. Until another broker repairs it, or you "
               "remove that user and add it again, the user has no rights. Check the disk",
               STR_ARG(str_cut(r->key, 0, RECORD_KEY_BYTES_MAX)));
}

/* ---- at the start ---- */

static void
on_user_loaded(void *ctx, struct user *u)
{
    struct access *a = ctx;
    users_put(&a->users, u->id, u);
}

static void
on_record_loaded(void *ctx, const struct record *r, bool is_damaged)
{
    struct user_reader *reader = ctx;
    struct access      *a      = reader->ctx;
    uint64_t            id;
    if (!is_damaged && r->ended && user_id_of(r->key, &id))
        gate_on_user_ended(&a->gate, id);
    read_record(reader, r, is_damaged);
}

void
access_load_users(struct server *s)
{
    struct user_reader reader = {.found = on_user_loaded, .ctx = s->access};
    enum err           e =
        store_promises_audit(server_store(s), STR(USER_RECORDS), on_record_loaded, &reader);
    if (e != ERR_OK && reader.user)
        reader.user->is_damaged = true;
    user_reader_end(&reader);
    s->access->is_incomplete = e != ERR_OK;
    if (e != ERR_OK)
        tracef(TRACE_ERROR,
               "not all users could be read from the disk: %s. The broker stays closed to the "
               "others. Check the disk and the permissions of the data folder, and restart it",
               err_text(e));
}

/* ---- on the store's thread ---- */

/* store_promises_audit() may also report a damaged record of the next user, who is ignored here. */
static void
on_user_read(void *ctx, struct user *u)
{
    struct user_update *n = ctx;
    if (u->id == n->id && !n->user)
        n->user = u;
    else
        user_drop(u);
}

static void
on_record_read(void *ctx, const struct record *r, bool is_damaged)
{
    struct user_reader *reader = ctx;
    struct user_update *n      = reader->ctx;
    n->is_ended |= !is_damaged && r->ended;
    read_record(reader, r, is_damaged);
}

static struct user_update *
push_update(struct user_update **list, uint64_t id)
{
    struct user_update *n = mem_new(sizeof *n);
    *n                    = (struct user_update){.id = id, .next = *list};
    *list                 = n;
    return n;
}

static void
read_user(struct server *s, uint64_t id, struct user_update **updates)
{
    char key[USER_KEY_BYTES];
    for (const struct user_update *n = *updates; n; n = n->next)
        if (n->id == id)
            return;
    struct user_update *n      = push_update(updates, id);
    struct user_reader  reader = {.found = on_user_read, .ctx = n};
    user_key(id, key);
    enum err e = store_promises_audit(server_store(s), str_of(key), on_record_read, &reader);
    if (e != ERR_OK) {
        user_drop(reader.user);
        reader.user             = user_new(id);
        reader.user->is_damaged = true;
        user_drop(n->user);
        n->user = NULL;
        push_update(&s->access->unread, id);
    }
    user_reader_end(&reader);
}

struct user_update *
access_read_updates(struct server *s, const struct commit *c)
{
    struct user_update *updates = NULL, *unread = s->access->unread;
    struct str          key;
    uint64_t            id;
    s->access->unread = NULL;
    for (const struct user_update *n = unread; n; n = n->next)
        read_user(s, n->id, &updates);
    user_updates_free(unread);
    if (c->kind == COMMIT_BATCH)
        for (uint32_t i = 0; i < c->batch->count; i++)
            if (topic_is_internal(c->batch->msg[i].topic) &&
                record_of(c->batch->msg[i].headers, &key) != RECORD_NONE && user_id_of(key, &id))
                read_user(s, id, &updates);
    if (c->kind == COMMIT_RECORDS)
        for (uint32_t i = 0; i < c->records->rows; i++)
            if (user_id_of(c->records->row[i].key, &id))
                read_user(s, id, &updates);
    return updates;
}

/* ---- on the loop ---- */

void
user_updates_free(struct user_update *updates)
{
    while (updates) {
        struct user_update *next = updates->next;
        user_drop(updates->user);
        mem_free(updates);
        updates = next;
    }
}

/* A comparison of records with a peer also yields users that have not changed. Their connections
 * must stay open, so such users are not replaced. */
void
access_apply_updates(struct server *s, struct user_update *updates)
{
    if (!updates)
        return;
    struct access *a = s->access;
    for (struct user_update *n = updates; n; n = n->next) {
        if (n->is_ended)
            gate_on_user_ended(&a->gate, n->id);
        if (user_is_same(users_find_id(&a->users, n->id), n->user))
            continue;
        users_put(&a->users, n->id, n->user);
        n->user = NULL;
        access_recheck_conns(a);
    }
    user_updates_free(updates);
    if (access_has_users(s))
        peer_users_came(s);
    gate_review(s);
}
