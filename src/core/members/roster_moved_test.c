#include "core/members/roster.h"

#include "base/blob.h"
#include "core/log/batch.h"
#include "tests/unit.h"

#include <string.h>

enum { US = 1, PEER = 2, OLD = 3, NEW = 4 }; /* last byte of an address */

static struct mono now;

static struct addr
at(int last)
{
    return (struct addr){.family = 4, .ip = {10, 0, 0, (uint8_t)last}, .port = 3000};
}

static void
init_at(struct roster *r, struct addr self, const char *host, uint64_t nonce,
        const struct member_list *list)
{
    struct recovered     was = {.member       = list ? list->at : NULL,
                                .member_count = list ? list->count : 0};
    struct roster_config c   = {self, str_of(host), nonce, 7, &was};
    roster_init(r, &c, now);
}

static void
init(struct roster *r, int self, const char *host, uint64_t nonce, const struct member_list *list)
{
    now = (struct mono){50000};
    init_at(r, at(self), host, nonce, list);
}

static enum err
hello(struct roster *r, int i, const char *host, uint64_t nonce, uint8_t *slot)
{
    struct roster_instance who = {at(i), str_of(host), nonce};
    return roster_hello(r, now, &who, slot);
}

static uint8_t
link(struct roster *r, int i, const char *host, uint64_t nonce)
{
    uint8_t slot = 0;
    assert_int_equal(hello(r, i, host, nonce, &slot), ERR_OK);
    roster_link_up(r, now, slot);
    return slot;
}

static enum err
merge(struct roster *r, int i, const char *host, uint64_t version, uint64_t nonce, uint8_t flags)
{
    struct member_info info = {at(i), str_of(host), version, nonce, flags};
    return roster_merge(r, now, &info);
}

static bool
has(const struct roster *r, int i)
{
    struct addr a = at(i);
    return roster_find(r, &a) >= 0;
}

static const struct member_info *
grave(const struct roster *r, int i)
{
    struct addr a = at(i);
    return roster_tombstone(r, &a);
}

static void
assert_left(struct roster *r, int i)
{
    struct member_info left;
    struct addr        a = at(i);
    assert_true(roster_left_next(r, now, &left));
    assert_int_equal(addr_cmp(&left.addr, &a), 0);
    assert_int_equal(left.nonce, NONCE_LEFT);
    assert_int_equal(left.flags, MEMBER_FORGOTTEN);
    assert_false(has(r, i));
}

static void
assert_none_left(struct roster *r)
{
    struct member_info left;
    assert_false(roster_left_next(r, now, &left));
}

/* The last octet of whom is dialled now though it is no member; 0: nobody. */
static int
called(struct roster *r)
{
    struct addr a;
    struct str  host;
    return roster_call_next(r, now, &a, &host) ? a.ip[3] : 0;
}

/* What a process that ran at this address leaves on its disk. */
static struct member_list *
live_once(int self, uint64_t nonce, const struct member_list *list)
{
    struct roster r;
    init(&r, self, "pod", nonce, list);
    (void)link(&r, PEER, "peer", 9);
    assert_true(roster_is_dirty(&r));
    return roster_list(&r);
}

/* Broken when a pod that moves leaves a dead member behind at each start. */
static void
what_we_were_is_forgotten_once(void **state)
{
    (void)state;
    struct roster       r;
    struct member_list *list = live_once(OLD, 100, NULL);
    init(&r, US, "pod", 101, list);
    blob_drop(list);
    assert_true(has(&r, PEER));
    assert_false(has(&r, OLD)); /* our own file shows it no more */
    assert_int_equal(roster_majority(&r), 2);
    assert_none_left(&r);
    (void)link(&r, PEER, "peer", 9);

    assert_int_equal(merge(&r, OLD, "pod", 4, 77, 0), ERR_OK); /* somebody has that address now */
    assert_none_left(&r);
    assert_int_equal(merge(&r, OLD, "pod", 5, 0, MEMBER_FORGOTTEN), ERR_OK);
    assert_int_equal(merge(&r, OLD, "pod", 6, 100, 0), ERR_OK); /* the peer still knows us there */
    assert_left(&r, OLD);
    assert_int_equal(grave(&r, OLD)->version, 7);
    assert_true(roster_is_dirty(&r));
    assert_none_left(&r);
    assert_int_equal(merge(&r, OLD, "pod", 9, 100, 0), ERR_OK);
    assert_none_left(&r); /* it came back by itself: it is somebody else, with a copy of our file */
}

