/* findings.h - collects what is wrong with Mosquitto's files, and owns the texts read from them.
 *
 * An error ends the command before it changes anything.  A gap is something that worked with
 * Mosquitto and will not work with Hearsay; the result is then stricter than the original. */
#ifndef CLI_MOSQUITTO_FINDINGS_H
#define CLI_MOSQUITTO_FINDINGS_H

#include "base/arena.h"
#include "base/buf.h"

struct file_line {
    const char *file;
    unsigned    number; /* 0 stands for the whole file */
};

struct findings {
    struct arena arena;
    struct buf   gaps; /* a line of the report for each of the first 200 gaps */
    unsigned     gap_count, error_count;
};

void findings_init(struct findings *f);
void findings_fini(struct findings *f);

/* Counts an error, and prints the first 20 to standard error. */
void findings_add_error(struct findings *f, struct file_line at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void findings_add_gap(struct findings *f, struct file_line at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Appends "VERDICT  FILE:LINE: TEXT" and a newline to `out`, without control characters. */
void findings_write_line(struct buf *out, const char *verdict, struct file_line at,
                         const char *text);

/* These two return a text that is valid until findings_fini(). */
const char *findings_copy(struct findings *f, struct str text);
const char *findings_format(struct findings *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
