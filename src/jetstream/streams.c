/* streams.c - creates the NATS streams if they are missing, checks their settings, and polls them.
 *
 * The topics are divided among logs with names such as "hearsay-CLUSTER-3".  Retention removes a
 * log's old messages whatever their topics, even a topic's only retained message.  So the servers
 * copy the log into its kept stream, "hearsay-CLUSTER-3-kept", which holds the last message of each
 * subject for ever.  The kept stream has the log as a "source" and is not a "mirror": a mirror
 * would answer direct gets on behalf of the log, although it lacks most of the messages.
 *
 * The replies to polls move each log between these states:
 *
 *     UNKNOWN --> UP <--> DOWN
 *
 * A log returns to UNKNOWN if its settings become wrong, or if it is missing and cannot be created.
 *
 * The description of a stream contains a random number, which identifies the log in message ids and
 * cursors.  A stream that is deleted and created again counts its messages from 1 again.  Its new
 * number keeps readers from mistaking those messages for the old ones. */
#include "jetstream/jetstream_private.h"

#include "base/digits.h"
#include "core/types/vector.h"
#include "io/entropy.h"
#include "jetstream/heads.h"
#include "jetstream/removal.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    POLL_MS      = 1000, /* between polls of a log that is UP */
    POLL_DOWN_MS = 200,  /* between polls of any other log */
    CREATE_MS    = 5000, /* timeout of a request that creates a stream */
    /* The first broker (js_is_first_broker) waits this long before it creates stream 0.  By then,
     * the brokers have heard each other's heartbeats and agree on which one is the first. */
    MISSING_MS = 300,
    /* The other brokers wait this long before they create a stream.  All brokers do if the stream
     * has existed before. */
    VANISHED_MS = 5000,
    /* A replica that is silent for this long counts as gone; its leader contacts it every
     * second. */
    SILENT_MS            = 3000,
    DEDUP_WINDOW_MS      = 120000, /* how long a log remembers a Nats-Msg-Id */
    KEPT_DEDUP_WINDOW_MS = 100,
    NS_PER_MS            = 1000000,
};

#define TO(s) (1u << LOG_##s)
static const uint8_t allowed[] = {
    [LOG_UNKNOWN] = TO(UNKNOWN) | TO(UP),
    [LOG_UP]      = TO(UNKNOWN) | TO(UP) | TO(DOWN),
    [LOG_DOWN]    = TO(UNKNOWN) | TO(UP) | TO(DOWN),
};

static void
enter(struct log *l, enum log_state next)
{
    enum log_state was = l->state;
    CHECK(allowed[was] & (1u << next));
    l->state = next;
    if (was == LOG_UP && next != LOG_UP)
        l->down_at = js_now(l->js);
    if (was != next && !l->bucket)
        js_sessions_wake(l->js, UINT64_C(1) << l->partition.index);
    if (was == LOG_UP || next != LOG_UP)
        return;
    if (l->is_problem_logged)
        tracef(TRACE_INFO, "jetstream: stream %s works again; its leader is %s", l->name,
               l->leader);
    l->is_problem_logged = l->is_refusing = false;
    publishing_resume(l);
}

/* Moves the log to `next`, which is DOWN or UNKNOWN, and records the reason for clients.  A log
 * that is UNKNOWN stays so, because its settings have not passed the check. */
static void __attribute__((format(printf, 3, 4)))
report_problem(struct log *l, enum log_state next, const char *format, ...)
{
    char    why[JS_WHY_BYTES];
    va_list ap;
    va_start(ap, format);
    vsnprintf(why, sizeof why, format, ap);
    va_end(ap);
    if (next == LOG_UNKNOWN && strcmp(why, l->why) != 0) {
        tracef(TRACE_ERROR, "jetstream: %s", why);
        l->is_problem_logged = true;
    }
    if (next == LOG_UNKNOWN || l->state != LOG_UNKNOWN || !l->is_problem_logged)
        memcpy(l->why, why, sizeof why);
    enter(l, l->state == LOG_UNKNOWN ? LOG_UNKNOWN : next);
}

