/* move_groups.c - hands the work groups over to the new cluster; see move.h.
 *
 * A new group starts at the earliest message, so at first all copies are unfinished jobs there.  A
 * copy is finished unless the old group lists its original as unfinished.  The new group gets that
 * in the form of core/groups/groups_import.h, which has a *cut*:
 *
 *     copies in their order    x x x . x x | . . x . . .       x is finished
 *                                    ^     ^     ^
 *                                 open  through  done
 *
 * Workers finish jobs roughly in order, so the best cut leaves few exceptions on either side. */
#include "cli/data/move.h"

#include "cli/data/copy_line.h"
#include "core/groups/groups_jobs.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    PATH_BYTES = GROUP_NAME_BYTES_MAX + 48,
    /* The time in which a grant or a result that is on its way reaches every broker. */
    SETTLE_MS = 1000,
    POLL_MS   = 200,
};

#define NOTE_PAUSED "was paused at the old cluster"
#define NOTE_EXISTED "existed here before"

/* NOLINTBEGIN(bugprone-macro-parentheses): `g` is the name of a variable */
#define GROUPS_EACH(g, move)                                                                       \
    for (struct moved_group *g = (void *)(move)->groups.p;                                         \
         (g) && (uint8_t *)(g) < (move)->groups.p + (move)->groups.n; (g)++)
/* NOLINTEND(bugprone-macro-parentheses) */

static int
call_group(struct hearsay *h, const struct moved_group *g, const char *verb)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "/groups/%s/%s", g->name, verb);
    return move_post(h, path, STR(""), false);
}

/* ---- creating the new groups ---- */

static bool
find_group(const struct view *state, struct str name, struct view *group)
{
    struct json_value item;
    for (struct str rest = view_items(view_get(state, "groups"));
         view_next(&rest, &item) && view_open(group, item.raw);)
        if (view_has_text(group, "group", name))
            return true;
    return false;
}

static bool
is_paused(const struct view *group)
{
    return str_eq(view_raw(group, "paused"), STR("true"));
}

/* A hook's group, and the one that counts its dead letters, come with the hook's section. */
static bool
belongs_to_hook(const struct view *state, const struct view *group)
{
    struct view parent;
    return view_get(group, "hook") ||
           (view_get(group, "dead_letters_of") &&
            find_group(state, view_raw(group, "dead_letters_of"), &parent) &&
            view_get(&parent, "hook"));
}

static bool
is_movable(const struct view *state, const struct view *group)
{
    return group_name_is_valid(view_raw(group, "group")) && !belongs_to_hook(state, group);
}

static struct moved_group *
find_moved_group(const struct move *m, struct str name)
{
    GROUPS_EACH (g, m)
        if (str_eq(str_of(g->name), name))
            return g;
    return NULL;
}

static struct moved_group *
obtain_group(struct move *m, const struct view *old)
{
    struct moved_group  added = {.ordered_by     = view_count(old, "ordered_by"),
                                 .counts_letters = view_get(old, "dead_letters_of") != NULL};
    struct moved_group *known = find_moved_group(m, view_raw(old, "group"));
    if (known)
        return known;
    snprintf(added.name, sizeof added.name, "%.*s", STR_ARG(view_raw(old, "group")));
    (void)source_parse_id(view_get(old, "owner"), &added.owner, &(uint64_t){0});
    buf_append(&m->groups, (struct str){(const uint8_t *)&added, sizeof added});
    return (struct moved_group *)(void *)(m->groups.p + m->groups.n) - 1;
}

/* Corrects how the group was found, if an interrupted move has left a note. */
static int
read_note(const struct move *m, struct moved_group *g)
{
    struct buf        room = {0};
    struct view       page, note;
    struct json_value item;
    char              path[PATH_BYTES];
    snprintf(path, sizeof path, "/retained/" MOVE_NOTES "%s", g->name);
    const int  code = move_ask(m->to, path, NULL, 0, &room, &page);
    struct str rest = code == EXIT_OK ? view_items(view_get(&page, "messages")) : STR("");
    if (view_next(&rest, &item) && view_open(&note, item.raw)) {
        g->was_paused &= str_holds(view_raw(&note, "body"), STR(NOTE_PAUSED));
        g->has_existed = str_holds(view_raw(&note, "body"), STR(NOTE_EXISTED));
    }
    buf_fini(&room);
    return code;
}

/* An empty text removes the note. */
static int
write_note(const struct move *m, const struct moved_group *g, const char *text)
{
    char topic[PATH_BYTES];
    snprintf(topic, sizeof topic, MOVE_NOTES "%s", g->name);
    return move_retain(m->to, topic, str_of(text));
}

