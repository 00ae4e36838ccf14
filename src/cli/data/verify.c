/* `hearsay verify`: checks a broker.db or a backup for damage, without changing it. */
#include "cli/cli.h"
#include "cli/data/data_file.h"
#include "cli/find_broker.h"

#include <stdio.h>

#define NAME "verify"

static const struct option_row rows[] = {
    {"data", OPTION_TEXT, DATA_FOLDER, "DIR", "data folder of the broker, if no FILE is given"},
    CLI_CONFIG_ROW,
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "[FILE]",
    .about    = "Checks a broker.db or a backup: the file's structure, every message against its\n"
                "digest, and the log's order, sequence numbers and hash chains. It checks the\n"
                "statistics, too. Each fault is reported with its location, and the exit code is\n"
                "1. The broker may be running.\n\n"
                "In the file of an older broker, for which Hearsay-Meta-Message-Expiry was plain\n"
                "meta, it also counts the messages that this version would hide as expired.",
    .operands_max = 1,
    .examples     = "  hearsay verify --data /var/lib/hearsay/data\n"
                    "  hearsay verify backup.db\n",
    CLI_ROWS(rows),
};

int
cli_verify(int argc, char **argv)
{
    struct options   o;
    struct data_file d;
    char             text[200];
    int              code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!find_broker_folder(&o))
        return EXIT_USAGE;
    bool quiet = options_flag(&o, "quiet");
    bool is_read =
        data_file_open(&d, NAME, o.operand_count > 0 ? o.operand[0] : options_text(&o, "data"),
                       quiet) &&
        data_file_check(&d);
    data_file_close(&d);
    char statistics[PATH_MAX];
    if (is_read && data_file_find_statistics(d.path, statistics))
        is_read = data_file_check_statistics(&d, statistics, false);
    else if (is_read && d.found.faults == 0)
        is_read = data_file_check_statistics(&d, d.path, true);
    if (!is_read)
        return EXIT_ERROR;
    if (d.statistics.faults > 0)
        fprintf(
            stderr,
            "hearsay " NAME
            ": faults in the statistics: %llu. A broker that meets one copies the readable rows "
            "into a new file, and gets the others from its log and its peers\n",
            (unsigned long long)d.statistics.faults);
    if (d.statistics.damaged_blocks > 0)
        fprintf(stderr,
                "hearsay " NAME
                ": damaged blocks: %llu, of which the broker has set %llu aside. Their sums stay, "
                "and a broker that meets one looks for its readings in its log and at its peers\n",
                (unsigned long long)d.statistics.damaged_blocks,
                (unsigned long long)d.statistics.known_blocks);
    if (d.found.expiring > 0)
        fprintf(stderr,
                "hearsay " NAME ": warning: this version would hide %llu message%s as expired now, "
                "and %llu more later: the older broker that wrote this file took "
                "Hearsay-Meta-Message-Expiry for plain meta, but it is a lifetime in seconds. If "
                "you need them, publish them again without that header before you upgrade\n",
                (unsigned long long)d.found.expired, d.found.expired == 1 ? "" : "s",
                (unsigned long long)(d.found.expiring - d.found.expired));
    if (d.found.faults > 0) {
        fprintf(stderr,
                "hearsay " NAME ": %s: faults found: %llu. A broker repairs what other brokers "
                "still have; one that is alone needs a backup (hearsay restore)\n",
                d.path, (unsigned long long)d.found.faults);
        return EXIT_ERROR;
    }
    if (d.statistics.faults > 0 || d.statistics.damaged_blocks > d.statistics.known_blocks)
        return EXIT_ERROR;
    if (!quiet)
        printf("%s: %s; no %sdamage\n", d.path, data_file_describe(&d, text),
               d.statistics.known_blocks > 0 ? "new " : "");
    return cli_finish(NAME);
}
