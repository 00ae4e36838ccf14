/* reconciler.h - makes the running hooks, bridges, alarms and republish sections match the wanted
 * ones.
 *
 * The first step prepares a *plan*: it compiles each wanted section, reads its files and checks the
 * limits.  That step may fail, and changes nothing.  The second step applies the plan, and cannot
 * fail.  A section is known by its kind and name, so a changed one keeps its position and states.
 */
#ifndef SERVER_SECTIONS_RECONCILER_H
#define SERVER_SECTIONS_RECONCILER_H

#include "base/map.h"
#include "server/config/config_sections.h"
#include "server/sections/rule.h"

struct config;
struct server;

struct planned_section {
    const struct section_module *module;
    void *prepared; /* belongs to the plan while `is_new`, and otherwise to `running` */
    void *running;  /* NULL until the section has been added */
    bool  is_new;
};

struct section_plan {
    struct config_sections  sections;
    struct planned_section *at;           /* one for each section */
    struct map              by_name;      /* holds 1 + the index of each section */
    uint32_t                shared_count; /* the last sections, which belong to the cluster */
};

/* The rules of one section that carry messages from one place to another.  A place is ROUTE_HERE,
 * or the index in the plan of the first section with that far side. */
#define ROUTE_HERE UINT32_MAX
struct section_route {
    const struct config_section *section;
    const char                  *option;
    struct bridge_rules          rules; /* the array is the route's own */
    uint32_t                     from, to;
    uint32_t                     level_count; /* levels that the section appends to each topic */
    bool                         is_bridge;
};

/* The operations that the reconciler needs for one kind of section. */
struct section_module {
    const char *kind;
    /* Returns the compiled section, or NULL after it has appended the mistake to `problem`. */
    void *(*prepare)(const struct server *s, struct config_section *section, struct buf *problem);
    void (*discard)(void *prepared);
    /* Takes over `prepared`, and returns the running section.  `running` is NULL for a new one. */
    void *(*apply)(struct server *s, void *running, void *prepared);
    void (*remove)(struct server *s, void *running);
    /* Optional.  Called after a plan has been applied. */
    void (*settle)(struct server *s);
    /* Optional.  Returns NULL, or says which limit the plan's sections of this kind exceed. */
    const char *(*check_limits)(const struct section_plan *plan);
    const struct section_option *options; /* NULL if sections of this kind cannot be shared */
    bool     reads_files;                 /* so a reload prepares even an unchanged section again */
    uint32_t rank; /* the kinds are planned and shown in this order, from 0 */
    /* Optional.  Fills in the routes of the plan's section `index`, and returns their number. */
    uint32_t (*list_routes)(const struct section_plan *plan, uint32_t index,
                            const struct config *config, struct section_route route[2]);
    /* Optional.  Appends at most one section that the options ask for, or refuses them. */
    enum err (*add_built_in)(const struct server *s, struct config_sections *all,
                             struct buf *problem);
    /* Optional.  Returns NULL, or why a new shared section may not have this name. */
    const char *(*check_shared_name)(const char *name);
};

void reconciler_open(struct server *s);
/* Prepares a plan for the server's configuration, or returns INVALID and appends to `problem`. */
MUST_USE enum err reconciler_prepare(struct server *s, struct buf *problem);
/* Adds the shared sections (shared.h) to that plan, and applies it.  The engine must be open. */
void reconciler_apply(struct server *s);
/* Applies the shared sections again in the next turn, without reading any file. */
void reconciler_on_shared(struct server *s);
/* Checks whether the section would run as a shared one, replacing any with the same name. */
MUST_USE enum err reconciler_try(struct server *s, struct config_section *section,
                                 struct buf *problem);
/* Returns why the shared section of this kind and name is broken, or NULL. */
const char *reconciler_problem(const struct server *s, const struct config_section *section);
/* The modules free their running sections themselves. */
void reconciler_free(struct server *s);

/* Returns INVALID, and describes the loop in `problem`, if a message would go in a circle through a
 * section from index `first` on.  loops.c implements it. */
MUST_USE enum err section_plan_check_loops(const struct section_plan *plan, uint32_t first,
                                           const struct config *config, struct buf *problem);

/* Returns the hooks, bridges, alarms and republish sections that are in force. */
const struct config_sections *server_sections(const struct server *s);

#endif
