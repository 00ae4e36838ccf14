/* Tests a worker's connection against a fake server: the answer to `take`, and its order among the
 * other answers. */
#include "front/refusal.h"
#include "tests/unit.h"

#include "front/access.h"
#include "front/group_request.h"
#include "front/json/json_conn.h"

#include <stdio.h>

#define UNUSED __attribute__((unused))
/* What the protocol calls, and this test does not need. */
#define NOTHING(name, ...)                                                                         \
    void name(__VA_ARGS__)                                                                         \
    {                                                                                              \
    }
#define ALWAYS(type, name, value, ...)                                                             \
    type name(__VA_ARGS__)                                                                         \
    {                                                                                              \
        return value;                                                                              \
    }

struct conn {
    void        *state;
    struct buf   out;
    struct mono  deadline;
    group_given *given; /* NULL: it waits for no messages */
    bool         reads; /* what it was given is still read from the disk */
    bool         is_late, has_ended, is_paused;
    uint32_t     publishes;
    uint64_t     unseen; /* a group */
};

static const struct server_facts facts = {.message_bytes = 1 << 20};

ALWAYS(struct trace_about, conn_about, (struct trace_about){0}, UNUSED const struct conn *c,
       UNUSED uint64_t request)
ALWAYS(struct readiness, server_readiness, (struct readiness){0}, UNUSED const struct server *s)
ALWAYS(size_t, conn_answer_room, 1 << 20, UNUSED const struct conn *c)
ALWAYS(struct parcel *, conn_draft, NULL, UNUSED struct conn *c, UNUSED parcel_encoder *encode)
ALWAYS(bool, conn_has_ended, c->has_ended, const struct conn *c)
ALWAYS(bool, conn_is_late, c->is_late, struct conn *c)
ALWAYS(bool, conn_is_undecided, false, UNUSED const struct conn *c)
ALWAYS(enum err, conn_decide, ERR_OK, UNUSED struct conn *c)
ALWAYS(bool, conn_is_stranger, false, UNUSED const struct conn *c)
ALWAYS(bool, conn_lacks_tls, false, UNUSED const struct conn *c)
ALWAYS(enum err, conn_login, ERR_OK, UNUSED struct conn *c, UNUSED const struct login *l)
ALWAYS(bool, conn_may_subscribe, true, UNUSED const struct conn *c, UNUSED struct str s)
ALWAYS(struct buf *, conn_out, &c->out, struct conn *c)
ALWAYS(struct parsed *, conn_parsed, NULL, UNUSED const struct conn *c)
ALWAYS(struct server *, conn_server, NULL, UNUSED const struct conn *c)
ALWAYS(void *, conn_state, c->state, const struct conn *c)
NOTHING(conn_again, UNUSED struct conn *c)
NOTHING(conn_report_refusal, UNUSED struct conn *c, UNUSED const struct refusal *r,
        UNUSED const char *format, ...)
NOTHING(conn_finish, UNUSED struct conn *c)
NOTHING(conn_hold, UNUSED struct conn *c, UNUSED size_t bytes)
NOTHING(conn_send_blank, UNUSED struct conn *c)
NOTHING(conn_write_large, UNUSED struct conn *c, UNUSED const struct large_body *body)

ALWAYS(enum err, server_await, ERR_LIMIT, UNUSED struct conn *c, UNUSED const struct await_args *a,
       UNUSED uint64_t ref)
ALWAYS(bool, server_cursor, true, UNUSED struct conn *c, UNUSED struct sub *s,
       UNUSED struct vector *cursor, UNUSED uint64_t *stamp)
ALWAYS(uint64_t, server_deliver, 0, UNUSED struct conn *c, UNUSED struct sub *s,
       UNUSED enum output_format face,
       UNUSED                    uint64_t (*render)(struct conn *c, const struct entry *e))
ALWAYS(const struct server_facts *, server_facts, &facts, UNUSED const struct server *s)
ALWAYS(const char *, server_limit_text, "", UNUSED const struct conn *c,
       UNUSED enum server_limit limit)
