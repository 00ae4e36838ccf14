#include "core/types/types_delayed.h"

bool
delayed_parse(struct str text, int64_t *due_ms, struct msg *m)
{
    uint64_t number[3];
    for (int i = 0; i < 3; i++) {
        if (!str_to_u64(str_take_until(&text, ' '), &number[i]))
            return false;
    }
    if (number[1] > text.n || number[2] > text.n - number[1])
        return false;
    size_t topic_end = (size_t)number[1], headers_end = topic_end + (size_t)number[2];
    *due_ms = (int64_t)number[0];
    *m      = (struct msg){.topic   = str_cut(text, 0, topic_end),
                           .headers = str_cut(text, topic_end, headers_end),
                           .body    = str_cut(text, headers_end, text.n)};
    return true;
}
