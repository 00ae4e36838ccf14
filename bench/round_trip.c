/* round_trip - measures a request with its response, both with QoS 0, through any MQTT broker.
 *
 * usage: round_trip HOST PORT COUNT
 *
 * One thread plays both clients, with one message in flight.  The program makes COUNT round trips
 * to warm up and COUNT more to measure, and prints their median in microseconds. */
#include "load/load.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { BODY_BYTES = 100, PUBLISH_BYTES = 5 + BODY_BYTES };

static void
send_packet(int fd, const uint8_t *packet, size_t bytes)
{
    if (send(fd, packet, bytes, MSG_NOSIGNAL) != (ssize_t)bytes)
        load_die("cannot send to the broker");
}

static void
expect_packet(int fd, const uint8_t *packet, size_t bytes)
{
    uint8_t got[PUBLISH_BYTES];
    if (recv(fd, got, bytes, MSG_WAITALL) != (ssize_t)bytes || memcmp(got, packet, bytes) != 0)
        load_die("the broker did not send the expected packet");
}

/* The letter `name` is both the client's id and the topic to which it subscribes. */
static int
open_client(const char *host, const char *port, uint8_t name)
{
    const uint8_t hello[]     = {0x10, 13, 0, 4, 'M', 'Q', 'T', 'T', 4, 2, 0, 0, 0, 1, name};
    const uint8_t subscribe[] = {0x82, 6, 0, 1, 0, 1, name, 0};
    const uint8_t connack[] = {0x20, 2, 0, 0}, suback[] = {0x90, 3, 0, 1, 0};
    int           fd = load_connect(host, port);
    if (fcntl(fd, F_SETFL, 0) != 0)
        load_die("cannot make the socket blocking");
    send_packet(fd, hello, sizeof hello);
    expect_packet(fd, connack, sizeof connack);
    send_packet(fd, subscribe, sizeof subscribe);
    expect_packet(fd, suback, sizeof suback);
    return fd;
}

static void
pass_message(int from, int to, uint8_t topic)
{
    const uint8_t publish[PUBLISH_BYTES] = {0x30, PUBLISH_BYTES - 2, 0, 1, topic};
    send_packet(from, publish, sizeof publish);
    expect_packet(to, publish, sizeof publish);
}

static int
compare_times(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

int
main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: round_trip HOST PORT COUNT\n");
        return 2;
    }
    size_t    count   = (size_t)load_number(argv[3], 1);
    uint64_t *took_ns = calloc(count, sizeof *took_ns);
    if (!took_ns)
        load_die("out of memory");
    int requester = open_client(argv[1], argv[2], 'a');
    int responder = open_client(argv[1], argv[2], 'b');
    for (size_t i = 0; i < 2 * count; i++) {
        uint64_t began_ns = load_ns();
        pass_message(requester, responder, 'b');
        pass_message(responder, requester, 'a');
        took_ns[i % count] = load_ns() - began_ns;
    }
    qsort(took_ns, count, sizeof *took_ns, compare_times);
    uint64_t median_ns = took_ns[count / 2];
    printf("%.1f\n", (double)median_ns / 1000);
    free(took_ns);
    return 0;
}
