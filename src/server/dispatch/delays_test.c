/* Tests delayed messages without a server: the test plays the log, the disk and the clock. */
#include "server/server_private.h"

#include "core/types/types_record.h"
#include "front/cloudevents.h"
#include "front/sender.h"
#include "front/access.h"
#include "front/delays.h"
#include "front/take.h"
#include "front/users.h"
#include "server/keys.h"
#include "server/access/access.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"
#include "front/cluster.h"
#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

#define UNUSED __attribute__((unused))

enum { TICK_MS = 200, TEXT_BYTES = 256, ROUNDS = 50 };

static struct {
    struct server   server;
    struct services services;
    struct mono     now, recovered_at;
    enum err        publishes; /* the result of the server's own publishes */
    bool            is_slow;   /* no commit ends */
    char            key[TEXT_BYTES], body[TEXT_BYTES]; /* of the record */
    uint32_t        wakes, reads, messages, ends;
    records_found  *found; /* a read is under way */
    void           *ctx;
    bool            is_anonymous;    /* the sender; otherwise it is user 7, "lamp" */
    bool            is_user_missing; /* user 7 */
    bool            lacks_users;     /* the broker could not read all of them */
    const char     *denied;          /* the name of a user who may not publish; or NULL */
} lab;

/* ---- stubs for the functions that delays.c calls ---- */

struct broker *
server_broker(UNUSED const struct server *s)
{
    return NULL;
}

const struct services *
server_services(const struct server *s)
{
    (void)s;
    return &lab.services;
}

bool
server_has_stalled(UNUSED const struct server *s)
{
    return !mono_reached(lab.now, lab.recovered_at);
}

bool
server_stores(UNUSED const struct server *s, UNUSED struct str topic)
{
    return true;
}

struct store *
server_store(UNUSED const struct server *s)
{
    return NULL;
}

bool
conn_may_publish(UNUSED const struct conn *c, UNUSED struct str topic)
{
    return true;
}

bool
conn_is_closing(UNUSED const struct conn *c)
{
    return false;
}

bool
conn_may_read(const struct conn *c, struct str topic)
{
    return conn_may_publish(c, topic);
}

bool
conn_has_right(const struct conn *c, enum right right)
{
    (void)c, (void)right;
    return false;
}

struct str
sender_add(const struct conn *c, struct str topic, struct str headers)
{
    (void)c, (void)topic;
    return headers;
}

struct str
server_convert_event(const struct server *s, struct str topic, struct str headers, struct buf *room)
{
    (void)s, (void)topic, (void)room;
    return headers;
}

struct str
conn_sender(UNUSED const struct conn *c)
{
    return STR("");
}

uint64_t
access_user_id(UNUSED const struct conn *c)
{
    return lab.is_anonymous ? 0 : 7;
}

struct str
conn_caller_name(UNUSED const struct conn *c)
{
    return lab.is_anonymous ? STR(CALLER_ANONYMOUS) : STR("lamp");
}

uint64_t
server_user_id(UNUSED const struct server *s, struct str name)
{
    return str_eq(name, STR("lamp")) ? 7 : 0;
}

struct str
server_user_name(UNUSED const struct server *s, uint64_t id)
{
    return id == 7 && !lab.is_user_missing ? STR("lamp") : STR("");
}

bool
server_knows_users(UNUSED const struct server *s)
{
    return !lab.lacks_users;
}

bool
server_may_publish_as(UNUSED const struct server *s, const struct login *who,
                      UNUSED struct str topic)
{
    return !lab.denied || !str_eq(who->user, str_of(lab.denied));
}

void
groups_require_record(UNUSED struct groups *gs, UNUSED struct mark m)
{
}

struct groups *
server_groups(UNUSED const struct server *s)
{
    return NULL;
}

void
dispatch_wake(UNUSED struct server *s)
{
    lab.wakes++;
}

struct mono
server_now(UNUSED const struct server *s)
{
    return lab.now;
}

struct wall
server_wall(UNUSED const struct server *s)
{
    return (struct wall){(int64_t)lab.now.ms};
}

enum err
store_promises_each(UNUSED struct store *s, UNUSED struct str prefix,
                    UNUSED store_record_visitor *found, UNUSED void *ctx)
{
    return ERR_OK;
}