void
log_suspect(struct log *l, const char *why)
{
    l->js->counts.suspicions += l->state == LOG_UP;
    if (l->state == LOG_UP || !l->js->is_connected)
        report_problem(l, LOG_DOWN, "stream %s takes no messages: %s", l->name, why);
    l->suspected_at = js_now(l->js);
    l->poll_at      = mono_after(js_now(l->js), JS_TICK_MS);
}

bool
log_refuses_clients(const struct log *l)
{
    return l->state == LOG_UNKNOWN ||
           (l->state == LOG_DOWN &&
            (l->is_refusing || js_has_elapsed(l->js, l->down_at, JS_HOLD_MS)));
}

enum err
log_unavailable(const struct log *l)
{
    return js_unavailable(l->js,
                          l->state != LOG_UP ? l->why : "the servers do not answer: try again");
}

bool
log_has_kept(struct log *l, bool is_missing)
{
    l->is_kept_checked = l->is_kept_checked && !is_missing;
    return l->has_kept && l->is_kept_checked;
}

void
log_raise_head(struct log *l, uint64_t seq)
{
    if (seq <= l->head)
        return;
    l->head = seq;
    if (!l->bucket)
        CHECK(vector_raise(&l->js->heads, (struct mark){l->id, seq}) == ERR_OK);
}

/* ---- the settings ---- */

static void
put_description(struct buf *to, const struct log *l)
{
    if (l->bucket)
        buf_sayf(to, "Hearsay, bucket of %s, id ", l->bucket);
    else
        buf_sayf(to, "Hearsay, stream %u of %u, id ", l->partition.index + 1, l->partition.streams);
}

static void
put_live_prefix(struct buf *to, const struct log *l)
{
    if (l->bucket)
        buf_sayf(to, "hearsay.%.*s.changed.%s.", STR_ARG(buf_str(&l->js->cluster)), l->bucket);
    else
        buf_sayf(to, "hearsay.%.*s.live.%u.", STR_ARG(buf_str(&l->js->cluster)),
                 l->partition.index);
}

/* Returns this log's share of retention-bytes, rounded up; 0 means no limit. */
static uint64_t
bytes_max_of(const struct log *l)
{
    if (l->bucket)
        return 0;
    return (l->js->server->config->retention_bytes + l->partition.streams - 1) /
           l->partition.streams;
}

/* Returns the stream's max_age, where 0 means no limit.  The servers accept no max_age below 100
 * ms. */
static uint64_t
age_ms_of(const struct log *l)
{
    uint64_t ms = l->bucket ? 0 : l->js->server->config->retention;
    return ms > 0 && ms < KEPT_DEDUP_WINDOW_MS ? KEPT_DEDUP_WINDOW_MS : ms;
}

#define KEPT_DESCRIPTION "Hearsay, the newest message of each topic of %016llx"

/* Appends the JSON body of the request that creates the log, or its kept stream. */
static void
put_settings(struct buf *to, const struct log *l, bool is_kept)
{
    unsigned long long age_ms = age_ms_of(l), bytes = bytes_max_of(l);
    unsigned long long dedup_ms = age_ms > 0 && age_ms < DEDUP_WINDOW_MS ? age_ms : DEDUP_WINDOW_MS;
    buf_sayf(to,
             "{\"name\":\"%s%s\",\"storage\":\"file\",\"retention\":\"limits\",\"discard\":\"old\","
             "\"num_replicas\":%u,\"allow_direct\":true,\"duplicate_window\":%llu,",
             l->name, is_kept ? KEPT_SUFFIX : "", l->js->replicas,
             (is_kept ? KEPT_DEDUP_WINDOW_MS : dedup_ms) * NS_PER_MS);
    if (is_kept) {
        buf_sayf(to,
                 "\"description\":\"" KEPT_DESCRIPTION "\","
                 "\"max_msgs_per_subject\":1,\"sources\":[{\"name\":\"%s\"}]}",
                 (unsigned long long)l->id, l->name);
        return;
    }
    if (l->bucket)
        buf_sayf(to, "\"max_msgs_per_subject\":1,");
    buf_sayf(to, "\"max_age\":%llu,\"max_bytes\":%lld,\"subjects\":[\"%s>\"],", age_ms * NS_PER_MS,
             bytes > 0 ? (long long)bytes : -1, l->prefix);
    buf_sayf(to, "\"republish\":{\"src\":\"%s>\",\"dest\":\"", l->prefix);
    put_live_prefix(to, l);
    buf_sayf(to, ">\"},\"description\":\"");
    put_description(to, l);
    buf_sayf(to, "%016llx\"}", (unsigned long long)(entropy_u64() >> 1 | 1));
}

