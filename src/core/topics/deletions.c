#include "core/topics/deletions.h"

#include "base/arena.h"
#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/topics/side_record.h"
#include "core/types/types_delayed.h"
#include "core/types/types_points.h"
#include "core/types/types_text.h"

/* ---- kinds ---- */

static const struct {
    const char *name;
    bool        removes_readings;
} kinds[DELETE_KIND_COUNT] = {
    [DELETE_EVERYTHING]    = {"", true},
    [DELETE_MESSAGES_ONLY] = {"messages-only", false},
    [DELETE_READINGS]      = {"readings", true},
    [DELETE_UNDO]          = {"undo", true},
};

struct str
deletion_kind_name(enum deletion_kind kind)
{
    return str_of(kinds[kind].name);
}

bool
deletion_removes_readings(const struct deletion *d)
{
    return kinds[d->kind].removes_readings;
}

static bool
parse_kind(struct str name, enum deletion_kind *kind)
{
    for (*kind = 0; *kind < DELETE_KIND_COUNT; ++*kind)
        if (str_eq(name, deletion_kind_name(*kind)))
            return true;
    return false;
}

/* ---- sorted marks ---- */

static bool
is_below(struct mark a, struct mark b)
{
    return a.stream != b.stream ? a.stream < b.stream : a.seq < b.seq;
}

/* A merge sort, because core calls no function of libc but those for memory. */
static void
sort_marks(struct mark *marks, uint32_t count, struct mark *scratch)
{
    for (uint32_t width = 1; width < count; width *= 2)
        for (uint32_t first = 0; first + width < count; first += 2 * width) {
            uint32_t right = first + width, end = right + width < count ? right + width : count;
            memcpy(scratch, marks + first, width * sizeof *marks);
            for (uint32_t left = 0, to = first; left < width; to++)
                marks[to] = right < end && is_below(marks[right], scratch[left]) ? marks[right++]
                                                                                 : scratch[left++];
        }
}

uint32_t
deletion_sort_marks(struct mark *marks, uint32_t count, bool are_heads)
{
    struct mark *scratch = mem_new((count + 1) * sizeof *scratch);
    uint32_t     kept    = 0;
    sort_marks(marks, count, scratch);
    mem_free(scratch);
    for (uint32_t i = 0; i < count; i++)
        if (i + 1 == count || marks[i].stream != marks[i + 1].stream ||
            (!are_heads && marks[i].seq != marks[i + 1].seq))
            marks[kept++] = marks[i];
    return kept;
}

/* Returns the index of the first mark that is not below `m`, or `count`. */
static uint32_t
find_mark(const struct mark *marks, uint32_t count, struct mark m)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (is_below(marks[middle], m))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool
deletion_has_id(const struct deletion *d, struct mark m)
{
    uint32_t at = find_mark(d->marks, d->mark_count, m);
    return at < d->mark_count && d->marks[at].stream == m.stream &&
           (d->filter.n > 0 || d->marks[at].seq == m.seq);
}

/* ---- records ---- */

struct str
deletion_key(uint64_t id, char key[DELETION_KEY_BYTES])
{
    memcpy(key, DELETION_RECORDS, sizeof DELETION_RECORDS);
    digits_hex64(key + sizeof DELETION_RECORDS - 1, id);
    return (struct str){(const uint8_t *)key, DELETION_KEY_BYTES - 1};
}

