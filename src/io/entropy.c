#include "io/entropy.h"

#include "base/check.h"
#include "io/portable.h"

uint64_t
entropy_u64(void)
{
    uint64_t v;
    CHECK(portable_fill_random(&v, sizeof v));
    return v;
}
