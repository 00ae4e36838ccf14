/* The part of the kit that runs scenarios, checks values, and handles brokers and HTTP. */
#include "sim/whole/scenarios/kit.h"

#include "base/mem.h"
#include "sim/whole/clients/inspect.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>

enum { SCENARIOS_MAX = 4096, WORDS_MAX = 4096, REQUEST_MS = 90000 };

struct scenario {
    const char *file, *name;
    void (*run)(void);
};

struct request {
    struct caller caller;
};

static struct scenario scenarios[SCENARIOS_MAX];
static size_t          scenario_count;
static const char     *script_file = "", *login_secret;
static int             script_line;
static bool            is_world_open;

/* ---- running scenarios ---- */

void
kit_add(const char *file, const char *name, void (*run)(void))
{
    CHECK(scenario_count < SCENARIOS_MAX);
    scenarios[scenario_count++] = (struct scenario){file, name, run};
}

static void
run_script(void *scenario)
{
    ((const struct scenario *)scenario)->run();
}

static void
run_scenario(void **state)
{
    assert_true(world_isolate(run_script, *state));
}

int
kit_main(const char *file)
{
    static struct CMUnitTest tests[SCENARIOS_MAX];
    size_t                   count = 0;
    for (struct scenario *s = scenarios; s < scenarios + scenario_count; s++)
        if (is_text(s->file, file))
            tests[count++] =
                (struct CMUnitTest){.name = s->name, .test_func = run_scenario, .initial_state = s};
    return unit_run_group("scenarios", tests, count, NULL, NULL);
}

/* ---- checks ---- */

void
kit_set_line(const char *file, int line)
{
    script_file = file;
    script_line = line;
}

void
kit_fail(const char *format, ...)
{
    char    text[2048];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    world_violation("scenario", "%s:%d: %s", script_file, script_line, text);
    abort();
}

void
kit_expect_that(bool condition, const char *source)
{
    if (!condition)
        kit_fail("expected that %s", source);
}

void
kit_expect_number(int64_t actual, int64_t expected, const char *source, const char *file, int line)
{
    kit_set_line(file, line);
    if (actual != expected)
        kit_fail("%s is %lld, expected %lld", source, (long long)actual, (long long)expected);
}

void
kit_expect_text(const char *actual, const char *expected, const char *source, const char *file,
                int line)
{
    kit_set_line(file, line);
    if (!is_text(actual, expected))
        kit_fail("%s is \"%s\", expected \"%s\"", source, actual, expected);
}

const char *
text_of(const char *format, ...)
{
    char   *text;
    va_list args;
    va_start(args, format);
    CHECK(vasprintf(&text, format, args) >= 0);
    va_end(args);
    return text;
}

bool
is_text(const char *actual, const char *expected)
{
    return strcmp(actual, expected) == 0;
}

/* Returns the contents of the buffer as a C string, and frees the buffer. */
static const char *
finish_text(struct buf *b)
{
    const char *text = text_of("%.*s", STR_ARG(b->n > 0 ? buf_str(b) : STR("")));
    buf_fini(b);
    return text;
}

static void
append_word(void *words, const struct str *word)
{
    struct buf *b = words;
    buf_sayf(b, "%s%.*s", b->n > 0 ? " " : "", STR_ARG(*word));
}

static int
compare_words(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a, *(const struct str *)b);
}

const char *
sorted(const char *text)
{
    static struct str words[WORDS_MAX];
    size_t            count = 0;
    struct buf        out;
    for (text += strspn(text, " "); *text; text += strspn(text, " ")) {
        CHECK(count < WORDS_MAX);
        words[count] = (struct str){(const uint8_t *)text, strcspn(text, " ")};
        text += words[count++].n;
    }
    qsort(words, count, sizeof *words, compare_words);
    buf_init(&out, 0);
    for (size_t i = 0; i < count; i++)
        append_word(&out, &words[i]);
    return finish_text(&out);
}

/* ---- HTTP ---- */

static struct request *
new_request(void)
{
    struct request *r = mem_new(sizeof *r);
    caller_init(&r->caller, "http", SITE_OUTSIDE, NULL, NULL);
    r->caller.secret = login_secret;
    return r;
}

void
log_in(const char *secret)
{
    login_secret = secret;
}

const char *
new_user(const char *secret, const char *members)
{
    struct buf body;
    buf_init(&body, 0);
    inspect_write_user(&body, secret, members);
    return finish_text(&body);
}

struct request *
http_begin_bytes(uint32_t broker, const char *request, struct str body)
{
    struct request *r = new_request();
    caller_request(&r->caller, broker, request, body, REQUEST_MS);
    return r;
}

struct request *
http_begin(uint32_t broker, const char *request, const char *body)
{
    return http_begin_bytes(broker, request, str_of(body));
}

bool
is_answered(const struct request *r)
{
    return !r->caller.is_waiting;
}

int
status_of(struct request *r)
{
    return caller_await(&r->caller);
}

void
hang_up(struct request *r)
{
    caller_hang_up(&r->caller);
}

