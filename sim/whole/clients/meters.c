/* Meters whose readings the statistics count, and an operator who imports and deletes readings.
 *
 * A body is {"all":17,"r17_":1}.  The second field belongs to this reading alone, so its row shows
 * whether a broker has counted the reading once.  The first one makes rows that many readings
 * share, and tells the single readings apart.  A run has these clients only with `--clients
 * meters`.
 *
 * The rules need only the files at the end, and no history, so they are checked here:
 *
 *     statistics_settle        the statistics of each broker have no lag and no hole
 *     reading_counts_once      they have each acknowledged reading once, singly and in their rows
 *     statistics_are_equal     all brokers have the same readings, also from imports
 *     deleted_reading_is_gone  no broker has a row or a byte of a deleted reading */
#include "sim/whole/clients/cast.h"

#include "base/varint.h"
#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/judge.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ANSWER_MS    = 6000,
    SETTLE_MS    = 180000, /* a peer that gave no answer is asked again after a minute */
    READINGS_MAX = 240,    /* fewer than a topic may have fields */
    METERS       = 2,
    HOUR_MS      = 3600000,
    TEXT_BYTES   = 160,
};

/* `keep` erases the messages of one topic, the operator deletes another, and imports a third. */
enum meter_topic { TOPIC_PLAIN, TOPIC_BRIEF, TOPIC_PRIVATE, TOPIC_IMPORTED, TOPIC_COUNT };
static const char *const topic_names[] = {"meter/plain", "meter/brief", "meter/private",
                                          "meter/imported"};

struct meter_reading {
    enum meter_topic topic;
    uint32_t         broker;
    bool             is_acknowledged, is_deleted;
    uint32_t         logged_by, counted_by, listed_by; /* a bit for each broker */
};

struct meter_client {
    struct caller caller;
    uint32_t      reading; /* of the present request, or the first one that a deletion may spare */
};

static struct {
    bool                 is_active;
    struct meter_reading reading[READINGS_MAX];
    uint32_t             reading_count;
    struct meter_client  meter[METERS], eraser, cleaner, reader;
    struct shared_rows { /* those of the field "all" */
        uint64_t count, sum;
    } shared[WORLD_BROKERS_MAX][TOPIC_COUNT];
} meters;

void
meters_configure(struct buf *sections)
{
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_option(ALL_BROKERS, "readings", "10y");
    buf_sayf(sections, "[topic \"meter/brief\"]\nkeep = 1\n");
}

/* ---- requests ---- */

static void
append_number(struct buf *page, uint64_t number)
{
    uint8_t bytes[VARINT_BYTES_MAX];
    CHECK(buf_add(page, (struct str){bytes, varint_put(bytes, number)}) == ERR_OK);
}

/* Writes a page (store/statistics/pages.h) with one reading in an hour of the last years. */
static void
write_page(struct buf *page, const char *field)
{
    enum { KIND_SERIES = 1, KIND_HOUR = 3, VALUE_ONE = 4 };
    int64_t        hour  = world_wall_ms() / HOUR_MS - cast_between(20000, 40000);
    const uint64_t row[] = {KIND_HOUR, zigzag_encode(hour), 1,         0,
                            VALUE_ONE, VALUE_ONE,           VALUE_ONE, VALUE_ONE};
    append_number(page, strlen(topic_names[TOPIC_IMPORTED]) << 2);
    buf_sayf(page, "%s", topic_names[TOPIC_IMPORTED]);
    append_number(page, (strlen(field) + 1) << 2 | KIND_SERIES);
    buf_sayf(page, "%s", field);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        append_number(page, row[i]);
}

