#include "front/mqtt/share/share.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/workers.h"

#include <stdlib.h>
#include <string.h>

/* ---- names ---- */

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
find(const struct mqtt_home *h, struct str name)
{
    return map_find(&h->shares, hash64(name), is_named, &name);
}

static struct mqtt_share *
make(struct mqtt_home *h, struct str name)
{
    struct str         group;
    struct mqtt_share *s = mem_new(sizeof *s + name.n);
    memcpy(s + 1, name.p, name.n);
    s->server = h->server;
    s->name   = (struct str){(const uint8_t *)(s + 1), name.n};
    s->hash   = hash64(name);
    s->number = ++h->shares_made;
    CHECK(mqtt_share_split(s->name, &group, &s->filter));
    list_init(&s->noting);
    s->is_work = mqtt_is_work(s);
    map_add(&h->shares, s->hash, s);
    return s;
}

static void
free_share(struct mqtt_share *s)
{
    mem_free(s->member);
    mem_free(s->back);
    mem_free(s);
}

static void
end(struct mqtt_home *h, struct mqtt_share *s)
{
    CHECK(!s->carrier && s->count == 0);
    mqtt_team_part(s);
    if (s->is_noted)
        mqtt_note_no_share(h, s->name);
    list_remove(&s->noting);
    map_remove(&h->shares, s->hash, s);
    free_share(s);
}

void
mqtt_shares_free(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&h->shares, &at));)
        free_share(s);
    map_fini(&h->shares);
}

/* ---- the carrier ---- */

/* While a duty is read, the carrier has a subscription for that alone. */
static void
drop_sub(struct mqtt_share *s)
{
    if (!s->sub)
        return;
    s->lsn = sub_lsn(s->sub);
    server_unsubscribe(s->carrier, s->sub);
    s->sub = NULL;
}

static uint64_t
place_of(const struct mqtt_share *s)
{
    return s->sub ? sub_lsn(s->sub) : s->lsn;
}

static void
drop_carrier(struct mqtt_share *s)
{
    if (!s->carrier)
        return;
    struct mqtt_duty *d = s->team ? mqtt_team_duty(s->team) : NULL;
    if (d && d->sub) {
        d->lsn = sub_lsn(d->sub);
        server_unsubscribe(s->carrier, d->sub);
        d->sub = NULL;
    }
    drop_sub(s);
    s->carrier = NULL;
}

/* False: it may have no more subscriptions. */
static bool
set_carrier(struct mqtt_share *s, struct conn *c)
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
    s->carrier = c;
    return true;
}

/* ---- messages ---- */

/* The next member that takes one: if none has room, one that will, when what it was sent has left.
 */
static struct mqtt_session *
choose(struct mqtt_share *s, uint32_t *next)
{
    struct mqtt_session *full = NULL;
    for (uint32_t i = 0; i < s->count; i++) {
        uint32_t             at     = (s->next + i) % s->count;
        struct mqtt_session *member = s->member[at];
        if (!member->conn || !mqtt_is_free(member->conn) ||
            !conn_may_read_all(member->conn, s->filter))
            continue;
        if (!full || conn_has_room(member->conn)) {
            *next = (at + 1) % s->count;
            full  = member;
        }
        if (conn_has_room(member->conn))
            break;
    }
    return full;
}

/* Is it new, or was it given back? */
static bool
is_to_send(struct mqtt_share *s, const struct entry *e)
{
    if (e->gap_to != 0)
        return false;
    bool is_ours = !s->team || mqtt_team_is_mine(s->server, s->team, e);
    if (e->live != 0)
        return is_ours;
    if (e->lsn >= s->until) {
        s->back_count = s->back_next = 0;
        return is_ours;
    }
    while (s->back_next < s->back_count && s->back[s->back_next] < e->lsn)
        s->back_next++;
    return s->back_next < s->back_count && s->back[s->back_next] == e->lsn;
}

/* The subscription belongs to a conn that takes messages, or nothing would tell when there is room.
 * False: it does not. */
