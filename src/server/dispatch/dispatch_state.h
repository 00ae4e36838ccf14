/* dispatch_state.h - the server's state for work groups and delayed messages.
 *
 * Work groups and delayed messages are both kept as records, and in both the coordinator decides
 * when a message is handed out.  The engine `jetstream` has neither, so both pointers stay NULL. */
#ifndef SERVER_DISPATCH_DISPATCH_STATE_H
#define SERVER_DISPATCH_DISPATCH_STATE_H

struct dispatch_state {
    struct dispatch *groups; /* exists from dispatch_open() until dispatch_close() */
    struct delays   *delays; /* exists from delays_open() until delays_close() */
};

#endif
