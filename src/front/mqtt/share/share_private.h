/* share_private.h - the functions that the files of this folder offer each other. */
#ifndef FRONT_MQTT_SHARE_SHARE_PRIVATE_H
#define FRONT_MQTT_SHARE_SHARE_PRIVATE_H

#include "front/mqtt/share/share.h"

/* ---- share.c ---- */

/* These two return NULL if there is no such share. */
struct mqtt_share *share_find(const struct mqtt_server *mqtt, struct str name);
struct mqtt_share *share_find_by_number(const struct mqtt_server *mqtt, uint32_t number);
/* Returns the share `name`, and creates it without members and without a life if necessary.
 * Returns NULL if `name` does not begin with "$share/", or if the broker has too many shares. */
struct mqtt_share *share_find_or_make(struct mqtt_server *mqtt, struct str name);
/* Frees a share that has no local members, and deletes its saved row. */
void share_end(struct mqtt_share *s);
/* Ends the share and returns true if it has no member, and no other broker can have one. */
bool share_end_if_unused(struct mqtt_share *s);
/* Has the share's life and progress saved soon. */
void share_save(struct mqtt_share *s);
/* Proposes a life (life.h) that begins after the messages of `start`.  The share must have none. */
void share_propose(struct mqtt_share *s, const struct vector *start);
/* Gives the share another life, with an empty progress and no active slot. */
void share_replace_life(struct mqtt_share *s, const struct share_life *life);
/* Reports that this broker has changed the share's progress, so that it is saved and announced. */
void share_on_progress(struct mqtt_share *s);
/* Marks a message as finished, and calls share_on_progress() if it was not finished before. */
void share_finish(struct mqtt_share *s, struct mark m);

/* ---- reader.c ---- */

/* Opens the share's reader at the connection `c`, closing any other.  Returns false if `c` may have
 * no further reader. */
bool share_open_reader(struct mqtt_share *s, struct conn *c);
void share_close_reader(struct mqtt_share *s);
/* Adds the reader's position to the share's progress.  Call it before the progress is encoded or
 * merged, and before slots cease to be active. */
void share_update_progress(struct mqtt_share *s);
/* Reports that the reader must go back for messages of `slots`, if any of them is active here. */
void share_on_returned(struct mqtt_share *s, uint64_t slots);
/* Writes waiting messages to the members, until none is waiting or no member can take one. */
void share_deliver(struct mqtt_share *s);

/* ---- steps.c ---- */

/* Schedules a step of the share within `ms` milliseconds.  A step reviews the held messages,
 * updates the claims, sends the statuses that are due, and delivers. */
void share_schedule_step(struct mqtt_share *s, uint64_t ms);

#endif
