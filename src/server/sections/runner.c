#include "server/sections/runner.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/log/batch.h"
#include "front/calm.h"
#include "front/partners.h"
#include "front/take.h"
#include "server/sections/announcements.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"
#include "front/hook_group.h"
#include "server/sections/reconciler.h"

#include <stdio.h>

enum {
    ELECTION_MS = 500,
    /* Brokers that get a section at the same moment hear of each other within this time. */
    CANDIDACY_MS = 500,
    LOST_MS      = 5000, /* a younger record may be ahead of the news of its process */
    LABEL_BYTES  = 128,
};

struct runner {
    struct list     link;
    struct server  *server;
    runner_changed *on_change;
    void           *ctx;
    struct mono     may_run_at; /* MONO_NEVER until the candidacy has been announced */
    bool            is_here, has_rival;
    char            label[LABEL_BYTES], origin[HOST_BYTES_MAX + sizeof ":65535"];
};

/* The brokers among which a runner is chosen. */
struct ballot {
    struct server        *server;
    struct cluster_view   view;
    bool                  excludes_self;
    struct cluster_member chosen;
};

enum candidacy { LACKS_SECTION, HAS_SECTION, RUNS_SECTION };

#define RUNNER_OF(node) LIST_OF(node, struct runner, link)

/* Returns the record's lines of sections, and sets *nonce to its process. */
static struct str
read_body(struct str body, uint64_t *nonce)
{
    *nonce = 0;
    if (body.n <= DIGITS_HEX64 || !digits_read_hex64(body.p, nonce))
        return STR("");
    return str_cut(body, DIGITS_HEX64 + 1, body.n);
}

static struct str
read_record(const struct section_record *r, uint64_t *nonce)
{
    return read_body(buf_str(&r->body), nonce);
}

static bool
find_process(const struct ballot *ballot, uint64_t nonce, struct cluster_member *m)
{
    return server_services(ballot->server)->find_process(ballot->server, &ballot->view, nonce, m);
}

static void
fill_ballot(struct server *s, struct ballot *ballot)
{
    ballot->server        = s;
    ballot->excludes_self = false;
    server_cluster(s, &ballot->view);
}

/* An election asks each record about each section, so the first question fills `index`. */
static enum candidacy
find_candidacy(struct str lines, struct map *index, struct str label)
{
    bool is_indexed = index->count > 0;
    for (struct str line; !is_indexed && text_next_line(&lines, &line);) {
        uint64_t hash = hash64(str_cut(line, 1, line.n));
        if (line.n > 0 && !map_get(index, hash))
            map_add(index, hash, (void *)(uintptr_t)line.p);
    }
    const uint8_t *sign = map_get(index, hash64(label));
    return !sign ? LACKS_SECTION : *sign == '+' ? RUNS_SECTION : HAS_SECTION;
}

static bool
sorts_before(const struct cluster_member *a, const struct cluster_member *b)
{
    int order = addr_cmp(&a->addr, &b->addr);
    return order < 0 || (order == 0 && a->nonce < b->nonce);
}

/* Chooses an able peer whose announcement has the section, if there is one. */
static void
give_way_to_able_peer(struct ballot *ballot, struct str label)
{
    for (uint32_t i = 0; i < ballot->view.member_count; i++) {
        struct cluster_member m;
        if (find_process(ballot, ballot->view.member[i].nonce, &m) && m.able &&
            announcements_have_section(ballot->server, m.nonce, label) &&
            (!ballot->chosen.able || sorts_before(&m, &ballot->chosen)))
            ballot->chosen = m;
    }
}

/* Returns the member that should run the section, or NULL.  The result lies in the ballot. */
static const struct cluster_member *
choose_member(struct ballot *ballot, struct str label)
{
    const struct cluster_member *best      = NULL;
    unsigned                     best_rank = 0;
    LIST_EACH(node, &ballot->server->sections->records[SECTION_BROKER])
    {
        struct cluster_member  m;
        uint64_t               nonce;
        struct section_record *r = LIST_OF(node, struct section_record, link);
        enum candidacy candidacy = find_candidacy(read_record(r, &nonce), &r->by_label, label);
        if (candidacy == LACKS_SECTION || !find_process(ballot, nonce, &m) ||
            (m.self && ballot->excludes_self))
            continue;
        unsigned rank = 2u * m.able + (candidacy == RUNS_SECTION);
        if (!best || rank > best_rank || (rank == best_rank && sorts_before(&m, best))) {
            ballot->chosen = m;
            best           = &ballot->chosen;
            best_rank      = rank;
        }
    }
    if (best && !best->able && !server_partners(ballot->server))
        give_way_to_able_peer(ballot, label);
    return best;
}

