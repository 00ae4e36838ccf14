/* Fails three jobs of the group "g" with the process id as the reason, for test_job_commands.py:
 * before a fork, in the child, and under a chosen name.
 *
 * usage: worker_name_probe BROKER */
#include "hearsay.h"

#include <stdbool.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WAIT_S = 30 };

static bool
fail_one_job(struct hearsay *h)
{
    struct hearsay_message m;
    char                   reason[24];
    snprintf(reason, sizeof reason, "%ld", (long)getpid());
    return hearsay_take(h, "g", WAIT_S, &m, NULL) == HEARSAY_OK &&
           hearsay_fail(h, "g", m.id, reason, 0) == HEARSAY_OK;
}

int
main(int argc, char **argv)
{
    struct hearsay *h = argc == 2 ? hearsay_open(argv[1]) : NULL;
    int             status;
    if (!h || !fail_one_job(h))
        return 1;
    if (fork() == 0)
        _exit(!fail_one_job(h));
    bool is_ok = wait(&status) > 0 && status == 0;
    hearsay_set_worker(h, "mailer");
    is_ok = is_ok && fail_one_job(h);
    hearsay_close(h);
    return !is_ok;
}
