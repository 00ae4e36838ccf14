/* bundle.h - files in memory that go with a configuration, and their form as an invitation.
 *
 * An invitation is base64 in short lines, between a BEGIN and an END line, so that it survives
 * being pasted into a terminal.  It decodes to the SHA-256 of the rest, and then for each file:
 *
 *     NAME, a blank, the decimal length, a newline, and the bytes
 *
 * The hash only detects damage.  An invitation is neither signed nor encrypted: it is as secret as
 * the cluster key in it.  Its names are hearsay.conf, cluster.key, and plain names directly below
 * tls/ and files/, so it can write nowhere else. */
#ifndef CLI_INIT_BUNDLE_H
#define CLI_INIT_BUNDLE_H

#include "cli/init/draft.h"

enum {
    BUNDLE_FILES_MAX     = 4096,
    BUNDLE_BYTES_MAX     = 16 << 20,
    INVITATION_BYTES_MAX = 2 * BUNDLE_BYTES_MAX
};

#define INVITATION_BEGIN "-----BEGIN HEARSAY INVITATION-----"
#define INVITATION_END "-----END HEARSAY INVITATION-----"

struct bundle_file {
    const char         *name;
    const char         *source; /* the path that it was copied from, or NULL */
    struct str          text;
    struct bundle_file *next;
};

struct bundle {
    struct draft       *draft; /* owns the memory */
    struct bundle_file *first;
    size_t              count, bytes;
};

/* Adds a copy of `text`.  Returns NULL if the bundle would exceed its limits. */
struct bundle_file *bundle_add(struct bundle *b, const char *name, struct str text);
/* Adds the file at `path` as `name`.  Without a name, it gets a free one in files/, unless the
 * bundle has that file already.  Prints the reason and returns NULL when it fails. */
struct bundle_file *bundle_copy(struct bundle *b, const struct place *p, const char *path,
                                const char *name);
struct bundle_file *bundle_find(const struct bundle *b, const char *name);

void bundle_write_invitation(const struct bundle *b, struct buf *out);
/* Ignores text before and after the invitation.  Returns NULL, or what is wrong with it. */
const char *bundle_read_invitation(struct bundle *b, struct str text);

#endif
