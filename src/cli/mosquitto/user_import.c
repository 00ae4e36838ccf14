/* `hearsay user import`: copies the users in Mosquitto's files to a broker.
 *
 * Both files are checked completely before the first user is sent.  A user who already exists is
 * updated, so the command can be run again after a failure.
 *
 * Mosquitto refuses clients without a login unless allow_anonymous is set, whatever its acl_file
 * grants them.  That option is in neither file, so the command assumes the default unless it gets
 * --allow-anonymous. */
#include "cli/mosquitto/files.h"
#include "cli/mosquitto/rules.h"
#include "cli/mosquitto/users.h"

#include <stdio.h>

#define NAME USER_COMMAND

struct user_import {
    struct hearsay        *broker;
    struct mosquitto_users users;
    bool                   has_acls, adds_certificate_users;
    unsigned               added, changed;
};

static bool
read_users(struct user_import *i, const char *passwords, const char *acls)
{
    struct mosquitto_users *m = &i->users;
    struct findings        *f = m->findings;
    struct str              text;
    if (!files_read(f, passwords, &text))
        return false;
    bool is_dynamic = !acls && foreign_file_kind(text) == FOREIGN_DYNAMIC;
    i->has_acls     = acls || is_dynamic;
    m->is_strict    = true;
    (is_dynamic ? mosquitto_read_dynamic : mosquitto_read_passwords)(m, passwords, text);
    if (acls && files_read(f, acls, &text))
        mosquitto_read_acls(m, acls, text);
    if (f->error_count > 0)
        fprintf(stderr, "hearsay " NAME ": nothing was imported, because of %u %s\n",
                f->error_count, f->error_count == 1 ? "error" : "errors");
    else if (m->count == 0)
        fprintf(stderr, "hearsay " NAME ": '%s' has no users\n", passwords);
    else if (f->gap_count > 0)
        fprintf(stderr, "%.*s", STR_ARG(buf_str(&f->gaps)));
    return f->error_count == 0 && m->count > 0;
}

/* Without an acl_file, Mosquitto lets every user do everything. */
static enum hearsay_status
add_user(const struct user_import *i, const struct mosquitto_user *u)
{
    struct user_change unrestricted = {.name = u->change.name, .hash = u->change.hash};
    rules_allow_all(&unrestricted);
    enum hearsay_status status =
        user_send(i->broker, i->has_acls ? &u->change : &unrestricted, true);
    user_change_fini(&unrestricted);
    return status;
}

/* Adds the user, or updates the user if it exists.  A named user without a password is added only
 * on request, because a certificate with that name could then log in. */
static enum hearsay_status
send_user(struct user_import *i, const struct mosquitto_user *u)
{
    bool may_add = u->change.hash || mosquitto_user_is_anonymous(u) || i->adds_certificate_users;
    enum hearsay_status status = may_add ? add_user(i, u) : HEARSAY_REFUSED;
    if (may_add && (status != HEARSAY_REFUSED || !cli_has_code(i->broker, "exists"))) {
        i->added += status == HEARSAY_OK;
        return status;
    }
    status = user_send(i->broker, &u->change, false);
    i->changed += status == HEARSAY_OK;
    if (may_add || status != HEARSAY_REFUSED || !cli_has_code(i->broker, "not_found"))
        return status;
    fprintf(stderr,
            "hearsay " NAME ": '%s' was left out: it has topics, but no password; if it has a "
            "certificate, add --certificate-users\n",
            u->change.name);
    return HEARSAY_OK;
}

/* An administrator with a generated secret, such as the one of `hearsay init`, is not the user of
 * the same name in Mosquitto's files.  An update would give that user every right. */
static enum hearsay_status
skip_administrators(struct user_import *i)
{
    const char         *body;
    size_t              bytes;
    struct view         all, user;
    struct json_value   item;
    enum hearsay_status status = hearsay_get(i->broker, "/users", NULL, 0, &body, &bytes);
    if (status != HEARSAY_OK || !view_open(&all, (struct str){(const uint8_t *)body, bytes}))
        return status;
    for (struct str rest = view_items(view_get(&all, "users")); view_next(&rest, &item);) {
        if (!view_open(&user, item.raw) || !view_has_text(&user, "role", STR("admin")) ||
            !view_has_text(&user, "secret", STR("generated")))
            continue;
        for (struct mosquitto_user *u = i->users.first; u; u = u->next) {
            if (!view_has_text(&user, "name", str_of(u->change.name)))
                continue;
            u->is_skipped = true;
            fprintf(
                stderr,
                "hearsay " NAME
                ": '%s' was left out: an administrator has that name here; rename one of them\n",
                u->change.name);
        }
    }
    return HEARSAY_OK;
}

