/* js_users.c - loads the broker's users from the configuration file.
 *
 * With the JetStream engine the broker has no database in which to store users, so they come from
 * the [user] sections of the file (server/config/config_users.h), at the start and on SIGHUP. */
#include "server/jetstream/jetstream_private.h"

#include "base/mem.h"
#include "server/access/access_private.h"

static bool
is_in_file(const struct config_users *file, uint64_t id)
{
    for (uint32_t i = 0; i < file->count; i++)
        if (file->at[i]->id == id)
            return true;
    return false;
}

/* Unchanged users are left alone, so only the clients of changed users have to log in again. */
void
js_load_users(struct server *s)
{
    const struct config_users *file = &s->config->users;
    struct access             *a    = s->access;
    uint64_t                  *gone = mem_new((a->users.by_id.count + 1) * sizeof *gone);
    size_t                     at = 0, count = 0;
    config_users_warn(file);
    for (const struct user *u; (u = map_next(&a->users.by_id, &at));)
        if (!is_in_file(file, u->id))
            gone[count++] = u->id;
    for (size_t i = 0; i < count; i++)
        users_put(&a->users, gone[i], NULL);
    mem_free(gone);
    for (uint32_t i = 0; i < file->count; i++) {
        const struct user *old = users_find_id(&a->users, file->at[i]->id);
        if (user_is_same(old, file->at[i]))
            continue;
        users_put(&a->users, file->at[i]->id, user_copy(file->at[i]));
        count++;
    }
    if (count > 0)
        access_recheck_conns(a);
}
