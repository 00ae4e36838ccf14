/* Sets of ids against the bits of a number, which has 32 seqs for each of two streams. */
#include "history/series/ids.h"

#include "base/prng.h"
#include "tests/unit.h"

enum { SEQS = 32 };

static uint64_t
make_bits(struct id_range r)
{
    uint64_t bits = 0;
    for (uint64_t seq = r.first; seq <= r.last; seq++)
        bits |= UINT64_C(1) << ((r.stream - 1) * SEQS + seq - 1) % 64;
    return bits;
}

static void
expect_bits(const struct ids *set, uint64_t expected)
{
    uint64_t bits = 0;
    IDS_EACH (r, set) {
        assert_true(r->first <= r->last);
        assert_true(r == set->at || r[-1].stream < r->stream ||
                    (r[-1].stream == r->stream && r[-1].last + 1 < r->first));
        bits |= make_bits(*r);
    }
    assert_int_equal(bits, expected);
    assert_int_equal(ids_size(set), __builtin_popcountll(expected));
}

static uint64_t
change_at_random(struct ids *set, uint64_t bits, struct prng *random)
{
    struct id_range r = {.stream = 1 + prng_below(random, 2)};
    r.first           = 1 + prng_below(random, SEQS - 6);
    r.last            = r.first - 1 + prng_below(random, 8);
    assert_int_equal(ids_meet(set, r), (bits & make_bits(r)) != 0);
    if (prng_below(random, 2) == 0) {
        ids_remove(set, r);
        return bits & ~make_bits(r);
    }
    ids_add(set, r);
    return bits | make_bits(r);
}

/* Broken if an operation lost or invented an id, or left ranges that touch. */
static void
operations_agree_with_bits(void **state)
{
    (void)state;
    struct ids  a = {0}, b = {0};
    struct prng random = {1};
    for (uint64_t i = 0, x = 0, y = 0; i < 20000; i++) {
        x = change_at_random(&a, x, &random);
        y = change_at_random(&b, y, &random);
        if (i % 30 == 0) {
            ids_unite(&a, &b);
            x |= y;
        } else if (i % 30 == 10) {
            ids_subtract(&a, &b);
            x &= ~y;
        } else if (i % 30 == 20) {
            ids_intersect(&a, &b);
            x &= y;
        }
        expect_bits(&a, x);
    }
    ids_clear(&a);
    ids_clear(&b);
}

/* Broken if the bytes of a set changed, or if coarsening lost an id or joined two streams. */
static void
a_set_is_read_written_and_coarsened(void **state)
{
    (void)state;
    const struct str bytes = STR("\3\1\1\2\1\5\5\2\7\7");
    struct ids       set   = {0};
    struct buf       out   = {0};
    for (size_t n = 0; n <= bytes.n; n++) {
        ids_clear(&set);
        assert_int_equal(ids_read(&set, &(struct str){bytes.p, n}), n == bytes.n);
    }
    ids_add(&set, id_range_of((struct mark){0}));
    ids_write(&set, &out);
    assert_true(str_eq(buf_str(&out), bytes));
    ids_coarsen(&set);
    expect_bits(&set, 0x400000001f);
    ids_clear(&set);
    buf_fini(&out);
}

/* Broken if a peer could make a set slow with unsorted ranges, or overflow a seq. */
static void
malformed_sets_are_refused(void **state)
{
    (void)state;
    struct str bad[] = {STR("\2\2\1\1\1\1\1"), STR("\2\1\1\5\1\5\6"),
                        STR("\1\1\1\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"),
                        STR("\1\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\1\1")};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct ids set = {0};
        assert_false(ids_read(&set, &bad[i]));
        ids_clear(&set);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operations_agree_with_bits),
        cmocka_unit_test(a_set_is_read_written_and_coarsened),
        cmocka_unit_test(malformed_sets_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
