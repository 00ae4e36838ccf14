/* Whatever clients create and end again must not pile up in a broker.
 *
 * Each scenario repeats one such cycle in several epochs, and lets retention and timeouts pass
 * after each epoch.  When the first epochs have filled the caches, the brokers' files, their memory
 * and the processor time of a cycle must stay level, except for the tombstones that
 * docs/internals/STORE.md lists.  TRACE=1 shows the figures in lines with the word "epoch". */
#include "sim/whole/scenarios/kit.h"

#include "base/hash.h"
#include "base/map.h"
#include "sim/whole/os/os.h"
#include "tests/long_test.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    BROKERS     = 2,
    CYCLES      = 100, /* in an epoch */
    WARM_EPOCHS = 2,
    EPOCHS      = 5,
    MINUTE_MS   = 60000,
    PAGE_BYTES  = 4096,
};

/* ---- the brokers' memory: whole.mk lets the linker send all allocations here ---- */

void *real_realloc(void *p, size_t bytes) __asm__("__real_realloc");
void *real_calloc(size_t count, size_t bytes) __asm__("__real_calloc");
void  real_free(void *p) __asm__("__real_free");
void *counted_malloc(size_t bytes) __asm__("__wrap_malloc");
void *counted_calloc(size_t count, size_t bytes) __asm__("__wrap_calloc");
void *counted_realloc(void *p, size_t bytes) __asm__("__wrap_realloc");
void  counted_free(void *p) __asm__("__wrap_free");

struct block {
    void  *p;
    size_t bytes;
};

static struct map blocks;
static int64_t    heap_bytes;
static bool is_watching; /* false in the scenarios of other files, and while `blocks` allocates */

static uint64_t
hash_pointer(const void *p)
{
    uintptr_t address = (uintptr_t)p;
    return hash64((struct str){(const uint8_t *)&address, sizeof address});
}

static bool
is_block_at(const void *block, const void *p)
{
    return ((const struct block *)block)->p == p;
}

/* The first thread of a process that allocates is the one with the loop. */
static bool
is_loop_thread(void)
{
    static struct process *process[BROKERS];
    static struct thread  *thread[BROKERS];
    int                    i = 0;
    while (i < BROKERS - 1 && process[i] && process[i] != process_running())
        i++;
    if (!process[i]) {
        process[i] = process_running();
        thread[i]  = thread_running();
    }
    return thread[i] == thread_running();
}

/* The large blocks of the other threads do not count, because they hold the simulated files. */
static void *
add_block(void *p, size_t bytes)
{
    if (!is_watching || !process_running() || (!is_loop_thread() && bytes >= PAGE_BYTES))
        return p;
    struct block *b = real_calloc(1, sizeof *b);
    *b              = (struct block){p, bytes};
    is_watching     = false;
    map_add(&blocks, hash_pointer(p), b);
    is_watching = true;
    heap_bytes += (int64_t)bytes;
    return p;
}

static void
remove_block(void *p)
{
    struct block *b = is_watching ? map_find(&blocks, hash_pointer(p), is_block_at, p) : NULL;
    if (!b)
        return;
    is_watching = false;
    map_remove(&blocks, hash_pointer(p), b);
    is_watching = true;
    heap_bytes -= (int64_t)b->bytes;
    real_free(b);
}

void *
counted_malloc(size_t bytes)
{
    return add_block(real_realloc(NULL, bytes), bytes);
}

void *
counted_calloc(size_t count, size_t bytes)
{
    return add_block(real_calloc(count, bytes), count * bytes);
}

void *
counted_realloc(void *p, size_t bytes)
{
    remove_block(p);
    return add_block(real_realloc(p, bytes), bytes);
}

void
counted_free(void *p)
{
    remove_block(p);
    real_free(p);
}

/* ---- epochs ---- */

struct usage {
    int64_t rows, file_bytes, blocks, heap_bytes;
    int64_t page_bytes; /* file_bytes, and the room that is left in their pages */
};

