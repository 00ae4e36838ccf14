#include "server/peers/peer_queue.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "codec/parts.h"

struct item {
    struct list      in_queue, in_urgent;
    void            *frame; /* the encoded frame: a blob, with one reference */
    struct str       body;  /* a large body that follows the frame, or empty */
    void            *blob;  /* the blob that holds `body`, with one reference; or NULL */
    enum send_reason why;
};

void
peer_queue_init(struct peer_queue *q)
{
    *q = (struct peer_queue){0};
    list_init(&q->items);
    list_init(&q->group_items);
    list_init(&q->answer_items);
}

static struct parts_frame
frame_of(const struct item *it)
{
    return (struct parts_frame){{it->frame, blob_bytes(it->frame)}, it->body};
}

static size_t
bytes_of(const struct parts_frame *f)
{
    return f->frame.n + f->body.n;
}

static void
drop_item(struct item *it)
{
    list_remove(&it->in_queue);
    list_remove(&it->in_urgent);
    blob_drop(it->frame);
    blob_drop(it->blob);
    mem_free(it);
}

void
peer_queue_fini(struct peer_queue *q)
{
    LIST_EACH(at, &q->items)
    {
        drop_item(LIST_OF(at, struct item, in_queue));
    }
    peer_queue_init(q);
}

static void
add_item(struct peer_queue *q, struct item with)
{
    struct item *it = mem_new(sizeof *it);
    *it             = with;
    blob_keep(it->frame);
    if (it->blob)
        blob_keep(it->blob);
    list_push_back(&q->items, &it->in_queue);
    list_init(&it->in_urgent);
    if (it->why == SEND_GROUP || it->why == SEND_ANSWER)
        list_push_back(it->why == SEND_GROUP ? &q->group_items : &q->answer_items, &it->in_urgent);
    struct parts_frame f = frame_of(it);
    q->bytes += bytes_of(&f);
}

void
peer_queue_add(struct peer_queue *q, void *frame, enum send_reason why)
{
    add_item(q, (struct item){.frame = frame, .why = why});
}

void
peer_queue_add_large(struct peer_queue *q, void *frame, struct str body, void *blob,
                     enum send_reason why)
{
    CHECK(q->slices);
    add_item(q, (struct item){.frame = frame, .body = body, .blob = blob, .why = why});
}

bool
peer_queue_take(struct peer_queue *q, size_t slice_bytes, struct buf *out)
{
    if (list_is_empty(&q->items))
        return false;
    struct list *urgent =
        q->prefers_groups && !list_is_empty(&q->group_items) ? &q->group_items : &q->answer_items;
    if (q->at == 0 && !list_is_empty(urgent))
        list_move_front(&q->items, &LIST_OF(urgent->next, struct item, in_urgent)->in_queue);
    struct item       *it     = LIST_OF(q->items.next, struct item, in_queue);
    struct parts_frame f      = frame_of(it);
    size_t             before = q->at;
    if (q->slices && bytes_of(&f) > WIRE_HEAD_BYTES + SLICE_BYTES_MAX) {
        if (!parts_cut(out, &f, slice_bytes, &q->at)) {
            q->bytes -= q->at - before;
            return true;
        }
    } else {
        CHECK(buf_add(out, f.frame) == ERR_OK);
    }
    q->bytes -= bytes_of(&f) - before;
    q->at = 0;
    drop_item(it);
    return true;
}

void
peer_queue_withdraw(struct peer_queue *q, enum send_reason why, struct buf *out)
{
    LIST_EACH(node, &q->items)
    {
        struct item       *it   = LIST_OF(node, struct item, in_queue);
        struct parts_frame f    = frame_of(it);
        size_t             sent = node == q->items.next ? q->at : 0;
        if (it->why != why)
            continue;
        if (sent > 0)
            parts_give_up(out, &f, sent);
        q->at -= sent;
        q->bytes -= bytes_of(&f) - sent;
        drop_item(it);
    }
}
