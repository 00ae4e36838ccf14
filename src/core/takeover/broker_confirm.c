/* broker_confirm.c - checks that a TAKE is not out of date before it closes a connection.
 *
 * TCP delivers the frames that a short network cut has held up.  So a TAKE may arrive seconds after
 * it was sent, when its client has long left the sender and has connected to this broker.  The
 * stamps do not reveal that, because the clocks on the two sides of a cut are unrelated.  The front
 * therefore doubts a TAKE if the client has connected here without an answer from every broker, and
 * this broker asks the sender:
 *
 *     A                                   B
 *     the client connects and leaves
 *     TAKE, stamp 90  ------- cut ---     the client connects, with stamp 70
 *                             ------>     the front doubts the TAKE
 *                     <--------------     TAKE_LATE, stamp 0
 *     GIVE, nothing   -------------->     the connection stays
 *
 * The question is a TAKE with the stamp 0, which loses against every connection and so closes none.
 * If the client is still connected to A, or still waits for its take there, A refuses it with
 * HANDOVER_NEWER.  B then asks its front again, which hands the session over.  Brokers of older
 * releases also refuse if they only have the client's session.
 *
 * A TAKE that is not confirmed has no effect, as if a longer cut had lost it with its link. */
#include "core/broker_part.h"

#include "core/log/batch.h"

/* Longer than a link can stall.  If the link has closed, the next one repeats the question. */
enum { CONFIRM_MS = 60000 };

/* Distinguishes the id of a question from the handles of takes, which never have this bit. */
#define QUESTION_BIT (UINT64_C(1) << 63)

/* Answers the TAKE without the front's session.  The sender counts this broker as silent until it
 * gets an answer. */
static void
dismiss_give(struct broker *b, struct give *g)
{
    if (!g->what)
        g->what = handover_copy(&(struct handover){.kind = HANDOVER_NOTHING});
    g->state = GIVE_STORES;
    list_remove(&g->in);
    list_push_back(&b->takeover.publishing, &g->in);
}

/* Returns false if there is no route to the sender of the TAKE. */
static bool
send_question(struct broker *b, const struct give *g)
{
    const struct frame question = {
        .kind = FRAME_TAKE,
        .take = {.route = {g->to, b->self, 0},
                 .id    = take_toggle_nonce(b, pool_handle(g)) | QUESTION_BIT,
                 .key   = g->key,
                 .user  = g->user,
                 .flags = TAKE_LATE}};
    return route_reply(b, g->link, &g->to, &question);
}

void
confirm_ask(struct broker *b, struct give *g, uint64_t doubted_stamp)
{
    g->state         = GIVE_DOUBTED;
    g->doubted_stamp = doubted_stamp;
    g->until         = mono_after(b->now, CONFIRM_MS);
    list_push_back(&b->takeover.doubted, &g->in);
    if (!send_question(b, g))
        dismiss_give(b, g);
}

/* The question or its answer may have been lost with the previous link, as when two dials cross.
 * The announcement on the new link does not help, because it merges with the TAKE that waits. */
void
confirm_ask_again(struct broker *b, uint32_t link)
{
    LIST_EACH(at, &b->takeover.doubted)
    {
        const struct give *g = LIST_OF(at, struct give, in);
        if (addr_cmp(&g->to, &b->link[link].addr) == 0)
            send_question(b, g);
    }
}

bool
confirm_on_give(struct broker *b, const struct frame_give *answer)
{
    struct give *g =
        answer->id & QUESTION_BIT
            ? pool_find(&b->takeover.gives, take_toggle_nonce(b, answer->id) ^ QUESTION_BIT)
            : NULL;
    if (!g || g->state != GIVE_DOUBTED || addr_cmp(&g->to, &answer->route.from) != 0)
        return false;
    if (answer->what.kind != HANDOVER_NEWER) {
        dismiss_give(b, g);
        return true;
    }
    g->state = GIVE_ASKED;
    list_remove(&g->in);
    list_push_back(&b->takeover.asked, &g->in);
    return true;
}

void
confirm_tick(struct broker *b)
{
    LIST_EACH(at, &b->takeover.doubted)
    {
        struct give *g = LIST_OF(at, struct give, in);
        if (!mono_reached(b->now, g->until))
            return;
        dismiss_give(b, g);
    }
}
