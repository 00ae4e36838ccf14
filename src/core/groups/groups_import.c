#include "core/groups/groups_import.h"

#include "core/groups/groups_jobs.h"
#include "core/groups/groups_part.h"
#include "core/types/types_text.h"

struct import {
    struct vector through;
    struct buf    entries;
    uint32_t      open_count, done_count;
};

static const char *
add_open_job(const struct group *g, struct import *in, struct mark id, struct str key_text)
{
    uint64_t key = 0;
    if (g->options.ordered_by == 0
            ? key_text.n > 0
            : key_text.n != DIGITS_HEX64 || !digits_read_hex64(key_text.p, &key) || key % 4 != 2)
        return "an open job has an ordering key exactly if its group has ordered_by";
    if (!vector_has(&in->through, id))
        return "an open job must follow a line 'through' that covers it";
    if (++in->open_count > GROUP_OPEN_MAX)
        return "at most 10,000 jobs can stay open";
    group_put_mark(&in->entries, &(struct group_stream_cache){0}, id);
    group_put_number(&in->entries, key);
    group_put_number(&in->entries, 0); /* its attempts */
    return NULL;
}

static const char *
add_line(const struct group *g, struct import *in, struct str line, const struct vector *stored)
{
    const struct str verb = str_take_until(&line, ' ');
    struct mark      id;
    if (!mark_parse(str_take_until(&line, ' '), &id) || id.seq == 0 || !vector_has(stored, id))
        return "the second word of each line must be the id of a message that this broker has";
    if (str_eq(verb, STR("open")))
        return add_open_job(g, in, id, line);
    if (str_eq(verb, STR("through")) && line.n == 0)
        return vector_raise(&in->through, id) == ERR_OK ? NULL : "there are too many streams";
    if (!str_eq(verb, STR("done")) || line.n > 0)
        return "each line must be 'through ID', 'open ID' or 'done ID'";
    group_put_done_entry(&in->entries, id);
    return ++in->done_count > GROUP_DONE_AHEAD_MAX ? "at most 15,000 single jobs can be done"
                                                   : NULL;
}

const char *
group_write_import(const struct group *g, struct str lines, const struct vector *stored,
                   uint64_t writer, struct buf *headers, struct buf *body)
{
    struct import in      = {0};
    const char   *problem = NULL;
    while (lines.n > 0 && !problem)
        problem = add_line(g, &in, str_take_until(&lines, '\n'), stored);
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx/%016llx\n", (unsigned long long)g->id,
             (unsigned long long)writer);
    group_put_number(body, g->generation);
    group_put_vector(body, &in.through);
    buf_append(body, buf_str(&in.entries));
    vector_fini(&in.through);
    buf_fini(&in.entries);
    return problem;
}
