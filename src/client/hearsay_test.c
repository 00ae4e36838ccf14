/* The client against brokers of paper: each is a thread that follows a script. */
#include "hearsay.h"

#include "client/handle.h"
#include "tests/unit.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Its requests are answered by these in order, over as many connections as come: a status
 * with its body, or NULL, which ends the connection instead. */
struct paper {
    const char *const *answer;
    unsigned           count;
    int                listener;
    uint16_t           port;
    pthread_t          thread;
    char               heard[8][4096]; /* the requests, as they came */
    unsigned           heard_count;
};

/* One request without a body, or with Content-Length; false: the other side closed. */
static bool
hear(struct paper *p, int fd)
{
    char  *to = p->heard[p->heard_count];
    size_t n  = 0;
    for (;;) {
        char *end = strstr(to, "\r\n\r\n"), *length = strstr(to, "Content-Length: ");
        int   body = 0;
        if (length)
            sscanf(length, "Content-Length: %d", &body);
        if (end && n >= (size_t)(end - to) + 4 + (size_t)body)
            break;
        /* A byte at a time keeps pipelined requests apart. */
        if (n + 1 == sizeof p->heard[0] || recv(fd, to + n, 1, 0) != 1)
            return false;
        n++;
    }
    p->heard_count++;
    return true;
}

/* A page whose bytes keep coming, for longer than a broker may be silent. */
static bool
dribble(int fd, const char *body)
{
    enum { STEPS = 15, STEP_MS = 100 };
    char   text[1024];
    size_t sent = 0;
    snprintf(text, sizeof text, "HTTP/1.1 200 x\r\nContent-Length: %zu\r\n\r\n%s", strlen(body),
             body);
    for (size_t i = 1; i <= STEPS; i++) {
        size_t upto = strlen(text) * i / STEPS;
        if (send(fd, text + sent, upto - sent, MSG_NOSIGNAL) <= 0)
            return false;
        sent = upto;
        poll(NULL, 0, STEP_MS);
    }
    return true;
}

/* "201 BODY", "204 CURSOR", "SLOW PAGE", "silence"; anything else is cut off there and the
 * connection ends. */
static bool
say(int fd, const char *answer)
{
    char text[1024];
    if (answer[0] == '\0') /* later, with the next */
        return true;
    if (strcmp(answer, "silence") == 0) /* until the other side has enough of it */
        return recv(fd, text, sizeof text, 0) > 0;
    if (strncmp(answer, "204", 3) == 0)
        snprintf(text, sizeof text, "HTTP/1.1 204 x\r\nHearsay-Cursor: %s\r\n\r\n", answer + 4);
    else if (answer[0] == 'H')
        snprintf(text, sizeof text, "%s", answer);
    else
        snprintf(text, sizeof text, "HTTP/1.1 %.3s x\r\nContent-Length: %zu\r\n\r\n%s", answer,
                 strlen(answer + 4), answer + 4);
    if (strncmp(answer, "SLOW", 4) == 0)
        return dribble(fd, answer + 5);
    return send(fd, text, strlen(text), MSG_NOSIGNAL) > 0 && answer[0] != 'H';
}

static void *
play(void *arg)
{
    struct paper *p  = arg;
    int           fd = -1;
    for (unsigned i = 0; i < p->count; i++) {
        if (fd < 0)
            fd = accept(p->listener, NULL, NULL);
        bool ok = fd >= 0 && hear(p, fd);
        if (ok && p->answer[i])
            ok = say(fd, p->answer[i]);
        if (!ok || !p->answer[i]) {
            close(fd);
            fd = -1;
        }
    }
    if (fd >= 0)
        close(fd);
    close(p->listener);
    return NULL;
}

static void
begin(struct paper *p, const char *const *answer, unsigned count)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t          n  = sizeof at;
    memset(p, 0, sizeof *p);
    p->answer   = answer;
    p->count    = count;
    p->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(p->listener >= 0);
    assert_int_equal(bind(p->listener, (struct sockaddr *)&at, n), 0);
    assert_int_equal(listen(p->listener, 8), 0);
    assert_int_equal(getsockname(p->listener, (struct sockaddr *)&at, &n), 0);
    p->port = ntohs(at.sin_port);
    assert_int_equal(pthread_create(&p->thread, NULL, play, p), 0);
}

static struct hearsay *
open_two(const struct paper *a, const struct paper *b)
{
    char list[64];
    snprintf(list, sizeof list, "127.0.0.1:%u,127.0.0.1:%u", a->port, b->port);
    struct hearsay *h = hearsay_open(list);
    assert_non_null(h);
    return h;
}

