/* Translates the listeners, with their certificates and users.
 *
 * Each of Mosquitto's listeners may have its own users, rules and authorities, but a Hearsay broker
 * has one set of each.  The first listener that has such a file supplies it.  A later listener with
 * a different one is left out, because it would admit the callers of the first. */
#include "cli/mosquitto/chain.h"
#include "cli/mosquitto/files.h"
#include "cli/mosquitto/listener.h"
#include "cli/mosquitto/rules.h"
#include "cli/mosquitto/translation.h"

#include <netinet/in.h>
#include <unistd.h>

enum { LISTENERS_MAX = 16 }; /* as many as a broker takes; further ones are left out */

struct listeners {
    struct mosquitto_listener at[LISTENERS_MAX];
    unsigned                  count;
    /* The listeners that supply the shared files, or NULL. */
    const struct mosquitto_listener *with_cert, *with_ca, *with_passwords, *with_acls;
    bool                             checks_passwords, allows_anonymous; /* at some listener */
    bool restricts_anonymous; /* a listener that admits anonymous clients has rules */
};

/* ---- choosing the listeners ---- */

static bool
is_same_file(struct named_file a, struct named_file b)
{
    return a.path && b.path ? strcmp(a.path, b.path) == 0 : a.path == b.path;
}

static const char *
find_conflict(const struct listeners *all, const struct mosquitto_listener *l)
{
    const struct mosquitto_listener *ca = all->with_ca, *acls = all->with_acls,
                                    *passwords = all->with_passwords;
    if (l->passwords.path && passwords && !is_same_file(l->passwords, passwords->passwords))
        return "an earlier listener has other users, and a broker has one set of users";
    if (l->acls.path && acls && !is_same_file(l->acls, acls->acls))
        return "an earlier listener has other rules, and a user has the same rights everywhere";
    if (l->needs_certificate && ca &&
        !(is_same_file(l->cafile, ca->cafile) && is_same_file(l->capath, ca->capath) &&
          is_same_file(l->crl, ca->crl)))
        return "an earlier listener has another cafile, capath or crlfile, and a broker has only "
               "one";
    return NULL;
}

static void
add_listener(struct translation *t, struct listeners *all, struct directive *section)
{
    struct mosquitto_listener *l   = &all->at[all->count];
    const char                *why = "a broker has at most 16 listeners";
    if (all->count < LISTENERS_MAX && !(why = listener_read(l, &t->conf, section)))
        why = find_conflict(all, l);
    if (why) {
        conf_leave_out(&t->conf, section, why);
        return;
    }
    if (l->port == t->main_port)
        findings_add_error(&t->findings, section->at,
                           "%u is the broker's main port, too: choose another one with --port",
                           l->port);
    all->count++;
    if (!all->with_cert && l->cert.path)
        all->with_cert = l;
    if (!all->with_ca && l->needs_certificate)
        all->with_ca = l;
    if (!all->with_passwords && l->passwords.path)
        all->with_passwords = l;
    if (!all->with_acls && l->acls.path)
        all->with_acls = l;
    all->checks_passwords |= l->passwords.path && !l->uses_identity;
    all->allows_anonymous |= l->allows_anonymous;
    all->restricts_anonymous |= l->allows_anonymous && l->acls.path;
    t->users.uses_name_as_id |= l->uses_name_as_id && l->acls.path;
}

/* ---- users ---- */

