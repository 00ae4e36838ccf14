#include "front/http/gzip.h"

#include "base/mem.h"

#define ZLIB_CONST
#include <zlib.h>

enum { WITH_GZIP_HEADER = 16 };

struct gzip {
    z_stream stream;
};

struct gzip *
gzip_new(struct str input)
{
    struct gzip *g = mem_new(sizeof *g);
    g->stream      = (z_stream){.next_in = input.p, .avail_in = (uInt)input.n};
    CHECK(inflateInit2(&g->stream, MAX_WBITS + WITH_GZIP_HEADER) == Z_OK);
    return g;
}

enum err
gzip_read(struct gzip *g, struct buf *out, size_t bytes)
{
    z_stream *z = &g->stream;
    int       result;
    CHECK(buf_room(out, bytes, &z->next_out) == ERR_OK);
    z->avail_out = (uInt)bytes;
    do {
        result = inflate(z, Z_NO_FLUSH);
        if (result == Z_STREAM_END && z->avail_in > 0)
            result = inflateReset(z);
    } while (result == Z_OK && z->avail_out > 0);
    buf_grew(out, bytes - z->avail_out);
    return result == Z_OK ? ERR_MORE : result == Z_STREAM_END ? ERR_OK : ERR_PROTO;
}

void
gzip_free(struct gzip *g)
{
    if (g)
        inflateEnd(&g->stream);
    mem_free(g);
}
