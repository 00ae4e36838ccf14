/* Tests the verdicts about a worker's result, and the text in which it travels. */
#include "core/groups/groups_result.h"
#include "tests/unit.h"

#include "core/groups/groups_handover.h"
#include "core/groups/groups_pause.h"
#include "core/groups/groups_token.h"
#include "tests/group_kit.h"

enum { ASKED, HOLDER, WORKER = 7 };

static struct office     o;
static const struct mark first = {OFFICE_STREAM, 1};

static void
take_at_holder(void)
{
    o.gives = 0;
    group_wait(office_group(&o, HOLDER), WORKER, 2);
    office_run(&o);
}

/* Returns a result for the first of the holder's two messages. */
static struct group_result
result_fixture(enum group_verb verb)
{
    struct group_result r;
    office_open(&o, 2);
    o.published = 2;
    for (; o.read < 2; o.read++)
        group_on_message(office_group(&o, ASKED), (struct mark){OFFICE_STREAM, o.read + 1},
                         (struct wall){1}, STR("t"), 0);
    take_at_holder();
    group_result_init(&r, office_group(&o, ASKED), 1);
    r.marks[r.count++] = first;
    r.verb             = verb;
    r.token            = group_lease_token(office_group(&o, HOLDER), first);
    return r;
}

static void
close_fixture(struct group_result *r)
{
    group_result_fini(r);
    office_close(&o);
}

/* Returns the number of questions that the holder got. */
static int
forward_result(struct group_result *r)
{
    struct buf text      = {0};
    int        questions = 0;
    group_apply_result(office_group(&o, ASKED), r, o.now);
    group_result_write(r, &text);
    for (bool asks = true; asks; questions++) {
        struct group_result copy;
        assert_true(group_result_parse(&copy, buf_str(&text)));
        group_apply_result(office_group(&o, HOLDER), &copy, o.now);
        assert_int_equal(group_confirm_result(office_group(&o, HOLDER), &copy, false),
                         copy.verdicts[0] != VERDICT_STORING);
        office_run(&o);
        assert_true(group_confirm_result(office_group(&o, HOLDER), &copy, true));
        buf_reset(&text);
        asks = group_result_merge(r, (struct str){copy.verdicts, copy.count}, &text);
        group_result_fini(&copy);
    }
    buf_fini(&text);
    return questions;
}

/* A verb would not reach the holder, or would need more questions than it should. */
static void
the_holder_applies_each_verb(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * (VERB_EXTEND + 1); i++) {
        struct group_result r = result_fixture((enum group_verb)(i / 2));
        r.token               = i % 2 ? r.token : 0;
        group_result_set_reason(&r, STR(" a\r\nb\x1b "));
        assert_false(group_holds_result(office_group(&o, ASKED), &r));
        assert_true(group_holds_result(office_group(&o, HOLDER), &r));
        bool searches = r.token == 0 && r.verb != VERB_DONE && r.verb != VERB_EXTEND;
        assert_int_equal(forward_result(&r), 1 + searches);
        assert_int_equal(group_is_done(office_group(&o, ASKED), first), r.verb == VERB_DONE);
        /* The kit publishes no dead letter. */
        assert_int_equal(group_result_count_below(&r, VERDICT_SETTLED),
                         r.verb == VERB_FAIL_FINALLY);
        if (r.verb == VERB_FAIL_FINALLY)
            assert_string_equal(group_failure_reason(office_group(&o, HOLDER), first), "a b\\x1b");
        close_fixture(&r);
    }
}

/* A result would count with another token, or in a group for which no rights were checked. */
static void
a_changed_result_settles_nothing(void **state)
{
    (void)state;
    for (int bit = 0; bit < 67; bit++) {
        struct group_result r = result_fixture(VERB_DONE);
        r.token ^= bit < 64 ? UINT64_C(1) << bit : 0;
        r.filter_hash += bit == 64;
        r.generation += bit == 65;
        r.attempt = 1 + (bit == 66);
        forward_result(&r);
        group_adopt_result(office_group(&o, ASKED), &r, &(struct vector){0}, o.now);
        assert_int_equal(group_result_first_below(&r, VERDICT_FOUND), 0);
        close_fixture(&r);
    }
}

/* Without the holder, "done" would not count, or would although an older broker may hold a lease.
 */
