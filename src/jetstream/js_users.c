#include "jetstream/js_users.h"

#include "base/mem.h"
#include "server/access/access_private.h"

#include <stdio.h>

enum {
    /* A broker relies on its copy of the users for this long, which outlasts an election. */
    STALE_MS        = 15000,
    MARKER_RETRY_MS = 1000,
};

enum marker_state { MARKER_UNKNOWN, MARKER_ABSENT, MARKER_PRESENT };

struct js_users {
    char              marker_name[JS_NAME_BYTES], problem[2 * JS_WHY_BYTES];
    enum marker_state marker;
    struct list       requests;
    struct mono       ask_at;
    /* has_seen: this process has seen the record of a user.  has_records: there is one now. */
    bool has_seen, has_records;
    bool is_loss_logged;
};

/* ---- the two sources ---- */

static bool
is_in_file(const struct config_users *file, uint64_t id)
{
    for (uint32_t i = 0; i < file->count; i++)
        if (file->at[i]->id == id)
            return true;
    return false;
}

/* Takes over the reference to `u`, which may be NULL.  An unchanged user is left alone, so that its
 * clients need not log in again. */
static void
replace_user(struct access *a, uint64_t id, struct user *u)
{
    if (user_is_same(users_find_id(&a->users, id), u)) {
        user_drop(u);
        return;
    }
    users_put(&a->users, id, u);
    access_recheck_conns(a);
}

void
js_load_users(struct server *s)
{
    const struct config_users *file = &s->config->users;
    struct access             *a    = s->access;
    uint64_t                  *gone = mem_new((a->users.by_id.count + 1) * sizeof *gone);
    size_t                     at = 0, count = 0;
    config_users_warn(file);
    for (const struct user *u; (u = map_next(&a->users.by_id, &at));)
        if (u->lamport == USER_OF_FILE && !is_in_file(file, u->id))
            gone[count++] = u->id;
    for (size_t i = 0; i < count; i++)
        replace_user(a, gone[i], NULL);
    mem_free(gone);
    for (uint32_t i = 0; i < file->count; i++) {
        struct user *u = user_copy(file->at[i]);
        u->lamport     = USER_OF_FILE;
        replace_user(a, u->id, u);
    }
}

static void
on_user_read(void *ctx, struct user *u)
{
    struct user **found = ctx;
    user_drop(*found);
    *found = u;
}

static void
read_record(void *reader, const struct record *r)
{
    user_reader_add(reader, r);
}

void
js_users_on_record(struct jetstream *js, const struct record *r)
{
    struct user       *u      = NULL;
    struct user_reader reader = {.found = on_user_read, .ctx = &u};
    char               key[USER_KEY_BYTES];
    uint64_t           id;
    if (!user_id_of(r->key, &id))
        return;
    /* Brokers end the records of users, but never delete them.  So this one was lost. */
    if (r->body.n == 0 && !r->ended) {
        js->users->has_records = false;
        return;
    }
    js->users->has_seen = js->users->has_records = true;
    user_key(id, key);
    js_records_each(js, str_of(key), read_record, &reader);
    user_reader_end(&reader);
    replace_user(js->server->access, id, u);
    js_users_review(js);
}

/* ---- the marker ---- */

static void
on_marker_reply(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct jetstream *js = ctx;
    struct api_answer a;
    (void)tag;
    api_parse_reply(reply, &a);
    if (a.code == API_OK || a.code == API_NAME_IN_USE)
        js->users->marker = MARKER_PRESENT;
    else if (a.code == API_NO_STREAM)
        js->users->marker = MARKER_ABSENT;
    else
        js->users->ask_at = mono_after(js_now(js), MARKER_RETRY_MS);
    js_users_review(js);
}

