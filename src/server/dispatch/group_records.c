/* group_records.c - publishes the records of work groups, and applies those that reach the disk.
 *
 * core/groups/groups.h defines the records and composes their contents: the definition of a group,
 * its owner, its pause, and which messages are finished. */
#include "base/digits.h"
#include "base/hash.h"
#include "core/groups/groups_alarms.h"
#include "core/groups/groups_figures.h"
#include "core/groups/groups_import.h"
#include "core/groups/groups_letters.h"
#include "core/groups/groups_owner.h"
#include "core/groups/groups_pause.h"
#include "core/groups/groups_restate.h"
#include "core/groups/groups_settings.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/hook_group.h"
#include "front/move.h"
#include "front/partners.h"
#include "front/past.h"
#include "front/releases.h"
#include "front/take.h"
#include "io/entropy.h"
#include "server/core_access.h"
#include "server/dispatch/dispatch_private.h"
#include "server/sections/start.h"

enum { RESTATE_RETRY_MS = 1000 };

bool
server_may_group(const struct server *s)
{
    return !server_broker(s) || broker_may_group(server_broker(s), server_now(s));
}

bool
server_may_limit_workers(const struct server *s)
{
    return !server_broker(s) || broker_all_know_runs(server_broker(s), server_now(s));
}

bool
server_group_is_known(struct conn *c, struct str name)
{
    bool is_known = server_has_caught_up(c->server) || groups_find(server_groups(c->server), name);
    if (!is_known)
        server_wait_busy(c);
    return is_known;
}

void
dispatch_on_record(struct server *s, const struct record *r)
{
    groups_on_record(server_groups(s), r, server_now(s));
    groups_read_owner(server_groups(s), r);
    if (str_eq(r->origin, server_origin(s)))
        s->dispatch.groups->questions.own_record = r->mark;
    dispatch_schedule_restating(s, r);
    leftovers_on_record(&s->dispatch.groups->leftovers, r);
    if (server_broker(s))
        group_starts_on_record(s, r);
    dispatch_wake(s);
}

static bool
is_write_due(const struct server *s, struct group *g)
{
    group_note_losses(g, own_publishes_loss_mark(s));
    return group_is_write_due(g, server_now(s));
}

/* Publishes the group's next record. *is_settlement tells whether the record lists newly settled
 * messages, or is a snapshot of all that is known. A settlement is published in the name of `c`, if
 * given, so that `c` gets the answer. */
static enum err
write_record(struct server *s, struct conn *c, struct group *g, uint64_t ref, bool *is_settlement)
{
    struct buf    headers, body;
    struct vector seen;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    vector_init(&seen);
    bool has_position = dispatch_position(s, g, &seen);
    *is_settlement    = group_write(g, has_position ? &seen : NULL, server_now(s), &headers, &body);
    /* A hook's snapshot only sums up its settlements, so it need not cost a sync.  Without a disk,
     * core would pass a deferred record on as a live message. */
    bool is_deferred = !*is_settlement && group_belongs_to_hook(g) && server_broker(s) &&
                       server_services(s)->can_store(s);
    if (is_deferred)
        buf_sayf(&headers, QOS_0_HEADER);
    const struct publish_args args = {.topic       = STR(RECORD_TOPIC),
                                      .headers     = buf_str(&headers),
                                      .body        = buf_str(&body),
                                      .keep        = !is_deferred,
                                      .is_deferred = is_deferred};
    enum err                  e    = dispatch_publish_views(s, g);
    if (e == ERR_OK)
        e = c && *is_settlement ? server_publish(c, &args, ref) : server_publish_own(s, &args);
    if (e == ERR_OK)
        group_on_written(g, server_now(s));
    else if (e == ERR_FULL)
        group_on_disk_full(g);
    vector_fini(&seen);
    buf_fini(&headers);
    buf_fini(&body);
    return e;
}

/* If the disk fails or the broker is stopping, this returns true, and the write that follows
 * reports the error. */
bool
server_group_has_room(struct conn *c)
{
    const struct server *s = c->server;
    bool                 has =
        s->engine->can_publish(s) || !server_services(s)->can_store(s) || s->life != LIFE_SERVING;
    has = has && questions_have_room(s);
    if (!has)
        server_wait_busy(c);
    return has;
}

enum err
server_group_write(struct conn *c, struct group *g, uint64_t ref)
{
    struct server *s             = c->server;
    bool           is_settlement = false;
    enum err       e             = ERR_OK;
    dispatch_wake(s);
    while (e == ERR_OK && !is_settlement) {
        if (!is_write_due(s, g))
            return ERR_NOTFOUND;
        e = write_record(s, c, g, ref, &is_settlement);
    }
    if (e == ERR_BUSY) /* the server's own publish does not register `c` */
        server_wait_busy(c);
    return e;
}

void
dispatch_write_records(struct server *s, struct group *g)
{
    bool is_settlement;
    while (is_write_due(s, g))
        if (write_record(s, NULL, g, 0, &is_settlement) != ERR_OK)
            return; /* a later turn tries again */
}