static void
done_counts_unless_a_broker_objects(void **state)
{
    (void)state;
    for (int objection = 0; objection < 3; objection++) {
        struct group_result r = result_fixture(VERB_DONE);
        group_result_merge_older(&r, (struct mark){OFFICE_STREAM, 1 + (objection == 1)},
                                 objection == 2);
        group_adopt_result(office_group(&o, ASKED), &r, &(struct vector){0}, o.now);
        office_run(&o);
        assert_int_equal(group_is_done(office_group(&o, HOLDER), first), objection == 0);
        assert_int_equal(group_result_first_below(&r, VERDICT_STORING), objection == 0);
        close_fixture(&r);
    }
}

/* A damaged frame would be taken for a result. */
static void
malformed_text_is_refused(void **state)
{
    static const char *const texts[] = {"0 1 0", "0 1 5 0 0 0 0 b 1 1 ", "0 1 0 0 0 0 0  1 1 ",
                                        "0 1 0 0 0 0 0 bb 1 1 ", "0 1 4 86400001 0 0 0 b 1 1 "};
    struct group_result      r;
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_false(group_result_parse(&r, str_of(texts[i])));
        group_result_fini(&r);
    }
    assert_true(group_result_parse(&r, STR("0 1 0 0 0 0 0 ab 9 1 0 2 ")));
    assert_int_equal(r.marks[1].stream, 9);
    assert_false(group_result_merge(&r, STR("i"), NULL));
    assert_int_equal(group_result_count_below(&r, VERDICT_SETTLED), 2);
    group_result_fini(&r);
}

static void
write_pause(enum pause_record kind)
{
    struct buf headers = {0}, body = {0};
    assert_true(group_write_pause(office_group(&o, ASKED), kind, &headers, &body));
    office_record(&o, &headers, &body);
    office_run(&o);
}

/* A rewind would end a pause, or leave the earlier tokens valid. */
static void
a_rewind_keeps_the_pause_and_voids_the_tokens(void **state)
{
    struct group_result           r       = result_fixture(VERB_DONE);
    struct group                 *g       = office_group(&o, ASKED);
    struct buf                    headers = {0}, body = {0};
    const struct group_definition anew = {
        .name = STR("g"), .filter = STR("t"), .options = *group_options_of(g), .begins_anew = true};
    (void)state;
    write_pause(PAUSE_BEGIN);
    assert_int_equal(group_token_origin(g, r.token), TOKEN_OF_OTHER_PROCESS);
    groups_define(o.at[ASKED], &anew, &headers, &body);
    office_record(&o, &headers, &body);
    assert_int_equal(group_generation(g), 1);
    assert_int_equal(group_token_origin(g, r.token), TOKEN_INVALID);
    o.read = 0;
    take_at_holder();
    assert_int_equal(o.gives, 0);
    write_pause(PAUSE_END);
    assert_int_not_equal(o.gives, 0);
    close_fixture(&r);
}

/* After the grace of a worker that has left, the last attempts would come together. */
static void
a_suspect_comes_alone(void **state)
{
    struct group_result r = result_fixture(VERB_DONE);
    (void)state;
    for (int attempt = 1; attempt < 10; attempt++) {
        assert_int_equal(o.gives, 2);
        assert_false(group_worker_has_suspect(office_group(&o, HOLDER), WORKER));
        groups_set_worker_grace(o.at[HOLDER], WORKER, 100);
        groups_worker_left(o.at[HOLDER], WORKER, o.now);
        assert_true(group_is_leased_to(office_group(&o, HOLDER), first, WORKER, (uint64_t)attempt));
        o.now.ms += 100;
        office_run(&o);
        o.now.ms += 600000;
        take_at_holder();
    }
    assert_int_equal(o.gives, 1);
    assert_true(group_worker_has_suspect(office_group(&o, HOLDER), WORKER));
    close_fixture(&r);
}

static enum group_verdict
adopt_at(uint32_t broker, struct group_result *r)
{
    group_adopt_result(office_group(&o, broker), r, &(struct vector){0}, o.now);
    return r->verdicts[0];
}