#define RECEIPT_1 "201 {\"id\":\"s-1\",\"cursor\":\"C1\"}"
#define RECEIPT_2 "201 {\"id\":\"s-2\",\"cursor\":\"C2\"}"
#define NOT_READY "503 {\"code\":\"not_ready\",\"detail\":\"it reads its log\"}"
#define DISK_FULL "507 {\"code\":\"disk_full\",\"detail\":\"x\"}"
#define NOTHING(cursor) "204 " cursor
#define PAGE_XY                                                                                    \
    "200 {\"messages\":[{\"topic\":\"t\",\"lamport\":1,\"body\":\"x\"},"                           \
    "{\"topic\":\"t\",\"lamport\":2,\"body\":\"y\"}],\"cursor\":\"P1\"}"

static const struct hearsay_publish up = {.topic = "t", .body = "up", .body_bytes = 2};

/* Broken if `hearsay pub -q 0` failed at a broker of an earlier release, or lost its order there.
 */
static void
publishes_with_acks_1_where_acks_0_is_unknown(void **state)
{
    (void)state;
    const char *const      refusal = "400 {\"code\":\"bad_parameter\",\"detail\":\"acks must be a "
                                     "number from 1 to 16, majority or all\"}";
    const char *const      answers[] = {refusal, refusal, RECEIPT_1, RECEIPT_2};
    struct paper           a;
    struct hearsay_receipt r;
    struct hearsay_publish quick = up;
    quick.acks                   = "0";
    begin(&a, answers, 4);
    struct hearsay *h = open_two(&a, &a);
    assert_int_equal(hearsay_publish_begin(h, &quick), HEARSAY_OK);
    assert_int_equal(hearsay_publish_begin(h, &quick), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-1");
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-2");
    assert_false(r.again);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    assert_non_null(strstr(a.heard[1], "acks=0"));
    assert_null(strstr(a.heard[2], "acks"));
}

static void
publishes_at_the_next_broker_when_no_answer_began(void **state)
{
    (void)state;
    /* Broken: a message would be lost with the first broker although another one lives. */
    const char *const first[] = {NULL}, *const second[] = {RECEIPT_1, RECEIPT_2};
    struct paper           a, b;
    struct hearsay_receipt r;
    begin(&a, first, 1);
    begin(&b, second, 2);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-1");
    assert_true(r.again);
    assert_ptr_equal(r.data, NULL);
    struct hearsay_publish mine = up;
    mine.data                   = &mine;
    assert_int_equal(hearsay_publish(h, &mine, &r), HEARSAY_OK);
    assert_ptr_equal(r.data, &mine);
    assert_false(r.again);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_int_equal(a.heard_count, 1);
    assert_null(strstr(b.heard[0], "Hearsay-After"));
}

static void
says_what_it_has_seen(void **state)
{
    (void)state;
    /* Broken: at another broker an answer could be read before its question; or each publish
     * would carry what its broker knows. */
    const char *const      first[]  = {RECEIPT_1, RECEIPT_2, NULL};
    const char *const      second[] = {"201 {\"id\":\"s-3\",\"cursor\":\"C3\",\"causal\":false}",
                                       RECEIPT_1};
    struct paper           a, b;
    struct hearsay_receipt r;
    begin(&a, first, 3);
    begin(&b, second, 2);
    struct hearsay *h = open_two(&a, &b);
    for (int i = 0; i < 4; i++)
        assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_null(strstr(a.heard[1], "Hearsay-After"));
    assert_non_null(strstr(b.heard[0], "\r\nHearsay-After: C2\r\n\r\nup"));
    /* It had not all of C2, so it is told again what was seen. */
    assert_non_null(strstr(b.heard[1], "Hearsay-After: C3\r\n"));
}

static void
sends_once_what_is_to_be_sent_once(void **state)
{
    (void)state;
    /* Broken: who asked for no repeats would get them, or lose what nobody had taken yet. */
    const char *const first[] = {RECEIPT_1, NULL}, *const second[] = {RECEIPT_2};
    struct hearsay_publish once = up;
    struct paper           a, b;
    struct hearsay_receipt r;
    once.once = 1;
    begin(&a, first, 2);
    begin(&b, second, 1);
    struct hearsay *h = open_two(&a, &b);
    for (int i = 0; i < 3; i++)
        assert_int_equal(hearsay_publish_begin(h, &once), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_UNCERTAIN);
        assert_true(r.again);
        assert_string_equal(r.id, "");
    }
    assert_int_equal(hearsay_publish(h, &once, &r), HEARSAY_OK);
    assert_false(r.again);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_int_equal(b.heard_count, 1);
}

