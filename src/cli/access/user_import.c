/* `hearsay user import`: copies the users in Mosquitto's files to a broker.
 *
 * Both files are checked completely before the first user is sent.  A user who already exists is
 * updated, so the command can be run again after a failure.
 *
 * Mosquitto refuses clients without a login unless allow_anonymous is set, whatever its acl_file
 * grants them.  That option is in neither file, so the command assumes the default unless it gets
 * --allow-anonymous. */
#include "cli/access/mosquitto.h"

#include "base/buf.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define NAME USER_COMMAND

enum { FILE_BYTES_MAX = 64 << 20, PIECE_BYTES = 64 << 10 };

static bool
read_file(const char *path, struct buf *text)
{
    size_t   n = 0;
    uint8_t *room;
    FILE    *f = fopen(path, "re");
    if (!f) {
        fprintf(stderr, "hearsay " NAME ": cannot read '%s': %s\n", path, strerror(errno));
        return false;
    }
    do {
        if (buf_room(text, PIECE_BYTES, &room) != ERR_OK) {
            fprintf(stderr, "hearsay " NAME ": '%s' is longer than %d MiB\n", path,
                    FILE_BYTES_MAX >> 20);
            fclose(f);
            return false;
        }
        n = fread(room, 1, PIECE_BYTES, f);
        buf_grew(text, n);
    } while (n > 0);
    bool is_read = !ferror(f);
    if (!is_read)
        fprintf(stderr, "hearsay " NAME ": cannot read '%s': %s\n", path, strerror(errno));
    fclose(f);
    return is_read;
}

static bool
read_users(struct mosquitto *m, const char *passwords, const char *acls)
{
    struct buf text;
    buf_init(&text, FILE_BYTES_MAX);
    bool ok = read_file(passwords, &text);
    if (ok)
        mosquitto_read_passwords(m, passwords, buf_str(&text));
    buf_reset(&text);
    ok = ok && (!acls || read_file(acls, &text));
    if (ok && acls)
        mosquitto_read_acls(m, acls, buf_str(&text));
    buf_fini(&text);
    if (ok && m->problems > 0)
        fprintf(stderr, "hearsay " NAME ": nothing was imported: %u %s refused\n", m->problems,
                m->problems == 1 ? "line was" : "lines were");
    else if (ok && m->count == 0)
        fprintf(stderr, "hearsay " NAME ": '%s' has no users\n", passwords);
    return ok && m->problems == 0 && m->count > 0;
}

/* Returns the request that adds `u` as a new user.  Without an acl_file, Mosquitto lets every user
 * do everything, so both lists become "#". */
static struct user_change
change_for_new_user(const struct mosquitto_user *u, bool has_acls)
{
    static const char *everything[] = {"#"};
    struct user_change all          = u->change;
    for (int list = USER_PUBLISH; list <= USER_SUBSCRIBE && !has_acls; list++)
        all.may[list] = (struct user_filters){.at = everything, .count = 1, .is_given = true};
    return all;
}

struct counts {
    unsigned added, changed, left_out;
};

/* Adds the user, or updates the user if it exists.  A named user without a password can only be
 * updated; if the broker does not know that user, it is skipped with a warning. */
static enum hearsay_status
send_user(struct hearsay *h, const struct mosquitto_user *u, bool has_acls, struct counts *n)
{
    struct user_change new      = change_for_new_user(u, has_acls);
    bool                may_add = u->change.hash || strcmp(u->change.name, USER_ANONYMOUS) == 0;
    enum hearsay_status status  = HEARSAY_REFUSED;
    if (may_add)
        status = user_send(h, &new, true);
    if (may_add && (status != HEARSAY_REFUSED || !strstr(hearsay_text(h), "(exists)"))) {
        n->added += status == HEARSAY_OK;
        return status;
    }
    status = user_send(h, &u->change, false);
    n->changed += status == HEARSAY_OK;
    if (may_add || status != HEARSAY_REFUSED || !strstr(hearsay_text(h), "(not_found)"))
        return status;
    n->left_out++;
    fprintf(stderr, "hearsay " NAME ": '%s' was left out: it has topics, but no password\n",
            u->change.name);
    return HEARSAY_OK;
}

