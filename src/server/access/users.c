#include "server/access/users.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "codec/json.h"
#include "codec/json_write.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"

#include <stdio.h>
#include <string.h>

/* ---- one user ---- */

struct user *
user_new(uint64_t id)
{
    struct user *u = mem_new(sizeof *u);
    u->refs        = 1;
    u->id          = id;
    return u;
}

struct user *
user_copy(const struct user *u)
{
    struct user *copy = mem_new(sizeof *copy);
    *copy             = *u;
    copy->refs        = 1;
    for (int i = 0; i < USER_LISTS; i++)
        if (copy->may[i])
            blob_keep(copy->may[i]);
    return copy;
}

void
user_keep(struct user *u)
{
    u->refs++;
}

void
user_drop(struct user *u)
{
    if (!u || --u->refs > 0)
        return;
    for (int i = 0; i < USER_LISTS; i++)
        blob_drop(u->may[i]);
    mem_free(u);
}

static bool
have_same_filters(const struct filters *a, const struct filters *b)
{
    return a && b ? filters_are_same(a, b) : a == b;
}

bool
user_is_same(const struct user *a, const struct user *b)
{
    if (!a || !b)
        return a == b;
    for (int i = 0; i < USER_LISTS; i++)
        if (!have_same_filters(a->may[i], b->may[i]))
            return false;
    return a->role == b->role && a->is_damaged == b->is_damaged && a->is_demoted == b->is_demoted &&
           strcmp(a->name, b->name) == 0 && strcmp(a->hash, b->hash) == 0;
}

bool
user_has_extended_rules(const struct user *u)
{
    for (int i = 0; i < USER_LISTS; i++)
        if (u->may[i] && (i >= DENY_PUBLISH || u->may[i]->count > USER_FILTERS_OLD_MAX))
            return true;
    return false;
}

bool
user_has_client_id_rule(const struct user *u)
{
    for (int list = 0; list < USER_LISTS; list++)
        for (uint32_t i = 0; u->may[list] && i < u->may[list]->count; i++)
            if (str_holds(u->may[list]->at[i], STR("%c")))
                return true;
    return false;
}

const char *
user_role_problem(const struct user *u)
{
    if (u->role == ROLE_VIEWER && (u->may[MAY_PUBLISH] || u->may[MAY_SUBSCRIBE]))
        return "a viewer reads all topics and changes nothing, and so cannot have filters for "
               "publish or subscribe: empty both lists, and hide topics with deny-subscribe";
    if (u->role != ROLE_ADMIN || (!u->may[DENY_PUBLISH] && !u->may[DENY_SUBSCRIBE]))
        return NULL;
    return "an administrator may do everything, and so cannot have deny rules: remove the rules or "
           "the role";
}

/* ---- conversion from and to JSON ---- */

static const char *const role_name[ROLE_COUNT] = {"", "monitor", "viewer", "admin"};
static const char *const member_name[] = {"name",      "hash",         "role",          "publish",
                                          "subscribe", "deny_publish", "deny_subscribe"};

struct str
user_member_name(enum user_member m)
{
    return str_of(member_name[m]);
}

struct str
user_member_word(enum user_member m)
{
    return m == USER_DENY_PUBLISH     ? STR("deny-publish")
           : m == USER_DENY_SUBSCRIBE ? STR("deny-subscribe")
                                      : user_member_name(m);
}

const char *
user_name_problem(struct str name)
{
    if (name.n == 0 || name.n > USER_NAME_BYTES_MAX)
        return "a user name has 1 to 64 bytes";
    if (!utf8_is_valid(name))
        return "a user name must be UTF-8";
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == 0x7f || name.p[i] == ':')
            return "a user name must not contain ':' or control characters";
    return NULL;
}

/* Copies a JSON string, unescaped, to `to`. Returns false if the value is no string, contains a
 * zero byte, or is longer than `room` bytes. */
