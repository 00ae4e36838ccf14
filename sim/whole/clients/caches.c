/* Programs that cache retained values, which writers set and clear at all brokers during all
 * faults.
 *
 * Each broker has a cache of each kind.  A cache begins anew with each connection, except one with
 * an MQTT session and one with a cursor, which may move.  The session subscribes only to the topics
 * without QoS 0.  A run has these clients only with `--clients caches`.  Their rules are:
 *
 * - cache_is_true: in the end, each cache has the retained messages of its broker.
 * - mark_is_exact: a message is marked exactly if it loses against an earlier one of the log.
 *   A cursor that has moved gets no mark while a still newer message lies ahead of it.
 * - watch_moves_forward: a watch gets no message that loses against an earlier one.
 * - repeat_has_cause: a clean MQTT session gets no more repeats than its broker has losers, and
 *   values that were published again (core/overruled.h). */
#include "sim/whole/clients/cast.h"

#include "sim/whole/clients/channel.h"
#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/judge.h"

#include <stdio.h>
#include <stdlib.h>

enum { TOPICS = 8, DURABLE_TOPICS = 5, VALUES_MAX = 4096, TEXT_BYTES = 200 };
enum { ANSWER_MS = 6000, RECONNECT_MS = 700 };

enum cache_kind { CLEAN_MQTT, MQTT_SESSION, HTTP_LOG, JSON_LOG, HTTP_WATCH, HTTP_CURSOR, KINDS };
static const char *const kind_name[KINDS] = {"clean",  "session", "log",
                                             "socket", "watch",   "cursor"};

struct rank {
    uint64_t lamport, stream;
};

struct content {
    uint32_t    value[TOPICS]; /* 0: none */
    struct rank best[TOPICS];
    bool        has_got[VALUES_MAX];
    uint32_t    repeat_count;
    bool        has_gap, is_complete;
    bool        has_missed_winner; /* a message was marked, but lost against none that came */
};

struct cache {
    enum cache_kind kind;
    char            name[24];
    uint32_t        broker, start_count, qos;
    struct channel *channel;
    struct line    *line;
    struct buf      input, cursor;
    struct content  content;
};

static struct {
    struct cache  at[WORLD_BROKERS_MAX * KINDS];
    struct caller writer[WORLD_BROKERS_MAX];
    uint32_t      count, last_value;
} caches;

/* Returns true if a message may have become older than the retention of some broker by now. */
static bool
may_have_trimmed(void)
{
    bool has_jumped =
        incident_find(1u << INCIDENT_LEAP | 1u << INCIDENT_CLOCK_STEP, ANY_BROKER, 0, WORLD_NEVER);
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++) {
        uint64_t retention_ms = faults_retention_ms(broker);
        if (retention_ms > 0 && (has_jumped || world_now_ms() >= retention_ms))
            return true;
    }
    return false;
}

/* ---- the writers ---- */

static void
write_value(struct caller *writer, uint32_t topic)
{
    char request[TEXT_BYTES], body[TEXT_BYTES] = "";
    if (writer->is_waiting || cast.phase != PHASE_BUSY || caches.last_value + 1 == VALUES_MAX)
        return;
    bool is_durable = topic < DURABLE_TOPICS;
    snprintf(request, sizeof request, "POST /topics/value/%s/%u?acks=%d\nHearsay-Retain: 1",
             is_durable ? "durable" : "mixed", topic, is_durable || world_chance(20));
    if (world_chance(85))
        snprintf(body, sizeof body, "%u", ++caches.last_value);
    caller_request(writer, (uint32_t)(writer - caches.writer), request, str_of(body), ANSWER_MS);
}

/* Writes at the same instant conflict even without a partition. */
static void
write_values(void *unused)
{
    uint32_t topic = cast_between(0, TOPICS - 1);
    (void)unused;
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++)
        if (world_chance(60))
            write_value(&caches.writer[broker], topic);
}

/* ---- MQTT ---- */

