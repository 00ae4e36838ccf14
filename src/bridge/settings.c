#include "bridge/settings.h"

#include "base/host.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/when.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "io/file.h"
#include "io/tls.h"

#include <stdio.h>

enum { CREDENTIALS_BYTES_MAX = 16 << 10 };

/* ---- single values ---- */

static bool
is_visible_ascii(struct str s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] <= ' ' || s.p[i] >= 0x7f)
            return false;
    return true;
}

/* Fills in the host, and the port if url->authority has one. */
static const char *
parse_authority(struct bridge_url *url)
{
    struct str all     = url->authority;
    bool       is_ipv6 = str_starts(all, STR("["));
    size_t     end     = str_index(all, is_ipv6 ? ']' : ':');
    struct str host = str_cut(all, is_ipv6, end), rest = str_cut(all, end + is_ipv6, all.n);
    uint64_t   port = url->port;
    if (host.n == 0 || host.n > HOST_BYTES_MAX || (is_ipv6 && end == all.n) ||
        str_index(host, '?') < host.n)
        return "write a host name, an IPv4 address, or an IPv6 address in brackets after ://";
    if (rest.n > 0 && (rest.p[0] != ':' || !str_to_u64(str_cut(rest, 1, rest.n), &port) ||
                       port == 0 || port > UINT16_MAX))
        return "the port must be a number from 1 to 65535";
    snprintf(url->host, sizeof url->host, "%.*s", STR_ARG(host));
    url->port = (uint16_t)port;
    return host_problem(host);
}

static const char *
parse_url(struct str text, struct bridge_url *url)
{
    static const struct {
        const char *prefix;
        uint16_t    port;
        bool        has_tls, has_websocket;
    } schemes[] = {
        {"mqtt://", 1883, false, false},
        {"mqtts://", 8883, true, false},
        {"ws://", 80, false, true},
        {"wss://", 443, true, true},
    };
    if (!is_visible_ascii(text))
        return "a URL has only ASCII characters and no blanks; put commas between URLs";
    if (str_index(text, '@') < text.n)
        return "put the user and password into a file, and name it with the option credentials";
    for (size_t i = 0; i < sizeof schemes / sizeof *schemes; i++) {
        struct str prefix = str_of(schemes[i].prefix), rest = str_cut(text, prefix.n, text.n);
        size_t     slash = str_index(rest, '/');
        if (!str_eq_nocase(str_cut(text, 0, prefix.n), prefix))
            continue;
        *url = (struct bridge_url){.port          = schemes[i].port,
                                   .has_tls       = schemes[i].has_tls,
                                   .has_websocket = schemes[i].has_websocket,
                                   .authority     = str_cut(rest, 0, slash),
                                   .path          = slash < rest.n ? str_cut(rest, slash, rest.n)
                                                                   : STR("/mqtt")};
        snprintf(url->shown, sizeof url->shown, "%s%.*s", schemes[i].prefix,
                 STR_ARG(url->authority));
        if (!url->has_websocket && slash + 1 < rest.n)
            return "only ws:// and wss:// have a path; name topics with the options out and in";
        return parse_authority(url);
    }
    return "a URL begins with mqtt://, mqtts://, ws:// or wss://";
}

static const char *
check_out(struct str value)
{
    struct bridge_rule rule;
    return bridge_rule_parse(value, &rule);
}

static const char *
check_in(struct str value)
{
    struct bridge_rule rule;
    const char        *problem = bridge_rule_parse(value, &rule);
    if (!problem && str_starts(rule.to, STR("$SYS/")))
        return "$SYS/ is for this broker's own state: rename the topics, as in $SYS/# -> hub/sys/#";
    return problem;
}

static const char *
check_start(struct str value)
{
    struct wall time;
    bool        is_valid = str_eq(value, STR("latest")) || str_eq(value, STR("earliest")) ||
                    when_parse_past(value, (struct wall){0}, &time);
    return is_valid
               ? NULL
               : "write latest, earliest, an age such as 24h, or a time such as 2026-01-02T03:00Z";
}

static const char *
check_qos(struct str value)
{
    bool is_digit = value.n == 1 && value.p[0] >= '0' && value.p[0] <= '2';
    return is_digit || str_eq(value, STR("keep")) ? NULL : "write keep, 0, 1 or 2";
}

static const char *
check_protocol(struct str value)
{
    bool is_known =
        str_eq(value, STR("auto")) || str_eq(value, STR("5")) || str_eq(value, STR("3.1.1"));
    return is_known ? NULL : "write auto, 5 or 3.1.1";
}

static const char *
check_client_id(struct str value)
{
    return utf8_is_valid(value) ? NULL : "it must be UTF-8";
}

