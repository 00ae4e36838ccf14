/* side_record.h - the retained messages that describe another topic.
 *
 *     $names/TOPIC        the names that the web UI shows for TOPIC
 *     $imports/ID/TOPIC   the names and units that an import has found for it
 *
 * TOPIC is the record's *subject*.  A user who reads or writes the record needs that right to both
 * topics, and deleting the whole subject deletes the record.  A record without a subject, as
 * version 0.4.0 writes them, may describe any topic, so it counts as describing all of them. */
#ifndef CORE_TOPICS_SIDE_RECORD_H
#define CORE_TOPICS_SIDE_RECORD_H

#include "core/topics/filter.h"

#define NAME_TOPICS "$names/"
#define IMPORT_TOPICS "$imports/"

static inline bool
topic_is_side_record(struct str name)
{
    return str_starts(name, STR(NAME_TOPICS)) || str_starts(name, STR(IMPORT_TOPICS));
}

/* Takes the topic of a side record, or a filter for such topics.  The result may be empty. */
static inline struct str
side_record_subject(struct str name)
{
    bool has_more;
    if (str_starts(name, STR(IMPORT_TOPICS)))
        filter_level(&name, &has_more);
    filter_level(&name, &has_more);
    return name;
}

#endif
