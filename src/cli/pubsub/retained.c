#include "cli/pubsub/retained.h"

#include "base/check.h"
#include "cli/print/view.h"
#include "client/page.h"

#include <stdio.h>

enum { PATH_BYTES = TOPIC_BYTES_MAX + 20, NOT_FOUND = 404 };

static void
set_text(struct buf *to, const char *text)
{
    buf_reset(to);
    CHECK(buf_addf(to, "%s%c", text, '\0') == ERR_OK);
}

/* Sets `next` to the zero-terminated topic at which the following page begins, or empties it if
 * this is the last page. */
static void
read_next(struct str answer, struct buf *next)
{
    struct view all;
    struct str  text;
    uint8_t    *room;
    buf_reset(next);
    const struct json_value *value = view_open(&all, answer) ? view_get(&all, "next") : NULL;
    if (!value)
        return;
    CHECK(buf_room(next, value->raw.n + 1, &room) == ERR_OK);
    if (!json_text(value, room, &text))
        return;
    memmove(room, text.p, text.n);
    room[text.n] = '\0';
    buf_grew(next, text.n + 1);
}

/* Passes each message of one page to the handler.  Returns false if the page is malformed, or if
 * the handler wants to stop. */
static bool
deliver_page(struct page *p, struct str answer, retained_handler *handler, void *data)
{
    struct hearsay_message m;
    const char            *why;
    if (page_start(p, answer, &why) != ERR_OK)
        return false;
    while (page_message(p, &m, &why) == ERR_OK)
        if (!handler(data, &m))
            return false;
    return true;
}

enum hearsay_status
retained_read(struct hearsay *h, const char *filter, bool is_early, retained_handler *handler,
              void *data, struct buf *cursor)
{
    char                path[PATH_BYTES];
    struct page         page;
    struct buf          next;
    const char         *body;
    size_t              n;
    enum hearsay_status status;
    bool                more = true;
    if ((size_t)snprintf(path, sizeof path, "/retained/%s", filter) >= sizeof path)
        return HEARSAY_INVALID;
    page_init(&page);
    buf_init(&next, 0);
    set_text(cursor, "");
    do {
        const struct hearsay_pair param[] = {{"early", is_early ? "1" : "0"},
                                             {"from", (const char *)buf_str(&next).p}};
        status = hearsay_get(h, path, param, next.n > 0 ? 2 : 1, &body, &n);
        if (status != HEARSAY_OK)
            break;
        struct str answer = {(const uint8_t *)body, n};
        more              = deliver_page(&page, answer, handler, data);
        read_next(answer, &next);
        /* Keep the first page's cursor, so that a message that changes while later pages are read
         * is delivered again and not missed. */
        if (cursor->n <= 1)
            set_text(cursor, (const char *)buf_str(&page.cursor).p);
    } while (more && next.n > 0);
    buf_fini(&next);
    page_fini(&page);
    return status == HEARSAY_REFUSED && hearsay_http_status(h) == NOT_FOUND ? HEARSAY_OK : status;
}

enum hearsay_status
retained_clear(struct hearsay *h, struct str topics)
{
    struct hearsay_receipt receipt;
    enum hearsay_status    status = HEARSAY_OK;
    hearsay_set_retain(h, 1);
    while (status == HEARSAY_OK && (topics.n > 0 || hearsay_outstanding(h) > 0)) {
        if (topics.n == 0 || hearsay_outstanding(h) == HEARSAY_OUTSTANDING_MAX) {
            status = hearsay_publish_end(h, &receipt);
            continue;
        }
        status = hearsay_publish_begin(
            h, &(struct hearsay_publish){.topic = (const char *)topics.p, .body = ""});
        topics = str_cut(topics, str_index(topics, '\0') + 1, topics.n);
    }
    hearsay_set_retain(h, 0);
    return status;
}
