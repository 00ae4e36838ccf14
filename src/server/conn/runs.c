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
    const struct place_calls *calls = r->calls;
    runs_init(r);
    r->calls = calls;
}

/* The newest first. */
struct run *
runs_find(struct runs *r, const void *owner, uint64_t session, enum output_format face)
{
    uint64_t number =
        r->calls ? r->calls->number_of(owner, session) : broker_place_number(owner, session);
    if (number == 0 || number > r->highest[number % 2]) /* the first subscriber of a new message */
        return NULL;
    for (uint32_t i = 1; i <= RUNS_MAX; i++) {
        uint32_t    at  = (r->next + RUNS_MAX - i) % RUNS_MAX;
        struct run *run = &r->at[at];
        if (r->number[at] == number && run->face == face &&
            (r->calls ? r->calls->is_at(owner, session, &run->from)
                      : broker_is_at(owner, session, &run->from)))
            return run;
    }
    return NULL;
}

void
run_skip(const struct runs *r, const struct run *run, void *owner, uint64_t session)
{
    if (r->calls)
        r->calls->move(owner, session, &run->to, run->messages);
    else
        broker_move(owner, session, &run->to, run->messages);
}

static bool
take_place(const struct runs *r, void *owner, uint64_t session, struct place *p)
{
    return r->calls ? r->calls->take(owner, session, p) : broker_place(owner, session, p);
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
run_begin(struct runs *r, void *owner, uint64_t session, enum output_format face)
{
    struct run *run = &r->at[r->next];
    drop_bytes(r, run);
    run->messages = run->gaps = 0;
    run->note = run->output.packets = run->output.payload_bytes = 0;
    run->face                                                   = face;
    run->expires                                                = (struct wall){INT64_MAX};
    return take_place(r, owner, session, &run->from) ? run : NULL;
}

void
run_end(struct runs *r, struct run *run, void *owner, uint64_t session, struct parcel *bytes)
{
    if (parcel_size(bytes) > RUNS_BYTES_MAX || !take_place(r, owner, session, &run->to))
        return;
    parcel_keep(bytes);
    run->output.bytes = bytes;
    run->held_bytes   = parcel_size(bytes);
    r->held += run->held_bytes;
    uint64_t number = r->number[run - r->at] =
        (r->calls ? r->calls->number : place_number)(&run->from);
    if (number > r->highest[number % 2])
        r->highest[number % 2] = number;
    for (uint32_t i = 1; r->held > RUNS_BYTES_MAX && i < RUNS_MAX; i++)
        drop_bytes(r, &r->at[(r->next + i) % RUNS_MAX]);
    r->next = (r->next + 1) % RUNS_MAX;
}

bool
run_join(struct runs *r, struct run *run, const struct run *next)
{
    uint8_t joined[JOINED_BYTES_MAX], *end = joined;
    if (run->held_bytes + next->held_bytes > sizeof joined ||
        (run->from.live > 0) != (next->from.live > 0) || r->held + sizeof joined > RUNS_BYTES_MAX)
        return false;
    struct str first = parcel_bytes(run->output.bytes), second = parcel_bytes(next->output.bytes);
    if (first.n + second.n > sizeof joined) /* the size of a draft was an estimate */
        return false;
    str_copy(&end, first);
    str_copy(&end, second);
    parcel_drop(run->output.bytes);
    r->held += first.n + second.n - run->held_bytes;
    run->held_bytes = first.n + second.n;
    run->output =
        (struct encoded_output){.bytes = parcel_of((struct str){joined, run->held_bytes})};
    run->note    = next->note != 0 ? next->note : run->note;
    run->lsn     = next->lsn;
    run->wall    = next->wall;
    run->expires = next->expires.ms < run->expires.ms ? next->expires : run->expires;
    run->messages += next->messages;
    run->gaps += next->gaps;
    seen_copy(&run->to.seen, &next->to.seen);
    run->to.lsn   = next->to.lsn;
    run->to.stamp = next->to.stamp;
    run->to.live  = next->to.live;
    return true;
}
