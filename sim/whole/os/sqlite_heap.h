/* sqlite_heap.h - gives SQLite a quicker allocator than libc's. */
#ifndef SIM_WHOLE_OS_SQLITE_HEAP_H
#define SIM_WHOLE_OS_SQLITE_HEAP_H

/* Has no effect after the first use of SQLite, or with AddressSanitizer. */
void sqlite_heap_install(void);

#endif
