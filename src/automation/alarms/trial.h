/* trial.h - runs a section over old messages, for `hearsay try`.
 *
 * The times of the messages are the trial's clock.  It begins without states, as a new section
 * does, and publishes nothing.  For a hook, it shows each message that would be posted. */
#ifndef SERVER_AUTOMATION_TRIAL_H
#define SERVER_AUTOMATION_TRIAL_H

#include "base/buf.h"
#include "core/types/types.h"

struct trial;

/* Gets a borrowed message with its time, topic, body and headers. */
typedef void trial_output(void *ctx, const struct entry *e);

/* Reads the section `name` of a configuration file.  `kind` may be NULL if only one section has
 * that name.  Returns NULL after it has appended the mistake to `problem`. */
struct trial *trial_open(const char *file, const char *kind, const char *name, struct buf *problem);
void          trial_close(struct trial *t);

/* Returns the filter with this index, or NULL after the last one. */
const char *trial_filter(const struct trial *t, uint32_t index);
/* Takes the next message.  Without a topic, it only lets the time pass until e->wall. */
void trial_take(struct trial *t, const struct entry *e, trial_output *output, void *ctx);
/* Returns the number of messages for which the section has failed, and sets *last to the reason. */
uint64_t trial_failures(const struct trial *t, const char **last);

#endif