/* Broken when a broker recognises only its last instance, so that a peer that missed several
 * restarts brings a dead member back; or when restarts at one address push the previous address out
 * of the history. */
static void
the_last_sixteen_are_known(void **state)
{
    (void)state;
    struct roster       r;
    struct member_list *list = NULL, *next;
    for (int i = 0; i < 40; i++, list = next) {
        next = live_once(i < 18 ? 100 + i : 200, 1000 + (uint64_t)i, list);
        blob_drop(list);
    }
    init(&r, US, "pod", 5000, list);
    blob_drop(list);
    assert_int_equal(r.past_count, INSTANCES_MAX);
    assert_int_equal(merge(&r, 103, "pod", 0, 1003, 0), ERR_OK); /* too long ago */
    assert_none_left(&r);
    assert_int_equal(merge(&r, 117, "pod", 0, 1017, 0), ERR_OK);
    assert_left(&r, 117);
    assert_int_equal(merge(&r, 200, "pod", 0, 1039, 0), ERR_OK);
    assert_left(&r, 200);
}

/* Broken when a copied data folder makes its broker forget the one that it was copied from. */
static void
a_clone_of_us_is_somebody_else(void **state)
{
    (void)state;
    struct roster       r;
    struct member_list *list = live_once(OLD, 100, NULL);
    init(&r, US, "pod2", 101, list);
    blob_drop(list);
    assert_int_equal(called(&r), OLD); /* it may be alive, and know nobody else */
    (void)link(&r, OLD, "pod", 100);
    assert_none_left(&r);
    roster_link_down(&r, now, (uint8_t)roster_find(&r, &r.slot[2].addr));
    assert_none_left(&r);
    assert_true(has(&r, OLD));
}

/* ---- the name ---- */

static void
pass_with(struct roster *r, uint64_t ms)
{
    for (uint64_t t = 0; t < ms; t += 1000) {
        now.ms += 1000;
        assert_false(roster_stalled(r, now));
        (void)roster_tick(r, now);
    }
}

/* Broken when a container without a volume leaves a dead member behind at each start; or when a
 * broker is forgotten that others hear, or that nobody could hear. */
static void
who_has_our_name_and_is_silent_is_replaced(void **state)
{
    (void)state;
    struct roster r;
    init(&r, US, "pod", 101, NULL);
    assert_int_equal(merge(&r, OLD, "POD", 3, 55, 0), ERR_OK);
    pass_with(&r, UINT64_C(2) * ROSTER_REPLACED_MS);
    assert_none_left(&r); /* we are cut off: that may be all */
    uint8_t peer = link(&r, PEER, "peer", 9);
    pass_with(&r, ROSTER_REPLACED_MS - 1000);
    roster_link_down(&r, now, peer);
    (void)link(&r, PEER, "peer", 9);
    pass_with(&r, ROSTER_REPLACED_MS - 1000);
    assert_none_left(&r);
    pass_with(&r, 1000);
    assert_left(&r, OLD);
    assert_int_equal(grave(&r, OLD)->version, 4);
    assert_int_equal(called(&r), OLD); /* two that took each other's place meet again */
    assert_none_left(&r);
}

/* Broken when a failed dial decides that a member is gone: a member that cannot be dialled may well
 * be running. */