static void
copy(char to[TEXT_BYTES], struct str s)
{
    assert_true(s.n < TEXT_BYTES);
    memset(to, 0, TEXT_BYTES);
    memcpy(to, s.p, s.n);
}

static void
tell(void)
{
    const struct record r = {.key = str_of(lab.key), .mark = {7, 1}, .body = str_of(lab.body)};
    delays_on_record(&lab.server, &r);
}

enum err
server_publish(UNUSED struct conn *c, const struct publish_args *a, UNUSED uint64_t ref)
{
    struct str key;
    assert_int_equal(record_of(a->headers, &key), RECORD_PUT);
    copy(lab.key, key);
    copy(lab.body, a->body);
    tell();
    return ERR_OK;
}

enum err
server_publish_own(UNUSED struct server *s, const struct publish_args *a)
{
    if (lab.publishes != ERR_OK)
        return lab.publishes;
    lab.server.own.taken++;
    lab.messages += !topic_is_internal(a->topic);
    lab.ends += topic_is_internal(a->topic);
    return ERR_OK;
}

bool
dispatch_awaits(struct server *s, struct own_receipt r)
{
    return own_receipt_is_pending(s, r);
}

void
server_read_records(UNUSED struct server *s, UNUSED struct str prefixes, records_found *found,
                    void *ctx)
{
    lab.reads++;
    lab.found = found;
    lab.ctx   = ctx;
}

/* ---- time ---- */

static void
turn(void)
{
    const struct record     r = {.key = str_of(lab.key), .mark = {7, 1}, .body = str_of(lab.body)};
    const struct record_set set = {.row = &r, .rows = lab.body[0] != '\0'};
    delays_turn(&lab.server, true);
    if (lab.found) {
        records_found *found = lab.found;
        lab.found            = NULL;
        found(lab.ctx, &set);
    }
    if (lab.is_slow || lab.server.own.answered == lab.server.own.taken)
        return;
    lab.server.own.answered = lab.server.own.taken;
    if (lab.ends > 0 && lab.body[0] != '\0') {
        memset(lab.body, 0, sizeof lab.body);
        tell();
    }
}

/* Runs turns as the server does: at once if one was requested, and otherwise after a pause. */
static void
run(uint64_t ms)
{
    for (uint64_t end = lab.now.ms + ms; lab.now.ms < end; lab.now.ms += TICK_MS) {
        lab.wakes = 1;
        for (int i = 0; i < ROUNDS && lab.wakes > 0; i++) {
            lab.wakes = 0;
            turn();
        }
    }
}

static int
begin(void **state)
{
    (void)state;
    memset(&lab, 0, sizeof lab);
    lab.now                  = (struct mono){100000};
    lab.server.keys          = keys_new();
    lab.services.has_batches = true;
    delays_open(&lab.server);
    const struct publish_args args = {.topic = STR("t"), .body = STR("x")};
    return server_publish_later(&(struct conn){.server = &lab.server}, &args, (struct wall){101000},
                                0) == ERR_OK
               ? 0
               : -1;
}

static int
end(void **state)
{
    (void)state;
    delays_close(&lab.server);
    keys_free(lab.server.keys);
    return 0;
}

/* Broken if a broker spends all its time retrying a message that it has no room for. */
static void
a_full_disk_is_asked_now_and_then(void **state)
{
    (void)state;
    lab.publishes = ERR_FULL;
    run(11000);
    assert_in_range(lab.reads, 10, 11000 / TICK_MS);
    lab.publishes = ERR_OK;
    run(1000);
    assert_int_equal(lab.messages, 1);
    assert_false(delays_are_pending(&lab.server));
}

/* Broken if a message is published twice because the disk was slow to write it. */
static void
a_slow_disk_doubles_nothing(void **state)
{
    (void)state;
    lab.is_slow = true;
    run(30000);
    lab.is_slow = false;
    run(1000);
    assert_int_equal(lab.messages, 1);
    assert_false(delays_are_pending(&lab.server));
}

