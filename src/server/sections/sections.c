#include "server/sections/sections.h"

#include "base/digits.h"
#include "base/mem.h"
#include "front/cluster_id.h"
#include "front/partners.h"
#include "front/past.h"
#include "front/take.h"
#include "io/entropy.h"
#include "server/core_access.h"
#include "server/sections/announcements.h"
#include "server/sections/older.h"
#include "server/sections/position.h"
#include "server/sections/reconciler.h"
#include "server/sections/runner.h"
#include "server/sections/shared.h"
#include "server/sections/start.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

enum {
    RETRY_MS = 100,
    /* 1,000 new alarms write 2,000 records, and a publish would wait for the commit of them all. */
    PORTION_RECORDS = 128,
    PORTION_MS      = 10,
};

static const char *const prefix_of[SECTION_RECORD_KINDS] = {
    [SECTION_BROKER]    = SECTION_RECORDS "broker/",
    [SECTION_BRIDGE]    = SECTION_RECORDS "bridge/",
    [SECTION_CLUSTER]   = SECTION_RECORDS "cluster/",
    [SECTION_POSTED]    = SECTION_RECORDS "posted/",
    [SECTION_SHARED]    = SHARED_RECORDS,
    [SECTION_START]     = SECTION_RECORDS "start/",
    [SECTION_RULES]     = SECTION_RECORDS "rules/",
    [SECTION_CROSSED]   = SECTION_RECORDS "crossed/",
    [SECTION_MUTE]      = SECTION_RECORDS "mute/",
    [SECTION_TROUBLES]  = SECTION_RECORDS "troubles/",
    [SECTION_POLICY]    = SECTION_RECORDS "policy/",
    [SECTION_RELEASE]   = SECTION_RECORDS "release/",
    [SECTION_UPGRADED]  = SECTION_RECORDS "upgraded/",
    [SECTION_AUTOMATON] = SECTION_RECORDS "automaton/",
    [SECTION_KEY_HASH]  = SECTION_RECORDS "key-hash/",
};

#define RECORD_OF(node) LIST_OF(node, struct section_record, link)

struct section_record *
sections_find(const struct server *s, enum section_record_kind kind, uint64_t id)
{
    return map_get(&s->sections->by_id[kind], id);
}

static struct section_record *
find_or_add_record(struct server *s, enum section_record_kind kind, uint64_t id)
{
    struct section_record *r = sections_find(s, kind, id);
    if (r)
        return r;
    r       = mem_new(sizeof *r);
    r->kind = kind;
    r->id   = id;
    buf_init(&r->body, 0);
    list_init(&r->unpublished);
    map_add(&s->sections->by_id[kind], id, r);
    list_push_back(&s->sections->records[kind], &r->link);
    return r;
}

static void
free_record(struct section_record *r)
{
    list_remove(&r->link);
    own_watch_cancel(&r->watch);
    buf_fini(&r->body);
    map_fini(&r->by_label);
    mem_free(r);
}

static void
set_body(struct section_record *r, struct str body)
{
    map_fini(&r->by_label);
    map_init(&r->by_label);
    buf_reset(&r->body);
    CHECK(buf_add(&r->body, body) == ERR_OK);
}

/* ---- reading ---- */

bool
sections_are_loaded(const struct server *s)
{
    return server_has_caught_up(s) && (!server_partners(s) || server_may_promise(s));
}

uint64_t
sections_own_id(const struct server *s)
{
    return server_partners(s) ? server_nonce(s) : hash64(server_origin(s));
}

struct str
sections_get(const struct server *s, enum section_record_kind kind, uint64_t id)
{
    const struct section_record *r = sections_find(s, kind, id);
    return r && r->body.n > 0 ? buf_str(&r->body) : STR("");
}

static bool
parse_key(struct str key, enum section_record_kind kind, uint64_t *id)
{
    struct str prefix = str_of(prefix_of[kind]);
    return str_starts(key, prefix) && key.n == prefix.n + DIGITS_HEX64 &&
           digits_read_hex64(key.p + prefix.n, id);
}

static void
queue_record(struct server *s, struct section_record *r)
{
    r->is_merged = false;
    list_remove(&r->unpublished);
    list_push_back(&s->sections->unpublished, &r->unpublished);
    server_timer(s, &s->sections->retry, server_now(s));
}

