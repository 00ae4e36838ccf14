#include "sim/whole/rules/history.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/prng.h"

#include <stdio.h>
#include <stdlib.h>

/* Only the rows that are used take memory. */
enum { ROWS_MAX = 1 << 16 };

#define NEW_ROW(h, table) (CHECK((h)->table##_count < ROWS_MAX), &(h)->table[(h)->table##_count++])
#define APPEND(type, first, row)                                                                   \
    do {                                                                                           \
        struct type **end = &(first);                                                              \
        while (*end)                                                                               \
            end = &(*end)->next;                                                                   \
        *end = (row);                                                                              \
    } while (0)

struct history *
history_new(void)
{
    struct history *h = mem_new(sizeof *h);
#define X(type, table) h->table = mem_new(ROWS_MAX * sizeof(struct type));
    HISTORY_TABLES(X)
#undef X
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        h->started_at[broker] = h->retention_ms[broker] = NEVER;
    return h;
}

void
history_free(struct history *h)
{
#define X(type, table) mem_free(h->table);
    HISTORY_TABLES(X)
#undef X
    mem_free(h);
}

struct client *
history_add_client(struct history *h, const char *name, enum role role)
{
    struct client *c = NEW_ROW(h, clients);
    *c               = (struct client){.role = role, .site = SITE_OUTSIDE};
    snprintf(c->name, sizeof c->name, "%s", name);
    return c;
}

struct connection *
history_add_connection(struct history *h, struct client *client, uint32_t broker, int64_t at)
{
    struct connection *c = NEW_ROW(h, connections);

    *c = (struct connection){.client      = client,
                             .previous    = client->last,
                             .broker      = broker,
                             .session     = client->last ? client->last->session : 0,
                             .opened_at   = at,
                             .accepted_at = NEVER,
                             .heard_at    = at,
                             .ended_at    = NEVER,
                             .closed_at   = NEVER};
    if (client->last)
        client->last->next = c;
    else
        client->first = c;
    client->last = c;
    return c;
}

bool
history_accept(struct connection *c, bool has_session, int64_t at)
{
    bool continues = has_session;
    for (const struct connection *old = c->previous; old; old = old->previous) {
        bool is_accepted = old->accepted_at != NEVER;
        if (is_accepted ? !old->keeps_session
                        : old->reason == 0 && (old->is_clean || !old->keeps_session))
            continues = false;
        if (is_accepted)
            break;
    }
    c->accepted_at = at;
    c->heard_at    = at;
    c->has_session = has_session;
    c->session += !continues;
    return continues;
}

struct interest *
history_add_interest(struct history *h, struct connection *c, uint32_t lane, uint8_t qos,
                     int64_t at)
{
    struct interest *i = NEW_ROW(h, interests);
    *i                 = (struct interest){c, lane, qos, at, NEVER};
    return i;
}

static void
name_message(struct message *m)
{
    static const char *const words[] = {
        [MESSAGE_DATA] = "data",       [MESSAGE_KEYED] = "keyed",      [MESSAGE_DELAYED] = "later",
        [MESSAGE_JOB] = "job",         [MESSAGE_ORDERED_JOB] = "step", [MESSAGE_BIRTH] = "online",
        [MESSAGE_FAREWELL] = "asleep", [MESSAGE_WILL] = "offline",     [MESSAGE_BLANK] = "blank",
        [MESSAGE_DOOR] = "door",       [MESSAGE_SECRET] = "secret"};
    /* With the check digits, a flipped bit cannot turn one message's text into another's. */
    unsigned check = (unsigned)(prng_next(&(struct prng){m->number}) & 0xFFF);
    snprintf(m->text, sizeof m->text, "%s-%u-%03x", words[m->kind], m->number, check);
    if (m->kind >= MESSAGE_BIRTH)
        snprintf(m->topic, sizeof m->topic, "state/%s", m->publisher->name);
    else
        snprintf(m->topic, sizeof m->topic, "%s/%u/%s", words[m->kind], m->lane,
                 m->publisher->name);
}

struct message *
history_add_message(struct history *h, enum message_kind kind, struct client *publisher,
                    uint32_t lane, uint8_t qos)
{
    struct message *m = NEW_ROW(h, messages);
    *m                = (struct message){.number    = h->messages_count,
                                         .kind      = kind,
                                         .publisher = publisher,
                                         .lane      = lane,
                                         .qos       = qos};
    name_message(m);
    return m;
}

struct message *
history_find_message(const struct history *h, struct str text)
{
    uint64_t number;
    text            = str_cut(text, 0, str_index(text, '.'));
    struct str rest = str_cut(text, str_index(text, '-') + 1, text.n);
    if (!str_to_u64(str_cut(rest, 0, str_index(rest, '-')), &number) || number == 0 ||
        number > h->messages_count)
        return NULL;
    struct message *m = &h->messages[number - 1];
    return str_eq(text, str_of(m->text)) ? m : NULL;
}

