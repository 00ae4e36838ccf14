/* automaton.h - the rules of one [alarm] or [republish] section (docs/reference/ALARMS.md).
 *
 * An automaton takes messages and the passing of time, and decides what to publish.  It does no I/O
 * and reads no clock, so that the same code runs in the broker (task.h) and over old messages in
 * `hearsay try` (trial.h).
 *
 * It saves nothing but a few notes (notes.h).  Its own messages say which reading has caused them,
 * so after a start it *recalls* the newest message of each of its output topics, and ignores the
 * readings that are not newer.  A position that lags therefore repeats nothing.  The calls come in
 * this order:
 *
 *     automaton_recall()   for the newest message of each topic in `outputs` and `others`
 *     automaton_take()     for the log from the position on
 *     automaton_take()     for the newest message of each topic in `surveyed`
 *     begin()              which ends the start
 *     automaton_take(), join_take_stale() and fire(), as messages arrive and timers become due
 *
 * The start may be repeated at any time, with the rows that exist. */
#ifndef SERVER_AUTOMATION_AUTOMATON_H
#define SERVER_AUTOMATION_AUTOMATON_H

#include "core/topics/deletions.h"
#include "core/topics/filters.h"
#include "front/publish.h"
#include "automation/alarms/notes.h"
#include "automation/alarms/rows.h"
#include "automation/alarms/uptime.h"
#include "automation/expressions/expression.h"
#include "server/sections/rule.h"

enum {
    /* A message that has passed this many sections is not republished.  The check for loops cannot
     * see the files of other brokers, nor the way through an alarm. */
    AUTOMATON_HOPS_MAX  = 8,
    AUTOMATON_KEY_BYTES = 200,
};

struct automaton;
struct config;

/* Why an automaton gets a message. */
enum occasion {
    OCCASION_ARRIVAL,
    OCCASION_SURVEY,      /* it may be old, and some broker may have taken it before */
    OCCASION_GAP,         /* likewise, but retention has removed messages that nobody had read */
    OCCASION_OTHER_TOPIC, /* a value has changed that the expressions read (join.h) */
};

/* The place of a written point in its series (old_points.h).  Other messages count as NEWEST. */
enum standing { STANDING_NEWEST, STANDING_IN_DOUBT, STANDING_OLD };

struct automaton_kind {
    const char *name;
    /* Returns NULL after it has appended the mistake to `problem`. */
    struct automaton *(*read)(struct config_section *section, struct buf *problem);
    void (*free_options)(struct automaton *a);

    /* Takes a message of `outputs`.  `is_from_log` is false for that of automaton_recall(). */
    void (*recall)(struct automaton *a, const struct entry *e, bool is_from_log);
    /* This and fire() publish at most one message, unless memory is short. */
    void (*take)(struct automaton *a, const struct entry *e, enum occasion occasion);
    /* Sets the timers.  Call it also after a change of the mutes or of `is_disk_full`. */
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

/* The census sums up an alarm's missing values for the status (freshness.h).  It names no topic,
 * because a monitor may read the status without any right to the topics. */
struct value_census {
    struct wall oldest;        /* the oldest last value, among the lacking topics if any; or 0 */
    uint64_t    lacking_count; /* topics that are missing, or whose sensor has failed */
    uint64_t    due_ms;        /* of the next count */
};

/* Each kind begins its own struct with this one. */
struct automaton {
    const struct automaton_kind *kind;
    struct config_section       *section; /* a reference; NULL if the section has been removed */
    char                         name[SECTION_NAME_BYTES_MAX + 1];
    struct bridge_rule           rule[FILTERS_MAX];
    struct bridge_rules          rules; /* the lines `topic` */
    struct filters              *inputs;
    struct filters              *outputs, *surveyed;    /* NULL: there is nothing to read */
    struct filters              *devices;               /* the lines `device`, or NULL */
    uint64_t                     silent_ms, no_data_ms; /* at most one is set */
    struct other_fields          others;
    struct join                 *join;        /* NULL without other fields */
    struct expression           *condition;   /* borrowed: the `when` of an alarm, or NULL */
    struct expression           *ending;      /* borrowed: its `until`, or NULL */
    uint32_t                     fields_hash; /* alarm_fields_hash() of `condition`, or 0 */

    /* The caller sets these. */
    enum err (*publish)(void *ctx, const struct publish_args *args);
    /* Returns what mutes_end() does.  This member may be NULL. */
    struct wall (*mute_end)(void *ctx, struct str topic);
    const struct config *config;
    struct fields_cache *fields; /* may be NULL */
    void                *ctx;
    struct str           origin; /* of this broker */
    uint64_t             now_ms; /* a clock that stands still while the broker does */
    struct wall          wall;
    uint64_t             deletions_version;
    bool                 is_starting, is_disk_full;

    struct expression_result verdict; /* of `condition` for the present message */
    struct value_census      census;

    struct point_age point; /* of the present message, if it is a written point */
    enum standing    standing;
    size_t           sought_bytes; /* of the points that old_points.c keeps */

