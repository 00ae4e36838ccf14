/* Queries over the messages of tests/influx_kit.h.  test_influxql_alike.py compares
 * thousands of others with InfluxDB. */
#include "tests/influx_kit.h"
#include "tests/long_test.h"
#include "tests/unit.h"

/* Expects that the answer contains the text, in which a ' stands for a ".  With an empty pool,
 * the portions are as small as they can be, which must not change the answer. */
static void
expect_answer(int64_t epoch_ns, struct str query, const char *expected)
{
    struct buf            answer = {0}, in_portions = {0};
    struct influx_request request = {query, STR("{\"t\":\"b c\",\"n\":2,\"bad\":[]}"), STR("mine"),
                                     epoch_ns, .databases = STR("mine\0")};
    influx_kit_ask(request, &answer);
    request.room = &(struct query_room){&(struct query_pool){0}, .pool_bytes = 384 << 20};
    influx_kit_ask(request, &in_portions);
    if (!str_eq(buf_str(&answer), buf_str(&in_portions)))
        fail_msg("%.*s\ngives %.*s in portions", STR_ARG(query), STR_ARG(buf_str(&in_portions)));
    buf_fini(&in_portions);
    for (size_t i = 0; i < answer.n; i++)
        answer.p[i] = answer.p[i] == '"' ? '\'' : answer.p[i];
    if (!str_holds(buf_str(&answer), str_of(expected)))
        fail_msg("%.*s\ngives %.*s\nand not %s", STR_ARG(str_cut(query, 0, 200)),
                 STR_ARG(str_cut(buf_str(&answer), 0, 999)), expected);
    buf_fini(&answer);
}

static void
expect(const char *query, const char *expected)
{
    expect_answer(1000000, str_of(query), expected);
}

static void
expect_repeated(const char *before, const char *item, int count, const char *expected)
{
    struct buf query = {0};
    buf_sayf(&query, "%s", before);
    for (int i = 0; i < count; i++)
        buf_sayf(&query, "%s", item);
    expect_answer(1, buf_str(&query), expected);
    buf_fini(&query);
}

/* Broken if two messages of the same millisecond become one row, or change their order. */
static void
single_readings(void **state)
{
    (void)state;
    expect("SELECT x FROM a", "{'results':[{'statement_id':0,'series':[{'name':'a','columns':['"
                              "time','x'],'values':[[1000,1],[2000,4],[2000,5],[5000,2]]}]}]}\n");
    expect("SELECT * FROM mqtt_consumer LIMIT 2",
           "['time','on','topic','value','x','y_z_0'],'values':[[1000,null,'a',null,1,10],[1500,"
           "null,'b c',0.5,null,null]]");
    expect("SELECT x FROM /./ ORDER BY time DESC LIMIT 1 OFFSET 1",
           "'mqtt_consumer','columns':['time','x'],'values':[[2000,-2]]");
    expect("SELECT x / 3, -x % 2, x / 0, h::tag FROM a WHERE time = 1s",
           "['time','x','x_1','x_2','h'],'values':[[1000,0.33333333333333331,-1,0,null]]");
    expect("SELECT x FROM a WHERE \"on\" = 'ON' OR x * 2 <= $n", "[[1000,1],[2000,4]]");
    expect("SELECT value FROM mqtt_consumer WHERE $t = topic -- comment", "[[1500,0.5]]");
    expect("SELECT derivative(x, 2s), cumulative_sum(x) FROM /^a$/ /* comment */",
           "[[1000,null,1],[2000,6,5],[2000,null,10],[5000,-1.3333333333333333,12]]");
}

static void
aggregates(void **state)
{
    (void)state;
    expect("SELECT mean(x), min(x), max(x), sum(x), count(x), last(x), spread(x) FROM a",
           "[[0,3,1,5,12,4,2,4]]");
    expect("SELECT last(x) FROM a", "[[5000,2]]");
    expect("SELECT last(x) FROM a WHERE time < now() - 1s500ms * 2", "[[2000,5]]");
    expect(
        "SELECT sum(*) AS s FROM mqtt_consumer WHERE topic !~ /a/ GROUP BY *, h SLIMIT 1 SOFFSET 1",
        "'tags':{'h':'','topic':'z'},'columns':['time','s_value','s_x'],'values':[[0,null,-2]]");
    expect("SELECT max(x), count(x) FROM a WHERE time >= 0 GROUP BY time(1s) LIMIT 2",
           "[[0,null,0],[1000,1,1]]");
    expect("SELECT max(x) FROM a GROUP BY time(1s) fill(linear)",
           "[[1000,1],[2000,5],[3000,4],[4000,3],[5000,2],[6000,null]]");
    expect("SELECT max(x) FROM a GROUP BY time(2s, 1s) fill(previous) ORDER BY time DESC",
           "[[5000,2],[3000,2],[1000,5]]");
    expect("SELECT moving_average(sum(x), 2), non_negative_difference(count(x)) FROM a GROUP BY "
           "time(1s) fill(none)",
           "[[2000,5,1],[5000,5.5,null]]");
    expect_answer(0, STR("SELECT sum(x) FROM a WHERE time > '1970-01-01 05:30:01' tz('+05:30')"),
                  "[['1970-01-01T05:30:01.000000001+05:30',11]]");
    expect_answer(0, STR("SELECT value AS v, time AS t FROM \"b c\""),
                  "['t','v'],'values':[['1970-01-01T00:00:01.5Z',0.5]]");
}

