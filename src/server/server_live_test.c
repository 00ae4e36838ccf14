/* Runs a whole broker in the test's thread, turn by turn, so that the broker never waits for its
 * clients. */
#include "server/server_private.h"

#include "front/background_work.h"
#include "front/take.h"
#include "io/threads.h"
#include "server/config/config.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ftw.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/core_access.h"
#include "tests/long_test.h"
#include "tests/spend.h"
#include "tests/unit.h"

enum {
    PATH_BYTES     = 96,
    PUBLISHERS     = 64,
    PACKET_BYTES   = 50,
    PACKETS        = 1000, /* written at once */
    MESSAGES       = 600000,
    TURNS_MAX      = 100000,
    LONG_TURNS     = 40,
    LATE_MAX       = LONG_TURNS / 4, /* somebody else may need the processor now and then */
    CONNACK_BYTES  = 4,
    SUBACK_BYTES   = 5,
    RECEIVED_BYTES = 1 << 20,
    ROOM_BYTES     = 4 << 20, /* what a turn delivers, so that TCP never has to wait */
};

/* MQTT 3.1.1 with a clean session, and QoS 0. */
static const char connect_packet[]   = "\x10\x0c\0\4MQTT\4\2\0\0\0\0";
static const char subscribe_packet[] = "\x82\x06\0\1\0\1t\0";
static const char publish_head[]     = "\x30\x30\0\1t";
static_assert(PACKET_BYTES == 2 + 0x30, "the length in publish_head");

static struct {
    char               folder[64], rules[PATH_BYTES], peers[PATH_BYTES], port[8];
    struct config      config;
    struct server     *server;
    struct loop_waker *waker;
    int                publisher[PUBLISHERS], subscriber;
    size_t             sent[PUBLISHERS]; /* of a row of packets */
    char               packets[PACKETS * PACKET_BYTES];
} lab;

static char *
no_env(const char *name)
{
    (void)name;
    return NULL;
}

static struct sockaddr_in
local(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(port)};
}

static uint16_t
free_port(void)
{
    struct sockaddr_in at    = local(0);
    socklen_t          bytes = sizeof at;
    int                fd    = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, bytes), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &bytes), 0);
    close(fd);
    return ntohs(at.sin_port);
}

static void
nothing(void *ctx)
{
    (void)ctx;
}

static void
write_file(char path[PATH_BYTES], const char *name, const char *text)
{
    snprintf(path, PATH_BYTES, "%s/%s", lab.folder, name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static int
begin(void **state)
{
    (void)state;
    struct buf problem;
    memset(&lab, 0, sizeof lab);
    lab.subscriber = -1;
    buf_init(&problem, 0);
    snprintf(lab.folder, sizeof lab.folder, "/tmp/hearsay-live.XXXXXX");
    assert_non_null(mkdtemp(lab.folder));
    write_file(lab.rules, "rules", "[topic \"#\"]\nstore = no\n");
    write_file(lab.peers, "peers", "");
    snprintf(lab.port, sizeof lab.port, "%u", free_port());
    char *argv[] = {"broker",   "--host",   "127.0.0.1", "--port",  lab.port, "--data",
                    lab.folder, "--config", lab.rules,   "--peers", lab.peers};
    assert_int_equal(config_load(&lab.config, sizeof argv / sizeof *argv, argv, no_env, &problem),
                     CONFIG_RUN);
    lab.config.version = "test";
    enum err e         = server_open(&lab.server, &lab.config, NULL, &problem);
    if (e != ERR_OK)
        print_error("%.*s\n", STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
    if (e != ERR_OK)
        return -1;
    lab.waker = loop_waker_new(lab.server->loop, nothing, NULL);
    for (size_t i = 0; i < sizeof lab.packets; i += PACKET_BYTES)
        memcpy(lab.packets + i, publish_head, sizeof publish_head - 1);
    return 0;
}

static int
take_away(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    (void)kind;
    (void)at;
    return remove(path);
}

static int
end(void **state)
{
    (void)state;
    for (int i = 0; i < PUBLISHERS && lab.publisher[i] > 0; i++)
        close(lab.publisher[i]);
    close(lab.subscriber);
    loop_waker_free(lab.waker);
    server_free(lab.server);
    config_free(&lab.config);
    return nftw(lab.folder, take_away, 16, FTW_DEPTH | FTW_PHYS);
}

/* Runs the pending work. The clients do nothing meanwhile, so the broker has nothing to wait
 * for. */
static void
turn(void)
{
    loop_wake(lab.waker);
    loop_step(lab.server->loop);
}

static void
say(int fd, const char *packet, size_t bytes)
{
    assert_int_equal(send(fd, packet, bytes, 0), bytes);
}

/* Runs turns until the given number of bytes has arrived. */
static void
hear(int fd, size_t bytes)
{
    char answer[16];
    while (bytes > 0) {
        turn();
        ssize_t n = recv(fd, answer, bytes, MSG_DONTWAIT);
        assert_int_not_equal(n, 0);
        bytes -= n > 0 ? (size_t)n : 0;
    }
}

static int
client(void)
{
    struct sockaddr_in at  = local((uint16_t)strtol(lab.port, NULL, 10));
    int                fd  = socket(AF_INET, SOCK_STREAM, 0);
    int                now = 1, room = ROOM_BYTES;
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &room, sizeof room), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &now, sizeof now), 0);
    say(fd, connect_packet, sizeof connect_packet - 1);
    hear(fd, CONNACK_BYTES);
    return fd;
}