static void
rows_and_links_decide_who_is_silent(void **state)
{
    (void)state;
    struct roster r;
    struct addr   old = at(OLD);
    init(&r, US, "pod", 101, NULL);
    (void)link(&r, PEER, "peer", 9);
    uint8_t slot = link(&r, OLD, "pod", 55);
    pass_with(&r, UINT64_C(2) * ROSTER_REPLACED_MS);
    assert_none_left(&r);
    roster_link_down(&r, now, slot);
    for (uint64_t count = 1; count < 30; count++) {
        struct member_info   info = {old, STR("pod"), 0, 55, 0};
        struct member_row    row  = {0, true, 55, count, 1};
        struct frame_members f    = {&info, &row, 1, 1};
        roster_dial_failed(&r, now, &old);
        assert_int_equal(roster_merge_frame(&r, now, &f).rows, 1u << slot);
        pass_with(&r, ROSTER_LIFE_MS / 2);
        assert_none_left(&r);
    }
    pass_with(&r, ROSTER_LIFE_MS / 2 + ROSTER_REPLACED_MS - 1000);
    assert_none_left(&r);
    pass_with(&r, 1000);
    assert_left(&r, OLD);
}

/* Broken when brokers forget each other since each machine has a localhost, or since an address
 * stands where a name may. */
static void
localhost_and_numbers_are_nobodys_name(void **state)
{
    (void)state;
    const struct {
        struct addr self, other;
        const char *host;
    } row[] = {
        {{4, {127, 0, 0, 1}, 3000}, at(OLD), "localhost"},
        {at(US), {4, {127, 0, 1, 1}, 3000}, "broker"},
        {at(US), {6, {[15] = 1}, 3000}, "broker"},
        {{6, {[15] = 1}, 3000}, at(OLD), "broker"},
        {at(US), at(OLD), "10.0.0.1"},
        {at(US), at(OLD), "fd00::1"},
        {at(US), at(OLD), ""},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct roster      r;
        struct member_info other = {row[i].other, str_of(row[i].host), 3, 55, 0};
        now                      = (struct mono){50000};
        init_at(&r, row[i].self, row[i].host, 101, NULL);
        assert_int_equal(roster_merge(&r, now, &other), ERR_OK);
        (void)link(&r, PEER, "peer", 9);
        pass_with(&r, UINT64_C(2) * ROSTER_REPLACED_MS);
        assert_none_left(&r);
    }
}

/* ---- who was forgotten wrongly ---- */

/* Broken when a broker that runs stays out, since another one was here before or has its name. */
static void
a_tombstone_of_an_address_refuses_nobody(void **state)
{
    (void)state;
    struct roster r;
    uint8_t       slot;
    init(&r, US, "pod", 101, NULL);
    slot = link(&r, OLD, "other", 55);
    assert_int_equal(merge(&r, OLD, "", 3, NONCE_LEFT, MEMBER_FORGOTTEN), ERR_OK);
    assert_false(has(&r, OLD));
    assert_false(roster_has_forgotten_member(&r));
    assert_int_equal(hello(&r, OLD, "other", 55, &slot), ERR_OK); /* the very same process */
    assert_int_equal(roster_member(&r, slot)->version, 4);
    assert_null(grave(&r, OLD));

    struct member_info   us = {at(US), STR(""), 6, NONCE_LEFT, MEMBER_FORGOTTEN};
    struct frame_members f  = {&us, NULL, 1, 0};
    struct roster_news   n  = roster_merge_frame(&r, now, &f);
    assert_true(n.members && n.back == &us && !n.forgotten);
    assert_int_equal(roster_member(&r, ROSTER_SELF)->version, 7);
    assert_null(roster_merge_frame(&r, now, &f).back); /* old news */
    assert_null(roster_namesake(&r));
    (void)link(&r, NEW, "pod", 56);
    struct addr where = at(NEW);
    assert_int_equal(addr_cmp(roster_namesake(&r), &where), 0);
}