static void
read_users(struct translation *t, const struct listeners *all)
{
    const struct mosquitto_listener *passwords = all->with_passwords, *acls = all->with_acls;
    struct str                       text;
    if (passwords && !passwords->is_dynamic &&
        files_read(&t->findings, passwords->passwords.path, &text))
        mosquitto_read_passwords(&t->users, passwords->passwords.path, text);
    if (acls && files_read(&t->findings, acls->acls.path, &text))
        (acls->is_dynamic ? mosquitto_read_dynamic : mosquitto_read_acls)(&t->users,
                                                                          acls->acls.path, text);

    struct mosquitto_user *anonymous = mosquitto_users_add(&t->users, STR(USER_ANONYMOUS));
    if (!all->restricts_anonymous) {
        user_change_fini(&anonymous->change);
        anonymous->change = (struct user_change){.name = USER_ANONYMOUS};
        if (all->allows_anonymous)
            rules_allow_all(&anonymous->change);
    }
    for (struct mosquitto_user *u = t->users.first; u; u = u->next) {
        if (!acls && u != anonymous)
            rules_allow_all(&u->change);
        /* Mosquitto accepts no "sha256:" hash, which is Hearsay's own. */
        if (!all->checks_passwords || (u->change.hash && u->change.hash[0] != '$'))
            u->change.hash = NULL;
    }
}

/* Reports the callers whom the listener served in Mosquitto, and does not serve here. */
static void
report_gaps(struct translation *t, const struct listeners *all, const struct mosquitto_listener *l)
{
    struct findings *f  = &t->findings;
    struct file_line at = l->section->at;
    if (!l->acls.path && all->with_acls)
        findings_add_gap(
            f, at, "this listener had no rules, but users%s now have those of %s here, too",
            l->allows_anonymous && all->restricts_anonymous ? " and anonymous clients" : "",
            all->with_acls->acls.path);
    if (l->acls.path && l->uses_identity && !l->is_dynamic)
        findings_add_gap(f, at,
                         "a certificate whose name is in no file is refused; give each such device "
                         "a line 'user NAME' in the acl_file");
    if (l->acls.path && !l->uses_identity && !l->passwords.path)
        findings_add_gap(f, at,
                         "this listener believed any user name, but a user needs a password here: "
                         "hearsay user set NAME --password-stdin");
    if (all->with_cert && l->cert.path && !is_same_file(l->cert, all->with_cert->cert)) {
        directive_judge(l->cert.source, VERDICT_LACKING, "all listeners use the first certificate");
        directive_judge(l->key.source, VERDICT_LACKING, "all listeners use the first certificate");
    }
}

/* ---- options and sections ---- */

static void
write_shared_options(struct translation *t, const struct listeners *all)
{
    const struct mosquitto_listener *ca             = all->with_ca;
    struct buf                      *out            = &t->options;
    bool                             has_websockets = false;
    for (const struct mosquitto_listener *l = all->at; l < all->at + all->count; l++) {
        struct directive *protocol = conf_find(&t->conf, l->section, "protocol");
        if (!directive_says(protocol, "websockets"))
            continue;
        has_websockets = true;
        directive_judge(protocol, VERDICT_LACKING,
                        "WebSocket works, but each web page has to be listed: cors = https://SITE");
    }
    /* A web page could not reach Mosquitto's plain listeners, not even by DNS rebinding. */
    translation_set(t, out, NULL, "allowed-hosts",
                    all->allows_anonymous && !has_websockets ? "localhost" : NULL);
    translation_set(t, out, NULL, "allow-anonymous", "no");
    /* The main port would let users get around the addresses and the TLS of their listeners. */
    translation_set(t, out, NULL, "operators-only", "yes");
    if (all->with_cert) {
        translation_set(t, out, NULL, "tls-cert", chain_complete(t, all->with_cert));
        translation_set(t, out, NULL, "tls-key", all->with_cert->key.path);
    }
    if (!ca)
        return;
    const char *path = ca->cafile.path;
    if (ca->capath.path)
        path = translation_add_file(t, "client-ca.crt",
                                    translation_read_authorities(t, path, ca->capath.path));
    translation_set(t, out, NULL, "tls-client-ca", path);
    translation_set(t, out, NULL, "tls-crl", ca->crl.path);
    translation_set(t, out, NULL, "tls-crl-required", ca->crl.path ? "yes" : NULL);
    translation_set(t, out, NULL, "tls-client-login", "no");
}

