/* The reader of dynamic-security.json, the file of Mosquitto's dynamic security plugin.
 *
 * A client has roles, and belongs to groups that have further roles.  A role has rules.  The plugin
 * goes through the client's own roles and then through its groups, each by priority and name, and
 * through the rules of a role by priority.  The first rule that matches decides, or else a default.
 *
 * The plugin checks the filter of a SUBSCRIBE, and then each message that it delivers.  Hearsay has
 * only the right to read a topic, so a user gets the topics that pass both checks. */
#include "base/hash.h"
#include "base/mem.h"
#include "cli/mosquitto/files.h"
#include "cli/mosquitto/rules.h"
#include "cli/mosquitto/users.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "io/secret.h"

#include <limits.h>
#include <stdlib.h>
#include <strings.h>

#define SEND "publishClientSend"
#define RECEIVE "publishClientReceive"
#define SUBSCRIBE "subscribe"

/* An object in an array: a client, a group, a role, a rule, or a reference to one of these. */
struct entry {
    struct str  json;
    const char *name; /* "" for a rule */
    long        priority;
    size_t      index;
};

struct entries {
    struct entry *at;
    size_t        count;
};

struct role {
    const char *name;
    struct role_rule {
        const char *type, *filter; /* `type` is "" if the rule is left out */
        bool        allows;
    } * rule;
    size_t count;
    bool   denies_wildcards; /* in subscriptions, whatever later roles allow */
};

/* A list of these has the roles of a user, in the order in which they are tried. */
struct membership {
    struct entry       rank; /* the group's name, and its priority for this user */
    struct entries     roles;
    struct membership *next;
};

struct reader {
    struct mosquitto_users *users;
    struct findings        *findings;
    struct file_line        at;
    struct entries          clients, roles;
    struct map              role_by_name;
    struct str              defaults;
    /* Mosquitto 2.1 wrote the file.  Earlier versions take %u and %c literally. */
    bool has_placeholders;
};

/* ---- JSON ---- */

/* Returns a null value if the member is missing.  Like the plugin, it ignores the case of keys. */
static struct json_value
get_member(struct str object, const char *key)
{
    struct json_members members;
    const char         *why;
    if (json_parse(object, &members, &why) == ERR_OK)
        for (uint32_t i = 0; i < members.count; i++)
            if (str_eq_nocase(members.at[i].key, str_of(key)))
                return members.at[i].value;
    return (struct json_value){.kind = JSON_KIND_NULL, .raw = STR("")};
}

static bool
is_true(struct str object, const char *key)
{
    return get_member(object, key).kind == JSON_KIND_TRUE;
}

/* Returns "" unless the member is a string. */
static const char *
get_text(struct reader *r, struct str object, const char *key)
{
    struct json_value value = get_member(object, key);
    uint8_t          *room  = mem_new(value.raw.n + 1);
    struct str        text;
    const char       *copy = json_text(&value, room, &text) ? findings_copy(r->findings, text) : "";
    mem_free(room);
    return copy;
}

static long
get_number(struct reader *r, struct str object, const char *key, long fallback)
{
    struct json_value value = get_member(object, key);
    char             *end;
    if (value.kind == JSON_KIND_NULL)
        return fallback;
    long number = strtol(findings_copy(r->findings, value.raw), &end, 10);
    if (value.kind != JSON_KIND_NUMBER || *end != '\0')
        findings_add_error(r->findings, r->at,
                           "\"%s\" has to be a whole number without quotes, not '%.*s'", key,
                           STR_ARG(value.raw));
    return number;
}

static int
compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    int order = strcmp(x->name, y->name);
    return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