struct record
deletion_record(const struct deletion *d, char key[DELETION_KEY_BYTES], struct buf *body)
{
    buf_sayf(body, "%.*s\n", STR_ARG(d->filter));
    if (d->before.ms != DELETION_ANY_TIME.ms)
        buf_sayf(body, "%lld", (long long)d->before.ms);
    for (uint32_t i = 0; i < d->mark_count; i++) {
        char id[MARK_TEXT_BYTES];
        mark_text(d->marks[i], id);
        buf_sayf(body, "%c%s", i == 0 ? '\n' : ',', id);
    }
    if (d->kind != DELETE_EVERYTHING)
        buf_sayf(body, "\n%s", kinds[d->kind].name);
    if (d->kind == DELETE_READINGS)
        buf_sayf(body, "\n%lld\n%.*s", (long long)d->since.ms, STR_ARG(d->field));
    if (d->kind == DELETE_UNDO)
        buf_sayf(body, "\n%.*s", STR_ARG(d->footprint));
    return (struct record){.key     = deletion_key(d->id, key),
                           .mark    = {d->id, 1},
                           .lamport = 1,
                           .wall    = d->made,
                           .body    = buf_str(body)};
}

/* A deletion by id gets 0, so that the search for a topic does not come across it. */
static uint64_t
hash_prefix(struct str filter)
{
    if (filter.n == 0)
        return 0;
    struct str prefix = str_cut(filter, 0, str_index(filter, '+'));
    prefix            = str_cut(prefix, 0, str_index(prefix, '#'));
    if (prefix.n < filter.n && prefix.n > 0)
        prefix.n--; /* the slash before the wildcard */
    return hash64(prefix) | 1;
}

/* Removals get even hashes, so that the search for a message does not come across them. */
static uint64_t
hash_removal(struct str topic)
{
    return hash64(topic) << 2 | 2;
}

/* Returns where the level ends that follows the position `end`, or a position beyond the text. */
static size_t
next_level_end(struct str levels, size_t end)
{
    return end + 1 + str_index(str_cut(levels, end + 1, levels.n), '/');
}

static bool
parse_time(struct str text, struct wall *time)
{
    bool     is_negative = str_starts(text, STR("-"));
    uint64_t ms;
    if (!str_to_u64(str_cut(text, is_negative, text.n), &ms) || ms > INT64_MAX)
        return false;
    time->ms = is_negative ? -(int64_t)ms : (int64_t)ms;
    return true;
}

static bool
parse_record(const struct record *r, struct arena *arena, struct deletion *d)
{
    char       key[DELETION_KEY_BYTES];
    struct str rest = r->body, filter = str_take_until(&rest, '\n'),
               before = str_take_until(&rest, '\n');
    struct str  ids   = str_take_until(&rest, '\n');
    struct wall since = {0}, until = DELETION_ANY_TIME;
    uint32_t    count = 0;

    enum deletion_kind kind;
    if (!str_eq(r->key, deletion_key(r->mark.stream, key)) ||
        !parse_kind(str_take_until(&rest, '\n'), &kind) ||
        (filter.n > 0 && client_filter_problem(filter) &&
         !str_eq(filter, STR(DELETION_RETIREMENT))) ||
        (before.n > 0 && (filter.n == 0 || !parse_time(before, &until))))
        return false;
    if (kind == DELETE_READINGS
            ? topic_problem(filter) || !parse_time(str_take_until(&rest, '\n'), &since)
            : (kind == DELETE_UNDO ? filter.n > 0 : rest.n > 0) || until.ms < 0)
        return false;
    struct mark *marks = arena_take(arena, (ids.n / DIGITS_HEX64 + 1) * sizeof *marks);
    for (; ids.n > 0; count++)
        if (!mark_parse(str_take_until(&ids, ','), &marks[count]) ||
            (count > 0 && !is_below(marks[count - 1], marks[count])))
            return false;
    *d = (struct deletion){.id         = r->mark.stream,
                           .made       = r->wall,
                           .before     = until,
                           .filter     = filter,
                           .marks      = marks,
                           .mark_count = count,
                           .kind       = kind,
                           .prefix_hash =
                               kind == DELETE_READINGS ? hash_removal(filter) : hash_prefix(filter),
                           .since = since,
                           .field = rest};
    return count > 0;
}

/* ---- building a set ---- */

