/* Sections that republish, with `every` and `changed`, through restarts, crashes and loops. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

enum { SECOND_MS = 1000, MINUTE_MS = 60000 };

static const char *
section(const char *name, const char *rule, const char *options)
{
    return text_of("[republish \"%s\"]\ntopic = %s\n%s\n", name, rule, options);
}

static void
start_with_section(uint32_t brokers, const char *options)
{
    open_cluster(brokers, false);
    machine_set_sections(ALL_BROKERS, section("r", "old/# -> new/#", options));
    start_cluster(brokers);
    world_run_for(UINT64_C(5) * SECOND_MS);
}

/* Publishes each word as a message. */
static void
publish(uint32_t broker, const char *words)
{
    for (struct str rest = str_of(words); rest.n > 0;) {
        struct str word = str_cut(rest, 0, str_index(rest, ' '));
        expect_http(201, broker, "POST /topics/old/x", text_of("%.*s", STR_ARG(word)));
        rest = str_cut(rest, word.n + 1, rest.n);
    }
    world_run_for(50);
}

static const char *
reported(uint32_t broker, const char *member)
{
    return member_of(http_begin(broker, "GET /cluster", ""), text_of("connectors.0.%s", member));
}

#define copies(broker) stored(broker, "new/x")

SCENARIO(a_copy_keeps_qos_and_the_retain_flag)
{
    start_with_section(1, "");
    struct actor *device = connects(A, "client=device"), *reader = connects(A, "client=reader");
    subscribes(reader, "filter=new/# qos=2");
    for (int qos = 0; qos <= 2; qos++) {
        publishes(device, "topic=old/x payload=%d qos=%d retain=%d", qos, qos, qos == 1);
        accepts(reader, "topic=new/x payload=%d qos=%d", qos, qos);
    }
    expect_text(retained(A, "new/x"), "1");
    publishes(device, "topic=old/x payload= qos=1 retain=1");
    expect_within(SECOND_MS, is_text(retained(A, "new/x"), ""));
}

SCENARIO(a_new_rule_copies_retained_messages_and_no_history)
{
    start_cluster(1);
    expect_http(201, A, "POST /topics/old/state\nHearsay-Retain: 1", "open");
    publish(A, "1");
    machine_set_sections(A, section("r", "old/# -> new/#", ""));
    machine_reload(A);
    expect_within(PATIENCE_MS, is_text(retained(A, "new/state"), "open"));
    stop_broker(A);
    start_broker(A);
    world_run_for(MINUTE_MS);
    expect_text(stored(A, "new/state"), "open");
    expect_text(copies(A), "");
}

SCENARIO(when_and_body_shape_the_copies)
{
    start_with_section(1, "when = value() > 1\nbody = level(2) || '=' || (value() / 2)");
    publish(A, "1 3 word 5");
    expect_text(copies(A), "x=1.5 x=2.5");
}

SCENARIO(changed_compares_with_the_last_copy_also_after_a_restart)
{
    start_with_section(1, "changed = value()\nby = 0.5");
    publish(A, "20 20.2 20.4 20.6 20.2");
    stop_broker(A);
    start_broker(A);
    await_cluster();
    publish(A, "20.9 20.1");
    expect_within(PATIENCE_MS, is_text(copies(A), "20 20.6 20.1"));
}

SCENARIO(every_holds_back_all_but_the_last_message)
{
    start_with_section(1, "every = 1m");
    publish(A, "1 2 3");
    expect_http(201, A, "POST /topics/old/y", "4");
    world_run_for(MINUTE_MS - SECOND_MS);
    expect_text(copies(A), "1");
    expect_text(stored(A, "new/y"), "4");
    world_run_for(UINT64_C(3) * MINUTE_MS);
    expect_text(copies(A), "1 3");
    publish(A, "5");
    expect_text(copies(A), "1 3 5");
}

SCENARIO(a_message_that_is_held_back_outlives_its_broker)
{
    start_with_section(2, "every = 1m");
    uint32_t first = is_text(reported(A, "state"), "up") ? A : B, second = 1 - first;
    publish(second, "1 2 3");
    world_run_for(MINUTE_MS / 4);
    machine_kill(first);
    world_run_for(MINUTE_MS / 2);
    expect_text(copies(second), "1");
    expect_within(MINUTE_MS / 2, is_text(copies(second), "1 3"));
}

SCENARIO(a_deleted_message_that_is_held_back_is_not_copied)
{
    start_with_section(1, "every = 1m");
    publish(A, "1 2");
    expect_http(200, A, "DELETE /topics/old/x", "");
    world_run_for(UINT64_C(3) * MINUTE_MS);
    expect_text(copies(A), "1");
}

