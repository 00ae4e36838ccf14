/* The worker asks the relay with a packet of one byte.  The answer is one byte, which is 1 if
 * standard output was lost, followed by the tail. */
#include "cli/pubsub/error_tail.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TAIL_BYTES = 400, PIPE_BYTES = 64 << 10 };

static const struct error_tail no_relay = {{STDOUT_FILENO, STDERR_FILENO}, -1};

/* ---- the relay ---- */

/* One read empties the pipe.  `tail` keeps one byte more than TAIL_BYTES if it is cut.  Returns
 * false once the pipe has no writer. */
static bool
copy_pipe(int read_end, struct buf *tail)
{
    static uint8_t bytes[PIPE_BYTES];
    ssize_t        n = read(read_end, bytes, sizeof bytes);
    if (n <= 0)
        return n < 0;
    fwrite(bytes, 1, (size_t)n, stderr);
    buf_append(tail, (struct str){bytes, (size_t)n});
    if (tail->n > TAIL_BYTES + 1)
        buf_consume(tail, tail->n - (TAIL_BYTES + 1));
    return true;
}

/* Drops the first line, which is incomplete, or only a broken character if it is the only line. */
static struct str
drop_cut_part(struct str text)
{
    size_t from = str_index(text, '\n') + 1;
    if (from >= text.n)
        for (from = 1; from < text.n && (text.p[from] & 0xc0) == 0x80;)
            from++;
    return str_cut(text, from, text.n);
}

static void
send_tail(int worker, struct buf *tail, bool has_lost_output)
{
    struct buf answer = {0};
    struct str text   = buf_str(tail);
    while (text.n > 0 && byte_is_space(text.p[text.n - 1]))
        text.n--;
    buf_append(&answer, has_lost_output ? STR("\1") : STR("\0"));
    if (text.n > 0)
        buf_append(&answer, tail->n > TAIL_BYTES ? drop_cut_part(text) : text);
    send(worker, buf_str(&answer).p, answer.n, MSG_NOSIGNAL);
    buf_fini(&answer);
    buf_reset(tail);
}

[[noreturn]] static void
run_relay(int read_end, int worker, bool carries_output)
{
    struct buf tail = {0};
    sigset_t   all;
    /* A command may still write after a signal to the worker's process group or service. */
    setsid();
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    fcntl(read_end, F_SETFL, O_NONBLOCK);
    close(STDOUT_FILENO); /* its reader must not wait for this process */
    for (uint8_t question;;) {
        struct pollfd ready[] = {{worker, POLLIN, 0}, {read_end, POLLIN, 0}};
        poll(ready, 2, -1);
        if (!copy_pipe(read_end, &tail))
            _exit(0);
        if (ready[0].revents == 0)
            continue;
        if (recv(worker, &question, 1, 0) == 1)
            send_tail(worker, &tail, carries_output && ferror(stderr));
        else
            worker = -1;
    }
}

/* ---- the worker's side ---- */

/* A device is not a log: a command should still see its terminal, and /dev/null has no order. */
static bool
has_one_log(void)
{
    struct stat output, errors;
    return fstat(STDOUT_FILENO, &output) == 0 && fstat(STDERR_FILENO, &errors) == 0 &&
           output.st_dev == errors.st_dev && output.st_ino == errors.st_ino &&
           !S_ISCHR(output.st_mode);
}

static void
leave_relay(struct error_tail *t)
{
    close(t->streams.errors);
    close(t->relay);
    *t = no_relay;
}

struct error_tail
error_tail_open(void)
{
    int  ends[2], sockets[2];
    bool carries_output = has_one_log();
    /* The pipe would get the number of a standard stream that is closed. */
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            return no_relay;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return no_relay;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0) {
        close(ends[0]);
        close(ends[1]);
        return no_relay;
    }
    struct error_tail t   = {{carries_output ? ends[1] : STDOUT_FILENO, ends[1]}, sockets[1]};
    pid_t             pid = fork();
    if (pid <= 0)
        leave_relay(&t);
    if (pid == 0)
        run_relay(ends[0], sockets[0], carries_output);
    close(ends[0]);
    close(sockets[0]);
    return t;
}

struct error_tail
error_tail_none(void)
{
    return no_relay;
}

bool
error_tail_take(struct error_tail *t, struct buf *out)
{
    uint8_t answer[1 + TAIL_BYTES];
    if (t->relay < 0)
        return true;
    send(t->relay, "?", 1, MSG_NOSIGNAL);
    ssize_t n = recv(t->relay, answer, sizeof answer, 0);
    if (n <= 0 || answer[0] != 0) {
        leave_relay(t);
        return false;
    }
    buf_append(out, (struct str){answer + 1, (size_t)n - 1});
    return true;
}
