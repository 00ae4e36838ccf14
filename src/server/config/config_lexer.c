#include "server/config/config_lexer.h"

#include "base/text.h"

#include <ctype.h>

enum { LINE_BYTES_MAX = 4096 }; /* named sections limit their values instead */

static const struct section_kind kinds[] = {
    [CONFIG_BROKER]  = {"broker", .form = CONFIG_BROKER},
    [CONFIG_UNKNOWN] = {"", .form = CONFIG_UNKNOWN},
    [CONFIG_TOPIC]   = {"topic", .form = CONFIG_TOPIC},
    [CONFIG_USER]    = {"user", .form = CONFIG_USER},
    {"alarm", CONFIG_NAMED, .expressions = "when, until, message"},
    {"republish", CONFIG_NAMED, .expressions = "when, body, changed, level"},
    {"hook", CONFIG_NAMED, .expressions = "when, body, query",
     .secrets = "url, header, body, query"},
    {"bridge", .form = CONFIG_NAMED},
    {"jwt", .form = CONFIG_NAMED},
    {"listener", .form = CONFIG_NAMED},
};

const struct section_kind *
section_kind_named(struct str name)
{
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (str_eq_nocase(name, str_of(kinds[i].name)))
            return &kinds[i];
    return NULL;
}

bool
section_kind_lists(const char *list, struct str option)
{
    return list && str_lists_nocase(str_of(list), option);
}

char *
config_normalize_name(struct str name, char *to)
{
    for (size_t i = 0; i < name.n; i++)
        to[i] = (char)(name.p[i] == '_' ? '-' : tolower(name.p[i]));
    to[name.n] = '\0';
    return to;
}

static struct str
trim_spaces(struct str s)
{
    while (s.n > 0 && isspace(s.p[0]))
        s = str_cut(s, 1, s.n);
    while (s.n > 0 && isspace(s.p[s.n - 1]))
        s.n--;
    return s;
}

static bool
is_comment(struct str s)
{
    return s.n == 0 || s.p[0] == ';' || s.p[0] == '#';
}

static struct str
cut_at_semicolon(struct str s)
{
    for (size_t i = 1; i < s.n; i++)
        if (s.p[i] == ';' && isspace(s.p[i - 1]))
            return str_cut(s, 0, i);
    return s;
}

static struct str
cut_comment(const struct config_line *l, struct str value)
{
    bool   is_named = l->kind->form == CONFIG_NAMED, is_in_text = false;
    bool   is_quoted = !l->is_bare && (str_starts(value, STR("\"")) || str_starts(value, STR("'")));
    size_t close     = is_quoted ? 1 + str_index(str_cut(value, 1, value.n), value.p[0]) : 0;
    for (size_t i = is_named || close < value.n ? close : 0; i < value.n; i++) {
        /* The apostrophe of "the freezer's door" is never closed, and opens no text. */
        if (l->is_bare && value.p[i] == '\'')
            is_in_text = !is_in_text && str_holds(str_cut(value, i + 1, value.n), STR("'"));
        if (is_in_text || (value.p[i] != '#' && !(is_named && value.p[i] == ';')) ||
            (i > 0 && !isblank(value.p[i - 1])))
            continue;
        struct str before    = str_trim(str_cut(value, 0, i));
        bool       is_filter = is_named && !l->is_bare && value.p[i] == '#' &&
                         (i == 0 || strchr(",>", before.p[before.n - 1]));
        if (!is_filter)
            return before;
    }
    return value;
}

/* `rest` follows the word of [topic "FILTER"] or [user "NAME"]. */
static void
read_quoted_name(struct config_line *l, struct str rest)
{
    bool   is_topic = l->kind->form == CONFIG_TOPIC;
    size_t end      = 1;
    while (end < rest.n && rest.p[end] != '"')
        end += is_topic && rest.p[end] == '\\' ? 2 : 1;
    l->section      = str_cut(rest, 1, end);
    struct str tail = str_trim(str_cut(rest, end + 1, rest.n));
    if (!str_starts(rest, STR("\"")) || !str_starts(tail, STR("]")) ||
        !is_comment(str_trim(str_cut(tail, 1, tail.n))))
        l->problem = is_topic ? "write [topic \"FILTER\"], with \\\" and \\\\ for \" and \\"
                              : "write [user \"NAME\"]";
}