static bool
includes(const struct deletion *wide, const struct deletion *d)
{
    if (wide->kind != d->kind || (wide->filter.n > 0) != (d->filter.n > 0) ||
        wide->before.ms < d->before.ms || wide->since.ms > d->since.ms ||
        !str_eq(wide->field, d->field) ||
        (d->filter.n > 0 && !filter_covers(wide->filter, d->filter)))
        return false;
    for (uint32_t i = 0; i < d->mark_count; i++)
        if (!deletion_has_id(wide, d->marks[i]))
            return false;
    return true;
}

/* Of two deletions that cover the same, all brokers have to keep the same one. */
static bool
replaces(const struct deletion *wide, const struct deletion *d)
{
    return includes(wide, d) && (wide->id > d->id || !includes(d, wide));
}

static void
note_replaced(struct buf *replaced, const struct deletion *d)
{
    char       text[DELETION_KEY_BYTES];
    struct str key = deletion_key(d->id, text);
    buf_sayf(replaced, "%.*s\n", STR_ARG(key));
}

/* Deletions in the order of a set, with their skip_count. */
struct ordered {
    const struct deletion *at;
    uint32_t               count;
};

static bool
sorts_after(const struct deletion *d, const struct deletion *other)
{
    return d->prefix_hash != other->prefix_hash ? d->prefix_hash > other->prefix_hash
                                                : d->since.ms > other->since.ms;
}

static void
count_skips(struct deletion *at, uint32_t count)
{
    for (struct deletion *d = at; d < at + count; d++) {
        const struct deletion *first = d;
        while (first > at && first[-1].prefix_hash == d->prefix_hash &&
               first[-1].before.ms <= d->before.ms)
            first -= first[-1].skip_count;
        d->skip_count = (uint32_t)(d - first) + 1;
    }
}

/* Returns the next deletion that has the prefix and all times of `wanted`, or NULL.  `last` is the
 * previous result, or NULL at first. */
static const struct deletion *
next_spanning(struct ordered list, const struct deletion *wanted, const struct deletion *last)
{
    uint32_t end = last ? (uint32_t)(last - list.at) : 0;
    for (uint32_t high = last ? end : list.count; end < high;) {
        uint32_t middle = end + (high - end) / 2;
        if (sorts_after(&list.at[middle], wanted))
            high = middle;
        else
            end = middle + 1;
    }
    for (; end > 0 && list.at[end - 1].prefix_hash == wanted->prefix_hash;
         end -= list.at[end - 1].skip_count)
        if (list.at[end - 1].before.ms >= wanted->before.ms)
            return &list.at[end - 1];
    return NULL;
}

/* A filter can be covered only by one whose prefix consists of its first levels. */
static bool
is_replaced(struct ordered by, const struct deletion *d, uint64_t retirement_hash)
{
    struct deletion wanted      = {.prefix_hash = retirement_hash};
    bool            is_by_level = d->filter.n > 0 && d->kind != DELETE_READINGS;
    for (const struct deletion *other = NULL; (other = next_spanning(by, &wanted, other));)
        if (other->id != d->id && deletion_is_retirement(other) &&
            deletion_has_id(other, (struct mark){d->id, 1}))
            return true;
    wanted = *d;
    for (size_t end = is_by_level ? 0 : d->filter.n; end <= d->filter.n;
         end        = next_level_end(d->filter, end)) {
        if (is_by_level)
            wanted.prefix_hash = hash64(str_cut(d->filter, 0, end)) | 1;
        for (const struct deletion *other = NULL; (other = next_spanning(by, &wanted, other));)
            if (other->id != d->id && replaces(other, d))
                return true;
    }
    return false;
}

static bool
is_listed(struct ordered list, const struct deletion *d)
{
    for (const struct deletion *other = NULL; (other = next_spanning(list, d, other));)
        if (other->id == d->id)
            return true;
    return false;
}

