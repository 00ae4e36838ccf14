/* If these fail, the simulated network differs from TCP, and brokers are tested against a fiction.
 */
#include "sim/whole/os/tcp.h"

#include "sim/whole/world_test.h"

#include <errno.h>
#include <sys/epoll.h>

static struct tcp *listener, *caller, *callee;

/* Calls from machine 1 to machine 0. */
static struct tcp *
dial(void)
{
    struct tcp *t = tcp_new(1, os_machine(1));
    tcp_connect(t, (struct tcp_address){os_machine(0)->address, WORLD_PORT});
    world_run_for(100);
    return t;
}

static void
connect_pair(bool is_rough)
{
    world_open(&(struct world_config){.seed = 1, .brokers = 2, .is_rough = is_rough});
    listener             = tcp_new(0, os_machine(0));
    listener->local.port = WORLD_PORT;
    EXPECT(tcp_listen(listener, 2));
    caller = dial();
    callee = tcp_accept(listener);
    EXPECT(callee && caller->state == TCP_IS_CONNECTED);
}

static bool
has_received(const struct tcp *t, struct str bytes)
{
    return str_eq(buf_str(&t->in), bytes);
}

static void
bytes_arrive_once_and_in_order_through_cuts(void)
{
    uint32_t sent = 0, read = 0;
    connect_pair(true);
    caller->split_percent = 25;
    while (read < 200000 && world_now_ms() < 3600000) {
        for (; sent < 200000 && tcp_room(caller) > 0; sent++)
            tcp_write(caller, (struct str){(const uint8_t *)&sent, sizeof sent});
        tcp_route(0, 1)->is_cut = world_chance(10);
        tcp_route(1, 0)->is_cut = world_chance(10);
        world_run_for(world_random(50));
        for (; callee->in.n >= sizeof read; read++) {
            EXPECT(memcmp(buf_str(&callee->in).p, &read, sizeof read) == 0);
            tcp_consume(callee, sizeof read);
        }
    }
    EXPECT(read == 200000 && callee->in.n == 0);
}

static void
a_receiver_that_does_not_read_stops_the_sender(void)
{
    static const uint8_t block[4096];
    connect_pair(false);
    for (int i = 0; i < 1000 && tcp_room(caller) > 0; i++) {
        tcp_write(caller, (struct str){block, sizeof block});
        world_run_for(1);
    }
    world_run_for(3600000);
    EXPECT(callee->in.n == callee->buffer_bytes && tcp_events(caller) == 0);
    tcp_consume(callee, callee->in.n);
    world_run_for(10);
    EXPECT(callee->in.n == caller->buffer_bytes && tcp_events(caller) == EPOLLOUT);
}

static void
half_a_connection_can_be_closed(void)
{
    connect_pair(false);
    tcp_write(caller, STR("question"));
    tcp_shut_down(caller);
    world_run_for(10);
    EXPECT(has_received(callee, STR("question")) && tcp_events(callee) & EPOLLRDHUP);
    tcp_consume(callee, callee->in.n);
    tcp_write(callee, STR("answer"));
    tcp_close(callee);
    world_run_for(10);
    EXPECT(has_received(caller, STR("answer")) && caller->has_ended && caller->error == 0);
}

static void
bytes_in_flight_outlive_a_close(void)
{
    connect_pair(false);
    net_cut(1, 0);
    tcp_write(caller, STR("last words"));
    tcp_close(caller);
    world_run_for(5000);
    EXPECT(callee->in.n == 0);
    net_heal_all();
    world_run_for(5000);
    EXPECT(has_received(callee, STR("last words")) && callee->has_ended);
    tcp_write(callee, STR("too late"));
    world_run_for(10);
    EXPECT(callee->error == ECONNRESET);
}

static void
a_close_with_unread_bytes_resets(void)
{
    connect_pair(false);
    tcp_write(caller, STR("unread"));
    world_run_for(10);
    tcp_close(callee);
    world_run_for(10);
    EXPECT(caller->error == ECONNRESET && !caller->has_ended);
}

static void
a_sender_gives_up_at_its_user_timeout(void)
{
    connect_pair(false);
    caller->user_timeout_ms = 3000;
    net_cut(0, 1);
    tcp_write(caller, STR("arrives, but is never acknowledged"));
    world_run_for(2999);
    EXPECT(caller->state == TCP_IS_CONNECTED && callee->in.n > 0);
    world_run_for(1);
    EXPECT(caller->error == ETIMEDOUT && callee->state == TCP_IS_CONNECTED);
}

static void
only_keepalive_notices_a_peer_that_vanished(void)
{
    connect_pair(false);
    tcp_set_keepalive(callee, 60);
    world_run_for(600000);
    EXPECT(callee->state == TCP_IS_CONNECTED);
    os_machine(1)->has_power = false;
    tcp_forget_machine(os_machine(1));
    world_run_for(71000);
    EXPECT(callee->error == ETIMEDOUT);
}

static void
a_rebooted_machine_resets_at_the_next_bytes(void)
{
    connect_pair(false);
    tcp_forget_machine(os_machine(0));
    world_run_for(5000);
    EXPECT(caller->state == TCP_IS_CONNECTED);
    tcp_write(caller, STR("hello?"));
    world_run_for(10);
    EXPECT(caller->error == ECONNRESET && dial()->error == ECONNREFUSED);
}

static void
a_backlog_holds_connections_up_to_its_limit(void)
{
    connect_pair(false);
    struct tcp *first = dial(), *second = dial(), *third = dial();
    EXPECT(second->state == TCP_IS_CONNECTED && third->state == TCP_IS_CONNECTING);
    tcp_write(first, STR("abandoned"));
    tcp_close(first);
    world_run_for(10);
    EXPECT(has_received(tcp_accept(listener), STR("abandoned")));
    world_run_for(1000);
    EXPECT(third->state == TCP_IS_CONNECTED);
    tcp_close(listener);
    world_run_for(10);
    EXPECT(second->error == ECONNRESET && third->error == ECONNRESET);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        SCRIPT(bytes_arrive_once_and_in_order_through_cuts),
        SCRIPT(a_receiver_that_does_not_read_stops_the_sender),
        SCRIPT(half_a_connection_can_be_closed),
        SCRIPT(bytes_in_flight_outlive_a_close),
        SCRIPT(a_close_with_unread_bytes_resets),
        SCRIPT(a_sender_gives_up_at_its_user_timeout),
        SCRIPT(only_keepalive_notices_a_peer_that_vanished),
        SCRIPT(a_rebooted_machine_resets_at_the_next_bytes),
        SCRIPT(a_backlog_holds_connections_up_to_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
