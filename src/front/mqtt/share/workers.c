#include "front/mqtt/share/workers.h"

#include "base/hash.h"
#include "front/groups.h"
#include "front/mqtt/output/send.h"

enum { GROUP_DOUBT_TICKS = 10 }; /* time for the brokers to compare their records */

bool
mqtt_work_has_group(const struct mqtt_share *s)
{
    struct str name, filter;
    return mqtt_share_split(s->name, &name, &filter) && server_has_group(s->server, name, filter);
}

static bool
may_miss_group(struct server *server)
{
    return server_has_others(server) &&
           (!server_has_caught_up(server) || mqtt_cluster_contact(server) == CONTACT_PARTIAL);
}

void
mqtt_work_on_first_member(struct mqtt_share *s)
{
    s->is_work           = mqtt_work_has_group(s);
    s->group_doubt_ticks = !s->is_work && may_miss_group(s->server) ? GROUP_DOUBT_TICKS : 0;
}

void
mqtt_work_tick(struct mqtt_share *s)
{
    if (s->group_doubt_ticks > 0)
        s->group_doubt_ticks =
            may_miss_group(s->server) ? GROUP_DOUBT_TICKS : s->group_doubt_ticks - 1;
}

static uint64_t
group_of(struct str share)
{
    struct str name, filter;
    return mqtt_share_split(share, &name, &filter) ? hash64(name) : 0;
}

/* Returns the session's subscription to this work group, or NULL. */
static const struct subscription *
find_subscription(const struct mqtt_session *s, uint64_t group)
{
    for (uint32_t i = 0; s && i < s->shared->count; i++)
        if (group_of(s->shared->at[i]->filter) == group &&
            mqtt_share_is_work(s, s->shared->at[i]->filter))
            return s->shared->at[i];
    return NULL;
}

/* ---- messages ---- */

static uint32_t
count_flights(const struct flights *all, uint64_t group)
{
    uint32_t count = 0;
    FLIGHTS_EACH (f, all)
        count += f->group == group;
    return count;
}

/* Returns how many messages the client may hold at once.  The broker cannot know which of several
 * messages a client works on first, so a client gets several only if it has set a Receive
 * Maximum. */
static uint32_t
window_of(const struct mqtt_conn *m)
{
    return m->quota_max < UINT16_MAX ? m->quota_max : 1;
}

static bool on_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt);

/* Checks the right to read each time, because the user may have lost it since subscribing. */
static void
request_more(struct conn *c, const struct mqtt_session *s, struct str share)
{
    const struct mqtt_conn *m = conn_state(c);
    struct str              name, filter;
    if (!mqtt_is_ready_for_new(c) || !conn_has_room(c) ||
        !mqtt_share_split(share, &name, &filter) || !conn_may_join_share(c, filter))
        return;
    uint32_t has = count_flights(&s->flights, hash64(name));
    if (has < window_of(m))
        server_group_work(c, name, s->client, window_of(m) - has, on_given);
}

/* Receives a message from the group, or NULL when a request has ended.  The client may have left
 * meanwhile, or have no more room; the message then goes back to the group. */
static bool
on_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt)
{
    const struct mqtt_conn    *m    = conn_state(c);
    const struct subscription *w    = find_subscription(m->session, group);
    struct group_ending        how  = {GROUP_BACK, UINT64_MAX, NULL};
    enum err                   sent = ERR_BUSY;
    if (!e) {
        if (w)
            request_more(c, m->session, w->filter);
        return false;
    }
    if (w && mqtt_is_ready_for_new(c))
        sent = mqtt_send_work(c, e, w, group, attempt);
    if (sent == ERR_OK && w->qos > 0)
        return true;
    if (sent == ERR_OK)
        how.end = GROUP_DONE;
    if (sent == ERR_STALE)
        how.end = GROUP_GONE;
    if (sent == ERR_LIMIT)
        how = (struct group_ending){GROUP_FAILED, UINT64_MAX,
                                    "it is longer than its MQTT client takes"};
    server_group_settle(c, group, e->mark, attempt, &how);
    return sent != ERR_BUSY;
}

void
mqtt_work_request(const struct mqtt_session *member, struct str share)
{
    if (member->conn)
        request_more(member->conn, member, share);
}

void
mqtt_work_quit(const struct mqtt_session *member, struct str share)
{
    if (member->conn) /* messages that are on their way are returned when they arrive */
        (void)server_group_leave(member->conn, group_of(share));
}

void
mqtt_work_acknowledged(struct conn *c, const struct flight *f, uint8_t reason)
{
    const struct group_ending how = {reason < MQTT_UNSPECIFIED ? GROUP_DONE : GROUP_FAILED,
                                     UINT64_MAX, "its MQTT client refused it"};
    server_group_settle(c, f->group, f->mark, f->attempt, &how);
}
