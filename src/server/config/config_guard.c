#include "server/config/config_guard.h"

#include "base/limits.h"
#include "base/text.h"
#include "core/topics/filter_cover.h"
#include "core/types/types_statistics.h"
#include "server/config/config_value.h"

#include <stdio.h>

struct guard {
    const struct config *current;
    struct config       *fresh;
    bool                 is_on;
    struct buf          *warnings;
};

/* `what` names the removed line or section, and `remedy` says how to drop it on purpose. */
static void
report_loss(const struct guard *g, const char *what, const char *effect, const char *remedy)
{
    if (g->is_on)
        buf_sayf(g->warnings,
                 "%s was removed from the file. reload-guard keeps it in force, because otherwise "
                 "%s. To drop it, %s, or restart the broker\n",
                 what, effect, remedy);
    else
        buf_sayf(g->warnings,
                 "%s was removed from the file, so now %s. If that was a mistake, put it back and "
                 "reload\n",
                 what, effect);
}

/* A limit of 0 is no limit. */
static bool
is_lower(uint64_t limit, uint64_t other)
{
    return limit != 0 && (other == 0 || limit < other);
}

/* ---- options of the whole broker ---- */

#define NO_LOGIN "clients may need no login"
#define NO_TLS "clients need no TLS"
#define NO_CERTIFICATE "clients need no certificate"
#define NO_PASSWORD "a client's certificate replaces its password"
#define NO_ROLE "users without a role may connect"

/* Except for the limits in is_protective(), every value of these options but the default
 * protects something. */
static const struct {
    const char *name, *effect;
} guarded_options[] = {
    {"cluster-key", "brokers without the key can join and read all messages"},
    {"require-login", NO_LOGIN},
    {"allow-anonymous", NO_LOGIN},
    {"operators-only", NO_ROLE},
    {"allowed-hosts", "the broker answers to any host name"},
    {"tls-cert", "the broker speaks no TLS"},
    {"tls-client-ca", "the broker verifies no certificates of clients"},
    {"tls-crl", "revoked certificates are accepted"},
    {"tls-crl-required", "an authority needs no revocation list"},
    {"tls-required", NO_TLS},
    {"tls-client-required", NO_CERTIFICATE},
    {"tls-client-login", NO_PASSWORD},
    {"retention", "messages that are older than 30 days are removed"},
    {"readings", "single readings and texts are no longer kept for that long"},
    {"statistics", "charts end where the log or the option readings ends"},
    {"statistics-bytes", "the statistics lose their oldest rows beyond the default size"},
    {"reload-guard", "a removed line takes effect at the next reload"},
};

bool
config_has_long_retention(const struct config *c)
{
    uint64_t usual_ms;
    CHECK(text_to_ms(str_of(config_row_named("retention")->fallback), &usual_ms));
    return c->retention == 0 || c->retention > usual_ms;
}

/* Returns true if the option's line is gone, and the option had another value than its default. */
static bool
is_removed(const struct guard *g, const struct config_row *r, struct buf *old_value)
{
    buf_reset(old_value);
    config_value_text(g->current, r, old_value);
    bool was_set = !str_eq(buf_str(old_value), str_of(r->fallback));
    CHECK(buf_add(old_value, STR("\0")) == ERR_OK);
    return was_set && config_given_of(g->fresh, r).source == CONFIG_BY_DEFAULT;
}

static void
keep_option(const struct guard *g, const struct config_row *r, const struct buf *old_value)
{
    struct config_problem why;
    CHECK(!config_value_set(g->fresh, r, false, (const char *)buf_str(old_value).p, &why));
    config_set_given(g->fresh, r, (struct config_given){CONFIG_BY_GUARD, 0});
}

/* A limit protects data only if it is above its default, which `fresh` has. */
static bool
is_protective(const struct guard *g, const struct config_row *r)
{
    if (strcmp(r->name, "statistics") == 0) /* its default is `readings` */
        return g->current->given.statistics.source != CONFIG_BY_DEFAULT &&
               g->fresh->readings < g->current->statistics;
    if (strcmp(r->name, "statistics-bytes") == 0)
        return is_lower(g->fresh->statistics_bytes, g->current->statistics_bytes);
    return strcmp(r->name, "retention") != 0 || config_has_long_retention(g->current);
}

static void
guard_options(const struct guard *g)
{
    struct buf value;
    buf_init(&value, 0);
    for (size_t i = 0; i < sizeof guarded_options / sizeof *guarded_options; i++) {
        const struct config_row *r = config_row_named(guarded_options[i].name);
        char                     remedy[80];
        if (!is_removed(g, r, &value) || !is_protective(g, r))
            continue;
        snprintf(remedy, sizeof remedy, "write '%s =%s%s'", r->name, *r->fallback ? " " : "",
                 r->fallback);
        report_loss(g, r->name, guarded_options[i].effect, remedy);
        if (g->is_on)
            keep_option(g, r, &value);
    }
    if (g->fresh->given.statistics.source == CONFIG_BY_DEFAULT)
        g->fresh->statistics = g->fresh->readings; /* which may have been kept */
    /* The private key protects nothing by itself, but a certificate that stays needs it. */
    const struct config_row *key = config_row_named("tls-key");
    if (g->fresh->given.tls_cert.source == CONFIG_BY_GUARD && is_removed(g, key, &value))
        keep_option(g, key, &value);
    buf_fini(&value);
}

