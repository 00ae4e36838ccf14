#include "base/mem.h"
#include "cli/cli.h"
#include "cli/groups.h"
#include "cli/print/colour.h"
#include "cli/print/table.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#define NAME "status"

enum { TOPICS_SHOWN = 10, WATCH_MS = 2000 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"timeout", OPTION_TIME, "5s", "TIME", "how long to wait for the answer"},
    {"watch", OPTION_FLAG, NULL, "", "refresh every 2 s, until Ctrl-C"},
    {"json", OPTION_FLAG, NULL, "", "print the broker's JSON answer unchanged"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Shows how a broker sees the cluster: members, coordinator, Lamport time, topics.\n"
                "The coordinator is the member that the others have elected, and the epoch grows\n"
                "with each election. Clients need no coordinator to publish or subscribe. The\n"
                "Lamport time is the counter that orders messages.\n\n"
                "The table of members has a row for each broker. A dash means \"does not apply\".\n"
                "MEMBER: the address and main port by which the other brokers know it.\n"
                "HOST: the name from its --host option.\n"
                "LINKED: this broker has a direct connection to the member.\n"
                "REACHABLE: messages get there, directly or through other members.\n"
                "ABLE: the member can become coordinator: it has caught up, and its disk works.\n"
                "AWAY: the member announced its shutdown, so it has not crashed.\n"
                "COORDINATOR: the member is the coordinator.\n"
                "LAG: how many of this broker's messages the member is not known to have.\n"
                "HEARD: time since the member was last heard from, which is the age of its row.\n"
                "\n"
                "A second table has the bridges, hooks, alarms and republish sections, if any.\n"
                "KIND, NAME: the section of the configuration file.\n"
                "TARGET: the remote broker of a bridge, or the endpoint of a hook.\n"
                "STATE: starting, up, down, paused, or standby if another broker runs it.\n"
                "RUNS AT: the broker that runs it for the whole cluster.\n"
                "BACKLOG: messages waiting to be sent or acknowledged.\n"
                "OLDEST: the age of the oldest of them.\n"
                "SENT: messages that the target has acknowledged.\n"
                "DEAD: messages that could not be delivered, and became dead letters.\n\n"
                "Work groups follow, as in 'hearsay groups'.\n\n"
                "With the engine jetstream, a last table has a row for each JetStream stream.\n"
                "STREAM, UP: its name, and whether it is available.\n"
                "LEADER, SERVERS: the NATS server that leads it, and how many servers answer.\n"
                "MESSAGES, BYTES: how much it holds.\n"
                "PERCENT FULL: its bytes, compared with its share of retention-bytes.\n"
                "HELD BY, LAGGING: the servers that hold it, and those that lack messages so far.",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "address", .title = "MEMBER"},
    {.key = "host", .title = "HOST"},
    {.key = "linked", .title = "LINKED", .others = true, .bad = "no"},
    {.key = "reachable", .title = "REACHABLE", .bad = "no"},
    {.key = "able", .title = "ABLE", .bad = "no"},
    {.key = "away", .title = "AWAY"},
    {.key = "coordinator", .title = "COORDINATOR"},
    {.key = "lag", .title = "LAG", .right = true},
    {.key = "heard_ms", .title = "HEARD", .others = true, .ago = true},
};

/* printf() of one member, shown as people read it. */
static void
put(const char *format, const struct json_value *value)
{
    struct buf text;
    buf_init(&text, 0);
    view_show(value, &text);
    printf(format, (int)text.n, (const char *)buf_str(&text).p);
    buf_fini(&text);
}

/* "address (host)", or `none` where there is no such member. */
static void
put_member(const struct view *all, const char *key, const char *none)
{
    const struct json_value *value  = view_get(all, key);
    struct view             *member = mem_new(sizeof *member);
    if (value && value->kind == JSON_KIND_OBJECT && view_open(member, value->raw)) {
        put("%.*s", view_get(member, "address"));
        if (view_get(member, "host"))
            put(" (%.*s)", view_get(member, "host"));
    } else if (value && value->kind == JSON_KIND_STRING)
        put("%.*s", value);
    else
        printf("%s", none);
    mem_free(member);
}

