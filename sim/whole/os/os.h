/* os.h - a simulated operating system: machines, processes, threads and descriptors.
 *
 * The simulator links the same objects as the product, so all of src/io runs: the order of a turn,
 * the queues of socks, the workers.  What it replaces is the layer below them.  The files in calls/
 * define functions of libc, libuv and OpenSSL under their real names.  The build (whole.mk) then
 * renames each of these symbols, both there and in copies of the product's archives.  So only the
 * product reaches the replacements, and the rest of the simulator uses the real libc.  To replace
 * another call, define it in calls/; os/check-calls fails while the product uses one that is
 * neither replaced nor known to be harmless.  SQLite is a shared library, and gets a VFS instead.
 *
 * A thread is a coroutine that a timer of the world resumes.  It runs until it waits, and the code
 * in between takes no virtual time.  Killing a process means never resuming its threads. */
#ifndef SIM_WHOLE_OS_OS_H
#define SIM_WHOLE_OS_OS_H

#include "base/list.h"
#include "base/trace.h"
#include "sim/whole/world_private.h"

enum { DESCRIPTORS_MAX = 1024 };

struct machine {
    uint32_t        number;
    char            name[16];
    uint32_t        address; /* IPv4, in the byte order of this host */
    bool            has_power;
    bool            has_slow_cpu;
    uint64_t        send_delay_us;
    uint64_t        uptime_offset_us; /* its monotonic clock minus the world's, modulo 2^64 */
    int64_t         wall_offset_ms;
    struct fs      *fs;
    struct process *process; /* NULL while the broker is down */
};

struct machine *os_machine(uint32_t number);
uint64_t        os_uptime_us(const struct machine *m);

/* Loads the libraries before the first fork, so that no run has to do it. */
void os_prepare(void);
void os_open(void);
void os_fill_random(void *bytes, size_t count);

/* ---- processes ---- */

enum descriptor_kind { FD_FREE, FD_FILE, FD_SOCKET, FD_EPOLL };

struct descriptor {
    enum descriptor_kind kind;
    void                *object;
    void (*close)(void *object);
};

struct process {
    struct machine   *machine;
    struct list       threads;
    bool              is_paused;
    bool              was_paused; /* the loop clears it */
    uint64_t          signals;    /* pending ones, with a bit for each number */
    struct descriptor descriptor[DESCRIPTORS_MAX];
    /* Its share of the counters that base/ keeps for the real process. */
    size_t blob_bytes, parcel_bytes;
    /* The process is killed when it has passed `kill_point` so many more times; 0: never. */
    enum kill_point kill_point;
    uint32_t        kill_countdown;
    void (*on_kill_point)(struct machine *m);       /* must call process_end() */
    void (*on_exit)(struct machine *m, int status); /* likewise */
};

/* Makes the process of the machine, and schedules run(m) as its main thread. */
struct process *process_start(struct machine *m, void *(*run)(void *m));
/* Closes its descriptors and abandons its threads.  A thread that ends its own process runs on
 * until it calls thread_finish(). */
void process_end(struct process *p);
void process_set_paused(struct process *p, bool is_paused);
void process_signal(struct process *p, int signum);
/* Returns NULL while the world's own code runs. */
struct process *process_running(void);
/* Wakes the event loop of the process, which waits for the address of the process. */
void process_wake_loop(struct process *p);

/* The following functions are for the running process. */
[[noreturn]] void process_exit(int status);
void              process_pass(enum kill_point point);
/* Brings blob_bytes and parcel_bytes up to date. */
void process_count_memory(void);
/* Returns the lowest free descriptor. */
int descriptor_new(enum descriptor_kind kind, void *object, void (*close)(void *object));
/* Returns NULL and sets errno unless `fd` is open and of this kind. */
void *descriptor_object(int fd, enum descriptor_kind kind);
int   descriptor_close(int fd);

/* ---- threads ---- */

struct thread {
    struct list        in_process;
    struct process    *process;
    struct fiber      *fiber;
    struct world_timer timer;
    const void        *waits_for;
    bool               is_main, has_ended;
    bool               is_due; /* its timer fired while the process was paused */
    uint64_t           cpu_us;
    struct trace_about about;
    void *(*run)(void *ctx);
    void *ctx;
};

struct thread *thread_start(struct process *p, void *(*run)(void *ctx), void *ctx);
/* Wakes the threads of the process that wait for this address. */
void threads_wake(struct process *p, const void *address);

/* The following functions are for the running thread. */
struct thread *thread_running(void);
/* Waits for threads_wake() with this address, but no longer than `limit_us` (or WORLD_NEVER). */
void thread_wait(const void *address, uint64_t limit_us);
/* Lets the time pass as processor time. */
void thread_work(uint64_t us);
/* On a machine with a slow processor, this sometimes works for a while. */
void              thread_enter_kernel(void);
[[noreturn]] void thread_finish(void);

#endif
