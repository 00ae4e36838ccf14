/* Tests of which messages the rows of records reflect, checked against a plain list of all
 * messages. */
#include "core/types/types_missed.h"

#include "base/prng.h"
#include "tests/unit.h"

#include <string.h>

enum { STREAMS = 3, SEQS = 64 };

/* For each message of a stream, from 1 on: is it in the log, and is it represented? */
struct model {
    uint64_t head[STREAMS + 1], told[STREAMS + 1];
    bool     seen[STREAMS + 1][SEQS + 1];
};

static void
compare(const struct missed_set *s, const struct model *m)
{
    for (uint64_t stream = 1; stream <= STREAMS; stream++) {
        uint64_t upto = 0;
        for (uint64_t seq = 1; seq <= SEQS; seq++) {
            struct mark mark = {stream, seq};
            assert_int_equal(missed_is_reflected(s, mark, m->head[stream]), m->seen[stream][seq]);
            assert_int_equal(missed_is_from_peer(s, mark), seq <= m->told[stream]);
            if (m->seen[stream][seq] && upto == seq - 1)
                upto = seq;
        }
        assert_int_equal(missed_upto(s, stream, m->head[stream]), upto);
    }
    for (uint32_t i = 1; i < s->count; i++) {
        const struct missed *a = &s->at[i - 1], *b = &s->at[i];
        assert_true(a->stream < b->stream || a->last + (a->first > 0) < b->first);
    }
}

/* Broken when a broker takes a record from a peer that it saw deleted, or refuses one that it never
 * saw. */
static void
it_knows_what_was_seen(void **state)
{
    (void)state;
    struct prng r = {23};
    for (int round = 0; round < 300; round++) {
        struct missed_set s = {0};
        struct model      m = {0};
        for (int step = 0; step < 30; step++) {
            uint64_t stream = 1 + prng_below(&r, STREAMS), *head = &m.head[stream];
            uint64_t last = *head + 1 + prng_below(&r, 5), upto = 1 + prng_below(&r, SEQS);
            if (prng_below(&r, 4) == 0) { /* the rows of a peer */
                bool is_news = missed_upto(&s, stream, *head) < upto;
                assert_int_equal(missed_adopt_peer_rows(&s, (struct mark){stream, upto}, *head),
                                 is_news);
                if (is_news)
                    m.told[stream] = upto;
                for (uint64_t seq = 1; seq <= upto; seq++)
                    m.seen[stream][seq] = true;
            } else if (*head > 0 && prng_below(&r, 3) == 0) { /* a run of a peer's rows */
                struct missed run     = {stream, 1 + prng_below(&r, *head), 0};
                bool          is_news = false;
                run.last              = run.first + prng_below(&r, 8);
                for (uint64_t seq = run.first; seq <= run.last && seq <= *head; seq++) {
                    is_news |= !m.seen[stream][seq];
                    m.seen[stream][seq] = true;
                }
                assert_int_equal(missed_remove(&s, &run), is_news);
            } else if (last <= SEQS) { /* the log goes on, perhaps with a gap */
                bool is_gap = prng_below(&r, 2);
                if (is_gap)
                    missed_add(&s, stream, *head + 1, last);
                for (uint64_t seq = *head + 1; seq <= last; seq++)
                    m.seen[stream][seq] |= !is_gap;
                *head = last;
            }
            compare(&s, &m);
        }
        missed_fini(&s);
    }
}

/* Broken when a gap that is found again counts twice, or swallows what lies before it. */
static void
ranges_grow_together(void **state)
{
    struct missed_set s = {0};
    (void)state;
    assert_true(missed_add(&s, 7, 10, 12));
    assert_false(missed_add(&s, 7, 11, 12));
    assert_true(missed_add(&s, 7, 8, 11));
    assert_int_equal(s.at[0].last, 12);
    assert_true(missed_add(&s, 7, 2, 3));
    assert_int_equal(s.count, 2);
    assert_true(missed_add(&s, 7, 20, 22));
    assert_true(missed_add(&s, 7, 5, 30));
    assert_int_equal(s.count, 2);
    assert_int_equal(s.at[1].first, 5);
    assert_int_equal(s.at[1].last, 30);
    missed_fini(&s);
}

/* Broken when a log full of holes takes memory without end. */
static void
their_number_is_limited(void **state)
{
    struct missed_set s = {0};
    (void)state;
    for (uint64_t i = 1; i <= MISSED_RANGES_MAX; i++)
        missed_append(&s, &(struct missed){7, 2 * i, 2 * i});
    assert_true(
        missed_add(&s, 7, 4 * (uint64_t)MISSED_RANGES_MAX, 4 * (uint64_t)MISSED_RANGES_MAX));
    assert_int_equal(s.count, MISSED_RANGES_MAX);
    const uint64_t inside = 3 * (uint64_t)MISSED_RANGES_MAX;
    assert_true(missed_remove(&s, &(struct missed){7, inside, inside}));
    assert_int_equal(s.count, MISSED_RANGES_MAX);
    missed_fini(&s);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_knows_what_was_seen),
        cmocka_unit_test(ranges_grow_together),
        cmocka_unit_test(their_number_is_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