static void
does_not_repeat_what_began_to_be_answered(void **state)
{
    (void)state;
    /* Broken: a message whose acknowledgement broke off would be stored a second time. */
    const char *const first[] = {"HTTP/1.1 201 Cre"}, *const second[] = {RECEIPT_1};
    const char *const      both[] = {"", "HTTP/1.1 201 x\r\nContent-Length: 12\r\n\r\n"
                                              "{\"id\":\"s-1\"}HTTP/1.1 201 Cre"};
    struct paper           a, b;
    struct hearsay_receipt r;
    begin(&a, first, 1);
    begin(&b, second, 1);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_UNCERTAIN);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_int_equal(b.heard_count, 1);

    /* Its first bytes may come with the answer before it. */
    begin(&a, both, 2);
    begin(&b, second, 1);
    h = open_two(&a, &b);
    assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_UNCERTAIN);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_int_equal(b.heard_count, 1);
}

static void
settles_each_of_a_pipeline(void **state)
{
    (void)state;
    /* Broken: when a broker stops or its disk is full, what it has stored would be published
     * again elsewhere, or what it refused be lost. */
    const char *const      first[]  = {RECEIPT_1, DISK_FULL, RECEIPT_2, DISK_FULL};
    const char *const      second[] = {"201 {\"id\":\"t-1\",\"cursor\":\"C3\"}",
                                       "201 {\"id\":\"t-2\",\"cursor\":\"C4\"}"};
    const char *const      want[]   = {"s-1", "t-1", "s-2", "t-2"};
    struct paper           a, b;
    struct hearsay_receipt r;
    begin(&a, first, 4);
    begin(&b, second, 2);
    struct hearsay *h = open_two(&a, &b);
    for (int i = 0; i < 4; i++)
        assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
        assert_string_equal(r.id, want[i]);
        assert_false(r.again);
    }
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
}

static void
has_patience_with_the_only_broker(void **state)
{
    (void)state;
    /* Broken: a long run of publishes would end because its broker restarts. */
    const char *const      answer[] = {RECEIPT_1, NULL, DISK_FULL, NULL, RECEIPT_2};
    struct paper           a;
    struct hearsay_receipt r;
    char                   one[32];
    begin(&a, answer, 5);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    struct hearsay *h = hearsay_open(one);
    hearsay_set_patience(h, 10000);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-2");
    pthread_join(a.thread, NULL);
    /* It ends all the same, and tells of what may be stored. */
    struct hearsay_publish mine = up;
    mine.data                   = &a;
    hearsay_set_patience(h, 50);
    assert_int_equal(hearsay_publish(h, &mine, &r), HEARSAY_UNREACHABLE);
    assert_ptr_equal(r.data, &a);
    assert_non_null(strstr(hearsay_text(h), "cannot reach a broker"));
    hearsay_close(h);

    const char *const dies[] = {NULL};
    begin(&a, dies, 1);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    h = hearsay_open(one);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_UNCERTAIN);
    assert_non_null(strstr(hearsay_text(h), "may be stored"));
    hearsay_close(h);
    pthread_join(a.thread, NULL);
}

static void
knows_what_never_left(void **state)
{
    (void)state;
    /* Broken: a publish of which the broker got half at most would count as perhaps stored. */
    static char            body[1 << 20];
    struct hearsay_receipt r;
    struct hearsay_publish big = {.topic = "t", .body = body, .body_bytes = sizeof body, .once = 1};
    struct hearsay_publish small = big;
    small.body_bytes             = 1;
    memset(body, 'x', sizeof body);
    /* Nobody reads: the sockets take the first few of many. */
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t          n  = sizeof at;
    int                listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char               one[32];
    assert_int_equal(bind(listener, (struct sockaddr *)&at, n), 0);
    assert_int_equal(listen(listener, 8), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &n), 0);
    snprintf(one, sizeof one, "127.0.0.1:%u", ntohs(at.sin_port));
    struct hearsay *h = hearsay_open(one);
    hearsay_set_timeouts(h, 1000, 50);
    for (int i = 0; i < 20; i++)
        assert_int_equal(hearsay_publish_begin(h, i == 0 ? &small : &big), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_UNCERTAIN);
    for (int i = 1; i < 19; i++)
        assert_true(hearsay_publish_end(h, &r) != HEARSAY_OK);
    close(listener);
    /* More than the sockets of a machine hold. */
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_UNREACHABLE);
    assert_false(r.again);
    hearsay_close(h);
}

static void
pipelines_and_sends_the_rest_again(void **state)
{
    (void)state;
    /* Broken: of many publishes on their way some would be lost, or answered twice. */
    const char *const      first[]  = {RECEIPT_1, NULL};
    const char *const      second[] = {RECEIPT_2, "400 {\"code\":\"c\",\"detail\":\"\"}"};
    struct paper           a, b;
    struct hearsay_receipt r;
    begin(&a, first, 2);
    begin(&b, second, 2);
    struct hearsay *h = open_two(&a, &b);
    for (int i = 0; i < 3; i++)
        assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-1");
    /* The first broker broke the connection and takes no other. */
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-2");
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_REFUSED);
    assert_int_equal(hearsay_http_status(h), 400);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_INVALID);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_int_equal(b.heard_count, 2);
}

