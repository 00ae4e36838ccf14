/* service.h - makes room for a new broker in the places of the package.
 *
 * The package starts a broker as soon as it is installed.  That broker gives way as long as nobody
 * has changed its options: it is stopped, and its data folder is set aside. */
#ifndef CLI_INIT_SERVICE_H
#define CLI_INIT_SERVICE_H

#include "cli/init/change.h"

/* With this command, a user moves all files of the service into a new folder. */
#define SERVICE_CLEAR                                                                              \
    "sudo sh -c 'systemctl stop hearsay; mv " SERVICE_DIR "/* " SERVICE_CONFIG                     \
    " \"$(mktemp -d " SERVICE_DIR "-old.XXX)\"'"

struct service_room {
    bool was_active, had_data;
};

/* Returns true if the service has no options, or those of the package. */
bool service_is_unchanged(void);
/* Prints the reason when it fails.  In any case, call service_finish() after change_finish(). */
bool service_make_room(struct service_room *r, struct change *c);
/* Says what was set aside, or else starts the former broker again. */
void service_finish(const struct service_room *r, const struct place *p, bool keeps);

#endif
