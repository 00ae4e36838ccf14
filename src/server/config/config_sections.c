#include "server/config/config_sections.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/nearest.h"
#include "base/text.h"
#include "server/config/config_value.h"

#include <ctype.h>
#include <stdio.h>

enum { OPTIONS_MAX = 64 };   /* of one kind of section */
enum { SECTIONS_STEP = 64 }; /* by which a list grows */

/* ---- collecting the lines ---- */

char *
config_copy_text(struct str text)
{
    char *copy = mem_new(text.n + 1);
    str_copy(&(uint8_t *){(uint8_t *)copy}, text);
    return copy;
}

void
config_sections_append(struct config_sections *all, struct config_section *section)
{
    if (all->count % SECTIONS_STEP == 0)
        all->at =
            mem_resize(all->at, (all->count + SECTIONS_STEP) * sizeof(struct config_section *));
    all->at[all->count++] = config_section_hold(section);
}

static void
append_setting(struct config_section *section, struct config_setting setting)
{
    section->setting = mem_resize(section->setting, (section->setting_count + 1) * sizeof setting);
    section->setting[section->setting_count++] = setting;
}

bool
config_section_is_name(struct str name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.p[i]) && name.p[i] != '-' && name.p[i] != '_' && name.p[i] != '.')
            return false;
    return name.n > 0 && name.n <= SECTION_NAME_BYTES_MAX;
}

static const char *
add_header(struct config_sections *all, const char *kind, struct str name, const char *file,
           int number)
{
    if (!config_section_is_name(name))
        return "the section needs a name of 1 to 48 letters, digits, '-', '_' or '.', as in "
               "[hook \"door\"]";
    if (config_sections_find(all, kind, name))
        return "an earlier section has the same name: rename or remove one of them";
    if (all->count == SECTIONS_MAX)
        return "the file has more than 1024 named sections: remove some";
    struct config_section *section = mem_new(sizeof *section);
    section->kind                  = kind;
    section->file                  = file ? config_copy_text(str_of(file)) : NULL;
    section->line                  = number;
    memcpy(section->name, name.p, name.n);
    config_sections_append(all, section);
    return NULL;
}

/* The caller frees the result. */
static char *
make_path(const char *config_file, struct str value, char *(*env)(const char *))
{
    char       *path  = config_replace_home(env, config_copy_text(value));
    const char *slash = strrchr(config_file, '/');
    if (!slash || *path == '/' || *path == '\0')
        return path;
    size_t bytes = strlen(config_file) + strlen(path) + 1;
    char  *whole = mem_new(bytes);
    snprintf(whole, bytes, "%.*s/%s", (int)(slash - config_file), config_file, path);
    mem_free(path);
    return whole;
}

const char *
config_sections_add_line(struct config_sections *all, const struct config_line *line,
                         const char *file, char *(*env)(const char *))
{
    struct str name = line->name, value = line->value;
    if (line->type == CONFIG_HEADER)
        return add_header(all, line->kind->name, line->section, file, line->number);
    if (!config_section_is_name(name))
        return "write name = value";
    value = line->is_bare ? value : text_clean_value(value);
    if (value.n > SECTION_VALUE_BYTES_MAX)
        return "the value is longer than 4096 bytes";
    for (size_t i = 0; i < value.n; i++)
        if (iscntrl(value.p[i]) && value.p[i] != '\t')
            return "the value contains a control character";

    append_setting(all->at[all->count - 1],
                   (struct config_setting){.name = config_normalize_name(name, mem_new(name.n + 1)),
                                           .value     = config_copy_text(value),
                                           .path      = file ? make_path(file, value, env)
                                                             : config_copy_text(STR("")),
                                           .line      = line->number,
                                           .is_quoted = value.p != line->value.p});
    return NULL;
}

void
config_sections_keep(struct config_sections *all, struct config_section *section)
{
    config_sections_append(all, section);
    all->kept_count++;
}

void
config_section_keep_setting(struct config_section *section, const struct config_setting *old)
{
    append_setting(section, (struct config_setting){config_copy_text(str_of(old->name)),
                                                    config_copy_text(str_of(old->value)),
                                                    config_copy_text(str_of(old->path)),
                                                    section->line, old->is_quoted, true});
}

