#include "automation/sharing/section_text.h"

#include "base/mem.h"
#include "base/text.h"
#include "codec/json.h"
#include "front/render.h"
#include "automation/hooks/hook_url.h"
#include "server/sections/reconciler.h"
#include "automation/sharing/records.h"

#include <ctype.h>
#include <stdio.h>

#define HIDDEN "(hidden)"

enum { SHOWN_BYTES = HOOK_TARGET_BYTES + sizeof "/" HIDDEN };

static const struct section_option *
find_option(const struct config_section *section, const char *name)
{
    const struct section_option *o = section_module_shared(str_of(section->kind))->options;
    while (o->name && strcmp(o->name, name) != 0)
        o++;
    return o->name ? o : NULL;
}

/* Returns the setting of a repeated option with this index, or NULL. */
static const struct config_setting *
find_nth(const struct config_section *section, const char *name, uint32_t index)
{
    for (uint32_t i = 0; section && i < section->setting_count; i++)
        if (strcmp(section->setting[i].name, name) == 0 && index-- == 0)
            return &section->setting[i];
    return NULL;
}

/* Counts the settings of this name among the first `end`. */
static uint32_t
count_named(const struct config_section *section, const char *name, uint32_t end)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < end; i++)
        count += strcmp(section->setting[i].name, name) == 0;
    return count;
}

/* ---- secrets ---- */

/* An option of a later release may be a secret, too. */
static bool
is_secret(const struct config_section *section, const char *name)
{
    return !find_option(section, name) ||
           section_kind_lists(section_kind_named(str_of(section->kind))->secrets, str_of(name));
}

static struct str
show_value(const struct config_section *section, const struct config_setting *s,
           char room[SHOWN_BYTES])
{
    char target[HOOK_TARGET_BYTES];
    if (!is_secret(section, s->name))
        return str_of(s->value);
    if (strcmp(s->name, "url") != 0 || hook_url_problem(str_of(s->value)))
        return STR(HIDDEN);
    hook_url_target(str_of(s->value), target);
    snprintf(room, SHOWN_BYTES, "%s%s", target, strcmp(target, s->value) == 0 ? "" : "/" HIDDEN);
    return str_of(room);
}

/* Behind a proxy, the header Host also decides who gets a request. */
static bool
has_same_receiver(const struct config_section *section, const struct config_section *old)
{
    const struct config_setting *url = find_nth(old, "url", 0);
    char                         room[SHOWN_BYTES];
    for (uint32_t i = 0; url && i < section->setting_count; i++) {
        struct str name  = str_of(section->setting[i].name),
                   value = str_of(section->setting[i].value);
        if (str_eq(name, STR("url")) && !str_eq(value, str_of(url->value)) &&
            !str_eq(value, show_value(old, url, room)))
            return false;
        if (str_eq(name, STR("header")) && str_eq_nocase(str_cut(value, 0, 5), STR("host:")))
            return false;
    }
    return url;
}

/* Sets *value to the secret that the setting with this index stands for.  Returns NULL, or why it
 * cannot. */
static const char *
find_secret(const struct config_section *section, uint32_t index, const struct config_section *old,
            struct str *value)
{
    const char                  *name = section->setting[index].name;
    const struct config_setting *kept = find_nth(old, name, count_named(section, name, index));
    char                         room[SHOWN_BYTES];
    if (!kept)
        return HIDDEN " keeps a stored value, but there is none: write the value itself";
    if (!has_same_receiver(section, old))
        return "a secret is not kept when the URL or the header Host changes: write each " HIDDEN
               " value again";
    if (!str_eq(*value, show_value(old, kept, room)))
        return "a value is kept only as a whole: write it as it is shown, or without " HIDDEN;
    if (find_nth(old, name, count_named(section, name, section->setting_count)))
        return "it has fewer values than before, so it is unclear which ones " HIDDEN
               " keeps: write them again";
    *value = str_of(kept->value);
    return NULL;
}

/* ---- the form of the file ---- */

/* Appends the line with the first kind of quotes from which the lexer reads the same value.
 * Returns NULL, or why there is no such line. */
static const char *
write_setting(const struct config_section *section, const char *name, struct str value,
              bool needs_quotes, struct buf *out)
{
    static const char *const quotes[][2] = {
        {"", ""}, {"\"", "\""}, {"'", "'"}, {"\u201c", "\u201d"}};
    struct buf line     = {0};
    bool       is_right = false;
    if (value.n > SECTION_VALUE_BYTES_MAX)
        return "the value is longer than 4096 bytes";
    for (size_t i = 0; i < value.n; i++)
        if (iscntrl(value.p[i]) && value.p[i] != '\t')
            return "the value contains a line break or another control character";
    for (size_t i = needs_quotes; i < sizeof quotes / sizeof *quotes && !is_right; i++) {
        struct config_line l = {.kind = section_kind_named(str_of(section->kind))};
        buf_reset(&line);
        buf_sayf(&line, "%s = %s%.*s%s\n", name, quotes[i][0], STR_ARG(value), quotes[i][1]);
        struct str rest = buf_str(&line);
        is_right        = config_next_line(&rest, &l) && !l.problem &&
                   str_eq(l.is_bare ? l.value : text_clean_value(l.value), value);
    }
    if (is_right)
        render(out, buf_str(&line));
    buf_fini(&line);
    return is_right ? NULL
                    : "a file could not hold this value: remove its double quotes, or the blanks "
                      "at its ends and before '#' and ';'";
}

/* Quotes say that a comma is part of a topic. */
static bool
has_own_comma(const struct config_section *section, const char *name, struct str value)
{
    const struct section_option *o = find_option(section, name);
    return o && o->refuses_list && str_holds(value, STR(","));
}

