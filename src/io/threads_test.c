/* Socks that share memory, and connection threads that read and send for them. */
#include "io/threads.h"

#include "base/blob.h"
#include "base/prng.h"
#include "io/clock.h"
#include "io/sock.h"
#include "tests/unit.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CLIENTS = 6, PATIENCE_MS = 30000 };

struct client {
    int          fd;
    struct sock *sock;              /* the other side; NULL: not accepted yet, or closed */
    struct buf   came, wanted, got; /* at the sock; to the client, and there */
    bool         has_ended, is_paused;
};

static struct {
    struct loop     *loop;
    struct listener *listener;
    struct client    client[CLIENTS];
    uint32_t         accepted, parsed;
    pthread_t        thread; /* the loop's */
    _Atomic uint32_t encoded, encoded_by_loop;
} lab;

static void
note_whole(struct str bytes, struct parsed *p)
{
    bool is_beside = !pthread_equal(pthread_self(), lab.thread);
    parsed_add(p, bytes, &is_beside, sizeof is_beside);
}

static struct parser
choose_parser(void *ctx)
{
    (void)ctx;
    return (struct parser){.parse = note_whole};
}

static void
on_bytes(void *ctx, struct str bytes)
{
    struct client *c         = ctx;
    bool           is_beside = false;
    assert_false(c->is_paused || c->has_ended);
    assert_int_equal(buf_add(&c->came, bytes), ERR_OK);
    if (parsed_take(sock_parsed(c->sock), note_whole, bytes, &is_beside) == bytes.n)
        lab.parsed += is_beside;
}

static void
on_ended(void *ctx)
{
    ((struct client *)ctx)->has_ended = true;
}

static void
on_closed(void *ctx, enum err why)
{
    (void)why;
    ((struct client *)ctx)->sock = NULL;
}

static void
on_accepted(void *ctx, struct sock *s)
{
    static const struct sock_events events = {
        .bytes = on_bytes, .parser = choose_parser, .ended = on_ended, .closed = on_closed};
    (void)ctx;
    lab.client[lab.accepted].sock = s;
    sock_set_ctx(s, &events, &lab.client[lab.accepted++]);
}

static void
turn(void)
{
    loop_again(lab.loop);
    loop_step(lab.loop);
}

static void
receive(struct client *c)
{
    uint8_t bytes[32 << 10];
    ssize_t n = recv(c->fd, bytes, sizeof bytes, MSG_DONTWAIT);
    assert_int_equal(buf_add(&c->got, (struct str){bytes, n > 0 ? (size_t)n : 0}), ERR_OK);
}

#define UNTIL(condition, step)                                                                     \
    for (struct mono end = mono_after(mono_now(), PATIENCE_MS); !(condition); turn()) {            \
        assert_false(mono_reached(mono_now(), end));                                               \
        step;                                                                                      \
    }

static void
open_lab(uint32_t threads, bool is_eager)
{
    struct endpoint at = {.family = 4, .ip = {127, 0, 0, 1}};
    struct buf      problem;
    memset(&lab, 0, sizeof lab);
    buf_init(&problem, 0);
    lab.thread = pthread_self();
    lab.loop   = loop_new();
    threads_open(lab.loop, threads, is_eager);
    struct listener_config config = {lab.loop, at, .socks_max = CLIENTS, .accepted = on_accepted};
    assert_int_equal(listener_open(&lab.listener, &config, &problem), ERR_OK);
    listener_at(lab.listener, &at);
    struct sockaddr_in to = {AF_INET, htons(at.port), {htonl(INADDR_LOOPBACK)}, {0}};
    for (uint32_t i = 0; i < CLIENTS; i++) {
        struct client *c = &lab.client[i];
        buf_init(&c->came, 0);
        buf_init(&c->wanted, 0);
        buf_init(&c->got, 0);
        c->fd = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(c->fd, (struct sockaddr *)&to, sizeof to), 0);
        UNTIL(c->sock, )
    }
}

/* Tasks may still be away. */
static void
close_lab(void)
{
    listener_close(lab.listener);
    for (struct client *c = lab.client; c < lab.client + CLIENTS; c++)
        if (c->sock)
            sock_close(c->sock);
    loop_free(lab.loop);
    for (struct client *c = lab.client; c < lab.client + CLIENTS; c++) {
        assert_null(c->sock);
        close(c->fd);
        buf_fini(&c->came);
        buf_fini(&c->wanted);
        buf_fini(&c->got);
    }
    assert_int_equal(parcel_bytes_used(), 0);
    assert_int_equal(blob_bytes_used(), 0);
}

