#include "server/access/users.h"

#include "base/blob.h"
#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

static struct user *
user_of(uint64_t id, const char *object)
{
    struct user *u   = user_new(id);
    const char  *why = user_apply_json(u, str_of(object));
    if (why)
        fail_msg("%s: %s", object, why);
    return u;
}

static void
expect_json(const struct user *u, const char *text)
{
    struct buf out;
    buf_init(&out, 0);
    for (int m = 0; m <= USER_SUBSCRIBE; m++) {
        buf_sayf(&out, "%s", m > 0 ? "," : "{");
        user_render(u, (enum user_member)m, &out);
    }
    buf_sayf(&out, "}");
    if (!str_eq(buf_str(&out), str_of(text)))
        fail_msg("%.*s, not %s", STR_ARG(buf_str(&out)), text);
    buf_fini(&out);
}

static void
what_is_said_counts_and_the_rest_stays(void **state)
{
    (void)state;
    struct user *u   = user_of(1, "{\"name\":\"l\\u00e4mp\\\"\",\"hash\":\"x\",\"role\":\"admin\","
                                    "\"publish\":[\"a/#\",\"b\"],\"subscribe\":[\"c\"]}");
    struct user *old = user_copy(u);
    assert_null(
        user_apply_json(u, STR("{\"publish\":[],\"role\":\"\",\"other\":1,\"hash\":null}")));
    expect_json(u, "{\"name\":\"lämp\\\"\",\"hash\":\"x\",\"role\":\"\",\"publish\":[],"
                   "\"subscribe\":[\"c\"]}");
    expect_json(old, "{\"name\":\"lämp\\\"\",\"hash\":\"x\",\"role\":\"admin\","
                     "\"publish\":[\"a/#\",\"b\"],\"subscribe\":[\"c\"]}");
    user_drop(u);
    user_drop(old);
    user_drop(NULL);
}

static void
nonsense_is_refused(void **state)
{
    static const char *const bad[] = {
        "",
        "[]",
        "{\"name\":\"\"}",
        "{\"name\":1}",
        "{\"name\":\"a:b\"}",
        "{\"name\":\"a\\nb\"}",
        "{\"name\":\"a\\u0000b\"}",
        "{\"name\":\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\"}",
        "{\"hash\":[]}",
        "{\"role\":\"root\"}",
        "{\"publish\":\"a\"}",
        "{\"publish\":[1]}",
        "{\"publish\":[\"a#\"]}",
        "{\"subscribe\":[\"$hearsay/#\"]}",
        "{\"deny_publish\":[\"a#\"]}",
        "{\"deny\":[\"a\"]}",
        "{\"denyPublish\":[\"a\"]}",
    };
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct user *u = user_new(1);
        if (!user_apply_json(u, str_of(bad[i])))
            fail_msg("taken: %s", bad[i]);
        user_drop(u);
    }
}

