/* Streams that are over: when they leave the vectors, what they are afterwards, and when they
 * are forgotten. */
#include "core/log/journal.h"

#include "core/delivery/session.h"
#include "core/types/page.h"
#include "core/types/vector.h"

#include "tests/core_kit.h"
#include "tests/long_test.h"

enum { S = 7, HEAD = 3 };

struct lab {
    struct journal j;
    struct writer  w;
    struct wall    now;
};

/* One stream of three messages, of which nothing is left. */
static void
open_lab(struct lab *l, bool gone)
{
    *l = (struct lab){.w = writer_of(S)};
    journal_init(&l->j, NULL, 1 << 20);
    l->j.retire_ms = 1000;
    journal_put(&l->j, write_batch(&l->w, (struct writing){.count = HEAD}));
    struct stream *s = journal_find(&l->j, S);
    if (gone) {
        struct stream_floor floor = {.stream = S, .floor = HEAD, .stamp = s->visible_stamp};
        journal_retain(&l->j,
                       &(struct retained){.lsn_first = HEAD + 1, .count = 1, .floor = &floor});
        assert_int_equal(s->floor, HEAD);
    }
}

static void
close_lab(struct lab *l)
{
    journal_fini(&l->j);
    assert_int_equal(blob_bytes_used(), 0);
}

static void
retire(struct lab *l, uint64_t stream)
{
    journal_retain(&l->j, &(struct retained){.retired_count = 1, .retired = &stream});
}

static void
forget(struct lab *l, uint64_t stream)
{
    journal_retain(&l->j, &(struct retained){.forgotten_count = 1, .forgotten = &stream});
}

static enum verdict
judge_next(struct lab *l)
{
    struct mark   missing;
    bool          late;
    struct batch *b = write_one(&l->w);
    enum verdict  v = journal_judge(&l->j, b, &missing, &late);
    blob_drop(b);
    return v;
}

/* Broken when a stream that is over comes back by a broker that slept, or when what depends on
 * it waits for ever. */
static void
what_is_retired_is_over(void **state)
{
    (void)state;
    struct lab l;
    open_lab(&l, true);
    retire(&l, S);
    assert_null(journal_find(&l.j, S));
    assert_int_equal(l.j.visible.count, 0);
    assert_int_equal(journal_retired(&l.j, S)->head, HEAD);
    assert_null(journal_stream(&l.j, S));
    l.w = writer_of(S);
    assert_int_equal(judge_next(&l), VERDICT_DUPLICATE);
    bool late = false;
    assert_true(journal_covers(&l.j, (struct mark){S, HEAD}, &late));
    assert_false(journal_covers(&l.j, (struct mark){S + 1, 1}, &late));
    assert_false(late);
    retire(&l, S); /* once more is nothing */
    retire(&l, S + 1);
    forget(&l, S);
    assert_null(journal_retired(&l.j, S));
    forget(&l, S);
    close_lab(&l);
}

/* Broken when a broker stays deaf to a peer from which it was cut off for weeks. */
static void
a_higher_batch_revives_a_stream(void **state)
{
    (void)state;
    struct lab l;
    open_lab(&l, true);
    retire(&l, S);
    journal_revive(&l.j, (struct mark){S, HEAD});
    assert_null(journal_find(&l.j, S));
    assert_false(journal_has(&l.j, (struct mark){S, HEAD + 1}));
    assert_int_equal(judge_next(&l), VERDICT_STORE);
    assert_null(journal_retired(&l.j, S));
    assert_int_equal(vector_seq(&l.j.durable, S), HEAD);
    assert_int_equal(journal_retired_head(&l.j, journal_find(&l.j, S))->head, HEAD);
    /* Nothing is stored, so the disk will not report the retirement again. */
    assert_int_equal(journal_retire_postponed(&l.j, &(uint32_t){0}), S);
    assert_int_equal(l.j.visible.count, 0);
    close_lab(&l);

    open_lab(&l, true);
    journal_find(&l.j, S)->frozen = true;
    retire(&l, S);
    assert_int_equal(judge_next(&l), VERDICT_DUPLICATE);
    close_lab(&l);
}

/* Broken when an answer does not wait for a question in a retired stream, or when the question
 * follows it without a mark. */
