#include "cli/data/source.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/mem.h"
#include "cli/args/range_options.h"
#include "cli/cli.h"
#include "codec/cursor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAMS_AT_A_TIME = 256, PARAMS_MAX = SOURCE_FILTERS_MAX + 3 };

static const char *
text_of(const struct buf *b)
{
    return b->n > 0 ? (const char *)buf_str(b).p : "";
}

static void
set_text(struct buf *b, struct str text)
{
    buf_reset(b);
    CHECK(buf_add(b, text) == ERR_OK && buf_add(b, STR("\0")) == ERR_OK);
}

/* ---- streams ---- */

bool
source_parse_id(const struct json_value *id, uint64_t *stream, uint64_t *seq)
{
    *stream = 0;
    if (!id || id->kind != JSON_KIND_STRING || id->raw.n < DIGITS_HEX64)
        return false;
    if (!digits_read_hex64(id->raw.p, stream))
        return false;
    *seq = 0; /* for a stream id without a number */
    return id->raw.n == DIGITS_HEX64 ||
           (id->raw.p[DIGITS_HEX64] == '-' &&
            str_to_u64(str_cut(id->raw, DIGITS_HEX64 + 1, id->raw.n), seq));
}

static int
compare_streams(const void *a, const void *b)
{
    uint64_t x = ((const struct source_stream *)a)->id, y = ((const struct source_stream *)b)->id;
    return (x > y) - (x < y);
}

const struct source_stream *
source_stream(const struct source *s, uint64_t id)
{
    const struct source_stream key = {.id = id};
    return s->stream_count == 0
               ? NULL
               : bsearch(&key, s->stream, s->stream_count, sizeof key, compare_streams);
}

bool
source_has(const struct source *s, uint64_t stream, uint64_t seq)
{
    const struct source_stream *at = source_stream(s, stream);
    return at && seq > at->floor;
}

/* Replaces the list of streams with the heads from GET /cluster, and keeps the known floors. */
static void
read_heads(struct source *s, const struct view *cluster)
{
    struct source_stream *old = s->stream, *all = NULL;
    size_t                count = 0;
    struct str            rest  = view_items(view_get(cluster, "heads"));
    struct json_value     item;
    struct view           head;
    while (view_next(&rest, &item)) {
        struct source_stream one = {0};
        uint64_t             unused;
        if (!view_open(&head, item.raw) ||
            !source_parse_id(view_get(&head, "stream"), &one.id, &unused) ||
            !view_get(&head, "head") || !json_u64(view_get(&head, "head"), &one.head))
            continue;
        const struct source_stream *before = source_stream(s, one.id);
        one.floor                          = before ? before->floor : 0;
        if (count % STREAMS_AT_A_TIME == 0)
            all = mem_resize(all, (count + STREAMS_AT_A_TIME) * sizeof *all);
        all[count++] = one;
    }
    if (all)
        qsort(all, count, sizeof *all, compare_streams);
    s->stream       = all;
    s->stream_count = count;
    mem_free(old);
}

/* GET /cluster shows the heads on disk.  A request for the list of topics comes first, because it
 * makes the broker write its deferred messages. */
static int
fetch_heads(struct source *s, struct buf *name)
{
    const struct hearsay_pair limit = {"limit", "1"};
    struct view               topics, cluster;
    int code = view_ask_with(&topics, s->h, s->command, "/topics", &limit, 1, false);
    if (code < 0)
        code = view_ask(&cluster, s->h, s->command, "/cluster", false);
    if (code >= 0)
        return code;
    read_heads(s, &cluster);
    s->is_unordered = view_get(&cluster, "engine") != NULL;
    snprintf(s->broker, sizeof s->broker, "%s", hearsay_broker(s->h));
    if (name)
        view_show(view_get(&cluster, "cluster"), name);
    return EXIT_OK;
}

/* ---- requests ---- */

