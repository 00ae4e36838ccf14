/* fields.c - the cache is one array that fills up, and then begins anew.  An item in it is a copy
 * of the body, and then a struct place and the path for each field. */
#include "automation/expressions/fields.h"

#include "base/hash.h"
#include "base/mem.h"
#include "history/decode/reading.h"

enum { CACHE_BYTES = 1 << 20, ITEM_BYTES_MAX = UINT16_MAX, SLOTS = 8192 };

struct place {
    uint16_t path_bytes, text_at, text_bytes;
};

struct slot {
    uint32_t at;
    uint16_t body_bytes, item_bytes; /* 0: the slot is free */
};

struct fields_cache {
    struct slot slot[SLOTS]; /* a hash table with open addressing */
    uint32_t    item_count, used_bytes;
    uint64_t    parse_count;
    uint8_t     bytes[CACHE_BYTES];
};

struct parse {
    struct str body, path, text; /* text.p is NULL until the path is found */
    size_t     item_bytes;       /* beyond ITEM_BYTES_MAX, the item is not kept */
    uint8_t   *item;             /* NULL: it is not kept either */
};

static void
note_field(void *ctx, struct str path, struct str text)
{
    struct parse *p = ctx;
    if (!p->text.p && str_eq(path, p->path))
        p->text = text;
    const struct place place = {(uint16_t)path.n, (uint16_t)(text.p - p->body.p), (uint16_t)text.n};
    size_t             at    = p->item_bytes;
    p->item_bytes += sizeof place + path.n;
    if (!p->item || p->item_bytes > ITEM_BYTES_MAX)
        return;
    memcpy(p->item + at, &place, sizeof place);
    memcpy(p->item + at + sizeof place, path.p, path.n);
}

/* `slot` is NULL without a cache, and for a body that is too long to be kept. */
static struct str
parse_body(struct fields_cache *cache, struct slot *slot, struct str body, struct str path)
{
    struct parse p = {body, path, .item_bytes = body.n,
                      .item = slot ? cache->bytes + cache->used_bytes : NULL};
    if (cache)
        cache->parse_count++;
    if (!reading_visit(body, note_field, &p))
        p = (struct parse){.item_bytes = body.n};
    if (slot && p.item_bytes <= ITEM_BYTES_MAX) {
        memcpy(cache->bytes + cache->used_bytes, body.p, body.n);
        *slot = (struct slot){cache->used_bytes, (uint16_t)body.n, (uint16_t)p.item_bytes};
        cache->used_bytes += slot->item_bytes;
        cache->item_count++;
    }
    return p.text;
}

static struct str
search_item(struct fields_cache *cache, const struct slot *slot, struct str body, struct str path)
{
    const uint8_t *item = cache->bytes + slot->at;
    struct place   place;
    for (size_t at = body.n; at < slot->item_bytes; at += sizeof place + place.path_bytes) {
        memcpy(&place, item + at, sizeof place);
        if (str_eq(path, (struct str){item + at + sizeof place, place.path_bytes}))
            return (struct str){body.p + place.text_at, place.text_bytes};
    }
    return (struct str){0};
}

/* Returns the body's slot, or a free one.  The cache then has room for another item. */
static struct slot *
find_slot(struct fields_cache *cache, struct str body)
{
    if (cache->used_bytes + ITEM_BYTES_MAX > CACHE_BYTES || cache->item_count == SLOTS / 2) {
        memset(cache->slot, 0, sizeof cache->slot);
        cache->used_bytes = cache->item_count = 0;
    }
    for (uint64_t i = hash64(body);; i++) {
        struct slot *slot = &cache->slot[i % SLOTS];
        if (slot->item_bytes == 0 ||
            str_eq(body, (struct str){cache->bytes + slot->at, slot->body_bytes}))
            return slot;
    }
}

struct fields_cache *
fields_obtain_cache(struct fields_cache **cache)
{
    if (!*cache)
        *cache = mem_new(sizeof **cache);
    return *cache;
}

bool
fields_find(struct fields_cache *cache, struct str body, struct str path, struct field_text *found)
{
    if (body.n == 0)
        return false;
    struct slot *slot = cache && body.n <= ITEM_BYTES_MAX ? find_slot(cache, body) : NULL;
    struct str   text = (slot && slot->item_bytes > 0) ? search_item(cache, slot, body, path)
                                                       : parse_body(cache, slot, body, path);
    if (!text.p)
        return false;
    *found = (struct field_text){text, text.p > body.p && text.p[-1] == '"'};
    return found->is_string || !str_eq(text, STR("null"));
}

bool
fields_is_placeholder(struct str text)
{
    return str_eq_nocase(text, STR("null")) || str_eq_nocase(text, STR("nan")) ||
           str_eq_nocase(text, STR("-nan")) || str_eq_nocase(text, STR("unavailable")) ||
           str_eq_nocase(text, STR("unknown"));
}

uint64_t
fields_parse_count(const struct fields_cache *cache)
{
    return cache->parse_count;
}