static int
define_group(const struct move *m, const struct moved_group *g, const struct view *old)
{
    static const char *const times[][2] = {
        {"lease", "lease_ms"}, {"retry", "retry_ms"}, {"alarm_after", "alarm_after_ms"}};
    static const char *const numbers[] = {"attempts", "in_flight", "per_worker", "ordered_by"};
    char                     path[PATH_BYTES];
    struct buf               body = {0};
    buf_sayf(&body, "{\"start\":\"earliest\",\"topics\":%.*s,\"alarm_dead\":%d",
             STR_ARG(view_raw(old, "topics")), view_get(old, "alarm_dead") != NULL);
    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        buf_sayf(&body, ",\"%s\":\"%llums\"", times[i][0],
                 (unsigned long long)view_count(old, times[i][1]));
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        buf_sayf(&body, ",\"%s\":%llu", numbers[i],
                 (unsigned long long)view_count(old, numbers[i]));
    buf_append(&body, STR("}"));
    snprintf(path, sizeof path, "/groups/%s", g->name);
    const int code = move_post(m->to, path, buf_str(&body), false);
    buf_fini(&body);
    return code;
}

static int
create_group(struct move *m, const struct view *old, const struct view *new_state)
{
    struct view new;
    const bool          exists = find_group(new_state, view_raw(old, "group"), &new);
    struct moved_group *g      = obtain_group(m, old);
    char                note[128];
    if (g->is_handed_over)
        return EXIT_OK;
    if (is_paused(old) && move_record_has(&m->record, MOVED_GROUP, str_of(g->name))) {
        if (!exists && !g->counts_letters)
            cli_sayf(
                m->o,
                "warning: the work group %s has been removed from --to since it was moved, and "
                "stays so. To move it again, resume it at --from first\n",
                g->name);
        g->is_handed_over = true;
        return EXIT_OK;
    }
    if (exists && (view_get(&new, "hook") || view_count(&new, "ordered_by") != g->ordered_by ||
                   !str_eq(view_raw(old, "topics"), view_raw(&new, "topics")))) {
        cli_sayf(m->o,
                 "--to has a work group %s with other topics or another ordered_by: remove it "
                 "first\n",
                 g->name);
        return EXIT_USAGE;
    }
    g->is_handed_over = exists && is_paused(old) && !is_paused(&new);
    if (g->is_handed_over)
        return EXIT_OK;
    g->was_paused  = is_paused(old);
    g->has_existed = exists;
    int code       = exists ? read_note(m, g) : EXIT_OK;
    snprintf(note, sizeof note, "this group is being moved; it %s, and %s",
             g->was_paused ? NOTE_PAUSED : "ran at the old cluster",
             g->has_existed ? NOTE_EXISTED : "is new here");
    if (code == EXIT_OK)
        code = write_note(m, g, note);
    if (code == EXIT_OK)
        code = define_group(m, g, old);
    return code == EXIT_OK ? call_group(m->to, g, "pause") : code;
}

int
move_create_groups(struct move *m, const struct view *old, const struct view *new)
{
    struct json_value item;
    struct view       group;
    int               code = EXIT_OK;
    for (struct str rest = view_items(view_get(old, "groups"));
         code == EXIT_OK && view_next(&rest, &item) && view_open(&group, item.raw);)
        if (is_movable(old, &group))
            code = create_group(m, &group, new);
    return code;
}

bool
move_finds_new_group(const struct move *m)
{
    struct json_value item;
    struct view       all, group;
    const char       *body;
    size_t            bytes;
    if (hearsay_get(m->from, "/groups", NULL, 0, &body, &bytes) != HEARSAY_OK ||
        !view_open(&all, str_of(body)))
        return false;
    for (struct str rest = view_items(view_get(&all, "groups"));
         view_next(&rest, &item) && view_open(&group, item.raw);)
        if (is_movable(&all, &group) && !find_moved_group(m, view_raw(&group, "group")))
            return true;
    return false;
}

/* ---- listing jobs ---- */

typedef void job_visitor(void *ctx, const struct view *job);

