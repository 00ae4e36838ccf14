/* `hearsay key`: prints a new cluster key, 32 random bytes in hex, to standard output. */
#include "cli/cli.h"

#include <openssl/rand.h>
#include <stdio.h>

#define NAME "key"

enum { KEY_BYTES = 32 };

static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about =
        "Prints a new key for a cluster. Give each broker the same file with --cluster-key;\n"
        "brokers without it can then neither join nor read. To replace a key, add the new one\n"
        "to the files as a second line, then make it the first line, then remove the old one,\n"
        "and send all brokers SIGHUP after each step.",
    .examples = "  (umask 077; hearsay key > cluster.key)\n",
};

int
cli_key(int argc, char **argv)
{
    struct options o;
    unsigned char  bytes[KEY_BYTES];
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        fprintf(stderr, "hearsay " NAME ": the system gives no random numbers\n");
        return EXIT_ERROR;
    }
    for (size_t i = 0; i < sizeof bytes; i++)
        printf("%02x", bytes[i]);
    printf("\n");
    return cli_finish(NAME);
}
