/* threads.h - connection threads, which read, decrypt, parse, encode, encrypt and send for a loop.
 *
 * One core limits how many sockets an event loop can serve, so a busy loop hands that work to other
 * threads.  The loop still polls the sockets and owns their state.  When a socket is readable or
 * has output, the loop gives a task, one read or one send, to the socket's thread and goes on with
 * other work.  The task carries everything that the thread touches: the descriptor, the TLS state
 * and the buffers.  A socket has at most one task at a time, so its bytes keep their order.  Tasks
 * go to a thread and come back in groups of up to 16.  Those that have come back wait in the queue
 * of finished tasks until the loop handles them.
 *
 * Waking another thread, and being woken by it, takes longer than a small read or send.  So the
 * loop uses the threads only while one core is not enough.  It also reads or sends by itself when
 * the socket's thread has a backlog.  A thread starts when it gets its first task.
 *
 * Call all functions on the loop's thread. */
#ifndef IO_THREADS_H
#define IO_THREADS_H

#include "base/list.h"
#include "base/parsed.h"
#include "io/loop.h"
#include "io/outbox.h"

enum { THREADS_MAX = 64 };

struct task {
    struct list  in_list; /* private to threads.c until the task has returned */
    struct sock *sock;    /* only the loop may use this */
    int          fd;
    struct tls  *tls;        /* NULL without TLS */
    struct buf   ciphertext; /* TLS output that the socket has not accepted */
    /* For a send, the result of outbox_send().  For a read: OK, REFUSED at the end of the input,
     * IO, or PROTO if TLS failed. */
    enum err err;

    struct outbox *outbox; /* the output to send; NULL for a read */

    /* The loop has already read the first bytes of a TLS handshake, and has put them into `text`.
     * The task passes those bytes to TLS instead of reading from the socket. */
    bool          is_given;
    bool          is_full; /* the read filled its buffer, so more bytes may be waiting */
    struct buf    text;    /* when a read has finished: the plaintext that it received */
    struct parsed parsed;  /* the requests that the thread has parsed from `text` */
    uint32_t      events;  /* the poller's events that caused the read */

    _Atomic bool is_done; /* private to threads.c */
};

struct threads_counts {
    uint64_t reads, sends; /* tasks so far */
    uint64_t busy_us;      /* processor time of all threads */
};

/* Returns the number of cores that this process may use, minus one for the loop, and at most
 * THREADS_MAX.  Both the affinity mask and the CPU quota of the cgroup (version 2) limit the number
 * of cores.  Returns 0 if the affinity mask cannot be read. */
uint32_t threads_default_count(void);
/* Gives the loop `count` threads, which may be 0.  Call it once, before the loop runs.  With
 * `is_eager`, the threads get tasks even when the loop is not busy. */
void threads_open(struct loop *l, uint32_t count, bool is_eager);
/* Reports that more sockets have output than one turn can send.  The loop then tries the threads at
 * once, instead of first measuring its load. */
void threads_expect_burst(struct loop *l);
/* Returns true while the loop hands work to the threads. */
bool                  threads_are_in_use(const struct loop *l);
struct threads_counts threads_counts(const struct loop *l);

/* ---- only for src/io ---- */

/* Returns an empty task for the thread that serves `fd`.  Returns NULL if the loop has to read or
 * send by itself, because the threads are not in use, have too many tasks, or cannot start. */
struct task *threads_new_task(struct loop *l, int fd);
/* Adds a task to the group that is being collected for its thread.  The thread gets the group when
 * it is full, or at the next threads_flush(). */
void threads_add(struct loop *l, struct task *task);
void threads_flush(struct loop *l);
/* Blocks until the thread has run the task, so that the loop can safely use the socket's TLS state.
 * task->tls must not be NULL, because the threads signal the end of a task only if it uses TLS.
 * The task still returns through threads_next_returned() later. */
void threads_wait(struct loop *l, const struct task *task);
/* Takes the next task off the queue of finished tasks, or returns NULL if that queue is empty.  The
 * caller frees the task with threads_free_task(). */
struct task *threads_next_returned(struct loop *l);
/* Returns true if the queue of finished tasks holds at least one task.  Returns false for a loop
 * without threads. */
bool threads_have_returned(const struct loop *l);
/* Puts a task back on the queue of finished tasks.  This is for a read whose result the loop set
 * aside because sock_pause() had stopped the sock's input. */
void threads_return_again(struct loop *l, struct task *task);
void threads_free_task(struct loop *l, struct task *task); /* accepts NULL */
/* Measures the load, and decides whether to use the threads.  Call it once in each turn. */
void threads_measure_load(struct loop *l);
/* Returns true if the threads get tasks even when the loop is not busy; see threads_open(). */
bool threads_are_eager(const struct loop *l);
/* Frees the unused tasks that are kept for reuse. */
void threads_trim(struct loop *l);
/* Waits until all tasks have run, and stops the threads.  Afterwards threads_new_task() returns
 * NULL. */
void threads_stop(struct loop *l);
void threads_free(struct loop *l);

#endif
