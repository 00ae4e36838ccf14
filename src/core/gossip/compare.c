/* compare.c - compares this broker's records with those of its peers: see compare.h. */
#include "core/gossip/compare.h"

#include "base/blob.h"
#include "base/check.h"

#include <string.h>

void
compare_init(struct compare *c)
{
    *c = (struct compare){.held_at = MONO_NEVER};
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        c->at[i].due = MONO_NEVER;
}

static void
drop_question(struct compare_link *l)
{
    blob_drop(l->question);
    l->question = NULL;
}

void
compare_fini(struct compare *c)
{
    blob_drop(c->first);
    c->first = NULL;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        drop_question(&c->at[i]);
}

static void
enter_idle(struct compare *c)
{
    blob_drop(c->first);
    c->first = NULL;
    c->state = COMPARE_IDLE;
}

void
compare_link_up(struct compare *c, uint32_t link, bool takes_flags)
{
    c->at[link] = (struct compare_link){
        .is_up = true, .due = MONO_NEVER, .wait_ms = COMPARE_AGAIN_MS, .takes_flags = takes_flags};
    if (link >= c->link_end)
        c->link_end = link + 1;
}

void
compare_on_introduced(struct compare *c, uint32_t link, struct mono now)
{
    struct compare_link *l = &c->at[link];
    if (!l->is_up || l->is_introduced)
        return;
    l->is_introduced = true;
    l->due           = now;
}

/* In STORING the state stays as it is, because the store will report the commit whether or not the
 * link is still up. */
void
compare_link_down(struct compare *c, uint32_t link)
{
    drop_question(&c->at[link]);
    c->at[link] = (struct compare_link){.due = MONO_NEVER};
    if (c->held_link == link)
        c->held_at = MONO_NEVER;
    if (c->link == link)
        c->is_on_same_link = false;
    if (c->link == link && c->state == COMPARE_ASKED)
        enter_idle(c);
}

static void
ask_all_by(struct compare *c, struct mono at)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (c->at[i].is_introduced)
            c->at[i].due = mono_min(c->at[i].due, at);
}

void
compare_schedule_soon(struct compare *c, struct mono now)
{
    ask_all_by(c, mono_after(now, COMPARE_SOON_MS));
}

void
compare_repeat(struct compare *c, struct mono at)
{
    if (c->state == COMPARE_IDLE && !mono_reached(at, compare_deadline(c)))
        ask_all_by(c, at);
}

void
compare_on_held_record(struct compare *c, uint32_t link, struct mono now)
{
    if (c->held_at.ms != MONO_NEVER.ms || !c->at[link].is_introduced)
        return;
    c->held_link = link;
    c->held_at   = mono_after(now, COMPARE_HELD_MS);
}

void
compare_fetch_deletions(struct compare *c, uint32_t link)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        c->at[i].wants_short |= c->at[i].is_introduced && (i == link || link == LINKS_MAX);
}

/* Returns the time from which a peer other than the asked one is known to have urgent records. */
static struct mono
other_news_at(const struct compare *c)
{
    for (uint32_t i = 0; i < c->link_end; i++)
        if (i != c->link && c->at[i].wants_short)
            return (struct mono){0};
    return c->link == c->held_link ? MONO_NEVER : c->held_at;
}

/* Returns the time at which the broker stops waiting for the answer to its question. */
static struct mono
answer_deadline(const struct compare *c)
{
    struct mono yields_at = mono_after(c->asked_at, COMPARE_HELD_MS);
    struct mono news_at   = other_news_at(c);
    if (news_at.ms == MONO_NEVER.ms)
        return mono_after(c->asked_at, COMPARE_ANSWER_MS);
    return news_at.ms > yields_at.ms ? news_at : yields_at;
}

struct mono
compare_deadline(const struct compare *c)
{
    if (c->state != COMPARE_IDLE)
        return c->state == COMPARE_ASKED ? answer_deadline(c) : MONO_NEVER;
    struct mono at = c->held_at;
    for (uint32_t i = 0; i < c->link_end; i++)
        at = c->at[i].wants_short ? (struct mono){0} : mono_min(at, c->at[i].due);
    return at;
}

