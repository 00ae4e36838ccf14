/* marker.h - a small file whose existence records a fact, and that survives a power cut.
 *
 * A marker lives beside a database so that the fact outlasts damage to that database.  It may hold
 * a few bytes of text, but a reader must cope with any text: a full disk or a power cut can leave
 * the marker empty.  Writing and removing wait for the disk, so they are for rare events only. */
#ifndef IO_MARKER_H
#define IO_MARKER_H

#include "base/buf.h"
#include "base/err.h"

/* False only if the marker is known to be absent; one that cannot be read counts as present.
 * Appends as much of its text as fits the limit of `text`, unless that is NULL. */
bool marker_read(const char *dir, const char *name, struct buf *text);

/* Creates the marker or overwrites its text.  IO: errno says why, and the marker may exist without
 * the text. */
MUST_USE enum err marker_write(const char *dir, const char *name, struct str text);

/* OK also if there was no marker.  IO: errno says why. */
MUST_USE enum err marker_remove(const char *dir, const char *name);

#endif
