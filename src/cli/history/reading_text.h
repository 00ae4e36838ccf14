/* reading_text.h - the two forms in which `export --history` writes a reading without any loss:
 *
 *     2026-01-02T03:04:05.678Z,"plug","ENERGY.Power",40,number
 *     mqtt_consumer,hearsay_field=#ENERGY.Power,topic=plug ENERGY_Power=40 1767323045678000000
 *
 * An import guesses what the names and values of other files mean.  The last column, or the tag,
 * tells it to take these as they are.
 *
 * Neither form can carry every character: cells lose their outer blanks, a tag cannot end with a
 * backslash, and control characters would reach a terminal.  Such bytes are written as %XX. */
#ifndef CLI_DATA_READING_TEXT_H
#define CLI_DATA_READING_TEXT_H

#include "base/buf.h"
#include "history/decode/sample.h"

#define READING_KIND_TITLE "stored_as"
#define READING_TITLES "time,topic,field,value," READING_KIND_TITLE "\r\n"
#define READING_FIELD_TAG "hearsay_field"
#define READING_END_SUFFIX "_end"

void reading_text_append_row(struct buf *out, struct str topic, const struct sample *s,
                             const struct reading *r);
void reading_text_append_line(struct buf *out, struct str topic, int64_t time_ns,
                              const struct reading *r);

/* Replaces each %XX in a part of `text`, and returns what that part has become. */
struct str reading_text_unescape(struct buf *text, struct str part);
bool       reading_text_parse_kind(struct str name, enum reading_kind *kind);
/* Reads a value of the kind r->kind.  A text is borrowed. */
bool reading_text_parse_value(struct str topic, struct str text, struct reading *r);

#endif
