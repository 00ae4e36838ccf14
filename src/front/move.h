/* move.h - what `hearsay copy --move` needs from a broker besides the calls that clients have.
 *
 * Call these functions only for an administrator. */
#ifndef FRONT_MOVE_H
#define FRONT_MOVE_H

#include "base/hash.h"
#include "front/delays.h"

struct group;

/* Like server_list_users() (access.h), but each object also has the hash of the user's secret.  The
 * broker logs who has asked. */
void server_export_users(const struct conn *c, struct buf *out);

/* Returns the secret of `key_hash`, which is all zeros if there is none (key_hash.h). */
struct hash128 server_key_secret(const struct server *s);
/* Makes this the cluster's secret.  Returns false if the broker cannot store it at present. */
MUST_USE bool server_adopt_key_secret(struct server *s, struct hash128 secret);

/* Gets each delayed message that still waits and would be published, and then NULL.  With that last
 * call, `due.ms` is 0 if the read has failed.  `e` is borrowed.  So is `sender`, which is a
 * user's name, the sender of a token (users.h), or empty for anybody else. */
typedef void delayed_exported(struct conn *c, const struct entry *e, struct wall due,
                              struct str sender);
/* Reads the headers and bodies of these results of server_next_delayed().  The callback never runs
 * inside this call, or after the connection has closed.  Returns false while another export runs.
 */
MUST_USE bool server_export_delayed(struct conn *c, const struct delayed_message *const *message,
                                    size_t count, delayed_exported *exported);

/* Publishes the progress that `lines` describe (core/groups/groups_import.h), and makes `owner` the
 * group's owner unless that is 0.  The results are those of server_publish(); with INVALID, *why
 * says what is wrong with the lines. */
MUST_USE enum err server_import_progress(struct conn *c, const struct group *g, struct str lines,
                                         uint64_t owner, uint64_t ref, const char **why);

#endif