ALWAYS(const char *, server_login_obstacle, "", UNUSED const struct server *s)
ALWAYS(bool, server_is_alarm_topic, false, UNUSED const struct server *s, UNUSED struct str topic)
ALWAYS(bool, server_may_delay, true, UNUSED const struct server *s)
ALWAYS(bool, server_may_group, true, UNUSED const struct server *s)
ALWAYS(enum err, server_publish_later, ERR_FULL, UNUSED struct conn *c,
       UNUSED const struct publish_args *a, UNUSED struct wall due, UNUSED uint64_t ref)
ALWAYS(bool, server_stores, true, UNUSED const struct server *s, UNUSED struct str topic)
ALWAYS(struct wall, server_wall, (struct wall){1000}, UNUSED const struct server *s)
ALWAYS(struct mono, server_now, (struct mono){1000}, UNUSED const struct server *s)
ALWAYS(enum err, server_subscribe, ERR_LIMIT, UNUSED struct conn *c,
       UNUSED const struct subscribe_args *a, UNUSED uint64_t ref, UNUSED struct sub **sub)
ALWAYS(const struct vector *, server_visible_vector, NULL, UNUSED const struct server *s)
ALWAYS(uint64_t, sub_ref, 0, UNUSED const struct sub *s)
NOTHING(server_start_background_work, UNUSED struct server *s, UNUSED struct background_work *w)

ALWAYS(bool, server_group_has_room, true, UNUSED struct conn *c)
ALWAYS(enum err, server_group_write, ERR_OK, UNUSED struct conn *c, UNUSED struct group *g,
       UNUSED uint64_t ref)
NOTHING(server_find_workers, UNUSED struct conn *c, UNUSED const struct group *g,
        UNUSED group_answered *answered)
NOTHING(server_spread_change, UNUSED struct conn *c, UNUSED uint64_t group,
        UNUSED const struct mark *record, UNUSED group_answered *answered)
NOTHING(server_group_set_grace, UNUSED struct conn *c, UNUSED uint64_t ms,
        UNUSED struct str own_address)
NOTHING(server_group_name_worker, UNUSED struct conn *c, UNUSED struct str name)

/* ---- work groups: one that has whatever name is asked for ---- */

const char *const group_parameter_name[GROUP_PARAMETERS] = {
    "topic",     "start",       "lease",      "retry",       "attempts",   "max-deliver",
    "in_flight", "per_worker",  "alarm_dead", "alarm_after", "ordered_by", "limit",
    "wait",      "delay",       "attempt",    "lease_token", "reason",     "final",
    "grace",     "own_address", "worker",
};

static max_align_t some_group;

ALWAYS(struct group *, group_request_find, (struct group *)(void *)&some_group,
       UNUSED const struct conn *c, UNUSED struct str name, UNUSED enum group_purpose purpose,
       UNUSED struct group_refusal *wrong)
ALWAYS(bool, server_group_is_known, true, UNUSED struct conn *c, UNUSED struct str name)
ALWAYS(bool, group_request_is_change_verb, false, UNUSED struct str verb)
ALWAYS(enum err, group_request_change, ERR_NOTFOUND, UNUSED struct conn *c, UNUSED struct str verb,
       UNUSED const struct group_request *ask, UNUSED struct buf *out,
       UNUSED struct group_refusal *wrong, UNUSED uint64_t ref)
ALWAYS(bool, group_request_read_settlement, (*settlement = (struct group_settlement){0}, true),
       UNUSED const struct conn *c, UNUSED const struct group *g, UNUSED struct str verb,
       UNUSED const struct group_request *ask, struct group_settlement *settlement,
       UNUSED struct group_refusal *wrong)
ALWAYS(bool, group_settlement_is_held, true, UNUSED const struct group *g,
       UNUSED const struct group_settlement *s)
ALWAYS(bool, group_settlement_apply, true, UNUSED const struct conn *c, UNUSED struct group *g,
       UNUSED struct group_settlement *s)