/* Sorts by `since`, and then by the prefix.  The index in each mark makes both sorts stable. */
static struct ordered
parse_records(const struct record *rows, uint32_t row_count, struct arena *arena)
{
    struct deletion *at    = arena_take(arena, (row_count + 1) * sizeof *at);
    struct deletion *copy  = arena_take(arena, (row_count + 1) * sizeof *copy);
    struct mark     *order = arena_take(arena, (row_count + 1) * sizeof *order);
    uint32_t         count = 0;
    for (uint32_t i = 0; i < row_count; i++)
        count += parse_record(&rows[i], arena, &at[count]);
    for (int pass = 0; pass < 2; pass++) {
        for (uint32_t i = 0; i < count; i++) {
            uint64_t since = (uint64_t)at[i].since.ms ^ UINT64_C(1) << 63;
            order[i]       = (struct mark){pass == 0 ? since : at[i].prefix_hash, i};
            copy[i]        = at[i];
        }
        deletion_sort_marks(order, count, false);
        for (uint32_t i = 0; i < count; i++)
            at[i] = copy[order[i].seq];
    }
    count_skips(at, count);
    return (struct ordered){at, count};
}

/* Builds a set in `room`, or in a new blob if that is NULL. */
static struct deletions *
build_set(const struct deletion *list, uint32_t count, void *room)
{
    size_t   mark_count = 0, text_bytes = 0;
    uint32_t id_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        mark_count += list[i].mark_count;
        id_count += list[i].filter.n == 0 ? list[i].mark_count : 0;
        text_bytes += list[i].filter.n + list[i].field.n;
    }
    size_t bytes =
        count * sizeof *list + (mark_count + id_count) * sizeof(struct mark) + text_bytes;
    struct deletions *set = room ? room : blob_new(sizeof *set + bytes);
    struct mark      *ids = (struct mark *)(set->at + count), *marks = ids + id_count;
    uint8_t          *text = (uint8_t *)(marks + mark_count);
    for (uint32_t i = 0; i < count; i++) {
        struct deletion *d = &set->at[set->count++];
        *d                 = list[i];
        d->filter          = str_copy(&text, d->filter);
        d->marks           = memcpy(marks, d->marks, d->mark_count * sizeof *marks);
        d->field           = d->field.n > 0 ? str_copy(&text, d->field) : STR("");
        marks += d->mark_count;
        set->removal_count += d->kind == DELETE_READINGS;
        set->version += d->id;
        for (uint32_t k = 0; d->filter.n == 0 && k < d->mark_count; k++)
            ids[set->id_count++] = d->marks[k];
    }
    set->version  = set->version % INT64_MAX + 1;
    set->id_count = deletion_sort_marks(ids, id_count, false);
    set->ids      = ids;
    return set;
}

const struct deletions *
deletions_copy(const struct deletions *set, void *room)
{
    return build_set(set->at, set->count, room);
}

struct deletions *
deletions_add(const struct deletions *set, const struct record *rows, uint32_t row_count,
              struct buf *replaced)
{
    struct arena arena;
    arena_init(&arena);
    const struct ordered old             = {set ? set->at : NULL, set ? set->count : 0};
    const struct ordered added           = parse_records(rows, row_count, &arena);
    const uint64_t       retirement_hash = hash_prefix(STR(DELETION_RETIREMENT));
    struct deletion     *left  = arena_take(&arena, (old.count + added.count + 1) * sizeof *left);
    uint32_t             count = 0;
    for (uint32_t i = 0, k = 0; i < old.count || k < added.count;) {
        bool is_new = i == old.count || (k < added.count && sorts_after(&old.at[i], &added.at[k]));
        const struct deletion *d = is_new ? &added.at[k++] : &old.at[i++];
        if (is_new && (is_listed(old, d) || is_listed((struct ordered){added.at, k - 1}, d)))
            continue;
        /* Two old deletions were compared when the later one was added. */
        if (is_replaced(added, d, retirement_hash) ||
            (is_new && is_replaced(old, d, retirement_hash)))
            note_replaced(replaced, d);
        else
            left[count++] = *d;
    }
    count_skips(left, count);
    struct deletions *made = count > 0 ? build_set(left, count, NULL) : NULL;
    arena_fini(&arena);
    return made;
}

