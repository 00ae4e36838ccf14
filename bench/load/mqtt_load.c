/* mqtt_load - loads any MQTT 3.1.1 broker at 127.0.0.1, and checks that every message arrives.
 *
 * usage: mqtt_load PORT[,PORT...] [NAME=VALUE...]
 *   shape=fanin    each publisher has its own topic, and the subscribers use a wildcard
 *   shape=fanout   all clients use one topic
 *   shape=reqrep   each publisher has one subscriber, which sends every message back
 *   publishers=1 subscribers=1 qos=0 bytes=100 seconds=1
 *   window=1       messages of one publisher that may wait for PUBACK
 *   ahead=1        messages of one publisher that may be on their way to the subscribers
 *   tls=1          connects with TLS, and accepts any certificate
 *   password=TEXT  each client logs in with this password, and with its id as the user name
 *   json=1         the payloads of shape=fanin are JSON with ten numbers, and without a time
 *   hold=1         prints "ready" before the load, and waits for a line of input then and at the
 * end With several ports, the subscribers use the last one, and the publishers share the others.
 *
 * Unlike generator.c, this program lets publishers wait for the subscribers.  So no broker has a
 * reason to drop messages, even with QoS 0, and none can look fast by queueing them.
 *
 * Each payload holds its publisher, its number and its time, and subscribers check every byte.  If
 * a message is missing, repeated, damaged or out of order, the program says so and exits with 1.
 * Otherwise it prints its figures as JSON. */
#include "base/digits.h"
#include "load/histogram.h"
#include "load/load.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>

enum { CONNECT = 1, CONNACK, PUBLISH, PUBACK, SUBSCRIBE = 8, SUBACK };
enum { PORTS_MAX = 16, HANDSHAKES_MAX = 50, EVENTS_MAX = 128, CHUNK_BYTES = 256 << 10 };
enum { WARM_MS = 200, PROBE_MS = 250, SETUP_MS = 60000, DRAIN_MS = 10000 };
enum { JSON_BYTES_MAX = 256 };

#define TOPIC_START "load/site/"
#define JSON_START "{\"count\":"
#define PROBE UINT32_MAX /* the number of the messages that test the routes before the load */

struct buffer {
    uint8_t *data;
    size_t   start, end, cap;
};

/* The start of each payload. */
struct stamp {
    uint32_t publisher, number;
    uint64_t sent_ns;
};

/* The progress of one receiver through the messages of one publisher. */
struct route {
    uint32_t next_number;
    bool     is_probed;
};

struct client {
    int           fd;
    SSL          *tls; /* or NULL */
    uint32_t      index;
    bool          is_publisher, is_dirty, is_blocked;
    struct buffer in, out;
    char          topic[32], filter[32]; /* either may be empty */
    struct route *routes;                /* by publisher */
    uint16_t      packet_id;
    uint32_t      sent, unacked, probed;
    uint64_t      delivered; /* of this client's messages, summed over their receivers */
};

static struct {
    const char *port[PORTS_MAX], *password;
    uint32_t    port_count, publishers, subscribers, qos, bytes, window, ahead, ms, tls, json, hold;
    bool        is_fanout, is_reqrep;
} options = {.publishers = 1, .subscribers = 1, .bytes = 100, .window = 1, .ahead = 1, .ms = 1000};

static struct {
    uint64_t ready, probes, probed, sent, unacked, delivered;
} total;

static struct client   *clients;
static uint32_t        *dirty, dirty_count; /* the clients that may have something to send */
static uint64_t         receivers;          /* of each message */
static uint8_t         *filler;             /* the rest of each payload */
static SSL_CTX         *tls_context;
static int              poller;
static bool             is_sending;
static uint64_t         now_ns;
static struct histogram delivery_times;

[[noreturn]] static void
fail(const char *problem)
{
    fprintf(stderr, "mqtt_load: %s, after %llu of %llu deliveries\n", problem,
            (unsigned long long)total.delivered, (unsigned long long)total.sent * receivers);
    exit(1);
}

