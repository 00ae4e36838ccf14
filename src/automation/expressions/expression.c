#include "automation/expressions/expression.h"

#include "base/mem.h"
#include "base/printable.h"
#include "base/trace.h"
#include "base/utf8.h"
#include "codec/json.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/deny.h"
#include "core/topics/filter.h"
#include "io/clock.h"
#include "history/decode/reading.h"
#include "automation/expressions/expression_form.h"
#include "automation/expressions/fields.h"
#include "automation/expressions/threshold.h"

#include <sqlite3.h>
#include <stdio.h>

enum { PATTERN_BYTES_MAX = 128, LABEL_BYTES = 96, REASON_BYTES = 160 };

/* WHERE may use the names of the result's columns, and computes only those that it uses.  So an
 * expression without `body` also works for a body that is too long. */
#define STATEMENT                                                                                  \
    "SELECT message_topic() AS topic, message_body() AS body, message_time() AS time "             \
    "WHERE keep_result((%s\n))"

/* Each name stands between two blanks. */
static const char functions[] =
    " keep_result message_topic message_body message_time level value text value_of text_of"
    " abs round min max sign ceil ceiling floor trunc sqrt pow power exp ln log log2 log10 mod pi"
    " sin cos tan asin acos atan atan2 degrees radians coalesce ifnull nullif iif typeof"
    " length lower upper substr substring instr replace trim ltrim rtrim printf format hex char"
    " unicode like glob date time datetime strftime unixepoch julianday"
    " json json_object json_array json_quote json_extract -> ->> json_valid json_type"
    " json_array_length json_set json_insert json_replace json_remove ";

struct expression {
    struct fields_cache *const *cache;
    sqlite3_stmt               *statement;
    struct threshold           *threshold; /* NULL unless the expression is that simple */
    const struct entry         *message;   /* while it runs */
    struct expression_result    result;
    struct buf                  text; /* of the result */
    uint32_t                    select_count;
    bool                        has_warned;
    struct other_fields        *others;
    char                        section[LABEL_BYTES], option[SECTION_NAME_BYTES_MAX + 1];
};

/* All expressions share one database, because a reload may compile thousands of them while
 * publishers wait.  Only the main thread uses the database. */
static struct shared_database {
    sqlite3           *db;
    struct expression *compiling, *running;
} shared;

static struct expression *
expression_of(sqlite3_context *call)
{
    return ((struct shared_database *)sqlite3_user_data(call))->running;
}

/* ---- the functions that read the message ---- */

static const struct entry *
message_of(sqlite3_context *call)
{
    return expression_of(call)->message;
}

static void
note_field(sqlite3_context *call, bool is_real)
{
    struct expression *x = expression_of(call);
    x->result.has_field |= is_real;
    x->result.has_placeholder |= !is_real;
}

/* Bytes that are not UTF-8 become a blob, which the JSON functions refuse. */
static void
return_bytes(sqlite3_context *call, struct str bytes)
{
    if (bytes.n > EXPRESSION_TEXT_BYTES_MAX)
        sqlite3_result_error_toobig(call);
    else if (utf8_is_valid(bytes))
        sqlite3_result_text(call, bytes.n > 0 ? (const char *)bytes.p : "", (int)bytes.n,
                            SQLITE_TRANSIENT);
    else
        sqlite3_result_blob(call, bytes.p, (int)bytes.n, SQLITE_TRANSIENT);
}

static void
read_topic(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    (void)count, (void)arguments;
    return_bytes(call, message_of(call)->topic);
}

static void
read_body(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    (void)count, (void)arguments;
    note_field(call, !fields_is_placeholder(str_trim(message_of(call)->body)));
    return_bytes(call, message_of(call)->body);
}

static void
read_time(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    char text[WALL_TEXT_BYTES];
    (void)count, (void)arguments;
    wall_text(message_of(call)->wall, text);
    return_bytes(call, str_of(text));
}

static void
read_level(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    struct str rest   = message_of(call)->topic, level[TOPIC_LEVELS_MAX];
    int64_t    number = sqlite3_value_int64(arguments[0]), level_count = 0;
    (void)count;
    for (bool has_more = true; has_more && level_count < TOPIC_LEVELS_MAX;)
        level[level_count++] = filter_level(&rest, &has_more);
    if (number != 0 && number >= -level_count && number <= level_count)
        return_bytes(call, level[number > 0 ? number - 1 : level_count + number]);
}

/* A missing argument is an empty text, and NULL has no pointer. */
static struct str
argument_text(int count, sqlite3_value **arguments, int index)
{
    if (index >= count)
        return STR("");
    const uint8_t *text = sqlite3_value_text(arguments[index]);
    return (struct str){text, (size_t)sqlite3_value_bytes(arguments[index])};
}

