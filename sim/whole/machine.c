/* machine.c - starts real brokers on simulated machines, and does to them what operators and
 * accidents do. */
#include "sim/whole/world_private.h"

#include "base/mem.h"
#include "front/take.h"
#include "front/layer.h"
#include "server/server.h"
#include "sim/whole/os/fs.h"
#include "sim/whole/os/tcp.h"
#include "sim/whole/verdict.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

/* The layers are those of src/cli/layers.c, which would bring all commands along. */
extern const struct layer history_layer, bridge_layer, automation_layer;

static const struct layer *const layers[] = {&history_layer, &bridge_layer, &automation_layer,
                                             NULL};
static const struct broker_parts parts    = {.layers = layers};

enum { OPTIONS_MAX = 32, BROKER_NETWORK = 0x0a000000 /* 10.0.0.0 */ };

#define CONFIG_FILE "/hearsay.conf"
#define KEY_FILE "/cluster.key"
#define CLUSTER_KEY "5f1c7e0a9b3d48c2a6e4f8017d2b93c5e0a14f6b8c7d2e9f3a5b1c4d6e8f0a27\n"

static struct broker_life {
    struct {
        char *name, *value;
    } option[OPTIONS_MAX];
    char    *sections;
    uint64_t started_ms;
    uint32_t start_count;
    bool     is_stopping, is_listening, is_foreign;
    bool     cuts_power; /* at its kill point */

    struct server *server; /* valid while it listens */
} lives[WORLD_BROKERS_MAX];

static uint32_t address_count;
static void (*watcher)(uint32_t broker);

/* ---- options ---- */

static void
set_option(struct broker_life *life, const char *name, const char *value)
{
    uint32_t i = 0;
    while (life->option[i].name && strcmp(life->option[i].name, name) != 0)
        CHECK(++i < OPTIONS_MAX);
    if (!life->option[i].name)
        life->option[i].name = strdup(name);
    free(life->option[i].value);
    life->option[i].value = value ? strdup(value) : NULL;
}

void
machine_set_option(uint32_t broker, const char *name, const char *value)
{
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++)
        if (broker == i || (broker == ALL_BROKERS && !lives[i].is_foreign))
            set_option(&lives[i], name, value);
}

void
machine_set_sections(uint32_t broker, const char *text)
{
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++)
        if (broker == i || (broker == ALL_BROKERS && !lives[i].is_foreign)) {
            free(lives[i].sections);
            lives[i].sections = strdup(text);
        }
}

static void
write_config_file(const struct machine *m)
{
    const struct broker_life *life = &lives[m->number];
    struct buf                text;
    buf_init(&text, 0);
    for (uint32_t i = 0; i < OPTIONS_MAX; i++)
        if (life->option[i].value)
            buf_sayf(&text, "%s = %s\n", life->option[i].name, life->option[i].value);
    if (life->sections)
        buf_sayf(&text, "%s", life->sections);
    fs_put(m->fs, CONFIG_FILE, buf_str(&text));
    fs_put(m->fs, KEY_FILE, STR(CLUSTER_KEY));
    buf_fini(&text);
}

static void
set_default_options(uint32_t broker)
{
    char   others[WORLD_BROKERS_MAX * 32] = "";
    size_t bytes                          = 0;
    for (uint32_t i = 0; i < world_config()->brokers; i++)
        if (i != broker)
            bytes += (size_t)snprintf(others + bytes, sizeof others - bytes, "%s%s:%d",
                                      bytes > 0 ? "," : "", machine_name(i), WORLD_PORT);
    machine_set_option(broker, "host", machine_name(broker));
    machine_set_option(broker, "data", "/data");
    machine_set_option(broker, "join", bytes > 0 ? others : NULL);
    machine_set_option(broker, "cluster-key", world_config()->has_cluster_key ? KEY_FILE : NULL);
    machine_set_option(broker, "trace", verdict_log_levels());
}

void
machine_make_foreign(uint32_t broker)
{
    lives[broker].is_foreign = true;
    machine_set_option(broker, "join", NULL);
    machine_set_option(broker, "mqtt-acks", NULL);
    machine_set_option(broker, "retention", NULL);
}

bool
machine_is_member(uint32_t broker)
{
    return lives[broker].start_count > 0 && !lives[broker].is_foreign;
}

