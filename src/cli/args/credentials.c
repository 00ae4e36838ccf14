#include "cli/args/credentials.h"

#include "base/foreign_file.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NOT_FOUND = 404 };

/* ---- the file ---- */

static const char open_to_others[] = "other users of this machine can read it: chmod 600 ";

/* Reads the file into c->room, and sets *n to its length.  Returns NULL, or an error text. */
static const char *
read_file(struct credentials *c, const char *path, size_t *n)
{
    struct stat seen;
    ssize_t     got = 0;
    int         fd  = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return strerror(errno);
    const char *wrong = fstat(fd, &seen) < 0     ? strerror(errno)
                        : S_ISDIR(seen.st_mode)  ? "it is a folder"
                        : seen.st_mode & S_IRWXO ? open_to_others
                                                 : NULL;
    *n                = 0;
    while (!wrong && *n < sizeof c->room && (got = read(fd, c->room + *n, sizeof c->room - *n)) > 0)
        *n += (size_t)got;
    if (!wrong && got < 0)
        wrong = strerror(errno);
    close(fd);
    return wrong;
}

/* Finds the only non-empty line of `text`.  Returns NULL, or an error text. */
static const char *
find_line(struct str text, struct str *found)
{
    const char *advice = foreign_file_advice(foreign_file_kind(text));
    const char *wrong  = text_skip_bom(&text);
    *found             = (struct str){0};
    for (struct str line; !wrong && text_next_line(&text, &line);) {
        if (str_trim(line).n == 0)
            continue;
        if (found->n > 0)
            return advice ? advice : "it has more than one line";
        *found = line;
    }
    if (!wrong && found->n == 0)
        wrong = "it is empty; write name:password, or a secret of 'hearsay user add'";
    return wrong;
}

/* Splits the `n` bytes in c->room, in place, into user and password.  A line without a colon is a
 * secret.  Returns NULL, or an error text. */
static const char *
split_login(struct credentials *c, size_t n)
{
    struct str  line;
    const char *wrong = n == sizeof c->room
                            ? "it is too long for credentials"
                            : find_line((struct str){(const uint8_t *)c->room, n}, &line);
    if (wrong)
        return wrong;
    if (memchr(line.p, '\0', line.n))
        return "it has a zero byte";
    size_t colon = str_index(line, ':');
    line         = colon < line.n ? line : str_trim(line);
    memmove(c->room, line.p, line.n);
    c->room[line.n] = '\0';
    c->password     = c->room;
    if (colon < line.n) {
        c->room[colon] = '\0';
        c->user        = c->room;
        c->password    = c->room + colon + 1;
    }
    return NULL;
}

static bool
load_file(struct credentials *c, const char *path, const char *source, const char *command)
{
    size_t      n     = 0;
    const char *wrong = read_file(c, path, &n);
    if (!wrong)
        wrong = split_login(c, n);
    if (!wrong)
        return true;
    fprintf(stderr, "hearsay %s: %s '%s': %s%s\n", command, source, path, wrong,
            wrong == open_to_others ? path : "");
    return false;
}

bool
credentials_read_file(struct credentials *c, const char *path, const char *option,
                      const char *command)
{
    *c = (struct credentials){0};
    return load_file(c, path, option, command);
}

/* ---- choosing among flags, variables and the prompt ---- */

/* Copies HEARSAY_PASSWORD into c->room, without the line ending that an environment file may have
 * left there.  Returns NULL if the variable is unset, empty or too long. */
static const char *
password_variable(struct credentials *c)
{
    const char *text = getenv("HEARSAY_PASSWORD");
    size_t      n    = text ? strlen(text) : 0;
    while (n > 0 && (text[n - 1] == '\n' || text[n - 1] == '\r'))
        n--;
    if (n == 0 || n >= sizeof c->room)
        return NULL;
    memcpy(c->room, text, n);
    c->room[n] = '\0';
    return c->room;
}

static bool
has_terminal(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

const char *
credentials_prompt(const char *user)
{
    char prompt[100];
    if (!has_terminal())
        return NULL;
    snprintf(prompt, sizeof prompt, "password of %.70s: ", user);
    const char *typed = getpass(prompt);
    return typed && typed[0] != '\0' && strlen(typed) < CREDENTIALS_BYTES ? typed : NULL;
}

/* Prompts for a password and copies it into c->room. */
static const char *
prompt_and_store(struct credentials *c, const char *user)
{
    const char *typed = credentials_prompt(user);
    if (!typed)
        return NULL;
    snprintf(c->room, sizeof c->room, "%s", typed);
    return c->room;
}

/* Only an open broker shows its users to a caller without a login. */
static bool
is_restricted(struct hearsay *broker)
{
    const char *body;
    size_t      n;
    return hearsay_get(broker, "/users", NULL, 0, &body, &n) == HEARSAY_REFUSED &&
           hearsay_http_status(broker) != NOT_FOUND;
}

/* Returns the path given by --credentials, or NULL.  If HEARSAY_CREDENTIALS names no file, it is
 * meant for another program and may hold a secret, so the warning does not show its value. */
static const char *
find_file(const struct options *o, const char *command)
{
    const char *file = options_text(o, "credentials");
    if (!file || options_is_typed(o, "credentials") || access(file, F_OK) == 0 || errno == EACCES)
        return file;
    fprintf(stderr,
            "hearsay %s: warning: HEARSAY_CREDENTIALS is ignored, because it names no file\n",
            command);
    return NULL;
}

bool
credentials_read(struct credentials *c, const struct options *o, const char *command)
{
    return credentials_read_for(c, o, command, NULL);
}

bool
credentials_read_for(struct credentials *c, const struct options *o, const char *command,
                     struct hearsay *broker)
{
    char        source[OPTION_SOURCE_BYTES];
    const char *file = find_file(o, command), *user = options_text(o, "user");
    bool        file_is_typed = options_is_typed(o, "credentials");
    bool        user_is_typed = options_is_typed(o, "user");
    *c                        = (struct credentials){0};
    c->password               = password_variable(c);
    if (user && !user_is_typed && !file && !c->password) {
        if (!strchr(user, ':') && has_terminal() && (!broker || is_restricted(broker)))
            c->password = prompt_and_store(c, user);
        c->user = c->password ? user : NULL;
        return true;
    }
    if (user && strchr(user, ':')) { /* curl's name:password would expose the password */
        fprintf(stderr,
                "hearsay %s: %s takes the name alone: set HEARSAY_PASSWORD, or use --credentials "
                "FILE instead\n",
                command, options_source(o, "user", source));
        return false;
    }
    if (file && (file_is_typed || !user_is_typed || !c->password)) {
        options_source(o, "credentials", source);
        if (!load_file(c, file, source, command))
            return false;
        if (file_is_typed && !user_is_typed)
            return true;
        if (user && c->user && strcmp(user, c->user) != 0) {
            fprintf(stderr, "hearsay %s: %s '%s' is of user '%s', not '%s'\n", command, source,
                    file, c->user, user);
            return false;
        }
        c->user = user ? user : c->user;
        return true;
    }
    c->user = user;
    if (!user || c->password || (c->password = prompt_and_store(c, user)))
        return true;
    fprintf(
        stderr,
        "hearsay %s: %s %s: the password is missing: set HEARSAY_PASSWORD, or use --credentials "
        "FILE instead\n",
        command, options_source(o, "user", source), user);
    return false;
}
