/* section_text.h - a section as JSON and in the form of the file, with and without its secrets.
 *
 * Clients see "(hidden)" in the place of a secret, and may send that back to keep the secret. */
#ifndef SERVER_SHARING_SECTION_TEXT_H
#define SERVER_SHARING_SECTION_TEXT_H

#include "server/config/config_sections.h"

/* Appends a JSON object for each option of the kind, with commas between them. */
void section_render_kind(const char *kind, struct buf *out);
/* These two hide the secrets. */
void section_render_options(const struct config_section *section, struct buf *out);
void section_write_shown(const struct config_section *section, struct buf *out);

/* Appends the section that has the header of `head` and the options of the JSON object. */
MUST_USE enum err section_write_json(const struct config_section *head, struct str object,
                                     struct buf *out, struct buf *problem);
/* Appends the section with the secrets of `old`, which may be NULL, in the place of hidden values.
 * Refuses if they would then go to another URL. */
MUST_USE enum err section_write_whole(const struct config_section *section,
                                      const struct config_section *old, struct buf *out,
                                      struct buf *problem);

#endif