void
config_sections_free(struct config_sections *all)
{
    for (uint32_t i = 0; i < all->count; i++)
        config_section_drop(all->at[i]);
    mem_free(all->at);
    *all = (struct config_sections){0};
}

/* ---- finding and keeping sections ---- */

struct config_section *
config_sections_next(const struct config_sections *all, const char *kind, uint32_t *at)
{
    while (*at < all->count)
        if (strcmp(all->at[(*at)++]->kind, kind) == 0)
            return all->at[*at - 1];
    return NULL;
}

struct config_section *
config_sections_find(const struct config_sections *all, const char *kind, struct str name)
{
    if (name.n == 0 || name.n > SECTION_NAME_BYTES_MAX)
        return NULL;
    /* Each header of a file is looked up, and numbered names differ mostly in their last byte. */
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i]->name[name.n - 1] == (char)name.p[name.n - 1] &&
            str_eq(str_of(all->at[i]->name), name) && strcmp(all->at[i]->kind, kind) == 0)
            return all->at[i];
    return NULL;
}

struct config_section *
config_section_hold(struct config_section *section)
{
    section->references++;
    return section;
}

void
config_section_drop(struct config_section *section)
{
    if (!section || --section->references > 0)
        return;
    for (uint32_t i = 0; i < section->setting_count; i++) {
        mem_free(section->setting[i].name);
        mem_free(section->setting[i].value);
        mem_free(section->setting[i].path);
    }
    mem_free(section->setting);
    mem_free(section->file);
    mem_free(section);
}

bool
config_section_is_same(const struct config_section *a, const struct config_section *b)
{
    if (a->setting_count != b->setting_count)
        return false;
    for (uint32_t i = 0; i < a->setting_count; i++)
        if (strcmp(a->setting[i].name, b->setting[i].name) != 0 ||
            strcmp(a->setting[i].value, b->setting[i].value) != 0)
            return false;
    return true;
}

uint64_t
config_section_digest(const struct config_section *section)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct config_setting *s    = &section->setting[i];
        uint64_t                     salt = hash64(str_of(s->name));
        for (uint32_t k = 0; k < i; k++)
            salt += strcmp(section->setting[k].name, s->name) == 0;
        sum += (2 * salt + 1) * hash64(str_of(s->value));
    }
    return sum;
}

/* ---- reading a section by a table ---- */

const struct config_setting *
config_section_setting(const struct config_section *section, const char *name)
{
    for (uint32_t i = 0; i < section->setting_count; i++)
        if (strcmp(section->setting[i].name, name) == 0)
            return &section->setting[i];
    return NULL;
}

const struct section_option *
config_section_newest_option(const struct config_section *section,
                             const struct section_option *options)
{
    const struct section_option *newest = NULL;
    for (const struct section_option *o = options; o->name; o++)
        if (config_section_setting(section, o->name) && (!newest || o->since > newest->since))
            newest = o;
    return newest;
}

static enum err
refuse_line(const struct config_section *section, int line, const char *option, const char *text,
            struct buf *problem)
{
    if (section->file)
        buf_sayf(problem, "config file '%s', line %d: ", section->file, line);
    buf_sayf(problem, "[%s \"%s\"]%s%s: %s", section->kind, section->name, option ? ", " : "",
             option ? option : "", text);
    return ERR_INVALID;
}

struct str
config_section_refused_option(struct str problem)
{
    struct str head = str_cut(problem, 0, str_index(problem, ':'));
    return str_cut(head, str_index(head, ',') + 2, head.n);
}

enum err
config_section_refuse(const struct config_section *section, const char *option, struct buf *problem,
                      const char *format, ...)
{
    const struct config_setting *setting = option ? config_section_setting(section, option) : NULL;
    char                         text[1024];
    va_list                      arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return refuse_line(section, setting ? setting->line : section->line, option, text, problem);
}

