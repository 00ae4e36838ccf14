/* group_starts.c - settles the starts of the groups that this broker made while it was behind; see
 * server/sections/start.h.
 *
 * A new definition moves such a group past the past, and its start record is deleted when that
 * definition is stored.  A client's group may then have skipped jobs that are younger than itself,
 * or that a rival owes.  core/groups/groups_creations.h finds both again.  If the rival is unknown
 * to that module, or its broker may write no view, the group begins a new generation here, in which
 * those jobs are open. */
#include "base/digits.h"
#include "core/past.h"
#include "core/types/vector.h"
#include "front/releases.h"
#include "front/take.h"
#include "server/core_access.h"
#include "server/dispatch/dispatch_private.h"
#include "server/sections/start.h"

void
group_starts_on_record(struct server *s, const struct record *r)
{
    struct str path = str_cut(r->key, sizeof GROUP_RECORDS - 1, r->key.n);
    uint64_t   id;
    if (path.n < DIGITS_HEX64 || !digits_read_hex64(path.p, &id))
        return;
    bool is_definition = path.n == DIGITS_HEX64;
    start_on_position(s, id, r, is_definition);
    if (is_definition && start_is_open(s, id) && !start_is_from_past(s, r) &&
        groups_ended_id(server_groups(s), r) == id)
        start_close(s, id);
}

static enum err
correct_start(struct server *s, struct group *g)
{
    if (group_origin(g) == GROUP_MERGED) /* this start would skip the reopened jobs again */
        return ERR_OK;
    struct start            start;
    struct group_definition definition = {.name    = group_name(g),
                                          .filter  = group_filter(g),
                                          .options = *group_options_of(g),
                                          .start   = &start.cursor};
    const struct vector    *seen       = group_start(g, &definition.since);
    start_read(s, group_id(g), false, &start);
    definition.begins_anew =
        start.has_rival && start.skipped_stream != 0 &&
        (group_origin(g) == GROUP_CREATED_ONCE || server_find_known_older_member(s, RELEASE_0_6_0));
    if (definition.begins_anew) {
        group_finished_front(g, &start.cursor);
        CHECK(vector_set(&start.cursor, (struct mark){start.skipped_stream, 0}) == ERR_OK);
    }
    bool is_moved = definition.begins_anew || !vector_covers(seen, &start.cursor);
    if (is_moved && !start.has_rival)
        group_note_moved_start(g, broker_peer_clock_lag_ms(server_broker(s)));
    enum err e = dispatch_publish_views(s, g);
    if (is_moved && e == ERR_OK)
        e = dispatch_define_group(s, &definition);
    vector_fini(&start.cursor);
    return e;
}

bool
group_starts_settle(struct server *s)
{
    struct start_corrections *last    = &s->dispatch.groups->starts;
    struct own_receipt        receipt = own_receipt_open(s);
    bool                      is_due  = start_may_settle(s) && !dispatch_awaits(s, last->receipt);
    bool     is_stored = last->is_published && !own_receipt_has_loss(s, last->receipt);
    bool     must_wait = false, is_published = true;
    uint64_t id;
    for (struct list *node = NULL; start_next_open(s, &node, &id);) {
        struct group *g = groups_find_by_id(server_groups(s), id);
        if (!g)
            continue;
        if (is_due && is_stored)
            start_close(s, id);
        else if (is_due)
            is_published &= correct_start(s, g) == ERR_OK;
        must_wait |= start_must_wait(s, id);
    }
    own_receipt_extend(s, &receipt);
    if (is_due)
        *last = (struct start_corrections){is_published && must_wait, receipt};
    if (is_due && own_receipt_count(receipt) > 0)
        (void)dispatch_awaits(s, receipt);
    return must_wait;
}
