#include "cli/history/table.h"

#include "base/prng.h"
#include "core/types/types_text.h"
#include "tests/unit.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define NOW_MS INT64_C(1767323045000)
#define AT_10 "2025-05-20 10:00Z"
#define AT_11 "2025-05-20 11:00Z"
#define AT_12 "2025-05-20 12:00Z"
#define AT_13 "2025-05-20 13:00Z"
#define LIST(...)                                                                                  \
    (&(const struct option_value){{__VA_ARGS__},                                                   \
                                  .count = sizeof(const char *[]){__VA_ARGS__} / sizeof(char *)})

enum { TEXT_BYTES = 2000 };

/* Imports to the topic "t" on a machine in central Europe.  The result has the messages, and then
 * the numbers with their UTC times, which lack the date if it is 20 May 2025. */
static void
import(struct str content, struct table_layout layout, char result[TEXT_BYTES])
{
    struct history_input in = {.layout = layout, .topic = STR("t"), .now_ms = NOW_MS};
    int                  input[2], output[2], errors = dup(STDERR_FILENO);
    assert_true(pipe(input) == 0 && write(input[1], content.p, content.n) == (ssize_t)content.n);
    assert_true(pipe(output) == 0 && dup2(output[1], STDERR_FILENO) >= 0);
    close(input[1]);
    lines_init(&in.lines, input[0]);
    spool_open(&in.spool);
    if (history_read(&in))
        spool_rewind(&in.spool);
    dup2(errors, STDERR_FILENO);
    if (in.failure == ERR_OK && in.warnings.n > 0)
        dprintf(output[1], "%.*s", STR_ARG(buf_str(&in.warnings)));
    for (struct spooled item; in.failure == ERR_OK && spool_next(&in.spool, &item);) {
        char time[WALL_TEXT_BYTES];
        wall_text((struct wall){item.time_ns / NS_PER_MS}, time);
        time[strlen("2025-05-20T10:00")] = '\0';
        if (reading_is_number(&item.reading))
            dprintf(output[1], "%.*s#%.*s %s %.17g;", STR_ARG(item.topic),
                    STR_ARG(item.reading.field), time + (strstr(time, "2025-05-20T") ? 11 : 0),
                    item.reading.number);
    }
    close(output[1]);
    result[time_max(0, read(output[0], result, TEXT_BYTES - 1))] = '\0';
    close(output[0]);
    close(input[0]);
    close(errors);
    history_input_fini(&in);
}

/* A result that begins with "!" is part of an error message, and one that begins with "?" part of a
 * warning.  Damaged copies must not crash. */
static void
expect_with(struct table_layout layout, const char *table, const char *wanted)
{
    static const char special[] = "\"',;.:/- \n\r#09\0\xff";
    char              result[TEXT_BYTES];
    uint8_t           copy[TEXT_BYTES];
    size_t            bytes = strlen(table);
    struct prng       r     = {bytes};
    import(str_of(table), layout, result);
    const bool is_warned = strstr(result, "warning: ");
    if (is_warned != (wanted[0] == '?') ||
        (strchr("!?", wanted[0]) ? !strstr(result, wanted + 1) : strcmp(result, wanted) != 0))
        fail_msg("%s\ngave %s\ninstead of %s", table, result, wanted);
    for (int i = 0; i < 10; i++) {
        memcpy(copy, table, bytes + 1);
        for (int k = 0; k <= i % 4; k++)
            copy[prng_below(&r, bytes)] = (uint8_t)special[prng_below(&r, sizeof special)];
        import((struct str){copy, bytes - (size_t)prng_below(&r, 5)}, layout, result);
    }
}

static void
expect(const char *table, const char *wanted)
{
    expect_with((struct table_layout){0}, table, wanted);
}

/* Broken if a time that has only one meaning is refused, or gets another one. */
static void
forms_of_times(void **state)
{
    static const char *const forms[] = {"20/05/2025 14:00",
                                        "5/20/2025 2:00 PM",
                                        "20-05-2025 14:00:00",
                                        "20.05.25, 14:00 Uhr",
                                        "May 20th, 2025 2:00 pm",
                                        "20-May-25 14:00",
                                        "Tue, 20 May 2025 12:00:00 GMT",
                                        "20. Mai 2025 14:00",
                                        "2025/5/20 14:00",
                                        "2025-05-20 12:00:00 UTC",
                                        "2025-05-20 15:00:00+03",
                                        "2025-05-20 08:00 EDT",
                                        "2025-05-20 07:00:00 -0500 CDT",
                                        "2025-05-20 21:00 Asia/Tokyo",
                                        "20250520T120000Z",
                                        "202505201400",
                                        "2025-05-20T12:00:00.250Z",
                                        "2025-05-20T13:00:00+01:00",
                                        "1747742400.5",
                                        "2025-05-20 14:00-14:15",
                                        "2025-05-20 14:00 to 2025-05-20 15:00"};
    char                     table[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        snprintf(table, sizeof table, "When;p\n%s;1\n", forms[i]);
        expect(table, "t#p 12:00 1;");
    }
    expect("Date,End time,Start time,p\n2025-05-20,14:59,14:00,1\n", "t#p 12:00 1;");
    expect("Date,Time,p\n2025-05-20,2 PM,1\n2025-05-20,16:00-18:00,2\n",
           "t#p 12:00 1;t#p 14:00 2;");
    expect("Date,Time,AM/PM,p\n5/20/2025,2:00,PM,1\n", "t#p 12:00 1;");
    expect("date,sunrise,p\n2025-05-21,05:10,1\n", "t#p 22:00 1;");
    expect("date,run time,p\n2025-05-21,05:10,1\n", "t#p 22:00 1;");
    expect("meter,start,p\n1612345678," AT_10 ",1\n", "t#meter 10:00 1612345678;t#p 10:00 1;");
    expect("Day;10:00;24:00\n20.05.2025;1;2\n", "t# 08:00 1;t# 22:00 2;");
    expect("time,p\n05/06/2025 2:00,1\n05/20/2025 2:00,2\n", "t#p 2025-05-06T00:00 1;t#p 00:00 2;");
    expect("time,p\n20/05/25 2:00,1\n21/05/25 2:00,2\n", "t#p 00:00 1;t#p 2025-05-21T00:00 2;");
}

