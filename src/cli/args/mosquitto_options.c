#include "cli/args/mosquitto_options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { URL_BYTES_MAX = 2048 };

/* Moves a password to HEARSAY_PASSWORD, where credentials.h looks for it, and erases the original
 * so that `ps` no longer shows it.  The cast is safe, because a process may write to its own
 * arguments. */
static void
hide_password(const char *text)
{
    setenv("HEARSAY_PASSWORD", text, 1);
    explicit_bzero((char *)(uintptr_t)text, strlen(text));
}

/* Terminates *rest at the first `end` character, advances *rest past it, and returns the text
 * before it.  If there is no such character, it returns NULL and changes nothing. */
static char *
cut_at(char **rest, char end)
{
    char *text = *rest, *at = strchr(text, end);
    if (!at)
        return NULL;
    *at   = '\0';
    *rest = at + 1;
    return text;
}

/* Sets the options from a URL such as mqtt://ada:secret@localhost:1883/lamps/hall.  Returns false
 * if the text has no scheme, or is too long. */
static bool
apply_url(struct options *o, const char *given)
{
    static char url[URL_BYTES_MAX], address[2 * URL_BYTES_MAX];
    const char *after = strstr(given, "://");
    if (!after || strlen(given) >= sizeof url)
        return false;
    snprintf(url, sizeof url, "%s", after + 3);
    char *rest = url, *host = cut_at(&rest, '/'), *topic = host ? rest : NULL;
    if (!host)
        host = url;
    char *login = host, *end = strrchr(host, '@'); /* a password may contain '@' */
    if (end) {
        *end       = '\0';
        host       = end + 1;
        char *user = cut_at(&login, ':');
        options_set(o, "user", user ? user : login);
        if (user)
            hide_password(login);
    }
    snprintf(address, sizeof address, "%.*s://%s", (int)(after - given), given, host);
    options_set(o, "host", address);
    if (topic && *topic)
        options_set(o, "topic", topic);
    return true;
}

bool
mosquitto_apply_login(struct options *o, const char *command)
{
    const char *url = options_text(o, "url");
    if (url && !apply_url(o, url)) {
        fprintf(stderr, "hearsay %s: --url is like mqtt://USER:PASSWORD@HOST:PORT/TOPIC\n",
                command);
        return false;
    }
    if (url && options_is_typed(o, "url"))
        explicit_bzero((char *)(uintptr_t)url, strlen(url));
    if (options_is_typed(o, "password"))
        hide_password(options_text(o, "password"));
    return true;
}
