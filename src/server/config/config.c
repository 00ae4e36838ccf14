#include "server/config/config.h"

#include "base/check.h"
#include "base/foreign_file.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/nearest.h"
#include "base/text.h"
#include "io/file.h"
#include "server/config/config_value.h"

#include <ctype.h>
#include <errno.h>
#include <ini.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 1 << 20, LINE_BYTES_MAX = 4096 };

/* The first one is the one to mend. */
static void __attribute__((format(printf, 2, 3))) say(struct buf *problem, const char *format, ...)
{
    char    line[1024];
    va_list ap;
    va_start(ap, format);
    vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    if (problem->n == 0)
        buf_sayf(problem, "%s", line);
}

/* "; did you mean port?", or nothing.  Only a command line has flags that set no option. */
static const char *
guess(const char *name, const char *before, bool is_flag, char *to, size_t bytes)
{
    enum { ALONE = 3 };
    const char *all[ALONE + CONFIG_ROWS] = {"check-config", "help", "version"};
    for (unsigned i = 0; i < CONFIG_ROWS; i++)
        all[ALONE + i] = row[i].name;
    unsigned    first = is_flag ? 0 : ALONE;
    const char *near  = nearest_name(name, all + first, ALONE + CONFIG_ROWS - first);
    to[0]             = '\0';
    if (near)
        snprintf(to, bytes, "; did you mean %s%s?", before, near);
    return to;
}

/* ---- sources ---- */

/* The highest source that gives an option counts; what it overrules is not looked at, as platforms
 * and old files may have anything there. */
struct sources {
    enum config_source highest[CONFIG_ROWS];
    int                last_flag[CONFIG_ROWS]; /* where in argv it stands */
};

/* Within one source a list gathers; a higher source begins it anew. */
struct source {
    struct config        *config;
    const struct sources *all;
    enum config_source    rank;
    struct buf           *problem;
    bool                  seen[CONFIG_ROWS];
    struct config_problem why;
    int                   line; /* of the file */
};

static bool
is_path(const struct config_row *r)
{
    return strcmp(r->shape, "FILE") == 0 || strcmp(r->shape, "DIR") == 0;
}

/* The value without what people and programs put around it; of a list, each item.  To be freed. */
static char *
clean_value(const struct config *c, const struct config_row *r, const char *text)
{
    struct str whole = text_clean_value(str_of(text)), item = whole;
    struct str rest = r->kind == LIST ? whole : (struct str){NULL, 0};
    char      *to = mem_new(whole.n + 1), *at = to;
    bool       more = r->kind != LIST || text_next_item(&rest, &item);
    while (more) {
        memcpy(at, item.p, item.n);
        at += item.n;
        more = text_next_item(&rest, &item);
        if (more)
            *at++ = ',';
    }
    *at = '\0';
    return is_path(r) ? config_replace_home(c->env, to) : to;
}

/* Remembers the value with its quotes, comment and ~, if a log may have that name. */
static void
keep_literal(struct config *c, const struct config_row *r, const char *text, const char *clean)
{
    bool   is_cluster = strcmp(r->name, "cluster") == 0;
    char **literal    = is_cluster                     ? &c->literal_cluster
                        : strcmp(r->name, "data") == 0 ? &c->literal_data
                                                       : NULL;
    if (!literal)
        return;
    mem_free(*literal);
    *literal = NULL;
    if (strcmp(text, clean) != 0 && (!is_cluster || strlen(text) <= CLUSTER_BYTES_MAX))
        (void)config_text_set(literal, false, text);
}

/* Is the value as written, with its quotes, comment and ~, the only reading that can be meant?  The
 * data folder is chosen later, by config_use_literal_data(). */
static bool
is_meant_literally(const struct config_row *r, const char *written, const char *clean)
{
    if (strcmp(r->name, "cluster") == 0)
        return *clean == '\0' && *written == '#';
    return strcmp(r->shape, "FILE") == 0 && access(clean, F_OK) != 0 && errno == ENOENT &&
           access(written, F_OK) == 0;
}