/* Broken when an operator's forget is undone by one that only says that an address was left. */
static void
an_operator_forgets_more_than_an_address(void **state)
{
    (void)state;
    const struct {
        uint64_t version, nonce, left_version;
    } row[] = {{3, 55, 3}, {3, 55, 9}, {9, 55, 3}};
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        for (int order = 0; order < 2; order++) {
            struct roster r;
            uint8_t       slot;
            init(&r, US, "pod", 101, NULL);
            for (int k = 0; k < 2; k++) {
                bool     left = k == order;
                enum err e    = merge(&r, OLD, "", left ? row[i].left_version : row[i].version,
                                   left ? NONCE_LEFT : row[i].nonce, MEMBER_FORGOTTEN);
                assert_true(e == ERR_OK || e == ERR_STALE);
            }
            assert_int_equal(grave(&r, OLD)->nonce, 55);
            assert_int_equal(hello(&r, OLD, "pod", 55, &slot), ERR_REFUSED);
            assert_int_equal(hello(&r, OLD, "pod", 56, &slot), ERR_OK);
        }
}

/* ---- where names lead ---- */

static enum err
seed(struct roster *r, int i, const char *host)
{
    struct addr a = at(i);
    return roster_seed(r, now, &a, str_of(host));
}

/* Broken when each address that a name ever had counts as a member; or when the new one is not
 * dialled, since another broker had left it. */
static void
a_name_is_one_member(void **state)
{
    (void)state;
    struct roster r;
    uint8_t       slot;
    init(&r, US, "pod", 101, NULL);
    assert_int_equal(seed(&r, OLD, "peer"), ERR_OK);
    assert_int_equal(roster_count(&r), 2); /* who is to be there counts from the start */
    assert_int_equal(merge(&r, NEW, "", 3, NONCE_LEFT, MEMBER_FORGOTTEN), ERR_OK);
    assert_int_equal(seed(&r, NEW, "peer"), ERR_OK);
    assert_int_equal(roster_count(&r), 2);
    assert_int_equal(called(&r), NEW);
    struct addr a = at(NEW);
    roster_dial_failed(&r, now, &a);
    now.ms += ROSTER_CALL_MS;
    assert_int_equal(called(&r), NEW);
    assert_int_equal(hello(&r, NEW, "peer", 55, &slot), ERR_OK);
    assert_int_equal(roster_count(&r), 2); /* nobody ever met it where it was first looked for */
    assert_false(has(&r, OLD));

    /* Who was met elsewhere is replaced by its own word alone. */
    assert_int_equal(hello(&r, OLD, "peer", 56, &slot), ERR_OK);
    assert_int_equal(roster_count(&r), 3);
    /* An operator's forget holds. */
    a = at(OLD);
    assert_int_equal(roster_forget(&r, &a), ERR_OK);
    assert_int_equal(seed(&r, OLD, "peer"), ERR_STALE);
    assert_int_equal(called(&r), 0);
}

/* Broken when an address that a name had an hour ago is dialled for ever. */
static void
an_address_that_the_name_lost_is_let_go(void **state)
{
    (void)state;
    struct roster r;
    struct addr   a = at(NEW), none = {0};
    init(&r, US, "pod", 101, NULL);
    assert_int_equal(roster_look(&r, now, &none, STR("peer")), ERR_INVALID);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(roster_look(&r, now, &a, STR("peer")), ERR_OK);
        assert_int_equal(called(&r), NEW);
        roster_dial_failed(&r, now, &a);
        now.ms += ROSTER_CALL_MS;
    }
    now.ms += ROSTER_NAME_MS;
    assert_int_equal(called(&r), 0);
    assert_int_equal(roster_call_deadline(&r).ms, MONO_NEVER.ms);
}

/* Broken when a second address of a member (a published port, another network card) breaks the
 * link that there is every ten seconds; or is not tried when the member moved behind it. */
static void
another_way_to_a_member_is_for_when_it_is_lost(void **state)
{
    (void)state;
    struct roster r;
    struct addr   way = at(NEW), peer = at(PEER);
    init(&r, US, "pod", 101, NULL);
    assert_int_equal(seed(&r, NEW, "published"), ERR_OK);
    uint8_t slot = link(&r, PEER, "peer", 9);
    assert_true(roster_alias(&r, &way, &peer));
    assert_int_equal(roster_count(&r), 2);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(seed(&r, NEW, "published"), ERR_OK);
        assert_int_equal(called(&r), 0);
        now.ms += ROSTER_CALL_MS;
    }
    roster_link_down(&r, now, slot);
    assert_int_equal(called(&r), NEW);
}

