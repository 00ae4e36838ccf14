/* world.c - the virtual clock with its queue of timers, and the streams of random numbers.
 *
 * Everything that happens in the world is a timer: the arrival of a packet, the wake-up of a
 * broker's thread, the next step of a client. */
#include "sim/whole/world.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "sim/whole/os/os.h"

#define WALL_AT_START_MS INT64_C(1767225600000) /* 2026-01-01 */

struct entry {
    uint64_t            at_us, order;
    struct world_timer *timer;
};

static struct {
    struct world_config config;
    struct prng         stream[STREAM_COUNT];
    uint64_t            now_us, leapt_ms, hash;
    struct entry       *heap; /* a binary heap; index 0 is unused */
    uint32_t            count, capacity;
    uint64_t            next_order;
    bool                is_running;
} world;

void
world_open(const struct world_config *config)
{
    struct prng seeds = {config->seed};
    CHECK(world.config.brokers == 0 && config->brokers > 0 && config->brokers <= WORLD_BROKERS_MAX);
    world.config = *config;
    for (int i = 0; i < STREAM_COUNT; i++)
        world.stream[i].state = prng_next(&seeds);
    os_open();
    machines_open();
}

const struct world_config *
world_config(void)
{
    return &world.config;
}

char
world_letter(uint32_t broker)
{
    return (char)(broker < WORLD_BROKERS_MAX ? 'A' + broker : '-');
}

/* ---- timers ---- */

static bool
is_earlier(const struct entry *a, const struct entry *b)
{
    return a->at_us != b->at_us ? a->at_us < b->at_us : a->order < b->order;
}

static void
put_entry(uint32_t slot, struct entry e)
{
    world.heap[slot] = e;
    e.timer->slot    = slot;
}

/* Puts `e` into the heap, starting at a slot that is free. */
static void
sift(uint32_t slot, struct entry e)
{
    for (; slot > 1 && is_earlier(&e, &world.heap[slot / 2]); slot /= 2)
        put_entry(slot, world.heap[slot / 2]);
    for (uint32_t child; (child = 2 * slot) <= world.count; slot = child) {
        if (child < world.count && is_earlier(&world.heap[child + 1], &world.heap[child]))
            child++;
        if (!is_earlier(&world.heap[child], &e))
            break;
        put_entry(slot, world.heap[child]);
    }
    put_entry(slot, e);
}

void
world_timer_set_us(struct world_timer *t, uint64_t after_us)
{
    CHECK(t->fire && after_us < UINT64_MAX / 2);
    if (world.count + 1 >= world.capacity) {
        world.capacity = 2 * world.capacity + 64;
        world.heap     = mem_resize(world.heap, world.capacity * sizeof *world.heap);
    }
    sift(t->slot > 0 ? t->slot : ++world.count,
         (struct entry){world.now_us + after_us, world.next_order++, t});
}

void
world_timer_set(struct world_timer *t, uint64_t after_ms)
{
    world_timer_set_us(t, after_ms * 1000);
}

void
world_timer_stop(struct world_timer *t)
{
    uint32_t slot = t->slot;
    if (slot == 0)
        return;
    CHECK(slot <= world.count && world.heap[slot].timer == t);
    t->slot = 0;
    if (slot < world.count--)
        sift(slot, world.heap[world.count + 1]);
}

/* ---- time ---- */

bool
world_run_until(bool (*is_done)(void *ctx), void *ctx, uint64_t limit_ms)
{
    uint64_t end_us = world.now_us + limit_ms * 1000;
    bool     has_ended;
    CHECK(!world.is_running);
    world.is_running = true;
    while (!(has_ended = is_done && is_done(ctx)) && world.count > 0 &&
           world.heap[1].at_us <= end_us) {
        struct world_timer *t = world.heap[1].timer;
        world.now_us          = world.heap[1].at_us;
        world_timer_stop(t);
        t->fire(t->ctx);
    }
    if (!has_ended)
        world.now_us = end_us;
    world.is_running = false;
    return has_ended;
}

void
world_run_for(uint64_t ms)
{
    world_run_until(NULL, NULL, ms);
}

uint64_t
world_now_us(void)
{
    return world.now_us;
}

uint64_t
world_now_ms(void)
{
    return world.now_us / 1000;
}

int64_t
world_wall_ms(void)
{
    return WALL_AT_START_MS + (int64_t)(world_now_ms() + world.leapt_ms);
}

void
world_leap(uint64_t ms)
{
    world.leapt_ms += ms;
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++) {
        os_machine(i)->uptime_offset_us += ms * 1000;
        if (os_machine(i)->process)
            process_wake_loop(os_machine(i)->process);
    }
    incident_begin(INCIDENT_LEAP, 0, 0, (int64_t)ms);
}

/* ---- random numbers and the hash ---- */

struct prng *
world_stream(enum world_stream stream)
{
    return &world.stream[stream];
}

uint64_t
world_draw(enum world_stream stream, uint64_t least, uint64_t most)
{
    return least + prng_below(&world.stream[stream], most - least + 1);
}

uint64_t
world_vary(enum world_stream stream, uint64_t smooth, uint64_t least, uint64_t most)
{
    return world.config.is_rough ? world_draw(stream, least, most) : smooth;
}

uint64_t
world_random(uint64_t below)
{
    CHECK(below > 0);
    return prng_below(&world.stream[STREAM_CLIENTS], below);
}

bool
world_chance(uint32_t percent)
{
    return world_random(100) < percent;
}

void
world_hash_add(struct str bytes)
{
    struct prng mixer = {world.hash ^ hash64(bytes)};
    world.hash        = prng_next(&mixer) + world.now_us;
}

uint64_t
world_hash(void)
{
    return world.hash;
}
