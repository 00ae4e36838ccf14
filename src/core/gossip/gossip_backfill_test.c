/* Tests of gossip_backfill.c: a message is fetched although retention has removed its
 * digest.  tests/scenario/retention_test.c has the same with real peers and crashes. */
#include "base/trace.h"
#include "core/gossip/gossip_part.h"
#include "core/log/batch.h"
#include "core/types/types_large.h"
#include "core/types/vector.h"
#include "tests/gap_kit.h"

/* The messages 2 and 4 of the stream are large, and the disk has no room for them. */
enum { STREAM = 7, MESSAGES = 5, SMALL_BYTES = 100, TOO_LARGE = 1000, LARGE_BYTES = 2000 };
enum { NO_PULL = -1 };

struct lab {
    struct desk   d;
    struct batch *b[MESSAGES + 1];
    struct writer after[MESSAGES + 1];
};

static void
link_peer(struct lab *l, uint32_t link, uint32_t capabilities, uint64_t head)
{
    link_up(&l->d, link);
    gossip_link_peer(&l->d.g, link,
                     (struct gossip_peer){STR("peer"), (uint16_t)(3000 + link), capabilities});
    get_heads(&l->d, link, HEADS_FULL, STREAM, head);
}

/* Returns the list that the last turn has saved, or NULL. */
static const struct mark_list *
saved_list(const struct lab *l)
{
    for (uint32_t i = 0; i < l->d.out.count; i++)
        if (l->d.out.at[i].kind == EFFECT_PERSIST && l->d.out.at[i].persist.kind == COMMIT_BACKFILL)
            return l->d.out.at[i].persist.backfill;
    return NULL;
}

static void
lab_open(struct lab *l, uint32_t peers)
{
    struct writer w   = writer_of(STREAM);
    large_above_bytes = SMALL_BYTES;
    open_desk(&l->d);
    gossip_room(&l->d.g, TOO_LARGE, l->d.now);
    for (uint32_t i = 0; i < peers; i++)
        link_peer(l, i, CAPABILITIES, MESSAGES);
    for (int seq = 1; seq <= MESSAGES; seq++) {
        l->b[seq] =
            write_batch(&w, (struct writing){.body_n = seq % 2 ? SMALL_BYTES : LARGE_BYTES});
        l->after[seq] = w;
        assert_int_equal(get(&l->d, 0, again(l->b[seq]), 0), ERR_OK);
    }
    turn(&l->d);
    assert_int_equal(saved_list(l)->at[0].seq, 2);
    commit_all(&l->d);
}

static void
lab_close(struct lab *l)
{
    for (int seq = 1; seq <= MESSAGES; seq++)
        blob_drop(l->b[seq]);
    close_desk(&l->d);
    large_above_bytes = BATCH_BODY_BYTES_MAX;
}

static struct backfill_range *
range_of(const struct lab *l)
{
    return backfill_find(&l->d.g, STREAM);
}

static void
remove_upto(struct lab *l, uint64_t seq)
{
    const struct stream_floor floor = {.stream = STREAM, .floor = seq, .stamp = seq};
    const struct retained     step  = {.lsn_first = seq + 1, .count = 1, .floor = &floor};
    gossip_before_retention(&l->d.g, &l->d.j, &step, l->d.now);
    journal_retain(&l->d.j, &step);
}

/* Lets time pass, and returns the seq that a PULL over `link` claims to have, or NO_PULL. */
static int64_t
pull_after(struct lab *l, uint32_t link, uint64_t ms)
{
    commit_all(&l->d);
    wait_ms(&l->d, ms);
    turn(&l->d);
    const struct frame *f = sent(&l->d, link, FRAME_PULL, 0);
    return f ? (int64_t)vector_seq(&f->pull.have, STREAM) : NO_PULL;
}

/* Retention removes both digests, then the disk gets room, and the first peer is asked. */
static void
lab_open_round(struct lab *l, uint32_t peers)
{
    lab_open(l, peers);
    remove_upto(l, MESSAGES);
    gossip_room(&l->d.g, SIZE_MAX, l->d.now);
    assert_int_equal(pull_after(l, 0, 0), 1);
    assert_int_equal(pull_after(l, 0, 0), NO_PULL);
}