/* Why it is not ready, where that is messages. */
static void
put_missing(const struct view *all)
{
    uint64_t count = view_count(all, "missing");
    if (count > 0)
        printf(" (lacks %llu messages that other brokers have)", (unsigned long long)count);
}

static void
put_mqtt(const struct view *all)
{
    const struct json_value *value = view_get(all, "mqtt");
    struct view              mqtt;
    if (view_count(all, "retained") > 0)
        put("retained     messages: %.*s\n", view_get(all, "retained"));
    if (!value || value->kind != JSON_KIND_OBJECT || !view_open(&mqtt, value->raw) ||
        (view_count(&mqtt, "sessions") == 0 && view_count(&mqtt, "dropped") == 0))
        return;
    put("mqtt         clients: %.*s connected", view_get(&mqtt, "clients"));
    put(", %.*s including offline sessions", view_get(&mqtt, "sessions"));
    put("; filters: %.*s", view_get(&mqtt, "filters"));
    put("; messages dropped: %.*s", view_get(&mqtt, "dropped"));
    if (view_count(&mqtt, "dropped") > 0 && view_get(&mqtt, "refused")) {
        put(" (%.*s refused", view_get(&mqtt, "refused"));
        put(", %.*s too long for the client", view_get(&mqtt, "too_long"));
        put(", %.*s expired)", view_get(&mqtt, "expired"));
    }
    printf("\n");
}

static void
put_io_uring(const struct view *all)
{
    const struct json_value *value = view_get(all, "io_uring");
    bool                     is_used;
    if (value && json_bool(value, &is_used))
        printf("io_uring     %s\n",
               is_used
                   ? "used under load, until the I/O threads take over"
                   : "not used: Linux is older than 6.6 or forbids it, or threads-always is set");
}

static void
put_queries(const struct view *all)
{
    const struct json_value *value = view_get(all, "queries");
    struct view              queries;
    if (!value || !view_open(&queries, value->raw) ||
        view_count(&queries, "waiting") + view_count(&queries, "refused") == 0)
        return;
    put("queries      %.*s running", view_get(&queries, "running"));
    put(", %.*s waiting", view_get(&queries, "waiting"));
    put(", %.*s refused for lack of memory\n", view_get(&queries, "refused"));
}

static void
put_statistics(const struct view *all)
{
    const struct json_value *value = view_get(all, "statistics");
    struct view              sums;
    if (!value || !view_open(&sums, value->raw))
        return;
    uint64_t bytes = view_count(&sums, "bytes"), lag_ms = view_count(&sums, "lag_ms");
    put("statistics   %.*s", view_get(&sums, "state"));
    if (view_get(&sums, "problem"))
        put(" (%.*s)", view_get(&sums, "problem"));
    put(", %.*s series", view_get(&sums, "series"));
    printf(" in %.1f MiB", (double)bytes / (1 << 20));
    if (view_count(&sums, "lag") > 0 && view_get(&sums, "state") &&
        !json_text_is(view_get(&sums, "state"), STR("ok"))) {
        put("; %.*s messages", view_get(&sums, "lag"));
        printf(" and %llu s behind the log", (unsigned long long)(lag_ms / 1000));
    }
    unsigned long long hours = view_count(&sums, "hole_hours");
    if (hours > 0)
        printf("; asking the other brokers for %llu earlier hour%s", hours, hours == 1 ? "" : "s");
    if (view_count(&sums, "hole_messages") > 0)
        put("; the readings of %.*s messages are still to be fetched",
            view_get(&sums, "hole_messages"));
    if (view_count(&sums, "damaged_blocks") > 0)
        put("; blocks of readings found damaged: %.*s", view_get(&sums, "damaged_blocks"));
    if (view_count(&sums, "missed") > 0)
        put("; %.*s messages were removed before they were counted", view_get(&sums, "missed"));
    if (view_count(&sums, "refused") > 0)
        put("; %.*s readings were refused at a limit (see the log)", view_get(&sums, "refused"));
    if (view_get(&sums, "readings_days"))
        put("; individual readings will last %.*s days", view_get(&sums, "readings_days"));
    if (view_get(&sums, "readings_topics"))
        put(" in %.*s", view_get(&sums, "readings_topics"));
    if (view_get(&sums, "warning"))
        put("\n             warning: %.*s", view_get(&sums, "warning"));
    printf("\n");
}

