/* sqlite_heap.c - a quick allocator for SQLite, which relies on the world having one real thread.
 *
 * Each start of a broker parses the schema three times, and Debian's SQLite has no lookaside
 * allocator, so malloc() and free() took an eighth of a run.  Here each size has a list of free
 * blocks.  Blocks are never split, merged or given back, since a run is a short process. */
#include "sim/whole/os/sqlite_heap.h"

#include "base/check.h"

#include <sqlite3.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

/* Small sizes are multiples of STEP_BYTES, and the others are powers of two. */
enum { STEP_BYTES = 16, SMALL_BYTES_MAX = 8192, CHUNK_BYTES = 32 << 20 };
enum { SMALL_LIST_COUNT = SMALL_BYTES_MAX / STEP_BYTES };

/* The header of a block keeps the alignment of 8 bytes that SQLite needs. */
union header {
    uint64_t      bytes;
    union header *next_free;
};

static union header *free_lists[SMALL_LIST_COUNT + 32];
static uint8_t      *unused;
static size_t        unused_bytes;

static int
round_size(int bytes)
{
    CHECK(bytes <= 1 << 30);
    return bytes <= SMALL_BYTES_MAX ? (bytes + STEP_BYTES - 1) & -STEP_BYTES
                                    : 1 << (32 - __builtin_clz((unsigned)bytes - 1));
}

static union header **
find_list(unsigned bytes)
{
    return bytes <= SMALL_BYTES_MAX ? &free_lists[bytes / STEP_BYTES]
                                    : &free_lists[SMALL_LIST_COUNT + __builtin_ctz(bytes)];
}

static void *
take_unused(size_t bytes)
{
    if (bytes > unused_bytes) {
        unused_bytes = bytes > CHUNK_BYTES ? bytes : CHUNK_BYTES;
        unused =
            mmap(NULL, unused_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        CHECK(unused != MAP_FAILED);
        (void)madvise(unused, unused_bytes, MADV_HUGEPAGE);
    }
    unused += bytes;
    unused_bytes -= bytes;
    return unused - bytes;
}

static void *
allocate_block(int wanted_bytes)
{
    unsigned       bytes = (unsigned)round_size(wanted_bytes);
    union header **list = find_list(bytes), *h = *list;
    if (h)
        *list = h->next_free;
    else
        h = take_unused(sizeof *h + bytes);
    h->bytes = bytes;
    return h + 1;
}

static int
get_block_size(void *block)
{
    return (int)((union header *)block)[-1].bytes;
}

static void
free_block(void *block)
{
    union header *h = (union header *)block - 1, **list = find_list((unsigned)h->bytes);
    h->next_free = *list;
    *list        = h;
}

static void *
resize_block(void *old, int bytes)
{
    int   old_bytes = get_block_size(old);
    void *block =
        memcpy(allocate_block(bytes), old, (size_t)(bytes < old_bytes ? bytes : old_bytes));
    free_block(old);
    return block;
}

static int
open_heap(void *ctx)
{
    (void)ctx;
    return SQLITE_OK;
}

void
sqlite_heap_install(void)
{
    static const sqlite3_mem_methods methods = {.xMalloc  = allocate_block,
                                                .xFree    = free_block,
                                                .xRealloc = resize_block,
                                                .xSize    = get_block_size,
                                                .xRoundup = round_size,
                                                .xInit    = open_heap};
#ifdef __SANITIZE_ADDRESS__
    (void)methods; /* the sanitizer has to see each block */
#else
    sqlite3_config(SQLITE_CONFIG_MALLOC, &methods);
#endif
}