/* Returns the objects in the array `key`, sorted.  `name_key` is NULL for rules. */
static struct entries
get_entries(struct reader *r, struct str object, const char *key, const char *name_key)
{
    struct json_value array = get_member(object, key), item;
    struct entries    all   = {0};
    size_t            count = 0;
    if (array.kind != JSON_KIND_ARRAY)
        return all;
    for (struct str rest = json_items(&array); json_items_next(&rest, &item);)
        count += item.kind == JSON_KIND_OBJECT;
    all.at = arena_take(&r->findings->arena, (count + 1) * sizeof *all.at);
    for (struct str rest = json_items(&array); json_items_next(&rest, &item);) {
        if (item.kind != JSON_KIND_OBJECT)
            continue;
        all.at[all.count] =
            (struct entry){.json     = item.raw,
                           .name     = name_key ? get_text(r, item.raw, name_key) : "",
                           .priority = get_number(r, item.raw, "priority", name_key ? -1 : 0),
                           .index    = all.count};
        all.count++;
    }
    qsort(all.at, all.count, sizeof *all.at, compare_entries);
    return all;
}

/* Returns the clients, groups or roles of the file. */
static struct entries
get_definitions(struct reader *r, struct str file, const char *key, const char *name_key)
{
    struct entries all = get_entries(r, file, key, name_key);
    for (size_t i = 1; i < all.count; i++)
        if (strcmp(all.at[i - 1].name, all.at[i].name) == 0)
            findings_add_error(r->findings, r->at, "'%s' is twice among the %s: remove one of them",
                               all.at[i].name, key);
    return all;
}

static int
compare_names(const void *name, const void *entry)
{
    return strcmp(name, ((const struct entry *)entry)->name);
}

/* The plugin ignores a name that is not defined.  It is a typing error, though, by which a user may
 * escape a deny rule. */
static struct entries
get_references(struct reader *r, const struct entry *owner, const char *key, const char *name_key,
               struct entries defined)
{
    struct entries all = get_entries(r, owner->json, key, name_key);
    for (size_t i = 0; i < all.count; i++)
        if (defined.count == 0 ||
            !bsearch(all.at[i].name, defined.at, defined.count, sizeof *defined.at, compare_names))
            findings_add_gap(
                r->findings, r->at,
                "'%s' names '%s', which is not among the %s of the file; check the spelling",
                owner->name, all.at[i].name, key);
    return all;
}

/* ---- roles, clients and groups ---- */

static bool
has_role_name(const void *value, const void *key)
{
    return strcmp(((const struct role *)value)->name, key) == 0;
}

static bool
has_type(const struct role_rule *rule, const char *type)
{
    return strcasecmp(rule->type, type) == 0;
}

static void
read_role(struct reader *r, const struct entry *entry)
{
    struct findings *f    = r->findings;
    struct entries   acls = get_entries(r, entry->json, "acls", NULL);
    struct role     *role = arena_take(&f->arena, sizeof *role);
    bool denies_wildcards = get_member(entry->json, "allowwildcardsubs").kind == JSON_KIND_FALSE;
    *role = (struct role){entry->name, arena_take(&f->arena, (acls.count + 1) * sizeof *role->rule),
                          acls.count, denies_wildcards};
    map_add(&r->role_by_name, hash64(str_of(role->name)), role);
    for (size_t i = 0; i < acls.count; i++) {
        struct role_rule *rule = &role->rule[i];
        struct str        json = acls.at[i].json;
        *rule = (struct role_rule){get_text(r, json, "acltype"), get_text(r, json, "topic"),
                                   is_true(json, "allow")};
        if (has_type(rule, "unsubscribeLiteral") || has_type(rule, "unsubscribePattern"))
            continue; /* a client may always unsubscribe here */
        bool        is_literal = has_type(rule, SUBSCRIBE "Literal");
        const char *why        = client_filter_problem(str_of(rule->filter));
        if (!why && rules_has_placeholder(rule->filter) && (is_literal || !r->has_placeholders))
            why = "Mosquitto took %u and %c literally in this rule, but here they stand for names";
        if (why && rule->allows)
            findings_add_gap(f, r->at, "left out: '%.200s' of the role '%s': %s", rule->filter,
                             role->name, why);
        else if (why)
            findings_add_error(f, r->at, "'%.200s' of the role '%s': %s", rule->filter, role->name,
                               why);
        if (why)
            rule->type = "";
    }
}