/* Returns the average of the brokers. */
static struct usage
measure_usage(void)
{
    int64_t rows = 0, pages = 0, used_bytes = 0;
    for (uint32_t i = 0; i < BROKERS; i++) {
        const char *counts = query(i, "SELECT '+ (SELECT count(*) FROM ' || name || ')'"
                                      " FROM sqlite_schema WHERE type = 'table'");
        rows += strtol(query(i, "SELECT 0 %s", counts), NULL, 10);
        pages += strtol(query(i, "SELECT page_count - freelist_count"
                                 " FROM pragma_page_count, pragma_freelist_count"),
                        NULL, 10);
        used_bytes += strtol(query(i, "SELECT sum(pgsize - unused) FROM dbstat"), NULL, 10);
    }
    return (struct usage){rows / BROKERS, used_bytes / BROKERS, (int64_t)blocks.count / BROKERS,
                          heap_bytes / BROKERS, pages * PAGE_BYTES / BROKERS};
}

static void
expect_growth(const char *what, int64_t growth, int64_t per_cycle, int64_t noise)
{
    enum { COUNTED = (EPOCHS - WARM_EPOCHS) * CYCLES };
    if (growth > COUNTED * per_cycle + noise)
        kit_fail("%d cycles have left %lld %s", COUNTED, (long long)growth, what);
}

static void
start_brokers(void)
{
    is_watching = true;
    open_cluster(BROKERS, false);
    machine_set_option(ALL_BROKERS, "retention", "30s");
    machine_set_option(ALL_BROKERS, "topic-retention", "30s");
    machine_set_option(ALL_BROKERS, "tail-bytes", "0");
    start_cluster(BROKERS);
}

static int64_t
read_cpu_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* `tombstone` is what one cycle may leave.  A busy machine may slow down one epoch, so the faster
 * of the last two counts. */
static void
expect_level(void (*cycle)(unsigned number), uint64_t pause_minutes, struct usage tombstone)
{
    struct usage warm = {0}, last = {0};
    int64_t      cpu_us[EPOCHS] = {0};
    for (unsigned epoch = 0; epoch < EPOCHS; epoch++) {
        int64_t began_us = read_cpu_us();
        for (unsigned i = 0; i < CYCLES; i++)
            cycle(epoch * CYCLES + i);
        cpu_us[epoch] = read_cpu_us() - began_us;
        world_run_for(MINUTE_MS / 2);
        for (uint32_t i = 0; i < BROKERS; i++) /* for what ends by the wall clock */
            machine_step_clock(i, INT64_C(8) * 24 * 60 * MINUTE_MS);
        world_run_for(pause_minutes * MINUTE_MS);
        last = measure_usage();
        if (epoch < WARM_EPOCHS)
            warm = last;
        world_trace("epoch: %lld rows in %lld bytes, %lld blocks of %lld bytes, %lld us",
                    (long long)last.rows, (long long)last.file_bytes, (long long)last.blocks,
                    (long long)last.heap_bytes, (long long)cpu_us[epoch]);
    }
    expect_growth("rows", last.rows - warm.rows, tombstone.rows, 20);
    expect_growth("bytes in use", last.file_bytes - warm.file_bytes, tombstone.file_bytes, 8192);
    /* Deletions between the tombstones leave SQLite's pages partly empty. */
    expect_growth("bytes of pages", last.page_bytes - warm.page_bytes, tombstone.file_bytes * 3 / 2,
                  16384);
    expect_growth("blocks of memory", last.blocks - warm.blocks, tombstone.blocks, 50);
    expect_growth("bytes of memory", last.heap_bytes - warm.heap_bytes, tombstone.heap_bytes,
                  16384);
    expect_that(cpu_us[EPOCHS - 1] < 3 * cpu_us[0] || cpu_us[EPOCHS - 2] < 3 * cpu_us[0]);
}

static const struct usage nothing;

static void
call(int status, uint32_t broker, const char *request, const char *body)
{
    hang_up(expect_http(status, broker, request, body));
}

/* ---- topics and messages ---- */

