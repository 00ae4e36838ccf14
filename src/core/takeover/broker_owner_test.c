/* TAKE names the client's user, and GIVE may deny it the session: see takeover.h. */
#include "core/broker_part.h"
#include "core/takeover/takeover.h"
#include "tests/broker_kit.h"

enum { KEY = 77, OTHER = 3000 };

static const struct client_user lamp = {11, false}, admin = {13, true}, stranger = {15, false};

/* The last of each kind of effect, and how many there were. */
struct heard {
    struct frame_take   take;
    struct client_asked asked;
    enum handover_kind  given;
    enum err            taken;
    uint32_t            gives, takens;
};

static void
listen(struct desk *d, struct heard *h)
{
    for (uint32_t i = 0; i < d->last.count; i++) {
        const struct effect *e = &d->last.at[i];
        if (e->kind == EFFECT_SEND && e->send.frame.kind == FRAME_TAKE) {
            h->take = e->send.frame.take;
        } else if (e->kind == EFFECT_SEND && e->send.frame.kind == FRAME_GIVE) {
            h->given = e->send.frame.give.what.kind;
            h->gives++;
        } else if (e->kind == EFFECT_TAKEN) {
            h->taken = e->taken.err;
            h->takens++;
        } else if (e->kind == EFFECT_ASKED) {
            h->asked = e->asked;
        }
    }
}

static void
tell(struct desk *d, struct heard *h, const struct fact *f)
{
    step(d, f);
    listen(d, h);
}

static void
open_linked(struct desk *d, uint32_t capabilities)
{
    struct frame hello       = hello_of(OTHER, 7);
    hello.hello.capabilities = CAN_RECORDS | CAN_TAKE | capabilities;
    open_desk(d);
    settle(d);
    open_link(d, 0, 0);
    get(d, 0, &hello);
    assert_refused(d, 0, 0);
    settle(d);
}

static void
connect_here(struct desk *d, struct heard *h, struct client_user user)
{
    tell(d, h, &(struct fact){.kind = FACT_TAKE, .take = {.key = KEY, .ref = 5, .user = user}});
}

static void
connect_there(struct desk *d, struct heard *h, struct client_user user)
{
    const struct frame take = {.kind = FRAME_TAKE,
                               .take = {.route = {at_port(SELF_PORT), at_port(OTHER), 0},
                                        .id    = 44,
                                        .key   = KEY,
                                        .stamp = h->take.stamp + 100,
                                        .user  = user}};
    tell(d, h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 0, .frame = &take}});
}

/* Broken when the link to an older broker ends because it gets a flag or a kind that is new. */
static void
an_older_broker_hears_nothing_of_users(void **state)
{
    (void)state;
    const struct handover denial = {.kind = HANDOVER_DENIED, .body = STR("lamp")};
    for (int knows = 0; knows < 2; knows++) {
        struct desk  d;
        struct heard h = {0};
        open_linked(&d, knows ? CAN_OWNER : 0);
        connect_here(&d, &h, admin);
        assert_int_equal(h.take.user.key, knows ? admin.key : 0);
        assert_int_equal(h.take.user.is_admin, knows);
        connect_there(&d, &h, stranger);
        turn(&d);
        listen(&d, &h);
        assert_int_equal(h.asked.user.key, stranger.key);
        tell(&d, &h,
             &(struct fact){.kind = FACT_GIVE, .give = {.give = h.asked.give, .what = &denial}});
        turn(&d);
        listen(&d, &h);
        assert_int_equal(h.gives, 1);
        assert_int_equal(h.given, knows ? HANDOVER_DENIED : HANDOVER_NEWER);
        close_desk(&d);
    }
}

/* Broken when another user, here or elsewhere, can make a client's CONNECT fail by connecting with
 * its id at the same moment. */
static void
another_user_does_not_end_a_take(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h = {0};
    open_linked(&d, CAN_OWNER);
    connect_here(&d, &h, lamp);
    connect_here(&d, &h, admin);
    connect_there(&d, &h, stranger);
    assert_int_equal(h.takens, 0);
    connect_there(&d, &h, lamp);
    assert_int_equal(h.takens, 1);
    assert_int_equal(h.taken, ERR_STALE);
    close_desk(&d);
}

