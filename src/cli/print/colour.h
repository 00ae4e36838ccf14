/* colour.h - ANSI escape sequences for coloured output.
 *
 * The functions return "" if standard output is not a terminal, or if TERM is unset, empty or
 * "dumb".  So callers can print the results to standard output without checking where it goes. */
#ifndef CLI_PRINT_COLOUR_H
#define CLI_PRINT_COLOUR_H

/* Bold for headings, bold red for problems, and the return to normal text. */
enum colour { COLOUR_HEADING, COLOUR_BAD, COLOUR_RESET };

/* Returns the static escape sequence that switches to the colour `s`.  The colour lasts until the
 * caller prints the sequence for COLOUR_RESET.  If NO_COLOR is set and not empty (no-color.org),
 * the function returns "" even on a terminal. */
const char *colour_escape(enum colour s);
/* Returns the static escape sequence that clears the screen and moves the cursor to the top.
 * NO_COLOR does not affect it. */
const char *colour_clear_screen(void);

#endif
