#include "cli/history/exclusions.h"

#include "cli/print/view.h"
#include "core/topics/filter.h"

#define SECTION_HEAD STR("[topic \"")
#define SECTION_TAIL STR("\"]")

static void
mark_matching_topics(struct spool *spool, struct str filter, bool is_excluded)
{
    for (size_t i = 0; i < spool->names.count; i++) {
        struct spool_name *name = spool->name[i];
        if (!name->topic && filter_match(filter, name->text))
            name->is_excluded = is_excluded;
    }
}

/* The last section that matches a topic decides alone.  Each begins with its option `store`. */
void
exclusions_mark_topics(struct spool *spool, struct hearsay *h)
{
    const char *body;
    size_t      bytes;
    struct view view;
    struct buf  room = {0};
    if (hearsay_get(h, "/config", NULL, 0, &body, &bytes) != HEARSAY_OK ||
        !view_open(&view, (struct str){(const uint8_t *)body, bytes}))
        return;
    struct str rest = view_items(view_get(&view, "options"));
    for (struct json_value item; view_next(&rest, &item) && view_open(&view, item.raw);) {
        const struct str section     = view_text(&view, "section", &room);
        const bool       is_excluded = view_has_text(&view, "name", STR("statistics")) &&
                                 view_has_text(&view, "value", STR("no"));
        if (str_starts(section, SECTION_HEAD) && section.n > SECTION_HEAD.n + SECTION_TAIL.n &&
            (is_excluded || view_has_text(&view, "name", STR("store"))))
            mark_matching_topics(
                spool, str_cut(section, SECTION_HEAD.n, section.n - SECTION_TAIL.n), is_excluded);
    }
    buf_fini(&room);
}
