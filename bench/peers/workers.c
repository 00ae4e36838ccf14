/* workers - one group with several workers, at a broker that keeps what they have to do on disk.
 *
 * usage: workers HOST PORTS hearsay|http|redis|jetstream MESSAGES WORKERS
 * Publishes that many messages of 100 bytes, and then lets the workers take them, up to 100 at a
 * time, and acknowledge each.  What it says, as JSON: how many were finished each second, after the
 * first that were, since a group may still wait for the election of its coordinator.  JetStream
 * does not answer acknowledgements.
 *
 * PORTS are those of up to three servers, with commas between them.  The workers are spread over
 * them, and JetStream keeps a replica on each.  An `http` worker does the round robin of a load
 * balancer itself, so that no proxy competes for the cores. */
#include "load/load.h"

#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    BATCH       = 100,
    BODY        = 100,
    OUT_BYTES   = 32 << 10,
    IN_BYTES    = 64 << 10,
    FILL        = 1000,
    WORKERS_MAX = 64,
    PORTS_MAX   = 3
};

struct worker {
    FILE    *in, *links[PORTS_MAX]; /* `in` and `fd` belong to links[turn] */
    long     left;                  /* lines, or messages, of the answer that is being read */
    size_t   n;                     /* bytes of `out` */
    int      fd;
    unsigned number, turn;
    bool     is_size_next, has_asked;
    char     out[OUT_BYTES], read[PORTS_MAX][IN_BYTES];
};

struct kind {
    const char *name;
    void (*make)(struct worker *); /* the queue */
    long        make_lines;        /* of the answer */
    const char *publish;           /* %s: the body */
    long        publish_lines;
    void (*take)(struct worker *);
    long (*read)(struct worker *, const char *line); /* how many messages it shows to be finished */
};

static const char *host, *ports[PORTS_MAX];
static unsigned    port_count;
static atomic_long finished;
static long        messages, first; /* so many were finished... */
static uint64_t    began;           /* ... at this time */
static sem_t       end;

/* ---- connections ---- */

static void
add(struct worker *w, const char *text, size_t n)
{
    if (w->n + n > sizeof w->out)
        load_die("an answer of more than 100 messages");
    memcpy(w->out + w->n, text, n);
    w->n += n;
}

static void
add_text(struct worker *w, const char *text)
{
    add(w, text, strlen(text));
}

static void
send_all(int fd, const char *p, size_t n)
{
    for (ssize_t sent; n > 0; p += sent, n -= (size_t)sent)
        if ((sent = write(fd, p, n)) <= 0)
            load_die("write");
}

static void
flush(struct worker *w)
{
    send_all(w->fd, w->out, w->n);
    w->n = 0;
}

static const char *
next_line(struct worker *w)
{
    static thread_local char  *line;
    static thread_local size_t room;
    if (getline(&line, &room, w->in) <= 0)
        load_die("the broker has closed the connection");
    return line;
}

static void
expect(struct worker *w, long lines)
{
    while (lines > 0) {
        const char *line = next_line(w);
        if (*line == '-' || strstr(line, "\"error\""))
            load_die(line);
        lines -= strncmp(line, "INFO", 4) != 0 && strncmp(line, "PING", 4) != 0;
    }
}

static void
use_server(struct worker *w, unsigned turn)
{
    w->turn     = turn % port_count;
    FILE **link = &w->links[w->turn];
    if (!*link) {
        int fd = load_connect(host, ports[w->turn]);
        *link  = fcntl(fd, F_SETFL, 0) == 0 ? fdopen(fd, "r") : NULL;
        if (!*link || setvbuf(*link, w->read[w->turn], _IOFBF, IN_BYTES) != 0)
            load_die("fdopen");
    }
    w->in = *link; /* NOLINT(clang-analyzer-unix.Stream): links stay open until the process ends */
    w->fd = fileno(*link);
}

static void
join(struct worker *w, unsigned number)
{
    w->number = number;
    use_server(w, number);
}

/* ---- Hearsay, over a JSON socket ---- */

static void
hearsay_make(struct worker *w)
{
    add_text(w, "{\"type\":\"group\",\"group\":\"jobs\",\"topic\":\"bench\"}\n");
}

static void
hearsay_take(struct worker *w)
{
    add_text(w, "{\"type\":\"take\",\"group\":\"jobs\",\"limit\":100}\n");
}

