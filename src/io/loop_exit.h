/* loop_exit.h - ends a process whose loop has left a lookup of a name behind. */
#ifndef IO_LOOP_EXIT_H
#define IO_LOOP_EXIT_H

/* exit() waits for libuv's threads, and a lookup may take half a minute.  If one was still running
 * at loop_free(), this function flushes stdio and ends the process at once.  Otherwise it returns.
 * Call it as the last step of the program. */
void loop_exit_if_resolving(int status);

#endif
