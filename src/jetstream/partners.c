#include "jetstream/partners.h"

#include "base/digits.h"
#include "base/mem.h"
#include "io/wall_us.h"
#include "server/dispatch/dispatch.h"
#include "jetstream/records.h"
#include "server/peers/inquiries.h"
#include "server/peers/peers.h"
#include "server/sections/announcements.h"

#include <stdio.h>

enum {
    PROCESSES_MAX = 1024, /* the heartbeats of further brokers are ignored */
    SILENT_TICKS  = 3500 / JS_TICK_MS,
    /* A broker whose server hangs needs about 4 s to turn to another one. */
    LOST_TICKS    = 6000 / JS_TICK_MS,
    ANSWER_TICKS  = 2, /* the others answer a first heartbeat within this time */
    SUBJECT_BYTES = JS_NAME_BYTES + 2 * DIGITS_HEX64,
};

void
js_partners_init(struct jetstream *js)
{
    const struct server_facts *f = &js->server->facts;
    js->partners                 = mem_new(sizeof *js->partners);
    struct process *self         = &js->partners->self;
    self->nonce                  = js->nonce;
    self->addr                   = f->self;
    snprintf(self->host, sizeof self->host, "%.*s", STR_ARG(f->host));
}

void
js_partners_fini(struct jetstream *js)
{
    mem_free(js->partners->other);
    mem_free(js->partners);
}

/* ---- who is a partner ---- */

static struct process *
find_other(const struct js_partners *all, uint64_t nonce)
{
    for (uint32_t i = 0; i < all->other_count; i++)
        if (all->other[i].nonce == nonce)
            return &all->other[i];
    return NULL;
}

const struct process *
js_find_process(const struct jetstream *js, uint64_t nonce)
{
    return nonce == js->nonce ? &js->partners->self : find_other(js->partners, nonce);
}

bool
process_is_reachable(const struct process *p)
{
    return p->silent_ticks < SILENT_TICKS;
}

const struct addr *
js_find_older_broker(const struct server *s, enum release_number needed)
{
    const struct js_partners *all = s->jetstream->partners;
    for (uint32_t i = 0; i < all->other_count; i++)
        if (all->other[i].release < (uint64_t)needed)
            return &all->other[i].addr;
    return NULL;
}

static bool
precedes(const struct process *a, const struct process *b)
{
    return a->rank != 0 && (a->rank < b->rank || (a->rank == b->rank && a->nonce < b->nonce));
}

static bool
is_among_first(const struct js_partners *all, const struct process *p)
{
    uint32_t before = precedes(&all->self, p);
    for (uint32_t i = 0; i < all->other_count && before < PARTNERS_MAX; i++)
        before += precedes(&all->other[i], p);
    return p->rank != 0 && before < PARTNERS_MAX;
}

bool
js_partners_are_known(const struct jetstream *js)
{
    return js->is_connected && js->partners->connected_ticks >= ANSWER_TICKS &&
           js_records_are_current(js);
}

static bool
is_active(const struct jetstream *js)
{
    return js->partners->self.is_partner && js_partners_are_known(js);
}

static void
choose_partners(struct jetstream *js)
{
    struct js_partners *all = js->partners;
    all->self.is_partner    = is_among_first(all, &all->self);
    all->list.count         = 0;
    for (uint32_t i = 0; i < all->other_count; i++) {
        struct process *p = &all->other[i];
        p->is_partner     = is_among_first(all, p);
        if (p->is_partner && all->self.is_partner)
            all->list.nonce[all->list.count++] = p->nonce;
    }
    all->list.has_records = js_records_are_current(js);
    all->list.is_active   = is_active(js);
    all->list.changes++;
    mqtt_server_on_partners_changed(js->server->mqtt);
    dispatch_wake(js->server);
}

void
js_partners_join(struct jetstream *js)
{
    js->partners->self.rank = js_next_stamp(js, wall_us_now());
    js_brokers_send_heartbeat(js, false);
    choose_partners(js);
}