/* A "done" that is sent twice would be answered with an error, whichever step finds the message. */
static void
a_finished_message_was_done_before(void **state)
{
    struct group_result r = result_fixture(VERB_DONE);
    (void)state;
    forward_result(&r);
    r.verdicts[0] = VERDICT_UNKNOWN;
    assert_int_equal(adopt_at(ASKED, &r), VERDICT_DONE_BEFORE);
    r.verdicts[0] = VERDICT_UNKNOWN;
    group_apply_result(office_group(&o, ASKED), &r, o.now);
    assert_int_equal(r.verdicts[0], VERDICT_DONE_BEFORE);
    close_fixture(&r);
}

/* A broker would settle a message about which it was not asked. */
static void
a_skipped_message_keeps_its_lease(void **state)
{
    struct group_result r = result_fixture(VERB_DONE);
    (void)state;
    r.verdicts[0] = VERDICT_SKIPPED;
    group_apply_result(office_group(&o, HOLDER), &r, o.now);
    assert_int_equal(r.verdicts[0], VERDICT_SKIPPED);
    assert_true(group_is_leased_to(office_group(&o, HOLDER), first, WORKER, 1));
    close_fixture(&r);
}

/* Work that is finished just after its lease has expired would be repeated, or a late "fail" or
 * the result of another attempt would count. */
static void
only_done_counts_after_the_lease_has_expired(void **state)
{
    static const struct {
        enum group_verb    verb;
        uint32_t           attempt;
        enum group_verdict verdict;
    } cases[] = {{VERB_DONE, 0, VERDICT_STORING},
                 {VERB_DONE, 1, VERDICT_STORING},
                 {VERB_DONE, 2, VERDICT_ENDED},
                 {VERB_FAIL, 1, VERDICT_ENDED}};
    (void)state;
    for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
        struct group_result r = result_fixture(cases[i / 2].verb);
        r.attempt             = cases[i / 2].attempt;
        o.now.ms += 30000;
        office_run(&o);
        forward_result(&r);
        assert_int_equal(r.verdicts[0], VERDICT_ENDED);
        assert_int_equal(adopt_at(i % 2 ? HOLDER : ASKED, &r), cases[i / 2].verdict);
        office_run(&o);
        assert_int_equal(group_is_done(office_group(&o, HOLDER), first),
                         cases[i / 2].verdict == VERDICT_STORING);
        close_fixture(&r);
    }
}

static uint64_t
allow_a_minute(const void *ctx, uint64_t worker)
{
    (void)ctx;
    (void)worker;
    return 60000;
}

/* A worker could not go on at another broker after its own has stopped, or any token would do. */
static void
a_lease_that_was_handed_over_is_adopted_with_its_token(void **state)
{
    struct group_result r     = result_fixture(VERB_EXTEND);
    const uint64_t      token = r.token;
    (void)state;
    groups_hand_over(o.at[HOLDER], allow_a_minute, NULL, o.now);
    office_run(&o);
    r.token = token + 1; /* the next attempt */
    assert_int_equal(adopt_at(ASKED, &r), VERDICT_UNKNOWN);
    r.token = token ^ (TOKEN_ATTEMPT_MASK + 1); /* a wrong checksum */
    assert_int_equal(adopt_at(ASKED, &r), VERDICT_UNKNOWN);
    r.token = token;
    assert_int_equal(adopt_at(ASKED, &r), VERDICT_SETTLED);

    r.verb        = VERB_DONE; /* this call was forwarded before the lease was adopted */
    r.verdicts[0] = VERDICT_UNKNOWN;
    assert_int_equal(adopt_at(ASKED, &r), VERDICT_STORING);
    office_run(&o);
    assert_true(group_is_done(office_group(&o, HOLDER), first));
    close_fixture(&r);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_holder_applies_each_verb),
        cmocka_unit_test(a_changed_result_settles_nothing),
        cmocka_unit_test(done_counts_unless_a_broker_objects),
        cmocka_unit_test(malformed_text_is_refused),
        cmocka_unit_test(a_rewind_keeps_the_pause_and_voids_the_tokens),
        cmocka_unit_test(a_suspect_comes_alone),
        cmocka_unit_test(a_finished_message_was_done_before),
        cmocka_unit_test(a_skipped_message_keeps_its_lease),
        cmocka_unit_test(only_done_counts_after_the_lease_has_expired),
        cmocka_unit_test(a_lease_that_was_handed_over_is_adopted_with_its_token),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
