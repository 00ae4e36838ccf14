/* The ages of messages while the wall clock is set, and their saved state.  Each test runs on both
 * stores. */
#include "store/retention/ages.h"

#include "base/prng.h"
#include "tests/store_kit.h"

#define NOW INT64_C(1797000000000)
#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

/* A machine: how long it runs, and by how much its clock is wrong. */
struct machine {
    struct disk d;
    int64_t     runs_ms, wrong_ms;
    bool        is_unsynced;
    uint64_t    gone;
};

static struct wall
time_of(struct machine *m)
{
    if (m->d.in_memory)
        store_mem_scale(m->d.m, HOUR + 1, RETIRED_MAX);
    struct clocks c = {.wall      = {NOW + m->runs_ms + m->wrong_ms},
                       .boot_ms   = (uint64_t)(DAY + m->runs_ms),
                       .is_synced = !m->is_unsynced};
    return m->d.in_memory ? store_mem_time(m->d.m, &c) : store_time(m->d.s, &c);
}

static void
put(struct machine *m, struct writer *w, uint64_t age_ms)
{
    struct batch *b = kit_batch(w, 1, "t");
    b->age_ms       = age_ms;
    disk_put(&m->d, b, time_of(m).ms);
}

/* How many lsns are gone when retention has done what there is to do. */
static uint64_t
gone(struct machine *m, int64_t keeps_ms)
{
    const struct retention policy = {.age_ms = (uint64_t)keeps_ms};
    for (bool more = true; more;) {
        struct retained *r = disk_retain(&m->d, &policy, time_of(m).ms);
        more               = r && r->more;
        m->gone            = r ? r->lsn_first - 1 : m->gone;
        retained_drop(r);
    }
    return m->gone;
}

/* The process ends, and another begins after `ms`. */
static void
restart(struct machine *m, int64_t off_ms)
{
    disk_stop(&m->d);
    m->runs_ms += off_ms;
    disk_start(&m->d);
    time_of(m);
}

/* Without it a board that gets the right time loses what it took before. */
static void
a_clock_that_is_set_makes_nothing_older(void **state)
{
    static const int64_t wrong[] = {-70 * DAY, -365 * DAY, 70 * DAY, 365 * DAY, -2000, 2000};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct machine m = {.wrong_ms = wrong[i]};
        struct writer  a = kit_writer(5);
        disk_open(&m.d, *state != NULL);
        put(&m, &a, 0);
        m.runs_ms += MINUTE;
        put(&m, &a, 0);
        m.wrong_ms = 0;
        assert_int_equal(gone(&m, 30 * DAY), 0);
        m.runs_ms += MINUTE;
        put(&m, &a, 0);
        if (i % 2)
            restart(&m, 0);
        m.wrong_ms = wrong[i]; /* and back again */
        assert_int_equal(gone(&m, 30 * DAY), 0);
        m.runs_ms += 30 * DAY - 2 * MINUTE;
        assert_int_equal(gone(&m, 30 * DAY), 0);
        m.runs_ms += 1;
        assert_int_equal(gone(&m, 30 * DAY), 1);
        m.wrong_ms = 0;
        m.runs_ms += MINUTE;
        assert_int_equal(gone(&m, 30 * DAY), 2);
        m.runs_ms += MINUTE;
        assert_int_equal(gone(&m, 30 * DAY), 3);
        disk_close(&m.d);
    }
}

/* Broken when a broker that stored messages while its clock was ahead, and restarts before it
 * stores another one, takes the same step of the clock off their ages again, at each start. */
static void
a_clock_that_was_set_counts_once(void **state)
{
    for (int while_off = 0; while_off < 2; while_off++) {
        struct machine m = {.wrong_ms = 365 * DAY};
        struct writer  a = kit_writer(5);
        disk_open(&m.d, *state != NULL);
        put(&m, &a, 0);
        m.wrong_ms = 0;
        if (!while_off)
            assert_int_equal(gone(&m, 30 * DAY), 0);
        for (int i = 0; i < 3; i++) {
            restart(&m, 0);
            assert_int_equal(gone(&m, 30 * DAY), 0);
        }
        m.runs_ms += 30 * DAY + 1;
        assert_int_equal(gone(&m, 30 * DAY), 1);
        disk_close(&m.d);
    }
}

/* Without it a broker that was off deletes by a clock that nobody vouches for, or keeps for ever
 * what was old already. */
