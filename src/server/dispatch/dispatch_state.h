/* dispatch_state.h - the part of a server's state that belongs to this folder.
 *
 * Work groups and delayed messages are both kept as records, and in both the coordinator decides
 * when a message is handed out.  Each pointer is NULL with an engine that lacks the feature. */
#ifndef SERVER_DISPATCH_DISPATCH_STATE_H
#define SERVER_DISPATCH_DISPATCH_STATE_H

struct dispatch_state {
    struct dispatch *groups; /* exists from dispatch_open() until dispatch_close() */
    struct delays   *delays; /* exists from delays_open() until delays_close() */
};

#endif
