/* options.h - one table of rows makes the flags, the environment and the help of a command.
 *
 * --name VALUE, --name=VALUE, or, if variables.c lists the option, HEARSAY_NAME ('-' becomes '_').
 * A flag wins over the environment, and what it overrules is not looked at.
 * -h HOST, -p PORT and -t TOPIC are as other programs have them.  "--" ends the options.  What is
 * not an option is an operand, and so is a negative number.  A variable whose value does not fit
 * may be ignored: see variables.h. */
#ifndef CLI_ARGS_OPTIONS_H
#define CLI_ARGS_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

enum option_kind {
    OPTION_TEXT,
    OPTION_PATH,   /* a text that has no variable: HEARSAY_DATA and HEARSAY_CONFIG are a broker's */
    OPTION_LIST,   /* a text that may be given several times */
    OPTION_SET,    /* the same, and '' is an empty one */
    OPTION_NUMBER, /* 0..2^31-1 */
    OPTION_SIZE,   /* the same in bytes: 100, 64K, 1.5MB */
    OPTION_TIME,   /* 500ms, 5s, 10m, 1h30m; a bare number is seconds */
    OPTION_FLAG,
};

struct option_row {
    const char      *name;
    enum option_kind kind;
    const char      *fallback; /* NULL: none */
    const char      *shape;    /* what the help calls the value */
    const char      *help;
};

/* Another name for a row, with its dashes: "-m", "--pw". */
struct option_alias {
    const char *theirs, *ours;
};
/* What another program has and this one has not. */
struct option_foreign {
    const char *name; /* "-k" */
    bool        has_value;
    const char *instead; /* what to do; NULL: it is accepted, and changes nothing */
};

enum { OPTION_ROWS_MAX = 40, OPTION_VALUES_MAX = 32, OPERANDS_MAX = 64, OPTION_ROOM_BYTES = 4096 };
#define OPTION_SET_MAX 1000 /* the limit of an OPTION_SET, in place of OPTION_VALUES_MAX */
enum { OPTION_SOURCE_BYTES = 64 };
enum { OPERAND_SLOTS = 1024 }; /* a command that takes a list of ids may exceed OPERANDS_MAX */

struct option_value {
    const char *text[OPTION_SET_MAX];
    unsigned    count;
    unsigned    flags; /* how often it was given as one */
};

struct options {
    const char              *command; /* "publish" */
    const struct option_row *row;
    unsigned                 row_count;
    struct option_value      value[OPTION_ROWS_MAX];
    const char              *operand[OPERAND_SLOTS];
    unsigned                 operand_count;
    char   room[OPTION_ROOM_BYTES]; /* of variables, without what is around them */
    size_t room_used;
};

struct command_line {
    const char              *name;     /* "publish" */
    const char              *operands; /* "[MESSAGE]" */
    const char              *about;    /* a paragraph */
    const struct option_row *row;
    unsigned                 row_count;
    unsigned                 operands_max;
    const char              *examples;

    const struct option_alias   *alias;
    unsigned                     alias_count;
    const struct option_foreign *foreign;
    unsigned                     foreign_count;
};

/* -1: go on.  Else the exit code: 0 after --help, 2 after one line that says what is
 * wrong. */
int options_parse(struct options *o, const struct command_line *c, int argc, char **argv);

/* The name must be in the table.  NULL or 0 where nothing was given and none is the default. */
const char                *options_text(const struct options *o, const char *name);
long                       options_number(const struct options *o, const char *name);
int                        options_ms(const struct options *o, const char *name);
bool                       options_flag(const struct options *o, const char *name);
const struct option_value *options_value(const struct options *o, const char *name);
bool                       options_has_row(const struct options *o, const char *name);
/* Returns true if the option is on the command line.  A variable such as HEARSAY_TOPIC does not
 * count, because it may be meant for another command. */
bool options_is_typed(const struct options *o, const char *name);
/* As if a flag had given it; the text is borrowed. */
void options_set(struct options *o, const char *name, const char *text);
/* Where its value is from, for messages: "--port" or "HEARSAY_PORT". */
const char *options_source(const struct options *o, const char *name,
                           char source[OPTION_SOURCE_BYTES]);

/* The row of an option as it stands: --port, --port=3000, -p, an alias.  -1: none; *n is where its
 * name ends. */
int options_row(const struct command_line *c, const char *word, size_t *n);

/* ---- options_help.c ---- */

/* `hearsay COMMAND --help`; the exit code. */
int options_help(const struct command_line *c);

/* Returns the sentence that says which options are also variables, without its final newline.  The
 * text is static. */
const char *options_variables_text(const struct command_line *c);

/* Milliseconds; false: not a time, or beyond 24 days. */
bool options_time(const char *text, int *ms);

#endif
