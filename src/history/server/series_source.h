/* series_source.h - makes a read of front/range.h fill a set of series.
 *
 * The range's `source_ctx` is the struct series_set to which the visitor adds.  The set
 * leaves out removed readings, and the visitor gets the messages of renamed topics under
 * their new names. */
#ifndef HISTORY_SERVER_SERIES_SOURCE_H
#define HISTORY_SERVER_SERIES_SOURCE_H

#include "front/range.h"

/* `uses_statistics` needs a set with rules, and a read of one filter.  The statistics then fill the
 * set first, and the visitor gets only the messages that it lacks, whatever the range's times are.
 */
const struct range_source *series_source(bool uses_statistics);

#endif