/* ---- sections that close the broker ---- */

bool
config_requires_login(const struct config *c)
{
    uint32_t at = 0;
    return c->require_login || !c->allow_anonymous || c->operators_only ||
           c->admin_password_file[0] != '\0' || config_sections_next(&c->sections, "jwt", &at) ||
           config_users_anonymous(&c->users);
}

/* If the broker stays closed without these sections, they may go: removing one is the way to shut
 * out the tokens of an issuer. */
static void
guard_login_sections(const struct guard *g)
{
    static const char remedy[]       = "add a line 'require-login = yes', or 'require-login = no'";
    bool              is_written_out = g->fresh->given.require_login.source == CONFIG_BY_FILE &&
                          g->current->given.require_login.source != CONFIG_BY_FILE;
    if (is_written_out || config_requires_login(g->fresh) ||
        g->current->admin_password_file[0] != '\0')
        return;
    struct config_section *section;
    for (uint32_t at = 0; (section = config_sections_next(&g->current->sections, "jwt", &at));) {
        char what[sizeof "[jwt \"\"]" + SECTION_NAME_BYTES_MAX];
        snprintf(what, sizeof what, "[jwt \"%s\"]", section->name);
        report_loss(g, what, NO_LOGIN, remedy);
        if (g->is_on)
            config_sections_keep(&g->fresh->sections, section);
    }
    struct user *anonymous = config_users_anonymous(&g->current->users);
    if (anonymous)
        report_loss(g, "[user \"anonymous\"]", NO_LOGIN, remedy);
    if (anonymous && g->is_on)
        config_users_keep(&g->fresh->users, anonymous);
}

/* ---- listeners ---- */

static const struct {
    const char *name;
    bool        restricts;    /* the value that is a restriction */
    bool        is_inherited; /* the default is the broker's option of that name */
    const char *effect;
} guarded_settings[] = {
    {"tls-required", true, true, NO_TLS},
    {"tls-client-required", true, true, NO_CERTIFICATE},
    {"tls-client-login", false, true, NO_PASSWORD},
    {"allow-anonymous", false, true, NO_LOGIN},
    {"tls-client-identity", true, false, "the certificate no longer decides a client's user"},
    {"operators-only", true, false, NO_ROLE},
    {"proxy-protocol", true, false, "clients can connect without a proxy"},
};

/* Finds the section by its address, because a reload may rename the section of an open port. */
static struct config_section *
find_listener(const struct config_sections *all, const struct config_section *old)
{
    const char            *address = config_section_setting(old, "address")->value;
    struct config_section *section;
    for (uint32_t at = 0; (section = config_sections_next(all, "listener", &at));) {
        const struct config_setting *other = config_section_setting(section, "address");
        if (other && strcmp(other->value, address) == 0)
            break;
    }
    return section;
}

static void
guard_listener(const struct guard *g, const struct config_section *old,
               struct config_section *section)
{
    for (size_t i = 0; i < sizeof guarded_settings / sizeof *guarded_settings; i++) {
        const char                  *name      = guarded_settings[i].name;
        const bool                   restricts = guarded_settings[i].restricts;
        const struct config_setting *setting   = config_section_setting(old, name);
        bool                         was, becomes = !restricts;
        if (!setting || config_section_setting(section, name) ||
            !text_to_flag(str_of(setting->value), &was))
            continue;
        if (guarded_settings[i].is_inherited)
            becomes = *((const bool *)g->fresh + config_row_named(name)->value);
        if (was != restricts || becomes == restricts)
            continue;
        char what[SECTION_NAME_BYTES_MAX + 64], remedy[80];
        snprintf(what, sizeof what, "%s of [listener \"%s\"]", name, section->name);
        snprintf(remedy, sizeof remedy, "write '%s = %s' there", name, restricts ? "no" : "yes");
        report_loss(g, what, guarded_settings[i].effect, remedy);
        if (g->is_on)
            config_section_keep_setting(section, setting);
    }
}

/* A port whose section is gone stays open with its settings until a restart.  The guard keeps that
 * section, so that it can compare it with one that a later file has for the port. */
static void
guard_listeners(const struct guard *g)
{
    struct config_sections *fresh = &g->fresh->sections;
    struct config_section  *old;
    for (uint32_t at = 0; (old = config_sections_next(&g->current->sections, "listener", &at));) {
        struct config_section *section = find_listener(fresh, old);
        if (section) {
            guard_listener(g, old, section);
        } else if (g->is_on && !config_sections_find(fresh, "listener", str_of(old->name))) {
            config_sections_keep(fresh, old);
            buf_sayf(g->warnings,
                     "[listener \"%s\"] was removed from the file. It stays open, with its "
                     "settings, until you restart the broker\n",
                     old->name);
        }
    }
}

