/* The rules about users.  Each account is added once, and perhaps removed later. */
#include "sim/whole/rules/losses.h"

static bool
has_reached(const struct judge *j, uint32_t origin, int64_t made_at, uint32_t broker, int64_t at)
{
    return timeline_spread(j->timeline, origin, made_at, broker, at,
                           BOUND_user_change_not_replicated) == SPREAD_REACHED;
}

/* A broker has served the account's user, who asked at the time `at`. */
static void
check_served(struct judge *j, const struct account *a, uint32_t broker, int64_t at, const char *how)
{
    if (at > a->removed_at &&
        !judge_excuses(j, EXCEPTION_user_change_not_replicated,
                       !has_reached(j, a->removed_by, a->removed_at, broker, at)))
        judge_violate(j, RULE_removed_user_is_refused,
                      "%s was removed at %c at %.3f, and %s %c at %.3f", a->name,
                      LETTER(a->removed_by), SECONDS(a->removed_at), how, LETTER(broker),
                      SECONDS(at));
}

static void
check_login(struct judge *j, const struct login *l)
{
    const struct account *a = l->account;
    if (l->is_accepted)
        check_served(j, a, l->broker, l->sent_at, "logged in at");
    else if (l->sent_at > a->added_at && l->answered_at < a->removal_sent_at &&
             !judge_excuses(j, EXCEPTION_user_change_not_replicated,
                            !has_reached(j, a->added_by, a->added_at, l->broker, l->sent_at)))
        judge_violate(j, RULE_user_is_accepted,
                      "%s was added at %c at %.3f, and refused by %c at %.3f", a->name,
                      LETTER(a->added_by), SECONDS(a->added_at), LETTER(l->broker),
                      SECONDS(l->answered_at));
}

static void
check_is_kept(struct judge *j, const struct account *a)
{
    bool    is_removed = a->removed_at != NEVER;
    int64_t changed_at = is_removed ? a->removed_at : a->added_at;
    if (changed_at == NEVER || (!is_removed && a->removal_sent_at != NEVER))
        return;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (j->history->started_at[broker] != NEVER && (a->holders >> broker & 1) == is_removed &&
            !judge_excuses(j, EXCEPTION_lost_with_disk,
                           losses_is_record_lost(j, is_removed ? a->removed_by : a->added_by,
                                                 changed_at, BOUND_lost_with_disk)))
            judge_violate(j, RULE_users_are_kept, "%s was %s at %.3f, but %c %s", a->name,
                          is_removed ? "removed" : "added", SECONDS(changed_at), LETTER(broker),
                          is_removed ? "lists it" : "does not list it");
}

void
judge_logins(struct judge *j)
{
    EACH_ROW(login, l, j->history, logins)
        check_login(j, l);
    EACH_ROW(connection, c, j->history, connections)
        if (c->client->role == ROLE_USER && c->accepted_at != NEVER &&
            !judge_was_disturbed(j, c, c->heard_at - LATENCY_MS, c->heard_at))
            check_served(
                j, c->client->account, c->broker,
                later_of(c->opened_at, c->heard_at - LATENCY_MS - BOUND_user_change_not_replicated),
                "was still connected to");
    EACH_ROW(account, a, j->history, accounts)
        check_is_kept(j, a);
}
