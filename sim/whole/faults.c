/* faults.c - makes the faults of a random run happen, and mends each of them some time later.
 *
 * Faults may overlap.  Whenever a broker goes down, for whatever reason, it is started again after
 * a random time, as by a supervisor.  A fault of its disk or its address waits for that start. */
#include "sim/whole/plan.h"

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/stall.h"
#include "sim/whole/clients/duties.h"
#include "sim/whole/os/os.h"

#include <stdio.h>

/* Actions and injections have one signature each, and few need both of its parameters. */
#pragma GCC diagnostic ignored "-Wunused-parameter"

enum {
    NOBODY          = WORLD_BROKERS_MAX,
    WARNING_MAX_MS  = 20,
    RECHECK_MS      = 50,
    RECOVERY_MS     = 60000,
    ILLNESS_MS      = 60000,
    DISK_LOSSES_MAX = 2, /* in a run; with more, hardly a promise would be left to check */
    HOUR_MS         = 3600000,
    DAY_S           = 86400,
    QUIET_MIN_S     = 7 * DAY_S, /* a stream retires after this time or the retention */
};

typedef void action(uint32_t a, uint32_t b);

/* An action that is due later.  The clients are warned shortly before. */
struct appointment {
    struct world_timer timer;
    struct list        in_calendar;
    action            *act;
    uint32_t           a, b;
    bool               has_warned;
};

static struct {
    struct plan         plan;
    struct list         calendar;
    bool                is_on, is_rolling, has_forgotten;
    uint32_t            broker_count; /* with the one that has joined */
    uint32_t            disk_losses;
    uint32_t            retention_s[WORLD_BROKERS_MAX];
    const char         *login;
    uint32_t            ill_with[FAULT_END]; /* a bit for each broker that has this illness */
    struct appointment *next_fault;
    struct {
        uint32_t side; /* a bit for each broker on one side */
        uint32_t count, left_hours;
        bool     is_on;
    } long_cut;
    struct {
        struct line *line; /* NULL once it is answered */
        uint32_t     broker;
    } forget_request;
    struct {
        action  *change;    /* happens before its next start */
        uint32_t other;     /* for `change` */
        uint32_t waits_for; /* these brokers have to go down first; a bit for each */
    } next_start[WORLD_BROKERS_MAX];
} faults = {.login = ""};

/* ---- chance ---- */

static uint32_t
draw(uint32_t least, uint32_t most)
{
    return (uint32_t)world_draw(STREAM_FAULTS, least, most);
}

/* The brokers' timeouts lie between one second and half a minute, so times vary that widely. */
static uint32_t
draw_duration_ms(void)
{
    static const uint32_t longest[] = {50, 1000, 1000, 4000, 4000, 8000, 15000, 35000};
    return draw(0, longest[draw(0, sizeof longest / sizeof *longest - 1)]);
}

static uint32_t
draw_broker(void)
{
    return draw(0, faults.broker_count - 1);
}

static uint32_t
draw_other(uint32_t broker)
{
    if (faults.broker_count == 1)
        return NOBODY;
    return (broker + draw(1, faults.broker_count - 1)) % faults.broker_count;
}

static bool
has(enum fault f)
{
    return plan_has(&faults.plan, f);
}

static bool
is_ill(uint32_t broker, enum fault illness)
{
    return faults.ill_with[illness] >> broker & 1;
}

/* ---- the calendar ---- */

static void
cancel_appointment(struct appointment *a)
{
    world_timer_stop(&a->timer);
    list_remove(&a->in_calendar);
    mem_free(a);
}

static void
on_appointment(void *ctx)
{
    struct appointment *a = ctx, copy = *a;
    if (!a->has_warned) {
        a->has_warned = true;
        world_timer_set_us(&a->timer, draw(0, draw(0, 1) ? 1000 * WARNING_MAX_MS : 3000));
        workload_before_fault();
        return;
    }
    cancel_appointment(a);
    copy.act(copy.a, copy.b);
}

static struct appointment *
schedule(uint32_t after_ms, action *act, uint32_t a, uint32_t b)
{
    struct appointment *new = mem_new(sizeof *new);
    *new                    = (struct appointment){.act = act, .a = a, .b = b};
    new->timer              = (struct world_timer){.fire = on_appointment, .ctx = new};
    list_push_back(&faults.calendar, &new->in_calendar);
    world_timer_set(&new->timer, after_ms);
    return new;
}

