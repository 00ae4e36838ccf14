/* A bridge from the cluster to a far side, and clients that change retained messages at both ends.
 *
 * The far side is a broker outside the cluster.  The history leaves out the far side's faults,
 * because they excuse no violation within the cluster.  The first letter of a topic says which way
 * it crosses: "bridged/o3" goes out, "bridged/i3" comes in, and "bridged/b3" goes both ways. */
#include "base/mem.h"
#include "sim/whole/clients/cast.h"
#include "sim/whole/clients/inspect.h"

#include <stdio.h>

enum { FAR_SIDE = WORLD_BROKERS_MAX - 1, TOPICS = 4, ANSWER_MS = 6000, TEXT_BYTES = 256 };

/* The longest pause between two attempts to connect, the offers, and a contest after them. */
enum { SETTLING_MS = 30000 };

struct switcher {
    struct caller caller;
    bool          is_far;
};

static uint32_t change_count;
static bool     is_far_side_cut;

void
bridges_configure(struct buf *sections)
{
    machine_make_foreign(FAR_SIDE);
    machine_start(FAR_SIDE);
    buf_sayf(sections, "[bridge \"far\"]\nurl = mqtt://%s:%d\ntimeout = 5s\nkeep-alive = 5s\n",
             machine_name(FAR_SIDE), WORLD_PORT);
    buf_sayf(sections, "protocol = %s\n", world_chance(60) ? "5" : "3.1.1");
    buf_sayf(sections, "qos = %u\n", CAST_ONE_OF(1, 1, 2));
    buf_sayf(sections, "in-flight = %u\n", CAST_ONE_OF(1, 256));
    for (uint32_t i = 0; i < TOPICS; i++)
        buf_sayf(sections,
                 "out = bridged/o%u\nin = bridged/i%u\nout = bridged/b%u\nin = bridged/b%u\n", i, i,
                 i, i);
}

static void
change_state(void *ctx)
{
    struct switcher *s = ctx;
    char             name[16], request[TEXT_BYTES];
    if (s->caller.is_waiting || cast.phase != PHASE_BUSY)
        return;
    int      way   = world_chance(30) ? 'b' : s->is_far ? 'i' : 'o';
    uint32_t topic = (uint32_t)world_random(TOPICS);
    snprintf(name, sizeof name, "bridged/%c%u", way, topic);
    struct mirror   *mirror = history_find_mirror(cast.history, str_of(name));
    struct switching row    = {.mirror = mirror, .sent_at = cast_now()};
    row.is_deferred         = !s->is_far && world_chance(20);
    snprintf(request, sizeof request, "POST /topics/%s%s\nHearsay-Retain: 1", name,
             row.is_deferred ? "?acks=0" : "");
    if (topic == 0 && world_chance(30))
        mirror->emptied_at = cast_now();
    else if (topic == 1) /* a door repeats its values */
        snprintf(row.state, sizeof row.state, "%s", world_chance(50) ? "open" : "closed");
    else
        snprintf(row.state, sizeof row.state, "%u", ++change_count);
    world_trace("%s becomes \"%s\"", name, row.state);
    row.broker = s->is_far ? FAR_SIDE : cast_any_broker();
    history_add_switching(cast.history, row);
    s->caller.secret = s->is_far ? NULL : cast.secret;
    caller_request(&s->caller, row.broker, request, str_of(row.state), ANSWER_MS);
}

static void
set_cut(bool is_cut)
{
    for (uint32_t broker = 0; broker < FAR_SIDE; broker++) {
        if (!machine_is_member(broker))
            continue;
        (is_cut ? net_cut : net_heal)(broker, FAR_SIDE);
        (is_cut ? net_cut : net_heal)(FAR_SIDE, broker);
    }
    is_far_side_cut = is_cut;
}

/* Ends the far side's present fault, or begins one. */
static void
disturb_far_side(void *unused)
{
    (void)unused;
    if (machine_state(FAR_SIDE) == MACHINE_DOWN) {
        if (cast.phase == PHASE_BUSY && world_chance(30)) {
            disk_erase(FAR_SIDE);
            for (uint32_t i = 0; i < cast.history->switchings_count; i++)
                cast.history->switchings[i].is_erased_at_far_side = true;
        }
        machine_start(FAR_SIDE);
    } else if (is_far_side_cut) {
        set_cut(false);
    } else if (cast.phase == PHASE_BUSY && machine_state(FAR_SIDE) == MACHINE_RUNNING) {
        uint64_t lot = world_random(6);
        if (lot == 0)
            machine_stop(FAR_SIDE);
        else if (lot == 1)
            machine_kill(FAR_SIDE);
        else if (lot == 2)
            set_cut(true);
        else if (lot == 3)
            net_reset(cast_any_broker(), FAR_SIDE);
    }
}

void
troupe_bridges(void)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct switcher *s = mem_new(sizeof *s);
        s->is_far          = i == 0;
        caller_init(&s->caller, s->is_far ? "far-switch" : "switch", SITE_OUTSIDE, NULL, NULL);
        cast_repeat(20, 2500, change_state, s);
        cast_on_stir(change_state, s);
    }
    cast_repeat(500, 7000, disturb_far_side, NULL);
}

static void
note_state(void *is_far, const struct str *columns)
{
    struct mirror *m = history_find_mirror(cast.history, columns[0]);
    snprintf(is_far ? m->theirs : m->ours, sizeof m->ours, "%.*s", STR_ARG(columns[1]));
}

void
bridges_read_states(void)
{
    static const char query[] = "SELECT topic, body FROM retained WHERE topic LIKE 'bridged/%'";
    if (machine_start_count(FAR_SIDE) == 0 || machine_is_member(FAR_SIDE))
        return;
    set_cut(false);
    if (machine_state(FAR_SIDE) == MACHINE_DOWN)
        machine_start(FAR_SIDE);
    world_run_for(SETTLING_MS);
    inspect_file(0, query, note_state, NULL);
    inspect_file(FAR_SIDE, query, note_state, &cast);
}