/* ---- asking ---- */

static uint64_t
read_records(struct compare *c, struct out *out, enum read_start start,
             const struct record_set *about)
{
    struct effect      e    = {.kind = EFFECT_READ};
    struct record_set *blob = record_set_copy(about);
    e.read.reader           = COMPARE_READER | ++c->readers;
    e.read.read             = (struct read){.start = start, .want_ctx = blob};
    out_add(out, &e);
    out_drop(out, blob);
    c->reads++;
    return e.read.reader;
}

static void
read_sums(struct compare *c, const struct intake *in)
{
    struct record_set from = {.after = {c->after, c->after_bytes}};
    c->state               = COMPARE_READING;
    c->reader              = read_records(c, in->out, READ_SUMS, &from);
}

/* Starts the read that will answer the peer's question, if one is open and nothing prevents it. */
static void
read_answer(struct compare *c, const struct intake *in, struct compare_link *l)
{
    if (!l->question || l->reader != 0 || c->reads >= LINKS_MAX)
        return;
    l->reader       = read_records(c, in->out, READ_RECORDS, l->question);
    l->answer_flags = l->takes_flags ? c->own_flags : 0;
}

/* Ends the comparison.  With `again`, after a difference or a failure, the same peer is asked again
 * later, each time after twice the delay. */
static void
end_comparison(struct compare *c, struct mono now, bool again)
{
    struct compare_link *l = &c->at[c->link];
    if (l->is_up && again) {
        l->due     = mono_min(l->due, mono_after(now, l->wait_ms));
        l->wait_ms = l->wait_ms < COMPARE_MAX_MS / 2 ? 2 * l->wait_ms : COMPARE_MAX_MS;
    } else if (l->is_up && !c->is_short) {
        l->wait_ms = COMPARE_AGAIN_MS;
    }
    enter_idle(c);
}

void
compare_turn(struct compare *c, const struct intake *in)
{
    if (c->state == COMPARE_ASKED && mono_reached(in->now, answer_deadline(c)))
        end_comparison(c, in->now, true);
    uint32_t first = 0;
    if (c->state == COMPARE_IDLE && mono_reached(in->now, c->held_at)) {
        first            = c->held_link;
        c->at[first].due = in->now;
        c->held_at       = MONO_NEVER;
    }
    for (uint32_t i = first; i < c->link_end && c->state == COMPARE_IDLE; i++) {
        struct compare_link *l      = &c->at[i];
        bool                 is_due = mono_reached(in->now, l->due);
        if (!is_due && !l->wants_short)
            continue;
        if (is_due)
            l->due = MONO_NEVER;
        l->wants_short     = false;
        c->is_short        = !is_due || !in->g->disk_works;
        c->link            = i;
        c->after_bytes     = c->is_short ? sizeof DELETION_KEYS_AFTER - 1 : 0;
        c->differs         = is_due && c->is_short; /* the other records are still to be compared */
        c->is_on_same_link = true;
        memcpy(c->after, DELETION_KEYS_AFTER, sizeof DELETION_KEYS_AFTER);
        read_sums(c, in);
    }
}

static void
send_question(struct compare *c, const struct intake *in, const struct page *page)
{
    if (!page || !c->at[c->link].is_up) {
        end_comparison(c, in->now, true);
        return;
    }
    c->state    = COMPARE_ASKED;
    c->asked_at = in->now;
    out_send(in->out, c->link, &(struct frame){.kind = FRAME_SUMS, .records = *page->records});
}

static void
store_answer(struct compare *c, const struct intake *in, struct record_set *set)
{
    c->state = COMPARE_STORING;
    commits_add(in->c, in->out,
                &(struct pending){.commit = {.kind = COMMIT_RECORDS, .records = set}});
}

