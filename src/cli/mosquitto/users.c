/* The list of users, and the reader of the password_file. */
#include "cli/mosquitto/users.h"

#include "base/hash.h"
#include "base/utf8.h"
#include "cli/mosquitto/files.h"
#include "io/secret.h"

void
mosquitto_users_init(struct mosquitto_users *m, struct findings *f)
{
    *m = (struct mosquitto_users){.findings = f, .end = &m->first};
    map_init(&m->by_name);
}

void
mosquitto_users_fini(struct mosquitto_users *m)
{
    for (struct mosquitto_user *u = m->first; u; u = u->next)
        user_change_fini(&u->change);
    map_fini(&m->by_name);
}

static bool
has_name(const void *value, const void *key)
{
    const struct mosquitto_user *u    = value;
    const struct str            *name = key;
    return str_eq(str_of(u->change.name), *name);
}

struct mosquitto_user *
mosquitto_users_find(const struct mosquitto_users *m, struct str name)
{
    return map_find(&m->by_name, hash64(name), has_name, &name);
}

struct mosquitto_user *
mosquitto_users_add(struct mosquitto_users *m, struct str name)
{
    struct mosquitto_user *u = mosquitto_users_find(m, name);
    if (u)
        return u;
    u              = arena_take(&m->findings->arena, sizeof *u);
    u->change.name = findings_copy(m->findings, name);
    *m->end        = u;
    m->end         = &u->next;
    m->count++;
    map_add(&m->by_name, hash64(name), u);
    return u;
}

void
mosquitto_users_leave_out(struct mosquitto_users *m, struct file_line at, const char *why)
{
    if (m->is_strict)
        findings_add_error(m->findings, at, "%s", why);
    else
        findings_add_gap(m->findings, at, "left out: %s", why);
}

static const char *
name_problem(struct str name)
{
    if (str_eq(name, STR(USER_ANONYMOUS)))
        return "stands for callers without a login here: rename the user; in an acl_file, their "
               "topics stand before the first user";
    if (name.n == 0 || name.n > USER_NAME_BYTES_MAX)
        return "cannot be a user: a user name has 1 to 64 bytes";
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == 0x7f || name.p[i] == ':')
            return "cannot be a user: a user name must not contain ':' or control characters";
    return utf8_is_valid(name) ? NULL : "is not UTF-8: save the file as UTF-8";
}

bool
mosquitto_users_check_name(struct mosquitto_users *m, struct file_line at, struct str name)
{
    const char *why = name_problem(name);
    if (why)
        mosquitto_users_leave_out(
            m, at, findings_format(m->findings, "'%.*s' %s", STR_ARG(str_cut(name, 0, 100)), why));
    return !why;
}

static void
replace_ids_by_name(struct findings *f, struct user_filters *list)
{
    for (unsigned i = 0; i < list->count; i++)
        for (const char *id; (id = strstr(list->at[i], "%c"));)
            list->at[i] =
                findings_format(f, "%.*s%%u%s", (int)(id - list->at[i]), list->at[i], id + 2);
}

void
mosquitto_users_finish(struct mosquitto_users *m, const char *file)
{
    for (struct mosquitto_user *u = m->first; u; u = u->next)
        for (int list = 0; list < USER_LISTS; list++) {
            if (m->uses_name_as_id && !mosquitto_user_is_anonymous(u))
                replace_ids_by_name(m->findings, &u->change.may[list]);
            if (u->change.may[list].count > USER_FILTERS_MAX)
                findings_add_error(m->findings, (struct file_line){.file = file},
                                   "'%s' has more than %d rules of one kind: join some with + or #",
                                   u->change.name, USER_FILTERS_MAX);
        }
}

/* Parses a line of the form "name:hash". */
static void
parse_password_line(struct mosquitto_users *m, struct file_line at, struct str line)
{
    struct findings *f     = m->findings;
    size_t           colon = str_index(line, ':');
    struct str       name  = str_trim(str_cut(line, 0, colon)),
               hash        = str_trim(str_cut(line, colon + 1, line.n));
    const char *why        = NULL;
    if (colon == line.n)
        why = "a line is name:hash, as mosquitto_passwd writes it";
    else if (!mosquitto_users_check_name(m, at, name))
        return;
    else if (mosquitto_users_find(m, name))
        findings_add_error(f, at, "'%.*s' is there twice: remove one of the lines", STR_ARG(name));
    else if (secret_kind_of(hash) != SECRET_NONE)
        mosquitto_users_add(m, name)->change.hash = findings_copy(f, hash);
    else if (str_starts(hash, STR("$")))
        why = findings_format(f,
                              "this hash of '%.*s' is not known here; give the user a new one with "
                              "mosquitto_passwd -H sha512-pbkdf2",
                              STR_ARG(name));
    else
        why = findings_format(f, "the password of '%.*s' is not hashed: mosquitto_passwd -U '%s'",
                              STR_ARG(name), at.file);
    if (why)
        mosquitto_users_leave_out(m, at, why);
}

void
mosquitto_read_passwords(struct mosquitto_users *m, const char *file, struct str text)
{
    struct file_line at = {.file = file};
    if (files_refuse_other_kind(m->findings, file, text, FOREIGN_PASSWORDS))
        return;
    for (struct str line; files_next_line(&text, &at, &line);)
        parse_password_line(m, at, line);
}
