#include "cli/access/mosquitto.h"

#include "base/hash.h"
#include "base/text.h"
#include "base/utf8.h"
#include "io/secret.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { PROBLEMS_PRINTED_MAX = 20 };

/* The line that is being parsed, with its location for error messages. */
struct line {
    const char *file;
    unsigned    number;
    struct str  text; /* without leading and trailing whitespace */
};

static void __attribute__((format(printf, 3, 4)))
refuse_line(struct mosquitto *m, const struct line *l, const char *format, ...)
{
    va_list ap;
    if (m->problems++ >= PROBLEMS_PRINTED_MAX)
        return;
    fprintf(stderr, l->number > 0 ? "%s:%u: " : "%s: ", l->file, l->number);
    va_start(ap, format);
    vfprintf(stderr, format, ap);
    va_end(ap);
    fputc('\n', stderr);
}

/* Advances to the next line that is neither empty nor a comment.  Returns false at the end. */
static bool
next_line(struct str *rest, struct line *l)
{
    while (text_next_line(rest, &l->text)) {
        l->number++;
        l->text = str_trim(l->text);
        if (l->text.n > 0 && l->text.p[0] != '#')
            return true;
    }
    return false;
}

/* Checks that the file is UTF-8 text, and strips a byte order mark.  Otherwise it reports the
 * problem and returns false. */
static bool
check_encoding(struct mosquitto *m, struct line *l, struct str *text)
{
    const char *wrong = text_skip_bom(text);
    if (!wrong && !utf8_is_valid(*text))
        wrong = "it is not UTF-8: save it as UTF-8";
    if (!wrong && memchr(text->p, '\0', text->n))
        wrong = "it has a zero byte: is it a text?";
    if (wrong)
        refuse_line(m, l, "%s", wrong);
    return !wrong;
}

static const char *
copy_text(struct mosquitto *m, struct str s)
{
    char *copy = arena_take(&m->arena, s.n + 1);
    memcpy(copy, s.p, s.n);
    return copy;
}

/* ---- users ---- */

static bool
has_name(const void *value, const void *key)
{
    const struct mosquitto_user *u    = value;
    const struct str            *name = key;
    return str_eq(str_of(u->change.name), *name);
}

static struct mosquitto_user *
find_user(const struct mosquitto *m, struct str name)
{
    return map_find(&m->by_name, hash64(name), has_name, &name);
}

static struct mosquitto_user *
add_user(struct mosquitto *m, struct str name)
{
    struct mosquitto_user *u = arena_take(&m->arena, sizeof *u);
    u->change.name           = copy_text(m, name);
    *m->end                  = u;
    m->end                   = &u->next;
    m->count++;
    map_add(&m->by_name, hash64(name), u);
    return u;
}

static bool
check_name(struct mosquitto *m, const struct line *l, struct str name)
{
    if (str_eq(name, STR(USER_ANONYMOUS)))
        refuse_line(m, l,
                    "'" USER_ANONYMOUS
                    "' stands for callers without a login here: rename the user; "
                    "in an acl_file, their topics stand before the first user");
    else if (name.n == 0 || name.n > USER_NAME_BYTES_MAX)
        refuse_line(m, l, "a user name has 1 to %d bytes", USER_NAME_BYTES_MAX);
    else
        return true;
    return false;
}

/* Parses a line of the form "name:hash". */
static void
parse_password_line(struct mosquitto *m, const struct line *l)
{
    size_t     colon = str_index(l->text, ':');
    struct str name = str_cut(l->text, 0, colon), hash = str_cut(l->text, colon + 1, l->text.n);
    if (colon == l->text.n)
        refuse_line(m, l, "a line is name:hash, as mosquitto_passwd writes it");
    else if (!check_name(m, l, name))
        return;
    else if (find_user(m, name))
        refuse_line(m, l, "'%.*s' is there twice: remove one of the lines", STR_ARG(name));
    else if (secret_kind_of(hash) != SECRET_NONE)
        add_user(m, name)->change.hash = copy_text(m, hash);
    else if (hash.n > 0 && hash.p[0] == '$')
        refuse_line(
            m, l,
            "this hash of '%.*s' is not known here; leave the line out, and then: hearsay user add "
            "'%.*s' --password-stdin",
            STR_ARG(name), STR_ARG(name));
    else
        refuse_line(m, l, "the password of '%.*s' is not hashed: mosquitto_passwd -U '%s'",
                    STR_ARG(name), l->file);
}

