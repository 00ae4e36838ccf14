#include "automation/sharing/records.h"

#include "base/mem.h"
#include "base/utf8.h"
#include "front/take.h"
#include "server/sections/reconciler.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

#include <stdlib.h>

const struct section_module *const section_modules[] = {&hook_module, &alarm_module,
                                                        &republish_module, NULL};

const struct section_module *
section_module_shared(struct str kind)
{
    for (const struct section_module *const *m = section_modules; *m; m++)
        if (str_eq(kind, str_of((*m)->kind)))
            return *m;
    return NULL;
}

uint64_t
shared_id(struct str kind, struct str name)
{
    return 3 * hash64(kind) + hash64(name);
}

static const char *
add_line(struct config_sections *own, const struct config_line *l)
{
    if (l->type == CONFIG_COMMENT)
        return NULL;
    if (!section_module_shared(str_of(l->kind->name)) ||
        (l->type == CONFIG_HEADER && own->count > 0))
        return "give a JSON object of the options, or one alarm, republish section or hook in the "
               "form of the file";
    if (!utf8_is_valid(l->value))
        return "the value is not UTF-8";
    return l->problem ? l->problem : config_sections_add_line(own, l, NULL, NULL);
}

enum err
shared_parse(struct str text, struct config_sections *all, struct buf *problem)
{
    struct config_sections own   = {0};
    struct config_line     line  = {0};
    const char            *wrong = NULL;
    for (struct str rest = text; !wrong && config_next_line(&rest, &line);)
        wrong = text.n - rest.n > SHARED_BYTES_MAX ? SHARED_TOO_LARGE : add_line(&own, &line);
    if (wrong)
        buf_sayf(problem, "line %d of the section: %s", line.number, wrong);
    if (own.count > 0)
        config_sections_append(all, own.at[0]);
    config_sections_free(&own);
    return wrong ? ERR_INVALID : ERR_OK;
}

static int
compare_writes(const void *x, const void *y)
{
    const struct section_record *a = *(void *const *)x, *b = *(void *const *)y;
    return a->lamport != b->lamport ? (a->lamport > b->lamport ? 1 : -1)
                                    : (a->stream > b->stream) - (a->stream < b->stream);
}

void
shared_visit(const struct server *s, shared_visitor *visit, void *ctx)
{
    void **records = mem_new(sizeof *records);
    size_t count   = 0;
    LIST_EACH(node, &s->sections->records[SECTION_SHARED])
    {
        if (str_eq(buf_str(&LIST_OF(node, struct section_record, link)->body), STR(SHARED_REMOVED)))
            continue;
        records          = mem_resize(records, (count + 1) * sizeof *records);
        records[count++] = LIST_OF(node, struct section_record, link);
    }
    qsort(records, count, sizeof *records, compare_writes);
    for (size_t i = 0; i < count; i++) {
        const struct section_record *r       = records[i];
        struct config_sections       one     = {0};
        struct buf                   problem = {0};
        if (shared_parse(buf_str(&r->body), &one, &problem) != ERR_OK && one.count == 0)
            tracef(TRACE_WARN, "a shared section is of an unknown kind: upgrade this broker");
        if (str_holds(buf_str(&r->body), STR(SHARED_DAMAGED)))
            buf_sayf(&problem,
                     "its record is damaged: check the disk, and write the section again");
        if (one.count > 0 && shared_id(str_of(one.at[0]->kind), str_of(one.at[0]->name)) == r->id)
            visit(ctx, one.at[0], &problem);
        config_sections_free(&one);
        buf_fini(&problem);
    }
    mem_free(records);
}