bool
js_partners_on_heartbeat(struct jetstream *js, const struct process *sender, bool is_leaving)
{
    struct js_partners *all    = js->partners;
    struct process     *p      = find_other(all, sender->nonce);
    bool                is_new = !p;
    if (is_new && (is_leaving || all->other_count == PROCESSES_MAX))
        return false;
    if (is_new) {
        all->other = mem_resize(all->other, (all->other_count + 1) * sizeof *p);
        p          = &all->other[all->other_count++];
    }
    p->silent_ticks = 0;
    if (is_new || is_leaving || p->rank != sender->rank) {
        *p = is_leaving ? all->other[--all->other_count] : *sender;
        choose_partners(js);
    }
    return is_new;
}

void
js_partners_tick(struct jetstream *js)
{
    struct js_partners *all    = js->partners;
    uint32_t            before = all->other_count;
    if (js->is_connected) {
        all->connected_ticks += all->connected_ticks < ANSWER_TICKS;
        for (uint32_t i = before; i-- > 0;)
            if (++all->other[i].silent_ticks >= LOST_TICKS)
                all->other[i] = all->other[--all->other_count];
    } else {
        all->connected_ticks = 0;
        all->self.silent_ticks += all->self.silent_ticks < LOST_TICKS;
    }
    all->list.has_records = js_records_are_current(js);
    if (all->other_count != before || all->list.is_active != is_active(js))
        choose_partners(js);
}

/* ---- frames ---- */

static struct str
frame_subject(const struct jetstream *js, uint64_t to, const char *from, char room[SUBJECT_BYTES])
{
    snprintf(room, SUBJECT_BYTES, "hearsay.%.*s.frames.%016llx.%s", STR_ARG(buf_str(&js->cluster)),
             (unsigned long long)to, from);
    return str_of(room);
}

/* The old connection may have been dead for seconds, so the silence until now proves nothing. */
void
js_partners_on_up(struct jetstream *js)
{
    struct js_partners *all = js->partners;
    char                subject[SUBJECT_BYTES];
    nats_link_listen(js->link, SLOT_FRAMES, frame_subject(js, js->nonce, "*", subject));
    all->self.silent_ticks = 0;
    for (uint32_t i = 0; i < all->other_count; i++)
        all->other[i].silent_ticks = 0;
}

bool
js_send_frame(struct server *s, const struct addr *to, struct str text)
{
    struct jetstream *js = s->jetstream;
    char              subject[SUBJECT_BYTES], from[DIGITS_HEX64 + 1] = "";
    uint64_t          nonce;
    if (!js->link || !js->is_connected || text.n > js->payload_bytes_max)
        return false;
    memcpy(&nonce, to->ip, sizeof nonce);
    digits_hex64(from, js->nonce);
    nats_link_send(js->link, &(struct nats_message){
                                 .subject = frame_subject(js, nonce, from, subject), .data = text});
    js_schedule_turn(js);
    return true;
}

void
js_on_frame(struct jetstream *js, const struct nats_message *m)
{
    struct server *s = js->server;
    uint64_t       nonce;
    if (m->subject.n < DIGITS_HEX64 ||
        !digits_read_hex64(m->subject.p + m->subject.n - DIGITS_HEX64, &nonce) ||
        !find_other(js->partners, nonce))
        return;
    const struct addr from = partner_address(nonce);
    if (str_starts(m->data, STR(MQTT_SHARE_FRAME)))
        mqtt_server_on_share_frame(s->mqtt, &from, m->data);
    else if (str_starts(m->data, STR(ANNOUNCEMENT_FRAME)))
        announcements_on_frame(s, m->data);
    else if (str_starts(m->data, STR(INQUIRY_FRAME)))
        inquiries_on_frame(s->peers->inquiries, &from, m->data);
    else
        dispatch_on_frame(s, &from, m->data);
}
