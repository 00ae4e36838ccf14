/* republish.c - the automaton of a [republish] section.
 *
 * A section turns messages into *copies*.  A section with `every` or `changed` *thins* the
 * messages.  A target topic has a row if the section thins, or if its copies are retained.  Such a
 * copy names the rank and the value of its original in a header, so that any broker can tell what a
 * target shows.
 *
 * Each side of a partition makes copies, and their ranks need not be in the order of the originals.
 * So a row keeps its newest retained original, and copies it again if the target shows an older
 * one:
 *
 *     "open", rank 9                               the row keeps it; its copy gets rank 10
 *     copy of "closed" (7), rank 12, from a peer   the section copies "open" again
 *
 * With `every`, a copy starts the row's timer.  Until that is due, the row holds the newest message
 * back.  During the start, it holds back all messages, so that a backlog yields only its newest. */
#include "automation/alarms/automaton.h"

#include "base/digits.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_expiry.h"
#include "core/types/types_text.h"
#include "front/render.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* The line is "SECTION LAMPORT STREAM KIND VALUE", with four numbers in hex and a digit. */
#define PASSED_HEADER "passed: "

enum {
    /* Beyond this, a message passes early instead of being held back.  The retained originals have
       a limit of the same size. */
    HELD_BYTES_MAX = 64 << 20,
    LEVELS_MAX     = 8,
};

/* The result of `changed`.  A text is known only by its hash. */
struct watched {
    enum { WATCHED_NONE, WATCHED_NUMBER, WATCHED_TEXT } kind;
    union {
        double   number;
        uint64_t bits;
    };
};

/* A message on its way, with the body of its copy. */
struct candidate {
    struct entry  *message;
    struct watched value;
    uint8_t        qos, hops; /* `qos` is that of its rule */
    bool           has_new_body, is_retained;
    bool           is_repeat; /* the message may have a copy already, which is no longer right */
};

struct republish_row {
    struct row       row;
    struct rank      rank; /* of the newest original */
    struct candidate kept; /* that original, if it is held back or retained; it owns `message` */
    bool             is_held;
    struct rank      copy;   /* of the newest message at the target */
    struct rank      shown;  /* of the original that the target shows; 0: not known */
    struct watched   value;  /* ... and its value */
    struct rank      unread; /* of the original of our last copy, until that copy is read back */
};

struct republish {
    struct automaton   base;
    struct expression *when, *body, *changed, *level[LEVELS_MAX];
    uint32_t           level_count;
    uint64_t           every_ms, id;
    double             by;
    bool               thins, sets_retain, retain;
    size_t             kept_bytes[2]; /* by `is_held` */
};

struct republish_options {
    struct section_values topic, level;
    const char           *when, *body, *changed, *by;
    uint64_t              every_ms;
    bool                  retain;
};

/* ---- copies ---- */

/* Other lines say something about the original alone, such as its key or its rank as a will. */
static bool
is_property(struct str line, const struct candidate *c)
{
    if (str_starts(line, STR("content-encoding: ")))
        return !c->has_new_body;
    return str_starts(line, STR("content-type: ")) ||
           (str_starts(line, STR("meta-")) && !str_starts(line, STR(EXPIRY_HEADER)) &&
            !str_starts(line, STR("meta-delayed-id: ")));
}

