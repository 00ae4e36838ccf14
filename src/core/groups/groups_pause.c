#include "core/groups/groups_pause.h"

#include "core/groups/groups_part.h"

#define PAUSE_SUFFIX "/paused"

bool
group_is_paused(const struct group *g)
{
    return g->pause.value != 0 &&
           group_series_of(g->pause.generation) >= group_series_of(g->generation);
}

bool
group_write_pause(const struct group *g, enum pause_record kind, struct buf *headers,
                  struct buf *body)
{
    if (kind == PAUSE_DELETE && g->pause.mark.stream == 0)
        return false;
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx" PAUSE_SUFFIX "\n",
             (unsigned long long)g->id);
    if (kind != PAUSE_DELETE) {
        group_put_number(body, g->generation);
        group_put_number(body, kind != PAUSE_END);
    }
    return true;
}

/* A deletion has no numbers, and so ends the pause, as it would after a restart. */
void
pause_on_record(struct groups *gs, const struct record *r)
{
    struct str           path = str_cut(r->key, sizeof GROUP_RECORDS - 1, r->key.n), body = r->body;
    struct group_setting pause = {.lamport = r->lamport, .mark = r->mark};
    uint64_t             id;
    if (!str_eq(str_cut(path, DIGITS_HEX64, path.n), STR(PAUSE_SUFFIX)) ||
        !digits_read_hex64(path.p, &id))
        return;
    bool has_numbers = body.n > 0 && group_parse_number(&body, &pause.generation) &&
                       group_parse_number(&body, &pause.value);
    struct group *g = has_numbers ? groups_by_id(gs, id) : groups_peek(gs, id);
    if (!g || pause.lamport < g->pause.lamport ||
        (pause.lamport == g->pause.lamport && pause.mark.stream < g->pause.mark.stream))
        return;
    g->pause      = pause;
    g->is_changed = gs->has_news = true;
    group_wake(g);
}
