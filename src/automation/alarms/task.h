/* task.h - runs an automaton (automaton.h) over the log of this broker.
 *
 * Like a bridge, a task has a position in the log (sections/position.h), and reads deferred
 * messages before they are on disk.  It goes through the automaton's start in these phases:
 *
 *     WAITING -> RECALLING -> CATCHING_UP -> SURVEYING -> RUNNING
 *
 * The position moves once a second, and only past messages whose outputs the log has taken.  There
 * is one answer to all trouble, such as a lost output or a past that has yet to arrive: the task
 * forgets everything, waits, and starts again at its position.  After a deletion or a gap, the
 * task keeps its rows and its position, and repeats only the phases from RECALLING on. */
#ifndef SERVER_AUTOMATION_TASK_H
#define SERVER_AUTOMATION_TASK_H

#include "front/connectors.h"
#include "automation/alarms/automaton.h"
#include "automation/alarms/hearing.h"
#include "server/sections/position.h"

/* The `ref` of the sessions that tasks open. */
#define TASK_SESSION_REF (UINT64_MAX - 1)

struct section_task;

/* The parts of a section that its task borrows. */
struct task_owner {
    struct automaton *automaton;
    struct hearing   *hearing;
    /* The task lists its session here, so that the caller can find the task for task_work(). */
    struct map *by_session;
    /* All tasks that need a piece of a scan, in the order of their turns. */
    struct list *scanners;
    /* All tasks that have a search (search.h).  Only the first one reads the log for it. */
    struct list *searchers;
    /* Called before the position is saved.  A start cannot read the messages before the position,
     * so the saved notes must never be older than the saved position. */
    void (*save_notes)(void *ctx);
    void *ctx;
};

/* `uptime` has the times before this process. */
struct section_task *task_start(struct server *s, struct task_owner owner,
                                const struct uptime *uptime);
/* Saves the position, and frees the task. */
void task_stop(struct section_task *t);
/* Frees the task without saving anything. */
void task_abandon(struct section_task *t);

/* Does what is due.  Do not call it from an effect of core. */
void task_work(struct section_task *t);
/* Returns true if the task has read all messages, and the log has taken all of its outputs. */
bool task_is_idle(const struct section_task *t);
/* Returns true if the task waits for something that an orderly stop should not wait for. */
bool task_is_waiting(const struct section_task *t);
/* Sets the state and the backlog, and adds to `sent` and `removed`. */
void task_report(const struct section_task *t, struct connector_report *report);
/* Returns the times in which a broker has run, up to now. */
const struct uptime *task_uptime(struct section_task *t);

static inline struct position_owner
automaton_as_owner(const struct automaton *a)
{
    return (struct position_owner){
        .section = a->section, .reads_log = true, .starts_at_latest = true};
}

#endif
