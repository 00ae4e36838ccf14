/* Translates each `connection` into a section [bridge "NAME"].
 *
 * Mosquitto's defaults differ from ours, so the section also gets lines that the file does not
 * have: the client id, the status topic with its will, and the treatment of QoS 0. */
#include "base/limits.h"
#include "base/text.h"
#include "cli/mosquitto/files.h"
#include "cli/mosquitto/translation.h"
#include "core/topics/filter.h"

#include <ctype.h>
#include <stdio.h>
#include <unistd.h>

enum { NAME_BYTES = 56 };  /* leaves room for a number, within the 64 bytes of a section's name */
enum { RULES_MAX = 1000 }; /* of each direction */

/* The line "topic PATTERN [DIRECTION [QOS [LOCAL_PREFIX [REMOTE_PREFIX]]]]". */
struct bridged_topic {
    const char *local, *remote; /* filters */
    bool        is_in, is_out, has_prefix;
    uint64_t    qos;
};

/* The rules of one direction that have been written. */
struct written_rules {
    const char *name; /* of the option */
    const char *from[RULES_MAX];
    uint32_t    count;
};

/* Double quotes keep blanks in an argument. */
static struct str
next_argument(struct str *rest)
{
    struct str inside = str_cut(*rest, 1, rest->n);
    size_t     end    = str_index(inside, '"');
    if (str_starts(*rest, STR("\"")) && end < inside.n) {
        *rest = str_trim(str_cut(inside, end + 1, inside.n));
        return str_cut(inside, 0, end);
    }
    return str_starts(*rest, STR("#")) ? STR("") : files_next_word(rest);
}

/* Returns NULL, or why a rule cannot have this filter. */
static const char *
find_filter_problem(const char *text)
{
    struct str  filter = str_of(text);
    const char *why    = client_filter_problem(filter);
    if (why)
        return why;
    if (str_starts(filter, STR("$share/")))
        return "a bridge cannot join a shared subscription; leave out $share/ and the group";
    if (strstr(text, "->") || strstr(text, ", ") || strstr(text, " qos="))
        return "a rule cannot have '->', ', ' or ' qos=' in a topic; use + for that level";
    if (strchr(text, '"') || text[0] == '\'' || str_trim(filter).n < filter.n)
        return "a rule cannot have quotes in a topic, or blanks at its ends; use + for that level";
    return NULL;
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
    if (!topic->is_in && !topic->is_out)
        return "after the pattern, write in, out or both; put quotes around a pattern with blanks";
    if (qos.n > 0 && (!str_to_u64(qos, &topic->qos) || topic->qos > 2))
        return "after the direction, write the QoS 0, 1 or 2";
    if (str_starts(str_of(topic->local), STR("$SYS")))
        return "a bridge cannot use this broker's $SYS/";
    if (str_index(local, '+') < local.n || str_index(remote, '+') < remote.n ||
        str_index(local, '#') < local.n || str_index(remote, '#') < remote.n)
        return "a prefix cannot have wildcards";
    const char *why = find_filter_problem(topic->local);
    return why ? why : find_filter_problem(topic->remote);
}

static bool
has_rule(const struct written_rules *rules, const char *from)
{
    for (uint32_t i = 0; i < rules->count; i++)
        if (strcmp(rules->from[i], from) == 0)
            return true;
    return false;
}

/* `suffix` has the rule's QoS, or is empty. */
static void
write_rule(struct translation *t, struct buf *out, struct directive *d, struct written_rules *rules,
           const char *from, const char *to, const char *suffix)
{
    const char *before = d->note;
    if (has_rule(rules, from)) {
        if (before[0] == '\0')
            directive_judge(d, VERDICT_NEEDLESS, "an earlier line has the same topics");
        return;
    }
    rules->from[rules->count++] = from;
    bool        is_same         = strcmp(from, to) == 0;
    const char *rule = findings_format(&t->findings, "%s%s%s%s", from, is_same ? "" : " -> ",
                                       is_same ? "" : to, suffix);
    if (rule[0] == ';' || strstr(rule, " ;") || text_looks_like_list(str_of(rule)))
        rule = findings_format(&t->findings, "\"%s\"", rule);
    bool was_taken = before[0] != '\0' && d->verdict == VERDICT_TAKEN;
    translation_set(t, out, d, rules->name, rule);
    if (was_taken)
        d->note = findings_format(&t->findings, "%s; %s", before, d->note);
}

static uint64_t
find_highest_qos(struct translation *t, const struct directive *section)
{
    uint64_t             qos = 0;
    struct bridged_topic topic;
    for (const struct directive *d = section->next; d; d = d->next)
        if (d->section == section && directive_is(d, "topic") &&
            !parse_topic(&t->findings, str_of(d->value), &topic) && topic.qos > qos)
            qos = topic.qos;
    return qos;
}