static bool
copy_json_text(const struct json_value *v, char *to, size_t room)
{
    uint8_t    plain[6 * USER_HASH_BYTES_MAX];
    struct str text;
    if (v->raw.n > sizeof plain || !json_text(v, plain, &text) || text.n > room ||
        memchr(text.p, '\0', text.n))
        return false;
    memset(to, 0, room);
    memcpy(to, text.p, text.n);
    return true;
}

static const char *
parse_role(struct user *u, const struct json_value *v)
{
    for (int i = 0; i < ROLE_COUNT; i++)
        if (json_text_is(v, str_of(role_name[i]))) {
            u->role = (enum user_role)i;
            return NULL;
        }
    return "the role of a user is \"admin\", \"viewer\", \"monitor\", or \"\"";
}

static const char *
parse_filters(struct user *u, enum user_list list, const struct json_value *v)
{
    struct str        filter[USER_FILTERS_MAX];
    struct json_value item;
    const char       *problem = NULL;
    uint32_t          n       = 0;
    if (v->kind != JSON_KIND_ARRAY)
        return "the filters of a user are a list, such as [\"sensors/#\"]";
    if (v->raw.n > USER_LIST_BYTES_MAX)
        return "a list of filters has at most 128 KiB: combine filters with + and #";
    uint8_t *room = mem_new(v->raw.n), *at = room;
    for (struct str rest = json_items(v); !problem && json_items_next(&rest, &item); n++) {
        if (n == USER_FILTERS_MAX)
            problem = "a list has at most 1000 filters: combine filters with + and #";
        else if (!json_text(&item, at, &filter[n]))
            problem = "a filter must be a text of at most 512 bytes";
        else
            problem = client_filter_problem(filter[n]);
        at += item.raw.n;
    }
    if (!problem) {
        blob_drop(u->may[list]);
        u->may[list] = n > 0 ? filters_new(filter, n) : NULL;
    }
    mem_free(room);
    return problem;
}

static const char *
parse_lists(struct user *u, const struct json_members *m)
{
    static const struct {
        const char    *member;
        enum user_list list;
    } lists[] = {
        {"publish", MAY_PUBLISH},       {"subscribe", MAY_SUBSCRIBE},
        {"allow_publish", MAY_PUBLISH}, {"allow_subscribe", MAY_SUBSCRIBE},
        {"deny_publish", DENY_PUBLISH}, {"deny_subscribe", DENY_SUBSCRIBE},
    };
    const char *why = NULL;
    /* To ignore a misspelt deny rule would grant what it was meant to deny. */
    for (uint32_t i = 0; i < m->count; i++) {
        struct str key = m->at[i].key;
        if (str_eq_nocase(str_cut(key, 0, 4), STR("deny")) && !str_eq(key, STR("deny_publish")) &&
            !str_eq(key, STR("deny_subscribe")))
            return "write deny rules as \"deny_publish\" and \"deny_subscribe\"";
    }
    for (size_t i = 0; !why && i < sizeof lists / sizeof *lists; i++) {
        const struct json_value *v = json_given(m, str_of(lists[i].member));
        why                        = v ? parse_filters(u, lists[i].list, v) : NULL;
    }
    return why;
}

const char *
user_apply_json(struct user *u, struct str object)
{
    struct json_members      m;
    const struct json_value *v;
    const char              *why = NULL;
    if (json_parse(object, &m, &why) != ERR_OK)
        return why;
    if ((v = json_given(&m, STR("name"))) && !copy_json_text(v, u->name, USER_NAME_BYTES_MAX))
        return "a user name has 1 to 64 bytes";
    if (v && (why = user_name_problem(str_of(u->name))))
        return why;
    if ((v = json_given(&m, STR("hash"))) && !copy_json_text(v, u->hash, USER_HASH_BYTES_MAX))
        return "the hash of a secret is a text of at most 199 bytes";
    if ((v = json_given(&m, STR("role"))) && (why = parse_role(u, v)))
        return why;
    if ((v = json_given(&m, STR("allow_role"))) && json_text_is(v, str_of(role_name[ROLE_VIEWER])))
        u->role = ROLE_VIEWER;
    return parse_lists(u, &m);
}