/* Broken if an unclear time is guessed, or if the option that the refusal names does not help. */
static void
unclear_times(void **state)
{
    const char *hours = "date,hour,p\n2025-05-20,10,1.5\n2025-05-20,11,2\n";
    (void)state;
    expect("time,p\n05/06/2025,1\n", "!--time-format");
    expect("time,p\n25/05/20,1\n25/05/21,1\n", "!--time-format");
    expect("time,p\n20/05/2025,1\n05/21/2025,1\n", "!--time-format");
    expect("account,p\n1612345678,1\n1612345678,2\n", "!--time-column");
    expect_with((struct table_layout){.time_columns = LIST("a", "b")},
                "a,b,p\n2025-05-20 00:00:00,14:00,1\n", "t#p 12:00 1;");
    expect("Datum;Uhrzeit;p\n20.05.2025;10.15;1\n20.05.2025;10.30;2\n", "!--time-column");
    expect("saved,measured,p\n" AT_11 "," AT_10 ",1\n" AT_11 "," AT_11 ",2\n", "!--time-column");
    expect("Date,Time,p\n2025-05-20,1130,1\n", "!--time-column");
    expect("time,a,time,b\n" AT_10 ",1," AT_11 ",2\n", "!--time-column");
    expect("time,a,time,b\n" AT_10 ",1," AT_10 ",2\n", "t#a 10:00 1;t#b 10:00 2;");
    expect_with((struct table_layout){.time_columns = LIST("3"), .columns = LIST("b")},
                "time,a,time,b\n" AT_10 ",1," AT_11 ",2\n", "t#b 11:00 2;");
    expect(hours, "!--time-column");
    expect_with((struct table_layout){.time_columns = LIST("Date", "2")}, hours,
                "t#p 08:00 1.5;t#p 09:00 2;");
    expect_with((struct table_layout){.time_format = "mdy"}, "time,p\n05/06/2025 2:00,1\n",
                "t#p 2025-05-06T00:00 1;");
    expect_with((struct table_layout){.time_format = "%d|%m|%Y %Hh%M"}, "a,p\n20|5|2025 14h30,1\n",
                "t#p 12:30 1;");
    expect_with((struct table_layout){.time_format = "excel"}, "a;p\n45797,5;1\n", "t#p 10:00 1;");
}

/* Broken if a zone in the file is ignored, or if the two halves of a fold are mixed up. */
static void
zones(void **state)
{
    (void)state;
    expect("time_utc,p\n2025-05-20 10:00,1\n", "t#p 10:00 1;");
    expect("Time (GMT-04:00),p\n2025-05-20 10:00,1\n", "t#p 14:00 1;");
    expect("Time zone,Asia/Tokyo\nStart,p\n2025-05-20 10:00,1\n", "t#p 01:00 1;");
    expect("time,tz,p\n2025-05-20 10:00,+03:00,1\n", "t#p 07:00 1;");
    expect("dateutc,p\n2025-05-20 10:00,1\n", "t#p 10:00 1;");
    expect("All values in UTC\ntime,p\n2025-05-20 10:00,1\n", "t#p 10:00 1;");
    expect("time,p\n2025-05-20 10:00,1\nTimes are UTC\n", "t#p 10:00 1;");
    expect("time,p,zone\n2025-05-20 10:00,1,UTC\n", "t#p 10:00 1;");
    expect("time (CST),p\n2025-05-20 10:00,1\n", "!--tz");
    expect_with((struct table_layout){.zone = "Asia/Shanghai"}, "time,p\n2025-05-20 10:00 CST,1\n",
                "t#p 02:00 1;");
    const char *fold = "t#p 2025-10-26T00:30 1;t#p 2025-10-26T01:00 2;t#p 2025-10-26T01:30 3;t#p "
                       "2025-10-26T02:00 4;";
    expect("time,p\n26.10.25 2:30,1\n26.10.25 2:00,2\n26.10.25 2:30,3\n26.10.25 3:00,4\n", fold);
    expect("time,p\n26.10.25 3:00,4\n26.10.25 2:30,3\n26.10.25 2:00,2\n26.10.25 2:30,1\n", fold);
    expect("time,p\n26.10.25 2:00,2\n26.10.25 2:30,3\n26.10.25 3:00,4\n", strchr(fold, ';') + 1);
    expect("time,p\n26.10.25 2:00,1\n26.10.25 2:00,2\n",
           "t#p 2025-10-26T00:00 1;t#p 2025-10-26T01:00 2;");
}

