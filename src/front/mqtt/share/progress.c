#include "front/mqtt/share/progress.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "front/mqtt/image/fields.h"

/* The last field of an encoded progress.  A missing field reads as 0. */
enum { END_MARKER = 0x7e };

/* All brokers must compute the same slots, so this function is part of the peer protocol.  It is
 * the finaliser of SplitMix64. */
static uint64_t
hash_mark(struct mark m)
{
    uint64_t x = m.stream + m.seq * UINT64_C(0x9e3779b97f4a7c15);
    x          = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x          = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

uint64_t
share_progress_slot_of(struct mark m)
{
    return UINT64_C(1) << hash_mark(m) % PROGRESS_SLOTS;
}

void
share_progress_init(struct share_progress *p)
{
    *p               = (struct share_progress){.part = mem_new(sizeof *p->part), .part_count = 1};
    p->part[0].slots = PROGRESS_ALL_SLOTS;
    vector_init(&p->part[0].read);
    list_init(&p->listed);
}

void
share_progress_fini(struct share_progress *p)
{
    LIST_EACH(at, &p->listed)
    {
        mem_free(LIST_OF(at, struct share_message, link));
    }
    for (uint32_t i = 0; i < p->part_count; i++)
        vector_fini(&p->part[i].read);
    mem_free(p->part);
    map_fini(&p->by_mark);
}

/* ---- single messages ---- */

bool
share_progress_is_held(enum share_message_state state)
{
    return state == PROGRESS_SENT || state == PROGRESS_BOUND || state == PROGRESS_PARKED;
}

static bool
has_mark(const void *message, const void *mark)
{
    const struct mark *a = &((const struct share_message *)message)->mark, *b = mark;
    return a->stream == b->stream && a->seq == b->seq;
}

struct share_message *
share_progress_find(const struct share_progress *p, struct mark m)
{
    return map_find(&p->by_mark, hash_mark(m), has_mark, &m);
}

static bool
is_read(const struct share_progress *p, struct mark m)
{
    const struct share_progress_part *part = p->part;
    uint64_t                          slot = share_progress_slot_of(m);
    while (!(part->slots & slot))
        part++;
    return vector_has(&part->read, m);
}

enum share_message_state
share_progress_state_of(const struct share_progress *p, struct mark m)
{
    const struct share_message *listed = share_progress_find(p, m);
    if (listed)
        return listed->state;
    return is_read(p, m) ? PROGRESS_DONE : PROGRESS_NEW;
}

void
share_progress_unlist(struct share_progress *p, struct share_message *m)
{
    p->held_count -= share_progress_is_held(m->state);
    p->done_count -= m->state == PROGRESS_DONE;
    map_remove(&p->by_mark, hash_mark(m->mark), m);
    list_remove(&m->link);
    mem_free(m);
}

/* Writes `value` over the message `listed`, or adds it to the list if `listed` is NULL. */
static void
store_message(struct share_progress *p, struct share_message *listed, struct share_message value)
{
    if (!listed) {
        listed = mem_new(sizeof *listed);
        list_push_back(&p->listed, &listed->link);
        map_add(&p->by_mark, hash_mark(value.mark), listed);
    }
    p->held_count -= share_progress_is_held(listed->state);
    p->done_count -= listed->state == PROGRESS_DONE;
    value.link     = listed->link;
    value.question = 0;
    *listed        = value;
    p->held_count += share_progress_is_held(listed->state);
    p->done_count += listed->state == PROGRESS_DONE;
}

void
share_progress_change(struct share_progress *p, const struct share_message *m)
{
    struct share_message *listed = share_progress_find(p, m->mark);
    struct share_message  next   = *m;
    if (!share_progress_is_held(m->state))
        next = (struct share_message){.mark = m->mark, .state = m->state};
    next.version = listed ? listed->version + 1 : 1;
    store_message(p, listed, next);
}

bool
share_progress_finish(struct share_progress *p, struct mark m)
{
    struct share_message *listed     = share_progress_find(p, m);
    bool                  is_covered = is_read(p, m);
    if (listed ? listed->state == PROGRESS_DONE : is_covered)
        return false;
    if (is_covered)
        share_progress_unlist(p, listed);
    else
        store_message(p, listed, (struct share_message){.mark = m, .state = PROGRESS_DONE});
    return true;
}

/* ---- vectors ---- */

static void
copy_vector(struct vector *to, const struct vector *from)
{
    enum err e = vector_copy(to, from);
    CHECK(e == ERR_OK); /* the copy is no longer than its valid original */
}

/* Moves `slots`, which are some of the slots of part[index], into a new part with the same
 * vector. */
static void
split_part(struct share_progress *p, uint32_t index, uint64_t slots)
{
    p->part                           = mem_resize(p->part, (p->part_count + 1) * sizeof *p->part);
    struct share_progress_part *added = &p->part[p->part_count++];
    added->slots                      = slots;
    vector_init(&added->read);
    copy_vector(&added->read, &p->part[index].read);
    p->part[index].slots &= ~slots;
}

static void
join_equal_parts(struct share_progress *p)
{
    for (uint32_t i = 0; i < p->part_count; i++)
        for (uint32_t k = p->part_count - 1; k > i; k--) {
            const struct vector *a = &p->part[i].read, *b = &p->part[k].read;
            if (a->count != b->count || !vector_covers(a, b) || !vector_covers(b, a))
                continue;
            p->part[i].slots |= p->part[k].slots;
            vector_fini(&p->part[k].read);
            p->part[k] = p->part[--p->part_count];
        }
}

/* A message that is DONE need not be listed once its vector covers it. */
static void
unlist_covered(struct share_progress *p)
{
    LIST_EACH(at, &p->listed)
    {
        struct share_message *m = LIST_OF(at, struct share_message, link);
        if (p->done_count == 0)
            return;
        if (m->state == PROGRESS_DONE && is_read(p, m->mark))
            share_progress_unlist(p, m);
    }
}

bool
share_progress_raise(struct share_progress *p, uint64_t slots, const struct vector *read)
{
    bool has_changed = false;
    for (uint32_t i = 0; i < p->part_count; i++) {
        if (!(p->part[i].slots & slots) || vector_covers(&p->part[i].read, read))
            continue;
        if (p->part[i].slots & ~slots)
            split_part(p, i, p->part[i].slots & ~slots);
        /* Beyond STREAMS_MAX, the vector stays lower than it could be, which loses no message. */
        (void)!vector_merge(&p->part[i].read, read);
        has_changed = true;
    }
    if (has_changed) {
        join_equal_parts(p);
        unlist_covered(p);
    }
    return has_changed;
}

void
share_progress_lower(struct share_progress *p, const struct vector *to)
{
    for (uint32_t i = 0; i < p->part_count; i++)
        vector_lower(&p->part[i].read, to);
    join_equal_parts(p);
}

void
share_progress_floor(const struct share_progress *p, uint64_t slots, bool includes_held,
                     struct vector *floor)
{
    bool is_first = true;
    for (uint32_t i = 0; i < p->part_count; i++) {
        if (!(p->part[i].slots & slots))
            continue;
        if (is_first)
            copy_vector(floor, &p->part[i].read);
        else
            vector_lower(floor, &p->part[i].read);
        is_first = false;
    }
    LIST_EACH(at, &p->listed)
    {
        const struct share_message *m = LIST_OF(at, struct share_message, link);
        bool                        is_wanted =
            m->state == PROGRESS_RETURNED || (includes_held && share_progress_is_held(m->state));
        if (!is_wanted || !(share_progress_slot_of(m->mark) & slots) || !vector_has(floor, m->mark))
            continue;
        enum err e = vector_set(floor, (struct mark){m->mark.stream, m->mark.seq - 1});
        CHECK(e == ERR_OK); /* the stream is in the vector already */
    }
}

/* ---- merging ---- */

/* Two brokers can change a message at the same time, so the version alone is no total order. */
static bool
is_newer(const struct share_message *a, const struct share_message *b)
{
    const uint64_t x[] = {a->version, a->state, a->broker, a->client, a->stamp, a->packet_id};
    const uint64_t y[] = {b->version, b->state, b->broker, b->client, b->stamp, b->packet_id};
    for (size_t i = 0; i < sizeof x / sizeof x[0]; i++)
        if (x[i] != y[i])
            return x[i] > y[i];
    return false;
}

/* The lists are merged before the vectors.  Otherwise a message that only `other` lists would count
 * as DONE in `p`. */
bool
share_progress_merge(struct share_progress *p, const struct share_progress *other,
                     uint64_t *returned)
{
    bool has_changed = false;
    LIST_EACH(at, &p->listed)
    {
        struct mark m = LIST_OF(at, struct share_message, link)->mark;
        if (share_progress_state_of(other, m) == PROGRESS_DONE)
            has_changed |= share_progress_finish(p, m);
    }
    LIST_EACH(at, &other->listed)
    {
        const struct share_message *theirs = LIST_OF(at, struct share_message, link);
        struct share_message       *ours   = share_progress_find(p, theirs->mark);
        if (ours ? ours->state == PROGRESS_DONE || !is_newer(theirs, ours)
                 : is_read(p, theirs->mark))
            continue;
        store_message(p, ours, *theirs);
        if (theirs->state == PROGRESS_RETURNED)
            *returned |= share_progress_slot_of(theirs->mark);
        has_changed = true;
    }
    for (uint32_t i = 0; i < other->part_count; i++)
        has_changed |= share_progress_raise(p, other->part[i].slots, &other->part[i].read);
    return has_changed;
}

/* ---- encoding ----
 *
 * All fields are varints:
 *
 *     each listed message   state, stream, seq, version; if held: broker, client, stamp, packet id
 *     0
 *     each part             slots, number of marks, and the stream and seq of each mark
 *     0
 *     END_MARKER */

void
share_progress_encode(const struct share_progress *p, uint64_t slots, struct buf *b)
{
    LIST_EACH(at, &p->listed)
    {
        const struct share_message *m = LIST_OF(at, struct share_message, link);
        if (!(share_progress_slot_of(m->mark) & slots))
            continue;
        mqtt_field_put(b, m->state);
        mqtt_field_put(b, m->mark.stream);
        mqtt_field_put(b, m->mark.seq);
        mqtt_field_put(b, m->version);
        if (!share_progress_is_held(m->state))
            continue;
        mqtt_field_put(b, m->broker);
        mqtt_field_put(b, m->client);
        mqtt_field_put(b, m->stamp);
        mqtt_field_put(b, m->packet_id);
    }
    mqtt_field_put(b, 0);
    for (const struct share_progress_part *part = p->part; part < p->part + p->part_count; part++) {
        if (!(part->slots & slots))
            continue;
        mqtt_field_put(b, part->slots & slots);
        mqtt_field_put(b, part->read.count);
        for (uint32_t i = 0; i < part->read.count; i++) {
            mqtt_field_put(b, part->read.at[i].stream);
            mqtt_field_put(b, part->read.at[i].seq);
        }
    }
    mqtt_field_put(b, 0);
    mqtt_field_put(b, END_MARKER);
}

static bool
decode_mark(struct str *text, struct mark *m)
{
    m->stream = mqtt_field_get(text);
    m->seq    = mqtt_field_get(text);
    return m->stream != 0 && m->seq != 0;
}

static bool
decode_messages(struct share_progress *p, struct str *text)
{
    for (uint64_t state; (state = mqtt_field_get(text)) != 0;) {
        struct share_message m = {0};
        if (state > PROGRESS_DONE || !decode_mark(text, &m.mark) || share_progress_find(p, m.mark))
            return false;
        m.state   = (enum share_message_state)state;
        m.version = (uint32_t)mqtt_field_get(text);
        if (share_progress_is_held(m.state)) {
            m.broker    = mqtt_field_get(text);
            m.client    = mqtt_field_get(text);
            m.stamp     = mqtt_field_get(text);
            m.packet_id = (uint16_t)mqtt_field_get(text);
        }
        store_message(p, NULL, m);
    }
    return true;
}

bool
share_progress_decode(struct share_progress *p, struct str text)
{
    struct vector read     = {0};
    uint64_t      decoded  = 0;
    bool          is_valid = decode_messages(p, &text);
    for (uint64_t slots; is_valid && (slots = mqtt_field_get(&text)) != 0; decoded |= slots) {
        is_valid = !(slots & decoded);
        vector_reset(&read);
        for (uint64_t left = mqtt_field_get(&text); is_valid && left > 0; left--) {
            struct mark m;
            is_valid = decode_mark(&text, &m) && vector_raise(&read, m) == ERR_OK;
        }
        share_progress_raise(p, slots, &read);
    }
    vector_fini(&read);
    return is_valid && mqtt_field_get(&text) == END_MARKER;
}
