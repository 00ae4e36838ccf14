#include "io/http_client.h"

#include "tests/unit.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

enum { STALL_MS = 20, REQUESTS = 2 };

/* The first request that is asked whether it is outdated stalls the process. */
struct stall_fixture {
    struct loop *loop;
    struct mono  stalled_at;
    int          answer_count, withdrawn_count;
};

static bool
stall_once(void *ctx)
{
    struct stall_fixture *f = ctx;
    if (f->stalled_at.ms != 0)
        return mono_since(loop_now(f->loop), f->stalled_at) >= STALL_MS;
    f->stalled_at = loop_now(f->loop);
    usleep(2 * STALL_MS * 1000);
    return false;
}

static void
on_answer(void *ctx, const struct http_client_answer *answer)
{
    struct stall_fixture *f = ctx;
    f->answer_count++;
    f->withdrawn_count += answer->was_withdrawn && !answer->was_sent;
}

/* Returns a socket whose connections the kernel accepts, and which never answers. */
static int
listen_on_loopback(char *url, size_t url_bytes)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t          bytes   = sizeof address;
    int                fd      = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, bytes), 0);
    assert_int_equal(listen(fd, REQUESTS), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &bytes), 0);
    snprintf(url, url_bytes, "http://127.0.0.1:%d/", ntohs(address.sin_port));
    return fd;
}

/* Broken if a broker that has stalled within a turn posts an old value behind a newer one. */
static void
a_request_notices_a_stall_within_the_turn(void **state)
{
    (void)state;
    if (http_client_load())
        return; /* a static program has no libcurl */
    char                 url[64];
    int                  listener = listen_on_loopback(url, sizeof url);
    struct stall_fixture f        = {.loop = loop_new()};
    struct http_client  *client   = http_client_new(f.loop);
    for (int i = 0; i < REQUESTS; i++)
        http_client_send(client, &(struct http_client_request){.url         = url,
                                                               .timeout_ms  = 20000,
                                                               .on_answer   = on_answer,
                                                               .is_outdated = stall_once,
                                                               .ctx         = &f});
    while (f.answer_count == 0)
        loop_step(f.loop);
    assert_int_equal(f.withdrawn_count, 1);
    http_client_free(client);
    loop_free(f.loop);
    close(listener);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_notices_a_stall_within_the_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
