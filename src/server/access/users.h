/* users.h - the users of a cluster: their names, secrets and rights, and a table to look them up.
 *
 * A user is stored as records, which all brokers replicate. ID is random, and is new each time a
 * user is added.
 *
 *     user/ID          the "first record": the whole user as it was added, as a JSON object
 *     user/ID/role     a later change of the role; likewise /hash, and each list of rules
 *
 * The name never changes. Every other field has a record of its own, so that changes on both sides
 * of a network partition survive: if one side changes the role and the other side the secret, both
 * changes count. If both sides add a user with the same name, the newer user counts.
 *
 * Callers without a login are the user "anonymous"; gate.h says what applies if there is no such
 * user. */
#ifndef SERVER_ACCESS_USERS_H
#define SERVER_ACCESS_USERS_H

#include "base/buf.h"
#include "base/map.h"
#include "core/topics/filters.h"
#include "core/types/types_record.h"

#define USER_RECORDS "user/"
#define USER_ANONYMOUS "anonymous"
/* The `lamport` of a user of the configuration file, who outranks stored users of that name. */
#define USER_OF_FILE UINT64_MAX

enum {
    USERS_MAX            = 100000,
    USER_NAME_BYTES_MAX  = 64,
    USER_HASH_BYTES_MAX  = 199,
    USER_FILTERS_MAX     = 1000,      /* in each of a user's lists */
    USER_FILTERS_OLD_MAX = 32,        /* the same for a broker without CAN_DENY */
    USER_LIST_BYTES_MAX  = 128 << 10, /* one list as JSON, so that a whole user fits into a batch */
};

/* A user with ROLE_NONE has only the rights that the filters give. ROLE_MONITOR may also see the
 * status and the metrics, and read the topics below $SYS/. ROLE_VIEWER sees that and all other
 * topics, but changes nothing, and so has no filters that allow. ROLE_ADMIN may do everything. */
enum user_role { ROLE_NONE, ROLE_MONITOR, ROLE_VIEWER, ROLE_ADMIN, ROLE_COUNT };
/* A deny rule beats every filter that allows a topic, and also ROLE_MONITOR and ROLE_VIEWER. */
enum user_list { MAY_PUBLISH, MAY_SUBSCRIBE, DENY_PUBLISH, DENY_SUBSCRIBE, USER_LISTS };

/* A user is reference-counted, and must not be changed once it is in a table or a connection. The
 * count is not atomic, so only one thread at a time may use a user. */
struct user {
    uint32_t       refs;
    uint64_t       id, lamport; /* `lamport` and `mark` are those of the user's first record */
    struct mark    mark;
    enum user_role role;
    char           name[USER_NAME_BYTES_MAX + 1], hash[USER_HASH_BYTES_MAX + 1];
    /* only for the user of a token (tokens.h): the borrowed text that replaces %u */
    struct str subject;
    /* topic filters, by enum user_list; each is a blob, or NULL if the list is empty */
    struct filters *may[USER_LISTS];
    /* a record was unreadable, so the user has no secret and no rights */
    bool is_damaged;
    /* the real name was lost with that record, and `name` holds the substitute "damaged-ID" */
    bool is_nameless;
    /* the records have a user_role_problem(), so the role is ignored */
    bool is_demoted;
};

/* Returns a user without name, secret or rights. The caller owns the only reference. */
struct user *user_new(uint64_t id);
/* Returns a copy that may be changed without affecting `u`. The caller owns the only reference. */
struct user *user_copy(const struct user *u);
/* Adds a reference. */
void user_keep(struct user *u);
/* Drops a reference, and frees the user with the last one. `u` may be NULL. */
void user_drop(struct user *u);
/* Returns whether both users have the same name, hash, role, `is_damaged` and filters, in the same
 * order. `id`, `lamport` and `mark` are not compared. Either may be NULL, and NULL equals only
 * NULL. */
bool user_is_same(const struct user *a, const struct user *b);
/* Returns true if the user has rules that only brokers with CAN_DENY know. */
bool user_has_extended_rules(const struct user *u);
/* Returns true if one of the user's rules has the placeholder %c. */
bool user_has_client_id_rule(const struct user *u);
/* Returns "admin", "viewer", "monitor", or "" for no role. */
const char *user_role_name(enum user_role role);
/* Returns a static error message if the user's rules contradict its role, or else NULL.  An
 * administrator has no deny rules, since administrators can remove any rule.  A viewer has no
 * filters that allow, since a broker of 0.3.0 would then let it publish or change work groups. */
const char *user_role_problem(const struct user *u);

/* Sets the members of `u` (enum user_member) that the JSON object contains, and copies their texts.
 * A list of filters replaces the old list. Members that are missing or null stay unchanged, and
 * unknown ones are ignored, unless their name begins with "deny". Returns NULL on success, or else
 * a static error message for people. After an error, `u` may be partly changed, and may even hold
 * the invalid name. */
const char *user_apply_json(struct user *u, struct str object);
/* Returns NULL if `name` is a valid user name, or else a static error message for people. A valid
 * name is 1 to USER_NAME_BYTES_MAX bytes of UTF-8, without ':' and ASCII control characters. */
const char *user_name_problem(struct str name);

