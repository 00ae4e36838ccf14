#include "cli/data/copy_history.h"

#include "cli/print/shell.h"
#include "cli/print/view.h"

#include <stdio.h>

enum listing { LISTS_NOTHING, LISTS_SERIES, KEEPS_NO_STATISTICS };

/* A broker whose statistics are busy or damaged counts as one that has series. */
static enum listing
list_series(struct hearsay *h, const char *filter)
{
    const char       *body;
    size_t            bytes;
    struct view       list;
    struct json_value item;
    if (hearsay_get(h, "/series", &(struct hearsay_pair){"filter", filter}, 1, &body, &bytes) !=
        HEARSAY_OK) {
        const int status = hearsay_http_status(h);
        return status == 404 || status == 409   ? KEEPS_NO_STATISTICS
               : status == 400 || status == 403 ? LISTS_NOTHING
                                                : LISTS_SERIES;
    }
    struct str rest =
        view_open(&list, str_of(body)) ? view_items(view_get(&list, "series")) : STR("");
    return view_next(&rest, &item) ? LISTS_SERIES : LISTS_NOTHING;
}

/* Asks for the rights first, because the broker would report a forbidden request as a refusal. */
static bool
may_read_points(struct hearsay *h)
{
    const char *body;
    size_t      bytes;
    struct view rights;
    return hearsay_get(h, "/rights", NULL, 0, &body, &bytes) == HEARSAY_OK &&
           view_open(&rights, str_of(body)) && view_get(&rights, "points");
}

static bool
has_history(struct hearsay *h, const struct option_value *topics)
{
    for (unsigned i = 0; i < topics->count; i++)
        if (list_series(h, topics->text[i]) == LISTS_SERIES)
            return true;
    if (topics->count > 0)
        return false;
    const enum listing plain = list_series(h, "#");
    return plain == LISTS_SERIES || (plain == LISTS_NOTHING && may_read_points(h) &&
                                     list_series(h, "$influx/#") == LISTS_SERIES);
}

static void
print_option(const char *name, const char *value)
{
    if (!value)
        return;
    fprintf(stderr, " --%s ", name);
    shell_print_word(stderr, value);
}

/* `side` is "from" or "to", and `login` the option with its credentials. */
static void
print_command(const struct options *o, const char *command, const char *side, const char *login)
{
    const char *url = options_text(o, side);
    fprintf(stderr, "hearsay %s", command);
    print_option(url ? "host" : "data", url ? url : options_text(o, "data"));
    print_option("credentials", url ? options_text(o, login) : NULL);
    print_option("cafile", url && strstr(url, "s://") ? options_text(o, "cafile") : NULL);
}

static void
print_export(const struct options *o)
{
    const struct option_value *topics = options_value(o, "topic");
    fprintf(stderr, "  ");
    print_command(o, "export --history", "from", "from-credentials");
    for (unsigned i = 0; i < topics->count; i++)
        print_option("topic", topics->text[i]);
}

void
copy_history_advise(const struct options *o, struct hearsay *from, struct hearsay *to,
                    const char *first_time)
{
    if (!has_history(from, options_value(o, "topic")))
        return;
    cli_sayf(o, "warning: only messages are copied, so the history of --from stays behind: its "
                "statistics, readings and renames\n");
    if (list_series(to, "#") == KEEPS_NO_STATISTICS) {
        fprintf(stderr, "--to keeps no statistics, so save the readings in a file:\n");
        print_export(o);
        fprintf(stderr, " history.csv\n");
        return;
    }
    if (first_time[0] != '\0') {
        fprintf(stderr, "--to counts the readings of copied MQTT topics at the time of the copy. "
                        "Before the publishers move, remove those for each series:\n  ");
        print_command(o, "delete --readings", "to", "to-credentials");
        fprintf(stderr, " --since %s --until now --topic TOPIC --field FIELD\n", first_time);
    }
    fprintf(stderr, "To move the readings with their own times, run this as an administrator of "
                    "--to, and then repeat the renames there:\n");
    print_export(o);
    fprintf(stderr, " | ");
    print_command(o, "import --history", "to", "to-credentials");
    fputc('\n', stderr);
}