/* Broken when a client that connects to an older broker and a newer one at once stays at both. */
static void
an_unknown_user_competes_with_everybody(void **state)
{
    (void)state;
    const struct client_user unknown = {0};
    for (int is_known_here = 0; is_known_here < 2; is_known_here++) {
        struct desk  d;
        struct heard h = {0};
        open_linked(&d, CAN_OWNER);
        connect_here(&d, &h, is_known_here ? lamp : unknown);
        connect_there(&d, &h, is_known_here ? unknown : lamp);
        assert_int_equal(h.takens, 1);
        assert_int_equal(h.taken, ERR_STALE);
        close_desk(&d);
    }
}

/* The front doubts a TAKE, and core asks its sender. */
static void
doubt_take(struct desk *d, struct heard *h)
{
    const struct handover empty = {.kind = HANDOVER_NOTHING};
    tell(d, h,
         &(struct fact){.kind = FACT_GIVE,
                        .give = {.give = h->asked.give, .what = &empty, .doubted_stamp = 70}});
    h->asked = (struct client_asked){0};
}

static void
listen_to_turn(struct desk *d, struct heard *h)
{
    turn(d);
    listen(d, h);
}

static void
open_asked(struct desk *d, struct heard *h)
{
    open_linked(d, CAN_OWNER);
    connect_there(d, h, lamp);
    listen_to_turn(d, h);
}

/* Broken when a TAKE that a cut has delayed closes a later connection, or when one whose client is
 * still at its sender closes none. */
static void
a_doubted_take_counts_only_if_its_sender_confirms_it(void **state)
{
    (void)state;
    for (int confirms = 0; confirms < 2; confirms++) {
        struct desk  d;
        struct heard h = {0};
        open_asked(&d, &h);
        doubt_take(&d, &h);
        assert_int_equal(h.take.stamp, 0);
        assert_int_equal(h.take.flags, TAKE_LATE);
        assert_int_equal(h.take.user.key, lamp.key);
        const struct frame answer = {
            .kind = FRAME_GIVE,
            .give = {.route = {at_port(SELF_PORT), at_port(OTHER), 0},
                     .id    = h.take.id,
                     .what  = {.kind = confirms ? HANDOVER_NEWER : HANDOVER_NOTHING}}};
        tell(&d, &h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 0, .frame = &answer}});
        listen_to_turn(&d, &h);
        assert_int_equal(h.asked.confirmed_against, confirms ? 70 : 0);
        assert_int_equal(h.gives, !confirms);
        close_desk(&d);
    }
}

/* Broken when a doubted TAKE whose sender is gone stays in memory for ever. */
static void
a_doubted_take_ends_without_an_answer(void **state)
{
    (void)state;
    for (int is_gone = 0; is_gone < 2; is_gone++) {
        struct desk  d;
        struct heard h = {0};
        open_asked(&d, &h);
        if (is_gone)
            close_link(&d, 0);
        doubt_take(&d, &h);
        pass(&d, 1000);
        assert_int_equal(d.b->takeover.gives.used, !is_gone);
        pass(&d, 60000);
        assert_int_equal(d.b->takeover.gives.used, 0);
        close_desk(&d);
    }
}

/* Broken when a client keeps two connections because the question about it was lost with a link, or
 * when that question goes to another broker. */
static void
a_new_link_repeats_the_question(void **state)
{
    (void)state;
    for (int is_same = 0; is_same < 2; is_same++) {
        struct desk  d;
        struct heard h           = {0};
        struct frame hello       = is_same ? hello_of(OTHER, 7) : hello_of(OTHER + 1, 8);
        hello.hello.capabilities = CAN_RECORDS | CAN_TAKE | CAN_OWNER;
        open_asked(&d, &h);
        doubt_take(&d, &h);
        uint64_t question = h.take.id;
        h.take.id         = 0;
        close_link(&d, 0);
        open_link(&d, 1, 0);
        tell(&d, &h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 1, .frame = &hello}});
        assert_int_equal(h.take.id, is_same ? question : 0);
        close_desk(&d);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_older_broker_hears_nothing_of_users),
        cmocka_unit_test(another_user_does_not_end_a_take),
        cmocka_unit_test(an_unknown_user_competes_with_everybody),
        cmocka_unit_test(a_doubted_take_counts_only_if_its_sender_confirms_it),
        cmocka_unit_test(a_doubted_take_ends_without_an_answer),
        cmocka_unit_test(a_new_link_repeats_the_question),
    };
    return cmocka_run_group_tests_name("broker_owner", tests, NULL, NULL);
}
