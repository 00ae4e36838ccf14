/* `hearsay import`: its options, and the import of retained messages with --from.  The import of a
 * file is in import_lines.c, and that of old readings in import_history.c.
 *
 * With --from, the command reads all retained messages of another MQTT broker (the source), such as
 * Mosquitto, into memory.  It then publishes them over MQTT to the Hearsay broker (the target),
 * with all their properties.  If a topic already has a retained message at the target, that message
 * is assumed to be newer, and stays unless --replace is given. */
#include "cli/cli.h"
#include "cli/layers.h"
#include "cli/data/import_lines.h"
#include "cli/data/mqtt_link.h"
#include "cli/find_broker.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NAME "import"

static const struct option_row rows[] = {
    {"from", OPTION_TEXT, NULL, "URL", "the other broker: mqtt://HOST[:PORT], or mqtts:// for TLS"},
    {"from-credentials", OPTION_TEXT, NULL, "FILE",
     "file with the login for --from: name:password"},
    {"from-cafile", OPTION_TEXT, NULL, "FILE", "trust this certificate authority (CA) for --from"},
    {"history", OPTION_FLAG, NULL, "",
     "add the readings in FILE to the statistics, with their times"},
    {"time-field", OPTION_TEXT, NULL, "PATH",
     "with --history: the timestamp's field in a JSON body"},
    {"database", OPTION_TEXT, NULL, "NAME",
     "with --history: keep the measurements and tags of line protocol"},
    {"default-policy", OPTION_TEXT, NULL, "NAME",
     "with --database: the retention policy that becomes autogen"},
    {"influx-drop-tags", OPTION_TEXT, NULL, "TAG,TAG", "with --database: leave these tags out"},
    {"dry-run", OPTION_FLAG, NULL, "", "with --history: only show how FILE would be read"},
    {"fill-gaps", OPTION_FLAG, NULL, "",
     "with --history: leave out readings where the broker has some"},
    {"time-column", OPTION_LIST, NULL, "COLUMN",
     "a table's time column, by title or number; repeat for separate date and time columns"},
    {"time-format", OPTION_TEXT, NULL, "FORMAT",
     "dmy, mdy, ymd, excel, or a pattern such as '%d/%m/%Y %H:%M'"},
    {"tz", OPTION_TEXT, NULL, "ZONE", "a table's time zone, such as UTC or Europe/Berlin"},
    {"decimal", OPTION_TEXT, NULL, "MARK", "a table's decimal mark: point or comma"},
    {"column", OPTION_LIST, NULL, "COLUMN", "import only the values of this column; repeatable"},
    {"name-column", OPTION_LIST, NULL, "COLUMN",
     "a column whose names tell series apart, or none; repeatable"},
    {"unit", OPTION_LIST, NULL, "UNIT", "convert to this unit, such as W; repeatable"},
    {"header", OPTION_TEXT, NULL, "TITLES",
     "column titles for a table without a header, such as time,power"},
    {"topic", OPTION_LIST, NULL, "FILTER",
     "with --from: only topics that match; with --history: the topic of a table"},
    {"replace", OPTION_FLAG, NULL, "", "with --from: also replace existing retained messages"},
    {"skip", OPTION_NUMBER, "0", "N", "begin after line N of FILE, to continue an import"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
    {"timeout", OPTION_TIME, "10s", "TIME", "how long to wait for an answer"},
    {"host", OPTION_TEXT, "localhost", "NAME", "the broker's host name or URL"},
    {"port", OPTION_NUMBER, "3000", "N", "the broker's port"},
    {"cafile", OPTION_TEXT, NULL, "FILE", "use TLS, and trust this certificate authority (CA)"},
    CREDENTIALS_ROWS,
    CLI_LOCAL_ROWS,
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[FILE]",
    .about        = "Publishes the messages in FILE or standard input, in order: one JSON object\n"
                    "on each line, as 'hearsay export' writes them. They get new ids and times.\n"
                    "Unlike 'hearsay copy', a second run publishes them again.\n\n"
                    "FILE may also be a table from 'hearsay export --csv', even if a spreadsheet\n"
                    "has saved it. Its messages keep only topic, type and body.\n\n"
                    "With --history, the command adds old readings to the broker's statistics,\n"
                    "without delivering them to subscribers. FILE may be an export, a table with\n"
                    "a time column, or InfluxDB's line protocol. A second import changes\n"
                    "nothing, and a corrected file replaces the values. --dry-run, --fill-gaps\n"
                    "and the options for tables ignore the environment.\n\n"
                    "With --from, it copies the retained messages of another MQTT broker, such\n"
                    "as Mosquitto. Existing retained messages are kept, so it is safe to run\n"
                    "again.",
    .operands_max = 1,
    .examples     = "  hearsay import messages.ndjson\n"
                    "  hearsay import --history --topic home/meter meter.csv\n"
                    "  hearsay import --from mqtt://old.lan\n"
                    "  hearsay import --from mqtt://old.lan -t 'home/#' -t 'garage/#'\n",
    CLI_ROWS(rows),
};
static const char *const reading_options[] = {
    "history",          "time-field", "database",  "default-policy",
    "influx-drop-tags", "dry-run",    "fill-gaps", "time-column",
    "time-format",      "tz",         "decimal",   "column",
    "name-column",      "unit",       "header",    NULL};

enum {
    PACKETS_BYTES_MAX = 1 << 30, /* all retained messages of one broker together */
    /* The most publishes that may wait for their PUBACK. */
    OUTSTANDING = 1000,
    OUT_BYTES   = 1 << 20, /* unsent bytes to buffer, plus one message */
};

struct copy {
    struct mqtt_link target;
    uint64_t         ms;
    struct map       known; /* topics that have a retained message at the target */
    uint64_t         sent, answered, copied, skipped, refused;
    uint16_t         id;
};

/* ---- buffers of PUBLISH packets ---- */

/* Decodes the first PUBLISH in `packets`, and removes it.  Returns false at the end, or at a
 * malformed packet; in the second case, `packets` is not empty. */
static bool
next_publish(struct str *packets, uint8_t version, struct mqtt_packet *p)
{
    size_t used;
    if (packets->n == 0 || mqtt_get(*packets, version, packets->n, p, &used) != ERR_OK ||
        p->type != MQTT_PUBLISH)
        return false;
    *packets = str_cut(*packets, used, packets->n);
    return true;
}

static bool
is_topic(const void *value, const void *key)
{
    return str_eq(*(const struct str *)value, *(const struct str *)key);
}

static bool
is_known(const struct copy *c, struct str topic)
{
    return map_find(&c->known, hash64(topic), is_topic, &topic);
}

static void
add_known(struct copy *c, struct str topic)
{
    struct str *s = mem_new(sizeof *s + topic.n);
    memcpy(s + 1, topic.p, topic.n);
    *s = (struct str){(const uint8_t *)(s + 1), topic.n};
    map_add(&c->known, hash64(topic), s);
}

static void
free_known(struct copy *c)
{
    size_t at = 0;
    for (struct str *s; (s = map_next(&c->known, &at));)
        mem_free(s);
    map_fini(&c->known);
}

static bool
read_retained(struct mqtt_link *l, const struct options *o, uint64_t ms, struct buf *packets)
{
    static const char *const   all[]  = {"#"};
    const struct option_value *topics = options_value(o, "topic");
    return topics->count > 0 ? mqtt_link_read_retained(l, topics->text, topics->count, ms, packets)
                             : mqtt_link_read_retained(l, all, 1, ms, packets);
}

/* ---- the target broker ---- */

static int
report_link_error(const char *broker, const struct mqtt_link *l, const char *login)
{
    fprintf(stderr, "hearsay " NAME ": %s: %s%s%s\n", broker, l->text, l->wants_login ? ": " : "",
            l->wants_login ? login : "");
    return l->wants_login ? EXIT_REFUSED : l->is_reached ? EXIT_ERROR : EXIT_UNREACHABLE;
}

static int
report_target_error(const struct copy *c)
{
    return report_link_error("this broker", &c->target, "--user NAME, or --credentials FILE");
}

/* Fills c->known with the topics that have a retained message at the target.  Returns an exit
 * code. */
static int
read_known_topics(struct copy *c, const struct options *o)
{
    struct buf         packets;
    struct mqtt_packet p;
    buf_init(&packets, PACKETS_BYTES_MAX);
    bool       ok   = read_retained(&c->target, o, c->ms, &packets);
    struct str rest = buf_str(&packets);
    while (ok && next_publish(&rest, c->target.version, &p))
        if (!is_known(c, p.publish.topic))
            add_known(c, p.publish.topic);
    buf_fini(&packets);
    return ok ? EXIT_OK : report_target_error(c);
}

/* Reads PUBACKs until at most `most` publishes are unacknowledged.  Returns an exit code. */
static int
wait_for_pubacks(struct copy *c, uint64_t most)
{
    while (c->sent - c->answered > most) {
        struct mqtt_link_packet a;
        if (mqtt_link_next(&c->target, c->ms, &a) != ERR_OK)
            return report_target_error(c);
        if (a.first >> 4 != MQTT_PUBACK)
            continue;
        uint8_t reason = a.body.n > 2 ? a.body.p[2] : 0;
        c->answered++;
        c->copied += reason < 0x80;
        if (reason >= 0x80 && c->refused++ == 0)
            fprintf(stderr, "hearsay " NAME ": this broker refuses a message: %s\n",
                    mqtt_reason_text(reason));
    }
    return EXIT_OK;
}

static void
send_message(struct copy *c, const struct mqtt_packet *p)
{
    c->id                        = c->id == UINT16_MAX ? 1 : c->id + 1;
    const struct mqtt_outgoing s = {.qos        = 1,
                                    .retain     = true,
                                    .id         = c->id,
                                    .topic      = p->publish.topic,
                                    .payload    = p->publish.payload,
                                    .properties = p->properties};
    mqtt_put_publish(&c->target.out, c->target.version, &s);
    c->sent++;
}

static int
copy_all(struct copy *c, struct str packets, uint8_t version, bool replaces)
{
    struct mqtt_packet p;
    int                code = EXIT_OK;
    while (code == EXIT_OK && next_publish(&packets, version, &p)) {
        if (!replaces && is_known(c, p.publish.topic)) {
            c->skipped++;
            continue;
        }
        uint64_t left = c->sent - c->answered;
        code = wait_for_pubacks(c, c->target.out.n > OUT_BYTES ? left - 1 : OUTSTANDING - 1);
        if (code == EXIT_OK)
            send_message(c, &p);
    }
    if (code == EXIT_OK)
        code = wait_for_pubacks(c, 0);
    if (code != EXIT_OK || packets.n == 0)
        return code;
    fprintf(stderr, "hearsay " NAME ": the other broker sent something that is no message\n");
    return EXIT_ERROR;
}

/* ---- the source broker ---- */

/* Reads the login for the source.  It must come from a file, because HEARSAY_PASSWORD belongs to
 * the target. */
static bool
read_login(struct credentials *login, const struct options *o)
{
    struct options source = *o;
    const char    *file   = options_text(o, "from-credentials");
    *login                = (struct credentials){0};
    if (!file)
        return true;
    options_set(&source, "credentials", file);
    options_set(&source, "user", NULL);
    return credentials_read(login, &source, NAME);
}

static int
read_source_broker(const struct options *o, uint64_t ms, struct buf *packets, uint8_t *version)
{
    struct broker_address address;
    struct credentials    login;
    struct mqtt_link      source;
    const char           *from = options_text(o, "from");
    const char           *why  = broker_address_parse(str_of(from), &address);
    if (why)
        fprintf(stderr, "hearsay " NAME ": --from '%s': %s\n", from, why);
    if (why || !read_login(&login, o))
        return EXIT_USAGE;
    bool ok = mqtt_link_open(&source, &address, options_text(o, "from-cafile"), &login, ms) &&
              read_retained(&source, o, ms, packets);
    int code = ok ? EXIT_OK : report_link_error(from, &source, "--from-credentials FILE");
    *version = source.version;
    mqtt_link_close(&source);
    explicit_bzero(&login, sizeof login);
    return code;
}

static void
print_counts(const struct copy *c)
{
    fprintf(stderr, "hearsay " NAME ": %llu retained %s copied", (unsigned long long)c->copied,
            c->copied == 1 ? "message" : "messages");
    if (c->refused > 0)
        fprintf(stderr, ", %llu refused", (unsigned long long)c->refused);
    if (c->skipped > 0)
        fprintf(stderr, "; %llu left out, since their topics have one here (--replace)",
                (unsigned long long)c->skipped);
    fprintf(stderr, "\n");
}

/* Connects to the target, and publishes the `packets` that were read from the source. */
static int
publish_retained(struct copy *c, const struct options *o, const struct broker_address *address,
                 const struct credentials *login, struct str packets, uint8_t version)
{
    if (!mqtt_link_open(&c->target, address, options_text(o, "cafile"), login, c->ms))
        return report_target_error(c);
    bool replaces = options_flag(o, "replace");
    int  code     = replaces ? EXIT_OK : read_known_topics(c, o);
    if (code == EXIT_OK) {
        code = copy_all(c, packets, version, replaces);
        print_counts(c);
    }
    return code == EXIT_OK && c->refused > 0 ? EXIT_REFUSED : code;
}

static int
import_retained(const struct options *o, const struct broker_address *address,
                const struct credentials *login)
{
    struct copy c = {.ms = (uint64_t)options_ms(o, "timeout")};
    struct buf  packets;
    uint8_t     version;
    buf_init(&packets, PACKETS_BYTES_MAX);
    map_init(&c.known);
    int code = read_source_broker(o, c.ms, &packets, &version);
    if (code == EXIT_OK) {
        code = publish_retained(&c, o, address, login, buf_str(&packets), version);
        mqtt_link_close(&c.target);
    }
    free_known(&c);
    buf_fini(&packets);
    return code;
}

/* A variable HEARSAY_HISTORY of another meaning must not change what the command does. */
static bool
is_history(const struct options *o)
{
    return options_value(o, "history")->flags > 0 && options_flag(o, "history");
}

static int
import_file(const struct options *o)
{
    struct hearsay *h = cli_open(o, NAME);
    if (!h)
        return EXIT_USAGE;
    /* A build without readings has refused their options in cli_check_reading_options(). */
    CHECK(program_commands.readings || !is_history(o));
    int code = is_history(o) ? program_commands.readings->import_file(o, h) : import_lines(o, h);
    hearsay_close(h);
    return code;
}

int
cli_import(int argc, char **argv)
{
    struct options        o;
    struct broker_address address;
    struct credentials    login;
    int                   code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!cli_check_reading_options(&o, reading_options))
        return EXIT_USAGE;
    bool is_file = !options_text(&o, "from");
    if (is_file ? o.operand_count == 0 && isatty(STDIN_FILENO) : o.operand_count > 0) {
        fprintf(stderr, "hearsay " NAME ": name a file, or another MQTT broker with --from "
                        "mqtt://HOST\n");
        return EXIT_USAGE;
    }
    const char *extra = options_value(&o, "dry-run")->flags > 0     ? "dry-run"
                        : options_value(&o, "fill-gaps")->flags > 0 ? "fill-gaps"
                        : options_value(&o, "database")->flags > 0  ? "database"
                        : program_commands.readings
                            ? program_commands.readings->find_table_option(&o)
                            : NULL;
    if (extra && !is_history(&o)) {
        cli_sayf(&o, "--%s needs --history\n", extra);
        return EXIT_USAGE;
    }
    if (is_history(&o) && (!is_file || options_value(&o, "skip")->flags > 0)) {
        fprintf(stderr,
                "hearsay " NAME ": --history takes a whole file, and neither --from nor --skip\n");
        return EXIT_USAGE;
    }
    if (is_file && ((options_value(&o, "topic")->flags > 0 && !is_history(&o)) ||
                    options_value(&o, "replace")->flags > 0)) {
        fprintf(stderr,
                "hearsay " NAME ": --topic and --replace belong to --from; for some topics of "
                "a file, use 'hearsay export --topic'\n");
        return EXIT_USAGE;
    }
    if (is_file)
        return import_file(&o);
    if (!find_broker_port(&o, &address, &login))
        return EXIT_USAGE;
    code = import_retained(&o, &address, &login);
    explicit_bzero(&login, sizeof login);
    return code;
}
