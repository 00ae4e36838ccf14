#include "cli/data/move_record.h"

#include "base/hash.h"
#include "cli/data/move.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"

#include <stdio.h>

#define TOPICS MOVE_NOTES "carried/"

enum { MESSAGE_BYTES = 32 << 10 }; /* a message ends with the line that reaches this size */

static const char *const fact_name[] = {
    [MOVED_USER]    = "user",
    [MOVED_GROUP]   = "group",
    [MOVED_DELAYED] = "delayed",
};

static uint64_t
hash_fact(struct str kind, struct str name)
{
    return hash64(kind) ^ hash64(name);
}

static void
add_lines(struct move_record *r, struct str lines)
{
    while (lines.n > 0) {
        struct str       line = str_take_until(&lines, '\n');
        const struct str kind = str_take_until(&line, ' ');
        struct mark      mark;
        if (str_eq(kind, STR("through")) && mark_parse(line, &mark))
            (void)!vector_raise(&r->copied, mark); /* at worst, a message is copied again */
        else if (!map_get(&r->hashes, hash_fact(kind, line)))
            map_add(&r->hashes, hash_fact(kind, line), r);
    }
}

int
move_record_load(struct move_record *r, struct hearsay *h)
{
    struct buf        answer = {0}, room = {0};
    struct view       page, message;
    struct json_value item;
    char              next[sizeof TOPICS + 16] = "";
    int               code;
    do {
        code = move_ask(h, "/retained/" TOPICS "#", &(struct hearsay_pair){"from", next},
                        next[0] != '\0', &answer, &page);
        if (code != EXIT_OK)
            break;
        for (struct str rest = view_items(view_get(&page, "messages"));
             view_next(&rest, &item) && view_open(&message, item.raw);)
            add_lines(r, view_text(&message, "body", &room));
        snprintf(next, sizeof next, "%.*s", STR_ARG(view_text(&page, "next", &room)));
    } while (next[0] != '\0');
    buf_fini(&answer);
    buf_fini(&room);
    return code;
}

bool
move_record_has(const struct move_record *r, enum move_fact kind, struct str name)
{
    return map_get(&r->hashes, hash_fact(str_of(fact_name[kind]), name)) != NULL;
}

void
move_record_add(struct move_record *r, enum move_fact kind, struct str name)
{
    if (move_record_has(r, kind, name))
        return;
    map_add(&r->hashes, hash_fact(str_of(fact_name[kind]), name), r);
    buf_sayf(&r->unsaved, "%s %.*s\n", fact_name[kind], STR_ARG(name));
}

void
move_record_add_copied(struct move_record *r, const struct vector *copied)
{
    char id[MARK_TEXT_BYTES];
    for (uint32_t i = 0; i < copied->count; i++) {
        if (vector_has(&r->copied, copied->at[i]) ||
            vector_raise(&r->copied, copied->at[i]) != ERR_OK)
            continue;
        mark_text(copied->at[i], id);
        buf_sayf(&r->unsaved, "through %s\n", id);
    }
}

/* The topic is a hash of the lines, so no run replaces the facts of another. */
int
move_record_save(struct move_record *r, struct hearsay *h)
{
    int code = EXIT_OK;
    while (code == EXIT_OK && r->unsaved.n > 0) {
        const struct str all   = buf_str(&r->unsaved);
        const size_t     least = all.n <= MESSAGE_BYTES ? all.n - 1 : MESSAGE_BYTES;
        const struct str lines =
            str_cut(all, 0, least + str_index(str_cut(all, least, all.n), '\n') + 1);
        char topic[sizeof TOPICS + 16];
        snprintf(topic, sizeof topic, TOPICS "%016llx", (unsigned long long)hash64(lines));
        code = move_retain(h, topic, lines);
        if (code == EXIT_OK)
            buf_consume(&r->unsaved, lines.n);
    }
    return code;
}

void
move_record_fini(struct move_record *r)
{
    map_fini(&r->hashes);
    vector_fini(&r->copied);
    buf_fini(&r->unsaved);
}