/* Builds the filters for all topics.  "#" matches no topic that begins with '$' (MQTT-4.7.2-1), so
 * each first level of such topics gets a filter of its own, such as "$dead/#". */
static int
add_default_filters(struct source *s)
{
    const struct hearsay_pair param = {"prefix", "$"};
    struct view               all, topic;
    struct json_value         item;
    int code = view_ask_with(&all, s->h, s->command, "/topics", &param, 1, false);
    if (code >= 0)
        return code;
    struct str rest = view_items(view_get(&all, "topics"));
    CHECK(buf_add(&s->filters, STR("#\0")) == ERR_OK);
    s->filter_count = 1;
    while (view_next(&rest, &item)) {
        struct buf name;
        if (!view_open(&topic, item.raw))
            continue;
        buf_init(&name, 0);
        view_show(view_get(&topic, "topic"), &name);
        struct str level = str_cut(buf_str(&name), 0, str_index(buf_str(&name), '/'));
        bool       known = false;
        for (struct str at = buf_str(&s->filters); at.n > 0 && !known;) {
            struct str one = str_cut(at, 0, str_index(at, '\0'));
            known          = str_starts(one, level) && one.n == level.n + 2;
            at             = str_cut(at, one.n + 1, at.n);
        }
        if (!known && s->filter_count < SOURCE_FILTERS_MAX) {
            CHECK(buf_add(&s->filters, level) == ERR_OK);
            CHECK(buf_add(&s->filters, STR("/#\0")) == ERR_OK);
            s->filter_count++;
        } else if (!known) {
            fprintf(stderr,
                    "hearsay %s: more than %d kinds of topics begin with $: name them with "
                    "--topic\n",
                    s->command, SOURCE_FILTERS_MAX - 1);
            code = EXIT_ERROR;
        }
        buf_fini(&name);
    }
    const char *at = text_of(&s->filters);
    for (unsigned i = 0; i < s->filter_count; i++, at += strlen(at) + 1)
        s->filter[i] = at;
    return code == EXIT_ERROR ? code : EXIT_OK;
}

/* Sends a GET, and parses the answer into `all`.  The answer is copied to s->page, because other
 * requests may use the handle while the page is read.  Returns an exit code, or -1 without an error
 * message if the broker answers 404. */
static int
fetch_page(struct source *s, const char *path, const struct hearsay_pair *param, size_t count,
           struct view *all)
{
    const char         *body;
    size_t              n;
    enum hearsay_status status = hearsay_get(s->h, path, param, count, &body, &n);
    if (status != HEARSAY_OK)
        return hearsay_http_status(s->h) == 404 ? -1 : cli_fail(s->command, s->h, status);
    buf_reset(&s->page);
    CHECK(buf_add(&s->page, (struct str){(const uint8_t *)body, n}) == ERR_OK);
    if (n == 0 || view_open(all, buf_str(&s->page)))
        return EXIT_OK;
    fprintf(stderr, "hearsay %s: %s does not answer like a Hearsay broker\n", s->command,
            hearsay_broker(s->h));
    return EXIT_ERROR;
}

/* Applies the gaps of a page.  A gap at the start of a stream raises the stream's floor, and any
 * later gap counts as missing messages. */
static void
read_gaps(struct source *s, const struct view *all)
{
    struct str        rest = view_items(view_get(all, "gaps"));
    struct json_value item;
    struct view       gap;
    while (view_next(&rest, &item)) {
        uint64_t stream, unused, from = 0, to = 0;
        if (!view_open(&gap, item.raw) ||
            !source_parse_id(view_get(&gap, "stream"), &stream, &unused) ||
            !view_get(&gap, "from") || !json_u64(view_get(&gap, "from"), &from) ||
            !view_get(&gap, "to") || !json_u64(view_get(&gap, "to"), &to))
            continue;
        struct source_stream *at = (struct source_stream *)(uintptr_t)source_stream(s, stream);
        if (at && from <= at->floor + 1 && to > at->floor)
            at->floor = to;
        else if (!at || to > at->floor)
            s->missing += to - from + 1;
    }
}