static void
time_that_the_broker_was_off_counts_after_an_hour(void **state)
{
    for (int what = 0; what < 5; what++) {
        struct machine m = {.is_unsynced = what == 1};
        struct writer  a = kit_writer(5);
        disk_open(&m.d, *state != NULL);
        put(&m, &a, 0);
        m.is_unsynced = what == 2;
        restart(&m, 40 * DAY);
        put(&m, &a, 0);
        m.wrong_ms = what == 3 ? HOUR : 0; /* it was set since the start */
        assert_int_equal(gone(&m, 30 * DAY), 0);
        m.runs_ms += HOUR - 1;
        assert_int_equal(gone(&m, 30 * DAY), 0);
        if (what == 4) /* too early, and that start knows of no hour */
            restart(&m, 0);
        m.runs_ms += 1;
        assert_int_equal(gone(&m, 30 * DAY), what == 0);
        m.runs_ms += 29 * DAY;
        assert_int_equal(gone(&m, 30 * DAY), what == 0);
        m.runs_ms += DAY;
        assert_int_equal(gone(&m, 30 * DAY), 2);
        disk_close(&m.d);
    }
}

/* Without it a joiner keeps all of the log for as long again. */
static void
what_was_pulled_has_the_age_that_it_came_with(void **state)
{
    struct machine m = {0};
    struct writer  a = kit_writer(5);
    disk_open(&m.d, *state != NULL);
    for (int i = 0; i < 1000; i++) /* 29 days, and younger by 40 minutes each */
        put(&m, &a, (uint64_t)(29 * DAY - i * 40 * MINUTE));
    put(&m, &a, 0);
    assert_int_equal(gone(&m, 30 * DAY), 0);
    uint64_t before = 0;
    for (int day = 1; day <= 28; day++) {
        m.runs_ms += DAY;
        m.wrong_ms   = day % 3 * 70 * DAY;
        uint64_t now = gone(&m, 30 * DAY), all = (uint64_t)(day - 1) * 36;
        assert_true(now <= all + 1 && now + 36 * 2 + 1 >= all);
        assert_true(now >= before);
        before = now;
        if (day % 7 == 0 && !m.d.in_memory) /* which dies, and has not noted all */
            restart(&m, 0);
    }
    m.runs_ms += 2 * DAY + 1;
    assert_int_equal(gone(&m, 30 * DAY), 1001);
    disk_close(&m.d);
}

/* ---- ages alone ---- */

static struct wall
told(struct ages *a, int64_t runs_ms, int64_t wall_ms, uint64_t lsn)
{
    struct clocks c = {.wall = {wall_ms}, .boot_ms = (uint64_t)runs_ms, .is_synced = true};
    return ages_now(a, &c, lsn, (struct wall){wall_ms});
}

/* Without it a clock that is set each minute fills memory, or makes something older. */
static void
spans_have_a_limit_and_err_on_the_young_side(void **state)
{
    static struct ages a, b;
    static char        text[AGES_TEXT_BYTES];
    struct prng        random = {7};
    static int64_t     row[2000], at[2000];
    int64_t            wrong = 0;
    (void)state;
    for (int i = 1; i < 2000; i++) {
        wrong += (int64_t)prng_below(&random, 200 * (uint64_t)DAY) - 100 * DAY;
        at[i]  = i * MINUTE;
        row[i] = told(&a, at[i], NOW + at[i] + wrong, (uint64_t)i - 1).ms;
        if (i % 3 == 0)
            ages_add_pulled(&a, (uint64_t)i, (uint64_t)i, prng_below(&random, (uint64_t)DAY));
        assert_true(a.clock.count <= AGE_SPANS_MAX && a.pulled.count <= AGE_SPANS_MAX);
        assert_true(ages_checkpoint(&a, a.now, (uint64_t)i));
    }
    size_t n = ages_text(&a, text);
    assert_int_equal(ages_read(&b, (struct str){(const uint8_t *)text, n}), ERR_OK);
    for (int i = 1; i < 2000; i++) {
        struct wall was = {row[i]};
        int64_t     age = a.now.ms - ages_adjusted(&a, (uint64_t)i, was).ms;
        assert_true(age <= at[1999] - at[i]);
        assert_int_equal(ages_arrival(&a, (uint64_t)i, was).ms,
                         ages_arrival(&b, (uint64_t)i, was).ms);
    }
    ages_forget(&a, 1500);
    ages_cut(&a, 1600);
    for (uint64_t i = 1500; i <= 1600; i++)
        assert_int_equal(ages_adjusted(&a, i, (struct wall){0}).ms,
                         ages_adjusted(&b, i, (struct wall){0}).ms);
    assert_int_equal(ages_adjusted(&a, 1601, (struct wall){0}).ms, 0);
    ages_cut(&a, 0);
    assert_int_equal(a.clock.count + a.pulled.count, 0);
}

