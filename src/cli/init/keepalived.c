#include "cli/init/keepalived.h"

#include "base/text.h"
#include "io/file.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER "/etc/keepalived"
#define MAIN_FILE FOLDER "/keepalived.conf"
#define OUR_MARK                                                                                   \
    "# 'hearsay invite' and 'hearsay join' replace this file. Put your own settings into "         \
    "keepalived.conf.\n"

enum { FILE_BYTES_MAX = 16 << 20 };

/* ---- the network ---- */

struct interface {
    char            name[IF_NAMESIZE];
    struct endpoint mask;
};

static struct endpoint
read_sockaddr(const struct sockaddr *sa)
{
    const struct sockaddr_in  *v4 = (const void *)sa;
    const struct sockaddr_in6 *v6 = (const void *)sa;
    struct endpoint            e  = {0};
    e.family = !sa ? 0 : sa->sa_family == AF_INET ? 4 : sa->sa_family == AF_INET6 ? 6 : 0;
    if (e.family == 4)
        memcpy(e.ip, &v4->sin_addr, sizeof v4->sin_addr);
    if (e.family == 6)
        memcpy(e.ip, &v6->sin6_addr, sizeof v6->sin6_addr);
    return e;
}

static size_t
count_bytes(const struct endpoint *e)
{
    return e->family == 4 ? sizeof(struct in_addr) : sizeof(struct in6_addr);
}

/* Finds the interface to which the address is assigned. */
static bool
find_interface(const struct endpoint *address, struct interface *out)
{
    struct ifaddrs *all      = NULL;
    bool            is_found = false;
    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *i = all; i && !is_found; i = i->ifa_next) {
        struct endpoint assigned = read_sockaddr(i->ifa_addr);
        is_found                 = endpoint_is_same_host(&assigned, address);
        out->mask                = read_sockaddr(i->ifa_netmask);
        /* A further address may have a label, such as eth0:1. */
        snprintf(out->name, sizeof out->name, "%.*s", (int)strcspn(i->ifa_name, ":"), i->ifa_name);
    }
    freeifaddrs(all);
    return is_found;
}

bool
keepalived_is_same_network(const struct endpoint *own, const struct endpoint *other)
{
    struct interface i;
    bool             is_same = own->family == other->family && find_interface(own, &i);
    for (size_t at = 0; is_same && at < sizeof own->ip; at++)
        is_same = ((own->ip[at] ^ other->ip[at]) & i.mask.ip[at]) == 0;
    return is_same;
}

/* Returns true for the first and the last address of a network, which no machine can have. */
static bool
is_reserved(const struct endpoint *e, const struct endpoint *mask)
{
    bool is_first = true, is_last = e->family == 4;
    for (size_t at = 0; at < count_bytes(e); at++) {
        is_first &= (e->ip[at] & ~mask->ip[at]) == 0;
        is_last &= (e->ip[at] | mask->ip[at]) == UINT8_MAX;
    }
    return is_first || is_last;
}

/* Finds the interface for the shared address, which is that of the broker's host. */
static bool
choose_interface(struct draft *d, const struct place *p, const struct endpoint *shared,
                 struct interface *out)
{
    const char      *host = draft_get(d, "host"), *text = draft_get(d, "shared-address"), *why;
    struct endpoint  self;
    struct interface holder;
    /* keepalived assigns the address without a network, so every bit of its mask is set. */
    if (find_interface(shared, &holder) && holder.mask.ip[count_bytes(shared) - 1] != UINT8_MAX)
        return place_say(p,
                         "%s is this machine's own address at %s, so it cannot move to another "
                         "one: first give this machine a new address instead, or share a free one",
                         text, holder.name);
    if (resolve_now(str_of(host), 0, &self, &why) != ERR_OK || endpoint_is_loopback(&self) ||
        !find_interface(&self, out))
        return place_say(p,
                         "the broker's host, %s, is not an address of this machine in a network, "
                         "so it cannot share %s: correct that name or address",
                         host, text);
    /* In keepalived's files, these characters mark comments, strings and blocks. */
    const char *special = strpbrk(out->name, "#!\"{}");
    if (special)
        return place_say(p,
                         "keepalived cannot use the network interface '%s', whose name contains "
                         "'%c': rename the interface",
                         out->name, *special);
    return (keepalived_is_same_network(&self, shared) && !is_reserved(shared, &out->mask)) ||
           place_say(p,
                     "%s is not an address for a machine in the network of %s (%s): share a free "
                     "address of that network",
                     text, host, out->name);
}