static void
lists(void **state)
{
    (void)state;
    expect("SHOW MEASUREMENTS", "[['a'],['b c'],['mqtt_consumer'],['z']]");
    expect("SHOW MEASUREMENTS WITH MEASUREMENT =~ /[a-m]/ LIMIT 1 OFFSET 1", "'values':[['b c']]");
    expect("SHOW FIELD KEYS FROM db.rp.z, mqtt_consumer LIMIT 2",
           "[['on','float'],['value','float']]},{'name':'z'");
    expect("SHOW TAG KEYS ON db FROM a", "'columns':['tagKey'],'values':[['topic']]");
    expect("SHOW TAG VALUES FROM mqtt_consumer WITH KEY IN (h, topic) WHERE topic <> 'a'",
           "[['topic','b c'],['topic','z']]");
    expect("SHOW TAG VALUES WITH KEY !~ /t/", "{'results':[{'statement_id':0}]}");
    expect("SHOW SERIES WHERE topic = 'b c'",
           "[['b\\\\ c,topic=b\\\\ c'],['mqtt_consumer,topic=b\\\\ c']]");
    expect(";SHOW DATABASES;;SHOW RETENTION POLICIES;",
           "[['d'],['hearsay'],['mine'],['telegraf']]}]},{'statement_id':1,'series':[{'columns':['"
           "name'");
}

/* Broken if a written series loses its tags or its types. */
static void
written_series(void **state)
{
    (void)state;
    expect("SELECT * FROM d..air WHERE room = 'a'",
           "['time','n','ok','room','s','x'],'values':[[1000,-3,null,'a','on',1.5],[4000,8,true,'a'"
           ",null,4.5]]");
    expect("SELECT n - 1, n + 1 FROM d.year.air",
           "[[3000,9223372036854775806,9.2233720368547758e+18]]");
    expect("SELECT abs(n), round(x), pow(n, 2), sqrt(n), n % 2 FROM d..air WHERE s =~ /n/",
           "[[1000,3,2,9,null,-1]]");
    expect("SELECT first(s), median(x), percentile(x, 90), mode(n), count(distinct(n)) FROM d..air",
           "[[0,'on',2.5,4.5,8,2]]");
    expect("SELECT DISTINCT n FROM d..air", "[[0,-3],[0,8]]");
    expect("SELECT top(x, room, 3) FROM d..air", "[[2000,2.5,'b'],[4000,4.5,'a']]");
    expect("SELECT max(n), room FROM d..air", "[[2000,8,'b']]");
    expect("SELECT integral(x) FROM d..air GROUP BY time(3s)", "[[0,5],[3000,4]]");
    expect("SELECT mean(s) FROM d..air", "mean() needs numbers");
    expect("SHOW TAG VALUES ON d FROM air WITH KEY = room", "[['room','a'],['room','b']]");
    expect("SHOW FIELD KEYS FROM d..air",
           "[['n','integer'],['ok','boolean'],['s','string'],['x','float']]");
}

/* Broken if a subquery lacks the times or tags of its parent, or cannot be read twice. */
static void
subqueries(void **state)
{
    (void)state;
    expect("SELECT sum(max) FROM (SELECT max(x) FROM d..air GROUP BY room) WHERE time < 3s",
           "[[0,4]]");
    expect("SELECT max(y) FROM (SELECT * FROM (SELECT x * 2 AS y FROM d..air)) GROUP BY room",
           "{'room':'b'},'columns':['time','max'],'values':[[2000,5]]");
    expect("SELECT integral(x) FROM (SELECT x FROM d..air GROUP BY room)", "[[0,9]]");
    expect("SELECT sum(x), difference(sum(x)) FROM (SELECT x FROM a) WHERE time >= 2s GROUP BY "
           "time(1s) fill(none)",
           "[[2000,9,8],[5000,2,-7]]");
    expect_repeated("", "SELECT x FROM (", 33, "more than 32 subqueries");
}

