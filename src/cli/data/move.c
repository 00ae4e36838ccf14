#include "cli/data/move.h"

#include "base/hash.h"
#include "cli/data/copy_line.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"

#include <stdio.h>

#define NAME "copy"
#define NO_SECRET "00000000000000000000000000000000"

/* ---- sets of ids ---- */

static uint64_t
hash_id(struct mark id)
{
    return hash64((struct str){(const uint8_t *)&id, sizeof id});
}

void
id_set_add(struct id_set *set, struct mark id)
{
    if (!id_set_has(set, id))
        map_add(&set->hashes, hash_id(id), set);
}

bool
id_set_has(const struct id_set *set, struct mark id)
{
    return map_get(&set->hashes, hash_id(id)) != NULL;
}

/* ---- requests ---- */

int
move_ask(struct hearsay *h, const char *path, const struct hearsay_pair *param, size_t count,
         struct buf *room, struct view *v)
{
    const char               *body;
    size_t                    bytes;
    const enum hearsay_status status = hearsay_get(h, path, param, count, &body, &bytes);
    if (status != HEARSAY_OK)
        return cli_fail(NAME, h, status);
    buf_reset(room);
    buf_append(room, (struct str){(const uint8_t *)body, bytes});
    if (view_open(v, buf_str(room)))
        return EXIT_OK;
    fprintf(stderr, "hearsay " NAME ": %s does not answer like a Hearsay broker\n",
            hearsay_broker(h));
    return EXIT_ERROR;
}

int
move_post(struct hearsay *h, const char *path, struct str body, bool is_text)
{
    const struct hearsay_request r = {"POST", path, is_text ? "text/plain" : NULL, body.p, body.n};
    const char                  *answer;
    size_t                       bytes;
    const enum hearsay_status    status = hearsay_send(h, &r, &answer, &bytes);
    return status == HEARSAY_OK ? EXIT_OK : cli_fail(NAME, h, status);
}

int
move_retain(struct hearsay *h, const char *topic, struct str body)
{
    const struct hearsay_publish message = {.topic = topic, .body = body.p, .body_bytes = body.n};
    hearsay_set_retain(h, 1);
    const enum hearsay_status status = hearsay_publish(h, &message, &(struct hearsay_receipt){0});
    hearsay_set_retain(h, 0);
    return status == HEARSAY_OK ? EXIT_OK : cli_fail(NAME, h, status);
}

/* The answers of both brokers to GET /move. */
struct states {
    struct buf  room[2];
    struct view old, new;
};

static int
fetch_states(const struct move *m, struct states *s)
{
    const int code = move_ask(m->from, "/move", NULL, 0, &s->room[0], &s->old);
    return code == EXIT_OK ? move_ask(m->to, "/move", NULL, 0, &s->room[1], &s->new) : code;
}

static void
free_states(struct states *s)
{
    buf_fini(&s->room[0]);
    buf_fini(&s->room[1]);
}

/* ---- users ---- */

/* The broker sorts its users by name.  Returns the object of the one with this name, or an empty
 * text, and leaves *rest at the first user whose name is not lower. */
static struct str
seek_user(struct str *rest, struct str name)
{
    struct json_value item;
    struct view       user;
    struct buf        room  = {0};
    int               order = 1;
    for (struct str next = *rest; view_next(&next, &item) && view_open(&user, item.raw);
         *rest           = next)
        if ((order = str_compare(view_text(&user, "name", &room), name)) >= 0)
            break;
    buf_fini(&room);
    return order == 0 ? item.raw : STR("");
}

static int
add_user(const struct move *m, struct str name, struct str object)
{
    struct buf path = {0}, body = {0};
    buf_sayf(&path, "/users/%.*s%c", STR_ARG(name), '\0');
    buf_sayf(&body, "{\"add\":true,%.*s", STR_ARG(str_cut(object, 1, object.n)));
    const int code = move_post(m->to, (const char *)path.p, buf_str(&body), false);
    buf_fini(&path);
    buf_fini(&body);
    return code;
}

static void
warn_of_user(const struct move *m, const struct view *user, const char *problem)
{
    struct buf name = {0};
    view_show(view_get(user, "name"), &name);
    cli_sayf(m->o, "warning: the user '%.*s' %s\n", STR_ARG(buf_str(&name)), problem);
    buf_fini(&name);
}

static void
name_removed_users(const struct move *m, struct str present)
{
    struct json_value item;
    struct view       user;
    struct buf        room = {0};
    for (struct str rest = buf_str(&m->users);
         view_next(&rest, &item) && view_open(&user, item.raw);)
        if (seek_user(&present, view_text(&user, "name", &room)).n == 0)
            warn_of_user(m, &user, "has been removed from --from, so remove it from --to as well");
    buf_fini(&room);
}

