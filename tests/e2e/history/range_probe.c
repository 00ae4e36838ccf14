/* range_probe BROKERS - reads the last five messages of the topic "n" backwards, in an event loop
 * and in pages of two.  It then subscribes at the range's cursor, and prints one more message.
 * After the first page, it waits for the end of its input, so that a test can stop a broker. */
#include "hearsay.h"

#include <assert.h>
#include <poll.h>
#include <stdio.h>

int
main(int argc, char **argv)
{
    const char              *filter[] = {"n"};
    struct hearsay_subscribe s        = {.filter = filter, .filter_count = 1, .page = 2};
    struct hearsay_message   m;
    struct hearsay          *h     = hearsay_open(argv[argc - 1]);
    struct pollfd            ready = {.fd = hearsay_fd(h), .events = POLLIN};
    setlinebuf(stdout);

    const struct hearsay_range wrong[] = {{.last = -1}, {.until = "1h", .follow = 1}};
    for (int i = 0; i < 2; i++)
        assert(hearsay_subscribe_range(h, &s, &wrong[i]) == HEARSAY_INVALID);

    const struct hearsay_range range  = {.last = 5, .newest_first = 1};
    enum hearsay_status        status = hearsay_subscribe_range_begin(h, &s, &range);
    for (int count = 0; status == HEARSAY_OK && poll(&ready, 1, 20000) == 1;) {
        if (!(hearsay_work(h) & HEARSAY_HAS_MESSAGE))
            continue;
        status = hearsay_next(h, 0, &m);
        printf("%s%s\n", status == HEARSAY_OK ? (const char *)m.body : hearsay_text(h),
               m.cursor ? " with a cursor" : "");
        if (++count == 2)
            getchar();
    }
    assert(poll(&ready, 1, 0) == 0 && hearsay_next(h, 0, &m) == HEARSAY_END);

    char cursor[1024];
    snprintf(cursor, sizeof cursor, "%s", hearsay_cursor(h));
    s.from = cursor;
    if (hearsay_subscribe(h, &s) == HEARSAY_OK && hearsay_next(h, 20000, &m) == HEARSAY_OK)
        puts(m.body);
    hearsay_close(h);
    return 0;
}
