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

enum { OTHERS_MS = 3600000, RETRY_MS = 1000 };

struct leftover {
    struct list in;
    uint64_t    group;
    struct mono due;
};

static void
arm_timer(struct leftovers *all)
{
    struct mono due = MONO_NEVER;
    LIST_EACH(at, &all->groups)
    {
        due = mono_min(due, LIST_OF(at, struct leftover, in)->due);
    }
    if (all->reading == 0)
        loop_timer_set(all->server->loop, &all->timer, due);
}

/* Makes sure that the group's records are examined in `ms` milliseconds at the latest. */
static void
schedule_cleanup(struct leftovers *all, uint64_t group, uint64_t ms)
{
    struct leftover *l = NULL;
    LIST_EACH(at, &all->groups)
    {
        if (LIST_OF(at, struct leftover, in)->group == group)
            l = LIST_OF(at, struct leftover, in);
    }
    if (!l) {
        l  = mem_new(sizeof *l);
        *l = (struct leftover){.group = group, .due = MONO_NEVER};
        list_push_back(&all->groups, &l->in);
    }
    l->due = mono_min(l->due, mono_after(server_now(all->server), ms));
    arm_timer(all);
}

static enum err
delete_record(struct server *s, struct str key)
{
    struct buf line;
    buf_init(&line, 0);
    buf_sayf(&line, RECORD_LINE "%.*s\n", STR_ARG(key));
    const struct publish_args args = {
        .topic = STR(RECORD_TOPIC), .headers = buf_str(&line), .keep = true};
    enum err e = server_publish_own(s, &args);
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
        schedule_cleanup(all, group, has_failed ? RETRY_MS : OTHERS_MS);
    arm_timer(all);
}

static void
on_timer(void *ctx)
{
    struct leftovers *all = ctx;
    char              prefix[GROUP_KEY_BYTES];
    LIST_EACH(at, &all->groups)
    {
        struct leftover *l = LIST_OF(at, struct leftover, in);
        if (!mono_reached(server_now(all->server), l->due))
            continue;
        all->reading = l->group;
        list_remove(&l->in);
        mem_free(l);
        snprintf(prefix, sizeof prefix, GROUP_RECORDS "%016llx", (unsigned long long)all->reading);
        server_read_records(all->server, str_of(prefix), on_read, all);
        return;
    }
    arm_timer(all);
}

void
leftovers_init(struct leftovers *all, struct server *s)
{
    *all = (struct leftovers){.server = s, .timer = {.fire = on_timer, .ctx = all}};
    list_init(&all->groups);
}

void
leftovers_fini(struct leftovers *all)
{
    LIST_EACH(at, &all->groups)
    {
        mem_free(LIST_OF(at, struct leftover, in));
    }
}

void
leftovers_on_record(struct leftovers *all, const struct record *r)
{
    uint64_t group = groups_ended_id(server_groups(all->server), r);
    if (group != 0)
        schedule_cleanup(all, group, 0);
}
