#include "server/sections/announcements.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/utf8.h"
#include "codec/json.h"
#include "front/connectors.h"
#include "front/render.h"
#include "front/take.h"
#include "server/config/config_list.h"
#include "server/sections/older.h"
#include "server/sections/reconciler.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

enum {
    TICK_MS   = 1000,
    REPEAT_MS = 10000,
    /* The counters of busy sections change all the time, so long announcements are sent less often.
     */
    SENT_BYTES_PER_MS = 50,
    /* Further reports would not fit into a frame.  Those of failing sections come first. */
    ANNOUNCED_BYTES_MAX = 480 << 10,
    LABEL_BYTES         = 128,
};

struct announcement {
    struct list link;
    uint64_t    nonce;
    char        broker[HOST_BYTES_MAX + sizeof ":65535"];
    struct buf  lines;
    struct map  by_label; /* points to the beginnings of the values in `lines` */
};

struct announcements {
    struct server      *server;
    struct announcement own; /* without reports */
    struct list         others;
    struct loop_timer   timer;
    uint64_t            sent_hash; /* of the last frame and its receivers */
    struct mono         repeat_at;
};

#define ANNOUNCEMENT_OF(node) LIST_OF(node, struct announcement, link)

/* ---- lines ---- */

static bool
next_line(struct str *rest, struct str *label, struct str *value)
{
    struct str line;
    if (!text_next_line(rest, &line))
        return false;
    *label = str_cut(line, 0, str_index(line, '\t'));
    *value = str_cut(line, label->n + 1, line.n);
    return true;
}

static bool
is_report(struct str label)
{
    return str_starts(label, STR(">"));
}

static bool
are_lines_valid(struct str lines)
{
    struct json_members members;
    const char         *why;
    for (struct str label, value; next_line(&lines, &label, &value);) {
        bool is_valid = label.n < LABEL_BYTES && value.n > 0;
        for (size_t i = 0; i < label.n; i++)
            is_valid &= label.p[i] >= ' ' && label.p[i] <= '~';
        if (!is_valid || (is_report(label) && (value.p[0] != '{' || !utf8_is_valid(value) ||
                                               json_parse(value, &members, &why) != ERR_OK)))
            return false;
    }
    return true;
}

static void
index_lines(struct announcement *a)
{
    map_fini(&a->by_label);
    map_init(&a->by_label);
    for (struct str rest = buf_str(&a->lines), label, value; next_line(&rest, &label, &value);)
        if (!map_get(&a->by_label, hash64(label)))
            map_add(&a->by_label, hash64(label), a->lines.p + (value.p - a->lines.p));
}

static struct str
find_value(const struct announcement *a, struct str label)
{
    const uint8_t *found = map_get(&a->by_label, hash64(label));
    struct str     rest  = buf_str(&a->lines), value;
    if (!found)
        return STR("");
    rest = str_cut(rest, (size_t)(found - rest.p), rest.n);
    return text_next_line(&rest, &value) ? value : STR("");
}

/* ---- receiving ---- */

static void
free_announcement(struct announcement *a)
{
    list_remove(&a->link);
    buf_fini(&a->lines);
    map_fini(&a->by_label);
    mem_free(a);
}

static struct announcement *
find_or_add_announcement(struct announcements *all, const struct cluster_member *m)
{
    LIST_EACH(node, &all->others)
    {
        if (ANNOUNCEMENT_OF(node)->nonce == m->nonce)
            return ANNOUNCEMENT_OF(node);
    }
    struct announcement *a = mem_new(sizeof *a);
    a->nonce               = m->nonce;
    snprintf(a->broker, sizeof a->broker, "%.*s:%u", STR_ARG(m->host), m->addr.port);
    list_push_back(&all->others, &a->link);
    all->repeat_at = server_now(all->server); /* that process may not have known this one before */
    return a;
}

void
announcements_on_frame(struct server *s, struct str text)
{
    struct cluster_view   view;
    struct cluster_member m;
    uint64_t              nonce;
    text             = str_cut(text, STR(ANNOUNCEMENT_FRAME).n, text.n);
    struct str lines = str_cut(text, DIGITS_HEX64 + 1, text.n);
    if (!s->sections || lines.n == 0 || !digits_read_hex64(text.p, &nonce) ||
        !are_lines_valid(lines))
        return;
    server_cluster(s, &view);
    if (!server_services(s)->find_process(s, &view, nonce, &m) || m.self)
        return;
    struct announcement *a = find_or_add_announcement(s->sections->announcements, &m);
    buf_reset(&a->lines);
    render(&a->lines, lines);
    index_lines(a);
}

static void
forget_lost_brokers(struct announcements *all)
{
    struct cluster_view   view;
    struct cluster_member m;
    server_cluster(all->server, &view);
    LIST_EACH(node, &all->others)
    {
        struct announcement *a = ANNOUNCEMENT_OF(node);
        if (!server_services(all->server)->find_process(all->server, &view, a->nonce, &m))
            free_announcement(a);
    }
}

