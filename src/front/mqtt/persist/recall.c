/* recall.c - what a start finds of sessions: their notes (notes.h), and publishes with QoS 2 of
 * which only the log knows.
 *
 * All clients are away then.  One that was connected when the process ended gets some seconds to
 * come back before its will is sent or its session ends. */
#include "front/mqtt/mqtt.h"

#include "core/types/vector.h"

enum {
    RETURN_MS = 10000,   /* for clients that were connected */
    DOUBT_MS  = 3600000, /* the clock may be wrong for so long after a start */
    MS_PER_S  = 1000,
};

/* ---- notes, by key ---- */

static struct mqtt_session *
session_of(struct mqtt_home *h, struct str client)
{
    struct mqtt_session *s = mqtt_session_find(h, client);
    if (s || !(s = mqtt_session_new(h, client)))
        return s;
    s->is_recalled = true;
    s->lsn         = server_lsn(h->server);
    return s;
}

static void
recall_flights(struct mqtt_session *s, struct str *note)
{
    for (uint64_t left = mqtt_note_take(note); left > 0 && note->n > 0; left--) {
        uint16_t id    = (uint16_t)mqtt_note_take(note);
        uint64_t lsn   = mqtt_note_take(note);
        uint64_t flags = mqtt_note_take(note);
        if (id == 0 || s->flights.count >= FLIGHTS_MAX || flight_find(&s->flights, id))
            continue;
        struct flight *f = flight_put(&s->flights, id, lsn, flags & FLIGHT_WANTS_PUBREC);
        f->is_received   = flags & FLIGHT_RECEIVED;
        f->is_retained   = flags & FLIGHT_RETAINED;
        f->share         = (uint32_t)(flags / FLIGHT_FLAGS); /* its place; see settle_shares() */
    }
}

static void
recall_session(struct mqtt_session *s, struct str note)
{
    if (mqtt_note_take(&note) != MQTT_NOTE_FORMAT)
        return;
    s->is_noted         = true;
    s->id               = mqtt_note_take(&note);
    s->expiry_s         = (uint32_t)mqtt_note_take(&note);
    s->left.ms          = (int64_t)mqtt_note_take(&note);
    s->lsn              = mqtt_note_take(&note);
    s->received_lsn     = mqtt_note_take(&note);
    uint16_t id_last    = (uint16_t)mqtt_note_take(&note);
    uint64_t flags      = mqtt_note_take(&note);
    s->has_no_local     = flags & SESSION_NO_LOCAL;
    s->resends_retained = flags & SESSION_RESENDS_RETAINED;
    s->is_lent          = flags & SESSION_LENT;
    for (uint64_t left = mqtt_note_take(&note); left > 0 && note.n > 0; left--)
        mqtt_set_received(s, (uint16_t)mqtt_note_take(&note), true);
    recall_flights(s, &note);
    s->flights.id_last = id_last;
    for (uint64_t left = mqtt_note_take(&note); left > 0 && note.n > 0; left--) {
        struct str filter = mqtt_note_take_text(&note);
        if (!wishes_find(&s->finishing, filter))
            wishes_add(&s->finishing, filter);
    }
    s->stamp = mqtt_note_take(&note);                     /* what others have of it may be older */
    s->owner = mqtt_owner_of(mqtt_note_take_text(&note)); /* none in an older file */
}

static void
recall_filter(struct mqtt_session *s, struct str filter, struct str note)
{
    struct str   name, rest;
    bool         is_shared = mqtt_share_split(filter, &name, &rest);
    struct wish *w         = wishes_add(is_shared ? &s->shared : &s->wishes, filter);
    uint64_t     flags     = mqtt_note_take(&note);
    w->qos                 = flags & FILTER_QOS;
    w->no_local            = flags & FILTER_NO_LOCAL;
    w->retain_as_published = flags & FILTER_RETAIN_AS_PUBLISHED;
    w->id                  = (uint32_t)mqtt_note_take(&note);
    w->lsn                 = mqtt_note_take(&note);
    if (!is_shared)
        wishes_want_past(&s->wishes, w, mqtt_note_take_text(&note));
    server_mqtt(s->server)->counts.filters++;
    mqtt_sys_subscribe(s, filter, false);
    if (is_shared)
        mqtt_share_rejoin(s, filter);
    else if (flags & FILTER_WANTS_RETAINED && s->resends_retained)
        mqtt_retained_want(s, w, w->lsn);
}

void
mqtt_home_follow_orderly_stop(struct mqtt_home *h)
{
    h->notes.follows_orderly_stop = true;
}

static void
recall_will(struct mqtt_session *s, struct str note)
{
    uint32_t         delay_s = (uint32_t)mqtt_note_take(&note);
    struct kept_will will    = {.delay_s = delay_s};
    will.topic               = mqtt_note_take_text(&note);
    will.headers             = mqtt_note_take_text(&note);
    will.body                = mqtt_note_take_text(&note);
    will.user                = mqtt_note_take_text(&note); /* none before there were users */
    s->has_noted_will        = true;
    if (mqtt_note_take(&note) != WILL_NOTE_IS_CURRENT &&
        server_mqtt(s->server)->notes.follows_orderly_stop) {
        mqtt_note_no_will(s, true);
        if (!s->is_noted)
            mqtt_session_forget(s);
        return;
    }
    s->will = mqtt_will_new(&will);
    if (!s->is_noted) /* of a session that was to end with its connection, only the will is left */
        s->owner = mqtt_owner_of(will.user);
}