/* For each reachable member that lacks what newer releases can do.  Earlier brokers do not say: all
 * can, or nobody. */
static void
put_older(const struct view *all, const char *what, const char *format)
{
    struct json_value item;
    struct view      *member = mem_new(sizeof *member);
    struct str        rest   = view_items(view_get(all, "members"));
    while (view_next(&rest, &item)) {
        bool reachable = false, can = true;
        if (!view_open(member, item.raw) || !view_get(member, what))
            continue;
        if (json_bool(view_get(member, "reachable"), &reachable) && reachable &&
            json_bool(view_get(member, what), &can) && !can)
            put(format, view_get(member, "address"));
    }
    mem_free(member);
}

static void
put_ill_members(const struct view *all)
{
    static const struct {
        const char *health, *text;
    } lines[] = {
        {"behind",
         "is behind, and lacks messages of other brokers: check its network and its disk"},
        {"cannot store", "cannot store: its disk is full, fails or hangs"},
        {"slow", "is slow: its disk needs a second or more for a sync"},
        {"stalling", "keeps stalling: check the load and the memory of its machine"},
    };
    struct json_value item;
    struct view       member;
    struct str        rest = view_items(view_get(all, "members"));
    while (view_next(&rest, &item) && view_open(&member, item.raw)) {
        for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
            if (!view_has_text(&member, "health", str_of(lines[i].health)))
                continue;
            printf("%shealth%s       ", colour_escape(COLOUR_BAD), colour_escape(COLOUR_RESET));
            put("%.*s ", view_get(&member, "address"));
            puts(lines[i].text);
        }
    }
}

/* The broker names the members' versions only while they differ. */
static void
put_versions(const struct view *all)
{
    struct json_value item;
    struct view       member;
    struct str        rest  = view_items(view_get(all, "members"));
    const char       *title = "versions";
    while (view_next(&rest, &item) && view_open(&member, item.raw)) {
        const struct json_value *version = view_get(&member, "version");
        if (!version)
            continue;
        printf("%-13s", title);
        put("%.*s", view_get(&member, "address"));
        if (version->kind == JSON_KIND_STRING)
            put(" runs %.*s\n", version);
        else
            puts(" has not shown its version");
        title = "";
    }
}

static const struct table_column stream_column[] = {
    {.key = "name", .title = "STREAM"},
    {.key = "up", .title = "UP", .bad = "no"},
    {.key = "leader", .title = "LEADER"},
    {.key = "servers", .title = "SERVERS", .right = true},
    {.key = "messages", .title = "MESSAGES", .right = true},
    {.key = "bytes", .title = "BYTES", .right = true},
    {.key = "percent_full", .title = "PERCENT FULL", .right = true},
    {.key = "held_by", .title = "HELD BY", .texts = true},
    {.key = "lagging", .title = "LAGGING", .texts = true},
};

/* False: it is the embedded one, which says nothing of itself. */
static bool
open_engine(const struct view *all, struct view *engine)
{
    const struct json_value *value = view_get(all, "engine");
    return value && value->kind == JSON_KIND_OBJECT && view_open(engine, value->raw);
}

