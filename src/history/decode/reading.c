#include "history/decode/reading.h"

#include "base/blob.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/when.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/types/types_statistics.h"
#include "history/decode/line_protocol.h"

#include <stdio.h>

enum { TEXT_BYTES_MAX = 96 }; /* a longer text is no value, and no time */

#define MEASURED_BEHIND_MS (30 * DAY_MS)
#define BRIDGED_BEHIND_MS (365 * DAY_MS)

/* ---- values ---- */

/* Each unit stands between two blanks.  The second "μ" and "Ω" are other code points. */
static const char units[] =
    " % ‰ ° °C °F ℃ ℉ C F K %RH %rH V mV kV A mA µA Ah mAh W mW kW MW"
    " Wh kWh MWh VA kVA var VAr kvar VAh varh kvarh J kJ MJ GJ Hz kHz MHz GHz"
    " Ω Ω kΩ Ohm Pa hPa kPa bar mbar psi inHg mmHg lx lux lm dB dBm dBA ppm ppb"
    " µg μg ug mg g kg t lb lbs mm cm m km in ft mi m² m2 m³ m3 ft³"
    " l L ml mL gal kmh kph mph kn rpm ms s sec min h µS μS uS mS pH B kB KB MB GB TB"
    " KiB MiB GiB TiB bit kbit Mbit Gbit bps kbps Mbps € EUR $ USD ct ";

static bool
is_simple_unit(struct str text)
{
    uint8_t padded[TEXT_BYTES_MAX + 2] = {' '};
    if (text.n == 0 || str_index(text, ' ') < text.n)
        return false;
    memcpy(padded + 1, text.p, text.n);
    padded[text.n + 1] = ' ';
    return memmem(units, sizeof units - 1, padded, text.n + 2) != NULL;
}

/* A unit may be a quotient, such as km/h. */
static bool
is_unit(struct str text)
{
    size_t slash = str_index(text, '/');
    return is_simple_unit(str_cut(text, 0, slash)) &&
           (slash == text.n || is_simple_unit(str_cut(text, slash + 1, text.n)));
}

static bool
parse_with_unit(struct str text, double *value)
{
    size_t first = text.n > 0 && (text.p[0] == '-' || text.p[0] == '+'), end = first;
    while (end < text.n && (byte_is_digit(text.p[end]) || text.p[end] == '.'))
        end++;
    if (end == first || (end - first > 1 && text.p[first] == '0' && text.p[first + 1] != '.'))
        return false; /* an id such as 007A has leading zeros */
    struct str unit = str_trim(str_cut(text, end, text.n));
    if (str_starts(unit, STR("\xc2\xa0"))) /* a no-break space */
        unit = str_cut(unit, 2, unit.n);
    return is_unit(unit) && body_field_parse(str_cut(text, 0, end), value);
}

bool
reading_parse(struct str text, double *value)
{
    uint8_t room[TEXT_BYTES_MAX];
    if (body_field_parse(text, value))
        return true;
    if (text.n > TEXT_BYTES_MAX)
        return false;
    text   = str_trim(text);
    *value = str_eq_nocase(text, STR("open")) || str_eq_nocase(text, STR("online"));
    if (*value > 0 || str_eq_nocase(text, STR("closed")) || str_eq_nocase(text, STR("offline")))
        return true;
    for (size_t at = 0; at < text.n; at++) { /* JSON often has the degree sign as an escape */
        size_t bytes = text.p[at] == '\\' ? json_escape_bytes(text, at) : 1;
        if (bytes == 0)
            return false;
        at += bytes - 1;
    }
    const struct json_value string = {JSON_KIND_STRING, str_index(text, '\\') < text.n, text};
    return json_text(&string, room, &text) && parse_with_unit(text, value);
}

bool
reading_visit(struct str body, body_field_visitor *visit, void *ctx)
{
    body.n -= body.n > 0 && body.p[body.n - 1] == '\0';
    while (body.n > 0 && byte_is_space(body.p[body.n - 1]))
        body.n--;
    while (body.n > 0 && byte_is_space(body.p[0]))
        body = str_cut(body, 1, body.n);
    if (body.n == 0 || body.n > READING_BODY_BYTES_MAX)
        return false;
    if (body.p[0] == '{' || body.p[0] == '[' || body.p[0] == '"')
        return body_fields_visit(body, visit, ctx);
    if (visit)
        visit(ctx, STR(""), body);
    return true;
}

