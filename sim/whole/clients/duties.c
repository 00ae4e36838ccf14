#include "sim/whole/clients/duties.h"

#include "sim/whole/clients/cast.h"
#include "sim/whole/clients/channel.h"
#include "sim/whole/rules/judge.h"
#include "sim/whole/web.h"

#include <stdio.h>

enum {
    STEP_MS        = 100,
    ROUND_MS       = 3000,
    REPLICATION_MS = 1000,
    /* A delayed message and a will wait this long, so that each illness begins while one waits. */
    WAIT_MS     = ROUND_MS + 2 * REPLICATION_MS,
    ERRANDS_MAX = 8192,
    TEXT_BYTES  = 160,
};

#define HOOK_URL "http://web/duty"

enum duty { DUTY_JOB, DUTY_HOOK, DUTY_ALARM, DUTY_DELAY, DUTY_WILL, DUTY_SHARE, DUTY_END };

#define DUTY(name)                                                                                 \
    {                                                                                              \
        name, "duty beside an ill broker: " name                                                   \
    }
static const struct {
    const char *name, *counter;
} kinds[DUTY_END] = {DUTY("job"),   DUTY("hook"), DUTY("alarm"),
                     DUTY("delay"), DUTY("will"), DUTY("share")};

/* The index of an errand is the last level of its topic, and also its body. */
struct errand {
    enum duty duty;
    uint32_t  broker;
    int64_t   began_at, accepted_at, due_at;
    uint32_t  owed_by, done_at; /* sets of brokers */
};

/* The clients of one broker. */
struct station {
    uint32_t broker;
    int64_t  well_from;
    struct sender {
        struct caller  caller;
        struct errand *errand;
    } sender[DUTY_END];
    struct caller   worker;
    struct channel *watcher;     /* also a member of the share */
    uint32_t        start_count; /* of the broker, when the watcher connected */
};

static struct {
    struct station       station[WORLD_BROKERS_MAX];
    struct errand        errand[ERRANDS_MAX];
    uint32_t             errand_count;
    uint32_t             ill, well, wavering; /* sets of brokers */
    int64_t              changed_at;          /* when `ill` last changed */
    uint32_t             checked_count[DUTY_END];
    const struct errand *missed[DUTY_END];
    web_handler         *other_handler;
    uint32_t             bound_ms;
} duties = {.bound_ms = DUTIES_RESUME_MS};

/* ---- results ---- */

static void
note_result(struct str topic_or_body, uint32_t brokers)
{
    struct str s = topic_or_body;
    uint64_t   index;
    while (str_index(s, '/') < s.n)
        s = str_cut(s, str_index(s, '/') + 1, s.n);
    CHECK(str_to_u64(s, &index) && index < duties.errand_count);
    struct errand *e = &duties.errand[index];
    if (e->owed_by & brokers & ~e->done_at && cast_now() > e->due_at + PROMPT_MS)
        world_trace("%s %u has waited for %lld ms", kinds[e->duty].name, (unsigned)index,
                    (long long)(cast_now() - e->due_at));
    e->done_at |= brokers;
}

static struct web_answer
serve_hook(const struct web_request *request)
{
    if (strcmp(request->url, HOOK_URL) != 0)
        return duties.other_handler(request);
    note_result(request->body, ANY_BROKER);
    return (struct web_answer){.status = 200, .delay_ms = 5};
}

static void
take_job(void *station)
{
    struct station *s = station;
    caller_request(&s->worker, s->broker, "POST /groups/duty/take?wait=5&limit=8", STR(""), 7000);
}

static void
on_worker_answer(void *station)
{
    struct station *s = station;
    struct str      id;
    char            request[512];
    int             length = 0;
    for (uint32_t i = 0; (id = caller_member(&s->worker, "messages.%u.id", i)).n > 0; i++) {
        note_result(caller_member(&s->worker, "messages.%u.topic", i), ANY_BROKER);
        length += snprintf(request + length, sizeof request - (size_t)length, "%s%.*s",
                           i == 0 ? "POST /groups/duty/done?id=" : ",", STR_ARG(id));
    }
    if (length > 0)
        caller_request(&s->worker, s->broker, request, STR(""), 7000);
    else
        cast_later(s->worker.status / 100 == 2 ? 0 : 1000, take_job, s);
}

static void
send_connect(struct channel *ch, uint32_t number, const char *fields)
{
    char login[TEXT_BYTES] = "";
    if (cast.user)
        snprintf(login, sizeof login, " user=%s password=%s", cast.user, cast.secret);
    CHECK(channel_send(ch, 0, "CONNECT client=%s%u clean=1%s%s", ch->name, number, login, fields));
}