void
mosquitto_read_passwords(struct mosquitto *m, const char *file, struct str text)
{
    struct line l = {.file = file};
    if (!check_encoding(m, &l, &text))
        return;
    while (next_line(&text, &l))
        parse_password_line(m, &l);
}

/* ---- topics ---- */

/* Removes the first word, and the whitespace after it, from `rest`, and returns the word. */
static struct str
next_word(struct str *rest)
{
    size_t n = 0;
    while (n < rest->n && rest->p[n] != ' ' && rest->p[n] != '\t')
        n++;
    struct str word = str_cut(*rest, 0, n);
    *rest           = str_trim(str_cut(*rest, n, rest->n));
    return word;
}

/* Returns a sentence on why Hearsay cannot use the filter, or NULL if it can.  The placeholders %u
 * and %c are allowed only in a `pattern` line. */
static const char *
filter_problem(struct str filter, bool pattern)
{
    if (filter.n == 0)
        return "the topic is missing";
    for (struct str rest = filter; rest.n > 0;) {
        size_t     end   = str_index(rest, '/');
        struct str level = str_cut(rest, 0, end);
        bool       names = str_holds(level, STR("%u")) || str_holds(level, STR("%c"));
        if (level.n > 1 && (str_index(level, '#') < level.n || str_index(level, '+') < level.n))
            return "+ and # stand for whole levels";
        if (str_eq(level, STR("#")) && end < rest.n)
            return "# is the last level";
        if (names && !pattern)
            return "%u and %c stand for names here: is the line a pattern?";
        if (names && level.n > 2)
            return "%u and %c stand for whole levels";
        rest = str_cut(rest, end + 1, rest.n);
    }
    return NULL;
}

static bool
has_filter(const struct user_filters *f, const char *filter)
{
    for (unsigned i = 0; i < f->count; i++)
        if (strcmp(f->at[i], filter) == 0)
            return true;
    return false;
}

static void
add_filter(struct mosquitto *m, const struct line *l, struct mosquitto_user *u, enum user_list list,
           const char *filter)
{
    struct user_filters *f = &u->change.may[list];
    if (has_filter(f, filter))
        return;
    if (f->count == USER_FILTERS_MAX)
        refuse_line(m, l, "'%s' has more than %d topics to %s: join some with + or #",
                    u->change.name, USER_FILTERS_MAX, list == USER_PUBLISH ? "write" : "read");
    else
        user_filters_add(f, filter);
}

/* Removes the access word (read, write or readwrite) from the front of `rest`, and sets `may`
 * accordingly.  A line without an access word grants both.  Reports any other word and returns
 * false. */
static bool
parse_access(struct mosquitto *m, const struct line *l, struct str *rest, bool may[USER_LISTS])
{
    struct str all = *rest, access = next_word(rest);
    bool       is_alone = rest->n == 0, is_both = is_alone || str_eq(access, STR("readwrite"));
    may[USER_PUBLISH]   = is_both || str_eq(access, STR("write"));
    may[USER_SUBSCRIBE] = is_both || str_eq(access, STR("read"));
    if (is_alone)
        *rest = all;
    if (may[USER_PUBLISH] || may[USER_SUBSCRIBE])
        return true;
    if (str_eq(access, STR("deny")))
        refuse_line(
            m, l,
            "'deny' cannot be kept: users may do here what is listed, and nothing else; list "
            "the topics that are allowed instead");
    else
        refuse_line(m, l, "'%.*s' is none of read, write, readwrite and deny", STR_ARG(access));
    return false;
}