/* A broker that fetches a month of positions would otherwise publish a merge for each. */
static void
publish_merges(struct server *s)
{
    if (server_past(s).phase != PAST_NONE)
        return;
    static const enum section_record_kind kinds[] = {SECTION_BRIDGE, SECTION_MUTE};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        LIST_EACH(node, &s->sections->records[kinds[i]])
        {
            if (!RECORD_OF(node)->is_merged)
                continue;
            RECORD_OF(node)->is_urgent = true;
            queue_record(s, RECORD_OF(node));
        }
    }
}

static void
merge_record(struct server *s, struct section_record *r, struct str loser)
{
    struct buf merged;
    buf_init(&merged, 0);
    if (r->kind == SECTION_MUTE ? s->sections->merge_mutes(s, buf_str(&r->body), loser, &merged)
                                : position_merge_records(s, buf_str(&r->body), loser, &merged)) {
        set_body(r, buf_str(&merged));
        r->is_merged = true;
        publish_merges(s);
    }
    buf_fini(&merged);
}

/* Returns true if the stored record wins against the one in memory.  *before then takes over the
 * previous body, and the caller frees it. */
static bool
replace_if_newer(struct server *s, struct section_record *r, const struct record *stored,
                 struct buf *before)
{
    if (!list_is_empty(&r->unpublished) || stored->lamport < r->lamport ||
        (stored->lamport == r->lamport && stored->mark.stream < r->stream))
        return false;
    r->lamport   = stored->lamport;
    r->stream    = stored->mark.stream;
    r->stored_at = server_now(s);
    *before      = r->body;
    buf_init(&r->body, 0);
    set_body(r, stored->body);
    return true;
}

/* Returns the entry for the record's key, or NULL if the key is of no known kind. */
static struct section_record *
find_by_key(struct server *s, struct str key)
{
    uint64_t id;
    for (enum section_record_kind kind = 0; kind < SECTION_RECORD_KINDS; kind++)
        if (parse_key(key, kind, &id))
            return find_or_add_record(s, kind, id);
    return NULL;
}

void
sections_on_record(struct server *s, const struct record *stored)
{
    struct section_record *r      = find_by_key(s, stored->key);
    struct buf             before = {0};
    if (!r)
        return;
    bool wins = replace_if_newer(s, r, stored, &before);
    switch (r->kind) {
    case SECTION_BROKER:
        s->sections->foreign_count += (server_partners(s) && r->id != sections_own_id(s)) ||
                                      !str_eq(stored->origin, server_origin(s));
        runners_on_record(s, stored, r->id, buf_str(&before));
        if (wins)
            server_timer(s, &s->sections->election, server_now(s));
        break;
    case SECTION_BRIDGE:
        if (!server_broker(s) || s->life == LIFE_STARTING)
            break;
        merge_record(s, r, wins ? buf_str(&before) : stored->body);
        s->sections->position_changes++;
        start_on_position(s, start_subject_of_bridge(r->id), stored, true);
        break;
    case SECTION_MUTE:
        if (s->sections->merge_mutes)
            merge_record(s, r, wins ? buf_str(&before) : stored->body);
        break;
    case SECTION_SHARED:
        if (wins && s->life != LIFE_STARTING)
            reconciler_on_shared(s);
        break;
    case SECTION_START:
        if (wins)
            start_on_record(s, stored, buf_str(&before));
        break;
    case SECTION_AUTOMATON:
        if (s->sections->on_automaton)
            s->sections->on_automaton(s, r->id);
        break;
    case SECTION_KEY_HASH:
        if (s->life != LIFE_STARTING)
            key_secret_review(s);
        break;
    case SECTION_CLUSTER:
    case SECTION_POSTED:
    case SECTION_RULES:
    case SECTION_CROSSED:
    case SECTION_TROUBLES:
    case SECTION_POLICY:
    case SECTION_RELEASE:
    case SECTION_UPGRADED:
    case SECTION_RECORD_KINDS:
        break;
    }
    buf_fini(&before);
}

/* ---- writing ---- */

void
sections_put(struct server *s, enum section_record_kind kind, uint64_t id, struct str body,
             bool is_urgent)
{
    if (str_eq(body, sections_get(s, kind, id)))
        return;
    struct section_record *r = find_or_add_record(s, kind, id);
    set_body(r, body);
    r->is_urgent |= is_urgent;
    s->sections->position_changes += kind == SECTION_BRIDGE;
    queue_record(s, r);
}

