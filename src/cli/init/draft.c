#include "cli/init/draft.h"

#include "base/text.h"
#include "server/config/config_row.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void
draft_fini(struct draft *d)
{
    arena_fini(&d->arena);
}

const char *
draft_format(struct draft *d, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    size_t bytes = (size_t)vsnprintf(NULL, 0, format, ap) + 1;
    va_end(ap);
    char *text = arena_take(&d->arena, bytes);
    va_start(ap, format);
    vsnprintf(text, bytes, format, ap);
    va_end(ap);
    return text;
}

/* ---- reading ---- */

static bool
is_header_of(const struct draft_line *l, const char *kind)
{
    return l->text && strcmp(l->kind->name, kind) == 0;
}

void
draft_append(struct draft *d, struct str text)
{
    struct draft_line **end = &d->first, *header = NULL;
    for (; *end; end = &(*end)->next)
        header = (*end)->header;
    for (struct config_line line             = {.kind = header ? header->kind : NULL};
         config_next_line(&text, &line); end = &(*end)->next) {
        struct str  value = text_clean_value(line.value);
        const char *name = config_normalize_name(line.name, arena_take(&d->arena, line.name.n + 1));
        *end             = arena_take(&d->arena, sizeof **end);
        if (line.type == CONFIG_HEADER)
            header = line.kind->form == CONFIG_BROKER ? NULL : *end;
        **end = (struct draft_line){
            .text   = draft_format(d, "%.*s", STR_ARG(line.text)),
            .name   = str_starts(str_of(name), STR("hearsay-")) ? name + strlen("hearsay-") : name,
            .value  = value.n > 0 ? draft_format(d, "%.*s", STR_ARG(value)) : "",
            .header = header,
            .kind   = line.kind};
    }
}

/* Returns the path that the broker's own reader has found in the line with that number. */
static const char *
find_path(const struct config *c, const struct draft_line *l, int number)
{
    const struct config_row *r = l->header ? NULL : config_row_named(l->name);
    if (r)
        return *(char *const *)(const void *)((const char *)c + r->value);
    for (uint32_t i = 0; i < c->sections.count; i++)
        for (uint32_t k = 0; k < c->sections.at[i]->setting_count; k++)
            if (c->sections.at[i]->setting[k].line == number)
                return c->sections.at[i]->setting[k].path;
    return l->value;
}

bool
draft_read(struct draft *d, const struct place *p)
{
    char          command[] = "broker", option[] = "--config", path[sizeof SERVICE_CONFIG];
    char *const   argv[]  = {command, option, path};
    struct buf    problem = {0};
    struct config c;
    if (access(p->config, F_OK) != 0 && errno == ENOENT)
        return place_say(p,
                         "there is no '%s' in '%s': name the broker's folder with --dir, or give "
                         "--service for the service. 'hearsay init' sets up a new broker",
                         INIT_CONFIG, p->is_service ? "/etc/hearsay" : p->dir);
    snprintf(path, sizeof path, "%s", p->config);
    bool ok = config_load(&c, 3, argv, config_getenv_home_only, &problem) == CONFIG_RUN ||
              place_say(p, "%.*s", STR_ARG(buf_str(&problem)));
    if (ok)
        draft_append(d, str_of(c.file_text));
    int number = 1;
    for (struct draft_line *l = d->first; l; l = l->next, number++)
        if (draft_names_file(l) || draft_is_option(l, "data"))
            l->value = draft_format(d, "%s", find_path(&c, l, number));
    config_free(&c);
    buf_fini(&problem);
    return ok;
}

struct str
draft_text(struct draft *d)
{
    struct buf all = {0};
    for (const struct draft_line *l = d->first; l; l = l->next)
        if (l->text)
            buf_sayf(&all, "%s\n", l->text);
    struct str text = arena_copy(&d->arena, buf_str(&all));
    buf_fini(&all);
    return text;
}

/* ---- single lines ---- */

bool
draft_is_option(const struct draft_line *l, const char *name)
{
    return l->text && !l->header && strcmp(l->name, name) == 0;
}

bool
draft_is_listener_address(const struct draft_line *l)
{
    return l->text && l->header && is_header_of(l->header, "listener") &&
           strcmp(l->name, "address") == 0;
}

bool
draft_is_of_own_listener(const struct draft_line *l)
{
    const char *name =
        l->header && is_header_of(l->header, "listener") ? strchr(l->header->text, '"') : NULL;
    return name && str_starts(str_of(name), STR("\"own-"));
}

