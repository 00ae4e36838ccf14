/* broker_retirement.h - lets the server lengthen the quiet time after which streams retire. */
#ifndef CORE_BROKER_RETIREMENT_H
#define CORE_BROKER_RETIREMENT_H

#include <stdint.h>

struct broker;

/* Sets the quiet time that the broker states for its retired streams, and demands of its peers'.
 * `ms` is at least `retire_ms` of the configuration, by which the broker still ends its own
 * streams.  Call it between two steps. */
void broker_set_retire_ms(struct broker *b, uint64_t ms);

#endif
