/* user.h - the parts of `hearsay user`: the command, what it asks a broker (user_broker.c), and
 * users that come from Mosquitto (user_import.c). */
#ifndef CLI_ACCESS_USER_H
#define CLI_ACCESS_USER_H

#include "cli/cli.h"
#include "cli/print/view.h"

#define USER_COMMAND "user"
#define USER_ANONYMOUS "anonymous" /* stands for callers without a login */

enum { USER_NAME_BYTES_MAX = 64, USER_FILTERS_MAX = 32 };

enum user_list { USER_PUBLISH, USER_SUBSCRIBE, USER_LISTS };

struct user_filters {
    const char *at[USER_FILTERS_MAX];
    unsigned    count;
    bool        is_given; /* else the broker leaves its list as it is */
};
struct user_change {
    const char         *name, *hash, *role; /* NULL: the broker leaves them as they are */
    struct user_filters may[USER_LISTS];
};

/* The broker of the options; with --data, as its administrator.  NULL: the reason was said. */
struct hearsay *user_open(const struct options *o);
/* Its texts are UTF-8.  `add`: there is no such user yet, or REFUSED with hearsay_http_status()
 * 409; else 404. */
enum hearsay_status user_send(struct hearsay *h, const struct user_change *change, bool add);
/* Says what went wrong, and what to do; the exit code. */
int user_fail(const struct hearsay *h, enum hearsay_status status);
/* Says what the broker warns of, and that callers without a login may do everything, where they
 * may; `all`: its answer to GET /users. */
void user_print_warnings(const struct options *o, const struct view *all);
void user_fetch_warnings(const struct options *o, struct hearsay *h);
/* Ends a line on stderr with a command to paste: "hearsay user WHAT NAME", then the options that
 * led to this broker, and `rest`. */
void user_suggest_command(const struct options *o, const char *what, const char *name,
                          const char *rest);

/* Warns if a filter has %c, which does not keep clients apart.  True: it has warned. */
bool user_warn_of_client_ids(const struct user_change *change);

/* `hearsay user import PASSWORDS [ACLS]`; `acls` may be NULL.  The exit code. */
int user_import(const struct options *o, const char *passwords, const char *acls,
                bool allows_anonymous);

#endif
