/* In a run, a reading is the index of its field, the difference to the previous time, and its value
 * after the value's length.  A value is a tag, perhaps a source, and then a text, or a number and
 * perhaps a factor. */
#include "cli/history/spool.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/varint_buf.h"
#include "history/decode/influx_topic.h"
#include "history/store/statistics.h"

#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    /* New names with texts end at this count, which leaves room for all series with numbers. */
    TEXT_NAMES_MAX = 3 * STATISTICS_SERIES_MAX,
    RUN_BYTES      = 6 << 20,
    READ_BYTES     = 4096,                 /* the memory for each run while merging */
    HEAD_BYTES_MAX = 3 * VARINT_BYTES_MAX, /* of a reading, before its value */
    TAG_REPEAT     = 0x80,
    TAG_SOURCE     = 0x40, /* the other bits are the kind of the reading */
    SOURCES_MAX    = 4096, /* that are remembered for one time */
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
    buf_fini(&s->sources);
    buf_fini(&s->left_out);
}

/* ---- series ---- */

static bool
is_same_name(const void *a, const void *b)
{
    const struct spool_name *x = a, *y = b;
    return x->topic == y->topic && str_eq(x->text, y->text);
}

static struct spool_name *
find_name(struct spool *s, struct spool_name *topic, struct str text, bool may_add)
{
    const struct spool_name key  = {topic, .text = text, .index = (uint32_t)s->names.count};
    uint64_t                hash = hash64(text) + (topic ? hash64(topic->text) * 31 : 0);
    struct spool_name      *name = map_find(&s->names, hash, is_same_name, &key);
    if (name || !may_add)
        return name;
    name               = arena_take(&s->arena, sizeof *name);
    *name              = key;
    name->text         = arena_copy(&s->arena, text);
    name->given_ns     = INT64_MIN;
    name->last_text_ns = INT64_MIN;
    name->keeps_last   = !topic && (s->keeps_last || influx_topic_has_prefix(text));
    s->has_written_points |= !topic && influx_topic_has_prefix(text);
    if ((key.index & (key.index + 1)) == 0)
        s->name = mem_resize(s->name, 2 * ((size_t)key.index + 1) * sizeof(void *));
    map_add(&s->names, hash, name);
    return s->name[key.index] = name;
}

