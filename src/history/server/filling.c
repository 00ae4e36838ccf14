/* filling.c - fetches bare rows from the peers, and answers their questions.
 *
 * Rows without readings have no ids, and version 0.3.0 has no others.  So here the *hole* is a span
 * of time.  The readings come first (fetching.c), and leave little for the rows to change.
 *
 * A *pass* fetches the rows of the hole from one peer, page by page.  The peer answers only when it
 * has counted all that this broker had at the start of the pass.  This broker merges a page only
 * when it has counted all that the peer had for that page.  So a row of the peer can lack only the
 * readings that this broker has counted during the pass, and the next pass asks for their times
 * again.
 *
 * The hole ends after a pass from a peer that has no hole there itself, or after one from each
 * member.  Outdated rows (history/store/outdated.h) stay in the hole until each member has answered
 * without being unsure of them.  docs/internals/PEER.md has the bytes of the frames. */
#include "history/server/statistician_private.h"

#include "base/mem.h"
#include "base/trace.h"
#include "base/varint.h"
#include "base/varint_buf.h"
#include "core/broker_deletions.h"
#include "core/log/batch.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/types/types_frame.h"
#include "core/types/vector.h"
#include "front/cluster.h"
#include "server/core_access.h"
#include "server/services.h"

enum {
    PAGE_BYTES = 192 << 10,
    ANSWER_MS  = 15000,
    MERGE_MS   = 15000,
    QUIET_MS   = 1000, /* after the hole has grown, as it does with each page of an import */
    NOT_YET_MS = 200,
    AGAIN_MS   = 5000,  /* between two passes from one peer */
    SILENT_MS  = 60000, /* after no answer; an older release gives none */
};

/* These numbers are part of the peer protocol. */
enum frame_type { QUESTION, ROWS, ROWS_WITH_HOLE, NOT_YET, NO_STATISTICS };

/* Stands in a question where an answer has its page.  Releases up to 0.5.0 ignore it. */
#define WANTS_NOTES "n"

/* A question and its answer have the same form. */
struct exchange {
    uint64_t          type, number, keep_ms, deletions_version;
    struct span       times;
    struct page_place place;
    struct vector     cursor;
    struct buf        page;
};

/* A frame that has come, and the job that answers it if it is a question. */
struct received {
    struct statistics_job job;
    struct list           link;
    struct addr           from;
    struct exchange       frame;
};

/* A member from which this broker fetches the rows of the current hole. */
struct source {
    struct addr addr;
    bool        was_asked; /* a pass has ended */
    uint64_t    nonce;
    struct span rest; /* the times that have to be asked of it */
    struct mono retry_at;
};

enum pass_state { PASS_IDLE, PASS_DUE, PASS_ASKED, PASS_MERGING };

struct filling {
    struct list received;
    uint32_t    received_count; /* including those that are being answered */

    uint64_t      hole_serial, link_ups;
    struct source source[MEMBERS_MAX];
    uint32_t      source_count, current;

    enum pass_state state;
    struct mono     due_at;   /* of the next question, or of its answer */
    struct exchange question; /* the last one */
    struct span     touched, again;
    bool            peer_has_all; /* the peer had no hole at any page of this pass */
    bool            peer_has_notes, peer_keeps_all; /* the latter: its `statistics` is no shorter */
    struct span     peer_unsure;                    /* in any page of this pass */
};

/* ---- bytes ---- */

static void
free_exchange(struct exchange *e)
{
    vector_fini(&e->cursor);
    buf_fini(&e->page);
}

static void
send_exchange(struct server *s, const struct addr *to, const struct exchange *e)
{
    const uint64_t numbers[] = {e->type,
                                e->number,
                                e->keep_ms,
                                e->deletions_version,
                                zigzag_encode(e->times.from),
                                zigzag_encode(e->times.until),
                                e->place.part,
                                zigzag_encode(e->place.key),
                                zigzag_encode(e->place.series),
                                zigzag_encode(e->place.hour),
                                e->cursor.count};
    struct buf     text      = {0};
    buf_sayf(&text, "%s", STATISTICS_FRAME);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        varint_append(&text, numbers[i]);
    for (uint32_t i = 0; i < e->cursor.count; i++) {
        varint_append(&text, e->cursor.at[i].stream);
        varint_append(&text, e->cursor.at[i].seq);
    }
    CHECK(buf_add(&text, buf_str(&e->page)) == ERR_OK);
    if (text.n <= GROUP_FRAME_BYTES_MAX)
        server_services(s)->send_frame(s, to, buf_str(&text));
    buf_fini(&text);
}

