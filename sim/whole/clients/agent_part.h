/* agent_part.h - what agent.c, which has the connections, and agent_packets.c share. */
#ifndef SIM_WHOLE_CLIENTS_AGENT_PART_H
#define SIM_WHOLE_CLIENTS_AGENT_PART_H

#include "sim/whole/clients/agent.h"

/* Resumes or forgets the unfinished exchanges after a CONNACK that accepts the connection. */
void agent_resume(struct agent *a, bool has_session);
/* Handles any other packet of the present connection. */
void agent_handle(struct agent *a, const struct packet *p);
/* Sends a SUBSCRIBE or UNSUBSCRIBE for each filter that needs one. */
void agent_sync_filters(struct agent *a);
/* Sends the acknowledgements that wait.  It is the function of the timer `answer`. */
void agent_send_answers(void *agent);
/* Returns how long a packet that arrives now may have waited for a slow reader. */
int64_t agent_unread_ms(const struct agent *a);
/* Records that the broker has broken the protocol with this packet. */
void agent_complain(struct agent *a, const struct packet *p, const char *why);

#endif