/* Returns whether `value` is the JSON string that consists of `prefix` and '>'. */
static bool
is_pattern(const struct json_value *value, struct str prefix)
{
    char text[JS_NAME_BYTES + 1];
    snprintf(text, sizeof text, "%.*s>", STR_ARG(prefix));
    return value && json_text_is(value, str_of(text));
}

/* Sets *item to the only item of the array `name`.  Returns false if the member is not an array of
 * exactly one item. */
static bool
get_only_item(const struct json_members *m, const char *name, struct json_value *item)
{
    const struct json_value *array = json_member(m, str_of(name));
    struct json_value        more;
    if (!array || array->kind != JSON_KIND_ARRAY)
        return false;
    struct str rest = json_items(array);
    return json_items_next(&rest, item) && !json_items_next(&rest, &more);
}

/* This function and the next three check a stream's configuration `c`.  Each returns the name of
 * the first setting that the broker cannot work with, or NULL if all are right. */
static const char *
check_common_settings(const struct log *l, const struct json_members *c)
{
    static const char *const text[][2] = {
        {"storage", "file"}, {"retention", "limits"}, {"discard", "old"}};
    static const char *const unset[] = {"sealed", "no_ack", "mirror", "subject_transform"};
    for (size_t i = 0; i < sizeof text / sizeof *text; i++)
        if (!str_eq(api_text(c, text[i][0]), str_of(text[i][1])))
            return text[i][0];
    for (size_t i = 0; i < sizeof unset / sizeof *unset; i++) {
        const struct json_value *v = json_given(c, str_of(unset[i]));
        if (v && v->kind != JSON_KIND_FALSE)
            return unset[i];
    }
    return api_number(c, "num_replicas") < l->js->replicas ? "num_replicas"
           : !api_flag(c, "allow_direct")                  ? "allow_direct"
           : api_number(c, "max_msg_size") > 0             ? "max_msg_size"
                                                           : NULL;
}

static const char *
check_last_value_settings(const struct log *l, const struct json_members *c)
{
    static const char *const unlimited[] = {"max_age", "max_bytes", "max_msgs"};
    for (size_t i = 0; i < sizeof unlimited / sizeof *unlimited; i++)
        if (api_number(c, unlimited[i]) > 0)
            return unlimited[i];
    return api_number(c, "max_msgs_per_subject") != 1 ? "max_msgs_per_subject"
                                                      : check_common_settings(l, c);
}

static const char *
check_kept_settings(const struct log *l, const struct json_members *c)
{
    struct json_value   item;
    struct json_members source;
    if (!get_only_item(c, "sources", &item) || !api_parse_object(&item, &source) ||
        !str_eq(api_text(&source, "name"), str_of(l->name)) ||
        api_text(&source, "filter_subject").n > 0)
        return "sources";
    buf_reset(&l->js->text);
    buf_sayf(&l->js->text, KEPT_DESCRIPTION, (unsigned long long)l->id);
    if (!str_eq(api_text(c, "description"), buf_str(&l->js->text)))
        return "description";
    return check_last_value_settings(l, c);
}

/* Also reads the log's id from the description into *id, which must be 0 before the call. */
static const char *
check_log_settings(const struct log *l, const struct json_members *c, uint64_t *id)
{
    struct buf         *want        = &l->js->text;
    struct str          description = api_text(c, "description");
    struct json_value   item;
    struct json_members republish;
    if (!get_only_item(c, "subjects", &item) || !is_pattern(&item, l->partition.prefix))
        return "subjects";
    buf_reset(want);
    put_description(want, l);
    if (!str_starts(description, buf_str(want)) || description.n != want->n + DIGITS_HEX64)
        return "description";
    for (size_t i = want->n; i < description.n; i++)
        *id = *id << 4 | (uint64_t)(digits_hex_value(description.p[i]) & 15);
    if (*id == 0 || *id > INT64_MAX)
        return "description";
    buf_reset(want);
    put_live_prefix(want, l);
    if (!api_parse_object(json_member(c, STR("republish")), &republish) ||
        api_flag(&republish, "headers_only") ||
        !is_pattern(json_member(&republish, STR("src")), l->partition.prefix) ||
        !is_pattern(json_member(&republish, STR("dest")), buf_str(want)))
        return "republish";
    if (l->bucket)
        return check_last_value_settings(l, c);
    return api_number(c, "max_msgs_per_subject") > 0 ? "max_msgs_per_subject"
           : json_given(c, STR("sources"))           ? "sources"
                                                     : check_common_settings(l, c);
}