/* Broken if a query that Hearsay cannot answer gives numbers, or an error without its cause. */
static void
refusals(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"SELECT sinh(x) FROM a; SHOW SERIES",
         "atan2'},{'statement_id':1,'error':'not executed'}]}"},
        {"SELECT sample(*) FROM none", "sample() is not supported"},
        {"CREATE CONTINUOUS QUERY q ON d BEGIN", "continuous queries are not supported"},
        {"CREATE USER me WITH PASSWORD 'x'", "'error':'CREATE USER is not supported"},
        {"SHOW SERIES WHERE x > 1", "invalid tag comparison operator"},
        {"SHOW MEASUREMENTS WHERE x = 1", "single quotes"},
        {"SHOW USERS", "SHOW USERS is not supported"},
        {"SELECT x INTO b FROM a", "INTO is not supported"},
        {"from(bucket: \"b\") |> last()", "Flux is not supported"},
        {"SELECT x, mean(x) FROM a", "mixing aggregate and non-aggregate"},
        {"SELECT mean(x + 1) FROM a", "expected field argument in mean()"},
        {"SELECT mean() FROM a", "invalid number of arguments for mean"},
        {"SELECT moving_average(x, 1) FROM a", "greater than 1"},
        {"SELECT derivative(x, 1) FROM a", "positive duration"},
        {"SELECT difference(max(x)) FROM a", "requires a GROUP BY interval"},
        {"SELECT difference(x) FROM a GROUP BY time(1s)", "aggregate function required"},
        {"SELECT x FROM a GROUP BY time(1s)", "GROUP BY requires"},
        {"SELECT max(x) FROM a GROUP BY time(1u)", "whole number of milliseconds"},
        {"SELECT max(x) FROM a WHERE time > -9y GROUP BY time(1s)", "max-select-buckets"},
        {"SELECT 1 FROM a", "at least one variable"},
        {"SELECT x FROM a WHERE topic = \"a\"", "single quotes"},
        {"SELECT x FROM a WHERE time > 'yesterday'", "invalid timestamp"},
        {"SELECT x FROM a WHERE time != 1", "invalid time comparison"},
        {"SELECT x FROM a tz('../../etc/passwd')", "unable to find time zone"},
        {"SELECT x FROM /(/", "error parsing regexp"},
        {"SELECT x\nFROM WHERE", "found WHERE, expected identifier at line 2, char 6"},
        {"SELECT 'x", "closing quote"},
        {"SELECT x FROM a WHERE time > 300y", "more than 292 years"},
        {"SELECT x FROM a WHERE time > 5min", "invalid duration"},
        {"SELECT x FROM a WHERE x = $none", "missing parameter: none"},
        {"SELECT x FROM a WHERE x = $bad", "neither a text nor a number"},
        {"SELECT \"\xff\" FROM a", "UTF-8"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(cases[i][0], cases[i][1]);
}

LONG_TEST(limits);
static void
limits(void **state)
{
    (void)state;
    expect_repeated("SELECT ", "(", 33, "more than 32 nested");
    expect_repeated("SELECT x", "+x", 1001, "more than 1000 operators");
    expect_repeated("SELECT x", ",x", 10000, "more than 10000 names");
    expect_repeated("", "SHOW SERIES;", 101, "more than 100 statements");
    expect_repeated("SHOW SERIES FROM a", ",/a/", 101, "100 regular expressions");
    expect_repeated("SHOW SERIES", " ", 65536, "at most 64 KiB");
    expect("SELECT max(x) FROM a, z WHERE time > -500s GROUP BY time(1ms)",
           "]]}],'error':'max-select-buckets");
    expect("SELECT x FROM /^(.*?){30}(.*?){30}[ab]{2}/", "too many steps");
}

/* Broken if one comparison decides for another one on the same tag or field. */
static void
each_comparison_counts(void **state)
{
    (void)state;
    expect("SELECT sum(n) FROM d.autogen.door WHERE room = 'a' OR room = 'b'", "[[0,3]]");
    expect("SELECT x FROM d..air WHERE s =~ /o/ AND s !~ /n/", "[[2000,2.5]]");
}

/* Broken if the days of a subquery begin at midnight in UTC, although its parent names a zone. */
static void
a_subquery_inherits_the_zone(void **state)
{
    (void)state;
    expect("SELECT sum FROM (SELECT sum(x) FROM a GROUP BY time(1d)) tz('+05:30')",
           "[[-19800000,12]]");
}

