/* The rules about the statistics.  They need no history, but only the files: at the end, and when a
 * fault has replaced one.
 *
 *     statistics_settle        the statistics of each broker have no lag and no hole
 *     reading_counts_once      they have each acknowledged reading once, singly and in their rows,
 *                              unless a fault has destroyed the last file that had it, or it has
 *                              left the log while they were paused, and counts as `missed`
 *     statistics_are_equal     all brokers have the same readings, also from imports
 *     deleted_reading_is_gone  no broker has a row or a byte of a deleted reading
 *     later_reading_stays      a deletion removes nothing that was sent after its answer
 *     later_point_wins         a point replaces the one that its broker showed just before
 *     undo_restores            after an accepted undo, no broker has the imported point, and each
 *                              shows the point that it had replaced, or a later one */
#include "sim/whole/clients/meters.h"

#include "sim/whole/clients/inspect.h"
#include "sim/whole/clients/point_page.h"
#include "sim/whole/rules/judge.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SETTLE_MS = 180000, /* a peer that gave no answer is asked again after a minute */
    RETRY_MS  = 10000,  /* the statistics stay paused for this long after a failed write */
};

#define EACH_READING(r)                                                                            \
    for (struct meter_reading * (r) = meters.reading; (r) < meters.reading + meters.reading_count; \
         (r)++)
#define EACH_MEMBER(broker)                                                                        \
    for (uint32_t broker = 0; (broker) < WORLD_BROKERS_MAX; (broker)++)                            \
        if (machine_is_member(broker))

/* ---- the files ---- */

/* An hour may have a row in either table, or in both. */
#define SUMS_QUERY                                                                                 \
    "SELECT topic, field, sum(count), sum(sum) FROM (SELECT topic, field, max(count) AS count, "   \
    "sum FROM ("                                                                                   \
    "SELECT topic, field, time_ms / 3600000 AS hour, sum(count) AS count, sum(sum) AS sum FROM "   \
    "statistics WHERE topic LIKE '%meter/%' "                                                      \
    "GROUP BY 1, 2, 3, seconds) GROUP BY 1, 2, hour) GROUP BY 1, 2"
#define LOG_QUERY                                                                                  \
    "SELECT substr(body, instr(body, '\"r') + 1) FROM log WHERE topic LIKE '%meter/%' AND kind "   \
    "IN "                                                                                          \
    "('message', 'late') AND CAST(body AS TEXT) GLOB '{\"all\":*,\"r*_\":1*}'"
#define POINTS_QUERY "SELECT body FROM log WHERE topic = '$hearsay/points' AND length(body) > 0"
#define DELETIONS_QUERY "SELECT key FROM promises WHERE key LIKE 'delete/%' AND length(body) > 0"

/* The rows of the field "all". */
static struct shared_rows {
    uint64_t count, sum;
} shared[WORLD_BROKERS_MAX][TOPIC_COUNT];

static uint32_t
number_of(const struct meter_reading *r)
{
    return (uint32_t)(r - meters.reading);
}

/* Takes a text that begins with a field such as "r17_". */
static struct meter_reading *
find_reading(struct str field)
{
    uint64_t number;
    CHECK(str_to_u64(str_cut(field, 1, str_index(field, '_')), &number) &&
          number < meters.reading_count);
    return &meters.reading[number];
}

static void
note_logged(void *broker, const struct str *columns)
{
    find_reading(columns[0])->logged_by |= 1u << *(const uint32_t *)broker;
}

static void
note_logged_point(void *broker, const struct str *columns)
{
    struct buf field = {0};
    if (point_page_read_field(columns[0], &field))
        find_reading(buf_str(&field))->logged_by |= 1u << *(const uint32_t *)broker;
    buf_fini(&field);
}

static void
note_counted(void *ctx, const struct str *columns)
{
    uint32_t broker = *(const uint32_t *)ctx;
    uint64_t count  = strtoull((const char *)columns[2].p, NULL, 10);
    if (str_eq(columns[1], STR("all"))) {
        for (int topic = 0; topic < TOPIC_COUNT; topic++)
            if (str_eq(columns[0], str_of(meter_topic_names[topic])))
                shared[broker][topic] =
                    (struct shared_rows){count, strtoull((const char *)columns[3].p, NULL, 10)};
    } else if (str_eq(columns[1], STR("botched"))) {
        if (cast.phase == PHASE_FINISHING && !meters.has_lost_deletion)
            world_violation("deleted_reading_is_gone", "%c still has the botched import",
                            LETTER(broker));
    } else {
        find_reading(columns[1])->counted_by |= 1u << broker;
        if (count != 1)
            world_violation("reading_counts_once", "%c counts %.*s %llu times", LETTER(broker),
                            STR_ARG(columns[1]), (unsigned long long)count);
    }
}

/* Returns a bit for each broker of which both files could be read. */
static uint32_t
read_files(void)
{
    uint32_t brokers = 0;
    memset(shared, 0, sizeof shared);
    EACH_READING(r)
        r->logged_by = r->counted_by = 0;
    EACH_MEMBER(broker) {
        bool has_log = inspect_file(broker, LOG_QUERY, note_logged, &broker) &&
                       inspect_file(broker, POINTS_QUERY, note_logged_point, &broker);
        if (inspect_statistics(broker, SUMS_QUERY, note_counted, &broker) && has_log)
            brokers |= 1u << broker;
    }
    return brokers;
}

