#include "cli/history/point_pages.h"

#include "base/mem.h"
#include "base/varint_buf.h"
#include "history/series/block.h"
#include "history/store/points.h"

#include <pthread.h>
#include <stdlib.h>

/* A page ends after this many readings.  Each page costs the broker two syncs, but charts wait
 * while it counts a page, for about a microsecond a reading. */
enum { PAGE_READINGS = 100000, READING_BYTES = 16 }; /* few readings take more than the latter */

enum { STACK_BYTES = 1 << 20 }; /* musl gives a thread only 128 KiB */

/* The page that is on its way. */
struct shipment {
    page_sender *send;
    void        *ctx;
    struct buf   page;
    uint64_t     read_count;
    pthread_t    thread;
    bool         has_thread, has_failed;
};

struct packer {
    const struct spool *spool;
    size_t              bytes_max;
    struct shipment     shipment;
    bool                has_ended;

    struct spooled     *items; /* of one topic, and not packed yet */
    size_t              item_count, item_weight;
    struct samples      points; /* its arena also has the texts of the items */
    struct block_coder *coder;
    struct buf          block, part, page;
    size_t              part_count, reading_count; /* of the page */
};

static void *
run_shipment(void *arg)
{
    struct shipment *s = arg;
    s->has_failed      = !s->send(s->ctx, buf_str(&s->page), s->read_count);
    return NULL;
}

/* Waits for the previous page, and begins to send the current one unless that is empty. */
static void
send_page(struct packer *p)
{
    struct shipment *s = &p->shipment;
    if (s->has_thread)
        CHECK(pthread_join(s->thread, NULL) == 0);
    s->has_thread = false;
    p->has_ended  = s->has_failed;
    if (!p->has_ended && p->page.n > 0) {
        const struct buf spare = s->page;
        pthread_attr_t   attr;
        s->page       = p->page;
        p->page       = spare;
        s->read_count = p->spool->read_count;
        CHECK(pthread_attr_init(&attr) == 0 && pthread_attr_setstacksize(&attr, STACK_BYTES) == 0);
        s->has_thread = pthread_create(&s->thread, &attr, run_shipment, s) == 0;
        pthread_attr_destroy(&attr);
        if (!s->has_thread)
            run_shipment(s);
    }
    p->part_count = p->reading_count = 0;
    buf_reset(&p->page);
}

/* Returns the number of points that the part has taken. */
static size_t
add_part(struct packer *p, struct str topic, const struct sample *at, size_t count)
{
    size_t head_bytes = topic.n + 2 * (size_t)VARINT_BYTES_MAX;
    for (;;) {
        size_t taken = 0, cut = count / 2;
        buf_reset(&p->part);
        for (int i = 0; i < POINTS_BLOCKS_MAX && taken < count; i++) {
            buf_reset(&p->block);
            taken += block_encode(p->coder, at + taken, count - taken, &p->block);
            varint_append_text(&p->part, buf_str(&p->block));
        }
        if (count == 1 || (taken == count && head_bytes + p->part.n <= p->bytes_max))
            break;
        while (cut > 0 && at[cut - 1].ms >= time_floor(at[cut].ms, HOUR_MS))
            cut--;
        count = cut > 0 ? cut : count / 2;
    }
    if (p->page.n + head_bytes + p->part.n > p->bytes_max || p->part_count == POINTS_PARTS_MAX)
        send_page(p);
    varint_append_text(&p->page, topic);
    varint_append_text(&p->page, buf_str(&p->part));
    p->part_count++;
    return count;
}

static int
compare_times(const void *a, const void *b)
{
    const struct spooled *x = a, *y = b;
    return (x->time_ns > y->time_ns) - (x->time_ns < y->time_ns);
}

static void
count_points(struct spool_name *topic, const struct samples *list)
{
    topic->point_count += list->count;
    for (const struct sample *s = list->at; s < list->at + list->count; s++) {
        bool has_value = false;
        for (uint32_t i = 0; i < s->count && !has_value; i++)
            has_value = s->reading[i].kind != READING_END;
        topic->empty_count += !has_value;
    }
}

static void
pack_items(struct packer *p)
{
    struct samples *list         = &p->points;
    struct sample  *point        = NULL;
    struct reading *readings     = arena_take(&list->arena, (p->item_count + 1) * sizeof *readings);
    size_t          sorted_count = 1, weight = 0; /* the latter is that of the point */
    while (sorted_count < p->item_count &&
           p->items[sorted_count - 1].time_ns <= p->items[sorted_count].time_ns)
        sorted_count++;
    if (sorted_count < p->item_count)
        qsort(p->items, p->item_count, sizeof *p->items, compare_times);
    for (size_t i = 0; i < p->item_count; i++) {
        int64_t ns = p->items[i].time_ns, ms = time_index(ns, NS_PER_MS);
        size_t  own_weight = reading_weight(&p->items[i].reading);
        weight += own_weight;
        if (!point || ns != p->items[i - 1].time_ns || weight > SAMPLE_READINGS_MAX ||
            weight > p->bytes_max / READING_BYTES / 4) {
            weight = own_weight;
            point  = samples_extend(list, 1);
            *point = (struct sample){ms, (uint32_t)(ns - ms * NS_PER_MS), .is_point = true,
                                     .reading = readings + i};
        }
        point->reading[point->count++] = p->items[i].reading;
    }
    if (list->count > 0)
        count_points(p->items->name->topic, list);
    for (size_t done = 0; done < list->count && !p->has_ended;)
        done += add_part(p, p->items->topic, list->at + done, list->count - done);
    p->reading_count += p->item_weight;
    if (p->reading_count >= PAGE_READINGS)
        send_page(p);
    p->item_count = p->item_weight = 0;
    samples_reset(list);
}

void
point_pages_send(struct spool *spool, size_t bytes_max, page_sender *send, void *ctx)
{
    const size_t  items_usual = bytes_max / READING_BYTES, items_max = 8 * items_usual;
    struct packer p = {spool,
                       bytes_max,
                       {.send = send, .ctx = ctx},
                       .items = mem_new(items_max * sizeof *p.items),
                       .coder = block_coder_new()};
    for (size_t i = 0; i < spool->names.count; i++)
        spool->name[i]->point_count = spool->name[i]->empty_count = 0;
    spool_rewind(spool);
    for (struct spooled item; !p.has_ended && spool_next(spool, &item);) {
        if (p.item_weight >= items_max ||
            (p.item_count > 0 && !str_eq(item.topic, p.items->topic)) ||
            (p.item_weight >= items_usual &&
             p.items[p.item_count - 1].time_ns < time_floor(item.time_ns, HOUR_MS * NS_PER_MS)))
            pack_items(&p);
        if (item.reading.kind == READING_TEXT) {
            uint8_t *room     = arena_take(&p.points.arena, item.reading.text.n + 1);
            item.reading.text = str_copy(&room, item.reading.text);
        }
        p.item_weight += reading_weight(&item.reading);
        p.items[p.item_count++] = item;
    }
    pack_items(&p);
    send_page(&p);
    send_page(&p); /* this only waits for the last page */
    buf_fini(&p.shipment.page);
    mem_free(p.items);
    samples_fini(&p.points);
    block_coder_free(p.coder);
    buf_fini(&p.block);
    buf_fini(&p.part);
    buf_fini(&p.page);
}