/* Broken if two numbers of a column lose their proportion. */
static void
numbers_and_units(void **state)
{
    static const char *const cases[][3] = {
        {"950 W", "1.1 kW", "t#p 10:00 950;t#p 11:00 1100;"},
        {"1 kW", "1,5 kW", "t#p 10:00 1;t#p 11:00 1.5;"},
        {"1.250", "2,5", "t#p 10:00 1250;t#p 11:00 2.5;"},
        {"1,250", "−$2.5", "t#p 10:00 1250;t#p 11:00 -2.5;"},
        {"1 250,5", "1,5E+3", "t#p 10:00 1250.5;t#p 11:00 1500;"},
        {"1,250", "NaN", "t#p 10:00 1.25;"},
        {"50 mins", "1.5 hours", "t#p 10:00 3000;t#p 11:00 5400;"},
        {"950", "1.250", "!--decimal"},
        {"950", "950,125", "t#p 10:00 950;t#p 11:00 950.125;"},
        {"950", "1.9 kW", "!--unit"},
        {"20 °C", "70 °F", "!in °C and in °F"},
        {"950", "1.2 Mil", "!line 3: '1.2 Mil'"}};
    char table[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        snprintf(table, sizeof table, "time;p\n" AT_10 ";%s\n" AT_11 ";%s\n", cases[i][0],
                 cases[i][1]);
        expect(table, cases[i][2]);
    }
    expect("time,p\n" AT_10 ",\"1,250\"\n", "!--decimal");
    expect_with((struct table_layout){.decimal = '.'}, "time;p\n" AT_10 ";1,250\n",
                "t#p 10:00 1250;");
    expect_with((struct table_layout){.units = LIST("W")}, "time;p\n" AT_10 ";5\n" AT_11 ";2 kW\n",
                "t#p 10:00 5;t#p 11:00 2000;");
    expect("time,topic,p\n" AT_10 ",a,1\n" AT_11 ",a,(3)\n", "!line 3: '(3)'");
    expect("time,topic,p\n" AT_10 ",a,1\n" AT_11 ",a,3.5-\n", "!line 3: '3.5-'");
    expect("time,topic,p\n" AT_10 ",a,1\n" AT_11 ",b,1.2.3\n", "a#p 10:00 1;");
    expect("date\tp\n5/20/2025\t1,250\n", "!--decimal");
    expect("time,topic,p\n" AT_10 ",a,1.250\n" AT_10 ",b,\"2,5\"\n", "!--decimal");
    expect("time,p,unit\n" AT_10 ",5,Wh\n" AT_11 ",2,kWh\n", "t#p 10:00 5;t#p 11:00 2000;");
}

/* Broken if two things end in one series, or if a state splits the series of one thing. */
static void
names(void **state)
{
    const char *phases =
        "time,phase,p\n" AT_10 ",1,5\n" AT_10 ",2,6\n" AT_11 ",1,7\n" AT_11 ",2,8\n";
    const char *stacked = "time,p\n" AT_10 ",1\n" AT_11 ",2\n\ntime,p\n" AT_10 ",3\n";
    (void)state;
    expect("time,sensor,p\n" AT_10 ",a+,1\n" AT_11 ",b,2\n", "t/a%2B#p 10:00 1;t/b#p 11:00 2;");
    expect("time,p,what\n" AT_10 ",1,a\n" AT_10 ",2,b\n", "t/a#p 10:00 1;t/b#p 10:00 2;");
    expect("time,what,value\n" AT_10 ",a,1\n" AT_11 ",b,2\n", "t/a# 10:00 1;t/b# 11:00 2;");
    expect("time,channel,p\n" AT_10 ",1,5\n" AT_10 ",2,6\n", "t/1#p 10:00 5;t/2#p 10:00 6;");
    expect("time,sky,p\n" AT_10 ",sun,1\n" AT_11 ",rain,2\n", "t#p 10:00 1;t#p 11:00 2;");
    expect("time,meter,p,p\n" AT_10 ",7,1,2\n", "t#meter 10:00 7;t#p 10:00 1;t#p (4) 10:00 2;");
    expect("time,p\n" AT_10 ",1\n" AT_11 ",2\n" AT_10 ",1\n", "t#p 10:00 1;t#p 11:00 2;");
    expect("time,sensor_id,p\n" AT_10 ",1,5\n" AT_11 ",2,6\n", "t/1#p 10:00 5;t/2#p 11:00 6;");
    expect("time,sensor,p,q\n" AT_10 ",a,1,\n" AT_10 ",b,,2\n", "t#p 10:00 1;t#q 10:00 2;");
    expect("time,sensor,p,q\n" AT_10 ",a,1,\n" AT_11 ",b,2,3\n",
           "t/a#p 10:00 1;t/b#p 11:00 2;t/b#q 11:00 3;");
    expect("_time,_measurement,_field,_value\n" AT_10 ",a,p,1\n" AT_10 ",b,q,2\n",
           "t#p 10:00 1;t#q 10:00 2;");
    expect("name,time,p,topic\nm,1747735200,1,x\nn,1747735200,2,y\n", "x#p 10:00 1;y#p 10:00 2;");
    expect(phases, "t/1#p 10:00 5;t/1#p 11:00 7;t/2#p 10:00 6;t/2#p 11:00 8;");
    expect("time,room,p\n" AT_10 ",3,5\n" AT_11 ",2,6\n" AT_12 ",3,7\n" AT_13 ",3,8\n",
           "t/3#p 10:00 5;t/3#p 12:00 7;t/3#p 13:00 8;t/2#p 11:00 6;");
    expect("time,sensor_id,p\n" AT_10 ",17.0,5\n" AT_11 ",42.0,6\n",
           "t/17.0#p 10:00 5;t/42.0#p 11:00 6;");
    expect(stacked, "!--name-column none");
    expect_with((struct table_layout){.name_columns = LIST("none")}, stacked,
                "t#p 10:00 1;t#p 10:00 3;t#p 11:00 2;");
}

