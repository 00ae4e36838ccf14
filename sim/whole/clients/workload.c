/* One random run from its start to its verdict: cast.h describes the phases. */
#include "sim/whole/clients/agent.h"

#include "sim/whole/clients/duties.h"
#include "sim/whole/clients/files.h"
#include "sim/whole/clients/inspect.h"
#include "sim/whole/rules/judge.h"

enum {
    RECOVERY_MS = 90000, /* for the cluster to become whole */
    SPREAD_MS   = 3000,  /* for the preparations to reach all brokers */
    /* After the faults, the clients finish.  That takes at least as long as a will or a delayed
     * message may, and ends when nothing has been delivered for QUIET_MS. */
    FINISH_MS     = 20000,
    FINISH_MAX_MS = 90000,
    QUIET_MS      = 3000,
    TERM_STEP_MS  = 10, /* between two looks at who is the coordinator */
};

#define ADMIN_NAME "boss"
#define ADMIN_SECRET "secret-of-the-boss-0123456789abcdef"

struct troupe {
    const char *name;
    void (*add)(void);
    uint32_t weight;
};

static const struct troupe troupes[] = {
    {"sessions", troupe_sessions, 5}, {"shares", troupe_shares, 4},
    {"devices", troupe_devices, 4},   {"jobs", troupe_jobs, 3},
    {"posts", troupe_posts, 2},       {"logins", troupe_logins, 2},
    {"probes", troupe_probes, 1},     {"house", troupe_house, 4},
    {"meters", troupe_meters, 0},     {"rooms", troupe_rooms, 0},
    {"editors", troupe_editors, 0},   {"caches", troupe_caches, 0},
    {"balanced", troupe_balanced, 0}, {"flows", troupe_flows, 0},
    {"bridges", troupe_bridges, 0},
};
enum { TROUPE_COUNT = sizeof troupes / sizeof *troupes };

/* Returns a bit for each troupe of the run: those that the plan names, or else one or two, and
 * perhaps the last two in addition. */
static uint32_t
choose_troupes(const struct plan *plan)
{
    uint32_t chosen = 0, total = 0;
    for (uint32_t i = 0; i < TROUPE_COUNT; i++)
        total += troupes[i].weight;
    for (uint32_t draws = CAST_ONE_OF(1, 2, 2); draws > 0; draws--) {
        uint32_t i = 0;
        for (uint64_t ticket = world_random(total); ticket >= troupes[i].weight; i++)
            ticket -= troupes[i].weight;
        chosen |= 1u << i;
    }
    if (!plan->clients)
        return chosen | (uint32_t)plan->has_flows << (TROUPE_COUNT - 2) |
               (uint32_t)plan->has_bridges << (TROUPE_COUNT - 1);
    chosen = 0;
    for (struct str list = str_of(plan->clients), name; str_next_item(&list, &name);) {
        uint32_t i = 0;
        while (i < TROUPE_COUNT && !str_eq(name, str_of(troupes[i].name)))
            i++;
        if (i == TROUPE_COUNT)
            world_violation("preparation",
                            "there are no clients \"%.*s\"; use sessions, shares, "
                            "devices, jobs, posts, logins, probes, house, meters, rooms, editors, "
                            "balanced, caches, flows or bridges",
                            STR_ARG(name));
        chosen |= 1u << i;
    }
    return chosen;
}

static bool
has_troupe(uint32_t chosen, void (*add)(void))
{
    for (uint32_t i = 0; i < TROUPE_COUNT; i++)
        if (troupes[i].add == add)
            return chosen >> i & 1;
    return false;
}

static void
close_cluster(void)
{
    struct buf admin;
    buf_init(&admin, 0);
    inspect_write_user(&admin, ADMIN_SECRET, "\"role\":\"admin\"");
    cast_prepare("POST /users/" ADMIN_NAME, buf_str(&admin));
    buf_fini(&admin);
    cast.user   = ADMIN_NAME;
    cast.secret = ADMIN_SECRET;
    cast_prepare("POST /users/anonymous",
                 STR("{\"add\":true,\"publish\":[\"probe/#\"],\"subscribe\":[\"probe/#\"]}"));
    faults_set_login("Authorization: Bearer " ADMIN_SECRET "\r\n");
    /* Without a cluster key, a broker that loses its folder would otherwise be open. */
    if (!cast.plan->world.has_cluster_key)
        machine_set_option(ALL_BROKERS, "require-login", "yes");
    world_run_for(SPREAD_MS);
}

static void
note_first_starts(void *unused)
{
    (void)unused;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (machine_is_member(broker) && cast.history->started_at[broker] == NEVER)
            cast.history->started_at[broker] = cast_now();
}

static void
note_coordinators(void *timer)
{
    static struct term *terms[WORLD_BROKERS_MAX];
    world_timer_set(timer, TERM_STEP_MS);
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!machine_is_member(broker) || !machine_is_coordinator(broker))
            terms[broker] = NULL;
        else if (terms[broker])
            terms[broker]->to = cast_now();
        else
            terms[broker] =
                history_add_term(cast.history, (struct term){broker, cast_now(), cast_now()});
    }
}

