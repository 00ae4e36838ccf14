#include "automation/hooks/hook_cover.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_retained.h"
#include "automation/alarms/alarm_state.h"
#include "automation/alarms/blindness.h"

#define ANY_DISK UINT64_MAX

enum {
    GRACE_SCANS = 30,
    ROWS_MAX    = 20000, /* the states of further topics are posted */
};

/* A symptom names the disk that a state "on" concerns. */
struct symptom {
    uint64_t disk;    /* the hash of the broker's name; 0: the state concerns no disk */
    bool     is_full; /* a mere warning speaks for no other state */
};

/* A topic that is on. */
struct cover_row {
    struct list link;
    uint64_t    topic, lamport;
    uint64_t    unstored_lamport; /* 0 unless the topic's last request came from memory */
    uint64_t    spoken_disk;      /* 0 unless the state is a speaker */
    bool        is_covered;
    uint32_t    idle_scans; /* since a scan last found a reason to keep the row */
};

#define ROW_OF(node) LIST_OF(node, struct cover_row, link)

/* Only alarms write a stamp, so a client cannot cover the broker's states.  An alarm publishes with
 * QoS 0 exactly while its disk is full. */
static struct symptom
find_symptom(const struct hook_cover *c, const struct entry *state)
{
    const struct str subject = alarm_topic_strip(state->topic), rest = alarm_topic_strip(subject);
    const uint64_t   broker = hash64(str_cut(rest, 0, str_index(rest, '/')));
    if (!headers_have_line(state->headers, STR(ALARM_STAMP_HEADER)))
        return (struct symptom){0};
    if (filter_match(STR("$SYS/sections/alarm/+"), subject) && headers_have_qos_0(state->headers))
        return (struct symptom){hash64(state->origin), true};
    if (filter_match(STR("$SYS/sections/alarm/+"), subject) && !c->is_member_absent &&
        str_holds(state->body, STR(BLINDNESS_UNHEARD)))
        return (struct symptom){ANY_DISK, false};
    if (filter_match(STR("$SYS/brokers/+/gone"), subject) && !c->is_member_absent)
        return (struct symptom){broker, true};
    if (filter_match(STR("$SYS/brokers/+/disk"), subject))
        return (struct symptom){broker, headers_have_qos_0(state->headers) &&
                                            broker == hash64(state->origin)};
    return (struct symptom){filter_match(STR("$SYS/brokers/+/statistics"), subject) ? broker : 0,
                            false};
}

static bool
has_speaker(struct hook_cover *c, const struct entry *state)
{
    const uint64_t disk = find_symptom(c, state).disk;
    for (struct list *at = c->rows.next; at != &c->rows && ROW_OF(at)->spoken_disk != 0;
         at              = at->next)
        if (ROW_OF(at)->spoken_disk == disk || disk == ANY_DISK)
            return true;
    return false;
}

/* Returns NULL if the table is full. */
static struct cover_row *
add_row(struct hook_cover *c, struct cover_row value)
{
    if (c->by_topic.count == ROWS_MAX)
        return NULL;
    struct cover_row *r = memcpy(mem_new(sizeof *r), &value, sizeof *r);
    map_add(&c->by_topic, r->topic, r);
    list_push_back(r->spoken_disk != 0 ? c->rows.next : &c->rows, &r->link);
    return r;
}

void
hook_cover_forget(struct hook_cover *c, uint64_t topic)
{
    struct cover_row *r = map_get(&c->by_topic, topic);
    if (!r)
        return;
    list_remove(&r->link);
    map_remove(&c->by_topic, topic, r);
    mem_free(r);
}

bool
hook_cover_hides(struct hook_cover *c, const struct entry *state)
{
    const uint64_t    topic = hash64(state->topic) | 1;
    const bool        is_on = alarm_state_is_on(state->body);
    struct cover_row *r     = map_get(&c->by_topic, topic);
    if (r && r->unstored_lamport == state->lamport)
        return true;
    if (r) {
        const bool is_covered = r->is_covered && state->lamport >= r->lamport;
        r->unstored_lamport   = 0;
        if (state->lamport <= r->lamport || (is_on && !is_covered))
            return is_covered;
        hook_cover_forget(c, topic); /* a covered topic's reminder is judged anew */
        if (!is_on)
            return is_covered;
    }
    const struct symptom symptom = find_symptom(c, state);
    if (!is_on || symptom.disk == 0)
        return false;
    struct cover_row row = {
        .topic = topic, .lamport = state->lamport, .is_covered = has_speaker(c, state)};
    if (!row.is_covered && symptom.is_full)
        row.spoken_disk = symptom.disk;
    return add_row(c, row) && row.is_covered;
}

void
hook_cover_on_unstored(struct hook_cover *c, uint64_t topic, uint64_t lamport)
{
    struct cover_row *r = map_get(&c->by_topic, topic);
    r = r ? r : add_row(c, (struct cover_row){.topic = topic, .lamport = lamport});
    if (r)
        r->unstored_lamport = lamport;
}

bool
hook_cover_review(struct hook_cover *c, const struct entry *present, bool is_finished)
{
    struct cover_row *r = map_get(&c->by_topic, hash64(present->topic) | 1);
    if (!r || present->lamport < r->lamport)
        return false;
    if (is_finished) /* no copy will come, and a correction has to pass */
        r->unstored_lamport = 0;
    if (is_finished && !alarm_state_is_on(present->body)) {
        hook_cover_forget(c, r->topic);
    } else if (!is_finished || has_speaker(c, present)) { /* a speaker finds itself */
        r->idle_scans = 0;
    } else if (r->is_covered && r->idle_scans == GRACE_SCANS) {
        hook_cover_forget(c, r->topic);
        return true;
    }
    return false;
}

void
hook_cover_end_scan(struct hook_cover *c)
{
    LIST_EACH(node, &c->rows)
    {
        if (++ROW_OF(node)->idle_scans > GRACE_SCANS)
            hook_cover_forget(c, ROW_OF(node)->topic);
    }
}

void
hook_cover_init(struct hook_cover *c)
{
    *c = (struct hook_cover){0};
    list_init(&c->rows);
}

void
hook_cover_fini(struct hook_cover *c)
{
    LIST_EACH(node, &c->rows)
    {
        mem_free(ROW_OF(node));
    }
    map_fini(&c->by_topic);
}