static void *
check_memory(void *memory)
{
    if (!memory)
        load_die("out of memory");
    return memory;
}

/* Makes room for more bytes, and returns where they go. */
static uint8_t *
make_room(struct buffer *b, size_t bytes)
{
    if (b->start > 0 && (b->start == b->end || b->end + bytes > b->cap)) {
        memmove(b->data, b->data + b->start, b->end - b->start);
        b->end -= b->start;
        b->start = 0;
    }
    if (b->end + bytes > b->cap) {
        b->cap  = 2 * (b->end + bytes);
        b->data = check_memory(realloc(b->data, b->cap));
    }
    return b->data + b->end;
}

/* Converts the result of SSL_read() or SSL_write() to that of recv() or send(). */
static ssize_t
convert_tls_result(const struct client *c, int result)
{
    if (result > 0)
        return result;
    int error = SSL_get_error(c->tls, result);
    errno     = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : EPROTO;
    return -1;
}

/* ---- payloads ---- */

/* Writes a counter and nine noisy readings with one decimal, and returns the length.  The readings
 * follow from the stamp, so that a subscriber can check them. */
static size_t
write_json(char json[JSON_BYTES_MAX], struct stamp stamp)
{
    static const char *const keys[] = {
        ",\"temperature\":", ",\"humidity\":", ",\"pressure\":", ",\"voltage\":", ",\"current\":",
        ",\"power\":",       ",\"speed\":",    ",\"flow\":",     ",\"level\":"};
    uint64_t noise = ((uint64_t)stamp.publisher << 32 | stamp.number) * 0x9e3779b97f4a7c15u;
    noise          = (noise ^ noise >> 32) * 0xbf58476d1ce4e5b9u >> 16;
    char *p        = stpcpy(json, JSON_START);
    p += digits_u64(p, stamp.number);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++, noise /= 16) {
        uint64_t tenths = 200 * (i + 1) + stamp.publisher % 100 + noise % 16;
        p               = stpcpy(p, keys[i]);
        p += digits_u64(p, tenths / 10);
        *p++ = '.';
        *p++ = (char)('0' + tenths % 10);
    }
    *p++ = '}';
    return (size_t)(p - json);
}

static uint32_t
read_number(const uint8_t *p, size_t at, size_t end)
{
    uint32_t number = 0;
    for (; at < end && p[at] >= '0' && p[at] <= '9'; at++)
        number = 10 * number + (uint32_t)(p[at] - '0');
    return number;
}

/* Reads the stamp of a PUBLISH whose payload begins at `head`.  Returns false if it is damaged. */
static bool
read_stamp(const uint8_t *p, size_t head, size_t length, struct stamp *stamp)
{
    if (options.json) {
        char json[JSON_BYTES_MAX];
        *stamp = (struct stamp){read_number(p, 2 + strlen(TOPIC_START), length),
                                read_number(p, head + strlen(JSON_START), length), now_ns};
        return length == head + write_json(json, *stamp) &&
               memcmp(p + head, json, length - head) == 0;
    }
    if (length != head + options.bytes)
        return false;
    memcpy(stamp, p + head, sizeof *stamp);
    return memcmp(p + head + sizeof *stamp, filler, options.bytes - sizeof *stamp) == 0;
}

/* ---- sending ---- */

static void
mark_dirty(struct client *c)
{
    if (!c->is_dirty)
        dirty[dirty_count++] = (uint32_t)(c - clients);
    c->is_dirty = true;
}

/* Queues a packet, and returns where the `length` bytes after its fixed header go. */
static uint8_t *
add_packet(struct client *c, uint32_t first_byte, size_t length)
{
    uint8_t *p    = make_room(&c->out, length + 5);
    size_t   rest = length;
    *p++          = (uint8_t)first_byte;
    for (; rest > 127; rest /= 128)
        *p++ = (uint8_t)(rest | 128);
    *p++       = (uint8_t)rest;
    c->out.end = (size_t)(p - c->out.data) + length;
    mark_dirty(c);
    return p;
}