static void
render_filters(const struct filters *f, struct buf *out)
{
    buf_append(out, STR("["));
    for (uint32_t i = 0; f && i < f->count; i++) {
        buf_append(out, i > 0 ? STR(",") : STR(""));
        CHECK(json_add_text(out, f->at[i]) == ERR_OK);
    }
    buf_append(out, STR("]"));
}

const char *
user_role_name(enum user_role role)
{
    return role_name[role];
}

void
user_render(const struct user *u, enum user_member m, struct buf *out)
{
    const char *const text[] = {u->name, u->hash, role_name[u->role]};
    buf_append(out, STR("\""));
    buf_append(out, user_member_name(m));
    buf_append(out, STR("\":"));
    if (m < USER_PUBLISH)
        CHECK(json_add_text(out, str_of(text[m])) == ERR_OK);
    else
        render_filters(u->may[m - USER_PUBLISH], out);
}

void
user_render_stored(const struct user *u, enum user_member m, struct buf *out)
{
    if (m == USER_ROLE && u->role == ROLE_VIEWER) {
        buf_sayf(out, "\"role\":\"\",\"allow_role\":\"%s\"", role_name[u->role]);
        return;
    }
    if ((m != USER_PUBLISH && m != USER_SUBSCRIBE) || !user_has_extended_rules(u)) {
        user_render(u, m, out);
        return;
    }
    buf_sayf(out, "\"%s\":[],\"allow_%s\":", member_name[m], member_name[m]);
    render_filters(u->may[m - USER_PUBLISH], out);
}

/* ---- filters with %u and %c ---- */

static bool
has_placeholder(struct str filter)
{
    for (size_t i = 0; i + 1 < filter.n; i++)
        if (filter.p[i] == '%' && (filter.p[i + 1] == 'u' || filter.p[i + 1] == 'c'))
            return true;
    return false;
}

static bool
is_one_level(struct str name)
{
    return name.n > 0 && str_index(name, '/') == name.n && filter_is_literal(name);
}

/* Appends the filter to `out`, with the user name for %u and the client id for %c. Returns false if
 * the filter must match nothing: a name is not exactly one literal level, or the result is no valid
 * filter. A name at the start must not begin with '$', which would give access to the broker's own
 * topics. */
static bool
expand_placeholders(struct str filter, struct str user, struct str client, struct buf *out)
{
    for (size_t i = 0; i < filter.n; i++) {
        bool is_name = has_placeholder(str_cut(filter, i, i + 2));
        if (!is_name) {
            buf_append(out, str_cut(filter, i, i + 1));
            continue;
        }
        struct str name = filter.p[++i] == 'u' ? user : client;
        if (!is_one_level(name) || (out->n == 0 && name.p[0] == '$'))
            return false;
        buf_append(out, name);
    }
    return out->n <= TOPIC_BYTES_MAX && !client_filter_problem(buf_str(out));
}

/* Writes the filter to `out`, with "#" in place of the first level that has a placeholder and of
 * all levels after it. */
static void
widen_filter(struct str filter, struct buf *out)
{
    bool has_more;
    buf_reset(out);
    for (struct str level; !has_placeholder(level = filter_level(&filter, &has_more));)
        buf_sayf(out, "%.*s/", STR_ARG(level));
    buf_append(out, STR("#"));
}

