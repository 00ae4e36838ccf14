#include "server/config/config_value.h"

#include "base/check.h"
#include "base/host.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/types/types_copies.h"
#include "core/types/types_request.h"
#include "io/resolve.h"
#include "front/http/hosts.h"
#include "front/http/origin.h"
#include "server/config/peers_file.h"

#include <stdio.h>
#include <string.h>

enum { LIST_BYTES_MAX = 8 << 10 };

/* Parses a time into milliseconds. Only 0 may be written without a unit. */
static bool
parse_time(const char *text, uint64_t *ms)
{
    return text_to_ms(str_of(text), ms) || (str_to_u64(str_of(text), ms) && *ms == 0);
}

static bool
parse_level(struct str text, uint8_t *level)
{
    static const char *const name[] = {"error", "warn", "info", "debug"};
    if (str_eq_nocase(text, STR("warning"))) /* the spelling in log lines */
        text = STR("warn");
    for (unsigned i = 0; i < sizeof name / sizeof *name; i++) {
        if (str_eq_nocase(text, str_of(name[i]))) {
            *level = (uint8_t)i;
            return true;
        }
    }
    return false;
}

/* Parses "info" or "info,store=debug,http=error". Each item sets the level of all modules, or of
 * one. */
static bool
parse_levels(const char *text, struct trace_levels *levels)
{
    struct str rest = str_of(text);
    memset(levels->of, TRACE_INFO, sizeof levels->of);
    do {
        size_t     end    = str_index(rest, ',');
        struct str item   = str_trim(str_cut(rest, 0, end));
        size_t     equals = str_index(item, '=');
        bool       all = equals == item.n, known = false;
        uint8_t    level;
        if (!parse_level(all ? item : str_trim(str_cut(item, equals + 1, item.n)), &level))
            return false;
        for (unsigned i = 0; i < TRACE_MODULES; i++) {
            if (all ||
                str_eq_nocase(str_trim(str_cut(item, 0, equals)), str_of(trace_module_name[i]))) {
                levels->of[i] = level;
                known         = true;
            }
        }
        if (!known)
            return false;
        rest = str_cut(rest, end + 1, rest.n);
    } while (rest.n > 0);
    return true;
}

static bool
parse_format(const char *text, enum trace_format *format)
{
    *format = str_eq_nocase(str_of(text), STR("json")) ? TRACE_JSON : TRACE_TEXT;
    return *format == TRACE_JSON || str_eq_nocase(str_of(text), STR("text"));
}

/* A text with more than one colon is an IPv6 address, not HOST:PORT. */
static bool
has_no_port(const char *text)
{
    const char *colon = strchr(text, ':');
    return !colon || strchr(colon + 1, ':');
}

static const char *
host_text_problem(const char *text)
{
    struct endpoint e;
    if (strlen(text) > HOST_BYTES_MAX)
        return "it is longer than 255 bytes";
    if (*text == '\0')
        return "give a name or an IP address";
    if (host_problem(str_of(text)))
        return host_problem(str_of(text));
    if (strpbrk(text, "/, \"[]"))
        return "give a name or an IP address (of IPv6 without brackets)";
    if (endpoint_parse(str_of(text), 0, &e) != ERR_OK)
        return has_no_port(text) ? NULL : "give only the host: the port is set with --port";
    return endpoint_is_one_host(&e)
               ? NULL
               : "that is not the address of one machine, so others cannot reach this broker "
                 "there; to listen at all addresses, use --bind 0.0.0.0";
}

/* Checks the form of each item of --join or --listen. Host names are resolved later. */
static const char *
addresses_problem(struct str list, bool is_listen, struct config_problem *why)
{
    struct peer_place address;
    struct str        item;
    const char       *wrong;
    uint64_t          port;
    while (str_next_item(&list, &item)) {
        enum err e = ERR_OK;
        if (!is_listen)
            e = peer_join_parse(item, &address, &wrong);
        else if (!str_to_u64(item, &port))
            e = peer_place_parse(item, &address, &wrong);
        else if (port < 1 || port > UINT16_MAX) {
            e     = ERR_INVALID;
            wrong = "the port is out of range (1 to 65535)";
        }
        if (e == ERR_OK)
            continue;
        snprintf(why->text, sizeof why->text, "%s; write %s", wrong,
                 is_listen ? "a port, or an address of this machine and a port, such as "
                             "10.0.0.1:1883"
                           : "host:port");
        return why->text;
    }
    return NULL;
}

