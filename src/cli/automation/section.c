/* `hearsay section`: lists, prints and changes the sections that belong to the cluster. */
#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/print/plain.h"
#include "cli/print/table.h"
#include "client/handle.h"
#include "codec/json_write.h"
#include "io/file.h"
#include "server/config/config_sections.h"

#include <stdio.h>
#include <unistd.h>

#define NAME "section"
#define SHARED_KINDS "alarm, republish, hook"

enum { FILE_BYTES_MAX = 16 << 20 };

static const struct option_row rows[] = {
    {"prune", OPTION_FLAG, NULL, "", "with apply: remove the shared sections that the file lacks"},
    {"dry-run", OPTION_FLAG, NULL, "", "check and show the changes, but make none"},
    {"json", OPTION_FLAG, NULL, "", "with list: print the broker's JSON answer unchanged"},
    CLI_BROKER_ROWS};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "list|print|set|remove|apply ...",
    .operands_max = OPERANDS_MAX,
    .about        = "Manages the alarms, republish sections and hooks that all brokers share.\n"
                    "Requires the admin role and shared-sections = yes.\n\n"
                    "  list                           list shared and local sections\n"
                    "  print [KIND NAME]              print as configuration, without secrets\n"
                    "  set KIND NAME OPTION=VALUE...  add a section, or change these options;\n"
                    "                                 OPTION= removes one\n"
                    "  remove KIND NAME\n"
                    "  apply FILE                     share a file's sections; - reads stdin",
    .examples = "  hearsay section set alarm warm 'topic=home/+' 'when=value() > 30' --data data\n"
                "  hearsay section print --data data > sections.conf\n"
                "  hearsay section apply sections.conf --prune --data data\n",
    CLI_ROWS(rows),
};

struct job {
    const struct options *options;
    struct hearsay       *broker;
    struct str            listed; /* the items of GET /sections */
};

/* An item of that list. */
struct listed {
    struct view view;
    struct str  kind, name;
    bool        is_shared;
};

static bool
next_listed(struct str *rest, struct listed *l)
{
    struct json_value item;
    if (!view_next(rest, &item) || !view_open(&l->view, item.raw))
        return false;
    l->kind      = view_raw(&l->view, "kind");
    l->name      = view_raw(&l->view, "name");
    l->is_shared = str_eq(view_raw(&l->view, "source"), STR("cluster"));
    return true;
}

static bool
find_listed(const struct job *j, struct str kind, struct str name, bool is_shared, struct listed *l)
{
    for (struct str rest = j->listed; next_listed(&rest, l);)
        if (str_eq(l->kind, kind) && str_eq(l->name, name) && l->is_shared == is_shared)
            return true;
    return false;
}

/* Finds the section that the operands name, and prefers the shared one. */
static bool
find_named(const struct job *j, struct listed *l)
{
    struct str kind = str_of(j->options->operand[1]), name = str_of(j->options->operand[2]);
    return find_listed(j, kind, name, true, l) || find_listed(j, kind, name, false, l);
}

enum change {
    CHANGE_CHECK,   /* changes nothing, and prints only a mistake */
    CHANGE_REPLACE, /* replaces any version */
    CHANGE_EDIT,    /* replaces only the listed version, from which the body was made */
};

