/* Translates the directives that concern the whole broker: limits, sessions and the log. */
#include "cli/mosquitto/translation.h"

#include <stdlib.h>

/* The bounds are those of server/config/config.def. */
static const struct limit {
    const char *directive, *option, *unit;
    long long   least, most;
} limits[] = {
    {"message_size_limit", "max-message", "", 1 << 10, 16 << 20},
    {"max_packet_size", "mqtt-packet-size", "", 1 << 10, 17 << 20},
    {"max_keepalive", "mqtt-max-keep-alive", "s", 1, 65535},
    {"global_max_clients", "mqtt-clients", "", 1, 1000000},
};

static void
set_limit(struct translation *t, struct directive *d, const struct limit *limit, long long wanted)
{
    long long value = wanted < limit->least  ? limit->least
                      : wanted > limit->most ? limit->most
                                             : wanted;
    if (wanted <= 0) {
        directive_judge(d, VERDICT_NEEDLESS,
                        findings_format(&t->findings, "the default of %s applies", limit->option));
        return;
    }
    translation_set(t, &t->options, d, limit->option,
                    findings_format(&t->findings, "%lld%s", value, limit->unit));
    if (value != wanted)
        directive_judge(d, VERDICT_LACKING,
                        findings_format(&t->findings, "the nearest possible value is %s", d->note));
}

/* To Mosquitto, "m" means months. */
static void
set_session_time(struct translation *t, struct directive *d)
{
    static const char         units[] = "hdwmy";
    static const long long    hours[] = {1, 24, 7 * 24, 30 * 24, 365 * 24};
    static const struct limit limit   = {
          .option = "mqtt-session-time", .unit = "h", .least = 1, .most = 36500 * 24};
    char       *end;
    long long   count = strtoll(d->value, &end, 10);
    const char *unit  = strlen(end) == 1 ? strchr(units, *end) : NULL;
    if (unit && count > 0 && count <= INT32_MAX)
        set_limit(t, d, &limit, count * hours[unit - units]);
    else
        findings_add_error(&t->findings, d->at,
                           "%s: write a number and h, d, w, m or y, such as 14d", d->name);
}

static void
set_flag(struct translation *t, const char *directive, const char *option, bool fallback)
{
    struct directive *d = conf_find(&t->conf, NULL, directive);
    translation_set(t, &t->options, d, option,
                    (d ? directive_says(d, "true") : fallback) ? "yes" : "no");
}

/* People use these lines to spare an SD card, or to keep messages off the disk.  They have to learn
 * that Hearsay writes more.  The choice stays theirs: a topic that is not stored has no history,
 * and no message waits for an absent client. */
static void
flag_fewer_writes(struct translation *t)
{
    enum { DEFAULT_AUTOSAVE_S = 1800 };
    static const char note[] =
        "Hearsay writes every message to disk; to spare it, add [topic \"#\"] with store = no, "
        "which stores only retained messages and wills";
    for (struct directive *d = t->conf.first; d; d = d->next) {
        bool is_switch = directive_is(d, "persistence") || directive_is(d, "retained_persistence");
        long long seconds = strtoll(d->value, NULL, 10);
        bool      is_rare =
            directive_is(d, "autosave_interval") && (seconds == 0 || seconds > DEFAULT_AUTOSAVE_S);
        if (((is_switch && directive_says(d, "false")) || is_rare) &&
            d == conf_find(&t->conf, NULL, d->name))
            directive_judge(d, VERDICT_LACKING, note);
        if ((directive_is(d, "log_dest") || directive_is(d, "log_type")) &&
            directive_says(d, "none"))
            directive_judge(d, VERDICT_LACKING,
                            "the log cannot be turned off; trace = error leaves only errors");
    }
}

void
translate_options(struct translation *t)
{
    struct directive *d, *log_file = NULL;
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
        if ((d = conf_find(&t->conf, NULL, limits[i].directive)))
            set_limit(t, d, &limits[i], strtoll(d->value, NULL, 10));
    if ((d = conf_find(&t->conf, NULL, "persistent_client_expiration")))
        set_session_time(t, d);
    flag_fewer_writes(t);
    set_flag(t, "queue_qos0_messages", "mqtt-queue-qos0", false);
    set_flag(t, "connection_messages", "log-connections", true);
    set_flag(t, "log_timestamp", "log-time", true);
    for (d = t->conf.first; d; d = d->next) {
        if (directive_is(d, "log_dest") && str_starts(str_of(d->value), STR("file")))
            log_file = d;
        if (directive_is(d, "log_dest") && str_starts(str_of(d->value), STR("topic")))
            directive_judge(d, VERDICT_LACKING,
                            "client-events = yes publishes connects and disconnects");
    }
    /* Mosquitto's own file belongs to another system user. */
    translation_set(t, &t->options, log_file, "log-file", log_file ? "hearsay.log" : NULL);
}