static const char *
check_tls_name(struct str value)
{
    return value.n <= UINT8_MAX && is_visible_ascii(value) && !str_holds(value, STR(","))
               ? NULL
               : "write one name of at most 255 ASCII characters";
}

/* ---- the section ---- */

/* The options that need more work are read as text first. */
struct written {
    struct bridge_settings settings;
    struct section_values  url, out, in;
    const char            *qos, *protocol, *credentials, *ca_file, *cert_file, *key_file;
    bool                   has_connect_properties;
};

#define AT(field) .offset = offsetof(struct written, field)

static const struct section_option options[] = {
    {"url", SECTION_REPEATED, AT(url), .is_required = true},
    {"credentials", SECTION_FILE, AT(credentials)},
    {"out", SECTION_REPEATED, AT(out), .check = check_out, .refuses_list = true},
    {"in", SECTION_REPEATED, AT(in), .check = check_in, .refuses_list = true},
    {"start", SECTION_TEXT, AT(settings.start), .fallback = "latest", .check = check_start},
    {"qos", SECTION_TEXT, AT(qos), .fallback = "keep", .check = check_qos},
    {"queue-qos0", SECTION_FLAG, AT(settings.queues_qos0), .fallback = "yes"},
    {"retain", SECTION_FLAG, AT(settings.has_retain), .fallback = "yes"},
    {"resend-retained", SECTION_FLAG, AT(settings.resends_retained), .fallback = "yes"},
    {"status-topic", SECTION_TEXT, AT(settings.status_topic), .check = topic_problem},
    {"clean-session", SECTION_FLAG, AT(settings.is_clean)},
    {"connect-properties", SECTION_FLAG, AT(has_connect_properties), .fallback = "yes"},
    {"client-id", SECTION_TEXT, AT(settings.client_id), .check = check_client_id},
    {"protocol", SECTION_TEXT, AT(protocol), .fallback = "auto", .check = check_protocol},
    {"keep-alive", SECTION_TIME, AT(settings.keep_alive_ms), .fallback = "60s", .least = "1s",
     .most = "65535s"},
    {"timeout", SECTION_TIME, AT(settings.timeout_ms), .fallback = "30s", .least = "1s",
     .most = "1h"},
    {"in-flight", SECTION_COUNT, AT(settings.in_flight), .fallback = "256", .least = "1",
     .most = "4096"},
    {"rate", SECTION_COUNT, AT(settings.rate), .least = "0", .most = "1000000"},
    {"byte-rate", SECTION_SIZE, AT(settings.byte_rate), .least = "0", .most = "1G"},
    {"ca-file", SECTION_FILE, AT(ca_file)},
    {"cert-file", SECTION_FILE, AT(cert_file)},
    {"key-file", SECTION_FILE, AT(key_file)},
    {"server-name", SECTION_TEXT, AT(settings.server_name), .check = check_tls_name},
    {"alpn", SECTION_TEXT, AT(settings.alpn), .check = check_tls_name},
    {0},
};

static enum err
read_urls(struct bridge_settings *s, const struct section_values *lines, struct buf *problem)
{
    for (uint32_t i = 0; i < lines->count; i++) {
        for (struct str list = str_of(lines->at[i]), item; str_next_item(&list, &item);) {
            if (s->url_count == BRIDGE_URLS_MAX)
                return config_section_refuse(s->section, "url", problem, "give at most %d URLs",
                                             BRIDGE_URLS_MAX);
            const char *wrong = parse_url(item, &s->url[s->url_count++]);
            if (wrong)
                return config_section_refuse(s->section, "url", problem, "%s", wrong);
        }
    }
    return s->url_count > 0 ? ERR_OK
                            : config_section_refuse(s->section, "url", problem,
                                                    "write a URL such as mqtt://hub");
}

static enum err
read_rules(const struct config_section *section, const char *option,
           const struct section_values *lines, uint8_t qos, struct bridge_rules *rules,
           struct buf *problem)
{
    rules->at = mem_new((lines->count + 1) * sizeof *rules->at);
    for (; rules->count < lines->count; rules->count++) {
        struct bridge_rule *rule  = &rules->at[rules->count];
        const char         *wrong = bridge_rule_parse(str_of(lines->at[rules->count]), rule);
        if (wrong)
            return config_section_refuse(section, option, problem, "%s", wrong);
        if (rule->qos == BRIDGE_QOS_UNSET)
            rule->qos = qos;
        for (const struct bridge_rule *earlier = rules->at; earlier < rule; earlier++)
            if (str_eq(earlier->from, rule->from))
                return config_section_refuse(
                    section, option, problem,
                    "two rules have the filter %.*s, and only the first would count: remove one",
                    STR_ARG(rule->from));
    }
    return ERR_OK;
}

