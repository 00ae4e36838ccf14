/* In a run, a reading is the index of its field, the difference to the previous time, and its value
 * after the value's length.  A value is a tag, and then a text, or a number and perhaps a factor.
 */
#include "cli/data/spool.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/varint_buf.h"
#include "series/influx_topic.h"
#include "store/statistics/statistics.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    /* New names with texts end at this count, which leaves room for all series with numbers. */
    TEXT_NAMES_MAX = 3 * STATISTICS_SERIES_MAX,
    RUN_BYTES      = 6 << 20,
    READ_BYTES     = 4096,                 /* the memory for each run while merging */
    HEAD_BYTES_MAX = 3 * VARINT_BYTES_MAX, /* of a reading, before its value */
    TAG_REPEAT     = 0x80,                 /* the other bits are the kind of the reading */
};

struct waiting {
    int64_t  time_ns;
    uint32_t field, value_at;
};

struct spool_run {
    off_t              begin, end, at;
    struct buf         unread;
    struct spool_name *field; /* of its current reading, like the next two */
    int64_t            time_ns;
    struct str         value;
};

const char *
spool_folder(void)
{
    const char *folder = getenv("TMPDIR");
    return folder && *folder ? folder : "/var/tmp";
}

FILE *
spool_new_file(void)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/hearsay-import.XXXXXX", spool_folder());
    int fd = mkstemp(path);
    return fd >= 0 && unlink(path) == 0 ? fdopen(fd, "w+") : NULL;
}

void
spool_open(struct spool *s)
{
    *s            = (struct spool){.file = spool_new_file()};
    s->has_failed = !s->file;
}

void
spool_close(struct spool *s)
{
    struct spool_run *run = (void *)s->runs.p;
    for (size_t i = 0; i < s->runs.n / sizeof *run; i++)
        buf_fini(&run[i].unread);
    if (s->file)
        fclose(s->file);
    arena_fini(&s->arena);
    map_fini(&s->names);
    mem_free(s->name);
    mem_free(s->heap);
    buf_fini(&s->waiting);
    buf_fini(&s->values);
    buf_fini(&s->runs);
    buf_fini(&s->text);
}

/* ---- series ---- */

static bool
is_same_name(const void *a, const void *b)
{
    const struct spool_name *x = a, *y = b;
    return x->topic == y->topic && str_eq(x->text, y->text);
}

static struct str
keep_text(struct spool *s, struct str text)
{
    uint8_t *room = arena_take(&s->arena, text.n + 1);
    return text.n > 0 ? str_copy(&room, text) : STR("");
}

static struct spool_name *
find_name(struct spool *s, struct spool_name *topic, struct str text, bool may_add)
{
    const struct spool_name key  = {topic, .text = text, .index = (uint32_t)s->names.count};
    uint64_t                hash = hash64(text) + (topic ? hash64(topic->text) * 31 : 0);
    struct spool_name      *name = map_find(&s->names, hash, is_same_name, &key);
    if (name || !may_add)
        return name;
    name       = arena_take(&s->arena, sizeof *name);
    *name      = key;
    name->text = keep_text(s, text);
    if ((key.index & (key.index + 1)) == 0)
        s->name = mem_resize(s->name, 2 * ((size_t)key.index + 1) * sizeof(void *));
    map_add(&s->names, hash, name);
    return s->name[key.index] = name;
}

/* Returns NULL beyond the limits. */
static struct spool_name *
find_field(struct spool *s, const struct spooled *item)
{
    bool               is_number = reading_is_number(&item->reading);
    struct spool_name *field     = s->latest ? s->latest->follower : NULL;
    if (field && (field->series || !is_number) && str_eq(field->text, item->reading.field) &&
        str_eq(field->topic->text, item->topic))
        return s->latest = field;
    bool has_room =
        is_number ? s->series_count < STATISTICS_SERIES_MAX : s->names.count < TEXT_NAMES_MAX;
    struct spool_name *topic = find_name(s, NULL, item->topic, has_room);
    has_room &= !is_number || (topic && topic->series_count < STATISTICS_FIELDS_MAX);
    field = topic ? find_name(s, topic, item->reading.field, has_room) : NULL;
    if (!field || (is_number && !field->series && !has_room))
        return NULL;
    if (is_number && !field->series) {
        field->series  = arena_take(&s->arena, sizeof *field->series);
        *field->series = (struct spool_series){
            .first_ns = INT64_MAX, .last_ns = INT64_MIN, .unit = {STR(""), STR(""), 1}};
        topic->series_count++;
        s->series_count++;
    }
    if (s->latest)
        s->latest->follower = field;
    return s->latest = field;
}

