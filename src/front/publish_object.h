/* publish_object.h - reads the optional members of a publish (base/publish.def) from JSON.
 *
 * A line of POST /topics and a publish on a JSON socket are both JSON objects with members such as
 * "retain", "delay" or "meta".  This module reads those members for both.  publish_object_find()
 * locates them in a parsed object, and publish_object_read() converts their values.  The functions
 * use no server state, so any thread may call them.
 *
 * Two members have different names on the two paths.  A line has "lamport" and "type" where a
 * socket has "lamport_timestamp" and "content_type".  Each path also accepts the names of the
 * other, with one exception: on a socket, "type" is the type of the request, and never the content
 * type.  Unknown members are ignored, and a member whose value is null counts as absent. */
#ifndef FRONT_PUBLISH_OBJECT_H
#define FRONT_PUBLISH_OBJECT_H

#include "codec/json.h"
#include "front/publish_options.h"

/* The publish members that were found in one object. */
struct publish_object {
    enum publish_path path;  /* a line or a socket */
    uint32_t          given; /* a bit for each enum publish_member */
    /* The caller sets this if the client waits for no answer, and so may never see an error.
     * Version 0.1.0 promised to ignore unknown members, and devices use such names for data of
     * their own.  So a member that came later is ignored if it has the wrong JSON type. */
    bool     is_unanswered;
    uint32_t newer; /* the bits of these members */
    /* Valid only where the bit in `given` is set. */
    const struct json_value *value[PUBLISH_MEMBER_COUNT];
};

/* Overwrites *object with the publish members among `m`, the members of a parsed object.  `path` is
 * PUBLISH_BY_LINE or PUBLISH_BY_SOCKET.  *object points into *m, so *m and the JSON text must
 * outlive it.  If a member appears under both of its names, the name of `path` wins, unless its
 * value is null.  The same name cannot appear twice, because json_parse() refuses such an object.
 * The values are not checked yet. */
void publish_object_find(struct publish_object *object, const struct json_members *m,
                         enum publish_path path);

/* Returns true if the object has a member that is stored as a header: type, encoding or meta.  The
 * value of that member may still be empty or invalid. */
bool publish_object_has_headers(const struct publish_object *object);

/* Converts the members that were found.  Options go into *o, which the caller has filled with the
 * defaults.  Type, encoding and meta are appended to `headers` in their stored form, as "name:
 * value" lines.  `headers` must have no limit, and may be NULL if publish_object_has_headers() is
 * false.  A "delay" of 0 is ignored.
 *
 * "acks" says how many brokers must store the message (o->copies), and "timeout" limits the wait
 * for those copies.  If o->copies is 1, there is no such wait, so "timeout" is ignored, even if its
 * value is invalid.
 *
 * Strings with escapes are decoded into `room`, which must be as large as all values together.
 * Afterwards, *o may point into `room` and into the JSON text.  Returns NULL on success, or a
 * static sentence that names the invalid member; *o and `headers` may then be partly changed. */
const char *publish_object_read(const struct publish_object *object, uint8_t *room,
                                struct publish_options *o, struct buf *headers);

#endif
