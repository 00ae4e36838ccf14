#include "automation/health/all_clear.h"

#include "base/text.h"
#include "core/topics/filter.h"

/* `rest` is "NAME/WARNING". */
static void
write_for_group(struct str rest, struct buf *out)
{
    struct str name = str_take_until(&rest, '/');
    if (rest.n == 0)
        buf_sayf(out, "No further work groups have warnings.");
    else
        buf_sayf(out, "The warning '%.*s' of the work group %.*s has ended.", STR_ARG(rest),
                 STR_ARG(name));
}

void
all_clear_write(struct str subject, struct buf *out)
{
    bool has_more;
    filter_level(&subject, &has_more); /* $SYS */
    struct str group = filter_level(&subject, &has_more);
    struct str owner = filter_level(&subject, &has_more); /* a broker, or the kind of a section */
    if (str_eq(owner, STR("group")))
        write_for_group(subject, out);
    else if (str_eq(group, STR("sections")))
        buf_sayf(out, "The %.*s %.*s has stopped failing.", STR_ARG(owner), STR_ARG(subject));
    else if (str_eq(subject, STR("gone")))
        buf_sayf(out, "The trouble with the broker %.*s is over.", STR_ARG(owner));
    else
        buf_sayf(out, "The trouble with the %.*s of the broker %.*s is over.", STR_ARG(subject),
                 STR_ARG(owner));
}
