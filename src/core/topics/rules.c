#include "core/topics/rules.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/types_record.h"

#include <string.h>

static void
copy(struct rules *r, const struct topic_rule *rule, uint32_t count)
{
    size_t bytes = count * sizeof *r->at;
    for (uint32_t i = 0; i < count; i++)
        bytes += rule[i].filter.n;
    r->at       = mem_new(bytes);
    uint8_t *at = (uint8_t *)(r->at + count);
    for (uint32_t i = 0; i < count; at += rule[i++].filter.n) {
        memcpy(at, rule[i].filter.p, rule[i].filter.n);
        r->at[i]        = rule[i];
        r->at[i].filter = (struct str){at, rule[i].filter.n};
    }
}

void
rules_init(struct rules *r, const struct topic_rule *rule, uint32_t count)
{
    CHECK(count <= TOPIC_RULES_MAX);
    *r = (struct rules){.count = count};
    /* A filter may have as many levels as a topic: room for the deepest of all of them. */
    subs_init(&r->subs, TOPIC_RULES_MAX * TOPIC_LEVELS_MAX / SUBS_LEVELS_PER_SUBSCRIPTION);
    subs_hits_init(&r->hits);
    buf_init(&r->headers, 0);
    if (count == 0)
        return;
    copy(r, rule, count);
    for (uint32_t i = 0; i < count; i++) {
        enum err e = subs_add(&r->subs, r->at[i].filter, &r->at[i]);
        CHECK(e == ERR_OK);
    }
}

void
rules_fini(struct rules *r)
{
    buf_fini(&r->headers);
    subs_hits_fini(&r->hits);
    subs_fini(&r->subs);
    mem_free(r->at);
}

const struct topic_rule *
rules_find(struct rules *r, struct str topic)
{
    static const struct topic_rule none = {.store = true};
    const struct topic_rule       *last = NULL;
    if (r->count == 0 || topic_is_internal(topic))
        return &none;
    subs_match(&r->subs, topic, &r->hits);
    for (uint32_t i = 0; i < r->hits.count; i++) {
        const struct topic_rule *rule = r->hits.at[i];
        if (!last || rule > last)
            last = rule;
    }
    return last ? last : &none;
}

bool
rules_apply_some(struct rules *r, struct msg *m)
{
    const struct topic_rule *rule = rules_find(r, m->topic);
    uint32_t                 own_s;
    if (rule->expire_s == 0 || m->headers.n + EXPIRY_LINE_BYTES > HEADERS_BYTES_MAX ||
        expiry_find(m->headers, &own_s))
        return rule->store;
    buf_reset(&r->headers);
    CHECK(buf_add(&r->headers, m->headers) == ERR_OK);
    expiry_write(&r->headers, rule->expire_s);
    m->headers = buf_str(&r->headers);
    return rule->store;
}
