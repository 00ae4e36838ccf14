#include "io/sock.h"

#include "base/instant.h"
#include "io/loop_private.h"

#include <string.h>
#include <unistd.h>

#include "tests/unit.h"

#include "tests/spend.h"

enum { CROWD = 200, SPENT_US = 200 };

static struct {
    struct loop *loop;
    struct sock *sock[CROWD];
    int          other[CROWD];
    uint32_t     heard[CROWD], in_turn, closed;
    uint32_t     number[CROWD]; /* the ctx of each */
} lab;

static void
on_bytes(void *ctx, struct str s)
{
    lab.heard[*(uint32_t *)ctx] += (uint32_t)s.n;
    lab.in_turn++;
    spend_us(SPENT_US);
}

static void
on_ended(void *ctx)
{
    sock_close(lab.sock[*(uint32_t *)ctx]);
    lab.in_turn++;
    spend_us(SPENT_US);
}

static void
on_closed(void *ctx, enum err why)
{
    (void)ctx;
    (void)why;
    lab.closed++;
}

static const struct sock_events events = {
    .bytes = on_bytes, .ended = on_ended, .closed = on_closed};

static void
write_to(uint32_t i)
{
    assert_int_equal(write(lab.other[i], "x", 1), 1);
}

static void
add_client(uint32_t i)
{
    int pair[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    lab.other[i]  = pair[0];
    lab.number[i] = i;
    lab.sock[i]   = sock_accepted(lab.loop, pair[1]);
    assert_non_null(lab.sock[i]);
    sock_set_ctx(lab.sock[i], &events, &lab.number[i]);
}

/* Broken if a turn lasts until all readable or closed sockets are handled, or if a client that
 * never stops sending starves the others. */
static void
a_crowd_is_heard_over_several_turns(void **state)
{
    (void)state;
    uint32_t turns = 0, silent;
    memset(&lab, 0, sizeof lab);
    lab.loop = loop_new();
    for (uint32_t i = 0; i < CROWD; i++) {
        add_client(i);
        write_to(i);
    }
    do {
        lab.in_turn = 0;
        loop_step(lab.loop);
        assert_true(lab.in_turn < 16);
        write_to(0);
        silent = 0;
        for (uint32_t i = 0; i < CROWD; i++)
            silent += lab.heard[i] == 0;
    } while (silent > 0 && ++turns < CROWD);
    assert_int_equal(silent, 0);
    for (uint32_t i = 1; i < CROWD; i++)
        assert_int_equal(lab.heard[i], 1);
    for (uint32_t i = 0; i < CROWD; i++)
        close(lab.other[i]);
    for (turns = 0; lab.closed < CROWD && turns < CROWD; turns++) {
        lab.in_turn = 0;
        loop_step(lab.loop);
        assert_true(lab.in_turn < 16);
    }
    assert_int_equal(lab.closed, CROWD);
    loop_free(lab.loop);
}

/* Broken if a client waits for thousands that connect at the same moment. */
static void
who_was_there_does_not_wait_for_newcomers(void **state)
{
    (void)state;
    memset(&lab, 0, sizeof lab);
    lab.loop = loop_new();
    add_client(0);
    for (uint32_t said = 1; said <= 2; said++) {
        write_to(0);
        while (lab.heard[0] < said)
            loop_step(lab.loop);
    }
    for (uint32_t i = 1; i < CROWD; i++) {
        add_client(i);
        write_to(i);
    }
    for (uint32_t said = 3; said <= 10; said++) {
        write_to(0);
        loop_step(lab.loop);
        loop_step(lab.loop);
        assert_int_equal(lab.heard[0], said);
    }
    assert_int_equal(lab.heard[CROWD - 1], 0);
    for (uint32_t i = 0; i < CROWD; i++) {
        close(lab.other[i]);
        sock_close(lab.sock[i]);
    }
    loop_free(lab.loop);
}

static void
on_late(void *ctx)
{
    *(bool *)ctx = true;
}

/* Broken if bytes that did not fit into one read, or a FIN that came with the last bytes, wait for
 * another event, which never comes. */
static void
read_to_the_end(bool ends_at_once)
{
    static const char bytes[READ_BYTES];
    const size_t      row[]   = {1, READ_BYTES - 1, READ_BYTES, READ_BYTES + 1, 2 * READ_BYTES};
    bool              is_late = false;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct loop_timer late = {.fire = on_late, .ctx = &is_late};
        int               pair[2], room = 8 * READ_BYTES;
        memset(&lab, 0, sizeof lab);
        lab.loop = loop_new();
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
        setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
        lab.sock[0] = sock_accepted(lab.loop, pair[1]);
        sock_set_ctx(lab.sock[0], &events, &lab.number[0]);
        for (size_t sent = 0; sent < row[i]; sent += READ_BYTES) {
            size_t n = row[i] - sent < READ_BYTES ? row[i] - sent : READ_BYTES;
            assert_int_equal(write(pair[0], bytes, n), n);
        }
        loop_timer_set(lab.loop, &late, mono_after(loop_now(lab.loop), 2000));
        while (!ends_at_once && lab.heard[0] < row[i] && !is_late)
            loop_step(lab.loop);
        close(pair[0]);
        while (lab.closed == 0 && !is_late)
            loop_step(lab.loop);
        assert_false(is_late);
        assert_int_equal(lab.heard[0], row[i]);
        loop_timer_stop(lab.loop, &late);
        loop_free(lab.loop);
    }
}

static void
what_came_at_once_is_read_to_its_end(void **state)
{
    (void)state;
    read_to_the_end(true);
    read_to_the_end(false);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crowd_is_heard_over_several_turns),
        cmocka_unit_test(who_was_there_does_not_wait_for_newcomers),
        cmocka_unit_test(what_came_at_once_is_read_to_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
