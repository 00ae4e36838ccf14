/* filter_cover.h - what one filter has to do with another: of the topics that clients may use, does
 * it match all that the other one does, or any of it?  Both valid by filter.h. */
#ifndef CORE_TOPICS_FILTER_COVER_H
#define CORE_TOPICS_FILTER_COVER_H

#include "base/str.h"

/* Does `wide` match each topic that `filter` matches? */
bool filter_covers(struct str wide, struct str filter);
/* Is there a topic that both match? */
bool filter_overlaps(struct str a, struct str b);

#endif