/* An empty body removes the section. */
static int
send_change(const struct job *j, struct str kind, struct str name, struct str body, enum change how)
{
    bool          is_dry = how == CHANGE_CHECK || options_flag(j->options, "dry-run");
    char          path[256], tag[32];
    const char   *answer;
    size_t        bytes;
    struct listed old;
    bool          exists = find_listed(j, kind, name, true, &old);
    snprintf(path, sizeof path, "/sections/%.*s/%.*s", STR_ARG(kind), STR_ARG(name));
    struct request_call call = {.method      = body.n > 0 ? "PUT" : "DELETE",
                                .path        = path,
                                .param       = &(struct hearsay_pair){"dry-run", "1"},
                                .param_count = is_dry,
                                .body        = body,
                                .is_once     = true};
    if (body.n > 0)
        call.type = str_starts(body, STR("{")) ? "application/json" : "text/plain";
    if (how == CHANGE_EDIT && exists) {
        snprintf(tag, sizeof tag, "\"%.*s\"", STR_ARG(view_raw(&old.view, "version")));
        call.condition = (struct hearsay_pair){"If-Match", tag};
    } else if (how == CHANGE_EDIT) {
        call.condition = (struct hearsay_pair){"If-None-Match", "*"};
    }
    enum hearsay_status status = handle_call(j->broker, &call, &answer, &bytes);
    if (status != HEARSAY_OK)
        return cli_fail(NAME, j->broker, status);
    if (how == CHANGE_CHECK)
        return EXIT_OK;
    const char *result = exists ? "changed" : "added";
    if (body.n == 0 || strstr(answer, "\"changed\":false"))
        result = body.n == 0 ? "removed" : "unchanged";
    printf("%.*s %.*s: %s%s\n", STR_ARG(kind), STR_ARG(name), is_dry ? "would be " : "", result);
    if (find_listed(j, kind, name, false, &old))
        cli_sayf(
            j->options,
            "this broker uses the %.*s %.*s of its file until you remove it there and reload\n",
            STR_ARG(kind), STR_ARG(name));
    return EXIT_OK;
}

/* ---- list and print ---- */

static int
list_sections(const struct job *j)
{
    static const struct table_column columns[] = {{"kind", .title = "KIND"},
                                                  {"name", .title = "NAME"},
                                                  {"source", .title = "SOURCE"},
                                                  {"status", "STATUS", .bad = "broken"},
                                                  {"error", .title = "ERROR"}};
    table_print(j->listed, columns, sizeof columns / sizeof *columns);
    return EXIT_OK;
}

static void
print_section(const struct listed *l)
{
    const struct json_value *value = view_get(&l->view, "text");
    uint8_t                 *room  = mem_new(view_raw(&l->view, "text").n + 1);
    struct buf               plain = {0};
    struct str               text;
    if (value && json_text(value, room, &text)) {
        plain_add(&plain, text, PLAIN_TEXT);
        text = isatty(STDOUT_FILENO) ? buf_str(&plain) : text;
        printf("%.*s", STR_ARG(text));
    }
    buf_fini(&plain);
    mem_free(room);
}

static int
print_all(const struct job *j)
{
    struct listed l;
    unsigned      count = 0;
    for (struct str rest = j->listed; next_listed(&rest, &l);) {
        if (!l.is_shared)
            continue;
        if (count++ > 0)
            putchar('\n');
        print_section(&l);
    }
    return EXIT_OK;
}

static int
print_named(const struct job *j)
{
    struct listed l;
    if (!find_named(j, &l)) {
        cli_sayf(j->options, "there is no such section: 'hearsay section list' shows all\n");
        return EXIT_ERROR;
    }
    print_section(&l);
    return EXIT_OK;
}

/* ---- set and remove ---- */

static struct str
option_of(const char *operand)
{
    return str_trim(str_cut(str_of(operand), 0, strcspn(operand, "=")));
}

static bool
is_same_option(struct str a, struct str b)
{
    char x[SECTION_NAME_BYTES_MAX + 1], y[SECTION_NAME_BYTES_MAX + 1];
    return config_section_is_name(a) && config_section_is_name(b) &&
           strcmp(config_normalize_name(a, x), config_normalize_name(b, y)) == 0;
}

/* Returns the first operand from `at` on that sets the option, or 0. */
static unsigned
find_operand(const struct options *o, struct str option, unsigned at)
{
    for (; at < o->operand_count; at++)
        if (is_same_option(option_of(o->operand[at]), option))
            return at;
    return 0;
}

/* Writes the values of the option that the operand `first` names.  A single value is sent as a
 * string, because the broker then refuses a comma-separated list of topics. */