static bool
find_field(sqlite3_context *call, int count, sqlite3_value **arguments, struct field_text *field)
{
    struct expression *x    = expression_of(call);
    struct str         path = argument_text(count, arguments, 0);
    if (message_of(call)->body.n > READING_BODY_BYTES_MAX)
        sqlite3_result_error(call, "the body is longer than 1 MiB", -1);
    *field = (struct field_text){0};
    bool is_found =
        path.p && fields_find(x->cache ? *x->cache : NULL, message_of(call)->body, path, field);
    x->result.lacks_field |= !is_found;
    x->result.has_placeholder |= !is_found && field->text.n > 0;
    return is_found;
}

static const struct other_field *
find_other(const struct other_fields *others, struct str topic, struct str path)
{
    for (uint32_t i = 0; others && i < others->count; i++)
        if (str_eq(buf_str(&others->at[i].topic), topic) &&
            str_eq(buf_str(&others->at[i].path), path))
            return &others->at[i];
    return NULL;
}

static bool
find_other_field(sqlite3_context *call, int count, sqlite3_value **arguments,
                 struct field_text *field)
{
    const struct expression  *x     = expression_of(call);
    const struct other_field *other = find_other(x->others, argument_text(count, arguments, 0),
                                                 argument_text(count, arguments, 1));
    if (!other || !other->has_value)
        return false;
    *field =
        (struct field_text){other->text.n > 0 ? buf_str(&other->text) : STR(""), other->is_string};
    return true;
}

static bool
return_number(sqlite3_context *call, struct field_text field)
{
    double number;
    bool   is_number = reading_parse(field.text, &number);
    if (is_number)
        sqlite3_result_double(call, number);
    return is_number;
}

static void
return_text(sqlite3_context *call, struct field_text field)
{
    struct str              text   = field.text;
    const struct json_value string = {JSON_KIND_STRING, str_index(text, '\\') < text.n, text};
    uint8_t                *room   = field.is_string && string.escaped ? mem_new(text.n) : NULL;
    if (room)
        json_text(&string, room, &text);
    return_bytes(call, text);
    mem_free(room);
}

static void
read_value(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    struct field_text field;
    if (find_field(call, count, arguments, &field))
        note_field(call, return_number(call, field));
}

static void
read_text(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    struct field_text field;
    if (!find_field(call, count, arguments, &field))
        return;
    note_field(call, !fields_is_placeholder(field.text));
    return_text(call, field);
}

static void
read_value_of(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    struct field_text field;
    if (find_other_field(call, count, arguments, &field))
        return_number(call, field);
}

static void
read_text_of(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    struct field_text field;
    if (find_other_field(call, count, arguments, &field))
        return_text(call, field);
}

/* Its own result is NULL, so the statement yields no row. */
static void
keep_result(sqlite3_context *call, int count, sqlite3_value **arguments)
{
    struct expression *x    = expression_of(call);
    int                type = sqlite3_value_type(arguments[0]);
    (void)count;
    x->result.is_null   = type == SQLITE_NULL;
    x->result.is_number = type == SQLITE_INTEGER || type == SQLITE_FLOAT;
    x->result.number    = sqlite3_value_double(arguments[0]);
    struct str bytes    = {sqlite3_value_blob(arguments[0]), 0};
    bytes.n             = (size_t)sqlite3_value_bytes(arguments[0]);
    buf_reset(&x->text);
    CHECK(buf_add(&x->text, bytes) == ERR_OK);
    if (bytes.n > 0)
        x->result.text = buf_str(&x->text);
}

/* ---- compiling ---- */

static int
authorize(void *ctx, int action, const char *unused, const char *name, const char *database,
          const char *trigger)
{
    struct expression *x = ((struct shared_database *)ctx)->compiling;
    char               word[32];
    (void)unused, (void)database, (void)trigger;
    if (!x) /* SQLite compiles an accepted statement again, or threshold.c reads a number */
        return SQLITE_OK;
    if (action == SQLITE_SELECT)
        return ++x->select_count == 1 ? SQLITE_OK : SQLITE_DENY;
    if (action != SQLITE_FUNCTION)
        return SQLITE_DENY;
    snprintf(word, sizeof word, " %s ", name);
    return strstr(functions, word) ? SQLITE_OK : SQLITE_DENY;
}