/* The rows are sorted, so the deletions among them are consecutive. */
static void
store_deletions(struct compare *c, const struct intake *in, const struct record_set *answer)
{
    const struct record_span span = {STR(DELETION_KEYS_AFTER), STR(DELETION_KEYS_UPTO)};

    struct record_set set = {
        .after = span.after, .span = &span, .spans = 1, .row = answer->row, .uses_reserve = true};
    while (set.rows < answer->rows && record_span_has(&span, answer->row[set.rows].key))
        set.rows++;
    c->after_bytes = record_span_has(&span, answer->upto) ? (uint32_t)answer->upto.n : 0;
    if (c->after_bytes > 0)
        memcpy(c->after, answer->upto.p, answer->upto.n);
    if (set.rows > 0 || c->after_bytes > 0)
        store_answer(c, in, record_set_copy(&set));
    else
        end_comparison(c, in->now, c->differs);
}

void
compare_on_records(struct compare *c, const struct intake *in, uint32_t link,
                   const struct record_set *answer)
{
    struct str after = {c->after, c->after_bytes};
    if (c->state != COMPARE_ASKED || c->link != link || !str_eq(answer->after, after))
        return;
    if (c->is_short) {
        store_deletions(c, in, answer);
        return;
    }
    if (!in->g->disk_works) {
        end_comparison(c, in->now, true);
        return;
    }
    if (!c->first) {
        c->first       = record_set_copy(&(struct record_set){.seen  = answer->seen,
                                                              .seens = answer->seens,
                                                              .run   = answer->run,
                                                              .runs  = answer->runs});
        c->first_flags = answer->flags;
    }
    c->differs |= answer->spans > 0;
    c->after_bytes = (uint32_t)answer->upto.n;
    if (answer->upto.n > 0)
        memcpy(c->after, answer->upto.p, answer->upto.n);
    store_answer(c, in, record_set_copy(answer));
}

void
compare_persisted(struct compare *c, const struct intake *in, enum err err)
{
    CHECK(c->state == COMPARE_STORING);
    if (err != ERR_OK) {
        end_comparison(c, in->now, true);
    } else if (c->after_bytes > 0) {
        read_sums(c, in);
    } else if (c->is_short) {
        end_comparison(c, in->now, c->differs);
    } else if (c->first) { /* the last answer is stored; now store the vector */
        struct record_set *last = c->first;
        c->first                = NULL;
        last->ends              = true;
        store_answer(c, in, last);
    } else {
        c->at[c->link].was_compared = c->is_on_same_link;
        c->at[c->link].peer_flags   = c->first_flags;
        end_comparison(c, in->now, c->differs);
        /* No answer can be read from damaged rows, which the comparison has just replaced. */
        for (uint32_t i = 0; i < LINKS_MAX; i++)
            read_answer(c, in, &c->at[i]);
    }
}

/* ---- answering ---- */

void
compare_on_sums(struct compare *c, const struct intake *in, uint32_t link,
                const struct record_set *ask)
{
    struct compare_link *l = &c->at[link];
    if (!l->is_up || l->reader != 0)
        return;
    drop_question(l);
    l->question = record_set_copy(ask);
    read_answer(c, in, l);
}

/* The frame points into the page's records, which compare_on_page() keeps until the next step. */
static void
send_answer(struct compare *c, const struct intake *in, uint64_t reader, const struct page *page)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        if (c->at[i].reader != reader)
            continue;
        struct compare_link *l = &c->at[i];
        l->reader              = 0;
        if (!page)
            continue;
        drop_question(l);
        struct frame frame  = {.kind = FRAME_RECORDS, .records = *page->records};
        frame.records.flags = l->answer_flags;
        out_send(in->out, i, &frame);
        if (page->records->spans > 0)
            l->due = mono_min(l->due, mono_after(in->now, l->wait_ms));
    }
}

void
compare_on_page(struct compare *c, const struct intake *in, uint64_t reader,
                const struct page *page)
{
    c->reads--;
    if (page) {
        blob_keep(page->records);
        out_drop(in->out, page->records);
    }
    if (c->state == COMPARE_READING && c->reader == reader)
        send_question(c, in, page);
    else
        send_answer(c, in, reader, page);
}
