#include "server/conn/programs.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/access.h"
#include "front/group_report.h"
#include "front/groups.h"
#include "front/inquiry.h"
#include "front/render.h"
#include "front/take.h"
#include "server/access/users.h"
#include "server/server_private.h"

#include <stdio.h>
#include <stdlib.h>

enum { SET_COUNT = 256, SET_ROWS = 16, ROW_COUNT = SET_COUNT * SET_ROWS, IDLE_MS = 300000 };

struct program_name {
    uint64_t        salt;    /* so that nobody can choose addresses that share a set */
    struct endpoint address; /* its port is 0 */
    char            user[USER_NAME_BYTES_MAX + 1];
};

struct program {
    uint64_t             key; /* the hash of `name`; 0 in a row that was never used */
    struct mono          active_at;
    struct publish_meter published, read;
    uint64_t             published_count, read_count, lag_ms;
    uint64_t             group; /* the id of the work group from which it has read last, or 0 */
    bool                 uses_http, uses_json;
    struct program_name  name;
};

/* ---- the table ---- */

static bool
is_listed(const struct program *p, struct mono now)
{
    return p->key != 0 && mono_since(now, p->active_at) < IDLE_MS;
}

/* Returns the row of the set with the fewest recent messages, and of those the longest idle. */
static struct program *
find_quietest(struct program *set, struct mono now)
{
    struct program *quietest = NULL;
    uint64_t        least    = 0;
    for (struct program *p = set; p < set + SET_ROWS; p++) {
        if (!is_listed(p, now))
            return p;
        uint64_t count =
            publish_meter_count(&p->published, now) + publish_meter_count(&p->read, now);
        if (!quietest || count < least ||
            (count == least && p->active_at.ms < quietest->active_at.ms)) {
            quietest = p;
            least    = count;
        }
    }
    return quietest;
}

static void
name_program(struct conn *c, struct program_name *name)
{
    struct endpoint from;
    struct str      user = conn_is_anonymous(c) ? STR("anonymous") : conn_user(c);
    sock_remote(c->sock, &from);
    if (from.family != 0) /* the system forgets the address after a reset */
        c->last_remote = from;
    memset(name, 0, sizeof *name); /* the padding is hashed, too */
    name->salt           = server_nonce(c->server);
    name->address.family = c->last_remote.family;
    memcpy(name->address.ip, c->last_remote.ip, sizeof from.ip);
    user = user.n > 0 ? str_cut(user, 0, USER_NAME_BYTES_MAX) : STR("local-admin");
    memcpy(name->user, user.p, user.n);
}

static void
link_program(struct conn *c, struct mono now)
{
    struct connections *all = &c->server->conns;
    struct program_name name;
    name_program(c, &name);
    if (!all->programs)
        all->programs = mem_new(ROW_COUNT * sizeof *all->programs);
    uint64_t        key = hash64((struct str){(const uint8_t *)&name, sizeof name}) | 1;
    struct program *set = &all->programs[(key >> 1) % SET_COUNT * SET_ROWS], *p = set;
    while (p < set + SET_ROWS && p->key != key)
        p++;
    bool is_new = p == set + SET_ROWS;
    if (is_new)
        p = find_quietest(set, now);
    if (is_new || !is_listed(p, now))
        *p = (struct program){.key = key, .published.began = now, .read.began = now, .name = name};
    p->uses_http |= c->front == &front_http;
    p->uses_json |= c->front == &front_json;
    c->program.row = p;
    c->program.key = key;
}

/* Returns the connection's row, and keeps it from expiring. */
static inline struct program *
touch_program(struct conn *c)
{
    struct mono now = loop_now(c->server->loop);
    if (!c->program.row || c->program.row->key != c->program.key)
        link_program(c, now);
    c->program.row->active_at = now;
    return c->program.row;
}

/* ---- counting ---- */

static uint64_t
age_ms(const struct server *s, struct wall time)
{
    return s->wall.ms > time.ms ? (uint64_t)(s->wall.ms - time.ms) : 0;
}

void
programs_count_publish(struct conn *c, size_t bytes)
{
    struct program *p = touch_program(c);
    publish_meter_add(&p->published, p->active_at, 1, bytes);
    p->published_count++;
}

void
programs_count_read(struct conn *c, uint32_t messages, struct wall published)
{
    struct program *p = touch_program(c);
    publish_meter_add(&p->read, p->active_at, messages, 0);
    p->read_count += messages;
    p->lag_ms           = age_ms(c->server, published);
    p->group            = 0;
    c->program.position = published;
}

void
programs_count_job(struct conn *c, uint64_t group, struct wall published)
{
    programs_count_read(c, 1, published);
    c->program.row->group = group;
}

void
programs_note_waiting(struct conn *c)
{
    touch_program(c)->lag_ms = 0;
    c->program.position      = (struct wall){0};
}

/* ---- listing ---- */

struct listed_program {
    const struct program *row;
    uint64_t              key; /* of the program to which the next two members belong */
    uint64_t              connections, lag_ms, order;
};

