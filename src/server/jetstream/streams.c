/* streams.c - the streams of this cluster: created if they are missing, checked, and watched.
 *
 * Each part of the topics has a log, "hearsay-CLUSTER-3".  Retention empties a log without regard
 * to topics, so the servers copy it into a second stream, "hearsay-CLUSTER-3-kept", which keeps the
 * last message of each subject for ever.  That one is no mirror, since a mirror would answer direct
 * gets in the place of its log, with most of the messages left out.
 *
 *     UNKNOWN --> UP <--> DOWN        and back to UNKNOWN if it vanishes or its settings change
 *
 * The description of a log holds a random number, which names it in ids and cursors.  A log that is
 * deleted and created again counts from 1, and so must be another one to every reader. */
#include "server/jetstream/parts.h"

#include "base/digits.h"
#include "core/types/vector.h"
#include "io/entropy.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    ASK_MS      = 1000,
    ASK_DOWN_MS = 200,
    CREATE_MS   = 5000,
    MISSING_MS  = 300,  /* before the first broker creates a stream: all have heard of it by then */
    VANISHED_MS = 5000, /* before others do; or any, of a stream that was there */
    SILENT_MS   = 3000, /* a replica counts as gone: its leader greets it each second */
    REPEATS_MS  = 120000, /* for which a stream knows a Nats-Msg-Id again */
    KEPT_REPEATS_MS = 100,
    NS_PER_MS       = 1000000,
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
    if (was != next)
        js_sessions_wake(l->js, UINT64_C(1) << l->place.index);
    if (was == LOG_UP || next != LOG_UP)
        return;
    if (l->was_told)
        tracef(TRACE_INFO, "jetstream: stream %s works again; its leader is %s", l->name,
               l->leader);
    l->was_told = l->is_refusing = false;
    sending_resume(l);
}

/* `next`: DOWN or UNKNOWN.  A stream that nobody has checked stays unknown. */
static void __attribute__((format(printf, 3, 4)))
fail(struct log *l, enum log_state next, const char *format, ...)
{
    char    why[JS_WHY_BYTES];
    va_list ap;
    va_start(ap, format);
    vsnprintf(why, sizeof why, format, ap);
    va_end(ap);
    if (next == LOG_UNKNOWN && strcmp(why, l->why) != 0) {
        tracef(TRACE_ERROR, "jetstream: %s", why);
        l->was_told = true;
    }
    if (next == LOG_UNKNOWN || l->state != LOG_UNKNOWN || !l->was_told)
        memcpy(l->why, why, sizeof why);
    enter(l, l->state == LOG_UNKNOWN ? LOG_UNKNOWN : next);
}

void
log_doubt(struct log *l, const char *why)
{
    if (l->state == LOG_UP || !l->js->is_linked)
        fail(l, LOG_DOWN, "stream %s takes no messages: %s", l->name, why);
    l->doubted_at = js_now(l->js);
    l->ask_at     = mono_after(js_now(l->js), JS_TICK_MS);
}

bool
log_refuses(const struct log *l)
{
    return l->state == LOG_UNKNOWN ||
           (l->state == LOG_DOWN && (l->is_refusing || js_is_past(l->js, l->down_at, JS_HOLD_MS)));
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
    CHECK(vector_raise(&l->js->heads, (struct mark){l->id, seq}) == ERR_OK);
}

/* ---- the settings ---- */

static void
put_description(struct buf *to, const struct log *l)
{
    buf_sayf(to, "Hearsay, stream %u of %u, id ", l->place.index + 1, l->place.streams);
}

static void
put_live_prefix(struct buf *to, const struct log *l)
{
    buf_sayf(to, "hearsay.%.*s.live.%u.", STR_ARG(buf_str(&l->js->cluster)), l->place.index);
}

static uint64_t
bytes_max_of(const struct log *l)
{
    return (l->js->server->config->retention_bytes + l->place.streams - 1) / l->place.streams;
}

/* The servers keep nothing for less than 100 ms. */
static uint64_t
age_ms_of(const struct log *l)
{
    uint64_t ms = l->js->server->config->retention;
    return ms > 0 && ms < KEPT_REPEATS_MS ? KEPT_REPEATS_MS : ms;
}

