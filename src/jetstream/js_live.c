/* js_live.c - receives live messages, and keeps them until they are delivered; see js_live.h. */
#include "jetstream/js_live.h"

#include "base/blob.h"
#include "io/wall_us.h"

enum { WAITING_BYTES_MAX = 32 << 20 };

void
js_live_skip_to(struct jetstream *js, struct live_backlog *b, uint64_t number)
{
    if (b->next == 0 || number <= b->next)
        return;
    b->next = number <= b->last ? number : 0;
    if (b->next == 0 && --js->live.backlog_count == 0)
        window_clear(&js->live.window);
}

struct message *
js_live_peek(struct jetstream *js, struct live_backlog *b, const struct filters *filters,
             const struct signatures *signatures)
{
    const struct window *w = &js->live.window;
    for (js_live_skip_to(js, b, w->low + 1); b->next != 0;) {
        struct message *m = window_at(w, b->next);
        if (filters_match(filters, m->topic))
            return m;
        js_live_skip_to(js, b, window_search(w, b->next + 1, b->last, signatures));
    }
    return NULL;
}

static void
drop_oldest(struct jetstream *js)
{
    struct window *w      = &js->live.window;
    uint64_t       number = w->low + 1;
    subs_match(&js->subs, window_at(w, number)->topic, &js->hits);
    for (uint32_t i = 0; i < js->hits.count; i++) {
        struct live_backlog *b = js_session_backlog(js->hits.at[i], false);
        if (b->next == 0 || b->next > number)
            continue;
        b->lost++;
        js->live.lost++;
        js_live_skip_to(js, b, number + 1);
    }
    window_drop_through(w, number);
}

/* The decoder of stored messages does the work, with the subject that a stored one would have. */
static struct message *
decode_message(struct log *l, const struct nats_message *in, struct str rest)
{
    struct nats_message as_stored = *in;
    struct buf         *subject   = &l->js->text;
    size_t              dot       = str_index(rest, '.');
    uint64_t            after;
    if (!str_to_u64(str_cut(rest, 0, dot), &after) || after >= STAMP_MAX)
        return NULL;
    buf_reset(subject);
    buf_append(subject, l->partition.prefix);
    buf_append(subject, STR(KIND_PLAIN));
    buf_append(subject, str_cut(rest, dot + 1, rest.n));
    as_stored.header[NATS_HEADER_SUBJECT]  = buf_str(subject);
    as_stored.header[NATS_HEADER_SEQUENCE] = STR("1");
    struct message *m = message_from_nats(&l->partition, &as_stored, wall_us_now());
    m->seq            = after + 1;
    m->stored_us      = wall_us_now();
    return m;
}

void
js_live_on_message(struct log *l, const struct nats_message *in, struct str rest)
{
    struct jetstream *js = l->js;
    struct message   *m  = decode_message(l, in, rest);
    if (!m || !js_sessions_want(js, m->topic)) {
        blob_drop(m);
        return;
    }
    uint64_t number = ++js->live.count;
    js_observe_stamp(js, m->lamport);
    window_put(&js->live.window, number, m);
    for (uint32_t i = 0; i < js->hits.count; i++) {
        struct live_backlog *b = js_session_backlog(js->hits.at[i], true);
        js->live.backlog_count += b->next == 0;
        b->next = b->next == 0 ? number : b->next;
        b->last = number;
    }
    while (js->live.window.bytes > WAITING_BYTES_MAX)
        drop_oldest(js);
}
