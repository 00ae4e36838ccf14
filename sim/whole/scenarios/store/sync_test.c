/* A large transaction is synced on a thread of its own, and no client learns of it before that. */
#include "sim/whole/scenarios/kit.h"

/* Publishes a large message, whose sync ends after 2 s. */
static struct actor *
camera_publishes(void)
{
    start_cluster(1);
    struct actor *camera = connects(A, "client=camera clean");
    publishes(camera, "topic=state payload=on qos=1");
    world_run_for(100);
    disk_set_slow(A, 2000, 0);
    sends(camera, "PUBLISH topic=picture payload=first pad=100000 qos=1 retain");
    world_run_for(50);
    return camera;
}

/* A power cut would take a message that was acknowledged when its COMMIT returned. */
SCENARIO(an_acknowledgement_waits_for_the_postponed_sync)
{
    struct actor *camera = camera_publishes();
    receives_nothing(camera, 1900);
    receives(camera, "PUBACK");
    machine_cut_power(A);
    expect_text(query(A, "SELECT count(*) FROM log WHERE topic = 'picture'"), "1");
}

/* The store's thread would be idle during each sync, or the first sync would answer for both. */
SCENARIO(the_next_transaction_is_written_during_the_sync)
{
    struct actor *camera = camera_publishes();
    sends(camera, "PUBLISH topic=picture payload=second-picture pad=600000 qos=1");
    sends(camera, "PUBLISH topic=picture payload=third-picture pad=600000 qos=1");
    expect_within(500, disk_has_text(A, "second-picture"));
    receives(camera, "PUBACK");
    receives_nothing(camera, 1900);
    receives(camera, "PUBACK");
}

/* A reader would get a retained message that a power cut can still undo. */
SCENARIO(a_read_of_the_tables_waits_for_the_postponed_sync)
{
    camera_publishes();
    struct request *read = http_begin(A, "GET /retained/picture", "");
    world_run_for(1900);
    expect_that(!is_answered(read));
    expect_number(status_of(read), 200);
}

SCENARIOS_MAIN
