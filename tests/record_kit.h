/* record_kit.h - what the tests of stored records share: writing one, and looking at all. */
#ifndef TESTS_RECORD_KIT_H
#define TESTS_RECORD_KIT_H

#include "tests/store_kit.h"

#include "core/types/types_record.h"

/* One record; `line` is its header: "record: KEY" or "record-ends: KEY".  An empty body deletes. */
static inline struct batch *
record(struct writer *w, uint64_t lamport, const char *line, const char *body)
{
    char text[300];
    snprintf(text, sizeof text, "%s\n", line);
    struct msg m = {.topic = STR(RECORD_TOPIC), .headers = str_of(text), .body = str_of(body)};
    w->lamport   = lamport;
    return kit_seal(w, &m, 1, NULL, 0);
}

static inline void
add_record(void *text, const struct record *r)
{
    assert_true(str_eq(r->origin, STR("host:3000")));
    buf_sayf(text, "%.*s=%.*s ", STR_ARG(r->key), STR_ARG(r->body));
}

/* Those whose keys start so, as "key=body ". */
static inline void
assert_records(struct disk *d, const char *prefix, const char *want)
{
    struct buf got;
    buf_init(&got, 0);
    if (d->in_memory) {
        const struct record *r;
        for (uint32_t i = 0; (r = store_mem_record(d->m, i)); i++)
            if (r->body.n > 0 && str_starts(r->key, str_of(prefix)))
                add_record(&got, r);
    } else {
        assert_int_equal(store_promises_each(d->s, str_of(prefix), add_record, &got), ERR_OK);
    }
    if (!str_eq(buf_str(&got), str_of(want)))
        fail_msg("%s: \"%.*s\", not \"%s\"", prefix, STR_ARG(buf_str(&got)), want);
    buf_fini(&got);
}

#endif
