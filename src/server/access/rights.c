#include "server/access/rights.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/deny.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/topics/side_record.h"
#include "server/access/access_private.h"

#include <stdio.h>

/* The rules of one user for either publishing or reading, with %u and %c replaced. */
struct rules {
    enum user_role  role;
    bool            allows_all, allows_sys;
    struct filters *allowed, *denied;
    struct filters *alarms, *alarm_reads; /* borrowed; only for reading */
};

static enum user_list
deny_list_of(enum user_list list)
{
    return list == MAY_PUBLISH ? DENY_PUBLISH : DENY_SUBSCRIBE;
}

/* A `u` of NULL stands for a caller of an open broker. */
static struct rules
rules_of_role(const struct user *u, enum user_list list)
{
    enum user_role role = u ? u->role : ROLE_ADMIN;
    return (struct rules){.role       = role,
                          .allows_all = role == ROLE_ADMIN,
                          .allows_sys = (role == ROLE_MONITOR || role == ROLE_VIEWER) &&
                                        list == MAY_SUBSCRIBE};
}

/* The result borrows the connection's filters. */
static struct rules
rules_of_conn(const struct conn *c, enum user_list list)
{
    struct rules r = rules_of_role(c->user, list);
    r.allowed      = c->may[list];
    r.denied       = c->may[deny_list_of(list)];
    r.alarms       = list == MAY_SUBSCRIBE ? c->server->alarms.known : NULL;
    r.alarm_reads  = list == MAY_SUBSCRIBE ? c->server->alarms.reads : NULL;
    return r;
}

/* The caller frees the result with drop_rules(). */
static struct rules
make_rules(const struct user *u, enum user_list list, struct str client)
{
    struct rules r = rules_of_role(u, list);
    r.allowed      = user_filters(u, list, client);
    r.denied       = user_filters(u, deny_list_of(list), client);
    return r;
}

static void
drop_rules(struct rules r)
{
    blob_drop(r.allowed);
    blob_drop(r.denied);
}

static bool
is_allowed_by_role(struct rules r, struct str filter)
{
    return r.allows_all || (r.allows_sys && str_starts(filter, STR("$SYS/")));
}

/* Returns the rule FILTER_DOLLAR_TOPICS if the user has it and it covers `filter`, or else NULL. */
static const struct str *
find_dollar_rule(struct rules r, struct str filter)
{
    if (!readable_is_dollar_name(filter))
        return NULL;
    for (uint32_t i = 0; r.allowed && i < r.allowed->count; i++)
        if (str_eq(r.allowed->at[i], STR(FILTER_DOLLAR_TOPICS)))
            return &r.allowed->at[i];
    return NULL;
}

static const struct str *
find_allowing(struct rules r, struct str filter, bool (*fits)(struct str rule, struct str filter))
{
    for (uint32_t i = 0; r.allowed && i < r.allowed->count; i++)
        if (fits(r.allowed->at[i], filter))
            return &r.allowed->at[i];
    return find_dollar_rule(r, filter);
}

static bool allows_topic(struct rules r, struct str topic);
static bool allows_every(struct rules r, struct str filter);

enum { STATES_FILTER_BYTES = sizeof ALARM_TOPICS "/+/#" + SECTION_NAME_BYTES_MAX };

/* Returns the filter for the states of the alarm that an item of `alarm_reads` names. */
static struct str
states_of(struct str item, char room[STATES_FILTER_BYTES])
{
    snprintf(room, STATES_FILTER_BYTES, "%.*s+/#",
             STR_ARG(str_cut(item, 0, item.n - alarm_topic_strip(item).n)));
    return str_of(room);
}

/* The item "#" stands for more topics than the alarm's record can list. */
static bool
allows_alarm_read(struct rules r, struct str item)
{
    const struct str read = alarm_topic_strip(item);
    r.alarm_reads         = NULL;
    if (filter_is_literal(read))
        return allows_topic(r, read);
    return str_eq(read, STR("#")) ? r.allows_all : allows_every(r, read);
}

/* Returns a topic that the user may not read, and that a state or dead letter within `filter` may
 * quote, or else an empty text. */
static struct str
find_barred_read(struct rules r, struct str filter)
{
    char room[STATES_FILTER_BYTES];
    if (!r.alarm_reads || !str_starts(filter, STR("$")))
        return STR("");
    struct str original = deny_original(filter);
    bool is_any = !filter_is_literal(filter) && (original.n == 0 || strchr("+#", original.p[0]));
    if (!is_any && !str_starts(original, STR(ALARM_TOPICS)))
        return STR("");
    for (const struct str *item = r.alarm_reads->at;
         item < r.alarm_reads->at + r.alarm_reads->count; item++)
        if (!allows_alarm_read(r, *item) &&
            (is_any || filter_overlaps(states_of(*item, room), original)))
            return alarm_topic_strip(*item);
    return STR("");
}

