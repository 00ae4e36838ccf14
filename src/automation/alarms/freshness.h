/* freshness.h - knows when the condition of an alarm last had a fresh value from each topic.
 *
 * A dead probe says "nan", a gateway repeats its last reading with the same own time, and a plug
 * without power says nothing.  None of them changes the condition, so the alarm would stay off.
 * The status shows such topics, and with `no-data` they become *missing*.  The timers follow the
 * rules of `silent` (hearing.h, uptime.h).
 *
 * A broker learns of fresh values from messages, from its notes (notes.h), and from the header
 * "alarm-fresh" of any broker's state.  All three name the value's Lamport time, and the invariant
 * is:
 *
 *     The highest Lamport time counts, and only a higher one ends a topic's being missing.
 *
 * So the order of arrival does not matter, and two runners agree after a partition.
 *
 * Notes and states also name the fields that the condition reads.  Otherwise, an alarm that is
 * changed from the temperature to the humidity would blame every thermometer. */
#ifndef AUTOMATION_ALARMS_FRESHNESS_H
#define AUTOMATION_ALARMS_FRESHNESS_H

#include "automation/alarms/automaton.h"

#define FRESH_HEADER "alarm-fresh: "
#define FIELDS_HEADER "alarm-fields: "

enum freshness_phase {
    FRESHNESS_UNWATCHED, /* the topic has been cleared */
    FRESHNESS_UNTIMED,   /* freshness_begin() will set the timer, if the alarm has `no-data` */
    FRESHNESS_TIMED,
    FRESHNESS_MISSING, /* the row's timer is that of the next reminder */
};

/* A row of automaton.freshness. */
struct freshness {
    struct row           row;
    struct note          last; /* `ms` is the time of the last fresh value, or of the first watch */
    enum freshness_phase phase;
    struct wall          missing_since;
    /* The topic's newest message, whose deletion ends the watch. */
    uint64_t    newest_lamport;
    struct mark newest_mark;
    struct wall newest_time;
    bool        lacks_other; /* the message had all fields, and yet the condition had no result */
    /* The device's newest sign of life, which a start may see before the value. */
    uint64_t    alive_lamport;
    struct wall alive_time;
};

/* Takes a message of a watched topic, for which a->verdict is set, or of a line `device`.  Returns
 * the row if its topic was missing until now, and else NULL. */
struct freshness *freshness_take(struct automaton *a, const struct entry *e, bool is_watched);
/* Takes the newest state of a topic.  `missing_since` is 0 unless its reason is "no-data". */
void freshness_recall(struct automaton *a, struct str topic, const struct entry *state,
                      struct wall missing_since);
/* Returns true if the condition's result shows that the message has the field, even without a
 * value. */
bool freshness_shows_field(const struct expression_result *verdict);
/* Notes that a topic without a row last had the field at `time`.  The next survey adds the row. */
void freshness_note_topic(struct automaton *a, struct str topic, struct wall time);
/* Sets the timers at the end of a start.  The caller sorts them. */
void freshness_begin(struct automaton *a, const struct uptime *uptime);
/* Returns NULL unless the alarm has `no-data` and watches the topic. */
struct freshness *freshness_find(const struct automaton *a, struct str topic);
void              freshness_update_notes(struct automaton *a);
/* Returns the other topic (join.h) that leaves the row without values, or an empty text. */
struct str freshness_dead_other(const struct automaton *a, const struct freshness *f);
/* Drops the rows of deleted topics, or all if `deletions` is NULL. */
void freshness_forget(struct automaton *a, const struct deletions *deletions);
/* Updates a->census, but at most once a second for each 10,000 topics. */
void freshness_count(struct automaton *a);

#endif