static void
subscribes_and_resumes_elsewhere(void **state)
{
    (void)state;
    /* Broken: after a broker's death messages would be skipped or come twice. */
    const char *const        first[]  = {NOTHING("C0"), PAGE_XY, NULL};
    const char *const        second[] = {NOTHING("C9"), "silence"}; /* it lives on */
    const char *const        third[]  = {RECEIPT_1};
    const char *const        filter[] = {"t/#"};
    struct hearsay_subscribe s        = {.filter = filter, .filter_count = 1};
    struct hearsay_message   m;
    struct hearsay_receipt   r;
    struct paper             a, b;
    begin(&a, first, 3);
    begin(&b, second, 2);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    assert_string_equal(hearsay_cursor(h), "C0");
    assert_int_equal(hearsay_next(h, 5000, &m), HEARSAY_OK);
    assert_string_equal(m.body, "x");
    assert_null(m.cursor);
    assert_string_equal(hearsay_cursor(h), "C0");
    assert_int_equal(hearsay_next(h, 5000, &m), HEARSAY_OK);
    assert_string_equal(m.body, "y");
    assert_string_equal(m.cursor, "P1");
    /* The first dies under the next poll; the second goes on from there. */
    assert_int_equal(hearsay_next(h, 0, &m), HEARSAY_TIMEOUT);
    while (strcmp(hearsay_cursor(h), "C9") != 0)
        assert_int_equal(hearsay_next(h, 50, &m), HEARSAY_TIMEOUT);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_non_null(strstr(a.heard[0], "filter=t%2F%23&wait=0&limit=1000&cursor=latest "));
    assert_non_null(strstr(a.heard[1], "wait=5&limit=1000&cursor=C0 "));
    assert_non_null(strstr(a.heard[2], "wait=5&limit=1000&cursor=P1 "));
    assert_non_null(strstr(b.heard[0], "cursor=P1 "));

    /* What it has read goes along with what it publishes. */
    begin(&a, first, 2);
    begin(&b, third, 1);
    char list[64];
    snprintf(list, sizeof list, "127.0.0.1:%u", a.port);
    h = hearsay_open(list);
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    assert_int_equal(hearsay_next(h, 5000, &m), HEARSAY_OK);
    pthread_join(a.thread, NULL);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_UNREACHABLE);
    hearsay_close(h);
    h                          = open_two(&b, &b);
    struct hearsay_publish say = up;
    say.after                  = "P1";
    assert_int_equal(hearsay_publish(h, &say, &r), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(b.thread, NULL);
    assert_non_null(strstr(b.heard[0], "Hearsay-After: P1\r\n"));
}

static void
leaves_who_is_silent_and_no_other(void **state)
{
    (void)state;
    /* Broken: a broker that stands still would keep its subscribers for ever; or a long page
     * over a slow line would be asked for again and again. */
    const char *const        first[]  = {NOTHING("C0"), "silence"};
    const char *const        second[] = {"SLOW {\"messages\":[{\"topic\":\"t\",\"lamport\":1,"
                                                "\"body\":\"x\"}],\"cursor\":\"P1\"}"};
    const char *const        filter[] = {"t"};
    struct hearsay_subscribe s        = {.filter = filter, .filter_count = 1};
    struct hearsay_message   m;
    struct paper             a, b;
    begin(&a, first, 2);
    begin(&b, second, 1);
    struct hearsay *h = open_two(&a, &b);
    hearsay_set_timeouts(h, 1000, 400); /* and a second of waiting */
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    assert_int_equal(hearsay_next(h, 800, &m), HEARSAY_TIMEOUT);
    assert_int_equal(hearsay_next(h, 4000, &m), HEARSAY_OK);
    assert_string_equal(m.cursor, "P1");
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
}

static void
passes_on_no_control_characters(void **state)
{
    (void)state;
    /* Broken: a broker could write lines of its own into a program's log, or move a cursor. */
    const char *const      answer[] = {"400 {\"code\":\"x\",\"detail\":\"\\u001b[31mred\\r\\nline2 "
                                            "\\u009b1m \\u00e9\\u007f\"}"};
    struct paper           a;
    struct hearsay_receipt r;
    char                   one[32];
    begin(&a, answer, 1);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    struct hearsay *h = hearsay_open(one);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_REFUSED);
    assert_string_equal(hearsay_text(h), "?[31mred??line2 ??1m \xc3\xa9? (x)");
    hearsay_close(h);
    pthread_join(a.thread, NULL);
}

