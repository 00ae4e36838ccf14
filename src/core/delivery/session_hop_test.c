#include "core/delivery/session.h"

#include "base/prng.h"
#include "core/types/vector.h"
#include "tests/session_kit.h"

enum { ORIGINS = 4, BATCHES = 120, SEQS = 1024 };

struct world {
    struct prng   prng;
    struct desk   desk[2];
    struct batch *batch[BATCHES];             /* in some order that is causal */
    uint64_t      past[BATCHES][ORIGINS + 1]; /* what each follows, at whatever distance */
    bool          is_at[2][BATCHES];
    bool          got[ORIGINS + 1][SEQS];
    uint64_t      last[ORIGINS + 1];
    struct vector cursor;
    uint64_t      stamp;
};

/* past[batch] takes in the batch that ends at m, and that one's past. */
static void
follow(struct world *w, uint32_t batch, struct mark m)
{
    for (uint32_t i = 0; i < batch; i++) {
        if (w->batch[i]->stream != m.stream || batch_last(w->batch[i]) != m.seq)
            continue;
        for (uint32_t k = 1; k <= ORIGINS; k++)
            if (w->past[i][k] > w->past[batch][k])
                w->past[batch][k] = w->past[i][k];
        w->past[batch][m.stream] = m.seq;
    }
}

static void
make_history(struct world *w)
{
    struct writer writer[ORIGINS];
    uint64_t      lamport = 1;
    for (uint64_t i = 0; i < ORIGINS; i++)
        writer[i] = writer_of(i + 1);
    for (uint32_t i = 0; i < BATCHES; i++) {
        uint64_t       by = prng_below(&w->prng, ORIGINS);
        struct mark    dep[ORIGINS];
        struct writing how = {.count   = 1 + (uint32_t)prng_below(&w->prng, 5),
                              .topic   = prng_below(&w->prng, 3) ? "t" : "other",
                              .lamport = lamport,
                              .deps    = dep};
        for (uint32_t k = 0; k < ORIGINS; k++) {
            struct mark head = {k + 1, writer[k].next - 1};
            if (head.seq == 0 || (k != by && prng_below(&w->prng, 4) > 0))
                continue;
            follow(w, i, head);
            if (k != by)
                dep[how.deps_count++] = head;
        }
        w->batch[i] = write_batch(&writer[by], how);
        lamport     = writer[by].lamport;
    }
}

/* Does what any broker delivers come after all that it follows? */
static void
check_past(const struct world *w, uint32_t batch)
{
    for (uint32_t i = 0; i < batch; i++) {
        const struct batch *b = w->batch[i];
        if (batch_last(b) > w->past[batch][b->stream] || !str_eq(b->msg[0].topic, STR("t")))
            continue;
        for (uint32_t k = 0; k < b->count; k++)
            assert_true(w->got[b->stream][b->first + k]);
    }
}

/* Some batch that this broker may store now reaches it; false: it has all. */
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
        store(&w->desk[at], again(w->batch[i]));
        return true;
    }
    return false;
}

static void
check_entry(struct world *w, const struct entry *e)
{
    uint64_t stream = e->mark.stream, seq = e->mark.seq;
    assert_true(seq < SEQS);
    assert_true(str_eq(e->topic, STR("t")));
    assert_true(seq > w->last[stream]); /* rising, so never twice */
    w->last[stream]     = seq;
    w->got[stream][seq] = true;
    for (uint32_t i = 0; i < BATCHES; i++)
        if (w->batch[i]->stream == stream && seq >= w->batch[i]->first &&
            seq <= batch_last(w->batch[i]))
            check_past(w, i);
}

/* The client reads up to `max` messages at one broker, and leaves with its cursor. */
static void
visit(struct world *w, uint32_t at, uint32_t max)
{
    struct desk    *d = &w->desk[at];
    struct session *s = subscribe(d, "t", 9);
    struct entry    e;
    struct read     r;
    assert_int_equal(session_start_at(&d->all, s, &d->j, &w->cursor, w->stamp), ERR_OK);
    for (uint32_t n = 0; n < max;) {
        enum err err = session_pull(&d->all, s, &d->j, &e);
        if (err == ERR_MORE)
            break;
        if (err == ERR_BUSY) {
            sessions_retry(&d->all);
            while (sessions_next_ready(&d->all))
                ;
            if (sessions_next_read(&d->all, &d->j, &r))
                sessions_page(&d->all, pool_handle(s),
                              prng_below(&w->prng, 4) ? page_of(d, &r) : NULL);
            continue;
        }
        assert_int_equal(err, ERR_OK);
        assert_true(session_cursor(s, &d->j, &w->cursor, &w->stamp));
        check_entry(w, &e);
        assert_true(w->stamp >= e.lamport);
        n++;
        if (prng_below(&w->prng, 8) == 0)
            gossip_one(w, at);
    }
    assert_true(session_cursor(s, &d->j, &w->cursor, &w->stamp));
    session_close(&d->all, s);
}

/* Broken when a client that hops between brokers loses a message, gets one twice, or gets an
 * effect before its cause; the brokers hold the same in different orders. */
static void
a_client_that_hops_gets_everything_once(void **state)
{
    (void)state;
    static struct world w;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        memset(&w, 0, sizeof w);
        w.prng.state = seed;
        make_history(&w);
        for (uint32_t i = 0; i < 2; i++) {
            open_desk(&w.desk[i], seed % 3 == 0 ? 1 : seed % 3 == 1 ? 4000 : 1 << 20);
            w.desk[i].page_max = (uint32_t)prng_below(&w.prng, 20);
        }
        for (bool more = true; more;) {
            more = false;
            for (uint32_t i = 0; i < 2; i++)
                for (uint64_t k = prng_below(&w.prng, 6) + 1; k > 0; k--)
                    more |= gossip_one(&w, i);
            visit(&w, (uint32_t)prng_below(&w.prng, 2), (uint32_t)prng_below(&w.prng, 30));
        }
        visit(&w, (uint32_t)prng_below(&w.prng, 2), UINT32_MAX);
        assert_vector(&w.cursor, &w.desk[0].j.visible);
        assert_vector(&w.cursor, &w.desk[1].j.visible);
        for (uint32_t i = 0; i < BATCHES; i++)
            for (uint32_t k = 0; k < w.batch[i]->count; k++)
                assert_int_equal(w.got[w.batch[i]->stream][w.batch[i]->first + k],
                                 str_eq(w.batch[i]->msg[k].topic, STR("t")));
        for (uint32_t i = 0; i < 2; i++)
            close_desk(&w.desk[i]);
        for (uint32_t i = 0; i < BATCHES; i++)
            blob_drop(w.batch[i]);
        vector_fini(&w.cursor);
        assert_int_equal(blob_bytes_used(), 0);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_that_hops_gets_everything_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