/* Beside "1.9 kW", a bare 950 may be either W or kW.  Beside "1.9 K", the K means thousands. */
static bool
note_unit(struct spool *s, struct spool_series *x, const struct unit *unit, double number)
{
    if (unit && x->unit.name.n == 0)
        x->unit = unit_parse(keep_text(s, unit->name));
    x->has_bare |= !unit && number != 0;
    x->is_converted |= unit && unit->factor != x->unit.factor;
    if ((unit && !str_eq(unit->base, x->unit.base)) ||
        (x->has_bare && (x->is_converted || x->unit.factor != 1 || str_eq(x->unit.name, STR("K")))))
        return false;
    if (x->is_converted)
        x->unit = (struct unit){x->unit.base, x->unit.base, 1};
    return true;
}

static void
note_number(struct spool *s, struct spool_series *x, int64_t ns, double number)
{
    if (!x->repeats && x->count > 0 && ns == x->previous_ns && s->checks_returns) {
        x->repeats  = arena_take(&s->arena, sizeof *x->repeats);
        *x->repeats = (struct repeats){.time_count = x->count - 1};
        repeats_add(x->repeats, ns, x->previous);
    }
    if (x->repeats)
        repeats_add(x->repeats, ns, number);
    x->previous = number;
    x->min      = x->count == 0 || number < x->min ? number : x->min;
    x->max      = x->count == 0 || number > x->max ? number : x->max;
    x->first    = ns < x->first_ns ? number : x->first;
    x->last     = ns >= x->last_ns ? number : x->last;
    x->first_ns = time_min(x->first_ns, ns);
    x->last_ns  = time_max(x->last_ns, ns);
    if ((uint64_t)x->last_ns - (uint64_t)ns > x->lag_ns)
        x->lag_ns = (uint64_t)x->last_ns - (uint64_t)ns;
    x->has_risen |= x->count > 0 && ns > x->previous_ns;
    x->has_fallen |= x->count > 0 && ns < x->previous_ns;
    x->previous_ns = ns;
    x->count++;
}

/* ---- writing runs ---- */

static inline void
append_bytes(struct buf *to, const void *p, size_t bytes)
{
    CHECK(buf_add(to, (struct str){p, bytes}) == ERR_OK);
}

static int
compare_waiting(const void *a, const void *b)
{
    const struct waiting *x = a, *y = b;
    if (x->time_ns != y->time_ns)
        return x->time_ns < y->time_ns ? -1 : 1;
    return (x->value_at > y->value_at) - (x->value_at < y->value_at);
}

/* Groups the readings by topic with a counting sort, and then sorts the topics that need it. */
static void
sort_waiting(struct spool *s, struct waiting *to, size_t count)
{
    const struct waiting *from = (void *)s->waiting.p;
    for (uint32_t i = 0, begin = 0; i < s->names.count; i++) {
        begin += s->name[i]->place;
        s->name[i]->place = begin - s->name[i]->place;
    }
    for (size_t i = 0; i < count; i++)
        to[s->name[from[i].field]->topic->place++] = from[i];
    for (uint32_t i = 0, begin = 0; i < s->names.count; i++) {
        uint32_t end = s->name[i]->place, at = begin + 1;
        while (at < end && to[at - 1].time_ns <= to[at].time_ns)
            at++;
        if (at < end)
            qsort(to + begin, end - begin, sizeof *to, compare_waiting);
        s->name[i]->place = 0;
        begin             = end;
    }
}

