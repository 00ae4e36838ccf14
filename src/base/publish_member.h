/* publish_member.h - the table of publish.def as C data, for the broker, libhearsay and the
 * commands.
 *
 * A "member" is an optional attribute of a publish, such as its content type or delay.  Its name
 * depends on the "path" by which the publish arrives: the content type is "Content-Type" in HTTP
 * headers, "type" in a line of POST /topics, and "content_type" on a JSON socket.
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

/* The type of a member's value; see publish.def. */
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

    /* Subscribers find the member in the stored message. */
    bool is_kept;

    /* The name on each path, also zero-terminated. */
    struct str name[PUBLISH_PATH_COUNT];

    /* The name of the command-line option, without the leading "--".  Every member has one. */
    const char *option;
};

/* Returns the member's row, which is static.  `member` must be below PUBLISH_MEMBER_COUNT. */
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

/* Returns the member's name on a path, as a static string.  Only the HTTP name can be empty.  HTTP
 * then takes the member from the query, where it has its PUBLISH_BY_LINE name.  For PUBLISH_META,
 * the HTTP name is the prefix of the headers, "Hearsay-Meta-". */
static inline struct str
publish_member_name(enum publish_member member, enum publish_path path)
{
    return publish_member_row(member)->name[path];
}

#endif
