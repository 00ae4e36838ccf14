/* groups_letters.h - counts the dead letters of each work group that nobody has retried.
 *
 * The first retry creates the group's *ledger*: the work group "NAME.dead" for "$dead/NAME/#".  A
 * letter is done there once it has been sent back, so the ledger's backlog is the wanted figure.
 * The commands of earlier releases use the same ledger.  Until a group has one, all of its letters
 * in the log count.  The dispatcher reads those of all groups in one pass.
 *
 * A letter that leaves the log without a retry is *removed*.  A ledger counts it as its own loss.
 * Without one, a pass finds fewer of the letters that were counted before. */
#ifndef CORE_GROUPS_GROUPS_LETTERS_H
#define CORE_GROUPS_GROUPS_LETTERS_H

#include "core/groups/groups_figures.h"

#define DEAD_TOPICS "$dead/"

/* The header lines of a retried job, which no client can write. */
#define AGAIN_HEADERS "again-"
#define AGAIN_OF_HEADER "again-of: " /* the id and wall-clock time of the message that has died */
#define AGAIN_KEY_HEADER "again-once: " /* its key, only for `key_hash`; copies have it, too */
#define AGAIN_GENERATION_HEADER "again-generation: " /* of the group, at the retry */
/* A job whose topic is too long or too deep for "$again/NAME/TOPIC" returns on "$again/NAME", with
 * its topic in this header line. */
#define AGAIN_TOPIC_HEADER "again-topic: "

/* Returns the rest of the first line that begins with `start`, or an empty text. */
static inline struct str
again_find_header(struct str headers, struct str start)
{
    while (headers.n > 0) {
        struct str line = str_take_until(&headers, '\n');
        if (str_starts(line, start))
            return str_cut(line, start.n, line.n);
    }
    return STR("");
}

/* Does the same for the last such line.  In a dead letter, the broker's lines follow the job's. */
static inline struct str
letter_find_header(struct str headers, struct str start)
{
    struct str value = STR("");
    while (headers.n > 0) {
        struct str line = str_take_until(&headers, '\n');
        if (str_starts(line, start))
            value = str_cut(line, start.n, line.n);
    }
    return value;
}

struct group_ledger_names {
    char name[GROUP_NAME_BYTES_MAX + 1];
    char filter[GROUP_NAME_BYTES_MAX + sizeof DEAD_TOPICS "/#"];
};
struct group_ledger_names group_name_ledger(const struct group *g);
/* Returns the group's ledger, or NULL. */
struct group *group_ledger(const struct group *g);
/* Returns the group whose ledger this is, or NULL. */
const struct group *group_of_ledger(const struct group *ledger);
/* Returns true if a ledger could have this name. */
bool group_is_ledger_name(struct str name);
/* Returns the group whose ledger has or will have this name, or NULL. */
const struct group *groups_find_by_ledger_name(const struct groups *gs, struct str name);

/* During a pass, the groups keep their earlier counts.  After its end, each letter counts at once.
 */
void groups_begin_letters(struct groups *gs);
/* `rule_ms` is the `retention` of the letter's topic, or 0. */
void groups_on_letter(struct groups *gs, const struct entry *letter, uint64_t rule_ms);
void groups_end_letters(struct groups *gs);
/* Returns true if this dispatcher has had no pass, or the group has begun anew since the last. */
bool group_needs_letter_pass(const struct group *g);

/* Returns the oldest letter, and sets *rule_ms to the `retention` of its topic. */
struct group_job group_oldest_letter(const struct group *g, uint64_t *rule_ms);

/* ---- for the rest of this folder ---- */

struct group_letters {
    uint64_t         count, found, generation;
    struct wall      newest;
    uint64_t         removed;
    uint64_t         expected; /* letters up to `expected_until` that the pass has yet to find */
    struct wall      expected_until;
    struct group_job oldest, found_oldest;
    uint64_t         rule_ms;
};

/* Returns the stored figures, or zeros if they are those of an earlier group of this name. */
struct group_stored_figures letters_find_stored(const struct group *g);

#endif
