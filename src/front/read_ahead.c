#include "front/read_ahead.h"

#include "base/blob.h"
#include "core/types/page.h"

struct read_ahead *
read_ahead_new(uint32_t count)
{
    return blob_new(sizeof(struct read_ahead) + count * sizeof(struct page *));
}

void
read_ahead_drop(struct read_ahead *ahead)
{
    if (ahead && !blob_is_shared(ahead)) {
        for (uint32_t i = 0; i < ahead->read_count; i++)
            page_drop(ahead->page[i]);
        buf_fini(&ahead->filters);
    }
    blob_drop(ahead);
}