/* Returns false for a side record if the user lacks the right to its subject. */
static bool
allows_described(struct rules r, struct str topic)
{
    if (r.allows_all || !topic_is_side_record(topic))
        return true;
    const struct str subject = side_record_subject(topic);
    return subject.n > 0 ? allows_topic(r, subject)
                         : readable_has_widest_rule(r.allowed) && !r.denied;
}

/* Returns the filter for the subjects of the side records that `filter` matches.  It is empty for
 * other filters, and if the subjects may be any topics, even those below $SYS. */
static struct str
find_described(struct str filter)
{
    const struct str subjects =
        topic_is_side_record(filter) ? side_record_subject(filter) : STR("");
    return subjects.n == 0 || strchr("+#", subjects.p[0]) ? STR("") : subjects;
}

static bool
allows_topic(struct rules r, struct str topic)
{
    struct str subject = alarm_topic_subject(r.alarms, topic);
    return (is_allowed_by_role(r, subject) || (r.allowed && filters_match(r.allowed, subject)) ||
            find_dollar_rule(r, subject)) &&
           !(r.denied && readable_is_denied(
                             &(struct readable){.denied = r.denied, .alarms = r.alarms}, topic)) &&
           find_barred_read(r, topic).n == 0 && allows_described(r, subject);
}

static bool
fits_an_alarm(struct rules r, struct str filter, bool (*fits)(struct str rule, struct str filter))
{
    return str_starts(filter, STR(ALARM_TOPICS)) &&
           find_allowing((struct rules){.allowed = r.alarms}, filter, fits);
}

/* Returns the filter for the subjects of the states that a filter matches. */
static struct str
subjects_of(struct str filter)
{
    return alarm_topic_strip(filter).n > 0 ? alarm_topic_strip(filter) : STR("#");
}

static bool
allows_some(struct rules r, struct str filter)
{
    if (filter_is_literal(filter)
            ? !allows_described(r, filter)
            : find_described(filter).n > 0 && !allows_some(r, find_described(filter)))
        return false;
    if (fits_an_alarm(r, filter, filter_overlaps) && !deny_find_covering(r.denied, filter) &&
        (allows_some(r, subjects_of(filter)) ||
         (r.allows_sys && filter_level_is(subjects_of(filter), '#'))))
        return true;
    return (is_allowed_by_role(r, filter) ||
            (find_allowing(r, filter, filter_overlaps) &&
             !(filter_is_literal(filter) && alarm_topic_is_of(r.alarms, filter)))) &&
           !deny_find_covering(r.denied, filter);
}

static bool
allows_every(struct rules r, struct str filter)
{
    if (!r.allows_all && topic_is_side_record(filter) &&
        !(filter_is_literal(filter)
              ? allows_described(r, filter)
              : find_described(filter).n > 0 && allows_every(r, find_described(filter))))
        return false;
    if (r.denied && fits_an_alarm(r, deny_original(filter), filter_overlaps) &&
        deny_find_overlapping(r.denied, subjects_of(deny_original(filter))))
        return false;
    /* A wildcard in the place of the subject's first level also matches "$SYS". */
    bool is_allowed =
        !r.allows_all && fits_an_alarm(r, filter, filter_overlaps)
            ? fits_an_alarm(r, filter, filter_covers) && !strchr("+#", subjects_of(filter).p[0]) &&
                  allows_every(r, subjects_of(filter))
            : is_allowed_by_role(r, filter) || find_allowing(r, filter, filter_covers);
    return is_allowed && !deny_find_overlapping(r.denied, filter) &&
           find_barred_read(r, filter).n == 0;
}

/* ---- the rights of a connection ---- */

bool
conn_has_right(const struct conn *c, enum right right)
{
    return !c->user || c->user->role == ROLE_ADMIN ||
           (right == RIGHT_MONITOR && (c->user->role == ROLE_MONITOR || conn_is_viewer(c)));
}

bool
conn_is_viewer(const struct conn *c)
{
    return c->user && c->user->role == ROLE_VIEWER;
}

bool
conn_has_denied_topics(const struct conn *c)
{
    return c->may[DENY_SUBSCRIBE] != NULL;
}

bool
server_is_alarm_topic(const struct server *s, struct str topic)
{
    return alarm_topic_is_of(s->alarms.existing, topic);
}