static bool
is_anonymous(const struct mosquitto_user *u)
{
    return strcmp(u->change.name, USER_ANONYMOUS) == 0;
}

static enum hearsay_status
send_named_users(struct hearsay *h, const struct mosquitto *m, bool has_acls, struct counts *n)
{
    enum hearsay_status status = HEARSAY_OK;
    for (const struct mosquitto_user *u = m->first; u && status == HEARSAY_OK; u = u->next)
        if (!is_anonymous(u))
            status = send_user(h, u, has_acls, n);
    if (!has_acls && n->added > 0)
        fprintf(stderr, "hearsay " NAME ": the users who were added may publish and read "
                        "everything, as in Mosquitto without an acl_file\n");
    return status;
}

/* Gives callers without a login the rights that they have in Mosquitto with allow_anonymous. */
static enum hearsay_status
allow_anonymous(struct hearsay *h, const struct mosquitto *m, bool has_acls, struct counts *n)
{
    const struct mosquitto_user  unlisted = {.change.name = USER_ANONYMOUS};
    const struct mosquitto_user *u        = m->first;
    while (u && !is_anonymous(u))
        u = u->next;
    unsigned            added  = n->added;
    enum hearsay_status status = send_user(h, u ? u : &unlisted, has_acls, n);
    if (status == HEARSAY_OK)
        fprintf(stderr, "hearsay " NAME ": callers without a login ('" USER_ANONYMOUS "') %s\n",
                u                   ? "may use the topics that the acl_file gives them"
                : n->added == added ? "keep the rights that they had"
                : has_acls          ? "may do nothing: the acl_file gives them no topic"
                                    : "may publish and read everything");
    return status;
}

/* Rights that an operator has given to 'anonymous' in this cluster are left alone. */
static enum hearsay_status
refuse_anonymous(struct hearsay *h, struct counts *n)
{
    enum hearsay_status status = user_send(h, &(struct user_change){.name = USER_ANONYMOUS}, true);
    bool                exists = status == HEARSAY_REFUSED && strstr(hearsay_text(h), "(exists)");
    if (status != HEARSAY_OK && !exists)
        return status;
    n->added += !exists;
    fprintf(stderr,
            "hearsay " NAME ": %s; if your mosquitto.conf has 'allow_anonymous true', run the "
            "command again with --allow-anonymous\n",
            exists ? "'" USER_ANONYMOUS "' exists, so callers without a login keep their rights"
                   : "'" USER_ANONYMOUS "' was added without rights, so callers without a login "
                     "may do nothing, as in Mosquitto by default");
    return HEARSAY_OK;
}

int
user_import(const struct options *o, const char *passwords, const char *acls, bool allows_anonymous)
{
    struct mosquitto m;
    struct counts    n    = {0};
    int              code = EXIT_USAGE;
    mosquitto_init(&m);
    struct hearsay *h = read_users(&m, passwords, acls) ? user_open(o) : NULL;
    if (h) {
        /* 'anonymous' comes last, since this command may itself run without a login. */
        enum hearsay_status status = send_named_users(h, &m, acls, &n);
        if (status == HEARSAY_OK)
            status = allows_anonymous ? allow_anonymous(h, &m, acls, &n) : refuse_anonymous(h, &n);
        code = status == HEARSAY_OK ? EXIT_OK : user_fail(h, status);
        fprintf(stderr, "hearsay " NAME ": %u users added, %u changed%s\n", n.added, n.changed,
                status == HEARSAY_OK ? "" : "; run the command again for the rest");
        /* One warning is enough: a pattern gives the same filter to every user. */
        for (const struct mosquitto_user *u = m.first; u && status == HEARSAY_OK; u = u->next)
            if ((allows_anonymous || !is_anonymous(u)) && user_warn_of_client_ids(&u->change))
                break;
        if (status == HEARSAY_OK)
            user_fetch_warnings(o, h);
    }
    hearsay_close(h);
    mosquitto_fini(&m);
    return code;
}
