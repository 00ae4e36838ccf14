#include "cli/init/service.h"

#include "io/file.h"
#include "io/lockdir.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PACKAGE_CONFIG "/usr/share/hearsay/" INIT_CONFIG

enum { CONFIG_BYTES_MAX = 1 << 20 };

bool
service_is_unchanged(void)
{
    struct buf  used, shipped;
    const char *why;
    buf_init(&used, CONFIG_BYTES_MAX);
    buf_init(&shipped, CONFIG_BYTES_MAX);
    enum err e = file_read(SERVICE_CONFIG, &used, &why);
    bool     is_unchanged =
        e == ERR_NOTFOUND || (e == ERR_OK && file_read(PACKAGE_CONFIG, &shipped, &why) == ERR_OK &&
                              str_eq(buf_str(&used), buf_str(&shipped)));
    buf_fini(&used);
    buf_fini(&shipped);
    return is_unchanged;
}

/* Returns false if the command fails, or if the machine does not run systemd (see sd_booted(3)). */
static bool
run_systemctl(const struct place *p, const char *verb)
{
    char        program[] = "systemctl", quiet[] = "--quiet", unit[] = "hearsay", word[16];
    char *const argv[] = {program, quiet, word, unit, NULL};
    pid_t       pid;
    int         status = -1;
    snprintf(word, sizeof word, "%s", verb);
    place_act_as_root(p);
    if (access("/run/systemd/system", F_OK) == 0 &&
        posix_spawnp(&pid, program, NULL, NULL, argv, environ) == 0)
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
            continue;
    place_act_as_owner(p);
    return status == 0;
}

static bool
check_stopped(const struct place *p)
{
    struct buf problem = {0};
    int        fd;
    enum err   e = lockdir_take(INIT_DATA, &fd, &problem);
    if (e == ERR_OK)
        lockdir_release(fd);
    else if (e == ERR_BUSY)
        place_say(p, "a broker runs in " SERVICE_DIR "/" INIT_DATA ": stop it first");
    else
        place_say(p, "%.*s", STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
    return e == ERR_OK;
}

bool
service_make_room(struct service_room *r, struct change *c)
{
    const struct place *p = c->place;
    if (!service_is_unchanged())
        return place_say(p, SERVICE_CONFIG
                         " has been changed, and is never overwritten. To keep "
                         "that broker, use 'hearsay init --add-tls' and 'hearsay "
                         "invite'; to replace it, move its files away with: " SERVICE_CLEAR);
    if (!change_check_absent(c, INIT_KEY))
        return false;
    /* A service that cannot get Mosquitto's port is not active, but starts every few seconds. */
    r->was_active = run_systemctl(p, "is-active");
    (void)run_systemctl(p, "stop");
    place_act_as_root(p);
    if (mkdir("/etc/hearsay", 0755) == 0)
        (void)chmod("/etc/hearsay", 0755);
    place_act_as_owner(p);
    r->had_data = access(INIT_DATA, F_OK) == 0;
    return !r->had_data || (check_stopped(p) && change_set_aside(c, INIT_DATA));
}

void
service_finish(const struct service_room *r, const struct place *p, bool keeps)
{
    if (keeps && r->had_data)
        printf("The broker that the package had started is stopped. Its messages are "
               "in " SERVICE_DIR "/" INIT_DATA CHANGE_OLD ".\n");
    if (!keeps && r->was_active && !run_systemctl(p, "start"))
        place_say(p, "the service is stopped: run 'sudo systemctl start hearsay'");
}
