/* The requests that `hearsay user` sends to the broker.  See user.h. */
#include "cli/access/user.h"

#include "base/check.h"
#include "base/mem.h"
#include "cli/print/shell.h"
#include "cli/older_broker.h"
#include "codec/json_write.h"

#include <stdio.h>
#include <string.h>

void
user_filters_add(struct user_filters *f, const char *filter)
{
    f->at             = mem_resize(f->at, (f->count + 1) * sizeof *f->at);
    f->at[f->count++] = filter;
}

void
user_change_fini(struct user_change *change)
{
    for (int list = 0; list < USER_LISTS; list++)
        mem_free(change->may[list].at);
}

static void
write_filters(struct json_writer *w, struct str key, const struct user_filters *f)
{
    if (!f->is_given)
        return;
    json_write_key(w, key);
    json_write_open(w, '[');
    for (unsigned i = 0; i < f->count; i++)
        json_write_text(w, str_of(f->at[i]));
    json_write_close(w, ']');
}

static enum err
write_change(struct buf *out, const struct user_change *change, bool add)
{
    struct json_writer w;
    json_write_begin(&w, out);
    json_write_open(&w, '{');
    if (add) {
        json_write_key(&w, STR("add"));
        json_write_true(&w);
    }
    if (change->hash) {
        json_write_key(&w, STR("hash"));
        json_write_text(&w, str_of(change->hash));
    }
    if (change->role) {
        json_write_key(&w, STR("role"));
        json_write_text(&w, str_of(change->role));
    }
    write_filters(&w, STR("publish"), &change->may[USER_PUBLISH]);
    write_filters(&w, STR("subscribe"), &change->may[USER_SUBSCRIBE]);
    write_filters(&w, STR("deny_publish"), &change->may[USER_DENY_PUBLISH]);
    write_filters(&w, STR("deny_subscribe"), &change->may[USER_DENY_SUBSCRIBE]);
    json_write_close(&w, '}');
    return json_write_end(&w);
}

enum hearsay_status
user_send(struct hearsay *h, const struct user_change *change, bool add)
{
    struct buf  path, json;
    const char *answer;
    size_t      n;
    /* An older broker would ignore the deny rules and apply the rest.  It refuses this request. */
    if (change->may[USER_DENY_PUBLISH].count + change->may[USER_DENY_SUBSCRIBE].count > 0) {
        const struct hearsay_pair any = {"publish", "any"};
        enum hearsay_status known = hearsay_get(h, "/users/" USER_ANONYMOUS, &any, 1, &answer, &n);
        if (known != HEARSAY_OK)
            return known;
    }
    buf_init(&path, 0);
    buf_init(&json, 0);
    CHECK(buf_addf(&path, "/users/%s", change->name) == ERR_OK);
    CHECK(buf_add(&path, STR("\0")) == ERR_OK);
    CHECK(write_change(&json, change, add) == ERR_OK);
    const struct hearsay_request r      = {.method     = "POST",
                                           .path       = (const char *)buf_str(&path).p,
                                           .body       = buf_str(&json).p,
                                           .body_bytes = json.n};
    enum hearsay_status          status = hearsay_send(h, &r, &answer, &n);
    buf_fini(&path);
    buf_fini(&json);
    return status;
}

int
user_fail(struct hearsay *h, enum hearsay_status status)
{
    const char *more = "";
    if (status == HEARSAY_UNCERTAIN)
        more = "; 'hearsay user list' shows whether anything has changed";
    else if (older_broker_lacks_path(h, "/users"))
        more = "; the broker is of a release that has no users: upgrade it";
    else if (hearsay_http_status(h) == 405)
        more = "; the broker is of a release that has neither deny rules nor 'check': upgrade it";
    fprintf(stderr, "hearsay " USER_COMMAND ": %s%s%s\n", hearsay_text(h), cli_login_advice(h),
            more);
    return cli_exit_code(status);
}

void
user_suggest_command(const struct options *o, const char *what, const char *name, const char *rest)
{
    static const char *const forwarded[] = {"data",   "config", "host", "port",
                                            "broker", "cafile", "user", "credentials"};
    fprintf(stderr, "hearsay " USER_COMMAND " %s ", what);
    shell_print_word(stderr, name);
    for (size_t i = 0; i < sizeof forwarded / sizeof *forwarded; i++)
        if (options_is_typed(o, forwarded[i])) {
            fprintf(stderr, " --%s ", forwarded[i]);
            shell_print_word(stderr, options_text(o, forwarded[i]));
        }
    fprintf(stderr, "%s\n", rest);
}

static bool
has_administrator(const struct view *all)
{
    struct json_value item;
    struct view       user;
    for (struct str rest = view_items(view_get(all, "users")); view_next(&rest, &item);) {
        const struct json_value *role = view_open(&user, item.raw) ? view_get(&user, "role") : NULL;
        if (role && json_text_is(role, STR("admin")))
            return true;
    }
    return false;
}

void
user_print_warnings(const struct options *o, const struct view *all)
{
    const struct json_value *anonymous = view_get(all, "anonymous");
    struct json_value        item;
    struct buf               text;
    buf_init(&text, 0);
    struct str rest = view_items(view_get(all, "warnings"));
    while (view_next(&rest, &item)) {
        buf_reset(&text);
        view_show(&item, &text);
        fprintf(stderr, "hearsay " USER_COMMAND ": warning: %.*s\n", STR_ARG(buf_str(&text)));
    }
    buf_fini(&text);
    if (anonymous && json_text_is(anonymous, STR("all"))) {
        fprintf(stderr, "hearsay " USER_COMMAND
                        ": callers without a login may still do everything; to end that: ");
        user_suggest_command(o, "add", USER_ANONYMOUS, "");
    } else if (anonymous && !has_administrator(all)) {
        fprintf(stderr,
                "hearsay " USER_COMMAND ": there is no administrator, whom commands such as "
                "'hearsay delete' need; to add one: ");
        user_suggest_command(o, "add", "admin", " --role admin");
    }
}

void
user_fetch_warnings(const struct options *o, struct hearsay *h)
{
    struct view all;
    const char *body;
    size_t      n;
    if (hearsay_get(h, "/users", NULL, 0, &body, &n) == HEARSAY_OK &&
        view_open(&all, (struct str){(const uint8_t *)body, n}))
        user_print_warnings(o, &all);
    else if (hearsay_http_status(h) == 401)
        fprintf(stderr, "hearsay " USER_COMMAND
                        ": from now on, log in as an administrator, or, on the broker's machine, "
                        "give --data with its folder\n");
}