static void
recall_seen(struct mqtt_session *s, struct str note)
{
    s->has_noted_seen = true;
    s->is_moved       = true;
    s->seen_stamp     = mqtt_note_take(&note);
    while (note.n > 0) {
        struct mark m = {mqtt_note_take(&note), 0};
        m.seq         = mqtt_note_take(&note);
        if (m.stream == 0 || m.seq == 0 || vector_raise(&s->seen, m) != ERR_OK)
            return;
    }
}

void
mqtt_home_recall(void *home, struct str key, struct str body)
{
    struct mqtt_home *h    = home;
    uint8_t           kind = key.n > 0 ? key.p[0] : 0;
    struct str        rest = str_cut(key, 1, key.n);
    size_t            end  = str_index(rest, '\0');
    struct str        name = str_cut(rest, 0, end), filter = str_cut(rest, end + 1, rest.n);
    if (kind == NOTE_OF_SHARE)
        mqtt_share_read(h, name, body);
    if (kind == NOTE_OF_TEAM)
        mqtt_team_recall(h, name, body);
    if (kind == NOTE_OF_RECEIVED)
        h->notes.received_lsn = mqtt_note_take(&body);
    if (kind == NOTE_OF_OVER)
        mqtt_promise_recall_over(h, name);
    struct mqtt_session *s = kind == NOTE_OF_SESSION || kind == NOTE_OF_WILL || kind == NOTE_OF_SEEN
                                 ? session_of(h, name)
                                 : NULL;
    if (!s)
        return;
    if (kind == NOTE_OF_WILL)
        recall_will(s, body);
    else if (kind == NOTE_OF_SEEN)
        recall_seen(s, body);
    else if (filter.n == 0)
        recall_session(s, body);
    else
        recall_filter(s, filter, body);
}

/* ---- the log ---- */

uint64_t
mqtt_home_search(const struct mqtt_home *h, struct str *text)
{
    *text = STR(HEADERS_RECEIVED);
    return h->notes.received_lsn;
}

void
mqtt_home_found(void *home, uint64_t lsn, struct str headers)
{
    struct mqtt_home *h = home;
    struct said       said;
    headers_read(headers, &h->text, &said);
    struct mqtt_session *s = mqtt_session_of(h, said.publisher);
    if (s && said.qos == 2 && said.id != 0 && lsn >= s->received_lsn)
        mqtt_set_received(s, said.id, true);
}

/* ---- all was read ---- */

/* Of what came by a share, the message has to be found in the log again. */
static void
settle_shares(struct mqtt_session *s)
{
    for (uint32_t i = 0; i < s->flights.cap; i++) {
        struct flight *f      = &s->flights.at[i];
        struct str     filter = STR("");
        if (f->id == 0 || f->share == 0)
            continue;
        f->share = mqtt_share_at(s, f->share, &filter);
        if (filter.n > 0 && !wishes_find(&s->finishing, filter))
            wishes_add(&s->finishing, filter);
    }
}

/* So many seconds after its client went away. */
static struct mono
after_it_left(const struct mqtt_session *s, uint32_t seconds)
{
    int64_t away = server_wall(s->server).ms - s->left.ms;
    int64_t left = (int64_t)seconds * MS_PER_S - (away > 0 ? away : 0);
    return mono_after(server_now(s->server), left > 0 ? (uint64_t)left : 0);
}

struct mono
mqtt_recalled_end(const struct mqtt_session *s)
{
    return s->expiry_s == MQTT_NEVER_ENDS ? MONO_NEVER : after_it_left(s, s->expiry_s);
}

static void
settle_session(struct mqtt_session *s)
{
    struct mono now           = server_now(s->server);
    bool        was_connected = s->left.ms == 0;
    settle_shares(s);
    s->sure_lsn = was_connected ? server_lsn(s->server) : 0;
    if (was_connected) {
        s->left = server_wall(s->server);
        mqtt_place_leave(s);
    } else { /* its record has a cursor: promises.c looks */
        s->place = (struct mqtt_place){.state = PLACE_STAYS, .lsn = s->lsn};
        list_init(&s->place.in);
    }
    s->ends_at = mqtt_recalled_end(s);
    if (s->expiry_s > DOUBT_MS / MS_PER_S && mono_reached(now, s->ends_at))
        s->ends_at = mono_after(now, DOUBT_MS);
    if (was_connected && s->ends_at.ms < mono_after(now, RETURN_MS).ms)
        s->ends_at = mono_after(now, RETURN_MS);
    if (s->is_lent)
        s->ends_at = mono_after(now, LENT_MS);
    s->will_at = s->will ? after_it_left(s, s->will->delay_s) : MONO_NEVER;
    if (was_connected && s->will_at.ms < mono_after(now, RETURN_MS).ms)
        s->will_at = mono_after(now, RETURN_MS);
    server_timer(s->server, &s->timer, mono_min(s->will_at, s->ends_at));
}

void
mqtt_home_recalled(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&h->sessions, &at));)
        settle_session(s);
    mqtt_shares_tidy(h);
    mqtt_teams_sample(h);
    mqtt_promises_settle(h);
    h->wills.start_stamp = server_stamp(h->server);
    if (h->sessions.count > 0)
        tracef(TRACE_INFO, "%zu MQTT sessions continue", h->sessions.count);
}