#define KEPT_DESCRIPTION "Hearsay, the newest message of each topic of %016llx"

static void
put_settings(struct buf *to, const struct log *l, bool is_kept)
{
    unsigned long long age_ms = age_ms_of(l), bytes = bytes_max_of(l);
    unsigned long long repeats_ms = age_ms > 0 && age_ms < REPEATS_MS ? age_ms : REPEATS_MS;
    buf_sayf(to,
             "{\"name\":\"%s%s\",\"storage\":\"file\",\"retention\":\"limits\",\"discard\":\"old\","
             "\"num_replicas\":%u,\"allow_direct\":true,\"duplicate_window\":%llu,",
             l->name, is_kept ? KEPT_SUFFIX : "", l->js->replicas,
             (is_kept ? KEPT_REPEATS_MS : repeats_ms) * NS_PER_MS);
    if (is_kept) {
        buf_sayf(to,
                 "\"description\":\"" KEPT_DESCRIPTION "\","
                 "\"max_msgs_per_subject\":1,\"sources\":[{\"name\":\"%s\"}]}",
                 (unsigned long long)l->id, l->name);
        return;
    }
    buf_sayf(to, "\"max_age\":%llu,\"max_bytes\":%lld,\"subjects\":[\"%s>\"],", age_ms * NS_PER_MS,
             bytes > 0 ? (long long)bytes : -1, l->prefix);
    buf_sayf(to, "\"republish\":{\"src\":\"%s>\",\"dest\":\"", l->prefix);
    put_live_prefix(to, l);
    buf_sayf(to, ">\"},\"description\":\"");
    put_description(to, l);
    buf_sayf(to, "%016llx\"}", (unsigned long long)(entropy_u64() >> 1 | 1));
}

/* Is it the string `prefix` with a '>' behind it? */
static bool
is_pattern(const struct json_value *value, struct str prefix)
{
    char text[JS_NAME_BYTES + 1];
    snprintf(text, sizeof text, "%.*s>", STR_ARG(prefix));
    return value && json_text_is(value, str_of(text));
}

/* False: it is no array of one item. */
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

/* These three return the name of the first setting that the broker cannot work with, or NULL. */
static const char *
foreign_in_both(const struct log *l, const struct json_members *c)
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
foreign_in_kept(const struct log *l, const struct json_members *c)
{
    static const char *const unlimited[] = {"max_age", "max_bytes", "max_msgs"};
    struct json_value        item;
    struct json_members      source;
    if (!get_only_item(c, "sources", &item) || !api_open(&item, &source) ||
        !str_eq(api_text(&source, "name"), str_of(l->name)) ||
        api_text(&source, "filter_subject").n > 0)
        return "sources";
    buf_reset(&l->js->text);
    buf_sayf(&l->js->text, KEPT_DESCRIPTION, (unsigned long long)l->id);
    if (!str_eq(api_text(c, "description"), buf_str(&l->js->text)))
        return "description";
    for (size_t i = 0; i < sizeof unlimited / sizeof *unlimited; i++)
        if (api_number(c, unlimited[i]) > 0)
            return unlimited[i];
    return api_number(c, "max_msgs_per_subject") != 1 ? "max_msgs_per_subject"
                                                      : foreign_in_both(l, c);
}

static const char *
foreign_in_log(const struct log *l, const struct json_members *c, uint64_t *id)
{
    struct buf         *want = &l->js->text;
    struct str          said = api_text(c, "description");
    struct json_value   item;
    struct json_members again;
    if (!get_only_item(c, "subjects", &item) || !is_pattern(&item, l->place.prefix))
        return "subjects";
    buf_reset(want);
    put_description(want, l);
    if (!str_starts(said, buf_str(want)) || said.n != want->n + DIGITS_HEX64)
        return "description";
    for (size_t i = want->n; i < said.n; i++)
        *id = *id << 4 | (uint64_t)(digits_hex_value(said.p[i]) & 15);
    if (*id == 0 || *id > INT64_MAX)
        return "description";
    buf_reset(want);
    put_live_prefix(want, l);
    if (!api_open(json_member(c, STR("republish")), &again) || api_flag(&again, "headers_only") ||
        !is_pattern(json_member(&again, STR("src")), l->place.prefix) ||
        !is_pattern(json_member(&again, STR("dest")), buf_str(want)))
        return "republish";
    return api_number(c, "max_msgs_per_subject") > 0 ? "max_msgs_per_subject"
           : json_given(c, STR("sources"))           ? "sources"
                                                     : foreign_in_both(l, c);
}

