#include "server/sections/start.h"

#include "base/digits.h"
#include "codec/cursor.h"
#include "core/log/journal.h"
#include "core/types/vector.h"
#include "front/past.h"
#include "front/take.h"
#include "server/core_access.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

enum { CURSOR_TAG = 0 }; /* the cursor never leaves its cluster */

/* The words of a record, which borrow from its body. */
struct fields {
    uint64_t   subject, skipped_stream;
    bool       has_rival;
    struct str origin, cursor;
};

static bool
take_hex(struct str *text, uint64_t *number)
{
    struct str word = str_take_until(text, ' ');
    return word.n == DIGITS_HEX64 && digits_read_hex64(word.p, number);
}

static bool
read_fields(struct str body, struct fields *f)
{
    if (body.n == 0 || !take_hex(&body, &f->subject) || !take_hex(&body, &f->skipped_stream))
        return false;
    f->has_rival = str_eq(str_take_until(&body, ' '), STR("1"));
    f->origin    = str_take_until(&body, ' ');
    f->cursor    = body;
    return true;
}

static uint64_t
record_id(uint64_t subject, struct str origin)
{
    return subject ^ hash64(origin);
}

static bool
find_fields(const struct server *s, uint64_t subject, struct str origin, struct fields *f)
{
    return s->sections && !list_is_empty(&s->sections->records[SECTION_START]) &&
           read_fields(sections_get(s, SECTION_START, record_id(subject, origin)), f);
}

static void
note_origin(struct server *s, struct str origin)
{
    struct buf    *all  = &s->sections->start_origins;
    const uint64_t hash = hash64(origin);
    for (size_t at = 0; at < all->n; at += sizeof hash)
        if (memcmp(all->p + at, &hash, sizeof hash) == 0)
            return;
    CHECK(buf_add(all, (struct str){(const uint8_t *)&hash, sizeof hash}) == ERR_OK);
}

static void
write_fields(struct server *s, const struct fields *f)
{
    struct buf body;
    buf_init(&body, 0);
    buf_sayf(&body, "%016llx %016llx %d %.*s %.*s", (unsigned long long)f->subject,
             (unsigned long long)f->skipped_stream, f->has_rival, STR_ARG(f->origin),
             STR_ARG(f->cursor));
    note_origin(s, f->origin);
    sections_put(s, SECTION_START, record_id(f->subject, f->origin), buf_str(&body), true);
    buf_fini(&body);
}

/* Reads the next broker's record for the subject.  Begin with *at = 0. */
static bool
next_fields(const struct server *s, uint64_t subject, size_t *at, struct fields *f)
{
    for (uint64_t hash; *at < s->sections->start_origins.n;) {
        memcpy(&hash, s->sections->start_origins.p + *at, sizeof hash);
        *at += sizeof hash;
        if (read_fields(sections_get(s, SECTION_START, subject ^ hash), f))
            return true;
    }
    return false;
}

static bool
has_other_record(const struct server *s, uint64_t subject, struct str origin)
{
    struct fields f;
    return !str_eq(origin, server_origin(s)) && find_fields(s, subject, origin, &f);
}

/* Raises *to to `heads`, except in the streams of other brokers that have had the section since an
 * unknown point. */
static void
raise_unclaimed(const struct server *s, uint64_t subject, struct vector *to,
                const struct vector *heads)
{
    for (uint32_t i = 0; i < heads->count; i++) {
        const struct stream *stream =
            journal_find(broker_journal(server_broker(s)), heads->at[i].stream);
        if (stream && stream->visible > 0 && !has_other_record(s, subject, stream->origin))
            (void)!vector_raise(to, heads->at[i]); /* a stream that does not fit is sent */
    }
}

/* ---- writing ---- */

static void
write_record(struct server *s, uint64_t subject, uint64_t skipped_stream)
{
    struct vector end = {0};
    struct buf    cursor;
    buf_init(&cursor, 0);
    raise_unclaimed(s, subject, &end, server_visible_vector(s));
    CHECK(cursor_encode(&cursor, CURSOR_TAG, server_visible_stamp(s), &end) == ERR_OK);
    write_fields(
        s, &(struct fields){subject, skipped_stream, false, server_origin(s), buf_str(&cursor)});
    buf_fini(&cursor);
    vector_fini(&end);
}

void
start_note_section(struct server *s, uint64_t subject, bool has_position)
{
    struct fields f;
    bool          is_needed = server_past(s).is_behind || next_fields(s, subject, &(size_t){0}, &f);
    if (is_needed && !has_position && server_broker(s) && !start_is_open(s, subject)) {
        write_record(s, subject, 0);
        sections_flush_portion(s);
    }
}

/* Returns the stream in which this process has stored messages of clients, or 0. */
static uint64_t
find_accepting_stream(const struct server *s)
{
    const struct journal *j = broker_journal(server_broker(s));
    for (uint32_t i = 0; s->counters.publishes > s->own.taken && i < j->visible.count; i++)
        if (journal_find(j, j->visible.at[i].stream)->live)
            return j->visible.at[i].stream;
    return 0;
}

/* A broker that fetches has compared its records, so it knows that the group is new. */
bool
start_is_provisional(const struct server *s)
{
    struct past_view past = server_past(s);
    return past.is_behind && past.phase != PAST_FETCHING && server_has_others(s);
}