static const char *
text_problem(const struct config_row *r, const char *text, struct config_problem *why)
{
    for (const char *at = text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            return "it contains a control character";
    if (strcmp(r->name, "host") == 0)
        return host_text_problem(text);
    if (strcmp(r->name, "bind") == 0 && !has_no_port(text))
        return "give only an address: the port is set with --port";
    if (strcmp(r->name, "bind") == 0)
        return host_problem(str_of(text));
    if (strcmp(r->name, "cluster") == 0 && (*text == '\0' || strlen(text) > CLUSTER_BYTES_MAX))
        return "it must have 1 to 64 bytes";
    if (strcmp(r->name, "cors") == 0)
        return origins_problem(str_of(text));
    if (strcmp(r->name, "frame-ancestors") == 0 && strpbrk(text, "[_"))
        return "browsers ignore an IPv6 address or a name with _ here: use another name";
    if (strcmp(r->name, "frame-ancestors") == 0)
        return origins_problem(str_of(text));
    if (strcmp(r->name, "allowed-hosts") == 0)
        return hosts_problem(str_of(text));
    if (strcmp(r->name, "join") == 0 || strcmp(r->name, "listen") == 0)
        return addresses_problem(str_of(text), r->name[0] == 'l', why);
    return NULL;
}

const char *
config_text_set(char **value, bool append, const char *text)
{
    size_t old = append && *value ? strlen(*value) : 0, n = strlen(text);
    if (old + n > LIST_BYTES_MAX)
        return "it is too long";
    char *joined = mem_new(old + n + 2);
    if (old > 0) {
        memcpy(joined, *value, old);
        joined[old++] = ',';
    }
    memcpy(joined + old, text, n + 1);
    mem_free(*value);
    *value = joined;
    return NULL;
}

char *
config_replace_home(char *(*env)(const char *), char *path)
{
    static const char *const front[] = {"~/", "$HOME/", "${HOME}/"};
    const char              *home    = env("HOME");
    for (size_t i = 0; home && home[0] == '/' && i < sizeof front / sizeof *front; i++) {
        size_t n = strlen(front[i]);
        if (strncmp(path, front[i], n) != 0)
            continue;
        size_t bytes = strlen(home) + strlen(path + n) + 2;
        char  *whole = mem_new(bytes);
        snprintf(whole, bytes, "%s/%s", home, path + n);
        mem_free(path);
        return whole;
    }
    return path;
}

/* Parses a number in the unit of its kind: bytes for SIZE, milliseconds for TIME. Returns false if
 * the text is not a value of that kind. */
static bool
parse_number(enum config_kind kind, const char *text, uint64_t *n)
{
    switch (kind) {
    case PORT:
    case COUNT:
        return str_to_u64(str_of(text), n);
    case SIZE:
    case QUOTA:
        return text_to_bytes(str_of(text), n);
    case TIME:
        return parse_time(text, n);
    case TEXT:
    case LIST:
    case LEVELS:
    case FORMAT:
    case FLAG:
    case COPIES:
        break;
    }
    return false;
}

const char *
config_number_set(const struct config_row *r, const char *text, uint64_t *n,
                  struct config_problem *why)
{
    static const char *const form[] = {
        [PORT]  = "a port must be a number",
        [COUNT] = "it must be a number",
        [SIZE]  = "a size must be a number of bytes, or end in K, M or G",
        [QUOTA] = "a size must be a number of bytes, or end in K, M or G, or be a share like 25%",
        [TIME]  = "a time must be a number with ms, s, m, h, d or y, or with mo for months",
    };
    uint64_t least, most;
    bool     has_least = parse_number(r->kind, r->least, &least);
    bool     has_most  = parse_number(r->kind, r->most, &most);
    CHECK(has_least && has_most); /* the bounds come from config.def */
    bool has_auto = strcmp(r->fallback, "auto") == 0;
    if (has_auto && strcmp(text, "auto") == 0) {
        *n = CONFIG_AUTO;
        return NULL;
    }
    if (!parse_number(r->kind, text, n))
        snprintf(why->text, sizeof why->text, "%s%s%s", form[r->kind],
                 r->kind == TIME && least == 0 ? ", or 0" : "", has_auto ? ", or auto" : "");
    else if (*n < least || *n > most)
        snprintf(why->text, sizeof why->text, "it must be from %s to %s", r->least, r->most);
    else
        return NULL;
    return why->text;
}

/* Parses a share of the file system. Returns NULL, or an error message. */
static const char *
set_share(const char *text, config_QUOTA *quota)
{
    struct str all = str_of(text);
    uint64_t   percent;
    if (!str_to_u64(str_cut(all, 0, all.n - 1), &percent) || percent < 1 || percent > 100)
        return "a share of the file system must be a whole number from 1% to 100%, such as 25%";
    *quota = CONFIG_PERCENT + percent;
    return NULL;
}

const char *
config_value_set(struct config *c, const struct config_row *r, bool append, const char *text,
                 struct config_problem *why)
{
    void       *value = (char *)c + r->value;
    const char *bad;
    uint64_t    n;
    switch (r->kind) {
    case TEXT:
    case LIST: {
        const char *wrong = text_problem(r, text, why);
        return wrong ? wrong : config_text_set(value, append && r->kind == LIST, text);
    }
    case PORT:
        bad = config_number_set(r, text, &n, why);
        if (!bad)
            *(uint16_t *)value = (uint16_t)n;
        return bad;
    case SIZE:
    case COUNT:
    case TIME:
        return config_number_set(r, text, value, why);
    case QUOTA:
        return strchr(text, '%') ? set_share(text, value) : config_number_set(r, text, value, why);
    case LEVELS:
        return parse_levels(text, value)
                   ? NULL
                   : "a level must be error, warn, info or debug; for one part (core, store, io, "
                     "server, http, json, peer, others) write info,store=debug";
    case FORMAT:
        return parse_format(text, value) ? NULL : "it must be text or json";
    case FLAG:
        return text_to_flag(str_of(text), value) ? NULL : "it must be yes or no";
    case COPIES:
        if (copies_parse(str_of(text), value))
            return NULL;
        snprintf(why->text, sizeof why->text, "it must be majority, all, or a number from 1 to %d",
                 MEMBERS_MAX);
        return why->text;
    }
    return "impossible";
}

/* ---- values as text ---- */

struct unit {
    const char *name;
    uint64_t    size;
};

/* Uses the largest unit that gives a whole number.  The last unit has the size 1. */
static void
write_quantity(uint64_t n, const struct unit *unit, struct buf *out)
{
    while (n % unit->size != 0)
        unit++;
    if (n == CONFIG_AUTO)
        buf_sayf(out, "auto");
    else
        buf_sayf(out, "%llu%s", (unsigned long long)(n / unit->size), n > 0 ? unit->name : "");
}

void
config_time_text(uint64_t ms, struct buf *out)
{
    static const struct unit units[] = {
        {"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
    write_quantity(ms, units, out);
}

static void
write_levels(const struct trace_levels *levels, struct buf *out)
{
    uint8_t usual = levels->of[TRACE_OF_OTHERS];
    buf_sayf(out, "%s", trace_level_name((enum trace_level)usual));
    for (unsigned i = 0; i < TRACE_MODULES; i++)
        if (levels->of[i] != usual)
            buf_sayf(out, ",%s=%s", trace_module_name[i],
                     trace_level_name((enum trace_level)levels->of[i]));
}

void
config_value_text(const struct config *c, const struct config_row *r, struct buf *out)
{
    static const struct unit sizes[] = {{"G", 1 << 30}, {"M", 1 << 20}, {"K", 1 << 10}, {"", 1}};
    const void              *value   = (const char *)c + r->value;
    const uint64_t          *number  = r->kind == QUOTA ? value : NULL;
    switch (r->kind) {
    case TEXT:
    case LIST:
        buf_sayf(out, "%s", *(char *const *)value);
        break;
    case PORT:
        buf_sayf(out, "%u", *(const config_PORT *)value);
        break;
    case QUOTA:
    case SIZE:
        if (number && (*number & CONFIG_PERCENT))
            buf_sayf(out, "%u%%", (unsigned)(*number - CONFIG_PERCENT));
        else
            write_quantity(*(const config_SIZE *)value, sizes, out);
        break;
    case COUNT:
        write_quantity(*(const config_COUNT *)value, &(struct unit){"", 1}, out);
        break;
    case TIME:
        config_time_text(*(const config_TIME *)value, out);
        break;
    case LEVELS:
        write_levels(value, out);
        break;
    case FORMAT:
        buf_sayf(out, *(const config_FORMAT *)value == TRACE_JSON ? "json" : "text");
        break;
    case FLAG:
        buf_sayf(out, *(const config_FLAG *)value ? "yes" : "no");
        break;
    case COPIES: {
        int copies = *(const config_COPIES *)value;
        if (copies == COPIES_MAJORITY || copies == COPIES_ALL)
            buf_sayf(out, copies == COPIES_ALL ? "all" : "majority");
        else
            buf_sayf(out, "%d", copies);
        break;
    }
    }
}