static void
report_bad_setting(struct log *l, const struct json_members *c, const char *setting, bool is_kept)
{
    const struct json_value *value = json_member(c, str_of(setting));
    struct str               seen  = value ? str_cut(value->raw, 0, 100) : STR("not set");
    if (strcmp(setting, "description") == 0 && str_starts(seen, STR("Hearsay, stream ")))
        report_problem(
            l, LOG_UNKNOWN,
            "stream %s has the description '%.*s', but this broker has streams = %u: give all "
            "brokers of a cluster the number that it began with",
            l->name, STR_ARG(seen), l->partition.streams);
    else if (strcmp(setting, "description") == 0 && str_starts(seen, STR("Hearsay, the newest ")))
        report_problem(l, LOG_UNKNOWN,
                       "stream %s" KEPT_SUFFIX
                       " belongs to a stream %s that was deleted: delete it, too",
                       l->name, l->name);
    else
        report_problem(
            l, LOG_UNKNOWN,
            "stream %s%s has a foreign setting, which the broker does not change: %s is %.*s. "
            "Correct it as docs/operation/ENGINES.md says, or give the brokers another name in the "
            "option cluster",
            l->name, is_kept ? KEPT_SUFFIX : "", setting, STR_ARG(seen));
}

/* Decides whether the log needs a kept stream, and warns if its limits differ from the options.  A
 * difference is no reason to stop, because operators change the limits while brokers run. */
static void
compare_limits(struct log *l, const struct json_members *c, const struct json_members *state)
{
    uint64_t age_ms = api_number(c, "max_age") / NS_PER_MS, bytes = api_number(c, "max_bytes");
    bool     differ = age_ms != age_ms_of(l) || bytes != bytes_max_of(l);
    /* Even a log without limits needs a kept stream if earlier limits have removed messages. */
    l->has_kept = age_ms > 0 || bytes > 0 || api_number(c, "max_msgs") > 0 ||
                  api_number(state, "first_seq") > 1;
    if (differ && !l->are_limits_logged)
        tracef(TRACE_WARN,
               "jetstream: stream %s has max_age %llu ms and max_bytes %llu, unlike the options "
               "retention and retention-bytes. The stream's limits count: change them with 'nats "
               "stream edit'",
               l->name, (unsigned long long)age_ms, (unsigned long long)bytes);
    l->are_limits_logged = differ;
    l->age_ms_max        = age_ms;
    l->bytes_max         = bytes;
}

/* ---- polls and their replies ---- */

/* Forgets the log's position, and continues with this id and head. */
static void
rewind_to(struct log *l, uint64_t id, uint64_t head)
{
    if (l->id != 0 && !l->bucket)
        CHECK(vector_set(&l->js->heads, (struct mark){l->id, 0}) == ERR_OK);
    l->id   = id;
    l->head = l->head_at_poll = l->first = l->own_head = 0;
    l->replica_check.replica = l->replica_check.leader = (struct replica_sample){0};
    trimming_reset(l->js);
    silent_topics_reset(l->js);
    js_deleting_reset(l->js);
    log_raise_head(l, head);
    if (!l->bucket)
        feed_reset(l);
    else if (l == &l->js->bucket[BUCKET_RECORDS])
        js_records_reload(l->js);
}

/* Applies the "state" of a poll's reply.  Returns false if the leader reports fewer messages than
 * this broker knew of when it sent the poll.  That is normal for a moment after an election.  If it
 * lasts for JS_GIVE_UP_MS, the servers have lost those messages, and the broker rewinds. */