static bool
read_signed(struct str *text, int64_t max, int64_t *value)
{
    uint64_t number;
    if (!varint_take(text, &number))
        return false;
    *value = zigzag_decode(number);
    return *value >= -max && *value <= max;
}

static bool
read_exchange(struct str text, struct exchange *e)
{
    uint64_t part, count;
    if (!varint_take(&text, &e->type) || e->type > NO_STATISTICS ||
        !varint_take(&text, &e->number) || !varint_take(&text, &e->keep_ms) ||
        !varint_take(&text, &e->deletions_version) || e->deletions_version > INT64_MAX ||
        !read_signed(&text, FAR_MS, &e->times.from) ||
        !read_signed(&text, FAR_MS, &e->times.until) || !varint_take(&text, &part) ||
        part > PAGES_END ||
        !read_signed(&text, FAR_MS / (part == PAGES_HOURS ? DAY_MS : STEP_MS) + 1, &e->place.key) ||
        !read_signed(&text, INT64_MAX, &e->place.series) ||
        !read_signed(&text, INT64_MAX, &e->place.hour) || !varint_take(&text, &count))
        return false;
    e->place.part = (enum page_part)part;
    for (struct mark m; count > 0; count--)
        if (!varint_take(&text, &m.stream) || !varint_take(&text, &m.seq) || m.stream == 0 ||
            (e->cursor.count > 0 && m.stream <= e->cursor.at[e->cursor.count - 1].stream) ||
            vector_raise(&e->cursor, m) != ERR_OK)
            return false;
    return buf_add(&e->page, text) == ERR_OK;
}

static void
free_received(struct filling *f, struct received *r)
{
    f->received_count--;
    free_exchange(&r->frame);
    mem_free(r);
}

/* No frame can be sent from an effect, so the timer handles this one. */
void
statistician_on_frame(struct server *s, const struct addr *from, struct str text)
{
    struct filling *f = s->statistician->filling;
    if (fetching_take_frame(s, from, text) || settling_take_frame(s, from, text) ||
        f->received_count >= MEMBERS_MAX)
        return;
    struct received *r = mem_new(sizeof *r);
    r->from            = *from;
    f->received_count++;
    if (!read_exchange(str_cut(text, strlen(STATISTICS_FRAME), text.n), &r->frame)) {
        free_received(f, r);
        return;
    }
    list_push_back(&f->received, &r->link);
    statistician_wake(s, 0);
}

/* Lowers a peer's cursor to what the statistics here can reach.  A stream that has retired here has
 * left their cursor, and the log takes no more messages of a closed one. */
static void
lower_to_reachable(const struct server *s, struct vector *cursor)
{
    const struct journal *j = broker_journal(server_broker(s));
    for (uint32_t i = cursor->count; i-- > 0;) {
        struct mark          m      = cursor->at[i];
        const struct stream *stream = journal_find(j, m.stream);
        if (journal_retired(j, m.stream))
            m.seq = 0;
        else if (stream && stream_is_closed(stream) && stream->visible < m.seq)
            m.seq = stream->visible;
        CHECK(vector_set(cursor, m) == ERR_OK);
    }
}

/* ---- answering ---- */

static void
run_answer(struct statistics_job *job, struct statistics *st)
{
    struct exchange               *e      = &((struct received *)job)->frame;
    const struct statistics_status status = statistics_status(st);
    if (e->place.part ==
        PAGES_START) /* the asker cannot know the times of readings that it has missed */
        e->times = statistics_add_late_times(st, e->times);
    bool has_notes = str_starts(buf_str(&e->page), STR(WANTS_NOTES));
    bool has_all   = !span_meets(status.hole, e->times) && job->settings.keep_ms >= e->keep_ms &&
                   (has_notes || !span_meets(status.outdated, e->times));
    e->type    = has_all ? ROWS : ROWS_WITH_HOLE;
    e->keep_ms = has_notes ? job->settings.keep_ms : e->keep_ms;
    buf_reset(&e->page);
    if (!vector_covers(statistics_cursor(st), &e->cursor) ||
        status.noted_deletions != e->deletions_version ||
        (has_notes ? statistics_write_noted_page : statistics_write_page)(
            st, e->times, &e->place, PAGE_BYTES, &e->page) != ERR_OK) {
        e->type = NOT_YET;
        buf_reset(&e->page);
    }
}

/* After a restore, the statistics may be ahead of every log.  The asker must not wait for those
 * messages, since they never come. */
