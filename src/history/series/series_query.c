#include "history/series/series_query.h"

#include "core/types/types_text.h"

#include <stdio.h>

void
series_explain_outdated(struct span times, char text[OUTDATED_WARNING_BYTES])
{
    char from[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    wall_text((struct wall){times.from}, from);
    wall_text((struct wall){times.until}, until);
    snprintf(text, OUTDATED_WARNING_BYTES,
             "some hours from %s to %s are outdated, because they changed after their single "
             "readings were gone, and no other broker has supplied the new sums",
             from, until);
}
