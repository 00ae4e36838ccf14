#include "cli/init/running.h"

#include "cli/local_admin.h"
#include "cli/print/view.h"
#include "server/config/config_row.h"

static bool
is_among(const char *name, const char *names)
{
    return str_lists(str_of(names), str_of(name));
}

/* Returns the items of an array in the broker's answer, which are valid until the next request. */
static struct str
ask_for_items(struct hearsay *h, const char *path, const char *member)
{
    struct view answer;
    const char *body;
    size_t      bytes;
    return hearsay_call(h, "GET", path, &body, &bytes) == HEARSAY_OK &&
                   view_open(&answer, str_of(body))
               ? view_items(view_get(&answer, member))
               : view_items(NULL);
}

static const char *
show_member(struct draft *d, const struct view *v, const char *member)
{
    struct buf text = {0};
    view_show(view_get(v, member), &text);
    const char *copy = text.n > 0 ? draft_format(d, "%.*s", STR_ARG(buf_str(&text))) : "";
    buf_fini(&text);
    return copy;
}

static bool
compare_option(struct running *r, struct draft *d, const struct place *p, const struct view *option)
{
    const char *name = show_member(d, option, "name"), *value = show_member(d, option, "value");
    if (view_get(option, "section") || strcmp(value, draft_get(d, name)) == 0)
        return true;
    if (!is_among(show_member(d, option, "source"), "flag, environment")) {
        r->needs_restart |= is_among(name, "host, port, cluster-key, shared-address");
        return true;
    }
    if (is_among(name, "host, port, cluster, cluster-key, require-login, allow-anonymous, "
                       "operators-only, admin-password-file, tls-required, tls-client-required"))
        return place_say(p,
                         "the broker runs with a flag or variable, which an invitation would "
                         "lack: first write '%s = %s' into %s",
                         name, value, p->config);
    const struct config_row *known = config_row_named(name);
    if ((!known || known->scope == COPIED) && !is_among(name, "default-listen, allowed-hosts"))
        place_say(p,
                  "warning: the invitation lacks the option %s of the broker's flags or variables",
                  name);
    return true;
}

bool
running_compare(struct running *r, struct draft *d, const struct place *p)
{
    struct json_value item;
    struct view       option;
    int               error, members = 0;
    bool              ok = true;
    struct hearsay   *h  = local_admin_open(draft_data_dir(d), &error);
    *r                   = (struct running){0};
    if (!h)
        return true;
    for (struct str rest = ask_for_items(h, "/cluster", "members"); view_next(&rest, &item);)
        members++;
    r->has_peers = members > 1;
    for (struct str rest = ask_for_items(h, "/config", "options");
         ok && view_next(&rest, &item) && view_open(&option, item.raw);)
        ok = compare_option(r, d, p, &option);
    hearsay_close(h);
    return ok;
}