/* `text` is `written` without its comment.  Returns NULL, or what is wrong with it. */
static const char *
take(struct source *s, const struct config_row *r, const char *text, const char *written)
{
    size_t index = (size_t)(r - row);
    if (s->all->highest[index] != s->rank) {
        s->seen[index] = true;
        return NULL;
    }
    char       *clean = clean_value(s->config, r, text);
    const char *value = is_meant_literally(r, written, clean) ? written : clean;
    const char *wrong = config_value_set(s->config, r, s->seen[index], value, &s->why);
    if (!wrong)
        keep_literal(s->config, r, written, value);
    mem_free(clean);
    s->seen[index] = true;
    config_set_given(s->config, r, (struct config_given){s->rank, s->line});
    return wrong;
}

/* ---- the file ---- */

/* What is left of it, for inih, which reads on behind a faulty line, and tells the first that it
 * met; of which line ours was the word, it does not tell. */
struct reading {
    struct source source; /* for our handler */
    const char   *at;
    int           line, said; /* the one that is read; the first of which something was said */
    bool          is_in_named_section;
    struct str    long_value; /* of a line that is too long for inih, or empty */
};

/* Returns whether the line belongs to a section of config_sections.h, which has then taken it. */
static bool
take_named_section_line(struct reading *r, struct str line)
{
    struct config *c     = r->source.config;
    const char    *wrong = NULL;
    if (config_sections_is_header(line)) {
        wrong                  = config_sections_add_header(&c->sections, line, c->config, r->line);
        r->is_in_named_section = !wrong;
    } else if (!r->is_in_named_section || str_starts(line, STR("["))) {
        r->is_in_named_section = false;
        return false;
    } else if (line.n > 0) {
        wrong = config_sections_add_setting(&c->sections, line, r->line, c->env);
    }
    if (wrong && r->said == 0) {
        say(r->source.problem, "%s", wrong);
        r->said = r->line;
    }
    return true;
}

/* inih takes lines of 200 bytes.  Of a longer one, it gets only the name and the separator, whose
 * length is the result. */
static size_t
set_value_aside(struct reading *r, struct str line)
{
    size_t name_bytes = strcspn((const char *)line.p, "=:\n") + 1, end = name_bytes;
    while (end < line.n && !(line.p[end] == ';' && isspace(line.p[end - 1])))
        end++;
    r->long_value = str_trim(str_cut(line, name_bytes, end));
    return name_bytes;
}

/* A line of the file, without what inih would take for more: it goes on with the value above where
 * a line is indented, and takes what is beyond its room for another line. */
static char *
read_line(char *to, int room, void *ctx)
{
    struct reading *r = ctx;
    if (*r->at == '\0')
        return NULL;
    size_t      whole = strcspn(r->at, "\n"), blank = strspn(r->at, " \t");
    const char *line = r->at + (blank < whole ? blank : whole);
    size_t      n    = whole - (size_t)(line - r->at);
    r->at += whole + (r->at[whole] == '\n');
    r->line++;
    if (*line == '#' || *line == ';' ||
        take_named_section_line(r, (struct str){(const uint8_t *)line, n}))
        n = 0;
    r->long_value = STR("");
    if (n + 2 > (size_t)room && n <= LINE_BYTES_MAX)
        n = set_value_aside(r, (struct str){(const uint8_t *)line, n});
    if (n + 2 > (size_t)room) {
        say(r->source.problem,
            "the line is longer than %d bytes%s: put each item of a list on a line of its own, or "
            "give a longer value as a flag",
            n > LINE_BYTES_MAX ? LINE_BYTES_MAX : room - 2,
            n > LINE_BYTES_MAX ? "" : " before its =");
        r->said = r->said == 0 ? r->line : r->said;
        n       = 0;
    }
    struct str text = {(const uint8_t *)line, n};
    if (config_users_is_header(text)) {
        const char *wrong = config_users_begin_section(&r->source.config->users, text);
        if (wrong)
            say(r->source.problem, "%s", wrong);
        r->said = wrong && r->said == 0 ? r->line : r->said;
        line    = "[" CONFIG_USER_SECTION "]";
        n       = strlen(line);
    }
    memcpy(to, line, n);
    memcpy(to + n, "\n", 2);
    return to;
}

static int
on_topic_line(struct source *s, uint32_t number, const char *name, const char *value)
{
    char        text[TOPIC_BYTES_MAX + 32];
    struct str  filter = s->config->topics.rule[number].filter;
    const char *wrong  = config_topics_line(&s->config->topics, number, name, value);
    if (!wrong)
        return 1;
    snprintf(text, sizeof text, "[topic \"%.*s\"], %.16s", (int)filter.n, (const char *)filter.p,
             name);
    say(s->problem, "%s: %s", text, wrong);
    return 0;
}

