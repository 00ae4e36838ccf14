/* seen.c - a vector with a shared and a private part: see seen.h. */
#include "core/delivery/seen.h"

#include "base/blob.h"
#include "base/check.h"
#include "core/types/types_marks.h"
#include "core/types/vector.h"

#include <string.h>

enum {
    COMPARED_MAX = 512, /* most shared marks that seen_is_same() looks up one by one */
    SHARED_MIN   = 256, /* shorter lists are copied, since a single vector is faster to use */
};

void
seen_init(struct seen_marks *s)
{
    s->below = NULL;
    vector_init(&s->more);
}

void
seen_fini(struct seen_marks *s)
{
    blob_drop(s->below);
    vector_fini(&s->more);
    s->below = NULL;
}

static uint32_t
below_count(const struct seen_marks *s)
{
    return s->below ? s->below->count : 0;
}

static uint64_t
below_seq(const struct seen_marks *s, uint64_t stream)
{
    const struct mark_list *l = s->below;
    uint32_t                i = marks_place(l->at, l->count, stream);
    return i < l->count && l->at[i].stream == stream ? l->at[i].seq : 0;
}

uint64_t
seen_seq(const struct seen_marks *s, uint64_t stream)
{
    uint64_t below = s->below ? below_seq(s, stream) : 0, more = vector_seq(&s->more, stream);
    return below > more ? below : more;
}

enum err
seen_raise(struct seen_marks *s, struct mark m)
{
    return !s->below || m.seq > below_seq(s, m.stream) ? vector_raise(&s->more, m) : ERR_OK;
}

void
seen_share(struct seen_marks *s, struct mark_list *below)
{
    CHECK(!s->below);
    if (!below)
        return;
    if (below->count < SHARED_MIN && s->more.count == 0) { /* the usual case */
        const struct vector all = {.at = below->at, .count = below->count};
        enum err            e   = vector_copy(&s->more, &all);
        CHECK(e == ERR_OK);
        return;
    }
    blob_keep(below);
    s->below = below;
    if (below->count < SHARED_MIN)
        seen_flatten(s);
}

void
seen_unshare(struct seen_marks *s)
{
    blob_drop(s->below);
    s->below = NULL;
}

enum err
seen_vector(const struct seen_marks *s, struct vector *v)
{
    if (!s->below)
        return vector_copy(v, &s->more);
    const struct vector below = {.at = s->below->at, .count = s->below->count};
    enum err            e     = vector_copy(v, &below);
    CHECK(e == ERR_OK);
    return vector_merge(v, &s->more);
}

void
seen_flatten(struct seen_marks *s)
{
    struct vector all;
    if (!s->below)
        return;
    vector_init(&all);
    /* ERR_LIMIT means that the client's cursor has more unknown streams than fit beside ours.
     * Dropping one of them repeats messages to the client, which is better than losing any. */
    enum err e = seen_vector(s, &all);
    (void)e;
    seen_fini(s);
    s->more = all;
}

void
seen_copy(struct seen_marks *s, const struct seen_marks *from)
{
    seen_unshare(s);
    seen_share(s, from->below);
    enum err e = vector_copy(&s->more, &from->more);
    CHECK(e == ERR_OK);
}

static bool
covers_marks(const struct seen_marks *a, const struct mark *at, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (seen_seq(a, at[i].stream) < at[i].seq)
            return false;
    return true;
}

static bool
has_all(const struct seen_marks *a, const struct seen_marks *b)
{
    return covers_marks(a, b->below ? b->below->at : NULL, below_count(b)) &&
           covers_marks(a, b->more.at, b->more.count);
}

bool
seen_is_same(const struct seen_marks *a, const struct seen_marks *b)
{
    if (a->below == b->below)
        return a->more.count == b->more.count &&
               (a->more.count == 0 ||
                memcmp(a->more.at, b->more.at, a->more.count * sizeof *a->more.at) == 0);
    return below_count(a) + below_count(b) <= COMPARED_MAX && has_all(a, b) && has_all(b, a);
}