/* Returns the QoS of the copy. */
static uint8_t
write_headers(struct automaton *a, const struct candidate *c)
{
    const struct entry *e    = c->message;
    struct str          mqtt = automaton_header(e, "mqtt: ");
    struct str          rest = str_cut(mqtt, str_index(mqtt, ' '), mqtt.n); /* the properties */
    uint8_t             qos  = str_starts(mqtt, STR("0")) ? 0 : str_starts(mqtt, STR("2")) ? 2 : 1;
    int64_t             end_ms = e->headers.n > 0 ? entry_expires(e).ms : INT64_MAX;
    qos                        = c->qos < BRIDGE_QOS_KEEP ? c->qos : qos;
    buf_reset(&a->headers);
    for (struct str all = e->headers, line; all.n > 0; all = str_cut(all, line.n, all.n))
        if (is_property(line = str_cut(all, 0, str_index(all, '\n') + 1), c))
            render(&a->headers, line);
    if (c->is_retained)
        render(&a->headers, STR(RETAIN_HEADER));
    if (qos == 0 && rest.n == 0)
        render(&a->headers, STR(QOS_0_HEADER));
    else if (qos != 1 || mqtt.n > 0)
        buf_sayf(&a->headers, "mqtt: %u%.*s\n", qos, STR_ARG(rest));
    if (end_ms != INT64_MAX) {
        int64_t left_s = (end_ms - a->wall.ms + 999) / 1000;
        expiry_write(&a->headers, left_s < UINT32_MAX ? (uint32_t)left_s : UINT32_MAX);
    }
    automaton_write_hops(a, c->hops + 1u);
    return qos;
}

/* A message with QoS 0 gets no key, because a key would cost a sync.  `row` may be NULL. */
static void
publish_copy(struct republish *r, struct republish_row *row, struct str topic,
             const struct candidate *c)
{
    struct automaton   *a = &r->base;
    const struct entry *e = c->message;
    char                key[DIGITS_HEX64 + MARK_TEXT_BYTES];
    struct publish_args args = {.topic = topic, .body = e->body};
    if (entry_is_expired(e, a->wall))
        return;
    args.is_deferred = write_headers(a, c) == 0;
    if (row)
        buf_sayf(&a->headers, PASSED_HEADER "%llx %llx %llx %d %llx\n", (unsigned long long)r->id,
                 (unsigned long long)e->lamport, (unsigned long long)e->mark.stream, c->value.kind,
                 (unsigned long long)c->value.bits);
    if (!args.is_deferred && e->mark.seq != 0 && !c->is_repeat) {
        digits_hex64(key, r->id);
        args.key = (struct str){(const uint8_t *)key,
                                DIGITS_HEX64 + mark_text(e->mark, key + DIGITS_HEX64)};
    }
    args.headers = buf_str(&a->headers);
    enum err err = args.headers.n > HEADERS_BYTES_MAX ? ERR_LIMIT : a->publish(a->ctx, &args);
    if (err == ERR_OK && row) {
        row->shown = row->unread = rank_of(e);
        row->value               = c->value;
    }
    if (err == ERR_LIMIT)
        automaton_complain(a, "the properties of a message are too long to be copied: shorten them",
                           e->topic);
}

/* ---- rows ---- */

/* A message that has bypassed a full disk has no stream, and its stored copy has one.  With a join,
 * the stream says nothing either. */
static int
compare_originals(const struct republish *r, struct rank a, struct rank b)
{
    bool lacks_stream = r->base.join || a.stream == 0 || b.stream == 0;
    return a.lamport == b.lamport && lacks_stream ? 0 : rank_compare(a, b);
}

/* Replaces the row's message by that of `c`, which may be NULL or the row's own candidate.  Returns
 * false if the row is left without one. */
static bool
keep_message(struct republish *r, struct republish_row *row, const struct candidate *c,
             bool is_held)
{
    struct entry *old = row->kept.message;
    r->kept_bytes[row->is_held] -= old ? automaton_copy_bytes(old) : 0;
    r->base.held_count -= row->is_held;
    bool fits = c && r->kept_bytes[is_held] + automaton_copy_bytes(c->message) <= HELD_BYTES_MAX;
    if (c && !fits)
        automaton_complain(
            &r->base,
            is_held
                ? "it holds back 64 MiB, and lets further messages pass early: shorten `every`"
                : "it keeps 64 MiB of retained messages, and cannot correct the copies of further "
                  "ones after a partition: split the section",
            c->message->topic);
    row->kept    = fits ? *c : (struct candidate){0};
    row->is_held = fits && is_held;
    if (fits) {
        row->kept.message = automaton_copy(c->message);
        r->kept_bytes[is_held] += automaton_copy_bytes(c->message);
        r->base.held_count += is_held;
    }
    mem_free(old);
    return fits;
}