static int
visit_jobs(const struct move *m, struct hearsay *h, const struct moved_group *g, const char *state,
           job_visitor *visit, void *ctx)
{
    struct hearsay_pair param[] = {{"state", state}, {"limit", "1000"}, {"page", NULL}};
    struct buf          room = {0}, next = {0};
    struct view         page, job;
    struct json_value   item;
    char                path[PATH_BYTES];
    int                 code;
    snprintf(path, sizeof path, "/groups/%s/jobs", g->name);
    while ((code = move_ask(h, path, param, param[2].value ? 3 : 2, &room, &page)) == EXIT_OK) {
        if (view_get(&page, "partial")) {
            cli_sayf(
                m->o,
                "a member of %s does not answer, so it is uncertain which jobs of %s are "
                "finished: start and upgrade all members, or remove one with 'hearsay forget'\n",
                h == m->from ? "--from" : "--to", g->name);
            code = EXIT_ERROR;
            break;
        }
        for (struct str rest = view_items(view_get(&page, "jobs"));
             view_next(&rest, &item) && view_open(&job, item.raw);)
            visit(ctx, &job);
        if (!view_get(&page, "next"))
            break;
        buf_reset(&next);
        buf_sayf(&next, "%.*s%c", STR_ARG(view_raw(&page, "next")), '\0');
        param[2].value = (const char *)next.p;
    }
    buf_fini(&room);
    buf_fini(&next);
    return code;
}

/* ---- stopping the old groups ---- */

static void
count_job(void *count, const struct view *job)
{
    (void)job;
    ++*(unsigned long long *)count;
}

/* Sets *has_waited if the group had running jobs. */
static int
wait_for_workers(const struct move *m, const struct moved_group *g, bool *has_waited)
{
    for (bool has_said = false;; has_said = *has_waited = true, poll(NULL, 0, POLL_MS)) {
        unsigned long long count = 0;
        const int          code  = visit_jobs(m, m->from, g, "leased", count_job, &count);
        if (code != EXIT_OK || count == 0)
            return code;
        if (!has_said && !options_flag(m->o, "quiet"))
            fprintf(stderr, "waiting for the running jobs of %s: %llu\n", g->name, count);
    }
}

/* A broker that cannot tell the state of its jobs has to fail the move before any group stops. */
int
move_stop_groups(struct move *m)
{
    int  code      = EXIT_OK;
    bool must_wait = false;
    GROUPS_EACH (g, m)
        if (code == EXIT_OK && !g->is_handed_over)
            code = visit_jobs(m, m->from, g, "leased", count_job, &(unsigned long long){0});
    GROUPS_EACH (g, m)
        if (code == EXIT_OK && !g->is_handed_over) {
            code      = call_group(m->from, g, "pause");
            must_wait = true;
        }
    if (must_wait && !options_flag(m->o, "quiet"))
        fprintf(stderr, "the work groups are paused until they are handed over; if this command is "
                        "interrupted, run it again\n");
    while (code == EXIT_OK && must_wait) {
        must_wait = false;
        poll(NULL, 0, SETTLE_MS);
        GROUPS_EACH (g, m)
            if (code == EXIT_OK && !g->is_handed_over)
                code = wait_for_workers(m, g, &must_wait);
    }
    return code;
}

/* ---- the progress of the new groups ---- */

struct new_job {
    uint64_t    lamport, key;
    struct mark id;
    bool        is_finished;
};

struct transfer {
    const struct moved_group *group;
    const struct source      *source;
    struct id_set             unfinished; /* at --from */
    struct buf                jobs;       /* an array of struct new_job */
    struct buf                room;
    size_t                    finished_count;
};

static void
note_original(void *transfer, const struct view *job)
{
    struct mark id;
    if (source_parse_id(view_get(job, "id"), &id.stream, &id.seq))
        id_set_add(&((struct transfer *)transfer)->unfinished, id);
}

/* A group that has existed may also have copies from a third cluster. */
static void
note_copy(void *transfer, const struct view *job)
{
    struct transfer *t     = transfer;
    struct new_job   added = {.lamport = view_count(job, "lamport")};
    struct mark      original;
    if (!source_parse_id(view_get(job, "id"), &added.id.stream, &added.id.seq))
        return;
    added.is_finished = copy_line_find_id(job, TARGET_COPY_OF, &original) &&
                        !id_set_has(&t->unfinished, original) &&
                        (!t->group->has_existed || source_stream(t->source, original.stream));
    if (t->group->ordered_by > 0)
        added.key = ordering_key_of_topic(view_text(job, "topic", &t->room), t->group->ordered_by);
    t->finished_count += added.is_finished;
    buf_append(&t->jobs, (struct str){(const uint8_t *)&added, sizeof added});
}

static int
compare_jobs(const void *a, const void *b)
{
    const struct new_job *x = a, *y = b;
    return x->lamport != y->lamport ? (x->lamport > y->lamport) - (x->lamport < y->lamport)
                                    : mark_compare(x->id, y->id);
}

/* Returns the number of jobs before the cut with the fewest exceptions that a broker accepts, or
 * SIZE_MAX if there is no such cut. */
