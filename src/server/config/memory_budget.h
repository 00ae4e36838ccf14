/* memory_budget.h - divides the memory of the machine or container among the largest buffers.
 *
 * Limits that suit a server would let slow clients exhaust a Raspberry Pi.  So each limit is a
 * share of the memory, and reaches its full size at 2 GiB or earlier.  With 512 MiB, all of them
 * together allow 352 MiB. */
#ifndef SERVER_CONFIG_MEMORY_BUDGET_H
#define SERVER_CONFIG_MEMORY_BUDGET_H

#include <stddef.h>
#include <stdint.h>

struct memory_budget {
    uint64_t total_bytes;  /* the memory of the machine or container */
    size_t   tail_bytes;   /* the newest messages */
    size_t   input_bytes;  /* incomplete requests; see conn/input_budget.c */
    size_t   large_bytes;  /* large messages that clients are reading; see conn/conn_large.c */
    size_t   unsent_bytes; /* answers that clients have not read; above it, requests get 503 */
    size_t   query_bytes;  /* all running queries for readings */
};

/* `tail_option` is the value of the option tail-bytes, which may be CONFIG_AUTO. */
struct memory_budget memory_budget_divide(uint64_t total_bytes, uint64_t tail_option);

#endif
