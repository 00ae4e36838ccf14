/* Tests that a request is signed correctly, and that a message cannot steer it. */
#include "automation/hooks/hook_post.h"

#include "codec/base64.h"

#include "tests/unit.h"

/* The expected signature is also what `openssl dgst -sha256 -mac HMAC` computes. */
static void
the_signature_covers_id_time_and_body(void **state)
{
    struct hook_options o    = {.key_count = 1};
    struct hook_post    post = {0};
    struct str          key;
    (void)state;
    assert_int_equal(base64_decode(STR("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"), o.key[0].bytes, &key),
                     ERR_OK);
    o.key[0].length = key.n;
    buf_init(&post.headers, 0);
    buf_init(&post.body, 0);
    buf_sayf(&post.body, "{\"test\": 2432232314}");
    hook_post_sign(&post, &o, "msg_p5jXN8AQM9LWM0D4loKWxJek", (struct wall){1614265330999});
    assert_true(
        str_eq(buf_str(&post.headers),
               STR("webhook-id: msg_p5jXN8AQM9LWM0D4loKWxJek\n"
                   "webhook-timestamp: 1614265330\n"
                   "webhook-signature: v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=\n")));
    hook_post_fini(&post);
}

static void
a_stored_header_adds_no_header(void **state)
{
    struct hook_options o = {.url = "http://h/"};
    struct entry        e = {.topic   = STR("a\r\nEvil: 1"),
                             .headers = STR("content-type: a\rEvil: 1\n"
                                                   "content-encoding: \0Evil: 1\n"
                                                   "meta-x: Evil: 1\n"),
                             .body    = STR("\xff")};
    struct hook_post    post;
    (void)state;
    assert_true(hook_post_make(&post, &o, (const struct entry *[]){&e}, 1, (struct wall){0}));
    assert_false(str_holds(buf_str(&post.headers), STR("Evil:")));
    assert_true(
        str_starts(buf_str(&post.headers), STR("Content-Type: application/octet-stream\n")));
    hook_post_fini(&post);
}

static void
a_topic_stays_within_its_placeholder(void **state)
{
    static const char *const cases[][3] = {
        {"http://h/{topic}", "a/b c?@%", "http://h/a%2Fb%20c%3F%40%25"},
        {"http://h/{2}/x?{1}={3}", "a&/{1}", "http://h/%7B1%7D/x?a%26="},
        {"http://h?t={1}", "..", "http://h?t=.."},
        {"http://h/x/{2}", "a/..", NULL},
        {"http://h/x/{topic}", "a/./b", NULL},
        {"http://h/x/{2}", "a//b", NULL},
        {"http://h/x/{2}", "a", NULL},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf url;
        buf_init(&url, 0);
        assert_null(hook_url_problem(str_of(cases[i][0])));
        assert_int_equal(hook_url_expand(str_of(cases[i][0]), str_of(cases[i][1]), &url),
                         cases[i][2] != NULL);
        if (cases[i][2])
            assert_string_equal((const char *)buf_str(&url).p, cases[i][2]);
        buf_fini(&url);
    }
}

static void
doubtful_urls_are_refused(void **state)
{
    static const char *const urls[] = {"",
                                       "h/x",
                                       "file:///x",
                                       "http://",
                                       "http:///{1}",
                                       "http://{1}.h/",
                                       "http://h{topic}",
                                       "http://h:{1}/",
                                       "http://{1}@h/",
                                       "http://h\\@i/",
                                       "http://h/#{1}",
                                       "http://h/%{1}",
                                       "http://h/%2",
                                       "http://h/{0}",
                                       "http://h/{33}",
                                       "http://h/{topic",
                                       "http://u:p/w@h/",
                                       "http://u:p@w@h/",
                                       "http://[::1/",
                                       "http://h:65536",
                                       "http://h/a b"};
    char                     target[HOOK_TARGET_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++)
        if (!hook_url_problem(str_of(urls[i])))
            fail_msg("%s was accepted", urls[i]);
    struct str url = STR("https://user:secret@[::1]:8443?key=secret%20");
    assert_null(hook_url_problem(url));
    hook_url_target(url, target);
    assert_string_equal(target, "https://[::1]:8443");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_signature_covers_id_time_and_body),
        cmocka_unit_test(a_stored_header_adds_no_header),
        cmocka_unit_test(a_topic_stays_within_its_placeholder),
        cmocka_unit_test(doubtful_urls_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
