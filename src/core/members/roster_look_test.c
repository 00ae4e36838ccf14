/* Tests of calls: dials to addresses that belong to no member. */
#include "core/members/roster.h"

#include "core/log/batch.h"
#include "tests/unit.h"

enum { US = 1, PEER = 2, OLD = 3 }; /* last byte of an address */

static const struct mono now = {50000};

static struct addr
at(int last)
{
    return (struct addr){.family = 4, .ip = {10, 0, 0, (uint8_t)last}, .port = 3000};
}

static void
init(struct roster *r)
{
    const struct roster_config c = {at(US), STR("pod"), 101, 7, &(struct recovered){0}};
    roster_init(r, &c, now);
}

static bool
is_called(struct roster *r, int last)
{
    struct addr addr, want = at(last);
    struct str  host;
    return roster_call_next(r, now, &addr, &host) && addr_cmp(&addr, &want) == 0;
}

/* Broken when an address that cannot be dialled, or already belongs to a member, takes a slot in
 * the table of calls. */
static void
only_what_may_answer_is_dialled(void **state)
{
    (void)state;
    struct roster r;
    struct addr   no_port = {.family = 4, .ip = {10, 0, 0, 9}}, peer = at(PEER);
    init(&r);
    assert_int_equal(roster_look(&r, now, &no_port, STR("peer")), ERR_INVALID);
    assert_int_equal(roster_seed(&r, now, &peer, STR("peer")), ERR_OK);
    assert_int_equal(roster_look(&r, now, &peer, STR("peer")), ERR_OK);
    assert_int_equal(roster_call_deadline(&r).ms, MONO_NEVER.ms);
}

/* Broken when an operator's join counts for less since a resolver gave the same address, whichever
 * came first. */
static void
an_operators_join_outlives_a_name(void **state)
{
    (void)state;
    const struct member_info forgotten = {at(OLD), STR(""), 3, 55, MEMBER_FORGOTTEN};
    const struct addr        old       = at(OLD);
    struct roster            r;
    init(&r);
    assert_int_equal(roster_merge(&r, now, &forgotten), ERR_OK);
    assert_int_equal(roster_look(&r, now, &old, STR("peer")), ERR_STALE);
    for (int i = 0; i < 2; i++)
        assert_int_equal(roster_join(&r, now, &old, STR("peer")), ERR_OK);
    assert_true(is_called(&r, OLD));
    assert_false(is_called(&r, OLD)); /* that one is on its way */
    assert_int_equal(roster_call_deadline(&r).ms, MONO_NEVER.ms);
}

static enum err
forget(struct roster *r, uint64_t version, uint64_t nonce)
{
    const struct member_info info = {at(OLD), STR(""), version, nonce, MEMBER_FORGOTTEN};
    return roster_merge(r, now, &info);
}

/* Broken when an operator cannot get back whom it had forgotten, since its name led there before.
 */
static void
a_join_counts_for_more_than_a_name(void **state)
{
    (void)state;
    const struct addr            old = at(OLD);
    const struct roster_instance who = {old, STR("peer"), 55};
    struct roster                r;
    uint8_t                      slot;
    init(&r);
    assert_int_equal(forget(&r, 3, 0), ERR_OK); /* by a broker that did not know which one it was */
    assert_int_equal(forget(&r, 4, NONCE_LEFT), ERR_OK);
    assert_int_equal(roster_tombstone(&r, &old)->nonce, NONCE_LEFT);
    assert_int_equal(roster_look(&r, now, &old, STR("peer")), ERR_OK);
    assert_int_equal(forget(&r, 2, 55), ERR_OK);
    assert_int_equal(roster_hello(&r, now, &who, &slot), ERR_REFUSED);
    assert_int_equal(roster_join(&r, now, &old, STR("peer")), ERR_OK);
    assert_int_equal(roster_hello(&r, now, &who, &slot), ERR_OK);
}

/* Broken when an address that another broker took keeps the name of the one before. */
static void
an_address_has_the_name_of_its_broker(void **state)
{
    (void)state;
    struct roster r;
    uint8_t       slot;
    init(&r);
    assert_int_equal(roster_hello(&r, now, &(struct roster_instance){at(OLD), STR("a"), 5}, &slot),
                     ERR_OK);
    uint64_t version = roster_member(&r, slot)->version;
    assert_int_equal(roster_hello(&r, now, &(struct roster_instance){at(OLD), STR("a"), 6}, &slot),
                     ERR_OK);
    assert_int_equal(roster_member(&r, slot)->version, version); /* the same broker, again */
    assert_int_equal(roster_hello(&r, now, &(struct roster_instance){at(OLD), STR("b"), 7}, &slot),
                     ERR_OK);
    assert_true(roster_member(&r, slot)->version > version);
    assert_true(str_eq(roster_host(roster_member(&r, slot)), STR("b")));
}

/* Broken when two brokers that heard of two names for one address tell each other of them for
 * ever. */
static void
of_two_names_all_keep_the_same(void **state)
{
    (void)state;
    const char *const name[][2] = {{"a", "b"}, {"b", "ba"}, {"", "a"}};
    for (size_t i = 0; i < sizeof name / sizeof *name; i++)
        for (int order = 0; order < 2; order++) {
            const struct addr  old = at(OLD);
            struct roster      r;
            struct member_info info = {at(OLD), str_of(name[i][order]), 3, 55, 0};
            init(&r);
            assert_int_equal(roster_merge(&r, now, &info), ERR_OK);
            info.host = str_of(name[i][!order]);
            assert_int_equal(roster_merge(&r, now, &info), order == 0 ? ERR_OK : ERR_STALE);
            const struct roster_member *m = roster_member(&r, (uint8_t)roster_find(&r, &old));
            assert_true(str_eq(roster_host(m), str_of(name[i][1])));
        }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_what_may_answer_is_dialled),
        cmocka_unit_test(an_operators_join_outlives_a_name),
        cmocka_unit_test(a_join_counts_for_more_than_a_name),
        cmocka_unit_test(an_address_has_the_name_of_its_broker),
        cmocka_unit_test(of_two_names_all_keep_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
