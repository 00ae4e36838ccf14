/* config.h - the options of a broker: defaults, file, environment, flags; last wins. */
#ifndef SERVER_CONFIG_CONFIG_H
#define SERVER_CONFIG_CONFIG_H

#include "base/buf.h"
#include "base/err.h"
#include "base/trace.h"
#include "server/config/config_sections.h"
#include "server/config/config_topics.h"
#include "server/config/config_users.h"

#include <stdint.h>

typedef char               *config_TEXT;
typedef char               *config_LIST; /* items joined by ',' */
typedef uint16_t            config_PORT;
typedef uint64_t            config_SIZE;
typedef uint64_t            config_QUOTA; /* bytes, or CONFIG_PERCENT plus a percentage */
typedef struct trace_levels config_LEVELS;
typedef enum trace_format   config_FORMAT;
typedef uint64_t            config_TIME; /* milliseconds */
typedef bool                config_FLAG;
typedef uint64_t            config_COUNT;
typedef int                 config_COPIES; /* a number, COPIES_MAJORITY or COPIES_ALL */

/* The value "auto" of a COUNT or SIZE that has this default. */
#define CONFIG_AUTO UINT64_MAX

/* Marks a QUOTA that is a share of the file system. */
#define CONFIG_PERCENT (UINT64_C(1) << 63)

/* Returns the quota in bytes, on a file system of `total_bytes`. */
static inline uint64_t
config_quota_bytes(config_QUOTA quota, uint64_t total_bytes)
{
    return quota & CONFIG_PERCENT ? total_bytes / 100 * (quota - CONFIG_PERCENT) : quota;
}

/* Where the value of an option comes from. */
enum config_source {
    CONFIG_BY_DEFAULT,
    CONFIG_BY_FILE,
    CONFIG_BY_ENVIRONMENT,
    CONFIG_BY_FLAG,
    CONFIG_BY_GUARD, /* its line was removed from the file, and reload-guard keeps the value */
};

struct config_given {
    enum config_source source;
    int                line; /* in the file, or 0 */
};

struct config {
#define OPTION(field, kind, name, fallback, least, most, when, scope, shape, help)                 \
    config_##kind field;
#include "server/config/config.def"
#undef OPTION
    struct {
#define OPTION(field, kind, name, fallback, least, most, when, scope, shape, help)                 \
    struct config_given field;
#include "server/config/config.def"
#undef OPTION
    } given;
    /* `data` and `cluster` with the quotes or the comment that were left out of them, or NULL: a
     * folder or a log may have that name. */
    char                  *literal_data, *literal_cluster;
    struct config_topics   topics;    /* of the file alone */
    struct config_users    users;     /* likewise */
    struct config_sections sections;  /* likewise */
    char                  *file_text; /* the file as it was read, or NULL if none is named */
    bool        wants_free_port, is_temporary; /* flags that set no option; see cli/throwaway.h */
    const char *version;
    const struct broker_parts *parts; /* set by the program, like `version`; NULL: none */
    int                        argc;  /* where it is from, to be read again; borrowed */
    char *const               *argv;
    char *(*env)(const char *);
};

/* Returns whether the broker refuses peers without the cluster key. */
static inline bool
config_demands_key(const struct config *c)
{
    return c->cluster_key[0] != '\0' && !c->cluster_key_optional;
}

enum config_do {
    CONFIG_RUN,
    CONFIG_CHECK,   /* --check-config: it is fine, do not run */
    CONFIG_HELP,    /* --help */
    CONFIG_VERSION, /* --version */
    CONFIG_USAGE,   /* a flag or the environment is wrong: `problem` says what */
    CONFIG_BAD,     /* the file is */
};

/* argv[0] is the command's name.  `env` is getenv, or a test's.  Free it whatever comes
 * back. */
enum config_do config_load(struct config *c, int argc, char *const *argv,
                           char *(*env)(const char *), struct buf *problem);
/* Stands for getenv() in a user's shell, whose variables are not meant for the broker.  Paths
 * with ~ still need HOME. */
char *config_getenv_home_only(const char *name);
void  config_free(struct config *c);

/* A log that was made under the literal name of its folder, or cluster, keeps it.  True: `data` is
 * the literal one now, since only there is a log. */
bool config_use_literal_data(struct config *c);
/* Changes `cluster` and its literal name over.  False: that is the same. */
bool config_swap_cluster(struct config *c);

/* Appends which variables of an environment look like options and are none.  Others with that
 * prefix belong to somebody else. */
void config_strangers(char *const *variable, struct buf *out);

/* ---- config_text.c: the table as text ---- */

void config_help(struct buf *out);
/* hearsay.conf.example */
void config_example(struct buf *out);

#endif
