#include "server/conn/listener_policy.h"

#include "server/config/config.h"

#define UNIX_PREFIX "unix:"

enum { DEFAULT_SOCKET_MODE = 0660 };

struct section_fields {
    struct listener_policy policy;
    struct section_values  trusted;
    const char            *socket_mode, *require_login;
};
#define FIELD(name) offsetof(struct section_fields, name)

static const char *
flag_text(bool flag)
{
    return flag ? "yes" : "no";
}

static const char *
refuse_require_login(struct str value)
{
    (void)value;
    return "this option is for the whole broker, and belongs before the first section; to demand a "
           "login at this listener, write allow-anonymous = no";
}

static bool
parse_mode(struct str text, unsigned *mode)
{
    if (text.n == 4 && text.p[0] == '0')
        text = str_cut(text, 1, text.n);
    *mode = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '7')
            return false;
        *mode = *mode << 3 | (unsigned)(text.p[i] - '0');
    }
    return text.n == 3 && *mode != 0;
}

/* Overrides the main policy in *p with the settings of the section. */
static enum err
read_section(struct config_section *section, struct listener_policy *p, struct buf *problem)
{
    const struct section_option options[] = {
        {"address", SECTION_TEXT, FIELD(policy.address), .is_required = true, .refuses_list = true},
        {"tls-required", SECTION_FLAG, FIELD(policy.requires_tls),
         .fallback = flag_text(p->requires_tls)},
        {"tls-client-required", SECTION_FLAG, FIELD(policy.requires_certificate),
         .fallback = flag_text(p->requires_certificate)},
        {"tls-client-login", SECTION_FLAG, FIELD(policy.has_certificate_login),
         .fallback = flag_text(p->has_certificate_login)},
        {"allow-anonymous", SECTION_FLAG, FIELD(policy.allows_anonymous),
         .fallback = flag_text(p->allows_anonymous)},
        {"tls-client-identity", SECTION_FLAG, FIELD(policy.has_certificate_identity),
         .fallback = "no"},
        {"ignore-unknown-logins", SECTION_FLAG, FIELD(policy.ignores_unknown_logins),
         .fallback = "no"},
        {"operators-only", SECTION_FLAG, FIELD(policy.is_for_operators), .fallback = "no"},
        {"proxy-protocol", SECTION_FLAG, FIELD(policy.expects_proxy_header), .fallback = "no"},
        {"client-rate", SECTION_COUNT, FIELD(policy.messages_per_second), .least = "0",
         .most = "10000000"},
        {"client-byte-rate", SECTION_SIZE, FIELD(policy.bytes_per_second), .least = "0",
         .most = "16G"},
        {"trusted-proxies", SECTION_REPEATED, .offset = FIELD(trusted)},
        {"socket-mode", SECTION_TEXT, .offset = FIELD(socket_mode)},
        {"require-login", SECTION_TEXT, FIELD(require_login), .check = refuse_require_login},
        {0},
    };
    struct section_fields fields = {.policy = *p};
    if (config_section_read(section, options, &fields, problem) != ERR_OK)
        return ERR_INVALID;
    if (!config_section_setting(section, "client-rate"))
        fields.policy.messages_per_second = p->messages_per_second;
    if (!config_section_setting(section, "client-byte-rate"))
        fields.policy.bytes_per_second = p->bytes_per_second;
    *p = fields.policy;
    p->requires_certificate |= p->has_certificate_identity;
    if (fields.trusted.count > 0)
        p->trusted.count = 0;
    for (uint32_t i = 0; i < fields.trusted.count; i++) {
        const char *why = proxy_networks_add(&p->trusted, str_of(fields.trusted.at[i]));
        if (why)
            return config_section_refuse(section, "trusted-proxies", problem, "%s", why);
    }
    if (str_starts(str_of(p->address), STR(UNIX_PREFIX)))
        p->socket_path = p->address + strlen(UNIX_PREFIX);
    if (p->socket_path ? strchr("@~ ", p->socket_path[0]) != NULL : p->address[0] == '/')
        return config_section_refuse(section, "address", problem,
                                     "write a Unix socket as in unix:/run/hearsay/mqtt.sock");
    if (fields.socket_mode[0] != '\0' &&
        (!p->socket_path || !parse_mode(str_of(fields.socket_mode), &p->socket_mode)))
        return config_section_refuse(section, "socket-mode", problem,
                                     "write permissions such as 0660, and only for a Unix socket");
    if (p->expects_proxy_header && !p->socket_path && p->trusted.count == 0)
        return config_section_refuse(section, "proxy-protocol", problem,
                                     "any client could claim any address; list the addresses of "
                                     "your proxies in trusted-proxies");
    return ERR_OK;
}

enum err
listener_policy_read(const struct config *c, struct config_section *section,
                     struct listener_policy *out, struct buf *problem)
{
    *out = (struct listener_policy){
        .section               = section,
        .socket_mode           = DEFAULT_SOCKET_MODE,
        .requires_tls          = c->tls_required,
        .requires_certificate  = c->tls_client_required,
        .has_certificate_login = c->tls_client_login,
        .allows_anonymous      = c->allow_anonymous,
        .is_for_operators      = c->operators_only,
        .messages_per_second   = c->client_rate,
        .bytes_per_second      = c->client_byte_rate,
    };
    const char *why = proxy_networks_add(&out->trusted, str_of(c->trusted_proxies));
    if (why) {
        buf_sayf(problem, "trusted-proxies '%s': %s", c->trusted_proxies, why);
        return ERR_INVALID;
    }
    if (section && read_section(section, out, problem) != ERR_OK)
        return ERR_INVALID;
    if (out->requires_certificate && c->tls_client_ca[0] == '\0')
        why = "tls-client-required needs the authority that signs the certificates of clients: "
              "name it with tls-client-ca";
    else if (out->requires_tls && c->tls_cert[0] == '\0')
        why = "tls-required needs a certificate: name it with tls-cert, or make one with 'hearsay "
              "tls init'";
    out->requires_tls |= out->requires_certificate;
    out->allows_anonymous &= !out->is_for_operators;
    if (!why)
        return ERR_OK;
    if (section)
        return config_section_refuse(section, NULL, problem, "%s", why);
    buf_sayf(problem, "%s", why);
    return ERR_INVALID;
}