/* The peer sends these batches.  Returns how many of them go to the store. */
static uint32_t
send_log(struct lab *l, uint32_t link, int first, int last)
{
    clear(&l->d);
    for (int seq = first; seq <= last; seq++)
        assert_int_equal(get(&l->d, link, again(l->b[seq]), PUSH_PULLED), ERR_OK);
    return count_persists(&l->d);
}

static void
send_gap(struct lab *l, uint32_t link, uint64_t from, int to)
{
    const struct frame_gap gap = gap_upto(&l->after[to], from, &nothing);
    assert_int_equal(get_gap(&l->d, link, &gap), ERR_OK);
}

/* Broken if the broker stops at a peer that had no room either, or forgets the range before the
 * messages are on disk. */
static void
each_member_is_asked(void **state)
{
    (void)state;
    struct lab l;
    lab_open_round(&l, 2);
    send_gap(&l, 0, 2, 5);
    assert_int_equal(pull_after(&l, 0, BACKFILL_STEP_MS), NO_PULL);
    gossip_on_complete(&l.d.g, 0, l.d.now);
    assert_int_equal(pull_after(&l, 0, 0), MESSAGES); /* the peer may stop sending its log */

    assert_int_equal(pull_after(&l, 1, BACKFILL_STEP_MS), 1);
    send_gap(&l, 1, 2, 2);
    gossip_on_complete(&l.d.g, 1, l.d.now);
    assert_int_equal(send_log(&l, 1, 3, 5), 1);
    turn(&l.d);
    gossip_link_down(&l.d.g, &l.d.j, 1, l.d.now);
    wait_ms(&l.d, BACKFILL_STEP_MS);
    turn(&l.d);
    assert_null(saved_list(&l));
    assert_int_equal(pull_after(&l, 0, BACKFILL_STEP_MS), NO_PULL);
    assert_int_equal(saved_list(&l)->count, 0);
    assert_int_equal(backfill_deadline(&l.d.g).ms, MONO_NEVER.ms);
    lab_close(&l);
}

/* Broken if frames that do not continue the answer count as progress, so that a message is
 * skipped. */
static void
only_the_next_frames_count(void **state)
{
    (void)state;
    struct lab    l;
    struct writer other = gone_upto(STREAM + 1, 9);
    lab_open_round(&l, 2);
    const struct frame_gap of_other = gap_upto(&other, 1, &nothing);
    assert_int_equal(get_gap(&l.d, 0, &of_other), ERR_OK);
    assert_int_equal(get(&l.d, 0, write_batch(&other, (struct writing){0}), PUSH_PULLED), ERR_OK);
    send_gap(&l, 0, 1, 1);
    send_gap(&l, 0, 3, 5);
    send_gap(&l, 1, 2, 5);
    gossip_on_complete(&l.d.g, 0, l.d.now);
    gossip_on_complete(&l.d.g, 1, l.d.now);
    assert_int_equal(get(&l.d, 0, again(l.b[2]), 0), ERR_OK);
    assert_int_equal(send_log(&l, 1, 2, 5), 0);
    assert_int_equal(send_log(&l, 0, 3, 5), 0);
    assert_int_equal(l.d.g.backfill.reached, 1);

    assert_int_equal(send_log(&l, 0, 1, 2), 1);
    send_gap(&l, 0, 3, 3);
    send_gap(&l, 0, 4, 4);
    assert_int_equal(l.d.g.backfill.gap_to, 4);
    lab_close(&l);
}

/* Broken if a round starts from the beginning after each other PULL, and never ends on a busy
 * link. */
static void
a_replaced_pull_continues(void **state)
{
    (void)state;
    struct lab l;
    lab_open_round(&l, 1);
    assert_int_equal(send_log(&l, 0, 2, 3), 1);
    l.d.g.left_out.over = 0; /* an ordinary PULL is due */
    assert_int_equal(pull_after(&l, 0, 0), MESSAGES);
    gossip_room(&l.d.g, TOO_LARGE, l.d.now);
    gossip_room(&l.d.g, SIZE_MAX, l.d.now);
    assert_int_equal(pull_after(&l, 0, BACKFILL_STEP_MS - 1), NO_PULL);
    assert_int_equal(pull_after(&l, 0, 1), 3);
    lab_close(&l);
}

enum mishap { SILENCE, LINK_DOWN, NO_ROOM, BACKLOG, COMMIT_FAILS, DISK_FAILS, MISHAP_COUNT };

