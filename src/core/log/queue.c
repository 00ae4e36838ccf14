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
    buf_init(&q->bytes, 0);
    buf_init(&q->uncopied, 0);
}

void
queue_fini(struct queue *q)
{
    uint64_t serial;
    queue_drop(q, &serial);
    buf_fini(&q->uncopied);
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

/* Takes over `memory`, or copies the body if that is NULL. */
static enum err
put(struct queue *q, const struct msg *m, struct buf *memory, uint64_t *serial)
{
    uint8_t *room;
    size_t   rest = m->topic.n + m->headers.n, copied = rest + (memory ? 0 : m->body.n);
    bool     is_long     = memory && body_is_large(m->body.n);
    size_t   short_bytes = q->short_bytes + rest + (is_long ? 0 : m->body.n);
    CHECK(m->topic.n <= TOPIC_BYTES_MAX && m->headers.n <= HEADERS_BYTES_MAX);
    if (q->count >= q->count_max || short_bytes > QUEUE_BYTES_MAX)
        return ERR_BUSY;
    if (!q->item) {
        q->item  = mem_new(QUEUE_MESSAGES_MAX * sizeof *q->item);
        q->front = mem_new(BATCH_MESSAGES_MAX * sizeof *q->front);
    }
    CHECK(buf_room(&q->bytes, copied, &room) == ERR_OK);
    buf_grew(&q->bytes, copied);
    str_copy(&room, m->topic);
    str_copy(&room, m->headers);
    if (memory) {
        const struct uncopied body = {m->body.p, buf_take(memory)};
        CHECK(buf_add(&q->uncopied, (struct str){(const uint8_t *)&body, sizeof body}) == ERR_OK);
    } else {
        str_copy(&room, m->body);
    }
    *item(q, q->count) = (struct queue_item){(uint16_t)m->topic.n, memory != NULL, false,
                                             (uint32_t)m->headers.n, (uint32_t)m->body.n};
    q->count++;
    q->body_bytes += m->body.n;
    q->short_bytes = short_bytes;
    if (is_long)
        count_long(q, 1, m->body.n);
    *serial = q->serial_next++;
    return ERR_OK;
}

enum err
queue_add(struct queue *q, const struct msg *m, uint64_t *serial)
{
    struct buf copy;
    if (!body_is_large(m->body.n))
        return put(q, m, NULL, serial);
    if (q->count >= q->count_max)
        return ERR_BUSY;
    buf_init(&copy, 0);
    CHECK(buf_add(&copy, m->body) == ERR_OK);
    struct msg copied = *m;
    copied.body       = buf_str(&copy);
    enum err e        = put(q, &copied, &copy, serial);
    buf_fini(&copy);
    return e;
}

enum err
queue_add_from(struct queue *q, const struct msg *m, struct buf *memory, uint64_t *serial)
{
    CHECK(m->body.n <= BODY_BYTES_MAX);
    /* Budgets count only the body, so little else may stay in memory with it. */
    bool is_worth_it = m->body.n >= UNCOPIED_BYTES_MIN && memory->cap - m->body.n <= m->body.n / 16;
    return put(q, m, is_worth_it || body_is_large(m->body.n) ? memory : NULL, serial);
}

bool
queue_takes(const struct queue *q)
{
    return q->count < q->count_max &&
           q->short_bytes + TOPIC_BYTES_MAX + HEADERS_BYTES_MAX + BATCH_BODY_BYTES_MAX <=
               QUEUE_BYTES_MAX;
}

bool
queue_takes_two(const struct queue *q)
{
    return queue_takes(q) && q->count + 1 < q->count_max;
}

void
queue_join_next(struct queue *q)
{
    item(q, q->count - 1)->has_sequel = true;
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

const struct uncopied *
queue_uncopied(const struct queue *q)
{
    return (const void *)buf_str(&q->uncopied).p;
}

size_t
queue_uncopied_count(const struct queue *q)
{
    return q->uncopied.n / sizeof(struct uncopied);
}

static bool
is_long_item(const struct queue_item *i)
{
    return i->is_uncopied && body_is_large(i->body_n);
}

const struct msg *
queue_front(struct queue *q, size_t rest, uint32_t *count)
{
    const uint8_t         *at       = buf_str(&q->bytes).p;
    const struct uncopied *uncopied = queue_uncopied(q);
    size_t                 bodies   = 0;
    uint32_t               n        = 0;
    CHECK(q->count > 0);
    uint32_t count_max = q->count < BATCH_MESSAGES_MAX ? q->count : BATCH_MESSAGES_MAX;
    if (is_long_item(item(q, 0)))
        count_max = 1;
    for (; n < count_max; n++) {
        const struct queue_item *i = item(q, n);
        struct msg              *m = &q->front[n];
        bodies += i->body_n;
        rest += i->topic_n + i->headers_n;
        if (n > 0 &&
            (bodies > BATCH_BODY_BYTES_MAX || rest > BATCH_REST_BYTES_MAX || is_long_item(i)))
            break;
        m->topic   = slice(&at, i->topic_n);
        m->headers = slice(&at, i->headers_n);
        m->body =
            i->is_uncopied ? (struct str){uncopied++->body, i->body_n} : slice(&at, i->body_n);
    }
    *count = n > 1 && n < q->count && item(q, n - 1)->has_sequel ? n - 1 : n;
    return q->front;
}

uint64_t
queue_take(struct queue *q, uint32_t count)
{
    uint64_t serial = q->serial_next - q->count;
    size_t   rest = 0, bodies = 0, uncopied = 0, long_before = q->long_bytes;
    CHECK(count <= q->count);
    for (uint32_t i = 0; i < count; i++) {
        const struct queue_item *it = item(q, i);
        bodies += it->body_n;
        rest += it->topic_n + it->headers_n;
        if (!it->is_uncopied)
            continue;
        uncopied += it->body_n;
        buf_consume(&q->uncopied, sizeof(struct uncopied));
        if (body_is_large(it->body_n))
            count_long(q, -1, it->body_n);
    }
    q->first = (q->first + count) % QUEUE_MESSAGES_MAX;
    q->count -= count;
    q->body_bytes -= bodies;
    q->short_bytes -= rest + bodies - (long_before - q->long_bytes);
    buf_consume(&q->bytes, rest + bodies - uncopied);
    return serial;
}

uint32_t
queue_drop(struct queue *q, uint64_t *serial)
{
    for (size_t i = 0; i < queue_uncopied_count(q); i++)
        mem_free(queue_uncopied(q)[i].memory);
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