struct filters *
user_filters(const struct user *u, enum user_list list, struct str client)
{
    struct filters *f = u->may[list];
    struct str      filter[USER_FILTERS_MAX];
    struct str      name = u->subject.n > 0 ? u->subject : str_of(u->name);
    uint32_t        n = 0, named = 0;
    if (u->role == ROLE_VIEWER && list == MAY_SUBSCRIBE)
        return filters_new((const struct str[]){STR("#"), STR(FILTER_DOLLAR_TOPICS)}, 2);
    if (!f)
        return NULL;
    for (uint32_t i = 0; i < f->count; i++)
        named += has_placeholder(f->at[i]);
    if (named == 0) {
        blob_keep(f);
        return f;
    }
    struct buf *texts = mem_new(named * sizeof *texts), *text = texts;
    for (uint32_t i = 0; i < f->count; i++) {
        if (!has_placeholder(f->at[i])) {
            filter[n++] = f->at[i];
            continue;
        }
        buf_init(text, 0);
        if (expand_placeholders(f->at[i], name, client, text)) {
            filter[n++] = buf_str(text);
        } else if (list >= DENY_PUBLISH) {
            widen_filter(f->at[i], text);
            filter[n++] = buf_str(text);
        }
        text++;
    }
    f = n > 0 ? filters_new(filter, n) : NULL;
    while (text > texts)
        buf_fini(--text);
    mem_free(texts);
    return f;
}

/* ---- building users from records ---- */

void
user_key(uint64_t id, char key[USER_KEY_BYTES])
{
    const size_t at = sizeof USER_RECORDS - 1;
    memcpy(key, USER_RECORDS, at);
    digits_hex64(key + at, id);
    key[at + DIGITS_HEX64] = '\0';
}

bool
user_id_of(struct str key, uint64_t *id)
{
    const size_t at = sizeof USER_RECORDS - 1;
    *id             = 0;
    if (!str_starts(key, STR(USER_RECORDS)) || key.n < at + DIGITS_HEX64 ||
        (key.n > at + DIGITS_HEX64 && key.p[at + DIGITS_HEX64] != '/'))
        return false;
    return digits_read_hex64(key.p + at, id);
}

/* Takes the secret and all rights from a damaged user. A user whose name was lost gets a substitute
 * name, so that the operator can list and remove the user. */
static void
disable_damaged(struct user *u)
{
    u->role = ROLE_NONE;
    memset(u->hash, 0, sizeof u->hash);
    for (int i = 0; i < USER_LISTS; i++) {
        blob_drop(u->may[i]);
        u->may[i] = NULL;
    }
    u->is_nameless = u->name[0] == '\0';
    if (u->is_nameless)
        snprintf(u->name, sizeof u->name, "damaged-%016llx", (unsigned long long)u->id);
}

void
user_reader_end(struct user_reader *r)
{
    struct user *u = r->user;
    r->user        = NULL;
    if (u && u->is_damaged)
        disable_damaged(u);
    if (u && user_role_problem(u)) { /* two sides of a partition have set role and rules */
        u->role       = ROLE_NONE;
        u->is_demoted = true;
    }
    if (u && u->name[0] != '\0')
        r->found(r->ctx, u);
    else
        user_drop(u);
}

void
user_reader_add(struct user_reader *r, const struct record *record)
{
    uint64_t id;
    if (record->body.n == 0 || !user_id_of(record->key, &id))
        return;
    bool is_first = record->key.n == USER_KEY_BYTES - 1;
    if (!r->user || r->user->id != id) {
        user_reader_end(r);
        r->user = user_new(id);
    }
    if (is_first) {
        r->user->lamport = record->lamport;
        r->user->mark    = record->mark;
    }
    /* If a later release wrote the record, the members that this release understands still
     * count, unless a deny rule may be among the others. */
    if (user_apply_json(r->user, record->body) && str_holds(record->body, STR("\"deny")))
        r->user->is_damaged = true;
}

/* The damage may have hit the key, so one wrong byte in its prefix is allowed. */
static bool
is_like_user_key(struct str key)
{
    const struct str prefix = STR(USER_RECORDS);
    size_t           same   = 0;
    for (size_t i = 0; i < prefix.n && i < key.n; i++)
        same += key.p[i] == prefix.p[i];
    return same + 1 >= prefix.n;
}

/* A row keeps its position when its key is damaged.  A row with a longer key than that of a first
 * record therefore belongs to the user before it, whatever id it shows. */
