/* subscriptions.c - keeps the bridge's session at the far side subscribed to its filters.
 *
 * The position lists the filters that the session has.  If it has them all, the bridge subscribes
 * only later, to get the retained messages again (retained.h).  Each filter has its own packet,
 * because some brokers accept only a few in one. */
#include "base/text.h"
#include "core/topics/filter.h"
#include "bridge/bridge.h"

enum { RESUBSCRIBE_MS = 30000 };

/* Subscription options (MQTT 5.0, section 3.8.3.1). */
enum { NO_LOCAL = 0x04, RETAIN_AS_PUBLISHED = 0x08, RETAINED_ONLY_IF_NEW = 0x10 };

static void
begin_packet(struct bridge *b, struct mqtt_writer *w, enum mqtt_type type, uint32_t id)
{
    mqtt_begin(w, bridge_out(b), b->dialer.version, type, 2);
    mqtt_put_u16(w, (uint16_t)id);
    mqtt_properties_begin(w);
}

static void
subscribe_filter(struct bridge *b, struct bridge_filter *f, bool wants_offers)
{
    struct subscriptions_sent *s       = &b->subscriptions;
    uint8_t                    qos_max = limits_subscription_qos(b);
    uint8_t                    options = f->qos < qos_max ? f->qos : qos_max;
    struct mqtt_writer         w;
    s->wants_qos2 |= options == 2;
    if (b->dialer.version == MQTT_5)
        options |= NO_LOCAL | RETAIN_AS_PUBLISHED | (wants_offers ? 0 : RETAINED_ONLY_IF_NEW);
    begin_packet(b, &w, MQTT_SUBSCRIBE, ID_SUBSCRIBE + (uint32_t)(f - s->filters.at));
    if (f->id != 0 && b->dialer.far.has_subscription_ids)
        mqtt_put_number(&w, MQTT_SUBSCRIPTION_ID, f->id);
    mqtt_properties_end(&w);
    mqtt_put_text(&w, buf_str(&f->text));
    mqtt_put_u8(&w, options);
    mqtt_end(&w);
    if (s->awaited_count++ == 0)
        s->progress_at = server_now(b->server);
    s->next_ping = b->dialer.ping_count + 1;
    s->refused_count -= f->state == FILTER_REFUSED;
    f->state = FILTER_AWAITED;
}

/* Lists the filters that have not been refused, each on a line. */
static void
list_filters(const struct bridge_filters *all, struct buf *list)
{
    buf_init(list, 0);
    for (const struct bridge_filter *f = all->at; f < all->at + all->count; f++)
        if (f->state != FILTER_REFUSED)
            buf_sayf(list, "%.*s\n", STR_ARG(buf_str(&f->text)));
}

static void
unsubscribe_removed_filters(struct bridge *b)
{
    struct buf wanted, present = {0};
    list_filters(&b->subscriptions.filters, &wanted);
    /* A session that another program has left behind has a subscription for each rule. */
    for (uint32_t i = 0; b->position.in.n == 0 && i < b->settings->in.count; i++)
        buf_sayf(&present, "%.*s\n", STR_ARG(b->settings->in.at[i].from));
    struct str rest = buf_str(present.n > 0 ? &present : &b->position.in), filter;
    for (uint32_t id = ID_UNSUBSCRIBE; id < ID_STATUS && text_next_line(&rest, &filter); id++) {
        struct mqtt_writer w;
        if (position_has_name(&wanted, filter))
            continue;
        begin_packet(b, &w, MQTT_UNSUBSCRIBE, id);
        mqtt_properties_end(&w);
        mqtt_put_text(&w, filter);
        mqtt_end(&w);
    }
    buf_fini(&wanted);
    buf_fini(&present);
}

static void
save_filters(struct bridge *b)
{
    struct buf list;
    if (b->subscriptions.awaited_count > 0)
        return;
    list_filters(&b->subscriptions.filters, &list);
    if (position_replace_names(&b->position.in, &list))
        position_save(&b->position, b->server, true);
}

/* The brokers that know the bridge bit of MQTT 3.1.1 send a message only once. */
static enum filters_merge
choose_merge(const struct bridge *b)
{
    if (b->limits.refuses_merged_filters)
        return MERGE_NOTHING;
    return b->dialer.far.has_subscription_ids || b->dialer.dialect == DIALECT_3_1_1_BRIDGE
               ? MERGE_COVERED
               : MERGE_OVERLAPPING;
}