/* Changes no user that --to has. */
static int
add_missing_users(struct move *m, const struct states *s)
{
    const struct str   all      = view_items(view_get(&s->old, "users"));
    struct str         existing = view_items(view_get(&s->new, "users"));
    struct str         rest = all, earlier = buf_str(&m->users);
    struct json_value  item;
    struct view        user;
    struct buf         room  = {0};
    unsigned long long count = 0;
    int                code  = EXIT_OK;
    while (code == EXIT_OK && view_next(&rest, &item) && view_open(&user, item.raw)) {
        const struct str name = view_text(&user, "name", &room), rival = seek_user(&existing, name);
        const struct str before = seek_user(&earlier, name);
        if (rival.n == 0 && !move_record_has(&m->record, MOVED_USER, name)) {
            code = add_user(m, name, item.raw);
            count++;
        } else if (rival.n == 0 && before.n == 0) {
            warn_of_user(m, &user, "has been removed from --to since it was carried, and stays so");
        } else if (rival.n > 0 && !str_eq(rival, item.raw) && !str_eq(before, item.raw)) {
            warn_of_user(m, &user, "has another secret or other rights at --to, and keeps those");
        }
        if (code == EXIT_OK)
            move_record_add(&m->record, MOVED_USER, name);
    }
    buf_fini(&room);
    if (code != EXIT_OK)
        return code;
    if (count > 0 && !options_flag(m->o, "quiet"))
        fprintf(stderr, "users carried: %llu\n", count);
    name_removed_users(m, all);
    buf_reset(&m->users);
    buf_append(&m->users, all);
    return move_record_save(&m->record, m->to);
}

/* ---- delayed messages ---- */

void
move_note_delayed(struct move *m, const struct view *message)
{
    struct mark id;
    if (copy_line_find_id(message, COPY_OF_DELAYED, &id))
        id_set_add(&m->delayed, id);
    if (copy_line_find_id(message, COPY_DELAYED_ID, &id))
        id_set_add(&m->delayed, id);
}

/* The record also has the messages that were cancelled at --to, but it is saved only after all of
 * them are sent. */
static bool
is_carried(const struct move *m, struct mark id)
{
    char text[MARK_TEXT_BYTES];
    mark_text(id, text);
    return id_set_has(&m->delayed, id) || move_record_has(&m->record, MOVED_DELAYED, str_of(text));
}

bool
move_has_carried(struct move *m, const struct view *message)
{
    struct mark id;
    return m->delayed.hashes.count + m->record.hashes.count > 0 &&
           copy_line_find_id(message, COPY_DELAYED_ID, &id) && is_carried(m, id);
}

typedef int delayed_visitor(void *ctx, const struct view *message);

static int
visit_delayed(struct hearsay *h, delayed_visitor *visit, void *ctx)
{
    struct buf        room = {0};
    struct view       page, message;
    struct json_value item;
    char              next[2 * CLI_ID_BYTES_MAX] = "";
    int               code;
    do {
        code = move_ask(h, "/move/delayed", &(struct hearsay_pair){"from", next}, next[0] != '\0',
                        &room, &page);
        if (code != EXIT_OK)
            break;
        for (struct str rest = view_items(view_get(&page, "delayed"));
             code == EXIT_OK && view_next(&rest, &item) && view_open(&message, item.raw);)
            code = visit(ctx, &message);
        snprintf(next, sizeof next, "%.*s", STR_ARG(view_raw(&page, "next")));
    } while (code == EXIT_OK && next[0] != '\0');
    buf_fini(&room);
    return code;
}

static int
note_waiting(void *move, const struct view *message)
{
    move_note_delayed(move, message);
    return EXIT_OK;
}

struct delayed_transfer {
    struct move  *move;
    struct target out;
    struct buf    line, ids; /* `ids` has a line for each message that waits at --from */
    uint64_t      sent_count;
};

static int
send_delayed(void *transfer, const struct view *message)
{
    struct delayed_transfer *t = transfer;
    struct mark              id;
    if (!source_parse_id(view_get(message, "id"), &id.stream, &id.seq) || !view_get(message, "due"))
        return EXIT_OK;
    buf_sayf(&t->ids, "%.*s\n", STR_ARG(view_raw(message, "id")));
    if (is_carried(t->move, id))
        return EXIT_OK;
    return target_put(&t->out, ++t->sent_count, copy_line_write_delayed(&t->line, message));
}

