#include "bridge/limits.h"

#include "bridge/bridge.h"

enum {
    MS_PER_S = 1000,
    /* The attempts of a message after 0, 1, 2 and 3 hang-ups; then they begin again. */
    TRIAL_LOWER = 2,
    TRIAL_PLAIN = 3,
    /* Messages a second: no far side drops fewer, and no cloud's limit is as high. */
    RATE_MIN  = 20,
    RATE_FAST = 300,
    /* From this rate on, a far side like a cloud gets QoS 0 as QoS 1, so that a drop shows. */
    RATE_WATCHED = 50,
    /* A learned rate rises after this time, which doubles with each loss, to about an hour. */
    RAISE_MS        = 30000,
    RAISE_DOUBLINGS = 7,
};

#define QOS2_ADVICE "it seems to lack QoS 2; if so, write qos = 1"
#define RETAIN_ADVICE "it seems to refuse the retain flag; if so, write retain = no"

bool
limits_allow_retain(const struct bridge *b)
{
    return b->settings->has_retain && b->limits.retain != SUPPORT_LACKING &&
           (b->dialer.state < DIALER_SUBSCRIBING || b->dialer.far.has_retain);
}

uint64_t
limits_rate(const struct bridge *b)
{
    uint64_t learned = b->limits.rate, wanted = b->settings->rate;
    return learned > 0 && (wanted == 0 || learned < wanted) ? learned : wanted;
}

/* ---- messages ---- */

static uint32_t
find_present_rate(struct bridge *b)
{
    struct learned_limits *l  = &b->limits;
    uint64_t               ms = mono_since(server_now(b->server), l->second_at);
    if (ms >= MS_PER_S) {
        l->earlier_count = ms < 2 * MS_PER_S ? l->second_count : 0;
        l->second_count  = 0;
        l->second_at     = server_now(b->server);
    }
    return l->second_count > l->earlier_count ? l->second_count : l->earlier_count;
}

/* Mosquitto and Hearsay have QoS 2 in MQTT 5, and know the bridge bit in MQTT 3.1.1. */
static bool
may_drop_unnoticed(struct bridge *b)
{
    return (b->dialer.far.qos == 1 ||
            (b->dialer.dialect == DIALECT_3_1_1 && b->dialer.far.qos > 0)) &&
           !b->limits.is_fast && limits_rate(b) == 0 && find_present_rate(b) >= RATE_WATCHED;
}

void
limits_fit(struct bridge *b, struct item *item, uint8_t *qos, bool *retain)
{
    const struct learned_limits *l     = &b->limits;
    uint32_t                     trial = item->is_overtaken && item->hang_up_count > 0
                                             ? TRIAL_PLAIN
                                             : item->hang_up_count % (TRIAL_PLAIN + 1);
    if (*qos == 0 && item_rule(b, item)->qos == BRIDGE_QOS_KEEP && may_drop_unnoticed(b))
        *qos = 1;
    if (*qos > b->dialer.far.qos)
        *qos = b->dialer.far.qos;
    /* While both features are in doubt, a failure has to point to one of them. */
    if (*qos == 2 && (l->qos2 == SUPPORT_LACKING ||
                      (l->qos2 == SUPPORT_DOUBTED && l->retain == SUPPORT_DOUBTED)))
        *qos = 1;
    *retain &= limits_allow_retain(b);
    item->omits_qos2   = *qos == 2 && l->qos2 != SUPPORT_PROVEN && trial >= TRIAL_LOWER;
    item->omits_retain = *retain && l->retain != SUPPORT_PROVEN &&
                         trial >= (item->omits_qos2 ? TRIAL_PLAIN : TRIAL_LOWER);
    *qos = item->omits_qos2 ? 1 : *qos;
    *retain &= !item->omits_retain;
}

void
limits_on_sent(struct bridge *b, struct item *item)
{
    item->sent_rate = find_present_rate(b);
    b->limits.second_count++;
}

void
limits_on_accepted(struct bridge *b, const struct item *item, bool is_oldest)
{
    struct learned_limits *l = &b->limits;
    l->is_fast |= is_oldest && item->qos > 0 && item->sent_rate >= RATE_FAST;
    if (item->qos == 2) {
        l->qos2 = SUPPORT_PROVEN;
    } else if (item->omits_qos2 && l->qos2 == SUPPORT_UNKNOWN) {
        l->qos2 = SUPPORT_DOUBTED;
        bridge_complain(b, "%s took a message only with QoS 1; " QOS2_ADVICE, bridge_far_name(b));
    }
    if (item->has_flag) {
        l->retain = SUPPORT_PROVEN;
    } else if (item->omits_retain && l->retain != SUPPORT_LACKING) {
        l->retain = l->retain == SUPPORT_UNKNOWN ? SUPPORT_DOUBTED : l->retain;
        retained_owe(b, item->entry.topic); /* the copy settles the doubt */
    }
}

bool
limits_may_explain(const struct bridge *b, const struct item *item)
{
    return (item->qos == 2 && b->limits.qos2 != SUPPORT_PROVEN) ||
           (item->has_flag && b->limits.retain != SUPPORT_PROVEN);
}