bool
conn_may_publish(const struct conn *c, struct str topic)
{
    return !server_is_alarm_topic(c->server, topic) &&
           (!c->user || allows_topic(rules_of_conn(c, MAY_PUBLISH), topic));
}

bool
conn_may_publish_some(const struct conn *c, struct str filter)
{
    return allows_some(rules_of_conn(c, MAY_PUBLISH), filter);
}

bool
conn_may_publish_all(const struct conn *c, struct str filter)
{
    return allows_every(rules_of_conn(c, MAY_PUBLISH), filter);
}

void
conn_set_clearing(struct conn *c, bool is_clearing)
{
    c->is_clearing = is_clearing;
}

bool
conn_may_read(const struct conn *c, struct str topic)
{
    return !c->user || allows_topic(rules_of_conn(c, MAY_SUBSCRIBE), topic);
}

bool
conn_may_subscribe(const struct conn *c, struct str filter)
{
    return allows_some(rules_of_conn(c, MAY_SUBSCRIBE), filter);
}

bool
conn_may_read_all(const struct conn *c, struct str filter)
{
    return allows_every(rules_of_conn(c, MAY_SUBSCRIBE), filter);
}

bool
conn_may_join_share(const struct conn *c, struct str filter)
{
    return !conn_is_viewer(c) && conn_may_read_all(c, filter);
}

static struct readable
share_rules(struct rules r, const struct str *asked, uint32_t asked_count)
{
    struct readable shared = {r.allowed, r.denied, r.alarms, find_dollar_rule(r, STR("$")) != NULL};
    struct str     *more   = mem_new((asked_count + 1) * sizeof *more);
    uint32_t        count  = 0;
    if (r.allows_sys)
        more[count++] = STR("$SYS/+/#");
    for (uint32_t i = 0; i < asked_count; i++) {
        uint32_t same = 0;
        while (same < count && !str_eq(more[same], asked[i]))
            same++;
        if (same == count && find_dollar_rule(r, asked[i]))
            more[count++] = asked[i];
    }
    if (!r.allowed)
        shared.allowed = filters_new(more, count);
    else if (count > 0)
        shared.allowed =
            filters_changed(r.allowed, &(struct filter_change){.add = more, .add_count = count});
    else
        blob_keep(r.allowed);
    mem_free(more);
    if (r.denied)
        blob_keep(r.denied);
    if (r.alarms)
        blob_keep(r.alarms);
    for (uint32_t i = 0; r.alarm_reads && i < r.alarm_reads->count; i++) {
        char room[STATES_FILTER_BYTES];
        if (allows_alarm_read(r, r.alarm_reads->at[i]))
            continue;
        const struct str states = states_of(r.alarm_reads->at[i], room);
        if (shared.denied)
            filters_change(&shared.denied, &(struct filter_change){.add = &states, .add_count = 1});
        else
            shared.denied = filters_new(&states, 1);
    }
    return shared;
}

struct readable
rights_share_reading(const struct conn *c, const struct str *asked, uint32_t asked_count)
{
    return share_rules(rules_of_conn(c, MAY_SUBSCRIBE), asked, asked_count);
}

struct readable
rights_share_publishing(const struct conn *c, const struct str *asked, uint32_t asked_count)
{
    return share_rules(rules_of_conn(c, MAY_PUBLISH), asked, asked_count);
}

uint64_t
rights_reading_version(const struct conn *c, const struct str *asked, uint32_t asked_count)
{
    const struct filters *alarms  = conn_has_right(c, RIGHT_ADMIN) ? NULL : c->server->alarms.known;
    uint64_t              version = 0;
    bool                  may_match_states = false;
    for (uint32_t i = 0; i < asked_count; i++)
        may_match_states |= str_starts(deny_original(asked[i]), STR(ALARM_TOPICS));
    for (uint32_t i = 0; may_match_states && alarms && i < alarms->count; i++)
        version += hash64(alarms->at[i]);
    const struct filters *reads = may_match_states && alarms ? c->server->alarms.reads : NULL;
    for (uint32_t i = 0; reads && i < reads->count; i++)
        version += hash64(reads->at[i]);
    return version;
}

/* ---- the rights of a user who need not be connected ---- */

bool
rights_allow_publish(const struct user *u, struct str client, struct str topic)
{
    struct rules r          = make_rules(u, MAY_PUBLISH, client);
    bool         is_allowed = allows_topic(r, topic);
    drop_rules(r);
    return is_allowed;
}

