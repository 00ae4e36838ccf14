/* Takes, extends and finishes one job with libhearsay, for test_one_address.py.
 *
 * usage: worker_probe PROXY GROUP */
#include "hearsay.h"

#include <stdio.h>

enum { WAIT_S = 30 };

int
main(int argc, char **argv)
{
    struct hearsay *h = argc == 3 ? hearsay_open(argv[1]) : NULL;
    if (!h)
        return 2;
    hearsay_set_hold(h, 0);
    struct hearsay_message m;
    enum hearsay_status    status = hearsay_take(h, argv[2], WAIT_S, &m, NULL);
    if (status == HEARSAY_OK)
        status = hearsay_settle(h, argv[2], m.id, HEARSAY_EXTEND, 0);
    if (status == HEARSAY_OK)
        status = hearsay_settle(h, argv[2], m.id, HEARSAY_DONE, 0);
    if (status != HEARSAY_OK)
        fprintf(stderr, "%s\n", hearsay_text(h));
    hearsay_close(h);
    return status != HEARSAY_OK;
}