static enum err
refuse_unknown(const struct config_section *section, const struct section_option *options,
               const char *name, struct buf *problem)
{
    const char *names[OPTIONS_MAX];
    unsigned    count = 0;
    for (; options[count].name; count++) {
        CHECK(count < OPTIONS_MAX);
        names[count] = options[count].name;
    }
    for (unsigned i = 0; i < CONFIG_ROWS && section->file; i++)
        if (strcmp(row[i].name, name) == 0)
            return config_section_refuse(section, name, problem,
                                         "this is an option of the whole broker: move it above "
                                         "the first section, or below [broker]");
    const char *near = nearest_name(name, names, count);
    if (near)
        return config_section_refuse(section, name, problem, "unknown option; did you mean %s?",
                                     near);
    /* A token in base64 that has slipped onto a line of its own looks like a name and '='. */
    const struct config_setting *setting   = config_section_setting(section, name);
    bool                         has_value = setting->value[strspn(setting->value, "=')")] != '\0';
    refuse_line(section, setting->line, has_value ? name : NULL,
                "unknown option; this section takes", problem);
    for (unsigned i = 0; i < count; i++)
        buf_sayf(problem, "%s %s", i > 0 ? "," : "", names[i]);
    return ERR_INVALID;
}

/* Sets the option's field, or clears it if `text` is NULL.  Returns NULL, or an error message. */
static const char *
set_field(const struct section_option *option, const char *text, void *out,
          struct config_problem *why)
{
    static const enum config_kind number_kind[] = {
        [SECTION_COUNT] = COUNT, [SECTION_SIZE] = SIZE, [SECTION_TIME] = TIME};
    void *field = (char *)out + option->offset;
    switch (option->kind) {
    case SECTION_TEXT:
    case SECTION_FILE:
        *(const char **)field = text ? text : "";
        break;
    case SECTION_REPEATED: {
        struct section_values *values = field;
        if (!text)
            values->count = 0;
        else if (values->count == SECTION_VALUES_MAX)
            return "it may be given at most 1000 times";
        else
            values->at[values->count++] = text;
        break;
    }
    case SECTION_FLAG:
        return text_to_flag(str_of(text ? text : "no"), field) ? NULL : "it must be yes or no";
    case SECTION_COUNT:
    case SECTION_SIZE:
    case SECTION_TIME: {
        struct config_row bounds = {.kind     = number_kind[option->kind],
                                    .fallback = "",
                                    .least    = option->least,
                                    .most     = option->most};
        *(uint64_t *)field       = 0;
        return text ? config_number_set(&bounds, text, field, why) : NULL;
    }
    }
    return NULL;
}

enum err
config_section_read(const struct config_section *section, const struct section_option *options,
                    void *out, struct buf *problem)
{
    struct config_problem        why;
    const struct section_option *option;
    for (option = options; option->name; option++)
        set_field(option, NULL, out, &why);
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct config_setting *setting = &section->setting[i];
        for (option = options; option->name && strcmp(option->name, setting->name) != 0;)
            option++;
        if (!option->name)
            return refuse_unknown(section, options, setting->name, problem);
        const char *text  = option->kind == SECTION_FILE ? setting->path : setting->value;
        const char *wrong = NULL;
        if (option->kind != SECTION_REPEATED &&
            config_section_setting(section, option->name) != setting)
            wrong = "it is given twice: remove one of them";
        else if (option->is_required && *text == '\0')
            wrong = "it needs a value";
        else if (option->refuses_list && !setting->is_quoted && text_looks_like_list(str_of(text)))
            wrong = option->kind == SECTION_REPEATED
                        ? "write each value on a line of its own; if the comma is part of the "
                          "value, put quotes around that"
                        : "it takes one value, and no list; if the comma is part of the value, put "
                          "quotes around that";
        else if (option->check)
            wrong = option->check(str_of(text));
        if (!wrong)
            wrong = set_field(option, text, out, &why);
        if (wrong)
            return refuse_line(section, setting->line, option->name, wrong, problem);
    }
    for (option = options; option->name; option++) {
        if (config_section_setting(section, option->name))
            continue;
        if (option->is_required && !section->file)
            return config_section_refuse(section, option->name, problem, "it needs a value");
        if (option->is_required)
            return config_section_refuse(section, NULL, problem, "add the line %s = ...",
                                         option->name);
        CHECK(!set_field(option, option->fallback, out, &why));
    }
    return ERR_OK;
}