static void
read_header(struct config_line *l, struct str text)
{
    struct str inside = str_trim(str_cut(text, 1, text.n));
    size_t     n      = 0;
    while (n < inside.n && isalpha(inside.p[n]))
        n++;
    struct str rest = str_cut(inside, n, inside.n);
    size_t     end  = str_index(rest, ']');
    l->type         = CONFIG_HEADER;
    l->above        = STR("");
    l->kind         = section_kind_named(str_cut(inside, 0, n));
    if (l->kind && l->kind->form == CONFIG_NAMED) {
        l->section = text_clean_value(str_cut(rest, 0, end));
        if (end == rest.n || !is_comment(str_trim(str_cut(rest, end + 1, rest.n))))
            l->problem = "write the header on a line of its own, such as [hook \"door\"]";
    } else if (l->kind && (l->kind->form == CONFIG_TOPIC || l->kind->form == CONFIG_USER) &&
               (rest.n == 0 || strchr(" \t\"]", rest.p[0]))) {
        read_quoted_name(l, str_trim(rest));
    } else {
        l->section     = str_cut(text, 1, str_index(text, ']'));
        bool is_broker = l->section.n == 0 || str_eq_nocase(str_trim(l->section), STR("broker"));
        l->kind        = &kinds[is_broker ? CONFIG_BROKER : CONFIG_UNKNOWN];
        l->problem     = str_holds(cut_at_semicolon(text), STR("]")) ? NULL : "write name = value";
    }
}

static void
read_value(struct config_line *l, struct str name, struct str written)
{
    enum config_form form = l->kind->form;
    l->type               = CONFIG_SETTING;
    l->name               = name;
    l->written            = written;
    l->is_bare = section_kind_lists(l->kind->expressions, name) && !str_starts(written, STR("\""));
    l->value   = form == CONFIG_USER    ? written
                 : form == CONFIG_TOPIC ? str_cut(written, 0, str_index(written, '#'))
                                        : cut_comment(l, written);
}

static void
read_setting(struct config_line *l, struct str text)
{
    bool is_named                        = l->kind->form == CONFIG_NAMED;
    struct str (*const trim)(struct str) = is_named ? str_trim : trim_spaces;
    size_t length                        = text.n;
    text                                 = is_named ? text : cut_at_semicolon(text);
    size_t end                           = str_index(text, '=');
    end                                  = is_named ? end : str_index(str_cut(text, 0, end), ':');
    read_value(l, (is_named ? text_clean_value : trim_spaces)(str_cut(text, 0, end)),
               trim(str_cut(text, end + 1, text.n)));
    if (!is_named && length > LINE_BYTES_MAX)
        l->problem = "the line is longer than 4096 bytes: put each item of a list on a line of its "
                     "own, or give a longer value as a flag";
    else if (end == text.n)
        l->problem = "write name = value";
    else if (l->name.n == 0)
        l->problem = "the name is missing: write name = value";
    else if (is_named && str_starts(l->value, STR("\"")) &&
             !str_holds(str_cut(l->value, 1, l->value.n), STR("\"")))
        l->problem = "the quote is not closed";
}

bool
config_next_line(struct str *rest, struct config_line *l)
{
    *l = (struct config_line){.number  = l->number + 1,
                              .kind    = l->kind ? l->kind : &kinds[CONFIG_BROKER],
                              .section = l->section,
                              .above   = l->name.n > 0 ? l->name : l->above};
    if (!text_next_line(rest, &l->text))
        return false;
    struct str text = l->text;
    if (l->number == 1) /* an editor may have added a second byte order mark */
        (void)text_skip_bom(&text);
    text = l->kind->form == CONFIG_NAMED ? str_trim(text) : trim_spaces(text);
    if (l->kind->form != CONFIG_NAMED && l->above.n > 0 && !is_comment(text) &&
        isspace(str_trim(l->text).p[0]) && text.n <= LINE_BYTES_MAX)
        read_value(l, l->above, text);
    else if (str_starts(text, STR("[")))
        read_header(l, text);
    else if (!is_comment(text))
        read_setting(l, text);
    return true;
}