const struct vector *
start_note_group(struct server *s, uint64_t subject)
{
    if (!start_is_provisional(s))
        return server_latest_vector(s);
    write_record(s, subject, find_accepting_stream(s));
    sections_flush(s);
    return server_visible_vector(s);
}

void
start_close(struct server *s, uint64_t subject)
{
    sections_put(s, SECTION_START, record_id(subject, server_origin(s)), STR(""), true);
}

/* ---- reading ---- */

bool
start_is_open(const struct server *s, uint64_t subject)
{
    struct fields f;
    return find_fields(s, subject, server_origin(s), &f);
}

bool
start_next_open(const struct server *s, struct list **node, uint64_t *subject)
{
    struct list  *all = &s->sections->records[SECTION_START];
    struct fields f;
    for (*node = *node ? (*node)->next : all->next; *node != all; *node = (*node)->next) {
        if (!read_fields(buf_str(&LIST_OF(*node, struct section_record, link)->body), &f))
            continue;
        *subject = f.subject;
        if (str_eq(f.origin, server_origin(s)))
            return true;
    }
    return false;
}

bool
start_may_settle(const struct server *s)
{
    struct past_view past = server_past(s);
    return !past.is_behind && past.phase == PAST_NONE && sections_are_loaded(s);
}

/* A section that no other broker has run need not wait, which may take hours on a slow link. */
bool
start_must_wait(const struct server *s, uint64_t subject)
{
    struct past_view past = server_past(s);
    switch (past.phase) {
    case PAST_NONE:
        return !past.is_behind && start_is_open(s, subject);
    case PAST_COMPARING:
        return true;
    case PAST_FETCHING:
        break;
    }
    return s->sections->has_past_positions || start_is_open(s, subject);
}

void
start_read(const struct server *s, uint64_t subject, bool is_new, struct start *start)
{
    struct fields own, f;
    *start = (struct start){0};
    if (!find_fields(s, subject, server_origin(s), &own)) {
        CHECK(vector_copy(&start->cursor, server_latest_vector(s)) == ERR_OK);
        start->stamp = server_visible_stamp(s);
        return;
    }
    start->has_rival      = own.has_rival && !is_new;
    start->skipped_stream = own.skipped_stream;
    for (size_t at = 0; next_fields(s, subject, &at, &f);) {
        struct vector end = {0};
        uint64_t      stamp;
        const char   *problem;
        if (cursor_decode(f.cursor, CURSOR_TAG, &end, &stamp, &problem) == ERR_OK) {
            (void)!vector_merge(&start->cursor, &end);
            start->stamp = stamp > start->stamp ? stamp : start->stamp;
        }
        vector_fini(&end);
    }
    if (!start->has_rival && start_may_settle(s)) {
        raise_unclaimed(s, subject, &start->cursor, server_past(s).first_heads);
        start->stamp = server_visible_stamp(s);
    }
}

/* A stream that has retired here, or at a peer, would never leave the cursors again.  A mark beyond
 * the retirement shows that the stream has gone on. */
static bool
is_worth_keeping(const struct journal *j, struct mark m)
{
    const struct stream  *stream  = journal_find(j, m.stream);
    const struct retired *retired = journal_retired(j, m.stream);
    return stream ? !stream->frozen && m.seq > stream->over_at : retired && m.seq > retired->head;
}

bool
start_raise_cursor(const struct server *s, struct vector *cursor, const struct vector *other)
{
    bool has_risen = false;
    for (uint32_t i = 0; server_broker(s) && i < other->count; i++) {
        struct mark m = other->at[i];
        has_risen |= is_worth_keeping(broker_journal(server_broker(s)), m) &&
                     !vector_has(cursor, m) && vector_raise(cursor, m) == ERR_OK;
    }
    return has_risen;
}

/* ---- rivals ---- */

/* A stream that the journal does not know has retired, or the peer has yet to announce it. */
bool
start_is_from_past(const struct server *s, const struct record *r)
{
    return server_broker(s) && (vector_has(server_past(s).first_heads, r->mark) ||
                                !journal_find(broker_journal(server_broker(s)), r->mark.stream));
}

static void
note_rival(struct server *s, uint64_t subject)
{
    struct fields f;
    if (!find_fields(s, subject, server_origin(s), &f) || f.has_rival)
        return;
    f.has_rival = true;
    write_fields(s, &f);
}

/* The position of a broker with a start record is as provisional as ours. */
void
start_on_position(struct server *s, uint64_t subject, const struct record *r, bool can_begin)
{
    bool is_past = start_is_from_past(s, r);
    s->sections->has_past_positions |= is_past;
    if ((is_past || (can_begin && !str_eq(r->origin, server_origin(s)))) &&
        !has_other_record(s, subject, r->origin))
        note_rival(s, subject);
}

/* Another broker has settled its start, or our own record comes from before the loss of a disk. */
void
start_on_record(struct server *s, const struct record *r, struct str before)
{
    struct fields f;
    if (!read_fields(r->body.n > 0 ? r->body : before, &f))
        return;
    note_origin(s, f.origin);
    if (str_eq(f.origin, server_origin(s)) ? start_is_from_past(s, r) : r->body.n == 0)
        note_rival(s, f.subject);
}