static void
returns_the_code_of_a_refusal(void **state)
{
    (void)state;
    /* Broken: a program would have to search the text, or would act on an earlier failure's code.
     */
    const char *const      answer[] = {"404 {\"code\":\"no_group\",\"detail\":\"x\"}", "502 proxy",
                                       "400 {\"code\":\"a\\nb\",\"detail\":\"x\"}", DISK_FULL};
    struct paper           a;
    struct hearsay_receipt r;
    struct hearsay_message m;
    char                   one[32];
    begin(&a, answer, 4);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    struct hearsay *h = hearsay_open(one);
    assert_string_equal(hearsay_code(h), "");
    assert_int_equal(hearsay_take(h, "g", 0, &m, NULL), HEARSAY_REFUSED);
    assert_string_equal(hearsay_code(h), "no_group");
    assert_int_equal(hearsay_take(h, "g", 0, &m, NULL), HEARSAY_REFUSED);
    assert_string_equal(hearsay_code(h), "");
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_REFUSED);
    assert_string_equal(hearsay_code(h), "a?b");
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_REFUSED);
    assert_string_equal(hearsay_code(h), "disk_full");
    pthread_join(a.thread, NULL);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_UNREACHABLE);
    assert_string_equal(hearsay_code(h), "");
    hearsay_close(h);
}

static void
moves_on_from_a_broker_that_cannot_now(void **state)
{
    (void)state;
    /* Broken: a broker that starts or whose disk is full would stop its clients. */
    const char *const      first[]  = {NOT_READY, DISK_FULL};
    const char *const      second[] = {RECEIPT_1, RECEIPT_2};
    const char *const      filter[] = {"t"};
    struct paper           a, b;
    struct hearsay_receipt r;
    begin(&a, first, 2);
    begin(&b, second, 1);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    pthread_join(b.thread, NULL);
    hearsay_close(h);
    begin(&b, second + 1, 1);
    h = open_two(&a, &b);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    assert_string_equal(r.id, "s-2");
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);

    /* When all say so, so does the client, and nobody is asked for ever. */
    const char *const        busy[]   = {NOT_READY, NOT_READY};
    const char *const        nobody[] = {"503 {\"code\":\"outcome_unknown\",\"detail\":\"?\","
                                                "\"id\":\"s-9\"}"};
    struct hearsay_subscribe s        = {.filter = filter, .filter_count = 1};
    begin(&a, busy, 1);
    begin(&b, busy, 1);
    h = open_two(&a, &b);
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_REFUSED);
    assert_int_equal(hearsay_http_status(h), 503);
    assert_string_equal(hearsay_text(h), "it reads its log (not_ready)");
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);

    /* What may be stored is not published again. */
    begin(&a, nobody, 1);
    begin(&b, second, 1);
    h = open_two(&a, &b);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_UNCERTAIN);
    assert_string_equal(r.id, "s-9");
    assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_int_equal(b.heard_count, 1);
}

static void
tells_of_gaps_and_nonsense(void **state)
{
    (void)state;
    /* Broken: what retention took would be missed in silence, or nonsense be delivered. */
    const char *const answer[] = {
        NOTHING("C0"),
        "200 {\"messages\":[{\"topic\":\"t\",\"lamport\":1,\"body\":\"x\"}],\"cursor\":\"C1\","
        "\"gaps\":[{\"stream\":\"s\",\"origin\":\"h:1\",\"from\":3,\"to\":7}]}",
        "200 <html>",
    };
    const char *const        filter[] = {"t"};
    struct hearsay_subscribe s        = {.filter = filter, .filter_count = 1};
    struct hearsay_message   m;
    struct paper             a;
    char                     one[32];
    begin(&a, answer, 3);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    struct hearsay *h = hearsay_open(one);
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    assert_int_equal(hearsay_next(h, 5000, &m), HEARSAY_GAP);
    assert_memory_equal(m.json, "{\"stream\":\"s\",", 14);
    assert_string_equal(m.id, "s");
    assert_string_equal(m.origin, "h:1");
    assert_int_equal(m.gap_from, 3);
    assert_int_equal(m.gap_to, 7);
    assert_string_equal(hearsay_cursor(h), "C0");
    assert_int_equal(hearsay_next(h, 5000, &m), HEARSAY_OK);
    assert_string_equal(m.cursor, "C1");
    assert_int_equal(hearsay_next(h, 5000, &m), HEARSAY_BROKEN);
    assert_string_equal(hearsay_cursor(h), "C1");
    hearsay_close(h);
    pthread_join(a.thread, NULL);
}

static void
says_no_to_wrong_calls(void **state)
{
    (void)state;
    /* Broken: a wrong call would reach the network, or crash. */
    struct hearsay_message   m;
    struct hearsay_subscribe none = {0};
    assert_null(hearsay_open(NULL));
    assert_null(hearsay_open("a:x"));
    struct hearsay *h = hearsay_open("127.0.0.1:1");
    assert_int_equal(hearsay_next(h, 0, &m), HEARSAY_INVALID);
    assert_int_equal(hearsay_subscribe(h, &none), HEARSAY_INVALID);
    assert_string_equal(hearsay_cursor(h), "");
    for (int i = 0; i < HEARSAY_OUTSTANDING_MAX; i++)
        assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_INVALID);
    /* No broker: one round, then all that wait are told so. */
    struct hearsay_receipt r;
    for (int i = 0; i < HEARSAY_OUTSTANDING_MAX; i++)
        assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_UNREACHABLE);
    assert_int_equal(hearsay_outstanding(h), 0);
    hearsay_close(h);
}

