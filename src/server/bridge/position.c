#include "server/bridge/position.h"

#include "base/text.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/front.h"
#include "front/take.h"
#include "io/entropy.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

#include <ctype.h>
#include <stdio.h>

enum {
    SAVE_MS = 10000,
    /* After so many messages, the record does not wait.  The repeats after a crash then stay far
     * below the number of keys that a Hearsay hub remembers. */
    SAVE_MESSAGES = 10000,
    CURSOR_TAG    = 0, /* the cursor never leaves its cluster */
    CLIENT_DIGITS = 12,
};

static void
read_line(struct position *p, struct str line)
{
    struct str name  = str_cut(line, 0, str_index(line, ' ')),
               value = str_cut(line, name.n + 1, line.n);
    const char *problem;
    if (str_eq(name, STR("client")))
        snprintf(p->client, sizeof p->client, "%.*s", STR_ARG(value));
    else if (str_eq(name, STR("cursor")))
        p->has_cursor = cursor_decode(value, CURSOR_TAG, &p->cursor, &p->stamp, &problem) == ERR_OK;
    else if (str_eq(name, STR("out")))
        buf_sayf(&p->out, "%.*s\n", STR_ARG(value));
    else if (str_eq(name, STR("in")))
        buf_sayf(&p->in, "%.*s\n", STR_ARG(value));
}

/* Returns true if `line` has a well-formed client id of the bridge `name`. */
static bool
is_client_line(struct str line, const char *name)
{
    char start[SECTION_NAME_BYTES_MAX + sizeof "client hearsay--"];
    snprintf(start, sizeof start, "client hearsay-%s-", name);
    for (size_t i = strlen(start); i < line.n; i++)
        if (!isxdigit(line.p[i]))
            return false;
    return str_starts(line, str_of(start)) && line.n == strlen(start) + CLIENT_DIGITS;
}

/* Takes the client id and the cursor, which has a checksum of its own, from a damaged record of
 * this bridge.  Returns true if there is such a record, or one whose bridge is unknown. */
static bool
salvage_record(struct position *p, const struct server *s, const char *name)
{
    bool is_damaged = false;
    LIST_EACH(node, &s->sections->damaged)
    {
        const struct section_record *r    = LIST_OF(node, struct section_record, link);
        struct str                   rest = r->body.n > 0 ? buf_str(&r->body) : STR(""), line;
        bool                         is_own =
            r->id == p->id || is_client_line(str_cut(rest, 0, str_index(rest, '\n')), name);
        is_damaged |= is_own || (r->id == 0 && !str_starts(rest, STR("client ")));
        while (is_own && text_next_line(&rest, &line))
            if (is_client_line(line, name) || str_starts(line, STR("cursor ")))
                read_line(p, line);
    }
    return is_damaged;
}

void
position_load(struct position *p, struct server *s, const struct bridge_settings *settings)
{
    const char *name = settings->section->name;
    *p               = (struct position){.id = hash64(str_of(name))};
    buf_init(&p->out, 0);
    buf_init(&p->in, 0);
    for (struct str rest = sections_get(s, SECTION_BRIDGE, p->id), line;
         text_next_line(&rest, &line);)
        read_line(p, line);
    if (p->client[0] == '\0' && salvage_record(p, s, name)) {
        bool starts_over = !p->has_cursor && settings->out.count > 0;
        tracef(TRACE_WARN,
               "bridge \"%s\": its saved position is damaged, so it %s%s; check the disk", name,
               starts_over ? "sends all messages that the log still has" : "may repeat messages",
               p->client[0] == '\0' && *settings->client_id == '\0'
                   ? ", and begins a new session at the far side"
                   : "");
        if (starts_over) {
            vector_reset(&p->cursor);
            p->stamp      = 0;
            p->has_cursor = true;
        }
    }
    if (p->client[0] == '\0')
        snprintf(p->client, sizeof p->client, "hearsay-%s-%0*llx", name, CLIENT_DIGITS,
                 (unsigned long long)(entropy_u64() >> 16));
    if (!p->has_cursor && settings->out.count > 0 && strcmp(settings->start, "latest") == 0) {
        CHECK(vector_copy(&p->cursor, server_visible_vector(s)) == ERR_OK);
        p->stamp      = server_visible_stamp(s);
        p->has_cursor = true;
    }
    position_save(p, s, true);
}

void
position_fini(struct position *p)
{
    vector_fini(&p->cursor);
    vector_fini(&p->saved);
    buf_fini(&p->out);
    buf_fini(&p->in);
}

static void
write_rules(struct buf *body, const char *name, const struct buf *list)
{
    for (struct str rest = buf_str(list), line; text_next_line(&rest, &line);)
        buf_sayf(body, "%s %.*s\n", name, STR_ARG(line));
}

void
position_save(struct position *p, struct server *s, bool is_urgent)
{
    struct buf body;
    buf_init(&body, 0);
    buf_sayf(&body, "client %s\n", p->client);
    if (p->has_cursor) {
        buf_sayf(&body, "cursor ");
        CHECK(cursor_encode(&body, CURSOR_TAG, p->stamp, &p->cursor) == ERR_OK);
        buf_sayf(&body, "\n");
    }
    write_rules(&body, "out", &p->out);
    write_rules(&body, "in", &p->in);
    sections_put(s, SECTION_BRIDGE, p->id, buf_str(&body), is_urgent);
    CHECK(vector_copy(&p->saved, &p->cursor) == ERR_OK);
    p->saved_hash    = hash64(buf_str(&body));
    p->unsaved_count = 0;
    p->save_at       = mono_after(server_now(s), SAVE_MS);
    buf_fini(&body);
}

/* The cursor also passes messages of other topics, and the record itself.  Saving each such step
 * would keep an idle broker writing.  But a restart should neither scan much of the log again, nor
 * report messages as missed that the bridge had passed before retention removed them. */
static bool
is_saved_cursor_stale(const struct position *p, const struct server *s)
{
    for (uint32_t i = 0; i < p->cursor.count; i++) {
        struct mark now  = p->cursor.at[i],
                    next = {now.stream, vector_seq(&p->saved, now.stream) + 1};
        if (now.seq >= next.seq &&
            (now.seq - next.seq >= SAVE_MESSAGES || server_has_removed(s, next)))
            return true;
    }
    return false;
}

void
position_save_if_due(struct position *p, struct server *s)
{
    if (p->unsaved_count >= SAVE_MESSAGES)
        position_save(p, s, true);
    if (!mono_reached(server_now(s), p->save_at))
        return;
    p->save_at          = mono_after(server_now(s), SAVE_MS);
    bool is_overwritten = hash64(sections_get(s, SECTION_BRIDGE, p->id)) != p->saved_hash;
    if (p->unsaved_count > 0 || is_overwritten || is_saved_cursor_stale(p, s))
        position_save(p, s, false);
}

bool
position_has_rule(const struct buf *list, struct str name)
{
    for (struct str rest = buf_str(list), line; text_next_line(&rest, &line);)
        if (str_eq(line, name))
            return true;
    return false;
}

bool
position_set_rules(struct buf *list, const struct bridge_rules *rules, uint64_t except_bits)
{
    struct buf before = *list;
    buf_init(list, 0);
    for (uint32_t i = 0; i < rules->count; i++)
        if (!(except_bits >> i & 1))
            buf_sayf(list, "%.*s\n", STR_ARG(rules->at[i].name));
    bool has_changed = !str_eq(buf_str(&before), buf_str(list));
    buf_fini(&before);
    return has_changed;
}