/* The option of that name as people write it: PORT, tail_bytes. */
static const struct config_row *
find_as_written(const char *name)
{
    char   text[64];
    size_t n = strlen(name);
    if (n >= sizeof text)
        return NULL;
    for (size_t i = 0; i <= n; i++)
        text[i] = name[i] == '_'                     ? '-'
                  : name[i] >= 'A' && name[i] <= 'Z' ? (char)(name[i] | 0x20)
                                                     : name[i];
    /* The same file may set variables for a service. */
    return config_row_named(strncmp(text, "hearsay-", 8) == 0 ? text + 8 : text);
}

/* Without a comment behind it; inih takes those that begin with ';'.  *why: a quote stays open. */
static struct str
cut_comment(struct str value, const char **why)
{
    uint8_t quote = value.n > 0 && (value.p[0] == '"' || value.p[0] == '\'') ? value.p[0] : 0;
    size_t  close = quote ? 1 + str_index(str_cut(value, 1, value.n), quote) : 0;
    if (quote == '"' && close == value.n)
        *why = "the quote is not closed (after a space, ';' begins a comment)";
    for (size_t i = close < value.n ? close : 0; i < value.n; i++)
        if (value.p[i] == '#' && (i == 0 || value.p[i - 1] == ' ' || value.p[i - 1] == '\t'))
            return str_cut(value, 0, i);
    return value;
}

static const char *
take_value(struct source *s, const struct config_row *r, const char *value)
{
    const char *why  = NULL;
    struct str  rest = cut_comment(str_of(value), &why);
    if (why)
        return is_path(r) && access(value, F_OK) == 0 ? take(s, r, value, value) : why;
    char *text   = mem_new(rest.n + 1);
    text[rest.n] = '\0';
    memcpy(text, rest.p, rest.n);
    why = take(s, r, text, value);
    mem_free(text);
    return why;
}

static int
take_line(struct source *s, const char *section, const char *name, const char *value)
{
    uint32_t number;
    if (*name == '\0') {
        say(s->problem, "the name is missing: write name = value");
        return 0;
    }
    if (config_topics_is(&s->config->topics, section, &number))
        return on_topic_line(s, number, name, value);
    if (strcmp(section, CONFIG_USER_SECTION) == 0) {
        const char *wrong = config_users_add_line(&s->config->users, str_of(name), str_of(value));
        if (wrong)
            say(s->problem, "%s: %s", name, wrong);
        return !wrong;
    }
    if (*section != '\0' && !str_eq_nocase(str_of(section), STR("broker"))) {
        say(s->problem,
            "section [%s] is unknown; use [broker], [topic \"FILTER\"], or a bridge, hook, jwt, "
            "listener, alarm or republish with its name, such as [hook \"door\"]",
            section);
        return 0;
    }
    const struct config_row *r = find_as_written(name);
    if (!r || strcmp(r->name, "config") == 0) {
        char near[64];
        say(s->problem, "unknown option '%s'%s; see hearsay broker --help", name,
            r ? "" : guess(name, "", false, near, sizeof near));
        return 0;
    }
    bool        twice = s->seen[r - row] && r->kind != LIST;
    const char *wrong = twice ? "it is given twice: remove one of them" : take_value(s, r, value);
    if (wrong)
        say(s->problem, "%s: %s", name, wrong);
    return !wrong;
}

static int
on_ini_line(void *ctx, const char *section, const char *name, const char *value)
{
    struct reading *r = ctx;
    char            whole[LINE_BYTES_MAX + 1];
    snprintf(whole, sizeof whole, "%s%.*s", value, STR_ARG(r->long_value));
    r->source.line = r->line;
    int fine       = take_line(&r->source, section, name, whole);
    if (!fine && r->said == 0)
        r->said = r->line;
    return fine;
}

