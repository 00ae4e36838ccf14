#include "front/mqtt/share/share.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/workers.h"

#include <stdlib.h>
#include <string.h>

/* ---- finding, creating and ending shares ---- */

bool
mqtt_share_split(struct str text, struct str *name, struct str *filter)
{
    const struct str begin = STR("$share/");
    if (!str_starts(text, begin))
        return false;
    struct str rest = str_cut(text, begin.n, text.n);
    size_t     end  = str_index(rest, '/');
    *name           = str_cut(rest, 0, end);
    *filter         = str_cut(rest, end + 1, rest.n);
    return true;
}

static bool
is_named(const void *share, const void *name)
{
    return str_eq(((const struct mqtt_share *)share)->name, *(const struct str *)name);
}

static struct mqtt_share *
find_share(const struct mqtt_server *mqtt, struct str name)
{
    return map_find(&mqtt->shares, hash64(name), is_named, &name);
}

static struct mqtt_share *
make_share(struct mqtt_server *mqtt, struct str name)
{
    struct str         group;
    struct mqtt_share *s = mem_new(sizeof *s + name.n);
    memcpy(s + 1, name.p, name.n);
    s->server = mqtt->server;
    s->name   = (struct str){(const uint8_t *)(s + 1), name.n};
    s->hash   = hash64(name);
    s->number = ++mqtt->last_share_number;
    CHECK(mqtt_share_split(s->name, &group, &s->filter));
    list_init(&s->save_link);
    s->is_work = mqtt_work_has_group(s);
    map_add(&mqtt->shares, s->hash, s);
    return s;
}

static void
free_share(struct mqtt_share *s)
{
    mem_free(s->member);
    mem_free(s->returned);
    mem_free(s);
}

static void
end_share(struct mqtt_server *mqtt, struct mqtt_share *s)
{
    CHECK(!s->owner_conn && s->count == 0);
    mqtt_membership_detach(s);
    if (s->is_saved)
        mqtt_save_drop_share(mqtt, s->name);
    list_remove(&s->save_link);
    map_remove(&mqtt->shares, s->hash, s);
    free_share(s);
}

void
mqtt_shares_free(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
        free_share(s);
    map_fini(&mqtt->shares);
}

/* ---- the owner ---- */

/* Closes the share's ordinary reader, and keeps its position.  During a backlog scan, the owner has
 * only the reader of that scan. */
static void
drop_sub(struct mqtt_share *s)
{
    if (!s->sub)
        return;
    s->lsn = sub_lsn(s->sub);
    server_unsubscribe(s->owner_conn, s->sub);
    s->sub = NULL;
}

static uint64_t
current_lsn(const struct mqtt_share *s)
{
    return s->sub ? sub_lsn(s->sub) : s->lsn;
}

static void
drop_owner(struct mqtt_share *s)
{
    if (!s->owner_conn)
        return;
    struct backlog_scan *d = s->membership ? mqtt_membership_scan(s->membership) : NULL;
    if (d && d->sub) {
        d->lsn = sub_lsn(d->sub);
        server_unsubscribe(s->owner_conn, d->sub);
        d->sub = NULL;
    }
    drop_sub(s);
    s->owner_conn = NULL;
}

/* Makes `c` the owner, and opens the reader.  Returns false if `c` may have no further reader. */
static bool
set_owner(struct mqtt_share *s, struct conn *c)
{
    struct subscribe_args args = {.filter       = &s->filter,
                                  .filter_count = 1,
                                  .from         = s->lsn > 0 ? FROM_LSN : FROM_LATEST,
                                  .lsn          = s->lsn};
    if (server_subscribe(c, &args, (uint64_t)(uintptr_t)s, &s->sub) != ERR_OK) {
        tracef(TRACE_WARN, "mqtt: %.*s has to wait: %s", STR_ARG(s->name),
               server_limit_text(c, LIMIT_SUBSCRIPTIONS));
        return false;
    }
    s->owner_conn = c;
    return true;
}

/* ---- messages ---- */

/* Returns the next member in turn that can take a message, or NULL, and sets *next to the index
 * after it.  A member with room in its output is preferred.  Failing that, a member with a full
 * output is chosen, which will have room when that output has been sent. */
static struct mqtt_session *
choose_member(struct mqtt_share *s, uint32_t *next)
{
    struct mqtt_session *chosen = NULL;
    for (uint32_t i = 0; i < s->count; i++) {
        uint32_t             at     = (s->next + i) % s->count;
        struct mqtt_session *member = s->member[at];
        if (!member->conn || !mqtt_is_ready_for_new(member->conn) ||
            !conn_may_read_all(member->conn, s->filter))
            continue;
        if (!chosen || conn_has_room(member->conn)) {
            *next  = (at + 1) % s->count;
            chosen = member;
        }
        if (conn_has_room(member->conn))
            break;
    }
    return chosen;
}