/* Without it a flipped bit in meta ends the broker. */
static void
what_is_no_text_of_ages_is_refused(void **state)
{
    static const char *const bad[] = {"",
                                      "x",
                                      "1 2",
                                      "1 2 0 ",
                                      "1 2 0 5",
                                      "1 2 0 5:",
                                      "1 2 0 5:1x",
                                      "1 2 0 5:1 5:2",
                                      "1 2 0 5:1 4:2",
                                      "1 2 0 0:7",
                                      "1 2 0 5:9223372036854775807",
                                      "1 2 0 5:1 ",
                                      "1 2 0\n"};
    struct ages              a;
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(ages_read(&a, str_of(bad[i])), ERR_CORRUPT);
        assert_int_equal(a.checkpoint_lsn + a.clock.count, 0);
    }
    assert_int_equal(ages_read(&a, STR("1 2 1 5:1 7:-3 2-9")), ERR_OK);
    assert_int_equal(ages_arrival(&a, 2, (struct wall){100}).ms, 100 + 1 - 9);
    assert_int_equal(ages_arrival(&a, 6, (struct wall){100}).ms, 100 - 3);
    assert_int_equal(ages_arrival(&a, 8, (struct wall){100}).ms, 100);
}

/* ---- what is said ---- */

/* Broken when a broker that was off for long takes what others retired meanwhile for news, or when
 * one whose clock nobody vouched for passes over what a client lacks. */
static void
what_was_quiet_while_the_broker_was_off(void **state)
{
    struct machine m;
    (void)state;
    for (int is_unsynced = 0; is_unsynced < 2; is_unsynced++) {
        struct writer w = kit_writer(5);
        m               = (struct machine){.is_unsynced = is_unsynced};
        disk_open(&m.d, *state != NULL);
        put(&m, &w, 0);
        restart(&m, 70 * DAY);
        assert_int_equal(m.d.found->stream_count, 1);
        int64_t quiet = NOW + m.runs_ms - m.d.found->stream[0].came.ms;
        assert_true(is_unsynced ? quiet < 0 : quiet == 70 * DAY);
        disk_close(&m.d);
    }
}

struct lines {
    int  warnings;
    char last[1024];
};

static void
hear(void *ctx, enum trace_level level, const char *line)
{
    struct lines *l = ctx;
    if (level != TRACE_WARN)
        return;
    l->warnings++;
    snprintf(l->last, sizeof l->last, "%s", line);
}

/* Without it nobody learns why times are wrong, or the log is full of it. */
static void
a_jump_is_told_once(void **state)
{
    static struct ages a, b;
    struct lines       l = {0};
    (void)state;
    trace_set_sink(hear, &l);
    told(&a, 1000, NOW, 0);
    told(&a, 2000, NOW + 1999, 1); /* NTP moves it a little */
    told(&a, 3000, NOW + 8000, 1);
    assert_int_equal(l.warnings, 0);
    told(&a, 4000, NOW + 400 * DAY, 1);
    for (int i = 5; i < 20; i++)
        told(&a, i * 1000, NOW + 400 * DAY + (i - 4) * 1000, 1);
    assert_int_equal(l.warnings, 1);
    assert_non_null(strstr(l.last, "from 2026-12-11T"));
    assert_non_null(strstr(l.last, "to 2028-01-15T"));
    told(&a, 20000, NOW + 19000, 1); /* right again */
    assert_int_equal(l.warnings, 1);
    told(&a, 21000, NOW + 70 * DAY, 1);
    assert_int_equal(l.warnings, 2);
    b.checkpoint_lsn = 3; /* a start with a clock that is behind the log */
    b.checkpoint.ms  = NOW;
    struct clocks c  = {.wall = {NOW - 70 * DAY}};
    ages_now(&b, &c, 3, (struct wall){NOW});
    assert_int_equal(l.warnings, 3);
    assert_non_null(strstr(l.last, "2026-10-02T"));
    kit_quiet();
}

#define ON_BOTH(f)                                                                                 \
    {#f " (sqlite)", f, NULL, NULL, NULL},                                                         \
    {                                                                                              \
#f " (memory)", f, NULL, NULL, (void *)(uintptr_t) "memory"                                \
    }

int
main(void)
{
    const struct CMUnitTest test[] = {
        ON_BOTH(a_clock_that_is_set_makes_nothing_older),
        ON_BOTH(a_clock_that_was_set_counts_once),
        ON_BOTH(time_that_the_broker_was_off_counts_after_an_hour),
        ON_BOTH(what_was_quiet_while_the_broker_was_off),
        ON_BOTH(what_was_pulled_has_the_age_that_it_came_with),
        cmocka_unit_test(spans_have_a_limit_and_err_on_the_young_side),
        cmocka_unit_test(what_is_no_text_of_ages_is_refused),
        cmocka_unit_test(a_jump_is_told_once),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("ages", test, NULL, NULL);
}