uint64_t
server_group_owner(const struct conn *c)
{
    return conn_has_right(c, RIGHT_ADMIN) ? 0 : hash64(conn_user(c)) | 1;
}

bool
server_may_control_group(const struct conn *c, const struct group *g)
{
    const struct group *owned = group_of_ledger(g) ? group_of_ledger(g) : g;
    return !c->server->config->protect_groups || conn_has_right(c, RIGHT_ADMIN) ||
           groups_owner(server_groups(c->server), group_name(owned)) == server_group_owner(c);
}

bool
server_may_work_for_group(const struct conn *c, const struct group *g)
{
    return !c->server->config->protect_groups || !g || !group_of_ledger(g) ||
           server_may_control_group(c, g);
}

bool
server_may_name_group(const struct conn *c, struct str name)
{
    if (!c->server->config->protect_groups || !group_is_ledger_name(name))
        return true;
    const struct group *g = groups_find_by_ledger_name(server_groups(c->server), name);
    return g ? server_may_control_group(c, g) : conn_has_right(c, RIGHT_ADMIN);
}

static enum err
write_owner(struct server *s, struct str group, uint64_t user)
{
    struct buf headers, body;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_write_owner(server_groups(s), group, user, &headers, &body);
    const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
    enum err                  e    = server_publish_own(s, &args);
    buf_fini(&headers);
    buf_fini(&body);
    return e;
}

static enum err
import_owner(struct server *s, const struct group *g, uint64_t user)
{
    struct buf headers = {0}, body = {0};
    group_write_present_owner(g, user, &headers, &body);
    const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
    const enum err            e    = server_publish_own(s, &args);
    buf_fini(&headers);
    buf_fini(&body);
    return e;
}

enum err
server_import_progress(struct conn *c, const struct group *g, struct str lines, uint64_t owner,
                       uint64_t ref, const char **why)
{
    struct server *s       = c->server;
    struct buf     headers = {0}, body = {0};
    *why       = group_write_import(g, lines, server_vector(s), entropy_u64() | 1, &headers, &body);
    enum err e = *why ? ERR_INVALID : owner != 0 ? import_owner(s, g, owner) : ERR_OK;
    const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
    if (e == ERR_BUSY)
        server_wait_busy(c);
    if (e == ERR_OK)
        e = server_publish(c, &args, ref);
    buf_fini(&headers);
    buf_fini(&body);
    return e;
}

/* Beside an older member, the brokers would disagree about the options after a cut. */
static enum err
write_settings(struct server *s, const struct group_definition *made)
{
    enum err e = ERR_OK;
    if (!made->ends && (!server_has_others(s) || server_find_known_older_member(s, RELEASE_0_5_0)))
        return ERR_OK;
    for (uint32_t i = 0; i < GROUP_SETTINGS && e == ERR_OK; i++) {
        struct buf headers = {0}, body = {0};
        if (groups_write_setting(server_groups(s), made, i, &headers, &body))
            e = server_publish_own(s, &(struct publish_args){.topic   = STR(RECORD_TOPIC),
                                                             .headers = buf_str(&headers),
                                                             .body    = buf_str(&body),
                                                             .keep    = true});
        buf_fini(&headers);
        buf_fini(&body);
    }
    return e;
}

/* Writes the options that ask for alarms.  When the group ends, its figures are deleted, too. */
static enum err
write_alarms(struct server *s, const struct group_definition *made)
{
    const struct group *g = groups_find(server_groups(s), made->name);
    enum err            e = ERR_OK;
    for (enum group_alarm i = 0; i <= GROUP_ALARMS && e == ERR_OK; i++) {
        struct buf headers = {0}, body = {0};
        if (i < GROUP_ALARMS ? groups_write_alarm(server_groups(s), made, i, &headers, &body)
                             : g && made->ends && group_erase_figures(g, &headers)) {
            const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
            e                              = server_publish_own(s, &args);
        }
        buf_fini(&headers);
        buf_fini(&body);
    }
    return e;
}

/* Here and below, `c` gets the answer, unless it is NULL. */
static enum err
write_pause(struct server *s, struct conn *c, const struct group *g, enum pause_record kind,
            uint64_t ref)
{
    struct buf headers = {0}, body = {0};
    if (!group_write_pause(g, kind, &headers, &body))
        return ERR_OK;
    const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
    enum err                  e = c ? server_publish(c, &args, ref) : server_publish_own(s, &args);
    buf_fini(&headers);
    buf_fini(&body);
    return e;
}

enum err
server_pause_group(struct conn *c, const struct group *g, bool pauses, uint64_t ref)
{
    return write_pause(c->server, c, g, pauses ? PAUSE_BEGIN : PAUSE_END, ref);
}

