#include "front/http/jobs/scan.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/groups/groups_letters.h"
#include "core/types/types_text.h"
#include "front/http/http_message.h"
#include "front/http/http_range.h"

#include <stdlib.h>

enum {
    /* A page ends when it has passed this many bytes of unwanted messages, which is about 50,000
     * small ones. */
    PASSED_BYTES_MAX = 50 << 20,
    MESSAGE_BYTES    = 1 << 10, /* what each message counts in addition to its body */
};

struct cut_message
job_cut_message(const struct entry *e, size_t body_bytes)
{
    size_t bytes = body_bytes;
    while (bytes > 0 && bytes < e->body.n && body_bytes - bytes < 3 &&
           (e->body.p[bytes] & 0xc0) == 0x80)
        bytes--;
    return (struct cut_message){http_message_copy(e, bytes), e->body.n};
}

bool
job_contains(const struct entry *e, struct str text)
{
    return text.n == 0 || str_holds(e->topic, text) || str_holds(e->body, text) ||
           str_holds(letter_find_header(e->headers, STR("meta-dead-reason: ")), text);
}

struct mark
job_id_in_letter(const struct entry *letter)
{
    struct mark id;
    return mark_parse(letter_find_header(letter->headers, STR("meta-dead-id: ")), &id)
               ? id
               : letter->mark;
}

static bool
has_wanted_state(const struct job_scan *scan, struct mark m)
{
    return scan->states >> group_progress_state(&scan->progress, m) & 1;
}

static bool
add_to_page(struct range_visitor *v, const struct entry *e)
{
    struct job_scan *scan = (struct job_scan *)v;
    if (!has_wanted_state(scan, e->mark) || !job_contains(e, buf_str(&scan->contains))) {
        scan->passed_bytes += MESSAGE_BYTES + e->body.n;
        scan->has_more = scan->passed_bytes > PASSED_BYTES_MAX;
        return !scan->has_more;
    }
    scan->has_more = scan->limit == 0 || scan->room_bytes == 0;
    if (scan->has_more)
        return false;
    const struct cut_message m     = job_cut_message(e, scan->body_bytes);
    size_t                   bytes = m.entry.headers.n + m.entry.body.n;
    buf_append(&scan->found, (struct str){(const uint8_t *)&m, sizeof m});
    scan->room_bytes -= bytes < scan->room_bytes ? bytes : scan->room_bytes;
    scan->limit--;
    return true;
}

static int
compare_marks(const void *a, const void *b)
{
    return mark_compare(*(const struct mark *)a, *(const struct mark *)b);
}

static bool
is_wanted_id(const struct job_scan *scan, struct mark m)
{
    return bsearch(&m, scan->wanted_ids.p, scan->wanted_ids.n / sizeof m, sizeof m, compare_marks);
}

/* A job has several letters only after a partition or a rewind, unless a client has forged them. */
static bool
add_letter(struct range_visitor *v, const struct entry *e)
{
    struct job_scan   *scan = (struct job_scan *)v;
    struct open_letter l = {is_wanted_id(scan, e->mark) ? e->mark : job_id_in_letter(e), e->mark};
    if (is_wanted_id(scan, l.job) && has_wanted_state(scan, e->mark))
        buf_append(&scan->found, (struct str){(const uint8_t *)&l, sizeof l});
    return scan->found.n / sizeof l < GROUP_DONE_AHEAD_MAX;
}

static void
free_scan(struct job_scan *scan)
{
    const struct cut_message *message = (const void *)scan->found.p;
    for (size_t i = 0; scan->wanted_ids.n == 0 && i < scan->found.n / sizeof *message; i++)
        blob_drop(message[i].entry.blob);
    group_progress_fini(&scan->progress);
    buf_fini(&scan->contains);
    buf_fini(&scan->wanted_ids);
    buf_fini(&scan->found);
    mem_free(scan);
}

static void
on_range_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct job_scan *scan = (struct job_scan *)v;
    if (http_range_end(c, result))
        scan->done(c, scan, result->position);
    free_scan(scan);
}

void
job_scan_start(struct conn *c, struct job_scan *scan, struct range *range)
{
    size_t id_count       = scan->wanted_ids.n / sizeof(struct mark);
    scan->visitor         = (struct range_visitor){.visit = add_to_page, .done = on_range_read};
    range->until          = RANGE_NO_UNTIL;
    range->ignores_rights = true;
    if (id_count > 0) {
        qsort(scan->wanted_ids.p, id_count, sizeof(struct mark), compare_marks);
        scan->visitor.visit = add_letter;
        range->brief_bytes  = 1;
    }
    if (!http_range_continue(c, range, &scan->visitor))
        free_scan(scan);
}
