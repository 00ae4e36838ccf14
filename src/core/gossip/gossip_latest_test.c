/* Tests of gossip_latest.c: the newest messages in a gap arrive before the gap is stored, or are
 * requested later. */
#include "base/trace.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_marks.h"
#include "core/types/vector.h"
#include "tests/gap_kit.h"

enum { LARGE = 2 * BATCH_BODY_BYTES_MAX };

static void
link_with(struct desk *d, uint64_t stream)
{
    link_up(d, 0);
    gossip_link_peer(&d->g, 0, (struct gossip_peer){STR("peer"), 3000, CAPABILITIES});
    get_floor(d, 0, stream, 40, 40);
}

static void
link_again(struct desk *d)
{
    link_with(d, 7);
}

static void
open_joiner(struct desk *d)
{
    open_desk(d);
    link_again(d);
}

static void
get_gap_upto_40(struct desk *d, const struct writer *w)
{
    struct frame_gap gap = gap_upto(w, 1, &nothing);
    assert_int_equal(get_gap(d, 0, &gap), ERR_OK);
}

/* The newest message of a topic, number 39 of the stream. */
static void
get_latest(struct desk *d, size_t bytes)
{
    struct buf body;
    uint8_t   *at;
    buf_init(&body, 0);
    assert_int_equal(buf_room(&body, bytes, &at), ERR_OK);
    memset(at, 'x', bytes);
    buf_grew(&body, bytes);
    const struct frame_latest f = {.mark    = {7, 39},
                                   .lamport = 39,
                                   .msg     = {.topic = STR("cam"), .body = buf_str(&body)},
                                   .memory  = &body};
    assert_int_equal(gossip_on_latest(IN(d), 0, &f), ERR_OK);
    buf_fini(&body);
}

/* What a PULL over this link says that we have. */
static uint64_t
pull_to(const struct desk *d, uint32_t link, uint64_t stream)
{
    const struct frame *f = sent(d, link, FRAME_PULL, 0);
    assert_non_null(f);
    return vector_seq(&f->pull.have, stream);
}

/* What the last PULL says that we have of stream 7. */
static uint64_t
pulled_above(const struct desk *d)
{
    return pull_to(d, 0, 7);
}

/* Broken when a message that its broker reads from a slow disk, or that is long on its way, is lost
 * with the link: the gap was taken, and nobody asks for what was in it. */
static void
a_gap_waits_until_all_is_said_to_have_come(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = gone_upto(7, 40);
    open_joiner(&d);
    get_gap_upto_40(&d, &w);
    for (uint32_t i = 0; i < 20; i++) {
        judge(&d);
        assert_null(taken(&d, 0));
    }
    gossip_link_down(&d.g, &d.j, 0, d.now);
    link_again(&d);
    wait_ms(&d, LACK_MS);
    turn(&d);
    assert_int_equal(pulled_above(&d), 0); /* all of it again */
    get_gap_upto_40(&d, &w);
    get_latest(&d, 1);
    gossip_on_complete(&d.g, 0, d.now);
    judge(&d);
    assert_null(taken(&d, 0)); /* not on disk */
    commit_all(&d);
    judge(&d);
    assert_taken(&d, 0, 7, 1, 40);
    commit_all(&d);
    assert_int_equal(d.g.left_out.count, 0);
    close_desk(&d);
}

/* Broken when a link that breaks each time under a large message keeps a broker from all that
 * follows, or when that message is never asked for again. */
static void
links_that_break_each_time_keep_nobody_up(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = gone_upto(7, 40);
    open_joiner(&d);
    for (uint32_t i = 0; i < OFFER_TRIES_MAX; i++) {
        get_gap_upto_40(&d, &w);
        judge(&d);
        assert_null(taken(&d, 0));
        gossip_link_down(&d.g, &d.j, 0, d.now);
        link_again(&d);
    }
    get_gap_upto_40(&d, &w);
    judge(&d);
    assert_taken(&d, 0, 7, 1, 40);
    commit_all(&d);
    wait_ms(&d, LEFT_OUT_MS - 1);
    turn(&d);
    assert_null(sent(&d, 0, FRAME_PULL, 0));
    assert_int_equal(gossip_deadline(&d.g).ms <= d.now.ms + 1, true);
    wait_ms(&d, 1);
    turn(&d);
    assert_int_equal(pulled_above(&d), 0);
    get_gap_upto_40(&d, &w); /* is known */
    get_latest(&d, 1);
    gossip_on_complete(&d.g, 0, d.now);
    commit_all(&d);
    turn(&d);
    assert_int_equal(pulled_above(&d), 40); /* nothing more */
    assert_int_equal(d.g.left_out.count, 0);
    close_desk(&d);
}

