/* Translates each `connection` into a section [bridge "NAME"]. */
#include "cli/mosquitto/files.h"
#include "cli/mosquitto/translation.h"
#include "core/topics/filter.h"

#include <ctype.h>
#include <stdio.h>

enum { NAME_BYTES = 56 }; /* leaves room for a number, within the 64 bytes of a section's name */

/* The line "topic PATTERN [DIRECTION [QOS [LOCAL_PREFIX [REMOTE_PREFIX]]]]". */
struct bridged_topic {
    const char *local, *remote; /* filters */
    bool        is_in, is_out, has_prefix;
    uint64_t    qos;
};

static struct str
next_argument(struct str *rest)
{
    struct str word = str_starts(*rest, STR("#")) ? STR("") : files_next_word(rest);
    return str_eq(word, STR("\"\"")) ? STR("") : word;
}

/* Returns NULL, or why the line cannot be taken over. */
static const char *
parse_topic(struct findings *f, struct str rest, struct bridged_topic *topic)
{
    struct str pattern = str_starts(rest, STR("#")) ? files_next_word(&rest) : next_argument(&rest);
    struct str direction = next_argument(&rest), qos = next_argument(&rest);
    struct str local = next_argument(&rest), remote = next_argument(&rest);
    bool       is_both = str_eq_nocase(direction, STR("both"));

    *topic = (struct bridged_topic){
        .local      = findings_format(f, "%.*s%.*s", STR_ARG(local), STR_ARG(pattern)),
        .remote     = findings_format(f, "%.*s%.*s", STR_ARG(remote), STR_ARG(pattern)),
        .is_in      = is_both || str_eq_nocase(direction, STR("in")),
        .is_out     = is_both || direction.n == 0 || str_eq_nocase(direction, STR("out")),
        .has_prefix = local.n + remote.n > 0,
    };
    if ((!topic->is_in && !topic->is_out) ||
        (qos.n > 0 && (!str_to_u64(qos, &topic->qos) || topic->qos > 2)))
        return "write the pattern, then in, out or both, and then 0, 1 or 2";
    if (str_starts(str_of(topic->local), STR("$SYS")))
        return "a bridge cannot use this broker's $SYS/";
    for (int side = 0; side < 2; side++) {
        const char *filter = side == 0 ? topic->local : topic->remote;
        const char *why    = client_filter_problem(str_of(filter));
        if (why || strstr(filter, "->") || strchr(";\"'", filter[0]))
            return why ? why : "hearsay.conf cannot express this topic";
    }
    return NULL;
}

static void
write_rule(struct translation *t, struct buf *out, struct directive *d, const char *name,
           const char *from, const char *to)
{
    const char *before = d->note;
    translation_set(t, out, d, name,
                    strcmp(from, to) == 0 ? from
                                          : findings_format(&t->findings, "%s -> %s", from, to));
    if (before[0] != '\0')
        d->note = findings_format(&t->findings, "%s; %s", before, d->note);
}

/* Mosquitto renames a topic by the first matching line that has a prefix, so those come first. */
static void
write_topics(struct translation *t, const struct directive *section, struct buf *out)
{
    uint64_t qos = 0;
    for (int has_prefix = 1; has_prefix >= 0; has_prefix--)
        for (struct directive *d = section->next; d; d = d->next) {
            struct bridged_topic topic;
            if (d->section != section || !directive_is(d, "topic"))
                continue;
            const char *why = parse_topic(&t->findings, str_of(d->value), &topic);
            if (why)
                directive_judge(d, VERDICT_LACKING, why);
            if (why || topic.has_prefix != has_prefix)
                continue;
            if (topic.is_out)
                write_rule(t, out, d, "out", topic.local, topic.remote);
            if (topic.is_in)
                write_rule(t, out, d, "in", topic.remote, topic.local);
            qos = topic.qos > qos ? topic.qos : qos;
        }
    if (out->n > 0 && qos < 2)
        translation_set(t, out, NULL, "qos", qos == 0 ? "0" : "1");
}

/* Some directives also have an older name. */
static struct directive *
find_either(struct translation *t, const struct directive *section, const char *name,
            const char *other_name)
{
    struct directive *d     = conf_find(&t->conf, section, name),
                     *other = conf_find(&t->conf, section, other_name);
    if (d && other)
        findings_add_error(&t->findings, other->at, "%s means the same as %s: remove one of them",
                           other_name, name);
    return d ? d : other;
}

/* Mosquitto takes the text behind the last colon as the port, also in an IPv6 address. */
static void
write_urls(struct translation *t, struct directive *address, bool has_tls)
{
    struct findings *f = &t->findings;
    for (struct str rest = str_of(address->value), word; (word = next_argument(&rest)).n > 0;) {
        const char *text = findings_copy(f, word), *colon = strrchr(text, ':');
        bool        is_ipv6 = colon != strchr(text, ':') && text[0] != '[';
        translation_set(t, &t->sections, address, "url",
                        findings_format(f, is_ipv6 ? "%s://[%.*s]%s" : "%s://%.*s%s",
                                        has_tls ? "mqtts" : "mqtt",
                                        colon ? (int)(colon - text) : (int)word.n, text,
                                        colon ? colon : ":1883"));
    }
}