/* Returns true if the cursor of `s` has reached or passed the head of every stream of `heads`. */
static bool
has_passed_heads(const struct source *s, const struct source *heads)
{
    struct vector seen = {0};
    uint64_t      stamp;
    const char   *why;
    size_t        passed = 0;
    if (cursor_decode(str_of(text_of(&s->cursor)), s->tag, &seen, &stamp, &why) == ERR_OK)
        for (uint32_t i = 0; i < seen.count; i++) {
            const struct source_stream *at = source_stream(heads, seen.at[i].stream);
            passed += at && seen.at[i].seq >= at->head;
        }
    mem_free(seen.at);
    return passed == heads->stream_count;
}

/* An empty answer means that the broker has waited for a second at the end of its log. */
bool
source_has_passed(const struct source *s, const struct source *later)
{
    return s->page.n == 0 || has_passed_heads(s, later);
}

/* Fetches the next page of the log.  An empty page means that the log has ended. */
static int
read_page(struct source *s)
{
    struct hearsay_pair param[PARAMS_MAX];
    struct view         all;
    size_t              count = 0;
    for (unsigned i = 0; i < s->filter_count; i++)
        param[count++] = (struct hearsay_pair){"filter", s->filter[i]};
    param[count++] = (struct hearsay_pair){"cursor", text_of(&s->cursor)};
    param[count++] = (struct hearsay_pair){"wait", s->follows ? "1" : "0"};
    int code       = fetch_page(s, "/topics", param, count, &all);
    s->rest        = (struct str){0};
    if (code != EXIT_OK || s->page.n == 0)
        return code;
    read_gaps(s, &all);
    s->rest = view_items(view_get(&all, "messages"));
    if (view_get(&all, "cursor"))
        set_text(&s->cursor, view_get(&all, "cursor")->raw);
    return EXIT_OK;
}

/* Fetches the next page of retained messages for the current filter.  Sets *more if another page
 * may follow. */
static int
read_retained(struct source *s, bool *more)
{
    const struct hearsay_pair from = {"from", text_of(&s->next)};
    struct view               all;
    struct buf                path;
    buf_init(&path, 0);
    CHECK(buf_addf(&path, "/retained/%s", s->filter[s->retained_filter_index]) == ERR_OK);
    CHECK(buf_add(&path, STR("\0")) == ERR_OK);
    int code = fetch_page(s, text_of(&path), &from, s->next.n > 0 ? 1 : 0, &all);
    buf_fini(&path);
    s->rest = (struct str){0};
    if (code != EXIT_OK) /* older releases have no /retained */
        return code < 0 ? EXIT_OK : code;
    s->rest                       = view_items(view_get(&all, "messages"));
    const struct json_value *next = view_get(&all, "next");
    *more                         = next && next->kind == JSON_KIND_STRING;
    if (*more) {
        uint8_t   *room = mem_new(next->raw.n + 1);
        struct str text;
        if (json_text(next, room, &text))
            set_text(&s->next, text);
        mem_free(room);
    }
    return EXIT_OK;
}

/* ---- iteration ---- */

/* Sets the cursor to the heads of the first `count` streams.  With `count` 0, the cursor has seen
 * nothing.  Unlike `earliest`, such a cursor makes the broker report the messages that retention
 * has removed as gaps. */
static void
reset_cursor(struct source *s, size_t count)
{
    struct vector seen = {.at = mem_new((count + 1) * sizeof *seen.at)};
    for (; seen.count < count; seen.count++)
        seen.at[seen.count] = (struct mark){s->stream[seen.count].id, s->stream[seen.count].head};
    buf_reset(&s->cursor);
    CHECK(cursor_encode(&s->cursor, s->tag, 0, &seen) == ERR_OK);
    CHECK(buf_add(&s->cursor, STR("\0")) == ERR_OK);
    s->rest = (struct str){0};
    mem_free(seen.at);
}