static void
take_publish(struct cache *c, const struct packet *p)
{
    uint64_t value = 0;
    if (p->payload.n > 0)
        CHECK(str_to_u64(p->payload, &value) && value < VALUES_MAX);
    c->content.repeat_count += value != 0 && c->content.has_got[value] && !p->is_retained;
    world_count("caches: values sent again over MQTT", value != 0 && c->content.has_got[value]);
    c->content.has_got[value]                          = true;
    c->content.value[p->topic.p[p->topic.n - 1] - '0'] = (uint32_t)value;
    if (p->qos > 0)
        channel_send(c->channel, p->id, "PUBACK");
}

static void
on_packet(struct channel *ch, const struct packet *p)
{
    struct cache *c = ch->owner;
    if (p->type == MQTT_PUBLISH) {
        take_publish(c, p);
    } else if (p->type == MQTT_SUBACK || p->reason == MQTT_BAD_LOGIN) {
        c->content.is_complete = p->reason <= 2;
    } else if (p->type == MQTT_CONNACK && p->reason == 0 &&
               !(p->has_session && c->content.is_complete)) {
        c->content = (struct content){0};
        channel_send(ch, 1, "SUBSCRIBE filter=value/%s# qos=%u",
                     c->kind == MQTT_SESSION ? "durable/" : "", c->qos);
    }
}

static void
connect_mqtt(struct cache *c)
{
    static const struct channel_events events            = {.packet = on_packet};
    char                               login[TEXT_BYTES] = "";
    if (cast.user)
        snprintf(login, sizeof login, " user=%s password=%s", cast.user, cast.secret);
    c->channel = channel_open(c->name, SITE_OUTSIDE, c->broker, 5, &events, c);
    channel_send(c->channel, 0, "CONNECT client=%s %s%s", c->name,
                 c->kind == MQTT_SESSION ? "expiry=4294967295" : "clean", login);
}

/* ---- HTTP and JSON sockets ---- */

static uint64_t
read_after(const char *line, const char *start, int base)
{
    const char *at = strstr(line, start);
    return at ? strtoull(at + strlen(start), NULL, base) : 0;
}

static void
take_line(struct cache *c, const char *line)
{
    struct content *has       = &c->content;
    bool            is_socket = c->kind == JSON_LOG;
    world_trace("%s gets %s", c->name, line);
    has->has_gap |= strstr(line, "\"gap\"") != NULL;
    has->is_complete |= strstr(line, c->kind == HTTP_WATCH ? "\"complete\"" : "\"cursor\"") != NULL;
    const char *cursor = strstr(line, "\"cursor\":\"");
    if (c->kind == HTTP_CURSOR && cursor) {
        cursor += strlen("\"cursor\":\"");
        buf_reset(&c->cursor);
        buf_sayf(&c->cursor, "%.*s", (int)strcspn(cursor, "\""), cursor);
    }
    if (!strstr(line, "\"retain\":true"))
        return;
    uint64_t          topic = read_after(line, "/durable/", 10) + read_after(line, "/mixed/", 10);
    const struct rank rank  = {
         read_after(line, is_socket ? "\"lamport_timestamp\":" : "\"lamport\":", 10),
         read_after(line, "\"id\":\"", 16)};
    const struct rank best = has->best[topic];
    bool              loses =
        rank.lamport != best.lamport ? rank.lamport < best.lamport : rank.stream < best.stream;
    bool is_marked = strstr(line, "\"outranked\":true");
    if (c->kind == HTTP_WATCH && (loses || is_marked))
        world_violation("watch_moves_forward", "%s gets %s", c->name, line);
    else if (loses ? !is_marked && c->kind != HTTP_CURSOR
                   : is_marked && !has->has_gap && !may_have_trimmed())
        world_violation("mark_is_exact", "%s gets %s", c->name, line);
    has->has_missed_winner |= is_marked && !loses; /* the gap for it may still follow */
    world_count("caches: outranked messages", is_marked);
    if (is_marked)
        return;
    has->best[topic] = loses ? best : rank;
    has->value[topic] =
        (uint32_t)read_after(line, is_socket ? "\"message\":\"" : "\"body\":\"", 10);
}

