#include "core/groups/groups_result.h"

#include "base/hash.h"
#include "base/printable.h"
#include "core/groups/groups_part.h"
#include "core/groups/groups_token.h"

static void
allocate_messages(struct group_result *r, size_t capacity)
{
    r->marks    = mem_resize(NULL, capacity * sizeof *r->marks);
    r->verdicts = memset(mem_resize(NULL, capacity), VERDICT_UNKNOWN, capacity);
}

void
group_result_init(struct group_result *r, const struct group *g, size_t capacity)
{
    *r = (struct group_result){.generation = g->generation, .filter_hash = hash64(group_filter(g))};
    allocate_messages(r, capacity);
}

void
group_result_fini(struct group_result *r)
{
    mem_free(r->marks);
    mem_free(r->verdicts);
    *r = (struct group_result){0};
}

void
group_result_set_reason(struct group_result *r, struct str text)
{
    uint8_t line[2 * GROUP_REASON_BYTES]; /* longer than a reason, so that its cut is marked */
    size_t  n = 0;
    for (size_t i = 0; i < text.n && n < sizeof line; i++)
        if (!byte_is_space(text.p[i]))
            line[n++] = text.p[i];
        else if (n > 0 && line[n - 1] != ' ')
            line[n++] = ' ';
    printable_copy(n > 0 ? str_trim((struct str){line, n}) : STR(""), r->reason,
                   GROUP_REASON_BYTES + 1);
}

uint32_t
group_result_count_below(const struct group_result *r, enum group_verdict verdict)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->count; i++)
        count += r->verdicts[i] < verdict;
    return count;
}

uint32_t
group_result_first_below(const struct group_result *r, enum group_verdict verdict)
{
    uint32_t i = 0;
    while (i < r->count && r->verdicts[i] >= verdict)
        i++;
    return i;
}

/* ---- decisions ---- */

static bool
is_same_group(const struct group *g, const struct group_result *r)
{
    return g->exists && !group_is_of_hook(g) && g->generation == r->generation &&
           hash64(group_filter(g)) == r->filter_hash;
}

/* The item is leased here, or was handed over.  A handover does not tell the token, but the attempt
 * after it always has a higher number. */
static bool
names_lease(const struct group *g, const struct group_item *it, const struct group_result *r)
{
    uint64_t attempt = it->by ? it->attempt : it->attempts + 1;
    if (r->attempt != 0 && r->attempt != attempt)
        return false;
    if (r->token == 0)
        return r->worker == 0 || !group_is_taken_over(g, it->mark, 0, r->worker);
    if (it->by && it->grant != 0)
        return r->token == (it->grant | (attempt & TOKEN_ATTEMPT_MASK));
    return (r->token & TOKEN_ATTEMPT_MASK) == attempt &&
           group_token_origin(g, r->token) != TOKEN_INVALID;
}

/* Returns VERDICT_FOUND if the result applies to a lease of this broker.  A broker that cannot
 * store gives up leases that have not ended for their workers, so it does not object to them. */
static enum group_verdict
judge_message(const struct group *g, const struct group_result *r, struct mark m)
{
    const struct group_item *it = group_item(g, m);
    if (it && it->by && names_lease(g, it, r) && !(r->verb == VERB_EXTEND && it->is_ending))
        return VERDICT_FOUND;
    if (group_is_done(g, m))
        return VERDICT_DONE_BEFORE;
    if (it && it->by)
        return VERDICT_TAKEN;
    return group_token_origin(g, r->token) == TOKEN_OF_THIS_PROCESS && !g->all->is_full
               ? VERDICT_ENDED
               : VERDICT_UNKNOWN;
}

bool
group_holds_result(const struct group *g, const struct group_result *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (judge_message(g, r, r->marks[i]) != VERDICT_FOUND || group_is_done(g, r->marks[i]))
            return false;
    return true;
}

/* A token names no message.  So after its issuer has said that the lease is over, the message must
 * have had the token's attempt. */
static bool
is_late_success(const struct group *g, const struct group_item *it, const struct group_result *r,
                enum group_verdict verdict)
{
    enum token_origin origin  = group_token_origin(g, r->token);
    uint64_t          attempt = r->token & TOKEN_ATTEMPT_MASK;
    if (verdict < VERDICT_ENDED)
        return origin == TOKEN_OF_OTHER_PROCESS;
    return it && attempt <= it->attempts && (r->attempt == 0 || r->attempt == attempt) &&
           (origin == TOKEN_OF_THIS_PROCESS || origin == TOKEN_OF_OTHER_PROCESS);
}