/* A reader may wait for hours, or stop reading, without an event that would update its row. */
static void
survey_connections(struct server *s, struct listed_program *list)
{
    uint32_t at = 0;
    for (struct conn *c; (c = pool_next(&s->conns.pool, &at));) {
        if (!c->program.is_counted || conn_is_closing(c))
            continue;
        bool is_reader = c->sub_count > 0 || c->shift;
        if (is_reader)
            touch_program(c);
        if (!c->program.row || c->program.row->key != c->program.key)
            continue;
        struct listed_program *item = &list[c->program.row - s->conns.programs];
        if (item->key != c->program.key)
            *item = (struct listed_program){.key = c->program.key};
        item->connections++;
        bool is_stalled = !list_is_empty(&c->stalled) && c->program.position.ms != 0;
        if (is_stalled && age_ms(s, c->program.position) > item->lag_ms)
            item->lag_ms = age_ms(s, c->program.position);
    }
}

/* A worker's broker learns only from the group's next figures that a job was the last one. */
static uint64_t
find_lag_ms(const struct server *s, const struct program *p)
{
    if (p->group == 0)
        return p->lag_ms;
    const struct group *g = groups_find_by_id(server_groups(s), p->group);
    return g && group_waiting_count(g) > 0 ? p->lag_ms : 0;
}

static void
write_address(const struct program *p, char text[ENDPOINT_TEXT_BYTES])
{
    char with_port[ENDPOINT_TEXT_BYTES];
    endpoint_text(&p->name.address, with_port);
    const char *ip = with_port + (with_port[0] == '[');
    if (p->name.address.family == 0)
        snprintf(text, ENDPOINT_TEXT_BYTES, "unknown");
    else
        snprintf(text, ENDPOINT_TEXT_BYTES, "%.*s", (int)strcspn(ip, ip > with_port ? "]" : ":"),
                 ip);
}

static const char *
name_protocol(const struct program *p)
{
    return !p->uses_json ? "http" : p->uses_http ? "http+json" : "json";
}

static bool
matches_search(const struct program *p, const struct inquiry *q)
{
    char address[ENDPOINT_TEXT_BYTES];
    write_address(p, address);
    return inquiry_matches(q, str_of(p->name.user)) || inquiry_matches(q, str_of(address)) ||
           inquiry_matches(q, str_of(name_protocol(p)));
}

static uint64_t
rank_program(const struct listed_program *item, uint64_t order, struct mono now)
{
    if (order == PROGRAMS_BY_LAG)
        return item->lag_ms;
    struct publish_rate rate = publish_meter_rate(
        order == PROGRAMS_BY_READS ? &item->row->read : &item->row->published, now);
    return (uint64_t)(1000 * (order == PROGRAMS_BY_BYTES ? rate.bytes : rate.messages));
}

static int
compare_programs(const void *first, const void *second)
{
    const struct listed_program *a = first, *b = second;
    if (a->order != b->order)
        return a->order > b->order ? -1 : 1;
    int order = strcmp(a->row->name.user, b->row->name.user);
    return order != 0
               ? order
               : memcmp(a->row->name.address.ip, b->row->name.address.ip, sizeof(uint8_t[16]));
}

static void
render_program(struct buf *out, const struct listed_program *item, struct mono now)
{
    const struct program *p         = item->row;
    struct publish_rate   published = publish_meter_rate(&p->published, now);
    char                  address[ENDPOINT_TEXT_BYTES];
    write_address(p, address);
    render(out, STR("{\"user\":"));
    render_text(out, str_of(p->name.user));
    render_string(out, "address", str_of(address));
    render_string(out, "protocol", str_of(name_protocol(p)));
    render_count(out, "connections", item->connections);
    buf_sayf(out, ",\"messages_per_second\":%.1f,\"bytes_per_second\":%.0f", published.messages,
             published.bytes);
    buf_sayf(out, ",\"reads_per_second\":%.1f", publish_meter_rate(&p->read, now).messages);
    render_count(out, "published", p->published_count);
    render_count(out, "read", p->read_count);
    render_count(out, "lag_ms", item->lag_ms);
    render_count(out, "idle_ms", mono_since(now, p->active_at));
    render(out, STR("}"));
}

void
programs_answer(struct server *s, const struct inquiry *q, struct inquiry_answer *a)
{
    struct listed_program *list   = mem_new(ROW_COUNT * sizeof *list);
    struct mono            now    = server_now(s);
    struct buf             object = {0};
    size_t                 count  = 0;
    survey_connections(s, list);
    for (size_t i = 0; s->conns.programs && i < ROW_COUNT; i++) {
        const struct program *p = &s->conns.programs[i];
        if (!is_listed(p, now) || !matches_search(p, q))
            continue;
        struct listed_program item = list[i].key == p->key ? list[i] : (struct listed_program){0};
        item.row                   = p;
        uint64_t lag_ms            = find_lag_ms(s, p);
        item.lag_ms                = item.lag_ms > lag_ms ? item.lag_ms : lag_ms;
        item.order                 = rank_program(&item, q->from, now);
        list[count++]              = item;
    }
    qsort(list, count, sizeof *list, compare_programs);
    a->result = count;
    for (size_t i = 0; i < count && i < q->limit; i++) {
        buf_reset(&object);
        render_program(&object, &list[i], now);
        const struct inquiry_row row = {list[i].order, buf_str(&object), STR("")};
        if (!inquiry_put_row(&a->rows, &row, INQUIRY_BYTES_MAX))
            break;
    }
    buf_fini(&object);
    mem_free(list);
}
