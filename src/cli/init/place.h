/* place.h - where the files of a broker are, and to whom they belong.
 *
 * A broker lives either in one folder, or as the package's service with its options in /etc and all
 * else in /var/lib.  When root works on the files of another system user, the process takes that
 * user's identity.  New files then have the right owner, checks see what the broker will see, and a
 * link that the user has put into the folder leads to nothing that only root may touch.
 *
 * Functions print the reason when they fail. */
#ifndef CLI_INIT_PLACE_H
#define CLI_INIT_PLACE_H

#include "cli/cli.h"

#include <sys/types.h>

#define INIT_CONFIG "hearsay.conf"
#define INIT_KEY "cluster.key"
#define INIT_DATA "data"
#define INIT_TLS "tls"
#define INIT_COPIES "files" /* copies of the files that the options name */

#define SERVICE_USER "hearsay"
#define SERVICE_DIR "/var/lib/hearsay"
#define SERVICE_CONFIG "/etc/hearsay/" INIT_CONFIG

#define PLACE_ROWS                                                                                 \
    {"dir", OPTION_TEXT, ".", "DIR", "the broker's folder"},                                       \
    {                                                                                              \
        "service", OPTION_FLAG, NULL, "", "use the package's systemd service; needs root"          \
    }

struct place {
    const char *command; /* for messages */
    const char *dir;
    const char *config; /* absolute, or relative to `dir` */
    bool        is_service;
    bool        is_new;       /* place_enter() has created `dir` */
    bool        has_own_user; /* root works for the user `uid` */
    uid_t       uid;
    gid_t       gid;
};

/* Reads the options of PLACE_ROWS.  `p` borrows from `o`. */
bool place_choose(struct place *p, const struct options *o);
/* Makes `dir` the working directory.  With `creates`, a missing folder is created. */
bool place_enter(struct place *p, bool creates);
/* Works for the owner of the working directory from now on.  The service's user needs no call. */
bool place_adopt_owner(struct place *p);
/* These two change the identity of the process, unless `has_own_user` is false. */
void place_act_as_root(const struct place *p);
void place_act_as_owner(const struct place *p);

/* Prints "hearsay COMMAND: TEXT" and a newline to standard error, and returns false. */
bool place_say(const struct place *p, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns the words with which a user makes the broker read its options anew. */
const char *place_restart_advice(const struct place *p);
/* Prints an indented line with the command that enters `dir`, unless the user is there. */
void place_print_cd(const struct place *p);
/* Prints the commands that start the broker, each on an indented line. */
void place_print_start(const struct place *p);

#endif