void
section_write_shown(const struct config_section *section, struct buf *out)
{
    char room[SHOWN_BYTES];
    buf_sayf(out, "[%s \"%s\"]\n", section->kind, section->name);
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct config_setting *s     = &section->setting[i];
        struct str                   value = show_value(section, s, room);
        if (write_setting(section, s->name, value, has_own_comma(section, s->name, value), out))
            buf_sayf(out, "%s = %.*s\n", s->name, STR_ARG(value));
    }
}

enum err
section_write_whole(const struct config_section *section, const struct config_section *old,
                    struct buf *out, struct buf *problem)
{
    buf_sayf(out, "[%s \"%s\"]\n", section->kind, section->name);
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct config_setting *s     = &section->setting[i];
        struct str                   value = str_of(s->value);
        const char                  *wrong = NULL;
        if (is_secret(section, s->name) && str_holds(value, STR(HIDDEN)))
            wrong = find_secret(section, i, old, &value);
        if (!wrong)
            wrong = write_setting(section, s->name, value,
                                  s->is_quoted && has_own_comma(section, s->name, value), out);
        if (wrong)
            return config_section_refuse(section, s->name, problem, "%s", wrong);
    }
    return ERR_OK;
}

/* ---- JSON ---- */

static const char *
write_json_value(const struct config_section *head, const char *name, const struct json_value *v,
                 bool is_item, struct buf *out)
{
    if (v->kind == JSON_KIND_NULL || v->kind == JSON_KIND_ARRAY || v->kind == JSON_KIND_OBJECT)
        return "it must be a string, a number, true or false, or an array of strings";
    uint8_t   *room = mem_new(v->raw.n + 1);
    struct str text;
    if (!json_text(v, room, &text))
        text = v->raw;
    const char *wrong =
        write_setting(head, name, text, is_item && has_own_comma(head, name, text), out);
    mem_free(room);
    return out->n > SHARED_BYTES_MAX ? SHARED_TOO_LARGE : wrong;
}

enum err
section_write_json(const struct config_section *head, struct str object, struct buf *out,
                   struct buf *problem)
{
    struct json_members m;
    const char         *wrong;
    if (json_parse(object, &m, &wrong) != ERR_OK)
        return config_section_refuse(head, NULL, problem, "give a JSON object of the options: %s",
                                     wrong);
    buf_sayf(out, "[%s \"%s\"]\n", head->kind, head->name);
    for (const struct json_member *member = m.at; member < m.at + m.count; member++) {
        char              name[SECTION_NAME_BYTES_MAX + 1];
        struct json_value item;
        if (!config_section_is_name(member->key))
            return config_section_refuse(head, NULL, problem,
                                         "a key is not the name of an option: see /section-kinds");
        config_normalize_name(member->key, name);
        wrong = NULL;
        if (member->value.kind == JSON_KIND_ARRAY) {
            for (struct str rest = json_items(&member->value);
                 !wrong && json_items_next(&rest, &item);)
                wrong = write_json_value(head, name, &item, true, out);
        } else if (member->value.kind != JSON_KIND_NULL) {
            wrong = write_json_value(head, name, &member->value, false, out);
        }
        if (wrong)
            return config_section_refuse(head, name, problem, "%s", wrong);
    }
    return ERR_OK;
}

void
section_render_options(const struct config_section *section, struct buf *out)
{
    char room[SHOWN_BYTES];
    render(out, STR("{"));
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const char                  *name = section->setting[i].name;
        const struct section_option *o    = find_option(section, name);
        if (config_section_setting(section, name) != &section->setting[i])
            continue;
        bool is_array = (o && o->kind == SECTION_REPEATED) || find_nth(section, name, 1);
        buf_sayf(out, "%s\"%s\":%s", i > 0 ? "," : "", name, is_array ? "[" : "");
        for (uint32_t k = i; k < section->setting_count; k++) {
            if (strcmp(section->setting[k].name, name) != 0)
                continue;
            render(out, k > i ? STR(",") : STR(""));
            render_text(out, show_value(section, &section->setting[k], room));
        }
        render(out, is_array ? STR("]") : STR(""));
    }
    render(out, STR("}"));
}

void
section_render_kind(const char *kind, struct buf *out)
{
    static const char *const type[] = {
        [SECTION_TEXT] = "text",    [SECTION_REPEATED] = "text", [SECTION_FILE] = "path",
        [SECTION_FLAG] = "flag",    [SECTION_COUNT] = "count",   [SECTION_SIZE] = "size",
        [SECTION_TIME] = "duration"};
    static const char *const     boolean[] = {"false", "true"};
    const struct section_kind   *marks     = section_kind_named(str_of(kind));
    const struct section_option *first     = section_module_shared(str_of(kind))->options;
    for (const struct section_option *o = first; o->name; o++) {
        bool is_expression = section_kind_lists(marks->expressions, str_of(o->name));
        buf_sayf(out,
                 "%s{\"name\":\"%s\",\"type\":\"%s\",\"required\":%s,\"repeated\":%s,\"secret\":%s",
                 o > first ? "," : "", o->name, is_expression ? "expression" : type[o->kind],
                 boolean[o->is_required], boolean[o->kind == SECTION_REPEATED],
                 boolean[section_kind_lists(marks->secrets, str_of(o->name))]);
        if (o->fallback)
            buf_sayf(out, ",\"default\":\"%s\"", o->fallback);
        if (o->least)
            buf_sayf(out, ",\"min\":\"%s\",\"max\":\"%s\"", o->least, o->most);
        if (o->help)
            render_string(out, "help", str_of(o->help));
        render(out, STR("}"));
    }
}
