#include "server/sections/sections.h"

#include "base/digits.h"
#include "base/mem.h"
#include "front/cluster_id.h"
#include "front/partners.h"
#include "front/take.h"
#include "io/entropy.h"
#include "server/core_access.h"
#include "server/sections/runner.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

enum { RETRY_MS = 100 };

static const char *const prefix_of[SECTION_RECORD_KINDS] = {
    [SECTION_BROKER]  = SECTION_RECORDS "broker/",
    [SECTION_BRIDGE]  = SECTION_RECORDS "bridge/",
    [SECTION_CLUSTER] = SECTION_RECORDS "cluster/",
};

#define RECORD_OF(node) LIST_OF(node, struct section_record, link)

static struct section_record *
find_record(const struct server *s, enum section_record_kind kind, uint64_t id)
{
    LIST_EACH(node, &s->sections->records[kind])
    {
        if (RECORD_OF(node)->id == id)
            return RECORD_OF(node);
    }
    return NULL;
}

static struct section_record *
find_or_add_record(struct server *s, enum section_record_kind kind, uint64_t id)
{
    struct section_record *r = find_record(s, kind, id);
    if (r)
        return r;
    r       = mem_new(sizeof *r);
    r->kind = kind;
    r->id   = id;
    buf_init(&r->body, 0);
    list_init(&r->unpublished);
    list_push_back(&s->sections->records[kind], &r->link);
    return r;
}

static void
free_record(struct section_record *r)
{
    list_remove(&r->link);
    buf_fini(&r->body);
    mem_free(r);
}

static void
set_body(struct section_record *r, struct str body)
{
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
    const struct section_record *r = find_record(s, kind, id);
    return r && r->body.n > 0 ? buf_str(&r->body) : STR("");
}

static bool
parse_key(struct str key, enum section_record_kind kind, uint64_t *id)
{
    struct str prefix = str_of(prefix_of[kind]);
    return str_starts(key, prefix) && key.n == prefix.n + DIGITS_HEX64 &&
           digits_read_hex64(key.p + prefix.n, id);
}

void
sections_on_record(struct server *s, const struct record *stored)
{
    for (enum section_record_kind kind = 0; kind < SECTION_RECORD_KINDS; kind++) {
        uint64_t id;
        if (!parse_key(stored->key, kind, &id))
            continue;
        struct section_record *r = find_or_add_record(s, kind, id);
        s->sections->foreign_count +=
            kind == SECTION_BROKER && ((server_partners(s) && id != sections_own_id(s)) ||
                                       !str_eq(stored->origin, server_origin(s)));
        if (!list_is_empty(&r->unpublished) || stored->lamport < r->lamport ||
            (stored->lamport == r->lamport && stored->mark.stream < r->stream))
            return;
        r->lamport   = stored->lamport;
        r->stream    = stored->mark.stream;
        r->stored_at = server_now(s);
        set_body(r, stored->body);
        if (kind == SECTION_BROKER)
            server_timer(s, &s->sections->election, server_now(s));
    }
}

/* ---- writing ---- */

static void
queue_record(struct server *s, struct section_record *r)
{
    list_remove(&r->unpublished);
    list_push_back(&s->sections->unpublished, &r->unpublished);
}

void
sections_put(struct server *s, enum section_record_kind kind, uint64_t id, struct str body,
             bool is_urgent)
{
    if (str_eq(body, sections_get(s, kind, id)))
        return;
    struct section_record *r = find_or_add_record(s, kind, id);
    set_body(r, body);
    r->is_urgent |= is_urgent;
    queue_record(s, r);
    server_timer(s, &s->sections->retry, server_now(s));
}

bool
sections_flush(struct server *s)
{
    /* Without a disk, core would pass a deferred record on as a live message. */
    if (!server_may_promise(s) || !server_services(s)->can_store(s))
        return true;
    LIST_EACH(node, &s->sections->unpublished)
    {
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
            return e != ERR_BUSY;
        /* The record will get a later stamp than every record that this broker has seen. */
        r->lamport   = server_broker(s) ? broker_clock(server_broker(s)) : server_stamp(s);
        r->stream    = UINT64_MAX;
        r->number    = server_own_publishes(s).taken;
        r->is_urgent = false;
        list_remove(node);
    }
    return true;
}

static void
on_retry(void *ctx)
{
    struct server       *s          = ctx;
    struct own_publishes own        = server_own_publishes(s);
    bool                 is_waiting = false;
    for (int kind = 0; kind < SECTION_RECORD_KINDS; kind++) {
        LIST_EACH(node, &s->sections->records[kind])
        {
            struct section_record *r = RECORD_OF(node);
            if (r->number != 0 && own.lost >= r->number) {
                r->is_urgent = true;
                queue_record(s, r);
            }
            if (own.answered >= r->number)
                r->number = 0;
            is_waiting |= r->number != 0 || !list_is_empty(&r->unpublished);
        }
    }
    sections_flush(s);
    if (is_waiting)
        server_timer(s, &s->sections->retry, mono_after(server_now(s), RETRY_MS));
}

/* ---- the cluster's id ---- */

uint64_t
server_cluster_id(struct server *s)
{
    if (server_partners(s) && !server_may_promise(s))
        return 0;
    const struct list *ids = &s->sections->records[SECTION_CLUSTER];
    if (list_is_empty(ids))
        sections_put(s, SECTION_CLUSTER, entropy_u64() | 1, STR("1"), true);
    return RECORD_OF(ids->next)->id;
}

bool
server_is_own_cluster(const struct server *s, uint64_t id)
{
    return find_record(s, SECTION_CLUSTER, id);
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
        if (r->body.n == 0 && r->number == 0 && list_is_empty(&r->unpublished) &&
            r->id != sections_own_id(s))
            free_record(r);
    }
}

static void
on_election(void *ctx)
{
    if (server_partners(ctx))
        forget_deleted_partners(ctx);
    runners_elect(ctx);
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

/* The damage may be in the key, so a position is also recognised by its first word. */
static void
on_record_loaded(void *ctx, const struct record *r, bool is_damaged)
{
    if (!is_damaged)
        sections_on_record(ctx, r);
    else if (str_starts(r->key, str_of(prefix_of[SECTION_BRIDGE])) ||
             str_starts(r->body, STR("client ")))
        add_damaged_position(ctx, r->key, r->body);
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
    all->hook =
        (struct lifecycle_hook){.ctx = s, .on_caught_up = on_election, .hand_over = hand_over};
    server_add_hook(s, &all->hook);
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
    for (int kind = 0; kind < SECTION_RECORD_KINDS; kind++)
        free_records(&s->sections->records[kind]);
    free_records(&s->sections->damaged);
    mem_free(s->sections);
    s->sections = NULL;
}
