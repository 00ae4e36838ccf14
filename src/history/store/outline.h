/* outline.h - says how much history a file of statistics has, before a command replaces it. */
#ifndef STORE_STATISTICS_OUTLINE_H
#define STORE_STATISTICS_OUTLINE_H

enum { OUTLINE_BYTES = 80 };

/* Writes a text such as "3 series from 2016-01-02 to 2026-01-02" for a statistics.db or a backup.
 * Returns false, and writes "unreadable", if the file has no statistics or cannot be read. */
bool outline_describe(const char *path, char text[OUTLINE_BYTES]);
/* Returns true if the log has had packed writes, whose points only the statistics keep. */
bool outline_has_packed_writes(const char *log);

#endif
