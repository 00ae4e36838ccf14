/* parts.h - splits a large data frame into PART frames, and reassembles it.
 *
 * A large frame would block a link between two brokers for so long that control frames, such as
 * pings, arrive too late.  The sender therefore cuts the frame's payload into slices, and sends
 * each slice as a PART frame.  Control frames may come between the slices, but other data frames
 * may not; the caller of parts_add() has to check that.
 *
 * So a link has at most one incomplete frame, of at most PARTS_BYTES_MAX.  The receiver's memory
 * grows with the bytes that have arrived, not with the announced length.  There is no timeout: a
 * frame that is never completed is kept as long as its link. */
#ifndef CODEC_PARTS_H
#define CODEC_PARTS_H

#include "codec/wire.h"

/* The receiver's state for one link. */
struct parts {
    struct buf payload; /* the slices so far; they stay after the frame ends, until parts_trim() */
    uint8_t    kind;    /* kind of the incomplete frame; 0 if there is none */
    uint64_t   total;   /* announced length of the payload */
};

/* Sets up the state of a new link, without an incomplete frame. */
void parts_init(struct parts *p);

/* Frees the memory when the link closes, and discards an incomplete frame. */
void parts_fini(struct parts *p);

/* Frees the memory of the last frame, whether it was completed or abandoned, which makes the *whole
 * of parts_add() invalid.  Call this once that frame is handled, so that an idle link holds no
 * memory.  Does nothing while a frame is incomplete, or if the memory is freed already. */
void parts_trim(struct parts *p);

/* Adds a copy of a slice.  `part` must come from wire_decode(), which checks its lengths.  `s` is
 * the decoder's scratch memory (wire.h).
 *
 *     OK      The frame is complete, and is decoded into *whole.  *whole points into `p` and `s`.
 *             It is valid until the next call with `p`, or the next decoding with `s`.  There is
 *             one exception: the batch of messages in a PUSH or LIVE frame is a separate blob.
 *             The caller owns a reference to that blob, and has to drop it.
 *     MORE    The frame is still incomplete, or the sender has abandoned it.  The next slice after
 *             an abandoned frame begins a new one.
 *     PROTO   The slice is out of sequence, or the frame is malformed; s->problem says which.  The
 *             caller must close the link. */
MUST_USE enum err parts_add(struct parts *p, const struct frame_part *part, struct wire_scratch *s,
                            struct frame *whole);

/* A frame to send in slices.  Either `frame` is the output of wire_encode() and `body` is empty, or
 * `frame` is the output of wire_encode_long() and `body` is the large body that follows it. */
struct parts_frame {
    struct str frame, body;
};

/* Appends the next PART frame of `f` to `out`, with up to `bytes_max` bytes of the payload.
 * `bytes_max` must be from 1 to SLICE_BYTES_MAX (16 KiB).  *at counts the payload bytes that are
 * sent: start with 0, and each call advances it.  Returns true if this call appended the last
 * slice.  A CHECK fails if `out` has no room. */
bool parts_cut(struct buf *out, const struct parts_frame *f, size_t bytes_max, size_t *at);

/* Appends a PART frame to `out` that abandons `f`, instead of the remaining slices.  The receiver
 * then discards the slices that it has.  The function reads the kind of the frame from f->frame, so
 * those bytes must still be valid.  A CHECK fails if `out` has no room.
 *
 * The last slice must not have been sent, and `at` must be the value that the latest parts_cut()
 * left in *at; otherwise the receiver's parts_add() returns PROTO.  A frame of which no slice was
 * sent need not be abandoned, but a call with `at` 0 does no harm between two frames. */
void parts_give_up(struct buf *out, const struct parts_frame *f, size_t at);

#endif
