/* os.c - the machines, and the entropy of everything that runs on them. */
#define OPENSSL_SUPPRESS_DEPRECATED /* RAND_set_rand_method(); its successor is a whole provider   \
                                     */
#include "sim/whole/os/os.h"

#include "base/check.h"
#include "sim/whole/os/fs.h"
#include "sim/whole/os/tcp.h"

#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <stdio.h>

static struct machine machines[WORLD_BROKERS_MAX];

struct machine *
os_machine(uint32_t number)
{
    CHECK(number < WORLD_BROKERS_MAX);
    return &machines[number];
}

uint64_t
os_uptime_us(const struct machine *m)
{
    return world_now_us() + m->uptime_offset_us;
}

void
os_fill_random(void *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        ((uint8_t *)bytes)[i] = (uint8_t)prng_next(world_stream(STREAM_ENTROPY));
}

static int
fill_for_openssl(unsigned char *bytes, int count)
{
    os_fill_random(bytes, (size_t)count);
    return 1;
}

void
os_prepare(void)
{
    static bool is_prepared;
    if (!is_prepared)
        SSL_CTX_free(SSL_CTX_new(TLS_server_method()));
    is_prepared = true;
}

void
os_open(void)
{
    static const RAND_METHOD seeded = {.bytes = fill_for_openssl, .pseudorand = fill_for_openssl};
    CHECK(RAND_set_rand_method(&seeded) == 1);
    vfs_register();
    tcp_open_network();
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++) {
        machines[i] = (struct machine){.number = i, .fs = fs_new()};
        snprintf(machines[i].name, sizeof machines[i].name, "broker-%c", 'a' + (int)i);
    }
}