static void
schedule_quietly(uint32_t after_ms, action *act, uint32_t a, uint32_t b)
{
    schedule(after_ms, act, a, b)->has_warned = true;
}

/* ---- the supervisor ---- */

static void
start_when_free(uint32_t broker, uint32_t unused)
{
    if (machine_state(broker) != MACHINE_DOWN || is_ill(broker, FAULT_long_death))
        return;
    for (uint32_t i = 0; i < faults.broker_count; i++) {
        if (faults.next_start[broker].waits_for >> i & 1 && machine_state(i) != MACHINE_DOWN) {
            schedule_quietly(RECHECK_MS, start_when_free, broker, unused);
            return;
        }
    }
    if (faults.next_start[broker].change) {
        workload_before_change();
        faults.next_start[broker].change(broker, faults.next_start[broker].other);
        workload_after_change();
    }
    faults.next_start[broker].change = NULL;
    for (uint32_t i = 0; i < faults.broker_count; i++)
        faults.next_start[i].waits_for &= ~(1u << broker);
    faults.next_start[broker].waits_for = 0;
    /* A broker that has just started holds requests until it has met a peer.  The operator gives up
     * this one, because it would otherwise remove the broker that runs again. */
    if (faults.forget_request.line && faults.forget_request.broker == broker) {
        line_reset(faults.forget_request.line);
        faults.forget_request.line = NULL;
    }
    machine_start(broker);
}

static void
on_broker_down(uint32_t broker)
{
    if (faults.is_on)
        schedule(faults.is_rolling ? draw(0, 1000) : draw_duration_ms(), start_when_free, broker,
                 0);
}

/* Ends the broker in one of the ways that the run allows. */
static void
take_down(uint32_t broker)
{
    if (has(FAULT_power_cut) && draw(0, 2) == 0)
        machine_cut_power(broker);
    else if (has(FAULT_crash) && draw(0, 1) == 0)
        machine_kill(broker);
    else if (machine_state(broker) == MACHINE_RUNNING)
        machine_stop(broker);
}

static bool
is_free(uint32_t broker)
{
    return broker != NOBODY && machine_state(broker) == MACHINE_RUNNING &&
           !faults.next_start[broker].change && faults.next_start[broker].waits_for == 0;
}

static bool
restart_with(uint32_t broker, action *change, uint32_t other)
{
    if (!is_free(broker))
        return false;
    faults.next_start[broker].change = change;
    faults.next_start[broker].other  = other;
    take_down(broker);
    return true;
}

/* Each inject_NAME() gets a random broker and another one, which is NOBODY in a cluster of one.
 * It returns whether the fault happened. */

/* ---- processes ---- */

static bool
inject_stop(uint32_t broker, uint32_t other)
{
    if (!machine_is_listening(broker))
        return false;
    machine_stop(broker);
    return true;
}

/* Restarts one broker after another; each waits until all brokers have listened for a while. */
static void
roll_on(uint32_t broker, uint32_t left)
{
    for (uint32_t i = 0; i < faults.broker_count; i++) {
        if (!machine_is_listening(i)) {
            schedule_quietly(RECHECK_MS + draw(0, 3000), roll_on, broker, left);
            return;
        }
    }
    faults.is_rolling = left > 0;
    if (left == 0)
        return;
    machine_stop(broker);
    schedule(RECHECK_MS + draw(0, 3000), roll_on, (broker + 1) % faults.broker_count, left - 1);
}

static bool
inject_rolling(uint32_t broker, uint32_t other)
{
    if (faults.is_rolling)
        return false;
    faults.is_rolling = true;
    roll_on(broker, faults.broker_count);
    return true;
}

static bool
inject_options(uint32_t broker, uint32_t other)
{
    static const char *const sizes[] = {"0", "4K", "64K", "64M"};
    machine_set_option(broker, "tail-bytes", sizes[draw(0, 3)]);
    machine_reload(broker);
    return machine_state(broker) != MACHINE_DOWN;
}

static bool
inject_crash(uint32_t broker, uint32_t other)
{
    bool is_up = machine_state(broker) != MACHINE_DOWN;
    machine_kill(broker);
    return is_up;
}

