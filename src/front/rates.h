/* rates.h - gives the fronts the broker's recent load, which server/rates.h samples. */
#ifndef FRONT_RATES_H
#define FRONT_RATES_H

#include "front/front.h"

/* Appends the JSON object that answers GET /rates (docs/operation/PAGE.md). */
void server_render_rates(const struct server *s, struct buf *out);

#endif