static void
on_bytes(void *ctx, struct str bytes)
{
    struct cache *c = ctx;
    CHECK(buf_add(&c->input, bytes) == ERR_OK);
    for (size_t end; (end = str_index(buf_str(&c->input), '\n')) < c->input.n;) {
        char *line = strndup((const char *)buf_str(&c->input).p, end);
        take_line(c, line);
        free(line);
        buf_consume(&c->input, end + 1);
    }
}

static void
on_closed(void *ctx, enum line_end why)
{
    (void)why;
    ((struct cache *)ctx)->line = NULL;
}

/* HTTP/1.0 has no chunks, so all kinds get plain lines. */
static void
connect_text(struct cache *c)
{
    static const struct line_events events  = {.bytes = on_bytes, .closed = on_closed};
    struct buf                      request = {0};
    if (c->kind == JSON_LOG) {
        if (cast.secret)
            buf_sayf(&request, "{\"type\":\"login\",\"token\":\"%s\"}\n", cast.secret);
        buf_sayf(&request, "{\"type\":\"subscribe\",\"topic\":\"value/"
                           "#\",\"cursor\":\"earliest\",\"ack\":true}\n");
    } else {
        if (c->kind == HTTP_WATCH)
            buf_sayf(&request, "GET /retained/value/%%23?watch=1");
        else if (c->cursor.n == 0)
            buf_sayf(&request, "GET /topics/value/%%23?cursor=earliest");
        else
            buf_sayf(&request, "GET /topics/value/%%23?covered=1&cursor=%.*s",
                     STR_ARG(buf_str(&c->cursor)));
        buf_sayf(&request, " HTTP/1.0\r\nAccept: application/x-ndjson\r\n");
        if (cast.secret)
            buf_sayf(&request, "Authorization: Bearer %s\r\n", cast.secret);
        buf_sayf(&request, "\r\n");
    }
    /* A read from "earliest" names no gap for the messages that retention has removed. */
    if (c->cursor.n == 0)
        c->content = (struct content){.has_gap = may_have_trimmed()};
    c->content.is_complete = false;
    buf_reset(&c->input);
    c->line = line_open(SITE_OUTSIDE, c->broker, &events, c);
    line_send(c->line, buf_str(&request));
    buf_fini(&request);
}

/* ---- connections ---- */

static void
hang_up(struct cache *c)
{
    if (c->channel)
        channel_end(c->channel, line_reset);
    if (c->line)
        line_reset(c->line);
    c->line = NULL;
}

/* The start count takes the place of a keep-alive, by which a client would notice a power cut. */
static void
keep_connected(void *ctx)
{
    struct cache *c = ctx;
    cast_later(RECONNECT_MS, keep_connected, c);
    /* `covered=1` takes some seconds to find out that a message is lost. */
    bool is_patient = c->cursor.n > 0 && cast.phase != PHASE_BUSY;
    if (c->start_count != machine_start_count(c->broker) ||
        (cast.phase == PHASE_BUSY && world_chance(2)) ||
        (c->line && !c->content.is_complete && !is_patient))
        hang_up(c);
    if (c->line || (c->channel && c->channel->line))
        return;
    if (c->kind == MQTT_SESSION && cast.phase == PHASE_BUSY && plan_has(cast.plan, FAULT_move))
        c->broker = cast_any_broker();
    if (c->kind == HTTP_CURSOR && cast.phase == PHASE_BUSY)
        c->broker = cast_any_broker();
    c->start_count = machine_start_count(c->broker);
    (c->kind <= MQTT_SESSION ? connect_mqtt : connect_text)(c);
}

void
troupe_caches(void)
{
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++) {
        caller_init(&caches.writer[broker], "writer", SITE_OUTSIDE, NULL, NULL);
        caches.writer[broker].secret = cast.secret;
        for (enum cache_kind kind = 0; kind < KINDS; kind++) {
            struct cache *c = &caches.at[caches.count++];
            *c              = (struct cache){kind, .broker = broker,
                                             .qos = kind == MQTT_SESSION || world_chance(50)};
            snprintf(c->name, sizeof c->name, "%s-%u", kind_name[kind], broker);
            keep_connected(c);
        }
    }
    cast_repeat(50, CAST_ONE_OF(1500, 4000, 10000), write_values, NULL);
    cast_on_stir(write_values, NULL);
}