/* Another call of the same worker may have made this broker adopt the lease meanwhile. */
static bool
may_adopt(const struct group *g, const struct group_result *r, uint32_t index,
          const struct vector *log)
{
    const struct group_item *it = group_item(g, r->marks[index]);
    if (it && it->by)
        return it->grant == 0 && judge_message(g, r, it->mark) == VERDICT_FOUND;
    if (it && lease_is_handed_over(g, it))
        return names_lease(g, it, r);
    return r->verb == VERB_DONE && is_late_success(g, it, r, r->verdicts[index]) &&
           (it || vector_has(log, r->marks[index])) && g->all->leased < GROUP_LEASES_MAX;
}

/* ---- effects ---- */

static enum group_verdict
apply_verb(struct group *g, const struct group_result *r, struct mark m, struct mono now)
{
    static const enum group_end ends[] = {[VERB_DONE]         = GROUP_DONE,
                                          [VERB_FAIL]         = GROUP_FAILED,
                                          [VERB_FAIL_FINALLY] = GROUP_REJECTED,
                                          [VERB_LATER]        = GROUP_LATER};
    if (r->verb == VERB_EXTEND)
        return group_extend(g, m, r->ms, now) == ERR_OK ? VERDICT_SETTLED : VERDICT_TAKEN;
    const struct group_ending how = {ends[r->verb], r->ms,
                                     r->reason[0] != '\0' ? r->reason : "its worker refused it"};
    return group_settle(g, m, &how, now) == ERR_OK ? VERDICT_STORING : VERDICT_DONE_BEFORE;
}

void
group_apply_result(struct group *g, struct group_result *r, struct mono now)
{
    bool is_search =
        r->is_forwarded && r->token == 0 && r->verb != VERB_DONE && r->verb != VERB_EXTEND;
    if (!is_same_group(g, r)) {
        memset(r->verdicts, g->generation > r->generation ? VERDICT_TAKEN : VERDICT_UNKNOWN,
               r->count);
        return;
    }
    for (uint32_t i = 0; i < r->count; i++) {
        if (r->verdicts[i] == VERDICT_SKIPPED)
            continue;
        enum group_verdict verdict = judge_message(g, r, r->marks[i]);
        if (verdict == VERDICT_FOUND && (!is_search || r->verdicts[i] == VERDICT_FOUND))
            verdict = apply_verb(g, r, r->marks[i], now);
        r->verdicts[i] = (uint8_t)verdict;
    }
}

void
group_adopt_result(struct group *g, struct group_result *r, const struct vector *log,
                   struct mono now)
{
    if (!is_same_group(g, r))
        return;
    g->all->now = now;
    for (uint32_t i = 0; i < r->count; i++) {
        if (r->verdicts[i] < VERDICT_DONE_BEFORE && group_is_done(g, r->marks[i]))
            r->verdicts[i] = VERDICT_DONE_BEFORE;
        if (r->verdicts[i] >= VERDICT_TAKEN || !may_adopt(g, r, i, log))
            continue;
        lease_adopt(g, group_item_add(g, r->marks[i]));
        r->verdicts[i] = (uint8_t)apply_verb(g, r, r->marks[i], now);
    }
}

/* A settled lease lasts until its result is on disk, or until the disk has refused it. */
bool
group_confirm_result(const struct group *g, struct group_result *r, bool gives_up)
{
    for (uint32_t i = 0; i < r->count; i++) {
        if (r->verdicts[i] != VERDICT_STORING)
            continue;
        const struct group_item *it    = group_item(g, r->marks[i]);
        bool                     waits = it && it->is_ending;
        if (waits && !gives_up)
            return false;
        bool is_stored =
            group_is_done(g, r->marks[i]) || (r->verb != VERB_DONE && !waits && !g->all->is_full);
        r->verdicts[i] = is_stored ? VERDICT_SETTLED : VERDICT_UNSTORED;
    }
    return true;
}