/* 21.3 - 21.1 is a little less than 0.2 in binary, so the comparison allows for rounding. */
static bool
has_changed(const struct republish *r, struct watched before, struct watched now)
{
    if (before.kind != now.kind || now.kind == WATCHED_NONE)
        return true;
    if (now.kind == WATCHED_TEXT)
        return before.bits != now.bits;
    double distance = fabs(now.number - before.number);
    return distance > 0 && distance >= r->by * (1 - 1e-9);
}

static bool
is_target_outdated(const struct republish *r, const struct republish_row *row)
{
    return row->kept.message && row->shown.lamport != 0 &&
           compare_originals(r, row->shown, row->rank) < 0 &&
           has_changed(r, row->value, row->kept.value);
}

/* Timers fire at the end of the log, so a backlog causes only one correction. */
static void
schedule_copy(struct republish *r, struct republish_row *row)
{
    if (list_is_empty(&row->row.timer) && (row->is_held || is_target_outdated(r, row)))
        rows_set_timer(&r->base.rows, &row->row, TIMER_SOON, r->base.now_ms);
}

static void
let_pass(struct republish *r, struct republish_row *row, const struct candidate *c)
{
    publish_copy(r, row, rows_topic(&r->base.rows, &row->row), c);
    if (!c->is_retained)
        row->value = c->value;
    /* A correction that has failed is not tried again. */
    if (c->is_repeat)
        row->shown = row->rank;
    keep_message(r, row, c->is_retained ? c : NULL, false);
    if (r->every_ms > 0)
        rows_set_timer(&r->base.rows, &row->row, TIMER_MAIN, r->base.now_ms + r->every_ms);
}

/* A message that has not changed also replaces the held one, since the target is then right. */
static void
pass_or_hold(struct republish *r, struct republish_row *row, struct candidate *c,
             enum occasion occasion)
{
    struct automaton *a      = &r->base;
    int               order  = compare_originals(r, rank_of(c->message), row->rank);
    bool              is_new = occasion == OCCASION_ARRIVAL || occasion == OCCASION_OTHER_TOPIC;
    if (order < 0) {
        c->is_retained = false;
        if (is_new && !r->thins && c->message->body.n > 0)
            publish_copy(r, row, buf_str(&a->topic), c);
        return;
    }
    is_new = is_new ? order > 0 || !r->thins || a->join
                    : occasion == OCCASION_GAP && order > 0 && row->shown.lamport == 0;
    bool is_early =
        r->every_ms > 0 &&
        (a->is_starting || (!list_is_empty(&row->row.timer) && row->row.due_ms > a->now_ms));
    row->rank = rank_of(c->message);
    if (!is_new && order == 0 && row->kept.message)
        return;
    if (!is_new || !has_changed(r, row->value, c->value))
        keep_message(r, row, c->is_retained ? c : NULL, false);
    else if (!is_early || !keep_message(r, row, c, true))
        let_pass(r, row, c);
}

/* ---- the kind ---- */

/* Applies the expressions, and returns false if one of them leaves the message out. */
static bool
shape_message(struct republish *r, const struct entry *e, struct candidate *c)
{
    struct failure_tally *failures = &r->base.failures;
    if (!expression_allows(r->when, e, failures))
        return false;
    if (r->changed) {
        struct expression_result value = expression_run(r->changed, e, failures);
        if (value.is_null)
            return false;
        c->value = value.is_number ? (struct watched){WATCHED_NUMBER, .number = value.number}
                                   : (struct watched){WATCHED_TEXT, .bits = hash64(value.text)};
    }
    if (!r->body)
        return true;
    struct expression_result body = expression_run(r->body, e, failures);
    c->message->body              = body.text;
    c->has_new_body               = true;
    return !body.is_null;
}