/* Broken when a message for which a joiner has no room keeps it from all that follows, or does not
 * come when there is room. */
static void
what_the_disk_has_no_room_for_comes_later(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = gone_upto(7, 40);
    open_joiner(&d);
    gossip_room(&d.g, LARGE, d.now);
    get_gap_upto_40(&d, &w);
    get_latest(&d, LARGE);
    assert_int_equal(count_persists(&d), 0);
    assert_true(d.g.link[0].credit_due >= LARGE);
    gossip_on_complete(&d.g, 0, d.now);
    judge(&d);
    assert_taken(&d, 0, 7, 1, 40);
    commit_all(&d);
    wait_ms(&d, 10 * LEFT_OUT_MS);
    turn(&d);
    assert_null(sent(&d, 0, FRAME_PULL, 0));
    assert_true(gossip_deadline(&d.g).ms > d.now.ms);
    for (uint32_t fails = 2; fails-- > 0;) {
        gossip_room(&d.g, SIZE_MAX, d.now);
        wait_ms(&d, PULL_RETRY_MS); /* no answer to an earlier PULL is under way */
        turn(&d);
        assert_int_equal(pulled_above(&d), 38);
        get_latest(&d, LARGE);
        assert_int_equal(count_persists(&d), 1);
        gossip_on_complete(&d.g, 0, d.now);
        turn(&d);
        assert_int_equal(latest_deadline(&d.g).ms, MONO_NEVER.ms); /* it is here */
        if (fails) {                                               /* another one took the room */
            gossip_disk(&d.g, &d.j, false, d.now);
            gossip_disk(&d.g, &d.j, true, d.now);
            gossip_room(&d.g, LARGE, d.now);
        }
        commit_all(&d);
        turn(&d);
        assert_int_equal(d.g.left_out.count, fails);
    }
    close_desk(&d);
}

/* Over a link that is up: so it is no joiner any more. */
static void
get_of_two_brokers(struct desk *d)
{
    for (uint64_t stream = 8; stream < 10; stream++) {
        struct writer w = writer_of(stream);
        assert_int_equal(get(d, 0, write_one(&w), 0), ERR_OK);
    }
    commit_all(d);
    *(uint8_t *)(uintptr_t)journal_find(&d->j, 9)->origin.p = 'x';
}

/* Broken when the newest messages of streams that are retired, which no gap stands for, are lost
 * with a link. */
static void
a_link_that_broke_too_early_is_made_up_for(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    d.j.retire_ms = 1000;
    link_with(&d, 0);
    turn(&d);
    assert_non_null(sent(&d, 0, FRAME_PULL, 0)); /* it has nothing */
    get_of_two_brokers(&d);
    gossip_link_down(&d.g, &d.j, 0, d.now);
    link_with(&d, 0);
    turn(&d);
    assert_non_null(sent(&d, 0, FRAME_PULL, 0));
    gossip_on_complete(&d.g, 0, d.now);
    turn(&d);
    gossip_link_down(&d.g, &d.j, 0, d.now);
    link_with(&d, 0);
    turn(&d);
    assert_null(sent(&d, 0, FRAME_PULL, 0));
    close_desk(&d);
}

/* What the store was told last; NULL: nothing. */
static const struct mark_list *
noted(const struct desk *d)
{
    const struct mark_list *list = NULL;
    for (uint32_t i = 0; i < d->out.count; i++)
        if (d->out.at[i].kind == EFFECT_PERSIST && d->out.at[i].persist.kind == COMMIT_LEFT_OUT)
            list = d->out.at[i].persist.left_out;
    return list;
}

static void
assert_noted(const struct desk *d, const struct vector *want)
{
    const struct mark_list *list = noted(d);
    assert_non_null(list);
    assert_vector(&(struct vector){.at = (struct mark *)(uintptr_t)list->at, .count = list->count},
                  want);
}

