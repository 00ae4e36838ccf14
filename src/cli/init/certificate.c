#include "cli/init/certificate.h"

#include "cli/stop.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { MQTT_PORT = 1883, MQTT_TLS_PORT = 8883 };

const char *
certificate_find_authority(struct draft *d)
{
    const char *cert = draft_get(d, "tls-cert"), *slash = strrchr(cert, '/');
    const char *dir = slash ? draft_format(d, "%.*s", (int)(slash - cert), cert) : ".";
    return tls_is_signed_in(cert, dir) ? dir : tls_is_signed_in(cert, INIT_TLS) ? INIT_TLS : NULL;
}

/* ---- the options ---- */

static bool
has_tls_port(struct draft *d)
{
    struct draft_address a;
    for (const struct draft_line *l = d->first; l; l = l->next) {
        if (!draft_is_option(l, "port") && !draft_is_option(l, "listen") &&
            !draft_is_listener_address(l))
            continue;
        for (struct str rest = str_of(l->value), item; str_next_item(&rest, &item);)
            if (draft_parse_address(d, item, &a) && a.port == MQTT_TLS_PORT)
                return true;
    }
    return false;
}

static bool
has_setting(const struct draft_line *header, const char *name)
{
    for (const struct draft_line *l = header; l && l->header == header; l = l->next)
        if (l->text && strcmp(l->name, name) == 0)
            return true;
    return false;
}

/* Returns true, and the address, if the line has the address of a listener that devices can use. */
static bool
read_device_address(struct draft *d, const struct draft_line *l, struct draft_address *a)
{
    return draft_is_listener_address(l) && draft_parse_address(d, str_of(l->value), a) &&
           !has_setting(l->header, "proxy-protocol") && !has_setting(l->header, "operators-only") &&
           !draft_is_of_own_listener(l);
}

/* Returns the port of the listener that most devices use, or 0.  The listener with the widest reach
 * wins, then the one with MQTT's own port, and then the first one. */
static long
find_device_port(struct draft *d)
{
    struct draft_address a;
    long                 port      = 0;
    int                  best_rank = -1;
    for (const struct draft_line *l = d->first; l; l = l->next) {
        if (!read_device_address(d, l, &a))
            continue;
        bool is_local = strcmp(a.host, "localhost") == 0 || strcmp(a.host, "::1") == 0 ||
                        str_starts(str_of(a.host), STR("127."));
        int reach = draft_is_any_host(a.host) ? 2 : !is_local;
        int rank  = 2 * reach + (a.port == MQTT_PORT);
        if (rank > best_rank) {
            best_rank = rank;
            port      = a.port;
        }
    }
    return port;
}

/* Each new listener admits the same callers at the same address as one of those at `port`. */
static void
add_tls_listeners(struct draft *d, long port)
{
    struct draft_address a;
    struct buf           text  = {0};
    unsigned             count = 0;
    for (const struct draft_line *address = d->first; address; address = address->next) {
        if (!read_device_address(d, address, &a) || a.port != port)
            continue;
        a.port = MQTT_TLS_PORT;
        count++;
        buf_sayf(&text, "\n[listener \"tls-%d%s\"]\naddress = %s\ntls-required = yes\n",
                 MQTT_TLS_PORT, count > 1 ? draft_format(d, "-%u", count) : "",
                 draft_format_address(d, a));
        for (const struct draft_line *l = address->header; l && l->header == address->header;
             l                          = l->next)
            if (l->text && l->name[0] != '\0' && l != address &&
                strcmp(l->name, "tls-required") != 0)
                buf_sayf(&text, "%s\n", l->text);
    }
    buf_sayf(&text, DRAFT_END);
    draft_append(d, buf_str(&text));
    buf_fini(&text);
}

