/* calls.h - the first header of each file that replaces calls of the product: see os.h.
 *
 * The build renames every global symbol of this folder.  So these files may call each other, and a
 * call of close() here means the simulated one.  No other file can call them. */
#ifndef SIM_WHOLE_OS_CALLS_CALLS_H
#define SIM_WHOLE_OS_CALLS_CALLS_H

#undef _FORTIFY_SOURCE /* with it, the headers of libc define some of these functions themselves   \
                        */

#include "base/check.h"
#include "base/mem.h"
#include "sim/whole/os/os.h"

#include <errno.h>

/* Most replacements need only some of their parameters. */
#pragma GCC diagnostic ignored "-Wunused-parameter"

/* Turns 0 or an errno into the result of a system call. */
static inline int
call_result(int error)
{
    if (error != 0)
        errno = error;
    return error != 0 ? -1 : 0;
}

/* sockets.c: returns NULL unless `fd` is a socket. */
struct tcp *socket_tcp(int fd);
/* sockets.c: whether the socket or the epoll set has something to read. */
bool descriptor_is_readable(int fd);

#endif
