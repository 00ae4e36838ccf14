#include "automation/hooks/hook_lines.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "history/decode/line_writer.h"
#include "server/config/config.h"

/* Making the rules reads the files of their time zones, so it happens only after a change. */
static void
update_rules(struct hook_lines *l)
{
    const struct topic_rule *rules = l->topics ? l->topics->rule : NULL;
    uint32_t                 count = l->topics ? l->topics->count : 0;
    uint64_t                 hash  = 0;
    for (uint32_t i = 0; i < count; i++)
        hash = 31 * hash + hash64(rules[i].filter) + 3 * hash64(str_of(rules[i].time_field)) +
               5 * hash64(str_of(rules[i].time_zone));
    if (l->rules && hash == l->rules_hash)
        return;
    blob_drop(l->rules);
    l->rules      = reading_rules_new(rules, count);
    l->rules_hash = hash;
}

bool
hook_lines_shape(struct hook_lines *l, struct entry *e)
{
    if (e->wall.ms < 0 || e->wall.ms >= INT64_MAX / MS_NS - READING_AHEAD_MS)
        return false;
    update_rules(l);
    const struct reading_rule rule = reading_rules_find(l->rules, e->topic);
    const struct sample       s    = decode_message(&l->decoder, e, &rule);
    int64_t                   ns;
    if (!reading_find_point_time(e, &ns))
        ns = s.ms * MS_NS + line_burst_ns(&s);
    if (line_write(&l->line, e->topic, &s, ns) == 0)
        return false;
    e->body = buf_str(&l->line);
    return true;
}

void
hook_lines_free(struct hook_lines *l)
{
    if (!l)
        return;
    decoder_fini(&l->decoder);
    buf_fini(&l->line);
    blob_drop(l->rules);
    mem_free(l);
}
