#include "front/pieces.h"

#include "tests/unit.h"

#include "base/blob.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "codec/json_write.h"

#include <string.h>

enum { BYTES = 3 * PIECE_BYTES + 1001 };

/* Appends all pieces of `bytes` to `out`, and returns the number of pieces. */
static size_t
tell(struct buf *out, struct str bytes, const char *name, bool is_chunked)
{
    struct pieces p;
    struct str    piece;
    size_t        count  = 0;
    void         *memory = blob_new(bytes.n);
    memcpy(memory, bytes.p, bytes.n);
    enum piece_framing framing = is_chunked ? PIECES_IN_CHUNKS : PIECES_PLAIN;
    pieces_init(&p, &(struct large_body){{memory, bytes.n}, memory, name, framing, {0, 0}});
    blob_drop(memory);
    assert_int_equal(pieces_left(&p), bytes.n);
    for (enum err e; (e = pieces_next(&p, &piece)) != ERR_STALE;)
        if (e == ERR_OK) {
            assert_int_equal(buf_add(out, piece), ERR_OK);
            count++;
        }
    assert_int_equal(pieces_left(&p), 0);
    pieces_fini(&p);
    return count;
}

static uint8_t body[BYTES + 64];

/* Broken if a client gets a large body truncated, changed or without its framing. */
static void
raw_bytes_come_whole(void **state)
{
    (void)state;
    struct buf out;
    buf_init(&out, 0);
    for (size_t i = 0; i < BYTES; i++)
        body[i] = (uint8_t)(i * 7);
    assert_int_equal(tell(&out, (struct str){body, BYTES}, NULL, false), 4);
    assert_true(str_eq(buf_str(&out), (struct str){body, BYTES}));
    buf_reset(&out);
    tell(&out, (struct str){body, 5}, NULL, true);
    assert_int_equal(out.n, 5 + 5);
    assert_memory_equal(buf_str(&out).p, "5\r\n", 3);
    buf_fini(&out);
}

/* Broken if a large text is encoded differently from a short one.  A piece may end at a multi-byte
 * character, or at one that is escaped. */
static void
text_is_as_json_writes_it(void **state)
{
    (void)state;
    static const char part[] = "a\"\xc3\xa4\n\xe2\x82\xac\xf0\x9f\x98\x80";
    struct buf        out, wanted;
    buf_init(&out, 0);
    buf_init(&wanted, 0);
    for (size_t shift = 0; shift < sizeof part; shift++) {
        size_t n = BYTES - BYTES % (sizeof part - 1);
        for (size_t i = 0; i < n; i++)
            body[i] = (uint8_t)part[i % (sizeof part - 1)];
        memset(body + n, 'x', shift);
        memmove(body + shift, body, n - shift);
        memset(body, 'x', shift);
        while (!utf8_is_valid((struct str){body, n}))
            n--;
        buf_reset(&out);
        buf_reset(&wanted);
        assert_int_equal(buf_add(&wanted, STR(",\"body\":")), ERR_OK);
        assert_int_equal(json_add_text(&wanted, (struct str){body, n}), ERR_OK);
        tell(&out, (struct str){body, n}, "body", false);
        assert_true(str_eq(buf_str(&out), buf_str(&wanted)));
    }
    buf_fini(&out);
    buf_fini(&wanted);
}

/* Broken if one byte that is not UTF-8, at the very end of the body, makes the answer invalid
 * JSON. */
static void
what_is_no_text_is_base64(void **state)
{
    (void)state;
    struct buf out, wanted;
    buf_init(&out, 0);
    buf_init(&wanted, 0);
    memset(body, 'a', BYTES);
    body[BYTES - 1] = 0xff;
    assert_int_equal(buf_add(&wanted, STR(",\"message_base64\":\"")), ERR_OK);
    assert_int_equal(base64_encode(&wanted, (struct str){body, BYTES}), ERR_OK);
    assert_int_equal(buf_add(&wanted, STR("\"")), ERR_OK);
    tell(&out, (struct str){body, BYTES}, "message", false);
    assert_true(str_eq(buf_str(&out), buf_str(&wanted)));
    buf_fini(&out);
    buf_fini(&wanted);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(raw_bytes_come_whole),
        cmocka_unit_test(text_is_as_json_writes_it),
        cmocka_unit_test(what_is_no_text_is_base64),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