static bool
inject_crash_inside(uint32_t broker, uint32_t other)
{
    enum kill_point point = (enum kill_point)draw(KILL_AFTER_SEND, KILL_AFTER_SYNC);
    uint32_t        count = draw(1, point == KILL_AFTER_SEND ? 12 : 3);
    machine_kill_at(broker, point, count, has(FAULT_power_cut) && draw(0, 1) == 0);
    return machine_state(broker) != MACHINE_DOWN;
}

/* Sometimes the whole building loses its power. */
static bool
inject_power_cut(uint32_t broker, uint32_t other)
{
    bool is_up = machine_state(broker) != MACHINE_DOWN, is_total = draw(0, 7) == 0;
    for (uint32_t i = 0; i < faults.broker_count && is_up; i++)
        if (i == broker || is_total)
            machine_cut_power(i);
    return is_up;
}

static void
resume_broker(uint32_t broker, uint32_t unused)
{
    if (!is_ill(broker, FAULT_long_pause))
        machine_resume(broker);
}

static bool
inject_pause(uint32_t broker, uint32_t other)
{
    if (machine_state(broker) != MACHINE_RUNNING)
        return false;
    machine_pause(broker);
    schedule(draw_duration_ms(), resume_broker, broker, 0);
    return true;
}

/* ---- the network ---- */

static void
heal_pair(uint32_t a, uint32_t b)
{
    net_heal(a, b);
    net_heal(b, a);
}

static bool
cut_pair(uint32_t a, uint32_t b, uint32_t ms)
{
    if (b == NOBODY)
        return false;
    net_cut(a, b);
    net_cut(b, a);
    schedule(ms, heal_pair, a, b);
    return true;
}

static bool
cut_off(uint32_t brokers)
{
    uint32_t ms      = draw_duration_ms() + draw(0, 3000);
    bool     has_cut = false;
    for (uint32_t a = 0; a < faults.broker_count; a++)
        for (uint32_t b = 0; b < faults.broker_count; b++)
            if (brokers >> a & 1 && !(brokers >> b & 1))
                has_cut |= cut_pair(a, b, ms);
    return has_cut;
}

static bool
inject_cut(uint32_t broker, uint32_t other)
{
    return cut_pair(broker, other, draw_duration_ms() + draw(0, 3000));
}

static bool
inject_stall(uint32_t broker, uint32_t other)
{
    return cut_pair(broker, other, draw(1, 1500));
}

static bool
inject_one_way(uint32_t broker, uint32_t other)
{
    if (other == NOBODY)
        return false;
    net_cut(broker, other);
    schedule(draw_duration_ms(), net_heal, broker, other);
    return true;
}

static bool
inject_island(uint32_t broker, uint32_t other)
{
    return cut_off(1u << broker);
}

static bool
inject_halves(uint32_t broker, uint32_t other)
{
    return other != NOBODY && cut_off((draw(0, 63) | 1u << broker) & ~(1u << other));
}

static bool
inject_chain(uint32_t broker, uint32_t other)
{
    uint32_t count = faults.broker_count, ms = draw_duration_ms() + draw(0, 3000);
    for (uint32_t a = 0; a < count; a++)
        for (uint32_t b = a + 2; b < count; b++)
            cut_pair((broker + a) % count, (broker + b) % count, ms);
    return count > 2;
}

static bool
inject_reset(uint32_t broker, uint32_t other)
{
    net_reset(broker, other == NOBODY || draw(0, 2) == 0 ? SITE_OUTSIDE : other);
    return true;
}

static bool
inject_bad_frame(uint32_t broker, uint32_t other)
{
    if (other != NOBODY)
        net_damage(broker, other);
    return other != NOBODY;
}

static void
end_delay(uint32_t from, uint32_t to)
{
    net_delay(from, to, 0);
}

static bool
inject_delay(uint32_t broker, uint32_t other)
{
    if (other == NOBODY)
        return false;
    net_delay(broker, other, draw(5, draw(0, 2) == 0 ? 2500 : 300));
    schedule(draw_duration_ms(), end_delay, broker, other);
    return true;
}

/* ---- weeks ----
 *
 * A long cut is a series of leaps of the clocks, with some seconds between them in which the
 * clients publish on both sides.  A broker takes a leap for a stall, so each leap happens during a
 * real pause of all brokers, which the checker knows. */