static void
leave_out(struct desk *d, uint64_t stream, uint64_t seq)
{
    latest_leave_out(&d->g, (struct mark){stream, seq}, 0, d->now);
}

/* Streams 7 and 8 begin with gaps up to 40.  Peer 0 is of an older release, so they were taken at
 * once; peer 2 keeps the newest messages in them. */
static void
open_behind_gaps(struct desk *d)
{
    const struct head h[] = {{7, 40, 40, 0, 0}, {8, 40, 40, 0, 0}};
    open_desk(d);
    for (uint32_t i = 0; i < 3; i += 2) {
        link_up(d, i);
        gossip_link_peer(&d->g, i, (struct gossip_peer){STR("p"), 3000, i ? CAPABILITIES : 0});
        gossip_on_heads(&d->g, &d->j, i, &(struct frame_heads){HEADS_FULL, {0}, h, 2, {0}}, d->now);
    }
    for (uint64_t stream = 7; stream < 9; stream++) {
        struct writer    w   = gone_upto(stream, 40);
        struct frame_gap gap = gap_upto(&w, 1, &nothing);
        assert_int_equal(get_gap(d, 0, &gap), ERR_OK);
    }
    judge(d);
    assert_taken(d, 1, 8, 1, 40);
    commit_all(d);
    wait_ms(d, PULL_RETRY_MS);
}

/* Broken when a start forgets what is missing, when the store hears of it after the gap, or when it
 * keeps the note for ever. */
static void
a_restart_asks_again(void **state)
{
    (void)state;
    struct desk d;
    open_joiner(&d);
    struct writer w = gone_upto(7, 40);
    gossip_room(&d.g, LARGE, d.now);
    get_gap_upto_40(&d, &w);
    get_latest(&d, LARGE);
    gossip_on_complete(&d.g, 0, d.now);
    judge(&d);
    assert_noted(&d, &VECTOR({7, 39}));
    assert_int_equal(d.out.at[0].persist.kind, COMMIT_LEFT_OUT); /* a crash may come between */
    assert_taken(&d, 0, 7, 1, 40);
    close_desk(&d);

    struct mark_list *disk = marks_list((struct mark[]){{7, 39}, {9, 0}}, 2); /* one is damaged */
    open_behind_gaps(&d);
    gossip_recover(&d.g, &d.j, &(struct recovered){.left_out = disk});
    turn(&d);
    assert_null(noted(&d));
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 38}, {8, 40}));
    gossip_on_complete(&d.g, 2, d.now);
    turn(&d);
    assert_int_equal(noted(&d)->count, 0);
    close_desk(&d);
    blob_drop(disk);
}

/* Broken when a broker asks without end, asks one that has none of them, or takes the answer of
 * another link or to another PULL for theirs. */
static void
what_was_left_out_is_asked_for_at_once(void **state)
{
    (void)state;
    struct desk d;
    uint32_t    link;
    open_behind_gaps(&d);
    leave_out(&d, 7, 5);
    leave_out(&d, 8, 3);
    leave_out(&d, 7, 3);
    d.g.repairs.asked = 0;
    assert_false(latest_pick(&d.g, &d.j, d.now, &link));
    assert_int_equal(latest_deadline(&d.g).ms, MONO_NEVER.ms);
    d.g.repairs.asked = REPAIRS_MAX;
    link_up(&d, 1); /* has all messages, so it keeps none beside them */
    gossip_link_peer(&d.g, 1, (struct gossip_peer){STR("p"), 3000, CAPABILITIES});
    get_heads(&d, 1, HEADS_FULL, 7, 40);

    turn(&d);
    assert_noted(&d, &VECTOR({7, 3}, {8, 3}));
    assert_null(sent(&d, 0, FRAME_PULL, 0));
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 2}, {8, 2}));
    turn(&d);
    assert_null(sent(&d, 2, FRAME_PULL, 0));
    assert_int_equal(latest_deadline(&d.g).ms, d.now.ms + CUT_WAIT_MAX_MS);
    leave_out(&d, 8, 3); /* it came, and there was no room */
    gossip_on_complete(&d.g, 0, d.now);
    assert_int_equal(d.g.left_out.over, LINKS_MAX);
    gossip_on_complete(&d.g, 2, d.now);
    assert_int_equal(latest_deadline(&d.g).ms, 0);
    turn(&d);
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 40}, {8, 40}));
    assert_noted(&d, &VECTOR({8, 3}));

    wait_ms(&d, PULL_RETRY_MS);
    turn(&d);
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 40}, {8, 2}));
    get_heads(&d, 2, 0, 10, 1);
    wait_ms(&d, LACK_MS);
    turn(&d);
    assert_non_null(sent(&d, 2, FRAME_PULL, 0)); /* in the place of that one */
    gossip_on_complete(&d.g, 2, d.now);
    turn(&d);
    assert_null(noted(&d));
    wait_ms(&d, CUT_WAIT_MAX_MS);
    assert_true(latest_pick(&d.g, &d.j, d.now, &link));
    gossip_link_down(&d.g, &d.j, 2, d.now);
    wait_ms(&d, CUT_WAIT_MAX_MS);
    assert_false(latest_pick(&d.g, &d.j, d.now, &link)); /* nobody keeps them */
    assert_int_equal(latest_deadline(&d.g).ms, d.now.ms + HEADS_IDLE_MS);
    close_desk(&d);
}