/* ---- times ---- */

bool
reading_parse_time(struct str text, int64_t *ms)
{
    static const double ms_per_unit[] = {1e3, 1, 1e-3, 1e-6};
    struct wall         time          = {0};
    double              number;
    uint64_t            whole;
    text = str_trim(text);
    if (text.n >= strlen("2026-01-02") && byte_is_digit(text.p[0]) && text.p[4] == '-') {
        bool is_valid = when_parse(text, time, &time);
        *ms           = time.ms;
        return is_valid;
    }
    if (str_to_u64(text, &whole) && whole >= UINT64_C(100000000000000000)) {
        *ms = (int64_t)(whole / 1000000); /* a double would round nanoseconds */
        return true;
    }
    if (text.n == 0 || !byte_is_digit(text.p[0]) || !body_field_parse(text, &number))
        return false;
    for (size_t i = 0; i < sizeof ms_per_unit / sizeof *ms_per_unit; i++) {
        double scaled = number * ms_per_unit[i];
        if (scaled >= 1e11 && scaled < 1e14) { /* from 1973 on */
            *ms = (int64_t)(scaled + 0.001);
            return true;
        }
    }
    return false;
}

struct str
reading_find_header(struct str headers, struct str name)
{
    while (headers.n > 0) {
        struct str line = str_cut(headers, 0, str_index(headers, '\n'));
        if (str_starts(line, name))
            return str_cut(line, name.n, line.n);
        headers = str_cut(headers, line.n + 1, headers.n);
    }
    return STR("");
}

struct time_search {
    struct str path, text;
};

static void
note_time_field(void *ctx, struct str path, struct str text)
{
    struct time_search *search = ctx;
    if (!search->text.p && str_eq(path, search->path))
        search->text = text;
}

/* A date without a zone is read as UTC first, which gives the number on the device's clock. */
static bool
parse_device_time(struct str text, const struct zone *zone, int64_t sent_ms, int64_t *ms)
{
    char   utc[TEXT_BYTES_MAX + sizeof "T0:00Z"];
    size_t day_bytes = strlen("2026-01-02");
    if (text.n == 0 || text.n > TEXT_BYTES_MAX)
        return false;
    text = str_trim(text);
    if (text.n < day_bytes || text.p[4] != '-' || when_has_zone(text))
        return reading_parse_time(text, ms);
    snprintf(utc, sizeof utc, "%.*s%s", STR_ARG(text), text.n == day_bytes ? "T0:00Z" : "Z");
    if (!reading_parse_time(str_of(utc), ms))
        return false;
    *ms = zone_instant_of_message(zone, *ms, sent_ms);
    return true;
}

static bool
is_plausible(int64_t ms, struct wall message, int64_t behind_ms)
{
    return ms - READING_AHEAD_MS <= message.ms && ms + behind_ms >= message.ms;
}

/* Returns the time at which the first broker on its way has received the message. */
static int64_t
find_sent_ms(const struct entry *e)
{
    const struct str text = reading_find_header(e->headers, STR("meta-bridge-time: "));
    int64_t          ms;
    return parse_device_time(text, NULL, e->wall.ms, &ms) &&
                   is_plausible(ms, e->wall, BRIDGED_BEHIND_MS)
               ? ms
               : e->wall.ms;
}

static bool
find_body_time(struct str body, const struct reading_rule *rule, int64_t sent_ms, int64_t *ms)
{
    struct time_search search = {.path = rule->time_field};
    return search.path.n > 0 && reading_visit(body, note_time_field, &search) &&
           parse_device_time(search.text, rule->zone, sent_ms, ms);
}

bool
reading_find_point_time(const struct entry *e, int64_t *time_ns)
{
    return influx_topic_has_prefix(e->topic) &&
           line_parse_integer(reading_find_header(e->headers, STR(INFLUX_TIME_HEADER)), time_ns);
}

