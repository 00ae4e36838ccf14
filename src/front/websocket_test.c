#include "front/websocket.h"

#include "base/mem.h"
#include "base/prng.h"
#include "tests/unit.h"

struct fixture {
    struct websocket *w;
    struct buf        payload, out;
};

static int
open_fixture(void **state)
{
    struct fixture *f = mem_new(sizeof *f);
    f->w              = websocket_new();
    buf_init(&f->payload, 0);
    buf_init(&f->out, 0);
    *state = f;
    return 0;
}

static int
close_fixture(void **state)
{
    struct fixture *f = *state;
    websocket_free(f->w);
    buf_fini(&f->payload);
    buf_fini(&f->out);
    mem_free(f);
    return 0;
}

static void
assert_bytes(const struct buf *got, struct str want)
{
    assert_int_equal(got->n, want.n);
    assert_memory_equal(buf_str(got).p, want.p, want.n);
}

/* Frames from a client, with a ping inside a fragmented message.  The mask is 0, so the payload is
 * readable. */
#define MASK "\0\0\0\0"
#define FRAMES                                                                                     \
    "\x02\x82" MASK "ab"                                                                           \
    "\x89\x81" MASK "p"                                                                            \
    "\x80\x81" MASK "c"                                                                            \
    "\x82\x81" MASK "d"

/* Broken if a packet in several frames, or several packets in one frame, do not form one stream. */
static void
payloads_make_a_stream_however_they_are_cut(void **state)
{
    struct fixture  *f   = *state;
    const struct str all = STR(FRAMES);
    for (size_t cut = 0; cut <= all.n; cut++) {
        buf_reset(&f->payload);
        buf_reset(&f->out);
        assert_int_equal(websocket_receive(f->w, str_cut(all, 0, cut), &f->payload, &f->out),
                         ERR_OK);
        assert_int_equal(websocket_receive(f->w, str_cut(all, cut, all.n), &f->payload, &f->out),
                         ERR_OK);
        assert_bytes(&f->payload, STR("abcd"));
        assert_bytes(&f->out, STR("\x8a\x01p"));
    }
}

/* Broken if a line ended at a fragment or a ping, or if a binary frame counted as a line. */
static void
text_messages_become_lines_however_they_are_cut(void **state)
{
    struct fixture  *f   = *state;
    const struct str all = STR("\x01\x82" MASK "ab"
                               "\x89\x81" MASK "p"
                               "\x80\x81" MASK "c"
                               "\x81\x81" MASK "d");
    websocket_free(f->w);
    f->w = websocket_new_for_lines();
    for (size_t cut = 0; cut <= all.n; cut++) {
        buf_reset(&f->payload);
        assert_int_equal(websocket_receive(f->w, str_cut(all, 0, cut), &f->payload, &f->out),
                         ERR_OK);
        assert_int_equal(websocket_receive(f->w, str_cut(all, cut, all.n), &f->payload, &f->out),
                         ERR_OK);
        assert_bytes(&f->payload, STR("abc\nd\n"));
    }
    assert_int_equal(websocket_receive(f->w, STR("\x82\x81" MASK "e"), &f->payload, &f->out),
                     ERR_REFUSED);
    assert_bytes(&f->payload, STR("abc\nd\n"));
}

static void
add_random_frame(struct buf *to, struct prng *r, bool *is_in_message)
{
    static const size_t  sizes[] = {0, 1, 125, 126, 5000, 65536};
    static const uint8_t mask[]  = {1, 2, 3, 4};
    enum { PING = 0x89, LAST = 0x80, BINARY = 2 };
    bool   is_ping = prng_below(r, 10) == 0;
    size_t n = sizes[prng_below(r, is_ping ? 3 : prng_below(r, 20) > 0 ? 5 : 6)], begin = to->n;
    websocket_frame_before(to, begin, n);
    to->p[begin + 1] |= 0x80;
    if (is_ping) {
        to->p[begin] = PING;
    } else {
        to->p[begin]   = *is_in_message ? 0 : BINARY;
        *is_in_message = prng_below(r, 6) == 0;
        to->p[begin] |= *is_in_message ? 0 : LAST;
    }
    assert_int_equal(buf_add(to, (struct str){mask, sizeof mask}), ERR_OK);
    for (uint8_t byte = (uint8_t)prng_next(r); n > 0; n--, byte++)
        assert_int_equal(buf_add(to, (struct str){&byte, 1}), ERR_OK);
}

/* Broken if the stream differs when a connection thread unwraps some of the frames. */
static void
frames_may_be_opened_elsewhere(void **state)
{
    struct fixture *alone = *state, *helped;
    struct prng     r     = {5};
    struct buf      sent;
    bool            is_in_message = false;
    size_t          opened        = 0, rest_bytes;
    open_fixture((void **)&helped);
    buf_init(&sent, 0);
    for (int i = 0; i < 2000; i++)
        add_random_frame(&sent, &r, &is_in_message);
    assert_int_equal(websocket_receive(alone->w, buf_str(&sent), &alone->payload, &alone->out),
                     ERR_OK);
    for (size_t at = 0, n; at < sent.n; at += n) {
        n             = 1 + (size_t)prng_below(&r, prng_below(&r, 2) ? 8 : 30000);
        struct str in = str_cut(buf_str(&sent), at, at + n);
        if (websocket_find_next(helped->w, &rest_bytes) && rest_bytes < in.n) {
            assert_int_equal(websocket_receive(helped->w, str_cut(in, 0, rest_bytes),
                                               &helped->payload, &helped->out),
                             ERR_OK);
            size_t used = websocket_unwrap_frames(str_cut(in, rest_bytes, in.n), &helped->payload);
            in          = str_cut(in, rest_bytes + used, in.n);
            opened += used;
        }
        assert_int_equal(websocket_receive(helped->w, in, &helped->payload, &helped->out), ERR_OK);
    }
    assert_bytes(&helped->payload, buf_str(&alone->payload));
    assert_int_equal(helped->out.n, alone->out.n);
    assert_true(opened > sent.n / 20);
    buf_fini(&sent);
    close_fixture((void **)&helped);
}