static void
on_record_outcome(struct server *s, struct own_watch *w, bool is_stored)
{
    struct section_record *r = LIST_OF(w, struct section_record, watch);
    if (is_stored)
        return;
    r->is_urgent = true;
    queue_record(s, r);
    server_timer(s, &s->sections->retry, mono_after(server_now(s), RETRY_MS));
}

/* Counts *room down.  Returns MORE if that does not suffice, or the error of the log. */
static enum err
publish_records(struct server *s, size_t *room)
{
    /* Without a disk, core would pass a deferred record on as a live message. */
    if (!server_may_promise(s) || !server_services(s)->can_store(s))
        return ERR_UNAVAILABLE;
    LIST_EACH(node, &s->sections->unpublished)
    {
        if (*room == 0)
            return ERR_MORE;
        struct section_record *r = LIST_OF(node, struct section_record, unpublished);
        char                   headers[RECORD_KEY_BYTES_MAX];
        snprintf(headers, sizeof headers, RECORD_LINE "%s%016llx\n" QOS_0_HEADER,
                 prefix_of[r->kind], (unsigned long long)r->id);
        const struct publish_args args = {.topic       = STR(RECORD_TOPIC),
                                          .headers     = str_of(headers),
                                          .body        = sections_get(s, r->kind, r->id),
                                          .keep        = r->is_urgent,
                                          .is_deferred = !r->is_urgent};
        enum err                  e    = server_publish_own(s, &args);
        if (e != ERR_OK)
            return e;
        /* The record will get a later stamp than every record that this broker has seen. */
        r->lamport   = server_broker(s) ? broker_clock(server_broker(s)) : server_stamp(s);
        r->stream    = UINT64_MAX;
        r->is_urgent = false;
        (*room)--;
        list_remove(node);
        own_watch_begin(s, &r->watch, own_receipt_of_last(s), on_record_outcome);
    }
    return ERR_OK;
}

bool
sections_flush(struct server *s)
{
    return publish_records(s, &(size_t){SIZE_MAX}) != ERR_BUSY;
}

void
sections_flush_portion(struct server *s)
{
    struct sections *all = s->sections;
    if (mono_reached(server_now(s), all->portion_end)) {
        all->portion_end  = mono_after(server_now(s), PORTION_MS);
        all->portion_room = PORTION_RECORDS;
    }
    all->awaits_portion = publish_records(s, &all->portion_room) == ERR_MORE;
    if (all->awaits_portion)
        server_timer(s, &all->retry, all->portion_end);
}

static void
on_retry(void *ctx)
{
    struct server *s = ctx;
    if (!list_is_empty(&s->sections->unpublished))
        server_timer(s, &s->sections->retry, mono_after(server_now(s), RETRY_MS));
    sections_flush_portion(s);
}

/* ---- the cluster's id ---- */

/* All brokers have to choose the same id, because a hub takes two ids for two clusters, and then
 * keeps the retained message with the later time instead of the one that has won here. */
uint64_t
server_cluster_id(struct server *s)
{
    if (server_partners(s) && !server_may_promise(s))
        return 0;
    const struct list *ids = &s->sections->records[SECTION_CLUSTER];
    if (list_is_empty(ids))
        sections_put(s, SECTION_CLUSTER, entropy_u64() | 1, STR("1"), true);
    uint64_t lowest = UINT64_MAX;
    LIST_EACH(node, ids)
    {
        if (RECORD_OF(node)->id < lowest)
            lowest = RECORD_OF(node)->id;
    }
    return lowest;
}

bool
server_is_own_cluster(const struct server *s, uint64_t id)
{
    return sections_find(s, SECTION_CLUSTER, id);
}

/* ---- the start and the stop ---- */

/* Each start of a partner (front/partners.h) makes a new id.  Their records arrive in order, so a
 * deletion need not be remembered. */
static void
forget_deleted_partners(struct server *s)
{
    LIST_EACH(node, &s->sections->records[SECTION_BROKER])
    {
        struct section_record *r = RECORD_OF(node);
        if (r->body.n == 0 && !own_watch_is_running(&r->watch) && list_is_empty(&r->unpublished) &&
            r->id != sections_own_id(s)) {
            map_remove(&s->sections->by_id[SECTION_BROKER], r->id, r);
            free_record(r);
        }
    }
}

