/* colour.h - colours of what is printed for people: only on a terminal that knows them, and not
 * where NO_COLOR is set (no-color.org). */
#ifndef CLI_PRINT_COLOUR_H
#define CLI_PRINT_COLOUR_H

enum colour { COLOUR_HEADING, COLOUR_BAD, COLOUR_RESET };

/* The bytes that begin it, or end each; "" where there are no colours. */
const char *colour_escape(enum colour s);
/* The same for such a terminal: back to the top of an empty screen. */
const char *colour_clear_screen(void);

#endif
