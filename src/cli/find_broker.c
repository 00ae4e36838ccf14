#include "cli/find_broker.h"

#include "cli/local_admin.h"
#include "server/config/config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SERVICE_CONFIG_FOLDER "/etc/hearsay"
#define SERVICE_WORKING_FOLDER "/var/lib/hearsay"
#define SOCKET_NAME "/local-admin.sock"

enum { FILE_PATH_BYTES = PATH_MAX + sizeof SOCKET_NAME };

static bool
has_flag(const struct options *o, const char *name)
{
    return options_has_row(o, name) && options_is_typed(o, name);
}

/* Returns the first flag that names a port or a login, or NULL. */
static const char *
find_network_flag(const struct options *o)
{
    static const char *const name[] = {"port", "broker", "user", "credentials"};
    for (size_t i = 0; i < sizeof name / sizeof *name; i++)
        if (has_flag(o, name[i]))
            return name[i];
    return NULL;
}

/* Returns 0, or the errno with which the file in `folder` cannot be read. */
static int
check_readable(const char *folder, const char *name)
{
    char path[FILE_PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return access(path, R_OK) == 0 ? 0 : errno;
}

static bool
copy_path(const struct options *o, char to[PATH_MAX], const char *folder, const char *name)
{
    if (snprintf(to, PATH_MAX, "%s%s%s", folder, *folder ? "/" : "", name) < PATH_MAX)
        return true;
    cli_sayf(o, "the path of the data folder is too long\n");
    return false;
}

/* ---- the configuration file ---- */

static char *
get_no_variable(const char *name)
{
    (void)name;
    return NULL;
}

static bool
is_same_folder(const char *a, const char *b)
{
    char real_a[PATH_MAX], real_b[PATH_MAX];
    return realpath(a, real_a) && realpath(b, real_b) && strcmp(real_a, real_b) == 0;
}

/* Decides which folder `data`, as `file` has it, means.  See the header. */
static bool
choose_folder(const struct options *o, const char *file, const char *data, char to[PATH_MAX])
{
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", file);
    const char *home = dirname(copy);
    if (is_same_folder(home, SERVICE_CONFIG_FOLDER))
        home = SERVICE_WORKING_FOLDER;
    if (data[0] == '/' || is_same_folder(home, "."))
        return copy_path(o, to, "", data);
    if (!copy_path(o, to, home, data))
        return false;
    if (check_readable(data, "broker.db") != 0 || is_same_folder(data, to))
        return true;
    if (check_readable(to, "broker.db") == ENOENT)
        return copy_path(o, to, "", data);
    cli_sayf(o, "the data folder of '%s' may be '%s' or './%s': name the right one with --data\n",
             file, to, data);
    return false;
}

/* Fills in the folder and the address. */
static bool
read_config(const struct options *o, struct found_broker *found)
{
    char          command[] = "broker", flag[] = "--config", file[PATH_MAX], data[PATH_MAX];
    char *const   word[] = {command, flag, file, NULL};
    struct config config;
    struct buf    problem = {0};
    snprintf(file, sizeof file, "%s", options_text(o, "config"));
    if (access(file, R_OK) != 0 && errno == EACCES) {
        cli_sayf(o, "--config: cannot read '%s': %s; run the command with sudo%s\n", file,
                 strerror(EACCES),
                 options_has_row(o, "port") && strcmp(o->command, "try") != 0
                     ? ", or name the broker with --host and --port instead"
                     : "");
        return false;
    }
    bool ok = config_load(&config, 3, word, get_no_variable, &problem) == CONFIG_RUN;
    if (ok) {
        config_use_literal_data(&config);
        snprintf(data, sizeof data, "hearsay-data/%s-%u", config.host, config.port);
        snprintf(found->address.host, sizeof found->address.host, "%s", config.host);
        found->address.port = config.port;
        found->address.tls  = config.tls_required;
        ok = choose_folder(o, config.config, *config.data ? config.data : data, found->folder);
    } else {
        cli_sayf(o, "%.*s\n", STR_ARG(buf_str(&problem)));
    }
    config_free(&config);
    buf_fini(&problem);
    return ok;
}

/* --host and --port override the file, as they do for the broker. */
static bool
override_address(const struct options *o, struct broker_address *address)
{
    struct broker_address named, typed;
    if (!has_flag(o, "host") && !has_flag(o, "port"))
        return true;
    if (!cli_place(o, o->command, &named))
        return false;
    if (has_flag(o, "port"))
        address->port = named.port;
    if (has_flag(o, "host") && !broker_address_parse(str_of(options_text(o, "host")), &typed)) {
        memcpy(address->host, named.host, sizeof address->host);
        address->tls |= named.tls;
        address->port = typed.port > 0 || typed.scheme_port > 0 ? named.port : address->port;
    }
    return true;
}

/* For `try`, --config is the file with a section, and need not be that of any broker. */
static bool
find_for_trial(const struct options *o, struct found_broker *found)
{
    static const char *const other[] = {"host", "port", "broker", "user", "credentials"};
    char                     socket_path[FILE_PATH_BYTES];
    for (size_t i = 0; i < sizeof other / sizeof *other; i++)
        if (options_value(o, other[i])->count > 0)
            return true;
    if (!read_config(o, found))
        return false;
    snprintf(socket_path, sizeof socket_path, "%s" SOCKET_NAME, found->folder);
    if (local_is_listening(socket_path) && check_readable(found->folder, "local-admin") == 0)
        found->by = FOUND_BY_FOLDER;
    return true;
}

bool
find_broker(const struct options *o, struct found_broker *found)
{
    const char *data       = options_text(o, "data");
    bool        is_network = find_network_flag(o) || has_flag(o, "host");
    *found                 = (struct found_broker){.by = FOUND_BY_NOTHING};
    if (has_flag(o, "data") && find_network_flag(o)) {
        cli_sayf(o, "--data already supplies the port and the login, so leave out --%s\n",
                 find_network_flag(o));
        return false;
    }
    if (!has_flag(o, "data") && has_flag(o, "config") && !has_flag(o, "broker")) {
        if (strcmp(o->command, "try") == 0)
            return find_for_trial(o, found);
        if (!read_config(o, found))
            return false;
        bool is_admin = !is_network && check_readable(found->folder, "local-admin") == 0;
        found->by     = is_admin ? FOUND_BY_FOLDER : FOUND_BY_ADDRESS;
        return override_address(o, &found->address);
    }
    if (!has_flag(o, "data") && (!data || is_network || check_readable(data, "local-admin") != 0))
        return true;
    found->by = FOUND_BY_FOLDER;
    return copy_path(o, found->folder, "", data) && cli_place(o, o->command, &found->address);
}

bool
find_broker_folder(struct options *o)
{
    static struct found_broker found; /* the option borrows the path */
    if (has_flag(o, "data") || !has_flag(o, "config"))
        return true;
    if (!read_config(o, &found))
        return false;
    options_set(o, "data", found.folder);
    return true;
}

/* ---- the data folder ---- */

static bool
read_local_admin(const struct options *o, const char *folder, uint16_t *port,
                 char secret[LOCAL_SECRET_BYTES])
{
    int         error = local_admin_read(folder, port, secret);
    const char *remedy =
        "name the folder that has the broker's broker.db, or start a new broker first";
    if (error == EACCES)
        remedy = "run the command as the user of the broker, or with sudo";
    else if (strcmp(o->command, "publish") == 0 && access(folder, F_OK) != 0) /* as for curl */
        remedy = "--data is a broker's folder, and the message is an argument without an option";
    if (error == EBADMSG)
        cli_sayf(o, "--data: '%s/local-admin' is damaged: restart the broker\n", folder);
    else if (error != 0)
        cli_sayf(o, "--data: cannot read '%s/local-admin': %s; %s\n", folder, strerror(error),
                 remedy);
    return error == 0;
}

/* Finds the TCP address to which the administrator's secret may go.  That must not be just any
 * program with the broker's port at localhost.  The first choice is the address at which the kernel
 * says that the broker listens, and the second is a host that the command line names. */
static bool
find_listener(const struct options *o, const char *folder, struct broker_address *address)
{
    struct lock_holder broker;
    bool               is_found = local_admin_find_listener(folder, address->port, &broker);
    address->tls |= options_has_row(o, "cafile") && options_text(o, "cafile");
    /* Beyond loopback a broker may require TLS, and its certificate is for its name. */
    if (has_flag(o, "host") && (!is_found || (address->tls && !broker.is_loopback)))
        return true;
    if (is_found) {
        address->tls &= !broker.is_loopback;
        snprintf(address->host, sizeof address->host, "%s", broker.ip);
    }
    return is_found;
}

static void
renew_secret(struct hearsay *h, const char *socket_path)
{
    char     folder[PATH_MAX], secret[LOCAL_SECRET_BYTES];
    uint16_t port;
    snprintf(folder, sizeof folder, "%.*s", (int)(strlen(socket_path) - strlen(SOCKET_NAME)),
             socket_path);
    if (local_admin_read(folder, &port, secret) == 0)
        hearsay_set_login(h, NULL, secret);
    explicit_bzero(secret, sizeof secret);
}

/* The folder's socket comes first.  An older broker has none, and some file systems cannot hold
 * one.  If no broker is found, the first request at the socket fails, and reports why. */
struct hearsay *
find_broker_open(const struct options *o, const struct found_broker *found)
{
    struct broker_address address = found->address;
    struct hearsay       *h;
    char secret[LOCAL_SECRET_BYTES], socket_path[FILE_PATH_BYTES], text[BROKER_ADDRESS_TEXT_BYTES];
    if (!read_local_admin(o, found->folder, &address.port, secret))
        return NULL;
    snprintf(socket_path, sizeof socket_path, "%s" SOCKET_NAME, found->folder);
    if (local_is_listening(socket_path) || !find_listener(o, found->folder, &address)) {
        h = local_open(socket_path);
        local_follow_login(h, renew_secret);
    } else {
        h = address.tls ? cli_open_at(o, o->command, &address)
                        : hearsay_open(broker_address_text(&address, text));
    }
    if (h && hearsay_set_login(h, NULL, secret) != HEARSAY_OK) {
        cli_sayf(o, "--data: %s\n", hearsay_text(h));
        hearsay_close(h);
        h = NULL;
    }
    explicit_bzero(secret, sizeof secret);
    return h;
}

bool
find_broker_port(const struct options *o, struct broker_address *address, struct credentials *login)
{
    struct found_broker found;
    if (!find_broker(o, &found) ||
        (found.by == FOUND_BY_NOTHING && !cli_place(o, o->command, &found.address)))
        return false;
    *address = found.address;
    if (found.by != FOUND_BY_FOLDER) {
        struct hearsay *probe = cli_open_at(o, o->command, address);
        bool            ok    = probe && credentials_read_for(login, o, o->command, probe);
        hearsay_close(probe);
        return ok;
    }
    *login = (struct credentials){.password = login->room};
    if (!read_local_admin(o, found.folder, &address->port, login->room))
        return false;
    if (find_listener(o, found.folder, address))
        return true;
    cli_sayf(o, "no broker runs in '%s': start it, or name its address with --host\n",
             found.folder);
    return false;
}