/* Broken if a meter at rest leaves a gap in its chart. */
static void
a_change_of_zero_is_not_negative(void **state)
{
    (void)state;
    expect("SELECT non_negative_difference(n), non_negative_derivative(n) FROM d..air",
           "[[2000,11,11],[4000,0,0]]");
}

/* Broken if the time of an extreme depends on the order in which the series are read. */
static void
the_earliest_of_equal_extremes_wins(void **state)
{
    (void)state;
    expect("SELECT max(n) FROM (SELECT n FROM d..air GROUP BY room)", "[[2000,8]]");
    expect("SELECT min(n) FROM (SELECT n FROM d..air WHERE n > 0 GROUP BY room)", "[[2000,8]]");
}

/* Broken if a row is lost or repeated where two portions meet. */
static void
portions(void **state)
{
    (void)state;
    expect("SELECT x FROM a ORDER BY time DESC", "[[5000,2],[2000,5],[2000,4],[1000,1]]");
    expect("SELECT x FROM a LIMIT 2 OFFSET 2", "[[2000,5],[5000,2]]");
    expect("SELECT x, s FROM d..air fill(previous)", "[2000,2.5,'off'],[4000,4.5,'off']]");
    expect("SELECT x FROM /./ GROUP BY * SLIMIT 1 SOFFSET 1", "'z'},'columns':['time','x']");
    expect("SELECT median(x), sum(x), difference(median(x)) FROM a GROUP BY time(1s) fill(none)",
           "[[1000,1,1,null],[2000,4.5,9,3.5],[5000,2,2,-2.5]]");
    expect("SELECT last(x), s FROM d..air GROUP BY time(2s), room", "[[0,1.5,'on'],");
    expect("SELECT sum(median) FROM (SELECT median(x) FROM d..air GROUP BY time(1s), *)",
           "[[0,8.5]]");
}

/* Broken if an error spoils an earlier statement, or hides that memory is the cause. */
static void
late_errors(void **state)
{
    struct buf        answer = {0};
    struct query_room room   = {.pool = &(struct query_pool){.bytes = 2 << 20}};
    (void)state;
    influx_kit_ask(
        (struct influx_request){STR("SELECT max(x) FROM a WHERE time > -20s GROUP BY time(1ms);"
                                    "SELECT max(x) FROM a WHERE time > -90s GROUP BY time(1ms)"),
                                .epoch_ns = 1000000, .room = &room},
        &answer);
    assert_true(
        str_holds(buf_str(&answer),
                  STR("null]]}]},{\"statement_id\":1,\"error\":\"" QUERY_TOO_LARGE "\"}]}")));
    buf_fini(&answer);
}

/* Broken if a misspelt database looks like an empty one, or a chart of MQTT topics gets a warning.
 */
static void
unknown_databases(void **state)
{
    (void)state;
    expect("SELECT x FROM typo..air", "'text':'database not found");
    expect("SHOW MEASUREMENTS ON typo", "'text':'database not found");
    expect("SELECT x FROM d..none", "{'statement_id':0}");
    expect("SELECT x FROM typo..z", "[[2000,-2]]}]}]}");
    expect("SELECT x FROM d..air, typo..air", "'text':'database not found");
    expect("SELECT x FROM typo..air, other..air", "'text':'database not found");
    expect("SELECT x FROM (SELECT x FROM typo..z)", "[[2000,-2]]}]}]}");
    expect("SELECT x FROM d.typo.air",
           "has no points that you may read, so the query reads autogen");
    expect("SELECT n FROM d.year.air", "9223372036854775807]]}]}]}");
    for (int i = 0; i < 2; i++) {
        struct buf answer = {0};
        influx_kit_ask((struct influx_request){.text = str_of(i ? "SHOW TAG KEYS FROM air"
                                                                : "SELECT x FROM z")},
                       &answer);
        assert_int_equal(str_holds(buf_str(&answer), STR("add the parameter db")), i);
        buf_fini(&answer);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(single_readings),
        cmocka_unit_test(aggregates),
        cmocka_unit_test(lists),
        cmocka_unit_test(refusals),
        cmocka_unit_test(limits),
        cmocka_unit_test(written_series),
        cmocka_unit_test(subqueries),
        cmocka_unit_test(portions),
        cmocka_unit_test(late_errors),
        cmocka_unit_test(unknown_databases),
        cmocka_unit_test(each_comparison_counts),
        cmocka_unit_test(a_subquery_inherits_the_zone),
        cmocka_unit_test(a_change_of_zero_is_not_negative),
        cmocka_unit_test(the_earliest_of_equal_extremes_wins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
