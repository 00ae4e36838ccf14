/* Sensors in rooms, which alarms watch and republish sections copy.
 *
 * A body is {"t":35,"n":17}, where `n` counts the readings.  The sensor of the last room goes on
 * after the faults, and the others fall silent.  An operator deletes the first room now and then.
 * *Probes* die and recover, each in its own way.  After the faults, the last one outlives the
 * others. A run has these clients only with `--clients rooms`.
 *
 * The rules need only the files at the end, and no history, so they are checked here:
 *
 *     alarm_agrees_with_reading  at each broker, each alarm's state follows the last reading
 *     alarm_changes_only         while brokers only restart one by one, no state is repeated
 *     dead_probe_is_noticed      at each broker, exactly the dead probes are on with "no-data"
 *     live_probe_is_not_blamed   while brokers only restart one by one, "no-data" follows a pause
 *     reading_is_republished     each reading has a copy; with `every`, the last one has
 *     reading_is_copied_once     while brokers only restart one by one, it has only one */
#include "sim/whole/clients/cast.h"

#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/judge.h"

#include <stdio.h>
#include <stdlib.h>

enum { ANSWER_MS = 6000, LINKING_MS = 4000, ROOMS = 4, TEXT_BYTES = 80 };
enum { POLL_MS = 1000, FORGETTING_MS = 70000, PROBE_MS = 2000, OUTLIVING_MS = 20000 };

struct sensor {
    struct caller caller;
    uint32_t      room;
};

enum death { DEATH_SILENT, DEATH_WORDS, DEATH_STUCK_TIME, DEATH_PASSING, DEATHS };

struct mortal_probe {
    struct caller caller;
    enum death    death;
    bool          is_dead;
    int64_t       measured_ms;
};

static struct {
    bool                is_active;
    uint32_t            reading_count;
    struct sensor       sensor[ROOMS];
    struct mortal_probe probe[DEATHS];
    struct caller       eraser;
    /* The highest Lamport time among the readings of the first room, now and at the last deletion.
     */
    uint64_t newest_stamp, deleted_stamp;
} rooms;

void
rooms_configure(struct buf *sections)
{
    buf_sayf(sections,
             "[alarm \"warm\"]\ntopic = room/+\nwhen = value('t') > 30\nuntil = value('t') < 28\n"
             "[alarm \"slow\"]\ntopic = room/+\nwhen = value('t') > 30\nfor = 2s\n"
             "[alarm \"quiet\"]\ntopic = room/+\nsilent = 10s\n"
             "[alarm \"probe\"]\ntopic = room/probe/+\nwhen = value('t') > 30\nno-data = 10s\n"
             "[republish \"copy\"]\ntopic = room/+ -> room/copy/+\n"
             "[republish \"calm\"]\ntopic = room/+ -> room/calm/+\nevery = 2s\n");
}

/* ---- requests ---- */

static void
send_reading(void *ctx)
{
    struct sensor *s = ctx;
    char           request[TEXT_BYTES], body[TEXT_BYTES];
    bool           is_last = s->room == ROOMS - 1;
    if (s->caller.is_waiting || (cast.phase != PHASE_BUSY && !is_last))
        return;
    snprintf(request, sizeof request, "POST /topics/room/%u%s", s->room,
             s->room == 1 && world_chance(50) ? "?acks=0" : "");
    snprintf(body, sizeof body, "{\"t\":%d,\"n\":%u}",
             cast.phase == PHASE_BUSY ? (int)CAST_ONE_OF(20, 20, 29, 35, 35) : 29,
             ++rooms.reading_count);
    world_trace("room/%u has the reading %s", s->room, body);
    caller_request(&s->caller, cast_any_broker(), request, str_of(body), ANSWER_MS);
}

