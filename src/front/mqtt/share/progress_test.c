/* The progress of a share, and the lives to which progresses belong. */
#include "tests/unit.h"

#include "base/prng.h"
#include "core/types/vector.h"
#include "front/mqtt/share/life.h"
#include "front/mqtt/share/progress.h"

enum { BROKERS = 3, STREAMS = 3, SEQS = 60 };

/* Merges as a peer does: through the encoded form. */
static bool
merge_encoded(struct share_progress *to, const struct share_progress *from, uint64_t slots)
{
    struct share_progress decoded;
    struct buf            b;
    uint64_t              returned = 0;
    buf_init(&b, 0);
    share_progress_init(&decoded);
    share_progress_encode(from, slots, &b);
    assert_true(share_progress_decode(&decoded, buf_str(&b)));
    bool has_changed = share_progress_merge(to, &decoded, &returned);
    share_progress_fini(&decoded);
    buf_fini(&b);
    return has_changed;
}

/* Reads one stream up to `last`, and holds each new message of `slots`. */
static void
read_up_to(struct share_progress *p, uint64_t broker, uint64_t slots, struct mark last)
{
    for (struct mark m = {last.stream, 1}; m.seq <= last.seq; m.seq++)
        if (share_progress_slot_of(m) & slots && share_progress_state_of(p, m) == PROGRESS_NEW)
            share_progress_change(
                p, &(struct share_message){.mark = m, .state = PROGRESS_SENT, .broker = broker});
    share_progress_raise(p, slots, &(struct vector){&last, 1, 1});
}

static void
act_at_random(struct share_progress p[BROKERS], struct prng *r, bool is_finished[][SEQS + 1])
{
    uint64_t    at    = prng_below(r, BROKERS);
    uint64_t    slots = PROGRESS_ALL_SLOTS << prng_below(r, 64);
    struct mark m     = {1 + prng_below(r, STREAMS), 0};
    m.seq             = 1 + prng_below(r, SEQS);
    uint64_t what     = prng_below(r, 20);
    if (what == 0) {
        read_up_to(&p[at], at + 1, slots, m);
    } else if (what < 3) {
        merge_encoded(&p[at], &p[prng_below(r, BROKERS)], slots);
    } else if (what < 7 && share_progress_is_held(share_progress_state_of(&p[at], m))) {
        share_progress_change(&p[at],
                              &(struct share_message){.mark = m, .state = PROGRESS_RETURNED});
    } else if (what >= 10) {
        share_progress_finish(&p[at], m);
        is_finished[m.stream][m.seq] = true;
    }
}

static void
check_agreement(const struct share_progress p[BROKERS], bool is_finished[][SEQS + 1])
{
    struct vector floor;
    vector_init(&floor);
    share_progress_floor(&p[0], PROGRESS_ALL_SLOTS, true, &floor);
    for (struct mark m = {1, 0}; m.stream <= STREAMS; m.stream++)
        for (m.seq = 1; m.seq <= SEQS; m.seq++) {
            enum share_message_state state = share_progress_state_of(&p[0], m);
            assert_int_equal(state == PROGRESS_DONE, is_finished[m.stream][m.seq]);
            assert_true(state == PROGRESS_DONE || !vector_has(&floor, m));
            for (int i = 1; i < BROKERS; i++)
                assert_int_equal(share_progress_state_of(&p[i], m), state);
        }
    vector_fini(&floor);
}

/* Broken if merging made an unfinished message finished, forgot a finished one, or left two brokers
 * with different states of a message. */
static void
merging_keeps_the_truth(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct prng           r = {seed};
        struct share_progress p[BROKERS];
        bool                  is_finished[STREAMS + 1][SEQS + 1] = {{false}};
        for (int i = 0; i < BROKERS; i++)
            share_progress_init(&p[i]);
        for (int step = 0; step < 300; step++)
            act_at_random(p, &r, is_finished);
        for (int i = 0; i < 2 * BROKERS; i++)
            merge_encoded(&p[(i + 1) % BROKERS], &p[i % BROKERS], PROGRESS_ALL_SLOTS);
        assert_false(merge_encoded(&p[0], &p[1], PROGRESS_ALL_SLOTS));
        check_agreement(p, is_finished);
        for (int i = 0; i < BROKERS; i++)
            share_progress_fini(&p[i]);
    }
}