static void
mark_taken(struct translation *t, struct named_file file, const char *as)
{
    if (file.path)
        directive_judge(file.source, VERDICT_TAKEN,
                        directive_says(file.source, file.path)
                            ? as
                            : findings_format(&t->findings, "%s, from %s", as, file.path));
}

static void
write_section(struct translation *t, const struct mosquitto_listener *l)
{
    struct buf       *out  = &t->sections;
    struct directive *port = conf_find(&t->conf, l->section, "port");
    buf_sayf(out, "\n[listener \"mqtt-%u\"]\n", ++t->listener_count);
    translation_set(t, out, port ? port : l->section, "address", l->address);
    if (l->port == 0) /* with the usual umask, only its owner can use Mosquitto's socket */
        translation_set(t, out, NULL, "socket-mode", "0600");
    if (l->cert.path)
        translation_set(t, out, NULL, "tls-required", "yes");
    if (l->needs_certificate)
        translation_set(t, out, conf_find(&t->conf, l->section, "require_certificate"),
                        "tls-client-required", "yes");
    if (l->uses_identity)
        translation_set(t, out, conf_find(&t->conf, l->section, "use_identity_as_username"),
                        "tls-client-identity", "yes");
    if (l->allows_anonymous)
        translation_set(t, out, NULL, "allow-anonymous", "yes");
    if (!l->passwords.path && !l->acls.path && !l->uses_identity)
        translation_set(t, out, NULL, "ignore-unknown-logins", "yes");
    mark_taken(t, l->cert, "tls-cert");
    mark_taken(t, l->key, "tls-key");
    mark_taken(t, l->cafile, "tls-client-ca");
    mark_taken(t, l->capath, "tls-client-ca");
    mark_taken(t, l->crl, "tls-crl");
    mark_taken(t, l->passwords, "the users");
    mark_taken(t, l->acls,
               l->is_dynamic ? "the users and their rights" : "the rights of the users");
}

static bool
has_ipv6_loopback(void)
{
    const struct sockaddr_in6 address = {.sin6_family = AF_INET6,
                                         .sin6_addr   = IN6ADDR_LOOPBACK_INIT};
    int                       fd      = socket(AF_INET6, SOCK_STREAM, 0);
    if (fd < 0)
        return false;
    bool is_bound = bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
    close(fd);
    return is_bound;
}

/* To Mosquitto, localhost also means ::1, which some clients try alone.  A section has only one
 * address, so such a listener gets a second section. */
static void
write_ipv6_twin(struct translation *t, struct mosquitto_listener twin)
{
    struct directive unreported = *twin.section; /* the report names the first address */
    if (!str_starts(str_of(twin.address), STR("localhost:")) ||
        conf_find(&t->conf, twin.section, "socket_domain") || t->listener_count == LISTENERS_MAX ||
        !has_ipv6_loopback())
        return;
    twin.section = &unreported;
    twin.address = findings_format(&t->findings, "[::1]:%u", twin.port);
    write_section(t, &twin);
}

void
translate_listeners(struct translation *t)
{
    struct mosquitto_conf *c           = &t->conf;
    struct listeners       all         = {0};
    bool                   has_default = listener_has_default(c);
    if (has_default)
        add_listener(t, &all, &c->default_listener);
    for (struct directive *d = c->first; d; d = d->next) {
        if (directive_is(d, "listener"))
            add_listener(t, &all, d);
        else if (!has_default && d->section == &c->default_listener)
            directive_judge(d, VERDICT_LACKING,
                            "no listener comes before it in its file; if it is meant for port "
                            "1883, put 'listener 1883' there");
    }
    read_users(t, &all);
    write_shared_options(t, &all);
    for (unsigned i = 0; i < all.count; i++)
        write_section(t, &all.at[i]);
    for (unsigned i = 0; i < all.count; i++) {
        write_ipv6_twin(t, all.at[i]);
        report_gaps(t, &all, &all.at[i]);
    }
}
