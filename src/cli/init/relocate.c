#include "cli/init/relocate.h"

#include "cli/init/bundle.h"
#include "cli/print/shell.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SERVICE_SOCKETS "unix:/run/hearsay/"

/* ProtectHome and PrivateTmp in packaging/hearsay.service hide these folders. */
static bool
is_hidden_from_service(const char *path)
{
    static const char *const hidden[] = {"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"};
    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
        if (str_starts(str_of(path), str_of(hidden[i])))
            return true;
    return false;
}

static bool
can_service_read(const char *path)
{
    char real[PATH_MAX];
    int  fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0)
        close(fd);
    return fd >= 0 && realpath(path, real) && !is_hidden_from_service(path) &&
           !is_hidden_from_service(real);
}

static void
print_copies(const struct bundle *copies, const struct place *p)
{
    printf("The %s cannot read these files where they are, so it has got copies. When a file is "
           "renewed,\nrun its command%s and reload the broker:\n",
           p->is_service ? "service" : "container", p->is_service ? "" : " in the broker's folder");
    for (const struct bundle_file *f = copies->first; f; f = f->next) {
        printf("    sudo cp ");
        shell_print_word(stdout, f->source);
        printf(" %s%s\n", p->is_service ? SERVICE_DIR "/" : "", f->name);
    }
    printf("\n");
}

static void
move_socket(struct draft *d, struct draft_line *l)
{
    const char *slash = strrchr(l->value, '/'), *old = l->value + strlen("unix:");
    draft_change(d, l, draft_format(d, SERVICE_SOCKETS "%s", slash ? slash + 1 : old));
    printf("The service may not create Mosquitto's Unix socket. Its clients have to use ");
    shell_print_word(stdout, l->value + strlen("unix:"));
    printf(".\n\n");
}

bool
relocate_files(struct draft *d, struct change *c, const char *folder)
{
    const struct place *p      = c->place;
    const char         *inside = draft_format(d, "%s/", folder);
    struct bundle       copies = {.draft = d};
    if (!p->is_service)
        draft_set(d, "log-file", NULL); /* a container's log is its standard error */
    for (struct draft_line *l = d->first; l; l = l->next) {
        if (p->is_service && draft_is_listener_address(l) &&
            str_starts(str_of(l->value), STR("unix:")))
            move_socket(d, l);
        if (!draft_names_file(l) || l->value[0] != '/' ||
            (p->is_service && can_service_read(l->value)))
            continue;
        if (!p->is_service && str_starts(str_of(l->value), str_of(inside))) {
            draft_change(d, l, l->value + strlen(inside));
            continue;
        }
        place_act_as_root(p);
        const struct bundle_file *copy = bundle_copy(&copies, p, l->value, NULL);
        place_act_as_owner(p);
        if (!copy)
            return false;
        draft_change(d, l, draft_format(d, "%s%s", p->is_service ? inside : "", copy->name));
    }
    for (const struct bundle_file *f = copies.first; f; f = f->next)
        if (!change_check_absent(c, f->name) || !change_put_file(c, f->name, 0600, f->text))
            return false;
    if (copies.first)
        print_copies(&copies, p);
    return true;
}
