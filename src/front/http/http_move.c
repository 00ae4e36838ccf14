/* http_move.c - the calls below /move, which serve only `hearsay copy --move`.
 *
 *     GET  /move               the users, the groups and the secret of `key_hash`
 *     POST /move/key-secret    adopts such a secret
 *     POST /move/groups/NAME   imports a group's progress; the first line is "owner HEX"
 *
 * GET /move/delayed is in http_delayed.c. */
#include "front/http/http.h"

#include "base/big_endian.h"
#include "base/digits.h"
#include "base/mem.h"
#include "core/groups/groups_owner.h"
#include "front/access.h"
#include "front/group_request.h"
#include "front/http/jobs/jobs.h"
#include "front/key_hash.h"
#include "front/move.h"
#include "front/render.h"

static void
render_groups(const struct conn *c, struct buf *out)
{
    const struct groups *all = server_groups(conn_server(c));
    size_t               at  = 0;
    render(out, STR(",\"groups\":["));
    for (const struct group *g, *last = NULL; (g = groups_next(all, &at)); last = g) {
        render(out, last ? STR(",{") : STR("{"));
        group_request_render_group(c, g, out);
        render_key(out, "owner");
        render_hex(out, groups_owner(all, group_name(g)));
        render(out, STR("}"));
    }
    render(out, STR("]"));
}

enum err
http_move(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct server *s      = conn_server(c);
    const struct hash128 secret = server_key_secret(s);
    struct buf          *out    = &h->text;
    (void)ask;
    if (!server_group_is_known(c, STR(""))) {
        h->busy = false;
        return ERR_BUSY;
    }
    buf_reset(out);
    buf_sayf(out, "{\"open\":%s,\"users\":[", server_is_open(s) ? "true" : "false");
    /* On an open broker, anybody counts as an administrator, but must not learn a secret. */
    if (!conn_is_anonymous(c)) {
        server_export_users(c, out);
        buf_sayf(out, "],\"key_secret\":\"%016llx%016llx\"",
                 (unsigned long long)be_get(secret.b, 8),
                 (unsigned long long)be_get(secret.b + 8, 8));
    } else {
        server_list_users(s, out);
        render(out, STR("]"));
    }
    render_groups(c, out);
    render(out, STR("}\n"));
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

enum err
http_move_key_secret(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct hash128 secret;
    if (!key_hash_parse(ask->body, &secret))
        http_refuse_parameter(c, "the body must be the key_secret from GET /move: 32 hex digits");
    else if (!server_adopt_key_secret(conn_server(c), secret))
        http_reply_problem(c, h, 503, "not_ready",
                           "the secret cannot be stored now, or a member runs a release before "
                           "0.6.0: check 'hearsay status', and try again");
    else
        http_reply_json(c, h, STR("{\"changed\":true}\n"));
    return ERR_OK;
}

/* ---- the progress of a group ---- */

static void
on_progress_spread(struct conn *c, const struct group_answers *answers)
{
    (void)answers;
    http_reply_json(c, conn_state(c), STR("{\"changed\":true}\n"));
}

static void
on_progress_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    if (o->err == ERR_OK) {
        server_spread_change(c, *(const uint64_t *)h->call_state, &o->mark, on_progress_spread);
        return;
    }
    const struct http_problem problem = http_publish_problem(c, o->err);
    http_reply_problem_with(c, h, &problem, NULL);
}

static void
free_group_id(struct http_conn *h)
{
    mem_free(h->call_state);
}

enum err
http_move_group(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    static const struct solo_call call = {.answer = on_progress_stored, .close = free_group_id};
    struct group_refusal          refusal;
    struct str                    lines = ask->body, first = str_take_until(&lines, '\n');
    uint64_t                      owner;
    const char                   *why = "the first line must be 'owner' and 16 hex digits";
    const struct group           *g   = group_request_find(c, ask->param, GROUP_TO_WORK, &refusal);
    if (!g)
        return http_refuse_group_call(c, h, &refusal);
    h->call                    = &call;
    h->call_state              = mem_new(sizeof(uint64_t));
    *(uint64_t *)h->call_state = group_id(g);
    const bool has_owner       = str_eq(str_take_until(&first, ' '), STR("owner")) &&
                           first.n == DIGITS_HEX64 && digits_read_hex64(first.p, &owner);
    const enum err e =
        has_owner ? server_import_progress(c, g, lines, owner, HTTP_REF_CALL, &why) : ERR_INVALID;
    if (e == ERR_BUSY) {
        h->busy = false; /* the same request is handled again */
        return e;
    }
    if (e == ERR_INVALID)
        http_refuse_parameter(c, why);
    else if (e != ERR_OK)
        on_progress_stored(c, h, &(struct outcome){.err = e});
    return ERR_OK;
}