static void
cause_mishap(struct lab *l, enum mishap mishap)
{
    struct desk *d = &l->d;
    switch (mishap) {
    case SILENCE:
        assert_int_equal(pull_after(l, 0, BACKFILL_TIMEOUT_MS), NO_PULL);
        break;
    case LINK_DOWN:
        gossip_link_down(&d->g, &d->j, 0, d->now);
        assert_int_equal(pull_after(l, 0, BACKFILL_STEP_MS), NO_PULL);
        link_peer(l, 0, CAPABILITIES, MESSAGES);
        break;
    case NO_ROOM:
        gossip_room(&d->g, TOO_LARGE, d->now);
        assert_int_equal(send_log(l, 0, 4, 5), 0);
        break;
    case BACKLOG:
        d->c.bytes += COMMITS_BYTES_MAX + 1;
        assert_int_equal(send_log(l, 0, 4, 5), 0);
        d->c.bytes -= COMMITS_BYTES_MAX + 1;
        break;
    case COMMIT_FAILS: {
        commit_all(d);
        assert_int_equal(send_log(l, 0, 4, 5), 1);
        struct pending p = commits_take(&d->c, d->commit_next++);
        gossip_persisted(&d->g, &p, true, d->now);
        blob_drop(p.batch);
        break;
    }
    case DISK_FAILS:
    case MISHAP_COUNT:
        gossip_disk(&d->g, &d->j, false, d->now);
        turn(d);
        assert_null(saved_list(l));
        gossip_disk(&d->g, &d->j, true, d->now);
        turn(d);
        assert_int_equal(saved_list(l)->at[0].seq, 2);
        break;
    }
}

/* Broken if a round that did not bring everything counts as complete. */
static void
a_failed_round_is_repeated(void **state)
{
    (void)state;
    for (enum mishap mishap = SILENCE; mishap < MISHAP_COUNT; mishap++) {
        struct lab l;
        lab_open_round(&l, 1);
        assert_int_equal(send_log(&l, 0, 2, 3), 1);
        cause_mishap(&l, mishap);
        (void)pull_after(&l, 0, 0); /* an ordinary PULL may end the answer */
        assert_int_equal(pull_after(&l, 0, BACKFILL_TIMEOUT_MS), NO_PULL); /* the turn of others */
        assert_int_equal(pull_after(&l, 0, BACKFILL_PAUSE_MS), 1);
        lab_close(&l);
    }
}

/* Broken if a round asks for messages that are still in the log, or asks a member that cannot
 * supply them and then takes its answer for complete. */
static void
a_round_waits_for_retention_and_a_source(void **state)
{
    (void)state;
    struct lab l;
    lab_open(&l, 1);
    remove_upto(&l, 1);
    assert_int_equal(pull_after(&l, 0, BACKFILL_PAUSE_MS), NO_PULL);
    remove_upto(&l, 3);
    gossip_link_down(&l.d.g, &l.d.j, 0, l.d.now);
    link_peer(&l, 0, CAPABILITIES & ~(uint32_t)CAN_LONG, MESSAGES);
    link_peer(&l, 1, CAPABILITIES & ~(uint32_t)CAN_COMPLETE, MESSAGES);
    link_peer(&l, 2, CAPABILITIES, 2);
    (void)pull_after(&l, 0, BACKFILL_PAUSE_MS);
    assert_int_equal(l.d.g.backfill.stream, 0);

    link_peer(&l, 3, CAPABILITIES, MESSAGES);
    assert_int_equal(pull_after(&l, 3, BACKFILL_PAUSE_MS), 1);
    send_gap(&l, 3, 2, 3);
    gossip_on_complete(&l.d.g, 3, l.d.now);
    assert_int_equal(pull_after(&l, 3, 0), MESSAGES);
    assert_int_equal(pull_after(&l, 3, BACKFILL_STEP_MS), NO_PULL);
    assert_int_equal(saved_list(&l)->at[0].seq, 4);
    lab_close(&l);
}

/* Broken if a digest that an older release has stored, and that is in no saved range, is
 * forgotten. */
