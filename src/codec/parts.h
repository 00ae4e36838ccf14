/* parts.h - splits a large data frame into PART frames, and reassembles it.
 *
 * A large frame would block a link between two brokers for so long that control frames, such as
 * pings, arrive too late.  The sender therefore cuts the frame's payload into slices, and sends
 * each slice as a PART frame.  Control frames may come between the slices, but other data frames
 * may not.
 *
 * So a link has at most one incomplete frame, of at most PARTS_BYTES_MAX.  The receiver's memory
 * grows with the bytes that have arrived, not with the announced length.  There is no timeout: a
 * frame that is never completed is kept as long as its link. */
#ifndef CODEC_PARTS_H
#define CODEC_PARTS_H

#include "codec/wire.h"

/* The receiver's state for one link. */
struct parts {
    struct buf payload; /* the slices received so far */
    uint8_t    kind;    /* kind of the incomplete frame; 0 if there is none */
    uint64_t   total;   /* announced length of the payload */
};

void parts_init(struct parts *p);
void parts_fini(struct parts *p);

/* Frees the memory of the last frame, unless a frame is incomplete. */
void parts_trim(struct parts *p);

/* Adds a received slice.
 *
 *     OK      The frame is complete.  *whole borrows from `p` until the next call.
 *     MORE    The frame is still incomplete, or the sender has abandoned it.
 *     PROTO   The slice is out of sequence, or the frame is malformed; see s->problem. */
MUST_USE enum err parts_add(struct parts *p, const struct frame_part *part, struct wire_scratch *s,
                            struct frame *whole);

/* A frame to send in slices.  Either `frame` is the output of wire_encode() and `body` is empty, or
 * `frame` is the output of wire_encode_long() and `body` is the large body that follows it. */
struct parts_frame {
    struct str frame, body;
};

/* Appends the next PART frame to `out`, with up to `bytes_max` bytes of the payload.  `bytes_max`
 * must not exceed SLICE_BYTES_MAX.  *at counts the payload bytes that are sent: start with 0, and
 * each call advances it.  Returns true after the last slice. */
bool parts_cut(struct buf *out, const struct parts_frame *f, size_t bytes_max, size_t *at);

/* Appends a PART frame that abandons the frame after `at` bytes, instead of the remaining
 * slices. */
void parts_give_up(struct buf *out, const struct parts_frame *f, size_t at);

#endif
