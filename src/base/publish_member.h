/* publish_member.h - the rows of publish.def, for brokers, libhearsay and the commands.
 *
 * The table is in the header, so that a lookup with a constant member costs nothing at run time. */
#ifndef BASE_PUBLISH_MEMBER_H
#define BASE_PUBLISH_MEMBER_H

#include "base/str.h"

enum publish_member {
#define PUBLISH_MEMBER(id, ...) PUBLISH_##id,
#include "base/publish.def"
#undef PUBLISH_MEMBER
    PUBLISH_MEMBER_COUNT
};

enum publish_kind {
    PUBLISH_KIND_TEXT,
    PUBLISH_KIND_NUMBER,
    PUBLISH_KIND_FLAG,
    PUBLISH_KIND_PAIRS,
    PUBLISH_KIND_TIME,
};

/* The ways in which a broker receives a member. */
enum publish_path { PUBLISH_BY_HTTP, PUBLISH_BY_LINE, PUBLISH_BY_SOCKET, PUBLISH_PATH_COUNT };

struct publish_row {
    enum publish_kind kind;
    bool              is_kept;
    struct str        name[PUBLISH_PATH_COUNT]; /* also zero-terminated */
    const char       *option;
};

static inline const struct publish_row *
publish_member_row(enum publish_member member)
{
    static const struct publish_row row[] = {
#define PUBLISH_NAME(text)                                                                         \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }
#define PUBLISH_MEMBER(id, kind, kept, header, line, socket, option, ...)                          \
    {PUBLISH_KIND_##kind,                                                                          \
     kept,                                                                                         \
     {PUBLISH_NAME(header), PUBLISH_NAME(line), PUBLISH_NAME(socket)},                             \
     option},
#include "base/publish.def"
#undef PUBLISH_MEMBER
#undef PUBLISH_NAME
    };
    return &row[member];
}

static inline struct str
publish_member_name(enum publish_member member, enum publish_path path)
{
    return publish_member_row(member)->name[path];
}

#endif