static void
retention_adds_digests_that_are_in_no_range(void **state)
{
    (void)state;
    static const struct {
        uint64_t scan_at;    /* the next lsn of the scan, or 0 if the scan is complete */
        bool     is_partial; /* some scanned digests did not fit into the list of repairs */
        uint64_t from;
    } cases[] = {{0, false, 2}, {3, false, 2}, {2, false, 1}, {0, true, 1}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct lab l;
        lab_open(&l, 1);
        l.d.g.backfill.count   = 0;
        l.d.g.bares.from       = cases[i].scan_at;
        l.d.g.bares.is_partial = cases[i].is_partial;
        remove_upto(&l, 2);
        assert_int_equal(range_of(&l)->from, cases[i].from);
        assert_true(range_of(&l)->has_small);
        lab_close(&l);
    }
}

/* Broken if such a digest lies below the range of later ones, and is not added to it. */
static void
retention_widens_a_range(void **state)
{
    (void)state;
    struct lab l;
    lab_open(&l, 1);
    range_of(&l)->from = 4;
    remove_upto(&l, 2);
    assert_int_equal(range_of(&l)->from, 2);
    assert_true(range_of(&l)->has_small);
    lab_close(&l);
}

/* Broken if a range begins at a message that has its text, was removed before, or belongs to
 * another stream. */
static void
the_first_digest_is_found_among_other_repairs(void **state)
{
    (void)state;
    const struct stream  s   = {.id = STREAM, .floor = 1};
    const struct repairs all = {
        .count = 6,
        .at    = {{.what = {.stream = STREAM, .first = 1}, .is_bare = true},
                  {.what = {.stream = STREAM + 1, .first = 2}, .is_bare = true},
                  {.what = {.stream = STREAM, .first = 3}},
                  {.what = {.stream = STREAM, .first = 4}, .is_bare = true, .state = REPAIR_MENDED},
                  {.what = {.stream = STREAM, .first = 5}, .is_bare = true},
                  {.what = {.stream = STREAM, .first = 6}, .is_bare = true}}};
    assert_int_equal(repair_first_digest(&all, &s), 5);
}

/* Broken if a round replaces a PULL that is open for another reason, or asks for other streams. */
static void
a_round_leaves_other_pulls_and_streams_alone(void **state)
{
    (void)state;
    struct lab l;
    uint32_t   link;
    lab_open(&l, 1);
    remove_upto(&l, MESSAGES);
    l.d.g.repairs.asked = 0;
    wait_ms(&l.d, BACKFILL_PAUSE_MS);
    assert_false(backfill_pick(&l.d.g, &l.d.j, true, l.d.now, &link));
    l.d.g.repairs.asked = REPAIRS_MAX;
    l.d.g.left_out.link = 0;
    wait_ms(&l.d, BACKFILL_STEP_MS);
    assert_false(backfill_pick(&l.d.g, &l.d.j, true, l.d.now, &link));
    l.d.g.left_out.link = LINKS_MAX;
    wait_ms(&l.d, BACKFILL_STEP_MS);
    assert_true(backfill_pick(&l.d.g, &l.d.j, true, l.d.now, &link));

    struct mark have[] = {{STREAM, MESSAGES}, {STREAM + 1, 9}};
    assert_int_equal(backfill_marks(&l.d.g, link, have, 2, l.d.now), 2);
    assert_int_equal(have[0].seq, 1);
    assert_int_equal(have[1].seq, 9);
    lab_close(&l);
}

/* Broken if a round that began above a digest counts for that digest too. */
static void
a_wider_range_restarts_the_round(void **state)
{
    (void)state;
    struct lab l;
    lab_open_round(&l, 1);
    backfill_add(&l.d.g, (struct mark){STREAM, 1}, 1, false);
    assert_int_equal(pull_after(&l, 0, 0), MESSAGES);
    assert_int_equal(pull_after(&l, 0, BACKFILL_PAUSE_MS), NO_PULL);
    assert_int_equal(pull_after(&l, 0, BACKFILL_PAUSE_MS), 0);
    lab_close(&l);
}

/* Lets time pass in steps until a round begins, and returns what its PULL claims to have. */
static int64_t
await_round(struct lab *l, uint32_t link)
{
    for (int step = 0; step < 4; step++) {
        int64_t have = pull_after(l, link, BACKFILL_PAUSE_MS);
        if (l->d.g.backfill.link == link)
            return have;
    }
    return NO_PULL;
}

