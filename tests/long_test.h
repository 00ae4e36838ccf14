/* long_test.h - marks a unit test or scenario that takes well over a second of processor time.
 * `./test` leaves such a test to `./test all`.  The marker stands above the test. */
#ifndef TESTS_LONG_TEST_H
#define TESTS_LONG_TEST_H

/* Both texts have to last as long as the process. */
void unit_mark_long(const char *path, const char *name);

#define LONG_TEST(name)                                                                            \
    __attribute__((constructor)) static void mark_##name(void)                                     \
    {                                                                                              \
        unit_mark_long(__FILE__, #name);                                                           \
    }                                                                                              \
    struct needs_a_semicolon

#endif
