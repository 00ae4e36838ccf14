/* body_fields.h - finds the numbers in the body of a message.
 *
 * A field is a scalar in a JSON body, and its path says where it lies: "ENERGY.Power", "values[0]".
 * A backslash precedes each '.', '[' and '\' that is part of a name.  A body that is a scalar
 * itself has one field, whose path is empty.
 *
 * codec/json.h is too strict for what devices send.  Here, an object may have any number of
 * members, and any word may stand without quotes, so that one `nan` does not spoil the others. */
#ifndef SERIES_BODY_FIELDS_H
#define SERIES_BODY_FIELDS_H

#include "base/str.h"

enum {
    FIELD_PATH_BYTES_MAX = 256, /* a field with a longer path is left out */
    FIELD_DEPTH_MAX      = 32,  /* a deeper body counts as invalid */
};

/* `path` is borrowed for the call.  `text` is a slice of the body, without quotes. */
typedef void body_field_visitor(void *ctx, struct str path, struct str text);

/* Visits the fields in their order, unless `visit` is NULL.  Returns false if the body turns out to
 * be invalid. */
bool body_fields_visit(struct str body, body_field_visitor *visit, void *ctx);

/* Returns the name that Telegraf gives to the field: "ENERGY_Power", "values_0", or "value" for the
 * whole body.  The result may lie in `room`. */
struct str body_field_flatten(struct str path, uint8_t room[FIELD_PATH_BYTES_MAX]);

/* Converts a decimal number up to 1e100, or one of the words true, false, on and off.  Returns
 * false for any other text. */
bool body_field_parse(struct str text, double *value);

#endif