bool
announcements_have_section(const struct server *s, uint64_t nonce, struct str label)
{
    LIST_EACH(node, &s->sections->announcements->others)
    {
        if (ANNOUNCEMENT_OF(node)->nonce == nonce)
            return find_value(ANNOUNCEMENT_OF(node), label).n > 0;
    }
    return false;
}

/* ---- sending ---- */

static void
write_option_digests(const struct config *config, struct buf *out)
{
    struct config_list list;
    struct buf         rules = {0};
    config_list_init(&list, config);
    for (const struct config_entry *e = list.at; e < list.at + list.count; e++) {
        if (str_starts(e->section, STR("[topic ")))
            buf_sayf(&rules, "%.*s %.*s=%.*s\n", STR_ARG(e->section), STR_ARG(e->name),
                     STR_ARG(e->value));
        else if (e->section.n == 0 &&
                 (str_starts(e->name, STR("statistics")) || str_eq(e->name, STR("readings"))))
            buf_sayf(out, "option %.*s\t%llx\n", STR_ARG(e->name),
                     (unsigned long long)hash64(e->value));
    }
    buf_sayf(out, "topic rules\t%llx\n",
             (unsigned long long)(rules.n > 0 ? hash64(buf_str(&rules)) : 0));
    buf_fini(&rules);
    config_list_fini(&list);
}

void
announcements_refresh(struct server *s)
{
    struct announcements         *all      = s->sections->announcements;
    const struct config_sections *sections = server_sections(s);
    buf_reset(&all->own.lines);
    for (uint32_t i = 0; i < sections->count; i++)
        buf_sayf(&all->own.lines, "%s %s\t%llx\n", sections->at[i]->kind, sections->at[i]->name,
                 (unsigned long long)config_section_digest(sections->at[i]));
    write_option_digests(s->config, &all->own.lines);
    index_lines(&all->own);
    server_timer(s, &all->timer, server_now(s));
}

static void
write_reports(const struct server *s, bool wants_failing, struct buf *frame)
{
    struct connector_report r;
    for (const struct connector *at = NULL;
         frame->n < ANNOUNCED_BYTES_MAX && server_next_connector(s, &at, &r);) {
        bool is_failing = r.state == CONNECTOR_DOWN || r.state == CONNECTOR_PAUSED;
        if (r.state == CONNECTOR_STANDBY || is_failing != wants_failing)
            continue;
        r.broker = server_origin(s);
        buf_sayf(frame, ">%s %s\t", r.kind, r.name);
        connector_render(frame, &r, STR(""));
        render(frame, STR("\n"));
    }
}

static bool
is_receiver(const struct cluster_member *m)
{
    return !m->self && !m->away && (m->reachable || m->linked);
}

/* Returns the number of bytes that it has sent. */
static size_t
announce_if_due(struct announcements *all, const struct cluster_member *member, uint32_t count)
{
    struct server *s          = all->server;
    struct buf     frame      = {0};
    size_t         sent_bytes = 0;
    buf_sayf(&frame, ANNOUNCEMENT_FRAME "%016llx\n", (unsigned long long)server_nonce(s));
    render(&frame, buf_str(&all->own.lines));
    write_reports(s, true, &frame);
    write_reports(s, false, &frame);
    uint64_t hash = hash64(buf_str(&frame)) + server_link_ups(s);
    for (uint32_t i = 0; i < count; i++)
        hash += is_receiver(&member[i]) ? member[i].nonce : 0;
    if (hash != all->sent_hash || mono_reached(server_now(s), all->repeat_at)) {
        all->sent_hash = hash;
        all->repeat_at = mono_after(server_now(s), REPEAT_MS);
        for (uint32_t i = 0; i < count; i++) {
            const struct addr to = server_services(s)->frame_address(&member[i]);
            if (is_receiver(&member[i]) && server_services(s)->send_frame(s, &to, buf_str(&frame)))
                sent_bytes += frame.n;
        }
    }
    buf_fini(&frame);
    return sent_bytes;
}

static void
on_tick(void *ctx)
{
    struct announcements *all = ctx;
    struct server        *s   = all->server;
    uint32_t              count;
    if (server_stop_phase(s) != STOP_NONE)
        return;
    forget_lost_brokers(all);
    older_note_members(s);
    struct cluster_member *member = server_services(s)->list_brokers(s, &count);
    size_t pause_ms = count > 1 ? announce_if_due(all, member, count) / SENT_BYTES_PER_MS : 0;
    mem_free(member);
    server_timer(s, &all->timer,
                 mono_after(server_now(s), pause_ms > TICK_MS ? pause_ms : TICK_MS));
}

/* ---- differences ---- */

enum how { HOW_DIFFERS, HOW_ONLY_HERE, HOW_ONLY_THERE };

struct difference {
    struct str  kind, name;
    const char *broker;
    enum how    how;
    char        text[2 * LABEL_BYTES + HOST_BYTES_MAX];
};

