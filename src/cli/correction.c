#include "cli/correction.h"
#include "cli/older_broker.h"

#include "base/text.h"
#include "base/when.h"

#include <stdio.h>
#include <time.h>

enum { EPOCH_MS_DIGITS = 13 };

bool
correction_read_time(const char *given, char text[WALL_TEXT_BYTES])
{
    struct timespec t;
    uint64_t        number = 0;
    clock_gettime(CLOCK_REALTIME, &t);
    const struct str  clean     = text_clean_value(str_of(given));
    const struct wall now       = {(int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000};
    bool              is_number = str_to_u64(clean, &number);
    struct wall       time      = {(int64_t)number};
    /* 2025 may be a year, and 30 may be days. */
    if (is_number ? clean.n != EPOCH_MS_DIGITS : !when_parse_past(str_of(given), now, &time))
        return false;
    wall_text(time, text);
    return true;
}

int
correction_fail(const char *command, struct hearsay *h, enum hearsay_status status)
{
    if (status != HEARSAY_REFUSED ||
        !(cli_has_code(h, "wrong_method") || older_broker_lacks_path(h, "/renames")))
        return cli_fail(command, h, status);
    fprintf(stderr,
            "hearsay %s: this broker runs version 0.3.0 or older, which cannot correct history: "
            "upgrade all brokers\n",
            command);
    return EXIT_REFUSED;
}
