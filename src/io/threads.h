/* threads.h - connection threads: they read, decrypt, parse, encode, encrypt and write for a loop.
 *
 * The loop still waits for the sockets, and owns their state.  When a socket can be read or has
 * something to send, the loop gives a task to the socket's thread and goes on with other work.
 * The task carries all that the thread touches: the descriptor, the TLS state, and buffers.  A
 * socket has one task at most, so its bytes keep their order.  Tasks go and return in batches.
 *
 * To wake another thread and be woken by it takes longer than a small read or write.  So the loop
 * does all of that itself until one core is not enough for it, and while a thread has a backlog.
 * A thread starts with its first task. */
#ifndef IO_THREADS_H
#define IO_THREADS_H

#include "base/list.h"
#include "base/parsed.h"
#include "io/loop.h"
#include "io/outbox.h"

enum { THREADS_MAX = 64 };

struct task {
    struct list  in_list; /* private, until it has returned */
    struct sock *sock;    /* for the loop alone */
    int          fd;
    struct tls  *tls;        /* NULL: plain */
    struct buf   ciphertext; /* what TLS has to send, and the socket has not taken */
    /* Of outbox_send(); or OK, REFUSED (the other side sends no more), IO, PROTO (by TLS). */
    enum err err;

    struct outbox *outbox; /* to be sent; NULL: it reads */

    bool          is_given; /* `text` came with the task, to be decrypted: it reads nothing */
    bool          is_full;  /* more may be there than one read takes */
    struct buf    text;
    struct parsed parsed;
    uint32_t      events; /* of the poller, which it was made for */

    _Atomic bool is_done; /* private */
};

struct threads_counts {
    uint64_t reads, sends; /* tasks */
    uint64_t busy_us;      /* processor time of all threads */
};

/* One for each core that this process may use beyond the first. */
uint32_t threads_default_count(void);
/* Once, before the loop runs.  `is_eager`: they get tasks even if the loop is not busy. */
void threads_open(struct loop *l, uint32_t count, bool is_eager);
/* More sockets have something to send than a turn has time for: the threads need not wait until the
 * load is measured. */
void threads_expect_burst(struct loop *l);
/* Does the loop hand work to them at present? */
bool                  threads_are_in_use(const struct loop *l);
struct threads_counts threads_counts(const struct loop *l);

/* ---- for the files of io ---- */

/* An empty task for this descriptor's thread; NULL: the loop has to do the work itself. */
struct task *threads_new_task(struct loop *l, int fd);
/* It leaves with the next threads_flush(), at the latest. */
void threads_add(struct loop *l, struct task *task);
void threads_flush(struct loop *l);
/* Until the thread is done with it.  It returns as all others do. */
void threads_wait(struct loop *l, const struct task *task);
/* The next one that has returned; NULL: none has. */
struct task *threads_next_returned(struct loop *l);
bool         threads_have_returned(const struct loop *l);
/* The loop put it aside, and is ready for it now: it returns once more. */
void threads_return_again(struct loop *l, struct task *task);
void threads_free_task(struct loop *l, struct task *task); /* NULL is fine */
/* Once in each turn: is the loop busy? */
void threads_measure_load(struct loop *l);
bool threads_are_eager(const struct loop *l);
void threads_trim(struct loop *l);
/* All tasks return, and there are no new ones. */
void threads_stop(struct loop *l);
void threads_free(struct loop *l);

#endif
