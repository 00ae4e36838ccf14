#include "cli/mosquitto/conf.h"

#include "base/nearest.h"
#include "base/utf8.h"
#include "cli/mosquitto/files.h"

#include <fnmatch.h>

enum { DIRECTIVES_MAX = 10000, LINE_BYTES_MAX = 4096 }; /* more is an error */

static const struct directive_row {
    const char            *name; /* a glob pattern */
    enum directive_scope   scope;
    enum directive_kind    kind;
    enum directive_verdict verdict;
    const char            *harmless, *note;
} rows[] = {
#define DIRECTIVE(name, scope, kind, verdict, harmless, note)                                      \
    {name, SCOPE_##scope, VALUE_##kind, VERDICT_##verdict, harmless, note},
#include "cli/mosquitto/directives.def"
#undef DIRECTIVE
};
enum { ROWS = sizeof rows / sizeof *rows };

/* ---- queries ---- */

bool
directive_is(const struct directive *d, const char *name)
{
    return d && strcmp(d->name, name) == 0;
}

bool
directive_says(const struct directive *d, const char *value)
{
    return d && strcmp(d->value, value) == 0;
}

void
directive_judge(struct directive *d, enum directive_verdict verdict, const char *note)
{
    if (!d)
        return;
    d->verdict = verdict;
    d->note    = note;
}

struct directive *
conf_find(const struct mosquitto_conf *c, const struct directive *section, const char *name)
{
    struct directive *last = NULL;
    for (struct directive *d = c->first; d; d = d->next)
        if (d->section == section && directive_is(d, name))
            last = d;
    return last;
}

struct directive *
conf_find_blocking(const struct mosquitto_conf *c, const struct directive *section)
{
    struct directive *d = c->first;
    while (d && (d->section != section || d->verdict != VERDICT_BLOCKING))
        d = d->next;
    return d;
}

const char *
conf_locate(const struct mosquitto_conf *c, const struct directive *d)
{
    const char *path = d ? files_locate(c->findings, c->path, d->value) : NULL;
    if (d && !path)
        findings_add_error(c->findings, d->at,
                           "%s '%s' does not exist: correct the path, or put a copy next to '%s'",
                           d->name, d->value, c->path);
    return path;
}

void
conf_leave_out(const struct mosquitto_conf *c, struct directive *section, const char *why)
{
    const char *noun = directive_is(section, "connection") ? "bridge" : "listener";
    for (struct directive *d = c->first; d; d = d->next)
        if (d->section == section && d->verdict < VERDICT_LACKING)
            directive_judge(d, VERDICT_LACKING,
                            findings_format(c->findings, "its %s is left out", noun));
    section->note = findings_format(c->findings, "left out, because %s", why);
    if (section == &c->default_listener)
        findings_add_gap(c->findings, section->at, "the default listener is %s", section->note);
}

/* ---- reading ---- */

struct conf_file {
    struct str        rest;
    struct file_line  at;
    struct directive *listener, *bridge; /* the sections that are open */
};

static const struct directive_row *
find_row(struct findings *f, const struct directive *d)
{
    const char *name[ROWS];
    for (unsigned i = 0; i < ROWS; i++) {
        if (fnmatch(rows[i].name, d->name, 0) == 0)
            return &rows[i];
        name[i] = rows[i].name;
    }
    const char *near = nearest_name(d->name, name, ROWS);
    findings_add_error(f, d->at, "'%.*s' is not a known directive of Mosquitto; %s",
                       (int)strcspn(d->name, ":="), d->name,
                       near ? findings_format(f, "did you mean %s?", near)
                            : "if it does not restrict access, remove the line");
    return NULL;
}

/* Sets d->value.  Returns NULL, or what is wrong with `text`. */
static const char *
parse_value(struct findings *f, struct directive *d, struct str text)
{
    struct str value = d->kind <= VALUE_WORD ? files_next_word(&text) : text;
    uint64_t   number;
    d->value = findings_copy(f, value);
    if (value.n == 0)
        return "the value is missing";
    if (d->kind != VALUE_SECRET && value.p[0] == '=')
        return "a mosquitto.conf has no '=' between name and value";
    if (d->kind == VALUE_TEXT && !utf8_is_valid(value))
        return "the value is not UTF-8: save the file as UTF-8";
    if (d->kind == VALUE_NUMBER && !str_to_u64(str_cut(value, value.p[0] == '-', value.n), &number))
        return "the value has to be a whole number";
    if (d->kind != VALUE_FLAG)
        return NULL;
    if (directive_says(d, "1") || directive_says(d, "0"))
        d->value = value.p[0] == '1' ? "true" : "false";
    return directive_says(d, "true") || directive_says(d, "false")
               ? NULL
               : "the value has to be true or false";
}

/* Sets d->section.  Returns NULL, or why the directive cannot stand here. */
static const char *
assign_section(struct mosquitto_conf *c, struct conf_file *file, struct directive *d,
               enum directive_scope scope)
{
    if (directive_is(d, "listener"))
        file->listener = d;
    if (directive_is(d, "connection"))
        file->bridge = d;
    if (directive_is(d, "per_listener_settings") &&
        directive_says(d, "true") != c->is_per_listener) {
        if (c->has_access_directive)
            return "it has to come before all directives on logins and rights";
        c->is_per_listener = !c->is_per_listener;
    }
    switch (scope) {
    case SCOPE_GLOBAL:
        break;
    case SCOPE_ACCESS:
        c->has_access_directive = true;
        d->section              = c->is_per_listener ? file->listener : NULL;
        break;
    case SCOPE_DEFAULT:
        d->section = &c->default_listener;
        break;
    case SCOPE_LISTENER:
        d->section = file->listener;
        break;
    case SCOPE_BRIDGE:
        d->section = file->bridge;
        return file->bridge ? NULL
                            : "it needs a line 'connection NAME' before it, in the same file";
    }
    return NULL;
}

/* Appends the directive of a line to the list.  Returns NULL after an error. */
static struct directive *
add_directive(struct mosquitto_conf *c, struct conf_file *file, struct str line)
{
    struct findings *f = c->findings;
    if (c->count++ >= DIRECTIVES_MAX || line.n > LINE_BYTES_MAX) {
        findings_add_error(f, file->at, "a configuration may have %d directives of %d bytes each",
                           DIRECTIVES_MAX, LINE_BYTES_MAX);
        file->rest.n = 0;
        return NULL;
    }
    struct directive *d             = arena_take(&f->arena, sizeof *d);
    d->at                           = file->at;
    d->name                         = findings_copy(f, files_next_word(&line));
    const struct directive_row *row = find_row(f, d);
    if (!row)
        return NULL;
    d->kind                   = row->kind;
    const char *why           = parse_value(f, d, line);
    why                       = why ? why : assign_section(c, file, d, row->scope);
    struct directive *earlier = conf_find(c, d->section, d->name);
    if (!why && earlier && d->kind == VALUE_TEXT)
        why = "it is given twice: remove one of them";
    if (why) {
        findings_add_error(f, d->at, "%s: %s", d->name, why);
        return NULL;
    }
    if (d->kind <= VALUE_WORD)
        directive_judge(earlier, VERDICT_NEEDLESS, "a later line replaces it");
    if (directive_says(d, row->harmless))
        directive_judge(d, VERDICT_NEEDLESS, "Hearsay works that way");
    else
        directive_judge(d, row->verdict, row->note);
    *c->end = d;
    c->end  = &d->next;
    return d;
}

static void
read_file(struct mosquitto_conf *c, const char *path, bool is_included)
{
    struct findings *f    = c->findings;
    struct conf_file file = {.at.file = path, .listener = &c->default_listener};
    if (!files_read(f, path, &file.rest) ||
        files_refuse_other_kind(f, path, file.rest, FOREIGN_CONFIG))
        return;
    if (file.rest.n == 0 && !is_included)
        findings_add_error(f, file.at,
                           "it is empty; name the file that Mosquitto was started with");
    for (struct str line; files_next_line(&file.rest, &file.at, &line);) {
        struct directive *d = add_directive(c, &file, line);
        if (!directive_is(d, "include_dir"))
            continue;
        if (is_included) {
            directive_judge(d, VERDICT_NEEDLESS, "Mosquitto ignores it in an included file");
            continue;
        }
        const char *folder = conf_locate(c, d);
        if (!folder)
            continue;
        d->note = findings_format(f, "the files of %s follow", folder);
        for (const char **each = files_list(f, folder, "?*.conf"); *each; each++)
            read_file(c, *each, true);
    }
}

/* ---- the plugins that come with Mosquitto 2.1 ---- */

static bool
is_plugin(const struct directive *d)
{
    return directive_is(d, "plugin") || directive_is(d, "auth_plugin") ||
           directive_is(d, "global_plugin") || directive_is(d, "plugin_load");
}

/* Two plugins do what the directives password_file and acl_file do, so their option becomes that
 * directive.  The plugin stays BLOCKING if there is a second file of that kind, or if the
 * plugin's scope differs from the directive's. */
static void
take_file_plugin(struct mosquitto_conf *c, struct directive *plugin, const char *directive)
{
    const char *option = findings_format(c->findings, "plugin_opt_%s", directive);
    if (!strstr(plugin->value, findings_format(c->findings, "mosquitto_%s.so", directive)) ||
        directive_is(plugin, "plugin_load") || (c->is_per_listener && !plugin->section) ||
        conf_find(c, plugin->section, directive))
        return;
    for (struct directive *d = plugin->next; d && !is_plugin(d); d = d->next)
        if (d->section == plugin->section && directive_is(d, option) &&
            utf8_is_valid(str_of(d->value))) {
            d->written_name = d->name;
            d->name         = directive;
            d->kind         = VALUE_TEXT;
            directive_judge(d, VERDICT_NEEDLESS, "no listener uses it");
            directive_judge(plugin, VERDICT_TAKEN,
                            findings_format(c->findings, "as %s", directive));
            return;
        }
}

static void
take_bundled_plugins(struct mosquitto_conf *c)
{
    for (struct directive *d = c->first; d; d = d->next) {
        if (!is_plugin(d))
            continue;
        take_file_plugin(c, d, "password_file");
        take_file_plugin(c, d, "acl_file");
        if (strstr(d->value, "mosquitto_persist_sqlite.so"))
            directive_judge(d, VERDICT_NEEDLESS, "Hearsay always stores messages and sessions");
    }
}

void
conf_read(struct mosquitto_conf *c, struct findings *f, const char *path)
{
    *c                  = (struct mosquitto_conf){.findings = f, .path = path, .end = &c->first};
    c->default_listener = (struct directive){.at.file = path, .name = "listener", .value = "1883"};
    read_file(c, path, false);
    take_bundled_plugins(c);
}
