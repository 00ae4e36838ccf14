/* republish.c - the automaton of a [republish] section.
 *
 * A section without `every` and `changed` has no rows: it turns each message into a *copy*.  With
 * one of them, each target topic has a row with the rank and the value of the last message that has
 * passed.  The copies carry both in a header, so that recall() can restore the row.
 *
 * With `every`, a copy starts the row's timer.  Until that is due, the row holds the newest message
 * back.  During the start, it holds back all messages, so that a backlog yields only its newest. */
#include "server/automation/automaton.h"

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

/* Beyond this, a message passes early instead of being held back. */
enum { HELD_BYTES_MAX = 64 << 20 };

/* The result of `changed`.  A text is known only by its hash. */
struct watched {
    enum { WATCHED_NONE, WATCHED_NUMBER, WATCHED_TEXT } kind;
    union {
        double   number;
        uint64_t bits;
    };
};

/* A message on its way, with the body of its copy.  If it is held, its texts follow the struct. */
struct candidate {
    struct entry   message;
    struct watched value;
    uint8_t        qos; /* of its rule */
    bool           has_new_body;
};

struct republish_row {
    struct row        row;
    struct rank       rank; /* of the newest message that has passed or is held */
    struct watched    value;
    struct candidate *held;
};

struct republish {
    struct automaton   base;
    struct expression *when, *body, *changed;
    uint64_t           every_ms, id;
    double             by;
    size_t             held_bytes;
};

struct republish_options {
    struct section_values topic;
    const char           *when, *body, *changed, *by;
    uint64_t              every_ms;
};

/* ---- copies ---- */

/* Other lines say something about the original alone, such as its key or its rank as a will. */
static bool
is_property(struct str line, const struct candidate *c)
{
    if (str_starts(line, STR("content-encoding: ")))
        return !c->has_new_body;
    return str_starts(line, STR("content-type: ")) || str_eq(line, STR(RETAIN_HEADER)) ||
           (str_starts(line, STR("meta-")) && !str_starts(line, STR(EXPIRY_HEADER)) &&
            !str_starts(line, STR("meta-delayed-id: ")));
}

/* Returns the QoS of the copy. */
static uint8_t
write_headers(struct automaton *a, const struct candidate *c)
{
    const struct entry *e    = &c->message;
    struct str          mqtt = automaton_header(e, "mqtt: ");
    struct str          rest = str_cut(mqtt, str_index(mqtt, ' '), mqtt.n); /* the properties */
    uint8_t             qos  = str_starts(mqtt, STR("0")) ? 0 : str_starts(mqtt, STR("2")) ? 2 : 1;
    int64_t             end_ms = e->headers.n > 0 ? entry_expires(e).ms : INT64_MAX;
    qos                        = c->qos < BRIDGE_QOS_KEEP ? c->qos : qos;
    buf_reset(&a->headers);
    for (struct str all = e->headers, line; all.n > 0; all = str_cut(all, line.n, all.n))
        if (is_property(line = str_cut(all, 0, str_index(all, '\n') + 1), c))
            render(&a->headers, line);
    if (qos == 0 && rest.n == 0)
        render(&a->headers, STR(QOS_0_HEADER));
    else if (qos != 1 || mqtt.n > 0)
        buf_sayf(&a->headers, "mqtt: %u%.*s\n", qos, STR_ARG(rest));
    if (end_ms != INT64_MAX) {
        int64_t left_s = (end_ms - a->wall.ms + 999) / 1000;
        expiry_write(&a->headers, left_s < UINT32_MAX ? (uint32_t)left_s : UINT32_MAX);
    }
    automaton_write_hops(a, automaton_hops(e) + 1u);
    return qos;
}

/* A message with QoS 0 gets no key, because a key would cost a sync. */
static void
publish_copy(struct republish *r, struct str topic, const struct candidate *c)
{
    struct automaton   *a = &r->base;
    const struct entry *e = &c->message;
    char                key[DIGITS_HEX64 + MARK_TEXT_BYTES];
    struct publish_args args = {.topic = topic, .body = e->body};
    if (entry_is_expired(e, a->wall))
        return;
    args.is_deferred = write_headers(a, c) == 0;
    if (a->outputs)
        buf_sayf(&a->headers, PASSED_HEADER "%llx %llx %llx %d %llx\n", (unsigned long long)r->id,
                 (unsigned long long)e->lamport, (unsigned long long)e->mark.stream, c->value.kind,
                 (unsigned long long)c->value.bits);
    if (!args.is_deferred && e->mark.seq != 0) {
        digits_hex64(key, r->id);
        args.key = (struct str){(const uint8_t *)key,
                                DIGITS_HEX64 + mark_text(e->mark, key + DIGITS_HEX64)};
    }
    args.headers = buf_str(&a->headers);
    if (args.headers.n > HEADERS_BYTES_MAX || a->publish(a->ctx, &args) == ERR_LIMIT)
        automaton_complain(a, "the properties of a message are too long to be copied: shorten them",
                           e->topic);
}