static void
on_answered(struct statistics_job *job, struct server *s)
{
    struct received *r     = (struct received *)job;
    struct vector    known = {0};
    CHECK(vector_copy(&known, server_visible_vector(s)) == ERR_OK);
    CHECK(vector_copy(&r->frame.cursor, &s->statistician->cursor) == ERR_OK);
    server_add_announced(s, &known);
    vector_lower(&r->frame.cursor, &known);
    send_exchange(s, &r->from, &r->frame);
    vector_fini(&known);
    free_received(s->statistician->filling, r);
}

/* Returns true while the broker is fetching missed readings, since its rows may still lack them. */
static bool
is_finding_outdated_rows(const struct server *s)
{
    const struct statistics_status *status = &s->statistician->status;
    return !span_is_empty(status->unsure) && status->hole_messages > 0 &&
           fetching_state(s) == EXCHANGE_BUSY && !statistician_is_paused(s);
}

static void
answer_question(struct server *s, struct received *r)
{
    if (!statistician_is_on(s) || is_finding_outdated_rows(s)) {
        r->frame.type = statistician_is_on(s) ? NOT_YET : NO_STATISTICS;
        buf_reset(&r->frame.page);
        on_answered(&r->job, s);
        return;
    }
    lower_to_reachable(s, &r->frame.cursor);
    statistician_hurry(s, &r->frame.cursor);
    r->job = (struct statistics_job){.run = run_answer, .done = on_answered};
    statistician_submit(s, &r->job);
}

/* ---- shrinking the hole ---- */

struct shrink_job {
    struct statistics_job job;
    uint64_t              serial;
    struct span           rest;
    struct page_place     place; /* at PAGES_END, `rest` is the whole answer */
    /* Only at PAGES_END. */
    struct span vouched; /* by the peer */
    struct span unasked; /* the times of which the outdated ones stay in the hole */
    bool        ends_unsure;
};

static void
run_shrink(struct statistics_job *job, struct statistics *st)
{
    struct shrink_job *j = (struct shrink_job *)job;
    if (j->place.part != PAGES_END)
        j->rest = span_hull(j->rest, statistics_hole_after(st, &j->place));
    else
        statistics_end_pass(st, j->serial, j->vouched);
    if (j->ends_unsure)
        statistics_end_unsure(st, j->serial);
    j->rest = span_hull(j->rest, span_common(j->unasked, statistics_status(st).outdated));
    statistics_shrink_hole(st, j->serial, j->rest);
    if (j->place.part == PAGES_END)
        (void)statistics_commit(st);
}

static void
on_shrunk(struct statistics_job *job, struct server *s)
{
    struct filling *f = s->statistician->filling;
    f->state          = ((struct shrink_job *)job)->place.part == PAGES_END ? PASS_IDLE : PASS_DUE;
    f->due_at         = server_now(s);
    statistician_wake(s, 0);
    mem_free(job);
}

static void
shrink_hole(struct server *s, struct shrink_job *j)
{
    struct filling *f = s->statistician->filling;
    j->job            = (struct statistics_job){.run = run_shrink, .done = on_shrunk};
    j->serial         = f->hole_serial;
    j->place          = f->question.place;
    f->state          = PASS_MERGING;
    statistician_submit(s, &j->job);
}

/* ---- asking ---- */

static void
give_up_pass(struct server *s, uint64_t retry_ms)
{
    struct filling *f              = s->statistician->filling;
    f->source[f->current].retry_at = mono_after(server_now(s), retry_ms);
    f->state                       = PASS_IDLE;
    f->due_at                      = server_now(s);
}

/* Call this when the page before f->question.place is merged. */
static void
continue_pass(struct server *s)
{
    struct filling    *f      = s->statistician->filling;
    struct source     *source = &f->source[f->current];
    struct shrink_job *j      = mem_new(sizeof *j);
    if (f->question.place.part == PAGES_END) {
        const struct span unsure = span_common(f->peer_unsure, f->question.times);
        bool              vouches =
            f->peer_has_notes ? f->peer_keeps_all && span_is_empty(unsure) : f->peer_has_all;
        source->rest = span_hull(f->again, span_common(unsure, s->statistician->status.outdated));
        source->was_asked = true;
        source->retry_at  = mono_after(server_now(s), AGAIN_MS);
        j->vouched        = vouches ? f->question.times : SPAN_NONE;
        j->ends_unsure    = true;
        for (uint32_t i = 0; !vouches && i < f->source_count; i++)
            j->ends_unsure &= f->source[i].was_asked;
    }
    for (uint32_t i = 0; i < f->source_count; i++)
        j->unasked = span_hull(j->unasked, f->source[i].rest);
    j->rest = f->peer_has_all ? f->again : span_hull(f->again, j->unasked);
    shrink_hole(s, j);
}