/* Is this broker to send the entry?  It is if the message is new and falls to this broker, or if it
 * was returned. */
static bool
is_to_send(struct mqtt_share *s, const struct entry *e)
{
    if (e->gap_to != 0)
        return false;
    bool is_ours = !s->membership || mqtt_membership_is_mine(s->server, s->membership, e);
    if (e->live != 0)
        return is_ours;
    if (e->lsn >= s->until) {
        s->returned_count = s->returned_next = 0;
        return is_ours;
    }
    while (s->returned_next < s->returned_count && s->returned[s->returned_next] < e->lsn)
        s->returned_next++;
    return s->returned_next < s->returned_count && s->returned[s->returned_next] == e->lsn;
}

/* Makes the member `to` the owner, unless the current owner has room.  The owner must be a
 * connection that takes messages, or no event would tell the share to continue.  Returns false if
 * the share is left without an owner. */
static bool
ensure_owner(struct mqtt_share *s, const struct mqtt_session *to)
{
    if (s->owner_conn && (s->owner_conn == to->conn || conn_has_room(s->owner_conn)))
        return true;
    drop_owner(s);
    return set_owner(s, to->conn);
}

/* Schedules the share to be saved after a change that concerns `member`, if that member's session
 * survives a restart. */
static void
schedule_save(struct mqtt_share *s, const struct mqtt_session *member)
{
    if (member->expiry_s > 0 && !s->is_work)
        mqtt_save_share(server_mqtt(s->server), s);
}

static void
send_to(struct mqtt_share *s, struct mqtt_session *to, uint32_t next, const struct entry *e)
{
    s->next = next;
    schedule_save(s, to);
    if (s->membership)
        s->membership->has_moved = true;
    mqtt_send_shared(to->conn, e, subscriptions_find(&to->shared, s->name), s->number);
}

/* Reads the next entry of a backlog scan.  Returns false if there is none now, and sets *is_over if
 * the scan has reached its end. */
static bool
pull_backlog(struct mqtt_share *s, struct backlog_scan *d, struct entry *e, bool *is_over)
{
    struct subscribe_args args = {.filter       = &s->filter,
                                  .filter_count = 1,
                                  .from         = d->lsn > 0 ? FROM_LSN : FROM_CURSOR,
                                  .cursor       = d->from,
                                  .lsn          = d->lsn};
    *is_over                   = false;
    drop_sub(s);
    if (!d->sub &&
        server_subscribe(s->owner_conn, &args, (uint64_t)(uintptr_t)s, &d->sub) != ERR_OK) {
        d->sub = NULL;
        return false; /* wait until the owner may have another reader */
    }
    bool has = sub_lsn(d->sub) < d->until && server_pull(s->owner_conn, d->sub, e);
    *is_over = has ? e->lsn >= d->until : sub_lsn(d->sub) >= d->until;
    return has && !*is_over;
}

/* Runs the share's backlog scans.  Returns false if one is not finished. */
static bool
deliver_backlog(struct mqtt_share *s)
{
    struct backlog_scan *d;
    struct mqtt_session *to;
    struct entry         e;
    uint32_t             next;
    while ((d = mqtt_membership_scan(s->membership))) {
        bool is_over = false;
        if (!(to = choose_member(s, &next)) || !ensure_owner(s, to))
            return false;
        if (pull_backlog(s, d, &e, &is_over)) {
            if (e.gap_to == 0 && e.live == 0 && mqtt_membership_is_newly_mine(s->server, d, &e))
                send_to(s, to, next, &e);
        } else if (is_over) {
            server_unsubscribe(s->owner_conn, d->sub);
            mqtt_membership_end_scan(s->membership);
        } else {
            return false;
        }
    }
    return true;
}

static void
deliver_share(struct mqtt_share *s)
{
    struct mqtt_session *to;
    struct entry         e;
    uint32_t             next;
    if (s->is_work) {
        for (uint32_t i = 0; i < s->count; i++)
            mqtt_work_request(s->member[i], s->name);
        return;
    }
    if (s->membership && !deliver_backlog(s))
        return;
    while ((to = choose_member(s, &next)) && ensure_owner(s, to) &&
           (s->sub || set_owner(s, s->owner_conn)) && server_pull(s->owner_conn, s->sub, &e)) {
        if (is_to_send(s, &e))
            send_to(s, to, next, &e);
    }
}

void
mqtt_share_deliver(struct sub *sub)
{
    deliver_share((struct mqtt_share *)(uintptr_t)sub_ref(sub));
}