/* In the body, `at` is the simulator's time, which no fault of a clock changes. */
static void
send_probe_reading(void *ctx)
{
    static const char *const words[] = {"null", "\"nan\"", "\"unavailable\"", "\"unknown\""};
    struct mortal_probe     *p       = ctx;
    char                     request[TEXT_BYTES], body[TEXT_BYTES];
    bool is_busy = cast.phase == PHASE_BUSY, has_clock = p->death == DEATH_STUCK_TIME;
    p->is_dead = is_busy ? p->is_dead != world_chance(12) : p->death != DEATH_PASSING;
    if (p->caller.is_waiting || (p->is_dead && p->death == DEATH_SILENT))
        return;
    if (!p->is_dead || p->measured_ms == 0)
        p->measured_ms = world_wall_ms();
    snprintf(request, sizeof request, "POST /topics/room/probe/%d\nHearsay-Meta-%s: %lld",
             (int)p->death, has_clock ? "measured" : "sent", (long long)p->measured_ms);
    const char *value = is_busy && world_chance(30) ? "35" : "20";
    snprintf(body, sizeof body, "{\"t\":%s,\"alive\":%d,\"at\":%llu}",
             p->is_dead && !has_clock ? words[CAST_ONE_OF(0, 1, 2, 3)] : value, !p->is_dead,
             (unsigned long long)world_now_ms());
    world_trace("room/probe/%d has the reading %s", (int)p->death, body);
    caller_request(&p->caller, cast_any_broker(), request, str_of(body), ANSWER_MS);
}

static void
note_stamp(void *caller)
{
    uint64_t stamp;
    if (str_to_u64(caller_member(caller, "lamport"), &stamp) && stamp > rooms.newest_stamp)
        rooms.newest_stamp = stamp;
}

static void
send_deletion(void *unused)
{
    (void)unused;
    if (rooms.eraser.is_waiting || cast.phase != PHASE_BUSY)
        return;
    rooms.deleted_stamp = rooms.newest_stamp;
    caller_request(&rooms.eraser, cast_any_broker(), "DELETE /topics/room/0", STR(""), ANSWER_MS);
}

void
troupe_rooms(void)
{
    rooms.is_active = true;
    for (struct sensor *s = rooms.sensor; s < rooms.sensor + ROOMS; s++) {
        s->room = (uint32_t)(s - rooms.sensor);
        caller_init(&s->caller, "sensor", SITE_OUTSIDE, s->room == 0 ? note_stamp : NULL,
                    &s->caller);
        s->caller.secret = cast.secret;
        cast_repeat(50, s->room == 2 ? 20000 : 2500, send_reading, s);
        cast_on_stir(send_reading, s);
    }
    for (struct mortal_probe *p = rooms.probe; p < rooms.probe + DEATHS; p++) {
        p->death = (enum death)(p - rooms.probe);
        caller_init(&p->caller, "probe", SITE_OUTSIDE, NULL, NULL);
        p->caller.secret = cast.secret;
        cast_repeat(500, 3000, send_probe_reading, p);
    }
    caller_init(&rooms.eraser, "eraser", SITE_OUTSIDE, NULL, NULL);
    rooms.eraser.secret = cast.secret;
    if (world_chance(50))
        cast_repeat(3000, 20000, send_deletion, NULL);
}

/* Reads the answer of GET /cluster. */
static bool
lists_lost_member(const struct caller *c)
{
    for (uint32_t i = 0; caller_member(c, "members.%u.host", i).n > 0; i++)
        if (str_eq(caller_member(c, "members.%u.reachable", i), STR("false")))
            return true;
    return false;
}

/* A broker that has lost both its disk and its address cannot prove that the member at the old
 * address was itself.  It forgets that member only after a long silence. */
void
rooms_await_hearing(struct caller *c)
{
    uint64_t end_ms = world_now_ms() + FORGETTING_MS;
    while (rooms.is_active && lists_lost_member(c) && world_now_ms() < end_ms) {
        world_run_for(POLL_MS);
        inspect_await_cluster(c, 0);
    }
}

/* ---- the rules: each query returns what is wrong ---- */

/* The JSON of the retained state `s`.  A flipped bit changes its closing brace, and the broker
 * repairs that only when it reads the message, so these queries restore the brace themselves. */
#define STATE_JSON "(substr(CAST(s.body AS TEXT), 1, length(CAST(s.body AS TEXT)) - 1) || '}')"
#define TABLES                                                                                     \
    "WITH message AS (SELECT topic, id, lamport, CAST(body AS TEXT) AS body, "                     \
    "  CAST(headers AS TEXT) AS headers FROM log WHERE kind IN ('message', 'late')), "             \
    "reading AS MATERIALIZED (SELECT *, body ->> 't' AS t, "                                       \
    "  row_number() OVER (PARTITION BY topic ORDER BY lamport DESC, id DESC) AS age "              \
    "  FROM message WHERE topic LIKE 'room/_' AND json_valid(body)), "                             \
    "state AS (SELECT topic, " STATE_JSON " ->> 'state' AS state, "                                \
    "  CAST(substr(CAST(headers AS TEXT), instr(CAST(headers AS TEXT), 'alarm-stamp: ') + 13) "    \
    "  AS INTEGER) AS stamp FROM retained s WHERE topic LIKE '$alarms/%/room/_') "