/* Appends the streams of both lists, as the items of one array. */
static void
list_streams(const struct view *engine, struct buf *items)
{
    const struct str more = view_items(view_get(engine, "state_streams"));
    buf_append(items, view_items(view_get(engine, "streams")));
    buf_sayf(items, "%s%.*s", more.n > 0 ? "," : "", STR_ARG(more));
}

static void
put_stream_warnings(const struct view *engine)
{
    struct json_value item;
    struct view       stream;
    struct buf        items = {0};
    list_streams(engine, &items);
    for (struct str rest = buf_str(&items);
         view_next(&rest, &item) && view_open(&stream, item.raw);) {
        if (!view_get(&stream, "warning"))
            continue;
        printf("%swarning%s      ", colour_escape(COLOUR_BAD), colour_escape(COLOUR_RESET));
        put("%.*s\n", view_get(&stream, "warning"));
    }
    buf_fini(&items);
}

static void
put_engine(const struct view *engine)
{
    put("engine       %.*s", view_get(engine, "name"));
    if (view_get(engine, "server"))
        put(", connected with %.*s", view_get(engine, "server"));
    if (view_get(engine, "problem"))
        put("\nproblem      %.*s", view_get(engine, "problem"));
    put("\ndurability   %.*s\n", view_get(engine, "acknowledged"));
}

static void
put_warning(const struct view *all)
{
    const struct json_value *refused   = view_get(all, "refused_reload");
    const struct json_value *abandoned = view_get(all, "abandoned_topics");
    struct view              reload, topics;
    if (view_get(all, "warning")) {
        printf("%swarning%s      ", colour_escape(COLOUR_BAD), colour_escape(COLOUR_RESET));
        put("%.*s\n", view_get(all, "warning"));
    }
    if (abandoned && view_open(&topics, abandoned->raw)) {
        printf("%swarning%s      ", colour_escape(COLOUR_BAD), colour_escape(COLOUR_RESET));
        put("%.*s\n", view_get(&topics, "warning"));
    }
    if (refused && view_open(&reload, refused->raw)) {
        printf("%sreload%s       ", colour_escape(COLOUR_BAD), colour_escape(COLOUR_RESET));
        put("refused at %.*s", view_get(&reload, "time"));
        put(": %.*s\n", view_get(&reload, "problem"));
    }
    if (view_count(all, "kept_settings") > 0)
        put("reload       removed settings that reload-guard keeps until a restart: %.*s (see "
            "'hearsay config')\n",
            view_get(all, "kept_settings"));
}

static void
put_head(const struct view *all)
{
    bool        ready = false;
    struct view engine;
    printf("broker       ");
    put_member(all, "self", "?");
    put(" in cluster '%.*s', ", view_get(all, "cluster"));
    if (view_get(all, "ready") && json_bool(view_get(all, "ready"), &ready))
        printf("%s%s%s", ready ? "" : colour_escape(COLOUR_BAD), ready ? "ready" : "NOT READY",
               ready ? "" : colour_escape(COLOUR_RESET));
    put_missing(all);
    if (open_engine(all, &engine)) {
        putchar('\n');
        put_warning(all);
        put_stream_warnings(&engine);
        put_versions(all);
        put_engine(&engine);
        put_mqtt(all);
        put_io_uring(all);
        return;
    }
    put(", disk %.*s\n", view_get(all, "disk"));
    put_warning(all);
    put_ill_members(all);
    put_versions(all);
    printf("coordinator  ");
    put_member(all, "coordinator", "none yet");
    put(", epoch %.*s\n", view_get(all, "epoch"));
    put("lamport      %.*s", view_get(all, "lamport"));
    put(" (on disk here: %.*s)\n", view_get(all, "stamp"));
    put_mqtt(all);
    put_statistics(all);
    put_queries(all);
    put_io_uring(all);
    put_older(all, "records",
              "records      none are written until %.*s is upgraded: MQTT sessions stay at their "
              "broker\n");
    put_older(all, "large",
              "large        messages of more than 1 MiB do not reach %.*s until it is upgraded\n");
}