/* Broken if things that have an unfamiliar title end in one series. */
static void
unclear_names(void **state)
{
    const char *turns = "time,wo,p\n" AT_10 ",a,1\n" AT_11 ",b,2\n" AT_12 ",a,3\n" AT_13 ",b,4\n";
    const char *one_series = "t#p 10:00 1;t#p 11:00 2;t#p 12:00 3;t#p 13:00 4;";
    (void)state;
    expect(turns, "!--name-column");
    expect_with((struct table_layout){.name_columns = LIST("none")}, turns, one_series);
    expect("time,wo,p\n" AT_10 ",a,1\n" AT_12 ",a,2\n" AT_11 ",b,3\n" AT_13 ",b,4\n",
           "!--name-column");
    expect("time,x_id,p\n" AT_10 ",7,1\n" AT_11 ",8,2\n" AT_12 ",7,3\n" AT_13 ",8,4\n",
           "!--name-column");
    expect("time,note,p\n" AT_10 ",a,1\n" AT_10 ",b,2\n" AT_11 ",a,3\n" AT_11 ",b,4\n",
           "!--name-column");
    expect("time,wo,p\n" AT_10 ",a,1\n" AT_11 ",a,2\n" AT_12 ",b,3\n" AT_13 ",b,4\n",
           "?--name-column 2");
    expect("time,p,wo\n" AT_10 ",1,a\n" AT_11 ",2,b\n", "!--name-column 3");
    expect("time,wo,p\n" AT_10 ",a,1\n" AT_11 ",,2\n" AT_12 ",b,3\n" AT_13 ",,4\n",
           "!--name-column 2");
    expect("time,wind_turbine,p\n" AT_10 ",a,1\n" AT_11 ",b,2\n", "!--name-column 2");
    expect("time,topic,wo,p\n" AT_10 ",t,a,1\n" AT_11 ",t,b,2\n", "!--name-column 3");
    expect("time,field,wo,value\n" AT_10 ",p,a,1\n" AT_11 ",p,b,2\n",
           "t/a#p 10:00 1;t/b#p 11:00 2;");
    expect("time,wo,payload\n" AT_10 ",a,1\n" AT_11 ",b,2\n", "!--name-column 2");
    expect("time,room,wo,p\n" AT_10 ",x,a,1\n" AT_11 ",y,a,2\n" AT_12 ",x,b,3\n",
           "!--name-column 3");
    expect_with((struct table_layout){.name_columns = LIST("haus")},
                "time,haus,wo,p\n" AT_10 ",x,a,1\n" AT_11 ",x,b,2\n", "!--name-column 3");
    expect("time,tariff,p\n" AT_10 ",T1,1\n" AT_11 ",T2,2\n" AT_12 ",T1,3\n" AT_13 ",T2,4\n",
           "!--name-column 2");
    expect("time,kanal,p\n" AT_10 ",7,1\n" AT_11 ",7,2\n" AT_12 ",9,3\n" AT_13 ",9,4\n",
           "!--name-column 2");
    expect("time,k,p\n1747735200,1,5\n1747735201,2,6\n1747735260,1,5\n1747735261,2,7\n"
           "1747735320,1,4\n1747735321,2,7\n",
           "!--name-column 2");
    expect("time,sensor,payload\n" AT_10 ",a,1\n" AT_11 ",b,2\n", "t/a# 10:00 1;t/b# 11:00 2;");
    expect("time,obis,p\n" AT_10 ",1.8.0,1\n" AT_11 ",2.8.0,2\n",
           "t/1.8.0#p 10:00 1;t/2.8.0#p 11:00 2;");
}

/* Gives `rows`, which blanks separate, times from 10:00 on.  Each time has `each` rows. */
static const char *
make_table(const char *titles, int step_s, int each, const char *rows)
{
    static char table[TEXT_BYTES];
    FILE       *to = fmemopen(table, sizeof table, "w");
    assert_non_null(to);
    fprintf(to, "time,%s\n", titles);
    for (int i = 0; *rows != '\0'; i++) {
        const size_t bytes = strcspn(rows, " ");
        fprintf(to, "%d,%.*s\n", 1747735200 + i / each * step_s, (int)bytes, rows);
        rows += bytes + (rows[bytes] == ' ');
    }
    fclose(to);
    return table;
}

static void
expect_one_series(struct table_layout layout, const char *table)
{
    char   result[TEXT_BYTES];
    size_t row_count = 0, reading_count = 0;
    import(str_of(table), layout, result);
    for (const char *at = table; (at = strchr(at, '\n')); at++)
        row_count += at[1] != '\0';
    for (const char *at = result; (at = strstr(at, "t#p ")); at++)
        reading_count++;
    if (reading_count != row_count || strstr(result, "hearsay import"))
        fail_msg("%s\ngave %s", table, result);
}

/* Broken if numbered things end in one series, or if whole numbers that are measured need an
 * option. */
