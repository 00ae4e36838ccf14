/* http_removal.h - what the requests that remove messages share.
 *
 * Other routes ignore parameters that they do not know.  These routes refuse them, because a
 * misspelt `dry-run` or `before` would destroy messages that the caller meant to keep.  All
 * releases that can delete do so.  Each further kind of deletion therefore has a parameter of its
 * own, such as messages-only=1, which makes an older broker refuse the request. */
#ifndef FRONT_HTTP_HTTP_REMOVAL_H
#define FRONT_HTTP_HTTP_REMOVAL_H

#include "core/topics/deletions.h"
#include "front/http/http.h"

/* A parsed request.  Its texts last until the handler returns. */
struct http_removal {
    struct str         filter;
    bool               is_dry_run;
    enum deletion_kind kind;
    struct str extra; /* the value of the route's own parameter; empty if it was not given */
    uint8_t    room[HTTP_HEAD_BYTES_MAX];
};

/* Decodes the filter of the path into `room`, and checks it.  Status 0 means success. */
struct http_problem http_read_filter(struct str raw, uint8_t *room, struct str *filter);

/* Reads the parameters of http_clear(), http_delete() or http_delete_ids(), and the filter of the
 * path if the route has one.  Status 0 means success. */
struct http_problem http_removal_read(const struct http_ask *ask, const struct http_params *params,
                                      struct http_removal *r);

/* Explains an error of a deletion by filter, other than STALE and UNAVAILABLE. */
struct http_problem http_delete_problem(enum err err);

struct delete_result;
/* Completes the JSON object that h->text has begun with the outcome of a deletion, and sends it. */
void http_delete_reply(struct conn *c, const struct delete_result *result);
/* Returns true if the handler has to return BUSY, because the broker has yet to catch up. */
bool http_delete_must_wait(struct conn *c, struct http_conn *h);

#endif
