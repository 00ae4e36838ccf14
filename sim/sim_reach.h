/* sim_reach.h - who could tell whom what it has, and since when: what the oracle may ask of it. */
#ifndef SIM_SIM_REACH_H
#define SIM_SIM_REACH_H

#include "sim/sim_part.h"

/* A connection opened; it ends, or one of its nodes is paused. */
void reach_begin(const struct sim *s, struct sim_conn *c);
void reach_end(struct sim *s, struct sim_conn *c);
/* All those of a node. */
void reach_node(struct sim *s, uint32_t i, bool good);
/* Could broker k tell broker i all that it had, since then? */
bool reach_since(const struct sim *s, uint32_t i, uint32_t k, uint64_t since_ms);
/* S9: i no longer waits for this.  Was anybody linked meanwhile who had told that it has it? */
void reach_waived(struct sim *s, uint32_t i, struct mark m);
/* S12: i takes a gap.  Is anybody linked who has some of it, and had told so? */
void reach_gone(struct sim *s, uint32_t i, const struct batch *gap);
/* S12: broker i tells a subscriber that a message is gone, of which it has the digest.  Could a
 * linked member have supplied the text? */
void reach_text(struct sim *s, uint32_t i, const struct batch *digest);

#endif
