/* conf.h - reads a mosquitto.conf and its include_dir into one list of directives.
 *
 * A directive belongs to a section: to the `listener` or the `connection` before it in the same
 * file, or to none.  Directives for a listener that come before the first one of their file belong
 * to the default listener, whose port is 1883 unless `port` says otherwise.
 *
 * An unknown directive is an error, as it is for Mosquitto: it might restrict access. */
#ifndef CLI_MOSQUITTO_CONF_H
#define CLI_MOSQUITTO_CONF_H

#include "cli/mosquitto/findings.h"

enum directive_scope {
    SCOPE_GLOBAL,
    SCOPE_ACCESS,  /* a listener with per_listener_settings, and otherwise global */
    SCOPE_DEFAULT, /* always the default listener */
    SCOPE_LISTENER,
    SCOPE_BRIDGE,
};

enum directive_kind {
    /* For these three, the first word counts, and the last such directive of a section wins. */
    VALUE_FLAG, /* the value becomes "true" or "false" */
    VALUE_NUMBER,
    VALUE_WORD,
    /* For these three, the rest of the line counts. */
    VALUE_TEXT, /* at most once in a section */
    VALUE_LIST,
    VALUE_SECRET, /* never printed */
};

enum directive_verdict {
    VERDICT_TAKEN,
    VERDICT_NEEDLESS,
    VERDICT_LACKING,
    /* Lacking, and it restricts access, so the listener or bridge has to be left out. */
    VERDICT_BLOCKING,
};

struct directive {
    struct file_line    at;
    const char         *name, *value, *note;
    const char         *written_name; /* for the report, if the file has another name than `name` */
    enum directive_kind kind;
    enum directive_verdict verdict;
    /* NULL if the directive is global.  `listener` and `connection` point to themselves. */
    struct directive *section;
    struct directive *next;
};

struct mosquitto_conf {
    struct findings  *findings; /* owns the directives */
    const char       *path;
    struct directive *first, **end;
    unsigned          count;
    struct directive  default_listener; /* only a section; it is not in the list */
    bool              is_per_listener, has_access_directive;
};

/* Fills `c`, which must not move afterwards.  Problems are added to `f` as errors. */
void conf_read(struct mosquitto_conf *c, struct findings *f, const char *path);

/* Returns the last directive with this name in the section, or NULL. */
struct directive *conf_find(const struct mosquitto_conf *c, const struct directive *section,
                            const char *name);
/* Returns the first directive of the section whose verdict is BLOCKING, or NULL. */
struct directive *conf_find_blocking(const struct mosquitto_conf *c,
                                     const struct directive      *section);
/* Returns the absolute path of the file that `d` names (files.h).  Returns NULL if `d` is NULL, and
 * with an error if there is no such file. */
const char *conf_locate(const struct mosquitto_conf *c, const struct directive *d);
/* Marks all directives of a listener or bridge as lacking.  Those that are lacking already keep
 * their own reasons. */
void conf_leave_out(const struct mosquitto_conf *c, struct directive *section, const char *why);

/* In these three functions, `d` may be NULL. */
bool directive_is(const struct directive *d, const char *name);
bool directive_says(const struct directive *d, const char *value);
void directive_judge(struct directive *d, enum directive_verdict verdict, const char *note);

#endif