static void
send_reading(void *ctx)
{
    struct meter_client *m    = ctx;
    struct buf           body = {0};
    char                 request[TEXT_BYTES], field[TEXT_BYTES / 8];
    if (m->caller.is_waiting || cast.phase != PHASE_BUSY || meters.reading_count == READINGS_MAX)
        return;
    struct meter_reading *r = &meters.reading[m->reading = meters.reading_count++];
    r->topic  = world_chance(3) ? TOPIC_IMPORTED : (enum meter_topic)world_random(TOPIC_IMPORTED);
    r->broker = cast_any_broker();
    snprintf(field, sizeof field, "r%u_", m->reading);
    if (r->topic == TOPIC_IMPORTED) {
        snprintf(request, sizeof request, "POST /series");
        write_page(&body, field);
    } else {
        snprintf(request, sizeof request, "POST /topics/%s\nHearsay-Meta-Measured: %lld",
                 topic_names[r->topic],
                 (long long)(world_wall_ms() - CAST_ONE_OF(0, 0, 0, 400000, 50 * HOUR_MS)));
        buf_sayf(&body, "{\"all\":%u,\"%s\":1}", m->reading, field);
    }
    world_trace("%s is the reading %s", topic_names[r->topic], field);
    caller_request(&m->caller, r->broker, request, buf_str(&body), ANSWER_MS);
    buf_fini(&body);
}

static void
on_sent(void *ctx)
{
    const struct meter_client *m               = ctx;
    meters.reading[m->reading].is_acknowledged = m->caller.status / 100 == 2;
}

/* A deletion certainly covers the readings that its own broker has acknowledged before. */
static void
send_deletion(void *ctx)
{
    struct meter_client *m = ctx;
    if (m->caller.is_waiting)
        return;
    m->reading = meters.reading_count;
    for (uint32_t i = 0; i < METERS; i++)
        if (meters.meter[i].caller.is_waiting && meters.meter[i].reading < m->reading)
            m->reading = meters.meter[i].reading;
    caller_request(&m->caller, cast_any_broker(), "DELETE /topics/meter/private", STR(""),
                   ANSWER_MS);
}

static void
on_deleted(void *ctx)
{
    const struct meter_client *m = ctx;
    for (struct meter_reading *r = meters.reading; r < meters.reading + m->reading; r++)
        r->is_deleted |= m->caller.status == 200 && r->topic == TOPIC_PRIVATE &&
                         r->is_acknowledged && r->broker == m->caller.broker;
}

static void
send_deletion_of_messages(void *ctx)
{
    struct meter_client *m = ctx;
    if (!m->caller.is_waiting)
        caller_request(&m->caller, cast_any_broker(), "DELETE /topics/meter/%23?messages-only=1",
                       STR(""), ANSWER_MS);
}

/* The statistics commit for a list, and otherwise only every five minutes. */
static void
send_read(void *ctx)
{
    struct meter_client *m = ctx;
    if (!m->caller.is_waiting)
        caller_request(&m->caller, cast_any_broker(),
                       world_chance(60) ? "GET /series" : "GET /series/meter/%23?field=all",
                       STR(""), ANSWER_MS);
}

static void
add_client(struct meter_client *m, const char *name, void (*on_answer)(void *ctx))
{
    caller_init(&m->caller, name, SITE_OUTSIDE, on_answer, m);
    m->caller.secret = cast.secret;
}

void
troupe_meters(void)
{
    meters.is_active = true;
    for (uint32_t i = 0; i < METERS; i++) {
        add_client(&meters.meter[i], "meter", on_sent);
        cast_repeat(100, 900, send_reading, &meters.meter[i]);
        cast_on_stir(send_reading, &meters.meter[i]);
    }
    add_client(&meters.reader, "reader", NULL);
    cast_repeat(200, 3000, send_read, &meters.reader);
    add_client(&meters.eraser, "eraser", on_deleted);
    if (world_chance(60))
        cast_repeat(3000, 20000, send_deletion, &meters.eraser);
    add_client(&meters.cleaner, "cleaner", NULL);
    if (world_chance(30))
        cast_repeat(3000, 20000, send_deletion_of_messages, &meters.cleaner);
}

/* ---- the files at the end ---- */

