#include "base/mem.h"
#include "base/nearest.h"
#include "cli/cli.h"
#include "cli/args/complete.h"
#include "cli/args/manual.h"
#include "cli/layers.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *name;
    int (*run)(int argc, char **argv);
    const char *help, *layer; /* a layer's command has no `run` */
} command[] = {
#define GROUP(title)
#define COMMAND(name, help) {#name, cli_##name, help, NULL},
#define LAYER_COMMAND(name, layer, help) {#name, NULL, help, #layer},
#include "cli/commands.def"
#undef COMMAND
#undef GROUP
};
enum { COMMANDS = sizeof command / sizeof *command };

#define ABOUT "Hearsay: a broker you can curl, a log you can SELECT, a cluster you can cut in half."

static int
help(FILE *to)
{
    fprintf(to, ABOUT "\n\nusage: hearsay COMMAND [OPTION...]\n");
    const char *heading; /* it is printed with the first command of its group */
#define GROUP(title) heading = "\n" title ":\n";
#define COMMAND(name, help) fprintf(to, "%s  %-10s %s\n", heading, #name, help), heading = "";
#define LAYER_COMMAND(name, layer, help)                                                           \
    if (program_commands.tables[0])                                                                \
    COMMAND(name, help)
#include "cli/commands.def"
#undef COMMAND
#undef GROUP
    fprintf(to,
            "\n"
            "'hearsay COMMAND --help' explains a command; 'hearsay --version' prints the version.\n"
            "\n"
            "exit codes: " CLI_EXIT_CODES "\n");
    return to == stdout ? cli_finish("--help") : EXIT_USAGE;
}

/* What others call it. */
static const char *
own_name(const char *name)
{
    static const char *const same[][2] = {
        {"send", "publish"},     {"psubscribe", "subscribe"},
        {"listen", "subscribe"}, {"server", "broker"},
        {"serve", "broker"},     {"start", "broker"},
        {"run", "broker"},       {"info", "status"},
        {"list", "topics"},      {"ls", "topics"},
        {"remove", "forget"},    {"rm", "forget"},
        {"auth", "user"},        {"acl", "user"},
        {"passwd", "user"},      {"login", "user"},
    };
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        if (strcmp(name, same[i][0]) == 0)
            return same[i][1];
    return NULL;
}

static int
run_command(unsigned index, int argc, char **argv)
{
    if (command[index].run)
        return command[index].run(argc, argv);
    for (const struct layer_command *const *table = program_commands.tables; *table; table++)
        for (const struct layer_command *c = *table; c->name; c++)
            if (strcmp(c->name, command[index].name) == 0)
                return c->run(argc, argv);
    fprintf(stderr, "hearsay: the command '%s' needs the layer %s" CLI_LACKS_IT "\n",
            command[index].name, command[index].layer);
    return EXIT_USAGE;
}

static int
run(const char *name, int argc, char **argv)
{
    const char *all[COMMANDS];
    for (unsigned i = 0; i < COMMANDS; i++) {
        all[i] = command[i].name;
        if (strcmp(name, command[i].name) == 0)
            return run_command(i, argc, argv);
    }
    if (name[0] == '-') {
        fprintf(stderr,
                "hearsay: options go after the command: hearsay COMMAND %.40s (hearsay --help)\n",
                name);
        return EXIT_USAGE;
    }
    const char *near = own_name(name) ? own_name(name) : nearest_name(name, all, COMMANDS);
    fprintf(stderr, "hearsay: unknown command '%.40s'", name);
    if (near)
        fprintf(stderr, "; did you mean '%s'?", near);
    fprintf(stderr, " (hearsay --help)\n");
    return EXIT_USAGE;
}

/* The words of an unfinished line behind `hearsay`; the last one is being typed. */
static int
complete(int count, char **word)
{
    static char flag[] = COMPLETE_FLAG;
    if (count == 2 && strcmp(word[0], "help") == 0) {
        word++;
        count--;
    }
    if (count <= 1) {
        for (unsigned i = 0; i < COMMANDS; i++)
            complete_offer(count == 1 ? word[0] : "", command[i].name, command[i].help);
        return cli_finish("complete");
    }
    for (unsigned i = 0; i < COMMANDS; i++)
        if (strcmp(word[0], command[i].name) == 0) {
            char **all = mem_new(((size_t)count + 2) * sizeof *all);
            all[0]     = word[0];
            all[1]     = flag;
            memcpy(all + 2, word + 1, ((size_t)count - 1) * sizeof *all);
            int code = run_command(i, count + 1, all);
            mem_free(all);
            return code;
        }
    return EXIT_OK;
}

int
main(int argc, char **argv)
{
    signal(SIGCHLD, SIG_DFL); /* where a parent ignores it, nobody learns how commands end */
    cli_standard_streams();
    if (argc < 2)
        return help(stderr);
    const char *first   = argv[1];
    bool        is_help = strcmp(first, "help") == 0 || strcmp(first, "--help") == 0;
    if (strcmp(first, "--version") == 0 || strcmp(first, "-V") == 0 || strcmp(first, "-v") == 0 ||
        strcmp(first, "version") == 0) {
        puts("hearsay " HEARSAY_VERSION);
        return cli_finish("--version");
    }
    if (strcmp(first, MANUAL_FLAG) == 0)
        return manual_program(ABOUT);
    if (strcmp(first, COMPLETE_FLAG) == 0)
        return complete(argc - 2, argv + 2);
    if (argc == 2 && (is_help || strcmp(first, "-h") == 0))
        return help(stdout);
    if (is_help) {
        static char help_flag[] = "--help";
        char       *words[]     = {argv[2], help_flag, NULL};
        return run(argv[2], 2, words);
    }
    return run(first, argc - 1, argv + 1);
}
