/* `hearsay invite`: prints all that a further broker needs to join the cluster (see bundle.h).
 *
 * The command first makes sure that this broker has a cluster key, and a host that others can
 * reach, and sets up its shared address.  It then rewrites a copy of the options for the new
 * machine.  It adds no `join` to this broker, whose every start would wait for a broker that may
 * never come. */
#include "cli/access/key.h"
#include "cli/init/certificate.h"
#include "cli/init/choices.h"
#include "cli/init/keepalived.h"
#include "cli/init/running.h"
#include "cli/stop.h"
#include "io/resolve.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "invite"

static const struct option_row rows[] = {
    PLACE_ROWS,
    {"host", OPTION_TEXT, NULL, "NAME",
     "name or address of this machine, if the broker's host is localhost or the shared address"},
    {"shared-address", OPTION_TEXT, NULL, "IP",
     "address for devices, which keepalived moves to a healthy broker"},
    {"alias", OPTION_LIST, NULL, "NAME", "host name of the shared address; repeatable"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "HOST[:PORT]",
    .operands_max = 1,
    .about =
        "Prints an invitation for the broker at HOST, which 'hearsay join' reads there.\n"
        "It contains this broker's options, the files that they name, the cluster key,\n"
        "and a certificate. Anyone who has it can join the cluster and read everything,\n"
        "so treat it like the key.\n\n"
        "Invite a broker again to give it changed options or a new certificate. If HOST\n"
        "is this machine, all of the new broker's ports are shifted by the difference\n"
        "between PORT and this broker's port.\n\n"
        "With --shared-address, this command and 'hearsay join' set up keepalived, and need root.\n"
        "Later invitations keep that address.",
    .examples = "  hearsay invite broker2.lan | ssh broker2.lan hearsay join --dir broker\n"
                "  hearsay invite localhost:3100 | hearsay join --dir ../second\n",
    CLI_ROWS(rows),
};

struct invite {
    struct place               place;
    struct change              change;
    struct draft               draft; /* first this broker's options, and then those of the guest */
    struct bundle              bundle;
    struct keepalived          keepalived;
    struct draft_address       self, guest;
    const char                *new_host, *new_shared_address; /* from flags, or NULL */
    const struct option_value *aliases;                       /* from flags, or NULL */
    long                       port_shift;
    bool                       is_guest_here; /* on this machine */
};

/* The family of the result is 0 if the name has no address. */
static struct endpoint
look_up(const char *host)
{
    struct endpoint e;
    const char     *why;
    return resolve_now(str_of(host), 0, &e, &why) == ERR_OK ? e : (struct endpoint){0};
}

static bool
is_loopback(const char *host)
{
    struct endpoint e = look_up(host);
    return e.family != 0 && endpoint_is_loopback(&e);
}

static bool
is_same_host(const char *a, const char *b)
{
    struct endpoint x = look_up(a), y = look_up(b);
    return strcasecmp(a, b) == 0 || endpoint_is_same_host(&x, &y);
}

static bool
is_shared_address(const struct invite *v, const char *host)
{
    const char *shared = draft_get(&v->draft, "shared-address");
    return shared[0] != '\0' && host[0] != '\0' && is_same_host(host, shared);
}

/* ---- this broker ---- */

static bool
rename_broker(struct invite *v, const char *host)
{
    struct draft *d = &v->draft;
    if (!is_loopback(v->self.host) && !is_shared_address(v, v->self.host))
        return place_say(&v->place,
                         "devices may know this broker as %s, so it keeps that host: leave out "
                         "--host, or change the line in %s yourself",
                         v->self.host, v->place.config);
    draft_set(d, "data", draft_data_dir(d)); /* the default folder has the host in its name */
    if (draft_get(d, "allowed-hosts")[0] != '\0')
        draft_add(d, "allowed-hosts", v->self.host);
    draft_set(d, "host", v->self.host = host);
    return true;
}

static bool
check_addresses(struct invite *v)
{
    const struct place *p     = &v->place;
    const char         *bind  = draft_get(&v->draft, "bind");
    struct endpoint     guest = look_up(v->guest.host);
    v->is_guest_here          = guest.family != 0 && endpoint_is_local(&guest);
    v->guest.port             = v->guest.port != 0 ? v->guest.port : v->self.port;
    v->port_shift             = v->is_guest_here ? v->guest.port - v->self.port : 0;
    if (is_shared_address(v, v->self.host))
        return place_say(p,
                         "the host of this broker, %s, has the shared address: give this machine a "
                         "new address of its own, and name that with --host",
                         v->self.host);
    if (is_shared_address(v, v->guest.host))
        return place_say(p, "%s has the shared address: name the other machine by its own address",
                         v->guest.host);
    if (v->guest.port == v->self.port && is_same_host(v->guest.host, v->self.host))
        return place_say(p,
                         "%s is this broker: name the other machine, or another port of this one, "
                         "such as localhost:3100",
                         v->guest.host);
    if (!v->is_guest_here && is_loopback(v->self.host))
        return place_say(p,
                         "the host of this broker, %s, has a loopback address, which %s cannot "
                         "reach: give this machine's address in the network with --host",
                         v->self.host, v->guest.host);
    if (!v->is_guest_here && bind[0] != '\0' && is_loopback(bind))
        return place_say(p, "%s cannot reach a broker with bind = %s: remove that line from %s",
                         v->guest.host, bind, p->config);
    if (guest.family == 0)
        place_say(p, "warning: %s has no address here; both machines have to know both names",
                  v->guest.host);
    return true;
}

static bool
add_cluster_key(struct invite *v, const struct running *r)
{
    char key[KEY_LINE_BYTES];
    if (r->has_peers || draft_get(&v->draft, "join")[0] != '\0')
        return place_say(&v->place,
                         "the cluster has no key, and a key at this broker alone would cut it off "
                         "from the others: first give all of them one, as SECURITY.md describes");
    draft_set(&v->draft, "cluster-key", INIT_KEY);
    return key_make(key) && change_add_file(&v->change, INIT_KEY, 0600, str_of(key));
}

/* A guest whose address is not known here is left to `join`, which checks its own network. */
static bool
can_guest_share(const struct invite *v)
{
    struct endpoint self = look_up(v->self.host), guest = look_up(v->guest.host);
    return !v->is_guest_here && (guest.family == 0 || keepalived_is_same_network(&self, &guest));
}

static void
warn_of_missing_names(struct invite *v, const struct option_value *wanted)
{
    struct buf names = {0};
    buf_sayf(&names, ",");
    tls_read_names(draft_get(&v->draft, "tls-cert"), &names);
    for (unsigned i = 0; i < wanted->count; i++)
        if (!str_holds(buf_str(&names), str_of(draft_format(&v->draft, ",%s,", wanted->text[i]))))
            place_say(&v->place,
                      "warning: '%s' does not name %s, and its authority is not here; devices with "
                      "TLS have to use a name that the certificate has",
                      draft_get(&v->draft, "tls-cert"), wanted->text[i]);
    buf_fini(&names);
}

/* Lets the broker answer to its new host, its new shared address, and the names of that address. */
static bool
add_names(struct invite *v, bool is_renamed)
{
    struct draft       *d     = &v->draft;
    struct option_value names = v->aliases ? *v->aliases : (struct option_value){0};
    for (unsigned i = 0; i < names.count && draft_get(d, "allowed-hosts")[0] != '\0'; i++)
        draft_add(d, "allowed-hosts", names.text[i]);
    if (v->new_shared_address)
        names.text[names.count++] = v->new_shared_address;
    if (!is_renamed && names.count == 0)
        return true;
    if (certificate_find_authority(d))
        return certificate_write(d, &v->change, &names);
    if (draft_get(d, "tls-cert")[0] != '\0')
        warn_of_missing_names(v, &names);
    return true;
}

static bool
prepare_broker(struct invite *v, const struct running *r)
{
    struct draft *d    = &v->draft;
    const char   *host = v->new_host;
    v->self = (struct draft_address){draft_get(d, "host"), strtol(draft_get(d, "port"), NULL, 10)};
    bool is_renamed = host && strcasecmp(host, v->self.host) != 0;
    if (strcmp(draft_get(d, "engine"), "embedded") != 0)
        return place_say(&v->place, "with engine = jetstream, brokers find each other through "
                                    "NATS: start the new one with the same options");
    if (v->new_shared_address)
        draft_set(d, "shared-address", v->new_shared_address);
    if (is_shared_address(v, draft_get(d, "bind")))
        draft_set(d, "bind", NULL);
    if ((is_renamed && !rename_broker(v, host)) || !check_addresses(v) ||
        !keepalived_set_up(&v->keepalived, d, &v->place))
        return false;
    if (v->new_shared_address && !can_guest_share(v))
        return place_say(
            &v->place,
            "%s cannot take over %s: invite another machine in the network of that address",
            v->guest.host, v->new_shared_address);
    return (draft_get(d, "cluster-key")[0] != '\0' || add_cluster_key(v, r)) &&
           add_names(v, is_renamed);
}

/* ---- the options of the guest ---- */

/* Returns the guest's address for one at which this broker listens, or NULL if it has none. */
static const char *
move_address(struct invite *v, struct str text)
{
    struct draft_address a;
    if (!draft_parse_address(&v->draft, text, &a))
        return v->is_guest_here ? NULL : draft_format(&v->draft, "%.*s", STR_ARG(text));
    bool is_any = draft_is_any_host(a.host) || is_shared_address(v, a.host);
    if (is_any && a.host[0] != '\0' && v->is_guest_here && v->port_shift == 0)
        place_say(&v->place,
                  "warning: both brokers would listen at %.*s on this machine; to move all ports "
                  "of the new one, invite it with a port such as 3100",
                  STR_ARG(text));
    a.port += v->port_shift;
    if (!is_any && v->port_shift == 0 && is_same_host(a.host, v->self.host))
        a.host = v->guest.host;
    else if (!is_any && v->port_shift == 0 && !is_loopback(a.host))
        return NULL; /* a guess could open a private listener to the wrong network */
    return a.port >= 1 && a.port <= UINT16_MAX ? draft_format_address(&v->draft, a) : NULL;
}

static void
remove_section(struct draft *d, struct draft_line *header)
{
    for (struct draft_line *l = header; l && l->header == header; l = l->next)
        draft_change(d, l, NULL);
}

static void
move_listeners(struct invite *v, struct draft_line *l)
{
    const char *moved = NULL;
    for (struct str rest = str_of(l->value), item; str_next_item(&rest, &item);) {
        const char *one = move_address(v, item);
        if (one)
            moved = moved ? draft_format(&v->draft, "%s, %s", moved, one) : one;
        else
            place_say(&v->place,
                      "warning: the listener at %.*s is left out, because that address belongs to "
                      "this broker; if devices need one, add a [listener \"own-NAME\"] to the new "
                      "broker's options, which later invitations leave in place",
                      STR_ARG(item));
    }
    draft_change(&v->draft, l, moved);
    if (!moved)
        remove_section(&v->draft, l->header);
}

static void
rewrite_options(struct invite *v)
{
    struct draft *d    = &v->draft;
    const char   *bind = draft_get(d, "bind"), *log_file = draft_get(d, "log-file");
    if (draft_get(d, "heartbeat-url")[0] != '\0')
        place_say(&v->place,
                  "the invitation leaves out heartbeat-url: make sure that %s has a different one",
                  draft_format_address(d, v->guest));
    if (draft_get(d, "shared-address")[0] != '\0' && !can_guest_share(v)) {
        place_say(&v->place,
                  "warning: %s does not get the shared address, because it is not another machine "
                  "in that network",
                  v->guest.host);
        draft_set(d, "shared-address", NULL);
    }
    for (struct draft_line *l = d->first; l; l = l->next) {
        if (draft_is_of_own_listener(l))
            remove_section(d, l->header);
        if (draft_is_option(l, "listen") || draft_is_listener_address(l))
            move_listeners(v, l);
        if (l->text && l->header && strcmp(l->name, "url") == 0 && !v->is_guest_here &&
            (strstr(l->value, "://localhost") || strstr(l->value, "://127.")))
            place_say(&v->place,
                      "warning: the url of %s names localhost, which is another machine "
                      "for the new broker; write this machine's name there",
                      l->header->text);
        if (draft_is_own_option(l) || (l->text && str_starts(str_of(l->text), STR(INVITED_BY))) ||
            (draft_is_option(l, "join") &&
             strcasecmp(l->value, draft_format_address(d, v->guest)) == 0))
            draft_change(d, l, NULL);
    }
    draft_drop_own_comments(d);
    if (bind[0] != '\0' && bind[strspn(bind, "0.:")] == '\0')
        draft_set(d, "bind", bind);
    if (log_file[0] != '\0')
        draft_set(d, "log-file", "hearsay.log");
    if (draft_get(d, "allowed-hosts")[0] != '\0')
        draft_add(d, "allowed-hosts", v->self.host);
    draft_set(d, "data", INIT_DATA);
    draft_set(d, "host", v->guest.host);
    draft_set(d, "port", draft_format(d, "%ld", v->guest.port));
    draft_add(d, "join", draft_format_address(d, v->self));
}

static bool
pack_files(struct invite *v)
{
    struct draft       *d        = &v->draft;
    const struct place *p        = &v->place;
    bool                is_fresh = certificate_find_authority(d) != NULL;
    if (is_fresh && !certificate_bundle(&v->bundle, p, v->guest.host))
        return false;
    if (!is_fresh && draft_get(d, "tls-cert")[0] != '\0')
        place_say(p,
                  "the authority of '%s' is not here, so the new broker gets a copy of that "
                  "certificate and its key; invite it again after each renewal",
                  draft_get(d, "tls-cert"));
    for (struct draft_line *l = d->first; l; l = l->next) {
        if (!draft_names_file(l) ||
            (is_fresh && (draft_is_option(l, "tls-cert") || draft_is_option(l, "tls-key"))))
            continue;
        const struct bundle_file *f = bundle_copy(
            &v->bundle, p, l->value, draft_is_option(l, "cluster-key") ? INIT_KEY : NULL);
        if (!f)
            return false;
        draft_change(d, l, f->name);
    }
    const char *options = draft_format(d, INVITED_BY "%s\n%.*s", draft_format_address(d, v->self),
                                       STR_ARG(draft_text(d)));
    return bundle_add(&v->bundle, INIT_CONFIG, str_of(options)) ||
           place_say(p, "the options and their files are too large for an invitation");
}

/* ---- the command ---- */

/* A shell creates the file of a redirection with the user's umask. */
static bool
protect_output(const struct place *p)
{
    struct stat out;
    return fstat(STDOUT_FILENO, &out) != 0 || !S_ISREG(out.st_mode) || (out.st_mode & 0077) == 0 ||
           fchmod(STDOUT_FILENO, 0600) == 0 ||
           place_say(p, "others could read the invitation in this file (%s): use a pipe",
                     strerror(errno));
}

static bool
make_invitation(struct invite *v, struct buf *invitation)
{
    struct place  *p = &v->place;
    struct running r;
    if (!protect_output(p) || !place_enter(p, false) || !place_adopt_owner(p) ||
        !draft_read(&v->draft, p) || !running_compare(&r, &v->draft, p))
        return false;
    struct str before = draft_text(&v->draft);
    stop_catch();
    if (!prepare_broker(v, &r))
        return false;
    struct str after = draft_text(&v->draft);
    rewrite_options(v);
    if (!pack_files(v) || !change_update_config(&v->change, before, after))
        return false;
    bundle_write_invitation(&v->bundle, invitation);
    if (v->new_shared_address || v->keepalived.needs_restart)
        place_say(p,
                  "to use the shared address, %s on this machine, and then run '" KEEPALIVED_RESTART
                  "'",
                  place_restart_advice(p));
    else if (r.needs_restart || !str_eq(before, after))
        place_say(p,
                  "%s has a new host or cluster key: %s on this machine, or %s cannot link with it",
                  p->config, place_restart_advice(p), v->guest.host);
    return true;
}

static bool
read_guest(struct invite *v, const struct options *o)
{
    const char *text = o->operand_count == 1 ? o->operand[0] : "";
    bool has_port = !tls_is_host(text) && draft_parse_address(&v->draft, str_of(text), &v->guest);
    if (!has_port)
        v->guest = (struct draft_address){.host = text};
    if (!choices_host_problem(v->guest.host) && (!has_port || v->guest.port > 0) &&
        text[strspn(text, "0123456789")] != '\0')
        return true;
    return place_say(&v->place, "name the new broker's machine, without a scheme, as in 'hearsay "
                                "invite broker2.lan' or 'hearsay invite 192.168.1.12:3000'");
}

/* Only flags count, because the variables of these names are meant for the broker. */
static bool
read_names(struct invite *v, const struct options *o)
{
    struct endpoint e;
    if (options_value(o, "host")->flags > 0)
        v->new_host = options_text(o, "host");
    if (options_value(o, "shared-address")->flags > 0)
        v->new_shared_address = options_text(o, "shared-address");
    if (options_value(o, "alias")->flags > 0)
        v->aliases = options_value(o, "alias");
    if (v->new_host && choices_host_problem(v->new_host))
        return place_say(&v->place, "--host '%.80s': %s", v->new_host,
                         choices_host_problem(v->new_host));
    if (v->new_shared_address && (!tls_is_host(v->new_shared_address) ||
                                  endpoint_parse(str_of(v->new_shared_address), 0, &e) != ERR_OK ||
                                  !endpoint_is_one_host(&e) || endpoint_is_loopback(&e)))
        return place_say(
            &v->place,
            "--shared-address '%.80s': write a free address of the brokers' network, "
            "without prefix and port, such as 192.168.1.10; give its name with --alias",
            v->new_shared_address);
    for (unsigned i = 0; v->aliases && i < v->aliases->count; i++)
        if (choices_host_problem(v->aliases->text[i]))
            return place_say(&v->place, "--alias '%.80s': %s", v->aliases->text[i],
                             choices_host_problem(v->aliases->text[i]));
    return !v->aliases || v->new_shared_address ||
           place_say(&v->place, "--alias names the shared address: give --shared-address, too");
}

int
cli_invite(int argc, char **argv)
{
    struct options o;
    struct invite  v          = {.change.place = &v.place, .bundle.draft = &v.draft};
    struct buf     invitation = {0};
    int            code       = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    code = EXIT_USAGE;
    if (place_choose(&v.place, &o) && read_names(&v, &o) && read_guest(&v, &o)) {
        bool ok = make_invitation(&v, &invitation);
        keepalived_finish(&v.keepalived, ok);
        change_finish(&v.change, ok);
        code = ok && cli_write(NAME, buf_str(&invitation)) ? EXIT_OK : EXIT_ERROR;
    }
    if (code == EXIT_OK && isatty(STDOUT_FILENO))
        cli_sayf(&o, "run 'hearsay join' at %s, and paste the lines above. They are secret\n",
                 v.guest.host);
    buf_fini(&invitation);
    draft_fini(&v.draft);
    return code;
}
