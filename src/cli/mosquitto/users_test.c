#include "cli/mosquitto/users.h"

#include "base/prng.h"
#include "cli/mosquitto/rules.h"
#include "core/topics/filter.h"
#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

#define HASH                                                                                       \
    "$7$101$KTq/uvJSCMQ37QST$fT3E033awxKM4qqraxXSlxMRGjksBCn/"                                     \
    "WYHQ716i+wV2yNyIgPJCuS8JeFbnnW5U+BldmE2us+cTv+Qq5RmzkA=="

static struct findings        findings;
static struct mosquitto_users m;

static int
begin(void **state)
{
    (void)state;
    findings_init(&findings);
    mosquitto_users_init(&m, &findings);
    m.is_strict = true;
    return 0;
}

static int
end(void **state)
{
    (void)state;
    mosquitto_users_fini(&m);
    findings_fini(&findings);
    return 0;
}

/* Describes each user in a line such as "lamp has publish a/# b subscribe c\n".  The word "has"
 * means that the user has a password hash. */
static const char *
users(void)
{
    static char                  text[4096];
    static const char *const     word[] = {" publish", " subscribe", " deny-publish",
                                           " deny-subscribe"};
    const struct mosquitto_user *u      = m.first;
    size_t                       n      = 0;
    text[0]                             = '\0';
    for (; u; u = u->next) {
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%s", u->change.name,
                              u->change.hash ? " has" : "");
        for (int list = 0; list < USER_LISTS; list++) {
            const struct user_filters *f = &u->change.may[list];
            if (f->count > 0)
                n += (size_t)snprintf(text + n, sizeof text - n, "%s", word[list]);
            for (unsigned i = 0; i < f->count; i++)
                n += (size_t)snprintf(text + n, sizeof text - n, " %s", f->at[i]);
        }
        n += (size_t)snprintf(text + n, sizeof text - n, "\n");
    }
    return text;
}

/* Broken when a user of Mosquitto is lost, or gets rights that it did not have. */
static void
users_come_with_their_topics(void **state)
{
    (void)state;
    mosquitto_read_passwords(&m, "p",
                             STR("# ours\r\nlamp:" HASH "\r\n\r\n  door:" HASH " \r\n"
                                 "a user:" HASH));
    assert_string_equal(users(), "lamp has\ndoor has\na user has\n");
    assert_false(m.first->change.may[USER_PUBLISH].is_given);
    mosquitto_read_acls(&m, "a",
                        STR("# for all\n"
                            "topic read news/#\r\n"
                            "topic read\n"
                            "user lamp\n"
                            "topic lamps/1\n"
                            "topic  write\tall the lamps \n"
                            "topic readwrite lamps/1\n"
                            "pattern read homes/%u/#\n"
                            "pattern write clients/%c\n"
                            "user gone\n"
                            "topic read x\n"
                            "user a user\n"
                            "topic readwrite +/x\n"));
    assert_int_equal(findings.error_count, 0);
    assert_string_equal(
        users(), "lamp has publish lamps/1 all the lamps clients/%c subscribe lamps/1 homes/%u/#\n"
                 "door has publish clients/%c subscribe homes/%u/#\n"
                 "a user has publish +/x clients/%c subscribe +/x homes/%u/#\n"
                 "anonymous publish read clients/%c subscribe news/# read\n"
                 "gone publish clients/%c subscribe x homes/%u/#\n");
    for (const struct mosquitto_user *u = m.first; u; u = u->next)
        assert_true(u->change.may[USER_PUBLISH].is_given && u->change.may[USER_SUBSCRIBE].is_given);
}

/* Broken if a line that would mean something else in Hearsay is accepted, or if only the first such
 * line is reported. */
static void
what_cannot_be_kept_is_refused(void **state)
{
    static const char *const passwords[] = {
        "lamp",
        "lamp:",
        "lamp:open sesame",
        "lamp:$argon2id$v=19$m=1$AAAA$AAAA",
        ":" HASH,
        "anonymous:" HASH,
        "a:" HASH "\na:" HASH,
        "0123456789012345678901234567890123456789012345678901234567890123x:" HASH,
        "\xff:" HASH,
        "a\0b",
    };
    static const char *const acls[] = {
        "topic deny a/%u",
        "topic",
        "topic send a/b",
        "topic read a/#/b",
        "topic a#",
        "topic a+/b",
        "topic x/%u",
        "users lamp",
        "user",
        "user anonymous",
        "pattern deny %u#",
        "\xff",
        "",
        "# later\n",
    };
    (void)state;
    for (size_t i = 0; i < sizeof passwords / sizeof *passwords; i++) {
        begin(NULL);
        mosquitto_read_passwords(&m, "p", i == 9 ? STR("a\0b") : str_of(passwords[i]));
        if (findings.error_count != 1)
            fail_msg("%u problems: %s", findings.error_count, passwords[i]);
        end(NULL);
    }
    for (size_t i = 0; i < sizeof acls / sizeof *acls; i++) {
        begin(NULL);
        mosquitto_read_acls(&m, "a", str_of(acls[i]));
        if (findings.error_count != 1)
            fail_msg("%u problems: %s", findings.error_count, acls[i]);
        end(NULL);
    }
    begin(NULL);
    mosquitto_read_acls(&m, "a", STR("topic deny a+\n\ntopic deny b+\ntopic read c\n"));
    assert_int_equal(findings.error_count, 2);
}

