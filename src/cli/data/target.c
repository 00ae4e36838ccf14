#include "cli/data/target.h"

#include "base/check.h"
#include "cli/cli.h"
#include "cli/print/view.h"

#include <inttypes.h>
#include <stdio.h>

enum { LINES_MAX = 1000, BYTES_MAX = 1 << 20 };

void
target_init(struct target *t, const char *command, struct hearsay *h, const char *noun)
{
    *t = (struct target){.command = command, .h = h, .noun = noun};
    buf_init(&t->lines, 0);
}

void
target_fini(struct target *t)
{
    buf_fini(&t->lines);
}

/* ---- answers ---- */

/* Returns true if the broker is stopping or its disk is full.  The following messages would fail,
 * too, but a later run may succeed. */
static bool
is_temporary(uint64_t status)
{
    return status == 503 || status == 507;
}

/* Prints why a message was refused.  A copy is named by the id of its original, and any other
 * message by its number. */
static void
report_refused(struct target *t, uint64_t number, struct str sent, const struct view *answer)
{
    struct view message, meta;
    struct buf  text;
    buf_init(&text, 0);
    if (view_open(&message, sent) && view_get(&message, "meta") &&
        view_open(&meta, view_get(&message, "meta")->raw) && view_get(&meta, TARGET_COPY_OF))
        view_show(view_get(&meta, TARGET_COPY_OF), &text);
    else
        buf_sayf(&text, "%llu", (unsigned long long)number);
    buf_sayf(&text, " was not stored: ");
    view_show(view_get(answer, "detail"), &text);
    fprintf(stderr, "hearsay %s: %s %.*s\n", t->command, t->noun, STR_ARG(buf_str(&text)));
    buf_fini(&text);
}

/* Reads the broker's answer, which has one line for each message, in order.  Advances t->first past
 * the messages that need not be sent again. */
static int
read_answers(struct target *t, struct str body)
{
    struct view answer;
    uint64_t    status, seen = 0, done = 0;
    int         code = EXIT_OK;
    struct str  sent = buf_str(&t->lines), line, one;
    for (; body.n > 0 && seen < t->count; seen++) {
        line   = str_take_until(&body, '\n');
        one    = str_take_until(&sent, '\n');
        status = 0;
        if (!view_open(&answer, line))
            break;
        if (view_get(&answer, "code") &&
            str_eq(view_get(&answer, "code")->raw, STR("alarm_topic"))) {
            if (t->left_out++ == 0)
                fprintf(
                    stderr,
                    "hearsay %s: the states of alarms are left out, because the broker makes its "
                    "own\n",
                    t->command);
        } else if (view_get(&answer, "status") && json_u64(view_get(&answer, "status"), &status) &&
                   status >= 300) {
            if (code == EXIT_OK) /* after a full disk, the rest fail for the same reason */
                report_refused(t, t->first + seen, one, &answer);
            t->failed++;
            code = is_temporary(status) ? EXIT_REFUSED : code;
        } else
            t->published++;
        if (status == 202) /* the line had "acks" */
            fprintf(stderr,
                    "hearsay %s: %s %" PRIu64
                    " is stored, but with fewer copies than its \"acks\" asks for\n",
                    t->command, t->noun, t->first + seen);
        done += code == EXIT_OK;
    }
    if (seen < t->count) {
        fprintf(stderr, "hearsay %s: the broker did not answer for %s %" PRIu64 "\n", t->command,
                t->noun, t->first + seen);
        code = EXIT_ERROR;
    }
    t->first += done;
    return code;
}

/* ---- requests ---- */

int
target_flush(struct target *t)
{
    const struct hearsay_request r = {.method     = "POST",
                                      .path       = "/topics",
                                      .type       = "application/x-ndjson",
                                      .body       = buf_str(&t->lines).p,
                                      .body_bytes = t->lines.n};
    const char                  *body;
    size_t                       n;
    if (t->count == 0)
        return EXIT_OK;
    enum hearsay_status status = hearsay_send(t->h, &r, &body, &n);
    int code = status == HEARSAY_OK ? read_answers(t, (struct str){(const uint8_t *)body, n})
                                    : cli_fail(t->command, t->h, status);
    if (status == HEARSAY_UNCERTAIN)
        fprintf(stderr, "hearsay %s: some of %s %llu to %llu may be stored\n", t->command, t->noun,
                (unsigned long long)t->first, (unsigned long long)(t->first + t->count - 1));
    t->count = 0;
    buf_reset(&t->lines);
    return code;
}

int
target_put(struct target *t, uint64_t number, struct str object)
{
    int code = EXIT_OK;
    if (t->count > 0 && (t->count == LINES_MAX || t->lines.n + object.n > BYTES_MAX ||
                         number != t->first + t->count))
        code = target_flush(t);
    if (code != EXIT_OK)
        return code;
    if (t->count == 0)
        t->first = number;
    t->count++;
    CHECK(buf_add(&t->lines, object) == ERR_OK && buf_add(&t->lines, STR("\n")) == ERR_OK);
    return EXIT_OK;
}