struct spool_name *
spool_find(struct spool *s, struct str topic, struct str field)
{
    struct spool_name *owner = find_name(s, NULL, topic, false);
    return owner ? find_name(s, owner, field, false) : NULL;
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

double
unit_changes_factor(const struct unit_change *changes, size_t count, int64_t ms)
{
    double factor = 1;
    for (size_t i = 0; i < count; i++)
        factor *= ms < changes[i].until_ms ? changes[i].factor : 1;
    return factor;
}

/* Returns the factor of the unit that spool_next() gives a number of this time. */
static double
find_unit_factor(const struct spool_series *x, int64_t ns)
{
    return x->unit.factor *
           unit_changes_factor(x->changes, x->change_count, time_index(ns, NS_PER_MS));
}

/* Beside both W and kW, a bare 950 may have either unit. */
static bool
note_unit(struct spool *s, struct spool_series *x, const struct unit *unit, double number)
{
    if (unit && x->unit.name.n == 0)
        x->unit = unit_parse(arena_copy(&s->arena, unit->name));
    double *largest = unit ? &x->unit_max : &x->bare_max;
    *largest        = fabs(number) > *largest ? fabs(number) : *largest;
    x->is_converted |= unit && unit->factor != x->unit.factor;
    if ((unit && !str_eq(unit->base, x->unit.base)) || (x->bare_max > 0 && x->is_converted))
        return false;
    if (x->is_converted)
        x->unit = (struct unit){x->unit.base, x->unit.base, 1};
    return true;
}

static void
count_number(struct spool_series *x, int64_t ns, double number)
{
    x->min   = x->count == 0 || number < x->min ? number : x->min;
    x->max   = x->count == 0 || number > x->max ? number : x->max;
    x->first = x->count == 0 || ns < x->first_ns ? number : x->first;
    x->last  = ns >= x->last_ns ? number : x->last;
    x->count++;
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
    x->has_risen |= x->count > 0 && ns > x->previous_ns;
    x->has_fallen |= x->count > 0 && ns < x->previous_ns;
    count_number(x, ns, number);
    x->first_ns = time_min(x->first_ns, ns);
    x->last_ns  = time_max(x->last_ns, ns);
    if ((uint64_t)x->last_ns - (uint64_t)ns > x->lag_ns)
        x->lag_ns = (uint64_t)x->last_ns - (uint64_t)ns;
    x->previous_ns = ns;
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

/* Puts the repeats of a field next to each other, so that the last one can be recognised. */
static int
compare_waiting_by_field(const void *a, const void *b)
{
    const struct waiting *x = a, *y = b;
    if (x->time_ns == y->time_ns && x->field != y->field)
        return x->field < y->field ? -1 : 1;
    return compare_waiting(a, b);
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
        int (*compare)(const void *, const void *) =
            s->name[i]->keeps_last ? compare_waiting_by_field : compare_waiting;
        while (at < end &&
               (to[at - 1].time_ns < to[at].time_ns || compare(&to[at - 1], &to[at]) < 0))
            at++;
        if (at < end)
            qsort(to + begin, end - begin, sizeof *to, compare);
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
    struct spool_series *x = reading_is_number(r) ? field->series : NULL;
    if (x && unit && unit_is_synonym(unit->name, x->unit.name))
        unit = &x->unit;
    double       factor = unit ? unit->factor : 1;
    const size_t source_bytes =
        item->source != 0 && !field->topic->keeps_last ? sizeof item->source : 0;
    bool is_repeat = x && x->count > 0 && x->previous_ns == item->time_ns;
    if (x && !note_unit(s, x, unit, reading_number(r)))
        return x;
    if (x)
        note_number(s, x, item->time_ns, reading_number(r) * factor);
    if (x && item->time_ns == x->last_ns)
        x->last_factor = unit ? factor : x->unit.factor;
    const struct waiting w = {item->time_ns, field->index, (uint32_t)s->values.n};
    append_bytes(&s->waiting, &w, sizeof w);
    size_t number_bytes = x ? sizeof r->integer + (factor != 1) * sizeof factor : 0;
    varint_append(&s->values,
                  1 + source_bytes + (r->kind == READING_TEXT ? r->text.n : number_bytes));
    append_bytes(&s->values,
                 &(uint8_t){(uint8_t)(r->kind | (is_repeat ? TAG_REPEAT : 0) |
                                      (source_bytes > 0 ? TAG_SOURCE : 0))},
                 1);
    append_bytes(&s->values, &item->source, source_bytes);
    if (r->kind == READING_TEXT)
        append_bytes(&s->values, r->text.p, r->text.n);
    if (x)
        append_bytes(&s->values, &r->integer, sizeof r->integer);
    if (x && factor != 1)
        append_bytes(&s->values, &factor, sizeof factor);
    s->may_return |= x && x->has_risen && x->has_fallen;
    s->repeat_count += is_repeat && !field->topic->keeps_last;
    s->needs_recount |=
        (field->topic->keeps_last || source_bytes > 0) && item->time_ns <= field->given_ns;
    field->given_ns = time_max(field->given_ns, item->time_ns);
    if (r->kind == READING_TEXT)
        field->last_text_ns = time_max(field->last_text_ns, item->time_ns);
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
    if (a->time_ns != b->time_ns)
        return a->time_ns < b->time_ns;
    return a->field->topic->keeps_last && a->field != b->field ? a->field->index < b->field->index
                                                               : a < b;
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
    s->is_recounting                              = false;
    buf_reset(&s->sources);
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

void
spool_recount(struct spool *s)
{
    spool_rewind(s);
    s->is_recounting = true;
    s->repeat_count  = 0;
    for (size_t i = 0; i < s->names.count; i++)
        if (s->name[i]->series)
            s->name[i]->series->count = 0;
}

void
spool_leave_out(struct spool *s, uint64_t read_count)
{
    while (s->left_out.n <= read_count / 8)
        append_bytes(&s->left_out, &(uint64_t){0}, sizeof(uint64_t));
    s->left_out.p[read_count / 8] |= (uint8_t)(1u << read_count % 8);
}

struct known_source {
    const struct spool_name *field;
    int64_t                  time_ns;
    uint32_t                 source;
};

/* Returns true if an earlier reading had the field, the time and the source of this one. */
static bool
note_source(struct spool *s, const struct known_source *own)
{
    const struct known_source *known = (void *)s->sources.p;
    if (s->sources.n > 0 &&
        (known->time_ns != own->time_ns || known->field->topic != own->field->topic))
        buf_reset(&s->sources);
    const size_t count = s->sources.n / sizeof *known;
    for (size_t i = 0; own->field->given_ns >= own->time_ns && i < count; i++)
        if (known[i].field == own->field && known[i].source == own->source)
            return true;
    if (count < SOURCES_MAX)
        append_bytes(&s->sources, own, sizeof *own);
    return false;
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
    struct spool_series *x    = run->field->series;
    struct reading      *r    = &item->reading;
    const uint8_t        tag  = run->value.p[0];
    struct str           data = str_cut(run->value, 1, run->value.n);

    *item =
        (struct spooled){run->field->topic->text, run->time_ns,
                         .reading = {run->field->text,
                                     .kind = (enum reading_kind)(tag & ~(TAG_REPEAT | TAG_SOURCE))},
                         .name    = run->field};
    if (tag & TAG_SOURCE) {
        memcpy(&item->source, data.p, sizeof item->source);
        data = str_cut(data, sizeof item->source, data.n);
        if (note_source(s, &(struct known_source){run->field, run->time_ns, item->source}))
            return false;
    }
    if (r->kind == READING_TEXT) {
        buf_reset(&s->text);
        append_bytes(&s->text, data.p, data.n);
        r->text = data.n > 0 ? buf_str(&s->text) : STR("");
    }
    if (!reading_is_number(r))
        return true;
    double factor = x->bare_factor != 0 ? x->bare_factor : 1;
    memcpy(&r->integer, data.p, sizeof r->integer);
    if (data.n > sizeof r->number)
        memcpy(&factor, data.p + sizeof r->number, sizeof factor);
    if (x->is_converted)
        r->number = unit_scale(r->number, factor / find_unit_factor(x, run->time_ns));
    if (x->previous_ns != run->time_ns) {
        x->previous_ns  = run->time_ns;
        x->previous     = reading_number(r);
        x->has_returned = false;
    } else if (s->checks_returns && (x->has_returned || !(tag & TAG_REPEAT)) &&
               !is_nearly_in_order(x)) {
        x->has_returned = true;
        if (x->previous == reading_number(r))
            return run->field->topic->keeps_last; /* then the earlier one is dropped instead */
        s->conflict = *item;
    }
    return true;
}

bool
spool_next(struct spool *s, struct spooled *item)
{
    while (s->heap_count > 0 && !s->has_failed) {
        struct spool_name *field  = s->heap[0]->field;
        bool               counts = decode_reading(s, s->heap[0], item);
        if (!advance_run(s, s->heap[0]))
            s->heap[0] = s->heap[--s->heap_count];
        sift_down(s, 0);
        s->read_count++;
        if (!counts || (field->topic->keeps_last && s->heap_count > 0 &&
                        s->heap[0]->field == field && s->heap[0]->time_ns == item->time_ns)) {
            s->copy_count++;
            continue;
        }
        if (s->is_recounting && reading_is_number(&item->reading)) {
            count_number(field->series, item->time_ns,
                         reading_number(&item->reading) *
                             find_unit_factor(field->series, item->time_ns));
            s->repeat_count += item->time_ns <= field->given_ns;
        }
        item->time_ns = field->given_ns = time_max(item->time_ns, field->given_ns + 1);
        if (s->read_count / 8 >= s->left_out.n ||
            !(s->left_out.p[s->read_count / 8] >> s->read_count % 8 & 1))
            return true;
    }
    return false;
}
