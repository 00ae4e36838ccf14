#include "cli/history/import_report.h"

#include "cli/cli.h"
#include "cli/print/plain.h"
#include "core/types/types_text.h"

#include <limits.h>
#include <stdlib.h>

enum { SHOWN_IDS_BYTES = 1500, LINE_IDS = 100 }; /* the ids of a line have to fit into a URL */

static void
print_reading(FILE *to, const char *which, double value, int64_t ns)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){time_index(ns, NS_PER_MS)}, time);
    fprintf(to, "%s %.15g at %.19sZ", which, value, time);
}

void
import_report_series(const struct history_input *in, FILE *to)
{
    const struct spool *s    = &in->spool;
    struct buf          name = {0};
    if (in->notes.n > 0)
        fwrite(in->notes.p, 1, in->notes.n, to);
    for (size_t i = 0; i < s->names.count; i++) {
        const struct spool_series *x = s->name[i]->series;
        if (!x || x->count == 0)
            continue;
        const struct str unit   = x->unit.name;
        double           factor = x->unit.factor;
        buf_reset(&name);
        plain_add(&name, s->name[i]->topic->text, PLAIN_LINE);
        buf_sayf(&name, "%s", s->name[i]->text.n > 0 ? "#" : "");
        plain_add(&name, s->name[i]->text, PLAIN_LINE);
        buf_sayf(&name, ": %llu reading%s%s", (unsigned long long)x->count,
                 x->count == 1 ? "" : "s",
                 x->is_converted ? ", converted to "
                 : unit.n > 0    ? " in "
                                 : "");
        plain_add(&name, unit, PLAIN_LINE);
        fprintf(to, "%.*s, min %.15g, max %.15g\n", STR_ARG(buf_str(&name)), x->min / factor,
                x->max / factor);
        print_reading(to, "  first", x->first / factor, x->first_ns);
        print_reading(to, ", last", x->last / factor, x->last_ns);
        fputc('\n', to);
    }
    if (s->repeat_count > 0)
        fprintf(to,
                "%llu of these readings have the same time as the one before them; all count, "
                "on the assumption that they come from the same thing\n",
                (unsigned long long)s->repeat_count);
    if (s->copy_count > 0)
        fprintf(to, "left out: %llu reading%s that the file repeats or overwrites\n",
                (unsigned long long)s->copy_count, s->copy_count == 1 ? "" : "s");
    buf_fini(&name);
}

static void
append_shell_word(struct buf *out, const char *word)
{
    bool is_plain =
        word[strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:")] ==
        '\0';
    buf_sayf(out, is_plain ? " " : " '");
    for (; *word != '\0'; word++)
        buf_sayf(out, "%c%s", *word, *word == '\'' ? "\\''" : "");
    buf_sayf(out, "%s", is_plain ? "" : "'");
}

static bool
write_ids(FILE *to, struct str ids)
{
    struct str id;
    for (size_t i = 1; str_next_item(&ids, &id); i++)
        fprintf(to, "%.*s%c", STR_ARG(id), i % LINE_IDS == 0 || ids.n == 0 ? '\n' : ',');
    return fflush(to) == 0 && !ferror(to);
}

void
import_report_undo(const struct options *o, struct str ids)
{
    static const char *const copied[] = {"host",        "port", "cafile", "user",
                                         "credentials", "data", "config"};
    struct buf               command  = {0};
    char                     path[PATH_MAX];
    buf_sayf(&command, "hearsay delete");
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
        if (options_value(o, copied[i])->flags > 0) {
            buf_sayf(&command, " --%s", copied[i]);
            append_shell_word(&command, options_text(o, copied[i]));
        }
    snprintf(path, sizeof path, "%s/hearsay-undo.XXXXXX", spool_folder());
    FILE *file = ids.n > SHOWN_IDS_BYTES ? fdopen(mkstemp(path), "w") : NULL;
    if (file && write_ids(file, ids)) {
        buf_sayf(&command, " --yes --id <");
        append_shell_word(&command, path);
        cli_sayf(o, "to undo it: xargs -n 1 %.*s\n", STR_ARG(buf_str(&command)));
    } else {
        cli_sayf(o, "to undo it: %.*s --id ", STR_ARG(buf_str(&command)));
        (void)write_ids(stderr, ids);
    }
    if (file)
        fclose(file);
    buf_fini(&command);
}
