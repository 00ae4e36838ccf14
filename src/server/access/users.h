/* users.h - who may use this broker, and for what: the records "user/ID" that all brokers keep.
 *
 * ID is new each time a user is added.  The record says all of the user at first; what is changed
 * later has records below it, "user/ID/role" and so on, so that changes on both sides of a cut both
 * count.  Where both sides added a user of the same name, the newer one is meant.
 *
 * Callers without a login are the user "anonymous"; gate.h says what holds if there is none. */
#ifndef SERVER_ACCESS_USERS_H
#define SERVER_ACCESS_USERS_H

#include "base/buf.h"
#include "base/map.h"
#include "core/topics/filters.h"
#include "core/types/types_record.h"

#define USER_RECORDS "user/"
#define USER_ANONYMOUS "anonymous"

enum {
    USERS_MAX           = 100000,
    USER_NAME_BYTES_MAX = 64,
    USER_HASH_BYTES_MAX = 199,
    USER_FILTERS_MAX    = 32, /* in each list */
};

enum user_role { ROLE_NONE, ROLE_MONITOR, ROLE_ADMIN, ROLE_COUNT };
enum user_list { MAY_PUBLISH, MAY_SUBSCRIBE, USER_LISTS };

/* One that others can see is not changed any more. */
struct user {
    uint32_t        refs;
    uint64_t        id, lamport; /* of its first record, as is the mark */
    struct mark     mark;
    enum user_role  role;
    char            name[USER_NAME_BYTES_MAX + 1], hash[USER_HASH_BYTES_MAX + 1];
    struct filters *may[USER_LISTS]; /* blobs; NULL: none */
    bool            is_damaged;  /* a record was unreadable, so it has no secret and no rights */
    bool            is_nameless; /* that record had its name; it is called "damaged-ID" */
};

/* One reference, the caller's. */
struct user *user_new(uint64_t id);
struct user *user_copy(const struct user *u);
void         user_keep(struct user *u);
void         user_drop(struct user *u); /* NULL is fine */
/* True if both have the same name, secret and rights, or both are NULL. */
bool user_is_same(const struct user *a, const struct user *b);

/* What members of an object of JSON say of a user; one that is not there changes nothing.  NULL, or
 * what is wrong with it, for people; then some of it may have been taken. */
const char *user_apply_json(struct user *u, struct str object);
/* NULL: fine. */
const char *user_name_problem(struct str name);

/* The members that a user has, in records and in the answers to operators. */
enum user_member { USER_NAME, USER_HASH, USER_ROLE, USER_PUBLISH, USER_SUBSCRIBE, USER_MEMBERS };
struct str user_member_name(enum user_member m);
/* "role":"admin" */
void user_render(const struct user *u, enum user_member m, struct buf *out);

/* What it may do, as a client that calls itself `client`: with both names in the place of %u and
 * %c.  A name that would reach further than one level has no such right.  A reference; NULL: none.
 */
struct filters *user_filters(const struct user *u, enum user_list list, struct str client);

/* ---- out of records ---- */

/* False: the key is no user's. */
bool user_id_of(struct str key, uint64_t *id);
enum { USER_KEY_BYTES = 5 + 16 + 1 }; /* "user/ID" */
void user_key(uint64_t id, char key[USER_KEY_BYTES]);

/* Takes records in the order of their keys, and gives users. */
struct user_reader {
    struct user *user;                        /* in the making */
    void (*found)(void *ctx, struct user *u); /* with its reference */
    void *ctx;
};
void user_reader_add(struct user_reader *r, const struct record *record);
/* Takes the place of a record whose bytes, including `key`, cannot be trusted.  False: the record
 * was not one of a user. */
bool user_reader_add_damaged(struct user_reader *r, struct str key);
void user_reader_end(struct user_reader *r);

/* ---- all of them ---- */

struct users {
    struct map by_id, by_name, by_hash;
    bool       has_anonymous;
    uint32_t   nameless_count;
};

void users_init(struct users *all);
void users_fini(struct users *all);
/* In the place of the one with this id, if there was one.  `u` with its reference; NULL: none. */
void users_put(struct users *all, uint64_t id, struct user *u);
/* Borrowed; NULL: no such user. */
struct user *users_find(const struct users *all, struct str name);
struct user *users_find_id(const struct users *all, uint64_t id);
/* By the hash of a secret that needs no name. */
struct user *users_find_hash(const struct users *all, struct str hash);

#endif
