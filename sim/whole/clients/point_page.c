#include "sim/whole/clients/point_page.h"

#include "base/varint_buf.h"
#include "history/series/block.h"

void
point_page_write(struct buf *page, const char *topic, int64_t ms, uint32_t number,
                 const char *field)
{
    struct reading      fields[] = {{.field = STR("all"), .number = number},
                                    {.field = str_of(field), .number = 1}};
    const struct sample point    = {.ms = ms, .is_point = true, .count = 2, .reading = fields};
    struct block_coder *coder    = block_coder_new();
    struct buf          block = {0}, body = {0};
    block_encode(coder, &point, 1, &block);
    varint_append_text(&body, buf_str(&block));
    varint_append_text(page, str_of(topic));
    varint_append_text(page, buf_str(&body));
    buf_fini(&block);
    buf_fini(&body);
    block_coder_free(coder);
}

bool
point_page_read_field(struct str body, struct buf *field)
{
    struct block_coder *coder  = block_coder_new();
    struct samples      points = {0};
    struct str          block;
    bool                is_intact = varint_take_text(&body, &block) &&
                     block_decode(coder, block, (struct field_choice){0}, &points) == ERR_OK;
    for (uint32_t i = 0; is_intact && i < points.at->count; i++)
        if (!str_eq(points.at->reading[i].field, STR("all")))
            CHECK(buf_add(field, points.at->reading[i].field) == ERR_OK);
    samples_fini(&points);
    block_coder_free(coder);
    return is_intact;
}
