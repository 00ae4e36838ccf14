/* files.h - copies what the brokers hold into the history of a run. */
#ifndef SIM_WHOLE_CLIENTS_FILES_H
#define SIM_WHOLE_CLIENTS_FILES_H

#include "sim/whole/clients/cast.h"

/* Notes the retention of each broker, and from now on how long each message stays in each log. */
void files_watch_retention(void);
/* At the end, reads each broker's log and retained messages, and asks it for its users. */
void files_read(struct caller *c);
/* After that, publishes a message at each broker, and notes which of them the other logs lack. */
void files_check_hearing(struct caller *c);

#endif