/* A state may have a cause that is newer than the last reading of the log, if a fault has lost
 * that reading.  It is then right, too.  If the newest reading is deleted, a topic has none, even
 * if the deletion has spared a concurrent reading that had lost against it. */
#define WRONG_STATES                                                                               \
    TABLES ", wish(alarm, topic, lamport, body, state) AS ("                                       \
           "SELECT 'warm', topic, max(lamport), body, iif(t > 30, 'on', 'off') FROM reading "      \
           "  WHERE age = 1 AND t <> 29 GROUP BY topic UNION ALL "                                 \
           "SELECT 'slow', topic, lamport, body, iif(t > 30, 'on', 'off') FROM reading "           \
           "  WHERE age = 1 UNION ALL "                                                            \
           "SELECT 'quiet', topic, lamport, body, 'on' FROM reading "                              \
           "  WHERE age = 1 AND topic <> 'room/3' UNION ALL "                                      \
           "SELECT 'quiet', topic, lamport, body, 'off' FROM reading "                             \
           "  WHERE age = 1 AND topic = 'room/3' AND (SELECT count(*) FROM reading "               \
           "  WHERE topic = 'room/3' AND age <= 8 AND t = 29) = 8) "                               \
           "SELECT w.alarm || ' is not ' || w.state || ' after ' || w.topic || ' ' || w.body "     \
           "FROM wish w LEFT JOIN state s ON s.topic = '$alarms/' || w.alarm || '/' || w.topic "   \
           "WHERE ifnull(s.state, 'off') <> w.state AND ifnull(s.stamp, 0) <= w.lamport "          \
           "AND w.topic IN (SELECT topic FROM latest)"
#define STATES_WITHOUT_READING                                                                     \
    TABLES "SELECT topic || ' is on without a reading' FROM state WHERE state = 'on' AND "         \
           "substr(topic, -6) NOT IN (SELECT topic FROM reading)"
/* A probe with a stuck clock stays at "no-data", but its state also tells if the condition holds.
 */
#define REPEATED_STATES                                                                            \
    TABLES "SELECT topic || ' repeats ' || body FROM (SELECT *, "                                  \
           "lag(state, 1, 'off') OVER (PARTITION BY topic ORDER BY lamport) AS before FROM ("      \
           "SELECT *, ifnull(body ->> 'reason', body ->> 'state') || "                             \
           "iif(instr(headers, 'alarm-holds: 1'), ' and holds', '') AS state FROM message "        \
           "WHERE topic LIKE '$alarms/%/room/%' AND topic NOT LIKE '%/room/0')) "                  \
           "WHERE state = before"
#define UNNOTICED_PROBES(is_alive)                                                                 \
    "SELECT p.topic || ' has the state ' || ifnull(CAST(s.body AS TEXT), 'none') FROM latest p "   \
    "LEFT JOIN retained s ON s.topic = '$alarms/probe/' || p.topic "                               \
    "WHERE p.topic LIKE 'room/probe/_' AND coalesce(" STATE_JSON " ->> 'reason', " STATE_JSON      \
    " ->> 'state', 'off') <> iif(" is_alive ", 'off', 'no-data')"
/* A state names the last fresh value.  The next one may be on its way for ANSWER_MS of the 10 s. */
#define BLAMED_PROBES                                                                              \
    TABLES                                                                                         \
    ", probe AS MATERIALIZED (SELECT * FROM message WHERE topic LIKE 'room/probe/_') "             \
    "SELECT s.topic || ' has ignored ' || next.body FROM message s, probe last, probe next "       \
    "WHERE s.topic = '$alarms/probe/' || last.topic AND s.body LIKE '%no-data%' AND "              \
    "instr(s.headers, 'alarm-fresh: ' || last.lamport || char(10)) AND "                           \
    "next.topic = last.topic AND next.lamport > last.lamport AND next.body ->> 'alive' "           \
    "AND (next.body ->> 'at') - (last.body ->> 'at') < 4000"
/* A crash may lose the copy of a reading with QoS 0, and the last room has a reading on its way. */
#define MISSING_COPIES                                                                             \
    TABLES "SELECT body || ' is not in ' || target FROM reading, (SELECT 'copy' AS target UNION "  \
           "SELECT 'calm') WHERE topic = 'room/2' AND (target = 'copy' OR age = 1) AND "           \
           "('room/' || target || '/2', body) NOT IN (SELECT topic, body FROM message)"