/* After a failure, only --to knows which messages it has got, so the next attempt asks it. */
int
move_carry_delayed(struct move *m)
{
    struct delayed_transfer t = {.move = m};
    target_init(&t.out, NAME, m->to, "delayed message");
    int code = visit_delayed(m->from, send_delayed, &t);
    if (code == EXIT_OK)
        code = target_flush(&t.out);
    if (code == EXIT_OK && t.out.failed > 0)
        code = EXIT_ERROR;
    for (struct str rest = buf_str(&t.ids); code == EXIT_OK && rest.n > 0;)
        move_record_add(&m->record, MOVED_DELAYED, str_take_until(&rest, '\n'));
    if (code == EXIT_OK)
        code = move_record_save(&m->record, m->to);
    if (code == EXIT_OK && t.sent_count > 0 && !options_flag(m->o, "quiet"))
        fprintf(stderr, "delayed messages carried: %llu\n", (unsigned long long)t.out.published);
    target_fini(&t.out);
    buf_fini(&t.line);
    buf_fini(&t.ids);
    return code;
}

/* ---- the beginning ---- */

static int
check_broker(const struct move *m, struct hearsay *h, const char *side)
{
    struct buf  room = {0};
    struct view answer;
    const char *body;
    size_t      bytes;
    const bool  is_monitor = hearsay_get(h, "/cluster", NULL, 0, &body, &bytes) == HEARSAY_OK;
    int         code       = EXIT_OK;
    if (is_monitor && view_open(&answer, str_of(body)) && !view_get(&answer, "key_hash_id")) {
        cli_sayf(m->o, "--move needs release 0.6.0 or later: upgrade the brokers of --%s first\n",
                 side);
        code = EXIT_USAGE;
    }
    if (code == EXIT_OK)
        code = move_ask(h, "/rights", NULL, 0, &room, &answer);
    if (code == EXIT_OK && !str_eq(view_raw(&answer, "admin"), STR("true"))) {
        cli_sayf(m->o, "--move needs an administrator: give the login of one in --%s-credentials\n",
                 side);
        code = EXIT_USAGE;
    }
    buf_fini(&room);
    return code;
}

int
move_check_brokers(const struct move *m)
{
    const int code = check_broker(m, m->from, "from");
    return code == EXIT_OK ? check_broker(m, m->to, "to") : code;
}

int
move_check_direction(const struct move *m, const struct source *to)
{
    struct move_record record = {0};
    int                code   = move_record_load(&record, m->from);
    for (size_t i = 0; code == EXIT_OK && i < to->stream_count; i++) {
        if (vector_seq(&record.copied, to->stream[i].id) > 0) {
            cli_sayf(m->o, "--from has been moved from --to, which would get its own messages and "
                           "jobs a second time: move into an empty cluster\n");
            code = EXIT_USAGE;
        }
    }
    move_record_fini(&record);
    return code;
}

static int
check_logins(const struct move *m, const struct states *s)
{
    struct str users = view_items(view_get(&s->old, "users"));
    if (!view_get(&s->old, "key_secret") && view_next(&users, &(struct json_value){0})) {
        cli_sayf(m->o, "--from shows the secrets of its users only after a login: give that of an "
                       "administrator in --from-credentials, or run this with --data\n");
        return EXIT_USAGE;
    }
    if (!str_eq(view_raw(&s->old, "open"), STR("true")) &&
        str_eq(view_raw(&s->new, "open"), STR("true"))) {
        cli_sayf(m->o,
                 "--from requires a login, but anybody could read the copies at --to: give it "
                 "an administrator and require-login = yes first\n");
        return EXIT_USAGE;
    }
    return EXIT_OK;
}

/* A cluster with a secret keeps it rather than having none. */
static int
carry_key_secret(const struct move *m, const struct view *old)
{
    const struct str secret = view_raw(old, "key_secret");
    return secret.n == 0 || str_eq(secret, STR(NO_SECRET))
               ? EXIT_OK
               : move_post(m->to, "/move/key-secret", secret, true);
}

int
move_prepare(struct move *m)
{
    struct states s    = {0};
    int           code = fetch_states(m, &s);
    if (code == EXIT_OK)
        code = check_logins(m, &s);
    if (code == EXIT_OK)
        code = move_record_load(&m->record, m->to);
    if (code == EXIT_OK)
        code = move_create_groups(m, &s.old, &s.new);
    if (code == EXIT_OK)
        code = add_missing_users(m, &s);
    if (code == EXIT_OK)
        code = carry_key_secret(m, &s.old);
    /* One that becomes due from now on is in the log, which the caller reads next. */
    if (code == EXIT_OK)
        code = visit_delayed(m->to, note_waiting, m);
    free_states(&s);
    return code;
}

void
move_fini(struct move *m)
{
    buf_fini(&m->groups);
    buf_fini(&m->users);
    map_fini(&m->delayed.hashes);
    move_record_fini(&m->record);
}