/* ---- text ----
 *
 *   "GENERATION FILTER_HASH VERB MS TOKEN ATTEMPT HAS_WORKER VERDICTS (STREAM SEQ)... REASON"
 *
 * VERDICTS has a letter for each message: SKIPPED, UNKNOWN in the first question, or FOUND in the
 * second.  A STREAM of 0 repeats the previous one. */

/* `found` is NULL, or the verdicts of the broker that is asked once more. */
static void
write_question(const struct group_result *r, const uint8_t *found, struct buf *text)
{
    const uint64_t head[] = {r->generation, r->filter_hash, r->verb,       r->ms,
                             r->token,      r->attempt,     r->worker != 0};
    for (size_t i = 0; i < sizeof head / sizeof *head; i++)
        group_put_number(text, head[i]);
    for (uint32_t i = 0; i < r->count; i++) {
        bool    is_asked = found ? found[i] == VERDICT_FOUND && r->verdicts[i] < VERDICT_FOUND
                                 : r->verdicts[i] < VERDICT_STORING;
        uint8_t letter   = !is_asked ? VERDICT_SKIPPED : found ? VERDICT_FOUND : VERDICT_UNKNOWN;
        buf_append(text, (struct str){&letter, 1});
    }
    buf_append(text, STR(" "));
    for (uint32_t i = 0; i < r->count; i++) {
        bool repeats = i > 0 && r->marks[i].stream == r->marks[i - 1].stream;
        group_put_number(text, repeats ? 0 : r->marks[i].stream);
        group_put_number(text, r->marks[i].stream != 0 ? r->marks[i].seq : 0);
    }
    buf_append(text, str_of(r->reason));
}

void
group_result_write(const struct group_result *r, struct buf *text)
{
    write_question(r, NULL, text);
}

bool
group_result_parse(struct group_result *r, struct str text)
{
    uint64_t        verb, stream, previous = 0;
    uint64_t *const head[] = {&r->generation, &r->filter_hash, &verb,     &r->ms,
                              &r->token,      &r->attempt,     &r->worker};
    *r                     = (struct group_result){.is_forwarded = true};
    for (size_t i = 0; i < sizeof head / sizeof *head; i++)
        if (!group_parse_number(&text, head[i]))
            return false;
    struct str verdicts = str_take_until(&text, ' ');
    if (verb > VERB_EXTEND || verdicts.n == 0 || verdicts.n > text.n ||
        (r->ms > CLIENT_LEASE_MS_MAX && (r->ms != UINT64_MAX || verb == VERB_EXTEND)))
        return false;
    r->verb   = (enum group_verb)verb;
    r->worker = r->worker != 0 ? UINT64_MAX : 0; /* it is none of this broker's workers */
    allocate_messages(r, verdicts.n);
    memcpy(r->verdicts, verdicts.p, verdicts.n);
    for (; r->count < verdicts.n; r->count++) {
        struct mark *m = &r->marks[r->count];
        if (!group_parse_number(&text, &stream) || !group_parse_number(&text, &m->seq))
            return false;
        m->stream = previous = stream != 0 || m->seq == 0 ? stream : previous;
    }
    printable_copy(text, r->reason, sizeof r->reason);
    return true;
}

bool
group_result_merge(struct group_result *r, struct str verdicts, struct buf *again)
{
    bool has_found = false;
    if (verdicts.n != r->count)
        return false;
    for (uint32_t i = 0; i < r->count; i++)
        has_found |= verdicts.p[i] == VERDICT_FOUND && r->verdicts[i] < VERDICT_FOUND;
    if (has_found)
        write_question(r, verdicts.p, again);
    for (uint32_t i = 0; i < r->count; i++)
        if (verdicts.p[i] > r->verdicts[i] && verdicts.p[i] <= VERDICT_SETTLED)
            r->verdicts[i] = verdicts.p[i];
    return has_found;
}

/* That broker may hold a newer lease of any other message, so a token alone must not settle it. */
void
group_result_merge_older(struct group_result *r, struct mark m, bool is_held)
{
    for (uint32_t i = 0; i < r->count; i++) {
        bool    is_asked = r->marks[i].stream == m.stream && r->marks[i].seq == m.seq;
        uint8_t verdict  = !is_asked || is_held ? VERDICT_TAKEN : VERDICT_UNKNOWN;
        if (verdict > r->verdicts[i])
            r->verdicts[i] = verdict;
    }
}
