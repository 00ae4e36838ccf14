#include "cli/history/uses.h"

#include "base/arena.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"
#include "cli/pubsub/retained.h"
#include "client/handle.h"
#include "codec/json_write.h"
#include "core/topics/filter.h"
#include "history/series/renames.h"

#include <stdio.h>

#define BOARDS "$boards/"
#define NAMES "$names/"

enum { BOARD_BYTES_MAX = 64000, NOT_FOUND = 404 };

struct job {
    struct hearsay    *broker;
    struct series_name from, to;
    bool               moves;
    struct arena       arena;
    struct buf         report;
    unsigned           movable_count;
    int                code;
};

/* `problem` is empty if the use can be moved. */
static void
note_use(struct job *j, struct str kind, struct str name, struct str problem)
{
    struct buf line = {0};
    buf_sayf(&line, "%s %.*s %.*s%s%.*s",
             j->moves && problem.n == 0 ? "moved:" : "left behind:", STR_ARG(kind), STR_ARG(name),
             problem.n > 0 ? ": " : "", STR_ARG(problem));
    plain_add(&j->report, buf_str(&line), PLAIN_LINE);
    buf_sayf(&j->report, "\n");
    buf_fini(&line);
    j->movable_count += problem.n == 0;
}

/* Returns why a request has failed, or an empty text. */
static struct str
check_status(struct job *j, enum hearsay_status status)
{
    if (status == HEARSAY_OK)
        return STR("");
    if (j->moves)
        j->code = cli_exit_code(status);
    return str_of(hearsay_text(j->broker));
}

/* A zero byte follows the result. */
static struct str
copy_member(struct job *j, const struct view *v, const char *key)
{
    struct buf       room = {0};
    const struct str text = arena_copy(&j->arena, view_text(v, key, &room));
    buf_fini(&room);
    return text;
}

static const char *
join(struct job *j, const char *prefix, struct str rest)
{
    size_t bytes = strlen(prefix) + rest.n + 1;
    char  *text  = arena_take(&j->arena, bytes);
    snprintf(text, bytes, "%s%.*s", prefix, STR_ARG(rest));
    return text;
}

static void
visit_sections(struct job *j, struct str from, struct str to)
{
    const struct hearsay_pair names[] = {{"from", join(j, "", from)}, {"to", join(j, "", to)}};
    const struct request_call search  = {"POST", "/uses", names, .param_count = 2};
    const char               *body;
    size_t                    bytes;
    struct view               answer, use;
    struct json_value         item;
    const struct str failure = check_status(j, handle_call(j->broker, &search, &body, &bytes));
    if (failure.n > 0 || !view_open(&answer, arena_copy(&j->arena, str_of(body)))) {
        fprintf(stderr, "hearsay rename: check alarms and other sections yourself: %s\n",
                hearsay_http_status(j->broker) == NOT_FOUND
                    ? "this broker is too old to search them"
                    : hearsay_text(j->broker));
        return;
    }
    for (struct str rest = view_items(view_get(&answer, "sections"));
         view_next(&rest, &item) && view_open(&use, item.raw);) {
        const struct str kind = copy_member(j, &use, "kind"), name = copy_member(j, &use, "name");
        struct str       problem = copy_member(j, &use, "problem");
        char             path[256], tag[32];
        snprintf(path, sizeof path, "/sections/%.*s/%.*s", STR_ARG(kind), STR_ARG(name));
        snprintf(tag, sizeof tag, "\"%.*s\"", STR_ARG(view_raw(&use, "version")));
        const struct request_call put = {"PUT", path, .type = "text/plain",
                                         .body      = copy_member(j, &use, "text"),
                                         .condition = {"If-Match", tag}};
        if (j->moves && problem.n == 0)
            problem = check_status(j, handle_call(j->broker, &put, &body, &bytes));
        note_use(j, kind, name, problem);
    }
}

/* ---- retained messages ---- */

struct message {
    struct str      topic, body;
    struct message *next;
};

struct collector {
    struct arena    *arena;
    struct message **end;
};

static bool
collect_message(void *data, const struct hearsay_message *m)
{
    struct collector *c = data;
    if (m->body_bytes > BOARD_BYTES_MAX)
        return true;
    struct message *copy = arena_take(c->arena, sizeof *copy);
    copy->topic          = arena_copy(c->arena, str_of(m->topic));
    copy->body           = arena_copy(c->arena, (struct str){m->body, m->body_bytes});
    *c->end              = copy;
    c->end               = &copy->next;
    return true;
}

/* Returns false after it has reported a failure. */
static bool
read_messages(struct job *j, const char *filter, struct message **list)
{
    struct collector c      = {&j->arena, list};
    struct buf       cursor = {0};
    const struct str failure =
        check_status(j, retained_read(j->broker, filter, true, collect_message, &c, &cursor));
    buf_fini(&cursor);
    if (failure.n > 0)
        fprintf(stderr, "hearsay rename: cannot check boards and names: %.*s\n", STR_ARG(failure));
    return failure.n == 0;
}