/* Returns true if the bridge uses TLS. */
static bool
write_tls(struct translation *t, const struct directive *section, const char *name)
{
    const struct mosquitto_conf *c      = &t->conf;
    struct directive            *cafile = conf_find(c, section, "bridge_cafile");
    struct directive            *capath = conf_find(c, section, "bridge_capath");
    struct directive            *cert   = conf_find(c, section, "bridge_certfile");
    struct directive            *key    = conf_find(c, section, "bridge_keyfile");
    struct directive            *alpn   = conf_find(c, section, "bridge_alpn");
    if (!cafile && !capath &&
        !directive_says(conf_find(c, section, "bridge_tls_use_os_certs"), "true"))
        return false;
    const char *path      = conf_locate(c, cafile);
    bool        is_system = !cafile && (directive_says(capath, "/etc/ssl/certs") ||
                                 directive_says(capath, "/etc/ssl/certs/"));
    if (capath && !is_system)
        path = translation_add_file(t, findings_format(&t->findings, "bridge-%s.crt", name),
                                    translation_read_authorities(t, path, conf_locate(c, capath)));
    directive_judge(capath, VERDICT_TAKEN, is_system ? "the system's authorities" : "ca-file");
    translation_set(t, &t->sections, cafile, "ca-file", path);
    translation_set(t, &t->sections, cert, "cert-file", conf_locate(c, cert));
    translation_set(t, &t->sections, key, "key-file", conf_locate(c, key));
    translation_set(t, &t->sections, alpn, "alpn", alpn ? alpn->value : NULL);
    return true;
}

static void
write_connect_options(struct translation *t, const struct directive *section, const char *name)
{
    struct findings  *f          = &t->findings;
    struct directive *id         = find_either(t, section, "remote_clientid", "clientid");
    struct directive *user       = find_either(t, section, "remote_username", "username");
    struct directive *password   = find_either(t, section, "remote_password", "password");
    struct directive *version    = conf_find(&t->conf, section, "bridge_protocol_version");
    struct directive *keep_alive = conf_find(&t->conf, section, "keepalive_interval");
    if (id)
        translation_set(t, &t->sections, id, "client-id", id->value);
    if (directive_says(version, "mqttv311") || directive_says(version, "mqttv50"))
        translation_set(t, &t->sections, version, "protocol",
                        directive_says(version, "mqttv50") ? "5" : "3.1.1");
    if (keep_alive)
        translation_set(t, &t->sections, keep_alive, "keep-alive",
                        findings_format(f, "%ss", keep_alive->value));
    if (!user)
        return;
    if (!password && strchr(user->value, ':')) {
        directive_judge(user, VERDICT_LACKING, "a name with ':' needs a password here");
        return;
    }
    const char *login =
        findings_format(f, "%s\n%s\n", user->value, password ? password->value : "");
    translation_set(t, &t->sections, user, "credentials",
                    translation_add_file(t, findings_format(f, "bridge-%s.secret", name), login));
    directive_judge(password, VERDICT_TAKEN, user->note);
}

/* The name also becomes a part of file names.  One that has to be changed gets a number, so that it
 * stays unique. */
static const char *
make_name(struct findings *f, const struct directive *section, unsigned number)
{
    struct str rest = str_of(section->value), word = files_next_word(&rest);
    char       name[NAME_BYTES];
    snprintf(name, sizeof name, "%.*s", STR_ARG(word));
    for (char *at = name; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at) && !strchr("._-", *at))
            *at = '-';
    return findings_format(f, str_eq(word, str_of(name)) ? "%s" : "%s-%u", name, number);
}

static void
translate_bridge(struct translation *t, struct directive *section, const char *name)
{
    struct findings  *f        = &t->findings;
    struct directive *blocking = conf_find_blocking(&t->conf, section);
    struct directive *address  = find_either(t, section, "address", "addresses");
    struct buf        topics;
    buf_init(&topics, 0);
    write_topics(t, section, &topics);
    if (blocking) {
        conf_leave_out(&t->conf, section, findings_format(f, "it needs %s", blocking->name));
    } else if (!address || topics.n == 0) {
        conf_leave_out(&t->conf, section,
                       address ? "it has no topic that can be taken over" : "it has no address");
    } else {
        section->note = findings_format(f, "[bridge \"%s\"]", name);
        buf_sayf(&t->sections, "\n%s\n", section->note);
        write_urls(t, address, write_tls(t, section, name));
        write_connect_options(t, section, name);
        CHECK(buf_add(&t->sections, buf_str(&topics)) == ERR_OK);
    }
    buf_fini(&topics);
}

void
translate_bridges(struct translation *t)
{
    unsigned count = 0;
    for (struct directive *d = t->conf.first; d; d = d->next)
        if (directive_is(d, "connection"))
            translate_bridge(t, d, make_name(&t->findings, d, ++count));
}
