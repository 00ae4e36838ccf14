/* websocket_fuzz.c - any bytes as frames of a WebSocket's client: however they are cut, the stream
 * in them is the same, and no longer than they are; and until the end so are the answers. */
#include "base/check.h"
#include "front/websocket.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

struct taken {
    struct buf payload, out;
    enum err   end;
};

/* In pieces of so many bytes, each in memory that ends where it ends. */
static struct taken
take(struct str in, size_t piece, bool carries_lines)
{
    struct websocket *w = carries_lines ? websocket_new_for_lines() : websocket_new();
    struct taken      t = {.end = ERR_OK};
    buf_init(&t.payload, in.n);
    buf_init(&t.out, 0);
    while (in.n > 0 && t.end == ERR_OK) {
        struct str part  = str_cut(in, 0, piece);
        uint8_t   *bytes = malloc(part.n);
        memcpy(bytes, part.p, part.n);
        t.end = websocket_receive(w, (struct str){bytes, part.n}, &t.payload, &t.out);
        in    = str_cut(in, part.n, in.n);
        free(bytes);
    }
    websocket_end(w, &t.out);
    websocket_free(w);
    return t;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    if (n < 2)
        return 0;
    struct str   in            = {data + 1, n - 1};
    bool         carries_lines = data[0] & 0x80;
    struct taken whole         = take(in, in.n, carries_lines),
                 parts         = take(in, 1 + data[0] % 16, carries_lines);
    /* Text that is not UTF-8 ends the stream at the start of the piece that has the wrong byte. */
    CHECK(carries_lines && whole.end != ERR_OK
              ? str_starts(buf_str(&parts.payload), buf_str(&whole.payload)) ||
                    str_starts(buf_str(&whole.payload), buf_str(&parts.payload))
              : str_eq(buf_str(&whole.payload), buf_str(&parts.payload)));
    CHECK(whole.end != ERR_OK || parts.end != ERR_OK ||
          str_eq(buf_str(&whole.out), buf_str(&parts.out)));
    struct taken *all[] = {&whole, &parts};
    for (int i = 0; i < 2; i++) {
        buf_fini(&all[i]->payload);
        buf_fini(&all[i]->out);
    }
    return 0;
}
