#include "core/gossip/gossip_lost.h"

#include "core/types/vector.h"
#include "tests/gossip_kit.h"

/* Stream A is lost from some message on; B has one that depends on it. */
enum { A = 7, B = 9 };

static struct batch *
after(struct writer *w, uint64_t seq)
{
    const struct mark dep = {A, seq};
    return write_batch(w, (struct writing){.deps = &dep, .deps_count = 1, .lamport = 50});
}

static void
commit_everything(struct desk *d)
{
    while (d->c.count > 0)
        commit(d);
}

static void
open_whole(struct desk *d)
{
    open_with(d, 2);
    get_heads(d, 0, HEADS_FULL, 0, 0);
    get_heads(d, 1, HEADS_FULL, 0, 0);
    d->j.names_lost = d->j.is_whole = true;
}

/* Broken when a message that nobody has is passed over in silence, or what depends on it comes
 * before it is named, or is called late. */
static void
what_nobody_has_becomes_a_gap(void **state)
{
    (void)state;
    struct desk   d;
    struct writer b = writer_of(B);
    open_whole(&d);
    assert_int_equal(get(&d, 0, after(&b, 3), 0), ERR_OK);
    wait_ms(&d, CAUSAL_WAIT_MS);
    turn(&d);
    assert_int_equal(d.g.waived, 0);
    assert_int_equal(d.g.gaps, 1);
    commit_everything(&d);
    assert_int_equal(vector_seq(&d.j.visible, A), 3);
    assert_int_equal(vector_seq(&d.j.visible, B), 1);
    const struct tail_item *gap = tail_at(&d.j.tail, 1), *next = tail_at(&d.j.tail, 2);
    assert_true(batch_is_gap(gap->batch));
    assert_int_equal(gap->batch->first, 1);
    assert_int_equal(next->batch->stream, B);
    assert_false(next->late);
    close_desk(&d);
}

/* Broken when a gap is taken while somebody who is not linked may have the message; or never once
 * all are there. */
static void
what_was_waived_is_named_once_all_are_there(void **state)
{
    (void)state;
    struct desk   d;
    struct writer b = writer_of(B);
    open_whole(&d);
    d.j.is_whole = false;
    assert_int_equal(get(&d, 0, after(&b, 3), 0), ERR_OK);
    wait_ms(&d, CAUSAL_WAIT_MS);
    turn(&d);
    commit_everything(&d);
    assert_int_equal(d.g.waived, 1);
    gossip_declare_waived_lost(IN(&d));
    assert_int_equal(d.g.gaps, 0);
    d.j.is_whole = true;
    get_heads(&d, 1, 0, A, 2); /* it has something of it, which is on its way */
    gossip_declare_waived_lost(IN(&d));
    assert_int_equal(d.g.gaps, 0);
    gossip_link_down(&d.g, &d.j, 1, d.now);
    gossip_declare_waived_lost(IN(&d));
    assert_int_equal(d.g.gaps, 1);
    gossip_declare_waived_lost(IN(&d)); /* once */
    assert_int_equal(d.g.gaps, 1);
    commit_everything(&d);
    assert_int_equal(vector_seq(&d.j.visible, A), 3);
    assert_int_equal(vector_seq(&d.j.visible, B), 1);
    close_desk(&d);
}

/* Broken when an old copy of a lost disk comes back, and the rest of what is on it is refused. */
static void
a_stream_may_go_on_behind_what_is_lost(void **state)
{
    (void)state;
    struct desk   d;
    struct writer a = writer_of(A), b = writer_of(B);
    open_whole(&d);
    for (int i = 0; i < 3; i++)
        blob_drop(write_one(&a));
    assert_int_equal(get(&d, 0, after(&b, 3), 0), ERR_OK);
    wait_ms(&d, CAUSAL_WAIT_MS);
    turn(&d);
    commit_everything(&d);
    assert_int_equal(get(&d, 1, write_one(&a), 0), ERR_OK);
    commit_everything(&d);
    assert_int_equal(vector_seq(&d.j.visible, A), 4);
    assert_int_equal(vector_seq(&d.j.visible, B), 1);
    assert_false(journal_find(&d.j, A)->frozen);
    close_desk(&d);
}

static void
expect_origin(bool has_begun, struct str origin)
{
    struct desk   d;
    struct writer a = writer_of(A), b = writer_of(B);
    open_whole(&d);
    if (has_begun) {
        assert_int_equal(get(&d, 0, write_one(&a), 0), ERR_OK);
        commit_everything(&d);
        get_heads(&d, 0, 0, A, 1);
        get_heads(&d, 1, 0, A, 1);
    }
    assert_int_equal(get(&d, 0, after(&b, 3), 0), ERR_OK);
    wait_ms(&d, CAUSAL_WAIT_MS);
    turn(&d);
    commit_everything(&d);
    const struct batch *gap = tail_at(&d.j.tail, has_begun ? 2 : 1)->batch;
    assert_true(batch_is_gap(gap));
    assert_true(str_eq(gap->origin, origin));
    close_desk(&d);
}

/* Broken when a gap names another broker than the one that published, or none where that is not
 * known: then no peer takes it. */
static void
a_gap_names_who_published(void **state)
{
    (void)state;
    expect_origin(false, STR("unknown:0"));
    expect_origin(true, STR("host:3000"));
}

/* Broken if the end of a stream never arrives because the peer that has retired it has returned
 * with an older disk, or if a stream is revived while a member has really removed its end. */
static void
a_retired_stream_is_revived_if_all_peers_have_its_end(void **state)
{
    (void)state;
    const uint32_t peers = 1u << 1 | 1u << 2;
    struct desk    d;
    struct writer  a = writer_of(A);
    open_with(&d, 2);
    journal_put(&d.j, write_one(&a));
    assert_true(journal_told_retired(&d.j, &(struct retired){A, 3, .stamp = 3}, 0));
    const struct stream *s = journal_find(&d.j, A);
    get_floor(&d, 0, A, 0, 3);
    gossip_revive_unretired(IN(&d), peers);
    assert_true(stream_is_closed(s));
    get_floor(&d, 1, A, 3, 3);
    gossip_revive_unretired(IN(&d), peers);
    assert_true(stream_is_closed(s));

    gossip_link_down(&d.g, &d.j, 1, d.now);
    link_up(&d, 1);
    get_floor(&d, 1, A, 0, 3);
    gossip_revive_unretired(IN(&d), peers);
    assert_false(stream_is_closed(s));
    assert_int_equal(gossip_lack(&d.g), 2);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_nobody_has_becomes_a_gap),
        cmocka_unit_test(what_was_waived_is_named_once_all_are_there),
        cmocka_unit_test(a_stream_may_go_on_behind_what_is_lost),
        cmocka_unit_test(a_gap_names_who_published),
        cmocka_unit_test(a_retired_stream_is_revived_if_all_peers_have_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