/* The file has the line USER:PASSWORD, or the user and the password on a line each. */
static enum err
read_credentials(struct bridge_settings *s, const char *path, struct buf *problem)
{
    const char *why = "it is too large";
    if (file_read(path, &s->credentials, &why) != ERR_OK)
        return config_section_refuse(s->section, "credentials", problem, "cannot read the file: %s",
                                     why);
    struct str rest = buf_str(&s->credentials);
    if (text_skip_bom(&rest) || !text_next_line(&rest, &s->user))
        s->user = STR("");
    if (!text_next_line(&rest, &s->password) || s->password.n == 0) {
        size_t colon = str_index(s->user, ':');
        s->password  = str_cut(s->user, colon + 1, s->user.n);
        s->user      = str_cut(s->user, 0, colon);
    }
    if (s->user.n == 0 || !utf8_is_valid(s->user))
        return config_section_refuse(s->section, "credentials", problem,
                                     "the file has to hold the line USER:PASSWORD, in UTF-8");
    return ERR_OK;
}

static enum err
load_tls(struct bridge_settings *s, const struct written *w, struct buf *problem)
{
    bool       is_needed = false;
    struct buf why;
    for (uint32_t i = 0; i < s->url_count; i++)
        is_needed |= s->url[i].has_tls;
    if (*w->key_file && !*w->cert_file)
        return config_section_refuse(s->section, "key-file", problem, "it needs cert-file, too");
    if (!is_needed && (*w->ca_file || *w->cert_file || *s->server_name || *s->alpn))
        return config_section_refuse(
            s->section, "url", problem,
            "the section has options for TLS, but no URL uses it: write mqtts:// or wss://");
    if (!is_needed)
        return ERR_OK;
    buf_init(&why, 0);
    struct x509_store_st *authorities = tls_authorities_load(w->ca_file, &why);
    enum err              e           = ERR_INVALID;
    if (authorities)
        e = tls_keys_load_client(&s->tls, authorities, w->cert_file, w->key_file, &why);
    if (e != ERR_OK)
        config_section_refuse(s->section, authorities ? NULL : "ca-file", problem, "%.*s",
                              STR_ARG(buf_str(&why)));
    tls_authorities_drop(authorities);
    buf_fini(&why);
    return e;
}

static bool
has_both_ways(const struct bridge_settings *s)
{
    for (uint32_t i = 0; i < s->out.count; i++)
        for (uint32_t k = 0; k < s->in.count; k++)
            if (filter_overlaps(s->out.at[i].to, s->in.at[k].from))
                return true;
    return false;
}

struct bridge_settings *
bridge_settings_read(struct config_section *section, struct buf *problem)
{
    struct written w = {0};
    if (config_section_read(section, options, &w, problem) != ERR_OK)
        return NULL;
    if (w.out.count + w.in.count == 0) {
        config_section_refuse(section, NULL, problem,
                              "it has no rule: add out = FILTER or in = FILTER");
        return NULL;
    }
    struct bridge_settings *s = mem_new(sizeof *s);
    *s                        = w.settings;
    s->section                = config_section_hold(section);
    uint8_t qos               = strlen(w.qos) == 1 ? (uint8_t)(w.qos[0] - '0') : BRIDGE_QOS_KEEP;
    s->first_dialect          = strcmp(w.protocol, "3.1.1") == 0 ? DIALECT_3_1_1_BRIDGE
                                : w.has_connect_properties       ? DIALECT_5
                                                                 : DIALECT_5_PLAIN;
    s->last_dialect           = strcmp(w.protocol, "5") == 0 ? DIALECT_5_PLAIN : DIALECT_3_1_1;
    buf_init(&s->credentials, CREDENTIALS_BYTES_MAX);
    if (read_urls(s, &w.url, problem) == ERR_OK &&
        read_rules(section, "out", &w.out, qos, &s->out, problem) == ERR_OK &&
        read_rules(section, "in", &w.in, qos, &s->in, problem) == ERR_OK &&
        (!*w.credentials || read_credentials(s, w.credentials, problem) == ERR_OK) &&
        load_tls(s, &w, problem) == ERR_OK) {
        s->has_both_ways = has_both_ways(s);
        return s;
    }
    bridge_settings_free(s);
    return NULL;
}

void
bridge_settings_free(struct bridge_settings *settings)
{
    config_section_drop(settings->section);
    tls_keys_free(settings->tls);
    buf_fini(&settings->credentials);
    mem_free(settings->out.at);
    mem_free(settings->in.at);
    mem_free(settings);
}

bool
bridge_settings_are_same(const struct bridge_settings *a, const struct bridge_settings *b)
{
    return config_section_is_same(a->section, b->section) && str_eq(a->user, b->user) &&
           str_eq(a->password, b->password);
}