static bool
is_nobody_stopping(void *ctx)
{
    for (uint32_t i = 0; i < faults.broker_count; i++)
        if (machine_state(i) == MACHINE_STOPPING)
            return false;
    return true;
}

static void
resume_all(uint32_t a, uint32_t b)
{
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++)
        resume_broker(i, 0);
}

static void
set_long_cut(void (*set)(uint32_t from, uint32_t to))
{
    for (uint32_t a = 0; a < faults.broker_count; a++)
        for (uint32_t b = 0; b < faults.broker_count; b++)
            if ((faults.long_cut.side >> a & 1) != (faults.long_cut.side >> b & 1))
                set(a, b);
}

static uint32_t
find_quiet_s(uint32_t broker)
{
    return faults.retention_s[broker] > QUIET_MIN_S ? faults.retention_s[broker] : QUIET_MIN_S;
}

static void begin_long_cut(uint32_t a, uint32_t b);

/* In a second cut, the streams that the first one has revived retire again. */
static void
end_long_cut(uint32_t a, uint32_t b)
{
    faults.long_cut.is_on = false;
    set_long_cut(net_heal);
    if (faults.long_cut.count == 1 && draw(0, 2) == 0)
        schedule(draw(0, 12000), begin_long_cut, 0, 0);
}

static void (*leap_observer)(void);

void
faults_observe_leaps(void (*on_leap)(void))
{
    leap_observer = on_leap;
}

/* A broker ends its own stream if it publishes nothing for half a week.  Most leaps are shorter. */
static void
leap_on(uint32_t a, uint32_t b)
{
    if (!is_nobody_stopping(NULL)) { /* the leap would end its wait for its peers */
        schedule_quietly(RECHECK_MS, leap_on, a, b);
        return;
    }
    uint32_t hours = draw(0, 7) == 0 ? draw(84, 240) : draw(56, 80);
    set_long_cut(net_cut); /* the end of another cut may have healed a part */
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++)
        machine_pause(i);
    world_leap((uint64_t)hours * HOUR_MS);
    if (leap_observer)
        leap_observer();
    schedule_quietly(STALL_MS + RECHECK_MS, resume_all, 0, 0);
    faults.long_cut.left_hours -=
        hours < faults.long_cut.left_hours ? hours : faults.long_cut.left_hours;
    schedule(STALL_MS + draw(500, STALL_RECOVERY_MS + 1500),
             faults.long_cut.left_hours > 0 ? leap_on : end_long_cut, a, b);
}

/* In a cluster of one, only the weeks pass. */
static void
begin_long_cut(uint32_t a, uint32_t b)
{
    uint32_t broker = draw_broker(), other = draw_other(broker), quiet_s = 0;
    for (uint32_t i = 0; i < faults.broker_count; i++)
        quiet_s = find_quiet_s(i) > quiet_s ? find_quiet_s(i) : quiet_s;
    faults.long_cut.side       = (draw(0, 63) | 1u << broker) & ~(1u << other);
    faults.long_cut.left_hours = quiet_s / 3600 + 1;
    faults.long_cut.is_on      = true;
    faults.long_cut.count++;
    set_long_cut(net_cut);
    world_count("fault long_cut", 1);
    schedule(draw(100, 3000), leap_on, a, b);
}

/* ---- disks ---- */

static void
end_slowness(uint32_t broker, uint32_t unused)
{
    if (!is_ill(broker, FAULT_long_slow))
        disk_set_slow(broker, 0, 0);
}

static bool
inject_slow_disk(uint32_t broker, uint32_t other)
{
    if (is_ill(broker, FAULT_long_slow))
        return false;
    disk_set_slow(broker, draw(5, draw(0, 2) == 0 ? 1500 : 200), 0);
    schedule(draw_duration_ms(), end_slowness, broker, 0);
    return true;
}

static bool
inject_slow_word(uint32_t broker, uint32_t other)
{
    if (is_ill(broker, FAULT_long_slow))
        return false;
    disk_set_slow(broker, 0, draw(5, draw(0, 2) == 0 ? 1500 : 200));
    schedule(draw_duration_ms(), end_slowness, broker, 0);
    return true;
}

static void
set_failing(uint32_t broker, uint32_t percent)
{
    if (!is_ill(broker, FAULT_read_only))
        disk_set_failing(broker, percent);
}

