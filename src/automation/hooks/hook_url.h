/* hook_url.h - the URL of a hook, which may contain the topic of each message.
 *
 * {topic} stands for the whole topic, and {1} to {32} for its levels.  A publisher chooses the
 * topic, and must not be able to steer the request elsewhere.  So placeholders are allowed only in
 * the path and the query, and everything except letters, digits and "-._~" is percent-encoded. */
#ifndef SERVER_HOOKS_HOOK_URL_H
#define SERVER_HOOKS_HOOK_URL_H

#include "base/buf.h"

enum { HOOK_TARGET_BYTES = 280 };

/* Returns NULL, or a static text that says what is wrong.  The other functions need a valid URL. */
const char *hook_url_problem(struct str url);

/* Writes the scheme, host and port.  Any other part of a URL may be a secret. */
void hook_url_target(struct str url, char target[HOOK_TARGET_BYTES]);

/* Appends the URL for a topic, with a terminating zero, to a buffer without a limit.  Returns false
 * if the path would get an empty text, or a level "." or "..": servers take those for another path,
 * even when they are encoded. */
bool hook_url_expand(struct str url, struct str topic, struct buf *out);
/* Returns whether the path has no placeholder. */
bool hook_url_has_fixed_path(const char *url);

#endif
