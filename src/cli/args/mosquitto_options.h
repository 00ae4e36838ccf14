/* mosquitto_options.h - the options that `hearsay pub` and `hearsay sub` take over from both
 * mosquitto_pub and mosquitto_sub.
 *
 * Command lines written for Mosquitto's tools should keep working, although Hearsay's commands
 * speak HTTP and not MQTT.  Some options, such as -h and -P, are aliases for Hearsay's options.
 * The others have no equivalent.  They are ignored where that does no harm (-q, -k), and are
 * otherwise refused with a hint on what to do instead (--will-topic).
 *
 * The macros expand to entries of the tables in options.h. */
#ifndef CLI_ARGS_MOSQUITTO_OPTIONS_H
#define CLI_ARGS_MOSQUITTO_OPTIONS_H

#include "cli/cli.h"

/* Options that only `pub` and `sub` have (struct option_row). */
#define MOSQUITTO_ROWS                                                                             \
    {"password", OPTION_TEXT, NULL, "PASSWORD",                                                    \
     "the user's password; other users of this machine may see it, unlike HEARSAY_PASSWORD"},      \
    {                                                                                              \
        "url", OPTION_TEXT, NULL, "URL",                                                           \
            "broker, login and topic at once: mqtt://USER:PASSWORD@HOST:PORT/TOPIC"                \
    }
/* Mosquitto's names for Hearsay's options (struct option_alias). */
#define MOSQUITTO_ALIASES                                                                          \
    {"-h", "host"}, {"-p", "port"}, {"-t", "topic"}, {"-u", "user"}, {"--username", "user"},       \
        {"-P", "password"}, {"--pw", "password"},                                                  \
    {                                                                                              \
        "-L", "url"                                                                                \
    }

/* Hints that several entries of MOSQUITTO_FOREIGN share. */
#define MOSQUITTO_NO_WILL "this command has no will; give one to a client that stays connected"
#define MOSQUITTO_NO_CERTIFICATE "log in with -u and -P; over MQTT, certificates are a login, too"
#define MOSQUITTO_NO_CIPHERS "the best that both sides know is used"
#define MOSQUITTO_CAFILE "--cafile FILE names the certificate to trust"
/* Options without an equivalent (struct option_foreign): the name, whether it takes a value, and
 * the hint with which it is refused, or NULL if it is ignored. */
#define MOSQUITTO_FOREIGN                                                                          \
    {"-d", false, NULL}, {"--debug", false, NULL}, {"-i", true, NULL}, {"--id", true, NULL},       \
        {"-I", true, NULL}, {"--id-prefix", true, NULL}, {"-k", true, NULL},                       \
        {"--keepalive", true, NULL}, {"-M", true, NULL}, {"--max-inflight", true, NULL},           \
        {"--nodelay", false, NULL}, {"-q", true, NULL}, {"--qos", true, NULL}, {"-V", true, NULL}, \
        {"--protocol-version", true, NULL}, {"-x", true, NULL},                                    \
        {"--session-expiry-interval", true, NULL}, {"--tls-version", true, NULL},                  \
        {"-A", true, "the system chooses the address"},                                            \
        {"-S", false, "name the broker's host with -h"},                                           \
        {"-D", true, "--type TYPE is the content type; other properties need an MQTT client"},     \
        {"--property", true, "--type TYPE is the content type; others need an MQTT client"},       \
        {"--capath", true, MOSQUITTO_CAFILE}, {"--insecure", false, MOSQUITTO_CAFILE},             \
        {"--tls-use-os-certs", false, "write the host as mqtts://HOST"},                           \
        {"--cert", true, MOSQUITTO_NO_CERTIFICATE}, {"--key", true, MOSQUITTO_NO_CERTIFICATE},     \
        {"--psk", true, MOSQUITTO_NO_CERTIFICATE},                                                 \
        {"--psk-identity", true, MOSQUITTO_NO_CERTIFICATE},                                        \
        {"--ciphers", true, MOSQUITTO_NO_CIPHERS}, {"--tls-alpn", true, MOSQUITTO_NO_CIPHERS},     \
        {"--proxy", true, "the broker is reached directly"},                                       \
        {"--unix", true, "brokers listen at ports"}, {"--will-topic", true, MOSQUITTO_NO_WILL},    \
        {"--will-payload", true, MOSQUITTO_NO_WILL}, {"--will-qos", true, MOSQUITTO_NO_WILL},      \
    {                                                                                              \
        "--will-retain", false, MOSQUITTO_NO_WILL                                                  \
    }

/* Applies --url and --password.  Call it once, after options_parse() and before connecting, on
 * options that include MOSQUITTO_ROWS, CLI_BROKER_ROWS (cli/cli.h) and "topic".
 *
 * The URL replaces the option host, and also user and all topics if it contains them, even if they
 * were given as flags.  The new values count as flags, and point into static memory.  The URL is
 * not percent-decoded, and its topic begins after the first '/' that follows "://".  A password
 * from the URL or from the flag --password replaces the variable HEARSAY_PASSWORD; the flag wins.
 *
 * Other users can read the process's command line, so the function then erases the values of the
 * two flags there, and they read as "" afterwards.  It does not erase the variable HEARSAY_URL, or
 * the earlier values of a repeated flag.
 *
 * If the URL lacks "://" or has 2048 bytes or more, the function changes nothing, prints an error
 * with the name `command`, and returns false; the command should then exit with EXIT_USAGE.  The
 * host is not checked here. */
bool mosquitto_apply_login(struct options *o, const char *command);

#endif
