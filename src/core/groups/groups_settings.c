#include "core/groups/groups_settings.h"

#include "base/hash.h"
#include "core/groups/groups_part.h"

static const struct {
    const char *suffix;
    size_t      offset;
} options[GROUP_SETTINGS] = {
    {"/lease", offsetof(struct group_options, lease_ms)},
    {"/retry", offsetof(struct group_options, retry_ms)},
    {"/attempts", offsetof(struct group_options, attempts)},
    {"/in-flight", offsetof(struct group_options, in_flight)},
    {"/per-worker", offsetof(struct group_options, per_worker)},
    [GROUP_RESTATED] = {"/restated", 0},
};

static uint64_t
value_of(const struct group_options *o, uint32_t index)
{
    uint64_t value;
    memcpy(&value, (const char *)o + options[index].offset, sizeof value);
    return value;
}

static bool
has_record(const struct group *g, const struct group_setting *s)
{
    return s->mark.stream != 0 && group_series_of(s->generation) == group_series_of(g->generation);
}

/* A record that a later definition has replaced would count again, so it is brought up to date. */
bool
groups_write_setting(struct groups *gs, const struct group_definition *definition, uint32_t index,
                     struct buf *headers, struct buf *body)
{
    const struct group         *g      = groups_by_id(gs, hash64(definition->name));
    const struct group_options  before = g->exists ? g->options : GROUP_DEFAULT_OPTIONS;
    const struct group_setting *s      = &g->settings.at[index];
    uint64_t                    value  = 0;
    bool is_needed = !g->exists || definition->is_restated || definition->begins_anew;
    if (index != GROUP_RESTATED) {
        value     = value_of(&definition->options, index);
        is_needed = value != value_of(&before, index) || (has_record(g, s) && value != s->value);
    }
    if (definition->ends ? s->mark.stream == 0 : !is_needed)
        return false;
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx%s\n", (unsigned long long)g->id,
             options[index].suffix);
    if (!definition->ends) {
        group_put_number(body, g->generation);
        group_put_number(body, value);
    }
    return true;
}

void
settings_apply(struct group *g)
{
    const struct group_setting *at         = g->settings.at;
    bool                        is_partial = false;
    for (uint32_t i = 0; i < GROUP_SETTINGS; i++)
        is_partial |= at[i].mark.stream == g->mark.stream && at[i].mark.seq + 1 == g->mark.seq;
    g->options = g->settings.defined;
    group_alarms_apply(g);
    for (uint32_t i = 0; i < GROUP_RESTATED; i++)
        if (has_record(g, &at[i]) && (is_partial || at[i].lamport > g->lamport))
            memcpy((char *)&g->options + options[i].offset, &at[i].value, sizeof at[i].value);
}

bool
settings_differ_from_definition(const struct group *g)
{
    for (uint32_t i = 0; i < GROUP_RESTATED; i++)
        if (value_of(&g->options, i) != value_of(&g->settings.defined, i))
            return true;
    return false;
}

void
settings_on_record(struct groups *gs, const struct record *r)
{
    struct str           path = str_cut(r->key, sizeof GROUP_RECORDS - 1, r->key.n), body = r->body;
    struct group_setting s = {.lamport = r->lamport, .mark = r->mark};
    uint64_t             id;
    uint32_t             index = 0;
    while (index < GROUP_SETTINGS &&
           !str_eq(str_cut(path, DIGITS_HEX64, path.n), str_of(options[index].suffix)))
        index++;
    if (index == GROUP_SETTINGS || !digits_read_hex64(path.p, &id) ||
        !group_parse_number(&body, &s.generation) || !group_parse_number(&body, &s.value) ||
        s.value > UINT32_MAX)
        return;
    struct group         *g      = groups_by_id(gs, id);
    struct group_setting *before = &g->settings.at[index];
    if (s.lamport < before->lamport ||
        (s.lamport == before->lamport && s.mark.stream < before->mark.stream))
        return;
    *before = s;
    if (!g->exists)
        return;
    settings_apply(g);
    leases_requeue_at_limit(g);
    group_wake(g);
    gs->has_news = true;
}
