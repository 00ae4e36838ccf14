#include "front/mqtt/persist/compact.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "core/types/types_local_state.h"

struct change {
    struct local_state row;
    bool               is_overridden;
};

static bool
has_key(const void *change, const void *key)
{
    return str_eq(((const struct change *)change)->row.key, *(const struct str *)key);
}

static bool
contains_key(const struct map *changes, struct str key)
{
    return map_find(changes, hash64(key), has_key, &key);
}

static void
mark_overridden(struct change *all, size_t count)
{
    struct map keys = {0}, prefixes = {0}; /* of the later changes */
    for (size_t i = count; i-- > 0;) {
        struct str  key    = all[i].row.key;
        struct str  prefix = str_cut(key, 0, str_index(key, '\0') + 1);
        struct map *later  = all[i].row.kind == LOCAL_STATE_DROP_ALL ? &prefixes : &keys;

        all[i].is_overridden = contains_key(&prefixes, prefix) || contains_key(later, key);
        if (!all[i].is_overridden)
            map_add(later, hash64(key), &all[i]);
    }
    map_fini(&keys);
    map_fini(&prefixes);
}

size_t
mqtt_rows_compact(struct buf *list)
{
    struct local_state row;
    size_t             count = 0, deletion_bytes = 0;
    for (struct str rest = buf_str(list); local_state_next(&rest, &row);)
        count++;
    struct change *all  = mem_new((count + 1) * sizeof *all);
    struct str     rest = buf_str(list);
    for (size_t i = 0; local_state_next(&rest, &row); i++)
        all[i].row = row;
    mark_overridden(all, count);

    struct buf kept = {0};
    for (size_t i = 0; i < count; i++) {
        size_t before = kept.n;
        if (!all[i].is_overridden)
            local_state_add(&kept, &all[i].row);
        if (all[i].row.kind != LOCAL_STATE_PUT)
            deletion_bytes += kept.n - before;
    }
    mem_free(all);
    buf_fini(list);
    *list = kept;
    return deletion_bytes;
}