/* ---- the text ---- */

/* keepalived ignores a check that its user cannot run, and would then never notice a failure. */
static bool
find_program(const struct place *p, char path[PATH_MAX])
{
    char        part[PATH_MAX];
    struct stat found;
    if (!realpath("/proc/self/exe", path))
        return place_say(p, "cannot find this program, which keepalived has to run: %s",
                         strerror(errno));
    for (size_t end = 1; end <= strlen(path); end++) {
        snprintf(part, sizeof part, "%.*s", (int)end, path);
        bool is_plain = isalnum((unsigned char)path[end - 1]) || strchr("/._+-", path[end - 1]);
        bool is_whole = path[end] == '/' || path[end] == '\0';
        if (!is_plain || (is_whole && (stat(part, &found) != 0 || !(found.st_mode & S_IXOTH))))
            return place_say(p,
                             "keepalived could not run '%s' as the user nobody: install the "
                             "package, or use a copy of this program in /usr/local/bin",
                             path);
    }
    return true;
}

/* Only numbers get into the text, because root reads it and the broker's user may own the options.
 */
static const char *
format_ip(struct draft *d, const struct endpoint *e)
{
    char text[INET6_ADDRSTRLEN] = "";
    inet_ntop(e->family == 4 ? AF_INET : AF_INET6, e->ip, text, sizeof text);
    return draft_format(d, "%s", text);
}

/* Returns the address at which a check reaches the broker without asking DNS. */
static const char *
choose_check_address(struct draft *d)
{
    struct draft_address a = {"127.0.0.1", strtol(draft_get(d, "port"), NULL, 10)};
    struct endpoint      bound;
    const char          *bind = draft_get(d, "bind"), *why;
    if (bind[0] != '\0' && resolve_now(str_of(bind), 0, &bound, &why) == ERR_OK)
        a.host = endpoint_is_one_host(&bound) ? format_ip(d, &bound)
                 : bound.family == 6          ? "::1"
                                              : a.host;
    return draft_format_address(d, a);
}

/* The check gives up before the next one is due, because keepalived 2.2 confuses two that run at
 * the same time. */
static const char *
format_check(struct draft *d, const char *program, const char *question, int weight)
{
    return draft_format(d,
                        "vrrp_script hearsay_%s {\n"
                        "    script \"%s health --%s --host %s --timeout 900ms\"\n"
                        "    user nobody\n"
                        "    interval 1\n"
                        "    weight %d\n"
                        "    init_fail\n"
                        "}\n",
                        question, program, question, choose_check_address(d), weight);
}

/* A machine takes over after 3 to 4 announcements that are missing or have a lower priority, which
 * is at most 2 s.  A stalled broker needs up to 2 s more to fail its check.
 *
 * When two holders meet, the one that gives way announces itself once more.  That makes the other
 * one correct the ARP caches of the devices.
 *
 * Two shared addresses in one network need different router ids, so the id is the last byte. */
static const char *
format_instance(struct draft *d, const struct endpoint *shared, const struct interface *i)
{
    uint8_t last = shared->ip[count_bytes(shared) - 1];
    return draft_format(d,
                        "vrrp_instance hearsay {\n"
                        "    interface %s\n"
                        "    version 3\n"
                        "    virtual_router_id %d\n"
                        "    priority 10\n"
                        "    advert_int 0.5\n"
                        "    higher_prio_send_advert\n"
                        "    garp_master_refresh 60\n"
                        "    strict_mode off\n"
                        "    virtual_ipaddress {\n"
                        "        %s\n"
                        "    }\n"
                        "    track_script {\n"
                        "        hearsay_writable\n"
                        "        hearsay_ready\n"
                        "    }\n"
                        "}\n",
                        i->name, last != 0 ? last : UINT8_MAX, format_ip(d, shared));
}

