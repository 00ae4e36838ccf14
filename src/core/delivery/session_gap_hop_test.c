#include "core/delivery/session.h"

#include "base/prng.h"
#include "core/types/vector.h"
#include "tests/session_kit.h"

enum { ORIGINS = 4, BATCHES = 120, SEQS = 1024, FULL = 65 << 20 };
enum fate { FATE_NONE, FATE_GOT, FATE_NAMED };

struct world {
    struct prng     prng;
    struct desk     desk[2];
    struct batch   *batch[BATCHES]; /* as they were written */
    bool            is_at[2][BATCHES];
    bool            wanted[ORIGINS + 1][SEQS];
    uint8_t         fate[ORIGINS + 1][SEQS];
    uint64_t        last[ORIGINS + 1];
    uint32_t        gaps; /* that the client was told of */
    struct vector   cursor;
    uint64_t        stamp;
    struct session *s;
};

static void
make_history(struct world *w)
{
    struct writer writer[ORIGINS];
    for (uint64_t i = 0; i < ORIGINS; i++)
        writer[i] = writer_of(i + 1);
    for (uint32_t i = 0; i < BATCHES; i++) {
        bool           wanted = prng_below(&w->prng, 3) > 0;
        struct writing how    = {.count = 1 + (uint32_t)prng_below(&w->prng, 5),
                                 .topic = wanted ? "t" : "other"};
        struct batch  *b      = write_batch(&writer[prng_below(&w->prng, ORIGINS)], how);
        w->batch[i]           = b;
        for (uint64_t seq = b->first; seq <= batch_last(b); seq++)
            w->wanted[b->stream][seq] = wanted;
    }
}

/* ---- what happens at a broker ---- */

/* Stores a gap in place of `b`, and perhaps of more of its stream. */
static void
lose(struct world *w, uint32_t at, const struct batch *b)
{
    struct desk        *d    = &w->desk[at];
    const struct batch *last = b;
    for (uint32_t i = 0; i < BATCHES; i++) {
        const struct batch *next = w->batch[i];
        if (next->stream != b->stream || next->first != batch_last(last) + 1 ||
            prng_below(&w->prng, 2))
            continue;
        last            = next;
        w->is_at[at][i] = true;
    }
    struct writer lost = {.stream  = b->stream,
                          .next    = b->first,
                          .lamport = batch_stamp(last) - (batch_last(last) - b->first)};
    store_gap(d, &lost, batch_last(last));
    /* What follows builds on the chain of what was lost. */
    struct stream *s = journal_stream(&d->j, b->stream);
    s->held_chain = s->visible_chain = last->chain;
}

/* Some batch reaches this broker, or nobody has it any more; false: it has all. */
static bool
gossip_one(struct world *w, uint32_t at)
{
    struct mark missing;
    uint32_t    from = (uint32_t)prng_below(&w->prng, BATCHES);
    for (uint32_t k = 0; k < BATCHES; k++) {
        uint32_t i = (from + k) % BATCHES;
        if (w->is_at[at][i] ||
            journal_judge(&w->desk[at].j, w->batch[i], &missing, &(bool){0}) != VERDICT_STORE)
            continue;
        w->is_at[at][i] = true;
        if (prng_below(&w->prng, 6) == 0)
            lose(w, at, w->batch[i]);
        else
            store(&w->desk[at], again(w->batch[i]));
        return true;
    }
    return false;
}

static void
happen(struct world *w, uint32_t at)
{
    struct desk *d = &w->desk[at];
    switch (prng_below(&w->prng, 6)) {
    case 0:
        gossip_one(w, at);
        break;
    case 1:
        if (d->count > 4) {
            uint32_t i = (uint32_t)prng_below(&w->prng, d->count - 2);
            if (d->lsn[i + 1] > d->lsn_first)
                disk_retains(d, d->lsn[i + 1] - 1);
        }
        break;
    case 2:
        core_hears(d, NULL, 0);
        break;
    case 3:
        tail_trim(&d->j.tail, 1000);
        break;
    case 4:
        d->all.page_bytes += prng_below(&w->prng, 2) ? FULL : 0;
        if (w->s) {
            size_t others = d->all.page_bytes >= FULL ? FULL : 0;
            session_stall(&d->all, w->s);
            d->all.page_bytes -= others;
        } else if (d->all.page_bytes >= FULL)
            d->all.page_bytes -= FULL;
        break;
    default:
        break;
    }
}

/* ---- the client ---- */

