#include "automation/hooks/hook_merge.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_retained.h"
#include "automation/alarms/alarm_state.h"
#include "automation/alarms/blindness.h"
#include "automation/expressions/fields.h"
#include "automation/health/troubles.h"

#define STATISTICS_SUBJECTS "$SYS/brokers/+/statistics"

enum {
    LANE_CLOSED_MS = 60000,
    /* If a disk fills up later than this after its warning, the phone hears of both. */
    WARNING_SPEAKS_MS = 300000,
    MEMOS_MAX         = 20000,
};

enum role { ROLE_NONE, ROLE_SPEAKER, ROLE_COVERED };

/* The key is the hash of a lane, of a state's topic, or of a broker's name. */
struct memo {
    struct list link;
    uint64_t    key;
    struct mono due;              /* of a lane */
    uint64_t    unstored_lamport; /* of a topic */
    enum role   role;             /* of a topic */
    uint64_t    speaker;          /* of a broker: the key of a topic */
    struct wall speaks_until;     /* of a broker */
};

static void
drop_oldest_memo(struct hook_merger *m)
{
    struct memo *memo = LIST_OF(m->memos.next, struct memo, link);
    list_remove(&memo->link);
    map_remove(&m->by_key, memo->key, memo);
    mem_free(memo);
}

static struct memo
read_memo(const struct hook_merger *m, uint64_t key)
{
    const struct memo *memo = map_get(&m->by_key, key);
    return memo ? *memo : (struct memo){0};
}

static struct memo *
change_memo(struct hook_merger *m, uint64_t key)
{
    struct memo *memo = map_get(&m->by_key, key);
    if (memo) {
        list_remove(&memo->link);
    } else {
        if (m->by_key.count == MEMOS_MAX)
            drop_oldest_memo(m);
        memo      = mem_new(sizeof *memo);
        memo->key = key;
        map_add(&m->by_key, key, memo);
    }
    list_push_back(&m->memos, &memo->link);
    return memo;
}

void
hook_merge_init(struct hook_merger *m)
{
    map_init(&m->by_key);
    list_init(&m->memos);
}

void
hook_merge_fini(struct hook_merger *m)
{
    size_t at = 0;
    for (struct memo *memo; (memo = map_next(&m->by_key, &at));)
        mem_free(memo);
    map_fini(&m->by_key);
}

/* ---- lanes ---- */

uint64_t
hook_merge_lane_of(const struct entry *state)
{
    struct field_text message;
    if (!fields_find(NULL, state->body, STR("message"), &message) || !message.is_string)
        return 0;
    if (headers_have_line(state->headers, STR(ALARM_OUTAGE_HEADER)))
        return 1;
    return hash64(str_cut(state->topic, 0, state->topic.n - alarm_topic_strip(state->topic).n)) | 1;
}

struct mono
hook_merge_due_time(const struct hook_merger *m, uint64_t lane)
{
    return read_memo(m, lane).due;
}

void
hook_merge_close_lane(struct hook_merger *m, uint64_t lane, struct mono now)
{
    change_memo(m, lane)->due = mono_after(now, LANE_CLOSED_MS);
}

/* ---- a full disk ---- */

/* Returns the broker whose disk has caused the state "on", or an empty text. */
static struct str
find_disk_owner(const struct entry *state)
{
    static const char *const symptoms[][2] = {
        {"$SYS/brokers/+/disk", "disk"},
        {STATISTICS_SUBJECTS, "the disk is"},
        {"$SYS/brokers/+/gone", TROUBLE_CANNOT_STORE},
    };
    const struct str subject = alarm_topic_strip(state->topic), rest = alarm_topic_strip(subject);
    if (!headers_have_line(state->headers, STR(ALARM_STAMP_HEADER)))
        return STR(""); /* a client must not be able to cover the broker's states */
    if (str_starts(subject, STR("$SYS/")) && str_holds(state->body, STR(BLINDNESS_FULL_DISK)))
        return state->origin;
    for (size_t i = 0; i < sizeof symptoms / sizeof *symptoms; i++)
        if (filter_match(str_of(symptoms[i][0]), subject) &&
            str_holds(state->body, str_of(symptoms[i][1])))
            return str_cut(rest, 0, str_index(rest, '/'));
    return STR("");
}

bool
hook_merge_cover(struct hook_merger *m, const struct entry *state)
{
    const uint64_t   topic = hash64(state->topic) | 1;
    const enum role  role  = read_memo(m, topic).role;
    const bool       is_on = alarm_state_is_on(state->body);
    const struct str owner = is_on ? find_disk_owner(state) : STR("");
    if (owner.n == 0) {
        if (role != ROLE_NONE)
            change_memo(m, topic)->role = ROLE_NONE;
        return role == ROLE_COVERED && !is_on;
    }
    struct memo *disk       = change_memo(m, hash64(owner));
    bool         is_warning = str_holds(state->body, STR(TROUBLE_SOON_FULL)) ||
                      filter_match(STR(STATISTICS_SUBJECTS), alarm_topic_strip(state->topic));
    bool is_covered = role != ROLE_SPEAKER && read_memo(m, disk->speaker).role == ROLE_SPEAKER &&
                      (is_warning || state->wall.ms < disk->speaks_until.ms);
    if (!is_covered && role != ROLE_SPEAKER) {
        disk->speaker         = topic;
        disk->speaks_until.ms = is_warning ? state->wall.ms + WARNING_SPEAKS_MS : INT64_MAX;
    }
    change_memo(m, topic)->role = is_covered ? ROLE_COVERED : ROLE_SPEAKER;
    if (is_covered) /* its stored copy may come after the all-clear of the speaker */
        hook_merge_on_accepted(m, topic, state->lamport);
    return is_covered;
}

void
hook_merge_on_accepted(struct hook_merger *m, uint64_t topic, uint64_t unstored_lamport)
{
    if (read_memo(m, topic).unstored_lamport != unstored_lamport)
        change_memo(m, topic)->unstored_lamport = unstored_lamport;
}

bool
hook_merge_is_repeat(const struct hook_merger *m, uint64_t topic, uint64_t lamport)
{
    return lamport != 0 && read_memo(m, topic).unstored_lamport == lamport;
}
