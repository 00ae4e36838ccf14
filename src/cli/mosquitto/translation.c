#include "cli/mosquitto/translation.h"

#include "cli/mosquitto/files.h"
#include "cli/print/plain.h"

#include <stdio.h>

void
translation_set(struct translation *t, struct buf *out, struct directive *source, const char *name,
                const char *value)
{
    if (!value)
        return;
    /* Rules of bridges are the only values in which '#' begins no comment. */
    bool is_quoted = !directive_is(source, "topic") && (value[0] == '#' || strstr(value, " #"));
    const char *line =
        findings_format(&t->findings, is_quoted ? "%s = \"%s\"" : "%s = %s", name, value);
    plain_add(out, str_of(line), PLAIN_LINE);
    buf_sayf(out, "\n");
    directive_judge(source, VERDICT_TAKEN, line);
}

const char *
translation_add_file(struct translation *t, const char *name, const char *text)
{
    struct translated_file *file = arena_take(&t->findings.arena, sizeof *file);
    *file                        = (struct translated_file){name, text, t->files};
    t->files                     = file;
    return findings_format(&t->findings, "%s/%s", t->folder, name);
}

const char *
translation_read_authorities(struct translation *t, const char *cafile, const char *capath)
{
    struct findings *f = &t->findings;
    struct str       text;
    struct buf       all;
    buf_init(&all, 0);
    if (cafile && files_read(f, cafile, &text))
        buf_sayf(&all, "%.*s\n", STR_ARG(text));
    /* OpenSSL finds a certificate in the folder only by the name that `openssl rehash` gives it. */
    for (const char **path = capath ? files_list(f, capath, "????????.[0-9]") : NULL; path && *path;
         path++)
        if (files_read(f, *path, &text))
            buf_sayf(&all, "%.*s\n", STR_ARG(text));
    const char *copy = all.n > 0 ? findings_copy(f, buf_str(&all)) : "";
    buf_fini(&all);
    return copy;
}

static void
print_report(struct translation *t)
{
    static const char *const word[]  = {[VERDICT_TAKEN]    = "taken over",
                                        [VERDICT_NEEDLESS] = "not needed",
                                        [VERDICT_LACKING]  = "lacking"};
    struct findings         *f       = &t->findings;
    unsigned                 count[] = {[VERDICT_LACKING] = f->gap_count};
    struct buf               out;
    buf_init(&out, 0);
    for (const struct directive *d = t->conf.first; d; d = d->next) {
        enum directive_verdict verdict =
            d->verdict == VERDICT_BLOCKING ? VERDICT_LACKING : d->verdict;
        const char *value = d->kind == VALUE_SECRET ? "..." : d->value;
        count[verdict]++;
        findings_write_line(&out, word[verdict], d->at,
                            findings_format(f, "%s %s (%s)",
                                            d->written_name ? d->written_name : d->name, value,
                                            d->note));
    }
    if (f->gap_count > 0)
        CHECK(buf_add(&out, buf_str(&f->gaps)) == ERR_OK);
    buf_sayf(&out, "%u taken over, %u not needed, %u lacking\n\n", count[VERDICT_TAKEN],
             count[VERDICT_NEEDLESS], count[VERDICT_LACKING]);
    printf("%.*s", STR_ARG(buf_str(&out)));
    fflush(stdout);
    buf_fini(&out);
}

bool
translation_run(struct translation *t, const char *path, const char *folder, unsigned main_port)
{
    struct findings *f = &t->findings;
    *t                 = (struct translation){.main_port = main_port};
    findings_init(f);
    buf_init(&t->options, 0);
    buf_init(&t->sections, 0);
    mosquitto_users_init(&t->users, f);
    t->folder = files_absolute(f, folder);
    conf_read(&t->conf, f, path);
    if (f->error_count > 0)
        return false;
    translate_options(t);
    translate_listeners(t);
    translate_bridges(t);
    if (f->error_count > 0)
        return false;
    print_report(t);
    if (t->listener_count == 0)
        findings_add_error(f, (struct file_line){.file = path},
                           "no listener can be taken over; change the lacking lines in a copy of "
                           "the file, or run 'hearsay init' without --from-mosquitto");
    return f->error_count == 0;
}

void
translation_fini(struct translation *t)
{
    mosquitto_users_fini(&t->users);
    buf_fini(&t->sections);
    buf_fini(&t->options);
    findings_fini(&t->findings);
}
