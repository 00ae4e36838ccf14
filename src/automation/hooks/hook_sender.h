/* hook_sender.h - the worker of a hook's group, which posts the messages and settles them.
 *
 * hook_queue.h chooses the messages of a request and judges its answer, hook_cache.h fetches them
 * from the log, and hook_post.h makes the bytes.  hook_audit.h corrects the states of alarms.
 *
 * While a broker stalls, another one may take the hook over, and post the same messages and later
 * ones.  The stalled broker is not told that its leases have ended.  So it gives all messages back
 * when it wakes up, and posts only those that the group then hands out again. */
#ifndef SERVER_HOOKS_HOOK_SENDER_H
#define SERVER_HOOKS_HOOK_SENDER_H

#include "front/connectors.h"
#include "automation/hooks/hook_options.h"

struct batch;
struct hook_sender;

/* `group` is borrowed until hook_sender_free(), and `options` until that or
 * hook_sender_configure(). */
struct hook_sender *hook_sender_new(struct server *s, const char *group,
                                    const struct hook_options *options);
/* Abandons the open requests, and gives all messages back to the group. */
void hook_sender_free(struct hook_sender *h);
/* Uses these options for all further requests, and ends any pause. */
void hook_sender_configure(struct hook_sender *h, const struct hook_options *options);
/* Lets this many further states wait for their lanes.  `count` is 0 for a hook without `merge`. */
void hook_sender_set_merge_room(struct hook_sender *h, uint32_t count);

enum hook_duty {
    DUTY_SEND,
    DUTY_WAIT,    /* begin no request, but keep the messages and their order */
    DUTY_GIVE_UP, /* finish the open requests, and give all other messages back */
    DUTY_NO_DISK, /* likewise, but post the states of alarms that wait for room (hook_audit.h) */
};
/* Does all that is due.  Call it in each turn of the loop, after dispatch_turn(). */
void hook_sender_turn(struct hook_sender *h, enum hook_duty duty);
/* Takes note of a batch that has reached the disk. */
void hook_sender_on_batch(struct hook_sender *h, const struct batch *batch);

/* Fills in the state of the endpoint, the last error, and `sent`, `dead` and `failures`.  It also
 * reports the age of its first message that is not deferred, which the group may have forgotten in
 * a restart, and sets `backlog` to the number of messages that it holds. */
void hook_sender_report(const struct hook_sender *h, struct connector_report *report);
/* Raises `oldest_ms` to the age of a message, unless its time is 0. */
void hook_report_waiting_message(struct connector_report *report, struct wall published);

#endif
