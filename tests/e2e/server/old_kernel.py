"""Runs a program on what looks like Linux 3.10, on x86-64.

usage: old_kernel.py ENOSYS|EPERM PROGRAM ARGUMENT...

A seccomp filter refuses every later system call with that error, and the locks of open files with EINVAL.
"""

import ctypes
import errno
import fcntl
import os
import struct
import sys

FCNTL, LAST_CALL, CLONE3 = 72, 313, 435
LOAD, IF_EQUAL, IF_ABOVE, RETURN = 0x20, 0x15, 0x25, 0x06
NUMBER, SECOND_ARGUMENT = 0, 24
ALLOW, REFUSE = 0x7FFF0000, 0x00050000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2
UNAME26, CLONE_NEWIPC = 0x20000, 0x8000000

# The two middle numbers say how many instructions to skip if the condition holds, and if it does not.
program = [
    (LOAD, 0, 0, NUMBER),
    (IF_EQUAL, 0, 1, CLONE3),  # glibc falls back to clone() only after ENOSYS
    (RETURN, 0, 0, REFUSE | errno.ENOSYS),
    (IF_ABOVE, 0, 1, LAST_CALL),
    (RETURN, 0, 0, REFUSE | getattr(errno, sys.argv[1])),
    (IF_EQUAL, 0, 4, FCNTL),
    (LOAD, 0, 0, SECOND_ARGUMENT),
    (IF_EQUAL, 1, 0, fcntl.F_OFD_SETLK),
    (IF_EQUAL, 0, 1, fcntl.F_OFD_SETLKW),
    (RETURN, 0, 0, REFUSE | errno.EINVAL),
    (RETURN, 0, 0, ALLOW),
]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
libc = ctypes.CDLL(None)
# OpenSSL reads /dev/urandom only if uname() shows an old kernel, and then leaves a mark in shared memory.
libc.personality(UNAME26)
libc.unshare(CLONE_NEWIPC)
assert libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
assert libc.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, struct.pack("HP", len(program), ctypes.addressof(code))) == 0
assert libc.memfd_create(b"probe", 0) == -1
os.execv(sys.argv[2], sys.argv[2:])
