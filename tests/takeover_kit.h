/* takeover_kit.h - one broker with two peers, and the frames and facts that move a client. */
#ifndef TESTS_TAKEOVER_KIT_H
#define TESTS_TAKEOVER_KIT_H

#include "tests/broker_kit.h"

#include "core/broker_part.h"

/* The ports of the peers.  LOWER has link 0 and a lower address than the broker under test; HIGHER
 * has link 1 and a higher address. */
enum { LOWER = SELF_PORT - 1, HIGHER = SELF_PORT + 1 };
enum { PEER_NONCE = 7, CLIENT_KEY = 77, STREAM = 9 };

static const struct handover no_session = {.kind = HANDOVER_NOTHING};

static inline void
open_with_peers(struct desk *d)
{
    open_desk(d);
    settle(d);
    for (uint32_t link = 0; link < 2; link++) {
        struct frame hello       = hello_of(link == 0 ? LOWER : HIGHER, PEER_NONCE);
        hello.hello.capabilities = CAN_RECORDS | CAN_TAKE | CAN_SPARE | CAN_OWNER;
        open_link(d, link, 0);
        get(d, link, &hello);
        assert_refused(d, link, 0);
    }
    settle(d);
}

/* Returns the n-th effect of this kind of the last step, or NULL if there are fewer. */
static inline const struct effect *
last_effect(const struct desk *d, enum effect_kind kind, uint32_t n)
{
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == kind && n-- == 0)
            return &d->last.at[i];
    return NULL;
}

/* Returns the first frame of this kind that the last step sent on the link, or NULL. */
static inline const struct frame *
last_frame(const struct desk *d, uint32_t link, enum frame_kind kind)
{
    const struct effect *e;
    for (uint32_t n = 0; (e = last_effect(d, EFFECT_SEND, n)); n++)
        if (e->send.link == link && e->send.frame.kind == kind)
            return &e->send.frame;
    return NULL;
}

/* The client connects to the broker under test.  Returns the TAKE that is sent on link 0. */
static inline struct frame_take
start_take(struct desk *d)
{
    assert_int_equal(step(d, &(struct fact){.kind = FACT_TAKE, .take = {.key = CLIENT_KEY}}),
                     ERR_OK);
    assert_non_null(last_frame(d, 0, FRAME_TAKE));
    return last_frame(d, 0, FRAME_TAKE)->take;
}

/* Ends the turn, which must end a take.  The result is valid until the next step. */
static inline const struct client_taken *
expect_taken(struct desk *d)
{
    turn(d);
    assert_non_null(last_effect(d, EFFECT_TAKEN, 0));
    return &last_effect(d, EFFECT_TAKEN, 0)->taken;
}

/* Returns the TAKE that the peer at this port sends when the client connects to it. */
static inline struct frame_take
take_from(uint16_t port, uint64_t stamp)
{
    return (struct frame_take){.route = {at_port(SELF_PORT), at_port(port), 0},
                               .id    = 44,
                               .key   = CLIENT_KEY,
                               .stamp = stamp};
}

/* The frames of HIGHER arrive on its link, and those of all other brokers on the link of LOWER. */
static inline void
get_take(struct desk *d, struct frame_take take)
{
    get(d, take.route.from.port == HIGHER, &(struct frame){.kind = FRAME_TAKE, .take = take});
}

static inline void
get_give(struct desk *d, uint16_t from, uint64_t id, const struct handover *what)
{
    const struct frame_route route = {at_port(SELF_PORT), at_port(from), 0};
    get(d, from == HIGHER,
        &(struct frame){.kind = FRAME_GIVE, .give = {.route = route, .id = id, .what = *what}});
}

/* Stores the first messages of STREAM, in an empty log; so their lsns equal their seqs. */
static inline void
store_messages(struct desk *d, uint32_t count)
{
    struct writer w = writer_of(STREAM);
    for (uint32_t i = 0; i < count; i++)
        get_push(d, 0, write_one(&w));
    store_answers_all(d, ERR_OK);
}

/* Retention removes the messages of store_messages() up to this seq. */
static inline void
remove_messages(struct desk *d, uint64_t seq)
{
    const struct stream_floor floor = {.stream = STREAM, .floor = seq};
    const struct retained     r     = {.lsn_first = seq + 1, .floor = &floor, .count = 1};
    assert_int_equal(step(d, &(struct fact){.kind = FACT_RETAINED, .retained = &r}), ERR_OK);
}

/* Returns a page with `count` empty entries: the store has found none of the messages. */
static inline struct page *
page_without_messages(uint32_t count)
{
    struct page  *p     = blob_new(sizeof *p + count * sizeof(struct entry));
    struct entry *entry = memset(p + 1, 0, count * sizeof *entry);
    *p                  = (struct page){.entry = entry, .count = count};
    return p;
}

/* The store answers the first read that the last step has started. */
static inline void
answer_read(struct desk *d, struct page *page)
{
    const struct effect *read = last_effect(d, EFFECT_READ, 0);
    assert_non_null(read);
    step(d, &(struct fact){.kind = FACT_PAGE, .page = {read->read.reader, page}});
}

#endif