static void
a_refusal_for_good_is_asked_for_once(void **state)
{
    (void)state;
    /* Broken: a program that goes on after a refusal would ask the broker for the same as fast as
     * it can; or could not begin another subscription. */
    const char *const filter[] = {"t"};
    const char *const answer[] = {"204 C1", "400 {\"code\":\"bad_cursor\",\"detail\":\"no\"}",
                                  "its connection ends", "204 C2"};
    struct hearsay_subscribe s = {.filter = filter, .filter_count = 1};
    struct paper             a;
    struct hearsay_message   m;
    char                     one[32];
    begin(&a, answer, 4);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    struct hearsay *h = hearsay_open(one);
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    assert_int_equal(hearsay_next(h, 20000, &m), HEARSAY_REFUSED);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(hearsay_next(h, 0, &m), HEARSAY_REFUSED);
        assert_int_equal(hearsay_http_status(h), 400);
        assert_non_null(strstr(hearsay_text(h), "bad_cursor"));
    }
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    assert_int_equal(a.heard_count, 3);
}

static void
logs_in_with_each_request(void **state)
{
    (void)state;
    /* Broken: a subscription would end at the first restart of a broker that wants logins. */
    const char *const        filter[] = {"t"};
    const char *const        first[]  = {"204 C1", NULL},
                      *const second[] = {PAGE_XY, "its connection ends", RECEIPT_1, "200 {}",
                                         "403 {\"code\":\"forbidden\",\"detail\":\"no\"}"};
    struct hearsay_subscribe s        = {.filter = filter, .filter_count = 1};
    struct hearsay_message   m;
    struct hearsay_receipt   r;
    struct paper             a, b;
    const char              *body;
    size_t                   n;
    begin(&a, first, 2);
    begin(&b, second, 5);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_set_login(h, "a:b", "x"), HEARSAY_INVALID);
    assert_int_equal(hearsay_set_login(h, "test", "123\xc2\xa3"), HEARSAY_OK);
    assert_int_equal(hearsay_subscribe(h, &s), HEARSAY_OK);
    assert_int_equal(hearsay_next(h, 20000, &m), HEARSAY_OK);
    hearsay_close(h);
    char one[32];
    snprintf(one, sizeof one, "127.0.0.1:%u", b.port);
    pthread_join(a.thread, NULL);
    h = hearsay_open(one);
    assert_int_equal(hearsay_set_login(h, NULL, "0123abcd"), HEARSAY_OK);
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK);
    assert_int_equal(hearsay_call(h, "GET", "/users", &body, &n), HEARSAY_OK);
    assert_int_equal(hearsay_set_login(h, NULL, NULL), HEARSAY_OK);
    assert_int_equal(hearsay_call(h, "GET", "/users", &body, &n), HEARSAY_REFUSED);
    assert_int_equal(hearsay_http_status(h), 403);
    hearsay_close(h);
    pthread_join(b.thread, NULL);
    for (int i = 0; i < 2; i++)
        assert_non_null(strstr(a.heard[i], "\r\nAuthorization: Basic dGVzdDoxMjPCow==\r\n"));
    assert_non_null(strstr(b.heard[0], "\r\nAuthorization: Basic dGVzdDoxMjPCow==\r\n"));
    assert_non_null(strstr(b.heard[1], "\r\nAuthorization: Bearer 0123abcd\r\n"));
    assert_non_null(strstr(b.heard[2], "\r\nAuthorization: Bearer 0123abcd\r\n"));
    assert_null(strstr(b.heard[3], "Authorization"));
}

static void
a_refused_login_is_tried_once(void **state)
{
    (void)state;
    /* Broken: a pipeline of 256 would wait for an hour, as a broker slows down who guesses. */
    const char *const answer[] = {RECEIPT_1, "401 {\"code\":\"login_refused\",\"detail\":\"no\"}",
                                  NULL, RECEIPT_2};
    struct paper      a;
    struct hearsay_receipt r;
    char                   one[32];
    begin(&a, answer, 4);
    snprintf(one, sizeof one, "127.0.0.1:%u", a.port);
    struct hearsay *h = hearsay_open(one);
    for (int i = 0; i < 3; i++)
        assert_int_equal(hearsay_publish_begin(h, &up), HEARSAY_OK);
    assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_OK);
    for (int i = 1; i < 3; i++) {
        assert_int_equal(hearsay_publish_end(h, &r), HEARSAY_REFUSED);
        assert_int_equal(hearsay_http_status(h), 401);
        assert_non_null(strstr(hearsay_text(h), "login_refused"));
    }
    assert_int_equal(hearsay_publish(h, &up, &r), HEARSAY_OK); /* with another login, say */
    hearsay_close(h);
    pthread_join(a.thread, NULL);
}

