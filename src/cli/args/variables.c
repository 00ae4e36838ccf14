#include "cli/args/variables.h"

#include "base/text.h"
#include "base/when.h"
#include "cli/args/from.h"
#include "cli/print/format.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { KEY_BYTES_MAX = 255 };

#define CONNECTION "host, port, broker, cafile, user, credentials, "

/* The options that have a variable.  Add one only if no other command, and not the broker, has an
 * option of that name.  A new command may also have the connection's variables, and "json".
 * `alarms mute`, `hook`, `rename` and `section` share further names, which they have read since
 * their first release. */
static const struct {
    const char *command, *options;
} readers[] = {
    {"alarms", CONNECTION "for, topic, json"},
    {"backup", "data, force, rotate, damaged, no-readings, quiet"},
    {"bench", "host, port, topic, topics, publish, subscribe, publishers, "
              "subscribers, window, rate, size, count, warm, time, ids, json, user, "
              "credentials"},
    {"clients", CONNECTION "data, ended, sort, json"},
    {"compact", "data, dry-run, damaged, quiet"},
    {"config", CONNECTION "json"},
    {"copy", "from, to, topic, from-credentials, to-credentials, cafile, follow, "
             "quiet"},
    {"delayed", CONNECTION "topic, cancel, json"},
    {"delete", CONNECTION "topic, before, id, messages-only, retained, all, dry-run, yes, status, "
                          "timeout"},
    {"export", CONNECTION "topic, since, until, last, order, csv, line-protocol, force, quiet"},
    {"forget", CONNECTION},
    {"groups", CONNECTION "json"},
    {"health", "host, port, ready, writable"},
    {"history", CONNECTION "topic, field, since, until, step, tz, with, list, chart, csv, columns, "
                           "json, early, timeout"},
    {"hook", CONNECTION "topic, body"},
    {"import", "from, from-credentials, from-cafile, history, time-field, database, "
               "default-policy, time-column, time-format, decimal, column, "
               "name-column, unit, header, topic, replace, skip, quiet, timeout, host, "
               "port, cafile, user, credentials"},
    {"init", "dir, service, container, host, port, mqtt-port, tls, add-tls, alias, "
             "admin, from-mosquitto, dry-run, yes"},
    {"invite", "dir, service, host"},
    {"join", "dir, service, container"},
    {"message", CONNECTION "json"},
    {"pub", CONNECTION "password, url, message, file, null-message, stdin-file, topic, lines, "
                       "crlf, bom, utf16, once, json, type, encoding, meta, retain, expire, "
                       "delay, at, key, lamport, after, acks, timeout, quiet"},
    {"publish", CONNECTION "topic, lines, crlf, bom, utf16, once, json, type, encoding, meta, "
                           "retain, expire, delay, at, key, lamport, after, acks, timeout, quiet"},
    {"reload", CONNECTION "shrink-statistics"},
    {"rename", CONNECTION "list, undo, json"},
    {"restore", "data, force, damaged, quiet"},
    {"section", CONNECTION "prune, dry-run, json"},
    {"status", CONNECTION "timeout, watch, json"},
    {"sub", CONNECTION "password, url, topic, from, until, last, order, cursor-file, early, "
                       "json, format, exec, count, timeout, verbose, no-newline, no-retained, "
                       "retained-only, remove-retained, quiet"},
    {"subscribe", CONNECTION "topic, from, until, last, order, cursor-file, early, json, format, "
                             "exec, count, timeout, quiet"},
    {"tls", "host, dir, rsa"},
    {"topics", CONNECTION "timeout, prefix, after, limit, sizes, levels, estimate, json"},
    {"try", CONNECTION "config, since, until, json"},
    {"user", CONNECTION "data, publish, subscribe, deny-publish, deny-subscribe, role, "
                        "password-stdin, new-secret, yes, allow-anonymous, certificate-users, "
                        "client-id, json"},
    {"verify", "data, quiet"},
    {"work", CONNECTION "group, topic, ordered-by, jobs, retry-dead, quiet"},
};