struct deletions *
deletions_parse(struct str bodies)
{
    char              key[DELETION_KEY_BYTES];
    struct buf        replaced = {0};
    struct deletions *set      = NULL;
    for (uint64_t id = 1; bodies.n > 0 && id <= REMOVALS_AT_ONCE; id++) {
        const struct record record = {
            .key = deletion_key(id, key), .mark = {id, 1}, .body = str_take_until(&bodies, '\0')};
        struct deletions *grown = deletions_add(set, &record, 1, &replaced);
        blob_drop(set);
        set = grown;
    }
    buf_fini(&replaced);
    return set;
}

bool
deletions_have(const struct deletions *set, uint64_t id)
{
    for (uint32_t i = 0; set && i < set->count; i++)
        if (set->at[i].id == id)
            return true;
    return false;
}

bool
deletions_undo(const struct deletions *set, struct mark id)
{
    for (uint32_t i = 0; set && i < set->count && set->at[i].filter.n == 0; i++)
        if (set->at[i].kind == DELETE_UNDO && deletion_has_id(&set->at[i], id))
            return true;
    return false;
}

static uint32_t
find_first_with_prefix(const struct deletions *set, uint64_t hash)
{
    uint32_t low = 0, high = set->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (set->at[middle].prefix_hash < hash)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool
deletions_include(const struct deletions *set, const struct deletion *d)
{
    return set && is_listed((struct ordered){set->at, set->count}, d);
}

/* ---- retiring ---- */

bool
deletion_is_retirement(const struct deletion *d)
{
    return str_eq(d->filter, STR(DELETION_RETIREMENT));
}

size_t
deletion_bytes(const struct deletion *d)
{
    return sizeof *d + d->filter.n + d->field.n +
           (d->filter.n > 0 ? 1 : 2) * sizeof *d->marks * d->mark_count;
}

uint32_t
deletions_choose_retired(const struct deletions *set, uint32_t count_max, size_t bytes_max,
                         struct mark *marks)
{
    size_t   bytes = blob_bytes(set);
    uint32_t count = 0, candidate_count = 0;
    for (uint32_t i = 0; i < set->count; i++) { /* by age, with earlier retirements first */
        const struct deletion *d        = &set->at[i];
        bool                   is_first = deletion_is_retirement(d) || d->made.ms < 0;
        if (d->kind != DELETE_READINGS)
            marks[candidate_count++] = (struct mark){is_first ? 0 : (uint64_t)d->made.ms, i};
    }
    deletion_sort_marks(marks, candidate_count, false);
    for (; count < candidate_count && count < DELETION_MARKS_MAX &&
           (set->count - count > count_max || bytes > bytes_max);
         count++) {
        const struct deletion *d = &set->at[marks[count].seq];
        bytes -= deletion_bytes(d);
        marks[count] = (struct mark){d->id, 1};
    }
    return deletion_sort_marks(marks, count, false);
}

/* ---- judging a message ---- */

/* Finds the next header line that begins with `name`, and moves *headers behind it. */
static bool
next_header(struct str *headers, struct str name, struct str *value)
{
    while (headers->n > 0) {
        struct str line = str_take_until(headers, '\n');
        *value          = str_cut(line, name.n, line.n);
        if (str_starts(line, name))
            return true;
    }
    return false;
}

static bool
is_dead_letter(struct str topic)
{
    return str_starts(topic, STR("$dead/")) || str_starts(topic, STR("$again/"));
}

static bool
has_id_of_header(const struct deletion *d, struct str headers, struct str name)
{
    struct str  value;
    struct mark id;
    while (next_header(&headers, name, &value))
        if (mark_parse(value, &id) && deletion_has_id(d, id))
            return true;
    return false;
}

static bool
has_id(const struct deletion *d, const struct entry *e)
{
    return deletion_has_id(d, e->mark) ||
           has_id_of_header(d, e->headers, STR("meta-delayed-id: ")) ||
           has_id_of_header(d, e->headers, STR(ALARM_CAUSE_HEADER)) ||
           (is_dead_letter(e->topic) && has_id_of_header(d, e->headers, STR("meta-dead-id: "))) ||
           (d->filter.n == 0 && str_starts(e->topic, STR(IMPORT_TOPICS)) &&
            has_id_of_header(d, e->headers, STR("meta-import: ")));
}

/* The part of a message that is judged, or else a side record that describes its topic. */
enum part { PART_MESSAGE, PART_READINGS, PART_SIDE_RECORD };

static bool
removes_part(const struct deletion *d, enum part part)
{
    if (part == PART_SIDE_RECORD)
        return d->kind == DELETE_EVERYTHING && d->before.ms == DELETION_ANY_TIME.ms;
    return d->kind != DELETE_READINGS && (part == PART_MESSAGE || deletion_removes_readings(d));
}

/* The deletions by id are the first of a set. */
static bool
covers_by_id(const struct deletions *set, const struct entry *e, enum part part)
{
    const struct deletion all = {.marks = set->ids, .mark_count = set->id_count};
    if (set->id_count == 0 || !has_id(&all, e))
        return false;
    for (uint32_t i = 0; i < set->count && set->at[i].filter.n == 0; i++)
        if (removes_part(&set->at[i], part) && has_id(&set->at[i], e))
            return true;
    return false;
}

/* Returns true if a deletion's filter matches `topic`, and if that deletion covers the time and id
 * of `e`, unless `e` is NULL.  Only the filters that begin with levels of the topic are tried.  An
 * empty topic stands for all of them. */
static bool
covers_by_filter(const struct deletions *set, struct str topic, const struct entry *e,
                 enum part part)
{
    for (size_t end = 0; end <= topic.n; end = next_level_end(topic, end)) {
        uint64_t hash = hash64(str_cut(topic, 0, end)) | 1;
        for (uint32_t i = find_first_with_prefix(set, hash);
             i < set->count && set->at[i].prefix_hash == hash; i++) {
            const struct deletion *d = &set->at[i];
            if (removes_part(d, part) &&
                (topic.n > 0 ? filter_match(d->filter, topic) : str_eq(d->filter, STR("#"))) &&
                (!e || (e->wall.ms < d->before.ms && has_id(d, e))))
                return true;
        }
    }
    return false;
}

/* Only the state's own id counts, because a new state may have a cause from before the deletion. */
static bool
covers_quoted_topic(const struct deletions *set, const struct entry *e)
{
    const struct entry state = {.mark = e->mark, .wall = e->wall, .topic = e->topic};
    for (struct str rest = e->headers, topic; next_header(&rest, STR(ALARM_QUOTES_HEADER), &topic);)
        if (!topic_problem(topic) && covers_by_filter(set, topic, &state, PART_MESSAGE))
            return true;
    return false;
}

static bool
covers_side_record(const struct deletions *set, struct str topic, const struct entry *e)
{
    while (topic_is_side_record(topic)) {
        topic = side_record_subject(topic);
        if (covers_by_filter(set, topic, e, PART_SIDE_RECORD))
            return true;
    }
    return false;
}

/* `topic` is that of the message, or of the original of a dead letter. */
static bool
covers_subject(const struct deletions *set, struct str topic, const struct entry *e)
{
    if (topic_is_side_record(topic))
        return covers_side_record(set, topic, e);
    return str_starts(topic, STR(ALARM_TOPICS)) &&
           headers_have_line(e->headers, STR(ALARM_STAMP_HEADER)) &&
           alarm_topic_strip(topic).n > 0 &&
           (covers_by_filter(set, alarm_topic_strip(topic), e, PART_MESSAGE) ||
            covers_quoted_topic(set, e));
}

static bool
covers_message(const struct deletions *set, const struct entry *e)
{
    struct str topic = e->topic, headers = e->headers;
    if (covers_by_id(set, e, PART_MESSAGE) || covers_by_filter(set, topic, e, PART_MESSAGE))
        return true;
    if (!is_dead_letter(topic))
        return covers_subject(set, topic, e);
    /* The topic is "$dead/GROUP/TOPIC".  If that would be too long, only a header names TOPIC. */
    str_take_until(&topic, '/');
    str_take_until(&topic, '/');
    if (topic.n == 0 && !next_header(&headers, STR("meta-dead-topic: "), &topic))
        return false;
    return !topic_problem(topic) &&
           (covers_by_filter(set, topic, e, PART_MESSAGE) || covers_subject(set, topic, e));
}

/* One deleted point is enough, since its bytes have to go.  The statistics have the others. */
static bool
covers_points(const struct deletions *set, const struct entry *e)
{
    struct entry first   = {.mark = e->mark, .wall = {INT64_MIN}}; /* for a time before 1970 */
    struct str   headers = e->headers, from;
    uint64_t     from_ms;
    if (!next_header(&headers, STR(POINTS_TOPIC_HEADER), &first.topic) ||
        topic_problem(first.topic))
        return false;
    if (next_header(&headers, STR(POINTS_FROM_HEADER), &from) && str_to_u64(from, &from_ms))
        first.wall.ms = (int64_t)from_ms < e->wall.ms ? (int64_t)from_ms : e->wall.ms;
    return covers_message(set, &first);
}

bool
deletions_cover_record(const struct deletions *set, const struct record *r)
{
    struct msg m;
    int64_t    due_ms;
    return set && str_starts(r->key, STR(DELAY_RECORDS)) && delayed_parse(r->body, &due_ms, &m) &&
           !topic_problem(m.topic) &&
           covers_message(set, &(struct entry){.mark = r->mark, .wall = r->wall, .topic = m.topic});
}

bool
deletions_cover(const struct deletions *set, const struct entry *e)
{
    if (!set || e->mark.seq == 0 || e->topic.n == 0)
        return false;
    if (!topic_is_internal(e->topic))
        return covers_message(set, e);
    if (str_eq(e->topic, STR(POINTS_TOPIC)))
        return covers_points(set, e);
    struct record r = {.mark = e->mark, .wall = e->wall, .body = e->body};
    return record_of(e->headers, &r.key) == RECORD_PUT && deletions_cover_record(set, &r);
}

/* Records, dead letters and the states of alarms have no readings. */
bool
deletions_cover_readings(const struct deletions *set, const struct entry *e)
{
    return set && e->mark.seq != 0 && e->topic.n > 0 &&
           (covers_by_id(set, e, PART_READINGS) ||
            covers_by_filter(set, e->topic, e, PART_READINGS));
}

bool
deletions_cover_field(const struct deletions *set, struct str topic, struct str field,
                      struct mark id, int64_t ms)
{
    if (!set || set->removal_count == 0 || id.seq == 0 || ms == INT64_MAX)
        return false;
    const struct ordered  all    = {set->at, set->count};
    const struct deletion wanted = {
        .prefix_hash = hash_removal(topic), .since = {ms}, .before = {ms + 1}};
    for (const struct deletion *d = NULL; (d = next_spanning(all, &wanted, d));)
        if ((!field.p || str_eq(d->field, field)) && str_eq(d->filter, topic) &&
            deletion_has_id(d, id))
            return true;
    return false;
}

bool
deletions_concern(const struct deletions *set, struct str topic)
{
    return set && (set->id_count > 0 || topic_is_internal(topic) || is_dead_letter(topic) ||
                   str_starts(topic, STR(ALARM_TOPICS)) || covers_side_record(set, topic, NULL) ||
                   covers_by_filter(set, topic, NULL, PART_MESSAGE));
}