ALWAYS(enum err, group_settlement_merge, ERR_OK, UNUSED struct group_settlement *s,
       UNUSED const struct group_answers *answers, UNUSED struct group_refusal *wrong)
NOTHING(group_settlement_forward, UNUSED struct conn *c, UNUSED const struct group *g,
        UNUSED struct group_settlement *s, UNUSED group_answered *answered)
NOTHING(group_settlement_fini, UNUSED struct group_settlement *s)
NOTHING(group_request_render_group, UNUSED const struct conn *c, UNUSED const struct group *g,
        UNUSED struct buf *out)
NOTHING(group_request_render_lease, UNUSED const struct conn *c, UNUSED uint64_t group,
        UNUSED struct mark m, UNUSED uint32_t attempt, UNUSED struct buf *out)
NOTHING(group_request_render_workers, UNUSED const struct group_workers *crew,
        UNUSED struct buf *out)
NOTHING(group_settlement_render, UNUSED const struct group_settlement *s, UNUSED struct buf *out)

bool
group_request_read_take(const struct group_request *ask, struct group_take *take,
                        struct group_refusal *wrong)
{
    (void)ask;
    (void)wrong;
    *take = (struct group_take){1, 5000, 0};
    return true;
}

void
server_group_wait(struct conn *c, struct group *g, uint32_t want, bool is_bound, group_given *given)
{
    (void)g;
    (void)want;
    (void)is_bound;
    c->given = given;
}

void
server_group_return_unseen(struct conn *c, uint64_t group, struct mono since)
{
    assert_int_equal(since.ms, 1000);
    c->unseen = group;
}

bool
server_group_leave(struct conn *c, uint64_t group)
{
    (void)group;
    if (!c->reads)
        c->given = NULL;
    return !c->reads;
}

/* ---- the conn ---- */

enum err
server_publish(struct conn *c, const struct publish_args *a, uint64_t ref)
{
    (void)a;
    (void)ref;
    c->publishes++;
    return ERR_OK;
}

void
conn_pause(struct conn *c)
{
    c->is_paused = true;
}

void
conn_unpause(struct conn *c)
{
    c->is_paused = false;
}

void
conn_set_state(struct conn *c, void *state)
{
    c->state = state;
}

void
conn_write(struct conn *c, struct str s)
{
    assert_int_equal(buf_add(&c->out, s), ERR_OK);
}

void
conn_deadline(struct conn *c, struct mono at)
{
    c->deadline = at;
}

static void
begin(struct conn *c)
{
    *c = (struct conn){0};
    buf_init(&c->out, 0);
    trace_set_sink(trace_drop, NULL);
    front_json.open(c);
}

static void
end(struct conn *c)
{
    front_json.close(c);
    buf_fini(&c->out);
}

static void
assert_said(struct conn *c, const char *line)
{
    struct str out = buf_str(&c->out);
    size_t     end = str_index(out, '\n');
    assert_true(end < out.n);
    assert_true(str_starts(out, str_of(line)));
    buf_consume(&c->out, end + 1);
}

/* Broken if a worker never gets an answer because invalid input follows its `take`. */
static void
a_mistake_holds_no_messages_up(void **state)
{
    struct conn c;
    (void)state;
    begin(&c);
    assert_int_equal(front_json.bytes(&c, STR("{\"type\":\"take\",\"group\":\"g\",\"ref\":7}\n"
                                              "nonsense\n")),
                     ERR_OK);
    assert_non_null(c.given);
    assert_int_equal(c.out.n, 0);
    c.given(&c, 1, NULL, 0); /* there is no more for it */
    assert_said(&c, "{\"type\":\"taken\",\"messages\":[],\"ref\":7}\n");
    assert_said(&c, "{\"type\":\"error\"");
    end(&c);
}

/* Broken if a client's last requests before it closes are lost when the broker has no time to
 * handle them at once. */
