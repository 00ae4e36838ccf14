/* `hearsay key`: prints a new cluster key, 32 random bytes in hex, to standard output. */
#include "cli/access/key.h"

#include "cli/cli.h"

#include <openssl/rand.h>
#include <stdio.h>

#define NAME "key"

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

bool
key_make(char line[KEY_LINE_BYTES])
{
    unsigned char bytes[KEY_BYTES];
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        fprintf(stderr, "hearsay " NAME ": the system gives no random numbers\n");
        return false;
    }
    for (size_t i = 0; i < sizeof bytes; i++)
        snprintf(line + 2 * i, KEY_LINE_BYTES - 2 * i, "%02x\n", bytes[i]);
    return true;
}

int
cli_key(int argc, char **argv)
{
    struct options o;
    char           line[KEY_LINE_BYTES];
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!key_make(line))
        return EXIT_ERROR;
    fputs(line, stdout);
    return cli_finish(NAME);
}
