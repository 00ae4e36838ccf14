/* sharing.c - serves the requests of automation/sharing/sharing.h.
 *
 * A change touches nothing in memory.  It publishes a record, and takes effect when that is on
 * disk, in the same way as a change from another broker. */
#include "automation/sharing/sharing.h"

#include "front/access.h"
#include "front/releases.h"
#include "front/render.h"
#include "server/access/access_private.h"
#include "automation/alarms/flaws.h"
#include "server/core_access.h"
#include "server/sections/reconciler.h"
#include "server/sections/sections.h"
#include "automation/sharing/records.h"
#include "automation/sharing/section_text.h"

#include <stdio.h>
#include <stdlib.h>

static uint64_t
version_of(uint64_t lamport, uint64_t stream)
{
    return (lamport + stream) << 1 | 1;
}

static bool
holds_section(const struct section_record *r)
{
    return r && str_starts(buf_str(&r->body), STR("["));
}

uint64_t
server_section_version(const struct server *s, struct str kind, struct str name)
{
    const struct section_record *r = sections_find(s, SECTION_SHARED, shared_id(kind, name));
    return holds_section(r) ? version_of(r->lamport, r->stream) : 0;
}

/* Returns the shared section, which `owner` then holds, or else the file's, or NULL. */
static struct config_section *
find_section(const struct server *s, struct str kind, struct str name,
             struct config_sections *owner)
{
    const struct section_module *module  = section_module_shared(kind);
    struct buf                   problem = {0};
    if (!module)
        return NULL;
    (void)!shared_parse(sections_get(s, SECTION_SHARED, shared_id(kind, name)), owner, &problem);
    buf_fini(&problem);
    return config_sections_find(owner->count > 0 ? owner : &s->config->sections, module->kind,
                                name);
}

/* ---- reading ---- */

void
server_list_section_kinds(struct buf *out)
{
    const char *comma = "";
    render(out, STR("{\"kinds\":["));
    for (const struct section_module *const *m = section_modules; *m; m++) {
        buf_sayf(out, "%s{\"kind\":\"%s\",\"options\":[", comma, (*m)->kind);
        section_render_kind((*m)->kind, out);
        render(out, STR("]}"));
        comma = ",";
    }
    render(out, STR("]}"));
}

/* Returns what this broker does with the section.  *error may get the reason. */
static const char *
find_status(const struct server *s, const struct config_section *section, const char **error)
{
    if (section->file)
        return "active";
    if (config_sections_find(&s->config->sections, section->kind, str_of(section->name)))
        return "overridden";
    *error = s->config->shared_sections ? reconciler_problem(s, section) : shared_obstacle(s);
    return !s->config->shared_sections ? "ignored" : *error ? "broken" : "active";
}

static void
list_section(const struct server *s, const struct config_section *section, struct buf *out)
{
    const char *error = NULL, *status = find_status(s, section, &error);
    struct str  name = str_of(section->name);
    struct buf  text = {0};
    buf_sayf(out, "{\"kind\":\"%s\",\"name\":\"%s\",\"source\":\"%s\",\"status\":\"%s\"",
             section->kind, section->name, section->file ? "file" : "cluster", status);
    if (!section->file) {
        render(out, STR(",\"version\":"));
        render_hex(out, server_section_version(s, str_of(section->kind), name));
    }
    if (error)
        render_string(out, "error", str_of(error));
    render(out, STR(",\"options\":"));
    section_render_options(section, out);
    render(out, STR(",\"text\":"));
    section_write_shown(section, &text);
    render_text(out, buf_str(&text));
    buf_fini(&text);
    render(out, STR("}"));
}

static void
collect_section(void *all, struct config_section *section, struct buf *problem)
{
    (void)problem;
    config_sections_append(all, section);
}

static int
compare_names(const void *x, const void *y)
{
    const struct config_section *a = *(struct config_section *const *)x;
    const struct config_section *b = *(struct config_section *const *)y;
    int order = a->kind != b->kind ? strcmp(a->kind, b->kind) : strcmp(a->name, b->name);
    return order != 0 ? order : !a->file - !b->file;
}

void
server_list_sections(const struct server *s, struct buf *out)
{
    struct config_sections all = {0};
    shared_visit(s, collect_section, &all);
    for (uint32_t i = 0; i < s->config->sections.count; i++)
        if (section_module_shared(str_of(s->config->sections.at[i]->kind)))
            config_sections_append(&all, s->config->sections.at[i]);
    if (all.count > 0)
        qsort(all.at, all.count, sizeof(struct config_section *), compare_names);
    render(out, STR("{\"sections\":["));
    for (uint32_t i = 0; i < all.count; i++) {
        render(out, i > 0 ? STR(",") : STR(""));
        list_section(s, all.at[i], out);
    }
    render(out, STR("]"));
    if (shared_obstacle(s))
        render_string(out, "not_sharing", str_of(shared_obstacle(s)));
    render(out, STR("}"));
    config_sections_free(&all);
}

bool
server_show_section(const struct server *s, struct str kind, struct str name, struct buf *out)
{
    struct config_sections       owner   = {0};
    const struct config_section *section = find_section(s, kind, name, &owner);
    bool                         exists  = section;
    if (exists)
        section_render_options(section, out);
    config_sections_free(&owner);
    return exists;
}

/* ---- changing ---- */

static enum section_answer
refuse(enum section_answer answer, struct buf *problem, const char *text)
{
    render(problem, str_of(text));
    return answer;
}