static bool
apply_stream_state(struct log *l, const struct json_members *state, bool has_leader)
{
    uint64_t last = api_number(state, "last_seq"), first = api_number(state, "first_seq");
    if (last >= l->head_at_poll || !has_leader)
        l->behind_since.ms = 0;
    else if (l->behind_since.ms == 0)
        l->behind_since = js_now(l->js);
    if (l->behind_since.ms != 0 && js_has_elapsed(l->js, l->behind_since, JS_GIVE_UP_MS)) {
        tracef(TRACE_ERROR,
               "jetstream: stream %s ends at %llu, but had %llu messages: the servers have lost "
               "the rest. Check their sync_interval and their disks",
               l->name, (unsigned long long)last, (unsigned long long)l->head);
        l->behind_since.ms = 0;
        if (!l->bucket)
            js_sessions_rewind(l, last);
        rewind_to(l, l->id, last);
    }
    if (l->behind_since.ms != 0)
        return false;
    log_raise_head(l, last);
    l->first    = first > l->first && first <= l->head + 1 ? first : l->first > 0 ? l->first : 1;
    l->messages = api_number(state, "messages");
    l->bytes    = api_number(state, "bytes");
    l->answered_poll = l->poll_number;
    l->answered_head = l->head;
    if (l->bucket)
        return true;
    feed_on_state(l);
    js_sessions_wake(l->js, UINT64_C(1) << l->partition.index);
    return true;
}

/* A name that does not fit is left out. */
static void
add_name(char list[JS_WHY_BYTES], struct str name)
{
    const size_t used = strlen(list);
    if (name.n > 0 && used + name.n + sizeof "\n" <= JS_WHY_BYTES)
        snprintf(list + used, JS_WHY_BYTES - used, "%.*s\n", STR_ARG(name));
}

/* Records the stream's leader and servers, and counts the replicas that respond.  The reply of a
 * server that is not in a cluster has no member "cluster". */
static void
apply_cluster_info(struct log *l, const struct json_members *all, const struct json_members *config)
{
    struct json_members cluster, replica;
    struct json_value   item;
    bool                has = api_parse_object(json_member(all, STR("cluster")), &cluster);
    l->replicas             = (uint32_t)api_number(config, "num_replicas");
    struct str leader       = has ? api_text(&cluster, "leader") : STR("");
    l->holders[0] = l->lagging[0] = '\0';
    add_name(l->holders, leader);
    if (leader.n == 0 && l->replicas == 1)
        leader = STR("its only server");
    snprintf(l->leader, sizeof l->leader, "%.*s", STR_ARG(leader));
    l->alive                        = leader.n > 0;
    const struct json_value *others = json_member(&cluster, STR("replicas"));
    struct str rest = others && others->kind == JSON_KIND_ARRAY ? json_items(others) : STR("");
    while (leader.n > 0 && rest.n > 0 && json_items_next(&rest, &item)) {
        if (!api_parse_object(&item, &replica))
            continue;
        add_name(l->holders, api_text(&replica, "name"));
        if (!api_flag(&replica, "current") || api_flag(&replica, "offline"))
            add_name(l->lagging, api_text(&replica, "name"));
        if (api_flag(&replica, "offline"))
            continue;
        /* `active` is 0 both for a replica that was heard just now and for one that was never
         * heard. */
        uint64_t silent_ns = api_number(&replica, "active");
        l->alive +=
            silent_ns > 0 ? silent_ns / NS_PER_MS < SILENT_MS : api_flag(&replica, "current");
    }
}

/* Chooses the log's state after a poll.  `is_current` is the result of apply_stream_state().  Only
 * a poll that was sent after the last log_suspect() can bring the log UP. */
static void
update_log_state(struct log *l, bool is_current)
{
    if (l->leader[0] == '\0') {
        report_problem(
            l, LOG_DOWN,
            "stream %s has no leader: its servers are electing one, have no majority, or are "
            "full. Try "
            "again soon; start servers that are down, and read their logs",
            l->name);
    } else if (2 * l->alive <= l->replicas && js_has_elapsed(l->js, l->answered_at, JS_HOLD_MS)) {
        report_problem(l, LOG_DOWN,
                       "stream %s has no majority: %u of its %u servers answer. Start the others",
                       l->name, l->alive, l->replicas);
        l->is_refusing = true;
    } else if (!is_current) {
        report_problem(l, LOG_DOWN, "the leader of stream %s lacks messages so far: try again soon",
                       l->name);
    } else if (l->polled_at.ms > l->suspected_at.ms &&
               (l->state != LOG_UNKNOWN || !l->has_kept || l->is_kept_checked)) {
        enter(l, LOG_UP);
    }
}

