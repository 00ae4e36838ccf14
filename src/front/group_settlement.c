#include "front/group_settlement.h"

#include "base/mem.h"
#include "front/front.h"
#include "front/group_request.h"
#include "front/render.h"

enum lease_outcome {
    LEASE_UNSENT, /* its part has not been forwarded yet */
    LEASE_AWAITED,
    LEASE_SETTLED,
    LEASE_ALREADY_DONE,
    LEASE_NOT_LEASED,
    LEASE_OLDER_BROKER,
    LEASE_DISK_FULL,
    LEASE_STOPPING,
    LEASE_UNKNOWN,
};

/* The refusals have the codes of group_request_check_answers(). */
static const char *const outcome_name[] = {
    [LEASE_SETTLED] = "settled",         [LEASE_ALREADY_DONE] = "already_done",
    [LEASE_NOT_LEASED] = "not_leased",   [LEASE_OLDER_BROKER] = "older_broker",
    [LEASE_DISK_FULL] = "disk_full",     [LEASE_STOPPING] = "stopping",
    [LEASE_UNKNOWN] = "outcome_unknown",
};

void
group_settlement_fini(struct group_settlement *s)
{
    group_result_fini(&s->result);
    mem_free(s->tokens);
    mem_free(s->outcomes);
    *s = (struct group_settlement){0};
}

static uint64_t
token_of(const struct group_settlement *s, uint32_t index)
{
    return s->tokens ? s->tokens[index] : s->result.token;
}

/* ---- the leases of this broker ---- */

/* Moves *run, which borrows the arrays of s->result, on to the next messages that share a token.
 * It begins as a copy of s->result with a count of 0.  Returns false at the end. */
static bool
find_next_run(const struct group_settlement *s, struct group_result *run)
{
    run->marks += run->count;
    run->verdicts += run->count;
    uint32_t first = (uint32_t)(run->marks - s->result.marks), end = first;
    if (first == s->result.count)
        return false;
    run->token = token_of(s, first);
    while (end < s->result.count && token_of(s, end) == run->token)
        end++;
    run->count = end - first;
    return true;
}

bool
group_settlement_is_held(const struct group *g, const struct group_settlement *s)
{
    struct group_result run = s->result;
    for (run.count = 0; find_next_run(s, &run);)
        if (!group_holds_result(g, &run))
            return false;
    return true;
}

bool
group_settlement_apply(const struct conn *c, struct group *g, struct group_settlement *s)
{
    struct group_result run = s->result;
    for (run.count = 0; find_next_run(s, &run);)
        group_apply_result(g, &run, server_now(conn_server(c)));
    return group_result_count_below(&s->result, VERDICT_STORING) == 0;
}

/* ---- the leases of other brokers ---- */

/* `first` is the part's first message. */
static void
forward_part(struct conn *c, const struct group *g, struct group_settlement *s, uint32_t first,
             group_answered *answered)
{
    struct group_result part = s->result;
    part.token               = token_of(s, first);
    part.count               = 0;
    for (uint32_t i = first; i < s->result.count; i++)
        part.count += token_of(s, i) == part.token;
    part.marks    = mem_new(part.count * sizeof *part.marks);
    part.verdicts = mem_new(part.count);
    for (uint32_t i = first, at = 0; at < part.count; i++) {
        if (token_of(s, i) != part.token)
            continue;
        part.marks[at]      = s->result.marks[i];
        part.verdicts[at++] = s->result.verdicts[i];
        s->outcomes[i]      = LEASE_AWAITED;
    }
    s->parts_awaited++;
    server_forward_result(c, g, &part, answered);
}

void
group_settlement_forward(struct conn *c, const struct group *g, struct group_settlement *s,
                         group_answered *answered)
{
    /* The messages that are settled here only wait for the disk, and need their tokens no more.
     * They join a part that has to be forwarded anyway. */
    uint64_t carrier = token_of(s, group_result_first_below(&s->result, VERDICT_STORING));
    for (uint32_t i = 0; s->tokens && i < s->result.count; i++)
        if (s->result.verdicts[i] >= VERDICT_STORING)
            s->tokens[i] = carrier;
    s->outcomes = mem_new(s->result.count);
    for (uint32_t i = 0; i < s->result.count; i++)
        if (s->outcomes[i] == LEASE_UNSENT)
            forward_part(c, g, s, i, answered);
}

static enum lease_outcome
judge_lease(const struct group_answers *answers, enum group_verdict verdict)
{
    if (verdict >= VERDICT_DONE_BEFORE)
        return verdict == VERDICT_DONE_BEFORE ? LEASE_ALREADY_DONE : LEASE_SETTLED;
    if (verdict == VERDICT_TAKEN)
        return answers->has_older_holder ? LEASE_OLDER_BROKER : LEASE_NOT_LEASED;
    return answers->err == ERR_OK        ? LEASE_NOT_LEASED
           : answers->err == ERR_FULL    ? LEASE_DISK_FULL
           : answers->err == ERR_REFUSED ? LEASE_STOPPING
                                         : LEASE_UNKNOWN;
}

enum err
group_settlement_merge(struct group_settlement *s, const struct group_answers *answers,
                       struct group_refusal *refusal)
{
    const struct group_result *part = answers->result;
    for (uint32_t i = 0, at = 0; at < part->count; i++)
        if (token_of(s, i) == part->token)
            s->outcomes[i] = (uint8_t)judge_lease(answers, part->verdicts[at++]);
    if (--s->parts_awaited > 0)
        return ERR_MORE;
    return s->tokens || group_request_check_answers(answers, refusal) ? ERR_OK : ERR_REFUSED;
}

/* ---- the answer ---- */

static enum lease_outcome
outcome_of(const struct group_settlement *s, uint32_t index)
{
    return s->outcomes ? s->outcomes[index] : LEASE_SETTLED;
}

void
group_settlement_render(const struct group_settlement *s, struct buf *out)
{
    uint32_t settled = 0, already_done = 0;
    for (uint32_t i = 0; i < s->result.count; i++) {
        settled += outcome_of(s, i) == LEASE_SETTLED;
        already_done += outcome_of(s, i) == LEASE_ALREADY_DONE;
    }
    render(out, STR("\"settled\":"));
    render_u64(out, settled);
    render_count(out, "already_done", already_done);
    if (!s->tokens)
        return;
    for (uint32_t i = 0; i < s->result.count; i++) {
        render(out, i == 0 ? STR(",\"results\":[\"") : STR("\",\""));
        render(out, str_of(outcome_name[outcome_of(s, i)]));
    }
    render(out, STR("\"]"));
}