void
mqtt_shares_deliver(const struct mqtt_session *member)
{
    const struct subscriptions *w = &member->shared;
    for (uint32_t i = 0; i < w->count; i++) {
        struct mqtt_share *s = find_share(server_mqtt(member->server), w->at[i]->filter);
        if (s->is_work) /* only this member has new room, so only it asks for more */
            mqtt_work_request(member, s->name);
        else
            deliver_share(s);
    }
}

/* ---- members ---- */

static void
add_member(struct mqtt_share *s, struct mqtt_session *member)
{
    if (s->count == s->cap) {
        s->cap    = s->cap > 0 ? 2 * s->cap : 4;
        s->member = mem_resize(s->member, s->cap * sizeof(void *));
    }
    s->member[s->count++] = member;
    schedule_save(s, member);
}

enum err
mqtt_share_join(struct conn *c, struct mqtt_session *member, struct str name)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    struct mqtt_share  *s    = find_share(mqtt, name);
    if (!s) {
        s      = make_share(mqtt, name);
        s->lsn = server_has_others(s->server) ? server_lsn(s->server) : 0;
        if (!s->is_work && !set_owner(s, c)) {
            end_share(mqtt, s);
            return ERR_LIMIT;
        }
    }
    add_member(s, member);
    mqtt_membership_update(s);
    return ERR_OK;
}

void
mqtt_share_quit(struct mqtt_session *member, struct str name)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    struct mqtt_share  *s    = find_share(mqtt, name);
    uint32_t            at   = 0;
    while (s->member[at] != member)
        at++;
    s->member[at] = s->member[--s->count];
    if (s->is_work)
        mqtt_work_quit(member, name);
    if (s->owner_conn && s->owner_conn == member->conn)
        drop_owner(s);
    mqtt_membership_update(s);
    if (s->count > 0)
        deliver_share(s);
    else
        end_share(mqtt, s);
}

bool
mqtt_share_is_work(const struct mqtt_session *member, struct str name)
{
    return find_share(server_mqtt(member->server), name)->is_work;
}

void
mqtt_shares_tick(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));) {
        if (!s->is_work)
            continue;
        s->is_work = mqtt_work_has_group(s);
        s->lsn     = server_lsn(s->server);
        for (uint32_t i = 0; i < s->count && !s->is_work; i++)
            mqtt_work_quit(s->member[i], s->name);
        mqtt_membership_update(s);
        deliver_share(s);
    }
}

void
mqtt_shares_on_connect(struct mqtt_session *member)
{
    for (uint32_t i = 0; i < member->shared.count; i++)
        mqtt_membership_update(
            find_share(server_mqtt(member->server), member->shared.at[i]->filter));
}

static int
by_number(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static bool
is_given_back(const struct mqtt_share *s, const struct flight *f)
{
    return f->id != 0 && f->share == s->number && !f->wants_pubrec;
}

static void
add_returned(struct mqtt_share *s, uint64_t lsn)
{
    if (s->returned_count == s->returned_cap) {
        s->returned_cap = s->returned_cap > 0 ? 2 * s->returned_cap : 4;
        s->returned     = mem_resize(s->returned, s->returned_cap * sizeof *s->returned);
    }
    s->returned[s->returned_count++] = lsn;
}

static void
give_back(struct mqtt_share *s, struct flights *f)
{
    uint32_t kept = 0;
    drop_owner(s);
    for (uint32_t i = 0; i < s->returned_count; i++)
        if (s->returned[i] >= s->lsn)
            s->returned[kept++] = s->returned[i];
    s->returned_count = kept;
    s->returned_next  = 0;
    for (uint32_t i = 0; i < f->cap; i++) {
        if (!is_given_back(s, &f->at[i]))
            continue;
        add_returned(s, f->at[i].lsn);
        flight_end(f, &f->at[i]);
    }
    qsort(s->returned, s->returned_count, sizeof *s->returned, by_number);
    s->until = s->lsn > s->until ? s->lsn : s->until;
    s->lsn   = s->returned[0] < s->lsn ? s->returned[0] : s->lsn;
}

void
mqtt_shares_on_disconnect(struct conn *c, struct mqtt_session *member)
{
    const struct subscriptions *w = &member->shared;
    const struct flights       *f = &member->flights;
    for (uint32_t i = 0; i < w->count; i++) {
        struct mqtt_share *s    = find_share(server_mqtt(member->server), w->at[i]->filter);
        bool               some = false, waits = false;
        if (s->is_work)
            continue; /* the work group takes back the messages of a closed connection */
        for (uint32_t k = 0; k < f->cap; k++) {
            some  = some || is_given_back(s, &f->at[k]);
            waits = waits || (f->at[k].id != 0 && f->at[k].share == s->number);
        }
        if (some)
            give_back(s, &member->flights);
        else if (s->owner_conn == c)
            drop_owner(s);
        if (waits && !subscriptions_find(&member->resend_filters, s->filter))
            subscriptions_add(&member->resend_filters, s->filter);
        mqtt_membership_update(s);
        deliver_share(s);
    }
}

void
mqtt_share_acknowledged(struct mqtt_session *member, uint32_t number)
{
    const struct subscription *w = number != 0 ? mqtt_share_subscription(member, number) : NULL;
    if (w)
        schedule_save(find_share(server_mqtt(member->server), w->filter), member);
}

const struct subscription *
mqtt_share_subscription(const struct mqtt_session *member, uint32_t number)
{
    const struct subscriptions *w = &member->shared;
    for (uint32_t i = 0; i < w->count; i++)
        if (find_share(server_mqtt(member->server), w->at[i]->filter)->number == number)
            return w->at[i];
    return NULL;
}

/* ---- for membership_records.c ---- */

uint64_t
mqtt_share_new_lsn(const struct mqtt_share *s)
{
    uint64_t lsn = current_lsn(s);
    return lsn > s->until ? lsn : s->until;
}

uint64_t
mqtt_share_unfinished_lsn(const struct mqtt_share *s)
{
    uint64_t low = current_lsn(s);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct flights *f = &s->member[i]->flights;
        for (uint32_t k = 0; k < f->cap; k++)
            if (is_given_back(s, &f->at[k]) && f->at[k].lsn > 0 && f->at[k].lsn < low)
                low = f->at[k].lsn;
    }
    return low;
}

