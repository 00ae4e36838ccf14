#include "jetstream/subject.h"

#include "base/prng.h"
#include "core/topics/filter.h"
#include "tests/unit.h"

static struct buf out;

static void
assert_out(const char *want)
{
    if (!str_eq(buf_str(&out), str_of(want)))
        fail_msg("'%.*s' instead of '%s'", STR_ARG(buf_str(&out)), want);
    buf_reset(&out);
}

/* Broken if the streams of an earlier release could not be read any more. */
static void
the_texts_never_change(void **state)
{
    static const char *const row[][2] = {
        {"home/living room/2.5", "home.living=20room.2=2E5._"},
        {"/a//", "=.a.=.=._"},
        {"*/>/=/_/\xc3\xbc", "=2A.=3E.=3D._.=C3=BC._"},
        {"a/+/#", "a.*.>"},
        {"+", "*._"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        subject_put(&out, str_of(row[i][0]));
        assert_out(row[i][1]);
    }
    assert_int_equal(subject_stream(STR("stocks"), 8), 3);
    assert_int_equal(subject_stream(STR("stocks"), 61), 16);
    header_put_value(&out, STR("a: Nats-Rollup=N\n"));
    assert_out("a:=20=4Eats-Rollup=3DN=0A");
}

static struct str
random_name(struct prng *dice, bool is_filter, uint8_t room[64])
{
    static const char *const level[] = {"a", "b", "",  "_",        "=", ".",
                                        " ", "*", ">", "\xc3\xa9", "+", "#"};
    uint8_t                 *at      = room;
    for (uint64_t left = 1 + prng_next(dice) % 4; left > 0; left--) {
        uint64_t pick = prng_next(dice);
        str_copy(&at, str_of(level[pick % 3 == 0 ? pick / 3 % 10
                                   : is_filter   ? (pick / 3 % 4 + 10) % 12
                                                 : pick / 3 % 2]));
        str_copy(&at, left > 1 ? STR("/") : STR(""));
    }
    return (struct str){room, (size_t)(at - room)};
}

/* Returns whether a subject matches a pattern, by the rules of the NATS servers. */
static bool
matches(struct str pattern, struct str subject)
{
    while (pattern.n > 0 && subject.n > 0) {
        struct str want = str_cut(pattern, 0, str_index(pattern, '.'));
        struct str have = str_cut(subject, 0, str_index(subject, '.'));
        if (str_eq(want, STR(">")))
            return true;
        if (!str_eq(want, STR("*")) && !str_eq(want, have))
            return false;
        pattern = str_cut(pattern, want.n + 1, pattern.n);
        subject = str_cut(subject, have.n + 1, subject.n);
    }
    return pattern.n == 0 && subject.n == 0;
}

/* Broken if a topic decodes to a different topic, or if the pattern of a filter misses the subject
 * of a topic that the filter matches. */
static void
topics_come_back_and_filters_match(void **state)
{
    struct prng dice    = {1};
    uint32_t    matched = 0;
    (void)state;
    for (int i = 0; i < 100000; i++) {
        uint8_t    room[3][64], back_room[TOPIC_BYTES_MAX];
        struct str topic     = random_name(&dice, false, room[0]), back;
        struct str filter[2] = {random_name(&dice, true, room[1]),
                                random_name(&dice, true, room[2])};
        if (topic_problem(topic) || filter_problem(filter[0]) || filter_problem(filter[1]))
            continue;
        subject_put(&out, topic);
        size_t end = out.n;
        assert_true(subject_get(buf_str(&out), back_room, &back) && str_eq(back, topic));
        subject_put(&out, filter[0]);
        size_t common = out.n;
        subject_put_common(&out, filter, 2);
        struct str all = buf_str(&out), subject = str_cut(all, 0, end);
        assert_int_equal(matches(str_cut(all, end, common), subject),
                         filter_match(filter[0], topic));
        if (filter_match(filter[0], topic) || filter_match(filter[1], topic))
            assert_true(matches(str_cut(all, common, all.n), subject));
        matched += filter_match(filter[0], topic);
        buf_reset(&out);
    }
    assert_true(matched > 1000);
}

/* Broken if another program could publish a subject that decodes to a topic that clients may not
 * use, or a second subject that decodes to the same topic. */
static void
other_subjects_have_no_topic(void **state)
{
    static const char *const wrong[] = {
        "",     "_",     "a",     "a._.b", "a.._",  "=61._", "=2e._", "=2._",
        "a=._", "=2F._", "=00._", "=FF._", "=23._", "a b._", "=._",   "=24hearsay.user._"};
    uint8_t    room[TOPIC_BYTES_MAX];
    struct str topic;
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        if (subject_get(str_of(wrong[i]), room, &topic))
            fail_msg("'%s' is a topic", wrong[i]);
    for (int bytes = TOPIC_BYTES_MAX - 1; bytes <= TOPIC_BYTES_MAX + 1; bytes++) {
        buf_sayf(&out, "%0*d.=._", bytes, 0);
        assert_int_equal(subject_get(buf_str(&out), room, &topic), bytes < TOPIC_BYTES_MAX);
        buf_reset(&out);
    }
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(the_texts_never_change),
        cmocka_unit_test(topics_come_back_and_filters_match),
        cmocka_unit_test(other_subjects_have_no_topic),
    };
    buf_init(&out, 0);
    int failed = cmocka_run_group_tests_name("subject", test, NULL, NULL);
    buf_fini(&out);
    return failed;
}