struct request *
kit_expect_http(int status, uint32_t broker, const char *request, const char *body)
{
    struct request *r = http_begin(broker, request, body);
    if (status_of(r) != status)
        kit_fail("%s got status %d, expected %d: %s", request, status_of(r), status, body_of(r));
    return r;
}

const char *
body_of(struct request *r)
{
    caller_await(&r->caller);
    return r->caller.body;
}

const char *
cursor_header_of(struct request *r)
{
    caller_await(&r->caller);
    return r->caller.cursor;
}

const char *
member_of(struct request *r, const char *path)
{
    caller_await(&r->caller);
    struct str member = caller_member(&r->caller, "%s", path);
    return text_of("%.*s", STR_ARG(member));
}

/* ---- brokers ---- */

void
open_cluster(uint32_t brokers, bool has_cluster_key)
{
    world_open(
        &(struct world_config){.seed = 1, .brokers = brokers, .has_cluster_key = has_cluster_key});
    is_world_open = true;
}

void
kit_start_cluster(uint32_t brokers)
{
    if (!is_world_open)
        open_cluster(brokers, false);
    for (uint32_t broker = 0; broker < brokers; broker++)
        machine_start(broker);
    kit_await_cluster();
}

void
kit_await_cluster(void)
{
    if (!inspect_await_cluster(&new_request()->caller, 2 * PATIENCE_MS))
        kit_fail("the brokers did not become ready and linked, with one coordinator");
}

static bool
is_down(void *broker)
{
    return machine_state(*(const uint32_t *)broker) == MACHINE_DOWN;
}

void
start_pair_with_high_stamps(void)
{
    const int64_t hour_ms = 3600000;
    start_cluster(2);
    stop_broker(A);
    net_isolate(1u << A);
    machine_step_clock(A, hour_ms);
    start_broker(A);
    hang_up(expect_http(201, A, "POST /topics/early", "x"));
    stop_broker(A);
    machine_step_clock(A, -hour_ms);
    net_heal_all();
    start_broker(A);
    await_cluster();
}

void
kit_stop_broker(uint32_t broker)
{
    machine_stop(broker);
    if (!world_run_until(is_down, &broker, PATIENCE_MS))
        kit_fail("%s did not end after SIGTERM", machine_name(broker));
}

/* The incident that ended a broker's process lasts until the broker listens again. */
static bool
is_listening(void *broker)
{
    uint32_t kinds = 1u << INCIDENT_STOP | 1u << INCIDENT_KILL | 1u << INCIDENT_POWER_CUT;
    const struct incident *down =
        incident_find(kinds, 1u << *(const uint32_t *)broker, 0, WORLD_NEVER);
    return down && down->ended_ms != WORLD_NEVER;
}

void
kit_start_broker(uint32_t broker)
{
    machine_start(broker);
    if (machine_start_count(broker) == 1)
        world_run_for(100);
    else if (!world_run_until(is_listening, &broker, PATIENCE_MS))
        kit_fail("%s does not listen after its start", machine_name(broker));
}

uint32_t
kit_coordinator_at(uint32_t broker)
{
    struct caller *c           = &new_request()->caller;
    uint32_t       coordinator = inspect_coordinator(c, broker);
    caller_hang_up(c);
    return coordinator;
}

/* expect_within() asks a hundred times a second, and each question would copy the database.  So the
 * last answer is repeated while the files stay the same. */
const char *
query(uint32_t broker, const char *sql_format, ...)
{
    static struct answer {
        uint64_t    checksum;
        const char *sql, *text;
    } last[WORLD_BROKERS_MAX];
    char       sql[1024];
    struct buf words;
    va_list    args;
    va_start(args, sql_format);
    vsnprintf(sql, sizeof sql, sql_format, args);
    va_end(args);
    uint64_t checksum = disk_checksum(broker);
    if (last[broker].sql && is_text(last[broker].sql, sql) && last[broker].checksum == checksum)
        return last[broker].text;
    buf_init(&words, 0);
    if (!inspect_file(broker, sql, append_word, &words))
        kit_fail("this query fails at %s: %s", machine_name(broker), sql);
    last[broker] = (struct answer){checksum, text_of("%s", sql), finish_text(&words)};
    return last[broker].text;
}

const char *
stored(uint32_t broker, const char *topic)
{
    return query(broker, "SELECT rtrim(body, '.') FROM log WHERE topic = '%s' ORDER BY lsn", topic);
}

const char *
retained(uint32_t broker, const char *topic)
{
    return query(broker, "SELECT rtrim(body, '.') FROM retained WHERE topic = '%s'", topic);
}

int64_t
read_metric(uint32_t broker, const char *name)
{
    struct request *r    = kit_expect_http(200, broker, "GET /metrics", "");
    const char     *key  = text_of("\nhearsay_%s ", name);
    const char     *line = strstr(body_of(r), key);
    if (!line)
        kit_fail("there is no metric %s", name);
    int64_t value = strtoll(line + strlen(key), NULL, 10);
    hang_up(r);
    return value;
}