int64_t
reading_time(const struct entry *e, const struct reading_rule *rule)
{
    int64_t ns;
    if (reading_find_point_time(e, &ns))
        return time_index(ns, MS_NS);
    const struct str measured = reading_find_header(e->headers, STR("meta-measured: "));
    int64_t          sent_ms  = find_sent_ms(e), ms;
    if (parse_device_time(measured, rule->zone, sent_ms, &ms) &&
        is_plausible(ms, e->wall, MEASURED_BEHIND_MS))
        return ms;
    if (find_body_time(e->body, rule, sent_ms, &ms) &&
        is_plausible(ms, e->wall, MEASURED_BEHIND_MS))
        return ms;
    return sent_ms;
}

bool
reading_clock_offset(const struct entry *e, const struct reading_rule *rule, int64_t *ahead_ms)
{
    int64_t sent_ms = find_sent_ms(e);
    if (!find_body_time(e->body, rule, sent_ms, ahead_ms))
        return false;
    *ahead_ms -= sent_ms;
    return true;
}

/* ---- rules ---- */

/* A rule without durations matters only if it takes topics from an earlier one that has some. */
static void
note_durations(struct reading_rules *all, const struct reading_rule *rule)
{
    const int64_t part[] = {all->durations, (int64_t)hash64(rule->filter), rule->keep_ms,
                            rule->readings_ms};
    for (const struct reading_rule *r = all->at; r <= rule; r++)
        if (r->keep_ms + r->readings_ms > 0 && filter_overlaps(r->filter, rule->filter))
            all->durations =
                1 + (int64_t)(hash64((struct str){(const uint8_t *)part, sizeof part}) % FAR_MS);
    all->longest_ms = time_max(all->longest_ms, time_max(rule->keep_ms, rule->readings_ms));
}

struct reading_rules *
reading_rules_new(const struct topic_rule *rules, uint32_t count)
{
    struct zone *zone[TOPIC_RULES_MAX] = {0};
    size_t       bytes = count * sizeof(struct reading_rule), zones_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        zone[i] = zone_open(str_of(rules[i].time_zone));
        zones_bytes += zone[i] ? zone_bytes(zone[i]) : 0;
        bytes += rules[i].filter.n + strlen(rules[i].time_field) + strlen(rules[i].counter);
    }
    struct reading_rules *all   = blob_new(sizeof *all + zones_bytes + bytes);
    uint8_t              *zones = (uint8_t *)(all->at + count), *text = zones + zones_bytes;
    for (; all->count < count; all->count++) {
        const struct topic_rule *from = &rules[all->count];
        struct reading_rule     *to   = &all->at[all->count];
        to->filter                    = str_copy(&text, from->filter);
        to->time_field                = str_copy(&text, str_of(from->time_field));
        to->counter                   = str_copy(&text, str_of(from->counter));
        to->is_counted                = topic_rule_has_statistics(from);
        to->outlasts_expiry           = from->statistics == TOPIC_STATISTICS_YES;
        to->omits_lines               = from->omits_lines;
        to->stale_after_ms            = from->stale_after_s * INT64_C(1000);
        to->keep_ms                   = from->statistics_s * INT64_C(1000);
        to->readings_ms               = from->readings_s * INT64_C(1000);
        note_durations(all, to);
        if (zone[all->count]) {
            to->zone = memcpy(zones, zone[all->count], zone_bytes(zone[all->count]));
            zones += zone_bytes(to->zone);
            mem_free(zone[all->count]);
        }
        const uint64_t part[] = {all->version, hash64(to->filter), to->is_counted};
        if (all->version != 0 || !to->is_counted)
            all->version = hash64((struct str){(const uint8_t *)part, sizeof part}) >> 1 | 1;
    }
    return all;
}

/* The other topics below '$' have the broker's own messages, and copies of others. */
struct reading_rule
reading_rules_find(const struct reading_rules *rules, struct str topic)
{
    bool is_ordinary = topic.n > 0 && (topic.p[0] != '$' || influx_topic_has_prefix(topic));
    for (uint32_t i = rules->count; is_ordinary && i-- > 0;)
        if (filter_match(rules->at[i].filter, topic))
            return rules->at[i];
    return (struct reading_rule){.is_counted = is_ordinary};
}