/* ---- rules for topics ---- */

/* Returns the index of the last rule with that filter, or t->count. */
static uint32_t
find_rule(const struct config_topics *t, struct str filter)
{
    for (uint32_t i = t->count; i-- > 0;)
        if (str_eq(t->rule[i].filter, filter))
            return i;
    return t->count;
}

#define GAINS_STATISTICS "the statistics keep the numbers of its topics"

static bool
keeps_less(const struct topic_rule *rule, const struct topic_rule *other)
{
    bool leaves_out = !topic_rule_has_statistics(rule) && topic_rule_has_statistics(other);
    return other->store && (!rule->store || leaves_out || is_lower(rule->keep, other->keep) ||
                            is_lower(rule->retention_ms, other->retention_ms) ||
                            is_lower(rule->expire_s, other->expire_s) ||
                            is_lower(rule->statistics_s, other->statistics_s) ||
                            is_lower(rule->readings_s, other->readings_s));
}

/* The last matching rule counts, so a removed rule hands its topics to the rules above it. */
static void
guard_rule(const struct guard *g, uint32_t index)
{
    const struct config_topics *old   = &g->current->topics;
    struct config_topics       *fresh = &g->fresh->topics;
    const struct topic_rule    *rule = &old->rule[index], *heir = NULL;
    uint32_t                    place = 0;
    bool is_counted = true; /* some topic of the rule would have statistics without it */
    for (uint32_t i = 0; i < index; i++) {
        uint32_t above = find_rule(fresh, old->rule[i].filter);
        if (above == fresh->count || !filter_overlaps(fresh->rule[above].filter, rule->filter))
            continue;
        if (filter_covers(fresh->rule[above].filter, rule->filter)) {
            heir       = NULL;
            is_counted = false;
        }
        is_counted |= topic_rule_has_statistics(&fresh->rule[above]);
        if (keeps_less(&fresh->rule[above], rule))
            heir = &fresh->rule[above];
        place = above + 1 > place ? above + 1 : place;
    }
    if (!heir && !(is_counted && rule->statistics == TOPIC_STATISTICS_NO))
        return;
    char what[TOPIC_BYTES_MAX + 16], effect[TOPIC_BYTES_MAX + 80];
    snprintf(what, sizeof what, "[topic \"%.*s\"]", STR_ARG(rule->filter));
    if (heir)
        snprintf(effect, sizeof effect, "[topic \"%.*s\"] shortens the retention of its topics",
                 STR_ARG(heir->filter));
    struct guard able = *g;
    able.is_on &= fresh->count < TOPIC_RULES_MAX;
    report_loss(&able, what, heir ? effect : GAINS_STATISTICS,
                "write the section with its new settings");
    if (able.is_on)
        config_topics_keep(fresh, place, rule);
}

/* The line `statistics` of a section keeps private numbers out, or the years of a topic in. */
static void
guard_rule_statistics(const struct guard *g, const struct topic_rule *old, uint32_t index)
{
    struct topic_rule *rule = &g->fresh->topics.rule[index];
    if ((old->statistics == TOPIC_STATISTICS_UNSAID && old->readings_s == 0) ||
        rule->statistics != TOPIC_STATISTICS_UNSAID ||
        topic_rule_has_statistics(old) == topic_rule_has_statistics(rule))
        return;
    char what[TOPIC_BYTES_MAX + 40];
    snprintf(what, sizeof what, "statistics of [topic \"%.*s\"]", STR_ARG(rule->filter));
    if (topic_rule_has_statistics(rule))
        report_loss(g, what, GAINS_STATISTICS, "write 'statistics = yes' there");
    else
        report_loss(g, what, "the statistics of its topics stop and are hidden",
                    "write 'statistics = no' there");
    if (g->is_on) {
        rule->statistics             = old->statistics;
        rule->statistics_s           = old->statistics_s;
        rule->readings_s             = old->readings_s;
        g->fresh->topics.line[index] = 0;
    }
}

static void
guard_rules(const struct guard *g)
{
    const struct config_topics *old = &g->current->topics, *fresh = &g->fresh->topics;
    for (uint32_t i = 0; i < old->count; i++) {
        if (find_rule(old, old->rule[i].filter) != i)
            continue;
        uint32_t same = find_rule(fresh, old->rule[i].filter);
        if (same == fresh->count)
            guard_rule(g, i);
        else
            guard_rule_statistics(g, &old->rule[i], same);
    }
}

bool
config_guard(const struct config *current, struct config *fresh, struct buf *warnings)
{
    const struct config *decides =
        fresh->given.reload_guard.source == CONFIG_BY_DEFAULT ? current : fresh;
    const struct guard g = {current, fresh, decides->reload_guard, warnings};
    guard_options(&g);
    guard_login_sections(&g);
    guard_listeners(&g);
    guard_rules(&g);
    return g.is_on;
}
