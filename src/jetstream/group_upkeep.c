#include "jetstream/group_upkeep.h"

#include "core/groups/groups_handover.h"
#include "server/dispatch/dispatch.h"
#include "jetstream/partners.h"
#include "jetstream/records.h"

#include <stdio.h>

enum { PASS_MS = 2000, PUBLISHES_PER_PASS = 1000 };

void
group_upkeep_on_record(struct group_upkeep *u, const struct record *r)
{
    if (!js_records_are_loaded(u->js))
        u->loaded = r->mark;
    else if (r->body.n == 0 || groups_writer_of_key(r->key) == u->js->nonce)
        u->has_work = true;
}

/* Whatever becomes of the publish, the next pass looks again. */
static bool
may_publish(struct group_upkeep *u)
{
    u->has_work = true;
    if (u->budget == 0)
        return false;
    u->budget--;
    return true;
}

static void
delete_if_covered(void *ctx, const struct record *r)
{
    struct group_upkeep *u = ctx;
    struct server       *s = u->js->server;
    char                 line[sizeof RECORD_LINE "\n" + RECORD_KEY_BYTES_MAX];
    if (r->mark.stream != u->loaded.stream || r->mark.seq > u->loaded.seq)
        return;
    uint64_t writer = groups_writer_of_key(r->key), delay_ms = groups_longest_delay_ms(r);
    int64_t  age_ms = server_wall(s).ms - r->wall.ms;
    if (writer == 0 || js_find_process(u->js, writer) ||
        (delay_ms > 0 && age_ms < (int64_t)delay_ms) || !may_publish(u))
        return;
    snprintf(line, sizeof line, RECORD_LINE "%.*s\n", STR_ARG(r->key));
    const struct publish_args args = publish_record_args(str_of(line), (struct str){0});
    if (server_publish_own(s, &args) != ERR_OK)
        u->budget = 0;
}

static void
review_group(struct group_upkeep *u, const struct group *g)
{
    const struct group_definition same = {
        .name = group_name(g), .filter = group_filter(g), .options = *group_options_of(g)};
    char key[GROUP_KEY_BYTES], snapshot[2 * GROUP_KEY_BYTES];
    snprintf(key, sizeof key, GROUP_RECORDS "%016llx", (unsigned long long)group_id(g));
    snprintf(snapshot, sizeof snapshot, "%s/%016llx", key, (unsigned long long)u->js->nonce);
    if (!js_record(u->js, str_of(key)) && may_publish(u))
        dispatch_define_group(u->js->server, &same);
    if (js_record(u->js, str_of(snapshot)))
        js_records_each(u->js, str_of(key), delete_if_covered, u);
}

void
group_upkeep_tick(struct group_upkeep *u)
{
    size_t at = 0;
    if (!u->has_work || !mono_reached(js_now(u->js), u->due_at) || !js_partners_are_known(u->js))
        return;
    u->has_work = false;
    u->due_at   = mono_after(js_now(u->js), PASS_MS);
    u->budget   = PUBLISHES_PER_PASS;
    for (const struct group *g; (g = groups_next(server_groups(u->js->server), &at));)
        review_group(u, g);
}