static void
open_database(void)
{
    static const struct {
        const char *name;
        int         argument_count;
        void (*run)(sqlite3_context *, int, sqlite3_value **);
    } own[] = {{"keep_result", 1, keep_result}, {"message_topic", 0, read_topic},
               {"message_body", 0, read_body},  {"message_time", 0, read_time},
               {"level", 1, read_level},        {"value", 0, read_value},
               {"value", 1, read_value},        {"text", 0, read_text},
               {"text", 1, read_text},          {"value_of", 1, read_value_of},
               {"value_of", 2, read_value_of},  {"text_of", 1, read_text_of},
               {"text_of", 2, read_text_of}};
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); /* as store_open(), which may come too late */
    CHECK(sqlite3_open_v2(":memory:", &shared.db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                          NULL) == SQLITE_OK);
    sqlite3_db_config(shared.db, SQLITE_DBCONFIG_LOOKASIDE, NULL, 0, 0);
    sqlite3_limit(shared.db, SQLITE_LIMIT_LENGTH, EXPRESSION_TEXT_BYTES_MAX);
    sqlite3_limit(shared.db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, PATTERN_BYTES_MAX);
    sqlite3_limit(shared.db, SQLITE_LIMIT_VARIABLE_NUMBER, 0);
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        CHECK(sqlite3_create_function(shared.db, own[i].name, own[i].argument_count, SQLITE_UTF8,
                                      &shared, own[i].run, NULL, NULL) == SQLITE_OK);
    sqlite3_set_authorizer(shared.db, authorize, &shared);
}

static const char *
advise_on(const char *error)
{
    if (strstr(error, "no such column"))
        return "read a field with value('NAME') or text('NAME'), and put a text in single quotes";
    if (strstr(error, "near \"&\""))
        return "write AND instead of &&";
    if (strstr(error, "variable"))
        return "put a text in single quotes";
    return "docs/reference/EXPRESSIONS.md lists what an expression may contain";
}

/* SQLite quotes the word at which it has failed, and monitors see why a reload was refused.  That
 * word may be a token, even without quotes.  So the reason names its position instead, except for
 * unknown names outside of hooks. */
static void
describe_mistake(sqlite3 *db, bool may_show_names, char reason[REASON_BYTES])
{
    static const char *const kinds[] = {
        "syntax error",     "unrecognized token",        "no such column",
        "no such function", "wrong number of arguments", "not authorized to use function",
        "not authorized"};
    const char *error = sqlite3_errmsg(db), *kind = "the expression is not valid";
    if (strstr(error, "near \")\"")) {
        snprintf(reason, REASON_BYTES, "the expression or one of its brackets ends too early");
        return;
    }
    if (may_show_names && !strpbrk(error, "\"'")) {
        printable_copy(str_of(error), reason, REASON_BYTES);
        return;
    }
    for (size_t i = sizeof kinds / sizeof *kinds; i-- > 0;)
        kind = strstr(error, kinds[i]) ? kinds[i] : kind;
    int position = 0;
#if SQLITE_VERSION_NUMBER >= 3038000
    position = sqlite3_error_offset(db) + 1 - (int)strcspn(STATEMENT, "%");
#endif
    if (position > 0)
        snprintf(reason, REASON_BYTES, "%s at byte %d of the expression", kind, position);
    else
        snprintf(reason, REASON_BYTES, "%s", kind);
}

/* Reads a quoted text into `out`, and returns the token after it, or else an empty text. */
static struct str
take_quoted(struct str *rest, struct buf *out)
{
    struct str quoted = expression_form_token(rest);
    if (!str_starts(quoted, STR("'")))
        return STR("");
    for (size_t at = 1; at + 1 < quoted.n; at += quoted.p[at] == '\'' ? 2 : 1)
        CHECK(buf_add(out, str_cut(quoted, at, at + 1)) == ERR_OK);
    return expression_form_token(rest);
}

/* `rest` begins with the arguments of value_of() or text_of().  They must be fixed, because the
 * rights to the section's results depend on them.  Returns NULL, or what is wrong. */
static const char *
add_other_field(struct other_fields *others, struct str rest)
{
    struct other_field field = {0};
    const char        *wrong = NULL;
    struct str         after = take_quoted(&rest, &field.topic), topic = buf_str(&field.topic);
    if (str_eq(after, STR(",")))
        after = take_quoted(&rest, &field.path);
    if (!others)
        wrong = "only alarms and republish sections can read another topic: let one of them "
                "publish what the hook is to post";
    else if (!str_eq(after, STR(")")) || client_topic_problem(topic))
        wrong = "write one topic without wildcards, and its field, each in single quotes, as in "
                "value_of('home/heating', 'state')";
    else if (str_starts(deny_original(topic), STR(ALARM_TOPICS)))
        wrong = "an expression cannot read the state of an alarm: name the topic of the readings";
    else if (!find_other(others, topic, buf_str(&field.path))) {
        if (others->count < OTHER_FIELDS_MAX) {
            others->at[others->count++] = field;
            return NULL;
        }
        wrong = "a section may read at most 8 fields of other topics: split it";
    }
    buf_fini(&field.topic);
    buf_fini(&field.path);
    return wrong;
}

