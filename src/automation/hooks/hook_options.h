/* hook_options.h - reads a section [hook "NAME"], and the files that it names.
 *
 * docs/reference/HOOKS.md describes the options. */
#ifndef SERVER_HOOKS_HOOK_OPTIONS_H
#define SERVER_HOOKS_HOOK_OPTIONS_H

#include "base/instant.h"
#include "server/config/config_sections.h"
#include "automation/expressions/expression.h"
#include "automation/hooks/hook_url.h"

enum { HOOK_BATCH_MAX = 1000, HOOK_KEYS_MAX = 4, HOOK_KEY_BYTES_MAX = 192 };

struct hook_key {
    uint8_t bytes[HOOK_KEY_BYTES_MAX];
    size_t  length;
};

struct hook_options {
    struct config_section *section; /* a reference, which keeps the texts below alive */
    const char            *method, *format, *content_type, *when_text, *body_text, *query_text;
    const char            *url, *start, *reject_status, *secret_file, *header_file, *ca_file;
    struct section_values  topic, header;
    uint64_t               parallel, ordered_by, attempts, timeout_ms, retry_ms, wait_ms;
    uint64_t               batch; /* 0: each request has the body of one message */
    bool                   merges;

    struct buf            filters;             /* the lines `topic`, as group_filter() has them */
    struct expression    *when, *body, *query; /* may be NULL */
    struct buf           *parameters;          /* the last result of `query`, encoded for a URL */
    struct hook_lines    *lines;               /* NULL unless the format is line-protocol */
    char                  target[HOOK_TARGET_BYTES];
    struct buf            headers; /* those of `header` and `header_file`, each followed by '\n' */
    struct x509_store_st *authorities; /* NULL for an endpoint without TLS */
    bool                  has_content_type;
    struct hook_key       key[HOOK_KEYS_MAX];
    uint32_t              key_count;
};

extern const struct section_option hook_option_table[];

/* Returns new options, or NULL after appending a message without secrets to `problem`. */
struct hook_options *hook_options_read(struct config_section *section, struct buf *problem);
/* Ignores NULL. */
void hook_options_free(struct hook_options *o);

/* Returns the most messages in one request. */
static inline uint32_t
hook_options_batch_size(const struct hook_options *o)
{
    return o->batch > 0 ? (uint32_t)o->batch : 1;
}

/* Applies `when`, `query`, `body` and `format`.  Returns false if the message is not to be posted.
 * Otherwise e->body and o->parameters make up the request, and are valid until the next call. */
bool hook_options_shape(const struct hook_options *o, struct entry *e,
                        struct failure_tally *failures);
/* Does the same without `when`. */
bool hook_options_shape_body(const struct hook_options *o, struct entry *e,
                             struct failure_tally *failures);

/* Returns whether `reject-status` lists this HTTP status. */
bool hook_options_is_rejection(const struct hook_options *o, int status);

/* Returns true if a new hook starts with the next message.  Otherwise *since is the time from which
 * it starts, or 0 for the earliest message. */
bool hook_options_starts_at_latest(const struct hook_options *o, struct wall now,
                                   struct wall *since);

#endif