/* An hour may have a row in either table, or in both. */
#define SUMS_QUERY                                                                                 \
    "SELECT topic, field, sum(count), sum(sum) FROM (SELECT topic, field, max(count) AS count, "   \
    "sum FROM ("                                                                                   \
    "SELECT topic, field, time_ms / 3600000 AS hour, sum(count) AS count, sum(sum) AS sum FROM "   \
    "statistics "                                                                                  \
    "WHERE topic LIKE 'meter/%' GROUP BY 1, 2, 3, seconds) GROUP BY 1, 2, hour) GROUP BY 1, 2"
#define LOG_QUERY                                                                                  \
    "SELECT substr(body, instr(body, '\"r') + 1) FROM log WHERE topic LIKE 'meter/%' AND kind IN " \
    "('message', 'late') AND CAST(body AS TEXT) GLOB '{\"all\":*,\"r*_\":1}'"

static struct meter_reading *
find_reading(struct str field)
{
    unsigned long number = strtoul((const char *)field.p + 1, NULL, 10);
    CHECK(number < meters.reading_count);
    return &meters.reading[number];
}

static void
note_logged(void *broker, const struct str *columns)
{
    find_reading(columns[0])->logged_by |= 1u << *(const uint32_t *)broker;
}

static void
note_counted(void *ctx, const struct str *columns)
{
    uint32_t broker = *(const uint32_t *)ctx;
    uint64_t count  = strtoull((const char *)columns[2].p, NULL, 10);
    if (str_eq(columns[1], STR("all"))) {
        for (int topic = 0; topic < TOPIC_COUNT; topic++)
            if (str_eq(columns[0], str_of(topic_names[topic])))
                meters.shared[broker][topic] =
                    (struct shared_rows){count, strtoull((const char *)columns[3].p, NULL, 10)};
        return;
    }
    find_reading(columns[1])->counted_by |= 1u << broker;
    if (count != 1)
        world_violation("reading_counts_once", "%c counts %.*s %llu times", LETTER(broker),
                        STR_ARG(columns[1]), (unsigned long long)count);
}

/* Asks for the single readings of a topic. */
static void
note_listed(struct caller *c, uint32_t broker, enum meter_topic topic)
{
    char     request[TEXT_BYTES];
    uint64_t number;
    snprintf(request, sizeof request, "GET /query?epoch=h&q=SELECT+%%22all%%22+FROM+%%22%s%%22",
             topic_names[topic]);
    caller_request(c, broker, request, STR(""), ANSWER_MS);
    if (caller_await(c) != 200)
        world_violation("statistics_settle", "%c answers a query with %d", LETTER(broker),
                        c->status);
    for (int i = 0; str_to_u64(caller_member(c, "results.0.series.0.values.%d.1", i), &number);
         i++) {
        struct meter_reading *r = &meters.reading[number % READINGS_MAX];
        if (number >= meters.reading_count || r->topic != topic || r->listed_by >> broker & 1)
            world_violation("reading_counts_once", "%c lists a further reading %llu of %s",
                            LETTER(broker), (unsigned long long)number, topic_names[topic]);
        r->listed_by |= 1u << broker;
    }
}

/* Returns ALL_BROKERS if the statistics of all brokers have settled. */
static uint32_t
find_unsettled(struct caller *c)
{
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        caller_request(c, broker, "GET /cluster", STR(""), ANSWER_MS);
        if (caller_await(c) != 200 || !str_eq(caller_member(c, "statistics.state"), STR("ok")) ||
            !str_eq(caller_member(c, "statistics.lag"), STR("0")) ||
            !str_eq(caller_member(c, "statistics.hole_hours"), STR("0")))
            return broker;
    }
    return ALL_BROKERS;
}

/* Returns a bit for each member. */
static uint32_t
read_files(struct caller *c)
{
    uint32_t members = 0;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        members |= 1u << broker;
        caller_request(c, broker, "GET /series", STR(""), ANSWER_MS);
        if (caller_await(c) != 200 || !inspect_file(broker, LOG_QUERY, note_logged, &broker) ||
            !inspect_statistics(broker, SUMS_QUERY, note_counted, &broker))
            world_violation("statistics_settle", "the statistics of %c cannot be read",
                            LETTER(broker));
        for (int topic = 0; topic < TOPIC_IMPORTED; topic++)
            note_listed(c, broker, (enum meter_topic)topic);
    }
    return members;
}