static void
add_membership(struct reader *r, struct mosquitto_user *u, struct entry rank, struct entries roles)
{
    struct membership *added = arena_take(&r->findings->arena, sizeof *added), **at = &u->groups;
    while (*at && compare_entries(&(*at)->rank, &rank) <= 0)
        at = &(*at)->next;
    *added = (struct membership){rank, roles, *at};
    *at    = added;
}

static void
read_client(struct reader *r, const struct entry *client)
{
    struct findings *f    = r->findings;
    const char      *hash = get_text(r, client->json, "encoded_password");
    const char      *key  = get_text(r, client->json, "password");
    r->has_placeholders |= hash[0] != '\0';
    if (is_true(client->json, "disabled") ||
        !mosquitto_users_check_name(r->users, r->at, str_of(client->name)))
        return;
    if (get_member(client->json, "clientid").kind == JSON_KIND_STRING) {
        findings_add_gap(f, r->at,
                         "left out: '%s' is tied to one client id, which a user cannot be here; "
                         "remove its \"clientid\" to admit it with any id",
                         client->name);
        return;
    }
    if (hash[0] == '\0' && key[0] != '\0')
        hash = findings_format(f, "$7$%ld$%s$%s", get_number(r, client->json, "iterations", 0),
                               get_text(r, client->json, "salt"), key);
    struct mosquitto_user *u = mosquitto_users_add(r->users, str_of(client->name));
    if (secret_kind_of(str_of(hash)) != SECRET_NONE)
        u->change.hash = hash;
    else if (hash[0] != '\0')
        findings_add_gap(f, r->at,
                         "the hash of '%s' is not known here; give the user a new password",
                         client->name);
    add_membership(r, u, (struct entry){.name = "", .priority = LONG_MAX},
                   get_references(r, client, "roles", "rolename", r->roles));
}

static void
read_group(struct reader *r, const struct entry *group, const char *anonymous_group)
{
    struct entries roles   = get_references(r, group, "roles", "rolename", r->roles);
    struct entries clients = get_references(r, group, "clients", "username", r->clients);
    for (size_t i = 0; i < clients.count; i++) {
        struct mosquitto_user *u = mosquitto_users_find(r->users, str_of(clients.at[i].name));
        if (u && !mosquitto_user_is_anonymous(u))
            add_membership(r, u,
                           (struct entry){.name = group->name, .priority = clients.at[i].priority},
                           roles);
    }
    if (anonymous_group[0] != '\0' && strcmp(group->name, anonymous_group) == 0)
        add_membership(r, mosquitto_users_add(r->users, STR(USER_ANONYMOUS)), *group, roles);
}

/* ---- rights ---- */

/* The rules of one user for one of the plugin's three checks. */
struct check {
    struct ordered_rules rules;
    bool                 is_anonymous;
    /* A literal rule that denies a filter with wildcards denies no topic, because the client can
     * subscribe to each by its name.  It only voids a later literal rule that allows that filter.
     */
    struct user_change denied_literals;
    bool               denies_dollars;   /* see append_rule() */
    bool               denies_wildcards; /* one of the roles so far does */
};

static bool
is_listed(const struct user_filters *list, const char *filter)
{
    for (unsigned i = 0; i < list->count; i++)
        if (strcmp(list->at[i], filter) == 0)
            return true;
    return false;
}

static void
append_rule(const struct reader *r, struct check *c, const struct role_rule *rule)
{
    struct user_filters *literals = &c->denied_literals.may[USER_DENY_SUBSCRIBE];
    if ((c->is_anonymous && strstr(rule->filter, "%u")) ||
        (c->denies_dollars && rule->filter[0] == '$'))
        return;
    if (has_type(rule, SUBSCRIBE "Literal") && strpbrk(rule->filter, "+#")) {
        if (!rule->allows)
            user_filters_add(literals, rule->filter);
        if (c->denies_wildcards || is_listed(literals, rule->filter))
            return;
    }
    rules_append(&c->rules, (struct ordered_rule){rule->filter, rule->allows, r->at});
    /* In a subscribePattern, a leading wildcard also matches filters that begin with '$'. */
    if (!has_type(rule, SUBSCRIBE "Pattern") || !strchr("+#", rule->filter[0]))
        return;
    c->denies_dollars |= !rule->allows;
    if (!c->denies_dollars && rule->filter[0] == '#' && !r->has_placeholders)
        rules_append(&c->rules, (struct ordered_rule){"$SYS/#", true, r->at});
}

