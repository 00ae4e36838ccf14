#include "jetstream/notice.h"

#include "tests/unit.h"

/* Broken if a broker takes a message for one of another topic, or reads beyond a short batch. */
static void
notices_come_back_wherever_the_batch_is_cut(void **state)
{
    const struct notice sent[] = {{3, 1000, STR("hall/25/power")},
                                  {3, 1001, STR("hall/17/power")},
                                  {63, 7, STR("hall/1717/power")},
                                  {3, 999, STR("aa")},
                                  {0, UINT64_MAX, STR("aaa")},
                                  {0, 1, STR("aaa")},
                                  {0, 2, STR("a")}};
    enum { COUNT = sizeof sent / sizeof *sent };
    struct notice_context context = {0};
    struct buf            batch;
    size_t                end[COUNT];
    (void)state;
    buf_init(&batch, 0);
    for (size_t i = 0; i < COUNT; i++) {
        notice_put(&batch, &context, &sent[i]);
        end[i] = batch.n;
    }
    assert_true(str_eq(str_cut(buf_str(&batch), end[0], end[1]), STR("\3\1\5\6\00217")));
    for (size_t cut = 0; cut <= batch.n; cut++) {
        struct str    rest = str_cut(buf_str(&batch), 0, cut);
        struct notice n;
        context = (struct notice_context){0};
        for (size_t i = 0; i < COUNT && end[i] <= cut; i++) {
            assert_true(notice_get(&rest, &context, &n));
            assert_true(n.log_index == sent[i].log_index && n.seq == sent[i].seq);
            assert_true(str_eq(n.topic, sent[i].topic));
        }
        assert_false(notice_get(&rest, &context, &n));
    }
    buf_fini(&batch);
}

/* Broken if a notice can name a log or a byte that does not exist. */
static void
malformed_notices_are_refused(void **state)
{
    struct str bad[] = {STR("\100\1\0\0\1a"), STR("\0\1\200\4\1\0"), STR("\0\1\200\4\0\1a")};
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct notice_context context = {.topic_bytes = TOPIC_BYTES_MAX};
        struct notice         n;
        assert_false(notice_get(&bad[i], &context, &n));
    }
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(notices_come_back_wherever_the_batch_is_cut),
        cmocka_unit_test(malformed_notices_are_refused),
    };
    return cmocka_run_group_tests_name("notice", test, NULL, NULL);
}
