/* incident.c - the record of the faults, from which the checker decides what is excused. */
#include "sim/whole/world_private.h"

#include "base/check.h"

#include <stdio.h>

enum { INCIDENTS_MAX = 8192 };

static const struct {
    const char *name;
    bool        lasts, has_other;
} kinds[INCIDENT_KINDS] = {
    [INCIDENT_STOP]            = {"stop", true, false},
    [INCIDENT_KILL]            = {"kill", true, false},
    [INCIDENT_POWER_CUT]       = {"power cut", true, false},
    [INCIDENT_PAUSE]           = {"pause", true, false},
    [INCIDENT_CUT]             = {"cut", true, true},
    [INCIDENT_DELAY]           = {"delay", true, true},
    [INCIDENT_FULL_DISK]       = {"full disk", true, false},
    [INCIDENT_FAILING_DISK]    = {"failing disk", true, false},
    [INCIDENT_HUNG_DISK]       = {"hung disk", true, false},
    [INCIDENT_SLOW_DISK]       = {"slow disk", true, false},
    [INCIDENT_RESET]           = {"reset", false, true},
    [INCIDENT_RELOAD]          = {"reload", false, false},
    [INCIDENT_CLOCK_STEP]      = {"clock step", false, false},
    [INCIDENT_NEW_ADDRESS]     = {"new address", false, false},
    [INCIDENT_LEAP]            = {"leap of all clocks", false, false},
    [INCIDENT_EMPTY_DISK]      = {"empty log", false, false},
    [INCIDENT_OLD_DISK]        = {"old log", false, true},
    [INCIDENT_LOST_STATISTICS] = {"lost statistics", false, false},
    [INCIDENT_FLIPPED_BIT]     = {"flipped bit", false, false},
    [INCIDENT_FORGET]          = {"forget", false, true},
};

static struct incident record[INCIDENTS_MAX];
static uint32_t        record_count;

static void
trace_incident(const struct incident *i, const char *phase)
{
    const char other[] = {'>', world_letter(i->other), '\0'};
    if (i->amount != 0)
        world_trace("== %s %c%s (%lld)%s", kinds[i->kind].name, world_letter(i->broker),
                    kinds[i->kind].has_other ? other : "", (long long)i->amount, phase);
    else
        world_trace("== %s %c%s%s", kinds[i->kind].name, world_letter(i->broker),
                    kinds[i->kind].has_other ? other : "", phase);
}

void
incident_begin(enum incident_kind kind, uint32_t broker, uint32_t other, int64_t amount)
{
    CHECK(record_count < INCIDENTS_MAX);
    record[record_count] = (struct incident){
        .kind     = kind,
        .broker   = broker,
        .other    = other,
        .amount   = amount,
        .began_ms = world_now_ms(),
        .ended_ms = kinds[kind].lasts ? WORLD_NEVER : world_now_ms(),
        .down_ms  = WORLD_NEVER,
    };
    trace_incident(&record[record_count++], "");
}

void
incident_note_flip(uint32_t broker, const char *topic, const char *body)
{
    incident_begin(INCIDENT_FLIPPED_BIT, broker, broker, 0);
    struct incident *i = &record[record_count - 1];
    snprintf(i->topic, sizeof i->topic, "%s", topic);
    snprintf(i->body, sizeof i->body, "%s", body);
    world_trace("== the bit is in a message of %s", i->topic);
}

void
incident_end(enum incident_kind kind, uint32_t broker, uint32_t other)
{
    for (struct incident *i = record; i < record + record_count; i++) {
        if (i->kind != kind || i->broker != broker || i->other != other ||
            i->ended_ms != WORLD_NEVER)
            continue;
        i->ended_ms = world_now_ms();
        trace_incident(i, " is over");
    }
}

void
incident_note_down(uint32_t broker)
{
    for (struct incident *i = record; i < record + record_count; i++)
        if (i->kind <= INCIDENT_POWER_CUT && i->broker == broker && i->down_ms == WORLD_NEVER)
            i->down_ms = world_now_ms();
}

uint32_t
incident_count(void)
{
    return record_count;
}

const struct incident *
incident_at(uint32_t index)
{
    CHECK(index < record_count);
    return &record[index];
}

const char *
incident_name(enum incident_kind kind)
{
    return kinds[kind].name;
}

const struct incident *
incident_find(uint32_t kind_set, uint32_t brokers, uint64_t from_ms, uint64_t to_ms)
{
    for (uint32_t n = record_count; n > 0; n--) {
        const struct incident *i = &record[n - 1];
        if (kind_set >> i->kind & 1 && brokers >> i->broker & 1 && i->began_ms <= to_ms &&
            i->ended_ms >= from_ms)
            return i;
    }
    return NULL;
}
