/* The part of the kit that acts as a broker of an older release. */
#include "sim/whole/scenarios/kit.h"

#include "base/mem.h"
#include "codec/wire.h"
#include "core/types/vector.h"

struct older_broker {
    struct line        *line;
    struct buf          input;
    struct wire_scratch scratch;
    bool                has_read_http;
    struct str          session; /* the body of its handover; empty if it answers no TAKE */
    struct vector       checkpoint;
};

static void
send_frame(struct older_broker *o, const struct frame *f)
{
    struct buf bytes;
    buf_init(&bytes, 0);
    CHECK(wire_encode(&bytes, f) == ERR_OK);
    line_send(o->line, buf_str(&bytes));
    buf_fini(&bytes);
}

static void
on_bytes(void *older, struct str bytes)
{
    struct older_broker *o = older;
    struct frame         f;
    size_t               used;
    CHECK(buf_add(&o->input, bytes) == ERR_OK);
    for (; !o->has_read_http && o->input.n >= 4; buf_consume(&o->input, o->has_read_http ? 4 : 1))
        o->has_read_http = str_starts(buf_str(&o->input), STR("\r\n\r\n"));
    while (o->has_read_http && wire_decode(buf_str(&o->input), &o->scratch, &f, &used) == ERR_OK) {
        const struct handover what = {.kind = HANDOVER_SESSION, .stamp = 1, .body = o->session};
        if (f.kind == FRAME_TAKE && o->session.n > 0)
            send_frame(o, &(struct frame){.kind = FRAME_GIVE,
                                          .give = {.route = {f.take.route.from, f.take.route.to, 0},
                                                   .id    = f.take.id,
                                                   .what  = what}});
        for (uint32_t i = 0; f.kind == FRAME_PLACE && f.place.nonce == 0 && i < f.place.count; i++)
            CHECK(vector_raise(&o->checkpoint, f.place.seen[i]) == ERR_OK);
        buf_consume(&o->input, used);
    }
}

static void
on_closed(void *older, enum line_end why)
{
    (void)why;
    ((struct older_broker *)older)->line = NULL;
}

struct older_broker *
older_broker_links(uint32_t broker, struct str session)
{
    static const struct line_events events = {.bytes = on_bytes, .closed = on_closed};
    struct older_broker            *o      = mem_new(sizeof *o);
    struct frame                    f      = {.kind = FRAME_HELLO};
    f.hello.version_min = f.hello.version_max = PROTOCOL_VERSION;
    f.hello.cluster                           = STR("hearsay");
    f.hello.addr         = (struct addr){.family = 4, .ip = {192, 0, 2, 1}, .port = WORLD_PORT};
    f.hello.host         = STR("older");
    f.hello.nonce        = 7;
    f.hello.capabilities = CAN_PART | CAN_USERS | (session.n > 0 ? CAN_RECORDS | CAN_TAKE : 0);
    buf_init(&o->input, 0);
    vector_init(&o->checkpoint);
    o->session = session;
    o->line    = line_open(SITE_OUTSIDE, broker, &events, o);
    line_send(o->line, str_of(text_of("GET /peer HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\n"
                                      "Upgrade: hearsay-peer/1\r\n\r\n",
                                      machine_name(broker))));
    send_frame(o, &f);
    world_run_for(500);
    return o;
}

bool
older_broker_is_linked(const struct older_broker *o)
{
    return o->line != NULL;
}

uint64_t
older_broker_checkpoint(const struct older_broker *o)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < o->checkpoint.count; i++)
        count += o->checkpoint.at[i].seq;
    return count;
}
