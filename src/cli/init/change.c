#include "cli/init/change.h"

#include "base/mem.h"
#include "cli/init/first_run.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEW ".new"
#define FORMER ".former" /* a replaced file has this ending until the change is finished */

enum step_kind { STEP_ADDED, STEP_REPLACED, STEP_SET_ASIDE };

struct change_step {
    enum step_kind      kind;
    char                name[PATH_MAX], former[PATH_MAX];
    struct change_step *previous;
};

static bool
report_failure(const struct change *c, const char *name)
{
    const struct place *p   = c->place;
    const char         *dir = name[0] == '/' ? "" : p->dir, *slash = name[0] == '/' ? "" : "/";
    if (errno != EEXIST)
        return place_say(p, "cannot write '%s%s%s': %s", dir, slash, name, strerror(errno));
    return place_say(p, "'%s%s%s' exists, and is never overwritten: move it away%s", dir, slash,
                     name, p->is_service ? "" : ", or name another folder with --dir");
}

static const char *
add_ending(char out[PATH_MAX], const char *name, const char *ending)
{
    snprintf(out, PATH_MAX, "%.*s%s", PATH_MAX - (int)sizeof FORMER, name, ending);
    return out;
}

static bool
remember_step(struct change *c, enum step_kind kind, const char *name, const char *former)
{
    struct change_step *step = mem_new(sizeof *step);
    step->kind               = kind;
    step->previous           = c->last;
    add_ending(step->name, name, "");
    add_ending(step->former, former, "");
    c->last = step;
    return true;
}

/* Creates a file that must not exist.  After a failure, it is gone again, and errno is set. */
static bool
create_file(const char *name, mode_t mode, struct str text)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return false;
    for (ssize_t n; text.n > 0 && (n = write(fd, text.p, text.n)) > 0;)
        text = str_cut(text, (size_t)n, text.n);
    bool ok    = text.n == 0 && fsync(fd) == 0;
    int  error = errno;
    close(fd);
    if (!ok)
        unlink(name);
    errno = error;
    return ok;
}

bool
change_check_absent(const struct change *c, const char *name)
{
    struct stat found;
    if (lstat(name, &found) != 0)
        return true;
    errno = EEXIST;
    return report_failure(c, name);
}

bool
change_add_file(struct change *c, const char *name, mode_t mode, struct str text)
{
    return create_file(name, mode, text) ? remember_step(c, STEP_ADDED, name, "")
                                         : report_failure(c, name);
}

bool
change_add_folder(struct change *c, const char *name, mode_t mode)
{
    return mkdir(name, mode) == 0 ? remember_step(c, STEP_ADDED, name, "")
                                  : report_failure(c, name);
}

bool
change_put_file(struct change *c, const char *name, mode_t mode, struct str text)
{
    char        folder[PATH_MAX], next[PATH_MAX], former[PATH_MAX];
    struct stat found;
    const char *slash = strrchr(name, '/');
    snprintf(folder, sizeof folder, "%.*s", slash ? (int)(slash - name) : 0, name);
    if (folder[0] != '\0' && stat(folder, &found) != 0 && !change_add_folder(c, folder, 0755))
        return false;
    if (lstat(name, &found) != 0)
        return change_add_file(c, name, mode, text);
    unlink(add_ending(next, name, NEW));
    unlink(add_ending(former, name, FORMER));
    if (create_file(next, mode, text) && link(name, former) == 0 && rename(next, name) == 0)
        return remember_step(c, STEP_REPLACED, name, former);
    report_failure(c, name);
    unlink(next);
    unlink(former);
    return false;
}

bool
change_set_aside(struct change *c, const char *name)
{
    char old[PATH_MAX];
    if (!change_check_absent(c, add_ending(old, name, CHANGE_OLD)))
        return false;
    return rename(name, old) == 0 ? remember_step(c, STEP_SET_ASIDE, name, old)
                                  : report_failure(c, old);
}

/* ---- the configuration file ---- */

/* The service's file belongs to root.  The broker's user has to be able to read it, so its
 * mode must not depend on root's umask. */