typedef void difference_found(void *ctx, const struct difference *d);

static struct difference
describe_difference(struct str label, const char *broker, enum how how)
{
    static const char *const verb[] = {"differs at", "is missing at",
                                       "is missing here, but exists at"};
    size_t                   blank  = str_index(label, ' ');
    struct difference d = {str_cut(label, 0, blank), str_cut(label, blank + 1, label.n), broker,
                           how, ""};
    if (str_eq(d.kind, STR("topic")))
        snprintf(d.text, sizeof d.text, "the rules for topics differ at the broker %s", broker);
    else
        snprintf(d.text, sizeof d.text, "the %.*s \"%.*s\" %s the broker %s", STR_ARG(d.kind),
                 STR_ARG(d.name), verb[how], broker);
    return d;
}

static void
find_differences(const struct announcements *all, difference_found *found, void *ctx)
{
    LIST_EACH(node, &all->others)
    {
        const struct announcement *other = ANNOUNCEMENT_OF(node);
        struct difference          d;
        struct str                 label, value;
        for (struct str rest = buf_str(&all->own.lines); next_line(&rest, &label, &value);) {
            struct str theirs = find_value(other, label);
            if (str_eq(theirs, value))
                continue;
            d = describe_difference(label, other->broker,
                                    theirs.n > 0 ? HOW_DIFFERS : HOW_ONLY_HERE);
            found(ctx, &d);
        }
        for (struct str rest = buf_str(&other->lines); next_line(&rest, &label, &value);) {
            if (is_report(label) || find_value(&all->own, label).n > 0)
                continue;
            d = describe_difference(label, other->broker, HOW_ONLY_THERE);
            found(ctx, &d);
        }
    }
}

/* A section may belong to only some brokers on purpose, so a missing one is no warning. */
static void
log_difference(void *ctx, const struct difference *d)
{
    (void)ctx;
    if (d->how == HOW_DIFFERS)
        tracef(TRACE_WARN,
               "%s, which goes on with its own version: compare the two with 'hearsay config', and "
               "make them equal",
               d->text);
    else
        tracef(TRACE_INFO, "%s", d->text);
}

void
announcements_log_differences(const struct server *s)
{
    find_differences(s->sections->announcements, log_difference, NULL);
}

/* ---- GET /cluster ---- */

struct str
announcements_find_runner(const struct server *s, const struct connector_report *here)
{
    char label[LABEL_BYTES];
    if (here->state != CONNECTOR_STANDBY)
        return STR("");
    snprintf(label, sizeof label, ">%s %s", here->kind, here->name);
    LIST_EACH(node, &s->sections->announcements->others)
    {
        struct str report = find_value(ANNOUNCEMENT_OF(node), str_of(label));
        if (report.n > 0 && str_eq(here->broker, str_of(ANNOUNCEMENT_OF(node)->broker)))
            return report;
    }
    return STR("");
}

static void
render_difference(void *items, const struct difference *d)
{
    static const char *const how_name[] = {"differs", "only_here", "only_there"};
    render(items, STR(",{\"kind\":"));
    render_text(items, d->kind);
    render_string(items, "name", d->name);
    render_string(items, "broker", str_of(d->broker));
    buf_sayf(items, ",\"how\":\"%s\",\"text\":", how_name[d->how]);
    render_text(items, str_of(d->text));
    render(items, STR("}"));
}

/* Each of the items has a comma in front of it.  They are consumed. */
static void
render_list(struct buf *out, const char *key, struct buf *items)
{
    if (items->n > 0)
        buf_sayf(out, ",\"%s\":[%.*s]", key, STR_ARG(str_cut(buf_str(items), 1, items->n)));
    buf_reset(items);
}

void
announcements_render(const struct server *s, struct buf *out)
{
    const struct announcements *all   = s->sections->announcements;
    struct buf                  items = {0};
    LIST_EACH(node, &all->others)
    {
        struct str rest = buf_str(&ANNOUNCEMENT_OF(node)->lines), label, value;
        while (next_line(&rest, &label, &value))
            if (is_report(label) && find_value(&all->own, str_cut(label, 1, label.n)).n == 0)
                buf_sayf(&items, ",%.*s", STR_ARG(value));
    }
    render_list(out, "remote_connectors", &items);
    find_differences(all, render_difference, &items);
    render_list(out, "differences", &items);
    buf_fini(&items);
}

/* ---- beginning and end ---- */

struct announcements *
announcements_new(struct server *s)
{
    struct announcements *all = mem_new(sizeof *all);
    all->server               = s;
    all->timer                = (struct loop_timer){.fire = on_tick, .ctx = all};
    list_init(&all->others);
    return all;
}

void
announcements_free(struct announcements *all)
{
    LIST_EACH(node, &all->others)
    {
        free_announcement(ANNOUNCEMENT_OF(node));
    }
    buf_fini(&all->own.lines);
    map_fini(&all->own.by_label);
    mem_free(all);
}
