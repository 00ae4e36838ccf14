#include "sim/whole/clients/files.h"

#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/judge.h"

#include <stdlib.h>

enum { ANSWER_MS = 6000 };

/* The rules do not look at the topics of probes, meters, rooms, editors, founders and bridges. */
#define LOG_QUERY                                                                                  \
    "SELECT id, topic, body, origin, "                                                             \
    "CAST(round((julianday(time) - 2440587.5) * 86400000) AS INTEGER), lamport, kind FROM log "    \
    "WHERE kind IN ('message', 'late') AND topic NOT LIKE 'probe/%' "                              \
    "AND topic NOT LIKE 'meter/%' AND topic NOT LIKE '$influx/%' AND topic NOT LIKE '$hearsay/%' " \
    "AND topic NOT LIKE 'room/%' AND topic NOT LIKE 'edit/%' AND topic NOT LIKE '$alarms/%' "      \
    "AND topic NOT LIKE '$dead/duty/%' AND topic NOT LIKE 'value/%' AND topic <> 'task' "          \
    "AND topic NOT LIKE 'bridged/%' AND topic NOT LIKE '$SYS/%' ORDER BY lsn"

static struct copy *
find_copy(struct message_id id)
{
    struct history *h = cast.history;
    for (struct copy *c = h->copies; c < h->copies + h->copies_count; c++)
        if (history_is_same_id(c->id, id))
            return c;
    return NULL;
}

static bool
has_flipped_bit(uint32_t broker)
{
    return incident_find(1u << INCIDENT_FLIPPED_BIT | 1u << INCIDENT_OLD_DISK, 1u << broker, 0,
                         WORLD_NEVER) &&
           incident_find(1u << INCIDENT_FLIPPED_BIT, ANY_BROKER, 0, WORLD_NEVER);
}

struct file {
    uint32_t broker;
    bool     is_second_pass;
    uint64_t own_stamp; /* the highest among the broker's own messages so far */
};

/* Returns when a correct wall clock showed this time. */
static int64_t
find_true_time(int64_t wall_ms)
{
    int64_t at = wall_ms - (world_wall_ms() - cast_now());
    for (uint32_t n = incident_count(); n-- > 0;)
        if (incident_at(n)->kind == INCIDENT_LEAP && at < (int64_t)incident_at(n)->began_ms)
            at += incident_at(n)->amount;
    return at;
}

/* Reads a row of LOG_QUERY.  Its message is NULL if nobody has published this topic and body. */
static struct stay
parse_row(uint32_t broker, const struct str *columns)
{
    struct str      topic   = columns[1];
    struct message *m       = columns[2].n > 0 ? history_find_message(cast.history, columns[2])
                                               : history_find_blank(cast.history, topic);
    int64_t         wall_ms = strtoll((const char *)columns[4].p, NULL, 10);
    bool            is_dead_letter = str_starts(topic, STR("$dead/"));
    for (uint32_t level = 0; level < 2 && is_dead_letter; level++)
        topic = str_cut(topic, str_index(topic, '/') + 1, topic.n);
    return (struct stay){.message        = m && str_eq(topic, str_of(m->topic)) ? m : NULL,
                         .id             = history_parse_id(columns[0]),
                         .broker         = broker,
                         .origin         = inspect_broker_of(columns[3]),
                         .is_dead_letter = is_dead_letter,
                         .stored_at      = find_true_time(wall_ms),
                         .seen_at        = cast_now(),
                         .gone_at        = NEVER};
}

static bool
prolong_stay(struct stay *s, const struct stay *row)
{
    if (s->broker != row->broker || s->gone_at != NEVER || !history_is_same_id(s->id, row->id))
        return false;
    s->seen_at = row->seen_at;
    return true;
}

/* A damaged row has no message, or a wrong one, but still prolongs the stay that has its id. */
static void
note_stay(void *broker, const struct str *columns)
{
    struct history *h   = cast.history;
    struct stay     row = parse_row(*(const uint32_t *)broker, columns);
    for (struct stay *s = row.message ? row.message->stays : NULL; s; s = s->next)
        if (prolong_stay(s, &row))
            return;
    for (struct stay *s = h->stays + h->stays_count; s-- != h->stays;)
        if (prolong_stay(s, &row))
            return;
    if (row.message)
        history_add_stay(h, &row);
}