/* Writes as much as the socket accepts. */
static void
publish(int i)
{
    for (ssize_t n = 0; n >= 0; lab.sent[i] = (lab.sent[i] + (size_t)n) % sizeof lab.packets) {
        n = send(lab.publisher[i], lab.packets + lab.sent[i], sizeof lab.packets - lab.sent[i],
                 MSG_DONTWAIT);
        if (n < 0) {
            assert_int_equal(errno, EAGAIN);
            return;
        }
    }
}

static void
subscribe(void)
{
    lab.subscriber = client();
    say(lab.subscriber, subscribe_packet, sizeof subscribe_packet - 1);
    hear(lab.subscriber, SUBACK_BYTES);
}

LONG_TEST(publishers_wait_for_deliveries);
static void
publishers_wait_for_deliveries(void **state)
{
    /* Broken if clients that publish to live topics without a pause take all of the broker's time,
     * so that subscribers lose messages although they read promptly. */
    (void)state;
    static char        received[RECEIVED_BYTES];
    struct live_counts n       = {0};
    size_t             highest = 0;
    subscribe();
    for (int i = 0; i < PUBLISHERS; i++)
        lab.publisher[i] = client();
    for (int i = 0; i < TURNS_MAX && n.published < MESSAGES; i++) {
        for (int k = 0; k < PUBLISHERS; k++)
            publish(k);
        turn();
        while (recv(lab.subscriber, received, sizeof received, MSG_DONTWAIT) > 0)
            ;
        n       = broker_live(server_broker(lab.server));
        highest = n.waiting_bytes > highest ? n.waiting_bytes : highest;
    }
    assert_true(n.published >= MESSAGES);
    assert_int_equal(n.lost, 0);
    assert_true(highest < LIVE_WAITING_BYTES_MAX / 2);
}

/* Turns that all take long, in each of which a message is published. */
struct long_turns {
    struct loop_waker *waker;
    int                turns, sent, came, late; /* turns that found more than one under way */
};

static void
on_long_turn(void *ctx)
{
    struct long_turns *t = ctx;
    char               came[LONG_TURNS * PACKET_BYTES];
    ssize_t            n = recv(lab.subscriber, came, sizeof came, MSG_DONTWAIT);
    t->came += n > 0 ? (int)n / PACKET_BYTES : 0;
    t->late += t->sent - t->came > 1;
    if (++t->turns == LONG_TURNS)
        loop_stop(lab.server->loop);
    say(lab.publisher[0], lab.packets, PACKET_BYTES);
    t->sent++;
    spend_us(TURN_LONG_US + 1000);
    loop_wake(t->waker);
}

static void
long_turns_deliver(void **state)
{
    /* Broken if, under load, a message is sent later than at the end of the turn after its
     * publish. */
    (void)state;
    struct long_turns t = {0};
    subscribe();
    lab.publisher[0] = client();
    t.waker          = loop_waker_new(lab.server->loop, on_long_turn, &t);
    loop_wake(t.waker);
    loop_run(lab.server->loop);
    loop_waker_free(t.waker);
    assert_int_equal(t.turns, LONG_TURNS);
    /* The loop is busy, but the way through a connection thread would take two turns more. */
    assert_int_equal(threads_counts(lab.server->loop).reads, 0);
    assert_true(t.late <= LATE_MAX);
}

enum { JOBS = 4096 }; /* more than the reader's queue takes */

static struct {
    sem_t                  has_begun, may_end;
    struct background_work blocking, job[JOBS];
    int                    answers;
} reader;

static void
block_reader(struct background_work *w)
{
    (void)w;
    sem_post(&reader.has_begun);
    sem_wait(&reader.may_end);
}

static void
skip_work(struct background_work *w)
{
    (void)w;
}

static void
on_records_read(void *ctx, const struct record_set *records)
{
    (void)ctx;
    reader.answers += records != NULL;
}

/* If this failed, two threads could use the store's reader at once, and corrupt its memory. */
static void
a_full_queue_does_not_move_reads_to_the_loop(void **state)
{
    (void)state;
    assert_int_equal(sem_init(&reader.has_begun, 0, 0), 0);
    assert_int_equal(sem_init(&reader.may_end, 0, 0), 0);
    reader.blocking = (struct background_work){block_reader, skip_work};
    server_start_background_work(lab.server, &reader.blocking);
    while (sem_trywait(&reader.has_begun) != 0)
        turn();
    for (int i = 0; i < JOBS; i++) {
        reader.job[i] = (struct background_work){skip_work, skip_work};
        server_start_background_work(lab.server, &reader.job[i]);
    }
    server_read_records(lab.server, STR("mqtt/"), on_records_read, NULL);
    int early_answers = reader.answers;
    sem_post(&reader.may_end);
    assert_int_equal(early_answers, 0);
    while (reader.answers == 0)
        turn();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(publishers_wait_for_deliveries, begin, end),
        cmocka_unit_test_setup_teardown(long_turns_deliver, begin, end),
        cmocka_unit_test_setup_teardown(a_full_queue_does_not_move_reads_to_the_loop, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
