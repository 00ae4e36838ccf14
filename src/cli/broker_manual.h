/* broker_manual.h - manual pages and tab completion for `hearsay broker`.
 *
 * The broker's options are defined in config.def, and not in a table like those of the other
 * commands (args/options.h).  This module converts them, to produce the pages hearsay-broker(1) and
 * hearsay.conf(5) and the completion candidates. */
#ifndef CLI_BROKER_MANUAL_H
#define CLI_BROKER_MANUAL_H

/* Handles the arguments that ask for a page or for completion. argv[0] is the command's name,
 * and argv[1] selects the output: --help=man prints hearsay-broker(1), --help=conf prints
 * hearsay.conf(5), and --complete prints the candidates for the words that follow
 * (args/complete.h).
 *
 * Returns true after printing one of these to standard output.  The caller must then exit with
 * the result of cli_finish(), instead of starting a broker.  For any other argv[1], or none, it
 * prints nothing and returns false. */
bool broker_manual_print(int argc, char **argv);

#endif