static const struct table_column connector_column[] = {
    {.key = "kind", .title = "KIND"},
    {.key = "name", .title = "NAME"},
    {.key = "target", .title = "TARGET"},
    {.key = "state", .title = "STATE", .bad = "down"},
    {.key = "broker", .title = "RUNS AT"},
    {.key = "backlog", .title = "BACKLOG", .right = true},
    {.key = "oldest_ms", .title = "OLDEST", .ago = true, .never = "-"},
    {.key = "sent", .title = "SENT", .right = true},
    {.key = "dead", .title = "DEAD", .right = true},
};

static void
put_section(const char *title, const struct view *one)
{
    printf("%-13s", title);
    put("%.*s", view_get(one, "kind"));
    put(" %.*s", view_get(one, "name"));
}

/* Prints what the table does not say about a section. */
static void
put_details(const struct view *one, bool is_elsewhere)
{
    const struct json_value *error      = view_get(one, "last_error");
    const struct json_value *value_time = view_get(one, "last_value_time");
    if (is_elsewhere) {
        put_section("elsewhere", one);
        put(" is %.*s", view_get(one, "state"));
        put(" at %.*s", view_get(one, "broker"));
        put(", with a backlog of %.*s\n", view_get(one, "backlog"));
    }
    if (view_get(one, "watched_topics")) {
        put_section("watching", one);
        put(str_eq(view_get(one, "watched_topics")->raw, STR("1")) ? ": %.*s topic"
                                                                   : ": %.*s topics",
            view_get(one, "watched_topics"));
        if (value_time && value_time->kind == JSON_KIND_STRING)
            put("; its condition last had a value at %.*s\n", value_time);
        else
            printf("; its condition has not had a value\n");
    }
    const struct json_value *since      = view_get(one, "no_value_since");
    const struct json_value *lacking    = view_get(one, "topics_without_value");
    bool                     is_lacking = lacking && !str_eq(lacking->raw, STR("0"));
    if (lacking && since && value_time &&
        (is_lacking ||
         (value_time->kind == JSON_KIND_STRING && !str_eq(since->raw, value_time->raw)))) {
        put_section(is_lacking ? "no value" : "quietest", one);
        put(": a topic has had no value since %.*s", since);
        if (is_lacking)
            put("; topics without a value: %.*s", lacking);
        putchar('\n');
    }
    if (error && error->kind == JSON_KIND_STRING) {
        put_section("last error", one);
        put(" at %.*s", view_get(one, "last_error_time"));
        put(": %.*s\n", error);
    }
}

/* Prints the table of this broker's sections, the details of all, and how the brokers differ. */
static void
put_connectors(const struct view *all)
{
    struct json_value item;
    struct view       one, runner;
    struct str        rest = view_items(view_get(all, "connectors"));
    if (view_get(all, "connectors"))
        table_print(rest, connector_column, sizeof connector_column / sizeof *connector_column);
    while (view_next(&rest, &item) && view_open(&one, item.raw)) {
        put_details(&one, false);
        if (view_get(&one, "runner") && view_open(&runner, view_get(&one, "runner")->raw))
            put_details(&runner, true);
    }
    rest = view_items(view_get(all, "remote_connectors"));
    while (view_next(&rest, &item) && view_open(&one, item.raw))
        put_details(&one, true);
    rest = view_items(view_get(all, "differences"));
    while (view_next(&rest, &item) && view_open(&one, item.raw))
        put("difference   %.*s\n", view_get(&one, "text"));
    if (view_get(all, "connectors") || view_get(all, "differences"))
        putchar('\n');
}

/* How many there are.  A broker that knows no `limit` has sent them all. */
static uint64_t
topics_total(const struct view *all, uint64_t sent)
{
    const struct json_value *total = view_get(all, "total");
    uint64_t                 n;
    return total && str_to_u64(total->raw, &n) ? n : sent;
}