static long
hearsay_read(struct worker *w, const char *line)
{
    static const char id[] = "\"id\":\"", settled[] = "{\"type\":\"settled\",\"settled\":";
    const char       *at;
    if (strncmp(line, settled, sizeof settled - 1) == 0)
        return strtol(line + sizeof settled - 1, NULL, 10);
    if (!strstr(line, "\"type\":\"taken\""))
        load_die(line);
    const char *begin = "{\"type\":\"done\",\"group\":\"jobs\",\"id\":[\"";
    for (at = line; (at = strstr(at, id)); begin = ",\"") {
        at += sizeof id - 1;
        add_text(w, begin);
        add(w, at, strcspn(at, "\"") + 1);
    }
    if (*begin == ',')
        add_text(w, "]}\n");
    hearsay_take(w);
    flush(w);
    return 0;
}

/* ---- Hearsay, over HTTP: no result goes to the broker that has the lease ---- */

#define HTTP_HEAD " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n"

static void
http_take(struct worker *w)
{
    use_server(w, w->turn + 1);
    add_text(w, "POST /groups/jobs/take?limit=100" HTTP_HEAD);
}

static long
http_read(struct worker *w, const char *line)
{
    static const char id[] = "\"id\":\"", token[] = "\"lease_token\":\"",
                      settled[] = "{\"settled\":";
    const char *at              = strstr(line, token);
    if (strncmp(line, "HTTP/", 5) == 0 && !strstr(line, " 200 "))
        load_die(line);
    if (strncmp(line, settled, sizeof settled - 1) == 0) {
        http_take(w);
        flush(w);
        return strtol(line + sizeof settled - 1, NULL, 10) +
               strtol(strrchr(line, ':') + 1, NULL, 10);
    }
    if (!at)
        return 0;
    use_server(w, w->turn + 1);
    add_text(w, "POST /groups/jobs/done?lease_token=");
    add(w, at + sizeof token - 1, 16);
    for (const char *begin = "&id="; (line = strstr(line, id)); begin = ",") {
        line += sizeof id - 1;
        add_text(w, begin);
        add(w, line, strcspn(line, "\""));
    }
    add_text(w, HTTP_HEAD);
    flush(w);
    return 0;
}

/* ---- Redis: XREADGROUP, XACK ---- */

static void
redis_make(struct worker *w)
{
    add_text(w, "XGROUP CREATE bench jobs 0 MKSTREAM\r\n");
}

static void
redis_take(struct worker *w)
{
    char ask[100];
    snprintf(ask, sizeof ask, "XREADGROUP GROUP jobs w%u COUNT 100 BLOCK 0 STREAMS bench >\r\n",
             w->number);
    add_text(w, ask);
}

/* An entry has eight lines; the id is the third of them. */
static long
redis_read(struct worker *w, const char *line)
{
    enum { LINES = 8, ID = 2 };
    if (w->left > 0) {
        if ((--w->left) % LINES == LINES - 1 - ID) {
            add_text(w, " ");
            add(w, line, strcspn(line, "\r"));
        }
        if (w->left == 0) {
            add_text(w, "\r\n");
            redis_take(w);
            flush(w);
        }
    } else if (w->is_size_next) {
        w->is_size_next = false;
        w->left         = LINES * strtol(line + 1, NULL, 10);
        add_text(w, "XACK bench jobs");
    } else if (*line == ':') {
        return strtol(line + 1, NULL, 10);
    } else if (*line == '-') {
        load_die(line);
    } else {
        w->is_size_next = strcmp(line, "bench\r\n") == 0;
    }
    return 0;
}

/* ---- JetStream: a stream that is a work queue ---- */

static void
jetstream_make(struct worker *w)
{
    char stream[200];
    snprintf(stream, sizeof stream,
             "{\"name\":\"BENCH\",\"subjects\":[\"bench\"],\"storage\":\"file\","
             "\"retention\":\"workqueue\",\"num_replicas\":%u}",
             port_count);
    static const char consumer[] =
        "{\"stream_name\":\"BENCH\",\"config\":{\"durable_name\":\"jobs\",\"ack_policy\":"
        "\"explicit\",\"max_ack_pending\":100000}}";
    char ask[1000];
    snprintf(ask, sizeof ask,
             "CONNECT {\"verbose\":false}\r\nSUB made 1\r\n"
             "PUB $JS.API.STREAM.CREATE.BENCH made %zu\r\n%s\r\n",
             strlen(stream), stream);
    add_text(w, ask);
    flush(w);
    expect(w, 2); /* a server may handle two requests in any order */
    snprintf(ask, sizeof ask, "PUB $JS.API.CONSUMER.DURABLE.CREATE.BENCH.jobs made %zu\r\n%s\r\n",
             sizeof consumer - 1, consumer);
    add_text(w, ask);
}

