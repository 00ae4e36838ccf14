#include "automation/health/group_states.h"

#include "automation/alarms/alarm_state.h"
#include "automation/alarms/self_alarm.h"
#include "automation/health/all_clear.h"
#include "base/blob.h"
#include "base/text.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_retained.h"
#include "core/types/types_text.h"
#include "front/render.h"
#include "front/take.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"

#define LABEL "alarm " SELF_ALARM_NAME "\n"
#define STATES ALARM_TOPICS SELF_ALARM_NAME "/"
#define RECORD_ID hash64(STR(LABEL))

static void
protect_states(struct server *s, uint64_t id)
{
    const struct str filter = STR(STATES "+/#");
    if (!s->alarms.known && id == RECORD_ID)
        s->alarms.known = filters_new(&filter, 1);
}

void
group_states_open(struct server *s)
{
    s->sections->on_automaton = protect_states;
}

void
group_states_close(struct server *s)
{
    blob_drop(s->alarms.known);
    s->alarms.known = NULL;
}

struct str
group_states_recall(const struct server *s)
{
    struct str record = sections_get(s, SECTION_AUTOMATON, RECORD_ID);
    str_take_until(&record, '\n');
    return record;
}

static bool
has_subject_of(struct str lines, struct str wanted)
{
    for (struct str line; text_next_line(&lines, &line);)
        if (str_starts(line, str_cut(wanted, 0, str_index(wanted, ' ') + 1)))
            return true;
    return false;
}

static bool
publish_state(struct server *s, struct str line, bool is_on)
{
    const struct str subject = str_take_until(&line, ' ');
    struct buf       topic = {0}, body = {0}, all_clear = {0};
    all_clear_write(subject, &all_clear);
    buf_sayf(&topic, STATES "%.*s", STR_ARG(subject));
    render(&body, is_on ? STR(ALARM_STATE_ON) : STR(ALARM_STATE_OFF));
    render_time(&body, "since", server_wall(s));
    render_string(&body, "alarm", STR(SELF_ALARM_NAME));
    render_string(&body, "topic", subject);
    render_string(&body, "message", is_on ? line : buf_str(&all_clear));
    render(&body, STR("}"));
    const struct str          headers = STR("content-type: application/json\n" RETAIN_HEADER);
    const struct publish_args args    = {
           .topic = buf_str(&topic), .headers = headers, .body = buf_str(&body), .keep = true};
    enum err e = server_publish_own(s, &args);
    buf_fini(&topic);
    buf_fini(&body);
    buf_fini(&all_clear);
    return e == ERR_OK;
}

void
group_states_update(struct group_states *states, struct server *s, struct str lines)
{
    const enum own_outcome outcome = own_receipt_outcome(s, states->receipt);
    struct buf             record  = {0};
    struct coordination    cluster;
    if (!sections_are_loaded(s) || outcome == OWN_PENDING)
        return;
    if (outcome == OWN_LOST)
        sections_put(s, SECTION_AUTOMATON, RECORD_ID, buf_str(&states->before), true);
    states->receipt = own_receipt_open(s);
    server_services(s)->coordination(s, &cluster);
    if (!cluster.is_confirmed || (!s->alarms.known && !s->config->self_alarms))
        return;
    buf_reset(&states->before);
    buf_sayf(&states->before, LABEL "%.*s", STR_ARG(group_states_recall(s)));
    const struct str were_on = str_cut(buf_str(&states->before), strlen(LABEL), states->before.n);
    render(&record, STR(LABEL));
    for (struct str rest = were_on, line; text_next_line(&rest, &line);)
        if (has_subject_of(lines, line) || !publish_state(s, line, false))
            buf_sayf(&record, "%.*s\n", STR_ARG(line));
    /* The first state waits until the record protects it. */
    for (struct str line; s->alarms.known && text_next_line(&lines, &line);)
        if (str_starts(line, STR(GROUP_SUBJECTS)) && !has_subject_of(were_on, line) &&
            publish_state(s, line, true))
            buf_sayf(&record, "%.*s\n", STR_ARG(line));
    own_receipt_extend(s, &states->receipt);
    sections_put(s, SECTION_AUTOMATON, RECORD_ID, buf_str(&record), true);
    buf_fini(&record);
}