/* Broken if the broker forgets the range while a member is down, or keeps asking the others. */
static void
a_member_that_was_down_is_asked_too(void **state)
{
    (void)state;
    struct lab l;
    lab_open_round(&l, 1);
    l.d.scattered = true;
    assert_int_equal(send_log(&l, 0, 2, 5), 2);
    assert_int_equal(await_round(&l, 0), NO_PULL);

    l.d.scattered = false;
    link_up(&l.d, 1); /* its HEADS have not come yet */
    assert_int_equal(await_round(&l, 0), NO_PULL);
    assert_int_equal(range_of(&l)->from, 2);
    gossip_link_down(&l.d.g, &l.d.j, 1, l.d.now);
    link_peer(&l, 1, CAPABILITIES, MESSAGES);
    for (uint32_t link = 0; link <= 1; link++) {
        assert_int_equal(await_round(&l, link), 1);
        assert_int_equal(send_log(&l, link, 2, 5), 2);
    }
    assert_int_equal(await_round(&l, 0), NO_PULL);
    assert_null(range_of(&l));
    lab_close(&l);
}

/* Broken if the broker waits for a member that has retired the stream, or takes its silence for an
 * answer although it may keep the message. */
static void
a_member_that_has_retired_the_stream_is_passed_over(void **state)
{
    (void)state;
    struct lab l;
    lab_open_round(&l, 2);
    get_heads(&l.d, 1, HEADS_FULL, STREAM, MESSAGES);
    assert_int_equal(l.d.g.backfill.link, 0);
    get_heads(&l.d, 0, HEADS_FULL, 0, 0);
    assert_int_equal(await_round(&l, 1), 1);
    assert_int_equal(send_log(&l, 1, 2, 5), 2);
    assert_int_equal(await_round(&l, 1), NO_PULL);
    assert_int_equal(range_of(&l)->from, 2);
    lab_close(&l);
}

static void
retire_stream(struct lab *l, bool is_noticed)
{
    static const uint64_t retired[] = {STREAM, STREAM + 1};
    const struct retained step      = {
             .lsn_first = MESSAGES + 1, .retired_count = 2, .retired = retired};
    remove_upto(l, MESSAGES);
    if (is_noticed)
        gossip_before_retention(&l->d.g, &l->d.j, &step, l->d.now);
    journal_retain(&l->d.j, &step);
    gossip_room(&l->d.g, SIZE_MAX, l->d.now);
}

/* Restores the ranges as a start does. */
static void
recover(struct lab *l, const struct mark *mark, uint32_t count)
{
    struct mark_list *saved = blob_new(sizeof *saved + count * sizeof *mark);
    for (saved->count = 0; saved->count < count; saved->count++)
        saved->at[saved->count] = mark[saved->count];
    l->d.g.backfill.count = 0;
    backfill_recover(&l->d.g, &l->d.j, saved);
    blob_drop(saved);
}

/* Broken if the range vanishes with its stream, whether the broker learns of the retirement from
 * retention or at its next start.  Of the peers, only the last one still has the messages. */
static void
a_retired_stream_is_fetched_from_a_log(void **state)
{
    /* The batch of the second stream was never stored. */
    static const struct mark saved[] = {{STREAM, 2}, {STREAM + 2, 1}};
    (void)state;
    for (int is_restarted = 0; is_restarted <= 1; is_restarted++) {
        struct lab l;
        lab_open(&l, 3);
        retire_stream(&l, !is_restarted);
        if (is_restarted)
            recover(&l, saved, 2);
        assert_int_equal(l.d.g.backfill.count, 1);
        assert_int_equal(l.d.g.left_out.count, 1); /* for the messages that peers keep */
        assert_int_equal(l.d.g.left_out.at[0].from.seq, 2);
        get_heads(&l.d, 0, HEADS_FULL, 0, 0);
        get_heads(&l.d, 1, HEADS_FULL, STREAM, 3);
        assert_int_equal(await_round(&l, 2), 0);
        assert_int_equal(send_log(&l, 2, 1, 5), 2);
        assert_int_equal(await_round(&l, 2), NO_PULL);
        assert_null(range_of(&l));
        lab_close(&l);
    }
}

/* Broken if a round that began before the retirement counts for the rest of the range too. */
static void
a_stream_retires_during_a_round(void **state)
{
    (void)state;
    struct lab l;
    lab_open(&l, 1);
    remove_upto(&l, 3);
    gossip_room(&l.d.g, SIZE_MAX, l.d.now);
    l.d.g.repairs.count = 0; /* the fourth message is not fetched in the ordinary way */
    assert_int_equal(await_round(&l, 0), 1);
    retire_stream(&l, true);
    assert_int_equal(send_log(&l, 0, 2, 3), 1);
    assert_int_equal(await_round(&l, 0), 0);
    assert_int_equal(range_of(&l)->from, 4);
    lab_close(&l);
}