static void
sends_a_body_once(void **state)
{
    (void)state;
    /* Broken: a user would be added, and then refused because there is one of that name. */
    const char *const first[] = {"200 {\"a\":1}", NULL}, *const second[] = {"200 {\"b\":1}"};
    struct hearsay_request r = {
        .method = "POST", .path = "/users/a b", .body = "{}", .body_bytes = 2};
    struct paper a, b;
    const char  *body;
    size_t       n;
    begin(&a, first, 2);
    begin(&b, second, 1);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_send(h, &r, &body, &n), HEARSAY_OK);
    assert_string_equal(body, "{\"a\":1}");
    assert_int_equal(hearsay_send(h, &r, &body, &n), HEARSAY_UNCERTAIN);
    pthread_join(a.thread, NULL); /* nobody listens there any more */
    assert_int_equal(hearsay_send(h, &r, &body, &n), HEARSAY_OK);
    assert_string_equal(body, "{\"b\":1}");
    hearsay_close(h);
    pthread_join(b.thread, NULL);
    assert_int_equal(b.heard_count, 1);
    assert_non_null(strstr(a.heard[0], "POST /users/a%20b HTTP/1.1\r\n"));
    assert_non_null(strstr(a.heard[0], "\r\nContent-Type: application/json\r\n"));
    assert_non_null(strstr(a.heard[0], "\r\n\r\n{}"));
}

static void
works_for_a_group(void **state)
{
    (void)state;
    /* Broken: a worker would lose its message while it works on it, or settle another. */
    const char *const first[] = {
        "200 {\"group\":\"g\",\"new\":true}",
        "204 ",
        "200 {\"messages\":[{\"id\":\"s-1\",\"topic\":\"t\",\"lamport\":1,\"body\":\"x\","
        "\"attempt\":2}]}",
        "200 {\"settled\":1}",
        "409 {\"code\":\"not_leased\",\"detail\":\"it has expired\"}",
        "200 {\"messages\":[]}",
        "503 {\"code\":\"not_ready\",\"detail\":\"wait\"}"};
    const struct hearsay_pair topic = {"topic", "a/#"};
    struct hearsay_message    m;
    struct paper              a, b;
    int                       attempt = 0;
    begin(&a, first, 7);
    begin(&b, (const char *const[]){NULL}, 1);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_group(h, "g", &topic, 1), HEARSAY_OK);
    assert_int_equal(hearsay_take(h, "g", 0, &m, &attempt), HEARSAY_TIMEOUT);
    assert_true(hearsay_take(h, "g", 7, &m, &attempt) == HEARSAY_OK && attempt == 2);
    assert_int_equal(hearsay_settle(h, "g", "s-1", HEARSAY_EXTEND, 1500), HEARSAY_OK);
    assert_string_equal(m.body, "x");
    assert_int_equal(hearsay_settle(h, "g", "s-1", HEARSAY_DONE, 0), HEARSAY_REFUSED);
    assert_int_equal(hearsay_http_status(h), 409);
    assert_int_equal(hearsay_take(h, "g", 0, &m, NULL), HEARSAY_BROKEN);
    assert_int_equal(hearsay_take(h, "g", 0, &m, NULL), HEARSAY_REFUSED);
    /* The next broker is asked, and only once: it may have done as it was told. */
    assert_int_equal(hearsay_settle(h, "g", "s-2", HEARSAY_LATER, 0), HEARSAY_UNCERTAIN);
    assert_int_equal(hearsay_take(h, "g/done", 0, &m, NULL), HEARSAY_INVALID);
    assert_int_equal(hearsay_take(h, "g", 61, &m, NULL), HEARSAY_INVALID);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_non_null(strstr(a.heard[0], "POST /groups/g?topic=a%2F%23 HTTP/1.1\r\n"));
    assert_non_null(strstr(a.heard[2], "POST /groups/g/take?wait=7&hold=1&worker="));
    assert_non_null(strstr(a.heard[3], "POST /groups/g/extend?id=s-1&lease=1500ms&attempt=2 "));
    assert_non_null(strstr(b.heard[0], "POST /groups/g/later?id=s-2 HTTP/1.1\r\n"));
}

