/* shell.h - prints parts of commands that a person may paste into a shell. */
#ifndef CLI_PRINT_SHELL_H
#define CLI_PRINT_SHELL_H

#include <stdio.h>

/* Prints `text`, quoted if necessary. */
void shell_print_word(FILE *to, const char *text);

#endif
