/* If these fail, the simulator of whole brokers does not repeat a run, or its faults do not do to a
 * real broker what their names say. */
#include "sim/whole/verdict.h"

#include "base/buf.h"
#include "sim/whole/world_test.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>

struct request {
    struct buf    answer;
    bool          is_over;
    enum line_end why;
};

static void
on_bytes(void *ctx, struct str bytes)
{
    buf_sayf(&((struct request *)ctx)->answer, "%.*s", STR_ARG(bytes));
}

static void
on_closed(void *ctx, enum line_end why)
{
    ((struct request *)ctx)->is_over = true;
    ((struct request *)ctx)->why     = why;
}

static bool
is_over(void *ctx)
{
    return ((struct request *)ctx)->is_over;
}

static void
begin_request(struct request *r, uint32_t broker, const char *method_and_path, const char *body)
{
    static const struct line_events events = {.bytes = on_bytes, .closed = on_closed};
    char                            text[256];
    *r = (struct request){0};
    buf_init(&r->answer, 0);
    snprintf(text, sizeof text,
             "%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
             method_and_path, machine_name(broker), strlen(body), body);
    line_send(line_open(broker, broker, &events, r), str_of(text));
}

static bool
succeeds(struct request *r)
{
    world_run_until(is_over, r, 5000); /* a machine without power does not even close */
    world_trace("answer: %.*s", STR_ARG(buf_str(&r->answer)));
    return str_starts(buf_str(&r->answer), STR("HTTP/1.1 20"));
}

static bool
publish(uint32_t broker, const char *body)
{
    struct request r;
    begin_request(&r, broker, "POST /topics/t", body);
    return succeeds(&r);
}

static int
count_stored(uint32_t broker, const char *body)
{
    sqlite3      *db    = disk_open_database(broker);
    sqlite3_stmt *query = NULL;
    EXPECT(db &&
           sqlite3_prepare_v2(db, "SELECT count(*) FROM messages WHERE CAST(body AS TEXT) = ?1", -1,
                              &query, NULL) == SQLITE_OK);
    sqlite3_bind_text(query, 1, body, -1, SQLITE_STATIC);
    EXPECT(sqlite3_step(query) == SQLITE_ROW);
    int count = sqlite3_column_int(query, 0);
    sqlite3_finalize(query);
    return count;
}

static void
open_cluster(struct world_config config)
{
    world_open(&config);
    for (uint32_t i = 0; i < config.brokers; i++)
        machine_start(i);
    world_run_for(5000);
}

static void
restart(uint32_t broker)
{
    machine_start(broker);
    world_run_for(4500); /* past its election, which takes a commit */
}

/* ---- the scripts ---- */

static void
run_troubled_cluster(void *seed)
{
    open_cluster((struct world_config){*(uint64_t *)seed, 3, .has_cluster_key = true, true});
    EXPECT(publish(0, "one"));
    net_isolate(1u << 2);
    machine_kill(0);
    EXPECT(publish(1, "two"));
    machine_cut_power(1);
    restart(0);
    restart(1);
    world_run_for(20000);
    EXPECT(count_stored(0, "two") == 1 && count_stored(2, "two") == 0);
    net_heal_all();
    machine_stop(0);
    world_run_for(10000);
    EXPECT(machine_state(0) == MACHINE_DOWN);
    EXPECT(count_stored(2, "one") == 1 && count_stored(2, "two") == 1);
}

static void
kill_around_a_sync(void)
{
    open_cluster((struct world_config){.brokers = 1});
    EXPECT(publish(0, "acknowledged"));
    machine_kill_at(0, KILL_BEFORE_SYNC, 1, true);
    EXPECT(!publish(0, "unsynced"));
    restart(0);
    machine_kill_at(0, KILL_BEFORE_SYNC, 1, false);
    EXPECT(!publish(0, "in the page cache"));
    restart(0);
    machine_kill_at(0, KILL_AFTER_SYNC, 1, true);
    EXPECT(!publish(0, "synced"));
    restart(0);
    EXPECT(count_stored(0, "acknowledged") == 1 && count_stored(0, "unsynced") == 0);
    EXPECT(count_stored(0, "in the page cache") == 1 && count_stored(0, "synced") == 1);
    EXPECT(incident_count() == 3 && incident_at(1)->kind == INCIDENT_KILL);
    EXPECT(incident_at(1)->ended_ms < incident_at(2)->began_ms);
}

