#include "cli/history/uses.h"

#include "base/arena.h"
#include "cli/history/section_move.h"
#include "cli/print/plain.h"
#include "cli/pubsub/retained.h"
#include "client/handle.h"
#include "codec/http_url.h"
#include "codec/json_write.h"
#include "core/topics/filter.h"

#include <stdio.h>

#define BOARDS "$boards/"
#define NAMES "$names/"

enum { BOARD_BYTES_MAX = 64000 };

struct job {
    struct hearsay    *broker;
    struct replacement r;
    bool               moves;
    struct arena       arena;
    FILE              *report;
    unsigned           movable_count;
    int                code;
};

/* `problem` is empty if the use can be moved. */
static void
note_use(struct job *j, struct str kind, struct str name, struct str problem)
{
    struct buf line = {0};
    plain_add(&line, name, PLAIN_LINE);
    buf_append(&line, problem.n > 0 ? STR(": ") : STR(""));
    plain_add(&line, problem, PLAIN_LINE);
    fprintf(j->report, "%s: %.*s %.*s\n", j->moves && problem.n == 0 ? "moved" : "left behind",
            STR_ARG(kind), STR_ARG(buf_str(&line)));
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

static bool
check_reading(struct job *j, const char *what, enum hearsay_status status)
{
    if (status != HEARSAY_OK)
        fprintf(stderr, "hearsay rename: cannot check %s: %.*s\n", what,
                STR_ARG(check_status(j, status)));
    return status == HEARSAY_OK;
}

/* Calls `visit` for each object in a list of the broker's answer. */
static void
visit_list(struct job *j, const char *path, const char *key,
           void (*visit)(struct job *, const struct view *))
{
    const char       *body;
    size_t            bytes;
    struct view       v;
    struct json_value item;
    if (!check_reading(j, path, hearsay_call(j->broker, "GET", path, &body, &bytes)) ||
        !view_open(&v, arena_copy(&j->arena, str_of(body))))
        return;
    for (struct str rest = view_items(view_get(&v, key));
         view_next(&rest, &item) && view_open(&v, item.raw);)
        visit(j, &v);
}

/* A broker knows only the names of the sections in the files of its peers. */
static void
visit_difference(struct job *j, const struct view *v)
{
    if (str_lists(STR("alarm, republish, hook"), view_raw(v, "kind")) &&
        !view_has_text(v, "how", STR("only_here")))
        fprintf(j->report, "not checked: %.*s %.*s at the broker %.*s\n",
                STR_ARG(view_raw(v, "kind")), STR_ARG(view_raw(v, "name")),
                STR_ARG(view_raw(v, "broker")));
}

static void
warn_of_absent_member(struct job *j, const struct view *member)
{
    bool is_reachable;
    if (json_bool(view_get(member, "reachable"), &is_reachable) && !is_reachable)
        fprintf(j->report,
                "warning: the broker %.*s is unreachable, and may have alarms or boards that "
                "still use the old name: repeat this command when it is back\n",
                STR_ARG(view_raw(member, "address")));
}

static void
visit_mute(struct job *j, const struct view *v)
{
    const struct str filter = copy_member(j, v, "topic");
    if (filter_match(filter, j->r.from.topic) && !filter_match(filter, j->r.to.topic))
        note_use(j, STR("mute"), view_raw(v, "alarm"), STR("it does not cover the new topic"));
}

static void
warn_of_unwatched_silence(struct job *j, const struct view *section)
{
    struct view options;
    struct buf  path = {0};
    const char *body;
    buf_sayf(&path, "/latest/");
    CHECK(http_path_encode(&path, j->r.to.topic) == ERR_OK);
    buf_append(&path, STR("\0"));
    if (view_open(&options, view_raw(section, "options")) && view_get(&options, "silent") &&
        hearsay_call(j->broker, "GET", (const char *)path.p, &body, &(size_t){0}) != HEARSAY_OK)
        fprintf(j->report,
                "warning: alarm %.*s cannot watch the new topic before its first message\n",
                STR_ARG(view_raw(section, "name")));
    buf_fini(&path);
}

static void
visit_section(struct job *j, const struct view *v)
{
    const struct str kind = view_raw(v, "kind"), name = view_raw(v, "name");
    struct buf       options = {0};
    const char      *problem = section_move(v, &j->r, &options), *body;
    char             path[256], tag[32];
    snprintf(path, sizeof path, "/sections/%.*s/%.*s", STR_ARG(kind), STR_ARG(name));
    snprintf(tag, sizeof tag, "\"%.*s\"", STR_ARG(view_raw(v, "version")));
    const struct request_call put = {"PUT", path, .type = "application/json",
                                     .body = buf_str(&options), .condition = {"If-Match", tag}};
    if (problem && view_has_text(v, "source", STR("file")))
        note_use(j, kind, name, STR("change it in the configuration file"));
    else if (problem && !*problem && j->moves)
        note_use(j, kind, name, check_status(j, handle_call(j->broker, &put, &body, &(size_t){0})));
    else if (problem)
        note_use(j, kind, name, str_of(problem));
    if (problem && !*problem && j->moves)
        warn_of_unwatched_silence(j, v);
    buf_fini(&options);
}

/* ---- retained messages ---- */

static bool
collect_message(void *list, const struct hearsay_message *m)
{
    if (m->body_bytes <= BOARD_BYTES_MAX)
        buf_sayf(list, "%s%c%.*s%c", m->topic, 0, (int)m->body_bytes, (const char *)m->body, 0);
    return true;
}

/* Returns the topic and the body of each message, each with a zero byte at its end.  After a
 * failure, the pointer is NULL. */
static struct str
read_messages(struct job *j, const char *filter)
{
    struct buf list = {0}, cursor = {0};
    struct str copy = {0};
    if (check_reading(j, filter,
                      retained_read(j->broker, filter, true, collect_message, &list, &cursor)))
        copy = arena_copy(&j->arena, buf_str(&list));
    buf_fini(&list);
    buf_fini(&cursor);
    return copy;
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
    const struct str next  = j->r.to.field.p ? j->r.to.field : field;
    if (filter_problem(topic) || !filter_match(topic, j->r.from.topic) ||
        (j->r.from.field.p && !str_eq(field, j->r.from.field)))
        return;
    if (!filter_is_literal(topic)) {
        if (!filter_match(topic, j->r.to.topic) || !str_eq(field, next))
            b->problem = STR("the filter of a chart does not match the new sensor");
        return;
    }
    size_t at = (size_t)(object.p - b->rest.p);
    buf_sayf(&b->moved, "%.*s{\"topic\":", (int)at, (const char *)b->rest.p);
    CHECK(json_add_text(&b->moved, j->r.to.topic) == ERR_OK);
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
visit_board(struct job *j, struct str topic, struct str body)
{
    const struct str  name = str_cut(topic, strlen(BOARDS), topic.n);
    struct board      b    = {.rest = body};
    struct view       v;
    struct json_value item, source;
    for (struct str items = view_items(view_open(&v, body) ? view_get(&v, "items") : NULL);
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
                     : write_message(j, (const char *)topic.p, buf_str(&b.moved)));
    }
    if (b.problem.n > 0)
        note_use(j, STR("board"), name, b.problem);
    buf_fini(&b.moved);
}

/* The old topic loses its name, because topics with the same name count as one device. */
static void
visit_name(struct job *j)
{
    char from[TOPIC_BYTES_MAX + sizeof NAMES], to[sizeof from];
    snprintf(from, sizeof from, NAMES "%.*s", STR_ARG(j->r.from.topic));
    snprintf(to, sizeof to, NAMES "%.*s", STR_ARG(j->r.to.topic));
    const struct str old = topic_problem(str_of(from)) ? STR("") : read_messages(j, from);
    if (old.n == 0 || strcmp(from, to) == 0)
        return;
    const struct str taken = read_messages(j, to);
    struct str problem = j->r.from.field.p || !taken.p ? STR("name the new sensor in the web UI")
                         : taken.n > 0
                             ? STR("the new topic has a name of its own")
                             : write_message(j, to, str_cut(old, strlen(from) + 1, old.n - 1));
    note_use(j, STR("name"), str_of(from),
             problem.n > 0 ? problem : write_message(j, from, STR("")));
}

int
uses_report(struct hearsay *h, const struct options *o, const struct view *rename)
{
    struct job j = {h, .moves = options_flag(o, "move"),
                    .report = options_flag(o, "json") ? stderr : stdout};
    if (series_name_parse(str_of(o->operand[0]), &j.r.from) ||
        series_name_parse(str_of(o->operand[1]), &j.r.to))
        return EXIT_OK;
    j.r.factor = arena_copy(&j.arena, view_raw(rename, "factor"));
    if (j.moves)
        visit_list(&j, "/cluster", "members", warn_of_absent_member);
    visit_list(&j, "/cluster", "differences", visit_difference);
    visit_list(&j, "/sections", "sections", visit_section);
    visit_list(&j, "/alarms", "muted", visit_mute);
    bool is_in_place = strcmp(o->operand[0], o->operand[1]) == 0;
    for (struct str rest = is_in_place ? STR("") : read_messages(&j, BOARDS "+"); rest.n > 0;) {
        const struct str topic = str_take_until(&rest, '\0');
        visit_board(&j, topic, str_take_until(&rest, '\0'));
    }
    visit_name(&j);
    if (j.movable_count > 0 && !j.moves)
        fprintf(j.report, "To move what is shared, repeat this command with --move.\n");
    else if (j.movable_count > 0 && j.r.factor.n > 0)
        fprintf(j.report, "Expressions allow for the factor. Check the units of tiles, names and "
                          "unchanged copies.\n");
    arena_fini(&j.arena);
    return j.code != EXIT_OK ? j.code : cli_finish("rename");
}