static int
init_source(struct source *s, const char *command, struct hearsay *h,
            const struct option_value *filter)
{
    *s = (struct source){.command = command, .h = h, .filter_count = filter->count};
    for (unsigned i = 0; i < filter->count && i < SOURCE_FILTERS_MAX; i++)
        s->filter[i] = filter->text[i];
    buf_init(&s->filters, 0);
    buf_init(&s->cursor, 0);
    buf_init(&s->page, 0);
    buf_init(&s->next, 0);
    if (filter->count > SOURCE_FILTERS_MAX) {
        fprintf(stderr, "hearsay %s: give at most %d topics\n", command, SOURCE_FILTERS_MAX);
        return EXIT_USAGE;
    }
    return EXIT_OK;
}

int
source_open_range(struct source *s, const char *command, struct hearsay *h,
                  const struct option_value *filter, const struct hearsay_range *range)
{
    int code = init_source(s, command, h, filter);
    if (code == EXIT_OK && filter->count == 0)
        code = add_default_filters(s);
    if (code != EXIT_OK)
        return code;
    s->state    = SOURCE_RANGE;
    s->expected = (uint64_t)range->last;

    const struct hearsay_subscribe topics = {.filter = s->filter, .filter_count = s->filter_count};
    enum hearsay_status            status = hearsay_subscribe_range(h, &topics, range);
    return status == HEARSAY_OK ? EXIT_OK : cli_fail(command, h, status);
}

int
source_open(struct source *s, const char *command, struct hearsay *h,
            const struct option_value *filter)
{
    struct buf cluster;
    buf_init(&cluster, 0);
    int code = init_source(s, command, h, filter);
    if (code == EXIT_OK)
        code = fetch_heads(s, &cluster);
    if (code == EXIT_OK && filter->count == 0)
        code = add_default_filters(s);
    if (code == EXIT_OK) {
        s->tag = cursor_cluster_tag(buf_str(&cluster));
        reset_cursor(s, 0);
        code = read_page(s); /* only to learn the floors from the gaps */
        reset_cursor(s, 0);
    }
    if (code == EXIT_OK && s->is_unordered) /* JetStream's heads are known only after a read */
        code = fetch_heads(s, NULL);
    for (size_t i = 0; i < s->stream_count; i++)
        s->expected += s->stream[i].head - s->stream[i].floor;
    buf_fini(&cluster);
    return code;
}

void
source_add_filter(struct source *s, const char *filter)
{
    for (unsigned i = 0; i < s->filter_count; i++)
        if (strcmp(s->filter[i], filter) == 0)
            return;
    if (s->filter_count < SOURCE_FILTERS_MAX)
        s->filter[s->filter_count++] = filter;
}

void
source_add_last(struct source *s)
{
    for (size_t i = 0; i < s->stream_count; i++)
        if (s->stream[i].floor > 0)
            s->last = (struct last_messages){
                .command = s->command, .h = s->h, .looks_at_all = s->is_unordered};
}

void
source_close(struct source *s)
{
    last_messages_fini(&s->last);
    buf_fini(&s->filters);
    buf_fini(&s->cursor);
    buf_fini(&s->page);
    buf_fini(&s->next);
    mem_free(s->stream);
    s->stream = NULL;
}

int
source_extend(struct source *s)
{
    if (s->is_unordered)
        reset_cursor(s, s->stream_count); /* return to the messages that were skipped */
    s->state        = SOURCE_LOG;
    s->is_last_page = false;
    return fetch_heads(s, NULL);
}

