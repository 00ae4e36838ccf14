/* groups_settings.h - keeps the changes that two sides of a cut make to different options of a
 * group.
 *
 * A definition has all options, and only one definition wins.  So in a cluster, a change also
 * writes a record "group/ID/OPTION" with the body "GENERATION VALUE" for each option that it
 * changes, directly before its definition.  Such a definition is *partial*: it has merely copied
 * the other options, and yields to all of these records.  Any other definition replaces the earlier
 * ones.  A rewind or a restated definition changes no option, so the record "group/ID/restated"
 * makes it partial.  A creation counts as a change of the default options, and is always partial,
 * because the other side may have the group already.
 *
 * Releases up to 0.4.0 ignore the records, and their definitions are never partial. */
#ifndef CORE_GROUPS_GROUPS_SETTINGS_H
#define CORE_GROUPS_GROUPS_SETTINGS_H

#include "core/groups/groups.h"

/* The options that may change have the indexes below GROUP_RESTATED. */
enum { GROUP_RESTATED = 5, GROUP_SETTINGS };

struct group_settings {
    struct group_options defined; /* those of the definition */
    struct group_setting {
        uint64_t    generation, value, lamport;
        struct mark mark; /* stream 0: there is no record */
    } at[GROUP_SETTINGS];
};

/* Returns true, and appends the record of the option with this index, if the definition has to be
 * preceded by one.  When the group ends, that record is a deletion. */
bool groups_write_setting(struct groups *gs, const struct group_definition *definition,
                          uint32_t index, struct buf *headers, struct buf *body);

/* ---- for the rest of this folder ---- */

/* Applies the record, if it is that of an option. */
void settings_on_record(struct groups *gs, const struct record *r);
/* Sets the group's options from g->settings. */
void settings_apply(struct group *g);
/* Compares only the options that a definition carries, since restating it changes no others. */
bool settings_differ_from_definition(const struct group *g);

#endif
