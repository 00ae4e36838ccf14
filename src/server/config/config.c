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
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 1 << 20 };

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
    enum { ALONE = 5 };
    const char *all[ALONE + CONFIG_ROWS] = {"check-config", "free-port", "temporary", "help",
                                            "version"};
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

/* The option of that name as people write it: PORT, tail_bytes. */
static const struct config_row *
find_as_written(struct str name)
{
    char text[64];
    config_normalize_name(str_cut(name, 0, sizeof text - 1), text);
    /* The same file may set variables for a service. */
    return config_row_named(strncmp(text, "hearsay-", 8) == 0 ? text + 8 : text);
}

static const char *
take_value(struct source *s, const struct config_row *r, const char *value, const char *written)
{
    if (s->seen[r - row] && r->kind != LIST)
        return "it is given twice: remove one of them";
    if (*written != '"' || strchr(written + 1, '"'))
        return take(s, r, value, written);
    return is_path(r) && access(written, F_OK) == 0
               ? take(s, r, written, written)
               : "the quote is not closed (after a space, ';' begins a comment)";
}

/* Takes a setting outside of the named sections. */
static void
take_setting(struct source *s, const struct config_line *l)
{
    struct config           *c    = s->config;
    const struct config_row *r    = find_as_written(l->name);
    char                    *name = config_copy_text(l->name), *value = config_copy_text(l->value);
    char                    *written = config_copy_text(l->written), near[64];
    const char              *wrong   = NULL;
    s->line                          = l->number;
    if (l->kind->form == CONFIG_TOPIC)
        wrong = config_topics_line(&c->topics, c->topics.count - 1, name, value);
    else if (l->kind->form == CONFIG_USER)
        wrong = config_users_add_line(&c->users, l->name, l->value);
    else if (l->kind->form == CONFIG_UNKNOWN)
        say(s->problem,
            "section [%.*s] is unknown; use [broker], [topic \"FILTER\"], or a bridge, hook, jwt, "
            "listener, alarm or republish with its name, such as [hook \"door\"]",
            STR_ARG(str_cut(l->section, 0, 64)));
    else if (!r || strcmp(r->name, "config") == 0)
        say(s->problem, "unknown option '%.200s'%s; see hearsay broker --help", name,
            r ? "" : guess(name, "", false, near, sizeof near));
    else
        wrong = take_value(s, r, value, written);
    if (wrong && l->kind->form == CONFIG_TOPIC)
        say(s->problem, "[topic \"%.*s\"], %.16s: %s", STR_ARG(l->section), name, wrong);
    else if (wrong)
        say(s->problem, "%.200s: %s", name, wrong);
    mem_free(name);
    mem_free(value);
    mem_free(written);
}

static void
take_line(struct source *s, const struct config_line *l)
{
    struct config *c     = s->config;
    const char    *wrong = NULL;
    if (l->problem || l->type == CONFIG_COMMENT)
        wrong = l->problem;
    else if (l->kind->form == CONFIG_NAMED)
        wrong = config_sections_add_line(&c->sections, l, c->config, c->env);
    else if (l->type == CONFIG_SETTING)
        take_setting(s, l);
    else if (l->kind->form == CONFIG_TOPIC)
        wrong = config_topics_begin_section(&c->topics, l->section, l->number);
    else if (l->kind->form == CONFIG_USER)
        wrong = config_users_begin_section(&c->users, l->section);
    if (wrong)
        say(s->problem, "%s", wrong);
}

/* Sets c->file_text.  Returns NULL, or what is wrong with the file. */
static const char *
read_file(struct config *c)
{
    const char *why = "it is too large";
    struct buf  file;
    buf_init(&file, FILE_BYTES_MAX);
    enum err   e    = file_read(c->config, &file, &why);
    struct str text = buf_str(&file);
    if (e == ERR_OK)
        why = text_skip_bom(&text);
    if (!why && str_index(text, 0) < text.n)
        why = "it contains a zero byte, so it is not a text file";
    if (!why)
        c->file_text = config_copy_text(text);
    buf_fini(&file);
    return why;
}

static bool
load_file(struct config *c, const struct sources *all, struct buf *problem)
{
    struct buf         wrong = {0};
    struct source      s     = {.config = c, .all = all, .rank = CONFIG_BY_FILE, .problem = &wrong};
    struct config_line line  = {0};
    if (c->config[0] == '\0')
        return true;
    const char *why  = read_file(c);
    struct str  text = str_of(why ? "" : c->file_text);
    config_topics_init(&c->topics, text.n);
    for (struct str rest = text; wrong.n == 0 && config_next_line(&rest, &line);)
        take_line(&s, &line);
    config_topics_settle(&c->topics);
    if (wrong.n > 0)
        why = foreign_file_advice(foreign_file_kind(text));
    if (why)
        say(problem, "config file '%s': %s", c->config, why);
    else if (wrong.n > 0)
        say(problem, "config file '%s', line %d: %.*s", c->config, line.number,
            STR_ARG(buf_str(&wrong)));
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

/* Returns true for a flag that sets no option and takes no value. */
static bool
take_lone_flag(struct config *c, const char *word)
{
    bool *flag = strcmp(word, "--free-port") == 0   ? &c->wants_free_port
                 : strcmp(word, "--temporary") == 0 ? &c->is_temporary
                                                    : NULL;
    if (flag)
        *flag = true;
    return flag || strcmp(word, "--check-config") == 0;
}

/* What is asked for, and which options are given. */
static enum config_do
read_flags(struct config *c, struct sources *all, int argc, char *const *argv, struct buf *problem)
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
        if (strcmp(argv[at], "--check-config") == 0)
            what = CONFIG_CHECK;
        if (take_lone_flag(c, argv[at]))
            continue;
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
        if (take_lone_flag(c, c->argv[at]) || !read_flag(c->argc, c->argv, &at, &r, &text, problem))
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
    enum config_do what = read_flags(c, &all, argc, argv, problem);
    if (what != CONFIG_RUN && what != CONFIG_CHECK)
        return what;
    if (c->is_temporary) /* the variables may describe the user's real broker */
        env = c->env = config_getenv_home_only;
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

char *
config_getenv_home_only(const char *name)
{
    return strcmp(name, "HOME") == 0 ? getenv(name) : NULL;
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