int
source_follow(struct source *s)
{
    struct str        rest = s->rest;
    struct json_value item;
    if (!s->follows && s->is_unordered)
        reset_cursor(s, s->stream_count); /* return to the messages that were skipped */
    s->follows = true;
    s->state   = SOURCE_LOG;
    return s->rest.n > 0 && view_next(&rest, &item) ? EXIT_OK : read_page(s);
}

/* Fetches the next page, or moves on to the next filter or to the end. */
static int
turn_page(struct source *s)
{
    bool more = false;
    if (s->follows || s->is_last_page) {
        s->state = SOURCE_ENDED;
        return EXIT_OK;
    }
    if (s->state == SOURCE_LAST) {
        const int code = last_messages_read(&s->last, &s->page, &more);
        s->rest        = buf_str(&s->page);
        s->state       = more ? SOURCE_LAST : SOURCE_LOG;
        return code;
    }
    int code = s->state == SOURCE_LOG ? read_page(s) : read_retained(s, &more);
    if (s->state == SOURCE_LOG && s->is_unordered)
        s->is_last_page = s->page.n == 0 || has_passed_heads(s, s);
    else if (s->state == SOURCE_LOG && s->rest.n == 0)
        s->state = SOURCE_ENDED;
    if (s->state == SOURCE_RETAINED && !more) {
        buf_reset(&s->next);
        s->retained_filter_index++;
    }
    return code;
}

/* Decides whether source_next() returns the message.  A retained or last message is skipped if
 * the log still has it.  After a failover to another broker, whose log may have a different order,
 * the noted heads no longer mark the end. */
static bool
should_return(struct source *s, const struct source_message *m)
{
    if (s->state == SOURCE_RETAINED || s->state == SOURCE_LAST)
        return !source_has(s, m->stream, m->seq);
    const struct source_stream *at = source_stream(s, m->stream);
    if (s->follows || (at && m->seq <= at->head) || strcmp(s->broker, hearsay_broker(s->h)) != 0)
        return true;
    if (s->is_unordered)
        return false;
    s->state = SOURCE_ENDED; /* this message and all later ones arrived after the start */
    return false;
}

static bool
next_of_range(struct source *s, struct source_message *m, int *code)
{
    struct hearsay_message got;
    enum hearsay_status    status;
    do /* a broker that stays silent makes this UNREACHABLE */
        status = hearsay_next(s->h, 1000, &got);
    while (status == HEARSAY_TIMEOUT);
    if (status != HEARSAY_OK) {
        *code = status == HEARSAY_END
                    ? range_report_unreadable(s->command, hearsay_unreadable(s->h))
                    : cli_fail(s->command, s->h, status);
        return false;
    }
    m->json = (struct str){(const uint8_t *)got.json, got.json_bytes};
    if (view_open(&m->view, m->json) &&
        source_parse_id(view_get(&m->view, "id"), &m->stream, &m->seq))
        return true;
    fprintf(stderr, "hearsay %s: %s does not answer like a Hearsay broker\n", s->command,
            hearsay_broker(s->h));
    *code = EXIT_ERROR;
    return false;
}

bool
source_next(struct source *s, struct source_message *m, int *code)
{
    struct json_value item;
    *code = EXIT_OK;
    if (s->state == SOURCE_RANGE)
        return next_of_range(s, m, code);
    while (s->state != SOURCE_ENDED && *code == EXIT_OK) {
        const struct str before = s->rest;
        if (view_next(&s->rest, &item)) {
            m->json = item.raw;
            if (!view_open(&m->view, item.raw) ||
                !source_parse_id(view_get(&m->view, "id"), &m->stream, &m->seq))
                continue;
            if (should_return(s, m))
                return true;
            if (s->state == SOURCE_ENDED)
                s->rest = before; /* keep the message for source_extend() */
        } else if (s->state == SOURCE_RETAINED && s->retained_filter_index == s->filter_count)
            s->state = s->last.h ? SOURCE_LAST : SOURCE_LOG;
        else
            *code = turn_page(s);
    }
    return false;
}