/* Sets a->topic to the topic of the copy.  Returns false if there is to be no copy. */
static bool
name_target(struct republish *r, const struct bridge_rule *rule, const struct entry *e)
{
    struct automaton *a        = &r->base;
    bool              is_valid = bridge_rule_map(rule, e->topic, &a->topic);
    for (uint32_t i = 0; i < r->level_count; i++) {
        struct expression_result level = expression_run(r->level[i], e, &a->failures);
        struct str               text  = level.text;
        if (level.is_null)
            return false;
        if (level.is_number && text.n > 2 && str_eq(str_cut(text, text.n - 2, text.n), STR(".0")))
            text.n -= 2;
        if (topic_problem(text) || str_index(text, '/') < text.n || str_starts(STR(".."), text)) {
            automaton_complain(
                a,
                "a `level` is empty, only dots or too long, or has a /, +, # or a control "
                "character, so its message is not copied: use replace()",
                e->topic);
            return false;
        }
        buf_sayf(&a->topic, "/%.*s", STR_ARG(text));
    }
    if (is_valid && !topic_problem(buf_str(&a->topic)))
        return true;
    automaton_complain(
        a, "the new name of a topic is not valid, for example too long: change the rule", e->topic);
    return false;
}

/* A message that clears its topic also clears the target, whatever the expressions say. */
static void
take_message(struct automaton *a, const struct entry *e, enum occasion occasion)
{
    struct republish         *r      = (struct republish *)a;
    const struct bridge_rule *rule   = bridge_rules_match(&a->rules, e->topic);
    struct entry              shaped = *e;
    struct candidate          c      = {.message = &shaped,
                                        .qos     = rule->qos,
                                        .hops    = a->hops,
                                        .is_retained =
                              r->sets_retain ? r->retain : headers_have_retain(e->headers),
                                        .is_repeat = occasion == OCCASION_OTHER_TOPIC};
    bool                      is_old = occasion == OCCASION_SURVEY || occasion == OCCASION_GAP;
    if (entry_is_expired(e, a->wall) || (is_old && !c.is_retained) ||
        (!automaton_is_clearing(e) && !shape_message(r, e, &c)) || !name_target(r, rule, e))
        return;
    if (c.hops == AUTOMATON_HOPS_MAX) {
        automaton_complain(
            a, "a message has passed 8 sections, and goes no further: look for a loop", e->topic);
        return;
    }
    struct republish_row *row =
        r->thins || c.is_retained ? automaton_row(a, buf_str(&a->topic)) : NULL;
    if (row) {
        pass_or_hold(r, row, &c, occasion);
        schedule_copy(r, row);
    } else if (!is_old) {
        publish_copy(r, NULL, buf_str(&a->topic), &c);
    }
}

/* Returns false, and sets nothing, unless the message is a copy that this section made for a row.
 */
static bool
read_original(const struct republish *r, const struct entry *e, struct rank *rank,
              struct watched *value)
{
    struct str header = automaton_header(e, PASSED_HEADER);
    char       line[5 * (DIGITS_HEX64 + 1)], *at = line;
    uint64_t   word[5];
    if (header.n == 0)
        return false;
    snprintf(line, sizeof line, "%.*s", STR_ARG(header));
    for (size_t i = 0; i < sizeof word / sizeof *word; i++)
        word[i] = strtoull(at, &at, 16);
    if (word[0] != r->id || word[3] > WATCHED_TEXT)
        return false;
    *rank  = (struct rank){word[1], word[2]};
    *value = (struct watched){(typeof(value->kind))word[3], .bits = word[4]};
    return true;
}

/* A message that somebody else has published to the target counts as its own original, so the
 * section does not undo it. */