static void
jetstream_take(struct worker *w)
{
    char ask[200];
    if (!w->has_asked) {
        snprintf(ask, sizeof ask, "CONNECT {\"verbose\":false}\r\nSUB w%u 1\r\n", w->number);
        add_text(w, ask);
    }
    snprintf(ask, sizeof ask,
             "PUB $JS.API.CONSUMER.MSG.NEXT.BENCH.jobs w%u 13\r\n{\"batch\":100}\r\n", w->number);
    add_text(w, ask);
    w->has_asked = true;
    w->left      = BATCH;
}

/* MSG subject sid reply bytes.  The server shares a queue among all that ask, one by one. */
static long
jetstream_read(struct worker *w, const char *line)
{
    const char *reply = strstr(line, "$JS.ACK.");
    if (strncmp(line, "PING", 4) == 0)
        send_all(w->fd, "PONG\r\n", 6);
    if (strncmp(line, "MSG ", 4) != 0 || !reply)
        return 0;
    add_text(w, "PUB ");
    add(w, reply, strcspn(reply, " "));
    add_text(w, " 0\r\n\r\n");
    if (--w->left == 0)
        jetstream_take(w);
    if (w->left == BATCH || atomic_load(&finished) + BATCH * WORKERS_MAX > messages)
        flush(w);
    return 1;
}

/* ---- all of them ---- */

#define JSON_PUBLISH "{\"type\":\"publish\",\"topic\":\"bench\",\"message\":\"%s\",\"ack\":true}\n"

static const struct kind kinds[] = {
    {"hearsay", hearsay_make, 1, JSON_PUBLISH, 1, hearsay_take, hearsay_read},
    {"http", hearsay_make, 1, JSON_PUBLISH, 1, http_take, http_read},
    {"redis", redis_make, 1, "XADD bench * b %s\r\n", 2, redis_take, redis_read},
    {"jetstream", jetstream_make, 2, "PUB bench made 100\r\n%s\r\n", 2, jetstream_take,
     jetstream_read},
};

static void
fill(const struct kind *k)
{
    static struct worker w;
    static char          block[FILL * 300];
    char                 body[BODY + 1];
    size_t               n = 0;
    join(&w, 0);
    k->make(&w);
    flush(&w);
    expect(&w, k->make_lines);
    memset(body, 'x', BODY);
    body[BODY] = '\0';
    for (int i = 0; i < FILL; i++)
        n += (size_t)sprintf(block + n, k->publish,
                             body); // NOLINT(clang-diagnostic-format-nonliteral)
    for (long i = 0; i < messages; i += FILL) {
        send_all(w.fd, block, n);
        expect(&w, FILL * k->publish_lines);
    }
    fclose(w.in);
}

static const struct kind *kind;

static void *
work(void *data)
{
    struct worker *w = data;
    kind->take(w);
    flush(w);
    while (atomic_load(&finished) < messages) {
        long n = kind->read(w, next_line(w)), all = n > 0 ? atomic_fetch_add(&finished, n) + n : 0;
        if (all > 0 && all == n) {
            first = n;
            began = load_ns();
        }
        if (all == messages)
            sem_post(&end);
    }
    return NULL;
}

int
main(int argc, char **argv)
{
    static struct worker workers[WORKERS_MAX];
    pthread_t            thread;
    long                 count = argc == 6 ? strtol(argv[5], NULL, 10) : 0;
    for (size_t i = 0; argc == 6 && i < sizeof kinds / sizeof *kinds; i++)
        if (strcmp(kinds[i].name, argv[3]) == 0)
            kind = &kinds[i];
    messages = kind ? strtol(argv[4], NULL, 10) : 0;
    if (count < 1 || count > WORKERS_MAX || messages < FILL || messages % FILL != 0) {
        fprintf(stderr, "usage: workers HOST PORTS hearsay|http|redis|jetstream MESSAGES WORKERS\n"
                        "1 to 64 workers, and thousands of messages\n");
        return 2;
    }
    host = argv[1];
    for (char *rest = argv[2]; rest && port_count < PORTS_MAX;)
        ports[port_count++] = strsep(&rest, ",");
    sem_init(&end, 0, 0);
    fill(kind);
    for (long i = 0; i < count; i++)
        join(&workers[i], (unsigned)i);
    for (long i = 0; i < count; i++)
        if (pthread_create(&thread, NULL, work, &workers[i]) != 0)
            load_die("thread");
    while (sem_wait(&end) != 0)
        continue;
    printf("{\"finished_s\":%.0f}\n",
           (double)(messages - first) * 1e9 / (double)(load_ns() - began));
    fflush(stdout);
    _exit(0);
}
