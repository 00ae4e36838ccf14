/* session_repair.c - lets sessions wait in front of a message that the broker is fetching from a
 * peer, so that they get the message instead of a gap (core/gossip/gossip_repair.h). */
#include "core/delivery/session.h"

#include "base/blob.h"
#include "base/check.h"
#include "core/types/page.h"

void
sessions_cut(struct sessions *all, uint64_t session, struct page *page, uint64_t lsn)
{
    struct session *s = sessions_find(all, session);
    CHECK(all->reads > 0);
    all->reads--;
    page_drop(page);
    if (!s)
        return;
    list_remove(&s->wants_disk);
    session_enter(s, SESSION_BEHIND);
    s->until = lsn;
    session_make_ready(all, s);
}

void
sessions_lend(struct sessions *all, struct tail_item *item)
{
    blob_drop(all->borrowed.batch);
    all->borrowed = *item;
    *item         = (struct tail_item){0};
}
