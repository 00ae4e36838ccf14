#include "server/config/config_users.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/trace.h"
#include "codec/json_write.h"
#include "io/secret.h"
#include "server/access/users.h"

const char *
config_users_begin_section(struct config_users *u, struct str name)
{
    const char *wrong = user_name_problem(name);
    if (wrong)
        return wrong;
    for (uint32_t i = 0; i < u->count; i++)
        if (u->at[i]->id == hash64(name))
            return "this user has a section already: remove one of them";
    u->at           = mem_resize(u->at, (u->count + 1) * sizeof(struct user *));
    u->at[u->count] = user_new(hash64(name));
    memcpy(u->at[u->count++]->name, name.p, name.n);
    return NULL;
}

/* Sets the member by way of a JSON object, as a change over HTTP does, so that the same checks
 * apply. A filter is appended to those that the user has already. */
static const char *
set_member(struct user *user, enum user_member member, struct str value)
{
    bool                  is_list = member >= USER_PUBLISH;
    const struct filters *before  = is_list ? user->may[member - USER_PUBLISH] : NULL;
    struct json_writer    w;
    struct buf            object;
    buf_init(&object, 0);
    json_write_begin(&w, &object);
    json_write_open(&w, '{');
    json_write_key(&w, user_member_name(member));
    if (is_list)
        json_write_open(&w, '[');
    for (uint32_t i = 0; before && i < before->count; i++)
        json_write_text(&w, before->at[i]);
    json_write_text(&w, value);
    if (is_list)
        json_write_close(&w, ']');
    json_write_close(&w, '}');
    const char *wrong =
        json_write_end(&w) == ERR_OK ? user_apply_json(user, buf_str(&object)) : "it is not UTF-8";
    buf_fini(&object);
    return wrong ? wrong : user_role_problem(user);
}

const char *
config_users_add_line(struct config_users *u, struct str name, struct str value)
{
    for (int member = USER_HASH; member < USER_MEMBERS; member++) {
        if (!str_eq_nocase(name, user_member_word((enum user_member)member)))
            continue;
        if (member == USER_HASH && secret_kind_of(text_clean_value(value)) == SECRET_NONE)
            return "write sha256: and the SHA-256 of a random secret in hex, or what "
                   "mosquitto_passwd writes behind the name";
        if (member >= USER_PUBLISH && text_clean_value(value).p == value.p &&
            text_looks_like_list(value))
            return "write each filter on a line of its own; if the comma is part of the filter, "
                   "put quotes around that";
        return set_member(u->at[u->count - 1], (enum user_member)member, text_clean_value(value));
    }
    return "the settings of a user are hash, role, publish, subscribe, deny-publish and "
           "deny-subscribe";
}

void
config_users_keep(struct config_users *u, struct user *user)
{
    user_keep(user);
    u->at             = mem_resize(u->at, (u->count + 1) * sizeof(struct user *));
    u->at[u->count++] = user;
    u->kept_count++;
}

struct user *
config_users_anonymous(const struct config_users *u)
{
    for (uint32_t i = 0; i < u->count; i++)
        if (strcmp(u->at[i]->name, USER_ANONYMOUS) == 0)
            return u->at[i];
    return NULL;
}

struct str
config_users_name(const struct config_users *u, uint32_t index)
{
    return str_of(u->at[index]->name);
}

void
config_users_list(const struct config_users *u, uint32_t                           index,
                  void (*add)(void *ctx, struct str name, struct str value), void *ctx)
{
    const struct user *user = u->at[index];
    add(ctx, user_member_word(USER_ROLE), str_of(user_role_name(user->role)));
    add(ctx, user_member_word(USER_HASH), str_of(user->hash));
    for (int list = 0; list < USER_LISTS; list++)
        for (uint32_t i = 0; user->may[list] && i < user->may[list]->count; i++)
            add(ctx, user_member_word((enum user_member)(USER_PUBLISH + list)),
                user->may[list]->at[i]);
}

void
config_users_warn(const struct config_users *u)
{
    for (uint32_t i = 0; i < u->count; i++) {
        if (!user_has_client_id_rule(u->at[i]))
            continue;
        tracef(TRACE_WARN,
               "[user \"%s\"] has a filter with %%c: a client chooses its own id, so the user can "
               "use these topics of any client id, and read their history; to keep devices apart, "
               "give each its own user and write %%u",
               u->at[i]->name);
        return; /* a file may have thousands of such users */
    }
}

void
config_users_free(struct config_users *u)
{
    for (uint32_t i = 0; i < u->count; i++)
        user_drop(u->at[i]);
    mem_free(u->at);
    *u = (struct config_users){0};
}