/* An election waits for the last portion of records, as its own record would.  So the publish that
 * has waited for a reload of 1,000 sections does not also wait for their start. */
static void
on_election(void *ctx)
{
    struct server *s = ctx;
    if (s->sections->awaits_portion) {
        server_timer(s, &s->sections->election, mono_after(server_now(s), PORTION_MS));
        return;
    }
    if (server_partners(s))
        forget_deleted_partners(s);
    runners_elect(s);
}

static void
on_past_arrived(void *ctx)
{
    struct server *s                = ctx;
    s->sections->has_past_positions = false;
    publish_merges(s);
}

static void
on_caught_up(void *ctx)
{
    older_note_members(ctx);
    on_election(ctx);
}

static bool
hand_over(void *ctx)
{
    runners_elect(ctx);
    return sections_flush(ctx);
}

static void
add_damaged_position(struct server *s, struct str key, struct str body)
{
    struct section_record *r = mem_new(sizeof *r);
    if (!parse_key(key, SECTION_BRIDGE, &r->id))
        r->id = 0;
    buf_init(&r->body, 0);
    set_body(r, body);
    if (list_is_empty(&s->sections->damaged))
        tracef(TRACE_WARN, "the positions of bridges could not be read from the disk: check it");
    list_push_back(&s->sections->damaged, &r->link);
}

/* Only the header is kept, so that the section shows as broken.  Any good record replaces it. */
static void
add_damaged_section(struct server *s, const struct record *damaged)
{
    struct section_record *r = find_by_key(s, damaged->key);
    tracef(TRACE_ERROR, "a shared section is damaged: check the disk and 'hearsay section list'");
    if (r && r->body.n == 0 && str_starts(damaged->body, STR("[")))
        buf_sayf(&r->body, "%.*s" SHARED_DAMAGED,
                 STR_ARG(str_cut(damaged->body, 0, str_index(damaged->body, '\n'))));
}

/* The damage may be in the key, so a position is also recognised by its first word. */
static void
on_record_loaded(void *ctx, const struct record *r, bool is_damaged)
{
    if (!is_damaged)
        sections_on_record(ctx, r);
    else if (str_starts(r->key, str_of(prefix_of[SECTION_BRIDGE])) ||
             str_starts(r->body, STR("client ")))
        add_damaged_position(ctx, r->key, r->body);
    else if (str_starts(r->key, STR(SHARED_RECORDS)))
        add_damaged_section(ctx, r);
}

void
sections_open(struct server *s)
{
    struct sections *all = s->sections = mem_new(sizeof *all);
    for (int kind = 0; kind < SECTION_RECORD_KINDS; kind++)
        list_init(&all->records[kind]);
    list_init(&all->unpublished);
    list_init(&all->runners);
    list_init(&all->damaged);
    all->retry    = (struct loop_timer){.fire = on_retry, .ctx = s};
    all->election = (struct loop_timer){.fire = on_election, .ctx = s};
    all->hook     = (struct lifecycle_hook){.ctx             = s,
                                            .on_caught_up    = on_caught_up,
                                            .on_past_arrived = on_past_arrived,
                                            .hand_over       = hand_over};
    server_add_hook(s, &all->hook);
    all->announcements = announcements_new(s);
    if (server_store(s) &&
        store_promises_audit(server_store(s), STR(SECTION_RECORDS), on_record_loaded, s) != ERR_OK)
        add_damaged_position(s, STR(""), STR(""));
}

static void
free_records(struct list *records)
{
    LIST_EACH(node, records)
    {
        free_record(RECORD_OF(node));
    }
}

void
sections_close(struct server *s)
{
    if (!s->sections)
        return;
    for (int kind = 0; kind < SECTION_RECORD_KINDS; kind++) {
        free_records(&s->sections->records[kind]);
        map_fini(&s->sections->by_id[kind]);
    }
    free_records(&s->sections->damaged);
    buf_fini(&s->sections->timed_mutes);
    buf_fini(&s->sections->start_origins);
    announcements_free(s->sections->announcements);
    mem_free(s->sections);
    s->sections = NULL;
}
