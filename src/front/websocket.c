#include "front/websocket.h"

#include "base/big_endian.h"
#include "base/mem.h"
#include "codec/base64.h"
#include "base/sha1.h"

#include <wslay/wslay.h>

struct websocket {
    wslay_event_context_ptr frames;
    struct str              in;            /* the unread input of the current call */
    struct buf             *payload, *out; /* the output buffers of the current call */
    bool                    is_control;    /* the current frame is a control frame */
    bool                    carries_lines;
    bool has_wrong_type; /* a frame of the other type came; all later data is ignored */
    bool is_in_message;  /* the last frame of a message has not begun yet */
    /* The number of bytes passed to wslay, and the total size of all frames that have begun. */
    uint64_t taken_bytes, frames_bytes;
    uint64_t (*random)(void); /* only for a client */
    struct buf last_frames;   /* see websocket_postpone_end() */
};

enum { SHORT_MAX = 125, MASK_BYTES = 4, HEAD_BYTES_MAX = 10 };

/* The size of a frame's extended length field.  wslay accepts only the shortest form. */
static size_t
length_bytes_of(uint64_t payload_bytes)
{
    return payload_bytes <= SHORT_MAX ? 0 : payload_bytes <= UINT16_MAX ? 2 : 8;
}

static uint64_t
client_frame_bytes(uint64_t payload_bytes)
{
    return 2 + length_bytes_of(payload_bytes) + MASK_BYTES + payload_bytes;
}

static ssize_t
copy_front(struct str *in, uint8_t *to, size_t n)
{
    struct str part = str_cut(*in, 0, n);
    memcpy(to, part.p, part.n);
    *in = str_cut(*in, part.n, in->n);
    return (ssize_t)part.n;
}

/* ---- callbacks of wslay ---- */

static ssize_t
supply_input(wslay_event_context_ptr frames, uint8_t *to, size_t n, int flags, void *websocket)
{
    struct websocket *w = websocket;
    (void)flags;
    if (w->in.n == 0) {
        wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
        return -1;
    }
    return copy_front(&w->in, to, n);
}

static ssize_t
collect_output(wslay_event_context_ptr frames, const uint8_t *bytes, size_t n, int flags,
               void *websocket)
{
    struct websocket *w = websocket;
    (void)frames;
    (void)flags;
    CHECK(buf_add(w->out, (struct str){bytes, n}) == ERR_OK);
    return (ssize_t)n;
}

static void
on_frame(wslay_event_context_ptr frames, const struct wslay_event_on_frame_recv_start_arg *frame,
         void *websocket)
{
    struct websocket *w = websocket;
    w->is_control       = wslay_is_ctrl_frame(frame->opcode);
    w->frames_bytes += client_frame_bytes(frame->payload_length);
    if (!w->is_control)
        w->is_in_message = !frame->fin;
    if (frame->opcode != (w->carries_lines ? WSLAY_BINARY_FRAME : WSLAY_TEXT_FRAME) ||
        w->has_wrong_type)
        return;
    w->has_wrong_type = true;
    wslay_event_queue_close(frames, WSLAY_CODE_UNSUPPORTED_DATA, NULL, 0);
}

static void
on_payload(wslay_event_context_ptr frames, const struct wslay_event_on_frame_recv_chunk_arg *chunk,
           void *websocket)
{
    struct websocket *w = websocket;
    (void)frames;
    if (!w->is_control && !w->has_wrong_type)
        CHECK(buf_add(w->payload, (struct str){chunk->data, chunk->data_length}) == ERR_OK);
}

static void
on_message_end(wslay_event_context_ptr frames, const struct wslay_event_on_msg_recv_arg *message,
               void *websocket)
{
    struct websocket *w = websocket;
    (void)frames;
    if (w->carries_lines && message->opcode == WSLAY_TEXT_FRAME && !w->has_wrong_type)
        CHECK(buf_add(w->payload, STR("\n")) == ERR_OK);
}

static int
supply_mask(wslay_event_context_ptr frames, uint8_t *to, size_t n, void *websocket)
{
    (void)frames;
    be_put(to, ((struct websocket *)websocket)->random(), n);
    return 0;
}

static const struct wslay_event_callbacks callbacks = {
    .recv_callback                = supply_input,
    .send_callback                = collect_output,
    .genmask_callback             = supply_mask,
    .on_frame_recv_start_callback = on_frame,
    .on_frame_recv_chunk_callback = on_payload,
    .on_msg_recv_callback         = on_message_end,
};

/* ---- the interface ---- */

struct websocket *
websocket_new(void)
{
    struct websocket *w = mem_new(sizeof *w);
    CHECK(wslay_event_context_server_init(&w->frames, &callbacks, w) == 0);
    wslay_event_config_set_no_buffering(w->frames, 1);
    return w;
}

struct websocket *
websocket_new_for_lines(void)
{
    struct websocket *w = websocket_new();
    w->carries_lines    = true;
    return w;
}

struct websocket *
websocket_new_client(uint64_t (*random)(void))
{
    struct websocket *w = mem_new(sizeof *w);
    w->random           = random;
    CHECK(wslay_event_context_client_init(&w->frames, &callbacks, w) == 0);
    wslay_event_config_set_no_buffering(w->frames, 1);
    return w;
}