/* Broken when a disk that fails for a moment loses the newest message of a stream that is retired,
 * for which no gap stands. */
static void
what_is_retired_comes_with_any_gap(void **state)
{
    (void)state;
    struct desk d;
    open_behind_gaps(&d);
    d.j.retire_ms = 1000;
    leave_out(&d, 3, 9);
    *(uint8_t *)(uintptr_t)journal_find(&d.j, 8)->origin.p = 'x'; /* of two brokers: no joiner */
    turn(&d); /* the first PULL of the link, which brings all of them */
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 40}, {8, 40}));
    gossip_on_complete(&d.g, 2, d.now);
    turn(&d);
    assert_int_equal(d.g.left_out.count, 0);
    wait_ms(&d, PULL_RETRY_MS);
    leave_out(&d, 3, 9);
    turn(&d);
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 39}, {8, 40}));
    gossip_on_complete(&d.g, 2, d.now);
    turn(&d);
    assert_int_equal(d.g.left_out.count, 0);
    close_desk(&d);
}

/* Broken when a gap is taken though the disk failed for one of its newest messages a moment ago. */
static void
a_gap_waits_for_what_the_disk_refused(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = gone_upto(7, 40);
    open_joiner(&d);
    wait_ms(&d, LACK_MS);
    turn(&d);
    gossip_disk(&d.g, &d.j, false, d.now);
    get_latest(&d, 1);
    gossip_disk(&d.g, &d.j, true, d.now);
    get_gap_upto_40(&d, &w);
    gossip_on_complete(&d.g, 0, d.now);
    judge(&d);
    assert_null(taken(&d, 0));
    assert_int_equal(pulled_above(&d), 0); /* all of it again */
    assert_int_equal(d.g.left_out.count, 1);
    get_gap_upto_40(&d, &w);
    get_latest(&d, 1);
    gossip_on_complete(&d.g, 0, d.now);
    commit_all(&d);
    judge(&d);
    assert_taken(&d, 0, 7, 1, 40);
    assert_int_equal(d.g.left_out.count, 0);
    close_desk(&d);
}

static void
link_peer(struct desk *d, uint32_t link, uint32_t capabilities)
{
    link_up(d, link);
    gossip_link_peer(&d->g, link, (struct gossip_peer){STR("p"), 3000, capabilities});
    get_heads(d, link, HEADS_FULL, 0, 0);
}

/* Broken when what peers keep of retired streams is missing for ever at a joiner that was killed
 * while it came, or at one that asked another joiner first; or when the note of it never goes. */