static void
a_dep_revives_a_stream_and_its_message_may_be_late(void **state)
{
    (void)state;
    const struct mark question = {S, HEAD + 1};
    struct lab        l;
    struct mark       missing;
    bool              late;
    struct writer     other = writer_of(S + 1);
    struct batch     *answer =
        write_batch(&other, (struct writing){.deps = &question, .deps_count = 1});
    open_lab(&l, true);
    retire(&l, S);
    assert_int_equal(journal_judge(&l.j, answer, &missing, &late), VERDICT_WAIT);
    blob_drop(answer);
    journal_waive(journal_find(&l.j, S), question.seq);
    for (uint64_t seq = question.seq; seq <= question.seq + 1; seq++) {
        struct batch *b = write_one(&l.w);
        assert_int_equal(journal_judge(&l.j, b, &missing, &late), VERDICT_STORE);
        assert_int_equal(late, seq == question.seq);
        journal_put(&l.j, b);
    }
    close_lab(&l);
}

/* Broken when a subscriber that is behind during the revival is told of a gap for what it has read,
 * or when a cursor loses a mark that it needs after the revival. */
static void
a_session_resumes_at_the_retired_head(void **state)
{
    (void)state;
    const struct str filter = STR("#");
    struct lab       l;
    struct sessions  all;
    struct session  *behind, *ahead;
    struct entry     e;
    struct writer    other = writer_of(S + 1);
    open_lab(&l, true);
    retire(&l, S);
    journal_put(&l.j, write_one(&other));
    sessions_init(&all);
    assert_int_equal(session_open(&all, &filter, 1, 1, &behind), ERR_OK);
    assert_int_equal(session_start_at(&all, behind, &l.j, &(struct vector){0}, l.j.stamp), ERR_OK);
    assert_int_equal(session_open(&all, &filter, 1, 2, &ahead), ERR_OK);
    assert_int_equal(session_start_at(&all, ahead, &l.j, &VECTOR({S, HEAD + 1}), l.j.stamp),
                     ERR_OK);
    journal_revive(&l.j, (struct mark){S, HEAD + 1});
    sessions_on_revivals(&all, &l.j);
    assert_int_equal(seen_seq(&behind->seen, S), HEAD);
    journal_put(&l.j, write_one(&l.w));
    assert_int_equal(session_pull(&all, behind, &l.j, &e), ERR_OK);
    assert_int_equal(session_pull(&all, behind, &l.j, &e), ERR_OK);
    assert_int_equal(e.mark.seq, HEAD + 1);
    assert_int_equal(session_pull(&all, ahead, &l.j, &e), ERR_OK);
    assert_int_equal(session_pull(&all, ahead, &l.j, &e), ERR_MORE);
    sessions_fini(&all);
    close_lab(&l);
}

/* Broken when a stream goes although there is more of it, or more of it is on its way. */
static void
what_goes_on_is_not_retired(void **state)
{
    (void)state;
    struct lab l;
    open_lab(&l, false); /* all of it is still here */
    retire(&l, S);
    assert_non_null(journal_find(&l.j, S));
    close_lab(&l);

    open_lab(&l, true);
    struct batch *next = write_one(&l.w);
    struct mark   missing;
    assert_int_equal(journal_judge(&l.j, next, &missing, &(bool){0}), VERDICT_STORE);
    journal_hand_over(&l.j, next); /* at the store */
    retire(&l, S);
    assert_non_null(journal_find(&l.j, S));
    blob_drop(next);
    close_lab(&l);

    open_lab(&l, true); /* our own */
    journal_find(&l.j, S)->live = true;
    retire(&l, S);
    assert_non_null(journal_find(&l.j, S));
    close_lab(&l);

    for (int which = 0; which < 3; which++) { /* somebody waits for it */
        open_lab(&l, true);
        struct stream *s     = journal_find(&l.j, S);
        struct list   *in[3] = {&s->waiting, &s->lacking, &s->offers}, node;
        list_init(&node);
        list_push_back(in[which], &node);
        retire(&l, S);
        assert_ptr_equal(journal_find(&l.j, S), s);
        assert_null(journal_retired(&l.j, S));
        list_remove(&node);
        close_lab(&l);
    }
}