void
websocket_send(struct websocket *w, struct str payload, struct buf *out)
{
    const struct wslay_event_msg message = {WSLAY_BINARY_FRAME, payload.p, payload.n};
    w->out                               = out;
    if (wslay_event_queue_msg(w->frames, &message) == 0)
        wslay_event_send(w->frames);
}

void
websocket_free(struct websocket *w)
{
    if (!w)
        return;
    wslay_event_context_free(w->frames);
    buf_fini(&w->last_frames);
    mem_free(w);
}

enum err
websocket_receive(struct websocket *w, struct str in, struct buf *payload, struct buf *out)
{
    w->in      = in;
    w->payload = payload;
    w->out     = out;
    w->taken_bytes += in.n;
    bool works = wslay_event_recv(w->frames) == 0;
    /* Also sends the close frame after an error. */
    works = wslay_event_send(w->frames) == 0 && works;
    return works && !w->has_wrong_type && wslay_event_want_read(w->frames) ? ERR_OK : ERR_REFUSED;
}

bool
websocket_was_closed(const struct websocket *w)
{
    return wslay_event_get_close_received(w->frames);
}

void
websocket_postpone_end(struct websocket *w, struct str last_frames)
{
    CHECK(buf_add(&w->last_frames, last_frames) == ERR_OK);
}

bool
websocket_is_end_postponed(const struct websocket *w)
{
    return w->last_frames.n > 0;
}

bool
websocket_find_next(const struct websocket *w, size_t *rest_bytes)
{
    if (w->is_in_message || w->taken_bytes > w->frames_bytes)
        return false;
    *rest_bytes = (size_t)(w->frames_bytes - w->taken_bytes);
    return true;
}

static ssize_t
supply_frame_input(uint8_t *to, size_t n, int flags, void *in)
{
    (void)flags;
    return ((struct str *)in)->n > 0 ? copy_front(in, to, n) : -1;
}

size_t
websocket_unwrap_frames(struct str in, struct buf *payload)
{
    static const struct wslay_frame_callbacks input = {.recv_callback = supply_frame_input};
    wslay_frame_context_ptr                   frames;
    struct wslay_frame_iocb                   frame;
    size_t                                    used = 0, whole = payload->n;
    CHECK(wslay_frame_context_init(&frames, &input, &in) == 0);
    while (wslay_frame_recv(frames, &frame) >= 0 && frame.opcode == WSLAY_BINARY_FRAME &&
           frame.fin && frame.mask && frame.rsv == 0) {
        CHECK(buf_add(payload, (struct str){frame.data, frame.data_length}) == ERR_OK);
        if (payload->n - whole < frame.payload_length)
            continue;
        used += (size_t)client_frame_bytes(frame.payload_length);
        whole = payload->n;
    }
    wslay_frame_context_free(frames);
    payload->n = whole;
    return used;
}

void
websocket_end(struct websocket *w, struct buf *out)
{
    w->out = out;
    if (websocket_is_end_postponed(w))
        CHECK(buf_add(out, buf_str(&w->last_frames)) == ERR_OK);
    else if (wslay_event_queue_close(w->frames, WSLAY_CODE_NORMAL_CLOSURE, NULL, 0) == 0)
        wslay_event_send(w->frames);
}

void
websocket_frame(struct buf *out, size_t at)
{
    websocket_frame_before(out, at, 0);
}

/* Returns the size of the header. */
static size_t
encode_head(uint8_t head[HEAD_BYTES_MAX], uint8_t first, size_t payload_bytes)
{
    enum { TWO_BYTES = 126, EIGHT_BYTES = 127 };
    size_t length_bytes = length_bytes_of(payload_bytes);
    head[0]             = first;
    head[1]             = length_bytes == 0   ? (uint8_t)payload_bytes
                          : length_bytes == 2 ? TWO_BYTES
                                              : EIGHT_BYTES;
    be_put(head + 2, payload_bytes, length_bytes);
    return 2 + length_bytes;
}

void
websocket_write_text(struct buf *out, enum websocket_text_part part, struct str text)
{
    uint8_t head[HEAD_BYTES_MAX];
    buf_append(out, (struct str){head, encode_head(head, (uint8_t)part, text.n)});
    buf_append(out, text);
}

void
websocket_frame_before(struct buf *out, size_t at, size_t more)
{
    enum { BINARY_LAST = 0x82 };
    uint8_t head[HEAD_BYTES_MAX], *room;
    size_t  here = out->n - at, head_bytes = encode_head(head, BINARY_LAST, here + more);
    CHECK(buf_room(out, head_bytes, &room) == ERR_OK);
    buf_grew(out, head_bytes);
    uint8_t *begin = out->p + out->start + at;
    memmove(begin + head_bytes, begin, here);
    memcpy(begin, head, head_bytes);
}

void
websocket_accept(struct buf *out, struct str key)
{
    uint8_t    digest[SHA1_BYTES];
    struct buf text;
    buf_init(&text, 0);
    CHECK(buf_add(&text, key) == ERR_OK);
    CHECK(buf_add(&text, STR("258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) == ERR_OK);
    sha1(buf_str(&text), digest);
    buf_fini(&text);
    CHECK(base64_encode(out, (struct str){digest, sizeof digest}) == ERR_OK);
}
