/* jetstream_load - the same load on a broker and on the NATS server below it; bench/jetstream/run.
 *
 * usage: jetstream_load rate nats|nats-plain|hearsay PORT CLUSTER STREAMS WINDOW MS
 *        jetstream_load delay NATS_PORT BROKER_PORT CLUSTER STREAMS COUNT
 *
 * rate: one connection publishes 100 bytes to 64 topics, with WINDOW of them unacknowledged; it
 * prints the acknowledgements per second.  `nats` writes the protocol by hand, into the broker's
 * streams.  As client libraries do, it gives each message a Nats-Msg-Id and a subject of its own
 * for the answer; `nats-plain` leaves out both, and so cannot tell which message was stored.
 *
 * delay: one message at a time, by turns on each of the ways in `way`; it prints the median of
 * each, in microseconds from the publish to its arrival.  The consumer must exist, and push the
 * topic "delay/consumer" to the subject "pushed". */
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/subject.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { TOPICS = 64, BODY_BYTES = 100, READ_BYTES = 1 << 16, WARM_MS = 500, PATIENCE_MS = 20000 };
enum protocol { HEARSAY, NATS, NATS_PLAIN };

struct line {
    int           fd;
    enum protocol protocol;
    struct buf    in, out;
};

static const char *cluster;
static uint32_t    streams;
static char        body[BODY_BYTES + 1];

static void
die(const char *why, struct str seen)
{
    fprintf(stderr, "jetstream_load: %s %.*s\n", why, STR_ARG(seen));
    exit(1);
}

static uint32_t
number_of(const char *text)
{
    uint64_t n;
    if (!str_to_u64(str_of(text), &n) || n == 0 || n > UINT32_MAX)
        die("this is no number:", str_of(text));
    return (uint32_t)n;
}

static void
flush(struct line *l)
{
    while (l->out.n > 0) {
        ssize_t n = write(l->fd, buf_str(&l->out).p, l->out.n);
        if (n <= 0)
            die("the connection broke", STR(""));
        buf_consume(&l->out, (size_t)n);
    }
}

/* Waits for bytes; how many whole lines of them hold this text. */
static uint32_t
count_lines(struct line *l, struct str text)
{
    uint8_t *room;
    uint32_t count = 0;
    CHECK(buf_room(&l->in, READ_BYTES, &room) == ERR_OK);
    ssize_t n = read(l->fd, room, READ_BYTES);
    if (n <= 0)
        die("no answer", STR(""));
    buf_grew(&l->in, (size_t)n);
    for (size_t end; (end = str_index(buf_str(&l->in), '\n')) < l->in.n;
         buf_consume(&l->in, end + 1)) {
        struct str line = str_cut(buf_str(&l->in), 0, end);
        if (str_starts(line, STR("PING")))
            buf_sayf(&l->out, "PONG\r\n");
        if (str_starts(line, STR("-ERR")) || str_starts(line, STR("{\"error\"")) ||
            str_starts(line, STR("{\"type\":\"error\"")))
            die("refused:", line);
        count += memmem(line.p, line.n, text.p, text.n) != NULL;
    }
    return count;
}

static void
await(struct line *l, struct str text)
{
    do
        flush(l);
    while (count_lines(l, text) == 0);
}

