#include "base/parsed.h"

/* Precedes each result in parsed.results. */
struct label {
    struct str request;
    size_t     result_bytes;
};

void
parsed_fini(struct parsed *p)
{
    buf_fini(&p->results);
    buf_fini(&p->texts);
}

uint8_t *
parsed_room(struct parsed *p, size_t bytes)
{
    uint8_t *room;
    CHECK(buf_room(&p->texts, bytes, &room) == ERR_OK);
    return room;
}

void
parsed_add(struct parsed *p, struct str request, const void *result, size_t bytes)
{
    const struct label label = {request, bytes};
    CHECK(buf_add(&p->results, (struct str){(const uint8_t *)&label, sizeof label}) == ERR_OK);
    CHECK(buf_add(&p->results, (struct str){result, bytes}) == ERR_OK);
}

static struct label
first_label(const struct parsed *p)
{
    struct label label;
    memcpy(&label, buf_str(&p->results).p, sizeof label);
    return label;
}

size_t
parsed_take(struct parsed *p, preparse_fn *parse, struct str in, void *result)
{
    if (!p || p->by.parse != parse || in.n == 0 ||
        !(buf_holds(p->input, in) || buf_holds(&p->texts, in)))
        return 0;
    while (p->results.n > 0) {
        struct label label = first_label(p);
        if (label.request.p > in.p)
            return 0;
        bool is_found = label.request.p == in.p && label.request.n <= in.n;
        if (is_found)
            memcpy(result, buf_str(&p->results).p + sizeof label, label.result_bytes);
        buf_consume(&p->results, sizeof label + label.result_bytes);
        if (is_found)
            return label.request.n;
    }
    return 0;
}
