#include "core/groups/groups_alarms.h"

#include "base/hash.h"
#include "core/groups/groups_part.h"

static const char *const suffix[GROUP_ALARMS] = {
    [GROUP_ALARM_OF_DEAD] = "/alarm-dead",
    [GROUP_ALARM_OF_AGE]  = "/alarm-after",
};

bool
groups_write_alarm(struct groups *gs, const struct group_definition *definition,
                   enum group_alarm alarm, struct buf *headers, struct buf *body)
{
    const struct group *g     = groups_by_id(gs, hash64(definition->name));
    uint64_t            value = definition->ends               ? 0
                                : alarm == GROUP_ALARM_OF_DEAD ? definition->options.alarm_dead
                                                               : definition->options.alarm_after_ms;
    if (value == g->alarms[alarm].value)
        return false;
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx%s\n", (unsigned long long)g->id,
             suffix[alarm]);
    if (value != 0)
        group_put_number(body, value);
    return true;
}

void
group_alarms_apply(struct group *g)
{
    g->options.alarm_dead     = g->alarms[GROUP_ALARM_OF_DEAD].value;
    g->options.alarm_after_ms = g->alarms[GROUP_ALARM_OF_AGE].value;
}

void
group_alarms_on_record(struct groups *gs, const struct record *r)
{
    struct str body  = r->body;
    uint64_t   id    = 0, value;
    int        alarm = 0;
    while (alarm < GROUP_ALARMS && !group_parse_key(r->key, suffix[alarm], &id))
        alarm++;
    if (alarm == GROUP_ALARMS)
        return;
    struct group *g =
        group_parse_number(&body, &value) ? groups_by_id(gs, id) : groups_peek(gs, id);
    if (!g || r->lamport < g->alarms[alarm].lamport ||
        (r->lamport == g->alarms[alarm].lamport && r->mark.stream < g->alarms[alarm].stream))
        return;
    g->alarms[alarm] = (struct group_alarm_record){value, r->lamport, r->mark.stream};
    group_alarms_apply(g);
}
