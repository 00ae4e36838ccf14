/* json_flat.h - reads the simplest objects in one pass, which is what most publishes are.
 *
 * An object is flat if its values are strings, whole numbers without a sign, true and false.
 * Whatever this reader declines, be it wrong, incomplete or merely not flat, is left to json_find()
 * and json_parse(), which also say what is wrong with it. */
#ifndef CODEC_JSON_FLAT_H
#define CODEC_JSON_FLAT_H

#include "codec/json.h"

/* The length of the flat object at the front of `in`, with the blanks before it; 0: there is none.
 * *m is what json_parse() makes of it, except that nobody has looked whether a key comes twice. */
size_t json_flat(struct str in, struct json_members *m);

#endif