static bool
inject_bad_commit(uint32_t broker, uint32_t other)
{
    set_failing(broker, draw(0, 3) == 0 ? 100 : draw(2, 40));
    schedule(draw_duration_ms(), set_failing, broker, 0);
    return true;
}

static void
make_room(uint32_t broker, uint32_t unused)
{
    if (!is_ill(broker, FAULT_long_full))
        disk_set_full(broker, false);
}

static bool
inject_full_disk(uint32_t broker, uint32_t other)
{
    disk_set_full(broker, true);
    schedule(draw_duration_ms(), make_room, broker, 0);
    return true;
}

static bool
lose_disk(uint32_t broker, action *change, uint32_t other)
{
    if (faults.disk_losses == DISK_LOSSES_MAX || !restart_with(broker, change, other))
        return false;
    faults.disk_losses++;
    return true;
}

static void
erase_disk(uint32_t broker, uint32_t unused)
{
    disk_erase(broker);
}

static bool
inject_lost_disk(uint32_t broker, uint32_t other)
{
    return lose_disk(broker, erase_disk, 0);
}

static void
erase_disk_and_cut_off(uint32_t broker, uint32_t unused)
{
    disk_erase(broker);
    uint32_t ms = draw(1000, 20000); /* a broker waits 10 s for its peers */
    for (uint32_t other = 0; faults.is_on && other < faults.broker_count; other++)
        if (other != broker)
            cut_pair(broker, other, ms);
}

static bool
inject_lost_in_cut(uint32_t broker, uint32_t other)
{
    return other != NOBODY && lose_disk(broker, erase_disk_and_cut_off, 0);
}

static void
go_back_to_backup(uint32_t broker, uint32_t unused)
{
    lose_disk(broker, disk_restore, broker);
}

static bool
back_up_for(uint32_t broker, action *go_back, uint32_t file)
{
    if (faults.disk_losses == DISK_LOSSES_MAX)
        return false;
    disk_back_up(broker);
    schedule(draw(100, 10000), go_back, broker, file);
    return true;
}

static bool
inject_old_disk(uint32_t broker, uint32_t other)
{
    return back_up_for(broker, go_back_to_backup, 0);
}

static void
erase_file(uint32_t broker, uint32_t file)
{
    disk_erase_file(broker, (enum disk_file)file);
}

static bool
inject_lost_log(uint32_t broker, uint32_t other)
{
    return lose_disk(broker, erase_file, DISK_LOG);
}

static bool
inject_lost_statistics(uint32_t broker, uint32_t other)
{
    return lose_disk(broker, erase_file, DISK_STATISTICS);
}

static void
restore_file(uint32_t broker, uint32_t file)
{
    disk_restore_file(broker, (enum disk_file)file);
}

static void
go_back_to_old_file(uint32_t broker, uint32_t file)
{
    lose_disk(broker, restore_file, file);
}

static bool
inject_old_log(uint32_t broker, uint32_t other)
{
    return back_up_for(broker, go_back_to_old_file, DISK_LOG);
}

static bool
inject_old_statistics(uint32_t broker, uint32_t other)
{
    return back_up_for(broker, go_back_to_old_file, DISK_STATISTICS);
}

static void
copy_disk(uint32_t broker, uint32_t other)
{
    disk_back_up(other);
    disk_restore(broker, other);
}

static bool
inject_clone(uint32_t broker, uint32_t other)
{
    return other != NOBODY && lose_disk(broker, copy_disk, other);
}

static void
flip_bits(uint32_t broker, uint32_t count)
{
    while (count-- > 0)
        disk_flip_bit(broker);
}

static bool
inject_flip(uint32_t broker, uint32_t other)
{
    return restart_with(broker, flip_bits, draw(1, 3));
}

/* ---- work groups ---- */

static bool
inject_twin_group(uint32_t broker, uint32_t other)
{
    uint32_t group = other == NOBODY ? NO_GROUP : workload_name_group(false);
    if (group == NO_GROUP)
        return false;
    uint32_t ms = draw(3000, 20000), first_ms = draw(0, ms / 2);
    for (uint32_t i = 0; i < faults.broker_count; i++)
        if (i != broker)
            cut_pair(broker, i, ms);
    bool is_island_first = draw(0, 1);
    schedule(first_ms, workload_create_group, is_island_first ? broker : other, group);
    schedule(draw(first_ms, ms), workload_create_group, is_island_first ? other : broker, group);
    return true;
}

