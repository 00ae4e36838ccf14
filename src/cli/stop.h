/* stop.h - lets a command that sends many messages stop cleanly at Ctrl-C.
 *
 * If such a command died at once, the user would not know which messages the broker has stored.  So
 * the first SIGINT, SIGTERM or SIGHUP only sets a flag.  The command polls the flag, waits for the
 * answers to the messages in flight, and reports how far it got.  Sending the same signal again
 * ends the process immediately. */
#ifndef CLI_STOP_H
#define CLI_STOP_H

/* Installs the handlers for the three signals; call it before sending begins.  A signal that is
 * ignored, as under nohup, or that already has a handler, is left alone.  System calls are
 * restarted, because stdio drops its output if a write is interrupted.  So open the input before
 * this call, and wait for it with stop_wait_for_input(). */
void stop_catch(void);
/* Returns the number of the last signal that the handlers have caught, or 0 if there was none.  The
 * number is never cleared.  Catching a signal restores its default action, until stop_catch() is
 * called again.  So after its report a command can pass the number to raise(), and the shell sees
 * the command end by that signal. */
int stop_signal(void);
/* Blocks until `fd` has input, is at its end or has an error, and then returns true; it also
 * returns true if the wait itself fails.  It reads nothing.  Returns false, even if there is input,
 * once stop_signal() is not 0.  Checking stop_signal() before read() would not be enough: after a
 * signal between the two calls, the read could block for ever. */
bool stop_wait_for_input(int fd);

#endif
