#include "server/embedded/retained_merge.h"

#include "base/check.h"
#include "core/types/page.h"
#include "store/store_page.h"

static void
copy_entry(struct page_maker *page, struct entry e)
{
    e.origin  = page_text(page, e.origin);
    e.topic   = page_text(page, e.topic);
    e.headers = page_text(page, e.headers);
    e.body    = page_text(page, e.body);
    page_entry(page, &e);
}

struct page *
retained_merge(struct page *stored, const struct retained_snapshot *snapshot,
               const struct standing_read *read, struct buf *next)
{
    const struct retained_table *memory = &snapshot->table;
    struct page_maker            page;
    if (memory->count == 0)
        return stored;
    page_maker_init(&page);
    for (uint32_t i = 0, k = 0; i < stored->count || k < memory->count;) {
        int order = i == stored->count ? 1 : -1;
        if (i < stored->count && k < memory->count)
            order = str_compare(stored->entry[i].topic, memory->at[k]->entry.topic);
        bool is_from_memory = order > 0;
        if (order == 0)
            is_from_memory = retained_is_older(&stored->entry[i], &memory->at[k]->entry);
        const struct entry *e = is_from_memory ? &memory->at[k]->entry : &stored->entry[i];
        i += order <= 0;
        k += order >= 0;
        if (next->n > 0 && str_compare(e->topic, buf_str(next)) >= 0)
            break;
        if (page.taken >= read->bytes_max || (snapshot->is_cut && k == memory->count)) {
            buf_reset(next);
            CHECK(buf_add(next, e->topic) == ERR_OK);
            break;
        }
        if (e->body.n > 0 || read->wants_empty)
            copy_entry(&page, *e);
    }
    for (uint32_t i = 0; i < stored->damage_count; i++)
        page_damage(&page, &stored->damage[i]);
    struct page *merged = page_make(&page);
    page_maker_fini(&page);
    page_drop(stored);
    return merged;
}