/* Handles a successful reply about the log or, with `is_kept`, about its kept stream. */
static void
apply_stream_info(struct log *l, const struct json_members *all, bool is_kept)
{
    struct json_members config, state;
    uint64_t            id = 0;
    if (!api_parse_object(json_member(all, STR("config")), &config) ||
        !api_parse_object(json_member(all, STR("state")), &state))
        return;
    const char *bad_setting =
        is_kept ? check_kept_settings(l, &config) : check_log_settings(l, &config, &id);
    l->missing_since.ms = is_kept || l->is_kept_checked || l->bucket ? 0 : l->missing_since.ms;
    if (bad_setting) {
        report_bad_setting(l, &config, bad_setting, is_kept);
        l->poll_at = mono_after(js_now(l->js), POLL_MS);
    }
    if (is_kept && !bad_setting)
        l->poll_at = js_now(l->js);
    if (is_kept)
        l->is_kept_checked = !bad_setting;
    if (bad_setting || is_kept)
        return;
    if (l->id != 0 && l->id != id) {
        tracef(TRACE_WARN, "jetstream: stream %s is a new one: its earlier messages are gone",
               l->name);
        l->is_kept_checked = false;
        if (!l->bucket)
            js_sessions_rewind(l, 0);
    }
    if (l->id != id) {
        l->missing_since.ms = 0;
        rewind_to(l, id, api_number(&state, "last_seq"));
    }
    l->dedup_ms = api_number(&config, "duplicate_window") / NS_PER_MS;
    if (!l->bucket)
        compare_limits(l, &config, &state);
    apply_cluster_info(l, all, &config);
    update_log_state(l, apply_stream_state(l, &state, l->leader[0] != '\0'));
    if (l == &l->js->bucket[BUCKET_RECORDS])
        js_records_on_poll(l->js);
}

/* Flags of a poll: it concerns the kept stream; it creates the stream. */
enum { POLL_KEPT = 1, POLL_CREATE = 2 };
static void send_poll(struct log *l, uint32_t flags);
static void poll_if_due(struct log *l);

/* Creates a missing stream after a delay.  The delays let one broker go first, because two brokers
 * that create a stream at the same moment may both be told that they succeeded. */
static void
on_missing(struct log *l, uint32_t flags)
{
    bool is_new = flags & POLL_KEPT ? l->state == LOG_UNKNOWN : l->id == 0;
    if (l->missing_since.ms == 0)
        l->missing_since = js_now(l->js);
    if (!(flags & POLL_KEPT))
        report_problem(l, LOG_DOWN, "stream %s does not exist yet: try again soon", l->name);
    if (!js_has_elapsed(l->js, l->missing_since,
                        !is_new || !js_is_first_broker(l->js) ? VANISHED_MS
                        : l == l->js->log && flags == 0       ? MISSING_MS
                                                              : 0))
        return;
    send_poll(l, flags | POLL_CREATE);
}

static void
on_answer(void *ctx, uint32_t flags, const struct nats_message *reply)
{
    struct log       *l  = ctx;
    struct jetstream *js = l->js;
    struct api_answer a;
    bool              is_kept = flags & POLL_KEPT;
    api_parse_reply(reply, &a);
    l->is_polling = false;
    if (a.code == API_OK) {
        l->is_creation_refused = false;
        apply_stream_info(l, &a.all, is_kept);
        if (!is_kept && l->id != 0 && l->has_kept && !l->is_kept_checked)
            send_poll(l, POLL_KEPT);
        else if (l->state == LOG_UP)
            poll_if_due(l);
        js_heads_check(js);
    } else if (a.code == API_NO_STREAM && !(flags & POLL_CREATE)) {
        on_missing(l, flags);
    } else if (flags & POLL_CREATE && a.code > API_NO_RESPONDERS && a.code != API_NAME_IN_USE) {
        l->is_creation_refused = true;
        report_problem(
            l, LOG_UNKNOWN,
            "stream %s%s cannot be created: %.*s. It needs %u servers (nats-replicas) with "
            "JetStream and room on their disks",
            l->name, is_kept ? KEPT_SUFFIX : "", STR_ARG(str_cut(a.why, 0, 200)), js->replicas);
        l->poll_at = mono_after(js_now(js), POLL_MS);
    } else if (a.code != API_OVERLOADED && js->is_connected && !is_kept &&
               js_has_elapsed(js, l->answered_at, JS_HOLD_MS)) {
        report_problem(
            l, LOG_DOWN,
            "stream %s is not available (%.*s): check that a majority of its servers runs, with "
            "JetStream",
            l->name, STR_ARG(str_cut(a.why, 0, 200)));
        l->leader[0] = '\0';
    }
}

