/* groups_owner.h - which user created a work group, so that no user can take all GROUPS_MAX groups.
 *
 * The owner is stored in a record of its own, "group/ID/owner", with the body "GENERATION OWNER".
 * ID is hash64() of the group's name, as 16 hex digits.  The keys of a group's other records have
 * only hex numbers after "group/" (groups.h), so older releases store and replicate the owner
 * record but otherwise ignore it.  The generation of a group name rises each time that the group is
 * deleted.  The record counts only for the generation that it names, so it does not apply to a
 * later group of the same name.  A group that an administrator or a client of an open broker
 * created has no owner, and counts for no user.
 *
 * A group exists only when its definition is on disk.  Until then, a reservation counts in its
 * place; otherwise a client could exceed the limits by sending many requests at once.  Other
 * brokers do not see reservations, so each broker of a cluster can admit a user's limit at the same
 * moment. */
#ifndef CORE_GROUPS_GROUPS_OWNER_H
#define CORE_GROUPS_GROUPS_OWNER_H

#include "core/groups/groups.h"

enum {
    GROUPS_PER_USER_MAX = 100,   /* the caller enforces it, with groups_count_others() */
    GROUP_RESERVED_MS   = 30000, /* a reservation ends after this time at the latest */
};

/* The owner of one group name, from an owner record or from groups_reserve(). */
struct group_owner {
    uint64_t    user;           /* a hash of the user's name; 0: none */
    uint64_t    generation;     /* `user` counts only if the group has this generation */
    struct mono reserved_until; /* until then, the group counts even if it does not exist */
};

/* The result of groups_count_others(). */
struct group_counts {
    uint32_t all, owned;
};
/* Counts the groups that exist or are reserved, except for the one called `name`.  `all` is their
 * total, and `owned` the number that belong to `user` (0 if `user` is 0).  Here and below, `user`
 * is the hash of a user's name, from server_group_owner() in front/groups.h. */
struct group_counts groups_count_others(const struct groups *gs, struct str name, uint64_t user,
                                        struct mono now);
/* Makes `user` the owner of the new group `name` in this broker's memory; 0 means no owner.  The
 * group then counts even while it does not exist, until GROUP_RESERVED_MS have passed or it is
 * deleted.  The owner stays after that time.  Call it after publishing the definition, which is
 * then on its way to the disk.  The function replaces the owner that this broker knows for the
 * name.  It cannot fail, and checks neither the name nor any limit, not even GROUPS_MAX. */
void groups_reserve(struct groups *gs, struct str name, uint64_t user, struct mono now);
/* Returns the owner of the group, or 0 if the group has no owner or does not exist, even if it is
 * reserved.  If two users create a group at once, the last owner record or reservation wins. */
uint64_t groups_owner(const struct groups *gs, struct str name);

/* Appends the headers and the body of the record that makes `user` the owner of a new group, or of
 * an existing one that is about to begin anew.  If
 * `user` is 0, the body stays empty, and the record deletes the owner record instead.  Both buffers
 * must be initialised and have no limit.
 *
 * The caller publishes the record on RECORD_TOPIC.  Publish a new owner before the group's
 * definition, so that a crash cannot leave a group without its owner.  Publish the deletion of an
 * owner after the record that deletes the group. */
void groups_write_owner(struct groups *gs, struct str name, uint64_t user, struct buf *headers,
                        struct buf *body);
/* Does the same for an existing group that goes on as it is. */
void group_write_present_owner(const struct group *g, uint64_t user, struct buf *headers,
                               struct buf *body);
/* Sets a group's owner from an owner record, unless the owner of a later generation is known.  It
 * ignores all other records, including the deletion of an owner record.  Call it for each record
 * that groups_on_record() gets. */
void groups_read_owner(struct groups *gs, const struct record *r);

#endif
