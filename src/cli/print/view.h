/* view.h - looking into the JSON of a broker.
 *
 * What a broker says may hold bytes that a stranger published: what is shown to people
 * goes through view_show(). */
#ifndef CLI_PRINT_VIEW_H
#define CLI_PRINT_VIEW_H

#include "base/buf.h"
#include "codec/json.h"
#include "hearsay.h"

struct view {
    struct json_members all;
};

/* Asks the broker with GET; -1: `v` looks into its answer, until the next call on h.  `as_it_is`:
 * the answer is printed instead.  Else the exit code; why was said. */
int view_ask(struct view *v, struct hearsay *h, const char *command, const char *path,
             bool as_it_is);
/* Does the same with parameters. */
int view_ask_with(struct view *v, struct hearsay *h, const char *command, const char *path,
                  const struct hearsay_pair *param, size_t param_count, bool as_it_is);
/* false: not a JSON object. */
bool view_open(struct view *v, struct str json);
/* NULL: no such member. */
const struct json_value *view_get(const struct view *v, const char *key);
/* Returns the text of a member, which may lie in `room`, or an empty text. */
struct str view_text(const struct view *v, const char *key, struct buf *room);
/* Does the same, but leaves escapes as they are. */
struct str view_raw(const struct view *v, const char *key);
bool       view_has_text(const struct view *v, const char *key, struct str text);
/* Returns 0 unless the member is a whole number. */
uint64_t view_count(const struct view *v, const char *key);

/* Walk an array: begin with rest = view_items().  An empty one when it is none. */
struct str view_items(const struct json_value *array);
bool       view_next(struct str *rest, struct json_value *item);

/* Append the value as people read it:
 * a text without control characters, yes or no, "-" for null and what is not there; arrays
 * and objects as they stand. */
void view_show(const struct json_value *value, struct buf *out);
/* Appends `before`, and then the member as view_show() does. */
void view_show_member(struct buf *out, const char *before, const struct view *v, const char *key);

#endif