/* Broken if a client with the id "#" may read the topics of other clients. */
static void
names_stand_for_one_level(void **state)
{
    static const struct {
        const char *name, *client;
        const char *first, *second; /* the topics that it may publish to; NULL ends the list */
    } of[] = {
        {"lamp", "c1", "x/lamp/lampc1", "y"},
        {"lamp", "", "y", NULL},
        {"lamp", "#", "y", NULL},
        {"lamp", "+", "y", NULL},
        {"lamp", "a/b", "y", NULL},
        {"a/b", "c1", "y", NULL},
        {"lamp", "$SYS", "x/lamp/lamp$SYS", "y"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof of / sizeof *of; i++) {
        struct user *u = user_of(1, "{\"publish\":[\"x/%u/%u%c\",\"y\"],\"subscribe\":[\"%c\"]}");
        snprintf(u->name, sizeof u->name, "%s", of[i].name);
        struct filters *f = user_filters(u, MAY_PUBLISH, str_of(of[i].client));
        assert_int_equal(f->count, of[i].second ? 2 : 1);
        assert_true(str_eq(f->at[0], str_of(of[i].first)));
        assert_true(!of[i].second || str_eq(f->at[1], str_of(of[i].second)));
        blob_drop(f);
        f = user_filters(u, MAY_SUBSCRIBE, str_of(of[i].client));
        assert_true((f != NULL) == (strcmp(of[i].client, "c1") == 0));
        blob_drop(f);
        user_drop(u);
    }
    struct user *u = user_of(1, "{\"publish\":[\"a\"]}");
    assert_ptr_equal(u->may[MAY_PUBLISH], user_filters(u, MAY_PUBLISH, STR("#")));
    assert_null(user_filters(u, MAY_SUBSCRIBE, STR("#")));
    blob_drop(u->may[MAY_PUBLISH]);
    user_drop(u);
}

static void
put(void *ctx, struct user *u)
{
    users_put(ctx, u->id, u);
}

static struct record
record_of_user(const char *key, const char *body, uint64_t lamport)
{
    return (struct record){
        .key = str_of(key), .body = str_of(body), .lamport = lamport, .mark = {lamport, 1}};
}

static void
records_make_users(void **state)
{
    struct users        all;
    struct user_reader  r        = {.found = put, .ctx = &all};
    const struct record record[] = {
        record_of_user("mqtt/0000000000000001", "{\"name\":\"x\"}", 1),
        record_of_user("user/1", "{\"name\":\"x\"}", 1),
        record_of_user("user/000000000000000g", "{\"name\":\"x\"}", 1),
        record_of_user("user/00000000000000011", "{\"name\":\"x\"}", 1),
        record_of_user("user/0000000000000001", "{\"name\":\"x\",\"hash\":\"h1\"}", 5),
        record_of_user("user/0000000000000001/role", "{\"role\":\"admin\"}", 9),
        record_of_user("user/0000000000000002/role", "{\"role\":\"admin\"}", 9), /* it has ended */
        record_of_user("user/000000000000000a", "{\"name\":\"x\",\"hash\":\"h2\"}", 7),
    };
    (void)state;
    users_init(&all);
    for (size_t i = 0; i < sizeof record / sizeof *record; i++)
        user_reader_add(&r, &record[i]);
    user_reader_end(&r);
    assert_int_equal(all.by_id.count, 2);
    assert_int_equal(users_find_id(&all, 1)->role, ROLE_ADMIN);
    assert_int_equal(users_find(&all, STR("x"))->id, 10); /* the newer one */
    assert_int_equal(users_find_hash(&all, STR("h2"))->id, 10);
    assert_null(users_find_hash(&all, STR("h1"))); /* of the older one */
    assert_null(users_find_hash(&all, STR("h3")));
    assert_false(all.has_anonymous);

    struct user *held = users_find(&all, STR("x"));
    user_keep(held);
    users_put(&all, 10, NULL);
    assert_string_equal(held->name, "x"); /* a holder of a reference can still use it */
    user_drop(held);
    assert_int_equal(users_find(&all, STR("x"))->id, 1);
    assert_int_equal(users_find_hash(&all, STR("h1"))->id, 1);
    users_put(&all, 1, NULL);
    users_put(&all, 1, NULL);
    assert_null(users_find(&all, STR("x")));

    char key[USER_KEY_BYTES];
    user_key(0xab, key);
    assert_string_equal(key, "user/00000000000000ab");
    users_put(&all, 3, user_of(3, "{\"name\":\"anonymous\"}"));
    assert_true(all.has_anonymous);
    users_fini(&all);
}

static void
of_two_with_one_name_the_newer_counts(void **state)
{
    struct users all;
    (void)state;
    users_init(&all);
    for (uint64_t id = 1; id <= 4; id++) {
        struct user *u = user_of(id, "{\"name\":\"x\"}");
        u->lamport     = id == 1 ? 1 : 2;
        u->mark        = (struct mark){id < 4 ? 8 : 9, id == 3 ? 1 : 2};
        users_put(&all, id, u);
    }
    assert_int_equal(users_find(&all, STR("x"))->id, 4);
    users_put(&all, 4, NULL);
    assert_int_equal(users_find(&all, STR("x"))->id, 2);
    users_put(&all, 2, NULL);
    assert_int_equal(users_find(&all, STR("x"))->id, 3);
    users_fini(&all);
}

/* Broken if each of 100,000 users without a secret (devices with certificates) makes the next one
 * slower to add. */
static void
who_has_no_secret_is_not_found_by_one(void **state)
{
    struct users all;
    (void)state;
    users_init(&all);
    users_put(&all, 1, user_of(1, "{\"name\":\"x\"}"));
    assert_null(users_find_hash(&all, STR("")));
    assert_int_equal(all.by_hash.count, 0);
    users_put(&all, 1, NULL);
    users_fini(&all);
}

/* Broken if a client escapes a deny rule by choosing an id that is no topic level. */
static void
a_deny_rule_widens_when_its_name_is_unusable(void **state)
{
    static const char *const cases[][2] = {
        {"c1", "a/x-c1/key"}, {"", "a/#"}, {"c/1", "a/#"}, {"+", "a/#"}};
    struct user *u = user_of(1, "{\"deny_publish\":[\"a/x-%c/key\"]}");
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct filters *f = user_filters(u, DENY_PUBLISH, str_of(cases[i][0]));
        assert_true(filters_have(f, str_of(cases[i][1])));
        blob_drop(f);
    }
    user_drop(u);
}

