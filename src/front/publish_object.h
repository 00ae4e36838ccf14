/* publish_object.h - the members of a publish (base/publish.def) in a JSON object, for lines of
 * POST /topics and for JSON sockets.  For any thread.
 *
 * Where the two have different names for a member, each also takes the name of the other, unless
 * that is "type" on a socket.  Members that the table does not know are ignored, and so is null. */
#ifndef FRONT_PUBLISH_OBJECT_H
#define FRONT_PUBLISH_OBJECT_H

#include "codec/json.h"
#include "front/publish_options.h"

/* The members that an object has. */
struct publish_object {
    enum publish_path        path;
    uint32_t                 given;                       /* a bit for each enum publish_member */
    const struct json_value *value[PUBLISH_MEMBER_COUNT]; /* only those that are given are set */
};

void publish_object_find(struct publish_object *object, const struct json_members *m,
                         enum publish_path path);
/* Does it have a type, an encoding or meta? */
bool publish_object_has_headers(const struct publish_object *object);

/* Sets the members that the object has in *o, over the defaults that are there, and appends type,
 * encoding and meta to `headers` as they are stored.  Texts with escapes are put into `room`, which
 * has as many bytes as the values.  `headers` may be NULL for an object without such members.
 * Returns NULL, or a sentence that names the wrong member. */
const char *publish_object_read(const struct publish_object *object, uint8_t *room,
                                struct publish_options *o, struct buf *headers);

#endif
