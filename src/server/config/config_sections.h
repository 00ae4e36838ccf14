/* config_sections.h - the named sections of the configuration file, such as [hook "door"].
 *
 * Each kind of section belongs to one module of the server.  The configuration reader only collects
 * the sections and their `name = value` lines.  The module describes its options in a table, and
 * config_section_read() checks the lines against that table and fills in the module's own struct:
 *
 *     static const struct section_option options[] = {
 *         {"url", SECTION_TEXT, offsetof(struct mine, url), .is_required = true},
 *         {"timeout", SECTION_TIME, offsetof(struct mine, timeout_ms), .fallback = "15s",
 *          .least = "100ms", .most = "10m"},
 *         {0},
 *     };
 *
 * The error messages of this module never repeat a value, which may be a secret. */
#ifndef SERVER_CONFIG_CONFIG_SECTIONS_H
#define SERVER_CONFIG_CONFIG_SECTIONS_H

#include "base/buf.h"
#include "core/types/types_release.h"
#include "server/config/config_lexer.h"

enum {
    SECTION_NAME_BYTES_MAX  = 48, /* a name has letters, digits, '-', '_' and '.' */
    SECTION_VALUE_BYTES_MAX = 4096,
    SECTION_VALUES_MAX      = 1000, /* lines of one repeated option */
    SECTIONS_MAX            = 1024  /* of all kinds together */
};

struct config_setting {
    char *name;  /* in lower case, with '-' for '_' */
    char *value; /* without quotes and comment */
    char *path;  /* the value as a path: below ~, or relative to the configuration file */
    int   line;
    bool  is_quoted;
    bool  is_kept; /* the file no longer has the line, and reload-guard keeps it */
};

/* A section is immutable once the file has been read, and is reference-counted. */
struct config_section {
    const char            *kind; /* such as "bridge" or "hook" */
    char                   name[SECTION_NAME_BYTES_MAX + 1];
    char                  *file; /* NULL if the section comes from no file */
    int                    line;
    struct config_setting *setting;
    uint32_t               setting_count;
    uint32_t               references;
};

struct config_sections {
    struct config_section **at;
    uint32_t                count;
    uint32_t kept_count; /* the last sections, which reload-guard keeps from an earlier file */
};

/* ---- for the modules ---- */

/* Returns the next section of that kind in the order of the file, or NULL.  Start with *at = 0. */
struct config_section *config_sections_next(const struct config_sections *all, const char *kind,
                                            uint32_t *at);
/* Returns the section of that kind and name, or NULL. */
struct config_section *config_sections_find(const struct config_sections *all, const char *kind,
                                            struct str name);

bool config_section_is_name(struct str name);

/* Returns the first setting of that name, or NULL. */
const struct config_setting *config_section_setting(const struct config_section *section,
                                                    const char                  *name);

/* SIGHUP replaces all sections.  A module that keeps a section, or texts that it has read from one,
 * holds a reference.  config_section_hold() returns its argument; dropping NULL does nothing. */
struct config_section *config_section_hold(struct config_section *section);
void                   config_section_drop(struct config_section *section);
/* Returns whether both have the same settings in the same order. */
bool config_section_is_same(const struct config_section *a, const struct config_section *b);
/* Returns a hash of the settings, in which the order of different options does not count.  It
 * covers secrets, so clients must not see it. */
uint64_t config_section_digest(const struct config_section *section);

/* The comment names the type of the field. */
enum section_value {
    SECTION_TEXT,     /* const char *, borrowed from the section; "" if it is not given */
    SECTION_FILE,     /* likewise, for a path */
    SECTION_REPEATED, /* struct section_values, with one value for each line */
    SECTION_FLAG,     /* bool */
    SECTION_COUNT,    /* uint64_t */
    SECTION_SIZE,     /* uint64_t, in bytes */
    SECTION_TIME,     /* uint64_t, in milliseconds */
};

struct section_values {
    const char *at[SECTION_VALUES_MAX];
    uint32_t    count;
};

struct section_option {
    const char        *name; /* NULL ends the table */
    enum section_value kind;
    size_t             offset;       /* of the field in the module's struct */
    const char        *fallback;     /* the default as a user writes it; NULL: "", false or 0 */
    const char        *least, *most; /* every number needs both bounds */
    bool               is_required;
    bool               refuses_list; /* a value that looks like a list needs quotes (base/text.h) */
    /* Optional.  Returns NULL, or a static text that says what is wrong with one value. */
    const char *(*check)(struct str value);
    const char *help; /* a sentence for forms, if a shared section can have the option */
    /* The first release that knew the option in a shared section.  Each option of a kind that can
     * be shared needs it. */
    enum release_number since;
};

/* Sets each field of `out` that the table names.  Returns INVALID and appends a message with the
 * file and line to `problem` if an option is unknown, missing, given twice or has a wrong value. */
MUST_USE enum err config_section_read(const struct config_section *section,
                                      const struct section_option *options, void *out,
                                      struct buf *problem);
/* Returns the option of the table that the section sets and that has the highest `since`, or NULL.
 */
const struct section_option *config_section_newest_option(const struct config_section *section,
                                                          const struct section_option *options);
/* Appends a message such as `config file 'F', line 7: [hook "door"], url: TEXT` to `problem`, and
 * returns INVALID.  `option` may be NULL for a problem of the whole section. */
enum err config_section_refuse(const struct config_section *section, const char *option,
                               struct buf *problem, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Returns the option that such a message about a shared section names, or an empty text. */
struct str config_section_refused_option(struct str problem);

/* ---- for the configuration reader ---- */

/* The caller frees the copy. */
char *config_copy_text(struct str text);
/* Adds the header or a setting of a named section.  Returns NULL, or a static error message.  `env`
 * is getenv, or a test's replacement.  A shared section has neither `file` nor `env`. */
const char *config_sections_add_line(struct config_sections *all, const struct config_line *line,
                                     const char *file, char *(*env)(const char *));
/* Takes a reference to the section. */
void config_sections_append(struct config_sections *all, struct config_section *section);
/* These two add a section or a setting of an earlier file, for reload-guard.  The section that gets
 * a setting must not be in use yet. */
void config_sections_keep(struct config_sections *all, struct config_section *section);
void config_section_keep_setting(struct config_section *section, const struct config_setting *old);
void config_sections_free(struct config_sections *all);

#endif