static void
send_poll(struct log *l, uint32_t flags)
{
    struct jetstream *js = l->js;
    buf_reset(&js->text);
    if (flags & POLL_CREATE)
        put_settings(&js->text, l, flags & POLL_KEPT);
    l->is_polling   = true;
    l->poll_number  = ++js->polls;
    l->head_at_poll = l->head;
    l->polled_at    = js_now(js);
    js_send_request(
        js, &(struct js_request){.call     = flags & POLL_CREATE ? "STREAM.CREATE" : "STREAM.INFO",
                                 .stream   = l->name,
                                 .is_kept  = flags & POLL_KEPT,
                                 .body     = buf_str(&js->text),
                                 .wait_ms  = flags & POLL_CREATE  ? CREATE_MS
                                             : l->state == LOG_UP ? JS_REQUEST_TIMEOUT_MS
                                                                  : JS_REQUEST_TIMEOUT_MS / 2,
                                 .owner    = &l->requests,
                                 .on_reply = on_answer,
                                 .ctx      = l,
                                 .tag      = flags});
}

/* The description of stream 0 says how many streams the cluster has.  The other logs wait until it
 * has been checked, so that a broker with a wrong option `streams` creates nothing. */
static void
poll_if_due(struct log *l)
{
    struct jetstream *js = l->js;
    if (l != js->log && js->log[0].id == 0) {
        memcpy(l->why, js->log[0].why, sizeof l->why);
        return;
    }
    if (l->is_polling || !js->is_connected || !mono_reached(js_now(js), l->poll_at))
        return;
    l->poll_at = mono_after(js_now(js), l->state == LOG_UP ? POLL_MS : POLL_DOWN_MS);
    send_poll(l, 0);
}

void
log_poll_soon(struct log *l)
{
    l->poll_at = js_now(l->js);
    poll_if_due(l);
}

void
log_tick(struct log *l)
{
    if (l->state == LOG_DOWN && !l->is_problem_logged && l->js->is_connected &&
        log_refuses_clients(l)) {
        tracef(TRACE_WARN, "jetstream: %s", l->why);
        l->is_problem_logged = true;
    }
    poll_if_due(l);
    replicas_tick(l);
}

void
log_init(struct jetstream *js, uint32_t index)
{
    struct log *l = &js->log[index];
    l->js         = js;
    snprintf(l->name, sizeof l->name, "hearsay-%.*s-%u", STR_ARG(buf_str(&js->cluster)), index);
    snprintf(l->prefix, sizeof l->prefix, "hearsay.%.*s.log.%u.", STR_ARG(buf_str(&js->cluster)),
             index);
    snprintf(l->why, sizeof l->why, "the broker is checking its streams: try again soon");
    l->partition = (struct stream_partition){str_of(l->prefix), index, js->streams, false, false};
    list_init(&l->requests);
    list_init(&l->unanswered);
}

void
log_init_bucket(struct jetstream *js, uint32_t index)
{
    struct log *l = &js->bucket[index];
    l->js         = js;
    l->bucket     = index == BUCKET_RECORDS ? "records" : "clients";
    snprintf(l->name, sizeof l->name, "hearsay-%.*s-%s", STR_ARG(buf_str(&js->cluster)), l->bucket);
    snprintf(l->prefix, sizeof l->prefix, "hearsay.%.*s.%s.", STR_ARG(buf_str(&js->cluster)),
             l->bucket);
    memcpy(l->why, js->log[0].why, sizeof l->why);
    l->partition = (struct stream_partition){.prefix = str_of(l->prefix), .is_bucket = true};
    list_init(&l->requests);
    list_init(&l->unanswered);
}
