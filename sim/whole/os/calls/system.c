/* system.c - clocks, entropy, names, limits and the end of a process. */
#include "sim/whole/os/calls/calls.h"

#include "base/blob.h"
#include "base/parcel.h"

#include <malloc.h>
#include <netdb.h>
#include <netinet/in.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/timex.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

enum { CLOCK_READ_US = 30, ITERATIONS_PER_US = 2, MEMORY_MIB = 4096 };

/* ---- time ---- */

int
clock_gettime(clockid_t clock, struct timespec *t)
{
    struct thread        *thread = thread_running();
    const struct machine *m      = thread->process->machine;
    /* Workers read the clock around their jobs, so this is where their work takes time. */
    if (clock == CLOCK_MONOTONIC && !thread->is_main)
        thread_work(CLOCK_READ_US);
    uint64_t us = os_uptime_us(m);
    if (clock == CLOCK_THREAD_CPUTIME_ID)
        us = thread->cpu_us + 1;
    else if (clock == CLOCK_REALTIME)
        us = (uint64_t)(world_wall_ms() + m->wall_offset_ms) * 1000 + world_now_us() % 1000;
    *t =
        (struct timespec){.tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000) * 1000};
    return 0;
}

/* A machine believes in its wall clock unless that is more than a second off. */
int
adjtimex(struct timex *state)
{
    state->status = llabs(process_running()->machine->wall_offset_ms) > 1000 ? STA_UNSYNC : 0;
    return TIME_OK;
}

int
nanosleep(const struct timespec *t, struct timespec *rest)
{
    thread_wait(NULL, (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_nsec / 1000);
    return 0;
}

/* ---- entropy and passwords ---- */

ssize_t
getrandom(void *bytes, size_t count, unsigned flags)
{
    os_fill_random(bytes, count);
    return (ssize_t)count;
}

/* For other curves, OpenSSL draws more random numbers on some architectures than on others, and a
 * seed would give another run there. */
SSL_CTX *
SSL_CTX_new(const SSL_METHOD *method)
{
    int      curve   = NID_X25519;
    SSL_CTX *context = SSL_CTX_new_ex(NULL, NULL, method);
    CHECK(context && SSL_CTX_set1_groups(context, &curve, 1) == 1);
    return context;
}

/* Takes the time of the real function, but only as virtual time.  The result is another one, so
 * only hashes that were made inside the simulator match. */
int
PKCS5_PBKDF2_HMAC(const char *password, int password_bytes, const unsigned char *salt,
                  int salt_bytes, int iterations, const EVP_MD *digest, int key_bytes,
                  unsigned char *key)
{
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    CHECK(key_bytes == EVP_MD_get_size(digest));
    int is_done = EVP_DigestInit(hash, digest) &&
                  EVP_DigestUpdate(hash, salt, (size_t)salt_bytes) &&
                  EVP_DigestUpdate(hash, password, (size_t)password_bytes) &&
                  EVP_DigestFinal(hash, key, NULL);
    EVP_MD_CTX_free(hash);
    thread_work((uint64_t)iterations / ITERATIONS_PER_US);
    return is_done;
}

/* ---- names ---- */

int
getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
            struct addrinfo **list)
{
    struct answer {
        struct addrinfo    info;
        struct sockaddr_in address;
    };
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++) {
        if (strcmp(name, os_machine(i)->name) != 0)
            continue;
        struct answer *a           = mem_new(sizeof *a);
        a->address.sin_family      = AF_INET;
        a->address.sin_addr.s_addr = htonl(os_machine(i)->address);
        a->info.ai_family          = AF_INET;
        a->info.ai_addr            = (struct sockaddr *)&a->address;
        a->info.ai_addrlen         = sizeof a->address;
        *list                      = &a->info;
        return 0;
    }
    return EAI_NONAME;
}

void
freeaddrinfo(struct addrinfo *list)
{
    mem_free(list);
}

/* ---- the process ---- */

void
_exit(int status)
{
    process_exit(status);
}

char *
getenv(const char *name)
{
    return NULL;
}

pid_t
getpid(void)
{
    return 1;
}

/* Signals stay pending until the loop takes them, so handlers and masks mean nothing. */
int
sigaction(int signum, const struct sigaction *action, struct sigaction *old)
{
    if (old)
        *old = (struct sigaction){0};
    return 0;
}

sighandler_t
signal(int signum, sighandler_t handler)
{
    return SIG_DFL;
}

int
getrlimit(__rlimit_resource_t resource, struct rlimit *limit)
{
    *limit = (struct rlimit){DESCRIPTORS_MAX, DESCRIPTORS_MAX};
    return 0;
}

/* ---- memory ---- */

int
mallopt(int parameter, int value)
{
    return 1;
}

int
malloc_trim(size_t pad)
{
    return 0;
}

int
sysinfo(struct sysinfo *info)
{
    *info = (struct sysinfo){.totalram = MEMORY_MIB, .mem_unit = 1 << 20};
    return 0;
}

/* This kernel is too old for io/send_ring.h. */
int
uname(struct utsname *kernel)
{
    *kernel = (struct utsname){.sysname = "Linux", .release = "6.1.0"};
    return 0;
}

size_t
blob_bytes_used(void)
{
    process_count_memory();
    return process_running()->blob_bytes;
}

size_t
parcel_bytes_used(void)
{
    process_count_memory();
    return process_running()->parcel_bytes;
}
