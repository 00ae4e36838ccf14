/* judge.h - checks a history against the rules of rules.def.
 *
 * judge_history() is the interface.  The rest is for the files of this folder, each of which checks
 * the rules of one area.  A check finds an anomaly first, and then asks for each exception whether
 * it applies:
 *
 *     if (is_missing && !judge_excuses(j, EXCEPTION_lost_with_disk, all_disks_were_lost))
 *         judge_violate(j, RULE_acknowledged_is_stored, "%s is missing", m->text); */
#ifndef SIM_WHOLE_RULES_JUDGE_H
#define SIM_WHOLE_RULES_JUDGE_H

#include "sim/whole/rules/timeline.h"

enum exception {
#define RULE(name, promise)
#define EXCEPTION(name, bound_ms, text) EXCEPTION_##name,
#include "sim/whole/rules/rules.def"
    EXCEPTION_END
};

/* BOUND_name is the bound of an exception, in milliseconds. */
enum {
#define RULE(name, promise)
#define EXCEPTION(name, bound_ms, text) BOUND_##name = (bound_ms),
#include "sim/whole/rules/rules.def"
};

/* What a calm cluster has to do at once, it does within this time. */
enum { PROMPT_MS = 2000 };

struct verdict {
    uint32_t violations[RULE_END], exceptions[EXCEPTION_END];
    char     first_violation[RULE_END][400]; /* what happened */
};

void        judge_history(const struct history *h, struct verdict *verdict);
const char *judge_rule_name(enum rule rule);

/* ---- for the areas ---- */

struct judge {
    const struct history  *history;
    const struct timeline *timeline;
    struct verdict        *verdict;
};

void judge_stored(struct judge *j);
void judge_publishes(struct judge *j);
void judge_connections(struct judge *j);
void judge_sessions(struct judge *j);
void judge_deferred(struct judge *j);
void judge_shares(struct judge *j);
void judge_wills(struct judge *j);
void judge_states(struct judge *j);
void judge_jobs(struct judge *j);
void judge_posts(struct judge *j);
void judge_flows(struct judge *j);
void judge_bridges(struct judge *j);
void judge_logins(struct judge *j);
void judge_protocol(struct judge *j);

void judge_violate(struct judge *j, enum rule rule, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Counts the exception if it applies, and returns `applies`. */
bool judge_excuses(struct judge *j, enum exception exception, bool applies);

/* For messages: "%c" with LETTER(broker), and "%.3f" with SECONDS(time). */
#define LETTER(broker) ('A' + (int)(broker))
#define SECONDS(ms) ((ms) >= NEVER ? __builtin_inf() : (double)(ms) / 1000)

static inline int64_t
earlier_of(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t
later_of(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Returns the attempt that was acknowledged first, or NULL. */
const struct attempt *judge_acknowledged(const struct message *m);
/* May every disk have been lost that had the message of this acknowledged attempt? */
bool judge_were_disks_lost(const struct judge *j, const struct attempt *a);
/* Returns how many copies of the message subscribers may have met in the log.  Some of them may be
 * gone from the files. */
uint32_t judge_copies_met(const struct judge *j, const struct message *m);
/* Returns when a commit that is due at `due` is on the broker's disk, unless the broker crashes. */
int64_t judge_find_commit_end(const struct judge *j, uint32_t broker, int64_t due);
/* May wrong clocks have put this acknowledged, delayed message off until the end of the run? */
bool judge_is_not_due(const struct judge *j, const struct message *m);
/* Is the time of the copy true, since nobody had set its origin's clock? */
bool judge_has_true_time(const struct judge *j, const struct copy *c);
/* Could the origin of `second` not know of `first` when it published the same message again? */
bool judge_was_unaware(const struct judge *j, const struct copy *first, const struct copy *second,
                       int64_t bound_ms);
/* Could a wrong clock have made an earlier connection of the client look later than `c`? */
bool judge_may_seem_earlier(const struct judge *j, const struct connection *c);

/* Return the client's accepted connection before or after `c`, or NULL. */
const struct connection *judge_previous_accepted(const struct connection *c);
const struct connection *judge_next_accepted(const struct connection *c);
/* Could a fault have kept the connection's broker from serving it? */
bool judge_was_disturbed(const struct judge *j, const struct connection *c, int64_t from,
                         int64_t to);
/* Returns the earliest time at which the connection may have ended.  A client that reads nothing
 * notices late that its broker has closed it. */
int64_t judge_earliest_end(const struct connection *c);
/* Returns when the broker had certainly handled the client's last acknowledgement of the delivery,
 * or NEVER if that may have been lost with its connection. */
int64_t judge_settled_at(const struct judge *j, const struct delivery *d);
/* Looks among the deliveries that `is_related` to `first`, from that one on, for a repeat that
 * nothing explains.  A delivery does not show which copy of its message it is, so each further copy
 * explains one, and each delivery explains one later delivery for which `may_repeat` holds. Returns
 * NULL, or the repeat and, in *previous, the delivery before it. */
const struct delivery *
judge_find_repeat(struct judge *j, const struct delivery *first,
                  bool (*is_related)(const struct delivery *first, const struct delivery *other),
                  bool (*may_repeat)(struct judge *j, const struct delivery *earlier,
                                     const struct delivery *again),
                  const struct delivery **previous);
/* Did the client visit another broker after `from`, up to its later connection `to`? */
bool judge_has_changed_brokers(const struct connection *from, const struct connection *to);
/* Did the broker's disk refuse writes from about `at` until the broker went down?  A change of a
 * session at that time was then in memory only. */
bool judge_was_not_saved(const struct judge *j, uint32_t broker, int64_t at);
/* Did the client take its session to a broker that this subscription had not reached? */
bool judge_left_interest_behind(const struct judge *j, const struct interest *i);
/* After a commit that has failed or crashed, only peers may have the message.  Were they out of the
 * broker's reach before the repeat? */
bool judge_was_left_with_peers(const struct judge *j, const struct attempt *first,
                               const struct attempt *again);

#endif
