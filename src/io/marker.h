/* marker.h - a small file whose existence records a fact, and that survives a power cut.
 *
 * A marker lives beside a database so that the fact outlasts damage to that database.  It may hold
 * a few bytes of text, but the caller must cope with any text: a full disk or a power cut can leave
 * the marker empty.  Writing and removing wait for the disk, so they are for rare events only. */
#ifndef IO_MARKER_H
#define IO_MARKER_H

#include "base/buf.h"
#include "base/err.h"

/* Returns whether the marker `name` exists in the folder `dir`.  The result is false only if the
 * marker or the folder is known to be absent; a marker that cannot be read counts as present.
 * Unless `text` is NULL, the function appends the marker's text to it.  If reading fails, or the
 * text exceeds the buffer's limit, the function appends only a part or nothing, and still returns
 * true. */
bool marker_read(const char *dir, const char *name, struct buf *text);

/* Creates the marker `name` in the existing folder `dir`, or overwrites its text, and syncs the
 * file and the folder.  A new file gets mode 0640, less the umask.  `text` may be empty, and its
 * size is not limited.  Returns OK, or IO with errno set; after IO, the marker may exist with a
 * part of its text or none. */
MUST_USE enum err marker_write(const char *dir, const char *name, struct str text);

/* Removes the marker and syncs the folder.  Returns OK, also if there was no marker, or IO with
 * errno set.  After IO, the marker may still exist, or reappear after a power cut. */
MUST_USE enum err marker_remove(const char *dir, const char *name);

#endif