/* ---- the rules ---- */

/* A lost disk may have had the only copy of a reading, an import or a deletion. */
static bool
has_lost_disk(void)
{
    return incident_find(1u << INCIDENT_EMPTY_DISK | 1u << INCIDENT_OLD_DISK, ANY_BROKER, 0,
                         WORLD_NEVER) != NULL;
}

static void
judge_reading(uint32_t number, uint32_t members)
{
    const struct meter_reading *r = &meters.reading[number];
    char                        field[TEXT_BYTES];
    snprintf(field, sizeof field, "r%u_", number);
    world_count("statistics: readings", r->counted_by != 0);
    world_count("statistics: deleted readings", r->is_deleted);
    if (r->logged_by & ~r->counted_by ||
        ((r->topic != TOPIC_PRIVATE || meters.eraser.caller.sent_ms == 0) && r->is_acknowledged &&
         !r->counted_by && !has_lost_disk()))
        world_violation("reading_counts_once",
                        "%s of %s is in the logs %#x, but in the statistics %#x", field,
                        topic_names[r->topic], r->logged_by, r->counted_by);
    world_count("statistics: single readings without a message", r->listed_by && !r->logged_by);
    if (r->topic != TOPIC_IMPORTED && r->listed_by != r->counted_by)
        world_violation("reading_counts_once", "%s of %s is in the rows %#x, but in the blocks %#x",
                        field, topic_names[r->topic], r->counted_by, r->listed_by);
    if (r->counted_by != 0 && r->counted_by != members &&
        (r->topic != TOPIC_IMPORTED || r->is_acknowledged))
        world_violation("statistics_are_equal", "%s of %s is in the statistics %#x of %#x", field,
                        topic_names[r->topic], r->counted_by, members);
    for (uint32_t broker = 0; r->is_deleted && broker < WORLD_BROKERS_MAX; broker++)
        if (members >> broker & 1 && disk_statistics_have_text(broker, field) && !has_lost_disk())
            world_violation("deleted_reading_is_gone", "%c still has %s", LETTER(broker), field);
}

static void
judge_shared_rows(uint32_t broker, enum meter_topic topic)
{
    struct shared_rows known = {0}, found = meters.shared[broker][topic];
    for (uint32_t i = 0; i < meters.reading_count; i++)
        if (meters.reading[i].topic == topic && meters.reading[i].counted_by >> broker & 1)
            known = (struct shared_rows){known.count + 1, known.sum + i};
    if (found.count != known.count || found.sum != known.sum)
        world_violation(
            "reading_counts_once",
            "%c knows %llu readings of %s with the sum %llu, but its rows have %llu and %llu",
            LETTER(broker), (unsigned long long)known.count, topic_names[topic],
            (unsigned long long)known.sum, (unsigned long long)found.count,
            (unsigned long long)found.sum);
}

void
meters_judge(struct caller *c)
{
    if (!meters.is_active)
        return;
    uint64_t end_ms = world_now_ms() + SETTLE_MS;
    for (uint32_t broker; (broker = find_unsettled(c)) != ALL_BROKERS; world_run_for(1000)) {
        if (c->status == 401 && has_lost_disk()) /* all disks with the operator's login are lost */
            return;
        if (world_now_ms() < end_ms)
            continue;
        world_violation("statistics_settle", "%c says %s", LETTER(broker),
                        c->body && strstr(c->body, "\"statistics\"")
                            ? strstr(c->body, "\"statistics\"")
                            : "nothing");
        return;
    }
    uint32_t members = read_files(c);
    for (uint32_t number = 0; number < meters.reading_count; number++)
        judge_reading(number, members);
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        for (int topic = 0; members >> broker & 1 && topic < TOPIC_IMPORTED; topic++)
            judge_shared_rows(broker, (enum meter_topic)topic);
}
