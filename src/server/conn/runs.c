#include "server/conn/runs.h"

#include "base/check.h"
#include "core/broker.h"

void
runs_init(struct runs *r)
{
    *r = (struct runs){0};
    for (uint32_t i = 0; i < RUNS_MAX; i++) {
        place_init(&r->at[i].from);
        place_init(&r->at[i].to);
    }
}

void
runs_clear(struct runs *r)
{
    for (uint32_t i = 0; i < RUNS_MAX; i++) {
        place_fini(&r->at[i].from);
        place_fini(&r->at[i].to);
        parcel_drop(r->at[i].output.bytes);
    }
    runs_init(r);
}

/* The newest first. */
struct run *
runs_find(struct runs *r, const struct broker *b, uint64_t session, enum output_format face)
{
    uint64_t number = broker_place_number(b, session);
    for (uint32_t i = 1; number != 0 && i <= RUNS_MAX; i++) {
        uint32_t    at  = (r->next + RUNS_MAX - i) % RUNS_MAX;
        struct run *run = &r->at[at];
        if (r->number[at] == number && run->face == face && broker_is_at(b, session, &run->from))
            return run;
    }
    return NULL;
}

static void
drop_bytes(struct runs *r, struct run *run)
{
    r->number[run - r->at] = 0;
    r->held -= run->held_bytes;
    parcel_drop(run->output.bytes);
    run->output.bytes = NULL;
    run->held_bytes   = 0;
}

struct run *
run_begin(struct runs *r, struct broker *b, uint64_t session, enum output_format face)
{
    struct run *run = &r->at[r->next];
    drop_bytes(r, run);
    run->messages = run->gaps = 0;
    run->note = run->output.packets = run->output.payload_bytes = 0;
    run->face                                                   = face;
    run->expires                                                = (struct wall){INT64_MAX};
    return broker_place(b, session, &run->from) ? run : NULL;
}

void
run_end(struct runs *r, struct run *run, struct broker *b, uint64_t session, struct parcel *bytes)
{
    if (parcel_size(bytes) > RUNS_BYTES_MAX || !broker_place(b, session, &run->to))
        return;
    parcel_keep(bytes);
    run->output.bytes = bytes;
    run->held_bytes   = parcel_size(bytes);
    r->held += run->held_bytes;
    r->number[run - r->at] = place_number(&run->from);
    for (uint32_t i = 1; r->held > RUNS_BYTES_MAX && i < RUNS_MAX; i++)
        drop_bytes(r, &r->at[(r->next + i) % RUNS_MAX]);
    r->next = (r->next + 1) % RUNS_MAX;
}