/* Broken if a deny rule is lost to a record that cannot be understood, or to a role that the other
 * side of a partition has given. */
static void
doubtful_records_grant_nothing(void **state)
{
    struct users        all;
    struct user_reader  r        = {.found = put, .ctx = &all};
    const struct record record[] = {
        record_of_user("user/0000000000000001", "{\"name\":\"x\",\"publish\":[\"#\"]}", 1),
        record_of_user("user/0000000000000001/deny-publish", "{\"deny_publish\":[{}]}", 2),
        record_of_user("user/0000000000000002", "{\"name\":\"y\",\"deny_publish\":[\"a\"]}", 3),
        record_of_user("user/0000000000000002/role", "{\"role\":\"admin\"}", 4),
    };
    (void)state;
    users_init(&all);
    for (size_t i = 0; i < sizeof record / sizeof *record; i++)
        user_reader_add(&r, &record[i]);
    user_reader_end(&r);
    assert_null(users_find_id(&all, 1)->may[MAY_PUBLISH]);
    assert_int_equal(users_find_id(&all, 2)->role, ROLE_NONE);
    assert_int_equal(all.extended_count, 1);
    users_put(&all, 2, NULL);
    assert_int_equal(all.extended_count, 0);
    users_fini(&all);
}

/* Broken if an older broker that gets the record all the same allows the denied topics. */
static void
older_brokers_see_no_filters_beside_deny_rules(void **state)
{
    struct user *u = user_of(1, "{\"publish\":[\"#\"],\"deny_publish\":[\"a\"]}");
    struct buf   out;
    (void)state;
    buf_init(&out, 0);
    user_render_stored(u, USER_PUBLISH, &out);
    assert_true(str_eq(buf_str(&out), STR("\"publish\":[],\"allow_publish\":[\"#\"]")));
    buf_fini(&out);
    user_drop(u);
}

/* Broken if a partition or a crash leaves a viewer who may publish, or 0.3.0 keeps an old role. */
static void
a_viewer_has_no_filters_that_allow(void **state)
{
    const char         *stored = "{\"role\":\"\",\"allow_role\":\"viewer\"}";
    struct users        all;
    struct buf          out      = {0};
    struct user_reader  r        = {.found = put, .ctx = &all};
    const struct record record[] = {
        record_of_user("user/0000000000000001", "{\"name\":\"x\",\"role\":\"admin\"}", 1),
        record_of_user("user/0000000000000001/role", stored, 2),
        record_of_user("user/0000000000000002", "{\"name\":\"y\",\"publish\":[\"a\"]}", 3),
        record_of_user("user/0000000000000002/role", stored, 4),
    };
    (void)state;
    users_init(&all);
    for (size_t i = 0; i < sizeof record / sizeof *record; i++)
        user_reader_add(&r, &record[i]);
    user_reader_end(&r);
    assert_int_equal(users_find_id(&all, 1)->role, ROLE_VIEWER);
    assert_int_equal(users_find_id(&all, 2)->role, ROLE_NONE);
    user_render_stored(users_find_id(&all, 1), USER_ROLE, &out);
    assert_true(str_eq(buf_str(&out), str_cut(str_of(stored), 1, strlen(stored) - 1)));
    buf_fini(&out);
    users_fini(&all);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_said_counts_and_the_rest_stays),
        cmocka_unit_test(nonsense_is_refused),
        cmocka_unit_test(names_stand_for_one_level),
        cmocka_unit_test(records_make_users),
        cmocka_unit_test(a_deny_rule_widens_when_its_name_is_unusable),
        cmocka_unit_test(doubtful_records_grant_nothing),
        cmocka_unit_test(older_brokers_see_no_filters_beside_deny_rules),
        cmocka_unit_test(a_viewer_has_no_filters_that_allow),
        cmocka_unit_test(of_two_with_one_name_the_newer_counts),
        cmocka_unit_test(who_has_no_secret_is_not_found_by_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