static void
use_topics(unsigned n)
{
    call(201, A, text_of("POST /topics/reply/%u", n), "x");
    call(201, B, text_of("POST /topics/brief/%u\nHearsay-Expire: 1s", n), "x");
    call(201, A, text_of("POST /topics/once\nIdempotency-Key: %u", n), "x");
    call(201, A, text_of("POST /topics/later/%u\nHearsay-Delay: 1s", n), "x");
    call(204, A, text_of("GET /topics/reply/%u/%%23?wait=0", n), "");
}

SCENARIO(topics_keys_delays_and_polls_leave_nothing)
{
    start_brokers();
    expect_level(use_topics, 2, nothing);
}

static void
clear_topic(unsigned n)
{
    call(201, A, text_of("POST /topics/lamp/%u\nHearsay-Retain: 1", n), "on");
    call(201, A, text_of("POST /topics/lamp/%u\nHearsay-Retain: 1", n), "");
}

SCENARIO(a_cleared_topic_leaves_only_its_tombstone)
{
    start_brokers();
    expect_level(clear_topic, 1, (struct usage){3, 260, 1, 130, 0});
    expect_that(!strstr(body_of(expect_http(200, B, "GET /topics", "")), "lamp"));
}

/* ---- MQTT ---- */

static void
use_session(unsigned n)
{
    struct actor *a = connects(A, "client=c%u expiry=5 will_topic=gone/%u will_payload=x", n, n);
    subscribes(a, "filter=set/%u/# qos=2", n);
    publishes(a, "topic=state qos=1 payload=x"); /* QoS 2 would fill a cache of 65,536 */
    world_run_for(20);
    if (n % 2 == 0)
        reconnects(a, B, "present=1");
    if (n % 4 < 2)
        disconnects(a);
    else
        resets(a);
    if (n % 5 == 0)
        disconnects(connects(A, "client=c%u clean=1", n));
}

LONG_TEST(sessions_and_wills_leave_nothing);
SCENARIO(sessions_and_wills_leave_nothing)
{
    start_brokers();
    expect_level(use_session, 3, nothing);
}

static struct actor *gateway;

static void
use_filters(unsigned n)
{
    subscribes(gateway, "filter=d/%u/+ filter=$share/s%u/job/%u qos=1", n, n, n);
    world_run_for(20);
    call(201, B, text_of("POST /topics/job/%u", n), "x");
    accepts(gateway, "payload=x");
    sends(gateway, "UNSUBSCRIBE filter=d/%u/+ filter=$share/s%u/job/%u", n, n, n);
    receives(gateway, "UNSUBACK");
}

LONG_TEST(filters_and_shares_leave_nothing);
SCENARIO(filters_and_shares_leave_nothing)
{
    start_brokers();
    gateway = connects(A, "client=gateway expiry=3600");
    expect_level(use_filters, 3, nothing);
}

/* ---- work groups and users ---- */

static void
use_group(unsigned n)
{
    call(200, A, text_of("POST /groups/g%u?topic=job&attempts=1", n), "");
    call(201, A, "POST /topics/job", "x");
    struct request *take = expect_http(200, A, text_of("POST /groups/g%u/take?wait=9", n), "");
    call(200, A,
         text_of("POST /groups/g%u/%s?id=%s", n, n % 2 == 0 ? "done" : "fail",
                 member_of(take, "messages.0.id")),
         "");
    hang_up(take);
    call(200, A, text_of("DELETE /groups/g%u", n), "");
}

/* For an hour, a broker also remembers to clean up after the other one. */
LONG_TEST(a_group_leaves_only_its_tombstone);
SCENARIO(a_group_leaves_only_its_tombstone)
{
    start_brokers();
    expect_level(use_group, 12, (struct usage){1, 150, 2, 160, 0});
}

static void
use_user(unsigned n)
{
    call(200, A, text_of("POST /users/u%u", n), new_user(text_of("%032u", n), ""));
    call(200, A, text_of("DELETE /users/u%u", n), "");
}

SCENARIO(a_user_leaves_only_its_tombstone)
{
    static const char secret[] = "the-long-secret-of-the-administrator";
    start_brokers();
    call(200, A, "POST /users/admin", new_user(secret, "\"role\":\"admin\""));
    log_in(secret);
    expect_level(use_user, 1, (struct usage){1, 100, 0, 0, 0});
}

SCENARIOS_MAIN