/* Broken when a clock that is set makes streams older: a board starts 70 days behind. */
static void
only_time_that_passed_counts(void **state)
{
    (void)state;
    struct lab l;
    open_lab(&l, false);
    journal_time(&l.j, (struct mono){5000}, (struct wall){1000});
    journal_put(&l.j, write_one(&l.w));
    assert_int_equal(journal_find(&l.j, S)->came.ms, 1000);
    journal_time(&l.j, (struct mono){5999}, (struct wall){INT64_C(70) * 86400000});
    assert_int_equal(l.j.wall.ms, INT64_C(70) * 86400000);
    assert_false(journal_may_be_retired(&l.j, journal_find(&l.j, S)));
    journal_time(&l.j, (struct mono){6000}, (struct wall){0});
    assert_true(journal_may_be_retired(&l.j, journal_find(&l.j, S)));
    close_lab(&l);
}

/* Broken when a client that came from a broker which retired a stream before us gets its messages
 * again, or messages are withheld that no broker can have retired. */
static void
what_may_be_retired_elsewhere(void **state)
{
    (void)state;
    struct lab l;
    open_lab(&l, true);
    struct stream *s = journal_find(&l.j, S);
    s->came          = (struct wall){5000};
    s->floor--; /* we were off: others took it long ago */
    l.j.passed = (struct wall){5000 + 999};
    assert_false(journal_may_be_retired(&l.j, s));
    l.j.passed.ms++;
    assert_true(journal_may_be_retired(&l.j, s));
    s->live = true;
    assert_false(journal_may_be_retired(&l.j, s));
    s->live       = false;
    l.j.retire_ms = 0;
    assert_false(journal_may_be_retired(&l.j, s));
    l.j.retire_ms = 1000;
    s->floor = s->visible = 0;
    assert_false(journal_may_be_retired(&l.j, s));
    close_lab(&l);
}

/* A reader that ignores gaps would lose the messages of a stream that only looks retired. */
static void
an_overdue_stream_is_a_gap_only_for_readers_of_gaps(void **state)
{
    (void)state;
    const struct str filter = STR("#");
    struct lab       l;
    struct sessions  all;
    struct session  *s;
    struct entry     e;
    open_lab(&l, false);
    sessions_init(&all);
    l.j.passed.ms += 1000;
    for (int ignores_gaps = 0; ignores_gaps <= 1; ignores_gaps++) {
        assert_int_equal(session_open(&all, &filter, 1, 1, &s), ERR_OK);
        s->ignores_gaps = ignores_gaps;
        assert_int_equal(session_start_at(&all, s, &l.j, &(struct vector){0}, l.j.stamp), ERR_OK);
        assert_int_equal(session_pull(&all, s, &l.j, &e), ERR_OK);
        assert_int_equal(e.gap_to, ignores_gaps ? 0 : HEAD);
        session_close(&all, s);
    }
    sessions_fini(&all);
    close_lab(&l);
}

/* Broken when a waiver for a stream of which nothing ever came stays for ever, or goes with a
 * stream that is held. */
static void
waivers_are_forgotten(void **state)
{
    (void)state;
    struct lab        l;
    const struct mark never = {S + 1, 4};
    open_lab(&l, false);
    struct stream *waited = journal_stream(&l.j, never.stream);
    journal_waive(waited, never.seq);
    journal_waive(waited, never.seq - 1); /* less than was waived already */
    assert_int_equal(waited->waived, never.seq);
    journal_waiver_persist(&l.j, never);
    journal_waiver_persist(&l.j, (struct mark){never.stream, 1});
    journal_waiver_persist(&l.j, (struct mark){S + 2, 1}); /* gone meanwhile */
    assert_int_equal(journal_find(&l.j, never.stream)->waived_durable, never.seq);
    forget(&l, never.stream);
    assert_null(journal_find(&l.j, never.stream));
    forget(&l, S); /* held: it is nothing to forget */
    assert_non_null(journal_find(&l.j, S));
    journal_stream(&l.j, S + 3)->frozen = true;
    forget(&l, S + 3);
    assert_non_null(journal_find(&l.j, S + 3));
    journal_stream(&l.j, S + 4)->live = true;
    forget(&l, S + 4);
    assert_non_null(journal_find(&l.j, S + 4));
    close_lab(&l);
}

