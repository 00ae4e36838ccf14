#include "cli/cli.h"
#include "cli/find_broker.h"
#include "codec/base64.h"
#include "codec/json_write.h"
#include "load/run.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME "bench"

static const struct option_row rows[] = {
    {"host", OPTION_TEXT, "localhost", "NAME", "the broker's host"},
    {"port", OPTION_NUMBER, "3000", "N", "the broker's port"},
    {"topic", OPTION_TEXT, "bench", "TOPIC", "where to publish; the messages stay there"},
    {"topics", OPTION_NUMBER, "1", "N",
     "publish to this many topics: TOPIC/000000, TOPIC/000001, ..."},
    {"publish", OPTION_TEXT, "json", "FACE",
     "protocol for publishing: http (one POST per message), ndjson or json"},
    {"subscribe", OPTION_TEXT, "json", "FACE",
     "protocol for reading: ndjson, sse, poll, json or none"},
    {"publishers", OPTION_NUMBER, "4", "N", "connections that publish"},
    {"subscribers", OPTION_NUMBER, "1", "N", "connections that each read every message"},
    {"window", OPTION_NUMBER, "100", "N", "most unacknowledged publishes per connection"},
    {"rate", OPTION_NUMBER, "0", "N",
     "total messages per second, on a fixed schedule; 0: as fast as --window allows"},
    {"size", OPTION_SIZE, "100", "SIZE", "size of each message, 29 to 64K"},
    {"count", OPTION_NUMBER, "0", "N", "total number of messages; 0: as many as fit into --time"},
    {"warm", OPTION_TIME, "500ms", "TIME", "warm-up before the measurement"},
    {"time", OPTION_TIME, "3s", "TIME", "length of the measurement, at most 1h"},
    {"ids", OPTION_TEXT, NULL, "FILE",
     "write the ids of acknowledged messages here, as two 64-bit numbers each"},
    {"json", OPTION_FLAG, NULL, "", "print one JSON object instead of a table"},
    CREDENTIALS_ROWS,
    CLI_LOCAL_ROWS,
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Publishes and subscribes over real connections, and prints throughput and\n"
                "latency. With --rate, latency counts from the moment when a message was due,\n"
                "not from when it could be sent, so stalls show up in the result. An\n"
                "acknowledged message is on disk, unless the topic is live.",
    CLI_ROWS(rows),
    .examples = "  hearsay bench --publish http --publishers 64 --window 1 --subscribe none\n"
                "  hearsay bench --rate 5000 --json\n",
};

/* ---- what was asked for ---- */

struct bound {
    const char *name;
    long        least, most;
};
static const struct bound bound[] = {
    {"topics", 1, 1000000},  {"publishers", 1, 4096}, {"subscribers", 0, 30000},
    {"window", 1, 100000},   {"rate", 0, 10000000},   {"size", MARK_BYTES, 65536},
    {"count", 0, INT32_MAX}, {"port", 1, 65535},
};

static bool
is_bounded(const struct options *o)
{
    for (size_t i = 0; i < sizeof bound / sizeof *bound; i++) {
        long n = options_number(o, bound[i].name);
        if (n < bound[i].least || n > bound[i].most) {
            fprintf(stderr, "hearsay " NAME ": --%s %ld: must be from %ld to %ld\n", bound[i].name,
                    n, bound[i].least, bound[i].most);
            return false;
        }
    }
    int ms = options_ms(o, "time");
    if (ms < 1 || ms > 3600 * 1000) {
        fprintf(stderr, "hearsay " NAME ": --time must be from 1ms to 1h\n");
        return false;
    }
    return true;
}

/* It goes into URLs and JSON as it is. */
static bool
take_topic(struct load *l, const char *topic)
{
    size_t n    = strlen(topic);
    bool   good = n > 0 && n < sizeof l->topic && topic[0] != '/' && topic[n - 1] != '/';
    for (const char *p = topic; *p; p++)
        good &= isalnum((unsigned char)*p) || strchr("-_./", *p);
    if (!good) {
        fprintf(stderr,
                "hearsay " NAME
                ": --topic may have letters, digits, - _ . and single /, at most %zu bytes\n",
                sizeof l->topic - 1);
        return false;
    }
    memcpy(l->topic, topic, n + 1);
    return true;
}

/* NULL: there is none of that name, the reason was said. */
static const struct driver *
face_of(const struct options *o, const char *option, const struct driver *table, const char *also)
{
    const char *name = options_text(o, option);
    for (const struct driver *d = table; d->name; d++)
        if (strcmp(d->name, name) == 0)
            return d;
    fprintf(stderr, "hearsay " NAME ": --%s %s: there is", option, name);
    for (const struct driver *d = table; d->name; d++)
        fprintf(stderr, " %s", d->name);
    fprintf(stderr, "%s\n", also);
    return NULL;
}

