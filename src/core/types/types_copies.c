#include "core/types/types_copies.h"

#include "base/limits.h"
#include "core/types/types_request.h"

bool
copies_parse(struct str value, int *copies)
{
    uint64_t count;
    if (str_eq(value, STR("majority")))
        *copies = COPIES_MAJORITY;
    else if (str_eq(value, STR("all")))
        *copies = COPIES_ALL;
    else if (str_to_u64(value, &count) && count >= 1 && count <= MEMBERS_MAX)
        *copies = (int)count;
    else
        return false;
    return true;
}