static bool
is_carried(struct mqtt_share *s, const struct mqtt_session *to)
{
    if (s->carrier && (s->carrier == to->conn || conn_has_room(s->carrier)))
        return true;
    drop_carrier(s);
    return set_carrier(s, to->conn);
}

/* It changes with what this member was sent or acknowledged. */
static void
note(struct mqtt_share *s, const struct mqtt_session *member)
{
    if (member->expiry_s > 0 && !s->is_work)
        mqtt_note_share(server_mqtt(s->server), s);
}

static void
send_to(struct mqtt_share *s, struct mqtt_session *to, uint32_t next, const struct entry *e)
{
    s->next = next;
    note(s, to);
    if (s->team)
        s->team->has_moved = true;
    mqtt_send_shared(to->conn, e, wishes_find(&to->shared, s->name), s->number);
}

/* The next message that may be for this broker, since others left.  False: there is none now.
 * *is_over: nor will there be. */
static bool
pull_older(struct mqtt_share *s, struct mqtt_duty *d, struct entry *e, bool *is_over)
{
    struct subscribe_args args = {.filter       = &s->filter,
                                  .filter_count = 1,
                                  .from         = d->lsn > 0 ? FROM_LSN : FROM_CURSOR,
                                  .cursor       = d->from,
                                  .lsn          = d->lsn};
    *is_over                   = false;
    drop_sub(s);
    if (!d->sub && server_subscribe(s->carrier, &args, (uint64_t)(uintptr_t)s, &d->sub) != ERR_OK) {
        d->sub = NULL;
        return false; /* until its carrier may have one more */
    }
    bool has = sub_lsn(d->sub) < d->until && server_pull(s->carrier, d->sub, e);
    *is_over = has ? e->lsn >= d->until : sub_lsn(d->sub) >= d->until;
    return has && !*is_over;
}

/* False: some of it is left. */
static bool
deliver_older(struct mqtt_share *s)
{
    struct mqtt_duty    *d;
    struct mqtt_session *to;
    struct entry         e;
    uint32_t             next;
    while ((d = mqtt_team_duty(s->team))) {
        bool is_over = false;
        if (!(to = choose(s, &next)) || !is_carried(s, to))
            return false;
        if (pull_older(s, d, &e, &is_over)) {
            if (e.gap_to == 0 && e.live == 0 && mqtt_duty_is_due(s->server, d, &e))
                send_to(s, to, next, &e);
        } else if (is_over) {
            server_unsubscribe(s->carrier, d->sub);
            mqtt_team_duty_done(s->team);
        } else {
            return false;
        }
    }
    return true;
}

static void
deliver(struct mqtt_share *s)
{
    struct mqtt_session *to;
    struct entry         e;
    uint32_t             next;
    if (s->is_work) {
        for (uint32_t i = 0; i < s->count; i++)
            mqtt_work_wait(s->member[i], s->name);
        return;
    }
    if (s->team && !deliver_older(s))
        return;
    while ((to = choose(s, &next)) && is_carried(s, to) && (s->sub || set_carrier(s, s->carrier)) &&
           server_pull(s->carrier, s->sub, &e)) {
        if (is_to_send(s, &e))
            send_to(s, to, next, &e);
    }
}

void
mqtt_share_deliver(struct sub *sub)
{
    deliver((struct mqtt_share *)(uintptr_t)sub_ref(sub));
}