/* ---- what a fault has destroyed ---- */

static struct buf deletions_before;

static void
append_key(void *keys, const struct str *columns)
{
    buf_sayf(keys, "%.*s,", STR_ARG(columns[0]));
}

static void
list_deletions(struct buf *keys)
{
    buf_reset(keys);
    EACH_MEMBER(broker)
        inspect_file(broker, DELETIONS_QUERY, append_key, keys);
}

void
meters_before_change(void)
{
    if (meters.is_active)
        list_deletions(&deletions_before);
}

void
meters_after_change(void)
{
    struct buf deletions = {0};
    if (!meters.is_active)
        return;
    list_deletions(&deletions);
    for (struct str keys = buf_str(&deletions_before), key; str_next_item(&keys, &key);)
        meters.has_lost_deletion |= !str_holds(buf_str(&deletions), key);
    buf_fini(&deletions);
    read_files();
    EACH_READING(r) {
        r->may_be_lost |= (r->logged_by | r->counted_by) == 0;
        r->may_be_forgotten |= !((r->logged_by | r->counted_by) >> r->broker & 1);
    }
}

/* ---- the answers at the end ---- */

static bool has_missed; /* a broker has said so */

/* A broker without peers cannot know what a lost statistics.db had, and has to say so. */
static bool
has_settled(const struct caller *c)
{
    struct str state = caller_member(c, "statistics.state");
    if (!str_eq(caller_member(c, "statistics.lag"), STR("0")))
        return false;
    if (str_eq(state, STR("damaged")))
        return cast.plan->world.brokers == 1 && !machine_is_member(1) &&
               incident_find(1u << INCIDENT_LOST_STATISTICS, ANY_BROKER, 0, WORLD_NEVER);
    return str_eq(state, STR("ok")) && str_eq(caller_member(c, "statistics.hole_hours"), STR("0"));
}

/* Returns ALL_BROKERS if the statistics of all brokers have settled. */
static uint32_t
find_unsettled(struct caller *c)
{
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker))
            continue;
        caller_request(c, broker, "GET /cluster", STR(""), METER_ANSWER_MS);
        if (caller_await(c) != 200 || !has_settled(c))
            return broker;
        has_missed |= !str_eq(caller_member(c, "statistics.missed"), STR("0"));
    }
    return ALL_BROKERS;
}

static void
note_listed(struct caller *c, uint32_t broker, enum meter_topic topic)
{
    uint64_t number;
    meters_ask(c, broker, topic);
    if (caller_await(c) != 200)
        world_violation("statistics_settle", "%c answers a query with %d", LETTER(broker),
                        c->status);
    for (uint32_t i = 0; meters_read_value(c, i, &number); i++) {
        struct meter_reading *r = &meters.reading[number % METER_READINGS_MAX];
        if (number >= meters.reading_count || r->topic != topic || r->listed_by >> broker & 1)
            world_violation("reading_counts_once", "%c lists a further reading %llu of %s",
                            LETTER(broker), (unsigned long long)number, meter_topic_names[topic]);
        r->listed_by |= 1u << broker;
    }
}

/* ---- the rules ---- */

/* A broker may have applied a deletion before the last log with its record was lost. */
static bool
is_in_doubt(const struct meter_reading *r)
{
    return r->may_be_deleted && meters.has_lost_deletion;
}

/* Paused statistics do not hold the log for ever (docs/operation/DISKS.md). */
static bool
may_be_missed(const struct meter_reading *r)
{
    uint32_t troubles = DISK_REFUSALS;
    return has_missed && faults_retention_ms(r->broker) > 0 && r->counted_by == 0 &&
           incident_find(troubles, 1u << r->broker,
                         r->answered_ms > RETRY_MS ? r->answered_ms - RETRY_MS : 0, WORLD_NEVER);
}