static void
take_copy(struct automaton *a, const struct entry *e, bool is_from_log)
{
    struct republish *r        = (struct republish *)a;
    struct rank       original = rank_of(e);
    struct watched    value    = {0};
    bool              is_copy  = read_original(r, e, &original, &value),
         is_retained           = headers_have_retain(e->headers);
    struct republish_row *row  = is_retained || (is_copy && !is_from_log)
                                     ? automaton_row(a, e->topic)
                                 : is_copy ? rows_find(&a->rows, e->topic)
                                           : NULL;
    if (!row)
        return;
    if (is_copy && row->unread.lamport != 0 && str_eq(e->origin, a->origin)) {
        if (rank_compare(original, row->unread) != 0)
            return; /* a later copy is on its way */
        row->unread = (struct rank){0};
    }
    if (rank_compare(rank_of(e), row->copy) <= 0)
        return;
    row->copy  = rank_of(e);
    row->shown = original;
    row->value = is_copy ? value : row->value;
    if (is_copy && compare_originals(r, original, row->rank) > 0) {
        uint64_t age_ms =
            !is_from_log && a->wall.ms > e->wall.ms ? (uint64_t)(a->wall.ms - e->wall.ms) : 0;
        row->rank = original;
        keep_message(r, row, NULL, false);
        if (r->every_ms > 0)
            rows_set_timer(&a->rows, &row->row, TIMER_MAIN,
                           a->now_ms + (age_ms < r->every_ms ? r->every_ms - age_ms : 0));
    }
    schedule_copy(r, row);
}

static void
begin_timers(struct automaton *a, const struct uptime *uptime)
{
    (void)uptime;
    rows_sort(&a->rows);
}

static void
fire_timer(struct automaton *a, struct row *due)
{
    struct republish     *r   = (struct republish *)a;
    struct republish_row *row = (struct republish_row *)due;
    list_remove(&due->timer);
    if (row->is_held || is_target_outdated(r, row)) {
        row->kept.is_repeat |= !row->is_held;
        let_pass(r, row, &row->kept);
    } else if (r->thins && !r->changed && !row->kept.message) {
        rows_remove(&a->rows, due);
    }
}

static bool
forget_row(struct automaton *a, struct row *any, const struct deletions *deletions)
{
    struct republish_row *row = (struct republish_row *)any;
    if (row->kept.message && (!deletions || deletions_cover(deletions, row->kept.message)))
        keep_message((struct republish *)a, row, NULL, false);
    return !deletions;
}

static const struct entry *
held_message(const struct row *any)
{
    const struct republish_row *row = (const struct republish_row *)any;
    return row->is_held && !row->kept.is_repeat ? row->kept.message : NULL;
}

static void
free_options(struct automaton *a)
{
    struct republish *r = (struct republish *)a;
    expression_free(r->when);
    expression_free(r->body);
    expression_free(r->changed);
    for (uint32_t i = 0; i < r->level_count; i++)
        expression_free(r->level[i]);
}

static const char *
check_target(struct str filter)
{
    if (str_starts(filter, STR(ALARM_TOPICS)) || str_starts(filter, STR("$SYS/")) ||
        str_starts(filter, STR("$share/")))
        return "the topics below $alarms/, $SYS/ and $share/ belong to the broker: choose another "
               "name";
    return client_filter_problem(filter);
}

static const char *
check_rule(struct str text)
{
    struct bridge_rule rule;
    const char        *problem = bridge_rule_parse(text, &rule);
    if (!problem && str_eq(rule.from, rule.to))
        return "write FILTER -> FILTER with a new name, as in old/# -> home/shed/#";
    return problem ? problem : check_target(rule.to);
}

