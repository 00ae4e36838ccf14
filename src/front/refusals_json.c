/* refusals_json.c - renders the last refusals of this broker as JSON, for GET /refusals. */
#include "front/inquiry.h"

#include "front/refusal.h"
#include "front/render.h"

static bool
is_wanted(const struct inquiry *q, const struct kept_refusal *r)
{
    const char *const searched[] = {r->client, r->user, r->address, r->topic, r->code};
    for (size_t i = 0; i < sizeof searched / sizeof *searched; i++)
        if (inquiry_matches(q, str_of(searched[i])))
            return true;
    return false;
}

static void
write_member(struct buf *out, struct str name, const char *text)
{
    if (text[0] == '\0')
        return;
    render(out, name);
    render_text(out, str_of(text));
}

static void
write_refusal(struct buf *out, const struct kept_refusal *r)
{
    char time[WALL_TEXT_BYTES];
    wall_text(r->last_at, time);
    write_member(out, STR("{\"time\":"), time);
    wall_text(r->first_at, time);
    write_member(out, STR(",\"first_time\":"), time);
    render_count(out, "count", r->count);
    write_member(out, STR(",\"kind\":"), r->kind);
    write_member(out, STR(",\"code\":"), r->code);
    write_member(out, STR(",\"client\":"), r->client);
    write_member(out, STR(",\"user\":"), r->user);
    write_member(out, STR(",\"address\":"), r->address);
    if (r->port != 0)
        render_count(out, "port", r->port);
    write_member(out, STR(",\"subject\":"), r->topic);
    write_member(out, STR(",\"detail\":"), r->text);
    render(out, STR("}"));
}

void
refusals_answer(const struct server *s, const struct conn *reader, const struct inquiry *q,
                struct inquiry_answer *a)
{
    const struct kept_refusal *r = NULL;
    struct buf                 object;
    buf_init(&object, 0);
    for (uint64_t count = 0; count < q->limit && (r = server_earlier_refusal(s, r));) {
        if (!is_wanted(q, r))
            continue;
        buf_reset(&object);
        write_refusal(&object, r);
        const struct inquiry_row row = {.order  = (uint64_t)r->last_at.ms,
                                        .object = buf_str(&object)};
        if (!inquiry_put_row(&a->rows, &row, reader ? SIZE_MAX : INQUIRY_BYTES_MAX))
            break;
        count++;
    }
    buf_fini(&object);
}
