#include "cli/init/place.h"

#include "base/buf.h"
#include "cli/print/plain.h"
#include "cli/print/shell.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { GROUPS_MAX = 64, MESSAGE_BYTES = 2048 };

bool
place_say(const struct place *p, const char *format, ...)
{
    char       text[MESSAGE_BYTES];
    struct buf plain = {0};
    va_list    ap;
    va_start(ap, format);
    vsnprintf(text, sizeof text, format, ap);
    va_end(ap);
    plain_add(&plain, str_of(text), PLAIN_LINE);
    fflush(stdout);
    fprintf(stderr, "hearsay %s: %.*s\n", p->command, STR_ARG(buf_str(&plain)));
    buf_fini(&plain);
    return false;
}

bool
place_choose(struct place *p, const struct options *o)
{
    *p =
        (struct place){.command = o->command, .dir = options_text(o, "dir"), .config = INIT_CONFIG};
    if (!options_is_typed(o, "service") || !options_flag(o, "service"))
        return true;
    p->is_service = true;
    p->dir        = SERVICE_DIR;
    p->config     = SERVICE_CONFIG;
    return !options_is_typed(o, "dir") ||
           place_say(p, "the folder of the service is " SERVICE_DIR ": leave out --dir");
}

/* ---- the owner ---- */

/* The files are read directly, because a static program cannot load the system's name services. */
static bool
find_service_user(struct place *p)
{
    FILE                *file = fopen("/etc/passwd", "re");
    const struct passwd *user = NULL;
    while (file && (user = fgetpwent(file)) && strcmp(user->pw_name, SERVICE_USER) != 0)
        continue;
    bool is_found = user != NULL;
    if (is_found) {
        p->uid = user->pw_uid;
        p->gid = user->pw_gid;
    }
    if (file)
        fclose(file);
    return is_found || place_say(p, "there is no system user '" SERVICE_USER "': install the "
                                    "package first, or leave out --service");
}

/* Adds the further groups of the service's user, such as ssl-cert.  Returns the new count. */
static size_t
add_service_groups(gid_t groups[GROUPS_MAX], size_t count)
{
    FILE *file = fopen("/etc/group", "re");
    for (const struct group *g; file && (g = fgetgrent(file));)
        for (char *const *member = g->gr_mem; *member && count < GROUPS_MAX; member++)
            if (strcmp(*member, SERVICE_USER) == 0)
                groups[count++] = g->gr_gid;
    if (file)
        fclose(file);
    return count;
}

static bool
become_owner(struct place *p)
{
    gid_t  groups[GROUPS_MAX] = {p->gid};
    size_t count              = p->is_service ? add_service_groups(groups, 1) : 1;
    if (p->uid == 0)
        return true;
    p->has_own_user = setgroups(count, groups) == 0 && setegid(p->gid) == 0 && seteuid(p->uid) == 0;
    return p->has_own_user ||
           place_say(p, "cannot act as the owner of '%s': %s", p->dir, strerror(errno));
}

bool
place_adopt_owner(struct place *p)
{
    struct stat folder;
    if (p->is_service || geteuid() != 0 || stat(".", &folder) != 0)
        return true;
    p->uid = folder.st_uid;
    p->gid = folder.st_gid;
    return become_owner(p);
}

void
place_act_as_root(const struct place *p)
{
    CHECK(!p->has_own_user || (seteuid(0) == 0 && setegid(getgid()) == 0));
}

void
place_act_as_owner(const struct place *p)
{
    CHECK(!p->has_own_user || (setegid(p->gid) == 0 && seteuid(p->uid) == 0));
}

/* ---- the folder ---- */

bool
place_enter(struct place *p, bool creates)
{
    if (p->is_service && geteuid() != 0)
        return place_say(p, "only root can change the service: run the command with sudo");
    if (p->is_service && !find_service_user(p))
        return false;
    p->is_new = creates && mkdir(p->dir, p->is_service ? 0750 : 0755) == 0;
    if ((creates && !p->is_new && errno != EEXIST) || chdir(p->dir) != 0)
        return place_say(p, "cannot %s '%s/': %s", creates ? "write" : "enter", p->dir,
                         strerror(errno));
    if (!p->is_service)
        return true;
    /* systemd does the same at each start, but the folder may be new, or a disk that root owns. */
    if (chown(".", p->uid, p->gid) != 0)
        return place_say(p, "cannot give '%s' to its user: %s", p->dir, strerror(errno));
    return become_owner(p);
}

const char *
place_restart_advice(const struct place *p)
{
    return p->is_service ? "run 'sudo systemctl restart hearsay'" : "restart the broker";
}

void
place_print_cd(const struct place *p)
{
    if (strcmp(p->dir, ".") == 0)
        return;
    printf("  cd ");
    shell_print_word(stdout, p->dir);
    printf("\n");
}

void
place_print_start(const struct place *p)
{
    if (p->is_service) {
        printf("  sudo systemctl enable --now hearsay\n");
        return;
    }
    place_print_cd(p);
    printf("  hearsay broker --config " INIT_CONFIG " &\n");
}