/* The file with a '\n' behind each line and a zero at its end.  NULL, or what is wrong with it. */
static const char *
read_file(struct config *c, struct buf *text)
{
    const char *why = "it is too large";
    struct buf  file;
    struct str  rest, line;
    buf_init(&file, FILE_BYTES_MAX);
    enum err e = file_read(c->config, &file, &why);
    rest       = buf_str(&file);
    if (e == ERR_OK)
        why = text_skip_bom(&rest);
    if (!why && str_index(rest, 0) < rest.n)
        why = "it contains a zero byte, so it is not a text file";
    if (!why) {
        c->file_text = mem_new(rest.n + 1);
        str_copy(&(uint8_t *){(uint8_t *)c->file_text}, rest);
    }
    while (!why && text_next_line(&rest, &line))
        if (buf_add(text, line) != ERR_OK || buf_add(text, STR("\n")) != ERR_OK)
            why = "it is too large";
    if (!why && buf_add(text, STR("\0")) != ERR_OK)
        why = "it is too large";
    buf_fini(&file);
    return why;
}

static bool
load_file(struct config *c, const struct sources *all, struct buf *problem)
{
    struct buf     text, wrong; /* in a line */
    struct reading r = {
        .source = {.config = c, .all = all, .rank = CONFIG_BY_FILE, .problem = &wrong}};
    const char *why  = NULL;
    int         line = 0;
    if (c->config[0] == '\0')
        return true;
    buf_init(&wrong, 0);
    buf_init(&text, FILE_BYTES_MAX + 2);
    why                = read_file(c, &text);
    const char *advice = why ? NULL : foreign_file_advice(foreign_file_kind(buf_str(&text)));
    if (why)
        say(problem, "config file '%s': %s", c->config, why);
    else
        line = (int)config_topics_heads(&c->topics, &text, &why);
    if (!why) {
        why  = "write name = value";
        r.at = (const char *)text.p + text.start;
        line = ini_parse_stream(read_line, &r, on_ini_line, &r);
        if (r.said != 0 && (line == 0 || r.said < line))
            line = r.said;
    }
    config_topics_settle(&c->topics);
    if (line != 0 && advice) {
        say(problem, "config file '%s': %s", c->config, advice);
    } else if (line != 0) {
        bool     is_said = r.said == line;
        enum err e       = buf_add(&wrong, (struct str){(const uint8_t *)"", 1});
        CHECK(e == ERR_OK);
        say(problem, "config file '%s', line %d: %s", c->config, line,
            is_said ? (const char *)buf_str(&wrong).p : why);
    }
    buf_fini(&text);
    buf_fini(&wrong);
    return problem->n == 0;
}

/* ---- the environment ---- */

#define VARIABLE "HEARSAY_"

/* Other programs may use these names.  The broker ignores a value that does not fit, which is safe
 * because none of these options restricts access.  Returns why it does not fit, or NULL. */
static const char *
find_misfit(const struct config_row *r, const char *text, struct config_problem *why)
{
    static const char *const optional[] = {"listen", "max-message", "threads",
                                           "mqtt-",  "streams",     "nats-replicas"};
    static const char *const engine[]   = {"embedded", "jetstream"};
    struct config            trial      = {.env = getenv};
    char                    *clean      = clean_value(&trial, r, text);
    const char              *wrong      = NULL;
    for (size_t i = 0; i < sizeof optional / sizeof *optional; i++)
        if (str_starts(str_of(r->name), str_of(optional[i])))
            wrong = config_value_set(&trial, r, false, clean, why);
    if (strcmp(r->name, "engine") == 0) { /* a mistyped engine stays an error */
        for (char *at = clean; *at != '\0'; at++)
            *at = (char)tolower((unsigned char)*at);
        wrong = nearest_name(clean, engine, 2) ? NULL : "it must be embedded or jetstream";
    }
    mem_free(clean);
    config_free(&trial);
    return wrong;
}

/* NULL: it is not set.  Container platforms and units set variables that are empty, and Kubernetes
 * sets HEARSAY_PORT=tcp://10.0.0.1:3000 beside a service that is named hearsay. */
static const char *
read_env(char *(*env)(const char *), const struct config_row *r, char name[64])
{
    struct config_problem why;
    size_t                n = (size_t)snprintf(name, 64, "%s%s", VARIABLE, r->name);
    for (size_t i = strlen(VARIABLE); i < n; i++)
        name[i] = name[i] == '-' ? '_' : (char)(name[i] - 'a' + 'A');
    const char *text = env(name);
    if (!text || text_clean_value(str_of(text)).n == 0 || (r->kind == PORT && strstr(text, "://")))
        return NULL;
    return find_misfit(r, text, &why) ? NULL : text;
}

