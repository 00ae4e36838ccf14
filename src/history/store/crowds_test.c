/* Very many samples have one time.  The last point wins, and the work grows with their number.
 * bench/history/readings measures the time at a broker. */
#include "tests/readings_kit.h"

#include "history/decode/influx_topic.h"

#define TOPIC "$influx/home/autogen/meter"
#define CROWD_MS (START_MS - DAY_MS)
#define HOURS_OF(field, what)                                                                      \
    "SELECT total(" what ") FROM statistics WHERE seconds = 3600 AND field = '" field "'"

enum { CROWD = 40000 };

static void
write_point(struct site *f, uint64_t seq, int64_t ns, const char *field)
{
    char headers[64], body[64];
    snprintf(headers, sizeof headers, INFLUX_TIME_HEADER "%lld\n", (long long)ns);
    snprintf(body, sizeof body, "{\"%s\":%llu}", field, (unsigned long long)seq);
    statistics_count(f->st, &(struct entry){.mark    = {1, seq},
                                            .lamport = seq,
                                            .wall    = {START_MS},
                                            .topic   = STR(TOPIC),
                                            .headers = str_of(headers),
                                            .body    = str_of(body)});
    assert_int_equal(vector_raise(&f->st->cursor, (struct mark){1, seq}), ERR_OK);
}

/* Only the first point has the field "early". */
static void
write_crowd(struct site *f, uint64_t count, uint64_t time_count)
{
    for (uint64_t seq = 1; seq <= count; seq++)
        write_point(f, seq, (CROWD_MS + (int64_t)(seq % time_count)) * MS_NS,
                    seq == 1 ? "early" : "v");
}

/* Broken if each window has a winner of its own, also after a restart or at a peer, or if a
 * deletion of the winner does not bring back the point before it. */
static void
the_last_point_of_a_crowd_wins(void **state)
{
    struct site f[2];
    (void)state;
    site_open(&f[0], 400);
    site_open(&f[1], 400);
    write_crowd(f, CROWD, 1);
    site_commit(f);
    site_restart(f);
    write_point(f, CROWD + 1, CROWD_MS * MS_NS, "v");
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(site_query(&f[i], HOURS_OF("v", "sum")), CROWD + 1);
        assert_int_equal(site_query(&f[i], HOURS_OF("early", "sum")), 1);
        site_delete(&f[i], &(struct deletion){1, f->now.wall, DELETION_ANY_TIME, STR(""),
                                              &(struct mark){1, CROWD + 1}, .mark_count = 1});
        site_wait(&f[i], 0);
        assert_int_equal(site_query(&f[i], HOURS_OF("v", "sum")), CROWD);
        site_close(&f[i]);
    }
}

/* Broken if an imported point hides only the messages of the last window, or other fields. */
static void
a_point_hides_a_crowd_of_messages(void **state)
{
    struct site    f;
    struct reading r[] = {{STR("v"), .number = 7}, {STR("w"), .number = 1}};
    struct sample  s   = {CROWD_MS, .message_ms = CROWD_MS, .reading = r};
    (void)state;
    site_open(&f, 400);
    for (s.lamport = 1; s.lamport <= CROWD + 1; s.lamport++) {
        s.id       = (struct mark){1, s.lamport};
        s.is_point = s.lamport > CROWD;
        s.count    = s.is_point ? 1 : 2;
        site_count(&f, "t", &s);
    }
    assert_int_equal(site_query(&f, HOURS_OF("v", "sum")), 7);
    assert_int_equal(site_query(&f, HOURS_OF("w", "sum")), CROWD);
    site_close(&f);
}

/* Returns how many blocks two sites read to count a crowd, to pass it on, and to derive its rows.
 */
static int
count_block_reads(uint64_t count, uint64_t time_count)
{
    struct site f[2];
    int         read_count = 0;
    site_open(&f[0], 400);
    site_open(&f[1], 400);
    write_crowd(f, count, time_count);
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(site_query(&f[i], HOURS_OF("v", "count")), time_count);
        read_count += sqlite3_stmt_status(f[i].st->sql[BLOCK_GET], SQLITE_STMTSTATUS_RUN, false);
        site_close(&f[i]);
    }
    return read_count;
}

/* Broken if each window, fragment or page decodes the whole crowd, which gives a factor of 16. */
static void
the_work_grows_with_the_crowd(void **state)
{
    (void)state;
    for (uint64_t time_count = 1; time_count <= 2; time_count++) {
        const int few = count_block_reads(2 * CROWD, time_count);
        assert_in_range(count_block_reads(8 * CROWD, time_count), few, 6 * few);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_point_of_a_crowd_wins),
        cmocka_unit_test(a_point_hides_a_crowd_of_messages),
        cmocka_unit_test(the_work_grows_with_the_crowd),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
