#include "server/config/config_marker.h"

#include "base/text.h"
#include "io/marker.h"
#include "server/config/config_guard.h"
#include "server/config/config_reload.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARKER "protected"
#define EXPLANATION                                                                                \
    "This broker has last run with the options and the configuration file above. It does not "     \
    "start\nwithout these options if its configuration file is empty.\n"

enum { MARKER_BYTES_MAX = 2 * PATH_MAX + 1024, PROTECTIONS = 3 };

static const struct {
    const char *word, *for_people;
} protection[PROTECTIONS] = {
    {"cluster-key", "a cluster key"},
    {"require-login", "a required login"},
    {"retention", "a retention of more than 30 days"},
};

static bool
has_protection(const struct config *c, unsigned index)
{
    const bool has[PROTECTIONS] = {c->cluster_key[0] != '\0', config_requires_login(c),
                                   config_has_long_retention(c)};
    return has[index];
}

/* Returns a protection of the marker that the options lack, or NULL.  A marker that a full disk has
 * left empty may stand for any protection. */
static const char *
find_lost_protection(const struct config *c, struct str marker)
{
    struct str words = str_cut(marker, 0, str_index(marker, '\n'));
    for (unsigned i = 0; i < PROTECTIONS; i++)
        if ((marker.n == 0 || str_holds(words, str_of(protection[i].word))) &&
            !has_protection(c, i))
            return protection[i].for_people;
    return NULL;
}

/* ---- before the start ---- */

static bool
names_file(struct str marker, const struct stat *file)
{
    char        path[PATH_MAX];
    struct stat named;
    struct str  rest = str_cut(marker, str_index(marker, '\n') + 1, marker.n);
    snprintf(path, sizeof path, "%.*s", STR_ARG(str_cut(rest, 0, str_index(rest, '\n'))));
    return stat(path, &named) == 0 && named.st_dev == file->st_dev && named.st_ino == file->st_ino;
}

/* With `file`, the marker counts only if it names that file. */
static enum err
check_folder(const struct config *c, const char *folder, const struct stat *file,
             struct buf *problem)
{
    struct buf marker;
    buf_init(&marker, MARKER_BYTES_MAX);
    bool counts =
        marker_read(folder, MARKER, &marker) && (!file || names_file(buf_str(&marker), file));
    const char *lost = counts ? find_lost_protection(c, buf_str(&marker)) : NULL;
    buf_fini(&marker);
    if (!lost)
        return ERR_OK;
    buf_sayf(
        problem,
        "config file '%s' is empty, as after a save on a full disk, but the broker in '%s' has "
        "last run with %s. Restore the file, or write a comment into it if you want all "
        "defaults",
        c->config, folder, lost);
    return ERR_INVALID;
}

static enum err
check_folders_in(const struct config *c, struct str parent, const struct stat *file,
                 struct buf *problem)
{
    static const char *const below[] = {"", "*/", "hearsay-data/*/"};
    enum err                 e       = ERR_OK;
    for (size_t i = 0; e == ERR_OK && i < sizeof below / sizeof *below; i++) {
        struct buf pattern;
        glob_t     found;
        buf_init(&pattern, 0);
        for (size_t at = 0; at < parent.n; at++)
            buf_sayf(&pattern, strchr("*?[\\", parent.p[at]) ? "\\%c" : "%c", parent.p[at]);
        buf_sayf(&pattern, "%s%c", below[i], '\0');
        if (glob((const char *)buf_str(&pattern).p, 0, NULL, &found) == 0) {
            for (size_t k = 0; e == ERR_OK && k < found.gl_pathc; k++)
                e = check_folder(c, found.gl_pathv[k], file, problem);
            globfree(&found);
        }
        buf_fini(&pattern);
    }
    return e;
}

enum err
config_marker_check(const struct config *c, struct buf *problem)
{
    char        folder[PATH_MAX];
    struct stat file;
    if (!config_file_is_empty(c) || stat(c->config, &file) != 0 || !S_ISREG(file.st_mode))
        return ERR_OK;
    if (c->data[0] != '\0')
        return check_folder(c, c->data, NULL, problem);
    const char *slash = strrchr(c->config, '/');
    snprintf(folder, sizeof folder, "hearsay-data/%s-%u/", c->host, c->port);
    enum err e = check_folder(c, folder, NULL, problem);
    if (e == ERR_OK)
        e = check_folders_in(c, STR("./"), &file, problem);
    if (e == ERR_OK && slash)
        e = check_folders_in(c, str_cut(str_of(c->config), 0, (size_t)(slash - c->config) + 1),
                             &file, problem);
    return e;
}

/* ---- while the broker runs ---- */

/* Leaves `text` empty if the options have no protection. */
static void
write_marker(const struct config *c, struct buf *text)
{
    char here[PATH_MAX];
    for (unsigned i = 0; i < PROTECTIONS; i++)
        if (has_protection(c, i))
            buf_sayf(text, "%s%s", text->n > 0 ? ", " : "", protection[i].word);
    if (text->n == 0)
        return;
    bool is_relative = c->config[0] != '\0' && c->config[0] != '/' && getcwd(here, sizeof here);
    buf_sayf(text, "\n%s%s%s\n" EXPLANATION, is_relative ? here : "", is_relative ? "/" : "",
             c->config);
}

void
config_marker_save(const struct config *c, const char *folder, bool is_start)
{
    struct buf old, text;
    buf_init(&old, MARKER_BYTES_MAX);
    buf_init(&text, 0);
    write_marker(c, &text);
    bool        exists = marker_read(folder, MARKER, &old);
    const char *lost   = old.n > 0 ? find_lost_protection(c, buf_str(&old)) : NULL;
    if (is_start && lost)
        tracef(TRACE_WARN,
               "this broker has last run with %s, and now runs without. If that is a mistake, stop "
               "it and check its options",
               lost);
    enum err e = ERR_OK;
    if (text.n == 0 && exists)
        e = marker_remove(folder, MARKER);
    else if (!str_eq(buf_str(&old), buf_str(&text)))
        e = marker_write(folder, MARKER, buf_str(&text));
    if (e != ERR_OK)
        tracef(TRACE_WARN,
               "the file '%s' in %s cannot be updated: %s. Check the disk and the "
               "permissions of the data folder, then reload",
               MARKER, folder, strerror(errno));
    buf_fini(&old);
    buf_fini(&text);
}