/* A broker waits 10 s for its peers before it creates a group. */
static void
restore_and_create(uint32_t broker, uint32_t group)
{
    uint32_t ms = draw(8000, 25000);
    disk_restore(broker, broker);
    if (!faults.is_on)
        return;
    for (uint32_t i = 0; i < faults.broker_count; i++)
        if (i != broker)
            cut_pair(broker, i, ms);
    schedule(draw(500, ms), workload_create_group, broker, group);
}

static void
go_back_before_group(uint32_t broker, uint32_t group)
{
    lose_disk(broker, restore_and_create, group);
}

static bool
inject_lost_group(uint32_t broker, uint32_t other)
{
    bool     is_possible = other != NOBODY && faults.disk_losses < DISK_LOSSES_MAX;
    uint32_t group = is_possible ? workload_name_group(true) : NO_GROUP, ms = draw(100, 4000);
    if (group == NO_GROUP)
        return false;
    disk_back_up(broker);
    schedule(ms, workload_create_group, other, group);
    schedule(ms + draw(100, 4000), go_back_before_group, broker, group);
    return true;
}

/* ---- clocks, addresses and members ---- */

static bool
inject_clock(uint32_t broker, uint32_t other)
{
    static const int64_t day_ms = 86400000;
    int64_t by_ms = draw(0, 2) > 0 ? draw(1, 120000) : draw(0, 1) ? 70 * day_ms : 365 * day_ms;
    machine_step_clock(broker, draw(0, 1) ? by_ms : -by_ms);
    return true;
}

static void
move_broker(uint32_t broker, uint32_t unused)
{
    machine_move(broker);
}

static bool
inject_address(uint32_t broker, uint32_t other)
{
    return restart_with(broker, move_broker, 0);
}

/* The first of the two brokers to start swaps the addresses. */
static void
swap_addresses(uint32_t broker, uint32_t other)
{
    machine_swap_addresses(broker, other);
    faults.next_start[other].change = NULL;
}

static bool
inject_swap(uint32_t broker, uint32_t other)
{
    if (!is_free(broker) || !is_free(other))
        return false;
    restart_with(broker, swap_addresses, other);
    restart_with(other, swap_addresses, broker);
    faults.next_start[broker].waits_for = 1u << other;
    faults.next_start[other].waits_for  = 1u << broker;
    return true;
}

/* Nobody is left who knows where the others are. */
static bool
inject_all_move(uint32_t broker, uint32_t other)
{
    for (uint32_t i = 0; i < faults.broker_count; i++)
        if (!is_free(i))
            return false;
    for (uint32_t i = 0; i < faults.broker_count; i++) {
        restart_with(i, move_broker, 0);
        faults.next_start[i].waits_for = (1u << faults.broker_count) - 1;
    }
    return true;
}

static bool
inject_join(uint32_t broker, uint32_t other)
{
    if (faults.broker_count > faults.plan.world.brokers)
        return false;
    machine_start(faults.broker_count++);
    return true;
}

static void
trace_answer(void *ctx, struct str bytes)
{
    world_trace("== the operator reads: %.*s", STR_ARG(str_cut(bytes, 0, str_index(bytes, '\r'))));
    faults.forget_request.line = NULL;
}

static void
on_request_end(void *ctx, enum line_end why)
{
    faults.forget_request.line = NULL;
}

/* Only once, and only a broker that is down: one that runs would stay out until its next start, and
 * two brokers that have forgotten each other would never meet again. */
static bool
inject_forget(uint32_t broker, uint32_t other)
{
    static const struct line_events events = {.bytes = trace_answer, .closed = on_request_end};
    char                            request[512];
    if (faults.has_forgotten || other >= faults.plan.world.brokers ||
        machine_state(broker) != MACHINE_DOWN || !machine_is_listening(other))
        return false;
    snprintf(request, sizeof request,
             "DELETE /cluster/%s:%d HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%s\r\n",
             machine_name(broker), WORLD_PORT, machine_name(other), faults.login);
    faults.forget_request.line   = line_open(other, other, &events, NULL);
    faults.forget_request.broker = broker;
    line_send(faults.forget_request.line, str_of(request));
    incident_begin(INCIDENT_FORGET, broker, other, 0);
    /* It stays down until the request has surely arrived. */
    LIST_EACH(node, &faults.calendar)
    {
        struct appointment *a = LIST_OF(node, struct appointment, in_calendar);
        if (a->act == start_when_free && a->a == broker)
            world_timer_set(&a->timer, draw(1000, 8000));
    }
    faults.has_forgotten = true;
    return true;
}

