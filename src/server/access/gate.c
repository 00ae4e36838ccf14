#include "server/access/gate.h"

#include "base/trace.h"
#include "core/newcomer.h"
#include "core/log/batch.h"
#include "io/entropy.h"
#include "io/marker.h"
#include "server/access/access_private.h"
#include "server/core_access.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CLOSED_MARKER "closed"
#define JOINING_MARKER "joining"

/* The text of the marker "closed". Its first line is the record key of the user "anonymous". */
#define CLOSED_TEXT                                                                                \
    "%s\nThis broker has seen the user 'anonymous', and requires a login even if broker.db loses " \
    "it.\nTo open the broker, run: hearsay user remove anonymous --data FOLDER\n"
#define JOINING_TEXT "This broker started empty, and waits for the users of its cluster.\n"

enum { MARKER_BYTES_MAX = 4096 };

static bool
has_folder(const struct server *s)
{
    return server_broker(s) != NULL;
}

enum gate_state
gate_state(const struct server *s)
{
    const struct access *a = s->access;
    if (server_broker(s) && broker_is_newcomer(server_broker(s)))
        return GATE_WAITING;
    bool is_closed = a->users.has_anonymous || s->config->require_login || a->users.file_admin ||
                     !s->config->allow_anonymous || s->config->operators_only ||
                     a->accepts_tokens || a->gate.closed.is_set || a->is_incomplete ||
                     a->users.nameless_count > 0;
    return is_closed ? GATE_CLOSED : GATE_OPEN;
}

bool
server_is_open(const struct server *s)
{
    return gate_state(s) == GATE_OPEN;
}

/* ---- the markers ---- */

static void
set_marker(struct gate_marker *m, bool is_set)
{
    m->is_stale |= m->is_set != is_set;
    m->is_set = is_set;
}

/* Writes or removes the marker file if it is out of date. After a failure, the next review tries
 * again. */
static void
save_marker(const struct server *s, struct gate_marker *m, const char *name, const char *text)
{
    if (!m->is_stale)
        return;
    enum err e = m->is_set ? marker_write(s->data_dir, name, str_of(text))
                           : marker_remove(s->data_dir, name);
    if (e != ERR_OK && !m->has_failed)
        tracef(TRACE_WARN,
               "the file '%s' in %s cannot be %s: %s. The broker keeps trying; check the disk and "
               "the permissions of the data folder",
               name, s->data_dir, m->is_set ? "written" : "removed", strerror(errno));
    m->is_stale = m->has_failed = e != ERR_OK;
}

static void
read_closed_marker(const struct server *s, struct gate *g)
{
    struct buf text;
    buf_init(&text, MARKER_BYTES_MAX);
    g->closed.is_set = marker_read(s->data_dir, CLOSED_MARKER, &text);
    struct str all   = buf_str(&text);
    if (!user_id_of(str_cut(all, 0, str_index(all, '\n')), &g->anonymous_id))
        g->anonymous_id = entropy_u64();
    buf_fini(&text);
}

/* A member that is known only from the options, and was never met, has no nonce. */
static bool
has_met_a_peer(const struct server *s, const struct recovered *recovered)
{
    for (uint32_t i = 0; i < recovered->member_count; i++) {
        const struct member_info *m = &recovered->member[i];
        if (m->nonce != 0 && !(m->flags & MEMBER_PAST) && addr_cmp(&m->addr, &s->facts.self) != 0)
            return true;
    }
    return false;
}

bool
gate_load(struct server *s, const struct recovered *recovered)
{
    struct gate *g = &s->access->gate;
    bool is_new = server_is_rebuilding(s) || (recovered->lsn == 0 && !has_met_a_peer(s, recovered));
    read_closed_marker(s, g);
    g->joining.is_set = marker_read(s->data_dir, JOINING_MARKER, NULL);
    /* Without a key, a stranger could pose as a peer and end the wait. */
    set_marker(&g->joining, s->config->cluster_key[0] != '\0' && (is_new || g->joining.is_set));
    save_marker(s, &g->joining, JOINING_MARKER, JOINING_TEXT);
    return g->joining.is_set;
}

void
gate_on_user_ended(struct gate *g, uint64_t id)
{
    g->is_removed |= g->closed.is_set && id == g->anonymous_id;
}

/* A broker that is catching up replays old records, and a later one may add "anonymous" again.  So
 * a removal counts only once the broker has caught up. */
