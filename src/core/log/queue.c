#include "core/log/queue.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/types/types_large.h"

#include <string.h>

size_t large_above_bytes = BATCH_BODY_BYTES_MAX;

void
queue_init(struct queue *q)
{
    *q = (struct queue){.serial_next = 1, .count_max = QUEUE_MESSAGES_MAX};
    buf_init(&q->bytes, QUEUE_BYTES_MAX);
}

void
queue_fini(struct queue *q)
{
    queue_take(q, q->count);
    buf_fini(&q->bytes);
    mem_free(q->item);
    mem_free(q->front);
}

static struct queue_item *
item(const struct queue *q, uint32_t i)
{
    return &q->item[(q->first + i) % QUEUE_MESSAGES_MAX];
}

static void
count_long(struct queue *q, int change, size_t body_n)
{
    q->long_count += (uint32_t)change;
    q->long_bytes += change > 0 ? body_n : -body_n;
    bool is_full = q->long_bytes >= QUEUE_LONG_BYTES || q->long_count == QUEUE_LONGS_MAX;
    q->count_max = is_full ? 0 : QUEUE_MESSAGES_MAX;
}

static uint8_t *
copy_to(uint8_t *room, struct str s)
{
    if (s.n > 0)
        memcpy(room, s.p, s.n);
    return room + s.n;
}

/* `body` is what of the body lies in `bytes`. */
static enum err
put(struct queue *q, const struct msg *m, struct str body, uint64_t *serial)
{
    uint8_t *room;
    size_t   n = m->topic.n + m->headers.n + body.n;
    CHECK(m->topic.n <= TOPIC_BYTES_MAX && m->headers.n <= HEADERS_BYTES_MAX);
    if (q->count >= q->count_max || buf_room(&q->bytes, n, &room) != ERR_OK)
        return ERR_BUSY;
    if (!q->item) {
        q->item  = mem_new(QUEUE_MESSAGES_MAX * sizeof *q->item);
        q->front = mem_new(BATCH_MESSAGES_MAX * sizeof *q->front);
    }
    copy_to(copy_to(copy_to(room, m->topic), m->headers), body);
    buf_grew(&q->bytes, n);
    *item(q, q->count) =
        (struct queue_item){(uint32_t)m->topic.n, (uint32_t)m->headers.n, (uint32_t)m->body.n};
    q->count++;
    q->body_bytes += m->body.n;
    *serial = q->serial_next++;
    return ERR_OK;
}

static enum err
put_long(struct queue *q, const struct msg *m, struct buf *memory, uint64_t *serial)
{
    enum err e = put(q, m, (struct str){0}, serial);
    if (e != ERR_OK)
        return e;
    q->longs[(q->long_first + q->long_count) % QUEUE_LONGS_MAX] =
        (struct queue_long){m->body.p, buf_take(memory)};
    count_long(q, 1, m->body.n);
    return ERR_OK;
}

enum err
queue_add(struct queue *q, const struct msg *m, uint64_t *serial)
{
    struct buf copy;
    if (!body_is_large(m->body.n))
        return put(q, m, m->body, serial);
    if (q->count >= q->count_max)
        return ERR_BUSY;
    buf_init(&copy, 0);
    CHECK(buf_add(&copy, m->body) == ERR_OK);
    struct msg copied = *m;
    copied.body       = buf_str(&copy);
    enum err e        = put_long(q, &copied, &copy, serial);
    buf_fini(&copy);
    return e;
}

enum err
queue_add_from(struct queue *q, const struct msg *m, struct buf *memory, uint64_t *serial)
{
    CHECK(m->body.n <= BODY_BYTES_MAX);
    return body_is_large(m->body.n) ? put_long(q, m, memory, serial) : put(q, m, m->body, serial);
}

bool
queue_takes(const struct queue *q)
{
    return q->count < q->count_max &&
           q->bytes.n + TOPIC_BYTES_MAX + HEADERS_BYTES_MAX + BATCH_BODY_BYTES_MAX <=
               QUEUE_BYTES_MAX;
}

bool
queue_has_full_batch(const struct queue *q)
{
    return q->count >= BATCH_MESSAGES_MAX || q->long_count > 0 ||
           q->body_bytes >= BATCH_BODY_BYTES_MAX;
}

static struct str
slice(const uint8_t **at, uint32_t n)
{
    struct str s = {*at, n};
    *at += n;
    return s;
}

/* The first one has a batch of its own. */
static const struct msg *
front_long(struct queue *q)
{
    const uint8_t           *at = buf_str(&q->bytes).p;
    const struct queue_item *i  = item(q, 0);
    q->front[0] =
        (struct msg){.topic = slice(&at, i->topic_n), .headers = slice(&at, i->headers_n)};
    q->front[0].body = (struct str){q->longs[q->long_first].body, i->body_n};
    return q->front;
}

const struct msg *
queue_front(struct queue *q, size_t rest, uint32_t *count)
{
    const uint8_t *at     = buf_str(&q->bytes).p;
    size_t         bodies = 0;
    uint32_t       n      = 0;
    CHECK(q->count > 0);
    *count = 1;
    if (q->long_count > 0 && body_is_large(item(q, 0)->body_n))
        return front_long(q);
    for (; n < q->count && n < BATCH_MESSAGES_MAX; n++) {
        const struct queue_item *i = item(q, n);
        bodies += i->body_n;
        rest += i->topic_n + i->headers_n;
        if (n > 0 && (bodies > BATCH_BODY_BYTES_MAX || rest > BATCH_REST_BYTES_MAX ||
                      (q->long_count > 0 && body_is_large(i->body_n))))
            break;
        q->front[n] = (struct msg){.topic   = slice(&at, i->topic_n),
                                   .headers = slice(&at, i->headers_n),
                                   .body    = slice(&at, i->body_n)};
    }
    *count = n;
    return q->front;
}

void *
queue_release_body(struct queue *q)
{
    if (q->long_count == 0 || !body_is_large(item(q, 0)->body_n))
        return NULL;
    struct queue_long *l      = &q->longs[q->long_first];
    void              *memory = l->memory;
    l->memory                 = NULL;
    return memory;
}

static void
drop_long(struct queue *q, size_t body_n)
{
    mem_free(q->longs[q->long_first].memory);
    q->long_first = (q->long_first + 1) % QUEUE_LONGS_MAX;
    count_long(q, -1, body_n);
}

uint64_t
queue_take(struct queue *q, uint32_t count)
{
    uint64_t serial = q->serial_next - q->count;
    size_t   bytes  = 0;
    CHECK(count <= q->count);
    for (uint32_t i = 0; i < count; i++) {
        const struct queue_item *it = item(q, i);
        q->body_bytes -= it->body_n;
        bytes += it->topic_n + it->headers_n;
        if (q->long_count > 0 && body_is_large(it->body_n))
            drop_long(q, it->body_n);
        else
            bytes += it->body_n;
    }
    q->first = (q->first + count) % QUEUE_MESSAGES_MAX;
    q->count -= count;
    buf_consume(&q->bytes, bytes);
    return serial;
}

uint32_t
queue_drop(struct queue *q, uint64_t *serial)
{
    uint32_t count = q->count;
    *serial        = queue_take(q, count);
    return count;
}

void
queue_trim(struct queue *q)
{
    if (q->count == 0)
        buf_clear_free(&q->bytes);
}
