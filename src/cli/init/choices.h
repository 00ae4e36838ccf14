/* choices.h - the choices for `hearsay init`, from its flags and from questions at a terminal. */
#ifndef CLI_INIT_CHOICES_H
#define CLI_INIT_CHOICES_H

#include "cli/init/place.h"

enum { CHOICE_BYTES = 150 }; /* a longer host name would not fit into a line of hearsay.conf */

struct init_choices {
    struct place        place;
    struct option_value aliases;   /* further names for the certificate */
    const char         *mosquitto; /* the path of a mosquitto.conf, or NULL */
    char                host[CHOICE_BYTES], admin[CHOICE_BYTES];
    long                port, mqtt_port;
    bool                has_tls, is_dry_run, is_for_container, is_for_programs, only_adds_tls;
};

/* Returns -1 if the command may go on.  Otherwise it has printed the help or an error, and returns
 * the exit code.  `c` borrows from `o`. */
int init_choices_read(struct init_choices *c, struct options *o, int argc, char **argv);
/* Returns NULL, or why the text cannot be the host of a broker. */
const char *choices_host_problem(const char *text);

#endif
