/* draft.h - the lines of a hearsay.conf, while a command changes some of them.
 *
 * All other lines stay as they are, with their comments.  A draft owns every text that its
 * functions return. */
#ifndef CLI_INIT_DRAFT_H
#define CLI_INIT_DRAFT_H

#include "base/arena.h"
#include "base/buf.h"
#include "cli/init/place.h"

struct draft_line {
    const char        *text;         /* NULL if the line was removed */
    const char        *name, *value; /* "" for a header or a comment; names are in lower case */
    struct draft_line *header;       /* of the line's section; NULL for an option of the broker */
    struct draft_line *next;

    const struct section_kind *kind; /* of the line's section */
};

/* A zeroed struct is an empty draft. */
struct draft {
    struct arena       arena;
    struct draft_line *first;
};

void draft_fini(struct draft *d);
/* Adds lines at the end. */
void draft_append(struct draft *d, struct str text);
/* Fills an empty draft from the configuration file of a place that has been entered.  The values of
 * options that name files become the paths which the broker would open.  Prints the reason if the
 * file is missing or wrong. */
bool        draft_read(struct draft *d, const struct place *p);
struct str  draft_text(struct draft *d);
const char *draft_format(struct draft *d, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* With this last line, an option that a user appends does not become a setting of a section. */
#define DRAFT_END                                                                                  \
    "\n# Options that you append below this line are those of the broker again.\n[broker]\n"

/* ---- options of the broker ---- */

/* Returns the value of the option's first line, or else its default. */
const char *draft_get(const struct draft *d, const char *name);
bool        draft_is_on(const struct draft *d, const char *name);
const char *draft_data_dir(struct draft *d);
/* Gives the option this one line; a NULL value removes the option. */
void draft_set(struct draft *d, const char *name, const char *value);
/* Adds an item to a list, unless the list has it. */
void draft_add(struct draft *d, const char *name, const char *item);

/* ---- single lines ---- */

bool draft_is_option(const struct draft_line *l, const char *name);
bool draft_is_listener_address(const struct draft_line *l);
/* Returns true for each line of a [listener "own-NAME"].  Such a section belongs to one broker: no
 * invitation carries or removes it. */
bool draft_is_of_own_listener(const struct draft_line *l);
/* Returns true for an option that belongs to one broker, according to config.def. */
bool draft_is_own_option(const struct draft_line *l);
/* Removes comments such as "# heartbeat-url = URL", which might be enabled at the wrong broker. */
void draft_drop_own_comments(struct draft *d);
/* Returns true if the value is the path of a file that goes along with a copy of the options. */
bool draft_names_file(const struct draft_line *l);
/* A NULL value removes the line. */
void draft_change(struct draft *d, struct draft_line *l, const char *value);

/* An item of `listen`, the address of a listener, or that of a broker. */
struct draft_address {
    const char *host; /* without brackets; "" if the address is only a port */
    long        port;
};
/* Returns false for a Unix socket, and for a text without a port. */
bool        draft_parse_address(struct draft *d, struct str text, struct draft_address *out);
const char *draft_format_address(struct draft *d, struct draft_address a);
/* Returns true for a host such as "*" or "::", which stands for all addresses of the machine. */
bool draft_is_any_host(const char *host);

#endif