static void
on_page_merged(struct merge *m, struct server *s)
{
    struct filling *f = s->statistician->filling;
    if (m->err != ERR_OK || s->life == LIFE_CLOSED) {
        give_up_pass(s, AGAIN_MS);
    } else {
        f->peer_has_notes = m->result.has_notes;
        f->peer_unsure    = span_hull(f->peer_unsure, m->result.unsure);
        if (!vector_covers(&m->needed, &s->statistician->cursor))
            f->again = span_hull(
                f->again, span_common(span_common(f->touched, m->result.times), f->question.times));
        continue_pass(s);
    }
    merge_free(m);
}

/* The rows of version 0.3.0 know of no points. */
static enum page_ties
judge_ties(const struct server *s, const struct addr *from, const struct exchange *answer)
{
    int slot = roster_find(broker_roster(server_broker(s)), from);
    return answer->type == ROWS && slot > ROSTER_SELF &&
                   broker_knows_deletion_kinds(server_broker(s), (uint8_t)slot)
               ? TIES_YIELD
               : TIES_STAY;
}

static void
merge_answer(struct server *s, struct exchange *answer)
{
    struct filling *f = s->statistician->filling;
    struct merge   *m = mem_new(sizeof *m);
    *m                = (struct merge){.page              = answer->page,
                                       .needed            = answer->cursor,
                                       .deletions_version = answer->deletions_version,
                                       .deadline          = mono_after(server_now(s), MERGE_MS),
                                       .on_result         = on_page_merged};
    m->ties           = judge_ties(s, &f->source[f->current].addr, answer);
    answer->page      = (struct buf){0};
    answer->cursor    = (struct vector){0};
    lower_to_reachable(s, &m->needed);
    f->peer_has_all &= answer->type == ROWS;
    f->peer_keeps_all = answer->keep_ms >= f->question.keep_ms;
    f->question.times = span_hull(f->question.times, answer->times);
    f->question.place = answer->place;
    f->state          = PASS_MERGING;
    merge_begin(s, m);
}

static void
take_answer(struct server *s, struct received *r)
{
    struct filling *f = s->statistician->filling;
    if (f->state != PASS_ASKED || r->frame.number != f->question.number ||
        addr_cmp(&r->from, &f->source[f->current].addr) != 0)
        return;
    tracef(TRACE_DEBUG, "statistics: a peer's answer has the type %d and %zu bytes of rows",
           (int)r->frame.type, r->frame.page.n);
    if (r->frame.type == NOT_YET) {
        give_up_pass(s, NOT_YET_MS);
        f->state  = f->question.place.part == PAGES_START ? PASS_IDLE : PASS_DUE;
        f->due_at = f->source[f->current].retry_at;
        statistician_wake(s, NOT_YET_MS);
    } else if (r->frame.type == NO_STATISTICS) {
        f->question.place.part = PAGES_END;
        f->peer_has_all        = false;
        continue_pass(s);
    } else {
        merge_answer(s, &r->frame);
    }
}

/* Makes a source of each other member.  If a member has restarted or is forgotten, all are asked
 * again, because it may have passed its rows to one that has answered already. */
static uint32_t
update_sources(struct server *s, struct span hole)
{
    struct filling     *f = s->statistician->filling;
    struct source       old[MEMBERS_MAX];
    struct cluster_view view;
    uint32_t            old_count = f->source_count, kept_count = 0, reachable = 0;
    memcpy(old, f->source, sizeof old);
    server_cluster(s, &view);
    f->source_count = 0;
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++) {
        if (m->self)
            continue;
        reachable |= (uint32_t)(m->reachable || m->linked) << f->source_count;
        struct source *source = &f->source[f->source_count++];
        *source               = (struct source){m->addr, .nonce = m->nonce, .rest = hole};
        for (uint32_t i = 0; i < old_count; i++)
            if (addr_cmp(&old[i].addr, &m->addr) == 0 && old[i].nonce == m->nonce) {
                *source = old[i];
                kept_count++;
            }
    }
    for (struct source *source = f->source; source < f->source + f->source_count; source++)
        source->rest = kept_count < old_count ? hole : span_common(source->rest, hole);
    return reachable;
}

