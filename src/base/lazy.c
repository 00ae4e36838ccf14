#include "base/lazy.h"

alignas(max_align_t) const uint8_t lazy_zeros[LAZY_BYTES_MAX] = {0};

void
lazy_free(const void *part)
{
    if (lazy_is_allocated(part))
        mem_free((void *)(uintptr_t)part);
}
