#include "client/range.h"

#include "client/request.h"
#include "codec/http_url.h"

void
range_init(struct range *r)
{
    *r = (struct range){0};
    buf_init(&r->query, 0);
    buf_init(&r->cursor, 0);
}

void
range_fini(struct range *r)
{
    buf_fini(&r->query);
    buf_fini(&r->cursor);
}

const char *
range_problem(const struct hearsay_range *wanted, const char *from)
{
    if (wanted->last < 0 || wanted->last > HEARSAY_LAST_MAX)
        return "last must be from 1 to 1000000, or 0 for all messages";
    if (wanted->follow && wanted->until)
        return "a range with until cannot be followed by new messages: leave out one of the two";
    if (from && (strcmp(from, "latest") == 0 || request_is_time(from)))
        return "a range starts at earliest or at a cursor: give a time as its since";
    return NULL;
}

static void
add_parameter(struct buf *query, const char *name, struct str value)
{
    buf_sayf(query, "%s=", name);
    CHECK(http_query_encode(query, value) == ERR_OK);
    buf_sayf(query, "&");
}

void
range_begin(struct range *r, const struct hearsay_range *wanted)
{
    range_fini(r);
    range_init(r);
    if (!wanted)
        return;
    r->state           = RANGE_READING;
    r->is_newest_first = wanted->newest_first != 0;
    r->follows         = wanted->follow != 0;
    add_parameter(&r->query, "order", r->is_newest_first ? STR("newest") : STR("oldest"));
    if (wanted->since)
        add_parameter(&r->query, "since", str_of(wanted->since));
    if (wanted->until)
        add_parameter(&r->query, "until", str_of(wanted->until));
    if (wanted->last > 0)
        buf_sayf(&r->query, "last=%d&", wanted->last);
    r->fixed_bytes = r->query.n;
}

bool
range_turn_page(struct range *r, const struct page *page)
{
    /* The cursor that counts is that of the page with the newest messages. */
    if (!r->is_newest_first || r->cursor.n == 0) {
        buf_reset(&r->cursor);
        CHECK(buf_add(&r->cursor, buf_str(&page->cursor)) == ERR_OK);
    }
    r->unreadable += page->unreadable;
    if (page->next.n > 0) {
        r->query.n = r->fixed_bytes;
        add_parameter(&r->query, "page", page->next);
        return false;
    }
    buf_reset(&r->query);
    r->state = r->follows ? RANGE_NONE : RANGE_ENDED;
    return true;
}