/* ---- the rules ---- */

struct truth {
    uint64_t value[TOPICS], loser_count;
    bool     is_in_log[TOPICS];
};

static void
note_value(void *ctx, const struct str *columns)
{
    struct truth *truth = ctx;
    int           topic = columns[0].p[columns[0].n - 1] - '0';
    CHECK(str_to_u64(columns[1], &truth->value[topic]));
    truth->is_in_log[topic] = str_eq(columns[2], STR("1"));
}

static void
note_losers(void *ctx, const struct str *columns)
{
    CHECK(str_to_u64(columns[0], &((struct truth *)ctx)->loser_count));
}

static void
judge_cache(const struct cache *c, const struct truth *truth)
{
    bool has_lost_disk = incident_find(1u << INCIDENT_EMPTY_DISK | 1u << INCIDENT_OLD_DISK,
                                       ANY_BROKER, 0, WORLD_NEVER);
    /* The cluster may have lost the login, or a value that a session or a cursor has got. */
    if (has_lost_disk && (c->kind == MQTT_SESSION || c->kind == HTTP_CURSOR ||
                          (cast.user && !c->content.is_complete)))
        return;
    if (incident_find(1u << INCIDENT_FLIPPED_BIT, 1u << c->broker, 0, WORLD_NEVER))
        return; /* the file may have a damaged value, which the broker withholds */
    if (c->content.has_missed_winner && !c->content.has_gap)
        world_violation("mark_is_exact", "%s got a mark, but no winner and no gap", c->name);
    /* A gap accounts only for a value that the log lacks. */
    bool has_gap = c->content.has_gap && c->kind != HTTP_WATCH;
    /* Messages that bypass a disk may lose without being in any log. */
    bool has_bypassed   = incident_find(1u << INCIDENT_FULL_DISK | 1u << INCIDENT_FAILING_DISK |
                                            1u << INCIDENT_HUNG_DISK,
                                        ANY_BROKER, 0, WORLD_NEVER);
    bool has_all_topics = c->kind != MQTT_SESSION;
    world_count("caches: judged", 1);
    for (uint32_t topic = 0; topic < (has_all_topics ? TOPICS : DURABLE_TOPICS); topic++)
        if (c->content.value[topic] != truth->value[topic] && (!has_gap || truth->is_in_log[topic]))
            world_violation("cache_is_true", "%s has %u for topic %u, but its broker has %u",
                            c->name, c->content.value[topic], topic, (uint32_t)truth->value[topic]);
    if (c->kind == CLEAN_MQTT && !has_bypassed && !may_have_trimmed() &&
        c->content.repeat_count > truth->loser_count)
        world_violation("repeat_has_cause", "%s got %u repeats", c->name, c->content.repeat_count);
}

void
caches_judge(void)
{
    for (uint32_t broker = 0; caches.count > 0 && broker < WORLD_BROKERS_MAX; broker++) {
        struct truth truth = {0};
        if (!machine_is_member(broker))
            continue;
        CHECK(inspect_file(
            broker,
            "SELECT topic, CAST(CAST(body AS TEXT) AS INTEGER), CAST(body AS TEXT) IN "
            "(SELECT CAST(body AS TEXT) FROM messages m JOIN topics t ON t.id = m.topic "
            "WHERE name GLOB 'value/*') IS 1 FROM retained WHERE "
            "topic GLOB 'value/*'",
            note_value, &truth));
        CHECK(inspect_file(
            broker,
            "SELECT count(*) FROM (SELECT m.lamport <= max(m.lamport) OVER (PARTITION BY topic "
            "ORDER BY m.lsn ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) OR "
            "(length(body) > 0 AND row_number() OVER (PARTITION BY body ORDER BY m.lsn) > 1) "
            "AS loses FROM "
            "messages m JOIN topics t ON t.id = topic WHERE name GLOB 'value/*') WHERE loses",
            note_losers, &truth));
        for (const struct cache *c = caches.at; c < caches.at + caches.count; c++)
            if (c->broker == broker)
                judge_cache(c, &truth);
    }
}