void
mqtt_shares_deliver(const struct mqtt_session *member)
{
    const struct wishes *w = &member->shared;
    for (uint32_t i = 0; i < w->count; i++) {
        struct mqtt_share *s = find(server_mqtt(member->server), w->at[i]->filter);
        if (s->is_work) /* the others do not wait for what this one did */
            mqtt_work_wait(member, s->name);
        else
            deliver(s);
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
    note(s, member);
}

enum err
mqtt_share_join(struct conn *c, struct mqtt_session *member, struct str name)
{
    struct mqtt_home  *h = server_mqtt(member->server);
    struct mqtt_share *s = find(h, name);
    if (!s) {
        s      = make(h, name);
        s->lsn = server_has_others(s->server) ? server_lsn(s->server) : 0;
        if (!s->is_work && !set_carrier(s, c)) {
            end(h, s);
            return ERR_LIMIT;
        }
    }
    add_member(s, member);
    mqtt_team_count(s);
    return ERR_OK;
}

void
mqtt_share_quit(struct mqtt_session *member, struct str name)
{
    struct mqtt_home  *h  = server_mqtt(member->server);
    struct mqtt_share *s  = find(h, name);
    uint32_t           at = 0;
    while (s->member[at] != member)
        at++;
    s->member[at] = s->member[--s->count];
    if (s->is_work)
        mqtt_work_quit(member, name);
    if (s->carrier && s->carrier == member->conn)
        drop_carrier(s);
    mqtt_team_count(s);
    if (s->count > 0)
        deliver(s);
    else
        end(h, s);
}

bool
mqtt_share_works(const struct mqtt_session *member, struct str name)
{
    return find(server_mqtt(member->server), name)->is_work;
}

void
mqtt_shares_tend(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&h->shares, &at));) {
        if (!s->is_work)
            continue;
        s->is_work = mqtt_is_work(s);
        s->lsn     = server_lsn(s->server);
        for (uint32_t i = 0; i < s->count && !s->is_work; i++)
            mqtt_work_quit(s->member[i], s->name);
        mqtt_team_count(s);
        deliver(s);
    }
}

void
mqtt_shares_come(struct mqtt_session *member)
{
    for (uint32_t i = 0; i < member->shared.count; i++)
        mqtt_team_count(find(server_mqtt(member->server), member->shared.at[i]->filter));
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
add_back(struct mqtt_share *s, uint64_t lsn)
{
    if (s->back_count == s->back_cap) {
        s->back_cap = s->back_cap > 0 ? 2 * s->back_cap : 4;
        s->back     = mem_resize(s->back, s->back_cap * sizeof *s->back);
    }
    s->back[s->back_count++] = lsn;
}

static void
give_back(struct mqtt_share *s, struct flights *f)
{
    uint32_t kept = 0;
    drop_carrier(s);
    for (uint32_t i = 0; i < s->back_count; i++)
        if (s->back[i] >= s->lsn)
            s->back[kept++] = s->back[i];
    s->back_count = kept;
    s->back_next  = 0;
    for (uint32_t i = 0; i < f->cap; i++) {
        if (!is_given_back(s, &f->at[i]))
            continue;
        add_back(s, f->at[i].lsn);
        flight_end(f, &f->at[i]);
    }
    qsort(s->back, s->back_count, sizeof *s->back, by_number);
    s->until = s->lsn > s->until ? s->lsn : s->until;
    s->lsn   = s->back[0] < s->lsn ? s->back[0] : s->lsn;
}

void
mqtt_shares_leave(struct conn *c, struct mqtt_session *member)
{
    const struct wishes  *w = &member->shared;
    const struct flights *f = &member->flights;
    for (uint32_t i = 0; i < w->count; i++) {
        struct mqtt_share *s    = find(server_mqtt(member->server), w->at[i]->filter);
        bool               some = false, waits = false;
        if (s->is_work)
            continue; /* what it had goes to others with its conn */
        for (uint32_t k = 0; k < f->cap; k++) {
            some  = some || is_given_back(s, &f->at[k]);
            waits = waits || (f->at[k].id != 0 && f->at[k].share == s->number);
        }
        if (some)
            give_back(s, &member->flights);
        else if (s->carrier == c)
            drop_carrier(s);
        if (waits && !wishes_find(&member->finishing, s->filter))
            wishes_add(&member->finishing, s->filter);
        mqtt_team_count(s);
        deliver(s);
    }
}

void
mqtt_share_acknowledged(struct mqtt_session *member, uint32_t number)
{
    const struct wish *w = number != 0 ? mqtt_share_wish(member, number) : NULL;
    if (w)
        note(find(server_mqtt(member->server), w->filter), member);
}

const struct wish *
mqtt_share_wish(const struct mqtt_session *member, uint32_t number)
{
    const struct wishes *w = &member->shared;
    for (uint32_t i = 0; i < w->count; i++)
        if (find(server_mqtt(member->server), w->at[i]->filter)->number == number)
            return w->at[i];
    return NULL;
}

/* ---- for the other brokers ---- */

uint64_t
mqtt_share_lsn(const struct mqtt_share *s)
{
    uint64_t lsn = place_of(s);
    return lsn > s->until ? lsn : s->until;
}

uint64_t
mqtt_share_low(const struct mqtt_share *s)
{
    uint64_t low = place_of(s);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct flights *f = &s->member[i]->flights;
        for (uint32_t k = 0; k < f->cap; k++)
            if (is_given_back(s, &f->at[k]) && f->at[k].lsn > 0 && f->at[k].lsn < low)
                low = f->at[k].lsn;
    }
    return low;
}

