#include "cli/access/mosquitto.h"

#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

#define HASH                                                                                       \
    "$7$101$KTq/uvJSCMQ37QST$fT3E033awxKM4qqraxXSlxMRGjksBCn/"                                     \
    "WYHQ716i+wV2yNyIgPJCuS8JeFbnnW5U+BldmE2us+cTv+Qq5RmzkA=="

static struct mosquitto m;

static int
begin(void **state)
{
    (void)state;
    mosquitto_init(&m);
    return 0;
}

static int
end(void **state)
{
    (void)state;
    mosquitto_fini(&m);
    return 0;
}

/* Describes each user in a line such as "lamp has publish a/# b subscribe c\n".  The word "has"
 * means that the user has a password hash. */
static const char *
users(void)
{
    static char                  text[4096];
    static const char *const     word[] = {" publish", " subscribe"};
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
                             STR("\xef\xbb\xbf# ours\r\nlamp:" HASH "\r\n\r\n  door:" HASH " \r\n"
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
    assert_int_equal(m.problems, 0);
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
        "topic deny a/b",   "topic",          "topic send a/b",
        "topic read a/#/b", "topic a#",       "topic a+/b",
        "topic x/%u",       "pattern x/%u-1", "pattern a/%c%u",
        "users lamp",       "user",           "user anonymous",
        "pattern deny %u",  "\xff",           "",
        "# later\n",
    };
    (void)state;
    for (size_t i = 0; i < sizeof passwords / sizeof *passwords; i++) {
        begin(NULL);
        mosquitto_read_passwords(&m, "p", i == 9 ? STR("a\0b") : str_of(passwords[i]));
        if (m.problems != 1)
            fail_msg("%u problems: %s", m.problems, passwords[i]);
        end(NULL);
    }
    for (size_t i = 0; i < sizeof acls / sizeof *acls; i++) {
        begin(NULL);
        mosquitto_read_acls(&m, "a", str_of(acls[i]));
        if (m.problems != 1)
            fail_msg("%u problems: %s", m.problems, acls[i]);
        end(NULL);
    }
    begin(NULL);
    mosquitto_read_acls(&m, "a", STR("topic deny a\n\ntopic deny b\ntopic read c\n"));
    assert_int_equal(m.problems, 2);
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
    assert_int_equal(m.problems, 0);
    end(NULL);
    begin(NULL);
    n += (size_t)snprintf(text + n, sizeof text - n, "topic write a\npattern read b\n");
    mosquitto_read_acls(&m, "a", (struct str){(const uint8_t *)text, n});
    assert_int_equal(m.problems, 1);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(users_come_with_their_topics, begin, end),
        cmocka_unit_test_setup_teardown(what_cannot_be_kept_is_refused, NULL, end),
        cmocka_unit_test_setup_teardown(a_user_has_1000_topics_of_each_kind, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
