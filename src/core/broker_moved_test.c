#include "tests/broker_kit.h"

#include "base/trace.h"

/* Addresses, by port: we run at SELF_PORT, and did at OLD. */
enum { OLD = 4001, PEER = 3002, THIRD = 3003 };

struct lines {
    int  count;
    char last[512];
};

static void
keep_line(void *ctx, enum trace_level level, const char *line)
{
    struct lines *l = ctx;
    (void)level;
    l->count++;
    snprintf(l->last, sizeof l->last, "%s", line);
}

static void
open_moved_desk(struct desk *d)
{
    const struct member_info past = {
        .addr = at_port(OLD), .host = STR("a"), .nonce = 900, .flags = MEMBER_PAST};
    const struct recovered was    = {.member = &past, .member_count = 1};
    struct broker_config   config = usual_config();
    config.host                   = STR("pod");
    config.recovered              = &was;
    open_desk_with(d, &config);
}

static void
get_member(struct desk *d, uint32_t link, const struct member_info *info)
{
    get(d, link,
        &(struct frame){.kind = FRAME_MEMBERS, .members = {.member = info, .member_count = 1}});
}

/* The FORGET that the last step sent there; NULL: none. */
static const struct frame_forget *
forgets(const struct desk *d, uint32_t link)
{
    for (uint32_t i = 0; i < d->last.count; i++) {
        const struct effect *e = &d->last.at[i];
        if (e->kind == EFFECT_SEND && e->send.link == link && e->send.frame.kind == FRAME_FORGET)
            return &e->send.frame.forget;
    }
    return NULL;
}

/* Broken when a broker that moved leaves it to an operator to remove its old address. */
static void
all_are_told_to_forget_what_we_were(void **state)
{
    (void)state;
    struct desk              d;
    struct lines             said = {0};
    const struct member_info old  = {at_port(OLD), STR("pod"), 2, 900, 0};
    const struct addr        a    = old.addr;
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    link_up(&d, 2, THIRD, 8);
    trace_set_sink(keep_line, &said);
    get_member(&d, 1, &old);
    for (uint32_t link = 1; link <= 2; link++) {
        const struct frame_forget *f = forgets(&d, link);
        assert_non_null(f);
        assert_int_equal(addr_cmp(&f->addr, &a), 0);
        assert_int_equal(f->version, 3);
        assert_int_equal(f->nonce, NONCE_LEFT);
    }
    assert_int_equal(said.count, 1);
    assert_non_null(strstr(said.last, "127.0.0.1:4001"));
    assert_non_null(strstr(said.last, "127.0.0.1:3001"));
    assert_int_equal(roster_count(broker_roster(d.b)), 3);
    get_member(&d, 2, &old);
    assert_null(forgets(&d, 1));
    assert_int_equal(said.count, 1);
    trace_set_sink(NULL, NULL);
    close_desk(&d);
}

/* Broken when a peer counts the disk of a broker that moved twice: its old address may still be
 * linked there, and acks=3 would be answered with two copies. */
static void
who_moved_tells_what_it_has_once_its_old_address_is_forgotten(void **state)
{
    (void)state;
    struct desk              d;
    const struct member_info old = {at_port(OLD), STR("pod"), 2, 900, 0};
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    pass(&d, 100);
    assert_null(sent(&d, 1, FRAME_HEADS));
    get_member(&d, 1, &old);
    assert_non_null(forgets(&d, 1));
    assert_null(sent(&d, 1, FRAME_HEADS));
    turn(&d);
    assert_non_null(sent(&d, 1, FRAME_HEADS));
    close_desk(&d);
}

/* Broken when a peer counts the disk of a broker that moved twice, because another broker has taken
 * the old address and has linked with the moved one first. */
static void
an_old_address_is_forgotten_although_another_broker_has_it(void **state)
{
    (void)state;
    struct desk              d;
    const struct member_info old = {at_port(OLD), STR("pod"), 2, 900, 0};
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    link_up(&d, 2, OLD, 8);
    get_member(&d, 1, &old);
    assert_non_null(forgets(&d, 1));
    assert_null(sent(&d, 1, FRAME_HEADS));
    close_link(&d, 2);
    forget_seen(&d);
    link_up(&d, 2, OLD, 8);
    get_member(&d, 1, &old); /* the broker at that address is disturbed only once */
    assert_null(forgets(&d, 1));
    assert_true(is_linked(&d, OLD));
    close_desk(&d);
}

