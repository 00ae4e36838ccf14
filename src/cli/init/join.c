/* `hearsay join`: sets up a broker from an invitation, or gives a member of the cluster new
 * options.
 *
 * A new broker has the cluster key and no data, so it serves no client until it has the users of
 * its cluster. */
#include "base/text.h"
#include "cli/init/bundle.h"
#include "cli/init/choices.h"
#include "cli/init/container.h"
#include "cli/init/keepalived.h"
#include "cli/init/service.h"
#include "cli/stop.h"
#include "io/file.h"
#include "io/resolve.h"
#include "server/config/config_row.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#define NAME "join"

enum { READ_BYTES = 4096 };

static const struct option_row rows[] = {
    PLACE_ROWS,
    {"container", OPTION_FLAG, NULL, "", "print the commands that run the folder in a container"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about =
        "Sets up an additional broker for a cluster. It reads the output of 'hearsay\n"
        "invite' from standard input; at a terminal, paste it. The broker gets its users\n"
        "and messages from the cluster when it starts.\n\n"
        "If the broker is already a member of that cluster, it keeps its data, and gets\n"
        "the new options and certificates. The previous options are saved in\n"
        "hearsay.conf.old. The broker also keeps the options that belong to it alone,\n"
        "such as 'bind' and 'heartbeat-url', and each [listener] whose name begins\n"
        "with \"own-\".\n\n"
        "If the invitation has a shared address, the command sets up keepalived, and needs root.",
    .examples = "  hearsay join --dir broker < invitation\n"
                "  sudo hearsay join --service\n",
    CLI_ROWS(rows),
};

struct join {
    struct place        place;
    struct change       change;
    struct service_room room;
    struct draft        draft, former;
    struct bundle       bundle;
    struct keepalived   keepalived;
    bool                is_member, is_for_container;
};

/* ---- the invitation ---- */

/* A terminal does not echo the secret, and needs no Ctrl-D after it. */
static bool
read_input(const struct place *p, struct buf *text)
{
    struct termios usual, silent;
    bool           is_terminal = tcgetattr(STDIN_FILENO, &usual) == 0, is_whole = false;
    uint8_t        piece[READ_BYTES];
    ssize_t        n = 0;
    if (is_terminal) {
        silent = usual;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSANOW, &silent);
        fprintf(stderr, "Paste the invitation, which is not shown, and press Enter: ");
    }
    while (!is_whole && stop_wait_for_input(STDIN_FILENO) &&
           (n = read(STDIN_FILENO, piece, sizeof piece)) > 0 &&
           buf_add(text, (struct str){piece, (size_t)n}) == ERR_OK)
        is_whole = is_terminal && str_holds((struct str){piece, (size_t)n}, STR(INVITATION_END));
    int error = errno;
    if (is_terminal) {
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &usual);
        fprintf(stderr, "\n");
    }
    return stop_signal() == 0 &&
           (n >= 0 || place_say(p, "cannot read standard input: %s", strerror(error)));
}

/* An invitation from release 0.4.0 has the heartbeat-url of the broker that wrote it. */
static void
drop_foreign_options(struct join *j)
{
    draft_drop_own_comments(&j->draft);
    for (struct draft_line *l = j->draft.first; l; l = l->next)
        if (draft_is_own_option(l) && config_row_named(l->name)->scope == OWN) {
            place_say(&j->place,
                      "the invitation's %s belongs to the other broker, and is left out: make sure "
                      "that this broker has a different one",
                      l->name);
            draft_change(&j->draft, l, NULL);
        }
}

static bool
read_invitation(struct join *j)
{
    struct buf text;
    buf_init(&text, INVITATION_BYTES_MAX);
    bool        ok  = read_input(&j->place, &text);
    const char *why = ok ? bundle_read_invitation(&j->bundle, buf_str(&text)) : NULL;
    buf_fini(&text);
    if (!ok || why)
        return why && place_say(&j->place, "%s", why);
    draft_append(&j->draft, bundle_find(&j->bundle, INIT_CONFIG)->text);
    drop_foreign_options(j);
    if (j->is_for_container && draft_get(&j->draft, "shared-address")[0] != '\0')
        return place_say(&j->place,
                         "a broker in a container cannot take over the shared address of "
                         "the invitation: install the package, and use --service");
    why = choices_host_problem(draft_get(&j->draft, "host"));
    return !why || place_say(&j->place, "the host in the invitation is wrong: %s", why);
}