/* Broken when a resolver that gives thousands of addresses pushes out what an operator wants. */
static void
addresses_have_a_limit(void **state)
{
    (void)state;
    struct roster r;
    struct addr   wanted = at(OLD);
    init(&r, US, "pod", 101, NULL);
    assert_int_equal(merge(&r, OLD, "", 3, 55, MEMBER_FORGOTTEN), ERR_OK);
    assert_int_equal(roster_join(&r, now, &wanted, STR("peer")), ERR_OK);
    for (int i = 0; i < 5000; i++) {
        struct addr a = at(1);
        a.ip[1]       = (uint8_t)(i >> 8);
        a.ip[2]       = (uint8_t)i;
        a.ip[3]       = 77;
        now.ms += 1;
        assert_int_equal(roster_look(&r, now, &a, STR("many")), ERR_OK);
    }
    int         count = 0, found = 0;
    struct addr a;
    struct str  host;
    for (; roster_call_next(&r, now, &a, &host); count++) {
        found += a.ip[3] == OLD;
        if (count >= ROSTER_CALLS - 1) /* no more at a time */
            assert_false(roster_call_next(&r, now, &a, &host));
        if (count >= ROSTER_CALLS - 1)
            roster_dial_failed(&r, now, &a);
    }
    assert_int_equal(count, ROSTER_LOOKS + ROSTER_CALLS);
    assert_int_equal(found, 1);
}

/* ---- full ---- */

/* Broken when a broker is shut out by the dead members that it left behind itself. */
static void
a_full_roster_has_room_for_who_moved(void **state)
{
    (void)state;
    struct roster r;
    uint8_t       slot = 0;
    init(&r, US, "pod", 101, NULL);
    for (int i = 1; i < MEMBERS_MAX; i++)
        assert_int_equal(merge(&r, 100 + i, i < 3 ? "peer" : "else", 0, 200 + (uint64_t)i, 0),
                         ERR_OK);
    (void)link(&r, 101, "peer", 201);
    assert_int_equal(hello(&r, NEW, "stranger", 55, &slot), ERR_LIMIT);
    assert_int_equal(seed(&r, NEW, "stranger"), ERR_LIMIT);
    assert_int_equal(called(&r), NEW); /* its HELLO decides */
    assert_int_equal(hello(&r, NEW, "peer", 55, &slot), ERR_OK);
    assert_true(has(&r, 101)); /* that one is alive */
    assert_false(has(&r, 102));
    assert_int_equal(grave(&r, 102)->nonce, NONCE_LEFT);
    assert_int_equal(roster_count(&r), MEMBERS_MAX);
    assert_int_equal(hello(&r, OLD, "peer", 56, &slot), ERR_OK); /* NEW has neither link nor row */
    (void)link(&r, OLD, "peer", 56);
    assert_int_equal(hello(&r, NEW, "peer", 55, &slot), ERR_LIMIT);
}

/* Broken when pods that move push out whom an operator forgot, so that it walks in again; or when
 * two brokers hold different ones for the oldest, and tell each other of them for ever. */
