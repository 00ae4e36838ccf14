/* The client on links that are slow, and at brokers that stand still: only silence is a failure. */
#include "hearsay.h"

#include "base/buf.h"
#include "io/clock.h"
#include "tests/unit.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    ANSWER_MS   = 1000, /* a busy machine may stand still for half of it */
    TOO_LONG_MS = 4 * ANSWER_MS,
    STEP_MS     = 20,
    BODY_BYTES  = 1 << 20
};

/* A broker of paper behind a slow link: it takes so many bytes of a request at each step, then
 * gives so many of its answer. */
struct slow {
    size_t      take, give;
    size_t      request_bytes; /* 0: up to the end of the head */
    const char *answer;        /* NULL: it stands still, and its system takes all */
    int         listener;
    uint16_t    port;
    pthread_t   thread;
    uint64_t    took_ms; /* for the last request and its answer */
};

static void
take_request(const struct slow *s, int fd)
{
    static char bytes[BODY_BYTES];
    size_t      taken = 0;
    for (;;) {
        size_t  most = s->take < sizeof bytes ? s->take : sizeof bytes;
        ssize_t n    = recv(fd, bytes, most, 0);
        if (n <= 0)
            return;
        taken += (size_t)n;
        if (s->request_bytes > 0 ? taken >= s->request_bytes : n >= 4 && bytes[n - 1] == '\n')
            return;
        poll(NULL, 0, STEP_MS);
    }
}

static void
give_answer(const struct slow *s, int fd)
{
    size_t left = strlen(s->answer);
    for (const char *at = s->answer; left > 0;) {
        size_t n = left < s->give ? left : s->give;
        if (send(fd, at, n, MSG_NOSIGNAL) < 0)
            return;
        at += n;
        left -= n;
        poll(NULL, 0, STEP_MS);
    }
}

static void *
play(void *arg)
{
    struct slow *s  = arg;
    int          fd = accept(s->listener, NULL, NULL);
    char         end;
    struct mono  begun = mono_now();
    if (s->answer) {
        take_request(s, fd);
        give_answer(s, fd);
    }
    s->took_ms = mono_since(mono_now(), begun);
    while (!s->answer && poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, 5000) < 1)
        ;
    while (recv(fd, &end, 1, 0) > 0)
        ;
    close(fd);
    return NULL;
}

static struct hearsay *
begin(struct slow *s)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t          n  = sizeof at;
    int                received = 16 << 10; /* not in one gulp */
    struct buf         name;
    s->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (s->answer)
        setsockopt(s->listener, SOL_SOCKET, SO_RCVBUF, &received, sizeof received);
    assert_int_equal(bind(s->listener, (struct sockaddr *)&at, n), 0);
    assert_int_equal(listen(s->listener, 8), 0);
    assert_int_equal(getsockname(s->listener, (struct sockaddr *)&at, &n), 0);
    buf_init(&name, 0);
    buf_sayf(&name, "127.0.0.1:%u%c", ntohs(at.sin_port), '\0');
    assert_int_equal(pthread_create(&s->thread, NULL, play, s), 0);
    struct hearsay *h = hearsay_open((const char *)buf_str(&name).p);
    buf_fini(&name);
    hearsay_set_timeouts(h, 100, ANSWER_MS);
    return h;
}

static void
end(struct slow *s, struct hearsay *h)
{
    hearsay_close(h);
    pthread_join(s->thread, NULL);
    close(s->listener);
}

#define RECEIPT                                                                                    \
    "HTTP/1.1 201 Created\r\nContent-Length: 26\r\n\r\n{\"id\":\"s-1\",\"cursor\":\"C1\"}"

static char body[BODY_BYTES];