/* Broken when a log full of retired streams stops a start, or a step of retention. */
LONG_TEST(retired_streams_are_limited);
static void
retired_streams_are_limited(void **state)
{
    (void)state;
    struct journal       j;
    struct stream_state *was = mem_new((RETIRED_MAX + 1) * sizeof *was);
    memset(was, 0, (RETIRED_MAX + 1) * sizeof *was);
    for (uint32_t i = 0; i <= RETIRED_MAX; i++)
        was[i] = (struct stream_state){.stream = i + 100, .head = 1, .retired = true};
    const struct recovered r = {.stream = was, .stream_count = RETIRED_MAX + 1};
    journal_init(&j, &r, 1 << 20);
    assert_int_equal(j.retired.used, RETIRED_MAX);
    assert_non_null(journal_retired(&j, 100));
    assert_null(journal_retired(&j, RETIRED_MAX + 100));

    struct writer       w     = writer_of(S);
    struct stream_floor floor = {.stream = S, .floor = 1};
    journal_put(&j, write_one(&w));
    journal_retain(&j, &(struct retained){.lsn_first = 2, .count = 1, .floor = &floor});
    journal_retain(&j, &(struct retained){.count = 1, .floor = &floor}); /* told again */
    journal_retain(&j, &(struct retained){.retired_count = 1, .retired = (uint64_t[]){S}});
    assert_non_null(journal_find(&j, S)); /* it stays in the vectors */
    mem_free(was);
    journal_fini(&j);
    retained_drop(NULL); /* a step of retention that failed */
    assert_int_equal(blob_bytes_used(), 0);
}

static bool
tell_retired(struct lab *l, uint64_t head)
{
    return journal_told_retired(&l->j, &(struct retired){S, head, .stamp = 10 * head}, 0);
}

/* Broken if subscribers are not told of the messages that only a peer had when a stream ended, or
 * if an earlier end replaces a later one. */
static void
the_highest_head_of_a_retired_stream_is_remembered(void **state)
{
    (void)state;
    struct lab l;
    open_lab(&l, true);
    assert_true(tell_retired(&l, HEAD + 2));
    retire(&l, S);
    assert_int_equal(journal_retired(&l.j, S)->head, HEAD + 2);

    const uint64_t retirements = l.j.retirements;
    assert_false(tell_retired(&l, HEAD + 1));
    assert_int_equal(l.j.retirements, retirements);
    assert_true(tell_retired(&l, HEAD + 5));
    assert_int_equal(journal_retired(&l.j, S)->head, HEAD + 5);
    assert_int_equal(journal_retired(&l.j, S)->stamp, 10 * (HEAD + 5));
    assert_true(l.j.retirements > retirements); /* so the other peers hear of it */
    close_lab(&l);
}

/* Broken if a cursor that has dropped a stream at an early head skips the messages after it. */
static void
a_stream_that_goes_on_keeps_its_lowest_retired_head(void **state)
{
    (void)state;
    static const uint64_t told[] = {2, 1, 2}, kept[] = {2, 1, 1};
    struct lab            l;
    open_lab(&l, false);
    for (size_t i = 0; i < sizeof told / sizeof *told; i++) {
        assert_false(tell_retired(&l, told[i]));
        assert_int_equal(journal_retired_head(&l.j, journal_find(&l.j, S))->head, kept[i]);
    }
    assert_int_equal(judge_next(&l), VERDICT_STORE);
    close_lab(&l);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(what_is_retired_is_over),
        cmocka_unit_test(a_higher_batch_revives_a_stream),
        cmocka_unit_test(a_dep_revives_a_stream_and_its_message_may_be_late),
        cmocka_unit_test(a_session_resumes_at_the_retired_head),
        cmocka_unit_test(what_goes_on_is_not_retired),
        cmocka_unit_test(only_time_that_passed_counts),
        cmocka_unit_test(what_may_be_retired_elsewhere),
        cmocka_unit_test(an_overdue_stream_is_a_gap_only_for_readers_of_gaps),
        cmocka_unit_test(waivers_are_forgotten),
        cmocka_unit_test(retired_streams_are_limited),
        cmocka_unit_test(the_highest_head_of_a_retired_stream_is_remembered),
        cmocka_unit_test(a_stream_that_goes_on_keeps_its_lowest_retired_head),
    };
    return cmocka_run_group_tests_name("journal_retire", test, NULL, NULL);
}