static void
write_operands(const struct options *o, unsigned first, struct json_writer *w)
{
    struct str option   = option_of(o->operand[first]);
    bool       is_array = find_operand(o, option, first + 1) != 0;
    for (unsigned at = first; at != 0; at = find_operand(o, option, at + 1)) {
        struct str value =
            str_trim(str_cut(str_of(o->operand[at]), strcspn(o->operand[at], "=") + 1, SIZE_MAX));
        if (!is_array && value.n == 0)
            return;
        if (at == first)
            json_write_key(w, option);
        if (at == first && is_array)
            json_write_open(w, '[');
        json_write_text(w, value);
    }
    if (is_array)
        json_write_close(w, ']');
}

static int
set_options(const struct job *j)
{
    const struct options *o = j->options;
    struct listed         l;
    struct view           old;
    struct buf            body = {0};
    struct json_writer    w;
    bool                  is_valid = true,
         exists = find_named(j, &l) && view_open(&old, view_raw(&l.view, "options"));
    json_write_begin(&w, &body);
    json_write_open(&w, '{');
    for (uint32_t i = 0; exists && i < old.all.count; i++) {
        const struct json_member *m     = &old.all.at[i];
        const char               *quote = m->value.kind == JSON_KIND_STRING ? "\"" : "";
        if (find_operand(o, m->key, 3) != 0)
            continue;
        json_write_key(&w, m->key);
        buf_sayf(&body, "%s%.*s%s", quote, STR_ARG(m->value.raw), quote);
        w.comma = true;
    }
    for (unsigned at = 3; at < o->operand_count; at++) {
        is_valid &=
            strchr(o->operand[at], '=') && config_section_is_name(option_of(o->operand[at]));
        if (find_operand(o, option_of(o->operand[at]), 3) == at)
            write_operands(o, at, &w);
    }
    json_write_close(&w, '}');
    int code = EXIT_USAGE;
    if (json_write_end(&w) == ERR_OK && is_valid)
        code = send_change(j, str_of(o->operand[1]), str_of(o->operand[2]), buf_str(&body),
                           CHANGE_EDIT);
    else
        cli_sayf(o, "write each option as one word in UTF-8, such as 'when=value() > 30'\n");
    buf_fini(&body);
    return code;
}

static int
remove_named(const struct job *j)
{
    return send_change(j, str_of(j->options->operand[1]), str_of(j->options->operand[2]), STR(""),
                       CHANGE_REPLACE);
}

/* ---- apply ---- */

static bool
can_be_shared(const struct config_line *l)
{
    return section_kind_lists(SHARED_KINDS, str_of(l->kind->name));
}

/* Checks the form of the file, and collects the sections that can be shared. */
static int
read_sections(const struct job *j, struct str text, struct config_sections *all)
{
    unsigned others = 0;
    for (struct config_line l = {0}; config_next_line(&text, &l);) {
        const char *wrong = l.problem;
        if (!wrong && l.kind->form == CONFIG_UNKNOWN)
            wrong = "this kind of section is unknown: write alarm, republish or hook";
        if (!wrong && l.type != CONFIG_COMMENT && can_be_shared(&l))
            wrong = config_sections_add_line(all, &l, NULL, NULL);
        others += l.type == CONFIG_SETTING && !can_be_shared(&l);
        if (wrong) {
            cli_sayf(j->options, "'%s', line %d: %s\n", j->options->operand[1], l.number, wrong);
            return EXIT_ERROR;
        }
    }
    if (all->count == 0 && (others > 0 || options_flag(j->options, "prune"))) {
        cli_sayf(j->options,
                 "'%s' has no alarm, republish section or hook, so nothing is changed\n",
                 j->options->operand[1]);
        return EXIT_ERROR;
    }
    if (others > 0)
        cli_sayf(
            j->options,
            "only alarms, republish sections and hooks are shared; other settings left out: %u\n",
            others);
    return EXIT_OK;
}