static void
refuse_foreign(struct log *l, const struct json_members *c, const char *setting, bool is_kept)
{
    const struct json_value *value = json_member(c, str_of(setting));
    struct str               seen  = value ? str_cut(value->raw, 0, 100) : STR("not set");
    if (strcmp(setting, "description") == 0 && str_starts(seen, STR("Hearsay, stream ")))
        fail(l, LOG_UNKNOWN,
             "stream %s has the description '%.*s', but this broker has streams = %u: give all "
             "brokers of a cluster the number that it began with",
             l->name, STR_ARG(seen), l->place.streams);
    else if (strcmp(setting, "description") == 0 && str_starts(seen, STR("Hearsay, the newest ")))
        fail(l, LOG_UNKNOWN,
             "stream %s" KEPT_SUFFIX " belongs to a stream %s that was deleted: delete it, too",
             l->name, l->name);
    else
        fail(l, LOG_UNKNOWN,
             "stream %s%s has a foreign setting, which the broker does not change: %s is %.*s. "
             "Correct it as docs/ENGINES.md says, or give the brokers another name in the option "
             "cluster",
             l->name, is_kept ? KEPT_SUFFIX : "", setting, STR_ARG(seen));
}

/* Other limits are no reason to stop: operators change them while brokers run. */
static void
compare_limits(struct log *l, const struct json_members *c, const struct json_members *state)
{
    uint64_t age_ms = api_number(c, "max_age") / NS_PER_MS, bytes = api_number(c, "max_bytes");
    bool     differ = age_ms != age_ms_of(l) || bytes != bytes_max_of(l);
    /* Limits that it had earlier may have removed messages. */
    l->has_kept = age_ms > 0 || bytes > 0 || api_number(c, "max_msgs") > 0 ||
                  api_number(state, "first_seq") > 1;
    if (differ && !l->were_limits_told)
        tracef(TRACE_WARN,
               "jetstream: stream %s has max_age %llu ms and max_bytes %llu, unlike the options "
               "retention and retention-bytes. The stream's limits count: change them with 'nats "
               "stream edit'",
               l->name, (unsigned long long)age_ms, (unsigned long long)bytes);
    l->were_limits_told = differ;
}

/* ---- what the servers say ---- */

static void
rewind_to(struct log *l, uint64_t id, uint64_t head)
{
    if (l->id != 0)
        CHECK(vector_set(&l->js->heads, (struct mark){l->id, 0}) == ERR_OK);
    l->id   = id;
    l->head = l->asked_head = l->first = 0;
    log_raise_head(l, head);
    feed_reset(l);
}

/* False: its leader knows less than this broker, as one does for a moment after its election. */
static bool
take_state(struct log *l, const struct json_members *state, bool has_leader)
{
    uint64_t last = api_number(state, "last_seq"), first = api_number(state, "first_seq");
    if (last >= l->asked_head || !has_leader)
        l->behind_at.ms = 0;
    else if (l->behind_at.ms == 0)
        l->behind_at = js_now(l->js);
    if (l->behind_at.ms != 0 && js_is_past(l->js, l->behind_at, JS_PATIENCE_MS)) {
        tracef(TRACE_ERROR,
               "jetstream: stream %s ends at %llu, but had %llu messages: the servers have lost "
               "the rest. Check their sync_interval and their disks",
               l->name, (unsigned long long)last, (unsigned long long)l->head);
        l->behind_at.ms = 0;
        js_sessions_rewind(l, last);
        rewind_to(l, l->id, last);
    }
    if (l->behind_at.ms != 0)
        return false;
    log_raise_head(l, last);
    l->first    = first > l->first && first <= l->head + 1 ? first : l->first > 0 ? l->first : 1;
    l->messages = api_number(state, "messages");
    l->bytes    = api_number(state, "bytes");
    l->told_question = l->question;
    l->told_head     = l->head;
    feed_on_state(l);
    js_sessions_wake(l->js, UINT64_C(1) << l->place.index);
    return true;
}