/* Mosquitto renames a topic by the first matching line that has a prefix, so those come first. */
static void
write_topics(struct translation *t, const struct directive *section, struct buf *out)
{
    static const char *const suffix_of[] = {" qos=0", " qos=1"};
    struct written_rules     outgoing = {.name = "out"}, incoming = {.name = "in"};
    uint64_t                 qos = find_highest_qos(t, section);
    for (int has_prefix = 1; has_prefix >= 0; has_prefix--)
        for (struct directive *d = section->next; d; d = d->next) {
            struct bridged_topic topic;
            if (d->section != section || !directive_is(d, "topic"))
                continue;
            const char *why = parse_topic(&t->findings, str_of(d->value), &topic);
            if (!why && topic.has_prefix != has_prefix)
                continue;
            if (!why && ((topic.is_out && outgoing.count == RULES_MAX) ||
                         (topic.is_in && incoming.count == RULES_MAX)))
                why = "a bridge has at most 1000 rules for each direction; use wildcards";
            if (why) {
                directive_judge(d, VERDICT_LACKING, why);
                continue;
            }
            const char *suffix = topic.qos < qos ? suffix_of[topic.qos] : "";
            if (topic.is_out)
                write_rule(t, out, d, &outgoing, topic.local, topic.remote, suffix);
            if (topic.is_in)
                write_rule(t, out, d, &incoming, topic.remote, topic.local, suffix);
        }
    if (out->n > 0 && qos < 2)
        translation_set(t, out, NULL, "qos", qos == 0 ? "0" : "1");
    if (outgoing.count > 0 &&
        !directive_says(conf_find(&t->conf, NULL, "queue_qos0_messages"), "true"))
        translation_set(t, out, NULL, "queue-qos0", "no");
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

/* Without remote_clientid, Mosquitto calls itself HOST.NAME. */
static const char *
find_client_id(struct findings *f, const struct directive *section, const struct directive *id,
               const char *safe_name)
{
    char       host[HOST_BYTES_MAX + 1] = "";
    struct str rest = str_of(section->value), name = files_next_word(&rest);
    if (id)
        return id->value;
    if (gethostname(host, sizeof host - 1) != 0)
        snprintf(host, sizeof host, "localhost");
    return findings_format(f, "%s.%.*s", host,
                           STR_ARG(topic_problem(name) ? str_of(safe_name) : name));
}

static void
write_status(struct translation *t, struct directive *section, const char *client_id)
{
    struct directive *is_on    = conf_find(&t->conf, section, "notifications");
    struct directive *is_local = conf_find(&t->conf, section, "notifications_local_only");
    struct directive *named    = conf_find(&t->conf, section, "notification_topic");
    if (directive_says(is_on, "false")) {
        directive_judge(named, VERDICT_NEEDLESS, "the notifications are off");
        return;
    }
    if (directive_says(is_local, "true"))
        return;
    const char *topic =
        named ? named->value
              : findings_format(&t->findings, "$SYS/broker/connection/%s/state", client_id);
    const char *why = topic_problem(str_of(topic));
    if (why && named)
        directive_judge(named, VERDICT_LACKING, why);
    else if (why)
        findings_add_gap(&t->findings, section->at, "the client id makes no topic for the state");
    else
        translation_set(t, &t->sections, named ? named : is_on, "status-topic", topic);
}

static void
write_flag(struct translation *t, const struct directive *section, const char *directive,
           const char *value, const char *option)
{
    struct directive *d = conf_find(&t->conf, section, directive);
    if (directive_says(d, value))
        translation_set(t, &t->sections, d, option, strcmp(value, "true") == 0 ? "yes" : "no");
}

static void
write_connect_options(struct translation *t, struct directive *section, const char *name)
{
    struct findings  *f          = &t->findings;
    struct directive *id         = find_either(t, section, "remote_clientid", "clientid");
    struct directive *user       = find_either(t, section, "remote_username", "username");
    struct directive *password   = find_either(t, section, "remote_password", "password");
    struct directive *version    = conf_find(&t->conf, section, "bridge_protocol_version");
    struct directive *keep_alive = conf_find(&t->conf, section, "keepalive_interval");
    const char       *client_id  = find_client_id(f, section, id, name);
    translation_set(t, &t->sections, id, "client-id", client_id);
    write_status(t, section, client_id);
    write_flag(t, section, "cleansession", "true", "clean-session");
    write_flag(t, section, "bridge_outgoing_retain", "false", "retain");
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