static void
put_topics(const struct view *all)
{
    struct view       topic;
    struct json_value item;
    uint64_t          count = 0;
    struct str        rest  = view_items(view_get(all, "topics"));
    printf("topics      ");
    while (view_next(&rest, &item))
        if (count++ < TOPICS_SHOWN && view_open(&topic, item.raw)) {
            put(count == 1 ? " %.*s" : ", %.*s", view_get(&topic, "topic"));
            put(" (%.*s)", view_get(&topic, "messages"));
        }
    count = topics_total(all, count);
    if (count > TOPICS_SHOWN)
        printf(", and %llu more (hearsay topics)", (unsigned long long)(count - TOPICS_SHOWN));
    printf(count > 0 ? "\n" : " none\n");
}

/* -1: shown. */
static int
show(struct hearsay *h, bool json, bool clear)
{
    struct view all, engine;
    int         code = view_ask(&all, h, NAME, "/cluster", json);
    if (code >= 0 || json)
        return code;
    printf("%s", clear ? colour_clear_screen() : "");
    put_head(&all);
    putchar('\n');
    table_print(view_items(view_get(&all, "members")), column, sizeof column / sizeof *column);
    putchar('\n');
    put_connectors(&all);
    if (view_get(&all, "groups")) {
        cli_print_groups(view_items(view_get(&all, "groups")));
        putchar('\n');
    }
    if (open_engine(&all, &engine)) {
        struct buf streams = {0};
        list_streams(&engine, &streams);
        table_print(buf_str(&streams), stream_column, sizeof stream_column / sizeof *stream_column);
        buf_fini(&streams);
        if (view_get(&engine, "problem"))
            return -1; /* it cannot list its topics either */
        putchar('\n');
    }
    if (view_has_text(&all, "disk", STR("hanging")))
        return -1; /* the broker would refuse to list its topics, or wait for the disk */
    const struct hearsay_pair param[] = {{"limit", "10"}, {"early", "1"}};
    code                              = view_ask_with(&all, h, NAME, "/topics", param, 2, false);
    if (code < 0)
        put_topics(&all);
    return code;
}

/* Does the broker answer?  One that does not may come back: that is what people watch for. */
static bool
is_there(struct hearsay *h, bool *was_there, int *code)
{
    const char         *body;
    size_t              n;
    enum hearsay_status status = hearsay_call(h, "GET", "/cluster", &body, &n);
    bool                passes = status == HEARSAY_UNREACHABLE || status == HEARSAY_TIMEOUT ||
                  (status == HEARSAY_REFUSED && hearsay_http_status(h) == 503);
    if (status != HEARSAY_OK && (*was_there || !passes))
        *code = cli_fail(NAME, h, status);
    *was_there = status == HEARSAY_OK;
    if (passes)
        *code = -1;
    return *was_there;
}

/* The exit code; Ctrl-C ends it otherwise. */
static int
watch(struct hearsay *h, bool json)
{
    static char room[64 << 10]; /* all of it at once: nothing flickers */
    bool        was_there = true;
    int         code      = -1;
    setvbuf(stdout, room, _IOFBF, sizeof room);
    for (bool again = false; code < 0; poll(NULL, 0, WATCH_MS)) {
        if (!is_there(h, &was_there, &code))
            continue;
        if (again && !json && *colour_clear_screen() == '\0')
            putchar('\n');
        code  = show(h, json, true);
        again = true;
        if (code < 0 && cli_finish(NAME) != EXIT_OK)
            code = EXIT_ERROR;
    }
    return code;
}

int
cli_status(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    bool json = options_flag(&o, "json");
    hearsay_set_timeouts(h, options_ms(&o, "timeout"), options_ms(&o, "timeout"));
    code = options_flag(&o, "watch") ? watch(h, json) : show(h, json, false);
    hearsay_close(h);
    return code >= 0 ? code : cli_finish(NAME);
}
