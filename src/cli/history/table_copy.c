/* table_copy.c - keeps the rows of a table in a temporary file, for the second pass.
 *
 * The file consists of chunks, each preceded by its size.  A row holds the distance in lines from
 * the previous row, the two counts of struct table_row, and the cells.  A cell is stored as length
 * plus 1 and text, or as 0 if the previous row has the same cell.  In a table with one value in
 * each row, either the name or the time repeats, so the copy takes about half the room. */
#include "cli/history/table.h"

#include "base/varint_buf.h"

enum { CHUNK_BYTES = 64 << 10 };

static bool
write_chunk(struct table_copy *c)
{
    const size_t bytes      = c->chunk.n;
    bool         is_written = bytes == 0 || (fwrite(&bytes, sizeof bytes, 1, c->file) == 1 &&
                                     fwrite(c->chunk.p, bytes, 1, c->file) == 1);
    buf_reset(&c->chunk);
    c->cell_count = 0;
    return is_written;
}

bool
table_copy_write(struct table_copy *c, const struct table_row *row, uint64_t line)
{
    uint8_t *room;
    size_t   bytes = (3 + row->count) * VARINT_BYTES_MAX;
    for (size_t i = 0; i < row->count; i++)
        bytes += row->cell[i].n;
    CHECK(buf_room(&c->chunk, bytes, &room) == ERR_OK);
    uint8_t *end = room + varint_put(room, line - c->line);
    end += varint_put(end, row->count);
    end += varint_put(end, row->used_count);
    for (size_t i = 0; i < row->count; i++) {
        const struct str cell = row->cell[i];
        if (i < c->cell_count &&
            str_eq(cell, (struct str){c->chunk.p + c->cell[i].at, c->cell[i].bytes})) {
            *end++ = 0;
            continue;
        }
        end += varint_put(end, cell.n + 1);
        c->cell[i].at    = (uint32_t)(end - c->chunk.p);
        c->cell[i].bytes = (uint32_t)str_copy(&end, cell).n;
    }
    buf_grew(&c->chunk, (size_t)(end - room));
    c->cell_count = row->count;
    c->line       = line;
    return c->chunk.n < CHUNK_BYTES || write_chunk(c);
}

bool
table_copy_reset(struct table_copy *c)
{
    buf_reset(&c->chunk);
    c->unread = STR("");
    c->line = c->cell_count = 0;
    return fseeko(c->file, 0, SEEK_SET) == 0;
}

bool
table_copy_rewind(struct table_copy *c)
{
    return write_chunk(c) && fflush(c->file) == 0 && table_copy_reset(c);
}

static bool
read_chunk(struct table_copy *c)
{
    size_t   bytes;
    uint8_t *room;
    if (fread(&bytes, sizeof bytes, 1, c->file) != 1 ||
        buf_room(&c->chunk, bytes, &room) != ERR_OK || fread(room, bytes, 1, c->file) != 1)
        return false;
    c->unread = (struct str){room, bytes};
    return true;
}

static inline uint64_t
take_number(struct str *rest)
{
    uint64_t number = 0;
    CHECK(varint_take(rest, &number));
    return number;
}

bool
table_copy_read(struct table_copy *c, struct table_row *row, uint64_t *line)
{
    if (c->unread.n == 0 && !read_chunk(c))
        return false;
    struct str rest = c->unread;
    *line           = c->line += take_number(&rest);
    row->count      = (size_t)take_number(&rest);
    row->used_count = (size_t)take_number(&rest);
    for (size_t i = 0; i < row->count; i++) {
        const size_t head = (size_t)take_number(&rest);
        if (head > 0) {
            row->cell[i] = str_cut(rest, 0, head - 1);
            rest         = str_cut(rest, head - 1, rest.n);
        }
    }
    c->unread = rest;
    return true;
}