/* ---- the run ---- */

/* A class with the weight 0 has no function. */
#define INJECT_0(name) NULL
#define INJECT_1(name) inject_##name
#define INJECT_2 INJECT_1
#define INJECT_3 INJECT_1
#define INJECT_4 INJECT_1

static const struct {
    const char *counter;
    uint32_t    weight;
    bool (*inject)(uint32_t broker, uint32_t other);
} classes[FAULT_END] = {
#define FAULT(name, family, weight, text) {"fault " #name, weight, INJECT_##weight(name)},
#include "sim/whole/faults.def"
};

static void
inject_any(uint32_t a, uint32_t b)
{
    uint32_t total = 0;
    for (enum fault f = 0; f < FAULT_END; f++)
        total += has(f) ? classes[f].weight : 0;
    for (int attempt = 0; attempt < 8 && total > 0; attempt++) {
        enum fault f = 0;
        for (uint32_t lot = draw(0, total - 1); !has(f) || lot >= classes[f].weight; f++)
            lot -= has(f) ? classes[f].weight : 0;
        uint32_t broker = draw_broker();
        if (classes[f].inject(broker, draw_other(broker))) {
            world_count(classes[f].counter, 1);
            break;
        }
    }
    /* Some faults follow each other closely, so that the second one meets a recovery. */
    faults.next_fault =
        schedule(draw(0, draw(0, 4) == 0 ? 300 : 2 * faults.plan.gap_ms), inject_any, a, b);
}

/* The first sync of a new WAL also syncs its folder.  If the two take disk-timeout, the disk hangs
 * by the manual's definition.  disk_set_hanging() ends that incident. */
static void
begin_long_slowness(uint32_t broker)
{
    enum { DISK_TIMEOUT_MS = 10000 };
    uint32_t sync_ms = draw(1000, 9000);
    disk_set_slow(broker, sync_ms, 0);
    if (2 * sync_ms >= DISK_TIMEOUT_MS)
        incident_begin(INCIDENT_HUNG_DISK, broker, broker, 0);
}

static void
crash_again(uint32_t broker, uint32_t unused)
{
    uint32_t down_ms = draw(0, 2000);
    machine_kill(broker);
    schedule_quietly(down_ms, start_when_free, broker, 0);
    schedule(down_ms + draw(1000, 9000), crash_again, broker, 0);
}

static void
stall_again(uint32_t broker, uint32_t unused)
{
    uint32_t stall_ms = draw(2000, 9000);
    if (machine_state(broker) == MACHINE_RUNNING)
        machine_pause(broker);
    schedule_quietly(stall_ms, resume_broker, broker, 0);
    schedule(stall_ms + draw(300, stall_ms / 2), stall_again, broker, 0);
}

/* An illness begins among the other faults, and outlasts them, so that the brokers that are well
 * have to do without the ill ones (clients/duties.h). */
static void
begin_illness(uint32_t broker, uint32_t unused)
{
    enum fault f;
    do
        f = (enum fault)draw(0, FAULT_END - 1);
    while (!(plan_illnesses(&faults.plan) >> f & 1));
    faults.ill_with[f] |= 1u << broker;
    world_count(classes[f].counter, 1);
    if (f == FAULT_hung_sync)
        disk_set_hanging(broker, true);
    else if (f == FAULT_long_full)
        disk_set_full(broker, true);
    else if (f == FAULT_read_only)
        disk_set_failing(broker, 100);
    else if (f == FAULT_long_pause)
        machine_pause(broker);
    else if (f == FAULT_long_slow)
        begin_long_slowness(broker);
    else if (f == FAULT_crash_loop)
        crash_again(broker, 0);
    else if (f == FAULT_stutter)
        stall_again(broker, 0);
    else
        machine_cut_power(broker);
    duties_set_wavering(faults.ill_with[FAULT_crash_loop] | faults.ill_with[FAULT_stutter]);
}