/* ---- the files ---- */

/* A missing file counts as an empty one, but a link that leads nowhere does not. */
static bool
read_file(const struct place *p, const char *path, struct buf *text)
{
    struct stat found;
    const char *why;
    return (lstat(path, &found) != 0 && errno == ENOENT) || file_read(path, text, &why) == ERR_OK ||
           place_say(p, "cannot read '%s': %s", path, why);
}

static bool
includes_our_file(struct str text)
{
    for (struct str line; text_next_line(&text, &line);)
        if (str_eq(str_trim(line), STR("include " KEEPALIVED_FILE)))
            return true;
    return false;
}

static bool
write_files(struct keepalived *k, struct str wanted, struct str ours, struct str theirs)
{
    const struct place *p = k->change.place;
    if (ours.n > 0 && !str_starts(ours, STR(OUR_MARK)))
        return place_say(p, KEEPALIVED_FILE
                         " was not written by this command, and is never overwritten: "
                         "move it away");
    if (theirs.n > 0 && !includes_our_file(theirs))
        return place_say(p, MAIN_FILE " has another configuration, and is never overwritten: move "
                                      "it away, or add the line 'include " KEEPALIVED_FILE
                                      "' to keep both");
    k->needs_restart = theirs.n == 0 || !str_eq(ours, wanted);
    if (k->needs_restart && geteuid() != 0)
        return place_say(p, "only root can set up keepalived: run the command with sudo");
    return (str_eq(ours, wanted) || change_put_file(&k->change, KEEPALIVED_FILE, 0644, wanted)) &&
           (theirs.n > 0 ||
            change_put_file(
                &k->change, MAIN_FILE, 0644,
                STR("global_defs {\n    script_user nobody\n    enable_script_security\n}\n"
                    "include " KEEPALIVED_FILE "\n")));
}

bool
keepalived_set_up(struct keepalived *k, struct draft *d, const struct place *p)
{
    const char      *text = draft_get(d, "shared-address");
    char             program[PATH_MAX];
    struct endpoint  shared;
    struct interface i;
    struct buf       ours, theirs;
    if (text[0] == '\0')
        return true;
    if (endpoint_parse(str_of(text), 0, &shared) != ERR_OK)
        return place_say(p, "shared-address '%.80s': write one address, such as 192.168.1.10",
                         text);
    if (!choose_interface(d, p, &shared, &i))
        return false;
    if (access(FOLDER, F_OK) != 0)
        return place_say(p, "keepalived, which moves the shared address, is not installed: run "
                            "'sudo apt install keepalived' on this machine");
    buf_init(&ours, FILE_BYTES_MAX);
    buf_init(&theirs, FILE_BYTES_MAX);
    k->change.place = p;
    place_act_as_root(p);
    bool ok =
        find_program(p, program) && read_file(p, KEEPALIVED_FILE, &ours) &&
        read_file(p, MAIN_FILE, &theirs) &&
        write_files(k,
                    str_of(draft_format(
                        d, OUR_MARK "%s%s%s", format_check(d, program, "writable", 100),
                        format_check(d, program, "ready", 50), format_instance(d, &shared, &i))),
                    buf_str(&ours), buf_str(&theirs));
    place_act_as_owner(p);
    buf_fini(&ours);
    buf_fini(&theirs);
    return ok;
}

void
keepalived_finish(struct keepalived *k, bool keeps)
{
    if (!k->change.last)
        return;
    place_act_as_root(k->change.place);
    change_finish(&k->change, keeps);
    place_act_as_owner(k->change.place);
}
