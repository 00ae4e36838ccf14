/* leftovers.c - deletes the records of work groups that were removed.
 *
 * Each broker deletes the records that it wrote itself, because only the writer can be sure that it
 * has not reused a key for a new group of the same name. Some brokers never return, so one hour
 * after the removal any broker deletes the remaining records. At worst, workers on the other side
 * of a network partition then get some messages twice.
 *
 * The record that ended the group is never deleted. Without it, an old record could be applied to a
 * new group of the same name. */
#include "server/dispatch/leftovers.h"

#include "base/mem.h"
#include "front/take.h"
#include "server/dispatch/dispatch.h"

#include <stdio.h>

enum { OTHERS_MS = 3600000, RETRY_MS = 1000, FORGET_EVERY_MS = 60000 };

struct leftover {
    struct list in;
    uint64_t    group;
    struct mono due;
};

/* Returns the group whose cleanup is due first, or NULL. */
static struct leftover *
find_first(const struct leftovers *all)
{
    struct leftover *first = NULL;
    for (int i = 0; i < CLEANUP_WAITS; i++) {
        if (list_is_empty(&all->queue[i]))
            continue;
        struct leftover *l = LIST_OF(all->queue[i].next, struct leftover, in);
        if (!first || l->due.ms < first->due.ms)
            first = l;
    }
    return first;
}

static void
arm_timer(struct leftovers *all)
{
    const struct leftover *first = find_first(all);
    if (all->reading == 0)
        loop_timer_set(all->server->loop, &all->timer, first ? first->due : MONO_NEVER);
}

static bool
is_of_group(const void *leftover, const void *group)
{
    return ((const struct leftover *)leftover)->group == *(const uint64_t *)group;
}

/* Makes sure that the group's records are examined after this wait at the latest. */
static void
schedule_cleanup(struct leftovers *all, uint64_t group, enum cleanup_wait wait)
{
    static const uint64_t wait_ms[] = {[CLEANUP_RETRY] = RETRY_MS, [CLEANUP_OTHERS] = OTHERS_MS};
    struct mono           due       = mono_after(server_now(all->server), wait_ms[wait]);
    struct leftover      *l         = map_find(&all->by_group, group, is_of_group, &group);
    if (!l) {
        l  = mem_new(sizeof *l);
        *l = (struct leftover){.group = group, .due = MONO_NEVER};
        list_init(&l->in);
        map_add(&all->by_group, group, l);
    }
    if (due.ms < l->due.ms) {
        l->due = due;
        list_remove(&l->in);
        list_push_back(&all->queue[wait], &l->in);
    }
    arm_timer(all);
}

static enum err
delete_record(struct server *s, struct str key)
{
    struct buf line;
    buf_init(&line, 0);
    buf_sayf(&line, RECORD_LINE "%.*s\n", STR_ARG(key));
    const struct publish_args args = publish_record_args(buf_str(&line), (struct str){0});
    enum err                  e    = server_publish_own(s, &args);
    buf_fini(&line);
    return e;
}

/* Deletes the records that this broker may delete. The records come in key order, so the record
 * that ended the group is the first. */
static void
on_read(void *ctx, const struct record_set *records)
{
    struct leftovers *all   = ctx;
    struct server    *s     = all->server;
    uint64_t          group = all->reading;
    bool is_old = false, has_others = false, has_failed = !records || !server_may_group(s);
    all->reading = 0;
    for (uint32_t i = 0; !has_failed && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        if (groups_ended_id(server_groups(s), r) == 0)
            continue;
        if (groups_writer_of_key(r->key) == 0)
            is_old = r->wall.ms <= server_wall(s).ms - OTHERS_MS;
        else if (is_old || str_eq(r->origin, server_origin(s)))
            has_failed = delete_record(s, r->key) != ERR_OK;
        else
            has_others = true;
    }
    if (has_failed || has_others)
        schedule_cleanup(all, group, has_failed ? CLEANUP_RETRY : CLEANUP_OTHERS);
    arm_timer(all);
}

static void
on_timer(void *ctx)
{
    struct leftovers *all = ctx;
    struct leftover  *l   = find_first(all);
    char              prefix[GROUP_KEY_BYTES];
    all->reading = l->group;
    map_remove(&all->by_group, l->group, l);
    list_remove(&l->in);
    mem_free(l);
    snprintf(prefix, sizeof prefix, GROUP_RECORDS "%016llx", (unsigned long long)all->reading);
    server_read_records(all->server, str_of(prefix), on_read, all);
}

static void
schedule_forgetting(struct leftovers *all)
{
    if (all->forget.slot == 0)
        loop_timer_set(all->server->loop, &all->forget,
                       mono_after(server_now(all->server), FORGET_EVERY_MS));
}

static void
on_forget(void *ctx)
{
    struct leftovers *all = ctx;
    if (groups_forget_gone(server_groups(all->server), server_now(all->server)))
        schedule_forgetting(all);
}

void
leftovers_init(struct leftovers *all, struct server *s)
{
    *all = (struct leftovers){.server = s,
                              .timer  = {.fire = on_timer, .ctx = all},
                              .forget = {.fire = on_forget, .ctx = all}};
    map_init(&all->by_group);
    for (int i = 0; i < CLEANUP_WAITS; i++)
        list_init(&all->queue[i]);
}

void
leftovers_fini(struct leftovers *all)
{
    size_t at = 0;
    for (struct leftover *l; (l = map_next(&all->by_group, &at));)
        mem_free(l);
    map_fini(&all->by_group);
}

void
leftovers_on_record(struct leftovers *all, const struct record *r)
{
    uint64_t group = groups_ended_id(server_groups(all->server), r);
    if (group == 0)
        return;
    schedule_cleanup(all, group, CLEANUP_NOW);
    schedule_forgetting(all);
}