/* At least one broker falls ill, and one is spared unless it is alone. */
static void
schedule_illnesses(void)
{
    uint32_t victim = draw_broker(), spared = draw_other(victim);
    for (uint32_t i = 0; i < faults.broker_count; i++)
        if (i == victim || (i != spared && draw(0, 1) == 0))
            schedule(draw(0, faults.plan.trouble_ms - 1000), begin_illness, i, 0);
}

void
faults_prepare(const struct plan *plan)
{
    static const uint32_t retentions_s[]      = {5, 15, 40};
    static const uint32_t long_retentions_s[] = {2 * DAY_S, 6 * DAY_S, 10 * DAY_S};
    faults.plan                               = *plan;
    faults.broker_count                       = plan->world.brokers;
    list_init(&faults.calendar);
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++) {
        os_machine(i)->has_slow_cpu = has(FAULT_slow_cpu) && draw(0, 2) > 0;
        if (has(FAULT_retention))
            faults.retention_s[i] = retentions_s[draw(0, 2)];
        else if (has(FAULT_long_cut))
            faults.retention_s[i] =
                i > 0 && draw(0, 3) > 0 ? faults.retention_s[0] : long_retentions_s[draw(0, 2)];
        if (!has(FAULT_unequal_quiet) && find_quiet_s(i) != find_quiet_s(0))
            faults.retention_s[i] = faults.retention_s[0];
        if (faults.retention_s[i] > 0) {
            char value[16];
            snprintf(value, sizeof value, "%us", faults.retention_s[i]);
            machine_set_option(i, "retention", value);
            world_trace("%c has retention = %s", world_letter(i), value);
        }
    }
    if (has(FAULT_threads)) {
        machine_set_option(ALL_BROKERS, "threads", "2");
        machine_set_option(ALL_BROKERS, "threads-always", "yes");
    }
}

uint32_t
faults_retention_ms(uint32_t broker)
{
    return 1000 * faults.retention_s[broker];
}

void
faults_set_login(const char *header_line)
{
    faults.login = header_line;
}

void
faults_begin(void)
{
    faults.is_on = true;
    machines_watch(on_broker_down);
    faults.next_fault = schedule(draw(0, faults.plan.gap_ms), inject_any, 0, 0);
    if (plan_illnesses(&faults.plan))
        schedule_illnesses();
    if (has(FAULT_long_cut))
        schedule(draw(1000, faults.plan.trouble_ms / 3), begin_long_cut, 0, 0);
}

static bool
is_long_cut_over(void *ctx)
{
    return !faults.long_cut.is_on;
}

static bool
is_everybody_listening(void *ctx)
{
    for (uint32_t i = 0; i < faults.broker_count; i++)
        if (!machine_is_listening(i))
            return false;
    return true;
}

void
faults_end(void)
{
    world_run_until(is_long_cut_over, NULL, RECOVERY_MS);
    cancel_appointment(faults.next_fault);
    if (plan_illnesses(&faults.plan))
        world_run_for(faults.ill_with[FAULT_hung_sync] ? 2 * ILLNESS_MS : ILLNESS_MS);
    memset(faults.ill_with, 0, sizeof faults.ill_with);
    duties_set_wavering(0);
    faults.is_on = false;
    LIST_EACH(node, &faults.calendar)
    cancel_appointment(LIST_OF(node, struct appointment, in_calendar));
    world_trace("== the faults end");
    net_heal_all();
    for (uint32_t i = 0; i < faults.broker_count; i++) {
        machine_kill_at(i, KILL_AFTER_SEND, 0, false);
        machine_resume(i);
        disk_set_full(i, false);
        disk_set_failing(i, 0);
        disk_set_hanging(i, false);
        disk_set_slow(i, 0, 0);
    }
    if (!world_run_until(is_nobody_stopping, NULL, RECOVERY_MS))
        world_violation("broker-stops", "a broker still runs a minute after SIGTERM");
    for (uint32_t i = 0; i < faults.broker_count; i++) {
        faults.next_start[i].waits_for = 0;
        start_when_free(i, 0);
    }
    if (!world_run_until(is_everybody_listening, NULL, RECOVERY_MS))
        world_violation("broker-starts", "a broker does not listen a minute after its start");
}