SCENARIO(a_crash_repeats_no_copy)
{
    start_with_section(1, "");
    publish(A, "1 2 3");
    machine_cut_power(A);
    start_broker(A);
    publish(A, "4");
    world_run_for(MINUTE_MS);
    expect_text(copies(A), "1 2 3 4");
}

SCENARIO(a_loop_across_the_files_of_two_brokers_ends)
{
    open_cluster(2, false);
    machine_set_sections(A, section("there", "old/# -> new/#", ""));
    machine_set_sections(B, section("back", "new/# -> old/#", ""));
    start_cluster(2);
    world_run_for(UINT64_C(5) * SECOND_MS);
    publish(A, "1");
    world_run_for(MINUTE_MS);
    expect_text(copies(A), "1 1 1 1");
    expect_that(strstr(reported(A, "last_error"), "look for a loop"));
}

static void
retain(uint32_t broker, const char *topic, const char *body)
{
    hang_up(expect_http(201, broker, text_of("POST /topics/%s\nHearsay-Retain: 1", topic), body));
}

/* Each side has the newer original of one topic.  The second side makes its copies last. */
static void
expect_equal_after_cut(const char *options, uint64_t cut_ms)
{
    start_with_section(2, options);
    uint32_t first = is_text(reported(A, "state"), "up") ? A : B, second = 1 - first;
    net_isolate(1u << A);
    const struct {
        uint32_t    broker, count;
        const char *topic, *body;
    } steps[] = {{first, 1, "old/y", "first"}, {first, 9, "other", "-"},
                 {first, 1, "old/x", "first"}, {second, 1, "old/x", "second"},
                 {second, 30, "other", "-"},   {second, 1, "old/y", "second"}};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        for (uint32_t n = 0; n < steps[i].count; n++)
            hang_up(
                expect_http(201, steps[i].broker,
                            text_of("POST /topics/%s?acks=1\nHearsay-Retain: 1", steps[i].topic),
                            steps[i].body));
    world_run_for(cut_ms);
    net_heal_all();
    world_run_for(MINUTE_MS / 2);
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_text(retained(broker, "old/x"), "first");
        expect_text(retained(broker, "new/x"), "first");
        expect_text(retained(broker, "old/y"), "second");
        expect_text(retained(broker, "new/y"), "second");
    }
}

SCENARIO(a_retained_copy_ends_equal_to_its_original_after_a_short_cut)
{
    expect_equal_after_cut("", 500);
}

SCENARIO(a_retained_copy_ends_equal_to_its_original_after_both_sides_have_run)
{
    expect_equal_after_cut("", MINUTE_MS / 2);
}

SCENARIO(a_thinned_copy_ends_equal_to_its_original)
{
    expect_equal_after_cut("changed = body\nevery = 1s", MINUTE_MS / 2);
}

SCENARIO(a_start_does_not_undo_what_a_client_did_to_the_target)
{
    start_with_section(1, "");
    retain(A, "old/x", "1");
    retain(A, "old/y", "1");
    world_run_for(SECOND_MS);
    retain(A, "new/x", "mine");
    expect_http(200, A, "DELETE /topics/new/y", "");
    stop_broker(A);
    start_broker(A);
    world_run_for(MINUTE_MS / 2);
    expect_text(copies(A), "1 mine");
    expect_text(retained(A, "new/y"), "");
}

SCENARIO(levels_from_the_body_stay_below_the_prefix)
{
    static const char *const models[] = {"a/b", "+", "#", "", "..", "a\\u0000b", "a\\nb", "Nexus"};
    start_with_section(1, "level = text('model')\nlevel = value('id')\nbody = 'ok'\nretain = yes");
    for (size_t i = 0; i < sizeof models / sizeof *models; i++)
        publish(A, text_of("{\"model\":\"%s\",\"id\":7}", models[i]));
    publish(A, "{\"id\":7}");
    expect_text(query(A, "SELECT topic FROM log WHERE CAST(body AS TEXT) = 'ok'"), "new/x/Nexus/7");
    expect_text(retained(A, "new/x/Nexus/7"), "ok");
    expect_text(reported(A, "failures"), "7");
}

SCENARIO(a_copy_follows_another_topic)
{
    start_with_section(1, "body = value() + value_of('offset')");
    publish(A, "1");
    retain(A, "offset", "10");
    retain(A, "offset", "10");
    publish(A, "2");
    stop_broker(A);
    start_broker(A);
    world_run_for(UINT64_C(5) * SECOND_MS);
    retain(A, "offset", "20");
    world_run_for(SECOND_MS);
    expect_text(copies(A), "11.0 12.0 22.0");
}

SCENARIO(a_section_that_reads_its_own_target_ends)
{
    start_with_section(1, "body = ifnull(value_of('new/x'), 0) + 1");
    publish(A, "1");
    world_run_for(SECOND_MS);
    expect_that(strstr(reported(A, "last_error"), "look for a loop"));
}

SCENARIOS_MAIN
