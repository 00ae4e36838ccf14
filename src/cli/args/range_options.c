#include "cli/args/range_options.h"

#include <stdio.h>

bool
range_options_read_bound(const struct options *o, const char *name, char text[FROM_BOUND_BYTES],
                         const char **bound)
{
    const char *given = options_text(o, name);
    *bound            = given ? text : NULL;
    if (!given || from_parse_bound(text, given))
        return true;
    cli_sayf(o, "--%s takes " FROM_BOUND_EXPECTED ", not '%s'\n", name, given);
    return false;
}

bool
range_options_read(struct range_options *r, const struct options *o)
{
    const char *order = options_text(o, "order"), *last = options_text(o, "last");
    *r            = (struct range_options){.is_given = order || last || options_text(o, "until")};
    r->range.last = (int)options_number(o, "last");
    r->range.newest_first = order && strcmp(order, "newest") == 0;
    if (order && !r->range.newest_first && strcmp(order, "oldest") != 0) {
        cli_sayf(o, "--order takes oldest or newest, not '%s'\n", order);
        return false;
    }
    if (last && (r->range.last < 1 || r->range.last > HEARSAY_LAST_MAX)) {
        cli_sayf(o, "--last takes a number from 1 to %d, not '%s'\n", HEARSAY_LAST_MAX, last);
        return false;
    }
    return range_options_read_bound(o, "until", r->until, &r->range.until);
}

int
range_report_unreadable(const char *command, uint64_t count)
{
    if (count == 0)
        return EXIT_OK;
    fprintf(stderr,
            "hearsay %s: the broker cannot read %llu message%s that may belong to the range: "
            "try again later, or use another broker\n",
            command, (unsigned long long)count, count == 1 ? "" : "s");
    return EXIT_ERROR;
}
