/* The HTTP clients that publish, with keys and delays, and those that read with a cursor. */
#include "sim/whole/clients/cast.h"

#include "base/mem.h"

#include <stdio.h>

enum { ANSWER_MS = 6000, KEYS_KEPT = 16 };

struct poster {
    struct client    *client;
    struct caller     caller;
    enum message_kind kind;
    uint32_t          lane, home;
    struct message   *message;           /* of the present request */
    struct message   *recent[KEYS_KEPT]; /* with a key, to be repeated */
    uint32_t          repeat_count;      /* scheduled repeats; a long outage would pile them up */
};

struct reader {
    struct client *client;
    struct caller  caller;
    char           cursor[4096];
};

/* ---- publishing ---- */

static void
send_message(struct poster *p, struct message *m, uint32_t broker)
{
    struct buf request;
    buf_init(&request, 0);
    buf_sayf(&request, "POST /topics/%s%s", m->topic,
             m->kind == MESSAGE_DATA && world_chance(30) ? "?acks=majority&timeout=1s" : "");
    if (m->kind == MESSAGE_KEYED)
        buf_sayf(&request, "\nIdempotency-Key: %s", m->text);
    if (m->kind == MESSAGE_DELAYED)
        buf_sayf(&request, "\nHearsay-Delay: %lldms", (long long)m->delay_ms);
    if (plan_has(cast.plan, FAULT_stamp) && world_chance(5))
        buf_sayf(&request, "\nHearsay-Lamport: %u", cast_between(1000, 1000000));
    CHECK(buf_add(&request, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
    p->message = m;
    caller_request(&p->caller, broker, (const char *)buf_str(&request).p, str_of(m->text),
                   ANSWER_MS);
    buf_fini(&request);
}

static void
post(void *poster)
{
    struct poster *p = poster;
    if (p->caller.is_waiting || cast.phase != PHASE_BUSY)
        return;
    /* The jobs of one key come from one broker, so that their order is beyond doubt. */
    uint32_t         broker = p->kind == MESSAGE_ORDERED_JOB ? p->home : cast_any_broker();
    struct message **recent = &p->recent[world_random(KEYS_KEPT)];
    if (*recent && world_chance(40)) {
        send_message(p, *recent, broker);
        return;
    }
    uint32_t        lane = p->kind == MESSAGE_DATA ? (uint32_t)world_random(LANES) : p->lane;
    struct message *m    = history_add_message(cast.history, p->kind, p->client, lane, 1);
    if (p->kind == MESSAGE_KEYED)
        *recent = m;
    if (p->kind == MESSAGE_DELAYED)
        m->delay_ms = cast_between(1, 9) * 1000;
    send_message(p, m, broker);
}

static void
post_soon(void *poster)
{
    cast_later(cast_between(0, 25), post, poster);
}

static void
repeat_with_key(void *poster)
{
    struct poster *p = poster;
    p->repeat_count--;
    if (!p->caller.is_waiting && cast.phase == PHASE_BUSY)
        send_message(p, p->message, world_chance(50) ? p->caller.broker : cast_any_broker());
}

static enum answer
classify_answer(const struct caller *c)
{
    struct str code = caller_member(c, "code");
    if (c->status / 100 == 2)
        return ANSWER_STORED;
    if (c->status == STATUS_UNKNOWN || str_eq(code, STR("outcome_unknown")) ||
        str_eq(code, STR("too_slow")))
        return ANSWER_NONE;
    return ANSWER_REFUSED;
}

static void
on_posted(void *poster)
{
    struct poster       *p = poster;
    const struct caller *c = &p->caller;
    uint64_t             copies;
    struct attempt      *a =
        history_add_attempt(cast.history, p->message, c->broker, (int64_t)c->sent_ms);
    a->answered_at = cast_now();
    a->answer      = classify_answer(c);
    if (str_to_u64(caller_member(c, "copies"), &copies) && copies > 1)
        a->disks = (uint32_t)copies;
    if (p->kind == MESSAGE_KEYED && (a->answer != ANSWER_STORED || world_chance(25)) &&
        p->repeat_count < KEYS_KEPT) {
        p->repeat_count++;
        cast_later(c->status == STATUS_NOT_SENT ? 100 : CAST_ONE_OF(0, 30, 300), repeat_with_key,
                   p);
    }
}

void
posters_add(enum message_kind kind, uint32_t lane, uint32_t pause_ms)
{
    struct poster *p = mem_new(sizeof *p);
    *p               = (struct poster){.client = cast_add_client("poster", ROLE_POSTER),
                                       .kind   = kind,
                                       .lane   = lane,
                                       .home   = cast_any_broker()};
    cast_init_caller(&p->caller, p->client, on_posted, p);
    cast_repeat(10, 2 * pause_ms, post, p);
    cast_on_stir(post_soon, p);
}

/* ---- reading ---- */

static void
read_on(void *reader)
{
    struct reader *r = reader;
    char           request[sizeof r->cursor + 64];
    bool           moves =
        r->caller.status / 100 != 2 || (plan_has(cast.plan, FAULT_move) && world_chance(30));
    snprintf(request, sizeof request, "GET /topics/data/%%23?wait=3&limit=%u&cursor=%s",
             cast.phase == PHASE_BUSY ? CAST_ONE_OF(1, 5, 20) : 50, r->cursor);
    caller_request(&r->caller, moves ? cast_any_broker() : r->caller.broker, request, STR(""),
                   ANSWER_MS);
}

static void
note_page(struct reader *r)
{
    const struct caller *c       = &r->caller;
    struct reading       reading = {.reader = r->client, .at = cast_now(), .broker = c->broker};
    struct str           text;
    for (uint32_t i = 0; (text = caller_member(c, "messages.%u.id", i)).n > 0; i++) {
        reading.id = history_parse_id(text);
        reading.message =
            history_find_message(cast.history, caller_member(c, "messages.%u.body", i));
        history_add_reading(cast.history, reading);
    }
    reading.message = NULL;
    for (uint32_t i = 0; (text = caller_member(c, "gaps.%u.stream", i)).n > 0; i++) {
        reading.id = history_parse_id(text);
        if (str_to_u64(caller_member(c, "gaps.%u.from", i), &reading.id.seq) &&
            str_to_u64(caller_member(c, "gaps.%u.to", i), &reading.gap_end))
            history_add_reading(cast.history, reading);
    }
    text = caller_member(c, "cursor");
    snprintf(r->cursor, sizeof r->cursor, "%.*s", STR_ARG(text));
}

static void
on_page(void *reader)
{
    struct reader *r = reader;
    if (r->caller.status == 200)
        note_page(r);
    if (r->caller.status == 204)
        snprintf(r->cursor, sizeof r->cursor, "%s", r->caller.cursor);
    cast_later(r->caller.status / 100 != 2 ? 100
               : cast.phase == PHASE_BUSY  ? CAST_ONE_OF(0, 50, 600)
                                           : 0,
               read_on, r);
}

void
posters_add_reader(void)
{
    struct reader *r = mem_new(sizeof *r);
    r->client        = cast_add_client("reader", ROLE_READER);
    snprintf(r->cursor, sizeof r->cursor, "earliest");
    cast_init_caller(&r->caller, r->client, on_page, r);
    read_on(r);
}

void
troupe_posts(void)
{
    posters_add(MESSAGE_DATA, 0, 500);
    posters_add(MESSAGE_KEYED, 0, 500);
    posters_add(MESSAGE_KEYED, 1, 1000);
    posters_add(MESSAGE_DELAYED, 0, 600);
    posters_add_reader();
    posters_add_reader();
}