/* A server that is not in a cluster says nothing of one. */
static void
take_cluster(struct log *l, const struct json_members *all, const struct json_members *config)
{
    struct json_members cluster, replica;
    struct json_value   item;
    bool                has = api_open(json_member(all, STR("cluster")), &cluster);
    l->replicas             = (uint32_t)api_number(config, "num_replicas");
    struct str leader       = has ? api_text(&cluster, "leader") : STR("");
    if (leader.n == 0 && l->replicas == 1)
        leader = STR("its only server");
    snprintf(l->leader, sizeof l->leader, "%.*s", STR_ARG(leader));
    l->alive                        = leader.n > 0;
    const struct json_value *others = json_member(&cluster, STR("replicas"));
    struct str rest = others && others->kind == JSON_KIND_ARRAY ? json_items(others) : STR("");
    while (leader.n > 0 && rest.n > 0 && json_items_next(&rest, &item)) {
        if (!api_open(&item, &replica) || api_flag(&replica, "offline"))
            continue;
        uint64_t silent_ns = api_number(&replica, "active"); /* 0: just now, or never */
        l->alive +=
            silent_ns > 0 ? silent_ns / NS_PER_MS < SILENT_MS : api_flag(&replica, "current");
    }
}

static void
judge(struct log *l, bool is_current)
{
    if (l->leader[0] == '\0') {
        fail(l, LOG_DOWN,
             "stream %s has no leader: its servers are electing one, have no majority, or are "
             "full. Try "
             "again soon; start servers that are down, and read their logs",
             l->name);
    } else if (2 * l->alive <= l->replicas && js_is_past(l->js, l->answered_at, JS_HOLD_MS)) {
        fail(l, LOG_DOWN,
             "stream %s has no majority: %u of its %u servers answer. Start the others", l->name,
             l->alive, l->replicas);
        l->is_refusing = true;
    } else if (!is_current) {
        fail(l, LOG_DOWN, "the leader of stream %s lacks messages so far: try again soon", l->name);
    } else if (l->asked_at.ms > l->doubted_at.ms &&
               (l->state != LOG_UNKNOWN || !l->has_kept || l->is_kept_checked)) {
        enter(l, LOG_UP);
    }
}

static void
take_info(struct log *l, const struct json_members *all, bool is_kept)
{
    struct json_members config, state;
    uint64_t            id = 0;
    if (!api_open(json_member(all, STR("config")), &config) ||
        !api_open(json_member(all, STR("state")), &state))
        return;
    const char *foreign = is_kept ? foreign_in_kept(l, &config) : foreign_in_log(l, &config, &id);
    l->missing_at.ms    = is_kept || l->is_kept_checked ? 0 : l->missing_at.ms;
    if (foreign) {
        refuse_foreign(l, &config, foreign, is_kept);
        l->ask_at = mono_after(js_now(l->js), ASK_MS);
    }
    if (is_kept && !foreign)
        l->ask_at = js_now(l->js);
    if (is_kept)
        l->is_kept_checked = !foreign;
    if (foreign || is_kept)
        return;
    if (l->id != 0 && l->id != id) {
        tracef(TRACE_WARN, "jetstream: stream %s is a new one: its earlier messages are gone",
               l->name);
        l->is_kept_checked = false;
        js_sessions_rewind(l, 0);
    }
    if (l->id != id) {
        l->missing_at.ms = 0;
        rewind_to(l, id, api_number(&state, "last_seq"));
    }
    compare_limits(l, &config, &state);
    take_cluster(l, all, &config);
    judge(l, take_state(l, &state, l->leader[0] != '\0'));
}

enum { ASKS_KEPT = 1, ASKS_CREATION = 2 };
static void ask(struct log *l, uint32_t what);
static void ask_if_due(struct log *l);