static void
on_watcher_packet(struct channel *ch, const struct packet *p)
{
    if (p->type == MQTT_CONNACK && p->reason == 0)
        channel_send(ch, 1,
                     "SUBSCRIBE qos=1 filter=$alarms/duty/probe/# filter=probe/duty/delay/+ "
                     "filter=probe/duty/will/+ filter=$share/sentries/probe/duty/share/+");
    if (p->type == MQTT_SUBACK && p->reason > 1)
        channel_end(ch, line_close);
    if (p->type != MQTT_PUBLISH)
        return;
    note_result(p->topic, str_holds(p->topic, STR("/share/")) ? ANY_BROKER : 1u << ch->broker);
    if (p->qos > 0)
        channel_send(ch, p->id, "PUBACK");
}

/* A power cut closes no connection, so the watcher also reconnects after each start. */
static void
keep_watching(struct station *s)
{
    static const struct channel_events events = {.packet = on_watcher_packet};
    if (!s->watcher)
        take_job(s);
    else if (s->watcher->line && s->start_count == machine_start_count(s->broker))
        return;
    else
        channel_end(s->watcher, line_reset);
    s->start_count = machine_start_count(s->broker);
    s->watcher     = channel_open("sentry", SITE_OUTSIDE, s->broker, MQTT_5, &events, s);
    send_connect(s->watcher, s->broker, "");
}

/* ---- errands ---- */

static void
on_sender_answer(void *sender)
{
    struct sender *s = sender;
    if (s->caller.status == 201)
        s->errand->accepted_at = cast_now();
    caller_hang_up(&s->caller); /* an idle connection would not notice a power cut */
}

static void
drop_device(void *channel)
{
    channel_end(channel, line_reset);
}

static void
on_device_packet(struct channel *ch, const struct packet *p)
{
    struct errand *e = ch->owner;
    if (p->type != MQTT_CONNACK || p->reason != 0)
        return;
    e->accepted_at = cast_now();
    e->due_at      = cast_now() + WAIT_MS;
    cast_later(WAIT_MS, drop_device, ch);
}

static void
begin_errand(struct station *s, enum duty duty)
{
    static const struct channel_events events = {.packet = on_device_packet};
    char                               text[TEXT_BYTES], body[16];
    uint32_t                           index = duties.errand_count++;
    CHECK(index < ERRANDS_MAX);
    struct errand *e = &duties.errand[index];
    *e               = (struct errand){.duty        = duty,
                                       .broker      = s->broker,
                                       .began_at    = cast_now(),
                                       .accepted_at = NEVER,
                                       .due_at      = cast_now(),
                                       .owed_by     = duties.well};
    if (duty == DUTY_WILL) {
        snprintf(text, sizeof text, " will_topic=probe/duty/will/%u will_payload=gone will_qos=1",
                 index);
        send_connect(channel_open("mayfly", SITE_OUTSIDE, s->broker, MQTT_5, &events, e), index,
                     text);
        return;
    }
    int length =
        snprintf(text, sizeof text, "POST /topics/probe/duty/%s/%u", kinds[duty].name, index);
    if (duty == DUTY_DELAY) {
        snprintf(text + length, sizeof text - (size_t)length, "\nHearsay-Delay: %dms", WAIT_MS);
        e->due_at += WAIT_MS;
    }
    snprintf(body, sizeof body, "%u", index);
    s->sender[duty].errand = e;
    caller_request(&s->sender[duty].caller, s->broker, text, str_of(body), DUTIES_RESUME_MS);
}

static void
begin_round(void *unused)
{
    if (cast.phase == PHASE_FINISHING)
        return;
    cast_later(ROUND_MS, begin_round, unused);
    for (struct station *s = duties.station; s < duties.station + WORLD_BROKERS_MAX; s++) {
        if (machine_is_member(s->broker))
            keep_watching(s);
        for (enum duty duty = 0; duty < DUTY_END; duty++)
            if (duties.well >> s->broker & 1 && !s->sender[duty].caller.is_waiting)
                begin_errand(s, duty);
    }
}

/* ---- the rule ---- */

static uint32_t
find_ill_brokers(void)
{
    uint32_t ill = duties.wavering;
    for (uint32_t n = 0; n < incident_count(); n++) {
        const struct incident *i = incident_at(n);
        if (i->ended_ms < world_now_ms() - STEP_MS || i->kind == INCIDENT_RELOAD ||
            !machine_is_member(i->broker) ||
            (i->other != SITE_OUTSIDE && !machine_is_member(i->other)))
            continue;
        ill |= 1u << i->other | (i->kind == INCIDENT_DELAY ? 0 : 1u << i->broker);
    }
    return ill & ANY_BROKER;
}

