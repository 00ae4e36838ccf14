#include "server/config/memory_budget.h"

#include "base/limits.h"
#include "base/size.h"
#include "server/config/config.h"

enum {
    SHARES          = 16,
    SHARE_BYTES_MIN = 1 << 20,
    TAIL_BYTES_MAX  = 64 << 20,
    INPUT_BYTES_MAX = 128 << 20,
    LARGE_BYTES_MAX = 256 << 20,
    QUERY_BYTES_MIN = 8 << 20,
    QUERY_BYTES_MAX = 512 << 20,
    /* One client that reads the longest message must not look like an overload. */
    OUTPUT_BYTES_MIN = 2 * BODY_BYTES_MAX,
};

static size_t
clamp_bytes(uint64_t bytes, size_t least, size_t most)
{
    if (bytes < least)
        return least;
    return bytes < most ? (size_t)bytes : most;
}

struct memory_budget
memory_budget_divide(uint64_t total_bytes, uint64_t tail_option)
{
    uint64_t share = total_bytes / SHARES;
    size_t   tail  = clamp_bytes(share, SHARE_BYTES_MIN, TAIL_BYTES_MAX);
    return (struct memory_budget){
        .total_bytes  = total_bytes,
        .tail_bytes   = tail_option == CONFIG_AUTO ? tail : size_of_cache(tail_option),
        .input_bytes  = clamp_bytes(share, SHARE_BYTES_MIN, INPUT_BYTES_MAX),
        .large_bytes  = clamp_bytes(2 * share, OUTPUT_BYTES_MIN, LARGE_BYTES_MAX),
        .unsent_bytes = clamp_bytes(share, OUTPUT_BYTES_MIN, UNSENT_BYTES_MAX),
        .query_bytes  = clamp_bytes(4 * share, QUERY_BYTES_MIN, QUERY_BYTES_MAX),
    };
}