/* ---- rows ---- */

static size_t
held_size(const struct candidate *c)
{
    return sizeof *c + c->message.topic.n + c->message.headers.n + c->message.body.n;
}

static void
drop_held(struct republish *r, struct republish_row *row)
{
    if (!row->held)
        return;
    r->held_bytes -= held_size(row->held);
    r->base.held_count--;
    mem_free(row->held);
    row->held = NULL;
}

static void
hold_back(struct republish *r, struct republish_row *row, const struct candidate *c)
{
    const struct entry *e = &c->message;
    row->held             = mem_resize(NULL, held_size(c));
    *row->held            = *c;
    uint8_t      *text    = (uint8_t *)(row->held + 1);
    struct entry *copy    = &row->held->message;
    *copy                 = (struct entry){.mark = e->mark, .lamport = e->lamport, .wall = e->wall};
    copy->topic           = str_copy(&text, e->topic);
    copy->headers         = str_copy(&text, e->headers);
    copy->body            = str_copy(&text, e->body);
    r->held_bytes += held_size(c);
    r->base.held_count++;
    if (list_is_empty(&row->row.timer))
        rows_set_timer(&r->base.rows, &row->row, r->base.now_ms);
}

static void
let_pass(struct republish *r, struct republish_row *row, const struct candidate *c)
{
    publish_copy(r, rows_topic(&r->base.rows, &row->row), c);
    row->value = c->value;
    if (r->every_ms > 0)
        rows_set_timer(&r->base.rows, &row->row, r->base.now_ms + r->every_ms);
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

/* A message that has not changed also replaces the held one, since the target is then right. */
static void
pass_or_hold(struct republish *r, const struct candidate *c)
{
    struct automaton     *a   = &r->base;
    struct republish_row *row = automaton_row(a, buf_str(&a->topic));
    if (!row) {
        publish_copy(r, buf_str(&a->topic), c);
        return;
    }
    if (rank_compare(rank_of(&c->message), row->rank) <= 0)
        return;
    row->rank = rank_of(&c->message);
    drop_held(r, row);
    if (!has_changed(r, row->value, c->value))
        return;
    bool is_early =
        r->every_ms > 0 &&
        (a->is_starting || (!list_is_empty(&row->row.timer) && row->row.due_ms > a->now_ms));
    if (is_early && r->held_bytes + held_size(c) > HELD_BYTES_MAX) {
        automaton_complain(
            a, "it holds back 64 MiB, and lets further messages pass early: shorten `every`",
            c->message.topic);
        is_early = false;
    }
    if (is_early)
        hold_back(r, row, c);
    else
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
    c->message.body               = body.text;
    c->has_new_body               = true;
    return !body.is_null;
}

/* A message that clears its topic also clears the target, whatever the expressions say. */
static void
take_message(struct automaton *a, const struct entry *e)
{
    struct republish         *r    = (struct republish *)a;
    const struct bridge_rule *rule = bridge_rules_match(&a->rules, e->topic);
    if (!rule || entry_is_expired(e, a->wall))
        return;
    struct candidate c = {.message = *e, .qos = rule->qos};
    if (!(e->body.n == 0 && headers_have_retain(e->headers)) && !shape_message(r, e, &c))
        return;
    if (automaton_hops(e) == AUTOMATON_HOPS_MAX)
        automaton_complain(
            a, "a message has passed 8 sections, and goes no further: look for a loop", e->topic);
    else if (!bridge_rule_map(rule, e->topic, &a->topic) || topic_problem(buf_str(&a->topic)))
        automaton_complain(
            a, "the new name of a topic is not valid, for example too long: change the rule",
            e->topic);
    else if (a->outputs)
        pass_or_hold(r, &c);
    else
        publish_copy(r, buf_str(&a->topic), &c);
}

static void
recall_copy(struct automaton *a, const struct entry *e)
{
    struct republish *r = (struct republish *)a;
    char              line[5 * (DIGITS_HEX64 + 1)], *at = line;
    uint64_t          word[5];
    snprintf(line, sizeof line, "%.*s", STR_ARG(automaton_header(e, PASSED_HEADER)));
    for (size_t i = 0; i < sizeof word / sizeof *word; i++)
        word[i] = strtoull(at, &at, 16);
    struct republish_row *row  = word[0] == r->id ? automaton_row(a, e->topic) : NULL;
    const struct rank     rank = {word[1], word[2]};
    if (!row || rank_compare(rank, row->rank) <= 0 || word[3] > WATCHED_TEXT)
        return;
    uint64_t age_ms = a->wall.ms > e->wall.ms ? (uint64_t)(a->wall.ms - e->wall.ms) : 0;
    row->rank       = rank;
    row->value      = (struct watched){word[3], .bits = word[4]};
    if (r->every_ms > 0)
        rows_set_timer(&a->rows, &row->row,
                       a->now_ms + (age_ms < r->every_ms ? r->every_ms - age_ms : 0));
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
    if (row->held) {
        let_pass(r, row, row->held);
        drop_held(r, row);
    } else if (!r->changed) {
        rows_remove(&a->rows, due);
    }
}

static bool
forget_row(struct automaton *a, struct row *any, const struct deletions *deletions)
{
    struct republish_row *row = (struct republish_row *)any;
    if (row->held && (!deletions || deletions_cover(deletions, &row->held->message)))
        drop_held((struct republish *)a, row);
    return !deletions;
}

static const struct entry *
held_message(const struct row *any)
{
    const struct republish_row *row = (const struct republish_row *)any;
    return row->held ? &row->held->message : NULL;
}

static void
free_options(struct automaton *a)
{
    struct republish *r = (struct republish *)a;
    expression_free(r->when);
    expression_free(r->body);
    expression_free(r->changed);
}

static const char *
check_rule(struct str text)
{
    struct bridge_rule rule;
    const char        *problem = bridge_rule_parse(text, &rule);
    if (!problem && str_eq(rule.from, rule.to))
        return "write FILTER -> FILTER with a new name, as in old/# -> home/shed/#";
    if (!problem && (str_starts(rule.to, STR(ALARM_TOPICS)) || str_starts(rule.to, STR("$SYS/")) ||
                     str_starts(rule.to, STR("$share/"))))
        return "the topics below $alarms/, $SYS/ and $share/ belong to the broker: choose another "
               "name";
    return problem;
}

#define AT(field) .offset = offsetof(struct republish_options, field)
const struct section_option republish_option_table[] = {
    {"topic", SECTION_REPEATED, AT(topic), .is_required = true, .check = check_rule},
    {"when", SECTION_TEXT, AT(when)},
    {"body", SECTION_TEXT, AT(body)},
    {"every", SECTION_TIME, AT(every_ms), .least = "10ms", .most = "7d"},
    {"changed", SECTION_TEXT, AT(changed)},
    {"by", SECTION_TEXT, AT(by)},
    {0},
};

static enum err
read_options(struct republish *r, struct config_section *section, struct buf *problem)
{
    struct automaton        *a = &r->base;
    struct republish_options o;
    char                    *end;
    if (config_section_read(section, republish_option_table, &o, problem) != ERR_OK ||
        automaton_hold_section(a, section, &o.topic, problem) != ERR_OK ||
        expression_read(section, "when", &r->when, problem) != ERR_OK ||
        expression_read(section, "body", &r->body, problem) != ERR_OK ||
        expression_read(section, "changed", &r->changed, problem) != ERR_OK)
        return ERR_INVALID;
    r->by       = strtod(o.by, &end);
    r->every_ms = o.every_ms;
    r->id       = hash64(str_of(a->name));
    if (*o.by != '\0' && (!r->changed || *end != '\0' || !isfinite(r->by) || r->by < 0))
        return config_section_refuse(section, "by", problem,
                                     "it must be a number such as 0.5, and needs a line `changed`");
    for (; a->rules.count < o.topic.count; a->rules.count++)
        CHECK(!bridge_rule_parse(str_of(o.topic.at[a->rules.count]), &a->rule[a->rules.count]));
    a->inputs  = automaton_filters(a, false, STR(""));
    a->outputs = r->changed || r->every_ms > 0 ? automaton_filters(a, true, STR("")) : NULL;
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
    .recall       = recall_copy,
    .take         = take_message,
    .begin        = begin_timers,
    .fire         = fire_timer,
    .forget       = forget_row,
    .held         = held_message,
};