static void
ids_under_unknown_titles(void **state)
{
    static const char *const ids[][2] = {
        {"wo,p", "3,20.1 1,5.2 1,5.3 3,20.2 1,5.1 3,20.4"},
        {"wo,p", "17,20.1 42,20.2 17,20.3 42,20.2"},

        {"room,p", "102,20.1 101,20.2 101,20.3 102,20.2"},
        {"k,p", "0,20.1 1,25.2 0,20.2 1,25.1 0,20.3 1,25.3"},
        {"unit,p", "1,20.1 2,25.2 1,20.2 2,25.1"},
        {"topic,k,p", "t,17,20.1 t,42,25.2 t,17,20.2 t,42,25.1"},
        {"p,wo", "20.1,101 5.2,317 20.3,101 5.1,317"},
    };
    static const char *const measured[][2] = {
        {"fan,p", "3,20.1 1,5.2 1,5.3 3,20.2 1,5.1 3,20.4"},
        {"x,p", "0,0.1 1,60.2 0,0.2 1,60.4"},
        {"meter,p", "123456789,1 123456789,2 123456790,3 123456790,4"},
        {"channel,p", "1,1 1,2 1,3 6,4 6,5 6,6 1,7 1,8 1,9 6,8 6,7 6,6"},
        {"relay,p", "0,20.1 1,25.2 0,20.2 1,25.1 0,20.3 1,25.3"},
        {"x,p", "45,20.1 46,20.2 45,20.3 46,20.2"},
        {"x,p", "20,68 21,69.8 20,68 21,69.8"},
        {"x,p", "2700,8.1 2700,8.2 4000,9.3 4000,9.2"},
        {"room,p", "21,5.1 20,5.2 21,5.3 20,5.2"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        const char *table = make_table(ids[i][0], 60, 1, ids[i][1]);
        expect(table, "!--name-column");
        expect_one_series((struct table_layout){.name_columns = LIST("none")}, table);
    }
    for (size_t i = 0; i < sizeof measured / sizeof *measured; i++)
        expect_one_series((struct table_layout){0},
                          make_table(measured[i][0], 60, 1, measured[i][1]));
}

/* Broken if two unnamed things end in one series, or if one thing that reports quickly is refused.
 */
static void
shared_times(void **state)
{
    static const char *const several[][2] = {
        {"p", "20 5 21 6 20 5 21 4"},
        {"p", "20 5 20 5"},
        {"topic,p", "t,20 t,5 t,21 t,6"},
        {"p", "1 6 3 9 2 5 4 8 1 7 3 5 2 9 4 6 1 8 3 7 2 5 4 9 1 6"},
        {"k,p", "1,5 2,6 1,7 2,8"}};
    static const char *const  single[][2] = {{"p", "1 2 3 4 5 6 7 8"},
                                             {"p", "7 8 5 6 3 4 1 2"},
                                             {"p", "1 1 2 2 3 4 5"},
                                             {"p", "45 46 45 46"},
                                             {"p", "20 21 20 21 21 21"},
                                             {"p", "1 0 1 0 1 0 1 0"},
                                             {"door,p", "1,5 0,6 1,7 0,8"},
                                             {"sample,p", "1,5 2,6 1,7 2,8"},
                                             {"x,p", "idle,1 idle,1 idle,2 running,3 running,4"}};
    const struct table_layout plain = {0}, one_thing = {.name_columns = LIST("none")};
    (void)state;
    for (size_t i = 0; i < sizeof several / sizeof *several; i++) {
        const char *table = make_table(several[i][0], 1, 2, several[i][1]);
        expect(table, "!--name-column none");
        expect_one_series(one_thing, table);
    }
    for (size_t i = 0; i < sizeof single / sizeof *single; i++)
        expect_one_series(plain, make_table(single[i][0], 600, 2, single[i][1]));
    expect_one_series(plain, "date,p,price\n2025-05-20,1.5,3.1\n2025-05-20,2.5,5.2\n");
    expect_one_series(plain, "time,p\n1747735200,1\n1747735201,2\n1747735200,3\n1747735260,4\n");
    expect("time,p\n" AT_10 ",1\n" AT_10 ",2\n" AT_11 ",3\n" AT_10 ",1\n" AT_10 ",2\n", "!overlap");
    expect("time,p\n26.10.25 1:59,1\n26.10.25 1:59,2\n26.10.25 2:00,3\n26.10.25 2:00,4\n",
           "!T00:00 3;t#p 2025-10-26T00:00 4;");
    expect(make_table("p", 60, 3, "20 5 20 21 6 21"), "!--name-column none");
    expect(
        "date,wo,hour,p\n2025-05-20,a,1,5\n2025-05-20,b,1,6\n2025-05-20,a,2,7\n2025-05-20,b,2,8\n",
        "!'hour': give --time-column");
    char rare[TEXT_BYTES] = "time,p\n";
    for (int i = 0; i < 50; i++)
        snprintf(rare + strlen(rare), sizeof rare - strlen(rare), "%d,%d\n",
                 1747735200 + i - (i + 1) / 5, i % 5 == 4 ? 5 : 20);
    expect(rare, "!--name-column none");
    char day[TEXT_BYTES] = "date,p\n";
    for (int hour = 0; hour < 24; hour++)
        snprintf(day + strlen(day), sizeof day - strlen(day), "2025-05-20,%d.5\n", hour);
    expect(day, "!midnight");
}

/* Broken if a sum without a label becomes a reading, or if a reading is taken for a sum. */
static void
sums_without_labels(void **state)
{
#define THREE_ROWS AT_10 ",1\n" AT_11 ",2\n" AT_12 ",4\n"
    const char *wanted = "t#p 10:00 1;t#p 11:00 2;t#p 12:00 4;";
    (void)state;
    expect("time,p\n" THREE_ROWS AT_10 ",7\n", wanted);
    expect("time,p\n" THREE_ROWS AT_12 ",7\n", wanted);
    expect("time,p\n" AT_10 ",7\n" THREE_ROWS, wanted);
    expect("time,p\n" THREE_ROWS ",7\n", wanted);
    expect("time,p\n" THREE_ROWS ",8\n", "!line 5");
    expect("time,p\n" THREE_ROWS AT_10 ",8\n", "!two parts");
    expect_one_series((struct table_layout){0}, "time,p\n" THREE_ROWS AT_13 ",7\n");
    expect_one_series((struct table_layout){0},
                      "time,p\n" AT_10 ",1\n" AT_11 ",0\n" AT_12 ",0\n" AT_12 ",1\n");
}

/* Broken if the first of two columns of times is a guess, or if a harmless second one needs an
 * option. */
static void
several_columns_of_dates(void **state)
{
    const char *late   = "saved,measured,p\n" AT_12 "," AT_10 ",1\n" AT_13 "," AT_11 ",2\n";
    const char *wanted = "t#p 10:00 1;t#p 11:00 2;";
    (void)state;
    expect(late, "!--time-column 1 or --time-column 2");
    expect_with((struct table_layout){.time_columns = LIST("2")}, late, wanted);
    expect("a,b,p\n" AT_10 "," AT_12 ",1\n" AT_11 "," AT_13 ",2\n", "?--time-column");
    expect("Billed;Read;p\n20.05.2025;02.05.2025;1\n20.06.2025;03.06.2025;2\n", "!--time-column");
    expect("time,b,p\n" AT_10 "," AT_12 ",1\n" AT_11 "," AT_13 ",2\n", wanted);
    expect("a,b,p\n" AT_10 "," AT_11 ",1\n" AT_11 "," AT_12 ",2\n", wanted);
    expect("a,b,p\n" AT_11 "," AT_12 ",2\n" AT_10 "," AT_11 ",1\n", wanted);
    expect("a,b,p\n" AT_10 ",2025-05-20 12:00,1\n" AT_11 ",2025-05-20 13:00,2\n", wanted);
    expect("when,boot time,p\n" AT_10 "," AT_10 ",1\n" AT_11 "," AT_10 ",2\n", wanted);
    expect("when,start_time,p\n" AT_10 "," AT_10 ",1\n" AT_11 "," AT_10 ",2\n", wanted);
}

/* Broken if a table with the states of one thing, which version 0.3.0 took, needs an option. */
static void
states_are_not_names(void **state)
{
    static const char *const cases[][5] = {{"pump", "idle", "heating", "idle", "heating"},
                                           {"pump", "running", "running", "stopped", "stopped"},
                                           {"wind", "S", "W", "S", "W"},
                                           {"Validatiestatus", "a", "b", "a", "b"},
                                           {"Bemerkung", "a", "b", "c", "d"},
                                           {"x", "", "new battery", "", "moved"},
                                           {"tariff", "T1", "T1", "T2", "T2"},
                                           {"uuid", "fa1", "fb2", "fc3", "fd4"}};
    char                     table[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *const *c = cases[i];
        snprintf(table, sizeof table,
                 "time,%s,value\n" AT_10 ",%s,1\n" AT_11 ",%s,2\n" AT_12 ",%s,3\n" AT_13 ",%s,4\n",
                 c[0], c[1], c[2], c[3], c[4]);
        expect(table, "t# 10:00 1;t# 11:00 2;t# 12:00 3;t# 13:00 4;");
    }
    expect_one_series((struct table_layout){0},
                      make_table("x,p", 60, 1, "a,1 a,2 a,3 b,4 b,5 b,6 a,7 a,8 a,9 b,8 b,7 b,6"));
    expect("time,wo,p\n" AT_10 ",a,1\n" AT_11 ",unknown,2\n", "t#p 10:00 1;t#p 11:00 2;");
    expect("time,p,q\n" AT_10 ",1,---\n" AT_11 ",2,---\n" AT_12 ",3,4\n",
           "t#p 10:00 1;t#p 11:00 2;t#p 12:00 3;t#q 12:00 4;");
    expect("time,topic,model,p\n" AT_10 ",x,a,1\n" AT_11 ",y,b,2\n", "x#p 10:00 1;y#p 11:00 2;");
    expect("name,time,host,p,said,topic\nm," AT_10 ",a,1,x,t\nm," AT_11 ",b,2,y,t\n",
           "t#p 10:00 1;t#p 11:00 2;");
}

/* Broken if a table that version 0.3.0 read correctly is refused, if a doubt goes unmentioned, or
 * if a table that it read wrongly is accepted. */
static void
doubts_are_warnings(void **state)
{
    static const char *const cases[][3] = {
        {"wo,p", "4711,20.1 4711,20.2 8150,20.3 8150,20.2", "?both '4711' and '8150'"},
        {"sponsor,p", "a,1.5 b,2.5 b,1.7 c,2.1 c,1.2 b,2.6 b,1.1 a,2.2 a,1.4 c,2.3",
         "?both 'a' and 'b'"},
        {"sponsor,p", "a,1.5 b,9.5 b,9.7 c,5.1 c,5.2 b,9.6 b,9.1 a,1.2 a,1.4 c,5.3",
         "!--name-column 2"},
        {"topic,room,p", "t,a,1 t,a,2 t,b,3 t,b,4", "?both 'a' and 'b'"},
        {"p", "1.8 1.9kW", "?taken to be in kW"},
        {"p", "1013hPa 1014mbar", "t#p 10:00 1013;t#p 10:01 1014;"},
        {"firmware", "1.2 1.2.1", "t#firmware 10:00 1.2;"},
        {"stored as,p", "raw,1", "t#p 10:00 1;"}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect(make_table(cases[i][0], 60, 1, cases[i][1]), cases[i][2]);
    expect(make_table("invoice,p", 86400, 1, "R-1,1.5 R-2,2.5 R-3,1.7"), "?--name-column 2");
    expect(make_table("shift,p", 43200, 1, "a,1 b,2 a,3 b,4"), "?--name-column 2");
    expect("time,p\n" AT_10 ",1.5\n" AT_11 ",2 kW\n", "?t#p 10:00 1.5;t#p 11:00 2;");
    expect("created_at,updated_at,p\n" AT_10 "," AT_12 ",1\n" AT_11 "," AT_13 ",2\n",
           "?t#p 10:00 1;t#p 11:00 2;");
    expect("measured,clock,p\n" AT_12 "," AT_10 ",1\n" AT_13 "," AT_11 ",2\n",
           "?t#p 12:00 1;t#p 13:00 2;");
    expect("Zeit;p\n20.05.2025 12:00;1.250\n", "?t#p 10:00 1.25;");
    expect("time;p\n" AT_10 ";1.5\n" AT_11 ";2,5\n" AT_12 ";1,125\n", "?t#p 12:00 1.125;");
    expect("Zeit;p\n20.05.2025 12:00;1.250\n20.05.2025 13:00;950\n", "!--decimal");
    expect("Zeit (MEZ);p\n20.05.2025 12:00;1\n", "t#p 10:00 1;");
    expect("time,p,timezone\n2025-05-20 12:00,1,local\n", "?t#p 10:00 1;");
    expect("ts,topic,value\n1747735200,a,1\n1747735200,b,2\n", "a# 10:00 1;b# 10:00 2;");
}

/* Broken if a row that a table has twice counts twice, or if a second pulse is taken for a copy. */
static void
identical_rows(void **state)
{
    const char *twice = "time,p\n" AT_10 ",1\n" AT_11 ",2\n" AT_11 ",2\n" AT_12 ",3\n";
    (void)state;
    expect(twice, "t#p 10:00 1;t#p 11:00 2;t#p 12:00 3;");
    expect_one_series((struct table_layout){.name_columns = LIST("none")}, twice);
    expect_one_series((struct table_layout){0}, make_table("p", 60, 2, "1 1 1 1 1 1 1 1"));
    expect_one_series((struct table_layout){0}, make_table("p", 60, 2, "1 1 2 2 3 4"));
}

/* Broken if a remark or a sum becomes a reading, or a reading becomes a header. */
static void
headers(void **state)
{
    (void)state;
    expect("Customer,A\nPeriod,2025-05-01,31\n\nStart,p\n" AT_10 ",1\nTotal,1\nThank you\n",
           "t#p 10:00 1;");
    expect("sep=,\n,X,X\n,a,b\n,Sum,Sum\nYYYY-MM-DD,[W],[W]\n" AT_10 ",1,2\n",
           "t#a 10:00 1;t#b 10:00 2;");
    expect("Zeit|W\xe4rme\r" AT_10 "|1\r", "t#Wärme 10:00 1;");
    expect("time,a\n" AT_10 ",1\nb,time\n2," AT_11 "\n", "t#a 10:00 1;t#b 11:00 2;");
    expect("When,1,2\n" AT_10 ",5,6\n", "t#1 10:00 5;t#2 10:00 6;");
    expect("20250521,1\n", "!--header");
    expect_with((struct table_layout){.header = "day,p"}, "20250521,1\n", "t#p 22:00 1;");
    expect_with((struct table_layout){.columns = LIST("b")}, "time,a,b\n" AT_10 ",1,2\n",
                "t#b 10:00 2;");
    expect_with((struct table_layout){.columns = LIST("c")}, "time,a,b\n" AT_10 ",1,2\n",
                "!no column 'c'");
}

/* Returns `head` and rows at a fixed pace.  `row` is for strftime(), and a count follows it. */
static const char *
make_log(const char *head, const char *row, time_t from, int step_s, int count)
{
    static char table[TEXT_BYTES];
    size_t      n = (size_t)snprintf(table, sizeof table, "%s", head);
    for (int i = 1; i <= count; i++, from += step_s) {
        n += strftime(table + n, sizeof table - n, row, gmtime(&from));
        n += (size_t)snprintf(table + n, sizeof table - n, ",%d\n", i);
    }
    return table;
}

/* Broken if a contradiction leaves the order of the dates as it was guessed, or if a stray row or
 * yearly readings change that order. */
static void
refuted_orders(void **state)
{
    const char *future =
        "time,p\n25.06.28 1:00,1\n25.06.28 2:00,2\n25.06.28 3:00,3\n25.06.28 4:00,4\n";
    const time_t may_1 = 1746057600;
    (void)state;
    expect("time,p\n25.05.20 23:00,1\n25.05.21 0:00,2\n", "t#p 21:00 1;t#p 22:00 2;");
    expect("time,p\n25.05.20,1\n25.05.21,2\n", "!--time-format");
    expect(make_log("time,p\n", "%y%m%d%H%M", may_1, 60, 5), "!--time-format such as");
    expect(future, "!nothing was imported: 4 rows would lie in the future");
    expect_one_series((struct table_layout){.time_format = "ymd"}, future);
    expect("time,p\n01.01.26 23:00,1\n01.02.26 1:00,2\n", "!t#p 2026-01-02T00:00 2;");
    expect("time,p\n01.01.20,1\n01.01.21,2\n", "t#p 2019-12-31T23:00 1;t#p 2020-12-31T23:00 2;");
    expect("time,p\n31.12.20,1\n31.12.21,2\n", "t#p 2020-12-30T23:00 1;t#p 2021-12-30T23:00 2;");
    expect(make_log("time,p\n05.13.2025,0\n", "%d.%m.%Y %RZ", may_1, 21600, 24),
           "!t#p 2025-05-01T00:00 1;");
    expect(make_log("time,p\n05/13/2025,0\n", "%d/%m/%Y %RZ", may_1, 86400, 55),
           "!t#p 2025-05-01T00:00 1;");
    expect(make_log("time,p\n01.05.52,0\n", "%d.%m.%y %RZ", may_1, 21600, 24),
           "!t#p 2025-05-01T00:00 1;");
}

/* Broken if a clock in another zone shifts the readings, or if a local clock needs an option. */
static void
refuted_zones(void **state)
{
    const time_t spring = 1743292800; /* 30 March 2025 */
    (void)state;
    expect(make_log("time,p\n", "%F %R", spring, 900, 20), "!--tz +01:00");
    const char *hours = make_log("time,p\n", "%F %R", spring, 3600, 5);
    expect(hours, "!--tz +01:00");
    expect_one_series((struct table_layout){.zone = "+01:00"}, hours);
    expect_with((struct table_layout){.zone = "Europe/Berlin"}, hours, "?summer time skips");
    expect(make_log("time,p\n2025-03-30 02:00,0\n", "%F %R", spring + 11700, 900, 8), "?T01:00 0;");
    expect("time,p\n2025-03-30 02:00,\n2025-03-30 03:00,1\n", "t#p 2025-03-30T01:00 1;");
    const char *ahead = make_log("time,p\n", "%F %R", NOW_MS / 1000, 3600, 9);
    expect(ahead, "!--tz Asia/Tokyo");
    expect_one_series((struct table_layout){.zone = "Asia/Tokyo"}, ahead);
}

/* Broken if units or methods become the names of fields, or if a remark does. */
static void
several_rows_of_titles(void **state)
{
    static const char *const heads[] = {
        "TOA5,Garden,CR1000,1234\nTIMESTAMP,a,b\nTS,Deg C,mm\n,Avg,Tot",
        "Date Time,a,b\n,Avg,Tot",
        "When,a,b\n,Avg,Avg",
        "When,a,b\n,Deg C,%",
        "Date,a,b\nTime,°C,%",
        "Station,Garden,North\nWhen,a,b",
        "Station,Garden,North\n,a,b",
        "Interval,hourly,\nWhen,a,b"};
    const char *twins = ",a,b\ntime,Avg,Avg\n" AT_10 ",1,2\n", *wanted = "t#a 10:00 1;t#b 10:00 2;";
    char        table[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof heads / sizeof *heads; i++) {
        snprintf(table, sizeof table, "%s\n" AT_10 ",1,2\n", heads[i]);
        expect(table, wanted);
    }
    expect(twins, "!--header");
    expect("time,kWh,b\n,Tot,W\n" AT_10 ",2000 Wh,2\n", "t#kWh 10:00 2;t#b 10:00 2;");
    expect(",a,b\ntime,°C,%\n" AT_10 ",1,2\n", "!--header");
    expect("Customer,Smith,Berlin\nWhen,W,V\n" AT_10 ",1,2\n", "t#W 10:00 1;t#V 10:00 2;");
    expect_with((struct table_layout){.header = "time,a,b"}, twins, wanted);
}

/* Broken if each row becomes a sensor, or if many sensors that report once become one. */
static void
counts_of_rows(void **state)
{
    const struct table_layout plain = {0};
    (void)state;
    expect_one_series(plain, make_table("measurement_id,p", 60, 1, "3,1.5 7,2.5 8,1.5 12,3.5"));
    expect_one_series(plain, make_table("Record ID,p", 60, 1, "r1,1.5 r2,2.5 r3,1.5 r4,3.5"));
    expect_one_series(plain, make_log("time,p,sensor_id\n", "%F %R,1.5", 1747735200, 60, 20));
    expect(make_log("time,p,sensor_id\n", "%F %R,1.5", 1747735200, 0, 20), "!t/20#p 08:00 1.5;");
}

/* Broken if a table of Home Assistant or InfluxDB needs an option. */
static void
other_programs(void **state)
{
    (void)state;
    expect("entity_id,state,last_changed\na,1," AT_10 "\na,unavailable," AT_11 "\nb,on," AT_10 "\n",
           "a# 10:00 1;b# 10:00 1;");
    expect("entity_id,state,last_changed\na,1.125," AT_10 "\nb,192.168.100.200," AT_10 "\n",
           "a# 10:00 1.125;");
    expect("entity_id,type,unit," AT_10 "," AT_11 "\na,grid,kWh,1,2\n,used,kWh,3\n",
           "a# 10:00 1;a# 11:00 2;used# 10:00 3;");
    expect("name,time,payload,p,topic\nm," AT_10 ",1,,a\nm," AT_10 ",,2,b\n",
           "a#payload 10:00 1;b#p 10:00 2;");
    expect("name,tags,time,p\nm,topic=a," AT_10 ",1\nname,tags,time,p\nm,topic=b," AT_10 ",2\n",
           "t/a#p 10:00 1;t/b#p 10:00 2;");
    expect("tags;time;p\nhost=a,topic=x;" AT_10 ";1\nhost=b,topic=x;" AT_10 ";2\n",
           "t/x/a#p 10:00 1;t/x/b#p 10:00 2;");
    expect("name,time,p,topic\nm,1747735200,1,x\nn,1747735260,2,x\n",
           "x/m#p 10:00 1;x/n#p 10:01 2;");
    expect("name: m\ntime       a  topic b\n----       -  ----- -\n1747735200    küche 2\n",
           "küche#b 10:00 2;");
    expect("#group,false,true,false,false,true,true\n,table,_start,_time,_value,_field,place\n"
           ",0," AT_10 "," AT_11 ",1,p,a\n,1," AT_10 "," AT_11 ",2,p,b\n",
           "t/a#p 11:00 1;t/b#p 11:00 2;");
}

/* Broken if merging the spool's runs loses a reading, or changes the order of repeats. */
static void
many_readings_are_sorted(void **state)
{
    enum { COUNT = 500000 };
    struct spool   s;
    struct spooled item, last = {0};
    struct prng    r     = {1};
    int64_t        count = 0, topic_count = 0;
    (void)state;
    spool_open(&s);
    for (int64_t i = 0; i < COUNT; i++) {
        int64_t ms = (int64_t)prng_below(&r, 1000) - 500;
        item       = (struct spooled){i % 3 ? STR("a") : STR("b"), ms * NS_PER_MS,
                                .reading= {STR(""), .number = (double)(ms * COUNT + i)}};
        spool_add(&s, &item, NULL);
    }
    spool_rewind(&s);
    assert_true(s.heap_count > 2);
    for (; spool_next(&s, &item); last = item, count++)
        if (str_eq(item.topic, last.topic))
            assert_true(item.time_ns > last.time_ns && item.reading.number > last.reading.number);
        else
            topic_count++;
    assert_true(count == COUNT && topic_count == 2);
    spool_close(&s);
}

/* Broken if an overwritten reading survives because its successor lies in another run. */
static void
the_last_repeat_wins_across_runs(void **state)
{
    enum { TIMES = 1000, ROUNDS = 400 };
    struct spool   s;
    struct spooled item;
    int64_t        count = 0;
    (void)state;
    spool_open(&s);
    s.keeps_last = true;
    for (int64_t i = 0; i < TIMES * ROUNDS; i++) {
        const int64_t        round = i / TIMES;
        const struct reading r     = {i % 2 ? STR("x") : STR("y"), .number = (double)round};
        item                       = (struct spooled){STR("a"), i % TIMES / 2, .reading = r};
        spool_add(&s, &item, NULL);
    }
    spool_recount(&s);
    assert_true(s.heap_count > 1);
    for (; spool_next(&s, &item); count++)
        assert_true(item.time_ns == count / 2 && item.reading.number == ROUNDS - 1);
    assert_true(count == TIMES && s.latest->series->count == TIMES / 2 &&
                s.latest->series->min == ROUNDS - 1);
    spool_close(&s);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forms_of_times),
        cmocka_unit_test(unclear_times),
        cmocka_unit_test(zones),
        cmocka_unit_test(numbers_and_units),
        cmocka_unit_test(names),
        cmocka_unit_test(headers),
        cmocka_unit_test(unclear_names),
        cmocka_unit_test(states_are_not_names),
        cmocka_unit_test(ids_under_unknown_titles),
        cmocka_unit_test(shared_times),
        cmocka_unit_test(sums_without_labels),
        cmocka_unit_test(several_columns_of_dates),
        cmocka_unit_test(doubts_are_warnings),
        cmocka_unit_test(identical_rows),
        cmocka_unit_test(refuted_orders),
        cmocka_unit_test(refuted_zones),
        cmocka_unit_test(several_rows_of_titles),
        cmocka_unit_test(counts_of_rows),
        cmocka_unit_test(other_programs),
        cmocka_unit_test(many_readings_are_sorted),
        cmocka_unit_test(the_last_repeat_wins_across_runs),
    };
    setenv("TZ", "Europe/Berlin", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
