/* point_page.h - the page with which a meter imports one point (history/store/points.h). */
#ifndef SIM_WHOLE_CLIENTS_POINT_PAGE_H
#define SIM_WHOLE_CLIENTS_POINT_PAGE_H

#include "base/buf.h"

/* Appends the page.  In its point, the field "all" has the number, and `field` has 1. */
void point_page_write(struct buf *page, const char *topic, int64_t ms, uint32_t number,
                      const char *field);
/* Takes the body of the message that carries such a point, and appends that `field`.  Returns false
 * if the body is damaged. */
bool point_page_read_field(struct str body, struct buf *field);

#endif
