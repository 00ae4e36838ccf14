#include "automation/hooks/hook_merge.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_retained.h"
#include "automation/alarms/alarm_state.h"
#include "automation/expressions/fields.h"

enum { LANE_OUTAGE = 2, LANE_BLIND = 4 }; /* the lanes of single alarms are odd */

enum {
    CLOSED_MS            = 60000,
    SHARED_CLOSED_MS_MAX = 240000,
    IDLE_MS              = 10000, /* a lane that stays open for this long is not busy */
    LANES_MAX            = 20000, /* a further lane opens the oldest one */
};

struct lane {
    struct list link;
    uint64_t    key;
    struct mono busy_since, due;
};

#define LANE_OF(node) LIST_OF(node, struct lane, link)

void
hook_merge_init(struct hook_merger *m)
{
    map_init(&m->by_key);
    list_init(&m->lanes);
}

void
hook_merge_fini(struct hook_merger *m)
{
    LIST_EACH(node, &m->lanes)
    {
        mem_free(LANE_OF(node));
    }
    map_fini(&m->by_key);
}

uint64_t
hook_merge_lane_of(const struct entry *state)
{
    const struct str  subject = alarm_topic_strip(state->topic);
    struct field_text message;
    if (!fields_find(NULL, state->body, STR("message"), &message) || !message.is_string)
        return 0;
    if (str_starts(subject, STR("$SYS/sections/alarm/")))
        return LANE_BLIND;
    if (headers_have_line(state->headers, STR(ALARM_OUTAGE_HEADER)))
        return LANE_OUTAGE;
    return hash64(str_cut(state->topic, 0, state->topic.n - subject.n)) | 1;
}

struct mono
hook_merge_due_time(const struct hook_merger *m, uint64_t lane)
{
    const struct lane *l = map_get(&m->by_key, lane);
    return l ? l->due : (struct mono){0};
}

void
hook_merge_close_lane(struct hook_merger *m, uint64_t lane, struct mono now)
{
    struct lane *l       = map_get(&m->by_key, lane);
    const bool   is_busy = l && lane % 2 == 0 && !mono_reached(now, mono_after(l->due, IDLE_MS));
    if (l || m->by_key.count == LANES_MAX) {
        l = l ? l : LANE_OF(m->lanes.next);
        list_remove(&l->link);
        map_remove(&m->by_key, l->key, l);
    } else {
        l = mem_new(sizeof *l);
    }
    l->key                 = lane;
    l->busy_since          = is_busy ? l->busy_since : now;
    const uint64_t busy_ms = mono_since(now, l->busy_since);
    l->due                 = mono_min(mono_after(now, busy_ms > CLOSED_MS ? busy_ms : CLOSED_MS),
                                      mono_after(now, SHARED_CLOSED_MS_MAX));
    map_add(&m->by_key, lane, l);
    list_push_back(&m->lanes, &l->link);
}