static void
write_run(struct spool *s)
{
    size_t count = s->waiting.n / sizeof(struct waiting);
    if (count == 0 || s->has_failed)
        return;
    struct waiting  *sorted = mem_resize(NULL, s->waiting.n);
    struct buf      *out    = &s->waiting;
    struct spool_run run    = {.begin = ftello(s->file)};
    sort_waiting(s, sorted, count);
    buf_reset(out);
    for (size_t i = 0; i < count; i++) {
        struct str rest = str_cut(buf_str(&s->values), sorted[i].value_at, s->values.n), value;
        CHECK(varint_take_text(&rest, &value));
        varint_append(out, sorted[i].field);
        varint_append(out,
                      (uint64_t)sorted[i].time_ns - (i > 0 ? (uint64_t)sorted[i - 1].time_ns : 0));
        varint_append_text(out, value);
    }
    s->has_failed = fwrite(out->p, 1, out->n, s->file) != out->n || fflush(s->file) != 0;
    run.end       = ftello(s->file);
    append_bytes(&s->runs, &run, sizeof run);
    buf_reset(out);
    buf_reset(&s->values);
    mem_free(sorted);
}

const struct spool_series *
spool_add(struct spool *s, const struct spooled *item, const struct unit *unit)
{
    const struct reading *r     = &item->reading;
    struct spool_name    *field = s->has_failed ? NULL : find_field(s, item);
    if (!field) {
        s->refused_count += r->kind != READING_END;
        return NULL;
    }
    struct spool_series *x         = reading_is_number(r) ? field->series : NULL;
    double               factor    = unit ? unit->factor : 1;
    bool                 is_repeat = x && x->count > 0 && x->previous_ns == item->time_ns;
    if (x && !note_unit(s, x, unit, reading_number(r)))
        return x;
    if (x)
        note_number(s, x, item->time_ns, reading_number(r) * factor);
    const struct waiting w = {item->time_ns, field->index, (uint32_t)s->values.n};
    append_bytes(&s->waiting, &w, sizeof w);
    size_t number_bytes = x ? sizeof r->integer + (factor != 1) * sizeof factor : 0;
    varint_append(&s->values, 1 + (r->kind == READING_TEXT ? r->text.n : number_bytes));
    append_bytes(&s->values, &(uint8_t){(uint8_t)(r->kind | (is_repeat ? TAG_REPEAT : 0))}, 1);
    if (r->kind == READING_TEXT)
        append_bytes(&s->values, r->text.p, r->text.n);
    if (x)
        append_bytes(&s->values, &r->integer, sizeof r->integer);
    if (x && factor != 1)
        append_bytes(&s->values, &factor, sizeof factor);
    s->may_return |= x && x->has_risen && x->has_fallen;
    s->repeat_count += is_repeat && !influx_topic_has_prefix(item->topic);
    s->added_count++;
    field->topic->place++;
    if (s->waiting.n + s->values.n >= RUN_BYTES)
        write_run(s);
    return NULL;
}

/* ---- merging ---- */

/* Reads on until the run has this many unread bytes, or has ended. */
static inline void
fill_run(struct spool *s, struct spool_run *run, size_t wanted_bytes)
{
    if (run->unread.n >= wanted_bytes || run->at == run->end)
        return;
    uint8_t *room;
    size_t   bytes = (size_t)time_min(
          time_max(READ_BYTES, (int64_t)wanted_bytes) - (int64_t)run->unread.n, run->end - run->at);
    CHECK(buf_room(&run->unread, bytes, &room) == ERR_OK);
    s->has_failed |= pread(fileno(s->file), room, bytes, run->at) != (ssize_t)bytes;
    buf_grew(&run->unread, bytes);
    run->at += (off_t)bytes;
}

/* Returns false at the end of the run. */
static bool
advance_run(struct spool *s, struct spool_run *run)
{
    uint64_t index, step, value_bytes;
    fill_run(s, run, HEAD_BYTES_MAX);
    struct str rest = buf_str(&run->unread);
    if (rest.n == 0 || s->has_failed)
        return false;
    CHECK(varint_take(&rest, &index) && varint_take(&rest, &step) &&
          varint_take(&rest, &value_bytes));
    size_t head_bytes = run->unread.n - rest.n, bytes = head_bytes + (size_t)value_bytes;
    fill_run(s, run, bytes);
    if (s->has_failed)
        return false;
    run->value = str_cut(buf_str(&run->unread), head_bytes, bytes);
    buf_consume(&run->unread, bytes);
    run->field   = s->name[index];
    run->time_ns = (int64_t)((uint64_t)run->time_ns + step);
    return true;
}