/* ---- the broker's process ---- */

static void
trace_broker_line(void *ctx, enum trace_level level, const char *line)
{
    static const char *const levels[] = {"error: ", "warning: ", "", "debug: "};
    const struct process    *p        = process_running();
    (void)ctx;
    world_trace("%c  %s%s", world_letter(p ? p->machine->number : SITE_OUTSIDE), levels[level],
                line);
}

static char *
read_no_variable(const char *name)
{
    (void)name;
    return NULL;
}

/* The main thread, which follows src/cli/broker.c. */
static void *
run_broker(void *ctx)
{
    static char     command[] = "broker", flag[] = "--config", file[] = CONFIG_FILE;
    char *const     argv[] = {command, flag, file, NULL};
    struct machine *m      = ctx;
    struct config   config;
    struct server  *server;
    struct buf      problem;
    buf_init(&problem, 0);
    if (config_load(&config, 3, argv, read_no_variable, &problem) != CONFIG_RUN) {
        world_violation("bad-option", "%.*s", STR_ARG(buf_str(&problem)));
        process_exit(EXIT_FAILURE);
    }
    config.version       = "simulated";
    struct endpoint self = server_await_name(&config);
    config.parts         = &parts;
    if (server_open(&server, &config, &self, &problem) != ERR_OK) {
        tracef(TRACE_ERROR, "%.*s", STR_ARG(buf_str(&problem)));
        process_exit(EXIT_FAILURE);
    }
    lives[m->number].server       = server;
    lives[m->number].is_listening = true;
    tracef(TRACE_INFO, "listening on 10.0.0.%u", m->address - BROKER_NETWORK);
    for (enum incident_kind kind = INCIDENT_STOP; kind <= INCIDENT_POWER_CUT; kind++)
        if (kind != INCIDENT_STOP || !lives[m->number].is_stopping)
            incident_end(kind, m->number, m->number);
    server_run(server);
    lives[m->number].server = NULL;
    int status              = server_failed(server) ? EXIT_FAILURE : EXIT_SUCCESS;
    server_free(server);
    config_free(&config);
    buf_fini(&problem);
    process_exit(status);
}

static void
end_broker(struct machine *m)
{
    process_end(m->process);
    lives[m->number].is_listening = false;
    incident_end(INCIDENT_PAUSE, m->number, m->number);
    incident_note_down(m->number);
    if (watcher)
        watcher(m->number);
}

static void
on_broker_exit(struct machine *m, int status)
{
    const struct broker_life *life = &lives[m->number];
    uint32_t                  bad_disk =
        1u << INCIDENT_FULL_DISK | 1u << INCIDENT_FAILING_DISK | 1u << INCIDENT_HUNG_DISK;
    world_trace("%c  exits with status %d", world_letter(m->number), status);
    if (status != EXIT_SUCCESS || !life->is_stopping) {
        if (!incident_find(bad_disk, 1u << m->number, life->started_ms, world_now_ms()))
            world_violation("broker-exits", "%s ended with status %d", m->name, status);
        incident_begin(INCIDENT_KILL, m->number, m->number, 0);
    }
    end_broker(m);
}

static void
on_kill_point(struct machine *m)
{
    if (lives[m->number].cuts_power)
        machine_cut_power(m->number);
    else
        machine_kill(m->number);
}

/* ---- starting and stopping ---- */

static void
power_on(struct machine *m)
{
    m->has_power        = true;
    m->uptime_offset_us = world_vary(STREAM_THREADS, 30000000, 5000000, 90000000) - world_now_us();
}

void
machines_open(void)
{
    /* The order of the addresses decides elections, so it varies. */
    uint32_t shift = (uint32_t)world_vary(STREAM_NETWORK, 0, 0, WORLD_BROKERS_MAX - 1);
    trace_set_sink(trace_broker_line, NULL);
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++) {
        os_machine(i)->address = BROKER_NETWORK + 1 + (i + shift) % WORLD_BROKERS_MAX;
        power_on(os_machine(i));
        set_default_options(i);
    }
    address_count = WORLD_BROKERS_MAX;
}

void
machines_watch(void (*on_down)(uint32_t broker))
{
    watcher = on_down;
}