static enum hearsay_status
send_named_users(struct user_import *i)
{
    enum hearsay_status status = skip_administrators(i);
    for (const struct mosquitto_user *u = i->users.first; u && status == HEARSAY_OK; u = u->next)
        if (!mosquitto_user_is_anonymous(u) && !u->is_skipped)
            status = send_user(i, u);
    if (!i->has_acls && i->added > 0)
        fprintf(stderr, "hearsay " NAME ": the users who were added may publish and read "
                        "everything, as in Mosquitto without an acl_file\n");
    return status;
}

/* Gives callers without a login the rights that they have in Mosquitto with allow_anonymous. */
static enum hearsay_status
allow_anonymous(struct user_import *i)
{
    const struct mosquitto_user  unlisted = {.change.name = USER_ANONYMOUS};
    const struct mosquitto_user *u        = mosquitto_users_find(&i->users, STR(USER_ANONYMOUS));
    unsigned                     added    = i->added;
    enum hearsay_status          status   = send_user(i, u ? u : &unlisted);
    if (status == HEARSAY_OK)
        fprintf(stderr, "hearsay " NAME ": callers without a login ('" USER_ANONYMOUS "') %s\n",
                u                   ? "may use the topics that the acl_file gives them"
                : i->added == added ? "keep the rights that they had"
                : i->has_acls       ? "may do nothing: the acl_file gives them no topic"
                                    : "may publish and read everything");
    return status;
}

/* Rights that an operator has given to 'anonymous' in this cluster are left alone. */
static enum hearsay_status
refuse_anonymous(struct user_import *i)
{
    enum hearsay_status status =
        user_send(i->broker, &(struct user_change){.name = USER_ANONYMOUS}, true);
    bool exists = status == HEARSAY_REFUSED && cli_has_code(i->broker, "exists");
    if (status != HEARSAY_OK && !exists)
        return status;
    i->added += !exists;
    fprintf(stderr,
            "hearsay " NAME ": %s; if your mosquitto.conf has 'allow_anonymous true', run the "
            "command again with --allow-anonymous\n",
            exists ? "'" USER_ANONYMOUS "' exists, so callers without a login keep their rights"
                   : "'" USER_ANONYMOUS "' was added without rights, so callers without a login "
                     "may do nothing, as in Mosquitto by default");
    return HEARSAY_OK;
}

int
user_import(const struct options *o, const char *passwords, const char *acls, bool allows_anonymous,
            bool adds_certificate_users)
{
    struct findings    f;
    struct user_import i    = {.adds_certificate_users = adds_certificate_users};
    int                code = EXIT_USAGE;
    findings_init(&f);
    mosquitto_users_init(&i.users, &f);
    struct hearsay *h = i.broker = read_users(&i, passwords, acls) ? cli_open(o, o->command) : NULL;
    if (h) {
        /* 'anonymous' comes last, since this command may itself run without a login. */
        enum hearsay_status status = send_named_users(&i);
        if (status == HEARSAY_OK)
            status = allows_anonymous ? allow_anonymous(&i) : refuse_anonymous(&i);
        code = status == HEARSAY_OK ? EXIT_OK : user_fail(h, status);
        fprintf(stderr, "hearsay " NAME ": %u users added, %u changed%s\n", i.added, i.changed,
                status == HEARSAY_OK ? "" : "; run the command again for the rest");
        /* One warning is enough: a pattern gives the same filter to every user. */
        for (const struct mosquitto_user *u = i.users.first; u && status == HEARSAY_OK; u = u->next)
            if ((allows_anonymous || !mosquitto_user_is_anonymous(u)) &&
                user_warn_of_client_ids(&u->change))
                break;
        if (status == HEARSAY_OK)
            user_fetch_warnings(o, h);
    }
    hearsay_close(h);
    mosquitto_users_fini(&i.users);
    findings_fini(&f);
    return code;
}
