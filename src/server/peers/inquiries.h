/* inquiries.h - carries inquiries (front/inquiry.h) and their answers in GROUP frames.
 *
 * Frames arrive while core's effects are being carried out, when nothing may be sent or published.
 * So they are only noted, and a timer does the work. */
#ifndef SERVER_PEERS_INQUIRIES_H
#define SERVER_PEERS_INQUIRIES_H

#include "core/types/types.h"

#define INQUIRY_FRAME "? " /* the text of each such frame begins with this */

struct inquiries;
struct server;

struct inquiries *inquiries_new(struct server *s);
/* The loop must have ended. */
void inquiries_free(struct inquiries *all);
/* Ignores malformed frames, answers that nobody waits for, and questions beyond a limit. */
void inquiries_on_frame(struct inquiries *all, const struct addr *from, struct str text);

#endif