static void
what_is_kept_of_retired_streams_is_noted(void **state)
{
    (void)state;
    const struct vector any = VECTOR({1, 1});
    struct desk         d;
    open_desk(&d);
    d.j.retire_ms = 1000;
    link_peer(&d, 0, CAPABILITIES);
    turn(&d);
    assert_non_null(sent(&d, 0, FRAME_PULL, 0));
    assert_noted(&d, &any); /* before any of it comes */
    close_desk(&d);

    struct mark_list *disk = marks_list(any.at, 1);
    open_desk(&d);
    d.j.retire_ms = 1000;
    gossip_recover(&d.g, &d.j, &(struct recovered){.left_out = disk});
    turn(&d); /* alone */
    assert_null(noted(&d));
    link_peer(&d, 0, CAPABILITIES);
    get_of_two_brokers(&d);
    link_peer(&d, 1, CAPABILITIES);
    link_peer(&d, 2, 0); /* of an older release: it does not say when all came */
    for (uint32_t link = 0; link < 3; link++) {
        turn(&d);
        assert_non_null(sent(&d, link, FRAME_PULL, 0));
        assert_null(noted(&d));
        if (link != 1)
            gossip_on_complete(&d.g, link, d.now);
    }
    turn(&d);
    assert_null(noted(&d));
    get_latest(&d, 1);
    gossip_on_complete(&d.g, 1, d.now);
    turn(&d);
    assert_null(noted(&d)); /* not on disk */
    commit_all(&d);
    d.scattered = true;
    turn(&d);
    assert_null(noted(&d)); /* a member that is off may keep others */
    d.scattered = false;
    turn(&d);
    assert_int_equal(noted(&d)->count, 0);
    close_desk(&d);
    blob_drop(disk);
}

static void
pull_first_of(struct desk *d, uint32_t link, uint64_t stream)
{
    struct writer w = writer_of(stream);
    get_heads(d, link, HEADS_FULL, stream, 1);
    wait_ms(d, LACK_MS);
    turn(d);
    assert_non_null(sent(d, link, FRAME_PULL, 0));
    assert_int_equal(get(d, link, write_one(&w), 0), ERR_OK);
    commit_all(d);
}

/* Broken when the answer counts for nothing because another peer is pulled from meanwhile, or when
 * a PULL for something else on the same link, or a link that ended, is waited for. */
static void
other_pulls_do_not_disturb_it(void **state)
{
    (void)state;
    struct desk d;
    open_behind_gaps(&d);
    link_up(&d, 1);
    gossip_link_peer(&d.g, 1, (struct gossip_peer){STR("p"), 3000, CAPABILITIES});
    leave_out(&d, 7, 5);
    turn(&d); /* the heads of peer 1 are not known yet */
    assert_int_equal(pull_to(&d, 2, 7), 4);
    pull_first_of(&d, 1, 10);
    gossip_on_complete(&d.g, 2, d.now);
    turn(&d);
    assert_int_equal(pull_to(&d, 2, 7), 40);
    pull_first_of(&d, 0, 11); /* it never says that it is complete */
    assert_int_equal(d.g.left_out.count, 0);
    for (int i = 0; i < 3; i++) {
        wait_ms(&d, CARRIER_MS);
        leave_out(&d, 7, 5);
        turn(&d);
        assert_int_equal(pull_to(&d, 2, 7), 4);
        if (i == 0)
            latest_replaced(&d.g, 2);
        if (i == 1)
            gossip_disk(&d.g, &d.j, true, d.now);
        latest_replaced(&d.g, 1);
        assert_int_equal(latest_deadline(&d.g).ms > d.now.ms + LEFT_OUT_MS, i != 1);
    }
    gossip_link_down(&d.g, &d.j, 2, d.now);
    wait_ms(&d, CUT_WAIT_MAX_MS);
    turn(&d);
    assert_int_equal(d.g.left_out.count, 1);
    close_desk(&d);
}

/* Broken when there is no end to what is noted, or when so much is of no use. */
static void
no_more_is_noted_than_there_are_streams(void **state)
{
    (void)state;
    struct desk d;
    open_behind_gaps(&d);
    for (uint64_t i = 1; i <= STREAMS_MAX + 1; i++)
        leave_out(&d, 100 + i, 1);
    assert_int_equal(d.g.left_out.count, STREAMS_MAX);
    get_floor(&d, 2, 7, 45, 45); /* more is gone there than we have */
    d.g.left_out.lacks_retired = true;
    d.g.link[0].asked = d.g.link[2].asked = true; /* so the flag causes no PULL of its own */
    for (int i = 0; i < 2; i++) {
        turn(&d);
        assert_true(noted(&d)->count <= STREAMS_MAX); /* the store would refuse it */
        assert_int_equal(pull_to(&d, 2, 7), 40);
        gossip_on_complete(&d.g, 2, d.now);
        turn(&d);
        assert_int_equal(d.g.left_out.count, 0);
        leave_out(&d, 7, 43);
        wait_ms(&d, PULL_RETRY_MS);
    }
    close_desk(&d);
}