/* Broken when a user has more topics than a broker takes, and the import ends half-way. */
static void
a_user_has_1000_topics_of_each_kind(void **state)
{
    char   text[20480] = "topic read a\n";
    size_t n           = strlen(text);
    (void)state;
    for (int i = 1; i < USER_FILTERS_MAX; i++)
        n += (size_t)snprintf(text + n, sizeof text - n, "topic read a/%d\n", i);
    mosquitto_read_acls(&m, "a", (struct str){(const uint8_t *)text, n});
    assert_int_equal(findings.error_count, 0);
    end(NULL);
    begin(NULL);
    n += (size_t)snprintf(text + n, sizeof text - n, "topic write a\npattern read b\n");
    mosquitto_read_acls(&m, "a", (struct str){(const uint8_t *)text, n});
    assert_int_equal(findings.error_count, 1);
}

/* Broken if a file of Mosquitto 2.1 loses its hashes or its placeholders, or if an unknown role
 * goes unnoticed. */
static void
a_newer_plugin_has_placeholders(void **state)
{
    (void)state;
    mosquitto_read_dynamic(
        &m, "d",
        STR("{\"clients\":[{\"username\":\"lamp\",\"encoded_password\":\"" HASH "\","
            "\"roles\":[{\"rolename\":\"own\"},{\"rolename\":\"mistyped\"}]},"
            "{\"username\":\"old\",\"Disabled\":true}],"
            "\"roles\":[{\"rolename\":\"own\",\"acls\":["
            "{\"acltype\":\"subscribePattern\",\"topic\":\"+/%u/#\",\"allow\":true},"
            "{\"acltype\":\"publishClientReceive\",\"topic\":\"a/+\",\"allow\":true}]}]}"));
    assert_string_equal(users(), "lamp has subscribe a/%u\nanonymous\n");
    assert_int_equal(findings.gap_count, 1);
}

static bool
has_match(const struct user_filters *list, const char *topic)
{
    for (unsigned i = 0; i < list->count; i++)
        if (filter_match(str_of(list->at[i]), str_of(topic)))
            return true;
    return false;
}

/* Broken if random ordered rules, resolved and intersected, allow a topic that the first matching
 * rule denies, or lose a topic without a gap in the report. */
static void
lists_decide_like_ordered_rules(void **state)
{
    static const char *const filter[] = {"#",     "+",   "a",     "a/#",   "a/+", "a/b", "+/b",
                                         "+/+/#", "+/#", "a/b/#", "b/+/a", "/#",  "$a/#"};
    static const char *const topic[]  = {"a",     "b",  "a/a", "a/b", "b/b", "a/b/a",
                                         "b/b/a", "a/", "/",   "/b",  "$a",  "$a/b"};
    enum {
        RULES   = 4,
        FILTERS = sizeof filter / sizeof *filter,
        TOPICS  = sizeof topic / sizeof *topic
    };
    struct prng random = {1};
    (void)state;
    for (int round = 0; round < 3000; round++) {
        struct user_change user[2] = {{.name = "a"}, {.name = "a"}};
        unsigned           gaps = findings.gap_count, passed[TOPICS] = {0};
        for (int check = 0; check < 2; check++) {
            struct ordered_rules rules              = {0};
            bool                 is_decided[TOPICS] = {false};
            for (int i = 0; i < RULES; i++) {
                struct ordered_rule rule = {.filter  = filter[prng_next(&random) % FILTERS],
                                            .at.file = "a"};
                rule.allows              = prng_next(&random) % 3 > 0;
                rules_append(&rules, rule);
                for (int k = 0; k < TOPICS; k++)
                    if (!is_decided[k] &&
                        (is_decided[k] = filter_match(str_of(rule.filter), str_of(topic[k]))))
                        passed[k] += rule.allows;
            }
            rules_resolve(&findings, &rules, &user[check], USER_SUBSCRIBE);
        }
        rules_intersect_reading(&findings, &user[0], &user[1]);
        for (int k = 0; k < TOPICS; k++) {
            bool may_read = has_match(&user[0].may[USER_SUBSCRIBE], topic[k]) &&
                            !has_match(&user[0].may[USER_DENY_SUBSCRIBE], topic[k]);
            if (may_read || findings.gap_count == gaps)
                assert_int_equal(may_read, passed[k] == 2);
        }
        user_change_fini(&user[0]);
        user_change_fini(&user[1]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(users_come_with_their_topics, begin, end),
        cmocka_unit_test_setup_teardown(what_cannot_be_kept_is_refused, NULL, end),
        cmocka_unit_test_setup_teardown(a_user_has_1000_topics_of_each_kind, begin, end),
        cmocka_unit_test_setup_teardown(a_newer_plugin_has_placeholders, begin, end),
        cmocka_unit_test_setup_teardown(lists_decide_like_ordered_rules, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