/* The record of the owner names one generation, but a group that begins anew keeps its owner. */
static enum err
carry_over_owner(struct server *s, const struct group_definition *made)
{
    uint64_t user = made->begins_anew ? groups_owner(server_groups(s), made->name) : 0;
    return user != 0 ? write_owner(s, made->name, user) : ERR_OK;
}

static enum err
write_definition(struct server *s, struct conn *c, const struct group_definition *made,
                 uint64_t ref)
{
    struct buf headers, body;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(server_groups(s), made, &headers, &body);
    const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
    enum err                  e = c ? server_publish(c, &args, ref) : server_publish_own(s, &args);
    buf_fini(&headers);
    buf_fini(&body);
    return e;
}

enum err
dispatch_define_group(struct server *s, const struct group_definition *definition)
{
    enum err e = carry_over_owner(s, definition);
    return e == ERR_OK ? write_definition(s, NULL, definition, 0) : e;
}

static void
restate_definitions(void *server)
{
    struct server          *s = server;
    struct dispatch        *h = s->dispatch.groups;
    struct group_definition same;
    size_t                  at        = 0;
    bool                    may_write = server_may_group(s) && server_has_caught_up(s) &&
                     server_services(s)->can_store(s) && !own_receipt_is_pending(s, h->restated);
    for (const struct group *g; (g = groups_next_to_restate(h->groups, &at, &same));) {
        loop_timer_set(s->loop, &h->restate_timer, mono_after(server_now(s), RESTATE_RETRY_MS));
        if (!may_write || write_settings(s, &same) != ERR_OK ||
            dispatch_define_group(s, &same) != ERR_OK)
            return;
        h->restated = own_receipt_of_last(s);
        if (group_is_stored_outranked(g) &&
            (!group_is_outranked_by_rewind(g) || server_find_known_older_member(s, RELEASE_0_5_0)))
            tracef(TRACE_WARN,
                   "work group %.*s: a broker changed or removed it without knowing that it had "
                   "been %s, so that request has no effect; repeat it if it is still wanted",
                   STR_ARG(same.name), same.ends ? "removed" : "created anew");
    }
}

void
dispatch_schedule_restating(struct server *s, const struct record *r)
{
    struct loop_timer *timer = &s->dispatch.groups->restate_timer;
    timer->fire              = restate_definitions;
    timer->ctx               = s;
    if (r->key.n == sizeof GROUP_RECORDS - 1 + DIGITS_HEX64) /* a definition */
        loop_timer_set(s->loop, timer, server_now(s));
    else if (timer->slot == 0 && groups_writer_of_key(r->key) == 0) /* its definition may follow */
        loop_timer_set(s->loop, timer, mono_after(server_now(s), RESTATE_RETRY_MS));
}

/* A broker without others needs no record: the definition stands in for it if a rival turns up. */
static enum err
write_creation(struct server *s, const struct group_definition *made)
{
    const struct group_publisher to = dispatch_publisher(s);
    if (!made->ends && server_broker(s) && !server_has_others(s))
        return ERR_OK;
    if (groups_publish_creation(server_groups(s), made, start_is_provisional(s), &to))
        return ERR_OK;
    return s->dispatch.groups->publish_error;
}

/* The owner is written first, so that a crash cannot leave a group that counts against no user's
 * limit. */
enum err
server_define_group(struct conn *c, const struct group_definition *made, uint64_t ref)
{
    struct server *s      = c->server;
    bool           is_new = !groups_find(server_groups(s), made->name);
    uint64_t       user   = is_new ? server_group_owner(c) : 0;
    if ((is_new || made->begins_anew) && !server_knows_log_end(c))
        return ERR_BUSY;
    enum err e = write_alarms(s, made);
    if (e == ERR_OK)
        e = carry_over_owner(s, made);
    if (e == ERR_OK && user != 0)
        e = write_owner(s, made->name, user);
    struct group_definition definition = *made;
    definition.has_older_member        = server_find_known_older_member(s, RELEASE_0_5_0) != NULL;
    if (e == ERR_OK && is_new && made->starts_at_latest)
        definition.start = start_note_group(s, hash64(made->name));
    else if (made->begins_anew && made->starts_at_latest)
        definition.start = server_latest_vector(s);
    if (e == ERR_OK && (is_new || made->ends))
        e = write_creation(s, &definition);
    if (e == ERR_OK)
        e = write_settings(s, made);
    if (e == ERR_BUSY)
        server_wait_busy(c);
    if (e == ERR_OK)
        e = write_definition(s, c, &definition, ref);
    if (e == ERR_OK && is_new)
        groups_reserve(server_groups(s), made->name, user, server_now(s));
    if (e == ERR_OK && made->ends && groups_owner(server_groups(s), made->name) != 0)
        (void)write_owner(s, made->name, 0); /* if this fails, the stale record is harmless */
    if (e == ERR_OK && made->ends && !is_new)
        (void)write_pause(s, NULL, groups_find(server_groups(s), made->name), PAUSE_DELETE, 0);
    return e;
}
