/* group_kit.h - one work group at a few brokers, in virtual time: frames arrive at once, and a
 * record is everywhere as soon as it is written.  The first broker is the coordinator, and its log
 * has as many messages as `published` says. */
#ifndef TESTS_GROUP_KIT_H
#define TESTS_GROUP_KIT_H

#include "base/check.h"
#include "core/groups/groups.h"
#include "core/types/vector.h"

enum { OFFICE_BROKERS_MAX = 2, OFFICE_GIVEN_MAX = 1000 };
#define OFFICE_STREAM UINT64_C(0x5f0c6a1b2d3e4f50)

struct office {
    uint32_t       brokers;
    struct groups *at[OFFICE_BROKERS_MAX];
    struct addr    addr[OFFICE_BROKERS_MAX];
    struct mono    now;
    bool           has_older, is_full, is_token_doubtful;
    bool           is_passive[OFFICE_BROKERS_MAX];
    uint64_t       published, read, records, record_bytes;
    struct mark    given[OFFICE_GIVEN_MAX]; /* the caller empties it */
    uint32_t       gives;
    groups_has    *is_in_log;
};

static inline bool
office_has(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static inline struct group *
office_group(const struct office *o, uint32_t broker)
{
    return groups_find(o->at[broker], STR("g"));
}

/* Takes both buffers. */
static inline void
office_record(struct office *o, struct buf *headers, struct buf *body)
{
    o->records++;
    struct record r = {.body = buf_str(body), .lamport = o->records, .mark = {7, o->records}};
    CHECK(record_of(buf_str(headers), &r.key) == RECORD_PUT);
    o->record_bytes += body->n;
    for (uint32_t i = 0; i < o->brokers; i++)
        groups_on_record(o->at[i], &r, o->now);
    buf_fini(headers);
    buf_fini(body);
}

static inline void
office_open(struct office *o, uint32_t brokers)
{
    const struct group_definition made = {
        .name = STR("g"), .filter = STR("t"), .options = {30000, 1000, 10, 1000}};
    struct buf headers, body;
    *o = (struct office){.brokers = brokers, .now = {1000}};
    for (uint32_t i = 0; i < brokers; i++) {
        o->addr[i] = (struct addr){.family = 4, .port = (uint16_t)i};
        o->at[i]   = groups_new(&o->addr[i], 100 + i, i + 1, office_has, NULL);
    }
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(o->at[0], &made, &headers, &body);
    office_record(o, &headers, &body);
}

static inline void
office_close(struct office *o)
{
    for (uint32_t i = 0; i < o->brokers; i++)
        groups_free(o->at[i]);
}

/* False: nothing was due. */
static inline bool
office_write(struct office *o, uint32_t broker)
{
    struct group *g     = office_group(o, broker);
    struct mark   place = {OFFICE_STREAM, o->read};
    struct vector seen  = {.at = &place, .count = o->read > 0};
    struct buf    headers, body;
    if (!group_is_write_due(g, o->now))
        return false;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    group_write(g, broker == 0 ? &seen : NULL, o->now, &headers, &body);
    group_on_written(g, o->now);
    office_record(o, &headers, &body);
    return true;
}

/* False: the broker had nothing to say. */
static inline bool
office_turn(struct office *o, uint32_t broker)
{
    const struct groups_view view = {.now               = o->now,
                                     .token             = {1, o->addr[0], 6},
                                     .count             = o->brokers,
                                     .at                = o->addr,
                                     .is_full           = o->is_full,
                                     .is_passive        = o->is_passive[broker],
                                     .is_token_doubtful = o->is_token_doubtful,
                                     .has_older         = o->has_older,
                                     .is_in_log         = o->is_in_log};
    struct group_action      act;
    bool                     any = false;
    groups_turn(o->at[broker], &view);
    for (; groups_next_action(o->at[broker], &act); any = true) {
        if (act.kind == GROUP_SEND)
            groups_on_frame(o->at[act.to.port], &o->addr[broker], buf_str(&act.text), o->now);
        if (act.kind == GROUP_GIVE) {
            CHECK(o->gives < OFFICE_GIVEN_MAX);
            o->given[o->gives++] = act.mark;
        }
        buf_fini(&act.text);
    }
    return any;
}

/* Until nothing is left to do. */
static inline void
office_run(struct office *o)
{
    for (bool any = true; any;) {
        struct group *g = office_group(o, 0);
        any             = false;
        for (uint32_t n = group_wanted_count(g); n > 0 && o->read < o->published; n--, any = true) {
            o->read++;
            group_on_message(g, (struct mark){OFFICE_STREAM, o->read}, (struct wall){1}, STR("t"),
                             o->read);
        }
        for (uint32_t i = 0; i < o->brokers; i++) {
            any = office_turn(o, i) || any;
            any = office_write(o, i) || any;
        }
    }
}

/* A worker of that broker takes so many messages, and finishes them. */
static inline void
office_work(struct office *o, uint32_t broker, uint64_t worker, uint32_t count)
{
    const struct group_ending done = {GROUP_DONE, 0, NULL};
    for (; count > 0; count -= o->gives) {
        o->gives = 0;
        group_wait(office_group(o, broker), worker, count);
        office_run(o);
        CHECK(o->gives > 0);
        for (uint32_t i = 0; i < o->gives; i++)
            CHECK(group_settle(office_group(o, broker), o->given[i], &done, o->now) == ERR_OK);
    }
    o->gives = 0;
}

#endif