static size_t
choose_cut(const struct new_job *job, size_t count, size_t finished_count)
{
    size_t best = SIZE_MAX, fewest = SIZE_MAX, open = 0, done = finished_count;
    for (size_t cut = 0; cut <= count && open <= GROUP_OPEN_MAX; cut++) {
        if (done <= GROUP_DONE_AHEAD_MAX && open + done < fewest) {
            best   = cut;
            fewest = open + done;
        }
        if (cut < count) {
            open += !job[cut].is_finished;
            done -= job[cut].is_finished;
        }
    }
    return best;
}

static void
write_progress(const struct new_job *job, size_t count, size_t cut, struct buf *lines)
{
    struct vector through = {0};
    char          id[MARK_TEXT_BYTES];
    for (size_t i = 0; i < cut; i++)
        (void)!vector_raise(&through, job[i].id); /* without its stream, a job is listed singly */
    for (uint32_t i = 0; i < through.count; i++) {
        mark_text(through.at[i], id);
        buf_sayf(lines, "through %s\n", id);
    }
    for (size_t i = 0; i < count; i++) {
        if (job[i].is_finished == vector_has(&through, job[i].id))
            continue;
        mark_text(job[i].id, id);
        buf_sayf(lines, "%s %s", job[i].is_finished ? "done" : "open", id);
        if (!job[i].is_finished && job[i].key != 0)
            buf_sayf(lines, " %016llx", (unsigned long long)job[i].key);
        buf_append(lines, STR("\n"));
    }
    vector_fini(&through);
}

static int
send_progress(const struct move *m, struct transfer *t)
{
    struct new_job *job   = (void *)t->jobs.p;
    const size_t    count = t->jobs.n / sizeof *job;
    char            path[PATH_BYTES];
    if (count > 0)
        qsort(job, count, sizeof *job, compare_jobs);
    const size_t cut = choose_cut(job, count, t->finished_count);
    if (cut == SIZE_MAX) {
        cli_sayf(m->o,
                 "the finished jobs of %s lie among more than 10,000 unfinished ones. Resume it at "
                 "--from, let its workers shorten the backlog, and move again\n",
                 t->group->name);
        return EXIT_ERROR;
    }
    buf_reset(&t->room);
    buf_sayf(&t->room, "owner %016llx\n", (unsigned long long)t->group->owner);
    write_progress(job, count, cut, &t->room);
    snprintf(path, sizeof path, "/move/groups/%s", t->group->name);
    return move_post(m->to, path, buf_str(&t->room), true);
}

static void
report_group(const struct move *m, const struct transfer *t)
{
    const size_t count = t->jobs.n / sizeof(struct new_job) - t->finished_count;
    const char  *name  = t->group->name;
    if (t->group->counts_letters)
        return;
    if (!options_flag(m->o, "quiet"))
        fprintf(stderr, "work group %s is paused at --from, and has %zu unfinished job%s at --to\n",
                name, count, count == 1 ? "" : "s");
    if (t->group->has_existed && count < t->unfinished.hashes.count)
        cli_sayf(m->o,
                 "warning: --to already had the work group %s, which may have skipped or finished "
                 "jobs that are unfinished at --from. If it has skipped them, remove it there, and "
                 "move again\n",
                 name);
    if (t->group->was_paused)
        cli_sayf(m->o,
                 "warning: %s was paused at --from, so it stays paused at --to until you run "
                 "'hearsay groups resume %s' there\n",
                 name, name);
}

/* A group that --to already had is left out of the record, so that it can be removed there and
 * moved again. */
static int
start_group(struct move *m, struct moved_group *g, const struct source *source)
{
    struct transfer t    = {.group = g, .source = source};
    int             code = visit_jobs(m, m->from, g, "unfinished", note_original, &t);
    if (code == EXIT_OK)
        code = visit_jobs(m, m->to, g, "unfinished", note_copy, &t);
    if (code == EXIT_OK)
        code = send_progress(m, &t);
    if (code == EXIT_OK && !g->was_paused)
        code = call_group(m->to, g, "resume");
    if (code == EXIT_OK && !g->has_existed)
        move_record_add(&m->record, MOVED_GROUP, str_of(g->name));
    if (code == EXIT_OK)
        code = move_record_save(&m->record, m->to);
    if (code == EXIT_OK)
        code = write_note(m, g, "");
    if (code == EXIT_OK)
        report_group(m, &t);
    g->is_handed_over = code == EXIT_OK;
    map_fini(&t.unfinished.hashes);
    buf_fini(&t.jobs);
    buf_fini(&t.room);
    return code;
}

int
move_start_groups(struct move *m, const struct source *source)
{
    int code = EXIT_OK;
    GROUPS_EACH (g, m)
        if (code == EXIT_OK && !g->is_handed_over)
            code = start_group(m, g, source);
    return code;
}
