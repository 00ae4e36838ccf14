#include "server/sections/position.h"

#include "base/text.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/front.h"
#include "front/past.h"
#include "front/take.h"
#include "io/entropy.h"
#include "server/sections/sections.h"
#include "server/sections/start.h"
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
    INLINE_RULES  = 64, /* of each direction; older releases allow no more */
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
    else if (str_eq(name, STR("provisional")))
        p->is_provisional = true;
    else if (str_eq(name, STR("qos2")))
        p->has_used_qos2 = str_eq(value, STR("yes"));
    else if (str_eq(name, STR("resend")))
        p->is_resend_due = true;
    else if (str_eq(name, STR("out")))
        buf_sayf(&p->out, "%.*s\n", STR_ARG(value));
    else if (str_eq(name, STR("in")))
        buf_sayf(&p->in, "%.*s\n", STR_ARG(value));
    else if (str_eq(name, STR("inherited")))
        buf_sayf(&p->inherited, "%.*s\n", STR_ARG(value));
    else if (str_eq(name, STR("sessionless")))
        p->is_sessionless = true;
}

static void
read_lines(struct position *p, struct str body)
{
    for (struct str line; text_next_line(&body, &line);)
        read_line(p, line);
}

static void
read_record(struct position *p, struct str body)
{
    *p = (struct position){0};
    buf_init(&p->out, 0);
    buf_init(&p->in, 0);
    read_lines(p, body);
    if (body.n == 0 || str_holds(body, STR("\nqos2 ")))
        return;
    /* Release 0.2.0 wrote no such line, and had a session only for `in` rules. */
    p->has_used_qos2  = p->in.n > 0;
    p->is_sessionless = p->in.n == 0;
    CHECK(buf_add(&p->inherited, buf_str(&p->in)) == ERR_OK);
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

uint64_t
position_id(const char *kind, struct str name)
{
    uint8_t label[2 * SECTION_NAME_BYTES_MAX], *end = label;
    if (strcmp(kind, "bridge") == 0)
        return hash64(name);
    str_copy(&end, str_of(kind));
    str_copy(&end, STR(" "));
    str_copy(&end, str_cut(name, 0, SECTION_NAME_BYTES_MAX));
    return hash64((struct str){label, (size_t)(end - label)});
}

void
position_note_start(struct server *s, struct position_owner owner)
{
    struct position p;
    uint64_t        id = position_id(owner.section->kind, str_of(owner.section->name));
    read_record(&p, sections_get(s, SECTION_BRIDGE, id));
    if (owner.starts_at_latest)
        start_note_section(s, start_subject_of_bridge(id),
                           p.has_cursor || !list_is_empty(&s->sections->damaged));
    position_fini(&p);
}

/* Moves the cursor to the bridge's start, or gives it its first value. */
static void
apply_start(struct position *p, const struct server *s)
{
    struct start start;
    start_read(s, start_subject_of_bridge(p->id), !p->has_cursor, &start);
    (void)!vector_merge(&p->cursor, &start.cursor); /* a stream that does not fit is sent again */
    p->stamp      = start.stamp > p->stamp ? start.stamp : p->stamp;
    p->has_cursor = true;
    vector_fini(&start.cursor);
}

void
position_load(struct position *p, struct server *s, struct position_owner owner)
{
    const char *name = owner.section->name;
    uint64_t    id   = position_id(owner.section->kind, str_of(name)),
             subject = start_subject_of_bridge(id);
    read_record(p, sections_get(s, SECTION_BRIDGE, id));
    read_lines(p, sections_get(s, SECTION_RULES, id));
    p->id = id;
    if (p->client[0] == '\0' && salvage_record(p, s, name)) {
        bool starts_over = !p->has_cursor && owner.reads_log;
        tracef(TRACE_WARN, "%s \"%s\": its saved position is damaged, so it %s%s; check the disk",
               owner.section->kind, name,
               starts_over ? "sends all messages that the log still has" : "may repeat messages",
               p->client[0] == '\0' && owner.needs_client_id
                   ? ", and begins a new session at the remote broker"
                   : "");
        if (starts_over) {
            vector_reset(&p->cursor);
            p->stamp      = 0;
            p->has_cursor = true;
        }
    }
    if (p->client[0] == '\0') {
        snprintf(p->client, sizeof p->client, "hearsay-%s-%0*llx", name, CLIENT_DIGITS,
                 (unsigned long long)(entropy_u64() >> 16));
        p->is_provisional = true;
    }
    p->is_provisional &= server_past(s).is_behind;
    if (owner.starts_at_latest && (!p->has_cursor || start_is_open(s, subject)))
        apply_start(p, s);
    position_save(p, s, true);
    if (start_may_settle(s))
        start_close(s, subject);
}

void
position_fini(struct position *p)
{
    vector_fini(&p->cursor);
    vector_fini(&p->saved);
    buf_fini(&p->out);
    buf_fini(&p->in);
    buf_fini(&p->inherited);
}

/* `more` gets the lines beyond INLINE_RULES.  It may be NULL if there are none. */
static void
write_rules(struct buf *body, struct buf *more, const char *name, const struct buf *list)
{
    uint32_t count = 0;
    for (struct str rest = buf_str(list), line; text_next_line(&rest, &line);)
        buf_sayf(more && count++ >= INLINE_RULES ? more : body, "%s %.*s\n", name, STR_ARG(line));
}

static void
write_record(const struct position *p, struct buf *body, struct buf *more)
{
    buf_sayf(body, "client %s\n", p->client);
    if (p->has_cursor) {
        buf_sayf(body, "cursor ");
        CHECK(cursor_encode(body, CURSOR_TAG, p->stamp, &p->cursor) == ERR_OK);
        buf_sayf(body, "\n");
    }
    write_rules(body, more, "out", &p->out);
    write_rules(body, more, "in", &p->in);
    write_rules(body, NULL, "inherited", &p->inherited);
    buf_sayf(body, "qos2 %s\n%s", p->has_used_qos2 ? "yes" : "no",
             p->is_resend_due ? "resend\n" : "");
    if (p->is_sessionless)
        buf_sayf(body, "sessionless\n");
    if (p->is_provisional)
        buf_sayf(body, "provisional\n");
}

/* ---- merging ---- */

/* Merges the record `body` into *p, and returns true if *p has changed. */
static bool
merge_record(struct position *p, const struct server *s, struct str body)
{
    struct position other;
    read_record(&other, body);
    bool loses = p->is_provisional && !other.is_provisional && other.client[0] != '\0';
    if (loses && strcmp(p->client, other.client) != 0) {
        struct buf out = p->out, in = p->in;
        memcpy(p->client, other.client, sizeof p->client);
        p->out    = other.out;
        p->in     = other.in;
        other.out = out;
        other.in  = in;
        CHECK(buf_add(&p->inherited, buf_str(&other.inherited)) == ERR_OK);
    }
    p->is_provisional &= !loses;
    p->has_cursor |= loses && other.has_cursor;
    bool has_risen =
        p->has_cursor && other.has_cursor && start_raise_cursor(s, &p->cursor, &other.cursor);
    if (has_risen && other.stamp > p->stamp)
        p->stamp = other.stamp;
    p->is_resend_due |= has_risen;
    p->has_used_qos2 |= other.has_used_qos2;
    position_fini(&other);
    return loses || has_risen;
}

bool
position_merge_records(const struct server *s, struct str winner, struct str loser,
                       struct buf *merged)
{
    struct position p;
    read_record(&p, winner);
    bool has_changed = merge_record(&p, s, loser);
    if (has_changed)
        write_record(&p, merged, NULL);
    position_fini(&p);
    return has_changed;
}

bool
position_merge(struct position *p, const struct server *s)
{
    if (p->changes == s->sections->position_changes)
        return false;
    p->changes = s->sections->position_changes;
    return merge_record(p, s, sections_get(s, SECTION_BRIDGE, p->id));
}

/* ---- saving ---- */

void
position_save(struct position *p, struct server *s, bool is_urgent)
{
    struct buf body, merged, more;
    buf_init(&body, 0);
    buf_init(&merged, 0);
    buf_init(&more, 0);
    write_record(p, &body, &more);
    sections_put(s, SECTION_RULES, p->id, buf_str(&more), is_urgent);
    buf_fini(&more);
    /* A bridge that stops has not read the latest writes of others. */
    if (position_merge_records(s, buf_str(&body), sections_get(s, SECTION_BRIDGE, p->id),
                               &merged)) {
        buf_reset(&body);
        CHECK(buf_add(&body, buf_str(&merged)) == ERR_OK);
    }
    buf_fini(&merged);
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

bool
position_is_due(const struct position *p, const struct server *s)
{
    if (p->unsaved_count >= SAVE_MESSAGES)
        return true;
    return mono_reached(server_now(s), p->save_at) &&
           (p->unsaved_count > 0 || is_saved_cursor_stale(p, s) ||
            hash64(sections_get(s, SECTION_BRIDGE, p->id)) != p->saved_hash);
}

void
position_save_if_due(struct position *p, struct server *s)
{
    if (position_is_due(p, s))
        position_save(p, s, p->unsaved_count >= SAVE_MESSAGES);
    else if (mono_reached(server_now(s), p->save_at))
        p->save_at = mono_after(server_now(s), SAVE_MS);
}

bool
position_has_name(const struct buf *list, struct str name)
{
    for (struct str rest = buf_str(list), line; text_next_line(&rest, &line);)
        if (str_eq(line, name))
            return true;
    return false;
}

bool
position_replace_names(struct buf *list, struct buf *names)
{
    bool has_changed = !str_eq(buf_str(names), buf_str(list));
    buf_fini(list);
    *list = *names;
    return has_changed;
}