void
certificate_add_options(struct draft *d)
{
    const char          *host = draft_get(d, "host"), *listen = draft_get(d, "listen");
    long                 port = find_device_port(d);
    struct draft_address a    = {.host = ""};
    draft_set(d, "tls-cert", draft_format(d, INIT_TLS "/%s.crt", host));
    draft_set(d, "tls-key", draft_format(d, INIT_TLS "/%s.key", host));
    if (has_tls_port(d))
        return;
    if (port != 0 && (listen[0] == '\0' || draft_is_on(d, "operators-only"))) {
        add_tls_listeners(d, port);
        return;
    }
    (void)draft_parse_address(d, str_cut(str_of(listen), 0, strcspn(listen, ", ")), &a);
    a.port = MQTT_TLS_PORT;
    draft_add(d, "listen", draft_format_address(d, a));
}

/* ---- the files ---- */

/* A name that no certificate can hold, such as "*", is left out. */
static bool
add_name(struct option_value *names, const char *name)
{
    for (unsigned i = 0; i < names->count; i++)
        if (strcasecmp(names->text[i], name) == 0)
            return true;
    if (!tls_is_host(name) || draft_is_any_host(name))
        return true;
    if (names->count == OPTION_VALUES_MAX)
        return false;
    names->text[names->count++] = name;
    return true;
}

static bool
list_names(struct draft *d, const char *host, const struct option_value *aliases,
           struct option_value *names)
{
    char                 machine[HOST_NAME_MAX + 1] = "";
    struct buf           earlier                    = {0};
    struct draft_address a;
    bool                 fits = add_name(names, host) && add_name(names, "localhost");
    tls_read_names(draft_get(d, "tls-cert"), &earlier);
    for (struct str rest = buf_str(&earlier), name; str_next_item(&rest, &name);)
        fits &= add_name(names, draft_format(d, "%.*s", STR_ARG(name)));
    buf_fini(&earlier);
    for (unsigned i = 0; aliases && i < aliases->count; i++)
        fits &= add_name(names, aliases->text[i]);
    /* Devices reach a listener whatever the broker's host is, as they reached Mosquitto. */
    long port = find_device_port(d);
    for (const struct draft_line *l = d->first; l; l = l->next)
        if (read_device_address(d, l, &a) && a.port == port)
            fits &= add_name(names, a.host);
    if (port != 0 && strcmp(host, "localhost") == 0 && gethostname(machine, HOST_NAME_MAX) == 0)
        fits &= add_name(names, draft_format(d, "%s", machine));
    return fits;
}

struct issued {
    const char *authority, *names;
    struct str  cert, key;
};

static bool
issue(struct draft *d, const struct place *p, const char *host, const struct option_value *aliases,
      struct issued *out)
{
    struct option_value names = {0};
    struct buf          cert = {0}, key = {0};
    if (!list_names(d, host, aliases, &names))
        return place_say(p, "a certificate has at most %d names", OPTION_VALUES_MAX);
    out->names = names.text[0];
    for (unsigned i = 1; i < names.count; i++)
        out->names = draft_format(d, "%s, %s", out->names, names.text[i]);
    bool ok = tls_issue(out->authority, &names, &cert, &key);
    if (ok) {
        out->cert = str_of(draft_format(d, "%.*s", STR_ARG(buf_str(&cert))));
        out->key  = str_of(draft_format(d, "%.*s", STR_ARG(buf_str(&key))));
    }
    buf_fini(&cert);
    buf_fini(&key);
    return ok;
}

const char *
certificate_write(struct draft *d, struct change *c, const struct option_value *aliases)
{
    const char   *cert = draft_get(d, "tls-cert"), *key = draft_get(d, "tls-key");
    struct issued made = {.authority = certificate_find_authority(d)};
    if (!made.authority) {
        made.authority = INIT_TLS;
        if (!change_check_absent(c, cert) || !change_check_absent(c, key) ||
            (access(INIT_TLS, F_OK) != 0 && !change_add_folder(c, INIT_TLS, 0755)))
            return NULL;
    }
    if (key[0] == '\0' || strcmp(key, cert) == 0)
        draft_set(d, "tls-key", key = draft_format(d, "%s.key", cert));
    for (unsigned i = 0; aliases && i < aliases->count; i++)
        if (draft_get(d, "allowed-hosts")[0] != '\0')
            draft_add(d, "allowed-hosts", aliases->text[i]);
    return issue(d, c->place, draft_get(d, "host"), aliases, &made) &&
                   change_put_file(c, key, 0600, made.key) &&
                   change_put_file(c, cert, 0644, made.cert)
               ? made.names
               : NULL;
}

