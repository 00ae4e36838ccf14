#include "io/send_ring.h"

#include "base/check.h"
#include "base/mem.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#if __has_include(<linux/io_uring.h>)
#include <linux/io_uring.h>
#endif

#if defined(IORING_FEAT_FAST_POLL) && defined(SYS_io_uring_setup)

/* Both queues are empty between two calls. */
struct send_ring {
    int                    fd;
    struct io_uring_params layout;
    void                  *queues; /* shared with the kernel, like `requests` */
    struct io_uring_sqe   *requests;
    size_t                 queues_bytes, requests_bytes;
};

/* Some older kernels wait for a full socket in spite of MSG_DONTWAIT, and none of them lets the
 * operator turn io_uring off.  The test must not rely on /proc/sys, which the service cannot see.
 */
static bool
is_kernel_recent(void)
{
    struct utsname kernel;
    return uname(&kernel) == 0 && strverscmp(kernel.release, "6.6") >= 0;
}

static void *
locate(const struct send_ring *r, uint32_t offset)
{
    return (uint8_t *)r->queues + offset;
}

static long
enter_kernel(const struct send_ring *r, uint32_t submitted_count, uint32_t awaited_count)
{
    return syscall(SYS_io_uring_enter, r->fd, submitted_count, awaited_count,
                   IORING_ENTER_GETEVENTS, NULL, (size_t)0);
}

struct send_ring *
send_ring_open(void)
{
    struct io_uring_params layout = {0};
    int                    fd =
        is_kernel_recent() ? (int)syscall(SYS_io_uring_setup, SEND_RING_SOCKETS_MAX, &layout) : -1;
    if (fd < 0)
        return NULL;
    size_t indexes_end = layout.sq_off.array + layout.sq_entries * sizeof(uint32_t);
    size_t results_end = layout.cq_off.cqes + layout.cq_entries * sizeof(struct io_uring_cqe);

    struct send_ring *r = mem_new(sizeof *r);
    r->fd               = fd;
    r->layout           = layout;
    r->queues_bytes     = indexes_end > results_end ? indexes_end : results_end;
    r->requests_bytes   = layout.sq_entries * sizeof *r->requests;
    r->queues =
        mmap(NULL, r->queues_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, IORING_OFF_SQ_RING);
    r->requests =
        mmap(NULL, r->requests_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, IORING_OFF_SQES);
    /* A filter of system calls may allow a ring, but not its use. */
    if (r->queues != MAP_FAILED && r->requests != MAP_FAILED && enter_kernel(r, 0, 0) >= 0)
        return r;
    send_ring_close(r);
    return NULL;
}

void
send_ring_close(struct send_ring *r)
{
    if (!r)
        return;
    if (r->queues != MAP_FAILED)
        munmap(r->queues, r->queues_bytes);
    if (r->requests != MAP_FAILED)
        munmap(r->requests, r->requests_bytes);
    close(r->fd);
    mem_free(r);
}

/* Returns how many requests the kernel has taken.  If it lacks memory, the others are withdrawn. */
static uint32_t
submit_requests(struct send_ring *r, const struct ring_send *sends, uint32_t count)
{
    _Atomic uint32_t *head    = locate(r, r->layout.sq_off.head);
    _Atomic uint32_t *tail    = locate(r, r->layout.sq_off.tail);
    uint32_t         *indexes = locate(r, r->layout.sq_off.array), first = atomic_load(tail);
    for (uint32_t i = 0; i < count; i++) {
        const struct str bytes = buf_str(sends[i].bytes);

        r->requests[i] = (struct io_uring_sqe){.opcode    = IORING_OP_SEND,
                                               .fd        = sends[i].fd,
                                               .addr      = (uintptr_t)bytes.p,
                                               .len       = (uint32_t)bytes.n,
                                               .msg_flags = MSG_DONTWAIT | MSG_NOSIGNAL,
                                               .user_data = i};

        indexes[(first + i) % r->layout.sq_entries] = i;
    }
    atomic_store(tail, first + count);
    (void)enter_kernel(r, count, 0);
    uint32_t end = atomic_load(head);
    atomic_store(tail, end);
    return end - first;
}

void
send_ring_send(struct send_ring *r, const struct ring_send *sends, uint32_t count)
{
    CHECK(count <= SEND_RING_SOCKETS_MAX);
    _Atomic uint32_t          *head    = locate(r, r->layout.cq_off.head);
    _Atomic uint32_t          *tail    = locate(r, r->layout.cq_off.tail);
    const struct io_uring_cqe *results = locate(r, r->layout.cq_off.cqes);
    uint32_t first = atomic_load(head), taken_count = submit_requests(r, sends, count);
    while (atomic_load(tail) - first < taken_count)
        CHECK(enter_kernel(r, 0, taken_count) >= 0 || errno == EINTR);
    for (uint32_t i = 0; i < taken_count; i++) {
        const struct io_uring_cqe *result = &results[(first + i) % r->layout.cq_entries];
        if (result->res > 0)
            buf_consume(sends[result->user_data].bytes, (size_t)result->res);
    }
    atomic_store(head, first + taken_count);
}

#else /* the kernel's headers are older than Linux 5.7 */

struct send_ring *
send_ring_open(void)
{
    return NULL;
}

void
send_ring_close(struct send_ring *r)
{
    CHECK(!r);
}

void
send_ring_send(struct send_ring *r, const struct ring_send *sends, uint32_t count)
{
    (void)r;
    (void)sends;
    (void)count;
}

#endif