    struct rows  rows, freshness, series;
    struct notes notes;
    bool         has_begun;            /* the rows have been through a whole start */
    uint8_t      hops;                 /* the sections that the present message has passed */
    uint64_t     watched_count;        /* topics of which an alarm has had a message */
    struct wall  last_value_time;      /* of the last message for which its condition had a value */
    uint64_t     on_count, held_count; /* alarms that are on; messages that `every` holds back */
    struct failure_tally failures;
    const char          *warned[4];            /* the problems that have been logged */
    struct buf           topic, headers, body; /* scratch space */
};

/* Returns the kind of the section, or NULL if the section is not an automaton. */
const struct automaton_kind *automaton_kind_of(const char *name);
/* Ignores NULL. */
void automaton_free(struct automaton *a);
/* These two pass a message on to the kind and to the join, as far as its topic concerns them. */
void automaton_recall(struct automaton *a, const struct entry *e);
void automaton_take(struct automaton *a, const struct entry *e, enum occasion occasion);
/* Calls forget() for all rows. */
void automaton_forget(struct automaton *a, const struct deletions *deletions);
/* Returns the time at which fire() is due, or ROWS_NEVER. */
uint64_t automaton_due_ms(const struct automaton *a);
/* Handles the timer that is due first. */
void automaton_fire(struct automaton *a);
/* Returns `silent` or `no-data`.  With 0, the automaton needs neither uptime nor hearing. */
uint64_t automaton_silence_ms(const struct automaton *a);
/* Publishes the state for a row of `freshness` whose timer is due, or that has a value again. */
void alarm_follow_freshness(struct automaton *a, struct row *row, bool is_due);
/* Returns an alarm that matches no topic, and so ends the states that it recalls. */
struct automaton *alarm_new_removed(struct str name);
/* Notes what a later message could hide from the next start: the own times of the newest readings,
 * or when each topic last had the field.  Call it before the notes are saved. */
void alarm_update_notes(struct automaton *a);
/* Counts the suspended topics that have been silent for too long, and names one of them. */
uint64_t alarm_count_overdue(const struct automaton *a, struct str *topic);
/* Switches the state of blindness.h on, or off if the sentence is empty. */
void alarm_report_itself(struct automaton *a, struct str sentence, uint64_t lamport);

/* ---- for the kinds ---- */

/* Returns a zeroed struct of `bytes` that begins with the automaton. */
void *automaton_new(const struct automaton_kind *kind, struct str name, size_t bytes,
                    size_t row_bytes);
/* Takes a reference to the section, and checks the number of its lines `topic`. */
MUST_USE enum err automaton_hold_section(struct automaton *a, struct config_section *section,
                                         const struct section_values *topics, struct buf *problem);
/* Like expression_read(), but the expression may read other topics. */
MUST_USE enum err automaton_read_expression(struct automaton *a, const char *option,
                                            struct expression **out, struct buf *problem);
/* Adds a filter to *set, which may be NULL or have it already. */
void automaton_add_filter(struct filters **set, struct str filter);
/* Sets `inputs`, `surveyed` and `join`, once the rules, the expressions and `outputs` are known. */
void automaton_choose_inputs(struct automaton *a);
/* Like rows_obtain(), but it also reports a table that is full. */
void *automaton_row(struct automaton *a, struct str topic);
void *automaton_row_in(struct automaton *a, struct rows *rows, struct str topic);
/* Counts a failure, and logs the first of its kind.  `problem` is a static text. */
void automaton_complain(struct automaton *a, const char *problem, struct str topic);

/* The context of rows_remove_if() in automaton_forget(). */
struct forgetting {
    struct automaton       *automaton;
    const struct deletions *deletions;
};

/* Returns the time that a reading or a point claims, or 0. */
int64_t automaton_own_time_ms(const struct automaton *a, const struct entry *e);
/* Returns true if an own time is close enough to the message's time. */
bool       automaton_believes(const struct entry *e, int64_t own_ms);
struct age automaton_age(const struct automaton *a, const struct entry *e);
/* Compares a reading with the newest one of its topic so far, like age_compare().  It notes a
 * reading that loses only by its own time, so that this also loses after the next start. */
int automaton_compare(struct automaton *a, struct str topic, struct age reading, struct age newest);
/* Like notes_set(), but it also reports a table that is full. */
void automaton_note(struct automaton *a, uint64_t key, int64_t ms, struct str topic);
/* Raises a note that may never be needed, so it leaves half of the table for other uses. */
void automaton_note_in_advance(struct automaton *a, uint64_t key, int64_t ms);
/* Returns true for an empty retained message. */
bool automaton_is_clearing(const struct entry *e);
/* Returns the message and its texts in one allocation of automaton_copy_bytes(). */
struct entry *automaton_copy(const struct entry *e);
size_t        automaton_copy_bytes(const struct entry *e);

/* Returns the value of a header line such as "hops: ", or an empty text. */
struct str automaton_header(const struct entry *e, const char *name);
/* Returns the number of sections that the message has passed. */
uint8_t automaton_hops(const struct entry *e);
/* Appends the line that says so to a->headers. */
void automaton_write_hops(struct automaton *a, uint32_t hops);

#endif
