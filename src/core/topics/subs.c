#include "core/topics/subs.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"

#include <string.h>

/* ---- sets and hits ---- */

enum { SET_FEW = 64, SLOTS_PER_PLACE = 2 };

static uint32_t
slot_of(const struct subs_set *set, const void *subscriber)
{
    uint64_t hash = ((uint64_t)(uintptr_t)subscriber >> 4) * UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t)(hash >> 32) & (SLOTS_PER_PLACE * set->cap - 1);
}

static uint32_t
next_slot(const struct subs_set *set, uint32_t slot)
{
    return (slot + 1) & (SLOTS_PER_PLACE * set->cap - 1);
}

static void
index_add(struct subs_set *set, uint32_t place)
{
    uint32_t slot = slot_of(set, set->at[place]);
    while (set->index[slot] != 0)
        slot = next_slot(set, slot);
    set->index[slot] = place + 1;
}

/* The slot of one place of a subscriber, or of any where `place` is UINT32_MAX.  A free one: it is
 * not in the set. */
static uint32_t
index_find(const struct subs_set *set, const void *subscriber, uint32_t place)
{
    uint32_t slot = slot_of(set, subscriber);
    while (set->index[slot] != 0) {
        uint32_t found = set->index[slot] - 1;
        if (set->at[found] == subscriber && (place == UINT32_MAX || place == found))
            break;
        slot = next_slot(set, slot);
    }
    return slot;
}

/* Those behind it move up, as far as a search for them begins at or before the free slot. */
static void
index_remove(struct subs_set *set, uint32_t free)
{
    uint32_t mask = SLOTS_PER_PLACE * set->cap - 1;
    for (uint32_t slot = next_slot(set, free); set->index[slot] != 0; slot = next_slot(set, slot)) {
        uint32_t begin = slot_of(set, set->at[set->index[slot] - 1]);
        if (((slot - begin) & mask) < ((slot - free) & mask))
            continue;
        set->index[free] = set->index[slot];
        free             = slot;
    }
    set->index[free] = 0;
}

static struct subs_set *
set_grow(struct subs_set *set)
{
    set->cap *= 2;
    set = mem_resize(set, sizeof *set + set->cap * sizeof *set->at);
    if (set->cap <= SET_FEW)
        return set;
    mem_free(set->index);
    set->index = mem_new((size_t)SLOTS_PER_PLACE * set->cap * sizeof *set->index);
    for (uint32_t i = 0; i < set->count; i++)
        index_add(set, i);
    return set;
}

static void
set_free(struct subs_set *set)
{
    if (set)
        mem_free(set->index);
    mem_free(set);
}

/* Returns the set, which is new if `set` is NULL, and may have moved otherwise. */
static struct subs_set *
set_add(struct subs_set *set, void *subscriber)
{
    if (!set) {
        set      = mem_new(sizeof *set + sizeof *set->at);
        set->cap = 1;
    } else if (set->count == set->cap) {
        set = set_grow(set);
    }
    set->at[set->count++] = subscriber;
    if (set->index)
        index_add(set, set->count - 1);
    return set;
}

/* UINT32_MAX: not in it. */
static uint32_t
set_find(const struct subs_set *set, const void *subscriber)
{
    if (set->index) /* 0 of a free slot becomes UINT32_MAX */
        return set->index[index_find(set, subscriber, UINT32_MAX)] - 1;
    uint32_t i = 0;
    while (i < set->count && set->at[i] != subscriber)
        i++;
    return i < set->count ? i : UINT32_MAX;
}

/* False: not in it. */
static bool
set_remove(struct subs_set *set, const void *subscriber)
{
    uint32_t place = set_find(set, subscriber), last = set->count - 1;
    if (place == UINT32_MAX)
        return false;
    if (set->index) {
        index_remove(set, index_find(set, subscriber, place));
        if (place != last)
            set->index[index_find(set, set->at[last], last)] = place + 1;
    }
    set->at[place] = set->at[last];
    set->count     = last;
    return true;
}

static void
hits_add(struct subs_hits *h, const struct subs_set *set)
{
    if (!set)
        return;
    if (h->cap - h->count < set->count) {
        while (h->cap - h->count < set->count)
            h->cap = h->cap > 0 ? h->cap * 2 : 16;
        h->at = mem_resize(h->at, h->cap * sizeof *h->at);
    }
    memcpy(h->at + h->count, set->at, set->count * sizeof *set->at);
    h->count += set->count;
}

void
subs_hits_init(struct subs_hits *h)
{
    *h = (struct subs_hits){0};
}

void
subs_hits_fini(struct subs_hits *h)
{
    mem_free(h->at);
    subs_hits_init(h);
}

/* ---- nodes ---- */

struct key {
    const struct subs_node *parent;
    struct str              level;
};

static struct str
node_level(const struct subs_node *node)
{
    return (struct str){(const uint8_t *)(node + 1), node->level_bytes};
}

static bool
node_has(const void *value, const void *key)
{
    const struct subs_node *node = value;
    const struct key       *k    = key;
    return node->parent == k->parent && str_eq(node_level(node), k->level);
}

/* The place of a parent goes into the hash, so that "a/x", "b/x"... do not meet. */
static uint64_t
key_hash(const struct key *k)
{
    return hash64(k->level) ^ ((uint64_t)(uintptr_t)k->parent >> 4) * UINT64_C(0x9e3779b97f4a7c15);
}

static bool
is(struct str level, char c)
{
    return level.n == 1 && level.p[0] == (uint8_t)c;
}

static struct subs_node *
child_find(const struct subs *s, const struct subs_node *parent, struct str level)
{
    struct key k = {parent, level};
    return map_find(&s->literal, key_hash(&k), node_has, &k);
}