static bool
may_be_removed(const struct errand *e)
{
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (e->owed_by >> broker & 1 && faults_retention_ms(broker) > 0 &&
            faults_retention_ms(broker) < cast_now() - e->began_at)
            return true;
    return false;
}

static void
check_errand(struct errand *e)
{
    e->owed_by &= duties.well;
    if (duties.ill >> e->broker & 1 && cast_now() - REPLICATION_MS - STEP_MS <= e->accepted_at)
        e->owed_by = 0;
    int64_t from = e->due_at > duties.changed_at ? e->due_at : duties.changed_at;
    if (e->owed_by == 0 || cast_now() < from + duties.bound_ms || may_be_removed(e))
        return;
    if (e->duty == DUTY_DELAY && incident_find(CLOCK_STEPS, ANY_BROKER, 0, WORLD_NEVER))
        return;
    duties.checked_count[e->duty] += duties.ill != 0;
    world_count(kinds[e->duty].counter, duties.ill != 0);
    if (e->owed_by & ~e->done_at) {
        world_trace("%s %td is overdue at %c", kinds[e->duty].name, e - duties.errand,
                    LETTER(__builtin_ctz(e->owed_by & ~e->done_at)));
        if (!duties.missed[e->duty])
            duties.missed[e->duty] = e;
    }
    e->owed_by = 0;
}

static void
check_errands(void *unused)
{
    uint32_t ill = find_ill_brokers();
    cast_later(STEP_MS, check_errands, unused);
    if (ill != duties.ill)
        duties.changed_at = cast_now();
    duties.ill  = ill;
    duties.well = 0;
    for (struct station *s = duties.station; s < duties.station + WORLD_BROKERS_MAX; s++) {
        if (!machine_is_member(s->broker) ||
            incident_find(NEW_DISKS, 1u << s->broker, 0, WORLD_NEVER))
            s->well_from = NEVER;
        if (ill >> s->broker & 1 && s->well_from != NEVER)
            s->well_from = cast_now() + CALM_MS;
        duties.well |= (uint32_t)(cast_now() >= s->well_from) << s->broker;
    }
    for (uint32_t i = 0; i < duties.errand_count; i++)
        check_errand(&duties.errand[i]);
}

void
duties_set_bound(uint32_t ms)
{
    duties.bound_ms = ms;
}

void
duties_set_wavering(uint32_t brokers)
{
    duties.wavering = brokers;
}

uint32_t
duties_judge(void)
{
    struct buf text   = {0};
    uint32_t   fewest = UINT32_MAX;
    for (enum duty duty = 0; duty < DUTY_END; duty++) {
        const struct errand *e = duties.missed[duty];
        if (e)
            buf_sayf(&text, "; %s %td, which %c %s at %.1f", kinds[duty].name, e - duties.errand,
                     LETTER(e->broker), e->accepted_at == NEVER ? "refused" : "got",
                     (double)e->began_at / 1000);
        fewest = duties.checked_count[duty] < fewest ? duties.checked_count[duty] : fewest;
    }
    if (text.n > 0)
        world_violation("duties_resume", "a broker was well, but errands were overdue%.*s",
                        STR_ARG(buf_str(&text)));
    buf_fini(&text);
    return fewest;
}

/* ---- the start ---- */

void
duties_configure(struct buf *sections)
{
    buf_sayf(sections, "[hook \"duty-hook\"]\ntopic = probe/duty/hook/+\nurl = " HOOK_URL "\n"
                       "[alarm \"duty\"]\ntopic = probe/duty/alarm/+\nwhen = value() >= 0\n");
}

void
troupe_duties(void)
{
    duties.other_handler = web_set_handler(serve_hook);
    /* A job that a broker takes with it waits for its lease, which must be well below 30 s. */
    cast_prepare("POST /groups/duty?topic=probe/duty/job/%23&lease=5s", STR(""));
    for (struct station *s = duties.station; s < duties.station + WORLD_BROKERS_MAX; s++) {
        s->broker = (uint32_t)(s - duties.station);
        caller_init(&s->worker, "sentry", SITE_OUTSIDE, on_worker_answer, s);
        s->worker.secret = cast.secret;
        for (struct sender *sender = s->sender; sender < s->sender + DUTY_END; sender++) {
            caller_init(&sender->caller, "sentry", SITE_OUTSIDE, on_sender_answer, sender);
            sender->caller.secret = cast.secret;
        }
    }
    begin_round(NULL); /* no broker counts as well yet, so this only connects the clients */
    cast_later(STEP_MS, check_errands, NULL);
}
