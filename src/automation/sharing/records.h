/* records.h - reads the records of shared sections, which server/sections/shared.h describes. */
#ifndef AUTOMATION_SHARING_RECORDS_H
#define AUTOMATION_SHARING_RECORDS_H

#include "front/layer.h"
#include "server/sections/shared.h"

/* All kinds of sections that this layer has can be shared.  The list ends with NULL. */
extern const struct section_module        hook_module, alarm_module, republish_module;
extern const struct section_module *const section_modules[];
/* Returns the module of such a kind, or NULL. */
const struct section_module *section_module_shared(struct str kind);

uint64_t shared_id(struct str kind, struct str name);
/* Appends the one section of the text to `all`, or else the mistake to `problem`.  After a mistake
 * behind the header, it appends both. */
MUST_USE enum err shared_parse(struct str text, struct config_sections *all, struct buf *problem);

/* Visits the shared sections from the oldest write to the newest, so that all brokers take the same
 * section for the one that closes a circle or exceeds a limit. */
void shared_visit(const struct server *s, shared_visitor *visit, void *ctx);

#endif