/* Finds out whether the marker exists, or creates it. */
static void
request_marker(struct jetstream *js)
{
    struct js_users *u = js->users;
    if (u->marker == MARKER_PRESENT || (u->marker == MARKER_ABSENT && !u->has_seen) ||
        js->log[0].id == 0 || !list_is_empty(&u->requests) || !mono_reached(js_now(js), u->ask_at))
        return;
    buf_reset(&js->text);
    if (u->marker == MARKER_ABSENT)
        buf_sayf(&js->text,
                 "{\"name\":\"%s\",\"storage\":\"file\",\"num_replicas\":%u,\"max_msgs\":1,"
                 "\"description\":\"Hearsay, keeps the brokers closed if their users are lost\"}",
                 u->marker_name, js->replicas);
    js_send_request(js, &(struct js_request){.call    = u->marker == MARKER_ABSENT ? "STREAM.CREATE"
                                                                                   : "STREAM.INFO",
                                             .stream  = u->marker_name,
                                             .body    = buf_str(&js->text),
                                             .wait_ms = JS_REQUEST_TIMEOUT_MS,
                                             .owner   = &u->requests,
                                             .on_reply = on_marker_reply,
                                             .ctx      = js});
}

/* ---- whether the broker may serve clients ---- */

/* Returns what keeps a starting broker from reading the records. */
static const char *
explain_wait(struct jetstream *js)
{
    const struct log *l = js->log[0].id == 0 ? &js->log[0] : &js->bucket[BUCKET_RECORDS];
    js_unavailable(js,
                   l->state == LOG_UP ? "the broker is reading its users: try again soon" : l->why);
    return js->why;
}

void
js_users_review(struct jetstream *js)
{
    struct js_users  *u             = js->users;
    struct access    *a             = js->server->access;
    const struct log *bucket        = &js->bucket[BUCKET_RECORDS];
    bool              expects_users = u->has_seen || u->marker == MARKER_PRESENT;
    /* A cluster whose NATS account has no room for the bucket works without records. */
    bool needs_records = expects_users || !bucket->is_creation_refused;
    request_marker(js);
    u->problem[0] = '\0';
    if ((u->marker == MARKER_UNKNOWN && !u->has_seen) ||
        (needs_records && !js_records_are_loaded(js)))
        snprintf(u->problem, sizeof u->problem, "%s", explain_wait(js));
    else if (expects_users && !u->has_records)
        snprintf(u->problem, sizeof u->problem,
                 "stream %s has lost users, so the broker serves nobody. Restore it from a backup, "
                 "or delete stream %s to go on without them; then restart the brokers",
                 bucket->name, u->marker_name);
    else if (expects_users && js_records_age_ms(js) >= STALE_MS)
        snprintf(u->problem, sizeof u->problem,
                 "the broker cannot read its users, so it serves nobody: %s", explain_wait(js));
    const char *problem = js_users_problem(js);
    bool        is_lost = js_records_are_loaded(js) && expects_users && !u->has_records;
    if (problem && (!a->outage || (is_lost && !u->is_loss_logged))) {
        u->is_loss_logged = is_lost;
        tracef(TRACE_ERROR, "jetstream: %s", problem);
        access_recheck_conns(a);
    }
    if (!problem && a->outage)
        js_schedule_turn(js);
    a->outage        = problem;
    a->is_incomplete = expects_users && !(u->has_records && js_records_are_loaded(js));
    gate_review(js->server);
}

const char *
js_users_problem(const struct jetstream *js)
{
    return js->users->problem[0] != '\0' ? js->users->problem : NULL;
}

void
js_users_init(struct jetstream *js)
{
    struct js_users *u = js->users = mem_new(sizeof *u);
    list_init(&u->requests);
    snprintf(u->marker_name, sizeof u->marker_name, "hearsay-%.*s-has-users",
             STR_ARG(buf_str(&js->cluster)));
    snprintf(u->problem, sizeof u->problem, "%s", js->link_why);
    js->server->access->outage = u->problem;
}

void
js_users_fini(struct jetstream *js)
{
    mem_free(js->users);
}