static void
pause_and_resume(void)
{
    struct request r;
    open_cluster((struct world_config){.brokers = 1});
    machine_pause(0);
    begin_request(&r, 0, "POST /topics/t", "waits");
    EXPECT(!world_run_until(is_over, &r, 5000) && count_stored(0, "waits") == 0);
    machine_resume(0);
    EXPECT(succeeds(&r));
    machine_kill(0);
    begin_request(&r, 0, "GET /ready", "");
    EXPECT(!succeeds(&r) && r.why == LINE_REFUSED);
}

static void
trouble_a_disk(void)
{
    open_cluster((struct world_config){.brokers = 1});
    EXPECT(publish(0, "old"));
    disk_back_up(0);
    disk_set_full(0, true);
    world_run_for(2000);
    EXPECT(!publish(0, "refused"));
    disk_set_full(0, false);
    world_run_for(2000);
    EXPECT(publish(0, "new"));
    machine_stop(0);
    world_run_for(2000);
    disk_flip_bit(0);
    EXPECT(incident_at(incident_count() - 1)->kind == INCIDENT_FLIPPED_BIT);
    disk_restore(0, 0);
    restart(0);
    EXPECT(count_stored(0, "old") == 1 && count_stored(0, "new") == 0);
    machine_kill(0);
    disk_erase(0);
    restart(0);
    EXPECT(count_stored(0, "old") == 0);
}

static void
move_a_broker(void)
{
    open_cluster((struct world_config){.brokers = 2});
    machine_kill(1);
    machine_move(1);
    EXPECT(publish(0, "meanwhile"));
    restart(1);
    EXPECT(count_stored(1, "meanwhile") == 1 && publish(1, "from the new address"));
}

static void
fail_a_check(void *ctx)
{
    world_open(&(struct world_config){.brokers = 1});
    CHECK(ctx);
}

/* ---- the tests ---- */

static uint64_t
hash_of_run(uint64_t seed)
{
    struct verdict *v = verdict_new();
    int             status;
    assert_true(waitpid(verdict_start(v, run_troubled_cluster, &seed), &status, 0) > 0);
    assert_true(verdict_finish(v, status));
    uint64_t hash = v->hash;
    verdict_free(v);
    return hash;
}

static void
one_seed_repeats_one_run(void **state)
{
    uint64_t first = hash_of_run(1);
    (void)state;
    assert_int_not_equal(hash_of_run(2), first);
    assert_int_equal(hash_of_run(1), first);
}

static void
a_crash_fails_the_run(void **state)
{
    struct verdict *v = verdict_new();
    int             status;
    (void)state;
    assert_true(waitpid(verdict_start(v, fail_a_check, NULL), &status, 0) > 0);
    assert_int_equal(v->rule_count, 1);
    assert_string_equal(v->violated[0].rule, "crash");
    verdict_free(v);
}

static void
spin_for_5_s(void *ctx)
{
    (void)ctx;
    while (clock() < 5 * CLOCKS_PER_SEC)
        continue;
}

static void
the_limit_for_a_hang_follows_that_of_the_test(void **state)
{
    struct verdict *v = verdict_new();
    int             status;
    (void)state;
    assert_int_equal(setenv("TEST_SECONDS", "3", 1), 0);
    assert_true(waitpid(verdict_start(v, spin_for_5_s, NULL), &status, 0) > 0);
    assert_int_equal(unsetenv("TEST_SECONDS"), 0);
    assert_int_equal(v->rule_count, 1);
    assert_string_equal(v->violated[0].rule, "hang");
    verdict_free(v);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_seed_repeats_one_run),
        cmocka_unit_test(a_crash_fails_the_run),
        cmocka_unit_test(the_limit_for_a_hang_follows_that_of_the_test),
        SCRIPT(kill_around_a_sync),
        SCRIPT(pause_and_resume),
        SCRIPT(trouble_a_disk),
        SCRIPT(move_a_broker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