void
machine_start(uint32_t broker)
{
    struct machine     *m    = os_machine(broker);
    struct broker_life *life = &lives[broker];
    if (!m->has_power)
        power_on(m);
    write_config_file(m);
    life->start_count++;
    life->started_ms  = world_now_ms();
    life->is_stopping = false;
    world_trace("== start %c", world_letter(broker));
    struct process *p = process_start(m, run_broker);
    p->on_exit        = on_broker_exit;
    p->on_kill_point  = on_kill_point;
}

void
machine_stop(uint32_t broker)
{
    struct process *p = os_machine(broker)->process;
    if (!p)
        return;
    lives[broker].is_stopping = true;
    incident_begin(INCIDENT_STOP, broker, broker, 0);
    process_signal(p, SIGTERM);
}

void
machine_reload(uint32_t broker)
{
    struct machine *m = os_machine(broker);
    if (!m->process)
        return;
    write_config_file(m);
    incident_begin(INCIDENT_RELOAD, broker, broker, 0);
    process_signal(m->process, SIGHUP);
}

void
machine_kill(uint32_t broker)
{
    struct machine *m = os_machine(broker);
    if (!m->process)
        return;
    incident_begin(INCIDENT_KILL, broker, broker, 0);
    end_broker(m);
}

void
machine_cut_power(uint32_t broker)
{
    struct machine *m = os_machine(broker);
    if (!m->process)
        return;
    incident_begin(INCIDENT_POWER_CUT, broker, broker, 0);
    m->has_power = false;
    tcp_forget_machine(m);
    end_broker(m);
    fs_cut_power(m->fs);
}

void
machine_kill_at(uint32_t broker, enum kill_point point, uint32_t count, bool cuts_power)
{
    struct process *p = os_machine(broker)->process;
    if (!p)
        return;
    p->kill_point            = point;
    p->kill_countdown        = count;
    lives[broker].cuts_power = cuts_power;
}

void
machine_pause(uint32_t broker)
{
    struct process *p = os_machine(broker)->process;
    if (!p || p->is_paused)
        return;
    incident_begin(INCIDENT_PAUSE, broker, broker, 0);
    process_set_paused(p, true);
}

void
machine_resume(uint32_t broker)
{
    struct process *p = os_machine(broker)->process;
    if (!p || !p->is_paused)
        return;
    incident_end(INCIDENT_PAUSE, broker, broker);
    process_set_paused(p, false);
}

/* ---- clocks and addresses ---- */

void
machine_delay_sends(uint32_t broker, uint32_t ms)
{
    os_machine(broker)->send_delay_us = ms * UINT64_C(1000);
}

void
machine_step_clock(uint32_t broker, int64_t by_ms)
{
    os_machine(broker)->wall_offset_ms += by_ms;
    incident_begin(INCIDENT_CLOCK_STEP, broker, broker, by_ms);
}

static void
set_address(uint32_t broker, uint32_t address)
{
    struct machine *m = os_machine(broker);
    CHECK(!m->process);
    tcp_forget_machine(m);
    m->address = address;
    incident_begin(INCIDENT_NEW_ADDRESS, broker, broker, 0);
}

void
machine_move(uint32_t broker)
{
    set_address(broker, BROKER_NETWORK + ++address_count);
}

void
machine_swap_addresses(uint32_t broker, uint32_t other)
{
    uint32_t address = os_machine(broker)->address;
    set_address(broker, os_machine(other)->address);
    set_address(other, address);
}

/* ---- state ---- */

enum machine_state
machine_state(uint32_t broker)
{
    const struct process *p = os_machine(broker)->process;
    if (!p)
        return MACHINE_DOWN;
    if (p->is_paused)
        return MACHINE_PAUSED;
    return lives[broker].is_stopping ? MACHINE_STOPPING : MACHINE_RUNNING;
}

bool
machine_is_listening(uint32_t broker)
{
    return machine_state(broker) == MACHINE_RUNNING && lives[broker].is_listening;
}

struct server *
machine_server(uint32_t broker)
{
    CHECK(machine_is_listening(broker));
    return lives[broker].server;
}

bool
machine_is_coordinator(uint32_t broker)
{
    return lives[broker].is_listening && lives[broker].server && server_leads(lives[broker].server);
}

uint32_t
machine_start_count(uint32_t broker)
{
    return lives[broker].start_count;
}

const char *
machine_name(uint32_t broker)
{
    return os_machine(broker)->name;
}
