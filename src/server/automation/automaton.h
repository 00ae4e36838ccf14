/* automaton.h - the rules of one [alarm] or [republish] section (docs/reference/ALARMS.md).
 *
 * An automaton takes messages and the passing of time, and decides what to publish.  It does no I/O
 * and reads no clock, so that the same code runs in the broker (task.h) and over old messages in
 * `hearsay try` (trial.h).
 *
 * It saves nothing.  Its own messages say which reading has caused them, so after a start it
 * *recalls* the newest message of each of its output topics, and ignores the readings that are not
 * newer.  A position that lags therefore repeats nothing.  The calls come in this order:
 *
 *     recall()        for the newest message of each topic in `outputs`
 *     take()          for the log from the position on
 *     take()          for the newest message of each topic in `surveyed`
 *     begin()         which ends the start
 *     take(), fire()  as messages arrive and timers become due
 *
 * The start may be repeated at any time, with the rows that exist. */
#ifndef SERVER_AUTOMATION_AUTOMATON_H
#define SERVER_AUTOMATION_AUTOMATON_H

#include "core/topics/deletions.h"
#include "core/topics/filters.h"
#include "front/publish.h"
#include "server/automation/rows.h"
#include "server/automation/uptime.h"
#include "server/expressions/expression.h"
#include "server/sections/rule.h"

enum {
    /* A message that has passed so many sections is not republished.  The check for loops cannot
     * see the files of other brokers, nor the way through an alarm. */
    AUTOMATON_HOPS_MAX  = 8,
    AUTOMATON_KEY_BYTES = 200,
};

struct automaton;

struct automaton_kind {
    const char *name;
    /* Returns NULL after it has appended the mistake to `problem`. */
    struct automaton *(*read)(struct config_section *section, struct buf *problem);
    void (*free_options)(struct automaton *a);

    void (*recall)(struct automaton *a, const struct entry *e);
    /* This and fire() publish at most one message, unless memory is short. */
    void (*take)(struct automaton *a, const struct entry *e);
    void (*begin)(struct automaton *a, const struct uptime *uptime);
    /* Handles the row whose timer is due, and stops or restarts that timer. */
    void (*fire)(struct automaton *a, struct row *row);
    /* Drops what the row has of deleted messages, or everything if `deletions` is NULL.  Returns
     * true if the row is to be freed. */
    bool (*forget)(struct automaton *a, struct row *row, const struct deletions *deletions);
    /* Returns the message that the row holds back, or NULL.  This member may be NULL. */
    const struct entry *(*held)(const struct row *row);
};
extern const struct automaton_kind alarm_kind, republish_kind;
extern const struct section_option alarm_option_table[], republish_option_table[];

/* Each kind begins its own struct with this one. */
struct automaton {
    const struct automaton_kind *kind;
    struct config_section       *section; /* a reference; NULL if the section has been removed */
    char                         name[SECTION_NAME_BYTES_MAX + 1];
    struct bridge_rule           rule[FILTERS_MAX];
    struct bridge_rules          rules; /* the lines `topic` */
    struct filters              *inputs;
    struct filters              *outputs, *surveyed; /* NULL: there is nothing to read */
    uint64_t                     silent_ms;          /* 0: the automaton needs no uptime */

    /* The caller sets these. */
    enum err (*publish)(void *ctx, const struct publish_args *args);
    void       *ctx;
    struct str  origin; /* of this broker */
    uint64_t    now_ms; /* a clock that stands still while the broker does */
    struct wall wall;
    uint64_t    deletions_version;
    bool        is_starting;

    struct rows rows;
    uint64_t    on_count, held_count; /* alarms that are on; messages that `every` holds back */
    struct failure_tally failures;
    const char          *warned[4];            /* the problems that have been logged */
    struct buf           topic, headers, body; /* scratch space */
};

/* Returns the kind of the section, or NULL if it is no automaton. */
const struct automaton_kind *automaton_kind_of(const char *name);
/* Ignores NULL. */
void automaton_free(struct automaton *a);
/* Calls forget() for all rows. */
void automaton_forget(struct automaton *a, const struct deletions *deletions);
/* Returns the time at which fire() is due, or ROWS_NEVER. */
uint64_t automaton_due_ms(const struct automaton *a);
/* Returns an alarm that matches no topic, and so ends the states that it recalls. */
struct automaton *alarm_new_removed(struct str name);

/* ---- for the kinds ---- */

/* Returns a zeroed struct of `bytes` that begins with the automaton. */
void *automaton_new(const struct automaton_kind *kind, struct str name, size_t bytes,
                    size_t row_bytes);
/* Takes a reference to the section, and checks the number of its lines `topic`. */
MUST_USE enum err automaton_hold_section(struct automaton *a, struct config_section *section,
                                         const struct section_values *topics, struct buf *problem);
/* Returns the filters of one side of the rules, or NULL without rules.  `more` may be empty. */
struct filters *automaton_filters(const struct automaton *a, bool are_targets, struct str more);
/* Like rows_obtain(), but it also reports a table that is full. */
void *automaton_row(struct automaton *a, struct str topic);
/* Counts a failure, and logs the first of its kind.  `problem` is a static text. */
void automaton_complain(struct automaton *a, const char *problem, struct str topic);

/* Returns the value of a header line such as "hops: ", or an empty text. */
struct str automaton_header(const struct entry *e, const char *name);
/* Returns the number of sections that the message has passed. */
uint8_t automaton_hops(const struct entry *e);
/* Appends the line that says so to a->headers. */
void automaton_write_hops(struct automaton *a, uint32_t hops);

#endif
