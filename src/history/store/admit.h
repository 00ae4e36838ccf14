/* admit.h - decides which offered points the statistics can keep. */
#ifndef STORE_STATISTICS_ADMIT_H
#define STORE_STATISTICS_ADMIT_H

#include "history/decode/offer.h"

struct statistics;

/* Refuses the points that are too old, lie in a bare hour, or need a series beyond a limit.  The
 * series of the others are made at once, so that no other writer takes their room.  Texts that no
 * query would find also give a refusal, but leave their point admitted. */
void statistics_admit(struct statistics *st, struct offer *offer);

#endif
