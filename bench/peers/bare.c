/* bare - a server that does the least possible for a load: the baseline for Hearsay's figures.
 *
 * usage: bare PORT [FILE]
 * One thread; each turn reads all that came, and then answers it with prepared bytes.  With FILE,
 * the turn first appends what was published, and syncs.  It knows just what the generator sends,
 * and takes each read for whole requests: POSTs and long polls, one at a time, and the lines of
 * JSON sockets.  Ends when its input does. */
#include "load/load.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FILES_MAX = 1 << 16, EVENTS_MAX = 256, READ_BYTES = 1 << 20, PUBLISHED_BYTES = 4 << 20 };

#define ID "0000000000000001-1"
#define HEAD(status) "HTTP/1.1 " status "\r\nHearsay-Cursor: c\r\n"
static const char receipt[] = HEAD("201 Created") "Content-Length: 28\r\n\r\n{\"id\":\"" ID "\"}\n";
static const char ack[]     = "{\"type\":\"ack\",\"id\":\"" ID "\"}\n";

struct sockets {
    int    fd[FILES_MAX];
    size_t count;
};
static struct sockets posts, acks, polls, subscribers; /* a socket is in `acks` for each line */

static char   published[PUBLISHED_BYTES];
static size_t published_bytes;

static void
add_socket(struct sockets *to, int fd)
{
    if (to->count == FILES_MAX)
        load_die("too many requests");
    to->fd[to->count++] = fd;
}

/* A client that has left is closed when it is read. */
static void
send_to_all(const struct sockets *to, const char *bytes, size_t n)
{
    for (size_t i = 0; i < to->count; i++)
        send(to->fd[i], bytes, n, MSG_NOSIGNAL);
}

static void
send_text(int fd, const char *text)
{
    send(fd, text, strlen(text), MSG_NOSIGNAL);
}

static void
read_requests(int fd)
{
    static const char subscribe[] = "{\"type\":\"subscribe\"";
    char             *in          = published + published_bytes;
    ssize_t           n           = recv(fd, in, READ_BYTES - 1, 0);
    if (n <= 0) {
        close(fd);
        return;
    }
    in[n] = '\0';
    if (in[0] == 'G' && strstr(in, "wait=0")) {
        send_text(fd, HEAD("204 No Content") "\r\n");
    } else if (in[0] == 'G') {
        add_socket(&polls, fd);
    } else if (strncmp(in, subscribe, sizeof subscribe - 1) == 0) {
        add_socket(&subscribers, fd);
        send_text(fd, "{\"type\":\"subscribed\"}\n");
    } else if (in[0] == 'P') {
        add_socket(&posts, fd);
        published_bytes += (size_t)n;
    } else {
        for (const char *end = in; (end = strchr(end, '\n')); end++)
            add_socket(&acks, fd);
        published_bytes += (size_t)n;
    }
}

static void
answer_polls(void)
{
    char page[4096];
    int  n = snprintf(page, sizeof page, HEAD("200 OK") "Content-Length: %zu\r\n\r\n%.*s",
                      published_bytes, (int)published_bytes, published);
    if (n < 0 || (size_t)n >= sizeof page)
        load_die("too much for one page");
    send_to_all(&polls, page, (size_t)n);
    polls.count = 0;
}

static void
end_turn(int file)
{
    if (file >= 0 && (write(file, published, published_bytes) != (ssize_t)published_bytes ||
                      fdatasync(file) < 0))
        load_die("append");
    send_to_all(&subscribers, published, published_bytes);
    send_to_all(&posts, receipt, sizeof receipt - 1);
    send_to_all(&acks, ack, sizeof ack - 1);
    if (polls.count > 0)
        answer_polls();
    published_bytes = posts.count = acks.count = 0;
}

static void
watch_input(int poller, int fd)
{
    struct epoll_event e = {.events = EPOLLIN, .data = {.fd = fd}};
    if (fd < 0 || epoll_ctl(poller, EPOLL_CTL_ADD, fd, &e) < 0)
        load_die("a socket");
}

/* Accepted sockets inherit TCP_NODELAY. */
static int
listen_on(long port)
{
    struct sockaddr_in a   = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    int                one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) < 0 ||
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) < 0 ||
        bind(fd, (struct sockaddr *)&a, sizeof a) < 0 || listen(fd, SOMAXCONN) < 0)
        load_die("listen");
    return fd;
}

int
main(int argc, char **argv)
{
    struct rlimit files;
    if (argc != 2 && argc != 3) {
        fprintf(stderr, "usage: bare PORT [FILE]\n");
        return 2;
    }
    int file = argc == 3 ? open(argv[2], O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    if ((argc == 3 && file < 0) || getrlimit(RLIMIT_NOFILE, &files) < 0)
        load_die("files");
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
    int poller = epoll_create1(EPOLL_CLOEXEC), listener = listen_on(load_number(argv[1], 1));
    watch_input(poller, STDIN_FILENO);
    watch_input(poller, listener);
    for (;;) {
        struct epoll_event ready[EVENTS_MAX];
        int                count = epoll_wait(poller, ready, EVENTS_MAX, -1);
        for (int i = 0; i < count && published_bytes + READ_BYTES <= PUBLISHED_BYTES; i++) {
            if (ready[i].data.fd == STDIN_FILENO)
                return 0;
            if (ready[i].data.fd == listener)
                watch_input(poller, accept4(listener, NULL, NULL, SOCK_CLOEXEC));
            else
                read_requests(ready[i].data.fd);
        }
        if (published_bytes > 0)
            end_turn(file);
    }
}