static int
send_sections(const struct job *j, struct str text, enum change how)
{
    struct config_line line = {0}, header = {0};
    struct buf         body = {0};
    int                code = EXIT_OK;
    for (bool has_more = true; has_more && code == EXIT_OK;) {
        has_more = config_next_line(&text, &line);
        if (!has_more || line.type == CONFIG_HEADER) {
            if (header.kind && can_be_shared(&header))
                code =
                    send_change(j, str_of(header.kind->name), header.section, buf_str(&body), how);
            header = line;
            buf_reset(&body);
        }
        if (line.type != CONFIG_COMMENT)
            buf_sayf(&body, "%.*s\n", STR_ARG(line.text));
    }
    buf_fini(&body);
    return code;
}

static int
prune_sections(const struct job *j, const struct config_sections *wanted)
{
    struct listed l;
    int           code = EXIT_OK;
    for (struct str rest = j->listed; code == EXIT_OK && next_listed(&rest, &l);) {
        const struct section_kind *kind = section_kind_named(l.kind);
        if (l.is_shared && kind && !config_sections_find(wanted, kind->name, l.name))
            code = send_change(j, l.kind, l.name, STR(""), CHANGE_REPLACE);
    }
    return code;
}

/* The broker checks every section before the first one changes. */
static int
apply_file(const struct job *j)
{
    const char            *path = j->options->operand[1], *why = "it is too large";
    struct config_sections all = {0};
    struct buf             file;
    buf_init(&file, FILE_BYTES_MAX);
    enum err   e    = file_read(strcmp(path, "-") == 0 ? "/dev/stdin" : path, &file, &why);
    struct str text = buf_str(&file);
    if (e == ERR_OK)
        why = text_skip_bom(&text);
    if (why)
        cli_sayf(j->options, "cannot read '%s': %s\n", path, why);
    int code = why ? EXIT_ERROR : read_sections(j, text, &all);
    if (code == EXIT_OK)
        code = send_sections(j, text, CHANGE_CHECK);
    if (code == EXIT_OK)
        code = send_sections(j, text, CHANGE_REPLACE);
    if (code == EXIT_OK && options_flag(j->options, "prune"))
        code = prune_sections(j, &all);
    config_sections_free(&all);
    buf_fini(&file);
    return code;
}

/* ---- the command ---- */

typedef int action(const struct job *j);

static action *
find_action(const struct options *o)
{
    static const struct {
        const char *word;
        unsigned    least, most; /* operands, with the word */
        action     *run;
    } all[] = {{"list", 0, 1, list_sections},  {"print", 1, 1, print_all},
               {"print", 3, 3, print_named},   {"set", 3, OPERANDS_MAX, set_options},
               {"remove", 3, 3, remove_named}, {"apply", 2, 2, apply_file}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (o->operand_count >= all[i].least && o->operand_count <= all[i].most &&
            (o->operand_count == 0 || strcmp(o->operand[0], all[i].word) == 0))
            return all[i].run;
    return NULL;
}

int
cli_section(int argc, char **argv)
{
    struct options o;
    struct view    answer;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    action *run = find_action(&o);
    if (!run) {
        cli_sayf(&o, "write list, print [KIND NAME], set KIND NAME OPTION=VALUE..., remove KIND "
                     "NAME, or apply FILE\n");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    bool is_json = run == list_sections && options_flag(&o, "json");
    code         = view_ask(&answer, h, NAME, "/sections", is_json);
    if (code >= 0 && hearsay_http_status(h) == 404)
        cli_sayf(&o,
                 "the broker runs an older release, which has no shared sections: upgrade it\n");
    if (code < 0 && !is_json) {
        char *listed = config_copy_text(view_items(view_get(&answer, "sections")));
        code         = run(&(struct job){&o, h, str_of(listed)});
        mem_free(listed);
    }
    hearsay_close(h);
    return code > 0 ? code : cli_finish(NAME);
}
