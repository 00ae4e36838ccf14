/* Broken if clients that return together get other messages than each would get alone, or make the
 * broker read its log again and again (core/delivery/sweep.h). */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

enum { DEVICES = 40, SERVED_MS = 5000 };

static struct actor *devices[DEVICES];

static void
post(const char *request, const char *body)
{
    hang_up(expect_http(201, A, text_of("POST /topics/%s", request), body));
}

static void
post_noise(void)
{
    static char lines[2 * 500 + 1];
    for (size_t i = 0; i < 500; i++)
        memcpy(lines + 2 * i, "1\n", sizeof "1\n");
    hang_up(expect_http(200, A, "POST /topics/noise\nContent-Type: application/x-ndjson", lines));
}

/* The devices leave A one after another.  Each misses "own", and the later ones of "all". */
static void
leave_at_different_times(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "tail-bytes", "0");
    start_cluster(brokers);
    for (int i = 0; i < DEVICES; i++) {
        devices[i] = connects(A, "client=d%d expiry=86400", i);
        subscribes(devices[i], "filter=cmd/%d/# qos=1", i);
        subscribes(devices[i], "filter=all/# qos=1");
        disconnects(devices[i]);
        post(text_of("cmd/%d/x\nHearsay-Expire: 1s", i), "expired");
        post_noise();
        post(text_of("cmd/%d/x", i), "own");
        if (i % 10 == 9)
            post("all/x", text_of("%d", i / 10));
    }
    world_run_for(90000); /* the expired messages are erased by now */
}

static void
return_together(uint32_t broker)
{
    for (int i = 0; i < DEVICES; i++) {
        reconnects(devices[i], broker, NULL);
        acknowledges(devices[i], true);
    }
    for (int i = 0; i < DEVICES; i++)
        receives(devices[i], "CONNACK present=1");
}

static void
expect_missed_messages(uint32_t broker)
{
    static const char *const missed[] = {"own 0 1 2 3", "own 1 2 3", "own 2 3", "own 3"};
    return_together(broker);
    world_run_for(SERVED_MS);
    for (int i = 0; i < DEVICES; i++)
        expect_text(payloads(devices[i]), missed[i / 10]);
}

SCENARIO(devices_from_different_times_share_one_search)
{
    leave_at_different_times(1);
    const int64_t reads = read_metric(A, "reads_total");
    expect_missed_messages(A);
    expect_that(read_metric(A, "reads_total") - reads < DEVICES / 2);
}

SCENARIO(devices_that_have_moved_find_their_places_in_the_search)
{
    leave_at_different_times(2);
    stop_broker(A);
    expect_missed_messages(B);
}

SCENARIO(a_filter_that_is_added_during_the_search_gets_the_later_messages)
{
    leave_at_different_times(1);
    return_together(A);
    sends(devices[0], "SUBSCRIBE filter=new/# qos=1");
    sends(devices[0], "PUBLISH topic=new/x qos=0 payload=new");
    world_run_for(SERVED_MS);
    expect_text(payloads(devices[0]), "own 0 1 2 3 new");
}

/* Reads up to the end of the log, and returns the bodies, with "gap" for each gap. */
static const char *
read_on(struct request *r, int reader)
{
    const char *seen = "";
    while (status_of(r) == 200) {
        if (*member_of(r, "gaps.0.from") != '\0')
            seen = text_of("%s gap", seen);
        for (int k = 0; *member_of(r, text_of("messages.%d.id", k)) != '\0'; k++)
            seen = text_of("%s %s", seen, member_of(r, text_of("messages.%d.body", k)));
        r = http_begin(
            A, text_of("GET /topics/cmd/%d/%%23?wait=0&cursor=%s", reader, member_of(r, "cursor")),
            "");
    }
    return seen;
}

SCENARIO(each_reader_of_a_crowd_learns_of_its_own_gap)
{
    const char     *cursors[DEVICES];
    struct request *reads[DEVICES];
    open_cluster(1, false);
    machine_set_option(A, "tail-bytes", "0");
    machine_set_option(A, "retention", "100s");
    start_cluster(1);
    for (int i = 0; i < DEVICES; i++) {
        if (i == DEVICES / 2)
            world_run_for(70000);
        cursors[i] = member_of(expect_http(201, A, "POST /topics/noise", "1"), "cursor");
        post(text_of("cmd/%d/x", i), "first");
        post_noise();
    }
    world_run_for(60000);
    for (int i = 0; i < DEVICES; i++)
        post(text_of("cmd/%d/x", i), "second");
    post_noise();
    for (int i = 0; i < DEVICES; i++)
        reads[i] =
            http_begin(A, text_of("GET /topics/cmd/%d/%%23?wait=0&cursor=%s", i, cursors[i]), "");
    for (int i = 0; i < DEVICES; i++)
        expect_text(read_on(reads[i], i), i < DEVICES / 2 ? " gap second" : " first second");
}

SCENARIOS_MAIN