static void
a_long_message_may_take_its_time(void **state)
{
    /* Broken if a publish is given up while the broker still takes it. */
    (void)state;
    struct slow            s = {16 << 10, 100, BODY_BYTES, RECEIPT, 0, 0, 0, 0};
    struct hearsay        *h = begin(&s);
    struct hearsay_publish p = {.topic = "a", .body = body, .body_bytes = sizeof body};
    struct hearsay_receipt r;
    assert_int_equal(hearsay_publish(h, &p, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-1");
    end(&s, h);
    assert_true(s.took_ms > ANSWER_MS);
}

static void
a_long_message_in_an_event_loop(void **state)
{
    /* Broken if hearsay_work() gives up what hearsay_publish() does not. */
    (void)state;
    struct slow            s   = {16 << 10, 100, BODY_BYTES, RECEIPT, 0, 0, 0, 0};
    struct hearsay        *h   = begin(&s);
    struct hearsay_publish p   = {.topic = "a", .body = body, .body_bytes = sizeof body};
    struct pollfd          fd  = {.fd = hearsay_fd(h), .events = POLLIN};
    int                    has = 0;
    struct hearsay_receipt r;
    assert_int_equal(hearsay_publish_begin(h, &p), HEARSAY_OK);
    while (!has) {
        assert_int_equal(poll(&fd, 1, 10000), 1);
        has = hearsay_work(h);
    }
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    end(&s, h);
    assert_true(s.took_ms > ANSWER_MS);
}

static void
the_first_page_may_take_its_time(void **state)
{
    /* Broken if a subscription from the beginning never gets its first page over a slow link,
     * though it asks for it again and again. */
    (void)state;
    enum { PATIENCE_MS = 100 + ANSWER_MS + 2000, TEXT_BYTES = 2000 };
    struct buf answer;
    buf_init(&answer, 0);
    buf_sayf(
        &answer,
        "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n"
        "{\"messages\":[{\"topic\":\"t\",\"lamport\":1,\"body\":\"%0*d\"}],\"cursor\":\"C1\"}%c",
        TEXT_BYTES + 64, TEXT_BYTES, 0, '\0');
    struct slow              s      = {100, 11, 0, (const char *)buf_str(&answer).p, 0, 0, 0, 0};
    struct hearsay          *h      = begin(&s);
    const char              *filter = "a";
    struct hearsay_subscribe all    = {.filter = &filter, .filter_count = 1, .from = "earliest"};
    struct hearsay_message   m;
    assert_int_equal(hearsay_subscribe(h, &all), HEARSAY_OK);
    assert_int_equal(hearsay_next(h, 0, &m), HEARSAY_OK);
    assert_int_equal(m.body_bytes, TEXT_BYTES);
    end(&s, h);
    buf_fini(&answer);
    assert_true(s.took_ms > PATIENCE_MS);
}

static void
a_long_answer_may_take_its_time(void **state)
{
    /* Broken if hearsay_call() gives up while the answer comes. */
    (void)state;
    const char     *answer = "HTTP/1.1 200 OK\r\nContent-Length: 12\r\n\r\n{\"all\":true}";
    struct slow     s      = {1000, 1, 0, answer, 0, 0, 0, 0};
    struct hearsay *h      = begin(&s);
    const char     *text;
    size_t          bytes;
    assert_int_equal(hearsay_call(h, "GET", "/cluster", &text, &bytes), HEARSAY_OK);
    assert_string_equal(text, "{\"all\":true}");
    end(&s, h);
    assert_true(s.took_ms > ANSWER_MS);
}

static void
a_broker_that_stands_still_is_left(void **state)
{
    /* Broken if what the system of a stopped broker takes counts as its progress: one message,
     * and others that follow it. */
    (void)state;
    for (int others = 0; others < 2; others++) {
        struct slow            s     = {0};
        struct hearsay        *h     = begin(&s);
        struct hearsay_publish p     = {.topic = "a", .body = "x", .body_bytes = 1};
        struct mono            begun = mono_now();
        struct hearsay_receipt r;
        struct pollfd          fd = {.fd = hearsay_fd(h), .events = POLLIN};
        assert_int_equal(hearsay_publish_begin(h, &p), HEARSAY_OK);
        while (!(hearsay_work(h) & HEARSAY_HAS_RECEIPT)) {
            if (others)
                assert_int_equal(hearsay_publish_begin(h, &p), HEARSAY_OK);
            poll(&fd, others ? 0 : 1, others ? STEP_MS : -1);
            assert_true(mono_since(mono_now(), begun) < TOO_LONG_MS);
        }
        assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_UNCERTAIN);
        assert_true(mono_since(mono_now(), begun) >= ANSWER_MS);
        end(&s, h);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_message_may_take_its_time),
        cmocka_unit_test(a_long_message_in_an_event_loop),
        cmocka_unit_test(the_first_page_may_take_its_time),
        cmocka_unit_test(a_long_answer_may_take_its_time),
        cmocka_unit_test(a_broker_that_stands_still_is_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
