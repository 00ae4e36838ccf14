/* memory_limit.h - how much memory this process may use.
 *
 * A container or a service of systemd sees all memory of its host, but the kernel ends it at the
 * limit of its control group, or of any group above that one.  Versions 1 and 2 of control groups
 * are read at their usual place, /sys/fs/cgroup (docs.kernel.org/admin-guide/cgroup-v2.html). */
#ifndef IO_MEMORY_LIMIT_H
#define IO_MEMORY_LIMIT_H

#include <stdint.h>

/* Returns the smallest of the machine's memory and the limits of the process's control groups.
 * Files that are missing or hold no number are ignored.  `root` is the folder that has proc and
 * sys, and is "" except in tests. */
uint64_t memory_limit_bytes(const char *root);

#endif