bool
certificate_bundle(struct bundle *b, const struct place *p, const char *host)
{
    struct draft *d    = b->draft;
    struct issued made = {.authority = certificate_find_authority(d)};
    const char   *cert = draft_format(d, INIT_TLS "/%s.crt", host);
    const char   *key  = draft_format(d, INIT_TLS "/%s.key", host);
    if (!issue(d, p, host, NULL, &made) || !bundle_add(b, cert, made.cert) ||
        !bundle_add(b, key, made.key))
        return false;
    draft_set(d, "tls-cert", cert);
    draft_set(d, "tls-key", key);
    return bundle_copy(b, p, draft_format(d, "%s/ca.crt", made.authority), INIT_TLS "/ca.crt");
}

/* ---- hearsay init --add-tls ---- */

static bool
check_may_sign(struct draft *d, const struct place *p)
{
    const char *cert = draft_get(d, "tls-cert");
    if (certificate_find_authority(d))
        return true;
    if (d->first && str_starts(str_of(d->first->text), STR(INVITED_BY)))
        return place_say(
            p,
            "devices have to trust one authority at all brokers: run this command at "
            "%s, and invite this broker again. If no broker has the authority any more, "
            "restore " INIT_TLS "/ca.key and " INIT_TLS
            "/ca.crt from a backup into this broker's folder; "
            "or, for a new authority, remove the first line of %s",
            d->first->text + strlen(INVITED_BY), p->config);
    return cert[0] == '\0' ||
           place_say(p,
                     "the broker has TLS already, and devices trust the authority of '%s', whose "
                     "key is not here. Renew the certificate there; or, for a new authority, "
                     "remove tls-cert and tls-key from %s",
                     cert, p->config);
}

static void
print_next_steps(struct draft *d, const struct place *p, const char *names, bool is_renewal)
{
    const char *authority = certificate_find_authority(d);
    printf("The certificate is valid for %s. For a further name, repeat this with --alias NAME.\n",
           names);
    if (is_renewal)
        printf("Devices keep their ca.crt. To use the new certificate, %s.\n",
               p->is_service ? "run 'sudo systemctl reload hearsay'" : "reload the broker");
    else
        printf("To turn on TLS, %s. Devices without TLS keep working.\n"
               "The others need %s%s/ca.crt, and connect to port %d.\n",
               place_restart_advice(p), p->is_service ? SERVICE_DIR "/" : "",
               authority ? authority : INIT_TLS, MQTT_TLS_PORT);
    printf("If the cluster has other brokers, invite each of them again, so that it gets a "
           "certificate.\n");
}

bool
certificate_add_to_broker(struct place *p, const struct option_value *aliases)
{
    struct draft  d = {0};
    struct change c = {.place = p};
    stop_catch();
    bool ok =
        place_enter(p, false) && place_adopt_owner(p) && draft_read(&d, p) && check_may_sign(&d, p);
    bool       is_renewal = draft_get(&d, "tls-cert")[0] != '\0';
    struct str before     = draft_text(&d);
    if (ok && !is_renewal)
        certificate_add_options(&d);
    const char *names = ok ? certificate_write(&d, &c, aliases) : NULL;
    struct str  after = draft_text(&d);
    ok                = names && change_update_config(&c, before, after);
    change_finish(&c, ok);
    if (ok)
        print_next_steps(&d, p, names, is_renewal);
    draft_fini(&d);
    return ok;
}