/* Debian gives a machine's own name the address 127.0.1.1, at which no other machine finds it. */
static bool
check_addresses(struct join *j)
{
    const char          *host = draft_get(&j->draft, "host"), *why;
    struct draft_address first;
    struct endpoint      self, other;
    if (resolve_now(str_of(host), 0, &self, &why) != ERR_OK) {
        place_say(&j->place, "warning: %s has no address here; the broker waits for one", host);
        return true;
    }
    if (!draft_parse_address(&j->draft, str_of(draft_get(&j->draft, "join")), &first))
        return true;
    if (resolve_now(str_of(first.host), 0, &other, &why) != ERR_OK) {
        place_say(&j->place, "warning: %s has no address here; add it to DNS or to /etc/hosts",
                  first.host);
        return true;
    }
    return !endpoint_is_loopback(&self) || endpoint_is_local(&other) ||
           place_say(&j->place,
                     "%s has a loopback address here, which %s cannot reach: correct its line in "
                     "/etc/hosts, or invite this machine by its address",
                     host, first.host);
}

/* ---- a broker that is there already ---- */

/* While the key is being replaced, the two files have only one line in common. */
static bool
shares_key(struct join *j)
{
    struct str  invited = bundle_find(&j->bundle, INIT_KEY)->text;
    struct buf  own;
    const char *why;
    bool        is_shared = false;
    buf_init(&own, BUNDLE_BYTES_MAX);
    bool is_read = file_read(draft_get(&j->former, "cluster-key"), &own, &why) == ERR_OK;
    for (struct str rest = buf_str(&own), line; is_read && text_next_line(&rest, &line);)
        for (struct str others = invited, other; text_next_line(&others, &other);)
            is_shared |= str_trim(line).n > 0 && str_trim(line).p[0] != '#' &&
                         str_eq(str_trim(line), str_trim(other));
    buf_fini(&own);
    return is_shared;
}

static bool
take_over_member(struct join *j)
{
    const struct place *p    = &j->place;
    const char         *host = draft_get(&j->draft, "host"), *port = draft_get(&j->draft, "port");
    if (!draft_read(&j->former, p))
        return false;
    if (!shares_key(j))
        return place_say(p,
                         "%s belongs to a broker without this cluster's key, and is never "
                         "overwritten: move that broker's files away%s",
                         p->config,
                         p->is_service ? " with: " SERVICE_CLEAR
                                       : ", or name another folder with --dir");
    if (strcasecmp(host, draft_get(&j->former, "host")) != 0 ||
        strcmp(port, draft_get(&j->former, "port")) != 0)
        return place_say(p,
                         "the invitation is for %s:%s, but the broker here is %s:%s: invite it by "
                         "that name, or move that broker's files away",
                         host, port, draft_get(&j->former, "host"), draft_get(&j->former, "port"));
    for (const struct draft_line *l = j->former.first; l; l = l->next)
        if (draft_is_own_option(l) && l->value[0] != '\0')
            draft_set(&j->draft, l->name, l->value);
    draft_set(&j->draft, "data", draft_data_dir(&j->former));
    bool has_own_listener = false;
    for (const struct draft_line *l = j->former.first; l; l = l->next) {
        if (!draft_is_of_own_listener(l) || (l != l->header && l->name[0] == '\0'))
            continue;
        draft_append(&j->draft, str_of(l->text));
        has_own_listener = true;
    }
    if (has_own_listener)
        draft_append(&j->draft, STR(DRAFT_END));
    return true;
}

static void
name_removed_sections(const struct join *j)
{
    for (const struct draft_line *old = j->former.first; old; old = old->next) {
        if (old != old->header)
            continue;
        const struct draft_line *l = j->draft.first;
        while (l && !(l == l->header && strcmp(l->text, old->text) == 0))
            l = l->next;
        if (!l)
            place_say(&j->place, "%s is removed, because the invitation has no such section",
                      old->text);
    }
}

