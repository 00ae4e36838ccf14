/* Meters whose readings the statistics count, and an operator who imports, corrects, deletes and
 * undoes.  A run has these clients only with `--clients meters`. */
#include "sim/whole/clients/meters.h"

#include "base/varint_buf.h"
#include "sim/whole/clients/point_page.h"
#include "sim/whole/rules/timeline.h"

#include <inttypes.h>
#include <stdio.h>

enum { METERS = 2, HOUR_MS = 3600000 };

const char *const meter_topic_names[TOPIC_COUNT] = {"meter/plain",    "meter/brief",
                                                    "meter/private",  "$influx/meter/autogen/plug",
                                                    "meter/imported", "meter/imported"};

/* A point takes all of these requests if it is imported, and otherwise the first and the last. */
enum meter_step { STEP_ASKING, STEP_BEGINNING_IMPORT, STEP_SENDING };

struct meter_client {
    struct caller caller;
    uint32_t      reading; /* of the present request, or the first one that a deletion may spare */
    enum meter_step step;
};

struct meters meters;

static struct {
    struct meter_client meter[METERS], eraser, undoer, cleaner, reader;
    int64_t             first_slot_ms;
    bool                has_open_deletion; /* it got no answer, and may take effect at any time */
} own;

void
meters_configure(struct buf *sections)
{
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_option(ALL_BROKERS, "readings", "10y");
    buf_sayf(sections, "[topic \"meter/brief\"]\nkeep = 1\n");
}

void
meters_ask(struct caller *c, uint32_t broker, enum meter_topic topic)
{
    char request[METER_TEXT_BYTES];
    bool is_written = topic == TOPIC_WRITTEN;
    snprintf(request, sizeof request, "GET /query?%sepoch=h&q=SELECT+%%22all%%22+FROM+%%22%s%%22",
             is_written ? "db=meter&" : "", is_written ? "plug" : meter_topic_names[topic]);
    caller_request(c, broker, request, STR(""), METER_ANSWER_MS);
}

bool
meters_read_value(const struct caller *c, uint32_t index, uint64_t *number)
{
    return str_to_u64(caller_member(c, "results.0.series.0.values.%u.1", index), number);
}

/* ---- readings ---- */

/* Writes a page (history/store/pages.h) with one reading in an hour of the last years. */
static void
write_rows(struct buf *page, const char *field)
{
    enum { KIND_SERIES = 1, KIND_HOUR = 3, VALUE_ONE = 4 };
    int64_t        hour  = world_wall_ms() / HOUR_MS - cast_between(20000, 40000);
    const uint64_t row[] = {KIND_HOUR, zigzag_encode(hour), 1,         0,
                            VALUE_ONE, VALUE_ONE,           VALUE_ONE, VALUE_ONE};
    varint_append(page, strlen(meter_topic_names[TOPIC_ROWS]) << 2);
    buf_sayf(page, "%s", meter_topic_names[TOPIC_ROWS]);
    varint_append(page, (strlen(field) + 1) << 2 | KIND_SERIES);
    buf_sayf(page, "%s", field);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        varint_append(page, row[i]);
}

static void
send_reading(struct meter_client *m)
{
    const struct meter_reading *r       = &meters.reading[m->reading];
    int64_t                     slot_ms = own.first_slot_ms + r->slot * (int64_t)HOUR_MS;
    struct buf                  body    = {0};
    char                        request[METER_TEXT_BYTES], field[METER_TEXT_BYTES / 8];
    snprintf(field, sizeof field, "r%u_", m->reading);
    if (r->topic == TOPIC_ROWS) {
        snprintf(request, sizeof request, "POST /series");
        write_rows(&body, field);
    } else if (r->import != 0) {
        snprintf(request, sizeof request, "POST /readings?import=%016" PRIx64 "-1", r->import);
        if (m->step == STEP_SENDING)
            point_page_write(&body, meter_topic_names[r->topic], slot_ms, m->reading, field);
    } else if (r->topic == TOPIC_WRITTEN) {
        snprintf(request, sizeof request, "POST /write?db=meter&precision=ms");
        buf_sayf(&body, "plug all=%u,%s=1 %lld", m->reading, field, (long long)slot_ms);
    } else {
        snprintf(request, sizeof request, "POST /topics/%s\nHearsay-Meta-Measured: %lld",
                 meter_topic_names[r->topic],
                 (long long)(world_wall_ms() - CAST_ONE_OF(0, 0, 0, 400000, 50 * HOUR_MS)));
        buf_sayf(&body, "{\"all\":%u,\"%s\":1}", m->reading, field);
    }
    world_trace("%s is the reading %s", meter_topic_names[r->topic], field);
    caller_request(&m->caller, r->broker, request, buf_str(&body), METER_ANSWER_MS);
    buf_fini(&body);
}