static void
add_sections(uint32_t chosen)
{
    struct buf sections = {0};
    if (has_troupe(chosen, troupe_flows))
        flows_configure(&sections);
    if (has_troupe(chosen, troupe_bridges))
        bridges_configure(&sections);
    if (has_troupe(chosen, troupe_meters))
        meters_configure(&sections);
    if (has_troupe(chosen, troupe_rooms))
        rooms_configure(&sections);
    if (plan_illnesses(cast.plan))
        duties_configure(&sections);
    CHECK(buf_add(&sections, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
    machine_set_sections(ALL_BROKERS, (const char *)sections.p);
    buf_fini(&sections);
}

static bool
prepare(struct caller *caller)
{
    uint32_t chosen = choose_troupes(cast.plan);
    /* The far side needs a machine that no member can get. */
    if (cast.plan->world.brokers + 2 > WORLD_BROKERS_MAX)
        chosen &= ~(1u << (TROUPE_COUNT - 1));
    machine_set_option(ALL_BROKERS, "max-message", "16K");
    machine_set_option(ALL_BROKERS, "mqtt-session-time", "36500d");
    if (cast.plan->world.brokers > 1 && world_chance(15)) {
        world_trace("the run has mqtt-acks = majority");
        machine_set_option(ALL_BROKERS, "mqtt-acks", "majority");
        /* After `forget`, the majority may be that of one member less. */
        cast.mqtt_disks = (cast.plan->world.brokers - plan_has(cast.plan, FAULT_forget)) / 2 + 1;
        cast.history->has_mqtt_acks = true;
    }
    add_sections(chosen);
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++)
        machine_start(broker);
    note_first_starts(NULL);
    cast_repeat(10, 10, note_first_starts, NULL);
    if (!inspect_await_cluster(caller, RECOVERY_MS))
        return false;
    if (has_troupe(chosen, troupe_logins) || has_troupe(chosen, troupe_editors) || world_chance(25))
        close_cluster();
    caller->secret = cast.secret;
    for (uint32_t i = 0; i < TROUPE_COUNT; i++)
        if (chosen >> i & 1) {
            world_trace("the run has the clients \"%s\"", troupes[i].name);
            troupes[i].add();
        }
    if (plan_illnesses(cast.plan))
        troupe_duties();
    if (plan_has(cast.plan, FAULT_twin_group) || plan_has(cast.plan, FAULT_lost_group))
        troupe_founders();
    for (uint64_t end_ms = world_now_ms() + RECOVERY_MS; !agents_are_served(); world_run_for(100))
        if (world_now_ms() > end_ms)
            return false;
    world_run_for(SPREAD_MS);
    cast.history->prepared_at = cast_now();
    return true;
}

static uint32_t
count_progress(const struct history *h)
{
    return h->deliveries_count + h->leases_count + h->readings_count + h->connections_count +
           cast.posted_count;
}

static bool
is_foreign(uint32_t broker)
{
    return broker < WORLD_BROKERS_MAX && machine_start_count(broker) > 0 &&
           !machine_is_member(broker);
}

static void
finish(struct caller *caller)
{
    struct history *h = cast.history;
    note_first_starts(NULL);
    h->has_recovered = inspect_await_cluster(caller, RECOVERY_MS);
    cast.phase       = PHASE_FINISHING;
    rooms_await_hearing(caller);
    rooms_judge_probes();
    int64_t  end_at = cast_now() + FINISH_MAX_MS;
    uint32_t progress;
    world_run_for(FINISH_MS - QUIET_MS);
    do {
        progress = count_progress(h);
        world_run_for(QUIET_MS);
        h->backlog = workers_count_backlog(caller);
    } while ((progress != count_progress(h) || h->backlog > 0 || !agents_are_served()) &&
             cast_now() < end_at);
    founders_judge(caller);
    bridges_read_states();
    devices_add_newcomers();
    world_run_for(PROMPT_MS);
    agents_are_served();
    duties_judge();
    meters_judge(caller);
    rooms_judge();
    editors_judge(caller);
    caches_judge();
    files_read(caller);
    files_check_hearing(caller);
    h->ended_at = cast_now();
    for (uint32_t i = 0; i < incident_count(); i++)
        if (!is_foreign(incident_at(i)->broker) && !is_foreign(incident_at(i)->other))
            history_add_incident(h, incident_at(i));
}

static void
report(const struct history *h, const struct verdict *verdict)
{
#define X(type, table) world_count("history: " #table, h->table##_count);
    HISTORY_TABLES(X)
#undef X
#define RULE(name, promise)
#define EXCEPTION(name, bound_ms, text)                                                            \
    world_count("exception: " #name, verdict->exceptions[EXCEPTION_##name]);
#include "sim/whole/rules/rules.def"
    for (enum rule rule = 0; rule < RULE_END; rule++)
        if (verdict->violations[rule] > 0)
            world_violation(judge_rule_name(rule), "%s (the first of %u)",
                            verdict->first_violation[rule], verdict->violations[rule]);
}

void
workload_before_fault(void)
{
    cast_stir();
}

void
workload_before_change(void)
{
    meters_before_change();
}

void
workload_after_change(void)
{
    meters_after_change();
}

void
workload_run(const struct plan *plan)
{
    static struct caller      caller;
    static struct verdict     verdict;
    static struct world_timer term_timer = {.fire = note_coordinators, .ctx = &term_timer};
    cast = (struct cast){.plan = plan, .history = history_new(), .mqtt_disks = 1};
    if (faults_retention_ms(0) > 0)
        files_watch_retention();
    world_timer_set(&term_timer, TERM_STEP_MS);
    caller_init(&caller, "operator", SITE_OUTSIDE, NULL, NULL);
    if (!prepare(&caller)) {
        world_violation("preparation", "without any fault, the cluster does not serve its clients");
        return;
    }
    cast.phase = PHASE_BUSY;
    faults_begin();
    world_run_for(plan->trouble_ms);
    faults_end();
    finish(&caller);
    judge_history(cast.history, &verdict);
    report(cast.history, &verdict);
}
