/* rules.h - turns Mosquitto's ordered rules into Hearsay's lists of allowed and denied filters.
 *
 * In Mosquitto, the first rule that matches a topic decides.  In Hearsay, a deny rule beats every
 * allow rule.  The two differ only where a deny rule follows an allow rule for the same topic:
 *
 *     allow a/b, deny a/#              the deny rule is dropped, as no later rule allows its topics
 *     allow a/b, deny a/#, allow #     the deny rule has to stay, so a/b is lost; that is a gap
 *
 * The lists never allow a topic that the ordered rules deny. */
#ifndef CLI_MOSQUITTO_RULES_H
#define CLI_MOSQUITTO_RULES_H

#include "cli/access/user.h"
#include "cli/mosquitto/findings.h"

struct ordered_rule {
    const char      *filter; /* valid; may contain %u and %c */
    bool             allows;
    struct file_line at;
};

/* The rules of one user for either publishing or reading.  All zeroes is an empty sequence. */
struct ordered_rules {
    struct ordered_rule *rule;
    unsigned             count;
    bool                 has_overflowed; /* rules_resolve() reports that as an error */
};

/* Appends a rule, unless an earlier one makes it void. */
void rules_append(struct ordered_rules *r, struct ordered_rule rule);
/* Adds the rules to the user's `list`, which is USER_PUBLISH or USER_SUBSCRIBE, and to the deny
 * list that belongs to it.  `r` is empty afterwards. */
void rules_resolve(struct findings *f, struct ordered_rules *r, struct user_change *user,
                   enum user_list list);
/* Restricts the topics that `user` may read to those that `other` may read as well. */
void rules_intersect_reading(struct findings *f, struct user_change *user,
                             const struct user_change *other);
/* Gives the user the topics that Mosquitto allows without an acl_file. */
void rules_allow_all(struct user_change *user);

bool rules_has_placeholder(const char *filter);

#endif
