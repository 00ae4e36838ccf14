/* files.h - finds and reads the text files of Mosquitto.
 *
 * Texts that the functions return belong to the findings, and failures are added there as errors.
 */
#ifndef CLI_MOSQUITTO_FILES_H
#define CLI_MOSQUITTO_FILES_H

#include "base/foreign_file.h"
#include "cli/mosquitto/findings.h"

/* Reads a whole file, without its byte order mark.  Returns false if the file is unreadable, too
 * large, or no text.  The text need not be UTF-8, because old files have comments in ISO-8859-1. */
bool files_read(struct findings *f, const char *path, struct str *text);
/* Returns true, with an error that says so, if `text` is another of Mosquitto's files than the
 * `expected` one. */
bool files_refuse_other_kind(struct findings *f, const char *path, struct str text,
                             enum foreign_file expected);

/* Returns `path` as an absolute path.  Symbolic links stay, since those of certbot change. */
const char *files_absolute(struct findings *f, const char *path);
/* Returns the absolute path of a file or folder that the configuration in `config_path` names, or
 * NULL, without an error, if there is none.  A configuration from a container or another machine
 * has paths that do not exist here, so ever shorter ends of `path` are tried next to it. */
const char *files_locate(struct findings *f, const char *config_path, const char *path);
/* Returns the paths in `folder` whose names match the glob `pattern`, in the order in which
 * Mosquitto reads an include_dir.  The array ends with NULL. */
const char **files_list(struct findings *f, const char *folder, const char *pattern);

/* Moves the next line of *rest that is neither empty nor a comment to *line, trimmed, and counts
 * the lines in at->number.  Returns false at the end. */
bool files_next_line(struct str *rest, struct file_line *at, struct str *line);
/* Removes the first word, and the blanks after it, from *rest, and returns the word. */
struct str files_next_word(struct str *rest);

#endif