/* A copy with QoS 0 has no key, so a broker that starts without the others may repeat it. */
#define REPEATED_COPIES                                                                            \
    TABLES "SELECT topic || ' repeats ' || body FROM message WHERE topic GLOB 'room/*/[023]' "     \
           "GROUP BY topic, body HAVING count(*) > 1"
#define COUNTS TABLES "SELECT count(*) FROM message WHERE topic LIKE '$alarms/%/room/%'"

struct question {
    const char *rule;
    uint32_t    broker;
};

static bool
has_incident(uint32_t kinds)
{
    return incident_find(kinds, ANY_BROKER, 0, WORLD_NEVER) != NULL;
}

/* While a disk refuses writes, an alarm gets readings with QoS 0 that no log has. */
static void
report_row(void *ctx, const struct str *columns)
{
    const struct question *q = ctx;
    if (str_holds(columns[0], STR("room/1")) && has_incident(DISK_REFUSALS))
        return;
    world_violation(q->rule, "at %c, %.*s", LETTER(q->broker), STR_ARG(columns[0]));
}

static void
count_states(void *unused, const struct str *columns)
{
    (void)unused;
    world_count("alarms: states", strtoull((const char *)columns[0].p, NULL, 10));
}

static void
expect_no_row(const char *rule, uint32_t broker, const char *sql)
{
    if (!inspect_file(broker, sql, report_row, &(struct question){rule, broker}))
        world_violation(rule, "the file of %c cannot be read", LETTER(broker));
}

/* Two brokers that were down together start without each other, as if the network were cut. */
static bool
has_only_single_restarts(void)
{
    for (uint32_t i = 0; i < incident_count(); i++) {
        const struct incident *stop = incident_at(i);
        if (stop->kind == INCIDENT_STOP &&
            incident_find(1u << INCIDENT_STOP, ANY_BROKER & ~(1u << stop->broker), stop->began_ms,
                          stop->ended_ms + LINKING_MS))
            return false;
    }
    return !has_incident(~(1u << INCIDENT_STOP | 1u << INCIDENT_RELOAD));
}

void
rooms_judge_probes(void)
{
    for (int ms = 0; rooms.is_active && ms < OUTLIVING_MS; ms += PROBE_MS) {
        for (struct mortal_probe *p = rooms.probe; p < rooms.probe + DEATHS; p++)
            send_probe_reading(p);
        world_run_for(PROBE_MS);
    }
    for (uint32_t broker = 0; rooms.is_active && broker < WORLD_BROKERS_MAX; broker++)
        if (machine_is_member(broker))
            expect_no_row("dead_probe_is_noticed", broker, UNNOTICED_PROBES("p.topic LIKE '%/3'"));
}

void
rooms_judge(void)
{
    bool may_lack_messages = faults_retention_ms(0) > 0 ||
                             has_incident(1u << INCIDENT_EMPTY_DISK | 1u << INCIDENT_OLD_DISK |
                                          1u << INCIDENT_FLIPPED_BIT);
    bool is_orderly = !may_lack_messages && has_only_single_restarts();
    char wrong_states[sizeof WRONG_STATES + TEXT_BYTES];
    snprintf(wrong_states, sizeof wrong_states, "%s AND (w.topic <> 'room/0' OR w.lamport >= %llu)",
             WRONG_STATES, (unsigned long long)rooms.deleted_stamp);
    world_count("alarms: orderly runs", rooms.is_active && is_orderly);
    for (uint32_t broker = 0; rooms.is_active && broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        inspect_file(broker, COUNTS, count_states, NULL);
        expect_no_row("alarm_agrees_with_reading", broker, wrong_states);
        expect_no_row("dead_probe_is_noticed", broker, UNNOTICED_PROBES("false"));
        if (!may_lack_messages) {
            expect_no_row("alarm_agrees_with_reading", broker, STATES_WITHOUT_READING);
            expect_no_row("reading_is_republished", broker, MISSING_COPIES);
        }
        if (is_orderly) {
            expect_no_row("alarm_changes_only", broker, REPEATED_STATES);
            expect_no_row("live_probe_is_not_blamed", broker, BLAMED_PROBES);
            expect_no_row("reading_is_copied_once", broker, REPEATED_COPIES);
        }
    }
}
