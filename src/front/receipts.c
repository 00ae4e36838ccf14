#include "front/receipts.h"

#include "codec/http_write.h"
#include "front/front.h"
#include "front/shared_output.h"

enum { ACK_BYTES = 90, LINE_BYTES = 130 }; /* estimated sizes without the strings */

/* ---- JSON sockets ---- */

/* An acknowledgement in a draft.  The bytes of the ref follow the struct. */
struct ack_draft_entry {
    struct mark mark;
    uint64_t    lamport;
    enum causal causal;
    uint32_t    ref_bytes;
};

static void
encode_acks(struct str entries, struct buf *out)
{
    while (entries.n > 0) {
        struct ack_draft_entry n;
        memcpy(&n, entries.p, sizeof n);
        size_t end = sizeof n + n.ref_bytes;
        render_ack(out, n.mark, n.lamport, n.causal, str_cut(entries, sizeof n, end));
        entries = str_cut(entries, end, entries.n);
    }
}

void
receipts_write_ack(struct conn *c, struct mark m, uint64_t lamport, enum causal causal,
                   struct str ref)
{
    struct parcel *draft = conn_draft(c, encode_acks);
    if (!draft) {
        render_ack(conn_out(c), m, lamport, causal, ref);
        return;
    }
    const struct ack_draft_entry n = {m, lamport, causal, (uint32_t)ref.n};
    uint8_t *at = parcel_add_entry(draft, sizeof n + ref.n, ACK_BYTES + ref.n, NULL);
    str_copy(&at, (struct str){(const uint8_t *)&n, sizeof n});
    str_copy(&at, ref);
}

/* ---- NDJSON ---- */

/* A receipt in a draft.  The bytes of the origin and of the cursor follow the struct. */
struct line_draft_entry {
    struct receipt receipt;
    bool           is_chunked;
};

static void
encode_line(struct buf *out, const struct receipt *r, bool is_chunked, struct buf *scratch)
{
    buf_reset(scratch);
    render_receipt(is_chunked ? scratch : out, r);
    CHECK(http_chunk_write(out, buf_str(scratch)) == ERR_OK);
}

static void
encode_lines(struct str entries, struct buf *out)
{
    struct buf scratch;
    buf_init(&scratch, 0);
    while (entries.n > 0) {
        struct line_draft_entry n;
        struct receipt         *r = &n.receipt;
        memcpy(&n, entries.p, sizeof n);
        r->origin.p = entries.p + sizeof n;
        r->cursor.p = r->origin.p + r->origin.n;
        encode_line(out, r, n.is_chunked, &scratch);
        entries = str_cut(entries, sizeof n + r->origin.n + r->cursor.n, entries.n);
    }
    buf_fini(&scratch);
}

void
receipts_write_line(struct conn *c, const struct receipt *r, bool is_chunked, struct buf *scratch)
{
    struct parcel *draft = conn_draft(c, encode_lines);
    if (!draft) {
        encode_line(conn_out(c), r, is_chunked, scratch);
        return;
    }
    const struct line_draft_entry n          = {*r, is_chunked};
    size_t                        text_bytes = r->origin.n + r->cursor.n;
    uint8_t *at = parcel_add_entry(draft, sizeof n + text_bytes, LINE_BYTES + text_bytes, NULL);
    str_copy(&at, (struct str){(const uint8_t *)&n, sizeof n});
    str_copy(&at, r->origin);
    str_copy(&at, r->cursor);
}
