/* files.h - copies what the brokers hold at the end of a run into its history. */
#ifndef SIM_WHOLE_CLIENTS_FILES_H
#define SIM_WHOLE_CLIENTS_FILES_H

#include "sim/whole/clients/cast.h"

/* Reads each broker's log and retained messages from its file, and asks it for its users. */
void files_read(struct caller *c);

#endif