static void
parse_topic_line(struct mosquitto *m, const struct line *l, struct str rest,
                 struct mosquitto_user *u, bool pattern)
{
    bool may[USER_LISTS] = {0};
    if (!parse_access(m, l, &rest, may))
        return;
    const char *wrong = filter_problem(rest, pattern);
    if (wrong) {
        refuse_line(m, l, "'%.*s': %s", STR_ARG(rest), wrong);
        return;
    }
    const char *filter = copy_text(m, rest);
    for (int list = 0; list < USER_LISTS; list++)
        if (may[list])
            add_filter(m, l, u, (enum user_list)list, filter);
}

/* Adds the filters of the `pattern` lines to every user.  "anonymous" does not get filters with %u,
 * because a client without a login has no user name. */
static void
apply_patterns(struct mosquitto *m, const struct line *l, const struct mosquitto_user *patterns)
{
    for (struct mosquitto_user *u = m->first; u; u = u->next)
        for (int list = 0; list < USER_LISTS; list++) {
            const struct user_filters *from = &patterns->change.may[list];
            u->change.may[list].is_given    = true;
            for (unsigned i = 0; i < from->count; i++)
                if (strcmp(u->change.name, USER_ANONYMOUS) != 0 || !strstr(from->at[i], "%u"))
                    add_filter(m, l, u, (enum user_list)list, from->at[i]);
        }
}

static bool
has_pattern_for_anonymous(const struct mosquitto_user *patterns)
{
    for (int list = 0; list < USER_LISTS; list++)
        for (unsigned i = 0; i < patterns->change.may[list].count; i++)
            if (!strstr(patterns->change.may[list].at[i], "%u"))
                return true;
    return false;
}

void
mosquitto_read_acls(struct mosquitto *m, const char *file, struct str text)
{
    struct line            l        = {.file = file};
    struct mosquitto_user  patterns = {.change.name = "pattern"};
    struct mosquitto_user *u        = NULL;
    bool                   is_named = false;
    if (!check_encoding(m, &l, &text))
        return;
    while (next_line(&text, &l)) {
        struct str rest = l.text, word = next_word(&rest);
        if (str_eq(word, STR("user"))) {
            is_named = true;
            u        = check_name(m, &l, rest) ? find_user(m, rest) : NULL;
            u        = u ? u : add_user(m, rest);
        } else if (str_eq(word, STR("pattern")))
            parse_topic_line(m, &l, rest, &patterns, true);
        else if (!str_eq(word, STR("topic")))
            refuse_line(
                /* The word is cut at ':', so that a password_file given by mistake does not get its
                 * hashes printed. */
                m, &l, "'%.*s' is none of user, topic and pattern",
                STR_ARG(str_cut(word, 0, str_index(word, ':'))));
        else {
            if (!is_named && !u)
                u = add_user(m, STR(USER_ANONYMOUS));
            parse_topic_line(m, &l, rest, u, false);
        }
    }
    if (!u &&
        patterns.change.may[USER_PUBLISH].count + patterns.change.may[USER_SUBSCRIBE].count == 0 &&
        m->problems == 0)
        refuse_line(
            m, &(struct line){.file = file},
            "it has no topics, so no user could do anything; leave it out to allow everything");
    if (has_pattern_for_anonymous(&patterns) && !find_user(m, STR(USER_ANONYMOUS)))
        (void)add_user(m, STR(USER_ANONYMOUS));
    apply_patterns(m, &l, &patterns);
    user_change_fini(&patterns.change);
}

/* ---- setup and cleanup ---- */

void
mosquitto_init(struct mosquitto *m)
{
    *m = (struct mosquitto){0};
    arena_init(&m->arena);
    map_init(&m->by_name);
    m->end = &m->first;
}

void
mosquitto_fini(struct mosquitto *m)
{
    for (struct mosquitto_user *u = m->first; u; u = u->next)
        user_change_fini(&u->change);
    map_fini(&m->by_name);
    arena_fini(&m->arena);
}