/* Broken if an engine without batches could store the deletion of a message that it has lost. */
static void
a_record_stays_until_its_message_is_stored(void **state)
{
    (void)state;
    lab.services.has_batches = false;
    lab.is_slow              = true;
    run(3000);
    lab.server.own.lost = lab.server.own.answered = lab.server.own.taken;
    run(TICK_MS);
    assert_int_equal(lab.messages, 1);
    run(2000);
    assert_int_equal(lab.messages, 2);
    assert_int_equal(lab.ends, 0);
    lab.is_slow = false;
    run(1000);
    assert_int_equal(lab.messages, 2);
    assert_false(delays_are_pending(&lab.server));
}

/* Broken if any publisher can fill the disk for a year with delayed messages that nobody can
 * remove. */
static void
all_that_wait_have_a_limit(void **state)
{
    static char   body[DELAYED_BYTES_MAX];
    char          key[TEXT_BYTES];
    struct record r = {.mark = {7, 1}, .body = {(const uint8_t *)body, sizeof body}};
    uint32_t      i = 0;
    (void)state;
    snprintf(body, sizeof body, "999999999 1 0 t");
    for (; server_may_delay(&lab.server) && i < DELAYS_MAX; i++) {
        snprintf(key, sizeof key, DELAY_RECORDS "%016x", i);
        r.key = str_of(key);
        delays_on_record(&lab.server, &r);
    }
    assert_int_equal(i, DELAYS_BYTES_MAX / DELAYED_BYTES_MAX);
    r.body.n = 0;
    delays_on_record(&lab.server, &r);
    assert_true(server_may_delay(&lab.server));
}

/* Broken if a coordinator that was paused while reading due messages publishes them afterwards.
 * Another coordinator has published them meanwhile. */
static void
who_stood_still_publishes_nothing(void **state)
{
    const struct record     r = {.key = str_of(lab.key), .mark = {7, 1}, .body = str_of(lab.body)};
    const struct record_set set = {.row = &r, .rows = 1};
    (void)state;
    lab.now.ms += 1000;
    delays_turn(&lab.server, true);
    assert_non_null(lab.found);
    lab.now.ms += 5000;
    lab.recovered_at = mono_after(lab.now, 3000);
    lab.found(lab.ctx, &set);
    lab.found = NULL;
    assert_int_equal(lab.messages, 0);
    run(1000);
    assert_int_equal(lab.messages, 0); /* it first waits to hear of a successor */
    run(3000);
    assert_int_equal(lab.messages, 1);
}

/* Broken if a message was dropped for good, or published, while its sender was unreadable. */
static void
a_message_waits_for_an_unreadable_sender(void **state)
{
    (void)state;
    lab.is_user_missing = lab.lacks_users = true;
    run(10000);
    assert_int_equal(lab.messages + lab.ends, 0);
    assert_in_range(lab.reads, 1, 10);
    lab.is_user_missing = lab.lacks_users = false;
    run(2000);
    assert_int_equal(lab.messages, 1);
    assert_false(delays_are_pending(&lab.server));
}

/* Broken if a caller without a login could name another sender in the headers of its message. */
static void
a_sender_cannot_be_forged(void **state)
{
    const struct str forged[] = {STR("delayed-by: 7\n"),
                                 STR("delayed-by: " CALLER_LOCAL_ADMIN "\n")};
    (void)state;
    run(2000);
    assert_int_equal(lab.messages, 1);
    lab.is_anonymous = true;
    lab.denied       = "";
    for (size_t i = 0; i < 2; i++) {
        const struct publish_args args = {.topic = STR("u"), .headers = forged[i]};
        assert_int_equal(
            server_publish_later(&(struct conn){.server = &lab.server}, &args, (struct wall){1}, 0),
            ERR_OK);
        run(2000);
        assert_int_equal(lab.messages, 1);
        assert_false(delays_are_pending(&lab.server));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_full_disk_is_asked_now_and_then, begin, end),
        cmocka_unit_test_setup_teardown(all_that_wait_have_a_limit, begin, end),
        cmocka_unit_test_setup_teardown(who_stood_still_publishes_nothing, begin, end),
        cmocka_unit_test_setup_teardown(a_slow_disk_doubles_nothing, begin, end),
        cmocka_unit_test_setup_teardown(a_message_waits_for_an_unreadable_sender, begin, end),
        cmocka_unit_test_setup_teardown(a_record_stays_until_its_message_is_stored, begin, end),
        cmocka_unit_test_setup_teardown(a_sender_cannot_be_forged, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
