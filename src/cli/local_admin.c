#include "cli/local_admin.h"

#include "cli/cli.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

int
local_admin_read(const char *dir, uint16_t *port, char secret[LOCAL_SECRET_BYTES])
{
    char     path[PATH_MAX], format[32];
    unsigned n = 0;
    snprintf(path, sizeof path, "%s/local-admin", dir);
    FILE *f = fopen(path, "re");
    if (!f)
        return errno;
    snprintf(format, sizeof format, "%%5u %%%ds", LOCAL_SECRET_BYTES - 1);
    int fields = fscanf(f, format, &n, secret);
    fclose(f);
    *port = (uint16_t)n;
    return fields == 2 && n > 0 && n <= UINT16_MAX ? 0 : EBADMSG;
}

bool
local_admin_find_listener(const char *dir, uint16_t port, struct lock_holder *broker)
{
    char        path[PATH_MAX];
    struct stat secret_file;
    snprintf(path, sizeof path, "%s/local-admin", dir);
    if (stat(path, &secret_file) != 0)
        return false;
    snprintf(path, sizeof path, "%s/lock", dir);
    return lock_holder_find(path, secret_file.st_uid, port, broker);
}

struct hearsay *
local_admin_open(const char *dir, int *error)
{
    char path[PATH_MAX], secret[LOCAL_SECRET_BYTES], text[BROKER_ADDRESS_TEXT_BYTES];
    struct broker_address address = {0};
    struct lock_holder    broker;
    struct hearsay       *h = NULL;
    *error                  = local_admin_read(dir, &address.port, secret);
    if (*error != 0)
        return NULL;
    snprintf(path, sizeof path, "%s/local-admin.sock", dir);
    if (local_is_listening(path)) {
        h = local_open(path);
    } else if (local_admin_find_listener(dir, address.port, &broker)) {
        snprintf(address.host, sizeof address.host, "%s", broker.ip);
        h = hearsay_open(broker_address_text(&address, text));
    }
    if (h) /* after a damaged secret, the handle has no login, and its requests report that */
        hearsay_set_login(h, NULL, secret);
    explicit_bzero(secret, sizeof secret);
    return h;
}