static bool
is_before(const struct spool_run *a, const struct spool_run *b)
{
    if (a->field->topic != b->field->topic)
        return a->field->topic->index < b->field->topic->index;
    return a->time_ns != b->time_ns ? a->time_ns < b->time_ns : a < b;
}

static void
sift_down(struct spool *s, size_t at)
{
    struct spool_run *run = s->heap[at];
    for (size_t child; (child = 2 * at + 1) < s->heap_count; at = child) {
        child += child + 1 < s->heap_count && is_before(s->heap[child + 1], s->heap[child]);
        if (!is_before(s->heap[child], run))
            break;
        s->heap[at] = s->heap[child];
    }
    s->heap[at] = run;
}

void
spool_rewind(struct spool *s)
{
    write_run(s);
    buf_clear_free(&s->waiting);
    buf_clear_free(&s->values);
    struct spool_run *run   = (void *)s->runs.p;
    size_t            count = s->runs.n / sizeof *run;
    s->heap                 = mem_resize(s->heap, (count + 1) * sizeof(void *));
    s->read_count = s->copy_count = s->heap_count = 0;
    for (size_t i = 0; i < count; i++) {
        run[i].at      = run[i].begin;
        run[i].time_ns = 0;
        buf_reset(&run[i].unread);
        if (advance_run(s, &run[i]))
            s->heap[s->heap_count++] = &run[i];
    }
    for (size_t i = s->heap_count; i-- > 0;)
        sift_down(s, i);
    for (size_t i = 0; i < s->names.count; i++) {
        s->name[i]->given_ns = INT64_MIN;
        if (s->name[i]->series)
            s->name[i]->series->previous_ns = INT64_MIN;
    }
}

static bool
is_nearly_in_order(const struct spool_series *x)
{
    return x->lag_ns <= 60000 * NS_PER_MS &&
           4 * x->lag_ns < (uint64_t)x->last_ns - (uint64_t)x->first_ns;
}

/* Returns false if the run's current reading is a copy. */
static bool
decode_reading(struct spool *s, const struct spool_run *run, struct spooled *item)
{
    struct spool_series *x      = run->field->series;
    struct reading      *r      = &item->reading;
    const uint8_t        tag    = run->value.p[0];
    const struct str     data   = str_cut(run->value, 1, run->value.n);
    double               factor = 1;

    *item = (struct spooled){
        run->field->topic->text, run->time_ns,
        .reading = {run->field->text, .kind = (enum reading_kind)(tag & ~TAG_REPEAT)}};
    if (r->kind == READING_TEXT) {
        buf_reset(&s->text);
        append_bytes(&s->text, data.p, data.n);
        r->text = data.n > 0 ? buf_str(&s->text) : STR("");
    }
    if (!reading_is_number(r))
        return true;
    memcpy(&r->integer, data.p, sizeof r->integer);
    if (data.n > sizeof r->number)
        memcpy(&factor, data.p + sizeof r->number, sizeof factor);
    if (x->is_converted)
        r->number = unit_scale(r->number, factor / x->unit.factor);
    if (x->previous_ns != run->time_ns) {
        x->previous_ns  = run->time_ns;
        x->previous     = reading_number(r);
        x->has_returned = false;
    } else if (s->checks_returns && (x->has_returned || !(tag & TAG_REPEAT)) &&
               !is_nearly_in_order(x)) {
        x->has_returned = true;
        if (x->previous == reading_number(r))
            return false;
        s->conflict = *item;
    }
    return true;
}

bool
spool_next(struct spool *s, struct spooled *item)
{
    for (; s->heap_count > 0 && !s->has_failed; s->copy_count++) {
        struct spool_name *field  = s->heap[0]->field;
        bool               is_new = decode_reading(s, s->heap[0], item);
        if (!advance_run(s, s->heap[0]))
            s->heap[0] = s->heap[--s->heap_count];
        sift_down(s, 0);
        s->read_count++;
        if (is_new) {
            item->replaces =
                item->time_ns == field->given_ns && influx_topic_has_prefix(item->topic);
            item->time_ns = field->given_ns =
                time_max(item->time_ns, field->given_ns + !item->replaces);
            return true;
        }
    }
    return false;
}