/* Broken when a broker asks again and again for what no link brings. */
static void
what_no_link_brings_waits_for_the_next_one(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    d.j.retire_ms = 1000;
    link_with(&d, 0); /* no stream, so no gap */
    turn(&d);
    assert_non_null(sent(&d, 0, FRAME_PULL, 0));
    gossip_on_complete(&d.g, 0, d.now);
    struct writer w = writer_of(8);
    assert_int_equal(get(&d, 0, write_one(&w), 0), ERR_OK);
    commit_all(&d);
    get_heads(&d, 0, 0, 8, 1);
    link_up(&d, 1);
    gossip_link_peer(&d.g, 1, (struct gossip_peer){STR("p"), 3000, CAPABILITIES});
    get_heads(&d, 1, HEADS_FULL, 0, 0);
    turn(&d);
    assert_non_null(sent(&d, 1, FRAME_PULL, 0));
    gossip_on_complete(&d.g, 1, d.now);
    leave_out(&d, 3, 1);
    leave_out(&d, 4, 1);
    leave_out(&d, 8, 1);
    latest_leave_out(&d.g, (struct mark){5, 1}, 0, mono_after(d.now, LEFT_OUT_MS));
    pull_first_of(&d, 0, 10);
    gossip_on_complete(&d.g, 0, d.now);
    assert_int_equal(d.g.left_out.count, 4);
    wait_ms(&d, PULL_RETRY_MS);
    turn(&d);
    assert_null(sent(&d, 0, FRAME_PULL, 0));
    assert_int_equal(latest_deadline(&d.g).ms, d.now.ms + HEADS_IDLE_MS);
    gossip_link_down(&d.g, &d.j, 0, d.now);
    link_with(&d, 0);
    wait_ms(&d, HEADS_IDLE_MS);
    turn(&d);
    assert_non_null(sent(&d, 0, FRAME_PULL, 0));
    gossip_on_complete(&d.g, 0, d.now);
    turn(&d);
    assert_int_equal(d.g.left_out.count, 1); /* who shows this stream has all of it */
    close_desk(&d);
}

static void
read_damaged_retained(struct desk *d, uint64_t seq)
{
    gossip_damaged(IN(d), &(struct page){.damage = &(struct damage){.stream = 7, .first = seq},
                                         .damage_count = 1});
}

/* Broken when a damaged retained message is not fetched, or when each read of it costs a PULL. */
static void
a_damaged_retained_message_is_fetched(void **state)
{
    (void)state;
    struct desk d;
    open_behind_gaps(&d);
    wait_ms(&d, LATEST_REPAIR_MS);
    read_damaged_retained(&d, 30);
    read_damaged_retained(&d, 20);
    turn(&d);
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 19}, {8, 40}));
    read_damaged_retained(&d, 20);
    gossip_on_complete(&d.g, 2, d.now);
    turn(&d);
    assert_int_equal(d.g.left_out.count, 0);

    wait_ms(&d, 1000);
    read_damaged_retained(&d, 20);
    turn(&d);
    assert_null(sent(&d, 2, FRAME_PULL, 0));
    wait_ms(&d, LATEST_REPAIR_MS - 1000);
    turn(&d);
    assert_vector(&sent(&d, 2, FRAME_PULL, 0)->pull.have, &VECTOR({7, 19}, {8, 40}));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_gap_waits_until_all_is_said_to_have_come),
        cmocka_unit_test(links_that_break_each_time_keep_nobody_up),
        cmocka_unit_test(a_link_that_broke_too_early_is_made_up_for),
        cmocka_unit_test(what_was_left_out_is_asked_for_at_once),
        cmocka_unit_test(a_damaged_retained_message_is_fetched),
        cmocka_unit_test(a_restart_asks_again),
        cmocka_unit_test(what_is_kept_of_retired_streams_is_noted),
        cmocka_unit_test(other_pulls_do_not_disturb_it),
        cmocka_unit_test(no_more_is_noted_than_there_are_streams),
        cmocka_unit_test(what_no_link_brings_waits_for_the_next_one),
        cmocka_unit_test(what_is_retired_comes_with_any_gap),
        cmocka_unit_test(a_gap_waits_for_what_the_disk_refused),
        cmocka_unit_test(what_the_disk_has_no_room_for_comes_later),
    };
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