/* ---- subscriptions ---- */

uint8_t
limits_subscription_qos(const struct bridge *b)
{
    bool lacks_qos2 =
        b->limits.subscribe_failures >= TRIAL_LOWER || b->limits.qos2 == SUPPORT_LACKING;
    return lacks_qos2 && b->dialer.far.qos > 1 ? 1 : b->dialer.far.qos;
}

void
limits_on_subscribed(struct bridge *b)
{
    struct learned_limits *l = &b->limits;
    if (l->subscribe_failures < TRIAL_LOWER) {
        l->subscribe_failures = 0;
    } else if (l->qos2 == SUPPORT_UNKNOWN) {
        l->qos2 = SUPPORT_DOUBTED;
        bridge_complain(b, "%s took a subscription only with QoS 1; " QOS2_ADVICE,
                        bridge_far_name(b));
    }
}

/* ---- failures ---- */

/* The first message of a connection cannot have been too fast. */
static bool
may_exceed_rate(const struct bridge *b, const struct item *item)
{
    return item->sent_rate >= RATE_MIN && item->number != b->refusals.first_number &&
           !b->limits.is_fast;
}

bool
limits_suspect_drop(const struct bridge *b)
{
    const struct item *oldest = sender_oldest(b);
    bool may_lack_qos2        = b->dialer.version != MQTT_5 && b->limits.qos2 != SUPPORT_PROVEN;
    if (b->subscriptions.awaited_count > 0)
        return may_lack_qos2 && b->subscriptions.wants_qos2;
    return oldest && ((oldest->qos == 2 && may_lack_qos2) || may_exceed_rate(b, oldest));
}

static void
schedule_raise(struct bridge *b)
{
    uint32_t doublings =
        b->limits.loss_count < RAISE_DOUBLINGS ? b->limits.loss_count : RAISE_DOUBLINGS;
    b->limits.raise_at = mono_after(server_now(b->server), (uint64_t)RAISE_MS << doublings);
}

/* The first guess is 90 % of the rate that got through.  Each further loss takes 30 % off. */
static void
slow_down(struct bridge *b, const struct item *lost)
{
    struct learned_limits *l         = &b->limits;
    bool                   was_paced = l->rate > 0 && l->rate <= lost->sent_rate * 2u;
    l->rate                          = was_paced ? l->rate * 7 / 10 : lost->sent_rate * 9u / 10;
    l->rate += l->rate == 0;
    l->loss_count++;
    schedule_raise(b);
    tracef(TRACE_WARN,
           "bridge \"%s\": %s drops messages that come too fast, so the bridge slows down; write "
           "rate = %llu to begin at this speed",
           bridge_name(b), bridge_far_name(b), (unsigned long long)l->rate);
}

void
limits_tick(struct bridge *b)
{
    struct learned_limits *l = &b->limits;
    if (l->rate == 0 || !mono_reached(server_now(b->server), l->raise_at))
        return;
    if (find_present_rate(b) >= l->rate * 9 / 10) /* only a backlog is worth another loss */
        l->rate += l->rate / 4 + 1;
    schedule_raise(b);
}

bool
limits_on_failure(struct bridge *b, uint8_t reason, bool is_ignored, const char **advice)
{
    struct learned_limits *l        = &b->limits;
    struct item           *oldest   = sender_oldest(b);
    bool                   has_qos2 = false, has_flag = false;
    LIST_EACH(node, &b->sender.sent)
    {
        has_qos2 |= SENT_ITEM(node)->qos == 2 && l->qos2 != SUPPORT_PROVEN;
        has_flag |= SENT_ITEM(node)->has_flag && l->retain != SUPPORT_PROVEN;
    }
    *advice = has_qos2 ? QOS2_ADVICE : has_flag ? RETAIN_ADVICE : NULL;
    if (b->subscriptions.awaited_count > 0) {
        l->refuses_merged_filters |= ++l->subscribe_failures > TRIAL_LOWER;
        *advice = b->subscriptions.wants_qos2
                      ? "it has not confirmed a subscription; " QOS2_ADVICE
                      : "it has not confirmed a subscription; check the rights for the `in` rules";
    }
    if (reason == MQTT_QOS_UNSUPPORTED ||
        (has_qos2 && l->qos2 == SUPPORT_DOUBTED && l->retain != SUPPORT_DOUBTED)) {
        l->qos2 = SUPPORT_LACKING;
        *advice = "it lacks QoS 2, so the bridge uses QoS 1; write qos = 1";
    } else if (reason == MQTT_RETAIN_UNSUPPORTED || (has_flag && l->retain == SUPPORT_DOUBTED)) {
        l->retain = SUPPORT_LACKING;
        *advice   = "it refuses the retain flag, so the bridge leaves that out; write retain = no";
    } else if (oldest && (is_ignored || reason == MQTT_RATE_TOO_HIGH) &&
               may_exceed_rate(b, oldest) && !(oldest->qos == 2 && has_qos2)) {
        slow_down(b, oldest);
        *advice = "it drops messages that come too fast; set the option rate";
    } else {
        if (oldest)
            oldest->hang_up_count++;
        return false;
    }
    return true;
}