bool
user_reader_add_damaged(struct user_reader *r, struct str key)
{
    uint64_t id;
    if (!is_like_user_key(key))
        return false;
    if (!r->user || key.n == USER_KEY_BYTES - 1) {
        user_reader_end(r);
        r->user = user_new(user_id_of(key, &id) ? id : hash64(key));
    }
    r->user->is_damaged = true;
    return true;
}

/* ---- the table of all users ---- */

void
users_init(struct users *all)
{
    *all = (struct users){0};
}

void
users_fini(struct users *all)
{
    size_t at = 0;
    for (struct user *u; (u = map_next(&all->by_id, &at));)
        user_drop(u);
    user_drop(all->file_admin);
    map_fini(&all->by_id);
    map_fini(&all->by_name);
    map_fini(&all->by_hash);
}

static bool
matches_id(const void *value, const void *key)
{
    return ((const struct user *)value)->id == *(const uint64_t *)key;
}

struct user *
users_find_id(const struct users *all, uint64_t id)
{
    if (all->file_admin && all->file_admin->id == id)
        return all->file_admin;
    return map_find(&all->by_id, id, matches_id, &id);
}

struct name_search {
    struct str   name;
    struct user *user;
};

/* Compares by (lamport, stream, seq), which is also the order of records. */
static bool
is_newer(const struct user *a, const struct user *b)
{
    if (a->lamport != b->lamport)
        return a->lamport > b->lamport;
    return a->mark.stream != b->mark.stream ? a->mark.stream > b->mark.stream
                                            : a->mark.seq > b->mark.seq;
}

/* Keeps the newest user with the wanted name. Always returns false, so that map_find() visits every
 * candidate. */
static bool
visit_namesake(const void *value, const void *key)
{
    struct name_search *n = *(struct name_search *const *)key;
    struct user        *u = (struct user *)(uintptr_t)value;
    if (str_eq(str_of(u->name), n->name) && (!n->user || is_newer(u, n->user)))
        n->user = u;
    return false;
}

struct user *
users_find(const struct users *all, struct str name)
{
    struct name_search found = {name, NULL}, *key = &found;
    if (all->file_admin && str_eq(name, str_of(all->file_admin->name)))
        return all->file_admin;
    (void)map_find(&all->by_name, hash64(name), visit_namesake, &key);
    return found.user;
}

struct hash_search {
    const struct users *all;
    struct str          hash;
};

/* If two users have the same name, the secret of the older one is not accepted. */
static bool
matches_hash(const void *value, const void *key)
{
    const struct user        *u  = value;
    const struct hash_search *of = key;
    return str_eq(str_of(u->hash), of->hash) && users_find(of->all, str_of(u->name)) == u;
}

struct user *
users_find_hash(const struct users *all, struct str hash)
{
    const struct hash_search of = {all, hash};
    return map_find(&all->by_hash, hash64(hash), matches_hash, &of);
}

/* Users without a secret are left out of `by_hash`. There may be thousands of them, and they would
 * all collide in the map, so that each one would be slower to add. */
static bool
has_hash(const struct user *u)
{
    return u->hash[0] != '\0';
}

void
users_put(struct users *all, uint64_t id, struct user *u)
{
    struct user *old = map_find(&all->by_id, id, matches_id, &id);
    if (old) {
        map_remove(&all->by_id, id, old);
        map_remove(&all->by_name, hash64(str_of(old->name)), old);
        if (has_hash(old))
            map_remove(&all->by_hash, hash64(str_of(old->hash)), old);
        all->nameless_count -= old->is_nameless;
        all->extended_count -= user_has_extended_rules(old);
        user_drop(old);
    }
    if (u) {
        all->nameless_count += u->is_nameless;
        all->extended_count += user_has_extended_rules(u);
        map_add(&all->by_id, id, u);
        map_add(&all->by_name, hash64(str_of(u->name)), u);
        if (has_hash(u))
            map_add(&all->by_hash, hash64(str_of(u->hash)), u);
    }
    all->has_anonymous = users_find(all, STR(USER_ANONYMOUS)) != NULL;
}