static void
review_markers(struct server *s)
{
    struct gate       *g          = &s->access->gate;
    const struct user *anonymous  = users_find(&s->access->users, STR(USER_ANONYMOUS));
    bool               is_waiting = gate_state(s) == GATE_WAITING;
    char               key[USER_KEY_BYTES], text[sizeof key + sizeof CLOSED_TEXT];
    if (anonymous) {
        g->closed.is_stale |= anonymous->id != g->anonymous_id;
        g->anonymous_id = anonymous->id;
        g->is_removed   = false;
        set_marker(&g->closed, true);
    } else if (g->is_removed && !is_waiting && broker_has_caught_up(server_broker(s))) {
        g->is_removed = false;
        set_marker(&g->closed, false);
    }
    set_marker(&g->joining, is_waiting);
    user_key(g->anonymous_id, key);
    snprintf(text, sizeof text, CLOSED_TEXT, key);
    save_marker(s, &g->closed, CLOSED_MARKER, text);
    save_marker(s, &g->joining, JOINING_MARKER, JOINING_TEXT);
}

/* ---- messages for the operator ---- */

/* Appends "hearsay user VERB anonymous --data FOLDER", quoted for a shell where that is needed. */
static void
write_command(const struct server *s, const char *verb, struct buf *out)
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                "_-./:,@";
    const char       *quote   = s->data_dir[strspn(s->data_dir, plain)] == '\0' ? "" : "'";
    buf_sayf(out, "hearsay user %s " USER_ANONYMOUS " --data %s", verb, quote);
    for (const char *c = s->data_dir; *c != '\0'; c++)
        buf_sayf(out, *c == '\'' ? "'\\'%c" : "%c", *c);
    buf_sayf(out, "%s", quote);
}

static bool
listens_beyond_loopback(const struct server *s)
{
    for (uint32_t i = 0; i < s->conns.listener_count; i++) {
        struct endpoint at;
        listener_at(s->conns.listener[i], &at);
        if (at.family != 0 && !endpoint_is_loopback(&at)) /* family 0 is the Unix socket */
            return true;
    }
    return false;
}

static void
write_open_warning(const struct server *s, struct buf *out)
{
    buf_sayf(out, "this broker is open: anybody who reaches its port may read, publish and "
                  "administer without a login. To require one, set require-login = yes");
    if (has_folder(s)) {
        buf_sayf(out, ", or run on its machine: ");
        write_command(s, "add", out);
    } else {
        buf_sayf(out, " and add users to its configuration file");
    }
    CHECK(buf_add(out, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
}

const char *
server_open_warning(const struct server *s)
{
    const struct buf *warning = &s->access->gate.open_warning;
    return warning->n > 0 ? (const char *)buf_str(warning).p : NULL;
}

static void
warn_of_lost_anonymous(const struct server *s)
{
    struct buf commands;
    buf_init(&commands, 0);
    write_command(s, "add", &commands);
    buf_sayf(&commands, "; to open the broker instead: ");
    write_command(s, "remove", &commands);
    tracef(TRACE_WARN,
           "the user 'anonymous' is missing or damaged, and was not removed, so the broker stays "
           "closed and callers without a login may do nothing. To add it again: %.*s",
           STR_ARG(buf_str(&commands)));
    buf_fini(&commands);
}

static void
announce_state(struct server *s, enum gate_state state)
{
    struct gate *g          = &s->access->gate;
    bool         was_closed = g->was_reviewed && g->announced == GATE_CLOSED;
    buf_reset(&g->open_warning);
    switch (state) {
    case GATE_OPEN:
        if (was_closed)
            tracef(TRACE_WARN, "this broker was closed and is open now: there is no user "
                               "'anonymous' any more, and require-login is not set");
        if (listens_beyond_loopback(s)) {
            write_open_warning(s, &g->open_warning);
            tracef(TRACE_WARN, "%s", server_open_warning(s));
        }
        break;
    case GATE_CLOSED:
        if (g->closed.is_set && !g->is_removed && !s->access->users.has_anonymous)
            warn_of_lost_anonymous(s);
        break;
    case GATE_WAITING:
        break;
    }
}

void
gate_review(struct server *s)
{
    struct gate *g = &s->access->gate;
    if (s->access->outage)
        return;
    if (has_folder(s))
        review_markers(s);
    enum gate_state state = gate_state(s);
    if (state == GATE_WAITING && !g->has_advised &&
        mono_since(server_now(s), s->facts.started) >= GATE_ADVICE_MS) {
        g->has_advised = true;
        tracef(TRACE_WARN, ACCESS_NEWCOMER_TEXT);
    }
    if (g->was_reviewed && state == g->announced)
        return;
    if (g->has_advised && g->announced == GATE_WAITING)
        tracef(TRACE_INFO, "the wait for the users of the cluster is over; clients are served");
    announce_state(s, state);
    if (g->was_reviewed)
        access_recheck_conns(s->access);
    g->was_reviewed = true;
    g->announced    = state;
}
