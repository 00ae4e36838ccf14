#include "cli/print/colour.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool
is_screen(void)
{
    const char *term = getenv("TERM");
    return isatty(STDOUT_FILENO) && term && *term && strcmp(term, "dumb") != 0;
}

const char *
colour_escape(enum colour s)
{
    static const char *const bytes[] = {"\033[1m", "\033[1;31m", "\033[0m"};
    const char              *no      = getenv("NO_COLOR");
    return is_screen() && !(no && *no) ? bytes[s] : "";
}

const char *
colour_clear_screen(void)
{
    return is_screen() ? "\033[H\033[J" : "";
}