void
mqtt_share_forget_place(struct mqtt_share *s)
{
    drop_carrier(s);
    s->lsn        = server_lsn(s->server);
    s->until      = 0;
    s->back_count = s->back_next = 0;
    mqtt_note_share(server_mqtt(s->server), s);
}

void
mqtt_share_go_on(struct mqtt_share *s)
{
    deliver(s);
}

/* ---- across restarts ---- */

uint32_t
mqtt_share_place(const struct mqtt_session *member, uint32_t number)
{
    const struct wishes *w = &member->shared;
    uint32_t             i = 0;
    if (number == 0)
        return 0;
    while (i < w->count && find(server_mqtt(member->server), w->at[i]->filter)->number != number)
        i++;
    return i + 1;
}

uint32_t
mqtt_share_at(const struct mqtt_session *member, uint32_t place, struct str *filter)
{
    const struct wishes *w = &member->shared;
    if (place == 0 || place > w->count)
        return place == 0 ? 0 : UINT32_MAX; /* a number that no share has */
    const struct mqtt_share *s = find(server_mqtt(member->server), w->at[place - 1]->filter);
    *filter                    = s->filter;
    return s->number;
}

/* As if the conns of all members ended now. */
void
mqtt_share_write(const struct mqtt_share *s, struct buf *b)
{
    struct mqtt_share away = {.until = s->until};
    uint64_t          lsn  = place_of(s);
    if (lsn == 0)
        lsn = server_lsn(s->server);
    for (uint32_t i = s->back_next; i < s->back_count && lsn < s->until; i++)
        add_back(&away, s->back[i]);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct flights *f = &s->member[i]->flights;
        for (uint32_t k = 0; k < f->cap; k++)
            if (is_given_back(s, &f->at[k]) && f->at[k].lsn > 0)
                add_back(&away, f->at[k].lsn);
    }
    if (away.back)
        qsort(away.back, away.back_count, sizeof *away.back, by_number);
    mqtt_note_put(b, lsn > s->until ? lsn : s->until);
    mqtt_note_put(b, away.back_count);
    for (uint32_t i = 0; i < away.back_count; i++)
        mqtt_note_put(b, away.back[i]);
    mem_free(away.back);
}

void
mqtt_share_read(struct mqtt_home *h, struct str name, struct str note)
{
    struct str group, filter;
    if (!mqtt_share_split(name, &group, &filter) || find(h, name))
        return;
    struct mqtt_share *s = make(h, name);
    s->is_noted          = true;
    s->until             = mqtt_note_take(&note);
    for (uint64_t left = mqtt_note_take(&note); left > 0 && note.n > 0; left--)
        add_back(s, mqtt_note_take(&note));
    s->lsn = s->back_count > 0 ? s->back[0] : s->until;
}

void
mqtt_share_rejoin(struct mqtt_session *member, struct str name)
{
    struct mqtt_home  *h = server_mqtt(member->server);
    struct mqtt_share *s = find(h, name);
    if (!s) { /* its note was damaged */
        s      = make(h, name);
        s->lsn = server_lsn(h->server);
    }
    add_member(s, member);
}

void
mqtt_shares_tidy(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&h->shares, &at));)
        if (s->count == 0) {
            end(h, s);
            at--; /* another may lie there now */
        }
}