static void
encode_as_noted(struct str notes, struct buf *out)
{
    lab.encoded++;
    lab.encoded_by_loop += pthread_equal(pthread_self(), lab.thread) != 0;
    CHECK(buf_add(out, notes) == ERR_OK);
}

static struct parcel *
draft_of(struct str bytes, size_t estimate)
{
    struct parcel *p = parcel_draft(encode_as_noted);
    memcpy(parcel_add_entry(p, bytes.n, estimate, NULL), bytes.p, bytes.n);
    return p;
}

/* The same random bytes for all clients, in one of five ways. */
static void
write_to_all(struct prng *r)
{
    size_t   n    = 1 + (size_t)prng_below(r, prng_below(r, 2) ? 2000 : 90000);
    uint64_t way  = prng_below(r, 5);
    uint8_t *blob = blob_new(n + (prng_below(r, 2) ? 0 : 200000));
    for (size_t i = 0; i < n; i++)
        blob[i] = (uint8_t)prng_below(r, 256);
    struct str     bytes = {blob, n};
    struct parcel *p =
        way == 0 ? parcel_of(bytes) : draft_of(bytes, 1 + (size_t)prng_below(r, 2 * n));
    for (struct client *c = lab.client; c < lab.client + CLIENTS; c++) {
        struct parcel *own = way == 4 ? sock_draft(c->sock, encode_as_noted) : NULL;
        if (own)
            memcpy(parcel_add_entry(own, n, 1 + n / 2, NULL), blob, n);
        else if (way < 2)
            sock_write_parcel(c->sock, p);
        else if (way == 2 && sock_takes_slice(c->sock, bytes, blob))
            sock_write_slice(c->sock, bytes, blob);
        else
            assert_int_equal(buf_add(sock_out(c->sock), bytes), ERR_OK);
        assert_int_equal(buf_add(&c->wanted, bytes), ERR_OK);
    }
    parcel_drop(p);
    blob_drop(blob);
}

/* Broken if own and shared bytes lose their order while sockets are full or tasks are in
 * progress. */
static void
all_bytes_leave_in_order(void **state)
{
    (void)state;
    for (uint32_t threads = 0; threads <= 3; threads += 3) {
        struct prng r = {threads + 1};
        open_lab(threads, true);
        for (int round = 0; round < 200; round++) {
            write_to_all(&r);
            receive(&lab.client[prng_below(&r, CLIENTS - 1)]); /* the last one reads nothing */
            if (prng_below(&r, 2))
                turn();
        }
        for (struct client *c = lab.client; c < lab.client + CLIENTS; c++) {
            UNTIL(c->got.n >= c->wanted.n && sock_pending_bytes(c->sock) == 0, receive(c))
            assert_true(str_eq(buf_str(&c->got), buf_str(&c->wanted)));
        }
        assert_int_equal(threads_counts(lab.loop).sends > 0, threads > 0);
        assert_int_equal(sock_unsent_bytes(lab.loop), 0);
        close_lab();
    }
}

/* Broken if a message is encoded or held once for each subscriber, or encoded by the loop. */
static void
a_draft_is_encoded_once_by_a_thread(void **state)
{
    (void)state;
    static const uint8_t large[8 << 20]; /* more than a socket takes */
    open_lab(2, true);
    struct parcel *p = draft_of((struct str){large, sizeof large}, sizeof large);
    for (struct client *c = lab.client; c < lab.client + CLIENTS; c++)
        sock_write_parcel(c->sock, p);
    parcel_drop(p);
    for (struct client *c = lab.client; c < lab.client + CLIENTS; c++)
        UNTIL(sock_pending_bytes(c->sock) < sizeof large, )
    assert_int_equal(lab.encoded, 1);
    assert_int_equal(lab.encoded_by_loop, 0);
    assert_int_equal(sock_unsent_bytes(lab.loop), sizeof large);
    close_lab();
}

/* Broken if a client that reads nothing keeps the batches of its messages in memory. */
static void
a_full_socket_keeps_no_batches(void **state)
{
    (void)state;
    static const uint8_t large[8 << 20]; /* more than a socket takes */
    open_lab(2, true);
    struct sock *s = lab.client[0].sock;
    assert_int_equal(buf_add(sock_out(s), (struct str){large, sizeof large}), ERR_OK);
    for (int round = 0; round < 2; round++) { /* before it is found full, and afterwards */
        uint8_t         *batch = blob_new(1 << 20);
        const struct str body  = {batch, 1000};
        struct parcel   *p     = parcel_draft(encode_as_noted);
        memcpy(parcel_add_entry(p, body.n, body.n, batch), body.p, body.n);
        sock_write_parcel(s, p);
        parcel_drop(p);
        assert_int_equal(sock_takes_slice(s, body, batch), round == 0);
        if (round == 0)
            sock_write_slice(s, body, batch);
        blob_drop(batch);
        UNTIL(blob_bytes_used() == 0, )
    }
    close_lab();
}

