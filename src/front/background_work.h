/* background_work.h - work that would take the loop's thread too long, such as reading a message of
 * 16 MiB out of JSON.  Nobody else may use what it works on until it is done. */
#ifndef FRONT_BACKGROUND_WORK_H
#define FRONT_BACKGROUND_WORK_H

#include "base/buf.h"

struct server;

enum { BACKGROUND_WORK_BYTES = 256 << 10 }; /* a shorter text is read at once */

struct background_work {
    void (*run)(struct background_work *w);  /* on another thread */
    void (*done)(struct background_work *w); /* on the loop's, and always: its user may be gone */
};

void server_start_background_work(struct server *s, struct background_work *w);
/* Empties a buffer and gives its memory back: if that is much, on another thread, since the system
 * takes milliseconds for it. */
void server_free_buf(struct server *s, struct buf *b);

#endif