static struct subs_node *
child_make(struct subs *s, struct subs_node *parent, struct str level)
{
    struct subs_node *node = mem_new(sizeof *node + level.n);
    uint8_t          *name = (uint8_t *)(node + 1);
    struct key        k    = {parent, level};
    if (level.n > 0)
        memcpy(name, level.p, level.n);
    node->level_bytes = (uint32_t)level.n;
    node->parent      = parent;
    parent->children++;
    s->nodes++;
    if (is(level, '+'))
        parent->plus = node;
    else
        map_add(&s->literal, key_hash(&k), node);
    return node;
}

static bool
node_is_unused(const struct subs_node *n)
{
    return n->children == 0 && !n->exact && !n->rest;
}

/* Free `node` and those above it that nothing needs any more. */
static void
prune(struct subs *s, struct subs_node *node)
{
    while (node->parent && node_is_unused(node)) {
        struct subs_node *parent = node->parent;
        if (parent->plus == node)
            parent->plus = NULL;
        else
            map_remove(&s->literal, key_hash(&(struct key){parent, node_level(node)}), node);
        parent->children--;
        s->nodes--;
        mem_free(node);
        node = parent;
    }
}

/* ---- filters ---- */

/* The set that a filter's subscribers are in; with `make`, nodes are made on the
 * way.  NULL: not there.  *last is the node reached, whatever happens. */
static struct subs_set **
place_of(struct subs *s, struct str filter, bool make, struct subs_node **last)
{
    *last = &s->root;
    for (;;) {
        size_t     n     = str_index(filter, '/');
        struct str level = str_cut(filter, 0, n);
        if (is(level, '#'))
            return &(*last)->rest;
        struct subs_node *child = is(level, '+') ? (*last)->plus : child_find(s, *last, level);
        if (!child && make && s->nodes < s->nodes_limit)
            child = child_make(s, *last, level);
        if (!child)
            return NULL;
        *last = child;
        if (n == filter.n)
            return &child->exact;
        filter = str_cut(filter, n + 1, filter.n);
    }
}

void
subs_init(struct subs *s, uint32_t limit)
{
    CHECK(limit > 0);
    *s = (struct subs){.limit = limit, .nodes_limit = SUBS_LEVELS_MAX};
    if (limit < SUBS_LEVELS_MAX / SUBS_LEVELS_PER_SUBSCRIPTION)
        s->nodes_limit = limit * SUBS_LEVELS_PER_SUBSCRIPTION;
    map_init(&s->literal);
}

/* Also frees the chain of '+' below the node, because those nodes are not in the map. */
static void
node_fini(struct subs_node *node)
{
    set_free(node->exact);
    set_free(node->rest);
    for (struct subs_node *plus = node->plus, *next; plus; plus = next) {
        next = plus->plus;
        set_free(plus->exact);
        set_free(plus->rest);
        mem_free(plus);
    }
}

void
subs_fini(struct subs *s)
{
    size_t at = 0;
    for (struct subs_node *node; (node = map_next(&s->literal, &at));) {
        node_fini(node);
        mem_free(node);
    }
    node_fini(&s->root);
    map_fini(&s->literal);
    *s = (struct subs){0};
}

enum err
subs_add(struct subs *s, struct str filter, void *subscriber)
{
    struct subs_node *last;
    if (s->count == s->limit)
        return ERR_LIMIT;
    struct subs_set **set = place_of(s, filter, true, &last);
    if (!set) {
        prune(s, last);
        return ERR_LIMIT;
    }
    *set = set_add(*set, subscriber);
    s->count++;
    return ERR_OK;
}

enum err
subs_remove(struct subs *s, struct str filter, const void *subscriber)
{
    struct subs_node *last;
    struct subs_set **set = place_of(s, filter, false, &last);
    if (!set || !*set || !set_remove(*set, subscriber))
        return ERR_NOTFOUND;
    if ((*set)->count == 0) {
        set_free(*set);
        *set = NULL;
    }
    s->count--;
    prune(s, last);
    return ERR_OK;
}

uint32_t
subs_count(const struct subs *s)
{
    return s->count;
}

/* ---- matching ---- */

/* `topic` is what is left of it below `node`; `ended`: not even an empty level.
 * As deep as the topic has levels, TOPIC_LEVELS_MAX at most. */
static void
match_below(const struct subs *s, const struct subs_node *node, struct str topic,
            struct subs_hits *hits)
{
    for (;;) {
        size_t     n     = str_index(topic, '/');
        struct str level = str_cut(topic, 0, n), rest = str_cut(topic, n + 1, topic.n);
        bool       ends = n == topic.n;
        bool       wild = node->parent || topic.n == 0 || topic.p[0] != '$';

        const struct subs_node *next[2] = {
            s->literal.count > 0 ? child_find(s, node, level) : NULL,
            wild ? node->plus : NULL,
        };
        if (wild)
            hits_add(hits, node->rest);
        for (int i = 0; i < 2 && ends; i++) {
            if (!next[i])
                continue;
            hits_add(hits, next[i]->exact);
            hits_add(hits, next[i]->rest); /* "a/#" matches "a" */
        }
        if (ends || (!next[0] && !next[1]))
            return;
        if (next[0] && next[1])
            match_below(s, next[1], rest, hits);
        node  = next[0] ? next[0] : next[1];
        topic = rest;
    }
}

void
subs_match(const struct subs *s, struct str topic, struct subs_hits *hits)
{
    hits->count = 0;
    if (s->count > 0)
        match_below(s, &s->root, topic, hits);
}