/* Broken if a progress grew with the number of finished messages. */
static void
finished_messages_take_no_room(void **state)
{
    (void)state;
    struct share_progress p;
    share_progress_init(&p);
    for (struct mark m = {7, 1}; m.seq <= 1000; m.seq++)
        assert_true(share_progress_finish(&p, m));
    for (int slot = 0; slot < PROGRESS_SLOTS; slot++)
        share_progress_raise(&p, UINT64_C(1) << slot,
                             &(struct vector){&(struct mark){7, 1000}, 1, 1});
    assert_int_equal(p.by_mark.count, 0);
    assert_int_equal(p.part_count, 1);
    assert_false(share_progress_finish(&p, (struct mark){7, 5}));
    share_progress_fini(&p);
}

/* Broken if a frame or row that is cut short were accepted, or a damaged one crashed the broker. */
static void
damaged_text_is_refused(void **state)
{
    (void)state;
    struct share_progress p, decoded;
    struct buf            b;
    uint8_t               text[1024];
    buf_init(&b, 0);
    share_progress_init(&p);
    read_up_to(&p, 1, UINT32_MAX, (struct mark){300, 20});
    share_progress_encode(&p, PROGRESS_ALL_SLOTS, &b);
    assert_true(b.n <= sizeof text);
    for (size_t at = 0; at < b.n; at++) {
        share_progress_init(&decoded);
        assert_false(share_progress_decode(&decoded, str_cut(buf_str(&b), 0, at)));
        share_progress_fini(&decoded);
        memcpy(text, buf_str(&b).p, b.n);
        text[at] ^= 0x85;
        share_progress_init(&decoded);
        if (share_progress_decode(&decoded, (struct str){text, b.n}))
            assert_true(decoded.part_count <= PROGRESS_SLOTS);
        share_progress_fini(&decoded);
    }
    share_progress_fini(&p);
    buf_fini(&b);
}

/* Broken if a broker that knew nothing of a share discarded its backlog, or a broker that was away
 * brought back a share that had ended. */
static void
the_right_life_wins(void **state)
{
    (void)state;
    const struct share_life unknown = {0}, proposed = {SHARE_PROPOSED, 1, 1, true};
    const struct share_life old       = {SHARE_ESTABLISHED, 10, 2, false};
    const struct share_life young     = {SHARE_ESTABLISHED, 20, 3, false};
    const struct share_life successor = {SHARE_ESTABLISHED, 20, 4, true};
    assert_int_equal(share_life_judge(&unknown, false, &unknown, false), SHARE_LIFE_KEEP);
    assert_int_equal(share_life_judge(&unknown, false, &proposed, true), SHARE_LIFE_REPLACE);
    assert_int_equal(share_life_judge(&proposed, true, &proposed, true), SHARE_LIFE_COMBINE);
    assert_int_equal(share_life_judge(&proposed, true, &old, false), SHARE_LIFE_REPLACE);
    assert_int_equal(share_life_judge(&old, false, &proposed, true), SHARE_LIFE_KEEP);
    assert_int_equal(share_life_judge(&old, false, &old, true), SHARE_LIFE_MERGE);
    assert_int_equal(share_life_judge(&old, false, &young, true), SHARE_LIFE_KEEP);
    assert_int_equal(share_life_judge(&young, true, &old, false), SHARE_LIFE_REPLACE);
    assert_int_equal(share_life_judge(&successor, true, &old, true), SHARE_LIFE_REPLACE);
    assert_int_equal(share_life_judge(&successor, true, &old, false), SHARE_LIFE_KEEP);
    assert_int_equal(share_life_judge(&old, false, &successor, true), SHARE_LIFE_REPLACE);
    assert_int_equal(share_life_judge(&old, false, &successor, false), SHARE_LIFE_KEEP);
    assert_int_equal(share_life_judge(&successor, false, &old, false), SHARE_LIFE_KEEP);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(merging_keeps_the_truth),
        cmocka_unit_test(finished_messages_take_no_room),
        cmocka_unit_test(damaged_text_is_refused),
        cmocka_unit_test(the_right_life_wins),
    };
    return cmocka_run_group_tests_name("share progress", tests, NULL, NULL);
}