struct message *
history_find_blank(const struct history *h, struct str topic)
{
    EACH_ROW(client, c, h, clients)
        if (c->blank && str_eq(topic, str_of(c->blank->topic)))
            return c->blank;
    return NULL;
}

struct message_id
history_parse_id(struct str text)
{
    char id[48], *dash;
    snprintf(id, sizeof id, "%.*s", STR_ARG(text));
    uint64_t stream = strtoull(id, &dash, 16);
    return (struct message_id){stream, *dash == '-' ? strtoull(dash + 1, NULL, 10) : 0};
}

struct attempt *
history_add_attempt(struct history *h, struct message *m, uint32_t broker, int64_t at)
{
    struct attempt *a = NEW_ROW(h, attempts);

    *a = (struct attempt){
        .message = m, .broker = broker, .disks = 1, .sent_at = at, .answered_at = NEVER};
    APPEND(attempt, m->attempts, a);
    return a;
}

struct copy *
history_add_copy(struct history *h, struct message *m, bool is_dead_letter, struct message_id id,
                 uint32_t origin, int64_t at)
{
    struct copy *c = NEW_ROW(h, copies);
    *c             = (struct copy){.message = m, .id = id, .origin = origin, .stored_at = at};
    if (!m)
        return c;
    struct copy **place = is_dead_letter ? &m->dead_letters : &m->copies;
    while (*place && (*place)->stored_at <= at)
        place = &(*place)->next;
    c->next = *place;
    *place  = c;
    return c;
}

struct delivery *
history_add_delivery(struct history *h, struct message *m, struct connection *c, uint8_t qos,
                     int64_t at)
{
    struct delivery *d = NEW_ROW(h, deliveries);
    *d                 = (struct delivery){
                        .message = m, .connection = c, .qos = qos, .at = at, .finished_at = NEVER};
    APPEND(delivery, m->deliveries, d);
    return d;
}

struct lease *
history_add_lease(struct history *h, struct message *m, struct client *worker, uint32_t broker,
                  uint32_t attempt, int64_t at)
{
    struct lease *l = NEW_ROW(h, leases);
    *l              = (struct lease){.message      = m,
                                     .worker       = worker,
                                     .broker       = broker,
                                     .attempt      = attempt,
                                     .asked_at     = at,
                                     .taken_at     = at,
                                     .released_at  = NEVER,
                                     .renewed_from = at,
                                     .renewed_to   = at,
                                     .confirmed_at = NEVER,
                                     .confirmed_by = broker};
    APPEND(lease, m->leases, l);
    return l;
}

struct account *
history_add_account(struct history *h, const char *name)
{
    struct account *a = NEW_ROW(h, accounts);
    *a = (struct account){.added_at = NEVER, .removal_sent_at = NEVER, .removed_at = NEVER};
    snprintf(a->name, sizeof a->name, "%s", name);
    return a;
}

void
history_add_stay(struct history *h, const struct stay *row)
{
    struct stay *s = NEW_ROW(h, stays);
    *s             = *row;
    APPEND(stay, s->message->stays, s);
}

struct term *
history_add_term(struct history *h, struct term row)
{
    struct term *term = NEW_ROW(h, terms);
    *term             = row;
    return term;
}

void
history_add_idle_wait(struct history *h, struct idle_wait row)
{
    *NEW_ROW(h, idle_waits) = row;
}

void
history_add_reading(struct history *h, struct reading row)
{
    *NEW_ROW(h, readings) = row;
}

void
history_add_removal(struct history *h, struct removal row)
{
    *NEW_ROW(h, removals) = row;
}

struct mirror *
history_find_mirror(struct history *h, struct str topic)
{
    for (struct mirror *m = h->mirrors; m < h->mirrors + h->mirrors_count; m++)
        if (str_eq(topic, str_of(m->topic)))
            return m;
    struct mirror *m = NEW_ROW(h, mirrors);
    *m               = (struct mirror){.emptied_at = NEVER};
    snprintf(m->topic, sizeof m->topic, "%.*s", STR_ARG(topic));
    return m;
}

void
history_add_switching(struct history *h, struct switching row)
{
    *NEW_ROW(h, switchings) = row;
}

void
history_add_sighting(struct history *h, struct sighting row)
{
    *NEW_ROW(h, sightings) = row;
}

void
history_add_login(struct history *h, struct login row)
{
    *NEW_ROW(h, logins) = row;
}

void
history_add_probe(struct history *h, const struct probe *row)
{
    *NEW_ROW(h, probes) = *row;
}

void
history_add_incident(struct history *h, const struct incident *row)
{
    *NEW_ROW(h, incidents) = *row;
}