static bool
write_candidate(const struct place *p, const char *name, mode_t mode, struct str text)
{
    struct stat earlier;
    bool        has_earlier = stat(p->config, &earlier) == 0;
    if (has_earlier)
        mode &= earlier.st_mode | 0600;
    unlink(name);
    if (p->is_service)
        return create_file(name, 0600, text) && chown(name, 0, p->gid) == 0 &&
               chmod(name, mode | 0040) == 0;
    if (!create_file(name, mode, text))
        return false;
    if (has_earlier) /* the broker may read the file as a member of its group */
        (void)!lchown(name, (uid_t)-1, earlier.st_gid);
    return true;
}

static bool
is_public(const char *name)
{
    struct stat found;
    return stat(name, &found) == 0 && (found.st_mode & S_IRWXO) != 0;
}

static void
close_to_others(const struct place *p, const char *name)
{
    if (!is_public(name))
        return;
    struct stat found;
    int         fd = open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &found) != 0 || (p->is_service && fchown(fd, (uid_t)-1, p->gid) != 0) ||
        fchmod(fd, (found.st_mode & 0770) | (p->is_service ? 0040 : 0)) != 0)
        place_say(p,
                  "every user of this machine can read '%s': if it holds a token, let only the "
                  "broker's user read it",
                  name);
    if (fd >= 0)
        close(fd);
}

static void
close_configs(const struct place *p)
{
    char old[PATH_MAX];
    if (p->is_service)
        place_act_as_root(p);
    close_to_others(p, p->config);
    close_to_others(p, add_ending(old, p->config, CHANGE_OLD));
    if (p->is_service)
        place_act_as_owner(p);
}

static bool
swap_config(const struct place *p, const char *candidate)
{
    char old[PATH_MAX];
    if (access(p->config, F_OK) == 0) {
        unlink(add_ending(old, p->config, CHANGE_OLD));
        if (link(p->config, old) != 0)
            return false;
    }
    return rename(candidate, p->config) == 0;
}

bool
change_install_config(const struct change *c, mode_t mode, struct str text)
{
    const struct place *p = c->place;
    char                next[PATH_MAX];
    if (p->is_service)
        place_act_as_root(p);
    bool ok = write_candidate(p, add_ending(next, p->config, NEW), mode, text) ||
              report_failure(c, p->config);
    ok = ok && first_run_check_config(p, next);
    ok = ok && (swap_config(p, next) || report_failure(c, p->config));
    unlink(next);
    if (p->is_service)
        place_act_as_owner(p);
    if (ok)
        close_configs(p);
    return ok;
}

bool
change_update_config(const struct change *c, struct str before, struct str after)
{
    const struct place *p          = c->place;
    bool                was_public = is_public(p->config);
    if (str_eq(before, after))
        close_configs(p);
    else if (!change_install_config(c, 0660, after))
        return false;
    if (was_public && !is_public(p->config))
        place_say(p, "%s may hold tokens, so now only its owner and its group can read it",
                  p->config);
    return true;
}

/* ---- the end ---- */

static bool
remove_entry(const char *name)
{
    int  fd  = open(name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *entry; dir && (entry = readdir(dir));)
        unlinkat(fd, entry->d_name, 0);
    if (dir)
        closedir(dir);
    return remove(name) == 0;
}

static bool
undo_step(const struct change_step *step)
{
    return step->kind == STEP_ADDED ? remove_entry(step->name)
                                    : rename(step->former, step->name) == 0;
}

void
change_finish(struct change *c, bool keeps)
{
    char here[PATH_MAX];
    for (struct change_step *step; (step = c->last); mem_free(step)) {
        c->last = step->previous;
        if (keeps && step->kind == STEP_REPLACED)
            unlink(step->former);
        if (!keeps && !undo_step(step))
            place_say(c->place, "cannot undo the change of '%s': %s", step->name, strerror(errno));
    }
    if (!keeps && c->place->is_new && getcwd(here, sizeof here))
        rmdir(here);
}