const char *
other_fields_collect(struct other_fields *others, struct str text)
{
    const char *wrong = NULL;
    for (struct str rest = text; !wrong && rest.n > 0;) {
        struct str word = expression_form_token(&rest);
        if ((str_eq_nocase(word, STR("value_of")) || str_eq_nocase(word, STR("text_of"))) &&
            str_eq(expression_form_token(&rest), STR("(")))
            wrong = add_other_field(others, rest);
    }
    return wrong;
}

void
other_fields_fini(struct other_fields *others)
{
    for (struct other_field *f = others->at; f < others->at + others->count; f++) {
        buf_fini(&f->topic);
        buf_fini(&f->path);
        buf_fini(&f->text);
    }
}

enum err
expression_read(const struct config_section *section, const char *option, struct expression **out,
                struct buf *problem)
{
    return expression_read_line(section, config_section_setting(section, option), NULL, out,
                                problem);
}

enum err
expression_read_line(const struct config_section *section, const struct config_setting *line,
                     struct other_fields *others, struct expression **out, struct buf *problem)
{
    char sql[sizeof STATEMENT + SECTION_VALUE_BYTES_MAX], reason[REASON_BYTES];
    *out = NULL;
    if (!line)
        return ERR_OK;
    const char *option = line->name, *wrong = expression_form_problem(str_of(line->value));
    wrong = wrong ? wrong : other_fields_collect(others, str_of(line->value));
    if (wrong)
        return config_section_refuse(section, option, problem, "%s", wrong);
    struct expression *x = mem_new(sizeof *x);
    x->others            = others;
    snprintf(x->option, sizeof x->option, "%s", option);
    snprintf(x->section, sizeof x->section, "%s %s", section->kind, section->name);
    snprintf(sql, sizeof sql, STATEMENT, line->value);
    if (!shared.db)
        open_database();
    shared.compiling = x;
    int code         = sqlite3_prepare_v2(shared.db, sql, -1, &x->statement, NULL);
    shared.compiling = NULL;
    if (code == SQLITE_OK) {
        x->threshold = threshold_read(str_of(line->value), shared.db);
        *out         = x;
        return ERR_OK;
    }
    const char *advice = advise_on(sqlite3_errmsg(shared.db));
    describe_mistake(shared.db, strcmp(section->kind, "hook") != 0, reason);
    expression_free(x);
    return config_section_refuse(section, option, problem, "%s; %s", reason, advice);
}

void
expression_use_cache(struct expression *x, struct fields_cache *const *cache)
{
    if (x)
        x->cache = cache;
}

void
expression_free(struct expression *x)
{
    if (!x)
        return;
    sqlite3_finalize(x->statement);
    buf_fini(&x->text);
    mem_free(x->threshold);
    mem_free(x);
}

/* ---- running ---- */

void
failure_tally_add(struct failure_tally *f, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(f->last, sizeof f->last, format, arguments);
    va_end(arguments);
    f->count++;
    f->last_time = wall_now();
}

/* Monitors see the last failure, and need not have the right to read the message.  So it has
 * neither the topic nor the part of SQLite's text that may quote the body. */
static void
note_failure(struct expression *x, int code, const struct entry *e, struct failure_tally *failures)
{
    char        topic[PRINTABLE_QUOTED_BYTES];
    struct str  error  = str_of(sqlite3_errmsg(shared.db));
    const char *remedy = code == SQLITE_TOOBIG ? "; a text may have 64 KiB" : "";
    failure_tally_add(failures, "`%s` has failed for a message: %.*s%s", x->option,
                      STR_ARG(str_trim(str_cut(error, 0, str_index(error, '\'')))), remedy);
    if (!x->has_warned)
        tracef(TRACE_WARN, "%s: %s (topic %s). Further failures are only counted", x->section,
               failures->last, printable_quote(e->topic, topic));
    x->has_warned = true;
}

struct expression_result
expression_run(struct expression *x, const struct entry *e, struct failure_tally *failures)
{
    if (x->threshold && e->body.n <= READING_BODY_BYTES_MAX)
        return threshold_run(x->threshold, x->cache ? *x->cache : NULL, e->body);
    shared.running = x;
    x->message     = e;
    x->result      = (struct expression_result){.is_null = true, .text = STR("")};
    int code       = sqlite3_step(x->statement);
    if (code != SQLITE_DONE && code != SQLITE_ROW)
        note_failure(x, code, e, failures);
    sqlite3_reset(x->statement);
    return x->result;
}

bool
expression_allows(struct expression *x, const struct entry *e, struct failure_tally *failures)
{
    return !x || expression_run(x, e, failures).number != 0;
}
