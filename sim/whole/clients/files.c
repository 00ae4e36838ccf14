#include "sim/whole/clients/files.h"

#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/timeline.h"

#include <stdlib.h>

enum { ANSWER_MS = 6000 };

/* The rules do not look at the topics of probes, meters, rooms and bridges. */
#define LOG_QUERY                                                                                  \
    "SELECT id, topic, body, origin, "                                                             \
    "CAST(round((julianday(time) - 2440587.5) * 86400000) AS INTEGER), lamport, kind FROM log "    \
    "WHERE kind IN ('message', 'late') AND topic NOT LIKE 'probe/%' "                              \
    "AND topic NOT LIKE 'meter/%' AND topic NOT LIKE '$hearsay/%' "                                \
    "AND topic NOT LIKE 'room/%' AND topic NOT LIKE '$alarms/%' "                                  \
    "AND topic NOT LIKE 'bridged/%' AND topic NOT LIKE '$SYS/%' ORDER BY lsn"

static struct copy *
find_copy(struct message_id id)
{
    struct history *h = cast.history;
    for (struct copy *c = h->copies; c < h->copies + h->copies_count; c++)
        if (c->id.stream == id.stream && c->id.seq == id.seq)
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

static void
note_message(void *ctx, const struct str *columns)
{
    struct file      *file  = ctx;
    struct message_id id    = history_parse_id(columns[0]);
    struct str        topic = columns[1];
    struct message   *m     = columns[2].n > 0 ? history_find_message(cast.history, columns[2])
                                               : history_find_blank(cast.history, topic);
    struct copy      *copy  = find_copy(id);
    bool              is_dead_letter = str_starts(topic, STR("$dead/"));
    for (uint32_t level = 0; level < 2 && is_dead_letter; level++)
        topic = str_cut(topic, str_index(topic, '/') + 1, topic.n);
    if (m && !str_eq(topic, str_of(m->topic)))
        m = NULL;
    /* A broker repairs a damaged message only when it reads it, so the file may still have it. */
    if (!m && has_flipped_bit(file->broker)) {
        if (copy)
            copy->holders |= 1u << file->broker;
        return;
    }
    if (file->is_second_pass)
        return;
    if (!copy || copy->message != m) {
        int64_t at = strtoll((const char *)columns[4].p, NULL, 10) - (world_wall_ms() - cast_now());
        copy = history_add_copy(cast.history, m, is_dead_letter, id, inspect_broker_of(columns[3]),
                                at);
    }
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