/* ---- rivals ---- */

static bool
is_run_by_other(const struct runner *r, struct str body, struct map *index)
{
    uint64_t   nonce;
    struct str lines = read_body(body, &nonce);
    return nonce != server_nonce(r->server) &&
           find_candidacy(lines, index, str_of(r->label)) == RUNS_SECTION;
}

void
runners_on_record(struct server *s, const struct record *stored, uint64_t id, struct str before)
{
    uint64_t   nonce, nonce_before;
    struct map index = {0}, index_before = {0};
    (void)read_body(stored->body, &nonce);
    (void)read_body(before, &nonce_before);
    bool is_by_same = nonce == 0 ? hash64(stored->origin) == id : nonce == nonce_before;
    LIST_EACH(node, &s->sections->runners)
    {
        struct runner *r       = RUNNER_OF(node);
        bool           was_run = is_run_by_other(r, before, &index_before);
        r->has_rival |= r->is_here ? was_run || is_run_by_other(r, stored->body, &index)
                                   : was_run && !is_by_same && server_has_others(s);
    }
    map_fini(&index);
    map_fini(&index_before);
}

static bool
is_claimed_by_other(const struct runner *r)
{
    LIST_EACH(node, &r->server->sections->records[SECTION_BROKER])
    {
        struct section_record *record = LIST_OF(node, struct section_record, link);
        if (is_run_by_other(r, buf_str(&record->body), &record->by_label))
            return true;
    }
    return false;
}

/* A process whose disk takes no writes runs the section without a record.  So an ill member stands
 * for the record that it may have failed to write.  This broker's disk counts, too, since its last
 * process had the same disk. */
static bool
may_have_run_elsewhere(const struct runner *r)
{
    return server_is_disturbed(r->server, CALM_ILL) ||
           (server_has_others(r->server) && is_claimed_by_other(r));
}

bool
runner_take_rival(struct runner *r)
{
    bool has_rival = r->has_rival;
    r->has_rival   = false;
    return has_rival;
}

static bool
is_apart(const struct cluster_view *view)
{
    for (uint32_t i = 0; i < view->member_count; i++)
        if (!view->member[i].reachable && !view->member[i].away)
            return true;
    return false;
}

/* The record of a broker that is out of reach is soon vacated, so the members have to tell. */
bool
runner_may_have_rival(struct runner *r)
{
    struct cluster_view view;
    if (!server_has_others(r->server))
        return false;
    server_cluster(r->server, &view);
    return is_apart(&view) || is_claimed_by_other(r);
}

/* ---- the election ---- */

static void
announce_sections(struct server *s)
{
    bool has_others = server_has_others(s) || (server_partners(s) && server_partners(s)->count > 0);
    struct section_record *own = sections_find(s, SECTION_BROKER, sections_own_id(s));
    struct buf             body;
    buf_init(&body, 0);
    LIST_EACH(node, &s->sections->runners)
    {
        struct runner *r = RUNNER_OF(node);
        r->has_rival |= own && is_run_by_other(r, buf_str(&own->body), &own->by_label);
        if (server_stop_phase(s) >= STOP_HAND_OVER && !r->is_here)
            continue;
        if (body.n == 0)
            buf_sayf(&body, "%016llx\n", (unsigned long long)server_nonce(s));
        buf_sayf(&body, "%c%s\n", r->is_here ? '+' : '-', r->label);
        r->may_run_at =
            mono_min(r->may_run_at, mono_after(server_now(s), has_others ? CANDIDACY_MS : 0));
    }
    if (body.n == 0 && server_has_others(s) && server_stop_phase(s) == STOP_NONE &&
        sections_get(s, SECTION_BROKER, sections_own_id(s)).n > 0)
        buf_sayf(&body, "%016llx", (unsigned long long)server_nonce(s));
    sections_put(s, SECTION_BROKER, sections_own_id(s), body.n > 0 ? buf_str(&body) : STR(""),
                 true);
    buf_fini(&body);
}

/* The coordinator vacates the records of processes that are out of reach, and deletes them once all
 * members are accounted for.  Returns true if any record remains. */
