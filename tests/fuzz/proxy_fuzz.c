/* proxy_fuzz.c - any bytes as a PROXY header, as X-Forwarded-For, and as a list of proxies. */
#include "base/check.h"
#include "server/conn/proxy_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct str      in      = {data, n};
    struct proxy_networks trusted = {0};
    struct endpoint       client;
    size_t                used = 0;
    enum err              e    = proxy_header_decode(in, &client, &used);
    CHECK(e != ERR_MORE || n < PROXY_HEADER_BYTES_MAX);
    if (e == ERR_OK)
        CHECK(used <= n &&
              proxy_header_decode(str_cut(in, 0, used - 1), &client, &used) == ERR_MORE);
    client = (struct endpoint){.family = 4, .ip = {10, 0, 0, 1}};
    (void)proxy_networks_add(&trusted, in);
    proxy_follow_forwarded(&trusted, in, &client);
    CHECK(client.family != 0);
    return 0;
}