/* Rows have no ids, so an old deletion also removes the rows that reach a broker before it. */
static bool
may_have_missed_deletion(uint32_t broker)
{
    uint32_t logs = 1u << INCIDENT_EMPTY_DISK | 1u << INCIDENT_OLD_DISK;
    return broker >= cast.plan->world.brokers ||
           (incident_find(logs, 1u << broker, 0, WORLD_NEVER) &&
            incident_find(1u << INCIDENT_LOST_STATISTICS, 1u << broker, 0, WORLD_NEVER));
}

static void
measure(void *ctx)
{
    struct meter_client *m = ctx;
    if (m->caller.is_waiting || cast.phase != PHASE_BUSY ||
        meters.reading_count == METER_READINGS_MAX)
        return;
    struct meter_reading *r = &meters.reading[m->reading = meters.reading_count++];
    if (world_chance(4))
        r->topic = TOPIC_ROWS;
    else
        r->topic = (enum meter_topic)CAST_ONE_OF(TOPIC_PLAIN, TOPIC_PLAIN, TOPIC_BRIEF, TOPIC_BRIEF,
                                                 TOPIC_PRIVATE, TOPIC_PRIVATE, TOPIC_WRITTEN,
                                                 TOPIC_CORRECTED);
    r->broker = cast_any_broker();
    r->slot   = (uint32_t)world_random(METER_SLOTS);
    r->may_be_deleted =
        r->topic == TOPIC_PRIVATE && (own.eraser.caller.is_waiting || own.has_open_deletion);
    if (r->topic == TOPIC_CORRECTED || (r->topic == TOPIC_WRITTEN && world_chance(25)))
        r->import = (m->reading + UINT64_C(1)) << 32 | 1;
    m->step = meters_have_points(r->topic) ? STEP_ASKING : STEP_SENDING;
    if (m->step == STEP_ASKING)
        meters_ask(&m->caller, r->broker, r->topic);
    else
        send_reading(m);
}

static bool
is_being_undone(const struct meter_reading *r)
{
    return own.undoer.caller.is_waiting && r == &meters.reading[own.undoer.reading];
}

/* A broker shows a correction that it has acknowledged, until it starts again or its statistics
 * pause.  After a failed write, only the log answers for a while (history/store/query.h). */
static void
check_shown_point(const struct caller *c, const struct meter_reading *shown)
{
    uint32_t ends =
        1u << INCIDENT_STOP | 1u << INCIDENT_KILL | 1u << INCIDENT_POWER_CUT | DISK_REFUSALS;
    for (const struct meter_reading *r = shown; r < meters.reading + meters.reading_count; r++)
        if (r->replaced == shown && r->is_acknowledged && r->broker == c->broker &&
            !r->may_be_deleted && !is_being_undone(r) && r->answered_ms < c->sent_ms &&
            !incident_find(ends, 1u << c->broker, r->answered_ms, WORLD_NEVER))
            world_violation("later_point_wins", "%s shows r%td_, which r%td_ has replaced there",
                            machine_name(c->broker), shown - meters.reading, r - meters.reading);
}

static void
on_meter_answer(void *ctx)
{
    struct meter_client  *m = ctx;
    struct meter_reading *r = &meters.reading[m->reading];
    uint64_t              number;
    if (m->step == STEP_SENDING) {
        r->is_acknowledged = m->caller.status / 100 == 2;
        r->answered_ms     = world_now_ms();
        r->may_be_deleted |= r->topic == TOPIC_ROWS && may_have_missed_deletion(r->broker);
        return;
    }
    /* Only the same connection is sure to reach the same process. */
    if (!m->caller.line)
        r->replaced = NULL;
    for (uint32_t i = 0; m->caller.line && meters_read_value(&m->caller, i, &number); i++)
        if (number < meters.reading_count && meters.reading[number].slot == r->slot)
            r->replaced = &meters.reading[number];
    if (m->step == STEP_ASKING && r->replaced)
        check_shown_point(&m->caller, r->replaced);
    m->step = m->step == STEP_ASKING && r->import != 0 ? STEP_BEGINNING_IMPORT : STEP_SENDING;
    send_reading(m);
}

/* ---- the operator ---- */

/* A deletion certainly covers the readings that its own broker has acknowledged before, and
 * certainly spares those that are sent after its answer. */