/* Broken when a peer counts the disk of a broker that moved twice, because the roster of that
 * broker has no room for its old address. */
static void
an_old_address_is_forgotten_although_the_roster_is_full(void **state)
{
    (void)state;
    struct desk              d;
    struct member_info       old  = {at_port(OLD), STR("pod"), 1, 900, 0};
    const struct member_info gone = {old.addr, STR(""), 1, NONCE_LEFT, MEMBER_FORGOTTEN};
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    for (uint16_t port = 5000; roster_count(broker_roster(d.b)) < MEMBERS_MAX; port++)
        get_member(&d, 1, &(struct member_info){at_port(port), STR("other"), 0, port, 0});
    get_member(&d, 1, &gone);
    get_member(&d, 1, &old); /* the tombstone is newer, and reaches the peer anyway */
    assert_null(forgets(&d, 1));
    old.version = 2;
    get_member(&d, 1, &old);
    const struct frame_forget *f = forgets(&d, 1);
    assert_non_null(f);
    assert_int_equal(addr_cmp(&f->addr, &old.addr), 0);
    assert_int_equal(f->version, 3);
    get_member(&d, 1, &old);
    assert_null(forgets(&d, 1));
    close_desk(&d);
}

/* Broken when a broker that runs is out for good, since its address was somebody else's before, or
 * its data folder was copied; or when nobody can tell from its log why. */
static void
who_was_forgotten_and_runs_tells_all(void **state)
{
    (void)state;
    struct desk              d;
    struct lines             said = {0};
    const struct member_info us   = {at_port(SELF_PORT), STR(""), 9, NONCE_LEFT, MEMBER_FORGOTTEN};
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    link_up(&d, 2, THIRD, 8);
    trace_set_sink(keep_line, &said);
    get(&d, 1,
        &(struct frame){.kind   = FRAME_FORGET,
                        .forget = {.addr = us.addr, .version = 5, .nonce = NONCE_LEFT}});
    for (uint32_t link = 1; link <= 2; link++) {
        assert_null(forgets(&d, link)); /* that would go round */
        assert_non_null(sent(&d, link, FRAME_MEMBERS));
    }
    assert_int_equal(said.count, 1);
    assert_non_null(strstr(said.last, "127.0.0.1:3001"));
    assert_non_null(strstr(said.last, "127.0.0.1:3002"));
    forget_seen(&d);
    get_member(&d, 2, &us);
    assert_non_null(sent(&d, 1, FRAME_MEMBERS));
    assert_non_null(sent(&d, 2, FRAME_MEMBERS));
    assert_non_null(strstr(said.last, "127.0.0.1:3003"));
    assert_int_equal(roster_member(broker_roster(d.b), ROSTER_SELF)->version, 10);
    trace_set_sink(NULL, NULL);
    close_desk(&d);
}

/* Broken when a peer whose address belonged to another broker before is told that an operator
 * removed it, or its link stays up without a slot in the roster. */
static void
a_link_with_a_forgotten_address_begins_anew(void **state)
{
    (void)state;
    struct desk              d;
    struct lines             said = {0};
    const struct member_info peer = {at_port(PEER), STR(""), 9, NONCE_LEFT, MEMBER_FORGOTTEN};
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    link_up(&d, 2, THIRD, 8);
    trace_set_sink(keep_line, &said);
    get_member(&d, 2, &peer);
    assert_true(is_closed(&d, 1));
    assert_false(is_linked(&d, PEER));
    close_link(&d, 1);
    open_link(&d, 1, 0);
    get_hello(&d, 1, PEER, 7);
    assert_true(is_linked(&d, PEER));
    assert_int_equal(said.count, 0);
    trace_set_sink(NULL, NULL);
    close_desk(&d);
}

/* Broken when a link stays up although another instance has taken its address, so that the disk of
 * a moved broker counts twice; or when an outdated entry closes a link. */