static bool
clear_lost_brokers(struct server *s, struct ballot *ballot)
{
    struct cluster_member m;
    bool                  has_records = false;
    LIST_EACH(node, &s->sections->records[SECTION_BROKER])
    {
        const struct section_record *r = LIST_OF(node, struct section_record, link);
        uint64_t                     nonce;
        struct str                   lines                     = read_record(r, &nonce), line;
        char                         vacated[DIGITS_HEX64 + 1] = "";
        if (r->body.n < DIGITS_HEX64 || !digits_read_hex64(buf_str(&r->body).p, &nonce))
            continue;
        has_records = true;
        if (find_process(ballot, nonce, &m) || !server_leads(s) ||
            mono_since(server_now(s), r->stored_at) < LOST_MS)
            continue;
        while (s->sections->on_orphan && text_next_line(&lines, &line))
            if (!choose_member(ballot, str_cut(line, 1, line.n)))
                s->sections->on_orphan(s, str_cut(line, 1, line.n));
        if (!server_partners(s) && is_apart(&ballot->view))
            snprintf(vacated, sizeof vacated, "%016llx", (unsigned long long)nonce);
        sections_put(s, SECTION_BROKER, r->id, str_of(vacated), true);
    }
    return has_records;
}

void
runners_elect(struct server *s)
{
    struct ballot   ballot;
    enum stop_phase phase = server_stop_phase(s);
    if (!sections_are_loaded(s))
        return;
    announce_sections(s);
    fill_ballot(s, &ballot);
    LIST_EACH(node, &s->sections->runners)
    {
        struct runner               *r = RUNNER_OF(node);
        const struct cluster_member *m = choose_member(&ballot, str_of(r->label));

        bool may_begin = phase == STOP_NONE && mono_reached(server_now(s), r->may_run_at);
        bool may_run   = r->is_here ? phase < STOP_HAND_OVER : may_begin;
        r->origin[0]   = '\0';
        if (m)
            snprintf(r->origin, sizeof r->origin, "%.*s:%u", STR_ARG(m->host), m->addr.port);
        if (r->is_here != (m && m->self && may_run)) {
            r->is_here = !r->is_here;
            r->has_rival |= r->is_here && may_have_run_elsewhere(r);
            r->on_change(r->ctx, r->is_here);
            fill_ballot(s, &ballot); /* the callback may have invalidated it */
        }
    }
    announce_sections(s);
    fill_ballot(s, &ballot);
    if (phase == STOP_NONE && clear_lost_brokers(s, &ballot))
        server_timer(s, &s->sections->election, mono_after(server_now(s), ELECTION_MS));
}

struct runner *
runner_new(struct server *s, const char *kind, const char *name, runner_changed *on_change,
           void *ctx)
{
    struct runner *r = mem_new(sizeof *r);
    *r = (struct runner){.server = s, .on_change = on_change, .ctx = ctx, .may_run_at = MONO_NEVER};
    CHECK(snprintf(r->label, sizeof r->label, "%s %s", kind, name) < LABEL_BYTES);
    list_push_back(&s->sections->runners, &r->link);
    server_timer(s, &s->sections->election, server_now(s));
    return r;
}

/* The next election announces the change; one is always scheduled while there is a runner. */
void
runner_free(struct runner *r)
{
    list_remove(&r->link);
    mem_free(r);
}

bool
runner_is_here(const struct runner *r)
{
    return r->is_here;
}

struct str
runner_origin(const struct runner *r)
{
    return str_of(r->origin);
}

bool
runner_has_other_candidate(struct server *s, const char *kind, struct str name)
{
    struct ballot ballot;
    char          label[LABEL_BYTES];
    if (!server_has_others(s) && !server_partners(s))
        return false;
    snprintf(label, sizeof label, "%s %.*s", kind, STR_ARG(name));
    fill_ballot(s, &ballot);
    ballot.excludes_self = true;
    return choose_member(&ballot, str_of(label));
}

void
runners_log_lone_section(struct server *s)
{
    struct ballot ballot;
    if (!sections_are_loaded(s) || !server_has_others(s))
        return;
    fill_ballot(s, &ballot);
    ballot.excludes_self = true;
    LIST_EACH(node, &s->sections->runners)
    {
        if (choose_member(&ballot, str_of(RUNNER_OF(node)->label)))
            continue;
        tracef(TRACE_INFO,
               "no other reachable broker has the section '%s', which therefore stops if this "
               "broker fails; give the others the same options, for example with 'hearsay invite'",
               RUNNER_OF(node)->label);
        return;
    }
}

bool
server_has_hook_of(struct server *s, const struct group *g)
{
    struct str name = str_cut(group_name(g), str_index(group_name(g), '.') + 1, SIZE_MAX);
    return config_sections_find(server_sections(s), "hook", name) ||
           runner_has_other_candidate(s, "hook", name);
}