/* Broken if a late "done" could finish the attempt of another worker. */
static void
sends_the_token_of_its_lease(void **state)
{
    (void)state;
    const char *const answers[] = {
        "200 {\"messages\":[{\"id\":\"s-1\",\"topic\":\"t\",\"lamport\":1,\"body\":\"x\","
        "\"attempt\":1,\"lease_token\":\"8000000000100001\"}]}",
        "200 {\"settled\":1}", "200 {\"settled\":1}"};
    struct hearsay_message m;
    struct paper           a;
    begin(&a, answers, 3);
    struct hearsay *h = open_two(&a, &a);
    assert_int_equal(hearsay_take(h, "g", 0, &m, NULL), HEARSAY_OK);
    assert_int_equal(hearsay_settle(h, "g", "s-1", HEARSAY_DONE, 0), HEARSAY_OK);
    assert_int_equal(hearsay_fail(h, "g", "s-1", "a+b", 1), HEARSAY_OK);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    assert_non_null(strstr(a.heard[1], "POST /groups/g/done?id=s-1&lease_token=8000000000100001 "));
    assert_non_null(strstr(a.heard[2], "/fail?id=s-1&reason=a%2Bb&final=1&lease_token=8"));
}

#define CLOSING(status) "HTTP/1.1 " status " x\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define JOB                                                                                        \
    "200 "                                                                                         \
    "{\"messages\":[{\"id\":\"s-1\",\"topic\":\"t\",\"lamport\":1,\"body\":\"x\",\"attempt\":1}]}"

static enum hearsay_status
take_when_review_is_due(struct hearsay *h)
{
    struct hearsay_message m;
    h->fitness.review_at = (struct mono){1};
    return hearsay_take(h, "g", 0, &m, NULL);
}

static void
a_worker_leaves_an_unfit_broker(void **state)
{
    (void)state;
    /* Broken: a worker would stay at a slow disk, go to another unfit broker, or lose a lease by
     * moving.  The second broker runs 0.5.0, which refuses for=jobs. */
    const char *const first[] = {
        JOB, NOTHING("C"), CLOSING("200"), CLOSING("503"), CLOSING("204"), CLOSING("503")};
    const char *const second[] = {CLOSING("400"), CLOSING("503"), CLOSING("200"), NOTHING("C")};
    struct paper      a, b;
    struct hearsay_message m;
    begin(&a, first, 6);
    begin(&b, second, 4);
    struct hearsay *h = open_two(&a, &b);
    assert_int_equal(hearsay_take(h, "g", 0, &m, NULL), HEARSAY_OK);
    assert_int_equal(take_when_review_is_due(h), HEARSAY_TIMEOUT);
    assert_int_equal(hearsay_settle(h, "g", "s-1", HEARSAY_DONE, 0), HEARSAY_OK);
    assert_int_equal(take_when_review_is_due(h), HEARSAY_TIMEOUT);
    assert_int_equal(take_when_review_is_due(h), HEARSAY_TIMEOUT);
    hearsay_close(h);
    pthread_join(a.thread, NULL);
    pthread_join(b.thread, NULL);
    assert_non_null(strstr(a.heard[1], "POST /groups/g/take"));
    assert_non_null(strstr(a.heard[3], "GET /readyz?for=jobs "));
    assert_non_null(strstr(a.heard[4], "POST /groups/g/take"));
    assert_non_null(strstr(b.heard[2], "GET /readyz "));
    assert_non_null(strstr(b.heard[3], "POST /groups/g/take"));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(publishes_with_acks_1_where_acks_0_is_unknown),
        cmocka_unit_test(publishes_at_the_next_broker_when_no_answer_began),
        cmocka_unit_test(says_what_it_has_seen),
        cmocka_unit_test(a_refusal_for_good_is_asked_for_once),
        cmocka_unit_test(sends_once_what_is_to_be_sent_once),
        cmocka_unit_test(settles_each_of_a_pipeline),
        cmocka_unit_test(has_patience_with_the_only_broker),
        cmocka_unit_test(knows_what_never_left),
        cmocka_unit_test(does_not_repeat_what_began_to_be_answered),
        cmocka_unit_test(pipelines_and_sends_the_rest_again),
        cmocka_unit_test(subscribes_and_resumes_elsewhere),
        cmocka_unit_test(leaves_who_is_silent_and_no_other),
        cmocka_unit_test(passes_on_no_control_characters),
        cmocka_unit_test(returns_the_code_of_a_refusal),
        cmocka_unit_test(a_worker_leaves_an_unfit_broker),
        cmocka_unit_test(moves_on_from_a_broker_that_cannot_now),
        cmocka_unit_test(tells_of_gaps_and_nonsense),
        cmocka_unit_test(says_no_to_wrong_calls),
        cmocka_unit_test(logs_in_with_each_request),
        cmocka_unit_test(a_refused_login_is_tried_once),
        cmocka_unit_test(sends_a_body_once),
        cmocka_unit_test(works_for_a_group),
        cmocka_unit_test(sends_the_token_of_its_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