static struct line
dial(const char *port, enum protocol protocol)
{
    struct line              l  = {.fd = socket(AF_INET, SOCK_STREAM, 0), .protocol = protocol};
    const struct sockaddr_in to = {
        AF_INET, htons((uint16_t)number_of(port)), {htonl(INADDR_LOOPBACK)}, {0}};
    const struct timeval patience = {PATIENCE_MS / 1000, 0};
    const int            on       = 1;
    buf_init(&l.in, 0);
    buf_init(&l.out, 0);
    if (l.fd < 0 || connect(l.fd, (const struct sockaddr *)&to, sizeof to) != 0)
        die("nobody listens at port", str_of(port));
    setsockopt(l.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(l.fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    if (protocol == HEARSAY)
        return l;
    buf_sayf(&l.out,
             "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB acks.%d.%d.* 1\r\nPING\r\n",
             getpid(), l.fd);
    await(&l, STR("PONG"));
    return l;
}

/* `part`: log or live. */
static void
put_subject(struct buf *to, const char *part, const char *topic)
{
    buf_sayf(to, "hearsay.%s.%s.%u.m.", cluster, part, subject_stream(str_of(topic), streams));
    subject_put(to, str_of(topic));
}

static void
put_publish(struct line *l, const char *topic)
{
    enum { HEAD_BYTES = sizeof "NATS/1.0\r\nNats-Msg-Id: 0123456789abcdef\r\n\r\n" - 1 };
    static uint32_t serial;
    static int      pid;
    serial++;
    pid = pid != 0 ? pid : getpid();
    if (l->protocol == HEARSAY) {
        buf_sayf(&l->out,
                 "{\"type\":\"publish\",\"topic\":\"%s\",\"ack\":true,\"message\":\"%s\"}\n", topic,
                 body);
        return;
    }
    buf_sayf(&l->out, l->protocol == NATS ? "HPUB " : "PUB ");
    put_subject(&l->out, "log", topic);
    if (l->protocol == NATS)
        buf_sayf(&l->out, " acks.%d.%d.%u %d %d\r\nNATS/1.0\r\nNats-Msg-Id: %08x%08x\r\n\r\n%s\r\n",
                 pid, l->fd, serial, HEAD_BYTES, HEAD_BYTES + BODY_BYTES, (unsigned)pid, serial,
                 body);
    else
        buf_sayf(&l->out, " acks.%d.%d.0 %d\r\n%s\r\n", pid, l->fd, BODY_BYTES, body);
}

static struct str
ack_of(const struct line *l)
{
    return l->protocol == HEARSAY ? STR("{\"type\":\"ack\"") : STR("{\"stream\"");
}

static void
measure_rate(struct line *l, uint32_t window, uint64_t ms)
{
    char     topic[TOPICS][16];
    uint64_t sent = 0, acked = 0, counted = 0;
    uint64_t from_us = mono_us_now() + WARM_MS * UINT64_C(1000), until_us = from_us + ms * 1000;
    for (int i = 0; i < TOPICS; i++)
        snprintf(topic[i], sizeof topic[i], "rate/%d", i);
    for (uint64_t now_us = 0; now_us < until_us || acked < sent;) {
        while (now_us < until_us && sent - acked < window)
            put_publish(l, topic[sent++ % TOPICS]);
        flush(l);
        uint32_t n = count_lines(l, ack_of(l));
        now_us     = mono_us_now();
        acked += n;
        counted += now_us >= from_us && now_us < until_us ? n : 0;
    }
    printf("%llu\n", (unsigned long long)(counted * 1000 / ms));
}

static const struct way {
    const char *topic;
    bool        from_broker, to_broker;
} way[] = {
    {"delay/consumer", false, false},
    {"delay/republished", false, false},
    {"delay/half", false, true},
    {"delay/whole", true, true},
};
enum { WAYS = sizeof way / sizeof *way };

static int
compare(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
           (*(const uint64_t *)a < *(const uint64_t *)b);
}

static void
measure_delay(const char *nats, const char *broker, uint32_t count)
{
    struct line publisher[2]  = {dial(nats, NATS), dial(broker, HEARSAY)};
    struct line subscriber[2] = {dial(nats, NATS), dial(broker, HEARSAY)};
    uint64_t   *took          = mem_new((size_t)WAYS * count * sizeof *took);
    buf_sayf(&subscriber[0].out, "SUB pushed 2\r\nSUB ");
    put_subject(&subscriber[0].out, "live", way[1].topic);
    buf_sayf(&subscriber[0].out, " 3\r\nPING\r\n");
    await(&subscriber[0], STR("PONG"));
    for (int w = 2; w < WAYS; w++) {
        buf_sayf(&subscriber[1].out, "{\"type\":\"subscribe\",\"topic\":\"%s\",\"ack\":true}\n",
                 way[w].topic);
        await(&subscriber[1], STR("subscribed"));
    }
    poll(NULL, 0, WARM_MS);
    for (uint32_t i = 0; i < count * WAYS; i++) {
        const struct way *w    = &way[i % WAYS];
        struct line      *from = &publisher[w->from_broker];
        put_publish(from, w->topic);
        uint64_t began_us = mono_us_now();
        flush(from);
        await(&subscriber[w->to_broker], str_of(body));
        took[i % WAYS * count + i / WAYS] = mono_us_now() - began_us;
        await(from, ack_of(from));
        poll(NULL, 0, 1); /* all are idle again */
    }
    for (size_t w = 0; w < WAYS; w++) {
        qsort(took + w * count, count, sizeof *took, compare);
        printf("%llu\n", (unsigned long long)took[w * count + count / 2]);
    }
    mem_free(took);
}

int
main(int argc, char **argv)
{
    bool is_rate = argc == 8 && strcmp(argv[1], "rate") == 0;
    if (!is_rate && (argc != 7 || strcmp(argv[1], "delay") != 0))
        die("bench/jetstream/run starts this program; its head has the usage", STR(""));
    memset(body, 'x', BODY_BYTES);
    cluster = argv[4];
    streams = number_of(argv[5]);
    if (is_rate) {
        struct line l = dial(argv[3], strcmp(argv[2], "hearsay") == 0 ? HEARSAY
                                      : strcmp(argv[2], "nats") == 0  ? NATS
                                                                      : NATS_PLAIN);
        measure_rate(&l, number_of(argv[6]), number_of(argv[7]));
    } else {
        measure_delay(argv[2], argv[3], number_of(argv[6]));
    }
    return 0;
}
