/* section_move.h - rewrites a section for a sensor that has been replaced.
 *
 * A rename carries only the history over, so an alarm would go on watching a topic that never gets
 * another message.  For the replacement of shed/a#temp by shed/b#t, this module proposes:
 *
 *     topic = shed/a                 topic = shed/b
 *     when = value('temp') < 1       when = value('t') < 1
 *
 * The module changes nothing.  Clients save its result like any other change of a section. */
#ifndef AUTOMATION_SHARING_SECTION_MOVE_H
#define AUTOMATION_SHARING_SECTION_MOVE_H

#include "server/config/config_sections.h"

enum { REPLACEMENTS_MAX = 128 };

struct value_name {
    struct str topic, field; /* `field.p` is NULL for the whole topic */
};

/* The replacement of a field wins over that of its topic. */
struct replacements {
    uint32_t count;
    struct replacement {
        struct value_name from, to; /* `to.topic` is empty if the value has no successor */
    } at[REPLACEMENTS_MAX];
};

/* Returns false if the section needs no change.  Otherwise, it appends the changed section to
 * `text` with its secrets hidden, and sets *problem to NULL, or to why that text will not do. */
bool section_move(const struct config_section *section, const struct replacements *all,
                  struct buf *text, const char **problem);

#endif