/* Returns why the message was not stored, or an empty text. */
static struct str
write_message(struct job *j, const char *topic, struct str body)
{
    const struct hearsay_publish p = {topic, body.p, body.n, .type = "application/json"};
    struct hearsay_receipt       receipt;
    hearsay_set_retain(j->broker, 1);
    return j->moves ? check_status(j, hearsay_publish(j->broker, &p, &receipt)) : STR("");
}

struct board {
    struct str rest; /* the part of the message that `moved` lacks */
    struct buf moved;
    struct str problem;
};

/* `object` is a tile, or one series of a chart. */
static void
move_source(struct job *j, struct board *b, struct str object)
{
    struct view source;
    if (!view_open(&source, object))
        return;
    const struct str topic = copy_member(j, &source, "topic");
    const struct str field = copy_member(j, &source, "field");
    const struct str next  = j->to.field.p ? j->to.field : field;
    if (filter_problem(topic) || !filter_match(topic, j->from.topic) ||
        (j->from.field.p && !str_eq(field, j->from.field)))
        return;
    if (!filter_is_literal(topic)) {
        if (!filter_match(topic, j->to.topic) || !str_eq(field, next))
            b->problem = STR("the filter of a chart does not match the new sensor");
        return;
    }
    size_t at = (size_t)(object.p - b->rest.p);
    buf_sayf(&b->moved, "%.*s{\"topic\":", (int)at, (const char *)b->rest.p);
    CHECK(json_add_text(&b->moved, j->to.topic) == ERR_OK);
    buf_sayf(&b->moved, ",\"field\":");
    CHECK(json_add_text(&b->moved, next) == ERR_OK);
    for (const struct json_member *m = source.all.at; m < source.all.at + source.all.count; m++) {
        const char *quote = m->value.kind == JSON_KIND_STRING ? "\"" : "";
        if (&m->value != view_get(&source, "topic") && &m->value != view_get(&source, "field"))
            buf_sayf(&b->moved, ",\"%.*s\":%s%.*s%s", STR_ARG(m->key), quote, STR_ARG(m->value.raw),
                     quote);
    }
    b->rest = str_cut(b->rest, at + object.n - 1, b->rest.n);
}

static void
visit_board(struct job *j, const struct message *m)
{
    const struct str  name = str_cut(m->topic, strlen(BOARDS), m->topic.n);
    struct board      b    = {.rest = m->body};
    struct view       v;
    struct json_value item, source;
    for (struct str items = view_items(view_open(&v, m->body) ? view_get(&v, "items") : NULL);
         view_next(&items, &item);) {
        struct str series = view_items(view_open(&v, item.raw) ? view_get(&v, "series") : NULL);
        if (series.n == 0)
            move_source(j, &b, item.raw);
        while (view_next(&series, &source))
            move_source(j, &b, source.raw);
    }
    if (b.moved.n > 0) {
        buf_append(&b.moved, b.rest);
        note_use(j, STR("board"), name,
                 b.moved.n > BOARD_BYTES_MAX
                     ? STR("it would be larger than 64 KB")
                     : write_message(j, (const char *)m->topic.p, buf_str(&b.moved)));
    }
    if (b.problem.n > 0)
        note_use(j, STR("board"), name, b.problem);
    buf_fini(&b.moved);
}

/* The old topic loses its name, because topics with the same name count as one device. */
static void
visit_name(struct job *j)
{
    const char     *from = join(j, NAMES, j->from.topic), *to = join(j, NAMES, j->to.topic);
    struct message *old = NULL, *taken = NULL;
    struct view     v;
    if (topic_problem(str_of(from)) || !read_messages(j, from, &old) || !old ||
        !read_messages(j, to, &taken))
        return;
    if (j->from.field.p && !(view_open(&v, old->body) && view_open(&v, view_raw(&v, "fields")) &&
                             json_member(&v.all, j->from.field)))
        return;
    struct str problem = j->from.field.p ? STR("name the new field in the web UI")
                         : taken && !str_eq(taken->body, old->body)
                             ? STR("the new topic has a name of its own")
                             : write_message(j, to, old->body);
    if (problem.n == 0)
        problem = write_message(j, from, STR(""));
    note_use(j, STR("name"), str_of(from), problem);
}

int
uses_report(struct hearsay *h, const struct options *o, struct str from, struct str to)
{
    struct job      j      = {.broker = h, .moves = options_flag(o, "move")};
    struct message *boards = NULL;
    if (str_eq(from, to) || series_name_parse(from, &j.from) || series_name_parse(to, &j.to))
        return EXIT_OK;
    visit_sections(&j, from, to);
    read_messages(&j, BOARDS "+", &boards);
    for (; boards; boards = boards->next)
        visit_board(&j, boards);
    visit_name(&j);
    if (j.movable_count > 0 && !j.moves)
        buf_sayf(&j.report, "To move what is shared, repeat this command with --move.\n");
    if (j.report.n > 0 && options_text(o, "factor"))
        buf_sayf(&j.report, "The factor does not apply to limits and units: adjust them.\n");
    if (j.report.n > 0)
        fprintf(options_flag(o, "json") ? stderr : stdout, "%.*s", STR_ARG(buf_str(&j.report)));
    buf_fini(&j.report);
    arena_fini(&j.arena);
    return j.code != EXIT_OK ? j.code : cli_finish("rename");
}