static uint8_t *
put_u16(uint8_t *p, size_t n)
{
    p[0] = (uint8_t)(n >> 8);
    p[1] = (uint8_t)n;
    return p + 2;
}

static uint8_t *
put_text(uint8_t *p, const char *text)
{
    size_t n = strlen(text);
    return mempcpy(put_u16(p, n), text, n);
}

static void
send_connect(struct client *c)
{
    enum { VERSION = 4, CLEAN_SESSION = 2, LOGIN = 0xc0, KEEP_ALIVE_S = 900 };
    char id[32];
    snprintf(id, sizeof id, "load%c%u", c->is_publisher ? 'p' : 's', c->index);
    size_t   login_bytes = options.password ? 4 + strlen(id) + strlen(options.password) : 0;
    uint8_t *p = put_text(add_packet(c, CONNECT << 4, 12 + strlen(id) + login_bytes), "MQTT");
    *p++       = VERSION;
    *p++       = options.password ? CLEAN_SESSION | LOGIN : CLEAN_SESSION;
    p          = put_text(put_u16(p, KEEP_ALIVE_S), id);
    if (options.password)
        put_text(put_text(p, id), options.password);
}

static void
send_subscribe(struct client *c)
{
    uint8_t *p = add_packet(c, SUBSCRIBE << 4 | 2, 5 + strlen(c->filter));

    *put_text(put_u16(p, 1), c->filter) = (uint8_t)options.qos;
}

static void
send_publish(struct client *c, struct stamp stamp)
{
    char     json[JSON_BYTES_MAX];
    size_t   bytes  = options.json ? write_json(json, stamp) : options.bytes;
    size_t   length = 2 + strlen(c->topic) + (options.qos > 0 ? 2 : 0) + bytes;
    uint8_t *p      = put_text(add_packet(c, PUBLISH << 4 | options.qos << 1, length), c->topic);
    if (options.qos > 0) {
        c->packet_id = (uint16_t)(c->packet_id % UINT16_MAX + 1);
        p            = put_u16(p, c->packet_id);
        c->unacked++;
        total.unacked++;
    }
    total.probes += stamp.number == PROBE;
    if (options.json)
        memcpy(p, json, bytes);
    else
        memcpy(mempcpy(p, &stamp, sizeof stamp), filler, bytes - sizeof stamp);
}

static bool
may_publish(const struct client *c)
{
    return is_sending && c->is_publisher && c->unacked < options.window &&
           (c->sent + 1) * receivers <= c->delivered + options.ahead * receivers;
}

static void
flush_client(struct client *c)
{
    struct buffer *b = &c->out;
    if (may_publish(c))
        now_ns = load_ns();
    for (; may_publish(c) && b->end - b->start < CHUNK_BYTES; total.sent++)
        send_publish(c, (struct stamp){c->index, c->sent++, now_ns});
    if (b->start < b->end) {
        const uint8_t *from  = b->data + b->start;
        size_t         bytes = b->end - b->start;
        ssize_t        n     = c->tls ? convert_tls_result(c, SSL_write(c->tls, from, (int)bytes))
                                      : send(c->fd, from, bytes, 0);
        if (n < 0 && errno != EAGAIN)
            fail("the broker has closed a connection");
        b->start += n > 0 ? (size_t)n : 0;
    }
    bool is_blocked =
        (may_publish(c) || b->start < b->end) && (!c->tls || SSL_is_init_finished(c->tls));
    struct epoll_event event = {EPOLLIN | (is_blocked ? EPOLLOUT : 0u), {.ptr = c}};
    if (is_blocked != c->is_blocked && epoll_ctl(poller, EPOLL_CTL_MOD, c->fd, &event) != 0)
        load_die("epoll_ctl");
    c->is_blocked = is_blocked;
    c->is_dirty   = false;
}

/* ---- receiving ---- */

