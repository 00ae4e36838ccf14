/* lock_holder.c - reads the kernel's tables of locks and sockets in /proc; see lock_holder.h. */
#include "io/lock_holder.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum {
    LINE_BYTES   = 256,
    PATH_BYTES   = 64,
    DECIMAL      = 10,
    HEX          = 16,
    WORD_DIGITS  = 8, /* an address is printed as 32-bit words in the machine's byte order */
    IPV4_WORDS   = 1,
    IPV6_WORDS   = 4,
    COLUMNS_READ = 10,
    SEARCHES_MAX = 20,
};

/* The columns of /proc/locks and of /proc/net/tcp. */
enum { LOCK_KIND = 1, LOCK_PID = 4, LOCK_FILE = 5 };
enum { SOCKET_ADDRESS = 1, SOCKET_STATE = 3, SOCKET_UID = 7, SOCKET_INODE = 9 };

struct wanted_socket {
    uint64_t pid;
    uid_t    owner;
    uint16_t port;
};

struct row {
    char        line[LINE_BYTES];
    const char *column[COLUMNS_READ]; /* columns beyond the end of the line are empty */
};

static bool
read_row(FILE *table, struct row *row)
{
    char *rest = NULL;
    if (!fgets(row->line, sizeof row->line, table))
        return false;
    for (int i = 0; i < COLUMNS_READ; i++) {
        const char *word = strtok_r(i == 0 ? row->line : NULL, " \n", &rest);
        row->column[i]   = word ? word : "";
    }
    return true;
}

static uint64_t
number_after_colon(const char *column, int base)
{
    const char *colon = strrchr(column, ':');
    return colon ? strtoull(colon + 1, NULL, base) : 0;
}

static bool
may_have_socket(uint64_t pid, uint64_t inode)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "/proc/%llu/fd", (unsigned long long)pid);
    DIR *descriptors = opendir(path);
    if (!descriptors)
        return errno == EACCES;
    bool may_have = false;
    for (const struct dirent *entry; !may_have && (entry = readdir(descriptors));) {
        struct stat file;
        if (fstatat(dirfd(descriptors), entry->d_name, &file, 0) == 0)
            may_have = S_ISSOCK(file.st_mode) && file.st_ino == inode;
        else
            may_have = errno == EACCES;
    }
    closedir(descriptors);
    return may_have;
}

/* A socket that listens at every address is reached at the loopback address.  Such an IPv6 socket
 * of a broker accepts IPv4, too, and a machine may lack ::1. */
static void
read_address(const char *digits, size_t words, struct lock_holder *out)
{
    struct in6_addr ip = {0};
    for (size_t i = 0; i < words; i++) {
        char word[WORD_DIGITS + 1];
        snprintf(word, sizeof word, "%.*s", WORD_DIGITS, digits + i * WORD_DIGITS);
        ip.s6_addr32[i] = (uint32_t)strtoul(word, NULL, HEX);
    }
    if (IN6_IS_ADDR_UNSPECIFIED(&ip)) {
        ip.s6_addr32[0] = htonl(INADDR_LOOPBACK);
        words           = IPV4_WORDS;
    }
    out->is_loopback =
        words == IPV4_WORDS ? ip.s6_addr[0] == IN_LOOPBACKNET : IN6_IS_ADDR_LOOPBACK(&ip);
    inet_ntop(words == IPV4_WORDS ? AF_INET : AF_INET6, &ip, out->ip, sizeof out->ip);
}

static void
search_sockets(const char *path, size_t words, const struct wanted_socket *wanted,
               struct lock_holder *out)
{
    FILE      *table = fopen(path, "re");
    struct row row;
    if (!table)
        return;
    while (!out->is_loopback && read_row(table, &row)) {
        const char *address = row.column[SOCKET_ADDRESS];
        if (strcspn(address, ":") == words * WORD_DIGITS &&
            number_after_colon(address, HEX) == wanted->port &&
            strtoul(row.column[SOCKET_STATE], NULL, HEX) == TCP_LISTEN &&
            strtoull(row.column[SOCKET_UID], NULL, DECIMAL) == wanted->owner &&
            may_have_socket(wanted->pid, strtoull(row.column[SOCKET_INODE], NULL, DECIMAL)))
            read_address(address, words, out);
    }
    (void)fclose(table);
}

/* Locks are compared by inode alone: on btrfs and overlayfs, stat() and /proc/locks disagree about
 * the device. */
static bool
search_locks(const char *lock_path, uid_t owner, uint16_t port, struct lock_holder *out)
{
    struct stat lock;
    struct row  row;
    FILE       *table = stat(lock_path, &lock) == 0 ? fopen("/proc/locks", "re") : NULL;
    *out              = (struct lock_holder){0};
    if (!table)
        return false;
    while (out->ip[0] == '\0' && read_row(table, &row)) {
        if (strcmp(row.column[LOCK_KIND], "FLOCK") != 0 ||
            number_after_colon(row.column[LOCK_FILE], DECIMAL) != lock.st_ino)
            continue;
        struct wanted_socket wanted = {strtoull(row.column[LOCK_PID], NULL, DECIMAL), owner, port};
        search_sockets("/proc/net/tcp", IPV4_WORDS, &wanted, out);
        search_sockets("/proc/net/tcp6", IPV6_WORDS, &wanted, out);
    }
    (void)fclose(table);
    return out->ip[0] != '\0';
}

/* The kernel returns its tables in pieces.  If another program releases a lock or closes a socket
 * between two pieces, the following rows move up, and the reader misses some of them. */
bool
lock_holder_find(const char *lock_path, uid_t owner, uint16_t port, struct lock_holder *out)
{
    for (int i = 0; i < SEARCHES_MAX; i++)
        if (search_locks(lock_path, owner, port, out))
            return true;
    return false;
}
