#include "cli/pubsub/error_tail.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

enum { TAIL_BYTES = 400, PIPE_BYTES = 64 << 10 };

static pthread_mutex_t lock     = PTHREAD_MUTEX_INITIALIZER;
static int             read_end = -1;
static struct buf      tail; /* it has one byte more than TAIL_BYTES if it was cut */

/* The caller holds the lock.  One read empties the pipe. */
static void
copy_pipe(void)
{
    static uint8_t bytes[PIPE_BYTES];
    ssize_t        n = read_end < 0 ? 0 : read(read_end, bytes, sizeof bytes);
    if (n <= 0)
        return;
    fwrite(bytes, 1, (size_t)n, stderr);
    buf_append(&tail, (struct str){bytes, (size_t)n});
    if (tail.n > TAIL_BYTES + 1)
        buf_consume(&tail, tail.n - (TAIL_BYTES + 1));
}

static void *
run_copier(void *unused)
{
    for (;;) {
        poll(&(struct pollfd){.fd = read_end, .events = POLLIN}, 1, -1);
        pthread_mutex_lock(&lock);
        copy_pipe();
        pthread_mutex_unlock(&lock);
    }
    return unused;
}

int
error_tail_open(void)
{
    int       ends[2];
    pthread_t thread;
    sigset_t  all, before;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return STDERR_FILENO;
    read_end = ends[0];
    fcntl(read_end, F_SETFL, O_NONBLOCK);
    sigfillset(&all); /* the worker's own thread decides when a signal takes effect */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int problem = pthread_create(&thread, NULL, run_copier, NULL);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return problem == 0 ? ends[1] : STDERR_FILENO;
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

void
error_tail_take(struct buf *out)
{
    pthread_mutex_lock(&lock);
    copy_pipe();
    struct str text = buf_str(&tail);
    while (text.n > 0 && byte_is_space(text.p[text.n - 1]))
        text.n--;
    if (text.n > 0)
        buf_append(out, tail.n > TAIL_BYTES ? drop_cut_part(text) : text);
    buf_reset(&tail);
    pthread_mutex_unlock(&lock);
}
