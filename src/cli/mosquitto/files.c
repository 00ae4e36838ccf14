#include "cli/mosquitto/files.h"

#include "base/text.h"
#include "io/file.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 64 << 20, FOLDER_FILES_MAX = 1000 }; /* more is an error */

bool
files_read(struct findings *f, const char *path, struct str *text)
{
    const struct file_line at  = {.file = path};
    const char            *why = "it is too large";
    struct buf             file;
    buf_init(&file, FILE_BYTES_MAX);
    bool is_read = file_read(path, &file, &why) == ERR_OK;
    *text        = is_read && file.n > 0 ? buf_str(&file) : STR("");
    if (is_read && !(why = text_skip_bom(text)) && str_index(*text, 0) < text->n)
        why = foreign_file_kind(*text) == FOREIGN_DATABASE
                  ? foreign_file_advice(FOREIGN_DATABASE)
                  : "it has a zero byte, so it is not a text file";
    if (why)
        findings_add_error(f, at, "cannot read it: %s", why);
    *text = why ? STR("") : str_of(findings_copy(f, *text));
    buf_fini(&file);
    return !why;
}

bool
files_refuse_other_kind(struct findings *f, const char *path, struct str text,
                        enum foreign_file expected)
{
    enum foreign_file kind = foreign_file_kind(text);
    if (kind == FOREIGN_NONE || kind == expected)
        return false;
    findings_add_error(f, (struct file_line){.file = path}, "%s", foreign_file_advice(kind));
    return true;
}

const char *
files_absolute(struct findings *f, const char *path)
{
    char here[PATH_MAX];
    if (path[0] == '/' || !getcwd(here, sizeof here))
        return path;
    return strcmp(path, ".") == 0 ? findings_copy(f, str_of(here))
                                  : findings_format(f, "%s/%s", here, path);
}

/* A file that we may not look at counts as well, so that no other file is read in its place. */
static bool
may_exist(const char *path)
{
    return access(path, F_OK) == 0 || errno == EACCES;
}

const char *
files_locate(struct findings *f, const char *config_path, const char *path)
{
    if (may_exist(path))
        return files_absolute(f, path);
    const char *config = files_absolute(f, config_path), *slash = strrchr(config, '/');
    int         folder_bytes = slash ? (int)(slash - config) + 1 : 0;
    char       *end          = arena_take(&f->arena, strlen(path) + 1);
    for (size_t i = 0; path[i] != '\0'; i++)
        end[i] = (char)(path[i] == '\\' ? '/' : path[i]);
    for (end += strspn(end, "/"); *end != '\0'; end += strspn(end, "/")) {
        const char *beside = findings_format(f, "%.*s%s", folder_bytes, config, end);
        const char *above  = findings_format(f, "%.*s../%s", folder_bytes, config, end);
        if (may_exist(beside))
            return beside;
        end += strcspn(end, "/");
        /* A bare name is not tried one level up, or "passwd" would find /etc/passwd. */
        if (end[strspn(end, "/")] != '\0' && may_exist(above))
            return above;
    }
    return NULL;
}

/* The first character that differs decides: by the alphabet, and then with upper case first. */
static int
compare_paths(const void *a, const void *b)
{
    const unsigned char *x = *(const unsigned char *const *)a,
                        *y = *(const unsigned char *const *)b;
    for (; *x != '\0' && *x == *y; x++)
        y++;
    return toupper(*x) != toupper(*y) ? toupper(*x) - toupper(*y) : *x - *y;
}

const char **
files_list(struct findings *f, const char *folder, const char *pattern)
{
    const struct file_line at    = {.file = folder};
    const char           **path  = arena_take(&f->arena, (FOLDER_FILES_MAX + 1) * sizeof *path);
    size_t                 count = 0;
    DIR                   *dir   = opendir(folder);
    if (!dir) {
        findings_add_error(f, at, "cannot read the folder: %s", strerror(errno));
        return path;
    }
    for (const struct dirent *entry; (entry = readdir(dir));) {
        if (fnmatch(pattern, entry->d_name, 0) != 0)
            continue;
        if (count == FOLDER_FILES_MAX) {
            findings_add_error(f, at, "the folder has more than %d files; join some",
                               FOLDER_FILES_MAX);
            break;
        }
        path[count++] = findings_format(f, "%s/%s", folder, entry->d_name);
    }
    closedir(dir);
    qsort(path, count, sizeof *path, compare_paths);
    return path;
}

bool
files_next_line(struct str *rest, struct file_line *at, struct str *line)
{
    while (text_next_line(rest, line)) {
        at->number++;
        *line = str_trim(*line);
        if (line->n > 0 && line->p[0] != '#')
            return true;
    }
    return false;
}

struct str
files_next_word(struct str *rest)
{
    size_t n = 0;
    while (n < rest->n && rest->p[n] != ' ' && rest->p[n] != '\t')
        n++;
    struct str word = str_cut(*rest, 0, n);
    *rest           = str_trim(str_cut(*rest, n, rest->n));
    return word;
}