#define AT(field) .offset = offsetof(struct republish_options, field)
const struct section_option republish_option_table[] = {
    {"topic", SECTION_REPEATED, AT(topic), .since = RELEASE_0_4_0, .is_required = true,
     .check = check_rule, .help = "The topics to copy and their new names, as FILTER -> FILTER."},
    {"when", SECTION_TEXT, AT(when), .since = RELEASE_0_4_0,
     .help = "Only messages for which this is true are copied."},
    {"body", SECTION_TEXT, AT(body), .since = RELEASE_0_4_0,
     .help = "The body of the copy; by default, that of the message."},
    {"every", SECTION_TIME, AT(every_ms), .since = RELEASE_0_4_0, .least = "10ms", .most = "7d",
     .help = "Each new topic gets at most one message in this time."},
    {"changed", SECTION_TEXT, AT(changed), .since = RELEASE_0_4_0,
     .help = "A message is copied only if this value has changed."},
    {"by", SECTION_TEXT, AT(by), .since = RELEASE_0_4_0,
     .help = "A changed number has to differ by at least this much."},
    {"level", SECTION_REPEATED, AT(level), .since = RELEASE_0_4_0,
     .help = "The result becomes one more level at the end of the new topic."},
    {"retain", SECTION_FLAG, AT(retain), .since = RELEASE_0_4_0,
     .help = "Whether the copies are retained."},
    {0},
};

static enum err
read_levels(struct republish *r, const struct config_section *section, struct buf *problem)
{
    for (uint32_t i = 0; i < section->setting_count; i++) {
        if (strcmp(section->setting[i].name, "level") != 0)
            continue;
        if (r->level_count == LEVELS_MAX)
            return config_section_refuse(section, "level", problem,
                                         "it may be given at most %d times: remove some",
                                         LEVELS_MAX);
        if (expression_read_line(section, &section->setting[i], &r->base.others,
                                 &r->level[r->level_count], problem) != ERR_OK)
            return ERR_INVALID;
        expression_use_cache(r->level[r->level_count++], &r->base.fields);
    }
    return ERR_OK;
}

static enum err
read_options(struct republish *r, struct config_section *section, struct buf *problem)
{
    struct automaton        *a = &r->base;
    struct republish_options o;
    char                    *end;
    if (config_section_read(section, republish_option_table, &o, problem) != ERR_OK ||
        automaton_hold_section(a, section, &o.topic, problem) != ERR_OK ||
        automaton_read_expression(a, "when", &r->when, problem) != ERR_OK ||
        automaton_read_expression(a, "body", &r->body, problem) != ERR_OK ||
        automaton_read_expression(a, "changed", &r->changed, problem) != ERR_OK ||
        read_levels(r, section, problem) != ERR_OK)
        return ERR_INVALID;
    r->by       = strtod(o.by, &end);
    r->every_ms = o.every_ms;
    r->id       = hash64(str_of(a->name));
    if (*o.by != '\0' && (!r->changed || *end != '\0' || !isfinite(r->by) || r->by < 0))
        return config_section_refuse(section, "by", problem,
                                     "it must be a number such as 0.5, and needs a line `changed`");
    r->thins       = r->changed || r->every_ms > 0;
    r->sets_retain = config_section_setting(section, "retain") != NULL;
    r->retain      = o.retain;
    for (; a->rules.count < o.topic.count; a->rules.count++) {
        CHECK(!bridge_rule_parse(str_of(o.topic.at[a->rules.count]), &a->rule[a->rules.count]));
        buf_reset(&a->topic);
        render(&a->topic, a->rule[a->rules.count].to);
        bridge_rule_add_levels(&a->topic, r->level_count);
        if (check_target(buf_str(&a->topic)))
            return config_section_refuse(section, "topic", problem, "%s",
                                         check_target(buf_str(&a->topic)));
        automaton_add_filter(&a->outputs, buf_str(&a->topic));
    }
    automaton_choose_inputs(a);
    return ERR_OK;
}

static struct automaton *
read_republish(struct config_section *section, struct buf *problem)
{
    struct republish *r = automaton_new(&republish_kind, str_of(section->name), sizeof *r,
                                        sizeof(struct republish_row));
    if (read_options(r, section, problem) == ERR_OK)
        return &r->base;
    automaton_free(&r->base);
    return NULL;
}

const struct automaton_kind republish_kind = {
    .name         = "republish",
    .read         = read_republish,
    .free_options = free_options,
    .recall       = take_copy,
    .take         = take_message,
    .begin        = begin_timers,
    .fire         = fire_timer,
    .forget       = forget_row,
    .held         = held_message,
};
