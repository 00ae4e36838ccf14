#include "history/store/points.h"

#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "history/store/keeper.h"

/* Adds the weights of the readings to *count, and a point without any as one. */
static bool
check_part(struct block_coder *coder, struct points_part *part, size_t *count)
{
    struct samples list     = {0};
    struct str     rest     = part->blocks, block;
    bool           is_valid = !client_topic_problem(part->topic);
    part->times             = SPAN_NONE;
    for (int i = 0; is_valid && rest.n > 0; i++) {
        is_valid = i < POINTS_BLOCKS_MAX && varint_take_text(&rest, &block) &&
                   block_decode(coder, block, (struct field_choice){0}, &list) == ERR_OK;
        for (size_t k = 0; k < list.count; k++) {
            *count += list.at[k].count > 0 ? sample_weight(&list.at[k]) : 1;
            part->times = span_hull(part->times, (struct span){list.at[k].ms, list.at[k].ms + 1});
        }
        samples_reset(&list);
    }
    samples_fini(&list);
    return is_valid && !span_is_empty(part->times);
}

bool
points_check_page(struct str bytes, struct points_page *page)
{
    struct block_coder *coder    = block_coder_new();
    size_t              count    = 0;
    bool                is_valid = true;
    for (page->count = 0; is_valid && bytes.n > 0 && page->count < POINTS_PARTS_MAX;) {
        struct points_part *part = &page->part[page->count++];
        is_valid                 = varint_take_text(&bytes, &part->topic) &&
                   varint_take_text(&bytes, &part->blocks) && check_part(coder, part, &count) &&
                   count <= POINTS_READINGS_MAX;
    }
    block_coder_free(coder);
    return is_valid && bytes.n == 0;
}

bool
points_meet(const struct entry *e, struct block_coder *coder, struct span times)
{
    struct samples none  = {0};
    struct str     rest  = e->body, block;
    bool           meets = false;
    for (int i = 0; !meets && i < POINTS_BLOCKS_MAX && varint_take_text(&rest, &block); i++) {
        struct span own = SPAN_NONE;
        meets = block_decode_part(coder, block, (struct field_choice){0}, &own, &none) == ERR_OK &&
                span_meets(own, times);
    }
    samples_fini(&none);
    return meets;
}

/* Deletions rely on READING_AHEAD_MS.  If a point lies further ahead, the broker's clock was
 * behind, so the point gets a later time for its message. */
bool
points_read_block(struct points_reader *r)
{
    const struct entry *e    = r->message;
    struct str          rest = str_cut(e->body, r->read_bytes, e->body.n), block;
    samples_reset(&r->list);
    if (r->block_count++ == POINTS_BLOCKS_MAX || !varint_take_text(&rest, &block) ||
        block_decode(r->coder, block, r->fields, &r->list) != ERR_OK) {
        samples_fini(&r->list);
        return false;
    }
    r->read_bytes = e->body.n - rest.n;
    for (struct sample *s = r->list.at; s < r->list.at + r->list.count; s++)
        *s = (struct sample){s->ms,
                             s->ns,
                             r->position++,
                             e->mark,
                             e->lamport,
                             time_max(r->message_ms, s->ms - READING_AHEAD_MS),
                             .is_point = true,
                             s->count,
                             s->reading};
    return true;
}