static void
count_message(struct client *c, struct stamp stamp)
{
    struct client *from  = &clients[stamp.publisher];
    struct route  *route = &c->routes[stamp.publisher];
    if (stamp.number == PROBE) {
        from->probed += !route->is_probed;
        total.probed += !route->is_probed;
        route->is_probed = true;
        return;
    }
    if (stamp.number != route->next_number)
        fail(stamp.number < route->next_number ? "a message was repeated"
                                               : "a message is missing or out of order");
    route->next_number++;
    from->delivered++;
    total.delivered++;
    histogram_add(&delivery_times, now_ns - stamp.sent_ns);
    mark_dirty(from);
}

static void
on_publish(struct client *c, const uint8_t *p, size_t length)
{
    struct stamp stamp;
    size_t       head = 2 + ((size_t)p[0] << 8 | p[1]) + (options.qos > 0 ? 2 : 0);
    if (!read_stamp(p, head, length, &stamp))
        fail("a message is damaged");
    if (!c->routes || stamp.publisher >= options.publishers ||
        (options.is_reqrep && stamp.publisher != c->index))
        fail("a message has reached the wrong client");
    if (options.qos > 0)
        memcpy(add_packet(c, PUBACK << 4, 2), p + head - 2, 2);
    if (options.is_reqrep && !c->is_publisher)
        send_publish(c, stamp);
    else
        count_message(c, stamp);
}

static void
on_packet(struct client *c, uint32_t first_byte, const uint8_t *p, size_t length)
{
    uint32_t type         = first_byte >> 4;
    bool     is_connected = type == CONNACK && length == 2 && p[1] == 0;
    if (type == PUBLISH && length >= 2 && (first_byte >> 1 & 3) == options.qos) {
        on_publish(c, p, length);
    } else if (type == PUBACK && c->unacked > 0) {
        c->unacked--;
        total.unacked--;
        mark_dirty(c);
    } else if (is_connected && c->routes) {
        send_subscribe(c);
    } else if (is_connected || (type == SUBACK && length == 3 && p[2] == options.qos)) {
        total.ready++;
    } else {
        fail("the broker has sent a refusal or an unexpected packet");
    }
}

/* Handles all complete packets, and returns their size. */
static size_t
handle_packets(struct client *c, const uint8_t *data, size_t n)
{
    for (size_t done = 0;;) {
        size_t at = done + 1, length = 0;
        for (int shift = 0;; shift += 7) {
            if (at >= n)
                return done;
            if (shift > 21)
                fail("the length of a packet is malformed");
            length |= (size_t)(data[at] & 127) << shift;
            if (data[at++] < 128)
                break;
        }
        if (length > n - at)
            return done;
        on_packet(c, data[done], data + at, length);
        done = at + length;
    }
}

/* The clients share one buffer.  A client needs its own only for an incomplete packet.  Returns
 * true if TLS has read further bytes ahead. */
static bool
read_client(struct client *c)
{
    static uint8_t shared[CHUNK_BYTES];
    struct buffer *b        = &c->in;
    bool           has_rest = b->start < b->end;
    uint8_t       *to       = has_rest ? make_room(b, CHUNK_BYTES) : shared;
    ssize_t        n        = c->tls ? convert_tls_result(c, SSL_read(c->tls, to, CHUNK_BYTES))
                                     : recv(c->fd, to, CHUNK_BYTES, 0);
    if (n < 0 && errno == EAGAIN)
        return false;
    if (n <= 0)
        fail("the broker has closed a connection");
    now_ns = load_ns();
    if (has_rest) {
        b->end += (size_t)n;
        b->start += handle_packets(c, b->data + b->start, b->end - b->start);
    } else {
        size_t done = handle_packets(c, shared, (size_t)n), rest = (size_t)n - done;
        if (rest > 0)
            memcpy(make_room(b, rest), shared + done, rest);
        b->end += rest;
    }
    return c->tls && SSL_has_pending(c->tls);
}

/* ---- the phases ---- */