static bool
load_env(struct config *c, const struct sources *all, char *(*env)(const char *), bool only_config,
         struct buf *problem)
{
    struct source s = {.config = c, .all = all, .rank = CONFIG_BY_ENVIRONMENT, .problem = problem};
    for (unsigned i = 0; i < CONFIG_ROWS; i++) {
        char        name[64];
        const char *text  = (strcmp(row[i].name, "config") == 0) == only_config
                                ? read_env(env, &row[i], name)
                                : NULL;
        const char *wrong = text ? take(&s, &row[i], text, text) : NULL;
        if (wrong) {
            say(problem, "%s '%.200s': %s", name, text, wrong);
            return false;
        }
    }
    return true;
}

/* Images and scripts name such things after the program that they are for. */
static bool
is_foreign(const char *name)
{
    static const char *const all[] = {"home", "version", "user", "path", "root", "image", "opts"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (strcmp(name, all[i]) == 0)
            return true;
    return false;
}

void
config_strangers(char *const *variable, struct buf *out)
{
    size_t prefix = strlen(VARIABLE);
    for (; *variable; variable++) {
        char   name[NEAREST_WORD_MAX + 1], near[64];
        size_t n = strcspn(*variable, "=");
        if (strncmp(*variable, VARIABLE, prefix) != 0 || n - prefix >= sizeof name)
            continue;
        for (size_t i = 0; i < n - prefix; i++) {
            char b  = (*variable)[prefix + i];
            name[i] = b == '_' ? '-' : b >= 'A' && b <= 'Z' ? (char)(b - 'A' + 'a') : b;
        }
        name[n - prefix]              = '\0';
        const struct config_row *r    = config_row_named(name);
        const char              *text = *variable + n + ((*variable)[n] == '=');
        struct config_problem    why;
        const char              *wrong =
            r && text_clean_value(str_of(text)).n > 0 ? find_misfit(r, text, &why) : NULL;
        if (wrong)
            buf_sayf(out, "%s%.*s is ignored: %s", out->n > 0 ? ", " : "", (int)n, *variable,
                     wrong);
        if (is_foreign(name) || r || *guess(name, "--", false, near, sizeof near) == '\0')
            continue;
        buf_sayf(out, "%s%.*s is not an option%s", out->n > 0 ? ", " : "", (int)n, *variable, near);
    }
}

/* ---- flags ---- */

/* --port, --port=3000, and what other programs have taught people: -h HOST, -p PORT.  NULL: none.
 */
static const struct config_row *
row_of(const char *word)
{
    char name[64] = "";
    if (strcmp(word, "-h") == 0 || strcmp(word, "-p") == 0)
        return config_row_named(word[1] == 'h' ? "host" : "port");
    if (strncmp(word, "--", 2) == 0)
        snprintf(name, sizeof name, "%.*s", (int)strcspn(word + 2, "="), word + 2);
    return config_row_named(name);
}

/* -h alone; with a word behind it, it is the host. */
static bool
is_help(const char *word, const char *next)
{
    return strcmp(word, "--help") == 0 || (strcmp(word, "-h") == 0 && (!next || *next == '-'));
}

/* The value of argv[*at]: behind '=' or the next word, which is skipped then.  NULL: another option
 * stands there, or nothing. */
static const char *
value_of(const struct config_row *r, int argc, char *const *argv, int *at)
{
    const char *equals = strchr(argv[*at], '='), *next = *at + 1 < argc ? argv[*at + 1] : NULL;
    bool        flag;
    if (equals)
        return equals + 1;
    if (r->kind == FLAG && !(next && text_to_flag(str_of(next), &flag)))
        return "yes";
    if (!next || (strncmp(next, "--", 2) == 0 && row_of(next)))
        return NULL;
    ++*at;
    return next;
}

static bool
say_unknown(const char *word, struct buf *problem)
{
    char near[64];
    guess(word + strspn(word, "-"), "--", true, near, sizeof near);
    say(problem, "%s '%.64s'%s; see hearsay broker --help",
        *word == '-' ? "unknown option" : "options begin with two dashes, unlike", word, near);
    return false;
}

/* The option at argv[*at]; *at is left at its last word.  False: what is wrong was said. */
static bool
read_flag(int argc, char *const *argv, int *at, const struct config_row **r, const char **text,
          struct buf *problem)
{
    const char *word = argv[*at];
    *r               = row_of(word);
    if (!*r && text_is_unit(str_of(argv[*at - 1]), str_of(word))) {
        say(problem, "put quotes around '%.20s %.20s'; see hearsay broker --help", argv[*at - 1],
            word);
        return false;
    }
    if (!*r)
        return say_unknown(word, problem);
    *text = value_of(*r, argc, argv, at);
    if (!*text)
        say(problem, "--%s needs a value (%s); see hearsay broker --help", (*r)->name, (*r)->shape);
    return *text;
}

/* What is asked for, and which options are given. */
static enum config_do
read_flags(struct sources *all, int argc, char *const *argv, struct buf *problem)
{
    enum config_do what = CONFIG_RUN;
    for (int at = 1; at < argc; at++) {
        const struct config_row *r;
        const char              *text;
        int                      first = at;
        if (is_help(argv[at], at + 1 < argc ? argv[at + 1] : NULL))
            return CONFIG_HELP;
        if (strcmp(argv[at], "--version") == 0)
            return CONFIG_VERSION;
        if (strcmp(argv[at], "--check-config") == 0) {
            what = CONFIG_CHECK;
            continue;
        }
        if (!read_flag(argc, argv, &at, &r, &text, problem))
            return CONFIG_USAGE;
        all->highest[r - row]   = CONFIG_BY_FLAG;
        all->last_flag[r - row] = first;
    }
    return what;
}

static bool
load_flags(struct config *c, const struct sources *all, bool only_config, struct buf *problem)
{
    struct source s = {.config = c, .all = all, .rank = CONFIG_BY_FLAG, .problem = problem};
    for (int at = 1; at < c->argc; at++) {
        const struct config_row *r;
        const char              *text;
        int                      first = at;
        if (strcmp(c->argv[at], "--check-config") == 0 ||
            !read_flag(c->argc, c->argv, &at, &r, &text, problem))
            continue;
        if ((strcmp(r->name, "config") == 0) != only_config ||
            (r->kind != LIST && all->last_flag[r - row] != first))
            continue;
        const char *wrong = take(&s, r, text, text);
        if (wrong) {
            say(problem, "--%s '%.200s': %s", r->name, text, wrong);
            return false;
        }
    }
    return true;
}

/* ---- all of it ---- */

enum config_do
config_load(struct config *c, int argc, char *const *argv, char *(*env)(const char *),
            struct buf *problem)
{
    struct config_problem why;
    struct sources        all = {0};
    char                  name[64];
    *c = (struct config){.version = "", .argc = argc, .argv = argv, .env = env};
    for (unsigned i = 0; i < CONFIG_ROWS; i++) {
        CHECK(!config_value_set(c, &row[i], false, row[i].fallback, &why));
        all.highest[i] = CONFIG_BY_FILE;
    }
    enum config_do what = read_flags(&all, argc, argv, problem);
    if (what != CONFIG_RUN && what != CONFIG_CHECK)
        return what;
    for (unsigned i = 0; i < CONFIG_ROWS; i++)
        if (all.highest[i] == CONFIG_BY_FILE && read_env(env, &row[i], name))
            all.highest[i] = CONFIG_BY_ENVIRONMENT;
    /* First which file: it ranks below what names it. */
    if (!load_env(c, &all, env, true, problem) || !load_flags(c, &all, true, problem))
        return CONFIG_USAGE;
    if (!load_file(c, &all, problem))
        return CONFIG_BAD;
    if (!load_env(c, &all, env, false, problem) || !load_flags(c, &all, false, problem))
        return CONFIG_USAGE;
    if (c->given.statistics.source == CONFIG_BY_DEFAULT)
        c->statistics = c->readings;
    return what;
}

void
config_free(struct config *c)
{
    for (unsigned i = 0; i < CONFIG_ROWS; i++) {
        if (row[i].kind == TEXT || row[i].kind == LIST) {
            char **text = (char **)(void *)((char *)c + row[i].value);
            mem_free(*text);
            *text = NULL;
        }
    }
    mem_free(c->literal_data);
    mem_free(c->literal_cluster);
    mem_free(c->file_text);
    c->literal_data = c->literal_cluster = c->file_text = NULL;
    config_topics_free(&c->topics);
    config_users_free(&c->users);
    config_sections_free(&c->sections);
}