bool
draft_is_own_option(const struct draft_line *l)
{
    const struct config_row *r = l->text && !l->header ? config_row_named(l->name) : NULL;
    return r && r->scope != COPIED;
}

void
draft_drop_own_comments(struct draft *d)
{
    for (struct draft_line *l = d->first; l; l = l->next) {
        if (!l->text || l->name[0] != '\0')
            continue;
        struct draft uncommented = {0};
        draft_append(&uncommented, str_of(l->text + strspn(l->text, "#; \t")));
        const struct draft_line *option = uncommented.first;
        if (option && draft_is_own_option(option) && config_row_named(option->name)->scope == OWN &&
            option->value[0] != '\0')
            draft_change(d, l, NULL);
        draft_fini(&uncommented);
    }
}

bool
draft_names_file(const struct draft_line *l)
{
    if (!l->text || l->value[0] == '\0')
        return false;
    if (l->header)
        return str_holds(str_of(l->name), STR("-file")) || strcmp(l->name, "credentials") == 0 ||
               (strcmp(l->name, "key") == 0 && is_header_of(l->header, "jwt"));
    const struct config_row *r = config_row_named(l->name);
    return r && strcmp(r->shape, "FILE") == 0 && r->scope == COPIED;
}

void
draft_change(struct draft *d, struct draft_line *l, const char *value)
{
    if (!value) {
        l->text = NULL;
        return;
    }
    l->value = value;
    l->text  = draft_format(d, strpbrk(value, "#;") ? "%s = \"%s\"" : "%s = %s", l->name, value);
}

/* ---- options of the broker ---- */

const char *
draft_get(const struct draft *d, const char *name)
{
    for (const struct draft_line *l = d->first; l; l = l->next)
        if (draft_is_option(l, name))
            return l->value;
    const struct config_row *r = config_row_named(name);
    return r ? r->fallback : "";
}

bool
draft_is_on(const struct draft *d, const char *name)
{
    bool is_on;
    return text_to_flag(str_of(draft_get(d, name)), &is_on) && is_on;
}

const char *
draft_data_dir(struct draft *d)
{
    const char *data = draft_get(d, "data");
    return data[0] != '\0'
               ? data
               : draft_format(d, "hearsay-data/%s-%s", draft_get(d, "host"), draft_get(d, "port"));
}

/* A new option follows the last one that comes before the first section. */
static void
insert_option(struct draft *d, const char *name, const char *value)
{
    struct draft_line **at = &d->first, *added = arena_take(&d->arena, sizeof *added);
    for (struct draft_line *l = d->first; l && !l->header; l = l->next)
        if (l->name[0] != '\0')
            at = &l->next;
    *added = (struct draft_line){.name = name, .next = *at};
    *at    = added;
    draft_change(d, added, value);
}

void
draft_set(struct draft *d, const char *name, const char *value)
{
    for (struct draft_line *l = d->first; l; l = l->next)
        if (draft_is_option(l, name)) {
            draft_change(d, l, value);
            value = NULL;
        }
    if (value)
        insert_option(d, name, value);
}

void
draft_add(struct draft *d, const char *name, const char *item)
{
    for (const struct draft_line *l = d->first; l; l = l->next)
        for (struct str rest = str_of(l->value), has;
             draft_is_option(l, name) && text_next_item(&rest, &has);)
            if (str_eq_nocase(has, str_of(item)))
                return;
    insert_option(d, name, item);
}

/* ---- addresses ---- */

bool
draft_parse_address(struct draft *d, struct str text, struct draft_address *out)
{
    size_t   start = text.n;
    uint64_t port;
    while (start > 0 && text.p[start - 1] != ':')
        start--;
    struct str host = str_cut(text, 0, start > 0 ? start - 1 : 0);
    if (str_starts(text, STR("unix:")) || !str_to_u64(str_cut(text, start, text.n), &port) ||
        port > UINT16_MAX)
        return false;
    if (str_starts(host, STR("[")))
        host = str_cut(host, 1, host.n - 1);
    *out = (struct draft_address){draft_format(d, "%.*s", STR_ARG(host)), (long)port};
    return true;
}

const char *
draft_format_address(struct draft *d, struct draft_address a)
{
    return a.host[0] == '\0'
               ? draft_format(d, "%ld", a.port)
               : draft_format(d, strchr(a.host, ':') ? "[%s]:%ld" : "%s:%ld", a.host, a.port);
}

bool
draft_is_any_host(const char *host)
{
    return host[strspn(host, "*0.:")] == '\0';
}