void
subscriptions_on_connected(struct bridge *b, bool has_session)
{
    const struct bridge_settings *settings = b->settings;
    struct bridge_filters        *all      = &b->subscriptions.filters;
    bridge_filters_choose(all, &settings->in, choose_merge(b));
    if (has_session)
        unsubscribe_removed_filters(b);
    else if (b->position.in.n > 0 && all->count > 0 && !settings->is_clean)
        bridge_complain(b,
                        "%s has no session of this bridge any more, so incoming messages may be "
                        "missing; let it keep sessions on disk, and for longer",
                        bridge_far_name(b));
    for (uint32_t i = 0; i < all->count; i++)
        b->subscriptions.is_fresh |=
            !has_session || !position_has_name(&b->position.in, buf_str(&all->at[i].text));
    /* Without offers, subscribing again still updates the options, and is free in MQTT 5. */
    bool refreshes = settings->resends_retained
                         ? b->subscriptions.is_fresh
                         : b->dialer.version == MQTT_5 || settings->url_count > 1;
    for (struct bridge_filter *f = all->at; f < all->at + all->count; f++) {
        bool is_known = has_session && position_has_name(&b->position.in, buf_str(&f->text));
        if (!is_known || refreshes)
            subscribe_filter(b, f, is_known && settings->resends_retained);
    }
    b->subscriptions.is_fresh |= refreshes && b->dialer.version != MQTT_5 && all->count > 0;
    save_filters(b);
}

void
subscriptions_request_offers(struct bridge *b)
{
    struct bridge_filters *all = &b->subscriptions.filters;
    for (struct bridge_filter *f = all->at; f < all->at + all->count; f++)
        if (f->state == FILTER_ACTIVE)
            subscribe_filter(b, f, true);
}

void
subscriptions_on_disconnected(struct bridge *b)
{
    bridge_filters_free(&b->subscriptions.filters);
    b->subscriptions = (struct subscriptions_sent){0};
}

void
subscriptions_on_suback(struct bridge *b, const struct mqtt_packet *p)
{
    struct subscriptions_sent *s     = &b->subscriptions;
    uint32_t                   index = (uint32_t)p->id - ID_SUBSCRIBE;
    if (index >= s->filters.count || s->filters.at[index].state != FILTER_AWAITED)
        return;
    struct bridge_filter *f = &s->filters.at[index];
    f->state                = p->reason >= MQTT_UNSPECIFIED ? FILTER_REFUSED : FILTER_ACTIVE;
    s->progress_at          = server_now(b->server);
    if (--s->awaited_count == 0)
        limits_on_subscribed(b);
    if (f->state == FILTER_REFUSED) {
        s->refused_count++;
        s->retry_at = mono_after(server_now(b->server), f->is_merged ? 0 : RESUBSCRIBE_MS);
        b->limits.refuses_merged_filters |= f->is_merged;
        bridge_complain(b,
                        "%s refuses the subscription to %.*s: %s (0x%02x); check the rights of the "
                        "bridge's user",
                        bridge_far_name(b), STR_ARG(buf_str(&f->text)), mqtt_reason_text(p->reason),
                        p->reason);
    }
    save_filters(b);
}

void
subscriptions_tick(struct bridge *b)
{
    struct bridge_filters *all = &b->subscriptions.filters;
    for (uint32_t i = 0; b->subscriptions.refused_count > 0 && i < all->count; i++) {
        if (all->at[i].state != FILTER_REFUSED)
            continue;
        if (all->at[i].is_merged) /* the far side may allow some of the single rules */
            dialer_disconnect(b);
        else if (mono_reached(server_now(b->server), b->subscriptions.retry_at))
            subscribe_filter(b, &all->at[i], false);
    }
}

/* The first filter that matches a topic owns it, and the copies for other filters are dropped. */
bool
subscriptions_is_extra_copy(const struct bridge *b, const struct mqtt_packet *p)
{
    const struct bridge_filters *all   = &b->subscriptions.filters;
    const struct bridge_filter  *owner = all->at;
    struct mqtt_property         id;
    if (!mqtt_property_find(p->properties, MQTT_SUBSCRIPTION_ID, &id))
        return false;
    while (owner < all->at + all->count && (owner->state == FILTER_REFUSED ||
                                            !filter_match(buf_str(&owner->text), p->publish.topic)))
        owner++;
    /* The session may have queued the message before it got the owner. */
    if (owner == all->at + all->count || owner->id == 0 ||
        (b->subscriptions.is_fresh && owner->state == FILTER_AWAITED))
        return false;
    for (struct str rest = p->properties; mqtt_property_next(&rest, &id);)
        if (id.id == MQTT_SUBSCRIPTION_ID && id.number == owner->id)
            return false;
    return true;
}

uint32_t
subscriptions_extra_offer_count(const struct bridge *b, struct str topic)
{
    const struct bridge_filters *all   = &b->subscriptions.filters;
    uint32_t                     count = 0;
    if (b->dialer.far.has_subscription_ids)
        return 0;
    for (const struct bridge_filter *f = all->at; f < all->at + all->count; f++)
        count += f->id != 0 && f->state != FILTER_REFUSED && filter_match(buf_str(&f->text), topic);
    return count > 0 ? count - 1 : 0;
}
