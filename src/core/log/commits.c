#include "core/log/commits.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/types/page.h"

#include <string.h>

void
commits_init(struct commits *c)
{
    *c = (struct commits){.id_next = 1};
    buf_init(&c->failed, 0);
}

static struct pending *
at(const struct commits *c, uint32_t i)
{
    return &c->ring[(c->first + i) & (c->cap - 1)];
}

static bool
take_failed(struct commits *c, struct pending *p)
{
    if (c->failed.n == 0)
        return false;
    memcpy(p, buf_str(&c->failed).p, sizeof *p);
    buf_consume(&c->failed, sizeof *p);
    return true;
}

void
commits_fini(struct commits *c)
{
    for (struct pending p; take_failed(c, &p);)
        blob_drop(p.batch);
    buf_fini(&c->failed);
    for (uint32_t i = c->count - c->waiting; i < c->count; i++)
        blob_drop(at(c, i)->commit.known); /* the store never got this reference */
    for (uint32_t i = 0; i < c->count; i++) {
        blob_drop(at(c, i)->batch);
        blob_drop(at(c, i)->whole);
        gap_list_drop(at(c, i)->gaps);
    }
    mem_free(c->ring);
}

static size_t
bytes_of(const struct pending *p)
{
    size_t bytes = (p->batch ? batch_bytes(p->batch) : 0) + (p->whole ? batch_bytes(p->whole) : 0);
    for (uint32_t i = 0; p->gaps && i < p->gaps->count; i++)
        bytes += batch_bytes(p->gaps->at[i]);
    return bytes;
}

static void
grow(struct commits *c)
{
    struct commits bigger = *c;
    bigger.cap            = c->cap > 0 ? c->cap * 2 : 64;
    bigger.ring           = mem_new(bigger.cap * sizeof *bigger.ring);
    bigger.first          = 0;
    for (uint32_t i = 0; i < c->count; i++)
        bigger.ring[i] = *at(c, i);
    mem_free(c->ring);
    *c = bigger;
}

static bool
is_carrier(const struct pending *p)
{
    return (p->batch || p->gaps) && !p->is_visible;
}

void
commits_add(struct commits *c, struct out *out, const struct pending *p)
{
    if (c->count == c->cap)
        grow(c);
    struct pending *slot = at(c, c->count++);
    *slot                = *p;
    slot->commit.id      = c->id_next++;
    slot->commit.batch   = p->batch;
    slot->commit.gaps    = p->gaps;
    size_t bytes         = bytes_of(p);
    c->bytes += bytes;
    c->waiting_bytes += bytes;
    c->waiting++;
    c->carriers += is_carrier(p);
    c->own += is_carrier(p) && p->own;
    if (!p->is_visible)
        slot->arrived = c->now;
    if (!p->is_deferred)
        commits_flush(c, out);
}

void
commits_flush(struct commits *c, struct out *out)
{
    for (; c->waiting > 0; c->waiting--) {
        const struct pending *p = at(c, c->count - c->waiting);
        struct effect         e = {.kind = EFFECT_PERSIST, .persist = p->commit};
        e.persist.waited_ms     = (uint32_t)mono_since(c->now, p->arrived);
        e.persist.is_followed   = c->waiting > 1;
        if (p->batch)
            blob_keep(p->batch);
        gap_list_keep(p->gaps);
        out_add(out, &e);
    }
    c->waiting_bytes = 0;
}

struct pending *
commits_next_to_show(struct commits *c)
{
    for (; c->checked < c->count; c->checked++) {
        struct pending *next = at(c, c->checked);
        if (!next->is_visible && (next->commit.kind == COMMIT_BATCH || next->gaps))
            return next->is_deferred ? next : NULL;
    }
    return NULL;
}

struct pending
commits_show(struct commits *c, struct pending *next)
{
    next->is_visible = true;
    c->visible_bytes += bytes_of(next);
    c->carriers--;
    c->own -= next->own;
    return *next;
}

void
commits_set_aside(struct commits *c, const struct pending *p)
{
    blob_keep(p->batch);
    c->visible_bytes += bytes_of(p);
    CHECK(buf_add(&c->failed, (struct str){(const uint8_t *)p, sizeof *p}) == ERR_OK);
}

void
commits_retry(struct commits *c, struct out *out)
{
    for (struct pending p; take_failed(c, &p);)
        commits_add(c, out, &p);
    buf_clear_free(&c->failed);
    commits_flush(c, out);
}

struct pending
commits_take(struct commits *c, uint64_t id)
{
    CHECK(c->count > c->waiting);
    struct pending p = *at(c, 0);
    CHECK(p.commit.id == id);
    c->first = (c->first + 1) & (c->cap - 1);
    c->count--;
    c->bytes -= bytes_of(&p);
    c->carriers -= is_carrier(&p);
    c->own -= is_carrier(&p) && p.own;
    c->checked -= c->checked > 0;
    c->visible_bytes -= p.is_visible ? bytes_of(&p) : 0;
    return p;
}