static void
check_entry(struct world *w, const struct entry *e)
{
    uint64_t stream = e->mark.stream, to = e->gap_to > 0 ? e->gap_to : e->mark.seq;
    assert_true(e->mark.seq > w->last[stream]); /* rising, so nothing twice */
    assert_true(to >= e->mark.seq && to < SEQS);
    w->last[stream] = to;
    w->gaps += e->gap_to > 0;
    for (uint64_t seq = e->mark.seq; seq <= to; seq++)
        w->fate[stream][seq] = e->gap_to > 0 ? FATE_NAMED : FATE_GOT;
}

/* The page comes at once, or only after something happened. */
static void
read_page(struct world *w, uint32_t at)
{
    struct desk *d = &w->desk[at];
    struct read  r;
    sessions_retry(&d->all);
    while (sessions_next_ready(&d->all))
        ;
    if (!sessions_next_read(&d->all, &d->j, &r))
        return;
    struct vector have;
    vector_init(&have);
    assert_int_equal(vector_copy(&have, &r.have), ERR_OK);
    r.have            = have;
    struct session *s = w->s;
    w->s              = NULL;
    happen(w, at);
    struct page *p = prng_below(&w->prng, 4) ? page_of(d, &r) : NULL;
    happen(w, at);
    w->s = s;
    sessions_page(&d->all, pool_handle(s), p);
    vector_fini(&have);
}

static void
visit(struct world *w, uint32_t at, uint32_t max)
{
    struct desk *d = &w->desk[at];
    struct entry e;
    w->s = subscribe(d, "t", 9);
    assert_int_equal(session_start_at(&d->all, w->s, &d->j, &w->cursor, w->stamp), ERR_OK);
    for (uint32_t n = 0; n < max;) {
        enum err err = session_pull(&d->all, w->s, &d->j, &e);
        if (err == ERR_MORE)
            break;
        if (err == ERR_BUSY) {
            read_page(w, at);
            continue;
        }
        assert_int_equal(err, ERR_OK);
        assert_true(session_cursor(w->s, &d->j, &w->cursor, &w->stamp));
        check_entry(w, &e);
        n++;
        if (max < UINT32_MAX)
            happen(w, at);
    }
    assert_true(session_cursor(w->s, &d->j, &w->cursor, &w->stamp));
    session_close(&d->all, w->s);
    w->s = NULL;
}

/* Broken when what is gone before a client read it is lost in silence, or named twice, or both
 * named and delivered: whether it was stored as a gap, or retention took it while a page was on
 * its way, was dropped, or the client was at another broker. */
static void
everything_comes_or_is_named_once(void **state)
{
    (void)state;
    static struct world w;
    uint32_t            gaps = 0, got = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        memset(&w, 0, sizeof w);
        w.prng.state = seed;
        make_history(&w);
        for (uint32_t i = 0; i < 2; i++) {
            open_desk(&w.desk[i], seed % 3 == 0 ? 1 : seed % 3 == 1 ? 4000 : 1 << 20);
            w.desk[i].page_max = (uint32_t)prng_below(&w.prng, 20);
        }
        for (bool more = true; more;) {
            more = false;
            for (uint32_t i = 0; i < 2; i++) {
                for (uint64_t k = prng_below(&w.prng, 6) + 1; k > 0; k--)
                    more |= gossip_one(&w, i);
                happen(&w, i);
            }
            visit(&w, (uint32_t)prng_below(&w.prng, 2), (uint32_t)prng_below(&w.prng, 30));
        }
        visit(&w, (uint32_t)prng_below(&w.prng, 2), UINT32_MAX);
        assert_vector(&w.cursor, &w.desk[0].j.visible);
        assert_vector(&w.cursor, &w.desk[1].j.visible);
        for (uint32_t i = 0; i < w.cursor.count; i++) {
            uint64_t stream = w.cursor.at[i].stream;
            for (uint64_t seq = 1; seq <= w.cursor.at[i].seq; seq++) {
                assert_true(w.fate[stream][seq] != FATE_NONE || !w.wanted[stream][seq]);
                got += w.fate[stream][seq] == FATE_GOT;
            }
        }
        gaps += w.gaps;
        for (uint32_t i = 0; i < 2; i++)
            close_desk(&w.desk[i]);
        for (uint32_t i = 0; i < BATCHES; i++)
            blob_drop(w.batch[i]);
        vector_fini(&w.cursor);
        assert_int_equal(blob_bytes_used(), 0);
    }
    assert_true(gaps > 500 && got > 2000); /* of both there was enough */
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(everything_comes_or_is_named_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
