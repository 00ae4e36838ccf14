/* stop.h - Ctrl-C for commands that send many messages: what is on its way is settled first, and
 * told.  A second signal does not wait for that. */
#ifndef CLI_STOP_H
#define CLI_STOP_H

#include <stdbool.h>

void stop_catch(void);
/* The signal that came; 0: none.  Once all is said, the command raises it. */
int stop_signal(void);
/* Until there is something to read, or the end of it.  False: a signal came, also if it did so just
 * before, when a read would wait for ever. */
bool stop_wait_for_input(int fd);

#endif