static void
append_role(const struct reader *r, struct check *c, const char *name, const char *type)
{
    const struct role *role = map_find(&r->role_by_name, hash64(str_of(name)), has_role_name, name);
    c->denies_wildcards |= role && role->denies_wildcards;
    for (size_t i = 0; role && i < role->count; i++)
        if (has_type(&role->rule[i], type))
            append_rule(r, c, &role->rule[i]);
}

/* Adds the topics for which the user passes the check `kind` to `out`. */
static void
resolve_check(const struct reader *r, const struct mosquitto_user *u, const char *kind,
              struct user_change *out)
{
    struct check c            = {.is_anonymous = mosquitto_user_is_anonymous(u)};
    bool         is_subscribe = strcmp(kind, SUBSCRIBE) == 0;
    for (const struct membership *group = u->groups; group; group = group->next)
        for (size_t i = 0; i < group->roles.count; i++) {
            if (is_subscribe)
                append_role(r, &c, group->roles.at[i].name, SUBSCRIBE "Literal");
            append_role(r, &c, group->roles.at[i].name, is_subscribe ? SUBSCRIBE "Pattern" : kind);
        }
    if (is_true(r->defaults, kind)) {
        append_rule(r, &c, &(struct role_rule){kind, "#", true});
        append_rule(r, &c, &(struct role_rule){kind, "$SYS/#", true});
        /* The default also lets the user receive the other '$' topics that it may subscribe to. */
        const struct user_filters *subscribed = &u->change.may[USER_SUBSCRIBE];
        for (unsigned i = 0; strcmp(kind, RECEIVE) == 0 && i < subscribed->count; i++)
            if (subscribed->at[i][0] == '$')
                append_rule(r, &c, &(struct role_rule){kind, subscribed->at[i], true});
    }
    rules_resolve(r->findings, &c.rules, out,
                  strcmp(kind, SEND) == 0 ? USER_PUBLISH : USER_SUBSCRIBE);
    user_change_fini(&c.denied_literals);
}

void
mosquitto_read_dynamic(struct mosquitto_users *m, const char *file, struct str text)
{
    struct reader       r = {.users = m, .findings = m->findings, .at.file = file};
    struct json_members members;
    const char         *why;
    if (json_parse(text, &members, &why) != ERR_OK) {
        if (!files_refuse_other_kind(r.findings, file, text, FOREIGN_DYNAMIC))
            findings_add_error(r.findings, r.at,
                               "it is not the JSON that the dynamic security plugin writes: %s",
                               why);
        return;
    }
    r.clients                   = get_definitions(&r, text, "clients", "username");
    struct entries groups       = get_definitions(&r, text, "groups", "groupname");
    r.roles                     = get_definitions(&r, text, "roles", "rolename");
    const char *anonymous_group = get_text(&r, text, "anonymousGroup");
    r.defaults                  = get_member(text, "defaultACLAccess").raw;
    map_init(&r.role_by_name);
    for (size_t i = 0; i < r.clients.count; i++)
        read_client(&r, &r.clients.at[i]);
    (void)mosquitto_users_add(m, STR(USER_ANONYMOUS));
    for (size_t i = 0; i < groups.count; i++)
        read_group(&r, &groups.at[i], anonymous_group);
    for (size_t i = 0; i < r.roles.count; i++)
        read_role(&r, &r.roles.at[i]);
    for (struct mosquitto_user *u = m->first; u; u = u->next) {
        struct user_change received = {.name = u->change.name};
        resolve_check(&r, u, SEND, &u->change);
        resolve_check(&r, u, SUBSCRIBE, &u->change);
        resolve_check(&r, u, RECEIVE, &received);
        rules_intersect_reading(r.findings, &u->change, &received);
        user_change_fini(&received);
    }
    map_fini(&r.role_by_name);
    mosquitto_users_finish(m, file);
}