/* ---- the command ---- */

static bool
write_files(struct join *j)
{
    struct change *c = &j->change;
    for (const struct bundle_file *f = j->bundle.first; f; f = f->next) {
        mode_t mode = strcmp(f->name, INIT_TLS "/ca.crt") == 0 ? 0644 : 0600;
        if (strcmp(f->name, INIT_CONFIG) != 0 &&
            !((j->is_member || change_check_absent(c, f->name)) &&
              change_put_file(c, f->name, mode, f->text)))
            return false;
    }
    /* A path in a section is relative to the configuration file, which the service has in /etc. */
    for (struct draft_line *l = j->draft.first; l && j->place.is_service; l = l->next)
        if (l->header && draft_names_file(l) && l->value[0] != '/')
            draft_change(&j->draft, l, draft_format(&j->draft, SERVICE_DIR "/%s", l->value));
    /* The options may hold passwords, for example in the URL of a hook. */
    return stop_signal() == 0 && change_install_config(c, 0600, draft_text(&j->draft));
}

static bool
install_broker(struct join *j)
{
    struct place *p = &j->place;
    if (!place_enter(p, true))
        return false;
    j->is_member = p->is_service ? !service_is_unchanged() : access(p->config, F_OK) == 0;
    bool ok      = j->is_member    ? place_adopt_owner(p) && take_over_member(j)
                   : p->is_service ? service_make_room(&j->room, &j->change)
                                   : change_check_absent(&j->change, p->config);
    if (ok && !j->is_member) {
        draft_set(&j->draft, "data", INIT_DATA);
        ok = change_add_folder(&j->change, INIT_DATA, 0750);
    }
    ok = ok && keepalived_set_up(&j->keepalived, &j->draft, p) && write_files(j);
    keepalived_finish(&j->keepalived, ok);
    change_finish(&j->change, ok);
    service_finish(&j->room, p, ok);
    return ok;
}

static void
print_next_steps(struct join *j)
{
    const struct place *p = &j->place;
    if (j->is_member) {
        name_removed_sections(j);
        printf("The broker has the new options; the former ones are in %s" CHANGE_OLD ".\n"
               "To use them, %s on this machine.\n",
               p->config, place_restart_advice(p));
        if (j->keepalived.needs_restart)
            printf("For the shared address, then run '" KEEPALIVED_RESTART "'.\n");
        if (draft_get(&j->former, "shared-address")[0] != '\0' &&
            draft_get(&j->draft, "shared-address")[0] == '\0')
            place_say(
                p, "warning: the options have no shared address any more; remove " KEEPALIVED_FILE
                   " and run '" KEEPALIVED_RESTART "', or this machine goes on taking it");
        return;
    }
    printf("The new broker is set up. It gets the users and messages from the cluster.\n"
           "Start the broker:\n");
    if (j->is_for_container)
        container_print_start(&j->draft, p);
    else
        place_print_start(p);
    if (draft_get(&j->draft, "shared-address")[0] != '\0')
        printf("  " KEEPALIVED_RESTART "\n");
}

int
cli_join(int argc, char **argv)
{
    struct options o;
    struct join    j    = {.change.place = &j.place, .bundle.draft = &j.draft};
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!place_choose(&j.place, &o))
        return EXIT_USAGE;
    j.is_for_container = options_value(&o, "container")->flags > 0 && options_flag(&o, "container");
    if (j.is_for_container && j.place.is_service) {
        place_say(&j.place, "a container is not the service: leave out --service");
        return EXIT_USAGE;
    }
    stop_catch();
    bool ok = read_invitation(&j) && check_addresses(&j) && install_broker(&j);
    if (ok)
        print_next_steps(&j);
    draft_fini(&j.draft);
    draft_fini(&j.former);
    if (ok)
        return cli_finish(NAME);
    place_say(&j.place, "nothing was written");
    if (stop_signal() > 0)
        raise(stop_signal());
    return EXIT_ERROR;
}