static void
a_link_with_a_superseded_instance_is_closed(void **state)
{
    (void)state;
    struct desk d;
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    link_up(&d, 2, THIRD, 8);
    get_member(&d, 2, &(struct member_info){at_port(PEER), STR("p"), 3, 7, 0});
    get_member(&d, 2, &(struct member_info){at_port(PEER), STR("p"), 3, 6, 0});
    assert_true(is_linked(&d, PEER));
    get_member(&d, 2, &(struct member_info){at_port(PEER), STR("q"), 5, 9, 0});
    assert_true(is_closed(&d, 1));
    assert_false(is_linked(&d, PEER));
    get_member(&d, 2, &(struct member_info){at_port(PEER), STR("r"), 7, 10, 0});
    assert_true(is_linked(&d, THIRD));

    /* The entry may be about its own sender. */
    get_member(&d, 2, &(struct member_info){at_port(THIRD), STR("s"), 7, 11, 0});
    assert_false(is_linked(&d, THIRD));
    close_desk(&d);
}

/* Broken when a MEMBERS frame has a host name whose memory was reused: the peer cannot decode the
 * frame, and closes the link. */
static void
names_outlast_what_happens_in_a_step(void **state)
{
    (void)state;
    struct desk       d;
    const struct fact seed = {.kind = FACT_SEED,
                              .seed = {.addr = at_port(OLD), .host = STR("way")}};
    open_moved_desk(&d);
    assert_int_equal(step(&d, &seed), ERR_OK);
    turn(&d);
    open_link(&d, 1, OLD);
    get_hello(&d, 1, PEER, 7); /* the way leads to another one, which is told of all at once */
    const struct frame_members *members = NULL;
    for (uint32_t i = 0; i < d.last.count && !members; i++)
        if (d.last.at[i].kind == EFFECT_SEND && d.last.at[i].send.frame.kind == FRAME_MEMBERS)
            members = &d.last.at[i].send.frame.members;
    uint32_t count = members ? members->member_count : 0;
    assert_int_equal(count, 3);
    for (uint32_t i = 0; i < count; i++)
        assert_true(members->member[i].host.p[0] > ' ');
    close_desk(&d);
}

/* Fills the table of tombstones, and then lets a member's entry and its old tombstone come in
 * turns, as they do when two peers pass them on. */
static void
check_that_the_exchange_ends(uint32_t tombstones, uint64_t nonce)
{
    struct desk              d;
    const struct member_info member = {at_port(OLD), STR("gone"), 0, 77, 0};
    struct frame             forget = {.kind = FRAME_FORGET};
    forget.forget = (struct frame_forget){.addr = member.addr, .version = 3, .nonce = NONCE_LEFT};
    open_moved_desk(&d);
    link_up(&d, 1, PEER, 7);
    link_up(&d, 2, THIRD, 8);
    for (uint32_t i = 0; i < tombstones; i++)
        get_member(&d, 1,
                   &(struct member_info){at_port((uint16_t)(5000 + i)), STR(""), 46 + i, nonce,
                                         MEMBER_FORGOTTEN});
    get_member(&d, 1, &member);
    get(&d, 2, &forget);
    if (nonce == NONCE_LEFT) /* the peers get a tombstone that they can keep */
        assert_true(forgets(&d, 1) && forgets(&d, 1)->version >= 46 + tombstones);
    forget_seen(&d);
    get_member(&d, 1, &member);
    assert_int_equal(count_sent(&d, 2, FRAME_MEMBERS), 0);
    get(&d, 2, &forget);
    assert_null(forgets(&d, 1));
    close_desk(&d);
}

/* Broken when brokers with many tombstones pass a member and its removal around for ever. */
static void
no_entry_is_passed_on_twice(void **state)
{
    (void)state;
    check_that_the_exchange_ends(TOMBSTONES_MAX, 500);
    check_that_the_exchange_ends(ROSTER_LEFT_MAX, NONCE_LEFT);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_are_told_to_forget_what_we_were),
        cmocka_unit_test(who_moved_tells_what_it_has_once_its_old_address_is_forgotten),
        cmocka_unit_test(an_old_address_is_forgotten_although_another_broker_has_it),
        cmocka_unit_test(an_old_address_is_forgotten_although_the_roster_is_full),
        cmocka_unit_test(who_was_forgotten_and_runs_tells_all),
        cmocka_unit_test(a_link_with_a_forgotten_address_begins_anew),
        cmocka_unit_test(a_link_with_a_superseded_instance_is_closed),
        cmocka_unit_test(names_outlast_what_happens_in_a_step),
        cmocka_unit_test(no_entry_is_passed_on_twice),
    };
    return cmocka_run_group_tests_name("broker_moved", tests, NULL, NULL);
}
