/* The connection from `hearsay user` to the broker, and the requests that it sends.  See user.h. */
#include "cli/access/user.h"

#include "base/check.h"
#include "base/mem.h"
#include "cli/local_admin.h"
#include "cli/print/shell.h"
#include "codec/json_write.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PATH_BYTES = 4096 };

/* ---- finding the broker ---- */

static bool
read_local_admin(const struct options *o, uint16_t *port, char secret[LOCAL_SECRET_BYTES])
{
    const char *dir   = options_text(o, "data");
    int         error = local_admin_read(dir, port, secret);
    if (error == EBADMSG)
        fprintf(stderr, "hearsay %s: --data: '%s/local-admin' is damaged: restart the broker\n",
                o->command, dir);
    else if (error != 0)
        fprintf(stderr, "hearsay %s: --data: cannot read '%s/local-admin': %s; %s\n", o->command,
                dir, strerror(error),
                error == EACCES ? "run the command as the user of the broker, or with sudo"
                                : "name the folder that has the broker's broker.db");
    return error == 0;
}

/* Refuses options for the port and the login, because --data supplies both. */
static bool
check_no_login_options(const struct options *o)
{
    static const char *const other[] = {"port", "broker", "user", "credentials"};
    for (size_t i = 0; i < sizeof other / sizeof *other; i++)
        if (options_value(o, other[i])->flags > 0) {
            fprintf(
                stderr,
                "hearsay %s: --data already supplies the port and the login, so leave out --%s\n",
                o->command, other[i]);
            return false;
        }
    return true;
}

/* Decides whether to log in through the data folder.  The flag --data always does.  HEARSAY_DATA
 * may be meant only for the broker, so it counts only if no flag names a broker or a login, and
 * local-admin is readable. */
static bool
uses_data_folder(const struct options *o)
{
    static const char *const other[] = {"host", "port", "broker", "user", "credentials"};
    char                     path[PATH_BYTES];
    if (!options_text(o, "data") || options_value(o, "data")->flags > 0)
        return options_text(o, "data");
    for (size_t i = 0; i < sizeof other / sizeof *other; i++)
        if (options_value(o, other[i])->flags > 0)
            return false;
    snprintf(path, sizeof path, "%s/local-admin", options_text(o, "data"));
    return access(path, R_OK) == 0;
}

/* Opens a handle to the broker that runs in the data folder.  The handle will send the
 * administrator's secret, so it must not connect to just any program that listens on the broker's
 * port at localhost.
 *
 * The first choice is the Unix socket in the folder.  An older broker has none, and some file
 * systems cannot hold one.  The second choice is the address at which the kernel says that the
 * broker listens, and the last is a host that the command line names. */
static struct hearsay *
open_local(const struct options *o, const struct broker_address *named)
{
    const char        *dir = options_text(o, "data");
    char               socket_path[PATH_BYTES], text[BROKER_ADDRESS_TEXT_BYTES];
    struct lock_holder broker;
    snprintf(socket_path, sizeof socket_path, "%s/local-admin.sock", dir);
    if (local_is_listening(socket_path))
        return local_open(socket_path);
    bool is_found  = local_admin_find_listener(dir, named->port, &broker);
    bool wants_tls = named->tls || options_text(o, "cafile");
    bool is_named  = options_value(o, "host")->flags > 0;
    /* Beyond loopback a broker may require TLS, and its certificate is for its name. */
    if (is_named && (!is_found || (wants_tls && !broker.is_loopback)))
        return cli_open_at(o, o->command, named);
    if (!is_found)
        return local_open(socket_path); /* the first request fails, and reports why */
    struct broker_address address = {.tls = wants_tls && !broker.is_loopback, .port = named->port};
    snprintf(address.host, sizeof address.host, "%s", broker.ip);
    return address.tls ? cli_open_at(o, o->command, &address)
                       : hearsay_open(broker_address_text(&address, text));
}

struct hearsay *
user_open(const struct options *o)
{
    struct broker_address address;
    char                  secret[LOCAL_SECRET_BYTES];
    if (!uses_data_folder(o))
        return cli_open(o, o->command);
    if (!check_no_login_options(o) || !cli_place(o, o->command, &address) ||
        !read_local_admin(o, &address.port, secret))
        return NULL;
    struct hearsay *h = open_local(o, &address);
    if (h && hearsay_set_login(h, NULL, secret) != HEARSAY_OK) {
        fprintf(stderr, "hearsay %s: --data: %s\n", o->command, hearsay_text(h));
        hearsay_close(h);
        h = NULL;
    }
    explicit_bzero(secret, sizeof secret);
    return h;
}

/* ---- requests and their results ---- */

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
user_fail(const struct hearsay *h, enum hearsay_status status)
{
    const char *more = "";
    if (status == HEARSAY_UNCERTAIN)
        more = "; 'hearsay user list' shows whether anything has changed";
    else if (strstr(hearsay_text(h), "no such path"))
        more = "; the broker is of a release that has no users: upgrade it";
    else if (hearsay_http_status(h) == 405)
        more = "; the broker is of a release that has neither deny rules nor 'check': upgrade it";
    else if (status == HEARSAY_UNREACHABLE && strcmp(hearsay_broker(h), LOCAL_HOST) == 0)
        more = "; start the broker of that folder. If it runs in a container, run this command "
               "there, or name its address with --host";
    else if (hearsay_http_status(h) == 401)
        more = ", or, on the broker's machine, --data with its folder";
    fprintf(stderr, "hearsay " USER_COMMAND ": %s%s%s\n", hearsay_text(h), cli_login_advice(h),
            more);
    return cli_exit_code(status);
}

void
user_suggest_command(const struct options *o, const char *what, const char *name, const char *rest)
{
    static const char *const forwarded[] = {"data",   "host", "port",       "broker",
                                            "cafile", "user", "credentials"};
    fprintf(stderr, "hearsay " USER_COMMAND " %s ", what);
    shell_print_word(stderr, name);
    for (size_t i = 0; i < sizeof forwarded / sizeof *forwarded; i++)
        if (options_value(o, forwarded[i])->flags > 0) {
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
