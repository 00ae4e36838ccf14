#include "base/mem.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* glibc's malloc() takes blocks of up to this size from a cache of the thread.  Its calloc()
 * ignores that cache, and locks the heap. */
enum { CACHED_BYTES_MAX = 1024 };

void *
mem_new(size_t bytes)
{
    void *p = bytes <= CACHED_BYTES_MAX ? malloc(bytes) : calloc(1, bytes);
    CHECK(p);
    if (bytes <= CACHED_BYTES_MAX)
        explicit_bzero(p, bytes); /* the compiler would turn memset() back into calloc() */
    return p;
}

void *
mem_resize(void *p, size_t bytes)
{
    p = realloc(p, bytes);
    CHECK(p);
    return p;
}

void
mem_free(void *p)
{
    free(p);
}