/* Broken if the range of a stream that no peer has any more stays for ever. */
static void
a_range_without_a_source_ends(void **state)
{
    static const uint64_t forgotten[] = {STREAM};
    (void)state;
    for (int is_member_down = 0; is_member_down <= 1; is_member_down++) {
        struct lab l;
        lab_open(&l, 1);
        retire_stream(&l, true);
        l.d.scattered = is_member_down;
        get_heads(&l.d, 0, HEADS_FULL, 0, 0);
        assert_int_equal(await_round(&l, 0), NO_PULL);
        assert_int_equal(l.d.g.backfill.count, is_member_down);
        journal_retain(&l.d.j, &(struct retained){.forgotten_count = 1, .forgotten = forgotten});
        assert_int_equal(await_round(&l, 0), NO_PULL);
        assert_null(range_of(&l));
        lab_close(&l);
    }
}

/* Broken if a small message that came only as a digest is not taken from a peer's log, before or
 * after a restart. */
static void
small_messages_are_taken_if_a_peer_has_sent_digests(void **state)
{
    (void)state;
    for (int is_restarted = 0; is_restarted <= 1; is_restarted++) {
        struct lab l;
        lab_open(&l, 1);
        struct writer    w      = l.after[MESSAGES];
        struct batch    *whole  = write_batch(&w, (struct writing){.body_n = SMALL_BYTES});
        const struct msg digest = {.flags = MSG_DIGEST_ONLY, .digest = whole->msg->digest};
        assert_int_equal(get(&l.d, 0, batch_with_messages(whole, &digest), 0), ERR_OK);
        turn(&l.d);
        const struct mark saved[] = {saved_list(&l)->at[0], saved_list(&l)->at[1]};
        commit_all(&l.d);
        if (is_restarted)
            recover(&l, saved, 2);
        get_heads(&l.d, 0, HEADS_FULL, STREAM, MESSAGES + 1);
        remove_upto(&l, MESSAGES + 1);
        gossip_room(&l.d.g, SIZE_MAX, l.d.now);
        assert_int_equal(await_round(&l, 0), 1);
        assert_int_equal(send_log(&l, 0, 2, 5), 4);
        clear(&l.d);
        assert_int_equal(get(&l.d, 0, whole, PUSH_PULLED), ERR_OK);
        assert_int_equal(count_persists(&l.d), 1);
        lab_close(&l);
    }
}

/* Broken if the saved list gets longer than a start can read. */
static void
the_saved_list_is_bounded(void **state)
{
    (void)state;
    struct lab l;
    lab_open(&l, 1);
    for (uint64_t i = 1; i <= STREAMS_MAX; i++)
        backfill_add(&l.d.g, (struct mark){STREAM + i, 1}, 1, true);
    clear(&l.d);
    backfill_save(IN(&l.d));
    assert_int_equal(saved_list(&l)->count, STREAMS_MAX);
    lab_close(&l);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(each_member_is_asked),
        cmocka_unit_test(only_the_next_frames_count),
        cmocka_unit_test(a_replaced_pull_continues),
        cmocka_unit_test(a_failed_round_is_repeated),
        cmocka_unit_test(a_round_waits_for_retention_and_a_source),
        cmocka_unit_test(retention_adds_digests_that_are_in_no_range),
        cmocka_unit_test(the_first_digest_is_found_among_other_repairs),
        cmocka_unit_test(a_round_leaves_other_pulls_and_streams_alone),
        cmocka_unit_test(a_wider_range_restarts_the_round),
        cmocka_unit_test(a_member_that_was_down_is_asked_too),
        cmocka_unit_test(a_member_that_has_retired_the_stream_is_passed_over),
        cmocka_unit_test(a_retired_stream_is_fetched_from_a_log),
        cmocka_unit_test(a_range_without_a_source_ends),
        cmocka_unit_test(small_messages_are_taken_if_a_peer_has_sent_digests),
        cmocka_unit_test(the_saved_list_is_bounded),
        cmocka_unit_test(retention_widens_a_range),
        cmocka_unit_test(a_stream_retires_during_a_round),
    };
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests(test, NULL, NULL);
}
