/* glibc_names.c - lets Debian's static libraries run on musl, for `make TARGET=musl`.
 *
 * On 64-bit machines, musl has the same binary interface as glibc.  It lacks only a few names that
 * glibc's headers put into the libraries, mostly the checked variants of ordinary functions.
 * Hearsay itself is compiled with musl's headers, and uses none of these. */
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

/* NOLINTBEGIN: glibc prescribes these names and parameters */
#define FORWARD(type, name, parameters, result)                                                    \
    type name parameters                                                                           \
    {                                                                                              \
        return result;                                                                             \
    }
#define FORWARD_LIST(name, parameters, last, call)                                                 \
    int name parameters                                                                            \
    {                                                                                              \
        va_list list;                                                                              \
        va_start(list, last);                                                                      \
        int result = call;                                                                         \
        va_end(list);                                                                              \
        return result;                                                                             \
    }

FORWARD(void *, __memcpy_chk, (void *to, const void *from, size_t n, size_t room),
        memcpy(to, from, n))
FORWARD(void *, __memmove_chk, (void *to, const void *from, size_t n, size_t room),
        memmove(to, from, n))
FORWARD(void *, __memset_chk, (void *to, int byte, size_t n, size_t room), memset(to, byte, n))
FORWARD(char *, __strcat_chk, (char *to, const char *from, size_t room), strcat(to, from))
FORWARD(char *, __realpath_chk, (const char *path, char *to, size_t room), realpath(path, to))
FORWARD(long, __read_chk, (int fd, void *to, size_t n, size_t room), read(fd, to, n))
FORWARD(long, __fdelt_chk, (long fd), fd / 64)
FORWARD(long, __isoc23_strtol, (const char *text, char **end, int base), strtol(text, end, base))
FORWARD(int, __open64_2, (const char *path, int flags), open(path, flags))
FORWARD(long, __sysconf, (int name), sysconf(name))
FORWARD(const char *, gnu_get_libc_version, (void), "0.0")
FORWARD(int, __vfprintf_chk, (FILE * file, int level, const char *format, va_list list),
        vfprintf(file, format, list))
FORWARD(int, __vsnprintf_chk,
        (char *to, size_t n, int level, size_t room, const char *format, va_list list),
        vsnprintf(to, n, format, list))
FORWARD_LIST(__fprintf_chk, (FILE * file, int level, const char *format, ...), format,
             vfprintf(file, format, list))
FORWARD_LIST(__snprintf_chk, (char *to, size_t n, int level, size_t room, const char *format, ...),
             format, vsnprintf(to, n, format, list))
FORWARD_LIST(__syslog_chk, (int priority, int level, const char *format, ...), format,
             (vsyslog(priority, format, list), 0))
FORWARD_LIST(fcntl64, (int fd, int command, ...), command, fcntl(fd, command, va_arg(list, long)))

/* OpenSSL does without its asynchronous jobs if these fail. */
FORWARD(int, getcontext, (void *context), -1)
FORWARD(int, makecontext, (void *context, ...), -1)
FORWARD(int, swapcontext, (void *from, const void *to), -1)
/* NOLINTEND */