static void
look_at_logs(void)
{
    struct history *h = cast.history;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (machine_is_member(broker) && h->retention_ms[broker] != NEVER)
            inspect_file(broker, LOG_QUERY, note_stay, &broker);
    for (struct stay *s = h->stays; s < h->stays + h->stays_count; s++)
        if (s->gone_at == NEVER && s->seen_at < cast_now())
            s->gone_at = cast_now();
}

/* After a leap, a broker may remove a message that an old backup brings back before the end. */
static void
on_look_due(void *timer)
{
    if (cast.history->messages_count > 0 &&
        (plan_has(cast.plan, FAULT_retention) ||
         incident_find(1 << INCIDENT_LEAP, ANY_BROKER, 0, WORLD_NEVER)))
        look_at_logs();
    world_timer_set(timer, LOOK_MS);
}

void
files_watch_retention(void)
{
    static struct world_timer timer = {.fire = on_look_due, .ctx = &timer};
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        cast.history->retention_ms[broker] = faults_retention_ms(broker);
    world_timer_set(&timer, LOOK_MS);
    /* With a retention of days, messages grow old only in a leap.  A look at that moment finds all
     * that the brokers are about to remove. */
    faults_observe_leaps(look_at_logs);
}

static void
note_message(void *ctx, const struct str *columns)
{
    struct file    *file = ctx;
    struct stay     row  = parse_row(file->broker, columns);
    struct message *m    = row.message;
    struct copy    *copy = find_copy(row.id);
    /* A broker repairs a damaged message only when it reads it, so the file may still have it. */
    if (!m && has_flipped_bit(file->broker)) {
        if (copy)
            copy->holders |= 1u << file->broker;
        return;
    }
    if (file->is_second_pass)
        return;
    if (!copy || copy->message != m)
        copy = history_add_copy(cast.history, m, row.is_dead_letter, row.id, row.origin,
                                row.stored_at);
    copy->holders |= 1u << file->broker;
    uint64_t stamp;
    if (m && copy->origin == file->broker && str_to_u64(columns[5], &stamp)) {
        copy->is_misplaced = stamp < file->own_stamp && !str_eq(columns[6], STR("late"));
        file->own_stamp    = stamp > file->own_stamp ? stamp : file->own_stamp;
    }
}

static void
note_state(void *broker, const struct str *columns)
{
    struct message *m = history_find_message(cast.history, columns[0]);
    if (m)
        m->retained_by |= 1u << *(const uint32_t *)broker;
    if (m && m->publisher->role == ROLE_DEVICE)
        m->publisher->state_at[*(const uint32_t *)broker] = m;
}

static void
read_users(struct caller *c, uint32_t broker)
{
    struct history *h = cast.history;
    struct str      name;
    caller_request(c, broker, "GET /users", STR(""), ANSWER_MS);
    caller_await(c);
    for (uint32_t i = 0; (name = caller_member(c, "users.%u.name", i)).n > 0; i++)
        for (struct account *a = h->accounts; a < h->accounts + h->accounts_count; a++)
            if (str_eq(name, str_of(a->name)))
                a->holders |= 1u << broker;
}

void
files_read(struct caller *c)
{
    look_at_logs();
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        if (!inspect_file(broker, LOG_QUERY, note_message, &(struct file){broker, false, 0}) ||
            !inspect_file(broker, "SELECT body FROM retained WHERE topic NOT LIKE 'bridged/%'",
                          note_state, &broker))
            world_violation("logs_are_equal", "the file of %s cannot be read",
                            machine_name(broker));
    }
    /* Only now are the intact copies of all damaged messages known. */
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (has_flipped_bit(broker))
            inspect_file(broker, LOG_QUERY, note_message, &(struct file){broker, true, 0});
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (machine_is_member(broker) && cast.history->accounts_count > 0)
            read_users(c, broker);
}

static void
note_greeting(void *brokers, const struct str *columns)
{
    *(uint32_t *)brokers |= 1u << inspect_broker_of(columns[0]);
}

void
files_check_hearing(struct caller *c)
{
    uint32_t greeters = 0;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        caller_request(c, broker, "POST /topics/probe/greeting", STR("hello"), ANSWER_MS);
        greeters |= (uint32_t)(caller_await(c) == 201) << broker;
    }
    world_run_for(PROMPT_MS);
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        uint32_t heard = 0;
        if (!machine_is_member(broker))
            continue;
        inspect_file(broker,
                     "SELECT origin FROM log WHERE topic = 'probe/greeting' AND length(body) > 0",
                     note_greeting, &heard);
        cast.history->unheard[broker] = greeters & ~heard;
    }
}