enum section_answer
server_admit_section_change(struct conn *c, struct buf *problem)
{
    struct server *s = c->server;
    if (!server_broker(s))
        return refuse(SECTION_UNSUPPORTED, problem, shared_obstacle(s));
    const char *older = server_find_older_member(s, RELEASE_0_4_0);
    if (s->config->shared_sections && older)
        return refuse(SECTION_OLDER_BROKER, problem, older);
    if (shared_obstacle(s))
        return refuse(SECTION_NOT_SHARING, problem, shared_obstacle(s));
    if (!sections_are_loaded(s))
        return refuse(SECTION_NOT_READY, problem,
                      "this broker does not have the sections of its cluster yet: try again soon");
    const struct conn *writer = pool_find(&s->conns.pool, s->sections->shared_writer);
    if (!writer || conn_is_closing(writer))
        return SECTION_ACCEPTED;
    login_wait(c, server_now(s));
    return SECTION_WAITS;
}

/* Makes change->record from the body.  `all` gets the sections that are read on the way. */
static enum err
write_record(const struct server *s, const char *kind, struct section_change *change,
             struct config_sections *all)
{
    const struct config_section *old  = find_section(s, change->kind, change->name, all);
    struct config_section        head = {.kind = kind};
    struct buf                   text = {0}, *problem = &change->problem;
    enum err                     e = ERR_OK;
    memcpy(head.name, change->name.p, change->name.n);
    if (str_starts(str_trim(change->body), STR("[")))
        render(&text, change->body);
    else
        e = section_write_json(&head, change->body, &text, problem);
    if (e == ERR_OK)
        e = shared_parse(buf_str(&text), all, problem);
    buf_fini(&text);
    if (e != ERR_OK)
        return e;
    const struct config_section *sent = all->at[all->count - 1];
    if (strcmp(sent->kind, kind) != 0 || strcmp(sent->name, head.name) != 0)
        return config_section_refuse(&head, NULL, problem,
                                     "the body has the header of another section than the path");
    e = section_write_whole(sent, old, &change->record, problem);
    return e == ERR_OK ? shared_parse(buf_str(&change->record), all, problem) : e;
}

static uint32_t
count_shared(const struct server *s)
{
    uint32_t count = 0;
    LIST_EACH(node, &s->sections->records[SECTION_SHARED])
    {
        count += holds_section(LIST_OF(node, struct section_record, link));
    }
    return count;
}

/* An older member would show the section as broken, and could not take it over. */
static enum err
check_releases(const struct server *s, const struct section_module *module,
               const struct config_section *section, struct buf *problem)
{
    const struct section_option *newest = config_section_newest_option(section, module->options);
    const char                  *older = newest ? server_find_older_member(s, newest->since) : NULL;
    if (!older)
        return ERR_OK;
    config_section_refuse(section, newest->name, problem, "%s", older);
    return ERR_STALE;
}

enum section_answer
server_check_section_change(struct server *s, struct section_change *change)
{
    const struct section_module *module  = section_module_shared(change->kind);
    struct buf                  *problem = &change->problem;
    bool exists = server_section_version(s, change->kind, change->name) != 0;
    if (!module)
        return refuse(SECTION_WRONG, problem,
                      "the kind must be alarm, republish or hook; other sections stay in files");
    if (!config_section_is_name(change->name))
        return refuse(SECTION_WRONG, problem,
                      "the section needs a name of 1 to 48 letters, digits, '-', '_' or '.'");
    if (change->is_removal && !exists)
        return refuse(SECTION_MISSING, problem,
                      config_sections_find(&s->config->sections, module->kind, change->name)
                          ? "this section is not shared: remove it from the broker's file"
                          : SECTION_MISSING_TEXT);
    if (change->is_removal) {
        render(&change->record, STR(SHARED_REMOVED));
        return SECTION_ACCEPTED;
    }
    if (!exists && count_shared(s) >= SHARED_MAX)
        return refuse(SECTION_TOO_MANY, problem, SHARED_TOO_MANY);

    struct config_sections all = {0};
    enum err               e   = write_record(s, module->kind, change, &all);
    if (e == ERR_OK)
        e = reconciler_try(s, all.at[all.count - 1], problem);
    if (e == ERR_OK)
        e = automation_find_flaw(s->config, all.at[all.count - 1], problem);
    if (e == ERR_OK)
        e = check_releases(s, module, all.at[all.count - 1], problem);
    config_sections_free(&all);
    change->option = config_section_refused_option(buf_str(problem));
    if (e != ERR_OK)
        return e == ERR_STALE ? SECTION_OLDER_BROKER : SECTION_WRONG;
    struct str stored = sections_get(s, SECTION_SHARED, shared_id(change->kind, change->name));
    return str_eq(stored, buf_str(&change->record)) ? SECTION_UNCHANGED : SECTION_ACCEPTED;
}

enum err
server_change_section(struct conn *c, const struct section_change *change, uint64_t ref)
{
    char headers[RECORD_KEY_BYTES_MAX];
    snprintf(headers, sizeof headers, RECORD_LINE SHARED_RECORDS "%016llx\n",
             (unsigned long long)shared_id(change->kind, change->name));
    const struct publish_args args = publish_record_args(str_of(headers), buf_str(&change->record));
    enum err                  e    = server_publish(c, &args, ref);
    if (e != ERR_OK)
        return e;
    c->server->sections->shared_writer = pool_handle(c);
    tracef(TRACE_INFO, "%.*s %s the shared section [%.*s \"%.*s\"]",
           STR_ARG(conn_user(c).n > 0 ? conn_user(c) : STR("the local administrator")),
           change->is_removal ? "removes" : "writes", STR_ARG(change->kind), STR_ARG(change->name));
    return ERR_OK;
}

uint64_t
server_end_section_change(struct conn *c, const struct outcome *o)
{
    c->server->sections->shared_writer = 0;
    return version_of(o->lamport, o->mark.stream);
}
