/* shade.h - colours of what is printed for people: only on a terminal that knows them, and not
 * where NO_COLOR is set (no-color.org). */
#ifndef CLI_PRINT_SHADE_H
#define CLI_PRINT_SHADE_H

enum shade { SHADE_HEAD, SHADE_BAD, SHADE_END };

/* The bytes that begin it, or end each; "" where there are no colours. */
const char *shade(enum shade s);
/* The same for such a terminal: back to the top of an empty screen. */
const char *shade_clear(void);

#endif