bool
server_may_publish_as(const struct server *s, const struct login *who, struct str topic)
{
    struct str   name = who->user.n > 0 ? who->user : STR(USER_ANONYMOUS);
    struct user *u    = users_find(&s->access->users, name);
    if (gate_state(s) == GATE_WAITING || server_is_alarm_topic(s, topic))
        return false;
    if (sender_is_of_token(name))
        return token_sender_may_publish(s, who, topic);
    return u ? rights_allow_publish(u, who->client, topic) : server_is_open(s);
}

static enum right_extent
explain_rules(struct rules r, const struct right_question *q, struct buf *reason)
{
    const char       *action   = q->is_publish ? "publish" : "subscribe";
    const struct str *denying  = deny_find_covering(r.denied, q->topic);
    const struct str *covering = find_allowing(r, q->topic, filter_covers);
    const struct str *allowing = covering ? covering : find_allowing(r, q->topic, filter_overlaps);
    if (denying) {
        buf_sayf(reason, "the rule deny-%s '%.*s' forbids it", action, STR_ARG(*denying));
        return EXTENT_NONE;
    }
    if (topic_is_side_record(q->topic) && allowing && !allows_some(r, q->topic)) {
        const struct str subject = side_record_subject(q->topic);
        buf_sayf(reason, "it describes '%.*s', and the user may not %s to that",
                 STR_ARG(subject.n > 0 ? subject : STR("#")), action);
        return EXTENT_NONE;
    }
    if (is_allowed_by_role(r, q->topic) || (r.role == ROLE_VIEWER && covering)) {
        buf_sayf(reason, "the role %s allows it", user_role_name(r.role));
    } else if (allowing) {
        buf_sayf(reason, "the rule %s '%.*s' allows %s", action, STR_ARG(*allowing),
                 covering ? "it" : "some of these topics");
    } else {
        buf_sayf(reason, "no %s rule matches", action);
        if (q->topic.p[0] == '$')
            buf_sayf(reason,
                     "; a rule that begins with # or + matches no topic that begins with $");
        return EXTENT_NONE;
    }
    if ((denying = deny_find_overlapping(r.denied, q->topic)))
        buf_sayf(reason, ", except for what the rule deny-%s '%.*s' forbids", action,
                 STR_ARG(*denying));
    else if (topic_is_side_record(q->topic) && !allows_every(r, q->topic))
        buf_sayf(reason, ", if the user may also %s to the topics that they describe", action);
    return allows_every(r, q->topic) ? EXTENT_ALL : EXTENT_SOME;
}

enum right_extent
server_explain_right(const struct server *s, const struct right_question *q, struct buf *reason)
{
    const struct user *u          = users_find(&s->access->users, q->user);
    bool               is_literal = filter_is_literal(q->topic);
    if (q->is_publish && is_literal && server_is_alarm_topic(s, q->topic)) {
        buf_sayf(reason, ALARM_TOPIC_REFUSAL);
        return EXTENT_NONE;
    }
    if (!u && server_is_open(s)) {
        buf_sayf(reason, "there is no such user, but the broker requires no login, so everybody "
                         "may do everything");
        return EXTENT_ALL;
    }
    if (!u || u->is_damaged) {
        buf_sayf(reason, "%s", u ? "a record of the user is damaged" : "there is no such user");
        return EXTENT_NONE;
    }
    struct rules          r = make_rules(u, q->is_publish ? MAY_PUBLISH : MAY_SUBSCRIBE, q->client);
    struct right_question asked = *q;
    r.alarms                    = q->is_publish ? NULL : s->alarms.known;
    if (fits_an_alarm(r, q->topic, filter_overlaps) && !deny_find_covering(r.denied, q->topic)) {
        asked.topic = subjects_of(q->topic);
        buf_sayf(reason, "the state of an alarm needs the right to its topic, and for '%.*s', ",
                 STR_ARG(asked.topic));
    }
    enum right_extent extent = explain_rules(r, &asked, reason);
    r.alarm_reads            = q->is_publish ? NULL : s->alarms.reads;
    struct str barred        = find_barred_read(r, q->topic);
    if (extent != EXTENT_NONE && barred.n > 0) {
        buf_sayf(reason, "; but an alarm has also read '%.*s', which the user may not",
                 STR_ARG(barred));
        extent = is_literal ? EXTENT_NONE : EXTENT_SOME;
    }
    drop_rules(r);
    if (extent != EXTENT_ALL && q->client.n == 0 && user_has_client_id_rule(u))
        buf_sayf(reason,
                 "; the user has rules with %%c, so the answer may differ with a client id");
    return extent;
}
