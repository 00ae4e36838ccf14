/* A subscription that asks for history gets all of it, in order, and before newer messages. */
#include "sim/whole/scenarios/kit.h"

#include <stdlib.h>
#include <string.h>

/* Publishes each letter as a message. */
static void
post_letters(const char *topic, const char *letters)
{
    for (; *letters != '\0'; letters++)
        expect_http(201, A, text_of("POST /topics/%s", topic), text_of("%c", *letters));
}

static struct actor *
reader_of(const char *client, const char *filter)
{
    struct actor *reader = connects(A, "client=%s expiry=3600 receive_maximum=2", client);
    subscribes(reader, "filter=%s qos=1", filter);
    return reader;
}

static void
expect_to_read(struct actor *reader, const char *expected)
{
    forgets_payloads(reader);
    acknowledges(reader, true);
    world_run_for(1000);
    expect_text(payloads(reader), expected);
}

/* A client would get history after newer messages, more history than it asked for, or none. */
SCENARIO(history_comes_first)
{
    start_cluster(1);
    post_letters("t/1", "a");
    post_letters("u", "x");
    world_run_for(30000);
    post_letters("t/2", "b");
    world_run_for(1000);
    struct actor *all  = reader_of("all", "$from/earliest/t/+");
    struct actor *some = reader_of("some", "$from/10s/t/+");
    struct actor *none = reader_of("none", "t/+");
    post_letters("t/3", "c");
    expect_to_read(all, "a b c");
    expect_to_read(some, "b c");
    expect_to_read(none, "c");
}

/* A client that mistypes the time would wait for history that never comes, or a client could not
 * unsubscribe from a filter with a prefix. */
SCENARIO(a_wrong_start_of_history_is_refused)
{
    static const char *const wrong[] = {"$from/soon/t", "$from/10 m/t", "$from/100001d/t",
                                        "$from/10m", "$from/10m/$share/g/t"};
    start_cluster(1);
    struct actor *reader = connects(A, "client=reader version=4 clean");
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        sends(reader, "SUBSCRIBE filter='%s' qos=1", wrong[i]);
        receives(reader, "SUBACK reason=0x80");
    }
    subscribes(reader, "filter=$from/latest/t qos=1");
    post_letters("t", "a");
    accepts(reader, "payload=a");
    sends(reader, "UNSUBSCRIBE filter=$from/10m/t");
    receives(reader, "UNSUBACK");
    post_letters("t", "b");
    receives_nothing(reader, 1000);
}

/* Broken if a reconnect makes a client miss the rest of the history, or read all of it again. */
SCENARIO(history_continues_after_a_reconnect)
{
    start_cluster(1);
    post_letters("t", "abcdefg");
    struct actor *reader = reader_of("reader", "$from/earliest/t");
    accepts(reader, "payload=a");
    closes(reader);
    post_letters("t", "h");
    reconnects(reader, A, "present=1");
    expect_to_read(reader, "b c d e f g h");
    post_letters("t", "i");
    world_run_for(100);
    expect_text(payloads(reader), "b c d e f g h i");
}

/* After kill -9, a client would lack its filter, or the history that it has not acknowledged. */
SCENARIO(history_survives_a_crash)
{
    start_cluster(1);
    post_letters("t", "abcd");
    struct actor *reader = reader_of("reader", "$from/earliest/t");
    receives(reader, "PUBLISH payload=a");
    machine_kill(A);
    start_broker(A);
    post_letters("t", "e");
    reconnects(reader, A, "present=1");
    expect_to_read(reader, "a b c d e");
}

/* A client whose broker dies would lose the rest of its history, or get all of it again.  The
 * broker saves the progress every 30 s, and when it has sent everything. */
SCENARIO(history_continues_at_another_broker)
{
    static const struct {
        uint32_t    window, acknowledged, seconds;
        const char *rest;
    } rows[] = {{2, 2, 31, "c d e f"}, {2, 2, 1, "a b c d e f"}, {1, 5, 1, "f"}, {2, 6, 1, ""}};
    start_cluster(2);
    post_letters("t", "abcdef");
    for (uint32_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct actor *reader =
            connects(A, "client=reader%u expiry=3600 receive_maximum=%u", i, rows[i].window);
        subscribes(reader, "filter=$from/earliest/t qos=1");
        for (uint32_t n = 0; n < rows[i].acknowledged; n++)
            accepts(reader, "payload=%c", 'a' + n);
        world_run_for(rows[i].seconds * UINT64_C(1000));
        machine_kill(A);
        reconnects(reader, B, "present=1");
        expect_to_read(reader, rows[i].rest);
        start_broker(A);
        await_cluster();
    }
}

enum { TOPICS = 4, ROUNDS = 40 };

/* In each round, each topic gets one message with the number of that round as its payload. */
static struct {
    uint32_t next; /* the lowest number that has not arrived */
    bool     is_acknowledged[ROUNDS];
} progress[TOPICS];

static uint32_t
number_after(const char *text, const char *label)
{
    const char *at = strstr(text, label);
    if (!at)
        kit_fail("\"%s\" lacks %s", text, label);
    return (uint32_t)strtoul(at + strlen(label), NULL, 10);
}

/* Takes up to `count` packets, and leaves so many of 100 messages unacknowledged. */
static void
read_in_order(struct actor *reader, uint32_t count, uint32_t ignored_percent)
{
    for (; count > 0 && (world_run_for(10), *next_packet(reader) != '\0'); count--) {
        uint32_t topic  = number_after(next_packet(reader), "topic=t/");
        uint32_t number = number_after(next_packet(reader), "payload=");
        receives(reader, "PUBLISH");
        expect_that(topic < TOPICS && number <= progress[topic].next);
        progress[topic].next += number == progress[topic].next;
        if (world_chance(ignored_percent))
            continue;
        progress[topic].is_acknowledged[number] = true;
        sends(reader, "PUBACK");
    }
}

/* While a client reads history, it adds filters, reconnects and loses its broker.  Broken if the
 * client then misses a message, or gets messages out of order. */
SCENARIO(no_history_is_lost_in_many_interruptions)
{
    start_cluster(1);
    struct actor *writer = connects(A, "client=writer clean");
    struct actor *reader = connects(A, "client=reader expiry=3600 receive_maximum=3");
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (uint32_t topic = 0; topic < TOPICS; topic++)
            publishes(writer, "topic=t/%u payload=%u qos=1", topic, round);
        if (round % 8 == 7 && round / 8 < TOPICS) {
            sends(reader, "SUBSCRIBE filter=$from/earliest/t/%u qos=1", round / 8);
            world_run_for(100);
            reconnects(reader, A, "present=1");
        }
        read_in_order(reader, (uint32_t)world_random(8), 10);
        if (round % 3 == 0)
            continue;
        resets(reader);
        world_run_for(world_random(3) * 1000);
        if (round % 6 == 1) {
            machine_kill(A);
            start_broker(A);
            reconnects(writer, A, "");
        }
        reconnects(reader, A, "");
    }
    reconnects(reader, A, "present=1");
    read_in_order(reader, UINT32_MAX, 0);
    for (uint32_t topic = 0; topic < TOPICS; topic++)
        for (uint32_t number = 0; number < ROUNDS; number++)
            expect_that(progress[topic].is_acknowledged[number]);
}

SCENARIOS_MAIN
