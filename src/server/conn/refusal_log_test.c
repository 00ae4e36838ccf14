/* Broken if refusals could fill the log, hide each other, or go uncounted. */
#include "server/conn/refusal_log.h"

#include "base/trace.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>

static struct {
    uint64_t count, left_out;
    char     last[1024];
} lines;

static void
collect_line(void *ctx, enum trace_level level, const char *line)
{
    (void)ctx;
    (void)level;
    lines.count++;
    lines.left_out += strtoull(line, NULL, 10);
    snprintf(lines.last, sizeof lines.last, "%s", line);
}

static struct refusal_log *
log_fixture(void)
{
    memset(&lines, 0, sizeof lines);
    trace_set_sink(collect_line, NULL);
    return refusal_log_new();
}

static void
refuse_client(struct refusal_log *log, uint32_t host, const char *client, uint32_t ms)
{
    char address[ADDRESS_TEXT_BYTES];
    snprintf(address, sizeof address, "10.0.0.%u:%u", host, ms % 50000);
    const struct refusal what = {.kind = REFUSAL_CONNECTION, .code = "c", .client = str_of(client)};
    refusal_log_add(log, &(struct refusal_report){what, address, "cause; remedy", {ms}, {ms}, 0});
}

static void
sums_up_repeats_ever_more_rarely(void **state)
{
    struct refusal_log *log = log_fixture();
    (void)state;
    for (uint32_t ms = 0; ms < 5; ms++)
        refuse_client(log, 1, "plug", ms);
    assert_true(refusal_log_tick(log, (struct mono){9999}));
    assert_int_equal(lines.count, 1);
    assert_false(refusal_log_tick(log, (struct mono){10000}));
    assert_string_equal(lines.last, "refused the connection from 10.0.0.1:4, client 'plug': cause; "
                                    "remedy (4 more times in 10 s)");
    assert_int_equal(refusal_log_earlier(log, NULL)->count, 5);
    for (uint32_t s = 11; s <= 3600; s++)
        refuse_client(log, 1, "plug", s * 1000);
    assert_int_equal(lines.count, 11);
    assert_non_null(strstr(lines.last, "(600 more times in 600 s)"));
    refusal_log_free(log);
}

/* Refuses 10,000 different clients a second, for five seconds. */
static void
flood_log(struct refusal_log *log, uint32_t hosts)
{
    char client[16];
    for (uint32_t i = 1; i <= 50000; i++) {
        snprintf(client, sizeof client, "%u", i);
        refuse_client(log, i % hosts, client, i / 10);
        if (i % 10000 == 0)
            refusal_log_tick(log, (struct mono){i / 10});
    }
    assert_int_equal(lines.count - 5 + lines.left_out, 50000);
}

static void
one_address_hides_no_other(void **state)
{
    struct refusal_log *log = log_fixture();
    (void)state;
    flood_log(log, 1);
    assert_int_equal(lines.count, 30 + 5 * 2);
    refuse_client(log, 7, "plug", 5000);
    assert_non_null(strstr(lines.last, "'plug'"));
    refusal_log_free(log);
}

static void
many_addresses_get_four_lines_a_second(void **state)
{
    struct refusal_log *log   = log_fixture();
    uint32_t            count = 0;
    (void)state;
    flood_log(log, 250);
    assert_int_equal(lines.count, 100 + 5 * 4);
    for (const struct kept_refusal *r = NULL; (r = refusal_log_earlier(log, r)); count++)
        assert_int_equal(strtoul(r->client, NULL, 10), 50000 - count);
    assert_int_equal(count, REFUSALS_KEPT);
    refusal_log_free(log);
}

static void
names_leave_room_for_the_remedy(void **state)
{
    struct refusal_log *log        = log_fixture();
    char                name[2000] = "";
    (void)state;
    for (int byte = 1; byte <= UINT8_MAX; byte++) {
        memset(name, byte, sizeof name - 1);
        const struct refusal what = {REFUSAL_PUBLISH, "c",          str_of(name),
                                     str_of(name),    str_of(name), false};
        refusal_log_add(log, &(struct refusal_report){
                                 what, "10.0.0.1:1", "remedy", {(uint64_t)byte * 1000}, {0}, 0});
        assert_int_equal(lines.count, byte);
        assert_non_null(strstr(lines.last, "...': remedy"));
        assert_in_range(strlen(lines.last), 0, 600);
    }
    refusal_log_free(log);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(sums_up_repeats_ever_more_rarely),
        cmocka_unit_test(one_address_hides_no_other),
        cmocka_unit_test(many_addresses_get_four_lines_a_second),
        cmocka_unit_test(names_leave_room_for_the_remedy),
    };
    return cmocka_run_group_tests_name("refusal_log", test, NULL, NULL);
}