static void
run_turn(void)
{
    struct epoll_event events[EVENTS_MAX];
    for (uint32_t i = 0; i < dirty_count; i++)
        flush_client(&clients[dirty[i]]);
    dirty_count = 0;
    int count   = epoll_wait(poller, events, EVENTS_MAX, PROBE_MS);
    for (int i = 0; i < count; i++) {
        struct client *c = events[i].data.ptr;
        for (bool has_input = events[i].events & ~(uint32_t)EPOLLOUT; has_input;)
            has_input = read_client(c);
        if (events[i].events & EPOLLOUT || (c->tls && c->out.start < c->out.end))
            mark_dirty(c); /* CONNECT may have waited for the handshake */
    }
    now_ns = load_ns();
}

static uint64_t
deadline_in(uint64_t ms)
{
    return load_ns() + ms * 1000000;
}

static void
open_client(uint32_t number)
{
    struct client *c = &clients[number];
    c->is_publisher  = number < options.publishers;
    c->index         = c->is_publisher ? number : number - options.publishers;
    char *forward    = c->is_publisher ? c->topic : c->filter;
    if (options.is_fanout)
        snprintf(forward, sizeof c->topic, TOPIC_START "all");
    else if (c->is_publisher || options.is_reqrep)
        snprintf(forward, sizeof c->topic, TOPIC_START "%u/state", c->index);
    else
        snprintf(forward, sizeof c->topic, TOPIC_START "+/state");
    if (options.is_reqrep)
        snprintf(c->is_publisher ? c->filter : c->topic, sizeof c->topic, TOPIC_START "%u/reply",
                 c->index);
    if (*c->filter)
        c->routes = check_memory(calloc(options.publishers + 1, sizeof *c->routes));

    uint32_t last = options.port_count - 1;
    uint32_t port = c->is_publisher && last > 0 ? c->index % last : last;
    c->fd         = load_connect("127.0.0.1", options.port[port]);
    if (epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){EPOLLIN, {.ptr = c}}) != 0)
        load_die("epoll_ctl");
    if (options.tls) {
        c->tls = check_memory(SSL_new(tls_context));
        SSL_set_fd(c->tls, c->fd);
        SSL_set_mode(c->tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
        SSL_set_read_ahead(c->tls, 1);
        SSL_set_connect_state(c->tls);
    }
    send_connect(c);
}

static void
connect_clients(uint32_t count)
{
    uint64_t deadline = deadline_in(SETUP_MS);
    for (uint32_t opened = 0; total.ready < count; run_turn()) {
        if (now_ns >= deadline) {
            fprintf(stderr, "mqtt_load: %u of %u clients are ready\n", (unsigned)total.ready,
                    count);
            fail("the broker has not answered all clients");
        }
        while (opened < count && opened - total.ready < HANDSHAKES_MAX) {
            open_client(opened++);
            deadline = deadline_in(SETUP_MS);
        }
    }
}

/* In a cluster, SUBACK may arrive before the other brokers know of the subscription. */
static void
probe_routes(void)
{
    uint64_t deadline = deadline_in(SETUP_MS), next_probe = 0;
    for (; total.probed < options.publishers * receivers || total.unacked > 0; run_turn()) {
        if (now_ns >= deadline)
            fail("the first messages have not reached all subscribers");
        if (now_ns < next_probe)
            continue;
        next_probe = deadline_in(PROBE_MS);
        for (struct client *c = clients; c < clients + options.publishers; c++)
            if (c->probed < receivers && c->unacked == 0)
                send_publish(c, (struct stamp){c->index, PROBE, now_ns});
    }
}

static void
run_for(uint32_t ms)
{
    for (uint64_t end = deadline_in(ms); now_ns < end;)
        run_turn();
}