/* The members take turns, so that one that cannot answer holds up no other. */
static void
begin_pass(struct server *s)
{
    struct statistician *x = s->statistician;
    struct filling      *f = x->filling;
    if (span_is_empty(x->status.hole) || x->status.is_repairing || x->status.failure != ERR_OK ||
        !x->has_room || !server_has_caught_up(s) || fetching_state(s) == EXCHANGE_BUSY)
        return;
    uint32_t reachable = update_sources(s, x->status.hole);
    for (uint32_t i = 0; i < f->source_count && f->state == PASS_IDLE; i++) {
        f->current                  = (f->current + 1) % f->source_count;
        const struct source *source = &f->source[f->current];
        if (reachable >> f->current & 1 && !span_is_empty(source->rest) &&
            mono_reached(server_now(s), source->retry_at))
            f->state = PASS_DUE;
    }
    if (f->state == PASS_IDLE)
        return;
    f->touched = f->again = SPAN_NONE;
    f->peer_unsure        = SPAN_NONE;
    f->peer_has_notes     = false;
    f->peer_has_all       = true;
    f->question.times     = f->source[f->current].rest;
    f->question.place     = (struct page_place){0};
    CHECK(vector_copy(&f->question.cursor, &x->cursor) == ERR_OK);
    vector_lower(&f->question.cursor, server_vector(s));
}

static void
ask_if_due(struct server *s)
{
    struct statistician *x = s->statistician;
    struct filling      *f = x->filling;
    if (f->state == PASS_MERGING)
        return;
    if (f->hole_serial != x->status.hole_serial) {
        f->hole_serial  = x->status.hole_serial;
        f->source_count = 0;
        f->state        = PASS_IDLE;
        f->due_at       = mono_after(server_now(s), x->history.is_refilling ? 0 : QUIET_MS);
    }
    if (f->link_ups != server_link_ups(s)) { /* the old link may have lost a question or answer */
        f->link_ups = server_link_ups(s);
        for (uint32_t i = 0; i < f->source_count; i++)
            f->source[i].retry_at = server_now(s);
        if (f->state == PASS_ASKED)
            send_exchange(s, &f->source[f->current].addr, &f->question);
    }
    if (!mono_reached(server_now(s), f->due_at))
        return;
    if (f->state == PASS_ASKED)
        give_up_pass(s, x->history.is_refilling ? AGAIN_MS : SILENT_MS);
    if (f->state == PASS_IDLE)
        begin_pass(s);
    if (f->state != PASS_DUE)
        return;
    f->question.number++;
    f->question.keep_ms           = s->config->statistics;
    f->question.deletions_version = x->status.noted_deletions;
    f->state                      = PASS_ASKED;
    f->due_at                     = mono_after(server_now(s), ANSWER_MS);
    send_exchange(s, &f->source[f->current].addr, &f->question);
}

void
filling_continue(struct server *s)
{
    struct filling *f = s->statistician->filling;
    while (!list_is_empty(&f->received)) {
        struct received *r = LIST_OF(f->received.next, struct received, link);
        list_remove(&r->link);
        if (r->frame.type == QUESTION) {
            answer_question(s, r);
            continue;
        }
        take_answer(s, r);
        free_received(f, r);
    }
    if (statistician_is_on(s))
        ask_if_due(s);
}

static bool
was_asked(const struct filling *f, const struct cluster_member *m)
{
    for (const struct source *source = f->source; source < f->source + f->source_count; source++)
        if (source->nonce == m->nonce && addr_cmp(&source->addr, &m->addr) == 0)
            return source->was_asked;
    return false;
}

/* The hours that change during a pass are not waited for.  Neither are older members if one of them
 * lacks alarms: such a release has no statistics either, and never answers. */
bool
filling_is_done(const struct server *s)
{
    const struct statistician *x = s->statistician;
    const struct filling      *f = x->filling;
    struct cluster_view        view;
    if (span_is_empty(x->status.hole))
        return true;
    server_cluster(s, &view);
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++) {
        int slot = roster_find(broker_roster(server_broker(s)), &m->addr);
        if (slot > ROSTER_SELF && (m->reachable || m->linked) && !was_asked(f, m) &&
            (broker_may_alarm(server_broker(s)) ||
             broker_knows_deletion_kinds(server_broker(s), (uint8_t)slot)))
            return false;
    }
    return f->hole_serial == x->status.hole_serial && f->state != PASS_MERGING;
}

void
filling_note_touched(struct filling *f, struct span touched)
{
    f->touched = span_hull(f->touched, touched);
}

struct filling *
filling_new(void)
{
    struct filling *f = mem_new(sizeof *f);
    list_init(&f->received);
    buf_sayf(&f->question.page, WANTS_NOTES);
    return f;
}

void
filling_free(struct filling *f)
{
    while (!list_is_empty(&f->received)) {
        struct received *r = LIST_OF(f->received.next, struct received, link);
        list_remove(&r->link);
        free_received(f, r);
    }
    free_exchange(&f->question);
    mem_free(f);
}