static void
what_came_before_the_end_counts(void **state)
{
    struct conn c;
    (void)state;
    begin(&c);
    c.is_late = true;
    for (int i = 0; i < 3; i++)
        assert_int_equal(
            front_json.bytes(&c, STR("{\"type\":\"publish\",\"topic\":\"t\",\"message\":\"x\"}\n")),
            ERR_OK);
    c.has_ended = true;
    front_json.end(&c);
    for (int i = 0; i < 3; i++)
        assert_int_equal(front_json.resume(&c), ERR_OK);
    assert_int_equal(c.publishes, 3);
    end(&c);
}

/* Broken if a client can fill the memory with errors for invalid input while it waits for
 * messages. */
static void
mistakes_take_no_memory_without_bound(void **state)
{
    enum { PIECES = 100, MISTAKES = 1000 };
    static char             text[2 * MISTAKES + 1];
    struct conn             c;
    const struct json_conn *j;
    (void)state;
    begin(&c);
    j = c.state;
    for (size_t i = 0; i < MISTAKES; i++)
        snprintf(text + 2 * i, sizeof text - 2 * i, "{\n");
    assert_int_equal(front_json.bytes(&c, STR("{\"type\":\"take\",\"group\":\"g\"}\n")), ERR_OK);
    for (int i = 0; i < PIECES && !c.is_paused; i++)
        assert_int_equal(front_json.bytes(&c, str_of(text)), ERR_OK);
    assert_true(c.is_paused && json_pending_count(j) < 20 * MISTAKES);
    c.given(&c, 1, NULL, 0);
    assert_int_equal(front_json.resume(&c), ERR_OK);
    assert_true(!c.is_paused && json_pending_count(j) == 0);
    end(&c);
}

/* Broken if a worker waits forever because its message was removed while the broker was reading
 * it. */
static void
a_wait_ends_though_its_message_is_gone(void **state)
{
    struct conn c;
    (void)state;
    begin(&c);
    assert_int_equal(front_json.bytes(&c, STR("{\"type\":\"take\",\"group\":\"g\"}\n")), ERR_OK);
    c.reads    = true;
    c.deadline = MONO_NEVER; /* it fires once */
    front_json.deadline(&c);
    assert_int_equal(c.out.n, 0);
    assert_true(c.deadline.ms < MONO_NEVER.ms);
    c.reads = false;
    front_json.deadline(&c);
    assert_said(&c, "{\"type\":\"taken\",\"messages\":[]}\n");
    end(&c);
}

/* Broken if messages lose an attempt, or become dead letters, although they were only queued behind
 * another answer when their worker left. */
static void
what_was_never_sent_goes_back(void **state)
{
    const struct entry e = {.mark = {7, 1}, .topic = STR("t"), .body = STR("x")};
    struct conn        c;
    (void)state;
    begin(&c);
    assert_int_equal(
        front_json.bytes(&c, STR("{\"type\":\"publish\",\"topic\":\"t\",\"message\":\"x\"}"
                                 "{\"type\":\"take\",\"group\":\"g\"}\n")),
        ERR_OK);
    assert_true(c.given(&c, 5, &e, 1));
    front_json.gone(&c);
    assert_int_equal(c.unseen, 0); /* the server knows that it waits still */
    c.given(&c, 5, NULL, 0);
    assert_int_equal(c.out.n, 0);
    front_json.gone(&c);
    assert_int_equal(c.unseen, 5);
    front_json.answer(&c, 0, &(struct outcome){0});
    assert_said(&c, "{\"type\":\"taken\",\"messages\":[{\"type\":\"publish\",\"topic\":\"t\"");
    front_json.gone(&c);
    end(&c);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mistake_holds_no_messages_up),
        cmocka_unit_test(what_came_before_the_end_counts),
        cmocka_unit_test(what_was_never_sent_goes_back),
        cmocka_unit_test(a_wait_ends_though_its_message_is_gone),
        cmocka_unit_test(mistakes_take_no_memory_without_bound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