/* The members of a user's JSON object, in records and in replies to administrators. */
enum user_member {
    USER_NAME,
    USER_HASH,
    USER_ROLE,
    USER_PUBLISH,
    USER_SUBSCRIBE,
    USER_DENY_PUBLISH,
    USER_DENY_SUBSCRIBE,
    USER_MEMBERS
};
/* Returns the member's name in JSON, such as "role". The text is static. */
struct str user_member_name(enum user_member m);
/* The same with '-' for '_', for the configuration file and for the keys of records. */
struct str user_member_word(enum user_member m);
/* Appends one member as JSON, for example "role":"admin", without a comma or braces. `out` must
 * have no limit. */
void user_render(const struct user *u, enum user_member m, struct buf *out);
/* The same for a record. A broker without CAN_DENY would apply a user's filters without their
 * exceptions. So for a user with extended rules, "publish" and "subscribe" are empty, and the
 * filters are in "allow_publish" and "allow_subscribe", which such a broker ignores.
 *
 * Version 0.3.0 would skip the role "viewer", and keep the user's earlier role. So "role" is empty
 * for a viewer, and "allow_role" has the name: at such a broker, a viewer has no rights. */
void user_render_stored(const struct user *u, enum user_member m, struct buf *out);

/* Returns the filters of one of the user's lists, with %u replaced by the user's name and %c by
 * `client`, the MQTT client id, which is empty for other protocols. A viewer gets the filters for
 * reading all topics; other roles are not considered. The caller owns a reference to the result,
 * which is NULL if no filter remains.
 *
 * A filter is left out if the user name or client id that it needs is not exactly one literal topic
 * level. For example, a filter with %c gives no rights to a client whose id is empty or "#". A
 * filter is also left out if the replacement would put '$' at its start, or if the result is not a
 * valid filter. A deny rule is never left out: in these cases, it denies everything from the level
 * of its first placeholder on. */
struct filters *user_filters(const struct user *u, enum user_list list, struct str client);

/* ---- building users from records ---- */

/* Extracts the id from a record key that is "user/ID" or begins with "user/ID/"; the rest of the
 * key is not checked. ID must be exactly 16 hex digits, in either case, and may be 0. Returns false
 * for any other key, and *id is then meaningless. */
bool user_id_of(struct str key, uint64_t *id);
enum { USER_KEY_BYTES = 5 + 16 + 1 }; /* "user/ID" and a zero byte */
/* Writes the key of the user's first record, "user/ID", and a zero byte. ID has 16 hex digits, in
 * lower case. */
void user_key(uint64_t id, char key[USER_KEY_BYTES]);

/* Assembles users from their records. The caller zeroes the struct, sets `found` and `ctx`, adds
 * the records in the order of their keys, and then calls user_reader_end(). Both functions that add
 * a record call found() for the previous user when the record begins a new user. */
struct user_reader {
    struct user *user; /* the user that is being assembled, or NULL */
    /* receives each complete user, and owns the reference */
    void (*found)(void *ctx, struct user *u);
    void *ctx;
};
/* Adds the next record. Deleted records and records of other kinds are ignored. If
 * user_apply_json() rejects the body, the members that it has set until then still count. If
 * that body has deny rules, the user counts as damaged. */
void user_reader_add(struct user_reader *r, const struct record *record);
/* Adds a record whose bytes, including `key`, cannot be trusted. The user that it belongs to loses
 * the secret and all rights. Returns false, and does nothing, if the key does not begin with
 * USER_RECORDS; one wrong byte in that prefix is tolerated. */
bool user_reader_add_damaged(struct user_reader *r, struct str key);
/* Completes the current user, if there is one, and passes it to found(). A user without a name is
 * dropped instead, unless it is damaged: it then gets the name "damaged-ID". The reader holds no
 * memory afterwards, and can be used again. */
void user_reader_end(struct user_reader *r);

/* ---- the table of all users ---- */

struct users {
    struct map by_id, by_name, by_hash;
    bool       has_anonymous;
    uint32_t   nameless_count; /* users with `is_nameless` */
    uint32_t   extended_count; /* users for which user_has_extended_rules() holds */
    /* The user of admin-password-file, or NULL.  It is in no map, and hides others of its name. */
    struct user *file_admin;
};

/* Initialises an empty table. */
void users_init(struct users *all);
/* Frees the table and drops its references. A user that a connection still holds stays valid. */
void users_fini(struct users *all);
/* Puts `u`, whose id must be `id`, into the table, and drops the previous user with this id, if
 * any. The table takes over the caller's reference. If `u` is NULL, the previous user is only
 * removed. The function does not enforce USERS_MAX. */
void users_put(struct users *all, uint64_t id, struct user *u);
/* Returns the newest user with this name, or NULL. Users are ordered by `lamport`, and then by
 * `mark`. The pointer is borrowed until the table changes; call user_keep() to hold it longer. */
struct user *users_find(const struct users *all, struct str name);
/* Returns the user with this id, or NULL. The pointer is borrowed until the table changes. */
struct user *users_find_id(const struct users *all, uint64_t id);
/* Returns the user whose secret has this hash, or NULL. This lets a client log in with a generated
 * secret alone, without a user name: the hash of such a secret has no salt (io/secret.h), so the
 * broker can compute it before it knows the user. A user is not found if a newer user has the same
 * name. The pointer is borrowed until the table changes. */
struct user *users_find_hash(const struct users *all, struct str hash);

#endif
