#include "base/host.h"

#include "tests/unit.h"

static void
numbers_are_whole_addresses(void **state)
{
    /* Broken when a port number or an incomplete address is accepted as a host. */
    (void)state;
    static const char *const bad[]  = {"3001",         "0",         "2130706433",    "0x7f000001",
                                       "017700000001", "10.1",      "10.1.5",        "10.0.0.010",
                                       "1.2.3.256",    "1.2.3.4.5", "127.01",        "127.0.0.01",
                                       "0x7f.0.0.1",   "http://a",  "tcp://10.0.0.1"};
    static const char *const good[] = {
        "localhost", "127.0.0.1",    "127.1", "127.0.1", "192.168.1.10",   "0.0.0.0", "a.1",
        "::1",       "123456789012", "3com",  "1.2.3.x", "broker-1.2.3.4", "",        "1-2"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (!host_problem(str_of(bad[i])))
            fail_msg("taken: %s", bad[i]);
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        if (host_problem(str_of(good[i])))
            fail_msg("refused: %s", good[i]);
}

int
main(void)
{
    const struct CMUnitTest test[] = {cmocka_unit_test(numbers_are_whole_addresses)};
    return cmocka_run_group_tests_name("host", test, NULL, NULL);
}