static void
judge_reading(const struct meter_reading *r, uint32_t members)
{
    const char *topic = meter_topic_names[r->topic];
    char        field[METER_TEXT_BYTES];
    bool is_due = r->is_acknowledged && !r->may_be_lost && !r->may_be_deleted && !may_be_missed(r);
    snprintf(field, sizeof field, "r%u_", number_of(r));
    world_count("statistics: readings", r->counted_by != 0);
    world_count("statistics: deleted readings", r->is_deleted && r->import == 0);
    world_count("statistics: undone imports", r->is_deleted && r->import != 0);
    world_count("statistics: readings lost with a file",
                r->is_acknowledged && r->may_be_lost && !r->may_be_deleted && !r->counted_by);
    world_count("statistics: single readings without a message", r->listed_by && !r->logged_by);
    if (is_in_doubt(r))
        return;
    if (r->logged_by & ~r->counted_by || (is_due && r->counted_by != members))
        world_violation(r->topic == TOPIC_PRIVATE || r->topic == TOPIC_ROWS ? "later_reading_stays"
                                                                            : "reading_counts_once",
                        "%s of %s is in the logs %#x, but in the statistics %#x of %#x", field,
                        topic, r->logged_by, r->counted_by, members);
    if (r->topic != TOPIC_ROWS && (meters_have_points(r->topic) ? r->listed_by & ~r->counted_by
                                                                : r->listed_by ^ r->counted_by))
        world_violation("reading_counts_once", "%s of %s is in the rows %#x, but in the blocks %#x",
                        field, topic, r->counted_by, r->listed_by);
    if (r->counted_by != 0 && r->counted_by != members &&
        (r->topic != TOPIC_ROWS || r->is_acknowledged))
        world_violation("statistics_are_equal", "%s of %s is in the statistics %#x of %#x", field,
                        topic, r->counted_by, members);
    if (r->is_deleted && r->import != 0 && r->counted_by != 0)
        world_violation("undo_restores", "%s of %s is still in the statistics %#x", field, topic,
                        r->counted_by);
    EACH_MEMBER(broker)
        if (r->is_deleted && r->import == 0 && disk_statistics_have_text(broker, field))
            world_violation("deleted_reading_is_gone", "%c still has %s", LETTER(broker), field);
}

static void
judge_point(const struct meter_reading *point, uint32_t members)
{
    const char *topic    = meter_topic_names[point->topic];
    uint32_t    shown    = 0;
    bool        has_undo = false;
    world_count("statistics: points that replace another", point->replaced && point->counted_by);
    if (point->replaced && point->replaced->listed_by & point->counted_by)
        world_violation("later_point_wins", "%c shows r%u_ of %s, which r%u_ has replaced at %c",
                        LETTER(__builtin_ctz(point->replaced->listed_by & point->counted_by)),
                        number_of(point->replaced), topic, number_of(point), LETTER(point->broker));
    EACH_READING(r) {
        if (r->topic != point->topic || r->slot != point->slot)
            continue;
        if (shown & r->listed_by)
            world_violation("later_point_wins", "r%u_ of %s is shown beside another point",
                            number_of(r), topic);
        shown |= r->listed_by;
        has_undo |= r->may_be_deleted;
    }
    if (point->listed_by != 0 && point->listed_by != members &&
        !(has_undo && meters.has_lost_deletion))
        world_violation("statistics_are_equal", "r%u_ of %s wins at the brokers %#x of %#x",
                        number_of(point), topic, point->listed_by, members);
    if (point->counted_by & ~shown)
        world_violation(has_undo ? "undo_restores" : "later_point_wins",
                        "the time of r%u_ of %s has no value", number_of(point), topic);
}

static void
judge_shared_rows(uint32_t broker, enum meter_topic topic)
{
    struct shared_rows known = {0}, found = shared[broker][topic];
    EACH_READING(r) {
        if (r->topic == topic && is_in_doubt(r)) /* a peer's row may have brought it back */
            return;
        if (r->topic == topic && r->listed_by >> broker & 1)
            known = (struct shared_rows){known.count + 1, known.sum + number_of(r)};
    }
    if (found.count != known.count || found.sum != known.sum)
        world_violation(
            "reading_counts_once",
            "%c knows %llu readings of %s with the sum %llu, but its rows have %llu and %llu",
            LETTER(broker), (unsigned long long)known.count, meter_topic_names[topic],
            (unsigned long long)known.sum, (unsigned long long)found.count,
            (unsigned long long)found.sum);
}

/* Returns false if the rules cannot be checked. */
static bool
await_statistics(struct caller *c)
{
    uint64_t end_ms = world_now_ms() + SETTLE_MS;
    for (uint32_t broker; (broker = find_unsettled(c)) != ALL_BROKERS; world_run_for(1000)) {
        if (c->status == 401 && incident_find(NEW_DISKS, ANY_BROKER, 0, WORLD_NEVER))
            return false; /* all logs with the operator's login are lost */
        if (world_now_ms() < end_ms)
            continue;
        world_violation("statistics_settle", "%c says %s", LETTER(broker),
                        c->body && strstr(c->body, "\"statistics\"")
                            ? strstr(c->body, "\"statistics\"")
                            : "nothing");
        return false;
    }
    return true;
}

void
meters_judge(struct caller *c)
{
    uint32_t members = 0;
    if (!meters.is_active || !await_statistics(c))
        return;
    EACH_MEMBER(broker) {
        members |= 1u << broker;
        caller_request(c, broker, "GET /series", STR(""), METER_ANSWER_MS);
        if (caller_await(c) != 200)
            world_violation("statistics_settle", "%c answers a list with %d", LETTER(broker),
                            c->status);
        for (int topic = 0; topic < TOPIC_ROWS; topic++)
            note_listed(c, broker, (enum meter_topic)topic);
    }
    if (read_files() != members)
        world_violation("statistics_settle", "the files of a broker cannot be read");
    EACH_READING(r) {
        judge_reading(r, members);
        if (meters_have_points(r->topic))
            judge_point(r, members);
    }
    EACH_MEMBER(broker)
        for (int topic = 0; topic < TOPIC_ROWS; topic++)
            judge_shared_rows(broker, (enum meter_topic)topic);
}