/* The figures cover the time from the end of the warm-up to the last delivery. */
static void
run_load(void)
{
    is_sending = true;
    for (uint32_t i = 0; i < options.publishers; i++)
        mark_dirty(&clients[i]);
    run_for(WARM_MS);
    memset(&delivery_times, 0, sizeof delivery_times);
    uint64_t began_ns = now_ns, cpu_ns = load_cpu_ns();
    run_for(options.ms);
    is_sending        = false;
    uint64_t deadline = deadline_in(DRAIN_MS);
    for (; total.delivered < total.sent * receivers || total.unacked > 0; run_turn())
        if (now_ns >= deadline)
            fail("messages or acknowledgements are missing");
    double took_ns = (double)(now_ns - began_ns);
    printf("{\"published\":%llu,\"delivered\":%llu,\"delivered_s\":%.1f,\"cpu\":%.3f",
           (unsigned long long)total.sent, (unsigned long long)total.delivered,
           (double)delivery_times.count * 1e9 / took_ns,
           (double)(load_cpu_ns() - cpu_ns) / took_ns);
    if (!options.json) {
        printf(",");
        histogram_print("delivery", &delivery_times);
    }
    printf(",\"probes\":%llu}\n", (unsigned long long)total.probes);
}

/* The caller can thus leave connecting and disconnecting out of the broker's processor time. */
static void
hold(const char *announcement)
{
    if (!options.hold)
        return;
    fputs(announcement, stdout);
    fflush(stdout);
    (void)getchar();
}

/* ---- options ---- */

static bool
parse_option(char *word)
{
    static const struct {
        const char *name;
        uint32_t   *value;
        double      least, most, factor;
    } numbers[] = {
        {"publishers", &options.publishers, 1, 20000, 1},
        {"subscribers", &options.subscribers, 1, 20000, 1},
        {"qos", &options.qos, 0, 1, 1},
        {"bytes", &options.bytes, sizeof(struct stamp), 1 << 24, 1},
        {"window", &options.window, 1, 30000, 1},
        {"ahead", &options.ahead, 1, 30000, 1},
        {"tls", &options.tls, 0, 1, 1},
        {"json", &options.json, 0, 1, 1},
        {"hold", &options.hold, 0, 1, 1},
        {"seconds", &options.ms, 0.01, 600, 1000},
    };
    char *end, *name = strsep(&word, "=");
    if (!word)
        return false;
    if (strcmp(name, "password") == 0) {
        options.password = word;
        return strlen(word) <= UINT16_MAX;
    }
    if (strcmp(name, "shape") == 0) {
        options.is_fanout = strcmp(word, "fanout") == 0;
        options.is_reqrep = strcmp(word, "reqrep") == 0;
        return options.is_fanout || options.is_reqrep || strcmp(word, "fanin") == 0;
    }
    double n = strtod(word, &end);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (strcmp(name, numbers[i].name) == 0 && n >= numbers[i].least && n <= numbers[i].most) {
            *numbers[i].value = (uint32_t)(n * numbers[i].factor);
            return end != word && *end == '\0';
        }
    return false;
}

int
main(int argc, char **argv)
{
    struct rlimit files;
    bool          is_valid = argc >= 2;
    for (int i = 2; is_valid && i < argc; i++)
        is_valid = parse_option(argv[i]);
    if (!is_valid || (options.json && (options.is_fanout || options.is_reqrep))) {
        fprintf(stderr, "usage: mqtt_load PORT[,PORT...] [NAME=VALUE...]; see mqtt_load.c\n");
        return 2;
    }
    while (argv[1] && options.port_count < PORTS_MAX)
        options.port[options.port_count++] = strsep(&argv[1], ",");
    if (options.is_reqrep)
        options.subscribers = options.publishers;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});

    uint32_t count = options.publishers + options.subscribers;
    receivers      = options.is_reqrep ? 1 : options.subscribers;
    clients        = check_memory(calloc(count, sizeof *clients));
    dirty          = check_memory(calloc(count, sizeof *dirty));
    filler         = check_memory(malloc(options.bytes));
    poller         = epoll_create1(EPOLL_CLOEXEC);
    for (uint32_t i = 0; i < options.bytes; i++)
        filler[i] = (uint8_t)(' ' + random() % 95); /* text, as most payloads are */
    if (options.tls)
        tls_context = check_memory(SSL_CTX_new(TLS_client_method()));
    signal(SIGPIPE, SIG_IGN);
    connect_clients(count);
    probe_routes();
    hold("ready\n");
    run_load();
    hold("");
    return 0;
}