static void
set_paused(struct client *c, bool is_paused)
{
    c->is_paused = is_paused;
    (is_paused ? sock_pause : sock_resume)(c->sock);
}

/* Broken if bytes that a thread has read are delivered while the sock is paused, out of order, or
 * never. */
static void
reads_keep_their_order_across_pauses(void **state)
{
    (void)state;
    struct prng r = {5};
    open_lab(2, true);
    for (uint32_t round = 0; round < 3000; round++) {
        struct client *c = &lab.client[prng_below(&r, CLIENTS)];
        assert_int_equal(send(c->fd, &round, sizeof round, 0), sizeof round);
        assert_int_equal(buf_add(&c->wanted, (struct str){(uint8_t *)&round, sizeof round}),
                         ERR_OK);
        turn();
        set_paused(c, prng_below(&r, 2));
        assert_int_equal(buf_add(sock_out(c->sock), STR("x")), ERR_OK);
    }
    for (struct client *c = lab.client; c < lab.client + CLIENTS; c++) {
        shutdown(c->fd, SHUT_WR);
        set_paused(c, false);
        UNTIL(c->has_ended, )
        assert_true(str_eq(buf_str(&c->came), buf_str(&c->wanted)));
    }
    assert_true(lab.parsed > 0);
    close_lab();
}

/* Broken if a sock that is finished during a task loses its last bytes. */
static void
what_is_away_leaves_before_the_end(void **state)
{
    (void)state;
    struct prng r = {9};
    open_lab(2, true);
    for (int round = 0; round < 20; round++) {
        write_to_all(&r);
        turn();
    }
    sock_close(lab.client[0].sock);
    for (struct client *c = lab.client + 1; c < lab.client + CLIENTS; c++) {
        sock_finish(c->sock, PATIENCE_MS);
        UNTIL(c->got.n >= c->wanted.n, receive(c))
        assert_true(str_eq(buf_str(&c->got), buf_str(&c->wanted)));
    }
    close_lab();
}

/* Broken if a loop with little to do hands work over, which only adds to the latency. */
static void
a_calm_loop_works_alone(void **state)
{
    (void)state;
    open_lab(2, false);
    struct client *c = &lab.client[0];
    for (size_t i = 1; i <= 50; i++) {
        usleep(2000); /* idle time is the input here: no event is awaited */
        assert_int_equal(send(c->fd, "x", 1, 0), 1);
        while (c->came.n < i)
            loop_step(lab.loop);
    }
    assert_int_equal(threads_counts(lab.loop).reads, 0);
    close_lab();
}

/* Broken if thousands of clients that one message wakes wait until the load has been measured. */
static void
a_burst_gets_the_threads_at_once(void **state)
{
    (void)state;
    open_lab(2, false);
    threads_expect_burst(lab.loop);
    turn();
    assert_true(threads_are_in_use(lab.loop));
    UNTIL(!threads_are_in_use(lab.loop), usleep(2000)) /* the loop has to be idle for that */
    close_lab();
}

/* Broken if a process that may start no more threads ends at its first peak of load. */
static void
without_threads_the_loop_does_the_work(void **state)
{
    (void)state;
    pthread_attr_t usual, impossible;
    assert_int_equal(pthread_getattr_default_np(&usual), 0);
    pthread_attr_init(&impossible);
    assert_int_equal(pthread_attr_setstacksize(&impossible, SIZE_MAX / 4), 0);
    assert_int_equal(pthread_setattr_default_np(&impossible), 0);
    open_lab(2, true);
    struct client *c = &lab.client[0];
    assert_int_equal(send(c->fd, "x", 1, 0), 1);
    assert_int_equal(buf_add(sock_out(c->sock), STR("y")), ERR_OK);
    UNTIL(c->came.n == 1 && c->got.n == 1, receive(c))
    assert_int_equal(pthread_setattr_default_np(&usual), 0);
    pthread_attr_destroy(&usual);
    pthread_attr_destroy(&impossible);
    close_lab();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_bytes_leave_in_order),
        cmocka_unit_test(a_draft_is_encoded_once_by_a_thread),
        cmocka_unit_test(a_full_socket_keeps_no_batches),
        cmocka_unit_test(reads_keep_their_order_across_pauses),
        cmocka_unit_test(what_is_away_leaves_before_the_end),
        cmocka_unit_test(a_calm_loop_works_alone),
        cmocka_unit_test(a_burst_gets_the_threads_at_once),
        cmocka_unit_test(without_threads_the_loop_does_the_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