static void
send_deletion(void *ctx)
{
    struct meter_client *m = ctx;
    if (m->caller.is_waiting)
        return;
    m->reading = meters.reading_count;
    for (uint32_t i = 0; i < METERS; i++)
        if (own.meter[i].caller.is_waiting && own.meter[i].reading < m->reading)
            m->reading = own.meter[i].reading;
    for (struct meter_reading *r = meters.reading; r < meters.reading + meters.reading_count; r++)
        r->may_be_deleted |= r->topic == TOPIC_PRIVATE;
    caller_request(&m->caller, cast_any_broker(), "DELETE /topics/meter/private", STR(""),
                   METER_ANSWER_MS);
}

static void
on_deleted(void *ctx)
{
    const struct meter_client *m = ctx;
    own.has_open_deletion |= m->caller.status != 200 && m->caller.status != STATUS_NOT_SENT;
    for (struct meter_reading *r = meters.reading; r < meters.reading + m->reading; r++)
        r->is_deleted |= m->caller.status == 200 && r->topic == TOPIC_PRIVATE &&
                         r->is_acknowledged && !r->may_be_forgotten &&
                         r->broker == m->caller.broker;
}

/* Undoes an import that has ended, with or without an answer, and usually at its own broker. */
static void
send_undo(void *ctx)
{
    struct meter_client *m = ctx;
    char                 request[METER_TEXT_BYTES];
    if (m->caller.is_waiting || meters.reading_count == 0)
        return;
    m->reading = (uint32_t)world_random(meters.reading_count);
    while (m->reading > 0 && meters.reading[m->reading].import == 0)
        m->reading--;
    const struct meter_reading *r = &meters.reading[m->reading];
    if (r->import == 0 || r->answered_ms == 0)
        return;
    snprintf(request, sizeof request, "DELETE /topics?id=%016" PRIx64 "-1", r->import);
    caller_request(&m->caller, world_chance(70) ? r->broker : cast_any_broker(), request, STR(""),
                   METER_ANSWER_MS);
}

/* An undo that is refused deletes nothing.  Another broker may not have the import's page yet. */
static void
on_undone(void *ctx)
{
    const struct meter_client *m      = ctx;
    struct meter_reading      *r      = &meters.reading[m->reading];
    int                        status = m->caller.status;
    world_count("statistics: refused undos", status == 409 || status == 503);
    r->may_be_deleted |= status != STATUS_NOT_SENT && status / 100 != 4 && status != 503;
    r->is_deleted |= status == 200 && r->is_acknowledged && !r->may_be_forgotten &&
                     r->broker == m->caller.broker;
}

static void
send_deletion_of_messages(void *ctx)
{
    struct meter_client *m = ctx;
    if (!m->caller.is_waiting)
        caller_request(&m->caller, cast_any_broker(), "DELETE /topics/meter/%23?messages-only=1",
                       STR(""), METER_ANSWER_MS);
}

/* The statistics commit for a list, and otherwise only every five minutes. */
static void
send_read(void *ctx)
{
    struct meter_client *m = ctx;
    if (!m->caller.is_waiting)
        caller_request(&m->caller, cast_any_broker(),
                       world_chance(60) ? "GET /series" : "GET /series/meter/%23?field=all",
                       STR(""), METER_ANSWER_MS);
}

static void
add_client(struct meter_client *m, const char *name, void (*on_answer)(void *ctx))
{
    caller_init(&m->caller, name, SITE_OUTSIDE, on_answer, m);
    m->caller.secret = cast.secret;
}

/* All brokers apply this deletion before the run, so it must spare each import of the run. */
static void
delete_botched_import(void)
{
    struct buf page = {0};
    write_rows(&page, "botched");
    cast_prepare("POST /series", buf_str(&page));
    cast_prepare("DELETE /topics/meter/imported", STR(""));
    buf_fini(&page);
}

void
troupe_meters(void)
{
    meters.is_active = true;
    own.first_slot_ms =
        world_wall_ms() / HOUR_MS * HOUR_MS - CAST_ONE_OF(3, 50, 1000) * (int64_t)HOUR_MS;
    if (world_chance(70))
        delete_botched_import();
    for (uint32_t i = 0; i < METERS; i++) {
        add_client(&own.meter[i], "meter", on_meter_answer);
        cast_repeat(100, 900, measure, &own.meter[i]);
        cast_on_stir(measure, &own.meter[i]);
    }
    add_client(&own.reader, "reader", NULL);
    cast_repeat(200, 3000, send_read, &own.reader);
    add_client(&own.eraser, "eraser", on_deleted);
    if (world_chance(60))
        cast_repeat(3000, 20000, send_deletion, &own.eraser);
    add_client(&own.undoer, "undoer", on_undone);
    if (world_chance(60))
        cast_repeat(500, 6000, send_undo, &own.undoer);
    add_client(&own.cleaner, "cleaner", NULL);
    if (world_chance(30))
        cast_repeat(3000, 20000, send_deletion_of_messages, &own.cleaner);
}