/* Two brokers that create a stream at the same moment may both be told that they did. */
static void
on_missing(struct log *l, uint32_t what)
{
    bool is_new = what & ASKS_KEPT ? l->state == LOG_UNKNOWN : l->id == 0;
    if (l->missing_at.ms == 0)
        l->missing_at = js_now(l->js);
    if (!(what & ASKS_KEPT))
        fail(l, LOG_DOWN, "stream %s does not exist yet: try again soon", l->name);
    if (!js_is_past(l->js, l->missing_at,
                    !is_new || !js_is_first_broker(l->js) ? VANISHED_MS
                    : l->place.index == 0 && what == 0    ? MISSING_MS
                                                          : 0))
        return;
    ask(l, what | ASKS_CREATION);
}

static void
on_answer(void *ctx, uint32_t what, const struct nats_message *reply)
{
    struct log       *l  = ctx;
    struct jetstream *js = l->js;
    struct api_answer a;
    bool              is_kept = what & ASKS_KEPT;
    api_read(reply, &a);
    l->is_asking = false;
    if (a.code == API_OK) {
        take_info(l, &a.all, is_kept);
        if (!is_kept && l->id != 0 && l->has_kept && !l->is_kept_checked)
            ask(l, ASKS_KEPT);
        else if (l->state == LOG_UP)
            ask_if_due(l);
    } else if (a.code == API_NO_STREAM && !(what & ASKS_CREATION)) {
        on_missing(l, what);
    } else if (what & ASKS_CREATION && a.code > API_NOBODY && a.code != API_NAME_IN_USE) {
        fail(l, LOG_UNKNOWN,
             "stream %s%s cannot be created: %.*s. It needs %u servers (nats-replicas) with "
             "JetStream and room on their disks",
             l->name, is_kept ? KEPT_SUFFIX : "", STR_ARG(str_cut(a.why, 0, 200)), js->replicas);
        l->ask_at = mono_after(js_now(js), ASK_MS);
    } else if (js->is_linked && !is_kept && js_is_past(js, l->answered_at, JS_HOLD_MS)) {
        fail(l, LOG_DOWN,
             "stream %s is not available (%.*s): check that a majority of its servers runs, with "
             "JetStream",
             l->name, STR_ARG(str_cut(a.why, 0, 200)));
        l->leader[0] = '\0';
    }
}

static void
ask(struct log *l, uint32_t what)
{
    struct jetstream *js = l->js;
    buf_reset(&js->text);
    if (what & ASKS_CREATION)
        put_settings(&js->text, l, what & ASKS_KEPT);
    l->is_asking  = true;
    l->question   = ++js->questions;
    l->asked_head = l->head;
    l->asked_at   = js_now(js);
    js_ask(js, &(struct js_request){.call = what & ASKS_CREATION ? "STREAM.CREATE" : "STREAM.INFO",
                                    .stream  = l->name,
                                    .is_kept = what & ASKS_KEPT,
                                    .body    = buf_str(&js->text),
                                    .wait_ms = what & ASKS_CREATION ? CREATE_MS
                                               : l->state == LOG_UP ? JS_ANSWER_MS
                                                                    : JS_ANSWER_MS / 2,
                                    .owner   = &l->requests,
                                    .replied = on_answer,
                                    .ctx     = l,
                                    .tag     = what});
}

/* The first stream says how many there are, so the others wait for it. */
static void
ask_if_due(struct log *l)
{
    struct jetstream *js = l->js;
    if (l->place.index > 0 && js->log[0].id == 0) {
        memcpy(l->why, js->log[0].why, sizeof l->why);
        return;
    }
    if (l->is_asking || !js->is_linked || !mono_reached(js_now(js), l->ask_at))
        return;
    l->ask_at = mono_after(js_now(js), l->state == LOG_UP ? ASK_MS : ASK_DOWN_MS);
    ask(l, 0);
}

void
log_ask_soon(struct log *l)
{
    l->ask_at = js_now(l->js);
    ask_if_due(l);
}

void
log_tick(struct log *l)
{
    if (l->state == LOG_DOWN && !l->was_told && l->js->is_linked && log_refuses(l)) {
        tracef(TRACE_WARN, "jetstream: %s", l->why);
        l->was_told = true;
    }
    ask_if_due(l);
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
    l->place = (struct message_place){str_of(l->prefix), index, js->streams, false};
    list_init(&l->requests);
    list_init(&l->unanswered);
}
