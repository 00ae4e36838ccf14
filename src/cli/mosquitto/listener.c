#include "cli/mosquitto/listener.h"

#include "cli/mosquitto/files.h"

/* Without any of these directives, Mosquitto 2 serves only its own machine. */
static bool
is_local_only(const struct mosquitto_conf *c)
{
    for (const struct directive *d = c->first; d; d = d->next)
        if (directive_is(d, "listener") || directive_is(d, "port") ||
            directive_is(d, "bind_address"))
            return false;
    return true;
}

/* Mosquitto also opens port 1883 for some other directives that stand before the first listener.
 * That is usually a mistake, and it depends on the version, so the port stays closed here. */
bool
listener_has_default(const struct mosquitto_conf *c)
{
    return is_local_only(c) || conf_find(c, &c->default_listener, "port") ||
           conf_find(c, &c->default_listener, "bind_address");
}

static void
read_address(struct mosquitto_listener *l, const struct mosquitto_conf *c)
{
    struct findings  *f    = c->findings;
    struct directive *port = conf_find(c, l->section, "port"), *source = port ? port : l->section;
    struct directive *bound  = conf_find(c, l->section, "bind_address");
    struct directive *device = conf_find(c, l->section, "bind_interface");
    struct directive *domain = conf_find(c, l->section, "socket_domain");
    struct str        rest   = str_of(source->value);
    uint64_t          number = 0;
    bool        is_valid     = str_to_u64(files_next_word(&rest), &number) && number <= UINT16_MAX;
    struct str  word         = str_starts(rest, STR("#")) ? STR("") : files_next_word(&rest);
    const char *host         = bound ? bound->value : findings_copy(f, word);
    if (!is_valid || (number == 0 && *host == '\0'))
        findings_add_error(f, source->at,
                           "%s %s: write a port from 1 to 65535, or 0 and the path of a socket",
                           source->name, source->value);
    if (*host == '\0' && directive_says(device, "lo"))
        directive_judge(device, VERDICT_TAKEN, "the address of the listener");
    if (*host == '\0' && (device || is_local_only(c)))
        host = "localhost";
    if (*host == '\0' && directive_says(domain, "ipv4"))
        host = "0.0.0.0";
    if (*host == '\0' && domain)
        host = "::";
    if (strcmp(host, "localhost") == 0 && directive_says(domain, "ipv6"))
        host = "::1";
    l->port = (unsigned)number;
    if (number == 0)
        l->address = findings_format(f, "unix:%s", files_absolute(f, host));
    else
        l->address = findings_format(f, strchr(host, ':') ? "[%s]:%u" : "%s:%u",
                                     *host != '\0' ? host : "*", l->port);
}

static struct named_file
find_file(const struct mosquitto_conf *c, const struct directive *section, const char *name)
{
    struct directive *d = conf_find(c, section, name);
    return (struct named_file){d, conf_locate(c, d)};
}

static bool
is_set(const struct mosquitto_conf *c, const struct directive *section, const char *name)
{
    return directive_says(conf_find(c, section, name), "true");
}

static const char *
read_tls(struct mosquitto_listener *l, const struct mosquitto_conf *c)
{
    if (!conf_find(c, l->section, "certfile") || !conf_find(c, l->section, "keyfile"))
        return is_set(c, l->section, "require_certificate")
                   ? "require_certificate needs certfile and keyfile"
                   : NULL;
    l->cert              = find_file(c, l->section, "certfile");
    l->key               = find_file(c, l->section, "keyfile");
    l->needs_certificate = is_set(c, l->section, "require_certificate");
    l->uses_identity     = is_set(c, l->section, "use_identity_as_username");
    if (!l->needs_certificate)
        return l->uses_identity
                   ? "use_identity_as_username admits nobody without require_certificate"
                   : NULL;
    l->cafile = find_file(c, l->section, "cafile");
    l->capath = find_file(c, l->section, "capath");
    l->crl    = find_file(c, l->section, "crlfile");
    return l->cafile.path || l->capath.path ? NULL
                                            : "require_certificate admits nobody without cafile";
}

/* Returns the directive that names the file of the dynamic security plugin, or NULL.  The plugin is
 * taken over only together with that file; every other plugin stays a reason to leave out. */
static struct directive *
take_dynamic_plugin(const struct mosquitto_conf *c, const struct directive *section)
{
    struct directive *plugin = NULL;
    for (struct directive *d = c->first; d; d = d->next) {
        if (d->section != section)
            continue;
        if (directive_is(d, "plugin") || directive_is(d, "auth_plugin") ||
            directive_is(d, "global_plugin"))
            plugin = strstr(d->value, "mosquitto_dynamic_security") ? d : NULL;
        if (plugin && (directive_is(d, "plugin_opt_config_file") ||
                       directive_is(d, "auth_opt_config_file"))) {
            directive_judge(plugin, VERDICT_TAKEN, "'hearsay user' replaces mosquitto_ctrl");
            return d;
        }
    }
    return NULL;
}

const char *
listener_read(struct mosquitto_listener *l, const struct mosquitto_conf *c,
              struct directive *section)
{
    const struct directive *access  = c->is_per_listener ? section : NULL;
    struct directive       *dynamic = take_dynamic_plugin(c, access);
    *l = (struct mosquitto_listener){.section = section, .is_dynamic = dynamic};
    read_address(l, c);
    const struct directive *blocking = conf_find_blocking(c, section);
    if (blocking || (blocking = conf_find_blocking(c, NULL)))
        return findings_format(c->findings, "without %s it could admit more than Mosquitto did",
                               blocking->name);
    const struct directive *protocol = conf_find(c, section, "protocol");
    if (protocol && !directive_says(protocol, "mqtt") && !directive_says(protocol, "websockets"))
        return "its protocol is neither mqtt nor websockets";
    const char *why = read_tls(l, c);
    if (why)
        return why;
    l->passwords = find_file(c, access, "password_file");
    l->acls      = find_file(c, access, "acl_file");
    if (dynamic && l->acls.path)
        return "it has both an acl_file and the dynamic security plugin; remove one of them";
    if (dynamic) { /* the plugin gives the users of a password_file no topic */
        directive_judge(l->passwords.source, VERDICT_LACKING,
                        "only the plugin's users are taken over");
        l->passwords = l->acls = (struct named_file){dynamic, conf_locate(c, dynamic)};
    }
    const struct directive *anonymous = conf_find(c, section, "listener_allow_anonymous");
    anonymous          = anonymous ? anonymous : conf_find(c, access, "allow_anonymous");
    l->uses_name_as_id = is_set(c, section, "use_username_as_clientid");
    l->allows_anonymous =
        !l->uses_name_as_id && (anonymous ? directive_says(anonymous, "true") : is_local_only(c));
    /* Without rules, the name in a certificate does not matter, so it needs no user. */
    if (l->uses_identity)
        l->allows_anonymous = !l->acls.path;
    else if (!l->passwords.path && !l->allows_anonymous)
        return "it has no password_file and admits no anonymous client (for Mosquitto 1.x, add "
               "allow_anonymous true)";
    return NULL;
}
