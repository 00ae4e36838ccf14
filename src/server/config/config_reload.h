/* config_reload.h - reads the options of a running broker again.
 *
 * An editor that saves on a full disk leaves an empty file, or the beginning of one.  Such a file
 * is valid, and would mean "all defaults": no key, no login, and 30 days of history.  So a reload
 * compares the file with the one that it accepted last, and refuses it if it has become empty or
 * ends in the middle of a former line.
 *
 * A file that is cut off between two lines cannot be told from an edited one.  config_guard.h deals
 * with the lines that it lacks. */
#ifndef SERVER_CONFIG_CONFIG_RELOAD_H
#define SERVER_CONFIG_CONFIG_RELOAD_H

#include "server/config/config.h"

/* Reads the sources of `current` into *fresh, which the caller frees whatever the result is.
 * Returns OK, or INVALID and appends the reason to `problem`. */
MUST_USE enum err config_read_again(const struct config *current, struct config *fresh,
                                    struct buf *problem);

/* Exchanges all that can change while a broker runs.  A second call undoes the first. */
void config_swap(struct config *current, struct config *fresh);

/* Appends the options that differ and need a restart, as in "--port, --data". */
void config_name_pending(const struct config *current, const struct config *fresh, struct buf *out);

/* Returns true if a file is named, and holds nothing but white space. */
bool config_file_is_empty(const struct config *c);

/* Returns true if `text` looks like a beginning of the file `former` that ends within a line. */
bool config_text_is_cut(struct str former, struct str text);

#endif