static void
write_login(const struct credentials *c, struct buf *head, struct buf *line)
{
    struct json_writer w;
    struct buf         pair;
    buf_init(&pair, 0);
    json_write_begin(&w, line);
    json_write_open(&w, '{');
    json_write_key(&w, STR("type"));
    json_write_text(&w, STR("login"));
    if (c->user) {
        json_write_key(&w, STR("user"));
        json_write_text(&w, str_of(c->user));
        CHECK(buf_addf(&pair, "%s:%s", c->user, c->password) == ERR_OK);
        CHECK(buf_add(head, STR("Authorization: Basic ")) == ERR_OK);
        CHECK(base64_encode(head, buf_str(&pair)) == ERR_OK);
    } else
        CHECK(buf_addf(head, "Authorization: Bearer %s", c->password) == ERR_OK);
    json_write_key(&w, c->user ? STR("password") : STR("token"));
    json_write_text(&w, str_of(c->password));
    json_write_close(&w, '}');
    enum err e = json_write_end(&w); /* what is not UTF-8 the broker refuses */
    CHECK(buf_add(line, e == ERR_OK ? STR("\n\0") : STR("\0")) == ERR_OK);
    CHECK(buf_add(head, STR("\r\n\0")) == ERR_OK);
    buf_fini(&pair);
}

/* False: the reason was said. */
static bool
take_broker(struct load *l, const struct options *o, struct broker_address *place)
{
    static struct credentials c;
    static struct buf         head, line;
    if (!find_broker_port(o, place, &c))
        return false;
    if (!c.password)
        return true;
    buf_init(&head, 0);
    buf_init(&line, 0);
    write_login(&c, &head, &line);
    if (head.n > HELLO_BYTES / 2 || line.n > HELLO_BYTES / 2) {
        fprintf(stderr, "hearsay " NAME ": user name and password are too long\n");
        return false;
    }
    l->login_head = (const char *)buf_str(&head).p;
    l->login_line = (const char *)buf_str(&line).p;
    return true;
}

/* EXIT_OK, or EXIT_USAGE: the reason was said. */
static int
prepare(struct load *l, struct roles *roles, const struct options *o)
{
    static struct broker_address place;
    static char                  port[8];
    bool                         reads = strcmp(options_text(o, "subscribe"), "none") != 0;
    if (!is_bounded(o) || !take_topic(l, options_text(o, "topic")) || !take_broker(l, o, &place))
        return EXIT_USAGE;
    if (place.tls) {
        fprintf(stderr, "hearsay " NAME ": measures without TLS: leave out https://\n");
        return EXIT_USAGE;
    }
    roles->publish = face_of(o, "publish", load_publish, "");
    if (reads)
        roles->subscribe = face_of(o, "subscribe", load_subscribe, " none");
    if (!roles->publish || (reads && !roles->subscribe))
        return EXIT_USAGE;
    snprintf(port, sizeof port, "%u", place.port);
    l->host         = place.host;
    l->port         = port;
    l->publishers   = (unsigned)options_number(o, "publishers");
    l->subscribers  = reads ? (unsigned)options_number(o, "subscribers") : 0;
    l->topics       = (unsigned)options_number(o, "topics");
    l->window       = options_number(o, "window");
    l->rate         = (double)options_number(o, "rate");
    l->body_bytes   = (size_t)options_number(o, "size");
    l->count        = (uint64_t)options_number(o, "count");
    l->seconds      = options_ms(o, "time") / 1e3;
    l->warm_seconds = options_ms(o, "warm") / 1e3;
    l->ids_path     = options_text(o, "ids");
    return EXIT_OK;
}

/* ---- what came of it ---- */

static void
print_rate(const char *what, uint64_t count, const struct load *l)
{
    printf("%-14s %12.0f a second\n", what, (double)count / l->seconds);
}

static void
print_times(const char *what, const struct histogram *h)
{
    static const double part[] = {.5, .9, .99, .999, .9999};
    if (h->count == 0)
        return;
    printf("%-14s", what);
    for (size_t i = 0; i < sizeof part / sizeof *part; i++)
        printf(" %9.3f", (double)histogram_percentile(h, part[i]) / 1e6);
    printf(" %9.3f\n", (double)h->max / 1e6);
}

static void
print_table(const struct load *l, const struct roles *roles)
{
    printf("%u over %s publish %zu bytes", l->publishers, roles->publish->name, l->body_bytes);
    if (l->rate > 0)
        printf(" at %.0f per second in total", l->rate);
    else
        printf(", up to %ld unanswered each", l->window);
    if (l->subscribers > 0)
        printf("; %u read over %s", l->subscribers, roles->subscribe->name);
    printf("; %g s\n\n", l->seconds);
    print_rate("published", l->published_warm, l);
    print_rate("acknowledged", l->acked_warm, l);
    if (l->subscribers > 0)
        print_rate("delivered", l->delivered_warm, l);
    printf("\n%-14s %9s %9s %9s %9s %9s %9s\n", "milliseconds", "50 %", "90 %", "99 %", "99.9 %",
           "99.99 %", "most");
    print_times("acknowledged", &l->ack);
    print_times("delivered", &l->delivery);
    print_times("sent late", &l->late);
    if (l->lost + l->repeated + l->errors > 0)
        printf("\n%llu lost, %llu repeated, %llu errors\n", (unsigned long long)l->lost,
               (unsigned long long)l->repeated, (unsigned long long)l->errors);
}

int
cli_bench(int argc, char **argv)
{
    static struct load l; /* some hundred KiB of histograms */
    struct roles       roles = {0};
    struct options     o;
    int                code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    code = prepare(&l, &roles, &o);
    if (code != EXIT_OK)
        return code;
    load_run(&l, roles);
    if (options_flag(&o, "json"))
        load_print(&l);
    else
        print_table(&l, &roles);
    if (l.ids_path)
        load_ids_write(&l.ids, l.ids_path);
    code = cli_finish(NAME);
    return code == EXIT_OK && l.errors + l.lost + l.repeated > 0 ? EXIT_ERROR : code;
}