static void
addresses_that_were_left_make_room(void **state)
{
    (void)state;
    struct roster       r, other;
    struct roster_frame space;
    init(&r, US, "pod", 101, NULL);
    for (int i = 0; i < 10; i++)
        assert_int_equal(merge(&r, 10 + i, "", 1, 500, MEMBER_FORGOTTEN), ERR_OK);
    for (int i = 0; i < 100; i++) { /* one after the other, as they come and go */
        struct member_info left;
        r.past[r.past_count++] = (struct roster_past){at(100 + i), 900};
        assert_int_equal(merge(&r, 100 + i, "pod", 0, 900, 0), ERR_OK);
        assert_true(roster_left_next(&r, now, &left));
    }
    assert_int_equal(r.tombstone_count, 10 + ROSTER_LEFT_MAX);
    assert_non_null(grave(&r, 10));
    assert_null(grave(&r, 100 + 99 - ROSTER_LEFT_MAX));
    assert_non_null(grave(&r, 199));

    init(&other, PEER, "peer", 9, NULL);
    for (int i = 0; i < ROSTER_LEFT_MAX; i++) /* others, longer ago */
        assert_int_equal(merge(&other, 40 + i, "", 1, NONCE_LEFT, MEMBER_FORGOTTEN), ERR_OK);
    for (int i = 0; i < 2; i++) {
        struct frame_members f = roster_frame(&r, now, 0, true, &space);
        assert_int_equal(roster_merge_frame(&other, now, &f).changed, i == 0);
        f = roster_frame(&other, now, 0, true, &space);
        assert_int_equal(roster_merge_frame(&r, now, &f).changed, i == 0); /* the peer itself */
    }
    /* With nothing but what operators forgot there is no room for others. */
    for (int i = 0; i < TOMBSTONES_MAX; i++)
        (void)!merge(&r, 10 + i, "", 1, 500, MEMBER_FORGOTTEN);
    assert_int_equal(r.tombstone_count, TOMBSTONES_MAX);
    assert_null(grave(&r, 199));
    assert_int_equal(merge(&r, 199, "", 99, NONCE_LEFT, MEMBER_FORGOTTEN), ERR_STALE);
    assert_non_null(grave(&r, 10));
}

/* Broken when an address that two names led to stays a member for ever, because each of the two
 * brokers knows it only by the other's name. */
static void
an_unmet_address_is_left_if_a_peer_knows_it_by_our_name(void **state)
{
    (void)state;
    struct roster r;
    init(&r, US, "pod", 5, NULL);
    (void)link(&r, PEER, "peer", 9);
    assert_int_equal(merge(&r, OLD, "other", 0, 0, 0), ERR_OK);
    assert_int_equal(merge(&r, NEW, "other", 0, 0, 0), ERR_OK);
    assert_int_equal(merge(&r, NEW, "third", 0, 0, 0), ERR_STALE);
    assert_int_equal(merge(&r, OLD, "pod", 0, 0, 0), ERR_OK);
    assert_int_equal(merge(&r, OLD, "pod", 0, 0, 0), ERR_STALE);
    assert_int_equal(merge(&r, OLD, "other", 0, 0, 0), ERR_STALE);
    assert_none_left(&r);
    now = mono_after(now, UINT64_C(2) * ROSTER_REPLACED_MS);
    assert_left(&r, OLD);
    assert_none_left(&r);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(what_we_were_is_forgotten_once),
        cmocka_unit_test(the_last_sixteen_are_known),
        cmocka_unit_test(a_clone_of_us_is_somebody_else),
        cmocka_unit_test(who_has_our_name_and_is_silent_is_replaced),
        cmocka_unit_test(rows_and_links_decide_who_is_silent),
        cmocka_unit_test(localhost_and_numbers_are_nobodys_name),
        cmocka_unit_test(a_tombstone_of_an_address_refuses_nobody),
        cmocka_unit_test(an_operator_forgets_more_than_an_address),
        cmocka_unit_test(a_name_is_one_member),
        cmocka_unit_test(an_address_that_the_name_lost_is_let_go),
        cmocka_unit_test(another_way_to_a_member_is_for_when_it_is_lost),
        cmocka_unit_test(addresses_have_a_limit),
        cmocka_unit_test(a_full_roster_has_room_for_who_moved),
        cmocka_unit_test(addresses_that_were_left_make_room),
        cmocka_unit_test(an_unmet_address_is_left_if_a_peer_knows_it_by_our_name),
    };
    return cmocka_run_group_tests_name("roster_moved", test, NULL, NULL);
}
