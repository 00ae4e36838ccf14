/* json_flat.h - a fast path that parses simple JSON objects in one pass.
 *
 * Most publishes in JSON are "flat" objects, such as {"topic":"a","retain":true}.  An object is
 * flat if all of its values are strings, unsigned integers, true or false.  This parser declines
 * all other input, whether it is invalid, incomplete or merely not flat.  The caller then uses the
 * full parser of json.h, which also reports errors. */
#ifndef CODEC_JSON_FLAT_H
#define CODEC_JSON_FLAT_H

#include "codec/json.h"

/* Parses the flat object at the start of `in`, and returns its length, from any leading whitespace
 * to the closing brace.  The bytes after the brace are not examined.  The members are written to *m
 * in their order.  Unlike json_parse(), the function accepts duplicate keys, and lists each of
 * them.  Keys and values point into `in`, and are not unescaped.
 *
 * Returns 0, leaving *m unspecified, if the parser declines the input.  It also declines an empty
 * object, and one with more than JSON_MEMBERS_MAX (64) members. */
size_t json_flat(struct str in, struct json_members *m);

#endif