bool
variable_exists(const char *command, const char *option)
{
    if (strcmp(command, "broker") == 0) /* it reads its options by itself, and each has one */
        return true;
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        if (strcmp(command, readers[i].command) != 0)
            continue;
        for (struct str rest = str_of(readers[i].options), name; str_next_item(&rest, &name);)
            if (str_eq(name, str_of(option)))
                return true;
    }
    return false;
}

/* Do not add names to this list: scripts that use such a variable for another purpose would start
 * to fail. */
static const char *const basic[] = {
    "acks",   "broker", "count", "cursor-file", "from",      "host",        "ids",
    "json",   "lines",  "once",  "port",        "publish",   "publishers",  "quiet",
    "rate",   "size",   "time",  "timeout",     "subscribe", "subscribers", "topic",
    "topics", "type",   "warm",  "window",
};

bool
variable_is_basic(const char *option)
{
    for (size_t i = 0; i < sizeof basic / sizeof *basic; i++)
        if (strcmp(option, basic[i]) == 0)
            return true;
    return false;
}

static bool
is_duration(const char *text)
{
    uint64_t ms;
    return text_to_ms(str_of(text), &ms);
}

static bool
is_lifetime(const char *text)
{
    uint64_t ms;
    return text_to_ms(str_of(text), &ms) && ms > 0 && ms % 1000 == 0;
}

static bool
is_moment(const char *text)
{
    struct wall when;
    return when_parse(str_of(text), (struct wall){INT32_MAX * INT64_C(500)},
                      &when); /* only the syntax matters */
}

static bool
is_bound(const char *text)
{
    char bound[FROM_BOUND_BYTES];
    return from_parse_bound(bound, text);
}

static bool
is_order(const char *text)
{
    return strcmp(text, "oldest") == 0 || strcmp(text, "newest") == 0;
}

static bool
is_last_count(const char *text)
{
    uint64_t count;
    return str_to_u64(str_of(text), &count) && count >= 1 && count <= HEARSAY_LAST_MAX;
}

static bool
is_key(const char *text)
{
    return strlen(text) <= KEY_BYTES_MAX && !strpbrk(text, "\r\n");
}

static bool
is_not_zero(const char *text)
{
    return text[strspn(text, "0")] != '\0';
}

/* A word such as "json" names a format, and would be printed in the place of every message. */
static bool
is_format(const char *text)
{
    size_t letters = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
    return !format_find_invalid(text) && (letters < 3 || text[letters] != '\0');
}

/* Scripts keep the path of this program in HEARSAY_EXEC. */
static bool
is_other_program(const char *text)
{
    const char *slash = strrchr(text, '/');
    return strchr(text, ' ') || strcmp(slash ? slash + 1 : text, "hearsay") != 0;
}

/* Scripts keep the folder in which this program is installed in HEARSAY_PREFIX. */
static bool
is_topic_prefix(const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/bin/hearsay", text);
    return text[0] != '/' || strcmp(text, "/") == 0 || access(path, X_OK) != 0;
}

static const struct {
    const char *command, *option; /* a command of NULL stands for all commands */
    bool (*fits)(const char *text);
    const char *expected;
} check[] = {
    {"publish", "expire", is_lifetime, "a time in whole seconds, such as 10m"},
    {"publish", "delay", is_duration, "a time such as 10m"},
    {"publish", "at", is_moment, "a moment such as 14:30"},
    {"publish", "key", is_key, "one line of at most 255 bytes"},
    {"subscribe", "format", is_format, "a format such as '%t %p'"},
    {"subscribe", "exec", is_other_program, "a command that handles a message"},
    {"topics", "limit", is_not_zero, "a number from 1 on"},
    {"topics", "prefix", is_topic_prefix, "the beginning of a topic"},
    {NULL, "since", is_bound, "a time such as 10m or yesterday"},
    {NULL, "until", is_bound, "a time such as 10m or yesterday"},
    {NULL, "order", is_order, "oldest or newest"},
    {NULL, "last", is_last_count, "a number from 1 to 1000000"},
};

const char *
variable_check(const char *command, const char *option, const char *text)
{
    for (size_t i = 0; i < sizeof check / sizeof *check; i++)
        if ((!check[i].command || strcmp(command, check[i].command) == 0) &&
            strcmp(option, check[i].option) == 0)
            return check[i].fits(text) ? NULL : check[i].expected;
    return NULL;
}