void
mqtt_share_skip_to_end(struct mqtt_share *s)
{
    drop_owner(s);
    s->lsn            = server_lsn(s->server);
    s->until          = 0;
    s->returned_count = s->returned_next = 0;
    mqtt_save_share(server_mqtt(s->server), s);
}

void
mqtt_share_resume(struct mqtt_share *s)
{
    deliver_share(s);
}

/* ---- across restarts ---- */

uint32_t
mqtt_share_index(const struct mqtt_session *member, uint32_t number)
{
    const struct subscriptions *w = &member->shared;
    uint32_t                    i = 0;
    if (number == 0)
        return 0;
    while (i < w->count &&
           find_share(server_mqtt(member->server), w->at[i]->filter)->number != number)
        i++;
    return i + 1;
}

uint32_t
mqtt_share_at_index(const struct mqtt_session *member, uint32_t index, struct str *filter)
{
    const struct subscriptions *w = &member->shared;
    if (index == 0 || index > w->count)
        return index == 0 ? 0 : UINT32_MAX; /* a number that no share has */
    const struct mqtt_share *s = find_share(server_mqtt(member->server), w->at[index - 1]->filter);
    *filter                    = s->filter;
    return s->number;
}

/* Encodes the state that the share would have if the connections of all members ended now. */
void
mqtt_share_encode(const struct mqtt_share *s, struct buf *b)
{
    struct mqtt_share away = {.until = s->until};
    uint64_t          lsn  = current_lsn(s);
    if (lsn == 0)
        lsn = server_lsn(s->server);
    for (uint32_t i = s->returned_next; i < s->returned_count && lsn < s->until; i++)
        add_returned(&away, s->returned[i]);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct flights *f = &s->member[i]->flights;
        for (uint32_t k = 0; k < f->cap; k++)
            if (is_given_back(s, &f->at[k]) && f->at[k].lsn > 0)
                add_returned(&away, f->at[k].lsn);
    }
    if (away.returned)
        qsort(away.returned, away.returned_count, sizeof *away.returned, by_number);
    mqtt_field_put(b, lsn > s->until ? lsn : s->until);
    mqtt_field_put(b, away.returned_count);
    for (uint32_t i = 0; i < away.returned_count; i++)
        mqtt_field_put(b, away.returned[i]);
    mem_free(away.returned);
}

void
mqtt_share_restore(struct mqtt_server *mqtt, struct str name, struct str row)
{
    struct str group, filter;
    if (!mqtt_share_split(name, &group, &filter) || find_share(mqtt, name))
        return;
    struct mqtt_share *s = make_share(mqtt, name);
    s->is_saved          = true;
    s->until             = mqtt_field_get(&row);
    for (uint64_t left = mqtt_field_get(&row); left > 0 && row.n > 0; left--)
        add_returned(s, mqtt_field_get(&row));
    s->lsn = s->returned_count > 0 ? s->returned[0] : s->until;
}

void
mqtt_share_rejoin(struct mqtt_session *member, struct str name)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    struct mqtt_share  *s    = find_share(mqtt, name);
    if (!s) { /* the share's row was damaged */
        s      = make_share(mqtt, name);
        s->lsn = server_lsn(mqtt->server);
    }
    add_member(s, member);
}

void
mqtt_shares_drop_empty(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
        if (s->count == 0) {
            end_share(mqtt, s);
            at--; /* the removal may have moved another share into this slot */
        }
}