/* Broken if a thread lets a frame pass that has to end the connection. */
static void
broken_frames_are_not_opened_elsewhere(void **state)
{
    struct fixture  *f        = *state;
    const struct str broken[] = {STR("\x82\x01"
                                     "a"),
                                 STR("\xc2\x81" MASK "a"), STR("\x81\x81" MASK "a"),
                                 STR("\x80\x81" MASK "a"), STR("\x82\xfe\0\x01" MASK "a")};
    for (size_t i = 0; i < sizeof broken / sizeof *broken; i++)
        assert_int_equal(websocket_unwrap_frames(broken[i], &f->payload), 0);
    assert_int_equal(f->payload.n, 0);
}

/* Broken if the payload is not unmasked. */
static void
masks_are_taken_off(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(
        websocket_receive(f->w, STR("\x82\x85\1\2\3\4\x69\x67\x6f\x68\x6e"), &f->payload, &f->out),
        ERR_OK);
    assert_bytes(&f->payload, STR("hello"));
}

/* Broken if a text frame is taken for packets [MQTT-6.0.0-1], or the client is not told why the
 * connection ends. */
static void
text_ends_it(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(websocket_receive(f->w,
                                       STR("\x82\x81" MASK "a\x81\x81" MASK "b\x82\x81" MASK "c"),
                                       &f->payload, &f->out),
                     ERR_REFUSED);
    assert_bytes(&f->payload, STR("a"));
    assert_bytes(&f->out, STR("\x88\x02\x03\xeb"));
}

/* Broken if a client's close frame is not answered, or is answered twice. */
static void
an_end_is_answered_once(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(websocket_receive(f->w, STR("\x88\x82" MASK "\x03\xe8"), &f->payload, &f->out),
                     ERR_REFUSED);
    websocket_end(f->w, &f->out);
    assert_bytes(&f->out, STR("\x88\x02\x03\xe8"));
}

/* Broken if frames that a client must not send are accepted (RFC 6455, 5.1 and 5.2). */
static void
broken_frames_end_it(void **state)
{
    static const struct {
        const char *bytes;
        size_t      n;
    } wrong[] = {
        {"\x82\x01z", 3},                        /* no mask */
        {"\xc2\x81" MASK "z", 7},                /* a reserved bit */
        {"\x83\x81" MASK "z", 7},                /* a reserved opcode */
        {"\x80\x81" MASK "z", 7},                /* continues no message */
        {"\x89\xfe\0\x7e" MASK, 8},              /* a long ping */
        {"\x82\xff\xff\0\0\0\0\0\0\0" MASK, 14}, /* a length beyond 63 bits */
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        open_fixture(state);
        struct fixture *f     = *state;
        struct str      bytes = {(const uint8_t *)wrong[i].bytes, wrong[i].n};
        assert_int_equal(websocket_receive(f->w, bytes, &f->payload, &f->out), ERR_REFUSED);
        assert_int_equal(f->payload.n, 0);
        close_fixture(state);
    }
    *state = NULL;
}

/* Broken if a frame states a wrong length, or states it in a form that is not the shortest. */
static void
frames_say_their_length(void **state)
{
    static const struct {
        size_t     bytes;
        struct str head;
    } of[] = {
        {125, {(const uint8_t *)"\x82\x7d", 2}},
        {126, {(const uint8_t *)"\x82\x7e\0\x7e", 4}},
        {65535, {(const uint8_t *)"\x82\x7e\xff\xff", 4}},
        {65536, {(const uint8_t *)"\x82\x7f\0\0\0\0\0\1\0\0", 10}},
    };
    struct fixture *f = *state;
    for (size_t i = 0; i < sizeof of / sizeof *of; i++) {
        buf_reset(&f->out);
        assert_int_equal(buf_add(&f->out, STR("before")), ERR_OK);
        for (size_t k = 0; k < of[i].bytes; k++)
            assert_int_equal(buf_add(&f->out, STR("x")), ERR_OK);
        websocket_frame(&f->out, 6);
        struct str all = buf_str(&f->out);
        assert_int_equal(all.n, 6 + of[i].head.n + of[i].bytes);
        assert_true(str_eq(str_cut(all, 0, 6), STR("before")));
        assert_true(str_eq(str_cut(all, 6, 6 + of[i].head.n), of[i].head));
        assert_int_equal(all.p[6 + of[i].head.n], 'x');
    }
}

/* Broken if browsers would reject the handshake.  The example is from RFC 6455, section 1.3. */
static void
the_key_is_answered(void **state)
{
    struct fixture *f = *state;
    websocket_accept(&f->out, STR("dGhlIHNhbXBsZSBub25jZQ=="));
    assert_bytes(&f->out, STR("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="));
}

int
main(void)
{
#define WITH(test) cmocka_unit_test_setup_teardown(test, open_fixture, close_fixture)
    const struct CMUnitTest tests[] = {
        WITH(payloads_make_a_stream_however_they_are_cut),
        WITH(text_messages_become_lines_however_they_are_cut),
        WITH(frames_may_be_opened_elsewhere),
        WITH(broken_frames_are_not_opened_elsewhere),
        WITH(masks_are_taken_off),
        WITH(text_ends_it),
        WITH(an_end_is_answered_once),
        cmocka_unit_test(broken_frames_end_it),
        WITH(frames_say_their_length),
        WITH(the_key_is_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
